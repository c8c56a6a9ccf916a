//! Events that record the progress of mails and webhook messages through the outbox.
//!
//! A message refers to the event that caused it and holds no copy, so that attack data can still be
//! erased.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{ApiTokenId, Fields, ListFields, Text};
use crate::ids::{HostId, LogIndex, MessageNumber, SecretId};
use crate::time::Timestamp;

/// What a message is about. An `ordinal` is the position of the causing event in the log entry that
/// queued the message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Topic {
    /// An attack, or the block that it caused.
    Attack {
        /// The position of the causing event in its log entry.
        ordinal: u16,
        /// The blocked address, or else the victim's. At most one mail an hour is sent about each
        /// such address.
        group: IpAddr,
        /// Whether this mail reaches the rate limit, so that the next attacks get no mail.
        is_last: bool,
    },
    /// The attacks of one day.
    Summary {
        /// The summarised day, as days since 1970-01-01 in the configured time zone.
        day: u32,
    },
    /// A new API token.
    TokenCreated {
        /// The position of the causing event in its log entry.
        ordinal: u16,
    },
    /// An API token that expires soon.
    TokenEnds {
        token: ApiTokenId,
        /// The token's name.
        name: String,
        /// When the token expires.
        until: Timestamp,
        /// Which warning this is: the token expires within this many days.
        days: u8,
    },
    /// A mail with a user's log-in details.
    Login {
        /// The position of the causing event in its log entry.
        ordinal: u16,
        /// The id of the key that encrypts the set-password link.
        key: Option<SecretId>,
    },
    /// A change of a user's password, second factor, tokens or rights.
    Security {
        /// The position of the causing event in its log entry.
        ordinal: u16,
    },
    /// The copy of a server failed.
    ReplicationFailed {
        server: Text,
        /// The host or backup dataset to which the server is copied.
        target: Text,
        /// The error message of the failed copy.
        reason: Text,
    },
    /// The copy of a server succeeded again after a failure.
    ReplicationRecovered {
        server: Text,
        /// The host or backup dataset to which the server is copied.
        target: Text,
    },
    /// An event that is sent to the webhook, or a mailed event about replication or backups.
    Incident {
        /// The position of the causing event in its log entry.
        ordinal: u16,
    },
    /// A host reports that its firewall fails.
    FirewallFailing {
        host: HostId,
        /// The last log entry that the host's kernel enforces. It distinguishes this failure from
        /// the next one.
        enforced: LogIndex,
        /// The error message of the firewall failure.
        reason: Text,
    },
    /// Abuse of a telephone system's accounts that blocking cannot stop. This variant needs log
    /// format level 6.
    Abuse {
        /// The position of the causing event in its log entry.
        ordinal: u16,
        kind: Abuse,
        /// The address of the abused telephone system. Mails are rate-limited per system and kind.
        system: IpAddr,
    },
    /// Alerts that have begun or ended. This variant needs log format level 10.
    Alerts {
        /// The position of the causing event in its log entry.
        ordinal: u16,
        /// The position of one alert in that event; `None`: the message is about all of them.
        place: Option<u16>,
    },
    /// The attack that begins the log entry, for the customer whose system it hit. This variant
    /// needs log format level 13.
    #[serde(rename = "PartitionAttack")]
    CustomerAttack {
        #[serde(rename = "partition")]
        customer: String,
        /// The blocked source, or else the victim. No second mail about it follows for an hour.
        group: IpAddr,
    },
    /// The attacks of one day on a customer's systems. This variant needs log format level 13.
    #[serde(rename = "PartitionSummary")]
    CustomerSummary {
        #[serde(rename = "partition")]
        customer: String,
        /// The day, counted from 1970-01-01.
        day: u32,
    },
    /// Accounts that keep failing at the systems of a customer. This variant needs log format level
    /// 16.
    #[serde(rename = "ForgottenLines")]
    StaleDevices {
        /// The customer, or `system` for the systems without one.
        #[serde(rename = "partition")]
        customer: String,
        /// The mail names the accounts that were first reported as failing at this time or later.
        since: Timestamp,
    },
    /// The entry's first event, for a customer: the alerts that concern the customer's servers, or
    /// the end of an outage. This variant needs log format level 16.
    #[serde(rename = "PartitionAlerts")]
    CustomerAlerts {
        #[serde(rename = "partition")]
        customer: String,
    },
}

