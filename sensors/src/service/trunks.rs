//! The registrations of one system at its carriers.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::Text;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::activity::TrunkStep;
use super::ids::Id;
use super::{Trunk, TrunkState};

/// The most trunks of one system. Further ones are not followed.
const MAX_TRUNKS: usize = 64;
/// How long a refusal waits for the success that follows a challenge or a 423.
const GRACE: Duration = Duration::from_secs(5);
/// How long a REGISTER waits for a final response. A system gives up after 32 seconds.
const PATIENCE: Duration = Duration::from_secs(20);
/// How long a failing trunk is remembered after its last attempt. Systems give up after a 403.
const FAILING_LASTS: Duration = Duration::from_secs(24 * 3_600);
/// How long a trunk is remembered after a restart of its system, unless it is tried again.
const AFTER_RESTART: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Held {
    registrar: Text,
    /// With its beginning; `None` until the first attempt has an outcome.
    state: Option<(TrunkState, Timestamp)>,
    /// The first of the requests that have no response yet.
    waits_since: Option<Timestamp>,
    /// The last status and the first time of refusals that may still be followed by success.
    refusal: Option<(u16, Timestamp)>,
    asked_at: Timestamp,
    forget_at: Timestamp,
}

impl Held {
    fn enter(&mut self, state: TrunkState, since: Timestamp) {
        (self.waits_since, self.refusal) = (None, None);
        if self.state.is_none_or(|(before, _)| before != state) {
            self.state = Some((state, since));
        }
    }

    fn is_failing(&self) -> bool {
        self.state.is_some_and(|(state, _)| state != TrunkState::Registered)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Trunks(BTreeMap<Id, Held>);

impl Trunks {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn step(&mut self, id: Id, step: TrunkStep, now: Timestamp) {
        match step {
            TrunkStep::Asked { registrar } if self.0.len() < MAX_TRUNKS || self.0.contains_key(&id) => {
                let new = Held {
                    registrar,
                    state: None,
                    waits_since: None,
                    refusal: None,
                    asked_at: now,
                    forget_at: now,
                };
                let held = self.0.entry(id).or_insert(new);
                held.waits_since.get_or_insert(now);
                (held.asked_at, held.forget_at) = (now, now.after(FAILING_LASTS));
            }
            TrunkStep::Asked { .. } => {}
            TrunkStep::Refused { status } => {
                let Some(held) = self.0.get_mut(&id) else { return };
                held.waits_since = None;
                held.refusal = Some((status, held.refusal.map_or(now, |(_, first)| first)));
            }
            TrunkStep::Accepted { seconds } => {
                let Some(held) = self.0.get_mut(&id) else { return };
                let (is_new, registrar) = (held.state.is_none(), held.registrar.clone());
                held.enter(TrunkState::Registered, now);
                held.forget_at = now.after(Duration::from_secs(seconds.into()) + PATIENCE);
                if is_new {
                    // The account was corrected. One that is still tried comes back by itself.
                    self.0.retain(|_, other| other.registrar != registrar || !other.is_failing());
                }
            }
            TrunkStep::Withdrawn => drop(self.0.remove(&id)),
        }
    }

    /// Decides the attempts whose time is up. Call it only when all facts up to `now` are in.
    pub(super) fn settle(&mut self, now: Timestamp) {
        self.0.retain(|_, held| now < held.forget_at);
        for held in self.0.values_mut() {
            match (held.waits_since, held.refusal) {
                (Some(since), _) if PATIENCE <= now.since(since) => held.enter(TrunkState::Unanswered, since),
                (None, Some((status, since))) if GRACE <= now.since(since) => {
                    held.enter(TrunkState::Refused(status), since);
                }
                _ => {}
            }
        }
    }

    /// No sensor has watched for a while, so the outcome of open attempts is not known.
    pub(super) fn bridge(&mut self) {
        self.0.values_mut().for_each(|held| (held.waits_since, held.refusal) = (None, None));
    }

    /// A system that starts tries all trunks that it still has. The start is noticed late, so an
    /// attempt just before may be of the new run.
    pub(super) fn restarted(&mut self, now: Timestamp) {
        for held in self.0.values_mut().filter(|held| GRACE < now.since(held.asked_at)) {
            (held.waits_since, held.forget_at) = (None, held.forget_at.min(now.after(AFTER_RESTART)));
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Trunk> {
        self.0.values().filter_map(|held| {
            held.state.map(|(state, since)| Trunk { registrar: held.registrar.clone(), state, since })
        })
    }
}
