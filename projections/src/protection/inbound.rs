//! What a server's filter needs besides its inbound rules: the server's SIP ports and phones.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use engine_protocol::{Admitted, Inbound, with_usual_sip_ports};
use ipnet::IpNet;
use log_format::event::{HealthCheckSetting, PortRange, ServerOption, ServerSpec};
use log_format::time::Timestamp;

use super::known_sources::KnownSourceState;
use crate::inventory::Server;

/// A forward of these ports counts as SIP, whatever its target port at the server.
const FORWARDED_SIP: PortRange = PortRange {
    first: 5_060,
    last: 5_061,
};
/// Sensors treat an IPv6 network of this prefix length as one source.
const IPV6_SOURCE_BITS: u8 = 64;

/// The phones that a host knows to be registered at a server.
#[derive(Debug, Clone, Default)]
pub struct SeenPhones {
    pub addresses: BTreeSet<IpAddr>,
    /// Whether the server is known to have no other phones.
    pub is_complete: bool,
}

/// The ports of a server that pass over TCP and UDP whatever its rules say, sorted. `cluster` is
/// the setting `sip_ports`.
pub fn sip_ports(cluster: &[PortRange], profile: &ServerSpec) -> Vec<PortRange> {
    with_usual_sip_ports(cluster.iter().copied().chain(own_sip_ports(profile)))
}

fn own_sip_ports(profile: &ServerSpec) -> Vec<PortRange> {
    let mut ports = Vec::new();
    if let Some(HealthCheckSetting::Sip(port)) = ServerOption::check(&profile.options) {
        ports.push(PortRange::single(*port));
    }
    let outside =
        ServerOption::reachability(&profile.options).and_then(|granted| granted.outside());
    for forward in outside.iter().flat_map(|outside| &outside.forwards) {
        if FORWARDED_SIP.contains(forward.ports.first) && FORWARDED_SIP.contains(forward.ports.last)
        {
            ports.push(forward.to_ports());
        }
    }
    without_usual_sip_ports(ports)
}

fn without_usual_sip_ports(mut ports: Vec<PortRange>) -> Vec<PortRange> {
    let usual = with_usual_sip_ports([]);
    ports.retain(|range| {
        !usual
            .iter()
            .any(|known| known.contains(range.first) && known.contains(range.last))
    });
    ports
}

/// What the engine service needs for these servers. `sip_ports` apply to all servers, and `seen`
/// returns the phones of the server with the given addresses.
pub fn inbound(
    servers: &[&Server],
    sip_ports: Vec<PortRange>,
    known_sources: impl Iterator<Item = KnownSourceState>,
    seen: impl Fn(&[IpAddr]) -> SeenPhones,
) -> Inbound {
    let mut proofs = BTreeMap::<IpAddr, Vec<KnownSourceState>>::new();
    if servers
        .iter()
        .any(|server| server.profile.ports().has_rule_for_phones())
    {
        for pair in known_sources.filter(|pair| pair.accounts > 0) {
            proofs.entry(pair.system).or_default().push(pair);
        }
    }
    let mut admitted = Vec::new();
    for server in servers {
        let mut phones = Vec::new();
        if server.profile.ports().has_rule_for_phones() {
            let addresses = Vec::from_iter(
                server
                    .profile
                    .addresses()
                    .map(|nic_address| nic_address.address),
            );
            let proven = addresses
                .iter()
                .filter_map(|address| proofs.get(address))
                .flatten();
            phones = phones_among(
                &Vec::from_iter(proven.copied()),
                seen(&addresses),
                server.created_at,
            );
        }
        admitted.push(Admitted {
            server: server.id,
            sip_ports: own_sip_ports(&server.profile),
            phones,
        });
    }
    admitted.retain(|server| !server.sip_ports.is_empty() || !server.phones.is_empty());
    limit_phones(&mut admitted);
    Inbound {
        sip_ports: without_usual_sip_ports(sip_ports),
        servers: admitted,
    }
}

