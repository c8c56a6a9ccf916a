//! Direct alerts: those that the log cannot record, so that a host sends them by itself. This
//! module decides when they begin and end, and which messages are due. See
//! docs/internals/log.md.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use log_format::event::{Alert, FailureScope};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::tracker::{CALM_AFTER_FLAPPING, FLAPPING};
use crate::mail::{Channel, MAX_DEFERRAL};

/// The minimum and maximum delay before the alert about a missing leader. An election takes less
/// than the minimum, and a restart of all hosts less than the maximum.
const NO_LEADER_DELAY_RANGE: (Duration, Duration) =
    (Duration::from_secs(10), Duration::from_secs(90));
/// How long the other hosts stay ready to send an alert that is due, in case its sender has died.
const BACKUP_SENDER_DELAY: Duration = Duration::from_secs(30);
/// How long a problem must be gone before its alert ends.
const MIN_TIME_GONE: Duration = Duration::from_secs(3);
/// The longest pause between two attempts; pauses double up to it.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(300);
/// The maximum number of attempts for one message. Together they take about a day.
const MAX_ATTEMPTS: u32 = 300;

/// What a host has found in one poll.
#[derive(Debug, Clone, Default)]
pub struct DirectFindings {
    pub found: Vec<Alert>,
    /// Whether this host sends the alerts on behalf of the hosts that can reach each other.
    pub is_sender: bool,
    /// The e-mail addresses that get alerts; `None` stands for the webhook.
    pub addressees: Vec<Option<String>>,
}

/// The beginning or the end of an alert, for one addressee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectMessage {
    pub alert: Alert,
    pub is_end: bool,
    /// When the message was queued.
    pub at: Timestamp,
    /// The e-mail address; `None`: the webhook.
    pub to: Option<String>,
    attempts: u32,
    due: Timestamp,
}

/// The state that must survive a restart, so that an alert is sent only once and its end is sent
/// too.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectOutbox {
    /// Each open alert with its addressees, by id. The list is empty if another host has sent the
    /// alert.
    open: BTreeMap<String, (Alert, Vec<Option<String>>)>,
    /// The ids and end times of the alerts that ended within the last hour.
    ended: Vec<(String, Timestamp)>,
    /// The unsent messages, at most one for each alert and addressee.
    waiting: Vec<DirectMessage>,
}

/// One host's direct alerts.
#[derive(Debug)]
pub struct DirectAlerts {
    outbox: DirectOutbox,
    patience: Duration,
    /// The time since which each problem has been found in every poll.
    found: BTreeMap<String, Timestamp>,
    /// The time since which the problem of each open alert has been gone.
    gone_since: BTreeMap<String, Timestamp>,
    /// The pause that the webhook has asked for.
    deferral: Range<Timestamp>,
}

impl DirectAlerts {
    /// `set_up_patience` is how long a configuration problem must last before it becomes an alert.
    pub fn new(outbox: DirectOutbox, set_up_patience: Duration) -> Self {
        let deferral = Timestamp::ZERO..Timestamp::ZERO;
        let patience = set_up_patience.clamp(NO_LEADER_DELAY_RANGE.0, NO_LEADER_DELAY_RANGE.1);
        Self {
            outbox,
            patience,
            found: BTreeMap::new(),
            gone_since: BTreeMap::new(),
            deferral,
        }
    }

    /// The state to save.
    pub const fn outbox(&self) -> &DirectOutbox {
        &self.outbox
    }

