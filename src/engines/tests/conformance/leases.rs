//! The kernel unplugs a server at the end of its lease, whatever happens to the service.

use std::fs;
use std::net::UdpSocket;
use std::process::Command;
use std::time::Duration;

use engine_protocol::fencing::{
    FenceKey, FencedServer, Findings, GATEWAY_LEASE, Orders, ProbedNetwork, WatchMode,
    WatchedServer,
};
use engine_protocol::{
    AloneRequest, EngineRequest, EngineResponse, Exclusivity, LeaseGrant, NicConfig, Startable,
};
use log_format::event::{AddressFilter, ProblemCode, ServerOption, StoreKind};
use log_format::ids::{Epoch, HostId};
use rustix::process::Signal;
use rustix::time::{ClockId, clock_gettime};

use crate::host::{Host, epoch_token, mac, output_of, require_root, running, server, wait_until};
use crate::ports::{definition_with_filter_mode, in_guest, reboot, reconfigure};

pub(crate) const HOUR: Duration = Duration::from_secs(3_600);
pub(crate) const SOON: Duration = Duration::from_millis(500);
/// Records each boot, reboots at `SIGTERM`, and exits cleanly at `SIGUSR1`.
const GUEST_SCRIPT: &str = "trap 'busybox reboot -f -n' TERM; trap 'echo stopped >/last; exit' USR1
    echo >>/boots; while :; do sleep 999 & wait; done";
const ADDRESS: &str = "10.9.0.1";

fn since_boot() -> Duration {
    clock_gettime(ClockId::Boottime).try_into().unwrap()
}

pub(crate) fn wait_for_clock(end: Duration) {
    wait_until("the lease has ended", || since_boot() > end);
}

/// A grant that is made now.
fn grant(length: Duration, renewed: &[u8]) -> LeaseGrant {
    let now = since_boot();
    LeaseGrant {
        sequence: now.as_nanos().try_into().unwrap(),
        until_millis: (now + length).as_millis().try_into().unwrap(),
        renewed: renewed.iter().map(|number| (server(*number), 60)).collect(),
        ..LeaseGrant::default()
    }
}

#[track_caller]
fn send_grant(host: &Host, grant: LeaseGrant) {
    assert_eq!(
        host.ok(EngineRequest::LeaseFrom(grant)),
        EngineResponse::Leased { unplugs: true }
    );
}

/// Renews the leases of these servers, and returns when they end.
#[track_caller]
pub(crate) fn renew(host: &Host, length: Duration, servers: &[u8]) -> Duration {
    let grant = grant(length, servers);
    send_grant(host, grant.clone());
    Duration::from_millis(grant.until_millis)
}

fn revoke(host: &Host, number: u8) {
    send_grant(
        host,
        LeaseGrant {
            revoked: vec![server(number)],
            ..grant(HOUR, &[])
        },
    );
}

pub(crate) fn release(host: &Host, number: u8) {
    host.ok(EngineRequest::LeaseFrom(LeaseGrant {
        released: vec![server(number)],
        ..grant(HOUR, &[])
    }));
}

/// A lease for one server, whether the kernel or the watchdog will end it.
pub(crate) fn lease(length: Duration, number: u8, grace_seconds: u32) -> EngineRequest {
    EngineRequest::LeaseFrom(LeaseGrant {
        renewed: vec![(server(number), grace_seconds)],
        ..grant(length, &[])
    })
}

/// Removes the port script from a running container. While that container runs, the service cannot
/// promise to unplug servers, and stops them as on a kernel without the classifier.
pub(crate) fn leave_leases_to_the_watchdog(host: &mut Host, number: u8) {
    host.kill_service();
    let path = host
        .client
        .directory()
        .join(format!("servers/{}/config", server(number)));
    let config = fs::read_to_string(&path).unwrap();
    fs::write(path, config.replace("lxc.net.0.script.up", "# none")).unwrap();
    host.start_engine_service(&[]);
}

fn host_with(servers: &[u8]) -> Host {
    let host = Host::new(StoreKind::Btrfs);
    for number in servers.iter() {
        host.make_script(*number, GUEST_SCRIPT, "USR1");
    }
    host
}

