//! The configuration with which an engine runs a server.

use engine_protocol::{NicConfig, RunConfig};
use log_format::event::{Nic, NicAddress, ServerSpec};

use crate::servers::Servers;

/// The settings with which the engine service runs a server.
pub fn run_config(servers: Servers<'_>, profile: &ServerSpec, pool: &str) -> RunConfig {
    let config = |nic: &Nic, NicAddress { network, address }: &NicAddress| {
        let network = servers.networks().network(network)?;
        let address = servers.networks().with_prefix(network, *address)?;
        let bridge = Some(network.bridge.clone());
        let awaits_bridge = servers.networks().awaits_bridge(network);
        Some(NicConfig {
            bridge,
            awaits_bridge,
            address,
            gateway: network.gateway,
            mac: nic.mac,
            number: nic.number,
            has_nat: servers.networks().services_of(network).has_nat,
            vlan: servers.networks().policy_of(network).vlan,
        })
    };
    let mut addresses = profile.nics.iter().flat_map(|nic| {
        nic.addresses
            .iter()
            .filter_map(|address| config(nic, address))
    });
    RunConfig {
        name: profile.name.clone(),
        engine: profile.engine,
        pool: pool.to_owned(),
        memory_bytes: profile.memory_bytes,
        may_emulate: profile.may_emulate,
        nic: addresses.next(),
        more_addresses: addresses.collect(),
        options: profile
            .engine_options()
            .filter(|option| !option.is_about_toll_fraud())
            .cloned()
            .chain(servers.toll_options(profile))
            .collect(),
        name_servers: servers.networks().name_servers_of(profile),
        expects_sip: false,
        test_health_check: None,
        test_call: None,
        outside: servers
            .inventory()
            .forwards()
            .find(|(server, _)| server.profile.name == profile.name)
            .map(|(_, forwards)| forwards.outside.clone().into()),
    }
}
