//! The rules that all kinds of tasks share: how one starts, and when a server is too busy for it.

use log_format::event::{
    ComputeEvent, Event, PoolRef, Problem, ProblemCode, RecoveryPoint, SnapshotPurpose, Step,
    Subject, TaskDeadlineSet, TaskKind, TaskPlanned, TaskStarted,
};
use log_format::ids::{HostId, ServerId, TaskId};

use super::leftovers::last_snapshots_of;
use super::rules::{Decided, Rules};
use super::server::Server;
use super::steps::task_planned_event;
use super::task::Task;
use crate::common::{RefusalText, Refused};

/// The longest wait that a user may set.
pub const MAX_DEADLINE_SECONDS: u32 = 86_400;

/// The number of running tasks at which further requests for a task are refused.
pub(super) const MAX_OPEN_TASKS: usize = 1_024;

impl<'a> Rules<'a> {
    /// Whether an open task makes a volume from this snapshot.
    pub(crate) fn is_used_by_open_task(&self, point: &RecoveryPoint) -> bool {
        let uses = |task: &Task| {
            task.source_point() == Some(point.id)
                || (task.label().is_some() && task.point() == point.id)
        };
        !matches!(point.purpose, SnapshotPurpose::Base(_)) && self.inventory.open_tasks().any(uses)
    }

