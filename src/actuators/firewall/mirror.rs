//! This process's copy of the single addresses that the kernel holds, which saves listing them.
//!
//! Listing a large set is slow: the kernel walks it from the beginning for every 32 KiB, so 100,000
//! elements take seconds. But the kernel counts changes of the namespace's rules. While this
//! process's own transactions explain that number, the copy is right; otherwise everything is read
//! back.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::time::Timestamp;

use super::inspect;
use super::netlink::{Netlink, NetlinkError};
use super::ranges::Single;
use super::sets::SetId;
use super::transaction::{Edit, Outcome, Want};
use super::wire::TableRef;

/// How long after its end an element may still be there: the caller's clock is not the kernel's.
const CLOCK_SLACK: Duration = Duration::from_secs(5);
/// The maximum number of attempts to read everything while no other program changes the rules.
const MAX_READ_ATTEMPTS: u32 = 8;

/// What is known of the kernel's sets.
#[derive(Debug, Default)]
pub(super) struct Mirror {
    /// Single elements, each with its expiry ([`Timestamp::MAX`] if it is permanent).
    singles: BTreeMap<SetId, BTreeMap<Single, Timestamp>>,
    /// The count of other programs' changes at which this copy was accurate; `None` if it may be
    /// stale.
    known_at_change_count: Option<u32>,
}

impl Mirror {
    /// Reads the sets back from the kernel, unless only this process has changed them.
    pub(super) fn refresh(
        &mut self,
        netlink: &mut Netlink,
        table_ref: TableRef<'_>,
        now: Timestamp,
    ) -> Result<(), NetlinkError> {
        self.forget_expired(now);
        let mut before = netlink.foreign_change_count()?;
        if self.known_at_change_count == Some(before) {
            return Ok(());
        }
        for _ in 0..MAX_READ_ATTEMPTS {
            self.read_from_kernel(netlink, table_ref, now)?;
            let after = netlink.foreign_change_count()?;
            if before == after {
                self.known_at_change_count = Some(after);
                return Ok(());
            }
            before = after;
        }
        Err(NetlinkError::Restless)
    }

    /// Marks the kernel's contents as unknown.
    pub(super) fn invalidate(&mut self) {
        self.known_at_change_count = None;
    }

    /// The single elements of a set, each with its expiry.
    pub(super) fn singles(&self, set: SetId) -> impl Iterator<Item = (Single, Timestamp)> {
        let elements = self.singles.get(&set).into_iter().flatten();
        elements.map(|(single, until)| (*single, *until))
    }

    /// The elements of a set from `first` to `last`, inclusive.
    pub(super) fn between(
        &self,
        set: SetId,
        first: Single,
        last: Single,
    ) -> impl Iterator<Item = Single> {
        let elements = self.singles.get(&set).into_iter();
        elements
            .flat_map(move |elements| elements.range(first..=last))
            .map(|(single, _)| *single)
    }

    /// The expiry of an element; `None` if it is not in the set.
    pub(super) fn expiry(&self, set: SetId, single: Single) -> Option<Timestamp> {
        self.singles.get(&set)?.get(&single).copied()
    }

    /// Whether a set may hold an element.
    pub(super) fn may_hold(&self, set: SetId, single: Single) -> bool {
        self.known_at_change_count.is_none() || self.expiry(set, single).is_some()
    }

    /// The remaining capacity of a set. Zero is certain only if no element has expired meanwhile.
    pub(super) fn free_capacity(&self, set: SetId) -> usize {
        usize::try_from(set.size()).map_or(0, |size| size.saturating_sub(self.len(set)))
    }

    /// The number of single elements in a set.
    pub(super) fn len(&self, set: SetId) -> usize {
        self.singles.get(&set).map_or(0, BTreeMap::len)
    }

