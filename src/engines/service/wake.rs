//! The request `Wake`: notifies the peers of a server's earlier run that their connections are
//! dead.

use engine_protocol::{DeadConnection, RunConfig};
use log_format::event::{EngineKind, Problem};
use log_format::ids::ServerId;

use super::{Service, find_guest};
use crate::network::{ports, wake};
use crate::problem::missing;

impl Service {
    pub(super) fn reset_dead_connections(
        &self,
        server: ServerId,
        definition: &RunConfig,
        connections: &[DeadConnection],
    ) -> Result<(), Problem> {
        let run = self
            .runs
            .live_runs()
            .remove(&server)
            .ok_or_else(|| missing("the server does not run"))?;
        if run.engine == EngineKind::Lxc {
            return wake::send_from_container(
                &run.pidfd,
                &Vec::from_iter(connections.iter().filter_map(wake::bare_ack)),
            );
        }
        let server_dir = self.server_dirs.of(server);
        // A machine gets a new MAC address only at its next start.
        let first_mac = find_guest(&server_dir).and_then(|guest| guest.state().mac);
        for config in definition
            .addresses()
            .filter(|config| config.bridge.is_some())
        {
            let packets = Vec::from_iter(
                connections
                    .iter()
                    .filter(|connection| connection.own.ip() == config.address.addr())
                    .filter_map(wake::bare_ack),
            );
            let nic_index = definition
                .nics()
                .position(|nic_index| nic_index.number == config.number)
                .unwrap_or(0);
            if !packets.is_empty() {
                let mac = if nic_index == 0 {
                    first_mac.unwrap_or(config.mac)
                } else {
                    config.mac
                };
                wake::send_from_port(
                    &ports::tap_name(&server_dir.name, nic_index),
                    config,
                    mac,
                    &packets,
                )?;
            }
        }
        Ok(())
    }
}
