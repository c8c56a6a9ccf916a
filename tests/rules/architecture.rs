//! Packages use each other as `ALLOWED` says, and some dependencies in one place only.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: this one runs cargo and reads the project"
)]

mod imports;
mod module;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use self::imports::Modules;

/// Our crates and what each may depend on, of ours, separated by spaces.
const ALLOWED: &[(&str, &str)] = &[
    ("event-derive", ""),
    ("log-format", "event-derive"),
    ("sip", ""),
    ("console", ""),
    ("rules", ""),
    ("btrfs-calls", ""),
    ("user-text", ""),
    ("plumbing", "log-format"),
    ("consensus", "log-format"),
    ("sensors", "sip log-format"),
    ("engine-protocol", "log-format user-text"),
    ("api-types", "log-format"),
    ("projections", "engine-protocol log-format user-text"),
    (
        "api",
        "api-types projections engine-protocol log-format numbering",
    ),
    ("traffic", "sip log-format"),
    ("numbering", "log-format"),
    (
        "calls",
        "api-types engine-protocol log-format numbering sensors",
    ),
    (
        "actuators",
        "log-format sensors projections plumbing user-text",
    ),
    (
        "engines",
        "log-format engine-protocol btrfs-calls numbering plumbing traffic user-text",
    ),
    ("node", "log-format consensus projections"),
    (
        "config",
        "actuators api-types consensus engines log-format node projections",
    ),
    (
        "cli",
        "actuators api-types config consensus engine-protocol engines log-format node numbering plumbing projections",
    ),
    (
        "host",
        "actuators api api-types calls config consensus engine-protocol engines log-format node plumbing projections sensors sip",
    ),
    (
        "bench",
        "actuators api-types cli config consensus engines host log-format projections sensors sip traffic",
    ),
    (
        "palisade",
        "actuators api api-types bench calls cli config console engines host log-format node projections sensors traffic",
    ),
    (
        "simulation",
        "node log-format consensus projections engine-protocol",
    ),
    ("fuzz", "calls engines log-format projections sensors sip"),
    (
        "cluster-tests",
        "actuators api api-types bench calls cli config console engines host log-format projections sensors sip traffic",
    ),
];

/// Dependencies that only these crates, separated by spaces, may use (deny.toml, `wrappers`).
const WRAPPED: &[(&str, &str)] = &[
    ("warp", "api"),
    ("maxminddb", "sensors"),
    ("pcap", "sensors engines"),
    ("raft", "consensus"),
    ("bincode", "log-format"),
    ("sled", "host"),
    ("aya", "actuators engines"),
    ("encoding_rs", "user-text"),
    ("procfs-core", "plumbing"),
];

/// The folders of `projections/src`. Each may use only those before it.
const SUBJECTS: &[&str] = &[
    "common",
    "cluster",
    "access",
    "lists",
    "mail",
    "inventory",
    "sites",
    "networks",
    "copies",
    "customers",
    "servers",
    "failover",
    "tasks",
    "protection",
    "audit",
    "model",
    "alerts",
];

type Graph = BTreeMap<String, BTreeSet<String>>;

fn workspace_root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

fn cargo(words: &str) -> String {
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .args(words.split(' '))
        .args(["--locked", "--offline"])
        .current_dir(workspace_root());
    let output = cargo.output().expect("run cargo");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).expect("cargo prints UTF-8")
}

/// Direct dependencies of each workspace crate, of every kind.
fn graph() -> Graph {
    let printed = cargo("metadata --format-version=1 --no-deps");
    let metadata: Value = serde_json::from_str(&printed).expect("cargo metadata prints JSON");
    let packages = metadata["packages"].as_array().expect("packages");
    let name = |value: &Value| value["name"].as_str().expect("name").to_owned();
    packages
        .iter()
        .map(|package| {
            let dependencies = package["dependencies"].as_array().expect("dependencies");
            (name(package), dependencies.iter().map(name).collect())
        })
        .collect()
}

