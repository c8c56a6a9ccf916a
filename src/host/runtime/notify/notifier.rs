//! Turns an outbox message into a mail or a POST request, and sends it to the mail server or the
//! webhook.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actuators::fetch::{Fetcher, OutgoingMail, Undelivered};
use actuators::system;
use anyhow::Context;
use api::incidents;
use api::ports::{Delivery, DeliveryTest, MAIL_PASSWORD, MAILED_LINK, Secrets};
use config::{Config, SharedKey};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use log_format::envelope::Envelope;
use log_format::event::{Alert, Event, MailEvent, MailServer, Sealed, Topic};
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use projections::alerts::{DayOfAttacks, DirectMessage, RenderContext, RenderedMail, Writer};
use projections::cluster::host_status::FirewallMode;
use projections::common::url::redact_url_keys;
use projections::common::{Calendar, Day};
use projections::mail::Message;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::webhook;
use crate::runtime::handle::HostHandle;
use crate::runtime::secrets::vault::Vault;

/// The timeout for sending one mail. Some mail servers scan a mail for minutes, but the attempt
/// must end before this host's five-minute claim on the message expires.
const MAIL_TIMEOUT: Duration = Duration::from_secs(240);
/// How long a mail server may take for a test mail. A user waits for the result.
const TEST_MAIL_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout for the mail of a direct alert. The host notices no other such alert meanwhile.
const DIRECT_MAIL_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for one POST request to the webhook.
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(10);
/// The most delivery tests that run at once.
const MAX_CONCURRENT_DELIVERY_TESTS: usize = 4;
const ERASED_DATA_REASON: &str = "its cause was attack data, which is erased";

/// Delivers this host's messages to the mail server and the webhook.
pub(crate) struct Notifier {
    pub(super) host: Arc<HostHandle>,
    fetcher: Fetcher,
    vault: Vault,
    console_url: String,
    /// The HMAC key that signs the bodies of webhook requests.
    webhook_key: Option<SharedKey>,
    test_permits: Semaphore,
    /// The access token of the last mail that was accepted.
    token: Mutex<Option<CachedToken>>,
}

/// A cached access token, with the settings that it belongs to and its expiry by the monotonic
/// clock.
struct CachedToken {
    server: MailServer,
    text: String,
    until: Duration,
}

/// A mail's recipient, Message-ID and date, and how long the server may take for it.
struct MailDeliveryOptions<'a> {
    to: &'a str,
    id: String,
    at: Timestamp,
    timeout: Duration,
}

impl Delivery for Notifier {
    fn own_console(&self) -> String {
        self.console_url.clone()
    }

    fn letter(&self, message: Message) -> BoxFuture<'_, Result<RenderedMail, String>> {
        async move {
            let mut context = self
                .render_context(&message)
                .await
                .map_err(|failed| failed.reason)?;
            context.link = encrypted_login_link(&context).map(|_| "hidden".to_owned());
            self.render_mail(&message, &context)
                .map_err(|failed| failed.reason)
        }
        .boxed()
    }

    fn try_mail(
        &self,
        server: MailServer,
        to: String,
        rendered: RenderedMail,
    ) -> BoxFuture<'_, DeliveryTest> {
        async move {
            let _permit = self.test_permits.acquire().await;
            let at = self.host.clocks.system();
            let mut dialogue = Vec::new();
            let options = MailDeliveryOptions {
                to: &to,
                id: self.message_id(at, "test"),
                at,
                timeout: TEST_MAIL_TIMEOUT,
            };
            let sent = self
                .send_over_smtp(&server, options, &rendered, &mut dialogue)
                .await;
            DeliveryTest {
                dialogue,
                error: sent.err().map(|failed| failed.reason),
            }
        }
        .boxed()
    }

    fn try_webhook(&self) -> BoxFuture<'_, DeliveryTest> {
        async move {
            let _permit = self.test_permits.acquire().await;
            let test = incidents::webhook_test(&self.host.cluster(), self.host.clocks.system());
            DeliveryTest {
                dialogue: Vec::new(),
                error: self.post(&test).await.err().map(|failed| failed.reason),
            }
        }
        .boxed()
    }
}

impl Notifier {
    pub(crate) fn new(
        config: &Config,
        host: Arc<HostHandle>,
        fetcher: Fetcher,
        vault: Vault,
    ) -> Self {
        let console = config.console_url();
        let key = config.webhook_key.clone();
        let tests = Semaphore::new(MAX_CONCURRENT_DELIVERY_TESTS);
        Self {
            host,
            fetcher,
            vault,
            console_url: console,
            webhook_key: key,
            test_permits: tests,
            token: Mutex::default(),
        }
    }

