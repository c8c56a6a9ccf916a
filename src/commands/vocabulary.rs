//! Makes commands easy to guess: every noun takes the same verbs, or names the command to use.

use clap::Command;

/// The verbs that every noun takes, each with its synonym.
const VERBS: [(&str, Option<&str>); 5] = [
    ("list", None),
    ("show", None),
    ("add", Some("create")),
    ("set", Some("edit")),
    ("remove", Some("delete")),
];

/// The aliases of the nouns.
const NOUN_ALIASES: [(&str, &[&str]); 18] = [
    ("server", &["servers"]),
    ("customer", &["customers"]),
    ("host", &["hosts"]),
    ("alerts", &["alert"]),
    ("attacks", &["attack"]),
    ("backup", &["backups"]),
    ("calls", &["call"]),
    ("feeds", &["feed"]),
    ("image", &["images"]),
    ("license", &["licence"]),
    ("network", &["networks"]),
    ("partners", &["partner"]),
    ("role", &["roles"]),
    ("site", &["sites"]),
    ("tasks", &["task"]),
    ("template", &["templates"]),
    ("token", &["tokens"]),
    ("user", &["users"]),
];

/// The nouns that need no verb, with the verbs that say what they do.
const IMPLIED_VERBS: [(&str, &[&str]); 10] = [
    ("alerts", &["list"]),
    ("allow", &["add"]),
    ("attacks", &["list"]),
    ("block", &["add"]),
    ("blocks", &["list"]),
    ("deny", &["add"]),
    ("readiness", &["list", "show"]),
    ("settings endpoints", &["list"]),
    ("tasks", &["list"]),
    ("usage", &["list", "show"]),
];

/// Each line has nouns, verbs that they lack, and what to use in their place.
const ADVICE: &str = include_str!("verbs.txt");

/// Adds the hidden aliases of a noun or a verb.
pub(super) fn add_aliases(command: Command, path: &str) -> Command {
    let nouns = NOUN_ALIASES
        .iter()
        .filter(|(noun, _)| *noun == path)
        .flat_map(|(_, aliases)| *aliases);
    let verb = VERBS
        .iter()
        .find(|(verb, _)| *verb == command.get_name())
        .and_then(|(_, synonym)| *synonym);
    command.aliases(nouns.copied().chain(verb))
}

/// Whether `word` is `noun` or one of its aliases.
pub(super) fn is_noun_or_alias(word: &str, noun: &str) -> bool {
    word == noun
        || NOUN_ALIASES
            .iter()
            .any(|(candidate, aliases)| *candidate == noun && aliases.contains(&word))
}

fn canonical_verb(word: &str) -> Option<&'static str> {
    VERBS
        .iter()
        .find(|(verb, synonym)| *verb == word || *synonym == Some(word))
        .map(|(verb, _)| *verb)
}

/// The verbs that may be left out behind a noun, such as `list` behind `alerts`.
pub(super) fn implied_verbs(noun: &str) -> &'static [&'static str] {
    IMPLIED_VERBS
        .iter()
        .find(|(candidate, _)| *candidate == noun)
        .map_or(&[], |(_, verbs)| verbs)
}

pub(super) fn is_implied(noun: &str, word: &str) -> bool {
    canonical_verb(word).is_some_and(|verb| implied_verbs(noun).contains(&verb))
}

/// What to use if the word is a verb that the noun lacks.
pub(super) fn advice(noun: &str, word: &str) -> Option<&'static str> {
    let verb = canonical_verb(word)?;
    ADVICE.lines().find_map(|line| {
        let (nouns, rest) = line.split_once(": ")?;
        let (verbs, advice) = rest.split_once(": ")?;
        (nouns.split(", ").any(|listed_noun| listed_noun == noun)
            && verbs.split(' ').any(|listed_verb| listed_verb == verb))
        .then_some(advice)
    })
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;
    use crate::commands::options::{Line, find_option};
    use crate::commands::{program, program_for, walk};

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    #[test]
    fn every_noun_takes_every_verb_or_names_the_right_command() {
        let program = program();
        let mut nouns = walk::commands(&program);
        nouns.retain(|(path, command)| {
            path != "bench" && (command.has_subcommands() || !implied_verbs(path).is_empty())
        });
        assert!(nouns.len() > 30);
        for (noun, _) in nouns {
            for verb in VERBS
                .into_iter()
                .flat_map(|(verb, other)| other.into_iter().chain([verb]))
            {
                let typed = words(&format!("--yes {noun} {verb}"));
                let line = Line::read(&program, &typed);
                let works = line.rest.is_empty() && !line.command.is_subcommand_required_set();
                assert_ne!(
                    works,
                    advice(&noun, verb).is_some(),
                    "src/commands/verbs.txt: {noun} {verb}"
                );
                assert_ne!(works, line.wrong_verb_advice().is_some(), "{noun} {verb}");
            }
        }
    }

    #[test]
    fn advice_names_commands_and_options_that_exist() {
        let program = program();
        for advice in ADVICE.lines() {
            assert!(advice.contains('`'), "{advice}");
            for named in advice.split('`').skip(1).step_by(2) {
                let typed = words(named.strip_prefix("palisade ").unwrap());
                let Line { command, rest, .. } = Line::read(&program, &typed);
                assert!(!command.is_subcommand_required_set(), "{named}");
                for word in rest.iter().map(|word| word.to_str().unwrap()) {
                    let option = word
                        .strip_prefix("--")
                        .and_then(|long| find_option(command, long));
                    assert!(option.is_some() || word == word.to_uppercase(), "{named}");
                }
            }
        }
    }

    #[test]
    fn other_spellings_reach_the_same_command_with_the_same_values() {
        let parsed = |line: &str| walk::parse(&mut program_for(&words(line)), &words(line));
        for (other, usual) in [
            (
                "servers create a --customer b --format json",
                "server add a --customer b --format json",
            ),
            ("server delete a", "server remove a"),
            ("users edit a --all-customers", "user set a --all-customers"),
            ("task --yes list --servers a", "tasks --yes --servers a"),
            (
                "--format json attacks list list",
                "attacks --format json -- list",
            ),
            ("allow add 192.0.2.1", "allow 192.0.2.1"),
        ] {
            assert_eq!(parsed(other), parsed(usual), "{other}");
        }
    }

    #[test]
    fn no_help_has_an_old_noun() {
        for (path, command) in walk::commands(&program()) {
            let help = command
                .clone()
                .render_long_help()
                .to_string()
                .to_lowercase();
            // Privileges, roles and mails keep their names, such as vps.edit and partition-admin.
            let mut words =
                help.split(|letter: char| !letter.is_alphabetic() && !".-".contains(letter));
            let nouns = ["vps", "partition", "strike", "stranger", "standing"];
            let old = words.find(|word| {
                let word = word.trim_matches(['.', '-']);
                nouns.contains(&word)
                    || word
                        .strip_suffix('s')
                        .is_some_and(|singular| nouns.contains(&singular))
            });
            assert_eq!(old, None, "{path}");
        }
    }
}
