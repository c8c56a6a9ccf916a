//! Walks all commands for their example, their JSON and the options that all of them take.

use std::collections::BTreeSet;
use std::ffi::OsString;

use clap::{ArgMatches, Command, FromArgMatches as _};

use super::options::{Line, WITHOUT_RESULT, chosen_format, is_confirmed};
use super::{Arguments, help, program};

#[test]
fn every_command_has_an_example_that_reaches_it() {
    let mut program = program();
    let mut seen_examples = BTreeSet::new();
    for (path, command) in commands(&program.clone()) {
        let examples = help::examples(command, &path);
        let text = command.clone().render_help().to_string();
        assert!(
            !examples.is_empty(),
            "src/commands/examples.txt has no line for `palisade {path}`"
        );
        for example in examples {
            assert!(
                text.contains(example),
                "the help of {path} lacks `{example}`, or wraps it"
            );
            if !command.is_subcommand_required_set() {
                assert_eq!(parse(&mut program, &words(example)).0, path);
                seen_examples.insert(example);
            }
        }
    }
    assert_eq!(
        seen_examples,
        help::EXAMPLES.lines().collect(),
        "an example belongs to no command"
    );
}

#[test]
fn every_command_takes_json_and_jsonl_in_front_of_its_name_and_behind_it() {
    let mut program = program();
    for (path, example) in first_examples(&program) {
        if WITHOUT_RESULT.iter().any(|(without, _)| *without == path) {
            continue;
        }
        for format in ["json", "jsonl"] {
            for line in with_options_at_each_position(&example, &path, &["--format", format]) {
                let (reached, matches) = parse(&mut program, &line);
                assert_eq!(
                    (reached.as_str(), chosen_format(&matches)),
                    (path.as_str(), format)
                );
            }
        }
    }
    for (path, _) in WITHOUT_RESULT {
        assert!(
            path.split(' ')
                .try_fold(&program, |parent, name| parent.find_subcommand(name))
                .is_some()
        );
    }
}

#[test]
fn every_command_takes_yes_and_config_in_front_of_its_name_and_behind_it() {
    let mut program = program();
    for (path, example) in first_examples(&program) {
        for line in
            with_options_at_each_position(&example, &path, &["--config", "other.toml", "--yes"])
        {
            let (reached, matches) = parse(&mut program, &line);
            let innermost = path.split(' ').fold(&matches, |parent_matches, name| {
                parent_matches.subcommand_matches(name).unwrap()
            });
            assert_eq!(
                (
                    reached,
                    innermost.get_raw("config").unwrap().next().unwrap()
                ),
                (path.clone(), "other.toml".as_ref())
            );
            assert!(
                innermost.get_flag(if path == "host remove" {
                    "confirm"
                } else {
                    "yes"
                }),
                "{line:?}"
            );
        }
    }
}

#[test]
fn yes_does_not_confirm_a_change_that_would_lock_out() {
    let (_, matches) = parse(&mut program(), &words("palisade --yes block 192.0.2.7"));
    assert!(
        !matches
            .subcommand_matches("block")
            .unwrap()
            .get_flag("confirm")
    );
}

#[test]
fn only_confirm_accepts_the_harm_that_a_host_names() {
    let mut program = program();
    for line in [
        "palisade block 192.0.2.7",
        "palisade deny 192.0.2.7 --customer acme",
        "palisade settings set sip_ports 5080",
        "palisade customer suspend acme",
        "palisade backup dataset set vault --keep-weekly 4",
        "palisade server failback --all-of host1",
    ] {
        for (option, is_accepted) in [("--yes", false), ("--confirm", true)] {
            let (_, matches) = parse(&mut program, &words(&format!("{line} {option}")));
            assert_eq!(is_confirmed(&matches), is_accepted, "{line} {option}");
        }
    }
}

#[test]
fn other_formats_and_the_words_of_a_guests_program_stay_as_they_are() {
    let mut program = program();
    for (line, format) in [
        ("palisade --format=csv usage", "csv"),
        ("palisade deny import a.csv --format csv", "csv"),
        ("palisade audit export --format cef", "cef"),
        ("palisade audit export", "jsonl"),
        ("palisade server exec pbx1 -- ls --format json --config", ""),
    ] {
        assert_eq!(
            chosen_format(&parse(&mut program, &words(line)).1),
            format,
            "{line}"
        );
    }
}

