//! Queries of the attack log.

use std::cmp::Reverse;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use log_format::event::{AttackKind, Country, Rule, Text};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use super::column::{Column, Dictionary};
use super::distinct::Distinct;
use super::segment::Segment;
use super::select::{Selected, Selector};
use super::{AttackFilter, AttackLog, AttackRow};
use crate::common::Page;

/// The maximum number of buckets of a rate. It is more than a screen has columns.
pub const MAX_BUCKETS: u64 = 4_096;
/// The initial capacity of a count: enough for all countries, or the addresses of a cluster.
const USUAL_VALUES: usize = 1_024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttackOrder {
    Newest,
    Oldest,
}

/// The field by which attacks are counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dimension {
    /// The attacker's country.
    Country,
    /// The address that was attacked.
    Endpoint,
    /// SIP method or protocol.
    Kind,
    /// The host that saw the attack.
    Host,
    /// The rule that was triggered.
    Rule,
    /// The client's User-Agent.
    UserAgent,
}

/// The common value of attacks that are counted together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupValue {
    /// The attacker's country, if it is known.
    Country(Option<Country>),
    /// The address that was attacked.
    Endpoint(IpAddr),
    /// SIP method or protocol.
    Kind(AttackKind),
    /// The host that saw the attacks.
    Host(HostId),
    /// The rule that was triggered.
    Rule(Rule),
    /// The client's User-Agent.
    UserAgent(Text),
}

impl GroupValue {
    /// The attacked address, if the value is one.
    pub const fn endpoint(&self) -> Option<IpAddr> {
        match self {
            Self::Endpoint(address) => Some(*address),
            Self::Country(_)
            | Self::Host(_)
            | Self::Kind(_)
            | Self::Rule(_)
            | Self::UserAgent(_) => None,
        }
    }

    /// The host, if the value is one.
    pub const fn host(&self) -> Option<HostId> {
        match self {
            Self::Host(host) => Some(*host),
            Self::Country(_)
            | Self::Endpoint(_)
            | Self::Kind(_)
            | Self::Rule(_)
            | Self::UserAgent(_) => None,
        }
    }
}

/// The attacks of one time interval.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bucket {
    /// The start of the interval, which ends where the next one starts.
    pub since: Timestamp,
    pub attacks: usize,
}

impl AttackLog {
    /// A page of the matching attacks.
    pub fn find(&self, filter: &AttackFilter, order: AttackOrder, page: Page) -> Vec<AttackRow> {
        let selector = Selector::new(filter);
        let Page { mut skip, take } = page;
        let mut found = Vec::new();
        for piece in self.pieces(order) {
            if take <= found.len() {
                break;
            }
            let remaining = take - found.len();
            match piece {
                Piece::Tail => found.extend(
                    skipping(&mut skip, self.tail_rows(filter, order))
                        .take(remaining)
                        .cloned(),
                ),
                Piece::Segment(segment, dropped_rows) => {
                    let Some(selected) = selector.select(segment, dropped_rows) else {
                        continue;
                    };
                    if skip > 0 {
                        let count = selected.count();
                        if count <= skip {
                            skip -= count;
                            continue;
                        }
                    }
                    let indexes = selected
                        .row_indexes(order)
                        .skip(std::mem::take(&mut skip))
                        .take(remaining);
                    found.extend(indexes.filter_map(|index| segment.row(index)));
                }
            }
        }
        found
    }

    /// The number of matching attacks.
    pub fn count(&self, filter: &AttackFilter) -> usize {
        let in_tail = self.tail_rows(filter, AttackOrder::Oldest).count();
        self.select_in_segments(&Selector::new(filter))
            .map(|selected| selected.count())
            .sum::<usize>()
            + in_tail
    }

