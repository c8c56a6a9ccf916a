//! Judges the calls that carriers bring to a system.
//!
//! A carrier has no password for its customer, so a challenge that it does not answer is a refusal.
//! And every trunk delivers some calls to numbers that are not in use, which are no fault.

use std::collections::VecDeque;
use std::time::Duration;

use log_format::time::Timestamp;

use super::activity::Attempt;
use super::ids::Id;
use super::refusals::Refusals;

/// How long a challenge waits for the same call with credentials, which a machine sends at once.
const ANSWERED_WITHIN: Duration = Duration::from_secs(4);
/// The maximum number of challenges that wait. A few in a row are a failure already.
const MAX_CHALLENGES: usize = 64;

/// What a system's response to a carrier's call says about the system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Response {
    /// The call has reached its callee, who may be busy.
    Taken,
    /// The system asks for a password.
    Challenge,
    /// The system finds no callee: the number is unknown to it, or its phones are away.
    NoCallee,
    /// The system fails, or cannot reach the callee.
    Fault,
    /// The system does not want the call.
    Refusal,
    /// A person has not answered or has declined, or the carrier is to try again.
    Neutral,
}

impl Response {
    pub(super) const fn of(status: u16) -> Self {
        match status {
            ..300 | 486 | 600 => Self::Taken,
            401 | 407 => Self::Challenge,
            404 | 410 | 484 | 485 | 604 => Self::NoCallee,
            408 | 500..=599 => Self::Fault,
            // 433 turns away only anonymous callers, as the system's owner has chosen.
            422 | 433 | 480 | 487 | 491 => Self::Neutral,
            400..=499 | 606 => Self::Refusal,
            _ => Self::Neutral,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Challenge {
    call: Id,
    cseq: u32,
    party: Id,
    status: u16,
    at: Timestamp,
}

/// The short-lived state that decides which incoming calls count as refused.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Incoming {
    /// The challenges that wait for credentials, oldest first.
    challenges: VecDeque<Challenge>,
    /// The last caller of a number that is not known as the system's.
    last_misdialler: Option<Id>,
}

impl Incoming {
    /// Judges a call that was not accepted. `is_proven` means that the system itself has used that
    /// carrier.
    pub(super) fn record_refused_call(
        &mut self,
        attempt: &Attempt,
        is_proven: bool,
        refusals: &mut Refusals,
        now: Timestamp,
    ) {
        let Attempt {
            call,
            cseq,
            caller,
            callee,
            status,
            ..
        } = *attempt;
        match Response::of(status) {
            Response::Challenge if self.challenges.len() < MAX_CHALLENGES => {
                // If a system challenges its own carrier, the caller is not the reason, so each
                // call counts.
                let party = if is_proven { call } else { caller };
                self.challenges.push_back(Challenge {
                    call,
                    cseq,
                    party,
                    status,
                    at: now,
                });
            }
            // Neither many callers of one wrong number nor one caller of many make a failure.
            Response::NoCallee if attempt.is_to_other_number => {
                let former = self.last_misdialler.replace(caller);
                if former != Some(caller) {
                    refusals.record_refusal(callee, status, now);
                }
            }
            Response::NoCallee | Response::Fault | Response::Refusal => {
                refusals.record_refusal(caller, status, now)
            }
            Response::Taken | Response::Challenge | Response::Neutral => {}
        }
    }

    /// Notes that a call was repeated with credentials. A copy of that request answers no later
    /// challenge.
    pub(super) fn record_credentials(&mut self, call: Id, cseq: u32) {
        self.challenges
            .retain(|challenge| challenge.call != call || cseq <= challenge.cseq);
    }

    /// Counts the challenges that were not answered. Call it only when all facts up to `now` have
    /// arrived.
    pub(super) fn count_unanswered_challenges(&mut self, refusals: &mut Refusals, now: Timestamp) {
        let due = self
            .challenges
            .iter()
            .take_while(|challenge| now.since(challenge.at) >= ANSWERED_WITHIN)
            .count();
        for Challenge {
            party, status, at, ..
        } in self.challenges.drain(..due)
        {
            refusals.record_refusal(party, status, at);
        }
    }
}
