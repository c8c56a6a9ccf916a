//! The rules for what reaches a guest, from `inbound.nft`. docs/internals/inbound.md gives the
//! reasons.

use std::net::IpAddr;

use data_encoding::HEXLOWER;
use engine_protocol::PortVisits;
use ipnet::IpNet;
use log_format::event::{InboundPorts, OpenTo, PortRule};

use super::{list, timed};
use crate::network::filter::access::Access;

pub(super) const TEMPLATE: &str = include_str!("../inbound.nft");

/// The most visitors of a card and a family that the guest has answered.
pub(in crate::network::filter) const MAX_SERVED: usize = 1_536;
/// The most that were refused, and for how many seconds each is kept.
pub(in crate::network::filter) const MAX_BARRED: usize = 768;
pub(in crate::network::filter) const BARRED_SECONDS: u32 = 3_600;
/// The element of the set `notes` that is as old as the set, and the days after which it expires.
pub(in crate::network::filter) const BEGUN: u32 = 0;
pub(in crate::network::filter) const BEGUN_DAYS: u32 = 3_650;
/// The element of that set which says that a visitor has found no room.
pub(in crate::network::filter) const PARTIAL: u32 = 1;
/// How fast one port adds visitors. In a week it then fills less than a third of their set.
const PACE: &str = "2/hour burst 128 packets";
/// The most ports whose pace is kept, and for how long.
const PACED_PORTS: (usize, &str) = (256, "1d");
/// The most flows of UDP that others have begun, and how long the guest has for an answer.
const ASKED: (usize, &str) = (1_536, "10s");
/// How long answers pass unchecked after an own flow has found no room.
const CROWDED: (usize, &str) = (1, "30s");
/// No call uses these ports of UDP. NFS, IAX2, mDNS and LLMNR have requests that begin like RTP,
/// and their ports are odd, while those of RTP are even.
const NO_CALL_PORTS: &str = "{ 0-1023, 2049, 4569, 5353, 5355 }";
const SIP_RESPONSE: &str = "SIP/";
/// The first four bytes of the requests of SIP.
const SIP_REQUESTS: [&str; 14] = [
    "ACK ", "BYE ", "CANC", "INFO", "INVI", "MESS", "NOTI", "OPTI", "PRAC", "PUBL", "REFE", "REGI", "SUBS",
    "UPDA",
];

/// The first rules for what a guest sends. RTP between usual ports fails the first comparison of
/// each, which takes no function call.
const NOTES: &str = "@th,64,8 & 0xc0 != 0x80 meta l4proto udp jump $ID_outgoing
@th,0,16 & 0xe000 == 0 @th,64,8 & 0xc0 == 0x80 meta l4proto udp jump $ID_outgoing
@th,104,8 & 0x12 == 0x12 meta l4proto tcp jump $ID_accepted";
/// The same for a datagram that only begins like RTP, as a question for a name server may.
const LATE_NOTES: &str = "udp dport < 1024 @th,64,8 & 0xc0 == 0x80 jump $ID_outgoing";
/// The last rules for what a guest receives. The first is all that RTP to a usual port meets.
const JUDGEMENT: [&str; 2] =
    ["@th,64,8 & 0xc0 == 0x80 @th,16,16 & 0xe000 != 0 meta l4proto udp accept", "goto $ID_inbound"];

/// What inbound rules add to the filter of a port. The default adds nothing.
#[derive(Default)]
pub(super) struct Additions {
    /// Their sets and chains.
    pub(super) declarations: String,
    /// The rules before the fast path of the chain `sent`, and those after it.
    pub(super) notes: &'static str,
    pub(super) late_notes: &'static str,
    /// The last rules of the chain `received`.
    pub(super) judgement: &'static [&'static str],
}

impl Additions {
    /// A server without rules gets them too, since they also note its visitors.
    pub(super) fn new(ports: &InboundPorts, access: &Access<'_>) -> Self {
        let start = |text: &str| format!("0x{}", HEXLOWER.encode(text.as_bytes()));
        let starts = SIP_REQUESTS.into_iter().chain([SIP_RESPONSE]).map(start);
        let mut rules = Vec::from_iter(ports.rules.iter().flat_map(lines_of));
        if ports.closes_others {
            rules.push("goto $ID_bar".to_owned());
        }
        let phones = Vec::from_iter(access.phones.iter().copied().map(IpNet::from));
        let declarations = TEMPLATE
            .replace("$PORT_RULES", &rules.join("\n"))
            .replace("$PHONES", &admitting("", &phones).join("\n"))
            .replace("$SIP_PORTS", &list(&access.sip_ports).unwrap_or_default())
            .replace("$SIP_STARTS", &list(starts).unwrap_or_default())
            .replace("$SIP_RESPONSE", &start(SIP_RESPONSE))
            .replace("$NO_CALL_PORTS", NO_CALL_PORTS)
            .replace("$IF_HIDDEN", if ports == InboundPorts::OPEN { "accept" } else { "drop" });
        Self { declarations, notes: NOTES, late_notes: LATE_NOTES, judgement: &JUDGEMENT }
    }
}

/// The words of the template that are the same for all servers.
pub(super) fn fixed_words() -> [(&'static str, String); 10] {
    let kept = format!("{}s", PortVisits::KEPT_SECONDS);
    [
        ("$ASKED_SET", timed(ASKED)),
        ("$CROWDED_SET", timed(CROWDED)),
        ("$SERVED_SET", timed((MAX_SERVED, &kept))),
        ("$BARRED_SET", timed((MAX_BARRED, &format!("{BARRED_SECONDS}s")))),
        ("$PACE_SET", timed(PACED_PORTS)),
        ("$NOTES_SET", timed((4, &kept))),
        ("$AGE_LIMIT", format!("{BEGUN_DAYS}d")),
        ("$BEGUN", BEGUN.to_string()),
        ("$PARTIAL", PARTIAL.to_string()),
        ("$PACE", PACE.to_owned()),
    ]
}

/// The lines of one rule. They end with a verdict for every packet to its ports.
fn lines_of(rule: &PortRule) -> Vec<String> {
    let ports = format!("{} dport {}", rule.protocol.name(), rule.ports);
    let mut networks = Vec::new();
    let mut others = "goto $ID_bar";
    for source in &rule.from {
        match source {
            OpenTo::Everybody => return vec![format!("{ports} return")],
            OpenTo::Phones => others = "goto $ID_phone",
            OpenTo::Network(network) => networks.push(*network),
        }
    }
    let mut lines = admitting(&ports, &networks);
    lines.push(format!("{ports} {others}"));
    lines
}

/// The lines that admit the packets from these networks which pass `test`.
fn admitting(test: &str, networks: &[IpNet]) -> Vec<String> {
    // nftables refuses a set whose networks overlap.
    let networks = IpNet::aggregate(&networks.to_vec());
    let line = |header: &str, is_of_family: fn(&IpAddr) -> bool| {
        let sources = list(networks.iter().filter(|network| is_of_family(&network.addr())))?;
        Some(format!("{test} {header} saddr {sources} return"))
    };
    line("ip", IpAddr::is_ipv4).into_iter().chain(line("ip6", IpAddr::is_ipv6)).collect()
}
