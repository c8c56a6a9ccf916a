//! Membership changes, one at a time.

use super::*;

fn request_change(cluster: &mut Cluster, id: u64, change: Change) -> Ticket {
    let ticket = Ticket::new(2_000_000);
    cluster.input(host(id), Input::ChangeMembers { ticket, change });
    ticket
}

fn reported_changes(cluster: &Cluster, id: u64) -> Vec<(LogIndex, ConfState)> {
    filter_effects(cluster, host(id), |effect| {
        let Effect::MembersChanged { index, conf_state } = effect else {
            return None;
        };
        Some((*index, conf_state.clone()))
    })
}

#[test]
fn every_host_reports_membership_changes_with_their_entry() {
    let mut cluster = Cluster::led_by_first(3);
    let ticket = request_change(&mut cluster, 1, Change::Demote(host(3)));
    cluster.settle();
    cluster.ticks(3);
    let (proposed_ticket, at) = proposals_accepted(&cluster, host(1))[0];
    assert_eq!((proposed_ticket, at.index), (ticket, index(2)));
    let members = ConfState::new([1, 2].map(host), [host(3)]);
    for id in 1..=3 {
        assert_eq!(
            reported_changes(&cluster, id),
            [(index(2), members.clone())],
            "host {id}"
        );
    }
    let entries = cluster.hosts[&host(2)]
        .core
        .entries(index(1), index(9), 1_000)
        .unwrap();
    let founders = ConfState::new([1, 2, 3].map(host), []);
    let folded = entries.iter().fold(founders, members_after);
    assert_eq!(folded, members, "folding the log gives the same members");
}

#[test]
fn a_learner_forgets_a_lost_leader() {
    let mut cluster = Cluster::led_by_first(2);
    request_change(&mut cluster, 1, Change::Demote(host(2)));
    cluster.settle();
    cluster.ticks(100);
    assert_eq!(cluster.status(host(2)).leader, Some(host(1)));
    cluster.cut.insert(host(1));
    cluster.ticks(100);
    assert_eq!(cluster.status(host(2)).leader, None);
    cluster.cut.clear();
    cluster.ticks(10);
    assert_eq!(cluster.status(host(2)).leader, Some(host(1)));
}

#[test]
fn a_second_change_is_refused_while_the_first_is_not_in_force() {
    let mut cluster = Cluster::led_by_first(3);
    request_change(&mut cluster, 1, Change::AddLearner(host(4)));
    let second = request_change(&mut cluster, 1, Change::AddLearner(host(5)));
    assert_eq!(
        refusals(&cluster, host(1)),
        [(second, Refusal::ChangePending)]
    );
    cluster.settle();
    assert_eq!(
        cluster.status(host(1)).learners,
        [host(4)],
        "no empty entry in its place"
    );
    request_change(&mut cluster, 1, Change::AddLearner(host(5)));
    cluster.settle();
    assert_eq!(cluster.status(host(1)).learners, [4, 5].map(host));
}

#[test]
fn inapplicable_changes_are_refused_without_an_entry() {
    let mut cluster = Cluster::led_by_first(3);
    let cases = [
        (
            2,
            Change::AddLearner(host(4)),
            Refusal::NotLeader {
                hint: Some(host(1)),
            },
        ),
        (1, Change::AddLearner(host(2)), Refusal::ChangeInapplicable),
        (1, Change::Promote(host(2)), Refusal::ChangeInapplicable),
        (1, Change::Promote(host(9)), Refusal::ChangeInapplicable),
        (1, Change::Demote(host(9)), Refusal::ChangeInapplicable),
        (1, Change::Remove(host(9)), Refusal::ChangeInapplicable),
        (1, Change::Remove(host(1)), Refusal::ChangeInapplicable),
        (1, Change::Demote(host(1)), Refusal::ChangeInapplicable),
    ];
    let last = cluster.status(host(1)).last;
    for (id, requested, reason) in cases {
        let ticket = request_change(&mut cluster, id, requested);
        assert_eq!(
            refusals(&cluster, host(id)).last(),
            Some(&(ticket, reason)),
            "{requested:?}"
        );
    }
    assert_eq!(cluster.status(host(1)).last, last);
    cluster.input(host(1), Input::Transfer { to: host(2) });
    let during_transfer = request_change(&mut cluster, 1, Change::AddLearner(host(4)));
    let reason = Refusal::Transferring { to: host(2) };
    assert_eq!(
        refusals(&cluster, host(1)).last(),
        Some(&(during_transfer, reason))
    );
}

