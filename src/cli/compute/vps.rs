//! `palisade vps`: creates, shows, changes, starts, stops, clones and deletes virtual servers.

use std::io::IsTerminal;
use std::path::PathBuf;

use api::compute::{TemplateList, Vps, VpsTask};
use clap::{Args, Subcommand};
use log_format::event::Cpus;
use serde_json::{Value, json};

use super::tasks::Wait;
use super::{
    List, NameArguments, addresses, get, parse_response, parse_size, resource_path, send, shown, switch,
};
use crate::cli::address::seconds;
use crate::cli::client::named;
use crate::cli::print::plain;
use crate::cli::table::all_pages;
use crate::cli::{DocumentFormat, Failure, ask, secret};

const BACKUP_EXCLUSION_VALUES: [&str; 3] = ["never", "next", "always"];

#[derive(Subcommand)]
pub(in crate::cli) enum Command {
    /// Make a virtual server and start it
    Create(Create),
    /// List the virtual servers
    List(List),
    /// Show a virtual server with its storage and its busiest processes
    Show {
        /// Output format
        #[arg(long, value_enum, default_value = "text")]
        format: DocumentFormat,
        #[command(flatten)]
        vps: NameArguments,
    },
    /// Start a virtual server
    Start(VpsWaitArguments),
    /// Ask a virtual server to stop, and kill it after its grace period
    Stop {
        /// Seconds until the server is killed, up to 600 [default: the server's setting, initially
        /// 60]
        #[arg(long, value_name = "SECONDS", value_parser = parse_grace_seconds)]
        grace: Option<u64>,
        #[command(flatten)]
        target: VpsWaitArguments,
    },
    /// Give a virtual server another name
    Rename {
        #[command(flatten)]
        vps: NameArguments,
        /// The new name
        new: String,
    },
    /// Change memory, processors, grace period, backups or the rules of protection of a virtual server
    Set(Set),
    /// Add, change or remove an address of a virtual server
    #[command(subcommand)]
    Address(addresses::Command),
    /// Change the MAC address of a virtual server's first card
    Mac {
        #[command(flatten)]
        vps: NameArguments,
        /// The new address, such as 02:00:5e:10:00:01
        mac: String,
        /// Change the MAC address at once and announce it on the network, instead of at the next
        /// start
        #[arg(long)]
        live: bool,
    },
    /// Copy a virtual server on its host, and start the copy with new addresses
    Clone(CloneVps),
    /// Stop a virtual server, and delete it with its data and recovery points. Its backups stay
    Delete {
        /// Do not ask for confirmation. The question is only asked on a terminal
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        target: VpsWaitArguments,
    },
    #[command(flatten)]
    Switch(switch::Command),
}

/// The arguments that name a virtual server and say whether the command waits for the result.
#[derive(Args)]
pub(in crate::cli) struct VpsWaitArguments {
    #[command(flatten)]
    pub(super) vps: NameArguments,
    #[command(flatten)]
    pub(super) wait: Wait,
}

#[derive(Args)]
struct NicArguments {
    /// The server's network [default: the only network, or for a clone the original's network]
    #[arg(long, value_name = "NAME")]
    network: Option<String>,
    /// The server's IP address [default: the next free one]
    #[arg(long)]
    address: Option<String>,
    /// The server's MAC address [default: a new one]
    #[arg(long)]
    mac: Option<String>,
}

#[derive(Args)]
pub(in crate::cli) struct Create {
    #[command(flatten)]
    target: VpsWaitArguments,
    /// A template of `palisade template list` [default: busybox]
    #[arg(long, value_name = "NAME", conflicts_with = "image")]
    template: Option<String>,
    /// The path of an image on the server's host: an OCI layout, or for qemu a qcow2 disk
    #[arg(long, value_name = "PATH")]
    image: Option<PathBuf>,
    /// Read the root password from standard input. An OCI image requires one that differs from the
    /// image's built-in password
    #[arg(long)]
    root_password_stdin: bool,
    #[command(flatten)]
    card: NicArguments,
    /// The server's memory, such as 64M or 2G [default: 512M]
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    memory: Option<u64>,
    /// The CPU limit in processors, such as 2 or 1.5 [default: no limit; for qemu 1]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    cpus: Option<Cpus>,
    /// Seconds that the server gets to shut down before it is killed [default: 60]
    #[arg(long, value_name = "SECONDS", value_parser = parse_grace_seconds)]
    grace: Option<u64>,
    /// The host that runs the server [default: the host that receives this command, or else another
    /// that is able to]
    #[arg(long = "host", visible_alias = "on", value_name = "HOST")]
    on: Option<String>,
    /// The storage pool for the server's volume [default: the host's first]
    #[arg(long, value_name = "NAME")]
    pool: Option<String>,
    /// The partition that owns the server [default: system]
    #[arg(long, value_name = "NAME")]
    partition: Option<String>,
    /// lxc for a container, qemu for a virtual machine [default: lxc]
    #[arg(long, value_parser = ["lxc", "qemu"])]
    engine: Option<String>,
    /// Let qemu emulate the processor where virtualization is not active. That is many times slower
    #[arg(long)]
    allow_emulation: bool,
    /// Do not start the server after creating it
    #[arg(long)]
    no_start: bool,
}

