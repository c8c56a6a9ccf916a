//! Mail and webhooks: what the API needs besides the outbox.

use futures_util::future::BoxFuture;
use log_format::event::MailServer;
use projections::alerts::RenderedMail;
use projections::mail::Message;

/// The purpose for which the mail server's password is sealed.
pub const MAIL_PASSWORD: &str = "password of the mail server";
/// The purpose for which the link in a mail is sealed.
pub const MAILED_LINK: &str = "link in a mail";

/// Renders mails, and tests the mail server and the webhook.
pub trait Delivery: Send + Sync + 'static {
    /// The address of this host's console.
    fn own_console(&self) -> String;

    /// Renders a mail of the outbox, without the secret of its link. Errors are texts for users.
    fn letter(&self, message: Message) -> BoxFuture<'_, Result<RenderedMail, String>>;

    /// Sends a mail from this host at once.
    fn try_mail(
        &self,
        server: MailServer,
        to: String,
        letter: RenderedMail,
    ) -> BoxFuture<'_, DeliveryTest>;

    /// Posts a test message from this host at once.
    fn try_webhook(&self) -> BoxFuture<'_, DeliveryTest>;
}

/// The result of a test mail or a test of the webhook.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeliveryTest {
    /// The dialogue between client and server, safe to show.
    pub dialogue: Vec<String>,
    /// Why the test failed; `None` if the server accepted the message.
    pub error: Option<String>,
}
