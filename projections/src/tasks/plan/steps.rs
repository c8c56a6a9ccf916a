//! The action for each step of a task, and when it is tried again.

use std::time::Duration;

use engine_protocol::{
    ArchiveRequest, Contents, EngineRequest, EpochToken, GuestSetup, MigrationRequest, Password,
    SharedRequest, TargetRequirements,
};
use log_format::event::{
    Condition, EngineKind, Output, PoolSite, ServerOption, Source, Step, TaskKind,
};
use log_format::ids::{HostId, RecoveryPointId};

use super::shared;
use super::transfers::transfer_request;
use crate::access::HOUSEKEEPING;
use crate::copies::{Run, ScheduleState};
use crate::failover::plan::watch::takeover_wait;
use crate::inventory::{Report, Server, Task};
use crate::servers::plan::actions::{
    Action, ActionKey, LiveMove, PlannedAction, epoch_token, restore_test_epoch_token,
};
use crate::servers::plan::checks::{probed_snapshot, test_boot};
use crate::servers::plan::run_config::run_config;
use crate::tasks::Tasks;

/// Seconds before the second, third and fourth attempt at a step.
const RETRY_DELAYS_SECONDS: [u64; 3] = [2, 5, 10];
/// Seconds before each retry of a step of a scheduled copy. They are longer, since no user is
/// waiting.
const SCHEDULED_RETRY_DELAYS_SECONDS: [u64; 3] = [30, 120, 300];
/// How long a copy waits after its server has moved, so that the boot has the disk and the CPUs.
const HEAD_START_SECONDS: u64 = 5;

pub(super) fn plan_task_step(tasks: Tasks<'_>, task: &Task, host: HostId) -> Option<PlannedAction> {
    let step = task.step()?;
    if tasks
        .inventory()
        .host_with_blocking_leftover(task)
        .is_some()
    {
        return None;
    }
    if (step != Step::Snapshot && tasks.copies().awaits_repository(task))
        || tasks.inventory().awaits_empty_pool(task)
    {
        return None;
    }
    let name = ActionKey::Step(task.id, step, task.failures);
    if let TaskKind::Takeover { to, is_forced, .. } = &task.work
        && to.host == host
        && tasks.failover().may_proceed_at_lease_end(task)
    {
        // The watch reports when its claims have fenced the server.
        if !is_forced
            && tasks
                .failover()
                .needs_claims(tasks.inventory().server(task.server()?)?)
        {
            return None;
        }
        let after = if *is_forced {
            Duration::ZERO
        } else {
            takeover_wait(tasks.failover(), tasks.inventory().server(task.server()?)?)
        };
        #[cfg(bug = "lease_not_awaited")]
        let after = if log_format::planted::is_on("lease_not_awaited") {
            Duration::ZERO
        } else {
            after
        };
        let lapsed = Report::Step {
            task: task.id,
            step,
            failures: 0,
            result: Ok(Output::Lapsed),
        };
        return Some(PlannedAction {
            after,
            ..PlannedAction::new(name, Action::Report(lapsed))
        });
    }
    // A source host that is back keeps its server, and the leader cancels the failover.
    let gives_way = step == Step::Stop && tasks.failover().yields_to_source(task);
    #[cfg(bug = "returning_source_loses")]
    let gives_way = gives_way && !log_format::planted::is_on("returning_source_loses");
    if gives_way && tasks.failover().may_proceed_at_lease_end(task) {
        return None;
    }
    if task.host() != host && tasks.failover().may_outwait_target(task) {
        // The VM runs at the target under a lease there, which is not renewed from now on.
        let mut server_at_target = tasks.inventory().server(task.server()?)?.clone();
        server_at_target.place = task.work.target()?.clone();
        server_at_target.is_on = true;
        let lapsed = Report::Step {
            task: task.id,
            step,
            failures: task.failures,
            result: Ok(Output::Lapsed),
        };
        return Some(PlannedAction {
            after: takeover_wait(tasks.failover(), &server_at_target),
            ..PlannedAction::new(name, Action::Report(lapsed))
        });
    }
    let action = (task.host() == host && !shared::awaits_single_volume(tasks, task, step)).then(
        || {
            repository_step(task, step)
                .or_else(|| shared_step(tasks, task, step))
                .or_else(|| action_for_step(tasks, task, step))
        },
    )??;
    let is_scheduled = |(plan, run): (&ScheduleState, &Run)| {
        run.slot.is_some() && plan.schedule.cycle_minutes >= 60
    };
    let has_long_retry_delays = task
        .run()
        .and_then(|run| tasks.copies().run(run))
        .is_some_and(is_scheduled);
    let pauses = if has_long_retry_delays {
        SCHEDULED_RETRY_DELAYS_SECONDS
    } else {
        RETRY_DELAYS_SECONDS
    };
    let pause = task
        .failures
        .checked_sub(1)
        .and_then(|index| pauses.get(usize::from(index)).copied());
    let pause = pause.or_else(|| would_delay_boot(tasks, task).then_some(HEAD_START_SECONDS));
    Some(PlannedAction {
        after: Duration::from_secs(pause.unwrap_or(0)),
        ..PlannedAction::new(name, action)
    })
}

