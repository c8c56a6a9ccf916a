//! Replays the fuzzer's corpora with the ordinary compiler, so that fixed bugs stay fixed. `make
//! fuzz` searches for more.

use std::path::Path;

use crate::playback::sorted_files;

#[path = "../../fuzz/src/authorization.rs"]
mod authorization;
#[path = "../../fuzz/src/datagram.rs"]
mod datagram;

/// The name of a fuzz target and its function.
type Target = (&'static str, fn(&[u8]));

const TARGETS: [Target; 11] = [
    ("authorization", authorization::run),
    ("datagram", datagram::run),
    ("dns", sensors::fuzzing::dns),
    ("hep", sensors::fuzzing::hep),
    ("mmdb", sensors::fuzzing::mmdb),
    ("packet", sensors::fuzzing::packet),
    ("reassembly", sensors::fuzzing::reassembly),
    ("records", sensors::fuzzing::records),
    ("stream", sensors::fuzzing::stream),
    ("tftp", sensors::fuzzing::tftp),
    ("websocket", sensors::fuzzing::websocket),
];

fn folder() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/fuzz"))
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "a test is a shell: it reads the inputs"
)]
fn every_input_that_the_fuzzer_kept_is_taken() {
    for (name, run) in TARGETS {
        let inputs = sorted_files(&folder().join("corpus").join(name));
        assert!(inputs.len() >= 5, "{name}: {} inputs", inputs.len());
        for input in inputs {
            let bytes = std::fs::read(&input).unwrap();
            // Short inputs are cut at every offset, long ones at some.
            let step = bytes.len() / 200 + 1;
            for end in (0..bytes.len()).step_by(step).chain([bytes.len()]) {
                run(&bytes[..end]);
            }
        }
    }
}

/// The corpora, the targets and the table above have the same names, and the fuzzer uses the
/// product's own crates.
#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "a test is a shell: it reads the package's description"
)]
fn the_fuzz_package_has_these_targets() {
    let names: Vec<String> = TARGETS.iter().map(|(name, _)| (*name).to_owned()).collect();
    let stems = |folder: &str| -> Vec<String> {
        let stem =
            |path: &std::path::PathBuf| path.file_stem().unwrap().to_str().unwrap().to_owned();
        sorted_files(&self::folder().join(folder))
            .iter()
            .map(stem)
            .collect()
    };
    // The reader of lists belongs to `projections`, which has its corpus and its seeded share.
    assert_eq!(
        Vec::from_iter(
            stems("fuzz_targets")
                .into_iter()
                .filter(|name| name != "list")
        ),
        names
    );
    assert_eq!(stems("corpus"), names);
    let package = std::fs::read_to_string(folder().join("Cargo.toml")).unwrap();
    for line in ["sensors = { path = \"..\" }", "sip = { path = \"../sip\" }"] {
        assert!(
            package.lines().any(|found| found == line),
            "the fuzz package lacks {line}"
        );
    }
    for name in names {
        assert!(
            package.contains(&format!("path = \"fuzz_targets/{name}.rs\"")),
            "{name} is not built"
        );
    }
}
