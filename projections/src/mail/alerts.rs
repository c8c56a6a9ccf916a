//! The open and the recently ended alerts, and the rules that change them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use engine_protocol::MISSING_DISK;
use log_format::event::{
    Addressees, Alert, AlertDismissed, AlertSilenced, AlertsEnded, AlertsRaised, Event,
    MessagesQueued, SubjectKind, Topic,
};
use log_format::ids::HostId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::rules::Rules;
use crate::access::SYSTEM;
use crate::common::{
    AlertKind, FRAUD_ALERT_DURATION, RefusalText, Refused, SELF_TEST_REMEDY, count_fitting_in_event,
};

/// The maximum number of open alerts. Each host may open a quarter of them, so that it cannot crowd
/// out others.
const MAX_OPEN_ALERTS: usize = 4_096;
const MAX_ENDED_ALERTS: usize = 500;
/// The longest silence: 30 days.
pub const MAX_SILENCE_SECONDS: u32 = 30 * 86_400;
/// The maximum number of mails about one customer's servers within [`RATE_LIMIT_WINDOW`]. Further
/// alerts are not mailed, but the end of an alert that was mailed always is.
pub const ALERT_MAILS_PER_CUSTOMER: usize = 8;
const RATE_LIMIT_WINDOW: Duration = Duration::from_secs(3_600);
/// How long a dismissal is remembered, so that the alert's host can forget the failure.
const DISMISSAL_LASTS: Duration = Duration::from_secs(3_600);

/// An alert that has not ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenAlert {
    pub alert: Alert,
    /// Whether no message has been sent, because the alert was silenced from its beginning or its
    /// customer had reached the rate limit.
    #[serde(rename = "is_untold")]
    pub is_unnotified: bool,
}

/// The cluster's alerts.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Alerts {
    open: BTreeMap<String, OpenAlert>,
    /// The ended alerts with the times of their ends, the oldest first.
    ended: VecDeque<(Alert, Timestamp)>,
    /// The end of each silence, by the alert's id. A silence still applies if the alert ends and
    /// returns.
    silences: BTreeMap<String, Timestamp>,
    /// The time of each recent dismissal, by the alert's id.
    dismissals: BTreeMap<String, Timestamp>,
    /// When the last mails about each customer's servers were queued, the oldest first.
    #[serde(rename = "told")]
    notified: BTreeMap<String, VecDeque<Timestamp>>,
}

impl Alerts {
    /// The open alerts, in order of id.
    pub fn open(&self) -> impl Iterator<Item = &OpenAlert> {
        self.open.values()
    }

    pub fn get(&self, id: &str) -> Option<&OpenAlert> {
        self.open.get(id)
    }

    /// The recently ended alerts, each with its end time, the oldest first.
    pub fn ended(&self) -> impl DoubleEndedIterator<Item = &(Alert, Timestamp)> {
        self.ended.iter()
    }

    /// The end of an alert's silence; `None` if the alert is not silenced.
    pub fn silenced_until(&self, id: &str, now: Timestamp) -> Option<Timestamp> {
        self.silences.get(id).copied().filter(|until| now < *until)
    }

    pub fn has_dismissals(&self) -> bool {
        !self.dismissals.is_empty()
    }

    /// When an alert was dismissed, if that was recently.
    pub fn dismissed_at(&self, id: &str, now: Timestamp) -> Option<Timestamp> {
        self.dismissals
            .get(id)
            .copied()
            .filter(|at| now.since(*at) < DISMISSAL_LASTS)
    }

    /// Whether an alert was dismissed after this time, which is at most [`FRAUD_ALERT_DURATION`]
    /// ago.
    pub(crate) fn is_dismissed_since(&self, id: &str, since: Timestamp) -> bool {
        self.dismissals.get(id).is_some_and(|at| since <= *at)
    }

    /// Whether raising an alert changes something: it is not open, its withheld notification can be
    /// sent now, or its remedy has changed.
    pub fn is_unrecorded(&self, alert: &Alert, now: Timestamp) -> bool {
        // After the next boot, another disk may have the name of a missing disk.
        let lacks_disk = |alert: &Alert| {
            AlertKind::of(alert) == Some(AlertKind::PoolDiskFailing)
                && alert.text.ends_with(MISSING_DISK)
        };
        self.get(&alert.id).is_none_or(|open| {
            (open.is_unnotified && !self.is_held_back(&open.alert, now))
                || lacks_disk(&open.alert) != lacks_disk(alert)
        })
    }

    /// The customers that have reached the rate limit for alert mails.
    pub fn rate_limited(&self, now: Timestamp) -> impl Iterator<Item = &String> {
        self.notified
            .keys()
            .filter(move |customer| self.is_rate_limited(customer, now))
    }

    pub(super) fn is_rate_limited(&self, customer: &str, now: Timestamp) -> bool {
        let notified = self
            .notified
            .get(customer)
            .filter(|notified| notified.len() >= ALERT_MAILS_PER_CUSTOMER);
        notified
            .and_then(VecDeque::front)
            .is_some_and(|oldest| *oldest <= now && now.since(*oldest) < RATE_LIMIT_WINDOW)
    }

