//! Chapters of real hosts: sealed, witnessed, repaired; and erased attack data that is left in no
//! file.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::cluster::{Cluster, Request};
use crate::support::{Scratch, wait_until};
use crate::wire_cluster::binary;

/// A capture whose attacker sends the user agent [`USER_AGENT`].
const CAPTURE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../sensors/corpus/brute-403-just-above/capture.pcap"
);
const USER_AGENT: &[u8] = b"Cisco UCM 12.0.1";
/// A unique text of the same length as [`USER_AGENT`].
const CANARY: &[u8] = b"Canary-7f3a91c2!";
/// Attack data is kept for at least three minutes (`KEPT_AT_LEAST`). Erasing takes seconds after
/// that on an idle machine.
const ERASED_WITHIN: Duration = Duration::from_secs(900);
/// Short chapters, a short log, and the shortest retention of attack data.
const ERASING_CONFIG: &str = "\n[log]\nchapter_entries = 64\nkeep_entries = 1\nretention_seconds = 1\nretention_every_seconds = 1\n";

/// The note of each block that fills chapters.
const NOTE: &str = "to fill chapters";

/// Short chapters and a short log, without erasure.
const KEEPING_CONFIG: &str = "\n[log]\nchapter_entries = 64\nkeep_entries = 1\n";

#[test]
#[ignore = "waits five minutes until attack data may be erased"]
fn an_erased_attack_is_in_no_file_and_the_log_still_verifies() {
    let folder = Scratch::new("canary");
    let mut cluster = start_with_canary_attack(&folder);
    // The attack may have come before the hosts had raised the log's level.
    wait_until("old events expire", || {
        let request = Request {
            method: "DELETE",
            path: "/audit/old-events",
            key: "old",
            body: &json!({}),
        };
        let _ = cluster.api(1).send(&request); // The log shows whether it took effect.
        String::from_utf8_lossy(&cluster.log_command(1, &["dump"]).stdout)
            .contains("OldEventsExpire")
    });
    fill_until_erased(&cluster, &[0, 1, 2]);
    wait_until("every host has witnessed a chapter", || {
        let verified = cluster.log_command(0, &["verify", "--format", "jsonl"]);
        json_of(&verified)["witnessed"].as_u64().unwrap_or_default() >= 3
    });
    // The attacker's block is in force, but its event is gone. So the current state can only be
    // reached from a saved state, and a host without one fetches it from the others.
    assert!(cluster.sigterm(2).success());
    let dumped = cluster.log_command(2, &["dump"]);
    let dumped = String::from_utf8_lossy(&dumped.stdout);
    assert_eq!(
        dumped
            .lines()
            .find(|line| line.contains("bad-registrations")),
        None
    );
    for folder in ["states", "projections.sled"] {
        fs::remove_dir_all(cluster.data(2).join(folder)).unwrap();
    }
    cluster.restart(2);
    cluster.wait_until_all_active();
    cluster.wait_for_one_state();
    for host in 0..3 {
        assert!(cluster.sigterm(host).success());
        let report = check_the_log(&cluster, host);
        assert!(report["erased"].as_u64().unwrap() > 0, "{report}");
        check_the_audit(&folder, cluster.data(host));
    }
}

#[test]
fn a_host_that_was_down_fetches_missing_chapters() {
    let mut cluster = with_a_returned_host();
    // The host continues after the fetched chapters, also after a restart.
    let before = cluster.sealed_chapters(0);
    wait_until("one more chapter is sealed", || {
        write_filler_entry(&cluster);
        before < cluster.sealed_chapters(0)
    });
    assert!(cluster.sigterm(2).success());
    cluster.restart(2);
    cluster.wait_until_all_active();
    cluster.wait_for_one_state();
    stop_and_verify_all(&mut cluster);
}

#[test]
fn damaged_chapters_and_entries_are_restored_from_other_hosts() {
    let mut cluster = with_a_returned_host();
    for _ in 0..8 {
        write_filler_entry(&cluster);
    }
    cluster.wait_for_one_state();
    assert!(cluster.sigterm(2).success());
    let control = chapter_dir(&cluster, 2, 1).join("control.zst");
    let removed_chapter = chapter_dir(&cluster, 2, 2);
    flip_byte(&control, fs::read(&control).unwrap().len() / 2);
    fs::remove_dir_all(&removed_chapter).unwrap();
    flip_an_entry(cluster.data(2));
    cluster.restart(2);
    cluster.wait_until_all_active();
    cluster.wait_for_one_state();
    let log = cluster.log(2);
    assert_eq!(
        log.matches("the chapter was damaged and is whole again")
            .count(),
        2
    );
    assert!(log.contains("repaired the log"));
    // Without the other hosts, the host reports the damage and changes nothing.
    stop_and_verify_all(&mut cluster);
    flip_byte(&control, 20);
    let damaged = fs::read(&control).unwrap();
    cluster.restart(2);
    let mut exit_status = None;
    wait_until("a host that finds no other host gives up", || {
        exit_status = cluster.exit_status(2);
        exit_status.is_some()
    });
    assert_eq!(exit_status.unwrap().code(), Some(1));
    assert!(
        cluster
            .log(2)
            .contains("control.zst of chapter 1 is damaged: its checksum")
    );
    assert!(
        cluster
            .log(2)
            .contains("start again when the others can be reached")
    );
    assert_eq!(fs::read(&control).unwrap(), damaged);
    for host in 0..2 {
        cluster.restart(host);
    }
    cluster.wait_for_leader(0);
    cluster.restart(2);
    cluster.wait_until_all_active();
    cluster.wait_for_one_state();
    stop_and_verify_all(&mut cluster);
}

