//! Whole clusters in memory, without clocks and threads. Their logs are real, on simulated disks
//! that lose unsynced data.

mod chaos;
mod cluster;
mod members;
mod snapshots;
mod stalls;

use log_format::ids::Term;
use log_format::wal::{ConfState, Durability, LogPosition};
use raft::eraftpb::{Entry, Message, MessageType};

use self::cluster::{Cluster, host, index};
use super::membership::Change;
use super::*;

#[test]
fn three_hosts_elect_one_leader() {
    let mut cluster = Cluster::new(3, 42);
    cluster.ticks(40);
    let leader = cluster.leader().unwrap();
    for id in [1, 2, 3].map(host) {
        let status = cluster.status(id);
        assert_eq!(status.leader, Some(leader));
        assert_eq!(status.role == Role::Leader, id == leader);
    }
}

#[test]
fn every_host_reads_every_committed_entry_in_order() {
    let mut cluster = Cluster::led_by_first(3);
    for data in [b"one", b"two", b"six"] {
        cluster.propose(host(1), &[data]);
        cluster.settle();
    }
    for id in [1, 2, 3].map(host) {
        assert_eq!(cluster.committed_data(id), [b"one", b"two", b"six"]);
    }
}

#[test]
fn a_single_host_commits_alone() {
    let mut cluster = Cluster::new(1, 3);
    cluster.ticks(25);
    cluster.propose(host(1), &[b"alone"]);
    cluster.settle();
    assert_eq!(cluster.committed_data(host(1)), [b"alone"]);
}

#[test]
fn a_single_voter_leads_without_an_election_timeout() {
    let mut cluster = Cluster::new(1, 3);
    cluster.ticks(1);
    cluster.propose(host(1), &[b"at once"]);
    cluster.settle();
    assert_eq!(cluster.committed_data(host(1)), [b"at once"]);
    let mut three = Cluster::new(3, 3);
    three.ticks(1);
    assert!(
        [1, 2, 3]
            .map(host)
            .into_iter()
            .all(|id| three.status(id).role == Role::Follower)
    );
}

#[test]
fn proposals_of_one_turn_share_one_message_for_each_follower() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.delivered.clear();
    let tickets = cluster.propose(host(1), &[b"x".as_slice(); 500]);
    let appends = cluster
        .network
        .iter()
        .filter(|in_flight| !in_flight.message.entries.is_empty());
    assert_eq!(appends.count(), 2);
    assert_eq!(cluster.hosts[&host(1)].requests.len(), 1);
    cluster.settle();
    assert_eq!(cluster.committed_data(host(3)).len(), 500);
    // Each follower gets one append with the entries, then one with the commit index.
    assert_eq!(cluster.delivered_count(MessageType::MsgAppend), 4);
    let positions = proposals_accepted(&cluster, host(1));
    assert_eq!(
        positions
            .iter()
            .map(|(ticket, _)| *ticket)
            .collect::<Vec<_>>(),
        tickets
    );
    assert!(
        positions
            .windows(2)
            .all(|pair| pair[0].1.index.next() == pair[1].1.index)
    );
}

#[test]
fn a_returning_follower_catches_up_in_few_messages() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.cut.insert(host(3));
    for _ in 0..488 {
        cluster.propose(host(1), &[&[7; 256]]);
        cluster.settle();
    }
    cluster.cut.clear();
    cluster.delivered.clear();
    cluster.ticks(4);
    assert_eq!(cluster.committed_data(host(3)).len(), 488);
    assert!(
        cluster.delivered_count(MessageType::MsgAppend) <= 8,
        "{:?}",
        cluster.delivered
    );
}

