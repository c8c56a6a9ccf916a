//! Which frames a port passes, marks and reports in each mode of its filter.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::process::Command;

use data_encoding::HEXLOWER;
use engine_protocol::{EngineRequest, FORGED_MARK, RunConfig};
use log_format::event::{
    AddressFilter, AllowedAddress, AllowedAddresses, Filtered, Mac, ServerOption, StoreKind,
};

use crate::host::{Host, epoch_token, mac, make_template, output_of, require_root, wait_until};
use crate::ports::{definition_with_filter_mode, filtered, reconfigure};

/// Sends frames from one processor, so that they stay in order.
const SEND_SCRIPT: &str = "import os, socket, sys
os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
card = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
card.bind(('eth0', 0))
for frame in sys.argv[1:]: card.send(bytes.fromhex(frame))";
const OWN4: &str = "10.9.0.1";
const OWN6: &str = "fd09::1";
const LINK_LOCAL: &str = "fe80::ff:fe00:901";
const ICMPV6: u8 = 58;
const UDP: u8 = 17;

/// A frame without its destination.
type Frame = Vec<u8>;

fn frame(source: Mac, kind: u16, body: &[u8]) -> Frame {
    [&source.0[..], &kind.to_be_bytes(), body].concat()
}

fn v4(address: &str) -> [u8; 4] {
    address.parse::<Ipv4Addr>().unwrap().octets()
}

fn v6(address: &str) -> [u8; 16] {
    address.parse::<Ipv6Addr>().unwrap().octets()
}

fn ipv4(source: &str, fragment_offset: u8, datagram: &[u8]) -> Frame {
    let [high, low] = (20 + datagram.len() as u16).to_be_bytes();
    let header = [0x45, 0, high, low, 0, 0, 0, fragment_offset, 64, UDP, 0, 0];
    frame(
        mac(1),
        0x0800,
        &[&header[..], &v4(source), &v4("192.0.2.1"), datagram].concat(),
    )
}

fn ipv6(source: &str, next: u8, body: &[u8]) -> Frame {
    let header = [0x60, 0, 0, 0, 0, body.len() as u8, next, 255];
    frame(
        mac(1),
        0x86dd,
        &[&header[..], &v6(source), &v6("ff02::1"), body].concat(),
    )
}

fn udp(from: u16, to: u16, data: &[u8]) -> Vec<u8> {
    [
        &[from, to, 8 + data.len() as u16, 0]
            .map(u16::to_be_bytes)
            .concat()[..],
        data,
    ]
    .concat()
}

fn dhcp(from: u16, to: u16, operation: u8, client: Mac) -> Vec<u8> {
    udp(from, to, &[&[operation][..], &[0; 27], &client.0].concat())
}

fn arp(sender: Mac, address: &str) -> Frame {
    frame(
        mac(1),
        0x0806,
        &[
            &[0, 1, 8, 0, 6, 4, 0, 1][..],
            &sender.0,
            &v4(address),
            &[0; 10],
        ]
        .concat(),
    )
}

fn icmpv6(kind: u8) -> Vec<u8> {
    vec![kind, 0, 0, 0, 0, 0, 0, 0]
}

/// A neighbour solicitation or advertisement, with options that each hold six bytes.
fn discovery(kind: u8, target: &str, options: &[(u8, Mac)]) -> Vec<u8> {
    let options = options
        .iter()
        .flat_map(|(kind, mac)| [*kind, 1].into_iter().chain(mac.0));
    icmpv6(kind)
        .into_iter()
        .chain(v6(target))
        .chain(options)
        .collect()
}

/// A header of eight bytes before `body`: options that only pad, or a fragment at this offset.
fn with_extension_header(next: u8, offset: u8, body: &[u8]) -> Vec<u8> {
    [&[next, 0, 0, offset, 0, 0, 0, 0][..], body].concat()
}

/// Returns `frame` with another source MAC address.
fn from(source: Mac, frame: &[u8]) -> Frame {
    [&source.0[..], &frame[6..]].concat()
}

fn with_vlan_tag(frame: &[u8]) -> Frame {
    [&frame[..6], &[0x81, 0, 0, 0], &frame[6..]].concat()
}

