//! `palisade diff`: what changed between two times of a log.

use anyhow::Context;
use api::offline::{Change, ChangedItem, Changes, ListChanges};
use clap::Args;
use cli::host::Files;
use cli::{Failure, Format, output};
use log_format::disk::StdDisk;
use log_format::verify::LogView;
use serde::Serialize;

use super::log::{Until, parse_since, parse_until};
use super::replay::{Position, format_members, replay, require_committed, unquoted_text};

#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    files: Files,
    /// First time: a log index, or a time such as yesterday, 2h (ago) or 2026-01-02T03:04:05Z
    #[arg(long, value_name = "N|TIME", value_parser = parse_since)]
    from: Until,
    /// Second time [default: the end of the log]
    #[arg(long, value_name = "N|TIME", value_parser = parse_until)]
    until: Option<Until>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

/// The result as JSON.
#[derive(Serialize)]
struct Compared {
    from: Position,
    until: Position,
    changes: Changes,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let data = &arguments.files.data()?;
    let log = LogView::open(&StdDisk, data)
        .with_context(|| format!("read the log in {}", data.display()))?;
    require_committed(&log, Some(arguments.from), "--from")?;
    require_committed(&log, arguments.until, "--until")?;
    let before = replay(&log, Some(arguments.from))?;
    let after = replay(&log, arguments.until)?;
    if after.index < before.index {
        return Err(Failure::Usage(
            "--until is before --from; swap them".to_owned(),
        ));
    }
    let then = (&before.folded, before.now);
    let now = (&after.folded, after.now);
    let changes = api::offline::changes(then, now).context("compare the two times")?;
    match arguments.format {
        Format::Json => {
            output::print_document(&Compared {
                from: before.position(),
                until: after.position(),
                changes,
            });
        }
        Format::Text => {
            println!(
                "from entry {} ({}) to entry {} ({})",
                before.index, before.now, after.index, after.now
            );
            for line in &lines(&changes) {
                println!("{line}");
            }
        }
    }
    Ok(())
}

/// A line for each item: `+` was added, `-` removed, `~` changed.
fn lines(Changes { lists, settings }: &Changes) -> Vec<String> {
    let mut lines = Vec::new();
    for (
        name,
        ListChanges {
            added,
            removed,
            changed,
        },
    ) in lists
    {
        for (sign, items) in [("+", added), ("-", removed)] {
            lines.extend(
                items
                    .iter()
                    .map(|item| format!("{sign} {name}  {}", format_members(item).join("  "))),
            );
        }
        lines.extend(changed.iter().map(|ChangedItem { names, changes }| {
            format!(
                "~ {name}  {}  {}",
                format_members(names).join("  "),
                format_changed_fields(changes).join("  ")
            )
        }));
    }
    lines.extend(
        format_changed_fields(settings)
            .iter()
            .map(|change| format!("~ settings  {change}")),
    );
    lines
}

/// Each changed field with its value before and after.
fn format_changed_fields(changes: &[(String, Change)]) -> Vec<String> {
    changes
        .iter()
        .map(|(name, Change { before, after })| {
            format!(
                "{name} {} -> {}",
                unquoted_text(before),
                unquoted_text(after)
            )
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_change_is_a_line_or_a_member() {
        let until = (
            "until".to_owned(),
            Change {
                before: json!("A"),
                after: json!("B"),
            },
        );
        let blocks = ListChanges {
            added: vec![json!({ "address": "192.0.2.1", "port": null })],
            removed: vec![json!({ "address": "192.0.2.2" })],
            changed: vec![ChangedItem {
                names: json!({ "address": "192.0.2.3" }),
                changes: vec![until],
            }],
        };
        let threshold = (
            "block_threshold".to_owned(),
            Change {
                before: json!(3),
                after: json!(5),
            },
        );
        let changes = Changes {
            lists: vec![("blocks", blocks)],
            settings: vec![threshold],
        };
        let as_json = json!({
            "blocks": {
                "added": [{ "address": "192.0.2.1", "port": null }],
                "removed": [{ "address": "192.0.2.2" }],
                "changed": [{ "address": "192.0.2.3", "changes": { "until": { "before": "A", "after": "B" } } }],
            },
            "settings": { "block_threshold": { "before": 3, "after": 5 } },
        });
        assert_eq!(json!(changes), as_json);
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
