//! `palisade tasks`, and waiting for a task that a command has started.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it pauses between questions"
)]

pub(crate) mod idle;
pub(crate) mod multiple_servers;
pub(crate) mod updates;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, anyhow};
use api_types::compute::{
    ServerProblem, ServerProblemCode, StartedTask, Task, TaskKind, TaskState, TransferRate,
};
use clap::{Args, Subcommand};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::compute::{
    List, format_millis, format_optional_bytes, format_time, get_items, list_for_servers,
    print_name_value_rows, problem_text, short_id, submit_empty, text_or_empty,
    underscores_to_spaces,
};
use crate::client::parse_non_empty;
use crate::print::escape_for_terminal;
use crate::progress::{Extent, Progress, Unit, clear_status_line, show_status_line};
use crate::requests::get;
use crate::table::Table;
use crate::{Failure, Host, output};

/// The first and the longest pause between two polls of the API.
const POLL_INTERVAL_RANGE: (Duration, Duration) =
    (Duration::from_millis(20), Duration::from_millis(500));
/// How many polls in a row may fail before a command stops waiting. The host may be restarting.
const MAX_FAILED_POLLS: u32 = 60;

const TABLE: Table<Task, 7> = Table {
    headings: ["TASK", "KIND", "OF", "STATE", "STARTED", "TOOK", "DETAIL"],
    row: |task| {
        let of = task
            .server
            .as_ref()
            .map(|server| &server.name)
            .or(task.image.as_ref())
            .or(task.repository.as_ref());
        let of = escape_for_terminal(of.unwrap_or(&task.pool));

        [
            short_id(&task.id),
            underscores_to_spaces(&task.kind),
            of,
            underscores_to_spaces(&task.state),
            format_time(&task.started_at),
            format_millis(task.duration_ms),
            Some(format_phones(task))
                .filter(|phones| !phones.is_empty())
                .unwrap_or_else(|| format_task_detail(task)),
        ]
    },
    empty: "no tasks",
};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// List only the tasks of these virtual servers
    #[arg(
        id = "vps",
        long = "servers",
        value_name = "A,B",
        value_delimiter = ','
    )]
    servers: Vec<String>,
    /// List at most N tasks, or N for each of --servers: running ones first, then the newest
    #[arg(long, value_name = "N", default_value = "20", value_parser = clap::value_parser!(u8).range(1..=200))]
    limit: u8,
    #[command(flatten)]
    list: List,
}

#[derive(Subcommand)]
enum Command {
    /// Show a task with its steps
    Show(TaskArguments),
    /// Wait for the end of a task
    Wait(TaskArguments),
    /// Cancel a running task and roll back its changes
    Cancel(TaskArguments),
}

#[derive(Args)]
struct TaskArguments {
    /// The task's id, or its first digits
    #[arg(value_parser = parse_non_empty)]
    id: String,
    #[command(flatten)]
    host: Host,
}

/// Whether a command waits for its task.
#[derive(Args, Clone, Copy)]
pub struct Wait {
    /// Do not wait for the result; `palisade tasks` shows the progress
    #[arg(long)]
    pub(crate) no_wait: bool,
}

pub fn run(
    Arguments {
        command,
        servers,
        limit,
        list,
    }: &Arguments,
) -> Result<(), Failure> {
    match command {
        None => {
            let tasks = list_for_servers(servers, |server_filter| {
                get_items(
                    &list.host,
                    &format!("{}?per={limit}{server_filter}", api_path!(LIST_TASKS)),
                )
            })?;
            TABLE.print(&tasks, list.format);
        }
        Some(Command::Show(TaskArguments { id, host })) => {
            show(&get(host, &api_path!(SHOW_TASK, id))?)
        }
        Some(Command::Wait(TaskArguments { id, host })) => {
            let result = output::without_recording_result(|| wait_until_task_ends(host, id));
            // Print the task as JSON even if it has failed, so that scripts can inspect it.
            if result.is_err()
                && output::is_json()
                && let Ok(task) = &get(host, &api_path!(SHOW_TASK, id))
            {
                show(task);
            }
            show(&result?);
        }
        Some(Command::Cancel(TaskArguments { id, host })) => {
            submit_empty(host, &api_change!(CANCEL_TASK, id))?;
            println!("cancelled task {id}; what it has made is being removed");
        }
    }
    Ok(())
}

fn show(task: &Task) {
    if output::is_json() {
        return output::print_indented(task);
    }
    let steps = task.steps.iter().enumerate().map(|(index, step)| {
        format!(
            "{}{}",
            underscores_to_spaces(step),
            if index < task.steps_done {
                " (done)"
            } else {
                ""
            }
        )
    });
    print_name_value_rows(&[
        ("task", escape_for_terminal(&task.id)),
        ("kind", escape_for_terminal(task.kind.as_str())),
        ("server", server_name(task)),
        ("state", escape_for_terminal(task.state.as_str())),
        ("detail", format_task_detail(task)),
        ("steps", steps.collect::<Vec<_>>().join(", ")),
        ("host", escape_for_terminal(&task.host.name)),
        ("to", text_or_empty(task.to.as_ref().map(|to| &to.name))),
        ("site", text_or_empty(task.site.as_ref())),
        ("repository", text_or_empty(task.repository.as_ref())),
        ("by", escape_for_terminal(&task.by)),
        ("started", format_time(&task.started_at)),
        ("took", format_millis(task.duration_ms)),
        ("phones", format_phones(task)),
    ]);
}

