//! Runs whole clusters.

use mimalloc::MiMalloc;

use super::{Checker, Counters, Failure, Planted, Report, regressions, run};

/// The allocator of the product.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// How many of the seeds that once failed every test run repeats. `--regressions` runs all.
const REGRESSIONS_IN_CI: usize = 4;
/// Number of seeds within which a planted defect must be found.
const MAX_SEEDS_TO_FIND: u64 = 60;

fn run_or_panic(seed: u64) -> Report {
    match run(seed, Planted::Nothing, None) {
        Ok(report) => report,
        Err(failure) => {
            let Failure {
                seed,
                trace_hash: _,
                violation,
                faults,
                tail,
            } = *failure;
            panic!(
                "{}\nseed {seed} fails with {faults:?}: {violation}",
                tail.join("\n")
            );
        }
    }
}

#[test]
fn the_seeds_that_failed_last_hold() {
    let last = regressions()
        .expect("seeds")
        .into_iter()
        .rev()
        .take(REGRESSIONS_IN_CI);
    assert_eq!(last.map(run_or_panic).count(), REGRESSIONS_IN_CI);
}

#[test]
fn clusters_hold_through_faults_and_come_to_rest() {
    let reports: Vec<Report> = (1_000..1_020).map(run_or_panic).collect();
    let sum = |counter: fn(&Counters) -> u64| {
        reports
            .iter()
            .map(|report| counter(&report.counters))
            .sum::<u64>()
    };
    // Without faults, the simulator would find nothing.
    assert!(sum(|counters| counters.crashes) > 12, "{reports:?}");
    assert!(sum(|counters| counters.committed) > 120, "{reports:?}");
    assert!(sum(|counters| counters.rejected) > 40, "{reports:?}");
    assert!(sum(|counters| counters.asked_again) > 12, "{reports:?}");
    assert!(sum(|counters| counters.entries) > 1_200, "{reports:?}");
    assert!(sum(|counters| counters.erased) > 120, "{reports:?}");
    assert!(sum(|counters| counters.spoiled) > 12, "{reports:?}");
    assert!(sum(|counters| counters.servers.done) > 2, "{reports:?}");
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    let reports: Vec<Report> = (15..=16).map(run_or_panic).collect();
    assert_eq!(reports, (15..=16).map(run_or_panic).collect::<Vec<_>>());
    let mut hashes: Vec<u64> = reports.iter().map(|report| report.trace_hash).collect();
    hashes.sort_unstable();
    hashes.dedup();
    assert_eq!(hashes.len(), reports.len(), "other seeds give other traces");
}

/// The check that finds a planted defect.
fn checker_that_finds(planted: Planted) -> Checker {
    let failure = (1..=MAX_SEEDS_TO_FIND).find_map(|seed| run(seed, planted, None).err());
    failure
        .unwrap_or_else(|| panic!("{planted:?} was not found in {MAX_SEEDS_TO_FIND} seeds"))
        .violation
        .checker
}

#[test]
fn a_writer_that_reports_before_it_has_written_is_found() {
    // Either the check sees that a host has forgotten something, or the host notices it and halts.
    assert!(matches!(
        checker_that_finds(Planted::AckBeforeSync),
        Checker::Durability | Checker::Log | Checker::Running
    ));
}

#[test]
fn a_retry_under_a_new_command_id_is_found() {
    // The request takes effect twice, or a repeated change of the settings makes the answers
    // inexplicable.
    assert!(matches!(
        checker_that_finds(Planted::NewIdOnRetry),
        Checker::Once | Checker::Linear
    ));
}

#[test]
fn reused_observation_numbers_are_found() {
    // The spool refuses numbers that do not rise. If nothing was spooled, the log already has them.
    let found = checker_that_finds(Planted::ReuseObservationNumbers);
    assert!(matches!(
        found,
        Checker::Running | Checker::Observations | Checker::Liveness
    ));
}
