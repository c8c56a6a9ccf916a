//! Entries of the log.

use serde::{Deserialize, Serialize};

use super::HostName;
use crate::Time;

words! {
    EventClass { Audit = "audit", Control = "control", Attack = "attack" }
}

words! {
    EntrySubjectKind {
        Server = "server", Customer = "customer", Host = "host", User = "user", Address = "address", Task = "task",
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EntryList {
    pub items: Vec<Entry>,
    /// Where the next page begins: send it as until, or as since if sorted by index. null: this was
    /// the last page. A page may have few entries and still a next one, if much of the log had to
    /// be read.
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
    /// The person who asked for it; null if the cluster acted by itself, or the reader may not
    /// know.
    pub by: Option<String>,
    /// The entry that made the cluster do this by itself, such as a drain or the loss of a host.
    pub caused_by: Option<u64>,
    pub events: Vec<EntryEvent>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EntryEvent {
    /// One of the schema EventKind; later versions may add some.
    pub kind: String,
    /// Events of the class attack are erased when their retention ends, and then have no fields.
    pub class: EventClass,
    /// When it was observed or requested, by the clock of that host.
    pub observed_at: Time,
    /// The event as a sentence.
    pub sentence: String,
    /// What it is about, the main subject first: 256 at most.
    pub subjects: Vec<EntrySubject>,
    /// The event's data without secrets: 256 fields at most.
    pub fields: Vec<EntryField>,
}

/// Something that an event is about.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct EntrySubject {
    pub kind: EntrySubjectKind,
    /// Of a customer and an address, this is the name.
    pub id: String,
    /// The name at the time of the event, or else the present one; null if there is neither.
    pub name: Option<String>,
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
