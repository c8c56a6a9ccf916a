//! The background task `service`. It polls this host's servers, pools and telephone systems, runs
//! the servers' health checks, and records problems as alerts.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use api::escape_for_display;
use api::ports::{BackgroundTaskView, HostHealth, ServerCondition, ServerHealth};
use api_types::compute::{EndingCode, ServerEndings, ServiceState};
use config::Config;
use engine_protocol::{
    Connection, EngineRequest, EngineResponse, ExitCause, HealthCheck, HealthCheckResult, Liveness,
    PoolLiveness, ServerLiveness,
};
use engines::Client;
use futures_util::FutureExt;
use log_format::event::{
    DEFAULT_SIP_PORT, HealthCheckSetting, HostFault, OutageCause, PhonesBack, ServerOption,
    SubjectKind,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use node::Now;
use projections::access::{Caller, HOUSEKEEPING};
use projections::alerts::{Hosting, OwnFacts, ServerFacts, SystemFacts, Tracker, own_findings};
use projections::common::AlertKind;
use projections::customers::RecordedSystem;
use projections::inventory::{AlertTarget, Findings, Report, Server, ServerPhase, ServiceReport};
use projections::model::{CommandBody, Compute, ComputeCommand, ReadModels};
use projections::servers::PhoneFacts;
use projections::servers::plan::checks::health_probe_of;
use sensors::service::{Arrival, Summary};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::alerts::submit_alert_changes;
use super::phones::{Blocks, addresses_in, addresses_of};
use super::reports::HealthReports;
use super::uptime::{ServiceSample, Uptime};
use super::wake::Waking;
use super::watch::{Phones, Watch};
use super::{call_facts, mounts};
use crate::runtime::locks::lock;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::sensing::sensor::SensorState;

/// The time between two polls while no server starts and the servers' state in the log is
/// unchanged.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The time between two polls while a server's first answer is awaited.
const POLL_INTERVAL_WHILE_STARTING: Duration = Duration::from_millis(500);
/// How long the engine service may take to report liveness, or to run the health checks.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(8);
/// How long a named system (a PBX that is no server of the cluster) counts as answering after it
/// has served a request.
const SYSTEM_ANSWER_LASTS: Duration = Duration::from_secs(300);
/// How long after its start a server's phones are woken and counted for a task.
const RECENT_START_PERIOD: Duration = Duration::from_secs(600);
/// A server without a health check is assumed to serve after this time.
const ASSUMED_BOOT_TIME: Duration = Duration::from_secs(10);

/// A server's [`Watch`], with the health check that its replies belong to.
#[derive(Default)]
struct WatchedServer {
    watch: Watch,
    check: Option<HealthCheckSetting>,
    /// The port of a pending OPTIONS request to a server that has no health check in the log yet.
    /// If the server answers, the port is reported to the log.
    unreported_sip_port: Option<u16>,
    /// Whether a run has ended on this host, which shows that the present one did not arrive by a
    /// live move.
    has_restarted: bool,
    waking: Waking,
    uptime: Uptime,
    /// Whether a run of the server has been seen on this host, or the server was switched off here.
    has_been_observed: bool,
    /// Whether this site has just taken the server over, and has yet to learn whether it speaks
    /// SIP.
    awaits_sip_detection: bool,
}

impl WatchedServer {
    /// Counts SIP traffic that the server has served as an answer to its health check, if it
    /// matches that check. Returns the port of that traffic if the host may choose the check.
    fn record_served_traffic(
        &mut self,
        server: &Server,
        summary: &Summary,
        now: Now,
    ) -> Option<u16> {
        let chosen_check = ServerOption::check(&server.profile.options);
        let (at, port) = summary.served?;
        if matches!(chosen_check, None | Some(HealthCheckSetting::Off))
            || chosen_check == Some(&HealthCheckSetting::Sip(port))
        {
            self.watch.record_served(now.wall.since(at), now.monotonic);
        }
        chosen_check.is_none().then_some(port)
    }

    /// The health check that is due now. A server without a required check is checked only once it
    /// has been seen to speak SIP.
    fn due_check(&mut self, sip_port: Option<u16>, now: Duration) -> Option<HealthCheckSetting> {
        let port = sip_port.or(self.awaits_sip_detection.then_some(DEFAULT_SIP_PORT));
        let check = self.check.clone().or(port.map(HealthCheckSetting::Sip))?;
        self.watch
            .start_check_if_due(self.check.is_some() || self.awaits_sip_detection, now)
            .then(|| {
                self.unreported_sip_port = if self.check.is_none() { port } else { None };
                check
            })
    }
}

/// The data of one server at one poll.
#[derive(Clone, Copy)]
struct HealthSample<'a> {
    server: &'a Server,
    /// Since when the server has had its current state in the log. This is read before the server's
    /// liveness.
    log_since: Timestamp,
    liveness: Option<&'a Liveness>,
    now: Now,
}