#[test]
fn a_host_without_usable_checkpoints_rebuilds_the_same_state() {
    let mut cluster = with_a_returned_host();
    let checkpoints = cluster.data(2).join("projections.sled");
    let states = cluster.data(2).join("states");
    wait_until("the host has saved a state", || {
        fs::read_dir(&states).is_ok_and(|mut files| {
            files.any(|file| file.unwrap().path().extension().unwrap() == "state")
        })
    });
    for damage in [Damage::Gone, Damage::Rotten] {
        assert!(cluster.sigterm(2).success());
        match damage {
            Damage::Gone => fs::remove_dir_all(&checkpoints).unwrap(),
            Damage::Rotten => {
                fs::write(checkpoints.join("db"), [0x5a; 4_096]).unwrap();
                for file in fs::read_dir(&states).unwrap() {
                    flip_byte(&file.unwrap().path(), 200);
                }
            }
        }
        cluster.restart(2);
        cluster.wait_until_all_active();
        write_filler_entry(&cluster);
        cluster.wait_for_one_state();
        assert!(!cluster.log(2).contains("fold the log's tail"));
    }
    assert!(cluster.log(2).contains("a saved state cannot be used"));
    wait_until("the state is whole again", || {
        cluster.log_command(2, &["verify"]).status.success()
    });
    stop_and_verify_all(&mut cluster);
}

/// What is wrong with a host's checkpoints. Its saved states are damaged along with them.
#[derive(Clone, Copy)]
enum Damage {
    Gone,
    Rotten,
}

/// Three hosts, the last of which was down while the others sealed chapters. Its log starts after
/// the chapters that it fetched.
fn with_a_returned_host() -> Cluster {
    let mut cluster = Cluster::make(3);
    for host in 0..3 {
        cluster.configure(host, |text| text + KEEPING_CONFIG);
        cluster.restart(host);
    }
    cluster.wait_until_all_active();
    assert!(cluster.sigterm(2).success());
    // Each chapter has its own deadline, and the pauses between polls must not set the pace.
    for chapters in 1..=5 {
        wait_until("the others have sealed another chapter", || {
            for _ in 0..8 {
                write_filler_entry(&cluster);
            }
            chapters <= cluster.sealed_chapters(0)
        });
    }
    cluster.restart(2);
    cluster.wait_until_all_active();
    wait_until("the host has fetched the missing chapters", || {
        cluster.log(2).contains("chapters fetched")
    });
    wait_until("every host has the fifth chapter", || {
        (0..3).all(|host| chapter_dir(&cluster, host, 5).join("seal").exists())
    });
    wait_until("the host has the files of the older chapters too", || {
        (1..=5).all(|number| chapter_dir(&cluster, 2, number).join("files").exists())
    });
    cluster.wait_for_one_state();
    cluster
}

/// Stops all hosts and checks that each log is valid and that their chapters are equal.
fn stop_and_verify_all(cluster: &mut Cluster) {
    for host in 0..3 {
        assert!(cluster.sigterm(host).success());
        let verified = cluster.log_command(host, &["verify", "--format", "jsonl"]);
        assert!(verified.status.success(), "host {host}: {verified:?}");
        for number in 1..=5 {
            let seal = |host| fs::read(chapter_dir(cluster, host, number).join("seal")).unwrap();
            assert_eq!(seal(host), seal(0), "chapter {number} of host {host}");
        }
    }
}

/// The directory of a host's chapter.
fn chapter_dir(cluster: &Cluster, host: usize, number: u64) -> PathBuf {
    cluster.data(host).join(format!("chapters/{number:08x}"))
}

fn flip_byte(path: &Path, offset: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[offset] ^= 0x10;
    fs::write(path, bytes).unwrap();
}

/// Changes a byte of an entry in the middle of a host's log.
fn flip_an_entry(data: &Path) {
    let files = fs::read_dir(data.join("wal"))
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> = files
        .filter(|path| path.extension().is_some_and(|ending| ending == "wal"))
        .collect();
    files.sort();
    let file = files.last().unwrap();
    let bytes = fs::read(file).unwrap();
    let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    let note = NOTE.as_bytes();
    let offsets: Vec<usize> = (0..end)
        .filter(|offset| bytes[*offset..].starts_with(note))
        .collect();
    flip_byte(file, offsets[offsets.len() / 2]);
}

