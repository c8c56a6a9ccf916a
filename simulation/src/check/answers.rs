//! Checks the answers that users got.

use log_format::ids::{CommandId, LogIndex};
use node::Outcome;

use super::ledger::Ledger;
use super::{Checker, Violation, ensure};
use crate::workload::Submission;

/// Requests that were answered as committed.
#[derive(Default)]
pub(super) struct Answers {
    committed: Vec<(CommandId, LogIndex)>,
}

impl Answers {
    pub(super) fn record_answer(&mut self, submission: &Submission, outcome: &Outcome) {
        match outcome {
            Outcome::Committed { index } => self.committed.push((submission.id, *index)),
            // A rejection says nothing about the log. After the other answers, users try again.
            Outcome::Rejected(_) | Outcome::Unknown | Outcome::Busy => {}
        }
    }

    /// Checks that each request is in the log at its position. The ledger checks that every host
    /// has this log.
    pub(super) fn check(&self, ledger: &Ledger) -> Result<(), Violation> {
        for (id, answered_index) in &self.committed {
            let found = ledger.index_of_command(*id);
            ensure(found == Some(*answered_index), Checker::Answers, || {
                format!(
                    "command {id} was answered as committed at {answered_index}; the log has it at {found:?}"
                )
            })?;
        }
        Ok(())
    }
}
