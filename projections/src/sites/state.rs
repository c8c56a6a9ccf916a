//! The state of paired clusters, and of their servers.

use std::collections::BTreeMap;

use ipnet::IpNet;
use log_format::event::{
    Leftover, LeftoverKind, PoolRef, Problem, SettingsAtSource, Site, SourceState,
};
use log_format::ids::{Epoch, PairingId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::inventory::leftover_in;

/// A site, and what the cluster knows of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteState {
    pub site: Site,
    /// Since when a target site has not answered, and why.
    pub problem: Option<(Timestamp, Problem)>,
    /// The allowlist of a source.
    pub allowlist: Vec<IpNet>,
}

/// A server of another cluster whose recovery points this one keeps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceServer {
    /// The name of the server's source cluster.
    pub site: String,
    /// The epoch in which the server's copies are received, and in which it would be taken over.
    pub epoch: Epoch,
    /// The recovery point that is in transit, or that may be partly stored in this pool.
    pub expected: Option<(RecoveryPointId, PoolRef)>,
    /// When that point was offered.
    pub offered_at: Timestamp,
    /// The last snapshot for a failback, while the server stays stopped for that.
    pub returning: Option<RecoveryPointId>,
    /// Whether a user had switched the server off before its failback.
    pub was_off: bool,
}

/// What a source has reported about one of its servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ToldState")]
pub struct ReportedState {
    /// The name of the source.
    pub site: String,
    /// The server's state at the source.
    pub state: SourceState,
    /// The server's settings at the source.
    pub settings: Option<SettingsAtSource>,
    /// Whether this cluster has stopped the server because of that state.
    pub is_stopped_here: bool,
}

/// A server of this cluster that a site has taken over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerAtSite {
    /// The name of the site.
    pub site: String,
    /// Since when this cluster knows of the takeover.
    pub since: Timestamp,
    /// The last snapshot of a finished failback. The site has yet to remove its server.
    pub returned: Option<RecoveryPointId>,
    /// Whether a user has switched the server off at the site.
    pub is_off: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Pairings {
    pub(super) by_name: BTreeMap<String, SiteState>,
    pub(super) servers: BTreeMap<ServerId, SourceServer>,
    pub(super) away: BTreeMap<ServerId, ServerAtSite>,
    #[serde(rename = "told")]
    pub(super) reported: BTreeMap<ServerId, ReportedState>,
    /// The servers that each target site may have a copy of, including deleted ones, in the order
    /// of their first copy. The list outlasts a pairing, since that may be made again.
    pub(super) sent: BTreeMap<PairingId, Vec<ServerId>>,
}

impl SourceServer {
    /// The leftover for a recovery point that has not arrived completely.
    pub(crate) fn unfinished_point(&self, server: ServerId) -> Option<Leftover> {
        self.expected
            .as_ref()
            .map(|(point, place)| leftover_in(place, server, LeftoverKind::Snapshot(*point)))
    }
}
