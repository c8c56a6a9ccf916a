//! Reads the text files that users give, and names the cause if one in TOML only looks right.

use std::io::{self, ErrorKind};
use std::path::Path;

pub use actuators::text_file::{read, read_pem, read_unpacked, reader};

/// The cause and the remedy, for a line that is not UTF-8.
pub const NOT_UTF8: &str = "it is not UTF-8, perhaps Windows-1252 (ANSI); save the file as UTF-8";

/// The text of a TOML file. Only its comments may be in another encoding.
pub fn read_toml(path: &Path) -> io::Result<String> {
    toml_text(&read(path)?)
}

fn toml_text(bytes: &[u8]) -> io::Result<String> {
    let text = String::from_utf8_lossy(bytes).into_owned();
    if str::from_utf8(bytes).is_ok() {
        return look_alike(&text).map_or(Ok(text), |reason| Err(invalid(reason)));
    }
    let is_foreign = |text: &str| text.contains(char::REPLACEMENT_CHARACTER);
    let values = text.parse::<toml::Table>().map(|table| table.to_string());
    let before_comment = |line: &&str| is_foreign(line.split('#').next().unwrap_or_default());
    let in_value = |line: &&str| is_foreign(line) && !line.trim_start().starts_with('#');
    let found = match values {
        Ok(values) if is_foreign(&values) => {
            let lines: Vec<&str> = text.lines().collect();
            lines.iter().position(before_comment).or_else(|| lines.iter().position(in_value)).or(Some(0))
        }
        Ok(_) => None,
        Err(_) => text.lines().position(|line| before_comment(&line)),
    };
    found.map_or(Ok(text), |place| Err(invalid(format!("line {}: {NOT_UTF8}", place + 1))))
}

/// The cause, if a line cannot be parsed and has a character that only looks right, as after a copy
/// from a web page. The parser would blame what the reader sees as correct.
fn look_alike(text: &str) -> Option<String> {
    let at = Some(text).filter(|text| !text.is_ascii())?.parse::<toml::Table>().err()?.span()?.start;
    let place = text.get(..at)?.matches('\n').count();
    text.lines().nth(place)?.split('#').next()?.chars().find_map(|character| {
        let (what, remedy) = match character {
            '\u{a0}' | '\u{2000}'..='\u{200f}' | '\u{202f}' | '\u{3000}' | '\u{feff}' => {
                ("an invisible character", "type the line again")
            }
            '\u{2018}'..='\u{201f}' => ("a typographic quote", "write \""),
            _ => return None,
        };
        Some(format!("line {}: it has {what} (U+{:04X}); {remedy}", place + 1, u32::from(character)))
    })
}

fn invalid(reason: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_character_that_only_looks_right_is_named() {
        let said = |text: &str| toml_text(text.as_bytes()).unwrap_err().to_string();
        assert!(said("a = 1\nb =\u{a0}2").starts_with("line 2: it has an invisible character (U+00A0)"));
        assert!(said("a = \u{201c}b\u{201d}").starts_with("line 1: it has a typographic quote"));
        toml_text("a = \"\u{201c}b\u{a0}\"".as_bytes()).unwrap();
    }

    #[test]
    fn only_comments_may_be_in_another_encoding() {
        toml_text(b"# Z\xfcrich\nname = \"a\" # B\xfcro\n").unwrap();
        for bytes in
            [&b"# Z\xfcrich\nname = \"B\xfcro\"\n"[..], b"\nname = \"#B\xfcro\"\n", b"\nname = \x93a\x94\n"]
        {
            assert_eq!(toml_text(bytes).unwrap_err().to_string(), format!("line 2: {NOT_UTF8}"));
        }
    }
}