    /// All matching attacks in order. It reads the caller's copy, so it blocks no other thread.
    pub fn into_rows(
        self,
        filter: AttackFilter,
        order: AttackOrder,
    ) -> impl Iterator<Item = AttackRow> + Send {
        let pieces = 0..=self.segments.len();
        pieces.flat_map(move |piece| {
            let piece = match order {
                AttackOrder::Oldest => piece,
                AttackOrder::Newest => self.segments.len() - piece,
            };
            let Some(segment) = self.segments.get(piece).cloned() else {
                let rows: Vec<AttackRow> = self.tail_rows(&filter, order).cloned().collect();
                return Either::Left(rows.into_iter());
            };
            let selected = Selector::new(&filter).select(&segment, self.dropped_rows_of(piece));
            let indexes: Vec<usize> = selected
                .iter()
                .flat_map(|selected| selected.row_indexes(order))
                .collect();
            Either::Right(
                indexes
                    .into_iter()
                    .filter_map(move |index| segment.row(index)),
            )
        })
    }

    /// Counts the matching attacks by the values of a field. Returns the most frequent values, in
    /// descending order of count.
    pub fn count_by(
        &self,
        filter: &AttackFilter,
        dimension: Dimension,
        limit: usize,
    ) -> Vec<(GroupValue, usize)> {
        match dimension {
            Dimension::Country => {
                let counts = self.tally(filter, |segment| &segment.countries, |row| row.country);
                most_frequent(counts, limit, GroupValue::Country)
            }
            Dimension::Endpoint => most_frequent(
                self.tally(filter, |segment| &segment.victims, |row| row.victim),
                limit,
                GroupValue::Endpoint,
            ),
            Dimension::Kind => most_frequent(
                self.tally(filter, |segment| &segment.kinds, |row| row.attack),
                limit,
                GroupValue::Kind,
            ),
            Dimension::Host => most_frequent(
                self.tally(filter, |segment| &segment.hosts, |row| row.host),
                limit,
                GroupValue::Host,
            ),
            Dimension::Rule => most_frequent(
                self.tally(filter, |segment| &segment.rules, |row| row.rule),
                limit,
                GroupValue::Rule,
            ),
            Dimension::UserAgent => {
                let counts = self.tally(
                    filter,
                    |segment| &segment.agents,
                    |row| row.user_agent.as_bytes(),
                );
                most_frequent(counts, limit, |agent| {
                    GroupValue::UserAgent(Text::new(agent))
                })
            }
        }
    }

