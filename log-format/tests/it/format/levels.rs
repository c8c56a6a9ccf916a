//! `golden/levels.txt` against the code. A host stops at an event that it cannot read, so a schema
//! or variant that is written too early stops every older host of a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use log_format::codec;
use log_format::event::{Kind, LEVEL};
use log_format::ids::Level;

use super::{Page, payloads};

const ADD_A_ROW: &str = "give each a row in golden/levels.txt, as docs/internals/versions.md explains";

fn rows() -> BTreeMap<String, Level> {
    let text = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/golden/levels.txt"));
    let row = |line: &str| {
        let (level, name) = line.split_once(' ').expect("a level and a name");
        (name.to_owned(), Level::new(level.parse().expect("a level")))
    };
    text.expect("the file")
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(row)
        .collect()
}

fn row_of(kind: Kind, schema: u16) -> String {
    format!("{}, schema {schema}", kind.name())
}

#[test]
fn every_schema_and_variant_has_a_row() {
    let rows = rows();
    let schemas = Kind::ALL.iter().flat_map(|kind| (1..=kind.schema()).map(|schema| row_of(*kind, schema)));
    let names: BTreeSet<String> = schemas.chain(Page::read().variants()).collect();
    let missing: Vec<_> = names.iter().filter(|name| !rows.contains_key(*name)).collect();
    assert!(missing.is_empty(), "{missing:#?}: {ADD_A_ROW}");
    assert_eq!(rows.keys().find(|name| !names.contains(*name)), None, "a row is never removed or renamed");
    assert_eq!(rows.values().max(), Some(&LEVEL));
}

#[test]
fn an_event_has_the_highest_level_of_its_schema_and_its_variants() {
    let (page, rows) = (Page::read(), rows());
    for payload in payloads() {
        let (kind, schema) = (payload.kind, payload.schema);
        assert_eq!(Some(&kind.level_of(schema)), rows.get(&row_of(kind, schema)), "{}", payload.name);
        let event = codec::decode(kind, schema, &payload.bytes).expect("it decodes");
        if event.schema() == schema {
            let names = page.take_apart(&payload).into_keys().chain([row_of(kind, schema)]);
            let highest = names.filter_map(|name| rows.get(&name).copied()).max();
            assert_eq!(Some(event.level()), highest, "{}: see src/event/versions.rs", payload.name);
        }
    }
}

/// The decoder names the number of variants when it refuses one, so the page can lack none.
#[test]
fn the_code_has_no_variant_that_the_page_lacks() {
    let page = Page::read();
    let mut counted = BTreeSet::new();
    for payload in payloads().into_iter().filter(|payload| payload.schema == payload.kind.schema()) {
        // The choices of IPv4 and IPv6 belong to libraries.
        let own = page.take_apart(&payload).into_iter().filter(|(variant, _)| !variant.contains(" IPv"));
        for (variant, (choice, bytes_left)) in own {
            let mut bytes = payload.bytes.clone();
            bytes[payload.bytes.len() - bytes_left] = 250;
            let refusal = codec::decode(payload.kind, payload.schema, &bytes).expect_err("no such variant");
            let count = page.table(&choice, "Number").len();
            let is_counted = refusal.to_string().contains(&format!("0 <= i < {count}\""));
            assert!(is_counted, "FORMAT.md has {count} variants beside {variant}: {refusal}; {ADD_A_ROW}");
            counted.insert(choice);
        }
    }
    assert!(counted.contains("VpsOption") && counted.contains("Step"));
}
