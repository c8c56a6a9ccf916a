//! The requests that a source cluster sends to its site, as JSON. Servers have the ids that they
//! have at the source.

use engine_protocol::Manifest;
use ipnet::IpNet;
use log_format::event::StoreKind;
use log_format::ids::{RecoveryPointId, ServerId};
use serde::{Deserialize, Serialize};

use super::command::ReportedServer;

/// All requests that a pairing permits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteRequest {
    /// Redeems the invitation with this secret.
    Pair([u8; 32]),
    /// Reports failbacks. The answer lists the servers that the site runs.
    Status {
        /// The servers that the source is fetching.
        open: Vec<ServerId>,
        /// The servers that the source runs again, each with the last snapshot that it has fetched.
        done: Vec<(ServerId, RecoveryPointId)>,
    },
    /// Asks for the source's recovery points and its quota.
    Points,
    /// Offers a recovery point, whose transfer follows the answer.
    Copy {
        manifest: Box<Manifest>,
        /// The kind of store that the recovery point needs.
        store: StoreKind,
        /// How many of the server's newest recovery points the site is asked to keep.
        keep: u16,
    },
    /// Sends the source's blocklist and allowlist.
    Lists {
        /// The blocked networks, one in each line.
        blocked: String,
        allowed: Vec<IpNet>,
    },
    /// Asks for a snapshot of a server that the site runs, whose transfer follows the answer.
    Return {
        #[serde(rename = "vps")]
        server: ServerId,
        /// The id that the snapshot gets.
        point: RecoveryPointId,
        /// Whether the server is stopped first.
        is_last: bool,
    },
    /// Measures the link. Test data follows the answer.
    Measure,
    /// Reports the states of some servers. The answer lists the servers that the site has taken
    /// over, each with whether it is switched on. A site of version 0.1.0 refuses this request.
    Servers(Vec<ReportedServer>),
}
