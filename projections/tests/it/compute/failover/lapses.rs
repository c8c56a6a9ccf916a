//! When the leader knows that the leases of another host have ended.

use std::time::Duration;

use FailoverMode::{Automatic, Manual};
use projections::failover::plan::lapses::{Lapses, Leader};

use crate::compute::*;

/// A lease of 20 s, plus 0.2 % for clock drift, plus the safety margin.
const WAIT: Duration = Duration::from_millis(22_040);
/// When the leader last had contact with the first host.
const LAST_CONTACT: Duration = Duration::from_secs(100);

impl Cluster {
    /// The reports of the third host, which has been the leader since `elected`.
    fn leader_reports(&self, lapses: &Lapses, elected: Duration, now: Duration) -> Vec<Report> {
        lapses.due_reports(
            self.state().failover(),
            Leader {
                host: THREE,
                since: elected,
                now,
                log_now: self.world.now,
            },
        )
    }

    /// Checks that the leader makes its report at this time, and not before.
    #[track_caller]
    fn expect_report_at(&self, lapses: &Lapses, elected: Duration, time: Duration, report: Report) {
        assert_eq!(
            self.leader_reports(
                lapses,
                elected,
                time.saturating_sub(Duration::from_millis(1))
            ),
            []
        );
        assert_eq!(self.leader_reports(lapses, elected, time), [report]);
    }
}

fn lapses_after_contact() -> Lapses {
    let mut lapses = Lapses::default();
    lapses.record_heard(ONE, LAST_CONTACT);
    lapses
}

#[test]
fn a_failover_begins_when_the_lease_has_ended_and_its_takeover_waits_no_further() {
    let mut cluster = Cluster::protected(Automatic);
    assert_eq!(
        cluster.leader_reports(&lapses_after_contact(), Duration::ZERO, LAST_CONTACT + WAIT),
        [],
        "the log has the host as active"
    );
    cluster.silence_host(ONE);
    cluster.expect_report_at(
        &lapses_after_contact(),
        Duration::ZERO,
        LAST_CONTACT + WAIT,
        Report::FailOver(cluster.pbx),
    );
    cluster.report(THREE, Report::FailOver(cluster.pbx));
    assert_eq!(
        cluster.leader_reports(&lapses_after_contact(), Duration::ZERO, LAST_CONTACT + WAIT),
        [],
        "the target is being checked"
    );
    assert_eq!(cluster.report(THREE, Report::Lapsed(cluster.task().id)), []);
    cluster.work_until(Some(Step::Stop));
    cluster.expect_report_at(
        &lapses_after_contact(),
        Duration::ZERO,
        LAST_CONTACT + WAIT,
        Report::Lapsed(cluster.task().id),
    );
}

#[test]
fn a_message_of_the_source_or_an_election_starts_the_wait_again() {
    let mut cluster = Cluster::protected(Manual);
    let mut lapses = lapses_after_contact();
    let later = LAST_CONTACT * 2;
    cluster.silence_host(ONE);
    cluster.take_over(false);
    let lapsed = Report::Lapsed(cluster.task().id);
    cluster.expect_report_at(&lapses, later, later + WAIT, lapsed.clone());
    cluster.expect_report_at(&Lapses::default(), later, later + WAIT, lapsed.clone());
    lapses.record_heard(ONE, later);
    cluster.expect_report_at(&lapses, Duration::ZERO, later + WAIT, lapsed);
}

#[test]
fn a_leader_never_takes_itself_for_silent() {
    let mut cluster = Cluster::protected(Manual);
    cluster.take_over(false);
    let leader = Leader {
        host: ONE,
        since: Duration::ZERO,
        now: LAST_CONTACT * 9,
        log_now: cluster.world.now,
    };
    assert_eq!(
        Lapses::default().due_reports(cluster.state().failover(), leader),
        []
    );
}

#[test]
fn the_servers_of_a_host_fail_over_in_the_order_of_their_priority() {
    let mut cluster = Cluster::protected(Automatic);
    let [alpha, urgent, zulu] = ["alpha", "urgent", "zulu"].map(|name| cluster.create(new(name)));
    cluster.grant(set_option(urgent, ServerOption::Priority(900)));
    cluster.grant(set_option(zulu, ServerOption::Priority(5)));
    cluster.run("geo");
    cluster.silence_host(ONE);
    let reports =
        cluster.leader_reports(&lapses_after_contact(), Duration::ZERO, LAST_CONTACT + WAIT);
    assert_eq!(
        reports,
        [urgent, zulu, alpha, cluster.pbx].map(Report::FailOver)
    );
    for report in reports {
        cluster.report(THREE, report);
    }
    assert_eq!(
        cluster.state().inventory().open_tasks().count(),
        4,
        "they run side by side"
    );
}

