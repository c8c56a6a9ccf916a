//! The table as a script for `nft -f -`. Everything in it is a constant, a number, an address or a
//! checked name.
//!
//! ```text
//! table netdev palisade        (inet, where no device is named)
//!   chain ingress, before everybody else
//!     0. drop    probe, over UDP (a test of this host, for seconds)
//!     1. accept  allowed_nets   (the allowlist decides before every list that drops)
//!     2. drop    blocked and provisional, to the ports that blocks close, and perhaps to all of servers
//!     3. drop    denied, denied_nets
//!        jump    partitions     (their own lists and countries, if any customer has some)
//!        drop    partly_blocked, to the ports that blocks close
//!        accept  UDP to ports that no later rule names, such as audio
//!        drop    blocked_nets, to the ports that blocks close
//!     4. drop    narrow, to SIP ports over UDP and TCP
//!     5. drop    soft, to SIP ports over UDP and TCP
//!        drop    pairs, soft_pairs, narrow_pairs: as 2, 5 and 4, at one destination
//!        drop    system_ports, and around_phones unless spared_phones: SIP at one destination
//!     6. drop    feeds, feed_nets, to the ports that blocks close, unless home holds the source
//!     7. drop    countries, unless home holds the source
//!        accept  on bridges and VLAN devices: their ports have counted it
//!     8. drop    tftp, dns: what exceeds the rate of its source
//!     9. drop    strangers: SIP over UDP from outside home, over the rate of a flooded address
//! ```
//!
//! A rate's set is filled by the rule itself. When it is full, further sources are not limited.
//!
//! `accept` ends this chain only: tables of other owners see the packet as before.
//!
//! On a device, `ip saddr` also matches frames with one VLAN tag, because the kernel has removed
//! the tag before the hook. Frames with two tags pass on the outer device and are checked on the
//! VLAN device, if that is named. A first fragment has the ports, later ones do not: a soft block
//! drops the first, and nothing is reassembled.

use std::fmt::Write as _;
use std::time::Duration;

use log_format::event::PortRange;
use sha2::{Digest, Sha256};

use super::coverage::Coverage;
use super::customer_script::{self, CUSTOMERS_CHAIN};
use super::layout::{DeviceName, Layout, Traffic, merged_ports};
use super::ranges::{Range, number_to_address};
use super::sets::{ElementType, Family, List, Meter, MeterKind, SetId};
use super::wire::TableRef;

/// The comment of the table: only a table that carries it is touched.
pub(super) const TABLE_MARK: &str = "palisade: blocked addresses";
/// The chain of all blocks.
pub(super) const CHAIN: &str = "ingress";
/// The chain that repeats the blocks at systems behind the host's own NAT.
pub(super) const NAT_CHAIN: &str = "translated";
/// The maximum length of the ports in a rule's comment. The kernel takes 128 bytes with the closing
/// zero.
const MAX_PORTS_TEXT_BYTES: usize = 96;
/// The port of name servers.
const DNS_PORT: u16 = 53;
/// The port from which phones load their files.
const TFTP_PORT: u16 = 69;
/// Elements on one line of a script.
const ELEMENTS_PER_LINE: usize = 1_000;

/// `NFT_SET_INTERVAL`
const INTERVAL: u32 = 0x4;
/// `NFT_SET_TIMEOUT`
const TIMEOUT: u32 = 0x10;
/// `NFT_SET_EVAL`
const DYNAMIC: u32 = 0x20;

/// The rate limit for all unknown sources together at one flooded address. New phones and callers
/// still get through, though slowly.
const UNKNOWN_SOURCE_RATE: Rate = Rate {
    per_second: 20,
    burst: 100,
};

struct Rate {
    per_second: u32,
    burst: u32,
}

/// One rule of the chain, recognised by its comment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rule {
    /// What the rule does, with everything that can differ between two layouts.
    pub(super) comment: String,
    statement: String,
}

