//! Runs a sensor on each bridge with a tunnel on which this host has a server. Only that bridge
//! shows both directions of a call with the server's own address.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use actuators::firewall::tunnelled_bridges;
use log_format::ids::HostId;
use projections::model::Compute;

use super::sensor::SensorState;
use crate::runtime::handle::HostHandle;
use crate::runtime::workers::role::WorkerRole;

/// How often new bridges are looked for. A server takes longer from its start to its first answer.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone)]
pub(super) struct BridgeSensor {
    pub(super) bridge: String,
    pub(super) number: usize,
    /// Set when the host no longer has a server on the bridge.
    pub(super) should_stop: Arc<AtomicBool>,
}

/// The bridges to watch. Those with port forwards come first, since no other sensor judges the
/// forwarded traffic.
fn bridges_to_watch(compute: &Compute, host: HostId) -> Vec<String> {
    let local_servers = compute
        .inventory()
        .forwards()
        .map(|(server, _)| server)
        .chain(compute.inventory().servers())
        .filter(|server| server.place.host == host);
    let networks = local_servers
        .flat_map(|server| compute.networks().networks_of(&server.profile))
        .filter(|network| compute.networks().has_tunnel(network));
    let mut seen = BTreeSet::new();
    networks
        .map(|network| &network.bridge)
        .filter(|bridge| seen.insert(*bridge))
        .take(WorkerRole::MAX_BRIDGES)
        .cloned()
        .collect()
}

/// Starts and ends the sensors until the host stops.
pub(super) fn manage_sensors(
    host: &HostHandle,
    shared: &SensorState,
    start: impl Fn(BridgeSensor) -> io::Result<JoinHandle<()>>,
) {
    let mut revision = None;
    let mut bridges = Vec::new();
    let mut running: BTreeMap<String, (BridgeSensor, JoinHandle<()>)> = BTreeMap::new();
    while !shared.is_stopped() {
        std::thread::park_timeout(POLL_INTERVAL);
        let current_revision = Some(host.views().compute.inventory().revision());
        if std::mem::replace(&mut revision, current_revision) != current_revision {
            bridges = bridges_to_watch(&host.views().compute, host.identity.host);
            for (sensor, _) in running.values() {
                sensor
                    .should_stop
                    .store(!bridges.contains(&sensor.bridge), Ordering::Relaxed);
            }
        }
        running.retain(|_, (_, thread)| !thread.is_finished());
        if bridges.iter().all(|bridge| running.contains_key(bridge)) {
            continue;
        }
        for bridge in tunnelled_bridges()
            .unwrap_or_default()
            .into_iter()
            .filter(|tunnelled_bridge| bridges.contains(tunnelled_bridge))
        {
            let free_number = (0..WorkerRole::MAX_BRIDGES)
                .find(|number| running.values().all(|(sensor, _)| sensor.number != *number));
            if running.contains_key(&bridge) {
                continue;
            }
            let Some(number) = free_number else { continue };
            let sensor = BridgeSensor {
                bridge: bridge.clone(),
                number,
                should_stop: Arc::default(),
            };
            match start(sensor.clone()) {
                Ok(thread) => drop(running.insert(bridge, (sensor, thread))),
                Err(error) => tracing::error!(bridge, %error, "cannot start a sensor"),
            }
        }
    }
}
