//! What the leader does to a cluster of an earlier version, once all hosts have level 18.

use projections::alerts::Hosting;
use projections::alerts::readiness_report::{GapKind, Readiness, servers_fenced_by_majority};
use projections::audit::{Filter, Index, Query, WhoKind};
use projections::cluster::cluster_view::ClusterView;

use crate::compute::*;

const HOSTS: [HostId; 3] = [ONE, TWO, THREE];

/// Hosts on one switch and a running `pbx`, as the release of this level has set them up.
fn cluster_at_level(level: u32) -> Cluster {
    let mut cluster = Cluster {
        world: World::new(),
        pbx: ServerId::default(),
        credential: None,
    };
    // From level 16 on, a log's first entry raises its level.
    if level >= 16 {
        raise_level(&mut cluster, 15);
    }
    for (number, host) in (1..).zip(HOSTS) {
        let name = Text::new(format!("host{host}").as_bytes());
        let addresses = vec![[10, 1, 0, 100 + number].into()];
        cluster.order(CommandBody::EnrolHost {
            host,
            name,
            addresses,
            peer: None,
        });
    }
    raise_level(&mut cluster, level);
    if (16..18).contains(&level) {
        cluster.world.append_event(
            DefaultsSet {
                defaults: Defaults::NEW_CLUSTER,
            }
            .into(),
        );
    }
    run_leader_work(&mut cluster);
    for host in HOSTS {
        cluster.report(
            host,
            Report::Capabilities {
                capabilities: Some(capabilities()),
                lease_seconds: 20,
            },
        );
        cluster.log_lease_policy(host, None);
    }
    cluster.grant(ComputeCommand::add_plain_network(network(
        "lan",
        "10.1.0.0/24",
        SYSTEM,
    )));
    cluster.pbx = cluster.create(new("pbx"));
    cluster.report_bridges(&[BridgeState::Other; 3]);
    cluster.settle_copies();
    cluster
}

fn raise_level(cluster: &mut Cluster, level: u32) {
    cluster.order(CommandBody::RaiseLevel(LevelRaised {
        level: Level::new(level),
    }));
}

/// Does the work that the leader starts by itself, and returns the kinds of the resulting events.
fn run_leader_work(cluster: &mut Cluster) -> Vec<Kind> {
    let mut kinds = Vec::new();
    while cluster.world.model.lacks_safe_defaults() {
        let events = cluster.report(ONE, Report::FirstDefaults);
        assert_ne!(events, [], "the leader would report for ever");
        kinds.extend(events.iter().map(Event::kind));
    }
    kinds
}

fn upgrade(cluster: &mut Cluster) -> Vec<Kind> {
    raise_level(cluster, 18);
    run_leader_work(cluster)
}

fn fence(cluster: &Cluster) -> NetworkFence {
    cluster
        .state()
        .networks()
        .configured_fence(cluster.state().networks().network("lan").unwrap())
}

fn replica_count(cluster: &Cluster) -> usize {
    cluster
        .state()
        .inventory()
        .replicas(cluster.server("pbx"))
        .count()
}

#[test]
fn the_safe_defaults_come_once_with_level_18_and_the_audit_log_names_the_cluster() {
    let mut cluster = cluster_at_level(15);
    raise_level(&mut cluster, 17);
    assert_eq!(
        cluster.report(ONE, Report::FirstDefaults),
        [],
        "a host of 0.3.0 is left"
    );
    cluster.settle_copies();
    assert_eq!(replica_count(&cluster), 0);
    let before = cluster.server("pbx").clone();
    let from = cluster.world.model.applied().next();

    assert_eq!(
        upgrade(&mut cluster),
        [
            Kind::DefaultsSet,
            Kind::SettingsChanged,
            Kind::NetworkFenceSet
        ]
    );
    assert_eq!(cluster.report(ONE, Report::FirstDefaults), []);
    assert_eq!(
        cluster.state().copies().defaults(),
        Some(&Defaults::NEW_CLUSTER)
    );
    assert_eq!(fence(&cluster), NetworkFence::Gateway);
    assert_eq!(
        cluster.world.model.settings().block_scope,
        BlockScope::Servers
    );
    assert!(!cluster.world.views.settings.is_chosen());
    let query = Query::oldest_first_from(from, Filter::default());
    let found = Index::default()
        .find(&cluster.world, &query, &cluster.world.views.hosts)
        .unwrap();
    for action in ["readiness.set-defaults", "network.fence"] {
        let record = found
            .records
            .iter()
            .find(|record| record.action == action)
            .expect(action);
        assert_eq!(record.actor.kind, WhoKind::System, "{action}");
    }

    cluster.settle_copies();
    assert_eq!(replica_count(&cluster), 1);
    let after = cluster.server("pbx");
    assert_eq!(
        (after.generation, after.epoch, after.is_on),
        (before.generation, before.epoch, true)
    );
}

