//! Logs without their first entries, and hosts that need these entries.

use super::*;
use crate::core::log::MAX_ENTRIES_FOR_NEW_HOST;

/// Hosts 1 and 2 have ten entries and a log that begins after them. Host 3 has missed all of them.
fn with_one_left_behind() -> Cluster {
    let mut cluster = Cluster::led_by_first(3);
    cluster.cut.insert(host(3));
    commit_entries(&mut cluster, 10);
    let commit = cluster.status(host(1)).commit;
    cluster.retire(host(1), commit);
    cluster.cut.clear();
    cluster
}

fn commit_entries(cluster: &mut Cluster, count: u8) {
    for data in 0..count {
        cluster.propose(host(1), &[&[data]]);
        cluster.settle();
    }
}

fn fetches(cluster: &Cluster, id: u64) -> Vec<(HostId, LogIndex)> {
    filter_effects(cluster, host(id), |effect| {
        let Effect::Fetch { from, at, .. } = effect else {
            return None;
        };
        Some((*from, at.index))
    })
}

fn installed_snapshots(cluster: &Cluster, id: u64) -> Vec<LogIndex> {
    filter_effects(cluster, host(id), |effect| {
        let Effect::SnapshotInstalled { at, .. } = effect else {
            return None;
        };
        Some(at.index)
    })
}

#[test]
fn retired_entries_are_read_from_their_chapters() {
    let mut cluster = Cluster::led_by_first(3);
    commit_entries(&mut cluster, 10);
    cluster.retire(host(1), index(6));
    let core = &cluster.hosts[&host(1)].core;
    let entries_from = |entries_from| {
        raft::Storage::entries(
            core.node.store(),
            entries_from,
            9,
            None,
            raft::GetEntriesContext::empty(false),
        )
        .map(|entries| entries.len())
    };
    assert!(entries_from(6).is_err());
    assert_eq!(entries_from(7).unwrap(), 2);
    assert_eq!(
        core.entries(index(6), index(9), 1_000).unwrap().len(),
        3,
        "this reader still has them"
    );
    commit_entries(&mut cluster, 2);
    assert_eq!(cluster.committed_data(host(3)).len(), 12);
}

#[test]
fn raft_gets_a_snapshot_only_after_its_chapters_were_fetched() {
    let mut cluster = with_one_left_behind();
    cluster.ticks(6);
    assert_eq!(
        fetches(&cluster, 3),
        [(host(1), index(11))],
        "it is asked for once"
    );
    assert_eq!(installed_snapshots(&cluster, 3), []);
    assert_eq!(cluster.status(host(3)).commit, index(1));
    cluster.complete_fetch(host(3));
    assert_eq!(installed_snapshots(&cluster, 3), [index(11)]);
    cluster.ticks(4);
    commit_entries(&mut cluster, 1);
    assert_eq!(
        cluster.committed_data(host(3)),
        cluster.committed_data(host(1))
    );
    assert_eq!(cluster.committed_data(host(3)).len(), 11);
}

#[test]
fn a_snapshot_is_acknowledged_only_after_the_log_was_reset() {
    let mut cluster = with_one_left_behind();
    cluster.ticks(6);
    cluster.hosts.get_mut(&host(3)).unwrap().writes = false;
    cluster.complete_fetch(host(3));
    cluster.ticks(3);
    let request = cluster.hosts[&host(3)]
        .requests
        .iter()
        .find(|request| request.reset.is_some())
        .unwrap();
    let (at, members) = request.reset.clone().unwrap();
    assert_eq!(
        (at.index, members),
        (index(11), ConfState::new([1, 2, 3].map(host), []))
    );
    assert_eq!(request.hard_state.unwrap().commit, index(11));
    assert_eq!(request.durability, Durability::Sync);
    assert_eq!(request.then[0].1.msg_type, MessageType::MsgAppendResponse);
    assert_eq!(cluster.status(host(1)).progress[1], (host(3), index(1)));
    cluster.hosts.get_mut(&host(3)).unwrap().writes = true;
    cluster.ticks(3);
    assert_eq!(cluster.status(host(1)).progress[1], (host(3), index(11)));
}

#[test]
fn a_lost_snapshot_is_sent_again() {
    let mut cluster = with_one_left_behind();
    let mut lost = 0;
    for _ in 0..SNAPSHOT_TICKS + 20 {
        for id in [1, 2, 3].map(host) {
            cluster.input(id, Input::Tick);
        }
        while let Some(in_flight) = cluster.network.pop_front() {
            let is_snapshot = in_flight.message.msg_type == MessageType::MsgSnapshot;
            if is_snapshot && lost == 0 {
                lost += 1;
                continue;
            }
            cluster.deliver(in_flight);
            for id in [1, 2, 3].map(host) {
                cluster.write(id);
            }
        }
    }
    assert_eq!(
        (lost, fetches(&cluster, 3)),
        (1, vec![(host(1), index(11))])
    );
}

#[test]
fn a_failed_fetch_is_repeated() {
    let mut cluster = with_one_left_behind();
    cluster.ticks(6);
    cluster.input(host(3), Input::FetchFailed { index: index(11) });
    cluster.input(host(3), Input::Fetched { index: index(11) });
    assert_eq!(
        installed_snapshots(&cluster, 3),
        [],
        "what failed is not stepped"
    );
    cluster.ticks(10);
    assert_eq!(fetches(&cluster, 3).len(), 1);
    cluster.ticks(SNAPSHOT_TICKS);
    assert_eq!(
        fetches(&cluster, 3).len(),
        2,
        "the leader repeats an unacknowledged snapshot"
    );
}

