//! What replication jobs and backup jobs share: their options, their runs, and their text.

use anyhow::anyhow;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::tasks::{self, Wait, poll};
use super::{List, Named, bytes, path_of, print_facts, send, short, span, took, word};
use crate::cli::address::seconds;
use crate::cli::print::{number, text, time};
use crate::cli::table::{Table, items, joined};
use crate::cli::{DocumentFormat, Failure, Format, Host, ask};

/// Runs that `show` lists.
const RUNS_SHOWN: usize = 10;

const JOBS: Table<7> = Table {
    headings: ["JOB", "TO", "EVERY", "SERVERS", "NEXT RUN", "LAST RUN", "WARNING"],
    row: |job| {
        let (run, servers) = (&job["last_run"], items(&job["vps"]).len().to_string());
        [word(&job["name"]), target(job), cycle(job), servers, next(job), state(run), warnings(job)]
    },
    empty: "no jobs",
};

const RUNS: Table<7> = Table {
    headings: ["RUN", "STARTED", "STATE", "TOOK", "DATA", "RATE", "NOTE"],
    row: |run| {
        let missed = run["missed"]
            .as_u64()
            .filter(|missed| 0 < *missed)
            .map(|missed| format!("{missed} slots were missed"));
        let note =
            run["skipped_because"].as_str().map(|why| why.replace('_', " ")).or(missed).unwrap_or_default();
        let (began, rate) = (time(&run["started_at"]), tasks::rate(&run["rate"]));
        [short(&run["id"]), began, state(run), took(&run["duration_ms"]), bytes(&run["bytes"]), rate, note]
    },
    empty: "no runs yet",
};

const COPIES: Table<9> = Table {
    headings: ["SERVER", "SYNC", "STATE", "ADDRESS", "MEMORY", "TEMPLATE", "DATA", "RATE", "TOOK"],
    row: |task| {
        let sync = match text(&task["sync"]) {
            "incremental" => "INCR",
            "full" => "FULL",
            _ => "",
        };
        let data = if task["done_bytes"].is_null() { &task["rate"]["bytes"] } else { &task["done_bytes"] };
        let [name, address, template] = [&task["vps"]["name"], &task["address"], &task["template"]].map(word);
        let (memory, rate, took) =
            (bytes(&task["memory_bytes"]), tasks::rate(&task["rate"]), took(&task["duration_ms"]));
        [name, sync.to_owned(), state(task), address, memory, template, bytes(data), rate, took]
    },
    empty: "no server had to be copied",
};

/// When a job runs, and what it copies.
#[derive(Args)]
pub(in crate::cli) struct Options {
    /// The time of its first run, such as 23:15; for cycles of 2h and more [default: from now]
    #[arg(long, value_name = "HH:MM")]
    at: Option<String>,
    /// The zone of that time [default: that of the notifications]
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// Its virtual servers [default: all, also future ones]
    #[arg(long, value_name = "NAME", num_args = 1.., value_delimiter = ',', conflicts_with = "partition")]
    vps: Option<Vec<String>>,
    /// All virtual servers of this partition
    #[arg(long, value_name = "NAME")]
    partition: Option<String>,
    /// The highest rate in Mbps; 0: none
    #[arg(long, value_name = "MBPS")]
    limit_mbps: Option<u32>,
}

impl Options {
    /// The servers, as the API takes them.
    pub(super) fn selection(&self) -> Value {
        json!({ "vps": self.vps, "partition": self.partition })
    }

    pub(super) fn form(&self, every: Option<u16>) -> Value {
        json!({
            "every_minutes": every, "at": self.at, "time_zone": self.time_zone,
            "vps": self.vps, "partition": self.partition, "limit_mbps": self.limit_mbps,
        })
    }
}

/// Reads a cycle such as `4h`.
pub(super) fn minutes(typed: &str) -> Result<u16, String> {
    let minutes = Some(seconds(typed)?)
        .filter(|seconds| seconds % 60 == 0)
        .and_then(|seconds| (seconds / 60).try_into().ok());
    minutes.ok_or_else(|| "not a cycle, such as 1h, 4h or 24h".to_owned())
}

