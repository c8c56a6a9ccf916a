//! One call that is not over yet, and its record.

use std::time::Duration;

use api_types::compute::{
    AudioStream, CallEnder, CallFailure, CallFailureCode, CallFindingCode, CallLeg, CallRecord,
    CallState,
};
use engine_protocol::audio::ResourcePressure;
use log_format::time::Timestamp;
use sensors::signalling::{Signal, Transport};

use crate::leg::Leg;
use crate::timeline::MIN_PACKETS;
use crate::{blame, explanations, failure, index, seconds_between};

/// The maximum number of legs of a call. Further phones of a group get calls of their own.
pub(crate) const MAX_LEGS: usize = 64;
/// A system passes a call on within this time, unless a menu or a queue comes between.
const PASSED_ON_WITHIN: Duration = Duration::from_secs(1);
/// Two numbers count as the same if this many of their last digits agree.
const SAME_DIGITS: usize = 6;
/// How long a call waits for its last messages and counts.
const LINGER_TIME: Duration = Duration::from_secs(6);
/// How long a call lasts without a message or audio before it has a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(33);
/// The same while the call rings.
const RINGING_TIMEOUT: Duration = Duration::from_secs(600);
/// The same once the call is answered.
const ANSWERED_TIMEOUT: Duration = Duration::from_secs(4 * 3_600);
/// The timeout of an answered call whose audio bypasses the system, and so cannot keep the call
/// alive.
const BYPASSED_TIMEOUT: Duration = Duration::from_secs(24 * 3_600);

pub(crate) struct Call {
    id: String,
    pub(crate) began: Timestamp,
    from: String,
    to: String,
    pub(crate) legs: Vec<Leg>,
    /// The time of the call's last message or audio.
    pub(crate) last_active_at: Timestamp,
    /// The resource pressure on the server while the call had audio; `None` if that is not known.
    pub(crate) pressure: Option<ResourcePressure>,
    /// Whether other calls of the system received bad audio during this call.
    pub(crate) has_troubled_neighbours: bool,
    /// Whether the store has a preliminary record of the call.
    pub(crate) has_preliminary_record: bool,
    /// Whether the last reading found that the audio bypasses the system.
    pub(crate) is_bypassed: bool,
    /// For how long the audio has bypassed the system, or could not be counted.
    pub(crate) unmeasured: Duration,
    /// Whether the call is from a capture file that does not show which end is the system.
    pub(crate) is_system_assumed: bool,
}

impl Call {
    pub(crate) fn new(first: &Signal) -> Self {
        Self {
            id: index::call_id(first.hop.at, &first.call_id),
            began: first.hop.at,
            from: first.from.clone(),
            to: first.to.clone(),
            legs: Vec::new(),
            last_active_at: first.hop.at,
            pressure: None,
            has_troubled_neighbours: false,
            has_preliminary_record: false,
            is_bypassed: false,
            unmeasured: Duration::ZERO,
            is_system_assumed: false,
        }
    }

    /// Scores how likely it is that the system's INVITE to `account` continues this call; `None` if
    /// it does not.
    pub(crate) fn continuation_score(
        &self,
        invite: &Signal,
        account: &str,
    ) -> Option<impl Ord + use<>> {
        let first = self
            .legs
            .first()
            .filter(|first| first.is_inbound && first.ended.is_none())?;
        let is_passed_on = self.legs.iter().skip(1).any(|leg| leg.ended.is_none());
        let is_bridged = self
            .legs
            .iter()
            .skip(1)
            .any(|leg| leg.ended.is_none() && leg.answered.is_some());
        // The phones of a group are all shown the same caller.
        let has_same_caller_id = self
            .legs
            .iter()
            .skip(1)
            .all(|leg| leg.ended.is_some() || leg.caller() == invite.from);
        let is_fresh = first.answered.is_none()
            && has_same_caller_id
            && invite.hop.at.since(self.last_active_at) < PASSED_ON_WITHIN;
        let has_caller = is_same_number(&self.from, &invite.from);
        let has_callee = is_same_number(&self.to, &invite.to) || self.to == account;
        let fits = !is_bridged && (has_caller || is_fresh || (has_callee && !is_passed_on));
        (fits && self.legs.len() < MAX_LEGS).then_some((
            u8::from(has_caller) + u8::from(has_callee),
            !is_passed_on,
            is_fresh,
        ))
    }