/// The rules of a layout, in order. `repeats` are the devices whose frames have already passed
/// another hooked device.
pub(super) fn rules(layout: &Layout, repeats: &[DeviceName]) -> Vec<Rule> {
    let sip_ports = format_ports(&layout.traffic().sip_ports);
    let block_ports = format_ports(&layout.traffic().block_ports);
    let system_ports = format_ports(&layout.traffic().system_ports);
    let is_awake = |list: List| layout.awake_lists().contains(&list);
    let is_on = |meter: &Meter| match meter.meter_kind {
        MeterKind::Tftp => layout.traffic().rate_limited.tftp,
        MeterKind::Dns => layout.traffic().rate_limited.dns,
        MeterKind::UnknownSources => is_awake(List::Flooded),
    };
    let sets = SetId::ALL
        .iter()
        .filter(|set| set.list.woken_with().is_none_or(is_awake));
    let mut rules = Vec::new();
    for set in sets {
        if *set == SetId::new(List::PartlyBlocked, Family::V4) {
            rules.push(Rule {
                comment: format!("ask {CUSTOMERS_CHAIN}"),
                statement: format!("jump {CUSTOMERS_CHAIN}"),
            });
        }
        if set.list == List::BlockedNets {
            rules.extend(pass_other_ports(layout.traffic()));
        }
        rules.extend(
            rule_for_set(*set, &sip_ports, &block_ports)
                .or_else(|| rule_at_systems(*set, &system_ports)),
        );
        if layout.traffic().closes_servers && matches!(set.list, List::Blocked | List::Provisional)
        {
            let source = format!(
                "{} saddr @{} fib daddr type != local",
                ip_keyword(set.family),
                set.name()
            );
            rules.push(Rule {
                comment: format!("drop {} to servers", set.name()),
                ..drop_rule(set.name(), &source, "")
            });
        }
    }
    let limits: Vec<Rule> = Meter::ALL
        .into_iter()
        .filter(is_on)
        .map(|meter| rate_limit_rule(meter, &sip_ports))
        .collect();
    if !limits.is_empty() {
        rules.extend(skip_repeated_frames_rule(repeats));
    }
    rules.extend(limits);
    rules
}

/// Accepts audio and tunnels early. The later rules are all about signalling ports, unless blocks
/// close everything.
fn pass_other_ports(
    Traffic {
        sip_ports,
        block_ports,
        system_ports,
        ..
    }: &Traffic,
) -> Option<Rule> {
    let limited = [DNS_PORT, TFTP_PORT].map(|port| PortRange {
        first: port,
        last: port,
    });
    let all = format_ports(
        &merged_ports(&[sip_ports, block_ports, system_ports, &limited[..]].concat()).ok()?,
    );
    (!block_ports.is_empty()).then(|| Rule {
        comment: format!("accept udp except to {}", abbreviated(&all)),
        statement: format!("udp dport != {{ {all} }} accept"),
    })
}

fn rule_for_set(set: SetId, sip_ports: &str, block_ports: &str) -> Option<Rule> {
    let name = set.name();
    let protocol = ip_keyword(set.family);
    let pair = format!("{protocol} saddr . {protocol} daddr");
    Some(match set.list {
        // This rule has no counter, since what it drops is not an attack.
        List::Probe => Rule {
            comment: format!("drop {name}"),
            statement: format!("{protocol} saddr . udp sport @{name} drop"),
        },
        List::AllowedNets => Rule {
            comment: format!("accept {name}"),
            statement: format!("{protocol} saddr @{name} accept"),
        },
        List::Denied | List::DeniedNets => {
            drop_rule(name, &format!("{protocol} saddr @{name}"), "")
        }
        List::Blocked | List::Provisional | List::PartlyBlocked | List::BlockedNets => {
            drop_rule(name, &format!("{protocol} saddr @{name}"), block_ports)
        }
        // A rule is recognised by its comment, so this one replaces a rule that does not exempt
        // `home`, the set of registered sources.
        List::Feeds | List::FeedNets => {
            let Rule { comment, statement } = drop_unless_home(set, block_ports);
            Rule {
                comment: format!("{comment} -home"),
                statement,
            }
        }
        // Before connection tracking, a later fragment has no port, so no block of a port matches
        // it.
        List::PortBlocks => {
            let condition =
                format!("meta l4proto {{ tcp, udp }} {protocol} saddr . th sport @{name}");
            drop_rule(name, &condition, sip_ports)
        }
        List::Soft => drop_rule(name, &format!("{protocol} saddr @{name}"), sip_ports),
        // A server's trunks need its name server, which may be a server of another customer.
        List::Pairs => {
            let condition =
                format!("{pair} @{name} meta l4proto {{ tcp, udp }} th dport != {DNS_PORT}");
            drop_rule(name, &condition, block_ports)
        }
        List::SoftPairs => drop_rule(name, &format!("{pair} @{name}"), sip_ports),
        List::PairPorts => drop_rule(
            name,
            &format!("meta l4proto {{ tcp, udp }} {pair} . th sport @{name}"),
            sip_ports,
        ),
        List::Home | List::Flooded | List::OfCountry(_) => return None,
        List::SystemPorts | List::AroundPhones | List::SparedPhones => return None,
        List::Countries => drop_unless_home(set, block_ports),
    })
}