/// Whether a broadcast passes from server 1 to the host, and from the host to that server. It needs
/// no ARP, so each direction is tested alone.
fn broadcast_passes(host: &Host, broadcast: &str) -> [bool; 2] {
    let bind = || UdpSocket::bind("0.0.0.0:0").unwrap();
    let outside = host.as_user(bind);
    // With the same port, each socket would receive its own broadcast.
    let differs =
        |inside: &UdpSocket| inside.local_addr().unwrap() != outside.local_addr().unwrap();
    let inside = in_guest(host, 1, || [bind(), bind()])
        .into_iter()
        .find(differs)
        .unwrap();
    let [host_port, guest_port] =
        [&outside, &inside].map(|socket| socket.local_addr().unwrap().port());
    for (socket, port) in [(&inside, host_port), (&outside, guest_port)] {
        socket.set_broadcast(true).unwrap();
        socket
            .set_read_timeout(Some(Duration::from_millis(100)))
            .unwrap();
        // Sending fails if the port drops the frame.
        let _ = socket.send_to(b"?", (broadcast, port));
    }
    [outside, inside].map(|socket| socket.recv(&mut [0]).is_ok())
}

#[track_caller]
fn assert_plugged(host: &Host) {
    wait_until("frames pass", || {
        broadcast_passes(host, "10.9.0.255") == [true; 2]
    });
}

#[track_caller]
fn assert_unplugged(host: &Host) {
    assert_eq!(broadcast_passes(host, "10.9.0.255"), [false; 2]);
}

fn port(host: &Host) -> String {
    host.process(1, "ports/0.port")
}

fn classifier_count(host: &Host) -> usize {
    let filters_on = |side: &str| host.run(&format!("tc filter show dev {} {side}", port(host)));
    ["ingress", "egress"]
        .into_iter()
        .filter(|side| filters_on(side).contains("palisade_lease"))
        .count()
}

#[test]
fn a_port_goes_dead_without_the_service_and_a_renewal_brings_the_same_guest_back() {
    require_root!();
    let mut host = host_with(&[1, 2]);
    let mut definition = definition_with_filter_mode(&host, 1, AddressFilter::On);
    definition.options.push(ServerOption::Bandwidth(100));
    host.ok(EngineRequest::Start(epoch_token(1), definition.clone()));
    host.start(2);
    assert_eq!(classifier_count(&host), 0);
    let init = host.init(1);
    renew(&host, HOUR, &[1, 2]);
    assert_plugged(&host);

    let end = renew(&host, SOON, &[1]);
    host.signal_service(Signal::STOP);
    wait_for_clock(end);
    assert_unplugged(&host);
    wait_until("a lease in no list is unchanged", || {
        host.reaches("10.9.0.2")
    });
    host.signal_service(Signal::CONT);
    assert_eq!(host.running(), [running(1), running(2)]);
    assert_eq!(host.shell(1, "cat /sys/class/net/eth0/carrier"), "1\n");
    host.refuses(
        EngineRequest::Start(epoch_token(1), definition),
        ProblemCode::Fenced,
        "lease",
    );

    let rules = format!(
        "table bridge seen {{ chain one {{
            type filter hook prerouting priority 0; arp saddr ip {ADDRESS} arp daddr ip {ADDRESS} counter;
        }}; }}"
    );
    output_of(host.command("nft").arg(rules));
    renew(&host, HOUR, &[1]);
    wait_until("it is announced", || {
        !host
            .run("nft list table bridge seen")
            .contains("packets 0 ")
    });
    assert_plugged(&host);

    let end = renew(&host, SOON, &[1]);
    host.kill_service();
    host.run("nft flush ruleset");
    wait_for_clock(end);
    assert_unplugged(&host);
    host.start_engine_service(&[]);
    renew(&host, HOUR, &[2]);
    assert_unplugged(&host);
    renew(&host, HOUR, &[1]);
    assert_plugged(&host);
    assert_eq!(
        (host.init(1), host.read(1, "boots")),
        (init, "\n".to_owned())
    );

    revoke(&host, 1);
    assert_unplugged(&host);
    assert!(host.stop(1, 120).unwrap().is_graceful);
}

