//! Writes the nftables commands for ports, from `port.nft`. It does no IO.

mod fast_path;
pub(super) mod inbound;
mod trunks;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::IpAddr;
use std::path::Path;

use data_encoding::HEXLOWER;
use engine_protocol::{FORGED_MARK, Isolation};
use ipnet::IpNet;
use log_format::event::{AddressFilter, Filtered, InboundPorts, Mac, PacketsFiltered, Trunks};

use self::fast_path::{Family, address_bits};
use self::inbound::Additions;
use super::access::Access;
use super::settings::{FilteredNic, Settings};
use crate::network::sip::private_link::LINK_MAC;
use crate::network::sip::route::{SOURCES_V4, SOURCES_V6};

/// A set's size and the timeout of its elements.
type SetLimits<'a> = (usize, &'a str);

const TEMPLATE: &str = include_str!("port.nft");
/// Drops router advertisements, so that a guest configures no address and route on which its filter
/// would drop everything.
const NO_ADVERTISEMENTS: &str = "meta protocol ip6 icmpv6 type nd-router-advert drop";
/// The maximum number of addresses in closed networks that a NIC may answer, and for how long.
const CALLERS: (usize, &str) = (1_024, "12h");
/// The maximum number of UDP flows from closed networks that a NIC may answer, and for how long.
const FLOWS: (usize, &str) = (2_048, "5m");
/// The maximum number of calls whose INVITEs pass although their URI looks foreign, and for how
/// long.
const DIALOGS: (usize, &str) = (1_024, "1m");
/// How long a kind of packet is reported after it was last seen.
const REPORTED_FOR: &str = "1h";
/// The maximum number of NICs of a host that are reported at once.
const MAX_NOTICED_NICS: usize = 8_192;
/// The kinds of packets without a value. A NIC's set `kinds` holds their indices in this list.
pub(super) const KINDS: [(&str, Filtered); 3] = [
    ("$DHCP", Filtered::DhcpAnswer),
    ("$ROUTER", Filtered::RouterAdvertisement),
    ("$OTHER", Filtered::OtherProtocol),
];
/// The empty chain whose comment identifies the [`Isolation`] that the shared sets contain.
pub(super) const ISOLATION_CHAIN: &str = "isolation";
/// The sets that all ports share, with their types.
const SHARED_SETS: [(&str, &str); 7] = [
    ("hosts4", "ipv4_addr"),
    ("hosts6", "ipv6_addr"),
    ("private4", "ipv4_addr; flags interval"),
    ("private6", "ipv6_addr; flags interval"),
    ("peer_ports", "inet_service"),
    ("console_ports", "inet_service"),
    ("watched_ports", "inet_service"),
];

/// The service's table, in the family `netdev`.
#[derive(Clone)]
pub(crate) struct Table {
    pub(crate) name: String,
    /// Whether the kernel has the hook `egress`. Without it, no guest can answer a closed network,
    /// and inbound rules are not enforced.
    pub(crate) has_egress: bool,
}

/// Twelve hexadecimal digits that identify one NIC in the names of its chains and sets.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NicId(String);

impl NicId {
    /// `folder` is the folder of the NIC's server.
    pub(crate) fn of(folder: &Path, number: u8) -> Self {
        Self(digest(&format!("{}/{number}", folder.display())))
    }

    pub(super) fn of_chain(name: &str) -> Option<Self> {
        Some(Self(name.strip_prefix('p')?.split_once('_')?.0.to_owned()))
    }

    /// The name of one of the NIC's chains or sets.
    pub(super) fn name(&self, part: &str) -> String {
        format!("p{}_{part}", self.0)
    }

    /// The NIC's element in the set `noticed`.
    pub(super) fn key(&self) -> u32 {
        self.0
            .get(..8)
            .and_then(|digits| u32::from_str_radix(digits, 16).ok())
            .unwrap_or_default()
    }

    /// The name of the NIC's `ifb` interface.
    pub(super) fn queue(&self) -> String {
        format!("ifb{}", self.0)
    }
}

/// The rules of one NIC, for whichever port it has.
pub(crate) struct PortRules {
    pub(super) table: String,
    pub(super) id: NicId,
    pub(crate) nic: FilteredNic,
    pub(super) mbps: Option<u32>,
    /// Whether the port must not be used without these rules.
    pub(super) is_needed: bool,
    /// The names of the chains that are attached to the port.
    pub(super) hooked_chains: Vec<String>,
    /// The comment of these chains: a digest of the rules, which distinguishes them from all
    /// others.
    pub(super) stamp: String,
    text: String,
    /// A variant without the inbound rules, for a kernel that rejects them.
    fallback: Option<Box<Self>>,
}

