//! Collects the reports of routine copies, so that many of them share an entry of the log.

use std::time::Duration;

use log_format::event::Leftover;
use log_format::ids::{RunId, ServerId};

use crate::copies::MAX_RESULTS_PER_REPORT;
use crate::inventory::{Report, RoutineResult};

/// The longest time for which a report waits for others.
pub(super) const LONGEST_WAIT: Duration = Duration::from_secs(15);

#[derive(Debug, Clone)]
struct Batch<T> {
    items: Vec<T>,
    /// When the batch is sent at the latest; `None` until the time of its first item is known.
    due: Option<Duration>,
}

impl<T> Default for Batch<T> {
    fn default() -> Self {
        Self {
            items: Vec::new(),
            due: None,
        }
    }
}

impl<T> Batch<T> {
    fn take(&mut self, now: Duration, is_complete: bool) -> Option<Vec<T>> {
        self.items.first()?;
        let is_due = *self.due.get_or_insert(now + LONGEST_WAIT) <= now;
        (is_due || is_complete || self.items.len() >= MAX_RESULTS_PER_REPORT).then(|| {
            let sent = Vec::from_iter(
                self.items
                    .drain(..self.items.len().min(MAX_RESULTS_PER_REPORT)),
            );
            self.due = None;
            sent
        })
    }
}

/// The reports that wait to be sent. An action adds one item, and is not repeated until that item
/// is sent.
#[derive(Debug, Clone, Default)]
pub(super) struct Batches {
    results: Batch<(ServerId, RunId, RoutineResult)>,
    removed: Batch<Leftover>,
}

impl Batches {
    pub(crate) fn add(&mut self, report: &Report) {
        if let Report::Routines(results) = report {
            self.results.items.extend(results);
        } else if let Report::SpentRemoved(removed) = report {
            self.removed.items.extend_from_slice(removed);
        }
    }

    /// The reports to send now. `is_complete` means that no further result of a routine copy is
    /// expected. Nothing depends on reports of removals, so they always wait for the full time.
    pub(crate) fn take(
        &mut self,
        now: Duration,
        is_complete: bool,
    ) -> impl Iterator<Item = Report> {
        let results = self.results.take(now, is_complete).map(Report::Routines);
        results
            .into_iter()
            .chain(self.removed.take(now, false).map(Report::SpentRemoved))
    }
}