    /// Whether the system has begun this call to pass on a peer's INVITE that arrives only now. A
    /// sensor holds back an unknown source's INVITE until the system has accepted it.
    pub(crate) fn is_continuation_of_late_invite(&self, invite: &Signal) -> bool {
        let is_related = || {
            // A HEP report can arrive before the captured packet, also for a forwarded call.
            self.legs.iter().any(|leg| {
                leg.call_id == invite.call_id || leg.hop.transport == Transport::Reported
            }) || is_same_number(&self.from, &invite.from)
                || is_same_number(&self.to, &invite.to)
        };
        invite.is_peers_request()
            && invite.hop.at < self.began
            && self.began.since(invite.hop.at) < PASSED_ON_WITHIN
            && !self.has_preliminary_record
            && self.legs.iter().all(|leg| !leg.is_inbound)
            && is_related()
    }

    /// Adds the leg that this message opens. The caller's leg is always first, even if it arrives
    /// late.
    pub(crate) fn add_leg(&mut self, leg: Leg, first: &Signal) {
        if self.is_continuation_of_late_invite(first) {
            let legs = Vec::from_iter([leg].into_iter().chain(self.legs.drain(..)));
            *self = Self {
                legs,
                last_active_at: self.last_active_at,
                is_system_assumed: self.is_system_assumed,
                ..Self::new(first)
            };
        } else {
            self.legs.push(leg);
        }
    }

    /// Whether the system has challenged the caller, and nothing else has happened.
    pub(crate) fn awaits_credentials(&self) -> bool {
        matches!(&self.legs[..], [leg] if leg.is_inbound && leg.is_challenged())
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.legs.iter().all(|leg| leg.ended.is_some())
    }

    pub(crate) fn is_over(&self, now: Timestamp) -> bool {
        let has_caller_gone = self.legs.first().is_some_and(|first| first.ended.is_some());
        self.legs.iter().all(|leg| match leg.ended {
            // After a challenge, a user may need time to type the password.
            Some((at, _)) => {
                (if leg.is_challenged() {
                    RESPONSE_TIMEOUT
                } else {
                    LINGER_TIME
                }) <= now.since(at)
            }
            None if leg.answered.is_some() && self.is_bypassed => {
                now.since(self.last_active_at) >= BYPASSED_TIMEOUT
            }
            None if leg.answered.is_some() => ANSWERED_TIMEOUT <= now.since(self.last_active_at),
            None if leg.has_response && !has_caller_gone => {
                RINGING_TIMEOUT <= now.since(self.last_active_at)
            }
            None => RESPONSE_TIMEOUT <= now.since(self.last_active_at),
        })
    }

    /// Whether nothing proves that the legs belong together: neither a Call-ID nor an SSRC.
    pub(crate) fn is_joined_by_guess(&self) -> bool {
        let [first, others @ ..] = &self.legs[..] else {
            return false;
        };
        let shares_audio = |leg: &Leg| {
            leg.leg_audio.streams.iter().any(|leg_stream| {
                first.leg_audio.streams.iter().any(|stream| {
                    stream.id.ssrc == leg_stream.id.ssrc
                        && stream.is_inbound != leg_stream.is_inbound
                })
            })
        };
        others
            .iter()
            .any(|leg| leg.call_id != first.call_id && !shares_audio(leg))
    }

