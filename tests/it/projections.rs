//! Projections of real hosts: rebuilt while the host runs, rebuilt offline, and an alarm when a
//! checkpoint differs from the log.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::process::{Command, Output};

use log_format::envelope::{Envelope, Recorded};
use log_format::event::{AddressReleased, DenylistEvent, Event, ReleaseCause};
use log_format::ids::{CommandId, HostId, Incarnation, Origin, OriginSequence, Salt};
use palisade::checkpoints::Checkpoints;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::support::wait_until;
use crate::wire_cluster::binary;

/// Short chapters and a short log, so that a rebuild from the first entry needs the chapters.
const SHORT_LOG_CONFIG: &str = "\n[log]\nchapter_entries = 64\nkeep_entries = 1\n";
/// Enough for several chapters.
const BLOCKS: u8 = 199;

#[test]
fn projections_rebuilt_live_and_offline_are_equal() {
    let mut cluster = Cluster::make(1);
    cluster.configure(0, |text| text + SHORT_LOG_CONFIG);
    cluster.restart(0);
    cluster.wait_until_all_active();
    // Chapters are cut at clock ticks. A fast host would put all blocks into one long chapter.
    for (number, blocks) in [(1, 0..BLOCKS / 2), (2, BLOCKS / 2..BLOCKS)] {
        for number in blocks {
            block(&cluster, number);
        }
        wait_until("a chapter is sealed", || {
            number <= cluster.sealed_chapters(0)
        });
    }

    let before = list_projections(&cluster);
    assert_eq!(before[0]["rebuild"], Value::Null);
    let rebuilt = cluster.palisade(0, &["projections", "rebuild", "--format", "jsonl"]);
    assert!(rebuilt.status.success(), "{rebuilt:?}");
    let rebuilt: Vec<Value> = json_lines(&rebuilt);
    for item in &rebuilt {
        assert_eq!(
            (&item["last_rebuild"]["outcome"], &item["diverged_at"]),
            (&json!("equal"), &Value::Null),
            "{item}"
        );
    }
    let listed = cluster.palisade(0, &["projections", "list"]);
    assert!(
        String::from_utf8_lossy(&listed.stdout).contains("equal at"),
        "{listed:?}"
    );

    let shown = cluster.api(0).call("GET", "/blocks?per=200").unwrap().body;
    let state = cluster.wait_for_one_state();
    assert!(cluster.sigterm(0).success());
    // One more entry, so that the log itself records the state's last entry as committed.
    cluster.restart(0);
    cluster.wait_until_all_active();
    block(&cluster, BLOCKS);
    assert!(cluster.sigterm(0).success());
    let until = state.applied.to_string();
    let folded = replay(cluster.data(0), &["--until", &until, "--format", "json"]);
    assert_eq!(
        json_of(&folded)["state_hash"],
        state.hash.as_str(),
        "{folded:?}"
    );
    let blocks = json_of(&replay(
        cluster.data(0),
        &["--until", &until, "--view", "blocks", "--format", "json"],
    ));
    assert_eq!(blocks["total"], shown["total"]);
    assert_eq!(blocks["total"], BLOCKS);
    let text = replay(cluster.data(0), &["--view", "blocks"]);
    assert_eq!(
        String::from_utf8_lossy(&text.stdout).lines().count(),
        usize::from(BLOCKS) + 1
    );

    // Invalid arguments are refused before the rebuild.
    let ahead = replay(cluster.data(0), &["--until", "999999"]);
    assert_eq!(ahead.status.code(), Some(2), "{ahead:?}");
    assert!(
        String::from_utf8_lossy(&ahead.stderr).contains("committed up to entry"),
        "{ahead:?}"
    );
    assert_eq!(
        replay(cluster.data(0), &["--view", "weather"])
            .status
            .code(),
        Some(2)
    );
}

