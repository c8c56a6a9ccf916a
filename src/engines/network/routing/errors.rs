//! Writes the rules that pass a forward's ICMP errors, without connection tracking.
//!
//! An error quotes the packet that has caused it, and nftables rewrites that quotation only as raw
//! bytes, with no regard for the checksum. So each rule puts the difference into the unused field
//! of the ICMP header, and the sum stays right.

use std::collections::BTreeMap;
use std::net::IpAddr;

use engine_protocol::ForwardedServer;
use log_format::event::{Forward, PortRange, Protocol};

/// The bits of an IPv4 address, and a port.
type QuotedEnd = (u32, u16);

/// The address and the ports at one end of a forward.
type ForwardEnd = (IpAddr, PortRange);

/// Matches an ICMP "destination unreachable" or "time exceeded" whose unused field is free, and
/// whose quoted packet has its ports right behind an IP header without options. The two types, 3
/// and 11, differ in one bit.
pub(super) const IS_ERROR: &str = "ip protocol icmp ip frag-off & 0x3fff == 0 @th,0,8 & 0xf7 == 3 \
                                   @th,32,16 0 @th,64,8 0x45 @th,112,16 & 0x1fff == 0";
const UNUSED_FIELD: &str = "@th,32,16";
const QUOTED_PROTOCOL: &str = "@th,136,8";

/// The sender of an ICMP error.
#[derive(Clone, Copy)]
pub(super) enum Sender {
    /// A router or a phone: it quotes a packet from the server.
    Outside,
    /// The server: it quotes a packet that was sent to it.
    Server,
}

impl Sender {
    /// The positions of the server's address and port in the quoted packet.
    const fn fields(self) -> (&'static str, &'static str) {
        match self {
            Self::Outside => ("@th,160,32", "@th,224,16"),
            Self::Server => ("@th,192,32", "@th,240,16"),
        }
    }

    fn quotation_match(self, protocol: Protocol, end: ForwardEnd) -> String {
        let (address, ports) = end;
        let (address_field, port_field) = self.fields();
        let protocol_number = if protocol == Protocol::Tcp { 6 } else { 17 };
        format!(
            "{QUOTED_PROTOCOL} {protocol_number} {address_field} {:#x} {port_field} {ports}",
            ipv4_bits(address)
        )
    }

    /// The rule, without its verdict, that rewrites one end of a forward to the other in the quoted
    /// packet.
    fn rewrite_rule(self, forward: &Forward, from: ForwardEnd, to: ForwardEnd) -> String {
        let (address_field, port_field) = self.fields();
        let port = if from.1 == to.1 {
            String::new()
        } else {
            format!("{port_field} set {}", to.1.first)
        };
        let difference = checksum_difference(
            (ipv4_bits(from.0), from.1.first),
            (ipv4_bits(to.0), to.1.first),
        );
        format!(
            "{} {address_field} set {:#x} {port} {UNUSED_FIELD} set {difference}",
            self.quotation_match(forward.protocol, from),
            ipv4_bits(to.0)
        )
    }
}

const fn ipv4_bits(address: IpAddr) -> u32 {
    if let IpAddr::V4(address) = address {
        address.to_bits()
    } else {
        0
    }
}

/// What must be added to an Internet checksum's sum when an address and a port change (RFC 1624).
fn checksum_difference(from: QuotedEnd, to: QuotedEnd) -> u64 {
    const MODULUS: u64 = 0xffff;
    let sum = |(address, port): (u32, u16)| (u64::from(address) + u64::from(port)) % MODULUS;
    (sum(from) + MODULUS - sum(to)) % MODULUS
}

/// A chain for each outside address, which passes its ICMP errors on to the servers. `taken_ports`
/// has the host's own ports.
pub(super) fn inbound_chains(
    held_servers: &[&ForwardedServer],
    taken_ports: &[(Protocol, u16)],
    chain_name: impl Fn(IpAddr) -> String,
) -> String {
    let mut chains = BTreeMap::<_, String>::new();
    for ForwardedServer {
        address,
        outside,
        is_at_host,
        ..
    } in held_servers
    {
        let rules = chains.entry(outside.address).or_insert_with(|| {
            let accept_rule = |(protocol, port): &(Protocol, u16)| {
                Sender::Outside
                    .quotation_match(*protocol, (outside.address, PortRange::single(*port)))
                    + " accept\n"
            };
            if *is_at_host {
                taken_ports.iter().map(accept_rule).collect()
            } else {
                String::new()
            }
        });
        rules.extend(outside.forwards.iter().map(|forward| {
            let rule = Sender::Outside.rewrite_rule(
                forward,
                (outside.address, forward.ports),
                (*address, forward.to_ports()),
            );
            format!("{rule} ip daddr set {address} notrack accept\n")
        }));
    }
    chains
        .into_iter()
        .map(|(address, rules)| format!("chain {} {{\n{rules}}}\n", chain_name(address)))
        .collect()
}

/// The rules that give a server's errors its outside address.
pub(super) fn outbound_rules(
    ForwardedServer {
        address, outside, ..
    }: &ForwardedServer,
) -> String {
    let rule = |forward: &Forward| {
        let rule = Sender::Server.rewrite_rule(
            forward,
            (*address, forward.to_ports()),
            (outside.address, forward.ports),
        );
        format!(
            "{IS_ERROR} {rule} ip saddr set {} accept\n",
            outside.address
        )
    };
    outside.forwards.iter().map(rule).collect()
}

/// The rules that keep the errors about a server's own ports out of connection tracking.
pub(super) fn notrack_rules(
    ForwardedServer {
        address, outside, ..
    }: &ForwardedServer,
    sender: Sender,
) -> String {
    let rule = |forward: &Forward| {
        format!(
            "ip protocol icmp {} notrack accept\n",
            sender.quotation_match(forward.protocol, (*address, forward.to_ports()))
        )
    };
    outside.forwards.iter().map(rule).collect()
}
