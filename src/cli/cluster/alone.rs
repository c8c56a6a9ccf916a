//! `palisade host run-alone`: starts this host's servers while the cluster has no quorum. It talks
//! only to the engine service, so it also works while `palisade serve` does not.

#![expect(
    clippy::disallowed_methods,
    reason = "a shell: waits for a dead host to fall silent"
)]

use std::io::IsTerminal;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use engine_protocol::{AloneRequest, AloneResult, EngineRequest, EngineResponse, Exclusivity};
use engines::Client;
use log_format::event::ProblemCode;
use serde::Serialize;

use crate::host::DEFAULT_CONFIG_PATH;
use crate::{Failure, output};

/// How long to wait for the loss of quorum to show. A host that has just died counts as answering
/// for less than this time.
const QUORUM_WAIT_SECONDS: u32 = 10;
const RISK: &str = "If another host runs one of these servers, it is then on the network twice, until the hosts \
    hear each other again. The data of one of the two is left behind.";

#[derive(Args)]
pub struct Arguments {
    /// Also start other hosts' servers that have a recovery point here
    #[arg(long)]
    all: bool,
    /// Do not ask
    #[arg(long)]
    yes: bool,
    /// Configuration file of a host that runs on this machine
    #[arg(long, value_name = "FILE", default_value = DEFAULT_CONFIG_PATH)]
    config: PathBuf,
}

/// One server of the result as JSON.
#[derive(Serialize)]
struct Started<'a> {
    name: &'a str,
    from_recovery_point: bool,
    running: bool,
    problem: Option<&'a str>,
}

pub(super) fn run(Arguments { all, yes, config }: &Arguments) -> Result<(), Failure> {
    let client = Client::at(config::engines_folder(config)?);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(anyhow::Error::from)?;
    let request_start = |is_dry_run| {
        let request = EngineRequest::Alone(AloneRequest::Run {
            with_copies: *all,
            is_trial: is_dry_run,
        });
        match runtime.block_on(client.execute(request)) {
            Ok(EngineResponse::Alone(mut results)) => {
                results.sort_by(|one, other| one.name.cmp(&other.name));
                Ok(results)
            }
            Ok(_) => Err(anyhow!(
                "the engine service gave another answer than was asked for"
            )),
            Err(problem) => Err(anyhow!("{}", problem.detail)),
        }
    };
    let mut planned = request_start(true)?;
    for _ in 0..QUORUM_WAIT_SECONDS {
        if planned.iter().all(|result| {
            result
                .problem
                .as_ref()
                .is_none_or(|problem| problem.code != ProblemCode::Fenced)
        }) {
            break;
        }
        std::thread::sleep(Duration::from_secs(1));
        planned = request_start(true)?;
    }
    let names = Vec::from_iter(
        planned
            .iter()
            .filter(|result| result.problem.is_none())
            .map(describe),
    );
    if !names.is_empty() {
        eprintln!(
            "This starts {}, or plugs them in, without a majority. {RISK}",
            names.join(", ")
        );
        if !yes {
            ask_for_confirmation()?;
        }
    }
    let results = if names.is_empty() {
        planned
    } else {
        request_start(false)?
    };
    output::set_result_member("servers", &Vec::from_iter(results.iter().map(as_json)));
    for result in &results {
        match &result.problem {
            None => println!("{} runs here", describe(result)),
            Some(problem) => println!("{} was not started: {}", result.name, problem.detail),
        }
    }
    match results
        .iter()
        .filter(|result| result.problem.is_some())
        .count()
    {
        0 if results.is_empty() && *all => {
            println!("this host has no server that should run, and no recovery point")
        }
        0 if results.is_empty() => {
            println!("this host has no server that should run; --all starts those of other hosts")
        }
        0 => {}
        failed => {
            return Err(anyhow!("{failed} of {} servers were not started", results.len()).into());
        }
    }
    Ok(())
}

const fn is_from_recovery_point(result: &AloneResult) -> bool {
    matches!(result.exclusivity, Exclusivity::Standby(..))
}

fn describe(result: &AloneResult) -> String {
    format!(
        "{}{}",
        result.name,
        if is_from_recovery_point(result) {
            " (from its recovery point)"
        } else {
            ""
        }
    )
}

fn as_json(result: &AloneResult) -> Started<'_> {
    let problem = result
        .problem
        .as_ref()
        .map(|problem| problem.detail.as_str());
    Started {
        name: &result.name,
        from_recovery_point: is_from_recovery_point(result),
        running: problem.is_none(),
        problem,
    }
}

/// Asks the user for confirmation. Without a terminal the answer is no.
fn ask_for_confirmation() -> Result<(), Failure> {
    if !std::io::stdin().is_terminal() {
        return Err(Failure::Refused(
            "nothing was started; add --yes if the other hosts are off".to_owned(),
        ));
    }
    eprint!("Are the other hosts off? [y/N] ");
    let mut answer = String::new();
    std::io::stdin()
        .read_line(&mut answer)
        .map_err(anyhow::Error::from)?;
    let is_yes = matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes");
    is_yes
        .then_some(())
        .ok_or_else(|| Failure::Refused("nothing was started".to_owned()))
}
