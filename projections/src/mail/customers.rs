//! The mails to customers about attacks on their own systems. Each customer has its own rate limit,
//! so that attacks on one customer do not suppress the mails of another.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{Addressees, MailChoice, Privilege, Topic};
use log_format::ids::UserId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::outbox::{Channel, MAX_WAITING};
use super::state::Mail;
use crate::access::{Accounts, User, rate_limited_customers};
use crate::common::{Calendar, Day};

/// The maximum number of users of one customer who get these mails.
pub(super) const MAX_SUBSCRIBERS: usize = 20;
/// The rate limits for one customer's mails about attacks: a number of mails and its time window.
pub(crate) const RATE_LIMITS: [(usize, Duration); 2] =
    [(5, Duration::from_secs(600)), (MAX_A_DAY, DAY)];
const MAX_A_DAY: usize = 20;
/// The daily limit for an address whose user has not signed in with it, since it may belong to an
/// outsider.
const MAX_TO_UNUSED_ADDRESS: usize = 5;
const DAY: Duration = Duration::from_secs(86_400);
/// The minimum time between two mails about the same address.
pub(crate) const REPEAT_AFTER: Duration = Duration::from_secs(3_600);
/// No attack mail, summary or mail about stale devices is queued for a customer while this many
/// mails wait. The rest of the queue is reserved for mails about accounts and for the provider.
const MAX_WAITING_FOR_CUSTOMER_MAILS: usize = MAX_WAITING / 4;

/// The users of a customer who get mails, and the mails that the customer was sent.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Subscription {
    users: BTreeSet<UserId>,
    attacks: VecDeque<(Timestamp, IpAddr)>,
    last_summary: u32,
}

/// The customers whose users have chosen mails.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Subscriptions(BTreeMap<String, Subscription>);

impl Subscriptions {
    /// The attackers that customers were last mailed about.
    pub(super) fn attacks_mut(&mut self) -> impl Iterator<Item = &mut (Timestamp, IpAddr)> {
        self.0
            .values_mut()
            .flat_map(|subscription| &mut subscription.attacks)
    }

    /// The number of users of a customer, other than this one, who get mails.
    pub(super) fn count_other_subscribers(&self, customer: &str, user: UserId) -> usize {
        self.0.get(customer).map_or(0, |subscription| {
            subscription.users.iter().filter(|id| **id != user).count()
        })
    }

    pub(super) fn record(&mut self, topic: &Topic, at: Timestamp) {
        if let Topic::CustomerAttack { customer, group } = topic
            && let Some(subscription) = self.0.get_mut(customer)
        {
            subscription.attacks.push_back((at, *group));
            subscription
                .attacks
                .drain(..subscription.attacks.len().saturating_sub(MAX_A_DAY));
        } else if let Topic::CustomerSummary { customer, day } = topic
            && let Some(subscription) = self.0.get_mut(customer)
        {
            subscription.last_summary = *day;
        }
    }

    pub(super) fn forget(&mut self, customer: &str) {
        self.0.remove(customer);
    }
}

impl Mail {
    pub(crate) fn has_subscriptions(&self) -> bool {
        !self.subscriptions.0.is_empty()
    }

    /// The times and sources of the attacks about which a customer got mails lately.
    pub(crate) fn attacks_mailed_to(
        &self,
        customer: &str,
    ) -> Option<&VecDeque<(Timestamp, IpAddr)>> {
        Some(&self.subscriptions.0.get(customer)?.attacks)
    }

    /// Updates the subscriptions from a user's choice and customers. A newly subscribed customer
    /// gets no past summaries.
    pub(super) fn update_subscriptions(
        &mut self,
        user: UserId,
        customers: &[String],
        at: Timestamp,
    ) {
        for subscription in self.subscriptions.0.values_mut() {
            subscription.users.remove(&user);
        }
        let wants_any = self
            .choices
            .get(&user)
            .is_some_and(|choice| *choice != MailChoice::default());
        if !wants_any {
            return;
        }
        let Day(last_summary) = self.last_summary_due(at);
        for customer in rate_limited_customers(customers) {
            let new_subscription = || Subscription {
                last_summary,
                ..Subscription::default()
            };
            self.subscriptions
                .0
                .entry(customer.clone())
                .or_insert_with(new_subscription)
                .users
                .insert(user);
        }
    }

    /// The summaries that are due for customers.
    pub fn customer_summaries_due(&self, accounts: &Accounts, now: Timestamp) -> Vec<Topic> {
        let Day(day) = self.last_summary_due(now);
        let topics = self
            .subscriptions
            .0
            .keys()
            .map(|name| Topic::CustomerSummary {
                customer: name.clone(),
                day,
            });
        topics
            .filter(|topic| self.addressees_of_summary(accounts, topic, now).is_some())
            .collect()
    }

    /// Who gets the summary of a customer; `None` if it is not due.
    pub(super) fn addressees_of_summary(
        &self,
        accounts: &Accounts,
        topic: &Topic,
        now: Timestamp,
    ) -> Option<Addressees> {
        let Topic::CustomerSummary { customer, day } = topic else {
            return None;
        };
        let is_new = self.subscriptions.0.get(customer)?.last_summary < *day;
        (is_new && self.notifications.daily_summary && Day(*day) == self.last_summary_due(now))
            .then(|| self.subscribers(accounts, customer, |choice| choice.daily_summary, now))?
    }

    fn last_summary_due(&self, now: Timestamp) -> Day {
        Calendar::of(&self.notifications).last_due_summary_day(self.notifications.daily_minute, now)
    }

    /// The users of a customer who want a kind of mail and may receive it now.
    pub(crate) fn subscribers(
        &self,
        accounts: &Accounts,
        customer: &str,
        wants: fn(MailChoice) -> bool,
        now: Timestamp,
    ) -> Option<Addressees> {
        let has_queue_space =
            self.outbox.queue(Channel::Mail).waiting().len() < MAX_WAITING_FOR_CUSTOMER_MAILS;
        if !has_queue_space || !self.is_notifying() {
            return None;
        }
        let subscription = self.subscriptions.0.get(customer)?;
        let may_know = |user: &&User| {
            user.is_active()
                && accounts
                    .rights_of(user, None)
                    .require_in(customer, Privilege::SipRead)
                    .is_ok()
        };
        let chosen = subscription
            .users
            .iter()
            .filter(|id| self.choices.get(id).copied().is_some_and(wants));
        let mails_today = subscription
            .attacks
            .iter()
            .filter(|(at, _)| now.since(*at) < DAY)
            .count();
        let users = chosen
            .filter_map(|id| accounts.user(*id))
            .filter(|user| user.has_used_address || mails_today < MAX_TO_UNUSED_ADDRESS)
            .filter(may_know);
        let addresses = Vec::from_iter(
            users
                .take(MAX_SUBSCRIBERS)
                .map(|user| user.profile.email.clone()),
        );
        (!addresses.is_empty()).then_some(Addressees::Mail(addresses))
    }
}