fn violations(graph: &Graph) -> Vec<String> {
    let ours: BTreeSet<&str> = ALLOWED.iter().map(|(name, _)| *name).collect();
    let mut found = Vec::new();
    for (from, dependencies) in graph {
        let Some((_, allowed)) = ALLOWED.iter().find(|(name, _)| name == from) else {
            found.push(format!("{from} is a package that ALLOWED does not list"));
            continue;
        };
        for to in dependencies {
            if ours.contains(to.as_str()) && !allowed.split(' ').any(|one| one == to) {
                found.push(format!("{from} may not depend on {to}"));
            }
            if WRAPPED
                .iter()
                .any(|(wrapped, only)| wrapped == to && !only.split(' ').any(|user| user == from))
            {
                found.push(format!("{from} may not use {to}"));
            }
        }
    }
    found
}

#[test]
fn crates_depend_only_on_what_architecture_md_allows() {
    assert_eq!(violations(&graph()), Vec::<String>::new());
}

#[test]
fn a_forbidden_edge_is_found() {
    let mut broken = graph();
    broken
        .get_mut("projections")
        .expect("projections")
        .insert("consensus".to_owned());
    broken
        .get_mut("sensors")
        .expect("sensors")
        .insert("warp".to_owned());
    broken.insert("shortcuts".to_owned(), BTreeSet::new());
    assert_eq!(
        violations(&broken),
        [
            "projections may not depend on consensus",
            "sensors may not use warp",
            "shortcuts is a package that ALLOWED does not list",
        ]
    );
}

#[test]
fn deny_toml_names_the_same_single_users() {
    let text = std::fs::read_to_string(workspace_root().join("deny.toml")).expect("read deny.toml");
    for (wrapped, only) in WRAPPED
        .iter()
        .filter(|(wrapped, _)| graph().values().any(|uses| uses.contains(*wrapped)))
    {
        let users = Vec::from_iter(only.split(' '));
        let line = format!("{{ crate = \"{wrapped}\", wrappers = {users:?} }}");
        assert!(text.contains(&line), "deny.toml lacks {line}");
    }
}

#[test]
fn modules_of_the_runtime_import_downwards_only() {
    let modules = Modules::read(&workspace_root().join("src/host"), "runtime");
    assert_eq!(modules.circles(), [""; 0]);
}

#[test]
fn the_folders_of_engines_import_downwards_only() {
    let modules = Modules::read_package(&workspace_root().join("src/engines"));
    assert_eq!(modules.circle_below(&[]), None);
}

#[test]
fn each_subject_of_projections_uses_only_those_before_it() {
    let modules = Modules::read_package(&workspace_root().join("projections/src"));
    assert_eq!(modules.breaches_of_order(SUBJECTS), [""; 0]);
}

#[test]
fn a_circle_of_folders_is_found_also_through_the_root() {
    let circle = |back: &str| {
        let mut modules = Modules::default();
        modules.add(&[""; 0], "mod one;\nmod two;\npub use self::one::One;");
        modules.add(&["one"], "mod deep;");
        modules.add(&["one", "deep"], "use crate::two::Two;");
        modules.add(&["two"], back);
        modules.circle_below(&[])
    };
    assert_eq!(circle("use std::fmt;"), None);
    for back in ["use crate::one::One;", "use crate::One;"] {
        assert_eq!(circle(back).as_deref(), Some("one -> two -> one"), "{back}");
    }
}

