//! Queries every host that may have call records of a system, and records the read in the audit
//! log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api_types::Time;
use api_types::compute::{CallGap, CallGapCode, CallState, QualitySeries, ServerName};
use futures_util::future::join_all;
use log_format::event::Privilege;
use log_format::ids::{HostId, ServerId};
use projections::access::{Rights, SYSTEM};
use projections::cluster::HostState;
use projections::common::Refused;
use projections::customers::{FormerCalls, RecordedSystem};
use projections::model::{CommandBody, ComputeCommand, ReadModels};

use crate::app::App;
use crate::auth::{check_origin, lock};
use crate::dto::list_entry::parse_network;
use crate::error::ApiError;
use crate::ports::{CallAnswer, CallQuery, CallQuestion};
use crate::routes::call::Call;
use crate::routes::compute::find_server;
use crate::routes::servers::phones::answering_hosts;

/// One audit record covers all of a caller's reads of a system for this long.
const AUDIT_RECORD_INTERVAL: Duration = Duration::from_secs(600);
/// The maximum number of remembered reads. Further ones are recorded each time.
const MAX_REMEMBERED_READS: usize = 16_384;

/// The maximum number of calls requested from a host at once.
const MAX_CALLS_PER_QUERY: usize = 201;

/// The system that a request names. If both fields are `None`, it means all that the caller may
/// see.
pub(super) struct Scope {
    pub(super) server: Option<String>,
    pub(super) system: Option<String>,
}

type Systems = Vec<(RecordedSystem, String)>;

impl Scope {
    fn systems(
        &self,
        views: &ReadModels,
        rights: &Rights,
        is_list: bool,
    ) -> Result<Systems, ApiError> {
        let named_systems: Vec<_> = if rights.has_access_to(SYSTEM) {
            views.endpoints.iter().map(|(network, _)| network).collect()
        } else {
            Vec::new()
        };
        let servers = views
            .compute
            .inventory()
            .servers()
            .filter(|server| rights.has_access_to(&server.profile.customer));
        let of_network = |network| (RecordedSystem::Named(network), SYSTEM.to_owned());
        let of_server = |server: &projections::inventory::Server| {
            (
                RecordedSystem::Server(server.id),
                server.profile.customer.clone(),
            )
        };
        let former = || {
            views
                .compute
                .customers()
                .former_calls()
                .filter(|calls| rights.has_access_to(calls.customer))
        };
        let of_former = |calls: FormerCalls<'_>| {
            (
                RecordedSystem::Server(calls.server),
                calls.customer.to_owned(),
            )
        };
        match (&self.server, &self.system) {
            (Some(typed), None) => {
                let is_requested = |calls: &FormerCalls<'_>| {
                    calls.name == typed || ServerId::parse(typed) == Some(calls.server)
                };
                let id = find_server(views, rights, typed).or_else(|unknown| {
                    former()
                        .find(is_requested)
                        .map(|calls| calls.server)
                        .ok_or(unknown)
                })?;
                let present = { servers }.find(|server| server.id == id).map(of_server);
                Ok(present
                    .into_iter()
                    .chain(former().filter(|calls| calls.server == id).map(of_former))
                    .collect())
            }
            (None, Some(typed)) => {
                let advice = || {
                    format!("{typed:?} is not an address or a network; use one such as 192.0.2.10")
                };
                let wanted = parse_network("system", typed)
                    .map_err(|_| ApiError::invalid_parameter("system", advice()))?;
                let server = { servers }.find(|server| {
                    server
                        .profile
                        .addresses()
                        .any(|address| wanted == address.address.into())
                });
                let narrowest = named_systems
                    .into_iter()
                    .filter(|network| network.contains(&wanted))
                    .max_by_key(ipnet::IpNet::prefix_len);
                let found = server.map(of_server).or(narrowest.map(of_network));
                Ok(vec![found.ok_or_else(|| {
                    Refused::NotFound("named telephone system", typed.clone())
                })?])
            }
            (None, None) if is_list => Ok(servers
                .map(of_server)
                .chain(former().map(of_former))
                .chain(named_systems.into_iter().map(of_network))
                .collect()),
            _ => Err(ApiError::invalid_parameter(
                "vps",
                "give either a virtual server or the address of a system",
            )),
        }
    }
}

