//! Finds records in a log of any length, with bounded work for each call.
//!
//! A search skips chapters by the times in their seals, and by the summaries that earlier searches
//! left in the [`Index`]. The index lives in memory only: losing it costs time and nothing else.

use std::collections::BTreeMap;

use log_format::chapter::Part;
use log_format::envelope::Envelope;
use log_format::event::Class;
use log_format::ids::LogIndex;
use log_format::seal::Seal;
use log_format::time::Timestamp;

use super::filter::Filter;
use super::record::Record;
use super::summary::Summary;
use super::values::SettingHistory;
use crate::cluster::HostsView;
use crate::protection::SortOrder;

/// The maximum number of entries in a span. A usual chapter fits, even though chapters are closed a
/// little late.
const MAX_SPAN_ENTRIES: u64 = 32_768;
/// A call starts no further span once it has read this many entries.
const MAX_ENTRIES_PER_CALL: u64 = 4 * MAX_SPAN_ENTRIES;
/// Opening a chapter's files costs as much as reading this many entries.
const CHAPTER_OPENING_COST: u64 = 256;
/// A call ends once the records that it has found take this many bytes.
const MAX_BYTES: usize = 2 << 20;
/// The maximum number of summaries of sealed spans. The oldest are evicted first.
const MAX_SUMMARIES: usize = 4_096;

/// An entry with its events.
pub type Entry = (LogIndex, Envelope);

/// The committed log, as a search reads it.
pub trait Log {
    type Error;

    /// The seals of the log's chapters, in order.
    fn seals(&self) -> &[Seal];

    /// The index of the last entry.
    fn last(&self) -> LogIndex;

    /// The entries of a span, in order. Events of the class `Attack` may be left out.
    fn read(&self, span: &Span<'_>) -> Result<Vec<Entry>, Self::Error>;
}

/// Entries that are read together: a chapter, or a part of a long one or of the unsealed log.
#[derive(Debug, Clone, Copy)]
pub struct Span<'a> {
    pub first: LogIndex,
    pub last: LogIndex,
    /// `None` for the unsealed end of the log.
    pub seal: Option<&'a Seal>,
}

impl<'a> Span<'a> {
    pub fn of(seal: &'a Seal) -> Self {
        Self {
            first: seal.first.index,
            last: seal.last.index,
            seal: Some(seal),
        }
    }

    /// The spans that cover these entries, in order. The bounds of sealed spans do not depend on
    /// the range.
    pub fn covering(log: &'a impl Log, from: LogIndex, upto: LogIndex) -> Vec<Self> {
        let upto = upto.min(log.last());
        let unsealed = Self {
            first: sealed_upto(log).next().max(from),
            last: upto,
            seal: None,
        };
        let spans = log
            .seals()
            .iter()
            .map(Self::of)
            .chain([unsealed])
            .flat_map(Self::split);
        spans
            .filter(|span| from <= span.last && span.first <= upto)
            .collect()
    }

    fn split(self) -> impl Iterator<Item = Self> {
        (self.first.get()..=self.last.get())
            .step_by(MAX_SPAN_ENTRIES as usize)
            .map(move |first| Self {
                first: LogIndex::new(first),
                last: LogIndex::new(first.saturating_add(MAX_SPAN_ENTRIES - 1)).min(self.last),
                ..self
            })
    }

    fn cost(&self) -> u64 {
        self.last.get().saturating_sub(self.first.get()) + CHAPTER_OPENING_COST
    }
}

/// Which records to find.
#[derive(Clone)]
pub struct Query {
    /// The first entry to search.
    pub from: LogIndex,
    /// The last entry to search.
    pub upto: LogIndex,
    pub order: SortOrder,
    /// The maximum number of records to return.
    pub max_records: usize,
    pub filter: Filter,
}

impl Query {
    /// A query for the records from an entry on, the oldest first, as many as one call finds.
    pub fn oldest_first_from(from: LogIndex, filter: Filter) -> Self {
        Self {
            from,
            upto: LogIndex::new(u64::MAX),
            order: SortOrder::Ascending,
            max_records: usize::MAX,
            filter,
        }
    }

    /// Leaves out the records before a time.
    pub fn keep_since(&mut self, since: Timestamp) {
        self.filter.since = self.filter.since.max(since);
    }
}

/// What one call found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// The records in the query's order. The list may be empty although the search continues.
    pub records: Vec<Record>,
    /// The entry at which the search continues; `None` if the search is complete.
    pub next: Option<LogIndex>,
    /// The last entry of the sealed chapters.
    pub sealed_upto: LogIndex,
    /// The last entry of the log.
    pub as_of: LogIndex,
}

/// What searches have learnt about one log.
#[derive(Debug)]
pub struct Index {
    /// The summaries of spans, keyed by each span's first entry.
    summaries: BTreeMap<LogIndex, Summary>,
    values: SettingHistory,
    /// `values` includes all entries up to this one, and the entries of every span with a summary.
    values_upto: LogIndex,
}

impl Default for Index {
    fn default() -> Self {
        Self {
            summaries: BTreeMap::new(),
            values: SettingHistory::of_new_cluster(),
            values_upto: LogIndex::new(0),
        }
    }
}

