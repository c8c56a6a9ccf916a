//! Finds the cause of bad audio. A system passes on what it gets, so bad audio that leaves it is
//! the server's fault only if it arrived better.

use api_types::compute::{
    AudioState as State, Blame, CallFinding, CallFindingCode as Code, ServerStrain,
};

use crate::call::Call;
use crate::leg::Leg;
use crate::rating::{Degradation, delay_impairment};
use crate::timeline::{MIN_PACKETS, Span, Timeline, Worst};
use crate::{rounded, seconds_between};

/// The network towards a peer is blamed if the peer reports twice the degradation that left the
/// system, plus this many percent.
const NETWORK_MARGIN_PERCENT: f64 = 2.0;
/// Throttling counts as a cause from this percentage of a call's time. The next constant is the
/// threshold for other waiting.
const THROTTLED_PERCENT: u64 = 1;
const WAITING_PERCENT: u64 = 10;

type Verdict = (Blame, CallFinding);

/// Where audio has become bad.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    BeforeArrival,
    InTheSystem,
    OnTheWayOut,
}

/// A bad stretch, traced to the leg and the direction that show its origin.
#[derive(Clone, Copy)]
struct Trace<'a> {
    origin: Origin,
    index: usize,
    leg: &'a Leg,
    worst: Worst,
}

/// The cause of a call's bad audio; `None` if the audio was good, or nothing is known.
pub(crate) fn find_cause(call: &Call) -> Option<Verdict> {
    blame_silence(call).or_else(|| blame_impairment(call))
}

fn side_to_blame(call: &Call, leg: &Leg) -> Blame {
    match call.is_side_known(leg) {
        true if leg.is_phone => Blame::Phone,
        true => Blame::Carrier,
        false => Blame::Unknown,
    }
}

fn finding(call: &Call, code: Code, leg: usize, span: Span) -> CallFinding {
    let (from, until) = span;
    let from_second = seconds_between(call.began, from);
    let until_second = seconds_between(call.began, until);
    CallFinding {
        code,
        leg,
        from_second,
        until_second,
        ..CallFinding::default()
    }
}

/// Finds why a listener heard nothing in one direction. Causes are checked in order, since each
/// explains those that follow it.
fn blame_silence(call: &Call) -> Option<Verdict> {
    let first_fault = |state, direction: fn(&Leg) -> &Timeline| {
        call.answered_legs()
            .find_map(|(index, leg)| Some((index, leg, direction(leg).longest_fault(&state)?.span)))
    };
    let overlaps = |one: Span, other: Span| one.0 < other.1 && other.0 < one.1;
    let other_legs = |index, span| {
        let is_active_during_span = move |leg: &Leg| {
            overlaps(
                span,
                (
                    leg.answered.unwrap_or(span.1),
                    leg.ended.map_or(span.1, |ended| ended.0),
                ),
            )
        };
        call.answered_legs()
            .filter(move |(other, leg)| *other != index && is_active_during_span(leg))
    };
    if let Some((index, leg, span)) = first_fault(State::Misdirected, |leg| &leg.leg_audio.leaving)
    {
        let [sent_to, comes_from] =
            [0, 1].map(|end| Some(leg.leg_audio.misdirected?.get(end)?.to_string()));
        return Some((
            side_to_blame(call, leg),
            CallFinding {
                sent_to,
                comes_from,
                ..finding(call, Code::Misdirected, index, span)
            },
        ));
    }
    if let Some((index, leg, span)) = first_fault(State::Missing, |leg| &leg.leg_audio.arriving) {
        let is_silent = |other: &Leg| {
            other
                .leg_audio
                .arriving
                .longest_fault(&State::Missing)
                .is_some_and(|stretch| overlaps(stretch.span, span))
        };
        let is_silent_everywhere = other_legs(index, span).any(|(_, other)| is_silent(other))
            || (leg.leg_audio.leaving.packets + leg.leg_audio.arriving.packets == 0
                && other_legs(index, span).count() == 0);
        let (blame, code) = if is_silent_everywhere {
            (Blame::Unknown, Code::NoAudio)
        } else {
            (side_to_blame(call, leg), Code::PeerSilent)
        };
        return Some((blame, finding(call, code, index, span)));
    }
    if let Some((index, leg, span)) = first_fault(State::Unheard, |leg| &leg.leg_audio.leaving) {
        return Some((
            side_to_blame(call, leg),
            finding(call, Code::Unheard, index, span),
        ));
    }
    let (index, _, span) = first_fault(State::Missing, |leg| &leg.leg_audio.leaving)?;
    let has_source = other_legs(index, span).next().is_some();
    let (blame, code) = if has_source {
        (Blame::Server, Code::ServerSilent)
    } else {
        (Blame::Unknown, Code::NoneLeaves)
    };
    Some((blame, finding(call, code, index, span)))
}

