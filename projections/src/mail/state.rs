//! The mail settings, the outbox, and a record of recent mails, computed from the log.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{
    Abuse, AccountEvent, Addressees, ApiTokenId, Event, MailChoice, MailEvent, MailServer,
    Notifications, SettingChange, SettingsEvent, Topic,
};
use log_format::ids::{HostId, LogIndex, SecretId, UserId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::alerts::Alerts;
use super::outbox::{Channel, Outbox};
use super::rate_limits::{CustomerMails, account_of};
use crate::access::{Accounts, ApiToken, SYSTEM, User};
use crate::common::{Calendar, Day, Erasure, normalise_email};

/// The rate limits for mails about attacks: a number of mails and its time window.
const RATE_LIMITS: [(usize, Duration); 2] = [
    (10, Duration::from_secs(600)),
    (MAX_ATTACK_MAILS_A_DAY, DAY),
];
const MAX_ATTACK_MAILS_A_DAY: usize = 100;
/// The minimum time between two mails about the same address.
const REPEAT_MAIL_INTERVAL: Duration = Duration::from_secs(3_600);
/// The maximum number of mails a day about each kind of abuse. Mails about attacks do not count, so
/// that a flood of them cannot hide a stolen account.
const MAX_ABUSE_MAILS_A_DAY: usize = 24;
const DAY: Duration = Duration::from_secs(86_400);
/// The maximum number of daily summaries that are sent late after the cluster was down; older days
/// get none.
const MAX_LATE_SUMMARIES: u32 = 7;
/// How many days before an API token expires its owner is warned.
const TOKEN_WARNING_DAYS: [u8; 3] = [1, 3, 14];

/// Everything about alerts, mail and the webhook's messages.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Mail {
    /// The mail server; without one, no mail is queued.
    pub server: Option<MailServer>,
    /// Which notifications are sent, and where.
    pub notifications: Notifications,
    /// The waiting, failed and recently sent messages.
    pub outbox: Outbox,
    /// The open and the recently ended alerts.
    pub alerts: Alerts,
    pub(super) choices: BTreeMap<UserId, MailChoice>,
    /// Each user's explicit choice whether to get mails about alerts.
    pub(super) alert_choices: BTreeMap<UserId, bool>,
    /// When the current mail server last accepted a mail. Of test mails, only the first one counts.
    pub(super) accepted_at: Option<Timestamp>,
    /// When the webhook last accepted a message, unless one has failed since.
    pub(super) webhook_accepted_at: Option<Timestamp>,
    /// The last [`MAX_ATTACK_MAILS_A_DAY`] attacks that were mailed.
    attacks: VecDeque<(Timestamp, IpAddr)>,
    /// The mails about abuse of the last day: time, kind and telephone system. It is pruned when
    /// the next one is queued.
    abuses: Vec<(Timestamp, Abuse, IpAddr)>,
    /// Since when daily summaries have been enabled; `None`: they are off.
    summaries_since: Option<Timestamp>,
    last_summary: u32,
    /// The last expiry warning of each token, as days before the expiry, and the expiry itself.
    warned: BTreeMap<ApiTokenId, (u8, Timestamp)>,
    /// For each host, the last failure of its firewall that was queued for the webhook.
    pub(super) failing: BTreeMap<HostId, LogIndex>,
    #[serde(rename = "lines")]
    pub(super) stale_device_mails: super::stale_devices::StaleDeviceMails,
    pub(super) customer_mails: CustomerMails,
    pub(super) subscriptions: super::customers::Subscriptions,
}

impl Mail {
    /// The notifications that a user wants. A user who has not chosen gets all of them if listed as
    /// a recipient, and otherwise none.
    pub fn choice_of(&self, user: &User) -> MailChoice {
        let user_email = normalise_email(&user.profile.email);
        let is_listed = self
            .notifications
            .recipients
            .iter()
            .any(|listed| normalise_email(listed) == user_email);
        let default_choice = MailChoice {
            each_attack: is_listed,
            daily_summary: is_listed,
        };
        self.choices
            .get(&user.id)
            .copied()
            .unwrap_or(default_choice)
    }