/// Whether a task is about to copy a telephone system that is booting on its new host. The boot
/// takes precedence, since phones wait for it.
fn would_delay_boot(tasks: Tasks<'_>, task: &Task) -> bool {
    let is_automatic = task
        .run()
        .and_then(|run| tasks.copies().run(run))
        .is_some_and(|(_, run)| run.command == HOUSEKEEPING);
    let is_booting = |server: &Server| {
        server.is_on
            && server.former_place.is_some()
            && tasks.servers().is_telephone_system(server)
            && task.started_at.since(server.condition.1).as_secs() < HEAD_START_SECONDS
    };
    is_automatic
        && task.done.is_empty()
        && task
            .server()
            .and_then(|id| tasks.inventory().server(id))
            .is_some_and(is_booting)
}

/// The action of a rollback's step that reads a backup in a repository.
fn repository_step(task: &Task, step: Step) -> Option<Action> {
    let reads_backup =
        task.repository.is_some() && matches!(step, Step::CheckTarget | Step::ReplaceVolume);
    reads_backup.then_some(Action::Remote(task.id))
}

/// The action of a step that only a shared pool has, or that differs there.
fn shared_step(tasks: Tasks<'_>, task: &Task, step: Step) -> Option<Action> {
    let token = || epoch_token(tasks.inventory(), task.server()?);
    let server = || tasks.inventory().server(task.server()?);
    let request = match (step, &task.work) {
        (
            Step::MakePool,
            TaskKind::MakePool {
                site: PoolSite::Ceph(ceph),
                ..
            },
        ) => {
            let make = SharedRequest::MakePool(
                task.at.pool.clone(),
                ceph.0.clone(),
                Password(String::new()),
            );
            return Some(Action::Request(
                EngineRequest::Shared(make),
                Some(ceph.1.clone()),
            ));
        }
        // A source host that answers needs no fence.
        (Step::Stop, TaskKind::Takeover { .. }) if task.keeps_volume() => {
            let stop = EngineRequest::Stop(token()?, stop_grace_seconds(tasks, task, server()?));
            return Some(Action::Both(stop, shared::detach(token()?, &task.at)));
        }
        // A deletion that loses its host after this step leaves only a wipe, which attaches
        // nothing.
        (Step::Stop, TaskKind::Delete)
            if tasks.inventory().is_shared(&task.at)
                && shared::is_unconfirmed(server()?)
                && tasks.inventory().pool_broken_since(&task.at).is_none() =>
        {
            let stop = EngineRequest::Stop(token()?, stop_grace_seconds(tasks, task, server()?));
            return Some(Action::Both(shared::attach_again(server()?), stop));
        }
        // A VM that is switched off during its live move gets no start that would attach its image.
        (Step::Start, _) if task.is_live() && task.keeps_volume() && !server()?.is_on => {
            shared::attach_again(server()?)
        }
        // This works even in a full Ceph, which accepts no claim and no write.
        (Step::Wipe, _)
            if tasks.inventory().is_shared(&task.at) && tasks.servers().empties_image(task) =>
        {
            return Some(Action::Both(
                shared::discard_image(token()?, &task.at),
                EngineRequest::Wipe(token()?),
            ));
        }
        (Step::Wipe, _) if tasks.inventory().is_shared(&task.at) => {
            return Some(Action::Both(
                shared::attach_again(server()?),
                EngineRequest::Wipe(token()?),
            ));
        }
        (Step::Fence, work) => {
            EngineRequest::Shared(SharedRequest::Fence(token()?, work.target()?.pool.clone()))
        }
        (Step::Attach, TaskKind::RestoreTest { .. }) => {
            shared::attach_for(tasks, task, restore_test_epoch_token(task))?
        }
        (Step::Attach, _) => shared::attach_for(tasks, task, token()?)?,
        (Step::Detach, _) => shared::detach(token()?, &task.at),
        _ => return None,
    };
    Some(Action::Request(request, None))
}

