//! Whose fault bad sound is. A system passes on what it gets, so bad audio that leaves it blames
//! the server only if it has arrived better.

use api_types::compute::{Blame, CallFinding, CallFindingCode as Code, ServerStrain};

use crate::call::Call;
use crate::leg::Leg;
use crate::rounded;
use crate::stream::{BAD_PERCENT, Tally};

/// The share of a call's time, in percent, from which throttling is a cause, and other waiting.
const THROTTLED_PERCENT: u64 = 1;
const WAITING_PERCENT: u64 = 10;

type Verdict = (Blame, CallFinding);

/// `None` if the call has sounded well, or nothing is known.
pub(crate) fn find(call: &Call) -> Option<Verdict> {
    let worse = leaves_worse(call);
    // Pressure is common on a busy host. These two are evidence by themselves.
    let is_proven = |(_, found): &Verdict| {
        matches!(found.cause, Some(ServerStrain::Throttling | ServerStrain::FullBuffers))
    };
    one_way(call)
        .or(worse.clone().filter(is_proven))
        .or_else(|| arrives_bad(call))
        .or(worse)
        .or_else(|| lost_on_the_way(call))
}

fn legs(call: &Call) -> impl Iterator<Item = (usize, &Leg)> {
    call.legs.iter().enumerate().filter(|(_, leg)| leg.answered.is_some())
}

const fn side(leg: &Leg) -> Blame {
    if leg.is_phone { Blame::Phone } else { Blame::Carrier }
}

fn finding(code: Code, leg: usize, tally: Tally) -> CallFinding {
    let (loss_percent, jitter_ms) = (rounded(tally.missed_percent(), 1), rounded(tally.jitter_ms(), 1));
    CallFinding { code, leg, loss_percent, jitter_ms, cause: None, amount: 0 }
}

fn one_way(call: &Call) -> Option<Verdict> {
    let unserved = legs(call).find(|(_, leg)| leg.is_system_silent());
    let is_silent = |leg: &Leg| leg.is_peer_silent() || (unserved.is_some() && leg.tally(true).packets == 0);
    match legs(call).find(|(_, leg)| is_silent(leg)) {
        Some((place, leg)) => Some((side(leg), finding(Code::PeerSilent, place, Tally::default()))),
        None => {
            unserved.map(|(place, _)| (Blame::Server, finding(Code::ServerSilent, place, Tally::default())))
        }
    }
}

fn arrives_bad(call: &Call) -> Option<Verdict> {
    let harm = |leg: &Leg| leg.tally(true).missed_percent() + leg.tally(true).jitter_ms() / 5.0;
    let bad = || legs(call).filter(|(_, leg)| leg.tally(true).is_bad());
    let (place, worst) = bad().max_by(|(_, one), (_, other)| harm(one).total_cmp(&harm(other)))?;
    let has_rival =
        bad().any(|(_, leg)| leg.hop.peer.ip() != worst.hop.peer.ip() && harm(worst) < 3.0 * harm(leg));
    let (blame, code) = if worst.hearing.troubled < 2 * worst.hearing.troubled_with_others {
        (Blame::Uplink, Code::ManyArriveBad)
    } else if has_rival {
        (Blame::Unknown, Code::BothArriveBad)
    } else {
        (side(worst), Code::ArrivesBad)
    };
    Some((blame, finding(code, place, worst.tally(true))))
}

fn leaves_worse(call: &Call) -> Option<Verdict> {
    let is_alone = legs(call).count() == 1;
    let (place, leg) = legs(call).find(|(place, leg)| {
        let (left, mut sources) =
            (leg.tally(false), legs(call).filter(|(other, _)| is_alone || other != place));
        left.is_bad() && !sources.any(|(_, source)| explains(source.tally(true), left))
    })?;
    let (cause, amount) = cause(call).unzip();
    // Its source may be a leg that was not joined, as in a conference, or lie outside a capture.
    let may_have_other_source = (is_alone || call.is_guess()) && call.has_troubled_neighbours;
    if cause.is_none() && (may_have_other_source || (is_alone && call.strain.is_none())) {
        return Some((Blame::Unknown, finding(Code::LeavesBad, place, leg.tally(false))));
    }
    let found = finding(Code::LeavesWorse, place, leg.tally(false));
    Some((Blame::Server, CallFinding { cause, amount: amount.unwrap_or(0), ..found }))
}

/// A system that numbers packets again turns their loss into jitter.
fn explains(arrived: Tally, left: Tally) -> bool {
    left.missed_percent() <= 1.5 * arrived.missed_percent() + 1.0
        && left.jitter_ms() <= 1.5 * arrived.jitter_ms() + 0.6 * arrived.missed_percent() + 8.0
}

fn cause(call: &Call) -> Option<(ServerStrain, u64)> {
    let (strain, millis) = (call.strain?, call.active.since(call.began).as_millis() as u64);
    let time = |micros: u64, percent| Some(micros / 1_000).filter(|own| millis * percent < own * 100);
    let causes = [
        (ServerStrain::Throttling, time(strain.throttled, THROTTLED_PERCENT)),
        (ServerStrain::FullBuffers, Some(strain.buffer_drops).filter(|drops| 0 < *drops)),
        (ServerStrain::MemoryPressure, time(strain.memory_pressure, WAITING_PERCENT)),
        (ServerStrain::Steal, time(strain.steal, WAITING_PERCENT)),
        (ServerStrain::CpuPressure, time(strain.cpu_pressure, WAITING_PERCENT)),
    ];
    causes.into_iter().find_map(|(cause, amount)| Some((cause, amount?)))
}

fn lost_on_the_way(call: &Call) -> Option<Verdict> {
    legs(call).find_map(|(place, leg)| {
        let (reported, left) = (leg.reports.loss_percent()?, leg.tally(false));
        let found =
            CallFinding { loss_percent: rounded(reported, 1), ..finding(Code::LostOnTheWay, place, left) };
        (2.0 * left.missed_percent() + BAD_PERCENT <= reported).then(|| (side(leg), found))
    })
}
