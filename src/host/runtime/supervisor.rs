//! Reports the host's state to systemd (sd_notify(3)). Without a supervisor it does nothing.

use std::time::Duration;

use engines::supervisor::notify;

/// The minimum time between two progress reports of a start.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// How long a start may go on after its last progress: the unit's `TimeoutStartSec`.
const START_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// Keeps systemd from timing out a start that makes progress. A start that hangs still times out.
#[derive(Default)]
pub(crate) struct Progress {
    next: Duration,
}

impl Progress {
    /// Reports that the start has advanced. `now` is monotonic.
    pub(crate) fn report(&mut self, now: Duration, status: std::fmt::Arguments<'_>) {
        if self.next <= now {
            self.next = now + PROGRESS_INTERVAL;
            notify(&format!(
                "EXTEND_TIMEOUT_USEC={}\nSTATUS={status}",
                START_TIMEOUT.as_micros()
            ));
        }
    }
}

/// Reports what the host is doing, for `systemctl status`.
pub(crate) fn report_status(text: &str) {
    notify(&format!("STATUS={text}"));
}

/// Reports that the start is complete: the kernel enforces the log's blocks, and the sensors run.
pub(crate) fn report_ready(console: &str) {
    notify(&format!("READY=1\nSTATUS=console: {console}"));
}

pub(crate) fn report_stopping() {
    notify("STOPPING=1\nSTATUS=stopping");
}
