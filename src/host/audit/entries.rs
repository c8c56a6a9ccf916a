//! Compares the records, seals and keys of an export with what its events say.

use std::collections::BTreeMap;

use log_format::envelope::{Envelope, Recorded};
use log_format::event::{ChapterEvent, Event, HostEvent, Text};
use log_format::ids::{CommandId, HostId, LogIndex, Origin, Salt};
use log_format::readers::{HIDDEN, TextLocation, rewrite_entry};
use log_format::seal::hex;
use log_format::time::Timestamp;
use projections::audit::{Entry, Record, SettingHistory};
use projections::cluster::HostsView;
use serde_json::Value;

use super::line::{EventLine, Line};

/// The maximum number of remembered keys. A host announces one for each data directory.
const MAX_KEYS: usize = 65_536;

pub(super) struct Entries {
    /// The entry whose events are being read.
    open_entry: Option<Entry>,
    /// The entry before the open one.
    last_closed_index: LogIndex,
    values: SettingHistory,
    keys: BTreeMap<String, HostId>,
}

impl Entries {
    pub(super) fn new(values: SettingHistory) -> Self {
        Self {
            open_entry: None,
            last_closed_index: LogIndex::new(0),
            values,
            keys: BTreeMap::new(),
        }
    }

    /// Adds the next event to the open entry. `seals` are the hashes of the file's seals so far.
    pub(super) fn add_event(
        &mut self,
        line: &EventLine,
        event: Event,
        seals: &[String],
    ) -> Result<(), &'static str> {
        let index = LogIndex::new(line.index);
        let accepted_at = Timestamp::from_nanos(line.accepted_nanos);
        if self
            .open_entry
            .as_ref()
            .is_some_and(|(open, _)| *open != index)
        {
            self.finish()?;
        }
        if index <= self.last_closed_index {
            return Err("the event stands behind its record");
        }
        if let Event::Chapter(ChapterEvent::Sealed(agreed)) = &event {
            let position =
                usize::try_from(agreed.chapter.get().wrapping_sub(1)).unwrap_or(usize::MAX);
            if seals
                .get(position)
                .is_some_and(|seal| *seal != hex(&agreed.seal))
            {
                return Err("the cluster agreed on another seal than the file has");
            }
        }
        if let Event::Host(HostEvent::KeyAnnounced(announced)) = &event
            && self.keys.len() < MAX_KEYS
        {
            self.keys.insert(hex(&announced.key), announced.host);
        }
        let (_, envelope) = self.open_entry.get_or_insert_with(|| {
            let (host, incarnation, sequence) = Default::default();
            let origin = Origin {
                host,
                incarnation,
                sequence,
            };
            (
                index,
                Envelope {
                    command: CommandId::default(),
                    origin,
                    accepted_at,
                    events: Vec::new(),
                },
            )
        });
        envelope.events.push(Recorded {
            observed_at: accepted_at,
            salt: Salt::default(),
            event,
        });
        Ok(())
    }

    /// Checks the open entry against its record, and closes the entry. No event names the host that
    /// received a request, so only the file's digest covers that column.
    pub(super) fn check_record(
        &mut self,
        claimed: Value,
        sealed: LogIndex,
    ) -> Result<(), &'static str> {
        const NO_EVENTS: &str = "the record has no events: some were removed";
        let (index, envelope) = self.close_entry().ok_or(NO_EVENTS)?;
        let record = self.record_of(index, &envelope).ok_or(NO_EVENTS)?;
        let text = |pointer| {
            claimed
                .pointer(pointer)
                .and_then(Value::as_str)
                .unwrap_or_default()
        };
        let host = HostId::new(text("/host/id").parse().unwrap_or_default());
        let host_name = text("/host/name").to_owned();
        let claimed = Line::Record(claimed);
        let is_claimed = |record: Record| {
            let record = Record {
                host,
                host_name: host_name.clone(),
                ..record
            };
            Line::record(&record, sealed) == claimed
        };
        let earlier_records = || Record::of_earlier_versions(index, &envelope, &self.values);
        if !is_claimed(record) && !earlier_records().into_iter().any(is_claimed) {
            return Err("the record does not say what its events say");
        }
        Ok(())
    }

    /// Ends the open entry without a record.
    pub(super) fn finish(&mut self) -> Result<(), &'static str> {
        if let Some((index, envelope)) = self.close_entry()
            && self.record_of(index, &envelope).is_some()
        {
            return Err("the record of the events before it is missing");
        }
        Ok(())
    }

    /// The host that announced a key.
    pub(super) fn host_of(&self, key: &str) -> Option<u64> {
        self.keys.get(key).map(|host| host.get())
    }

    fn close_entry(&mut self) -> Option<(LogIndex, Envelope)> {
        let (index, mut envelope) = self.open_entry.take()?;
        rewrite_entry(
            envelope
                .events
                .iter_mut()
                .map(|recorded| &mut recorded.event),
            &url_in_record,
        );
        self.last_closed_index = index;
        self.values.record_entry(index, &envelope);
        Some((index, envelope))
    }

    fn record_of(&self, index: LogIndex, envelope: &Envelope) -> Option<Record> {
        Record::of(index, envelope, &self.values, &HostsView::default())
    }
}

/// The part of a URL that a record shows. Exports of earlier versions have whole URLs in their
/// events, and only this part in their records. A URL that is already redacted stays as it is.
fn url_in_record(position: TextLocation, url: &[u8]) -> Option<String> {
    let separators: &[char] = match (position.owner, position.variant, position.field) {
        ("SettingChange", "Webhook", _) => &['/', '?'],
        ("FeedSubscribed", _, "url") => &['?'],
        _ => return None,
    };
    let text = Text::new(url).visible();
    let (scheme, rest) = text.split_once("://")?;
    let rest = rest
        .split_once('@')
        .filter(|(user, _)| !user.contains(['/', '?']))
        .map_or(rest, |(_, rest)| rest);
    let visible_part = rest.split_inclusive(separators).next().unwrap_or_default();
    let suffix = if visible_part == rest { "" } else { HIDDEN };
    Some(format!("{scheme}://{visible_part}{suffix}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_records_of_earlier_exports_are_made_again_as_they_were() {
        let feed = TextLocation {
            owner: "FeedSubscribed",
            variant: "",
            field: "url",
        };
        let webhook = TextLocation {
            owner: "SettingChange",
            variant: "Webhook",
            field: "",
        };
        let url = b"https://example.net/list?key=1";
        assert_eq!(
            url_in_record(feed, url).as_deref(),
            Some("https://example.net/list?***")
        );
        assert_eq!(
            url_in_record(webhook, url).as_deref(),
            Some("https://example.net/***")
        );
        assert_eq!(
            url_in_record(feed, b"https://example.net/***").as_deref(),
            Some("https://example.net/***")
        );
    }
}
