//! Which servers the cluster takes over by itself, and what holds a failover back.

mod blips;
mod drain;
mod faults;
mod lapses;
mod live;
mod moves;
mod readiness;
mod returns;
mod shared;

use std::time::Duration;

use FailoverMode::{Automatic, Forced, Manual};

use super::servers::capacity::server_with_memory;
use super::*;

impl Cluster {
    /// The host to which a server would fail over, or why it waits for a user.
    pub(super) fn failover_target_of(&self, name: &str) -> Option<Result<HostId, FailoverHold>> {
        Some(
            self.state()
                .failover()
                .failover_decision(self.server(name), self.world.now)?
                .map(|at| at.host),
        )
    }

    /// Checks that `pbx` waits for a user, whatever the leader reports.
    #[track_caller]
    fn expect_hold(&mut self, hold: FailoverHold) {
        assert_eq!(self.failover_target_of("pbx"), Some(Err(hold)));
        assert_eq!(self.report(THREE, Report::FailOver(self.pbx)), []);
    }

    /// Gives `pbx` a newer recovery point on the third host.
    fn add_second_target(&mut self, mode: FailoverMode) {
        let far = Schedule {
            name: "far".to_owned(),
            destination: Destination::Host(THREE, 1),
            ..geo_schedule(2)
        };
        self.grant(replication(far, true, mode, None));
        self.run("far");
    }
}

#[test]
fn a_server_of_a_silent_host_fails_over_to_its_newest_point() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.run("geo");
    assert_eq!(
        cluster.report(THREE, Report::FailOver(cluster.pbx)),
        [],
        "its host answers"
    );
    cluster.fail_over();
    assert!(cluster.task().is_failover());
    assert_eq!(cluster.task().source_point(), cluster.points_on(TWO).pop());
    assert_eq!(
        (
            cluster.server("pbx").place.host,
            cluster.failover_target_of("pbx")
        ),
        (TWO, None)
    );
    let (model, views) = crate::world::replay(&cluster.world.log);
    assert_eq!(
        projections::model::state_hash(&model, &views),
        cluster.world.hash()
    );
}

#[test]
fn only_a_server_that_is_on_and_has_an_automatic_job_fails_over() {
    for (mode, is_on) in [(Manual, true), (Forced, true), (Automatic, false)] {
        let mut cluster = Cluster::protected(mode);
        if !is_on {
            cluster.grant(ComputeCommand::Stop {
                server: cluster.pbx,
                grace_seconds: None,
            });
        }
        cluster.silence_host(ONE);
        assert_eq!(cluster.failover_target_of("pbx"), None, "{mode:?}");
        assert_eq!(
            cluster.report(THREE, Report::FailOver(cluster.pbx)),
            [],
            "{mode:?}"
        );
    }
}

#[test]
fn a_repeated_report_starts_no_second_takeover() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.silence_host(ONE);
    assert_ne!(cluster.report(THREE, Report::FailOver(cluster.pbx)), []);
    assert_eq!(cluster.report(THREE, Report::FailOver(cluster.pbx)), []);
}

#[test]
fn a_server_that_fails_over_uses_the_newest_point_of_any_job() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.add_second_target(Manual);
    cluster.silence_host(ONE);
    assert_eq!(cluster.failover_target_of("pbx"), Some(Ok(THREE)));
    assert_eq!(
        cluster
            .state()
            .failover()
            .best_recovery(cluster.server("pbx"))
            .unwrap()
            .host,
        THREE
    );
}

#[test]
fn a_server_that_is_on_its_way_books_the_memory_of_its_target() {
    let mut cluster = Cluster::protected(Automatic);
    let big = cluster.create(server_with_memory("big", 4, Some(ONE)));
    cluster.run("geo");
    cluster.grant(ComputeCommand::SetOverbooking { percent: 100 });
    cluster.report_capacity(TWO, 4, 50);
    cluster.silence_host(ONE);
    assert_eq!(cluster.failover_target_of("pbx"), Some(Ok(TWO)));
    assert_ne!(cluster.report(THREE, Report::FailOver(big)), []);
    cluster.expect_hold(FailoverHold::NoRoom);
    cluster.grant(ComputeCommand::Cancel(cluster.task().id));
    assert_eq!(cluster.failover_target_of("pbx"), Some(Ok(TWO)));
}

