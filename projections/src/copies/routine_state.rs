//! The state of routine copies. Their events list only servers, so the state changes derived here
//! are part of the log's format, and must never change.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{
    Destination, Feature, Leftover, LeftoverKind, PoolRef, RecoveryPoint, RoundClaimed,
    RoutinesAdvanced, RoutinesBegun, RunClaimed, SnapshotPurpose, SpentPointsRemoved,
};
use log_format::ids::{CommandId, Epoch, HostId, RecoveryPointId, RunId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Copies, Fold};
use crate::inventory::Server;

/// How many base snapshots for incremental copies a source host keeps per target. The second is
/// used if the newest is lost.
pub(crate) const BASE_SNAPSHOTS_PER_TARGET: usize = 2;

/// A copy without a task: the changes since a server's newest recovery point, to the same pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Routine {
    /// The name of the copy's job.
    #[serde(rename = "job")]
    pub schedule: String,
    /// The run in which the server waits meanwhile.
    pub run: RunId,
    /// The id that the new snapshot gets.
    pub point: RecoveryPointId,
    /// The newest recovery point.
    pub base: RecoveryPointId,
    /// The server's pool.
    pub from: PoolRef,
    /// The pool of the recovery point.
    pub to: PoolRef,
    /// The server's epoch.
    pub epoch: Epoch,
    /// The copy holds all that was written before this time.
    pub at: Timestamp,
    /// Whether the server may have changed. Only then does its host take the snapshot.
    pub has_changed: bool,
}

/// The routine copies of a cluster.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Routines {
    /// When the last round began, on the leader's clock.
    pub(super) round_at: Timestamp,
    pub(super) open: BTreeMap<ServerId, Routine>,
    /// The leftovers that are snapshots which routine copies have replaced.
    pub(super) spent: BTreeSet<Leftover>,
}

fn derive_id(id: RunId, salt: &[u8]) -> [u8; 16] {
    Sha256::new()
        .chain_update(id.get())
        .chain_update(salt)
        .finalize()
        .first_chunk()
        .copied()
        .unwrap_or_default()
}

impl<'a> Copies<'a> {
    /// The newest recovery point of a server that this job has made.
    pub(super) fn newest_replica(
        self,
        server: &'a Server,
        schedule: &str,
    ) -> Option<&'a RecoveryPoint> {
        self.inventory().replicas(server).rfind(|point| matches!(&point.purpose, SnapshotPurpose::Replica(replica) if replica == schedule))
    }

    /// Whether a leftover is a snapshot that a routine copy has displaced.
    pub fn is_spent(self, leftover: &Leftover) -> bool {
        self.state.routines.spent.contains(leftover)
    }

    /// For each server on a host, the first snapshot that a routine copy has replaced.
    pub(super) fn first_spent(self, host: HostId) -> BTreeMap<ServerId, &'a Leftover> {
        let on_host = self
            .state
            .routines
            .spent
            .iter()
            .rev()
            .filter(|spent| spent.place.host == host);
        on_host.map(|spent| (spent.server, spent)).collect()
    }

    pub(crate) fn has_open_routines(self) -> bool {
        !self.state.routines.open.is_empty()
    }
}

