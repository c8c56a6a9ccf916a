//! Rules that no compiler checks: references of marks, merge conflicts, planted defects.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: this one reads the project"
)]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use proc_macro2::{TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Expr, Lit};

use super::files::files;
use super::syntax::{rust_files, track_conditions};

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

/// The defects that the code asks for with `planted::is_on("name")`.
#[derive(Default)]
struct PlantedDefects {
    conditions: Vec<String>,
    /// Those behind their own `#[cfg(bug = "name")]`.
    gated: BTreeSet<String>,
    ungated: Vec<String>,
}

impl PlantedDefects {
    fn of(file: &syn::File) -> Self {
        let mut defects = Self::default();
        defects.visit_file(file);
        defects
    }

    fn record(&mut self, name: String) {
        if self.conditions.contains(&format!("bug={name:?}")) {
            self.gated.insert(name);
        } else {
            self.ungated.push(name);
        }
    }

    fn search_tokens(&mut self, tokens: TokenStream) {
        let mut follows_is_on = false;
        for token in tokens {
            if let TokenTree::Group(group) = &token {
                if follows_is_on && let Ok(name) = syn::parse2::<syn::LitStr>(group.stream()) {
                    self.record(name.value());
                }
                self.search_tokens(group.stream());
            }
            follows_is_on = matches!(&token, TokenTree::Ident(name) if name == "is_on");
        }
    }
}

impl Visit<'_> for PlantedDefects {
    track_conditions!();

    fn visit_expr_call(&mut self, call: &syn::ExprCall) {
        // The call's own attributes come first, since they may be its gate.
        visit::visit_expr_call(self, call);
        if let Expr::Path(function) = &*call.func
            && function.path.segments.last().unwrap().ident == "is_on"
            && let Some(Expr::Lit(argument)) = call.args.first()
            && let Lit::Str(name) = &argument.lit
        {
            self.record(name.value());
        }
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        self.search_tokens(call.tokens.clone());
    }
}

#[test]
fn planted_defects_are_gated_and_listed() {
    let root = workspace_root();
    let mut found = BTreeSet::new();
    let mut problems = Vec::new();
    for file in rust_files() {
        if !file.text.contains("planted::is_on") {
            continue;
        }
        let defects = PlantedDefects::of(&file.parse());
        found.extend(defects.gated);
        for name in defects.ungated {
            problems.push(format!("{}: {name} is in every build", file.path));
        }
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
    let defects = |body: &str| {
        let file = syn::parse_file(&format!("fn f() {{ {body} }}")).unwrap();
        PlantedDefects::of(&file)
    };
    for body in [
        r#"#[cfg(bug = "a")] if planted::is_on("a") {}"#,
        r#"#[cfg(bug = "a")] let all = vec![g(planted::is_on("a"))];"#,
    ] {
        assert_eq!(Vec::from_iter(defects(body).gated), ["a"], "{body}");
        assert_eq!(defects(body).ungated, [""; 0], "{body}");
    }
    for body in [
        r#"#[cfg(bug = "b")] if planted::is_on("a") {}"#,
        r#"#[cfg(bug = "a")] g(); if planted::is_on("a") {}"#,
        r#"assert!(planted::is_on("a"));"#,
    ] {
        assert_eq!(defects(body).ungated, ["a"], "{body}");
    }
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
