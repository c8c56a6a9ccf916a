//! The background task `figures`, which samples this host and its servers at the start of each
//! minute.
//!
//! A server whose state has changed is also sampled at once and a little later, so that its metrics
//! do not wait for the minute's end.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::ports::{Health, HistoryStep, LatestMetrics};
use api_types::compute::ServerFigures;
use engine_protocol::{Counters, EngineRequest, EngineResponse};
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use tokio::time::timeout;

use super::machine::Machine;
use super::rates::{Rates, Reading};
use super::reports::MetricsReports;
use super::ring::{Point, Values, step_number_at};
use super::store::HOST_RING_NAME;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

const MINUTE: Duration = Duration::from_secs(60);
/// The time between the two samples that follow a change of state.
const SECOND_SAMPLE_AFTER: Duration = Duration::from_secs(3);
const ENGINE_TIMEOUT: Duration = Duration::from_secs(20);

struct SampledServer {
    /// Since when the server has had its current state in the log.
    since: Timestamp,
    rates: Rates,
    /// How many extra samples are still due after the server's change of state, and when the next
    /// one is due.
    extra_samples: (u8, Duration),
}

pub(crate) struct SamplerTask {
    metrics_reports: Arc<MetricsReports>,
    health: Arc<dyn Health>,
    servers: BTreeMap<ServerId, SampledServer>,
    /// The minute of the last sample of all servers, and the machine at that time.
    last_full_sample: (Option<u32>, Machine),
    latest: LatestMetrics,
    /// Why the last samples were not stored.
    problem: Option<String>,
}

impl BackgroundTask for SamplerTask {
    const NAME: &'static str = "figures";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        self.update_server_list();
        let now = self.metrics_reports.host.clocks.now();
        let minute = step_number_at(now.wall, HistoryStep::Minute);
        let is_new_minute = self.last_full_sample.0 != Some(minute);
        if is_new_minute {
            let machine = Machine::read();
            self.latest.host = machine.load_since(&self.last_full_sample.1);
            self.last_full_sample = (Some(minute), machine);
        }
        let is_due = |server: &SampledServer| {
            is_new_minute || (server.extra_samples.0 > 0 && server.extra_samples.1 <= now.monotonic)
        };
        let due = Vec::from_iter(
            self.servers
                .iter()
                .filter(|(_, server)| is_due(server))
                .map(|(id, _)| *id),
        );
        if is_new_minute || !due.is_empty() {
            let samples = self.sample(due).await;
            self.metrics_reports.publish(self.latest.clone());
            self.store(samples).await;
            self.store_host(minute).await;
        }
        let next = Next::OnLogOrAfter(self.time_to_next_sample());
        self.problem
            .clone()
            .map_or(BackgroundTaskOutcome::ok(next), |problem| {
                BackgroundTaskOutcome::failed(next, problem)
            })
    }
}

impl SamplerTask {
    pub(crate) fn new(shared: Arc<MetricsReports>, health: Arc<dyn Health>) -> Self {
        let (last, latest) = Default::default();
        Self {
            metrics_reports: shared,
            health,
            servers: BTreeMap::new(),
            last_full_sample: last,
            latest,
            problem: None,
        }
    }

    fn update_server_list(&mut self) {
        let local_host = self.metrics_reports.host.identity.host;
        let views = self.metrics_reports.host.views();
        let mut former = std::mem::take(&mut self.servers);
        for server in views
            .compute
            .inventory()
            .servers()
            .filter(|server| server.place.host == local_host)
        {
            let since = server.condition.1;
            let unchanged = former
                .remove(&server.id)
                .filter(|server| server.since == since);
            let fresh_state = || SampledServer {
                since,
                rates: Rates::default(),
                extra_samples: (2, Duration::ZERO),
            };
            self.servers
                .insert(server.id, unchanged.unwrap_or_else(fresh_state));
        }
        self.latest
            .servers
            .retain(|id, _| self.servers.contains_key(id));
    }