#[test]
fn every_new_port_has_the_deadline_even_after_a_reboot_without_the_service() {
    require_root!();
    let mut host = host_with(&[1]);
    renew(&host, HOUR, &[1]);
    host.start(1);
    assert_plugged(&host);
    host.kill_service();
    reboot(&host);
    assert_plugged(&host);

    // The next service shortens the deadline that the script has set.
    host.start_engine_service(&[]);
    let end = renew(&host, SOON, &[1]);
    host.kill_service();
    wait_for_clock(end);
    assert_unplugged(&host);
    reboot(&host);
    assert_unplugged(&host);

    host.start_engine_service(&[]);
    let mut definition = host.definition(1);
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
    reconfigure(&host, 1, definition);
    assert_eq!(broadcast_passes(&host, "10.8.0.255"), [false; 2]);
    renew(&host, HOUR, &[1]);
    wait_until("the new card works", || {
        broadcast_passes(&host, "10.8.0.255") == [true; 2]
    });

    // A new service also removes the classifiers of an earlier one.
    revoke(&host, 1);
    host.start_engine_service(&[]);
    release(&host, 1);
    assert_plugged(&host);
    assert_eq!(classifier_count(&host), 0);
    reboot(&host);
    assert_eq!(classifier_count(&host), 0);
}

#[test]
fn a_late_request_gives_no_time_and_an_overtaken_or_absurd_one_changes_nothing() {
    require_root!();
    let mut host = host_with(&[1]);
    host.start(1);
    let overtaken = grant(HOUR, &[1]);
    let late = grant(SOON, &[1]);
    wait_for_clock(Duration::from_millis(late.until_millis));
    send_grant(&host, late.clone());
    assert_unplugged(&host);
    send_grant(&host, late);
    host.start_engine_service(&[]);
    let refused = [
        (
            LeaseGrant {
                renewed: Vec::new(),
                released: vec![server(1)],
                ..overtaken.clone()
            },
            ProblemCode::Fenced,
            "a later",
        ),
        (overtaken, ProblemCode::Fenced, "a later request"),
        (
            grant(26 * HOUR, &[1]),
            ProblemCode::Invalid,
            "more than 25 hours ahead",
        ),
        (
            LeaseGrant {
                until_millis: u64::MAX,
                ..grant(HOUR, &[1])
            },
            ProblemCode::Invalid,
            "25 hours",
        ),
        (
            LeaseGrant {
                sequence: u64::MAX,
                ..grant(HOUR, &[1])
            },
            ProblemCode::Invalid,
            "in the future",
        ),
        (
            LeaseGrant {
                renewed: vec![(server(1), 601)],
                ..grant(HOUR, &[])
            },
            ProblemCode::Invalid,
            "0 to 600",
        ),
    ];
    for (grant, code, expected) in refused {
        host.refuses(EngineRequest::LeaseFrom(grant), code, expected);
    }
    assert_unplugged(&host);

    release(&host, 1);
    assert_plugged(&host);
    // Revoking gives a server without a lease an expired one.
    revoke(&host, 1);
    assert_unplugged(&host);
}

#[test]
fn a_port_that_cannot_get_its_deadline_is_set_down_or_never_comes_up() {
    require_root!();
    let host = host_with(&[1, 2]);
    host.start(1);
    // Another program's filter has the classifier's priority.
    host.run(&format!("tc qdisc add dev {} clsact", port(&host)));
    host.run(&format!(
        "tc filter add dev {} egress prio 1 protocol ip u32 match u32 0 0",
        port(&host)
    ));
    renew(&host, HOUR, &[1, 2]);
    assert!(!host.reaches(ADDRESS) && host.running()[0].is_impaired);
    let start = |number| EngineRequest::Start(epoch_token(number), host.definition(number));
    host.refuses(
        start(1),
        ProblemCode::EngineFailed,
        "the deadline of its lease",
    );
    assert!(!host.reaches(ADDRESS));
    host.run(&format!(
        "tc filter delete dev {} egress prio 1",
        port(&host)
    ));
    assert_eq!(host.start(1), running(1));
    assert_plugged(&host);

    fs::write(host.client.directory().join("lease-ends.json"), "{").unwrap();
    host.refuses(start(2), ProblemCode::EngineFailed, "lease-ends.json");
}

