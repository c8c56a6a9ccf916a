//! A list as an exported file: one network a line with its end and its note, behind `#` or
//! comma-separated. `projections::lists` reads both.
//!
//! ```text
//! 192.0.2.0/24 # [until 2026-01-02T03:04:05.000000Z] noisy
//! 192.0.2.0/24,2026-01-02T03:04:05.000000Z,"noisy"
//! ```

use log_format::event::Text;
use projections::lists::formats::comment;
use projections::protection::ListRow;

use crate::csv::push_text;
use crate::dto::block::address_text;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Text,
    Csv,
}

/// Whether a note equals that of a file. Exports of earlier versions cut notes with an ellipsis.
pub(crate) fn is_same_note(stored: &str, in_file: &str) -> bool {
    let stored = stored.trim();
    stored == in_file
        || in_file
            .strip_suffix('…')
            .is_some_and(|prefix| stored.starts_with(prefix))
}

/// The first line of a file.
pub(crate) const fn heading(format: Format) -> &'static str {
    match format {
        Format::Text => "",
        Format::Csv => "network,expires,note\n",
    }
}

/// Writes a row as a line that can be imported again.
pub(crate) fn write_line(format: Format, row: &ListRow<'_>, out: &mut String) {
    out.push_str(&address_text(row.network));
    let note = row.note.map(Text::as_note).unwrap_or_default();
    match (format, note.trim()) {
        (Format::Text, note) => {
            let comment = comment::write(row.until, note);
            if !comment.is_empty() {
                out.extend([" # ", &comment]);
            }
        }
        (Format::Csv, note) => {
            out.extend([
                ",",
                &row.until.map(|until| until.to_string()).unwrap_or_default(),
                ",",
            ]);
            push_text(note, out);
        }
    }
    out.push('\n');
}
