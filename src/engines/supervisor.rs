//! Notifies systemd (sd_notify(3)), for the engine service and for a host. Without a supervisor it
//! does nothing.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

/// The variables that systemd sets for a unit's main process. No child may inherit them.
pub const VARIABLES: [&str; 3] = ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"];
/// How many keep-alive pings are sent within the unit's `WatchdogSec`.
const PINGS_PER_LIMIT: u32 = 4;

/// The process is starting or stopping, which may take long, so no progress is required.
const DISARMED: u8 = 0;
/// The main loop has completed an iteration since the last ping.
const PROGRESSED: u8 = 1;
const STALLED: u8 = 2;

/// Feeds systemd's watchdog while the main loop makes progress, and before its first iteration. A
/// thread does that, so that a supervisor which is slow to read never holds up the loop.
///
/// ```text
/// DISARMED ──beat──> PROGRESSED ──ping──> STALLED (no further ping)
///    ^                   ^───────beat────────┘
///    └──disarm── any state
/// ```
#[derive(Debug, Default)]
pub struct WatchdogFeeder(Arc<AtomicU8>);

impl WatchdogFeeder {
    /// Starts the thread, if systemd watches this process. The thread ends when the feeder is
    /// dropped.
    pub fn start() -> io::Result<Self> {
        let watchdog_feeder = Self::default();
        let [limit, pid] = ["WATCHDOG_USEC", "WATCHDOG_PID"].map(|name| std::env::var(name).ok());
        if let Some(interval) = ping_interval(limit.as_deref(), pid.as_deref(), std::process::id())
        {
            let state = Arc::downgrade(&watchdog_feeder.0);
            thread::Builder::new()
                .name("pulse".to_owned())
                .spawn(move || feed(&state, interval))?;
        }
        Ok(watchdog_feeder)
    }

    /// Records an iteration of the main loop. From now on the loop has to keep making progress.
    pub fn beat(&self) {
        self.0.store(PROGRESSED, Ordering::Relaxed);
    }

    /// Records that the main loop has ended normally. From then on the unit's `TimeoutStopSec`
    /// applies.
    pub fn disarm(&self) {
        self.0.store(DISARMED, Ordering::Relaxed);
    }
}

fn feed(state: &Weak<AtomicU8>, interval: Duration) {
    while let Some(is_alive) = state.upgrade().map(|state| take_progress(&state)) {
        if is_alive {
            notify("WATCHDOG=1");
        }
        thread::sleep(interval);
    }
}

fn take_progress(state: &AtomicU8) -> bool {
    state.compare_exchange(PROGRESSED, STALLED, Ordering::Relaxed, Ordering::Relaxed)
        != Err(STALLED)
}

/// The time between two pings; `None` if this process is not the watched one.
fn ping_interval(limit: Option<&str>, watched_pid: Option<&str>, own_pid: u32) -> Option<Duration> {
    let limit = limit?
        .parse()
        .ok()
        .filter(|micros| *micros > 0)
        .map(Duration::from_micros)?;
    watched_pid
        .is_none_or(|watched_pid| watched_pid.parse() == Ok(own_pid))
        .then(|| limit / PINGS_PER_LIMIT)
}

/// Sends lines of `NAME=VALUE` to systemd.
pub fn notify(state: &str) {
    let Some(name) = std::env::var_os("NOTIFY_SOCKET") else {
        return;
    };
    let send = || -> io::Result<usize> {
        let address = match name.as_bytes().strip_prefix(b"@") {
            Some(name) => SocketAddr::from_abstract_name(name)?,
            None => SocketAddr::from_pathname(&name)?,
        };
        UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &address)
    };
    if let Err(error) = send() {
        tracing::warn!(%error, "cannot notify the service manager at NOTIFY_SOCKET");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_sign_of_life_needs_a_turn_except_in_a_start_and_a_stop() {
        let watchdog_feeder = WatchdogFeeder::default();
        let next_two_pings = || [(); 2].map(|()| take_progress(&watchdog_feeder.0));
        assert_eq!(next_two_pings(), [true, true]);
        for _ in 0..2 {
            watchdog_feeder.beat();
            assert_eq!(next_two_pings(), [true, false]);
        }
        watchdog_feeder.disarm();
        assert_eq!(next_two_pings(), [true, true]);
    }

    #[test]
    fn only_the_watched_process_gives_signs() {
        for watched in [None, Some("7")] {
            assert_eq!(
                ping_interval(Some("20000000"), watched, 7),
                Some(Duration::from_secs(5))
            );
        }
        assert_eq!(ping_interval(Some("20000000"), Some("8"), 7), None);
        assert_eq!(
            [None, Some("0"), Some("soon")].map(|limit| ping_interval(limit, None, 7)),
            [None; 3]
        );
    }
}
