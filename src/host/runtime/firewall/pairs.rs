//! The blocks that keep one server from reaching another: those from the log, and the provisional
//! ones from this host's sensors.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use actuators::firewall::Change;
use log_format::time::Timestamp;
use projections::protection::Pair;
use projections::protection::firewall::MAX_PAIRS;

use super::provisional::{KERNEL_TIMEOUT, LONGEST_VERDICT};

/// The blocked pairs of attacking and attacked server, each with its expiry.
#[derive(Default)]
pub(super) struct PairBlocks {
    decided: BTreeMap<Pair, Timestamp>,
    provisional: BTreeMap<Pair, Timestamp>,
}

impl PairBlocks {
    /// Blocks a pair until the log has decided. Returns `None` if it is blocked already, or if the
    /// limit of blocks is reached.
    pub(super) fn block(&mut self, pair: Pair, lasts: Duration, now: Timestamp) -> Option<Change> {
        self.provisional.retain(|_, until| now < *until);
        let is_blocked = self.provisional.contains_key(&pair)
            || self.decided.get(&pair).is_some_and(|until| now < *until);
        if is_blocked || self.provisional.len() >= MAX_PAIRS {
            return None;
        }
        self.provisional
            .insert(pair, now.after(lasts.min(LONGEST_VERDICT)));
        Some(Change::BlockPair {
            pair,
            lasts: lasts.min(KERNEL_TIMEOUT),
        })
    }

    /// Replaces the log's decisions, and returns what that changes in the kernel.
    pub(super) fn decide(
        &mut self,
        decided: &BTreeMap<Pair, Timestamp>,
        now: Timestamp,
    ) -> Vec<Change> {
        self.provisional
            .retain(|pair, _| !decided.contains_key(pair));
        let previous = std::mem::replace(&mut self.decided, decided.clone());
        let is_wanted =
            |pair: &Pair| decided.contains_key(pair) || self.provisional.contains_key(pair);
        let ended = previous
            .keys()
            .filter(|pair| !is_wanted(pair))
            .map(|pair| Change::UnblockPair(*pair));
        let changed = decided
            .iter()
            .filter(|(pair, until)| previous.get(*pair) != Some(*until));
        ended
            .chain(changed.map(|(&pair, until)| Change::BlockPair {
                pair,
                lasts: until.since(now),
            }))
            .collect()
    }

    /// Ends the provisional blocks of a source, and returns what that changes in the kernel.
    pub(super) fn lift(&mut self, source: IpAddr) -> Vec<Change> {
        let lifted = self
            .provisional
            .extract_if(.., |pair, _| pair.source == source);
        lifted.map(|(pair, _)| Change::UnblockPair(pair)).collect()
    }

    /// Ends all provisional blocks.
    pub(super) fn clear(&mut self) {
        self.provisional.clear();
    }

    /// Returns the blocks that the kernel should have. This renews the provisional blocks.
    pub(super) fn desired(&self, now: Timestamp) -> BTreeMap<Pair, Timestamp> {
        let renewed = now.after(KERNEL_TIMEOUT);
        let provisional = self
            .provisional
            .iter()
            .map(|(pair, until)| (*pair, renewed.min(*until)));
        self.decided
            .clone()
            .into_iter()
            .chain(provisional)
            .filter(|(_, until)| now < *until)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use projections::protection::Closed;

    use super::*;

    const NOW: Timestamp = Timestamp::from_seconds(1_000);
    const HOUR: Duration = Duration::from_secs(3_600);

    fn pair(victim: u8) -> Pair {
        Pair {
            source: [10, 0, 0, 1].into(),
            victim: [10, 0, 0, victim].into(),
            closed: Closed::BlockPorts,
        }
    }

    #[test]
    fn a_provisional_pair_is_blocked_until_the_log_confirms_or_lifts_it() {
        let mut blocks = PairBlocks::default();
        let block = |victim, lasts| Change::BlockPair {
            pair: pair(victim),
            lasts,
        };
        assert_eq!(
            blocks.block(pair(2), HOUR, NOW),
            Some(block(2, KERNEL_TIMEOUT))
        );
        assert_eq!(blocks.block(pair(2), HOUR, NOW), None);
        assert_eq!(
            blocks.block(pair(3), HOUR, NOW),
            Some(block(3, KERNEL_TIMEOUT))
        );

        let decided = BTreeMap::from([(pair(2), NOW.after(HOUR))]);
        assert_eq!(blocks.decide(&decided, NOW), [block(2, HOUR)]);
        assert_eq!(blocks.decide(&decided, NOW), []);
        assert_eq!(
            Vec::from_iter(blocks.desired(NOW).into_values()),
            [NOW.after(HOUR), NOW.after(KERNEL_TIMEOUT)]
        );
        assert_eq!(blocks.lift(pair(3).source), [Change::UnblockPair(pair(3))]);
        assert_eq!(
            blocks.decide(&BTreeMap::new(), NOW),
            [Change::UnblockPair(pair(2))]
        );
        assert!(blocks.desired(NOW).is_empty());
    }
}
