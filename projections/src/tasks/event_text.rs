//! Describes each event about tasks and batches in one plain sentence.

use engine_protocol::format_bytes;
use log_format::event::{
    BatchAdvanced, BatchOrdered, PoolChange, SnapshotPurpose, TaskDeadlineSet, TaskEnded,
    TaskHandedOver, TaskKind, TaskOutcome, TaskPlanned, TaskStarted, TaskStepDone, TaskStepFailed,
    UpdateDefined,
};
use log_format::ids::HostId;

use crate::common::{actor_sentence, counted, quoted_name};
use crate::inventory::task_phrase;

pub(crate) fn batch_ordered(order: &BatchOrdered) -> String {
    let servers = counted(order.servers.len() as u64, "server");
    actor_sentence(
        &order.by,
        &format!("began a batch ({}) of {servers}", order.work.action.name()),
    )
}

pub(crate) fn update_defined(defined: &UpdateDefined) -> String {
    format!(
        "The batch runs {} in each server.",
        quoted_name(&defined.command.program)
    )
}

pub(crate) fn batch_advanced(advanced: &BatchAdvanced) -> String {
    format!(
        "A batch has gone on with {}.",
        counted(advanced.items.len() as u64, "server")
    )
}

pub(crate) fn batch_cancelled() -> String {
    "The rest of a batch was cancelled.".to_owned()
}

pub(crate) fn task_deadline_set(set: &TaskDeadlineSet) -> String {
    format!(
        "{} waits up to {} s for a moment without a call.",
        task_phrase(set.task),
        set.seconds
    )
}

pub(crate) fn task_started(
    TaskStarted {
        task,
        subject,
        at,
        work,
        by,
    }: &TaskStarted,
    host_name: impl Fn(HostId) -> String,
) -> String {
    let name = quoted_name(subject.as_ref().map_or(&at.pool, |subject| &subject.name));
    let what = match work {
        TaskKind::MakePool { .. } => format!("make the pool {name} on {}", host_name(at.host)),
        TaskKind::ChangePool(PoolChange::Grow(bytes)) => {
            format!(
                "grow the pool {name} on {} to {}",
                host_name(at.host),
                format_bytes(*bytes)
            )
        }
        TaskKind::ChangePool(PoolChange::Remove) => {
            format!("remove the pool {name} on {}", host_name(at.host))
        }
        TaskKind::ChangePool(PoolChange::Scrub) => {
            format!("scrub the pool {name} on {}", host_name(at.host))
        }
        TaskKind::ChangePool(PoolChange::Replace { old, new }) => {
            format!(
                "replace the disk {} of the pool {name} on {} with {}",
                quoted_name(old),
                host_name(at.host),
                quoted_name(new)
            )
        }
        TaskKind::Create { .. } => format!("create {name}"),
        TaskKind::Clone { .. } => format!("make the clone {name}"),
        TaskKind::Restore { .. } => format!("restore {name}"),
        TaskKind::Delete => format!("delete {name}"),
        TaskKind::Copy {
            purpose: SnapshotPurpose::SentToSite(site),
            ..
        } => {
            format!("replicate {name} to {}", quoted_name(site))
        }
        TaskKind::Import => format!("import {name}"),
        TaskKind::AdoptPool(path) => format!(
            "adopt {} as the pool {name} on {}",
            quoted_name(path),
            host_name(at.host)
        ),
        TaskKind::Tidy(dataset) => format!("tidy the repository of {}", quoted_name(dataset)),
        TaskKind::Copy { to, .. } => format!("copy {name} to {}", host_name(to.host)),
        TaskKind::Move { to } => format!("move {name} to {}", host_name(to.host)),
        TaskKind::Takeover {
            to,
            is_forced: false,
            ..
        } => format!("take {name} over at {}", host_name(to.host)),
        TaskKind::Takeover { to, .. } => {
            format!("take {name} over at {} by force", host_name(to.host))
        }
        TaskKind::RestoreTest { .. } => format!("run a restore test of {name}"),
        TaskKind::AddImage { name, .. } => format!("add the image {}", quoted_name(name)),
        TaskKind::Snapshot { label } => {
            format!("take the snapshot {} of {name}", quoted_name(label))
        }
        TaskKind::Rollback { point, .. } => format!("roll {name} back to {:.8}", point.to_string()),
        TaskKind::Restart => format!("restart {name}"),
        TaskKind::Update { .. } => format!("update {name}"),
        TaskKind::Stop { .. } => format!("stop {name}"),
    };
    actor_sentence(
        by,
        &format!("started {} to {what}", task_phrase(*task).to_lowercase()),
    )
}

pub(crate) fn task_planned(planned: &TaskPlanned) -> String {
    match &planned.cause {
        Some(cause) => format!(
            "{} turns back: {}.",
            task_phrase(planned.task),
            quoted_name(&cause.detail)
        ),
        None => {
            format!(
                "{} has {}.",
                task_phrase(planned.task),
                counted(planned.steps.len() as u64, "step")
            )
        }
    }
}

pub(crate) fn task_step_done(done: &TaskStepDone) -> String {
    format!(
        "{} has done the step {}.",
        task_phrase(done.task),
        done.step.name()
    )
}

pub(crate) fn task_step_failed(failed: &TaskStepFailed) -> String {
    format!(
        "{} tries the step {} again: {}.",
        task_phrase(failed.task),
        failed.step.name(),
        quoted_name(&failed.problem.detail)
    )
}

pub(crate) fn task_handed_over(
    handed: &TaskHandedOver,
    host_name: impl Fn(HostId) -> String,
) -> String {
    format!(
        "{} goes on at {}.",
        task_phrase(handed.task),
        host_name(handed.to.host)
    )
}

pub(crate) fn task_ended(TaskEnded { task, ending, .. }: &TaskEnded) -> String {
    match ending {
        TaskOutcome::Completed => format!("{} is done.", task_phrase(*task)),
        TaskOutcome::Failed(problem) => {
            format!(
                "{} failed and is undone: {}.",
                task_phrase(*task),
                quoted_name(&problem.detail)
            )
        }
        TaskOutcome::Cancelled(by) => actor_sentence(
            by,
            &format!("cancelled the {}", task_phrase(*task).to_lowercase()),
        ),
    }
}