#[test]
fn a_target_that_is_full_drained_or_has_just_failed_gives_way_to_one_with_an_older_point() {
    let obstacles: [fn(&mut Cluster); 3] = [
        |cluster| drop(cluster.report_capacity(THREE, 8, 1)),
        |cluster| {
            drop(cluster.grant(ComputeCommand::Drain {
                host: THREE,
                idle_seconds: 60,
            }))
        },
        |cluster| {
            cluster.report(THREE, Report::FailOver(cluster.pbx));
            cluster.report_step_result(step_failure(ProblemCode::NoSpace));
        },
    ];
    for obstacle in obstacles {
        let mut cluster = Cluster::protected(Automatic);
        cluster.add_second_target(Automatic);
        cluster.silence_host(ONE);
        assert_eq!(cluster.failover_target_of("pbx"), Some(Ok(THREE)));
        obstacle(&mut cluster);
        assert_eq!(cluster.failover_target_of("pbx"), Some(Ok(TWO)));
    }
}

#[test]
fn a_point_that_was_too_old_when_its_host_fell_silent_needs_a_person() {
    // Without a set age, the job allows two cycles of four hours, and an hour.
    for (max_age, limit) in [(Some(600), 600), (None, 9 * 3_600)] {
        let mut cluster = Cluster::protected(Automatic);
        cluster.grant(replication(geo_schedule(2), false, Automatic, max_age));
        cluster.world.advance_seconds(limit - 1);
        cluster.silence_host(ONE);
        cluster.world.advance_seconds(86_400);
        assert_eq!(
            cluster.failover_target_of("pbx"),
            Some(Ok(TWO)),
            "the time since then does not count"
        );
        cluster.revive(ONE);
        cluster.silence_host(ONE);
        let Some(Err(hold @ FailoverHold::TooOld { limit: allowed, .. })) =
            cluster.failover_target_of("pbx")
        else {
            panic!()
        };
        assert_eq!(allowed, Duration::from_secs(limit));
        cluster.expect_hold(hold);
        cluster.grant(cluster.takeover(false));
    }
}

#[test]
fn a_server_without_a_point_on_a_working_host_has_no_target() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.create(new("uncopied"));
    cluster.silence_host(ONE);
    assert_eq!(
        cluster.failover_target_of("uncopied"),
        Some(Err(FailoverHold::NoTarget))
    );
    cluster.report(
        TWO,
        Report::Capabilities {
            capabilities: None,
            lease_seconds: 20,
        },
    );
    cluster.expect_hold(FailoverHold::NoTarget);
}

#[test]
fn a_third_failover_within_an_hour_needs_a_person() {
    let mut cluster = Cluster::protected(Automatic);
    for host in [ONE, TWO] {
        cluster.fail_over();
        cluster.revive(host);
        cluster.finish_runs();
    }
    cluster.silence_host(ONE);
    cluster.expect_hold(FailoverHold::Repeated);
    cluster.world.advance_seconds(3_600);
    assert_eq!(cluster.failover_target_of("pbx"), Some(Ok(TWO)));
}

#[test]
fn a_move_by_a_person_clears_the_count_of_failovers() {
    let mut cluster = Cluster::protected(Automatic);
    for _ in 0..=MAX_FAILOVERS_AN_HOUR {
        cluster.fail_over();
        cluster.revive(ONE);
        cluster.complete(ComputeCommand::Move {
            server: cluster.pbx,
            to: None,
        });
        cluster.remove_leftovers(TWO);
        cluster.finish_runs();
    }
    assert_eq!(cluster.server("pbx").place.host, ONE);
}

