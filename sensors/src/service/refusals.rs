//! Whether a system takes calls. It has one series of refusals for its phones, and one for its
//! carriers.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use log_format::outcomes::Outcome;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::ids::Id;

/// This many refusals in a burst are a failure. The next two constants give the burst's time window
/// and its number of different parties.
const BURST: usize = 5;
const BURST_WITHIN: Duration = Duration::from_secs(600);
const BURST_PARTIES: usize = 3;
/// This many refusals in a row are a failure too, if they involve enough parties. No more are kept.
const CONSECUTIVE_REFUSALS: usize = 8;
const CONSECUTIVE_PARTIES: usize = 2;

/// The calls that were refused since one rang or was answered.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Refusals {
    /// The refusals, oldest first, each with the callee of a phone's call or the caller of a
    /// carrier's.
    row: VecDeque<(Timestamp, Id)>,
    failure: Option<u16>,
    works: bool,
}

impl Refusals {
    pub(super) fn record_refusal(&mut self, party: Id, status: u16, now: Timestamp) {
        self.row.push_back((now, party));
        self.row
            .drain(..self.row.len().saturating_sub(CONSECUTIVE_REFUSALS));
        let reaches_limit = |within: Duration, refusals: usize, parties: usize| {
            let recent = || self.row.iter().filter(|(at, _)| now.since(*at) <= within);
            refusals <= recent().count()
                && parties <= BTreeSet::from_iter(recent().map(|refusal| refusal.1)).len()
        };
        if self.failure.is_some()
            || reaches_limit(BURST_WITHIN, BURST, BURST_PARTIES)
            || reaches_limit(Duration::MAX, CONSECUTIVE_REFUSALS, CONSECUTIVE_PARTIES)
        {
            self.failure = Some(status);
        }
    }

    pub(super) fn record_accepted_call(&mut self) {
        *self = Self {
            works: true,
            ..Self::default()
        };
    }

    /// Forgets the refusals, unless one is newer than `at`.
    pub(super) fn dismiss(&mut self, at: Timestamp) {
        if self.row.back().is_some_and(|(last, _)| *last <= at) {
            *self = Self::default();
        }
    }

    /// Adopts the state from the server's former host, unless this host already has an outcome.
    pub(super) fn merge(&mut self, former: Self) {
        if self.outcome() == Outcome::Unknown && former.row.len() <= CONSECUTIVE_REFUSALS {
            *self = former;
        }
    }

    pub(super) fn outcome(&self) -> Outcome<u16> {
        super::outcome_from(self.failure, self.works)
    }
}
