//! `palisade partition add|suspend|resume|remove`: the life of a customer.

use std::io::IsTerminal;

use api::compute::{PartitionAdded, PartitionChanged, PartitionContents, PartitionQuotas};
use clap::Args;
use serde_json::json;

use super::quotas::Quotas;
use super::{get, parse_response, parse_size, resource_path, send, shown, tasks, vps};
use crate::client::named;
use crate::print::{counted, plain};
use crate::{Failure, Format, Host, ask, output};

/// How long a command waits for the servers of a partition: the longest grace period, and some.
const WAIT_SECONDS: u32 = 660;

/// The arguments of `partition add`.
#[derive(Args)]
pub struct Add {
    /// Name of the partition: lower-case letters, digits and hyphens
    #[arg(value_parser = named)]
    name: String,
    /// Add its first user, with the role partition-admin and a link that sets a password
    #[arg(long, value_name = "EMAIL")]
    admin: Option<String>,
    /// Make its first server from this template, such as asterisk
    #[arg(long, value_name = "NAME")]
    template: Option<String>,
    /// The name of that server [default: the partition's, with -pbx]
    #[arg(long, value_name = "NAME", requires = "template")]
    server_name: Option<String>,
    /// The network of that server, if there are several. One of the provider is then offered to the
    /// partition
    #[arg(long, value_name = "NAME", requires = "template")]
    network: Option<String>,
    /// The memory of that server, such as 1G
    #[arg(long, value_name = "SIZE", value_parser = parse_size, requires = "template")]
    server_memory: Option<u64>,
    /// Add no hourly replication job and no daily backup job for the partition
    #[arg(long, requires = "template")]
    no_jobs: bool,
    #[command(flatten)]
    quotas: Quotas,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

pub fn add(arguments: &Add) -> Result<(), Failure> {
    let Add { name, admin, template, server_name, network, server_memory, no_jobs, quotas, format, host } =
        arguments;
    let server = template.as_ref().map(|template| {
        json!({ "template": template, "name": server_name, "network": network, "memory_bytes": server_memory, "jobs": !no_jobs })
    });
    let quota = Some(quotas.form()?).filter(|form| !form.is_empty());
    let admin = admin.as_ref().map(|email| json!({ "email": email }));
    let answer = send(
        host,
        "POST",
        "/partitions",
        json!({ "name": name, "quota": quota, "admin": admin, "server": server }),
    )?;
    let added: PartitionAdded = parse_response(&answer)?;
    let task = added.server.as_ref().and_then(|server| server.started.task.as_deref());
    // The secrets are printed before the wait, which may fail.
    match format {
        Format::Json => output::indented(&answer),
        Format::Text => print_added(name, &added, host)?,
    }
    let Some(task) = task.map(|id| tasks::wait_until_task_ends(host, id)).transpose()? else { return Ok(()) };
    match format {
        Format::Json => shown::wait_until_settled(host, &tasks::server_name(&task)).map(drop),
        Format::Text => shown::wait_and_print_location(host, &task),
    }
}

fn print_added(typed: &str, added: &PartitionAdded, host: &Host) -> Result<(), Failure> {
    // An older host does not answer with the name.
    let name = if added.name.is_empty() { typed } else { &added.name };
    println!("added partition {name} (log index {})", added.log_index);
    if let Some(admin) = &added.admin {
        let mailed = if admin.mailed { ", which is also in a mail" } else { "" };
        println!("{} sets a password within 24 hours at this link{mailed}:", plain(&admin.email));
        println!(
            "  {}{}",
            host.client()?.console_url().trim_end_matches('/'),
            admin.link.as_deref().unwrap_or_default()
        );
    }
    if !added.jobs.is_empty() {
        println!("its servers are copied by {}", plain(&added.jobs.join(" and ")));
    }
    added.notes.iter().for_each(|note| println!("{}", plain(note)));
    if let Some(server) = &added.server {
        println!("making its server");
        vps::print_accounts(server);
    }
    Ok(())
}

pub fn suspend(host: &Host, name: &str, reason: Option<&str>) -> Result<(), Failure> {
    let changed = change(host, name, "suspend", json!({ "reason": reason }))?;
    println!("suspended {name}: its users and tokens open nothing (log index {})", changed.log_index);
    need_settled(&changed, "stopped")
}

pub fn resume(host: &Host, name: &str) -> Result<(), Failure> {
    let changed = change(host, name, "resume", json!({}))?;
    let running = if changed.running.is_empty() { "none".to_owned() } else { changed.running.join(", ") };
    println!("resumed {name}; servers that run: {} (log index {})", plain(&running), changed.log_index);
    need_settled(&changed, "started")
}

fn change(host: &Host, name: &str, verb: &str, form: serde_json::Value) -> Result<PartitionChanged, Failure> {
    let path = format!("{}/{verb}?wait={WAIT_SECONDS}", resource_path("partitions", name));
    parse_response(&send(host, "POST", &path, form)?)
}

fn need_settled(changed: &PartitionChanged, wanted: &str) -> Result<(), Failure> {
    if changed.pending.is_empty() {
        return Ok(());
    }
    Err(anyhow::anyhow!("not {wanted}: {}; `palisade vps show` says why", plain(&changed.pending.join(", ")))
        .into())
}

/// An empty partition goes at once. Without a terminal and without `is_sure`, another is refused.
pub fn remove(host: &Host, name: &str, is_sure: bool) -> Result<(), Failure> {
    let path = resource_path("partitions", name);
    let shown = get::<PartitionQuotas>(host, &path).ok();
    let lines =
        shown.as_ref().and_then(|shown| shown.contents.as_ref()).map(contents_in_words).unwrap_or_default();
    let stored = shown.map_or(name.to_owned(), |shown| shown.name);
    let is_contents = !lines.is_empty() && stored != projections::decide::SYSTEM;
    if is_contents {
        eprintln!("With {stored} all this goes, for good:");
        lines.iter().for_each(|line| eprintln!("  {line}"));
    }
    if !is_contents || !(is_sure || std::io::stdin().is_terminal()) {
        if is_contents {
            eprintln!("To remove it without a question, add --yes.");
        }
        println!("removed partition {name} (log index {})", ask(host, "DELETE", &path, None)?["log_index"]);
        return Ok(());
    }
    if !is_sure {
        eprint!("Its usage stays. Type its name to go on: ");
        let mut typed = String::new();
        std::io::stdin().read_line(&mut typed).map_err(anyhow::Error::from)?;
        if typed.trim() != stored {
            return Err(Failure::Refused("nothing was changed".to_owned()));
        }
    }
    let changed: PartitionChanged =
        parse_response(&ask(host, "DELETE", &format!("{path}?contents=true&wait={WAIT_SECONDS}"), None)?)?;
    if changed.state != "removed" {
        return Err(anyhow::anyhow!(
            "{stored} is still being removed; `palisade partition show {stored}` lists what is left"
        )
        .into());
    }
    println!("removed partition {stored} (log index {})", changed.log_index);
    Ok(())
}

/// A line for each kind of thing that a partition has.
pub(super) fn contents_in_words(contents: &PartitionContents) -> Vec<String> {
    let PartitionContents { servers, copies, jobs, networks, users, roles, tokens } = contents;
    let line = |(what, names): (&str, &Vec<String>)| {
        (!names.is_empty()).then(|| format!("{what}: {}", plain(&names.join(", "))))
    };
    let named = [
        ("servers", servers),
        ("jobs", jobs),
        ("networks", networks),
        ("users", users),
        ("roles", roles),
        ("tokens", tokens),
    ];
    let copies =
        (0 < *copies).then(|| counted(*copies as u64, "snapshot or backup", "snapshots and backups"));
    named.into_iter().filter_map(line).chain(copies).collect()
}