#[test]
fn a_newer_snapshot_replaces_the_one_being_fetched() {
    let mut cluster = with_one_left_behind();
    cluster.ticks(6);
    commit_entries(&mut cluster, 5);
    cluster.retire(host(1), index(16));
    cluster.ticks(SNAPSHOT_TICKS + 10);
    assert_eq!(
        fetches(&cluster, 3),
        [(host(1), index(11)), (host(1), index(16))]
    );
    cluster.input(host(3), Input::Fetched { index: index(11) });
    assert_eq!(installed_snapshots(&cluster, 3), []);
    cluster.complete_fetch(host(3));
    cluster.ticks(4);
    assert_eq!(installed_snapshots(&cluster, 3), [index(16)]);
    assert_eq!(cluster.committed_data(host(3)).len(), 15);
}

#[test]
fn an_installed_snapshot_survives_a_power_cut() {
    for written in [true, false] {
        let mut cluster = with_one_left_behind();
        cluster.ticks(6);
        cluster.hosts.get_mut(&host(3)).unwrap().writes = written;
        cluster.complete_fetch(host(3));
        cluster.settle();
        cluster.crash(host(3), 5);
        assert_eq!(cluster.status(host(3)).commit == index(11), written);
        for _ in 0..2 {
            cluster.ticks(SNAPSHOT_TICKS + 10);
            cluster.complete_fetch(host(3));
        }
        commit_entries(&mut cluster, 1);
        cluster.ticks(6);
        assert_eq!(
            cluster.committed_data(host(3)).len(),
            11,
            "written: {written}"
        );
    }
}

#[test]
fn a_new_host_gets_chapters_that_do_not_list_it() {
    let mut cluster = Cluster::led_by_first(3);
    commit_entries(&mut cluster, 10);
    cluster.retire(host(1), index(11));
    cluster.add(host(4), &ConfState::new([1, 2, 3].map(host), []));
    change_membership(&mut cluster, Change::AddLearner(host(4)));
    cluster.ticks(6);
    cluster.complete_fetch(host(4));
    cluster.ticks(6);
    assert_eq!(installed_snapshots(&cluster, 4), [index(11)]);
    assert_eq!(cluster.committed_data(host(4)).len(), 10);
    change_membership(&mut cluster, Change::Promote(host(4)));
    cluster.ticks(6);
    cluster.crash(host(4), 1);
    assert_eq!(cluster.status(host(4)).voters, [1, 2, 3, 4].map(host));
}

/// Host 4 joins a cluster that has sealed so many commands, and whose log still has all of them.
fn joined_after(commands: u64) -> Cluster {
    let mut cluster = Cluster::led_by_first(3);
    for _ in 0..commands {
        commit_entries(&mut cluster, 1);
    }
    cluster.retire(host(1), index(0));
    cluster.add(host(4), &ConfState::new([1, 2, 3].map(host), []));
    change_membership(&mut cluster, Change::AddLearner(host(4)));
    cluster.ticks(6);
    cluster
}

#[test]
fn a_new_host_gets_the_snapshot_of_a_long_log_that_still_has_its_first_entry() {
    let mut cluster = joined_after(MAX_ENTRIES_FOR_NEW_HOST);
    let sealed = index(MAX_ENTRIES_FOR_NEW_HOST + 1);
    assert_eq!(fetches(&cluster, 4), [(host(1), sealed)]);
    assert_eq!(cluster.status(host(4)).last, index(0), "no entry was sent");
    cluster.complete_fetch(host(4));
    cluster.ticks(6);
    assert_eq!(installed_snapshots(&cluster, 4), [sealed]);
    assert_eq!(cluster.status(host(4)).commit, sealed.next());
}

#[test]
fn a_new_host_gets_the_entries_of_a_short_log() {
    let cluster = joined_after(10);
    assert_eq!(fetches(&cluster, 4), []);
    assert_eq!(cluster.committed_data(host(4)).len(), 10);
}

#[test]
fn a_snapshot_that_does_not_fit_the_log_is_ignored() {
    let mut cluster = Cluster::led_by_first(3);
    commit_entries(&mut cluster, 3);
    let position = |term, index| LogPosition {
        term: Term::new(term),
        index: LogIndex::new(index),
    };
    let members = ConfState::new([1, 2, 3].map(host), []);
    let point = |at, conf_state: &ConfState, bytes| {
        let manifest = vec![0; bytes].into();
        SnapshotPoint {
            at,
            conf_state: conf_state.clone(),
            manifest,
        }
    };
    let cases = [
        (
            position(1, 2),
            point(position(1, 9), &members, 1),
            "past the commit index",
        ),
        (
            position(1, 3),
            point(position(1, 2), &members, 1),
            "before the base",
        ),
        (
            position(2, 2),
            point(position(1, 3), &members, 1),
            "of another term",
        ),
        (
            position(1, 2),
            point(position(1, 3), &ConfState::default(), 1),
            "without voters",
        ),
        (
            position(1, 2),
            point(position(1, 3), &members, MAX_MANIFEST_BYTES + 1),
            "too large",
        ),
    ];
    for (base, snapshot, name) in cases {
        cluster.input(host(1), Input::Retired { base, snapshot });
        assert_eq!(cluster.base_and_commit(host(1)).0, 0, "{name}");
    }
}
