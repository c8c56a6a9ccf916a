//! `palisade customer add|set|suspend|resume|remove`: the life of a customer.

use std::io::IsTerminal;
use std::path::PathBuf;

use api_types::access::Written;
use api_types::compute::{
    CustomerAdded, CustomerChanged, CustomerContents, CustomerQuotas, CustomerState, PatchCustomer,
    PostCustomer, PostFirstServer, PostFirstUser, PostSuspension,
};
use clap::Args;
use log_format::event::Cpus;

use super::quotas::Quotas;
use crate::client::{ChangeRequest, parse_non_empty};
use crate::compute::{display, parse_size, print_name_value_rows, submit, text_or_empty};
use crate::print::{counted, escape_for_terminal};
use crate::requests::{Received, get, send, send_empty};
use crate::servers::{deleted, health, server};
use crate::tasks;
use crate::{Failure, Format, Host, output};

/// How long a command waits for the servers of a customer: the longest grace period, and a margin.
pub(crate) const WAIT_SECONDS: u32 = 660;

/// The arguments of `customer add`.
#[derive(Args)]
pub struct Add {
    /// Name of the customer: lower-case letters, digits and hyphens
    #[arg(value_parser = parse_non_empty)]
    name: String,
    #[command(flatten)]
    description: Description,
    /// Add its first user, with the role partition-admin and a link that sets a password
    #[arg(long, value_name = "EMAIL")]
    admin: Option<String>,
    /// Make its first server from this template, such as asterisk
    #[arg(long, value_name = "NAME", group = "first_server")]
    template: Option<String>,
    /// Make its first server from this added image
    #[arg(long, value_name = "NAME", group = "first_server")]
    image: Option<String>,
    /// The name of that server [default: the customer's, with -pbx]
    #[arg(long, value_name = "NAME", requires = "first_server")]
    server_name: Option<String>,
    /// The network of that server, if there are several. A provider's network is then offered to
    /// the customer
    #[arg(long, value_name = "NAME", requires = "first_server")]
    network: Option<String>,
    /// The memory of that server, such as 1G
    #[arg(long, value_name = "SIZE", value_parser = parse_size, requires = "first_server")]
    server_memory: Option<u64>,
    /// The CPUs of that server, such as 2 or 0.5
    #[arg(long, value_name = "N", requires = "first_server")]
    server_cpus: Option<Cpus>,
    /// The disk of that server, such as 20G
    #[arg(long, value_name = "SIZE", value_parser = parse_size, requires = "first_server")]
    server_disk: Option<u64>,
    /// Let root sign in to that server with the public keys in this file. It can be repeated
    #[arg(long, value_name = "FILE", requires = "first_server")]
    ssh_key: Vec<PathBuf>,
    /// Neither replicate that server nor back it up
    #[arg(long, requires = "first_server")]
    no_jobs: bool,
    #[command(flatten)]
    quotas: Quotas,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args, Clone)]
pub struct Description {
    /// The customer's name as people write it, such as "City Bank"; '' for none
    #[arg(long, value_name = "TEXT")]
    display_name: Option<String>,
    /// How to reach the customer, in one line; '' for none
    #[arg(long, value_name = "TEXT")]
    contact: Option<String>,
    /// A note that the customer does not see; '' for none
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
}

