//! The background task `address_conflicts`, which periodically probes whether another machine has
//! the address of one of this host's servers.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use api::ports::Engines;
use log_format::ids::HostId;
use projections::inventory::ServerPhase;
use projections::model::Compute;

use super::reports::HealthReports;
use crate::runtime::locks::lock;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

const INTERVAL: Duration = Duration::from_secs(10);
/// How many addresses one round probes, so that a host sends at most about one frame a second.
const ADDRESSES_PER_ROUND: usize = 4;

pub(crate) struct ConflictTask {
    health_reports: Arc<HealthReports>,
    engines: Arc<dyn Engines>,
    last_probed: Option<IpAddr>,
}

impl ConflictTask {
    pub(crate) fn new(shared: Arc<HealthReports>, engines: Arc<dyn Engines>) -> Self {
        Self {
            health_reports: shared,
            engines,
            last_probed: None,
        }
    }
}

impl BackgroundTask for ConflictTask {
    const NAME: &'static str = "address_conflicts";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let local_host = self.health_reports.host.identity.host;
        let watched = watched_addresses(&self.health_reports.host.views().compute, local_host);
        lock(&self.health_reports.foreign_machines)
            .retain(|address, _| watched.contains_key(address));
        let mut by_network: BTreeMap<String, Vec<IpAddr>> = BTreeMap::new();
        for (address, network) in next_batch(watched, self.last_probed) {
            self.last_probed = Some(address);
            by_network.entry(network).or_default().push(address);
        }
        for (network, addresses) in by_network {
            // A failed probe neither raises nor clears a conflict.
            let Some(found) = self
                .engines
                .find_foreign_machines(local_host, network, addresses.clone())
                .await
            else {
                continue;
            };
            let mut foreign_machines = lock(&self.health_reports.foreign_machines);
            foreign_machines.retain(|address, _| !addresses.contains(address));
            foreign_machines.extend(found);
        }
        BackgroundTaskOutcome::ok(Next::After(INTERVAL))
    }
}

/// The addresses of a host's running servers on networks that other machines share, each with its
/// network.
fn watched_addresses(compute: &Compute, host: HostId) -> BTreeMap<IpAddr, String> {
    let running = compute.inventory().servers().filter(|server| {
        server.place.host == host && compute.inventory().state_of(server) == ServerPhase::Running
    });
    running
        .flat_map(|server| server.profile.addresses())
        .filter(|assigned| {
            compute
                .networks()
                .network(&assigned.network)
                .is_some_and(|network| compute.networks().needs_address_probe(network))
        })
        .map(|assigned| (assigned.address, assigned.network.clone()))
        .collect()
}

/// The next addresses to probe, in rotation after `last_asked`.
fn next_batch(
    watched: BTreeMap<IpAddr, String>,
    last_asked: Option<IpAddr>,
) -> Vec<(IpAddr, String)> {
    let mut batch = Vec::from_iter(watched);
    let probed_count = batch.partition_point(|(address, _)| Some(*address) <= last_asked);
    batch.rotate_left(probed_count);
    batch.truncate(ADDRESSES_PER_ROUND);
    batch
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_address_gets_its_turn_and_no_round_has_many() {
        let address = |last: u8| IpAddr::from([192, 0, 2, last]);
        let batch = |count: u8, last_asked: Option<u8>| {
            let watched = (1..=count)
                .map(|last| (address(last), "lan".to_owned()))
                .collect();
            Vec::from_iter(
                next_batch(watched, last_asked.map(address))
                    .into_iter()
                    .map(|(asked, _)| asked),
            )
        };
        assert_eq!(batch(20, None), Vec::from_iter((1..=4).map(address)));
        assert_eq!(
            batch(20, Some(18)),
            Vec::from_iter((19..=20).chain(1..=2).map(address))
        );
        assert_eq!(batch(2, Some(2)), [1, 2].map(address));
        assert!(batch(0, Some(2)).is_empty());
    }
}
