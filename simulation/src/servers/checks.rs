//! The invariants between the log and the simulated engine services.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::envelope::Envelope;
use log_format::event::{
    ComputeEvent, Event, Leftover, LeftoverKind, Output, PoolRef, RecoveryPoint, SnapshotPurpose,
    Step, TaskKind as Kind, TaskOutcome,
};
use log_format::ids::{HostId, LogIndex, ServerId, TaskId};
use log_format::time::Timestamp;
use projections::access::HOUSEKEEPING;
use projections::cluster::CLOCK_TOLERANCE;
use projections::inventory::{Server, ServerPhase, Task};
use projections::model::{Compute, Model};

use super::Work;
use super::engine::{Ceph, Engine, SHARED, SnapshotKey, Store};
use crate::check::{Checker, Violation, ensure};

/// Everything that holds servers' data.
#[derive(Clone, Copy)]
pub(super) struct Machines<'a> {
    pub(super) engines: &'a BTreeMap<HostId, Engine>,
    pub(super) ceph: &'a Ceph,
}

impl<'a> Machines<'a> {
    fn store(self, place: &PoolRef) -> Option<&'a Store> {
        Some(
            self.engines
                .get(&place.host)?
                .peek_store(self.ceph, &place.pool),
        )
    }
}

#[derive(Clone, Default)]
pub(super) struct Checks {
    pub(super) model: Model,
    pub(super) work: Work,
    /// Whether a server may run twice while its host is cut off and the engine service, which would
    /// have to stop it, is dead.
    pub(super) exempts_unwatched: bool,
    /// Servers that were taken from these hosts by force, and may still run there.
    forced: BTreeSet<(ServerId, HostId)>,
    claimed_slots: BTreeSet<(String, Timestamp)>,
    /// The time to which each schedule was last reset.
    resets: BTreeMap<String, Timestamp>,
    ended_tasks: BTreeSet<TaskId>,
    /// The volumes that reverted moves have left, each with the writes that its snapshot must have.
    to_keep: BTreeMap<Leftover, u64>,
}

fn require(condition: bool, detail: impl FnOnce() -> String) -> Result<(), Violation> {
    ensure(condition, Checker::Servers, detail)
}

fn snapshot_key_of(point: &RecoveryPoint) -> SnapshotKey {
    (point.place.pool.clone(), point.server, point.id)
}

impl Checks {
    pub(super) fn apply_and_check(
        &mut self,
        index: LogIndex,
        entry: &Envelope,
        machines: Machines<'_>,
    ) -> Result<(), Violation> {
        let events = entry.events.iter().map(|recorded| &recorded.event);
        let events: Vec<&ComputeEvent> = events
            .filter_map(|event| {
                if let Event::Compute(event) = event {
                    Some(&**event)
                } else {
                    None
                }
            })
            .collect();
        let may_prune = entry.command == HOUSEKEEPING
            && events
                .iter()
                .any(|event| matches!(event, ComputeEvent::LeftoversNoted(_)));
        let points_before: Vec<RecoveryPoint> = if may_prune {
            self.model.compute().inventory().points().cloned().collect()
        } else {
            Vec::new()
        };
        self.model.evolve(index, entry);
        for event in &events {
            if let ComputeEvent::RunClaimed(claimed) = event {
                let is_new = claimed
                    .slot
                    .is_none_or(|slot| self.claimed_slots.insert((claimed.schedule.clone(), slot)));
                require(is_new, || format!("a slot is claimed twice: {claimed:?}"))?;
            } else if let ComputeEvent::SlotsReset(reset) = event {
                // A reset may free slots only after a clock that ran far ahead has claimed one, or
                // has reset the schedule.
                let is_free = |name: &String, slot: &Timestamp| {
                    *name == reset.schedule && reset.after < *slot
                };
                let newest = self
                    .claimed_slots
                    .iter()
                    .filter(|(name, slot)| is_free(name, slot))
                    .map(|(_, slot)| *slot)
                    .max();
                let previous_reset = self
                    .resets
                    .insert(reset.schedule.clone(), reset.after)
                    .unwrap_or(Timestamp::ZERO);
                let was_clock_far_ahead = newest.is_none_or(|slot| {
                    slot.max(previous_reset).since(reset.after) > CLOCK_TOLERANCE
                });
                require(was_clock_far_ahead, || {
                    format!("a claimed slot is free again: {reset:?}")
                })?;
                self.claimed_slots
                    .retain(|(name, slot)| !is_free(name, slot));
            } else if let ComputeEvent::ScheduleRemoved(removed) = event {
                // A later schedule of the same name is another one, and has claimed nothing.
                self.claimed_slots
                    .retain(|(name, _)| *name != removed.schedule);
            } else if let ComputeEvent::ServerMoved(moved) = event {
                self.check_owner_switch(moved.subject.id, machines)?;
            } else if let ComputeEvent::LeftoverRemoved(removed) = event {
                self.check_diverged_volume_kept(&removed.leftover, machines)?;
            } else if let ComputeEvent::TaskStarted(started) = event {
                if matches!(
                    started.work,
                    Kind::Takeover {
                        is_forced: true,
                        ..
                    }
                ) && let Some(subject) = &started.subject
                {
                    self.forced.insert((subject.id, started.at.host));
                }
            } else if let ComputeEvent::TaskEnded(ended) = event {
                require(self.ended_tasks.insert(ended.task), || {
                    format!("a job ends twice: {ended:?}")
                })?;
                self.check_end(ended.task, &ended.ending, machines)?;
            }
        }
        if events.is_empty() {
            return Ok(());
        }
        let state = self.model.compute();
        self.forced.retain(|(server, host)| {
            state
                .inventory()
                .open_tasks()
                .any(|task| task.server() == Some(*server) && task.changes_host())
                || state
                    .inventory()
                    .leftovers()
                    .any(|(leftover, _)| (leftover.server, leftover.place.host) == (*server, *host))
        });
        check_pruned(&points_before, state, &events)?;
        check_unique_names_and_addresses(state)?;
        check_data_exists(state, machines)
    }

