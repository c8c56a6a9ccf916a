//! `palisade replay`: rebuilds the state from a log and prints it, without a host, a lock or a
//! write.

use anyhow::{Context, anyhow};
use clap::Args;
use cli::host::Files;
use cli::progress::{Extent, Progress, Unit};
use cli::{Failure, Format, output};
use log_format::disk::StdDisk;
use log_format::ids::LogIndex;
use log_format::seal::hex;
use log_format::state::Header;
use log_format::time::Timestamp;
use log_format::verify::{self, LogView};
use node::state;
use projections::model::ReadModels;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::log::{Until, parse_until};

#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    files: Files,
    /// End of the replay: a log index, or a time such as yesterday, 2h (ago) or
    /// 2026-01-02T03:04:05Z [default: the end of the log]
    #[arg(long, value_name = "N|TIME", value_parser = parse_until)]
    until: Option<Until>,
    /// View to show, instead of the hashes of the state
    #[arg(long, value_name = "NAME", value_parser = clap::builder::PossibleValuesParser::new(api::offline::VIEWS))]
    view: Option<String>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

/// The state that results from replaying a log.
pub(super) struct Replayed {
    pub(super) folded: ReadModels,
    /// The last entry that was read.
    pub(super) index: LogIndex,
    /// The time as of which views are shown: that of the last entry, or the requested one.
    pub(super) now: Timestamp,
}

/// Where a replay ended, as JSON.
#[derive(Serialize)]
pub(super) struct Position {
    index: u64,
    now: String,
}

impl Replayed {
    pub(super) fn position(&self) -> Position {
        Position {
            index: self.index.get(),
            now: self.now.to_string(),
        }
    }
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let data = &arguments.files.data()?;
    let log = LogView::open(&StdDisk, data)
        .with_context(|| format!("read the log in {}", data.display()))?;
    require_committed(&log, arguments.until, "--until")?;
    let replayed = replay(&log, arguments.until)?;
    let view_json = match &arguments.view {
        None => Value::Null,
        Some(name) => {
            let view = api::offline::view(name, &replayed.folded, replayed.now);
            view.ok_or_else(|| anyhow!("there is no view '{name}'"))?
                .context("write the view")?
        }
    };
    match (arguments.view.is_some(), arguments.format) {
        (true, Format::Json) => output::print_document(&view_json),
        (true, Format::Text) => {
            for line in &lines(&view_json) {
                println!("{line}");
            }
        }
        (false, Format::Json) => output::print_document(&hashes(&replayed)),
        (false, Format::Text) => print_state_hashes(&replayed),
    }
    Ok(())
}

/// Refuses an entry that the log does not have yet, instead of showing the newest state for it.
pub(super) fn require_committed(
    log: &LogView<StdDisk>,
    requested: Option<Until>,
    option: &str,
) -> Result<(), Failure> {
    let commit = log.hard_state().commit;
    match requested {
        Some(Until::Index(wanted)) if commit < wanted => Err(Failure::Usage(format!(
            "{option} {wanted}: this log is committed up to entry {commit}; use that or an earlier one"
        ))),
        Some(Until::Index(_) | Until::Time(_)) | None => Ok(()),
    }
}

/// Replays the committed entries up to that time, from the nearest saved state on.
pub(super) fn replay(log: &LogView<StdDisk>, until: Option<Until>) -> Result<Replayed, Failure> {
    let history = log.history();
    let commit = log.hard_state().commit;
    let last = if let Some(Until::Index(wanted)) = until {
        wanted.min(commit)
    } else {
        commit
    };
    let is_before = |saved: &Header| {
        saved.last <= last && !matches!(until, Some(Until::Time(time)) if time < saved.at)
    };
    let (header, mut folded) = state::load_newest(history, &[], is_before)
        .map(|(saved_header, state)| (Some(saved_header), state))
        .unwrap_or_default();
    let mut index = header.map(|header| header.last).unwrap_or_default();
    let mut progress = Progress::new(Unit::Entries);
    // Uncommitted entries may still be replaced.
    for entry in history.iter(index.next(), last.next()) {
        let entry = entry.context("read an entry")?;
        progress.show(
            "reading the log",
            Extent {
                done: entry.index.get(),
                total: Some(last.get()),
            },
        );
        let envelope =
            verify::decode(&entry).with_context(|| format!("decode entry {}", entry.index))?;
        if until.is_some_and(|until| until.is_before(&entry, envelope.as_ref())) {
            break;
        }
        if let Some(envelope) = envelope {
            if state::has_expired_event(&envelope) {
                return Err(expired_error(log, until, entry.index, last));
            }
            folded.evolve(entry.index, &envelope);
        }
        index = entry.index;
    }
    // A state of the past has no attack log, and may have more than the log has now.
    let is_later = |saved: &Header| !saved.name.is_past && (index..=commit).contains(&saved.last);
    if let Some((_, later)) = header
        .filter(|header| header.name.is_past)
        .and_then(|_| state::load_newest(history, &[], is_later))
    {
        folded.forget(&later.erased_data());
        folded.fill_attacks_from(&later.attacks);
    }
    let now = match until {
        Some(Until::Time(time)) => time,
        Some(Until::Index(_)) | None => folded.last_accepted_at(),
    };
    Ok(Replayed { folded, index, now })
}