    fn is_held_back(&self, alert: &Alert, now: Timestamp) -> bool {
        // Toll fraud has a mail and an incident of its own, and the end of its alert resolves
        // nothing.
        AlertKind::of(alert) == Some(AlertKind::TollFraud)
            || self.silenced_until(&alert.id, now).is_some()
            || customer_of(alert).is_some_and(|customer| self.is_rate_limited(customer, now))
    }

    pub(super) fn count_mail<'a>(
        &mut self,
        customers: impl Iterator<Item = &'a str>,
        at: Timestamp,
    ) {
        self.notified.retain(|_, notified| {
            notified
                .back()
                .is_some_and(|last| at.since(*last) < RATE_LIMIT_WINDOW)
        });
        for customer in BTreeSet::from_iter(customers) {
            let notified = self.notified.entry(customer.to_owned()).or_default();
            notified.push_back(at);
            notified.drain(..notified.len().saturating_sub(ALERT_MAILS_PER_CUSTOMER));
        }
    }

    pub(super) fn apply_raised(
        &mut self,
        AlertsRaised {
            alerts,
            is_silenced,
        }: &AlertsRaised,
        at: Timestamp,
    ) {
        let mailed: &[Alert] = if *is_silenced { &[] } else { alerts };
        self.count_mail(mailed.iter().filter_map(customer_of), at);
        for alert in alerts {
            self.open.insert(
                alert.id.clone(),
                OpenAlert {
                    alert: alert.clone(),
                    is_unnotified: *is_silenced,
                },
            );
        }
    }

    pub(super) fn apply_ended(&mut self, ended: &AlertsEnded, at: Timestamp) {
        let mailed: &[Alert] = if ended.is_silenced {
            &[]
        } else {
            &ended.alerts
        };
        self.count_mail(mailed.iter().filter_map(customer_of), at);
        let closed = ended
            .alerts
            .iter()
            .filter_map(|alert| self.open.remove(&alert.id));
        self.ended.extend(closed.map(|open| (open.alert, at)));
        self.ended
            .drain(..self.ended.len().saturating_sub(MAX_ENDED_ALERTS));
    }

    pub(super) fn apply_dismissed(&mut self, dismissed: &AlertDismissed, at: Timestamp) {
        self.dismissals.retain(|_, dismissed_at| {
            at.since(*dismissed_at) < FRAUD_ALERT_DURATION.max(DISMISSAL_LASTS)
        });
        self.dismissals.insert(dismissed.alert.clone(), at);
    }

    pub(super) fn apply_silenced(&mut self, silenced: &AlertSilenced, at: Timestamp) {
        self.silences.insert(
            silenced.alert.clone(),
            at.after(Duration::from_secs(silenced.seconds.into())),
        );
        self.silences.retain(|_, until| at < *until);
    }
}

/// The customer that owns the alert's server, and so could cause the alert at will.
fn customer_of(alert: &Alert) -> Option<&str> {
    if alert.subject.kind != SubjectKind::Server {
        return None;
    }
    let server = alert.servers.first()?;
    Some(server.customer.as_str()).filter(|customer| *customer != SYSTEM)
}

/// Raises those of a host's alerts that the log lacks. A host repeats them until they are in the
/// log.
pub(super) fn raise(
    rules: &Rules<'_>,
    host: HostId,
    mut alerts: Vec<Alert>,
    now: Timestamp,
) -> Vec<Event> {
    let known = &rules.mail.alerts;
    let mut ids = BTreeSet::new();
    alerts.retain(|alert| {
        let is_own = alert.reporter.is_none_or(|reporter| reporter == host)
            && may_report(rules, host, alert);
        is_own && known.is_unrecorded(alert, now) && ids.insert(alert.id.clone())
    });
    let open_of_host = known
        .open()
        .filter(|open| open.alert.reporter == Some(host))
        .count();
    let host_limit = if alerts.iter().any(|alert| alert.reporter.is_some()) {
        MAX_OPEN_ALERTS / 4
    } else {
        usize::MAX
    };
    alerts.truncate(
        MAX_OPEN_ALERTS
            .saturating_sub(known.open.len())
            .min(host_limit.saturating_sub(open_of_host)),
    );
    for alert in &mut alerts {
        alert.since = known
            .get(&alert.id)
            .map_or(alert.since.min(now), |open| open.alert.since);
    }
    with_messages(rules, alerts, |alert| known.is_held_back(alert, now), true)
}

/// Ends each of these alerts that is open and that the host may end.
pub(super) fn end(
    rules: &Rules<'_>,
    host: HostId,
    requested: &[Alert],
    now: Timestamp,
) -> Vec<Event> {
    let known = &rules.mail.alerts;
    let ids = BTreeSet::from_iter(requested.iter().map(|alert| alert.id.as_str()));
    let open = ids
        .into_iter()
        .filter_map(|id| known.get(id))
        .map(|open| open.alert.clone());
    let alerts = open
        .filter(|alert| may_report(rules, host, alert))
        .collect();
    let is_silenced = |alert: &Alert| {
        known.get(&alert.id).is_some_and(|open| open.is_unnotified)
            || known.silenced_until(&alert.id, now).is_some()
    };
    with_messages(rules, alerts, is_silenced, false)
}

