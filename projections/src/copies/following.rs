//! Where a replication job copies a server that has moved. The job's target may now be the server's
//! own host, or the host that has just failed; the server must not be left without a copy then.

use log_format::event::{Destination, Leftover, PoolRef, RecoveryPoint, SnapshotPurpose};
use log_format::ids::{HostId, ServerId};

use super::schedule_state::ScheduleState;
use super::{Copies, Fold, Rules};
use crate::inventory::{Server, Task, snapshot_leftover};

impl<'a> Copies<'a> {
    /// Whether a schedule's next run copies this server. A server that a site runs is skipped,
    /// because its volume here is outdated.
    pub fn schedule_copies(self, plan: &ScheduleState, server: &Server) -> bool {
        if self.has_outdated_volume(server.id) {
            return false;
        }
        if let Destination::Site(..) = &plan.schedule.destination {
            // A server that this cluster runs for another cluster is copied only back to that
            // cluster.
            return plan.selects(server) && self.sites().source_server(server.id).is_none();
        }
        if let Destination::AnyHost(_) = plan.schedule.destination {
            return plan.selects(server) && self.has_host_for_copies(server);
        }
        plan.copies_to_destination(server)
            || (plan.selects(server) && self.copy_host(plan, server).is_some())
    }

    /// Whether a site runs this server, so that a fresh copy of its volume here would hold old
    /// data.
    pub fn has_outdated_volume(self, server: ServerId) -> bool {
        #[cfg(bug = "copied_while_at_site")]
        if log_format::planted::is_on("copied_while_at_site") {
            return false;
        }
        self.sites().taken_over_by(server).is_some()
    }

    /// The host to which a replication job copies a server: the job's target, or the server's
    /// former host while the server runs on that target. A substitute is used if the server has
    /// come from the host so chosen and that host cannot receive a copy, or if the target was
    /// removed.
    pub fn copy_host(self, plan: &ScheduleState, server: &Server) -> Option<HostId> {
        if let Destination::AnyHost(_) = plan.schedule.destination {
            return self.current_target(plan, server);
        }
        let Destination::Host(target, _) = &plan.schedule.destination else {
            return None;
        };
        let server_host = server.place.host;
        let former = server.former_place.as_ref().map(|place| place.host);
        #[cfg(bug = "protection_stays_behind")]
        let former = if log_format::planted::is_on("protection_stays_behind") {
            None
        } else {
            former
        };
        let former = former.filter(|former| *target == server_host || target == former);
        if former.is_none() && !self.inventory().is_removed(*target) {
            return (*target != server_host).then_some(*target);
        }
        let can_take_copy = |host: &HostId| {
            *host != server_host
                && self.can_receive_copy(*host, server)
                && !self.inventory().is_draining(*host)
        };
        // A host that has the server's copies remains the target while it restarts or is drained.
        let last_target = plan.copied_to.get(&server.id).filter(|last_target| {
            **last_target != server_host && !self.inventory().is_removed(**last_target)
        });
        let any_other_host = || self.inventory().engine_hosts().find(can_take_copy);
        former
            .filter(can_take_copy)
            .or(last_target.copied())
            .or_else(any_other_host)
            .or((*target != server_host).then_some(*target))
    }

    fn can_receive_copy(self, host: HostId, server: &Server) -> bool {
        !self.inventory().is_away(host)
            && self
                .inventory()
                .store_of(server)
                .is_some_and(|kind| self.inventory().pool_of(host, kind).is_ok())
    }

    /// The servers that a job copies immediately, without waiting for its next scheduled time. The
    /// job has not tried to copy them since their host, their volume or its own target changed.
    pub(crate) fn awaiting_first_copy(
        self,
        plan: &'a ScheduleState,
    ) -> impl Iterator<Item = &'a Server> {
        self.inventory().servers().filter(move |server| {
            plan.schedule.is_enabled
                && plan.selects(server)
                && !self.inventory().is_away(server.place.host)
                && (self.awaits_copy_to_new_host(plan, server)
                    || self.awaits_copy_of_new_volume(plan, server)
                    || self.awaits_first_backup(plan, server))
                && !self.awaits_move(server)
        })
    }

    fn awaits_copy_to_new_host(self, plan: &ScheduleState, server: &Server) -> bool {
        if let Destination::AnyHost(_) = plan.schedule.destination {
            return self.awaits_target(plan, server)
                && self.schedule_copies(plan, server)
                && self.is_settled(server);
        }
        let last_target = plan.copied_to.get(&server.id);
        let is_new = |host| last_target != Some(&host) && self.can_receive_copy(host, server);
        (server.former_place.is_some() || last_target.is_some())
            && server.history.had_replica
            && plan.selects(server)
            && self.copy_host(plan, server).is_some_and(is_new)
            && !self.has_outdated_volume(server.id)
    }

    /// Whether a server has its volume, and its host has answered the last start or stop.
    fn is_settled(self, server: &Server) -> bool {
        server.is_reconciled
            && !self
                .inventory()
                .open_tasks()
                .any(|task| task.server() == Some(server.id) && task.controls_start_and_stop())
    }

    /// Whether a server's first backup is due. Only one copy of a server runs at a time, and the
    /// replication that enables failover comes first.
    fn awaits_first_backup(self, plan: &ScheduleState, server: &Server) -> bool {
        let purpose = || plan.purpose();
        let comes_first = |replication: &ScheduleState| {
            replication.schedule.is_enabled
                && (self.awaits_copy_to_new_host(replication, server)
                    || self.is_pending_in(replication, server.id))
        };
        plan.follows_defaults
            && !plan.is_replication()
            && !plan.copied_to.contains_key(&server.id)
            && !self
                .inventory()
                .points_of(server.id)
                .iter()
                .any(|point| point.purpose == purpose())
            && self.schedule_copies(plan, server)
            && self.is_settled(server)
            && self.is_target_reachable(plan, server)
            && !server
                .safety
                .copy_schedule()
                .and_then(|schedule| self.plan(schedule))
                .is_some_and(comes_first)
    }
}

