//! The background task `usage`: adds up what this host's servers use, and records each day in the
//! log once it is over.
//!
//! Until then the day's usage is kept in a local file. Two other hosts keep copies, which they
//! fetch as often as the counters are read. If this host is gone when the day ends, one of them
//! records the day.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::ports::{Health, ResourceMetrics};
use config::Config;
use engine_protocol::{Counters, EngineRequest, EngineResponse};
use futures_util::future::join_all;
use log_format::event::{HostRole, SnapshotPurpose, Subject};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use projections::access::{Caller, HOUSEKEEPING};
use projections::cluster::HostState;
use projections::customers::meter::{Clocks, Meter, OpenDays, READ_EVERY, Reading};
use projections::inventory::{Report, ServerPhase, UsageReport};
use projections::model::{CommandBody, Compute, ComputeCommand};
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::reports::MetricsReports;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::storage::data_dir::DataDirectory;

/// The file in the data directory.
const FILE: &str = "usage";
/// The time between readings while a server starts, stops or moves: its counters end with its run.
const READ_CHANGING_INTERVAL: Duration = Duration::from_millis(250);
/// The time between readings, and between saves, while no server of the cluster runs.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
/// A host without a leader for this long reads no counters, since its servers may have been taken
/// over. If they are still its own afterwards, their counters cover that time.
const CUT_OFF_AFTER: Duration = Duration::from_secs(5);
/// How long after a day's end another host records the usage of a host that does not answer.
const RECORD_FOR_ABSENT_HOST_AFTER: Duration = Duration::from_secs(10 * 60);
/// How many other hosts keep a copy of a host's open days (those not yet in the log).
const COPY_HOLDERS: usize = 2;
const ENGINE_TIMEOUT: Duration = Duration::from_secs(20);

/// The contents of the usage file.
#[derive(Default, Serialize, Deserialize)]
struct Saved {
    meter: Meter,
    /// The open days of other hosts.
    copies: Vec<(HostId, OpenDays)>,
}

pub(crate) struct UsageTask {
    metrics_reports: Arc<MetricsReports>,
    health: Arc<dyn Health>,
    data: Arc<DataDirectory>,
    meter: Meter,
    copies: BTreeMap<HostId, OpenDays>,
    /// When the counters were last read, and the file last written, by the monotonic clock.
    read_at: Option<Duration>,
    saved_at: Option<Duration>,
    problem: Option<String>,
    /// The kernel's id of this boot.
    boot_id: String,
}

impl BackgroundTask for UsageTask {
    const NAME: &'static str = "usage";
    const PAUSE: Duration = Duration::from_millis(100);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let now = self.metrics_reports.host.clocks.now().monotonic;
        let (read_interval, save_interval) = self.intervals();
        let is_due =
            |last: Option<Duration>, interval| last.is_none_or(|last| last + interval <= now);
        if is_due(self.read_at, read_interval) {
            self.read_at = Some(now);
            self.read_counters().await;
            if is_due(self.saved_at, save_interval) {
                self.saved_at = Some(now);
                self.problem = self.save_and_record().await.err();
            }
            self.metrics_reports.publish_usage(self.open_days());
        }
        let next =
            Next::OnLogOrAfter((self.read_at.unwrap_or(now) + read_interval).saturating_sub(now));
        self.problem
            .clone()
            .map_or(BackgroundTaskOutcome::ok(next), |problem| {
                BackgroundTaskOutcome::failed(next, problem)
            })
    }
}

impl UsageTask {
    pub(crate) fn new(
        config: &Config,
        shared: Arc<MetricsReports>,
        health: Arc<dyn Health>,
    ) -> Self {
        let data = Arc::new(DataDirectory::open(&config.data));
        let text = data.read_text(FILE).map_err(|error| error.to_string());
        let read = text.and_then(|text| match text.is_empty() {
            true => Ok(Saved::default()),
            false => serde_json::from_str(&text).map_err(|error| error.to_string()),
        });
        let Saved { meter, copies } = read.unwrap_or_else(|error| {
            tracing::warn!(
                error,
                "cannot read the file `usage`; today's usage begins again"
            );
            Saved::default()
        });
        let copies = BTreeMap::from_iter(copies);
        let boot = engines::boot_id();
        let task = Self {
            metrics_reports: shared,
            health,
            data,
            meter,
            copies,
            read_at: None,
            saved_at: None,
            problem: None,
            boot_id: boot,
        };
        task.metrics_reports.publish_usage(task.open_days());
        task
    }

