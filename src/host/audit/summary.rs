//! Collects the facts about the whole log that an export needs before it writes its first line.

use std::collections::BTreeMap;

use log_format::disk::Disk;
use log_format::event::{AccountEvent, ChapterEvent, Event, HostEvent, Kind};
use log_format::ids::{ChapterNumber, HostId};
use log_format::seal::hex;
use log_format::time::Timestamp;
use projections::cluster::HostsView;
use projections::model::ReadModels;

use super::line::Line;
use super::stored::StoredLog;

/// The result of one pass over a log.
#[derive(Default)]
pub struct LogSummary {
    /// The hosts' names.
    pub hosts: HostsView,
    /// How long audit records are kept; `None`: for ever.
    pub retention_days: Option<u32>,
    /// When this cluster was recovered from the state of a lost cluster; zero if it never was.
    pub recovered_at: Timestamp,
    /// The hosts' newest keys.
    pub(super) keys: BTreeMap<HostId, [u8; 32]>,
    /// The signatures of each chapter's seal.
    pub(super) witnesses: BTreeMap<ChapterNumber, Vec<Line>>,
}

impl LogSummary {
    pub fn of<D: Disk>(log: &StoredLog<'_, D>) -> anyhow::Result<Self> {
        let mut summary = Self::default();
        let mut views = ReadModels::default();
        let is_needed = |kind| {
            matches!(
                kind,
                Kind::HostEnrolled
                    | Kind::HostKeyAnnounced
                    | Kind::SealWitnessed
                    | Kind::AuditRetentionSet
                    | Kind::StateRestored
            )
        };
        log.for_each_entry_of_kinds(is_needed, |index, mut envelope| {
            for recorded in envelope.events.iter() {
                summary.record_event(&recorded.event);
            }
            if envelope
                .events
                .iter()
                .any(|recorded| recorded.event.kind() == Kind::StateRestored)
            {
                summary.recovered_at = envelope.accepted_at;
            }
            envelope
                .events
                .retain(|recorded| recorded.event.kind() == Kind::HostEnrolled);
            if !envelope.events.is_empty() {
                views.evolve(index, &envelope);
            }
        })?;
        Ok(Self {
            hosts: views.hosts,
            ..summary
        })
    }

    fn record_event(&mut self, event: &Event) {
        if let Event::Host(HostEvent::KeyAnnounced(announced)) = event {
            self.keys.insert(announced.host, announced.key);
        }
        if let Event::Chapter(ChapterEvent::Witnessed(witnessed)) = event
            && let Some(key) = self.keys.get(&witnessed.host)
        {
            self.witnesses
                .entry(witnessed.chapter)
                .or_default()
                .push(Line::Witness {
                    chapter: witnessed.chapter.get(),
                    host: witnessed.host.get(),
                    key: hex(key),
                    signature: hex(&witnessed.signature),
                });
        }
        if let Event::Account(event) = event
            && let AccountEvent::AuditRetentionSet(set) = &**event
        {
            self.retention_days = set.days;
        }
    }
}