#[test]
fn an_old_leader_is_replaced_and_removed_without_interruption() {
    let mut cluster = Cluster::led_by_first(3);
    cluster.propose(host(1), &[b"before"]);
    cluster.settle();
    cluster.add(host(4), &ConfState::new([1, 2, 3].map(host), []));
    for requested in [Change::AddLearner(host(4)), Change::Promote(host(4))] {
        request_change(&mut cluster, 1, requested);
        cluster.ticks(4);
    }
    cluster.input(host(1), Input::Transfer { to: host(4) });
    cluster.ticks(4);
    assert_eq!(cluster.leader(), Some(host(4)));
    request_change(&mut cluster, 4, Change::Remove(host(1)));
    cluster.ticks(4);
    cluster.propose(host(4), &[b"after"]);
    cluster.settle();
    assert_eq!(
        cluster.committed_data(host(3)),
        [b"before".as_slice(), b"after"]
    );
    assert_eq!(cluster.status(host(4)).voters, [2, 3, 4].map(host));
    // The removed host cannot unseat a leader, whatever it tries.
    cluster.ticks(60);
    assert_eq!(cluster.status(host(4)).role, Role::Leader);
}

#[test]
fn a_leader_steps_down_when_a_committed_entry_takes_its_vote() {
    for change_made in [Change::Remove(host(2)), Change::Demote(host(2))] {
        let mut cluster = Cluster::led_by_first(3);
        request_change(&mut cluster, 1, change_made);
        // Both have the entry, and the leader never gets their responses.
        let messages = std::mem::take(&mut cluster.network);
        for in_flight in messages {
            cluster.deliver(in_flight);
        }
        cluster.cut.insert(host(1));
        cluster.settle();
        // A voter with a live leader gives no vote, so let its timeout expire first.
        cluster.ticks(11);
        cluster.input(host(2), Input::Campaign);
        cluster.settle();
        cluster.ticks(2);
        assert_ne!(
            cluster.status(host(2)).role,
            Role::Leader,
            "{change_made:?}"
        );
        assert!(
            !cluster.status(host(2)).voters.contains(&host(2)),
            "{change_made:?} is in force"
        );
        // The remaining hosts continue.
        cluster.cut.clear();
        cluster.ticks(60);
        let leader = cluster.leader().unwrap();
        assert_ne!(leader, host(2));
        cluster.propose(leader, &[b"on"]);
        cluster.settle();
        cluster.ticks(3);
        assert_eq!(cluster.committed_data(host(3)), [b"on"]);
    }
}

/// A log of five entries. The second removes host 1, and the fourth takes the vote of host 3.
struct TwoChanges;

impl EntryReader for TwoChanges {
    fn entries(
        &self,
        from: LogIndex,
        until: LogIndex,
        _max_bytes: usize,
    ) -> Result<Vec<LogEntry>, log_format::wal::ReadError> {
        let entry = |at: u64| {
            let position = LogPosition {
                term: Term::new(1),
                index: index(at),
            };
            match at {
                2 => Change::Remove(host(1)).entry(position),
                4 => Change::Demote(host(3)).entry(position),
                _ => Some(entry::from_raft(Entry {
                    index: at,
                    term: 1,
                    ..Entry::default()
                })),
            }
        };
        Ok((from.get()..until.get()).filter_map(entry).collect())
    }

    fn term(&self, _index: LogIndex) -> Option<Term> {
        Some(Term::new(1))
    }
}

#[test]
fn a_host_with_two_unapplied_changes_applies_the_first() {
    let mut restored = Restored::empty(ConfState::new([1, 2, 3].map(host), []));
    restored.hard_state.term = Term::new(1);
    restored.hard_state.commit = index(1);
    restored.last = index(5);
    let mut core = Core::new(&CoreConfig::new(host(3)), restored, Box::new(TwoChanges), 7).unwrap();
    let mut effects = Vec::new();
    core.handle(Input::Tick, &mut effects);
    assert_eq!(
        core.status().commit,
        index(2),
        "and no further: the second may be nowhere else"
    );
    assert_eq!(core.status().voters, [2, 3].map(host));
    let mut asked_hosts = Vec::new();
    for _ in 0..40 {
        core.handle(Input::Tick, &mut effects);
        for effect in std::mem::take(&mut effects) {
            if let Effect::Persist(request) = effect {
                core.handle(
                    Input::Persisted {
                        number: request.number,
                    },
                    &mut effects,
                );
            } else if let Effect::Send { to, message } = effect
                && message.msg_type == MessageType::MsgRequestPreVote
            {
                asked_hosts.push(to);
            }
        }
    }
    assert!(
        asked_hosts.contains(&host(2)) && !asked_hosts.contains(&host(1)),
        "{asked_hosts:?}"
    );
}

#[test]
fn a_leader_without_a_vote_answers_no_read() {
    let mut cluster = Cluster::led_by_first(2);
    request_change(&mut cluster, 1, Change::Demote(host(2)));
    // Host 2 has the entry, and neither host knows that it is committed.
    let messages = std::mem::take(&mut cluster.network);
    for in_flight in messages {
        cluster.deliver(in_flight);
    }
    cluster.network.clear();
    cluster.input(host(1), Input::Transfer { to: host(2) });
    cluster.settle();
    cluster.ticks(3);
    cluster.cut.insert(host(1));
    let ticket = Ticket::new(9);
    cluster.input(host(2), Input::Read { ticket });
    cluster.settle();
    assert!(
        !read_answers(&cluster, host(2)).contains(&(ticket, Some(cluster.status(host(2)).commit)))
    );
}