/// Drops the sources in a set, except for the phones and carriers that the host knows.
fn drop_unless_home(set: SetId, ports: &str) -> Rule {
    let name = set.name();
    let protocol = ip_keyword(set.family);
    let home = SetId::new(List::Home, set.family).name();
    drop_rule(
        name,
        &format!("{protocol} saddr @{name} {protocol} saddr != @{home}"),
        ports,
    )
}

/// The rule of a set of blocks at one system. Its own set comes first, so that any other packet
/// costs one lookup in a set that is nearly always empty.
fn rule_at_systems(set: SetId, ports: &str) -> Option<Rule> {
    let name = set.name();
    let protocol = ip_keyword(set.family);
    let phone = format!("{protocol} saddr . {protocol} daddr . th sport");
    let condition = if set.list == List::AroundPhones {
        let prefix_mask = if set.family == Family::V6 {
            " & ffff:ffff:ffff:ffff::"
        } else {
            ""
        };
        let spared = SetId::new(List::SparedPhones, set.family).name();
        format!("{protocol} saddr{prefix_mask} . {protocol} daddr @{name} {phone} != @{spared}")
    } else {
        (set.list == List::SystemPorts).then(|| format!("{phone} @{name}"))?
    };
    (!ports.is_empty()).then(|| drop_rule(name, &condition, ports))
}

/// Drops what matches and goes to one of these ports, or to any port if none is named.
fn drop_rule(name: &str, condition: &str, ports: &str) -> Rule {
    if ports.is_empty() {
        return Rule {
            comment: format!("drop {name}"),
            statement: format!("{condition} counter name \"{name}\" drop"),
        };
    }
    Rule {
        comment: format!("drop {name} to {}", abbreviated(ports)),
        statement: format!(
            "{condition} meta l4proto {{ tcp, udp }} th dport {{ {ports} }} counter name \"{name}\" drop"
        ),
    }
}

/// Keeps frames from being counted twice against a rate.
fn skip_repeated_frames_rule(repeats: &[DeviceName]) -> Option<Rule> {
    let names: Vec<&str> = repeats.iter().map(DeviceName::get).collect();
    (!names.is_empty()).then(|| Rule {
        comment: format!("count once {}", abbreviated(&names.join(","))),
        statement: format!("iifname {{ \"{}\" }} accept", names.join("\", \"")),
    })
}

/// Drops what exceeds the rate of its source, of the network that it belongs to, or of its target.
fn rate_limit_rule(meter: Meter, sip_ports: &str) -> Rule {
    let name = meter.name();
    let protocol = ip_keyword(meter.family);
    let (port, rate) = match meter.meter_kind {
        MeterKind::Tftp => (TFTP_PORT, "10/minute burst 60 packets"),
        MeterKind::Dns => (DNS_PORT, "20/second burst 100 packets"),
        MeterKind::UnknownSources => return limit_unknown_sources(meter, sip_ports),
    };
    let network_mask = match (meter.meter_kind, meter.family) {
        (MeterKind::Tftp | MeterKind::UnknownSources, Family::V4) => "",
        (MeterKind::Dns, Family::V4) => " & 255.255.255.240",
        (MeterKind::Tftp | MeterKind::UnknownSources, Family::V6) => " & ffff:ffff:ffff:ffff::",
        (MeterKind::Dns, Family::V6) => " & ffff:ffff:ffff:ff00::",
    };
    // Phones of an office that start together ask for hundreds of files: those that registered
    // lately are not limited.
    let home = SetId::new(List::Home, meter.family).name();
    let (comment_suffix, home_exemption) = match meter.meter_kind {
        MeterKind::Tftp => (" outside home", format!("{protocol} saddr != @{home} ")),
        MeterKind::Dns | MeterKind::UnknownSources => ("", String::new()),
    };
    Rule {
        comment: format!("limit {name} to {rate}{comment_suffix}"),
        statement: format!(
            "{protocol} version {version} udp dport {port} {home_exemption}update @{name} {{ {protocol} saddr{network_mask} limit rate over {rate} }} counter name \"{name}\" drop",
            version = match meter.family {
                Family::V4 => 4,
                Family::V6 => 6,
            }
        ),
    }
}

