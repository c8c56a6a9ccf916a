//! `palisade completions` prints a script for a shell. That script calls `palisade complete`, which
//! proposes commands, options, values and the names that a host knows.

mod names;

use std::ffi::OsString;
use std::io::Write;

use anyhow::Context;
use clap::{Arg, Args, Command, ValueEnum};
use cli::Failure;
use cli::print::Output;

use super::options::{self, Line};
use super::vocabulary;

/// The exit code with which the scripts let their shell complete the name of a file.
const WANTS_FILE: u8 = 10;
/// The substrings of a value's name that mark the value as a file.
const FILE_VALUE_NAMES: [&str; 6] = ["FILE", "DIR", "FOLDER", "PATH", "SOURCE", "DESTINATION"];

#[derive(Args)]
pub(super) struct Script {
    /// Shell that will read the script
    #[arg(value_enum)]
    shell: Shell,
}

#[derive(Clone, Copy, ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

#[derive(Args)]
pub(super) struct CompleteArguments {
    /// The words behind `palisade`, up to the one that is being typed
    #[arg(last = true)]
    words: Vec<OsString>,
}

/// The possible completions of the word that the user is typing.
#[derive(Debug, PartialEq)]
enum Candidates {
    /// Words, each optionally followed by a tab and a description.
    Words(Vec<String>),
    Names(names::Kind),
    File,
}

pub(super) fn print_script(Script { shell }: &Script) -> Result<(), Failure> {
    let script = match shell {
        Shell::Bash => include_str!("completion/palisade.bash"),
        Shell::Zsh => include_str!("completion/palisade.zsh"),
        Shell::Fish => include_str!("completion/palisade.fish"),
    };
    Ok(Output
        .write_all(script.as_bytes())
        .context("print the script")?)
}

pub(super) fn print_completions(
    CompleteArguments { words }: &CompleteArguments,
    program: &Command,
) -> Result<(), Failure> {
    let mut words = rejoin_split_words(words);
    let last = words
        .pop()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned();
    // In `--host=pr` and `pbx1,pb`, only the end is completed.
    let option = last
        .split_once('=')
        .map(|(option, _)| option)
        .filter(|option| option.starts_with("--"));
    words.extend(option.map(OsString::from));
    let (fixed_prefix, partial_word) =
        last.split_at(last.rfind(['=', ',']).map_or(0, |index| index + 1));
    let proposals = match candidates_for(program, &words, partial_word) {
        Candidates::Words(words) => words,
        Candidates::Names(kind) => names::fetch(kind, &words),
        Candidates::File => return Err(Failure::Command(WANTS_FILE)),
    };
    for word in proposals
        .iter()
        .filter(|word| word.starts_with(partial_word))
    {
        println!("{fixed_prefix}{word}");
    }
    Ok(())
}

/// Undoes Bash's splitting of words at `=` and `:`. It drops each `=`, and rejoins the parts around
/// `:`.
fn rejoin_split_words(split_words: &[OsString]) -> Vec<OsString> {
    let mut words = Vec::<OsString>::new();
    let mut follows_separator = false;
    for (index, word) in split_words.iter().enumerate() {
        let follows_option = words
            .last()
            .is_some_and(|last| last.as_encoded_bytes().starts_with(b"--"));
        let is_separator = word == ":" || word == "=" && !follows_option;
        match words.last_mut() {
            Some(last) if is_separator || follows_separator => last.push(word),
            _ if word == "=" => {
                if index + 1 == split_words.len() {
                    words.push(OsString::new());
                }
            }
            _ => words.push(word.clone()),
        }
        follows_separator = is_separator;
    }
    words
}

fn candidates_for(program: &Command, before: &[OsString], partial_word: &str) -> Candidates {
    let line = Line::read(program, before);
    let wants_verb = line.rest.is_empty() && line.takes_verb();
    let Line {
        command,
        names,
        rest,
        ..
    } = line;
    let mut option_awaiting_value = None;
    let mut positional_count = 0;
    for word in rest.iter().map(|word| word.to_string_lossy()) {
        match word.strip_prefix("--") {
            Some("") => return Candidates::Words(Vec::new()),
            Some(long) => {
                let option = options::find_option(command, long)
                    .or_else(|| options::find_option(program, long));
                option_awaiting_value = option.filter(|option| option.get_action().takes_values());
            }
            None => {
                positional_count +=
                    usize::from(option_awaiting_value.take().is_none() && !word.starts_with('-'))
            }
        }
    }
    let implied = vocabulary::implied_verbs(&names.join(" "));
    let repeated = || {
        command
            .get_positionals()
            .last()
            .filter(|last| is_repeated(last))
    };
    match option_awaiting_value.or_else(|| {
        command
            .get_positionals()
            .nth(positional_count)
            .or_else(repeated)
    }) {
        _ if option_awaiting_value.is_none() && partial_word.starts_with('-') => {
            Candidates::Words(option_words(command))
        }
        _ if wants_verb => {
            let listed = command
                .get_subcommands()
                .filter(|subcommand| !subcommand.is_hide_set());
            let implied_verbs = implied
                .iter()
                .map(|verb| with_description(verb, command.get_about()));
            Candidates::Words(
                implied_verbs
                    .chain(listed.map(|subcommand| {
                        with_description(subcommand.get_name(), subcommand.get_about())
                    }))
                    .collect(),
            )
        }
        Some(argument) => value_candidates(argument, &names.join(" ")),
        None => Candidates::Words(Vec::new()),
    }
}

