//! `palisade tasks`, and waiting for a task that a command has started.

#![expect(clippy::disallowed_methods, reason = "the command line is a shell: it pauses between questions")]

use std::io::IsTerminal;
use std::time::Duration;

use anyhow::anyhow;
use api::compute::{TransferRate, VpsTask, VpsTaskStarted};
use clap::{Args, Subcommand};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::rows::Rows;
use super::{List, bytes, get, path_of, print_facts, read, short, time, took, trouble, word};
use crate::cli::client::{escaped, named};
use crate::cli::print::plain;
use crate::cli::table::items;
use crate::cli::{Failure, Host, ask};

/// The first and the longest pause between two polls of the API.
const PAUSES: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(500));
/// How many polls in a row may fail before a command stops waiting. The host may be restarting.
const MAX_SILENT: u32 = 60;

const TABLE: Rows<VpsTask, 7> = Rows {
    headings: ["TASK", "KIND", "OF", "STATE", "STARTED", "TOOK", "DETAIL"],
    row: |task| {
        let of = plain(task.vps.as_ref().map_or(&task.pool, |vps| &vps.name));
        let [kind, state] = [&task.kind, &task.state].map(|name| plain(name).replace('_', " "));
        [short(&task.id), kind, of, state, time(&task.started_at), took(task.duration_ms), detail(task)]
    },
    empty: "no tasks",
};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(in crate::cli) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// List only the tasks of this virtual server
    #[arg(long, value_name = "NAME")]
    vps: Option<String>,
    /// List at most N tasks: running ones first, then the newest
    #[arg(long, value_name = "N", default_value = "20", value_parser = clap::value_parser!(u8).range(1..=200))]
    limit: u8,
    #[command(flatten)]
    list: List,
}

#[derive(Subcommand)]
enum Command {
    /// Show a task with its steps
    Show(Task),
    /// Wait for the end of a task
    Wait(Task),
    /// Cancel a running task and roll back its changes
    Cancel(Task),
}

#[derive(Args)]
struct Task {
    /// The task's id, or its first digits
    #[arg(value_parser = named)]
    id: String,
    #[command(flatten)]
    host: Host,
}

/// Whether a command waits for its task.
#[derive(Args, Clone, Copy)]
pub(in crate::cli) struct Wait {
    /// Do not wait for the result; `palisade tasks` shows the progress
    #[arg(long)]
    pub(super) no_wait: bool,
}

pub(in crate::cli) fn run(Arguments { command, vps, limit, list }: &Arguments) -> Result<(), Failure> {
    match command {
        None => {
            let of = vps.as_ref().map(|vps| format!("&vps={}", escaped(vps))).unwrap_or_default();
            TABLE.print(
                items(&ask(&list.host, "GET", &format!("/vps-tasks?per={limit}{of}"), None)?),
                list.format,
            )?;
        }
        Some(Command::Show(Task { id, host })) => show(&get(host, &path_of("vps-tasks", id))?),
        Some(Command::Wait(Task { id, host })) => show(&follow(host, id)?),
        Some(Command::Cancel(Task { id, host })) => {
            ask(host, "POST", &format!("{}/cancel", path_of("vps-tasks", id)), Some(&json!({})))?;
            println!("cancelled task {id}; what it has made is being removed");
        }
    }
    Ok(())
}

fn show(task: &VpsTask) {
    let steps = task.steps.iter().enumerate().map(|(place, step)| {
        format!("{}{}", plain(step).replace('_', " "), if place < task.steps_done { " (done)" } else { "" })
    });
    print_facts(&[
        ("task", plain(&task.id)),
        ("kind", plain(&task.kind)),
        ("server", server(task)),
        ("state", plain(&task.state)),
        ("detail", detail(task)),
        ("steps", steps.collect::<Vec<_>>().join(", ")),
        ("host", plain(&task.host.name)),
        ("to", word(task.to.as_ref().map(|to| &to.name))),
        ("by", plain(&task.by)),
        ("started", time(&task.started_at)),
        ("took", took(task.duration_ms)),
    ]);
}

/// The name of a task's server; empty if it has none.
pub(super) fn server(task: &VpsTask) -> String {
    word(task.vps.as_ref().map(|vps| &vps.name))
}

