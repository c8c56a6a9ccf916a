//! `palisade bench`: measures the parts on this machine, and prints one JSON object per figure.
//!
//! Machines differ, and one machine differs from minute to minute. So compared programs run in
//! turns, and the medians of their rounds are divided.

#![expect(
    clippy::disallowed_methods,
    reason = "a benchmark is a shell: clocks, files, threads and sockets are its work"
)]

mod day;
mod flood;
mod generator;
mod linearity;
mod load;
mod measurement;
mod query;
mod replay;
mod rows;
mod seed;
mod sensors;
mod tables;
mod writer;

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use clap::{ArgGroup, Args, Subcommand};
use cli::host::Remote;
use cli::{Failure, Host, output};
use projections::protection::MAX_BATCH;
use serde::Serialize;

use self::generator::{FILE_HEADER, Generator, Settings};

/// The rounds of an alternating run. The median of three tolerates one disturbed round.
const ROUNDS: usize = 3;

#[derive(Subcommand)]
pub enum Command {
    /// Measure the write rate of the log, or with --config that of a running cluster
    Log(Log),
    /// Measure how fast one core replays a log, as at a start or a rebuild
    Replay(Replay),
    /// Measure memory and answer times of the attack log with millions of attacks
    Query(Query),
    /// Measure how many messages per second the sensor handles on one core, stage by stage
    Sensors(Sensors),
    /// Write a generated capture, and a file that says which of its sources attack
    Traffic(Traffic),
    /// Write the data directory of a host after a day of replicating many servers
    Day(Day),
    /// Write the data directory of a host after days of replication, backups, attacks and user
    /// activity
    Age(Age),
}

#[derive(Args)]
pub struct Age {
    /// Number of virtual servers, each of which writes all the time
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u16).range(1..=3_000))]
    servers: u16,
    /// Number of days to write
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=2_000))]
    days: u32,
    /// New folder to write to
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
}

#[derive(Args)]
pub struct Day {
    /// Number of virtual servers, each of which writes all the time
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u16).range(1..=3_000))]
    servers: u16,
    /// Number of customers who share the servers
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(..=3_000))]
    customers: u16,
    /// Hours of replication to write; with 0, each server has only its first recovery point and
    /// backup
    #[arg(long, value_name = "N", default_value_t = 24, value_parser = clap::value_parser!(u32).range(..=24))]
    hours: u32,
    /// New folder to write to
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
}

#[derive(Args)]
pub struct Sensors {
    /// Capture file (pcap) [default: a generated capture]
    #[arg(long, value_name = "FILE")]
    capture: Option<PathBuf>,
    /// Number of rounds; the stages run in turns
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=99))]
    rounds: u8,
    /// Instead, check that hostile messages of twice the length take at most about twice the time
    #[arg(long, conflicts_with_all = ["capture", "flood"])]
    linearity: bool,
    /// Instead, measure the memory during a flood from spoofed addresses, and count the detected
    /// attackers
    #[arg(long, conflicts_with = "capture")]
    flood: bool,
    /// With --flood: number of spoofed addresses
    #[arg(long, value_name = "N", default_value_t = 12_000_000, requires = "flood", value_parser = clap::value_parser!(u32).range(1..=200_000_000))]
    sources: u32,
    /// Instead, measure the memory of the sensor with all tables full
    #[arg(long, conflicts_with_all = ["capture", "flood", "linearity"])]
    tables: bool,
    #[command(flatten)]
    settings: TrafficSettings,
}

#[derive(Args)]
pub struct Traffic {
    /// Capture file to write
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// File to write with the role of each source
    #[arg(long, value_name = "FILE")]
    truth: PathBuf,
    #[command(flatten)]
    settings: TrafficSettings,
}

/// Contents of a generated capture.
#[derive(Args)]
struct TrafficSettings {
    /// Number of messages in a generated capture
    #[arg(long, value_name = "N", default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    messages: u64,
    /// Messages per second, by the time stamps of the capture
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    per_second: u64,
    /// Number of phones
    #[arg(long, value_name = "N", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(2..=60_000))]
    phones: u64,
    /// Number of addresses with 50 phones each
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u64).range(0..=1_000))]
    offices: u64,
    /// Number of attackers
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..=60_000))]
    attackers: u64,
    /// Seed: the same seed gives the same bytes
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
}

impl TrafficSettings {
    fn settings(&self) -> Settings {
        let Self {
            messages,
            per_second,
            phones,
            offices,
            attackers,
            seed,
        } = *self;
        Settings {
            messages,
            per_second,
            phones,
            offices,
            attackers,
            seed,
            ..Settings::default()
        }
    }
}

#[derive(Args)]
pub struct Query {
    /// Number of generated attacks, spread over three months
    #[arg(long, value_name = "N", default_value_t = 10_000_000, value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    rows: u64,
    /// Only write the data directory of a host that has seen these attacks
    #[arg(long, requires = "data")]
    seed_only: bool,
    /// With --seed-only: new folder to write to
    #[arg(long, value_name = "DIR", requires = "seed_only")]
    data: Option<PathBuf>,
    /// Only write the attacks to a file with tab-separated columns, for other databases
    #[arg(long, value_name = "FILE", conflicts_with = "seed_only")]
    write_rows: Option<PathBuf>,
}

