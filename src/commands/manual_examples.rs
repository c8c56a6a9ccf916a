//! Tests that the program's own parser accepts every command in the manual.

#![expect(clippy::disallowed_methods, reason = "reads the pages of the manual")]

mod page;

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use clap::Command;
use clap::error::ErrorKind;

use super::options::{self, Line};
use super::{program, walk};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// Options of other programs that the manual names without their program.
const FOREIGN_OPTIONS: [&str; 2] = ["--compress", "--no-lock"];

#[test]
fn the_program_accepts_every_command_of_the_manual() {
    let mut program = built_program();
    let mut problems = Vec::new();
    let mut command_count = 0;
    for path in pages() {
        let text = fs::read_to_string(&path).unwrap();
        command_count += page::commands(&text).len();
        for problem in problems_of(&mut program, &text) {
            problems.push(format!("{}: {problem}", path.display()));
        }
    }
    assert!(
        command_count > 100,
        "only {command_count} commands were found"
    );
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn a_wrong_command_in_a_code_block_is_found() {
    let mut program = built_program();
    for (line, is_right) in [
        ("palisade block 192.0.2.7 --for 1h", true),
        ("palisade --format json server list", true),
        ("palisade server add --help", true),
        ("palisade block 192.0.2.7 --for $time", true),
        ("palisade blok 192.0.2.7", false),
        ("palisade block", false),
        ("palisade block 192.0.2.7 --for soon", false),
        ("palisade block 192.0.2.7 \\\n  --fro 1h", false),
        ("palisade block 192.0.2.7 --for $time --fro", false),
        ("palisade server", false),
    ] {
        let problems = problems_of(&mut program, &format!("```sh\n{line}\n```\n"));
        assert_eq!(problems.is_empty(), is_right, "{line}: {problems:?}");
    }
}

#[test]
fn a_wrong_name_in_inline_code_is_found() {
    let mut program = built_program();
    for (code, is_right) in [
        ("server set --copy-every", true),
        ("palisade server set NAME --copy-every=1m", true),
        ("palisade server", true),
        ("--copy-every off", true),
        ("ip link --other", true),
        ("palisade sever set", false),
        ("server sit", false),
        ("server set --prove-every", false),
        ("--copy-evry", false),
    ] {
        let problems = problems_of(&mut program, &format!("Use `{code}` here.\n"));
        assert_eq!(problems.is_empty(), is_right, "{code}: {problems:?}");
    }
}

/// The program with the options that clap adds by itself, such as `--help`.
fn built_program() -> Command {
    let mut program = program();
    program.build();
    program
}

/// The pages for users. `cli.md` is left out: it has usage lines, and [`walk`] checks its examples.
fn pages() -> Vec<PathBuf> {
    let root = Path::new(ROOT);
    let mut paths = vec![root.join("README.md"), root.join("SECURITY.md")];
    for folder in ["docs", "docs/reference"] {
        paths.extend(
            fs::read_dir(root.join(folder))
                .unwrap()
                .map(|entry| entry.unwrap().path()),
        );
    }
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "md"));
    paths.retain(|path| !path.ends_with("cli.md"));
    paths.sort();
    paths
}

fn problems_of(program: &mut Command, text: &str) -> Vec<String> {
    let mut problems = Vec::new();
    for arguments in page::commands(text) {
        if let Err(reason) = check_command(program, &arguments) {
            problems.push(format!("`palisade {}`: {reason}", arguments.join(" ")));
        }
    }
    for code in page::inline_code(text) {
        if let Err(reason) = check_inline_code(program, &code) {
            problems.push(format!("`{code}`: {reason}"));
        }
    }
    problems
}

/// Parses a whole command line, as the program does.
fn check_command(program: &mut Command, arguments: &[String]) -> Result<(), String> {
    check_names(program, arguments)?;
    let words = Vec::from_iter(arguments.iter().map(OsString::from));
    let ordered = Line::read(program, &words).into_reordered_words();
    let parsed =
        program.try_get_matches_from_mut([OsString::from("palisade")].into_iter().chain(ordered));
    let Err(error) = parsed else { return Ok(()) };
    let is_help = matches!(
        error.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
    );
    let is_about_value = matches!(
        error.kind(),
        ErrorKind::InvalidValue | ErrorKind::ValueValidation
    );
    let has_variable = arguments.iter().any(|argument| argument.contains('$'));
    if is_help || (is_about_value && has_variable) {
        return Ok(());
    }
    Err(error.to_string())
}

/// Inline code may leave out the program's name, arguments, or the whole command before an option.
fn check_inline_code(program: &Command, code: &str) -> Result<(), String> {
    let words = page::shell_words(code);
    let Some((first, rest)) = words.split_first() else {
        return Ok(());
    };
    if first == "palisade" {
        return check_names(program, rest);
    }
    if program.find_subcommand(first).is_some() {
        return check_names(program, &words);
    }
    if !first.starts_with("--") || FOREIGN_OPTIONS.contains(&first.as_str()) {
        return Ok(());
    }
    let commands = walk::commands(program);
    for name in option_names(&words) {
        let is_known = commands
            .iter()
            .any(|(_, command)| options::find_option(command, name).is_some());
        if !is_known && options::find_option(program, name).is_none() {
            return Err(format!("no command has --{name}"));
        }
    }
    Ok(())
}

/// Checks that the command exists and has these options. Its arguments may be missing.
fn check_names(program: &Command, arguments: &[String]) -> Result<(), String> {
    let words = Vec::from_iter(arguments.iter().map(OsString::from));
    let line = Line::read(program, &words);
    if let Some(advice) = line.wrong_verb_advice() {
        return Err(advice);
    }
    if line.command.is_subcommand_required_set() {
        // A placeholder such as COMMAND, or an option, may stand in place of a verb.
        let next = line
            .rest
            .first()
            .map(|word| word.to_string_lossy())
            .unwrap_or_default();
        if next.starts_with(char::is_lowercase) {
            return Err(format!("'{next}' is not a command"));
        }
        return Ok(());
    }
    for name in option_names(arguments) {
        if options::find_option(line.command, name).is_none() {
            return Err(format!("this command has no --{name}"));
        }
    }
    Ok(())
}

/// The long options among the arguments. Those behind `--` belong to a guest's program.
fn option_names(arguments: &[String]) -> Vec<&str> {
    let before_dashes = arguments.iter().take_while(|argument| *argument != "--");
    let options = before_dashes.filter_map(|argument| argument.strip_prefix("--"));
    options
        .map(|option| option.split_once('=').map_or(option, |(name, _)| name))
        .collect()
}
