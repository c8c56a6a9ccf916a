//! `palisade recover`: a host continues alone after the others are lost, or without the damaged end
//! of its log.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::cluster::membership::issue_token;
use crate::cluster::{Cluster, Request};
use crate::support::wait_until;
use crate::wire_cluster::binary;

/// Short chapters, so that both the old and the new cluster seal some.
const SHORT_CHAPTERS: &str = "\n[log]\nchapter_entries = 64\n";

/// A cluster that has sealed two chapters.
fn with_sealed_chapters(hosts: usize) -> Cluster {
    let mut cluster = Cluster::make(hosts);
    for host in 0..hosts {
        cluster.configure(host, |text| text + SHORT_CHAPTERS);
        cluster.restart(host);
    }
    cluster.wait_until_all_active();
    wait_until("two chapters are sealed", || {
        block_new_address(&cluster, 0);
        cluster.sealed_chapters(0) >= 2
    });
    cluster
}

#[test]
fn a_host_continues_alone_as_a_new_cluster_without_the_others() {
    let mut cluster = with_sealed_chapters(3);
    cluster.wait_for_one_state();
    let block_count = blocks(&cluster);
    let old_id = cluster.status(0).unwrap()["cluster_id"]
        .as_str()
        .unwrap()
        .to_owned();
    for host in 1..3 {
        cluster.kill9(host);
    }

    let running = recover(&cluster, &["--force-new-cluster"]);
    assert_eq!(running.status.code(), Some(3), "{running:?}");
    assert!(
        text(&running.stderr).contains("stop the host first"),
        "{running:?}"
    );
    cluster.kill9(0);
    let without_options = recover(&cluster, &[]);
    assert_eq!(
        without_options.status.code(),
        Some(2),
        "{without_options:?}"
    );
    let unneeded = recover(&cluster, &["--accept-tail-loss"]);
    assert_eq!(unneeded.status.code(), Some(3), "{unneeded:?}");
    assert!(text(&unneeded.stderr).contains("one of 3"), "{unneeded:?}");
    // A new cluster needs a configuration. Without one, the log must not be truncated either.
    let data = cluster.data(0);
    let both_options = ["--accept-tail-loss", "--force-new-cluster"];
    let without_config = Command::new(binary())
        .args(["recover", "--data"])
        .arg(data)
        .args(both_options)
        .output()
        .unwrap();
    assert_eq!(without_config.status.code(), Some(2), "{without_config:?}");
    assert!(
        text(&without_config.stderr).contains("use --config FILE"),
        "{without_config:?}"
    );
    // Both options together, as after an attempt that only truncated the log.
    let forced = recover(&cluster, &both_options);
    assert!(forced.status.success(), "{forced:?}");
    let output = text(&forced.stdout);
    assert!(output.contains("nothing was cut off"), "{output}");
    assert!(
        output.contains(&format!("cluster {old_id} continues as cluster")),
        "{output}"
    );
    assert!(
        output.contains("removed: host 2;") && output.contains("removed: host 3;"),
        "{output}"
    );

    // The rewritten configuration names another data directory.
    cluster.configure(0, |text| text);
    let log = cluster.log(0).len();
    cluster.restart(0);
    wait_until("the host leads its own cluster", || {
        cluster.leader(0) == Some(0)
    });
    assert_eq!(blocks(&cluster), block_count);
    let chapters = cluster.sealed_chapters(0);
    wait_until("the new cluster seals a chapter", || {
        block_new_address(&cluster, 0);
        chapters < cluster.sealed_chapters(0)
    });
    let status = cluster.status(0).unwrap();
    assert_ne!(status["cluster_id"].as_str().unwrap(), old_id);
    assert_eq!(status["hosts"].as_array().unwrap().len(), 1, "{status}");

    // The other hosts are still a majority of the old cluster, and unknown to the new one.
    for host in 1..3 {
        cluster.restart(host);
    }
    wait_until("the others agree on a leader of their own", || {
        cluster
            .leader(1)
            .is_some_and(|leader| leader != 0 && cluster.leader(2) == Some(leader))
    });
    wait_until("the others see the recovered host as inactive", || {
        let status = cluster.status(1).unwrap_or_default();
        status["hosts"]
            .as_array()
            .is_some_and(|hosts| hosts.iter().any(|host| host["status"] == "inactive"))
    });
    assert_eq!(
        cluster.status(0).unwrap()["hosts"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
    assert!(
        !cluster.log(0)[log..].contains("peer connected"),
        "no other host connects"
    );
    assert_eq!(cluster.leader(0), Some(0));
    assert_log_records_recovery(&mut cluster, &old_id);
}

#[test]
fn hosts_join_a_forced_cluster_and_have_its_whole_log() {
    let mut cluster = with_sealed_chapters(2);
    for host in 0..2 {
        cluster.kill9(host);
    }
    let forced = recover(&cluster, &["--force-new-cluster"]);
    assert!(forced.status.success(), "{forced:?}");
    cluster.configure(0, |text| text);
    cluster.restart(0);
    wait_until("the host leads its own cluster", || {
        cluster.leader(0) == Some(0)
    });

    for (host, id) in [(2, "3"), (3, "4")] {
        let token = issue_token(&cluster, 0);
        let joined = cluster.join(&token, 0, &format!("host{id}"));
        assert!(joined.status.success(), "{joined:?}");
        // The test queries its API without TLS.
        cluster.configure(host, |text| {
            text.replacen("\n[sensor]", "plain = true\n\n[sensor]", 1)
        });
        cluster.restart(host);
    }
    wait_until("both have a vote", || {
        [2, 3]
            .iter()
            .all(|host| cluster.status_of(0, *host)["role"] == "follower")
    });
    let chapters = cluster.sealed_chapters(0);
    wait_until("the new cluster seals a chapter", || {
        block_new_address(&cluster, 0);
        chapters < cluster.sealed_chapters(0)
    });
    cluster.wait_for_one_state_of(&[0, 2, 3]);
    for host in [2, 3] {
        let log = cluster.log(host);
        assert!(
            log.contains("chapters fetched") && !log.contains("ERROR"),
            "{log}"
        );
        assert_eq!(cluster.exit_status(host), None);
    }
}

#[test]
fn a_single_host_continues_without_the_damaged_end_of_its_log() {
    let mut cluster = Cluster::start(1);
    for _ in 0..20 {
        block_new_address(&cluster, 0);
    }
    let blocks_before = blocks(&cluster);
    assert!(cluster.sigterm(0).success());
    let sound = recover(&cluster, &["--accept-tail-loss"]);
    assert_eq!(sound.status.code(), Some(3), "{sound:?}");
    assert!(text(&sound.stderr).contains("not damaged"), "{sound:?}");
    damage_end_of_log(cluster.data(0));
    cluster.restart(0);
    wait_until("the host refuses to start", || {
        cluster.exit_status(0).is_some()
    });
    let cut = recover(&cluster, &["--accept-tail-loss"]);
    assert!(cut.status.success(), "{cut:?}");
    assert!(text(&cut.stdout).contains("lost: entries "), "{cut:?}");
    cluster.restart(0);
    wait_until("the host leads again", || cluster.leader(0) == Some(0));
    let blocks_after = blocks(&cluster);
    assert!(
        blocks_after < blocks_before && blocks_after > 0,
        "{blocks_after} of {blocks_before} blocks"
    );
    block_new_address(&cluster, 0);
    assert!(cluster.sigterm(0).success());
    let dumped = cluster.log_command(0, &["dump"]);
    assert!(
        text(&dumped.stdout).contains("TailLossAccepted"),
        "the log records the loss"
    );
    let verified = cluster.log_command(0, &["verify"]);
    assert!(verified.status.success(), "{verified:?}");
}

/// Checks that the log verifies from the first entry on and records the recovery.
fn assert_log_records_recovery(cluster: &mut Cluster, old_id: &str) {
    assert!(cluster.sigterm(0).success());
    let verified = cluster.log_command(0, &["verify", "--format", "jsonl"]);
    assert!(verified.status.success(), "{verified:?}");
    let dumped = cluster.log_command(0, &["dump"]);
    let dump = text(&dumped.stdout);
    assert_eq!(dump.matches("ClusterForced").count(), 1);
    assert_eq!(dump.matches("HostRemoved").count(), 2);
    let data = cluster.data(0);
    let exported = Command::new(binary())
        .args(["audit", "export", "--data"])
        .arg(data)
        .output()
        .unwrap();
    assert!(exported.status.success(), "{exported:?}");
    let file = data.join("audit.jsonl");
    fs::write(&file, &exported.stdout).unwrap();
    let verified = Command::new(binary())
        .args(["audit", "verify"])
        .arg(&file)
        .output()
        .unwrap();
    assert!(verified.status.success(), "{verified:?}");
    assert!(
        text(&verified.stdout).contains(&format!(
            "continues cluster {old_id} after a forced recovery"
        )),
        "{verified:?}"
    );
}

fn recover(cluster: &Cluster, arguments: &[&str]) -> Output {
    cluster.palisade(0, &[&["recover"], arguments].concat())
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Blocks an unused address and waits until the block is acknowledged.
fn block_new_address(cluster: &Cluster, host: usize) {
    use std::sync::atomic::{AtomicU32, Ordering};
    static WRITTEN: AtomicU32 = AtomicU32::new(0);
    let number = WRITTEN.fetch_add(1, Ordering::Relaxed);
    let address = format!("198.19.{}.{}", number / 256, number % 256);
    let body: Value = json!({ "address": address, "seconds": 86_400, "note": "before and after" });
    let request = Request {
        method: "POST",
        path: "/blocks",
        key: &address,
        body: &body,
    };
    wait_until("a block is written", || {
        cluster
            .api(host)
            .send(&request)
            .is_ok_and(|answer| answer.status == 201)
    });
}

/// The number of blocked addresses according to the first host.
fn blocks(cluster: &Cluster) -> u64 {
    let answer = cluster.api(0).call("GET", "/blocks?page=1&per=1").unwrap();
    answer.body["total"].as_u64().unwrap()
}

/// Changes a byte a few entries before the end of the log.
fn damage_end_of_log(data: &Path) {
    let file: PathBuf = data.join("wal/0000000000000001.wal");
    let mut bytes = fs::read(&file).unwrap();
    let note = b"before and after";
    let offsets: Vec<usize> = (0..bytes.len() - note.len())
        .filter(|at| bytes[*at..].starts_with(note))
        .collect();
    bytes[offsets[offsets.len() - 4]] ^= 0x10;
    fs::write(&file, bytes).unwrap();
}