/// Says how many phones have registered again; empty if the task has interrupted none.
fn format_phones(task: &Task) -> String {
    let so_far = if task.awaits_phones { "so far, " } else { "" };
    task.phones_back
        .as_ref()
        .map(|count| format!("{so_far}{}", escape_for_terminal(&count.detail)))
        .unwrap_or_default()
}

/// The name of a task's server; empty if it has none.
pub(crate) fn server_name(task: &Task) -> String {
    text_or_empty(task.server.as_ref().map(|server| &server.name))
}

/// Formats a transfer rate in Mbps; `None` gives an empty string.
pub(crate) fn format_rate(rate: Option<&TransferRate>) -> String {
    rate.map(|rate| format!("{:.1} Mbps", rate.mbps))
        .unwrap_or_default()
}

/// Formats a task's details on one line: its current step, bytes copied, rate and any problem.
pub(crate) fn format_task_detail(task: &Task) -> String {
    if let Some(wait) = idle::format_task_wait(task) {
        return wait;
    }
    let is_running = task.state == TaskState::Running;
    let data = match (task.done_bytes, task.total_bytes) {
        (None, _) => format_optional_bytes(task.rate.as_ref().map(|rate| rate.bytes)),
        (done, None) => format_optional_bytes(done),
        (done, total) => format!(
            "{} of {}",
            format_optional_bytes(done),
            format_optional_bytes(total)
        ),
    };
    let step = if is_running {
        task.steps.get(task.steps_done)
    } else {
        None
    };
    let parts = [
        if task.automatic {
            "automatic failover".to_owned()
        } else {
            String::new()
        },
        text_or_empty(step).replace('_', " "),
        text_or_empty(task.sync.as_ref()),
        data,
        format_rate(task.rate.as_ref()),
        match task.answers_sip {
            Some(true) => "answered SIP".to_owned(),
            Some(false) if task.problem.is_none() => "answered no SIP".to_owned(),
            Some(false) | None => String::new(),
        },
        text_or_empty(task.waits_for.as_ref()),
        if task.overdue {
            "stopped at its deadline".to_owned()
        } else {
            String::new()
        },
        problem_text(task.problem.as_ref()),
        if is_running && task.attempt > 1 {
            format!("attempt {}", task.attempt)
        } else {
            String::new()
        },
        task.cancelled_by
            .as_ref()
            .map(|by| format!("by {}", escape_for_terminal(by)))
            .unwrap_or_default(),
    ];
    parts
        .into_iter()
        .filter(|part| !part.is_empty())
        .collect::<Vec<_>>()
        .join(", ")
}

/// What a task waits for, if that may take long: calls, or the end of a lease.
pub(crate) fn format_long_wait(task: &Task) -> Option<String> {
    let lease = if task.kind == TaskKind::Takeover {
        task.waits_for
            .as_ref()
            .map(|wait| escape_for_terminal(wait))
    } else {
        None
    };
    idle::format_task_wait(task).or(lease)
}

/// The long waits that a command has already printed. They get their own lines, which stay when the
/// status line changes and also reach a script's log.
#[derive(Default)]
pub(crate) struct PrintedWaits(BTreeSet<String>);

impl PrintedWaits {
    /// Prints a note about a task or a server to standard error, unless one was already printed for
    /// it.
    pub(crate) fn print_once(&mut self, subject_id: &str, note: &str) {
        if self.0.insert(subject_id.to_owned()) {
            clear_status_line();
            eprintln!("{note}");
        }
    }
}

/// What a command shows while it waits.
#[derive(Default)]
pub(crate) struct Status {
    pub(crate) line: String,
    /// The name and the progress of a step that copies data. If set, they are shown instead of the
    /// status line.
    pub(crate) copy: Option<(String, Extent)>,
}

impl From<String> for Status {
    fn from(line: String) -> Self {
        Self { line, copy: None }
    }
}

impl Status {
    pub(crate) fn for_task(label: &str, task: &Task) -> Self {
        let step = text_or_empty(task.steps.get(task.steps_done)).replace('_', " ");
        let warning = task.rate.as_ref().and_then(|rate| rate.warning.as_ref());
        let is_progressing = task.state == TaskState::Running
            && task.idle.is_none()
            && task.waits_for.is_none()
            && task.problem.is_none();
        let slow_link_note = if warning.is_some() {
            " (slow link)"
        } else {
            ""
        };
        let done_bytes = if is_progressing {
            task.done_bytes
        } else {
            None
        };
        let copy = done_bytes.map(|done| {
            (
                format!("{label}: {step}{slow_link_note}"),
                Extent {
                    done,
                    total: task.total_bytes,
                },
            )
        });
        Self {
            line: format!("{label}: {}", format_task_detail(task)),
            copy,
        }
    }
}

