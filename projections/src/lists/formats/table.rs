//! Tables: CSV with any separator, and the tables that terminals show.

use super::Unreadable;
use super::cells::{Cut, Row};
use super::columns::{Columns, Role, cells};
use super::range::AddressRange;
use super::sink::{Facts, Sink, Skip};
use super::time::is_time;
use super::words::{begins_with_range, content_lines, head, is_comment, offset};

/// The number of rows that are searched for the header.
const MAX_HEADER_ROW: usize = 48;
/// The number of rows from which the content of a column is inferred.
const SAMPLE_ROWS: usize = 1_000;
const SEPARATORS: [(char, &str); 5] = [
    (',', "CSV"),
    (';', "CSV with semicolons"),
    ('\t', "CSV with tabs"),
    ('|', "a table"),
    ('│', "a table"),
];

/// A recognised table.
pub(super) struct Table {
    form: &'static str,
    cut: Cut,
    columns: Columns,
    /// The names of the columns, as they are written; empty if there are none.
    names: String,
    /// Where the rows begin.
    start: usize,
}

/// A row that may be the names of the columns.
struct Heading<'a> {
    /// The number of known column names. Of two candidates, the one with more is the header.
    known: usize,
    line: &'a str,
    names: Row<'a>,
    below: Vec<Row<'a>>,
}

/// The table at the start of a text. Spaces count as separators only if `may_be_aligned`.
pub(super) fn recognise(text: &str, may_be_aligned: bool) -> Result<Option<Table>, Unreadable> {
    let separated = SEPARATORS.map(|(separator, form)| (Cut::At(separator), form));
    let aligned = if may_be_aligned {
        aligned_cuts(text)
    } else {
        Vec::new()
    };
    let aligned = aligned.into_iter().map(|cut| (cut, "a table"));
    let mut best: Option<(Heading<'_>, Cut, &str)> = None;
    for (cut, form) in separated.into_iter().chain(aligned) {
        let is_better = |found: &Heading<'_>| {
            let is_separated = matches!(cut, Cut::At(_));
            best.as_ref()
                .is_none_or(|(best_heading, ..)| is_separated && best_heading.known < found.known)
        };
        if let Some(found) = find_heading(text, &cut).filter(is_better) {
            best = Some((found, cut, form));
        }
    }
    let Some((
        Heading {
            line, names, below, ..
        },
        cut,
        form,
    )) = best
    else {
        return Ok(recognise_without_header(text));
    };
    let start = offset(text, line) + line.len();
    let written = line.trim().to_owned();
    Ok(Columns::from_names(&names, &below)?.map(|columns| Table {
        form,
        cut,
        columns,
        names: written,
        start,
    }))
}

/// Columns below PowerShell's dashes, below names that are two spaces apart, or between spaces.
fn aligned_cuts(text: &str) -> Vec<Cut> {
    let lines = || {
        text.lines()
            .take(MAX_HEADER_ROW)
            .map(|line| head(line, 1_024))
    };
    let dashes = lines()
        .find(|line| is_border_line(line) && line.contains("- "))
        .map(|line| Cut::from_heading(line, " "));
    let above = lines()
        .take_while(|line| !has_address(line))
        .filter(|line| line.trim().contains("  "))
        .last();
    dashes
        .into_iter()
        .chain(above.map(|line| Cut::from_heading(line, "  ")))
        .chain([Cut::Spaces])
        .collect()
}

fn find_heading<'a>(text: &'a str, cut: &Cut) -> Option<Heading<'a>> {
    let rows: Vec<_> = cut
        .rows(text)
        .filter(|(line, _)| !is_border_line(line))
        .take(SAMPLE_ROWS)
        .collect();
    let is_address = |cell: &str| AddressRange::parse(cell).is_some();
    let is_data = |(line, row): &(&str, Row<'_>)| {
        !line.starts_with('#') && row.iter().any(|cell| is_address(cell))
    };
    let data_rows: Vec<usize> = (0..)
        .zip(&rows)
        .filter(|(_, row)| is_data(row))
        .map(|(row_index, _)| row_index)
        .collect();
    let candidates =
        rows.iter()
            .enumerate()
            .take(MAX_HEADER_ROW)
            .filter_map(|(row_index, (line, names))| {
                let (_, first) = rows.get(*data_rows.iter().find(|row| row_index < **row)?)?;
                let has_address =
                    |column: usize| first.get(column).is_some_and(|cell| is_address(cell));
                let roles = names
                    .iter()
                    .enumerate()
                    .map(|(column, name)| (column, name, Role::of(name, has_address(column))));
                let known: Vec<_> = roles
                    .filter(|(_, name, role)| role.is_known() && name.len() <= 48)
                    .collect();
                let names_address = known
                    .iter()
                    .any(|(column, _, role)| has_address(*column) && *role != Role::Note);
                let is_as_wide = names.len() == first.len();
                let is_first = data_rows.first().is_some_and(|first| row_index < *first);
                let is_heading = match cut {
                    _ if names.len() < 2 || names.iter().any(|name| is_address(name)) => false,
                    Cut::At(_) if is_comment(line) => {
                        is_first
                            && names_address
                            && is_as_wide
                            && known.len() > 1
                            && has_addresses_as_cells(text, cut)
                    }
                    // Lines above the header may contain an address, such as the server's.
                    Cut::At(_) if !is_first => {
                        names_address
                            && known.len() > 1
                            && data_rows.iter().take_while(|row| **row < row_index).count() < 3
                    }
                    Cut::At(_) => {
                        names_address || (is_as_wide && data_rows.first() == Some(&(row_index + 1)))
                    }
                    Cut::Spaces => {
                        is_first && !is_comment(line) && names_address && known.len() == names.len()
                    }
                    Cut::Aligned(_) => is_first && !is_comment(line) && names_address,
                };
                is_heading.then_some((known.len(), row_index))
            });
    let (known, row_index) = candidates.max()?;
    let mut rows = rows.into_iter().skip(row_index);
    let (line, names) = rows.next()?;
    let below = rows
        .filter(|(line, _)| !line.starts_with('#'))
        .map(|(_, row)| row)
        .collect();
    Some(Heading {
        known,
        line,
        names,
        below,
    })
}