fn action_for_step(tasks: Tasks<'_>, task: &Task, step: Step) -> Option<Action> {
    let token = || epoch_token(tasks.inventory(), task.server()?);
    let server = || tasks.inventory().server(task.server()?);
    let request = match (step, &task.work) {
        (Step::MakePool, TaskKind::MakePool { kind, site }) => EngineRequest::MakePool {
            name: task.at.pool.clone(),
            kind: *kind,
            site: site.clone(),
        },
        (Step::ChangePool, TaskKind::ChangePool(change)) => {
            EngineRequest::ChangePool(task.at.pool.clone(), change.clone())
        }
        (Step::Snapshot, TaskKind::Copy { .. }) => return probed_snapshot(tasks.servers(), task),
        (Step::Snapshot, _) | (Step::LastSnapshot, TaskKind::Rollback { .. }) => {
            EngineRequest::Snapshot(
                epoch_token(tasks.inventory(), task.server_read_from()?)?,
                task.point(),
            )
        }
        (Step::SecondSnapshot, _) => EngineRequest::Snapshot(token()?, task.second_snapshot_id()),
        (Step::LastSnapshot, TaskKind::Takeover { .. }) => {
            return last_snapshot_of_takeover(tasks, task);
        }
        (Step::LastSnapshot, _) => EngineRequest::Snapshot(token()?, task.last_snapshot_id()),
        (Step::Send | Step::SecondSend | Step::LastSend, _) => {
            return transfer_request(tasks, task).map(Action::Transfer);
        }
        (Step::CheckTarget | Step::RecheckTarget, _) => {
            EngineRequest::CheckRequirements(target_requirements(tasks, task, server()?))
        }
        (Step::Stop | Step::StopAtTarget, _) => {
            EngineRequest::Stop(token()?, stop_grace_seconds(tasks, task, server()?))
        }
        // Use `StartLeased` even if the server needs no lease: the renewal releases a stale lease
        // from an earlier stay on this host.
        (Step::Start, _) if server()?.is_on => {
            return Some(Action::StartLeased(start_request(tasks, server()?)));
        }
        (Step::AwaitIdle | Step::AwaitIdleAgain | Step::AwaitRollback, _)
            if server()?.is_on && matches!(server()?.condition.0, Condition::Running(_)) =>
        {
            return task.server().map(Action::AwaitIdle);
        }
        (Step::RunCommand, _) => return Some(Action::RunCommand(task.id)),
        (Step::CheckService, _) => return Some(Action::CheckService(task.id)),
        (Step::AwaitService, TaskKind::Update { .. }) => {
            return Some(Action::AwaitService(task.id));
        }
        (Step::AwaitService, _)
            if task
                .output_of(Step::CheckService)
                .is_some_and(Output::has_answered) =>
        {
            return Some(Action::AwaitArrival(task.id));
        }
        (
            Step::Start
            | Step::AwaitService
            | Step::AwaitIdle
            | Step::AwaitIdleAgain
            | Step::AwaitRollback,
            _,
        ) => {
            let result = Ok(Output::Done);
            return Some(Action::Report(Report::Step {
                task: task.id,
                step,
                failures: task.failures,
                result,
            }));
        }
        (Step::CheckHardware, _) => return live_move(tasks, task).map(Action::CheckHardware),
        (Step::Migrate, _) => return live_move(tasks, task).map(Action::Migrate),
        (Step::CheckArrival, _) => EngineRequest::Migration(MigrationRequest::Conclude(token()?)),
        (Step::Wipe, _) => EngineRequest::Wipe(token()?),
        (Step::MakeVolume, _) if task.repository.is_none() => {
            return make_volume_action(tasks, task);
        }
        (
            Step::MakeVolume
            | Step::Upload
            | Step::Tidy
            | Step::SendToSite
            | Step::Fetch
            | Step::LastFetch,
            _,
        ) => {
            return Some(Action::Remote(task.id));
        }
        (Step::Receive, _) => EngineRequest::Archive(ArchiveRequest::AwaitImport(token()?)),
        (Step::AdoptPool, TaskKind::AdoptPool(path)) => {
            EngineRequest::Archive(ArchiveRequest::AdoptPool {
                name: task.at.pool.clone(),
                path: path.clone(),
            })
        }
        (Step::Try, _) => test_boot(tasks.servers(), task)?,
        (Step::Unpack, TaskKind::AddImage { source, .. }) => EngineRequest::AddImage {
            image: task.added_image_id(),
            pool: task.at.pool.clone(),
            source: source.clone(),
        },
        (Step::ReplaceVolume | Step::RecoverVolume, _) => {
            let point = if step == Step::ReplaceVolume {
                task.source_point()?
            } else {
                task.point()
            };
            EngineRequest::ReplaceVolume {
                epoch_token: token()?,
                pool: task.at.pool.clone(),
                point,
            }
        }
        (Step::MakePool | Step::ChangePool | Step::Unpack | Step::AdoptPool, _)
        | (Step::Fence | Step::Attach | Step::Detach, _) => return None,
    };
    Some(Action::Request(request, None))
}

