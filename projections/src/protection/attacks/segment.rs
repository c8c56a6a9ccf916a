//! Attacks stored column by column. A segment never changes, so it can be read while others are
//! added.

use std::hash::Hash;
use std::ops::Range;

use log_format::event::{AttackKind, Country, Evidence, Rule, Sanction, Scope, Text};
use log_format::ids::{HostId, LogIndex, Position};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::addresses::Addresses;
use super::column::{Column, Dictionary};
use super::numbers::Numbers;
use super::rows::Lookup;
use super::shown::ShownTexts;
use super::texts::Texts;
use super::{AttackRow, text_bytes};
use crate::common::{Canonical, CanonicalHasher};

/// The maximum number of rows of a segment, so that an index fits into two bytes.
pub(super) const MAX_SEGMENT_ROWS: usize = 65_536;

/// Attacks, oldest first.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Segment {
    rows: usize,
    sum: RowSum,
    text_bytes: u64,
    indexes: Numbers,
    ordinals: Numbers,
    pub(super) times: Numbers,
    /// Time between observation and acceptance; negative if clocks differ.
    delays: Numbers,
    source_ports: Numbers,
    counts: Numbers,
    pub(super) hosts: Column<Vec<HostId>>,
    pub(super) sources: Column<Addresses>,
    pub(super) victims: Column<Addresses>,
    victim_ports: Column<Vec<u16>>,
    pub(super) kinds: Column<Vec<AttackKind>>,
    pub(super) rules: Column<Vec<Rule>>,
    details: Column<Vec<(Evidence, Sanction, bool, Scope)>>,
    pub(super) agents: Column<Texts>,
    pub(super) accounts: Column<Texts>,
    lines: ShownTexts,
    pub(super) countries: Column<Vec<Option<Country>>>,
}

/// A fingerprint of rows. Fingerprints can be added, so the sum does not depend on the division
/// into segments.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RowSum([u64; 4]);

impl RowSum {
    /// The fingerprint of one row, which is unique because it includes the position in the log.
    pub(super) fn of(row: &AttackRow) -> Self {
        let hash = CanonicalHasher::of(|out| row.put(out));
        let mut sum = [0; 4];
        for (lane, bytes) in sum.iter_mut().zip(hash.as_chunks::<8>().0) {
            *lane = u64::from_le_bytes(*bytes);
        }
        Self(sum)
    }

    #[must_use]
    pub(super) fn plus(mut self, other: Self) -> Self {
        self.0
            .iter_mut()
            .zip(other.0)
            .for_each(|(lane, other)| *lane = lane.wrapping_add(other));
        self
    }
}

impl Canonical for RowSum {
    fn put(&self, out: &mut CanonicalHasher) {
        self.0.iter().for_each(|lane| lane.put(out));
    }
}

impl Segment {
    /// Builds a segment of at most [`MAX_SEGMENT_ROWS`] attacks.
    pub(super) fn of<'a, R>(rows: R) -> Self
    where
        R: ExactSizeIterator<Item = &'a AttackRow> + Clone,
    {
        Self {
            rows: rows.len(),
            sum: rows
                .clone()
                .fold(RowSum::default(), |sum, row| sum.plus(RowSum::of(row))),
            text_bytes: rows.clone().map(AttackRow::text_bytes).sum(),
            indexes: numbers(rows.clone().map(|row| row.id.index.get())),
            ordinals: numbers(rows.clone().map(|row| u64::from(row.id.ordinal))),
            times: numbers(rows.clone().map(|row| row.at.nanos())),
            delays: numbers(
                rows.clone()
                    .map(|row| zigzag_encode(row.at.nanos().wrapping_sub(row.observed_at.nanos()))),
            ),
            source_ports: numbers(rows.clone().map(|row| u64::from(row.source_port))),
            counts: numbers(rows.clone().map(|row| u64::from(row.count))),
            hosts: column(rows.clone().map(|row| row.host)),
            sources: Column::of(rows.clone().map(|row| row.source), Lookup::ByValue),
            victims: Column::of(rows.clone().map(|row| row.victim), Lookup::Scan),
            victim_ports: column(rows.clone().map(|row| row.victim_port)),
            kinds: column(rows.clone().map(|row| row.attack)),
            rules: column(rows.clone().map(|row| row.rule)),
            details: column(rows.clone().map(details)),
            agents: Column::of(
                rows.clone().map(|row| row.user_agent.as_bytes()),
                Lookup::Scan,
            ),
            accounts: Column::of(rows.clone().map(|row| row.account.as_bytes()), Lookup::Scan),
            lines: ShownTexts::of(rows.clone().map(|row| row.line.as_bytes())),
            countries: column(rows.map(|row| row.country)),
        }
    }