/// Groups these systems by the hosts that may have their records. The log does not keep all former
/// hosts of a server, so any host may have records of one that has ever moved. A standby has
/// copies.
fn systems_by_host(
    views: &ReadModels,
    systems: &Systems,
    is_answering: impl Fn(HostId) -> bool,
) -> Vec<(HostId, Systems)> {
    let may_have = |host, system: RecordedSystem| match system {
        RecordedSystem::Server(id) if views.compute.customers().has_changed_hands(id) => {
            views.compute.inventory().host(host).is_some()
        }
        RecordedSystem::Server(id) => views.compute.inventory().server(id).is_some_and(|server| {
            server.place.host == host
                || (server.former_place.is_some() && views.compute.inventory().host(host).is_some())
                || (!is_answering(server.place.host)
                    && views
                        .compute
                        .inventory()
                        .recoveries(server)
                        .any(|recovery| recovery.host == host))
        }),
        RecordedSystem::Named(_) => true,
    };
    let hosts = views
        .hosts
        .rows()
        .filter(|row| row.state != HostState::Removed)
        .map(|row| row.host);
    let with_systems = |host| {
        (
            host,
            Vec::from_iter(
                systems
                    .iter()
                    .filter(|(system, _)| may_have(host, *system))
                    .cloned(),
            ),
        )
    };
    hosts
        .map(with_systems)
        .filter(|(_, systems)| !systems.is_empty())
        .collect()
}

/// Merges the answers of all hosts. A list has at most one call fewer than its filter's limit.
pub(super) async fn query_calls(
    call: &mut Call,
    scope: Scope,
    question: CallQuestion,
) -> Result<CallAnswer, ApiError> {
    call.catch_up_with_log().await;
    let app = Arc::clone(&call.app);
    let _slot = call.acquire_stream_slot()?;
    let limit = if let CallQuestion::List(filter) = &question {
        Some(filter.limit.saturating_sub(1))
    } else {
        None
    };
    let has_messages = matches!(question, CallQuestion::Call(..) | CallQuestion::Account(..));
    let mut systems = scope.systems(&app.ports.reads.views(), call.rights()?, limit.is_some())?;
    if matches!(
        question,
        CallQuestion::Account(..) | CallQuestion::Quality { .. }
    ) {
        // Use only one system, since accounts and offices of different owners must not be mixed.
        systems.truncate(1);
    }
    let mut merged = gather(&app, call.rights()?, &systems, &question).await;
    merged.more |= limit.is_some_and(|limit| limit < merged.calls.len());
    merged.calls.truncate(limit.unwrap_or(1));
    merged.gaps.extend(recording_off_gap(
        &app.ports.reads.views(),
        &systems,
        has_messages,
    ));
    for gap in merged.gaps.iter_mut() {
        gap.detail = describe_gap(gap);
    }
    let systems_read = match scope {
        _ if merged.gaps.iter().any(|gap| gap.code == CallGapCode::Off)
            && merged.calls.is_empty()
            && merged.messages.is_empty() =>
        {
            BTreeSet::new()
        }
        Scope {
            server: None,
            system: None,
        } => merged.calls.iter().map(|(system, _)| *system).collect(),
        _ => systems.into_iter().map(|(system, _)| system).collect(),
    };
    audit_read(call, systems_read, has_messages)
        .await
        .map(|()| merged)
}

/// Collects the hosts' replies. A long list is fetched in pages.
async fn gather(
    app: &App,
    rights: &Rights,
    systems: &Systems,
    question: &CallQuestion,
) -> CallAnswer {
    let CallQuestion::List(filter) = question else {
        return ask_hosts(app, rights, systems, question).await;
    };
    let mut page = filter.clone();
    let mut merged = CallAnswer::default();
    loop {
        page.limit = MAX_CALLS_PER_QUERY.min(filter.limit - merged.calls.len());
        let mut answer = ask_hosts(app, rights, systems, &CallQuestion::List(page.clone())).await;
        let is_last = answer.calls.len() < page.limit;
        merged.calls.extend(answer.calls.drain(..).take(page.limit));
        page.before = merged.calls.last().map(|(_, call)| call.id.clone());
        if is_last || filter.limit <= merged.calls.len() {
            return CallAnswer {
                calls: merged.calls,
                ..answer
            };
        }
    }
}