#[derive(Args)]
pub(in crate::cli) struct CloneVps {
    #[command(flatten)]
    target: VpsWaitArguments,
    /// The name of the clone
    #[arg(value_parser = named)]
    new: String,
    #[command(flatten)]
    card: NicArguments,
    /// Include the clone in this replication job
    #[arg(long, value_name = "JOB")]
    replicate: Option<String>,
    /// When backup jobs leave the clone out [default: never]
    #[arg(long, value_name = "WHEN", value_parser = BACKUP_EXCLUSION_VALUES)]
    exclude_from_backup: Option<String>,
}

#[derive(Args)]
pub(in crate::cli) struct Set {
    #[command(flatten)]
    vps: NameArguments,
    #[command(flatten)]
    changes: Changes,
}

#[derive(Args)]
#[group(required = true, multiple = true)]
struct Changes {
    /// The server's memory from its next start, such as 2G
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    memory: Option<u64>,
    /// The CPU limit in processors, such as 2 or 1.5; 0 means no limit
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    cpus: Option<Cpus>,
    /// Seconds that the server gets to shut down before it is killed, up to 600
    #[arg(long, value_name = "SECONDS", value_parser = parse_grace_seconds)]
    grace: Option<u64>,
    /// When backup jobs skip this server
    #[arg(long, value_name = "WHEN", value_parser = BACKUP_EXCLUSION_VALUES)]
    exclude_from_backup: Option<String>,
    /// The mode of a rule for attacks on this server: off, observe, enforce, or cluster for the
    /// cluster's setting
    #[arg(long, value_name = "RULE=MODE", value_parser = parse_rule_and_mode)]
    rule: Vec<(String, String)>,
    /// Block a source after N failed SIP registrations a minute at this server; 0 uses the
    /// cluster's setting
    #[arg(long, value_name = "N")]
    bad_registrations_per_minute: Option<u32>,
}

fn parse_grace_seconds(typed: &str) -> Result<u64, String> {
    typed.parse().or_else(|_| seconds(typed))
}

fn parse_rule_and_mode(typed: &str) -> Result<(String, String), &'static str> {
    let (rule, mode) = typed.split_once('=').ok_or("write a rule and its mode, such as sweep=observe")?;
    Ok((rule.to_owned(), mode.to_owned()))
}

pub(in crate::cli) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Create(arguments) => create(arguments),
        Command::List(List { format, host }) => {
            let servers = all_pages(host, "/vps", "")?;
            let lack =
                if servers.is_empty() { get::<TemplateList>(host, "/templates")?.missing } else { None };
            shown::print_vps_list(&servers, lack.as_ref(), *format)
        }
        Command::Show { format, vps: NameArguments { name, host } } => {
            let vps = ask(host, "GET", &resource_path("vps", name), None)?;
            match format {
                DocumentFormat::Text => shown::print_vps_details(&parse_response(&vps)?),
                DocumentFormat::Json => println!("{vps:#}"),
            }
            Ok(())
        }
        Command::Start(target) => start_or_stop(target, "start", json!({})),
        Command::Stop { grace, target } => start_or_stop(target, "stop", json!({ "grace_seconds": grace })),
        Command::Rename { vps: NameArguments { name, host }, new } => {
            send(host, "PATCH", &resource_path("vps", name), json!({ "name": new }))?;
            println!("{name} is now called {new}");
            Ok(())
        }
        Command::Set(arguments) => change_settings(arguments),
        Command::Address(command) => addresses::run(command),
        Command::Mac { vps: NameArguments { name, host }, mac, live } => {
            send(
                host,
                "PUT",
                &format!("{}/mac", resource_path("vps", name)),
                json!({ "mac": mac, "live": live }),
            )?;
            let vps = if *live {
                shown::wait_until_settled(host, name)?
            } else {
                get(host, &resource_path("vps", name))?
            };
            println!("{name} has the MAC address {}", shown::format_mac(&vps));
            Ok(())
        }
        Command::Clone(CloneVps { target, new, card, replicate, exclude_from_backup }) => {
            let NicArguments { network, address, mac } = card;
            let form = json!({
                "name": new, "network": network, "address": address, "mac": mac,
                "replicate": replicate, "exclude_from_backup": exclude_from_backup,
            });
            target
                .start_task("clone", form)?
                .map_or(Ok(()), |task| shown::wait_and_print_location(&target.vps.host, &task))
        }
        Command::Delete { yes, target } => delete(target, *yes),
        Command::Switch(command) => switch::run(command),
    }
}