fn last_snapshot_of_takeover(tasks: Tasks<'_>, task: &Task) -> Option<Action> {
    let server = tasks.inventory().server(task.server()?)?;
    let epoch_token = epoch_token(tasks.inventory(), server.id)?;
    let snapshot = EngineRequest::Snapshot(epoch_token, task.last_snapshot_id());
    // If the lease has ended before the stop did, the server may still be shutting down.
    if task.output_of(Step::Stop) == Some(&Output::Lapsed) {
        return Some(Action::Both(
            EngineRequest::Stop(epoch_token, stop_grace_seconds(tasks, task, server)),
            snapshot,
        ));
    }
    Some(Action::Request(snapshot, None))
}

/// The seconds that a task waits for its server to shut down. A stop that was requested in the
/// meantime may shorten them.
fn stop_grace_seconds(tasks: Tasks<'_>, task: &Task, server: &Server) -> u32 {
    let is_for_owner = matches!(task.work, TaskKind::Restart | TaskKind::Rollback { .. });
    let default_grace = if is_for_owner {
        server.profile.grace_seconds
    } else {
        tasks.customers().provider_grace_seconds(server)
    };
    if task.is_switched_off {
        default_grace.min(server.stop_grace)
    } else {
        default_grace
    }
}

/// The data of a task's live move. The source host sends a VM only for such a move.
pub fn live_move(tasks: Tasks<'_>, task: &Task) -> Option<LiveMove> {
    let server = tasks.inventory().server(task.server()?)?;
    let to = task.work.target()?;
    let epoch_token = EpochToken {
        server: server.id,
        epoch: task.epoch,
    };
    Some(LiveMove {
        from: task.at.host,
        epoch_token,
        definition: run_config(tasks.servers(), &server.profile, &to.pool),
    })
}