    /// Joins rows of several segments.
    pub(super) fn join(parts: &[(&Self, Range<usize>)]) -> Self {
        let sums = parts
            .iter()
            .map(|(segment, range)| segment.fingerprint_and_text_bytes(range.clone()));
        let (sum, text_bytes) = sums.fold(
            (RowSum::default(), 0),
            |(sum, bytes), (more, more_bytes)| (sum.plus(more), bytes + more_bytes),
        );
        Self {
            rows: parts.iter().map(|(_, range)| range.len()).sum(),
            sum,
            text_bytes,
            indexes: join_numbers(parts, |segment| &segment.indexes),
            ordinals: join_numbers(parts, |segment| &segment.ordinals),
            times: join_numbers(parts, |segment| &segment.times),
            delays: join_numbers(parts, |segment| &segment.delays),
            source_ports: join_numbers(parts, |segment| &segment.source_ports),
            counts: join_numbers(parts, |segment| &segment.counts),
            hosts: join(parts, |segment| &segment.hosts, Lookup::Scan),
            sources: join(parts, |segment| &segment.sources, Lookup::ByValue),
            victims: join(parts, |segment| &segment.victims, Lookup::Scan),
            victim_ports: join(parts, |segment| &segment.victim_ports, Lookup::Scan),
            kinds: join(parts, |segment| &segment.kinds, Lookup::Scan),
            rules: join(parts, |segment| &segment.rules, Lookup::Scan),
            details: join(parts, |segment| &segment.details, Lookup::Scan),
            agents: join(parts, |segment| &segment.agents, Lookup::Scan),
            accounts: join(parts, |segment| &segment.accounts, Lookup::Scan),
            lines: ShownTexts::join(&column_of_each_part(parts, |segment| &segment.lines)),
            countries: join(parts, |segment| &segment.countries, Lookup::Scan),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.rows
    }

    /// Rebuilds an attack.
    pub(super) fn row(&self, index: usize) -> Option<AttackRow> {
        let at = self.times.get(index);
        let (evidence, sanction, known_user_agent, scope) = self.details.get(index)?;
        Some(AttackRow {
            id: self.id(index),
            at: Timestamp::from_nanos(at),
            observed_at: Timestamp::from_nanos(
                at.wrapping_sub(zigzag_decode(self.delays.get(index))),
            ),
            host: self.hosts.get(index)?,
            source: self.sources.get(index)?,
            source_port: u16::try_from(self.source_ports.get(index)).ok()?,
            victim: self.victims.get(index)?,
            victim_port: self.victim_ports.get(index)?,
            attack: self.kinds.get(index)?,
            rule: self.rules.get(index)?,
            evidence,
            sanction,
            user_agent: Text::new(self.agents.get(index)?),
            known_user_agent,
            count: u32::try_from(self.counts.get(index)).ok()?,
            scope,
            account: Text::new(self.accounts.get(index)?),
            line: Text::new(self.lines.get(index)?),
            country: self.countries.get(index)?,
        })
    }

    /// A row's position in the log.
    pub(super) fn id(&self, index: usize) -> Position {
        let ordinal = u16::try_from(self.ordinals.get(index)).unwrap_or(u16::MAX);
        Position {
            index: LogIndex::new(self.indexes.get(index)),
            ordinal,
        }
    }

    /// The rows of an entry.
    pub(super) fn rows_of_entry(&self, index: LogIndex) -> Range<usize> {
        self.indexes.first_at_least(index.get(), 0..self.rows)..self.first_row_after(index)
    }

    /// The first row after an entry.
    pub(super) fn first_row_after(&self, last: LogIndex) -> usize {
        match last.get().checked_add(1) {
            Some(next) => self.indexes.first_at_least(next, 0..self.rows),
            None => self.rows,
        }
    }

    /// The first row that was accepted at this time or later.
    pub(super) fn first_row_since(&self, at: Timestamp) -> usize {
        self.times.first_at_least(at.nanos(), 0..self.rows)
    }

    /// The fingerprint of all rows.
    pub(super) fn sum(&self) -> RowSum {
        self.sum
    }

    /// Fingerprint and bytes of text of some rows.
    pub(super) fn fingerprint_and_text_bytes(&self, range: Range<usize>) -> (RowSum, u64) {
        if range == (0..self.rows) {
            return (self.sum, self.text_bytes);
        }
        let rows = range.filter_map(|index| self.row(index));
        rows.fold((RowSum::default(), 0), |(sum, bytes), row| {
            (sum.plus(RowSum::of(&row)), bytes + row.text_bytes())
        })
    }

    /// Bytes of the texts of a row.
    pub(super) fn text_bytes_of(&self, index: usize) -> u64 {
        let texts = [
            self.agents.get(index),
            self.accounts.get(index),
            self.lines.get(index),
        ];
        text_bytes(texts.map(Option::unwrap_or_default))
    }

    /// Approximate bytes in memory.
    pub(super) fn bytes(&self) -> usize {
        let numbers = [
            &self.indexes,
            &self.ordinals,
            &self.times,
            &self.delays,
            &self.source_ports,
            &self.counts,
        ];
        numbers.iter().map(|column| column.bytes()).sum::<usize>()
            + self.hosts.bytes()
            + self.sources.bytes()
            + self.victims.bytes()
            + self.victim_ports.bytes()
            + self.kinds.bytes()
            + self.rules.bytes()
            + self.details.bytes()
            + self.agents.bytes()
            + self.accounts.bytes()
            + self.lines.bytes()
            + self.countries.bytes()
    }
}

fn numbers(numbers: impl Iterator<Item = u64>) -> Numbers {
    Numbers::of(&numbers.collect::<Vec<_>>())
}

fn column<T: Hash + Ord + Copy>(items: impl ExactSizeIterator<Item = T>) -> Column<Vec<T>> {
    Column::of(items, Lookup::Scan)
}

fn details(row: &AttackRow) -> (Evidence, Sanction, bool, Scope) {
    (row.evidence, row.sanction, row.known_user_agent, row.scope)
}

fn join<'a, D: Dictionary + 'a>(
    parts: &[(&'a Segment, Range<usize>)],
    column: fn(&Segment) -> &Column<D>,
    lookup: Lookup,
) -> Column<D> {
    Column::join(&column_of_each_part(parts, column), lookup)
}

/// One column of each part.
fn column_of_each_part<'a, C>(
    parts: &[(&'a Segment, Range<usize>)],
    column: fn(&Segment) -> &C,
) -> Vec<(&'a C, Range<usize>)> {
    parts
        .iter()
        .map(|(segment, range)| (column(segment), range.clone()))
        .collect()
}

fn join_numbers(parts: &[(&Segment, Range<usize>)], column: fn(&Segment) -> &Numbers) -> Numbers {
    let mut numbers = Vec::with_capacity(parts.iter().map(|(_, range)| range.len()).sum());
    parts
        .iter()
        .for_each(|(segment, range)| column(segment).append_to(range.clone(), &mut numbers));
    Numbers::of(&numbers)
}

/// Zigzag encoding: maps a signed difference to a number that is small if the difference is near
/// zero.
fn zigzag_encode(difference: u64) -> u64 {
    let signed = difference.cast_signed();
    ((signed << 1) ^ (signed >> 63)).cast_unsigned()
}

fn zigzag_decode(number: u64) -> u64 {
    (number >> 1) ^ (number & 1).wrapping_neg()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protection::attacks::tests::row;

    #[test]
    fn rows_come_back_from_segments_and_joined_ones() {
        let mut rows: Vec<AttackRow> = (0..300).map(row).collect();
        rows[7].observed_at = rows[7].at.after(std::time::Duration::from_secs(3));
        rows[8].scope = Scope::AddressPort(5_071);
        rows[9].country = None;
        let first = Segment::of(rows[..200].iter());
        let second = Segment::of(rows[200..].iter());
        let joined = Segment::join(&[(&first, 5..200), (&second, 0..50)]);
        let read: Vec<AttackRow> = (0..joined.len())
            .map(|index| joined.row(index).unwrap())
            .collect();
        assert_eq!(read, rows[5..250]);
        assert_eq!(joined.row(245), None);
        let whole = Segment::of(rows[5..250].iter());
        assert_eq!(
            (joined.sum, joined.text_bytes),
            (whole.sum, whole.text_bytes)
        );
        assert_eq!(joined.bytes(), whole.bytes());
        assert_eq!(
            (
                joined.first_row_after(LogIndex::new(9)),
                joined.first_row_after(LogIndex::new(u64::MAX))
            ),
            (5, 245)
        );
        assert_eq!(joined.first_row_since(rows[9].at), 4);
    }
}