#[test]
fn more_than_a_third_of_the_hosts_falling_silent_at_once_starts_no_failover() {
    for (hosts, seconds_apart, has_stopped, is_held) in [
        (5, 0, false, true),
        (6, 0, false, false),
        (5, 60, false, false),
        (5, 0, true, false),
    ] {
        let mut cluster = Cluster::protected(Automatic);
        for number in 4..=hosts {
            cluster.add_host(number);
        }
        cluster.log_lease_policy(THREE, has_stopped.then_some(LeaseAbsence::Stopped(3_600)));
        cluster.silence_host(THREE);
        cluster.world.advance_seconds(seconds_apart);
        cluster.silence_host(ONE);
        let expected = if is_held {
            Err(FailoverHold::ManyHosts)
        } else {
            Ok(TWO)
        };
        assert_eq!(
            cluster.failover_target_of("pbx"),
            Some(expected),
            "{hosts} {seconds_apart} {has_stopped}"
        );
    }
}

#[test]
fn a_server_that_waits_for_a_person_gives_up_its_lease_and_its_takeover_must_be_forced() {
    for mode in [Manual, Forced] {
        let mut cluster = Cluster::protected(mode);
        assert_eq!(
            cluster.report(TWO, Report::Waive(vec![cluster.pbx])),
            [],
            "only its own host may ask"
        );
        cluster.report(ONE, Report::Waive(vec![cluster.pbx]));
        cluster.silence_host(ONE);
        cluster.refuse(
            cluster.takeover(false),
            "host_inactive",
            "--i-know-the-source-is-off",
        );
        cluster.complete(cluster.takeover(true));
        assert_eq!(
            (
                cluster.server("pbx").place.host,
                cluster.server("pbx").waived_at
            ),
            (TWO, None)
        );
    }
}

#[test]
fn a_server_that_has_given_up_its_lease_fails_over_only_once_it_has_one_again() {
    let mut cluster = Cluster::protected(Manual);
    cluster.report(ONE, Report::Waive(vec![cluster.pbx]));
    cluster.grant(set_option(
        cluster.pbx,
        ServerOption::Failover(OwnFailover::Automatic),
    ));
    cluster.silence_host(ONE);
    cluster.expect_hold(FailoverHold::NoLease);
    cluster.revive(ONE);
    let waived_at = cluster.server("pbx").waived_at.unwrap();
    cluster.report(ONE, Report::Leased(vec![(cluster.pbx, waived_at)]));
    cluster.silence_host(ONE);
    assert_eq!(cluster.failover_target_of("pbx"), Some(Ok(TWO)));
}

#[test]
fn a_server_whose_forwards_end_with_its_host_gives_up_its_lease() {
    for is_tied in [true, false] {
        let mut cluster = Cluster::protected(Automatic);
        if is_tied {
            cluster.report_bridges(&[BridgeState::Missing; 3]);
            cluster.grant(super::networks::routing::forward(
                cluster.pbx,
                (5060, 5060),
                5060,
                None,
            ));
        } else {
            cluster.forward_pbx(Some("switch"));
        }
        cluster.report(ONE, Report::Waive(vec![cluster.pbx]));
        assert_eq!(
            cluster.state().failover().has_lease(cluster.server("pbx")),
            !is_tied
        );
        cluster.silence_host(ONE);
        assert_eq!(
            cluster.failover_target_of("pbx") == Some(Err(FailoverHold::AddressStays)),
            is_tied
        );
    }
}

#[test]
fn a_manual_failover_keeps_its_lease_until_all_hosts_are_upgraded() {
    let mut cluster = Cluster::at_level(Level::new(17));
    cluster.replicate();
    assert_eq!(cluster.report(ONE, Report::Waive(vec![cluster.pbx])), []);
    cluster.order(CommandBody::RaiseLevel(LevelRaised { level: LEVEL }));
    assert_ne!(cluster.report(ONE, Report::Waive(vec![cluster.pbx])), []);
}