/// The requirements for the host on which a task starts its server. A takeover proceeds even with
/// too little memory, since the alternative may be no server at all.
fn target_requirements(tasks: Tasks<'_>, task: &Task, server: &Server) -> TargetRequirements {
    TargetRequirements {
        server: server.id,
        definition: run_config(
            tasks.servers(),
            &server.profile,
            &task.work.target().unwrap_or(&task.at).pool,
        ),
        point: task.source_point().or(task
            .output_of(Step::SecondSend)
            .map(|_| task.second_snapshot_id())),
        is_memory_checked: server.is_on && matches!(task.work, TaskKind::Move { .. }),
    }
}

pub(super) fn start_request(tasks: Tasks<'_>, server: &Server) -> EngineRequest {
    EngineRequest::Start(
        EpochToken {
            server: server.id,
            epoch: server.epoch,
        },
        run_config(tasks.servers(), &server.profile, &server.place.pool),
    )
}

fn make_volume_action(tasks: Tasks<'_>, task: &Task) -> Option<Action> {
    let epoch_token = EpochToken {
        server: task.server()?,
        epoch: task.epoch,
    };
    let of = task.server_read_from()?;
    let contents_of = |point: RecoveryPointId| Contents::Point { of, point };
    let (epoch_token, contents, secret) = match &task.work {
        TaskKind::Create {
            source, password, ..
        } => {
            let contents = match source {
                Source::Template(name) => Contents::Template(name.clone()),
                Source::Image(path) => Contents::Image(path.clone()),
                Source::Added(image) => Contents::Added(*image),
            };
            (epoch_token, contents, password.clone())
        }
        TaskKind::Clone { .. } => (epoch_token, contents_of(task.point()), None),
        TaskKind::Move { .. } => (epoch_token, contents_of(task.last_snapshot_id()), None),
        TaskKind::Takeover { .. } if task.has_sent_last_changes() => {
            (epoch_token, contents_of(task.last_snapshot_id()), None)
        }
        TaskKind::Restore { point, .. } | TaskKind::Takeover { point, .. } => {
            (epoch_token, contents_of(*point), None)
        }
        TaskKind::RestoreTest { point } => {
            (restore_test_epoch_token(task), contents_of(*point), None)
        }
        TaskKind::MakePool { .. }
        | TaskKind::ChangePool(_)
        | TaskKind::Delete
        | TaskKind::Copy { .. }
        | TaskKind::AddImage { .. }
        | TaskKind::Snapshot { .. }
        | TaskKind::Rollback { .. }
        | TaskKind::Stop { .. }
        | TaskKind::Import
        | TaskKind::AdoptPool(_)
        | TaskKind::Tidy(_)
        | TaskKind::Update { .. }
        | TaskKind::Restart => return None,
    };
    let pool = task.work.target().unwrap_or(&task.at).pool.clone();
    let is_about_disk = |option: &&ServerOption| {
        matches!(
            option,
            ServerOption::Disk(_) | ServerOption::Uefi(_) | ServerOption::Iso(_)
        )
    };
    let machine = tasks
        .inventory()
        .server(epoch_token.server)
        .filter(|server| server.profile.engine == EngineKind::Qemu);
    let options = machine
        .iter()
        .flat_map(|server| &server.profile.options)
        .filter(is_about_disk)
        .cloned()
        .collect();
    let is_clone = matches!(task.work, TaskKind::Clone { .. });
    let restores_machine = machine.is_some() && matches!(task.work, TaskKind::Restore { .. });
    let source = if restores_machine {
        tasks.sites().source_server(epoch_token.server)
    } else {
        None
    };
    let id_at_source = source.and_then(|source| {
        Some(
            tasks
                .sites()
                .site(&source.site)?
                .site
                .translate_server_id(epoch_token.server),
        )
    });
    let setup = GuestSetup {
        is_clone,
        has_new_owner: tasks.networks().restores_for_new_owner(task),
        is_second_volume: task.stays_on_host(),
        id_at_source,
        options,
        ..GuestSetup::default()
    };
    Some(Action::Request(
        EngineRequest::MakeVolume {
            epoch_token,
            pool,
            contents,
            password: None,
            setup,
        },
        secret,
    ))
}
