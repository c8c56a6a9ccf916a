//! One call that is not over yet, and its record.

use std::time::Duration;

use api_types::compute::{AudioStream, CallEnder, CallFindingCode, CallRecord, CallState};
use engine_protocol::audio::Strain;
use log_format::time::Timestamp;
use sensors::signalling::Signal;

use crate::leg::Leg;
use crate::{blame, index, sentences};

/// The most legs of a call. Further phones of a group get calls of their own.
pub(crate) const MAX_LEGS: usize = 64;
/// A system passes a call on within this time, unless a menu or a queue comes between.
const PASSED_ON: Duration = Duration::from_secs(1);
/// Numbers are the same if so many of their last digits are.
const SAME_DIGITS: usize = 6;
/// How long a call waits for its last messages and counts.
const AFTERMATH: Duration = Duration::from_secs(6);
/// How long it lasts without a message or audio: before a response, while it rings, and answered.
const TIMEOUTS: [Duration; 3] =
    [Duration::from_secs(33), Duration::from_secs(600), Duration::from_secs(4 * 3_600)];

pub(crate) struct Call {
    id: String,
    pub(crate) began: Timestamp,
    from: String,
    to: String,
    pub(crate) legs: Vec<Leg>,
    /// Its last message or audio.
    pub(crate) active: Timestamp,
    /// What has held the server up while it had audio; `None` if that is not known.
    pub(crate) strain: Option<Strain>,
    /// Whether audio of the system's other calls has arrived bad meanwhile.
    pub(crate) has_troubled_neighbours: bool,
    /// Whether the store has a first record of it.
    pub(crate) is_announced: bool,
}

impl Call {
    pub(crate) fn new(first: &Signal) -> Self {
        Self {
            id: index::call_id(first.hop.at, &first.call_id),
            began: first.hop.at,
            from: first.from.clone(),
            to: first.to.clone(),
            legs: Vec::new(),
            active: first.hop.at,
            strain: None,
            has_troubled_neighbours: false,
            is_announced: false,
        }
    }

    /// How likely the system's INVITE to `account` continues this call; `None`: it does not.
    pub(crate) fn likeness(&self, invite: &Signal, account: &str) -> Option<impl Ord + use<>> {
        let first = self.legs.first().filter(|first| first.is_inbound && first.ended.is_none())?;
        let is_passed_on = self.legs.iter().skip(1).any(|leg| leg.ended.is_none());
        let is_bridged = self.legs.iter().skip(1).any(|leg| leg.ended.is_none() && leg.answered.is_some());
        let is_fresh = first.answered.is_none() && invite.hop.at.since(self.active) < PASSED_ON;
        let has_caller = is_same_number(&self.from, &invite.from);
        let has_callee = is_same_number(&self.to, &invite.to) || self.to == account;
        let fits = !is_bridged && (has_caller || is_fresh || (has_callee && !is_passed_on));
        (fits && self.legs.len() < MAX_LEGS).then_some((
            u8::from(has_caller) + u8::from(has_callee),
            !is_passed_on,
            is_fresh,
        ))
    }

    /// Whether the system has begun this call to pass on a peer's INVITE that comes only now. A
    /// sensor holds a stranger's INVITE back until the system has accepted it.
    pub(crate) fn has_overtaken(&self, invite: &Signal) -> bool {
        let is_related = || {
            self.legs.iter().any(|leg| leg.call_id == invite.call_id)
                || is_same_number(&self.from, &invite.from)
                || is_same_number(&self.to, &invite.to)
        };
        invite.is_peers_request()
            && invite.hop.at < self.began
            && self.began.since(invite.hop.at) < PASSED_ON
            && !self.is_announced
            && self.legs.iter().all(|leg| !leg.is_inbound)
            && is_related()
    }

    /// Adds the leg that this message opens. The caller's is the first, also if it comes late.
    pub(crate) fn add(&mut self, leg: Leg, first: &Signal) {
        if self.has_overtaken(first) {
            let legs = Vec::from_iter([leg].into_iter().chain(self.legs.drain(..)));
            *self = Self { legs, active: self.active, ..Self::new(first) };
        } else {
            self.legs.push(leg);
        }
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.legs.iter().all(|leg| leg.ended.is_some())
    }

    pub(crate) fn is_over(&self, now: Timestamp) -> bool {
        let has_caller_gone = self.legs.first().is_some_and(|first| first.ended.is_some());
        self.legs.iter().all(|leg| match leg.ended {
            // A person may have to type the password.
            Some((at, _)) => (if leg.is_challenged() { TIMEOUTS[0] } else { AFTERMATH }) <= now.since(at),
            None if leg.answered.is_some() => TIMEOUTS[2] <= now.since(self.active),
            None if leg.has_response && !has_caller_gone => TIMEOUTS[1] <= now.since(self.active),
            None => TIMEOUTS[0] <= now.since(self.active),
        })
    }

