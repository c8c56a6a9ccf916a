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
    fn set_state(&mut self, state: TrunkState, since: Timestamp) {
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
        let healthy = self
            .held
            .iter()
            .filter(|(_, trunk)| trunk.fault().is_none());
        let evicted = healthy
            .min_by_key(|(_, trunk)| (trunk.refusal.is_some(), trunk.asked_at))
            .map(|(id, _)| *id);
        evicted.is_some_and(|evicted| self.held.remove(&evicted).is_some())
    }

    pub(super) fn step(&mut self, id: Id, step: TrunkStep, now: Timestamp) {
        match step {
            TrunkStep::Asked { registrar, account } => {
                if !self.make_room(id) {
                    return;
                }
                let trunk = self.held.entry(id).or_insert(Held {
                    registrar,
                    account: account.clone(),
                    state: None,
                    waits_since: None,
                    refusal: None,
                    asked_at: now,
                    lasts: Duration::ZERO,
                    until: now,
                });
                trunk.waits_since.get_or_insert(now);
                trunk.asked_at = now;
                trunk.account = account;
                self.withdrawn.remove(&id);
            }
            TrunkStep::Refused { status } => {
                let Some(trunk) = self.held.get_mut(&id) else {
                    return;
                };
                trunk.waits_since = None;
                trunk.refusal = Some((status, trunk.refusal.map_or(now, |(_, first)| first)));
            }
            TrunkStep::Accepted { seconds } => {
                let Some(trunk) = self.held.get_mut(&id) else {
                    return;
                };
                trunk.set_state(TrunkState::Registered, now);
                trunk.lasts = Duration::from_secs(seconds.into());
                trunk.until = now.after(trunk.lasts);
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
        for trunk in self.held.values_mut() {
            match (trunk.waits_since, trunk.refusal) {
                (Some(since), _) if now.since(since) >= RESPONSE_TIMEOUT => {
                    trunk.set_state(TrunkState::Unanswered, since)
                }
                (None, Some((status, since))) if now.since(since) >= GRACE => {
                    trunk.set_state(TrunkState::Refused(status), since);
                }
                (None, None)
                    if trunk.is_registered() && now.since(trunk.until) >= RENEWED_WITHIN =>
                {
                    trunk.set_state(TrunkState::Expired, trunk.until);
                }
                _ => {}
            }
        }
    }

    /// Handles a gap in the capture. Open attempts have no known outcome, and a registration may
    /// just have been renewed.
    pub(super) fn bridge_gap(&mut self, now: Timestamp) {
        for trunk in self.held.values_mut() {
            trunk.waits_since = None;
            trunk.refusal = None;
            trunk.until = trunk.until.max(now.after(trunk.lasts));
        }
    }

    /// Handles a restart, after which the attempts of the former run get no response. The start is
    /// noticed late, so an attempt just before it may belong to the new run.
    pub(super) fn restarted(&mut self, now: Timestamp) {
        for trunk in self
            .held
            .values_mut()
            .filter(|trunk| now.since(trunk.asked_at) > GRACE)
        {
            trunk.waits_since = None;
        }
    }

    /// Gives a system that is not running time to register once it has started.
    pub(super) fn postpone_expiry(&mut self, now: Timestamp) {
        for trunk in self.held.values_mut() {
            trunk.until = trunk.until.max(now.after(STARTS_WITHIN));
        }
    }

    pub(super) fn dismiss(&mut self, at: Timestamp) {
        let is_new =
            |trunk: &Held| at < trunk.asked_at || trunk.state.is_some_and(|(_, since)| at < since);
        self.held
            .retain(|_, trunk| trunk.fault().is_none() || is_new(trunk));
    }

    /// Takes over the trunks of a former host that have had no outcome here.
    pub(super) fn merge(&mut self, former: Self) {
        for (id, former_trunk) in former.held {
            if let Some(trunk) = self.held.get_mut(&id) {
                if trunk.state.is_none() {
                    trunk.state = former_trunk.state;
                    trunk.lasts = former_trunk.lasts;
                    trunk.until = former_trunk.until;
                }
            } else if !self.withdrawn.contains(&id) && self.make_room(id) {
                self.held.insert(id, former_trunk);
            }
        }
        let free_slots = MAX_TRUNKS.saturating_sub(self.withdrawn.len());
        self.withdrawn
            .extend(former.withdrawn.into_iter().take(free_slots));
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Trunk> {
        self.held.values().filter_map(|trunk| {
            let (state, since) = trunk.state?;
            let tried_at =
                (trunk.waits_since.is_none() && trunk.refusal.is_none()).then_some(trunk.asked_at);
            Some(Trunk {
                registrar: trunk.registrar.clone(),
                account: trunk.account.clone(),
                state,
                since,
                tried_at,
            })
        })
    }

    pub(super) fn outcome(&self) -> Outcome<Vec<CarrierFailure>> {
        let failure = |trunk: &Held| {
            Some(CarrierFailure {
                carrier: trunk.registrar.clone(),
                how: trunk.fault()?,
            })
        };
        let mut failures = Vec::from_iter(self.held.values().filter_map(failure));
        failures.sort_by(|one, other| one.carrier.cmp(&other.carrier));
        let works = !self.withdrawn.is_empty() || self.held.values().any(Held::is_registered);
        super::outcome_from((!failures.is_empty()).then_some(failures), works)
    }
}
