//! The groups of a busy leader.

use super::*;

#[test]
fn a_busy_leader_proposes_its_next_group_with_the_commit_of_the_last() {
    let mut cluster = Cluster::with_leader([ONE, TWO, THREE]);
    let leader = cluster.leader();
    let now = cluster.now;
    let (follower, append) = propose(&mut cluster, 1..=4, now).swap_remove(0);
    for number in [5, 6] {
        assert_eq!(
            entries(&propose(&mut cluster, number..=number, now)),
            [0; 0]
        );
    }
    let answers = run_iteration(
        &mut cluster,
        follower,
        vec![Input::Peer {
            from: leader,
            message: append,
        }],
        now,
    );
    let answers = answers.into_iter().map(|(_, message)| Input::Peer {
        from: follower,
        message,
    });
    let sent = run_iteration(&mut cluster, leader, answers.collect(), now);
    assert_eq!(entries(&sent), [2, 2], "one message for each follower");
    assert_eq!(cluster.host(leader).replies.len(), 4);
    let (_, message) = sent
        .into_iter()
        .find(|(to, _)| *to == follower)
        .expect("it gets the group");
    run_iteration(
        &mut cluster,
        follower,
        vec![Input::Peer {
            from: leader,
            message,
        }],
        now,
    );
    assert_eq!(
        cluster.node(follower).applied(),
        cluster.node(leader).applied()
    );
}

#[test]
fn a_group_waits_for_distant_hosts_only_briefly() {
    let mut cluster = Cluster::with_leader([ONE, TWO, THREE]);
    let leader = cluster.leader();
    let now = cluster.now;
    propose(&mut cluster, 1..=4, now);
    assert_eq!(entries(&propose(&mut cluster, 5..=5, now)), [0; 0]);
    let until = cluster
        .node(leader)
        .batch_deadline(at(now))
        .expect("it is busy");
    assert!(until < now + TICK);
    assert_eq!(
        entries(&run_iteration(&mut cluster, leader, Vec::new(), until)),
        [1, 1]
    );
}

#[test]
fn single_commands_do_not_wait_for_a_commit() {
    let mut cluster = Cluster::with_leader([ONE, TWO, THREE]);
    let now = cluster.now;
    for number in 1..=3 {
        assert_eq!(
            entries(&propose(&mut cluster, number..=number, now)),
            [1, 1]
        );
    }
}

type Sent = Vec<(HostId, PeerMessage)>;

fn propose(cluster: &mut Cluster, numbers: std::ops::RangeInclusive<u8>, now: Duration) -> Sent {
    let submit = |number: u8| {
        let body = block(&format!("192.0.2.{number}"));
        Input::Submit {
            ticket: Ticket::new(number.into()),
            id: id(number),
            by: ana(),
            body,
        }
    };
    run_iteration(
        cluster,
        cluster.leader(),
        numbers.map(submit).collect(),
        now,
    )
}

/// Gives a host inputs and the reports of its writer; delivers nothing that it sends.
fn run_iteration(cluster: &mut Cluster, id: HostId, mut inputs: Vec<Input>, now: Duration) -> Sent {
    let host = cluster.hosts.get_mut(&id).expect("the host exists");
    let mut sent = Vec::new();
    loop {
        let mut outputs = Vec::new();
        let mut reports = std::collections::VecDeque::new();
        host.node.handle_all(inputs, at(now), &mut outputs);
        sent.extend(
            outputs
                .into_iter()
                .flat_map(|output| host.carry_out(output, &mut reports, id)),
        );
        inputs = reports.into_iter().map(|(_, input)| input).collect();
        if inputs.is_empty() {
            return sent;
        }
    }
}

/// How many entries each of Raft's messages has.
fn entries(sent: &Sent) -> Vec<usize> {
    let counts = sent.iter().filter_map(|(_, message)| {
        let PeerMessage::Raft(message) = message else {
            return None;
        };
        Some(message.entries.len())
    });
    counts.collect()
}