    /// Makes one attempt to deliver a message.
    pub(super) async fn deliver(&self, message: &Message) -> Result<(), Undelivered> {
        let mut context = self.render_context(message).await?;
        let Some(to) = &message.to else {
            let incident =
                incidents::of_message(message, context.entry.as_ref(), &self.host.cluster());
            let incident = incident.ok_or_else(|| Undelivered::permanent(ERASED_DATA_REASON))?;
            return self.post_attempt(&incident, message.attempts).await;
        };
        if let Some(sealed) = encrypted_login_link(&context) {
            context.link = Some(
                self.decrypt_text(sealed, MAILED_LINK)
                    .await
                    .map_err(Undelivered::temporary)?,
            );
        }
        let rendered = self.render_mail(message, &context)?;
        let server = self.mail_server()?;
        let id = self.message_id(message.queued_at, &message.number.to_string());
        self.send_over_smtp(
            &server,
            MailDeliveryOptions {
                to,
                id,
                at: message.queued_at,
                timeout: MAIL_TIMEOUT,
            },
            &rendered,
            &mut Vec::new(),
        )
        .await
    }

    /// Makes one attempt to deliver the message of a direct alert. A mail lists all `alerts`.
    pub(super) async fn deliver_directly(
        &self,
        message: &DirectMessage,
        alerts: &[Alert],
    ) -> Result<(), Undelivered> {
        let Some(to) = &message.to else {
            return self
                .post(&incidents::Incident::from_direct_message(
                    message,
                    &self.host.cluster(),
                ))
                .await;
        };
        let server = self.mail_server()?;
        let at = message.at;
        let rendered =
            Writer::new(&self.host.views(), &self.console_url).alerts(alerts, message.is_end, at);
        let rendered = rendered.ok_or_else(|| Undelivered::permanent("the mail has no alert"))?;
        let id = self.message_id(at, &message.alert.id);
        let options = MailDeliveryOptions {
            to,
            id,
            at,
            timeout: DIRECT_MAIL_TIMEOUT,
        };
        self.send_over_smtp(&server, options, &rendered, &mut Vec::new())
            .await
    }

    fn mail_server(&self) -> Result<MailServer, Undelivered> {
        let server = self.host.views().mail.server.clone();
        server.ok_or_else(|| Undelivered::by_server("the cluster has no mail server"))
    }

    /// Posts an incident to the configured webhook.
    async fn post(&self, incident: &incidents::Incident) -> Result<(), Undelivered> {
        self.post_attempt(incident, 1).await
    }

    /// Posts an incident as the attempt with this number.
    async fn post_attempt(
        &self,
        incident: &incidents::Incident,
        attempt: u32,
    ) -> Result<(), Undelivered> {
        let settings = self.host.views().settings.current().clone();
        let form = self.host.views().mail.notifications.webhook_form;
        if settings.webhook.is_empty() {
            return Err(Undelivered::by_server(
                "the cluster has no webhook; set one with `palisade settings webhook URL`",
            ));
        }
        let request = webhook::build_request(incident, form, self.webhook_key.as_ref())
            .map_err(Undelivered::permanent)?;
        let url = self
            .vault
            .decrypt_url(None, &settings.webhook, settings.sealed_webhook)
            .await;
        let url = url.map_err(Undelivered::by_server)?;
        let posted = self
            .fetcher()
            .post(
                &webhook::url_to_post_to(url.clone(), form),
                request,
                WEBHOOK_TIMEOUT,
            )
            .await;
        // Leave the URL out of the error, since the URL of a chat's webhook is a secret.
        posted.map_err(|error| {
            let failed =
                webhook::classify_failure(&error.reason, attempt, self.host.clocks.system());
            Undelivered {
                reason: redact_url_keys(&url, &failed.reason),
                ..failed
            }
        })
    }

    async fn send_over_smtp(
        &self,
        server: &MailServer,
        MailDeliveryOptions {
            to,
            id,
            at,
            timeout,
        }: MailDeliveryOptions<'_>,
        rendered: &RenderedMail,
        dialogue: &mut Vec<String>,
    ) -> Result<(), Undelivered> {
        let started = self.host.clocks.now().monotonic;
        let cached = self
            .token()
            .take()
            .filter(|cached| cached.server == *server && started < cached.until);
        let (password, until) = match cached {
            Some(CachedToken { text, until, .. }) => (Some(text), Some(until)),
            None => self
                .password_or_token(server, started)
                .await
                .map_err(Undelivered::by_server)?,
        };
        let hostname = &system::machine_name();
        let mail = OutgoingMail {
            server,
            password: password.clone(),
            hostname,
            to,
            letter: rendered,
            id: &id,
            at,
        };
        self.fetcher().send_mail(mail, timeout, dialogue).await?;
        *self.token() = password.zip(until).map(|(text, until)| CachedToken {
            server: server.clone(),
            text,
            until,
        });
        Ok(())
    }

