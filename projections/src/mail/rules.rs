//! Decides on commands about mail and the outbox. Such a command holds the event that it asks for.

use log_format::event::{
    Addressees, AlertMailsChosen, Attempt, Event, LoginMailOrdered, MailChoice, MailChosen,
    MailEvent, MailServerSet, MessagesQueued, MessagesRetried, NotificationsSet, Privilege, Topic,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use super::addressees::{Recipients, may_get_alerts};
use super::alerts;
use super::outbox::Channel;
use super::settings::{checked_notifications, checked_server};
use super::state::Mail;
use crate::access::{Accounts, Caller, Rights, User, forbid_unless, rate_limited_customers};
use crate::cluster::{Hosts, Times};
use crate::common::{Day, Refused, Rejection};

/// The maximum number of users who get notifications besides the recipients, so that all addresses
/// fit into one event.
pub(super) const MAX_SUBSCRIBERS: usize = 200;

/// What the rules for mail read.
pub(crate) struct Rules<'a> {
    pub(crate) mail: &'a Mail,
    pub(crate) accounts: &'a Accounts,
    pub(crate) hosts: &'a Hosts,
    pub(crate) recipients: Recipients<'a>,
    pub(crate) has_webhook: bool,
    /// Whether a server is down, and the cluster will not bring it back by itself.
    pub(crate) stays_down: &'a dyn Fn(ServerId) -> bool,
    pub(crate) caller: &'a Caller,
    /// The host at which the command entered the cluster.
    pub(crate) origin: HostId,
}

/// Turns a requested mail event into the events to log, or refuses it.
pub(crate) fn decide(
    rules: &Rules<'_>,
    rights: Rights,
    requested: MailEvent,
    now: Times,
) -> Result<Vec<Event>, Rejection> {
    let mail = rules.mail;
    let require_host_caller = || {
        forbid_unless(
            rules.caller.credential.is_none(),
            "only a host reports that",
        )
    };
    let message_of_attempt = |attempt: Attempt| {
        require_host_caller().and(forbid_unless(
            attempt.host == rules.origin,
            "a host reports only its own attempts",
        ))?;
        Ok::<_, Refused>(mail.outbox.waiting(attempt.message))
    };
    let decided: Option<Event> = match requested {
        MailEvent::ServerSet(MailServerSet { after, before: _ }) => {
            rights.require(Privilege::MailEdit)?;
            let before = mail.server.clone();
            let after = after
                .map(|server| checked_server(server, before.as_ref(), rules.caller))
                .transpose()?;
            (after != before).then(|| MailServerSet { after, before }.into())
        }
        MailEvent::NotificationsSet(NotificationsSet { after, before: _ }) => {
            rights.require(Privilege::SettingsEdit)?;
            let after = checked_notifications(after)?;
            let before = mail.notifications.clone();
            // Links that set passwords lead to this URL, so changing it needs the same privilege as
            // changing the mail server.
            if after.console_url != before.console_url {
                rights.require(Privilege::MailEdit)?;
            }
            (after != before).then(|| NotificationsSet { after, before }.into())
        }
        MailEvent::Chosen(chosen) => choose_notifications(rules, &rights, &chosen)?,
        MailEvent::AlertMailsChosen(chosen) => choose_alerts(rules, &rights, &chosen)?,
        MailEvent::Tested(tested) => require_host_caller()
            .map(|()| mail.is_test_unrecorded(&tested).then(|| tested.into()))?,
        MailEvent::TestRefused(refused) => {
            require_host_caller().map(|()| mail.refusal_event(refused))?
        }
        MailEvent::WebhookTested(tested) => {
            require_host_caller().map(|()| mail.webhook_test_event(tested))?
        }
        MailEvent::LoginOrdered(ordered) => Some(request_login_mail(rules, &rights, ordered)?),
        MailEvent::Queued(queued) => {
            require_host_caller()?;
            queued
                .topics
                .into_iter()
                .next()
                .and_then(|topic| queue_if_due(rules, topic, now.clock))
        }
        // A host repeats claims and results until they are confirmed, so a late one is ignored, not
        // refused.
        MailEvent::Claimed(claimed) => message_of_attempt(claimed.attempt)?
            .filter(|message| message.attempts.checked_add(1) == Some(claimed.attempt.number))
            .filter(|message| {
                message.is_claimable(|host| rules.hosts.is_active(host) == Some(true), now.log)
            })
            .map(|_| claimed.into()),
        MailEvent::Sent(sent) => message_of_attempt(sent.attempt)?.map(|_| sent.into()),
        MailEvent::Failed(failed) => message_of_attempt(failed.attempt)?
            .filter(|message| message.attempt() == Some(failed.attempt))
            .map(|_| failed.into()),
        MailEvent::Deferred(deferred) => message_of_attempt(deferred.attempt)?
            .filter(|message| message.attempt() == Some(deferred.attempt))
            .map(|_| deferred.into()),
        MailEvent::AlertsRaised(raised) => {
            require_host_caller()?;
            return Ok(alerts::raise(rules, rules.origin, raised.alerts, now.log));
        }
        MailEvent::AlertsEnded(ended) => {
            require_host_caller()?;
            return Ok(alerts::end(rules, rules.origin, &ended.alerts, now.log));
        }
        MailEvent::AlertDismissed(dismissed) => {
            rights.require(Privilege::HostOperate)?;
            return Ok(alerts::dismiss(rules, rules.origin, dismissed, now.log)?);
        }
        MailEvent::AlertSilenced(silenced) => {
            rights.require(Privilege::HostOperate)?;
            alerts::silence(rules, silenced, now.log)?
        }
        MailEvent::Retried(_) => {
            rights.require(Privilege::SettingsEdit)?;
            let queues = Channel::ALL.map(|channel| mail.outbox.queue(channel));
            let count: usize = queues
                .iter()
                .map(|queue| queue.waiting().len() + queue.failed().len())
                .sum();
            (count > 0).then(|| {
                MessagesRetried {
                    count: count as u64,
                }
                .into()
            })
        }
    };
    Ok(decided.into_iter().collect())
}

