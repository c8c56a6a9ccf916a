//! Writes the nftables commands for one family, from `rules.nft`. It does no IO.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::IpAddr;

use engine_protocol::{Guard, GuardedNetwork, with_usual_sip_ports};
use ipnet::IpNet;
use log_format::event::{OpenPorts, OpenTarget, PortRange, ReachRule};

use crate::network::call_packets::{media_rules, sip_rule};
use crate::network::nftables::Family;

/// The private, shared and link-local ranges.
const PRIVATE: [&str; 6] = [
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "100.64.0.0/10",
    "169.254.0.0/16",
    "fc00::/7",
];
const FLOW_SET: &str = "size 65536; flags dynamic,timeout; timeout 5m;";
const REPORT_SET: &str = "size 16384; flags dynamic,timeout; timeout 1h; gc-interval 1m;";
/// The rate at which new kinds of dropped packets of one guest are recorded.
const RATE_LIMIT: &str = "limit rate 16/hour burst 16 packets";

/// The commands that remove a table. Adding it first lets its deletion succeed.
pub(super) fn removal(family: Family, table: &str) -> String {
    format!(
        "add table {0} {table}\ndelete table {0} {table}\n",
        family.name()
    )
}

/// The commands that replace the rules. The sets that packets fill keep their elements.
pub(super) fn script(family: Family, table: &str, guard: &Guard, resolvers: &[IpAddr]) -> String {
    let is_ipv4 = family == Family::Ipv4;
    let of_family = |ipv4: &str, ipv6: &str| {
        if is_ipv4 {
            ipv4.to_owned()
        } else {
            ipv6.to_owned()
        }
    };
    let sip_ports = with_usual_sip_ports(guard.sip_ports.iter().copied());
    let console = list(&guard.console_ports).map(|ports| format!("tcp dport {ports} accept\n"));
    let hep = guard
        .hep_port
        .map(|port| format!("udp dport {port} accept\n"));
    let sets = address_sets(family, guard, resolvers);
    let placeholders = [
        ("$SETS", declarations(&sets, true)),
        ("$SIP_PORTS", list(sip_ports).unwrap_or_default()),
        ("$ACCEPT_SIP", sip_rule("accept")),
        ("$ACCEPT_MEDIA", media_rules("accept")),
        ("$SERVED", console.into_iter().chain(hep).collect()),
        ("$FORWARDS", forward_rules(family, guard)),
        (
            "$OPEN_HOSTS",
            opening_rules(family, guard, ReachRule::can_open_hosts),
        ),
        (
            "$OPEN_PRIVATE",
            opening_rules(family, guard, ReachRule::can_open_other_machines),
        ),
        ("$NOTE_HOSTS", recording_rules("dropped_hosts")),
        ("$NOTE_PRIVATE", recording_rules("dropped_private")),
        (
            "$BY_MAC",
            if is_ipv4 {
                String::new()
            } else {
                mac_rule(guard)
            },
        ),
        (
            "$IS_LATER_FRAGMENT",
            of_family("ip frag-off & 0x1fff != 0", "frag frag-off != 0"),
        ),
        ("$DHCP_PORT", of_family("67", "547")),
        ("$ICMP", of_family("icmp", "icmpv6")),
        ("$FLOW_SET", FLOW_SET.to_owned()),
        ("$REPORT_SET", REPORT_SET.to_owned()),
        ("$ADDRESS", of_family("ipv4_addr", "ipv6_addr")),
        ("$IP", family.name().to_owned()),
        ("$TABLE", table.to_owned()),
    ];
    let flush_commands = String::from_iter(
        sets.iter()
            .map(|(name, _)| format!("flush set $IP $TABLE {name}\n")),
    );
    let template = format!(
        "table $IP $TABLE {{\n{}}}\nflush table $IP $TABLE\n{flush_commands}{}",
        declarations(&sets, false),
        include_str!("rules.nft")
    );
    placeholders
        .iter()
        .fold(template, |text, (placeholder, value)| {
            text.replace(placeholder, value)
        })
}

