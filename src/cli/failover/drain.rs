//! `palisade host drain` and `undrain`: empty a host, and bring its servers back.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use api_types::compute::{DependenceCode, DrainedServer, HostServers, MoveState, PostHostDrain};
use clap::Args;

use super::move_warnings;
use crate::client::{ChangeRequest, parse_non_empty};
use crate::compute::text_or_empty;
use crate::print::{counted, escape_for_terminal};
use crate::progress::clear_status_line;
use crate::requests::send;
use crate::tasks::idle::{OVERDUE_NOTE, format_calls, format_wait, parse_deadline};
use crate::tasks::{PrintedWaits, Wait, poll};
use crate::{Failure, Host, output};

/// How long `undrain` waits for free capacity on its host, which may have started a moment ago.
const WAIT_FOR_ROOM: Duration = Duration::from_secs(15);
/// How long `drain` waits for hooks after the last move. A hook is killed after two minutes.
const WAIT_FOR_HOOKS: Duration = Duration::from_secs(150);

#[derive(Args)]
pub struct Arguments {
    /// Id or name of the host, as `palisade cluster status` shows them
    #[arg(value_name = "HOST", value_parser = parse_non_empty)]
    id: String,
    /// Move a server after this time even if it has calls, up to 24h [default: 30m]
    #[arg(long, value_name = "TIME", value_parser = parse_deadline, allow_hyphen_values = true)]
    deadline: Option<u32>,
    #[command(flatten)]
    wait: Wait,
    #[command(flatten)]
    host: Host,
}

pub fn drain(arguments: &Arguments) -> Result<(), Failure> {
    move_warnings::confirm_moves_from_host(&arguments.host, &arguments.id)?;
    let request = api_change!(DRAIN_HOST, arguments.id);
    let Some(final_state) = drain_or_undrain(arguments, &request, "drain", Duration::ZERO)? else {
        return Ok(());
    };
    let name = escape_for_terminal(&final_state.name);
    if !final_state.dependents.is_empty() {
        for dependent in &final_state.dependents {
            println!(
                "{}; {}",
                escape_for_terminal(&dependent.detail),
                escape_for_terminal(&dependent.remedy)
            );
        }
        let count = format_server_count(final_state.dependents.len());
        return Err(anyhow!(
            "{name} has no servers, but is not drained: phones need it to reach {count}; keep it on until \
             `palisade host drain {name}` no longer says so"
        )
        .into());
    }
    println!(
        "{name} is drained and takes no new servers; `palisade host undrain {name}` ends that"
    );
    let awaiting_copy = Vec::from_iter(
        final_state
            .drain
            .iter()
            .filter(|server| server.awaits_copy)
            .map(|server| escape_for_terminal(&server.name)),
    );
    if !awaiting_copy.is_empty() {
        println!(
            "only {name} has a recovery point of {}; keep it on until the same command no longer says so",
            awaiting_copy.join(", ")
        );
    }
    Ok(())
}

pub fn undrain(arguments: &Arguments) -> Result<(), Failure> {
    let request = api_change!(UNDRAIN_HOST, arguments.id);
    let Some(final_state) = drain_or_undrain(arguments, &request, "undrain", WAIT_FOR_ROOM)? else {
        return Ok(());
    };
    println!(
        "{} takes new servers, and has {}",
        escape_for_terminal(&final_state.name),
        format_server_count(final_state.here)
    );
    Ok(())
}

/// Drains or undrains a host, and returns it once all its servers have moved; `None` with
/// `--no-wait`.
fn drain_or_undrain(
    arguments: &Arguments,
    request: &ChangeRequest,
    verb: &str,
    wait_for_room: Duration,
) -> Result<Option<HostServers>, Failure> {
    let Arguments {
        id,
        deadline,
        wait,
        host,
    } = arguments;
    let form = PostHostDrain {
        deadline_seconds: *deadline,
    };
    let initial_state: HostServers = send(host, request, &form)?;
    let name = escape_for_terminal(&initial_state.name);
    if wait.no_wait {
        let count = format_server_count(
            initial_state
                .drain
                .iter()
                .filter(|server| server.state != MoveState::Done)
                .count(),
        );
        println!(
            "started the {verb} of {name}, with {count} to move; `palisade tasks` shows the moves"
        );
        return Ok(None);
    }
    let final_state = print_progress_until_done(
        host,
        &api_path!(GET_HOST_SERVERS, id),
        &initial_state,
        wait_for_room,
    )?;
    output::merge_into_result(&final_state);
    if final_state.draining != initial_state.draining {
        return Err(anyhow!("another command has reversed the {verb} of {name}").into());
    }
    let stuck = Vec::from_iter(
        final_state
            .drain
            .iter()
            .filter(|server| server.state != MoveState::Done),
    );
    if stuck.is_empty() {
        return Ok(Some(final_state));
    }
    for server in &stuck {
        println!(
            "{} has not moved: {}",
            escape_for_terminal(&server.name),
            text_or_empty(server.problem.as_ref())
        );
    }
    let names =
        Vec::from_iter(stuck.iter().map(|server| escape_for_terminal(&server.name))).join(", ");
    Err(anyhow!(
        "the {verb} of {name} has not moved {names}; a server moves once there is room for it, and \
         `palisade host {verb} {name}` repeats a failed move"
    )
    .into())
}

