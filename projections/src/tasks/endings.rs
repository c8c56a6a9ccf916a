//! The events that follow from the end of a task. They share one log entry, so a task completes or
//! rolls back atomically. Data that hosts must then remove is recorded as leftovers.

use log_format::event::{
    Destination, Event, Leftover, LeftoverKind, Output, PoolChange, PoolRef, Privilege, Problem,
    ProblemCode, RecoveryPoint, RecoveryPointKept, RecoveryPointMeasured, ServerChanged,
    ServerMoved, ServerPowerSet, ServerRemoved, SnapshotPurpose, Step, TaskEnded, TaskKind,
    TaskOutcome,
};
use log_format::ids::{Epoch, RecoveryPointId, TaskId};

use super::Rules;
use crate::access::SYSTEM;
use crate::common::{Refused, Rejection};
use crate::copies::{BASE_SNAPSHOTS_PER_TARGET, temporary_snapshots_of};
use crate::failover::server_moved_event;
use crate::inventory::{Decided, Server, Task, last_snapshots_of, leftover_in};
use crate::networks::name_all_endpoints;
use crate::servers::trunks_off_after_export;

impl Rules<'_> {
    pub(crate) fn cancel_task(self, id: TaskId) -> Decided {
        let is_visible = |task: &&Task| {
            self.base.rights.has_access_to(
                task.subject
                    .as_ref()
                    .map_or(SYSTEM, |subject| &subject.customer),
            )
        };
        let task = self
            .inventory()
            .task(id)
            .filter(is_visible)
            .ok_or_else(|| Refused::NotFound("task", id.to_string()))?;
        let refuse = |why: &str| {
            Err(Refused::conflict(
                "cannot_cancel",
                format!("this task {why}"),
            ))
        };
        self.base.rights.require(match task.work {
            TaskKind::Move { .. } | TaskKind::Takeover { .. } => Privilege::ServerTakeover,
            TaskKind::Copy { .. } => Privilege::ReplicationEdit,
            TaskKind::Create { .. }
            | TaskKind::Clone { .. }
            | TaskKind::Restore { .. }
            | TaskKind::Import
            | TaskKind::RestoreTest { .. }
            | TaskKind::Snapshot { .. }
            | TaskKind::Rollback { .. } => Privilege::ServerEdit,
            TaskKind::Restart | TaskKind::Stop { .. } if task.deadline.is_some() => {
                Privilege::ServerOperate
            }
            TaskKind::Update { .. } => Privilege::ServerEnter,
            TaskKind::AddImage { .. }
            | TaskKind::Tidy(_)
            | TaskKind::ChangePool(PoolChange::Scrub) => Privilege::StorageEdit,
            TaskKind::MakePool { .. }
            | TaskKind::AdoptPool(_)
            | TaskKind::ChangePool(_)
            | TaskKind::Delete
            | TaskKind::Restart
            | TaskKind::Stop { .. } => {
                return refuse("cannot be undone; wait for its end");
            }
        })?;
        match &task.end {
            None if task.target_owns_server() => {
                refuse("has given the server to its new host; move it back afterwards")
            }
            None if task.work == TaskKind::Restart && !task.awaits_idle() => {
                refuse("is stopping the server already")
            }
            None if task.is_replacing_volume() => {
                refuse("is replacing the data already; roll back again afterwards")
            }
            None if task.step() == Some(Step::RunCommand) => Ok(self.cancel_command(task)),
            None if task.may_have_arrived() => Ok(self.failover_rules().cancel_live_move(task)),
            None => Ok(self.end_task(task, TaskOutcome::Cancelled(self.base.actor()))),
            Some((_, TaskOutcome::Cancelled(_))) => Ok(Vec::new()),
            Some((_, ending)) => refuse(&format!("has {} already", ending.name())),
        }
    }

    /// The events that end a task with this outcome, including clean-up and mails.
    pub(crate) fn end_task(self, task: &Task, ending: TaskOutcome) -> Vec<Event> {
        let mut events = vec![
            TaskEnded {
                task: task.id,
                subject: task.subject.clone(),
                ending: ending.clone(),
            }
            .into(),
        ];
        let mut leftovers = temporary_data_of(task);
        if let Some(server) = task.server().and_then(|id| self.inventory().server(id)) {
            match ending {
                TaskOutcome::Completed => {
                    self.add_completion_events(task, server, &mut events, &mut leftovers)
                }
                TaskOutcome::Failed(_) | TaskOutcome::Cancelled(_) => {
                    self.add_undo_events(task, server, &mut events, &mut leftovers)
                }
            }
        }
        self.failover_rules()
            .end_failback(task, &ending, &mut events, &mut leftovers);
        events.extend(self.copy_rules().remove_unopened_repository(task, &ending));
        self.base
            .record_image_of(task, &ending, &mut events, &mut leftovers);
        self.copy_rules()
            .record_restore_test(task, &ending, &mut events, &mut leftovers);
        events.extend(self.base.mark_for_removal(Some(task.id), leftovers));
        events.extend(self.copy_rules().link_judged_event(task));
        events
    }

    fn add_completion_events(
        self,
        task: &Task,
        server: &Server,
        events: &mut Vec<Event>,
        leftovers: &mut Vec<Leftover>,
    ) {
        match &task.work {
            TaskKind::MakePool { .. }
            | TaskKind::ChangePool(_)
            | TaskKind::AdoptPool(_)
            | TaskKind::Tidy(_)
            | TaskKind::RestoreTest { .. }
            | TaskKind::AddImage { .. }
            | TaskKind::Snapshot { .. }
            | TaskKind::Rollback { .. }
            | TaskKind::Update { .. }
            | TaskKind::Restart => {}
            TaskKind::Stop { grace_seconds } => {
                let subject = server.subject();
                let grace_seconds = *grace_seconds;
                if server.is_on {
                    events.push(
                        ServerPowerSet {
                            subject,
                            is_on: false,
                            grace_seconds,
                        }
                        .into(),
                    );
                }
            }
            TaskKind::Create { .. } | TaskKind::Clone { .. } | TaskKind::Import => {
                events.extend(name_all_endpoints(&server.profile));
                events.extend(trunks_off_after_export(task, server));
            }
            TaskKind::Restore { of, .. } => {
                events.extend(name_all_endpoints(&server.profile));
                events.extend(self.copy_rules().add_restored_to_schedules(server, *of));
                if self.copies().is_undelete(task) {
                    self.server_rules().complete_undelete(server, leftovers);
                }
            }
            TaskKind::Delete => self
                .server_rules()
                .complete_deletion(task, server, events, leftovers),
            TaskKind::Copy { to, purpose, .. } => {
                self.keep_copy(task, server, to, purpose, events, leftovers)
            }
            TaskKind::Move { to } => self
                .failover_rules()
                .complete_move(task, server, to, events, leftovers),
            TaskKind::Takeover { to, point, .. } => {
                if task.has_sent_last_changes() {
                    self.failover_rules()
                        .complete_move(task, server, to, events, leftovers);
                } else {
                    events.extend(self.takeover_events(server, to, *point));
                    let diverged = LeftoverKind::Diverged(task.epoch, task.point());
                    let remains = task.leftover_without_data().unwrap_or(diverged);
                    leftovers.push(leftover_in(&task.at, server.id, remains));
                }
                // Administrators stop a server to prepare its takeover, so one that was stopped
                // before is started again.
                let subject = server.subject();
                let grace_seconds = server.profile.grace_seconds;
                let must_start = !server.is_on
                    && !task.is_switched_off
                    && self.sites().taken_over_by(server.id).is_none();
                if must_start {
                    events.push(
                        ServerPowerSet {
                            subject,
                            is_on: true,
                            grace_seconds,
                        }
                        .into(),
                    );
                }
            }
        }
    }

    /// Records the points of a finished copy: at its target, and the base at its source.
    fn keep_copy(
        self,
        task: &Task,
        server: &Server,
        to: &PoolRef,
        purpose: &SnapshotPurpose,
        events: &mut Vec<Event>,
        leftovers: &mut Vec<Leftover>,
    ) {
        leftovers.extend(
            self.copy_rules()
                .obsolete_snapshots_of_former_targets(server, to, purpose),
        );
        let dataset = task
            .repository
            .as_ref()
            .and_then(|name| self.copies().dataset(name));
        let copies = [
            (
                dataset.map_or(to, |dataset| &dataset.place),
                purpose.clone(),
            ),
            (&task.at, SnapshotPurpose::Base(to.clone())),
        ];
        let snapshot = task.result_of(Step::Snapshot);
        let taken_at = self
            .base
            .to_clock_time(snapshot.map_or(task.started_at, |done| done.at));
        for (place, purpose) in copies.into_iter().take(if *to == task.at { 1 } else { 2 }) {
            let id = task.point();
            let place = place.clone();
            let profile = server.profile.clone();
            let point = RecoveryPoint {
                server: server.id,
                id,
                place,
                purpose,
                taken_at,
                profile,
            };
            self.keep_point_and_prune(task, point, events, leftovers);
        }
        if let Some(Output::Uploaded(bytes)) = task.output_of(Step::Upload) {
            events.push(
                RecoveryPointMeasured {
                    point: task.point(),
                    bytes: *bytes,
                }
                .into(),
            );
        }
    }

    /// The events that move a server to the host of a recovery point. Each NIC gets back the MAC
    /// address stored in that point, since software licences are bound to it, unless another server
    /// has taken it. The IP addresses stay as they are.
    fn takeover_events(self, server: &Server, to: &PoolRef, point: RecoveryPointId) -> Vec<Event> {
        let before = server.profile.clone();
        let mut after = server.profile.clone();
        let mut mac_held_by = None;
        for saved_nic in self
            .inventory()
            .point(server.id, point, to)
            .iter()
            .flat_map(|point| &point.profile.nics)
        {
            let holder = self
                .networks()
                .other_server_with_mac(saved_nic.mac, Some(server.id));
            let mac = if holder.is_some() {
                self.network_rules().new_mac(&after.nics)
            } else {
                saved_nic.mac
            };
            let is_free = after.nics.iter().all(|nic| nic.mac != mac);
            if let Some(nic) = after
                .nics
                .iter_mut()
                .find(|nic| nic.number == saved_nic.number && is_free)
            {
                nic.mac = mac;
                mac_held_by = mac_held_by.or(holder.map(|holder| {
                    let is_own = holder.profile.customer == server.profile.customer;
                    if is_own {
                        holder.profile.name.clone()
                    } else {
                        "another customer's server".to_owned()
                    }
                }));
            }
        }
        let changed = (after != before).then(|| {
            ServerChanged {
                server: server.id,
                after,
                before,
                is_live: false,
            }
            .into()
        });
        [ServerMoved {
            subject: server.subject(),
            to: to.clone(),
            mac_held_by,
        }
        .into()]
        .into_iter()
        .chain(changed)
        .collect()
    }

    fn add_undo_events(
        self,
        task: &Task,
        server: &Server,
        events: &mut Vec<Event>,
        leftovers: &mut Vec<Leftover>,
    ) {
        match &task.work {
            TaskKind::MakePool { .. }
            | TaskKind::ChangePool(_)
            | TaskKind::AdoptPool(_)
            | TaskKind::Tidy(_)
            | TaskKind::RestoreTest { .. }
            | TaskKind::Delete
            | TaskKind::AddImage { .. }
            | TaskKind::Snapshot { .. }
            | TaskKind::Rollback { .. }
            | TaskKind::Stop { .. }
            | TaskKind::Update { .. }
            | TaskKind::Restart => {}
            TaskKind::Create { .. }
            | TaskKind::Clone { .. }
            | TaskKind::Restore { .. }
            | TaskKind::Import => {
                events.push(
                    ServerRemoved {
                        subject: server.subject(),
                    }
                    .into(),
                );
                leftovers.push(leftover_in(
                    &task.at,
                    server.id,
                    LeftoverKind::Volume(task.epoch),
                ));
            }
            // A task that ends in the log entry that starts it never reached a host, so nothing is
            // left.
            TaskKind::Copy { .. }
                if self.inventory().task(task.id).is_none() || task.repository.is_some() => {}
            TaskKind::Copy { to, .. } => {
                let target = task.result_of(Step::Snapshot).map(|_| to);
                let places = [&task.at].into_iter().chain(target);
                leftovers.extend(places.map(|place| {
                    leftover_in(place, server.id, LeftoverKind::Snapshot(task.point()))
                }));
            }
            // The move has made no volume, and a wipe in its epoch could hit the failover's volume.
            TaskKind::Move { .. } if self.failover().waits_for_failover(task) => {}
            TaskKind::Move { to } | TaskKind::Takeover { to, .. } => {
                if task.target_owns_server() {
                    events.push(server_moved_event(server, &task.at));
                }
                // While the target still has an older volume to remove, this task has created no
                // volume there.
                if self.inventory().host_with_blocking_leftover(task).is_none() {
                    // The server may have run on the target, if the target tried to start it or its
                    // lease had to expire.
                    let may_have_run = task.target_owns_server();
                    #[cfg(bug = "turned_back_move_wipes")]
                    let may_have_run =
                        may_have_run && !log_format::planted::is_on("turned_back_move_wipes");
                    let remains = match may_have_run
                        || task.output_of(Step::CheckArrival) == Some(&Output::Lapsed)
                    {
                        true => LeftoverKind::Diverged(
                            task.epoch,
                            RecoveryPointId::new(self.base.unique_bytes(b"left behind")),
                        ),
                        false => LeftoverKind::Volume(task.epoch),
                    };
                    leftovers.push(leftover_in(
                        to,
                        server.id,
                        task.leftover_without_data().unwrap_or(remains),
                    ));
                }
            }
        }
    }

    /// Records a new snapshot, and marks those beyond the retention limit for removal. A backup
    /// that gets a restore test displaces older ones only after that check.
    fn keep_point_and_prune(
        self,
        task: &Task,
        point: RecoveryPoint,
        events: &mut Vec<Event>,
        leftovers: &mut Vec<Leftover>,
    ) {
        let dataset = self.copies().dataset_of(&point);
        let restore_test = dataset
            .filter(|dataset| dataset.tests_each_backup)
            .map(|_| self.server_rules().start_test_boot(&point));
        let new = (!matches!(restore_test, Some(Ok(_)))).then_some(&point);
        let points: Vec<&RecoveryPoint> = new
            .into_iter()
            .chain(self.copies().points_in_same_series(&point))
            .collect();
        let destination = task
            .run()
            .and_then(|run| self.copies().run(run))
            .map(|(_, run)| &run.settings.0);
        leftovers.extend(match (&point.purpose, destination, dataset) {
            (SnapshotPurpose::Base(_), ..) => self
                .base
                .points_not_kept(&points, &(0..BASE_SNAPSHOTS_PER_TARGET).collect()),
            (SnapshotPurpose::SentToSite(_), ..) => {
                self.failover_rules().bases_displaced_by(&point)
            }
            (_, _, Some(dataset)) => self
                .copy_rules()
                .surplus_backups(dataset, &points, |point| {
                    self.copies().has_passed_restore_test(point)
                }),
            (_, Some(Destination::Host(_, keep) | Destination::AnyHost(keep)), None) => self
                .base
                .points_not_kept(&points, &(0..usize::from(*keep)).collect()),
            (_, Some(Destination::Dataset(_) | Destination::Site(..)) | None, None) => Vec::new(),
        });
        let restore_test_events = match restore_test {
            Some(Ok(started)) => started,
            Some(Err(refused)) => {
                let problem = Problem::new(
                    ProblemCode::Missing,
                    format!("the check could not start: {}", Rejection::from(refused)),
                );
                vec![self.copy_rules().point_tested_event(&point, Some(problem))]
            }
            None => Vec::new(),
        };
        events.push(RecoveryPointKept { point }.into());
        events.extend(restore_test_events);
    }
}