#[test]
fn a_follower_catches_up_from_disk_when_memory_is_short() {
    let mut cluster = Cluster::configured(3, 1, |config| config.max_tail_bytes = 1_000);
    cluster.elect(host(1));
    cluster.cut.insert(host(3));
    for count in 0..300_u16 {
        cluster.propose(host(1), &[&count.to_be_bytes()]);
        cluster.settle();
    }
    cluster.cut.clear();
    cluster.ticks(4);
    assert_eq!(
        cluster.committed_data(host(3)),
        cluster.committed_data(host(1))
    );
    assert_eq!(cluster.committed_data(host(3)).len(), 300);
}

#[test]
fn no_acknowledged_entry_is_lost_when_all_hosts_lose_power() {
    let mut cluster = Cluster::led_by_first(3);
    for count in 0..50_u8 {
        cluster.propose(host(1), &[&[count]]);
        cluster.settle();
    }
    let before = cluster.committed_data(host(1));
    assert_eq!(before.len(), 50);
    for id in 1..=3 {
        cluster.crash(host(id), id);
    }
    cluster.ticks(40);
    let leader = cluster.leader().unwrap();
    cluster.propose(leader, &[b"after"]);
    cluster.settle();
    for id in [1, 2, 3].map(host) {
        assert_eq!(cluster.committed_data(id)[..50], before);
        assert_eq!(cluster.committed_data(id)[50..], [b"after"]);
    }
}

#[test]
fn a_follower_answers_only_once_its_entries_are_durable() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.hosts.get_mut(&host(2)).unwrap().writes = false;
    cluster.propose(host(1), &[b"x"]);
    cluster.settle();
    let follower = &cluster.hosts[&host(2)];
    let request = follower.requests.front().unwrap();
    assert_eq!(request.durability, Durability::Sync);
    assert_eq!(request.then.len(), 1);
    assert_eq!(request.then[0].1.msg_type, MessageType::MsgAppendResponse);
    assert_eq!(request.entries.last().unwrap().data, b"x");
    let matched = cluster.status(host(1)).progress;
    assert_eq!(matched, [(host(2), index(1)), (host(3), index(2))]);
}

#[test]
fn a_leader_counts_itself_only_once_its_entries_are_durable() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.hosts.get_mut(&host(1)).unwrap().writes = false;
    cluster.cut.insert(host(3));
    cluster.propose(host(1), &[b"x"]);
    cluster.settle();
    assert_eq!(cluster.status(host(1)).progress[0], (host(2), index(2)));
    assert_eq!(cluster.status(host(1)).commit, index(1));
    cluster.write(host(1));
    assert_eq!(cluster.status(host(1)).commit, index(2));
}

#[test]
fn a_vote_leaves_only_once_it_is_durable() {
    let mut cluster = Cluster::new(3, 1);
    cluster.hosts.get_mut(&host(2)).unwrap().writes = false;
    cluster.hosts.get_mut(&host(3)).unwrap().writes = false;
    cluster.input(host(1), Input::Campaign);
    cluster.settle();
    // A pre-vote binds no host and is answered at once. The real vote waits for the disk.
    assert_eq!(cluster.status(host(1)).role, Role::Candidate);
    let request = cluster.hosts[&host(2)].requests.back().unwrap();
    assert_eq!(request.hard_state.unwrap().vote, Some(host(1)));
    assert_eq!(
        request.then[0].1.msg_type,
        MessageType::MsgRequestVoteResponse
    );
    cluster.write(host(2));
    cluster.settle();
    assert_eq!(cluster.status(host(1)).role, Role::Leader);
}

#[test]
fn the_election_timeout_waits_for_a_slow_disk() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.hosts.get_mut(&host(2)).unwrap().writes = false;
    cluster.propose(host(1), &[b"x"]);
    cluster.settle();
    cluster.cut = [1, 2].map(host).into();
    cluster.ticks(100);
    assert_eq!(cluster.status(host(2)).role, Role::Follower);
    cluster.hosts.get_mut(&host(2)).unwrap().writes = true;
    cluster.ticks(40);
    assert_eq!(cluster.status(host(2)).role, Role::PreCandidate);
}

