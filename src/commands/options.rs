//! The options that every command takes, also in front of its name.

use std::ffi::OsString;

use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};
use cli::Format;

use super::vocabulary;

/// The commands without `--format`, and why they have no result.
pub(super) const WITHOUT_RESULT: [(&str, &str); 10] = [
    ("demo", "runs until it is stopped"),
    (
        "serve",
        "runs until it is stopped; its log has --log-format",
    ),
    ("engines", "runs until it is stopped"),
    ("registrar", "runs until it is stopped"),
    ("server exec", "passes a program's output through"),
    ("server shell", "is a terminal"),
    ("server console", "is a terminal"),
    ("support note", "prints nothing"),
    ("completions", "prints a script for a shell"),
    ("complete", "prints words for that script"),
];

/// The commands that a host may refuse as harmful, other than those that declare their own
/// `--confirm`.
const COMMANDS_NEEDING_CONFIRM: [&str; 6] = [
    "calls keep",
    "settings set",
    "customer suspend",
    "backup dataset set",
    "server failback",
    "server ports",
];

/// The options with a value that may stand in front of a command.
const LEADING_OPTIONS: [&str; 5] = ["--config", "--format", "--server", "--ca", "--token-file"];
const YES: &str = "--yes";

/// Describes the options in the program's own help.
pub(super) fn add_to_program(program: Command) -> Command {
    program.args([
        config_option().help(
            "Configuration file of a host on this machine [default: /etc/palisade/palisade.toml]",
        ),
        format_option().help("Output format; with json and jsonl, notes go to standard error"),
        yes_option().help("Do not ask for confirmation. This overrides no safety check"),
    ])
}

/// Gives a command the options that it does not declare itself. `--config` and `--yes` then have no
/// effect, so its help leaves them out.
pub(super) fn add_missing(command: Command, path: &str) -> Command {
    if command.is_subcommand_required_set() {
        return command;
    }
    let has_result = WITHOUT_RESULT
        .iter()
        .all(|(excluded_path, _)| *excluded_path != path);
    let wanted = [
        Some(config_option().hide(true)),
        Some(yes_option().hide(true)),
        has_result.then(format_option),
        COMMANDS_NEEDING_CONFIRM
            .contains(&path)
            .then(confirm_option),
    ];
    let is_missing = |new: &Arg| find_option(&command, new.get_id().as_str()).is_none();
    let missing = Vec::from_iter(wanted.into_iter().flatten().filter(is_missing));
    command.args(missing)
}

/// The option with this long name or alias.
pub(super) fn find_option<'a>(command: &'a Command, long: &str) -> Option<&'a Arg> {
    let is_alias = |option: &Arg| {
        option
            .get_all_aliases()
            .is_some_and(|aliases| aliases.contains(&long))
    };
    command
        .get_arguments()
        .find(|option| option.get_long() == Some(long) || is_alias(option))
}

fn config_option() -> Arg {
    Arg::new("config")
        .long("config")
        .value_name("FILE")
        .value_parser(value_parser!(OsString))
}

fn yes_option() -> Arg {
    Arg::new("yes").long("yes").action(ArgAction::SetTrue)
}

fn confirm_option() -> Arg {
    let option = Arg::new("confirm")
        .long("confirm")
        .action(ArgAction::SetTrue);
    option.help("Go ahead although the host warns of a harmful side effect")
}

fn format_option() -> Arg {
    let option = Arg::new("format")
        .long("format")
        .value_name("FORMAT")
        .help("Output format");
    option
        .value_parser(value_parser!(Format))
        .default_value("text")
}

/// A command line, split into the command's names, its options and the rest.
pub(super) struct Line<'a> {
    /// The command that its first words name.
    pub(super) command: &'a Command,
    pub(super) names: Vec<&'a str>,
    /// The options in front of the names and between them, with their values.
    pub(super) options: Vec<OsString>,
    pub(super) rest: &'a [OsString],
    /// Whether a verb was read that the command does not need, as in `alerts list`.
    has_implied_verb: bool,
}

impl<'a> Line<'a> {
    /// Splits a command line. `words` does not include the program's name.
    pub(super) fn read(program: &'a Command, words: &'a [OsString]) -> Self {
        let mut line = Self {
            command: program,
            names: Vec::new(),
            options: Vec::new(),
            rest: words,
            has_implied_verb: false,
        };
        while line.takes_verb()
            && let Some((word, after)) = line.rest.split_first()
        {
            let text = word.to_string_lossy();
            if let Some(subcommand) = line.command.find_subcommand(word) {
                line.names.push(subcommand.get_name());
                line.command = subcommand;
                line.rest = after;
            } else if text == YES
                || text
                    .split_once('=')
                    .is_some_and(|(name, _)| LEADING_OPTIONS.contains(&name))
            {
                line.options.push(word.clone());
                line.rest = after;
            } else if LEADING_OPTIONS.contains(&&*text)
                && let Some((value, after)) = after.split_first()
            {
                line.options.extend([word.clone(), value.clone()]);
                line.rest = after;
            } else {
                break;
            }
        }
        if let Some((word, after)) = line.rest.split_first()
            && vocabulary::is_implied(&line.names.join(" "), &word.to_string_lossy())
        {
            line.rest = after;
            line.has_implied_verb = true;
        }
        line
    }

    /// Whether a verb may follow the names that have been read.
    pub(super) fn takes_verb(&self) -> bool {
        let has_verbs = self.command.has_subcommands()
            || !vocabulary::implied_verbs(&self.names.join(" ")).is_empty();
        has_verbs && !self.has_implied_verb
    }

    /// The error for a usual verb that this noun lacks.
    pub(super) fn wrong_verb_advice(&self) -> Option<String> {
        let noun = self.names.join(" ");
        let word = self.rest.first()?.to_str()?;
        if self.has_implied_verb {
            return None;
        }
        let advice = vocabulary::advice(&noun, word)?;
        Some(format!("there is no '{noun} {word}': {advice}"))
    }

    /// Returns the words with the options moved behind the command's name, where the command
    /// declares them. They cannot be global options of clap, since their values and conflicts
    /// differ between commands.
    pub(super) fn into_reordered_words(self) -> Vec<OsString> {
        // If the command is incomplete, the error should be about the command and not about an
        // option.
        let is_complete = !self.command.is_subcommand_required_set();
        let options = if is_complete {
            self.options
        } else {
            Vec::new()
        };
        self.names
            .into_iter()
            .map(OsString::from)
            .chain(options)
            .chain(self.rest.iter().cloned())
            .collect()
    }
}

/// The value of `--format` as it was typed, or its default; empty if there is none.
pub(super) fn chosen_format(matches: &ArgMatches) -> &str {
    match matches.subcommand() {
        Some((_, subcommand_matches)) => chosen_format(subcommand_matches),
        None => {
            let value = matches
                .try_get_raw("format")
                .ok()
                .flatten()
                .and_then(|mut values| values.next());
            value.and_then(|value| value.to_str()).unwrap_or_default()
        }
    }
}

/// Whether the command was given `--confirm`.
pub(super) fn is_confirmed(matches: &ArgMatches) -> bool {
    match matches.subcommand() {
        Some((_, subcommand_matches)) => is_confirmed(subcommand_matches),
        None => matches!(matches.try_get_one::<bool>("confirm"), Ok(Some(true))),
    }
}