pub(super) fn silence(
    rules: &Rules<'_>,
    silenced: AlertSilenced,
    now: Timestamp,
) -> Result<Option<Event>, Refused> {
    let known = &rules.mail.alerts;
    if silenced.seconds > MAX_SILENCE_SECONDS {
        let seconds = silenced.seconds.to_string();
        return Err(Refused::invalid(
            "seconds",
            &seconds,
            "is more than 30 days; use up to 2592000",
        ));
    }
    let is_silenced = known.silenced_until(&silenced.alert, now).is_some();
    if !is_silenced
        && known
            .silences
            .values()
            .filter(|until| now < **until)
            .count()
            >= MAX_OPEN_ALERTS
    {
        return Err(Refused::Full("silenced alerts", MAX_OPEN_ALERTS));
    }
    Ok((is_silenced || silenced.seconds > 0).then(|| silenced.into()))
}

/// Ends an alert that is based on remembered events, rather than on a cause that still exists.
pub(super) fn dismiss(
    rules: &Rules<'_>,
    host: HostId,
    dismissed: AlertDismissed,
    now: Timestamp,
) -> Result<Vec<Event>, Refused> {
    let open = rules
        .mail
        .alerts
        .get(&dismissed.alert)
        .map(|open| &open.alert);
    let alert = open.ok_or_else(|| Refused::NotFound("open alert", dismissed.alert.clone()))?;
    if !AlertKind::of(alert).is_some_and(AlertKind::is_dismissible) {
        let detail = RefusalText::advised(
            format!("an alert {} ends when its cause does", alert.kind),
            format!(
                "`palisade alerts silence {} --for 1d` stops its messages",
                alert.id
            ),
        );
        return Err(Refused::conflict("not_dismissible", detail));
    }
    let mut events = end(rules, host, std::slice::from_ref(alert), now);
    events.push(
        AlertDismissed {
            kind: alert.kind.clone(),
            ..dismissed
        }
        .into(),
    );
    Ok(events)
}

/// A sensor-only host may report only on itself and on the telephone systems that it watches.
fn may_report(rules: &Rules<'_>, host: HostId, alert: &Alert) -> bool {
    !rules.hosts.is_sensor_only(host)
        || (alert.reporter == Some(host)
            && alert.servers.is_empty()
            && matches!(alert.subject.kind, SubjectKind::Host | SubjectKind::System))
}

/// The events for alerts that begin or end: first the notified ones with their messages, and then
/// the silenced ones.
fn with_messages(
    rules: &Rules<'_>,
    mut alerts: Vec<Alert>,
    is_silenced: impl Fn(&Alert) -> bool,
    is_beginning: bool,
) -> Vec<Event> {
    alerts.truncate(count_fitting_in_event(&alerts));
    let (silenced, notified): (Vec<_>, Vec<_>) = alerts.into_iter().partition(is_silenced);
    let messages = messages_about(rules, &notified, is_beginning);
    let event = |(alerts, is_silenced)| match is_beginning {
        true => Event::from(AlertsRaised {
            alerts,
            is_silenced,
        }),
        false => Event::from(AlertsEnded {
            alerts,
            is_silenced,
        }),
    };
    let groups = [(notified, false), (silenced, true)]
        .into_iter()
        .filter(|(alerts, _)| !alerts.is_empty());
    groups
        .map(event)
        .chain(messages.into_iter().map(Event::from))
        .collect()
}

/// One mail for all alerts of the entry's first event, and a message to the webhook for each.
fn messages_about(rules: &Rules<'_>, alerts: &[Alert], is_beginning: bool) -> Vec<MessagesQueued> {
    let mut queued = Vec::new();
    if !alerts.is_empty() {
        queued.extend(rules.recipients.mail_to_provider(vec![Topic::Alerts {
            ordinal: 0,
            place: None,
        }]));
        queued.extend(rules.recipients.alert_mails_for_customers(
            alerts,
            is_beginning,
            rules.stays_down,
        ));
    }
    // Each failed self-test is an incident of its own, which the webhook has already received.
    let is_of_test = |alert: &Alert| {
        AlertKind::of(alert) == Some(AlertKind::Unprotected) && alert.remedy == SELF_TEST_REMEDY
    };
    let is_posted = |alert: &Alert| !is_beginning || !is_of_test(alert);
    let posted = (0..).zip(alerts).filter(|(_, alert)| is_posted(alert));
    let topics = Vec::from_iter(posted.map(|(index, _)| Topic::Alerts {
        ordinal: 0,
        place: Some(index),
    }));
    if !topics.is_empty() && rules.has_webhook {
        queued.push(MessagesQueued {
            topics,
            to: Addressees::Webhook,
        });
    }
    queued
}