impl Fold<'_> {
    pub(crate) fn record_copy_target(&mut self, task: &Task) {
        let name = task
            .run()
            .and_then(|run| self.copies().run(run))
            .map(|(plan, _)| plan.schedule.name.clone());
        let plan = name.and_then(|name| self.state.plans.get_mut(&name));
        if let (Some(plan), Some(server), Some(to)) = (plan, task.server(), task.work.target()) {
            plan.replaced.remove(&server);
            plan.copied_to.extend(
                (plan.follows_defaults || plan.schedule.destination.is_host())
                    .then_some((server, to.host)),
            );
        }
    }
}

impl Rules<'_> {
    /// The snapshots that a new recovery point in the pool `to` makes obsolete: the job's recovery
    /// points on substitute hosts, their incremental bases, and the bases from when the server ran
    /// in `to`.
    pub(crate) fn obsolete_snapshots_of_former_targets(
        self,
        server: &Server,
        to: &PoolRef,
        purpose: &SnapshotPurpose,
    ) -> Vec<Leftover> {
        let plan = if let SnapshotPurpose::Replica(name) = purpose {
            self.copies().plan(name)
        } else {
            None
        };
        let target = match plan.map(|plan| &plan.schedule.destination) {
            Some(Destination::Host(target, _)) => target,
            Some(Destination::AnyHost(_)) => &to.host,
            Some(Destination::Dataset(_) | Destination::Site(..)) | None => return Vec::new(),
        };
        let points = self.inventory().points_of(server.id);
        // The snapshots that the server shares with its former host avoid a full copy when that
        // host is back.
        let former = server.former_place.as_ref().filter(|former| {
            former.host != to.host
                && plan.is_some_and(|plan| {
                    matches!(plan.schedule.destination, Destination::AnyHost(_))
                })
        });
        let is_shared = |point: &RecoveryPoint| {
            point.place == server.place
                && former.is_some_and(|former| {
                    self.inventory()
                        .point(server.id, point.id, former)
                        .is_some_and(|same_snapshot| same_snapshot.purpose != *purpose)
                })
        };
        let is_on_substitute_host = |point: &RecoveryPoint| {
            point.purpose == *purpose
                && ![to.host, *target].contains(&point.place.host)
                && !is_shared(point)
        };
        let is_needless = |point: &&RecoveryPoint| match &point.purpose {
            SnapshotPurpose::Base(base_target) if point.place == *to => {
                *base_target == server.place
            }
            SnapshotPurpose::Base(base_target) => {
                let mut points_at_target = points
                    .iter()
                    .filter(|other| other.place == *base_target)
                    .peekable();
                let has_copy_on_substitute = points_at_target
                    .clone()
                    .any(|other| other.id == point.id && is_on_substitute_host(other));
                point.place == server.place
                    && (has_copy_on_substitute
                        || (points_at_target.peek().is_some()
                            && points_at_target.all(is_on_substitute_host)))
            }
            SnapshotPurpose::Replica(_) => {
                is_on_substitute_host(point) && !self.base.is_used_by_open_task(point)
            }
            SnapshotPurpose::Backup(_)
            | SnapshotPurpose::Diverged
            | SnapshotPurpose::Deleted
            | SnapshotPurpose::Labelled(_)
            | SnapshotPurpose::SentToSite(_)
            | SnapshotPurpose::FromSite(_) => false,
        };
        points
            .iter()
            .filter(is_needless)
            .map(snapshot_leftover)
            .collect()
    }
}
