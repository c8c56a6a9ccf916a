//! Whether one registered phone is present, and since when.

use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::wait::Wait;

/// A connection that is closed within this time after its first REGISTER was not meant to be
/// persistent.
const KEPT_AFTER: Duration = Duration::from_secs(5);
/// How long a phone may take to connect again.
const RECONNECTS_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Presence {
    /// Since when the phone has been at its address without a break.
    pub(super) since: Timestamp,
    /// The system's port of the phone's connection, and the time of the first REGISTER over it.
    pub(super) connection: Option<(u16, Timestamp)>,
    pub(super) answers_checks: bool,
    checks: Wait,
    closed_at: Option<Timestamp>,
    /// The phone's refresh may have been missed or refused, so a lapse says nothing about its
    /// office.
    #[serde(rename = "is_excused")]
    pub(super) is_exempted: bool,
    /// The phone has registered elsewhere, or a user has dismissed its absence.
    pub(super) is_left_out: bool,
}

impl Presence {
    pub(super) fn new(since: Timestamp, connection: Option<(u16, Timestamp)>) -> Self {
        Self {
            since,
            connection,
            answers_checks: false,
            checks: Wait::default(),
            closed_at: None,
            is_exempted: false,
            is_left_out: false,
        }
    }

    /// Whether the phone answered the last OPTIONS request whose timeout has passed.
    pub(super) const fn is_responsive(&self) -> bool {
        self.answers_checks && !self.checks.is_silent()
    }

    /// Since when the system cannot reach the phone.
    pub(super) fn unreachable_since(&self, now: Timestamp) -> Option<Timestamp> {
        let closed_at = self
            .closed_at
            .filter(|at| now.since(*at) >= RECONNECTS_WITHIN);
        closed_at
            .into_iter()
            .chain(self.checks.silent_since())
            .min()
    }

    pub(super) fn checked(&mut self, now: Timestamp) {
        if self.answers_checks {
            self.checks.ask(now);
        }
    }

    pub(super) fn answered(&mut self) {
        *self = Self {
            answers_checks: true,
            is_exempted: self.is_exempted,
            ..Self::new(self.since, self.connection)
        };
    }

    /// Notes that the system has closed a connection from this port of its own to the phone's
    /// address.
    pub(super) fn closed(&mut self, port: u16, now: Timestamp) {
        if let Some((_, since)) = self
            .connection
            .take_if(|(connection, _)| *connection == port)
            && now.since(since) >= KEPT_AFTER
        {
            self.closed_at = Some(now);
        }
    }

    pub(super) fn evaluate_timeouts(&mut self, now: Timestamp) {
        self.checks.settle(now);
    }

    /// Handles a gap in the capture, in which an answer may have been missed.
    pub(super) const fn bridge_gap(&mut self) {
        self.checks.handle_capture_gap();
    }

    /// Notes that the system has stopped, which ends its connections through no fault of the phone.
    pub(super) const fn record_system_restart(&mut self) {
        self.connection = None;
        self.closed_at = None;
        self.bridge_gap();
    }
}
