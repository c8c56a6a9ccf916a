//! `palisade storage` and `palisade template`: what a host needs before its first server.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it starts the engine service"
)]

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow};
use api_types::cluster::HostName;
use api_types::compute::{
    HostStorage, PatchPool, Pool, PoolKind, PostPool, PostPoolReplace, PostPoolScrub, StartedTask,
    Template, TemplateList,
};
use clap::{Args, Subcommand};
use config::Config;
use engine_protocol::{EngineRequest, EngineResponse, format_bytes};
use engines::Client;
use log_format::event::HostCapabilities;
use serde::{Deserialize, Serialize};

use super::adoption::{self, Adopt};
use crate::client::{parse_non_empty, percent_encoded};
use crate::compute::{
    List, NameArguments, WithItems, format_missing_prerequisite, format_optional_bytes, get_items,
    parse_size, parse_word,
};
use crate::print::escape_for_terminal;
use crate::requests::{Received, get, send, send_empty};
use crate::table::Table;
use crate::tasks::Wait;
use crate::{Failure, Format, Host, block_on, output};

/// The engine service's systemd unit from the package, and the directory that the unit uses.
const ENGINE_UNIT_AND_DIRECTORY: (&str, &str) =
    ("palisade-engines.service", "/var/lib/palisade-engines");
/// How many times, and at what interval, a newly started engine service is polled.
const STARTUP_POLL_COUNT_AND_INTERVAL: (u32, Duration) = (150, Duration::from_millis(200));
/// Always waits. The commands that use this are quick, and have no `--no-wait`.
const WAIT: Wait = Wait { no_wait: false };

/// A storage pool together with its host: one row of `palisade storage list`.
#[derive(Serialize, Deserialize)]
struct PoolOfHost {
    #[serde(flatten)]
    pool: Received<Pool>,
    host: HostName,
}

/// A host, split into its pools, which are printed as JSON, and all its other fields in `rest`.
#[derive(Deserialize)]
struct HostWithPools {
    pools: Vec<Received<Pool>>,
    #[serde(flatten)]
    rest: HostStorage,
}

const POOL_TABLE: Table<PoolOfHost, 7> = Table {
    headings: [
        "HOST", "POOL", "KIND", "SIZE", "FREE", "LOCATION", "PROBLEM",
    ],
    row: |PoolOfHost { host, pool }| {
        let [host, name, kind, location] = [
            host.name.as_str(),
            &pool.name,
            pool.kind.as_str(),
            &pool.location,
        ]
        .map(escape_for_terminal);
        let nearly_full = pool.nearly_full.then(|| "nearly full".to_owned());
        let problem = pool
            .missing
            .as_ref()
            .map(format_missing_prerequisite)
            .or(nearly_full)
            .unwrap_or_default();
        [
            host,
            name,
            kind,
            format_optional_bytes(pool.total_bytes),
            format_optional_bytes(pool.free_bytes),
            location,
            problem,
        ]
    },
    empty: "no pools",
};

const TEMPLATE_TABLE: Table<Template, 3> = Table {
    headings: ["TEMPLATE", "ENGINE", "ABOUT"],
    row: |template| {
        let missing = template
            .missing
            .as_ref()
            .map(|missing| format!(" Not ready: {}", format_missing_prerequisite(missing)));
        [
            escape_for_terminal(&template.name),
            escape_for_terminal(template.engine.as_str()),
            escape_for_terminal(&template.about) + &missing.unwrap_or_default(),
        ]
    },
    empty: "no templates",
};

#[derive(Subcommand)]
pub enum Command {
    /// Start this host's engine service, which needs root, and make a pool for virtual servers
    Init(Init),
    /// Adopt a pool that another cluster has used, with its servers, snapshots and backups
    ///
    /// `palisade storage adopt --path /mnt/old/pool` starts the servers with the settings that lie
    /// beside their data. For a pool of an earlier version it asks for them. It can be repeated,
    /// and then adopts what was left out. The other cluster must not use the pool any more.
    ///
    /// For a shared pool, run `palisade storage init --kind rbd` first, and give the same --path
    /// here.
    Adopt(Adopt),
    /// List the pools of all hosts, and what each host lacks to run virtual servers
    List(List),
    /// Make a pool in a loop file larger, while its servers run
    Grow {
        #[command(flatten)]
        pool: PoolArguments,
        /// The pool's new size, such as 16G
        #[arg(long, value_name = "SIZE", value_parser = parse_size)]
        to: u64,
    },
    /// Read all data of a pool and repair it from its mirror, while its servers run
    ///
    /// A scrub also mirrors data that is on one disk only, and makes room for metadata. A pool that
    /// Palisade has made is scrubbed automatically every month.
    Scrub {
        #[command(flatten)]
        pool: PoolArguments,
        #[command(flatten)]
        wait: Wait,
    },
    /// Replace a disk of a pool with an empty one, while its servers run
    Replace {
        #[command(flatten)]
        pool: PoolArguments,
        /// The disk to replace, such as /dev/sdb, or `missing`
        #[arg(value_name = "OLD-DISK")]
        old: String,
        /// An empty disk that is at least as large, such as /dev/sdc
        #[arg(value_name = "NEW-DISK")]
        new: String,
        #[command(flatten)]
        wait: Wait,
    },
    /// Remove a pool that holds no server, snapshot, backup or image
    Remove(PoolArguments),
}

