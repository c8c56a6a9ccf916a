//! The command line of the sequence judge.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::{fs, thread};

use simulation::bugs;
use simulation::sequences::{Check, Exemption, Stored, draw, judge, shrink};

use crate::{Arguments, git_commit};

/// How many failed seeds of one check are shortened and printed.
const MAX_SHOWN: u64 = 8;

/// Results of the seeds so far.
#[derive(Default)]
struct Tally {
    done: u64,
    failed: u64,
    steps: usize,
    findings: BTreeMap<Check, u64>,
    /// How many seeds have needed each exemption, in total and for each check.
    exemptions: BTreeMap<Exemption, (u64, BTreeMap<Check, u64>)>,
    /// The shortened sequences that were printed, without their names and numbers.
    shown: BTreeSet<(Check, String)>,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let seeds = arguments.all_seeds();
    let tally = Mutex::new(Tally::default());
    let next = AtomicU64::new(seeds.start);
    let work = || {
        bugs::enable_only(arguments.bug); // A switch of this thread.
        for seed in std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed)) {
            if seeds.end <= seed || !(run_seed(seed, arguments, &tally) || arguments.keep_going) {
                return next.store(seeds.end, Ordering::Relaxed);
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..arguments.threads() {
            scope.spawn(work);
        }
    });
    let Tally {
        done,
        failed,
        steps,
        findings,
        exemptions,
        ..
    } = tally.into_inner().unwrap_or_else(PoisonError::into_inner);
    for (check, seeds) in findings.iter() {
        println!("rule {}, {check:?}: {seeds} seeds", check.rule());
    }
    for (exemption, text) in Exemption::ALL {
        let (seeds, checks) = exemptions.get(exemption).cloned().unwrap_or_default();
        println!("excused in {seeds:>4} seeds: {text} {checks:?}");
    }
    println!(
        "{done} seeds with {steps} steps, {failed} failed; commit {}",
        git_commit()
    );
    if failed == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Returns whether the seed passes.
fn run_seed(seed: u64, arguments: &Arguments, tally: &Mutex<Tally>) -> bool {
    let lock = || tally.lock().unwrap_or_else(PoisonError::into_inner);
    let steps = draw(seed);
    let verdict = judge(&steps);
    for check in verdict.findings.keys().copied() {
        if *lock()
            .findings
            .entry(check)
            .and_modify(|seeds| *seeds += 1)
            .or_insert(1)
            > MAX_SHOWN
        {
            continue;
        }
        let steps = if arguments.whole {
            steps.clone()
        } else {
            shrink(steps.clone(), check)
        };
        let shrunk_verdict = if arguments.whole {
            verdict.clone()
        } else {
            judge(&steps)
        };
        // The lock is held while printing, so that the output of two seeds does not mix.
        let mut tally = lock();
        if tally
            .shown
            .insert((check, steps.iter().map(|step| step.name()).collect()))
        {
            let detail = shrunk_verdict
                .findings
                .get(&check)
                .map_or("", String::as_str);
            println!(
                "seed {seed} breaks rule {}, {check:?}: {detail}",
                check.rule()
            );
            let lines = shrunk_verdict
                .lines
                .iter()
                .filter(|line| arguments.trace || arguments.whole || !line.starts_with(' '));
            for line in lines {
                println!("    {line}");
            }
            let comment = format!("Rule {}, {check:?}: {detail}", check.rule());
            let stored = Stored {
                comment,
                steps,
                actions: shrunk_verdict.actions,
            };
            write_steps_file(
                &stored,
                format!("{seed}-{check:?}.steps").as_ref(),
                arguments,
            );
        }
    }
    if arguments.trace && verdict.findings.is_empty() {
        for line in verdict.lines.iter() {
            println!("{line}");
        }
    }
    if arguments.seed.is_some() {
        let stored = Stored {
            comment: String::new(),
            steps: steps.clone(),
            actions: verdict.actions,
        };
        write_steps_file(&stored, format!("{seed}.steps").as_ref(), arguments);
    }
    let mut tally = lock();
    tally.done += 1;
    tally.steps += steps.len();
    tally.failed += u64::from(!verdict.findings.is_empty());
    for (exemption, checks) in verdict.exemptions {
        let (seeds, by_check) = tally.exemptions.entry(exemption).or_default();
        *seeds += 1;
        for check in checks {
            *by_check.entry(check).or_default() += 1;
        }
    }
    verdict.findings.is_empty()
}

pub(crate) fn replay(arguments: &Arguments) -> ExitCode {
    bugs::enable_only(arguments.bug);
    let mut failed = 0;
    for path in &arguments.replay {
        if let Err(error) = replay_file(path, arguments) {
            failed += 1;
            println!("{}: {error}", path.display());
        }
    }
    println!(
        "{} stored sequences, {failed} failed; commit {}",
        arguments.replay.len(),
        git_commit()
    );
    if failed == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn replay_file(path: &Path, arguments: &Arguments) -> Result<(), String> {
    let stored: Stored = fs::read_to_string(path)
        .map_err(|error| error.to_string())?
        .parse()?;
    let verdict = judge(&stored.steps);
    if arguments.trace {
        for line in &verdict.lines {
            println!("{line}");
        }
    }
    if let Some((check, detail)) = verdict.findings.first_key_value() {
        return Err(format!("breaks rule {}, {check:?}: {detail}", check.rule()));
    }
    let Some(deviation) = stored.deviation(&verdict) else {
        return Ok(());
    };
    write_steps_file(
        &Stored {
            actions: verdict.actions,
            ..stored
        },
        path.file_name().unwrap_or_default(),
        arguments,
    );
    Err(deviation)
}

fn write_steps_file(stored: &Stored, name: &OsStr, arguments: &Arguments) {
    let path = arguments.store.join(name);
    match fs::create_dir_all(&arguments.store).and_then(|()| fs::write(&path, stored.to_string())) {
        Ok(()) => println!("the steps are in {}", path.display()),
        Err(error) => println!("write {}: {error}\n{stored}", path.display()),
    }
}
