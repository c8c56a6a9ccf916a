//! The settings of mail and notifications.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields, Person, Sealed};

named! {
    /// How the connection to a mail server is encrypted.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Encryption {
        /// TLS from the first byte, usually on port 465.
        Tls = "tls",
        /// TLS after the greeting, usually on port 587. A server that offers none gets no mail.
        Starttls = "starttls",
        None = "none",
    }
}

/// The SMTP server that takes the cluster's mail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailServer {
    /// The mail server's host name or IP address.
    pub host: String,
    pub port: u16,
    pub encryption: Encryption,
    /// The SMTP user name; empty if the server needs no authentication.
    pub user: String,
    /// The account's password; with `oauth`, the secret that gets its access tokens.
    pub password: Option<Sealed>,
    /// The sender's e-mail address.
    pub from: String,
    /// Whether the server may have a private IP address. Only an administrator at a host's shell
    /// can set such a server.
    pub may_be_inside: bool,
    /// The name with which hosts greet the server; if empty, each host chooses its own.
    pub ehlo_name: String,
    /// Set if the account signs in with OAuth 2.
    pub oauth: Option<Box<MailOauth>>,
}

named! {
    /// The provider of a mail account that signs in with OAuth 2.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum OauthProvider {
        /// Microsoft 365. The secret is the client secret of an app registration.
        Microsoft = "microsoft",
        /// Google. The secret is the JSON file of a service account or of an authorized user.
        Google = "google",
    }
}

/// Where a mail account gets its access tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailOauth {
    pub provider: OauthProvider,
    /// The URL of the token endpoint.
    pub token_url: String,
    /// The id of the app registration; empty for Google, whose secret has it.
    pub client_id: String,
}

impl MailServer {
    fn list_fields(server: Option<&Self>, out: &mut Fields) {
        let field_or_empty = |field: fn(&Self) -> String| server.map(field).unwrap_or_default();
        out.string("server", &field_or_empty(|server| server.host.clone()));
        out.word("port", field_or_empty(|server| server.port.to_string()));
        out.word(
            "encryption",
            field_or_empty(|server| server.encryption.name().to_owned()),
        );
        out.string("account", &field_or_empty(|server| server.user.clone()));
        out.string("sender", &field_or_empty(|server| server.from.clone()));
        out.word(
            "may_be_inside",
            field_or_empty(|server| server.may_be_inside.to_string()),
        );
    }

    fn list_schema_2_fields(server: Option<&Self>, out: &mut Fields) {
        let oauth = server.and_then(|server| server.oauth.as_ref());
        out.string("ehlo_name", server.map_or("", |server| &server.ehlo_name));
        out.word("oauth", oauth.map_or("", |oauth| oauth.provider.name()));
        out.string("token_url", oauth.map_or("", |oauth| &oauth.token_url));
        out.string("client_id", oauth.map_or("", |oauth| &oauth.client_id));
    }
}

/// The cluster's mail server was set, changed or removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailServerSet {
    /// The new server; `None`: it was removed.
    pub after: Option<MailServer>,
    /// The previous server.
    pub before: Option<MailServer>,
}

impl MailServerSet {
    /// Whether the password was set, changed or removed.
    pub fn changes_password(&self) -> bool {
        let key = |server: &Option<MailServer>| Some(server.as_ref()?.password.as_ref()?.key);
        key(&self.after) != key(&self.before)
    }
}

impl ListFields for MailServerSet {
    fn list_fields(&self, out: &mut Fields) {
        let Self { after, before } = self;
        // List the fields of schema 2 only where needed, so that exports of older records do not
        // change.
        let needs_schema_2 =
            |server: &MailServer| !server.ehlo_name.is_empty() || server.oauth.is_some();
        let has_schema_2_fields = after.iter().chain(before).any(needs_schema_2);
        let list_server = |server: &Option<MailServer>, out: &mut Fields| {
            MailServer::list_fields(server.as_ref(), out);
            if has_schema_2_fields {
                MailServer::list_schema_2_fields(server.as_ref(), out);
            }
        };
        list_server(after, out);
        out.word("state", "before");
        list_server(before, out);
    }
}

