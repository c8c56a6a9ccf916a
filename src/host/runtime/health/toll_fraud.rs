//! Carries out the actions that the detection of toll fraud asks for: observations, reports to the
//! log, and requests to the engine service.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use calls::{TollActions, TollPolicy};
use engine_protocol::{EngineRequest, TollOrders};
use engines::Client;
use futures_util::FutureExt;
use log_format::event::{RuleMode, SubjectKind};
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use node::{Input, Observation};
use projections::access::{Caller, HOUSEKEEPING};
use projections::common::AlertKind;
use projections::customers::RecordedSystem;
use projections::inventory::{AlertTarget, Report};
use projections::model::{CommandBody, ComputeCommand, ReadModels};
use projections::servers::TollGap;
use projections::servers::plan::run_config::run_config;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::runtime::handle::HostHandle;

/// The timeout for a request to the engine service. A hook alone may take half a minute.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(70);
/// How long a failed request is shown as the background task's problem.
const PROBLEM_LASTS: Duration = Duration::from_secs(120);

/// A request in flight. It returns the description of its failure, if any.
type Request = JoinHandle<Option<String>>;

/// Builds a system's policy against toll fraud; `None` for a server that the log does not have.
pub(super) fn policy(
    views: &ReadModels,
    system: RecordedSystem,
    now: Timestamp,
) -> Option<TollPolicy> {
    let compute = &views.compute;
    let settings = views.settings.current();
    let (policy, target) = match system {
        RecordedSystem::Server(id) => {
            let server = compute.inventory().server(id)?;
            // The home and the format may be known here a moment before the log has them.
            let gap = compute.servers().toll_gap(server, settings);
            let policy = TollPolicy {
                is_judged: compute.servers().fraud_mode(&server.profile, settings) != RuleMode::Off,
                may_stop: matches!(gap, None | Some(TollGap::NoHome | TollGap::Unconfirmed)),
                is_restricted: server.profile.is_home_only(),
                stop: server.profile.toll_stop().cloned(),
                home: server.profile.home_country().or_else(|| {
                    compute
                        .inventory()
                        .configured_home_country(Some(&server.profile.customer))
                }),
                prefixes: server.profile.trunk_prefixes().to_vec(),
                dialling: compute.servers().dialling(id).cloned().unwrap_or_default(),
                dismissed_at: compute.servers().toll_calls_allowed_at(id),
                extra_home_countries: compute.servers().always_called(&server.profile),
                baseline: compute
                    .servers()
                    .call_baseline(id)
                    .cloned()
                    .unwrap_or_default(),
                ..TollPolicy::default()
            };
            (policy, AlertTarget::server(server))
        }
        RecordedSystem::Named(network) => {
            let is_judged =
                settings.mode_of(log_format::event::Rule::AccountFraud) != RuleMode::Off;
            let target = AlertTarget::named(SubjectKind::System, &network.addr().to_string(), "");
            (
                TollPolicy {
                    is_judged,
                    ..TollPolicy::default()
                },
                target,
            )
        }
    };
    let alerts = &views.mail.alerts;
    let dismissed_at = alerts
        .has_dismissals()
        .then(|| alerts.dismissed_at(&target.id(AlertKind::TollFraud), now));
    let dismissed_at = dismissed_at
        .flatten()
        .unwrap_or_default()
        .max(policy.dismissed_at);
    Some(TollPolicy {
        dismissed_at,
        cluster_home: compute.inventory().configured_home_country(None),
        ..policy
    })
}

/// The work in flight. Each server has one request to the engine service at a time.
#[derive(Default)]
pub(super) struct TollWork {
    orders: BTreeMap<ServerId, (TollOrders, Option<Request>)>,
    reporting: Option<JoinHandle<()>>,
    problem: Option<(String, Duration)>,
}

impl TollWork {
    pub(super) fn carry_out(
        &mut self,
        host: &Arc<HostHandle>,
        engines: &Client,
        actions: Vec<(RecordedSystem, TollActions)>,
    ) {
        let views = host.views();
        let now = host.clocks.now();
        let mut reports = Vec::new();
        for (
            system,
            TollActions {
                is_fraud,
                note,
                baseline,
                dialling,
                stop,
                orders,
            },
        ) in actions
        {
            if let Some(note) = note {
                // If the inbox is full, the note is offered again with its next change.
                let _ = host.inbox.offer(Input::Observe(Observation {
                    observed_at: now.wall,
                    fact: note.into(),
                }));
            }
            let RecordedSystem::Server(id) = system else {
                continue;
            };
            reports.extend(baseline.map(|baseline| Report::CallBaseline {
                server: id,
                baseline: Box::new(baseline),
            }));
            if let Some(dialling) = dialling
                && views.compute.servers().supports_toll_stops()
            {
                reports.push(Report::Dialling {
                    server: id,
                    dialling: Box::new(dialling),
                });
            }
            let has_restriction = |server| {
                views
                    .compute
                    .servers()
                    .spec_after_toll_fraud(server, views.settings.current())
                    .is_some()
            };
            if is_fraud
                && views
                    .compute
                    .inventory()
                    .server(id)
                    .is_some_and(has_restriction)
            {
                reports.push(Report::Fraud(id));
            }
            reports.extend(stop.map(|stop| Report::TollStop {
                server: id,
                stop: Box::new(stop),
            }));
            if orders != TollOrders::default() {
                self.orders.entry(id).or_default().0.merge(orders);
            }
        }
        self.orders.retain(|id, (orders, request)| {
            let failure = request
                .take_if(|request| request.is_finished())
                .and_then(|handle| handle.now_or_never()?.ok()?);
            self.problem = failure
                .map(|problem| (problem, now.monotonic))
                .or(self.problem.take());
            let Some(server) = views
                .compute
                .inventory()
                .server(*id)
                .filter(|server| server.is_on)
            else {
                return false;
            };
            if request.is_none() && *orders != TollOrders::default() {
                let definition =
                    run_config(views.compute.servers(), &server.profile, &server.place.pool);
                let engine_request =
                    EngineRequest::TollFraud(*id, definition, Box::new(std::mem::take(orders)));
                *request = Some(tokio::spawn(send_request(
                    engines.clone(),
                    server.profile.name.clone(),
                    engine_request,
                )));
            }
            request.is_some()
        });
        self.problem
            .take_if(|(_, at)| *at + PROBLEM_LASTS <= now.monotonic);
        if !reports.is_empty() && self.reporting.as_ref().is_none_or(JoinHandle::is_finished) {
            let host = Arc::clone(host);
            self.reporting = Some(tokio::spawn(async move {
                for report in reports {
                    // If the report is lost, the next step repeats it.
                    let body = CommandBody::compute(ComputeCommand::Report(report));
                    drop(host.submit(HOUSEKEEPING, Caller::SYSTEM, body).await);
                }
            }));
        }
    }

    pub(super) fn problem(&self) -> Option<String> {
        self.problem.as_ref().map(|(problem, _)| problem.clone())
    }
}

/// Sends a request to the engine service. Returns the description of its failure, if any.
async fn send_request(engines: Client, name: String, request: EngineRequest) -> Option<String> {
    let problem = match timeout(ENGINE_TIMEOUT, engines.execute(request)).await {
        Ok(answer) => answer.err()?.to_string(),
        Err(_) => "the engine service does not answer".to_owned(),
    };
    Some(format!("end the foreign calls of {name}: {problem}"))
}
