//! Turns the problems that a host finds in each poll into beginnings and ends of alerts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::event::Alert;
use log_format::ids::HostId;
use log_format::time::Timestamp;

use crate::common::{AlertKind, count_fitting_in_event};
use crate::inventory::Findings;
use crate::mail::Alerts;

/// How long a problem must persist after the end of the alert that named its cause. Servers need
/// time to start once their host is back.
const DELAY_AFTER_CAUSE: Duration = Duration::from_secs(90);
/// How much earlier an alert may begin, so that it begins together with another of its kind.
const GROUPING_WINDOW: Duration = Duration::from_secs(30);
/// An alert counts as flapping once it has ended this many times within this period.
pub(super) const FLAPPING: (usize, Duration) = (4, Duration::from_secs(3_600));
/// How long the problem of a flapping alert must be gone before it ends. This bounds its mails.
pub(super) const CALM_AFTER_FLAPPING: Duration = Duration::from_secs(900);

/// The usage, in percent, from which a limit counts as reached.
pub(super) const AT_LIMIT_PERCENT: u8 = 98;

/// The alerts that have to begin and to end. Each list fits into one event.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct AlertChanges {
    pub raised: Vec<Alert>,
    pub ended: Vec<Alert>,
}

/// Remembers since when each problem has been found, or gone.
#[derive(Debug)]
pub struct Tracker {
    /// The host that reports the tracked alerts; `None` for the leader's alerts.
    reporter: Option<HostId>,
    config_problem_delay: Duration,
    /// When each problem was first found, and when its alert is due.
    found: BTreeMap<String, (Timestamp, Timestamp)>,
    gone_since: BTreeMap<String, Timestamp>,
}

impl Tracker {
    /// `set_up_patience` is how long a configuration problem must last before it becomes an alert.
    pub const fn new(reporter: Option<HostId>, set_up_patience: Duration) -> Self {
        Self {
            reporter,
            config_problem_delay: set_up_patience,
            found: BTreeMap::new(),
            gone_since: BTreeMap::new(),
        }
    }

    /// Compares one poll's findings with the log's alerts. A change is returned again until the log
    /// has recorded it.
    pub fn changes(&mut self, findings: &Findings, log: &Alerts, now: Timestamp) -> AlertChanges {
        let previous = std::mem::take(&mut self.found);
        let mut waiting = Vec::new();
        for alert in &findings.found {
            let delay = AlertKind::of(alert)
                .and_then(AlertKind::patience)
                .unwrap_or(self.config_problem_delay);
            let (first_found_at, mut due) = previous
                .get(&alert.id)
                .copied()
                .unwrap_or((now, now.after(delay)));
            if findings.explained.contains(&alert.id) {
                due = due.max(now.after(DELAY_AFTER_CAUSE));
            } else if log.is_unrecorded(alert, now) {
                waiting.push((alert, first_found_at, due));
            }
            self.found.insert(alert.id.clone(), (first_found_at, due));
        }
        let due = BTreeSet::from_iter(
            waiting
                .iter()
                .filter(|(.., due)| *due <= now)
                .map(|(alert, ..)| &alert.kind),
        );
        // Problems of one kind that are due soon after each other mostly have one cause, so they
        // share a mail.
        let raise_if_due = |(alert, first_found_at, due_at): &(&Alert, Timestamp, Timestamp)| {
            let since = if alert.since == Timestamp::ZERO {
                *first_found_at
            } else {
                alert.since
            };
            (due.contains(&alert.kind) && due_at.since(now) <= GROUPING_WINDOW).then(|| Alert {
                since,
                reporter: self.reporter,
                ..(*alert).clone()
            })
        };
        let mut raised = Vec::from_iter(waiting.iter().filter_map(raise_if_due));
        let previous = std::mem::take(&mut self.gone_since);
        let mut ended = Vec::new();
        let is_own = |alert: &&Alert| {
            alert.reporter == self.reporter || findings.adopted.contains(&alert.id)
        };
        for alert in log.open().map(|open| &open.alert).filter(is_own) {
            if !self.found.contains_key(&alert.id) && !findings.undecided.contains(&alert.id) {
                let since = previous.get(&alert.id).copied().unwrap_or(now);
                self.gone_since.insert(alert.id.clone(), since);
                if !is_flapping(log, &alert.id, now) || now.since(since) >= CALM_AFTER_FLAPPING {
                    ended.push(alert.clone());
                }
            }
        }
        raised.sort_by_key(AlertKind::sort_key);
        for alerts in [&mut raised, &mut ended] {
            alerts.truncate(count_fitting_in_event(alerts));
        }
        AlertChanges { raised, ended }
    }
}

fn is_flapping(log: &Alerts, id: &str, now: Timestamp) -> bool {
    let recent = log
        .ended()
        .rev()
        .take_while(|(_, at)| now.since(*at) < FLAPPING.1);
    FLAPPING.0 <= recent.filter(|(alert, _)| alert.id == id).count()
}
