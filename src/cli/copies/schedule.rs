//! The options, subcommands and output that replication jobs and backup jobs share.

use anyhow::anyhow;
use api_types::compute::format_seconds;
use api_types::compute::{
    CheckState, PatchSchedule, PostSchedule, Run, RunStarted, RunState, RunWithTasks, Schedule,
    ScheduleKind, SyncKind, Task, TaskState,
};
use clap::{Args, Subcommand};
use engine_protocol::format_bytes;
use serde::{Deserialize, Serialize};

use crate::compute::{
    List, NameArguments, format_millis, format_optional_bytes, format_time, get_items,
    print_name_value_rows, problem_text, short_id, submit, submit_empty, text_or_empty,
    underscores_to_spaces,
};
use crate::failover::leases as failover;
use crate::failover::leases::Failover;
use crate::print::{counted, escape_for_terminal};
use crate::protection::address::seconds;
use crate::requests::{Received, get, send_empty};
use crate::table::Table;
use crate::tasks;
use crate::tasks::{Wait, poll};
use crate::{Failure, Format, Host, output};

/// The maximum number of runs that `show` lists.
const MAX_RUNS_SHOWN: usize = 10;

const BACKUP_JOB_TABLE: Table<Schedule, 7> = Table {
    headings: [
        "JOB", "TO", "EVERY", "SERVERS", "NEXT RUN", "LAST RUN", "WARNING",
    ],
    row: |job| {
        let last = job
            .last_run
            .as_ref()
            .map(|run| underscores_to_spaces(&run.state))
            .unwrap_or_default();
        [
            escape_for_terminal(&job.name),
            format_target(job),
            format_interval(job),
            job.servers.len().to_string(),
            format_next_run(job),
            last,
            format_warnings(job),
        ]
    },
    empty: "no jobs",
};

const REPLICATION_JOB_TABLE: Table<Schedule, 8> = Table {
    headings: [
        "JOB", "TO", "EVERY", "SERVERS", "NEXT RUN", "LAST RUN", "FAILOVER", "WARNING",
    ],
    row: |job| {
        let [name, to, every, servers, next, last, warning] = (BACKUP_JOB_TABLE.row)(job);
        [
            name,
            to,
            every,
            servers,
            next,
            last,
            text_or_empty(job.failover.as_ref()),
            warning,
        ]
    },
    empty: BACKUP_JOB_TABLE.empty,
};

const RUN_TABLE: Table<Run, 7> = Table {
    headings: ["RUN", "STARTED", "STATE", "TOOK", "DATA", "RATE", "NOTE"],
    row: |run| {
        let missed = (run.missed > 0).then(|| format!("{} slots were missed", run.missed));
        [
            short_id(&run.id),
            format_time(&run.started_at),
            underscores_to_spaces(&run.state),
            format_millis(run.duration_ms),
            format_bytes(run.bytes),
            tasks::format_rate(run.rate.as_ref()),
            run.skipped_because
                .as_ref()
                .map(underscores_to_spaces)
                .or(missed)
                .unwrap_or_default(),
        ]
    },
    empty: "no runs yet",
};

const COPY_TASK_TABLE: Table<Task, 9> = Table {
    headings: [
        "SERVER", "SYNC", "STATE", "ADDRESS", "MEMORY", "TEMPLATE", "DATA", "RATE", "TOOK",
    ],
    row: |task| {
        let sync = match task.sync {
            Some(SyncKind::Incremental) => "INCR",
            Some(SyncKind::Full) => "FULL",
            Some(SyncKind::Other(_)) | None => "",
        };
        [
            tasks::server_name(task),
            sync.to_owned(),
            underscores_to_spaces(&task.state),
            crate::compute::display::format_addresses(task.addresses.iter()),
            format_optional_bytes(task.memory_bytes),
            text_or_empty(task.template.as_ref()),
            format_optional_bytes(
                task.done_bytes
                    .or(task.rate.as_ref().map(|rate| rate.bytes)),
            ),
            tasks::format_rate(task.rate.as_ref()),
            format_millis(task.duration_ms),
        ]
    },
    empty: "no server had to be sent",
};

/// When a job runs, and what it copies.
#[derive(Args)]
pub struct Options {
    /// The time of the job's first run, such as 23:15; for intervals of 2h and more [default: from
    /// now]
    #[arg(long, value_name = "HH:MM")]
    at: Option<String>,
    /// The time zone of --at [default: the time zone of the notification settings]
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// The job's servers [default: all, including future ones]
    #[arg(id = "vps", long = "servers", value_name = "NAME", num_args = 1.., value_delimiter = ',', conflicts_with = "partition")]
    servers: Option<Vec<String>>,
    /// Include all servers of this customer
    #[arg(id = "partition", long = "customer", value_name = "NAME")]
    customer: Option<String>,
    /// Limit the transfer rate, in Mbps; 0 means no limit
    #[arg(long, value_name = "MBPS")]
    limit_mbps: Option<u32>,
}

