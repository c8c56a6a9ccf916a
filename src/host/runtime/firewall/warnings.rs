//! Hosts warn each other of provisional blocks in datagrams, so that all of them drop an attacker
//! before the log has decided.
//!
//! A decision of the log needs several messages in a row, and TCP repeats a lost one after 200 ms
//! at the earliest. A warning has the effect of a verdict of the host's own sensor: a provisional
//! block, which yields to every exemption and ends by itself. If the log decides against it,
//! nothing remains.

use std::time::Duration;

use consensus::rt::transport::{PeerSender, TakeDatagrams};
use log_format::ids::HostId;
use node::wire::{Warning, decode_warnings, encode_warnings};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use super::commands::FirewallHandle;

/// The maximum number of queued warnings. Sources of further ones are blocked when the log decides.
const MAX_WAITING: usize = 1_024;
/// The delays after the verdict at which a warning is sent. Even if a fifth of the datagrams are
/// lost, only one of 600 warnings does not arrive.
const SEND_DELAYS: [Duration; 4] = [
    Duration::ZERO,
    Duration::from_millis(4),
    Duration::from_millis(12),
    Duration::from_millis(30),
];
/// The maximum number of warnings in one datagram. Each takes at most 30 bytes.
const MAX_PER_DATAGRAM: usize = 32;
/// The maximum duration of a block that another host's warning causes. The log decides earlier.
/// Without a quorum, a host relies on its own sensors.
const LONGEST_BLOCK: Duration = Duration::from_secs(60);

/// Sends warnings to the other hosts.
#[derive(Clone)]
pub(crate) struct Warnings(mpsc::Sender<Warning>);

impl Warnings {
    /// Starts the Tokio task that sends the warnings.
    pub(crate) fn start(tokio: &Runtime, peers: PeerSender) -> Self {
        let (sender, warnings) = mpsc::channel(MAX_WAITING);
        tokio.spawn(send(warnings, peers));
        Self(sender)
    }

    /// Queues a warning; never waits.
    pub(crate) fn send(&self, warning: Warning) {
        let _ = self.0.try_send(warning); // The log's decision follows.
    }
}

async fn send(mut warnings: mpsc::Receiver<Warning>, peers: PeerSender) {
    let mut pending = PendingWarnings::default();
    loop {
        let next = pending.next_due_at();
        tokio::select! {
            warning = warnings.recv() => match warning {
                Some(warning) => pending.add(warning, Instant::now()),
                None => return,
            },
            () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {}
        }
        while let Ok(warning) = warnings.try_recv() {
            pending.add(warning, Instant::now());
        }
        for batch in pending.take_due(Instant::now()).chunks(MAX_PER_DATAGRAM) {
            peers.broadcast(&encode_warnings(batch));
        }
    }
}

/// Warnings to send, each with the time of its verdict and how often it was sent.
#[derive(Default)]
struct PendingWarnings(Vec<(Warning, Instant, usize)>);

impl PendingWarnings {
    fn add(&mut self, warning: Warning, now: Instant) {
        if self.0.len() < MAX_WAITING {
            self.0.push((warning, now, 0));
        }
    }

    fn next_due_at(&self) -> Option<Instant> {
        let due = |(_, at, times_sent): &(Warning, Instant, usize)| {
            SEND_DELAYS.get(*times_sent).map(|delay| *at + *delay)
        };
        self.0.iter().filter_map(due).min()
    }

    fn take_due(&mut self, now: Instant) -> Vec<Warning> {
        let mut due = Vec::new();
        self.0.retain_mut(|(warning, at, times_sent)| {
            if SEND_DELAYS
                .get(*times_sent)
                .is_some_and(|delay| *at + *delay <= now)
            {
                due.push(*warning);
                *times_sent += 1;
            }
            *times_sent < SEND_DELAYS.len()
        });
        due
    }
}

/// Blocks sources that other hosts warn of.
pub(crate) struct WarningReceiver(pub(crate) FirewallHandle);

impl TakeDatagrams for WarningReceiver {
    fn take(&self, from: HostId, payload: &[u8]) {
        for warning in decode_warnings(payload) {
            let (address, port) = warning.source;
            tracing::debug!(%from, %address, port, "warned by another host");
            self.0.block_provisionally(
                Warning {
                    lasts: warning.lasts.min(LONGEST_BLOCK),
                    ..warning
                },
                None,
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use log_format::event::Sanction;

    use super::*;

    #[test]
    fn a_warning_is_sent_four_times_and_forgotten() {
        let warning = Warning {
            source: ([192, 0, 2, 1].into(), None),
            sanction: Sanction::Block,
            lasts: Duration::from_secs(9),
        };
        let mut waiting = PendingWarnings::default();
        let start = Instant::now();
        waiting.add(warning, start);
        for after in SEND_DELAYS {
            assert_eq!(waiting.next_due_at(), Some(start + after));
            assert_eq!(waiting.take_due(start + after), [warning]);
            assert_eq!(waiting.take_due(start + after), []);
        }
        assert_eq!(waiting.next_due_at(), None);
        for _ in 0..2 * MAX_WAITING {
            waiting.add(warning, start);
        }
        assert_eq!(waiting.take_due(start).len(), MAX_WAITING);
    }
}
