//! Which bridges are made and changed, and servers that have lost theirs.

use std::fs;

use engine_protocol::{EngineRequest, EngineResponse, NicConfig, RunConfig, Running};
use engines::{BridgeView, Interface, Uplink};
use log_format::event::{ProblemCode, StoreKind};

use crate::host::{
    Host, epoch_token, image, make, make_template, require_root, running, server, wait_until,
};
use crate::machines::empty_disk;

/// A bridge as earlier versions made it.
const UNMARKED_BRIDGE: &str = "address 02:00:00:00:00:77 up type bridge forward_delay 0";

fn ip(host: &Host, lines: &str) {
    for line in lines.split("; ") {
        host.run(&format!("ip {line}"));
    }
}

fn with_nic(host: &Host, number: u8, edit: impl FnOnce(&mut NicConfig)) -> RunConfig {
    let mut definition = host.definition(number);
    edit(definition.nic.as_mut().unwrap());
    definition
}

/// A start in the network 10.NETWORK.0.0/24.
fn start_in(host: &Host, number: u8, network: u8, bridge: &str) -> EngineRequest {
    let definition = with_nic(host, number, |nic| {
        nic.address = format!("10.{network}.0.{number}/24").parse().unwrap();
        nic.gateway = [10, network, 0, 254].into();
        nic.bridge = Some(bridge.to_owned());
    });
    EngineRequest::Start(epoch_token(number), definition)
}

fn start_awaiting_bridge(host: &Host, number: u8) -> EngineRequest {
    EngineRequest::Start(
        epoch_token(number),
        with_nic(host, number, |nic| nic.awaits_bridge = true),
    )
}

fn addresses(host: &Host, bridge: &str) -> Vec<String> {
    let listed = host.run(&format!("ip -4 -brief address show dev {bridge}"));
    listed
        .split_whitespace()
        .skip(2)
        .map(str::to_owned)
        .collect()
}

fn port_of(host: &Host, bridge: &str) -> String {
    let listed = host.run(&format!("ip -brief link show master {bridge}"));
    listed
        .split([' ', '@', '\n'])
        .find(|word| word.starts_with('v'))
        .unwrap()
        .to_owned()
}

/// A host with the volumes of this many servers.
fn host_with(kind: StoreKind, servers: u8) -> Host {
    let host = Host::new(kind);
    for number in 1..=servers {
        host.ok(match kind {
            StoreKind::Qcow2 | StoreKind::Rbd => make(
                epoch_token(number),
                image(&empty_disk(&host.scratch.0, "disk", &[])),
                None,
            ),
            StoreKind::Btrfs | StoreKind::Zfs => make_template(epoch_token(number), "busybox"),
        });
    }
    host
}

#[test]
fn a_bridge_is_not_made_if_it_is_awaited_or_its_range_is_reached() {
    require_root!();
    let host = host_with(StoreKind::Btrfs, 1);
    let start = || EngineRequest::Start(epoch_token(1), host.definition(1));
    host.refuses(
        start_awaiting_bridge(&host, 1),
        ProblemCode::Missing,
        "waits for the bridge 'br9'",
    );
    ip(
        &host,
        "link add lan up type veth peer name wire; link set wire up; address add 192.0.2.5/24 dev lan",
    );
    for (ip_command, expected_text) in [
        (
            "address add 10.9.0.7/32 dev lan",
            "the address 10.9.0.7/32 on lan",
        ),
        (
            "address add 10.9.1.7/16 dev lan",
            "the route to 10.9.0.0/16 on lan",
        ),
        (
            "route add 10.9.0.128/25 via 192.0.2.1 table 7",
            "the route to 10.9.0.128/25 on lan",
        ),
    ] {
        ip(&host, ip_command);
        host.refuses(start(), ProblemCode::Missing, expected_text);
        ip(&host, &ip_command.replace(" add ", " delete "));
    }
    assert_eq!(host.run("ip -brief link show type bridge"), "");

    // The administrator's bridge stays as it is.
    ip(&host, "link add br9 type bridge");
    host.refuses(start(), ProblemCode::Missing, "which is down");
    ip(&host, "link set br9 up");
    for request in [start_awaiting_bridge(&host, 1), start()] {
        assert_eq!(host.ok(request), EngineResponse::Started(running(1)));
        assert!(
            addresses(&host, "br9").is_empty() && !host.run("ip link show br9").contains("alias")
        );
        host.stop(1, 0);
    }

    ip(
        &host,
        "link delete br9; route add default via 192.0.2.1; route add 0.0.0.0/1 via 192.0.2.1",
    );
    ip(&host, "route add blackhole 10.0.0.0/8");
    host.ok(start());
    assert_eq!(addresses(&host, "br9"), ["10.9.0.254/24"]);
}

