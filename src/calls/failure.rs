//! Finds what went wrong with the legs of a call, and whether the call as a whole has failed.

use std::time::Duration;

use api_types::compute::{
    CallEnder, CallFailure, CallFailureCode as Code, CallLeg, CallRecord, CallState, LegOutcome,
};
use log_format::time::Timestamp;

use crate::call::Call;
use crate::leg::Leg;
use crate::{explanations, seconds_between};

/// A reachable peer responds within this time.
const RESPONDS_WITHIN: Duration = Duration::from_secs(2);

/// Finds why a call has failed. `now` is `None` if nothing more will be seen of the call.
pub(crate) fn find_failure(
    call: &Call,
    ender: Option<&CallEnder>,
    now: Option<Timestamp>,
) -> Option<CallFailure> {
    let first = call.legs.first()?;
    let legs = || call.legs.iter().enumerate();
    // A system passes a fault on to the other legs, so the first one that shows it has the cause.
    let broken = legs().filter_map(|(index, leg)| Some((index, leg, leg.fault.clone()?)));
    let rank = |leg: &Leg, code: &Code, by_peer: bool| {
        (
            *code == Code::EndedByFault,
            !by_peer,
            leg.ended.map(|(at, _)| at),
        )
    };
    if let Some((leg, _, (code, by_peer, status))) =
        broken.min_by_key(|(_, leg, broken)| rank(leg, &broken.0, broken.1))
    {
        return Some(CallFailure {
            code,
            leg,
            by_peer,
            status,
        });
    }
    let is_unresponsive = |leg: &Leg| {
        !leg.has_response && now.is_none_or(|now| now.since(leg.hop.at) >= RESPONDS_WITHIN)
    };
    let is_refused = |leg: &Leg| leg.is_refused() && (now.is_none() || !leg.is_challenged());
    let failure = |(index, leg): (usize, &Leg)| {
        let (code, status) = if is_refused(leg) {
            (Code::Refused, leg.status)
        } else {
            (Code::NoResponse, None)
        };
        CallFailure {
            code,
            leg: index,
            by_peer: !leg.is_inbound,
            status,
        }
    };
    let outbound_legs = || legs().filter(|(_, leg)| !leg.is_inbound);
    // A refusal does not matter while another leg is ringing or answered, or if the system has its
    // own reason.
    let refusal_is_cause = outbound_legs().all(|(_, leg)| is_unresponsive(leg) || is_refused(leg))
        && (!is_refused(first) || ender != Some(&CallEnder::Server));
    let refused = outbound_legs().rfind(|(_, leg)| {
        refusal_is_cause && is_refused(leg) && !matches!(leg.status, Some(300..400))
    });
    let of_caller = (is_refused(first) || is_unresponsive(first)).then_some((0, first));
    refused
        .or_else(|| outbound_legs().rfind(|(_, leg)| is_unresponsive(leg)))
        .or(of_caller)
        .map(failure)
}

/// Whether a leg was refused, got no response, or was broken.
pub(crate) fn has_failed(leg: &CallLeg) -> bool {
    match leg.outcome {
        Some(LegOutcome::Unanswered) => !leg.responded,
        Some(
            LegOutcome::Refused
            | LegOutcome::Unacknowledged
            | LegOutcome::Dropped
            | LegOutcome::Cut,
        ) => true,
        Some(LegOutcome::Ringing | LegOutcome::Answered | LegOutcome::Other(_)) | None => false,
    }
}

/// Whether the caller has not reached the callee, or was cut off.
pub(crate) fn is_failed(call: &CallRecord) -> bool {
    let has_callee = call.legs.iter().any(|leg| !leg.inbound && !has_failed(leg));
    matches!(
        call.state,
        CallState::Failed | CallState::Busy | CallState::Dropped
    ) || (call.failure.is_some() && !has_callee)
}

/// Marks a call as cut off because its server moved to another host. `until` is the last time at
/// which the call was known to be in progress, if that is later than its record.
pub(crate) fn mark_cut_off(mut call: CallRecord, until: Option<Timestamp>) -> CallRecord {
    if call.state != CallState::Unknown {
        return call;
    }
    let lasted = Timestamp::parse(&call.at.0)
        .zip(until)
        .map_or(0, |(began, until)| seconds_between(began, until));
    let last_seen_second = call
        .legs
        .iter()
        .flat_map(|leg| &leg.timeline)
        .map(|stretch| stretch.until_second)
        .max();
    let extra_seconds = lasted.saturating_sub(last_seen_second.unwrap_or(call.seconds));
    for leg in call.legs.iter_mut().filter(|leg| !leg.ended) {
        leg.seconds += if leg.status.is_some() {
            extra_seconds
        } else {
            0
        };
        leg.outcome = Some(LegOutcome::Cut);
    }
    call.seconds += if call.status.is_some() {
        extra_seconds
    } else {
        0
    };
    call.state = CallState::Dropped;
    call.failure = Some(CallFailure {
        code: Code::Cut,
        ..CallFailure::default()
    });
    call.detail = explanations::of_call(&call);
    call
}
