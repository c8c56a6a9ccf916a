//! `palisade server update` and `server updates`. The cluster runs the updates; these commands only
//! start and follow them.

use std::collections::BTreeSet;

use anyhow::anyhow;
use api_types::List;
use api_types::compute::{
    Batch, BatchAction, BatchRow, BatchRowState, PostServerBatch, ServerName, TaskState,
    UpdateOutput,
};
use clap::{ArgGroup, Args};
use projections::tasks::{MAX_AT_ONCE, MAX_TIMEOUT_SECONDS};

use super::idle::parse_deadline;
use super::{Status, poll};
use crate::client::parse_non_empty;
use crate::compute::{
    appended_parameters, format_time, get_items, problem_text, short_id, submit_empty,
    text_or_empty, underscores_to_spaces,
};
use crate::print::{counted, escape_for_terminal};
use crate::progress::clear_status_line;
use crate::requests::{get, send};
use crate::table::Table;
use crate::{Failure, Format, Host, Received, output};

/// The number of rows per request, which is the API's maximum.
const ROWS_PER_PAGE: usize = 200;
/// How many of the last lines of output are shown for a server whose update has failed.
const FAILURE_LINES: usize = 10;

const TABLE: Table<Batch, 7> = Table {
    headings: [
        "BATCH", "PROGRAM", "STATE", "STARTED", "BY", "UPDATED", "FAILED",
    ],
    row: |batch| {
        [
            short_id(&batch.id),
            text_or_empty(batch.program.as_ref()),
            escape_for_terminal(batch.state.as_str()),
            format_time(&batch.started_at),
            escape_for_terminal(&batch.by),
            format!("{} of {}", batch.done, batch.total),
            batch.failed.to_string(),
        ]
    },
    empty: "no updates; `palisade server update NAME --packages` begins one",
};

