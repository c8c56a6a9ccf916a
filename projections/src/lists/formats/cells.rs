//! Splits the rows of a table into cells.

use std::borrow::Cow;
use std::ops::Range;

use super::columns::MAX_COLUMNS;
use super::words::{head, offset};

/// The maximum number of bytes of a quoted cell. A quote that is not closed by then is part of the
/// text.
const LONGEST_QUOTED: usize = 32 << 10;

/// The trimmed cells of a row.
pub(super) type Row<'a> = Vec<Cow<'a, str>>;

/// How a table's rows are split into cells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cut {
    /// At this character, with quotes as in RFC 4180.
    At(char),
    /// At spaces.
    Spaces,
    /// At fixed positions: each range is the span of a column's name in the header line.
    Aligned(Vec<Range<usize>>),
}

impl Cut {
    /// The column positions that a line of names or of dashes marks; `gap` separates the columns.
    pub(super) fn from_heading(line: &str, gap: &str) -> Self {
        let names = line
            .split(gap)
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .take(MAX_COLUMNS);
        Self::Aligned(names.map(|name| character_span(line, name)).collect())
    }

    /// The rows of a text, each with its source text.
    pub(super) fn rows<'a>(&self, text: &'a str) -> impl Iterator<Item = (&'a str, Row<'a>)> {
        let mut rest = text;
        std::iter::from_fn(move || {
            let unread = Some(rest).filter(|rest| !rest.is_empty())?;
            let (line, remainder) = unread.split_once('\n').unwrap_or((unread, ""));
            let (row, remainder) = match self {
                Self::At(separator) => split_separated_row(unread, *separator),
                Self::Spaces => (
                    line.split_whitespace()
                        .take(MAX_COLUMNS)
                        .map(Cow::from)
                        .collect(),
                    remainder,
                ),
                Self::Aligned(columns) => {
                    (split_aligned_row(head(line, 1_024), columns), remainder)
                }
            };
            rest = remainder;
            Some((unread.get(..unread.len() - remainder.len())?, row))
        })
    }
}

/// The cells of the first row, and the text after that row.
fn split_separated_row(text: &str, separator: char) -> (Row<'_>, &str) {
    let mut row = Vec::new();
    let mut rest = text;
    loop {
        let (cell, remainder) = split_quoted_cell(rest, separator).unwrap_or_else(|| {
            let (cell, remainder) =
                rest.split_at(rest.find([separator, '\n']).unwrap_or(rest.len()));
            (cell.trim().into(), remainder)
        });
        if row.len() < MAX_COLUMNS {
            row.push(cell);
        }
        match remainder.strip_prefix(separator) {
            Some(next) => rest = next,
            None => return (row, remainder.strip_prefix('\n').unwrap_or(remainder)),
        }
    }
}

/// The quoted cell at the start of a text, and the text after it; `None` if no such cell is there.
fn split_quoted_cell(text: &str, separator: char) -> Option<(Cow<'_, str>, &str)> {
    let inner = text.trim_start_matches(' ').strip_prefix('"')?;
    let mut quotes = head(inner, LONGEST_QUOTED)
        .match_indices('"')
        .map(|(position, _)| position)
        .peekable();
    let end = loop {
        let position = quotes.next()?;
        if quotes.next_if_eq(&(position + 1)).is_none() {
            break position;
        }
    };
    let cell = inner.get(..end)?.trim();
    let remainder = inner.get(end + 1..)?.trim_start_matches(' ');
    let cell = if cell.contains('"') {
        cell.replace("\"\"", "\"").into()
    } else {
        cell.into()
    };
    (remainder.is_empty() || remainder.starts_with([separator, '\n'])).then_some((cell, remainder))
}

/// Splits a row of an aligned table. A word belongs to the last column that begins before its end,
/// so numbers may be right-aligned.
fn split_aligned_row<'a>(line: &'a str, columns: &[Range<usize>]) -> Row<'a> {
    let mut cells: Vec<Option<Range<usize>>> = vec![None; columns.len()];
    for word in line.split_whitespace() {
        let word_span = character_span(line, word);
        let start = offset(line, word);
        let overlapping_column = columns
            .iter()
            .position(|column| column.start < word_span.end && word_span.start < column.end);
        let column = overlapping_column.or_else(|| {
            columns
                .iter()
                .rposition(|column| column.start < word_span.end)
        });
        if let Some(cell) = cells.get_mut(column.unwrap_or_default()) {
            *cell = Some(cell.as_ref().map_or(start, |cell| cell.start)..start + word.len());
        }
    }
    cells
        .into_iter()
        .map(|cell| {
            cell.and_then(|cell| line.get(cell))
                .unwrap_or_default()
                .into()
        })
        .collect()
}

fn character_span(line: &str, word: &str) -> Range<usize> {
    let start = super::words::before_slice(line, word).chars().count();
    start..start + word.chars().count()
}
