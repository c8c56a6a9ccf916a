//! The fields of events as text, for dumps of the log and for search.

use std::fmt::{self, Display, Formatter};

use super::{Actor, Text};
use crate::seal::hex;

/// A field of an event, without secrets. A name may occur several times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    pub name: &'static str,
    pub value: Value,
}

/// A field's value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    /// A trusted value: a number, an address, a time or a name that Palisade defines.
    Word(String),
    /// Untrusted text.
    Text(Text),
    List(Vec<Self>),
}

impl Display for Value {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Word(word) => f.write_str(word),
            Self::Text(text) => f.write_str(&quoted(text)),
            Self::List(items) => {
                let items: Vec<String> = items.iter().map(Self::to_string).collect();
                write!(f, "[{}]", items.join(","))
            }
        }
    }
}

/// The fields of an event, in the order of its text.
pub(super) struct Fields(pub(super) Vec<Field>);

impl Fields {
    fn push(&mut self, name: &'static str, value: Value) {
        self.0.push(Field { name, value });
    }

    /// Adds a trusted value, which is shown without quotes.
    pub(super) fn word(&mut self, name: &'static str, value: impl Display) {
        self.push(name, Value::Word(value.to_string()));
    }

    /// Adds untrusted text, which is shown quoted and escaped.
    pub(super) fn text(&mut self, name: &'static str, text: &Text) {
        self.push(name, Value::Text(text.clone()));
    }

    pub(super) fn texts(&mut self, name: &'static str, texts: &[Text]) {
        self.push(
            name,
            Value::List(texts.iter().cloned().map(Value::Text).collect()),
        );
    }

    pub(super) fn string(&mut self, name: &'static str, text: &str) {
        self.text(name, &Text::new(text.as_bytes()));
    }

    pub(super) fn strings(&mut self, name: &'static str, texts: &[String]) {
        self.texts(
            name,
            &texts
                .iter()
                .map(|text| Text::new(text.as_bytes()))
                .collect::<Vec<_>>(),
        );
    }

    /// Adds a list of trusted values.
    pub(super) fn list(&mut self, name: &'static str, items: impl Iterator<Item = impl Display>) {
        self.push(
            name,
            Value::List(items.map(|item| Value::Word(item.to_string())).collect()),
        );
    }

    pub(super) fn bytes(&mut self, name: &'static str, bytes: &[u8]) {
        self.word(name, hex(bytes));
    }

    /// Adds the field `by`: who caused the event.
    pub(super) fn actor(&mut self, actor: &Actor) {
        match actor {
            Actor::System => self.word("by", "system"),
            Actor::Administrator(name) => self.text("by", name),
        }
    }
}

/// Untrusted text in quotes. Quotes and backslashes inside it become `\u0022` and `\u005c`, so that
/// it cannot end the quotes and forge another field.
fn quoted(text: &Text) -> String {
    let mut output = String::from("\"");
    for piece in text
        .as_bytes()
        .split_inclusive(|byte| matches!(byte, b'"' | b'\\'))
    {
        let (before, escape) = match piece {
            [before @ .., b'"'] => (before, "\\u0022"),
            [before @ .., b'\\'] => (before, "\\u005c"),
            before => (before, ""),
        };
        output.push_str(&Text::new(before).visible());
        output.push_str(escape);
    }
    output.push('"');
    output
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_text_cannot_leave_its_quotes() {
        let text = Text::new(b"a\" source=\"1.2.3.4\\\n");
        assert_eq!(
            quoted(&text),
            r#""a\u0022 source=\u00221.2.3.4\u005c\u000a""#
        );
    }
}
