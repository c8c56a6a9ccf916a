//! Writes the nftables commands for tunnels and forwards, from `rules.nft`. It does no IO.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::IpAddr;

use engine_protocol::{ForwardedServer, NAT_PORTS, Routing};
use ipnet::IpNet;
use log_format::event::{Forward, NetworkRouting, Protocol};

use super::errors::{self, Sender};
use super::tunnels::{HOST_TUNNEL_DEVICE, Underlay, VNI_PREFIX};
use super::wireguard::Layout;
use crate::network::netlink::Link;
use crate::network::ports::TUNNEL_GROUP;

/// The service has one table in each of these families.
pub(super) const FAMILIES: [&str; 3] = ["netdev", "bridge", "inet"];
/// The maximum number of devices to which one chain can be attached.
const MAX_DEVICES: usize = 255;
/// The name prefixes of the devices that lead to guests, and so bring nothing from outside.
const INNER_DEVICES: [&str; 6] = ["veth", "vps", "tap", "ask", "wake", "palisade"];
/// The bit in the mark of a packet that must get its outside address back.
const REWRITTEN_MARK: u32 = 0x0020_0000;

/// The commands that remove the tables. Adding one first lets its deletion succeed.
pub(super) fn removal(table: &str) -> String {
    FAMILIES
        .map(|family| format!("add table {family} {table}\ndelete table {family} {table}\n"))
        .concat()
}

/// The commands that replace the tables in one transaction. `taken_ports` lists the ports that the
/// host itself uses.
pub(super) fn script(
    table: &str,
    routing: &Routing,
    underlay: &Underlay,
    links: &[Link],
    taken_ports: &[(Protocol, u16)],
) -> String {
    let family = |address: &IpAddr| if address.is_ipv4() { "ip" } else { "ip6" };
    let accept_from_peer = |peer: &IpAddr| {
        let local = underlay
            .local
            .filter(|address| family(address) == family(peer));
        format!(
            "{} saddr {peer} {} accept\n",
            family(peer),
            local
                .map(|address| format!("{} daddr {address}", family(&address)))
                .unwrap_or_default()
        )
    };
    let (inward, to_servers) = inward(routing, taken_ports, "notrack accept");
    let by_server = |test: &str, chain: &str, servers: Vec<&ForwardedServer>| {
        dispatch_rule(
            test,
            servers
                .into_iter()
                .map(|server| (server.address, chain_name(chain, server.address))),
        )
    };
    let untracked = by_server(
        "iifgroup $GROUP ip saddr",
        "from",
        routing.forwarded.iter().collect(),
    );
    let passed_on = by_server(
        "iifname \"$BETWEEN_HOSTS\" ip daddr",
        "passed",
        routing.forwarded.iter().collect(),
    );
    let held_servers = Vec::from_iter(routing.servers_with_address_here());
    let error_chains = errors::inbound_chains(&held_servers, taken_ports, |address| {
        chain_name("errors", address)
    });
    let outside = BTreeMap::from_iter(held_servers.iter().map(|server| {
        (
            server.outside.address,
            chain_name("errors", server.outside.address),
        )
    }));
    let errors_to_servers = dispatch_rule(
        &format!("{} ip daddr", errors::IS_ERROR),
        outside.into_iter(),
    );
    let placeholders = [
        ("$EARLY", ingress_rules(routing, links, taken_ports)),
        ("$SETS", set_declarations(routing)),
        (
            "$CHAINS",
            inward + &String::from_iter(routing.forwarded.iter().map(chains_of)) + &error_chains,
        ),
        (
            "$RESTORE",
            by_server(
                &format!("meta mark & {REWRITTEN_MARK} != 0 ip daddr"),
                "restore",
                routing.servers_with_address_here().collect(),
            ),
        ),
        (
            "$ARRIVING",
            format!(
                "{untracked}{passed_on}iifgroup $GROUP accept\n$IS_TOO_LONG accept\n{errors_to_servers}{to_servers}"
            ),
        ),
        ("$TRACKED", oversize_packet_rules(routing, taken_ports)),
        (
            "$FROM_HOSTS",
            underlay.peers.values().map(accept_from_peer).collect(),
        ),
        (
            "$ANSWERING",
            by_server(
                "iifgroup $GROUP ip saddr",
                "answer",
                routing.servers_with_address_here().collect(),
            ),
        ),
        ("$LEAVING", outgoing_nat_rules(routing)),
        ("$IS_TUNNEL", tunnel_match()),
        ("$BETWEEN_HOSTS", HOST_TUNNEL_DEVICE.to_owned()),
        ("$TUNNELS", TUNNEL_GROUP.to_string()),
        ("$GROUP", NetworkRouting::DEVICE_GROUP.to_string()),
        (
            "$IS_TOO_LONG",
            format!(
                "ip frag-off 0x4000 ip length > {} ip protocol udp",
                underlay.mtu
            ),
        ),
        ("$TABLE", table.to_owned()),
    ];
    removal(table)
        + &placeholders.iter().fold(
            include_str!("rules.nft").to_owned(),
            |text, (placeholder, value)| text.replace(placeholder, value),
        )
}