#[test]
fn servers_of_earlier_versions_get_the_deadline_or_the_service_promises_none() {
    require_root!();
    let mut host = host_with(&[1, 2]);
    let first_folder = host
        .client
        .directory()
        .join(format!("servers/{}", server(1)));
    host.start(1);
    host.start(2);
    host.kill_service();
    // The first server has a script that knows no leases, and the qdisc of an earlier version's
    // health checks.
    let script = fs::read_to_string(first_folder.join("port-up")).unwrap();
    fs::write(
        first_folder.join("port-up"),
        script.split_once("[ -e lease ]").unwrap().0,
    )
    .unwrap();
    host.run(&format!("tc qdisc add dev {} ingress", port(&host)));
    host.start_engine_service(&[]);
    // The second server has no script at all.
    leave_leases_to_the_watchdog(&mut host, 2);

    let answer = host.ok(EngineRequest::LeaseFrom(grant(Duration::ZERO, &[2])));
    assert_eq!(answer, EngineResponse::Leased { unplugs: false });
    wait_until("the watchdog stops it", || host.running() == [running(1)]);
    revoke(&host, 1);
    assert_unplugged(&host);
    host.kill_service();
    reboot(&host);
    assert_unplugged(&host);
}

/// Gives the service a `systemctl` that reports this state of the system.
fn set_system_state(host: &Host, state: &str) {
    // Another process writes it: a fork by some other test could keep it open for writing.
    let write =
        r#"printf '#!/bin/sh\necho %s; exit 1\n' "$0" >bin/systemctl; chmod +x bin/systemctl"#;
    output_of(
        Command::new("sh")
            .args(["-c", write, state])
            .current_dir(&host.scratch.0),
    );
}

#[test]
fn only_a_machine_that_shuts_down_stops_its_servers_and_then_starts_none() {
    require_root!();
    let mut host = host_with(&[1, 2]);
    renew(&host, HOUR, &[1]);
    for number in [1, 2] {
        host.start(number);
        host.read(number, "boots");
    }
    set_system_state(&host, "degraded");
    assert_eq!(
        host.ok(EngineRequest::ShutDown),
        EngineResponse::ShutDown { has_stopped: false }
    );
    assert_eq!(host.running(), [running(1), running(2)]);
    assert_plugged(&host);

    set_system_state(&host, "stopping");
    let earlier = grant(HOUR, &[1]);
    for _ in 0..2 {
        assert_eq!(
            host.ok(EngineRequest::ShutDown),
            EngineResponse::ShutDown { has_stopped: true }
        );
        assert_eq!(host.running(), []);
        host.refuses(
            EngineRequest::LeaseFrom(earlier.clone()),
            ProblemCode::Fenced,
            "a later request",
        );
        host.start_engine_service(&[]);
        for start in [EngineRequest::Start, EngineRequest::TestBoot] {
            host.refuses(
                start(epoch_token(2), host.definition(2)),
                ProblemCode::Fenced,
                "shuts down",
            );
        }
    }

    set_system_state(&host, "running");
    host.start_engine_service(&[]);
    host.refuses(
        EngineRequest::Start(epoch_token(1), host.definition(1)),
        ProblemCode::Fenced,
        "lease",
    );
    host.start(2);
    assert_eq!(host.read(2, "last"), "stopped\n");
}

/// Sends the fence agent its orders, on a host whose own bridge stands in for the router. With
/// `claim`, the host claims server 1 in the following epoch.
fn send_agent_orders(host: &Host, claim: Option<u64>) -> Findings {
    let name = "lan".to_owned();
    let address = ADDRESS.parse().unwrap();
    let claim = claim.map(|epoch| WatchedServer {
        server: server(1),
        holder: HostId::new(2),
        epoch: Epoch::new(epoch),
        network: name.clone(),
        address,
        mac: mac(1),
        mode: WatchMode::Claim,
    });
    let gateway = "10.9.0.254".parse().unwrap();
    let guest = "10.9.0.1/24".parse().unwrap();
    let network = ProbedNetwork {
        name,
        bridge: "br9".to_owned(),
        vlan: None,
        gateway,
        guest,
        peers: vec![],
        is_unshared: false,
        is_unused: false,
    };
    let key = FenceKey([7; 16]);
    let watched = Vec::from_iter(claim);
    let orders = Orders {
        host: HostId::new(1),
        key,
        networks: vec![network],
        watched,
        sip_targets: vec![],
    };
    let EngineResponse::Findings(findings) = host.ok(EngineRequest::Watch(orders)) else {
        panic!("another answer")
    };
    findings
}

