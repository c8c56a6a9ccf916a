//! `palisade cluster`: creates a cluster, shows it, and changes its hosts.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it draws an identity"
)]

pub mod check;
pub mod history;
pub mod license;
pub mod projections;
pub mod status;

mod alone;
mod authority;
pub mod hosts;
mod membership;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use ::projections::common::moment;
use api_types::Time;
use api_types::cluster::{self, Cluster};
use clap::{Args, Subcommand};
use config::provision::{self, FirewallSwitch, NewCluster, NewHost};
use log_format::ids::ClusterId;
use log_format::time::Timestamp;
use serde::Serialize;

pub use self::membership::enrol;
pub(crate) use self::membership::{MAX_INVITED, invite};
use super::print::{format_time_or_never, or_dash};
use super::protection::selftest;
use super::table::Table;
use super::{Failure, Format, Host, Received, output, requests};

const HOSTS: Table<cluster::Host, 9> = Table {
    headings: [
        "ID", "HOST", "ROLE", "STATUS", "APPLIED", "ENFORCED", "CLOCK", "FIREWALL", "SENSOR",
    ],
    row,
    empty: "no hosts",
};

#[derive(Subcommand)]
pub enum Command {
    /// Create a new cluster: certificates, and one folder to copy to each host
    ///
    /// Copy each folder to its host, and run `palisade setup --from FOLDER` there. Keep `ca.key`
    /// offline, since it lets hosts into the cluster, and delete the rest.
    Init(Init),
    /// Show the hosts: role, progress, clock, firewall, sensor
    #[command(alias = "show")]
    Status(Status),
    /// Manage the tokens with which new hosts join
    #[command(subcommand)]
    Token(membership::Token),
    /// Join this machine to a running cluster
    Join(membership::Join),
    /// Make another host the leader
    Transfer(membership::Transfer),
    /// Show or replace the CA that signs the hosts' certificates
    #[command(subcommand)]
    Authority(authority::Authority),
}

#[derive(Args)]
pub struct Init {
    /// Name of a host, and the address on which the other hosts reach it, such as
    /// proc1=10.0.0.1:7100. Repeat for each host
    #[arg(long = "host", value_name = "NAME=ADDRESS:PORT", required = true, value_parser = parse_named_address)]
    hosts: Vec<(String, SocketAddr)>,
    /// New folder to write to
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Port of the console on each host
    #[arg(long, value_name = "PORT", default_value_t = 8443)]
    console_port: u16,
    /// Network device on which each host captures and drops packets, such as eth0. Repeat for more
    #[arg(long = "device", value_name = "NAME")]
    devices: Vec<String>,
}

