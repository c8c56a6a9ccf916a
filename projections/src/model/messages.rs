//! The mails and webhook messages that a decision causes. Causes come from all subjects, so they
//! are chosen here, and [`crate::mail`] holds the outbox. A message is queued in the same log entry
//! as its cause, so a crash cannot keep one and lose the other.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{
    Abuse, AccountEvent, Addressees, AttackEvent, BlockReason, DenyReason, DenylistEvent, Event,
    Factor, MailEvent, MessagesQueued, NoteKind, Person, Topic,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::command::{Command, CommandBody};
use super::state::Model;
use crate::access::Rights;
use crate::cluster::Times;
use crate::common::Rejection;
use crate::mail::{RATE_LIMITS, REPEAT_AFTER, Rules, decide};
use crate::protection::incidents::IncidentKind::{HostActive, HostInactive};
use crate::protection::incidents::{incident, is_account_fraud, is_unblocked_guessing};
use crate::protection::precedence::Verdict;

/// Appends the messages that a decision causes.
pub(super) fn queue_messages(
    model: &Model,
    command: &CommandBody,
    events: &mut Vec<Event>,
    at: Timestamp,
) {
    let mail = &model.mail;
    let mut queued = Vec::new();
    if !model.settings.webhook.is_empty() {
        // The alert about a host also names its servers, and can be silenced.
        let is_alert = |kind| matches!(kind, HostInactive | HostActive);
        let is_incident =
            |event| incident(event, &|_| String::new()).is_some_and(|found| !is_alert(found.kind));
        let incidents = (0..).zip(&*events).filter(|(_, event)| is_incident(event));
        let topics = incidents
            .map(|(ordinal, _)| Topic::Incident { ordinal })
            .collect();
        queued.push(MessagesQueued {
            topics,
            to: Addressees::Webhook,
        });
    }
    if mail.is_notifying() && matches!(command, CommandBody::Observe(_)) {
        queued.extend(
            match events
                .first()
                .and_then(|first| abuse_shown_by(model, first, at))
            {
                Some((kind, system)) => abuse_mail(model, kind, system, at),
                None if mail.notifications.each_attack => attack_mails(model, events, at),
                None => None,
            },
        );
        queued.extend(
            mail.notifications
                .each_attack
                .then(|| attack_mail(model, events, at))
                .flatten(),
        );
    }
    if mail.server.is_some()
        && let Some((topic, addresses)) = events
            .first()
            .and_then(|first| account_mail(model, command, first))
    {
        queued.push(MessagesQueued {
            topics: vec![topic],
            to: Addressees::Mail(addresses),
        });
    }
    events.extend(
        queued
            .into_iter()
            .filter(|queued| !queued.topics.is_empty())
            .map(Event::from),
    );
}

/// Decides a command about mail, alerts or the outbox.
pub(super) fn decide_mail(
    model: &Model,
    command: &Command,
    rights: Rights,
    requested: MailEvent,
    now: Times,
) -> Result<Vec<Event>, Rejection> {
    let rules = Rules {
        mail: &model.mail,
        accounts: &model.accounts,
        hosts: &model.hosts,
        recipients: model.recipients(),
        has_webhook: !model.settings.webhook.is_empty(),
        stays_down: &|id| stays_down(model, id),
        caller: &command.by,
        origin: command.origin.host,
    };
    decide(&rules, rights, requested, now)
}

/// Whether a server is down, and no failover will bring it back.
fn stays_down(model: &Model, id: ServerId) -> bool {
    let failover = model.compute.failover();
    let Some(server) = failover.inventory().server(id) else {
        return false;
    };
    let now = model.last_accepted_at();
    server.is_on
        && failover.servers().outages().open_of(id).is_some()
        && failover.takeover_of(server).is_none()
        && !matches!(failover.failover_decision(server, now), Some(Ok(_)))
}

