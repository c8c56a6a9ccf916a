//! `palisade setup`: asks what a host needs, and writes its files where the service expects them.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads answers and writes files"
)]

mod answers;

use std::fs;
use std::io::{self, BufRead, IsTerminal, Read};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use actuators::{firewall, system};
use anyhow::Context;
use clap::Args;
use config::installation::{InstallError, Installation, USUAL_STATE};
use config::provision::{self, CONFIGURATION, FirewallSwitch, NewCluster, NewHost};
use consensus::rt::join::JoinToken;
use ipnet::IpNet;
use log_format::ids::ClusterId;

use self::answers::Cluster;
use super::cluster::enrol;
use super::finding::report;
use super::host::USUAL_CONFIG;
use super::print::plain;
use super::{Failure, Format, check, output, secret};

/// Wrong answers to one question, after which a script is taken to be broken.
const MAX_TRIES: usize = 10;
/// Bytes of an answer: room for the longest list of networks.
const LONGEST: u64 = 16_384;

#[derive(Args)]
pub struct Arguments {
    /// Ask nothing, and move the stopped host in this folder into place: a folder of `palisade
    /// cluster init`, or /etc/palisade of an older installation
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
    /// Port of this host's console
    #[arg(long, value_name = "PORT", default_value_t = 8443, conflicts_with = "from", value_parser = clap::value_parser!(u16).range(1..))]
    console_port: u16,
    /// Configuration file to write
    #[arg(long, value_name = "FILE", default_value = USUAL_CONFIG)]
    config: PathBuf,
    /// Folder for keys and data. Its owner gets all of the host's files
    #[arg(long, value_name = "DIR", default_value = USUAL_STATE)]
    state: PathBuf,
}

impl From<InstallError> for Failure {
    fn from(error: InstallError) -> Self {
        match error {
            InstallError::Used(_)
            | InstallError::Installed(_)
            | InstallError::Unfinished(_)
            | InstallError::Running(_) => Self::Refused(error.to_string()),
            InstallError::Configuration(error) => error.into(),
            InstallError::Failed(error) => Self::Failed(error),
        }
    }
}

pub fn run(arguments: &Arguments) -> Result<(), Failure> {
    let installation = Installation::new(&arguments.config, &arguments.state)?;
    if let Some(folder) = &arguments.from {
        return install(&installation, folder);
    }
    let staging = installation.prepare()?;
    let cluster = ask("Start a new cluster, or join one? (new, join)", "new", answers::cluster)?;
    let host = ask_for_host(arguments.console_port)?;
    let question = "Your own networks, which this host never blocks (offices, carriers, monitoring)";
    let networks = ask(question, "none", answers::networks)?;
    match cluster {
        Cluster::New => found(host, &staging)?,
        Cluster::Join => join(host, &staging)?,
    }
    exempt(&networks, &staging.join(CONFIGURATION))?;
    install(&installation, &staging)
}

/// Moves a host into place, checks it and says how to start it.
pub(crate) fn install(installation: &Installation, folder: &Path) -> Result<(), Failure> {
    let file = installation.configuration();
    if let Some(data) = installation.adopt(folder)? {
        let data = data.display();
        println!("The data stays in {data}: add ReadWritePaths={data} with `systemctl edit palisade`.");
    }
    let config = config::load(file)?;
    output::set("host", &config.host.to_string());
    output::set("configuration", &file.to_string_lossy());
    println!("host {}: {}", config.host, file.display());
    report(&check::findings(&config), Format::Text)?;
    if file == Path::new(USUAL_CONFIG) {
        println!("Start it with `systemctl enable --now palisade`.");
    } else {
        println!("Start it with `palisade serve --config {}`.", file.display());
    }
    Ok(())
}