/// Drops what unknown sources send to a flooded address beyond their common rate. The address comes
/// first: nearly always none is flooded, and a packet costs one lookup in an empty set.
fn limit_unknown_sources(meter: Meter, sip_ports: &str) -> Rule {
    let name = meter.name();
    let protocol = ip_keyword(meter.family);
    let [flooded, home] =
        [List::Flooded, List::Home].map(|list| SetId::new(list, meter.family).name());
    let Rate { per_second, burst } = UNKNOWN_SOURCE_RATE;
    Rule {
        comment: format!(
            "limit {name} {per_second}+{burst} to {}",
            abbreviated(sip_ports)
        ),
        statement: format!(
            "{protocol} daddr @{flooded} udp dport {{ {sip_ports} }} {protocol} saddr != @{home} update @{name} {{ {protocol} daddr limit rate over {per_second}/second burst {burst} packets }} counter name \"{name}\" drop"
        ),
    }
}

/// The header that has the addresses of a family.
pub(super) const fn ip_keyword(family: Family) -> &'static str {
    match family {
        Family::V4 => "ip",
        Family::V6 => "ip6",
    }
}

/// Formats the ports for a rule's comment. A long list is truncated, and followed by a hash of the
/// full list.
fn abbreviated(ports: &str) -> String {
    if ports.len() <= MAX_PORTS_TEXT_BYTES {
        return ports.to_owned();
    }
    let hash = data_encoding::HEXLOWER.encode(Sha256::digest(ports).split_at(8).0);
    format!(
        "{}... {hash}",
        ports.get(..MAX_PORTS_TEXT_BYTES / 2).unwrap_or_default()
    )
}

/// Ports as nft writes them.
pub(super) fn format_ports(ranges: &[PortRange]) -> String {
    let ranges: Vec<String> = ranges
        .iter()
        .map(|range| match (range.first, range.last) {
            (first, last) if first == last => first.to_string(),
            (first, last) => format!("{first}-{last}"),
        })
        .collect();
    ranges.join(",")
}

/// The flags of a set, in the kernel's numbers.
pub(super) const fn set_flags(set: SetId) -> u32 {
    match set.element_type() {
        ElementType::TimedAddresses
        | ElementType::TimedPorts
        | ElementType::TimedPairs
        | ElementType::TimedPairPorts => TIMEOUT,
        ElementType::Addresses => 0,
        ElementType::Ranges => INTERVAL,
    }
}

/// Whether a set has a drop rule, and so a counter.
pub(super) const fn has_counter(set: SetId) -> bool {
    match set.list {
        List::Probe | List::AllowedNets | List::Home | List::Flooded | List::OfCountry(_) => false,
        List::Denied | List::DeniedNets | List::PortBlocks | List::Feeds | List::FeedNets => true,
        List::Blocked | List::BlockedNets | List::Provisional | List::Soft | List::Countries => {
            true
        }
        List::Pairs | List::SoftPairs | List::PairPorts | List::PartlyBlocked => true,
        List::SystemPorts | List::AroundPhones => true,
        List::SparedPhones => false,
    }
}

/// The counters of the drop rules, in the order of decision.
pub(super) fn counters() -> impl Iterator<Item = &'static str> {
    let sets = SetId::ALL
        .into_iter()
        .filter(|set| has_counter(*set))
        .map(SetId::name);
    sets.chain(Meter::ALL.into_iter().map(Meter::name))
        .chain(customer_script::COUNTERS)
}

/// Every set: its name, flags, bytes of a key, and size.
pub(super) fn definitions() -> impl Iterator<Item = (&'static str, (u32, u32, u32))> {
    let sets = SetId::ALL
        .into_iter()
        .map(|set| (set.name(), (set_flags(set), set.key_bytes(), set.size())));
    let meters = Meter::ALL.into_iter();
    sets.chain(meters.map(|meter| {
        (
            meter.name(),
            (
                TIMEOUT | DYNAMIC,
                meter.family.address_bytes(),
                meter.size(),
            ),
        )
    }))
}

/// Writes one transaction.
#[derive(Debug)]
pub(super) struct Script {
    text: String,
}