#[test]
fn deleted_checkpoints_are_rebuilt_and_a_diverged_one_is_reported() {
    let mut cluster = Cluster::start(1);
    for number in 0..9 {
        block(&cluster, number);
    }
    assert!(cluster.sigterm(0).success());
    let data = cluster.data(0).to_owned();

    // Deleted: the state is rebuilt from the log and equal.
    cluster.restart(0);
    cluster.wait_until_all_active();
    let state = cluster.wait_for_one_state();
    assert!(cluster.sigterm(0).success());
    let _ = fs::remove_dir_all(data.join("projections.sled"));
    let until = state.applied.to_string();
    assert_eq!(
        json_of(&replay(&data, &["--until", &until, "--format", "json"]))["state_hash"],
        state.hash.as_str()
    );

    // Forged: the host serves the wrong state until a rebuild.
    forge_checkpoint(&data, "203.0.113.4".parse().unwrap());
    cluster.restart(0);
    cluster.wait_until_all_active();
    assert_eq!(
        block_count(&cluster),
        8,
        "the host starts from the forged checkpoint"
    );
    assert!(cluster.palisade(0, &["cluster", "status"]).status.success());
    let rebuilt = cluster.palisade(0, &["projections", "rebuild"]);
    let errors = String::from_utf8_lossy(&rebuilt.stderr).into_owned();
    assert_eq!(rebuilt.status.code(), Some(1), "{rebuilt:?}");
    let named: Vec<String> = list_projections(&cluster)
        .iter()
        .map(|item| format!("{}@{}", item["name"].as_str().unwrap(), item["version"]))
        .collect();
    let diverged = format!("DIVERGED: {} differed from the log", named.join(", "));
    assert!(errors.contains(&diverged), "{errors}");
    assert!(cluster.log(0).contains("DIVERGED"), "the host logs it, too");
    let status = cluster.palisade(0, &["cluster", "status"]);
    assert_eq!(status.status.code(), Some(1), "{status:?}");
    assert_eq!(block_count(&cluster), 9, "the rebuilt state is served");
    let before = list_projections(&cluster);
    assert_eq!(before[1]["last_rebuild"]["outcome"], "differed");
    assert_eq!(
        before[1]["checkpoint"],
        Value::Null,
        "the wrong checkpoint is deleted"
    );

    // Repaired: the next rebuild is equal, also after a restart.
    assert!(
        cluster
            .palisade(0, &["projections", "rebuild"])
            .status
            .success()
    );
    assert!(cluster.sigterm(0).success());
    cluster.restart(0);
    cluster.wait_until_all_active();
    assert_eq!(block_count(&cluster), 9);
    assert!(cluster.palisade(0, &["cluster", "status"]).status.success());
}

/// Saves a checkpoint in which this address was released, which is not in the log.
fn forge_checkpoint(data: &Path, source: IpAddr) {
    let (_, restored) = Checkpoints::open(data);
    assert_eq!(restored.applied().get(), 0, "there is a checkpoint already");
    let log = log_format::verify::LogView::open(&log_format::disk::StdDisk, data).unwrap();
    let commit = log.hard_state().commit;
    let mut folded = restored;
    for entry in log
        .entries(log_format::ids::LogIndex::new(1))
        .map(Result::unwrap)
    {
        if entry.index <= commit
            && let Some(envelope) = log_format::verify::decode(&entry).unwrap()
        {
            folded.evolve(entry.index, &envelope);
        }
    }
    let correct_progress = folded.progress();
    let event = Event::Denylist(DenylistEvent::AddressReleased(AddressReleased {
        source,
        cause: ReleaseCause::Expired,
    }));
    let sequence = OriginSequence::default();
    let envelope = Envelope {
        command: CommandId::new([0xee; 16]),
        origin: Origin {
            host: HostId::new(1),
            incarnation: Incarnation::new(1),
            sequence,
        },
        accepted_at: folded.model.last_accepted_at(),
        events: vec![Recorded {
            observed_at: folded.model.last_accepted_at(),
            salt: Salt::default(),
            event,
        }],
    };
    let index = folded.applied();
    folded.evolve(index, &envelope);
    assert_ne!(folded.progress(), correct_progress);
    let (mut checkpoints, _) = Checkpoints::open(data);
    checkpoints.save(&folded).unwrap();
}

fn replay(data: &Path, arguments: &[&str]) -> Output {
    Command::new(binary())
        .arg("replay")
        .arg("--data")
        .arg(data)
        .args(arguments)
        .output()
        .unwrap()
}

fn json_of(output: &Output) -> Value {
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn json_lines(output: &Output) -> Vec<Value> {
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

fn list_projections(cluster: &Cluster) -> Vec<Value> {
    let listed = cluster.palisade(0, &["projections", "list", "--format", "jsonl"]);
    assert!(listed.status.success(), "{listed:?}");
    let items = json_lines(&listed);
    assert_eq!(
        items
            .iter()
            .map(|item| item["name"].as_str().unwrap())
            .collect::<Vec<_>>(),
        ["decisions", "views"]
    );
    items
}

fn block_count(cluster: &Cluster) -> u64 {
    cluster.api(0).call("GET", "/blocks").unwrap().body["total"]
        .as_u64()
        .unwrap()
}

fn block(cluster: &Cluster, number: u8) {
    assert_eq!(cluster.block(0, number), 201);
}
