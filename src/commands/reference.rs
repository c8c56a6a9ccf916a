//! Keeps `docs/reference` complete: `cli.md` has the help texts of the program, and the other pages
//! have a row for each key, setting and event.
//!
//! `UPDATE_GOLDEN=1 cargo test -p palisade reference` writes `cli.md` again.

#![expect(clippy::disallowed_methods, reason = "reads and writes the pages, and reads golden files")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use clap::{Arg, Command};
use cli::host;
use log_format::event::{Kind, Rule};
use projections::incidents::IncidentKind;
use serde_json::Value;

use super::{help, policy, program};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// How the rows begin that nearly every command has. The introduction explains them once.
const USUAL_ROWS: [&str; 2] = [
    "| `--format <FORMAT>` | Output format: `text`, `json`, `jsonl` [default: `text`]",
    "| `--config <FILE>` | Configuration file of a host that runs on this machine",
];
/// The generated part of `cli.md` follows the comment that ends with this.
const MARK: &str = "cargo test -p palisade reference -->\n";

fn page(name: &str) -> String {
    fs::read_to_string(format!("{ROOT}/docs/reference/{name}")).unwrap()
}

/// Fails with the names that no row of the page's tables has in its first column.
fn check(name: &str, expected: &BTreeSet<String>) {
    let page = page(name);
    let first_columns = page.lines().filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
    let named: BTreeSet<&str> =
        first_columns.flat_map(|column| column.split('`').skip(1).step_by(2)).collect();
    let missing: Vec<&String> = expected.iter().filter(|name| !named.contains(name.as_str())).collect();
    assert!(!expected.is_empty() && missing.is_empty(), "docs/reference/{name} lacks a row for {missing:?}");
}

/// The keys that a parser names when it meets one that it does not know.
fn keys(error: &str) -> Vec<String> {
    let (_, known) = error.split_once("expected").unwrap_or_else(|| panic!("{error}"));
    known.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

#[test]
fn each_key_of_the_configuration_has_a_row() {
    let keys_of =
        |text: &str| keys(&config::parse(Path::new("palisade.toml"), text).unwrap_err().to_string());
    let mut expected = BTreeSet::new();
    for section in keys_of("unknown = 1") {
        let keys = keys_of(&format!("[{section}]\nunknown = 1"));
        expected.extend(keys.iter().map(|key| format!("{section}.{key}")));
    }
    let keys = keys_of("[cluster]\nhosts = [{ unknown = 1 }]");
    expected.extend(keys.iter().map(|key| format!("cluster.hosts.{key}")));
    check("configuration.md", &expected);
}

#[test]
fn each_setting_each_rule_and_each_key_of_a_policy_has_a_row() {
    let document: Value = serde_json::from_str(include_str!("../../api/golden/openapi.json")).unwrap();
    let settings = document["components"]["schemas"]["FirewallSettings"]["properties"].as_object().unwrap();
    let mut expected: BTreeSet<String> = settings.keys().cloned().collect();
    expected.extend(Rule::ALL.map(|rule| rule.name().to_owned()));
    let keys_of = |text: &str| keys(&policy::parse(text).unwrap_err());
    let tables = ["rules", "limits"].map(str::to_owned);
    expected.extend(keys_of("unknown = 1").into_iter().filter(|key| !tables.contains(key)));
    expected.extend(keys_of("[limits]\nunknown = 1"));
    check("settings.md", &expected);
}

#[test]
fn each_event_has_a_row_with_its_fields() {
    check("events.md", &Kind::ALL.map(|kind| kind.name().to_owned()).into());
    let page = page("events.md");
    for file in fs::read_dir(format!("{ROOT}/log-format/golden")).unwrap() {
        let path = file.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let newest = |kind: &Kind| name.starts_with(&format!("{}-{}", kind.name(), kind.schema()));
        let Some(kind) = Kind::ALL.into_iter().find(newest).filter(|_| path.extension().unwrap() == "txt")
        else {
            continue;
        };
        let row = page.lines().find(|line| line.starts_with(&format!("| `{}` ", kind.name()))).unwrap();
        let text = fs::read_to_string(&path).unwrap();
        // Text from outside stands between quotes, and has none itself.
        let words = text.split('"').step_by(2).flat_map(str::split_whitespace);
        for field in words.filter_map(|word| word.split_once('=')).map(|(field, _)| field) {
            assert!(
                row.contains(&format!("`{field}`")),
                "docs/reference/events.md: {} lacks {field}",
                kind.name()
            );
        }
    }
}

#[test]
fn each_type_of_incident_has_a_row() {
    let page = page("events.md");
    for kind in IncidentKind::ALL.map(IncidentKind::name) {
        assert!(page.contains(&format!("\n| `{kind}` |")), "docs/reference/events.md lacks {kind}");
    }
}

#[test]
fn the_page_of_the_command_line_has_the_help_texts() {
    let page = page("cli.md");
    let (introduction, written) = page.split_once(MARK).unwrap();
    let mut program = program();
    program.build();
    let (mut generated, mut sections) = (String::new(), String::new());
    for (heading, names) in help::GROUPS {
        generated.push_str(&format!("\n### {heading}\n\n| command | what it does |\n|---|---|\n"));
        for name in names {
            let command = program.find_subcommand_mut(name).unwrap();
            list_commands(command, &mut generated);
            write_sections(command, &mut sections);
        }
    }
    generated.push_str(&sections);
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        let page = format!("{introduction}{MARK}{generated}");
        return fs::write(format!("{ROOT}/docs/reference/cli.md"), page).unwrap();
    }
    assert!(
        written == generated,
        "docs/reference/cli.md is old: UPDATE_GOLDEN=1 cargo test -p palisade reference"
    );
}

