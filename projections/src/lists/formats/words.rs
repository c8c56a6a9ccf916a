//! Splits text into lines and words. Every result is a slice of the text, so its line is known.

use std::borrow::Cow;

use super::range::AddressRange;

/// The maximum number of words that are read of a rule. The longest real rules have some forty.
pub(super) const MAX_WORDS: usize = 128;
/// The maximum number of bytes that are read of a note. Many addresses may share one note, and each
/// must cost little.
pub(super) const LONGEST_NOTE: usize = 2_048;
/// The maximum number of characters of a file that a message quotes.
const MAX_QUOTED_CHARACTERS: usize = 48;

/// At most this many bytes from the start of a text.
pub(super) fn head(text: &str, bytes: usize) -> &str {
    text.get(..text.floor_char_boundary(bytes))
        .unwrap_or_default()
}

/// Where a slice begins in its text.
pub(super) fn offset(text: &str, slice: &str) -> usize {
    slice
        .as_ptr()
        .addr()
        .saturating_sub(text.as_ptr().addr())
        .min(text.len())
}

/// The text in front of one of its slices.
pub(super) fn before_slice<'a>(text: &'a str, slice: &str) -> &'a str {
    text.get(..offset(text, slice)).unwrap_or_default()
}

/// The text after one of its slices.
pub(super) fn after_slice<'a>(text: &'a str, slice: &str) -> &'a str {
    text.get(offset(text, slice) + slice.len()..)
        .unwrap_or_default()
}

/// Whether a trimmed line is a comment, or the fence of a text copied from a chat.
pub(super) fn is_comment(line: &str) -> bool {
    line.starts_with(['#', ';']) || line.starts_with("//") || line.starts_with("```")
}

/// Whether a line begins as those of a plain list do.
pub(super) fn begins_with_range(line: &str) -> bool {
    line.split([' ', '\t', ',', ';'])
        .next()
        .is_some_and(|first| AddressRange::parse(first).is_some())
}

/// The trimmed lines that are neither blank nor comments.
pub(super) fn content_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !is_comment(line))
}

/// The lines of a text. A line is joined to the previous one if `continues` returns true.
pub(super) fn joined_lines(
    text: &str,
    continues: fn(&str, &str) -> bool,
) -> impl Iterator<Item = &str> {
    let mut lines = text.lines().peekable();
    std::iter::from_fn(move || {
        let first = lines.next()?;
        let mut last = first;
        while let Some(next) = lines.next_if(|next| continues(last.trim(), next.trim())) {
            last = next;
        }
        text.get(offset(text, first)..offset(text, last) + last.len())
            .map(str::trim)
    })
}

/// Words between spaces, without `#` comments. A quoted text is part of its word, and each of
/// `signs` is a word of its own.
pub(super) fn split_words<'a>(
    text: &'a str,
    signs: &'static str,
) -> impl Iterator<Item = &'a str> + Clone {
    let mut rest = text;
    std::iter::from_fn(move || {
        let is_space = |character: char| character.is_whitespace() && !signs.contains(character);
        rest = rest.trim_start_matches(is_space);
        while rest.starts_with('#') {
            rest = rest
                .trim_start_matches(|character| character != '\n')
                .trim_start_matches(is_space);
        }
        let mut is_quoted = false;
        let mut is_escaped = false;
        let end = rest.find(|character: char| {
            is_quoted = character != '\n' && is_quoted != (character == '"' && !is_escaped);
            is_escaped = character == '\\' && !is_escaped;
            !is_quoted && (character.is_whitespace() || signs.contains(character))
        });
        let (word, remainder) = rest.split_at_checked(end.unwrap_or(rest.len()).max(1))?;
        rest = remainder;
        Some(word)
    })
}

/// The word that follows the first of these names.
pub(super) fn word_after<'a>(words: &[&'a str], names: &[&str]) -> Option<&'a str> {
    words
        .iter()
        .skip_while(|word| !names.contains(word))
        .nth(1)
        .copied()
}

/// A word without its quotes.
pub(super) fn unquoted(word: &str) -> Cow<'_, str> {
    let inner = word
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'))
        .unwrap_or(word);
    let inner = head(inner, LONGEST_NOTE);
    if inner.contains("\\\"") {
        inner.replace("\\\"", "\"").into()
    } else {
        inner.into()
    }
}

/// The start of a text, safe to show in a message.
pub(super) fn quoted(text: &str) -> String {
    let start: String = text.trim().chars().take(MAX_QUOTED_CHARACTERS).collect();
    let ellipsis = if start.len() < text.trim().len() {
        "…"
    } else {
        ""
    };
    log_format::event::Text::new(start.as_bytes()).visible() + ellipsis
}
