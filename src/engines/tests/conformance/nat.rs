//! NAT for the service's own bridges, with a second network namespace as the outside.

use std::fs;
use std::process::Stdio;

use engine_protocol::{EngineRequest, NicConfig, RunConfig};
use log_format::event::StoreKind;

use crate::host::{Host, PROGRAM, epoch_token, make_template, output_of, require_root, wait_until};

/// Whether the container reaches the outside by IPv4 and by IPv6. The outside has no route back.
const PINGS: &str =
    "for to in 192.0.2.2 2001:db8::2; do ping -c 1 -W 1 $to >/dev/null && echo $to; done; :";

fn with_nat(host: &Host, has_nat: bool) -> RunConfig {
    let mut definition = host.definition(1);
    let nic = NicConfig {
        has_nat,
        ..definition.nic.unwrap()
    };
    let address = "fd09::1/64".parse().unwrap();
    let gateway = "fd09::fe".parse().unwrap();
    definition.more_addresses = vec![NicConfig {
        address,
        gateway,
        ..nic.clone()
    }];
    RunConfig {
        nic: Some(nic),
        ..definition
    }
}

#[test]
fn a_network_with_nat_reaches_the_outside_until_nat_is_turned_off() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    // The namespace ends with this process, which ends when its input is closed.
    let mut outside = host
        .command("unshare")
        .args(["--net", "cat"])
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    let id = outside.id();
    wait_until("the outside exists", || {
        fs::read_to_string(format!("/proc/{id}/comm")).unwrap() == "cat\n"
    });
    host.run(&format!(
        "ip link add uplink type veth peer name uplink netns {id}"
    ));
    for (ip, end) in [
        ("ip".to_owned(), 1),
        (format!("nsenter --net --target {id} ip"), 2),
    ] {
        host.run(&format!("{ip} address add 192.0.2.{end}/24 dev uplink"));
        host.run(&format!(
            "{ip} address add 2001:db8::{end}/64 dev uplink nodad"
        ));
        host.run(&format!("{ip} link set uplink up"));
    }
    host.run("busybox sysctl -w net.ipv4.ip_forward=0 net.ipv6.conf.uplink.accept_ra=1");
    host.run("nft add table netdev palisade");
    let rules = |host: &Host| host.run("nft list ruleset").matches("masquerade").count();

    host.ok(make_template(epoch_token(1), "busybox"));
    host.ok(EngineRequest::Start(epoch_token(1), with_nat(&host, true)));
    wait_until("the outside answers", || {
        host.shell(1, PINGS) == "192.0.2.2\n2001:db8::2\n"
    });
    let settings = "/proc/sys/net/ipv6/conf";
    assert_eq!(
        host.run(&format!(
            "cat {settings}/uplink/accept_ra {settings}/br9/accept_ra"
        )),
        "2\n1\n"
    );
    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        with_nat(&host, false),
    ));
    assert_eq!(host.shell(1, PINGS), "");
    assert!(!host.run("nft list tables").contains("palisade_nat"));

    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        with_nat(&host, true),
    ));
    host.run("nft flush ruleset");
    // A new service makes the periodic check at once.
    host.start_engine_service(&[]);
    wait_until("the rules are back", || rules(&host) == 2);

    // With a port that is not a server's, the bridge is the administrator's.
    host.run("ip link set uplink master br9");
    host.ok(EngineRequest::Start(epoch_token(1), with_nat(&host, true)));
    assert_eq!(rules(&host), 0);
    host.run("ip link set uplink nomaster");
    host.ok(EngineRequest::Start(epoch_token(1), with_nat(&host, true)));
    assert_eq!(rules(&host), 2);

    let mut stop = host.command(PROGRAM);
    output_of(
        stop.args(["engines", "--stop-servers", "--directory"])
            .arg(host.client.directory()),
    );
    assert_eq!(host.run("nft list tables"), "");
    drop(outside.stdin.take());
    outside.wait().unwrap();
}
