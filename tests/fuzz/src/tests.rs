use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::TARGETS;

const CORPUS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/corpus");
/// These parsers know many kinds of message, so their corpora need more inputs.
const OF_SENSORS: [&str; 9] = [
    "dns",
    "hep",
    "mmdb",
    "packet",
    "reassembly",
    "records",
    "stream",
    "tftp",
    "websocket",
];

fn inputs(target: &str) -> Vec<Vec<u8>> {
    let files = fs::read_dir(Path::new(CORPUS).join(target)).unwrap();
    files
        .map(|file| fs::read(file.unwrap().path()).unwrap())
        .collect()
}

#[test]
fn each_corpus_has_its_target() {
    let folders: BTreeSet<_> = fs::read_dir(CORPUS)
        .unwrap()
        .map(|folder| folder.unwrap().file_name().into_string().unwrap())
        .collect();
    let targets = BTreeSet::from(TARGETS.map(|(name, _)| name.to_owned()));
    assert_eq!(folders, targets);
}

#[test]
fn each_input_is_read_whole_and_cut() {
    for (name, target) in TARGETS {
        let inputs = inputs(name);
        let least = if OF_SENSORS.contains(&name) { 5 } else { 3 };
        assert!(inputs.len() >= least, "{name} has {} inputs", inputs.len());
        for bytes in inputs {
            target(&bytes);
            for end in (0..bytes.len()).step_by(bytes.len() / 200 + 1) {
                target(&bytes[..end]);
            }
        }
    }
}

/// Otherwise a search would never get past the first check.
#[test]
fn some_inputs_are_accepted_by_the_rules() {
    use projections::model::fuzzing::{manifest, site};

    assert!(inputs("manifest").iter().any(|bytes| manifest(bytes) > 0));
    assert!(inputs("site").iter().any(|bytes| site(bytes) > 0));
    let mut calls = inputs("calls")
        .into_iter()
        .flat_map(|bytes| calls::fuzzing::packets(&bytes));
    assert!(calls.any(|call| call.mos.is_some()));
}