#[test]
fn a_host_whose_kernel_cannot_unplug_also_gets_its_grace_period() {
    let mut cluster = Cluster::protected(Automatic);
    let known = cluster.state().inventory().leases_of(ONE);
    cluster.report(
        ONE,
        Report::LeasePolicy {
            replaces_since: known.since,
            policy: LeasePolicy {
                unplugs: false,
                ..known.policy
            },
        },
    );
    cluster.silence_host(ONE);
    let wait = Duration::from_secs(20 + 60 + 10);
    cluster.expect_report_at(
        &lapses_after_contact(),
        Duration::ZERO,
        LAST_CONTACT + wait,
        Report::FailOver(cluster.pbx),
    );
}

#[test]
fn a_long_lease_counts_from_when_the_leader_first_saw_it() {
    let mut cluster = Cluster::protected(Automatic);
    let mut lapses = lapses_after_contact();
    lapses.record_lease_policies(cluster.state().failover(), Duration::ZERO);
    cluster.log_lease_policy(ONE, Some(LeaseAbsence::Stopped(1_000)));
    cluster.silence_host(ONE);
    assert_eq!(
        cluster.leader_reports(&lapses, Duration::ZERO, LAST_CONTACT * 99),
        [],
        "it has not seen these terms yet"
    );
    lapses.record_lease_policies(cluster.state().failover(), LAST_CONTACT);
    lapses.record_lease_policies(cluster.state().failover(), LAST_CONTACT * 2);
    let wait = Duration::from_secs(1_000 + 2 + 2);
    cluster.expect_report_at(
        &lapses,
        Duration::ZERO,
        LAST_CONTACT + wait,
        Report::FailOver(cluster.pbx),
    );
    cluster.take_over(false);
    assert_eq!(cluster.planned(TWO, &[])[0].after, wait);
    let stopped_at = cluster.state().inventory().leases_of(ONE).since;
    assert_eq!(
        cluster.state().failover().lease_end(cluster.server("pbx")),
        Some(stopped_at.after(wait))
    );
}

#[test]
fn a_machine_that_has_shut_down_is_not_waited_for_until_it_is_back() {
    let mut cluster = Cluster::protected(Automatic);
    let before = cluster.state().inventory().leases_of(ONE);
    cluster.log_lease_policy(ONE, Some(LeaseAbsence::ShutDown));
    cluster.silence_host(ONE);
    cluster.expect_report_at(
        &lapses_after_contact(),
        Duration::ZERO,
        LAST_CONTACT,
        Report::FailOver(cluster.pbx),
    );

    cluster.revive(ONE);
    cluster.log_lease_policy(ONE, None);
    let late = LeasePolicy {
        absence: Some(LeaseAbsence::ShutDown),
        ..before.policy
    };
    assert_eq!(
        cluster.report(
            ONE,
            Report::LeasePolicy {
                replaces_since: before.since,
                policy: late
            }
        ),
        []
    );
    cluster.silence_host(ONE);
    cluster.expect_report_at(
        &lapses_after_contact(),
        Duration::ZERO,
        LAST_CONTACT + WAIT,
        Report::FailOver(cluster.pbx),
    );
}

#[test]
fn a_dead_engine_service_causes_a_failover_that_waits_at_its_target() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.report(
        ONE,
        Report::Capabilities {
            capabilities: None,
            lease_seconds: 20,
        },
    );
    cluster.world.advance_seconds(22);
    assert_eq!(
        cluster.leader_reports(&lapses_after_contact(), Duration::ZERO, LAST_CONTACT),
        []
    );
    cluster.world.advance_seconds(1);
    assert_eq!(
        cluster.leader_reports(&lapses_after_contact(), Duration::ZERO, LAST_CONTACT),
        [Report::FailOver(cluster.pbx)]
    );
    cluster.report(THREE, Report::FailOver(cluster.pbx));
    cluster.work_until(Some(Step::Stop));
    assert_eq!(
        cluster.report_step_result(step_failure(ProblemCode::EnginesUnreachable)),
        []
    );
    assert_eq!(
        cluster.leader_reports(&lapses_after_contact(), Duration::ZERO, LAST_CONTACT),
        []
    );
    assert_eq!(cluster.planned(TWO, &[])[0].after, WAIT);
}

#[test]
fn the_takeover_of_a_server_without_a_lease_never_lapses() {
    let mut cluster = Cluster::protected(FailoverMode::Forced);
    cluster.report(ONE, Report::Waive(vec![cluster.pbx]));
    cluster.take_over(false);
    cluster.silence_host(ONE);
    assert_eq!(
        cluster.leader_reports(&lapses_after_contact(), Duration::ZERO, LAST_CONTACT * 99),
        []
    );
    assert_eq!(cluster.report(THREE, Report::Lapsed(cluster.task().id)), []);
    assert_eq!(cluster.actions(TWO), []);
}
