//! Reaches a server through its port, without an address of the host on its network.
//!
//! ```text
//! a network namespace ─veth─> tc ─> the server's port ─> guest
//! with the sources       <─── tc <─┘ answers only; all else goes on to filter and bridge
//! ```
//! Requests and answers never cross the bridge, so no sensor sees them. The link takes no part in
//! ARP, so the guest answers only if it has its default route, and its true gateway is there. The
//! veth pair goes with the namespace, and the rules of `tc` go with the port.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::net::IpAddr;
use std::os::fd::OwnedFd;
use std::process::{Child, Stdio};

use engine_protocol::NicConfig;
use log_format::event::{Mac, Problem};

use super::route::{SOURCES_V4, SOURCES_V6};
use crate::context::CallContext;
use crate::network::netlink::Link;
use crate::network::wake::in_namespace;
use crate::network::{add_gateway_address, ip, run_batch};
use crate::problem::{IoContext, failed};
use crate::program;

/// The source MAC address of all frames from a link. Together with a source's IP address, it passes
/// a port's inbound rules.
pub(crate) const LINK_MAC: Mac = Mac([0x02, 0x70, 0x61, 0x6c, 0x00, 0x01]);
/// The first of eight source ports for requests that are sent from the gateway's address. The port
/// distinguishes their answers from what the guest sends to its real gateway.
const FIRST_GATEWAY_PORT: u16 = 1_000;
const GATEWAY_PORTS: u8 = 8;
/// The placeholder addresses of the guest as the namespace's next hop. They appear in no packet.
const NEXT_HOP_V4: &str = "192.0.0.127";
const NEXT_HOP_V6: &str = "fe80::7061";
/// Makes the namespace accept all frames, since the answers are addressed to the real gateway's MAC
/// address.
const TAKE_ALL_FRAMES: &str = "add table netdev ask; \
    add chain netdev ask answers { type filter hook ingress device ask priority 0; }; \
    add rule netdev ask answers meta pkttype set host";

/// Creates a link to the port of the NIC with this MAC address. The link exists while the returned
/// network namespace is open. With `gateway`, requests can also be sent from that address.
pub(crate) fn create(port: &str, mac: Mac, gateway: Option<IpAddr>) -> Result<OwnedFd, Problem> {
    let network = OwnedFd::from(new_namespace()?);
    // The name is new each time, since the kernel removes a former link only after a while.
    let link = format!("ask{:08x}", getrandom::u32().map_err(failed)?);
    in_namespace(&network, || configure_namespace(&link, mac, gateway))?;
    // Fails on a kernel without IPv6.
    let _ = fs::write(format!("/proc/sys/net/ipv6/conf/{link}/disable_ipv6"), "1");
    run_batch(
        "ip",
        &[format!("link set dev {link} alias \"{}\" up", alias(port))],
    )?;
    // An earlier link may have left its filters, and an earlier version the qdisc `ingress`. The
    // port's `clsact` must stay: its filters of priority 1 end the lease.
    let mut cleanup = vec![format!("qdisc delete dev {port} ingress")];
    for selector in [
        "ingress prio 2",
        "ingress prio 3",
        "egress prio 2",
        "egress prio 3",
    ] {
        cleanup.push(format!("filter delete dev {port} {selector}"));
    }
    // Fails on a new port, which has nothing to delete.
    let _ = run_batch("tc", &cleanup);
    run_batch("tc", &redirect_commands(&link, port, gateway))?;
    Ok(network)
}

/// Configures the calling thread's namespace to reach a server whose port is in that namespace and
/// on no bridge. The namespace acts as the gateway.
pub(crate) fn open_isolated(port: &str, nic: &NicConfig) -> Result<(), Problem> {
    let mut lines = source_lines(allow_ipv6());
    lines.push(format!("link set dev {port} up"));
    lines.push(format!("route replace {} dev {port}", nic.address.addr()));
    run_batch("ip", &lines)?;
    // The port may not have the address yet.
    let _ = ip(&format!("address flush dev {port} to {}", nic.gateway));
    add_gateway_address(port, nic)
}

/// The host's end of the link to a port. A former link may linger beside it.
pub(crate) fn find_for_port<'a>(links: &'a [Link], port: &Link) -> Option<&'a Link> {
    let alias = alias(&port.name);
    links
        .iter()
        .filter(|link| link.alias == alias)
        .max_by_key(|link| link.number)
}

/// The source port of a request that is sent from the gateway's address.
pub(crate) fn gateway_port(rotation: u8) -> u16 {
    FIRST_GATEWAY_PORT + u16::from(rotation % GATEWAY_PORTS)
}

fn alias(port: &str) -> String {
    format!("questions to {port}")
}