/// Formats a transfer rate in Mbps; `None` gives an empty string.
pub(super) fn rate(rate: Option<&TransferRate>) -> String {
    rate.map(|rate| format!("{:.1} Mbps", rate.mbps)).unwrap_or_default()
}

/// Formats a task's details on one line: its current step, bytes copied, rate and any problem.
pub(super) fn detail(task: &VpsTask) -> String {
    let is_open = task.state == "running";
    let data = match (task.done_bytes, task.total_bytes) {
        (None, _) => bytes(task.rate.as_ref().map(|rate| rate.bytes)),
        (done, None) => bytes(done),
        (done, total) => format!("{} of {}", bytes(done), bytes(total)),
    };
    let parts = [
        word(task.steps.get(task.steps_done).filter(|_| is_open)).replace('_', " "),
        word(task.sync.as_ref()),
        data,
        rate(task.rate.as_ref()),
        match task.answers_sip {
            Some(true) => "answered SIP".to_owned(),
            Some(false) if task.problem.is_none() => "answered no SIP".to_owned(),
            Some(false) | None => String::new(),
        },
        word(task.waits_for.as_ref()),
        trouble(task.problem.as_ref()),
        if is_open && 1 < task.attempt { format!("attempt {}", task.attempt) } else { String::new() },
        task.cancelled_by.as_ref().map(|by| format!("by {}", plain(by))).unwrap_or_default(),
    ];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", ")
}

/// Polls `path` until `waiting` returns `None`, and returns that response. Meanwhile, a terminal
/// shows the text from `waiting` as a status line.
pub(super) fn poll<T: DeserializeOwned>(
    host: &Host,
    path: &str,
    waiting: impl Fn(&T) -> Option<String>,
) -> Result<T, Failure> {
    let (mut pause, mut silent, is_terminal) = (PAUSES.0, 0, std::io::stderr().is_terminal());
    let show = |line: &str| {
        if is_terminal {
            eprint!("\r\x1b[K{line:.110}");
        }
    };
    loop {
        match ask(host, "GET", path, None) {
            Ok(answer) => {
                let answer = read(&answer)?;
                let line = waiting(&answer);
                show(line.as_deref().unwrap_or_default());
                if line.is_none() {
                    return Ok(answer);
                }
                silent = 0;
            }
            Err(Failure::Failed(_) | Failure::NoLeader) if silent < MAX_SILENT => silent += 1,
            Err(failure) => return Err(failure),
        }
        std::thread::sleep(pause);
        pause = (pause * 5 / 4).min(PAUSES.1);
    }
}

/// Waits for a task to end. A failed or cancelled task gives an error.
fn follow(host: &Host, id: &str) -> Result<VpsTask, Failure> {
    let waiting = |task: &VpsTask| {
        (task.state == "running").then(|| format!("task {}: {}", short(&task.id), detail(task)))
    };
    let task = poll(host, &path_of("vps-tasks", id), waiting)?;
    let (problem, id) = (trouble(task.problem.as_ref()), short(&task.id));
    match (task.state.as_str(), task.problem.as_ref().map(|problem| problem.code.as_str())) {
        ("completed", _) => Ok(task),
        ("cancelled", _) => {
            Err(anyhow!("task {id} was cancelled by {}", word(task.cancelled_by.as_ref())).into())
        }
        _ if task.kind == "drill" => Err(anyhow!("the check of {} failed: {problem}", server(&task)).into()),
        (_, Some("invalid")) => Err(Failure::Usage(problem)),
        (_, Some("missing")) => Err(Failure::Refused(problem)),
        _ => Err(anyhow!("task {id} failed and is undone: {problem}").into()),
    }
}

impl Wait {
    /// Waits for the task named in the response `started`, and returns it; `None` with `--no-wait`.
    pub(super) fn on(self, host: &Host, started: &Value) -> Result<Option<VpsTask>, Failure> {
        let started: VpsTaskStarted = read(started)?;
        let id = started.task.as_deref().unwrap_or("-");
        if self.no_wait {
            println!("started task {}", short(id));
            return Ok(None);
        }
        follow(host, id).map(Some)
    }
}
