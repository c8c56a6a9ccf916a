//! Maps rows to values, and finds the rows of some values.

use std::ops::{Range, RangeInclusive};

use serde::{Deserialize, Serialize};

use super::codes::{Codes, to_u16};

/// The value of each row, as an index into the dictionary.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct CodedRows {
    pub(super) codes: Codes,
    /// For each value, the number of rows with lower values. A last item has the total number of
    /// rows.
    #[serde(with = "super::packed")]
    starts: Vec<u32>,
    /// The rows sorted by value, to find those of a rare value quickly; empty if the column has no
    /// such index.
    #[serde(with = "super::packed")]
    order: Vec<u16>,
}

/// Whether a column also has an index of its rows by value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lookup {
    /// Without an index, a search scans all rows.
    Scan,
    /// The index takes two more bytes for each row.
    ByValue,
}

impl CodedRows {
    /// Rows with these indexes into a dictionary of `values` values.
    pub(super) fn new(codes: Codes, values: usize, lookup: Lookup) -> Self {
        let mut starts = Vec::with_capacity(values + 1);
        let mut rows_so_far = 0;
        starts.push(0);
        starts.extend(
            codes
                .counts(0..codes.len(), values)
                .into_iter()
                .map(|count| {
                    rows_so_far += count;
                    rows_so_far
                }),
        );
        let mut order = Vec::new();
        if lookup == Lookup::ByValue {
            order = vec![0; codes.len()];
            let mut next = starts.clone();
            let mut row = 0;
            codes.for_each(0..codes.len(), |code| {
                if let Some(next_slot) = next.get_mut(code)
                    && let Some(slot) = order.get_mut(*next_slot as usize)
                {
                    *slot = to_u16(row);
                    *next_slot += 1;
                }
                row += 1;
            });
        }
        Self {
            codes,
            starts,
            order,
        }
    }

    /// The number of values.
    pub(super) fn value_count(&self) -> usize {
        self.starts.len().saturating_sub(1)
    }

    /// The index of a row's value.
    pub(super) fn code(&self, row: usize) -> Option<usize> {
        self.codes.get(row)
    }

    /// The number of rows with this value.
    fn count(&self, code: usize) -> u32 {
        let start = |code: usize| self.starts.get(code).copied().unwrap_or_default();
        start(code + 1).saturating_sub(start(code))
    }

    /// The number of rows with one of these values.
    fn count_of(&self, codes: &[u16]) -> usize {
        codes
            .iter()
            .map(|code| self.count(usize::from(*code)) as usize)
            .sum()
    }

    /// The number of rows of each value in a range. If fewer rows are outside of the range, those
    /// are counted and subtracted.
    pub(super) fn counts(&self, range: Range<usize>) -> Vec<u32> {
        let rows = self.codes.len();
        if range.len() <= rows / 2 {
            return self.codes.counts(range, self.value_count());
        }
        let ends = self.starts.iter().skip(1);
        let mut counts: Vec<u32> = ends
            .zip(&self.starts)
            .map(|(end, start)| end.saturating_sub(*start))
            .collect();
        for outside in [0..range.start, range.end..rows]
            .into_iter()
            .filter(|outside| !outside.is_empty())
        {
            for (count, outside_count) in counts
                .iter_mut()
                .zip(self.codes.counts(outside, self.value_count()))
            {
                *count = count.saturating_sub(outside_count);
            }
        }
        counts
    }

    /// Adds the number of marked rows of each value. The first mark belongs to row `from`.
    pub(super) fn count_marked(&self, from: usize, marks: &[u8], counts: &mut [u32]) {
        let mut marks = marks.iter();
        self.codes
            .for_each(from..from.saturating_add(marks.len()), |code| {
                if let (Some(count), Some(mark)) = (counts.get_mut(code), marks.next()) {
                    *count += u32::from(*mark);
                }
            });
    }

    /// The rows of one value in order, if the column has an index.
    fn rows_of(&self, code: usize) -> &[u16] {
        let start = |code: usize| self.starts.get(code).map_or(0, |start| *start as usize);
        self.order
            .get(start(code)..start(code + 1))
            .unwrap_or_default()
    }

