//! Requests of a system that a peer leaves without any response.

use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A peer counts as silent this long after the first unanswered request at the earliest. A second
/// request must have gone unanswered too.
const SILENT_AFTER: Duration = Duration::from_secs(10);
/// A request that follows sooner may be the same packet, reported by a second sensor.
pub(super) const MIN_REQUEST_GAP: Duration = Duration::from_secs(1);
/// How long the response to the second request may take.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The requests since the peer's last response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Wait {
    /// When the first and the second unanswered request were sent.
    open: Option<(Timestamp, Option<Timestamp>)>,
    asked_at: Timestamp,
    silent_since: Option<Timestamp>,
}

impl Wait {
    pub(super) fn ask(&mut self, now: Timestamp) {
        let (first, second) = self.open.get_or_insert((now, None));
        if now.since(*first) >= MIN_REQUEST_GAP {
            second.get_or_insert(now);
        }
        self.asked_at = now;
    }

    /// Marks the peer as silent if its requests have timed out. Call it only when all facts up to
    /// `now` have arrived.
    pub(super) fn settle(&mut self, now: Timestamp) {
        if let Some((first, Some(second))) = self.open
            && first
                .after(SILENT_AFTER)
                .max(second.after(RESPONSE_TIMEOUT))
                <= now
        {
            self.silent_since.get_or_insert(first);
        }
    }

    /// The first of the requests that have shown the peer to be silent.
    pub(super) const fn silent_since(self) -> Option<Timestamp> {
        self.silent_since
    }

    pub(super) const fn is_silent(self) -> bool {
        self.silent_since.is_some()
    }

    /// Handles a gap in the capture, in which a response may have been missed. A silent peer stays
    /// silent.
    pub(super) const fn handle_capture_gap(&mut self) {
        self.open = None;
    }

    /// Forgets the unanswered requests, unless one is newer than `at`.
    pub(super) fn dismiss(&mut self, at: Timestamp) {
        if self.asked_at <= at {
            *self = Self::default();
        }
    }
}