    /// The ids of the keys that decrypt the SMTP password and the links in unsent mails.
    pub fn secret_keys(&self) -> BTreeSet<SecretId> {
        let password = self
            .server
            .as_ref()
            .and_then(|server| server.password.as_ref());
        self.outbox
            .secret_keys()
            .chain(password.map(|sealed| sealed.key))
            .collect()
    }

    /// The mails that are due by the clock alone: daily summaries and warnings of expiring tokens.
    pub fn due_topics(&self, accounts: &Accounts, now: Timestamp) -> Vec<Topic> {
        let warnings = accounts.users().flat_map(|user| {
            let mut due: Vec<_> = accounts
                .tokens_of(user, now)
                .filter_map(move |token| self.warning_due(token, now))
                .collect();
            if !due.is_empty()
                && self
                    .check_rate_limit(accounts, user, &user.profile.email, now)
                    .is_err()
            {
                due.clear();
            }
            due
        });
        let summary = self.summary_due(now).map(|Day(day)| Topic::Summary { day });
        summary.into_iter().chain(warnings).collect()
    }

    /// Whether this failure of a host's firewall has not been queued for the webhook yet.
    pub fn is_new_failure(&self, host: HostId, enforced: LogIndex) -> bool {
        self.failing.get(&host) != Some(&enforced)
    }

    pub(crate) fn summary_due(&self, now: Timestamp) -> Option<Day> {
        let since = self.summaries_since?;
        let last_due = |at| {
            Calendar::of(&self.notifications)
                .last_due_summary_day(self.notifications.daily_minute, at)
        };
        let done = Day(self.last_summary)
            .max(last_due(since))
            .max(last_due(now).before(MAX_LATE_SUMMARIES));
        Some(done.next()).filter(|next| *next <= last_due(now))
    }

    pub(super) fn warning_due(&self, token: &ApiToken, now: Timestamp) -> Option<Topic> {
        let until = token
            .restrictions
            .until
            .filter(|until| now < *until && self.server.is_some())?;
        let length = |days: u8| Duration::from_secs(u64::from(days) * 86_400);
        let days = TOKEN_WARNING_DAYS
            .into_iter()
            .find(|days| until.since(now) <= length(*days))?;
        // A token that is valid for a week does not get the 14-day warning on its first day.
        let is_due = length(days) + length(1) <= until.since(token.created_at)
            && self
                .warned
                .get(&token.id)
                .is_none_or(|(last, _)| days < *last);
        is_due.then(|| Topic::TokenEnds {
            token: token.id,
            name: token.name.clone(),
            until,
            days,
        })
    }

    pub(crate) fn is_notifying(&self) -> bool {
        self.server.is_some() && self.notifications.is_enabled
    }

    /// How many more attacks may be mailed now.
    pub(crate) fn attack_mails_left(&self, now: Timestamp) -> usize {
        let left = RATE_LIMITS.map(|(max_mails, window)| {
            max_mails.saturating_sub(
                self.attacks
                    .iter()
                    .rev()
                    .take_while(|(at, _)| now.since(*at) < window)
                    .count(),
            )
        });
        left.into_iter().min().unwrap_or_default()
    }

    pub(crate) fn was_mailed(&self, group: IpAddr, now: Timestamp) -> bool {
        self.attacks
            .iter()
            .any(|(at, mailed)| *mailed == group && now.since(*at) < REPEAT_MAIL_INTERVAL)
    }

    /// Whether this abuse of a system may be mailed now.
    pub(crate) fn may_mail_abuse(&self, kind: Abuse, system: IpAddr, now: Timestamp) -> bool {
        let recent = || {
            self.abuses
                .iter()
                .filter(|(at, mailed, _)| *mailed == kind && now.since(*at) < DAY)
        };
        recent().count() < MAX_ABUSE_MAILS_A_DAY
            && !recent().any(|(at, _, mailed)| {
                *mailed == system && now.since(*at) < Self::pause_after(kind)
            })
    }

