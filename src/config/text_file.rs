//! Reads the text files that users provide, and explains TOML errors that come from look-alike
//! characters.

use std::io::{self, ErrorKind};
use std::path::Path;

pub use actuators::text_file::{decode, read, read_pem, read_unpacked, stream};

/// Reads a TOML file as text.
pub fn read_toml(path: &Path) -> io::Result<String> {
    let text = read(path)?;
    explain_look_alike_character(&text).map_or(Ok(text), |reason| {
        Err(io::Error::new(ErrorKind::InvalidData, reason))
    })
}

/// Explains a line that cannot be parsed because of a look-alike character, as after a copy from a
/// web page. The parser's own error would blame text that looks correct to the user.
fn explain_look_alike_character(text: &str) -> Option<String> {
    let at = Some(text)
        .filter(|text| !text.is_ascii())?
        .parse::<toml::Table>()
        .err()?
        .span()?
        .start;
    let line_index = text.get(..at)?.matches('\n').count();
    text.lines()
        .nth(line_index)?
        .split('#')
        .next()?
        .chars()
        .find_map(|character| {
            let (description, remedy) = match character {
                '\u{a0}' | '\u{2000}'..='\u{200f}' | '\u{202f}' | '\u{3000}' | '\u{feff}' => {
                    ("an invisible character", "type the line again")
                }
                '\u{2018}'..='\u{201f}' => ("a typographic quote", "write \""),
                _ => return None,
            };
            Some(format!(
                "line {}: it has {description} (U+{:04X}); {remedy}",
                line_index + 1,
                u32::from(character)
            ))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_character_that_only_looks_right_is_named() {
        let explanation = |text: &str| explain_look_alike_character(text).unwrap();
        assert!(
            explanation("a = 1\nb =\u{a0}2")
                .starts_with("line 2: it has an invisible character (U+00A0)")
        );
        assert!(
            explanation("a = \u{201c}b\u{201d}").starts_with("line 1: it has a typographic quote")
        );
        assert_eq!(
            explain_look_alike_character("a = \"\u{201c}b\u{a0}\""),
            None
        );
    }
}
