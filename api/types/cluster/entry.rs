//! Entries of the log.

use serde::{Deserialize, Serialize};

use super::HostName;
use crate::Time;

words! {
    EventClass { Audit = "audit", Control = "control", Attack = "attack" }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EntryList {
    pub items: Vec<Entry>,
    /// Where the next page begins: send it as until, or as since if sorted by index. null: this was
    /// the last page. A page may have few entries and still a next one, if much of the log had to be
    /// read.
    pub next: Option<u64>,
    /// The last entry of the log.
    pub as_of: u64,
    /// This host's clock. RFC 3339 in UTC.
    pub now: Time,
}

/// The events of one command. host is the host that submitted it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Entry {
    /// The number of the entry.
    pub index: u64,
    /// When the leader accepted it.
    pub at: Time,
    /// The command: 32 hexadecimal digits.
    pub command: String,
    pub host: HostName,
    pub events: Vec<EntryEvent>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EntryEvent {
    /// The kinds of the parameter kind; later versions may add some.
    pub kind: String,
    /// Events of the class attack are erased when their retention ends, and then have no fields.
    pub class: EventClass,
    /// When it was observed or requested, by the clock of that host.
    pub observed_at: Time,
    /// The event as a sentence.
    pub sentence: String,
    /// The event's data without secrets: 256 fields at most.
    pub fields: Vec<EntryField>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EntryField {
    pub name: String,
    /// Text (numbers too), or a list of texts.
    #[cfg_attr(feature = "schemas", schemars(schema_with = "text_or_list"))]
    pub value: FieldValue,
}

/// Numbers are text, since those of the log may be too large for JavaScript.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum FieldValue {
    Text(String),
    List(Vec<String>),
}

impl Default for FieldValue {
    fn default() -> Self {
        Self::Text(String::new())
    }
}

#[cfg(feature = "schemas")]
fn text_or_list(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({ "type": ["string", "array"], "items": { "type": "string" } })
}