#[test]
fn a_leader_is_ready_after_the_entry_of_its_own_term() {
    let cluster = Cluster::led_by_first(3);
    let effects: Vec<_> = cluster
        .effects(host(1))
        .iter()
        .map(|effect| format!("{effect:?}"))
        .collect();
    assert_eq!(
        effects,
        [
            "Committed { upto: LogIndex(1) }",
            "LeaderReady { term: Term(1) }"
        ]
    );
}

#[test]
fn the_term_shows_which_entries_of_a_lost_leader_were_committed() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.cut.insert(host(1));
    cluster.propose(host(1), &[b"lost"]);
    cluster.settle();
    let (_, position) = proposals_accepted(&cluster, host(1))[0];
    assert_eq!(
        position,
        LogPosition {
            term: Term::new(1),
            index: index(2)
        }
    );
    cluster.elect_other(host(2));
    cluster.propose(host(2), &[b"kept"]);
    cluster.settle();
    cluster.cut.clear();
    cluster.ticks(6);
    let effects = cluster.effects(host(1));
    let leader_lost_at = effects
        .iter()
        .position(|effect| matches!(effect, Effect::LeaderLost { term } if *term == Term::new(1)));
    let committed_at = effects
        .iter()
        .position(|effect| matches!(effect, Effect::Committed { upto } if position.index <= *upto));
    assert!(
        leader_lost_at.unwrap() < committed_at.unwrap(),
        "the loss is reported before the watermark passes"
    );
    let entries = cluster.hosts[&host(1)]
        .core
        .entries(position.index, position.index.next(), 1)
        .unwrap();
    assert_ne!(entries[0].term, position.term);
    assert_eq!(cluster.committed_data(host(1)), [b"kept"]);
}

#[test]
fn lost_leadership_is_reported_before_the_next_leaders_commits() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.cut = [2, 3].map(host).into();
    cluster.propose(host(1), &[b"in doubt"]);
    cluster.settle();
    let effects_before = cluster.effects(host(1)).len();
    // One message both ends the leadership and moves the commit index.
    let message = Box::new(Message {
        msg_type: MessageType::MsgHeartbeat,
        from: 2,
        to: 1,
        term: 2,
        commit: 2,
        ..Message::default()
    });
    cluster.input(
        host(1),
        Input::Peer {
            from: host(2),
            message,
        },
    );
    let effects = &cluster.effects(host(1))[effects_before..];
    assert!(
        matches!(
            effects,
            [Effect::LeaderLost { .. }, Effect::Committed { .. }]
        ),
        "{effects:?}"
    );
}

#[test]
fn a_leader_without_a_quorum_steps_down() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.cut.insert(host(1));
    cluster.ticks(25);
    let is_leader_lost = |effect: &&Effect| matches!(effect, Effect::LeaderLost { .. });
    assert_eq!(
        cluster
            .effects(host(1))
            .iter()
            .filter(is_leader_lost)
            .count(),
        1
    );
    assert_ne!(cluster.status(host(1)).role, Role::Leader);
}

#[test]
fn a_returning_host_does_not_unseat_the_leader() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.cut.insert(host(3));
    cluster.ticks(100);
    // The host only held a pre-vote, and never raised the term.
    assert_eq!(cluster.status(host(3)).role, Role::PreCandidate);
    assert_eq!(cluster.status(host(3)).term, Term::new(1));
    cluster.cut.clear();
    cluster.ticks(10);
    assert_eq!(
        (cluster.leader(), cluster.status(host(1)).term),
        (Some(host(1)), Term::new(1))
    );
    let is_leader_lost = |effect: &&Effect| matches!(effect, Effect::LeaderLost { .. });
    assert_eq!(
        cluster
            .effects(host(1))
            .iter()
            .find(is_leader_lost)
            .map(drop),
        None
    );
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    let run = |seed| {
        let mut cluster = Cluster::new(3, seed);
        cluster.trace = Some(String::new());
        cluster.ticks(30);
        if let Some(leader) = cluster.leader() {
            cluster.propose(leader, &[b"a", b"b"]);
            cluster.settle();
            cluster.cut.insert(leader);
        }
        cluster.ticks(60);
        cluster.trace.unwrap()
    };
    for seed in 0..20 {
        assert_eq!(run(seed), run(seed), "seed {seed}");
    }
    assert_ne!(run(1), run(2));
}

