//! One line of text for each event: for `palisade log dump` and the golden files.
//!
//! Untrusted text is shown in quotes and with its control characters escaped, so it cannot break
//! the line.

use std::fmt::Write;

use crate::entry::{EntryKind, LogEntry};
use crate::envelope::{Envelope, Recorded};
use crate::event::{Event, Field};
use crate::ids::LogIndex;
use crate::verify;

/// One line for each event of an entry; one line for an entry without events.
pub fn entry_lines(entry: &LogEntry) -> Vec<String> {
    let LogEntry {
        index,
        term,
        kind,
        data,
    } = entry;
    let description = match kind {
        EntryKind::Normal if data.is_empty() => "a leader's first entry".to_owned(),
        EntryKind::Normal => return envelope_lines(entry),
        EntryKind::ConfChange | EntryKind::ConfChangeV2 => {
            format!("change of members, {} bytes", data.len())
        }
    };
    vec![format!("{index} term={term} {description}")]
}

fn envelope_lines(entry: &LogEntry) -> Vec<String> {
    let LogEntry { index, term, .. } = entry;
    match verify::decode(entry) {
        Ok(Some(envelope)) if envelope.events.is_empty() => {
            let Envelope {
                command,
                accepted_at,
                ..
            } = envelope;
            vec![format!(
                "{index} term={term} {accepted_at} command={command} no events"
            )]
        }
        Ok(Some(envelope)) => event_lines(*index, &envelope),
        Ok(None) => Vec::new(),
        Err(error) => {
            vec![format!(
                "{index} term={term} {} bytes that do not decode: {error}",
                entry.data.len()
            )]
        }
    }
}

/// One line for each event of an envelope.
pub fn event_lines(index: LogIndex, envelope: &Envelope) -> Vec<String> {
    let numbered = envelope.events.iter().enumerate();
    numbered
        .map(|(ordinal, recorded)| event_line(index, ordinal, envelope, recorded))
        .collect()
}

fn event_line(index: LogIndex, ordinal: usize, envelope: &Envelope, recorded: &Recorded) -> String {
    let Envelope {
        command,
        origin,
        accepted_at,
        events: _,
    } = envelope;
    let Recorded {
        observed_at,
        salt: _,
        event,
    } = recorded;
    let skewed = if recorded.is_skewed(*accepted_at) {
        " skewed"
    } else {
        ""
    };
    let host = origin.host;
    let incarnation = origin.incarnation;
    let sequence = origin.sequence;
    format!(
        "{index}.{ordinal} {accepted_at} {} command={command} origin={host}/{incarnation}/{sequence} observed={observed_at}{skewed}",
        event_text(event)
    )
}

/// An event's name and fields.
pub fn event_text(event: &Event) -> String {
    let mut text = event.kind().name().to_owned();
    for Field { name, value } in event.fields() {
        let _ = write!(text, " {name}={value}"); // Writing to a string cannot fail.
    }
    if let Event::Erased(_) = event {
        text.push_str(" erased");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{AddressReleased, ReleaseCause};
    use crate::ids::{CommandId, Origin, Salt};
    use crate::time::Timestamp;

    #[test]
    fn events_from_a_wrong_clock_are_marked_as_skewed() {
        let release = AddressReleased {
            source: [192, 0, 2, 1].into(),
            cause: ReleaseCause::Expired,
        };
        let line = |observed| {
            let event = Event::from(release.clone());
            let recorded = Recorded {
                observed_at: Timestamp::from_seconds(observed),
                salt: Salt::default(),
                event,
            };
            let command = CommandId::default();
            let (host, incarnation, sequence) = Default::default();
            let origin = Origin {
                host,
                incarnation,
                sequence,
            };
            let accepted_at = Timestamp::from_seconds(100);
            event_lines(
                LogIndex::new(1),
                &Envelope {
                    command,
                    origin,
                    accepted_at,
                    events: vec![recorded],
                },
            )
            .remove(0)
        };
        assert!(
            line(102).ends_with("observed=1970-01-01T00:01:42.000000Z"),
            "{}",
            line(102)
        );
        assert!(line(103).ends_with(" skewed"), "{}", line(103));
    }
}