    /// Begins and ends alerts, and queues their messages.
    pub fn update(&mut self, findings: &DirectFindings, now: Timestamp) {
        let previous_times = std::mem::take(&mut self.found);
        for alert in &findings.found {
            let since = previous_times.get(&alert.id).copied().unwrap_or(now);
            self.found.insert(alert.id.clone(), since);
            let extra_delay = if findings.is_sender {
                Duration::ZERO
            } else {
                BACKUP_SENDER_DELAY
            };
            let is_due = self.patience + extra_delay <= now.since(since);
            // An alert waits until mail or a webhook is set up.
            if is_due
                && !findings.addressees.is_empty()
                && !self.outbox.open.contains_key(&alert.id)
            {
                let addressees = if findings.is_sender {
                    findings.addressees.clone()
                } else {
                    Vec::new()
                };
                let alert = Alert {
                    since,
                    ..alert.clone()
                };
                self.outbox.queue(&alert, &addressees, false, now);
                self.outbox
                    .open
                    .insert(alert.id.clone(), (alert, addressees));
            }
        }
        self.outbox
            .ended
            .retain(|(_, at)| now.since(*at) < FLAPPING.1);
        let previous_times = std::mem::take(&mut self.gone_since);
        let is_gone = |id: &&String| !self.found.contains_key(*id);
        for id in Vec::from_iter(self.outbox.open.keys().filter(is_gone).cloned()) {
            let since = previous_times.get(&id).copied().unwrap_or(now);
            let recent_ends = self
                .outbox
                .ended
                .iter()
                .filter(|(ended, _)| *ended == id)
                .count();
            if now.since(since)
                < if FLAPPING.0 <= recent_ends {
                    CALM_AFTER_FLAPPING
                } else {
                    MIN_TIME_GONE
                }
            {
                self.gone_since.insert(id, since);
            } else if let Some((alert, addressees)) = self.outbox.open.remove(&id) {
                self.outbox.queue(&alert, &addressees, true, now);
                self.outbox.ended.push((id, now));
            }
        }
    }

    /// The messages for the next attempt: one for the webhook, or all that share one mail. The
    /// beginning of an alert is sent only while its problem persists.
    pub fn next_messages(&self, channel: Channel, now: Timestamp) -> Vec<DirectMessage> {
        if channel == Channel::Webhook && self.deferral.contains(&now) {
            return Vec::new();
        }
        let ready = self.outbox.waiting.iter().filter(|message| {
            message.to.is_some() == (channel == Channel::Mail)
                && (message.due <= now || message.due.since(now) > MAX_RETRY_DELAY)
                && (message.is_end || self.found.contains_key(&message.alert.id))
        });
        let Some(first) = ready.clone().min_by_key(|message| message.due) else {
            return Vec::new();
        };
        if channel == Channel::Webhook {
            return vec![first.clone()];
        }
        let shares_mail = |other: &&DirectMessage| {
            (&other.to, other.is_end, other.at) == (&first.to, first.is_end, first.at)
        };
        ready.filter(shares_mail).cloned().collect()
    }

    /// Follows the webhook's `Retry-After`.
    pub fn defer_webhook(&mut self, pause: Duration, now: Timestamp) {
        self.deferral = now..now.after(pause.min(MAX_DEFERRAL));
    }

    /// Records the result of an attempt for the messages that [`Self::next_messages`] has returned.
    pub fn record_attempt(
        &mut self,
        attempted: &[DirectMessage],
        failure: Option<FailureScope>,
        now: Timestamp,
    ) {
        self.outbox.waiting.retain_mut(|message| {
            if !attempted.contains(message) {
                return true;
            }
            let delay = Duration::from_secs(2_u64.saturating_pow(message.attempts));
            message.due = now.after(delay.min(MAX_RETRY_DELAY));
            message.attempts = message.attempts.saturating_add(1);
            failure.is_some_and(|scope| scope != FailureScope::Final)
                && message.attempts < MAX_ATTEMPTS
        });
    }
}