    /// Checks that a task which ends has its full effect if it completed, and none otherwise.
    fn check_end(
        &mut self,
        id: TaskId,
        outcome: &TaskOutcome,
        machines: Machines<'_>,
    ) -> Result<(), Violation> {
        let state = self.model.compute();
        let is_done = *outcome == TaskOutcome::Completed;
        let Some(task) = state.inventory().task(id) else {
            return require(false, || format!("{id} ends and never began"));
        };
        let server = task.server().and_then(|id| state.inventory().server(id));
        let has_effect = match &task.work {
            Kind::MakePool { .. }
            | Kind::ChangePool(_)
            | Kind::AdoptPool(_)
            | Kind::Tidy(_)
            | Kind::RestoreTest { .. }
            | Kind::AddImage { .. }
            | Kind::Stop { .. }
            | Kind::Update { .. }
            | Kind::Restart => is_done,
            Kind::Snapshot { label } => task
                .server()
                .and_then(|server| state.copies().snapshot_by_label(server, label))
                .is_some(),
            Kind::Rollback { .. } if is_interrupted(task) => {
                self.work.exempted.interrupted_rollback = 1;
                is_done
            }
            Kind::Rollback { .. } => {
                let volume = task
                    .server()
                    .and_then(|server| machines.store(&task.at)?.volume(server, &task.at.pool));
                task.cause.is_none() && volume.is_some_and(|volume| volume.epoch == task.epoch)
            }
            Kind::Create { .. } | Kind::Clone { .. } | Kind::Restore { .. } | Kind::Import => {
                server.is_some()
            }
            Kind::Delete => server.is_none(),
            Kind::Copy { to, .. } => task
                .server()
                .and_then(|server| state.inventory().point(server, task.point(), to))
                .is_some(),
            Kind::Move { to } | Kind::Takeover { to, .. } => {
                server.is_some_and(|server| server.place == *to)
            }
        };
        require(has_effect == is_done, || {
            format!("neither done nor undone: {task:?}")
        })?;
        self.work.done += u64::from(is_done);
        self.work.undone += u64::from(!is_done);
        self.work.takeovers += u64::from(is_done && matches!(task.work, Kind::Takeover { .. }));
        self.work.lapses +=
            u64::from(is_done && task.done.iter().any(|done| done.output == Output::Lapsed));
        self.work.failovers += u64::from(is_done && task.is_failover());
        self.work.moves += u64::from(is_done && matches!(task.work, Kind::Move { .. }));
        Ok(())
    }

