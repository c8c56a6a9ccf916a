//! `palisade projections`: the progress of a running host's projections, and their rebuild.

use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, Subcommand};
use serde_json::Value;

use super::print::{number, text};
use super::progress::{Extent, Progress, Unit};
use super::untyped::Table;
use super::{Failure, Format, Host, ask};

/// How often the progress of a rebuild is read.
const POLL_EVERY: Duration = Duration::from_millis(200);

const TABLE: Table<6> =
    Table { headings: ["PROJECTION", "APPLIED", "LAG", "CHECKPOINT", "STATE", "REBUILD"], row, empty: "" };

#[derive(Subcommand)]
pub enum Command {
    /// List the projections, which are the parts of a host's state: progress, last checkpoint, hash
    List(Which),
    /// Rebuild the projections from the log, compare old and new, and switch to the new ones
    Rebuild(Which),
}

#[derive(Args)]
pub struct Which {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::List(which) => {
            TABLE.print(&items(&which.host)?, which.format);
            Ok(())
        }
        Command::Rebuild(which) => rebuild(which),
    }
}

fn rebuild(which: &Which) -> Result<(), Failure> {
    let asked = ask(&which.host, "POST", "/projections/rebuild", None)?;
    let number = asked.get("number").and_then(Value::as_u64).unwrap_or_default();
    // Nothing is ever sent: the receiver only waits, because sleeping is banned.
    let (_sender, pause) = std::sync::mpsc::channel::<()>();
    let mut progress = Progress::new(Unit::Entries);
    loop {
        let items = items(&which.host)?;
        if items.iter().all(|item| number <= at(item, "/last_rebuild/number").as_u64().unwrap_or_default()) {
            drop(progress);
            TABLE.print(&items, which.format);
            return verdict(&items);
        }
        if let Some(done) = items.iter().filter_map(|item| at(item, "/rebuild/folded").as_u64()).min() {
            let total = items.iter().filter_map(|item| at(item, "/applied").as_u64()).max();
            progress.show("rebuilding", Extent { done, total });
        }
        let _over = pause.recv_timeout(POLL_EVERY);
    }
}

/// Fails unless every old projection was equal to its rebuilt one.
fn verdict(items: &[Value]) -> Result<(), Failure> {
    let with = |outcome: &str| {
        let with = items.iter().filter(|item| at(item, "/last_rebuild/outcome") == outcome);
        with.map(label).collect::<Vec<_>>()
    };
    let (failed, differed) = (with("failed"), with("differed"));
    if !failed.is_empty() {
        let details = items.iter().map(|item| text(at(item, "/last_rebuild/detail")));
        let detail = details.max().unwrap_or_default();
        return Err(Failure::Failed(anyhow!("could not rebuild {}: {detail}", failed.join(", "))));
    }
    if !differed.is_empty() {
        return Err(Failure::Failed(anyhow!(
            "DIVERGED: {} differed from the log and was replaced; keep the data directory and the host's log output \
             for analysis",
            differed.join(", ")
        )));
    }
    Ok(())
}

fn items(host: &Host) -> Result<Vec<Value>, Failure> {
    let answer = ask(host, "GET", "/projections", None)?;
    Ok(answer.get("items").and_then(Value::as_array).cloned().unwrap_or_default())
}

fn row(item: &Value) -> [String; 6] {
    let rebuild = match (at(item, "/rebuild/folded").as_u64(), at(item, "/last_rebuild/outcome").as_str()) {
        (Some(folded), _) => format!("at {folded}"),
        (None, Some("equal")) => format!("equal at {}", number(at(item, "/last_rebuild/index"))),
        (None, Some("differed")) => format!("DIFFERED at {}", number(at(item, "/last_rebuild/index"))),
        (None, Some(_)) => format!("failed: {}", text(at(item, "/last_rebuild/detail"))),
        (None, None) => "-".to_owned(),
    };
    [
        label(item),
        number(at(item, "/applied")),
        number(at(item, "/lag")),
        number(at(item, "/checkpoint")),
        text(at(item, "/state_hash")).get(..16).unwrap_or("-").to_owned(),
        rebuild,
    ]
}

fn label(item: &Value) -> String {
    format!("{}@{}", text(at(item, "/name")), number(at(item, "/version")))
}

fn at<'a>(item: &'a Value, pointer: &str) -> &'a Value {
    item.pointer(pointer).unwrap_or(&Value::Null)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn item(outcome: &str) -> Value {
        let last = json!({ "number": 1, "outcome": outcome, "index": 40, "detail": "" });
        json!({
            "name": "views", "version": 1, "applied": 41, "lag": 0, "state_hash": "00112233445566778899",
            "checkpoint": null, "rebuild": null, "last_rebuild": last,
        })
    }

    #[test]
    fn a_projections_line_has_its_progress_and_its_last_rebuild() {
        assert_eq!(row(&item("equal")), ["views@1", "41", "0", "-", "0011223344556677", "equal at 40"]);
    }

    #[test]
    fn a_projection_that_differed_from_the_log_is_a_failure() {
        assert!(verdict(&[item("equal")]).is_ok());
        let diverged = verdict(&[item("equal"), item("differed")]).unwrap_err();
        assert_eq!(diverged.exit_code(), 1);
        assert!(diverged.to_string().starts_with("DIVERGED: views@1 differed"), "{diverged}");
        assert!(verdict(&[item("failed")]).unwrap_err().to_string().contains("could not rebuild views@1"));
    }
}
