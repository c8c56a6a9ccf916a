//! Recent statistics of attacks and blocks.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;

use log_format::event::AttackKind;
use log_format::ids::BlockId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::denylist::{DenylistCounts, DenylistRow, DenylistView};
use crate::protection::attacks::AttackLog;
use crate::protection::attacks::filter::AttackFilter;
use crate::protection::attacks::query::{Dimension, GroupValue};

pub const RECENT_MINUTES: usize = 60;
/// Number of latest blocks that are kept: more than a page shows, since some may have ended.
pub const MAX_LATEST_BLOCKS: usize = 64;

const MINUTES_PER_HOUR: u64 = 60;
const MINUTES_PER_DAY: u64 = 1_440;
const NANOS_PER_MINUTE: u64 = 60_000_000_000;

/// Counts attacks by minute, and keeps the latest blocks.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct SummaryView {
    /// Attacks by minute of log time, for a day.
    minutes: BTreeMap<u64, BTreeMap<AttackKind, u32>>,
    /// The latest blocks, the newest last.
    latest: VecDeque<(IpAddr, BlockId)>,
}

/// The statistics at one time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary<'a> {
    /// Attacks within the last 60 minutes, the current one included.
    pub last_hour: u64,
    /// Attacks within the last 1,440 minutes, the current one included.
    pub last_day: u64,
    /// Attacks in the attack log.
    pub kept: u64,
    /// Attacks that were dropped because the attack log was full.
    pub dropped: u64,
    /// Currently blocked addresses.
    pub blocked: DenylistCounts,
    /// Attacks of each of the last 60 minutes, oldest first; the last is the current minute.
    pub per_minute: [u64; RECENT_MINUTES],
    /// The counts by kind of attack, each kind once.
    pub kinds: Vec<KindCount>,
    /// Blocks and denials in force, newest first.
    pub latest: Vec<DenylistRow<'a>>,
}

/// Attacks of one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KindCount {
    pub attack: AttackKind,
    /// Attacks within the last 60 minutes.
    pub last_hour: u64,
    /// Attacks within the last 1,440 minutes.
    pub last_day: u64,
    /// Attacks in the attack log.
    pub kept: u64,
}

impl SummaryView {
    pub(crate) fn count_attack(&mut self, kind: AttackKind, at: Timestamp) {
        let minute = minute_of(at);
        // Most attacks belong to the newest minute, which needs no search.
        let kinds = match self
            .minutes
            .last_entry()
            .filter(|newest| *newest.key() == minute)
        {
            Some(newest) => newest.into_mut(),
            None => self.minutes.entry(minute).or_default(),
        };
        *kinds.entry(kind).or_default() += 1;
        let first = minute.saturating_sub(MINUTES_PER_DAY);
        while self
            .minutes
            .first_key_value()
            .is_some_and(|(oldest, _)| *oldest < first)
        {
            self.minutes.pop_first();
        }
    }

    /// Deletes the minutes up to this time.
    pub(crate) fn erase_upto(&mut self, at: Timestamp) {
        self.minutes = self.minutes.split_off(&minute_of(at).saturating_add(1));
    }

    /// Forgets the latest blocks that are no longer in force.
    pub(crate) fn forget_ended(&mut self, denylist: &DenylistView, now: Timestamp) {
        self.latest.retain(|(address, block)| {
            denylist
                .rows_of(*address, now)
                .any(|row| row.block == *block)
        });
    }

    /// Records a block among the latest. An extended block is recorded only once, at its beginning.
    pub(crate) fn record_block(&mut self, address: IpAddr, block: BlockId) {
        if self.latest.contains(&(address, block)) {
            return;
        }
        self.latest.push_back((address, block));
        while self.latest.len() > MAX_LATEST_BLOCKS {
            self.latest.pop_front();
        }
    }

    /// The statistics at `now`, with at most `latest` of the newest blocks.
    pub(crate) fn totals<'a>(
        &self,
        denylist: &'a DenylistView,
        attacks: &AttackLog,
        now: Timestamp,
        latest: usize,
    ) -> Summary<'a> {
        let filter = AttackFilter::kept_at(now);
        let kept_by_kind = attacks.count_by(&filter, Dimension::Kind, AttackKind::ALL.len());
        let kinds: Vec<KindCount> = AttackKind::ALL
            .map(|kind| self.count_of_kind(kind, &kept_by_kind, now))
            .into();
        Summary {
            last_hour: kinds.iter().map(|kind| kind.last_hour).sum(),
            last_day: kinds.iter().map(|kind| kind.last_day).sum(),
            kept: kinds.iter().map(|kind| kind.kept).sum(),
            dropped: attacks.dropped(),
            blocked: denylist.counts(now),
            per_minute: self.attacks_per_minute(now),
            kinds,
            latest: self.latest_rows(denylist, now).take(latest).collect(),
        }
    }

    fn count_of_kind(
        &self,
        attack: AttackKind,
        kept: &[(GroupValue, usize)],
        now: Timestamp,
    ) -> KindCount {
        let last = |minutes: u64| {
            let last = minute_of(now);
            let first = last.saturating_sub(minutes.saturating_sub(1));
            let counts = self
                .minutes
                .range(first..=last)
                .filter_map(|(_, kinds)| kinds.get(&attack));
            counts.map(|count| u64::from(*count)).sum()
        };
        let kept = kept
            .iter()
            .find(|(shared, _)| *shared == GroupValue::Kind(attack))
            .map_or(0, |(_, count)| *count);
        KindCount {
            attack,
            last_hour: last(MINUTES_PER_HOUR),
            last_day: last(MINUTES_PER_DAY),
            kept: u64::try_from(kept).unwrap_or(u64::MAX),
        }
    }

    fn attacks_per_minute(&self, now: Timestamp) -> [u64; RECENT_MINUTES] {
        let mut attacks_per_minute = [0; RECENT_MINUTES];
        for (minute, slot) in (0..=minute_of(now))
            .rev()
            .zip(attacks_per_minute.iter_mut().rev())
        {
            let kinds = self
                .minutes
                .get(&minute)
                .into_iter()
                .flat_map(BTreeMap::values);
            *slot = kinds.map(|count| u64::from(*count)).sum();
        }
        attacks_per_minute
    }

    fn latest_rows<'a>(
        &self,
        denylist: &'a DenylistView,
        now: Timestamp,
    ) -> impl Iterator<Item = DenylistRow<'a>> {
        let newest = self.latest.iter().rev().copied();
        newest.filter_map(move |(address, block)| {
            denylist
                .rows_of(address, now)
                .find(|row| row.block == block && row.address == address)
        })
    }
}

const fn minute_of(at: Timestamp) -> u64 {
    at.nanos() / NANOS_PER_MINUTE
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn minutes_and_latest_blocks_are_bounded() {
        let mut view = SummaryView::default();
        let start = Timestamp::from_seconds(1_000_000);
        for minute in 0..3_000 {
            view.count_attack(
                AttackKind::Register,
                start.after(Duration::from_secs(60 * minute)),
            );
            let address = IpAddr::from(u32::try_from(minute).unwrap().to_be_bytes());
            view.record_block(address, BlockId::default());
            view.record_block(address, BlockId::default());
        }
        assert!(
            view.latest
                .iter()
                .zip(view.latest.iter().skip(1))
                .all(|(one, next)| one != next)
        );
        assert_eq!(
            view.minutes.len(),
            1_441,
            "a day and the minute that has begun"
        );
        assert_eq!(view.latest.len(), MAX_LATEST_BLOCKS);
    }
}
