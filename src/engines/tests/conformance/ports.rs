//! A port keeps its filter, its VLAN and its bandwidth limit through its server's whole life cycle.

use std::fs;
use std::net::UdpSocket;
use std::os::fd::AsFd;

use engine_protocol::{EngineRequest, EngineResponse, Isolation, NicConfig, RunConfig, Running};
use log_format::event::{AddressFilter, Filtered, ProblemCode, ServerOption, StoreKind};

use crate::host::{
    Host, epoch_token, mac, make_template, output_of, require_root, running, server, wait_until,
};
use crate::preflight::requirements_request;

/// Claims a foreign address at once, notes that it has booted, and reboots at `SIGTERM`.
const FORGER: &str = "busybox ip address add 10.9.0.99/24 dev eth0
    busybox arping -q -U -c 1 -w 1 -I eth0 -s 10.9.0.99 10.9.0.99 &
    trap 'busybox reboot -f -n' TERM; echo >>/boots; while :; do sleep 999 & wait; done";
const FOREIGN: &str = "10.9.0.99";

/// Server 2 has the addresses 10.9.0.2 and fd09::2.
pub(crate) fn definition_with_filter_mode(
    host: &Host,
    number: u8,
    mode: AddressFilter,
) -> RunConfig {
    let plain = host.definition(number);
    let address = format!("fd09::{number}/64").parse().unwrap();
    let gateway = "fd09::fe".parse().unwrap();
    let more_addresses = vec![NicConfig {
        address,
        gateway,
        ..plain.nic.clone().unwrap()
    }];
    RunConfig {
        more_addresses,
        options: vec![ServerOption::AddressFilter(mode)],
        ..plain
    }
}

#[track_caller]
pub(crate) fn reconfigure(host: &Host, number: u8, definition: RunConfig) {
    host.ok(EngineRequest::Reconfigure(epoch_token(number), definition));
}

/// Sets an isolation, and returns the packets that a server's filter has caught.
pub(crate) fn isolate_and_read_filtered(
    host: &Host,
    isolation: &Isolation,
    number: u8,
) -> Vec<Filtered> {
    let EngineResponse::Filtered(reports) = host.ok(EngineRequest::Isolate(isolation.clone()))
    else {
        panic!("another answer")
    };
    reports
        .into_iter()
        .filter(|report| report.server == server(number))
        .flat_map(|report| report.packets)
        .collect()
}

pub(crate) fn filtered(host: &Host, number: u8) -> Vec<Filtered> {
    isolate_and_read_filtered(host, &Isolation::default(), number)
}

/// Runs `work` in a container's network namespace.
pub(crate) fn in_guest<T: Send>(host: &Host, number: u8, work: impl FnOnce() -> T + Send) -> T {
    let network = fs::File::open(format!("/proc/{}/ns/net", host.init(number))).unwrap();
    let inside = || {
        rustix::thread::move_into_link_name_space(network.as_fd(), None).unwrap();
        work()
    };
    std::thread::scope(|scope| scope.spawn(inside).join().unwrap())
}

/// Counts the claims of [`FOREIGN`] that reach a bridge.
fn count_claims(host: &Host) {
    let rules = format!(
        "table bridge seen {{ chain one {{
            type filter hook prerouting priority -400; arp saddr ip {FOREIGN} counter;
        }}; }}"
    );
    output_of(host.command("nft").arg(rules));
}

/// Waits until the filter has caught the claim that a guest makes as it boots, and checks that none
/// has passed.
#[track_caller]
fn assert_claim_dropped(host: &Host) {
    wait_until("the claim is noted", || {
        host.run("nft list ruleset netdev").contains(FOREIGN)
    });
    assert!(
        host.run("nft list table bridge seen")
            .contains("packets 0 ")
    );
}

pub(crate) fn reboot(host: &Host) {
    let boots = host.read(1, "boots");
    output_of(std::process::Command::new("busybox").args(["kill", &host.init(1)]));
    wait_until("it has booted again", || host.read(1, "boots") != boots);
}

/// The number of ports with a filter.
fn filter_count(host: &Host) -> usize {
    host.run("nft list chains netdev")
        .matches("hook ingress")
        .count()
}

