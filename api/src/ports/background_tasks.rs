//! Background tasks of a host, as monitoring sees them.

use log_format::time::Timestamp;
use projections::alerts::FailingBackgroundTask;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunsOn {
    EveryHost,
    LeaderOnly,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackgroundTaskActivity {
    Runs,
    /// The task waits for a new log entry or for its next scheduled run.
    Waits,
    /// The task runs only on the leader, and another host leads.
    StandsBy,
}

/// The status of one background task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackgroundTaskView {
    pub name: &'static str,
    pub runs_on: RunsOn,
    pub activity: BackgroundTaskActivity,
    /// The number of runs since the host's start.
    pub runs: u64,
    /// When the last run ended.
    pub last_run: Option<Timestamp>,
    /// What went wrong in the last run.
    pub problem: Option<String>,
    /// A description of the remaining work, if it takes long.
    pub progress: Option<String>,
}

impl BackgroundTaskView {
    /// A task that has not run yet.
    pub fn new(name: &'static str, runs_on: RunsOn) -> Self {
        let activity = BackgroundTaskActivity::Waits;
        Self {
            name,
            runs_on,
            activity,
            runs: 0,
            last_run: None,
            problem: None,
            progress: None,
        }
    }

    /// Records that a run has ended.
    pub fn end_run(&mut self, at: Timestamp, problem: Option<String>) {
        self.activity = BackgroundTaskActivity::Waits;
        self.runs = self.runs.saturating_add(1);
        self.last_run = Some(at);
        self.problem = problem;
    }
}

impl BackgroundTaskView {
    /// The failing tasks among these, in the form that the alerts need.
    pub fn failing<'a>(
        background_tasks: impl IntoIterator<Item = &'a Self>,
    ) -> Vec<FailingBackgroundTask> {
        let failing = |task: &Self| {
            Some(FailingBackgroundTask {
                name: task.name,
                problem: task.problem.clone()?,
            })
        };
        background_tasks.into_iter().filter_map(failing).collect()
    }
}
