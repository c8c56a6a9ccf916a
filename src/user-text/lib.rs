//! Turns the bytes of a user's file into text. It is UTF-8, or UTF-16 if a byte-order mark says so,
//! as in the files of PowerShell. No encoding is guessed.

use std::borrow::Cow;
use std::fmt;
use std::io::{self, BufRead, BufReader, Read};

use encoding_rs::UTF_8;
use encoding_rs_io::DecodeReaderBytesBuilder;

/// The decoded contents of a file.
#[derive(Debug)]
pub struct Decoded<'a> {
    /// The text without its byte-order mark, with line feeds, and with U+FFFD for bad bytes.
    pub text: Cow<'a, str>,
    /// The first line that is not valid text.
    pub bad_line: Option<BadLine>,
}

/// A line that is not valid text. The error message says what to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BadLine {
    /// The line number, counted from 1.
    pub number: usize,
    /// The cause and the remedy.
    pub advice: &'static str,
}

const BAD_BYTES: &str = "it is not UTF-8, perhaps Windows-1252 (ANSI); save the file as UTF-8";
const ZERO_BYTES: &str = "it has zero bytes, as in UTF-32 or in UTF-16 without a byte-order mark; save the file as UTF-8";

/// Decodes a whole file.
pub fn decode(bytes: &[u8]) -> Decoded<'_> {
    let (mut text, _, has_bad_bytes) = UTF_8.decode(bytes);
    if text.contains('\r') {
        text = text.replace("\r\n", "\n").replace('\r', "\n").into();
    }
    // A NUL is valid UTF-8 but counts as an error, since no editor shows it and a parser would only
    // quote it.
    let zero = text.find('\0').map(|offset| (offset, ZERO_BYTES));
    let replaced = if has_bad_bytes {
        text.find(char::REPLACEMENT_CHARACTER)
    } else {
        None
    };
    let bad_line = zero
        .or(replaced.map(|offset| (offset, BAD_BYTES)))
        .map(|(offset, advice)| {
            let line_ends = text
                .bytes()
                .take(offset)
                .filter(|byte| *byte == b'\n')
                .count();
            BadLine {
                number: line_ends + 1,
                advice,
            }
        });
    Decoded { text, bad_line }
}

/// Converts UTF-16 to UTF-8 as it arrives, for input that is too long for memory or stays open. The
/// caller splits the result into lines and passes each to [`decode`].
pub fn stream(input: impl Read) -> impl BufRead {
    BufReader::new(
        DecodeReaderBytesBuilder::new()
            .utf8_passthru(true)
            .strip_bom(true)
            .build(input),
    )
}

impl<'a> Decoded<'a> {
    /// Returns the text, or the first bad line if there is one.
    pub fn into_valid_text(self) -> Result<Cow<'a, str>, BadLine> {
        self.bad_line.map_or(Ok(self.text), Err)
    }
}

impl fmt::Display for BadLine {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "line {}: {}", self.number, self.advice)
    }
}

impl std::error::Error for BadLine {}

impl From<BadLine> for io::Error {
    fn from(line: BadLine) -> Self {
        Self::new(io::ErrorKind::InvalidData, line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a \u{1f4de}\nZo\u{eb} \u{fffd}\n";

    fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn marks_and_line_ends_change_nothing() {
        for end in ["\n", "\r\n", "\r"] {
            let plain = TEXT.replace('\n', end);
            let marked = format!("\u{feff}{plain}");
            let little = utf16(&marked, u16::to_le_bytes);
            let big = utf16(&marked, u16::to_be_bytes);
            for bytes in [plain.as_bytes(), marked.as_bytes(), &little, &big] {
                assert_eq!(decode(bytes).into_valid_text().unwrap(), TEXT, "{bytes:?}");
                assert_eq!(
                    io::read_to_string(stream(bytes)).unwrap(),
                    plain,
                    "{bytes:?}"
                );
            }
        }
    }

    #[test]
    fn what_is_not_text_is_named_with_its_line() {
        let unmarked = utf16(TEXT, u16::to_le_bytes);
        for (bytes, number, advice) in [
            (&b"a\r\nb\rZo\xeb\n\xeb"[..], 3, BAD_BYTES),
            (b"\xef\xbb\xbfZo\xeb", 1, BAD_BYTES),
            (b"\xff\xfea\0\n\0\x3d\xd8", 2, BAD_BYTES),
            (&unmarked, 1, ZERO_BYTES),
            (b"\xff\xfe\0\0a\0\0\0", 1, ZERO_BYTES),
        ] {
            assert_eq!(
                decode(bytes).into_valid_text(),
                Err(BadLine { number, advice }),
                "{bytes:?}"
            );
        }
    }

    #[test]
    fn a_stream_leaves_bad_bytes_for_decode_to_find() {
        let mut line = Vec::new();
        stream(&b"\xef\xbb\xbfZo\xeb"[..])
            .read_to_end(&mut line)
            .unwrap();
        assert_eq!(line, b"Zo\xeb");
    }
}