#[test]
fn a_filter_stands_before_the_first_packet_and_holds_without_the_service() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.make_script(1, FORGER, "KILL");
    count_claims(&host);
    let mut definition = definition_with_filter_mode(&host, 1, AddressFilter::On);
    host.ok(EngineRequest::Start(epoch_token(1), definition.clone()));
    assert_claim_dropped(&host);

    host.kill_service();
    host.run("nft flush ruleset netdev");
    reboot(&host);
    assert_claim_dropped(&host);
    host.start_engine_service(&[]);
    assert_eq!(host.running(), [running(1)]);
    assert_eq!(
        filtered(&host, 1),
        [Filtered::Address(FOREIGN.parse().unwrap())]
    );

    host.run("nft flush ruleset");
    wait_until("the filter is back", || filter_count(&host) == 1);
    assert!(!host.reaches(FOREIGN));

    // The filter follows a new MAC address, which a reboot takes away for a moment.
    host.ok(EngineRequest::SetMac(epoch_token(1), mac(7)));
    for config in definition
        .nic
        .iter_mut()
        .chain(&mut definition.more_addresses)
    {
        config.mac = mac(7);
    }
    wait_until("the new MAC address works", || {
        host.reaches("10.9.0.1") && host.reaches("fd09::1")
    });
    assert_eq!(
        filtered(&host, 1),
        [Filtered::Address(FOREIGN.parse().unwrap())]
    );
    reboot(&host);
    assert_eq!(
        host.running(),
        [Running {
            is_impaired: true,
            ..running(1)
        }]
    );
    host.ok(EngineRequest::Start(epoch_token(1), definition.clone()));
    assert_eq!(
        host.running(),
        [Running {
            mac: Some(mac(7)),
            ..running(1)
        }]
    );
    wait_until("it works again", || host.reaches("10.9.0.1"));

    a_new_nic_gets_a_filter_and_a_hidden_one_loses_its_port(&host, definition);
    host.stop(1, 0);
    wait_until("the rules go with the ports", || {
        !host.run("nft list ruleset").contains("_sources4")
    });
}

fn a_new_nic_gets_a_filter_and_a_hidden_one_loses_its_port(host: &Host, mut definition: RunConfig) {
    let address = "10.8.0.1/24".parse().unwrap();
    let gateway = "10.8.0.254".parse().unwrap();
    let bridge = Some("br8".to_owned());
    let first = definition.nic.clone().unwrap();
    definition.more_addresses.push(NicConfig {
        address,
        gateway,
        bridge,
        mac: mac(8),
        number: 1,
        ..first
    });
    reconfigure(host, 1, definition.clone());
    host.shell(1, "busybox ip address add 10.8.0.99/24 dev eth1");
    wait_until("the new card works", || host.reaches("10.8.0.1"));
    assert!(!host.reaches("10.8.0.99"));

    let nest = "busybox unshare -n sleep 999 <&- >&- 2>&- &
        while [ $(busybox readlink /proc/$!/ns/net) = $(busybox readlink /proc/1/ns/net) ]; do :; done";
    host.shell(1, &format!("{nest}; busybox ip link set eth1 netns $!"));
    definition.more_addresses.pop();
    reconfigure(host, 1, definition);
    assert_eq!(host.run("ip -oneline link show master br8"), "");
    wait_until("one filter is left", || filter_count(host) == 1);
}

#[test]
fn only_an_observed_server_starts_without_nft_and_gets_its_filter_later() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.beside_service("mount --bind /dev/null $(PATH=$PATH:/usr/sbin command -v nft)");
    let with_filter = definition_with_filter_mode(&host, 1, AddressFilter::On);
    let needs_filter = requirements_request(&host, |needs| {
        (needs.definition, needs.point) = (with_filter.clone(), None)
    });
    for request in [
        EngineRequest::Start(epoch_token(1), with_filter.clone()),
        needs_filter,
    ] {
        host.refuses(request, ProblemCode::Missing, "apt-get install nftables");
    }
    assert_eq!((host.start(1), filter_count(&host)), (running(1), 0));
    host.shell(1, &format!("ip address add {FOREIGN}/24 dev eth0"));

    host.start_engine_service(&[]);
    wait_until("the new service has loaded the filter", || {
        filter_count(&host) == 1
    });
    wait_until("it is only observed", || host.reaches(FOREIGN));
    assert_eq!(
        filtered(&host, 1),
        [Filtered::Address(FOREIGN.parse().unwrap())]
    );
    reconfigure(&host, 1, with_filter);
    assert!(!host.reaches(FOREIGN));
}