impl DirectOutbox {
    pub const fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Queues the beginning or end of an alert. An end cancels an unsent beginning, and vice versa.
    /// Otherwise every host that was cut off from the network would send both when it is back.
    fn queue(&mut self, alert: &Alert, addressees: &[Option<String>], is_end: bool, at: Timestamp) {
        for to in addressees {
            let count = self.waiting.len();
            self.waiting
                .retain(|message| message.alert.id != alert.id || message.to != *to);
            if self.waiting.len() == count {
                let alert = alert.clone();
                let to = to.clone();
                self.waiting.push(DirectMessage {
                    alert,
                    is_end,
                    at,
                    to,
                    attempts: 0,
                    due: at,
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::AlertKind;
    use crate::inventory::AlertTarget;

    const PATIENCE: Duration = Duration::from_secs(300);

    /// A host that polls once a second.
    struct Host {
        alerts: DirectAlerts,
        findings: DirectFindings,
        failure: Option<FailureScope>,
        seconds: u64,
    }

    impl Host {
        fn new() -> Self {
            let addressees = vec![Some("noc@example.net".to_owned())];
            let findings = DirectFindings {
                is_sender: true,
                addressees,
                ..DirectFindings::default()
            };
            let alerts = DirectAlerts::new(DirectOutbox::default(), PATIENCE);
            Self {
                alerts,
                findings,
                failure: None,
                seconds: 1,
            }
        }

        /// Returns the attempts: `+` for each beginning in a mail, and `-` for each end.
        fn run(&mut self, found: &[Alert], seconds: u64) -> Vec<String> {
            self.findings.found = found.to_vec();
            let poll = |_| {
                self.seconds += 1;
                let now = Timestamp::from_seconds(self.seconds);
                self.alerts.update(&self.findings, now);
                let attempted = self.alerts.next_messages(Channel::Mail, now);
                self.alerts.record_attempt(&attempted, self.failure, now);
                String::from_iter(
                    attempted
                        .iter()
                        .map(|message| if message.is_end { '-' } else { '+' }),
                )
            };
            (0..seconds)
                .map(poll)
                .filter(|mail| !mail.is_empty())
                .collect()
        }

        fn restart(&mut self) {
            let saved = serde_json::to_string(self.alerts.outbox()).unwrap();
            self.alerts = DirectAlerts::new(serde_json::from_str(&saved).unwrap(), PATIENCE);
        }
    }

    fn no_leader() -> [Alert; 1] {
        [AlertTarget::cluster().alert(AlertKind::NoLeader, "no leader", "")]
    }

    #[test]
    fn a_minute_without_a_leader_gives_no_mail_and_an_outage_two_across_restarts() {
        let mut host = Host::new();
        assert!(host.run(&no_leader(), 80).is_empty() && host.run(&[], 60).is_empty());
        assert_eq!(host.run(&no_leader(), 91), ["+"]);
        host.restart();
        assert!(host.run(&no_leader(), 3_600).is_empty());
        host.restart();
        assert_eq!(host.run(&[], 3_600), ["-"]);
    }

    #[test]
    fn another_host_sends_only_if_the_sender_was_gone_when_the_alert_was_due() {
        for (seconds_with_sender, mails) in [(100, vec!["+", "-"]), (200, vec![])] {
            let mut host = Host::new();
            host.findings.is_sender = false;
            assert!(host.run(&no_leader(), seconds_with_sender).is_empty());
            host.findings.is_sender = true;
            assert_eq!(
                [host.run(&no_leader(), 600), host.run(&[], 600)].concat(),
                mails
            );
        }
    }

    #[test]
    fn an_alert_that_flaps_stays_open() {
        let mut host = Host::new();
        let rounds =
            (0..30).flat_map(|_| [host.run(&no_leader(), 100), host.run(&[], 20)].concat());
        assert_eq!(String::from_iter(rounds), "+-+-+-+-+");
        assert_eq!(host.run(&[], 900), ["-"]);
    }

    #[test]
    fn retries_are_bounded_and_a_beginning_that_was_not_delivered_gets_no_end() {
        for (failure, attempts) in [
            (FailureScope::Server, MAX_ATTEMPTS as usize),
            (FailureScope::Final, 1),
        ] {
            let mut host = Host {
                failure: Some(failure),
                ..Host::new()
            };
            assert_eq!(host.run(&no_leader(), 2 * 86_400).len(), attempts);
        }
        let mut host = Host {
            failure: Some(FailureScope::Server),
            ..Host::new()
        };
        assert!(host.run(&no_leader(), 100).len() > 1);
        host.failure = None;
        assert!(host.run(&[], 600).is_empty() && !host.alerts.outbox().has_waiting());
    }

    #[test]
    fn the_webhook_gets_the_pause_that_it_asks_for_up_to_an_hour_and_mail_goes_on() {
        for (asked_seconds, waited_seconds) in [(600, 600), (86_400, 3_600)] {
            let mut host = Host::new();
            host.findings.addressees.push(None);
            host.alerts.defer_webhook(
                Duration::from_secs(asked_seconds),
                Timestamp::from_seconds(1),
            );
            assert_eq!(host.run(&no_leader(), 100), ["+"]);
            let due = |seconds| {
                host.alerts
                    .next_messages(Channel::Webhook, Timestamp::from_seconds(seconds))
                    .len()
            };
            assert_eq!([due(waited_seconds), due(waited_seconds + 1)], [0, 1]);
        }
    }
}