#[derive(Subcommand)]
pub(in crate::cli) enum Command {
    /// List the jobs, with their next and last runs
    List(List),
    /// Show a job, its runs, and what the newest run did for each server
    Show {
        #[command(flatten)]
        job: Named,
        /// Show this run in place of the newest
        #[arg(long, value_name = "ID")]
        run: Option<String>,
        /// Output format
        #[arg(long, value_enum, default_value = "text")]
        format: DocumentFormat,
    },
    /// Run a job now
    Run {
        #[command(flatten)]
        job: Named,
        #[command(flatten)]
        wait: Wait,
    },
    /// Change a job from its next run on
    Set {
        #[command(flatten)]
        job: Named,
        /// Its cycle
        #[arg(long, value_name = "TIME", value_parser = minutes)]
        every: Option<u16>,
        /// Recovery points to keep, for a replication job
        #[arg(long, value_name = "N")]
        keep: Option<u16>,
        #[command(flatten)]
        options: Options,
    },
    /// Stop a job from running by itself. A run that is at work goes on
    Pause(Named),
    /// Let a paused job run by itself again
    Resume(Named),
    /// Remove a job. Recovery points go with it; backups stay in their dataset
    Remove(Named),
}

/// `kind` is the API's name for the jobs of this command.
pub(super) fn run(command: &Command, kind: &str) -> Result<(), Failure> {
    let change = |job: &Named, form| {
        send(&job.host, "PATCH", &path(job, kind)?, form)?;
        say_next(job, "changed")
    };
    match command {
        Command::List(List { format, host }) => {
            let all = ask(host, "GET", "/schedules", None)?;
            let jobs: Vec<Value> = items(&all).iter().filter(|job| job["kind"] == kind).cloned().collect();
            JOBS.print(&jobs, *format);
            jobs.iter().filter(|_| *format == Format::Text).for_each(say_overlaps);
            Ok(())
        }
        Command::Show { job, run, format } => show(&job.host, &path(job, kind)?, run.as_deref(), *format),
        Command::Run { job, wait } => run_now(job, &path(job, kind)?, *wait),
        Command::Set { job, every, keep, options } => {
            let mut form = options.form(*every);
            form["keep"] = json!(keep);
            change(job, form)
        }
        Command::Pause(job) => change(job, json!({ "enabled": false })),
        Command::Resume(job) => change(job, json!({ "enabled": true })),
        Command::Remove(job) => {
            ask(&job.host, "DELETE", &path(job, kind)?, None)?;
            println!("removed the job {}", job.name);
            Ok(())
        }
    }
}

/// The path of a job, if it is of this kind.
fn path(Named { name, host }: &Named, kind: &str) -> Result<String, Failure> {
    let path = path_of("schedules", name);
    match text(&ask(host, "GET", &path, None)?["kind"]) {
        found if found == kind => Ok(path),
        "backup" => Err(Failure::Refused(format!("{name} is a backup job; use `palisade backup job`"))),
        _ => Err(Failure::Refused(format!("{name} is a replication job; use `palisade replication`"))),
    }
}

pub(super) fn say_next(Named { name, host }: &Named, done: &str) -> Result<(), Failure> {
    let job = ask(host, "GET", &path_of("schedules", name), None)?;
    println!("{done} the job {name}: every {} to {}; next run: {}", cycle(&job), target(&job), next(&job));
    say_overlaps(&job);
    Ok(())
}

fn say_overlaps(job: &Value) {
    if let Some(slot) = items(&job["next_24_hours"]).iter().find(|slot| !items(&slot["overlaps"]).is_empty())
    {
        println!(
            "{} overlaps {} at {}",
            word(&job["name"]),
            joined(&slot["overlaps"], ""),
            time(&slot["at"])
        );
    }
}

fn run_now(Named { name, host }: &Named, path: &str, wait: Wait) -> Result<(), Failure> {
    let started = send(host, "POST", &format!("{path}/runs"), json!({}))?;
    if wait.no_wait {
        println!("started run {} of {name}", short(&started["run"]));
        return Ok(());
    }
    let waiting = |answer: &Value| {
        let task = items(&answer["tasks"]).last().unwrap_or(&Value::Null);
        if answer["run"]["state"] != "running" {
            return answer["run"]["checking"]
                .as_u64()
                .filter(|left| 0 < *left)
                .map(|_| "checking the backups".to_owned());
        }
        Some(format!(
            "{}: {} {}",
            word(&task["vps"]["name"]),
            tasks::detail(task),
            word(&task["rate"]["warning"])
        ))
    };
    let ended = poll(host, &format!("{path}/runs/{}", text(&started["run"])), waiting)?;
    print_run(&ended);
    match text(&ended["run"]["state"]) {
        "completed" => Ok(()),
        _ => Err(anyhow!("the run of {name} ended as {}", state(&ended["run"])).into()),
    }
}