impl Script {
    pub(super) const fn new() -> Self {
        Self {
            text: String::new(),
        }
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    /// Deletes an existing table of ours.
    pub(super) fn delete_table(&mut self, table_ref: TableRef<'_>) {
        self.line(format_args!(
            "delete table {} {}",
            table_ref.family.name(),
            table_ref.table
        ));
    }

    /// The table with its sets, counters and rules. What exists already and is equal keeps its
    /// elements and counts; the chain is rebuilt. Without a device there is no chain: the sets wait
    /// for one.
    pub(super) fn build(
        &mut self,
        layout: &Layout,
        Coverage {
            hooked,
            repeating_devices: repeats,
            ..
        }: &Coverage,
    ) {
        let family = layout.family().name();
        let table = layout.table().get();
        self.line(format_args!(
            "add table {family} {table} {{ comment \"{TABLE_MARK}\"; }}"
        ));
        for set in SetId::ALL {
            self.declare_set(layout, set);
        }
        for meter in Meter::ALL {
            let name = meter.name();
            let kind = address_type(meter.family);
            let size = meter.size();
            self.line(format_args!(
                "add set {family} {table} {name} {{ type {kind}; flags dynamic,timeout; timeout 10m; size {size}; }}"
            ));
            self.line(format_args!("add counter {family} {table} {name}"));
        }
        for name in customer_script::COUNTERS {
            self.line(format_args!("add counter {family} {table} {name}"));
        }
        if layout.awake_lists().contains(&List::PartlyBlocked) {
            self.line(format_args!("add chain {family} {table} {CUSTOMERS_CHAIN}"));
        }
        self.line(format_args!("add chain {family} {table} {CHAIN}"));
        self.line(format_args!("flush chain {family} {table} {CHAIN}"));
        self.line(format_args!("delete chain {family} {table} {CHAIN}"));
        if hooked.is_empty() && layout.is_on_devices() {
            return;
        }
        let (hook, priority) = layout.family().hook();
        let devices = devices_clause(hooked);
        self.line(format_args!(
            "add chain {family} {table} {CHAIN} {{ type filter hook {hook}{devices} priority {priority}; policy accept; }}"
        ));
        for Rule { comment, statement } in rules(layout, repeats) {
            self.line(format_args!(
                "add rule {family} {table} {CHAIN} {statement} comment \"{comment}\""
            ));
        }
    }

    /// Makes the chain [`NAT_CHAIN`] drop what leaves through these bridges; without any, removes
    /// it.
    pub(super) fn translated(&mut self, layout: &Layout, bridges: &[DeviceName]) {
        let chain = format!(
            "{} {} {NAT_CHAIN}",
            layout.family().name(),
            layout.table().get()
        );
        for verb in ["add", "flush", "delete"] {
            self.line(format_args!("{verb} chain {chain}"));
        }
        if bridges.is_empty() {
            return;
        }
        let (_, priority) = layout.family().hook();
        let devices = devices_clause(bridges);
        self.line(format_args!(
            "add chain {chain} {{ type filter hook egress{devices} priority {priority}; policy accept; }}"
        ));
        let system_ports = format_ports(&layout.traffic().system_ports);
        for list in [List::AllowedNets, List::SystemPorts, List::AroundPhones] {
            let set = SetId::new(list, Family::V4);
            if let Some(Rule { comment, statement }) =
                rule_for_set(set, "", "").or_else(|| rule_at_systems(set, &system_ports))
            {
                self.line(format_args!(
                    "add rule {chain} {statement} comment \"{comment}\""
                ));
            }
        }
    }

    /// Adds single addresses or ranges to a set.
    pub(super) fn add_elements(&mut self, layout: &Layout, set: SetId, elements: &[Element]) {
        let family = layout.family().name();
        let table = layout.table().get();
        for chunk in elements.chunks(ELEMENTS_PER_LINE) {
            let list: Vec<String> = chunk.iter().map(|element| element.text(set)).collect();
            let name = set.name();
            let list = list.join(", ");
            self.line(format_args!(
                "add element {family} {table} {name} {{ {list} }}"
            ));
        }
    }

    /// Declares a set with its counter.
    pub(super) fn declare_set(&mut self, layout: &Layout, set: SetId) {
        let family = layout.family().name();
        let table = layout.table().get();
        let name = set.name();
        let size = if set.size() == 0 {
            String::new()
        } else {
            format!(" size {};", set.size())
        };
        let kind = address_type(set.family);
        let to = if set.element_type().has_destination() {
            format!(" . {kind}")
        } else {
            String::new()
        };
        let flags = match set.element_type() {
            ElementType::TimedAddresses | ElementType::TimedPairs => "; flags timeout;",
            ElementType::TimedPorts | ElementType::TimedPairPorts => {
                " . inet_service; flags timeout;"
            }
            ElementType::Addresses => ";",
            ElementType::Ranges => "; flags interval;",
        };
        self.line(format_args!(
            "add set {family} {table} {name} {{ type {kind}{to}{flags}{size} }}"
        ));
        if has_counter(set) {
            self.line(format_args!("add counter {family} {table} {name}"));
        }
    }

    /// Appends one command.
    pub(super) fn line(&mut self, line: std::fmt::Arguments<'_>) {
        // Writing to a `String` cannot fail.
        let _ = writeln!(self.text, "{line}");
    }
}

/// The type of a family's addresses.
const fn address_type(family: Family) -> &'static str {
    match family {
        Family::V4 => "ipv4_addr",
        Family::V6 => "ipv6_addr",
    }
}