/// Finds the cause of loss, jitter or delay.
fn blame_impairment(call: &Call) -> Option<Verdict> {
    let round_trip_ms = call.round_trip_ms();
    let directions = call.answered_legs().flat_map(|(index, leg)| {
        leg.leg_audio
            .directions()
            .map(|direction| (index, leg, direction))
    });
    let bad = Vec::from_iter(directions.filter(|(.., (timeline, _))| {
        timeline.packets >= MIN_PACKETS
            && timeline
                .grade
                .is_bad(timeline.worst_degradation(), round_trip_ms)
    }));
    let degraded = bad.iter().filter(|(.., (timeline, _))| {
        delay_impairment(round_trip_ms) < timeline.grade.impairment(timeline.worst_degradation())
    });
    let traces = Vec::from_iter(
        degraded.map(|(index, leg, (_, is_inbound))| trace_origin(call, *index, leg, *is_inbound)),
    );
    let worst = |origin| {
        let of_origin = traces.iter().filter(|trace| trace.origin == origin);
        of_origin.max_by(|one, other| {
            one.worst
                .degradation
                .effective_loss_percent()
                .total_cmp(&other.worst.degradation.effective_loss_percent())
        })
    };
    let system_verdict = worst(Origin::InTheSystem).map(|trace| blame_system(call, trace));
    // Resource pressure is common on a busy host, but these two findings are evidence by
    // themselves.
    let is_proven = |(_, found): &Verdict| {
        matches!(
            found.cause,
            Some(ServerStrain::Throttling | ServerStrain::FullBuffers)
        )
    };
    let on_the_way = |trace: &Trace<'_>| {
        (
            side_to_blame(call, trace.leg),
            finding_with_stats(call, Code::LostOnTheWay, trace),
        )
    };
    (system_verdict.clone().filter(is_proven))
        .or_else(|| {
            worst(Origin::BeforeArrival).map(|trace| blame_before_arrival(call, trace, &traces))
        })
        .or(system_verdict)
        .or_else(|| worst(Origin::OnTheWayOut).map(on_the_way))
        .or_else(|| {
            if bad.is_empty() {
                None
            } else {
                blame_delay(call)
            }
        })
}

fn trace_origin<'a>(call: &'a Call, index: usize, leg: &'a Leg, is_inbound: bool) -> Trace<'a> {
    let leaving = leg.leg_audio.leaving.worst;
    let reported = leg.leg_audio.leaving.worst_reported;
    let source = leaving
        .source
        .filter(|(_, arrived)| explains(*arrived, leaving.degradation));
    let (origin, (index, leg), worst) =
        match source.and_then(|(index, _)| Some((index, call.legs.get(index)?))) {
            _ if is_inbound => (
                Origin::BeforeArrival,
                (index, leg),
                leg.leg_audio.arriving.worst,
            ),
            _ if 2.0 * leaving.degradation.effective_loss_percent() + NETWORK_MARGIN_PERCENT
                <= reported.degradation.effective_loss_percent() =>
            {
                (Origin::OnTheWayOut, (index, leg), reported)
            }
            Some(source) => (
                Origin::BeforeArrival,
                source,
                source.1.leg_audio.arriving.worst,
            ),
            None => (Origin::InTheSystem, (index, leg), leaving),
        };
    Trace {
        origin,
        index,
        leg,
        worst,
    }
}

fn finding_with_stats(
    call: &Call,
    code: Code,
    Trace {
        origin,
        index,
        leg,
        worst,
    }: &Trace<'_>,
) -> CallFinding {
    let timeline = if *origin == Origin::BeforeArrival {
        &leg.leg_audio.arriving
    } else {
        &leg.leg_audio.leaving
    };
    CallFinding {
        loss_percent: rounded(worst.degradation.missed_percent(), 1),
        jitter_ms: rounded(worst.degradation.jitter_ms, 1),
        ..finding(call, code, *index, timeline.bad_span_around(worst.span))
    }
}