#[derive(Args)]
pub struct PoolArguments {
    /// The name of the pool
    #[arg(value_parser = parse_non_empty)]
    pool: String,
    /// The pool's host [default: the host that receives this command]
    #[arg(long = "host", value_name = "HOST")]
    on: Option<String>,
    #[command(flatten)]
    host: Host,
}

#[derive(Subcommand)]
pub enum Templates {
    /// List the templates from which virtual servers are made
    List(List),
    /// Show a template, and what this host lacks for it
    Show(NameArguments),
}

#[derive(Args)]
pub struct Init {
    /// Create the pool in a new loop file of this size, such as 8G, on any file system
    #[arg(long = "loop", value_name = "SIZE", value_parser = parse_size, conflicts_with = "path")]
    loop_bytes: Option<u64>,
    /// Create the pool in this empty folder, for zfs below this dataset, or in this pool of Ceph
    #[arg(long, value_name = "FOLDER|DATASET", required_if_eq("kind", "rbd"))]
    path: Option<String>,
    /// The kind of pool: btrfs or zfs for containers, qcow2 for VMs, rbd for both on Ceph [default:
    /// btrfs]
    #[arg(long, value_parser = ["btrfs", "zfs", "qcow2", "rbd"])]
    kind: Option<String>,
    /// The pool's name [default: its kind]
    #[arg(long)]
    name: Option<String>,
    #[command(flatten)]
    ceph: super::ceph::CephFiles,
    /// Create the pool on this other host. Its engine service must already be running
    #[arg(long = "host", value_name = "HOST")]
    on: Option<String>,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Init(arguments) => init(arguments),
        Command::Adopt(arguments) => adoption::run(arguments),
        Command::Grow {
            pool: PoolArguments { pool, on, host },
            to,
        } => {
            let form = PatchPool {
                host: on.clone(),
                loop_bytes: *to,
            };
            let started = send(host, &api_change!(GROW_POOL, pool), &form)?;
            wait_and_print(
                &WAIT,
                host,
                &started,
                &format!("grew the pool {pool} to {}", format_bytes(*to)),
            )
        }
        Command::Scrub {
            pool: PoolArguments { pool, on, host },
            wait,
        } => {
            let request = api_change!(SCRUB_POOL, pool);
            let started = send(host, &request, &PostPoolScrub { host: on.clone() })?;
            wait_and_print(wait, host, &started, &format!("scrubbed the pool {pool}"))
        }
        Command::Replace {
            pool: PoolArguments { pool, on, host },
            old,
            new,
            wait,
        } => {
            let form = PostPoolReplace {
                host: on.clone(),
                old_disk: old.clone(),
                new_disk: new.clone(),
            };
            let started = send(host, &api_change!(REPLACE_POOL_DISK, pool), &form)?;
            wait_and_print(
                wait,
                host,
                &started,
                &format!("put {new} into the pool {pool}"),
            )
        }
        Command::Remove(PoolArguments { pool, on, host }) => {
            let query = on
                .as_ref()
                .map(|name| format!("host={}", percent_encoded(name)))
                .unwrap_or_default();
            let started = send_empty(host, &api_change!(REMOVE_POOL, pool).with_query(&query))?;
            wait_and_print(&WAIT, host, &started, &format!("removed the pool {pool}"))
        }
        Command::List(List { format, host }) => {
            let hosts: Vec<HostWithPools> = get_items(host, &api_path!(LIST_STORAGE))?;
            let pools = hosts.iter().flat_map(|row| {
                row.pools.iter().map(|pool| {
                    PoolOfHost {
                        pool: pool.clone(),
                        host: row.rest.host.clone(),
                    }
                    .into()
                })
            });
            POOL_TABLE.print(&Vec::from_iter(pools), *format);
            if *format == Format::Text {
                for row in hosts.iter() {
                    print_host_warnings(&row.rest);
                }
            }
            Ok(())
        }
    }
}

pub fn run_templates(command: &Templates) -> Result<(), Failure> {
    match command {
        Templates::List(list) => list_templates(list),
        Templates::Show(NameArguments { name, host }) => TEMPLATE_TABLE
            .print_named(
                get_items(host, &api_path!(LIST_TEMPLATES))?,
                "template",
                name,
            )
            .map(drop),
    }
}

fn list_templates(List { format, host }: &List) -> Result<(), Failure> {
    let catalogue: WithItems<Template, TemplateList> = get(host, &api_path!(LIST_TEMPLATES))?;
    TEMPLATE_TABLE.print(&catalogue.items, *format);
    if *format == Format::Text
        && let Some(missing) = catalogue.rest.missing
    {
        println!(
            "this host is not ready: {}",
            format_missing_prerequisite(&missing)
        );
    }
    Ok(())
}