/// An element that a script copies into the rebuilt table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Element {
    pub(super) range: Range,
    /// The element's timeout; `None` if it is permanent.
    pub(super) timeout: Option<Duration>,
}

impl Element {
    fn text(&self, set: SetId) -> String {
        let Range {
            first,
            last,
            port,
            to,
        } = self.range;
        let mut text = number_to_address(set.family, first).to_string();
        if last != first {
            text = format!("{text}-{}", number_to_address(set.family, last));
        }
        if set.element_type().has_destination() {
            text = format!("{text} . {}", number_to_address(set.family, to));
        }
        if set.element_type().has_port() {
            text = format!("{text} . {port}");
        }
        match self.timeout {
            Some(timeout) => format!("{text} timeout {}ms", timeout.as_millis()),
            None => text,
        }
    }
}

fn devices_clause(devices: &[DeviceName]) -> String {
    if devices.is_empty() {
        return String::new();
    }
    let names: Vec<String> = devices.iter().map(|name| format!("\"{name}\"")).collect();
    format!(" devices = {{ {} }}", names.join(", "))
}

#[cfg(test)]
mod tests {
    use log_format::event::PortRange;

    use super::super::layout::TableName;
    use super::*;

    fn on_two_devices() -> Layout {
        let ports = [
            PortRange {
                first: 5060,
                last: 5061,
            },
            PortRange {
                first: 5080,
                last: 5080,
            },
        ];
        Layout::try_new(&["wan0", "wan1.7"], TableName::default(), &ports).unwrap()
    }

    #[test]
    fn only_a_probe_precedes_the_allowlist() {
        let layout = on_two_devices().with_awake_lists([List::Probe, List::Flooded].into());
        let comments: Vec<String> = rules(&layout, &[])
            .into_iter()
            .map(|rule| rule.comment)
            .collect();
        assert_eq!(
            comments,
            [
                "drop probe4",
                "drop probe6",
                "accept allowed_nets4",
                "accept allowed_nets6",
                "drop blocked4",
                "drop blocked6",
                "drop provisional4",
                "drop provisional6",
                "drop denied4",
                "drop denied6",
                "drop denied_nets4",
                "drop denied_nets6",
                "drop blocked_nets6",
                "drop narrow4 to 5060-5061,5080",
                "drop narrow6 to 5060-5061,5080",
                "drop soft4 to 5060-5061,5080",
                "drop soft6 to 5060-5061,5080",
                "drop system_ports4 to 5060-5061,5080",
                "drop system_ports6 to 5060-5061,5080",
                "drop around_phones4 to 5060-5061,5080",
                "drop around_phones6 to 5060-5061,5080",
                "drop feeds4 -home",
                "drop feeds6 -home",
                "drop feed_nets4 -home",
                "drop feed_nets6 -home",
                "drop countries4",
                "drop countries6",
                "limit strangers4 20+100 to 5060-5061,5080",
                "limit strangers6 20+100 to 5060-5061,5080",
            ]
        );
    }

    #[test]
    fn a_blocked_network_loses_the_ports_of_blocks_and_a_denied_one_all() {
        let layout = on_two_devices();
        let block_ports = vec![PortRange {
            first: 69,
            last: 69,
        }];
        let layout = layout
            .with_traffic(Traffic {
                block_ports,
                ..layout.traffic().clone()
            })
            .unwrap();
        let rules = rules(&layout, &[]);
        let has = |comment: &str| rules.iter().any(|rule| rule.comment == comment);
        assert!(has("drop blocked_nets6 to 69") && has("drop denied_nets6"));
    }