impl PortRules {
    pub(crate) fn new(
        table: &Table,
        id: NicId,
        nic: &FilteredNic,
        settings: &Settings,
        access: &Access<'_>,
    ) -> Self {
        let (to_trunks, trunk_chains) = match (settings.trunks, &settings.tolls[..]) {
            (Trunks::Off, _) => ("jump $ID_trunks", trunks::declarations()),
            (Trunks::On, []) => ("", String::new()),
            (Trunks::On, _) => ("jump $ID_tolls", trunks::toll_declarations(settings, nic)),
        };
        let pass = settings.mbps.map_or("accept".to_owned(), |_| {
            format!("fwd to \"{}\"", id.queue())
        });
        let mut placeholders = vec![
            (
                "$FAST_PATH",
                fast_path::rules_for_sent(nic, access).join("\n"),
            ),
            ("$PASS", pass),
            ("$SHARED_SETS", shared_sets(&Default::default())),
            ("$KEY", id.key().to_string()),
            ("$TO_TRUNKS", to_trunks.to_owned()),
        ];
        placeholders.extend(source_placeholders(nic, settings));
        placeholders.extend(access_placeholders(settings.mode, access));
        let build = |inbound: Additions, fallback: Option<Box<Self>>| {
            let received = received_chain(nic, settings, access, &inbound);
            let received = if table.has_egress { received } else { None };
            let mut hooked = vec![id.name("sent")];
            hooked.extend(received.as_ref().map(|_| id.name("received")));
            let template = TEMPLATE
                .replace("$TRUNK_CHAINS", &trunk_chains)
                .replace("$INBOUND_CHAINS", &inbound.declarations)
                .replace("$EARLY_NOTES", inbound.first_outgoing_rules)
                .replace("$LATE_NOTES", inbound.late_outgoing_rules)
                .replace("$RECEIVED", &received.unwrap_or_default());
            let text = fill_placeholders(&template, &table.name, &id, placeholders.clone());
            Self {
                table: table.name.clone(),
                id: id.clone(),
                nic: nic.clone(),
                mbps: settings.mbps,
                is_needed: settings.needs_rules(),
                hooked_chains: hooked,
                stamp: digest(&text),
                text,
                fallback,
            }
        };
        let without_inbound = build(Additions::default(), None);
        let ports = if table.has_egress {
            &settings.ports
        } else {
            InboundPorts::OPEN
        };
        build(
            Additions::new(ports, access),
            Some(Box::new(without_inbound)),
        )
    }

    /// These rules without those for inbound ports.
    pub(crate) fn without_inbound(&self) -> &Self {
        self.fallback.as_deref().unwrap_or(self)
    }

    pub(super) fn queue(&self) -> String {
        self.id.queue()
    }

    /// The commands that detach the NIC's chains from their port, since nftables cannot move a
    /// chain to another port.
    pub(super) fn detach_commands(&self) -> String {
        let chains = ["sent", "received"].map(|part| self.id.name(part));
        format!("add table netdev {}\n", self.table)
            + &chain_commands(&["add", "flush", "delete"], &self.table, &chains)
    }

    /// The commands that replace the rules after [`Self::detach_commands`]. The sets keep their
    /// elements.
    pub(super) fn load_commands(&self, port: &str) -> String {
        let chains = template_name_suffixes("chain")
            .filter(|part| *part != "sent")
            .map(|part| self.id.name(part));
        let called_chains = chains.filter(|name| self.text.contains(&format!("chain {name} ")));
        let emptied = chain_commands(
            &["add", "flush"],
            &self.table,
            &Vec::from_iter(called_chains),
        );
        let text = self
            .text
            .replace("$STAMP", &self.stamp)
            .replace("$PORT", port);
        format!("add table netdev {}\n{emptied}{text}", self.table)
    }
}

/// The chain for what a guest receives; `None` if it would have no rule.
fn received_chain(
    nic: &FilteredNic,
    settings: &Settings,
    access: &Access<'_>,
    inbound: &Additions,
) -> Option<String> {
    let callers = Family::BOTH
        .map(|family| fast_path::rules_for_received(family, access))
        .concat();
    let mut rules = Vec::from_iter(callers.iter().map(String::as_str));
    rules.extend(inbound.rtp_rules);
    if settings.has_no_ipv6(nic) {
        rules.push(NO_ADVERTISEMENTS);
    }
    let own_link = format!("@ll,48,48 0x{}", raw_mac(LINK_MAC));
    let checks = [
        format!("ip saddr {SOURCES_V4} {own_link} accept"),
        format!("ip6 saddr {SOURCES_V6} {own_link} accept"),
    ];
    if let Some(last_rule) = inbound.last_rule {
        // The host's own health checks may reach every port, and must not be recorded as refused
        // clients.
        rules.extend(checks.iter().map(String::as_str));
        rules.push(last_rule);
    }
    let hook = "type filter hook egress device \"$PORT\" priority 500; comment \"$STAMP\";";
    (!rules.is_empty()).then(|| format!("chain $ID_received {{\n{hook}\n{}\n}}", rules.join("\n")))
}

