//! The outbox: mails and messages to the webhook.

use serde::{Deserialize, Serialize};

use crate::Time;

words! {
    Channel { Mail = "mail", Webhook = "webhook" }
}

words! {
    MessageState { Waiting = "waiting", Sending = "sending", Failed = "failed", Sent = "sent" }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Outbox {
    /// Waiting ones, then failed ones, then the last that were sent; the newest first.
    pub items: Vec<OutboxMessage>,
    /// Rows on all pages.
    pub total: usize,
    pub mail: OutboxQueue,
    pub webhook: OutboxQueue,
    /// The log index at which this is true.
    pub as_of: u64,
    /// This host's clock, for counting down. RFC 3339 in UTC.
    pub now: Time,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OutboxMessage {
    pub id: u64,
    pub channel: Channel,
    /// attack, daily-summary, token-created, token-ends, login-details, security-change,
    /// replication-failed, replication-recovered, alert or incident. More may come.
    pub kind: String,
    /// null: the webhook.
    pub to: Option<String>,
    pub state: MessageState,
    /// When it was queued. RFC 3339 in UTC.
    pub queued_at: Time,
    pub attempts: u32,
    /// The host that is sending it.
    pub host: Option<String>,
    /// While it waits. RFC 3339 in UTC.
    pub next_attempt_at: Option<Time>,
    /// When it was sent or given up. RFC 3339 in UTC.
    pub ended_at: Option<Time>,
    /// Why the last attempt failed.
    pub error: Option<String>,
    /// The entry that queued it.
    pub log_index: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OutboxQueue {
    pub waiting: usize,
    pub failed: usize,
    /// Why the server takes no messages.
    pub error: Option<String>,
}
