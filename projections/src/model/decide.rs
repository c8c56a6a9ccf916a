//! Decisions: commands become events or are refused. Only the leader decides; every host applies
//! the events.

#[cfg(test)]
mod tests;

use log_format::event::Event;
use log_format::ids::LogIndex;
use log_format::time::Timestamp;

use super::command::{Command, CommandBody};
use super::state::Model;
use crate::cluster::Times;
use crate::common::Rejection;
use crate::mail::rate_limit_account_mail;
use crate::protection::{Expiry, denylist, end_with_blocks};

/// The result of a command that was not refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// The events, in order, all or none. There may be none: the state already was as requested.
    Events(Vec<Event>),
    /// The command was applied before.
    AlreadyApplied {
        /// A log index at or after its effect.
        index: LogIndex,
    },
}

/// Decides on a command against the state of the log before it. Changes nothing.
///
/// `now` is the leader's clock. The events use [`Model::next_accepted_at`] of it, and so must the
/// entry's envelope.
pub fn decide(model: &Model, command: &Command, now: Timestamp) -> Result<Decision, Rejection> {
    decide_at(
        model,
        command,
        Times {
            log: now,
            clock: now,
        },
    )
}

/// [`decide`] with both the log's time and the clock, for a leader whose log may be ahead.
pub fn decide_at(model: &Model, command: &Command, now: Times) -> Result<Decision, Rejection> {
    if let Some(index) = model.dedupe.applied_at(command.id, &command.origin) {
        return Ok(Decision::AlreadyApplied { index });
    }
    let rights = super::rights::check_rights(model, command, now.clock)?;
    let now = Times {
        log: model.next_accepted_at(now.log),
        ..now
    };
    let mut events = command.decide(model, rights.as_ref(), now)?;
    model
        .edits
        .refuse_stale_edit(&command.by, &events, model.level())?;
    // Each part has had its consequences added already, since the next part builds on them.
    if !matches!(command.body, CommandBody::Together(_)) {
        add_consequences(model, &command.body, &mut events, now);
    }
    rate_limit_account_mail(
        &model.mail,
        &model.accounts,
        rights.as_ref(),
        &mut events,
        now.log,
    )?;
    if let Some(rights) = rights {
        super::rights::append_caller_events(model, command, &rights, &mut events);
    }
    Ok(Decision::Events(events))
}

/// Adds what follows from the events of any command: ended unblocks, and messages.
pub(super) fn add_consequences(
    model: &Model,
    body: &CommandBody,
    events: &mut Vec<Event>,
    now: Times,
) {
    end_with_blocks(&model.protection(), events);
    let is_absolute_date = |end| {
        matches!(body, CommandBody::ListNetworks { items, .. }
            if items.iter().any(|item| item.expiry == Expiry::At(end)))
    };
    model
        .log_time
        .adjust_end_times(events, is_absolute_date, now);
    super::messages::queue_messages(model, body, events, now.log);
}

/// Decides on an observation again, with other settings. An observation is never refused.
pub(crate) fn decide_again(model: &Model, observation: &Command, at: Timestamp) -> Vec<Event> {
    observation
        .decide(model, None, Times { log: at, clock: at })
        .unwrap_or_default()
}

/// The expiries that the leader would record now.
pub(crate) fn expired_events(model: &Model, at: Timestamp) -> Vec<Event> {
    let is_due = model.next_expiry().is_some_and(|end| end <= at);
    if is_due {
        denylist::expiry_events(&model.protection(), at)
    } else {
        Vec::new()
    }
}
