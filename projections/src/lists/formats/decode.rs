//! Refuses files that are not text, and cleans the text of the others.

use user_text::Decoded;

use super::Unreadable;

/// The magic bytes of file types that are not text, each with advice for the user.
const NOT_TEXT: [(&[u8], &str); 8] = [
    (
        b"PK\x03\x04",
        "a workbook or a ZIP archive; save the sheet as CSV, or unpack the archive",
    ),
    (
        b"\xd0\xcf\x11\xe0",
        "an Office document; save the sheet as CSV",
    ),
    (b"\x1f\x8b", "packed with gzip; unpack it"),
    (b"\xfd7zXZ", "packed with xz; unpack it"),
    (b"\x28\xb5\x2f\xfd", "packed with zstd; unpack it"),
    (
        b"%PDF-",
        "a PDF document; copy its addresses into a text file",
    ),
    (b"{\\rtf", "rich text; save it as plain text"),
    (
        b"SQLite format",
        "a database; for fail2ban's, use `fail2ban-client banned`",
    ),
];
/// The number of characters at the start of a file that are checked for control characters.
const BINARY_PROBE_CHARACTERS: usize = 512;

/// The text of a file. Invalid bytes are tolerated: they are usually in notes, and the addresses
/// beside them are still wanted.
pub(super) fn text(file: &[u8]) -> Result<Decoded<'_>, Unreadable> {
    if let Some((_, advice)) = NOT_TEXT.iter().find(|(start, _)| file.starts_with(start)) {
        return Err(Unreadable::NotText(advice));
    }
    let mut decoded = user_text::decode(file);
    let is_binary = |character: &char| matches!(character, '\u{1}'..='\u{8}' | '\u{e}'..='\u{19}');
    if decoded
        .text
        .chars()
        .take(BINARY_PROBE_CHARACTERS)
        .filter(is_binary)
        .count()
        > BINARY_PROBE_CHARACTERS / 32
    {
        return Err(Unreadable::NotText(
            "not text; save the list as text, CSV or JSON, in UTF-8",
        ));
    }
    if decoded.bad_line.is_some() || decoded.text.contains(needs_cleaning) {
        decoded.text = cleaned(&decoded.text).into();
    }
    Ok(decoded)
}

/// Whether this is an invisible character or a non-breaking space, as found in copied text. Joiners
/// are kept, since notes need them.
const fn needs_cleaning(character: char) -> bool {
    matches!(character, '\0' | '\u{1a}' | '\u{1b}' | '\u{a0}' | '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}'
        | '\u{202a}'..='\u{202f}' | '\u{2060}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// Removes the characters that [`needs_cleaning`] selects, and a terminal's colour codes.
fn cleaned(text: &str) -> String {
    let mut clean = String::with_capacity(text.len());
    let mut characters = text.chars().peekable();
    let is_digit =
        |character: Option<char>| character.is_some_and(|character| character.is_ascii_digit());
    while let Some(character) = characters.next() {
        match character {
            '\u{1b}' if characters.next_if_eq(&'[').is_some() => {
                while characters
                    .next_if(|next| next.is_ascii_digit() || *next == ';')
                    .is_some()
                {}
                characters.next_if(char::is_ascii_alphabetic);
            }
            '\u{a0}' | '\u{202f}' => clean.push(' '),
            // A non-breaking space or a quote in a Windows encoding must not spoil the adjacent
            // address.
            char::REPLACEMENT_CHARACTER
                if is_digit(clean.chars().next_back()) != is_digit(characters.peek().copied()) =>
            {
                clean.push(' ')
            }
            _ if needs_cleaning(character) => {}
            _ => clean.push(character),
        }
    }
    clean
}
