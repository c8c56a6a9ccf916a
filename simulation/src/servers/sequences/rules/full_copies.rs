//! Rule 4: a full copy is the last resort, where the cluster chooses a server's target.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{Destination, PoolRef, ServerSpec, SnapshotPurpose, TaskKind};
use log_format::ids::{HostId, ServerId, TaskId};
use projections::inventory::{Server, Task};

use crate::servers::sequences::Check;
use crate::servers::sequences::world::{Side, World};

/// A target that is away for a shorter time must keep its copies.
const BRIEF_ABSENCE: Duration = Duration::from_secs(150);
/// The cluster must have noticed a target that has been back for this long.
const RETURN_NOTICED_WITHIN: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(super) struct Targets {
    /// Since when each host has been without a majority.
    away_since: BTreeMap<HostId, Duration>,
    /// Where each job has last tried to copy each server.
    last_targets: BTreeMap<(String, ServerId), PoolRef>,
    /// The full copies that have begun since their former target was away.
    replaced_targets: BTreeMap<TaskId, PoolRef>,
}

impl World {
    pub(super) fn watch_targets(&mut self) {
        for host in self.source.members() {
            if self.source.is_following_leader(host) {
                self.judge.targets.away_since.remove(&host);
            } else {
                self.judge
                    .targets
                    .away_since
                    .entry(host)
                    .or_insert(self.now);
            }
        }
        for task in Vec::from_iter(self.judge.targets.replaced_targets.keys().copied()) {
            self.check_full_copy_abandoned(task);
        }
    }

    /// Whether a pool would need only a server's changes, by its disk and by the log.
    fn has_base(&self, task: &Task, id: ServerId, place: &PoolRef) -> bool {
        let state = self.source.state();
        let ends = [&task.at, place].map(|pool| (pool.host, pool.pool.as_str()));
        let mut listed = state
            .inventory()
            .points_of(id)
            .iter()
            .filter(|point| point.place == *place);
        self.has_disk(Side::Source, place.host)
            && self.source.site.have_common_snapshot(id, ends)
            && listed.any(|point| state.inventory().point(id, point.id, &task.at).is_some())
    }

    pub(super) fn check_full_copy_at_start(&mut self, task: &Task, id: ServerId) -> Option<()> {
        let TaskKind::Copy {
            to,
            purpose: SnapshotPurpose::Replica(name),
            ..
        } = &task.work
        else {
            return None;
        };
        let state = self.source.state();
        let key = (name.clone(), id);
        let former = self
            .judge
            .targets
            .last_targets
            .insert(key, to.clone())
            .filter(|former| former != to)?;
        state
            .copies()
            .plan(name)
            .filter(|plan| matches!(plan.schedule.destination, Destination::AnyHost(_)))?;
        // A host from which the server has failed over may be gone for good.
        state.inventory().server(id).filter(|server| {
            server
                .former_place
                .as_ref()
                .is_none_or(|pool| pool.host != former.host)
        })?;
        if !state.inventory().is_away(former.host) {
            return None;
        }
        let since = *self.judge.targets.away_since.get(&former.host)?;
        (self.has_base(task, id, &former) && !self.has_base(task, id, to)).then_some(())?;
        if self.now < since + BRIEF_ABSENCE {
            let name = self.name((Side::Source, id));
            let seconds = (self.now - since).as_secs();
            let detail = format!(
                "{name} is sent whole, since h{} has been away for {seconds} s",
                former.host
            );
            self.record_violation(Check::NeedlessFullCopy, detail);
        }
        self.judge.targets.replaced_targets.insert(task.id, former);
        Some(())
    }

    /// Whether a user's affinity settings require the new target, wherever the old copies are.
    fn is_required_by_affinity(&self, id: ServerId, former: HostId, new: HostId) -> bool {
        let state = self.source.state();
        let Some(server) = state.inventory().server(id) else {
            return false;
        };
        let is_bound = |other: &Server, related_servers: fn(&ServerSpec) -> &[ServerId]| {
            related_servers(&server.profile).contains(&other.id)
                || related_servers(&other.profile).contains(&id)
        };
        state.inventory().servers().any(|other| {
            let is_beside =
                other.place.host == server.place.host && is_bound(other, ServerSpec::together_with);
            (is_beside
                && state
                    .inventory()
                    .replicas(other)
                    .any(|point| point.place.host == new))
                || (other.place.host == former && is_bound(other, ServerSpec::apart_from))
        })
    }

    /// Checks that a full copy is abandoned once the former target is back.
    fn check_full_copy_abandoned(&mut self, task: TaskId) -> Option<()> {
        let Some(task) = self
            .source
            .state()
            .inventory()
            .task(task)
            .filter(|task| task.end.is_none())
        else {
            return self.judge.targets.replaced_targets.remove(&task).map(drop);
        };
        let id = task.server()?;
        let former = self.judge.targets.replaced_targets.get(&task.id)?;
        let machine = self
            .source
            .machines
            .get(&former.host)
            .filter(|machine| machine.faults.is_empty())?;
        machine
            .in_majority_since
            .filter(|since| *since + RETURN_NOTICED_WITHIN <= self.now)?;
        (!self.is_required_by_affinity(id, former.host, task.work.target()?.host)).then_some(())?;
        let ends = [&task.at, former].map(|pool| (pool.host, pool.pool.as_str()));
        if self.source.site.have_common_snapshot(id, ends)
            && !self.source.state().inventory().is_draining(former.host)
        {
            let name = self.name((Side::Source, id));
            let detail = format!("{name} is sent whole, although h{} is back", former.host);
            self.record_violation(Check::NeedlessFullCopy, detail);
        }
        Some(())
    }
}
