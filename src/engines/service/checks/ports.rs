//! Validates the settings for the packet filters on servers' ports.

use std::ops::RangeInclusive;

use engine_protocol::{Guard, Inbound, Isolation, RunConfig};
use log_format::event::{
    AllowedAddresses, InboundPorts, PortRange, Problem, ReachRule, ServerOption,
};

use crate::problem::invalid;

const VLANS: RangeInclusive<u16> = 1..=4_094;
/// The maximum number of entries in each list of an isolation.
const MAX_ENTRIES: usize = 16_384;

pub(super) fn check_definition(definition: &RunConfig) -> Result<(), Problem> {
    if let Some(vlan) = definition
        .addresses()
        .filter_map(|config| config.vlan)
        .find(|vlan| !VLANS.contains(vlan))
    {
        return Err(invalid(format!(
            "'{vlan}' is not a VLAN; use a number from 1 to 4094"
        )));
    }
    let mut pairs = definition.addresses().zip(definition.addresses().skip(1));
    if pairs.any(|(previous, next)| previous.number == next.number && previous.vlan != next.vlan) {
        return Err(invalid("all addresses of a card must be in one VLAN"));
    }
    if ServerOption::allowed_addresses(&definition.options)
        .is_some_and(|list| list.0.len() > AllowedAddresses::MAX)
    {
        return Err(invalid(format!(
            "a server has at most {} allowed addresses",
            AllowedAddresses::MAX
        )));
    }
    ServerOption::ports(&definition.options).map_or(Ok(()), check_rules)
}

fn check_rules(ports: &InboundPorts) -> Result<(), Problem> {
    let sources: usize = ports.rules.iter().map(|rule| rule.from.len()).sum();
    if ports.rules.len() > InboundPorts::MAX_RULES || sources > InboundPorts::MAX_SOURCES {
        return Err(invalid(format!(
            "a server has at most {} rules for its ports, with {} sources",
            InboundPorts::MAX_RULES,
            InboundPorts::MAX_SOURCES
        )));
    }
    check_ranges(ports.rules.iter().map(|rule| &rule.ports))
}

fn check_ranges<'a>(mut ranges: impl Iterator<Item = &'a PortRange>) -> Result<(), Problem> {
    match ranges.find(|range| range.last < range.first) {
        Some(range) => Err(invalid(format!(
            "'{range}' is not a range of ports, such as 8080-8089"
        ))),
        None => Ok(()),
    }
}

fn check_inbound(inbound: &Inbound) -> Result<(), Problem> {
    let phones: usize = inbound
        .servers
        .iter()
        .map(|server| server.phones.len())
        .sum();
    if phones > Inbound::MAX_PHONES {
        return Err(invalid(format!(
            "the servers of a host admit at most {} phones",
            Inbound::MAX_PHONES
        )));
    }
    check_ranges(
        inbound
            .servers
            .iter()
            .flat_map(|server| &server.sip_ports)
            .chain(&inbound.sip_ports),
    )
}

pub(super) fn check_isolation(isolation: &Isolation) -> Result<(), Problem> {
    let Isolation {
        hosts,
        peer_ports,
        console_ports,
        private_networks,
        servers,
        unplugged,
        inbound,
    } = isolation;
    check_inbound(inbound)?;
    let open_network_counts = servers
        .iter()
        .filter_map(|reach| reach.networks.as_ref())
        .map(Vec::len);
    let lengths = [
        hosts.len(),
        peer_ports.len(),
        console_ports.len(),
        private_networks.len(),
        servers.len(),
    ];
    if open_network_counts
        .chain(lengths)
        .chain([unplugged.len()])
        .any(|length| length > MAX_ENTRIES)
    {
        return Err(invalid(format!(
            "a list of hosts, ports, networks or servers has more than {MAX_ENTRIES} entries"
        )));
    }
    match private_networks
        .iter()
        .find(|network| network.prefix_len() == 0)
    {
        Some(network) => Err(invalid(format!(
            "'{network}' is not a private network, such as 10.1.0.0/24"
        ))),
        None => Ok(()),
    }
}

pub(super) fn check_guard(guard: &Guard) -> Result<(), Problem> {
    let lengths = [
        guard.hosts.len(),
        guard.networks.len(),
        guard.forwards.len(),
        guard.name_servers.len(),
    ];
    let has_too_many_openings = guard
        .networks
        .iter()
        .any(|network| network.reaches.len() > ReachRule::MAX);
    if has_too_many_openings || lengths.into_iter().any(|length| length > MAX_ENTRIES) {
        return Err(invalid(
            "a list of hosts, networks, openings or forwards is too long",
        ));
    }
    Ok(())
}
