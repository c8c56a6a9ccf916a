//! The transfers of snapshots between hosts: what a source sends, and what a target may accept.

use engine_protocol::{EpochToken, Priority, TransferRequest};
use log_format::event::{Step, TaskKind};
use log_format::ids::{HostId, ServerId, TaskId};

use crate::copies::Routine;
use crate::inventory::Task;
use crate::servers::plan::actions::epoch_token;
use crate::tasks::Tasks;

/// The transfer that a host may send to another one now, under this task id.
pub fn expected_transfer(
    tasks: Tasks<'_>,
    from: HostId,
    task: TaskId,
    server: ServerId,
) -> Option<TransferRequest> {
    let routine = tasks
        .copies()
        .routine_of(server)
        .filter(|routine| routine.has_changed && routine.from.host == from);
    let routine = routine
        .map(|routine| routine_transfer(server, routine))
        .filter(|transfer| transfer.task == task);
    routine.or_else(|| {
        transfer_request(
            tasks,
            tasks
                .inventory()
                .task(task)
                .filter(|task| task.host() == from)?,
        )
    })
}

/// How urgent the heavy steps of a task are. A routine copy has no task.
pub fn priority_of(tasks: Tasks<'_>, task: TaskId) -> Priority {
    let is_background_work = |task: &Task| {
        matches!(
            task.work,
            TaskKind::Copy { .. } | TaskKind::RestoreTest { .. } | TaskKind::Tidy(_)
        )
    };
    if tasks.inventory().task(task).is_none_or(is_background_work) {
        Priority::Background
    } else {
        Priority::Usual
    }
}

pub(super) fn routine_transfer(server: ServerId, routine: &Routine) -> TransferRequest {
    TransferRequest {
        task: TaskId::new(routine.point.get()),
        epoch_token: EpochToken {
            server,
            epoch: routine.epoch,
        },
        point: routine.point,
        from_pool: routine.from.pool.clone(),
        to_host: routine.to.host,
        to_pool: routine.to.pool.clone(),
        expected_base: Some(routine.base),
        limit_mbps: None,
        is_return: false,
    }
}

/// The snapshot transfer that a task's current step needs.
pub fn transfer_request(tasks: Tasks<'_>, task: &Task) -> Option<TransferRequest> {
    if matches!(task.work, TaskKind::Rollback { .. }) {
        return returning_transfer(tasks, task);
    }
    let server = task.server()?;
    let to = task.work.target()?;
    if tasks
        .inventory()
        .host_with_blocking_leftover(task)
        .is_some()
    {
        return None;
    }
    let common_base = || {
        let mut points_at_target = tasks
            .inventory()
            .points_of(server)
            .iter()
            .filter(|point| point.place == *to);
        points_at_target
            .rfind(|point| {
                tasks
                    .inventory()
                    .point(server, point.id, &task.at)
                    .is_some()
            })
            .map(|point| point.id)
    };
    let (point, expected_base) = if task.step()? == Step::LastSend && task.sends_last_changes() {
        (task.last_snapshot_id(), common_base())
    } else if task.step()? == Step::LastSend {
        let is_third_send = task.output_of(Step::SecondSend).is_some();
        (
            task.last_snapshot_id(),
            Some(if is_third_send {
                task.second_snapshot_id()
            } else {
                task.point()
            }),
        )
    } else if task.step()? == Step::SecondSend {
        (task.second_snapshot_id(), Some(task.point()))
    } else {
        (
            task.step()
                .filter(|step| *step == Step::Send)
                .map(|_| task.point())?,
            common_base(),
        )
    };
    Some(TransferRequest {
        task: task.id,
        epoch_token: epoch_token(tasks.inventory(), server)?,
        point,
        from_pool: task.at.pool.clone(),
        to_host: to.host,
        to_pool: to.pool.clone(),
        expected_base,
        limit_mbps: if let TaskKind::Copy { limit_mbps, .. } = task.work {
            limit_mbps
        } else {
            None
        },
        is_return: false,
    })
}

/// The transfer that copies a rollback's recovery point to the server's pool.
fn returning_transfer(tasks: Tasks<'_>, task: &Task) -> Option<TransferRequest> {
    let (TaskKind::Rollback { point, from, .. }, Some(Step::Send)) = (&task.work, task.step())
    else {
        return None;
    };
    Some(TransferRequest {
        task: task.id,
        epoch_token: epoch_token(tasks.inventory(), task.server()?)?,
        point: *point,
        from_pool: from.pool.clone(),
        to_host: task.at.host,
        to_pool: task.at.pool.clone(),
        expected_base: None,
        limit_mbps: None,
        is_return: true,
    })
}