fn honest_frames() -> Vec<(&'static str, Frame)> {
    let call = udp(10_000, 20_000, &[0; 12]);
    vec![
        ("a call", ipv4(OWN4, 0, &call)),
        ("a call in IPv6", ipv6(OWN6, UDP, &call)),
        (
            "a question for a name server",
            ipv4(OWN4, 0, &udp(10_000, 53, &[])),
        ),
        (
            "a later fragment that looks like DHCP",
            ipv4(OWN4, 1, &udp(67, 68, &[])),
        ),
        (
            "a later fragment that looks like a router's",
            ipv6(OWN6, 44, &with_extension_header(ICMPV6, 8, &icmpv6(134))),
        ),
        (
            "a first fragment",
            ipv6(OWN6, 44, &with_extension_header(UDP, 1, &call)),
        ),
        ("ARP", arp(mac(1), OWN4)),
        ("a probe of ARP", arp(mac(1), "0.0.0.0")),
        (
            "a client of DHCP",
            ipv4("0.0.0.0", 0, &dhcp(68, 67, 1, mac(1))),
        ),
        (
            "a client of DHCPv6",
            ipv6(LINK_LOCAL, UDP, &udp(546, 547, &[1])),
        ),
        (
            "a report of MLD",
            ipv6("::", 0, &with_extension_header(ICMPV6, 0, &icmpv6(143))),
        ),
        (
            "a test for a duplicate",
            ipv6("::", ICMPV6, &discovery(135, OWN6, &[(14, mac(77))])),
        ),
        (
            "a question for a neighbour",
            ipv6(OWN6, ICMPV6, &discovery(135, "fd09::2", &[(1, mac(1))])),
        ),
        (
            "an answer to a neighbour",
            ipv6(LINK_LOCAL, ICMPV6, &discovery(136, OWN6, &[(2, mac(1))])),
        ),
        (
            "a question for routers",
            ipv6(LINK_LOCAL, ICMPV6, &icmpv6(133)),
        ),
        (
            "an address derived from the MAC address",
            ipv6("fd09::ff:fe00:901", UDP, &call),
        ),
    ]
}

fn forged() -> Vec<(&'static str, Frame, Filtered)> {
    let call = udp(10_000, 20_000, &[0; 12]);
    let other = Filtered::OtherProtocol;
    let address = |text: &str| Filtered::Address(text.parse().unwrap());
    let foreign = |number| Filtered::Mac(mac(number));
    let answer =
        |target, options: &[(u8, Mac)]| ipv6(OWN6, ICMPV6, &discovery(136, target, options));
    let router = Filtered::RouterAdvertisement;
    let advertisement = icmpv6(134);
    vec![
        (
            "a foreign MAC address",
            from(mac(2), &ipv4(OWN4, 0, &call)),
            foreign(2),
        ),
        (
            "a foreign MAC address in IPv6",
            from(mac(2), &ipv6(OWN6, UDP, &call)),
            foreign(2),
        ),
        (
            "a foreign address",
            ipv4("203.0.113.12", 0, &call),
            address("203.0.113.12"),
        ),
        (
            "a foreign fragment",
            ipv4("203.0.113.12", 1, &call),
            address("203.0.113.12"),
        ),
        ("no address", ipv4("0.0.0.0", 0, &call), address("0.0.0.0")),
        (
            "a foreign IPv6 address",
            ipv6("fd09::2", UDP, &call),
            address("fd09::2"),
        ),
        (
            "the router's link-local address",
            ipv6("fe80::1", UDP, &call),
            address("fe80::1"),
        ),
        (
            "ARP for a neighbour",
            arp(mac(1), "10.9.0.2"),
            address("10.9.0.2"),
        ),
        (
            "ARP with a foreign MAC address",
            arp(mac(3), OWN4),
            foreign(3),
        ),
        (
            "an answer for a neighbour",
            answer("fd09::3", &[(2, mac(1))]),
            address("fd09::3"),
        ),
        (
            "an answer with a foreign MAC address",
            answer(OWN6, &[(2, mac(4))]),
            foreign(4),
        ),
        (
            "a second option",
            answer(OWN6, &[(2, mac(1)), (2, mac(1))]),
            other,
        ),
        (
            "a test of a foreign address",
            ipv6("::", ICMPV6, &discovery(135, "fd09::3", &[])),
            address("fd09::3"),
        ),
        (
            "discovery in a fragment",
            ipv6(
                OWN6,
                44,
                &with_extension_header(ICMPV6, 1, &discovery(136, OWN6, &[])),
            ),
            other,
        ),
        (
            "an answer of DHCP",
            ipv4(OWN4, 0, &dhcp(5_000, 68, 2, mac(1))),
            Filtered::DhcpAnswer,
        ),
        (
            "an answer to a relay",
            ipv4(OWN4, 0, &dhcp(67, 67, 2, mac(1))),
            Filtered::DhcpAnswer,
        ),
        (
            "a neighbour's lease",
            ipv4(OWN4, 0, &dhcp(68, 67, 1, mac(5))),
            foreign(5),
        ),
        (
            "an answer of DHCPv6",
            ipv6(LINK_LOCAL, UDP, &udp(547, 546, &[7])),
            Filtered::DhcpAnswer,
        ),
        (
            "a router advertisement",
            ipv6(LINK_LOCAL, ICMPV6, &advertisement),
            router,
        ),
        (
            "one behind options",
            ipv6(OWN6, 60, &with_extension_header(ICMPV6, 0, &advertisement)),
            router,
        ),
        (
            "one in a fragment",
            ipv6(OWN6, 44, &with_extension_header(ICMPV6, 1, &advertisement)),
            router,
        ),
        ("a redirect", ipv6(LINK_LOCAL, ICMPV6, &icmpv6(137)), router),
        ("a VLAN tag", with_vlan_tag(&ipv4(OWN4, 0, &call)), other),
        ("another protocol", frame(mac(1), 0x88cc, &[0; 46]), other),
    ]
}

