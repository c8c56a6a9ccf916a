//! `palisade server takeover --all-of` and `server failback --all-of`: a task for each server of a
//! host.

use std::time::Duration;

use anyhow::anyhow;
use api_types::List;
use api_types::access::ProblemCode;
use api_types::compute::{HostTasksStarted, SkippedServer, Task, TaskState};
use serde::Serialize;

use crate::client::ChangeRequest;
use crate::compute::{display, short_id};
use crate::print::escape_for_terminal;
use crate::requests::{get, send};
use crate::tasks;
use crate::tasks::idle::OVERDUE_NOTE;
use crate::tasks::{PrintedWaits, Wait, poll};
use crate::{Failure, Host, output};

/// The query of the task list, in which running tasks come first. A task that is not on this page
/// is fetched separately.
const TASK_QUERY: &str = "per=200";
/// The codes with which a failback is refused while a host that has just started does not answer
/// yet.
const NOT_BACK_YET: [ProblemCode; 2] = [ProblemCode::HostInactive, ProblemCode::HostNotReady];
/// How many times such a refused failback is retried, and the pause before each retry.
const FAILBACK_REPEATS: u32 = 30;
const FAILBACK_PAUSE: Duration = Duration::from_secs(1);

/// Runs the `verb`, takeover or failback, for the servers of `source_host`.
pub(crate) fn run(
    host: &Host,
    source_host: &str,
    request: &ChangeRequest,
    verb: &str,
    form: &impl Serialize,
    wait: Wait,
) -> Result<(), Failure> {
    let source_host = escape_for_terminal(source_host);
    let is_takeover = verb == "takeover";
    let repeats = if is_takeover || wait.no_wait {
        0
    } else {
        FAILBACK_REPEATS
    };
    let HostTasksStarted { mut tasks, skipped } = start_tasks(host, request, form, repeats)?;
    output::set_result_member("tasks", &tasks);
    if tasks.is_empty() && skipped.is_empty() {
        println!(
            "{}",
            if is_takeover {
                format!("{source_host} has no servers")
            } else {
                format!("no server has {source_host} as its former host")
            }
        );
        return Ok(());
    }
    let failed = follow_tasks(host, &mut tasks, &skipped, wait)?;
    if is_takeover && !wait.no_wait && tasks.iter().any(|task| task.state == TaskState::Completed) {
        println!("to go back with all new data: palisade server failback --all-of {source_host}");
    }
    if failed.is_empty() {
        Ok(())
    } else {
        let retry_advice =
            format!("; run it again once `palisade cluster status` shows {source_host} as active");
        let retry_advice = if !is_takeover && skipped.iter().any(is_not_back_yet) {
            retry_advice.as_str()
        } else {
            ""
        };
        Err(anyhow!(
            "the {verb} has failed for {}{retry_advice}",
            failed.join(", ")
        )
        .into())
    }
}

/// Prints the outcome for each server, and returns the names of the servers whose task has failed.
pub(super) fn follow_tasks(
    host: &Host,
    tasks: &mut [Task],
    skipped: &[SkippedServer],
    wait: Wait,
) -> Result<Vec<String>, Failure> {
    for server in skipped {
        println!(
            "{} is left out: {}",
            escape_for_terminal(&server.name),
            escape_for_terminal(&server.detail)
        );
    }
    let refused_servers = skipped.iter().filter(|server| !is_meant_to_stay(server));
    let mut failed =
        Vec::from_iter(refused_servers.map(|server| escape_for_terminal(&server.name)));
    if wait.no_wait {
        for task in &*tasks {
            let wait = tasks::format_long_wait(task)
                .map(|wait| format!("; {wait}"))
                .unwrap_or_default();
            println!(
                "{}: started task {}{wait}",
                tasks::server_name(task),
                short_id(&task.id)
            );
        }
    } else {
        wait_for_all(host, tasks)?;
        output::set_result_member("tasks", &&*tasks);
        failed.extend(
            tasks
                .iter()
                .filter(|task| !print_result(host, task))
                .map(tasks::server_name),
        );
    }
    Ok(failed)
}

