//! Posts incidents to the webhook directly from the log. This covers log entries from before the
//! cluster had an outbox, which an old log gets when its level is raised.
//!
//! In their pings, hosts exchange the log index up to which all incidents were delivered. Each host
//! saves that index, so that the next leader continues there.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api::incidents::{self, Incident};
use api::ports::Tail;
use log_format::event::FailureScope;
use log_format::ids::LogIndex;
use projections::decide::MAX_DEFERRAL;

use super::notifier::Notifier;
use crate::runtime::runner::{Next, TaskOutcome};
use crate::runtime::storage::data_dir::DataDirectory;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The longest pause between two attempts; pauses double up to it.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(300);
/// An incident is skipped after this time, so that later ones are delivered.
const GIVE_UP_DELIVERY_AFTER: Duration = Duration::from_secs(24 * 3_600);
/// How many log entries are read at once.
const LOG_ENTRIES_PER_READ: usize = 1_000;
/// File with the last entry whose incidents were delivered.
const DELIVERED_INDEX_FILE: &str = "webhook-told";
/// After this many entries without incidents, the position is saved all the same.
const SAVE_INDEX_AFTER_ENTRIES: u64 = 1_000;

pub(super) struct Backlog {
    notifier: Arc<Notifier>,
    data: DataDirectory,
    /// The last entry whose incidents were delivered; `None` before the first run, and without a
    /// webhook.
    delivered: Option<LogIndex>,
    saved: LogIndex,
    /// While the webhook fails: the monotonic times of the first failure and of the next attempt.
    outage: Option<(Duration, Duration)>,
}

impl Backlog {
    pub(super) fn new(notifier: Arc<Notifier>) -> Self {
        let data = DataDirectory::open(&notifier.host.data);
        Self { notifier, data, delivered: None, saved: LogIndex::default(), outage: None }
    }

    /// Delivers the pending incidents. Returns `None` if this host has none left from before the
    /// outbox.
    pub(super) async fn run(&mut self) -> Option<TaskOutcome> {
        let host = Arc::clone(&self.notifier.host);
        if host.views().settings.current().webhook.is_empty() {
            if self.delivered.take().is_some() {
                self.data.remove(DELIVERED_INDEX_FILE);
                host.state.told.store(0, Ordering::Relaxed);
            }
            return None;
        }
        let heard = host.picture().iter().flat_map(|all| &all.hosts).map(|host| host.status.notified).max();
        let delivered =
            self.delivered.unwrap_or_else(|| self.initial_log_index()).max(heard.unwrap_or_default());
        self.set_delivered_index(delivered, SAVE_INDEX_AFTER_ENTRIES);
        let end = host.views().mail.outbox_since();
        let end = end.filter(|end| host.is_leader() && delivered < *end)?;
        self.deliver_log(delivered, end).await;
        Some(TaskOutcome::ok(Next::OnLogOrAfter(POLL_INTERVAL)))
    }

    /// Where delivery starts: at the saved position, or else at the last change of the settings.
    fn initial_log_index(&self) -> LogIndex {
        let saved = self
            .data
            .text(DELIVERED_INDEX_FILE)
            .ok()
            .and_then(|text| text.trim().parse().ok())
            .map(LogIndex::new);
        let named = self.notifier.host.views().settings.last_change().map(|change| change.log_index);
        saved.or(named).unwrap_or_default()
    }

    /// Shares the last delivered log index with the other hosts. Saves the index to disk if it has
    /// advanced by `step` entries or was never saved.
    fn set_delivered_index(&mut self, delivered: LogIndex, step: u64) {
        self.delivered = Some(delivered);
        self.notifier.host.state.told.store(delivered.get(), Ordering::Relaxed);
        if self.saved != LogIndex::default() && delivered.get() < self.saved.get() + step {
            return;
        }
        self.saved = delivered;
        if let Err(error) = self.data.replace(DELIVERED_INDEX_FILE, &format!("{delivered}\n")) {
            tracing::warn!(%error, "cannot save the webhook's position; incidents may be sent again after a restart");
        }
    }

    async fn deliver_log(&mut self, mut delivered: LogIndex, end: LogIndex) {
        let host = Arc::clone(&self.notifier.host);
        while host.is_leader() {
            let (entries, upto) = match host.events_after(delivered, LOG_ENTRIES_PER_READ) {
                Tail::Entries { entries, upto } => (entries, upto),
                Tail::TooOld => {
                    tracing::error!(from = %delivered, "webhook backlog too long; skipping these incidents");
                    (Vec::new(), host.cluster().applied)
                }
            };
            for (index, envelope) in entries.into_iter().filter(|(index, _)| *index <= end) {
                let incidents = incidents::of_entry(index, &envelope, &host.cluster());
                for incident in &incidents {
                    if !self.try_deliver(incident).await {
                        return;
                    }
                }
                self.set_delivered_index(
                    index,
                    if incidents.is_empty() { SAVE_INDEX_AFTER_ENTRIES } else { 1 },
                );
            }
            if upto.min(end) <= delivered {
                return;
            }
            delivered = upto.min(end);
            self.set_delivered_index(delivered, if end < upto { 1 } else { SAVE_INDEX_AFTER_ENTRIES });
        }
    }

    /// Posts an incident, unless the retry delay after a failure is still running. Returns true if
    /// the incident was delivered, refused for good, or given up after a day of failures.
    async fn try_deliver(&mut self, incident: &Incident) -> bool {
        let now = self.notifier.host.clocks.now().monotonic;
        if self.outage.is_some_and(|(_, again)| now < again) {
            return false;
        }
        let since = self.outage.take().map_or(now, |(since, _)| since);
        let Err(failed) = self.notifier.post(incident).await else { return true };
        tracing::warn!(incident = incident.id, error = failed.reason, "webhook did not accept an incident");
        if failed.setback == FailureScope::Final {
            return true;
        }
        let failing_for = now.saturating_sub(since);
        let asked = failed.retry_after.unwrap_or_default().min(MAX_DEFERRAL);
        let pause = failing_for.min(MAX_RETRY_DELAY).max(asked);
        self.outage = (failing_for < GIVE_UP_DELIVERY_AFTER).then(|| (since, now + pause));
        self.outage.is_none()
    }
}
