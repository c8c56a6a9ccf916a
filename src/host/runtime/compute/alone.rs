//! The shell of [`projections::failover::plan::alone`]. It updates the engine service's list of
//! servers that may start without the cluster, and reports the servers that an administrator has
//! started from that list.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::{AloneRequest, EngineRequest, EngineResponse, Startable};
use futures_util::future::join_all;
use log_format::event::ProblemCode;
use log_format::ids::ServerId;
use projections::failover::plan::alone;

use super::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

const INTERVAL: Duration = Duration::from_secs(2);
/// A host counts as silent once its last ping is older than this.
const MAX_PING_AGE: Duration = Duration::from_secs(5);
/// The most changed servers in one request to the engine service.
const MAX_CHANGED_PER_REQUEST: usize = 256;

/// The revision of a state, and the list that was made from it.
type StartableList = (u64, BTreeMap<ServerId, Startable>);

pub(crate) struct AloneTask {
    engines: Arc<EngineHost>,
    /// The list that the engine service has.
    sent: Option<StartableList>,
    /// The servers that an administrator has started from that list, without the cluster.
    borrowed: Vec<Startable>,
}

impl BackgroundTask for AloneTask {
    const NAME: &'static str = "vps_alone";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let next = Next::After(INTERVAL);
        self.sync_startable_list().await.map_or_else(
            |problem| BackgroundTaskOutcome::failed(next, problem),
            |()| BackgroundTaskOutcome::ok(next),
        )
    }
}

impl AloneTask {
    pub(crate) const fn new(engines: Arc<EngineHost>) -> Self {
        Self {
            engines,
            sent: None,
            borrowed: Vec::new(),
        }
    }

    /// Builds the request that updates the engine service's list, and returns it with the list that
    /// the service will then have.
    fn build_request(&self) -> Option<(AloneRequest, Option<StartableList>)> {
        let local_host = self.engines.local_host_id();
        let heard_hosts = self.engines.hosts_heard_within(MAX_PING_AGE).0;
        let compute = &self.engines.host.views().compute;
        compute.inventory().host(local_host)?;
        let is_settled = |startable: &&Startable| {
            alone::ran_alone_report(compute.failover(), local_host, startable).is_none()
        };
        let settled = self
            .borrowed
            .iter()
            .filter(is_settled)
            .map(|startable| startable.epoch_token.server)
            .collect();
        if self
            .sent
            .as_ref()
            .is_some_and(|(revision, _)| *revision == compute.inventory().revision())
        {
            return Some((
                AloneRequest::Prepare {
                    changed: Vec::new(),
                    all: None,
                    heard: heard_hosts,
                    settled,
                },
                None,
            ));
        }
        let is_removed = self
            .engines
            .host
            .overview()
            .as_ref()
            .is_some_and(|overview| overview.is_removed);
        let wanted = if is_removed {
            Vec::new()
        } else {
            alone::startable_servers(compute.failover(), local_host)
        };
        let last_sent =
            |startable: &Startable| self.sent.as_ref()?.1.get(&startable.epoch_token.server);
        let all_servers = Some(
            wanted
                .iter()
                .map(|startable| startable.epoch_token.server)
                .collect(),
        );
        let (mut known_to_service, mut changed): (Vec<_>, Vec<_>) = wanted
            .into_iter()
            .partition(|startable| last_sent(startable) == Some(startable));
        // If too many servers have changed, store an impossible revision, so that the next round
        // sends the rest.
        let revision = if changed.len() <= MAX_CHANGED_PER_REQUEST {
            compute.inventory().revision()
        } else {
            u64::MAX
        };
        changed.truncate(MAX_CHANGED_PER_REQUEST);
        known_to_service.extend(changed.iter().cloned());
        let list = known_to_service
            .into_iter()
            .map(|startable| (startable.epoch_token.server, startable))
            .collect();
        Some((
            AloneRequest::Prepare {
                changed,
                all: all_servers,
                heard: heard_hosts,
                settled,
            },
            Some((revision, list)),
        ))
    }

    async fn sync_startable_list(&mut self) -> Result<(), String> {
        let Some((request, list)) = self.build_request() else {
            return Ok(());
        };
        match self.engines.query(EngineRequest::Alone(request)).await {
            Ok(EngineResponse::Borrowed(borrowed)) => self.borrowed = borrowed,
            // Another alert reports an engine service that is down.
            Err(problem) if problem.code != ProblemCode::EnginesUnreachable => {
                return Err(problem.detail);
            }
            Ok(_) | Err(_) => return Ok(()),
        }
        self.sent = list.or(self.sent.take());
        if self.borrowed.is_empty() || self.engines.host.leader().is_none() {
            return Ok(());
        }
        let reports = {
            let compute = &self.engines.host.views().compute;
            let local_host = self.engines.local_host_id();
            Vec::from_iter(self.borrowed.iter().filter_map(|startable| {
                alone::ran_alone_report(compute.failover(), local_host, startable)
            }))
        };
        join_all(
            reports
                .into_iter()
                .map(|report| self.engines.submit_report(report)),
        )
        .await;
        Ok(())
    }
}
