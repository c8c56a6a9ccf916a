//! Starting servers on one host while the cluster has no quorum. The host keeps a list of them at
//! its engine service, and an administrator gives the order.

use log_format::event::Problem;
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use serde::{Deserialize, Serialize};

use crate::{EpochToken, RunConfig};

/// Whether another host or site could run a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Tenure", deny_unknown_fields)]
pub enum Exclusivity {
    /// The server belongs to this host, and no other host or site has its data.
    Sole,
    /// The server belongs to this host, and another host may have taken it over.
    #[serde(rename = "Copied")]
    Replicated,
    /// The server belongs to the named host, and this host has the named recovery point.
    Standby(HostId, RecoveryPointId),
}

/// A server that should run, as this host last knew it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Startable {
    #[serde(rename = "fence")]
    pub epoch_token: EpochToken,
    /// The server's settings, which name its pool on this host.
    pub definition: RunConfig,
    #[serde(rename = "tenure")]
    pub exclusivity: Exclusivity,
}

/// A request about servers that start without the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum AloneRequest {
    /// Updates the service's list of startable servers, and shows that the host is running.
    /// Answered by [`crate::EngineResponse::Borrowed`].
    Prepare {
        /// The entries that are new, or have changed.
        changed: Vec<Startable>,
        /// All servers of the list; `None` unless a server has been removed from it.
        all: Option<Vec<ServerId>>,
        /// The other hosts that are reachable.
        heard: Vec<HostId>,
        /// The servers whose start from a recovery point the log has recorded.
        settled: Vec<ServerId>,
    },
    /// Starts this host's servers, and connects them to the network. Answered by
    /// [`crate::EngineResponse::Alone`].
    Run {
        /// Whether to start the servers of which this host has only a recovery point, too.
        with_copies: bool,
        /// Whether this is a dry run.
        is_trial: bool,
    },
    /// Only asks for [`crate::EngineResponse::Borrowed`], and changes nothing.
    Borrowed,
}

/// What [`AloneRequest::Run`] does with a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AloneResult {
    pub name: String,
    #[serde(rename = "tenure")]
    pub exclusivity: Exclusivity,
    /// Why the server does not run here.
    pub problem: Option<Problem>,
}
