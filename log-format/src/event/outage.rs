//! The times in which a server did not serve its phones.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, Subject};
use crate::ids::{HostId, TaskId};
use crate::time::Timestamp;

named! {
    /// What began an outage.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum OutageCause {
        /// Its host was off, or was not heard.
        HostDown = "host_down",
        /// Its pool took no writes, so it was taken over.
        PoolFailed = "pool_failed",
        /// It ran, and was off the network.
        Network = "network",
        /// It ended by itself, or could not be started.
        Crash = "crash",
        /// It ran, and did not answer.
        Silent = "silent",
        /// Its cluster was lost, and a site took it over.
        SiteTakeover = "site_takeover",
        /// It moved to another host or pool.
        Move = "move",
        /// A person had it taken over while its host worked.
        Takeover = "takeover",
        /// It was restarted, also from inside.
        Restart = "restart",
        /// It got older data.
        Rollback = "rollback",
        /// It was switched off, or its customer was suspended.
        Stopped = "stopped",
    }
}

impl OutageCause {
    /// Whether a person has asked for it.
    pub const fn is_planned(self) -> bool {
        matches!(self, Self::Move | Self::Takeover | Self::Restart | Self::Rollback | Self::Stopped)
    }

    /// The end of a sentence that begins with "because".
    pub const fn describe(self) -> &'static str {
        match self {
            Self::HostDown => "its host was down",
            Self::PoolFailed => "its storage had failed",
            Self::Network => "it was off the network",
            Self::Crash => "it had crashed",
            Self::Silent => "it did not answer",
            Self::SiteTakeover => "its cluster was lost",
            Self::Move => "it was moved",
            Self::Takeover => "it was taken over",
            Self::Restart => "it was restarted",
            Self::Rollback => "it was rolled back",
            Self::Stopped => "it was switched off",
        }
    }
}

/// All that is known of an outage before its end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerOutage {
    pub subject: Subject,
    /// Its host at the beginning.
    pub host: HostId,
    pub cause: OutageCause,
    /// False: no host saw the server in this time, and it may have served.
    pub is_observed: bool,
    pub from: Timestamp,
    /// The last task that has stopped the server during the outage, or has taken it over.
    #[serde(rename = "job")]
    pub task: Option<TaskId>,
    /// The time of the data with which the server went on. Its writes between then and `from` are
    /// lost.
    pub lost_since: Option<Timestamp>,
}

/// A server serves again. An outage of length zero does not count.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutageEnded {
    pub outage: ServerOutage,
    /// When the server answered again.
    pub until: Timestamp,
    /// The calls that were in progress at its beginning; `None`: not known.
    pub calls_cut: Option<u32>,
}

impl OutageEnded {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let ServerOutage { subject, host, cause, is_observed, from, task, lost_since } = &self.outage;
        subject.list_fields(out);
        out.word("host", host);
        out.word("cause", cause.name());
        out.word("observed", is_observed);
        out.word("from", from);
        out.word("until", self.until);
        out.word("seconds", self.until.since(*from).as_secs());
        if let Some(task) = task {
            out.word("job", task);
        }
        if let Some(since) = lost_since {
            out.word("lost_since", since);
        }
        if let Some(calls) = &self.calls_cut {
            out.word("calls_cut", calls);
        }
    }
}