    /// Whether it is certain that a leg's peer is a phone, or a carrier. A file with one leg may
    /// show the system's own side of a trunk.
    pub(crate) fn is_side_known(&self, leg: &Leg) -> bool {
        leg.is_side_known() && (leg.is_phone || !self.is_system_assumed || self.legs.len() > 1)
    }

    /// The legs on which people have talked, with their positions.
    pub(crate) fn answered_legs(&self) -> impl Iterator<Item = (usize, &Leg)> {
        self.legs
            .iter()
            .enumerate()
            .filter(|(_, leg)| leg.answered.is_some())
    }

    /// The round trip between the call's ends, as far as RTCP shows it.
    pub(crate) fn round_trip_ms(&self) -> f64 {
        let trips = self
            .answered_legs()
            .map(|(_, leg)| leg.leg_audio.reports.lasting_trip_ms());
        let (longest, second_longest) =
            trips.fold((0.0, 0.0), |(longest, second_longest): (f64, f64), trip| {
                (longest.max(trip), second_longest.max(longest.min(trip)))
            });
        longest + second_longest
    }

    /// The MOS of the worst stretch of any direction.
    fn mos(&self) -> Option<f64> {
        let directions = self
            .answered_legs()
            .flat_map(|(_, leg)| leg.leg_audio.directions());
        let heard = directions.filter(|(timeline, _)| timeline.packets >= MIN_PACKETS);
        heard
            .map(|(timeline, _)| {
                timeline
                    .grade
                    .mos(timeline.worst_degradation(), self.round_trip_ms())
            })
            .reduce(f64::min)
    }

    /// Whether audio was counted for at least half of the time since the answer.
    fn is_mostly_measured(&self, until: Timestamp) -> bool {
        let answered = self
            .legs
            .iter()
            .filter_map(|leg| leg.answered)
            .min()
            .unwrap_or(until);
        let ended = self
            .answered_legs()
            .map(|(_, leg)| leg.ended.map_or(until, |(at, _)| at))
            .max();
        2 * self.unmeasured <= ended.unwrap_or(until).since(answered)
    }

    fn state(&self, first: &Leg, failure: Option<&CallFailure>, is_final: bool) -> CallState {
        // A caller who gives up on a phone that never responds, or on an announcement of a refusal,
        // has not simply hung up.
        let has_callee = self
            .legs
            .iter()
            .skip(1)
            .any(|leg| leg.has_response && !leg.is_refused());
        let refusal = failure
            .filter(|call_failure| call_failure.code == CallFailureCode::Refused)
            .and_then(|call_failure| call_failure.status);
        match (first.answered, first.ended, first.status) {
            (Some(_), Some(_), _) if self.legs.iter().any(Leg::is_dropped) => CallState::Dropped,
            (Some(_), Some(_), _) => CallState::Completed,
            (Some(_), None, _) if !is_final => CallState::Talking,
            (None, None, _) | (None, _, Some(401 | 407)) if !is_final => CallState::Ringing,
            (_, None, _) if first.has_response => CallState::Unknown,
            _ if first.is_cancelled && (self.legs.len() == 1 || has_callee) => CallState::Cancelled,
            (.., Some(486 | 600)) => CallState::Busy,
            _ if first.is_cancelled && matches!(refusal, Some(486 | 600)) => CallState::Busy,
            _ => CallState::Failed,
        }
    }

    fn ended_by(&self, first: &Leg) -> Option<CallEnder> {
        let (at, is_by_peer) = first.ended?;
        let is_cause = |leg: &Leg| {
            leg.ended.is_some_and(|(time, was_ended_by_peer)| {
                was_ended_by_peer && time <= at && at.since(time) < LINGER_TIME
            })
        };
        Some(match is_by_peer {
            true if first.is_inbound => CallEnder::Caller,
            false if !self.legs.iter().skip(1).any(is_cause) => CallEnder::Server,
            _ => CallEnder::Callee,
        })
    }

