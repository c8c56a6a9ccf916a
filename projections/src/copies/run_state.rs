//! The state of a schedule's run, and the tally of its copies.

use log_format::event::{
    Destination, Limiter, Output, Rate, SkipReason, Step, TaskOutcome, Transfer,
};
use log_format::ids::{CommandId, RunId, ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::inventory::Task;

/// One run of a schedule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    pub id: RunId,
    /// The command that started the run.
    pub command: CommandId,
    /// The scheduled time of the run; `None`: an administrator requested the run.
    pub slot: Option<Timestamp>,
    /// How many earlier run times were missed because the cluster had no leader.
    pub missed: u32,
    /// Why the run was skipped; `None`: it was not.
    pub skip: Option<SkipReason>,
    /// The schedule's destination and bandwidth limit (Mbit/s) when the run started.
    pub settings: (Destination, Option<u32>),
    pub started_at: Timestamp,
    /// The servers that have yet to be copied.
    pub waiting: Vec<ServerId>,
    /// The run's copy tasks, in order. In a large cluster a task may be dropped from the state
    /// before its run is.
    #[serde(rename = "jobs")]
    pub tasks: Vec<TaskId>,
    /// The totals over the run's ended tasks.
    pub tally: Tally,
    /// When the run ended; `None`: it is still running.
    pub ended_at: Option<Timestamp>,
}

/// The totals over the ended copy tasks of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Tally {
    pub completed: usize,
    pub failed: usize,
    pub cancelled: usize,
    /// The number of tasks whose copy failed its first restore test.
    #[serde(rename = "failed_checks")]
    pub failed_restore_tests: usize,
    /// The sum of all the tasks' transfers, with the bottleneck of the largest transfer.
    pub rate: Option<Rate>,
    largest: u64,
    /// The number of servers that were copied without a task.
    pub routine: usize,
    /// The size of the tasks' backups in a repository, and of the copies without a task.
    pub uploaded_bytes: u64,
}

/// The progress or outcome of a schedule's run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunState {
    /// The run is still copying servers.
    Running,
    /// Every server was copied.
    Completed,
    /// Only some servers were copied, or a copy failed its restore test.
    CompletedWithErrors,
    /// No server was copied, and at least one copy failed.
    Failed,
    /// The run's tasks were cancelled.
    Cancelled,
    Skipped,
}

impl Tally {
    pub(crate) fn add(&mut self, task: &Task, ending: &TaskOutcome) {
        if let Some(Output::Uploaded(bytes)) = task.output_of(Step::Upload) {
            self.uploaded_bytes = self.uploaded_bytes.saturating_add(*bytes);
        }
        match ending {
            TaskOutcome::Completed => self.completed += 1,
            TaskOutcome::Failed(_) => self.failed += 1,
            TaskOutcome::Cancelled(_) => self.cancelled += 1,
        }
        for Transfer { rate, .. } in task.transfers() {
            let zero_rate = Rate {
                bytes: 0,
                millis: 0,
                busy_millis: 0,
                limiter: Limiter::TooLittleData,
            };
            let sum = self.rate.get_or_insert(zero_rate);
            sum.bytes = sum.bytes.saturating_add(rate.bytes);
            sum.millis = sum.millis.saturating_add(rate.millis);
            sum.busy_millis = sum.busy_millis.saturating_add(rate.busy_millis);
            if self.largest <= rate.bytes {
                self.largest = rate.bytes;
                sum.limiter = rate.limiter;
            }
        }
    }

    pub(crate) const fn ended(&self) -> usize {
        self.completed + self.failed + self.cancelled
    }
}

impl RunState {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Completed => "completed",
            Self::CompletedWithErrors => "completed_with_errors",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
            Self::Skipped => "skipped",
        }
    }
}

impl Run {
    /// The run's progress or outcome.
    pub const fn state(&self) -> RunState {
        match self.tally {
            _ if self.skip.is_some() => RunState::Skipped,
            _ if self.ended_at.is_none() => RunState::Running,
            Tally {
                failed: 0,
                cancelled: 0,
                failed_restore_tests: 0,
                ..
            } => RunState::Completed,
            Tally { completed: 1.., .. } | Tally { routine: 1.., .. } => {
                RunState::CompletedWithErrors
            }
            Tally { failed: 1.., .. } => RunState::Failed,
            Tally { .. } => RunState::Cancelled,
        }
    }

    /// Whether none of the run's tasks is in progress.
    pub const fn is_idle(&self) -> bool {
        self.tasks.len() <= self.tally.ended()
    }

    pub(crate) fn end_if_done(&mut self, at: Timestamp) {
        if self.ended_at.is_none() && self.waiting.is_empty() && self.is_idle() {
            self.ended_at = Some(at);
        }
    }
}