    /// The minimum time between two mails about this kind of abuse of one system. It is longer for
    /// password guessing, which can go on for days.
    pub(crate) const fn pause_after(kind: Abuse) -> Duration {
        match kind {
            Abuse::AccountFraud => REPEAT_MAIL_INTERVAL,
            Abuse::Guessing => Duration::from_secs(6 * 3_600),
            Abuse::TooManyPhones => DAY,
        }
    }

    /// Forgets which addresses the mails about erased attacks were about.
    pub(crate) fn forget_attackers(&mut self, erasure: Erasure) {
        let mailed = self
            .attacks
            .iter_mut()
            .chain(self.subscriptions.attacks_mut());
        for (_, address) in mailed.filter(|(at, _)| *at <= erasure.until) {
            *address = IpAddr::V4(std::net::Ipv4Addr::UNSPECIFIED);
        }
        self.outbox.forget_attackers(erasure.last);
    }

    /// Applies any event. Some that are not about mail matter too: a change of the webhook, a new
    /// chapter and a removed user.
    pub(crate) fn evolve(
        &mut self,
        event: &Event,
        accounts: &Accounts,
        index: LogIndex,
        at: Timestamp,
    ) {
        if let Event::Mail(event) = event {
            self.evolve_mail_event(event, accounts, index, at);
        } else if let Event::Settings(SettingsEvent::Changed(changed)) = event {
            for change in &changed.changes {
                let SettingChange::Webhook(url) = change else {
                    continue;
                };
                self.webhook_accepted_at = None;
                if url.is_empty() {
                    self.outbox.drop_webhook()
                } else {
                    self.outbox.end_retry_delays(Channel::Webhook, at)
                }
            }
        } else if let Event::Compute(event) = event
            && let log_format::event::ComputeEvent::OutageEnded(ended) = &**event
            && ended.outage.host != log_format::event::LOST_HOST
        {
            // A guest can crash at will, and be back too soon for an alert.
            let is_crash = ended.outage.cause == log_format::event::OutageCause::Crash;
            let customer = Some(ended.outage.subject.customer.as_str());
            self.alerts.count_mail(
                customer
                    .filter(|customer| is_crash && *customer != SYSTEM)
                    .into_iter(),
                at,
            );
        } else if let Event::Chapter(_) = event {
            self.outbox.forget_old_failures(at); // A chapter is cut every day.
        } else if let Event::Account(event) = event
            && let AccountEvent::UserRemoved(removed) = &**event
        {
            self.choices.remove(&removed.user.id);
            self.alert_choices.remove(&removed.user.id);
            self.update_subscriptions(removed.user.id, &[], at);
        } else if let Event::Account(event) = event
            && let AccountEvent::UserChanged(changed) = &**event
        {
            self.update_subscriptions(changed.user, &changed.after.customers, at);
        } else if let Event::Account(event) = event
            && let AccountEvent::CustomerRemoved(removed) = &**event
        {
            self.subscriptions.forget(&removed.customer);
        }
    }

