//! Validates what goes into the filters of the ports.

use std::ops::RangeInclusive;

use engine_protocol::{Isolation, RunConfig};
use log_format::event::{AllowedAddresses, Problem, VpsOption};

use crate::problem::invalid;

const VLANS: RangeInclusive<u16> = 1..=4_094;
/// The most entries in each list of an isolation.
const MAX_ENTRIES: usize = 16_384;

pub(super) fn check_definition(definition: &RunConfig) -> Result<(), Problem> {
    if let Some(vlan) = definition.addresses().filter_map(|own| own.vlan).find(|vlan| !VLANS.contains(vlan)) {
        return Err(invalid(format!("'{vlan}' is not a VLAN; use a number from 1 to 4094")));
    }
    let mut pairs = definition.addresses().zip(definition.addresses().skip(1));
    if pairs.any(|(one, next)| one.number == next.number && one.vlan != next.vlan) {
        return Err(invalid("all addresses of a card must be in one VLAN"));
    }
    if VpsOption::allowed_addresses(&definition.options)
        .is_some_and(|list| list.0.len() > AllowedAddresses::MAX)
    {
        return Err(invalid(format!("a server has at most {} allowed addresses", AllowedAddresses::MAX)));
    }
    Ok(())
}

pub(super) fn check_isolation(isolation: &Isolation) -> Result<(), Problem> {
    let Isolation { hosts, peer_ports, console_ports, private_networks, servers, unplugged } = isolation;
    let open = servers.iter().filter_map(|reach| reach.networks.as_ref()).map(Vec::len);
    let lengths = [hosts.len(), peer_ports.len(), console_ports.len(), private_networks.len(), servers.len()];
    if open.chain(lengths).chain([unplugged.len()]).any(|length| length > MAX_ENTRIES) {
        return Err(invalid(format!(
            "a list of hosts, ports, networks or servers has more than {MAX_ENTRIES} entries"
        )));
    }
    match private_networks.iter().find(|network| network.prefix_len() == 0) {
        Some(all) => Err(invalid(format!("'{all}' is not a private network, such as 10.1.0.0/24"))),
        None => Ok(()),
    }
}
