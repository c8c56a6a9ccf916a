//! `palisade site drill`, `takeover` and `failback`: a task for each chosen server.

use anyhow::anyhow;
use api_types::access::ProblemCode;
use api_types::compute::{
    PostSiteServers, PostSiteTakeover, SiteTasksStarted, SkippedServer, TakeoverChange, Task,
    TaskStep,
};
use clap::{Args, Subcommand};
use serde::Serialize;

use super::SiteArguments;
use crate::Failure;
use crate::client::{ChangeRequest, parse_non_empty};
use crate::compute::{display, short_id};
use crate::failover::switch;
use crate::print::{counted, escape_for_terminal};
use crate::requests::send;
use crate::tasks::{Wait, server_name, wait_until_task_ends};

#[derive(Subcommand)]
pub enum Command {
    /// At the site: run restore tests on a source's newest recovery points
    ///
    /// `palisade site drill main --all` shows whether a takeover would work. The source notices
    /// nothing.
    Drill(Chosen),
    /// At the site: run the servers of a source from their recovery points, without the source
    ///
    /// `palisade site takeover main --all --i-know-the-source-is-off` starts those that ran, with
    /// the source's blocks and allowlist. Writes since their last recovery point are left behind. A
    /// stopped, suspended or deleted server starts only when it is named.
    Takeover {
        #[command(flatten)]
        chosen: Chosen,
        /// Confirm that the source is off. If it is not, each server runs twice until the source
        /// reaches the site again
        #[arg(long)]
        i_know_the_source_is_off: bool,
        /// For one server, the recovery point of `palisade site points` [default: the newest]
        #[arg(long, value_name = "ID", conflicts_with = "all")]
        point: Option<String>,
    },
    /// At the source: fetch servers back from the site, with all that they have written there
    ///
    /// `palisade site failback offsite --all` copies only the changes. Each server is stopped only
    /// while its last changes are copied.
    Failback {
        #[command(flatten)]
        chosen: Chosen,
        /// The host that gets the servers [default: their own, or one with room if that is down]
        #[arg(long, value_name = "HOST")]
        to: Option<String>,
    },
}

#[derive(Args)]
pub struct Chosen {
    #[command(flatten)]
    site: SiteArguments,
    /// The virtual servers, by their names at the source
    #[arg(id = "vps", value_name = "SERVER", value_parser = parse_non_empty, required_unless_present = "all")]
    servers: Vec<String>,
    /// All servers
    #[arg(long, conflicts_with = "vps")]
    all: bool,
    #[command(flatten)]
    wait: Wait,
}

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Drill(chosen) => {
            let started = chosen.start_tasks(
                &api_change!(DRILL_SITE, chosen.site.name),
                &chosen.to_request(),
            )?;
            chosen.wait_for_tasks("drill", &started, |task| {
                switch::print_restore_test_result(task);
                Ok(())
            })
        }
        Command::Takeover {
            i_know_the_source_is_off: false,
            chosen,
            ..
        } => Err(Failure::Usage(format!(
            "if {} is still on, a takeover runs each server twice; make sure that it is off, and add --i-know-the-source-is-off",
            escape_for_terminal(&chosen.site.name)
        ))),
        Command::Takeover { chosen, point, .. } => take_over(chosen, point.as_deref()),
        Command::Failback { chosen, to } => {
            let started = chosen.start_tasks(
                &api_change!(FAIL_BACK_SITE, chosen.site.name),
                &PostSiteServers {
                    to: to.clone(),
                    ..chosen.to_request()
                },
            )?;
            chosen.wait_for_tasks("failback", &started, |task| {
                display::wait_and_print_location(&chosen.site.host, task)?;
                if let Some(label) = &task.label && task.steps.contains(&TaskStep::LastSnapshot)
                {
                    println!("the data that {} had here is the snapshot {}", server_name(task), escape_for_terminal(label));
                } else if !task.steps.contains(&TaskStep::Stop) {
                    println!(
                        "its former host keeps its data as left behind; if it is cut off, switch it off"
                    );
                }
                Ok(())
            })
        }
    }
}

