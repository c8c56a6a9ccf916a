//! Who gets mails about alerts: the configured recipients, administrators, and users who
//! subscribed.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{
    Addressees, Alert, Event, MailChoice, MailTestRefused, MailTested, MessagesQueued, OutageCause,
    OutageEnded, Privilege, Severity, SubjectKind, Topic, WebhookTested,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::outbox::{Channel, MAX_WAITING};
use super::rules::MAX_SUBSCRIBERS;
use super::state::Mail;
use super::{customers, rules};
use crate::access::{ADMINISTRATOR, Accounts, User, rate_limited_customers};
use crate::common::{AlertKind, normalise_email};

/// The maximum number of customers that are mailed about one change of alerts, since an entry holds
/// only 1,024 events.
const MAX_CUSTOMERS: usize = 512;

/// Whether a customer is notified that an alert has begun or ended. Customers get the alerts about
/// their own servers, and an alert about a host only if it leaves one of their servers down.
fn concerns_customer(
    alert: &Alert,
    is_beginning: bool,
    customer: &str,
    stays_down: &dyn Fn(ServerId) -> bool,
) -> bool {
    let mut customer_servers = alert
        .servers
        .iter()
        .filter(|server| server.customer == customer);
    if alert.subject.kind == SubjectKind::Server {
        // The end of an outage has a mail of its own.
        let is_outage = AlertKind::of(alert).and_then(AlertKind::outage).is_some();
        return customer_servers.next().is_some() && (is_beginning || !is_outage);
    }
    is_beginning
        && alert.severity == Severity::Critical
        && customer_servers.any(|server| stays_down(server.id))
}

/// Whether a user may get mails about alerts, either all alerts or those about the user's own
/// servers.
pub fn may_get_alerts(accounts: &Accounts, user: &User) -> bool {
    let rights = accounts.rights_of(user, None);
    let is_customer = !rate_limited_customers(&user.profile.customers).is_empty();
    rights
        .require_for_own_customers(Privilege::ServerRead)
        .is_ok()
        && (is_customer || (rights.has_access_to_all() && rights.has(Privilege::HostRead)))
}

impl Mail {
    /// The addressees for problems that no block can solve: the configured recipients, even if
    /// mails for each attack are off, and the users who chose those mails.
    pub(crate) fn administrators(&self, accounts: &Accounts) -> Option<Addressees> {
        let mut addresses =
            BTreeSet::from_iter(addresses_among(self, accounts, |choice| choice.each_attack));
        addresses.extend(self.notifications.recipients.iter().cloned());

        (!addresses.is_empty()).then(|| Addressees::Mail(Vec::from_iter(addresses)))
    }

    /// When the mail server last accepted a mail. `None` if it accepts none at present, or if a
    /// mail to the provider has failed or was deferred since.
    pub fn proven_at(&self) -> Option<Timestamp> {
        if self.outbox.queue(Channel::Mail).held_up_count() > 0 {
            return None;
        }
        self.last_success()
    }

    fn last_success(&self) -> Option<Timestamp> {
        let queue = self.outbox.queue(Channel::Mail);
        let failed = queue
            .failed()
            .filter(|message| !message.is_for_customer)
            .map(|message| message.due);
        let deferred = queue
            .waiting()
            .filter(|message| !message.is_for_customer && message.error.is_some());
        let failed_at = failed
            .chain(deferred.map(|message| message.queued_at))
            .max();
        self.accepted_at.filter(|at| failed_at < Some(*at))
    }

    /// When the webhook last accepted a message, unless one has failed since.
    pub fn webhook_proven_at(&self) -> Option<Timestamp> {
        if self.outbox.queue(Channel::Webhook).held_up_count() > 0 {
            return None;
        }
        self.webhook_accepted_at
    }

    /// The event for a test of the webhook, if its result differs from the one in the log.
    pub(super) fn webhook_test_event(&self, tested: WebhookTested) -> Option<Event> {
        (self.webhook_accepted_at.is_some() != tested.is_accepted).then(|| tested.into())
    }

    /// Whether a successful test mail is new information for the log.
    pub(super) fn is_test_unrecorded(&self, tested: &MailTested) -> bool {
        self.server
            .as_ref()
            .is_some_and(|server| server.host == tested.server)
            && self.last_success().is_none()
    }

    /// The event for a refused test mail, if the log still records the mail server as working.
    pub(super) fn refusal_event(&self, refused: MailTestRefused) -> Option<Event> {
        let is_current = self
            .server
            .as_ref()
            .is_some_and(|server| server.host == refused.server);
        (is_current && self.accepted_at.is_some()).then(|| refused.into())
    }

    /// One mail about the entry's first event for each affected customer whose users have chosen
    /// alerts. An address gets them only once its user has signed in, since it may belong to an
    /// outsider.
    fn mails_for_customers(
        &self,
        accounts: &Accounts,
        concerns: impl Fn(&str) -> bool,
    ) -> Vec<MessagesQueued> {
        if !self.is_notifying()
            || self.outbox.queue(Channel::Mail).waiting().len() >= MAX_WAITING / 2
        {
            return Vec::new();
        }
        let mut by_customer = BTreeMap::<&String, BTreeSet<&String>>::new();
        let chosen = self
            .alert_choices
            .iter()
            .filter(|(_, is_wanted)| **is_wanted);
        let users = chosen
            .filter_map(|(id, _)| accounts.user(*id))
            .filter(|user| user.is_active() && user.has_used_address);
        for user in users {
            let may_be_told = |customer: &&String| {
                concerns(customer)
                    && accounts
                        .rights_of(user, None)
                        .require_in(customer, Privilege::ServerRead)
                        .is_ok()
            };
            for customer in rate_limited_customers(&user.profile.customers)
                .iter()
                .filter(may_be_told)
            {
                by_customer
                    .entry(customer)
                    .or_default()
                    .insert(&user.profile.email);
            }
        }
        let mail = |(customer, addresses): (&String, BTreeSet<&String>)| MessagesQueued {
            topics: vec![Topic::CustomerAlerts {
                customer: customer.clone(),
            }],
            to: Addressees::Mail(
                addresses
                    .into_iter()
                    .take(customers::MAX_SUBSCRIBERS)
                    .cloned()
                    .collect(),
            ),
        };
        by_customer
            .into_iter()
            .take(MAX_CUSTOMERS)
            .map(mail)
            .collect()
    }
}