impl VpsWaitArguments {
    /// Starts a task for this server and returns it once it is done; `None` with `--no-wait`.
    pub(super) fn start_task(&self, verb: &str, form: Value) -> Result<Option<VpsTask>, Failure> {
        let NameArguments { name, host } = &self.vps;
        self.wait.wait_for_task(
            host,
            &send(host, "POST", &format!("{}/{verb}", resource_path("vps", name)), form)?,
        )
    }
}

fn create(arguments: &Create) -> Result<(), Failure> {
    let Create { target: VpsWaitArguments { vps: NameArguments { name, host }, wait }, card, .. } = arguments;
    let image = arguments.image.as_ref().map(std::path::absolute).transpose().map_err(anyhow::Error::from)?;
    let form = json!({
        "name": name,
        "template": arguments.template,
        "image": image.map(|path| path.to_string_lossy().into_owned()),
        "root_password": arguments.root_password_stdin.then(secret::password).transpose()?,
        "network": card.network,
        "address": card.address,
        "mac": card.mac,
        "memory_bytes": arguments.memory,
        "cpus": arguments.cpus.map(Cpus::number),
        "grace_seconds": arguments.grace,
        "host": arguments.on,
        "pool": arguments.pool,
        "partition": arguments.partition,
        "engine": arguments.engine,
        "allow_emulation": arguments.allow_emulation,
        "start": !arguments.no_start,
    });
    wait.wait_for_task(host, &send(host, "POST", "/vps", form)?)?
        .map_or(Ok(()), |task| shown::wait_and_print_location(host, &task))
}

fn start_or_stop(
    VpsWaitArguments { vps: NameArguments { name, host }, wait }: &VpsWaitArguments,
    verb: &str,
    form: Value,
) -> Result<(), Failure> {
    send(host, "POST", &format!("{}/{verb}", resource_path("vps", name)), form)?;
    if wait.no_wait {
        println!("{name} is to {verb}");
        return Ok(());
    }
    let vps = shown::wait_until_settled(host, name)?;
    match &vps.last_stop {
        Some(stop) if vps.state == "stopped" => println!("{name} has stopped {}", shown::format_stop(stop)),
        _ => println!("{}", shown::format_location(&vps)),
    }
    Ok(())
}

fn change_settings(Set { vps: NameArguments { name, host }, changes }: &Set) -> Result<(), Failure> {
    let path = resource_path("vps", name);
    let mut form = json!({
        "memory_bytes": changes.memory,
        "cpus": changes.cpus.map(Cpus::number),
        "grace_seconds": changes.grace,
        "exclude_from_backup": changes.exclude_from_backup,
    });
    if !changes.rule.is_empty() || changes.bad_registrations_per_minute.is_some() {
        let Vps { mut rules, bad_registrations_per_minute, .. } = get(host, &format!("{path}?usage=false"))?;
        rules.extend(changes.rule.iter().map(|(rule, mode)| (rule.clone(), mode.as_str().into())));
        rules.retain(|_, mode| *mode != "cluster");
        let limit = changes.bad_registrations_per_minute.or(bad_registrations_per_minute);
        form["protection"] =
            json!({ "rules": rules, "bad_registrations_per_minute": limit.filter(|limit| 0 < *limit) });
    }
    send(host, "PATCH", &path, form)?;
    let memory = if changes.memory.is_some() { "; the memory applies at its next start" } else { "" };
    let is_limit_later = changes.cpus.is_some() && !shown::wait_until_changes_applied(host, name)?.1;
    println!(
        "changed {name}{memory}{}",
        if is_limit_later { "; the processors apply at its next start" } else { "" }
    );
    Ok(())
}

fn delete(
    VpsWaitArguments { vps: NameArguments { name, host }, wait }: &VpsWaitArguments,
    is_sure: bool,
) -> Result<(), Failure> {
    if !is_sure && std::io::stdin().is_terminal() {
        let known = plain(&get::<Vps>(host, &format!("{}?usage=false", resource_path("vps", name)))?.name);
        eprint!("This deletes {known} with all its data and recovery points. Type its name to go on: ");
        let mut typed = String::new();
        std::io::stdin().read_line(&mut typed).map_err(anyhow::Error::from)?;
        if typed.trim() != known {
            return Err(Failure::Refused(format!("that is not {known}, so nothing was deleted")));
        }
    }
    if wait.wait_for_task(host, &ask(host, "DELETE", &resource_path("vps", name), None)?)?.is_some() {
        println!("deleted {name}");
    }
    Ok(())
}