    /// Checks that when a move gives a server to its target, or back to its source, the new owner
    /// has every write and the former one does not run it.
    fn check_owner_switch(
        &mut self,
        id: ServerId,
        machines: Machines<'_>,
    ) -> Result<(), Violation> {
        let state = self.model.compute();
        let task = state
            .inventory()
            .tasks()
            .find(|task| task.server() == Some(id) && task.changes_host());
        let (
            Some(Task {
                work: Kind::Move { to },
                at,
                ..
            }),
            Some(server),
        ) = (task, state.inventory().server(id))
        else {
            return Ok(());
        };
        let former_place = if server.place == *to { at } else { to };
        let writes = |place: &PoolRef| Some(machines.store(place)?.volume(id, &place.pool)?.writes);
        let former_writes = writes(former_place);
        let new_writes = writes(&server.place);
        let runs_on = machines
            .engines
            .get(&former_place.host)
            .is_some_and(|engine| engine.guests.contains_key(&id));
        // A reverted move keeps what the server may have written at its target.
        let leftover = state
            .inventory()
            .leftovers()
            .map(|(leftover, _)| leftover)
            .find(|leftover| {
                leftover.server == id
                    && leftover.place == *former_place
                    && matches!(leftover.remains, LeftoverKind::Diverged(..))
            });
        let is_kept = leftover.is_some() && task.is_some_and(|task| task.cause.is_some());
        if is_kept {
            self.to_keep.extend(leftover.cloned().zip(former_writes));
        }
        // A machine that has moved live writes at its target before the log knows.
        let has_written_at_target = task.is_some_and(Task::is_live) && former_writes < new_writes;
        require(
            (former_writes == new_writes || has_written_at_target || is_kept) && !runs_on,
            || {
                format!(
                    "a move brings {new_writes:?} of {former_writes:?} writes; its former host runs on: {runs_on}"
                )
            },
        )
    }

    /// Checks that the volume of a reverted move is now a recovery point in the log.
    fn check_diverged_volume_kept(
        &mut self,
        leftover: &Leftover,
        machines: Machines<'_>,
    ) -> Result<(), Violation> {
        let (Some(expected_writes), LeftoverKind::Diverged(_, id)) =
            (self.to_keep.remove(leftover), leftover.remains)
        else {
            return Ok(());
        };
        let point = self
            .model
            .compute()
            .inventory()
            .point(leftover.server, id, &leftover.place);
        let kept_writes = point.and_then(|point| {
            machines
                .store(&leftover.place)?
                .snapshots
                .get(&snapshot_key_of(point))
        });
        require(Some(&expected_writes) <= kept_writes, || {
            format!("{leftover:?} keeps {kept_writes:?} of {expected_writes} writes")
        })
    }

    /// Checks that no server is on the network from two hosts, or written by two.
    pub(super) fn check_single_instance(
        &mut self,
        machines: Machines<'_>,
        now: Duration,
    ) -> Result<(), Violation> {
        let foreign = machines.ceph.foreign_write;
        require(foreign.is_none(), || {
            format!("two hosts write into one image: {foreign:?}")
        })?;
        let mut hosts: BTreeMap<ServerId, HostId> = BTreeMap::new();
        for (host, engine) in machines.engines {
            for server in engine
                .guests
                .keys()
                .filter(|server| engine.is_plugged_in(**server, now))
            {
                let runs_twice = || {
                    machines.engines.iter().any(|(other, other_engine)| {
                        other != host && other_engine.is_plugged_in(*server, now)
                    })
                };
                if self.forced.contains(&(*server, *host)) {
                    self.work.exempted.forced |= u64::from(runs_twice());
                } else if self.exempts_unwatched && engine.lacks_classifier && !engine.is_up() {
                    self.work.exempted.unwatched |= u64::from(runs_twice());
                } else {
                    let other = hosts.insert(*server, *host);
                    require(other.is_none(), || {
                        format!("{server} is on the network from {host} and from {other:?}")
                    })?;
                }
            }
        }
        Ok(())
    }

