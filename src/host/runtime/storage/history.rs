//! Read models of an earlier moment, folded beside the current ones.
//!
//! ```text
//!  request ──> cached? ──yes──> answer
//!                │ no
//!                v
//!             thread: nearest saved state ──chapters, log──> + the present's attacks ──> cache
//! ```
//!
//! A request does not wait long: it gets the thread's progress, and when to ask again. States stay
//! cached for a while, so that the next page of the same moment is there at once, and later moments
//! start from there.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell owns the thread that folds the past"
)]
use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actuators::system;
use anyhow::Context;
use api::ports::{IndexOrTime, Past, PastError};
use log_format::disk::{Disk, StdDisk};
use log_format::history::History;
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use log_format::verify;
use node::state;
use projections::common::Forgotten;
use projections::model::ReadModels;
use tokio::sync::watch;

use super::fold;
use crate::runtime::handle::HostHandle;

/// The maximum number of cached states. Each may need as much memory as the current read models
/// without their attacks.
const MAX_CACHED_STATES: usize = 2;
/// How long a state stays cached, even if it is in use. Data that the cluster erases must disappear
/// from the cache too.
const CACHE_LIFETIME: Duration = Duration::from_secs(600);
/// The maximum number of requested moments, including the one in progress.
const MAX_REQUESTS: usize = 4;
/// A request that is not repeated within this time is dropped; clients ask at least every
/// [`LONGEST_PAUSE`].
const REQUEST_LIFETIME: Duration = Duration::from_secs(3 * LONGEST_PAUSE.as_secs());
/// How long a request waits: most logs are folded within that time.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The longest pause that a client is told to wait.
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// Cached states, and requests for others.
#[derive(Clone)]
pub(crate) struct HistoryCache(Arc<Inner>);

struct Inner {
    cache: Mutex<Cache>,
    /// Wakes the thread.
    wanted: Condvar,
    /// Wakes waiting requests.
    done: watch::Sender<()>,
    host: Arc<HostHandle>,
}

#[derive(Default)]
struct Cache {
    /// The cached states, the oldest first.
    states: VecDeque<CachedModels>,
    /// The requested moments, each with the time of its last request. The first is in progress.
    wanted: VecDeque<(IndexOrTime, Instant)>,
    progress: Option<Progress>,
    /// The last failure, kept until it has been returned to a request.
    failed: Option<(IndexOrTime, PastError)>,
}

struct CachedModels {
    at: IndexOrTime,
    past: Past,
    until: Instant,
    /// The data that had been erased from this state when it was cached.
    forgotten: Forgotten,
}

/// The progress of a fold.
#[derive(Debug, Clone, Copy)]
struct Progress {
    from: LogIndex,
    folded: LogIndex,
    upto: LogIndex,
    since: Instant,
}

/// Starts the thread. It ends with the process.
pub(crate) fn start(host: Arc<HostHandle>) -> std::io::Result<HistoryCache> {
    let history = host.history();
    let cache = Mutex::default();
    let wanted = Condvar::new();
    let done = watch::Sender::new(());
    let history_cache = HistoryCache(Arc::new(Inner {
        cache,
        wanted,
        done,
        host,
    }));
    let for_thread = history_cache.clone();
    let run = move || {
        system::lower_priority();
        for_thread.run(&history);
    };
    std::thread::Builder::new()
        .name("past".to_owned())
        .spawn(run)?;
    Ok(history_cache)
}

impl HistoryCache {
    /// The read models at a moment, if they are ready within [`TIMEOUT`].
    pub(crate) async fn find(&self, at: IndexOrTime) -> Result<Past, PastError> {
        let last = *self.0.host.state.applied.borrow();
        let now = self.0.host.clocks.now().wall;
        refuse_future(at, last, now)?;
        let mut done = self.0.done.subscribe();
        let found = async {
            loop {
                if let Some(found) = self.known_answer(at) {
                    return found;
                }
                if done.changed().await.is_err() {
                    return Err(PastError::Busy); // Without the thread the process is stopping.
                }
            }
        };
        match tokio::time::timeout(TIMEOUT, found).await {
            Ok(found) => found,
            Err(_) => Err(self
                .cache()
                .progress
                .map_or(PastError::Busy, Progress::to_retry_error)),
        }
    }