/// What one poll has found, and what follows from it.
#[derive(Default)]
struct PollOutcome {
    health: HostHealth,
    facts: OwnFacts,
    findings: Findings,
    health_checks: Vec<HealthCheck>,
    reports: Vec<Report>,
}

pub(crate) struct ServiceMonitor {
    health_reports: Arc<HealthReports>,
    sensors: Arc<SensorState>,
    engines: Client,
    servers: BTreeMap<ServerId, WatchedServer>,
    running_checks: Option<JoinHandle<Vec<(ServerId, HealthCheckResult)>>>,
    /// The commands of an earlier poll that are still being submitted. Polls continue without a
    /// leader.
    pending_submission: Option<JoinHandle<()>>,
    tracker: Tracker,
    /// The revision of the servers' state at the last poll, and when the next one is due.
    last_poll: (u64, Duration),
}

impl BackgroundTask for ServiceMonitor {
    const NAME: &'static str = "service";
    const PAUSE: Duration = Duration::from_millis(200);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let host = Arc::clone(&self.health_reports.host);
        let local_host = host.identity.host;
        let began = host.clocks.now().monotonic;
        let (revision, has_engines, log_since) = {
            let compute = &host.views().compute;
            let local_servers = compute
                .inventory()
                .servers()
                .filter(|server| server.place.host == local_host);
            let log_since =
                BTreeMap::from_iter(local_servers.map(|server| (server.id, server.condition.1)));
            (
                compute.inventory().revision(),
                compute.inventory().host(local_host).is_some(),
                log_since,
            )
        };
        if revision == self.last_poll.0 && began < self.last_poll.1 {
            return BackgroundTaskOutcome::ok(Next::OnLogOrAfter(self.last_poll.1 - began));
        }
        self.import_arrived_states();
        let liveness = if has_engines {
            self.liveness().await
        } else {
            None
        };
        let poll = self.poll(liveness.as_ref(), &log_since);
        let is_starting = poll
            .health
            .servers
            .values()
            .any(|health| health.condition == Some(ServerCondition::Starting))
            || log_since
                .keys()
                .any(|id| self.health_reports.phone_states().awaits_state_of(*id));
        let interval = if is_starting {
            POLL_INTERVAL_WHILE_STARTING
        } else {
            POLL_INTERVAL
        };
        self.last_poll = (revision, began + interval);
        self.sensors
            .call_gaps
            .set_failing_checks(failing_checks(&poll.facts.servers));
        self.act_on(poll);
        BackgroundTaskOutcome::ok(Next::OnLogOrAfter(interval))
    }
}

impl ServiceMonitor {
    pub(crate) fn new(
        config: &Config,
        shared: Arc<HealthReports>,
        sensors: Arc<SensorState>,
    ) -> Self {
        shared.set_sensors(Arc::clone(&sensors));
        Self {
            tracker: Tracker::new(Some(shared.host.identity.host), config.alert_delay),
            health_reports: shared,
            sensors,
            engines: Client::at(config.engines.clone()),
            servers: BTreeMap::new(),
            running_checks: None,
            pending_submission: None,
            last_poll: (0, Duration::ZERO),
        }
    }

