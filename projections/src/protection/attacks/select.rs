//! Selects the rows of a segment that match a filter. The dictionaries answer most of a filter: a
//! term that matches all values or none needs no access to the rows.

use std::hash::Hash;
use std::ops::Range;

use memchr::memmem::Finder;

use super::AttackOrder;
use super::column::{Column, Dictionary};
use super::filter::{AttackFilter, Condition, Range as Stretch, Term};
use super::rows::{CodedRows, MatchingRows};
use super::segment::Segment;
use crate::protection::owners::Systems;

/// The number of rows that are marked at a time. A page is mostly found in the first few thousand.
const BLOCK_ROWS: usize = 4_096;
/// Searching for a marked row costs this many times more than scanning a row.
const SEARCH_COST_FACTOR: usize = 8;

/// A filter that is prepared for segments.
pub(super) struct Selector<'a> {
    range: Stretch,
    terms: Vec<(&'a Term, Option<Finder<'a>>)>,
}

/// Selected rows of a segment.
pub(super) struct Selected<'a> {
    pub(super) segment: &'a Segment,
    pub(super) range: Range<usize>,
    /// The terms that only some rows match.
    terms: Vec<Marking<'a>>,
}

/// Rows that match in at least one column; or, if excluded, those that match in none.
struct Marking<'a> {
    /// The matching rows of each column, with the first row from which they count.
    columns: Vec<(usize, MatchingRows<'a>)>,
    is_excluded: bool,
}

impl<'a> Selector<'a> {
    pub(super) fn new(filter: &'a AttackFilter) -> Self {
        let finder = |term: &'a Term| term.condition.text().map(|text| Finder::new(text.needle()));
        Self {
            range: filter.range,
            terms: filter
                .terms
                .iter()
                .map(|term| (term, finder(term)))
                .collect(),
        }
    }

    /// The matching rows without the dropped first ones; `None` if there are certainly none.
    pub(super) fn select<'s>(
        &self,
        segment: &'s Segment,
        dropped_rows: usize,
    ) -> Option<Selected<'s>> {
        let range = self.range.rows(segment, dropped_rows);
        if range.is_empty() {
            return None;
        }
        let mut terms = Vec::new();
        for (
            Term {
                condition,
                is_excluded,
            },
            finder,
        ) in &self.terms
        {
            if let Condition::Owned(systems) = condition {
                terms.push(rows_of_owned_systems(systems, segment)?);
                continue;
            }
            let mut values = matching_codes(condition, finder.as_ref(), segment);
            values.retain(|(_, codes)| !codes.is_empty());
            let matches_every_row = values
                .iter()
                .any(|(rows, codes)| codes.len() == rows.value_count());
            if !matches_every_row && !values.is_empty() {
                let columns = values
                    .iter()
                    .map(|(rows, codes)| (0, rows.rows_with_codes(codes)))
                    .collect();
                terms.push(Marking {
                    columns,
                    is_excluded: *is_excluded,
                });
            } else if matches_every_row == *is_excluded {
                return None;
            }
        }
        Some(Selected {
            segment,
            range,
            terms,
        })
    }
}

/// The rows whose victim was one of these systems at their time; `None` if there are none.
fn rows_of_owned_systems<'s>(systems: &Systems, segment: &'s Segment) -> Option<Marking<'s>> {
    let victims = &segment.victims;
    let mut by_first_row = std::collections::BTreeMap::<usize, Vec<u16>>::new();
    for code in victims.codes_where(|victim| systems.owned_since(victim).is_some()) {
        let since = victims
            .values
            .item(code.into())
            .and_then(|victim| systems.owned_since(victim))?;
        by_first_row
            .entry(segment.first_row_since(since))
            .or_default()
            .push(code);
    }
    let columns = Vec::from_iter(
        by_first_row
            .iter()
            .map(|(first, codes)| (*first, victims.rows.rows_with_codes(codes))),
    );
    (!columns.is_empty()).then_some(Marking {
        columns,
        is_excluded: false,
    })
}

/// The columns that a condition searches, with their matching values.
fn matching_codes<'s>(
    condition: &Condition,
    finder: Option<&Finder<'_>>,
    segment: &'s Segment,
) -> Vec<(&'s CodedRows, Vec<u16>)> {
    fn column_matches<T: Hash + Ord + Copy + 'static>(
        column: &Column<Vec<T>>,
        fits: impl Fn(T) -> bool,
    ) -> (&CodedRows, Vec<u16>) {
        (&column.rows, column.codes_where(fits))
    }
    let Segment {
        hosts,
        sources,
        victims,
        agents,
        accounts,
        kinds,
        rules,
        countries,
        ..
    } = segment;
    let containing = |column: &'s Column<_>| (&column.rows, codes_containing(column, finder));
    match condition {
        Condition::Anywhere(text, wanted_hosts) => vec![
            column_matches(hosts, |host| wanted_hosts.contains(&host)),
            (&sources.rows, sources.values.codes_matching(text)),
            (&victims.rows, victims.values.codes_matching(text)),
            containing(agents),
            containing(accounts),
        ],
        Condition::Source(text) => vec![(&sources.rows, sources.values.codes_matching(text))],
        Condition::Victim(text) => vec![(&victims.rows, victims.values.codes_matching(text))],
        Condition::Agent(_) => vec![containing(agents)],
        Condition::Account(_) => vec![containing(accounts)],
        Condition::Kind(kind) => vec![column_matches(kinds, |value| value == *kind)],
        Condition::Rule(rule) => vec![column_matches(rules, |value| value == *rule)],
        Condition::Country(country) => vec![column_matches(countries, |value| value == *country)],
        Condition::Host(wanted_hosts) => {
            vec![column_matches(hosts, |host| wanted_hosts.contains(&host))]
        }
        Condition::Owned(_) => Vec::new(), // See `owned`.
        Condition::System { ranges, is_within } => {
            vec![(
                &victims.rows,
                victims.codes_where(|victim| ranges.contains(victim) == *is_within),
            )]
        }
    }
}

