//! Shows the maintenance of saved states and old chapters as a background task, so that a failure
//! raises an alert. The chapter thread does the work itself.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use log_format::ids::ChapterNumber;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::state::SharedState;

const POLL_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct LogMaintenance {
    pub(crate) host: Arc<HostHandle>,
}

impl BackgroundTask for LogMaintenance {
    const NAME: &'static str = "log_upkeep";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let state = &self.host.state;
        let troubles = state
            .log_troubles
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let text = Vec::from_iter(troubles.values().cloned()).join("; ");
        let next = Next::After(POLL_INTERVAL);
        let progress = Some(state.awaited_chapters.load(Ordering::Relaxed))
            .filter(|count| *count != 0)
            .map(|count| {
                format!(
                    "fetches {count} old chapters of the log, and cannot show their time until then"
                )
            });
        let outcome = if text.is_empty() {
            BackgroundTaskOutcome::ok(next)
        } else {
            BackgroundTaskOutcome::failed(next, text)
        };
        outcome.with_progress(progress)
    }
}

impl SharedState {
    /// Records that a kind of maintenance has failed, or with `None` that it has succeeded.
    pub(crate) fn set_log_trouble(&self, kind: &'static str, trouble: Option<String>) {
        let mut troubles = self
            .log_troubles
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        troubles.remove(kind);
        troubles.extend(trouble.map(|trouble| (kind, trouble)));
    }

    /// Records the chapter whose saved state differs from another host's; `None` clears the
    /// dispute.
    pub(crate) fn set_disputed_chapter(&self, chapter: Option<ChapterNumber>) {
        let describe = |chapter| {
            format!(
                "its saved state of chapter {chapter} differs from another host's, and nothing is erased until two \
                 agree; run `palisade log verify` on each host"
            )
        };
        self.set_log_trouble("agree", chapter.map(describe));
    }
}
