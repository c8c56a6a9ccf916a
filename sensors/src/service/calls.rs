//! The calls of one system, and how many of them fail.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::activity::{CallStep, Dialog};
use super::ids::Id;

/// How long a call may ring without a further response (Timer C, RFC 3261, 16.6).
const MAX_RING_TIME: Duration = Duration::from_secs(200);
/// How long a call without a session timer counts after its last INVITE or UPDATE.
const LONGEST_CALL: Duration = Duration::from_secs(4 * 3_600);
/// Replaces [`LONGEST_CALL`] after a time without a sensor, in which the call's BYE may have been
/// missed.
const LONGEST_AFTER_GAP: Duration = Duration::from_secs(30 * 60);
/// How long a response may be repeated (64 x T1). An ended call is remembered for this long.
const RETRANSMISSION_TIME: Duration = Duration::from_secs(32);
/// The number of minutes over which the failure rate is computed.
const FAILURE_RATE_MINUTES: u64 = 15;

/// The stage of a call leg. A leg that times out is forgotten, whatever its stage.
///
/// ```text
/// (new) ─┬─ rings ──> Ringing ─┬─ refused or ended ─────────────────> Ended
///        │                     └─ answered ─> Incoming ── ended ────> Ended
///        ├─ answered ───────────────────────> Incoming
///        ├─ the system's call is answered ──> Outgoing ── ended ────> Ended
///        └─ refused, from a known source ───────────────────────────> Ended
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Stage {
    Ringing,
    /// The system has answered a caller.
    Incoming,
    /// The system has called a party, which has answered.
    Outgoing,
    Ended,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Leg {
    stage: Stage,
    until: Timestamp,
}

/// The incoming calls that ended in one minute, and the calls to carriers that had an outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Minute {
    number: u64,
    ended: u32,
    failed: u32,
    placed: u32,
    failed_at_carriers: u32,
}

/// What is counted of the calls of one or more addresses.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Tally {
    incoming: u32,
    outgoing: u32,
    ended: u64,
    failed: u64,
    placed: u64,
    failed_at_carriers: u64,
}

impl Tally {
    /// Derives the number of calls from the legs. Each outgoing leg belongs to an incoming call if
    /// one is left for it. The other outgoing legs are paired, as when a system calls two parties
    /// and connects them.
    pub(super) const fn calls(self) -> u32 {
        self.incoming + self.outgoing.saturating_sub(self.incoming).div_ceil(2)
    }