fn codes_containing(column: &Column<super::texts::Texts>, finder: Option<&Finder<'_>>) -> Vec<u16> {
    finder
        .map(|finder| column.values.containing(finder))
        .unwrap_or_default()
}

impl Stretch {
    /// The rows of a segment in the filter's time range, without the dropped first ones.
    fn rows(&self, segment: &Segment, dropped_rows: usize) -> Range<usize> {
        let end = self
            .until
            .map_or(segment.len(), |until| segment.first_row_since(until));
        dropped_rows.max(segment.first_row_since(self.since))
            ..end.min(segment.first_row_after(self.last))
    }
}

impl<'a> Selected<'a> {
    /// The number of selected rows.
    pub(super) fn count(&self) -> usize {
        if let [
            Marking {
                columns,
                is_excluded,
            },
        ] = self.terms.as_slice()
            && let [(0, MatchingRows { count, .. })] = columns.as_slice()
            && self.range.len() == self.segment.len()
        {
            return if *is_excluded {
                self.range.len() - count
            } else {
                *count
            };
        }
        self.count_within(self.range.clone())
    }

    /// The number of selected rows within a part of the range.
    pub(super) fn count_within(&self, part: Range<usize>) -> usize {
        if self.terms.is_empty() {
            return part.len();
        }
        blocks(part).map(|block| count(&self.marks(block))).sum()
    }

    /// The number of selected rows for each value of a column.
    pub(super) fn counts<D: Dictionary>(&self, column: &Column<D>) -> Vec<u32> {
        if self.terms.is_empty() {
            return column.rows.counts(self.range.clone());
        }
        let mut counts = vec![0; column.rows.value_count()];
        for block in blocks(self.range.clone()) {
            let start = block.start;
            let marks = self.marks(block);
            if marks.len() / SEARCH_COST_FACTOR < count(&marks) {
                column.rows.count_marked(start, &marks, &mut counts);
                continue;
            }
            for code in marked_rows(start, &marks).filter_map(|row| column.rows.code(row)) {
                if let Some(count) = counts.get_mut(code) {
                    *count += 1;
                }
            }
        }
        counts
    }

    /// The indexes of the selected rows.
    pub(super) fn row_indexes(&self, order: AttackOrder) -> Box<dyn Iterator<Item = usize> + '_> {
        match (order, self.terms.is_empty()) {
            (AttackOrder::Oldest, true) => Box::new(self.range.clone()),
            (AttackOrder::Newest, true) => Box::new(self.range.clone().rev()),
            (AttackOrder::Oldest, false) => {
                Box::new(blocks(self.range.clone()).flat_map(|block| self.selected_rows_in(block)))
            }
            (AttackOrder::Newest, false) => Box::new(
                blocks(self.range.clone())
                    .rev()
                    .flat_map(|block| self.selected_rows_in(block).into_iter().rev()),
            ),
        }
    }

    fn selected_rows_in(&self, block: Range<usize>) -> Vec<usize> {
        let start = block.start;
        let marks = self.marks(block);
        if count(&marks) <= marks.len() / SEARCH_COST_FACTOR {
            return marked_rows(start, &marks).collect();
        }
        (start..)
            .zip(marks)
            .filter(|(_, mark)| *mark != 0)
            .map(|(row, _)| row)
            .collect()
    }

    /// A byte for each row of the block: 1 if the row matches all terms, otherwise 0.
    fn marks(&self, block: Range<usize>) -> Vec<u8> {
        let mut terms = self.terms.iter().map(|term| term.marks(block.clone()));
        let mut fitting = terms.next().unwrap_or_else(|| vec![1; block.len()]);
        for marks in terms {
            fitting
                .iter_mut()
                .zip(&marks)
                .for_each(|(fits, mark)| *fits &= *mark);
        }
        fitting
    }
}

impl Marking<'_> {
    /// A byte for each row of the block: 1 if the row matches, otherwise 0.
    fn marks(&self, block: Range<usize>) -> Vec<u8> {
        let mut marks = vec![0_u8; block.len()];
        for (first, matching) in self.columns.iter().filter(|(first, _)| *first < block.end) {
            let first = block.start.max(*first);
            matching.mark(
                first,
                marks.get_mut(first - block.start..).unwrap_or_default(),
            );
        }
        if self.is_excluded {
            marks.iter_mut().for_each(|mark| *mark ^= 1);
        }
        marks
    }
}

/// Splits a range at fixed boundaries.
fn blocks(range: Range<usize>) -> impl DoubleEndedIterator<Item = Range<usize>> {
    let Range { start, end } = range;
    let cuts = start / BLOCK_ROWS..end.div_ceil(BLOCK_ROWS);
    cuts.map(move |block| start.max(block * BLOCK_ROWS)..end.min((block + 1) * BLOCK_ROWS))
}

/// The indexes of the marked rows; the first mark belongs to row `from`.
fn marked_rows(from: usize, marks: &[u8]) -> impl Iterator<Item = usize> {
    memchr::memchr_iter(1, marks).map(move |offset| from + offset)
}

/// The number of marked rows. They are summed in small groups, so that each sum fits into a byte
/// and sixteen are computed at once.
fn count(marks: &[u8]) -> usize {
    let (groups, rest) = marks.as_chunks::<128>();
    let sum = |marks: &[u8]| usize::from(marks.iter().sum::<u8>());
    groups.iter().map(|group| sum(group)).sum::<usize>() + sum(rest)
}