/// Waits for a task on a pool, and prints what it has `done` on which host.
fn wait_and_print(
    wait: &Wait,
    host: &Host,
    started: &StartedTask,
    done: &str,
) -> Result<(), Failure> {
    let task = wait.wait_for_task(host, started)?;
    if let Some(task) = &task {
        println!("{done} on {}", escape_for_terminal(&task.host.name));
    }
    Ok(())
}

fn print_host_warnings(row: &HostStorage) {
    if let Some(missing) = &row.missing {
        println!(
            "host {} is not ready: {} there",
            escape_for_terminal(&row.host.name),
            format_missing_prerequisite(missing)
        );
    }
    if let Some(warning) = &row.virtualization_warning {
        println!("{}", escape_for_terminal(warning));
    }
}

fn init(
    Init {
        loop_bytes,
        path,
        kind,
        name,
        ceph,
        on,
        host,
    }: &Init,
) -> Result<(), Failure> {
    if on.is_none() && !host.is_remote() {
        let capabilities = ensure_engine_service_runs(&host.load_config()?)?;
        let has_no_pool_options =
            loop_bytes.is_none() && [path, kind, name].iter().all(|given| given.is_none());
        if has_no_pool_options && !capabilities.pools.is_empty() {
            let pools: Vec<_> = capabilities
                .pools
                .iter()
                .map(|pool| escape_for_terminal(&pool.name))
                .collect();
            output::set_result_member("pools", &pools);
            println!("the engine service runs; its pools: {}", pools.join(", "));
            return Ok(());
        }
    }
    let form = PostPool {
        loop_bytes: *loop_bytes,
        path: path.clone(),
        kind: parse_word(kind),
        name: name.clone(),
        host: on.clone(),
        ..ceph.to_pool_request()?
    };
    let Some(task) = WAIT.wait_for_task(host, &send(host, &api_change!(MAKE_POOL), &form)?)? else {
        return Ok(());
    };
    println!(
        "made the pool {} on {}",
        escape_for_terminal(&task.pool),
        escape_for_terminal(&task.host.name)
    );
    let hosts: Vec<HostStorage> = get_items(host, &api_path!(LIST_STORAGE))?;
    let row = hosts
        .into_iter()
        .find(|row| row.host == task.host)
        .unwrap_or_default();
    if form.kind == Some(PoolKind::Rbd) {
        println!(
            "repeat this for each host; `palisade doctor --config FILE` checks the key and Ceph's settings"
        );
    }
    if form.kind == Some(PoolKind::Qcow2) {
        if let Some(line) = &row.virtualization_warning {
            println!("{line}");
        }
    } else if let Some(missing) = &row.missing {
        println!(
            "before its first virtual server: {}",
            format_missing_prerequisite(missing)
        );
    }
    Ok(())
}

pub(super) fn query_capabilities(client: &Client) -> Option<HostCapabilities> {
    let answer = block_on(async {
        client
            .execute(EngineRequest::Capabilities)
            .await
            .map_err(anyhow::Error::from)
    });
    if let Ok(EngineResponse::Capabilities(capabilities)) = answer {
        Some(capabilities)
    } else {
        None
    }
}

/// Starts the engine service if it is not running, through systemd if the package's unit applies
/// and otherwise directly. Returns the capabilities that the service reports.
pub(crate) fn ensure_engine_service_runs(
    Config {
        data: data_folder,
        engines: engines_folder,
        ..
    }: &Config,
) -> Result<HostCapabilities, Failure> {
    let client = Client::at(engines_folder.clone());
    let (unit, folder) = ENGINE_UNIT_AND_DIRECTORY;
    if let Some(capabilities) = query_capabilities(&client) {
        return Ok(capabilities);
    }
    if !rustix::process::geteuid().is_root() {
        let advice = "virtual servers need the engine service, which only root can start; run this command with sudo";
        return Err(Failure::Refused(advice.to_owned()));
    }
    let has_unit = Path::new("/run/systemd/system").exists()
        && Path::new("/usr/lib/systemd/system").join(unit).exists();
    if has_unit && client.directory() == Path::new(folder) {
        let status = std::process::Command::new("systemctl")
            .args(["enable", "--now", "--quiet", unit])
            .status();
        if !status.context("run systemctl")?.success() {
            return Err(anyhow!("{unit} does not start; see `journalctl -u {unit}`").into());
        }
    } else {
        let owner = data_folder
            .metadata()
            .with_context(|| format!("read {} (has the host run yet?)", data_folder.display()))?
            .uid();
        let program = std::env::current_exe().context("find this program")?;
        engines::spawn(&program, &client, owner).context("start the engine service")?;
    }
    let poll_once = |_| {
        query_capabilities(&client).or_else(|| {
            std::thread::sleep(STARTUP_POLL_COUNT_AND_INTERVAL.1);
            None
        })
    };
    Ok((0..STARTUP_POLL_COUNT_AND_INTERVAL.0)
        .find_map(poll_once)
        .context("the engine service does not answer")?)
}
