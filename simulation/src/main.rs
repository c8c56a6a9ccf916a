//! Runs simulated clusters: a single seed, optionally with its trace, or a range of seeds. Or
//! checks whether planted defects are found.
//!
//! ```text
//! simulation --seed 7 --trace
//! simulation --seeds 1..2001
//! simulation --seeds 1..2001 --bugs       (of a build that has them: `make simulator`)
//! simulation --seeds 1..2001 --nodes      (virtual servers over real nodes)
//! simulation --seeds 1..2001 --servers    (the matrix of kills, then virtual servers alone)
//! simulation --seeds 1..5001 --sequences  (the sequence judge)
//! simulation --regressions                (the clusters that failed once)
//! simulation --replay FILE...             (stored sequences)
//! ```

#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "the command line: it prints, and reads the clock to say how fast it was"
)]

mod finding;
mod judging;

use std::cell::Cell;
use std::ops::Range;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Instant;

use clap::{ArgGroup, Parser};
use mimalloc::MiMalloc;
use simulation::bugs::{self, Bug};
use simulation::{
    Counters, Echo, Failure, Planted, Report, Work, matrix, regressions, run, run_servers,
    run_with_servers, scenarios, shared_matrix, shrink,
};

/// Simulated hosts allocate as much as real ones do.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

thread_local! {
    /// The current seed, for the message of a panic.
    static SEED: Cell<u64> = const { Cell::new(0) };
}

/// Simulate clusters from seeds; a failure prints its seed, its check and the end of its trace
#[derive(Debug, Parser)]
#[command(group(ArgGroup::new("input").required(true)))]
struct Arguments {
    /// Run this seed
    #[arg(long, group = "input")]
    seed: Option<u64>,
    /// Run the seeds from FROM up to, but not including, TO
    #[arg(long, group = "input", value_name = "FROM..TO", value_parser = parse_range)]
    seeds: Option<Range<u64>>,
    /// Run the seeds of seeds/regression.txt
    #[arg(long, group = "input", conflicts_with_all = ["bugs", "servers", "nodes", "sequences"])]
    regressions: bool,
    /// Judge the sequences that these files store
    #[arg(long, group = "input", value_name = "FILE", num_args = 1..)]
    #[arg(conflicts_with_all = ["bugs", "servers", "nodes", "planted"])]
    replay: Vec<PathBuf>,
    /// Write the steps of failed sequences into this directory, and those of a single seed
    #[arg(long, value_name = "DIRECTORY", default_value = "target/sequences")]
    store: PathBuf,
    /// Print every line of the trace
    #[arg(long, conflicts_with_all = ["seeds", "regressions"])]
    trace: bool,
    /// Plant a defect in the simulator itself
    #[arg(long, value_parser = parse_planted, default_value = "nothing")]
    planted: Planted,
    /// Switch on a defect of the product, in a build that has them
    #[arg(long, value_parser = parse_bug)]
    bug: Option<Bug>,
    /// Find every planted defect, or that of --bug: by its recorded seed, or else by a search
    #[arg(long, conflicts_with = "seed")]
    bugs: bool,
    /// Kill hosts at every step of every job, then run the seeds with virtual servers over a plain
    /// log
    #[arg(long, conflicts_with_all = ["seed", "bugs"])]
    servers: bool,
    /// Run each seed with virtual servers over real nodes, and nothing else
    #[arg(long, conflicts_with_all = ["bugs", "servers", "planted"])]
    nodes: bool,
    /// Judge a sequence of commands and faults for each seed, and shorten those that fail
    #[arg(long, conflicts_with_all = ["bugs", "servers", "planted", "nodes"])]
    sequences: bool,
    /// Print a failed sequence whole, which is much faster than to shorten it
    #[arg(long, requires = "sequences")]
    whole: bool,
    /// Continue after a failure and count
    #[arg(long)]
    keep_going: bool,
    /// Number of seeds or defects to run at once, by default one for each core; does not affect the
    /// results
    #[arg(long)]
    threads: Option<usize>,
}

impl Arguments {
    fn all_seeds(&self) -> Range<u64> {
        match (self.seed, &self.seeds) {
            (Some(seed), _) => seed..seed.saturating_add(1),
            (None, Some(seeds)) => seeds.clone(),
            (None, None) => 0..0,
        }
    }