    fn evolve_mail_event(
        &mut self,
        event: &MailEvent,
        accounts: &Accounts,
        index: LogIndex,
        at: Timestamp,
    ) {
        match event {
            MailEvent::ServerSet(set) => {
                self.server.clone_from(&set.after);
                self.accepted_at = None;
                self.outbox.end_retry_delays(Channel::Mail, at);
            }
            MailEvent::NotificationsSet(set) => self.notifications.clone_from(&set.after),
            MailEvent::Chosen(chosen) => {
                self.choices.insert(chosen.user.id, chosen.choice);
                self.update_subscriptions(chosen.user.id, &chosen.user.customers, at);
            }
            MailEvent::LoginOrdered(_) => {} // Its entry also queues the mail.
            MailEvent::Queued(queued) => {
                queued
                    .topics
                    .iter()
                    .for_each(|topic| self.record_queued_topic(topic, at));
                let user = account_of(queued, accounts);
                if let (Some(user), Addressees::Mail(addresses)) = (user, &queued.to) {
                    addresses
                        .iter()
                        .for_each(|address| self.customer_mails.record_mail(user, address, at));
                }
                self.outbox.add(queued, user, index, at);
            }
            MailEvent::Claimed(claimed) => self.outbox.claim(claimed.attempt, at),
            MailEvent::Sent(sent) => {
                match self
                    .outbox
                    .waiting(sent.attempt.message)
                    .map(|message| message.to.is_some())
                {
                    Some(true) => self.accepted_at = Some(at),
                    Some(false) => self.webhook_accepted_at = Some(at),
                    None => {}
                }
                self.outbox.record_sent(sent.attempt.message, at);
            }
            MailEvent::Tested(_) => self.accepted_at = Some(at),
            MailEvent::TestRefused(_) => self.accepted_at = None,
            MailEvent::WebhookTested(tested) => {
                self.webhook_accepted_at = tested.is_accepted.then_some(at)
            }
            MailEvent::AlertMailsChosen(chosen) => {
                _ = self.alert_choices.insert(chosen.user.id, chosen.is_wanted)
            }
            MailEvent::Failed(failed) => {
                if self
                    .outbox
                    .waiting(failed.attempt.message)
                    .is_some_and(|message| message.to.is_none())
                {
                    self.webhook_accepted_at = None;
                }
                self.outbox.record_failure(failed, at);
            }
            MailEvent::Deferred(deferred) => self.outbox.record_deferral(deferred, at),
            MailEvent::Retried(_) => self.outbox.retry(at),
            MailEvent::AlertsRaised(raised) => self.alerts.apply_raised(raised, at),
            MailEvent::AlertsEnded(ended) => self.alerts.apply_ended(ended, at),
            MailEvent::AlertDismissed(dismissed) => self.alerts.apply_dismissed(dismissed, at),
            MailEvent::AlertSilenced(silenced) => self.alerts.apply_silenced(silenced, at),
        }
        let has_summaries = self.is_notifying() && self.notifications.daily_summary;
        self.summaries_since = has_summaries.then(|| self.summaries_since.unwrap_or(at));
    }

    /// Records a queued topic, so that it is not queued again and counts towards the rate limits.
    fn record_queued_topic(&mut self, topic: &Topic, at: Timestamp) {
        match *topic {
            Topic::Attack { group, .. } => {
                if self.attacks.len() >= MAX_ATTACK_MAILS_A_DAY {
                    self.attacks.pop_front();
                }
                self.attacks.push_back((at, group));
            }
            Topic::Abuse { kind, system, .. } => {
                self.abuses
                    .retain(|(mailed_at, ..)| at.since(*mailed_at) < DAY);
                self.abuses.push((at, kind, system));
            }
            Topic::CustomerAttack { .. } | Topic::CustomerSummary { .. } => {
                self.subscriptions.record(topic, at)
            }
            Topic::StaleDevices { ref customer, .. } => {
                self.stale_device_mails.record(customer, at)
            }
            Topic::Summary { day } => self.last_summary = day,
            Topic::TokenEnds {
                token, until, days, ..
            } => {
                self.warned.retain(|_, (_, until)| at < *until);
                self.warned.insert(token, (days, until));
            }
            Topic::FirewallFailing { host, enforced, .. } => {
                _ = self.failing.insert(host, enforced)
            }
            Topic::TokenCreated { .. }
            | Topic::Login { .. }
            | Topic::Security { .. }
            | Topic::ReplicationFailed { .. }
            | Topic::ReplicationRecovered { .. }
            | Topic::Alerts { .. }
            | Topic::CustomerAlerts { .. }
            | Topic::Incident { .. } => {}
        }
    }
}
