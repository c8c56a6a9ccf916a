//! Answers queries about the calls that this host has recorded. The functions read files, and so
//! they block.

use api::ports::{CallAnswer, CallQuery, CallQuestion};
use api_types::compute::{CallFilter, CallGap, CallGapCode};
use calls::Search;
use log_format::time::Timestamp;
use projections::customers::RecordedSystem;

use crate::runtime::handle::HostHandle;
use crate::runtime::sensing::calls::RecordingSettings;
use crate::runtime::sensing::sensor::SensorState;

pub(super) fn answer(
    host: &HostHandle,
    sensors: &SensorState,
    CallQuery { systems, question }: &CallQuery,
) -> CallAnswer {
    let now = host.clocks.system();
    let mut answer = CallAnswer::default();
    for (system, customer) in systems {
        // The two hosts may briefly disagree on which customer owns the server.
        let settings = RecordingSettings::of_owner(&host.views(), *system, customer);
        let Some((search, open_calls)) =
            settings.and_then(|settings| sensors.calls.search(*system, &settings, now))
        else {
            continue;
        };
        let since = match question {
            CallQuestion::List(filter) => {
                answer.calls.extend(
                    search
                        .calls(filter, open_calls)
                        .into_iter()
                        .map(|call| (*system, call)),
                );
                answer.calls.sort_by(|(_, a), (_, b)| b.id.cmp(&a.id));
                answer.calls.truncate(filter.limit);
                filter.since_micros
            }
            CallQuestion::Call(id, after) => {
                let filter = CallFilter {
                    call: Some(id.clone()),
                    limit: 1,
                    ..CallFilter::default()
                };
                let Some(call) = search.calls(&filter, open_calls).pop() else {
                    answer
                        .gaps
                        .extend(gaps_in_records(&search, &CallQuestion::List(filter), 0));
                    continue;
                };
                (answer.messages, answer.more) = search.messages_of_call(&call, *after);
                let began = Timestamp::parse(&call.at.0).map_or(0, |at| at.nanos() / 1_000);
                answer.calls.push((*system, call));
                began
            }
            CallQuestion::Account(account, after) => {
                (answer.messages, answer.more) = search.messages_of_account(account, *after);
                *after
            }
            CallQuestion::Quality { since, step } => {
                answer.series = search.quality(*since, *step);
                *since
            }
        };
        let is_local_server = |id| {
            host.views()
                .compute
                .inventory()
                .server(id)
                .is_some_and(|server| server.place.host == host.identity.host)
        };
        if matches!((system, question), (RecordedSystem::Server(id), CallQuestion::List(_) | CallQuestion::Quality { .. }) if is_local_server(*id))
        {
            answer
                .lacks
                .extend(search.losses(since).gaps.into_iter().map(|missing_calls| {
                    let since =
                        (missing_calls.since != 0).then(|| time_from_micros(missing_calls.since));
                    let until = Some(time_from_micros(missing_calls.until));
                    (
                        missing_calls.host,
                        CallGap {
                            code: CallGapCode::NotCopied,
                            since,
                            until,
                            ..CallGap::default()
                        },
                    )
                }));
        }
        for gap in gaps_in_records(&search, question, since) {
            match answer
                .gaps
                .iter_mut()
                .find(|existing| existing.code == gap.code)
            {
                Some(existing) => {
                    (existing.count, existing.until) = (
                        existing.count + gap.count,
                        existing
                            .until
                            .take()
                            .into_iter()
                            .chain(gap.until)
                            .max_by(|a, b| a.0.cmp(&b.0)),
                    )
                }
                None => answer.gaps.push(gap),
            }
        }
    }
    answer
}

fn gaps_in_records(
    search: &Search,
    question: &CallQuestion,
    since: u64,
) -> impl Iterator<Item = CallGap> + use<> {
    let losses = search.losses(since);
    let dropped = match question {
        CallQuestion::List(_) | CallQuestion::Quality { .. } => {
            (CallGapCode::CallsDropped, losses.calls_until, 0)
        }
        CallQuestion::Call(..) => (CallGapCode::MessagesDropped, losses.messages_until, 0),
        CallQuestion::Account(..) => (
            CallGapCode::MessagesDropped,
            losses.messages_until.max(losses.registrations_until),
            0,
        ),
    };
    let lost = [
        dropped,
        (CallGapCode::Overload, losses.skipped_at, losses.skipped),
    ]
    .into_iter()
    .filter(|(_, until, _)| *until != 0);
    let damage = search.has_met_damage.get().then(|| CallGap {
        code: CallGapCode::Damaged,
        ..CallGap::default()
    });
    lost.map(move |(code, until, count)| CallGap {
        code,
        until: Some(time_from_micros(until)),
        count,
        ..CallGap::default()
    })
    .chain(damage)
}

fn time_from_micros(micros: u64) -> api_types::Time {
    Timestamp::from_nanos(micros.saturating_mul(1_000)).into()
}