fn configure_namespace(link: &str, mac: Mac, gateway: Option<IpAddr>) -> Result<(), Problem> {
    // A closed connection must not keep one of the gateway's few ports.
    for (name, value) in [("tcp_max_tw_buckets", "0"), ("tcp_orphan_retries", "1")] {
        fs::write(format!("/proc/sys/net/ipv4/{name}"), value).failed_to("set up a network")?;
    }
    let has_ipv6 = allow_ipv6();
    let host_pid = std::process::id();
    let mut lines = source_lines(has_ipv6);
    lines.push(format!(
        "link add name ask address {LINK_MAC} type veth peer name {link} netns {host_pid}"
    ));
    lines.push("link set dev ask arp off up".to_owned());
    for next_hop in [NEXT_HOP_V4]
        .into_iter()
        .chain(has_ipv6.then_some(NEXT_HOP_V6))
    {
        lines.push(format!(
            "neighbour replace {next_hop} lladdr {mac} dev ask nud permanent"
        ));
    }
    lines.push(format!(
        "route add default via {NEXT_HOP_V4} dev ask onlink"
    ));
    if has_ipv6 {
        lines.push(format!("route add ::/0 via {NEXT_HOP_V6} dev ask"));
    }
    match gateway {
        Some(IpAddr::V4(gateway)) => lines.push(format!("address add {gateway} dev ask")),
        Some(IpAddr::V6(gateway)) => lines.push(format!("address add {gateway} dev ask nodad")),
        None => {}
    }
    run_batch("ip", &lines)?;
    program::run(
        program::command("nft").arg(TAKE_ALL_FRAMES),
        &CallContext::default(),
    )
    .map(drop)
}

/// Lets sockets of this namespace bind to the IPv6 source addresses. Returns whether the kernel has
/// IPv6.
fn allow_ipv6() -> bool {
    let settings = [("conf/all/disable_ipv6", "0"), ("ip_nonlocal_bind", "1")];
    settings
        .iter()
        .all(|(name, value)| fs::write(format!("/proc/sys/net/ipv6/{name}"), value).is_ok())
}

/// The commands of `ip` that make all sources addresses of the namespace.
fn source_lines(has_ipv6: bool) -> Vec<String> {
    let mut lines = vec![
        "link set dev lo up".to_owned(),
        format!("route replace local {SOURCES_V4} dev lo"),
    ];
    if has_ipv6 {
        lines.push(format!("route replace local {SOURCES_V6} dev lo"));
    }
    lines
}

/// The commands of `tc` that join a link with a port.
fn redirect_commands(link: &str, port: &str, gateway: Option<IpAddr>) -> Vec<String> {
    const V4: &str = "prio 2 protocol ip u32 match ip";
    const V6: &str = "prio 3 protocol ipv6 u32 match ip6";
    let mut requests = vec![
        format!("{V4} src {SOURCES_V4}"),
        format!("{V6} src {SOURCES_V6}"),
    ];
    let mut answers = vec![
        format!("{V4} dst {SOURCES_V4}"),
        format!("{V6} dst {SOURCES_V6}"),
    ];
    // UDP, TCP, and the ICMP that refuses either, each with the offset of our port.
    let own_port_match = format!("match u16 {FIRST_GATEWAY_PORT} 0xfff8 at");
    match gateway {
        Some(IpAddr::V4(gateway)) => {
            requests.push(format!("{V4} src {gateway}/32"));
            // Match only packets without IP options, and no fragment but the first.
            let plain = "match u8 5 0x0f at 0 match u16 0 0x1fff at 6";
            for (protocol, offset) in [
                ("17 0xff", 22),
                ("6 0xff", 22),
                ("1 0xff match u8 3 0xff at 20", 48),
            ] {
                answers.push(format!(
                    "{V4} dst {gateway}/32 {plain} match ip protocol {protocol} {own_port_match} {offset}"
                ));
            }
        }
        Some(IpAddr::V6(gateway)) => {
            requests.push(format!("{V6} src {gateway}/128"));
            for (protocol, offset) in [
                ("17 0xff", 42),
                ("6 0xff", 42),
                ("58 0xff match u8 1 0xff at 40", 88),
            ] {
                answers.push(format!(
                    "{V6} dst {gateway}/128 match ip6 protocol {protocol} {own_port_match} {offset}"
                ));
            }
        }
        None => {}
    }
    let mut lines = vec![
        format!("qdisc add dev {link} ingress"),
        format!("qdisc replace dev {port} clsact"),
    ];
    for request in requests {
        lines.push(format!(
            "filter add dev {link} ingress {request} action mirred egress redirect dev {port}"
        ));
        // A match ends the port's filters, so the counter of RTP streams misses the packet. Only
        // UDP may match, since `wake.sh` needs the gateway's neighbour advertisements.
        let family = if request.starts_with(V6) { "ip6" } else { "ip" };
        let is_udp = format!("match {family} protocol 17 0xff");
        lines.push(format!(
            "filter add dev {port} egress {request} {is_udp} flowid 1:1"
        ));
    }
    for answer in answers {
        lines.push(format!(
            "filter add dev {port} ingress {answer} action mirred egress redirect dev {link}"
        ));
    }
    lines
}

/// Creates an empty network namespace, which exists while the returned file is open.
pub(in crate::network) fn new_namespace() -> Result<File, Problem> {
    let mut command = program::command("unshare");
    command
        .args(["--net", "sh", "-c", "echo; read -r _"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    let mut holder = command.spawn().failed_to("start unshare")?;
    let open = |holder: &mut Child| {
        // The line proves that the process has left the host's network.
        BufReader::new(holder.stdout.take()?).lines().next()?.ok()?;
        File::open(format!("/proc/{}/ns/net", holder.id())).ok()
    };
    let network = open(&mut holder);
    // `wait` closes the process's input first, which ends it.
    let _ = holder.wait();
    network.ok_or_else(|| failed("cannot make a network namespace"))
}