pub fn add(arguments: &Add) -> Result<(), Failure> {
    let Add {
        name,
        admin,
        template,
        image,
        quotas,
        format,
        host,
        description,
        ..
    } = arguments;
    let keys: Vec<_> = arguments
        .ssh_key
        .iter()
        .map(|file| server::read_ssh_keys(file))
        .collect::<Result<_, _>>()?;
    let server = (template.is_some() || image.is_some()).then(|| PostFirstServer {
        template: template.clone().unwrap_or_default(),
        image: image.clone(),
        ssh_keys: keys.concat(),
        name: arguments.server_name.clone(),
        network: arguments.network.clone(),
        host: None,
        memory_bytes: arguments.server_memory,
        cpus: arguments.server_cpus.map(Cpus::to_decimal),
        disk_bytes: arguments.server_disk,
        jobs: Some(!arguments.no_jobs),
    });
    let quota = Some(quotas.to_request()?).filter(|form| *form != PatchCustomer::default());
    let admin = admin.as_ref().map(|email| PostFirstUser {
        email: email.clone(),
        ..PostFirstUser::default()
    });
    let Description {
        display_name,
        contact,
        note,
    } = description.clone();
    let form = PostCustomer {
        name: name.clone(),
        quota,
        admin,
        server,
        display_name,
        contact,
        note,
    };
    let added: Received<CustomerAdded> = send(host, &api_change!(ADD_CUSTOMER), &form)?;
    let task = added
        .server
        .as_ref()
        .and_then(|server| server.started.task.as_deref());
    // Print the secrets before waiting, since the wait may fail.
    match format {
        Format::Json => output::print_indented(&added),
        Format::Text => print_added(&added, host)?,
    }
    let Some(task) = task
        .map(|id| tasks::wait_until_task_ends(host, id))
        .transpose()?
    else {
        return Ok(());
    };
    match format {
        Format::Json => display::wait_until_settled(host, &tasks::server_name(&task)).map(drop),
        Format::Text => display::wait_and_print_location(host, &task),
    }
}

fn print_added(added: &CustomerAdded, host: &Host) -> Result<(), Failure> {
    let name = &added.name;
    println!("added customer {name}");
    if let Some(admin) = &added.admin {
        let mailed = if admin.mailed {
            ", which is also in a mail"
        } else {
            ""
        };
        println!(
            "{} sets a password within 24 hours at this link{mailed}:",
            escape_for_terminal(&admin.email)
        );
        println!(
            "  {}{}",
            host.client()?.console_url().trim_end_matches('/'),
            admin.link.as_deref().unwrap_or_default()
        );
    }
    if !added.jobs.is_empty() {
        println!(
            "its server is covered by {}",
            escape_for_terminal(&added.jobs.join(" and "))
        );
    }
    for note in &added.notes {
        println!("{}", escape_for_terminal(note));
    }
    if let Some(server) = &added.server {
        println!("making its server");
        server::print_accounts(server);
    }
    Ok(())
}

pub fn set(
    host: &Host,
    name: &str,
    description: &Description,
    quotas: &Quotas,
) -> Result<(), Failure> {
    let Description {
        display_name,
        contact,
        note,
    } = description.clone();
    let form = PatchCustomer {
        display_name,
        contact,
        note,
        ..quotas.to_request()?
    };
    submit(host, &api_change!(SET_QUOTAS, name), &form)?;
    println!("changed {name}");
    Ok(())
}

/// The first lines of `customer show`.
pub(super) fn print_description(customer: &CustomerQuotas) {
    let mut rows = vec![
        ("customer", escape_for_terminal(&customer.name)),
        (
            "display name",
            text_or_empty(customer.display_name.as_ref()),
        ),
        ("contact", text_or_empty(customer.contact.as_ref())),
    ];
    rows.extend(
        customer
            .note
            .iter()
            .flat_map(|note| note.lines())
            .map(|line| ("note", escape_for_terminal(line))),
    );
    rows.extend(health::rows(&customer.health));
    print_name_value_rows(&rows);
    println!("");
}

pub fn suspend(host: &Host, name: &str, reason: Option<&str>) -> Result<(), Failure> {
    let form = PostSuspension {
        reason: reason.unwrap_or_default().to_owned(),
    };
    let changed: CustomerChanged =
        send(host, &with_wait(api_change!(SUSPEND_CUSTOMER, name)), &form)?;
    println!("suspended {name}: its users and tokens open nothing");
    require_settled(&changed, "stopped")
}

pub fn resume(host: &Host, name: &str) -> Result<(), Failure> {
    let changed: CustomerChanged =
        send_empty(host, &with_wait(api_change!(RESUME_CUSTOMER, name)))?;
    let running = if changed.running.is_empty() {
        "none".to_owned()
    } else {
        changed.running.join(", ")
    };
    println!(
        "resumed {name}; servers that run: {}",
        escape_for_terminal(&running)
    );
    require_settled(&changed, "started")
}