    /// The first thing that is unfinished, or that differs between the log and the engines.
    pub(super) fn pending_work(&self, machines: Machines<'_>, now: Duration) -> Option<String> {
        let state = self.model.compute();
        if let Some(task) = state.inventory().open_tasks().next() {
            return Some(format!(
                "the job {} ({}) stays at {:?}",
                task.id,
                task.work.name(),
                task.step()
            ));
        }
        let leftover = state
            .inventory()
            .leftovers()
            .next()
            .map(|(leftover, _)| format!("{leftover:?} stays"));
        let open_run = || {
            state
                .copies()
                .plans()
                .find_map(|plan| plan.open_run())
                .map(|run| format!("{run:?} stays open"))
        };
        let wrong_server = || {
            let server = state.inventory().servers().find(|server| {
                !is_in_desired_state(state, server, machines, now)
                    && !awaits_rollback(state, server)
            })?;
            Some(format!("not as wanted: {server:?}"))
        };
        let stray = || {
            machines.engines.iter().find_map(|(host, engine)| {
                Some(format!("host {host} {}", stray(state, *host, engine)?))
            })
        };
        let absent_host = || {
            let is_back = |host: &&HostId| {
                state.inventory().host(**host).is_some() && !state.inventory().is_away(**host)
            };
            machines
                .engines
                .keys()
                .find(|host| !is_back(host))
                .map(|host| format!("host {host} is not back"))
        };
        leftover
            .or_else(open_run)
            .or_else(absent_host)
            .or_else(wrong_server)
            .or_else(stray)
            .or_else(|| describe_stray_in_ceph(state, machines.ceph))
            .or_else(|| Some(check_data_exists(state, machines).err()?.detail))
    }
}

/// Whether a task is a rollback that has ended in the middle of its replacement: a takeover has
/// cancelled it, or the volume could not be made again. A user then has to roll back once more.
fn is_interrupted(task: &Task) -> bool {
    let is_open = |step: &Step| task.result_of(*step).is_none();
    let next = task.steps().iter().copied().find(is_open);
    task.end.is_some() && matches!(next, Some(Step::ReplaceVolume | Step::RecoverVolume))
}

/// Whether a server may lack its volume because of a rollback.
fn awaits_rollback(state: &Compute, server: &Server) -> bool {
    let mut server_tasks = state
        .inventory()
        .tasks()
        .filter(|task| task.server() == Some(server.id) && task.at == server.place);
    server_tasks.any(|task| task.is_replacing_volume() || is_interrupted(task))
}

fn is_in_desired_state(
    state: &Compute,
    server: &Server,
    machines: Machines<'_>,
    now: Duration,
) -> bool {
    let runs = machines
        .engines
        .get(&server.place.host)
        .is_some_and(|engine| engine.is_plugged_in(server.id, now));
    runs == server.is_on
        && state.inventory().state_of(server)
            == if server.is_on {
                ServerPhase::Running
            } else {
                ServerPhase::Stopped
            }
}

/// Describes a volume or snapshot on a host that the log does not name.
fn stray(state: &Compute, host: HostId, engine: &Engine) -> Option<String> {
    if !engine.is_up() || !engine.abandoned_requests.is_empty() {
        return Some("is not calm".to_owned());
    }
    let is_used = |id: &ServerId, pool: &str| {
        state
            .inventory()
            .server(*id)
            .is_some_and(|server| server.place.host == host && server.place.pool == pool)
    };
    let has_points = |id: &ServerId| {
        state
            .inventory()
            .points_of(*id)
            .iter()
            .any(|point| point.place.host == host && point.place.pool == SHARED)
    };
    let volume = engine
        .disk
        .volumes
        .keys()
        .find(|(id, pool)| !is_used(id, pool))
        .map(|(id, _)| id)
        .or(engine.guests.keys().find(|id| {
            state
                .inventory()
                .server(**id)
                .is_none_or(|server| server.place.host != host)
        }))
        .or(engine
            .images
            .keys()
            .find(|id| !is_used(id, SHARED) && !has_points(id)))
        .or(engine.disk.drafts.first());
    let is_named = |snapshot_key: &SnapshotKey| {
        state
            .inventory()
            .points()
            .any(|point| point.place.host == host && snapshot_key_of(point) == *snapshot_key)
    };
    let snapshot = engine
        .disk
        .snapshots
        .keys()
        .find(|snapshot_key| !is_named(snapshot_key))
        .or(engine.disk.partial_snapshots.first());
    let volume = volume.map(|server| format!("keeps a volume of {server}"));
    volume.or(snapshot.map(|snapshot| format!("keeps the snapshot {snapshot:?}")))
}