/// The commands that remove a NIC's chains, which the kernel has listed, and its sets.
pub(super) fn removal_commands(table: &str, id: &NicId, chains: &[String]) -> String {
    let sets = template_lines().filter_map(|line| line.trim().strip_prefix("set "));
    // Adding a set first lets its deletion succeed if there is none.
    let added: Vec<_> = sets
        .map(|set| format!("add set netdev $TABLE {set}"))
        .collect();
    let deleted: Vec<_> = template_name_suffixes("set")
        .map(|part| format!("delete set netdev $TABLE $ID_{part}"))
        .collect();
    chain_commands(&["flush", "delete"], table, chains)
        + &fill_placeholders(&[added, deleted].concat().join("\n"), table, id, Vec::new())
}

/// The commands that let a NIC send INVITEs to these URIs for another minute.
pub(crate) fn allow_invites_commands(table: &Table, id: &NicId, uris: &[String]) -> String {
    let keys = anonymous_set(uris.iter().map(|uri| trunks::dialog_key(uri))).unwrap_or_default();
    // Adding an existing element would not renew its timeout, and only an existing one can be
    // deleted.
    let line = |verb| {
        format!(
            "{verb} element netdev {} {} {keys}",
            table.name,
            id.name("dialogs")
        )
    };
    ["add", "delete", "add"].map(line).join("; ")
}

/// The commands that fill the shared sets, and the comment that they give [`ISOLATION_CHAIN`].
pub(super) fn isolation_commands(table: &str, isolation: &Isolation) -> (String, String) {
    let private = IpNet::aggregate(&isolation.private_networks);
    let hosts = |is_ipv4| {
        anonymous_set(
            isolation
                .hosts
                .iter()
                .filter(|host| host.is_ipv4() == is_ipv4),
        )
    };
    let networks =
        |family: Family| anonymous_set(private.iter().filter(|network| family.includes(**network)));
    let peers = &isolation.peer_ports;
    let console = &isolation.console_ports;
    let filled = shared_sets(&[
        hosts(true),
        hosts(false),
        networks(Family::V4),
        networks(Family::V6),
        anonymous_set(peers),
        anonymous_set(console),
        anonymous_set(peers.iter().chain(console)),
    ]);
    let empty = shared_sets(&Default::default());
    let stamp = digest(&filled);
    let lines = [
        format!("table netdev {table} {{\n{empty}\n}}"),
        SHARED_SETS
            .map(|(name, _)| format!("flush set netdev {table} {name}"))
            .join("\n"),
        chain_commands(&["add", "delete"], table, &[ISOLATION_CHAIN.to_owned()]),
        format!(
            "table netdev {table} {{\n{filled}\nchain {ISOLATION_CHAIN} {{ comment \"{stamp}\"; }}\n}}\n"
        ),
    ];
    (lines.join("\n"), stamp)
}

/// Declares the shared sets, with these elements in the order of [`SHARED_SETS`].
fn shared_sets(elements: &[Option<String>; SHARED_SETS.len()]) -> String {
    let mut lines = vec![format!(
        "set noticed {{ type mark; {} }}",
        timed_set_properties((MAX_NOTICED_NICS, REPORTED_FOR))
    )];
    for ((name, kind), elements) in SHARED_SETS.iter().zip(elements) {
        let elements = elements
            .as_ref()
            .map(|list| format!("elements = {list};"))
            .unwrap_or_default();
        lines.push(format!("set {name} {{ type {kind}; {elements} }}"));
    }
    lines.join("\n")
}

/// The template's placeholders and values for what the NIC may send.
fn source_placeholders(nic: &FilteredNic, settings: &Settings) -> Vec<(&'static str, String)> {
    let sources = settings.source_addresses(nic);
    let sources_of = |family: Family| sources.iter().filter(move |range| family.includes(**range));
    let raw_range =
        |range: &IpNet| match (raw_address(range.network()), raw_address(range.broadcast())) {
            (first, last) if first == last => first,
            (first, last) => format!("{first}-{last}"),
        };
    let macs = settings
        .macs(nic)
        .into_iter()
        .map(|mac| format!("0x{}", raw_mac(mac)));
    vec![
        ("$MACS", anonymous_set(macs).unwrap_or_default()),
        (
            "$NOT_OWN4",
            anonymous_set(sources_of(Family::V4))
                .map_or("0.0.0.0/0".to_owned(), |list| format!("!= {list}")),
        ),
        (
            "$OWN6",
            anonymous_set(sources_of(Family::V6)).unwrap_or_default(),
        ),
        (
            "$RAW_OWN6",
            anonymous_set(sources_of(Family::V6).map(raw_range)).unwrap_or_default(),
        ),
        (
            "$IF_FORGED",
            if settings.mode == AddressFilter::On {
                "drop"
            } else {
                "continue"
            }
            .to_owned(),
        ),
        ("$MARK", "meta mark set meta mark | $FORGED".to_owned()),
        ("$FORGED", format!("{FORGED_MARK:#x}")),
    ]
}

