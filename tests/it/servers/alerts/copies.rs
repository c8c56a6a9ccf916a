//! Copies that fail, are slow or late, or are missing.

use std::fs;

use traffic::namespaces::DemoNamespace::{Host1, Host2};

use super::AlertFixture;
use crate::support::wait_for;

/// Writes incompressible data.
fn write_noise(site: &AlertFixture, name: &str, mib: u32) {
    site.lab.shell_output(
        name,
        &format!("dd if=/dev/urandom of=/noise bs=1M count={mib} 2>/dev/null; sync"),
    );
}

fn limit_link(site: &AlertFixture, rate: &str) {
    site.shell(
        Host1,
        &format!("tc qdisc replace dev eth0 root tbf rate {rate} burst 32k latency 50ms"),
    );
}

#[test]
fn copies_that_fail_or_are_missing_are_told_of() {
    let Some(site) = AlertFixture::with_pools("copies_that_fail_or_are_missing_are_told_of", "1G")
    else {
        return;
    };
    site.lab.without_default_copies(
        "The alerts are about a job with a fixed target, and a server that it leaves out.",
    );
    site.run("server add pbx1 --template registrar --grace 1 --address 10.77.0.20");
    site.lab.register_at("10.77.0.20");
    site.run("backup dataset add vault --keep-last 1 --check");
    site.run("backup job add nightly --dataset vault --servers pbx1");
    site.run("backup job run nightly");
    let program = site.lab.file("pbx1", "etc/services.d/registrar");
    let good = fs::read(&program).unwrap();
    fs::write(&program, "#!/bin/sh\n").unwrap();
    site.lab.attempt(Host1, "backup job run nightly");
    site.wait_for_alerts(&[("check-failed", "pbx1")]);
    fs::write(&program, good).unwrap();
    site.run("backup job run nightly");
    site.wait_for_alerts_to_end(&[("check-failed", "pbx1")]);

    site.run("server add pbx2 --host host2 --grace 1");
    site.run("replication add offsite --to host1 --every 24h --servers pbx2 --no-measure");
    site.run("replication run offsite");
    // The server moves to the job's target, and the only other host accepts no copy.
    site.run("host drain host2 --deadline 1s");
    let missing = [("no-copy", "pbx2"), ("job-empty", "offsite")];
    site.wait_for_alerts(&missing);
    site.run("host undrain host2 --deadline 1s");
    site.wait_for_alerts_to_end(&missing);
}

#[test]
#[ignore = "waits seven minutes until a copy is late"]
fn copies_that_find_no_room_or_a_slow_link_are_told_of() {
    let Some(site) = AlertFixture::with_pools("copies_that_find_no_room_or_a_slow_link", "1G")
    else {
        return;
    };
    site.lab
        .without_default_copies("The alerts are about a job whose cycle the test changes.");
    site.run("server add pbx1 --grace 1");
    site.run("replication add offsite --to host2 --every 24h --servers pbx1 --no-measure");
    site.run("replication run offsite");

    site.fill_pool(Host2);
    write_noise(&site, "pbx1", 40);
    site.lab.attempt(Host1, "replication run offsite");
    site.wait_for_alerts(&[("run-failed", "offsite")]);
    site.empty_pool(Host2);
    limit_link(&site, "15mbit");
    site.run("replication run offsite");
    site.wait_for_alerts_to_end(&[("run-failed", "offsite")]);
    site.wait_for_alerts(&[("slow-link", "offsite")]);

    write_noise(&site, "pbx1", 200);
    limit_link(&site, "2mbit");
    site.run("replication set offsite --every 1m");
    let late = [
        ("late-copy", "pbx1"),
        ("cycle-too-short", "offsite"),
        ("slow-link", "offsite"),
    ];
    wait_for(10, "the copy is late", || {
        site.posted_alert(late[0], false).is_some()
    });
    site.wait_for_alerts(&late);
    site.shell(Host1, "tc qdisc delete dev eth0 root");
    site.wait_for_alerts_to_end(&late[..2]);
    write_noise(&site, "pbx1", 40);
    site.wait_for_alerts_to_end(&late[2..]);
}