    /// Queries the liveness of servers and pools; `None` if the engine service does not answer, or
    /// is too old to know the request.
    async fn liveness(&self) -> Option<Liveness> {
        let answer = timeout(
            ENGINE_TIMEOUT,
            self.engines.execute(EngineRequest::Liveness),
        )
        .await;
        if let Ok(Ok(EngineResponse::Liveness(liveness))) = answer {
            Some(liveness)
        } else {
            None
        }
    }

    /// Imports the handed-over state of servers that have arrived.
    fn import_arrived_states(&self) {
        let host = &self.health_reports.host;
        let arrived = {
            let compute = &host.views().compute;
            self.health_reports.phone_states().take_arrived(
                compute,
                host.identity.host,
                host.clocks.now().monotonic,
            )
        };
        for (id, bytes) in arrived {
            let arrival = arrival_of(&host.views().compute, id, host.clocks.now().wall);
            self.sensors.import(host, id, arrival, &bytes);
        }
    }

    fn poll(
        &mut self,
        liveness: Option<&Liveness>,
        log_since: &BTreeMap<ServerId, Timestamp>,
    ) -> PollOutcome {
        let shared = Arc::clone(&self.health_reports);
        let host = Arc::clone(&self.health_reports.host);
        let cluster = host.cluster();
        let now = host.clocks.now();
        let mut poll = PollOutcome::default();
        poll.facts.background_tasks =
            BackgroundTaskView::failing(lock(&host.state.background_tasks).values());
        poll.facts.pools = liveness.map(|liveness| liveness.pools.clone());
        let blocks = Blocks {
            host: &host,
            geo: &shared.geo,
            views: &host.views(),
            now: now.wall,
        };
        let compute = &blocks.views.compute;
        self.collect_check_replies(&mut poll);
        self.servers.retain(|id, _| log_since.contains_key(id));
        for (id, log_since) in log_since {
            let Some(server) = compute.inventory().server(*id) else {
                continue;
            };
            self.poll_server(
                blocks,
                HealthSample {
                    server,
                    log_since: *log_since,
                    liveness,
                    now,
                },
                &mut poll,
            );
        }
        self.poll_systems(blocks, &mut poll);
        poll.facts.uplink_audio = call_facts::uplink_audio_outcome(blocks, &self.sensors.calls);
        poll.reports.extend(
            liveness
                .into_iter()
                .flat_map(|liveness| pool_changes(compute, cluster.this_host, &liveness.pools)),
        );
        poll.reports
            .extend(mounts::changes(compute, cluster.this_host));
        poll.facts.foreign_machines = lock(&shared.foreign_machines).clone();
        poll.facts.authority_expires_at = host.state.certificates.borrow().ends;
        poll.findings = own_findings(Hosting::new(blocks.views, now.wall), &cluster, &poll.facts);
        poll
    }

    /// Summarises a telephone system's service, without the failures that a user has dismissed.
    fn summary(&self, blocks: Blocks<'_>, target: &AlertTarget, addresses: &[IpAddr]) -> Summary {
        let log = &blocks.views.mail.alerts;
        if log.has_dismissals() {
            for kind in AlertKind::ALL {
                if let Some(part) = kind.service_part()
                    && let Some(at) = log.dismissed_at(&target.id(*kind), blocks.now)
                {
                    self.sensors.dismiss(addresses, part, at);
                }
            }
        }
        self.sensors.summary(addresses, blocks.now)
    }

    fn collect_check_replies(&mut self, poll: &mut PollOutcome) {
        let finished = self.running_checks.take_if(|checks| checks.is_finished());
        for (id, reply) in finished
            .and_then(|checks| checks.now_or_never()?.ok())
            .unwrap_or_default()
        {
            let Some(watched) = self.servers.get_mut(&id) else {
                continue;
            };
            watched.watch.record_reply(reply);
            let port = watched.unreported_sip_port.take();
            if reply.is_alive()
                && let Some(port) = port
            {
                poll.reports.push(Report::SipAnswered { server: id, port });
            }
        }
    }

