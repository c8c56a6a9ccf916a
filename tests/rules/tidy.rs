//! Rules that no compiler checks: references of marks, merge conflicts, planted defects.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: this one reads the project"
)]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::files::files;

/// Extensions of hand-written text other than code.
const TEXT: &[&str] = &["md", "toml", "txt", "html"];
/// Extensions of hand-written code.
pub(super) const CODE: &[&str] = &[
    "rs", "ts", "svelte", "js", "mjs", "css", "sh", "py", "proto",
];

#[derive(Debug, PartialEq, Eq)]
struct Finding {
    line: usize,
    what: String,
}

pub(super) fn workspace_root() -> PathBuf {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
        .canonicalize()
        .expect("the workspace exists")
}

fn stray_marks(text: &str) -> Vec<Finding> {
    let marks = [
        concat!("TO", "DO"),
        concat!("FIX", "ME"),
        concat!("XX", "X"),
        concat!("HA", "CK"),
    ];
    let word = |line: &str, mark: &str| {
        line.split(|c: char| !c.is_alphanumeric())
            .any(|word| word == mark)
    };
    let mut found = Vec::new();
    for (number, line) in text.lines().enumerate() {
        for mark in marks {
            let has_reference = line.contains("docs/internals/") || line.contains("issue #");
            if word(line, mark) && !has_reference {
                found.push(Finding {
                    line: number + 1,
                    what: format!("{mark} without a reference"),
                });
            }
        }
    }
    found
}

#[test]
fn marks_have_references() {
    let root = workspace_root();
    let mut paths = Vec::new();
    files(&root, CODE, &mut paths);
    assert!(paths.len() > 30, "too few files found: {}", paths.len());
    let mut problems = Vec::new();
    for path in paths {
        let text = fs::read_to_string(&path).expect("read a source file");
        let name = path
            .strip_prefix(&root)
            .unwrap_or(&path)
            .display()
            .to_string();
        let found = stray_marks(&text);
        problems.extend(
            found
                .into_iter()
                .map(|finding| format!("{name}:{}: {}", finding.line, finding.what)),
        );
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn assertions_for_debug_builds_are_in_packages_that_have_them_on() {
    let root = workspace_root();
    let mut paths = Vec::new();
    let profiles = fs::read_to_string(root.join("Cargo.toml")).expect("read Cargo.toml");
    files(&root, &["rs"], &mut paths);
    let read = |path: &Path| fs::read_to_string(path).expect("read a file of the project");
    for path in paths
        .iter()
        .filter(|path| read(path).contains(concat!("debug", "_assert")))
    {
        let mut manifests = path.ancestors().map(|folder| folder.join("Cargo.toml"));
        let manifest = read(
            &manifests
                .find(|file| file.exists())
                .expect("a file has a package"),
        );
        let name = manifest
            .split('"')
            .nth(1)
            .expect("a manifest begins with its name");
        let line = format!("\n{name}.debug-assertions = true");
        assert!(
            profiles.contains(&line),
            "for {}, Cargo.toml needs: {line}",
            path.display()
        );
    }
}

/// Conflict markers of a merge.
fn merge_conflicts(text: &str) -> Vec<Finding> {
    let is_mark = |line: &str| line.starts_with("<<<<<<< ") || line.starts_with(">>>>>>> ");
    let marked = text.lines().enumerate().filter(|(_, line)| is_mark(line));
    marked
        .map(|(number, line)| Finding {
            line: number + 1,
            what: line.to_owned(),
        })
        .collect()
}

#[test]
fn no_merge_conflict_is_left() {
    let root = workspace_root();
    let mut paths = Vec::new();
    files(&root, CODE, &mut paths);
    files(&root, TEXT, &mut paths);
    for path in paths {
        let text = fs::read_to_string(&path).expect("read a file of the project");
        assert_eq!(merge_conflicts(&text), [], "{}", path.display());
    }
    assert_eq!(
        merge_conflicts("a\n<<<<<<< HEAD\nb\n=======\nc\n>>>>>>> other\n").len(),
        2
    );
}

/// Names of planted defects behind their `#[cfg(bug = "name")]`, and a finding for each defect
/// without it.
fn planted(text: &str) -> (Vec<String>, Vec<Finding>) {
    let mut names = Vec::new();
    let mut loose = Vec::new();
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let call = concat!("planted", "::is_on(\"");
    for (at, line) in lines.iter().enumerate() {
        let Some(name) = line
            .split(call)
            .nth(1)
            .and_then(|rest| rest.split('"').next())
        else {
            continue;
        };
        let gate = format!("#[cfg(bug = \"{name}\")]");
        // The attribute is up to eight lines above: the statement that it gates may have several
        // lines.
        let is_gated = lines[at.saturating_sub(8)..at].contains(&gate.as_str());
        if is_gated {
            names.push(name.to_owned());
        } else {
            loose.push(Finding {
                line: at + 1,
                what: format!("{name} is in every build"),
            });
        }
    }
    (names, loose)
}

#[test]
fn planted_defects_are_gated_and_listed() {
    let root = workspace_root();
    let mut paths = Vec::new();
    files(&root, CODE, &mut paths);
    let mut found = BTreeSet::new();
    let mut problems = Vec::new();
    for path in paths
        .into_iter()
        .filter(|path| path.extension().is_some_and(|ending| ending == "rs"))
    {
        let (names, loose) = planted(&fs::read_to_string(&path).expect("read a source file"));
        found.extend(names);
        problems.extend(
            loose
                .into_iter()
                .map(|finding| format!("{}: {finding:?}", path.display())),
        );
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    let list =
        fs::read_to_string(root.join("simulation/bugs.txt")).expect("read the list of defects");
    let listed = list
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split(' ').next());
    assert_eq!(found, listed.map(str::to_owned).collect());
    assert!(found.len() >= 20, "{found:?}");
}

#[test]
fn an_ungated_defect_is_found() {
    let call = concat!("if log_format::planted", "::is_on(\"a\") {");
    assert_eq!(
        planted(&format!("#[cfg(bug = \"a\")]\n{call}\n")),
        (vec!["a".to_owned()], Vec::new())
    );
    assert_eq!(
        planted(&format!("#[cfg(bug = \"b\")]\n{call}\n")).1.len(),
        1
    );
}

#[test]
fn a_stray_mark_is_found() {
    let mark = concat!("TO", "DO");
    assert_eq!(stray_marks(&format!("// {mark}: later\n")).len(), 1);
    assert_eq!(
        stray_marks(&format!("// {mark} (docs/internals/log.md): later\n")),
        []
    );
    assert_eq!(stray_marks("// a method\n"), []);
}
