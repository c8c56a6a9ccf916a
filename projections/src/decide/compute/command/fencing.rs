//! What hosts report about fencing by gateways.

use log_format::event::{GuestPath, Sealed, ServerSpec};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A variant is encoded by its position, so new ones go to the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FencingReport {
    /// A key for a cluster that has none.
    Key(Sealed),
    /// What the reporting host has found on the paths to these networks.
    Paths(Vec<(String, GuestPath)>),
    /// The host's kernel keeps the lease of the stage that each server has since this time.
    Staged(Vec<(ServerId, Timestamp)>),
    /// Whether each of these servers of other hosts answers the reporting one.
    Asked(Vec<(ServerId, HostId, Option<bool>)>),
    /// A person has started a server from a recovery point on the reporting host.
    RanAlone {
        server: ServerId,
        /// The pool in which it runs.
        pool: String,
        /// Its host, as the reporting one knew it then.
        holder: HostId,
    },
    /// The same for a server that the log has as deleted: its pool, and the settings that it runs with.
    RanDeleted { server: ServerId, pool: String, spec: Box<ServerSpec> },
}
