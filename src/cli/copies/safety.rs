//! A server's safety: the options of `server add` and `server set`, its rows in `server show`, and
//! `server copy` and `server backup`.

use api_types::compute::{
    Fence, RunsStarted, Server, ServerOptions, ServerSurvival, SurvivalFate, format_seconds,
};
use clap::Args;

use super::schedule;
use crate::Failure;
use crate::client::ChangeRequest;
use crate::compute::{parse_word, short_id, text_or_empty};
use crate::print::escape_for_terminal;
use crate::requests::send_empty;
use crate::servers::server::ServerWaitArguments;

/// The ids of the options in [`Safety`].
pub(crate) const OPTIONS: [&str; 5] = [
    "copy_every",
    "failover",
    "backup",
    "apart_from",
    "together_with",
];

#[derive(Args)]
#[group(skip)]
pub(crate) struct Safety {
    /// The server's replication interval: a time such as 5m, `off`, or `default` for that of
    /// `palisade readiness defaults`
    #[arg(long, value_name = "TIME")]
    copy_every: Option<String>,
    /// How the server is taken over when its host is down
    #[arg(long, value_name = "MODE", value_parser = ["automatic", "manual", "default"])]
    failover: Option<String>,
    /// The dataset in which the server is backed up every day, `off`, or `default`
    #[arg(long, value_name = "DATASET")]
    backup: Option<String>,
    /// Anti-affinity: all servers that should not share its host, separated by commas; or none
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    apart_from: Option<Vec<String>>,
    /// Affinity: all servers that should share its host, separated by commas; or none
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    together_with: Option<Vec<String>>,
}

impl Safety {
    pub(crate) fn add_to(&self, options: ServerOptions) -> ServerOptions {
        let names = |option: &Option<Vec<String>>| {
            let trimmed = option.as_ref()?.iter().map(|name| name.trim());
            Some(
                trimmed
                    .filter(|name| !["", "none"].contains(name))
                    .map(str::to_owned)
                    .collect(),
            )
        };
        ServerOptions {
            copy_every: self.copy_every.clone(),
            failover: parse_word(&self.failover),
            backup: self.backup.clone(),
            apart_from: names(&self.apart_from),
            together_with: names(&self.together_with),
            ..options
        }
    }

    pub(crate) const fn names_other_servers(&self) -> bool {
        self.apart_from.is_some() || self.together_with.is_some()
    }
}

/// Runs the jobs of one kind for a server. The `request` names the kind.
pub(crate) fn run_jobs_now(
    target: &ServerWaitArguments,
    request: &ChangeRequest,
) -> Result<(), Failure> {
    let host = &target.server.host;
    let started: RunsStarted = send_empty(host, request)?;
    let results = started.runs.iter().map(|run| {
        if target.wait.no_wait {
            println!(
                "started run {} of {}",
                short_id(&run.run),
                escape_for_terminal(&run.job)
            );
            return Ok(());
        }
        schedule::await_run(host, &run.job, &run.run)
    });
    Vec::from_iter(results).into_iter().collect()
}

/// Describes what happens to a server if its host fails, as the second half of a sentence.
fn outcome_text(survival: &ServerSurvival) -> String {
    let to = text_or_empty(survival.to.as_ref().map(|to| &to.name));
    let reason = text_or_empty(survival.reason.as_ref());
    let age = format_seconds(survival.loss_seconds.unwrap_or_default());
    let is_shared = survival.loss_seconds == Some(0);
    match survival.fate {
        SurvivalFate::FailsOver if is_shared => {
            format!("it fails over to {to}, and loses no write")
        }
        SurvivalFate::NeedsPerson if is_shared => {
            format!("a person can start it on {to}, with every write ({reason})")
        }
        SurvivalFate::SwitchedOff if is_shared => format!("{to} has its pool"),
        SurvivalFate::FailsOver => format!("it fails over to {to}, and loses the last {age}"),
        SurvivalFate::NeedsPerson => {
            format!("a person can start it on {to}, without the last {age} ({reason})")
        }
        SurvivalFate::SwitchedOff => format!("{to} has a recovery point that is {age} old"),
        SurvivalFate::NoCopy => "no other host can start it".to_owned(),
        SurvivalFate::Other(_) => String::new(),
    }
}

fn fence_text(server: &Server) -> String {
    match &server.fence {
        Some(Fence::Gateway) => {
            "gateway: it stays on the network while its host hears the gateway".to_owned()
        }
        Some(Fence::Majority) => format!(
            "majority: it leaves the network when its host loses the majority and its standbys, since {}",
            text_or_empty(server.fence_detail.as_ref())
        ),
        other => text_or_empty(other.as_ref()),
    }
}

/// The rows of `server show`.
pub(crate) fn rows(
    server: &Server,
    survival: Option<&ServerSurvival>,
) -> Vec<(&'static str, String)> {
    let safety = &server.safety;
    let settings = [
        ("replication every", safety.copy_every.as_str()),
        ("failover", safety.failover.as_str()),
        ("backup", &safety.backup),
    ];
    let settings = settings
        .into_iter()
        .filter(|(_, value)| !["", "default"].contains(value));
    let replication_interval = safety
        .copied_every_minutes
        .map(|minutes| format!("every {}", format_seconds(u64::from(minutes) * 60)));
    let standby_view = server.answers_standbys.map(|answers| {
        format!(
            "it {} on the phones' network",
            if answers { "answers" } else { "is silent" }
        )
    });
    vec![
        (
            "if its host dies",
            survival.map(outcome_text).unwrap_or_default(),
        ),
        ("fence", fence_text(server)),
        ("standbys find", standby_view.unwrap_or_default()),
        (
            "backup tested",
            server
                .safety
                .backup_proven_at
                .as_ref()
                .map(crate::compute::format_time)
                .unwrap_or_default(),
        ),
        (
            "own safety",
            escape_for_terminal(
                &Vec::from_iter(settings.map(|(name, value)| format!("{name} {value}"))).join(", "),
            ),
        ),
        (
            "apart from",
            escape_for_terminal(&safety.apart_from.join(", ")),
        ),
        (
            "together with",
            escape_for_terminal(&safety.together_with.join(", ")),
        ),
        ("replicated", replication_interval.unwrap_or_default()),
    ]
}