fn describe_stray_in_ceph(state: &Compute, Ceph { store, images, .. }: &Ceph) -> Option<String> {
    let is_used = |id: ServerId| {
        state
            .inventory()
            .server(id)
            .is_some_and(|server| server.place.pool == SHARED)
    };
    let is_for_snapshots =
        |id| store.volume(id, SHARED).is_none() && store.holdings().any(|holding| holding.0 == id);
    let image = images
        .keys()
        .find(|id| !is_used(**id) && !is_for_snapshots(**id))
        .or(store.drafts.first());
    let snapshot = store.snapshots.keys().find(|snapshot_key| {
        state
            .inventory()
            .points()
            .all(|point| snapshot_key_of(point) != **snapshot_key)
    });
    let snapshot = snapshot
        .or(store.partial_snapshots.first())
        .map(|key| format!("Ceph keeps the snapshot {key:?}"));
    image
        .map(|server| format!("Ceph keeps the image of {server}"))
        .or(snapshot)
}

/// Checks that housekeeping removes a point only with its server, or when a newer one exists.
fn check_pruned(
    points_before: &[RecoveryPoint],
    state: &Compute,
    events: &[&ComputeEvent],
) -> Result<(), Violation> {
    let is_replica_or_backup = |point: &&RecoveryPoint| {
        matches!(
            point.purpose,
            SnapshotPurpose::Replica(_) | SnapshotPurpose::Backup(_)
        )
    };
    for old in points_before
        .iter()
        .filter(is_replica_or_backup)
        .filter(|old| {
            state
                .inventory()
                .point(old.server, old.id, &old.place)
                .is_none()
        })
    {
        let removes_its_server = |event: &&ComputeEvent| {
            matches!(event, ComputeEvent::ServerRemoved(removed) if removed.subject.id == old.server
                && matches!(old.purpose, SnapshotPurpose::Replica(_)))
        };
        // A job's recovery points may move to another host with their server.
        let may_move = matches!(old.purpose, SnapshotPurpose::Replica(_));
        // Another job may replace one that follows the defaults, and a user may switch the defaults
        // off.
        let follows_defaults = matches!(&old.purpose, SnapshotPurpose::Replica(schedule) if state.copies().plan(schedule).is_some_and(|plan| plan.follows_defaults));
        let are_copies_off = follows_defaults
            && state
                .inventory()
                .server(old.server)
                .is_some_and(|server| server.safety.copies.is_none() && !is_copied(state, server));
        let is_peer = |new: &&RecoveryPoint| {
            (new.purpose == old.purpose && (may_move || new.place == old.place))
                || (follows_defaults && matches!(new.purpose, SnapshotPurpose::Replica(_)))
        };
        let is_older = |peer: &RecoveryPoint| {
            points_before
                .iter()
                .take_while(|earlier| *earlier != old)
                .any(|earlier| earlier == peer)
        };
        let has_newer = state
            .inventory()
            .points_of(old.server)
            .iter()
            .filter(is_peer)
            .any(|peer| !is_older(peer));
        require(
            has_newer || are_copies_off || events.iter().any(removes_its_server),
            || format!("pruned without a newer one: {old:?}"),
        )?;
    }
    Ok(())
}

fn is_copied(state: &Compute, server: &Server) -> bool {
    state
        .copies()
        .plans()
        .any(|plan| plan.schedule.destination.is_host() && plan.selects(server))
}

fn check_unique_names_and_addresses(state: &Compute) -> Result<(), Violation> {
    let mut names = BTreeSet::new();
    let mut addresses = BTreeSet::new();
    let mut macs = BTreeSet::new();
    for Server { profile, .. } in state.inventory().servers() {
        let is_unique = profile
            .addresses()
            .all(|address| addresses.insert(address.address))
            && profile.nics.iter().all(|nic| macs.insert(nic.mac.0));
        require(is_unique && names.insert(&profile.name), || {
            format!("another server has a part of {profile:?}")
        })?;
    }
    Ok(())
}

/// Checks that every point and every volume that the log names exists on its host.
fn check_data_exists(state: &Compute, machines: Machines<'_>) -> Result<(), Violation> {
    for point in state.inventory().points() {
        let is_there = machines
            .store(&point.place)
            .is_some_and(|store| store.snapshots.contains_key(&snapshot_key_of(point)));
        require(is_there, || format!("lost: {point:?}"))?;
    }
    for server in state.inventory().servers() {
        let is_exempting = |task: &Task| {
            task.server() == Some(server.id) && (task.creates_server() || task.work == Kind::Delete)
        };
        let is_there = machines
            .store(&server.place)
            .and_then(|store| store.volume(server.id, &server.place.pool))
            .is_some();
        require(
            is_there
                || state.inventory().open_tasks().any(is_exempting)
                || awaits_rollback(state, server),
            || format!("no volume: {server:?}"),
        )?;
    }
    Ok(())
}
