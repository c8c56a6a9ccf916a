//! `golden/levels.txt` against the code. A host stops at an event that it cannot read, so a schema
//! or variant that is written too early stops every older host of a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use log_format::codec;
use log_format::event::{Kind, LEVEL, OLDEST_LEVEL};
use log_format::ids::Level;

use super::{FormatPage, payloads};

const ADD_A_ROW: &str =
    "give each a row in golden/levels.txt, as docs/internals/versions.md explains";

/// How many schemas and variants every host reads. They have no row, so a new one without a row
/// shows in this number. It grows only when [`OLDEST_LEVEL`] rises, by the rows that go then.
const READ_BY_EVERY_HOST: usize = 677;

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
fn every_new_schema_and_variant_has_a_row() {
    let rows = rows();
    let schemas = Kind::ALL
        .iter()
        .flat_map(|kind| (1..=kind.schema()).map(|schema| row_of(*kind, schema)));
    let names: BTreeSet<String> = schemas.chain(FormatPage::read().variants()).collect();
    assert_eq!(
        rows.keys().find(|name| !names.contains(*name)),
        None,
        "the code lacks this row"
    );
    assert_eq!(
        names.len() - rows.len(),
        READ_BY_EVERY_HOST,
        "new schemas or variants: {ADD_A_ROW}"
    );
    assert!(
        rows.values()
            .all(|level| OLDEST_LEVEL < *level && *level <= LEVEL),
        "{rows:?}"
    );
}

#[test]
fn an_event_has_the_highest_level_of_its_schema_and_its_variants() {
    let page = FormatPage::read();
    let rows = rows();
    for payload in payloads()
        .into_iter()
        .filter(|payload| payload.schema == payload.kind.schema())
    {
        let event =
            codec::decode(payload.kind, payload.schema, &payload.bytes).expect("it decodes");
        let names = page
            .parse_payload(&payload)
            .into_keys()
            .chain([row_of(payload.kind, payload.schema)]);
        let highest = names.filter_map(|name| rows.get(&name).copied()).max();
        let needed = Some(event.level()).filter(|level| *level > OLDEST_LEVEL);
        assert_eq!(
            needed, highest,
            "{}: see src/event/versions.rs",
            payload.name
        );
    }
}

/// The decoder names the number of variants when it refuses one, so the page can lack none.
#[test]
fn the_code_has_no_variant_that_the_page_lacks() {
    let page = FormatPage::read();
    let mut counted = BTreeSet::new();
    for payload in payloads()
        .into_iter()
        .filter(|payload| payload.schema == payload.kind.schema())
    {
        // The choices of IPv4 and IPv6 belong to libraries.
        let variants = page
            .parse_payload(&payload)
            .into_iter()
            .filter(|(variant, _)| !variant.contains(" IPv"));
        for (variant, (choice, bytes_left)) in variants {
            let mut bytes = payload.bytes.clone();
            bytes[payload.bytes.len() - bytes_left] = 250;
            let refusal =
                codec::decode(payload.kind, payload.schema, &bytes).expect_err("no such variant");
            let count = page.table(&choice, "Number").len();
            let is_counted = refusal.to_string().contains(&format!("0 <= i < {count}\""));
            assert!(
                is_counted,
                "FORMAT.md has {count} variants beside {variant}: {refusal}; {ADD_A_ROW}"
            );
            counted.insert(choice);
        }
    }
    assert!(counted.contains("VpsOption") && counted.contains("Step"));
}