/// The commands that follow [`script`] where tunnels are encrypted.
pub(super) fn key_slot_script(table: &str, key_slots: &Layout, underlay: &Underlay) -> String {
    key_slots
        .rules(underlay)
        .replace("$IS_TUNNEL", &tunnel_match())
        .replace("$TABLE", table)
}

fn tunnel_match() -> String {
    format!(
        "udp dport {} @th,96,8 {VNI_PREFIX}",
        NetworkRouting::TUNNEL_PORT
    )
}

fn chain_name(chain: &str, address: IpAddr) -> String {
    format!("{chain}_{}", address.to_string().replace('.', "_"))
}

/// The rule that selects a chain by the value of `test`; no rule if `chains` is empty.
fn dispatch_rule(test: &str, chains: impl Iterator<Item = (impl Display, String)>) -> String {
    match Vec::from_iter(chains).as_slice() {
        [] => String::new(),
        [(value, chain)] => format!("{test} {value} goto {chain}\n"),
        all => format!(
            "{test} vmap {{ {} }}\n",
            Vec::from_iter(
                all.iter()
                    .map(|(value, chain)| format!("{value}: goto {chain}"))
            )
            .join(", ")
        ),
    }
}

fn set_declarations(routing: &Routing) -> String {
    let ranges = |includes_unrouted: bool| {
        Vec::from_iter(
            routing
                .networks
                .iter()
                .filter(|network| includes_unrouted || network.is_routed)
                .map(|network| network.range),
        )
    };
    let mut text = String::new();
    for (name, set_ranges) in [
        ("inside", ranges(true)),
        ("routed", ranges(false)),
        ("masqueraded", routing.masqueraded.clone()),
    ] {
        for version in [4, 6] {
            let networks = IpNet::aggregate(&set_ranges)
                .into_iter()
                .filter(|range| range.addr().is_ipv4() == (version == 4));
            let networks = Vec::from_iter(networks.map(|range| range.to_string())).join(", ");
            let elements = if networks.is_empty() {
                networks
            } else {
                format!("elements = {{ {networks} }};")
            };
            text += &format!(
                "set {name}{version} {{ type ipv{version}_addr; flags interval; {elements} }}\n"
            );
        }
    }
    text
}

/// The rules that change the `sport` or `dport` of packets that match `test`, and continue with
/// `then`. UDP without a checksum needs care, since changing the port would give it a wrong one.
fn port_rewrite_rules(forward: &Forward, test: &str, field: &str, port: u16, then: &str) -> String {
    let set = format!("{} {field} set {port}", forward.protocol.name());
    match forward.protocol {
        _ if forward.to_port == forward.ports.first => format!("{test} {then}\n"),
        Protocol::Udp => {
            format!("{test} udp checksum 0 {set} udp checksum set 0 {then}\n{test} {set} {then}\n")
        }
        Protocol::Tcp => format!("{test} {set} {then}\n"),
    }
}

/// The chains that rewrite packets for the outside addresses that this host holds, and the rule
/// that leads to them.
fn inward(routing: &Routing, taken_ports: &[(Protocol, u16)], then: &str) -> (String, String) {
    let mut text = String::new();
    let mut addresses = BTreeMap::<_, Vec<_>>::new();
    for ForwardedServer {
        address,
        outside,
        is_at_host,
        ..
    } in routing.servers_with_address_here()
    {
        for forward in &outside.forwards {
            let protocol = forward.protocol.name();
            let chain = chain_name(&format!("{protocol}{}", forward.ports.first), *address);
            let host_ports = taken_ports.iter().filter(|(other_protocol, port)| {
                *is_at_host && *other_protocol == forward.protocol && forward.ports.contains(*port)
            });
            let host_port_rules = String::from_iter(
                host_ports.map(|(_, port)| format!("{protocol} dport {port} accept\n")),
            );
            let rules = port_rewrite_rules(
                forward,
                "",
                "dport",
                forward.to_port,
                &format!("ip daddr set {address} {then}"),
            );
            text += &format!("chain {chain} {{\n{host_port_rules}{rules}}}\n");
            addresses
                .entry(outside.address)
                .or_default()
                .push((forward, chain));
        }
    }
    for (address, chains) in &addresses {
        let by_port = [Protocol::Udp, Protocol::Tcp].map(|protocol| {
            let of_protocol = chains
                .iter()
                .filter(|(forward, _)| forward.protocol == protocol);
            dispatch_rule(
                &format!("{} dport", protocol.name()),
                of_protocol.map(|(forward, chain)| (forward.ports, chain.clone())),
            )
        });
        text += &format!(
            "chain {} {{\nip frag-off & 0x1fff != 0 accept\n{}}}\n",
            chain_name("at", *address),
            by_port.concat()
        );
    }
    (
        text,
        dispatch_rule(
            "ip daddr",
            addresses
                .into_keys()
                .map(|address| (address, chain_name("at", address))),
        ),
    )
}

