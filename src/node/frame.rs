//! Replaces the served projections with rebuilt ones (blue/green). A background thread rebuilds
//! them, and hands them over when they have nearly caught up. The node folds the last few entries
//! and returns the old projections. The slow work of folding and hashing thus happens off the
//! node's thread.

use log_format::ids::LogIndex;
use projections::model::ReadModels;

use super::apply::READ_BYTES;
use super::state::foldable;
use super::{HaltReason, Node, Output, Ticket};

/// The maximum number of entries that the node folds itself before it takes projections over. That
/// takes a millisecond for ordinary entries, and half a second for the largest. Projections that
/// lag more are returned to catch up.
const MAX_LAG_ENTRIES: u64 = 512;

/// The result of offering rebuilt projections.
#[derive(Debug)]
pub enum Handover {
    /// The rebuilt projections are served from this entry on.
    Taken {
        index: LogIndex,
        /// The projections that were served before, at the same entry.
        old: Box<ReadModels>,
    },
    /// The rebuilt projections lag too much. The caller must fold them at least up to `applied`.
    TooFarBehind {
        applied: LogIndex,
        /// The offered projections, which are returned.
        green: Box<ReadModels>,
    },
}

impl Node {
    /// Reports the progress of each projection. This takes as long as hashing the states.
    pub(super) fn report_progress(&self, ticket: Ticket, outputs: &mut Vec<Output>) {
        let progress = self.state.read().progress();
        outputs.push(Output::Progress { ticket, progress });
    }

    /// Serves these projections from now on, if they have nearly caught up.
    pub(super) fn swap_in_rebuilt(
        &mut self,
        mut rebuilt: Box<ReadModels>,
        outputs: &mut Vec<Output>,
    ) {
        let applied = self.applied;
        let lag = applied.get().checked_sub(rebuilt.applied().get());
        if lag.is_none_or(|entries| entries > MAX_LAG_ENTRIES) {
            return outputs.push(Output::Handover(Handover::TooFarBehind {
                applied,
                green: rebuilt,
            }));
        }
        if let Err(reason) = self.fold_rest(&mut rebuilt) {
            return self.halt(reason, outputs);
        }
        std::mem::swap(&mut *self.state.write(), &mut *rebuilt);
        // A leader must decide against the model that it serves from now on.
        self.is_speculation_stale |= self.speculation.is_some();
        outputs.push(Output::Handover(Handover::Taken {
            index: applied,
            old: rebuilt,
        }));
    }

    fn fold_rest(&mut self, rebuilt: &mut ReadModels) -> Result<(), HaltReason> {
        let mut from = rebuilt.applied().next();
        while from <= self.applied {
            let entries = self
                .core
                .entries(from, self.applied.next(), READ_BYTES)
                .map_err(|source| HaltReason::Unreadable { from, source })?;
            for entry in entries {
                let index = entry.index;
                if let Some(envelope) = foldable(&entry)? {
                    rebuilt.evolve(index, &envelope);
                }
                from = index.next();
            }
        }
        Ok(())
    }
}