#[test]
fn the_hosts_close_with_level_18_and_networks_in_use_keep_the_paths_of_their_calls() {
    let with_nat = |name, range| {
        let services = NetworkServices {
            has_nat: true,
            ..NetworkServices::default()
        };
        let network = ServerNetwork {
            bridge: format!("pal-{name}"),
            ..network(name, range, SYSTEM)
        };
        ComputeCommand::AddNetwork {
            network,
            services,
            policy: NetworkPolicy::default(),
        }
    };
    let guard = |cluster: &Cluster| {
        projections::networks::plan::guard::guard(cluster.state().networks(), Default::default())
    };
    let mut cluster = cluster_at_level(17);
    cluster.grant(with_nat("used", "10.2.0.0/24"));
    cluster.grant(with_nat("unused", "10.3.0.0/24"));
    let request = NicRequest {
        network: Some("used".to_owned()),
        ..NicRequest::default()
    };
    cluster.grant(ComputeCommand::AddAddress {
        server: cluster.pbx,
        request,
    });
    assert_eq!(guard(&cluster).servers, [], "nothing could be opened yet");

    upgrade(&mut cluster);
    cluster.grant(with_nat("later", "10.4.0.0/24"));
    assert_eq!(guard(&cluster).servers.len(), 2);
    let reaches = |name| {
        let open = cluster
            .state()
            .networks()
            .reach_rules_of_network(cluster.state().networks().network(name).unwrap());
        Vec::from_iter(open.iter().map(ToString::to_string)).join(",")
    };
    assert_eq!(
        ["lan", "used", "unused", "later"].map(reaches),
        ["", "hosts:calls,private", "", ""]
    );
}

#[test]
fn a_host_closes_after_it_has_opened_the_services_in_use_and_opens_none_later() {
    let mut cluster = cluster_at_level(17);
    upgrade(&mut cluster);
    let guest = cluster.state().networks().addresses().next().unwrap();
    let uses = |service: &str| Report::PublicAddresses {
        addresses: Vec::new(),
        services_in_use: Some(vec![(guest, service.parse().unwrap())]),
    };
    for host in HOSTS {
        assert!(
            !cluster.state().networks().awaits_services_in_use(ONE),
            "the addresses of a host are unknown"
        );
        cluster.report(
            host,
            Report::PublicAddresses {
                addresses: Vec::new(),
                services_in_use: None,
            },
        );
    }
    assert!(cluster.state().networks().awaits_services_in_use(ONE));

    cluster.report(ONE, uses("10.1.0.101:3306"));
    assert_eq!(
        HOSTS.map(|host| cluster.state().networks().is_unguarded(host)),
        [false, true, true]
    );
    cluster.report(TWO, uses("10.1.0.102:389"));
    assert_eq!(cluster.report(ONE, uses("10.1.0.101:22")), []);
    let open = cluster
        .state()
        .networks()
        .reach_rules_of_network(cluster.state().networks().network("lan").unwrap());
    assert_eq!(
        Vec::from_iter(open.iter().map(ToString::to_string)),
        ["10.1.0.101:3306", "10.1.0.102:389"]
    );
}

#[test]
fn what_a_person_chose_stays() {
    let mut cluster = cluster_at_level(15);
    raise_level(&mut cluster, 17);
    let off = DefaultsChange {
        copy_every: Some(ReplicationInterval::Off),
        ..DefaultsChange::default()
    };
    cluster.grant(ComputeCommand::SetDefaults(off));
    let majority = RoutingCommand::SetFence {
        network: "lan".to_owned(),
        fence: NetworkFence::Majority,
    };
    cluster.grant(ComputeCommand::Routing(majority));

    assert_eq!(
        upgrade(&mut cluster),
        [Kind::SettingsChanged],
        "only the scope was not chosen"
    );
    cluster.settle_copies();
    assert_eq!(replica_count(&cluster), 0);
    assert_eq!(fence(&cluster), NetworkFence::Majority);
}