#[test]
fn an_own_bridge_gets_the_gateway_of_a_network_that_is_added_again() {
    require_root!();
    let host = host_with(StoreKind::Btrfs, 2);
    ip(
        &host,
        &format!("link add br9 {UNMARKED_BRIDGE}; address add 10.9.0.254/24 dev br9"),
    );
    host.start(1);
    host.ok(start_in(&host, 2, 8, "br9"));
    wait_until("both networks work", || {
        host.reaches("10.9.0.1") && host.reaches("10.8.0.2")
    });

    // The same range on another bridge, which an earlier version made for a third range.
    host.stop(2, 0);
    ip(
        &host,
        &format!("link add pal-lan {UNMARKED_BRIDGE}; address add 10.7.0.254/24 dev pal-lan"),
    );
    host.ok(start_in(&host, 2, 8, "pal-lan"));
    assert_eq!(addresses(&host, "br9"), ["10.9.0.254/24"]);
    wait_until("the range leads to its new bridge", || {
        host.reaches("10.8.0.2")
    });

    // With a physical NIC the bridge leads to a real network, whose router has the gateway's
    // address.
    host.stop(2, 0);
    ip(
        &host,
        "link add lan master pal-lan type veth peer name wire; address flush dev pal-lan",
    );
    host.ok(start_in(&host, 2, 8, "pal-lan"));
    assert!(addresses(&host, "pal-lan").is_empty());
}

#[test]
fn the_hosts_user_sees_whose_bridge_it_is_and_whether_the_range_is_reached() {
    require_root!();
    let host = host_with(StoreKind::Btrfs, 1);
    let inspect = |bridge, range: &str, gateway: &str| {
        let inspect =
            || engines::inspect_bridge(bridge, range.parse().unwrap(), gateway.parse().unwrap());
        let BridgeView {
            interface,
            is_range_already_routed: is_range_reached,
            ..
        } = host.as_user(inspect).unwrap();
        (interface, is_range_reached)
    };
    assert_eq!(
        inspect("br9", "10.9.0.0/24", "10.9.0.254"),
        (Interface::Missing, false)
    );
    host.start(1);
    assert_eq!(
        inspect("br9", "10.9.0.0/16", "10.9.0.1"),
        (Interface::OwnBridge, false)
    );
    assert_eq!(
        inspect("lo", "10.9.0.0/24", "10.9.0.254"),
        (Interface::NotABridge, false)
    );

    ip(
        &host,
        &format!("link add old {UNMARKED_BRIDGE}; address add fd08::1/64 dev old nodad"),
    );
    assert_eq!(
        inspect("old", "fd08::/64", "fd08::1"),
        (Interface::OwnBridge, false)
    );
    assert_eq!(
        inspect("old", "fd08::/64", "fd08::2"),
        (Interface::OtherBridge, true)
    );
    ip(&host, "link add lan master old type veth peer name wire");
    assert_eq!(
        inspect("old", "fd08::/64", "fd08::1"),
        (Interface::OtherBridge, true)
    );
    // A bridge as Docker makes it.
    ip(
        &host,
        "link add docker0 address 02:42:00:00:00:01 up type bridge; address add 10.7.0.1/16 dev docker0",
    );
    assert_eq!(
        inspect("docker0", "10.7.0.0/16", "10.7.0.1"),
        (Interface::OtherBridge, true)
    );
}