#[derive(Args)]
#[command(group(ArgGroup::new("servers").required(true).args(["name", "all", "partition"])))]
#[command(group(ArgGroup::new("work").required(true).args(["packages", "command"])))]
pub struct Arguments {
    /// The servers to update. The first one is updated alone
    #[arg(id = "name", value_name = "NAME", value_parser = parse_non_empty)]
    names: Vec<String>,
    /// Update all servers that are switched on
    #[arg(long)]
    all: bool,
    /// Update this customer's servers that are switched on
    #[arg(id = "partition", long = "customer", value_name = "NAME", value_parser = parse_non_empty)]
    customer: Option<String>,
    /// With --all or --customer: only those with this text in the name and version of their PBX
    #[arg(long, value_name = "TEXT", conflicts_with = "name")]
    pbx: Option<String>,
    /// Upgrade the packages with apt, in place of a command. Edited settings files are kept
    #[arg(long)]
    packages: bool,
    /// How many servers are updated at once after the first, up to 16 [default: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=i64::from(MAX_AT_ONCE)))]
    at_once: Option<u16>,
    /// Skip a server that still has calls after this time, up to 24h [default: 30m]
    #[arg(long, value_name = "TIME", value_parser = parse_deadline, allow_hyphen_values = true)]
    deadline: Option<u32>,
    /// End the command after this time, up to 6h [default: 30m]
    #[arg(long, value_name = "TIME", value_parser = parse_timeout, allow_hyphen_values = true)]
    timeout: Option<u32>,
    /// Do not wait for the result; `palisade server updates` shows the progress
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    host: Host,
    /// The program and its arguments. It runs as root, without input
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

#[derive(Args)]
pub struct Show {
    /// The id of the batch to follow, or its first digits
    #[arg(value_name = "BATCH", value_parser = parse_non_empty)]
    id: Option<String>,
    /// Print the end of the command's output in this server
    #[arg(long, value_name = "NAME", requires = "id", value_parser = parse_non_empty)]
    output: Option<String>,
    /// Skip the servers that still wait
    #[arg(long, requires = "id", conflicts_with = "output")]
    cancel: bool,
    #[command(flatten)]
    list: crate::compute::List,
}

fn parse_timeout(text: &str) -> Result<u32, String> {
    let allowed = u32::try_from(crate::protection::address::seconds(text)?)
        .ok()
        .filter(|seconds| *seconds <= MAX_TIMEOUT_SECONDS);
    allowed.ok_or_else(|| "it is more than six hours; use a time up to 6h, such as 30m".to_owned())
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let Arguments {
        names,
        at_once,
        deadline,
        timeout,
        no_wait,
        host,
        command,
        ..
    } = arguments;
    let form = PostServerBatch {
        action: BatchAction::Update,
        servers: if names.is_empty() {
            switched_on_server_ids(arguments)?
        } else {
            names.clone()
        },
        deadline_seconds: *deadline,
        command: command.clone(),
        packages: arguments.packages,
        at_once: *at_once,
        timeout_seconds: *timeout,
        ..PostServerBatch::default()
    };
    let batch: Batch = send(host, &api_change!(ORDER_BATCH), &form)?;
    let id = short_id(&batch.id);
    let servers = counted(batch.total as u64, "server", "servers");
    println!(
        "the cluster updates {servers}, also without this terminal; `palisade server updates {id}` follows it"
    );
    if *no_wait {
        Ok(())
    } else {
        follow_batch(host, &batch.id)
    }
}

fn switched_on_server_ids(
    Arguments {
        customer,
        pbx,
        host,
        ..
    }: &Arguments,
) -> Result<Vec<String>, Failure> {
    let filter =
        appended_parameters(&[("partition", customer.as_deref()), ("pbx", pbx.as_deref())]);
    let ids = |query: &str| {
        let names: List<ServerName> = get(
            host,
            &format!("{}?{query}{filter}", api_path!(LIST_SERVER_NAMES)),
        )?;
        Ok::<_, Failure>(Vec::from_iter(names.items.into_iter().map(|name| name.id)))
    };
    let mut servers = ids("sort=name")?;
    let stopped = BTreeSet::from_iter(ids("only=stopped")?);
    servers.retain(|id| !stopped.contains(id));
    if servers.is_empty() {
        return Err(Failure::Refused(
            "no such server is switched on; see `palisade server list`".to_owned(),
        ));
    }
    if !stopped.is_empty() {
        println!(
            "left out, since switched off: {}",
            counted(stopped.len() as u64, "server", "servers")
        );
    }
    Ok(servers)
}

pub(crate) fn show(
    Show {
        id,
        output: name,
        cancel,
        list,
    }: &Show,
) -> Result<(), Failure> {
    let Some(id) = id else {
        let mut batches: Vec<Received<Batch>> = get_items(&list.host, &api_path!(LIST_BATCHES))?;
        batches.retain(|batch| batch.action == BatchAction::Update);
        TABLE.print(&batches, list.format);
        return Ok(());
    };
    if let Some(name) = name {
        let printed = fetch_output(&list.host, id, name)?;
        match list.format == Format::Text {
            true => {
                for line in &printed.lines {
                    println!("{}", escape_for_terminal(line));
                }
            }
            false => output::print_document(&printed),
        }
        return Ok(());
    }
    if *cancel {
        submit_empty(&list.host, &api_change!(CANCEL_BATCH, id))?;
        println!("no further server is updated; those at work finish");
        return Ok(());
    }
    follow_batch(&list.host, id)
}

fn fetch_output(host: &Host, batch: &str, server: &str) -> Result<UpdateOutput, Failure> {
    get(host, &api_path!(SHOW_UPDATE_OUTPUT, batch, server))
}

/// Prints each server as its update ends. Fails unless all are updated.
fn follow_batch(host: &Host, id: &str) -> Result<(), Failure> {
    let path = format!("{}?per={ROWS_PER_PAGE}", api_path!(SHOW_BATCH, id));
    let mut printed = BTreeSet::new();
    let rows_of = |batch: &Batch| {
        let later_pages = (2..=batch.total.div_ceil(ROWS_PER_PAGE))
            .filter_map(|page| get::<Batch>(host, &format!("{path}&page={page}")).ok());
        Vec::from_iter(
            batch
                .rows
                .iter()
                .cloned()
                .chain(later_pages.flat_map(|page| page.rows)),
        )
    };
    let batch = poll(host, &path, |batch: &Batch| {
        if printed.len() < batch.done + batch.failed {
            let has_ended =
                |row: &&BatchRow| matches!(row.state, BatchRowState::Done | BatchRowState::Failed);
            let rows = rows_of(batch);
            for row in rows
                .iter()
                .filter(has_ended)
                .filter(|row| printed.insert(row.server.id.clone()))
            {
                print_row_outcome(host, id, row);
            }
        }
        (batch.state == TaskState::Running).then(|| Status::from(format_progress(batch)))
    })?;
    output::merge_into_result(&Batch {
        rows: rows_of(&batch),
        ..batch.clone()
    });
    let tally = format!(
        "{} of {} updated",
        batch.done,
        counted(batch.total as u64, "server", "servers")
    );
    if batch.state == TaskState::Completed {
        println!("{tally}");
        return Ok(());
    }
    Err(anyhow!(
        "{tally}, {} failed, {} left as they were",
        batch.failed,
        batch.cancelled
    )
    .into())
}

fn format_progress(batch: &Batch) -> String {
    let running_steps = batch.rows.iter().filter_map(|row| {
        Some(format!(
            "; {}: {}",
            escape_for_terminal(&row.server.name),
            underscores_to_spaces(row.update.as_ref()?.step.as_ref()?)
        ))
    });
    format!(
        "{} of {} updated{}",
        batch.done,
        batch.total,
        String::from_iter(running_steps)
    )
}

fn print_row_outcome(host: &Host, batch: &str, row: &BatchRow) {
    clear_status_line();
    let name = escape_for_terminal(&row.server.name);
    if row.state == BatchRowState::Done {
        return println!("{name}: updated");
    }
    let refusal = row
        .refusal
        .as_ref()
        .map(|refusal| escape_for_terminal(&refusal.detail));
    eprintln!(
        "{name}: {}",
        refusal.unwrap_or_else(|| problem_text(row.problem.as_ref()))
    );
    let printed = row
        .update
        .as_ref()
        .filter(|update| update.has_output)
        .and_then(|_| fetch_output(host, batch, &row.server.id).ok());
    let lines = printed.map(|output| output.lines).unwrap_or_default();
    for line in lines.iter().skip(lines.len().saturating_sub(FAILURE_LINES)) {
        eprintln!("  | {}", escape_for_terminal(line));
    }
}