    /// Prepares a search for rows with one of these values, which are sorted.
    pub(super) fn rows_with_codes(&self, codes: &[u16]) -> MatchingRows<'_> {
        // Reading a row by index costs this many times more than scanning it.
        const INDEX_COST_FACTOR: usize = 16;
        // Up to this many runs, comparing is faster than a table lookup.
        const MAX_RUNS: usize = 6;
        let count = self.count_of(codes);
        let runs = codes.chunk_by(|code, next| code + 1 == *next);
        let access_path = if !self.order.is_empty() && count <= self.codes.len() / INDEX_COST_FACTOR
        {
            let mut rows: Vec<u16> = codes
                .iter()
                .flat_map(|code| self.rows_of(usize::from(*code)))
                .copied()
                .collect();
            rows.sort_unstable();
            AccessPath::Rows(rows)
        } else if runs.clone().take(MAX_RUNS + 1).count() <= MAX_RUNS {
            AccessPath::Runs(
                &self.codes,
                runs.filter_map(|run| Some(*run.first()?..=*run.last()?))
                    .collect(),
            )
        } else {
            let mut is_wanted = vec![0_u8; self.value_count()];
            for code in codes {
                if let Some(slot) = is_wanted.get_mut(usize::from(*code)) {
                    *slot = 1;
                }
            }
            AccessPath::Table(&self.codes, is_wanted)
        };
        MatchingRows { count, access_path }
    }

    pub(super) fn bytes(&self) -> usize {
        self.codes.bytes()
            + size_of_val(self.starts.as_slice())
            + size_of_val(self.order.as_slice())
    }
}

/// Rows that have one of some values.
pub(super) struct MatchingRows<'a> {
    /// The number of matching rows.
    pub(super) count: usize,
    access_path: AccessPath<'a>,
}

/// How the rows are found.
enum AccessPath<'a> {
    /// The rows themselves.
    Rows(Vec<u16>),
    /// The values form few runs, such as those with a common beginning: many rows are compared at
    /// once.
    Runs(&'a Codes, Vec<RangeInclusive<u16>>),
    /// Each row's value is looked up in a table, which has a 1 for each matching value.
    Table(&'a Codes, Vec<u8>),
}

impl MatchingRows<'_> {
    /// Marks the rows. The first mark belongs to row `from`.
    pub(super) fn mark(&self, from: usize, marks: &mut [u8]) {
        let range = from..from.saturating_add(marks.len());
        match &self.access_path {
            AccessPath::Rows(rows) => {
                let first = rows.partition_point(|row| usize::from(*row) < from);
                for row in rows.get(first..).unwrap_or_default() {
                    let Some(mark) = marks.get_mut(usize::from(*row) - from) else {
                        break;
                    };
                    *mark = 1;
                }
            }
            AccessPath::Runs(codes, runs) => {
                runs.iter().for_each(|run| codes.mark_run(run, from, marks))
            }
            AccessPath::Table(codes, is_wanted) => {
                let mut marks = marks.iter_mut();
                codes.for_each(range, |code| {
                    if let (Some(mark), Some(is_wanted)) = (marks.next(), is_wanted.get(code)) {
                        *mark |= is_wanted;
                    }
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protection::attacks::column::Column;

    #[test]
    fn rows_are_marked_the_same_however_they_are_found() {
        let items: Vec<u32> = (0..2_000).map(|number| number % 300).collect();
        for lookup in [Lookup::Scan, Lookup::ByValue] {
            let column = Column::<Vec<u32>>::of(items.iter().copied(), lookup);
            for wanted in [
                vec![],
                vec![5],
                (0..40).collect(),
                (0..300).collect::<Vec<u16>>(),
            ] {
                let mut marks = vec![0; 1_500];
                let matching = column.rows.rows_with_codes(&wanted);
                matching.mark(250, &mut marks);
                let expected =
                    |row: usize| u8::from(wanted.contains(&u16::try_from(row % 300).unwrap()));
                let expected: Vec<u8> = (250..1_750).map(expected).collect();
                assert_eq!(marks, expected, "{lookup:?} {}", wanted.len());
                let mut counts = vec![0; 300];
                column.rows.count_marked(250, &marks, &mut counts);
                assert_eq!(
                    counts.iter().sum::<u32>() as usize,
                    marks.iter().filter(|mark| **mark == 1).count()
                );
            }
            let mut counts = vec![0; 300];
            column.rows.count_marked(250, &[1; 1_500], &mut counts);
            assert_eq!(column.rows.counts(250..1_750), counts);
        }
    }
}
