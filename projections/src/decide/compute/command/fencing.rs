//! What hosts report about fencing by gateways.

use log_format::event::{GuestPath, Sealed, ServerSpec};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A variant is encoded by its position, so new ones go to the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FencingReport {
    /// A new fencing key, for a cluster that has none yet.
    Key(Sealed),
    /// The results of the reporting host's checks of its paths to these networks.
    Paths(Vec<(String, GuestPath)>),
    /// For each server, the host's kernel now keeps the kind of lease that its fence stage asks
    /// for. The time is the start of that stage.
    Staged(Vec<(ServerId, Timestamp)>),
    /// Whether each of these servers of other hosts answers the reporting one.
    Asked(Vec<(ServerId, HostId, Option<bool>)>),
    /// An administrator has started a server from a recovery point on the reporting host, without
    /// the cluster.
    RanAlone {
        server: ServerId,
        /// The pool in which the server runs.
        pool: String,
        /// The server's host at that time, as far as the reporting host knew.
        holder: HostId,
    },
    /// An administrator has started a server on the reporting host without the cluster, and the log
    /// lists that server as deleted. `spec` has the settings that it runs with.
    RanDeleted {
        server: ServerId,
        pool: String,
        spec: Box<ServerSpec>,
    },
}
