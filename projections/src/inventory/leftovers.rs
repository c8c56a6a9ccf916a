//! The volumes and snapshots that hosts have yet to remove.

use std::collections::BTreeSet;

use log_format::event::{
    Event, Leftover, LeftoverKind, LeftoversNoted, PoolRef, RecoveryPoint, Step, TaskKind,
};
use log_format::ids::{HostId, ServerId, TaskId};

use super::Inventory;
use super::rules::Rules;
use super::task::Task;

pub(crate) fn snapshot_leftover(point: &RecoveryPoint) -> Leftover {
    leftover_in(&point.place, point.server, LeftoverKind::Snapshot(point.id))
}

pub(crate) fn leftover_in(place: &PoolRef, server: ServerId, remains: LeftoverKind) -> Leftover {
    Leftover {
        place: place.clone(),
        server,
        remains,
    }
}

impl Inventory {
    /// The volumes and snapshots that hosts have to remove.
    pub(crate) fn pending_removals(&self) -> impl Iterator<Item = &Leftover> {
        self.leftovers.keys()
    }

    pub(crate) fn add_leftover(&mut self, leftover: Leftover, task: Option<TaskId>) {
        self.leftovers.insert(leftover, task);
    }

    /// Removes a leftover from the list. The fold of copies calls this, since it keeps records of
    /// its own about leftovers.
    pub(crate) fn remove_leftover(&mut self, leftover: &Leftover) {
        self.leftovers.remove(leftover);
    }

    /// Removes the leftovers that are snapshots of a server in one pool, and returns each with its
    /// task.
    pub(crate) fn take_snapshot_leftovers(
        &mut self,
        server: ServerId,
        place: &PoolRef,
    ) -> Vec<(Leftover, Option<TaskId>)> {
        let is_inside = |leftover: &Leftover| {
            leftover.server == server
                && leftover.place == *place
                && matches!(leftover.remains, LeftoverKind::Snapshot(_))
        };
        self.leftovers
            .extract_if(.., |leftover, _| is_inside(leftover))
            .collect()
    }

    /// The volumes and snapshots that hosts have to remove, each with the task that left it.
    pub fn leftovers(&self) -> impl Iterator<Item = (&Leftover, Option<TaskId>)> {
        self.leftovers
            .iter()
            .map(|(leftover, task)| (leftover, *task))
    }

    /// The host that has to remove an old volume of a task's server before the task can go on. The
    /// task's transfer would show that host a later epoch, after which it refuses the removal.
    pub fn host_with_blocking_leftover(&self, task: &Task) -> Option<HostId> {
        let destination = match (&task.work, task.step()) {
            (TaskKind::Rollback { from, .. }, Some(Step::Send)) => from,
            _ if task.is_failback_to_another_host() => &task.at,
            _ => task.work.target()?,
        };
        let server = task.server()?;
        let host = destination.host;
        let is_in_the_way = |leftover: &Leftover| {
            (leftover.server, leftover.place.host) == (server, host)
                && !matches!(
                    leftover.remains,
                    LeftoverKind::Snapshot(_) | LeftoverKind::Image(..)
                )
        };
        self.leftovers.keys().any(is_in_the_way).then_some(host)
    }

    /// The task that has left a leftover, if any; `None`: the leftover is not to be removed.
    pub(crate) fn origin_of_leftover(&self, leftover: &Leftover) -> Option<Option<TaskId>> {
        self.leftovers.get(leftover).copied()
    }
}

impl Rules<'_> {
    pub(crate) fn points_not_kept(
        &self,
        points: &[&RecoveryPoint],
        kept_indices: &BTreeSet<usize>,
    ) -> Vec<Leftover> {
        let surplus = points.iter().enumerate().filter(|(index, point)| {
            !kept_indices.contains(index) && !self.is_used_by_open_task(point)
        });
        surplus.map(|(_, point)| snapshot_leftover(point)).collect()
    }

    /// The events that mark volumes and snapshots for removal. It skips a removed host's disks.
    pub(crate) fn mark_for_removal(
        &self,
        task: Option<TaskId>,
        mut leftovers: Vec<Leftover>,
    ) -> Vec<Event> {
        leftovers.retain(|leftover| {
            self.hosts.is_active(leftover.place.host).is_some()
                || self.inventory.is_in_shared_image(leftover)
        });
        leftovers.sort();
        leftovers.dedup();
        let to_event = |chunk: &[Leftover]| {
            LeftoversNoted {
                task,
                leftovers: chunk.to_vec(),
            }
            .into()
        };
        leftovers
            .chunks(LeftoversNoted::MAX)
            .map(to_event)
            .collect()
    }
}

/// The snapshot with the last changes of a takeover, at its source and at its target.
pub(crate) fn last_snapshots_of(task: &Task) -> Vec<Leftover> {
    let Some(server) = task.server() else {
        return Vec::new();
    };
    let places = [&task.at].into_iter().chain(task.work.target());
    places
        .map(|place| {
            leftover_in(
                place,
                server,
                LeftoverKind::Snapshot(task.last_snapshot_id()),
            )
        })
        .collect()
}
