//! Searches the log, and runs back-tests, which replay it with other settings. Only the answer is
//! kept in memory. A search for the newest entries begins with the last chapter, and reads each
//! chapter once, forwards.

use std::collections::VecDeque;
use std::sync::Arc;

use anyhow::Context;
use api::ports::{Backtested, EntriesFound, EntryQuery, IndexOrTime, PastError};
use log_format::disk::{Disk, StdDisk};
use log_format::envelope::Envelope;
use log_format::history::History;
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use log_format::verify;
use projections::audit::{Log, Span};
use projections::model::backtest::Backtest;
use projections::protection::SortOrder;
use tokio::sync::Semaphore;

use super::history::{last_entry_accepted_by, refuse_future};
use crate::audit::StoredLog;
use crate::runtime::handle::HostHandle;

/// The number of entries that are read at once, which is as many as a chapter has.
const ENTRIES_PER_READ: u64 = 16_384;
/// The number of entries that are decoded at once. That is about a page, so a page costs only what
/// it shows.
const ENTRIES_PER_DECODE: u64 = 256;
/// The maximum number of entries that are read for one answer, which takes some tenths of a second.
const MAX_ENTRIES_READ: u64 = 8 * ENTRIES_PER_READ;
/// The maximum number of entries that a back-test folds, which takes one or two seconds.
const MAX_BACKTEST_ENTRIES: u64 = 500_000;
/// The maximum number of concurrent searches. Each uses one core.
const MAX_SEARCHES: usize = 2;

pub(crate) struct LogSearch {
    history: Arc<History<StdDisk>>,
    search_permits: Arc<Semaphore>,
    host: Arc<HostHandle>,
}

impl LogSearch {
    /// Searches this host's log and chapters.
    pub(crate) fn new(host: Arc<HostHandle>) -> Self {
        Self {
            history: Arc::new(host.history()),
            search_permits: Arc::new(Semaphore::new(MAX_SEARCHES)),
            host,
        }
    }

    /// Finds entries; see [`api::ports::Reads::entries`].
    pub(crate) async fn find(&self, query: EntryQuery) -> Result<EntriesFound, PastError> {
        let last = *self.host.state.applied.borrow();
        let now = self.host.clocks.now().wall;
        query.at.map_or(Ok(()), |at| refuse_future(at, last, now))?;
        self.read(move |history| search(history, &query, last))
            .await
    }

    /// Runs back-tests; see [`api::ports::Reads::backtest`].
    pub(crate) async fn backtest(
        &self,
        tests: [Backtest; 2],
        since: IndexOrTime,
    ) -> Result<Backtested, PastError> {
        let last = *self.host.state.applied.borrow();
        let now = self.host.clocks.now().wall;
        refuse_future(since, last, now)?;
        self.read(move |history| run_backtests(history, tests, since, last, now))
            .await
    }

    /// Reads the log on a background thread, a few searches at a time.
    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&History<StdDisk>) -> anyhow::Result<T> + Send + 'static,
    ) -> Result<T, PastError> {
        let permit = Arc::clone(&self.search_permits)
            .acquire_owned()
            .await
            .map_err(|_| PastError::Busy)?;
        let history = Arc::clone(&self.history);
        let found = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            read(&history)
        });
        let found = found
            .await
            .context("the thread that reads the log panicked")
            .and_then(|found| found);
        found.map_err(|error| {
            tracing::error!(error = format!("{error:#}"), "cannot search the log");
            PastError::Unreadable(format!("{error:#}"))
        })
    }
}

/// Finds entries among those up to `last`.
fn search<D: Disk + Clone>(
    history: &History<D>,
    query: &EntryQuery,
    last: LogIndex,
) -> anyhow::Result<EntriesFound> {
    let upto = |at: Option<IndexOrTime>| match at {
        None => Ok(last),
        Some(IndexOrTime::Index(index)) => Ok(index.min(last)),
        Some(IndexOrTime::Time(time)) => last_entry_accepted_by(history, time, last),
    };
    let as_of = upto(query.at)?;
    let end = upto(query.until)?.min(as_of);
    let begin = query.since.map_or(Ok(LogIndex::new(1)), |since| {
        first_since(history, since, last)
    })?;
    let (disk, data) = history.disk_and_data_dir();
    let log = StoredLog::applied(disk, data, history, Default::default(), last)?;
    let (entries, next) = match query.order {
        SortOrder::Ascending => find_oldest(&log, query, begin, end)?,
        SortOrder::Descending => find_newest(&log, query, begin, end)?,
    };
    Ok(EntriesFound {
        entries,
        next,
        as_of,
    })
}

/// The first entry at or after an index or a time.
fn first_since<D: Disk>(
    history: &History<D>,
    since: IndexOrTime,
    last: LogIndex,
) -> anyhow::Result<LogIndex> {
    match since {
        IndexOrTime::Index(index) => Ok(index.max(LogIndex::new(1))),
        IndexOrTime::Time(time) => {
            let before = Timestamp::from_nanos(time.nanos().saturating_sub(1));
            Ok(last_entry_accepted_by(history, before, last)?.next())
        }
    }
}