    /// Returns the password or access token for the mail server's account, with the token's expiry.
    async fn password_or_token(
        &self,
        server: &MailServer,
        now: Duration,
    ) -> Result<(Option<String>, Option<Duration>), String> {
        let Some(sealed) = server.password.clone() else {
            return Ok((None, None));
        };
        let secret = self.decrypt_text(sealed, MAIL_PASSWORD).await?;
        let Some(oauth) = &server.oauth else {
            return Ok((Some(secret), None));
        };
        let token = self
            .fetcher()
            .access_token(server, oauth, &secret, self.host.clocks.system())
            .await?;
        Ok((
            Some(token.text),
            Some(now + token.lifetime.saturating_sub(MAIL_TIMEOUT)),
        ))
    }

    fn token(&self) -> MutexGuard<'_, Option<CachedToken>> {
        self.token.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Builds a mail's Message-ID. The id must be the same on every host and for every attempt, so
    /// it depends on no setting.
    fn message_id(&self, at: Timestamp, number: &str) -> String {
        format!(
            "{}.{number}@{}.palisade",
            at.nanos(),
            self.host.identity.cluster
        )
    }

    fn fetcher(&self) -> Fetcher {
        self.fetcher.with_hosts(self.host.hosts_addresses())
    }

    async fn decrypt_text(&self, sealed: Sealed, purpose: &str) -> Result<String, String> {
        let opened = self.vault.open(sealed, purpose.to_owned()).await;
        let bytes = opened.map_err(|error| format!("the {purpose} cannot be read: {error}"))?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    fn render_mail(
        &self,
        message: &Message,
        context: &RenderContext,
    ) -> Result<RenderedMail, Undelivered> {
        let cluster = self.host.cluster();
        let modes: Vec<_> = cluster
            .hosts
            .iter()
            .filter_map(|host| Some(host.status.as_ref()?.firewall.mode))
            .collect();
        let views = self.host.views();
        let mut writer = Writer::new(&views, &self.console_url);
        if !modes.is_empty() && !modes.contains(&FirewallMode::Enforcing) {
            writer = writer.only_watching();
        }
        writer
            .render(message, context)
            .ok_or_else(|| Undelivered::permanent(ERASED_DATA_REASON))
    }

    async fn render_context(&self, message: &Message) -> Result<RenderContext, Undelivered> {
        let host = Arc::clone(&self.host);
        let index = message.index;
        let topic = message.topic.clone();
        let read = spawn_blocking(move || {
            let (Topic::Summary { day } | Topic::CustomerSummary { day, .. }) = topic else {
                return Ok(RenderContext {
                    entry: Some(read_log_entry(&host, index)?),
                    ..RenderContext::default()
                });
            };
            let calendar = Calendar::of(&host.views().mail.notifications);
            let log = host.views().attacks.clone();
            let mut filter = projections::protection::AttackFilter::default();
            if let Topic::CustomerSummary { customer, .. } = &topic {
                filter =
                    filter.on_systems(host.views().owners().systems(|owner| owner == customer));
            }
            anyhow::Ok(RenderContext {
                attacks: Some(DayOfAttacks::count_only(log, filter, calendar, Day(day))),
                ..RenderContext::default()
            })
        });
        read.await
            .unwrap_or_else(|error| Err(error.into()))
            .map_err(|error| Undelivered::temporary(format!("{error:#}")))
    }
}

fn read_log_entry(host: &HostHandle, index: LogIndex) -> anyhow::Result<Envelope> {
    let read = || {
        let entries = host.history().entries(index, index.next(), 1)?;
        anyhow::Ok(Envelope::decode(
            &entries.first().context("it is missing")?.data,
        )?)
    };
    read().with_context(|| format!("read entry {index} of the log"))
}

fn encrypted_login_link(context: &RenderContext) -> Option<Sealed> {
    let Event::Mail(event) = &context.entry.as_ref()?.events.first()?.event else {
        return None;
    };
    if let MailEvent::LoginOrdered(ordered) = &**event {
        ordered.link.clone()
    } else {
        None
    }
}