/// Polls `path` until `status_while_waiting` returns `None`, and returns that response. Meanwhile,
/// a terminal shows the returned status.
pub(crate) fn poll<T: DeserializeOwned>(
    host: &Host,
    path: &str,
    mut status_while_waiting: impl FnMut(&T) -> Option<Status>,
) -> Result<T, Failure> {
    let mut pause = POLL_INTERVAL_RANGE.0;
    let mut failed_polls = 0;
    let mut progress = Progress::new(Unit::Bytes);
    loop {
        match get::<Value>(host, path) {
            Ok(answer) => {
                // Do not retry if the answer cannot be parsed.
                let answer = T::deserialize(answer).context("read the host's answer")?;
                match status_while_waiting(&answer) {
                    Some(Status {
                        copy: Some((label, extent)),
                        ..
                    }) => progress.show(&label, extent),
                    Some(Status { line, copy: None }) => {
                        progress.restart();
                        show_status_line(&line);
                    }
                    None => {
                        clear_status_line();
                        return Ok(answer);
                    }
                }
                failed_polls = 0;
            }
            Err(Failure::Failed(_) | Failure::NoLeader) if failed_polls < MAX_FAILED_POLLS => {
                failed_polls += 1
            }
            Err(failure) => return Err(failure),
        }
        std::thread::sleep(pause);
        // Back off by a tenth after an answer, and by a quarter after a failed poll.
        pause = (pause + pause / if failed_polls == 0 { 10 } else { 4 }).min(POLL_INTERVAL_RANGE.1);
    }
}

/// Waits for a task to end. A failed or cancelled task gives an error.
pub(crate) fn wait_until_task_ends(host: &Host, id: &str) -> Result<Task, Failure> {
    let mut printed_waits = PrintedWaits::default();
    let status_while_waiting = |task: &Task| {
        if let Some(wait) = &format_long_wait(task) {
            printed_waits.print_once(&task.id, wait);
        }
        (task.state == TaskState::Running)
            .then(|| Status::for_task(&format!("task {}", short_id(&task.id)), task))
    };
    let task = poll(host, &api_path!(SHOW_TASK, id), status_while_waiting)?;
    output::push("tasks", &task);
    update_task_in_result(&task);
    require_success(&task).map(|()| task)
}

/// Updates the task in the command's result, which still has the state from when the task was
/// started.
fn update_task_in_result(task: &Task) {
    #[derive(Deserialize)]
    struct Started {
        task: String,
    }
    #[derive(Serialize)]
    struct Ended<'a> {
        state: &'a TaskState,
        problem: Option<&'a ServerProblem>,
    }
    let mut is_task_of_result = false;
    output::update_result(|result| {
        is_task_of_result =
            Started::deserialize(&*result).is_ok_and(|started| started.task == task.id)
    });
    if is_task_of_result {
        output::merge_into_result(&Ended {
            state: &task.state,
            problem: task.problem.as_ref(),
        });
    }
}

/// Fails if the task has failed or was cancelled.
pub(crate) fn require_success(task: &Task) -> Result<(), Failure> {
    let problem = problem_text(task.problem.as_ref());
    let id = short_id(&task.id);
    match (
        &task.state,
        task.problem.as_ref().map(|problem| &problem.code),
    ) {
        (TaskState::Completed, _) => Ok(()),
        (TaskState::Cancelled, _) => Err(anyhow!(
            "task {id} was cancelled by {}",
            text_or_empty(task.cancelled_by.as_ref())
        )
        .into()),
        _ if task.kind == TaskKind::Drill => Err(anyhow!(
            "the restore test of {} failed: {problem}",
            server_name(task)
        )
        .into()),
        _ if task.kind == TaskKind::Rollback => Err(anyhow!("task {id} failed: {problem}").into()),
        (_, Some(ServerProblemCode::Invalid)) => Err(Failure::Usage(problem)),
        (_, Some(ServerProblemCode::Missing)) => Err(Failure::Refused(problem)),
        _ if task.kind == TaskKind::TidyRepository => {
            Err(anyhow!("the repository cannot be used: {problem}").into())
        }
        _ => Err(anyhow!("task {id} failed and is undone: {problem}").into()),
    }
}

impl Wait {
    /// Waits for the task named in the response `started`, and returns it; `None` with `--no-wait`.
    pub(crate) fn wait_for_task(
        self,
        host: &Host,
        started: &StartedTask,
    ) -> Result<Option<Task>, Failure> {
        let id = started.task.as_deref().unwrap_or("-");
        if self.no_wait {
            println!("started task {}", short_id(id));
            return Ok(None);
        }
        wait_until_task_ends(host, id).map(Some)
    }
}
