//! Hosts that answer but cannot serve: a stall, a lost uplink, a broken pool.

use std::time::Duration;

use FailoverMode::{Automatic, Manual};
use projections::alerts::{OffNetwork, off_network_cause};
use projections::failover::plan::lapses::{Lapses, Leader};
use projections::failover::plan::stalls::{Progress, Stalls};

use crate::compute::*;

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

fn uplink() -> HostFault {
    HostFault::Uplink("lan".to_owned())
}

impl Cluster {
    pub(in crate::compute) fn report_fault(
        &mut self,
        host: HostId,
        fault: HostFault,
        is_present: bool,
    ) {
        let report = self
            .state()
            .inventory()
            .fault_report(host, fault, is_present)
            .unwrap();
        assert_ne!(self.report(host, report), []);
    }

    /// The failovers that a leader reports when all hosts have just answered.
    fn due_failovers(&self) -> Vec<Report> {
        let mut lapses = Lapses::default();
        for host in [ONE, TWO, THREE] {
            lapses.record_heard(host, seconds(100));
        }
        lapses.due_reports(
            self.state().failover(),
            Leader {
                host: THREE,
                since: Duration::ZERO,
                now: seconds(100),
                log_now: self.world.now,
            },
        )
    }

    /// The first second in which the leader reports on the first host, given these pings.
    fn first_stall_report(
        &self,
        elected: u64,
        ping: impl Fn(u64) -> Option<(u64, bool, bool)>,
    ) -> Option<u64> {
        let mut stalls = Stalls::default();
        (0..60).find(|second| {
            let progress = ping(*second).map(|(applied, is_behind, misses_renewals)| {
                (
                    ONE,
                    Progress {
                        applied: LogIndex::new(applied),
                        is_behind,
                        misses_renewals,
                    },
                )
            });
            stalls.record_progress(progress.into_iter(), seconds(*second));
            !stalls
                .due(self.state().failover(), seconds(elected), seconds(*second))
                .is_empty()
        })
    }
}

#[test]
fn a_host_has_stalled_after_a_lease_without_progress_or_without_a_renewal() {
    let mut cluster = Cluster::protected(Automatic);
    assert_eq!(
        cluster.first_stall_report(0, |_| Some((7, true, false))),
        Some(15)
    );
    assert_eq!(
        cluster.first_stall_report(0, |at| Some((7, false, at >= 5))),
        Some(15)
    );
    assert_eq!(
        cluster.first_stall_report(0, |at| Some((at, true, false))),
        None,
        "it keeps up with a busy log"
    );
    assert_eq!(
        cluster.first_stall_report(30, |_| Some((7, false, true))),
        Some(45),
        "there was no leader"
    );
    assert_eq!(
        cluster.first_stall_report(0, |at| (at >= 20).then_some((7, false, at < 24))),
        None,
        "it was cut off"
    );
    cluster.report_fault(ONE, HostFault::Stalled, true);
    assert_eq!(
        cluster.first_stall_report(0, |at| Some((at.max(20), true, false))),
        Some(21),
        "it works again"
    );
}

#[test]
fn a_server_of_a_stalled_host_fails_over_and_waits_for_its_lease() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.observe("pbx", Condition::Running(None));
    cluster.report_fault(ONE, HostFault::Stalled, true);
    assert_eq!(cluster.due_failovers(), []);
    cluster.world.advance_seconds(21);
    assert_eq!(
        off_network_cause(cluster.state(), cluster.server("pbx"), None),
        Some(OffNetwork::LeaseEnded)
    );
    assert_eq!(cluster.due_failovers(), [Report::FailOver(cluster.pbx)]);
    cluster.report(THREE, Report::FailOver(cluster.pbx));
    cluster.work_until(Some(Step::Stop));
    assert_eq!(
        cluster.due_failovers(),
        [],
        "the host is heard, so only the target can count the lease"
    );
    assert!(
        cluster.task().is_failover()
            && cluster
                .state()
                .failover()
                .may_proceed_at_lease_end(&cluster.task())
    );
}

#[test]
fn a_server_without_an_uplink_is_moved_however_old_its_point_is() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.observe("pbx", Condition::Running(None));
    cluster.world.advance_seconds(30 * 86_400);
    cluster.report_fault(ONE, uplink(), true);
    assert_eq!(
        off_network_cause(cluster.state(), cluster.server("pbx"), None),
        Some(OffNetwork::UplinkDown)
    );
    assert_eq!(
        cluster.due_failovers(),
        [],
        "other hosts may yet report the same"
    );
    cluster.world.advance_seconds(8);
    assert_eq!(cluster.due_failovers(), [Report::FailOver(cluster.pbx)]);
    cluster.report(THREE, Report::FailOver(cluster.pbx));
    assert!(matches!(cluster.task().work, TaskKind::Move { .. }));
    assert_eq!(cluster.due_failovers(), []);
    cluster.work_until(None);
    assert_eq!(cluster.server("pbx").place.host, TWO);
}