/// Reports what these events have chosen, as the leader does once, and does what follows from it.
fn report_earlier_choices(cluster: &mut Cluster, log: &[Event]) -> Vec<Kind> {
    assert!(cluster.state().copies().lacks_earlier_choices());
    let report = Report::EarlierChoices(log.iter().filter_map(Choice::made_by).collect());
    assert_ne!(cluster.report(ONE, report.clone()), []);
    assert!(!cluster.state().copies().lacks_earlier_choices());
    assert_eq!(cluster.report(ONE, report), []);
    run_leader_work(cluster)
}

fn change_setting(cluster: &mut Cluster, change: SettingChange) -> Event {
    let expected_version = cluster.world.model.settings().version;
    cluster.order(CommandBody::ChangeSettings {
        expected_version,
        changes: vec![change.clone()],
    });
    SettingsChanged {
        by: Actor::System,
        changes: vec![change],
    }
    .into()
}

#[test]
fn only_the_former_default_retention_is_widened_and_it_keeps_its_count() {
    let mut cluster = cluster_at_level(17);
    let add = |cluster: &mut Cluster, name: &str, retention| {
        let place = cluster.server("pbx").place.clone();
        let dataset = Dataset {
            name: name.to_owned(),
            place,
            retention,
            tests_each_backup: false,
        };
        cluster.grant(ComputeCommand::AddDataset(dataset));
    };
    let chosen = Retention {
        weekly: 1,
        ..keep_last(7)
    };
    add(&mut cluster, "unchosen", keep_last(7));
    add(&mut cluster, "chosen", chosen);
    assert_eq!(run_leader_work(&mut cluster), []);
    raise_level(&mut cluster, 18);
    add(&mut cluster, "later", keep_last(7));
    assert!(run_leader_work(&mut cluster).contains(&Kind::DatasetDefined));
    let widened = Retention {
        last: Retention::encode_recent_and_newest(7),
        ..Retention::BY_TIME
    };
    for (name, retention) in [
        ("unchosen", widened),
        ("chosen", chosen),
        ("later", keep_last(7)),
    ] {
        assert_eq!(
            cluster.state().copies().dataset(name).unwrap().retention,
            retention,
            "{name}"
        );
    }
}

#[test]
fn a_cluster_takes_a_time_zone_only_while_no_backup_depends_on_its_days() {
    for (retention, can_take) in [
        (keep_last(7), true),
        (
            Retention {
                daily: 7,
                ..keep_last(1)
            },
            false,
        ),
    ] {
        let mut cluster = Cluster::new();
        for command in backups(retention, false) {
            cluster.grant(command);
        }
        for _ in 0..2 {
            assert!(cluster.state().copies().can_set_time_zone_safely());
            cluster.world.advance_seconds(86_400);
            cluster.run("nightly");
        }
        assert_eq!(
            cluster.state().copies().can_set_time_zone_safely(),
            can_take
        );
    }
}

#[test]
fn the_scope_gets_its_default_unless_it_was_set_before_or_after_the_upgrade() {
    let there_and_back =
        [BlockScope::Everything, BlockScope::Signalling].map(SettingChange::BlockScope);
    let other = [SettingChange::FeedQuorum(2)];
    let none: &[SettingChange] = &[];
    for (before, after, scope) in [
        (&other[..], none, BlockScope::Servers),
        (&there_and_back[..], none, BlockScope::Signalling),
        (&other[..], &there_and_back[..], BlockScope::Signalling),
    ] {
        let mut cluster = cluster_at_level(17);
        let log = Vec::from_iter(
            before
                .iter()
                .map(|change| change_setting(&mut cluster, change.clone())),
        );
        assert_eq!(
            upgrade(&mut cluster),
            [],
            "only the log says what was changed"
        );
        for change in after {
            change_setting(&mut cluster, change.clone());
        }
        if cluster.state().copies().lacks_earlier_choices() {
            report_earlier_choices(&mut cluster, &log);
        }
        assert_eq!(
            cluster.world.model.settings().block_scope,
            scope,
            "{before:?} {after:?}"
        );
    }
}