/// Recognises a table without a header whose second column has expiry times, or is left empty for
/// them.
fn recognise_without_header(text: &str) -> Option<Table> {
    SEPARATORS
        .into_iter()
        .take(3)
        .find_map(|(separator, form)| {
            let cut = Some(Cut::At(separator)).filter(|cut| has_addresses_as_cells(text, cut))?;
            // A semicolon between spaces begins a note.
            let rows = cut
                .rows(text)
                .filter(|(line, _)| !is_comment(line) && !line.contains(" ; "));
            let is_entry = |row: &Row<'_>| {
                row.len() > 1
                    && row
                        .first()
                        .and_then(|cell| AddressRange::parse(cell))
                        .is_some()
            };
            let rows: Vec<_> = rows
                .take(SAMPLE_ROWS)
                .map(|(_, row)| row)
                .filter(is_entry)
                .collect();
            let is_left_empty =
                cells(&rows, 1).next().is_none() && cells(&rows, 2).next().is_some();
            let has_ends =
                cells(&rows, 1).any(is_time) || (is_left_empty && !cells(&rows, 2).any(is_time));
            has_ends.then(|| Table {
                form,
                cut,
                columns: Columns::unnamed(&rows),
                names: String::new(),
                start: 0,
            })
        })
}

/// Whether each line that begins with an address has it as a cell. Otherwise the file is text in
/// which some lines happen to look like rows.
fn has_addresses_as_cells(text: &str, cut: &Cut) -> bool {
    let mut rows = cut
        .rows(text)
        .take(SAMPLE_ROWS)
        .filter(|(line, _)| begins_with_range(line.trim()));
    // The last line may be cut off.
    rows.all(|(line, row)| {
        !line.ends_with('\n')
            || row
                .first()
                .is_some_and(|cell| AddressRange::parse(cell).is_some())
    })
}

impl Table {
    /// Reads the rows, and returns the name of the format.
    pub(super) fn read(&self, text: &str, sink: &mut Sink<'_>) -> &'static str {
        let (above, rows) = text.split_at_checked(self.start).unwrap_or_default();
        for line in content_lines(above).filter(|line| has_address(line)) {
            sink.skip(line, Skip::Sentence);
        }
        self.columns
            .doubts
            .iter()
            .for_each(|doubt| sink.remark(doubt));
        if self.names.is_empty() {
            sink.remark("the columns have no names, and are read as network, expires, note");
            sink.are_ends_assumed = true;
        }
        for (line, row) in self.cut.rows(rows) {
            let may_be_row = !self.columns.begins_with_address();
            let is_row = !is_comment(line.trim_start())
                || (may_be_row && line.starts_with(';') && self.cut == Cut::At(';'));
            if !is_row && may_be_row && has_address(line) {
                sink.skip(line, Skip::Disabled);
            } else if is_row && !is_border_line(line) && line.trim() != self.names {
                self.columns.read_row(line, &row, &Facts::default(), sink);
            }
        }
        if self.names.contains("Scope:Value") || self.names.contains("events_count") {
            "CrowdSec's decisions"
        } else {
            self.form
        }
    }
}

/// Whether a line is blank, a table's border, or a row of empty cells.
pub(super) fn is_border_line(line: &str) -> bool {
    line.chars().all(|sign| {
        sign.is_whitespace() || "-=+|:,;\"".contains(sign) || ('─'..='╿').contains(&sign)
    })
}

fn has_address(line: &str) -> bool {
    line.split([' ', '\t', ',', ';', '"', '|'])
        .any(|word| AddressRange::parse(word).is_some())
}
