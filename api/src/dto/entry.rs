//! An entry of the log.

use api_types::cluster::{Entry, EntryEvent, EntryField, EventClass, FieldValue, HostName};
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{Class, Field, Value};
use log_format::ids::LogIndex;
use projections::read::HostsView;

use super::shown;

/// Fields shown of one event: a report of strikes or the counts of a chapter may have thousands.
const MOST_FIELDS: usize = 256;

/// An entry with the names that hosts have now.
pub(crate) fn entry(index: LogIndex, envelope: &Envelope, hosts: &HostsView) -> Entry {
    let Envelope { command, origin, accepted_at, events } = envelope;
    let name = hosts.get(origin.host).map(|row| shown(&row.name));
    Entry {
        index: index.get(),
        at: (*accepted_at).into(),
        command: command.to_string(),
        host: HostName { id: origin.host.to_string(), name: name.unwrap_or_default() },
        events: events.iter().map(|recorded| event(recorded, hosts)).collect(),
    }
}

fn event(Recorded { observed_at, salt: _, event }: &Recorded, hosts: &HostsView) -> EntryEvent {
    let fields = event.fields().into_iter();
    EntryEvent {
        kind: event.kind().name().to_owned(),
        class: match event.kind().class() {
            Class::Audit => EventClass::Audit,
            Class::Control => EventClass::Control,
            Class::Attack => EventClass::Attack,
        },
        observed_at: (*observed_at).into(),
        sentence: hosts.describe(event),
        fields: fields
            .take(MOST_FIELDS)
            .map(|Field { name, value }| EntryField { name: name.to_owned(), value: field_value(value) })
            .collect(),
    }
}

fn field_value(value: Value) -> FieldValue {
    let item = |item: &Value| match item {
        Value::Text(text) => shown(text),
        Value::Word(_) | Value::List(_) => item.to_string(),
    };
    match value {
        Value::Word(word) => FieldValue::Text(word),
        Value::Text(text) => FieldValue::Text(shown(&text)),
        Value::List(items) => FieldValue::List(items.iter().map(item).collect()),
    }
}
