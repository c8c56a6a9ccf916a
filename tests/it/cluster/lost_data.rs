//! A host that lost its data or the end of its log must not vote: it would vote without the entries
//! that it acknowledged.

use std::fs;

use log_format::disk::StdDisk;
use log_format::ids::LogIndex;
use log_format::verify::{LogView, decode};
use palisade::checkpoints::Checkpoints;
use projections::model::ReadModels;

use super::Cluster;
use super::membership::{issue_token, remove_host};
use crate::support::wait_until;

#[test]
fn a_voter_that_lost_its_data_does_not_vote_and_can_be_replaced() {
    let mut cluster = Cluster::start(3);
    assert_eq!(cluster.block(0, 1), 201);
    wait_until("every host has announced its incarnation", || {
        (0..3).all(|host| announced_key_count(&cluster, host) == 3)
    });
    // A dump also shows entries that the host has not applied yet.
    for host in 0..3 {
        let _ = cluster.wait_for_leader(host);
    }
    let leader = cluster.wait_for_leader(0);
    let lost = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.kill9(lost);
    fs::remove_dir_all(cluster.data(lost)).unwrap();

    // Without the leader, the last healthy host needs one more vote. The host without data must not
    // give it.
    cluster.kill9(leader);
    cluster.restart(lost);
    wait_until("the host is refused and exits", || {
        cluster
            .exit_status(lost)
            .is_some_and(|status| !status.success())
    });
    assert!(
        cluster
            .log(lost)
            .contains("was created again under its old id"),
        "{}",
        cluster.log(lost)
    );
    assert!(
        cluster
            .log(other)
            .contains("was recreated under its old id"),
        "{}",
        cluster.log(other)
    );
    assert!(!cluster.log(lost).contains("leadership") && cluster.leader(other) != Some(other));

    // The leader returns. The host without data is refused again.
    cluster.restart(leader);
    cluster.wait_for_leader(other);
    let log_length = cluster.log(lost).len();
    cluster.restart(lost);
    wait_until("the host is refused again", || {
        cluster.exit_status(lost).is_some()
    });
    assert!(
        cluster.log(lost)[log_length..].contains("was created again"),
        "{}",
        cluster.log(lost)
    );
    assert_eq!(cluster.block(other, 2), 201);

    // The remedy that the message names: remove the host and join again.
    let removed = remove_host(&cluster, other, lost);
    assert!(removed.status.success(), "{removed:?}");
    let token = issue_token(&cluster, other);
    // Only one of the two hosts has a vote. A join fails while leadership moves to it.
    wait_until("a new host joins", || {
        cluster.join(&token, other, "host4").status.success()
    });
    cluster.restart(3);
    wait_until("the new host has its vote", || {
        cluster.status_of(other, 3)["role"] == "follower"
    });
    let list = cluster.api(other).call("GET", "/blocks").unwrap().body;
    assert_eq!(list["total"], 2, "{list}");
}

/// The number of hosts whose key is announced in this host's log.
fn announced_key_count(cluster: &Cluster, host: usize) -> usize {
    cluster.dump(host).matches("HostKeyAnnounced").count()
}

#[test]
fn a_host_with_a_truncated_log_refuses_to_start() {
    let mut cluster = Cluster::start(1);
    assert_eq!(cluster.block(0, 1), 201);
    assert!(cluster.sigterm(0).success());
    let data = cluster.data(0).to_owned();
    let last = save_checkpoint_ahead_of_log(&data);

    for _ in 0..2 {
        cluster.restart(0);
        wait_until("the host exits", || {
            cluster
                .exit_status(0)
                .is_some_and(|status| !status.success())
        });
    }
    let log = cluster.log(0);
    for phrase in [
        format!(
            "ends with entry {last}, but this host had applied entry {}",
            last.next()
        ),
        "the newest files of the log are missing".to_owned(),
        format!("delete {}/projections.sled", data.display()),
    ] {
        assert_eq!(log.matches(&phrase).count(), 2, "{phrase}: {log}");
    }

    // The remedy that the message names: continue without the missing entries.
    fs::remove_dir_all(data.join("projections.sled")).unwrap();
    cluster.restart(0);
    cluster.wait_until_all_active();
    assert_eq!(cluster.block(0, 2), 201);
}

/// Saves a checkpoint that contains one entry more than the log. Returns the log's last entry.
fn save_checkpoint_ahead_of_log(data: &std::path::Path) -> LogIndex {
    let log = LogView::open(&StdDisk, data).unwrap();
    let last = log.history().wal().last().index;
    let mut folded = ReadModels::default();
    let mut last_envelope = None;
    for entry in log.entries(LogIndex::new(1)) {
        let entry = entry.unwrap();
        if let Some(envelope) = decode(&entry).unwrap() {
            folded.evolve(entry.index, &envelope);
            last_envelope = Some(envelope);
        }
    }
    folded.evolve(last.next(), &last_envelope.unwrap());
    let (mut checkpoints, _) = Checkpoints::open(data);
    checkpoints.save(&folded).unwrap();
    last
}