named! {
    /// The format of the request body that is sent to the webhook.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum WebhookForm {
        /// All fields of the incident.
        Json = "json",
        /// One sentence in the JSON field `text`, for Slack and compatible chat services.
        Slack = "slack",
        /// One sentence in the JSON field `content`, for Discord.
        Discord = "discord",
    }
}

/// Which notifications are sent, and where.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notifications {
    /// Whether notifications are on. If not, only mails about a user's own account are sent.
    pub is_enabled: bool,
    /// The e-mail addresses that receive every enabled kind of notification.
    pub recipients: Vec<String>,
    /// Whether attacks are mailed as they happen.
    pub each_attack: bool,
    /// Whether a summary of attacks is mailed each day.
    pub daily_summary: bool,
    /// When the previous day's summary is sent, in minutes after local midnight.
    pub daily_minute: u16,
    /// The IANA name of the time zone in which mails show dates and times.
    pub time_zone: String,
    /// The base URL of links in mails; if empty, the console URL of the sending host is used.
    pub console_url: String,
    /// The format of the request body that is sent to the webhook.
    pub webhook_form: WebhookForm,
}

impl Default for Notifications {
    fn default() -> Self {
        Self {
            is_enabled: true,
            recipients: Vec::new(),
            each_attack: true,
            daily_summary: true,
            daily_minute: 7 * 60,
            time_zone: "UTC".to_owned(),
            console_url: String::new(),
            webhook_form: WebhookForm::Json,
        }
    }
}

impl Notifications {
    /// The time of the summary, such as `07:00`.
    pub fn daily_at(&self) -> String {
        format!(
            "{:02}:{:02}",
            self.daily_minute / 60,
            self.daily_minute % 60
        )
    }
}

impl ListFields for Notifications {
    fn list_fields(&self, out: &mut Fields) {
        let Self {
            is_enabled,
            recipients,
            each_attack,
            daily_summary,
            daily_minute: _,
            time_zone,
            console_url,
            webhook_form,
        } = self;
        out.word("enabled", is_enabled);
        out.strings("recipients", recipients);
        out.word("each_attack", each_attack);
        out.word("daily_summary", daily_summary);
        out.word("daily_at", self.daily_at());
        out.string("time_zone", time_zone);
        out.string("console_url", console_url);
        out.word("webhook_form", webhook_form.name());
    }
}

/// An administrator changed the notifications.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NotificationsSet {
    /// The new settings.
    pub after: Notifications,
    /// The previous settings.
    #[field(with = list_before)]
    pub before: Notifications,
}

fn list_before(before: &Notifications, out: &mut Fields) {
    out.word("state", "before");
    before.list_fields(out);
}

/// Which of the cluster's enabled notifications one user wants to receive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct MailChoice {
    /// Whether the user wants a mail for each attack.
    pub each_attack: bool,
    /// Whether the user wants the daily summary.
    pub daily_summary: bool,
}

/// A user chose which notifications to receive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct MailChosen {
    pub user: Person,
    /// The notifications that the user wants.
    pub choice: MailChoice,
}

/// A user chose whether to get mails about alerts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AlertMailsChosen {
    pub user: Person,
    #[field(name = "alerts")]
    pub is_wanted: bool,
}

/// The mail server has accepted a test mail: its first mail since it was set, or since a mail has
/// failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct MailTested {
    /// The mail server's host name or IP address.
    pub server: String,
}

/// A mail server that had accepted mails has not accepted a test mail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct MailTestRefused {
    /// The mail server's host name or IP address.
    pub server: String,
}

/// A test of the webhook has had a different result than the last one in the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct WebhookTested {
    /// Whether the webhook has accepted the message.
    #[field(name = "accepted")]
    pub is_accepted: bool,
}

/// An administrator asked for log-in details to be mailed to a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LoginMailOrdered {
    pub user: Person,
    /// The encrypted secret of the set-password link. The key that decrypts it is deleted once the
    /// mail is sent.
    #[field(name = "with_link", is_some)]
    pub link: Option<Sealed>,
}