fn run_backtests<D: Disk>(
    history: &History<D>,
    mut tests: [Backtest; 2],
    since: IndexOrTime,
    last: LogIndex,
    now: Timestamp,
) -> anyhow::Result<Backtested> {
    let earliest_allowed = LogIndex::new(last.get().saturating_sub(MAX_BACKTEST_ENTRIES - 1));
    let begin = first_since(history, since, last)?.max(earliest_allowed);
    let mut first = None;
    let mut until = now;
    for entry in decoded_entries(history, begin, last) {
        let (index, envelope) = entry?;
        for test in tests.iter_mut() {
            test.fold(index, &envelope);
        }
        until = envelope.accepted_at;
        first.get_or_insert(until);
    }
    Ok(Backtested {
        tests,
        since: first.unwrap_or(now),
        until,
    })
}

type Entries = (Vec<(LogIndex, Envelope)>, Option<LogIndex>);

fn find_oldest<D: Disk>(
    log: &StoredLog<'_, D>,
    query: &EntryQuery,
    begin: LogIndex,
    end: LogIndex,
) -> anyhow::Result<Entries> {
    let upto = end.min(LogIndex::new(
        begin.get().saturating_add(MAX_ENTRIES_READ - 1),
    ));
    let mut found = Vec::new();
    for entry in matching_entries(log, query, begin, upto) {
        found.push(entry?);
        if found.len() == query.limit {
            break;
        }
    }
    let is_full = found.len() == query.limit;
    let last_read = match found.last() {
        Some((index, _)) if is_full => *index,
        _ => upto,
    };
    Ok((found, Some(last_read.next()).filter(|next| *next <= end)))
}

fn find_newest<D: Disk>(
    log: &StoredLog<'_, D>,
    query: &EntryQuery,
    begin: LogIndex,
    end: LogIndex,
) -> anyhow::Result<Entries> {
    let seals = log.seals();
    let mut found = Vec::new();
    let mut upto = end;
    let read_limit = end.get().saturating_sub(MAX_ENTRIES_READ);
    while begin <= upto && read_limit < upto.get() && found.len() < query.limit {
        let chapter = seals.partition_point(|seal| seal.last.index < upto);
        let first = seals
            .get(chapter)
            .map(|seal| seal.first.index)
            .filter(|first| *first <= upto);
        let part_start = LogIndex::new(upto.get().saturating_sub(ENTRIES_PER_READ - 1));
        // After the last chapter, a part may overlap that chapter, which costs little and repeats
        // nothing.
        let from = first.unwrap_or(part_start).max(begin).max(LogIndex::new(1));
        let free_slots = query.limit - found.len();
        let mut newest_matches = VecDeque::new();
        for entry in matching_entries(log, query, from, upto) {
            if newest_matches.len() == free_slots {
                newest_matches.pop_front();
            }
            newest_matches.push_back(entry?);
        }
        let is_full = newest_matches.len() == free_slots;
        found.extend(newest_matches.into_iter().rev());
        let oldest_read = match found.last() {
            Some((index, _)) if is_full => *index,
            _ => from,
        };
        upto = LogIndex::new(oldest_read.get().saturating_sub(1));
    }
    Ok((
        found,
        Some(upto).filter(|upto| begin <= *upto && LogIndex::default() < *upto),
    ))
}

fn matching_entries<'a, D: Disk>(
    log: &'a StoredLog<'_, D>,
    query: &'a EntryQuery,
    from: LogIndex,
    upto: LogIndex,
) -> impl Iterator<Item = anyhow::Result<(LogIndex, Envelope)>> + 'a {
    // Skip attacks and routine events if possible. They are most of the log, and have files of
    // their own.
    let is_permanent = query.filter.wants_only_lasting();
    let spans = if is_permanent {
        Span::covering(log, from, upto)
    } else {
        Vec::new()
    };
    let chunks = spans
        .into_iter()
        .flat_map(move |span| chunks_of(span, from, upto));
    let permanent = chunks.flat_map(|span| match log.permanent_entries(&span) {
        Ok(entries) => entries.into_iter().map(Ok).collect(),
        Err(error) => vec![Err(error)],
    });
    let all_entries = (!is_permanent)
        .then(|| decoded_entries(log.history(), from, upto))
        .into_iter()
        .flatten();
    permanent.chain(all_entries).filter(move |entry| {
        entry.as_ref().map_or(true, |(index, envelope)| {
            (from..=upto).contains(index) && query.filter.matches(envelope)
        })
    })
}

/// Splits the entries of a span from `from` to `upto` into chunks, which are decoded one at a time.
fn chunks_of(span: Span<'_>, from: LogIndex, upto: LogIndex) -> impl Iterator<Item = Span<'_>> {
    let last = span.last.min(upto);
    (span.first.max(from).get()..=last.get())
        .step_by(ENTRIES_PER_DECODE as usize)
        .map(move |first| Span {
            first: LogIndex::new(first),
            last: LogIndex::new(first.saturating_add(ENTRIES_PER_DECODE - 1)).min(last),
            seal: span.seal,
        })
}

/// The decoded entries that have events.
fn decoded_entries<D: Disk>(
    history: &History<D>,
    from: LogIndex,
    upto: LogIndex,
) -> impl Iterator<Item = anyhow::Result<(LogIndex, Envelope)>> {
    history.iter(from, upto.next()).filter_map(|entry| {
        let decoded = entry.context("read committed entries").and_then(|entry| {
            let envelope =
                verify::decode(&entry).with_context(|| format!("decode entry {}", entry.index))?;
            Ok(envelope.map(|envelope| (entry.index, envelope)))
        });
        decoded.transpose()
    })
}
