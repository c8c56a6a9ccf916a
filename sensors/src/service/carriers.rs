//! Tracks whether a system's carriers accept its calls and answer its OPTIONS requests.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::event::Text;
use log_format::outcomes::{CarrierFailure, CarrierFault, Outcome};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::activity::{Purpose, Target};
use super::ids::Id;
use super::wait::Wait;

/// The maximum number of peers of one system. A new one replaces one that is not failing.
const MAX_CARRIERS: usize = 64;
/// The maximum number of addresses that are kept for one peer.
const MAX_ADDRESSES: usize = 8;
/// Refusals count as a failure when they involve this many different numbers, or reach the number
/// in a row that the next constant gives.
const NUMBERS: usize = 4;
const CONSECUTIVE_REFUSALS: u32 = 8;
/// How soon a system passes a carrier's refusal on to its caller.
const PASSED_ON_WITHIN: Duration = Duration::from_secs(5);

/// The calls that a carrier has refused since it last accepted one.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
struct RefusalStreak {
    /// The different refused numbers, at most [`NUMBERS`].
    numbers: BTreeSet<Id>,
    count: u32,
    status: u16,
    at: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
struct Carrier {
    /// The carrier's addresses that have responded, the oldest first.
    addresses: VecDeque<SocketAddr>,
    /// The peer has responded to a REGISTER or to OPTIONS without a user, or has answered a call.
    is_known: bool,
    answers_checks: bool,
    takes_calls: bool,
    checks: Wait,
    calls: Wait,
    /// Calls without a response that are not yet counted as failed.
    unanswered: u32,
    refused: RefusalStreak,
    used_at: Timestamp,
}

impl Carrier {
    fn fault(&self) -> Option<CarrierFault> {
        let refuses =
            self.refused.numbers.len() >= NUMBERS || self.refused.count >= CONSECUTIVE_REFUSALS;
        let refusal = refuses.then_some(CarrierFault::Refuses(self.refused.status));
        self.is_silent().then_some(CarrierFault::Silent).or(refusal)
    }

    const fn is_silent(&self) -> bool {
        self.checks.is_silent() || self.calls.is_silent()
    }

    fn record_address(&mut self, address: SocketAddr) {
        if !self.addresses.contains(&address) {
            self.addresses.push_back(address);
            self.addresses
                .drain(..self.addresses.len().saturating_sub(MAX_ADDRESSES));
        }
    }

    fn record_options_response(&mut self) {
        // If the carrier was entirely unreachable, any response ends the failure. Otherwise only a
        // call shows that calls get through again.
        if self.checks.is_silent() {
            self.calls = Wait::default();
            self.unanswered = 0;
        }
        self.checks = Wait::default();
        self.answers_checks = true;
    }

    /// Returns whether the call has failed, if this response ends it.
    fn record_call_response(&mut self, number: Id, status: u16, now: Timestamp) -> Option<bool> {
        self.answers_checks &= !self.checks.is_silent();
        self.checks = Wait::default();
        self.calls = Wait::default();
        self.unanswered = 0;
        match status {
            ..200 => return None,
            200..=299 | 486 => (self.refused, self.takes_calls) = (RefusalStreak::default(), true),
            401..=403 | 407 | 408 | 488 | 500..=599 => {
                let streak = &mut self.refused;
                if streak.numbers.len() < NUMBERS {
                    streak.numbers.insert(number);
                }
                streak.count = streak.count.saturating_add(1);
                streak.status = status;
                streak.at = now;
                return Some(true);
            }
            _ => {}
        }
        Some(false)
    }
}

/// The carriers of a system, by the host of the Request-URI.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Carriers(BTreeMap<Text, Carrier>);

impl Carriers {
    fn entry_or_insert(&mut self, host: &Text, now: Timestamp) -> Option<&mut Carrier> {
        if self.0.len() >= MAX_CARRIERS && !self.0.contains_key(host) {
            let healthy = self.0.iter().filter(|(_, peer)| peer.fault().is_none());
            let evicted = healthy
                .min_by_key(|(_, peer)| (peer.is_known, peer.used_at))?
                .0
                .clone();
            self.0.remove(&evicted);
        }
        let carrier = self.0.entry(host.clone()).or_default();
        carrier.used_at = now;
        Some(carrier)
    }

    pub(super) fn is_known_carrier(&self, host: &Text) -> bool {
        self.0.get(host).is_some_and(|carrier| carrier.is_known)
    }

    pub(super) fn has_address(&self, address: IpAddr) -> bool {
        self.0.values().any(|carrier| {
            carrier.is_known
                && carrier
                    .addresses
                    .iter()
                    .any(|other_address| other_address.ip() == address)
        })
    }

