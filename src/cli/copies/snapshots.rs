//! The subcommands of `palisade server` that take snapshots and roll a server back.

use std::io::IsTerminal;

use api_types::compute::{PostServerRollback, PostServerSnapshot, Task, TaskStep};
use clap::Subcommand;

use crate::client::parse_non_empty;
use crate::compute::{NameArguments, display, submit_empty, text_or_empty};
use crate::servers::server::ServerWaitArguments;
use crate::tasks;
use crate::{Failure, Host};

#[derive(Subcommand)]
pub enum Command {
    /// Take a snapshot of a virtual server. `palisade server points` lists its snapshots
    ///
    /// If a running container has the program /etc/palisade/snapshot-hook, it is run as root with
    /// the argument `before` and then with `after` around every snapshot, by default for at most 30
    /// seconds. A failed `after` is repeated until it succeeds.
    Snapshot {
        #[command(flatten)]
        target: ServerWaitArguments,
        /// The snapshot's name, such as before-upgrade
        #[arg(value_parser = parse_non_empty)]
        label: String,
        /// Remove the snapshot with this label instead
        #[arg(long)]
        remove: bool,
    },
    /// Roll a server back to a snapshot. Its present data is kept as another snapshot
    Rollback {
        #[command(flatten)]
        target: ServerWaitArguments,
        /// The label of a snapshot, or the id of a recovery point or a backup
        #[arg(value_parser = parse_non_empty)]
        label: String,
        /// Do not ask for confirmation. The question is only asked on a terminal
        #[arg(long)]
        yes: bool,
    },
}

pub(crate) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Snapshot {
            target,
            label,
            remove: true,
        } => {
            let NameArguments { name, host } = &target.server;
            submit_empty(host, &api_change!(REMOVE_SERVER_SNAPSHOT, name, label))?;
            println!("removed the snapshot {label} of {name}");
        }
        Command::Snapshot {
            target,
            label,
            remove: false,
        } => {
            if target
                .run_task(
                    &api_change!(TAKE_SERVER_SNAPSHOT, target.server.name),
                    &PostServerSnapshot {
                        label: label.clone(),
                    },
                )?
                .is_some()
            {
                println!("took the snapshot {label} of {}", target.server.name);
            }
        }
        Command::Rollback { target, label, yes } => {
            confirm_rollback(&target.server.name, label, *yes)?;
            if let Some(task) = target.run_task(
                &api_change!(ROLL_SERVER_BACK, target.server.name),
                &PostServerRollback { to: label.clone() },
            )? {
                print_rollback(&target.server.host, &task)?;
            }
        }
    }
    Ok(())
}

/// On a terminal, asks before a server is stopped and its data is replaced.
pub(super) fn confirm_rollback(server: &str, point: &str, is_sure: bool) -> Result<(), Failure> {
    let warning =
        format!("This stops {server}, which ends its calls, and gives it the data of {point}.");
    if is_sure { Ok(()) } else { confirm(&warning) }
}

/// On a terminal, asks whether to go on after this warning.
pub(crate) fn confirm(warning: &str) -> Result<(), Failure> {
    if !std::io::stdin().is_terminal() {
        return Ok(());
    }
    eprint!("{warning} Go on? [y/N] ");
    let mut answer = String::new();
    std::io::stdin()
        .read_line(&mut answer)
        .map_err(anyhow::Error::from)?;
    let is_yes = matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes");
    is_yes
        .then_some(())
        .ok_or_else(|| Failure::Refused("nothing was changed".to_owned()))
}

pub(super) fn print_rollback(host: &Host, task: &Task) -> Result<(), Failure> {
    let name = tasks::server_name(task);
    match task.steps.contains(&TaskStep::LastSnapshot) {
        true => println!(
            "rolled {name} back; the replaced data is the snapshot {}",
            text_or_empty(task.label.as_ref())
        ),
        false => println!("rolled {name} back; it had no data to replace"),
    }
    display::wait_and_print_location(host, task)
}
