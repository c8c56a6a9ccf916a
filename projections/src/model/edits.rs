//! Optimistic concurrency: records when each resource was last changed, so that an edit based on a
//! stale read undoes no other edit.
//!
//! A caller names the entry at which it read. The leader refuses the command if its events are
//! about a resource that another request has changed since. So no command needs a rule of its own.

use std::collections::BTreeMap;

use log_format::envelope::Envelope;
use log_format::event::{AccountEvent, Event, EventSubject, Feature, HttpRequest, Kind, Text};
use log_format::ids::{Level, LogIndex};
use serde::{Deserialize, Serialize};

use crate::access::Caller;
use crate::audit::main_target;
use crate::common::Refused;

/// The maximum number of resources whose last change is kept. A read from before the evicted
/// changes counts as stale.
const MAX_EDITED: usize = 16_384;

/// Actions that change nothing that a caller could have read and would write back.
const NO_EDITS: [Kind; 16] = [
    Kind::ChangeRequested,
    Kind::RequestNoted,
    Kind::SignedIn,
    Kind::UserSignedIn,
    Kind::TotpFailed,
    Kind::SessionsEnded,
    Kind::ApiTokenCreated,
    Kind::ApiTokensRevoked,
    Kind::LoginMailOrdered,
    Kind::ServerEntered,
    Kind::CallsRead,
    Kind::AddressBlocked,
    Kind::AddressReleased,
    Kind::LeftoversNoted,
    Kind::RunClaimed,
    Kind::BatchOrdered,
];

/// The last change of each resource, with the id of its request.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Edits {
    last: BTreeMap<String, (LogIndex, Text)>,
    forgotten_upto: LogIndex,
}

/// The resource that an event changes. A list of addresses counts as one resource.
fn edited_resource(event: &Event, level: Level) -> Option<String> {
    if NO_EDITS.contains(&event.kind()) {
        return None;
    }
    // Saved states hold this key, and each version must fold them to the same bytes.
    let is_fence_or_route = matches!(
        event.kind(),
        Kind::NetworkFenceSet | Kind::NetworkRoutingSet
    );
    if is_fence_or_route && !Feature::EditsByNetwork.is_enabled_at(level) {
        return Some(format!("settings {}", event.kind().name()));
    }
    let target = main_target(event)?;
    let resource_of_kind = |kind: &str| Some(format!("{kind} {}", target.name));
    match (event.subjects().first(), target.kind) {
        (_, "address") if matches!(event, Event::Denylist(_)) => Some("lists".to_owned()),
        (Some(EventSubject::Address(_)), _) => event
            .named_customers()
            .next()
            .map(|customer| format!("lists {customer}")),
        (_, kind @ ("network" | "role" | "schedule")) => resource_of_kind(kind),
        (Some(EventSubject::Server(id, _)), _) => Some(format!("server {id}")),
        (Some(EventSubject::User(id, _)), _) => Some(format!("user {id}")),
        (Some(EventSubject::Customer(name)), _) => Some(format!("customer {name}")),
        (_, "task") => None,
        (_, kind) => resource_of_kind(kind),
    }
}

fn request_of(envelope: &Envelope) -> Option<&HttpRequest> {
    envelope.events.iter().rev().find_map(|recorded| {
        let Event::Account(event) = &recorded.event else {
            return None;
        };
        if let AccountEvent::CallerIdentified(caller) = &**event {
            caller.request.as_deref()
        } else {
            None
        }
    })
}

impl Edits {
    pub(crate) fn evolve(&mut self, index: LogIndex, envelope: &Envelope, level: Level) {
        let events = || envelope.events.iter().map(|recorded| &recorded.event);
        if let Some(request) = request_of(envelope) {
            let edited = events().filter_map(|event| edited_resource(event, level));
            self.last.extend(
                edited.map(|edited_resource| (edited_resource, (index, request.id.clone()))),
            );
        }
        for removal in
            events().filter(|event| matches!(event.kind(), Kind::ServerRemoved | Kind::UserRemoved))
        {
            edited_resource(removal, level)
                .and_then(|edited_resource| self.last.remove(&edited_resource));
        }
        if self.last.len() > MAX_EDITED {
            let mut entries = Vec::from_iter(self.last.values().map(|(at, _)| *at));
            let middle = *entries.select_nth_unstable(MAX_EDITED / 2).1;
            self.last.retain(|_, (at, _)| middle < *at);
            self.forgotten_upto = middle;
        }
    }

    /// Refuses events about something that has changed since the caller read it.
    pub(super) fn refuse_stale_edit(
        &self,
        by: &Caller,
        events: &[Event],
        level: Level,
    ) -> Result<(), Refused> {
        let Some(read_at) = by.read_at else {
            return Ok(());
        };
        // One request may need several commands, and must not conflict with itself.
        let is_same_request =
            |id: &Text| by.request.as_ref().is_some_and(|request| request.id == *id);
        let is_changed = |edited_resource: String| {
            self.last
                .get(&edited_resource)
                .map_or(read_at < self.forgotten_upto, |(at, id)| {
                    read_at < *at && !is_same_request(id)
                })
        };
        let mut edited = events
            .iter()
            .filter_map(|event| edited_resource(event, level));
        if edited.any(is_changed) {
            let advice = "another request has changed this since you read it; read it again, and repeat your change";
            return Err(Refused::conflict("version_conflict", advice.to_owned()));
        }
        Ok(())
    }
}
