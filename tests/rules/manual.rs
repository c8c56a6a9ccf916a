//! Checks the manual's links and length, and that the messages it quotes are in the source.

#![cfg(test)]
#![expect(clippy::disallowed_methods, reason = "tests are shells: this one reads the project")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use super::files::files;
use super::tidy::workspace_root;

/// The manual for users stays below so many words, as `wc -w` counts them.
const MANUAL_WORDS: usize = 50_000;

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
    kept.map(|c| if c == ' ' { '-' } else { c.to_ascii_lowercase() }).collect()
}

fn anchors(text: &str) -> BTreeSet<String> {
    prose(text).filter(|line| line.starts_with('#')).map(anchor).collect()
}

/// The targets of a page's links to files of the project.
fn links(text: &str) -> Vec<&str> {
    let targets = prose(text).flat_map(|line| line.split("](").skip(1));
    let targets = targets.filter_map(|rest| rest.split(')').next());
    targets.filter(|target| !target.contains("://") && !target.contains(' ')).collect()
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
            let has_heading =
                || heading.is_empty() || pages.get(&path).is_some_and(|text| anchors(text).contains(heading));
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
        let linked = links(text).into_iter().filter_map(|link| link.split('#').next());
        let linked = linked.map(|file| target(&page, file)).filter(|path| pages.contains_key(path));
        next.extend(linked.filter(|path| found.insert(path.clone())));
    }
    let lost: Vec<_> = pages.keys().filter(|page| !found.contains(*page)).collect();
    assert!(lost.is_empty(), "no page links to {lost:?}");
}

#[test]
fn the_manual_for_users_is_short() {
    let docs = workspace_root().join("docs");
    let is_for_users =
        |page: &Path| !["internals", "reference"].iter().any(|folder| page.starts_with(docs.join(folder)));
    let texts = pages(&docs).into_iter().filter(|(page, _)| is_for_users(page));
    let words: usize = texts.map(|(_, text)| text.split_whitespace().count()).sum();
    assert!((1..MANUAL_WORDS).contains(&words), "the manual for users has {words} words");
}

/// The code spans in the first column of a page's tables, split at the parts that vary.
fn messages(text: &str) -> impl Iterator<Item = &str> {
    let cells = prose(text).filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
    let quoted = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
    quoted.flat_map(|message| message.split('…')).map(str::trim).filter(|part| !part.is_empty())
}

#[test]
fn messages_in_troubleshooting_are_in_the_source() {
    let root = workspace_root();
    let mut paths = Vec::new();
    for folder in ["src", "api/src", "consensus/src", "log-format/src", "projections/src", "sensors/src"] {
        files(&root.join(folder), &["rs"], &mut paths);
    }
    // The source wraps long messages, so its lines are joined.
    let mut source = String::new();
    for path in paths {
        let text = fs::read_to_string(path).expect("read a source file");
        for line in text.lines() {
            let line = line.trim();
            source.push_str(line.strip_suffix('\\').unwrap_or(line));
        }
    }
    let page = fs::read_to_string(root.join("docs/troubleshooting.md")).expect("read the page");
    let unknown: Vec<_> = messages(&page).filter(|message| !source.contains(message)).collect();
    assert!(20 < messages(&page).count(), "the page has no messages");
    assert!(unknown.is_empty(), "not in the source: {unknown:?}");
}

#[test]
fn the_threat_table_names_files_and_tests_that_exist() {
    let (root, mut paths) = (workspace_root(), Vec::new());
    files(&root, &["rs"], &mut paths);
    let source: String =
        paths.iter().map(|path| fs::read_to_string(path).expect("read a source file")).collect();
    let page = fs::read_to_string(root.join("docs/internals/threats.md")).expect("read the page");
    assert_eq!(page.lines().filter(|line| line.starts_with("| T")).count(), 48);
    for name in page.split('`').skip(1).step_by(2) {
        assert!(root.join(name).exists() || source.contains(&format!("fn {name}(")), "{name}");
    }
}

#[test]
fn headings_links_and_messages_are_recognised() {
    assert_eq!(anchor("## Who's `exempt`, and why?"), "whos-exempt-and-why");
    assert_eq!(links("see [a](b.md#c)\n```\n[d](e)\n```\n[f](https://g)"), ["b.md#c"]);
    assert_eq!(messages("| `a … b` (`c`) | `d` |").collect::<Vec<_>>(), ["a", "b", "c"]);
}
