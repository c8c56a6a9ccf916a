//! The commands keep what the released ones promised.
//!
//! `api/golden/released.txt` has a line for each command, and a word for each of its flags,
//! arguments and fixed values, as far as the help shows their names. With
//! `RELEASED_COMMANDS=1` the test writes these lines again.

#![expect(
    clippy::disallowed_methods,
    reason = "reads and writes the golden file"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use clap::{Arg, Command};

use super::program;

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/api/golden/released.txt");

/// The flags, arguments and fixed values of each command.
type Inventory = BTreeMap<String, BTreeSet<String>>;

#[test]
fn no_command_flag_or_value_of_the_release_is_lost() {
    let mut released = fs::read_to_string(FILE).unwrap();
    if std::env::var_os("RELEASED_COMMANDS").is_some() {
        let api_lines = released
            .lines()
            .filter(|line| !is_command(line))
            .map(|line| format!("{line}\n"));
        let line = |(name, words)| format!("{name}\t{}\n", Vec::from_iter(words).join(" "));
        released = api_lines
            .chain(inventory(&program(), "").into_iter().map(line))
            .collect();
        fs::write(FILE, &released).unwrap();
    }
    assert!(released.lines().any(is_command));
    assert_eq!(missing_since_release(&released, &program()), [""; 0]);
}

#[test]
fn each_kind_of_loss_is_found() {
    let released = "palisade block\t--for --gone --format=xml <1> <9>\npalisade gone\t\n";
    let block = ["--gone", "--format=xml", "<9>"].map(|word| format!("palisade block: {word}"));
    assert_eq!(
        missing_since_release(released, &program()),
        [&block[..], &["palisade gone".to_owned()]].concat()
    );
}

fn is_command(line: &str) -> bool {
    line.starts_with("palisade")
}

fn missing_since_release(released: &str, program: &Command) -> Vec<String> {
    let current = inventory(program, "");
    let mut lost = Vec::new();
    for (name, words) in released
        .lines()
        .filter(|line| is_command(line))
        .filter_map(|line| line.split_once('\t'))
    {
        match current.get(name) {
            None => lost.push(name.to_owned()),
            Some(items) => {
                let missing = words
                    .split_whitespace()
                    .filter(|word| !items.contains(*word));
                lost.extend(missing.map(|word| format!("{name}: {word}")));
            }
        }
    }
    lost
}

/// A command and all below it.
fn inventory(command: &Command, parent_path: &str) -> Inventory {
    let path = format!("{parent_path}{}", command.get_name());
    let positions = command.get_positionals().zip(1..);
    let arguments =
        positions.flat_map(|(argument, position)| with_values(argument, format!("<{position}>")));
    let flags = command.get_arguments().flat_map(|flag| {
        let long = flag.get_long_and_visible_aliases().into_iter().flatten();
        let names = long
            .map(|long| format!("--{long}"))
            .chain(flag.get_short().map(|short| format!("-{short}")));
        names.flat_map(|name| with_values(flag, name))
    });
    let mut commands = Inventory::from([(path.clone(), arguments.chain(flags).collect())]);
    commands.extend(
        command
            .get_subcommands()
            .flat_map(|subcommand| inventory(subcommand, &format!("{path} "))),
    );
    commands
}

/// `name`, and `name=value` for each value that it is limited to.
fn with_values(argument: &Arg, name: String) -> Vec<String> {
    let values = if argument.get_action().takes_values() {
        argument.get_possible_values()
    } else {
        Vec::new()
    };
    let words = values.iter().flat_map(|value| value.get_name_and_aliases());
    words
        .map(|value| format!("{name}={value}"))
        .chain([name.clone()])
        .collect()
}
