//! `cli.md`, from the help texts.

use clap::{Arg, Command};
use cli::host;

use super::check_page;
use crate::commands::{help, program};

/// The beginnings of the rows that nearly every command has. The introduction explains them once.
const USUAL_ROWS: [&str; 2] = [
    "| `--format <FORMAT>` | Output format: `text`, `json`, `jsonl` [default: `text`]",
    "| `--config <FILE>` | Configuration file of a host that runs on this machine",
];

#[test]
fn the_page_has_the_help_texts() {
    let mut program = program();
    program.build();
    let mut generated = String::new();
    let mut sections = String::new();
    for (heading, names) in help::GROUPS {
        generated.push_str(&format!(
            "\n### {heading}\n\n| command | what it does |\n|---|---|\n"
        ));
        for name in names {
            let command = program.find_subcommand_mut(name).unwrap();
            list_commands(command, &mut generated);
            write_sections(command, &mut sections);
        }
    }
    generated.push_str(&sections);
    check_page("cli.md", &generated);
}

/// The commands below this one, save for clap's own `help`.
fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command
        .get_subcommands()
        .filter(|command| is_listed(command))
}

fn is_listed(command: &Command) -> bool {
    command.get_name() != "help" && !command.is_hide_set()
}

/// A row for each command that does something itself.
fn list_commands(command: &Command, text: &mut String) {
    if !command.is_subcommand_required_set() {
        let name = command.get_bin_name().unwrap();
        let link = name.replace(' ', "-");
        text.push_str(&format!(
            "| [`{name}`](#{link}) | {} |\n",
            command.get_about().unwrap()
        ));
    }
    for subcommand in subcommands(command) {
        list_commands(subcommand, text);
    }
}

/// A section for each command that does something itself: its help, its usage, a table of its
/// arguments, and its examples.
fn write_sections(command: &mut Command, text: &mut String) {
    if !command.is_subcommand_required_set() {
        let name = command.get_bin_name().unwrap().to_owned();
        let about = command
            .get_long_about()
            .or(command.get_about())
            .unwrap()
            .to_string();
        let usage = command.render_usage().to_string();
        let usage = usage
            .trim_start_matches("Usage:")
            .lines()
            .map(str::trim)
            .collect::<Vec<_>>()
            .join("\n");
        text.push_str(&format!("\n## {name}\n\n{about}\n\n```\n{usage}\n```\n"));
        // The introduction explains the options for other machines once.
        let is_own = |arg: &&Arg| {
            arg.get_id() != "help"
                && !arg.is_hide_set()
                && arg.get_help_heading() != Some(host::REMOTE)
        };
        let rows = command.get_arguments().filter(is_own).map(row);
        let rows: String = rows
            .filter(|row| {
                !USUAL_ROWS
                    .iter()
                    .any(|common_row| row.starts_with(common_row))
            })
            .collect();
        if !rows.is_empty() {
            text.push_str(&format!("\n| argument | meaning |\n|---|---|\n{rows}"));
        }
        let examples = help::examples(command, name.trim_start_matches("palisade ")).join("\n");
        text.push_str(&format!("\nFor example:\n\n```\n{examples}\n```\n"));
    }
    for subcommand in command
        .get_subcommands_mut()
        .filter(|subcommand| is_listed(subcommand))
    {
        write_sections(subcommand, text);
    }
}

/// An argument with its help, its values and its default.
fn row(argument: &Arg) -> String {
    let mut meaning = argument
        .get_long_help()
        .or(argument.get_help())
        .unwrap()
        .to_string();
    let is_flag = !argument.get_action().takes_values();
    let values = if is_flag {
        Vec::new()
    } else {
        argument.get_possible_values()
    };
    // Many help texts explain their values themselves.
    let unexplained = values
        .into_iter()
        .filter(|value| !meaning.contains(&format!("{}:", value.get_name())));
    let values: Vec<String> = unexplained
        .map(|value| match value.get_help() {
            Some(help) => format!("`{}` ({help})", value.get_name()),
            None => format!("`{}`", value.get_name()),
        })
        .collect();
    if !values.is_empty() {
        meaning.push_str(&format!(": {}", values.join(", ")));
    }
    let defaults = if is_flag {
        &[][..]
    } else {
        argument.get_default_values()
    };
    for default in defaults
        .iter()
        .map(|default| default.to_str().unwrap())
        .filter(|default| !default.is_empty())
    {
        meaning.push_str(&format!(" [default: `{default}`]"));
    }
    format!("| `{argument}` | {meaning} |\n").replace("N|TIME", "N\\|TIME")
}
