//! An entry of the log.

use std::collections::BTreeSet;

use api_types::cluster::{
    Entry, EntryEvent, EntryField, EntrySubject, EntrySubjectKind, EventClass, FieldValue, HostName,
};
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{AccessEvent, Class, Event, EventSubject, Field, Value};
use log_format::ids::LogIndex;
use projections::common::{actor_name, escape_for_display};
use projections::model::ReadModels;

use super::shown;

/// The most fields and subjects shown of one event. A report of failed authentications may have
/// thousands.
const MAX_EVENT_FIELDS: usize = 256;

/// Converts a log entry, using the hosts' current names.
pub fn entry(index: LogIndex, envelope: &Envelope, views: &ReadModels) -> Entry {
    let Envelope {
        command,
        origin,
        accepted_at,
        events,
    } = envelope;
    let name = views.hosts.get(origin.host).map(|row| shown(&row.name));
    let author = |recorded: &Recorded| {
        let Event::Access(AccessEvent::ChangeRequested(requested)) = &recorded.event else {
            return None;
        };
        Some(actor_name(&requested.by))
    };
    Entry {
        index: index.get(),
        at: (*accepted_at).into(),
        command: command.to_string(),
        host: HostName {
            id: origin.host.to_string(),
            name: name.unwrap_or_default(),
        },
        by: events.iter().find_map(author),
        caused_by: views.causes.of(index).map(LogIndex::get),
        events: events
            .iter()
            .map(|recorded| event(recorded, views))
            .collect(),
    }
}

fn subject(subject: EventSubject<'_>, views: &ReadModels) -> EntrySubject {
    use EntrySubjectKind as K;
    let (kind, id, name) = match subject {
        EventSubject::Server(id, name) => {
            let current_name = || {
                views
                    .compute
                    .inventory()
                    .server(id)
                    .map(|server| server.profile.name.as_str())
            };
            (
                K::Server,
                id.to_string(),
                name.or_else(current_name).map(escape_for_display),
            )
        }
        EventSubject::Customer(name) => (
            K::Customer,
            escape_for_display(name),
            Some(escape_for_display(name)),
        ),
        EventSubject::Host(id) => (
            K::Host,
            id.to_string(),
            views.hosts.get(id).map(|row| shown(&row.name)),
        ),
        EventSubject::User(id, email) => (K::User, id.to_string(), Some(escape_for_display(email))),
        EventSubject::Address(network) => {
            let is_single = network.prefix_len() == network.max_prefix_len();
            let name = if is_single {
                network.addr().to_string()
            } else {
                network.to_string()
            };
            (K::Address, name.clone(), Some(name))
        }
        EventSubject::Task(id) => (K::Task, id.to_string(), None),
    };
    EntrySubject { kind, id, name }
}

fn event(
    Recorded {
        observed_at,
        salt: _,
        event,
    }: &Recorded,
    views: &ReadModels,
) -> EntryEvent {
    let mut seen = BTreeSet::new();
    let unique_subjects = event
        .subjects()
        .into_iter()
        .filter(|subject| seen.insert(*subject));
    let fields = event.fields().into_iter();
    EntryEvent {
        kind: event.kind().name().to_owned(),
        class: match event.kind().class() {
            Class::Audit => EventClass::Audit,
            Class::Control => EventClass::Control,
            Class::Attack => EventClass::Attack,
        },
        observed_at: (*observed_at).into(),
        sentence: projections::audit::describe_event(&views.hosts, event),
        subjects: unique_subjects
            .take(MAX_EVENT_FIELDS)
            .map(|event_subject| subject(event_subject, views))
            .collect(),
        fields: fields
            .take(MAX_EVENT_FIELDS)
            .map(|Field { name, value }| EntryField {
                name: name.to_owned(),
                value: field_value(value),
            })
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