#[test]
fn a_follower_refuses_proposals_and_names_the_leader() {
    let mut cluster = Cluster::led_by_first(3);
    let tickets = cluster.propose(host(2), &[b"x"]);
    let hint = Some(host(1));
    assert_eq!(
        refusals(&cluster, host(2)),
        [(tickets[0], Refusal::NotLeader { hint })]
    );
    assert!(cluster.network.is_empty(), "nothing is forwarded");
}

#[test]
fn proposals_without_a_leader_are_refused() {
    let mut cluster = Cluster::new(3, 1);
    let tickets = cluster.propose(host(2), &[b"x"]);
    assert_eq!(
        refusals(&cluster, host(2)),
        [(tickets[0], Refusal::NotLeader { hint: None })]
    );
}

#[test]
fn proposals_over_the_uncommitted_limit_are_refused_as_busy() {
    let mut cluster = Cluster::configured(3, 1, |config| config.max_uncommitted_bytes = 300_000);
    cluster.elect(host(1));
    cluster.cut = [2, 3].map(host).into();
    let tickets = cluster.propose(
        host(1),
        &[&[1; 120_000], &[2; 120_000], &[3; 120_000], &[4; 1]],
    );
    let in_order = [(tickets[2], Refusal::Busy), (tickets[3], Refusal::Busy)];
    assert_eq!(
        refusals(&cluster, host(1)),
        in_order,
        "what would fit overtakes nothing"
    );
    assert_eq!(proposals_accepted(&cluster, host(1)).len(), 2);
    cluster.cut.clear();
    cluster.ticks(4);
    cluster.propose(host(1), &[&[5; 290_000]]);
    cluster.settle();
    assert_eq!(
        cluster.committed_data(host(2)).len(),
        3,
        "room comes back with the commit"
    );
}

#[test]
fn empty_and_oversized_proposals_are_refused() {
    let mut cluster = Cluster::led_by_first(1);
    let large = vec![0; MAX_PROPOSAL_BYTES + 1];
    let tickets = cluster.propose(host(1), &[b"", &large]);
    let expected = [
        (tickets[0], Refusal::Size { bytes: 0 }),
        (tickets[1], Refusal::Size { bytes: large.len() }),
    ];
    assert_eq!(refusals(&cluster, host(1)), expected);
}

#[test]
fn proposals_during_a_transfer_are_refused() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.input(host(1), Input::Transfer { to: host(2) });
    let tickets = cluster.propose(host(1), &[b"x"]);
    assert_eq!(
        refusals(&cluster, host(1)),
        [(tickets[0], Refusal::Transferring { to: host(2) })]
    );
    cluster.settle();
    assert_eq!(cluster.leader(), Some(host(2)));
}

#[test]
fn a_read_returns_an_index_that_covers_all_acknowledged_entries() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.propose(host(1), &[b"x"]);
    cluster.settle();
    for id in [1, 2].map(host) {
        let tickets = [Ticket::new(70), Ticket::new(71)];
        cluster.delivered.clear();
        cluster.inputs(id, tickets.map(|ticket| Input::Read { ticket }).into());
        cluster.settle();
        assert_eq!(
            read_answers(&cluster, id),
            tickets.map(|ticket| (ticket, Some(index(2))))
        );
        let expected_requests = usize::from(id != host(1));
        assert_eq!(
            cluster.delivered_count(MessageType::MsgReadIndex),
            expected_requests,
            "one question for both"
        );
    }
}