fn blame_before_arrival(call: &Call, worst: &Trace<'_>, traces: &[Trace<'_>]) -> Verdict {
    let is_other_peer_bad_too = traces
        .iter()
        .filter(|other| other.origin == Origin::BeforeArrival)
        .any(|other| {
            other.leg.hop.peer.ip() != worst.leg.hop.peer.ip()
                && worst.worst.degradation.effective_loss_percent()
                    < 3.0 * other.worst.degradation.effective_loss_percent()
        });
    let (blame, code) = if worst.leg.leg_audio.troubled_readings
        < 2 * worst.leg.leg_audio.jointly_troubled_readings
    {
        (Blame::Uplink, Code::ManyArriveBad)
    } else if is_other_peer_bad_too {
        (Blame::Unknown, Code::BothArriveBad)
    } else {
        (side_to_blame(call, worst.leg), Code::ArrivesBad)
    };
    (blame, finding_with_stats(call, code, worst))
}

fn blame_system(call: &Call, trace: &Trace<'_>) -> Verdict {
    let has_no_source_leg = trace
        .worst
        .source
        .is_none_or(|(index, _)| index == trace.index);
    let (cause, amount) = server_strain(call).unzip();
    // The audio's source may be a leg that was not joined, as in a conference, or lie outside a
    // capture.
    let may_have_other_source =
        (has_no_source_leg || call.is_joined_by_guess()) && call.has_troubled_neighbours;
    let is_proven = matches!(
        cause,
        Some(ServerStrain::Throttling | ServerStrain::FullBuffers)
    );
    if (may_have_other_source && !is_proven) || (has_no_source_leg && call.pressure.is_none()) {
        return (
            Blame::Unknown,
            finding_with_stats(call, Code::LeavesBad, trace),
        );
    }
    (
        Blame::Server,
        CallFinding {
            cause,
            amount: amount.unwrap_or(0),
            ..finding_with_stats(call, Code::LeavesWorse, trace)
        },
    )
}

/// Blames the side that accounts for two thirds of the round trip.
fn blame_delay(call: &Call) -> Option<Verdict> {
    let round_trip_ms = call.round_trip_ms();
    let leg_round_trip_ms = |leg: &Leg| leg.leg_audio.reports.lasting_trip_ms();
    let (index, leg) = call.answered_legs().max_by(|(_, one), (_, other)| {
        leg_round_trip_ms(one).total_cmp(&leg_round_trip_ms(other))
    })?;
    let found = CallFinding {
        code: Code::Delayed,
        leg: index,
        round_trip_ms: Some(round_trip_ms.round()),
        ..CallFinding::default()
    };
    Some((
        if 2.0 * round_trip_ms <= 3.0 * leg_round_trip_ms(leg) {
            side_to_blame(call, leg)
        } else {
            Blame::Unknown
        },
        found,
    ))
}

/// Whether the degradation of arriving audio explains that of leaving audio. A system that
/// renumbers packets turns their loss into jitter.
fn explains(arrived: Degradation, leaving: Degradation) -> bool {
    leaving.missed_percent() <= 1.5 * arrived.missed_percent() + 1.0
        && leaving.jitter_ms <= 1.5 * arrived.jitter_ms + 0.6 * arrived.missed_percent() + 8.0
}

/// The first strain on the server that is significant for this call, with its amount.
fn server_strain(call: &Call) -> Option<(ServerStrain, u64)> {
    let pressure = call.pressure?;
    let millis = call.last_active_at.since(call.began).as_millis() as u64;
    let significant_millis = |micros: u64, percent| {
        Some(micros / 1_000).filter(|strained_millis| millis * percent < strained_millis * 100)
    };
    let causes = [
        (
            ServerStrain::Throttling,
            significant_millis(pressure.throttled, THROTTLED_PERCENT),
        ),
        (
            ServerStrain::FullBuffers,
            Some(pressure.buffer_drops).filter(|drops| *drops > 0),
        ),
        (
            ServerStrain::MemoryPressure,
            significant_millis(pressure.memory_pressure, WAITING_PERCENT),
        ),
        (
            ServerStrain::Steal,
            significant_millis(pressure.steal, WAITING_PERCENT),
        ),
        (
            ServerStrain::CpuPressure,
            significant_millis(pressure.cpu_pressure, WAITING_PERCENT),
        ),
    ];
    causes
        .into_iter()
        .find_map(|(cause, amount)| Some((cause, amount?)))
}