/// The frames that could reach a port of the host unseen.
fn hidden_frames() -> Vec<(&'static str, Frame)> {
    vec![
        (
            "two VLAN tags",
            with_vlan_tag(&with_vlan_tag(&ipv4(OWN4, 0, &udp(10_000, 7_100, &[])))),
        ),
        (
            "a fragment that ends before its ports",
            ipv6(
                OWN6,
                44,
                &with_extension_header(60, 1, &with_extension_header(UDP, 0, &[])),
            ),
        ),
    ]
}

fn send(host: &Host, frames: impl Iterator<Item = (Mac, Frame)>) {
    let frames = frames.map(|(to, frame)| HEXLOWER.encode(&[&to.0[..], &frame].concat()));
    let mut python = Command::new("nsenter");
    output_of(
        python
            .args([
                "--net",
                "--target",
                &host.init(1),
                "python3",
                "-c",
                SEND_SCRIPT,
            ])
            .args(frames),
    );
}

/// Sends frames from the guest. Returns the names of those that reach the bridge: first the ones
/// without the mark, then the ones with it. A frame's destination encodes its index in the list.
fn arrivals(host: &Host, frames: &[(&'static str, Frame)]) -> [Vec<&'static str>; 2] {
    let destination = |index: usize| Mac([2, 0xee, 0, 0, 0, index as u8]);
    let listed = |set: &str| host.run(&format!("nft list set bridge seen {set}"));
    host.run("nft flush set bridge seen plain ; flush set bridge seen marked");
    let frames_with_sentinel = frames
        .iter()
        .map(|(_, frame)| frame.clone())
        .chain([arp(mac(1), OWN4)]);
    send(
        host,
        frames_with_sentinel
            .enumerate()
            .map(|(index, frame)| (destination(index), frame)),
    );
    wait_until("the last frame has come", || {
        listed("plain").contains(&destination(frames.len()).to_string())
    });
    ["plain", "marked"].map(listed).map(|listed| {
        let arrived = frames
            .iter()
            .enumerate()
            .filter(|(index, _)| listed.contains(&destination(*index).to_string()));
        arrived.map(|(_, (name, _))| *name).collect()
    })
}

fn watch_the_bridge(host: &Host) {
    let set = "{ type ether_addr; size 256; flags dynamic; }";
    let rules = format!(
        "table bridge seen {{ set plain {set}; set marked {set}; chain one {{
            type filter hook prerouting priority -400;
            meta mark 0 add @plain {{ ether daddr }}; meta mark {FORGED_MARK} add @marked {{ ether daddr }};
        }}; }}"
    );
    output_of(host.command("nft").arg(rules));
}

