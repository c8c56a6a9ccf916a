//! The matrix, some seeds, and the proof that their checks find defects.

use simulation::{EngineDefect, Work, matrix, run_servers, scenarios, shared_matrix};

#[test]
fn every_task_ends_done_or_undone_whatever_is_killed() {
    let kinds = matrix(1).unwrap_or_else(|violation| panic!("{violation}"));
    assert_eq!(kinds.len(), 21);
    assert!(
        kinds
            .values()
            .all(|work| work.done > 0 && work.undone > 0 && work.kills > 0),
        "{kinds:?}"
    );
}

#[test]
fn every_task_with_a_shared_pool_ends_done_or_undone() {
    assert_eq!(
        shared_matrix(23)
            .unwrap_or_else(|violation| panic!("{violation}"))
            .len(),
        8
    );
}

#[test]
fn each_rule_of_leases_failover_and_maintenance_holds_in_its_scenario() {
    assert_eq!(
        scenarios().unwrap_or_else(|violation| panic!("{violation}")),
        30
    );
}

#[test]
fn servers_hold_through_faults_and_come_to_rest() {
    let mut sum = Work::default();
    for seed in 1..=40 {
        sum.add(
            &run_servers(seed, None, None)
                .unwrap_or_else(|violation| panic!("seed {seed}: {violation}")),
        );
    }
    assert!(
        sum.moves > 15
            && sum.takeovers > 20
            && sum.lapses > 3
            && sum.failovers > 0
            && sum.undone > 100,
        "{sum:?}"
    );
}

#[test]
fn an_engine_without_fences_watchdog_or_memory_of_dropped_snapshots_is_found() {
    for defect in [
        EngineDefect::NoEpochCheck,
        EngineDefect::NoWatchdog,
        EngineDefect::DroppedComesBack,
    ] {
        assert!(
            (1..=100).any(|seed| run_servers(seed, Some(defect), None).is_err()),
            "{defect:?}"
        );
    }
}
