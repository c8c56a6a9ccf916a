//! What the table of events says about each sample, and the console's copy of its groups.

#![expect(clippy::disallowed_methods, reason = "reads and writes golden files")]

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;
use std::{env, fs};

use log_format::event::{Event, Group, Kind};

use crate::samples::events::{events, later_events};

#[test]
fn each_sample_keeps_its_action_subjects_readers_and_backup() {
    let mut text = String::new();
    for (case, event) in events().into_iter().chain(later_events()) {
        let kind = event.kind();
        let customer = if kind.is_shown_to_customer() {
            " and the customer"
        } else {
            ""
        };
        writeln!(
            text,
            "{}{case} | {} | about {:?} | read by {:?}{customer} | backup {:?} | undo {:?}",
            kind.name(),
            describe_audit(&event),
            event.subjects(),
            event.readers(),
            kind.backup(),
            kind.undo(),
        )
        .unwrap();
    }
    compare_with_file(&text, "golden/columns.txt");
}

#[test]
fn the_console_has_the_groups_of_the_table() {
    let mut groups: BTreeMap<Group, Vec<Kind>> = BTreeMap::new();
    for kind in Kind::ALL {
        if let Some(group) = kind.group() {
            groups.entry(group).or_default().push(kind);
        }
    }

    let mut text = String::from(
        "// Generated from log-format/src/event/table.rs by log-format/tests/it/columns.rs.\n\n\
         /** The kinds of events that a reader looks for together. */\n\
         // prettier-ignore\n\
         export const KINDS = {\n",
    );
    for (group, kinds) in groups {
        let name = format!("{group:?}").to_lowercase();
        writeln!(text, "  {name}: [").unwrap();
        for kind in kinds {
            writeln!(text, "    '{}',", kind.name()).unwrap();
        }
        text.push_str("  ],\n");
    }
    text.push_str("} as const;\n");

    compare_with_file(&text, "../api/console/src/pages/cluster/events/kinds.ts");
}

/// The action, the owner and the values of the targets.
fn describe_audit(event: &Event) -> String {
    let Some(audit) = event.kind().audit() else {
        return "not audited".to_owned();
    };
    let mut text = format!("{} for {:?}", audit.action, audit.owner);
    for target in audit.targets {
        for field in event.fields() {
            if field.name == target.field {
                write!(text, ", {} {}", target.kind, field.value).unwrap();
            }
        }
    }
    text
}

fn compare_with_file(text: &str, name: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(name);
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, text).unwrap();
    }
    let golden = fs::read_to_string(&path).unwrap();
    let advice = format!("UPDATE_GOLDEN=1 writes an addition to {name}");
    for (line, expected) in text.lines().zip(golden.lines()) {
        assert_eq!(line, expected, "{advice}");
    }
    assert_eq!(text.lines().count(), golden.lines().count(), "{advice}");
}
