//! Words are plain and comments are short, in code and in documents.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: this one reads the project"
)]

use std::fs;
use std::path::Path;

use super::files::files;
use super::tidy::{CODE, workspace_root};

/// Words with a plainer one: name the host, the rule or the command, and use the standard term.
const STILTED: &[&str] = &[
    "whoever",
    "whom",
    "anew",
    "let go",
    "lets go",
    "see the module",
];
/// Columns of a line that is nothing but a comment. Drawings and tables may be wider.
const COMMENT_COLUMNS: usize = 100;

/// The problems of a text, with their lines.
fn problems(text: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        // An underscore joins the words of a name; names of released codes and defects stay.
        let is_part = |c: char| c.is_alphanumeric() || c == '_';
        let words: Vec<_> = line
            .split(|c| !is_part(c))
            .filter(|word| !word.is_empty())
            .collect();
        let words = format!(" {} ", words.join(" ").to_lowercase());
        let hits = STILTED
            .iter()
            .filter(|word| words.contains(&format!(" {word} ")));
        found.extend(hits.map(|word| (number, format!("'{word}'"))));
        let columns = line.chars().count();
        let is_drawing = line.contains(['─', '│', '|']) || line.contains("   ");
        if line.trim_start().starts_with("//") && !is_drawing && columns > COMMENT_COLUMNS {
            found.push((number, format!("a comment of {columns} columns")));
        }
    }
    found
}

#[test]
fn words_are_plain_and_comments_short() {
    let root = workspace_root();
    let mut paths = Vec::new();
    files(&root, &[CODE, &["md"]].concat(), &mut paths);
    let mut all = Vec::new();
    for path in paths
        .iter()
        .filter(|path| !path.ends_with(Path::new(file!()).file_name().unwrap()))
    {
        let text = fs::read_to_string(path).unwrap();
        let name = path.strip_prefix(&root).unwrap_or(path).display();
        all.extend(
            problems(&text)
                .into_iter()
                .map(|(line, what)| format!("{name}:{line}: {what}")),
        );
    }
    assert!(all.is_empty(), "{} places:\n{}", all.len(), all.join("\n"));
}

#[test]
fn stilted_words_and_long_comments_are_found() {
    let long = format!("// {}", "a".repeat(COMMENT_COLUMNS));
    let found = problems(&format!("// Whoever asks\nlet begin_anew = 1;\n{long}\n"));
    assert_eq!(
        found,
        [
            (1, "'whoever'".to_owned()),
            (3, "a comment of 103 columns".to_owned())
        ]
    );
}
