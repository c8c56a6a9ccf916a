//! A JSON reader that builds no tree. A tree would take thirty times the size of a file, lose the
//! line numbers, and refuse the single quotes of fail2ban.

use std::borrow::Cow;

/// Maximum nesting. Each level reads its part of the file again.
const MAX_DEPTH: usize = 16;

/// The text of one value, with balanced brackets.
#[derive(Debug, Clone, Copy)]
pub(super) struct Value<'a>(&'a str);

/// The consecutive values in a text. An error contains the text from the damaged value on.
pub(super) fn values(text: &str) -> impl Iterator<Item = Result<Value<'_>, &str>> {
    let mut rest = text;
    std::iter::from_fn(move || {
        let is_gap =
            |character: char| character.is_whitespace() || character == ',' || character == ':';
        rest = rest.trim_start_matches(is_gap);
        while super::words::is_comment(rest) {
            rest = rest
                .trim_start_matches(|character| character != '\n')
                .trim_start_matches(is_gap);
        }
        let unread = Some(std::mem::take(&mut rest)).filter(|unread| !unread.is_empty())?;
        let Some((value, remainder)) =
            value_length(unread).and_then(|length| unread.split_at_checked(length))
        else {
            return Some(Err(unread));
        };
        rest = remainder;
        Some(Ok(Value(value)))
    })
}

/// The length in bytes of the value at the start of a text; `None` if it is damaged.
fn value_length(text: &str) -> Option<usize> {
    if !text.starts_with(['{', '[', '"', '\'']) {
        let end = text
            .find(|character: char| character.is_whitespace() || ",:{}[]\"'".contains(character));
        return Some(end.unwrap_or(text.len())).filter(|end| *end > 0);
    }
    let mut expected_closers = Vec::new();
    let mut quote = None;
    let mut is_escaped = false;
    for (position, byte) in text.bytes().enumerate() {
        match (quote, byte) {
            (Some(_), _) if is_escaped => is_escaped = false,
            (Some(_), b'\\') => is_escaped = true,
            (Some(mark), _) if byte == mark => quote = None,
            (Some(_), _) => {}
            (None, b'"' | b'\'') => quote = Some(byte),
            (None, b'{' | b'[') if expected_closers.len() == MAX_DEPTH => return None,
            (None, b'{') => expected_closers.push(b'}'),
            (None, b'[') => expected_closers.push(b']'),
            (None, b'}' | b']') => drop(expected_closers.pop().filter(|wanted| *wanted == byte)?),
            (None, _) => {}
        }
        if expected_closers.is_empty() && quote.is_none() {
            return Some(position + 1);
        }
    }
    None
}

impl<'a> Value<'a> {
    /// The value as it is written.
    pub(super) const fn raw(self) -> &'a str {
        self.0
    }

    pub(super) fn is_object(self) -> bool {
        self.0.starts_with('{')
    }

    /// The items of an array; none for other values.
    pub(super) fn items(self) -> impl Iterator<Item = Self> {
        self.values_inside('[')
    }

    /// The names and values of an object; none for other values.
    pub(super) fn members(self) -> impl Iterator<Item = (Cow<'a, str>, Self)> {
        let mut inside = self.values_inside('{');
        std::iter::from_fn(move || Some((inside.next()?.text()?, inside.next()?)))
    }

    pub(super) fn get(self, name: &str) -> Option<Self> {
        self.members()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value)
    }

    /// A string, number or boolean as text; `null` is empty.
    pub(super) fn text(self) -> Option<Cow<'a, str>> {
        let inner = || self.0.get(1..self.0.len() - 1).unwrap_or_default();
        match self.0.as_bytes().first()? {
            b'{' | b'[' => None,
            b'"' if self.0.contains('\\') => Some(
                serde_json::from_str::<String>(self.0).map_or_else(|_| inner().into(), Cow::Owned),
            ),
            b'"' | b'\'' => Some(inner().into()),
            _ if self.0 == "null" => Some("".into()),
            _ => Some(self.0.into()),
        }
    }

    fn values_inside(self, bracket: char) -> impl Iterator<Item = Self> {
        let inner = self
            .0
            .strip_prefix(bracket)
            .and_then(|rest| rest.strip_suffix(['}', ']']));
        values(inner.unwrap_or_default()).map_while(Result::ok)
    }
}