    /// Queries the servers' counters. Returns none if the engine service does not answer, or is too
    /// old to know the request.
    async fn query_counters(&self, servers: Vec<ServerId>) -> BTreeMap<ServerId, Counters> {
        if servers.is_empty() {
            return BTreeMap::new();
        }
        match timeout(
            ENGINE_TIMEOUT,
            self.metrics_reports
                .engines
                .execute(EngineRequest::Counters(servers)),
        )
        .await
        {
            Ok(Ok(EngineResponse::Counters(counters))) => counters.into_iter().collect(),
            _ => BTreeMap::new(),
        }
    }

    async fn sample(&mut self, due: Vec<ServerId>) -> Vec<(ServerId, Point)> {
        let counters = self.query_counters(due.clone()).await;
        let monotonic = self.metrics_reports.host.clocks.now().monotonic;
        let health = self.health.own_report();
        let minute = self.last_full_sample.0.unwrap_or_default();
        let mut samples = Vec::new();
        for id in due {
            let Some(server) = self.servers.get_mut(&id) else {
                continue;
            };
            let counters = counters.get(&id).copied().unwrap_or_default();
            let mut sample = server.rates.advance(Reading {
                minute,
                monotonic,
                counters,
            });
            // If a new minute begins between the two early samples, the second one is postponed.
            let samples_left = server
                .extra_samples
                .0
                .saturating_sub((server.extra_samples.1 <= monotonic).into());
            server.extra_samples = (samples_left, monotonic + SECOND_SAMPLE_AFTER);
            if let Some(server_health) = health.servers.get(&id.to_string()) {
                sample.values.phones = server_health.service.phones.map(u64::from);
                sample.values.calls = server_health.service.calls.map(u64::from);
            }
            self.latest
                .servers
                .insert(id, sample.to_figures(HistoryStep::Minute));
            if sample.values != Values::default() {
                samples.push((id, sample));
            }
        }
        samples
    }

    async fn store(&mut self, samples: Vec<(ServerId, Point)>) {
        // One file that cannot be written does not keep the others from being written.
        let host = Arc::clone(&self.metrics_reports.host);
        let writing = self.metrics_reports.with_store(move |store| {
            // A late sample must not recreate the file of a server that has left this host.
            let is_here = |id| {
                host.views()
                    .compute
                    .inventory()
                    .server(id)
                    .is_some_and(|server| server.place.host == host.identity.host)
            };
            let samples = samples.into_iter().filter(|(id, _)| is_here(*id));
            samples.fold(None, |last_error, (id, sample)| {
                store.record(id, sample).err().or(last_error)
            })
        });
        let last_error = writing.await.flatten();
        self.problem = last_error
            .map(|error| format!("write a history into the data directory's `figures`: {error}"));
    }

    /// Stores the host's sample. Processor and memory are the machine's; the other metrics are the
    /// sums over its servers.
    async fn store_host(&self, number: u32) {
        let LatestMetrics { host, servers } = &self.latest;
        let sum = |value: fn(&ServerFigures) -> Option<u64>| {
            servers
                .values()
                .filter_map(value)
                .reduce(u64::saturating_add)
        };
        let values = Values {
            cpu: host
                .cpu_percent
                .map(|percent| (percent * 100.0).round() as u64),
            memory_bytes: host.memory_used_bytes,
            disk_bytes: sum(|figures| figures.disk_bytes),
            received: sum(|figures| figures.received_bits_per_second),
            sent: sum(|figures| figures.sent_bits_per_second),
            phones: sum(|figures| figures.phones),
            calls: sum(|figures| figures.calls),
        };
        // Another alert reports a full disk. Here it only leaves a gap in the history.
        if let Some(Err(error)) = self
            .metrics_reports
            .with_store(move |store| store.record(HOST_RING_NAME, Point { number, values }))
            .await
        {
            tracing::debug!(%error, "write the history of this host");
        }
    }

    fn time_to_next_sample(&self) -> Duration {
        let now = self.metrics_reports.host.clocks.now();
        let minute_start = Timestamp::from_seconds(
            u64::from(self.last_full_sample.0.unwrap_or_default()) * MINUTE.as_secs(),
        );
        let early = self
            .servers
            .values()
            .filter(|server| server.extra_samples.0 > 0);
        let early = early.map(|server| server.extra_samples.1.saturating_sub(now.monotonic));
        early.fold(
            minute_start.after(MINUTE).since(now.wall).min(MINUTE),
            Duration::min,
        )
    }
}