/// The commands below this one, save for clap's own `help`.
fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|command| is_listed(command))
}

fn is_listed(command: &Command) -> bool {
    command.get_name() != "help" && !command.is_hide_set()
}

/// A row for each command that does something itself.
fn list_commands(command: &Command, text: &mut String) {
    if !command.is_subcommand_required_set() {
        let name = command.get_bin_name().unwrap();
        let link = name.replace(' ', "-");
        text.push_str(&format!("| [`{name}`](#{link}) | {} |\n", command.get_about().unwrap()));
    }
    subcommands(command).for_each(|below| list_commands(below, text));
}

/// A section for each command that does something itself: its help, its usage, a table of its
/// arguments, and its examples.
fn write_sections(command: &mut Command, text: &mut String) {
    if !command.is_subcommand_required_set() {
        let name = command.get_bin_name().unwrap().to_owned();
        let about = command.get_long_about().or(command.get_about()).unwrap().to_string();
        let usage = command.render_usage().to_string();
        let usage = usage.trim_start_matches("Usage:").lines().map(str::trim).collect::<Vec<_>>().join("\n");
        text.push_str(&format!("\n## {name}\n\n{about}\n\n```\n{usage}\n```\n"));
        // The introduction explains the options for other machines once.
        let is_own = |arg: &&Arg| {
            arg.get_id() != "help" && !arg.is_hide_set() && arg.get_help_heading() != Some(host::REMOTE)
        };
        let rows = command.get_arguments().filter(is_own).map(row);
        let rows: String =
            rows.filter(|row| !USUAL_ROWS.iter().any(|usual| row.starts_with(usual))).collect();
        if !rows.is_empty() {
            text.push_str(&format!("\n| argument | meaning |\n|---|---|\n{rows}"));
        }
        let examples = help::examples(command, name.trim_start_matches("palisade ")).join("\n");
        text.push_str(&format!("\nFor example:\n\n```\n{examples}\n```\n"));
    }
    command
        .get_subcommands_mut()
        .filter(|below| is_listed(below))
        .for_each(|below| write_sections(below, text));
}

/// An argument with its help, its values and its default.
fn row(argument: &Arg) -> String {
    let mut meaning = argument.get_long_help().or(argument.get_help()).unwrap().to_string();
    let is_flag = !argument.get_action().takes_values();
    let values = argument.get_possible_values().into_iter().filter(|_| !is_flag);
    // Many help texts explain their values themselves.
    let unexplained = values.filter(|value| !meaning.contains(&format!("{}:", value.get_name())));
    let values: Vec<String> = unexplained
        .map(|value| match value.get_help() {
            Some(help) => format!("`{}` ({help})", value.get_name()),
            None => format!("`{}`", value.get_name()),
        })
        .collect();
    if !values.is_empty() {
        meaning.push_str(&format!(": {}", values.join(", ")));
    }
    let defaults = argument.get_default_values().iter().filter(|_| !is_flag);
    for default in defaults.map(|default| default.to_str().unwrap()).filter(|default| !default.is_empty()) {
        meaning.push_str(&format!(" [default: `{default}`]"));
    }
    format!("| `{argument}` | {meaning} |\n").replace("N|TIME", "N\\|TIME")
}