/// Three hosts; an attacker with the unique text in its requests attacks the first.
fn start_with_canary_attack(folder: &Scratch) -> Cluster {
    let capture = folder.path().join("canary.pcap");
    fs::write(
        &capture,
        replaced(&fs::read(CAPTURE).unwrap(), USER_AGENT, CANARY),
    )
    .unwrap();
    let mut cluster = Cluster::make(3);
    for host in 0..3 {
        cluster.configure(host, |text| text + ERASING_CONFIG);
        if host == 0 {
            let sensor = format!("[sensor]\nplayback = {capture:?}\n");
            cluster.configure(host, |text| {
                text.replacen("[sensor]\ndevices = []\n", &sensor, 1)
            });
        }
        cluster.restart(host);
    }
    cluster.wait_until_all_active();
    wait_until("the unique text is in a host's log", || {
        !files_containing(cluster.data(1), CANARY).is_empty()
    });
    cluster
}

/// Fills chapters until the unique text is in no file of these hosts, and prints when it left which
/// files.
fn fill_until_erased(cluster: &Cluster, hosts: &[usize]) {
    let started = Instant::now();
    let mut erased_at = None;
    let mut before = Vec::new();
    loop {
        if erased_at.is_none() && cluster.log(0).contains("attack data erased") {
            erased_at = Some(Instant::now());
        }
        let remaining: Vec<PathBuf> = hosts
            .iter()
            .flat_map(|host| files_containing(cluster.data(*host), CANARY))
            .collect();
        if remaining != before {
            let since = erased_at.map(|erased_at| erased_at.elapsed().as_secs());
            println!(
                "after {} s, {since:?} s after the cut: {} files",
                started.elapsed().as_secs(),
                remaining.len()
            );
            for path in remaining.iter() {
                println!("  {}", path.display());
            }
        }
        if remaining.is_empty() {
            return;
        }
        before = remaining;
        assert!(
            started.elapsed() < ERASED_WITHIN,
            "the unique text is still in a file"
        );
        for _ in 0..4 {
            write_filler_entry(cluster);
        }
        thread::park_timeout(Duration::from_millis(100));
    }
}

fn check_the_log(cluster: &Cluster, host: usize) -> Value {
    let verified = cluster.log_command(host, &["verify", "--format", "jsonl"]);
    assert!(verified.status.success(), "host {host}: {verified:?}");
    let report = json_of(&verified);
    assert!(
        report["first_index"].as_u64().unwrap() > 1,
        "the log starts after the first entry: {report}"
    );
    assert_eq!(
        files_containing(cluster.data(host), CANARY),
        Vec::<PathBuf>::new()
    );
    report
}

fn check_the_audit(folder: &Scratch, data: &Path) {
    let exported = palisade(&["audit", "export", "--data"], data);
    assert!(exported.status.success(), "{exported:?}");
    let file = folder.path().join("audit.jsonl");
    fs::write(&file, &exported.stdout).unwrap();
    let verified = palisade(&["audit", "verify"], &file);
    assert!(verified.status.success(), "{verified:?}");
    let text = String::from_utf8(exported.stdout).unwrap();
    assert!(
        text.contains("\"RetentionCut\""),
        "the audit contains the erasure"
    );
    fs::write(
        &file,
        text.replacen("\"RetentionCut\"", "\"HostRemoved\"", 1),
    )
    .unwrap();
    assert!(!palisade(&["audit", "verify"], &file).status.success());
}

fn palisade(arguments: &[&str], path: &Path) -> Output {
    Command::new(binary())
        .args(arguments)
        .arg(path)
        .output()
        .unwrap()
}

fn json_of(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

/// Blocks an unused address, to write an entry.
fn write_filler_entry(cluster: &Cluster) {
    static WRITTEN: AtomicU32 = AtomicU32::new(0);
    let number = WRITTEN.fetch_add(1, Ordering::Relaxed);
    let address = format!("198.18.{}.{}", number / 256, number % 256);
    let body = json!({ "address": address, "seconds": 3_600, "note": NOTE });
    let request = Request {
        method: "POST",
        path: "/blocks",
        key: &address,
        body: &body,
    };
    // Without a leader nothing is written; the next call uses the next address.
    let _ = cluster.api(1).send(&request);
}

/// The files below a directory that contain this text. `grep` is much faster than unoptimised test
/// code.
fn files_containing(directory: &Path, wanted: &[u8]) -> Vec<PathBuf> {
    let wanted = std::str::from_utf8(wanted).unwrap();
    let found = Command::new("/usr/bin/grep")
        .args(["-rlaF", wanted])
        .arg(directory)
        .output()
        .unwrap();
    // The exit code 2 means that a file was deleted during the search.
    assert!(matches!(found.status.code(), Some(0..=2)), "{found:?}");
    let mut files: Vec<PathBuf> = String::from_utf8(found.stdout)
        .unwrap()
        .lines()
        .map(PathBuf::from)
        .collect();
    files.sort();
    files
}

fn replaced(bytes: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    let offsets: Vec<usize> = (0..bytes.len() - from.len())
        .filter(|offset| bytes[*offset..].starts_with(from))
        .collect();
    assert!(!offsets.is_empty(), "the capture does not contain the text");
    for offset in offsets {
        bytes[offset..offset + to.len()].copy_from_slice(to);
    }
    bytes
}