#[test]
fn the_programs_help_has_every_command_in_one_group() {
    let mut program = program();
    let mut grouped = help::GROUPS.map(|(_, names)| names).concat();
    let mut all = Vec::from_iter(
        program
            .get_subcommands()
            .filter(|command| !command.is_hide_set())
            .map(Command::get_name),
    );
    grouped.sort_unstable();
    all.sort_unstable();
    assert_eq!(grouped, all);
    let text = program.render_help().to_string();
    assert!(text.lines().next().unwrap().contains("virtual servers"));
    assert_eq!(text.lines().find(|line| line.chars().count() > 100), None);
    for example in text.lines().filter(|line| line.starts_with("  palisade ")) {
        parse(&mut program, &words(example));
    }
}

/// All commands that a help lists, with their paths.
pub(super) fn commands(parent: &Command) -> Vec<(String, &Command)> {
    let mut found_commands = Vec::new();
    for command in parent
        .get_subcommands()
        .filter(|command| !command.is_hide_set())
    {
        let name = command.get_name();
        found_commands.push((name.to_owned(), command));
        found_commands.extend(
            commands(command)
                .into_iter()
                .map(|(path, subcommand)| (format!("{name} {path}"), subcommand)),
        );
    }
    found_commands
}

/// An example of each command that does something itself, without `--config`, `--format` and
/// `--yes`.
fn first_examples(program: &Command) -> Vec<(String, Vec<OsString>)> {
    let acting = commands(program)
        .into_iter()
        .filter(|(_, command)| !command.is_subcommand_required_set());
    let first = |(path, command): (String, &Command)| {
        let mut example = words(help::examples(command, &path)[0]);
        for (option, length) in [("--config", 2), ("--format", 2), ("--yes", 1)] {
            if let Some(index) = example.iter().position(|word| word == option) {
                example.drain(index..index + length);
            }
        }
        (path, example)
    };
    acting.map(first).collect()
}

/// The variants of an example with the options in each position: in front, between the names, and
/// at the end.
fn with_options_at_each_position(
    example: &[OsString],
    path: &str,
    options: &[&str],
) -> Vec<Vec<OsString>> {
    let mut options = Vec::from_iter(options.iter().map(OsString::from));
    // `recover` needs to be told its host.
    if path == "recover" && options[0] != "--config" {
        options.extend(words("palisade --config a.toml"));
    }
    let end = example
        .iter()
        .position(|word| word == "--")
        .unwrap_or(example.len());
    let indexes = (0..=path.split(' ').count()).chain([end]);
    indexes
        .map(|index| [&example[..index], &options, &example[index..]].concat())
        .collect()
}

/// The arguments that a shell passes to the program, up to a pipe or a redirection.
fn words(example: &str) -> Vec<OsString> {
    let parts = example
        .split(['|', '<', '>'])
        .next()
        .unwrap()
        .split('"')
        .enumerate();
    let words = parts.flat_map(|(index, part)| match index % 2 {
        0 => part.split_whitespace().collect(),
        _ => vec![part],
    });
    words.skip(1).map(OsString::from).collect()
}

/// Parses as the program does; returns the path of the command that is reached.
pub(super) fn parse(program: &mut Command, words: &[OsString]) -> (String, ArgMatches) {
    let ordered = Line::read(program, words).into_reordered_words();
    let parsed =
        program.try_get_matches_from_mut([OsString::from("palisade")].into_iter().chain(ordered));
    let matches = parsed.unwrap_or_else(|error| panic!("{words:?}: {error}"));
    assert!(Arguments::from_arg_matches(&matches).is_ok(), "{words:?}");
    let names = std::iter::successors(matches.subcommand(), |(_, below)| below.subcommand());
    let path = Vec::from_iter(names.map(|(name, _)| name)).join(" ");
    (path, matches)
}