impl Fold<'_> {
    pub(crate) fn apply_round_claimed(
        &mut self,
        round: &RoundClaimed,
        command: CommandId,
        at: Timestamp,
    ) {
        self.state.routines.round_at = round.at;
        let mut by_schedule = BTreeMap::<String, Vec<ServerId>>::new();
        for id in &round.servers {
            if let Some(schedule) = self
                .inventory()
                .server(*id)
                .and_then(|server| server.safety.copy_schedule())
            {
                by_schedule.entry(schedule.clone()).or_default().push(*id);
            }
        }
        for (schedule, servers) in by_schedule {
            let run = RunId::new(derive_id(round.round, schedule.as_bytes()));
            let claimed = RunClaimed {
                run,
                schedule,
                slot: Some(round.at),
                missed: 0,
                skip: None,
                servers,
            };
            self.apply_run_claimed(&claimed, command, at);
        }
        for plan in self
            .state
            .plans
            .values_mut()
            .filter(|plan| plan.runs_in_rounds())
        {
            plan.claimed_until = round.at;
        }
    }

    pub(crate) fn apply_routines_begun(&mut self, begun: &RoutinesBegun) {
        let routine = |id: &ServerId| {
            let server = self.inventory().server(*id)?;
            let schedule = server.safety.copy_schedule()?;
            let run = self.copies().plan(schedule)?.runs.back()?.id;
            let base = self.copies().newest_replica(server, schedule)?;
            let routine = Routine {
                schedule: schedule.clone(),
                run,
                point: RecoveryPointId::new(derive_id(run, &id.get())),
                base: base.id,
                from: server.place.clone(),
                to: base.place.clone(),
                epoch: server.epoch,
                at: begun.at,
                has_changed: false,
            };
            Some((*id, routine))
        };
        let begun = Vec::from_iter(begun.servers.iter().filter_map(routine));
        self.state.routines.open.extend(begun);
    }

    pub(crate) fn apply_routines_advanced(&mut self, advanced: &RoutinesAdvanced, at: Timestamp) {
        let RoutinesAdvanced {
            unchanged,
            changed,
            copied,
            bytes,
            dropped,
        } = advanced;
        for id in changed {
            self.state
                .routines
                .open
                .entry(*id)
                .and_modify(|routine| routine.has_changed = true);
        }
        for id in dropped {
            self.state.routines.open.remove(id);
        }
        for id in unchanged {
            let Some(routine) = self.complete_routine(*id, 0, at) else {
                continue;
            };
            let copies = self.inventory_mut().points_of_mut(*id).iter_mut();
            for point in copies.filter(|point| point.id == routine.base) {
                point.taken_at = routine.at;
            }
            self.make_newest_replica(*id, &routine);
        }
        for (id, bytes) in copied.iter().zip(bytes) {
            self.complete_routine(*id, *bytes, at)
                .inspect(|routine| self.keep_routine_copy(*id, routine, at));
        }
    }

    /// Marks an unchanged server's recovery point as newer than those of other jobs. It contains
    /// everything that they have copied since. Otherwise a takeover from it would appear to lose
    /// data.
    fn make_newest_replica(&mut self, id: ServerId, routine: &Routine) {
        if !self.inventory().has(Feature::SchedulesOnlyAdd) {
            return;
        }
        self.inventory_mut()
            .make_newest_replica(id, routine.base, &routine.to);
    }

    fn complete_routine(&mut self, id: ServerId, bytes: u32, at: Timestamp) -> Option<Routine> {
        let routine = self.state.routines.open.remove(&id)?;
        let plan = self.state.plans.get_mut(&routine.schedule)?;
        plan.failing.remove(&id);
        plan.copied_to.insert(id, routine.to.host);
        let run = plan.runs.iter_mut().rfind(|run| run.id == routine.run)?;
        run.waiting.retain(|waiting| *waiting != id);
        run.tally.routine += 1;
        run.tally.uploaded_bytes = run.tally.uploaded_bytes.saturating_add(bytes.into());
        run.end_if_done(at);
        Some(routine)
    }

    fn keep_routine_copy(&mut self, id: ServerId, routine: &Routine, at: Timestamp) {
        let (Some(server), Some(plan)) = (
            self.inventory().server(id),
            self.copies().plan(&routine.schedule),
        ) else {
            return;
        };
        let Destination::AnyHost(keep) = plan.schedule.destination else {
            return;
        };
        let purpose = SnapshotPurpose::Replica(routine.schedule.clone());
        let place = routine.to.clone();
        let profile = server.profile.clone();
        let point = RecoveryPoint {
            server: id,
            id: routine.point,
            place,
            purpose,
            taken_at: routine.at,
            profile,
        };
        let base = RecoveryPoint {
            place: routine.from.clone(),
            purpose: SnapshotPurpose::Base(routine.to.clone()),
            ..point.clone()
        };
        let answered_sip = self
            .state
            .facts
            .get(&routine.base)
            .is_some_and(|facts| facts.answered_sip);
        for (point, keep) in [
            (point, usize::from(keep)),
            (base, BASE_SNAPSHOTS_PER_TARGET),
        ] {
            self.apply_point_kept(&point, at);
            let is_displaced =
                |peer: &&RecoveryPoint| peer.purpose == point.purpose && peer.place == point.place;
            let is_read = |peer: &RecoveryPoint| {
                self.inventory()
                    .open_tasks()
                    .any(|task| task.source_point() == Some(peer.id))
            };
            let older = self
                .inventory()
                .points_of(id)
                .iter()
                .rev()
                .filter(is_displaced)
                .skip(keep);
            for spent in Vec::from_iter(older.filter(|peer| !is_read(peer)).map(|peer| peer.id)) {
                self.forget_points(id, |peer| peer.id == spent && peer.place == point.place);
                let leftover = Leftover {
                    place: point.place.clone(),
                    server: id,
                    remains: LeftoverKind::Snapshot(spent),
                };
                self.inventory_mut().add_leftover(leftover.clone(), None);
                self.state.routines.spent.insert(leftover);
            }
        }
        self.state
            .facts
            .entry(routine.point)
            .and_modify(|facts| facts.answered_sip = answered_sip);
    }

    pub(crate) fn apply_spent_points_removed(&mut self, removed: &SpentPointsRemoved) {
        let first_spent = self.copies().first_spent(removed.host);
        let removed_leftovers = Vec::from_iter(
            removed
                .servers
                .iter()
                .filter_map(|id| first_spent.get(id).copied().cloned()),
        );
        for leftover in removed_leftovers.iter() {
            self.forget_leftover(leftover);
        }
    }
}
