//! Everyday operation: starting, stopping, hosts that are down, wrong configurations.

use std::fs;
use std::process::{Command, Stdio};

use config::LOCAL_TOKEN;
use serde_json::{Value, json};

use super::{Cluster, Request, block_body};
use crate::support::wait_until;
use crate::wire_cluster::binary;

#[test]
fn sigterm_stops_a_host_cleanly_and_a_restart_keeps_its_state() {
    let mut cluster = Cluster::start(3);
    for number in 0..9 {
        assert_eq!(cluster.block(usize::from(number) % 3, number), 201);
    }
    let before = cluster.wait_for_one_state();
    let leader = cluster.wait_for_leader(0);
    for host in (0..3).map(|step| (leader + step) % 3) {
        let status = cluster.sigterm(host);
        assert!(
            status.success(),
            "host {host}: {status}\n{}",
            cluster.log(host)
        );
        assert!(
            !cluster.data(host).join(LOCAL_TOKEN).exists(),
            "a stopped host leaves no valid token"
        );
        let verified = cluster.log_command(host, &["verify"]);
        assert!(verified.status.success(), "{verified:?}");
        // A leader transfers leadership before it exits, unless no other host can lead.
        assert!(
            host != leader || cluster.log(host).contains("no longer leads"),
            "{}",
            cluster.log(host)
        );
    }
    for host in 0..3 {
        cluster.restart(host);
    }
    cluster.wait_until_all_active();
    // The new leader begins its term with an empty entry: the same blocks at a later index.
    assert!(before.applied < cluster.wait_for_one_state().applied);
    for host in 0..3 {
        let list = cluster.api(host).call("GET", "/blocks").unwrap().body;
        assert_eq!(list["total"], 9, "{list}");
    }
}

#[test]
fn a_second_process_on_a_data_directory_is_refused() {
    let cluster = Cluster::start(1);
    let second = cluster.serve(0).output().unwrap();
    let errors = String::from_utf8_lossy(&second.stderr).into_owned();
    assert_eq!(second.status.code(), Some(1), "{errors}");
    let data = cluster.data(0).display().to_string();
    assert!(
        errors.contains(&data) && errors.contains("another process"),
        "{errors}"
    );
    assert_eq!(cluster.block(0, 1), 201);
}

#[test]
fn every_host_passes_a_refusal_on_to_the_caller() {
    let cluster = Cluster::start(3);
    for host in 0..3 {
        let client = cluster.api(host);
        let refused = client.call("DELETE", "/blocks/203.0.113.7").unwrap();
        assert_eq!(
            (refused.status, &refused.body["code"]),
            (409, &json!("not_listed")),
            "{:?}",
            refused.body
        );
        let detail = refused.body["detail"].as_str().unwrap();
        assert!(detail.contains("203.0.113.7"), "{detail}");
        let unblocked = cluster.palisade(host, &["unblock", "203.0.113.7"]);
        assert_eq!(unblocked.status.code(), Some(3), "{unblocked:?}");
    }
}

#[test]
fn without_a_majority_writes_fail_and_reads_work() {
    let mut cluster = Cluster::start(3);
    let leader = cluster.wait_for_leader(0);
    let survivor = (leader + 1) % 3;
    cluster.kill9(leader);
    cluster.kill9((leader + 2) % 3);
    wait_until("the remaining host knows no leader", || {
        cluster
            .palisade(survivor, &["cluster", "status"])
            .status
            .code()
            == Some(4)
    });
    let body = block_body(1);
    let request = Request {
        method: "POST",
        path: "/blocks",
        key: "alone",
        body: &body,
    };
    let answer = cluster.api(survivor).send(&request).unwrap();
    assert_eq!(
        (answer.status, &answer.body["code"]),
        (503, &json!("no_leader")),
        "{:?}",
        answer.body
    );
    assert_eq!(
        cluster
            .palisade(survivor, &["block", "203.0.113.8"])
            .status
            .code(),
        Some(4)
    );
    assert_eq!(
        cluster.api(survivor).call("GET", "/blocks").unwrap().status,
        200,
        "reads still work"
    );

    // The refused command, repeated with its key, takes effect exactly once.
    cluster.restart(leader);
    let mut indices = Vec::new();
    wait_until("a majority accepts the command", || {
        let answer = cluster.api(survivor).send(&request).unwrap();
        indices.extend(answer.body["log_index"].as_u64());
        indices.len() >= 2
    });
    assert_eq!(indices[0], indices[1]);
    cluster.restart((leader + 2) % 3);
    cluster.wait_until_all_active();
    cluster.wait_for_one_state();
}