    /// The answer for a moment, if it is known. `None` means that the thread has yet to compute it.
    fn known_answer(&self, at: IndexOrTime) -> Option<Result<Past, PastError>> {
        let forgotten = self.0.host.views().erased_data();
        let mut cache = self.cache();
        let now = Instant::now();
        cache.evict_outdated(now, &forgotten);
        if let Some(cached) = cache.states.iter().find(|cached| cached.at == at) {
            return Some(Ok(cached.past.clone()));
        }
        if let Some((_, why)) = cache.failed.take_if(|(failed, _)| *failed == at) {
            return Some(Err(why));
        }
        if let Some((_, requested_at)) = cache.wanted.iter_mut().find(|(wanted, _)| *wanted == at) {
            *requested_at = now;
        } else if cache.wanted.len() >= MAX_REQUESTS {
            return Some(Err(PastError::Busy));
        } else {
            cache.wanted.push_back((at, now));
            self.0.wanted.notify_one();
        }
        None
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.0.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn run(&self, history: &History<StdDisk>) {
        loop {
            let at = self.await_request();
            let made = self.fold_up_to(history, at);
            let mut cache = self.cache();
            cache.wanted.retain(|(wanted, _)| *wanted != at);
            cache.progress = None;
            match made {
                Ok((past, forgotten)) => {
                    cache.make_room();
                    cache.states.push_back(CachedModels {
                        at,
                        past,
                        until: Instant::now() + CACHE_LIFETIME,
                        forgotten,
                    });
                }
                Err(why) => cache.failed = Some((at, why)),
            }
            drop(cache);
            self.0.done.send_replace(());
        }
    }

    /// Waits for a request, and drops expired states.
    fn await_request(&self) -> IndexOrTime {
        let mut cache = self.cache();
        loop {
            let now = Instant::now();
            cache.evict_outdated(now, &self.0.host.views().erased_data());
            cache
                .wanted
                .retain(|(_, requested_at)| now.duration_since(*requested_at) < REQUEST_LIFETIME);
            if let Some((at, _)) = cache.wanted.front() {
                return *at;
            }
            let waited = self.0.wanted.wait_timeout(cache, LONGEST_PAUSE);
            cache = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
    }

    fn fold_up_to(
        &self,
        history: &History<StdDisk>,
        at: IndexOrTime,
    ) -> Result<(Past, Forgotten), PastError> {
        let unreadable = |error: anyhow::Error| {
            tracing::error!(
                error = format!("{error:#}"),
                "cannot fold the log up to an earlier moment"
            );
            PastError::Unreadable(format!("{error:#}"))
        };
        let applied = *self.0.host.state.applied.borrow();
        let mut views = self.nearest_earlier_state(history, at);
        let from = views.applied();
        let since = Instant::now();
        let index = match at {
            IndexOrTime::Index(index) => index,
            IndexOrTime::Time(time) => {
                accepted_after(history, time, from, applied).map_err(unreadable)?
            }
        };
        let report = |folded| {
            self.cache().progress = Some(Progress {
                from,
                folded,
                upto: index,
                since,
            })
        };
        report(from);
        drop(views.take_attacks());
        fold::fold_on_this_thread(history, &mut views, index, report).map_err(|error| {
            match state::expired_at(&error) {
                Some(expired) => PastError::Expired {
                    nearest: state::nearest_known(history, index, expired),
                },
                None => unreadable(error),
            }
        })?;
        if views.applied() == LogIndex::default() {
            let first = first_command(history, applied).map_err(unreadable)?;
            return Err(
                first.map_or(PastError::Busy, |(index, at)| PastError::Before {
                    index,
                    at,
                }),
            );
        }
        let now = match at {
            IndexOrTime::Index(_) => views.last_accepted_at(),
            IndexOrTime::Time(time) => time,
        };
        let (attacks, forgotten) = {
            let present = self.0.host.views();
            (present.attacks.clone(), present.erased_data())
        };
        views.forget(&forgotten);
        views.fill_attacks_from(&attacks);
        Ok((
            Past {
                views: Arc::new(views),
                index,
                now,
            },
            forgotten,
        ))
    }

    /// The nearest state at or before a moment: a cached one, a saved one, or the empty one.
    fn nearest_earlier_state(&self, history: &History<StdDisk>, at: IndexOrTime) -> ReadModels {
        let is_before = |index, accepted_at| match at {
            IndexOrTime::Index(wanted) => index <= wanted,
            IndexOrTime::Time(wanted) => accepted_at <= wanted,
        };
        let cached = self
            .cache()
            .take_nearest(|views| is_before(views.applied(), views.last_accepted_at()));
        let applied = *self.0.host.state.applied.borrow();
        let live_parts = self.0.host.views().attacks.parts();
        let saved = state::load_newest(history, &live_parts, |saved| {
            cached.applied() < saved.last
                && saved.last <= applied
                && is_before(saved.last, saved.at)
        });
        saved.map_or_else(|| Arc::unwrap_or_clone(cached), |(_, saved)| saved)
    }
}

impl Cache {
    fn evict_outdated(&mut self, now: Instant, forgotten: &Forgotten) {
        self.states
            .retain(|cached| now < cached.until && cached.forgotten == *forgotten);
    }

    fn make_room(&mut self) {
        while self.states.len() >= MAX_CACHED_STATES {
            self.states.pop_front();
        }
    }

    /// Returns the nearest earlier cached state. It evicts first, so that a state that would be
    /// dropped anyway is reused without a copy.
    fn take_nearest(&mut self, is_before: impl Fn(&ReadModels) -> bool) -> Arc<ReadModels> {
        let earlier_states = self
            .states
            .iter()
            .map(|cached| &cached.past.views)
            .filter(|views| is_before(views));
        let nearest = earlier_states.max_by_key(|views| views.applied()).cloned();
        self.make_room();
        nearest.unwrap_or_default()
    }
}

impl Progress {
    /// The answer for a client that must ask again.
    fn to_retry_error(self) -> PastError {
        let Self {
            from,
            folded,
            upto,
            since,
        } = self;
        let count = |from: LogIndex, upto: LogIndex| {
            u32::try_from(upto.get().saturating_sub(from.get())).unwrap_or(u32::MAX)
        };
        let time_left =
            since.elapsed().saturating_mul(count(folded, upto)) / count(from, folded).max(1);
        PastError::Folding {
            folded,
            upto,
            left: time_left.clamp(Duration::from_secs(1), LONGEST_PAUSE),
        }
    }
}

/// Refuses moments in the future.
pub(crate) fn refuse_future(
    at: IndexOrTime,
    last: LogIndex,
    now: Timestamp,
) -> Result<(), PastError> {
    let is_ahead = match at {
        IndexOrTime::Index(index) => last < index,
        IndexOrTime::Time(time) => now < time,
    };
    if is_ahead {
        Err(PastError::Ahead { last, now })
    } else {
        Ok(())
    }
}

/// Finds the last entry up to which all commands were accepted by this time.
pub(crate) fn last_entry_accepted_by<D: Disk>(
    history: &History<D>,
    time: Timestamp,
    last: LogIndex,
) -> anyhow::Result<LogIndex> {
    accepted_after(history, time, LogIndex::default(), last)
}

/// Does the search of [`last_entry_accepted_by`] from the entry `known` on, which was accepted by
/// that time.
fn accepted_after<D: Disk>(
    history: &History<D>,
    time: Timestamp,
    known: LogIndex,
    last: LogIndex,
) -> anyhow::Result<LogIndex> {
    let seals = history.seals().context("read the seals of the chapters")?;
    let finished_chapters = seals.partition_point(|seal| seal.last_accepted <= time);
    let last_finished = finished_chapters
        .checked_sub(1)
        .and_then(|position| seals.get(position));
    let mut index = last_finished
        .map_or(known, |seal| seal.last.index.max(known))
        .min(last);
    for entry in history.iter(index.next(), last.next()) {
        let entry = entry.context("read committed entries")?;
        let envelope =
            verify::decode(&entry).with_context(|| format!("decode entry {}", entry.index))?;
        if envelope.is_some_and(|envelope| time < envelope.accepted_at) {
            break;
        }
        index = entry.index;
    }
    Ok(index)
}

/// The first entry with a command, and when it was accepted.
fn first_command(
    history: &History<StdDisk>,
    last: LogIndex,
) -> anyhow::Result<Option<(LogIndex, Timestamp)>> {
    for entry in history.iter(LogIndex::new(1), last.next()) {
        let entry = entry.context("read committed entries")?;
        if let Some(envelope) = verify::decode(&entry).context("decode an entry")? {
            return Ok(Some((entry.index, envelope.accepted_at)));
        }
    }
    Ok(None)
}