#[test]
fn reads_that_raft_drops_silently_are_answered() {
    // No leader is known.
    let mut cluster = Cluster::new(3, 1);
    cluster.input(
        host(1),
        Input::Read {
            ticket: Ticket::new(1),
        },
    );
    assert_eq!(read_answers(&cluster, host(1)), [(Ticket::new(1), None)]);
    // The host leads, but no entry of its term is committed.
    let mut cluster = Cluster::new(3, 1);
    cluster.hosts.get_mut(&host(1)).unwrap().writes = true;
    cluster.input(host(1), Input::Campaign);
    while cluster.status(host(1)).role != Role::Leader {
        for id in [1, 2, 3].map(host) {
            cluster.write(id);
        }
        let in_flight = cluster.network.pop_front().unwrap();
        cluster.deliver(in_flight);
    }
    cluster.input(
        host(1),
        Input::Read {
            ticket: Ticket::new(2),
        },
    );
    assert_eq!(read_answers(&cluster, host(1)), [(Ticket::new(2), None)]);
}

#[test]
fn an_unanswered_read_is_dropped() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.cut.insert(host(2));
    cluster.input(
        host(2),
        Input::Read {
            ticket: Ticket::new(9),
        },
    );
    cluster.ticks(9);
    assert_eq!(read_answers(&cluster, host(2)), []);
    cluster.tick();
    assert_eq!(read_answers(&cluster, host(2)), [(Ticket::new(9), None)]);
}

#[test]
fn an_answer_to_a_read_before_a_restart_is_ignored() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.input(
        host(2),
        Input::Read {
            ticket: Ticket::new(1),
        },
    );
    let first_request = cluster.network.pop_back().unwrap();
    cluster.crash(host(2), 1);
    cluster.ticks(3);
    cluster.input(
        host(2),
        Input::Read {
            ticket: Ticket::new(2),
        },
    );
    let second_request = cluster.network.pop_back().unwrap();
    assert_ne!(
        first_request.message.entries[0].data,
        second_request.message.entries[0].data
    );
    cluster.deliver(first_request);
    cluster.settle();
    assert_eq!(read_answers(&cluster, host(2)), []);
}

#[test]
fn a_follower_forwards_no_request_of_other_hosts() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.input(
        host(2),
        Input::Read {
            ticket: Ticket::new(1),
        },
    );
    let request = cluster.network.pop_back().unwrap().message;
    assert_eq!(request.msg_type, MessageType::MsgReadIndex);
    // Host 3 was the leader when the request was sent.
    let message = Box::new(Message { to: 3, ..*request });
    cluster.input(
        host(3),
        Input::Peer {
            from: host(2),
            message,
        },
    );
    cluster.input(host(3), Input::Transfer { to: host(2) });
    assert!(cluster.network.is_empty(), "{:?}", cluster.network);
    cluster.settle();
    assert_eq!(cluster.leader(), Some(host(1)));
}

#[test]
fn a_voter_with_a_wiped_disk_halts() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.propose(host(1), &[b"acknowledged by host 2"]);
    cluster.settle();
    cluster.wipe(host(2));
    cluster.ticks(3);
    let halt = Halt::ForgotEntries {
        leader: host(1),
        acknowledged: index(2),
        last: index(0),
    };
    assert!(matches!(cluster.effects(host(2)), [Effect::Halt(found)] if *found == halt));
    cluster.ticks(50);
    assert_eq!(
        cluster.effects(host(2)).len(),
        1,
        "there are no further effects"
    );
    cluster.propose(host(1), &[b"the others go on"]);
    cluster.settle();
    assert_eq!(cluster.committed_data(host(3)).len(), 2);
}

