//! Posts the incidents from before the cluster had an outbox: while a host is too old to read the
//! outbox's events, the log itself is the webhook's queue.
//!
//! In their pings, hosts exchange the entry up to which all incidents were delivered. They save it,
//! so that the next leader continues there.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api::incidents::{self, Incident};
use api::ports::Tail;
use log_format::event::Topic;
use log_format::ids::LogIndex;

use super::notifier::Notifier;
use crate::runtime::runner::{Next, TaskOutcome};
use crate::runtime::storage::data_dir::DataDirectory;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The longest pause between two attempts; pauses double up to it.
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// An incident is skipped after this time, so that later ones are delivered.
const GIVE_UP: Duration = Duration::from_secs(24 * 3_600);
/// How many log entries are read at once.
const PIECE: usize = 1_000;
/// File with the last entry whose incidents were delivered.
const FILE: &str = "webhook-told";
/// After this many entries without incidents, the position is saved all the same.
const SAVE_AFTER: u64 = 1_000;

pub(super) struct Backlog {
    office: Arc<Notifier>,
    data: DataDirectory,
    /// The last entry whose incidents were delivered; `None` before the first run, and without a
    /// webhook.
    told: Option<LogIndex>,
    saved: LogIndex,
    /// The ids of the incidents about failing firewalls that were delivered.
    failing: BTreeSet<String>,
    /// While the server fails: the monotonic times of its first failure and of the next attempt.
    setback: Option<(Duration, Duration)>,
}

impl Backlog {
    pub(super) fn new(office: Arc<Notifier>) -> Self {
        let data = DataDirectory::open(&office.host.data);
        Self { office, data, told: None, saved: LogIndex::default(), failing: BTreeSet::new(), setback: None }
    }

    /// Delivers what is due; `None`: this host has nothing left to deliver from before the outbox.
    pub(super) async fn run(&mut self, failures: &[Topic]) -> Option<TaskOutcome> {
        let host = Arc::clone(&self.office.host);
        if host.views().settings.current().webhook.is_empty() {
            if self.told.take().is_some() {
                self.data.remove(FILE);
                host.state.told.store(0, Ordering::Relaxed);
            }
            return None;
        }
        let heard = host.picture().iter().flat_map(|all| &all.hosts).map(|host| host.status.notified).max();
        let told = self.told.unwrap_or_else(|| self.begin()).max(heard.unwrap_or_default());
        self.advance(told, SAVE_AFTER);
        let end = host.views().mail.outbox_since();
        if !host.is_leader() || end.is_some_and(|end| end <= told) {
            return None;
        }
        if end.is_none() {
            self.deliver_failures(failures).await;
        }
        self.deliver_log(told, end).await;
        Some(TaskOutcome::ok(Next::OnLogOrAfter(LOOK_EVERY)))
    }

    /// Where delivery starts: at the saved position, or else at the last change of the settings.
    fn begin(&self) -> LogIndex {
        let saved = self.data.text(FILE).ok().and_then(|text| text.trim().parse().ok()).map(LogIndex::new);
        let named = self.office.host.views().settings.last_change().map(|change| change.log_index);
        saved.or(named).unwrap_or_default()
    }

    /// Publishes the position, and saves it if it has moved by `step` or was never saved.
    fn advance(&mut self, told: LogIndex, step: u64) {
        self.told = Some(told);
        self.office.host.state.told.store(told.get(), Ordering::Relaxed);
        if self.saved != LogIndex::default() && told.get() < self.saved.get() + step {
            return;
        }
        self.saved = told;
        if let Err(error) = self.data.replace(FILE, &format!("{told}\n")) {
            tracing::warn!(%error, "cannot save the webhook's position; incidents may be sent again after a restart");
        }
    }

    async fn deliver_failures(&mut self, failures: &[Topic]) {
        let (cluster, now) = (self.office.host.cluster(), self.office.host.clocks.now().wall);
        let all: Vec<Incident> =
            failures.iter().filter_map(|topic| incidents::of_failure(topic, now, &cluster)).collect();
        self.failing.retain(|id| all.iter().any(|incident| incident.id == *id));
        for incident in all {
            if !self.failing.contains(&incident.id) && self.is_delivered(&incident).await {
                self.failing.insert(incident.id);
            }
        }
    }

    async fn deliver_log(&mut self, mut told: LogIndex, end: Option<LogIndex>) {
        let host = Arc::clone(&self.office.host);
        while host.is_leader() {
            let (entries, upto) = match host.events_after(told, PIECE) {
                Tail::Entries { entries, upto } => (entries, upto),
                Tail::TooOld => {
                    tracing::error!(from = %told, "webhook backlog too long; skipping these incidents");
                    (Vec::new(), host.cluster().applied)
                }
            };
            // The level may have been raised among these entries.
            let end = end.or(host.views().mail.outbox_since()).unwrap_or(upto);
            for (index, envelope) in entries.into_iter().filter(|(index, _)| *index <= end) {
                let incidents = incidents::of_entry(index, &envelope, &host.cluster());
                for incident in &incidents {
                    if !self.is_delivered(incident).await {
                        return;
                    }
                }
                self.advance(index, if incidents.is_empty() { SAVE_AFTER } else { 1 });
            }
            if upto.min(end) <= told {
                return;
            }
            told = upto.min(end);
            self.advance(told, if end < upto { 1 } else { SAVE_AFTER });
        }
    }

    /// Posts an incident, unless a pause after a failure still lasts. An incident that is given up
    /// counts as delivered.
    async fn is_delivered(&mut self, incident: &Incident) -> bool {
        let now = self.office.host.clocks.now().monotonic;
        if self.setback.is_some_and(|(_, again)| now < again) {
            return false;
        }
        let since = self.setback.take().map_or(now, |(since, _)| since);
        let Err(failed) = self.office.post(incident).await else { return true };
        tracing::warn!(incident = incident.id, error = failed.reason, "webhook did not accept an incident");
        let failing_for = now.saturating_sub(since);
        self.setback = (failing_for < GIVE_UP).then(|| (since, now + failing_for.min(LONGEST_PAUSE)));
        self.setback.is_none()
    }
}