/// The kind of abuse that an event shows, and the address of the abused telephone system.
fn abuse_shown_by(model: &Model, event: &Event, at: Timestamp) -> Option<(Abuse, IpAddr)> {
    let Event::Attack(event) = event else {
        return None;
    };
    let is_exempt = |source| {
        matches!(
            model.verdict(source, at),
            Verdict::Allowed { .. } | Verdict::NeverBlocked(_)
        )
    };
    match event {
        AttackEvent::Noted(noted) if noted.kind == NoteKind::TooManyPhones => {
            Some((Abuse::TooManyPhones, noted.victim))
        }
        AttackEvent::Noted(noted) => {
            is_account_fraud(noted).then_some((Abuse::AccountFraud, noted.victim))
        }
        // This mail is about the attacking server, and is limited for that server.
        AttackEvent::Observed(attack)
            if model
                .compute
                .networks()
                .is_outgoing_attack(attack.source, attack.victim) =>
        {
            model
                .compute
                .networks()
                .is_break_in(attack)
                .then_some((Abuse::Guessing, attack.source))
        }
        AttackEvent::Observed(attack) => (is_unblocked_guessing(attack.rule, attack.sanction)
            // The leader does not know a host's local exemptions. It recognises an attack by such
            // an exempt source by the account, which then has the form `user@host`.
            && !attack.account.as_bytes().contains(&b'@')
            && !is_exempt(attack.source))
        .then_some((Abuse::Guessing, attack.victim)),
        AttackEvent::AuthFailuresCounted(_)
        | AttackEvent::KnownSourcesSeen(_)
        | AttackEvent::PhonesSpared(_) => None,
    }
}

/// Queues the mail about abuse.
fn abuse_mail(model: &Model, kind: Abuse, system: IpAddr, at: Timestamp) -> Option<MessagesQueued> {
    if !model.mail.may_mail_abuse(kind, system, at) {
        return None;
    }
    let topics = vec![Topic::Abuse {
        ordinal: 0,
        kind,
        system,
    }];
    // In a cluster with defaults, the addresses that get alerts are notified too.
    let others = model
        .compute
        .copies()
        .defaults()
        .map(|_| model.recipients().alert_addresses());
    let mut addresses = BTreeSet::from_iter(others.into_iter().flatten());
    if let Some(Addressees::Mail(listed)) = model.mail.administrators(&model.accounts) {
        addresses.extend(listed);
    }
    (!addresses.is_empty()).then(|| MessagesQueued {
        topics,
        to: Addressees::Mail(Vec::from_iter(addresses)),
    })
}

/// One mail for each new block, or else one for the attack, within the rate limits.
fn attack_mails(model: &Model, events: &[Event], at: Timestamp) -> Option<MessagesQueued> {
    let mails_left = Some(model.mail.attack_mails_left(at)).filter(|mails_left| *mails_left > 0)?;
    // If a source is already blocked, a mail about it was due when that block began.
    let is_already_blocked = |source| {
        matches!(
            model.verdict(source, at),
            Verdict::Blocked { .. } | Verdict::Denied { .. }
        )
    };
    let mut causes: Vec<(u16, IpAddr)> = (0..)
        .zip(events)
        .filter_map(|(ordinal, event)| Some((ordinal, blocked_attacker(event)?)))
        .collect();
    if let (Some(Event::Attack(AttackEvent::Observed(attack))), []) =
        (events.first(), causes.as_slice())
    {
        // The source is erasable attack data and must not be in the queued event, so attacks
        // without a block are grouped by their victim.
        let is_worth_a_mail =
            !model.verdict(attack.source, at).drops() && !model.mail.was_mailed(attack.source, at);
        if is_worth_a_mail {
            causes.push((0, attack.victim));
        }
    }
    causes.retain(|(_, group)| !is_already_blocked(*group) && !model.mail.was_mailed(*group, at));
    let topics: Vec<Topic> = (1..=mails_left)
        .zip(causes)
        .map(|(count, (ordinal, group))| Topic::Attack {
            ordinal,
            group,
            is_last: count == mails_left,
        })
        .collect();
    let addresses = (!topics.is_empty()).then(|| {
        model
            .recipients()
            .addresses_for(|choice| choice.each_attack)
    })?;
    (!addresses.is_empty()).then_some(MessagesQueued {
        topics,
        to: Addressees::Mail(addresses),
    })
}