async fn ask_hosts(
    app: &App,
    rights: &Rights,
    systems: &Systems,
    question: &CallQuestion,
) -> CallAnswer {
    let answering = answering_hosts(app);
    let hosts_to_ask = systems_by_host(&app.ports.reads.views(), systems, |host| {
        answering.contains(&host)
    });
    let answers = join_all(hosts_to_ask.into_iter().map(|(host, systems)| {
        let query = answering.contains(&host).then(|| CallQuery {
            systems,
            question: question.clone(),
        });
        async move {
            (
                host,
                if let Some(query) = query {
                    app.ports.health.calls(host, query).await
                } else {
                    None
                },
            )
        }
    }));
    let answers = answers.await;
    let views = app.ports.reads.views();
    let has_messages = matches!(question, CallQuestion::Call(..) | CallQuestion::Account(..));
    let name = |host| {
        if rights.has(Privilege::HostRead) {
            views.hosts.get(host).map(|row| row.name.visible())
        } else {
            None
        }
    };
    let with_host_name = |host, gap| CallGap {
        host: name(host).unwrap_or_default(),
        ..gap
    };
    // The host of a server has all summaries, or says which it lacks.
    let is_needed = |host| {
        has_messages
            || systems
                .iter()
                .any(|(system, _)| host_of(&views, *system).is_none_or(|host_id| host_id == host))
    };
    let has_answered = |host| {
        answers
            .iter()
            .any(|(host_id, answer)| *host_id == host && answer.is_some())
    };
    let mut gaps = Vec::new();
    for (host, answer) in &answers {
        let away = CallGap {
            code: CallGapCode::HostAway,
            ..CallGap::default()
        };
        if answer.is_none() && is_needed(*host) {
            gaps.push(with_host_name(*host, away));
        }
        gaps.extend(
            answer
                .iter()
                .flat_map(|answer| &answer.gaps)
                .map(|gap| with_host_name(*host, gap.clone())),
        );
    }
    let lacks = answers
        .iter()
        .flat_map(|(_, answer)| answer)
        .flat_map(|answer| &answer.lacks);
    gaps.extend(
        merge_gaps_by_host(lacks.filter(|(host, _)| !has_answered(*host)))
            .map(|(host, gap)| with_host_name(host, gap)),
    );
    let is_server = systems
        .iter()
        .all(|(system, _)| matches!(system, RecordedSystem::Server(_)));
    CallAnswer {
        gaps,
        ..merge(&views, rights, answers, is_server)
    }
}

fn host_of(views: &ReadModels, system: RecordedSystem) -> Option<HostId> {
    match system {
        RecordedSystem::Server(id) => views
            .compute
            .inventory()
            .server(id)
            .map(|server| server.place.host),
        RecordedSystem::Named(_) => None,
    }
}

/// The server's name for this caller. A former owner must not learn the name that the next one
/// gave.
fn server_name_for_caller<'a>(
    views: &'a ReadModels,
    rights: &Rights,
    id: ServerId,
) -> Option<&'a str> {
    let present = views
        .compute
        .inventory()
        .server(id)
        .filter(|server| rights.has_access_to(&server.profile.customer));
    let former = || {
        views
            .compute
            .customers()
            .former_calls()
            .find(|calls| calls.server == id && rights.has_access_to(calls.customer))
    };
    present
        .map(|server| server.profile.name.as_str())
        .or_else(|| former().map(|calls| calls.name))
}

/// One gap for each lost host, from the earliest of its times to the latest.
fn merge_gaps_by_host<'a>(
    lacks: impl Iterator<Item = &'a (HostId, CallGap)>,
) -> impl Iterator<Item = (HostId, CallGap)> {
    let mut gap_by_host = BTreeMap::<HostId, CallGap>::new();
    let text = |time: &Option<Time>| time.clone().map(|time| time.0);
    for (host, gap) in lacks {
        let known = gap_by_host.entry(*host).or_insert_with(|| gap.clone());
        known.since = text(&known.since).min(text(&gap.since)).map(Time);
        known.until = text(&known.until).max(text(&gap.until)).map(Time);
    }
    gap_by_host.into_iter()
}

