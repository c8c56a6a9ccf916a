//! The background task `histories`. It fetches other hosts' data about servers, and removes the
//! metrics of deleted servers. The task `calls` removes their calls.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use log_format::ids::{HostId, ServerId};
use projections::cluster::HostState;
use tokio::task::spawn_blocking;

use super::exchange::Stores;
use super::files::FileSelection;
use crate::runtime::health::reports::HealthReports;
use crate::runtime::locks::lock;
use crate::runtime::resource_metrics::reports::MetricsReports;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::sensing::sensor::SensorState;

/// The time between two polls.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The time between two polls while a server changes its host.
const POLL_INTERVAL_DURING_MOVE: Duration = Duration::from_millis(500);
/// The interval for removing the metrics of servers that this host has never known. The first
/// removal waits as long, since a host that is still fetching the log does not know all servers.
const PRUNE_INTERVAL: Duration = Duration::from_secs(600);

pub(crate) struct HandoverTask {
    health_reports: Arc<HealthReports>,
    stores: Arc<Stores>,
    /// The revision of the servers' state at the last poll, and when the next one is due.
    last_poll: (u64, Duration),
    /// The servers that the log had at the last poll.
    known_servers: BTreeSet<ServerId>,
    next_prune: Duration,
    problem: Option<String>,
}

impl BackgroundTask for HandoverTask {
    const NAME: &'static str = "histories";
    const PAUSE: Duration = Duration::from_millis(200);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let host = Arc::clone(&self.stores.host);
        let now = host.clocks.now().monotonic;
        let revision = host.views().compute.inventory().revision();
        if revision != self.last_poll.0 || self.last_poll.1 <= now {
            let pause = self.poll(now).await;
            self.prune_metrics(now).await;
            self.last_poll = (revision, now + pause);
        }
        let next = Next::OnLogOrAfter(self.last_poll.1.saturating_sub(host.clocks.now().monotonic));
        self.problem
            .clone()
            .map_or(BackgroundTaskOutcome::ok(next), |problem| {
                BackgroundTaskOutcome::failed(next, problem)
            })
    }
}

impl HandoverTask {
    pub(crate) fn new(
        shared: &Arc<HealthReports>,
        sensors: &Arc<SensorState>,
        metrics: &Arc<MetricsReports>,
    ) -> Self {
        let host = Arc::clone(&shared.host);
        let sensors = Arc::clone(sensors);
        let metrics = Arc::clone(metrics);
        let next_prune = host.clocks.now().monotonic + PRUNE_INTERVAL;
        let stores = Arc::new(Stores {
            host,
            sensors,
            metrics,
            copies: Default::default(),
        });
        shared.set_stores(Arc::clone(&stores));
        let (last_poll, known, problem) = Default::default();
        Self {
            health_reports: Arc::clone(shared),
            stores,
            last_poll,
            known_servers: known,
            next_prune,
            problem,
        }
    }