#[test]
fn a_new_cluster_has_no_log_to_read() {
    assert!(
        !cluster_at_level(18)
            .state()
            .copies()
            .lacks_earlier_choices()
    );
}

#[test]
fn a_template_gets_its_restart_once_it_serves_unless_that_was_switched_off() {
    let mut cluster = cluster_at_level(17);
    let mut offer = capabilities();
    offer.templates[0].name = "asterisk".to_owned();
    cluster.report(
        ONE,
        Report::Capabilities {
            capabilities: Some(offer),
            lease_seconds: 20,
        },
    );
    let names = ["plain", "declined", "stopped", "pbx"];
    for name in &names[..3] {
        let new = NewServer::named(name, Source::Template("asterisk".to_owned()));
        cluster.create(NewServer {
            host: Some(ONE),
            ..new
        });
        cluster.observe(name, Condition::Running(None));
    }
    let declined = cluster.server("declined").id;
    let mut log = cluster.grant(set_option(declined, ServerOption::RestartWhenSilent(true)));
    log.extend(cluster.grant(set_option(declined, ServerOption::RestartWhenSilent(false))));
    let stopped = cluster.server("stopped").id;
    cluster.grant(ComputeCommand::Stop {
        server: stopped,
        grace_seconds: None,
    });
    let restarts = |cluster: &Cluster| {
        names.map(|name| {
            ServerOption::restart_when_silent(&cluster.server(name).profile.options) == Some(&true)
        })
    };
    let generation = cluster.server("plain").generation;

    upgrade(&mut cluster);
    assert_eq!(restarts(&cluster), [false; 4]);
    assert_eq!(
        report_earlier_choices(&mut cluster, &log),
        [Kind::ServerChanged]
    );
    assert_eq!(restarts(&cluster), [true, false, false, false]);
    assert_eq!(cluster.server("plain").generation, generation);

    cluster.observe("stopped", Condition::Stopped(None));
    cluster.grant(ComputeCommand::Start(stopped));
    cluster.observe("stopped", Condition::Running(None));
    assert_eq!(run_leader_work(&mut cluster), [], "it may be silent");
    let now = cluster.world.now;
    let serves = ServiceReport {
        since: now,
        run_began: now,
        down: None,
        calls_cut: None,
    };
    cluster.report(
        ONE,
        Report::Serves {
            server: stopped,
            report: serves,
        },
    );
    assert_eq!(run_leader_work(&mut cluster), [Kind::ServerChanged]);

    cluster.grant(set_option(stopped, ServerOption::RestartWhenSilent(false)));
    assert_eq!(run_leader_work(&mut cluster), []);
}

#[test]
fn new_replicas_wait_for_the_copies_that_are_at_work() {
    let mut cluster = cluster_at_level(15);
    for name in ["a", "b", "c"] {
        cluster.create(NewServer {
            host: Some(ONE),
            ..new(name)
        });
    }
    cluster.settle_copies();
    for command in backups(
        Retention {
            last: 1,
            daily: 0,
            weekly: 0,
            monthly: 0,
        },
        false,
    ) {
        cluster.grant(command);
    }
    cluster.grant(ComputeCommand::Run("nightly".to_owned()));
    let at_work = Vec::from_iter(cluster.start_due().iter().map(|task| task.id));
    assert_eq!(at_work.len(), 2);

    upgrade(&mut cluster);
    assert_eq!(
        Vec::from_iter(cluster.start_due().iter().map(|task| task.id)),
        at_work
    );
    cluster.settle_copies();
    assert!(cluster.state().inventory().servers().all(|server| {
        cluster
            .state()
            .inventory()
            .replicas(server)
            .next()
            .is_some()
    }));
}

