//! The budget for ARP and neighbour discovery. A switch with dynamic ARP inspection disables a port
//! that sends more than 15 frames a second, and the guests need some of those.
//!
//! A host has one budget, since several bridges may share a cable. The fence agent outlives the
//! engine service, so each of them has a fixed share.

use std::collections::VecDeque;
use std::time::Duration;

/// The frames per second with which the fence agent probes gateways and servers.
pub const AGENT_SHARE: usize = 6;
/// The frames a second with which the engine service announces and probes addresses.
pub const SERVICE_SHARE: usize = 4;
const WINDOW: Duration = Duration::from_secs(1);

/// The send times of the last second's frames and of the frames that are waiting, oldest first.
#[derive(Debug, Clone, Default)]
pub struct ArpBudget(VecDeque<Duration>);

impl ArpBudget {
    pub const fn new() -> Self {
        Self(VecDeque::new())
    }

    /// Whether one more frame now would stay within `limit` frames in any second.
    pub fn has_room(&self, limit: usize, now: Duration) -> bool {
        self.next_free_at(limit, now) <= now
    }

    /// Reserves budget for a frame, and returns when the frame may be sent.
    pub fn reserve(&mut self, limit: usize, now: Duration) -> Duration {
        let free_at = self.next_free_at(limit, now);
        self.0.retain(|at| now < *at + WINDOW);
        self.0.push_back(free_at);
        free_at
    }

    fn next_free_at(&self, limit: usize, now: Duration) -> Duration {
        let oldest = self.0.iter().rev().nth(limit.saturating_sub(1));
        oldest.map_or(now, |at| now.max(*at + WINDOW))
    }
}
