//! `palisade demo`: three real hosts on this machine, customers with calls, attacks, the console.
//!
//! As root each host runs in a network namespace, calls and attacks cross a wire, and a host dies.
//! Without root everything runs on loopback and there are no servers: the registrars record the
//! attacks, and the hosts play them back and drop nothing. The demo changes nothing else on the
//! machine and cleans up after itself.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it makes folders and waits"
)]

/// Prints a line and ignores a closed pipe: the demo must still stop its hosts and remove its
/// folder.
macro_rules! println {
    ($($text:tt)*) => { cli::print::try_line(format_args!($($text)*)) };
}

mod countries;
mod customers;
mod hosts;
mod outage;
mod servers;
mod topology;
mod traffic;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ::traffic::stop::Stop;
use anyhow::Context;
use clap::Args;
use cli::Failure;
use cli::protection::address::seconds;

use self::customers::CUSTOMERS;
use self::hosts::Hosts;
use self::outage::Outage;
use self::servers::{EngineServices, STAND_IN};
use self::topology::Topology;
use self::traffic::Traffic;

/// How often the demo prints its progress.
const REPORT_EVERY: Duration = Duration::from_secs(1);

#[derive(Args)]
pub struct Arguments {
    /// Stop after this many seconds, or a time such as 5m [default: at Ctrl-C]
    #[arg(long = "for", value_name = "SECONDS", value_parser = |text: &str| text.parse().or_else(|_| seconds(text)))]
    seconds: Option<u64>,
    /// Where the console listens; loopback addresses only
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:8443")]
    console: SocketAddr,
    /// Even as root, run on loopback and drop nothing
    #[arg(long)]
    unprivileged: bool,
    /// Create no customers and servers, and simulate no host failure
    #[arg(long)]
    no_servers: bool,
    /// The template of the first customer's server. A real telephone system needs root, and is
    /// first built from Debian's packages, which takes some minutes
    #[arg(long, value_name = "NAME", default_value = STAND_IN, value_parser = [STAND_IN, "asterisk", "kamailio"])]
    #[arg(conflicts_with_all = ["no_servers", "unprivileged"])]
    template: String,
    /// Keep what was built for --template in this folder, for the next demo
    #[arg(long, value_name = "FOLDER")]
    cache: Option<PathBuf>,
    /// Wait this long for Enter before a host fails, and again before it returns
    #[arg(long, value_name = "SECONDS", default_value = "60", conflicts_with_all = ["no_servers", "unprivileged"])]
    #[arg(value_parser = |text: &str| text.parse().or_else(|_| seconds(text)))]
    outage_after: u64,
}

pub fn run(arguments: &Arguments) -> Result<(), Failure> {
    if !arguments.console.ip().is_loopback() {
        let reason = format!(
            "--console: {} is not a loopback address such as 127.0.0.1:8443",
            arguments.console
        );
        return Err(Failure::Usage(reason));
    }
    let stop = Stop::new();
    stop.watch_signals().context("watch for signals")?;
    let folder = DemoFolder::make()?;
    let result = run_demo(arguments, &folder.0, &stop);
    stop.end();
    result.map_err(Failure::Failed)
}

fn run_demo(arguments: &Arguments, folder: &Path, stop: &Stop) -> anyhow::Result<()> {
    let topology = Topology::create(folder, arguments.console, arguments.unprivileged)?;
    println!("{}", topology.description());
    countries::install_database(topology.hosts(), folder)?;
    // Declared before the hosts, so that it is dropped after them. Otherwise a host would start its
    // server again.
    let servers = if arguments.no_servers {
        None
    } else {
        EngineServices::prepare(&topology, &arguments.template)?
    };
    if let Some(servers) = &servers {
        servers.fetch_template(
            &arguments
                .cache
                .clone()
                .unwrap_or_else(|| folder.join("cache")),
            stop,
        )?;
    }
    let mut hosts = Hosts::start(&topology, folder)?;
    if !hosts.wait_for_leader(stop)? {
        return hosts.stop();
    }
    let password = hosts.one_time_password()?;
    let relay = topology.open_console(arguments.console, folder, stop)?;
    println!("console            {}", topology.console_address());
    println!("one-time password  {password}");
    println!(
        "                   (good for one sign-in; `{}` prints another)",
        hosts.password_command()
    );
    let ready_servers = servers
        .as_ref()
        .map(|servers| servers.create_customers(&hosts).map(|()| servers));
    let ready_servers = match ready_servers {
        Some(Err(error)) if arguments.template == STAND_IN => {
            println!(
                "left out: calls and the death of a host, which need virtual servers: {error:#}"
            );
            None
        }
        ready_servers => ready_servers.transpose()?,
    };
    let traffic = Traffic::start(
        &topology,
        if ready_servers.is_some() {
            &CUSTOMERS
        } else {
            &[]
        },
        stop,
    )?;
    print_progress(
        arguments,
        &mut hosts,
        ready_servers.zip(Some(&traffic)),
        stop,
    )?;
    stop.end();
    traffic.join_threads();
    hosts.show_kernel(&topology);
    let stop_result = hosts.stop();
    drop(relay);
    stop_result
}

/// Prints the progress until a signal or the time limit ends the demo.
fn print_progress(
    arguments: &Arguments,
    hosts: &mut Hosts,
    customers: Option<(&EngineServices<'_>, &Traffic)>,
    stop: &Stop,
) -> anyhow::Result<()> {
    let started = Instant::now();
    let limit = arguments.seconds.map(Duration::from_secs);
    if limit.is_none() {
        println!("Ctrl-C ends the demo.");
    }
    let mut outage = Outage::after(Duration::from_secs(arguments.outage_after));
    let mut last_lines = Vec::new();
    let mut bad_call = None;
    while !stop.wait(REPORT_EVERY) && limit.is_none_or(|limit| started.elapsed() < limit) {
        hosts.report_ended()?;
        let mut lines = vec![hosts.progress_line()];
        if let Some((servers, traffic)) = customers {
            bad_call = bad_call.or_else(|| servers::bad_call_line(hosts));
            lines.extend(servers::progress_lines(hosts, traffic));
            lines.extend(bad_call.clone());
            lines.extend(outage.advance(hosts, servers, traffic)?);
        }
        for line in lines.iter().filter(|line| !last_lines.contains(*line)) {
            println!("{:>4} s  {line}", started.elapsed().as_secs());
        }
        last_lines = lines;
    }
    Ok(())
}

/// The demo's folder; removed when dropped.
struct DemoFolder(PathBuf);

impl DemoFolder {
    fn make() -> anyhow::Result<Self> {
        let path = std::env::temp_dir().join(format!("palisade-demo-{}", std::process::id()));
        std::fs::create_dir(&path)
            .with_context(|| format!("create the folder {}", path.display()))?;
        Ok(Self(path))
    }
}

impl Drop for DemoFolder {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            eprintln!("palisade: remove {}: {error}", self.0.display());
        }
    }
}