/// The rules that rewrite packets at the devices, before the firewall, so that the firewall sees
/// the server's address and port.
fn ingress_rules(routing: &Routing, links: &[Link], taken_ports: &[(Protocol, u16)]) -> String {
    let is_outer = |link: &&Link| {
        ![NetworkRouting::DEVICE_GROUP, TUNNEL_GROUP].contains(&link.group)
            && link.name != "lo"
            && link.kind != "ifb"
            && !INNER_DEVICES
                .iter()
                .any(|prefix| link.name.starts_with(prefix))
            && link
                .name
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
    };
    let (names, numbers): (Vec<_>, Vec<_>) = links
        .iter()
        .filter(is_outer)
        .take(MAX_DEVICES)
        .map(|link| (format!("\"{}\"", link.name), link.number))
        .unzip();
    let (chains, to_servers) = inward(routing, taken_ports, "goto rewritten");
    if names.is_empty() || chains.is_empty() {
        return String::new();
    }
    let mark = format!("meta mark set meta mark | {REWRITTEN_MARK} accept");
    // Include the interface indices, so that the script changes when a device is recreated.
    format!(
        "chain rewritten {{\nip frag-off & 0x2000 != 0 {mark}\n$IS_TOO_LONG {mark}\nnotrack\n}}\n\
         {chains}# {numbers:?}\n\
         chain early {{\ntype filter hook ingress devices = {{ {} }} priority -501;\n{to_servers}}}\n",
        names.join(", ")
    )
}

/// The chains that recognise a packet of a forward by the server's own address and port.
fn chains_of(server: &ForwardedServer) -> String {
    let ForwardedServer {
        address, outside, ..
    } = server;
    let forward_rules = |field: &str, is_rewritten: bool, then: &str| {
        // Ranges carry the audio, and so come first.
        let mut forwards = outside.forwards.clone();
        forwards.sort_by_key(|forward| forward.ports.first == forward.ports.last);
        String::from_iter(forwards.iter().map(|forward| {
            let test = format!("{} {field} {}", forward.protocol.name(), forward.to_ports());
            if is_rewritten {
                port_rewrite_rules(forward, &test, field, forward.ports.first, then)
            } else {
                format!("{test} {then}\n")
            }
        }))
    };
    let accept_inside =
        |field| format!("ip {field} 169.254.0.0/16 accept\nip {field} @inside4 accept\n");
    let chains = [
        (
            "from",
            accept_inside("daddr")
                + &forward_rules("sport", false, "notrack accept")
                + &errors::notrack_rules(server, Sender::Server),
        ),
        (
            "passed",
            accept_inside("saddr")
                + &forward_rules("dport", false, "notrack accept")
                + &errors::notrack_rules(server, Sender::Outside),
        ),
        (
            "answer",
            forward_rules(
                "sport",
                true,
                &format!("ip saddr set {} accept", outside.address),
            ) + &errors::outbound_rules(server)
                + "ct state invalid drop\n",
        ),
        (
            "restore",
            format!("meta mark set meta mark ^ {REWRITTEN_MARK}\n")
                + &forward_rules(
                    "dport",
                    true,
                    &format!("ip daddr set {} accept", outside.address),
                ),
        ),
    ];
    chains
        .map(|(chain, rules)| format!("chain {} {{\n{rules}}}\n", chain_name(chain, *address)))
        .concat()
}

/// The rules for packets that are too long for their server.
fn oversize_packet_rules(routing: &Routing, taken_ports: &[(Protocol, u16)]) -> String {
    let mut text = String::from_iter(
        taken_ports
            .iter()
            .map(|(protocol, port)| format!("{} dport {port} accept\n", protocol.name())),
    );
    for ForwardedServer {
        address, outside, ..
    } in routing.servers_with_address_here()
    {
        for forward in outside
            .forwards
            .iter()
            .filter(|forward| forward.protocol == Protocol::Udp)
        {
            let outside_address = outside.address;
            let to_ports = forward.to_ports();
            text += &format!(
                "$IS_TOO_LONG ip daddr {outside_address} udp dport {} dnat ip to {address}:{to_ports}\n",
                forward.ports
            );
        }
    }
    text
}

/// The NAT rules for connections that servers open themselves. They use only ports that no forward
/// has.
fn outgoing_nat_rules(routing: &Routing) -> String {
    let mut text = String::new();
    for ForwardedServer {
        address, outside, ..
    } in routing.servers_with_address_here()
    {
        let snat = format!("snat ip to {}", outside.address);
        text += &format!(
            "ip saddr {address} meta l4proto {{ tcp, udp }} {snat}:{NAT_PORTS}\nip saddr {address} {snat}\n"
        );
    }
    if routing
        .servers_with_address_here()
        .any(|server| server.is_at_host)
    {
        text += &format!(
            "ip daddr != @masqueraded4 meta l4proto {{ tcp, udp }} masquerade to :{NAT_PORTS}\n"
        );
    }
    text
}