    fn poll_server(
        &mut self,
        blocks: Blocks<'_>,
        sample: HealthSample<'_>,
        poll: &mut PollOutcome,
    ) {
        let HealthSample {
            server,
            log_since,
            liveness,
            now,
        } = sample;
        let compute = &blocks.views.compute;
        let addresses = addresses_of(server);
        let target = AlertTarget::server(server);
        let server_liveness = liveness.and_then(|liveness| {
            liveness
                .servers
                .iter()
                .find(|server_liveness| server_liveness.server == server.id)
        });
        let run_time = server_liveness
            .and_then(|server_liveness| server_liveness.run_millis)
            .map(Duration::from_millis);
        let has_started_recently =
            liveness.is_some() && self.track_run(blocks.views, sample, server_liveness);
        let summary = self.summary(blocks, &target, &addresses);
        let watched = self.servers.entry(server.id).or_default();
        if !server.is_on {
            watched.has_been_observed = true;
            return;
        }
        let check = compute.inventory().required_check(server);
        let is_in_service =
            liveness.is_some() && compute.inventory().state_of(server) == ServerPhase::Running;
        if watched.check != check || !is_in_service {
            watched.watch.reset_checks();
            watched.check.clone_from(&check);
        }
        watched.awaits_sip_detection = check.is_none() && is_new_at_site(compute, server, run_time);
        watched
            .watch
            .set_phones(phones_of(compute, server, server_liveness, &summary));
        let sip_port = watched.record_served_traffic(server, &summary, now);
        if is_in_service && self.running_checks.is_none() {
            let due = watched.due_check(sip_port, now.monotonic);
            poll.health_checks
                .extend(due.and_then(|check| health_check(blocks, server, check)));
        }
        let condition = liveness.map(|_| {
            watched
                .watch
                .condition(server_liveness, check.as_ref().map(|_| server.boot_limit()))
        });
        let is_down = matches!(
            condition,
            Some(ServerCondition::Silent | ServerCondition::Paused)
        ) || (condition == Some(ServerCondition::KeepsEnding) && run_time.is_none());
        let state = match is_down {
            true if check.is_some() => ServiceState::Silent,
            false if is_in_service && watched.watch.is_answering(now.monotonic) => {
                ServiceState::Answering
            }
            _ => ServiceState::Unknown,
        };
        let phones_back = summary.back.clone();
        let (mut service, mut phones) =
            blocks.summarise_service(&target, &addresses, state, summary);
        service.pbx = server_liveness.and_then(|liveness| liveness.pbx.clone());
        service.reach = if is_in_service {
            watched.watch.reach(now.monotonic)
        } else {
            None
        };
        let system = RecordedSystem::Server(server.id);
        let (audio, peers) =
            call_facts::add_call_facts(blocks, &self.sensors.calls, system, &target, &mut service);
        let has_phone_state = run_time.is_some()
            && !self
                .health_reports
                .phone_states()
                .awaits_state_of(server.id);
        phones.phones_back = PhoneFacts::outcome_of_return(
            phones_back.as_ref(),
            if has_phone_state { run_time } else { None },
        );
        let endings = server_liveness.and_then(|liveness| endings(liveness, now.wall));
        let gauges = server_liveness
            .map(|liveness| liveness.gauges)
            .unwrap_or_default();
        let is_stuck = condition == Some(ServerCondition::Silent) && watched.watch.is_restart_due();
        let must_restart = is_stuck && compute.servers().may_restart_when_silent(server, now.wall);
        if must_restart {
            poll.reports.push(Report::Silent {
                server: server.id,
                since: log_since,
            });
        }
        poll.facts.servers.push(ServerFacts {
            id: server.id,
            condition,
            pause: server_liveness.and_then(|liveness| liveness.pause),
            last_exit_cause: endings
                .as_ref()
                .map(|endings| endings.cause.clone())
                .unwrap_or_default(),
            has_passed_check: is_in_service && watched.watch.is_known_to_answer(now.monotonic),
            gauges,
            memory_kills: server_liveness.and_then(|liveness| liveness.memory_kills.clone()),
            audio,
            phones,
        });
        let health = ServerHealth {
            log_since,
            condition,
            service,
            endings,
            connection: gauges.connection,
            peers,
        };
        poll.health.servers.insert(server.id.to_string(), health);
        if !is_in_service || log_since != server.condition.1 {
            return;
        }
        let Some(run_time) = run_time else { return };
        poll.reports
            .extend(self.track_service(blocks, sample, run_time, condition));
        let phones_back = phones_back.unwrap_or_default();
        let task_to_update =
            compute
                .servers()
                .task_with_outdated_phone_count(server, &phones_back, now.wall);
        poll.reports
            .extend(task_to_update.map(|task| Report::PhonesBack {
                task: task.id,
                phones: phones_back.clone(),
            }));
        if has_started_recently {
            poll.reports
                .extend(self.wake_and_count_phones(compute, sample, run_time, phones_back));
        }
    }

