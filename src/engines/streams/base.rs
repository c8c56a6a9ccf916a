//! Chooses the base snapshot of an incremental stream. It does no IO.

use engine_protocol::FallbackSentence;
use log_format::ids::RecoveryPointId;

use crate::stores::{Guid, Snapshot};

/// Returns the base snapshot, and an explanation if it is not the `expected` one.
///
/// `candidates` are the source's snapshots, the best first. A snapshot is common to both sides only
/// if its guid is equal, since one of the same name may have been changed.
pub(super) fn choose(
    candidates: &[Snapshot],
    inventory: &[(RecoveryPointId, Guid)],
    expected: Option<RecoveryPointId>,
) -> (Option<Snapshot>, Option<String>) {
    let mut common = candidates
        .iter()
        .copied()
        .filter(|snapshot| inventory.contains(&(snapshot.point, snapshot.guid)));
    let base = common
        .clone()
        .find(|base| Some(base.point) == expected)
        .or_else(|| common.next());
    let reason = match (expected, base.map(|base| base.point)) {
        (Some(expected), Some(other)) if expected != other => {
            Some(FallbackSentence::OlderBase.with(&[&expected, &other]))
        }
        (Some(expected), None) => Some(FallbackSentence::NoBase.with(&[&expected])),
        (None, Some(other)) => {
            Some(FallbackSentence::AtTarget.with(&[&other]) + "; continuing from it")
        }
        (Some(_), Some(_)) | (None, None) => None,
    };
    (base, reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mismatch_cases_choose_their_base_and_say_why() {
        let point = |number: u8| RecoveryPointId::new([number; 16]);
        let candidates = [3, 2, 1].map(|number| Snapshot {
            point: point(number),
            guid: [number; 16],
        });
        // The target's names and guids, the expected base, the chosen one, a part of the reason.
        for (target, expected, chosen, reason) in [
            (vec![], None, None, None),
            (vec![(2, 2), (3, 3)], Some(3), Some(3), None),
            (vec![(2, 2), (3, 3)], Some(2), Some(2), None),
            (
                vec![(1, 1), (2, 2)],
                Some(3),
                Some(2),
                Some("continuing from 0202"),
            ),
            (
                vec![(1, 1), (4, 4)],
                Some(4),
                Some(1),
                Some("continuing from 0101"),
            ),
            (
                vec![(2, 2), (3, 9)],
                Some(3),
                Some(2),
                Some("no longer common"),
            ),
            (
                vec![(3, 9)],
                Some(3),
                None,
                Some("no common recovery point, sending FULL"),
            ),
            (vec![], Some(3), None, Some("sending FULL")),
            (vec![(1, 1), (2, 2)], None, Some(2), Some("already")),
        ] {
            let inventory: Vec<_> = target
                .iter()
                .map(|(name, guid)| (point(*name), [*guid; 16]))
                .collect();
            let (base, why) = choose(&candidates, &inventory, expected.map(point));
            assert_eq!(base.map(|base| base.point), chosen.map(point), "{target:?}");
            assert_eq!(why.is_some(), reason.is_some(), "{target:?}");
            assert!(
                why.unwrap_or_default().contains(reason.unwrap_or_default()),
                "{target:?}"
            );
        }
    }
}
