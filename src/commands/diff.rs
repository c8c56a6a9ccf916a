//! `palisade diff`: what changed between two times of a log.

use anyhow::Context;
use clap::Args;
use cli::host::Files;
use cli::{Failure, Format, output};
use log_format::disk::StdDisk;
use log_format::verify::LogView;
use serde_json::{Value, json};

use super::log::{Until, since, until};
use super::replay::{Replayed, check_reached, members, plain, replay};

#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    files: Files,
    /// First time: a log index, or a time such as yesterday, 2h (ago) or 2026-01-02T03:04:05Z
    #[arg(long, value_name = "N|TIME", value_parser = since)]
    from: Until,
    /// Second time [default: the end of the log]
    #[arg(long, value_name = "N|TIME", value_parser = until)]
    until: Option<Until>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let data = &arguments.files.data()?;
    let log = LogView::open(&StdDisk, data).with_context(|| format!("read the log in {}", data.display()))?;
    check_reached(&log, Some(arguments.from), "--from")?;
    check_reached(&log, arguments.until, "--until")?;
    let (before, after) = (replay(&log, Some(arguments.from))?, replay(&log, arguments.until)?);
    if after.index < before.index {
        return Err(Failure::Usage("--until is before --from; swap them".to_owned()));
    }
    let (then, now) = ((&before.folded.views, before.now), (&after.folded.views, after.now));
    let changes = api::offline::changes(then, now).context("compare the two times")?;
    match arguments.format {
        Format::Json => {
            let time = |at: &Replayed| json!({ "index": at.index.get(), "now": at.now.to_string() });
            output::document(&json!({ "from": time(&before), "until": time(&after), "changes": changes }));
        }
        Format::Text => {
            println!("from entry {} ({}) to entry {} ({})", before.index, before.now, after.index, after.now);
            lines(&changes).iter().for_each(|line| println!("{line}"));
        }
    }
    Ok(())
}

/// A line for each item: `+` was added, `-` removed, `~` changed.
fn lines(changes: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, change) in changes.as_object().into_iter().flatten() {
        for (sign, how) in [("+", "added"), ("-", "removed")] {
            let items = change.get(how).and_then(Value::as_array).into_iter().flatten();
            lines.extend(items.map(|item| format!("{sign} {name}  {}", members(item).join("  "))));
        }
        let changed = change.get("changed").and_then(Value::as_array).into_iter().flatten();
        lines.extend(changed.map(|item| {
            let (mut item, mut changes) = (item.clone(), Value::Null);
            if let Some(members) = item.as_object_mut() {
                changes = members.remove("changes").unwrap_or_default();
            }
            format!("~ {name}  {}  {}", members(&item).join("  "), values(&changes).join("  "))
        }));
        if name == "settings" {
            lines.extend(values(change).iter().map(|change| format!("~ settings  {change}")));
        }
    }
    lines
}

/// Each changed field with its value before and after.
fn values(changes: &Value) -> Vec<String> {
    let changes = changes.as_object().into_iter().flatten();
    let value = |change: &Value, when| plain(change.get(when).unwrap_or(&Value::Null));
    changes
        .map(|(name, change)| format!("{name} {} -> {}", value(change, "before"), value(change, "after")))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_is_a_line() {
        let changes = json!({
            "blocks": {
                "added": [{ "address": "192.0.2.1", "port": null }],
                "removed": [{ "address": "192.0.2.2" }],
                "changed": [{ "address": "192.0.2.3", "changes": { "until": { "before": "A", "after": "B" } } }],
            },
            "settings": { "block_threshold": { "before": 3, "after": 5 } },
        });
        assert_eq!(
            lines(&changes),
            [
                "+ blocks  address 192.0.2.1",
                "- blocks  address 192.0.2.2",
                "~ blocks  address 192.0.2.3  until A -> B",
                "~ settings  block_threshold 3 -> 5",
            ]
        );
    }
}
