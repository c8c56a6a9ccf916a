//! Permissions that the leader checks, hosts of two versions, and a log that is ahead of the clock.

use log_format::event::{
    Credential, CredentialKind, HostEnrolled, HostRole, KnownSource, KnownSourcesSeen, LEVEL,
    LevelRaised, OLDEST_LEVEL, SessionEnd, SessionsEnded, SignedIn, TOO_OLD,
};
use log_format::ids::{CredentialId, JoinTokenId, Level};

use super::*;

const SESSION: CredentialId = CredentialId::new([4; 16]);
/// The level of a later release.
const NEXT_LEVEL: Level = Level::new(LEVEL.get() + 1);

#[test]
fn new_events_wait_until_every_host_reads_them() {
    let mut cluster = Cluster::with_leader([ONE, TWO, THREE]);
    let answer = |cluster: &Cluster| {
        let leader = cluster.node(cluster.leader());
        leader.refuse_if_level_lacking(&leader.model(), NEXT_LEVEL)
    };
    assert_eq!(
        answer(&cluster),
        Some(Outcome::Busy),
        "no host has reported its version yet"
    );
    cluster.report_levels([(ONE, NEXT_LEVEL), (TWO, NEXT_LEVEL), (THREE, LEVEL)]);
    let Some(Outcome::Rejected(refusal)) = answer(&cluster) else {
        panic!("{:?}", answer(&cluster))
    };
    assert!(
        refusal.code == "older_host" && refusal.detail.starts_with("host 3 "),
        "{refusal:?}"
    );
    assert_eq!(
        code(cluster.submit(TWO, id(1), block("192.0.2.1"))),
        "committed"
    );
    assert_eq!(cluster.node(THREE).model().level(), LEVEL);
    cluster.report_levels([(THREE, NEXT_LEVEL)]);
    assert_eq!(
        (cluster.node(THREE).model().level(), answer(&cluster)),
        (NEXT_LEVEL, None)
    );
}

#[test]
fn the_first_decision_of_a_new_cluster_raises_its_level() {
    let mut cluster = Cluster::new([ONE, TWO, THREE]);
    cluster.cut.insert(THREE);
    cluster.give(ONE, Input::Observe(attack("192.0.2.1")));
    cluster.pass(Duration::from_secs(5));
    assert_eq!(
        cluster.events(TWO).first(),
        Some(&level_raised(OLDEST_LEVEL))
    );
    assert!(cluster.verdict(TWO, "192.0.2.1").drops());
}

#[test]
fn an_old_log_is_raised_first_though_a_member_is_down_and_has_reported_no_level() {
    let all = [ONE, TWO, THREE];
    let old = level_raised(Level::new(4));
    let mut cluster = Cluster::new(all);
    for host in all {
        let index = LogIndex::new(1);
        let term = Term::new(1);
        let data = envelope(9, old.clone());
        let entry = LogEntry {
            index,
            term,
            kind: EntryKind::Normal,
            data,
        };
        let hard_state = HardState {
            term,
            vote: None,
            commit: index,
        };
        cluster.hosts.insert(
            host,
            Host::new(host, &all, |wal| append(wal, hard_state, &[entry])),
        );
    }
    cluster.cut.insert(THREE);
    cluster.ask(ONE, id(1), block("192.0.2.1"));
    cluster.pass(Duration::from_secs(5));
    assert_eq!(cluster.events(TWO)[..2], [old, level_raised(OLDEST_LEVEL)]);
    assert_eq!(
        code(cluster.submit(TWO, id(2), block("192.0.2.2"))),
        "committed"
    );
}

fn level_raised(level: Level) -> Event {
    LevelRaised { level }.into()
}

#[test]
fn a_host_that_is_too_old_is_refused_with_the_way_to_upgrade_it() {
    let mut cluster = Cluster::with_leader([ONE, TWO, THREE]);
    cluster.report_levels([
        (ONE, LEVEL),
        (TWO, LEVEL),
        (THREE, Level::new(OLDEST_LEVEL.get() - 1)),
    ]);
    let refused = cluster.submit(THREE, id(1), block("192.0.2.1"));
    assert!(format!("{refused:?}").contains(TOO_OLD), "{refused:?}");
    assert_eq!(
        code(cluster.submit(TWO, id(2), block("192.0.2.2"))),
        "committed"
    );
    let manual = include_str!("../../../docs/upgrade.md").replace('\n', " ");
    assert!(manual.contains(TOO_OLD));
}