    /// Notes the outcome of an edit of a single element. (Ranges are few, and listed when they are
    /// needed.)
    pub(super) fn note(&mut self, edit: &Edit, outcome: Outcome, now: Timestamp) {
        let Edit { set, range, want } = *edit;
        if !set.is_mirrored() {
            return;
        }
        let elements = self.singles.entry(set).or_default();
        match (want, outcome) {
            (_, Outcome::Full) => {}
            (Want::Gone, _) => {
                elements.remove(&range.to_single());
            }
            (Want::Added { timeout } | Want::Put { timeout }, _) => {
                elements.insert(range.to_single(), expiry_after(timeout, now));
            }
        }
    }

    /// Removes the elements that have certainly expired in the kernel.
    pub(super) fn forget_expired(&mut self, now: Timestamp) {
        for elements in self.singles.values_mut() {
            elements.retain(|_, until| now < until.after(CLOCK_SLACK));
        }
    }

    fn read_from_kernel(
        &mut self,
        netlink: &mut Netlink,
        table_ref: TableRef<'_>,
        now: Timestamp,
    ) -> Result<(), NetlinkError> {
        self.invalidate();
        for set in SetId::ALL {
            if !set.is_mirrored() {
                continue;
            }
            let elements = inspect::list_singles(netlink, table_ref, set)?;
            let ends = elements
                .into_iter()
                .map(|(single, remaining)| (single, expiry_after(remaining, now)));
            self.singles.insert(set, ends.collect());
        }
        Ok(())
    }
}

fn expiry_after(timeout: Option<Duration>, now: Timestamp) -> Timestamp {
    timeout.map_or(Timestamp::MAX, |timeout| now.after(timeout))
}

#[cfg(test)]
mod tests {
    use super::super::ranges::Range;
    use super::super::sets::{Family, List};
    use super::*;

    const NOW: Timestamp = Timestamp::from_seconds(1_000);
    const BLOCKED: SetId = SetId::new(List::Blocked, Family::V4);
    const SEVEN: Single = Single {
        at: 7,
        port: 0,
        to: 0,
    };
    const MINUTE: Option<Duration> = Some(Duration::from_secs(60));

    fn edit(want: Want) -> Edit {
        let range = Range::single("0.0.0.7".parse().unwrap());
        Edit {
            set: BLOCKED,
            range,
            want,
        }
    }

    #[test]
    fn what_is_not_known_may_be_there() {
        let mut mirror = Mirror::default();
        assert!(mirror.may_hold(BLOCKED, SEVEN));
        mirror.known_at_change_count = Some(0);
        assert!(!mirror.may_hold(BLOCKED, SEVEN));
        mirror.note(&edit(Want::Added { timeout: MINUTE }), Outcome::Added, NOW);
        assert!(mirror.may_hold(BLOCKED, SEVEN));
        mirror.note(&edit(Want::Gone), Outcome::Removed, NOW);
        assert!(!mirror.may_hold(BLOCKED, SEVEN));
    }

    #[test]
    fn what_found_no_room_is_not_there() {
        let mut mirror = Mirror::default();
        mirror.note(&edit(Want::Added { timeout: MINUTE }), Outcome::Full, NOW);
        assert_eq!(mirror.expiry(BLOCKED, SEVEN), None);
    }

    #[test]
    fn an_ended_element_is_forgotten_when_there_is_no_doubt() {
        let mut mirror = Mirror::default();
        mirror.note(&edit(Want::Put { timeout: MINUTE }), Outcome::Renewed, NOW);
        mirror.forget_expired(NOW.after(Duration::from_secs(64)));
        assert_eq!(
            mirror.expiry(BLOCKED, SEVEN),
            Some(Timestamp::from_seconds(1_060))
        );
        mirror.forget_expired(NOW.after(Duration::from_secs(65)));
        assert_eq!(mirror.expiry(BLOCKED, SEVEN), None);
    }

    #[test]
    fn what_has_no_end_is_never_forgotten() {
        let mut mirror = Mirror::default();
        mirror.note(&edit(Want::Put { timeout: None }), Outcome::Renewed, NOW);
        mirror.forget_expired(Timestamp::from_seconds(u64::MAX / 2_000_000_000));
        assert_eq!(mirror.expiry(BLOCKED, SEVEN), Some(Timestamp::MAX));
    }
}
