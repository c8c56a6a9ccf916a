//! A copy is *outdated* once its server's volume has been replaced, because the server no longer
//! has that data. No failover uses such a copy, and the server's jobs copy it again without waiting
//! for their next scheduled time.

use log_format::event::{Destination, RecoveryPoint, TaskKind};

use super::schedule_state::ScheduleState;
use super::{Copies, Fold};
use crate::inventory::{Server, Task};

impl Copies<'_> {
    /// Whether the server's data has been replaced since this snapshot: by a rollback, a failback,
    /// or a takeover from an older recovery point.
    pub fn is_outdated(self, point: &RecoveryPoint) -> bool {
        self.facts(point).is_some_and(|facts| facts.is_outdated)
    }

    /// Whether the host or site that gets a schedule's copies of a server answers.
    pub(super) fn is_target_reachable(self, plan: &ScheduleState, server: &Server) -> bool {
        match &plan.schedule.destination {
            Destination::Host(..) => self
                .copy_host(plan, server)
                .is_some_and(|host| !self.inventory().is_away(host)),
            Destination::AnyHost(_) => self.has_target(plan, server),
            Destination::Site(site, _) => self
                .sites()
                .site(site)
                .is_some_and(|state| state.problem.is_none()),
            Destination::Dataset(name) => {
                self.repository(name).is_some()
                    || self
                        .dataset(name)
                        .is_some_and(|dataset| !self.inventory().is_away(dataset.place.host))
            }
        }
    }

    /// Whether a schedule's newest copy of a server is outdated, and it could make another now.
    pub(super) fn awaits_copy_of_new_volume(self, plan: &ScheduleState, server: &Server) -> bool {
        let is_newest_outdated = || {
            let purpose = plan.purpose();
            let is_own = |point: &&RecoveryPoint| point.purpose == purpose;
            let newest = match plan.schedule.destination {
                Destination::Host(..) | Destination::AnyHost(_) => {
                    self.inventory().replicas(server).rfind(is_own)
                }
                Destination::Site(..) | Destination::Dataset(_) => {
                    self.inventory().points_of(server.id).iter().rfind(is_own)
                }
            };
            newest.is_some_and(|point| self.is_outdated(point))
        };
        plan.replaced.contains(&server.id)
            && self.schedule_copies(plan, server)
            && is_newest_outdated()
            && self.is_target_reachable(plan, server)
    }
}

impl Fold<'_> {
    /// Applies a completed task that has made a volume from a snapshot.
    pub(crate) fn apply_volume_from_point(&mut self, task: &Task) {
        let (Some(server), Some(used_point)) = (task.server(), task.source_point()) else {
            return;
        };
        let is_newer_than_disk = self
            .state
            .facts
            .get(&used_point)
            .is_some_and(|facts| facts.is_newer_than_disk);
        if is_newer_than_disk
            || matches!(
                task.work,
                TaskKind::Restore { .. } | TaskKind::Rollback { .. }
            )
        {
            self.mark_examined(used_point);
        }
        if !task.has_own_epoch() {
            return;
        }
        // Recovery points older than the one that a takeover used remain valid earlier states of
        // the server.
        let last_valid_order = if task.changes_host() {
            self.state.facts.get(&used_point).map(|facts| facts.order)
        } else {
            None
        };
        for point in self.networks.inventory().points_of(server) {
            self.state.facts.entry(point.id).and_modify(|facts| {
                facts.is_outdated = point.id != used_point
                    && (facts.is_outdated || last_valid_order < Some(facts.order));
            });
        }
        let Some(server) = self.networks.inventory().server(server) else {
            return;
        };
        for plan in self
            .state
            .plans
            .values_mut()
            .filter(|plan| plan.selects(server))
        {
            plan.replaced.insert(server.id);
        }
    }
}
