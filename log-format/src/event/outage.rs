//! The times in which a server did not serve its phones.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields, Subject};
use crate::ids::{HostId, TaskId};
use crate::time::Timestamp;

named! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum OutageCause {
        /// The server's host was off or unreachable.
        HostDown = "host_down",
        /// The server's pool accepted no writes, so the server was taken over.
        PoolFailed = "pool_failed",
        /// The server ran, but was off the network.
        Network = "network",
        /// The server stopped by itself, or could not be started.
        Crash = "crash",
        /// The server ran, but did not answer.
        Silent = "silent",
        /// The server's cluster was lost, and a site took the server over.
        SiteTakeover = "site_takeover",
        /// The server moved to another host or pool.
        Move = "move",
        /// A user ordered a takeover while the server's host worked.
        Takeover = "takeover",
        /// The server was restarted, possibly from inside.
        Restart = "restart",
        /// The server was rolled back to older data.
        Rollback = "rollback",
        /// The server was switched off, or its customer was suspended.
        Stopped = "stopped",
    }
}

impl OutageCause {
    /// Whether a user has requested what caused the outage.
    pub const fn is_planned(self) -> bool {
        matches!(
            self,
            Self::Move | Self::Takeover | Self::Restart | Self::Rollback | Self::Stopped
        )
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
    /// The server's host when the outage began.
    pub host: HostId,
    pub cause: OutageCause,
    /// If false, no host observed the server in this time, and it may have been in service.
    pub is_observed: bool,
    pub from: Timestamp,
    /// The last task that has stopped the server during the outage, or has taken it over.
    #[serde(rename = "job")]
    pub task: Option<TaskId>,
    /// The time of the data with which the server continued. Its writes between then and `from` are
    /// lost.
    pub lost_since: Option<Timestamp>,
}

/// A server serves again. An outage of length zero does not count.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutageEnded {
    pub outage: ServerOutage,
    /// When the server answered again.
    pub until: Timestamp,
    /// The calls that were in progress when the outage began; `None` if unknown.
    pub calls_cut: Option<u32>,
}

impl ListFields for OutageEnded {
    fn list_fields(&self, out: &mut Fields) {
        let ServerOutage {
            subject,
            host,
            cause,
            is_observed,
            from,
            task,
            lost_since,
        } = &self.outage;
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
