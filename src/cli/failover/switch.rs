//! The subcommands of `palisade server` for recovery points and for moving a server to another
//! host.

use api_types::compute::{
    PostHostTakeover, PostServerMove, PostServerTakeover, PostServerTarget, PostWhenIdle, Server,
    StartedTask, Task,
};
use clap::{Args, Subcommand};
use serde::Serialize;

use super::{move_warnings, whole_host};
use crate::client::{ChangeRequest, parse_non_empty};
use crate::compute::{List, display, submit_empty, text_or_empty};
use crate::print::escape_for_terminal;
use crate::requests::{get, send};
use crate::servers::server::ServerWaitArguments;
use crate::table::all_pages;
use crate::tasks;
use crate::tasks::Wait;
use crate::tasks::idle;
use crate::tasks::idle::IdleArguments;
use crate::tasks::multiple_servers::ServerListArguments;
use crate::{Failure, Format, Host};

#[derive(Subcommand)]
pub enum Command {
    /// List the snapshots, recovery points and backups of a virtual server: their age and where
    /// they are
    Points {
        /// The name of the virtual server
        #[arg(value_parser = parse_non_empty)]
        name: String,
        /// Remove this recovery point before listing the others
        #[arg(long, value_name = "POINT", value_parser = parse_non_empty)]
        remove: Option<String>,
        #[command(flatten)]
        list: List,
    },
    /// Move virtual servers to another host or pool with all their data. A VM moves live if it can.
    /// Any other server stops between calls, while the last changes are copied
    Move {
        #[command(flatten)]
        servers: ServerListArguments,
        /// The host to move the server to [default with --pool: its own]
        #[arg(long, value_name = "HOST", required_unless_present = "pool")]
        to: Option<String>,
        /// The pool to move the server to [default: one like its present pool]
        #[arg(long, conflicts_with = "live")]
        pool: Option<String>,
        /// Move a VM live or not at all
        #[arg(long, conflicts_with_all = ["now", "when_idle", "deadline"])]
        live: bool,
        #[command(flatten)]
        idle: IdleArguments,
    },
    /// Start a server on another host that has a recovery point, even if its current host is down.
    /// A host that answers sends the last changes first
    Takeover {
        /// The name of the virtual server
        #[arg(value_parser = parse_non_empty, required_unless_present = "all_of")]
        name: Option<String>,
        /// Take over all servers of this host that are switched on, the highest priority first
        #[arg(long, value_name = "HOST", value_parser = parse_non_empty, conflicts_with_all = ["name", "point"])]
        all_of: Option<String>,
        #[command(flatten)]
        caller: HostAndWait,
        /// The host that takes the server over [default: among the hosts with room, the one with
        /// the newest recovery point]
        #[arg(long, value_name = "HOST")]
        to: Option<String>,
        /// Start from this recovery point, without the writes that came after it [default: the
        /// newest data]
        #[arg(long, value_name = "ID")]
        point: Option<String>,
        /// A note for the audit log
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
        /// Do not wait for the end of the lease, after which the unreachable host is certain to
        /// have fenced the server
        #[arg(long, requires = "i_know_the_source_is_off")]
        force: bool,
        /// Confirm --force. If the server's current host is still on, the server runs on two hosts
        #[arg(long, requires = "force")]
        i_know_the_source_is_off: bool,
    },
    /// Run a restore test: boot the newest recovery point without a network, to show that a
    /// takeover would work
    Drill {
        #[command(flatten)]
        target: ServerWaitArguments,
        /// The host with the recovery point
        #[arg(long, value_name = "HOST")]
        on: String,
    },
    /// Move a virtual server back to its former host, with all that it has written since
    Failback {
        /// The name of the virtual server
        #[arg(value_parser = parse_non_empty, required_unless_present = "all_of")]
        name: Option<String>,
        /// Move back the servers that a takeover or a drain has moved away from this host; with `--confirm`, all that came from it
        #[arg(long, value_name = "HOST", value_parser = parse_non_empty, conflicts_with = "name")]
        all_of: Option<String>,
        #[command(flatten)]
        idle: IdleArguments,
        #[command(flatten)]
        caller: HostAndWait,
    },
}

/// The host that a command asks, and whether the command waits for the result.
#[derive(Args)]
pub struct HostAndWait {
    #[command(flatten)]
    host: Host,
    #[command(flatten)]
    wait: Wait,
}

