//! Replays the corpora of `make fuzz-guests` with the ordinary compiler.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they read their inputs"
)]

use std::fs;
use std::path::{Path, PathBuf};

#[path = "../fuzz/src/download.rs"]
mod download;

/// The name of a target, and its function, which returns how much the cluster has accepted, if
/// known.
type Target = (&'static str, fn(&[u8]) -> Option<usize>);

fn without_count(run: fn(&[u8]), bytes: &[u8]) -> Option<usize> {
    run(bytes);
    None
}

const TARGETS: [Target; 7] = [
    ("agent", |bytes| {
        without_count(engines::fuzzing::agent, bytes)
    }),
    ("calls", |bytes| {
        Some(
            calls::fuzzing::packets(bytes)
                .iter()
                .filter_map(|call| call.mos)
                .count(),
        )
    }),
    ("download", |bytes| without_count(download::run, bytes)),
    ("export", |bytes| {
        without_count(engines::fuzzing::export, bytes)
    }),
    ("manifest", |bytes| {
        Some(projections::model::fuzzing::manifest(bytes))
    }),
    ("ova", |bytes| without_count(engines::fuzzing::ova, bytes)),
    ("site", |bytes| {
        Some(projections::model::fuzzing::site(bytes))
    }),
];

fn files(folder: &str) -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("fuzz")
        .join(folder);
    let mut files = Vec::from_iter(
        fs::read_dir(folder)
            .unwrap()
            .map(|file| file.unwrap().path()),
    );
    files.sort();
    files
}

#[test]
fn what_guests_and_customers_send_is_read_whole_and_cut() {
    let built = files("src/bin");
    assert_eq!(
        Vec::from_iter(built.iter().map(|file| file.file_stem().unwrap())),
        TARGETS.map(|(name, _)| name)
    );
    for (name, run) in TARGETS {
        let inputs = Vec::from_iter(
            files(&format!("corpus/{name}"))
                .iter()
                .map(|file| fs::read(file).unwrap()),
        );
        assert!(inputs.len() >= 3, "{name} has {} inputs", inputs.len());
        let accepted = inputs.iter().map(|bytes| run(bytes)).max().flatten();
        assert_ne!(
            accepted,
            Some(0),
            "no input of {name} gets through the rules"
        );
        for bytes in &inputs {
            for end in (0..bytes.len()).step_by(bytes.len() / 40 + 1) {
                let _ = run(&bytes[..end]);
            }
        }
    }
}
