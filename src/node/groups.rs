//! Proposes decisions in groups. A group costs every host one message, one sync and several thread
//! switches, however many entries it has.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Node, Now, Output};

/// The maximum number of decisions that are held for the next group. More are proposed at once.
const MAX_GATHERED: usize = 4_096;
/// The number of uncommitted entries from which a leader counts as busy and gathers decisions into
/// groups. Below it, commands never wait for each other.
const BUSY_UNCOMMITTED_ENTRIES: usize = 4;
/// The longest time between two groups of a busy leader, so that distant hosts get the next group
/// while the last one is under way.
const MAX_GATHER_TIME: Duration = Duration::from_millis(10);

impl Node {
    /// Hands all pending decisions to consensus at once. They are held back while earlier entries
    /// are still being written, since the writer would not take them sooner, and while a busy
    /// leader gathers a group.
    pub(super) fn propose_decided(&mut self, now: Now, outputs: &mut Vec<Output>) {
        let must_wait = self.core.is_writing() || self.batch_deadline(now).is_some();
        if !must_wait || self.decided.len() >= MAX_GATHERED {
            self.propose_all(now, outputs);
        }
    }

    /// The monotonic time at which a busy leader stops waiting for its last group to commit; `None`
    /// if it does not wait. The shell must run an iteration at that time, but need not run one
    /// earlier for new commands.
    pub fn batch_deadline(&self, now: Now) -> Option<Duration> {
        let until = self.proposed_at + MAX_GATHER_TIME;
        let mut uncommitted = self
            .in_flight
            .range(self.unfolded.unwrap_or(self.applied).next()..);
        (now.monotonic < until && uncommitted.nth(BUSY_UNCOMMITTED_ENTRIES - 1).is_some())
            .then_some(until)
    }
}

/// Drops a message that only announces a commit index, if the next message to the same host carries
/// that index too.
pub(super) fn drop_redundant_commits(outputs: &mut Vec<Output>) {
    let mut last_to = BTreeMap::new();
    let mut covered = Vec::new();
    for (index, output) in outputs.iter().enumerate() {
        if let Output::Send { to, message } = output
            && let Some((earlier_index, earlier)) = last_to.insert(*to, (index, message))
            && message.supersedes(earlier)
        {
            covered.push(earlier_index);
        }
    }
    covered.sort_unstable();
    for index in covered.into_iter().rev() {
        outputs.remove(index);
    }
}