#[test]
fn the_hosts_user_sees_whether_a_bridge_has_an_uplink() {
    require_root!();
    let host = host_with(StoreKind::Btrfs, 1);
    let after = |change: &str| {
        ip(&host, change);
        let inspect =
            || engines::inspect_bridge("up0", "10.6.0.0/24".parse().unwrap(), [10, 6, 0, 1].into());
        host.as_user(inspect).unwrap().uplink
    };
    assert_eq!(after("link add up0 up type bridge"), Some(Uplink::NoPort));
    assert_eq!(
        after("link add lan up master up0 type veth peer name wire"),
        Some(Uplink::Down)
    );
    assert_eq!(after("link set wire up"), Some(Uplink::Up));
    assert_eq!(after("link set wire down"), Some(Uplink::Down));
    assert_eq!(
        after("address add 10.6.0.1/24 dev up0"),
        Some(Uplink::Up),
        "the host is the gateway"
    );
    assert_eq!(after("link delete up0"), None);
}

#[test]
fn a_container_that_has_lost_its_bridge_is_plugged_in_again() {
    require_root!();
    lose_the_bridge(StoreKind::Btrfs);
}

#[test]
fn a_machine_that_has_lost_its_bridge_is_plugged_in_again() {
    require_root!();
    lose_the_bridge(StoreKind::Qcow2);
}

fn lose_the_bridge(kind: StoreKind) {
    let host = host_with(kind, 1);
    host.start(1);
    let port = port_of(&host, "br9");
    let impaired = [Running {
        is_impaired: true,
        ..running(1)
    }];
    let mends = |fault: &str| {
        ip(&host, &fault.replace("PORT", &port));
        assert_eq!(host.running(), impaired, "{fault}");
        assert_eq!(
            (host.start(1), host.running()),
            (running(1), vec![running(1)]),
            "{fault}"
        );
        assert_eq!(port_of(&host, "br9"), port);
        wait_until(fault, || {
            kind == StoreKind::Qcow2 || host.reaches("10.9.0.1")
        });
    };
    for fault in [
        "link set PORT nomaster",
        "link set PORT down",
        "link set br9 down",
        "link delete br9",
    ] {
        mends(fault);
    }
    mends("link add other up type bridge; link set PORT master other");
    // Imitate a server that an earlier version has started.
    fs::remove_file(
        host.client
            .directory()
            .join(format!("servers/{}/bridge", server(1))),
    )
    .unwrap();
    assert_eq!(host.running(), [running(1)]);
    mends("link delete br9");

    ip(&host, "link delete br9");
    host.refuses(
        start_awaiting_bridge(&host, 1),
        ProblemCode::Missing,
        "waits for the bridge",
    );
    ip(&host, "link add br9 up type bridge");
    assert_eq!(host.running(), impaired);
    assert_eq!(
        host.ok(start_awaiting_bridge(&host, 1)),
        EngineResponse::Started(running(1))
    );

    ip(&host, &format!("link delete {port}"));
    assert!(host.running()[0].is_impaired);
    host.refuses(
        start_awaiting_bridge(&host, 1),
        ProblemCode::EngineFailed,
        "has lost its network interface",
    );
}

#[test]
fn a_container_leaves_the_mtu_and_the_mac_address_of_its_bridge_alone() {
    require_root!();
    leave_the_bridge_alone(StoreKind::Btrfs);
}

#[test]
fn a_machine_leaves_the_mtu_and_the_mac_address_of_its_bridge_alone() {
    require_root!();
    leave_the_bridge_alone(StoreKind::Qcow2);
}

fn leave_the_bridge_alone(kind: StoreKind) {
    let host = host_with(kind, 1);
    let make_bridge = "link add br9 up type bridge; link set lan master br9 up";
    ip(
        &host,
        "link add lan address fc:ff:00:00:00:01 mtu 9000 type veth peer name wire",
    );
    let is_as_its_nic = || {
        let link_text = host.run("ip link show br9");
        assert!(
            link_text.contains("mtu 9000") && link_text.contains("ether fc:ff:00:00:00:01"),
            "{link_text}"
        );
    };
    for _started_then_plugged_in_again in 0..2 {
        ip(&host, make_bridge);
        host.ok(start_awaiting_bridge(&host, 1));
        is_as_its_nic();
        // Imitate the port of a machine that an earlier version has started.
        let port = port_of(&host, "br9");
        ip(
            &host,
            &format!("link delete br9; link set {port} address 02:00:00:00:00:01 mtu 1500"),
        );
    }
    ip(&host, make_bridge);
    host.ok(start_awaiting_bridge(&host, 1));
    host.stop(1, 0);
    is_as_its_nic();
}