impl Options {
    pub(crate) fn to_request(&self, every: Option<u16>) -> PostSchedule {
        PostSchedule {
            every_minutes: every,
            at: self.at.clone(),
            time_zone: self.time_zone.clone(),
            servers: self.servers.clone(),
            customer: self.customer.clone(),
            limit_mbps: self.limit_mbps,
            ..PostSchedule::default()
        }
    }
}

/// Parses a job's interval, such as `4h`, into minutes.
pub(super) fn parse_interval_minutes(text: &str) -> Result<u16, String> {
    let minutes = Some(seconds(text)?)
        .filter(|seconds| seconds % 60 == 0)
        .and_then(|seconds| (seconds / 60).try_into().ok());
    minutes.ok_or_else(|| "not a valid interval, such as 1h, 4h or 24h".to_owned())
}

#[derive(Subcommand)]
pub enum Command {
    /// List the jobs, with their next and last runs
    List(List),
    /// Show a job, its runs, and what the newest run did for each server
    Show {
        #[command(flatten)]
        job: NameArguments,
        /// Show this run in place of the newest
        #[arg(long, value_name = "ID")]
        run: Option<String>,
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
    },
    /// Run a job now
    Run {
        #[command(flatten)]
        job: NameArguments,
        #[command(flatten)]
        wait: Wait,
    },
    /// Change a job's settings. They apply from its next run
    Set {
        #[command(flatten)]
        job: NameArguments,
        /// The interval between runs, such as 4h
        #[arg(long, value_name = "TIME", value_parser = parse_interval_minutes)]
        every: Option<u16>,
        /// The new target host of a replication job, or `auto`. A full transfer to it starts at
        /// once, and the former target keeps a server's replica until the new one has a recovery
        /// point
        #[arg(long, value_name = "HOST")]
        to: Option<String>,
        /// Another dataset, for a backup job
        #[arg(long, value_name = "NAME", conflicts_with = "to")]
        dataset: Option<String>,
        /// Recovery points to keep, for a replication job
        #[arg(long, value_name = "N")]
        keep: Option<u16>,
        #[command(flatten)]
        failover: Failover,
        #[command(flatten)]
        options: Options,
    },
    /// Pause a job's schedule. A run in progress continues
    Pause(NameArguments),
    /// Resume the schedule of a paused job
    Resume(NameArguments),
    /// Remove a job and its recovery points. Backups stay in their dataset
    Remove(NameArguments),
}

/// Runs a subcommand for jobs of one `kind`.
pub(crate) fn run(command: &Command, kind: &ScheduleKind) -> Result<(), Failure> {
    let change = |job: &NameArguments, form| {
        check_kind(job, kind)?;
        submit(
            &job.host,
            &api_change!(CHANGE_SCHEDULE, job.name),
            &PatchSchedule(form),
        )?;
        print_next_run(job, "changed")
    };
    match command {
        Command::List(List { format, host }) => {
            let mut jobs: Vec<Received<Schedule>> = get_items(host, &api_path!(LIST_SCHEDULES))?;
            jobs.retain(|job| job.kind == *kind);
            match *kind == ScheduleKind::Replication {
                true => REPLICATION_JOB_TABLE.print(&jobs, *format),
                false => BACKUP_JOB_TABLE.print(&jobs, *format),
            }
            if *format == Format::Text {
                for job in jobs.iter() {
                    print_overlapping_jobs(job);
                }
            }
            Ok(())
        }
        Command::Show { job, run, format } => {
            check_kind(job, kind)?;
            show_job(&job.host, &job.name, run.as_deref(), *format)
        }
        Command::Run { job, wait } => {
            check_kind(job, kind)?;
            run_now(job, *wait)
        }
        Command::Set {
            job,
            every,
            to,
            dataset,
            keep,
            failover,
            options,
        } => {
            let to = to.clone();
            let dataset = dataset.clone();
            change(
                job,
                failover.add_to(PostSchedule {
                    keep: *keep,
                    to,
                    dataset,
                    ..options.to_request(*every)
                }),
            )
        }
        Command::Pause(job) => change(
            job,
            PostSchedule {
                enabled: Some(false),
                ..PostSchedule::default()
            },
        ),
        Command::Resume(job) => change(
            job,
            PostSchedule {
                enabled: Some(true),
                ..PostSchedule::default()
            },
        ),
        Command::Remove(job) => {
            check_kind(job, kind)?;
            submit_empty(&job.host, &api_change!(REMOVE_SCHEDULE, job.name))?;
            println!("removed the job {}", job.name);
            Ok(())
        }
    }
}

