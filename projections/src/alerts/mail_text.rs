//! The text and layout of mails. A [`RenderedMail`] is made from a message's cause when it is sent.
//!
//! Text from attackers and users appears only in the body, never in the subject. It is escaped
//! there, and its control characters are made visible.

mod abuse;
mod account;
mod alerts;
mod attack;
pub(super) mod examples;
pub(super) mod layout;
mod outages;
mod replication;
mod stale_devices;
pub(super) mod summary;
#[cfg(test)]
mod tests;

use log_format::envelope::Envelope;
use log_format::event::{Event, Text, Topic};
use log_format::ids::HostId;
use log_format::readers::Audience;
use log_format::time::Timestamp;

use self::layout::RenderedMail;
use self::summary::DayOfAttacks;
use crate::common::{Calendar, Day};
use crate::mail::Message;
use crate::model::ReadModels;

/// Renders mails with the names and settings of a cluster.
#[derive(Debug)]
pub struct Writer<'a> {
    views: &'a ReadModels,
    calendar: Calendar,
    console: &'a str,
    /// Whether the kernel of any host drops packets.
    is_dropping: bool,
}

/// The data that rendering a message needs besides the read models.
#[derive(Debug, Default)]
pub struct RenderContext {
    /// The log entry that queued the message.
    pub entry: Option<Envelope>,
    /// The secret of a link that sets a password.
    pub link: Option<String>,
    /// The attacks of a summary's day.
    pub attacks: Option<DayOfAttacks>,
}

impl<'a> Writer<'a> {
    /// Links in mails lead to `own_console`, unless the settings name another URL.
    pub fn new(views: &'a ReadModels, own_console: &'a str) -> Self {
        let notifications = &views.mail.notifications;
        let console = if notifications.console_url.is_empty() {
            own_console
        } else {
            &notifications.console_url
        };
        Self {
            views,
            calendar: Calendar::of(notifications),
            console,
            is_dropping: true,
        }
    }

    /// Makes mails about attacks say that no host drops packets.
    #[must_use]
    pub const fn only_watching(self) -> Self {
        Self {
            is_dropping: false,
            ..self
        }
    }

    /// Renders the mail of a message; `None` if its cause was erased, or it is for the webhook.
    pub fn render(&self, message: &Message, context: &RenderContext) -> Option<RenderedMail> {
        let audience = if message.is_for_customer {
            Audience::Customer
        } else {
            Audience::Viewer
        };
        let redacted_entry = context
            .entry
            .as_ref()
            .map(|entry| audience.redacted_copy(entry));
        let entry = redacted_entry.as_ref();
        let at = message.queued_at;
        let cause =
            |ordinal: &u16| Some((entry?, &entry?.events.get(usize::from(*ordinal))?.event));
        match &message.topic {
            Topic::Attack {
                ordinal, is_last, ..
            } => {
                let mail =
                    cause(ordinal).and_then(|(entry, event)| self.attack_mail(entry, event))?;
                Some(if *is_last {
                    mail.note(attack::RATE_LIMIT_NOTE)
                } else {
                    mail
                })
            }
            Topic::CustomerAttack { .. } => self.attack_mail_for_customer(entry?),
            Topic::CustomerSummary { customer, day } => Some(
                self.summary_mail(Day(*day), context.attacks.as_ref()?, at)
                    .fact("Customer", visible(customer)),
            ),
            Topic::Summary { day } => {
                Some(self.summary_mail(Day(*day), context.attacks.as_ref()?, at))
            }
            Topic::TokenEnds {
                token, name, until, ..
            } => Some(self.token_expiry_mail(*token, name, *until, at)),
            Topic::Login { ordinal, .. } => {
                let Event::Mail(event) = cause(ordinal)?.1 else {
                    return None;
                };
                self.login_mail_for_event(event, context.link.as_deref(), at)
            }
            Topic::TokenCreated { ordinal } | Topic::Security { ordinal } => {
                cause(ordinal).and_then(|(entry, event)| self.account_mail(entry, event))
            }
            Topic::ReplicationFailed {
                server,
                target,
                reason,
            } => Some(self.replication_mail([server, target], Some(reason), at)),
            Topic::ReplicationRecovered { server, target } => {
                Some(self.replication_mail([server, target], None, at))
            }
            Topic::Incident { ordinal } => cause(ordinal)
                .and_then(|(entry, event)| self.link_or_snapshot_mail(entry, event, at)),
            Topic::Abuse {
                ordinal, system, ..
            } => cause(ordinal).and_then(|(entry, event)| self.abuse_mail(entry, event, *system)),
            Topic::Alerts { ordinal, .. } => self.alerts_mail(cause(ordinal)?.1, at),
            Topic::CustomerAlerts { customer } => {
                self.alerts_for_customer(cause(&0)?.1, customer, at)
            }
            Topic::StaleDevices { customer, since } => {
                self.stale_devices_mail(customer, *since, at)
            }
            Topic::FirewallFailing { .. } => None,
        }
    }

    fn new_mail(&self, title: &str, at: Timestamp, lead: String) -> RenderedMail {
        RenderedMail::new(title, self.calendar.describe(at), lead)
    }

    fn url(&self, path: &str) -> String {
        format!("{}{path}", self.console)
    }

    /// The name of the host that received an entry's command.
    fn host_of(&self, entry: &Envelope) -> String {
        self.host_name(entry.origin.host)
    }

    fn host_name(&self, host: HostId) -> String {
        self.views
            .hosts
            .get(host)
            .map_or_else(|| host.to_string(), |row| row.name.visible())
    }
}

/// A user's text on one line, with its control characters made visible.
fn visible(text: &str) -> String {
    Text::new(text.as_bytes()).visible()
}
