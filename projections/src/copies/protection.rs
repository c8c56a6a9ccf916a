//! Tracks which schedules replicate or back up a server, also across a restore, and finds servers
//! that have lost that protection.

use std::collections::BTreeSet;

use log_format::event::{
    BackupExclusion, Event, Feature, Problem, RecoveryPoint, Selection, SnapshotPurpose, TaskKind,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use super::schedule_state::ScheduleState;
use super::state::Deleted;
use super::{Copies, Fold, Rules};
use crate::inventory::{History, Server};

/// A gap in the replication or the backups of a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProtectionGap<'a> {
    /// No schedule copies the server any more.
    NoSchedule,
    /// The server runs on the target host of the named job, and no other job replicates it.
    OnTarget(&'a str),
    /// The server has no recovery point any more, until the named job runs.
    NoRecoveryPoint(&'a str),
    /// The server's recovery points predate a replacement of its data, until the named job runs.
    Outdated(&'a str),
    /// The server has no backup any more, until the named job runs.
    NoBackup(&'a str),
    /// The host with the server's recovery points lacks this bridge, and no other host could take
    /// the server over.
    NoBridge(HostId, &'a str),
    /// The newest tested snapshot of the server in some pool has failed its check.
    RestoreTestFailed(&'a RecoveryPoint, &'a Problem),
}

impl ProtectionGap<'_> {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoSchedule => "no_job",
            Self::OnTarget(_) => "on_target",
            Self::NoRecoveryPoint(_) => "no_recovery_point",
            Self::Outdated(_) => "outdated",
            Self::NoBackup(_) => "no_backup",
            Self::NoBridge(..) => "no_bridge",
            Self::RestoreTestFailed(..) => "check_failed",
        }
    }
}

impl<'a> Copies<'a> {
    /// The worst gap in a server's replication or backups. A server that never had a schedule has
    /// no gap.
    pub fn protection_gap(self, server: &'a Server) -> Option<ProtectionGap<'a>> {
        if self.sites().taken_over_by(server.id).is_some() {
            return None;
        }
        let find_schedule_name = |suits: &dyn Fn(&ScheduleState) -> bool| {
            self.plans_of(server)
                .find(|plan| suits(plan))
                .map(|plan| plan.schedule.name.as_str())
        };
        let replication_schedule =
            find_schedule_name(&|plan| plan.is_replication() && self.schedule_copies(plan, server));
        let backup_schedule =
            find_schedule_name(&|plan| !plan.is_replication() && plan.selects(server));
        let history = server.history;
        let is_excluded = server.profile.exclusion == BackupExclusion::Always;
        let has_backup = self
            .inventory()
            .points_of(server.id)
            .iter()
            .any(|point| matches!(point.purpose, SnapshotPurpose::Backup(_)));
        let replication_gap = match replication_schedule {
            Some(find_schedule_name) => {
                let is_sent =
                    |point: &RecoveryPoint| matches!(point.purpose, SnapshotPurpose::SentToSite(_));
                let has_point = self.inventory().replicas(server).next().is_some()
                    || self.inventory().points_of(server.id).iter().any(is_sent);
                let is_outdated = self
                    .inventory()
                    .replicas(server)
                    .map(|point| self.is_outdated(point))
                    .min()
                    == Some(true);
                (!has_point)
                    .then_some(ProtectionGap::NoRecoveryPoint(find_schedule_name))
                    .or(is_outdated.then_some(ProtectionGap::Outdated(find_schedule_name)))
            }
            None => find_schedule_name(&|plan| {
                plan.is_replication() && !plan.follows_defaults && plan.selects(server)
            })
            .map(ProtectionGap::OnTarget),
        };
        let backup_gap = match backup_schedule {
            Some(find_schedule_name) => (history.had_backup && !has_backup)
                .then_some(ProtectionGap::NoBackup(find_schedule_name)),
            None => (history.had_schedule && replication_schedule.is_none())
                .then_some(ProtectionGap::NoSchedule),
        };
        let replication_gap = if history.had_replica {
            replication_gap
        } else {
            None
        };
        let backup_gap = if is_excluded { None } else { backup_gap };
        let gap = replication_gap.or(backup_gap);
        gap.or_else(|| self.failed_restore_test(server))
            .or_else(|| self.missing_bridge(server))
    }

    fn missing_bridge(self, server: &'a Server) -> Option<ProtectionGap<'a>> {
        let newest_host = self.inventory().replicas(server).next_back()?.place.host;
        let network_lacked_by = |host| {
            self.networks()
                .networks_of(&server.profile)
                .find(|network| self.networks().bridge_trouble(network, host).is_some())
        };
        let network = network_lacked_by(newest_host)?;
        let is_lacking = self
            .inventory()
            .replicas(server)
            .all(|point| network_lacked_by(point.place.host).is_some());
        is_lacking.then_some(ProtectionGap::NoBridge(newest_host, &network.bridge))
    }

    /// The newest restore test of a server's copies, if it has failed.
    pub fn failed_restore_test(self, server: &Server) -> Option<ProtectionGap<'a>> {
        self.inventory()
            .points_of(server.id)
            .iter()
            .rev()
            .find_map(|point| {
                let problem = self.restore_test_of(point)?.problem.as_ref()?;
                let newest = self
                    .points_in_same_series(point)
                    .find(|peer| self.restore_test_of(peer).is_some())?;
                (newest.id == point.id).then_some(ProtectionGap::RestoreTestFailed(point, problem))
            })
    }

    /// Whether a schedule has no server to copy.
    pub fn is_without_servers(self, plan: &ScheduleState) -> bool {
        let is_left_out_once = |server: &Server| {
            !plan.is_replication()
                && plan.selects(server)
                && server.profile.exclusion == BackupExclusion::Next
        };
        !self
            .inventory()
            .servers()
            .any(|server| self.schedule_copies(plan, server) || is_left_out_once(server))
    }

    /// The id that a server had before any restore. The server may be deleted.
    pub fn original_of(self, id: ServerId) -> ServerId {
        self.history_of(id).map_or(id, |history| history.original)
    }

    /// Whether a snapshot belongs to this server: it was taken from it, or from the deleted server
    /// of the same name from which it was restored.
    pub fn is_point_of_server(self, point: &RecoveryPoint, server: &Server) -> bool {
        let is_former_self = |deleted: &Deleted| {
            deleted.name == server.profile.name
                && deleted.history.original == server.history.original
        };
        point.server == server.id
            || self
                .state
                .deleted
                .get(&point.server)
                .is_some_and(is_former_self)
    }

    /// Whether a snapshot's server is deleted, and had this name at deletion or in the snapshot.
    pub fn is_of_deleted_server_named(self, point: &RecoveryPoint, name: &str) -> bool {
        self.state
            .deleted
            .get(&point.server)
            .is_some_and(|deleted| deleted.name == name || point.profile.name == name)
    }

    pub(crate) fn history_of(self, id: ServerId) -> Option<History> {
        self.inventory()
            .server(id)
            .map(|server| server.history)
            .or(self.state.deleted.get(&id).map(|deleted| deleted.history))
    }

    fn schedules_listing(self, id: ServerId) -> impl Iterator<Item = &'a ScheduleState> {
        self.plans().filter(
            move |plan| matches!(&plan.schedule.selection, Selection::Listed(listed) if listed.contains(&id)),
        )
    }

    /// Whether a restored server can serve the phones of its `original`. A server restored without
    /// its network serves only to inspect the data.
    pub(super) fn can_replace(self, restored: &Server, original: ServerId) -> bool {
        !restored.profile.nics.is_empty()
            || self
                .inventory()
                .points_of(original)
                .iter()
                .all(|point| point.profile.nics.is_empty())
    }

    /// The newest server that was restored from a backup of this one and can replace it.
    fn successor_of(self, id: ServerId) -> Option<&'a Server> {
        self.inventory()
            .servers()
            .filter(|server| server.history.restored_from == Some(id))
            .max_by_key(|server| server.created_at)
    }

    /// The time from which the retention of a removed server's backups is counted. They expire only
    /// after a deletion or a failed undelete, whose task has ended in the same log entry.
    fn start_of_expiry(self, id: ServerId) -> Option<Timestamp> {
        let task = self.inventory().last_ended_task()?;
        let is_deletion =
            task.server() == Some(id) && (task.work == TaskKind::Delete || self.is_undelete(task));
        let (ended_at, _) = task.end.as_ref()?;
        (is_deletion && self.inventory().has(Feature::RetentionByTime)).then_some(*ended_at)
    }

    /// The first server that had this server's data. It may be deleted, or belong to a paired
    /// cluster.
    pub(crate) fn ancestor_of(self, id: ServerId) -> ServerId {
        let reported = || {
            Some(
                self.sites()
                    .reported_state_of(id)?
                    .settings
                    .as_ref()?
                    .ancestor,
            )
        };
        self.history_of(id)
            .map(|history| history.ancestor)
            .or_else(reported)
            .unwrap_or(id)
    }

    /// When the cluster was recovered from the state of a lost cluster; zero if it never was.
    pub const fn recovered_at(self) -> Timestamp {
        self.state.recovered_at
    }

    /// The jobs that still list this server of the lost cluster, until a restored server replaces
    /// it. A server that is deleted in this cluster is removed from its jobs instead.
    pub(super) fn schedules_listing_absent(
        self,
        id: ServerId,
    ) -> impl Iterator<Item = &'a ScheduleState> {
        let is_absent = self.inventory().server(id).is_none();
        self.plans().filter(move |plan| {
            is_absent
                && matches!(&plan.schedule.selection, Selection::Listed(listed) if listed.contains(&id))
        })
    }

    /// The deleted servers that had this name, and still have snapshots.
    pub(crate) fn deleted_servers_named(self, name: &str) -> impl Iterator<Item = ServerId> {
        self.state
            .deleted
            .iter()
            .filter(move |(_, deleted)| deleted.name == name)
            .map(|(id, _)| *id)
    }

    /// Whether a site may still have a deleted server that descends from `ancestor`.
    pub(crate) fn has_deleted_at_site(self, ancestor: ServerId) -> bool {
        self.state
            .deleted
            .values()
            .any(|deleted| deleted.is_at_site && deleted.history.ancestor == ancestor)
    }

    /// The servers that exist, that still have snapshots, or that a restored state has named.
    pub(crate) fn known_servers(self) -> BTreeSet<ServerId> {
        let gone = self
            .state
            .deleted
            .keys()
            .chain(self.state.remembered.specs.keys());
        self.inventory()
            .servers()
            .map(|server| server.id)
            .chain(gone.copied())
            .collect()
    }
}

