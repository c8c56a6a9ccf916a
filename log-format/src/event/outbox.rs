//! The events that take mails and webhook messages through the outbox.
//!
//! A message refers to its cause and does not copy it, so attack data stays erasable.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{ApiTokenId, Fields, Text};
use crate::ids::{HostId, LogIndex, MessageNumber, SecretId};
use crate::time::Timestamp;

/// What a message is about. An `ordinal` is the position of the causing event in the log entry that
/// queued the message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Topic {
    /// An attack, or the block that it caused.
    Attack {
        /// The event.
        ordinal: u16,
        /// The blocked address, or else the victim. Each gets one mail an hour.
        group: IpAddr,
        /// Whether this mail reaches the rate limit, so that the next attacks get no mail.
        is_last: bool,
    },
    /// The attacks of one day.
    Summary {
        /// Days since 1970-01-01, in the zone of the settings.
        day: u32,
    },
    /// A new API token.
    TokenCreated {
        /// The event.
        ordinal: u16,
    },
    /// An API token that ends soon.
    TokenEnds {
        /// The token.
        token: ApiTokenId,
        /// Its name.
        name: String,
        /// When the token expires.
        until: Timestamp,
        /// Which warning this is: the token expires within this many days.
        days: u8,
    },
    /// Log-in details.
    Login {
        /// The event.
        ordinal: u16,
        /// The id of the key that seals the link for setting a password.
        key: Option<SecretId>,
    },
    /// A change of a user's password, second factor, tokens or rights.
    Security {
        /// The event.
        ordinal: u16,
    },
    /// The copy of a virtual server failed.
    ReplicationFailed {
        /// The virtual server.
        server: Text,
        /// Where it is copied to.
        target: Text,
        /// Why.
        reason: Text,
    },
    /// The copy of a virtual server succeeded again after a failure.
    ReplicationRecovered {
        /// The virtual server.
        server: Text,
        /// Where it is copied to.
        target: Text,
    },
    /// An event that the webhook reports, or one about copies that is mailed.
    Incident {
        /// The event.
        ordinal: u16,
    },
    /// A host reports that its firewall fails.
    FirewallFailing {
        /// The host.
        host: HostId,
        /// The last log entry that the host's kernel enforces. It distinguishes this failure from
        /// the next one.
        enforced: LogIndex,
        /// Why.
        reason: Text,
    },
    /// Abuse of a telephone system's accounts that no block stops. It needs level 6.
    Abuse {
        /// The event.
        ordinal: u16,
        /// Its kind.
        kind: Abuse,
        /// The telephone system. Its next mail of this kind waits for a while.
        system: IpAddr,
    },
}

named! {
    /// Abuse that only the administrator of the telephone system can stop.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Abuse {
        /// An account makes calls that suggest that its password is stolen.
        AccountFraud = "account-fraud",
        /// Passwords are guessed from an address with working phones.
        Guessing = "guessing",
    }
}

impl Topic {
    /// The name in API, console and command line.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Attack { .. } => "attack",
            Self::Summary { .. } => "daily-summary",
            Self::TokenCreated { .. } => "token-created",
            Self::TokenEnds { .. } => "token-ends",
            Self::Login { .. } => "login-details",
            Self::Security { .. } => "security-change",
            Self::ReplicationFailed { .. } => "replication-failed",
            Self::ReplicationRecovered { .. } => "replication-recovered",
            Self::Incident { .. } | Self::FirewallFailing { .. } | Self::Abuse { .. } => "incident",
        }
    }
}

/// Where messages go.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Addressees {
    /// To each of these e-mail addresses, in a mail of its own.
    Mail(Vec<String>),
    /// To the webhook.
    Webhook,
}

/// Messages were added to the outbox: one for each topic and addressee, numbered in this order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessagesQueued {
    /// What they are about.
    pub topics: Vec<Topic>,
    /// Where they go.
    pub to: Addressees,
}

impl MessagesQueued {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { topics, to } = self;
        out.list("topics", topics.iter().map(Topic::name));
        match to {
            Addressees::Mail(addresses) => out.strings("to", addresses),
            Addressees::Webhook => out.word("to", "webhook"),
        }
    }
}

/// One attempt to deliver a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// The message.
    pub message: MessageNumber,
    /// Counted from 1 for each message.
    pub number: u32,
    /// The host that makes it.
    pub host: HostId,
}

impl Attempt {
    fn list_fields(self, out: &mut Fields) {
        let Self { message, number, host } = self;
        out.word("message", message);
        out.word("attempt", number);
        out.word("host", host);
    }
}

/// A host claimed a message, so that no other host sends it at the same time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageClaimed {
    /// The attempt.
    pub attempt: Attempt,
}

impl MessageClaimed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.attempt.list_fields(out);
    }
}

/// The server accepted a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageSent {
    /// The attempt.
    pub attempt: Attempt,
}

impl MessageSent {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.attempt.list_fields(out);
    }
}

named! {
    /// What a failed attempt means for the next ones.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum FailureScope {
        /// The server accepts no messages now, so the whole queue waits.
        Server = "server",
        /// This message waits; others go on.
        Message = "message",
        /// This message will never be accepted.
        Final = "final",
    }
}

/// An attempt failed, or its result is unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageFailed {
    /// The attempt.
    pub attempt: Attempt,
    /// Whether the failure affects this message or the whole queue.
    pub setback: FailureScope,
    /// Why, often in the server's words.
    pub reason: Text,
}

impl MessageFailed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { attempt, setback, reason } = self;
        attempt.list_fields(out);
        out.word("setback", setback.name());
        out.text("reason", reason);
    }
}

/// An administrator asked for all waiting and failed messages to be retried now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessagesRetried {
    /// The number of these messages.
    pub count: u64,
}

impl MessagesRetried {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("messages", self.count);
    }
}