fn show(host: &Host, path: &str, run: Option<&str>, format: DocumentFormat) -> Result<(), Failure> {
    let (job, runs) = (ask(host, "GET", path, None)?, ask(host, "GET", &format!("{path}/runs"), None)?);
    let newest = items(&runs).iter().find(|run| run["state"] != "skipped").and_then(|run| run["id"].as_str());
    let chosen = run
        .or(newest)
        .map(|run| ask(host, "GET", &format!("{path}{}", path_of("runs", run)), None))
        .transpose()?;
    if format == DocumentFormat::Json {
        let tasks = chosen.map_or(json!([]), |chosen| chosen["tasks"].clone());
        println!("{:#}", json!({ "job": job, "runs": items(&runs), "tasks": tasks }));
        return Ok(());
    }
    let servers: Vec<String> = items(&job["vps"]).iter().map(|vps| word(&vps["name"])).collect();
    print_facts(&[
        ("job", word(&job["name"])),
        ("to", target(&job)),
        ("every", cycle(&job)),
        ("next run", next(&job)),
        (
            "keeps",
            job["keep"]
                .as_u64()
                .map(|_| format!("{} recovery points", number(&job["keep"])))
                .unwrap_or_default(),
        ),
        ("limit", job["limit_mbps"].as_u64().map(|limit| format!("{limit} Mbps")).unwrap_or_default()),
        ("servers", if servers.is_empty() { "none".to_owned() } else { servers.join(", ") }),
        ("warning", warnings(&job)),
    ]);
    println!("");
    RUNS.print(items(&runs).chunks(RUNS_SHOWN).next().unwrap_or_default(), Format::Text);
    if let Some(chosen) = chosen {
        println!("");
        print_run(&chosen);
    }
    Ok(())
}

fn print_run(answer: &Value) {
    let run = &answer["run"];
    println!(
        "run {}: {}, {} in {}",
        short(&run["id"]),
        state(run),
        bytes(&run["bytes"]),
        took(&run["duration_ms"])
    );
    COPIES.print(items(&answer["tasks"]), Format::Text);
    for task in items(&answer["tasks"]) {
        let notes = [&task["problem"]["detail"], &task["waits_for"], &task["fallback_reason"]].map(word);
        let check = match text(&task["check"]["state"]) {
            "passed" => "its copy passed the check".to_owned(),
            "failed" => format!("its copy failed the check: {}", word(&task["check"]["problem"]["detail"])),
            _ => String::new(),
        };
        notes
            .iter()
            .chain([&check])
            .filter(|note| !note.is_empty())
            .for_each(|note| println!("{}: {note}", word(&task["vps"]["name"])));
    }
    if !run["rate"]["warning"].is_null() {
        println!("{} {}", word(&run["rate"]["warning"]), word(&run["rate"]["cause"]));
    }
}

fn state(run: &Value) -> String {
    word(&run["state"]).replace('_', " ")
}

fn target(job: &Value) -> String {
    let host = word(&job["to"]["name"]);
    if job["dataset"].is_null() { host } else { format!("{} on {host}", word(&job["dataset"])) }
}

fn cycle(job: &Value) -> String {
    let at = job["at"].as_str().map(|at| format!(" from {at} {}", word(&job["time_zone"])));
    span(job["every_minutes"].as_u64().unwrap_or(0) * 60).replace("1 d", "24 h") + &at.unwrap_or_default()
}

fn next(job: &Value) -> String {
    if job["enabled"] == true { time(&job["next_run_at"]) } else { "paused".to_owned() }
}

fn warnings(job: &Value) -> String {
    let all = [
        ("without_servers", "it has no server to copy"),
        ("slow_link", "the link is under 25 Mbps"),
        ("cycle_too_short", "the cycle is shorter than a run"),
    ];
    all.into_iter().filter(|(key, _)| job[key] == true).map(|(_, words)| words).collect::<Vec<_>>().join(", ")
}
