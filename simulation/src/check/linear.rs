//! Checks linearizability: whether the answers could have resulted from one operation after the
//! other, each between its call and its answer. Uses the search by Wing and Gong with Lowe's cache
//! of failed states.

use std::collections::BTreeSet;
use std::time::Duration;

use node::Outcome;
use projections::model::CommandBody;

use super::{Checker, Violation, ensure};
use crate::workload::{MAX_SETTINGS_CHANGES, Submission};

/// Maximum number of operations in a history, since a set of them is stored as a bit mask. A run
/// has far fewer.
const MAX_OPERATIONS: usize = 128;

/// The effect of an operation on the state.
pub(super) trait Effect {
    /// Whether the operation never changes the state. An allowed read can be placed first. Without
    /// this rule, overlapping reads would be tried in every order.
    fn is_read(&self) -> bool;
}

/// A call and its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Operation<K> {
    called: Duration,
    answered: Duration,
    kind: K,
}

/// Whether `apply` allows all operations in some order.
pub(super) fn is_linearizable<K: Effect, S: Ord + Clone>(
    operations: &[Operation<K>],
    initial: S,
    apply: impl Fn(&S, &K) -> Option<S>,
) -> bool {
    let all_done = operations
        .iter()
        .enumerate()
        .fold(0_u128, |bits, (index, _)| bits | 1 << index);
    let mut dead_ends = BTreeSet::new();
    let mut stack = vec![(0_u128, initial)];
    while let Some((done, state)) = stack.pop() {
        if done == all_done {
            return true;
        }
        if !dead_ends.insert((done, state.clone())) {
            continue;
        }
        let remaining = || {
            operations
                .iter()
                .enumerate()
                .filter(move |(index, _)| done & (1 << index) == 0)
        };
        // The operation that was answered first must come before all that were called after its
        // answer.
        let first_answer = remaining()
            .map(|(_, operation)| operation.answered)
            .min()
            .unwrap_or_default();
        let next = remaining().filter(|(_, operation)| operation.called <= first_answer);
        let next = next.filter_map(|(index, operation)| {
            Some((
                operation.kind.is_read(),
                done | 1 << index,
                apply(&state, &operation.kind)?,
            ))
        });
        let next: Vec<(bool, u128, S)> = next.collect();
        match next.iter().find(|(is_read, ..)| *is_read) {
            Some((_, done, state)) => stack.push((*done, state.clone())),
            None => stack.extend(next.into_iter().map(|(_, done, state)| (done, state))),
        }
    }
    false
}

/// An operation on the settings. Rejected operations are left out, since a leader that does not
/// know yet that it was deposed may reject a valid change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SettingsOperation {
    /// A successful change, with the version that its caller expected.
    Change { expected: u64 },
    /// A read, with the version that it returned.
    Read { version: u64 },
}

impl Effect for SettingsOperation {
    fn is_read(&self) -> bool {
        matches!(self, Self::Read { .. })
    }
}

impl SettingsOperation {
    fn apply(version: &u64, operation: &Self) -> Option<u64> {
        match operation {
            Self::Change { expected } => (version == expected).then_some(version + 1),
            Self::Read { version: seen } => (version == seen).then_some(*version),
        }
    }
}

/// The changes and reads of the settings in a run.
#[derive(Default)]
pub(super) struct Changes {
    operations: Vec<Operation<SettingsOperation>>,
}

impl Changes {
    pub(super) fn record_change(
        &mut self,
        submission: &Submission,
        outcome: &Outcome,
        at: Duration,
    ) {
        let (
            CommandBody::ChangeSettings {
                expected_version, ..
            },
            Outcome::Committed { .. },
        ) = (&submission.body, outcome)
        else {
            return;
        };
        let kind = SettingsOperation::Change {
            expected: *expected_version,
        };
        self.operations.push(Operation {
            called: submission.made,
            answered: at,
            kind,
        });
    }

    pub(super) fn record_read(&mut self, called: Duration, answered: Duration, version: u64) {
        // Reserves space for all changes. Without one of them, later reads would be inexplicable.
        if self.operations.len() < MAX_OPERATIONS - MAX_SETTINGS_CHANGES {
            self.operations.push(Operation {
                called,
                answered,
                kind: SettingsOperation::Read { version },
            });
        }
    }

    pub(super) fn check(&self) -> Result<(), Violation> {
        let holds = is_linearizable(&self.operations, 0, SettingsOperation::apply);
        ensure(holds, Checker::Linear, || {
            format!("no order explains {:?}", self.operations)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Clone, Copy)]
    enum Kind {
        Write(u8),
        Read(u8),
    }

    impl Effect for Kind {
        fn is_read(&self) -> bool {
            matches!(self, Self::Read(_))
        }
    }

    fn apply(state: &u8, kind: &Kind) -> Option<u8> {
        match kind {
            Kind::Write(value) => Some(*value),
            Kind::Read(value) => (value == state).then_some(*state),
        }
    }

    fn operation(called: u64, answered: u64, kind: Kind) -> Operation<Kind> {
        let called = Duration::from_secs(called);
        let answered = Duration::from_secs(answered);
        Operation {
            called,
            answered,
            kind,
        }
    }

    #[test]
    fn overlapping_calls_may_take_effect_in_any_order() {
        let history = [
            operation(0, 10, Kind::Write(1)),
            operation(1, 3, Kind::Read(0)),
            operation(4, 6, Kind::Read(1)),
            operation(5, 12, Kind::Write(2)),
            operation(11, 13, Kind::Read(2)),
        ];
        assert!(is_linearizable(&history, 0, apply));
    }

    #[test]
    fn very_many_overlapping_reads_are_looked_at_in_no_time() {
        let mut history: Vec<_> = (0..100)
            .map(|at| operation(at, 500, Kind::Read(at as u8 / 50)))
            .collect();
        history.push(operation(10, 400, Kind::Write(1)));
        assert!(is_linearizable(&history, 0, apply));
        history.push(operation(600, 601, Kind::Read(0)));
        assert!(!is_linearizable(&history, 0, apply));
    }

    #[test]
    fn a_read_of_what_was_there_before_an_answered_write_is_found() {
        let history = [
            operation(0, 1, Kind::Write(1)),
            operation(2, 3, Kind::Read(0)),
        ];
        assert!(!is_linearizable(&history, 0, apply));
        let back = [
            operation(0, 9, Kind::Write(1)),
            operation(1, 2, Kind::Read(1)),
            operation(3, 4, Kind::Read(0)),
        ];
        assert!(!is_linearizable(&back, 0, apply));
    }
}
