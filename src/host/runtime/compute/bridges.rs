//! Reports the state of the networks' bridges on this host to the log. This also runs on a host
//! without an engine service, since its bridges and routes can show that the administrator has set
//! up a network already.

use std::sync::Arc;
use std::time::Duration;

use engines::{Interface, Uplink, inspect_bridge};
use log_format::event::{BridgeState, ServerNetwork};
use projections::inventory::Report;

use super::host::EngineHost;
use crate::runtime::locks::lock;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// The shortest time between two checks of the bridges.
const BRIDGE_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Extra time between two checks for each network, since the routes are read once per network.
const EXTRA_INTERVAL_PER_NETWORK: Duration = Duration::from_millis(30);

pub(crate) struct BridgeTask(pub(crate) Arc<EngineHost>);

impl BackgroundTask for BridgeTask {
    const NAME: &'static str = "vps_bridges";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let network_count =
            u32::try_from(self.0.host.views().compute.networks().all().count()).unwrap_or(u32::MAX);
        let next = Next::After(BRIDGE_CHECK_INTERVAL + EXTRA_INTERVAL_PER_NETWORK * network_count);
        self.0.report_bridge_states().await.map_or_else(
            |problem| BackgroundTaskOutcome::failed(next, problem),
            |()| BackgroundTaskOutcome::ok(next),
        )
    }
}

impl EngineHost {
    /// Checks this host's bridges and their uplinks, and reports what the log does not have yet.
    pub(super) async fn report_bridge_states(&self) -> Result<(), String> {
        let mut networks_with_uplink = self.networks_with_uplink.lock().await;
        let networks: Vec<ServerNetwork> = self
            .host
            .views()
            .compute
            .networks()
            .all()
            .cloned()
            .collect();
        let is_witness = self.host.views().hosts.is_witness(self.local_host_id());
        if networks.is_empty() || is_witness || self.is_sensor_only(self.local_host_id()) {
            return Ok(());
        }
        let inspection = tokio::task::spawn_blocking(|| {
            networks
                .into_iter()
                .map(with_bridge_state)
                .collect::<Result<Vec<_>, _>>()
        });
        let inspected = inspection.await.map_err(|error| error.to_string())??;
        let mut unreported = Vec::from_iter(
            inspected
                .iter()
                .map(|(network, state, _)| (network.clone(), *state)),
        );
        {
            let compute = &self.host.views().compute;
            unreported.retain(|(network, state)| {
                compute
                    .networks()
                    .bridge_state(network, self.local_host_id())
                    != Some(*state)
                    || compute.networks().is_cluster_internal(network).is_none()
            });
        }
        for batch in unreported.chunks(projections::networks::Networks::MAX_BRIDGES_REPORTED) {
            self.submit_report(Report::Bridges(batch.to_vec())).await?;
        }
        networks_with_uplink
            .retain(|name| inspected.iter().any(|(network, ..)| network.name == *name));
        for (network, _, uplink) in inspected {
            let lacks_carrier = match uplink {
                Some(Uplink::Up) => Some(false),
                Some(Uplink::Down) => Some(true),
                Some(Uplink::NoPort) if networks_with_uplink.contains(&network.name) => Some(true),
                Some(Uplink::NoPort) | None => None,
            };
            networks_with_uplink.extend(lacks_carrier.map(|_| network.name.clone()));
            let verdict = lock(&self.probe_verdicts).get(&network.name).copied();
            let report = self.host.views().compute.networks().uplink_report(
                self.local_host_id(),
                &network,
                lacks_carrier,
                verdict,
            );
            if let Some(report) = report {
                self.submit_report(report).await?;
            }
        }
        Ok(())
    }
}

fn with_bridge_state(
    network: ServerNetwork,
) -> Result<(ServerNetwork, BridgeState, Option<Uplink>), String> {
    let view = inspect_bridge(&network.bridge, network.range, network.gateway)
        .map_err(|error| format!("cannot look for the bridge {}: {error}", network.bridge))?;
    let state = match view.interface {
        Interface::Missing if view.is_range_already_routed => BridgeState::RangeReached,
        Interface::Missing => BridgeState::Missing,
        Interface::OwnBridge => BridgeState::Own,
        Interface::OtherBridge => BridgeState::Other,
        Interface::NotABridge => BridgeState::NotABridge,
    };
    Ok((network, state, view.uplink))
}
