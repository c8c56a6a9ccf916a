//! Serves this host's reports on its telephone systems to the API and to other hosts.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use actuators::geo::Geo;
use api::ports::{CallAnswer, CallQuery, Health, HostHealth, PhoneQuery};
use api_types::compute::PhoneList;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use log_format::event::Mac;
use log_format::ids::{HostId, ServerId};
use serde::de::DeserializeOwned;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::handover::{self, Exported, FilesResponse, PhoneStateCache, Stores};
use super::{call_answers, phones};
use crate::runtime::handle::HostHandle;
use crate::runtime::locks::lock;
use crate::runtime::peer_request::{FilesRequest, PeerHealthRequest, PeerRequest};
use crate::runtime::sensing::sensor::SensorState;

/// How long a list of servers waits for another host's report.
const REPORT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long a list of phones waits for another host.
const PHONES_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a list of calls waits for another host, which may have to read them from its disk.
const CALLS_TIMEOUT: Duration = Duration::from_secs(8);
/// How long another host's report is used before that host is asked again.
const REPORT_REFRESH_AFTER: Duration = Duration::from_millis(500);
/// How long a report is shown when no newer one comes.
const MAX_REPORT_AGE: Duration = Duration::from_secs(15);

pub(crate) struct HealthReports {
    pub(super) host: Arc<HostHandle>,
    pub(super) geo: Geo,
    sensors: OnceLock<Arc<SensorState>>,
    stores: OnceLock<Arc<Stores>>,
    phone_states: Mutex<PhoneStateCache>,
    /// The machines outside the cluster that answer for addresses of this host's servers.
    pub(super) foreign_machines: Mutex<BTreeMap<IpAddr, Mac>>,
    /// The last report of each member, this host too, with its time by the monotonic clock.
    reports: Mutex<BTreeMap<HostId, (Duration, Arc<HostHealth>)>>,
}

impl HealthReports {
    pub(crate) fn new(host: Arc<HostHandle>, geo: Geo) -> Self {
        let (sensors, stores, phone_states, reports) = Default::default();
        Self {
            host,
            geo,
            sensors,
            stores,
            phone_states,
            foreign_machines: Mutex::default(),
            reports,
        }
    }

    pub(super) fn set_stores(&self, stores: Arc<Stores>) {
        self.stores.get_or_init(|| stores);
    }

    /// The phone states that other hosts have sent.
    ///
    /// Lock order: the read models first, then this mutex.
    pub(super) fn phone_states(&self) -> MutexGuard<'_, PhoneStateCache> {
        lock(&self.phone_states)
    }

    pub(super) fn set_sensors(&self, sensors: Arc<SensorState>) {
        self.sensors.get_or_init(|| sensors);
    }

    pub(super) fn publish(&self, health: HostHealth) {
        self.cache_report(self.host.identity.host, health);
    }

    fn cache_report(&self, host: HostId, health: HostHealth) {
        let now = self.host.clocks.now().monotonic;
        let mut reports = lock(&self.reports);
        reports.retain(|_, (at, _)| now < *at + MAX_REPORT_AGE);
        reports.insert(host, (now, Arc::new(health)));
    }

    fn cached_report(&self, host: HostId, max_age: Duration) -> Option<Arc<HostHealth>> {
        let now = self.host.clocks.now().monotonic;
        lock(&self.reports)
            .get(&host)
            .filter(|(at, _)| now < *at + max_age)
            .map(|(_, report)| Arc::clone(report))
    }

    /// Answers another host's request. It blocks.
    pub(crate) fn answer(&self, from: HostId, request: PeerHealthRequest) -> Result<Bytes, String> {
        let sensors = self.sensors.get().ok_or("this host has just started")?;
        let json = match request {
            PeerHealthRequest::Handover(servers, file_requests) => {
                let response = self
                    .stores
                    .get()
                    .map(|stores| stores.respond(from, &file_requests));
                serde_json::to_vec(&(
                    handover::export(&self.host, &self.phone_states, sensors, &servers),
                    response,
                ))
            }
            PeerHealthRequest::Calls(query) => {
                serde_json::to_vec(&call_answers::answer(&self.host, sensors, &query))
            }
            PeerHealthRequest::Report => serde_json::to_vec(&*self.own_report()),
            PeerHealthRequest::Phones(query) => {
                serde_json::to_vec(&phones::list(&self.host, &self.geo, sensors, &query))
            }
        };
        json.map(Bytes::from).map_err(|error| error.to_string())
    }

    /// Fetches another host's data for as many of these servers as fit into an answer.
    pub(super) async fn fetch_handover(
        &self,
        host: HostId,
        phones: Vec<ServerId>,
        files: Vec<FilesRequest>,
    ) -> (Vec<Exported>, Option<Vec<FilesResponse>>) {
        self.request_from_host(
            host,
            PeerHealthRequest::Handover(phones, files),
            PHONES_TIMEOUT,
        )
        .await
        .unwrap_or_default()
    }

    async fn request_from_host<T: DeserializeOwned>(
        &self,
        host: HostId,
        request: PeerHealthRequest,
        time_limit: Duration,
    ) -> Option<T> {
        let exchange = async {
            let mut client = self
                .host
                .connect(host, self.host.address_of(host)?)
                .await
                .ok()?;
            PeerRequest::Health(request).send(&mut client).await.ok()
        };
        serde_json::from_slice(&timeout(time_limit, exchange).await.ok()??).ok()
    }
}

impl Health for HealthReports {
    fn own_report(&self) -> Arc<HostHealth> {
        self.cached_report(self.host.identity.host, MAX_REPORT_AGE)
            .unwrap_or_default()
    }

    fn report(&self, host: HostId) -> BoxFuture<'_, Option<Arc<HostHealth>>> {
        async move {
            if host != self.host.identity.host
                && self.cached_report(host, REPORT_REFRESH_AFTER).is_none()
                && let Some(health) = self
                    .request_from_host(host, PeerHealthRequest::Report, REPORT_TIMEOUT)
                    .await
            {
                self.cache_report(host, health);
            }
            self.cached_report(host, MAX_REPORT_AGE)
        }
        .boxed()
    }

    fn calls(&self, host: HostId, query: CallQuery) -> BoxFuture<'_, Option<CallAnswer>> {
        async move {
            if host != self.host.identity.host {
                return self
                    .request_from_host(host, PeerHealthRequest::Calls(query), CALLS_TIMEOUT)
                    .await;
            }
            let host = Arc::clone(&self.host);
            let sensors = Arc::clone(self.sensors.get()?);
            timeout(
                CALLS_TIMEOUT,
                spawn_blocking(move || call_answers::answer(&host, &sensors, &query)),
            )
            .await
            .ok()?
            .ok()
        }
        .boxed()
    }

    fn phones(&self, host: HostId, query: PhoneQuery) -> BoxFuture<'_, Option<PhoneList>> {
        async move {
            if host != self.host.identity.host {
                return self
                    .request_from_host(host, PeerHealthRequest::Phones(query), PHONES_TIMEOUT)
                    .await;
            }
            let host = Arc::clone(&self.host);
            let geo = self.geo.clone();
            let sensors = Arc::clone(self.sensors.get()?);
            spawn_blocking(move || phones::list(&host, &geo, &sensors, &query))
                .await
                .ok()
        }
        .boxed()
    }
}
