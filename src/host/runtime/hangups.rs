//! Handles SIGHUP, which means either "reload" or "the terminal has closed". A host that was
//! started in a terminal ends when the terminal closes, unless `nohup` started it.

use std::fs::{self, File};

use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

pub(crate) enum Hangup {
    Reload,
    TerminalClosed,
}

pub(crate) struct Hangups {
    signal: Signal,
    ends_with_terminal: bool,
}

impl Hangups {
    /// Catches the signal from now on.
    pub(crate) fn listen(tokio: &Runtime) -> std::io::Result<Self> {
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        let ends_with_terminal = has_terminal() && !is_ignored(&status);
        let _runtime_guard = tokio.enter();
        Ok(Self {
            signal: signal(SignalKind::hangup())?,
            ends_with_terminal,
        })
    }

    pub(crate) async fn next(&mut self) -> Hangup {
        self.signal.recv().await;
        if self.ends_with_terminal && !has_terminal() {
            Hangup::TerminalClosed
        } else {
            Hangup::Reload
        }
    }
}

fn has_terminal() -> bool {
    File::open("/dev/tty").is_ok()
}

/// Whether the process ignores SIGHUP, which is the lowest bit in the mask of ignored signals
/// (proc(5)).
fn is_ignored(status: &str) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok())
        .is_some_and(|mask| mask & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nohup_is_recognised() {
        let masks = [
            "SigIgn:\t0000000000001001\n",
            "SigBlk:\t01\nSigIgn:\t0000000000001000\n",
            "",
        ];
        assert_eq!(masks.map(is_ignored), [true, false, false]);
    }
}