    /// Runs file operations on the stores in a blocking thread.
    async fn with_stores<T: Default + Send + 'static>(
        &self,
        work: impl FnOnce(&Stores) -> T + Send + 'static,
    ) -> T {
        let stores = Arc::clone(&self.stores);
        spawn_blocking(move || work(&stores))
            .await
            .unwrap_or_default()
    }

    /// Runs one poll, and returns the time until the next.
    async fn poll(&mut self, now: Duration) -> Duration {
        let host = Arc::clone(&self.stores.host);
        let local_host = self.stores.host.identity.host;
        let (arrived, mut phones, mut files, is_moving) = {
            let views = host.views();
            let mut phone_states = self.health_reports.phone_states();
            let compute = &views.compute;
            let mut copies = lock(&self.stores.copies);
            let active = views
                .hosts
                .rows()
                .filter(|row| row.state == HostState::Active)
                .map(|row| row.host);
            let others = active.filter(|host| {
                *host != local_host
                    && compute.inventory().host(*host).is_some()
                    && !compute.inventory().is_away(*host)
            });
            phone_states.track_arrivals(compute, local_host, now);
            let arrived = copies.detect_arrivals(compute, local_host);
            let others = Vec::from_iter(others);
            let files = copies.due_requests(compute, local_host, &others, now);
            let is_moving = !arrived.is_empty()
                || compute
                    .inventory()
                    .open_tasks()
                    .any(|task| task.changes_host());
            (
                arrived,
                phone_states.due(compute, local_host, &others, now),
                files,
                is_moving,
            )
        };
        let mut outcomes = Vec::new();
        if !arrived.is_empty() {
            let record_arrival = |stores: &Stores, (server, former)| {
                stores
                    .record_arrival(server, former)
                    .and(stores.mark_calls_cut_off(server))
            };
            outcomes = self
                .with_stores(move |stores| {
                    arrived
                        .into_iter()
                        .map(|entry| record_arrival(stores, entry))
                        .collect()
                })
                .await;
        }
        let hosts_to_ask = BTreeSet::from_iter(phones.keys().chain(files.keys()).copied());
        let has_compared = files
            .values()
            .flatten()
            .any(|file_selection| file_selection.calls || file_selection.metrics);
        let exchanges = hosts_to_ask.into_iter().map(|other| {
            let phones = phones.remove(&other).unwrap_or_default();
            self.exchange(other, phones, files.remove(&other).unwrap_or_default(), now)
        });
        let answers = join_all(exchanges).await;
        let has_more = answers.iter().any(|(has_more, _)| *has_more);
        outcomes.extend(answers.into_iter().flat_map(|(_, outcomes)| outcomes));
        if has_compared || outcomes.iter().any(Result::is_err) {
            let error = outcomes.into_iter().find_map(Result::err);
            self.problem =
                error.map(|error| format!("copy the graphs and calls of servers: {error}"));
        }
        match (has_more, is_moving) {
            (true, _) => Duration::ZERO,
            (false, true) => POLL_INTERVAL_DURING_MOVE,
            (false, false) => POLL_INTERVAL,
        }
    }

    /// Exchanges one request with a host. Returns whether that host may have more, and how each
    /// answer was stored.
    async fn exchange(
        &self,
        peer: HostId,
        phones: Vec<ServerId>,
        file_selections: Vec<FileSelection>,
        now: Duration,
    ) -> (bool, Vec<io::Result<()>>) {
        let (files, file_selections) = self
            .with_stores(move |stores| (stores.build_requests(&file_selections), file_selections))
            .await;
        let (phone_states, response) = self
            .health_reports
            .fetch_handover(peer, phones, files)
            .await;
        self.health_reports
            .phone_states()
            .store_answer(peer, phone_states, now);
        self.with_stores(move |stores| {
            let local_host = stores.host.identity.host;
            let mut outcomes = Vec::new();
            let mut has_more = false;
            let Some(response) = response else {
                for file_selection in file_selections {
                    lock(&stores.copies).record_response(local_host, file_selection, None, now);
                }
                return (false, outcomes);
            };
            has_more |= !response.is_empty() && response.len() < file_selections.len();
            for (file_selection, response) in file_selections
                .into_iter()
                .zip(&response)
                .filter(|(file_selection, response)| file_selection.server == response.server)
            {
                let is_local_server = stores
                    .host
                    .views()
                    .compute
                    .inventory()
                    .server(file_selection.server)
                    .is_some_and(|server| server.place.host == local_host);
                let stored = stores.store_response(peer, response).and_then(|()| {
                    if is_local_server {
                        stores.mark_calls_cut_off(file_selection.server)
                    } else {
                        Ok(())
                    }
                });
                has_more |= lock(&stores.copies).record_response(
                    local_host,
                    file_selection,
                    stored.is_ok().then_some(response),
                    now,
                );
                outcomes.push(stored);
            }
            (has_more, outcomes)
        })
        .await
    }

    async fn prune_metrics(&mut self, now: Duration) {
        let host = &self.stores.host;
        let cluster = self.stores.host.cluster();
        let servers = {
            let compute = &host.views().compute;
            let restorable = compute.customers().kept_servers().map(|kept| &kept.server);
            BTreeSet::from_iter(
                compute
                    .inventory()
                    .servers()
                    .chain(restorable)
                    .map(|server| server.id),
            )
        };
        let previous_servers = std::mem::replace(&mut self.known_servers, servers.clone());
        let is_full_prune =
            self.next_prune <= now && cluster.leader.is_some() && cluster.applied == cluster.commit;
        if is_full_prune || !previous_servers.is_subset(&servers) {
            self.next_prune = if is_full_prune {
                now + PRUNE_INTERVAL
            } else {
                self.next_prune
            };
            let is_gone = move |id: &ServerId| {
                !servers.contains(id) && (is_full_prune || previous_servers.contains(id))
            };
            self.with_stores(move |stores| {
                let mut store = stores.metrics.store();
                for id in store.servers().into_iter().filter(is_gone) {
                    if let Err(error) = store.remove(id) {
                        tracing::warn!(%error, "vps" = %id, "remove the history of a server");
                    }
                }
            })
            .await;
        }
    }
}