impl Fold<'_> {
    /// Applies a completed restore: server `id` inherits the history of `original`.
    pub(crate) fn inherit_history(&mut self, id: ServerId, original: ServerId) {
        let (Some(server), Some(original_history)) = (
            self.inventory().server(id),
            self.copies().history_of(original),
        ) else {
            return;
        };
        let mut history = History {
            original: original_history.original,
            ..server.history
        };
        if self.copies().can_replace(server, original) {
            history.restored_from = Some(original);
            if let Some(deleted) = self.state.deleted.get_mut(&original) {
                history.inherit_protection_from(original_history);
                deleted.schedules.clear();
            }
        }
        if let Some(server) = self.inventory_mut().server_mut(id) {
            server.history = history;
        }
    }

    /// Records another cluster's server like a deleted one, so that its backups can be found by
    /// name.
    pub(super) fn remember_foreign_server(&mut self, point: &RecoveryPoint) {
        let history = History::new(point.server);
        let new_record = || Deleted {
            name: String::new(),
            schedules: Vec::new(),
            history,
            is_at_site: false,
            deleted_at: None,
        };
        self.state
            .deleted
            .entry(point.server)
            .or_insert_with(new_record)
            .name
            .clone_from(&point.profile.name);
    }

    /// Records a deleted server's name, history and schedules for a later restore. Call it before
    /// the server is removed from its schedules.
    pub(crate) fn remember_deleted(&mut self, id: ServerId) {
        let Some((name, history)) = self
            .inventory()
            .server(id)
            .map(|server| (server.profile.name.clone(), server.history))
        else {
            return;
        };
        let mut schedules: Vec<String> = self
            .copies()
            .schedules_listing(id)
            .map(|plan| plan.schedule.name.clone())
            .collect();
        if let Some(successor) = self.copies().successor_of(id).map(|server| server.id) {
            if let Some(server) = self.inventory_mut().server_mut(successor) {
                server.history.inherit_protection_from(history);
            }
            schedules.clear();
        }
        if self.inventory().has_points(id) && self.sites().source_server(id).is_none() {
            let is_at_site = self.sites().taken_over_by(id).is_some();
            let deleted_at = self.copies().start_of_expiry(id);
            self.state.deleted.insert(
                id,
                Deleted {
                    name,
                    schedules,
                    history,
                    is_at_site,
                    deleted_at,
                },
            );
        }
    }

    fn record_recovery(&mut self, at: Timestamp) {
        if self.inventory().has(Feature::WholeState) {
            self.state.recovered_at = at;
        }
    }

    /// Applies the recovery of this cluster from the state of a lost one.
    pub(crate) fn apply_recovery(&mut self, at: Timestamp) {
        self.apply_state_restored();
        self.record_recovery(at);
    }

    /// Forgets what was known of a server while it did not exist.
    pub(crate) fn forget_absence(&mut self, id: ServerId) {
        self.state.deleted.remove(&id);
        self.state.remembered.specs.remove(&id);
    }
}