#[test]
fn without_room_for_replicas_a_server_runs_on_and_keeps_its_backup() {
    let mut cluster = cluster_at_level(15);
    for command in backups(
        Retention {
            last: 1,
            daily: 0,
            weekly: 0,
            monthly: 0,
        },
        false,
    ) {
        cluster.grant(command);
    }
    cluster.run("nightly");
    let points = Vec::from_iter(cluster.state().inventory().points().cloned());
    assert_ne!(points, []);
    let generation = cluster.server("pbx").generation;
    for host in [TWO, THREE] {
        cluster.report_capacity(host, 64, 0);
    }

    upgrade(&mut cluster);
    let mut tries = 0;
    while let Some(task) = cluster.start_due().first() {
        tries += 1;
        assert!(
            tries <= 16,
            "the copy is tried again and again without a pause"
        );
        cluster.work_on(task.id, Some(Step::Send));
        cluster.report_step_result_of(
            task.id,
            Err(Problem::new(
                ProblemCode::NoSpace,
                "the pool is full".to_owned(),
            )),
        );
    }
    assert_ne!(tries, 0);
    assert_eq!(
        Vec::from_iter(cluster.state().inventory().points().cloned()),
        points
    );
    let pbx = cluster.server("pbx");
    assert_eq!((pbx.is_on, pbx.generation), (true, generation));
    assert!(
        !cluster.state().failover().is_leased(pbx),
        "no host could take it over"
    );
    assert_ne!(cluster.gaps(), []);

    for host in [TWO, THREE] {
        cluster.report_capacity(host, 64, 50);
    }
    cluster.world.advance_seconds(3_600);
    cluster.settle_copies();
    assert_eq!(cluster.gaps(), []);
}

/// 0.2.0 enrolled its first host at level 15, which is below the oldest level of today's hosts.
/// Such a log must still be replayed as a new cluster's log, or the result would differ from its
/// saved states.
#[test]
fn an_upgrade_begins_no_recording_of_calls_and_ends_none() {
    for (level, retention) in [(15, CallRetention::default()), (16, CallRetention::USUAL)] {
        let mut cluster = cluster_at_level(level);
        upgrade(&mut cluster);
        assert_eq!(cluster.state().customers().call_retention(None), retention);
    }
}

/// The gaps of `readiness` and its reasons for a majority's lease, once the hosts have probed the
/// network and done all that is due.
fn settled_readiness(cluster: &mut Cluster) -> (Vec<GapKind>, Vec<&'static str>) {
    for host in HOSTS {
        let peers = HOSTS
            .into_iter()
            .filter(|peer| *peer != host)
            .map(|peer| (peer, true))
            .collect();
        let path = GuestPath {
            gateway: Some(mac(9)),
            has_address: true,
            peers,
            ..GuestPath::default()
        };
        cluster.report(
            host,
            Report::Fencing(FencingReport::Paths(vec![("lan".to_owned(), path)])),
        );
    }
    cluster.settle_copies();
    if let Some(since) = cluster
        .state()
        .networks()
        .gateway_fence(cluster.pbx)
        .map(|fence| fence.since)
    {
        cluster.report(
            ONE,
            Report::Fencing(FencingReport::Staged(vec![(cluster.pbx, since)])),
        );
    }
    let views = &cluster.world.views;
    let hosting = Hosting::new(views, cluster.world.now);
    let gaps = Readiness::of(
        hosting,
        &ClusterView::from_log(&views.hosts, views.applied()),
        |_| true,
    )
    .gaps;
    let reasons = servers_fenced_by_majority(hosting, |_| true)
        .into_keys()
        .map(|reason| reason.name);
    (gaps.iter().map(|gap| gap.kind).collect(), reasons.collect())
}

#[test]
fn an_upgraded_cluster_has_no_gap_that_a_new_one_lacks() {
    let mut new_cluster = cluster_at_level(18);
    let expected = settled_readiness(&mut new_cluster);
    assert!(
        new_cluster
            .state()
            .failover()
            .is_gateway_fence_armed(new_cluster.pbx)
    );
    for level in [15, 16, 17] {
        let mut cluster = cluster_at_level(level);
        raise_level(&mut cluster, 17);
        let before = settled_readiness(&mut cluster);
        assert_eq!(
            before == expected,
            level == 17,
            "before the upgrade, from level {level}: {before:?}"
        );

        upgrade(&mut cluster);
        assert_eq!(
            settled_readiness(&mut cluster),
            expected,
            "from level {level}"
        );
        assert!(
            cluster
                .state()
                .failover()
                .is_gateway_fence_armed(cluster.pbx),
            "from level {level}"
        );
    }
}
