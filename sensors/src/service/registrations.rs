//! Whether a system accepts the registrations of phones that have worked.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::outcomes::Outcome;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::ids::Id;

/// The maximum number of refused phones that are remembered, in each of two tables.
const MAX_REFUSED: usize = 1_024;
/// This many refusals without a success are a failure. Refusals with 5xx may all be for one phone;
/// others must be for different phones.
const MIN_REFUSALS: u32 = 3;
const MIN_REFUSED_PHONES: usize = 3;

/// An address of record, and the address of its phone.
type Registrant = (Id, IpAddr);

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Registrations {
    /// The phones that were refused since the last success, with the refusals that count.
    refused: BTreeMap<Registrant, u32>,
    /// The number of refusals in `refused` that had a 5xx status.
    faults: u32,
    /// Phones that were refused before another one succeeded. They have a problem of their own.
    apart: BTreeSet<Registrant>,
    refused_at: Timestamp,
    failure: Option<u16>,
    works: bool,
}

impl Registrations {
    /// Notes that a known phone was refused. `phones` counts the system's phones.
    pub(super) fn refused(
        &mut self,
        requester: Registrant,
        status: u16,
        phones: impl Fn() -> usize,
        now: Timestamp,
    ) {
        let is_new = !self.refused.contains_key(&requester);
        if self.apart.contains(&requester) || (is_new && self.refused.len() >= MAX_REFUSED) {
            return;
        }
        self.refused_at = now;
        let count = self.refused.entry(requester).or_default();
        // The first challenge may be for a used nonce.
        if is_new && matches!(status, 401 | 407) {
            return;
        }
        *count = count.saturating_add(1);
        self.faults = self
            .faults
            .saturating_add(matches!(status, 500..=599).into());
        if self.failure.is_some()
            || self.faults >= MIN_REFUSALS
            || self.are_many_phones_refused(phones)
        {
            self.failure = Some(status);
        }
    }

    fn are_many_phones_refused(&self, phones: impl Fn() -> usize) -> bool {
        let counts = || self.refused.values().copied().filter(|count| *count != 0);
        let refused = counts().count();
        let refusals = counts().fold(0, u32::saturating_add);
        refusals >= MIN_REFUSALS
            && (refused >= MIN_REFUSED_PHONES || (refused == 2 && phones() <= 2 * refused))
    }

    pub(super) fn record_success(&mut self, requester: Registrant) {
        let refused = std::mem::take(&mut self.refused)
            .into_iter()
            .filter(|(_, count)| *count != 0);
        for (other, _) in refused {
            if self.apart.len() >= MAX_REFUSED {
                self.apart.pop_first();
            }
            self.apart.insert(other);
        }
        self.apart.remove(&requester);
        self.faults = 0;
        self.failure = None;
        self.works = true;
    }

    pub(super) fn dismiss(&mut self, at: Timestamp) {
        if self.refused_at <= at && self.failure.is_some() {
            *self = Self {
                apart: std::mem::take(&mut self.apart),
                ..Self::default()
            };
        }
    }

    /// Adopts the state from the server's former host, unless this host already has an outcome.
    pub(super) fn merge(&mut self, former: Self) {
        let fits = former.refused.len().max(former.apart.len()) <= MAX_REFUSED;
        if fits && self.outcome() == Outcome::Unknown {
            *self = former;
        } else if fits && self.apart.is_empty() {
            self.apart = former.apart;
        }
    }

    pub(super) fn outcome(&self) -> Outcome<u16> {
        super::outcome_from(self.failure, self.works)
    }
}
