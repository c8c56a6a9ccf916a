//! The registrations of one system at its carriers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::event::Text;
use log_format::outcomes::{CarrierFailure, CarrierFault, Outcome};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::activity::TrunkStep;
use super::ids::Id;
use super::{Trunk, TrunkState};

/// The maximum number of trunks of one system. A new one replaces one that is not failing.
const MAX_TRUNKS: usize = 64;
/// How long a refusal waits for the success that follows a challenge or a 423.
const GRACE: Duration = Duration::from_secs(5);
/// How long a REGISTER waits for a final response. A system gives up after 32 seconds.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long after its end a registration may still be renewed.
const RENEWED_WITHIN: Duration = Duration::from_secs(10);
/// How long after its first message a system has tried all its trunks.
const STARTS_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Held {
    registrar: Text,
    account: Text,
    /// The state and when it began; `None` until the first attempt has an outcome.
    state: Option<(TrunkState, Timestamp)>,
    /// The first of the requests that have no response yet.
    waits_since: Option<Timestamp>,
    /// The last status and the first time of refusals that may still be followed by success.
    refusal: Option<(u16, Timestamp)>,
    asked_at: Timestamp,
    /// The length and the end of the trunk's last registration.
    lasts: Duration,
    until: Timestamp,
}

impl Held {
    fn enter(&mut self, state: TrunkState, since: Timestamp) {
        self.waits_since = None;
        self.refusal = None;
        if self.state.is_none_or(|(before, _)| before != state) {
            self.state = Some((state, since));
        }
    }

    fn fault(&self) -> Option<CarrierFault> {
        match self.state?.0 {
            TrunkState::Registered => None,
            TrunkState::Refused(status) => Some(CarrierFault::Refuses(status)),
            TrunkState::Unanswered => Some(CarrierFault::Silent),
            TrunkState::Expired => Some(CarrierFault::Expired),
        }
    }

    const fn is_registered(&self) -> bool {
        matches!(self.state, Some((TrunkState::Registered, _)))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Trunks {
    held: BTreeMap<Id, Held>,
    /// The trunks that have unregistered, at most [`MAX_TRUNKS`].
    withdrawn: BTreeSet<Id>,
}

impl Trunks {
    pub(super) fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Frees a slot for this trunk. Returns false if all slots are taken by failing trunks.
    fn make_room(&mut self, id: Id) -> bool {
        if self.held.len() < MAX_TRUNKS || self.held.contains_key(&id) {
            return true;
        }
        let sound = self.held.iter().filter(|(_, held)| held.fault().is_none());
        let spare = sound
            .min_by_key(|(_, held)| (held.refusal.is_some(), held.asked_at))
            .map(|(id, _)| *id);
        spare.is_some_and(|spare| self.held.remove(&spare).is_some())
    }

    pub(super) fn step(&mut self, id: Id, step: TrunkStep, now: Timestamp) {
        match step {
            TrunkStep::Asked { registrar, account } => {
                if !self.make_room(id) {
                    return;
                }
                let held = self.held.entry(id).or_insert(Held {
                    registrar,
                    account: account.clone(),
                    state: None,
                    waits_since: None,
                    refusal: None,
                    asked_at: now,
                    lasts: Duration::ZERO,
                    until: now,
                });
                held.waits_since.get_or_insert(now);
                held.asked_at = now;
                held.account = account;
                self.withdrawn.remove(&id);
            }
            TrunkStep::Refused { status } => {
                let Some(held) = self.held.get_mut(&id) else {
                    return;
                };
                held.waits_since = None;
                held.refusal = Some((status, held.refusal.map_or(now, |(_, first)| first)));
            }
            TrunkStep::Accepted { seconds } => {
                let Some(held) = self.held.get_mut(&id) else {
                    return;
                };
                held.enter(TrunkState::Registered, now);
                held.lasts = Duration::from_secs(seconds.into());
                held.until = now.after(held.lasts);
            }
            TrunkStep::Withdrawn => {
                self.held.remove(&id);
                if self.withdrawn.len() >= MAX_TRUNKS {
                    self.withdrawn.pop_first();
                }
                self.withdrawn.insert(id);
            }
        }
    }

    /// Evaluates the attempts that have timed out. Call it only when all facts up to `now` have
    /// arrived.
    pub(super) fn settle(&mut self, now: Timestamp) {
        for held in self.held.values_mut() {
            match (held.waits_since, held.refusal) {
                (Some(since), _) if now.since(since) >= RESPONSE_TIMEOUT => {
                    held.enter(TrunkState::Unanswered, since)
                }
                (None, Some((status, since))) if now.since(since) >= GRACE => {
                    held.enter(TrunkState::Refused(status), since);
                }
                (None, None) if held.is_registered() && now.since(held.until) >= RENEWED_WITHIN => {
                    held.enter(TrunkState::Expired, held.until);
                }
                _ => {}
            }
        }
    }

    /// Handles a gap in the capture. Open attempts have no known outcome, and a registration may
    /// just have been renewed.
    pub(super) fn bridge_gap(&mut self, now: Timestamp) {
        for held in self.held.values_mut() {
            held.waits_since = None;
            held.refusal = None;
            held.until = held.until.max(now.after(held.lasts));
        }
    }

    /// Handles a restart, after which the attempts of the former run get no response. The start is
    /// noticed late, so an attempt just before it may belong to the new run.
    pub(super) fn restarted(&mut self, now: Timestamp) {
        for held in self
            .held
            .values_mut()
            .filter(|held| now.since(held.asked_at) > GRACE)
        {
            held.waits_since = None;
        }
    }

    /// Gives a system that is not running time to register once it has started.
    pub(super) fn postpone(&mut self, now: Timestamp) {
        for held in self.held.values_mut() {
            held.until = held.until.max(now.after(STARTS_WITHIN));
        }
    }

    pub(super) fn dismiss(&mut self, at: Timestamp) {
        let is_new =
            |held: &Held| at < held.asked_at || held.state.is_some_and(|(_, since)| at < since);
        self.held
            .retain(|_, held| held.fault().is_none() || is_new(held));
    }

    /// Takes over the trunks of a former host that have had no outcome here.
    pub(super) fn merge(&mut self, former: Self) {
        for (id, held) in former.held {
            if let Some(rules) = self.held.get_mut(&id) {
                if rules.state.is_none() {
                    rules.state = held.state;
                    rules.lasts = held.lasts;
                    rules.until = held.until;
                }
            } else if !self.withdrawn.contains(&id) && self.make_room(id) {
                self.held.insert(id, held);
            }
        }
        let room = MAX_TRUNKS.saturating_sub(self.withdrawn.len());
        self.withdrawn
            .extend(former.withdrawn.into_iter().take(room));
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Trunk> {
        self.held.values().filter_map(|held| {
            let (state, since) = held.state?;
            let tried_at =
                (held.waits_since.is_none() && held.refusal.is_none()).then_some(held.asked_at);
            Some(Trunk {
                registrar: held.registrar.clone(),
                account: held.account.clone(),
                state,
                since,
                tried_at,
            })
        })
    }

    pub(super) fn outcome(&self) -> Outcome<Vec<CarrierFailure>> {
        let failure = |held: &Held| {
            Some(CarrierFailure {
                carrier: held.registrar.clone(),
                how: held.fault()?,
            })
        };
        let mut failures = Vec::from_iter(self.held.values().filter_map(failure));
        failures.sort_by(|one, other| one.carrier.cmp(&other.carrier));
        let works = !self.withdrawn.is_empty() || self.held.values().any(Held::is_registered);
        super::outcome((!failures.is_empty()).then_some(failures), works)
    }
}