    /// Tracks whether a running server serves its phones. Returns the report that ends its outage.
    fn track_service(
        &mut self,
        blocks: Blocks<'_>,
        HealthSample {
            server,
            liveness,
            now,
            ..
        }: HealthSample<'_>,
        run_time: Duration,
        condition: Option<ServerCondition>,
    ) -> Option<Report> {
        let connection = liveness?
            .servers
            .iter()
            .find(|server_liveness| server_liveness.server == server.id)?
            .gauges
            .connection;
        let compute = &blocks.views.compute;
        let watched = self.servers.get_mut(&server.id)?;
        let log_now = blocks.views.log_time(now.wall);
        let to_log_time = |at: Duration| log_now.before(now.monotonic.saturating_sub(at));
        let is_off_the_network = is_off_network(compute, server, connection);
        let service_sample = match (condition?, watched.watch.last_answer_at(now.monotonic)) {
            (ServerCondition::Silent, _) => ServiceSample::Down(
                watched.watch.silent_since().map_or(log_now, to_log_time),
                OutageCause::Silent,
            ),
            (ServerCondition::Paused, _) => ServiceSample::Down(log_now, OutageCause::Silent),
            _ if is_off_the_network && watched.uptime.has_served() => {
                ServiceSample::Down(log_now, OutageCause::Network)
            }
            _ if is_off_the_network => ServiceSample::Unclear,
            (_, Some(at)) => ServiceSample::Serves(to_log_time(at)),
            // Nothing more can be known of a server without a check, or of one that the host cannot
            // check.
            (ServerCondition::Running, None)
                if (watched.check.is_none() && !watched.awaits_sip_detection)
                    || watched.watch.cannot_be_checked() =>
            {
                ServiceSample::Serves(log_now.before(run_time))
            }
            (_, None) => ServiceSample::Unclear,
        };
        watched.uptime.record_sample(service_sample, log_now);
        let outages = compute.servers().outages();
        let has_open_outage = outages.open_of(server.id).is_some();
        let last_end = outages.last_end(server.id);
        let is_running = condition == Some(ServerCondition::Running);
        let report = watched.uptime.unrecorded_report(
            has_open_outage,
            last_end,
            log_now.before(run_time),
        )?;
        if !is_running {
            return None;
        }
        Some(Report::Serves {
            server: server.id,
            report: ServiceReport {
                calls_cut: self.sensors.calls_cut(&addresses_of(server)),
                ..report
            },
        })
    }