#[derive(Args)]
pub struct Status {
    #[command(flatten)]
    host: Host,
    /// Also show the hash of the host's state. It is equal on all hosts at the same log index. With
    /// a million blocks this pauses the host for a second
    #[arg(long)]
    state_hash: bool,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

pub fn run(command: Command) -> Result<(), Failure> {
    match command {
        Command::Init(arguments) => init(arguments),
        Command::Status(arguments) => status(&arguments),
        Command::Token(command) => membership::run_token_command(&command),
        Command::Join(arguments) => membership::join(&arguments),
        Command::Transfer(arguments) => membership::transfer(&arguments),
        Command::Authority(command) => authority::run(&command),
    }
}

/// A host in the result of `init`.
#[derive(Serialize)]
struct MadeHost {
    id: String,
    configuration: String,
}

fn init(arguments: Init) -> Result<(), Failure> {
    let mut id = [0; 16];
    getrandom::fill(&mut id)
        .map_err(|error| anyhow::anyhow!("choose a random cluster id: {error}"))?;
    let host = |(name, address): (String, SocketAddr)| NewHost {
        name,
        address,
        console: SocketAddr::new(address.ip(), arguments.console_port),
        plain_console: false,
        devices: arguments.devices.clone(),
        playback: None,
        firewall: FirewallSwitch::On,
    };
    let hosts = arguments.hosts.into_iter().map(host).collect();
    let cluster = NewCluster {
        id: ClusterId::new(id),
        hosts,
    };
    let provisioned = provision::provision(&cluster, &arguments.out)?;
    output::set_result_member("cluster", &cluster.id.to_string());
    output::set_result_member("ca_key", &arguments.out.join("ca.key").to_string_lossy());
    for host in &provisioned {
        let configuration = host.configuration.to_string_lossy().into_owned();
        output::push(
            "hosts",
            &MadeHost {
                id: host.host.to_string(),
                configuration,
            },
        );
        println!("host {}: {}", host.host, host.configuration.display());
    }
    if arguments.devices.is_empty() {
        println!(
            "Without --device a host captures nothing until its palisade.toml names a device (sensor.devices)."
        );
    }
    println!("Copy each folder to its host and run `palisade setup --from FOLDER` there.");
    println!(
        "ca.key lets hosts join the cluster. Each host has a copy; keep {} offline.",
        arguments.out.join("ca.key").display()
    );
    Ok(())
}

fn parse_named_address(text: &str) -> Result<(String, SocketAddr), String> {
    let (name, address) = text
        .split_once('=')
        .ok_or("write NAME=ADDRESS:PORT, such as proc1=10.0.0.1:7100")?;
    let address = address
        .parse()
        .map_err(|_| format!("'{address}' is not ADDRESS:PORT, such as 10.0.0.1:7100"))?;
    Ok((name.to_owned(), address))
}

fn status(arguments: &Status) -> Result<(), Failure> {
    let mut path = api_path!(SHOW_CLUSTER);
    if arguments.state_hash {
        path.push_str("?state_hash=true");
    }
    let cluster: Received<Cluster> = requests::get(&arguments.host, &path)?;
    if arguments.format == Format::Json {
        output::print_document(&cluster);
    } else {
        print_cluster(&cluster);
        for note in &server_notes(&cluster) {
            println!("{note}");
        }
        print_protection(&cluster.hosts);
        print_alerts(&cluster.hosts);
    }
    require_working_cluster(&cluster)
}

/// Fails unless the host is part of a working cluster.
pub fn require_working_cluster(cluster: &Cluster) -> Result<(), Failure> {
    if cluster.removed {
        return Err(Failure::Removed);
    }
    if cluster.leader.is_none() {
        Err(Failure::NoLeader)
    } else {
        require_not_diverged(cluster)
    }
}

/// Fails if one of the host's projections (state derived from the log) has ever diverged from the
/// log, even if it is correct again.
fn require_not_diverged(cluster: &Cluster) -> Result<(), Failure> {
    if cluster.diverged.is_empty() {
        return Ok(());
    }
    Err(Failure::Failed(anyhow::anyhow!(
        "DIVERGED: {} of this host differed from the log (`palisade projections list`); keep its data directory \
         and its log output for analysis, then restart it",
        cluster.diverged.join(", ")
    )))
}

fn print_cluster(cluster: &Cluster) {
    println!("{}", cluster_line(cluster));
    HOSTS.print(
        &Vec::from_iter(cluster.hosts.iter().cloned().map(Received::from)),
        Format::Text,
    );
    for host in &cluster.hosts {
        let cluster::HostFirewall { mode, reason } = &host.firewall;
        if let Some(unknown) = unknown_since_text(host) {
            println!("{}: {unknown}", host.name);
        } else if !reason.is_empty() {
            println!("{}: firewall {mode}: {reason}", host.name);
        }
    }
}

/// A line for each host that is drained, has shut down cleanly, or still uses the waiting times of
/// older versions.
pub fn server_notes(cluster: &Cluster) -> Vec<String> {
    let parsed = |Time(at): &Time| Timestamp::parse(at);
    let of_host = |host: &cluster::Host| {
        let name = &host.name;
        let until = host.long_lease_until.as_ref();
        let drained = format!(
            "drained, so it takes no new servers; `palisade host undrain {name}` ends that"
        );
        let stopped = match parsed(&cluster.now) < until.and_then(parsed) {
            true => {
                format!(
                    "Palisade has stopped in order; its replicated servers that no gateway fences run on until {}",
                    format_time_or_never(until)
                )
            }
            false => format!(
                "Palisade has stopped in order; its long lease ended at {}",
                format_time_or_never(until)
            ),
        };
        let old_waits_note = "keeps the old waits: a takeover from it also waits for the server's grace period, since it cannot \
                   fence servers (an older host in the cluster, engine service or kernel)";
        let notes = [
            (host.draining, drained),
            (until.is_some(), stopped),
            (host.unplugs == Some(false), old_waits_note.to_owned()),
        ];
        Vec::from_iter(
            notes
                .into_iter()
                .filter(|(applies, _)| *applies)
                .map(|(_, note)| format!("{name}: {note}")),
        )
    };
    cluster.hosts.iter().flat_map(of_host).collect()
}

fn print_protection(hosts: &[cluster::Host]) {
    for host in hosts {
        for line in selftest::protection_lines(&host.protection) {
            println!("{}: {line}", host.name);
        }
    }
}

fn print_alerts(hosts: &[cluster::Host]) {
    for host in hosts {
        for alert in &host.alerts {
            println!("{}: WARNING: {}", host.name, alert.detail);
        }
    }
}

fn cluster_line(cluster: &Cluster) -> String {
    let Cluster {
        cluster_id,
        term,
        commit,
        state_hash,
        ..
    } = cluster;
    let line = format!("cluster {cluster_id}   term {term}   commit {commit}");
    match state_hash
        .as_ref()
        .and_then(|state| Some((state.hash.get(..16)?, state.index)))
    {
        Some((state, index)) => format!("{line}   state {state} at {index}"),
        None => line,
    }
}

/// Says since when a silent host's state is unknown. Its last report may be wrong by now.
pub fn unknown_since_text(host: &cluster::Host) -> Option<String> {
    let since = Timestamp::parse(&host.unknown_since.as_ref()?.0)?;
    let last_contact = match host.last_heard_ms {
        Some(ago) => format!(
            "last heard {} ago",
            format_duration(Duration::from_millis(ago))
        ),
        None => "no contact since this host started".to_owned(),
    };
    Some(format!("unknown since {}, {last_contact}", moment(since)))
}

/// Formats a duration in the largest unit that fits.
pub fn format_duration(time: Duration) -> String {
    match time.as_secs() {
        seconds @ ..60 => format!("{seconds} s"),
        seconds @ 60..3_600 => format!("{} min", seconds / 60),
        seconds @ 3_600..86_400 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

/// A host's role in consensus, and whether it is a witness.
pub(crate) fn role(host: &cluster::Host) -> String {
    format!(
        "{}{}",
        host.role,
        if host.witness { " (witness)" } else { "" }
    )
}

/// A host's table row. The last report of a silent host may be outdated, and is left out.
fn row(host: &cluster::Host) -> [String; 9] {
    let current = Some(host).filter(|host| host.unknown_since.is_none());
    [
        host.id.clone(),
        host.name.clone(),
        or_dash(current.map(role)),
        host.status.to_string(),
        or_dash(current.and_then(|host| host.applied)),
        or_dash(current.and_then(|host| host.enforced)),
        or_dash(
            current
                .and_then(|host| host.clock_offset_ms)
                .map(|skew| format!("{skew:+} ms")),
        ),
        current
            .map_or("unknown", |host| host.firewall.mode.as_str())
            .to_owned(),
        or_dash(
            current
                .and_then(|host| host.sensor.as_ref())
                .map(|sensor| &sensor.source),
        ),
    ]
}

#[cfg(test)]
mod tests {
    use api_types::cluster::{
        ConsensusRole, FirewallMode, HostFirewall, Presence, Sensor, StateHash,
    };

    use super::*;

    fn at(time: &str) -> Time {
        Time(time.to_owned())
    }

    /// A leader that has not reported.
    fn host(number: u8) -> cluster::Host {
        cluster::Host {
            id: number.to_string(),
            name: format!("h{number}"),
            role: ConsensusRole::Leader,
            status: Presence::Active,
            applied: Some(12),
            clock_offset_ms: Some(-3),
            firewall: HostFirewall {
                mode: FirewallMode::Unknown,
                reason: String::new(),
            },
            ..Default::default()
        }
    }

    #[test]
    fn the_clusters_line_has_the_state_and_its_index() {
        let state_hash = Some(StateHash {
            index: 7,
            hash: "00112233445566778899aabbccddeeff".to_owned(),
        });
        let mut cluster = Cluster {
            cluster_id: "09".to_owned(),
            term: 2,
            commit: 8,
            state_hash,
            ..Cluster::default()
        };
        assert_eq!(
            cluster_line(&cluster),
            "cluster 09   term 2   commit 8   state 0011223344556677 at 7"
        );
        cluster.state_hash = None;
        assert_eq!(cluster_line(&cluster), "cluster 09   term 2   commit 8");
    }

    #[test]
    fn a_drain_a_long_lease_and_old_waits_each_get_a_line() {
        let long_lease_until = Some(at("2026-01-02T11:00:00Z"));
        let hosts = vec![
            cluster::Host {
                draining: true,
                long_lease_until,
                unplugs: Some(true),
                ..host(1)
            },
            cluster::Host {
                unplugs: Some(false),
                ..host(2)
            },
            host(3),
        ];
        let mut cluster = Cluster {
            now: at("2026-01-02T10:00:00Z"),
            hosts,
            ..Cluster::default()
        };
        let [drained, stopped, old] = server_notes(&cluster).try_into().unwrap();
        assert!(drained.starts_with("h1: drained") && old.starts_with("h2: keeps the old waits"));
        assert!(
            stopped.ends_with("run on until 2026-01-02 11:00:00 UTC"),
            "{stopped}"
        );
        cluster.now = at("2026-01-02T11:00:01Z");
        assert!(server_notes(&cluster)[1].contains("its long lease ended"));
    }

    #[test]
    fn a_host_that_diverged_is_a_failure() {
        assert!(require_not_diverged(&Cluster::default()).is_ok());
        let failure = require_not_diverged(&Cluster {
            diverged: vec!["views@1".to_owned()],
            ..Cluster::default()
        })
        .unwrap_err();
        assert!(
            failure
                .to_string()
                .starts_with("DIVERGED: views@1 of this host differed"),
            "{failure}"
        );
    }

    #[test]
    fn the_last_report_of_a_silent_host_is_not_shown_as_its_state() {
        let mut host = cluster::Host {
            status: Presence::Unknown,
            enforced: Some(12),
            last_heard_ms: Some(130_000),
            unknown_since: Some(at("2026-01-02T10:31:04.000000Z")),
            firewall: HostFirewall {
                mode: FirewallMode::Enforcing,
                reason: String::new(),
            },
            sensor: Some(Sensor {
                source: "eth0".to_owned(),
                ..Sensor::default()
            }),
            ..host(2)
        };
        assert_eq!(row(&host).join(" "), "2 h2 - unknown - - - unknown -");
        let said = "unknown since 2026-01-02 10:31:04 UTC, last heard 2 min ago";
        assert_eq!(unknown_since_text(&host).as_deref(), Some(said));
        host.last_heard_ms = None;
        assert!(
            unknown_since_text(&host)
                .unwrap()
                .ends_with(", no contact since this host started")
        );
        host.unknown_since = None;
        assert_eq!(unknown_since_text(&host), None);
        assert_eq!(row(&host)[7..], ["enforcing", "eth0"]);
    }

    #[test]
    fn a_host_without_a_report_has_the_same_columns() {
        assert_eq!(
            row(&host(1)).join(" "),
            "1 h1 leader active 12 - -3 ms unknown -"
        );
    }
}
