//! Decides several changes of one request as a whole.

use log_format::event::Event;
use log_format::ids::{CommandId, Salt};

use super::command::{Command, CommandBody, Part};
use super::rights;
use super::state::Model;
use crate::cluster::Times;
use crate::common::{Refused, Rejection};
use crate::protection::block_id;

/// The maximum number of parts. The largest request, for a new customer, has seven.
const MAX_PARTS: usize = 16;

/// The events of all parts, or the refusal of the first part that is refused.
pub(super) fn decide(
    model: &Model,
    command: &Command,
    parts: Vec<Part>,
    now: Times,
) -> Result<Vec<Event>, Rejection> {
    if parts.len() > MAX_PARTS {
        return Err(Rejection::TooMany {
            field: "parts",
            count: parts.len(),
            limit: MAX_PARTS,
        });
    }
    let mut draft = model.clone();
    let mut all_events = Vec::new();
    for (index, Part { member, body }) in (0_u16..).zip(parts) {
        // Rules derive the ids of new objects from the command's id, so each part needs its own id.
        let id = CommandId::new(block_id(command.id, index).get());
        let part = Command {
            id,
            body,
            ..command.clone()
        };
        let events = decide_part(&draft, &part, now).map_err(|why| why.for_member(member))?;
        let entry = command.envelope(events.clone(), model, now.log, &mut Salt::default);
        draft.evolve(model.applied().next(), &entry);
        all_events.extend(events);
    }
    Ok(all_events)
}

fn decide_part(draft: &Model, part: &Command, now: Times) -> Result<Vec<Event>, Rejection> {
    // The leader has further checks for other commands, such as those of hosts and chapters.
    let is_allowed = matches!(
        part.body,
        CommandBody::Account(_)
            | CommandBody::Mail(_)
            | CommandBody::Compute(_)
            | CommandBody::ChangeSettings { .. }
            | CommandBody::Feed(_)
            | CommandBody::SealUrl(_)
    );
    if !is_allowed {
        return Err(Refused::Forbidden(
            "this change cannot be made together with others".to_owned(),
        )
        .into());
    }
    let rights = rights::check_rights(draft, part, now.clock)?;
    let mut events = part.decide(draft, rights.as_ref(), now)?;
    super::decide::add_consequences(draft, &part.body, &mut events, now);
    Ok(events)
}