    /// Notifies the tracker of the end and the beginning of a server's runs. Returns whether the
    /// present run began recently, on this host.
    fn track_run(
        &mut self,
        views: &ReadModels,
        sample: HealthSample<'_>,
        server_liveness: Option<&ServerLiveness>,
    ) -> bool {
        let HealthSample { server, now, .. } = sample;
        let compute = &views.compute;
        let run_time = server_liveness
            .and_then(|liveness| liveness.run_millis)
            .map(Duration::from_millis);
        let addresses = addresses_of(server);
        let began = now.wall.before(run_time.unwrap_or_default());
        let watched = self.servers.entry(server.id).or_default();
        let log_now = views.log_time(now.wall);
        // A power cut may have ended before the other hosts missed this one, or may have hit them
        // too.
        if run_time.is_some()
            && !std::mem::replace(&mut watched.has_been_observed, true)
            && let Some(last_seen) = self
                .sensors
                .unwatched_from(&addresses)
                .filter(|last_seen| server.created_at < *last_seen && *last_seen < began)
        {
            watched.uptime.record_sample(
                ServiceSample::Down(views.log_time(last_seen), OutageCause::HostDown),
                views.log_time(began),
            );
        }
        let last_poll = watched.watch.seen_running_at();
        if watched.watch.record_run_length(run_time, now.monotonic) {
            watched.has_restarted = true;
            watched.waking = Waking::default();
            watched.uptime.end_run();
            // The engine service lists only the endings that it has not caused.
            let ending = server_liveness
                .and_then(|liveness| liveness.endings.last())
                .map(|ending| (Duration::from_millis(ending.ago_millis), ending.cause));
            if let Some((ago, cause)) = ending
                .filter(|(ago, _)| *ago <= now.monotonic.saturating_sub(last_poll) + POLL_INTERVAL)
            {
                let cause = if cause == ExitCause::Reboot {
                    OutageCause::Restart
                } else {
                    OutageCause::Crash
                };
                watched.uptime.record_sample(
                    ServiceSample::Down(log_now.before(ago), cause),
                    log_now.before(ago),
                );
            }
            self.sensors.record_system_end(&addresses, began);
            self.sensors
                .calls
                .recordings()
                .systems
                .entry(RecordedSystem::Server(server.id))
                .and_modify(|recording| recording.ledger.close_calls_begun_by(began));
        }
        let has_started_recently = run_time.is_some_and(|run_time| run_time < RECENT_START_PERIOD)
            && !self
                .health_reports
                .phone_states()
                .awaits_state_of(server.id)
            && (watched.has_restarted || !has_arrived_by_live_move(compute, server.id, now.wall));
        if has_started_recently {
            let last_outage = compute
                .servers()
                .last_interruption(server, now.wall)
                .and_then(|task| compute.servers().outages().of_task(task.id));
            // A later run has its own data.
            let last_outage = last_outage.filter(|record| {
                record.until.is_none_or(|until| {
                    log_now.before(run_time.unwrap_or_default()) <= until.after(POLL_INTERVAL)
                })
            });
            self.sensors.record_system_start(
                &addresses,
                began,
                last_outage.and_then(|record| record.outage.lost_since),
            );
        }
        has_started_recently
    }

    /// Wakes the phones of a server that has begun to answer. Once all phones are back or the wait
    /// is over, returns their count for the server's task.
    fn wake_and_count_phones(
        &mut self,
        compute: &Compute,
        sample: HealthSample<'_>,
        run_time: Duration,
        count: PhonesBack,
    ) -> Option<Report> {
        let HealthSample { server, now, .. } = sample;
        let watched = self.servers.get_mut(&server.id)?;
        // Wait until the server answers: a phone that connects too early is refused, and then waits
        // for a minute or more.
        let is_answering = watched.watch.has_answered_lately(now.monotonic)
            || (watched.check.is_none() && run_time >= ASSUMED_BOOT_TIME);
        let is_serving = is_answering && compute.networks().unreachable_address(server).is_none();
        if is_serving && watched.waking.is_due(now.monotonic) {
            let requests = watched.waking.requests(
                compute,
                server,
                &self.sensors.dead_connections(&addresses_of(server)),
            );
            watched.waking.send_round(
                self.engines.clone(),
                server.profile.name.clone(),
                requests,
                now.monotonic,
            );
        }
        let is_over = (is_serving && count.missing() == 0) || run_time >= PhonesBack::MAX_WAIT;
        let has_count =
            is_over && (compute.servers().is_telephone_system(server) || count.phones > 0);
        Some(Report::PhonesBack {
            task: has_count
                .then(|| compute.servers().task_without_phone_count(server, now.wall))??
                .id,
            phones: count,
        })
    }

