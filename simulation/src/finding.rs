//! The command line's search for the planted defects.

use std::ops::Range;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;

use simulation::bugs::{self, Bug};
use simulation::{Checker, Planted, run, scenarios, sequences};

/// Prints which seed and which check find each defect, or just the defect `only`.
pub(crate) fn find_bugs(only: Option<Bug>, seeds: &Range<u64>, threads: usize) -> ExitCode {
    // A planted defect may also cause a panic.
    std::panic::set_hook(Box::new(|_| {}));
    println!(
        "{:<29} {:>6}  {:<13} what is wrong",
        "bug", "seed", "checker"
    );
    let bugs = Vec::from_iter(Bug::all().filter(|bug| only.is_none_or(|only| only == *bug)));
    let waiting = Mutex::new(bugs.iter().copied());
    let found = AtomicUsize::new(0);
    let next = || {
        waiting
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .next()
    };
    let worker = || {
        while let Some(bug) = next() {
            let result = find_failing_seed(bug, seeds);
            found.fetch_add(usize::from(result.is_some()), Ordering::Relaxed);
            let (seed, checker) = result
                .map_or((None, "NOT FOUND".to_owned()), |(seed, checker)| {
                    (seed, format!("{checker:?}"))
                });
            let advice = if seed.is_some() && seed != bug.seed {
                " (write this seed into bugs.txt)"
            } else {
                ""
            };
            let seed = seed.map_or("-".to_owned(), |seed| seed.to_string());
            println!(
                "{:<29} {seed:>6}  {checker:<13} {}{advice}",
                bug.name, bug.description
            );
        }
    };
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(worker);
        }
    });
    let found = found.into_inner();
    println!("{found} of {} planted bugs found", bugs.len());
    if found == bugs.len() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// The seed that finds a defect, and the check. Scenarios have no seed.
fn find_failing_seed(bug: Bug, seeds: &Range<u64>) -> Option<(Option<u64>, Checker)> {
    if bug.is_found_by_scenario() {
        return Some((
            None,
            fails_only_with(bug, || Some(scenarios().err()?.checker))?,
        ));
    }
    let mut seeds = bug.seed.into_iter().chain(seeds.clone());
    seeds.find_map(|seed| Some((Some(seed), fails_only_with(bug, || try_seed(bug, seed))?)))
}

/// The check that fails with the defect, unless the run also fails without it, which would prove
/// nothing.
fn fails_only_with(bug: Bug, failure: impl Fn() -> Option<Checker>) -> Option<Checker> {
    bugs::enable_only(Some(bug));
    let checker = failure();
    bugs::enable_only(None);
    if checker.is_some() && failure().is_none() {
        checker
    } else {
        None
    }
}

fn try_seed(bug: Bug, seed: u64) -> Option<Checker> {
    if bug.description.starts_with("sequences:") {
        sequences::judge(&sequences::draw(seed))
            .breaks_rule(bug.rule())
            .then_some(Checker::Sequences)
    } else {
        Some(run(seed, Planted::Nothing, None).err()?.violation.checker)
    }
}