fn names(frames: &[(&'static str, Frame)]) -> Vec<&'static str> {
    frames.iter().map(|(name, _)| *name).collect()
}

#[test]
fn a_port_passes_only_the_frames_that_its_guest_may_send() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.ok(EngineRequest::Start(
        epoch_token(1),
        definition_with_filter_mode(&host, 1, AddressFilter::On),
    ));
    watch_the_bridge(&host);
    wait_until("both families work", || {
        host.reaches(OWN4) && host.reaches(OWN6)
    });
    assert_eq!(
        arrivals(&host, &honest_frames()),
        [names(&honest_frames()), Vec::new()]
    );
    assert_eq!(filtered(&host, 1), []);

    let forged_frames = Vec::from_iter(forged().into_iter().map(|(name, frame, _)| (name, frame)));
    let early = vec![(
        "from a guest that has no address yet",
        ipv6("::1", UDP, &udp(10_000, 5_060, &[])),
    )];
    let all_frames = [
        honest_frames(),
        forged_frames.clone(),
        hidden_frames(),
        early,
    ]
    .concat();
    let kinds = Vec::from_iter(BTreeSet::from_iter(
        forged().into_iter().map(|(.., kind)| kind),
    ));
    // A bridge learns from frames for this address without showing them to its first hook.
    send(
        &host,
        [(
            Mac([1, 0x80, 0xc2, 0, 0, 0x0e]),
            from(mac(2), &arp(mac(1), OWN4)),
        )]
        .into_iter(),
    );
    assert_eq!(
        arrivals(&host, &all_frames),
        [names(&honest_frames()), Vec::new()]
    );
    assert!(!host.run("bridge fdb show").contains(&mac(2).to_string()));
    assert_eq!(filtered(&host, 1), kinds);

    for (mode, reported) in [
        (AddressFilter::Observe, kinds),
        (AddressFilter::Off, Vec::new()),
    ] {
        reconfigure(&host, 1, definition_with_filter_mode(&host, 1, mode));
        assert_eq!(
            arrivals(&host, &all_frames),
            [names(&honest_frames()), names(&forged_frames)],
            "{mode}"
        );
        assert_eq!(filtered(&host, 1), reported, "{mode}");
    }
    allowed_addresses_pass_and_leave_the_report(&host, &forged_frames);
    a_flood_of_one_kind_hides_no_other(&host);
}

fn allowed_addresses_pass_and_leave_the_report(
    host: &Host,
    forged_frames: &[(&'static str, Frame)],
) {
    let range = |text: &str| AllowedAddress::Range(text.parse().unwrap());
    let allowed = vec![
        range("203.0.113.0/24"),
        range("fd09::2/127"),
        AllowedAddress::Mac(mac(4)),
    ];
    let mut definition: RunConfig = definition_with_filter_mode(host, 1, AddressFilter::On);
    definition
        .options
        .push(ServerOption::AllowedAddresses(AllowedAddresses(allowed)));
    reconfigure(host, 1, definition);
    let passed = [
        "a foreign address",
        "a foreign fragment",
        "a foreign IPv6 address",
        "an answer for a neighbour",
        "an answer with a foreign MAC address",
        "a test of a foreign address",
    ];
    assert_eq!(arrivals(host, forged_frames), [passed.to_vec(), Vec::new()]);
    let reported = filtered(host, 1);
    assert!(
        reported.contains(&Filtered::Mac(mac(3))) && !reported.contains(&Filtered::Mac(mac(4)))
    );
    assert!(!reported.contains(&Filtered::Address([203, 0, 113, 12].into())));
}

fn a_flood_of_one_kind_hides_no_other(host: &Host) {
    let flood =
        Vec::from_iter((100..200).map(|number| ("flood", from(mac(number), &arp(mac(1), OWN4)))));
    assert!(
        arrivals(host, &flood).concat().is_empty(),
        "a full set lets nothing pass"
    );
    let reported = filtered(host, 1);
    assert!(reported.len() == 16 && reported.is_sorted(), "{reported:?}");
    assert!(reported.contains(&Filtered::OtherProtocol), "{reported:?}");
}