/// Broadcasts a claim for server 1, as an attacker without the key would.
fn forge_claim(host: &Host) {
    let script = "import socket, sys
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW); wire.bind(('br9', 0))
notice = b'PLSD' + bytes([3, 1, 0, 0]) + bytes(8) + bytes.fromhex(sys.argv[1]) + bytes([9]) + bytes(15)
wire.send(bytes.fromhex('ffffffffffff 020000000009 88b5') + notice)";
    output_of(
        host.command("python3")
            .args(["-c", script, &server(1).to_string()]),
    );
}

#[test]
fn the_gateway_keeps_a_server_on_without_the_service_and_only_a_signed_new_claim_ends_that() {
    require_root!();
    let mut host = host_with(&[1]);
    host.start(1);
    let path = |host: &Host| {
        send_agent_orders(host, None)
            .paths
            .pop()
            .map(|(_, path)| path)
    };
    wait_until("the gateway answers", || {
        path(&host).is_some_and(|path| path.gateway.is_some())
    });
    assert_eq!(
        path(&host).map(|path| (path.filter, path.is_gateway)),
        Some((None, true))
    );
    let confirmed_at = since_boot();
    let address = ADDRESS.parse().unwrap();
    let fenced = FencedServer {
        server: server(1),
        epoch: Epoch::new(1),
        network: "lan".to_owned(),
        address,
        confirmed_at,
    };
    send_grant(
        &host,
        LeaseGrant {
            fenced: vec![fenced],
            ..grant(SOON, &[1])
        },
    );
    host.kill_service();
    wait_for_clock(confirmed_at + 2 * GATEWAY_LEASE);
    forge_claim(&host);
    assert_eq!(broadcast_passes(&host, "10.9.0.255"), [true; 2]);

    host.start_engine_service(&[]);
    let is_fenced = |epoch| {
        send_agent_orders(&host, Some(epoch))
            .watch_statuses
            .iter()
            .any(|status| status.is_fenced)
    };
    wait_until("the claims of a cancelled takeover are over", || {
        is_fenced(0)
    });
    assert_eq!(broadcast_passes(&host, "10.9.0.255"), [true; 2]);
    wait_until("the claims have lasted", || is_fenced(1));
    assert_unplugged(&host);
    send_agent_orders(&host, None);
    assert_plugged(&host);

    output_of(host.command("nft").arg(
        "table bridge other { chain one { type filter hook forward priority 0; ether type ip drop; }; }",
    ));
    wait_until("the probe is dropped", || {
        path(&host).is_some_and(|path| path.filter.is_some())
    });
    engines::stop_servers(host.client.directory()).unwrap();
    wait_until("the probe port has gone with its agent", || {
        !host.run("ip link").contains("probe")
    });
}

#[test]
fn a_service_without_its_host_starts_only_what_no_other_host_could_have() {
    require_root!();
    let mut host = host_with(&[1, 2]);
    let entry = |(number, exclusivity)| Startable {
        epoch_token: epoch_token(number),
        definition: host.definition(number),
        exclusivity,
    };
    let changed = [(1, Exclusivity::Sole), (2, Exclusivity::Replicated)]
        .map(entry)
        .to_vec();
    host.ok(EngineRequest::Alone(AloneRequest::Prepare {
        changed,
        all: None,
        heard: vec![],
        settled: vec![],
    }));
    revoke(&host, 2);
    host.kill_service();
    host.start_engine_service(&[]);
    wait_until("it starts by itself", || !host.running().is_empty());
    assert_eq!(
        Vec::from_iter(host.running().iter().map(|running| running.server)),
        [server(1)]
    );
    host.ok(EngineRequest::Alone(AloneRequest::Run {
        with_copies: false,
        is_trial: false,
    }));
    wait_until("a person has started the other", || {
        host.reaches("10.9.0.2")
    });
}