    fn poll_systems(&self, blocks: Blocks<'_>, poll: &mut PollOutcome) {
        let views = blocks.views;
        let now = blocks.now;
        let serving = self.sensors.systems();
        let servers = BTreeSet::from_iter(
            views
                .compute
                .inventory()
                .servers_with_address()
                .map(|(address, _)| address),
        );
        for (network, endpoint) in views.endpoints.iter() {
            let addresses = addresses_in(network, &serving, &servers);
            let id = if addresses == [network.addr()] {
                network.addr().to_string()
            } else {
                network.to_string()
            };
            let target = AlertTarget::named(SubjectKind::System, &id, &endpoint.name.visible());
            let summary = if addresses.is_empty() {
                continue;
            } else {
                self.summary(blocks, &target, &addresses)
            };
            if summary.served.is_none() && summary.sources.is_empty() && summary.trunks.is_empty() {
                continue;
            }
            let state = match summary.served {
                _ if summary.outcomes.responses.failure().is_some() => ServiceState::Silent,
                Some((at, _)) if now.since(at) < SYSTEM_ANSWER_LASTS => ServiceState::Answering,
                Some(_) | None => ServiceState::Unknown,
            };
            let (mut service, phones) =
                blocks.summarise_service(&target, &addresses, state, summary);
            call_facts::add_call_facts(
                blocks,
                &self.sensors.calls,
                RecordedSystem::Named(network),
                &target,
                &mut service,
            );
            poll.facts.systems.push(SystemFacts { target, phones });
            poll.health.systems.insert(network, service);
        }
    }

    fn act_on(
        &mut self,
        PollOutcome {
            health,
            findings,
            health_checks,
            reports,
            ..
        }: PollOutcome,
    ) {
        let host = Arc::clone(&self.health_reports.host);
        self.health_reports.publish(health);
        if !health_checks.is_empty() {
            self.running_checks = Some(tokio::spawn(check_health(
                self.engines.clone(),
                health_checks,
            )));
        }
        let changes =
            self.tracker
                .changes(&findings, &host.views().mail.alerts, host.clocks.now().wall);
        let is_idle = reports.is_empty() && changes.raised.is_empty() && changes.ended.is_empty();
        if !is_idle
            && self
                .pending_submission
                .as_ref()
                .is_none_or(JoinHandle::is_finished)
        {
            let sensors = Arc::clone(&self.sensors);
            let engines = self.engines.clone();
            self.pending_submission = Some(tokio::spawn(async move {
                submit_alert_changes(&host, changes).await;
                for report in reports {
                    if let Report::Silent { server, .. } = report
                        && !sensors.call_gaps.stays_quiet(&engines, server).await
                    {
                        continue;
                    }
                    // A lost report is repeated by a later poll or health check.
                    let body = CommandBody::compute(ComputeCommand::Report(report));
                    drop(host.submit(HOUSEKEEPING, Caller::SYSTEM, body).await);
                }
            }));
        }
    }
}

fn is_off_network(compute: &Compute, server: &Server, connection: Option<Connection>) -> bool {
    connection.is_some_and(|connection| connection != Connection::Connected)
        || compute.networks().unreachable_address(server).is_some()
        || compute
            .inventory()
            .lost_uplink(server.place.host, &server.profile.nics)
            .is_some()
}

fn phones_of(
    compute: &Compute,
    server: &Server,
    liveness: Option<&ServerLiveness>,
    summary: &Summary,
) -> Phones {
    let connection = liveness.and_then(|server_liveness| server_liveness.gauges.connection);
    if is_off_network(compute, server, connection) {
        Phones::CutOff
    } else {
        Phones::of(summary)
    }
}

