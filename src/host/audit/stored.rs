//! Reads a host's log for audits. Attacks and routine events are most of the log, and are never
//! decoded here.

use std::cell::Cell;
use std::path::Path;

use anyhow::Context;
use log_format::chapter::{ChapterReader, EventPart, Split};
use log_format::disk::{Access, Disk, DiskFile};
use log_format::envelope::Envelope;
use log_format::event::{Class, Kind};
use log_format::history::History;
use log_format::ids::{ClusterId, LogIndex};
use log_format::seal::Seal;
use log_format::verify::{self, LogView};
use node::witness::WitnessKey;
use projections::audit::{Entry, Log, Span};

/// The key with which a host signs seals, in its data directory.
const WITNESS_KEY: &str = "tls/witness.key";

/// Selects the events to read. All other events are treated as erased.
#[derive(Clone, Copy)]
pub(super) enum EventFilter {
    /// All events that never expire. An export proves these.
    Permanent,
    /// The events that never expire and whose kind the function accepts.
    Kinds(fn(Kind) -> bool),
    /// The events that audit records are made of, including automatic blocks.
    Records,
}

impl EventFilter {
    fn covers(self, event: &EventPart<'_>) -> bool {
        let is_permanent = event.class != Class::Attack;
        match (self, event.kind()) {
            (Self::Permanent, _) | (_, None) => is_permanent,
            (Self::Kinds(is_wanted), Some(kind)) => is_permanent && is_wanted(kind),
            (Self::Records, Some(kind)) => {
                !kind.is_routine() && (is_permanent || is_block_event(kind))
            }
        }
    }
}

const fn is_block_event(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::AddressBlocked | Kind::AddressReleased | Kind::AddressDenied | Kind::AddressDelisted
    )
}

/// A position within a long chapter, so that the next read need not decompress it from its start.
pub struct Bookmark<D: Disk> {
    reader: ChapterReader<D>,
    next: LogIndex,
}

/// The log in a data directory, up to a fixed entry.
pub struct StoredLog<'a, D: Disk> {
    disk: &'a D,
    data: &'a Path,
    history: &'a History<D>,
    /// Where the last read ended.
    pub bookmark: Cell<Option<Bookmark<D>>>,
    seals: Vec<Seal>,
    last: LogIndex,
    /// The cluster of the newest seal. After a forced recovery, the new cluster has sealed nothing
    /// yet.
    pub(super) cluster: ClusterId,
    /// The last entry that is known to be committed.
    pub(super) committed: LogIndex,
}

impl<'a, D: Disk + Clone> StoredLog<'a, D> {
    /// The log of a running host, up to the last entry that it has applied.
    pub fn applied(
        disk: &'a D,
        data: &'a Path,
        history: &'a History<D>,
        cluster: ClusterId,
        last: LogIndex,
    ) -> anyhow::Result<Self> {
        let mut seals = history.seals().context("read the seals of the chapters")?;
        seals.retain(|seal| seal.last.index <= last);
        let cluster = seals.last().map_or(cluster, |seal| seal.cluster);
        Ok(Self {
            disk,
            data,
            history,
            bookmark: Cell::new(None),
            seals,
            last,
            cluster,
            committed: last,
        })
    }

    /// The log with all entries in its files. The files record a commit only with the next write,
    /// so ending at their commit index would leave out the newest change.
    pub fn written(disk: &'a D, data: &'a Path, view: &'a LogView<D>) -> anyhow::Result<Self> {
        let history = view.history();
        let sealed = history
            .seals()?
            .last()
            .map(|seal| seal.last.index)
            .unwrap_or_default();
        let last = history.wal().last().index.max(sealed);
        let log = Self::applied(disk, data, history, view.identity().cluster, last)?;
        Ok(Self {
            committed: view.hard_state().commit.max(sealed),
            ..log
        })
    }
}