fn visible_user<'a>(
    rules: &'a Rules<'_>,
    rights: &Rights,
    id: log_format::ids::UserId,
) -> Result<&'a User, Refused> {
    let user = rules
        .accounts
        .user(id)
        .filter(|user| rights.may_see_user(user));
    user.ok_or_else(|| Refused::NotFound("user", id.to_string()))
}

fn choose_notifications(
    rules: &Rules<'_>,
    rights: &Rights,
    MailChosen { user, choice }: &MailChosen,
) -> Result<Option<Event>, Refused> {
    let user = visible_user(rules, rights, user.id)?;
    if !rights.is_user_with_all_customers(user) {
        rights.require_authority_over(rules.accounts, user, Privilege::UserEdit)?;
    }
    let wants_any = |choice: &MailChoice| *choice != MailChoice::default();
    if wants_any(choice) {
        let may_know = rules
            .accounts
            .rights_of(user, None)
            .require_for_own_customers(Privilege::SipRead)
            .is_ok();
        forbid_unless(may_know, "mails about attacks need the privilege sip.read")?;
        check_subscriber_limit(rules, user)?;
    }
    let is_new = rules.mail.choices.get(&user.id) != Some(choice);
    Ok(is_new.then(|| {
        MailChosen {
            user: user.person(),
            choice: *choice,
        }
        .into()
    }))
}

fn choose_alerts(
    rules: &Rules<'_>,
    rights: &Rights,
    chosen: &AlertMailsChosen,
) -> Result<Option<Event>, Refused> {
    let user = visible_user(rules, rights, chosen.user.id)?;
    let is_wanted = chosen.is_wanted;
    if !rights.is_user_with_all_customers(user) {
        rights.require_authority_over(rules.accounts, user, Privilege::UserEdit)?;
    }
    let advice = "mails about alerts need the privilege vps.read, and for the provider's users host.read for all customers";
    forbid_unless(!is_wanted || may_get_alerts(rules.accounts, user), advice)?;
    let is_new = rules.mail.alert_choices.get(&user.id) != Some(&is_wanted);
    Ok(is_new.then(|| {
        AlertMailsChosen {
            user: user.person(),
            is_wanted,
        }
        .into()
    }))
}