/// The sets of addresses, each with its name.
fn address_sets(
    family: Family,
    guard: &Guard,
    resolvers: &[IpAddr],
) -> [(&'static str, Option<String>); 6] {
    let as_ranges =
        |addresses: &[IpAddr]| Vec::from_iter(addresses.iter().copied().map(IpNet::from));
    let with_nat = guard
        .networks
        .iter()
        .filter(|network| network.has_nat)
        .map(|network| network.range);
    let forwarded = Vec::from_iter(
        guard
            .forwards
            .iter()
            .map(|(address, _)| IpNet::from(*address)),
    );
    let private = PRIVATE.iter().filter_map(|range| range.parse().ok());
    [
        (
            "guests",
            range_set(
                family,
                guard
                    .networks
                    .iter()
                    .flat_map(|network| guest_source_ranges(network, guard)),
            ),
        ),
        (
            "translated",
            range_set(family, with_nat.chain(forwarded.clone())),
        ),
        ("forwarded", range_set(family, forwarded)),
        ("hosts", range_set(family, as_ranges(&guard.hosts))),
        (
            "closed",
            range_set(family, private.chain(as_ranges(&guard.hosts))),
        ),
        ("resolvers", range_set(family, as_ranges(resolvers))),
    ]
}

fn declarations(sets: &[(&str, Option<String>)], with_elements: bool) -> String {
    let line = |(name, elements): &(&str, Option<String>)| match elements {
        Some(elements) if with_elements => {
            format!("set {name} {{ type $ADDRESS; flags interval; elements = {elements}; }}\n")
        }
        Some(_) | None => format!("set {name} {{ type $ADDRESS; flags interval; }}\n"),
    };
    sets.iter().map(line).collect()
}

/// The addresses from which the guests of a network send.
fn guest_source_ranges(network: &GuardedNetwork, guard: &Guard) -> Vec<IpNet> {
    if network.has_only_guests {
        return vec![network.range];
    }
    let addresses = guard.servers.iter().map(|(address, _)| *address);
    addresses
        .filter(|address| network.range.contains(address))
        .map(IpNet::from)
        .collect()
}

/// The rule that identifies a guest by its MAC address, in networks where it may derive its IP
/// address from it.
fn mac_rule(guard: &Guard) -> String {
    let networks = guard
        .networks
        .iter()
        .map(|network| network.range)
        .chain("fe80::/10".parse().ok());
    match (range_set(Family::Ipv6, networks), list(&guard.macs)) {
        (Some(networks), Some(macs)) => {
            format!("ip6 saddr {networks} ether saddr {macs} goto to_this_host")
        }
        (None, _) | (_, None) => String::new(),
    }
}

/// The rules that pass packets which are addressed to a host but forwarded to another server.
fn forward_rules(family: Family, guard: &Guard) -> String {
    let mut ports = BTreeMap::<_, Vec<PortRange>>::new();
    for (_, outside) in guard
        .forwards
        .iter()
        .filter(|(_, outside)| family.has(outside.address))
    {
        for forward in &outside.forwards {
            ports
                .entry((outside.address, forward.protocol.name()))
                .or_default()
                .push(forward.ports);
        }
    }
    let rule = |((address, protocol), ports): ((IpAddr, &str), Vec<PortRange>)| {
        Some(format!(
            "$IP daddr {address} {protocol} dport {} accept\n",
            list(ports)?
        ))
    };
    ports.into_iter().filter_map(rule).collect()
}

/// One rule for each opening (a [`ReachRule`]) that `is_selected` accepts. It covers the guests of
/// all networks that have the opening.
fn opening_rules(family: Family, guard: &Guard, is_selected: fn(ReachRule) -> bool) -> String {
    let mut guests = BTreeMap::<ReachRule, Vec<IpNet>>::new();
    for network in &guard.networks {
        for opening in network
            .reaches
            .iter()
            .filter(|opening| is_selected(**opening))
        {
            guests
                .entry(*opening)
                .or_default()
                .extend(guest_source_ranges(network, guard));
        }
    }
    let rule = |(opening, guests): (ReachRule, Vec<IpNet>)| {
        let target = match opening.target {
            OpenTarget::Hosts | OpenTarget::Private => String::new(),
            OpenTarget::Range(range) => format!("$IP daddr {}", range_set(family, [range])?),
        };
        let verdict = match opening.ports {
            OpenPorts::All => "accept".to_owned(),
            OpenPorts::Calls => "jump calls".to_owned(),
            OpenPorts::One(port) => format!("meta l4proto {{ tcp, udp }} th dport {port} accept"),
        };
        Some(format!(
            "$IP saddr {} {target} {verdict}\n",
            range_set(family, guests)?
        ))
    };
    guests.into_iter().filter_map(rule).collect()
}

/// The rules that record a packet in a set. A repeated packet does not count against its guest's
/// rate limit.
fn recording_rules(set: &str) -> String {
    let rules = |(protocol_match, port): (&str, &str)| {
        let key = format!("$IP saddr . $IP daddr . {port}");
        let update = format!("update @{set} {{ {key} }}");
        format!(
            "{protocol_match} {key} @{set} {update} drop\n{protocol_match} update @rations {{ $IP saddr {RATE_LIMIT} }} {update}\n"
        )
    };
    [
        ("meta l4proto { tcp, udp }", "th dport"),
        ("meta l4proto != { tcp, udp }", "th dport & 0"),
    ]
    .map(rules)
    .concat()
}

/// The ranges of one family as a set in which none overlaps another.
fn range_set(family: Family, networks: impl IntoIterator<Item = IpNet>) -> Option<String> {
    list(IpNet::aggregate(&Vec::from_iter(
        networks
            .into_iter()
            .filter(|range| family.has(range.addr())),
    )))
}

/// A set in braces; `None` if it would be empty, which nftables does not allow.
fn list(values: impl IntoIterator<Item = impl Display>) -> Option<String> {
    let texts = BTreeSet::from_iter(values.into_iter().map(|value| value.to_string()));
    texts.first()?;
    Some(format!("{{ {} }}", Vec::from_iter(texts).join(", ")))
}
