//! Groups attacks by source.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::IpAddr;

use log_format::event::{AttackKind, Country};
use log_format::time::Timestamp;

use super::column::Dictionary;
use super::segment::Segment;
use super::select::{Selected, Selector};
use super::{AttackFilter, AttackLog, AttackOrder, AttackRow};
use crate::common::{Found, Page};

/// The maximum number of sources that are grouped at once, which take about 200 megabytes. A source
/// counts once for each segment that has it. More sources take several rounds.
const MAX_SOURCES_PER_ROUND: usize = 1 << 22;

/// The attacks of one source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceRow {
    pub source: IpAddr,
    /// The source's country at its last attack, if known.
    pub country: Option<Country>,
    pub attacks: usize,
    /// When the first attack was accepted.
    pub first: Timestamp,
    /// When the last attack was accepted.
    pub last: Timestamp,
    pub kinds: BTreeSet<AttackKind>,
}

impl AttackLog {
    /// A page of the sources of the matching attacks, those with most attacks first, and the number
    /// of all sources.
    pub fn by_source(&self, filter: &AttackFilter, page: Page) -> Found<SourceRow> {
        let limit = page.skip.saturating_add(page.take);
        let values: usize = self
            .segments
            .iter()
            .map(|segment| segment.sources.rows.value_count())
            .sum();
        let rounds = values.div_ceil(MAX_SOURCES_PER_ROUND).max(1);
        let rank = |group: &SourceGroup| (Reverse(group.attacks), group.source);
        let mut top = Vec::new();
        let mut total = 0;
        for round in 0..rounds {
            let sources = self.group_by_source(filter, |source| {
                rounds == 1 || round_of(source, rounds) == round
            });
            total += sources.len();
            top.extend(sources);
            if limit < top.len() {
                top.select_nth_unstable_by_key(limit, rank);
                top.truncate(limit);
            }
        }
        top.sort_unstable_by_key(rank);
        let items = top
            .into_iter()
            .skip(page.skip)
            .map(SourceGroup::into_row)
            .collect();
        Found { items, total }
    }

    fn group_by_source(
        &self,
        filter: &AttackFilter,
        is_in_round: impl Fn(IpAddr) -> bool,
    ) -> Vec<SourceGroup> {
        // Most sources attack repeatedly. Those are counted in place, and only new sources are
        // sorted.
        let mut groups = Vec::new();
        let mut new_groups = Vec::new();
        for selected in self.select_in_segments(&Selector::new(filter)) {
            let mut index = 0;
            for group in groups_of(&selected)
                .into_iter()
                .filter(|group| is_in_round(group.source))
            {
                index = seek(&groups, index, group.source);
                match groups.get_mut(index) {
                    Some(known) if known.source == group.source => known.add(&group),
                    _ => new_groups.push(group),
                }
            }
            if groups.len() < 2 * new_groups.len() {
                groups.append(&mut new_groups);
                merge(&mut groups);
            }
        }
        let in_tail = self
            .tail_rows(filter, AttackOrder::Oldest)
            .filter(|row| is_in_round(row.source));
        groups.extend(new_groups.into_iter().chain(in_tail.map(SourceGroup::of)));
        merge(&mut groups);
        groups
    }
}

/// The attacks of a source while they are counted.
struct SourceGroup {
    source: IpAddr,
    country: Option<Country>,
    attacks: usize,
    first: u64,
    last: u64,
    /// A bit for each of [`AttackKind::ALL`].
    kinds: u8,
}

impl SourceGroup {
    fn of(row: &AttackRow) -> Self {
        let at = row.at.nanos();
        let source = row.source;
        let country = row.country;
        let kinds = kind_bit(row.attack);
        Self {
            source,
            country,
            attacks: 1,
            first: at,
            last: at,
            kinds,
        }
    }

    fn add(&mut self, later: &Self) {
        self.attacks += later.attacks;
        self.last = later.last;
        self.country = later.country;
        self.kinds |= later.kinds;
    }

    fn into_row(self) -> SourceRow {
        let Self {
            source,
            country,
            attacks,
            first,
            last,
            kinds,
        } = self;
        let first = Timestamp::from_nanos(first);
        let last = Timestamp::from_nanos(last);
        let kinds = AttackKind::ALL
            .into_iter()
            .filter(|kind| kinds & kind_bit(*kind) != 0)
            .collect();
        SourceRow {
            source,
            country,
            attacks,
            first,
            last,
            kinds,
        }
    }
}

fn kind_bit(kind: AttackKind) -> u8 {
    AttackKind::ALL
        .iter()
        .position(|other| *other == kind)
        .map_or(0, |bit| 1 << bit)
}

/// The sources of some rows of a segment, in their order.
fn groups_of(selected: &Selected<'_>) -> Vec<SourceGroup> {
    /// Rows of one source: their number, the first and the last, and their kinds.
    #[derive(Clone, Copy, Default)]
    struct Rows(u32, u32, u32, u8);
    let Segment {
        sources,
        kinds,
        countries,
        times,
        ..
    } = selected.segment;
    let bits: Vec<u8> = kinds.values.iter().map(|kind| kind_bit(*kind)).collect();
    let mut rows_by_source = vec![Rows::default(); sources.rows.value_count()];
    for row_index in selected.row_indexes(AttackOrder::Oldest) {
        let rows = sources
            .rows
            .code(row_index)
            .and_then(|code| rows_by_source.get_mut(code));
        let bit = kinds.rows.code(row_index).and_then(|code| bits.get(code));
        let (Some(Rows(count, first, last, kinds)), Some(bit), Ok(row)) =
            (rows, bit, u32::try_from(row_index))
        else {
            continue;
        };
        if *count == 0 {
            *first = row;
        }
        *last = row;
        *count += 1;
        *kinds |= bit;
    }
    let rows_by_source = rows_by_source
        .into_iter()
        .enumerate()
        .filter(|(_, Rows(count, ..))| *count > 0);
    let group = |(code, Rows(count, first, last, kinds))| {
        let source = sources.values.item(code)?;
        let country = countries.get(last as usize)?;
        let first = times.get(first as usize);
        let last = times.get(last as usize);
        Some(SourceGroup {
            source,
            country,
            attacks: count as usize,
            first,
            last,
            kinds,
        })
    };
    rows_by_source.filter_map(group).collect()
}

/// The first index from `index` on whose source is not below `source`. `groups` is sorted.
fn seek(groups: &[SourceGroup], mut index: usize, source: IpAddr) -> usize {
    // The index is near in most cases, so a few strides touch less memory than a binary search.
    for stride in [64, 8, 1] {
        while groups
            .get(index + stride - 1)
            .is_some_and(|group| group.source < source)
        {
            index += stride;
        }
    }
    index
}

/// Merges groups of the same source, which are in order of time.
fn merge(groups: &mut Vec<SourceGroup>) {
    groups.sort_by_key(|group| group.source);
    groups.dedup_by(|group, kept| {
        if group.source != kept.source {
            return false;
        }
        kept.add(group);
        true
    });
}

/// The round in which a source is counted.
fn round_of(source: IpAddr, rounds: usize) -> usize {
    let bits = match source {
        IpAddr::V4(address) => u128::from(address.to_bits()),
        IpAddr::V6(address) => address.to_bits(),
    };
    usize::try_from(bits % rounds as u128).unwrap_or_default()
}
