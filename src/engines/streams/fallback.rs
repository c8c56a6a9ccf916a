//! The fallback from a failed incremental stream to a full one: when it applies, and its messages.

use engine_protocol::FallbackSentence;
use log_format::event::{Problem, ProblemCode};

use crate::context::CANCELLED;
use crate::stores::REFUSED;

/// The start of a target's error text when its transfer was cancelled.
pub(super) const CANCELLED_BY_TARGET: &str = "the target gave the transfer up";
/// The maximum number of characters of a store's error in the reason for a full copy.
const MAX_REASON: usize = 300;

/// Whether a store has failed on this particular stream, so that a full stream may work. That is
/// not so if the pool has no space, the connection was lost, the transfer was cancelled, or bytes
/// were corrupted in transit.
///
/// Hosts of earlier versions report some of these with the same code, so the text decides.
pub(super) fn is_store_failure(problem: &Problem) -> bool {
    let begins = |prefix| problem.detail.starts_with(prefix);
    (problem.code == ProblemCode::EngineFailed
        && !begins(CANCELLED_BY_TARGET)
        && !begins(CANCELLED))
        || (problem.code == ProblemCode::CorruptStream && begins(REFUSED))
        || problem.code == ProblemCode::Missing
}

/// The text that explains why a full copy is sent after an incremental one failed with `problem`.
pub(super) fn reason(problem: &Problem) -> String {
    FallbackSentence::IncrementalFailed.with(&[&format!("{:.MAX_REASON$}", problem.detail)])
}

/// Combines the errors of a failed incremental copy and of the failed full copy that followed it.
pub(super) fn combine_errors(full: &Problem, incremental: &Problem) -> Problem {
    Problem::new(
        full.code,
        format!("{full}; this full copy followed a failed incremental one: {incremental}"),
    )
}

#[cfg(test)]
mod tests {
    use ProblemCode::{
        CopyTimeout, CorruptStream, EngineFailed, Fenced, Missing, NoSpace, TargetUnreachable,
    };

    use super::*;

    #[test]
    fn the_words_of_released_versions_are_understood() {
        for (code, detail, expected) in [
            (
                EngineFailed,
                "`btrfs receive` failed (exit status: 1): ERROR: clone: did not find",
                true,
            ),
            (
                CorruptStream,
                "the stream is refused: it builds on another snapshot than was announced",
                true,
            ),
            (Missing, "the pool has no recovery point 01", true),
            (
                EngineFailed,
                "the target gave the transfer up: its recovery point was removed",
                false,
            ),
            (EngineFailed, "the order was cancelled", false),
            (
                CorruptStream,
                "stream hash mismatch at 9; discarded, will restart",
                false,
            ),
            (
                NoSpace,
                "`btrfs receive` failed (exit status: 1): No space left on device",
                false,
            ),
            (
                TargetUnreachable,
                "source unreachable: the connection was closed",
                false,
            ),
            (CopyTimeout, "replication copy timeout", false),
            (Fenced, "epoch 1 < 2", false),
        ] {
            assert_eq!(
                is_store_failure(&Problem::new(code, detail)),
                expected,
                "{detail}"
            );
        }
    }
}
