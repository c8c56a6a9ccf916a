//! The system clock steps back an hour or forward a day while hosts run: blocks keep their
//! duration, and the log's times keep rising. libfaketime changes the clock of one host at a time.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and write files"
)]

use std::fs;
use std::path::{Path, PathBuf};

use log_format::disk::StdDisk;
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use log_format::verify::{self, LogView};
use serde_json::json;

use crate::cluster::membership::issue_token;
use crate::cluster::{Cluster, Request};
use crate::support::{Scratch, not_run, wait_until};

/// Debian's path of the libfaketime variant for programs with threads.
pub(crate) const FAKETIME: &str = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1";
/// Offsets of one host's clock, in this order; first the leader's, then a follower's.
const STEPS: [&str; 4] = ["-1h", "+1d", "-25h", "+0"];

#[test]
fn clock_steps_neither_shorten_nor_extend_blocks() {
    if !Path::new(FAKETIME).exists() {
        return not_run("clocks", "libfaketime is not installed");
    }
    let folder = Scratch::new("clocks");
    let clock = |host: usize| folder.path().join(format!("clock{host}"));
    let mut cluster = Cluster::make(3);
    for host in 0..cluster.len() {
        set_clock_offset(&clock(host), "+0");
        let mut serve = cluster.serve(host);
        serve
            .env("LD_PRELOAD", FAKETIME)
            .env("FAKETIME_TIMESTAMP_FILE", clock(host));
        serve
            .env("FAKETIME_NO_CACHE", "1")
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
            .env("DONT_FAKE_MONOTONIC", "1");
        cluster.restart_as(host, serve);
    }
    cluster.wait_until_all_active();
    block(&cluster, "20.1.0.1", 3_600);
    let mut number = 0;
    for of_leader in [true, false] {
        for step in STEPS {
            let leader = cluster.wait_for_leader(0);
            let host = if of_leader { leader } else { (leader + 1) % 3 };
            number += 1;
            let before = format!("20.1.1.{number}");
            block(&cluster, &before, 2);
            set_clock_offset(&clock(host), step);
            let after = format!("20.1.2.{number}");
            block(&cluster, &after, 2);
            // A host that has not applied the blocks yet does not list them either.
            cluster.wait_for_one_state();
            for host in 0..cluster.len() {
                wait_until(&format!("short blocks end after {step}"), || {
                    let blocked = blocked(&cluster, host);
                    !blocked.contains(&before) && !blocked.contains(&after)
                });
                assert_eq!(
                    blocked(&cluster, host),
                    ["20.1.0.1"],
                    "after {step} at host {host}"
                );
            }
        }
    }
    cluster.wait_until_all_active();
    check_times_rise(&mut cluster);
    println!(
        "clocks: {number} steps, {} blocks, none ended early, none stuck",
        2 * number + 1
    );
}

#[test]
fn a_log_that_is_a_day_ahead_is_named_at_every_start() {
    if !Path::new(FAKETIME).exists() {
        return not_run("clocks", "libfaketime is not installed");
    }
    let mut cluster = Cluster::make(1);
    let mut serve = cluster.serve(0);
    serve
        .env("LD_PRELOAD", FAKETIME)
        .env("FAKETIME", "+1d")
        .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    cluster.restart_as(0, serve);
    cluster.wait_until_all_active();
    block(&cluster, "20.1.0.1", 3_600);
    wait_until("the wrong clock signs a certificate", || {
        cluster.log(0).contains("certificate renewed")
    });
    let warning = "ahead of the system's clock";
    for start in 1..=2 {
        assert!(cluster.sigterm(0).success());
        cluster.restart(0);
        wait_until("the host says so", || {
            cluster.log(0).matches(warning).count() == start
        });
    }
    wait_until("the status says so", || {
        cluster
            .output_text(0, &["cluster", "status"])
            .contains(warning)
    });
    assert!(
        cluster
            .output_text(0, &["doctor"])
            .contains("limited  clock")
    );
    wait_until("the log says so", || {
        cluster.dump(0).contains("LogRanAhead")
    });
    wait_until("that certificate is replaced", || {
        cluster.log(0).matches("certificate renewed").count() == 2
    });
    let joined = cluster.join(&issue_token(&cluster, 0), 0, "host2");
    assert!(joined.status.success(), "{joined:?}");
}

#[test]
fn hosts_whose_certificates_have_all_expired_renew_them() {
    if !Path::new(FAKETIME).exists() {
        return not_run("clocks", "libfaketime is not installed");
    }
    let mut cluster = Cluster::start(3);
    for host in 0..3 {
        cluster.wait_for_own_key(host);
    }
    for host in 0..3 {
        cluster.kill9(host);
    }
    // By the test's clock the new certificates are not valid yet for the API, so the logs are read.
    let renew_at = |cluster: &mut Cluster, clock: &str, renewals: usize| {
        for host in 0..2 {
            let mut serve = cluster.serve(host);
            serve
                .env("LD_PRELOAD", FAKETIME)
                .env("FAKETIME", clock)
                .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
            cluster.restart_as(host, serve);
        }
        wait_until(
            &format!("a leader has signed for both hosts at {clock}"),
            || {
                (0..2).all(|host| {
                    cluster.log(host).matches("certificate renewed").count() == renewals
                })
            },
        );
        for host in 0..2 {
            cluster.kill9(host);
        }
    };
    // The renewal is ten days late. The third host stays off, so the majority needs a host that
    // cannot sign.
    let key = &cluster.data(1).with_file_name("ca.key");
    let key_bytes = fs::read(key).unwrap();
    fs::remove_file(key).unwrap();
    renew_at(&mut cluster, "+100d", 2);
    // Far beyond the grace period, only the certificate authority's key helps.
    fs::write(key, key_bytes).unwrap();
    renew_at(&mut cluster, "+400d", 3);
}

fn set_clock_offset(clock: &PathBuf, offset: &str) {
    // Replaced atomically: the host reads the file each time it reads the clock.
    let new = clock.with_extension("new");
    fs::write(&new, format!("{offset}\n")).unwrap();
    fs::rename(&new, clock).unwrap();
}

fn block(cluster: &Cluster, address: &str, seconds: u64) {
    let body = json!({ "address": address, "seconds": seconds });
    let request = Request {
        method: "POST",
        path: "/blocks",
        key: address,
        body: &body,
    };
    wait_until("a block is acknowledged", || {
        let answer = cluster.api(0).send(&request).unwrap();
        assert!(matches!(answer.status, 201 | 503), "{}", answer.body);
        answer.status == 201
    });
}

fn blocked(cluster: &Cluster, host: usize) -> Vec<String> {
    let list = cluster.api(host).call("GET", "/blocks").unwrap().body;
    let items = list["items"].as_array().cloned().unwrap_or_default();
    items
        .iter()
        .map(|block| block["address"].as_str().unwrap().to_owned())
        .collect()
}

/// Checks that each entry's time is later than that of the entry before it.
fn check_times_rise(cluster: &mut Cluster) {
    cluster.kill9(0);
    let log = LogView::open(&StdDisk, cluster.data(0)).unwrap();
    let envelopes = log
        .entries(LogIndex::new(1))
        .filter_map(|entry| verify::decode(&entry.unwrap()).unwrap());
    let times: Vec<Timestamp> = envelopes.map(|envelope| envelope.accepted_at).collect();
    assert!(times.len() > 2 * STEPS.len(), "{times:?}");
    assert!(
        times.is_sorted_by(|previous, next| previous < next),
        "{times:?}"
    );
}