    /// Notes a request of the system. `is_new` is false for a retransmission.
    pub(super) fn record_request(&mut self, target: &Target, is_new: bool, now: Timestamp) {
        let Some(carrier) = self
            .0
            .get_mut(&target.host)
            .filter(|carrier| carrier.is_known)
        else {
            return;
        };
        match target.purpose {
            Purpose::Check if carrier.answers_checks => carrier.checks.ask(now),
            Purpose::Call { .. } => {
                carrier.calls.ask(now);
                carrier.unanswered = carrier.unanswered.saturating_add(is_new.into());
            }
            Purpose::Check | Purpose::Registration => {}
        }
    }

    /// Notes a peer's response. `is_proof`: the response shows that the peer is a carrier. Returns
    /// whether a call has failed, if this response ends one.
    pub(super) fn record_response(
        &mut self,
        target: &Target,
        status: u16,
        is_proof: bool,
        now: Timestamp,
    ) -> Option<bool> {
        let is_own_call = target.purpose == Purpose::Call { is_relayed: false };
        if !is_proof && !is_own_call && !self.is_known_carrier(&target.host) {
            return None;
        }
        let carrier = self.entry_or_insert(&target.host, now)?;
        carrier.is_known |= is_proof;
        carrier.record_address(target.address);
        match target.purpose {
            Purpose::Check => carrier.record_options_response(),
            Purpose::Call { .. } => return carrier.record_call_response(target.user, status, now),
            Purpose::Registration => {}
        }
        None
    }

    /// Notes that a phone has registered from this address. A peer that was seen only there is that
    /// phone.
    pub(super) fn forget_phone(&mut self, address: SocketAddr) {
        self.0.retain(|_, carrier| carrier.addresses != [address]);
    }

    /// Whether a carrier may be the reason for which the system refuses a call now.
    pub(super) fn may_explain_refusal(&self, now: Timestamp) -> bool {
        let has_refused =
            |streak: &RefusalStreak| streak.count != 0 && now.since(streak.at) <= PASSED_ON_WITHIN;
        self.0
            .values()
            .any(|carrier| carrier.is_silent() || has_refused(&carrier.refused))
    }

    /// Expires unanswered requests, and returns the number of calls that failed without a response.
    /// Call it only when all facts up to `now` have arrived.
    pub(super) fn expire_requests(&mut self, now: Timestamp) -> u32 {
        let failed = self.0.values_mut().map(|carrier| {
            carrier.checks.settle(now);
            carrier.calls.settle(now);
            if carrier.calls.is_silent() {
                std::mem::take(&mut carrier.unanswered)
            } else {
                0
            }
        });
        failed.fold(0, u32::saturating_add)
    }

    /// Handles a gap in the capture, in which a response may have been missed.
    pub(super) fn bridge_gap(&mut self) {
        for carrier in self.0.values_mut() {
            carrier.checks.handle_capture_gap();
            carrier.calls.handle_capture_gap();
            carrier.unanswered = 0;
        }
    }

    /// Forgets the failures whose last evidence is not newer than `at`.
    pub(super) fn dismiss(&mut self, at: Timestamp) {
        for carrier in self
            .0
            .values_mut()
            .filter(|carrier| carrier.fault().is_some())
        {
            carrier.checks.dismiss(at);
            carrier.calls.dismiss(at);
            if carrier.refused.at <= at {
                carrier.refused = RefusalStreak::default();
            }
        }
    }

    /// Merges the state from the server's former host, except for carriers that this host has seen
    /// working.
    pub(super) fn merge(&mut self, former: Self) {
        for (host, former) in former.0 {
            let Some(carrier) = self.entry_or_insert(&host, former.used_at) else {
                continue;
            };
            if !carrier.takes_calls && carrier.refused.count < former.refused.count {
                carrier.refused = former.refused;
            }
            let is_back =
                carrier.takes_calls || (carrier.answers_checks && former.checks.is_silent());
            if !is_back && former.calls.is_silent() {
                carrier.calls = former.calls;
            }
            if !is_back && former.checks.is_silent() {
                carrier.checks = former.checks;
            }
            carrier.is_known |= former.is_known;
            carrier.answers_checks |= former.answers_checks;
            carrier.takes_calls |= former.takes_calls;
            for address in former.addresses {
                carrier.record_address(address);
            }
        }
    }

    pub(super) fn outcome(&self) -> Outcome<Vec<CarrierFailure>> {
        let failures = Vec::from_iter((self.0.iter()).filter_map(|(host, carrier)| {
            Some(CarrierFailure {
                carrier: host.clone(),
                how: carrier.fault()?,
            })
        }));
        let works = self
            .0
            .values()
            .any(|carrier| carrier.takes_calls || carrier.answers_checks);
        super::outcome_from((!failures.is_empty()).then_some(failures), works)
    }
}