/// Fails if the named job is not of this `kind` (replication or backup).
fn check_kind(
    NameArguments { name, host }: &NameArguments,
    kind: &ScheduleKind,
) -> Result<(), Failure> {
    match get::<Schedule>(host, &api_path!(SHOW_SCHEDULE, name))?.kind {
        found if found == *kind => Ok(()),
        ScheduleKind::Backup => Err(Failure::Refused(format!(
            "{name} is a backup job; use `palisade backup job`"
        ))),
        ScheduleKind::Replication | ScheduleKind::Other(_) => Err(Failure::Refused(format!(
            "{name} is a replication job; use `palisade replication`"
        ))),
    }
}

pub(super) fn print_next_run(
    NameArguments { name, host }: &NameArguments,
    past_verb: &str,
) -> Result<(), Failure> {
    let job: Schedule = get(host, &api_path!(SHOW_SCHEDULE, name))?;
    output::set_result_member("job", &job);
    println!(
        "{past_verb} the job {name}: every {} to {}; next run: {}",
        format_interval(&job),
        format_target(&job),
        format_next_run(&job)
    );
    if let Some(description) = &failover::describe(&job) {
        println!("failover: {description}");
    }
    print_overlapping_jobs(&job);
    Ok(())
}

fn print_overlapping_jobs(job: &Schedule) {
    if let Some(slot) = job
        .next_24_hours
        .iter()
        .find(|slot| !slot.overlaps.is_empty())
    {
        println!(
            "{} overlaps {} at {}",
            escape_for_terminal(&job.name),
            slot.overlaps.join(","),
            format_time(&slot.at)
        );
    }
}

fn run_now(NameArguments { name, host }: &NameArguments, wait: Wait) -> Result<(), Failure> {
    let started: RunStarted = send_empty(host, &api_change!(RUN_SCHEDULE, name))?;
    let id = started.run.as_deref().unwrap_or("-");
    if wait.no_wait {
        println!("started run {} of {name}", short_id(id));
        return Ok(());
    }
    await_run(host, name, id)
}

/// Waits for the end of a run of the named job, and prints it.
pub(super) fn await_run(host: &Host, name: &str, id: &str) -> Result<(), Failure> {
    let status_while_waiting = |RunWithTasks { run, tasks }: &RunWithTasks| {
        if run.state != RunState::Running {
            return (run.checking > 0).then(|| "checking the backups".to_owned().into());
        }
        let line = tasks
            .iter()
            .find(|task| task.state == TaskState::Running)
            .or(tasks.last())
            .map(|task| {
                let warning =
                    text_or_empty(task.rate.as_ref().and_then(|rate| rate.warning.as_ref()));
                let status = tasks::Status::for_task(&tasks::server_name(task), task);
                tasks::Status {
                    line: format!("{} {warning}", status.line),
                    ..status
                }
            });
        Some(line.unwrap_or_default())
    };
    let ended = poll(host, &api_path!(SHOW_RUN, name, id), status_while_waiting)?;
    output::set_result_member("ended_run", &ended.run);
    output::set_result_member("tasks", &ended.tasks);
    print_run(&ended.run, &ended.tasks);
    for server in get::<Schedule>(host, &api_path!(SHOW_SCHEDULE, name))?.at_site {
        println!(
            "{} is left out: a site runs it, so its data here is outdated",
            escape_for_terminal(&server)
        );
    }
    if ended.run.state == RunState::Completed {
        return Ok(());
    }
    Err(anyhow!(
        "the run of {name} ended as {}",
        underscores_to_spaces(&ended.run.state)
    )
    .into())
}

/// A `RunWithTasks` whose tasks are printed as JSON.
#[derive(Deserialize)]
struct ChosenRun {
    run: Run,
    tasks: Vec<Received<Task>>,
}

/// The JSON result of `show`.
#[derive(Serialize)]
struct ShownJob<'a> {
    job: &'a Received<Schedule>,
    runs: &'a [Received<Run>],
    tasks: &'a [Received<Task>],
}