#[derive(Args)]
pub struct Replay {
    /// Number of generated events
    #[arg(long, value_name = "N", default_value_t = 500_000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    events: u32,
}

#[derive(Args)]
#[command(group = ArgGroup::new("running").args(["config", "server"]))]
pub struct Log {
    /// Folder on the disk to measure. The test creates a folder in it and removes it afterwards
    #[arg(
        long,
        value_name = "DIR",
        default_value = ".",
        conflicts_with = "config"
    )]
    dir: PathBuf,
    /// Seconds per measurement
    #[arg(long, value_name = "SECONDS", default_value_t = 2.0, value_parser = parse_seconds)]
    seconds: f64,
    /// Instead, write to the running host with this configuration. This fills the cluster's log
    /// with blocks of addresses in 20.0.0.0/8, so use a test cluster
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// With --config or --server: number of connections that write at the same time
    #[arg(long, value_name = "N", default_value_t = 64, requires = "running", value_parser = clap::value_parser!(u16).range(1..=1000))]
    clients: u16,
    /// With --config or --server: blocks per request
    #[arg(long, value_name = "N", default_value_t = 1, requires = "running", value_parser = parse_event_count)]
    events: u16,
    #[command(flatten)]
    remote: Remote,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Log(arguments) => run_log(arguments),
        Command::Query(arguments) => Ok(run_query(arguments)?),
        Command::Replay(arguments) => {
            let events = usize::try_from(arguments.events).unwrap_or(usize::MAX);
            Ok(replay::run(events, ROUNDS)?)
        }
        Command::Sensors(arguments) => Ok(run_sensors(arguments)?),
        Command::Traffic(arguments) => Ok(write_traffic(arguments)?),
        Command::Day(arguments) => Ok(day::run(arguments)?),
        Command::Age(arguments) => Ok(day::run_days(arguments)?),
    }
}

fn run_log(arguments: &Log) -> Result<(), Failure> {
    let span = Duration::from_secs_f64(arguments.seconds);
    // PALISADE_SERVER alone must not fill a cluster with blocks.
    match Host::from_options(arguments.config.clone(), arguments.remote.clone()) {
        None => Ok(writer::run(&arguments.dir, span, ROUNDS)?),
        Some(host) => load::run(
            host.client()?,
            load::Load {
                clients: arguments.clients,
                events: arguments.events,
                span,
            },
        ),
    }
}

#[derive(Serialize)]
struct RowsWritten<'a> {
    rows: u64,
    file: &'a str,
}

fn run_query(arguments: &Query) -> anyhow::Result<()> {
    let Query {
        rows,
        seed_only: _,
        data,
        write_rows,
    } = arguments;
    match (data, write_rows) {
        (Some(data), _) => seed::run(*rows, data),
        (None, Some(path)) => {
            query::write_rows(*rows, path)?;
            output::merge_into_result(&RowsWritten {
                rows: *rows,
                file: &path.to_string_lossy(),
            });
            Ok(())
        }
        (None, None) => query::run(*rows),
    }
}

fn run_sensors(arguments: &Sensors) -> anyhow::Result<()> {
    if arguments.linearity {
        return linearity::run();
    }
    if arguments.flood {
        return flood::run(arguments.sources);
    }
    if arguments.tables {
        return tables::run();
    }
    let capture = match &arguments.capture {
        Some(path) => sensors::Capture::read(path)?,
        None => sensors::Capture::generate(arguments.settings.settings())?,
    };
    sensors::run(&capture, usize::from(arguments.rounds))
}

fn write_traffic(arguments: &Traffic) -> anyhow::Result<()> {
    let create =
        |path: &Path| File::create(path).with_context(|| format!("make {}", path.display()));
    let mut out = BufWriter::with_capacity(1 << 20, create(&arguments.out)?);
    let mut truth = BufWriter::new(create(&arguments.truth)?);
    let mut generator = Generator::new(arguments.settings.settings());
    out.write_all(&FILE_HEADER)?;
    while let Some(record) = generator.next_record()? {
        out.write_all(record)?;
    }
    out.flush().context("write the capture")?;
    generator.write_truth(&mut truth)?;
    truth.flush().context("write the truth")?;
    output::set_result_member("capture", &arguments.out.to_string_lossy());
    output::set_result_member("truth", &arguments.truth.to_string_lossy());
    Ok(())
}

fn parse_event_count(text: &str) -> Result<u16, String> {
    let error_text = || format!("not a number from 1 to {MAX_BATCH}");
    text.parse()
        .ok()
        .filter(|events| (1..=MAX_BATCH).contains(&usize::from(*events)))
        .ok_or_else(error_text)
}

fn parse_seconds(text: &str) -> Result<f64, String> {
    let error_text = || "not a number from 0.1 to 3600".to_owned();
    text.parse()
        .ok()
        .filter(|seconds| (0.1..=3_600.0).contains(seconds))
        .ok_or_else(error_text)
}
