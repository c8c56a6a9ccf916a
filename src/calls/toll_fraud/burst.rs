//! Chooses the destinations that a burst of calls closes, and those that it spares.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::event::{Toll, TollStop, TrunkPrefixes};
use log_format::time::Timestamp;

use super::baseline::BaselineLearner;
use super::{TollCall, TollPolicy};

/// The destinations to close for these calls, which are in order; `None` if the stop in the log
/// already covers them.
pub(super) fn wider_stop(
    calls: &[&TollCall],
    baseline: &BaselineLearner,
    policy: &TollPolicy,
    now: Timestamp,
) -> Option<TollStop> {
    let closed = numbering::ClosedDestinations {
        is_home_only: false,
        ..policy.closed_destinations()
    };
    let to_new_destinations = calls
        .iter()
        .copied()
        .filter(|call| baseline.is_new_destination(call.charge.toll));
    let (stopped, passing): (Vec<_>, Vec<_>) =
        to_new_destinations.partition(|call| closed.is_closed(call.charge.toll));
    let mut stop = policy.stop.clone().unwrap_or_default();
    let mut calls_to_close = stopped;
    if let Some(span) =
        baseline.excess_of_new(&Vec::from_iter(passing.iter().map(|call| call.charge)), now)
    {
        let burst = burst_among(&passing, span, now);
        let began = burst.iter().map(|call| call.charge.began).min()?;
        let is_of_burst = |toll: &Toll| burst.iter().any(|call| call.charge.toll == *toll);
        let answered = passing
            .iter()
            .filter(|call| call.charge.answered.is_some())
            .map(|call| call.charge.toll);
        let earlier = baseline
            .called_before(began)
            .chain(answered)
            .chain(stop.spared.take().unwrap_or_default());
        let spared = BTreeSet::from_iter(
            earlier.filter(|toll| !is_of_burst(toll) && !stop.burst.contains(toll)),
        );
        stop.spared = Some(spared.into_iter().take(TollStop::MAX).collect());
        calls_to_close.extend(burst);
    }
    for call in calls_to_close {
        if stop.burst.len() < TollStop::MAX && !stop.burst.contains(&call.charge.toll) {
            stop.burst.push(call.charge.toll);
        }
        let lead = call
            .costly
            .lead
            .as_ref()
            .filter(|lead| !stop.leads.contains(lead));
        let extended_leads = Vec::from_iter(stop.leads.iter().chain(lead).cloned());
        if TrunkPrefixes::are_valid(&extended_leads) {
            stop.leads = extended_leads;
        }
    }
    stop.burst.sort();
    (!stop.burst.is_empty() && policy.stop.as_ref() != Some(&stop)).then_some(stop)
}

/// The calls that make the burst. An office may call its own partner just before or during a
/// thief's calls, so these are only the calls from one address to the destinations that came last.
fn burst_among<'a>(calls: &[&'a TollCall], span: Duration, now: Timestamp) -> Vec<&'a TollCall> {
    let is_recent = |call: &&TollCall| {
        call.charge
            .ended
            .is_none_or(|ended| now.since(ended) < span)
    };
    let recent = Vec::from_iter(calls.iter().copied().filter(is_recent));
    let mut first_calls = BTreeMap::<Toll, Timestamp>::new();
    let mut counts = BTreeMap::<Toll, usize>::new();
    for call in calls {
        first_calls
            .entry(call.charge.toll)
            .or_insert(call.charge.began);
    }
    for call in recent.iter() {
        *counts.entry(call.charge.toll).or_default() += 1;
    }
    let first_call = |call: &TollCall| first_calls.get(&call.charge.toll).copied();
    let is_repeated = |call: &&&TollCall| {
        counts
            .get(&call.charge.toll)
            .is_some_and(|count| *count > 1)
    };
    // An attacker who calls another country each time has no repeated destination.
    let repeated = recent
        .iter()
        .filter(is_repeated)
        .max_by_key(|call| first_call(call));
    let Some(leading) = repeated.or(recent.last()) else {
        return Vec::new();
    };
    let began = repeated.and_then(|call| first_call(call));
    let is_of_attacker = |call: &&TollCall| {
        let has_same_origin = call.origin.address.ip() == leading.origin.address.ip();
        call.charge.toll == leading.charge.toll || (has_same_origin && began <= first_call(call))
    };
    recent.iter().copied().filter(is_of_attacker).collect()
}