/// The error for a requested time whose events have expired from the entry `first` on.
fn expired_error(
    log: &LogView<StdDisk>,
    until: Option<Until>,
    first: LogIndex,
    last: LogIndex,
) -> Failure {
    let Some(until) = until else {
        return anyhow!(
            "events of entry {first} have expired, and no saved state behind it is sound"
        )
        .into();
    };
    let seals = log.history().seals().unwrap_or_default();
    let reached = seals
        .iter()
        .find(|seal| until.is_reached(seal.last.index, seal.last_accepted));
    let wanted = reached.map_or(last, |seal| seal.first.index.clamp(first, last));
    let wanted = if let Until::Index(index) = until {
        index
    } else {
        wanted
    };
    Failure::Usage(format!(
        "{until}: events of that time have expired, so its state is not known exactly; the nearest that is known is \
         entry {}",
        state::nearest_known(log.history(), wanted, first)
    ))
}

/// The result without `--view`, as JSON.
#[derive(Serialize)]
struct Hashes {
    #[serde(flatten)]
    position: Position,
    state_hash: String,
    projections: Vec<ProjectionHash>,
}

#[derive(Serialize)]
struct ProjectionHash {
    name: &'static str,
    version: u32,
    applied: u64,
    state_hash: String,
}

fn hashes(replayed: &Replayed) -> Hashes {
    let projections = replayed.folded.progress().map(|progress| ProjectionHash {
        name: progress.name,
        version: progress.version,
        applied: progress.applied.get(),
        state_hash: hex(&progress.state_hash),
    });
    Hashes {
        position: replayed.position(),
        state_hash: state_hash_hex(replayed),
        projections: projections.into(),
    }
}

fn print_state_hashes(replayed: &Replayed) {
    println!("state after entry {}, {}", replayed.index, replayed.now);
    for progress in replayed.folded.progress() {
        println!(
            "{:<14} applied {:>10}  state {}",
            progress.to_string(),
            progress.applied.get(),
            hex(&progress.state_hash)
        );
    }
    println!(
        "whole state: {} (compare with `palisade cluster status --state-hash`)",
        state_hash_hex(replayed)
    );
}

fn state_hash_hex(replayed: &Replayed) -> String {
    hex(&replayed.folded.whole_hash())
}

/// A view that is a list. Its items are printed with whatever members they have.
#[derive(Deserialize)]
struct Rows {
    items: Vec<Value>,
}

/// One line for each item of a list, or for each member of an object.
fn lines(view: &Value) -> Vec<String> {
    if let Ok(Rows { items }) = Rows::deserialize(view) {
        return items
            .iter()
            .map(|item| format_members(item).join("  "))
            .collect();
    }
    format_members(view)
}

pub(super) fn format_members(item: &Value) -> Vec<String> {
    let members = item.as_object().into_iter().flatten();
    let non_empty =
        members.filter(|(_, value)| !value.is_null() && !value.as_str().is_some_and(str::is_empty));
    non_empty
        .map(|(name, value)| format!("{name} {}", unquoted_text(value)))
        .collect()
}

pub(super) fn unquoted_text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_list_is_printed_one_item_a_line_and_an_object_one_member_a_line() {
        let list = json!({ "total": 1, "items": [{ "address": "192.0.2.1", "note": "", "until": null, "strikes": 2 }] });
        assert_eq!(lines(&list), ["address 192.0.2.1  strikes 2"]);
        assert_eq!(
            lines(&json!({ "version": 3, "mode": "block" })),
            ["version 3", "mode block"]
        );
    }
}
