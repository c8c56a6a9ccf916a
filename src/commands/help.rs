//! Adds groups of commands, and examples, to the help texts.

use clap::Command;

/// The commands in the order of use.
pub(super) const GROUPS: [(&str, &[&str]); 10] = [
    (
        "Getting started",
        &["demo", "setup", "check", "serve", "doctor"],
    ),
    (
        "Every day",
        &[
            "status",
            "readiness",
            "alerts",
            "outages",
            "calls",
            "attacks",
            "top",
            "history",
            "explain",
        ],
    ),
    (
        "Blocking",
        &[
            "block",
            "blocks",
            "unblock",
            "allow",
            "deny",
            "feeds",
            "partners",
            "geo",
            "settings",
            "selftest",
            "panic-open",
        ],
    ),
    (
        "Virtual servers",
        &[
            "server",
            "tasks",
            "template",
            "image",
            "network",
            "certificate",
            "storage",
            "capacity",
        ],
    ),
    (
        "Replication and backups",
        &["replication", "backup", "site"],
    ),
    (
        "Customers and users",
        &["customer", "usage", "user", "role", "token", "access"],
    ),
    ("Mail", &["mail", "notifications"]),
    (
        "Hosts and licence",
        &[
            "host",
            "cluster",
            "license",
            "update-license",
            "recover",
            "support",
            "engines",
        ],
    ),
    (
        "The log and the past",
        &["audit", "log", "replay", "diff", "backtest", "projections"],
    ),
    ("Tools", &["capture", "bench", "completions", "manual"]),
];

const SERVER_NAME: &str = "The name of the server";
/// The prefixes of the commands whose argument NAME is not a server, each with what it names.
const NAMED_OBJECTS: [(&str, &str); 6] = [
    ("template ", "template"),
    ("image ", "image"),
    ("network ", "network"),
    ("replication ", "replication job"),
    ("backup dataset ", "dataset"),
    ("backup job ", "backup job"),
];

/// One example on each line. It belongs to the command that its first words name.
pub(super) const EXAMPLES: &str = include_str!("examples.txt");
/// How many examples of its subcommands a command such as `server` shows.
const MAX_SUBCOMMAND_EXAMPLES: usize = 3;
const PROGRAM_EXAMPLES: [&str; 3] = [
    "palisade status",
    "palisade block 203.0.113.7 --for 1h",
    "palisade --format json server add pbx1 --template asterisk",
];

/// Lists the program's commands in groups, for which clap has no setting.
pub(super) fn add_groups(program: Command) -> Command {
    let names = || GROUPS.iter().flat_map(|(_, names)| names.iter().copied());
    let width = names().map(str::len).max().unwrap_or_default();
    let mut list = String::new();
    for (heading, names) in GROUPS {
        list.push_str(&format!("{heading}:\n"));
        for command in names
            .iter()
            .filter_map(|name| program.find_subcommand(name))
        {
            let about = command
                .get_about()
                .map(ToString::to_string)
                .unwrap_or_default();
            list.push_str(&format!("  {:<width$}  {about}\n", command.get_name()));
        }
        list.push('\n');
    }
    let footer = "The usual verbs are list, show, add, set and remove.\n\
                `palisade COMMAND --help` explains a command. The options may also follow it.";
    program
        .help_template(format!(
            "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{list}Options:\n{{options}}{{after-help}}"
        ))
        .after_help(format!(
            "{}\n\n{footer}",
            examples_section(&PROGRAM_EXAMPLES)
        ))
        .mut_subcommands(|command| {
            let position = names().position(|name| name == command.get_name());
            command.display_order(position)
        })
}

/// Rewrites the help of the argument NAME, which commands share with those for servers, so that it
/// names each command's own object.
pub(super) fn adapt_name_help(command: Command, path: &str) -> Command {
    let Some((_, noun)) = NAMED_OBJECTS
        .iter()
        .find(|(prefix, _)| path.starts_with(prefix))
    else {
        return command;
    };
    command.mut_args(|argument| {
        match argument.get_id() == "name"
            && argument
                .get_help()
                .is_some_and(|help| help.to_string() == SERVER_NAME)
        {
            true => argument.help(format!("The name of the {noun}")),
            false => argument,
        }
    })
}

pub(super) fn add_examples(command: Command, path: &str) -> Command {
    match examples(&command, path) {
        none if none.is_empty() => command,
        examples => command.after_help(examples_section(&examples)),
    }
}

/// The examples of the command at a path such as `server add`.
pub(super) fn examples(command: &Command, path: &str) -> Vec<&'static str> {
    let matching = EXAMPLES.lines().filter_map(|line| {
        let rest = line.strip_prefix("palisade ")?.strip_prefix(path)?;
        let next = if rest.is_empty() {
            rest
        } else {
            rest.strip_prefix(' ')?.split(' ').next()?
        };
        Some((line, command.find_subcommand(next).is_none()))
    });
    if command.is_subcommand_required_set() {
        return matching
            .map(|(line, _)| line)
            .take(MAX_SUBCOMMAND_EXAMPLES)
            .collect();
    }
    matching
        .filter_map(|(line, is_own)| is_own.then_some(line))
        .collect()
}

fn examples_section(examples: &[&str]) -> String {
    format!(
        "{}:\n  {}",
        if examples.len() == 1 {
            "Example"
        } else {
            "Examples"
        },
        examples.join("\n  ")
    )
}