/// The temporary snapshots and volumes of a task, which are removed when it ends.
fn temporary_data_of(task: &Task) -> Vec<Leftover> {
    let Some(server) = task.server_read_from() else {
        return Vec::new();
    };
    match &task.work {
        TaskKind::Clone { .. } => vec![leftover_in(
            &task.at,
            server,
            LeftoverKind::Snapshot(task.point()),
        )],
        TaskKind::Copy { .. } if task.repository.is_some() => {
            vec![leftover_in(
                &task.at,
                server,
                LeftoverKind::Snapshot(task.snapshot_point()),
            )]
        }
        TaskKind::Move { .. } if task.is_live() || task.keeps_volume() => Vec::new(),
        TaskKind::Move { to } => {
            let second = task.planned.as_ref().map(|_| task.second_snapshot_id());
            let points = [task.point(), task.last_snapshot_id()]
                .into_iter()
                .chain(second);
            points
                .flat_map(|point| {
                    [&task.at, to]
                        .map(|place| leftover_in(place, server, LeftoverKind::Snapshot(point)))
                })
                .collect()
        }
        TaskKind::Takeover { .. }
            if task.sends_last_changes() && task.result_of(Step::Stop).is_some() =>
        {
            last_snapshots_of(task)
        }
        TaskKind::RestoreTest { .. } => {
            vec![leftover_in(
                &task.at,
                task.restore_test_copy_id(),
                LeftoverKind::Volume(Epoch::new(1)),
            )]
        }
        TaskKind::Snapshot { .. } | TaskKind::Rollback { .. } | TaskKind::Update { .. } => {
            temporary_snapshots_of(task)
        }
        TaskKind::MakePool { .. }
        | TaskKind::ChangePool(_)
        | TaskKind::AddImage { .. }
        | TaskKind::Import
        | TaskKind::AdoptPool(_)
        | TaskKind::Tidy(_)
        | TaskKind::Restart
        | TaskKind::Stop { .. }
        | TaskKind::Create { .. }
        | TaskKind::Restore { .. }
        | TaskKind::Delete
        | TaskKind::Copy { .. }
        | TaskKind::Takeover { .. } => Vec::new(),
    }
}