/// Merges the hosts' replies. They may overlap, since several hosts may see one system's traffic or
/// have copies of a server's calls.
fn merge(
    views: &ReadModels,
    rights: &Rights,
    answers: Vec<(HostId, Option<CallAnswer>)>,
    is_server: bool,
) -> CallAnswer {
    let mut merged = CallAnswer::default();
    let mut seen_by = BTreeMap::new();
    let mut copies = BTreeMap::new();
    for (host, answer) in answers {
        let CallAnswer {
            calls,
            messages,
            more,
            series,
            ..
        } = answer.unwrap_or_default();
        for (system, mut call) in calls {
            if let RecordedSystem::Server(id) = system {
                call.server =
                    server_name_for_caller(views, rights, id).map(|name| ServerName::new(id, name));
                let rank = (
                    call.state != CallState::Unknown,
                    host_of(views, system) == Some(host),
                );
                let known = copies
                    .entry((system, call.id.clone()))
                    .or_insert_with(|| (rank, call.clone()));
                if known.0 < rank {
                    *known = (rank, call);
                }
            } else if *seen_by
                .entry((system, call.legs.first().map(|leg| leg.call_id.clone())))
                .or_insert(host)
                == host
            {
                merged.calls.push((system, call));
            }
        }
        let count = |series: &[QualitySeries]| series.first().map(|whole| whole.total().calls);
        if !is_server {
            merged.series.extend(series);
        } else if count(&merged.series) < count(&series) {
            merged.series = series;
        }
        merged.messages.extend(messages);
        merged.more |= more;
    }
    merged.calls.extend(
        copies
            .into_iter()
            .map(|((system, _), (_, call))| (system, call)),
    );
    merged
        .calls
        .sort_by(|(_, one), (_, other)| other.id.cmp(&one.id));
    merged
}

fn recording_off_gap(views: &ReadModels, systems: &Systems, has_messages: bool) -> Option<CallGap> {
    let retentions = systems
        .iter()
        .map(|(_, customer)| views.compute.customers().call_retention(Some(customer)));
    let code = match retentions
        .map(|retention| (retention.summary_days, retention.message_days))
        .max()?
    {
        (0, _) => CallGapCode::Off,
        (_, 0) if has_messages => CallGapCode::MessagesOff,
        _ => return None,
    };
    Some(CallGap {
        code,
        ..CallGap::default()
    })
}

fn describe_gap(
    CallGap {
        code,
        host,
        since,
        until,
        count,
        ..
    }: &CallGap,
) -> String {
    let host = if host.is_empty() { "a host" } else { host };
    let truncated_time =
        |end, time: &Option<Time>| Some(time.as_ref()?.0.get(..end)?.replace('T', " ") + " UTC");
    let since = truncated_time(19, since);
    let until_to_the_second = truncated_time(19, until).unwrap_or_default();
    let until = truncated_time(16, until).unwrap_or_default();
    match code {
        CallGapCode::Off => {
            "calls are not recorded; `palisade calls keep` shows the choice".to_owned()
        }
        CallGapCode::MessagesOff => {
            "messages are not recorded; `palisade calls keep` shows the choice".to_owned()
        }
        CallGapCode::HostAway => {
            format!("{host} is away, so some of what it has recorded is missing")
        }
        CallGapCode::NotCopied => {
            let since = since
                .map(|since| format!("from {since} "))
                .unwrap_or_default();
            format!(
                "calls {since}up to {until_to_the_second} may be missing, since they were not copied from {host}"
            )
        }
        CallGapCode::CallsDropped => {
            format!("the store of {host} was full, and has dropped calls up to {until}")
        }
        CallGapCode::MessagesDropped => {
            format!("the store of {host} was full, and has dropped messages up to {until}")
        }
        CallGapCode::Overload => {
            format!("{host} could not record {count} messages, last at {until}")
        }
        CallGapCode::Damaged | CallGapCode::Other(_) => {
            format!("{host} cannot read some of its records")
        }
    }
}

async fn audit_read(
    call: &mut Call,
    mut systems: BTreeSet<RecordedSystem>,
    has_messages: bool,
) -> Result<(), ApiError> {
    let app = Arc::clone(&call.app);
    let caller = call.caller()?.name.clone();
    let key = |system| (caller.clone(), system, has_messages);
    let now = app.clock();
    {
        let mut readings = lock(&app.audited_call_reads);
        readings.retain(|_, at| now.duration_since(*at) < AUDIT_RECORD_INTERVAL);
        systems.retain(|system| !readings.contains_key(&key(*system)));
    }
    if systems.is_empty() {
        return Ok(());
    }
    // Another site can make a browser send a GET, so check the origin. A request that repeats an
    // idempotency key must be recorded again.
    check_origin(&call.request.headers, app.auth.cookie())?;
    call.charge_audit_record()?;
    call.mark_body_secret()?;
    call.submit(CommandBody::compute(ComputeCommand::ReadCalls {
        systems: systems.iter().copied().collect(),
        with_messages: has_messages,
    }))
    .await?;
    let mut readings = lock(&app.audited_call_reads);
    let free_slots = MAX_REMEMBERED_READS.saturating_sub(readings.len());
    readings.extend(
        systems
            .into_iter()
            .take(free_slots)
            .map(|system| (key(system), now)),
    );
    Ok(())
}