    /// Whether nothing proves that the legs belong together: neither a Call-ID nor an SSRC.
    pub(crate) fn is_guess(&self) -> bool {
        let [first, others @ ..] = &self.legs[..] else { return false };
        let shares_audio = |leg: &Leg| {
            leg.streams.iter().any(|one| {
                first.streams.iter().any(|own| own.id.ssrc == one.id.ssrc && own.is_inbound != one.is_inbound)
            })
        };
        others.iter().any(|leg| leg.call_id != first.call_id && !shares_audio(leg))
    }

    fn state(&self, first: &Leg, is_final: bool) -> CallState {
        match (first.answered, first.ended, first.status) {
            (Some(_), Some(_), _) => CallState::Completed,
            (Some(_), None, _) if !is_final => CallState::Talking,
            (None, None, _) | (None, _, Some(401 | 407)) if !is_final => CallState::Ringing,
            (_, None, _) if first.has_response => CallState::Unknown,
            // A caller who gives up on a phone that never responds has not simply hung up.
            _ if first.is_cancelled
                && (self.legs.len() == 1 || self.legs.iter().skip(1).any(|leg| leg.has_response)) =>
            {
                CallState::Cancelled
            }
            (.., Some(486 | 600)) => CallState::Busy,
            _ => CallState::Failed,
        }
    }

    fn ended_by(&self, first: &Leg) -> Option<CallEnder> {
        let (at, is_by_peer) = first.ended?;
        let is_cause = |leg: &Leg| {
            leg.ended.is_some_and(|(own, is_peers)| is_peers && own <= at && at.since(own) < AFTERMATH)
        };
        Some(match is_by_peer {
            true if first.is_inbound => CallEnder::Caller,
            false if !self.legs.iter().skip(1).any(is_cause) => CallEnder::Server,
            _ => CallEnder::Callee,
        })
    }

    /// The record of a call that goes on at `now`; `None`: nothing more will be seen of it.
    pub(crate) fn record(&self, now: Option<Timestamp>) -> CallRecord {
        let Some(first) = self.legs.first() else { return CallRecord::default() };
        let (legs, state) =
            (Vec::from_iter(self.legs.iter().map(Leg::shown)), self.state(first, now.is_none()));
        let figures = |figure: fn(&AudioStream) -> Option<f64>| {
            let streams = || legs.iter().flat_map(|leg| &leg.streams);
            // A few packets before a change of the source say nothing about the call.
            let enough = streams().map(|stream| stream.packets).max().unwrap_or(0).min(100) / 4;
            streams().filter(move |stream| enough <= stream.packets).filter_map(figure)
        };
        let (blame, finding) = blame::find(self).unzip();
        let end = first.ended.map(|(at, _)| at).or(now).unwrap_or(self.active);
        let carrier = self.legs.iter().filter(|leg| !leg.is_phone).max_by_key(|leg| leg.answered.is_some());
        let is_ringing = state == CallState::Ringing;
        let mut record = CallRecord {
            id: self.id.clone(),
            at: self.began.into(),
            from: self.from.clone(),
            to: self.to.clone(),
            status: first.status.filter(|_| !is_ringing),
            seconds: first.answered.map_or(0, |at| end.since(at).as_secs_f64().round() as u32),
            ended_by: self.ended_by(first).filter(|_| !is_ringing),
            state,
            trunk: carrier.map(trunk),
            joined_by_guess: self.is_guess(),
            mos: figures(|stream| Some(stream.mos)).reduce(f64::min),
            loss_percent: figures(|stream| Some(stream.loss_percent)).reduce(f64::max),
            jitter_ms: figures(|stream| stream.jitter_ms).reduce(f64::max),
            one_way: finding.as_ref().is_some_and(|own| {
                matches!(own.code, CallFindingCode::PeerSilent | CallFindingCode::ServerSilent)
            }),
            blame,
            finding,
            detail: String::new(),
            legs,
            server: None,
            system: first.hop.system.ip().to_string(),
        };
        // Nobody can talk in such a call, however well its one direction sounds.
        record.mos = if record.one_way { Some(1.0) } else { record.mos };
        record.detail = sentences::of_call(&record);
        record
    }
}

/// A caller's host is what he has typed, and so is a callee's if a proxy has passed it on.
fn trunk(leg: &Leg) -> String {
    let is_name = leg.peer_host.ends_with(|last: char| last.is_ascii_alphabetic());
    if is_name && !leg.is_inbound { leg.peer_host.clone() } else { leg.hop.peer.ip().to_string() }
}

fn is_same_number(one: &str, other: &str) -> bool {
    let same = one.bytes().rev().zip(other.bytes().rev()).take_while(|(a, b)| a == b && a.is_ascii_digit());
    (one == other && !one.is_empty()) || SAME_DIGITS <= same.count()
}