#[test]
fn an_uplink_that_is_back_before_the_stop_keeps_its_server_however_often() {
    let mut cluster = Cluster::protected(Automatic);
    let early = [Step::RecheckTarget; MAX_FAILOVERS_AN_HOUR].map(|step| (step, ONE));
    for (step, host) in early.into_iter().chain([(Step::LastSend, TWO)]) {
        cluster.report_fault(ONE, uplink(), true);
        assert_ne!(cluster.report(THREE, Report::FailOver(cluster.pbx)), []);
        cluster.work_until(Some(step));
        cluster.report_fault(ONE, uplink(), false);
        cluster.work_until(None);
        cluster.remove_leftovers(TWO);
        assert_eq!(cluster.server("pbx").place.host, host);
    }
}

#[test]
fn a_move_that_keeps_failing_is_left_to_a_person() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.report_fault(ONE, uplink(), true);
    for _ in 0..MAX_FAILOVERS_AN_HOUR {
        assert_ne!(cluster.report(THREE, Report::FailOver(cluster.pbx)), []);
        cluster.report_step_result(Err(Problem::new(ProblemCode::EngineFailed, "no")));
    }
    assert_eq!(
        cluster.failover_target_of("pbx"),
        Some(Err(FailoverHold::Repeated))
    );
}

#[test]
fn a_fault_that_all_hosts_share_or_a_manual_job_moves_nothing() {
    for (mode, hosts) in [(Automatic, &[ONE, TWO, THREE][..]), (Manual, &[ONE])] {
        let mut cluster = Cluster::protected(mode);
        for host in hosts.iter() {
            cluster.report_fault(*host, uplink(), true);
        }
        cluster.world.advance_seconds(60);
        assert_eq!(
            (cluster.due_failovers(), cluster.failover_target_of("pbx")),
            (vec![], None),
            "{mode:?}"
        );
    }
}

#[test]
fn the_death_of_the_last_host_with_an_uplink_makes_no_shared_fault_of_older_ones() {
    for (seconds_earlier, is_shared) in [(60, false), (5, true)] {
        let mut cluster = Cluster::protected(Automatic);
        for host in [TWO, THREE] {
            cluster.report_fault(host, uplink(), true);
        }
        cluster.world.advance_seconds(seconds_earlier);
        cluster.silence_host(ONE);
        let hold = cluster.failover_target_of("pbx").unwrap().err();
        assert_eq!(
            hold,
            (!is_shared).then_some(FailoverHold::NoTarget),
            "{seconds_earlier}"
        );
    }
}

#[test]
fn a_server_in_a_broken_pool_is_taken_over_unless_its_copy_is_in_one_too() {
    let mut cluster = Cluster::protected(Automatic);
    let pool = HostFault::Pool(cluster.server("pbx").place.pool.clone());
    for host in [ONE, TWO] {
        cluster.report_fault(host, pool.clone(), true);
    }
    assert_eq!(
        cluster.failover_target_of("pbx"),
        Some(Err(FailoverHold::NoTarget))
    );
    cluster.report_fault(TWO, pool, false);
    cluster.report(THREE, Report::FailOver(cluster.pbx));
    assert!(cluster.task().is_failover());
}

#[test]
fn no_server_goes_to_a_host_that_could_not_serve_it() {
    let mut cluster = Cluster::new();
    let pool = HostFault::Pool(cluster.server("pbx").place.pool.clone());
    for (fault, expected_text) in [
        (uplink(), "does not reach the network lan"),
        (HostFault::Stalled, "has stalled"),
        (pool, "cannot write"),
    ] {
        cluster.report_fault(TWO, fault.clone(), true);
        cluster.refuse(
            ComputeCommand::Move {
                server: cluster.pbx,
                to: Some(TWO),
            },
            "host_not_ready",
            expected_text,
        );
        cluster.report_fault(TWO, fault, false);
    }
    let forged = FaultObserved {
        host: TWO,
        fault: uplink(),
        seconds: Some(0),
    };
    assert_eq!(
        cluster.report(THREE, Report::Fault(forged)),
        [],
        "only a host sees its own uplink"
    );
    cluster.grant(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
}