#[test]
fn a_target_that_stops_waives_the_lease_and_no_failover_follows_until_the_lease_is_back() {
    let mut cluster = Cluster::protected(Automatic);
    assert_eq!(
        cluster.report(ONE, Report::Waive(vec![cluster.pbx])),
        [],
        "the target is there"
    );
    let stopped = cluster.log_lease_policy(TWO, Some(LeaseAbsence::Stopped(3_600)));
    assert_eq!(
        Vec::from_iter(stopped.iter().map(Event::kind)),
        [Kind::LeasePolicySet, Kind::LeasesWaived]
    );
    cluster.log_lease_policy(TWO, None);
    cluster.silence_host(ONE);
    cluster.expect_hold(FailoverHold::NoLease);

    cluster.revive(ONE);
    let waived_at = cluster.server("pbx").waived_at.unwrap();
    let earlier = waived_at.before(Duration::from_secs(1));
    assert_eq!(
        cluster.report(ONE, Report::Leased(vec![(cluster.pbx, earlier)])),
        []
    );
    cluster.report(ONE, Report::Leased(vec![(cluster.pbx, waived_at)]));
    cluster.silence_host(ONE);
    assert_eq!(cluster.failover_target_of("pbx"), Some(Ok(TWO)));
}

#[test]
fn a_lease_stays_while_one_target_could_take_the_server_over() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.add_second_target(Manual);
    cluster.log_lease_policy(TWO, Some(LeaseAbsence::ShutDown));
    assert_eq!(cluster.report(ONE, Report::Waive(vec![cluster.pbx])), []);
    assert!(cluster.state().failover().has_lease(cluster.server("pbx")));
}

#[test]
fn bad_failover_settings_are_refused_with_advice() {
    let mut cluster = Cluster::new();
    for seconds in [59, 32 * 86_400] {
        cluster.refuse(
            replication(geo_schedule(2), true, Automatic, Some(seconds)),
            "invalid_value",
            "max_age_seconds",
        );
    }
    let [
        dataset,
        ComputeCommand::DefineSchedule(ScheduleDefinition {
            schedule: nightly, ..
        }),
    ] = backups(keep_last(1), false)
    else {
        panic!()
    };
    cluster.grant(dataset);
    cluster.refuse(
        replication(nightly, true, Automatic, None),
        "invalid_value",
        "is for replication jobs",
    );
    cluster.refuse(
        set_option(cluster.pbx, ServerOption::Priority(1_001)),
        "invalid_value",
        "from 0 to 1000",
    );
}

#[test]
fn a_change_by_an_older_command_keeps_the_failover_settings() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.grant(ComputeCommand::change_schedule(geo_schedule(3)));
    assert_eq!(
        cluster.state().copies().plan("geo").unwrap().failover.mode,
        Automatic
    );
}

#[test]
fn a_server_that_ran_alone_stays_there_and_its_former_data_is_left_behind() {
    for (holder, winner, loser) in [(ONE, TWO, ONE), (THREE, ONE, TWO)] {
        let mut cluster = Cluster::protected(Automatic);
        let server = cluster.pbx;
        let pool = cluster
            .state()
            .inventory()
            .replicas(cluster.server("pbx"))
            .next()
            .unwrap()
            .place
            .pool
            .clone();
        cluster.silence_host(ONE);
        cluster.report(THREE, Report::FailOver(server));
        let ran_alone_report = Report::Fencing(projections::inventory::FencingReport::RanAlone {
            server,
            pool,
            holder,
        });
        assert_ne!(cluster.report(TWO, ran_alone_report.clone()), []);
        let leftovers = cluster
            .state()
            .inventory()
            .leftovers()
            .filter(|(leftover, _)| !matches!(leftover.remains, LeftoverKind::Snapshot(_)));
        let leftovers = Vec::from_iter(leftovers.map(|(leftover, _)| {
            (
                leftover.place.host,
                leftover.remains.rescue_snapshot().is_some(),
            )
        }));
        assert_eq!(
            (cluster.server("pbx").place.host, leftovers),
            (winner, vec![(loser, true)])
        );
        assert_eq!(cluster.report(TWO, ran_alone_report), []);
    }
}
