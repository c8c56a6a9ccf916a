//! `palisade tasks`, and waiting for a task that a command has started.

#![expect(clippy::disallowed_methods, reason = "the command line is a shell: it pauses between questions")]

use std::io::IsTerminal;
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::{List, bytes, path_of, print_facts, short, took, word};
use crate::cli::client::{escaped, named};
use crate::cli::print::{text, time};
use crate::cli::table::{Table, items};
use crate::cli::{Failure, Host, ask};

/// The pause between two questions grows from the first to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(500));
/// Questions in a row without an answer before a command stops waiting: a host may restart.
const MAX_SILENT: u32 = 60;

const TABLE: Table<7> = Table {
    headings: ["TASK", "KIND", "OF", "STATE", "STARTED", "TOOK", "DETAIL"],
    row: |task| {
        let of = if task["vps"].is_null() { &task["pool"] } else { &task["vps"]["name"] };
        let [kind, state] = [&task["kind"], &task["state"]].map(|name| word(name).replace('_', " "));
        [
            short(&task["id"]),
            kind,
            word(of),
            state,
            time(&task["started_at"]),
            took(&task["duration_ms"]),
            detail(task),
        ]
    },
    empty: "no tasks",
};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(in crate::cli) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Only the tasks of this virtual server
    #[arg(long, value_name = "NAME")]
    vps: Option<String>,
    /// Show so many: those at work, then the newest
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
    /// Undo a task that has not ended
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
    /// Return at once; `palisade tasks` shows how it goes on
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
            );
        }
        Some(Command::Show(Task { id, host })) => show(&ask(host, "GET", &path_of("vps-tasks", id), None)?),
        Some(Command::Wait(Task { id, host })) => show(&follow(host, id)?),
        Some(Command::Cancel(Task { id, host })) => {
            ask(host, "POST", &format!("{}/cancel", path_of("vps-tasks", id)), Some(&json!({})))?;
            println!("cancelled task {id}; what it has made is being removed");
        }
    }
    Ok(())
}

fn show(task: &Value) {
    let done = task["steps_done"].as_u64().unwrap_or(0);
    let steps = (0..).zip(items(&task["steps"])).map(|(place, step)| {
        format!("{}{}", word(step).replace('_', " "), if place < done { " (done)" } else { "" })
    });
    print_facts(&[
        ("task", word(&task["id"])),
        ("kind", word(&task["kind"])),
        ("server", word(&task["vps"]["name"])),
        ("state", word(&task["state"])),
        ("detail", detail(task)),
        ("steps", steps.collect::<Vec<_>>().join(", ")),
        ("host", word(&task["host"]["name"])),
        ("to", word(&task["to"]["name"])),
        ("by", word(&task["by"])),
        ("started", time(&task["started_at"])),
        ("took", took(&task["duration_ms"])),
    ]);
}

/// A rate with its unit; empty if there is none.
pub(super) fn rate(rate: &Value) -> String {
    rate["mbps"].as_f64().map(|mbps| format!("{mbps:.1} Mbps")).unwrap_or_default()
}

/// What is worth knowing of a task beside its state.
pub(super) fn detail(task: &Value) -> String {
    let is_open = task["state"] == "running";
    let step =
        task["steps_done"].as_u64().and_then(|done| items(&task["steps"]).get(usize::try_from(done).ok()?));
    let data = match (bytes(&task["done_bytes"]), bytes(&task["total_bytes"])) {
        (done, _) if done.is_empty() => bytes(&task["rate"]["bytes"]),
        (done, total) if total.is_empty() => done,
        (done, total) => format!("{done} of {total}"),
    };
    let parts = [
        step.filter(|_| is_open).map(|step| word(step).replace('_', " ")).unwrap_or_default(),
        word(&task["sync"]),
        data,
        rate(&task["rate"]),
        match task["answers_sip"].as_bool() {
            Some(true) => "answered SIP".to_owned(),
            Some(false) if task["problem"].is_null() => "answered no SIP".to_owned(),
            Some(false) | None => String::new(),
        },
        word(&task["waits_for"]),
        word(&task["problem"]["detail"]),
        task["attempt"]
            .as_u64()
            .filter(|attempt| is_open && 1 < *attempt)
            .map(|n| format!("attempt {n}"))
            .unwrap_or_default(),
        task["cancelled_by"]
            .as_str()
            .map(|_| format!("by {}", word(&task["cancelled_by"])))
            .unwrap_or_default(),
    ];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", ")
}

/// Asks until `waiting` says nothing, and shows what it says meanwhile: all of it on a terminal.
pub(super) fn poll(
    host: &Host,
    path: &str,
    waiting: impl Fn(&Value) -> Option<String>,
) -> Result<Value, Failure> {
    let (mut pause, mut silent, is_terminal) = (PAUSES.0, 0, std::io::stderr().is_terminal());
    let show = |line: &str| {
        if is_terminal {
            eprint!("\r\x1b[K{line:.110}");
        }
    };
    loop {
        match ask(host, "GET", path, None) {
            Ok(answer) => {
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

/// Waits for a task; one that is undone is a failure.
fn follow(host: &Host, id: &str) -> Result<Value, Failure> {
    let waiting = |task: &Value| {
        (task["state"] == "running").then(|| format!("task {}: {}", short(&task["id"]), detail(task)))
    };
    let task = poll(host, &path_of("vps-tasks", id), waiting)?;
    let (problem, id) = (word(&task["problem"]["detail"]), short(&task["id"]));
    match (text(&task["state"]), text(&task["problem"]["code"])) {
        ("completed", _) => Ok(task),
        ("cancelled", _) => Err(anyhow!("task {id} was cancelled by {}", word(&task["cancelled_by"])).into()),
        _ if task["kind"] == "drill" => {
            Err(anyhow!("the check of {} failed: {problem}", word(&task["vps"]["name"])).into())
        }
        (_, "invalid") => Err(Failure::Usage(problem)),
        (_, "missing") => Err(Failure::Refused(problem)),
        _ => Err(anyhow!("task {id} failed and is undone: {problem}").into()),
    }
}

impl Wait {
    /// The task that an answer names, once it is done; `None` if the command does not wait.
    pub(super) fn on(self, host: &Host, started: &Value) -> Result<Option<Value>, Failure> {
        if self.no_wait {
            println!("started task {}", short(&started["task"]));
            return Ok(None);
        }
        follow(host, text(&started["task"])).map(Some)
    }
}