fn ask_for_host(console_port: u16) -> Result<NewHost, Failure> {
    let present = firewall::devices().context("list the network devices")?;
    let machine = system::machine_name().to_ascii_lowercase();
    let usual = machine.split('.').next().filter(|name| config::is_name(name)).unwrap_or_default();
    let name = ask("Name of this host", usual, answers::name)?;
    let first = present.iter().find_map(|device| device.addresses.first());
    let usual = first.map(ToString::to_string).unwrap_or_default();
    let question = "Address on which other hosts and browsers reach this host";
    let address = ask(question, &usual, |answer| answers::own_address(answer, &present, console_port))?;
    let holder = present.iter().find(|device| device.addresses.contains(&address.ip()));
    let usual = holder.map_or("none", |device| device.name.as_str());
    let question = "Devices on which SIP arrives (on a hypervisor: the bridge of the guests)";
    let devices = ask(question, usual, |answer| answers::devices(answer, &present))?;
    let console = SocketAddr::new(address.ip(), console_port);
    Ok(NewHost {
        name,
        address,
        console,
        plain_console: false,
        devices,
        playback: None,
        firewall: FirewallSwitch::On,
    })
}

/// Writes the only host of a new cluster into `folder`.
fn found(host: NewHost, folder: &Path) -> Result<(), Failure> {
    let (all, name) = (folder.with_extension("cluster"), host.name.clone());
    let cluster = NewCluster { id: ClusterId::new(system::random()?), hosts: vec![host] };
    provision::provision(&cluster, &all)?;
    let moved = fs::rename(all.join(name), folder).and_then(|()| fs::remove_dir_all(&all));
    Ok(moved.with_context(|| format!("write {}", folder.display()))?)
}

/// Joins into `folder`. A refused name, token or address can be corrected.
fn join(mut host: NewHost, folder: &Path) -> Result<(), Failure> {
    let mut usual = String::new();
    for _ in 0..MAX_TRIES {
        let via = ask("Address of any host of the cluster", &usual, answers::address)?;
        match enrol(&host, &[], (via, &ask_for_token()?), folder) {
            Ok(_) => return Ok(()),
            // The cluster has admitted the host, so another try would leave a dead member.
            Err(failure) if folder.exists() => return Err(failure),
            Err(failure) => failure.print(),
        }
        usual = via.to_string();
        host.name = ask("Name of this host", &host.name, answers::name)?;
    }
    Err(too_many())
}

fn ask_for_token() -> Result<JoinToken, Failure> {
    eprintln!("`palisade cluster token add` on that host prints a token.");
    for _ in 0..MAX_TRIES {
        match JoinToken::parse(&secret::read("join token", None)?) {
            Ok(token) => return Ok(token),
            Err(error) => eprintln!("{error}"),
        }
    }
    Err(too_many())
}

fn exempt(networks: &[IpNet], file: &Path) -> anyhow::Result<()> {
    let networks: Vec<String> = networks.iter().map(ToString::to_string).collect();
    let section = format!("[firewall]\nnever_block = {networks:?}\n");
    let written =
        fs::read_to_string(file).and_then(|text| fs::write(file, text.replace("[firewall]\n", &section)));
    written.with_context(|| format!("write {}", file.display()))
}

/// Asks until `read` accepts the answer. An empty answer stands for `usual`.
fn ask<T>(question: &str, usual: &str, read: impl Fn(&str) -> Result<T, String>) -> Result<T, Failure> {
    let hint = if usual.is_empty() { String::new() } else { format!(" [{usual}]") };
    for _ in 0..MAX_TRIES {
        eprint!("{question}{hint}: ");
        let mut line = Vec::new();
        let length =
            io::stdin().lock().take(LONGEST).read_until(b'\n', &mut line).context("read the answer")?;
        if length == 0 || !io::stdin().is_terminal() {
            eprintln!();
        }
        if length == 0 {
            return Err(Failure::Usage(
                "the input ended before the last question; no host is set up".to_owned(),
            ));
        }
        let line = String::from_utf8_lossy(&line);
        match read(Some(line.trim()).filter(|answer| !answer.is_empty()).unwrap_or(usual)) {
            Ok(answer) => return Ok(answer),
            Err(reason) => eprintln!("{}", plain(&reason)),
        }
    }
    Err(too_many())
}

fn too_many() -> Failure {
    Failure::Usage(format!("{MAX_TRIES} wrong answers to one question; no host is set up"))
}
