//! The requests that a host sends to the standbys of its servers while it may have no quorum.

use std::collections::BTreeSet;
use std::time::Duration;

use engine_protocol::{AloneRequest, EngineRequest, EngineResponse};
use futures_util::future::join_all;
use log_format::ids::{HostId, ServerId};
use projections::failover::plan::leases::Promised;
use tokio::time::timeout;

use super::host::EngineHost;
use crate::runtime::peer_request::PeerEngineRequest;

/// How long a standby may take to answer.
const STANDBY_TIMEOUT: Duration = Duration::from_secs(2);

impl EngineHost {
    /// Splits the other hosts into those whose last ping is more recent than `limit`, and the rest.
    pub(super) fn hosts_heard_within(&self, limit: Duration) -> (Vec<HostId>, Vec<HostId>) {
        let overview = self.host.overview();
        let others = overview
            .iter()
            .flat_map(|overview| &overview.hosts)
            .filter(|overview| overview.host != self.local_host_id());
        let (heard, rest): (Vec<_>, Vec<_>) =
            others.partition(|overview| overview.last_heard.is_some_and(|age| age < limit));
        [heard, rest]
            .map(|hosts| hosts.into_iter().map(|overview| overview.host).collect())
            .into()
    }

    /// Returns the servers that a standby lists in its answer; none if it does not answer in time.
    async fn ask_standby(&self, host: HostId, request: PeerEngineRequest) -> Vec<ServerId> {
        let answer = timeout(STANDBY_TIMEOUT, self.request_from_host(host, request)).await;
        answer.ok().and_then(Result::ok).unwrap_or_default()
    }

    pub(super) async fn ask_for_promises(&self, seconds: u32, requested: Promised) -> Promised {
        let ask = async |(host, servers)| {
            (
                host,
                self.ask_standby(host, PeerEngineRequest::Promise(seconds, servers))
                    .await,
            )
        };
        join_all(requested.into_iter().map(ask))
            .await
            .into_iter()
            .collect()
    }

    /// The servers of other hosts that an administrator has started on this host.
    pub(super) async fn borrowed_servers(&self) -> Vec<ServerId> {
        match self
            .query(EngineRequest::Alone(AloneRequest::Borrowed))
            .await
        {
            Ok(EngineResponse::Borrowed(borrowed)) => borrowed
                .into_iter()
                .map(|startable| startable.epoch_token.server)
                .collect(),
            Ok(_) | Err(_) => Vec::new(),
        }
    }

    /// Whether a standby is running one of this host's servers without the cluster. The log records
    /// that only a moment later.
    pub(super) async fn is_running_on_standby(&self, id: ServerId) -> bool {
        let standbys = {
            let compute = &self.host.views().compute;
            let points = compute
                .inventory()
                .server(id)
                .into_iter()
                .flat_map(|server| compute.inventory().replicas(server));
            BTreeSet::from_iter(points.map(|point| point.place.host))
        };
        let answers = join_all(
            standbys
                .into_iter()
                .map(|host| self.ask_standby(host, PeerEngineRequest::Borrowed)),
        );
        answers.await.concat().contains(&id)
    }
}
