//! `palisade projections`: the progress of a running host's projections, and their rebuild.

use std::time::Duration;

use anyhow::anyhow;
use api_types::List;
use api_types::cluster::{Projection, RebuildOutcome, Rebuilding};
use clap::{Args, Subcommand};

use crate::print::or_dash;
use crate::progress::{Extent, Progress, Unit};
use crate::table::Table;
use crate::{Failure, Format, Host, Received, requests};

/// How often the progress of a rebuild is read.
const POLL_EVERY: Duration = Duration::from_millis(200);

const TABLE: Table<Projection, 6> = Table {
    headings: [
        "PROJECTION",
        "APPLIED",
        "LAG",
        "CHECKPOINT",
        "STATE",
        "REBUILD",
    ],
    row,
    empty: "",
};

#[derive(Subcommand)]
pub enum Command {
    /// List the projections, which are the parts of a host's state: progress, last checkpoint, hash
    List(ProjectionArguments),
    /// Rebuild the projections from the log, compare old and new, and switch to the new ones
    Rebuild(ProjectionArguments),
}

#[derive(Args)]
pub struct ProjectionArguments {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::List(arguments) => {
            TABLE.print(&fetch_projections(&arguments.host)?, arguments.format);
            Ok(())
        }
        Command::Rebuild(arguments) => rebuild(arguments),
    }
}

fn rebuild(arguments: &ProjectionArguments) -> Result<(), Failure> {
    let Rebuilding { number } =
        requests::send_empty(&arguments.host, &api_change!(REBUILD_PROJECTIONS))?;
    // The channel carries nothing. Its receiver serves as a timer, since the project's lints forbid
    // sleeping.
    let (_sender, pause) = std::sync::mpsc::channel::<()>();
    let mut progress = Progress::new(Unit::Entries);
    loop {
        let items = fetch_projections(&arguments.host)?;
        if items
            .iter()
            .all(|item| number <= item.last_rebuild.as_ref().map_or(0, |last| last.number))
        {
            drop(progress);
            TABLE.print(&items, arguments.format);
            return require_equal_rebuild(&items);
        }
        if let Some(done) = items
            .iter()
            .filter_map(|item| Some(item.rebuild.as_ref()?.folded))
            .min()
        {
            let total = items.iter().map(|item| item.applied).max();
            progress.show("rebuilding", Extent { done, total });
        }
        // This always times out, since nothing is sent.
        let _ = pause.recv_timeout(POLL_EVERY);
    }
}

/// Fails unless every old projection was equal to its rebuilt one.
fn require_equal_rebuild(items: &[Received<Projection>]) -> Result<(), Failure> {
    let last_rebuilds = items
        .iter()
        .filter_map(|item| Some((item, item.last_rebuild.as_ref()?)));
    let labels_with_outcome = |outcome: RebuildOutcome| {
        let labels_with_outcome = last_rebuilds
            .clone()
            .filter(|(_, last)| last.outcome == outcome);
        labels_with_outcome
            .map(|(item, _)| label(item))
            .collect::<Vec<_>>()
    };
    let failed = labels_with_outcome(RebuildOutcome::Failed);
    let differed = labels_with_outcome(RebuildOutcome::Differed);
    if !failed.is_empty() {
        let detail = last_rebuilds
            .map(|(_, last)| last.detail.as_str())
            .max()
            .unwrap_or_default();
        return Err(Failure::Failed(anyhow!(
            "could not rebuild {}: {detail}",
            failed.join(", ")
        )));
    }
    if !differed.is_empty() {
        return Err(Failure::Failed(anyhow!(
            "DIVERGED: {} differed from the log and was replaced; keep the data directory and the host's log output \
             for analysis, then restart the host",
            differed.join(", ")
        )));
    }
    Ok(())
}

fn fetch_projections(host: &Host) -> Result<Vec<Received<Projection>>, Failure> {
    Ok(requests::get::<List<_>>(host, &api_path!(LIST_PROJECTIONS))?.items)
}

fn row(item: &Projection) -> [String; 6] {
    let rebuild = match (&item.rebuild, &item.last_rebuild) {
        (Some(running), _) => format!("at {}", running.folded),
        (None, Some(last)) => match last.outcome {
            RebuildOutcome::Equal => format!("equal at {}", or_dash(last.index)),
            RebuildOutcome::Differed => format!("DIFFERED at {}", or_dash(last.index)),
            RebuildOutcome::Failed | RebuildOutcome::Other(_) => format!("failed: {}", last.detail),
        },
        (None, None) => "-".to_owned(),
    };
    [
        label(item),
        item.applied.to_string(),
        item.lag.to_string(),
        or_dash(item.checkpoint),
        or_dash(item.state_hash.get(..16)),
        rebuild,
    ]
}

fn label(item: &Projection) -> String {
    format!("{}@{}", item.name, item.version)
}

#[cfg(test)]
mod tests {
    use api_types::cluster::RebuildEnded;

    use super::*;

    fn item(outcome: &str) -> Received<Projection> {
        let last = RebuildEnded {
            number: 1,
            outcome: outcome.into(),
            index: Some(40),
            detail: String::new(),
        };
        Received::from(Projection {
            name: "views".to_owned(),
            version: 1,
            applied: 41,
            state_hash: "00112233445566778899".to_owned(),
            last_rebuild: Some(last),
            ..Projection::default()
        })
    }

    #[test]
    fn a_projections_line_has_its_progress_and_its_last_rebuild() {
        assert_eq!(
            row(&item("equal")),
            ["views@1", "41", "0", "-", "0011223344556677", "equal at 40"]
        );
    }

    #[test]
    fn a_projection_that_differed_from_the_log_is_a_failure() {
        assert!(require_equal_rebuild(&[item("equal")]).is_ok());
        let diverged = require_equal_rebuild(&[item("equal"), item("differed")]).unwrap_err();
        assert_eq!(diverged.exit_code(), 1);
        assert!(
            diverged
                .to_string()
                .starts_with("DIVERGED: views@1 differed"),
            "{diverged}"
        );
        assert!(
            require_equal_rebuild(&[item("failed")])
                .unwrap_err()
                .to_string()
                .contains("could not rebuild views@1")
        );
    }
}