#[test]
fn dead_hosts_are_shown_as_unknown_since_a_time() {
    let mut cluster = Cluster::start(3);
    let survivor = cluster.wait_for_leader(0);
    let dead = [(survivor + 1) % 3, (survivor + 2) % 3];
    for host in dead.iter() {
        cluster.kill9(*host);
    }
    for host in dead {
        wait_until(
            "the remaining host no longer vouches for the dead one",
            || !cluster.status_of(survivor, host)["unknown_since"].is_null(),
        );
        let row = cluster.status_of(survivor, host);
        assert!(
            row["last_heard_ms"].is_u64() && row["status"] != "active",
            "{row}"
        );
        let status = cluster.palisade(survivor, &["cluster", "status"]);
        let printed = String::from_utf8(status.stdout).unwrap();
        let line = printed
            .lines()
            .find(|line| line.starts_with(&format!("host{}: ", host + 1)))
            .unwrap();
        assert!(
            line.contains(": unknown since 20") && line.contains(" UTC, last heard "),
            "{printed}"
        );
    }
    assert_eq!(
        cluster.status_of(survivor, survivor)["unknown_since"],
        Value::Null
    );
}

#[test]
fn a_wrong_configuration_is_refused_and_the_key_is_named() {
    let mut cluster = Cluster::make(2);
    fs::copy(
        cluster.folder(1).join("host.key"),
        cluster.folder(0).join("host.key"),
    )
    .unwrap();
    cluster.configure(1, |text| {
        text.replace(
            "[sensor]\ndevices = []",
            "[sensor]\nplayback = \"gone.pcap\"",
        )
    });
    for (host, expected) in [
        (0, ["cluster.key", "key does not belong to the certificate"]),
        (1, ["sensor.playback", "gone.pcap is not there"]),
    ] {
        let refused = cluster.serve(host).output().unwrap();
        let log = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert!(
            refused.status.code() == Some(1)
                && expected.iter().all(|expected| log.contains(expected)),
            "{log}"
        );
    }
}

#[test]
fn the_command_line_reports_what_a_block_does_and_shortens_an_allowance() {
    let cluster = Cluster::start(1);
    let run = |arguments: &[&str]| {
        let output = cluster.palisade(0, arguments);
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.code().unwrap(), text)
    };
    let (code, printed) = run(&[
        "block",
        "203.0.113.9",
        "--for",
        "1h",
        "--note",
        "called twice",
    ]);
    assert!(
        code == 0 && printed.contains("is blocked until") && !printed.contains("only watches"),
        "{printed}"
    );
    let (_, listed) = run(&["blocks"]);
    assert!(
        listed.starts_with("ADDRESS ") && listed.contains(": called twice"),
        "{listed}"
    );
    assert_eq!(run(&["settings", "mode", "watch"]).0, 0);
    let (code, printed) = run(&["block", "203.0.113.10"]);
    assert!(
        code == 0 && printed.contains("The cluster only watches: nothing is dropped"),
        "{printed}"
    );

    assert_eq!(run(&["unblock", "203.0.113.9", "--allow-for", "1h"]).0, 0);
    let (code, printed) = run(&["block", "203.0.113.9"]);
    assert!(
        code == 3 && printed.contains("palisade allow remove"),
        "{printed}"
    );
    assert_eq!(run(&["unblock", "203.0.113.9", "--allow-for", "1s"]).0, 0);
    wait_until("the allowance is over", || {
        run(&["block", "203.0.113.9"]).0 == 0
    });
}

#[test]
fn a_closed_pipe_ends_a_command_without_an_error() {
    let cluster = Cluster::start(1);
    let data = cluster.data(0).to_str().unwrap();
    let configuration = cluster.folder(0).join("palisade.toml");
    for arguments in [
        &["log", "dump", "--data", data][..],
        &["audit", "export", "--data", data],
        &[
            "settings",
            "show",
            "--config",
            configuration.to_str().unwrap(),
        ],
    ] {
        let (reader, nobody_reads) = std::io::pipe().unwrap();
        drop(reader);
        let output = Command::new(binary())
            .args(arguments)
            .stdout(nobody_reads)
            .stderr(Stdio::piped())
            .output()
            .unwrap();
        assert!(
            output.status.success() && output.stderr.is_empty(),
            "{arguments:?}: {output:?}"
        );
    }
}