pub(super) fn blocked_attacker(event: &Event) -> Option<IpAddr> {
    let Event::Denylist(event) = event else {
        return None;
    };
    match event {
        DenylistEvent::AddressBlocked(blocked) => {
            matches!(blocked.reason, BlockReason::Attack { .. }).then_some(blocked.source)
        }
        DenylistEvent::AddressDenied(denied) => {
            matches!(denied.reason, DenyReason::Threshold { .. }).then(|| denied.network.addr())
        }
        DenylistEvent::AddressReleased(_)
        | DenylistEvent::AddressAllowed(_)
        | DenylistEvent::AddressDelisted(_) => None,
    }
}

/// The mail about a user's own account. No setting turns these off, since an attacker who has taken
/// over the account would do that first.
fn account_mail(
    model: &Model,
    command: &CommandBody,
    first_event: &Event,
) -> Option<(Topic, Vec<String>)> {
    let to = |user: &Person| vec![user.email.clone()];
    if let Event::Mail(event) = first_event
        && let MailEvent::LoginOrdered(ordered) = &**event
    {
        let key = ordered.link.as_ref().map(|link| link.key);
        return Some((Topic::Login { ordinal: 0, key }, to(&ordered.user)));
    }
    let (Event::Account(event), CommandBody::Account(command)) = (first_event, command) else {
        return None;
    };
    let had_password = |user: &Person| {
        model
            .accounts
            .user(user.id)
            .is_some_and(|user| user.password.is_some())
    };
    let addresses = match (&**event, &**command) {
        (AccountEvent::ApiTokenCreated(created), _) => {
            return Some((Topic::TokenCreated { ordinal: 0 }, to(&created.user)));
        }
        (AccountEvent::PasswordSet(set), _) if had_password(&set.user) => to(&set.user),
        (AccountEvent::PasswordLinkIssued(issued), _) if had_password(&issued.user) => {
            to(&issued.user)
        }
        (AccountEvent::TotpEnrolled(enrolled), _) => to(&enrolled.user),
        (AccountEvent::TotpRemoved(removed), _) => to(&removed.user),
        (AccountEvent::UserSignedIn(signed), _)
            if matches!(signed.factor, Factor::RecoveryCode(_)) =>
        {
            to(&signed.user)
        }
        (AccountEvent::ApiTokensRevoked(revoked), AccountEvent::ApiTokensRevoked(request))
            if request.tokens.is_empty() =>
        {
            to(&revoked.user)
        }
        (AccountEvent::UserChanged(changed), _)
            if changed.before.differs_in_access(&changed.after) =>
        {
            BTreeSet::from([changed.before.email.clone(), changed.after.email.clone()])
                .into_iter()
                .collect()
        }
        _ => return None,
    };
    Some((Topic::Security { ordinal: 0 }, addresses))
}

/// The mail to the customer whose system an attack has hit.
pub(crate) fn attack_mail(
    model: &Model,
    events: &[Event],
    at: Timestamp,
) -> Option<MessagesQueued> {
    let Some(Event::Attack(AttackEvent::Observed(attack))) = events.first() else {
        return None;
    };
    let mail = &model.mail;
    if !mail.has_subscriptions() {
        return None;
    }
    let customer = model.owners().of(attack.victim)?;
    let mailed = mail.attacks_mailed_to(customer)?;
    let is_reblocked = events
        .iter()
        .any(|event| event.kind() == log_format::event::Kind::UnblockEnded);
    // The source of an attack without a block is erasable, and must not be in the queued event.
    let is_blocked = is_reblocked || events.iter().any(|event| blocked_attacker(event).is_some());
    let group = if is_blocked {
        attack.source
    } else {
        attack.victim
    };
    let within = |window: Duration| {
        mailed
            .iter()
            .filter(move |(mailed_at, _)| at.since(*mailed_at) < window)
    };
    let is_worth_a_mail = is_reblocked
        || (!model.verdict(attack.source, at).drops()
            && within(REPEAT_AFTER).all(|(_, mailed)| *mailed != group));
    if !is_worth_a_mail
        || RATE_LIMITS
            .iter()
            .any(|(max_mails, window)| *max_mails <= within(*window).count())
    {
        return None;
    }
    let to = mail.subscribers(&model.accounts, customer, |choice| choice.each_attack, at)?;
    Some(MessagesQueued {
        topics: vec![Topic::CustomerAttack {
            customer: customer.to_owned(),
            group,
        }],
        to,
    })
}
