//! The rules for what reaches a guest, from `inbound.nft`, and those that record its *visitors*,
//! the clients of its ports, from `visits.nft`. docs/internals/networks.md gives the reasons.

use std::net::IpAddr;

use engine_protocol::PortVisits;
use ipnet::IpNet;
use log_format::event::{InboundPorts, OpenTo, PortRule};

use super::{anonymous_set, timed_set_properties};
use crate::network::call_packets::{SIP_RESPONSE, media_rules, raw_text, sip_rule};
use crate::network::filter::access::Access;

pub(super) const TEMPLATE: &str = include_str!("../inbound.nft");
pub(super) const VISITS: &str = include_str!("../visits.nft");

/// The maximum number of recorded visitors that the guest has answered, for each NIC and family.
pub(in crate::network::filter) const MAX_SERVED: usize = 1_536;
/// The maximum number of recorded visitors that were refused, and for how many seconds each is
/// kept.
pub(in crate::network::filter) const MAX_BARRED: usize = 768;
pub(in crate::network::filter) const BARRED_SECONDS: u32 = 3_600;
/// The element of the set `notes` whose age shows when recording began, and the days after which it
/// expires.
pub(in crate::network::filter) const RECORDING_BEGAN_MARK: u32 = 0;
pub(in crate::network::filter) const BEGUN_DAYS: u32 = 3_650;
/// The element of the set `notes` which says that a visitor was not recorded because a set was
/// full.
pub(in crate::network::filter) const SET_WAS_FULL_MARK: u32 = 1;
/// The rate at which one port may add visitors. At this rate, a port fills less than a third of the
/// visitors' set in a week.
const VISITOR_RATE: &str = "2/hour burst 128 packets";
/// The maximum number of ports whose rate is tracked, and for how long.
const RATE_LIMITED_PORTS: (usize, &str) = (256, "1d");
/// The maximum number of tracked inbound UDP flows, and how long the guest has to answer one.
const INBOUND_FLOWS: (usize, &str) = (1_536, "10s");
/// How long answers pass unchecked after a flow that the guest began did not fit into its set.
const OVERFLOW_GRACE: (usize, &str) = (1, "30s");
/// The UDP ports that no call uses. NFS, IAX2, mDNS and LLMNR have requests that begin like RTP,
/// but their ports are odd, while RTP ports are even.
const NO_CALL_PORTS: &str = "{ 0-1023, 2049, 4569, 5353, 5355 }";

/// The first rules for outgoing packets. They match a datagram that does not look like RTP, a
/// datagram from a port below 8,192, and a SYN-ACK. Other RTP fails the first comparison of each
/// rule, which costs no function call in the kernel.
const FIRST_OUTGOING_RULES: &str =
    "@th,64,8 != 0x80 @th,64,8 & 0xc0 != 0x80 meta l4proto udp jump $ID_outgoing
@th,0,32 & 0xe0000000 == 0 @th,64,8 & 0xc0 == 0x80 meta l4proto udp jump $ID_outgoing
@th,96,32 & 0x0e170000 == 0x120000 meta l4proto tcp jump $ID_accepted";
/// Completes [`FIRST_OUTGOING_RULES`]: matches an outgoing datagram that only begins like RTP, as a
/// DNS query may.
const LATE_OUTGOING_RULES: &str = "udp dport < 1024 @th,64,8 & 0xc0 == 0x80 jump $ID_outgoing";
/// With inbound rules, a datagram from the guest counts as an answer if a request has just arrived
/// on its flow.
const IF_ASKED: &str = "ip daddr . udp dport . udp sport @$ID_asked4 goto $ID_visit
ip6 daddr . udp dport . udp sport @$ID_asked6 goto $ID_visit";
/// Without inbound rules no rule sees the request, so a datagram from a service's port counts as an
/// answer. Linux gives clients the ports from 32,768 up; WireGuard's port in that range counts as a
/// service.
const IF_FROM_SERVICE: &str = "udp sport { 0-32767, 51820 } udp dport >= 1024 jump $ID_unless_call
udp sport < 32768 udp dport >= 32768 return";
/// The rules that pass RTP to ports from 8,192 up, in IPv4 and IPv6, without a function call in the
/// kernel.
const RTP: [&str; 2] = [
    "@nh,72,8 17 @nh,0,8 0x45 @th,64,32 & 0xc0000000 == 0x80000000 @th,0,32 & 0xe000 != 0 accept",
    "@nh,48,8 17 @nh,0,32 & 0xf0000000 == 0x60000000 @th,64,32 & 0xc0000000 == 0x80000000 \
     @th,0,32 & 0xe000 != 0 accept",
];