fn with_wait(request: ChangeRequest) -> ChangeRequest {
    request.with_query(&format!("wait={WAIT_SECONDS}"))
}

/// Fails if any of the customer's servers has not reached `wanted_state` yet.
fn require_settled(changed: &CustomerChanged, wanted_state: &str) -> Result<(), Failure> {
    if changed.pending.is_empty() {
        return Ok(());
    }
    Err(anyhow::anyhow!(
        "not {wanted_state}: {}; `palisade server show` says why",
        escape_for_terminal(&changed.pending.join(", "))
    )
    .into())
}

/// Removes a customer. One that is not empty needs confirmation on a terminal, or `is_sure`.
pub fn remove(host: &Host, name: &str, is_sure: bool, should_purge: bool) -> Result<(), Failure> {
    let customer = match get::<CustomerQuotas>(host, &api_path!(SHOW_CUSTOMER, name)) {
        Err(refusal @ Failure::Refused(_)) if should_purge => {
            return deleted::purge_customer(host, name, is_sure, refusal);
        }
        customer if should_purge => Some(customer?),
        customer => customer.ok(),
    };
    let lines = customer
        .as_ref()
        .and_then(|customer| customer.contents.as_ref())
        .map(content_lines)
        .unwrap_or_default();
    let stored_name = customer.map_or(name.to_owned(), |customer| customer.name);
    let has_contents = !lines.is_empty() && stored_name != projections::access::SYSTEM;
    let can_confirm = is_sure || std::io::stdin().is_terminal();
    if has_contents {
        eprintln!(
            "With {stored_name} all this goes{}:",
            if should_purge { ", for good" } else { "" }
        );
        for line in lines.iter() {
            eprintln!("  {line}");
        }
    }
    if has_contents && !can_confirm {
        eprintln!("To remove it without a question, add --yes.");
    }
    let is_plain_delete = if has_contents {
        !can_confirm
    } else {
        !should_purge
    };
    if is_plain_delete {
        send_empty::<Written>(host, &api_change!(REMOVE_CUSTOMER, name))?;
        println!("removed customer {name}");
        return Ok(());
    }
    let (undo_note, purge_parameter) = if should_purge {
        ("", "&purge=true")
    } else {
        (" You can undo this for seven days.", "")
    };
    deleted::confirm_by_typing_name(
        &format!("Its usage stays.{undo_note}"),
        &stored_name,
        is_sure,
    )?;
    let changed: CustomerChanged = send_empty(
        host,
        &api_change!(REMOVE_CUSTOMER, name).with_query(&format!(
            "contents=true{purge_parameter}&wait={WAIT_SECONDS}"
        )),
    )?;
    if changed.state != CustomerState::Removed {
        return Err(anyhow::anyhow!(
            "{stored_name} is still being removed; `palisade customer show {stored_name}` lists what is left"
        )
        .into());
    }
    println!("removed customer {stored_name}");
    if !should_purge {
        eprintln!("`palisade customer undelete {stored_name}` brings it back for seven days");
    }
    Ok(())
}

/// A line for each kind of thing that a customer has.
pub(super) fn content_lines(contents: &CustomerContents) -> Vec<String> {
    let CustomerContents {
        servers,
        copies,
        jobs,
        networks,
        users,
        roles,
        tokens,
    } = contents;
    let line = |(kind, names): (&str, &Vec<String>)| {
        (!names.is_empty()).then(|| format!("{kind}: {}", escape_for_terminal(&names.join(", "))))
    };
    let names_by_kind = [
        ("servers", servers),
        ("jobs", jobs),
        ("networks", networks),
        ("users", users),
        ("roles", roles),
        ("tokens", tokens),
    ];
    let copies = (*copies > 0).then(|| {
        counted(
            *copies as u64,
            "snapshot or backup",
            "snapshots and backups",
        )
    });
    names_by_kind
        .into_iter()
        .filter_map(line)
        .chain(copies)
        .collect()
}
