//! Serves this host's histories of metrics and its load to the API and to other hosts.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use api::ports::{HistoryStep, LatestMetrics, ResourceMetrics};
use api_types::compute::{HostLoad, ServerFigures};
use bytes::Bytes;
use config::Config;
use engines::Client;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use log_format::ids::{HostId, ServerId};
use node::Now;
use projections::alerts::readiness_report::HostMemory;
use projections::customers::meter::OpenDays;
use serde::de::DeserializeOwned;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::load;
use super::machine::Machine;
use super::store::{HOST_RING_NAME, Store};
use crate::runtime::handle::HostHandle;
use crate::runtime::locks::lock;
use crate::runtime::peer_request::{PeerMetricsRequest, PeerRequest};

/// How long to wait for another host's history or load.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(4);
/// How long the list of hosts waits for a load that needs no sample.
const RECENT_LOAD_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long the metrics of a minute are shown when no newer ones come.
const MAX_METRICS_AGE: Duration = Duration::from_secs(180);
/// How long a host's load is shown, as stale, when no newer one comes.
const MAX_LOAD_AGE: Duration = Duration::from_secs(3_600);

pub(crate) struct MetricsReports {
    pub(super) host: Arc<HostHandle>,
    pub(super) engines: Client,
    store: Arc<Mutex<Store>>,
    /// The reading at the start, from which processor use is computed until the first minute ends.
    at_start: Machine,
    /// The latest metrics, with their time by the monotonic clock.
    latest: Mutex<(Duration, Arc<LatestMetrics>)>,
    /// The last load of each member that was asked, this host too.
    loads: Mutex<BTreeMap<HostId, (Now, HostLoad)>>,
    /// The days of usage that are not in the log yet, for this host and for the hosts of which it
    /// keeps copies.
    usage: Mutex<Vec<(HostId, OpenDays)>>,
}

impl MetricsReports {
    pub(crate) fn new(config: &Config, host: Arc<HostHandle>) -> Self {
        Self {
            host,
            engines: Client::at(config.engines.clone()),
            store: Arc::new(Mutex::new(Store::new(&config.data))),
            at_start: Machine::read(),
            latest: Mutex::default(),
            loads: Mutex::default(),
            usage: Mutex::default(),
        }
    }

    pub(super) fn publish(&self, latest: LatestMetrics) {
        *lock(&self.latest) = (self.host.clocks.now().monotonic, Arc::new(latest));
    }

    pub(super) fn publish_usage(&self, usage: Vec<(HostId, OpenDays)>) {
        *lock(&self.usage) = usage;
    }

    /// Locks the store. Its holder may wait for a disk, so do not call this on an async thread.
    pub(crate) fn store(&self) -> MutexGuard<'_, Store> {
        lock(&self.store)
    }

    /// Runs file operations on the store in a blocking thread.
    pub(super) async fn with_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Store) -> T + Send + 'static,
    ) -> Option<T> {
        let store = Arc::clone(&self.store);
        spawn_blocking(move || work(&mut lock(&store))).await.ok()
    }

    async fn stored_history(&self, owner: String, step: HistoryStep) -> Option<Vec<ServerFigures>> {
        let now = self.host.clocks.now().wall;
        let reading = self.with_store(move |store| store.read(owner).points(step, now));
        let points = timeout(ANSWER_TIMEOUT, reading).await.ok()??;
        Some(
            points
                .into_iter()
                .map(|point| point.to_figures(step))
                .collect(),
        )
    }

    /// Answers another host's request.
    pub(crate) async fn answer(&self, request: PeerMetricsRequest) -> Result<Bytes, String> {
        let local_host = self.host.identity.host;
        let json = match request {
            PeerMetricsRequest::History(server, step) => {
                serde_json::to_vec(&self.history(local_host, server, step).await)
            }
            PeerMetricsRequest::HostHistory(step) => {
                serde_json::to_vec(&self.host_history(local_host, step).await)
            }
            PeerMetricsRequest::RecentLoad => {
                serde_json::to_vec(&self.recent_load(local_host).await)
            }
            PeerMetricsRequest::Memory => serde_json::to_vec(&self.memory(local_host).await),
            PeerMetricsRequest::Usage => serde_json::to_vec(&self.open_usage(local_host).await),
            PeerMetricsRequest::Load => serde_json::to_vec(&self.load(local_host).await),
        };
        json.map(Bytes::from).map_err(|error| error.to_string())
    }

    async fn request_from_host<T: DeserializeOwned>(
        &self,
        host: HostId,
        request: PeerMetricsRequest,
        time_limit: Duration,
    ) -> Option<T> {
        let exchange = async {
            let mut client = self
                .host
                .connect(host, self.host.address_of(host)?)
                .await
                .ok()?;
            PeerRequest::Metrics(request).send(&mut client).await.ok()
        };
        serde_json::from_slice(&timeout(time_limit, exchange).await.ok()??).ok()
    }

    /// Caches a host's load, or returns the cached one if `load` is `None`.
    fn cache_or_last_load(&self, host: HostId, load: Option<HostLoad>) -> HostLoad {
        let now = self.host.clocks.now();
        let mut loads = lock(&self.loads);
        loads.retain(|_, (at, _)| now.monotonic < at.monotonic + MAX_LOAD_AGE);
        let last = loads.get(&host).map(|(at, last)| HostLoad {
            stale_since: last.stale_since.clone().or(Some(at.wall.into())),
            ..last.clone()
        });
        match (load, last) {
            (None, last) => last.unwrap_or_default(),
            // The host has answered, but its engine service has not.
            (Some(load), Some(last)) if load.processes.is_empty() && !last.processes.is_empty() => {
                HostLoad {
                    processes: last.processes,
                    stale_since: last.stale_since,
                    ..load
                }
            }
            (Some(load), _) => {
                loads.insert(host, (now, load.clone()));
                load
            }
        }
    }
}