impl<D: Disk> StoredLog<'_, D> {
    /// Loads the host's key for signing seals. A copy of the data directory may lack the key.
    pub(super) fn load_witness_key(&self) -> Option<WitnessKey> {
        let mut seed = [0; 32];
        self.disk
            .open(&self.data.join(WITNESS_KEY), Access::Read)
            .ok()?
            .read_at(0, &mut seed)
            .ok()?;
        WitnessKey::from_seed(&seed)
    }

    /// Visits every entry that has permanent events of the selected kinds.
    pub fn for_each_entry_of_kinds(
        &self,
        is_wanted: fn(Kind) -> bool,
        mut visit: impl FnMut(LogIndex, Envelope),
    ) -> anyhow::Result<()> {
        Span::covering(self, LogIndex::new(1), self.last)
            .iter()
            .try_for_each(|span| {
                self.for_each_entry(
                    span,
                    EventFilter::Kinds(is_wanted),
                    |_, (index, envelope)| {
                        visit(index, envelope);
                        Ok(())
                    },
                )
            })
    }

    pub const fn history(&self) -> &History<D> {
        self.history
    }

    /// The entries of a span, with only their events that never expire.
    pub fn permanent_entries(&self, span: &Span<'_>) -> anyhow::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        self.for_each_entry(
            span,
            EventFilter::Kinds(|_| true),
            |_, (index, mut envelope)| {
                envelope.events.retain(|recorded| {
                    !matches!(recorded.event, log_format::event::Event::Erased(_))
                });
                entries.push((index, envelope));
                Ok(())
            },
        )?;
        Ok(entries)
    }

    /// Visits the entries of a span that have wanted events, both as bytes and decoded.
    pub(super) fn for_each_entry(
        &self,
        span: &Span<'_>,
        event_filter: EventFilter,
        mut visit: impl FnMut(&Split, Entry) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let mut filter_and_visit = |mut split: Split| {
            for (event, payload) in Split::events(&split.record)
                .iter()
                .flatten()
                .zip(&mut split.payloads)
            {
                payload.take_if(|_| !event_filter.covers(event));
            }
            let proves_erased =
                matches!(event_filter, EventFilter::Permanent) && !split.subtrees.is_empty();
            if split.payloads.iter().all(Option::is_none) && !proves_erased {
                return Ok(());
            }
            let entry = split.join().context("join an entry with its events")?;
            let envelope =
                verify::decode(&entry).with_context(|| format!("decode entry {}", entry.index))?;
            envelope.map_or(Ok(()), |envelope| visit(&split, (entry.index, envelope)))
        };
        if let Some(seal) = span.seal {
            let is_before_span =
                |bookmark: &Bookmark<D>| (seal.first.index..=span.first).contains(&bookmark.next);
            let mut bookmark = match self.bookmark.take().filter(is_before_span) {
                Some(bookmark) => bookmark,
                None => {
                    let open = match event_filter {
                        EventFilter::Records => ChapterReader::open,
                        EventFilter::Permanent | EventFilter::Kinds(_) => {
                            ChapterReader::open_without_attacks
                        }
                    };
                    Bookmark {
                        reader: open(self.disk, self.data, seal)?,
                        next: seal.first.index,
                    }
                }
            };
            while bookmark.next <= span.last {
                let split = bookmark
                    .reader
                    .next_split()?
                    .context("a chapter ends before its last entry")?;
                if span.first <= bookmark.next {
                    filter_and_visit(split)?;
                }
                bookmark.next = bookmark.next.next();
            }
            self.bookmark
                .set((span.last < seal.last.index).then_some(bookmark));
            return Ok(());
        }
        for entry in self.history.iter(span.first, span.last.next()) {
            filter_and_visit(Split::of(&entry.context("read an entry")?)?)?;
        }
        Ok(())
    }
}

impl<D: Disk> Log for StoredLog<'_, D> {
    type Error = anyhow::Error;

    fn seals(&self) -> &[Seal] {
        &self.seals
    }

    fn last(&self) -> LogIndex {
        self.last
    }

    fn read(&self, span: &Span<'_>) -> anyhow::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        self.for_each_entry(span, EventFilter::Records, |_, entry| {
            entries.push(entry);
            Ok(())
        })?;
        Ok(entries)
    }
}