/// The template's placeholders and values for what the NIC may reach.
fn access_placeholders(mode: AddressFilter, access: &Access<'_>) -> Vec<(&'static str, String)> {
    let to_closed = Family::BOTH
        .into_iter()
        .filter_map(|family| family.closed_network_match("daddr", access));
    let unless_console = if access.reaches_console {
        ""
    } else {
        "th dport != @console_ports"
    };
    vec![
        (
            "$IF_UNPLUGGED",
            if access.is_unplugged {
                "meta length > 0 drop"
            } else {
                ""
            }
            .to_owned(),
        ),
        (
            "$TO_CLOSED",
            to_closed.map(|test| test + " jump $ID_closed\n").collect(),
        ),
        ("$UNLESS_CONSOLE", unless_console.to_owned()),
        (
            "$IF_CLOSED",
            if mode == AddressFilter::Observe {
                ""
            } else {
                "drop"
            }
            .to_owned(),
        ),
    ]
}

/// Replaces these placeholders in their order, and then those that are the same for all settings.
fn fill_placeholders(
    template: &str,
    table: &str,
    id: &NicId,
    mut placeholders: Vec<(&'static str, String)>,
) -> String {
    placeholders.extend(
        KINDS
            .iter()
            .enumerate()
            .map(|(index, (placeholder, _))| (*placeholder, index.to_string())),
    );
    placeholders.extend(inbound::fixed_placeholders());
    placeholders.extend([
        (
            "$REPORT_SET",
            timed_set_properties((PacketsFiltered::MAX, REPORTED_FOR)),
        ),
        ("$CALLER_SET", timed_set_properties(CALLERS)),
        ("$FLOW_SET", timed_set_properties(FLOWS)),
        ("$DIALOG_SET", timed_set_properties(DIALOGS)),
        ("$TABLE", table.to_owned()),
        ("$ID_", id.name("")),
    ]);
    let lines = template
        .lines()
        .map(str::trim)
        .filter(|line| !line.starts_with('#'));
    let without_comments = Vec::from_iter(lines).join("\n") + "\n";
    placeholders
        .iter()
        .fold(without_comments, |text, (placeholder, value)| {
            text.replace(placeholder, value)
        })
}

/// The name suffixes of the template's chains or sets, depending on `kind`.
fn template_name_suffixes(kind: &str) -> impl Iterator<Item = &'static str> {
    let part = move |line: &'static str| {
        line.trim()
            .strip_prefix(kind)?
            .strip_prefix(" $ID_")?
            .split(' ')
            .next()
    };
    template_lines().filter_map(part)
}

fn template_lines() -> impl Iterator<Item = &'static str> {
    [
        TEMPLATE,
        trunks::TEMPLATE,
        trunks::TOLL_FRAUD_RULES,
        inbound::VISITS,
        inbound::TEMPLATE,
    ]
    .into_iter()
    .flat_map(str::lines)
}

/// Applies each verb to all of these chains.
fn chain_commands(verbs: &[&str], table: &str, chains: &[String]) -> String {
    let mut lines = String::new();
    for verb in verbs {
        lines.extend(
            chains
                .iter()
                .map(|chain| format!("{verb} chain netdev {table} {chain}\n")),
        );
    }
    lines
}

/// The properties of a bounded set that packets fill.
fn timed_set_properties(limits: SetLimits<'_>) -> String {
    let (size, timeout) = limits;
    format!("size {size}; flags dynamic,timeout; timeout {timeout}; gc-interval 1m;")
}

/// An anonymous set; `None` if it would be empty, which nftables does not allow.
fn anonymous_set(values: impl IntoIterator<Item = impl Display>) -> Option<String> {
    let values: BTreeSet<_> = values.into_iter().map(|value| value.to_string()).collect();
    (!values.is_empty()).then(|| format!("{{ {} }}", Vec::from_iter(values).join(", ")))
}

fn raw_address(address: IpAddr) -> String {
    format!("{:#x}", address_bits(address))
}

fn raw_mac(mac: Mac) -> String {
    HEXLOWER.encode(&mac.0)
}

fn digest(text: &str) -> String {
    HEXLOWER
        .encode(blake3::hash(text.as_bytes()).as_bytes())
        .chars()
        .take(12)
        .collect()
}