    /// The percentage of failed calls. A call to a carrier is usually the other leg of an incoming
    /// call, so the two counts are not added.
    pub(super) fn failed_percent(self) -> Option<u8> {
        let failed = self.failed.max(self.failed_at_carriers);
        let total = self.ended.max(self.placed);
        u8::try_from((100 * failed + total / 2).checked_div(total)?).ok()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Calls {
    legs: BTreeMap<Id, Leg>,
    /// The counts for each minute, oldest first.
    minutes: VecDeque<Minute>,
}

/// The calls in the format that version 0.1.0 saves.
#[derive(Deserialize)]
pub(super) struct CallsOfFormat1 {
    legs: BTreeMap<Id, Leg>,
    minutes: Vec<(u64, u32, u32)>,
}

impl From<CallsOfFormat1> for Calls {
    fn from(CallsOfFormat1 { legs, minutes }: CallsOfFormat1) -> Self {
        let minute = |(number, ended, failed)| Minute {
            number,
            ended,
            failed,
            placed: 0,
            failed_at_carriers: 0,
        };
        Self {
            legs,
            minutes: minutes.into_iter().map(minute).collect(),
        }
    }
}

fn minute_of(time: Timestamp) -> u64 {
    time.since(Timestamp::ZERO).as_secs() / 60
}

impl Calls {
    /// The number of tracked legs, ended ones included.
    pub(super) fn len(&self) -> usize {
        self.legs.len()
    }

    /// Applies an event of a dialog. Returns false if a call is lost because `has_room` is false.
    pub(super) fn apply_step(
        &mut self,
        dialog: Dialog,
        step: CallStep,
        has_room: bool,
        now: Timestamp,
    ) -> bool {
        let id = if self.legs.contains_key(&dialog.to) {
            dialog.to
        } else {
            dialog.from
        };
        let previous_stage = self
            .legs
            .get(&id)
            .filter(|leg| now < leg.until)
            .map(|leg| leg.stage);
        let lifetime = |timer: Option<u32>| {
            timer.map_or(LONGEST_CALL, |seconds| {
                (Duration::from_secs(seconds.into()) + RETRANSMISSION_TIME).min(LONGEST_CALL)
            })
        };
        let (stage, lifetime) = match (step, previous_stage) {
            (_, Some(Stage::Ended)) => return true,
            // A proxy's outgoing leg has the dialog of the incoming call.
            (CallStep::Ringing, None | Some(Stage::Ringing)) => (Stage::Ringing, MAX_RING_TIME),
            (CallStep::Answered { timer }, _)
            | (CallStep::Accepted { timer }, Some(Stage::Ringing)) => {
                (Stage::Incoming, lifetime(timer))
            }
            (CallStep::Connected { timer }, None) => (Stage::Outgoing, lifetime(timer)),
            (CallStep::Accepted { timer } | CallStep::Refreshed { timer }, Some(stage))
                if stage != Stage::Ringing =>
            {
                (stage, lifetime(timer))
            }
            (CallStep::Refused { status, .. }, Some(Stage::Ringing))
            | (
                CallStep::Refused {
                    status,
                    is_known: true,
                },
                None,
            ) => {
                // These statuses ask the caller to try again in the same dialog.
                if previous_stage.is_none() && matches!(status, 300..=399 | 420..=423 | 484) {
                    return true;
                }
                self.count_end(matches!(status, 408 | 500..=599), now);
                (Stage::Ended, RETRANSMISSION_TIME)
            }
            (CallStep::Ended, Some(stage)) => {
                if stage != Stage::Outgoing {
                    self.count_end(false, now);
                }
                (Stage::Ended, RETRANSMISSION_TIME)
            }
            _ => return true,
        };
        if has_room || self.legs.contains_key(&id) {
            self.legs.insert(
                id,
                Leg {
                    stage,
                    until: now.after(lifetime),
                },
            );
            return true;
        }
        stage == Stage::Ended
    }

    fn current_minute(&mut self, now: Timestamp) -> Option<&mut Minute> {
        let number = minute_of(now);
        if self.minutes.back().is_none_or(|last| last.number != number) {
            self.minutes.retain(|minute| {
                minute.number < number && number < minute.number + FAILURE_RATE_MINUTES
            });
            self.minutes.push_back(Minute {
                number,
                ended: 0,
                failed: 0,
                placed: 0,
                failed_at_carriers: 0,
            });
        }
        self.minutes.back_mut()
    }

    /// Counts calls to carriers.
    pub(super) fn count_placed(&mut self, calls: u32, have_failed: bool, now: Timestamp) {
        if calls != 0
            && let Some(last) = self.current_minute(now)
        {
            last.placed = last.placed.saturating_add(calls);
            last.failed_at_carriers =
                last.failed_at_carriers
                    .saturating_add(if have_failed { calls } else { 0 });
        }
    }

    fn count_end(&mut self, has_failed: bool, now: Timestamp) {
        if let Some(last) = self.current_minute(now) {
            last.ended = last.ended.saturating_add(1);
            last.failed = last.failed.saturating_add(has_failed.into());
        }
    }

    pub(super) fn add_to(&self, tally: &mut Tally, now: Timestamp) {
        for leg in self.legs.values().filter(|leg| now < leg.until) {
            tally.incoming += u32::from(matches!(leg.stage, Stage::Ringing | Stage::Incoming));
            tally.outgoing += u32::from(leg.stage == Stage::Outgoing);
        }
        for minute in self
            .minutes
            .iter()
            .filter(|minute| minute_of(now) < minute.number + FAILURE_RATE_MINUTES)
        {
            tally.ended += u64::from(minute.ended);
            tally.failed += u64::from(minute.failed);
            tally.placed += u64::from(minute.placed);
            tally.failed_at_carriers += u64::from(minute.failed_at_carriers);
        }
    }

    /// Handles a short gap in the capture.
    pub(super) fn handle_capture_gap(&mut self, now: Timestamp) {
        for leg in self.legs.values_mut() {
            leg.until = leg.until.min(now.after(LONGEST_AFTER_GAP));
        }
    }

    /// Takes over the calls of the same run on a former host, with no more than `free_slots`
    /// further legs, and the counts of the last minutes there.
    pub(super) fn merge(&mut self, former: Self, free_slots: usize) {
        for (id, leg) in former.legs.into_iter().take(free_slots) {
            self.legs.entry(id).or_insert(leg);
        }
        let first = self
            .minutes
            .front()
            .map_or(u64::MAX, |minute| minute.number);
        for minute in former
            .minutes
            .into_iter()
            .rev()
            .take(FAILURE_RATE_MINUTES as usize)
        {
            if minute.number <= first && self.minutes.len() <= FAILURE_RATE_MINUTES as usize {
                self.minutes.push_front(minute);
            }
        }
    }

    pub(super) fn end_all(&mut self) {
        self.legs.clear();
    }

    pub(super) fn remove_expired(&mut self, now: Timestamp) {
        self.legs.retain(|_, leg| now < leg.until);
    }
}