/// Prints each server that has moved, and then its phones, until no move can make further progress.
#[expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell, and waits by its own clock"
)]
fn print_progress_until_done(
    host: &Host,
    path: &str,
    initial_state: &HostServers,
    wait_for_room: Duration,
) -> Result<HostServers, Failure> {
    let is_done = |server: &&DrainedServer| server.state == MoveState::Done;
    let mut printed_moves = BTreeSet::from_iter(
        initial_state
            .drain
            .iter()
            .filter(is_done)
            .map(|server| server.server.clone()),
    );
    let mut printed_phones = printed_moves.clone();
    let mut printed_waits = PrintedWaits::default();
    let start = Instant::now();
    let mut moved_at = None;
    poll(host, path, |current: &HostServers| {
        if current.draining != initial_state.draining {
            return None;
        }
        for server in current
            .drain
            .iter()
            .filter(is_done)
            .filter(|server| printed_moves.insert(server.server.clone()))
        {
            let overdue_note = if server.overdue {
                format!("; {OVERDUE_NOTE}")
            } else {
                String::new()
            };
            clear_status_line();
            println!(
                "{} has moved to {}{overdue_note}",
                escape_for_terminal(&server.name),
                text_or_empty(server.to.as_ref())
            );
        }
        let is_done_with_phones =
            |server: &&DrainedServer| is_done(server) && !server.awaits_phones;
        for server in current
            .drain
            .iter()
            .filter(is_done_with_phones)
            .filter(|server| printed_phones.insert(server.server.clone()))
        {
            clear_status_line();
            if let Some(count) = &server.phones_back {
                println!(
                    "{}: {}",
                    escape_for_terminal(&server.name),
                    escape_for_terminal(&count.detail)
                );
            }
        }
        for (server, deadline) in waiting_for_calls(current)
            .filter_map(|server| Some((server, current.deadline.as_ref()?)))
        {
            printed_waits.print_once(
                &server.server,
                &format_wait(
                    &format_calls(&escape_for_terminal(&server.name), server.calls),
                    deadline,
                ),
            );
        }
        let is_in_progress = |server: &DrainedServer| match server.state {
            MoveState::Done => server.awaits_phones,
            MoveState::Failed => false,
            MoveState::NoRoom => start.elapsed() < wait_for_room,
            MoveState::Queued
            | MoveState::Moving
            | MoveState::WaitingForCalls
            | MoveState::Other(_) => true,
        };
        if current.drain.iter().any(is_in_progress) {
            return Some(format_progress(current).into());
        }
        let pending_hook = current
            .dependents
            .iter()
            .find(|dependent| current.draining && dependent.code == DependenceCode::HookPending)?;
        (moved_at.get_or_insert_with(Instant::now).elapsed() < WAIT_FOR_HOOKS)
            .then(|| escape_for_terminal(&pending_hook.detail).into())
    })
}

fn waiting_for_calls(host: &HostServers) -> impl Iterator<Item = &DrainedServer> {
    host.drain
        .iter()
        .filter(|server| server.state == MoveState::WaitingForCalls)
}

fn format_progress(host: &HostServers) -> String {
    let done = host
        .drain
        .iter()
        .filter(|server| server.state == MoveState::Done)
        .count();
    let awaited = || {
        host.drain
            .iter()
            .filter(|server| server.awaits_phones)
            .filter_map(|server| server.phones_back.as_ref())
    };
    let (back, phones) = awaited().fold((0, 0), |(back, phones), count| {
        (back + count.back, phones + count.phones)
    });
    let phones = if phones > 0 {
        format!("; {back} of {phones} phones are back")
    } else {
        String::new()
    };
    let line = format!("{done} of {} moved{phones}", host.drain.len());
    let calls = Vec::from_iter(
        waiting_for_calls(host)
            .map(|server| format_calls(&escape_for_terminal(&server.name), server.calls)),
    );
    match &host.deadline {
        Some(deadline) if !calls.is_empty() => {
            format!("{line}; {}", format_wait(&calls.join(", "), deadline))
        }
        Some(_) | None => line,
    }
}

fn format_server_count(count: usize) -> String {
    counted(count as u64, "server", "servers")
}