#[test]
fn messages_that_no_honest_host_sends_change_nothing() {
    let base = Message {
        msg_type: MessageType::MsgAppend,
        from: 2,
        to: 3,
        term: 9,
        ..Message::default()
    };
    let gap = vec![Entry {
        index: 5,
        term: 1,
        ..Entry::default()
    }]
    .into();
    let future = vec![Entry {
        index: 1,
        term: 10,
        ..Entry::default()
    }]
    .into();
    let kind = |msg_type| Message {
        msg_type,
        ..base.clone()
    };
    let cases = [
        (
            "forged sender",
            Message {
                from: 1,
                ..base.clone()
            },
        ),
        (
            "other receiver",
            Message {
                to: 1,
                ..base.clone()
            },
        ),
        (
            "no term",
            Message {
                term: 0,
                ..base.clone()
            },
        ),
        (
            "gap in entries",
            Message {
                entries: gap,
                ..base.clone()
            },
        ),
        (
            "entry from the future",
            Message {
                entries: future,
                ..base.clone()
            },
        ),
        (
            "vote without a term",
            Message {
                term: 0,
                ..kind(MessageType::MsgRequestVote)
            },
        ),
        ("read without a question", kind(MessageType::MsgReadIndex)),
        ("proposal", kind(MessageType::MsgPropose)),
        ("empty snapshot", kind(MessageType::MsgSnapshot)),
        ("local message", kind(MessageType::MsgHup)),
        (
            "transfer by a follower",
            kind(MessageType::MsgTransferLeader),
        ),
    ];
    for (name, message) in cases {
        let mut cluster = Cluster::led_by_first(3);
        let before = cluster.status(host(3));
        let message = Box::new(message);
        cluster.input(
            host(3),
            Input::Peer {
                from: host(2),
                message,
            },
        );
        assert_eq!(cluster.status(host(3)), before, "{name}");
        assert!(cluster.network.is_empty(), "{name}");
    }
}

#[test]
fn large_appends_are_split() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.cut.insert(host(3));
    for _ in 0..40 {
        cluster.propose(host(1), &[&[7; 100_000]]);
        cluster.settle();
    }
    cluster.cut.clear();
    let mut largest = 0;
    for _ in 0..6 {
        for id in [1, 2, 3].map(host) {
            cluster.input(id, Input::Tick);
        }
        while !cluster.network.is_empty()
            || cluster.hosts.values().any(|host| !host.requests.is_empty())
        {
            for id in [1, 2, 3].map(host) {
                cluster.write(id);
            }
            if let Some(in_flight) = cluster.network.pop_front() {
                largest = largest.max(
                    in_flight
                        .message
                        .entries
                        .iter()
                        .map(|entry| entry.data.len())
                        .sum(),
                );
                cluster.deliver(in_flight);
            }
        }
    }
    assert_eq!(cluster.committed_data(host(3)).len(), 40);
    assert!(
        500_000 < largest && largest <= split::MAX_APPEND_BYTES,
        "{largest}"
    );
}

#[test]
fn a_lost_append_is_sent_again() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.cut.insert(host(3));
    cluster.propose(host(1), &[b"x"]);
    cluster.settle();
    assert!(cluster.committed_data(host(3)).is_empty());
    cluster.cut.clear();
    cluster.input(host(1), Input::Unreachable { host: host(3) });
    cluster.ticks(4);
    assert_eq!(cluster.committed_data(host(3)), [b"x"]);
}

#[test]
fn a_new_member_gets_all_entries_and_membership_survives_a_crash() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.propose(host(1), &[b"early"]);
    cluster.settle();
    cluster.add(host(4), &ConfState::new([1, 2, 3].map(host), []));
    change_membership(&mut cluster, Change::AddLearner(host(4)));
    cluster.ticks(6);
    assert_eq!(cluster.committed_data(host(4)), [b"early"]);
    assert_eq!(cluster.status(host(4)).role, Role::Learner);
    change_membership(&mut cluster, Change::Promote(host(4)));
    cluster.ticks(6);
    for id in 1..=4 {
        cluster.crash(host(id), id);
        let status = cluster.status(host(id));
        assert_eq!(status.voters, [1, 2, 3, 4].map(host), "host {id}");
        assert_eq!(status.learners, []);
    }
    cluster.ticks(40);
    let leader = cluster.leader().unwrap();
    cluster.propose(leader, &[b"late"]);
    cluster.settle();
    assert_eq!(
        cluster.committed_data(host(4)),
        [b"early".as_slice(), b"late"]
    );
}

