//! What a host lets its engine service start while the cluster cannot decide.

use log_format::event::Problem;
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use serde::{Deserialize, Serialize};

use crate::{EpochToken, RunConfig};

/// Who else could run a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Tenure", deny_unknown_fields)]
pub enum Exclusivity {
    /// It is this host's, and no other host or site has its data.
    Sole,
    /// It is this host's, and another one may have taken it over.
    #[serde(rename = "Copied")]
    Replicated,
    /// It is the named host's, and this one has that recovery point.
    Standby(HostId, RecoveryPointId),
}

/// A server that should run, as this host last knew it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Startable {
    /// The server and its epoch.
    #[serde(rename = "fence")]
    pub epoch_token: EpochToken,
    /// Its settings, with its pool on this host.
    pub definition: RunConfig,
    /// Who else could run it.
    #[serde(rename = "tenure")]
    pub exclusivity: Exclusivity,
}

/// A request about servers that start without the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum AloneRequest {
    /// Keeps the service's list up to date, and shows that the host is at work. Answered by
    /// [`crate::EngineResponse::Borrowed`].
    Prepare {
        /// The entries that are new, or have changed.
        changed: Vec<Startable>,
        /// All servers of the list, if any has left it.
        all: Option<Vec<ServerId>>,
        /// The other hosts that answer.
        heard: Vec<HostId>,
        /// The servers that were started from a recovery point, and of which the log knows that.
        settled: Vec<ServerId>,
    },
    /// Starts this host's servers, and plugs them in. Answered by [`crate::EngineResponse::Alone`].
    Run {
        /// Whether it also starts those of which it has a recovery point.
        with_copies: bool,
        /// Whether it only says what it would do.
        is_trial: bool,
    },
    /// Changes nothing. Answered by [`crate::EngineResponse::Borrowed`].
    Borrowed,
}

/// What [`AloneRequest::Run`] does with a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AloneResult {
    /// The server's name.
    pub name: String,
    /// Who else could run it.
    #[serde(rename = "tenure")]
    pub exclusivity: Exclusivity,
    /// Why it does not run here.
    pub problem: Option<Problem>,
}
