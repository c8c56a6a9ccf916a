//! Whether the sensors have seen enough of a system for its counts to be known.

use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::activity::Grant;

/// Phones register at least once an hour, unless one shows otherwise.
const HOUR: Duration = Duration::from_secs(3_600);
/// The longest wait for all phones to refresh.
const LONGEST_WAIT: Duration = Duration::from_secs(2 * 3_600);
/// How long a HEP report shows that TLS traffic is readable. Keep-alives in between are not
/// reported.
const REPORT_LASTS: Duration = Duration::from_secs(2 * 3_600);
/// How long after a packet its HEP report may arrive.
const MAX_REPORT_DELAY: Duration = Duration::from_secs(10);
/// How much later than its activity a sensor's hint about the same packet may come.
const MAX_COVERAGE_HINT_DELAY: Duration = Duration::from_secs(5);
/// A system accepts no call within this time after its start.
const MIN_BOOT_TIME: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Completeness {
    /// Since when the system has been watched without a gap; `None` means since its creation.
    since: Option<Timestamp>,
    /// The longest registration that shows how long unseen phones may take to refresh.
    interval: Option<Duration>,
    /// The system has restarted since the watch began, so it has no older calls.
    has_restarted: bool,
    /// The first and the last TLS data that no report has explained.
    encrypted: Option<(Timestamp, Timestamp)>,
    /// When a long-lived or returning TLS client last sent data.
    client_at: Option<Timestamp>,
    reported_at: Option<Timestamp>,
    /// When the system last answered on a port that is not watched.
    unwatched_at: Option<Timestamp>,
}

/// The state in the format that version 0.1.0 saves.
#[derive(Deserialize)]
pub(super) struct CompletenessOfFormat1 {
    since: Option<Timestamp>,
    interval: Option<Duration>,
    has_restarted: bool,
    encrypted: Option<(Timestamp, Timestamp)>,
    reported_at: Option<Timestamp>,
    unwatched_at: Option<Timestamp>,
}

impl From<CompletenessOfFormat1> for Completeness {
    fn from(saved: CompletenessOfFormat1) -> Self {
        let CompletenessOfFormat1 {
            since,
            interval,
            has_restarted,
            encrypted,
            reported_at,
            unwatched_at,
        } = saved;
        Self {
            since,
            interval,
            has_restarted,
            encrypted,
            client_at: None,
            reported_at,
            unwatched_at,
        }
    }
}

impl Completeness {
    pub(super) const fn new(since: Option<Timestamp>) -> Self {
        Self {
            since,
            interval: None,
            has_restarted: false,
            encrypted: None,
            client_at: None,
            reported_at: None,
            unwatched_at: None,
        }
    }

    /// Notes that something was missed, so the wait for all phones begins again.
    pub(super) const fn restart_observation(&mut self, now: Timestamp) {
        self.since = Some(now);
        self.has_restarted = false;
    }

    pub(super) const fn record_restart(&mut self) {
        self.has_restarted = true;
    }

    /// Notes when the system's run began. If it has been watched since, it has no unseen calls.
    pub(super) fn record_run_start(&mut self, began: Timestamp) {
        self.has_restarted |= self
            .since
            .is_none_or(|since| since <= began.after(MIN_BOOT_TIME));
    }

    /// Records a registration. Once the wait for all phones is over, only a refresh by an unseen
    /// phone prolongs it.
    pub(super) fn record_grant(&mut self, grant: &Grant, is_new: bool, now: Timestamp) {
        if !self.has_seen_all_phones(now) || (is_new && grant.is_refresh) {
            self.interval = self.interval.max(Some(
                LONGEST_WAIT.min(Duration::from_secs(grant.seconds.into())),
            ));
        }
    }

    /// Continues the observation of the host from which the system has just moved.
    pub(super) fn continue_from(&mut self, former: &Self) {
        self.since = self.since.min(former.since);
        self.interval = former.interval.or(self.interval);
        self.reported_at = self.reported_at.or(former.reported_at);
        self.has_restarted |= former.has_restarted;
        self.encrypted = self.encrypted.or(former.encrypted);
        self.unwatched_at = self.unwatched_at.or(former.unwatched_at);
    }

    pub(super) const fn record_tls_client(&mut self, now: Timestamp) {
        self.client_at = Some(now);
    }

    /// Records TLS data. A single short session is ignored, since it cannot be a phone's.
    pub(super) fn encrypted(&mut self, now: Timestamp) {
        let is_client = self
            .client_at
            .is_some_and(|at| now.since(at) <= MAX_COVERAGE_HINT_DELAY);
        if is_client
            && self
                .reported_at
                .is_none_or(|at| now.since(at) >= REPORT_LASTS)
        {
            let first = self
                .encrypted
                .filter(|(_, last)| now.since(*last) < HOUR)
                .map(|(first, _)| first);
            self.encrypted = Some((first.unwrap_or(now), now));
        }
    }

    /// Records a HEP report. If TLS data went unreported for a while before it, phones may have
    /// been missed, and the wait for them begins again.
    pub(super) fn record_hep_report(&mut self, now: Timestamp) {
        self.reported_at = Some(now);
        let unseen = self
            .encrypted
            .take()
            .filter(|(_, last)| now.since(*last) < HOUR);
        if unseen.is_some_and(|(first, _)| now.since(first) > MAX_REPORT_DELAY) {
            self.restart_observation(now);
        }
    }

    pub(super) const fn record_unwatched_port(&mut self, now: Timestamp) {
        self.unwatched_at = Some(now);
    }

    /// Whether part of the system's SIP cannot be read.
    pub(super) fn is_partial(&self, now: Timestamp) -> bool {
        let last = self.unwatched_at.max(self.encrypted.map(|(_, last)| last));
        last.is_some_and(|at| now.since(at) < HOUR)
    }

    /// Whether every phone has had to refresh since the watch began.
    pub(super) fn has_seen_all_phones(&self, now: Timestamp) -> bool {
        self.since
            .is_none_or(|since| self.interval.unwrap_or(HOUR) <= now.since(since))
    }

    pub(super) fn knows_calls(&self, now: Timestamp) -> bool {
        self.has_restarted || self.has_seen_all_phones(now)
    }
}