    /// The values of a field in rising order, each with the number of matching attacks.
    fn tally<'a, D: Dictionary + 'a>(
        &'a self,
        filter: &AttackFilter,
        column: fn(&Segment) -> &Column<D>,
        of_row: fn(&'a AttackRow) -> D::Item<'a>,
    ) -> Vec<(D::Item<'a>, usize)> {
        let mut distinct = Distinct::with_capacity(USUAL_VALUES);
        let mut counts = Vec::new();
        let mut add = |item, count: usize| match counts.get_mut(distinct.index_or_insert(item)) {
            Some(known) => *known += count,
            None => counts.push(count),
        };
        for selected in self.select_in_segments(&Selector::new(filter)) {
            let column = column(selected.segment);
            for (code, count) in selected.counts(column).into_iter().enumerate() {
                if count > 0
                    && let Some(item) = column.values.item(code)
                {
                    add(item, count as usize);
                }
            }
        }
        self.tail_rows(filter, AttackOrder::Oldest)
            .for_each(|row| add(of_row(row), 1));
        let (values, sorted_indexes) = distinct.into_sorted();
        let mut totals: Vec<_> = values.into_iter().map(|value| (value, 0)).collect();
        for (index, count) in sorted_indexes.into_iter().zip(counts) {
            if let Some((_, total)) = totals.get_mut(index) {
                *total += count;
            }
        }
        totals
    }

    /// Counts the matching attacks in time intervals, from the first to the last attack. If there
    /// were more than [`MAX_BUCKETS`], the intervals are longer by a whole factor.
    pub fn count_per_bucket(&self, filter: &AttackFilter, bucket: Duration) -> Vec<Bucket> {
        let single_row = Page { skip: 0, take: 1 };
        let time = |order| {
            self.find(filter, order, single_row)
                .first()
                .map(|row| row.at.nanos())
        };
        let (Some(first), Some(last)) = (time(AttackOrder::Oldest), time(AttackOrder::Newest))
        else {
            return Vec::new();
        };
        let width = bucket_width(bucket, last.saturating_sub(first));
        let mut buckets: Vec<Bucket> = (first / width..=last / width)
            .map(|number| Bucket {
                since: Timestamp::from_nanos(number * width),
                attacks: 0,
            })
            .collect();
        let mut add = |at: u64, attacks: usize| {
            let index =
                usize::try_from((at / width).saturating_sub(first / width)).unwrap_or(usize::MAX);
            if let Some(bucket) = buckets.get_mut(index) {
                bucket.attacks += attacks;
            }
        };
        for selected in self.select_in_segments(&Selector::new(filter)) {
            let times = &selected.segment.times;
            let mut index = selected.range.start;
            while index < selected.range.end {
                let at = times.get(index);
                let next = times.next_at_least(
                    (at / width + 1).saturating_mul(width),
                    index + 1..selected.range.end,
                );
                add(at, selected.count_within(index..next));
                index = next;
            }
        }
        self.tail_rows(filter, AttackOrder::Oldest)
            .for_each(|row| add(row.at.nanos(), 1));
        buckets
    }

    pub(super) fn select_in_segments<'a>(
        &'a self,
        selector: &Selector<'_>,
    ) -> impl Iterator<Item = Selected<'a>> {
        let segments = self.segments.iter().enumerate();
        segments
            .filter_map(|(index, segment)| selector.select(segment, self.dropped_rows_of(index)))
    }

    fn pieces(&self, order: AttackOrder) -> impl Iterator<Item = Piece<'_>> {
        let count = self.segments.len();
        (0..=count).map(move |piece| {
            let piece = if order == AttackOrder::Oldest {
                piece
            } else {
                count - piece
            };
            let segment = self.segments.get(piece);
            segment.map_or(Piece::Tail, |segment| {
                Piece::Segment(segment, self.dropped_rows_of(piece))
            })
        })
    }

    pub(super) fn tail_rows<'a>(
        &'a self,
        filter: &AttackFilter,
        order: AttackOrder,
    ) -> impl Iterator<Item = &'a AttackRow> {
        let count = self.tail.len();
        let indexes = (0..count).map(move |index| {
            if order == AttackOrder::Oldest {
                index
            } else {
                count - 1 - index
            }
        });
        indexes
            .filter_map(|index| self.tail.get(index))
            .map(Arc::as_ref)
            .filter(|row| filter.fits(row))
    }
}

/// A part of the log that is searched as a whole.
enum Piece<'a> {
    /// A segment, and the number of its dropped first rows.
    Segment(&'a Segment, usize),
    Tail,
}

/// One of two iterators.
enum Either<L, R> {
    Left(L),
    Right(R),
}

impl<T, L: Iterator<Item = T>, R: Iterator<Item = T>> Iterator for Either<L, R> {
    type Item = T;

    fn next(&mut self) -> Option<T> {
        match self {
            Self::Left(left) => left.next(),
            Self::Right(right) => right.next(),
        }
    }
}

/// Skips items and reduces the number that remains to skip.
fn skipping<T>(skip: &mut usize, items: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    items.skip_while(move |_| {
        let is_left_out = *skip > 0;
        *skip = skip.saturating_sub(1);
        is_left_out
    })
}

/// The most frequent values, in descending order of count.
fn most_frequent<T: Copy>(
    mut counts: Vec<(T, usize)>,
    limit: usize,
    to_group_value: impl Fn(T) -> GroupValue,
) -> Vec<(GroupValue, usize)> {
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts
        .into_iter()
        .take(limit)
        .map(|(item, count)| (to_group_value(item), count))
        .collect()
}

/// The width of a bucket in nanoseconds, widened so that this span does not need too many buckets.
/// A span that begins within a bucket touches one more.
fn bucket_width(bucket: Duration, span: u64) -> u64 {
    let requested = u64::try_from(bucket.as_nanos()).unwrap_or(u64::MAX).max(1);
    requested.saturating_mul((span / requested).div_ceil(MAX_BUCKETS - 2).max(1))
}