impl ResourceMetrics for MetricsReports {
    fn latest(&self) -> Arc<LatestMetrics> {
        let now = self.host.clocks.now().monotonic;
        let (at, latest) = lock(&self.latest).clone();
        if now < at + MAX_METRICS_AGE {
            latest
        } else {
            Arc::default()
        }
    }

    fn history(
        &self,
        host: HostId,
        server: ServerId,
        step: HistoryStep,
    ) -> BoxFuture<'_, Option<Vec<ServerFigures>>> {
        async move {
            if host != self.host.identity.host {
                return self
                    .request_from_host(
                        host,
                        PeerMetricsRequest::History(server, step),
                        ANSWER_TIMEOUT,
                    )
                    .await;
            }
            self.stored_history(server.to_string(), step).await
        }
        .boxed()
    }

    fn host_history(
        &self,
        host: HostId,
        step: HistoryStep,
    ) -> BoxFuture<'_, Option<Vec<ServerFigures>>> {
        async move {
            if host != self.host.identity.host {
                return self
                    .request_from_host(host, PeerMetricsRequest::HostHistory(step), ANSWER_TIMEOUT)
                    .await;
            }
            self.stored_history(HOST_RING_NAME.to_owned(), step).await
        }
        .boxed()
    }

    fn recent_load(&self, host: HostId) -> BoxFuture<'_, Option<HostLoad>> {
        async move {
            if host != self.host.identity.host {
                return self
                    .request_from_host(host, PeerMetricsRequest::RecentLoad, RECENT_LOAD_TIMEOUT)
                    .await;
            }
            let load = Machine::read().load_since(&self.at_start);
            Some(HostLoad {
                cpu_percent: self.latest().host.cpu_percent.or(load.cpu_percent),
                ..load
            })
        }
        .boxed()
    }

    fn memory(&self, host: HostId) -> BoxFuture<'_, Option<HostMemory>> {
        async move {
            if host != self.host.identity.host {
                return self
                    .request_from_host(host, PeerMetricsRequest::Memory, RECENT_LOAD_TIMEOUT)
                    .await;
            }
            let load = self.recent_load(host).await?;
            let latest = self.latest();
            let servers = latest
                .servers
                .iter()
                .filter_map(|(id, metrics)| Some((*id, metrics.memory_bytes?)));
            Some(HostMemory {
                total_bytes: load.memory_bytes?,
                used_bytes: load.memory_used_bytes?,
                servers: servers.collect(),
            })
        }
        .boxed()
    }

    fn open_usage(&self, host: HostId) -> BoxFuture<'_, Option<Vec<(HostId, OpenDays)>>> {
        async move {
            if host != self.host.identity.host {
                return self
                    .request_from_host(host, PeerMetricsRequest::Usage, ANSWER_TIMEOUT)
                    .await;
            }
            Some(lock(&self.usage).clone())
        }
        .boxed()
    }

    fn load(&self, host: HostId) -> BoxFuture<'_, HostLoad> {
        async move {
            let load = if host == self.host.identity.host {
                Some(load::measure(&self.host, &self.engines).await)
            } else {
                self.request_from_host(host, PeerMetricsRequest::Load, ANSWER_TIMEOUT)
                    .await
            };
            self.cache_or_last_load(host, load)
        }
        .boxed()
    }
}
