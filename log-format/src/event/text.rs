//! Text of other parties, kept as received.

use std::fmt;
use std::sync::Arc;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Untrusted text as bytes, cut to [`Text::MAX_LENGTH`]. It has no `Display`, so that callers must
/// choose how to show it: [`Text::visible`] suits screens and logs. Copies share the bytes, because
/// each projection keeps the text of an event.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Text(Arc<[u8]>);

impl Text {
    /// The maximum size of one field in bytes: enough for every legitimate User-Agent seen.
    pub const MAX_LENGTH: usize = 256;
    /// Maximum characters of a note, in any script.
    pub const MAX_NOTE: usize = 256;

    /// Keeps the first [`Text::MAX_LENGTH`] bytes.
    pub fn new(bytes: &[u8]) -> Self {
        Self(bytes.get(..Self::MAX_LENGTH).unwrap_or(bytes).into())
    }

    /// A user's note as one line of at most [`Text::MAX_NOTE`] characters; an ellipsis shows that
    /// it was cut. Invisible characters are dropped, except those that scripts and emoji need.
    pub fn note(input: &str) -> Self {
        let is_plain = |byte: u8| byte.is_ascii() && !byte.is_ascii_control();
        if input.len() <= Self::MAX_NOTE && input.bytes().all(is_plain) {
            return Self(input.trim().as_bytes().into());
        }
        let to_plain_space = |character: char| {
            if character.is_whitespace() && is_deceptive(character) {
                ' '
            } else {
                character
            }
        };
        let mut allowed_chars = input
            .trim()
            .chars()
            .map(to_plain_space)
            .filter(|allowed_chars| is_joiner(*allowed_chars) || !is_deceptive(*allowed_chars));
        let mut note: String = allowed_chars.by_ref().take(Self::MAX_NOTE).collect();
        if allowed_chars.next().is_some() {
            note.pop();
            note.push('…');
        }
        Self(note.trim().as_bytes().into())
    }

    /// Escapes the text like [`Text::visible`], but keeps the joiners that scripts and emoji need.
    pub fn as_note(&self) -> String {
        self.escape_where(|character| is_deceptive(character) && !is_joiner(character))
    }

    /// The bytes as received.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// One line that is safe to show anywhere: invalid UTF-8 becomes `\u{fffd}`. Control characters
    /// and those that change the direction or width of text become visible escapes such as
    /// `\u202e`.
    pub fn visible(&self) -> String {
        self.escape_where(is_deceptive)
    }

    fn escape_where(&self, is_escaped: impl Fn(char) -> bool) -> String {
        let mut output = String::with_capacity(self.0.len());
        for character in String::from_utf8_lossy(&self.0).chars() {
            if is_escaped(character) {
                push_escaped(&mut output, character);
            } else {
                output.push(character);
            }
        }
        output
    }
}

/// Writes `\u` and at least four digits. This is a hot path, since untrusted texts are full of such
/// characters and are shown often.
fn push_escaped(output: &mut String, character: char) {
    let code = u32::from(character);
    let digits = (u32::BITS - code.leading_zeros()).div_ceil(4).max(4);
    output.push_str("\\u");
    output.extend(
        (0..digits)
            .rev()
            .filter_map(|nibble| char::from_digit(code >> (4 * nibble) & 15, 16)),
    );
}

/// Whether a User-Agent begins with a name that ends there as a word. Case matters: `EliteBook` is
/// not `Elite`.
#[inline]
pub fn begins_with_word(agent: &[u8], name: &[u8]) -> bool {
    // The first byte tells nearly all names apart.
    if agent.first() != name.first() {
        return false;
    }
    let Some(rest) = agent.strip_prefix(name) else {
        return false;
    };
    !name.is_empty() && rest.first().is_none_or(|next| !continues_word(*next))
}

/// Letters of other scripts continue a word too.
const fn continues_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_') || !byte.is_ascii()
}

/// Characters that are invisible or rearrange their neighbours: controls, bidirectional marks,
/// zero-width characters, tags.
fn is_deceptive(character: char) -> bool {
    character.is_control()
        || matches!(u32::from(character),
            0xad | 0x061c | 0x115f | 0x1160 | 0x180e | 0x200b..=0x200f | 0x2028..=0x202f | 0x205f..=0x206f
            | 0x3164 | 0xfe00..=0xfe0f | 0xfeff | 0xffa0 | 0xfff9..=0xfffb | 0xe0000..=0xe0fff)
}

/// Characters that shape Persian and Indic words, and emoji.
const fn is_joiner(character: char) -> bool {
    matches!(character, '\u{200c}' | '\u{200d}' | '\u{fe0e}' | '\u{fe0f}')
}

/// A length, then the bytes in one piece.
impl Serialize for Text {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(TextBytes)
    }
}

struct TextBytes;

impl Visitor<'_> for TextBytes {
    type Value = Text;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the bytes of a text")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Text, E> {
        Ok(Text(Arc::from(bytes)))
    }

    fn visit_byte_buf<E: Error>(self, bytes: Vec<u8>) -> Result<Text, E> {
        Ok(Text(Arc::from(bytes)))
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.visible())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_characters_become_visible() {
        let text = Text::new("a\u{202e}b\r\n\u{1b}[31m\0".as_bytes());
        assert_eq!(text.visible(), "a\\u202eb\\u000d\\u000a\\u001b[31m\\u0000");
        assert_eq!(Text::new(b"\xff").visible(), "\u{fffd}");
        assert_eq!(Text::new("používateľ".as_bytes()).visible(), "používateľ");
    }

    #[test]
    fn a_note_is_one_line_of_256_characters_in_any_script() {
        assert_eq!(
            Text::note(" a\tb\nc\u{202e} 👩\u{200d}🔧 ").as_note(),
            "a b c 👩\u{200d}🔧"
        );
        assert_eq!(Text::note(&"ж".repeat(256)).as_note(), "ж".repeat(256));
        assert_eq!(
            Text::note(&"ж".repeat(257)).as_note(),
            "ж".repeat(255) + "…"
        );
    }

    #[test]
    fn long_text_is_cut() {
        assert_eq!(Text::new(&[b'x'; 5_000]).as_bytes().len(), Text::MAX_LENGTH);
    }
}
