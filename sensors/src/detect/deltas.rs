//! Failed authentications on their way to the cluster, which sums them over all hosts.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Strength, Subject};
use crate::table::Fill;

/// How long a failed authentication waits before it is sent, because a sent one cannot be taken
/// back. An honest client with an old nonce succeeds within a round trip after the rejection.
const GRACE: Duration = Duration::from_secs(1);
/// Maximum number of waiting failed authentications. At most half of them may be unproven.
const CAPACITY: usize = 16_384;

/// A rejected password of an unknown source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejection {
    pub(crate) source: IpAddr,
    /// Hash of the message, which is the same for all sensors of a host.
    pub(crate) message: u32,
    pub(crate) strength: Strength,
}

/// Failed authentications that wait to be sent.
#[derive(Default)]
pub(crate) struct PendingRejections {
    waiting: VecDeque<Waiting>,
    dropped: u64,
}

struct Waiting {
    at: Timestamp,
    victim: IpAddr,
    rejection: Rejection,
    is_cleared: bool,
}

impl PendingRejections {
    pub(crate) fn fill(&self) -> Fill {
        Fill {
            held: self.waiting.len(),
            capacity: CAPACITY,
        }
    }

    pub(crate) fn push(&mut self, rejection: Rejection, victim: IpAddr, at: Timestamp) {
        let capacity = if rejection.strength == Strength::Proven {
            CAPACITY
        } else {
            CAPACITY / 2
        };
        if self.waiting.len() < capacity {
            self.waiting.push_back(Waiting {
                at,
                victim,
                rejection,
                is_cleared: false,
            });
        } else {
            self.dropped += 1;
        }
    }

    /// Removes the waiting failed authentications of a source, such as an unblocked one.
    pub(crate) fn forget(&mut self, source: IpAddr) {
        let subject = Subject::of(source);
        for waiting in &mut self.waiting {
            waiting.is_cleared |= Subject::of(waiting.rejection.source) == subject;
        }
    }

    /// The failed authentications that have waited long enough, each with its victim.
    pub(crate) fn drain_due(&mut self, now: Timestamp) -> Vec<(Rejection, IpAddr)> {
        let due = self
            .waiting
            .partition_point(|waiting| now.since(waiting.at) >= GRACE);
        let due = self
            .waiting
            .drain(..due)
            .filter(|waiting| !waiting.is_cleared);
        due.map(|waiting| (waiting.rejection, waiting.victim))
            .collect()
    }

    /// The number of failures that will never be sent.
    pub(crate) const fn dropped(&self) -> u64 {
        self.dropped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(deltas: &mut PendingRejections, last: u8, strength: Strength) {
        let rejection = Rejection {
            source: IpAddr::from([192, 0, 2, last]),
            message: 1,
            strength,
        };
        deltas.push(
            rejection,
            IpAddr::from([198, 51, 100, 1]),
            Timestamp::from_seconds(10),
        );
    }

    #[test]
    fn auth_failures_are_sent_once_after_the_grace_time_unless_they_are_forgotten() {
        let mut deltas = PendingRejections::default();
        for last in 1..=3 {
            push(&mut deltas, last, Strength::Proven);
        }
        deltas.forget(IpAddr::from([192, 0, 2, 2]));
        assert_eq!(
            [10, 11, 12].map(|second| deltas.drain_due(Timestamp::from_seconds(second)).len()),
            [0, 2, 0]
        );
    }

    #[test]
    fn unproven_auth_failures_leave_room_for_proven_ones() {
        let mut deltas = PendingRejections::default();
        for _ in 0..CAPACITY {
            push(&mut deltas, 1, Strength::Unproven);
        }
        push(&mut deltas, 1, Strength::Proven);
        assert_eq!(
            (deltas.dropped(), deltas.fill().held),
            (CAPACITY as u64 / 2, CAPACITY / 2 + 1)
        );
    }
}
