//! The subcommands of `palisade vps` for recovery points and for moving a server to another host.

use api::compute::{HostStorage, Vps, VpsTask};
use clap::Subcommand;
use serde_json::{Value, json};

use super::vps::VpsWaitArguments;
use super::{List, get, parse_items, resource_path, shown, tasks, text_or_empty};
use crate::cli::client::named;
use crate::cli::print::plain;
use crate::cli::table::{all_pages, items};
use crate::cli::{Failure, Format, Host, ask};

#[derive(Subcommand)]
pub(in crate::cli) enum Command {
    /// List the snapshots, recovery points and backups of a virtual server: their age and where
    /// they are
    Points {
        /// The name of the virtual server
        #[arg(value_parser = named)]
        name: String,
        /// Remove this recovery point before listing the others
        #[arg(long, value_name = "POINT", value_parser = named)]
        remove: Option<String>,
        #[command(flatten)]
        list: List,
    },
    /// Move a virtual server to another host with all its data. It is stopped only while the last
    /// changes are copied
    Move {
        #[command(flatten)]
        target: VpsWaitArguments,
        /// The host to move the server to
        #[arg(long, value_name = "HOST")]
        to: String,
    },
    /// Start a virtual server on another host from a recovery point, even if its current host is
    /// down
    Takeover {
        #[command(flatten)]
        target: VpsWaitArguments,
        /// The host with the recovery point
        #[arg(long, value_name = "HOST")]
        to: String,
        /// The recovery point [default: the newest]
        #[arg(long, value_name = "ID")]
        point: Option<String>,
        /// A note for the audit log
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
        /// Do not wait until the server's unreachable host is certain to have stopped the server
        #[arg(long, requires = "i_know_the_source_is_off")]
        force: bool,
        /// Confirm --force. If the server's current host is still on, the server runs on two hosts
        #[arg(long, requires = "force")]
        i_know_the_source_is_off: bool,
    },
    /// Test-boot the newest recovery point without a network, to check that a takeover would work
    Drill {
        #[command(flatten)]
        target: VpsWaitArguments,
        /// The host with the recovery point
        #[arg(long, value_name = "HOST")]
        on: String,
    },
    /// Move a virtual server back to its former host, with all that it has written since
    Failback(VpsWaitArguments),
}

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Points { name, remove, list: List { format, host } } => {
            let path = resource_path("vps", name);
            remove
                .iter()
                .try_for_each(|point| ask(host, "DELETE", &resource_path("points", point), None).map(drop))?;
            shown::POINT_TABLE.print(&all_pages(host, &format!("{path}/points"), "")?, *format)?;
            let vps: Vps = get(host, &format!("{path}?usage=false"))?;
            if let Some(recovery) = vps.recovery.as_ref().filter(|_| *format == Format::Text) {
                println!(
                    "\nnewest recovery point on another host: {}",
                    shown::format_recovery_status(recovery)
                );
            }
            Ok(())
        }
        Command::Move { target, to } => move_to_other_host(target, "move", json!({ "to": to })),
        Command::Failback(target) => move_to_other_host(target, "failback", json!({})),
        Command::Takeover { target, to, point, reason, force, .. } => move_to_other_host(
            target,
            "takeover",
            json!({ "to": to, "point": point, "reason": reason, "source_is_off": force }),
        ),
        Command::Drill { target, on } => {
            target.start_task("drill", json!({ "to": on }))?.iter().for_each(print_test_boot_result);
            Ok(())
        }
    }
}

fn move_to_other_host(target: &VpsWaitArguments, verb: &str, form: Value) -> Result<(), Failure> {
    let Some(task) = target.start_task(verb, form)? else { return Ok(()) };
    shown::wait_and_print_location(&target.vps.host, &task)?;
    let name = tasks::server_name(&task);
    match text_or_empty(task.mac_held_by.as_ref()) {
        _ if verb != "takeover" => println!("copied: {}", tasks::format_task_detail(&task)),
        holder if !holder.is_empty() => {
            println!("its MAC address is new, since {holder} has the one of the recovery point")
        }
        _ if task.address.is_none() => {}
        _ => println!("it has the MAC address of its recovery point"),
    }
    if verb == "takeover" {
        println!("to go back with all new data: palisade vps failback {name}");
        if let Some(to) = suggest_replication_target(&target.vps.host, &task) {
            println!(
                "to protect it meanwhile: palisade replication add {name}-back --to {to} --every 4h --vps {name}"
            );
        }
    }
    Ok(())
}

/// Suggests a replication target for a server after a takeover, preferring its former host.
fn suggest_replication_target(host: &Host, task: &VpsTask) -> Option<String> {
    let all: Vec<HostStorage> = parse_items(items(&ask(host, "GET", "/storage", None).ok()?)).ok()?;
    let is_spare =
        |row: &&HostStorage| row.active && !row.pools.is_empty() && Some(&row.host) != task.to.as_ref();
    let spare = all.iter().filter(is_spare).min_by_key(|row| row.host != task.host)?;
    Some(plain(&spare.host.name))
}

/// Prints the result of a test boot of a recovery point or backup.
pub(super) fn print_test_boot_result(task: &VpsTask) {
    let sip = if task.answers_sip == Some(true) {
        "answered SIP"
    } else {
        "stayed up, but answered no SIP on port 5060"
    };
    let (name, host) = (tasks::server_name(task), plain(&task.host.name));
    println!("a copy of {name} started on {host} in isolation and {sip}; the copy is removed");
}
