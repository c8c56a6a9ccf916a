//! The present run of a server and the ends of its earlier runs. It does no IO, and its times are
//! those of the boot clock.

use std::time::Duration;

use engine_protocol::{ExitCause, Gauges, RunExit, ServerLiveness};
use log_format::event::EngineKind;
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use crate::process::millis;

const MAX_ENDINGS: usize = 10;
/// A reboot from inside counts as an ending if it follows another one within this time.
const REBOOT_LOOP_WINDOW: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct History {
    pub(super) run: Option<Run>,
    endings: Vec<PastRun>,
    ending_count: u32,
    last_output: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Run {
    pub(super) engine: EngineKind,
    /// The PID and the start time of the container's first process, or of QEMU.
    pub(super) process: (u32, Duration),
    pub(super) began: Duration,
    pub(super) is_reboot: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct PastRun {
    began: Duration,
    ended: Duration,
    cause: ExitCause,
}

impl History {
    /// Records an unrequested exit of the current run.
    pub(super) fn record_exit(
        &mut self,
        ended_at: Duration,
        cause: ExitCause,
        last_output: Vec<String>,
    ) {
        let began = self.run.take().map_or(ended_at, |run| run.began);
        self.endings.push(PastRun {
            began,
            ended: ended_at,
            cause,
        });
        self.endings
            .drain(..self.endings.len().saturating_sub(MAX_ENDINGS));
        self.ending_count = self.ending_count.saturating_add(1);
        self.last_output = last_output;
    }

    /// Replaces the current run with `next` after the guest has rebooted.
    pub(super) fn record_reboot(&mut self, next: Run, last_output: Vec<String>) {
        if self
            .run
            .is_some_and(|run| run.is_reboot && next.began < run.began + REBOOT_LOOP_WINDOW)
        {
            self.record_exit(next.began, ExitCause::Reboot, last_output);
        }
        self.run = Some(Run {
            is_reboot: true,
            ..next
        });
    }

    /// The liveness of a server that is not paused; `None` if it has neither a process nor endings.
    pub(super) fn liveness(
        &self,
        server: ServerId,
        has_process: bool,
        now: Duration,
    ) -> Option<ServerLiveness> {
        let ago = |time| millis(now.saturating_sub(time));
        let run_millis = if has_process {
            self.run.map(|run| ago(run.began))
        } else {
            None
        };
        let ending = |past: &PastRun| RunExit {
            ago_millis: ago(past.ended),
            ran_millis: millis(past.ended.saturating_sub(past.began)),
            cause: past.cause,
        };
        (run_millis.is_some() || !self.endings.is_empty()).then(|| ServerLiveness {
            gauges: Gauges::default(),
            pbx: None,
            memory_kills: None,
            server,
            run_millis,
            pause: None,
            endings: self.endings.iter().map(ending).collect(),
            ending_count: self.ending_count,
            last_output: self.last_output.clone(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(second: u64) -> Run {
        let began = Duration::from_secs(second);
        Run {
            engine: EngineKind::Lxc,
            process: (1, began),
            began,
            is_reboot: false,
        }
    }

    fn liveness(history: &History, second: u64) -> ServerLiveness {
        history
            .liveness(ServerId::default(), true, Duration::from_secs(second))
            .unwrap()
    }

    #[test]
    fn all_endings_are_counted_and_the_last_ten_are_kept() {
        let mut history = History::default();
        assert_eq!(
            history.liveness(ServerId::default(), true, Duration::ZERO),
            None
        );
        for number in 1..=12 {
            history.run = Some(run(number * 10));
            let cause = ExitCause::Exit(number as i32);
            history.record_exit(
                Duration::from_secs(number * 10 + 3),
                cause,
                vec![number.to_string()],
            );
        }
        let report = liveness(&history, 125);
        assert_eq!(
            (report.run_millis, report.ending_count, report.endings.len()),
            (None, 12, 10)
        );
        assert_eq!(report.endings[0].cause, ExitCause::Exit(3));
        assert_eq!(
            report.endings[9],
            RunExit {
                ago_millis: 2_000,
                ran_millis: 3_000,
                cause: ExitCause::Exit(12)
            }
        );
        assert_eq!(report.last_output, ["12"]);
    }

    #[test]
    fn only_a_reboot_soon_after_another_one_is_an_ending() {
        let mut history = History {
            run: Some(run(0)),
            ..History::default()
        };
        let counts = [5, 100, 129, 159].map(|second| {
            history.record_reboot(run(second), Vec::new());
            liveness(&history, second).ending_count
        });
        assert_eq!(counts, [0, 0, 1, 1]);
        assert_eq!(liveness(&history, 160).run_millis, Some(1_000));
    }
}
