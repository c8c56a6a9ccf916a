//! Cells of comma-separated files (RFC 4180) that spreadsheets do not mistake for formulas.

/// Spreadsheets treat a cell that begins like this as a formula, unless an apostrophe stands in
/// front. A text that begins with an apostrophe gets another one, so that it can be read back.
const GUARDED: [char; 5] = ['=', '+', '-', '@', '\''];

/// Adds an untrusted text as a cell.
pub fn push_text(text: &str, out: &mut String) {
    out.push('"');
    if text.trim_start().starts_with(GUARDED) {
        out.push('\'');
    }
    out.push_str(&text.replace('"', "\"\""));
    out.push('"');
}