    /// The open tasks that use a server's volume.
    pub(crate) fn tasks_on(&self, server: ServerId) -> impl Iterator<Item = &'a Task> {
        let uses_volume = move |task: &&Task| match task.work {
            TaskKind::RestoreTest { .. } => false,
            TaskKind::Clone { original } if original == server => true,
            TaskKind::MakePool { .. }
            | TaskKind::ChangePool(_)
            | TaskKind::Create { .. }
            | TaskKind::Clone { .. }
            | TaskKind::Restore { .. }
            | TaskKind::Delete
            | TaskKind::Copy { .. }
            | TaskKind::Move { .. }
            | TaskKind::Takeover { .. }
            | TaskKind::AddImage { .. }
            | TaskKind::Snapshot { .. }
            | TaskKind::Rollback { .. }
            | TaskKind::Stop { .. }
            | TaskKind::Import
            | TaskKind::AdoptPool(_)
            | TaskKind::Tidy(_)
            | TaskKind::Update { .. }
            | TaskKind::Restart => task.server() == Some(server),
        };
        self.inventory.open_tasks().filter(uses_volume)
    }

    /// Refuses while a task that matches `is_in_the_way` is running on the server.
    pub(crate) fn refuse_if_busy(
        &self,
        server: &Server,
        is_in_the_way: impl Fn(&Task) -> bool,
    ) -> Result<(), Refused> {
        let is_blocking = |task: &&Task| is_in_the_way(task) && task.server() == Some(server.id);
        self.tasks_on(server.id)
            .find(is_blocking)
            .map_or(Ok(()), |task| Err(server_busy_error(server, task)))
    }

    /// Makes the task that these events start wait up to `seconds` for a moment without a call
    /// before it stops the server.
    pub(crate) fn with_wait_for_idle(&self, mut events: Vec<Event>, seconds: u32) -> Vec<Event> {
        let task = self.new_task_id();
        let as_compute_event = |event: &Event| {
            if let Event::Compute(event) = event {
                Some((**event).clone())
            } else {
                None
            }
        };
        let steps = events
            .iter()
            .filter_map(as_compute_event)
            .find_map(|event| {
                let ComputeEvent::TaskStarted(started) = event else {
                    return None;
                };
                Some(self.inventory.current_steps(
                    &started.work,
                    &started.at,
                    started.subject.map(|subject| subject.id),
                ))
            });
        let Some(mut steps) = steps else {
            return events;
        };
        if let Some(stop) = steps.iter().position(|step| *step == Step::Stop) {
            steps.insert(stop, Step::AwaitIdle);
            events.retain(|event| {
                !matches!(as_compute_event(event), Some(ComputeEvent::TaskPlanned(_)))
            });
            events.push(
                TaskPlanned {
                    task,
                    steps,
                    cause: None,
                }
                .into(),
            );
        }
        events.push(TaskDeadlineSet { task, seconds }.into());
        events
    }

    pub(crate) fn host_inactive_problem(&self, host: HostId) -> Problem {
        Problem::new(
            ProblemCode::HostInactive,
            format!("host {} does not answer", self.host_name(host)),
        )
    }

    /// Continues a takeover from its recovery point, without the last changes. The source's volume
    /// is then left behind.
    pub(crate) fn skip_last_changes(&self, task: &Task) -> Option<Vec<Event>> {
        if !task.sends_last_changes() || task.has_sent_last_changes() {
            return None;
        }
        let is_kept = |step: &Step| {
            task.result_of(*step).is_some() || !matches!(step, Step::LastSnapshot | Step::LastSend)
        };
        let steps = task.steps().iter().copied().filter(is_kept).collect();
        let mut events = vec![
            TaskPlanned {
                task: task.id,
                steps,
                cause: None,
            }
            .into(),
        ];
        if task.is_sending_last_changes() {
            events.extend(self.mark_for_removal(Some(task.id), last_snapshots_of(task)));
        }
        Some(events)
    }

    /// The id of the task that starts in this log entry. An entry starts at most one task.
    pub(crate) fn new_task_id(&self) -> TaskId {
        TaskId::new(self.unique_bytes(b"job"))
    }

    /// The event that starts a task. A log entry can start only one, since the task's id derives
    /// from the entry.
    pub(crate) fn task_started_event(
        &self,
        subject: Option<Subject>,
        at: PoolRef,
        work: TaskKind,
    ) -> TaskStarted {
        TaskStarted {
            task: self.new_task_id(),
            subject,
            at,
            work,
            by: self.actor(),
        }
    }

    /// The events that start a requested task and, if needed, list its steps. Refuses if too many
    /// tasks are running.
    pub(crate) fn start_task(
        &self,
        subject: Option<Subject>,
        at: PoolRef,
        work: TaskKind,
    ) -> Decided {
        let server = subject.as_ref().map(|subject| subject.id);
        let steps = self.inventory.current_steps(&work, &at, server);
        self.start_task_with_steps(subject, at, work, steps)
    }

    /// Like [`Self::start_task`], for a task whose steps depend on another subject.
    pub(crate) fn start_task_with_steps(
        &self,
        subject: Option<Subject>,
        at: PoolRef,
        work: TaskKind,
        steps: Vec<Step>,
    ) -> Decided {
        if self.inventory.open.len() >= MAX_OPEN_TASKS {
            return Err(Refused::Full("tasks at work", MAX_OPEN_TASKS));
        }
        self.require_share_of_tasks(subject.as_ref())?;
        let charged = self.task_charged_event(&work);
        let started = self.task_started_event(subject, at, work);
        let planned = task_planned_event(&started, steps);
        Ok([started.into()]
            .into_iter()
            .chain(planned)
            .chain(charged)
            .collect())
    }
}

pub(crate) fn server_busy_error(server: &Server, task: &Task) -> Refused {
    let name = &server.profile.name;
    let work = task.work.name();
    let id = task.id.to_string();
    let id = id.get(..8).unwrap_or_default();
    Refused::conflict(
        "vps_busy",
        RefusalText::advised(
            format!("{name} is busy with the task {id} ({work})"),
            "wait for it, or see `palisade tasks`",
        ),
    )
}

pub(crate) const fn is_transient(code: ProblemCode) -> bool {
    use ProblemCode::{CopyTimeout, CorruptStream, EnginesUnreachable, TargetUnreachable};
    matches!(
        code,
        EnginesUnreachable | TargetUnreachable | CopyTimeout | CorruptStream
    )
}
