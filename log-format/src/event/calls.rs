//! How long hosts keep records of calls, and who has read them. The records are in no event.

use serde::{Deserialize, Serialize};

use super::{Fields, ListFields};

/// How long calls are kept. 0 days: not at all.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CallRetention {
    /// How many days SIP messages are kept.
    pub message_days: u16,
    /// How many days the summaries of calls are kept.
    pub summary_days: u16,
}

impl CallRetention {
    /// The default retention, until a user chooses one. No event records it, so it must never
    /// change.
    pub const USUAL: Self = Self {
        message_days: 7,
        summary_days: 30,
    };
    /// The default size of each host's call records. Like `USUAL`, it must never change.
    pub const DEFAULT_STORE_BYTES: u64 = 2 << 30;
    /// The longest retention that a cluster can choose.
    pub const LONGEST: Self = Self {
        message_days: 90,
        summary_days: 400,
    };

    /// Caps this retention at `limit`, and keeps no message for longer than its summary.
    #[must_use]
    pub fn capped_at(self, limit: Self) -> Self {
        let summary_days = self.summary_days.min(limit.summary_days);
        Self {
            message_days: self.message_days.min(limit.message_days).min(summary_days),
            summary_days,
        }
    }
}

/// The cluster or a customer has a new retention for calls.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CallRecordsSet {
    /// The customer; `None`: the cluster.
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: Option<String>,
    pub retention: CallRetention,
    /// The maximum size of each host's call records; `None` for a customer.
    pub size_bytes: Option<u64>,
}

/// A user reads the calls of a telephone system.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CallsRead {
    /// A server's name, or the address of a named system.
    pub system: String,
    /// The customer that owns the system.
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// Whether the user reads SIP messages, and not only summaries.
    #[field(with = list_access)]
    pub has_messages: bool,
}

fn list_access(has_messages: &bool, out: &mut Fields) {
    out.word("access", if *has_messages { "messages" } else { "list" });
}