#[test]
fn an_observation_above_the_level_of_the_log_is_dropped_and_holds_up_no_attack() {
    let mut cluster = Cluster::new([ONE, TWO, THREE]);
    let report = |last: u8| {
        let source = [198, 51, 100, last].into();
        let system = [203, 0, 113, 18].into();
        let pairs = vec![KnownSource {
            source,
            system,
            accounts: 2,
            shared_port: None,
            is_trunk: false,
        }];
        Input::Observe(Observation {
            fact: KnownSourcesSeen { pairs }.into(),
            ..attack("192.0.2.1")
        })
    };
    cluster.give(TWO, report(1));
    cluster.give(TWO, Input::Observe(attack("192.0.2.1")));
    cluster.pass(Duration::from_secs(5));
    assert!(cluster.verdict(THREE, "192.0.2.1").drops());
    cluster.give(TWO, report(2));
    cluster.pass(Duration::from_secs(1));
    let model = cluster.node(THREE).model().clone();
    let pairs = model.known_sources().pairs(at(cluster.now).wall);
    assert_eq!(
        pairs
            .map(|pair| pair.source.to_string())
            .collect::<Vec<_>>(),
        ["198.51.100.2"]
    );
}

#[test]
fn the_leader_refuses_a_session_that_has_ended() {
    let mut cluster = Cluster::with_leader([ONE, TWO, THREE]);
    let follower = if cluster.leader() == ONE { TWO } else { ONE };
    assert_eq!(
        code(cluster.submit(THREE, id(1), sign_in(follower))),
        "speaks_for_another"
    );
    cluster.submit(follower, id(2), sign_in(follower));
    assert_eq!(
        cluster.submit_in_session(follower, id(3), block("192.0.2.1")),
        "committed"
    );
    let ended = SessionsEnded {
        sessions: vec![SESSION],
        cause: SessionEnd::Revoked,
        by: Actor::System,
    };
    cluster.submit(THREE, id(4), CommandBody::EndSessions(ended));
    cluster.submit(follower, id(5), sign_in(follower));
    assert_eq!(
        cluster.submit_in_session(follower, id(6), block("192.0.2.2")),
        "session_ended"
    );
}

#[test]
fn a_sensor_only_host_cannot_pass_for_a_leader_or_stop_a_host() {
    let mut cluster = Cluster::with_leader([ONE]);
    cluster.cut.insert(TWO);
    cluster.submit(ONE, id(1), issue(1, 60));
    assert_eq!(code(cluster.submit(ONE, id(2), join(1))), "committed");
    cluster.pass(Duration::from_secs(1));
    let now = at(cluster.now);
    let mut outputs = Vec::new();
    let node = &mut cluster.hosts.get_mut(&ONE).expect("the host exists").node;
    node.handle_all([Input::Tick, Input::Tick], now, &mut outputs);
    // The leader's own heartbeat comes back with a higher term.
    let heartbeat = outputs.into_iter().find_map(|output| {
        let Output::Send {
            message: PeerMessage::Raft(message),
            ..
        } = output
        else {
            return None;
        };
        Some(message)
    });
    let mut forged = heartbeat.expect("a leader sends heartbeats");
    forged.from = 2;
    forged.to = 1;
    forged.term = 99;
    cluster.give(
        ONE,
        Input::Peer {
            from: TWO,
            message: PeerMessage::Raft(forged),
        },
    );
    cluster.give(ONE, Input::IncarnationMismatch { by: TWO });
    assert_eq!(cluster.node(ONE).consensus().leader, Some(ONE));
}

#[test]
fn one_witness_joins_with_a_voters_token() {
    let mut cluster = Cluster::with_leader([ONE, TWO]);
    cluster.cut.insert(THREE);
    cluster.submit(ONE, id(1), issue(1, 900));
    for token in [2, 3] {
        cluster.submit(ONE, id(token), issue_for_voter(token));
    }
    assert_eq!(
        code(cluster.submit(ONE, id(5), join_as(1, true))),
        "not_a_voter",
        "a sensor's token"
    );
    assert_eq!(
        code(cluster.submit(ONE, id(6), join_as(2, true))),
        "committed"
    );
    assert!(cluster.node(ONE).model().is_witness(THREE));
    assert_eq!(
        code(cluster.submit(ONE, id(7), join_as(3, true))),
        "not_a_voter",
        "a second one"
    );
    assert_eq!(
        code(cluster.submit(ONE, id(8), CommandBody::RemoveHost { host: TWO })),
        "committed"
    );
    cluster.pass(Duration::from_secs(5));
    assert_eq!(
        code(cluster.submit(ONE, id(9), CommandBody::RemoveHost { host: ONE })),
        "last_host"
    );
}

