//! Turns the bytes of a file into text with line feeds, whatever its encoding.

use std::borrow::Cow;

use super::Unreadable;

/// How files begin that are not text, and what to do about each.
const NOT_TEXT: [(&[u8], &str); 8] = [
    (b"PK\x03\x04", "a workbook or a ZIP archive; save the sheet as CSV, or unpack the archive"),
    (b"\xd0\xcf\x11\xe0", "an Office document; save the sheet as CSV"),
    (b"\x1f\x8b", "packed with gzip; unpack it"),
    (b"\xfd7zXZ", "packed with xz; unpack it"),
    (b"\x28\xb5\x2f\xfd", "packed with zstd; unpack it"),
    (b"%PDF-", "a PDF document; copy its addresses into a text file"),
    (b"{\\rtf", "rich text; save it as plain text"),
    (b"SQLite format", "a database; for fail2ban's, use `fail2ban-client banned`"),
];
/// Bytes from which an encoding without a byte-order mark is recognised.
const PROBE: usize = 512;
/// The characters of Windows-1252 from 0x80 to 0x9f; the others are those of Latin-1.
const WINDOWS: &str = "€�‚ƒ„…†‡ˆ‰Š‹Œ�Ž��‘’“”•–—˜™š›œ�žŸ";

/// The text of a file, and the name of its encoding unless that is UTF-8.
pub(super) fn text(file: &[u8]) -> Result<(Cow<'_, str>, Option<&'static str>), Unreadable> {
    if let Some((_, what)) = NOT_TEXT.iter().find(|(start, _)| file.starts_with(start)) {
        return Err(Unreadable::NotText(what));
    }
    // In UTF-16 every other byte of ASCII text is zero; a line feed or a digit shows which one.
    let is_wide = file.len().min(PROBE) / 4 < file.iter().take(PROBE).filter(|byte| **byte == 0).count();
    let is_little = file.as_chunks().0.iter().find_map(|pair| match pair {
        [b'\n' | b'0'..=b'9', 0] => Some(true),
        [0, b'\n' | b'0'..=b'9'] => Some(false),
        _ => None,
    });
    let (text, encoding) = match file {
        [0xff, 0xfe, 0, 0, ..] => (utf32(file, u32::from_le_bytes), Some("UTF-32")),
        [0, 0, 0xfe, 0xff, ..] => (utf32(file, u32::from_be_bytes), Some("UTF-32")),
        [0xff, 0xfe, ..] => (utf16(file, u16::from_le_bytes), Some("UTF-16")),
        [0xfe, 0xff, ..] => (utf16(file, u16::from_be_bytes), Some("UTF-16")),
        _ if is_wide && is_little == Some(true) => (utf16(file, u16::from_le_bytes), Some("UTF-16")),
        _ if is_wide && is_little == Some(false) => (utf16(file, u16::from_be_bytes), Some("UTF-16")),
        _ => match std::str::from_utf8(file) {
            Ok(text) => (Cow::Borrowed(text), None),
            Err(_) => (windows(file), Some("Windows-1252")),
        },
    };
    let is_binary = |character: &char| matches!(character, '\u{1}'..='\u{8}' | '\u{e}'..='\u{19}');
    if PROBE / 32 < text.chars().take(PROBE).filter(is_binary).count() {
        return Err(Unreadable::NotText("not text; save the list as text, CSV or JSON"));
    }
    Ok((if text.contains(needs_cleaning) { Cow::Owned(cleaned(&text)) } else { text }, encoding))
}

fn utf16(file: &[u8], unit: fn([u8; 2]) -> u16) -> Cow<'static, str> {
    let units = file.as_chunks().0.iter().map(|bytes| unit(*bytes));
    char::decode_utf16(units).map(|decoded| decoded.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
}

fn utf32(file: &[u8], unit: fn([u8; 4]) -> u32) -> Cow<'static, str> {
    let units = file.as_chunks().0.iter().map(|bytes| unit(*bytes));
    units.map(|unit| char::from_u32(unit).unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
}

/// Valid UTF-8 stays, since two editors may have worked on one file.
fn windows(file: &[u8]) -> Cow<'static, str> {
    let character = |byte: &u8| {
        let special = byte.checked_sub(0x80).and_then(|place| WINDOWS.chars().nth(place.into()));
        special.unwrap_or(char::from(*byte))
    };
    let chunks = file.utf8_chunks();
    chunks.flat_map(|chunk| chunk.valid().chars().chain(chunk.invalid().iter().map(character))).collect()
}

/// Invisible characters and fixed spaces that come with copied text. Notes need their joiners.
const fn needs_cleaning(character: char) -> bool {
    matches!(character, '\0' | '\r' | '\u{1a}' | '\u{1b}' | '\u{a0}' | '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}'
        | '\u{202a}'..='\u{202f}' | '\u{2060}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// The text without those characters and without a terminal's colour codes.
fn cleaned(text: &str) -> String {
    let (mut clean, mut characters) = (String::with_capacity(text.len()), text.chars().peekable());
    while let Some(character) = characters.next() {
        match character {
            '\r' if characters.peek() != Some(&'\n') => clean.push('\n'),
            '\u{1b}' if characters.next_if_eq(&'[').is_some() => {
                while characters.next_if(|next| next.is_ascii_digit() || *next == ';').is_some() {}
                characters.next_if(char::is_ascii_alphabetic);
            }
            '\u{a0}' | '\u{202f}' => clean.push(' '),
            _ if needs_cleaning(character) => {}
            _ => clean.push(character),
        }
    }
    clean
}