/// The additions to a port's filter for recording visitors and for inbound rules. The default is
/// empty.
#[derive(Default)]
pub(super) struct Additions {
    /// The additional sets and chains.
    pub(super) declarations: String,
    /// The rules before the fast path of the chain `sent`, and those after it.
    pub(super) first_outgoing_rules: &'static str,
    pub(super) late_outgoing_rules: &'static str,
    /// The fast path of the chain `received`, and its last rule.
    pub(super) rtp_rules: &'static [&'static str],
    pub(super) last_rule: Option<&'static str>,
}

impl Additions {
    /// Without inbound rules nothing is added for received packets, so calls pass one hook less.
    pub(super) fn new(ports: &InboundPorts, access: &Access<'_>) -> Self {
        let mut additions = Self {
            first_outgoing_rules: FIRST_OUTGOING_RULES,
            late_outgoing_rules: LATE_OUTGOING_RULES,
            ..Self::default()
        };
        let template = if ports == InboundPorts::OPEN {
            VISITS.replace("$IF_ANSWER", IF_FROM_SERVICE)
        } else {
            additions.rtp_rules = &RTP;
            additions.last_rule = Some("goto $ID_inbound");
            VISITS.replace("$IF_ANSWER", IF_ASKED) + &inbound_chains(ports, access.phones)
        };
        additions.declarations = template
            .replace("$ACCEPT_CALLS", &call_rules("accept"))
            .replace("$RETURN_CALLS", &call_rules("return"))
            .replace(
                "$SIP_PORTS",
                &anonymous_set(&access.sip_ports).unwrap_or_default(),
            )
            .replace("$SIP_RESPONSE", &raw_text(SIP_RESPONSE))
            .replace("$NO_CALL_PORTS", NO_CALL_PORTS);
        additions
    }
}

/// The sets and chains that filter the packets that a guest receives.
fn inbound_chains(ports: &InboundPorts, phones: &[IpAddr]) -> String {
    let mut rules = Vec::from_iter(ports.rules.iter().flat_map(port_rule_lines));
    if ports.closes_others {
        rules.push("goto $ID_bar".to_owned());
    }
    let phones = Vec::from_iter(phones.iter().copied().map(IpNet::from));
    TEMPLATE
        .replace("$PORT_RULES", &rules.join("\n"))
        .replace("$PHONES", &admit_rules("", &phones).join("\n"))
}

/// The rules that apply `verdict` to the datagrams of a call.
fn call_rules(verdict: &str) -> String {
    format!("{}\n{}", media_rules(verdict), sip_rule(verdict))
}

/// The template's placeholders and values that are the same for all servers.
pub(super) fn fixed_placeholders() -> [(&'static str, String); 10] {
    let retention = format!("{}s", PortVisits::KEPT_SECONDS);
    [
        ("$ASKED_SET", timed_set_properties(INBOUND_FLOWS)),
        ("$CROWDED_SET", timed_set_properties(OVERFLOW_GRACE)),
        (
            "$SERVED_SET",
            timed_set_properties((MAX_SERVED, &retention)),
        ),
        (
            "$BARRED_SET",
            timed_set_properties((MAX_BARRED, &format!("{BARRED_SECONDS}s"))),
        ),
        ("$PACE_SET", timed_set_properties(RATE_LIMITED_PORTS)),
        ("$NOTES_SET", timed_set_properties((4, &retention))),
        ("$AGE_LIMIT", format!("{BEGUN_DAYS}d")),
        ("$BEGUN", RECORDING_BEGAN_MARK.to_string()),
        ("$PARTIAL", SET_WAS_FULL_MARK.to_string()),
        ("$PACE", VISITOR_RATE.to_owned()),
    ]
}

/// The lines of one rule. They end with a verdict for every packet to its ports.
fn port_rule_lines(rule: &PortRule) -> Vec<String> {
    let ports = format!("{} dport {}", rule.protocol.name(), rule.ports);
    let mut networks = Vec::new();
    let mut other_sources_verdict = "goto $ID_bar";
    for source in &rule.from {
        match source {
            OpenTo::Everybody => return vec![format!("{ports} return")],
            OpenTo::Phones => other_sources_verdict = "goto $ID_phone",
            OpenTo::Network(network) => networks.push(*network),
        }
    }
    let mut lines = admit_rules(&ports, &networks);
    lines.push(format!("{ports} {other_sources_verdict}"));
    lines
}

/// The lines that admit the packets from these networks which pass `test`.
fn admit_rules(packet_match: &str, networks: &[IpNet]) -> Vec<String> {
    // nftables refuses a set whose networks overlap.
    let networks = IpNet::aggregate(&networks.to_vec());
    let line = |header: &str, is_of_family: fn(&IpAddr) -> bool| {
        let sources = anonymous_set(
            networks
                .iter()
                .filter(|network| is_of_family(&network.addr())),
        )?;
        Some(format!("{packet_match} {header} saddr {sources} return"))
    };
    line("ip", IpAddr::is_ipv4)
        .into_iter()
        .chain(line("ip6", IpAddr::is_ipv6))
        .collect()
}
