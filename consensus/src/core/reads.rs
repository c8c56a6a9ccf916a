//! Linearizable reads on their way to the leader and back. Raft 0.7 drops some of them silently, so
//! each batch has a deadline in ticks.

use std::collections::BTreeMap;

use log_format::ids::HostId;

use super::io::Ticket;

/// Maximum number of batches. An iteration of the driver starts at most one, which lasts at most
/// one election timeout.
const MAX_BATCHES: usize = 1_024;

pub(super) struct Reads {
    /// Distinguishes batches of different hosts and of different starts of one host. The index for
    /// an earlier start's batch would be too old.
    prefix: [u8; 16],
    next: u64,
    waiting: BTreeMap<u64, Batch>,
}

struct Batch {
    tickets: Vec<Ticket>,
    ticks_left: usize,
}

impl Reads {
    /// Creates an empty set of reads. `session` must differ between any two starts of `host`.
    pub(super) fn new(host: HostId, session: u64) -> Self {
        let mut prefix = [0; 16];
        let (low, high) = prefix.split_at_mut(8);
        low.copy_from_slice(&host.get().to_be_bytes());
        high.copy_from_slice(&session.to_be_bytes());
        Self {
            prefix,
            next: 0,
            waiting: BTreeMap::new(),
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.waiting.len() >= MAX_BATCHES
    }

    /// The id of the next batch, which raft calls its context and returns with the answer.
    pub(super) fn next_context(&self) -> Vec<u8> {
        [self.prefix.as_slice(), &self.next.to_be_bytes()].concat()
    }

    /// Records the batch that was sent with [`Self::next_context`].
    pub(super) fn record_sent(&mut self, tickets: Vec<Ticket>, ticks_left: usize) {
        self.waiting.insert(
            self.next,
            Batch {
                tickets,
                ticks_left,
            },
        );
        self.next += 1;
    }

    /// The tickets of the batch with this context; empty if it is not ours or has expired.
    pub(super) fn take_answered(&mut self, context: &[u8]) -> Vec<Ticket> {
        context
            .strip_prefix(&self.prefix)
            .and_then(|rest| rest.try_into().ok())
            .and_then(|number| self.waiting.remove(&u64::from_be_bytes(number)))
            .map(|batch| batch.tickets)
            .unwrap_or_default()
    }

    /// Counts one tick. Returns the tickets that have expired.
    pub(super) fn tick(&mut self) -> Vec<Ticket> {
        for batch in self.waiting.values_mut() {
            batch.ticks_left = batch.ticks_left.saturating_sub(1);
        }
        self.waiting
            .extract_if(.., |_, batch| batch.ticks_left == 0)
            .flat_map(|(_, batch)| batch.tickets)
            .collect()
    }

    /// Drops all pending reads and returns their tickets.
    pub(super) fn drop_all(&mut self) -> Vec<Ticket> {
        std::mem::take(&mut self.waiting)
            .into_values()
            .flat_map(|batch| batch.tickets)
            .collect()
    }
}