pub(crate) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Points {
            name,
            remove,
            list: List { format, host },
        } => {
            remove
                .iter()
                .try_for_each(|point| submit_empty(host, &api_change!(REMOVE_POINT, point)))?;
            display::POINT_TABLE.print(
                &all_pages(host, &api_path!(LIST_SERVER_POINTS, name), "")?,
                *format,
            );
            let server: Server = get(
                host,
                &format!("{}?usage=false", api_path!(SHOW_SERVER, name)),
            )?;
            if *format == Format::Text
                && let Some(recovery) = &server.recovery
            {
                println!(
                    "\nnewest recovery point on another host: {}",
                    display::format_recovery_status(recovery)
                );
            }
            Ok(())
        }
        Command::Move {
            servers,
            to,
            pool,
            live,
            idle,
        } => {
            let PostWhenIdle {
                when_idle,
                deadline_seconds,
            } = idle.to_request();
            let form = PostServerMove {
                to: to.clone().unwrap_or_default(),
                pool: pool.clone(),
                live: *live,
                when_idle: if *live { None } else { when_idle },
                deadline_seconds,
            };
            servers.for_each_server(|ServerWaitArguments { server, wait }| {
                let request = api_change!(MOVE_SERVER, server.name);
                move_to_other_host(&server.host, &server.name, &request, &form, *wait)
            })
        }
        Command::Failback {
            all_of: Some(source_host),
            idle,
            caller: HostAndWait { host, wait },
            ..
        } => whole_host::run(
            host,
            source_host,
            &api_change!(FAIL_BACK_HOST, source_host),
            "failback",
            &idle.to_request(),
            *wait,
        ),
        Command::Failback {
            name,
            idle,
            caller: HostAndWait { host, wait },
            ..
        } => {
            let name = name.as_deref().unwrap_or_default();
            let request = api_change!(FAIL_BACK_SERVER, name);
            move_to_other_host(host, name, &request, &idle.to_request(), *wait)
        }
        Command::Takeover {
            all_of: Some(source_host),
            to,
            reason,
            force,
            caller: HostAndWait { host, wait },
            ..
        } => {
            let form = PostHostTakeover {
                to: to.clone(),
                force: *force,
                reason: reason.clone().unwrap_or_default(),
            };
            move_warnings::confirm_moves_from_host(host, source_host)?;
            let request = api_change!(TAKE_OVER_HOST, source_host);
            whole_host::run(host, source_host, &request, "takeover", &form, *wait)
        }
        Command::Takeover {
            name,
            to,
            point,
            reason,
            force,
            caller: HostAndWait { host, wait },
            ..
        } => {
            let form = PostServerTakeover {
                to: to.clone(),
                point: point.clone(),
                source_is_off: *force,
                reason: reason.clone().unwrap_or_default(),
            };
            take_over(host, name.as_deref().unwrap_or_default(), &form, *wait)
        }
        Command::Drill { target, on } => {
            let request = api_change!(DRILL_SERVER, target.server.name);
            if let Some(task) = &target.run_task(&request, &PostServerTarget { to: on.clone() })? {
                print_restore_test_result(task);
            }
            Ok(())
        }
    }
}

fn move_to_other_host(
    host: &Host,
    name: &str,
    request: &ChangeRequest,
    form: &impl Serialize,
    wait: Wait,
) -> Result<(), Failure> {
    move_warnings::confirm_server_move(host, name)?;
    let started = send(host, request, form)?;
    let Some(task) = wait.wait_for_task(host, &started)? else {
        return Ok(());
    };
    display::wait_and_print_location(host, &task)?;
    match task.pause_ms {
        Some(millis) => println!("it ran on, and stood still for {millis} ms"),
        None if task.live => println!("it ran on"),
        None if task.keeps_volume => println!("nothing was copied, since its pool is shared"),
        None => println!("copied: {}", tasks::format_task_detail(&task)),
    }
    idle::print_outcome(&task);
    Ok(())
}

fn take_over(
    host: &Host,
    name: &str,
    form: &PostServerTakeover,
    wait: Wait,
) -> Result<(), Failure> {
    move_warnings::confirm_server_move(host, name)?;
    let started: StartedTask = send(host, &api_change!(TAKE_OVER_SERVER, name), form)?;
    let Some(task) = wait.wait_for_task(host, &started)? else {
        let id = started.task.unwrap_or_default();
        let task = get(host, &api_path!(SHOW_TASK, id)).ok();
        if let Some(wait) = &task.as_ref().and_then(tasks::format_long_wait) {
            eprintln!("{wait}");
        }
        return Ok(());
    };
    display::wait_and_print_location(host, &task)?;
    if task.keeps_volume {
        println!("it has every write, since its pool is shared");
        for client in &task.fenced {
            println!("fenced in Ceph: {}", escape_for_terminal(client));
        }
        return Ok(());
    }
    match text_or_empty(task.mac_held_by.as_ref()) {
        _ if task.sync.is_some() => {
            println!("it has every write, since its former host has sent the last changes")
        }
        holder if !holder.is_empty() => {
            println!("its MAC address is new, since {holder} has the one of the recovery point")
        }
        _ if task.address.is_none() => {}
        _ => println!("it has the MAC address of its recovery point"),
    }
    let server: Server = get(
        host,
        &format!("{}?usage=false", api_path!(SHOW_SERVER, name)),
    )?;
    let name = escape_for_terminal(&server.name);
    println!("to go back with all new data: palisade server failback {name}");
    if let Some(hosts) = display::format_replica_hosts(&server) {
        println!("it is now replicated to {hosts}");
    } else {
        println!("to protect it meanwhile: palisade server set {name} --copy-every 5m");
    }
    Ok(())
}

/// Prints the result of a restore test of a recovery point or backup.
pub(crate) fn print_restore_test_result(task: &Task) {
    let sip = if task.answers_sip == Some(true) {
        "answered SIP"
    } else {
        "stayed up, but answered no SIP on port 5060"
    };
    let name = tasks::server_name(task);
    let host = escape_for_terminal(&task.host.name);
    println!("in a restore test, {name} started on {host} in isolation and {sip}");
    if task.answers_strangers == Some(false) {
        println!(
            "attention: it answered no request from outside its subnet; check that its firewall lets the phones in on eth0"
        );
    }
}
