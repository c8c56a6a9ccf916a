//! Rights that the leader checks, hosts of two versions, and a log that is ahead of the clock.

use log_format::event::{
    Cpus, Credential, CredentialKind, Destination, EngineKind, FailoverMode, FailoverPolicy,
    HostCapabilities, HostRole, LEVEL, OLDEST_LEVEL, Output as StepOutput, Pool, Schedule, Selection,
    SessionEnd, SessionsEnded, SignedIn, Source, Standing, StandingSeen, Step, StoreKind, TOO_OLD, Template,
    Virtualization, VpsNetwork, VpsOption,
};
use log_format::ids::{CredentialId, JoinTokenId, Level};
use projections::decide::{ComputeCommand, NewVps, NicRequest, Report, SYSTEM};

use super::*;

const SESSION: CredentialId = CredentialId::new([4; 16]);

#[test]
fn new_events_wait_until_every_host_reads_them() {
    let mut cluster = Cluster::led([ONE, TWO, THREE]);
    cluster.report_levels([(ONE, LEVEL), (TWO, LEVEL), (THREE, Level::new(3))]);
    assert_eq!(code(cluster.submit(ONE, id(1), add_network())), "older_host");
    assert_eq!(code(cluster.submit(TWO, id(2), block("192.0.2.1"))), "committed");
    cluster.report_levels([(THREE, LEVEL)]);
    assert_eq!(cluster.node(THREE).model().level(), LEVEL);
    assert_eq!(code(cluster.submit(ONE, id(3), add_network())), "committed");
}

#[test]
fn with_a_host_of_level_4_a_plain_server_is_made_and_a_limit_or_an_address_waits() {
    let mut cluster = Cluster::led([ONE, TWO, THREE]);
    cluster.report_levels([(ONE, LEVEL), (TWO, LEVEL), (THREE, Level::new(4))]);
    let create = |name: &str, options| {
        CommandBody::compute(ComputeCommand::create(
            NewVps::named(name, Source::Template("busybox".to_owned())),
            options,
            None,
        ))
    };
    let survey = CommandBody::compute(ComputeCommand::Report(Report::Survey(Some(capabilities()), 20)));
    for (number, body) in (1..).zip([add_network(), survey, create("plain", Vec::new())]) {
        assert_eq!(code(cluster.submit(ONE, id(number), body)), "committed");
    }
    let compute = cluster.node(ONE).model().compute();
    let (vps, job) = (compute.named("plain").unwrap().id, compute.jobs().next().unwrap().id);
    let made = Report::Step { job, step: Step::MakeVolume, failures: 0, result: Ok(StepOutput::Done) };
    assert_eq!(
        code(cluster.submit(ONE, id(4), CommandBody::compute(ComputeCommand::Report(made)))),
        "committed"
    );
    // Its event has schema 1, but an older host would not apply it.
    let readdress = ComputeCommand::ChangeAddress(vps, [10, 1, 0, 2].into(), NicRequest::default());
    let later = [create("limited", vec![VpsOption::Cpus(Cpus(150))]), CommandBody::compute(readdress)];
    for (number, body) in (5..).zip(later.clone()) {
        assert_eq!(code(cluster.submit(ONE, id(number), body)), "older_host");
    }
    cluster.report_levels([(THREE, LEVEL)]);
    for (number, body) in (7..).zip(later) {
        assert_eq!(code(cluster.submit(ONE, id(number), body)), "committed");
    }
}

