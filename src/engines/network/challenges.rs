//! Answers ACME's HTTP challenges (RFC 8555, 8.3) with raw frames, for the seconds that one ACME
//! order takes. docs/internals/networks.md gives the reasons.

mod segments;

use std::net::IpAddr;
use std::time::{Duration, Instant};

use ipnet::IpNet;
use log_format::event::Problem;
use pcap::{Active, Capture, Direction, Linktype};

use self::segments::{Answers, REQUEST_PREFIX};
use super::netlink::{self, Link};
use super::{nftables, ports};
use crate::problem::{IoContext, failed, missing};

/// The maximum number of devices that are listened on. Those that lead outside come first.
const MAX_DEVICES: usize = 64;
/// Buffer sizes: for a request in one frame, and for all requests of one tick.
const FRAME_BYTES: i32 = 2_048;
const BUFFER_BYTES: i32 = 1 << 20;
/// The maximum number of frames of a device that one tick reads.
const MAX_FRAMES: usize = 4_096;
/// This many bytes of a token distinguish its request from all others. nftables compares no more at
/// once.
const COMPARED_BYTES: usize = 16;
/// The lengths that a TCP header can have, in words of 32 bits.
const HEADER_WORDS: std::ops::RangeInclusive<usize> = 5..=15;

pub(crate) struct Responder {
    captures: Vec<Capture<Active>>,
    answers: Answers,
    began: Instant,
}

impl Responder {
    /// How often to call [`Self::answer_pending`].
    pub(crate) const TICK: Duration = Duration::from_millis(50);
    /// The timeout of the nftables rules, so that they expire if the service dies before it removes
    /// them.
    pub(crate) const RULES_TIMEOUT: Duration = Duration::from_secs(1_800);

    /// Starts answering challenges at these addresses, and replaces `table` with the necessary
    /// rules. `bridges` are the bridges that a request from a neighbouring machine would cross.
    pub(crate) fn begin(
        table: &str,
        addresses: Vec<IpNet>,
        bridges: &[String],
        answers: Vec<String>,
    ) -> Result<Self, Problem> {
        let mut links = netlink::links().failed_to("list the host's interfaces")?;
        links.retain(|link| link.is_up && link.name != "lo" && link.kind != "ifb");
        links.retain(|link| {
            !ports::is_server_port(link) && !ports::is_probe_port(link) && !ports::is_tunnel(link)
        });
        links.sort_by_key(|link| (link.kind == "bridge", !bridges.contains(&link.name)));
        let open = |link: &Link| listen(&link.name, bridges.contains(&link.name));
        let (captures, errors): (Vec<_>, Vec<_>) = links
            .iter()
            .take(MAX_DEVICES)
            .map(open)
            .partition(Result::is_ok);
        if captures.is_empty() {
            let error = errors.into_iter().find_map(Result::err);
            return Err(error.map_or_else(
                || missing("the host has no network"),
                |error| failed(format!("cannot listen: {error}")),
            ));
        }
        nftables::run(&(removal_script(table) + &script(table, &addresses, &answers)))?;
        let captures = captures.into_iter().flatten().collect();
        let answers = Answers::new(addresses, answers);
        Ok(Self {
            captures,
            answers,
            began: Instant::now(),
        })
    }

    /// Answers the frames that have arrived, without blocking.
    pub(crate) fn answer_pending(&mut self) {
        for capture in &mut self.captures {
            let has_ethernet = capture.get_datalink() == Linktype::ETHERNET;
            for _ in 0..MAX_FRAMES {
                let Ok(frame) = capture.next_packet() else {
                    break;
                };
                if let Some(reply) = self
                    .answers
                    .reply(&frame, has_ethernet, self.began.elapsed())
                {
                    // If the reply is lost, the client sends its segment again.
                    let _ = capture.sendpacket(reply);
                }
            }
        }
    }
}

pub(crate) fn own_addresses() -> Result<Vec<IpAddr>, Problem> {
    let addresses = netlink::addresses().failed_to("list the host's addresses")?;
    Ok(addresses
        .into_iter()
        .map(|prefix| prefix.net.addr())
        .filter(|address| !address.is_loopback())
        .collect())
}

/// Removes the rules of an ACME order.
pub(crate) fn remove_rules(table: &str) -> Result<(), Problem> {
    nftables::run(&removal_script(table))
}

fn listen(device: &str, is_promiscuous: bool) -> Result<Capture<Active>, pcap::Error> {
    let builder = Capture::from_device(device)?
        .immediate_mode(true)
        .promisc(is_promiscuous);
    let mut capture = builder
        .snaplen(FRAME_BYTES)
        .buffer_size(BUFFER_BYTES)
        .open()?
        .setnonblock()?;
    capture
        .direction(Direction::In)
        .and_then(|()| capture.filter("tcp dst port 80", true))
        .map(|()| capture)
}

fn removal_script(table: &str) -> String {
    ["bridge", "inet"]
        .map(|family| format!("add table {family} {table}\ndelete table {family} {table}\n"))
        .concat()
}

/// Builds the rules that keep a challenge request from reaching any web server, and hide that port
/// 80 is closed.
fn script(table: &str, addresses: &[IpNet], answers: &[String]) -> String {
    let mut requests = String::new();
    for token in answers
        .iter()
        .filter_map(|answer| answer.split('.').next())
        .filter(|answer| !answer.is_empty())
    {
        let start =
            data_encoding::HEXLOWER.encode(&Vec::from_iter(token.bytes().take(COMPARED_BYTES)));
        requests.extend(HEADER_WORDS.map(|words| {
            let offset = 32 * words + 8 * REQUEST_PREFIX.len();
            let bits = 4 * start.len();
            format!("tcp doff {words} @th,{offset},{bits} 0x{start} drop\n")
        }));
    }
    let sets = [4, 6].map(|version| {
        let networks = IpNet::aggregate(&addresses.to_vec()).into_iter().filter(|network| network.addr().is_ipv4() == (version == 4));
        let networks = Vec::from_iter(networks.map(|network| network.to_string())).join(", ");
        let elements = if networks.is_empty() { networks } else { format!("elements = {{ {networks} }};") };
        let seconds = Responder::RULES_TIMEOUT.as_secs();
        format!("set at{version} {{ type ipv{version}_addr; flags interval, timeout; timeout {seconds}s; {elements} }}\n")
    });
    let table_of = |(family, request_hook, refusal_hook)| {
        let words = [
            ("$FAMILY", family),
            ("$TABLE", table),
            ("$SETS", &sets.concat()),
            ("$TOKENS", &requests),
        ];
        let words = words
            .into_iter()
            .chain([("$REQUESTS", request_hook), ("$REFUSALS", refusal_hook)]);
        words.fold(
            include_str!("challenges/rules.nft").to_owned(),
            |text, (word, value)| text.replace(word, value),
        )
    };
    [
        ("bridge", "forward", "prerouting"),
        ("inet", "prerouting", "postrouting"),
    ]
    .map(table_of)
    .concat()
}
