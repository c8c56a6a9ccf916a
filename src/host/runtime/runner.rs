//! Runs the background tasks, each of which follows the log or a timer.
//!
//! To add one, implement [`BackgroundTask`] in a file of its own, mostly below `background_tasks/`,
//! and start it in `start.rs`. `GET /api/v1/tasks` shows how each of them is doing.

use std::sync::{Arc, LazyLock, PoisonError};
use std::time::Duration;

use api::ports::{BackgroundTaskActivity, BackgroundTaskView, RunsOn};
use log_format::ids::LogIndex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::handle::HostHandle;

/// How often a task for the leader checks whether this host leads.
const LEADER_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Waits of a second or more end at multiples of this, so that an idle host wakes once for many
/// tasks. Waking up costs more than most runs of a task.
const WAKEUP_GRID: Duration = Duration::from_millis(100);
static GRID_START: LazyLock<Instant> = LazyLock::new(Instant::now);

/// When a task runs again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    /// Once the log has advanced.
    OnLog,
    /// After this time.
    After(Duration),
    /// Once the log has advanced or after this time, whichever comes first.
    OnLogOrAfter(Duration),
}

impl Next {
    fn timeout(self) -> Option<Duration> {
        match self {
            Self::OnLog => None,
            Self::After(after) | Self::OnLogOrAfter(after) => Some(after),
        }
    }

    /// Waits until the next run is due. A new log entry ends the wait only after the pause.
    async fn wait(self, pause: Duration, applied: &mut watch::Receiver<LogIndex>) {
        let now = Instant::now();
        let advanced = async {
            // The sender lives as long as the host.
            if matches!(self, Self::After(_)) || applied.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
            if now.elapsed() < pause {
                sleep_until(now + pause).await;
            }
        };
        match self.timeout() {
            Some(after) => drop(timeout_at(end_of_wait(*GRID_START, now, after), advanced).await),
            None => advanced.await,
        }
    }
}

fn end_of_wait(grid_start: Instant, now: Instant, after: Duration) -> Instant {
    // Limit the wait, since some tasks pass a duration that would overflow the clock.
    let end = now + after.min(Duration::from_hours(24 * 365));
    if after < Duration::from_secs(1) {
        return end;
    }
    let beyond_grid = end.duration_since(grid_start).as_nanos() % WAKEUP_GRID.as_nanos();
    end + (WAKEUP_GRID - Duration::from_nanos_u128(beyond_grid))
}

/// How a run of a task ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct BackgroundTaskOutcome {
    next: Next,
    problem: Option<String>,
    progress: Option<String>,
}

impl BackgroundTaskOutcome {
    /// Everything that was due is done.
    pub(crate) fn ok(next: Next) -> Self {
        Self {
            next,
            problem: None,
            progress: None,
        }
    }

    /// The run has failed. `problem` is shown to users.
    pub(crate) fn failed(next: Next, problem: String) -> Self {
        Self {
            next,
            problem: Some(problem),
            progress: None,
        }
    }

    /// Adds a description of long work that is still in progress.
    pub(crate) fn with_progress(self, progress: Option<String>) -> Self {
        Self { progress, ..self }
    }
}

/// Work that a host repeats when the log advances or a timer expires.
pub(crate) trait BackgroundTask: Send + 'static {
    /// The task's name in the API.
    const NAME: &'static str;
    const RUNS_ON: RunsOn = RunsOn::EveryHost;
    /// The shortest pause between two runs: under attack the log advances thousands of times a
    /// second.
    const PAUSE: Duration = Duration::from_secs(1);

    /// Does what is due, and says when to run again.
    fn run_once(&mut self) -> impl Future<Output = BackgroundTaskOutcome> + Send;
}

/// Runs a task for as long as the process runs.
pub(crate) async fn run<T: BackgroundTask>(mut task: T, host: Arc<HostHandle>) {
    let mut applied = host.state.applied.subscribe();
    let update_status = |change: &dyn Fn(&mut BackgroundTaskView)| {
        let mut background_tasks = host
            .state
            .background_tasks
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        change(
            background_tasks
                .entry(T::NAME)
                .or_insert_with(|| BackgroundTaskView::new(T::NAME, T::RUNS_ON)),
        );
    };
    loop {
        applied.mark_unchanged();
        let next = if T::RUNS_ON == RunsOn::LeaderOnly && !host.is_leader() {
            update_status(&|view| view.activity = BackgroundTaskActivity::StandsBy);
            Next::After(LEADER_POLL_INTERVAL)
        } else {
            update_status(&|view| view.activity = BackgroundTaskActivity::Runs);
            let BackgroundTaskOutcome {
                next,
                problem,
                progress,
            } = task.run_once().await;
            let ended = host.clocks.now().wall;
            update_status(&|view| {
                view.end_run(ended, problem.clone());
                view.progress.clone_from(&progress);
            });
            next
        };
        next.wait(T::PAUSE, &mut applied).await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_task_runs_again_when_the_log_advances_or_its_time_is_over() {
        let log = watch::Sender::new(LogIndex::new(1));
        let mut applied = log.subscribe();
        let mut is_over = |next: Next| {
            next.wait(Duration::ZERO, &mut applied)
                .now_or_never()
                .is_some()
        };
        let hour = Duration::from_secs(3_600);
        for next in [Next::OnLog, Next::After(hour), Next::OnLogOrAfter(hour)] {
            assert!(!is_over(next), "{next:?}");
        }
        log.send_replace(LogIndex::new(2));
        assert!(!is_over(Next::After(hour)), "it follows the timer alone");
        assert!(is_over(Next::OnLogOrAfter(hour)));
        log.send_replace(LogIndex::new(3));
        assert!(is_over(Next::OnLog));
        log.send_replace(LogIndex::new(4));
        assert!(
            Next::OnLog
                .wait(hour, &mut applied)
                .now_or_never()
                .is_none(),
            "it pauses first"
        );
        Next::OnLogOrAfter(Duration::ZERO)
            .wait(hour, &mut applied)
            .await;
    }

    #[test]
    fn long_waits_end_together_and_never_early() {
        let start = Instant::now();
        let end = |now, after| {
            let now = start + Duration::from_millis(now);
            end_of_wait(start, now, Duration::from_millis(after))
                .duration_since(start)
                .as_millis()
        };
        assert_eq!(
            [end(10, 1_000), end(90, 1_000), end(10, 3_900)],
            [1_100, 1_100, 4_000]
        );
        assert_eq!(end(10, 250), 260);
    }
}
