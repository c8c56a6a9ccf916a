//! Checks the manual's links and length, and that it leaves versions to the changelog.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: this one reads the project"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use super::files::files;
use super::tidy::workspace_root;

/// The most task pages: all of `docs` except the reference and the internals.
const MAX_TASK_PAGES: usize = 30;
/// The most words of all task pages together, as `wc -w` counts them.
const MAX_TASK_WORDS: usize = 28_000;

/// The lines of a page outside of code blocks, where headings and links count.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    text.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// GitHub's anchor for a heading.
fn anchor(heading: &str) -> String {
    let kept = heading.trim_start_matches('#').trim().chars();
    let kept = kept.filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.map(|c| {
        if c == ' ' {
            '-'
        } else {
            c.to_ascii_lowercase()
        }
    })
    .collect()
}

fn anchors(text: &str) -> BTreeSet<String> {
    prose(text)
        .filter(|line| line.starts_with('#'))
        .map(anchor)
        .collect()
}

/// The targets of a page's links to files of the project.
fn links(text: &str) -> Vec<&str> {
    let targets = prose(text).flat_map(|line| line.split("](").skip(1));
    let targets = targets.filter_map(|rest| rest.split(')').next());
    targets
        .filter(|target| !target.contains("://") && !target.contains(' '))
        .collect()
}

/// The path of a link's target.
fn target(page: &Path, file: &str) -> PathBuf {
    if file.is_empty() {
        return page.to_owned();
    }
    let mut path = page.parent().unwrap_or(page).to_owned();
    for part in file.split('/').filter(|part| *part != ".") {
        match part {
            ".." => _ = path.pop(),
            name => path.push(name),
        }
    }
    path
}

fn pages(folder: &Path) -> BTreeMap<PathBuf, String> {
    let mut paths = Vec::new();
    files(folder, &["md"], &mut paths);
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).expect("read a page");
        (path, text)
    };
    paths.into_iter().map(read).collect()
}

#[test]
fn links_point_to_existing_files_and_headings() {
    let pages = pages(&workspace_root());
    let mut broken = Vec::new();
    for (page, text) in &pages {
        for link in links(text) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let path = target(page, file);
            let has_heading = || {
                heading.is_empty()
                    || pages
                        .get(&path)
                        .is_some_and(|text| anchors(text).contains(heading))
            };
            if !path.exists() || !has_heading() {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn every_page_of_the_manual_is_linked() {
    let docs = workspace_root().join("docs");
    let start = docs.join("README.md");
    let pages = pages(&docs);
    let mut found = BTreeSet::from([start.clone()]);
    let mut next = vec![start];
    while let Some(page) = next.pop() {
        let text = pages.get(&page).map_or("", String::as_str);
        let linked = links(text)
            .into_iter()
            .filter_map(|link| link.split('#').next());
        let linked = linked
            .map(|file| target(&page, file))
            .filter(|path| pages.contains_key(path));
        next.extend(linked.filter(|path| found.insert(path.clone())));
    }
    let lost: Vec<_> = pages.keys().filter(|page| !found.contains(*page)).collect();
    assert!(lost.is_empty(), "no page links to {lost:?}");
}

fn task_pages() -> BTreeMap<PathBuf, String> {
    let docs = workspace_root().join("docs");
    let mut pages = pages(&docs);
    for folder in ["internals", "reference"] {
        pages.retain(|page, _| !page.starts_with(docs.join(folder)));
    }
    pages
}

#[test]
fn the_manual_for_users_is_short() {
    let pages = task_pages();
    let words: usize = pages
        .values()
        .map(|text| text.split_whitespace().count())
        .sum();
    assert!(
        (1..=MAX_TASK_PAGES).contains(&pages.len()),
        "the manual has {} task pages",
        pages.len()
    );
    assert!(words <= MAX_TASK_WORDS, "the task pages have {words} words");
}

/// The sentences of a page that name one of these versions.
fn sentences_with_versions<'a>(text: &'a str, versions: &[&str]) -> Vec<&'a str> {
    let names_version = |sentence: &&str| {
        let mut numbers =
            sentence.split(|character: char| !character.is_ascii_digit() && character != '.');
        numbers.any(|number| versions.contains(&number.trim_matches('.')))
    };
    let paragraphs = text.split("\n\n");
    let sentences = paragraphs
        .flat_map(|paragraph| paragraph.split(". "))
        .flat_map(|part| part.split(".\n"));
    sentences.filter(names_version).collect()
}

#[test]
fn task_pages_leave_versions_to_the_changelog() {
    let changelog =
        fs::read_to_string(workspace_root().join("CHANGELOG.md")).expect("read the changelog");
    let headings = changelog
        .lines()
        .filter_map(|line| line.strip_prefix("## "));
    let first_words = headings.filter_map(|heading| heading.split([',', ' ']).next());
    let versions = Vec::from_iter(first_words.filter(|word| word.contains('.')));
    assert!(
        versions.contains(&env!("CARGO_PKG_VERSION")),
        "the changelog has only {versions:?}"
    );
    for (page, text) in task_pages() {
        // A test of `node` requires that page to quote the refusal of a host that is too old.
        let is_refusal = |line: &&str| {
            page.ends_with("upgrade.md") && line.starts_with("A rolling upgrade works from")
        };
        let text = Vec::from_iter(text.lines().filter(|line| !is_refusal(line))).join("\n");
        let sentences = sentences_with_versions(&text, &versions);
        assert!(
            sentences.is_empty(),
            "{} names a version: {sentences:?}",
            page.display()
        );
    }
}

#[test]
fn the_threat_table_names_files_and_tests_that_exist() {
    let root = workspace_root();
    let mut paths = Vec::new();
    files(&root, &["rs"], &mut paths);
    let source: String = paths
        .iter()
        .map(|path| fs::read_to_string(path).expect("read a source file"))
        .collect();
    let page = fs::read_to_string(root.join("docs/internals/threats.md")).expect("read the page");
    assert_eq!(
        page.lines().filter(|line| line.starts_with("| T")).count(),
        48
    );
    for name in page.split('`').skip(1).step_by(2) {
        assert!(
            root.join(name).exists() || source.contains(&format!("fn {name}(")),
            "{name}"
        );
    }
}

#[test]
fn headings_links_and_versions_are_recognised() {
    assert_eq!(anchor("## Who's `exempt`, and why?"), "whos-exempt-and-why");
    assert_eq!(
        links("see [a](b.md#c)\n```\n[d](e)\n```\n[f](https://g)"),
        ["b.md#c"]
    );
    let text = "Use 10.0.1.0. It is new in 0.1.0.\nDone.";
    assert_eq!(
        sentences_with_versions(text, &["0.1.0"]),
        ["It is new in 0.1.0"]
    );
}