    fn threads(&self) -> usize {
        let cores = || thread::available_parallelism().map_or(1, usize::from);
        self.threads.unwrap_or_else(cores).max(1)
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    if (arguments.bugs || arguments.bug.is_some()) && !bugs::ARE_PLANTED {
        eprintln!("this build has no planted defects: `make simulator` makes one that has");
        return ExitCode::FAILURE;
    }
    if let (true, Some(seeds)) = (arguments.bugs, &arguments.seeds) {
        return finding::find_bugs(arguments.bug, seeds, arguments.threads());
    }
    if !arguments.replay.is_empty() {
        return judging::replay(&arguments);
    }
    if arguments.sequences {
        return judging::run(&arguments);
    }
    if let (true, Some(seeds)) = (arguments.servers, &arguments.seeds) {
        bugs::enable_only(arguments.bug);
        return run_server_seeds(seeds, &arguments);
    }
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if simulation::is_panic_caught() {
            return;
        }
        eprintln!("seed {} panics; --seed with --trace shows how", SEED.get());
        default_hook(panic);
    }));
    match arguments.regressions.then(regressions) {
        None => run_seeds(arguments.all_seeds(), &arguments),
        Some(Ok(seeds)) => run_seeds(seeds.into_iter(), &arguments),
        Some(Err(error)) => {
            eprintln!("read seeds/regression.txt: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Results of the seeds so far.
#[derive(Default)]
struct Tally {
    done: u64,
    failed: u64,
    sum: Counters,
}

fn run_seeds(seeds: impl Iterator<Item = u64> + Send, arguments: &Arguments) -> ExitCode {
    let started = Instant::now();
    let threads = arguments.threads();
    let seeds = Mutex::new(seeds);
    let is_over = AtomicBool::new(false);
    let tally = Mutex::new(Tally::default());
    let work = || {
        bugs::enable_only(arguments.bug); // A switch of this thread.
        while !is_over.load(Ordering::Relaxed) {
            let Some(seed) = seeds.lock().unwrap_or_else(PoisonError::into_inner).next() else {
                return;
            };
            SEED.set(seed);
            let has_passed = run_seed(seed, arguments, &tally);
            is_over.fetch_or(!has_passed && !arguments.keep_going, Ordering::Relaxed);
        }
    };
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(work);
        }
    });
    let Tally { done, failed, sum } = tally.into_inner().unwrap_or_else(PoisonError::into_inner);
    let seconds = started.elapsed().as_secs_f64();
    let seeds_per_hour = 3_600.0 * done as f64 / seconds;
    println!("{sum:?}");
    println!(
        "{done} seeds, {failed} failed, {seconds:.1} s, {seeds_per_hour:.0} seeds/h on {threads} threads"
    );
    if failed == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Returns whether the seed passes.
fn run_seed(seed: u64, arguments: &Arguments, tally: &Mutex<Tally>) -> bool {
    let echo: Option<Echo> = arguments
        .trace
        .then(|| Box::new(|line: &str| println!("{line}")) as Echo);
    let result = if arguments.nodes {
        run_with_servers(seed, echo)
    } else {
        run(seed, arguments.planted, echo)
    };
    // The lock is held while printing, so that the output of two seeds does not mix.
    let mut tally = tally.lock().unwrap_or_else(PoisonError::into_inner);
    tally.done += 1;
    match result {
        Ok(report) => {
            tally.sum.add(&report.counters);
            if arguments.seed.is_some() {
                print_report(&report);
            }
            true
        }
        Err(failure) => {
            tally.failed += 1;
            print_failure(&failure, arguments);
            false
        }
    }
}

fn run_server_seeds(seeds: &Range<u64>, arguments: &Arguments) -> ExitCode {
    let mut failed = 0;
    let mut sum = Work::default();
    match scenarios().and_then(|_| Ok(shared_matrix(1)?.into_iter().chain(matrix(1)?))) {
        Ok(kinds) => {
            for (
                kind,
                Work {
                    done,
                    undone,
                    kills,
                    exempted,
                    ..
                },
            ) in kinds
            {
                println!(
                    "{kind:<24} {:>4} cases, {kills:>4} kills, {undone:>4} undone",
                    done + undone
                );
                sum.exempted.add(&exempted);
            }
        }
        Err(violation) => {
            failed += 1;
            println!(
                "a scenario or the matrix fails; commit {}; {violation}",
                git_commit()
            );
        }
    }
    for seed in seeds.clone() {
        if failed > 0 && !arguments.keep_going {
            break;
        }
        let echo =
            (!arguments.keep_going).then(|| Box::new(|line: &str| println!("{line}")) as Echo);
        match run_servers(seed, None, echo) {
            Ok(work) => sum.add(&work),
            Err(violation) => {
                failed += 1;
                println!("seed {seed} fails; commit {}; {violation}", git_commit());
            }
        }
    }
    println!("{sum:?}; {failed} failed");
    if failed == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn print_report(report: &Report) {
    let Report {
        seed,
        trace_hash,
        counters,
    } = report;
    println!("seed {seed} holds; trace {trace_hash:016x}; {counters:?}");
}

/// Prints the end of the trace, the failure, and the classes of faults that it needs.
fn print_failure(failure: &Failure, arguments: &Arguments) {
    let Failure {
        seed,
        trace_hash,
        violation,
        faults,
        tail,
    } = failure;
    if !arguments.trace {
        for line in tail.iter() {
            println!("{line}");
        }
    }
    println!(
        "seed {seed} fails; commit {}; trace {trace_hash:016x}; {violation}",
        git_commit()
    );
    if !arguments.nodes {
        println!(
            "faults that it needs: {:?}, of {faults:?}",
            shrink(failure, arguments.planted)
        );
    }
}

/// The commit of the working tree.
fn git_commit() -> String {
    let output = Command::new("git")
        .args(["describe", "--always", "--dirty"])
        .output();
    let text = output
        .ok()
        .and_then(|output| String::from_utf8(output.stdout).ok());
    text.map_or_else(|| "unknown".to_owned(), |text| text.trim().to_owned())
}

fn parse_range(text: &str) -> Result<Range<u64>, String> {
    let (from, to) = text
        .split_once("..")
        .ok_or("write FROM..TO, such as 1..2000")?;
    let number = |text: &str| {
        text.parse::<u64>()
            .map_err(|error| format!("{text:?}: {error}"))
    };
    Ok(number(from)?..number(to)?)
}

fn parse_planted(text: &str) -> Result<Planted, String> {
    let known = || [Planted::Nothing].into_iter().chain(Planted::ALL);
    known()
        .find(|planted| planted.name() == text)
        .ok_or_else(|| {
            let names: Vec<&str> = known().map(Planted::name).collect();
            format!("not one of {}", names.join(", "))
        })
}

fn parse_bug(text: &str) -> Result<Bug, String> {
    Bug::named(text).ok_or_else(|| {
        let names: Vec<&str> = Bug::all().map(|bug| bug.name).collect();
        format!("not one of {}", names.join(", "))
    })
}