#[test]
fn a_nic_is_held_to_its_bandwidth_in_both_directions() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    let limited = |mbps| {
        let mut definition = definition_with_filter_mode(&host, 1, AddressFilter::On);
        definition.options.push(ServerOption::Bandwidth(mbps));
        definition
    };
    let buckets = |rate: &str| {
        let links = host.run("ip -brief link show");
        let devices = links
            .lines()
            .filter_map(|line| line.split([' ', '@']).next());
        devices
            .filter(|name| {
                host.run(&format!("tc class show dev {name}"))
                    .contains(&format!("root rate {rate}"))
            })
            .count()
    };
    let queues = || {
        host.run("ip -oneline link show type ifb")
            .matches("palisade")
            .count()
    };
    host.ok(EngineRequest::Start(epoch_token(1), limited(50)));
    assert_eq!(buckets("50Mbit"), 2);
    reconfigure(&host, 1, limited(1));
    assert_eq!(buckets("1Mbit"), 2);
    host.shell(1, &format!("ip address add {FOREIGN}/24 dev eth0"));
    wait_until("packets pass the queues", || host.reaches("10.9.0.1"));
    assert!(!host.reaches(FOREIGN), "the filter comes before the queue");

    let bind = || UdpSocket::bind("0.0.0.0:4000").unwrap();
    let ends = [
        (in_guest(&host, 1, bind), "10.9.0.254:4000"),
        (host.as_user(bind), "10.9.0.1:4000"),
    ];
    let count = |class: &str, text: &str| {
        let qdiscs = host.run("tc -statistics qdisc show");
        qdiscs
            .split("qdisc ")
            .filter(|queue| queue.contains(&format!("parent {class} ")) && queue.contains(text))
            .count()
    };
    wait_until("both queues of downloads overflow", || {
        for (socket, to) in &ends {
            for _ in 0..100 {
                let _ = socket.send_to(&[0; 1_400], to);
            }
        }
        count("1:3", "dropped 0,") == 0
    });
    // A packet of audio arrives although that queue is full.
    for ((from, to), (receiver, _)) in ends.iter().zip(ends.iter().rev()) {
        for _ in 0..100 {
            let _ = from.send_to(&[0; 1_400], to);
        }
        from.send_to(&[0; 172], to).unwrap();
        receiver
            .set_read_timeout(Some(std::time::Duration::from_secs(60)))
            .unwrap();
        while receiver.recv(&mut [0; 1_400]).unwrap() != 172 {}
    }
    assert_eq!((count("1:3", "bfifo"), count("1:2", "dropped 0,")), (2, 2));
    drop(ends);

    reconfigure(&host, 1, limited(0));
    assert_eq!((buckets(""), queues()), (0, 0));
    wait_until("packets pass without a queue", || host.reaches("10.9.0.1"));
    reconfigure(&host, 1, limited(1));
    host.stop(1, 0);
    wait_until("the queue goes with the port", || queues() == 0);
}

fn in_vlan(host: &Host, number: u8, vlan: Option<u16>) -> RunConfig {
    let mut definition = host.definition(number);
    definition.nic = definition.nic.map(|nic| NicConfig {
        vlan,
        awaits_bridge: true,
        ..nic
    });
    definition
}

#[test]
fn a_vlan_is_refused_on_a_bridge_that_would_not_keep_it_apart() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.run("ip link add br9 up type bridge");
    let start = |vlan| EngineRequest::Start(epoch_token(1), in_vlan(&host, 1, Some(vlan)));
    let needs_vlan = requirements_request(&host, |needs| {
        (needs.definition, needs.point) = (in_vlan(&host, 1, Some(20)), None)
    });
    for request in [start(20), needs_vlan] {
        host.refuses(
            request,
            ProblemCode::Missing,
            "`ip link set br9 type bridge vlan_filtering 1`",
        );
    }
    host.refuses(start(4_095), ProblemCode::Invalid, "'4095' is not a VLAN");
}

#[test]
#[ignore = "needs 802.1Q"]
fn a_port_is_an_untagged_member_of_its_vlan_alone() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.run("ip link add br9 up type bridge vlan_filtering 1 vlan_default_pvid 7");
    for (number, vlan) in [(1, Some(20)), (2, Some(20)), (3, None)] {
        host.ok(make_template(epoch_token(number), "busybox"));
        host.ok(EngineRequest::Start(
            epoch_token(number),
            in_vlan(&host, number, vlan),
        ));
    }
    let reaches = |to: u8| {
        host.shell(
            1,
            &format!("ping -c 1 -W 1 10.9.0.{to} >/dev/null; echo $?"),
        ) == "0\n"
    };
    let port = || {
        let file = host
            .client
            .directory()
            .join(format!("servers/{}/ports/0.port", server(1)));
        fs::read_to_string(file).unwrap().trim().to_owned()
    };
    let is_only_in = |vlan: u16, neighbour: u8, stranger: u8| {
        let vlans = host.run(&format!("bridge -json vlan show dev {}", port()));
        let expected = serde_json::json!([{"vlan": vlan, "flags": ["PVID", "Egress Untagged"]}]);
        assert_eq!(
            serde_json::from_str::<serde_json::Value>(&vlans).unwrap()[0]["vlans"],
            expected
        );
        wait_until("the VLAN carries packets", || reaches(neighbour));
        assert!(!reaches(stranger));
    };
    is_only_in(20, 2, 3);

    let before = port();
    host.shell(
        1,
        "(while [ -e /proc/$$ ]; do :; done; reboot -f -n) <&- >&- 2>&- &",
    );
    wait_until("it has rebooted", || {
        ![before.as_str(), ""].contains(&port().as_str())
    });
    wait_until("its card is back", || host.running().contains(&running(1)));
    is_only_in(20, 2, 3);

    host.run(&format!("ip link set {} nomaster", port()));
    host.ok(EngineRequest::Start(
        epoch_token(1),
        in_vlan(&host, 1, Some(20)),
    ));
    is_only_in(20, 2, 3);
    reconfigure(&host, 1, in_vlan(&host, 1, None));
    is_only_in(7, 3, 2);
}
