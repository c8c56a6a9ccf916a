//! The deleted servers whose data is kept so that they can be undeleted, and the settings that a
//! restored cluster state remembers.

use std::collections::BTreeMap;
use std::net::IpAddr;

use log_format::event::{
    Leftover, LeftoverKind, RecoveryPoint, ServerRemembered, ServerSpec, SnapshotPurpose, TaskKind,
};
use log_format::ids::{Epoch, RecoveryPointId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Copies, Fold};
use crate::inventory::{Imposed, Server, ServiceFacts, Task};

/// The servers' settings from a restored cluster state.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct RememberedSettings {
    #[serde(rename = "remembered")]
    pub(super) specs: BTreeMap<ServerId, ServerSpec>,
}

/// A deleted server whose data is kept.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KeptServer {
    /// The server at its deletion.
    #[serde(rename = "vps")]
    pub server: Server,
    pub deleted_at: Timestamp,
    /// When its data is erased at the latest.
    pub until: Timestamp,
    /// The snapshot with its newest data. A host that was away has yet to take it.
    pub(crate) point: RecoveryPointId,
    /// Whether a site may still run the server, or it belonged to a source.
    pub(crate) is_of_two_clusters: bool,
    pub(crate) imposed: Option<Imposed>,
    /// Since when the owner had each address that no other server has used since.
    #[serde(default)]
    pub(crate) held_since: BTreeMap<IpAddr, Timestamp>,
    #[serde(default)]
    pub(crate) service: Option<ServiceFacts>,
}

/// The deleted servers that can still be undeleted.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct KeptServers {
    #[serde(rename = "servers")]
    pub(super) by_id: BTreeMap<ServerId, KeptServer>,
}

impl<'a> Copies<'a> {
    /// The pending removal of a volume that must finish before this server can be undeleted.
    pub(crate) fn removal_blocking_undelete(self, kept: &KeptServer) -> Option<&'a Leftover> {
        let host = self.point_of_kept(kept).map(|point| point.place.host);
        self.inventory()
            .pending_removals()
            .filter(|leftover| leftover.server == kept.server.id)
            .find(|leftover| {
                leftover.remains.rescue_snapshot() == Some(kept.point)
                    || (Some(leftover.place.host) == host
                        && !matches!(leftover.remains, LeftoverKind::Snapshot(_)))
            })
    }

    /// A deleted server that can be undeleted.
    pub fn kept_server(self, id: ServerId) -> Option<&'a KeptServer> {
        if self.inventory().server(id).is_some() {
            return None;
        }
        self.state.kept_servers.by_id.get(&id)
    }

    /// The snapshot from which a deleted server would come back.
    pub fn point_of_kept(self, kept: &KeptServer) -> Option<&'a RecoveryPoint> {
        let points = || self.inventory().points_of(kept.server.id).iter();
        let fallback = || points().rfind(|point| point.purpose == SnapshotPurpose::Deleted);
        points()
            .find(|point| point.id == kept.point)
            .or_else(fallback)
    }

    /// Whether a snapshot is there only so that a deletion can be undone.
    pub fn is_kept_for_undelete(self, point: &RecoveryPoint) -> bool {
        point.purpose == SnapshotPurpose::Deleted
            || (matches!(point.purpose, SnapshotPurpose::Labelled(_))
                && !self.is_unexamined(point)
                && self.kept_server(point.server).is_some())
    }

    /// Whether a task brings a deleted server back under its id. A site's takeover looks the same.
    pub(crate) fn is_undelete(self, task: &Task) -> bool {
        matches!(task.work, TaskKind::Restore { of, .. }
            if task.server() == Some(of) && self.state.kept_servers.by_id.get(&of).is_some_and(|kept| !kept.is_of_two_clusters))
    }

    /// The records of the deleted servers that are kept, including those being undeleted.
    pub(crate) fn kept_records(self) -> impl ExactSizeIterator<Item = &'a KeptServer> {
        self.state.kept_servers.by_id.values()
    }

    /// The record of a deleted server that is kept, even while it is being undeleted.
    pub(crate) fn kept_record(self, id: ServerId) -> Option<&'a KeptServer> {
        self.state.kept_servers.by_id.get(&id)
    }
}

impl Fold<'_> {
    pub(crate) fn apply_server_remembered(&mut self, known: &ServerRemembered) {
        self.state
            .remembered
            .specs
            .insert(known.server, known.profile.clone());
    }

    pub(crate) fn keep_server(&mut self, kept: KeptServer) {
        self.state.kept_servers.by_id.insert(kept.server.id, kept);
    }

    pub(crate) fn forget_kept_server(&mut self, id: ServerId) {
        self.state.kept_servers.by_id.remove(&id);
    }

    /// Gives a server that is being undeleted its past back, and returns its record.
    pub(crate) fn revive_kept_server(&mut self, id: ServerId, epoch: Epoch) -> Option<&KeptServer> {
        let kept = self.state.kept_servers.by_id.get_mut(&id)?;
        let inventory = self.networks.inventory_mut();
        let server = inventory.server_mut(id)?;
        // Even a failed attempt uses up its epoch.
        kept.server.epoch = epoch;
        server.epoch = epoch;
        server.created_at = kept.server.created_at;
        server.history.original = kept.server.history.original;
        server.history.restored_from = kept.server.history.restored_from;
        if let Some(facts) = &kept.service {
            inventory.service_facts_mut(id).clone_from(facts);
        }
        Some(kept)
    }

    /// Notes that `holder` has got an address. A deleted server that gets the address back must not
    /// see the attacks on that server.
    pub(crate) fn interrupt_hold_of_deleted(&mut self, address: IpAddr, holder: ServerId) {
        for (_, kept) in self
            .state
            .kept_servers
            .by_id
            .iter_mut()
            .filter(|(id, _)| **id != holder)
        {
            kept.held_since.remove(&address);
        }
    }

    /// Drops an undeleted server from the kept servers.
    pub(crate) fn forget_kept_after_undelete(&mut self, task: &Task) {
        if self.copies().is_undelete(task)
            && let Some(id) = task.server()
        {
            self.forget_kept_server(id);
        }
    }
}
