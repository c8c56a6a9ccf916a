//! Limits, filters, quotas and pools on real hosts.

use std::sync::Barrier;
use std::thread;

use serde_json::json;
use traffic::namespaces::DemoNamespace::{self, Host1, Host2, Office};

use super::Lab;
use crate::cluster::Request;
use crate::support::wait_until;

const FLOATING: &str = "10.77.0.90";
const FOREIGN: &str = "10.77.0.91";

impl Lab {
    fn succeeds_inside(&self, name: &str, line: &str) -> bool {
        self.shell_line(name, line)
            .output()
            .unwrap()
            .status
            .success()
    }

    /// Whether the office answers a server that sends from this address.
    fn is_answered_as(&self, name: &str, address: &str) -> bool {
        let office = Office.ipv4().unwrap();
        // The announcement tells the office which of the servers has the floating address now.
        let line = format!(
            "ip address add {address}/32 dev eth0; arping -q -U -c 1 -I eth0 -s {address} {address}
             ping -c 3 -i 0.2 -W 1 -I {address} {office} >/dev/null && echo answered
             ip address del {address}/32 dev eth0"
        );
        self.shell_output(name, &line) == "answered"
    }

    /// Asserts that the server has a disk of 32 MiB, 64 processes, and a filter that allows the
    /// floating address.
    #[track_caller]
    fn assert_is_limited(&self, name: &str) {
        wait_until("the server runs", || {
            self.server(name)["state"] == "running"
        });
        let line =
            "dd if=/dev/zero of=/root/big bs=1M count=48 conv=fsync 2>/dev/null || echo disk; rm /root/big
                    sh -c 'for n in $(seq 80); do sleep 1 & done' >/dev/null 2>&1 || echo processes";
        assert_eq!(self.shell_output(name, line), "disk\nprocesses", "{name}");
        wait_until("the floating address works", || {
            self.succeeds_inside(name, "true & true & true & true & wait")
                && self.is_answered_as(name, FLOATING)
        });
        assert!(!self.is_answered_as(name, FOREIGN), "{name}");
    }
}

#[test]
fn limits_and_filter_hold_after_clone_move_takeover_restore_and_reboot() {
    let test = "limits_and_filter_hold_after_clone_move_takeover_restore_and_reboot";
    let Some(mut lab) = Lab::start(test) else {
        return;
    };
    lab.run("server add pbx --address 10.77.0.20 --memory 64M --grace 1");
    assert!(!lab.is_answered_as("pbx", FLOATING));
    let remedy = format!("palisade server set pbx --allow-address {FLOATING}");
    wait_until("the drop is shown", || {
        lab.run("server show pbx").contains(&remedy)
    });
    assert!(
        lab.attempt(Host1, "status")
            .1
            .contains("pbx: its anti-spoofing filter drops packets from the address")
    );
    lab.run(&format!(
        "server set pbx --disk 32M --processes 64 --allow-address {FLOATING}"
    ));
    lab.assert_is_limited("pbx");

    lab.run("server copy pbx");
    lab.run("server clone pbx clone --address 10.77.0.21");
    wait_until("the clone runs", || lab.succeeds_inside("clone", "true"));
    assert!(
        !lab.is_answered_as("clone", FLOATING),
        "only the provider shares an address"
    );
    lab.run(&format!("server set clone --allow-address {FLOATING}"));
    lab.assert_is_limited("clone");
    lab.run("server move clone --to host2");
    lab.assert_is_limited("clone");
    lab.run(&format!("server set clone --disallow-address {FLOATING}"));
    lab.run("backup dataset add vault --host host2 --keep-last 1");
    lab.run("backup job add nightly --dataset vault --every 24h --servers pbx");
    lab.run("backup job run nightly");
    lab.run("server takeover pbx --to host2");
    lab.assert_is_limited("pbx");
    lab.run("server remove pbx");
    lab.run("backup restore pbx");
    lab.assert_is_limited("pbx");

    lab.cluster.kill(Host2);
    assert!(lab.shut_down(Host2));
    lab.kill(Host2);
    lab.revive(Host2);
    wait_until("the server has started again", || {
        lab.succeeds_inside("pbx", "true")
    });
    lab.assert_is_limited("pbx");
}

#[test]
fn a_quota_is_exact_under_200_requests_at_once_at_three_hosts() {
    let Some(lab) = Lab::start("a_quota_is_exact_under_200_requests_at_once_at_three_hosts") else {
        return;
    };
    lab.run("customer add acme");
    lab.run("customer set acme --servers 7");
    let start = Barrier::new(200);
    let create = |number: usize| {
        let place = DemoNamespace::HOSTS[number % 3];
        let name = format!("s{number}");
        let body =
            json!({ "name": name, "partition": "acme", "memory_bytes": 16 << 20, "start": false });
        let request = Request {
            method: "POST",
            path: "/vps",
            key: &name,
            body: &body,
        };
        let mut results = (0, String::new());
        lab.cluster.network.handle(place).unwrap().enter().unwrap();
        start.wait();
        // A host that is busy or has no leader has done nothing, so the request is repeated.
        wait_until("the request is decided", || {
            let answer = lab.cluster.api(place).send(&request);
            results = answer
                .map(|answer| (answer.status, answer.body.to_string()))
                .unwrap_or_default();
            (200..500).contains(&results.0) && results.0 != 429
        });
        results
    };
    let results: Vec<_> = thread::scope(|scope| {
        let requests = Vec::from_iter((0..200).map(|number| scope.spawn(move || create(number))));
        requests
            .into_iter()
            .map(|request| request.join().unwrap())
            .collect()
    });
    let refused = results
        .iter()
        .filter(|(_, body)| body.contains("quota of acme for servers is 7"));
    assert_eq!(refused.count(), 193, "{results:?}");
    lab.wait_until_tasks_end();
    assert_eq!(lab.rows("server list").len(), 7);
    lab.assert_refused(
        "server add more --customer acme --memory 16M",
        3,
        "quota of acme for servers is 7",
    );
    let output = lab.run("customer show acme");
    assert!(
        output
            .lines()
            .any(|line| line.split_whitespace().eq(["servers", "7", "7"])),
        "{output}"
    );
}

#[test]
fn a_host_refuses_what_cannot_fit_and_its_pools_grow_and_go() {
    let Some(lab) = Lab::start("a_host_refuses_what_cannot_fit_and_its_pools_grow_and_go") else {
        return;
    };
    lab.without_default_copies("The second pool must be empty, so that it can be removed.");
    lab.assert_refused(
        "server add huge --memory 15T",
        3,
        "15 TiB of memory do not fit",
    );
    lab.run("server add pbx --memory 64M --grace 1");
    lab.assert_refused("server set pbx --disk 2G", 3, "less than a disk of 2 GiB");
    lab.run("storage grow btrfs --to 3G");
    lab.run("server set pbx --disk 2G");
    assert!(lab.run("capacity show").contains("64 MiB"));

    lab.assert_refused("storage remove btrfs", 3, "still has virtual servers");
    lab.run("storage remove btrfs --host host2");
    assert_eq!(lab.rows("storage list").len(), 1);
    lab.run_at(Host2, "storage init --loop 300M");
}
