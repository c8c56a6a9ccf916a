//! Hosts join and leave the cluster.

use super::*;

#[test]
fn a_leader_that_is_removed_gives_way_though_a_host_that_is_called_active_is_dead() {
    let mut cluster = Cluster::with_leader([ONE, TWO, THREE]);
    let old = cluster.leader();
    let mut others = [ONE, TWO, THREE].into_iter().filter(|host| *host != old);
    let dead = others.next().expect("two follow");
    let successor = others.next().expect("two follow");
    cluster.cut.insert(dead);
    let outcome = cluster.submit(old, id(1), CommandBody::RemoveHost { host: old });
    assert!(matches!(outcome, Outcome::Committed { .. }), "{outcome:?}");
    cluster.pass(Duration::from_secs(30));
    assert_eq!(cluster.node(successor).consensus().role, Role::Leader);
    assert_eq!(cluster.node(successor).consensus().voters, [successor]);
    let outcome = cluster.submit(successor, id(2), block("192.0.2.1"));
    assert!(matches!(outcome, Outcome::Committed { .. }), "{outcome:?}");
}

#[test]
fn the_only_host_with_the_old_chapters_stays_until_another_has_them() {
    let mut cluster = Cluster::with_leader([ONE, TWO]);
    let old = cluster.leader();
    let new = if old == ONE { TWO } else { ONE };
    let status = wire::Ping {
        lacks_chapters: true,
        ..wire::Ping::default()
    }
    .encode()
    .into();
    let message = PeerMessage::Ping {
        sent_at: at(cluster.now).wall,
        status,
    };
    cluster.give(old, Input::Peer { from: new, message });
    let outcome = cluster.submit(old, id(1), CommandBody::RemoveHost { host: old });
    assert!(
        matches!(&outcome, Outcome::Rejected(refusal) if refusal.code == "host_lags"),
        "{outcome:?}"
    );
    cluster.pass(Duration::from_secs(2));
    let outcome = cluster.submit(old, id(2), CommandBody::RemoveHost { host: old });
    assert!(matches!(outcome, Outcome::Committed { .. }), "{outcome:?}");
}

#[test]
fn a_refusal_waits_for_what_it_rests_on_also_behind_a_change_of_members() {
    let mut cluster = Cluster::with_leader([ONE]);
    let now = at(cluster.now + TICK);
    let peer = Some("127.0.0.1:1".parse().expect("an address"));
    let KnownHost {
        host,
        name,
        addresses,
    } = known(TWO);
    let name = Text::new(name.as_bytes());
    let outcome = cluster.submit(
        ONE,
        id(1),
        CommandBody::EnrolHost {
            host,
            name,
            addresses,
            peer,
        },
    );
    assert!(matches!(outcome, Outcome::Committed { .. }), "{outcome:?}");
    let node = &mut cluster.hosts.get_mut(&ONE).expect("the host exists").node;
    let mut iteration = |input: Input| {
        let mut outputs = Vec::new();
        node.handle_all([input], now, &mut outputs);
        outputs
    };
    let written = |outputs: Vec<Output>| -> (u64, EntryKind) {
        let request = outputs.into_iter().find_map(|output| {
            let Output::Persist(request) = output else {
                return None;
            };
            (!request.entries.is_empty()).then_some(request)
        });
        let request = request.expect("something is written");
        (
            request.number,
            request.entries.first().expect("an entry").kind,
        )
    };
    let refused = |outputs: &[Output]| {
        let is_refused = |output: &Output| {
            matches!(
                output,
                Output::Reply {
                    outcome: Outcome::Rejected(_),
                    ..
                }
            )
        };
        outputs.iter().any(is_refused)
    };
    let (change, kind) = written(iteration(Input::Tick));
    assert_eq!(kind, EntryKind::ConfChange);
    // Both commands change version 0 of the settings, while the membership change is still being
    // written.
    for ticket in [2, 3] {
        let changes = vec![log_format::event::SettingChange::BlockSeconds(vec![
            u64::from(ticket) * 60,
        ])];
        let body = CommandBody::ChangeSettings {
            expected_version: 0,
            changes,
        };
        let input = Input::Submit {
            ticket: Ticket::new(ticket.into()),
            id: id(ticket),
            by: ana(),
            body,
        };
        assert!(!refused(&iteration(input)));
    }
    let outputs = iteration(Input::Persisted { number: change });
    assert!(
        !refused(&outputs),
        "the one is not even proposed: {outputs:?}"
    );
    let (settings, kind) = written(outputs);
    assert_eq!(kind, EntryKind::Normal);
    assert!(refused(&iteration(Input::Persisted { number: settings })));
}