fn take_over(chosen: &Chosen, point: Option<&str>) -> Result<(), Failure> {
    let PostSiteServers { servers, all, .. } = chosen.to_request();
    let form = PostSiteTakeover {
        servers,
        all,
        source_is_off: true,
        point: point.map(str::to_owned),
    };
    let started = chosen.start_tasks(&api_change!(TAKE_OVER_SITE, chosen.site.name), &form)?;
    let name = escape_for_terminal(&chosen.site.name);
    let mut has_started_any = false;
    if started.allowed > 0 {
        let entries = counted(started.allowed as u64, "entry", "entries");
        println!("the allowlist has got {entries} of {name} for 30 days");
    }
    if let Some(problem) = &started.allowlist_problem {
        println!(
            "attention: a part of the allowlist of {name} does not apply here: {}",
            escape_for_terminal(problem)
        );
    }
    let result = chosen.wait_for_tasks("takeover", &started, |task| {
        let server = display::wait_until_settled(
            &chosen.site.host,
            task.server.as_ref().map_or("-", |server| &server.id),
        )?;
        println!("{}", display::format_location(&server));
        for change in started
            .changes
            .iter()
            .filter(|change| change.server.id == server.id)
        {
            print_change(change);
        }
        crate::networks::forwards::print_lost(server.lost.as_ref());
        has_started_any = true;
        Ok(())
    });
    if has_started_any {
        println!("to go back with all new data, run `palisade site failback SITE --all` at {name}");
    }
    result
}

fn print_change(
    TakeoverChange {
        server,
        former_name,
        former_mac,
        former_addresses,
    }: &TakeoverChange,
) {
    let parts = [
        former_name.as_ref().map(|name| format!("the name {name}")),
        (!former_addresses.is_empty()).then(|| former_addresses.join(", ")),
        former_mac
            .as_ref()
            .map(|mac| format!("the MAC address {mac}")),
    ];
    let parts = Vec::from_iter(parts.into_iter().flatten()).join(" and ");
    println!(
        "at its source {} had {}",
        escape_for_terminal(&server.name),
        escape_for_terminal(&parts)
    );
}

impl Chosen {
    fn to_request(&self) -> PostSiteServers {
        PostSiteServers {
            servers: self.servers.clone(),
            all: self.all,
            to: None,
        }
    }

    fn start_tasks(
        &self,
        request: &ChangeRequest,
        form: &impl Serialize,
    ) -> Result<SiteTasksStarted, Failure> {
        send(&self.site.host, request, form)
    }

    /// Waits for each task, and calls `print` for those that complete. The tasks run concurrently.
    fn wait_for_tasks(
        &self,
        verb: &str,
        SiteTasksStarted { started, .. }: &SiteTasksStarted,
        mut print: impl FnMut(&Task) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        if started.tasks.is_empty() && started.skipped.is_empty() {
            let name = escape_for_terminal(&self.site.name);
            if verb != "failback" {
                return Err(Failure::Refused(format!(
                    "{name} has sent no recovery point yet"
                )));
            }
            println!("{name} runs no server of this cluster");
        }
        for server in &started.skipped {
            println!(
                "{} is left out: {}",
                escape_for_terminal(&server.name),
                escape_for_terminal(&server.detail)
            );
        }
        // A repeated takeover finds the servers that the first one has started.
        let refused = started.skipped.iter().filter(|server| {
            verb != "takeover"
                || ![ProblemCode::TakenOver.as_str(), SkippedServer::SWITCHED_OFF]
                    .contains(&server.code.as_str())
        });
        let mut failed = Vec::from_iter(refused.map(|server| escape_for_terminal(&server.name)));
        for task in &started.tasks {
            if self.wait.no_wait {
                println!("{}: started task {}", server_name(task), short_id(&task.id));
            } else if let Err(failure) =
                wait_until_task_ends(&self.site.host, &task.id).and_then(|task| print(&task))
            {
                if self.servers.len() == 1 {
                    return Err(failure);
                }
                println!("{}: {failure}", server_name(task));
                failed.push(server_name(task));
            }
        }
        if failed.is_empty() {
            Ok(())
        } else {
            Err(anyhow!("the {verb} has failed for {}", failed.join(", ")).into())
        }
    }
}