fn failing_checks(servers: &[ServerFacts]) -> BTreeSet<ServerId> {
    let fails = |facts: &&ServerFacts| {
        matches!(
            facts.condition,
            Some(ServerCondition::Silent | ServerCondition::Paused)
        )
    };
    servers.iter().filter(fails).map(|facts| facts.id).collect()
}

/// Whether a server may still be booting after a site has taken it over. This applies only to
/// servers without a chosen health check.
fn is_new_at_site(compute: &Compute, server: &Server, run_time: Option<Duration>) -> bool {
    compute
        .servers()
        .outages()
        .open_of(server.id)
        .is_some_and(|open| open.cause == OutageCause::SiteTakeover)
        && ServerOption::check(&server.profile.options).is_none()
        && run_time.is_some_and(|run_time| run_time < server.boot_limit())
}

/// Whether a server has recently arrived by a live move.
pub(super) fn has_arrived_by_live_move(compute: &Compute, id: ServerId, now: Timestamp) -> bool {
    compute
        .inventory()
        .server(id)
        .and_then(|server| compute.servers().last_interruption(server, now))
        .is_some_and(|task| task.pause_millis_on_arrival().is_some())
}

fn arrival_of(compute: &Compute, id: ServerId, now: Timestamp) -> Arrival {
    match compute.inventory().server(id) {
        Some(server) if server.former_place.is_none() => Arrival::Restored,
        _ if has_arrived_by_live_move(compute, id, now) => Arrival::Live,
        _ => Arrival::Cold,
    }
}

/// Reports new faults of pools, and faults that are over or whose pool was removed.
fn pool_changes(compute: &Compute, local_host: HostId, pools: &[PoolLiveness]) -> Vec<Report> {
    let broken = pools.iter().filter(|pool| pool.fault.is_some());
    let broken = BTreeSet::from_iter(broken.map(|pool| HostFault::Pool(pool.pool.clone())));
    let recorded_faults = compute
        .inventory()
        .faults_of(local_host)
        .map(|(fault, _)| fault)
        .filter(|fault| matches!(fault, HostFault::Pool(_)));
    recorded_faults
        .chain(&broken)
        .filter_map(|fault| {
            compute
                .inventory()
                .fault_report(local_host, fault.clone(), broken.contains(fault))
        })
        .collect()
}

fn health_check(
    blocks: Blocks<'_>,
    server: &Server,
    check: HealthCheckSetting,
) -> Option<HealthCheck> {
    Some(HealthCheck {
        server: server.id,
        probe: health_probe_of(blocks.views.compute.servers(), server, check)?,
    })
}

/// Runs the health checks. A failure of the engine service says nothing about the servers.
async fn check_health(
    engines: Client,
    health_checks: Vec<HealthCheck>,
) -> Vec<(ServerId, HealthCheckResult)> {
    let unknown = health_checks
        .iter()
        .map(|health_check| (health_check.server, HealthCheckResult::Unknown))
        .collect();
    let answer = timeout(
        ENGINE_TIMEOUT,
        engines.execute(EngineRequest::CheckHealth(health_checks)),
    )
    .await;
    if let Ok(Ok(EngineResponse::HealthCheckResults(replies))) = answer {
        replies
    } else {
        unknown
    }
}

fn endings(liveness: &ServerLiveness, now: Timestamp) -> Option<ServerEndings> {
    let last = liveness.endings.last()?;
    let (code, cause_number) = match last.cause {
        ExitCause::OutOfMemory => (EndingCode::OutOfMemory, None),
        ExitCause::Exit(code) => (EndingCode::Exit, Some(code)),
        ExitCause::Signal(number) => (EndingCode::Signal, Some(number)),
        ExitCause::Reboot => (EndingCode::Reboot, None),
        ExitCause::Unknown => (EndingCode::Unknown, None),
    };
    Some(ServerEndings {
        count: liveness.ending_count,
        cause: last.cause.to_string(),
        cause_code: Some(code),
        cause_number,
        at: now.before(Duration::from_millis(last.ago_millis)).into(),
        last_output: liveness
            .last_output
            .iter()
            .map(|line| escape_for_display(line))
            .collect(),
    })
}