/// Refuses another subscriber if the provider, or one of the user's customers, has reached its
/// limit.
fn check_subscriber_limit(rules: &Rules<'_>, user: &User) -> Result<(), Refused> {
    use super::customers::MAX_SUBSCRIBERS as MAX_OF_CUSTOMER;
    let customers = rate_limited_customers(&user.profile.customers);
    if let Some(full_customer) = customers.iter().find(|name| {
        rules
            .mail
            .subscriptions
            .count_other_subscribers(name, user.id)
            >= MAX_OF_CUSTOMER
    }) {
        let detail = format!(
            "{MAX_OF_CUSTOMER} users of {full_customer} get notifications, which is the limit"
        );
        return Err(Refused::conflict("list_full", detail));
    }
    let chosen = rules
        .mail
        .choices
        .iter()
        .filter(|(id, choice)| **id != user.id && **choice != MailChoice::default());
    let others = chosen.filter_map(|(id, _)| rules.accounts.user(*id));
    let of_provider =
        others.filter(|other| rate_limited_customers(&other.profile.customers).is_empty());
    if customers.is_empty() && of_provider.count() >= MAX_SUBSCRIBERS {
        return Err(Refused::Full(
            "users who get notifications",
            MAX_SUBSCRIBERS,
        ));
    }
    Ok(())
}

fn request_login_mail(
    rules: &Rules<'_>,
    rights: &Rights,
    ordered: LoginMailOrdered,
) -> Result<Event, Refused> {
    let user = visible_user(rules, rights, ordered.user.id)?;
    rights.require_authority_over(rules.accounts, user, Privilege::UserEdit)?;
    if rules.mail.server.is_none() {
        return Err(Refused::NoMailServer);
    }
    if !user.is_active() {
        return Err(Refused::Suspended(user.profile.email.clone()));
    }
    Ok(LoginMailOrdered {
        user: user.person(),
        ..ordered
    }
    .into())
}

/// Queues a message that no event causes, such as a summary. The leader checks that it is due, and
/// chooses its addressees.
fn queue_if_due(rules: &Rules<'_>, topic: Topic, now: Timestamp) -> Option<Event> {
    let mail = rules.mail;
    let to = match &topic {
        Topic::Summary { day } => (mail.summary_due(now) == Some(Day(*day))).then(|| {
            Addressees::Mail(
                rules
                    .recipients
                    .addresses_for(|choice| choice.daily_summary),
            )
        }),
        Topic::TokenEnds { token, .. } => {
            let token = rules.accounts.token(*token)?;
            let owner = rules.accounts.user(token.user)?.profile.email.clone();
            (mail.warning_due(token, now).as_ref() == Some(&topic))
                .then(|| Addressees::Mail(vec![owner]))
        }
        Topic::ReplicationFailed { .. } | Topic::ReplicationRecovered { .. } => mail
            .is_notifying()
            .then(|| Addressees::Mail(mail.notifications.recipients.clone())),
        Topic::FirewallFailing { host, enforced, .. } => {
            let is_wanted = rules.has_webhook && rules.hosts.state(*host).is_some();
            (is_wanted && mail.is_new_failure(*host, *enforced)).then_some(Addressees::Webhook)
        }
        Topic::CustomerSummary { .. } => mail.addressees_of_summary(rules.accounts, &topic, now),
        Topic::StaleDevices { .. } => mail.addressees_of_stale_devices(rules.accounts, &topic, now),
        Topic::Attack { .. }
        | Topic::CustomerAttack { .. }
        | Topic::TokenCreated { .. }
        | Topic::Login { .. }
        | Topic::Security { .. }
        | Topic::Abuse { .. }
        | Topic::Alerts { .. }
        | Topic::CustomerAlerts { .. }
        | Topic::Incident { .. } => None,
    };
    Some(
        MessagesQueued {
            topics: vec![topic],
            to: to?,
        }
        .into(),
    )
}
