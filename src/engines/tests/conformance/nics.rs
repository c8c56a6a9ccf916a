//! Several NICs and addresses, the limit for the processor, and how a running container gets them.

use std::fs;

use engine_protocol::{EngineRequest, HealthCheckResult, HealthProbe, NicConfig, RunConfig};
use log_format::event::{Cpus, ProblemCode, ServerOption, StoreKind};

use crate::health_checks::check_health;
use crate::host::{
    Host, epoch_token, image, mac, make, make_template, require_root, running, wait_until,
};
use crate::machines::empty_disk;

/// NIC 0 is on br9, NIC 1 on br8, and so on. The gateways end in 254 and fe.
fn definition_with(host: &Host, addresses: &[(u8, &str)], hundredths: Option<u32>) -> RunConfig {
    let config = |(number, address): &(u8, &str)| {
        let (network, _) = address.rsplit_once(['.', ':']).unwrap();
        let (gateway, length) = if address.contains(':') {
            (":fe", 64)
        } else {
            (".254", 24)
        };
        NicConfig {
            has_nat: false,
            vlan: None,
            bridge: Some(format!("br{}", 9 - number)),
            awaits_bridge: false,
            address: format!("{address}/{length}").parse().unwrap(),
            gateway: format!("{network}{gateway}").parse().unwrap(),
            mac: mac(1 + number),
            number: *number,
        }
    };
    let mut addresses = addresses.iter().map(config);
    let options = Vec::from_iter(hundredths.map(|hundredths| ServerOption::Cpus(Cpus(hundredths))));
    RunConfig {
        nic: addresses.next(),
        more_addresses: addresses.collect(),
        options,
        ..host.definition(1)
    }
}

/// The container's addresses and default routes, as it sees them.
fn addresses_and_routes(host: &Host) -> String {
    let script = "ip -o address | awk '/global/ {print $2, $4}' | sort; (ip route; ip -6 route) | awk '/^default/ {print $3}'";
    host.shell(1, script).trim().replace('\n', ", ")
}

/// The container's CPU quota, in microseconds for each 100 ms.
fn quota(host: &Host) -> Option<u32> {
    let files =
        r#"find . -path "*/lxc.payload.$0/cpu.max" -o -path "*/lxc.payload.$0/cpu.cfs_quota_us""#;
    let text = host.in_cgroups(1, &format!("cat $({files})"));
    text.split_whitespace()
        .next()
        .expect("a cgroup for the processor")
        .parse()
        .ok()
}

#[test]
fn a_container_gets_nics_addresses_and_a_limit_at_its_start_and_while_it_runs() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    let change = |addresses: &[(u8, &str)], cpus| {
        EngineRequest::Reconfigure(epoch_token(1), definition_with(&host, addresses, cpus))
    };
    host.refuses(change(&[], None), ProblemCode::Missing, "does not run");
    let first = [
        (0, "10.9.0.1"),
        (0, "10.9.0.2"),
        (0, "fd09::1"),
        (1, "10.8.0.1"),
    ];
    host.ok(EngineRequest::Start(
        epoch_token(1),
        definition_with(&host, &first, Some(150)),
    ));
    assert_eq!(
        addresses_and_routes(&host),
        "eth0 10.9.0.1/24, eth0 10.9.0.2/24, eth0 fd09::1/64, eth1 10.8.0.1/24, 10.9.0.254, fd09::fe"
    );
    for (_, address) in first.iter() {
        wait_until(address, || host.reaches(address));
    }
    assert_eq!(
        (quota(&host), host.running()),
        (Some(150_000), vec![running(1)])
    );

    host.run("ip link delete br8");
    assert!(
        host.running()[0].is_impaired,
        "the second card is watched too"
    );
    host.ok(EngineRequest::Start(
        epoch_token(1),
        definition_with(&host, &first, Some(150)),
    ));
    wait_until("it is plugged in again", || host.reaches("10.8.0.1"));

    host.shell(1, "ip address add 10.9.0.77/24 dev eth0");
    host.run(&format!(
        "ip neighbour replace 10.9.0.3 dev br9 lladdr {} nud stale",
        mac(99)
    ));
    let second = [(0, "10.9.0.2"), (0, "10.9.0.3"), (2, "fd07::1")];
    host.ok(change(&second, Some(50)));
    let changed = "eth0 10.9.0.2/24, eth0 10.9.0.3/24, eth2 fd07::1/64, 10.9.0.254, fd07::fe";
    assert_eq!(
        addresses_and_routes(&host),
        changed.replace("eth2", "eth0 10.9.0.77/24, eth2")
    );
    wait_until("the new address is announced", || {
        host.run("ip neighbour show 10.9.0.3")
            .contains(&mac(1).to_string())
    });
    wait_until("the new card answers", || host.reaches("fd07::1"));
    assert_eq!(
        (quota(&host), host.running()),
        (Some(50_000), vec![running(1)])
    );

    // LXC would bring back addresses that other servers may have by now.
    host.shell(
        1,
        "(while [ -e /proc/$$ ]; do :; done; reboot -f -n) <&- >&- 2>&- &",
    );
    wait_until("the reboot is noticed", || {
        host.running().iter().any(|server| server.is_impaired) && host.reaches("10.9.0.1")
    });
    host.ok(EngineRequest::Start(
        epoch_token(1),
        definition_with(&host, &second, Some(50)),
    ));
    assert_eq!(
        (
            addresses_and_routes(&host).as_str(),
            quota(&host),
            host.running()
        ),
        (changed, Some(50_000), vec![running(1)])
    );

    host.ok(change(&[], None));
    assert_eq!(
        (addresses_and_routes(&host).as_str(), quota(&host)),
        ("", None)
    );
    host.ok(change(&first, None));
    wait_until("a server without a card gets some", || {
        host.reaches("10.8.0.1")
    });
    // A busy kernel keeps a container's network for seconds after its end.
    let _lingering = fs::File::open(format!("/proc/{}/ns/net", host.init(1))).unwrap();
    host.stop(1, 0);
    assert!(
        !host.run("ip -oneline link").contains("veth"),
        "all ports go with it"
    );
}