    /// How often to read the counters, and how often to save.
    fn intervals(&self) -> (Duration, Duration) {
        let local_host = self.metrics_reports.host.identity.host;
        let views = self.metrics_reports.host.views();
        let compute = &views.compute;
        let is_settled = |state| {
            matches!(
                state,
                ServerPhase::Running | ServerPhase::Stopped | ServerPhase::Failed
            )
        };
        let mut local_servers = compute
            .inventory()
            .servers()
            .filter(|server| server.place.host == local_host);
        if local_servers.any(|server| !is_settled(compute.inventory().state_of(server))) {
            (READ_CHANGING_INTERVAL, READ_EVERY)
        } else if compute.inventory().servers().any(|server| server.is_on)
            || self.meter.open.until == Timestamp::ZERO
        {
            (READ_EVERY, READ_EVERY)
        } else {
            (IDLE_INTERVAL, IDLE_INTERVAL)
        }
    }

    fn open_days(&self) -> Vec<(HostId, OpenDays)> {
        let local_days = (
            self.metrics_reports.host.identity.host,
            self.meter.open.clone(),
        );
        self.copies
            .clone()
            .into_iter()
            .chain([local_days])
            .collect()
    }

    /// Reads the counters. A failure leaves the meter unchanged, since the next reading covers this
    /// one.
    async fn read_counters(&mut self) {
        let host = Arc::clone(&self.metrics_reports.host);
        let local_host = self.metrics_reports.host.identity.host;
        let cluster = host.cluster();
        let is_current = cluster.leader.is_some()
            && cluster.staleness < CUT_OFF_AFTER
            && cluster.commit <= cluster.applied;
        if !is_current || host.views().compute.inventory().host(local_host).is_none() {
            return;
        }
        let local_servers = Vec::from_iter(
            host.views()
                .compute
                .inventory()
                .servers()
                .filter(|server| server.place.host == local_host)
                .map(|server| server.id),
        );
        let Some(counters) = self.query_counters(local_servers).await else {
            return;
        };
        self.report_volumes(&counters).await;
        let health = self.health.own_report();
        let views = host.views();
        let mut readings = readings(&views.compute, local_host, &counters);
        for reading in &mut readings {
            let server_health = health.servers.get(&reading.subject.id.to_string());
            (reading.phones, reading.calls) = server_health.map_or((None, None), |server_health| {
                (server_health.service.phones, server_health.service.calls)
            });
        }
        let usage_book = views.compute.customers().usage();
        self.meter.open.forget_recorded(local_host, usage_book);
        let clocks = Clocks {
            wall: host.clocks.now().wall,
            boot: &self.boot_id,
            uptime: engines::since_boot(),
        };
        self.meter.advance(
            &readings,
            clocks,
            usage_book.calendar(),
            usage_book.next_day(local_host),
        );
    }

    /// Reports one volume that has grown beyond what its customer's quota has counted, or has
    /// shrunk back.
    async fn report_volumes(&self, counters: &BTreeMap<ServerId, Counters>) {
        let size_report = {
            let compute = &self.metrics_reports.host.views().compute;
            let mut sizes = counters.iter().filter_map(|(id, server_counters)| {
                Some((
                    compute.inventory().server(*id)?,
                    server_counters.volume_bytes?,
                ))
            });
            sizes
                .find(|(server, bytes)| compute.customers().is_size_unrecorded(server, *bytes))
                .map(|(server, bytes)| Report::VolumeSize {
                    server: server.id,
                    bytes,
                })
        };
        if let Some(report) = size_report {
            let command = CommandBody::compute(ComputeCommand::Report(report));
            // If the report is lost, the next reading repeats it.
            drop(
                self.metrics_reports
                    .host
                    .submit(HOUSEKEEPING, Caller::SYSTEM, command)
                    .await,
            );
        }
    }

    async fn query_counters(&self, servers: Vec<ServerId>) -> Option<BTreeMap<ServerId, Counters>> {
        if servers.is_empty() {
            return Some(BTreeMap::new());
        }
        match timeout(
            ENGINE_TIMEOUT,
            self.metrics_reports
                .engines
                .execute(EngineRequest::Counters(servers)),
        )
        .await
        {
            Ok(Ok(EngineResponse::Counters(counters))) => Some(counters.into_iter().collect()),
            _ => None,
        }
    }

    /// Fetches the copies, saves the file, and then records finished days. This order ensures that
    /// an older file cannot bring back a day that the log already has.
    async fn save_and_record(&mut self) -> Result<(), String> {
        self.fetch_copies().await;
        if self.meter.open.is_empty() && self.copies.is_empty() {
            return Ok(());
        }
        let saved = Saved {
            meter: self.meter.clone(),
            copies: self.copies.clone().into_iter().collect(),
        };
        let text = serde_json::to_string(&saved).map_err(|error| error.to_string())?;
        let data = Arc::clone(&self.data);
        let written = spawn_blocking(move || data.replace(FILE, &text))
            .await
            .map_err(|error| error.to_string())?;
        for report in self.due_reports() {
            let command = CommandBody::compute(ComputeCommand::Report(Report::Usage(report)));
            // Ignore a failure: without a leader the day is recorded later, and other alerts report
            // the cause.
            drop(
                self.metrics_reports
                    .host
                    .submit(HOUSEKEEPING, Caller::SYSTEM, command)
                    .await,
            );
        }
        written
            .map_err(|error| format!("save the usage of today: {:#}", anyhow::Error::from(error)))
    }

