//! Sorts a system's indicators into those of its phones, its carriers and unknown sources, and
//! passes each to the part of the service that it is about.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::outcomes::{Outcome, Outcomes, Part};
use log_format::time::Timestamp;

use super::activity::{Attempt, Indicator, Peer, Purpose, Target};
use super::ids::Id;
use super::incoming::{Incoming, Response};
use super::reader::{MAX_PEERS, MAX_REQUESTERS};
use super::system::System;

/// The maximum number of transactions that are remembered, so that a second sensor's report does
/// not count.
const MAX_COUNTED: usize = 256;
/// How often all phones of a system are examined.
const JUDGE_EVERY: Duration = Duration::from_secs(2);

/// The latest transactions that have counted, the oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Counted(VecDeque<Id>);

impl Counted {
    /// Remembers a transaction. Returns whether it is new.
    fn insert(&mut self, id: Id) -> bool {
        let is_new = !self.0.contains(&id);
        if is_new {
            self.0.push_back(id);
            self.0.drain(..self.0.len().saturating_sub(MAX_COUNTED));
        }
        is_new
    }
}

impl System {
    pub(super) fn ingest_peers(&mut self, peers: &BTreeMap<IpAddr, Peer>, now: Timestamp) {
        for (address, peer) in peers.iter().take(MAX_PEERS) {
            let is_phone = |(port, user): &(u16, Id)| {
                self.phones.has_requester((*address, *port).into(), *user)
            };
            if peer.has_response {
                self.responses
                    .responded(*address, self.phones.has_address(*address), now);
            } else if peer.requesters.iter().take(MAX_REQUESTERS).any(is_phone) {
                self.responses.asked(*address, now);
            }
        }
    }

    pub(super) fn ingest_indicator(&mut self, indicator: Indicator, now: Timestamp) {
        match indicator {
            Indicator::NotRegistered {
                id,
                record,
                source,
                status,
            } => {
                if self.phones.has_record_at(record, source) && self.counted.insert(id) {
                    let phones = || self.phones.present(now).count();
                    self.registrations
                        .refused((record, source), status, phones, now);
                }
            }
            Indicator::Called(attempt) => self.judge_call(&attempt, now),
            Indicator::Authenticates { call, cseq } => self.incoming.record_credentials(call, cseq),
            // The network may not yet know where a server has moved.
            Indicator::Asked(_) if now < self.settled_at => {}
            Indicator::Asked(target) if self.phones.has_peer(target.address, target.user) => {
                if target.purpose == Purpose::Check {
                    self.phones.record_options_sent(target.address, now);
                }
            }
            Indicator::Asked(target) => {
                let is_new = matches!(target.purpose, Purpose::Call { .. })
                    // The inverted id keeps the request apart from its response, which counts under
                    // the id itself.
                    && self.counted.insert(!target.id);
                self.carriers.record_request(&target, is_new, now);
            }
            Indicator::Replied(target, status) => self.judge_reply(&target, status, now),
            Indicator::Closed { peer, port } => {
                self.phones.record_closed_connection(peer, port, now)
            }
        }
    }

    fn judge_call(&mut self, attempt: &Attempt, now: Timestamp) {
        if self.phones.has_peer(attempt.source, attempt.caller) {
            self.judge_call_from_phone(attempt, now);
        } else if self.is_carrier(attempt.source, attempt.is_known_source) {
            self.judge_call_from_carrier(attempt, now);
        }
    }

    fn judge_call_from_phone(&mut self, attempt: &Attempt, now: Timestamp) {
        let Attempt {
            id,
            callee,
            record,
            status,
            ..
        } = *attempt;
        if status < 300 {
            return self.phones_calls.record_accepted_call();
        }
        // A system answers 503 for a callee that it cannot reach.
        if Response::of(status) == Response::Fault
            && !self.phones.is_away(record, now)
            && self.counted.insert(id)
            && !self.carriers.may_explain_refusal(now)
        {
            self.phones_calls.record_refusal(callee, status, now);
        }
    }

    fn judge_call_from_carrier(&mut self, attempt: &Attempt, now: Timestamp) {
        match Response::of(attempt.status) {
            Response::Taken => {
                self.incoming = Incoming::default();
                self.carriers_calls.record_accepted_call();
            }
            Response::Neutral => {}
            // A registrar answers 404 for an account without a phone.
            Response::NoCallee | Response::Fault if self.phones.is_away(attempt.record, now) => {}
            Response::Challenge | Response::NoCallee | Response::Fault | Response::Refusal => {
                let is_proven = self.carriers.has_address(attempt.source.ip());
                if self.counted.insert(attempt.id) {
                    self.incoming.record_refused_call(
                        attempt,
                        is_proven,
                        &mut self.carriers_calls,
                        now,
                    );
                }
            }
        }
    }