#[test]
fn a_container_gets_its_address_although_a_neighbour_has_answered_for_it() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.ok(EngineRequest::Start(
        epoch_token(1),
        definition_with(&host, &[(0, "fd09::1")], None),
    ));
    wait_until("the server answers", || host.reaches("fd09::1"));
    host.run("ip address add fd09::1/128 dev br9 nodad");
    host.shell(
        1,
        "ip address del fd09::1/64 dev eth0; ip address add fd09::1/64 dev eth0",
    );
    let flags = || host.shell(1, "awk '/^fd09/ {print $5}' /proc/net/if_inet6");
    wait_until(
        "the address is there, and exempt from the test for duplicates",
        || flags().trim() == "82",
    );
    host.run("ip address delete fd09::1/128 dev br9");
    wait_until("the server answers again", || host.reaches("fd09::1"));
}

#[test]
fn a_nic_keeps_its_former_name_and_ifup_gives_it_its_present_address() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    let prepare = "mkdir -p etc/palisade etc/network/if-down.d etc/network/if-post-down.d etc/network/if-up.d var/run
        echo 'ens18 10.9.0.1' >etc/palisade/interfaces; echo 'iface ens18 inet manual' >etc/network/interfaces";
    host.run_in_volume(1, prepare);
    host.ok(EngineRequest::Start(
        epoch_token(1),
        definition_with(&host, &[(0, "10.9.0.1")], None),
    ));
    assert_eq!(
        (addresses_and_routes(&host).as_str(), host.running()),
        ("ens18 10.9.0.1/24, 10.9.0.254", vec![running(1)])
    );

    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        definition_with(&host, &[(0, "10.9.0.2"), (1, "10.8.0.1")], None),
    ));
    let restart =
        "ip address flush dev ens18; ip link set dev ens18 down; SHELL=/bin/sh ifup -f ens18
        ip -o -4 address show dev ens18 | awk '{print $4}'; ip route | awk '/^default/ {print $3}'";
    assert_eq!(host.shell(1, restart), "10.9.0.2/24\n10.9.0.254\n");
    assert_eq!(
        addresses_and_routes(&host),
        "ens18 10.9.0.2/24, eth1 10.8.0.1/24, 10.9.0.254"
    );
}

#[test]
fn an_address_that_the_guest_refuses_costs_it_no_nic() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.start(1);
    let first_nic = host.shell(
        1,
        "echo 1 >/proc/sys/net/ipv6/conf/default/disable_ipv6; ip -o link show eth0",
    );
    for _attempt in 0..2 {
        let config = definition_with(
            &host,
            &[(0, "10.9.0.1"), (0, "10.9.0.2"), (1, "fd08::1")],
            None,
        );
        host.refuses(
            EngineRequest::Reconfigure(epoch_token(1), config),
            ProblemCode::EngineFailed,
            "fd08::1/64",
        );
    }
    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        host.definition(1),
    ));
    assert_eq!(addresses_and_routes(&host), "eth0 10.9.0.1/24, 10.9.0.254");
    assert_eq!(
        (host.shell(1, "ip -o link | grep eth[0-9]@"), host.running()),
        (first_nic, vec![running(1)])
    );
}

#[test]
fn a_machine_gets_its_nics_and_processors_at_its_start() {
    require_root!();
    let host = Host::new(StoreKind::Qcow2);
    host.ok(make(
        epoch_token(1),
        image(&empty_disk(&host.scratch.0, "disk", &[])),
        None,
    ));
    host.ok(EngineRequest::Start(
        epoch_token(1),
        definition_with(&host, &[(0, "10.9.0.1"), (1, "10.8.0.1")], Some(200)),
    ));
    let line =
        fs::read_to_string(format!("/proc/{}/cmdline", host.process(1, "qemu.pid"))).unwrap();
    assert!(
        line.contains("-smp\x002\0") && line.contains(&mac(2).to_string()),
        "{line}"
    );
    assert_eq!(
        host.running(),
        [running(1)],
        "the first card's address is reported"
    );
    let has_port = |bridge| {
        !host
            .run(&format!("ip -oneline link show master {bridge}"))
            .is_empty()
    };
    host.run("ip link set br8 down");
    assert!(host.running()[0].is_impaired);
    host.ok(EngineRequest::Start(
        epoch_token(1),
        definition_with(&host, &[(0, "10.9.0.1"), (1, "10.8.0.1")], None),
    ));
    assert_eq!(
        (["br9", "br8"].map(has_port), host.running()),
        ([true; 2], vec![running(1)])
    );
    its_gateway_is_asked_for_in_its_name(&host);
    host.stop(1, 0);
    assert_eq!(["br9", "br8"].map(has_port), [false; 2]);
}

fn its_gateway_is_asked_for_in_its_name(host: &Host) {
    let nic = definition_with(host, &[(0, "10.9.0.1")], None).nic.unwrap();
    let reply = || check_health(host, &[(1, HealthProbe::Gateway(nic.clone()))])[0];
    wait_until("the gateway answers", || {
        reply() == HealthCheckResult::Answered
    });
    host.run("ip address delete 10.9.0.254/24 dev br9");
    wait_until("the gateway is silent", || {
        reply() == HealthCheckResult::Silent
    });
}