#[test]
fn with_a_host_of_level_10_failovers_priorities_and_drains_wait() {
    let mut cluster = Cluster::led([ONE, TWO, THREE]);
    cluster.report_levels([(ONE, LEVEL), (TWO, LEVEL), (THREE, Level::new(10))]);
    let survey = CommandBody::compute(ComputeCommand::Report(Report::Survey(Some(capabilities()), 20)));
    for (number, host, body) in [(1, ONE, add_network()), (2, ONE, survey.clone()), (3, TWO, survey)] {
        cluster.submit(host, id(number), body);
    }
    let schedule = Schedule {
        name: "offsite".to_owned(),
        destination: Destination::Host(TWO, 2),
        selection: Selection::All,
        is_enabled: false,
        cycle_minutes: 5,
        start_minute: 0,
        time_zone: "UTC".to_owned(),
        limit_mbps: None,
    };
    let failover = FailoverPolicy { mode: FailoverMode::Automatic, max_age_seconds: None };
    let new = NewVps::named("first", Source::Template("busybox".to_owned()));
    let later = [
        ComputeCommand::DefineReplication { schedule, is_new: true, awaits_start_time: false, failover },
        ComputeCommand::create(new, vec![VpsOption::Priority(9)], None),
        ComputeCommand::Drain(TWO, 60),
    ]
    .map(CommandBody::compute);
    for (number, body) in (4..).zip(later.clone()) {
        assert_eq!(code(cluster.submit(ONE, id(number), body)), "older_host");
    }
    cluster.report_levels([(THREE, LEVEL)]);
    for (number, body) in (8..).zip(later) {
        assert_eq!(code(cluster.submit(ONE, id(number), body)), "committed");
    }
}

#[test]
fn a_host_that_is_too_old_is_refused_with_the_way_to_upgrade_it() {
    let mut cluster = Cluster::led([ONE, TWO, THREE]);
    cluster.report_levels([(ONE, LEVEL), (TWO, LEVEL), (THREE, Level::new(OLDEST_LEVEL.get() - 1))]);
    let refused = cluster.submit(THREE, id(1), block("192.0.2.1"));
    assert!(format!("{refused:?}").contains(TOO_OLD), "{refused:?}");
    assert_eq!(code(cluster.submit(TWO, id(2), block("192.0.2.2"))), "committed");
    let manual = include_str!("../../../docs/upgrade.md").replace('\n', " ");
    assert!(manual.contains(TOO_OLD));
}

fn add_network() -> CommandBody {
    let [name, partition, bridge] = ["lan", SYSTEM, "br0"].map(str::to_owned);
    let (range, gateway) = ("10.1.0.0/24".parse().unwrap(), [10, 1, 0, 1].into());
    CommandBody::compute(ComputeCommand::AddNetwork(VpsNetwork {
        name,
        partition,
        range,
        bridge,
        gateway,
        has_decoys: false,
    }))
}

fn capabilities() -> HostCapabilities {
    let (engine, kind) = (EngineKind::Lxc, StoreKind::Btrfs);
    HostCapabilities {
        engines: vec![(engine, None)],
        stores: vec![(kind, None)],
        virtualization: Virtualization::Active,
        templates: vec![Template { name: "busybox".to_owned(), engine, about: String::new(), lack: None }],
        pools: vec![Pool { name: "main".to_owned(), kind, location: "/srv".to_owned(), lack: None }],
    }
}

#[test]
fn standing_is_dropped_until_every_host_reads_it_and_holds_up_no_attack() {
    let mut cluster = Cluster::led([ONE, TWO, THREE]);
    cluster.report_levels([(ONE, LEVEL), (TWO, LEVEL), (THREE, Level::new(5))]);
    let report = |last: u8| {
        let (source, system) = ([198, 51, 100, last].into(), [203, 0, 113, 18].into());
        let pairs = vec![Standing { source, system, accounts: 2, shared_port: None, is_trunk: false }];
        Input::Observe(Observation { fact: StandingSeen { pairs }.into(), ..attack("192.0.2.1") })
    };
    cluster.give(TWO, report(1));
    cluster.give(TWO, Input::Observe(attack("192.0.2.1")));
    cluster.pass(Duration::from_secs(1));
    assert!(cluster.verdict(THREE, "192.0.2.1").drops());
    cluster.report_levels([(THREE, LEVEL)]);
    cluster.give(TWO, report(2));
    cluster.pass(Duration::from_secs(1));
    let pairs = cluster.node(THREE).model().standing().pairs(at(cluster.now).wall);
    assert_eq!(pairs.map(|pair| pair.source.to_string()).collect::<Vec<_>>(), ["198.51.100.2"]);
}