#[test]
fn a_witness_leads_only_while_no_other_host_can() {
    let all = [ONE, TWO, THREE];
    let mut cluster = Cluster::new(all);
    let name = Text::new(b"witness");
    let role = HostRole::Witness;
    let enrolled = HostEnrolled {
        host: THREE,
        name,
        addresses: Vec::new(),
        peer: None,
        role,
        token: None,
    };
    for host in all {
        let index = LogIndex::new(1);
        let term = Term::new(1);
        let data = envelope(9, enrolled.clone().into());
        let entry = LogEntry {
            index,
            term,
            kind: EntryKind::Normal,
            data,
        };
        let hard_state = HardState {
            term,
            vote: None,
            commit: index,
        };
        cluster.hosts.insert(
            host,
            Host::new(host, &all, |wal| append(wal, hard_state, &[entry])),
        );
    }
    cluster.pass(Duration::from_secs(10));
    assert_ne!(cluster.leader(), THREE);
    let transfer = CommandBody::TransferLeadership { to: THREE };
    assert_eq!(code(cluster.submit(ONE, id(1), transfer)), "not_a_voter");
    for (host, state) in [
        (ONE, DiskState::Low),
        (TWO, DiskState::Low),
        (THREE, DiskState::Ample),
    ] {
        cluster.give(host, disk(state));
    }
    cluster.pass(Duration::from_secs(10));
    assert_eq!(cluster.leader(), THREE);
    cluster.give(TWO, disk(DiskState::Ample));
    cluster.pass(Duration::from_secs(10));
    assert_eq!(cluster.leader(), TWO);
}

#[test]
fn a_start_with_a_clock_a_day_ahead_stretches_no_time_limit() {
    let mut cluster = Cluster::with_leader([ONE]);
    cluster.cut.insert(TWO);
    cluster.submit(ONE, id(1), issue(1, 900));
    cluster.behind = Duration::from_secs(86_400);
    cluster.pass(Duration::from_secs(20));
    assert_eq!(
        code(cluster.submit(ONE, id(2), join(1))),
        "token_expired",
        "issued by the wrong clock"
    );
    for token in [2, 3] {
        cluster.submit(ONE, id(10 + token), issue(token, 60));
    }
    cluster.submit(ONE, id(3), block_for("192.0.2.1", 60));
    let is_blocked = |cluster: &Cluster| cluster.node(ONE).model().next_expiry().is_some();
    cluster.pass(Duration::from_secs(59));
    assert!(is_blocked(&cluster));
    assert_eq!(code(cluster.submit(ONE, id(4), join(2))), "committed");
    cluster.pass(Duration::from_secs(2));
    assert!(!is_blocked(&cluster));
    assert_eq!(code(cluster.submit(ONE, id(5), join(3))), "token_expired");
    // Time counts while the host is down, too.
    let model = cluster.node(ONE).model();
    let hour = Duration::from_secs(3_600);
    let after_a_stop = model.log_time(at(cluster.now + hour).wall.before(cluster.behind));
    assert!(hour / 2 <= after_a_stop.since(model.last_accepted_at()));
}

impl Cluster {
    fn report_levels<const N: usize>(&mut self, levels: [(HostId, Level); N]) {
        for (host, level) in levels {
            let status = HostStatus {
                version: "1".to_owned(),
                level,
                ..HostStatus::default()
            }
            .into();
            self.give(
                host,
                Input::Status {
                    status,
                    panic_open: None,
                },
            );
        }
        self.pass(Duration::from_secs(3));
    }

    fn submit_in_session(&mut self, host: HostId, id: CommandId, body: CommandBody) -> String {
        let credential = Credential {
            kind: CredentialKind::Session,
            id: SESSION,
            address: [192, 0, 2, 9].into(),
        };
        self.tickets += 1;
        let ticket = Ticket::new(self.tickets);
        let by = Caller {
            credential: Some(credential),
            ..ana()
        };
        self.give(
            host,
            Input::Submit {
                ticket,
                id,
                by,
                body,
            },
        );
        self.pass(Duration::from_secs(1));
        code(self.host(host).replies[&ticket].clone())
    }
}

fn code(outcome: Outcome) -> String {
    match outcome {
        Outcome::Committed { .. } => "committed".to_owned(),
        Outcome::Rejected(refusal) => refusal.code,
        Outcome::Unknown | Outcome::Busy => format!("{outcome:?}"),
    }
}

fn sign_in(host: HostId) -> CommandBody {
    let address = [192, 0, 2, 9].into();
    let at = Timestamp::ZERO;
    let by = ana().actor;
    CommandBody::RecordSignIn(SignedIn {
        session: SESSION,
        host,
        address,
        at,
        by,
    })
}

fn issue(token: u8, seconds: u64) -> CommandBody {
    let token = JoinTokenId::new([token; 16]);
    let role = HostRole::SensorOnly;
    CommandBody::IssueJoinToken {
        token,
        verifier: [0; 32],
        role,
        seconds: Some(seconds),
    }
}

fn issue_for_voter(token: u8) -> CommandBody {
    let token = JoinTokenId::new([token; 16]);
    let role = HostRole::VoterCapable;
    CommandBody::IssueJoinToken {
        token,
        verifier: [0; 32],
        role,
        seconds: None,
    }
}

fn join(token: u8) -> CommandBody {
    join_as(token, false)
}

fn join_as(token: u8, is_witness: bool) -> CommandBody {
    let name = Text::new(&[b'a' + token]);
    let peer = ([10, 0, 1, token], 7_100).into();
    CommandBody::JoinHost {
        token: JoinTokenId::new([token; 16]),
        name,
        addresses: Vec::new(),
        peer,
        is_witness,
    }
}
