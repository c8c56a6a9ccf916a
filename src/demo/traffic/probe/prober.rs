//! Sends the numbered probes, and records when each was sent.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell reads the clock and waits for the next number's turn"
)]

use std::io;
use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use super::super::clock;
use super::super::stop::Stop;
use super::report::SentTimes;
use super::{ProbeNumber, RunId, datagram};

/// The maximum number of numbers per target: five minutes at the default pace, 12 MB of times for
/// each target.
pub const MAX_PROBES: u32 = 1_500_000;
/// The default pace, the resolution of the measurement.
pub const PACE: Duration = Duration::from_micros(200);
/// A sender that was delayed for longer than this does not catch up, because a burst would be
/// dropped at the sink.
const MAX_CATCH_UP: Duration = Duration::from_millis(10);

/// What to probe.
#[derive(Debug, Clone)]
pub struct ProberOptions {
    /// Distinguishes this prober's numbers from another's.
    pub run: RunId,
    /// Where the datagrams come from: the attacker's address, and a port of its own.
    pub source: SocketAddr,
    /// The sinks.
    pub targets: Vec<SocketAddr>,
    /// The interval between two probes.
    pub pace: Duration,
    /// The maximum number of probes for each target; capped at [`MAX_PROBES`].
    pub numbers: u32,
}

/// Why probing ended early.
#[derive(Debug, thiserror::Error)]
pub enum ProberError {
    /// The source address cannot be used.
    #[error("send probes from {0}")]
    Bind(SocketAddr, #[source] io::Error),
}

/// Sends numbers to all targets until stopped, and returns when each was sent.
///
/// A number that the own kernel refuses counts as sent: it will be seen as dropped, which it was.
///
/// # Errors
/// When the source address cannot be used.
pub fn run(options: &ProberOptions, stop: &Stop) -> Result<Vec<SentTimes>, ProberError> {
    let socket = clock::bind_udp(options.source)
        .map_err(|error| ProberError::Bind(options.source, error))?;
    let source = socket
        .local_addr()
        .map_err(|error| ProberError::Bind(options.source, error))?;
    let mut sent: Vec<SentTimes> = options
        .targets
        .iter()
        .map(|target| SentTimes::new(options.run, *target))
        .collect();
    let mut next_send = Instant::now();
    for number in (0..options.numbers.min(MAX_PROBES)).map(ProbeNumber) {
        // One more number is sent after the stop, and so meets every block that the caller has
        // waited for.
        let is_last = stop.is_requested();
        for times in &mut sent {
            let text = datagram(options.run, number, source, times.target);
            times.at.push(clock::now());
            // A number that the local kernel refuses correctly counts as dropped.
            let _ = socket.send_to(text.as_bytes(), times.target);
        }
        if is_last {
            break;
        }
        next_send = wait_until(next_send + options.pace);
    }
    Ok(sent)
}

fn wait_until(next_send: Instant) -> Instant {
    let now = Instant::now();
    match next_send.checked_duration_since(now) {
        Some(early) => {
            thread::sleep(early);
            next_send
        }
        None if now.duration_since(next_send) < MAX_CATCH_UP => next_send,
        None => now,
    }
}