fn is_repeated(argument: &Arg) -> bool {
    matches!(argument.get_action(), clap::ArgAction::Append)
}

fn option_words(command: &Command) -> Vec<String> {
    let visible_options = command
        .get_arguments()
        .filter(|option| !option.is_hide_set());
    let words = visible_options.filter_map(|option| {
        Some(with_description(
            &format!("--{}", option.get_long()?),
            option.get_help(),
        ))
    });
    words.chain(["--help\tPrint help".to_owned()]).collect()
}

fn with_description(word: &str, about: Option<&clap::builder::StyledStr>) -> String {
    let about = about.map(ToString::to_string).unwrap_or_default();
    format!("{word}\t{}", about.lines().next().unwrap_or_default())
}

fn value_candidates(argument: &Arg, path: &str) -> Candidates {
    let value = argument
        .get_value_names()
        .and_then(<[_]>::first)
        .map_or("", |name| name.as_str());
    let listed = Vec::from_iter(
        argument
            .get_possible_values()
            .iter()
            .map(|value| value.get_name().to_owned()),
    );
    match names::kind_of_argument(path, argument.get_id().as_str(), value) {
        Some(kind) if listed.is_empty() => Candidates::Names(kind),
        None if FILE_VALUE_NAMES.iter().any(|part| value.contains(part)) => Candidates::File,
        Some(_) | None => Candidates::Words(listed),
    }
}

#[cfg(test)]
mod tests {
    use super::names::Kind;
    use super::*;

    #[test]
    fn names_are_wanted_where_a_command_takes_an_existing_thing() {
        let program = crate::commands::program();
        for (line, kind) in [
            ("server show", Kind::Servers),
            ("server stop pbx1", Kind::Servers),
            ("server list --host", Kind::Hosts),
            ("customer set", Kind::Customers),
            (
                "--config a.toml server --yes stop --grace 5 --when-idle",
                Kind::Servers,
            ),
            ("tasks --servers", Kind::Servers),
            ("server move pbx1 --to", Kind::Hosts),
            ("server add pbx1 --on", Kind::Hosts),
            ("host drain", Kind::Hosts),
            ("replication run", Kind::ReplicationJobs),
            ("server clone a b --replicate", Kind::ReplicationJobs),
            ("backup job show", Kind::BackupJobs),
            ("tasks wait", Kind::Tasks),
            ("blocks --customer", Kind::Customers),
        ] {
            assert_eq!(
                candidates_for(&program, &words(line), ""),
                Candidates::Names(kind),
                "{line}"
            );
        }
        for line in [
            "server add",
            "server clone pbx1",
            "replication add",
            "mail set --host",
            "server exec a --",
        ] {
            assert_eq!(
                candidates_for(&program, &words(line), ""),
                Candidates::Words(Vec::new()),
                "{line}"
            );
        }
        for line in [
            "--config",
            "server --config",
            "capture a.pcap",
            "deny import",
        ] {
            assert_eq!(
                candidates_for(&program, &words(line), ""),
                Candidates::File,
                "{line}"
            );
        }
    }

    #[test]
    fn commands_options_and_values_are_proposed() {
        let program = crate::commands::program();
        for (line, partial_word, word) in [
            ("server", "", "add\t"),
            ("blocks", "", "list\t"),
            ("allow", "", "list\t"),
            ("block", "-", "--for\t"),
            ("blocks --format", "", "jsonl"),
        ] {
            let Candidates::Words(found) = candidates_for(&program, &words(line), partial_word)
            else {
                panic!("{line}")
            };
            assert!(
                found.iter().any(|found| found.starts_with(word)),
                "{line}: {found:?}"
            );
        }
    }

    #[test]
    fn words_that_bash_has_split_are_rejoined() {
        let split = words("--server = https : //a : 8443 --env A = b --to =");
        assert_eq!(
            rejoin_split_words(&split),
            words("--server https://a:8443 --env A=b --to ")
        );
    }

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }
}