/// Whether the server is switched off, or was put on its host on purpose.
fn is_meant_to_stay(server: &SkippedServer) -> bool {
    [SkippedServer::SWITCHED_OFF, ProblemCode::WouldHarm.as_str()].contains(&server.code.as_str())
}

fn is_not_back_yet(server: &SkippedServer) -> bool {
    NOT_BACK_YET.contains(&server.code.as_str().into())
}

/// Starts the tasks. While a host is not back yet, the request is repeated up to `repeats` times.
#[expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell, and waits by its own clock"
)]
fn start_tasks(
    host: &Host,
    change: &ChangeRequest,
    form: &impl Serialize,
    repeats: u32,
) -> Result<HostTasksStarted, Failure> {
    let request = || send::<HostTasksStarted>(host, change, form);
    let mut started = request()?;
    let mut printed_waits = PrintedWaits::default();
    for _ in 0..repeats {
        let Some(refused_server) = started
            .skipped
            .iter()
            .find(|server| is_not_back_yet(server))
        else {
            break;
        };
        let cause =
            escape_for_terminal(refused_server.detail.split("; ").next().unwrap_or_default());
        let seconds = (FAILBACK_PAUSE * repeats).as_secs();
        printed_waits.print_once(
            &change.path,
            &format!("{cause}; waiting up to {seconds} s for it"),
        );
        std::thread::sleep(FAILBACK_PAUSE);
        let HostTasksStarted { mut tasks, skipped } = request()?;
        // Skip known tasks, since each answer lists a running move again.
        tasks.retain(|task| started.tasks.iter().all(|known| known.id != task.id));
        started.tasks.extend(tasks);
        started.skipped = skipped;
    }
    Ok(started)
}

/// Waits until all tasks have ended, and replaces each with its final state.
fn wait_for_all(host: &Host, awaited_tasks: &mut [Task]) -> Result<(), Failure> {
    let mut printed_waits = PrintedWaits::default();
    let mut fatal_failure = None;
    let path = format!("{}?{TASK_QUERY}", api_path!(LIST_TASKS));
    poll(host, &path, |page: &List<Task>| {
        for task in awaited_tasks
            .iter_mut()
            .filter(|task| task.state == TaskState::Running)
        {
            let listed = page
                .items
                .iter()
                .find(|listed| listed.id == task.id)
                .cloned();
            match listed.map_or_else(|| get(host, &api_path!(SHOW_TASK, task.id)), Ok) {
                Ok(newer) => *task = newer,
                Err(Failure::Failed(_) | Failure::NoLeader) => {}
                Err(failure) => fatal_failure = Some(failure),
            }
            if let Some(wait) = tasks::format_long_wait(task) {
                printed_waits
                    .print_once(&task.id, &format!("{}: {wait}", tasks::server_name(task)));
            }
        }
        if fatal_failure.is_some() {
            return None;
        }
        let running = || {
            awaited_tasks
                .iter()
                .filter(|task| task.state == TaskState::Running)
        };
        let displayed_task =
            running().min_by_key(|task| tasks::format_long_wait(task).is_none())?;
        let ended_count = awaited_tasks.len() - running().count();
        let name = tasks::server_name(displayed_task);
        Some(tasks::Status::for_task(
            &format!("{ended_count} of {} done; {name}", awaited_tasks.len()),
            displayed_task,
        ))
    })?;
    fatal_failure.map_or(Ok(()), Err)
}

/// Prints one line about a task's server, and returns whether the task has succeeded.
fn print_result(host: &Host, task: &Task) -> bool {
    let id = task.server.as_ref().map_or("-", |server| &server.id);
    let settled = tasks::require_success(task).and_then(|()| display::wait_until_settled(host, id));
    match &settled {
        Ok(server) if task.overdue => {
            println!("{}; {OVERDUE_NOTE}", display::format_location(server))
        }
        Ok(server) => println!("{}", display::format_location(server)),
        Err(failure) => println!("{}: {failure}", tasks::server_name(task)),
    }
    settled.is_ok()
}
