//! The records of outages, and the entries that cause others.

use std::time::Duration;

use log_format::event::OutageCause;
use projections::inventory::ServiceReport;
use projections::servers::OutageRecord;

use crate::compute::*;

impl Cluster {
    /// The host of `pbx` reports that it serves from now on, in a run that has just begun.
    pub(in crate::compute) fn report_in_service(&mut self, name: &str) -> Vec<Event> {
        let now = self.world.now;
        let server = self.server(name);
        let report = ServiceReport {
            since: now,
            run_began: now,
            down: None,
            calls_cut: Some(2),
        };
        self.report(
            server.place.host,
            Report::Serves {
                server: server.id,
                report,
            },
        )
    }

    fn outages(&self) -> Vec<OutageRecord> {
        self.state().servers().outages().all().cloned().collect()
    }
}

fn serving() -> Cluster {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.observe("pbx", Condition::Running(None));
    cluster.world.advance_seconds(60);
    cluster
}

#[test]
fn a_failover_is_one_outage_that_only_the_new_host_ends() {
    let mut cluster = serving();
    cluster.fail_over();
    cluster.world.advance_seconds(5);
    let now = cluster.world.now;
    let report = ServiceReport {
        since: now,
        run_began: now,
        down: None,
        calls_cut: None,
    };
    assert_eq!(
        cluster.report(
            ONE,
            Report::Serves {
                server: cluster.pbx,
                report
            }
        ),
        []
    );
    assert_eq!(
        cluster.outages()[0].until,
        None,
        "a completed task is no answer of the server"
    );
    cluster.report_in_service("pbx");
    assert_eq!(
        cluster.report_in_service("pbx"),
        [],
        "a report may come twice"
    );
    let [record] = &cluster.outages()[..] else {
        panic!("{:?}", cluster.outages())
    };
    let outage = &record.outage;
    assert_eq!(
        (outage.cause, outage.host, record.until),
        (OutageCause::HostDown, ONE, Some(now))
    );
    assert!(
        outage.is_observed && outage.lost_since.is_some_and(|since| since < outage.from),
        "{outage:?}"
    );
    assert_eq!(record.calls_cut, Some(2));
    let month = cluster.state().customers().usage().month_at(now);
    let downtime = cluster
        .state()
        .servers()
        .downtime(month, SYSTEM, cluster.pbx, now);
    assert_eq!(
        (downtime.unplanned, downtime.planned),
        (record.length(now), Duration::ZERO)
    );
}

#[test]
fn a_move_is_planned_and_loses_nothing_and_a_stop_counts_against_nobody() {
    let mut cluster = serving();
    cluster.complete(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    cluster.world.advance_seconds(4);
    cluster.report_in_service("pbx");
    cluster.world.advance_seconds(60);
    cluster.grant(ComputeCommand::Stop {
        server: cluster.pbx,
        grace_seconds: None,
    });
    cluster.world.advance_seconds(600);
    let records = cluster.outages();
    let now = cluster.world.now;
    let causes = Vec::from_iter(
        records
            .iter()
            .map(|record| (record.outage.cause, record.outage.lost_since)),
    );
    assert_eq!(
        causes,
        [(OutageCause::Stopped, None), (OutageCause::Move, None)]
    );
    let downtime = cluster.state().servers().downtime(
        cluster.state().customers().usage().month_at(now),
        SYSTEM,
        cluster.pbx,
        now,
    );
    assert_eq!(
        (downtime.planned, downtime.stopped),
        (records[1].length(now), records[0].length(now))
    );
    assert_eq!(downtime.availability(downtime.planned * 3), Some(0.75));
}

#[test]
fn a_server_of_a_silent_host_is_unknown_and_not_up() {
    let mut cluster = Cluster::new();
    cluster.observe("pbx", Condition::Running(None));
    cluster.world.advance_seconds(60);
    cluster.silence_host(ONE);
    cluster.world.advance_seconds(100);
    let now = cluster.world.now;
    let downtime = cluster.state().servers().downtime(
        cluster.state().customers().usage().month_at(now),
        SYSTEM,
        cluster.pbx,
        now,
    );
    assert!(
        downtime.unplanned.is_zero() && downtime.unknown >= Duration::from_secs(100),
        "{downtime:?}"
    );
}

#[test]
fn a_takeover_leads_back_to_the_loss_of_its_host() {
    let mut cluster = serving();
    cluster.fail_over();
    let last_index_of = |kind: Kind| {
        let mut log = cluster.world.log.iter().rev();
        log.find(|(_, entry)| {
            entry
                .events
                .iter()
                .any(|recorded| recorded.event.kind() == kind)
        })
        .unwrap()
        .0
    };
    let causes = &cluster.world.views.causes;
    assert_eq!(
        causes.of(last_index_of(Kind::TaskEnded)),
        Some(last_index_of(Kind::TaskStarted))
    );
    assert_eq!(
        causes.of(last_index_of(Kind::TaskStarted)),
        Some(last_index_of(Kind::HostInactive))
    );
    assert_eq!(causes.of(last_index_of(Kind::HostInactive)), None);
}