    #[test]
    fn audio_skips_only_rules_about_other_ports() {
        let layout = on_two_devices().with_awake_lists(SetId::ALL.map(|set| set.list).into());
        let block_ports = vec![PortRange {
            first: 443,
            last: 443,
        }];
        let layout = layout
            .with_traffic(Traffic {
                block_ports,
                ..layout.traffic().clone()
            })
            .unwrap();
        let rules = rules(&layout, &[]);
        let mut later = rules
            .iter()
            .skip_while(|rule| !rule.comment.starts_with("accept udp"));
        assert_eq!(
            later.next().unwrap().statement,
            "udp dport != { 53,69,443,5060-5061,5080 } accept"
        );
        assert_eq!(
            later.find(|rule| !rule.statement.contains(" dport { ")),
            None
        );
    }

    #[test]
    fn the_longest_comment_fits_into_the_kernel() {
        for count in 1..=64 {
            let ports: Vec<PortRange> = (0..count)
                .map(|at| PortRange {
                    first: 10_000 + 10 * at,
                    last: 10_005 + 10 * at,
                })
                .collect();
            let comments = |ports: &[PortRange]| -> Vec<String> {
                let layout = Layout::try_new(&[], TableName::default(), ports).unwrap();
                let layout = layout.with_awake_lists([List::Probe, List::Flooded].into());
                rules(&layout, &[])
                    .into_iter()
                    .map(|rule| rule.comment)
                    .collect()
            };
            let named = comments(&ports);
            assert!(named.iter().all(|comment| comment.len() < 128), "{named:?}");
            let mut other = ports;
            other.last_mut().unwrap().last += 1;
            assert_ne!(comments(&other), named, "the last port counts, too");
        }
    }

    #[test]
    fn the_script_of_a_layout_is_known() {
        let layout = on_two_devices();
        let mut script = Script::new();
        let hooked = layout.devices().to_vec();
        script.build(
            &layout,
            &Coverage {
                hooked,
                ..Coverage::default()
            },
        );
        let expected = include_str!("script_golden.nft");
        assert_eq!(script.text(), expected);
    }

    #[test]
    fn without_a_device_that_is_there_no_chain_is_made() {
        let mut script = Script::new();
        script.build(&on_two_devices(), &Coverage::default());
        assert!(
            script
                .text()
                .ends_with("delete chain netdev palisade ingress\n")
        );
    }

    #[test]
    fn what_a_port_has_shown_is_not_counted_again_on_its_bridge() {
        let bridge = [DeviceName::try_new("vmbr0").unwrap()];
        let layout = on_two_devices().with_awake_lists([List::Flooded].into());
        let rules = rules(&layout, &bridge);
        let at = |comment: &str| {
            rules
                .iter()
                .position(|rule| rule.comment.starts_with(comment))
                .unwrap()
        };
        assert!(
            at("drop countries6") < at("count once vmbr0") && at("count once vmbr0") < at("limit ")
        );
    }

    #[test]
    fn elements_keep_their_time_and_their_ends() {
        let mut script = Script::new();
        let blocked = SetId::new(List::Blocked, Family::V4);
        let timeout = Some(Duration::from_millis(1_500));
        let range = Range::between(0xc000_0201, 0xc000_0201);
        let one = Element { range, timeout };
        script.add_elements(&Layout::default(), blocked, &[one]);
        let narrow = SetId::new(List::PortBlocks, Family::V4);
        script.add_elements(
            &Layout::default(),
            narrow,
            &[Element {
                range: Range {
                    port: 5071,
                    ..range
                },
                timeout,
            }],
        );
        let nets = SetId::new(List::DeniedNets, Family::V6);
        script.add_elements(
            &Layout::default(),
            nets,
            &[Element {
                range: Range::between(1, 2),
                timeout: None,
            }],
        );
        assert_eq!(
            script.text(),
            "add element inet palisade blocked4 { 192.0.2.1 timeout 1500ms }\n\
             add element inet palisade narrow4 { 192.0.2.1 . 5071 timeout 1500ms }\n\
             add element inet palisade denied_nets6 { ::1-::2 }\n"
        );
    }
}