    /// Fetches the open days of the next hosts with servers, in the order of ids. Hosts that do not
    /// answer are skipped, and their last copies are kept.
    async fn fetch_copies(&mut self) {
        let host = Arc::clone(&self.metrics_reports.host);
        let local_host = host.identity.host;
        let peers = {
            let views = host.views();
            let is_peer = |id: HostId| {
                views
                    .hosts
                    .get(id)
                    .is_some_and(|row| row.role != HostRole::SensorOnly)
            };
            let active = views
                .hosts
                .rows()
                .filter(|row| row.state == HostState::Active && is_peer(row.host));
            let (before, after): (Vec<HostId>, _) = active
                .map(|row| row.host)
                .partition(|id| *id <= host.identity.host);
            let next = after
                .into_iter()
                .chain(before)
                .filter(|id| *id != host.identity.host)
                .take(COPY_HOLDERS);
            let may_keep = is_peer(host.identity.host);
            Vec::from_iter(
                next.filter(|id| may_keep && views.compute.inventory().host(*id).is_some()),
            )
        };
        let answers = join_all(peers.iter().map(|id| self.metrics_reports.open_usage(*id))).await;
        for (from, answer) in peers.into_iter().zip(answers) {
            self.copies.extend(
                answer
                    .into_iter()
                    .flatten()
                    .filter(|(owner, _)| *owner == from && *owner != local_host),
            );
        }
        let views = host.views();
        self.copies.retain(|owner, days| {
            days.forget_recorded(*owner, views.compute.customers().usage());
            !days.is_empty()
        });
    }

    fn due_reports(&self) -> Vec<UsageReport> {
        let host = &self.metrics_reports.host;
        let views = self.metrics_reports.host.views();
        let usage_book = views.compute.customers().usage();
        let now = self.meter.trusted_time();
        let calendar = usage_book.calendar();
        // A day is complete only after a reading past its end.
        let local_report =
            self.meter
                .open
                .next_report(host.identity.host, usage_book, calendar.day_of(now));
        // A host without servers reads nothing.
        let now = if now == Timestamp::ZERO {
            host.clocks.now().wall
        } else {
            now
        };
        let reports_for_others =
            self.copies
                .iter()
                .filter_map(|(owner, days)| match views.hosts.get(*owner)?.state {
                    HostState::Active => None,
                    HostState::Inactive { .. } => days.next_report(
                        *owner,
                        usage_book,
                        calendar.day_of(now.before(RECORD_FOR_ABSENT_HOST_AFTER)),
                    ),
                    HostState::Removed => {
                        days.next_report(*owner, usage_book, calendar.day_of(now).next())
                    }
                });
        local_report.into_iter().chain(reports_for_others).collect()
    }
}

/// Builds the readings for a host's servers, and for the servers of which it has backups or
/// snapshots.
fn readings(
    compute: &Compute,
    host: HostId,
    counters: &BTreeMap<ServerId, Counters>,
) -> Vec<Reading> {
    let empty_reading = |subject| Reading {
        subject,
        counters: Counters::default(),
        memory_limit_bytes: 0,
        backup_bytes: 0,
        phones: None,
        calls: None,
    };
    let server_reading = |(id, counters): (&ServerId, &Counters)| {
        let server = compute.inventory().server(*id)?;
        Some((
            *id,
            Reading {
                counters: *counters,
                memory_limit_bytes: server.profile.memory_bytes,
                ..empty_reading(server.subject())
            },
        ))
    };
    let mut readings = BTreeMap::from_iter(counters.iter().filter_map(server_reading));
    for point in compute
        .inventory()
        .points()
        .filter(|point| point.place.host == host)
    {
        let is_kept = compute.copies().is_kept_for_undelete(point)
            || compute.customers().removed_owner_of(point.server).is_some();
        if matches!(
            point.purpose,
            SnapshotPurpose::Backup(_) | SnapshotPurpose::Labelled(_)
        ) && !is_kept
        {
            let name = point.profile.name.clone();
            let customer = point.profile.customer.clone();
            let subject = compute.inventory().server(point.server).map_or(
                Subject {
                    id: point.server,
                    name,
                    customer,
                },
                |server| server.subject(),
            );
            let bytes = compute
                .copies()
                .facts(point)
                .and_then(|facts| facts.bytes)
                .unwrap_or(0);
            readings
                .entry(point.server)
                .or_insert_with(|| empty_reading(subject))
                .backup_bytes += bytes;
        }
    }
    readings.into_values().collect()
}