#[test]
fn the_leader_refuses_a_session_that_has_ended() {
    let mut cluster = Cluster::led([ONE, TWO, THREE]);
    cluster.report_levels([ONE, TWO, THREE].map(|host| (host, LEVEL)));
    let follower = if cluster.leader() == ONE { TWO } else { ONE };
    assert_eq!(code(cluster.submit(THREE, id(1), sign_in(follower))), "speaks_for_another");
    cluster.submit(follower, id(2), sign_in(follower));
    assert_eq!(cluster.submit_in_session(follower, id(3), block("192.0.2.1")), "committed");
    let ended = SessionsEnded { sessions: vec![SESSION], cause: SessionEnd::Revoked, by: Actor::System };
    cluster.submit(THREE, id(4), CommandBody::EndSessions(ended));
    cluster.submit(follower, id(5), sign_in(follower));
    assert_eq!(cluster.submit_in_session(follower, id(6), block("192.0.2.2")), "session_ended");
}

#[test]
fn a_sensor_only_host_cannot_pass_for_a_leader_or_stop_a_host() {
    let mut cluster = Cluster::led([ONE]);
    cluster.cut.insert(TWO);
    cluster.submit(ONE, id(1), issue(1, 60));
    assert_eq!(code(cluster.submit(ONE, id(2), join(1))), "committed");
    cluster.pass(Duration::from_secs(1));
    let (now, mut outputs) = (at(cluster.now), Vec::new());
    let node = &mut cluster.hosts.get_mut(&ONE).expect("the host exists").node;
    node.handle_all([Input::Tick, Input::Tick], now, &mut outputs);
    // The leader's own heartbeat comes back with a higher term.
    let heartbeat = outputs.into_iter().find_map(|output| {
        let Output::Send { message: PeerMessage::Raft(message), .. } = output else { return None };
        Some(message)
    });
    let mut forged = heartbeat.expect("a leader sends heartbeats");
    (forged.from, forged.to, forged.term) = (2, 1, 99);
    cluster.give(ONE, Input::Peer { from: TWO, message: PeerMessage::Raft(forged) });
    cluster.give(ONE, Input::IncarnationMismatch { by: TWO });
    assert_eq!(cluster.node(ONE).consensus().leader, Some(ONE));
}

#[test]
fn a_start_with_a_clock_a_day_ahead_stretches_no_time_limit() {
    let mut cluster = Cluster::led([ONE]);
    cluster.cut.insert(TWO);
    cluster.report_levels([(ONE, LEVEL)]);
    cluster.submit(ONE, id(1), issue(1, 900));
    cluster.behind = Duration::from_secs(86_400);
    cluster.pass(Duration::from_secs(20));
    assert_eq!(code(cluster.submit(ONE, id(2), join(1))), "token_expired", "issued by the wrong clock");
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
    let (model, hour) = (cluster.node(ONE).model(), Duration::from_secs(3_600));
    let after_a_stop = model.log_time(at(cluster.now + hour).wall.before(cluster.behind));
    assert!(hour / 2 <= after_a_stop.since(model.last_accepted_at()));
}

impl Cluster {
    fn report_levels<const N: usize>(&mut self, levels: [(HostId, Level); N]) {
        for (host, level) in levels {
            let status = HostStatus { version: "1".to_owned(), level, ..HostStatus::default() }.into();
            self.give(host, Input::Status { status, panic_open: None });
        }
        self.pass(Duration::from_secs(3));
    }

    fn submit_in_session(&mut self, host: HostId, id: CommandId, body: CommandBody) -> String {
        let credential =
            Credential { kind: CredentialKind::Session, id: SESSION, address: [192, 0, 2, 9].into() };
        self.tickets += 1;
        let (ticket, by) = (Ticket::new(self.tickets), Caller { credential: Some(credential), ..ana() });
        self.give(host, Input::Submit { ticket, id, by, body });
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
    let (address, at, by) = ([192, 0, 2, 9].into(), Timestamp::ZERO, ana().actor);
    CommandBody::RecordSignIn(SignedIn { session: SESSION, host, address, at, by })
}

fn issue(token: u8, seconds: u64) -> CommandBody {
    let (token, role) = (JoinTokenId::new([token; 16]), HostRole::SensorOnly);
    CommandBody::IssueJoinToken { token, verifier: [0; 32], role, seconds: Some(seconds) }
}

fn join(token: u8) -> CommandBody {
    let (name, peer) = (Text::new(&[b'a' + token]), ([10, 0, 1, token], 7_100).into());
    CommandBody::JoinHost { token: JoinTokenId::new([token; 16]), name, addresses: Vec::new(), peer }
}