impl Rules<'_> {
    /// Puts a restored server into the schedules that listed its deleted original.
    pub(crate) fn add_restored_to_schedules(
        self,
        restored: &Server,
        original: ServerId,
    ) -> Vec<Event> {
        if !self.copies().can_replace(restored, original) {
            return Vec::new();
        }
        let names = self
            .copies()
            .state
            .deleted
            .get(&original)
            .into_iter()
            .flat_map(|deleted| &deleted.schedules);
        let plans = names
            .filter_map(|name| self.copies().plan(name))
            .chain(self.copies().schedules_listing_absent(original));
        plans
            .flat_map(|plan| self.replace_in_schedule(plan, original, restored.id))
            .collect()
    }

    /// Puts an undeleted server back into the schedules that listed it.
    pub(crate) fn list_in_schedules_again(self, id: ServerId) -> Vec<Event> {
        let names = self
            .copies()
            .state
            .deleted
            .get(&id)
            .into_iter()
            .flat_map(|deleted| &deleted.schedules);
        let plans = names.filter_map(|name| self.copies().plan(name));
        plans
            .flat_map(|plan| self.replace_in_schedule(plan, id, id))
            .collect()
    }

    /// Replaces a deleted server in its schedules with the server restored from it earlier, if any.
    pub(crate) fn pass_schedules_to_successor(self, deleted: &Server) -> Vec<Event> {
        let Some(successor) = self.copies().successor_of(deleted.id) else {
            return Vec::new();
        };
        self.copies()
            .schedules_listing(deleted.id)
            .flat_map(|plan| self.replace_in_schedule(plan, deleted.id, successor.id))
            .collect()
    }

    fn replace_in_schedule(self, plan: &ScheduleState, old: ServerId, new: ServerId) -> Vec<Event> {
        let mut schedule = plan.schedule.clone();
        let Selection::Listed(servers) = &mut schedule.selection else {
            return Vec::new();
        };
        servers.retain(|listed| ![old, new].contains(listed));
        servers.push(new);
        servers.sort();
        self.schedule_defined_events(schedule, None)
    }
}