#[test]
fn membership_survives_a_power_cut_between_any_two_writes() {
    for writes in 0..6 {
        let mut cluster = Cluster::led_by_first(3);
        cluster.cut.insert(host(3));
        change_membership(&mut cluster, Change::AddLearner(host(9)));
        cluster.cut.clear();
        cluster.hosts.get_mut(&host(3)).unwrap().writes = false;
        cluster.ticks(3);
        for _ in 0..writes {
            cluster.write_one(host(3));
            cluster.settle();
        }
        cluster.crash(host(3), writes);
        cluster.ticks(10);
        assert_eq!(
            cluster.status(host(3)).learners,
            [host(9)],
            "after {writes} writes"
        );
    }
}

#[test]
fn a_core_does_not_start_on_a_log_that_lost_committed_entries() {
    let config = CoreConfig::new(host(1));
    let members = ConfState::new([host(1)], []);
    let start = |restored| Core::new(&config, restored, Box::new(NoLog), 1).map(drop);
    let mut restored = Restored::empty(members);
    restored.hard_state.commit = index(5);
    assert!(matches!(
        start(restored),
        Err(CoreError::CommitOutsideLog { .. })
    ));
    let no_members = Restored::empty(ConfState::default());
    assert!(matches!(start(no_members), Err(CoreError::NoVoters)));
}

struct NoLog;

impl EntryReader for NoLog {
    fn entries(
        &self,
        from: LogIndex,
        _until: LogIndex,
        _max_bytes: usize,
    ) -> Result<Vec<LogEntry>, log_format::wal::ReadError> {
        let index = from;
        let last = LogIndex::default();
        Err(log_format::wal::ReadError::Unavailable { index, last })
    }

    fn term(&self, _index: LogIndex) -> Option<Term> {
        None
    }
}

impl Cluster {
    /// Elects `id` while the old leader is disconnected.
    fn elect_other(&mut self, id: HostId) {
        // A voter with a live leader gives no vote, so let its timeout expire first.
        self.ticks(11);
        if self.status(id).role != Role::Leader {
            self.elect(id);
        }
    }
}

fn change_membership(cluster: &mut Cluster, change: Change) -> Ticket {
    let ticket = Ticket::new(1_000_000);
    cluster.input(host(1), Input::ChangeMembers { ticket, change });
    cluster.settle();
    ticket
}

fn proposals_accepted(cluster: &Cluster, id: HostId) -> Vec<(Ticket, LogPosition)> {
    filter_effects(cluster, id, |effect| {
        let Effect::Proposed { ticket, at } = effect else {
            return None;
        };
        Some((*ticket, *at))
    })
}

fn refusals(cluster: &Cluster, id: HostId) -> Vec<(Ticket, Refusal)> {
    filter_effects(cluster, id, |effect| {
        let Effect::Refused { ticket, reason } = effect else {
            return None;
        };
        Some((*ticket, *reason))
    })
}

/// The answered reads, each with its index; `None` for a read that was dropped.
fn read_answers(cluster: &Cluster, id: HostId) -> Vec<(Ticket, Option<LogIndex>)> {
    filter_effects(cluster, id, |effect| {
        if let Effect::ReadDropped { ticket } = effect {
            return Some((*ticket, None));
        }
        let Effect::ReadReady { ticket, index } = effect else {
            return None;
        };
        Some((*ticket, Some(*index)))
    })
}

fn filter_effects<T>(
    cluster: &Cluster,
    id: HostId,
    extract: impl Fn(&Effect) -> Option<T>,
) -> Vec<T> {
    cluster.effects(id).iter().filter_map(extract).collect()
}