#[test]
fn breaches_of_an_order_are_found() {
    let breaches = |text: &str| {
        let mut modules = Modules::default();
        modules.add(
            &[""; 0],
            "mod low; mod mid; mod top; pub use top::Top as Last;",
        );
        modules.add(&["low"], "pub struct Low;");
        modules.add(
            &["mid"],
            "mod deep; #[cfg(test)] mod samples; use crate::low::Low; struct Mid;",
        );
        modules.add(&["mid", "deep"], text);
        modules.add(&["mid", "samples"], "use crate::top::Top;");
        modules.add(&["top"], "use crate::mid::Mid; pub struct Top;");
        modules.breaches_of_order(&["low", "mid", "top"])
    };
    for text in [
        "use crate::{low::Low, top::Top};",
        "use crate::Last;",
        "fn f(all: Vec<super::super::top::Top>) {}",
        "fn f() { assert!(matches!(g(), crate::top::Top)); }",
        "m! { use crate::{low::Low, top::Top}; }",
        "#[cfg(test)] fn f() {} use crate::top::Top;",
    ] {
        assert_eq!(breaches(text), ["mid::deep uses top::Top"], "{text}");
    }
    for text in [
        "impl crate::low::Low {}",
        "use crate::low; impl low::Low {}",
        "use super::Low as Other; impl Other {}",
    ] {
        assert_eq!(
            breaches(text),
            ["mid::deep adds methods to low::Low"],
            "{text}"
        );
    }
    for text in [
        "use super::Mid; impl Mid {} struct Low; impl Low {}",
        "impl From<u8> for crate::low::Low {}",
        "#[cfg(test)] impl crate::low::Low {}",
        "#[cfg(test)] mod checks { use crate::top::Top; }",
    ] {
        assert_eq!(breaches(text), [""; 0], "{text}");
    }

    let mut modules = Modules::default();
    modules.add(&["new"], "");
    assert_eq!(
        modules.breaches_of_order(&[]),
        ["new has no place in the order"]
    );
}

#[test]
fn the_integration_tests_give_each_dependency_all_its_features() {
    let with_features = |selection: &str| {
        let tree = cargo(&format!(
            "tree {selection} --prefix none --format {{p}}:{{f}}"
        ));
        let foreign = tree
            .lines()
            .filter(|line| !line.is_empty() && !line.contains(" (/"));
        BTreeSet::from_iter(foreign.map(|line| line.trim_end_matches(" (*)").to_owned()))
    };
    let all = with_features("--workspace");
    let of_tests = with_features("--package cluster-tests");
    let lacking = Vec::from_iter(all.difference(&of_tests));
    assert!(
        lacking.is_empty(),
        "add to tests/Cargo.toml, or `make quick` compiles twice: {lacking:?}"
    );
}

#[test]
fn circles_of_imports_are_found() {
    let circles = |texts: &[(&[&str], &str)]| {
        let mut modules = Modules::default();
        texts
            .iter()
            .for_each(|(place, text)| modules.add(place, text));
        modules.circles()
    };
    let top = &["a"][..];
    let one = &["a", "one"][..];
    let two = &["a", "two"][..];
    let root = (top, "mod one;\nmod two;\nuse self::one::{self, One};");
    assert_eq!(
        circles(&[
            root,
            (one, "use super::two::{x::Y, Two};"),
            (two, "use std::fmt;")
        ]),
        [""; 0]
    );
    for back in [
        "use super::one::One;",
        "use crate::a::{one::One as Other};",
        "fn f() { crate::a::one::f() }",
        "fn f() { assert!(g(crate::a::one::f())) }",
    ] {
        let found = circles(&[root, (one, "use super::two::{x::Y, Two};"), (two, back)]);
        assert_eq!(found, ["a::one -> a::two -> a::one"], "{back}");
    }
    let parent = circles(&[root, (one, "fn f() { super::helper() }"), (two, "")]);
    assert_eq!(
        parent,
        ["a -> a::one -> a"],
        "what is not in a child is in the parent"
    );
    // An inline module is part of its file, and neither comments nor texts import anything.
    let text = "// use super::one::One;\nconst TEXT: &str = r#\"super::one::f\"#;\nmod tests { use super::*; }";
    assert_eq!(
        circles(&[root, (one, "use super::two::Two;"), (two, text)]),
        [""; 0]
    );
    // No circle of files, but one of folders.
    let deep_one = &["a", "one", "x"][..];
    let deep_two = &["a", "two", "x"][..];
    let folders = [
        (top, ""),
        (one, "mod x;"),
        (two, "mod x;"),
        (deep_one, "use crate::a::two::Two;"),
        (deep_two, "use super::super::one::One;"),
    ];
    assert_eq!(circles(&folders), ["a::one -> a::two -> a::one"]);
}
