//! The fields of events as text, for dumps of the log and for search.
//!
//! `#[derive(ListFields)]` lists a struct's fields in their order, each as its type says: see
//! [`ListAs`]. Bytes and sealed values have no text, so they compile only with an attribute.
//!
//! | `#[field(…)]` | what is listed |
//! |---|---|
//! | `skip` | nothing. A secret in a string or a number needs this |
//! | `name = "job"` | the value, under a released name |
//! | `last` | the value, after the fields without this mark |
//! | `count`, `hex`, `is_some`, `is_none`, `or_default`, `list` | see the function of that name |
//! | `with = function` | what `function(&value, out)` adds |

use std::fmt::{self, Display, Formatter};
use std::net::{IpAddr, SocketAddr};

pub(super) use event_derive::ListFields;
use ipnet::IpNet;

use super::*;
use crate::ids::*;
use crate::time::Timestamp;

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
        self.word(name, crate::seal::hex(bytes));
    }

    /// Adds the field `by`: who caused the event.
    pub(super) fn actor(&mut self, actor: &Actor) {
        match actor {
            Actor::System => self.word("by", "system"),
            Actor::Administrator(name) => self.text("by", name),
        }
    }
}

/// An event, or a part of one, that names its own fields.
pub(super) trait ListFields {
    fn list_fields(&self, out: &mut Fields);
}

impl ListFields for Actor {
    fn list_fields(&self, out: &mut Fields) {
        out.actor(self);
    }
}

impl<T: ListFields> ListFields for Box<T> {
    fn list_fields(&self, out: &mut Fields) {
        T::list_fields(self, out);
    }
}

impl<T: ListFields> ListFields for Vec<T> {
    fn list_fields(&self, out: &mut Fields) {
        for part in self {
            part.list_fields(out);
        }
    }
}

/// How a field of this type is listed, unless an attribute says otherwise.
pub(super) trait ListAs {
    fn list_as(&self, name: &'static str, out: &mut Fields);
}

/// The fields of a part stand among those of its event, so the part's own name is not shown.
impl<T: ListFields> ListAs for T {
    fn list_as(&self, _: &'static str, out: &mut Fields) {
        self.list_fields(out);
    }
}

/// An absent value is left out.
impl<T: ListAs> ListAs for Option<T> {
    fn list_as(&self, name: &'static str, out: &mut Fields) {
        if let Some(value) = self {
            value.list_as(name, out);
        }
    }
}

impl ListAs for Text {
    fn list_as(&self, name: &'static str, out: &mut Fields) {
        out.text(name, self);
    }
}

impl ListAs for String {
    fn list_as(&self, name: &'static str, out: &mut Fields) {
        out.string(name, self);
    }
}

impl ListAs for Vec<String> {
    fn list_as(&self, name: &'static str, out: &mut Fields) {
        out.strings(name, self);
    }
}

/// Declares types whose `Display` is trusted, and is shown without quotes.
macro_rules! shown_as_word {
    ($($type:ty,)+) => {$(
        impl ListAs for $type {
            fn list_as(&self, name: &'static str, out: &mut Fields) {
                out.word(name, self);
            }
        }

        impl ListAs for Vec<$type> {
            fn list_as(&self, name: &'static str, out: &mut Fields) {
                out.list(name, self.iter());
            }
        }
    )+};
}

shown_as_word! {
    AddressSpan, ApiTokenId, BatchId, BlockId, ChapterNumber, ClusterId, Country, CredentialId,
    DataShare, Epoch, FileDigest, HostId, ImageId, IpAddr, IpNet, JoinTokenId, Level, LogIndex,
    MessageNumber, ReachRule, RecoveryPointId, RunId, Scope, SecretId, ServerId, SocketAddr, TaskId,
    Timestamp, UserId, bool, u16, u32, u64,
}

/// Declares enums that are shown by their `name()`. `named!` does this for its own.
macro_rules! shown_by_name {
    ($($type:ty),+) => {$(
        impl $crate::event::fields::ListAs for $type {
            fn list_as(&self, name: &'static str, out: &mut $crate::event::Fields) {
                out.word(name, self.name());
            }
        }
    )+};
}

pub(super) use shown_by_name;

shown_by_name! {
    EnforcementMode, Evidence, Factor, HostRole, Sanction, SnapshotPurpose, TestOutcome
}

/// Lists the number of items.
pub(super) fn count<T>(items: &[T], name: &'static str, out: &mut Fields) {
    out.word(name, items.len());
}

/// Lists bytes that are no secret.
pub(super) fn hex(bytes: &[u8], name: &'static str, out: &mut Fields) {
    out.bytes(name, bytes);
}

/// Lists only whether there is a value.
pub(super) fn is_some<T>(value: &Option<T>, name: &'static str, out: &mut Fields) {
    out.word(name, value.is_some());
}

/// Lists only whether the value is absent.
pub(super) fn is_none<T>(value: &Option<T>, name: &'static str, out: &mut Fields) {
    out.word(name, value.is_none());
}

/// Lists an absent value as zero or as an empty text.
pub(super) fn or_default<T>(value: &Option<T>, name: &'static str, out: &mut Fields)
where
    T: ListAs + Clone + Default,
{
    value.clone().unwrap_or_default().list_as(name, out);
}

/// Lists an optional value as a list, which is empty without it.
pub(super) fn list<T: Clone>(value: &Option<T>, name: &'static str, out: &mut Fields)
where
    Vec<T>: ListAs,
{
    Vec::from_iter(value.clone()).list_as(name, out);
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