fn show_job(host: &Host, name: &str, run: Option<&str>, format: Format) -> Result<(), Failure> {
    let job: Received<Schedule> = get(host, &api_path!(SHOW_SCHEDULE, name))?;
    let runs: Vec<Received<Run>> = get_items(host, &api_path!(LIST_RUNS, name))?;
    let newest = runs
        .iter()
        .find(|run| run.state != RunState::Skipped)
        .map(|run| run.id.as_str());
    let fetch = |run: &str| get::<ChosenRun>(host, &api_path!(SHOW_RUN, name, run));
    let chosen = run.or(newest).map(fetch).transpose()?;
    if format == Format::Json {
        let tasks = chosen.map(|chosen| chosen.tasks).unwrap_or_default();
        output::print_indented(&ShownJob {
            job: &job,
            runs: &runs,
            tasks: &tasks,
        });
        return Ok(());
    }
    let servers: Vec<String> = job
        .servers
        .iter()
        .map(|server| escape_for_terminal(&server.name))
        .collect();
    print_name_value_rows(&[
        ("job", escape_for_terminal(&job.name)),
        ("to", format_target(&job)),
        ("every", format_interval(&job)),
        (
            "follows",
            if job.follows_defaults {
                "the defaults".to_owned()
            } else {
                String::new()
            },
        ),
        ("next run", format_next_run(&job)),
        (
            "keeps",
            job.keep
                .map(|keep| format!("{keep} recovery points"))
                .unwrap_or_default(),
        ),
        ("failover", failover::describe(&job).unwrap_or_default()),
        (
            "limit",
            job.limit_mbps
                .map(|limit| format!("{limit} Mbps"))
                .unwrap_or_default(),
        ),
        (
            "servers",
            if servers.is_empty() {
                "none".to_owned()
            } else {
                servers.join(", ")
            },
        ),
        ("warning", format_warnings(&job)),
    ]);
    println!("");
    RUN_TABLE.print(
        runs.chunks(MAX_RUNS_SHOWN).next().unwrap_or_default(),
        format,
    );
    if let Some(ChosenRun { run, tasks }) = chosen {
        println!("");
        print_run(
            &run,
            &Vec::from_iter(tasks.into_iter().map(|task| task.typed)),
        );
    }
    Ok(())
}

fn print_run(run: &Run, tasks: &[Task]) {
    let id = short_id(&run.id);
    let state = underscores_to_spaces(&run.state);
    println!(
        "run {id}: {state}, {} in {}",
        format_bytes(run.bytes),
        format_millis(run.duration_ms)
    );
    let unlisted_count = run.completed.saturating_sub(
        tasks
            .iter()
            .filter(|task| task.state == TaskState::Completed)
            .count(),
    );
    if unlisted_count > 0 {
        println!(
            "{} sent without a listed task",
            counted(unlisted_count as u64, "server was", "servers were")
        );
    }
    if unlisted_count == 0 || !tasks.is_empty() {
        COPY_TASK_TABLE.print_text(tasks);
    }
    for task in tasks {
        let check = task.check.as_ref().map(|check| match check.state {
            CheckState::Passed => "its restore test passed".to_owned(),
            CheckState::Failed => {
                format!(
                    "its restore test failed: {}",
                    problem_text(check.problem.as_ref())
                )
            }
            CheckState::Running | CheckState::Other(_) => String::new(),
        });
        let notes = [
            problem_text(task.problem.as_ref()),
            text_or_empty(task.waits_for.as_ref()),
            text_or_empty(task.fallback_reason.as_ref()),
            check.unwrap_or_default(),
        ];
        for note in notes.iter().filter(|note| !note.is_empty()) {
            println!("{}: {note}", tasks::server_name(task));
        }
    }
    if let Some(rate) = run.rate.as_ref().filter(|rate| rate.warning.is_some()) {
        println!(
            "{} {}",
            text_or_empty(rate.warning.as_ref()),
            text_or_empty(rate.cause.as_ref())
        );
    }
}

fn format_target(job: &Schedule) -> String {
    let host = text_or_empty(job.to.as_ref().map(|to| &to.name));
    match (&job.dataset, &job.to_site) {
        (None, None) if job.to_auto => "auto".to_owned(),
        (None, None) => host,
        (None, Some(site)) => format!("site {}", escape_for_terminal(site)),
        (Some(dataset), _) => format!("{} on {host}", escape_for_terminal(dataset)),
    }
}

fn format_interval(job: &Schedule) -> String {
    let at = job
        .at
        .as_ref()
        .map(|at| format!(" from {at} {}", escape_for_terminal(&job.time_zone)));
    format_seconds(u64::from(job.every_minutes) * 60).replace("1 d", "24 h")
        + &at.unwrap_or_default()
}

fn format_next_run(job: &Schedule) -> String {
    match &job.next_run_at {
        _ if !job.enabled => "paused".to_owned(),
        Some(at) => format_time(at),
        None => "never".to_owned(),
    }
}

fn format_warnings(job: &Schedule) -> String {
    let warnings = [
        (
            job.without_servers && job.at_site.is_empty() && !job.follows_defaults,
            "it has no servers",
        ),
        (
            !job.at_site.is_empty(),
            "it leaves out the servers that a site runs",
        ),
        (job.slow_link, "the link is under 25 Mbps"),
        (job.cycle_too_short, "the interval is shorter than a run"),
    ];
    warnings
        .into_iter()
        .filter_map(|(applies, text)| applies.then_some(text))
        .collect::<Vec<_>>()
        .join(", ")
}