/// Finds the addresses that get mails.
#[derive(Debug, Clone, Copy)]
pub struct Recipients<'a> {
    pub(crate) mail: &'a Mail,
    pub(crate) accounts: &'a Accounts,
    /// Whether the cluster has defaults, under which administrators get alerts unless they opt out.
    pub(crate) has_defaults: bool,
}

impl Recipients<'_> {
    /// Whether a user wants mails about alerts. For a user who has not chosen, this is true of a
    /// configured recipient, and of an administrator once the cluster has defaults.
    pub fn wants_alerts(&self, user: &User) -> bool {
        let is_listed = || {
            self.mail
                .notifications
                .recipients
                .iter()
                .any(|listed| normalise_email(listed) == normalise_email(&user.profile.email))
        };
        let is_administrator = self.has_defaults && user.profile.role == ADMINISTRATOR;
        self.mail
            .alert_choices
            .get(&user.id)
            .copied()
            .unwrap_or_else(|| is_administrator || is_listed())
    }

    /// The provider's addresses that get mails about alerts, if there is a mail server.
    pub fn alert_addresses(&self) -> Vec<String> {
        let accounts = self.accounts;
        if !self.mail.notifications.is_enabled {
            return Vec::new();
        }
        let has_opted_out = |user: &User| self.mail.alert_choices.get(&user.id) == Some(&false);
        let listed = self
            .mail
            .notifications
            .recipients
            .iter()
            .filter(|listed| !accounts.user_by_email(listed).is_some_and(has_opted_out));
        let choosers = self
            .mail
            .alert_choices
            .keys()
            .filter_map(|id| accounts.user(*id));
        let users = accounts.administrators().chain(choosers).filter(|user| {
            user.is_active()
                && rate_limited_customers(&user.profile.customers).is_empty()
                && self.wants_alerts(user)
                && may_get_alerts(accounts, user)
        });
        let users = users
            .take(rules::MAX_SUBSCRIBERS)
            .map(|user| &user.profile.email);
        // An address that is written in two ways gets one mail.
        let by_plain_address = BTreeMap::from_iter(
            users
                .chain(listed)
                .map(|address| (normalise_email(address), address)),
        );
        by_plain_address.into_values().cloned().collect()
    }

    /// The addresses that get a kind of notification: the configured recipients, and the users who
    /// chose it. A user's own choice overrides the list of recipients.
    pub(crate) fn addresses_for(&self, wants: fn(MailChoice) -> bool) -> Vec<String> {
        addresses_among(self.mail, self.accounts, wants)
    }

    /// The mails that notify customers of the beginning or the end of these alerts.
    pub(super) fn alert_mails_for_customers(
        &self,
        alerts: &[Alert],
        is_beginning: bool,
        stays_down: &dyn Fn(ServerId) -> bool,
    ) -> Vec<MessagesQueued> {
        self.mail.mails_for_customers(self.accounts, |customer| {
            alerts
                .iter()
                .any(|alert| concerns_customer(alert, is_beginning, customer, stays_down))
        })
    }

    /// The mail that notifies a customer of an unplanned outage.
    pub(crate) fn outage_mail_for_customer(
        &self,
        ended: &OutageEnded,
        now: Timestamp,
    ) -> Option<MessagesQueued> {
        let outage = &ended.outage;
        let customer = ended.outage.subject.customer.as_str();
        let is_reportable =
            outage.is_observed && !outage.cause.is_planned() && outage.from < ended.until;
        let is_held_back = outage.cause != OutageCause::HostDown
            && self.mail.alerts.is_rate_limited(customer, now);
        (is_reportable && !is_held_back).then(|| {
            self.mail
                .mails_for_customers(self.accounts, |other_customer| other_customer == customer)
                .pop()
        })?
    }

    /// The mails to the provider's addresses that get alerts, if there are any.
    pub(crate) fn mail_to_provider(&self, topics: Vec<Topic>) -> Option<MessagesQueued> {
        let addresses = self.alert_addresses();
        (!topics.is_empty() && self.mail.is_notifying() && !addresses.is_empty()).then_some(
            MessagesQueued {
                topics,
                to: Addressees::Mail(addresses),
            },
        )
    }
}

fn addresses_among(mail: &Mail, accounts: &Accounts, wants: fn(MailChoice) -> bool) -> Vec<String> {
    let mut addresses: BTreeSet<&String> = mail.notifications.recipients.iter().collect();
    addresses.retain(|listed| {
        accounts
            .user_by_email(listed)
            .is_none_or(|user| wants(mail.choice_of(user)))
    });
    let may_know =
        |user: &&User| user.is_active() && accounts.rights_of(user, None).has(Privilege::SipRead);
    let chosen = mail.choices.iter().filter(|(_, choice)| wants(**choice));
    let subscribers = chosen
        .filter_map(|(id, _)| accounts.user(*id))
        .filter(may_know);
    addresses.extend(
        subscribers
            .take(MAX_SUBSCRIBERS)
            .map(|user| &user.profile.email),
    );
    addresses.into_iter().cloned().collect()
}