/// Selects a server's phones. The log says which sources have proven their return path, and the
/// host says which of them are still registered. While the host does not know, all sources that are
/// newer than the server count; an older one may belong to the address's former owner.
fn phones_among(
    proven: &[KnownSourceState],
    seen: SeenPhones,
    created_at: Timestamp,
) -> Vec<IpAddr> {
    let sources = BTreeSet::from_iter(proven.iter().map(|pair| source_of(pair.source)));
    let mut phones = seen.addresses;
    phones.retain(|address| sources.contains(&source_of(*address)));
    if !seen.is_complete {
        phones.extend(
            proven
                .iter()
                .filter(|pair| created_at <= pair.seen_at)
                .map(|pair| pair.source),
        );
    }
    Vec::from_iter(phones)
}

fn source_of(address: IpAddr) -> IpNet {
    // The length is too great for IPv4, whose source is the address itself.
    IpNet::new(address, IPV6_SOURCE_BITS).map_or(IpNet::from(address), |network| network.trunc())
}

/// Enforces the limit on phones by truncating the lists of the servers that have the most.
fn limit_phones(servers: &mut [Admitted]) {
    let mut smallest_first = Vec::from_iter(servers.iter_mut().map(|server| &mut server.phones));
    smallest_first.sort_by_key(|phones| phones.len());
    let mut free_slots = Inbound::MAX_PHONES;
    for (servers_left, phones) in (1..=smallest_first.len()).rev().zip(smallest_first) {
        phones.truncate(free_slots / servers_left);
        free_slots -= phones.len();
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::time::Duration;

    use log_format::ids::ServerId;

    use super::*;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::default().after(Duration::from_secs(seconds))
    }

    fn proof(source: &str, seconds: u64) -> KnownSourceState {
        KnownSourceState {
            source: source.parse().unwrap(),
            system: "192.0.2.1".parse().unwrap(),
            accounts: 1,
            shared_port: None,
            is_trunk: false,
            is_partner: false,
            phones_until: None,
            partner_until: None,
            seen_at: at(seconds),
        }
    }

    fn phones(registered: &[&str], is_complete: bool) -> Vec<String> {
        let proven = [
            proof("198.51.100.1", 200),
            proof("198.51.100.2", 50),
            proof("2001:db8::1", 200),
        ];
        let addresses = registered
            .iter()
            .map(|address| address.parse().unwrap())
            .collect();
        let found = phones_among(
            &proven,
            SeenPhones {
                addresses,
                is_complete,
            },
            at(100),
        );
        found.iter().map(IpAddr::to_string).collect()
    }

    #[test]
    fn a_phone_counts_if_it_is_registered_and_its_source_is_proven() {
        let registered = [
            "198.51.100.2",
            "198.51.100.3",
            "2001:db8::2",
            "2001:db8:1::1",
        ];
        assert_eq!(phones(&registered, true), ["198.51.100.2", "2001:db8::2"]);
        assert!(phones(&[], true).is_empty());
    }

    #[test]
    fn while_phones_are_unknown_the_proven_sources_of_this_server_count() {
        assert_eq!(
            phones(&["198.51.100.3"], false),
            ["198.51.100.1", "2001:db8::1"]
        );
    }

    #[test]
    fn a_server_with_too_many_phones_takes_no_place_of_another() {
        let server = |count: u32| Admitted {
            server: ServerId::default(),
            sip_ports: Vec::new(),
            phones: (0..count)
                .map(|number| IpAddr::from(Ipv4Addr::from(number)))
                .collect(),
        };
        let mut servers = [server(20_000), server(300), server(0)];
        limit_phones(&mut servers);
        assert_eq!(
            servers.map(|server| server.phones.len()),
            [Inbound::MAX_PHONES - 300, 300, 0]
        );
    }

    #[test]
    fn ports_of_sip_are_merged_with_the_usual_ones() {
        let range = |first, last| PortRange { first, last };
        let named = vec![
            range(15_060, 15_060),
            range(5_090, 5_110),
            range(5_070, 5_071),
        ];
        let merged = [
            range(5_060, 5_110),
            range(5_160, 5_161),
            range(15_060, 15_060),
        ];
        assert_eq!(with_usual_sip_ports(named.clone()), merged);
        assert_eq!(
            without_usual_sip_ports(named),
            [range(15_060, 15_060), range(5_090, 5_110)]
        );
    }
}