impl Index {
    /// Finds records. Every call makes progress, even if it ends at the entry where it began.
    pub fn find<L: Log>(
        &mut self,
        log: &L,
        query: &Query,
        hosts: &HostsView,
    ) -> Result<Found, L::Error> {
        let mut found = Found {
            records: Vec::new(),
            next: None,
            sealed_upto: sealed_upto(log),
            as_of: log.last(),
        };
        let mut entries_read = 0;
        let mut entries_read_for_values = 0;
        let mut bytes = 0;
        let mut reached_time = Timestamp::MAX;
        let wanted_range = query.from..=query.upto.min(log.last());
        for span in in_order(Span::covering(log, query.from, query.upto), query.order) {
            let is_backwards = query.order == SortOrder::Descending;
            // A client's next request has `next` instead of its time limit, so a call must not end
            // before it reaches that time.
            let is_after_time_limit = is_backwards
                && query.filter.until.is_some_and(|until| {
                    until
                        < span
                            .seal
                            .map_or(reached_time, |seal| seal.last_accepted.min(reached_time))
                });
            let read_limit = if is_after_time_limit {
                u64::MAX
            } else {
                MAX_ENTRIES_PER_CALL
            };
            if is_backwards && self.may_match(&span, &query.filter) {
                self.summarise_upto(log, &span, &mut entries_read, read_limit)?;
            }
            if !self.may_match(&span, &query.filter) {
                continue;
            }
            if read_limit <= entries_read {
                let next = if is_backwards {
                    span.last.min(query.upto)
                } else {
                    span.first
                };
                return Ok(Found {
                    next: Some(next),
                    ..found
                });
            }
            let skipped_entries = if is_backwards && let Some(seal) = span.seal {
                span.first.get() - seal.first.index.get()
            } else {
                0
            };
            entries_read += skipped_entries + span.cost();
            for (seq, mut envelope) in in_order(self.read_and_index(log, &span)?, query.order) {
                reached_time = envelope.accepted_at;
                if !wanted_range.contains(&seq) || !query.filter.matches_entry(&envelope) {
                    continue;
                }
                query.filter.hide_texts(&mut envelope);
                let mut record = Record::of(seq, &envelope, &self.values, hosts);
                if !record
                    .as_ref()
                    .is_some_and(|record| query.filter.matches_record(record))
                {
                    continue;
                }
                let is_full = query.max_records <= found.records.len() || bytes >= MAX_BYTES;
                if is_full {
                    return Ok(Found {
                        next: Some(seq),
                        ..found
                    });
                }
                if self.values_upto < seq && SettingHistory::are_needed_for(&envelope) {
                    self.load_values_upto(log, span.last, &mut entries_read_for_values)?;
                    if self.values_upto < seq {
                        return Ok(Found {
                            next: Some(seq),
                            ..found
                        });
                    }
                    record = Record::of(seq, &envelope, &self.values, hosts);
                }
                bytes += record.as_ref().map_or(0, Record::approximate_bytes);
                found.records.extend(record);
            }
        }
        Ok(found)
    }

    fn may_match(&self, span: &Span<'_>, filter: &Filter) -> bool {
        span.seal.is_none_or(|seal| {
            filter.overlaps_entries(seal.first_accepted, seal.last_accepted)
                && self
                    .summaries
                    .get(&span.first)
                    .is_none_or(|summary| summary.may_fit(filter))
        })
    }

    /// A chapter can only be unpacked from its start. So before a search goes backwards through a
    /// long chapter, it summarises the chapter forwards once, as far as the call may read.
    fn summarise_upto<L: Log>(
        &mut self,
        log: &L,
        span: &Span<'_>,
        entries_read: &mut u64,
        read_limit: u64,
    ) -> Result<(), L::Error> {
        let Some(seal) = span.seal.filter(|seal| span.last < seal.last.index) else {
            return Ok(());
        };
        for part in Span::of(seal)
            .split()
            .take_while(|part| part.first <= span.first)
        {
            let has_room = *entries_read < read_limit && self.summaries.len() < MAX_SUMMARIES;
            if has_room && !self.summaries.contains_key(&part.first) {
                self.read_and_index(log, &part)?;
                *entries_read += part.cost();
            }
        }
        Ok(())
    }

    /// Reads a span, and updates the index from its entries.
    fn read_and_index<L: Log>(&mut self, log: &L, span: &Span<'_>) -> Result<Vec<Entry>, L::Error> {
        let entries = log.read(span)?;
        if span.seal.is_some() {
            let summary = || Summary::of(entries.iter().map(|(_, envelope)| envelope));
            self.summaries.entry(span.first).or_insert_with(summary);
            if self.summaries.len() > MAX_SUMMARIES {
                self.summaries.pop_first();
            }
        }
        for (index, envelope) in entries
            .iter()
            .filter(|(index, _)| self.values_upto < *index)
        {
            self.values.record_entry_for_viewers(*index, envelope);
        }
        if (span.first..=span.last).contains(&self.values_upto.next()) {
            self.values_upto = span.last;
        }
        Ok(entries)
    }

    /// Adds entries to `values` up to `upto`, or until the call's read limit. Reads at least one
    /// span.
    fn load_values_upto<L: Log>(
        &mut self,
        log: &L,
        upto: LogIndex,
        entries_read: &mut u64,
    ) -> Result<(), L::Error> {
        for span in Span::covering(log, self.values_upto.next(), upto) {
            let part = span
                .seal
                .and_then(|seal| seal.parts.get(Part::Class(Class::Audit).index()));
            if part.is_some_and(|part| part.leaves == 0 || self.summaries.contains_key(&span.first))
            {
                self.values_upto = span.last;
                continue;
            }
            self.read_and_index(log, &span)?;
            *entries_read += span.cost();
            if *entries_read >= MAX_ENTRIES_PER_CALL {
                break;
            }
        }
        Ok(())
    }
}

fn sealed_upto(log: &impl Log) -> LogIndex {
    log.seals()
        .last()
        .map_or(LogIndex::new(0), |seal| seal.last.index)
}

fn in_order<T>(mut items: Vec<T>, order: SortOrder) -> Vec<T> {
    if order == SortOrder::Descending {
        items.reverse();
    }
    items
}