named! {
    /// Abuse that only the administrator of the telephone system can stop.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Abuse {
        /// An account makes calls that suggest that its password is stolen.
        AccountFraud = "account-fraud",
        /// Passwords are being guessed from an address that legitimate phones also use, or a server
        /// attacks the outside.
        Guessing = "guessing",
        /// The system has more phones than a sensor can list. This variant needs log format level
        /// 16.
        TooManyPhones = "too-many-phones",
    }
}

impl Topic {
    /// Whether the topic may contain the address of an attacker.
    pub const fn names_an_attacker(&self) -> bool {
        matches!(self, Self::Attack { .. } | Self::CustomerAttack { .. })
    }

    /// Replaces the attacker's address by the unspecified address.
    pub const fn forget_attacker(&mut self) {
        if let Self::Attack { group, .. } | Self::CustomerAttack { group, .. } = self {
            *group = IpAddr::V4(std::net::Ipv4Addr::UNSPECIFIED);
        }
    }

    /// The name in API, console and command line.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Attack { .. } | Self::CustomerAttack { .. } => "attack",
            Self::Summary { .. } | Self::CustomerSummary { .. } => "daily-summary",
            Self::TokenCreated { .. } => "token-created",
            Self::TokenEnds { .. } => "token-ends",
            Self::Login { .. } => "login-details",
            Self::Security { .. } => "security-change",
            Self::ReplicationFailed { .. } => "replication-failed",
            Self::ReplicationRecovered { .. } => "replication-recovered",
            Self::Alerts { .. } | Self::CustomerAlerts { .. } => "alert",
            Self::Incident { .. }
            | Self::FirewallFailing { .. }
            | Self::Abuse { .. }
            | Self::StaleDevices { .. } => "incident",
        }
    }
}

/// Where messages go.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Addressees {
    /// To each of these e-mail addresses, in a mail of its own.
    Mail(Vec<String>),
    Webhook,
}

/// Messages were added to the outbox: one for each topic and addressee, numbered in this order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct MessagesQueued {
    #[field(with = list_topics)]
    pub topics: Vec<Topic>,
    #[field(with = list_to)]
    pub to: Addressees,
}

fn list_topics(topics: &[Topic], out: &mut Fields) {
    out.list("topics", topics.iter().map(Topic::name));
}

fn list_to(to: &Addressees, out: &mut Fields) {
    match to {
        Addressees::Mail(addresses) => out.strings("to", addresses),
        Addressees::Webhook => out.word("to", "webhook"),
    }
}

/// One attempt to deliver a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Attempt {
    pub message: MessageNumber,
    /// The number of the attempt, counted from 1 for each message.
    #[field(name = "attempt")]
    pub number: u32,
    /// The host that makes the attempt.
    pub host: HostId,
}

/// A host claimed a message, so that no other host sends it at the same time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct MessageClaimed {
    pub attempt: Attempt,
}

/// The mail server or the webhook accepted a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct MessageSent {
    pub attempt: Attempt,
}

named! {
    /// What a failed attempt means for the next ones.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum FailureScope {
        /// The server accepts no messages now, so the whole queue waits.
        Server = "server",
        /// Only this message is deferred; other messages are still sent.
        Message = "message",
        /// This message will never be accepted.
        Final = "final",
    }
}

/// An attempt failed, or its result is unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct MessageFailed {
    pub attempt: Attempt,
    /// Whether the failure affects this message or the whole queue.
    #[serde(rename = "setback")]
    #[field(name = "setback")]
    pub scope: FailureScope,
    /// Why the attempt failed; often the receiving server's own error message.
    pub reason: Text,
}

/// An attempt failed, and the receiving server has asked for a pause before the next one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct MessageDeferred {
    pub attempt: Attempt,
    /// How long the whole queue waits.
    pub seconds: u32,
    /// Why the attempt failed.
    pub reason: Text,
}

/// An administrator asked for all waiting and failed messages to be retried now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct MessagesRetried {
    /// The number of messages that are retried.
    #[field(name = "messages")]
    pub count: u64,
}