    fn is_carrier(&self, source: SocketAddr, is_known_source: bool) -> bool {
        self.carriers.has_address(source.ip())
            || (is_known_source && !self.phones.has_address(source.ip()))
    }

    fn judge_reply(&mut self, target: &Target, status: u16, now: Timestamp) {
        let address = target.address;
        if self.phones.has_peer(address, target.user) {
            self.phones.responded(address);
            let is_missed = self.offices.is_missing(address.ip());
            if target.purpose == Purpose::Check
                && self.phones.record_options_response(address, is_missed, now)
            {
                self.offices.mark_back(address.ip());
            }
            return;
        }
        let is_proof = match target.purpose {
            Purpose::Registration => true,
            Purpose::Check => !target.has_user,
            // Until all phones are known, the callee may be one of them.
            Purpose::Call { .. } => {
                matches!(status, 200..=299)
                    && !self.phones.has_address(address.ip())
                    && (target.is_number || self.completeness.has_seen_all_phones(now))
            }
        };
        let ends_call = matches!(target.purpose, Purpose::Call { .. }) && status >= 200;
        if (!ends_call || self.counted.insert(target.id))
            && let Some(has_failed) = self.carriers.record_response(target, status, is_proof, now)
        {
            self.calls.count_placed(1, has_failed, now);
        }
    }

    /// Evaluates the requests whose timeout has passed. Call it only when all facts up to `now`
    /// have arrived.
    pub(super) fn evaluate_timeouts(&mut self, now: Timestamp) {
        if self.is_stopped {
            self.trunks.postpone_expiry(now);
        }
        self.trunks.settle(now);
        self.responses.forget_stale_requests(now);
        self.incoming
            .count_unanswered_challenges(&mut self.carriers_calls, now);
        let unanswered_calls = self.carriers.expire_requests(now);
        self.calls.count_placed(unanswered_calls, true, now);
        if now.since(self.judged_at).max(self.judged_at.since(now)) < JUDGE_EVERY {
            return;
        }
        if self.is_stopped || self.registrations.outcome().failure().is_some() {
            self.phones.exempt(self.judged_at, now);
        }
        for address in self.responses.failing_addresses() {
            self.phones.exempt_lapses_at(address, now);
        }
        self.phones.settle(now);
        self.offices.judge(&self.phones, now);
        self.judged_at = now;
    }

    /// Forgets the failures of a part whose last evidence is not newer than `at`.
    pub(super) fn dismiss(&mut self, part: Part, at: Timestamp) {
        match part {
            Part::Responses => self.responses.dismiss(at),
            Part::Registrations => self.registrations.dismiss(at),
            Part::Calls => {
                self.phones_calls.dismiss(at);
                self.carriers_calls.dismiss(at);
            }
            Part::Carriers => self.carriers.dismiss(at),
            Part::Trunks => self.trunks.dismiss(at),
            Part::Audio => {}
            Part::Offices => {
                self.offices.dismiss(at);
                self.phones.dismiss(at);
            }
        }
    }

    pub(super) fn outcomes(&self, now: Timestamp) -> Outcomes {
        let mut outcomes = Outcomes::default();
        self.add_outcomes(&mut outcomes, now);
        outcomes
    }

    /// Adds the outcomes at this address to those at the system's other addresses.
    pub(super) fn add_outcomes(&self, outcomes: &mut Outcomes, now: Timestamp) {
        let concat = |one: Vec<_>, other: Vec<_>| [one, other].concat();
        merge_outcome(
            &mut outcomes.responses,
            self.responses.outcome(),
            |(), ()| (),
        );
        merge_outcome(
            &mut outcomes.registrations,
            self.registrations.outcome(),
            u16::max,
        );
        merge_outcome(&mut outcomes.calls, self.phones_calls.outcome(), u16::max);
        merge_outcome(&mut outcomes.calls, self.carriers_calls.outcome(), u16::max);
        merge_outcome(&mut outcomes.carriers, self.carriers.outcome(), concat);
        merge_outcome(&mut outcomes.trunks, self.trunks.outcome(), concat);
        let has_phones = self.phones.present(now).next().is_some();
        merge_outcome(
            &mut outcomes.offices,
            self.offices.outcome(has_phones),
            super::offices::add_sizes,
        );
    }
}

fn merge_outcome<Failure>(
    combined: &mut Outcome<Failure>,
    outcome: Outcome<Failure>,
    join: impl Fn(Failure, Failure) -> Failure,
) {
    *combined = match (std::mem::take(combined), outcome) {
        (Outcome::Fails(first), Outcome::Fails(second)) => Outcome::Fails(join(first, second)),
        (Outcome::Fails(failure), _) | (_, Outcome::Fails(failure)) => Outcome::Fails(failure),
        (Outcome::Unknown, Outcome::Unknown) => Outcome::Unknown,
        _ => Outcome::Works,
    };
}
