//! `palisade geo`: the country database, through the API.

#![expect(clippy::disallowed_methods, reason = "reads the file that is uploaded")]

use std::path::PathBuf;

use anyhow::Context as _;
use api_types::cluster::{self, HostGeo};
use api_types::protection::{Attribution, Geo, GeoChosen, GeoDatabase};
use api_types::{List, Time};
use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};

use crate::requests::Received;
use crate::{Failure, Format, Host, block_on, output, requests};

#[derive(Subcommand)]
pub enum Command {
    /// Show the country database of the cluster and of each host
    Show(Status),
    /// Install a newer country database on every host
    ///
    /// DB-IP's database is under CC-BY-4.0. Wherever you show its countries, add "IP Geolocation by
    /// DB-IP" with a link to `https://db-ip.com`.
    Update(Update),
}

#[derive(Args)]
pub struct Status {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Update {
    /// Database in MaxMind's format (.mmdb or .mmdb.gz) [default: the newest one, downloaded from
    /// geo.url in palisade.toml]
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Install it even if many addresses change their country
    #[arg(long)]
    confirm: bool,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Show(arguments) => status(arguments),
        Command::Update(arguments) => update(arguments),
    }
}

/// The JSON of `status`.
#[derive(Serialize)]
struct Databases {
    #[serde(flatten)]
    cluster: Received<Geo>,
    hosts: Vec<HostDatabase>,
}

/// The two fields of a host that this command prints, as the host has sent them.
#[derive(Serialize, Deserialize)]
struct HostDatabase {
    name: String,
    geo: Option<Received<HostGeo>>,
}

fn status(Status { format, host }: &Status) -> Result<(), Failure> {
    let geo: Received<Geo> = requests::get(host, &api_path!(SHOW_GEO))?;
    if *format == Format::Json {
        let hosts = requests::get::<List<HostDatabase>>(host, &api_path!(LIST_HOSTS))?.items;
        output::print_document(&Databases {
            cluster: geo,
            hosts,
        });
        return Ok(());
    }
    let hosts: List<cluster::Host> = requests::get(host, &api_path!(LIST_HOSTS))?;
    match &geo.database {
        Some(GeoDatabase {
            digest,
            built_at,
            by,
            ..
        }) => {
            println!(
                "cluster: {}, chosen by {by}",
                describe_database(digest, built_at)
            )
        }
        None => println!("cluster: no database chosen, so each host uses its own"),
    }
    for host in hosts.items {
        println!(
            "{}: {}",
            host.name,
            describe_host_database(host.geo.unwrap_or_default())
        );
    }
    let Attribution { text, url } = &geo.attribution;
    println!("{text} ({url})");
    Ok(())
}

fn update(
    Update {
        file,
        confirm,
        host,
    }: &Update,
) -> Result<(), Failure> {
    let confirm = if *confirm { "confirm=true" } else { "" };
    let answer: Result<GeoChosen, Failure> = match file {
        None => requests::send_empty(host, &api_change!(FETCH_GEO_DATABASE).with_query(confirm)),
        Some(path) => {
            let bytes = std::fs::read(path).with_context(|| format!("read {}", path.display()))?;
            let client = host.client()?;
            let request = api_change!(UPLOAD_GEO_DATABASE).with_query(confirm);
            requests::parse_and_record_response(block_on(client.send_file(
                &request,
                "application/octet-stream",
                bytes,
            ))?)
        }
    };
    let answer = answer.map_err(|failure| match failure {
        Failure::Refused(why) if why.contains("confirm it") => {
            Failure::Refused(format!("{why} (--confirm)"))
        }
        Failure::Failed(_)
        | Failure::Usage(_)
        | Failure::Refused(_)
        | Failure::NoLeader
        | Failure::Command(_)
        | Failure::Removed => failure,
    })?;
    let GeoDatabase {
        digest, built_at, ..
    } = answer.database;
    println!(
        "all hosts switch to the database {}",
        describe_database(&digest, &built_at)
    );
    Ok(())
}

/// The database of a host, and its last problem.
fn describe_host_database(
    HostGeo {
        digest,
        built_at,
        problem,
    }: HostGeo,
) -> String {
    let database = match digest {
        Some(digest) => describe_database(&digest, &built_at.unwrap_or_default()),
        None => "no database".to_owned(),
    };
    if problem.is_empty() {
        database
    } else {
        format!("{database}; {problem}")
    }
}

fn describe_database(digest: &str, Time(built_at): &Time) -> String {
    let short = digest.get(..12).unwrap_or(digest);
    let day = built_at.split('T').next().unwrap_or_default();
    format!("{short} of {day}")
}