    /// Builds the call's record. `now` is the current time for an ongoing call, and `None` for the
    /// final record.
    pub(crate) fn to_record(&self, now: Option<Timestamp>) -> CallRecord {
        let Some(first) = self.legs.first() else {
            return CallRecord::default();
        };
        let until = now.unwrap_or(self.last_active_at);
        let ended_by = self.ended_by(first);
        let legs = Vec::from_iter(self.legs.iter().map(|leg| CallLeg {
            side_is_guess: !self.is_side_known(leg),
            ..leg.to_call_leg((self.began, until), self.round_trip_ms(), now.is_none())
        }));
        let failure = failure::find_failure(self, ended_by.as_ref(), now);
        let state = self.state(first, failure.as_ref(), now.is_none());
        let stream_values = |value: fn(&AudioStream) -> Option<f64>| {
            let streams = || legs.iter().flat_map(|leg| &leg.streams);
            // A few packets before a change of the source say nothing about the call.
            let min_packets = streams()
                .map(|stream| stream.packets)
                .max()
                .unwrap_or(0)
                .min(100)
                / 4;
            streams()
                .filter(move |stream| min_packets <= stream.packets)
                .filter_map(value)
        };
        let (blame, finding) = blame::find_cause(self).unzip();
        let one_way = finding
            .as_ref()
            .is_some_and(|call_finding| is_one_way(&call_finding.code));
        let mos = match &finding {
            // A call with one-way or no audio is not a conversation, however good one direction
            // sounds.
            Some(call_finding) if one_way || call_finding.code == CallFindingCode::NoAudio => {
                Some(1.0)
            }
            Some(_) => self.mos(),
            // The good beginning of streams that have stopped says nothing about the rest.
            None if self.is_mostly_measured(until) => self.mos(),
            None => None,
        };
        let carrier = self
            .legs
            .iter()
            .filter(|leg| !leg.is_phone)
            .max_by_key(|leg| leg.answered.is_some());
        let is_ringing = state == CallState::Ringing;
        let mut record = CallRecord {
            id: self.id.clone(),
            at: self.began.into(),
            from: self.from.clone(),
            to: self.to.clone(),
            status: if is_ringing { None } else { first.status },
            seconds: first.answered.map_or(0, |at| {
                seconds_between(at, first.ended.map_or(until, |(end, _)| end))
            }),
            ended_by: if is_ringing { None } else { ended_by },
            state,
            trunk: carrier.map(trunk_name),
            joined_by_guess: self.is_joined_by_guess(),
            mos,
            loss_percent: stream_values(|stream| Some(stream.loss_percent)).reduce(f64::max),
            jitter_ms: stream_values(|stream| stream.jitter_ms).reduce(f64::max),
            one_way,
            blame,
            finding,
            failure,
            detail: String::new(),
            legs,
            server: None,
            system: first.hop.system.ip().to_string(),
        };
        record.detail = explanations::of_call(&record);
        record
    }
}

const fn is_one_way(code: &CallFindingCode) -> bool {
    matches!(
        code,
        CallFindingCode::PeerSilent
            | CallFindingCode::ServerSilent
            | CallFindingCode::NoneLeaves
            | CallFindingCode::Misdirected
            | CallFindingCode::Unheard
    )
}

/// The name of a leg's trunk. A caller's host is whatever the caller has typed, and so is a
/// callee's if a proxy has passed it on.
fn trunk_name(leg: &Leg) -> String {
    let is_name = leg
        .peer_host
        .ends_with(|last: char| last.is_ascii_alphabetic());
    if is_name && !leg.is_inbound {
        leg.peer_host.clone()
    } else {
        leg.hop.peer.ip().to_string()
    }
}

fn is_same_number(one: &str, other: &str) -> bool {
    let common_digits = one
        .bytes()
        .rev()
        .zip(other.bytes().rev())
        .take_while(|(a, b)| a == b && a.is_ascii_digit());
    (one == other && !one.is_empty()) || common_digits.count() >= SAME_DIGITS
}
