//! `palisade capture` on all available captures: checks the program and its output. The engine has
//! its own tests.
//!
//! The captures are in the folder that `PALISADE_CAPTURES` names.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

use crate::support::{Scratch, not_run};
use crate::wire_cluster::binary;

const WORKSPACE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// Fields of the summary, the last line.
const SUMMARY_FIELDS: [&str; 10] = [
    "type",
    "file",
    "packets",
    "sip_messages",
    "malformed",
    "fragments",
    "reassembled",
    "sources",
    "attacks",
    "elapsed_seconds",
];
/// Fields of each attack's line.
const ATTACK_FIELDS: [&str; 15] = [
    "type",
    "source",
    "source_port",
    "victim",
    "attack",
    "rule",
    "evidence",
    "sanction",
    "scope",
    "seconds",
    "user_agent",
    "known_user_agent",
    "packet",
    "at",
    "count",
];

/// Fields of each note's line.
const NOTE_FIELDS: [&str; 8] = [
    "type", "kind", "source", "victim", "account", "packet", "at", "line",
];

#[test]
fn all_captures_are_played_and_the_verdicts_match_their_labels() {
    const TEST: &str = "all_captures_are_played_and_the_verdicts_match_their_labels";
    let Some(root) = std::env::var_os("PALISADE_CAPTURES") else {
        return not_run(TEST, "PALISADE_CAPTURES is not set");
    };
    let root = Path::new(WORKSPACE).join(root);
    assert!(
        root.is_dir(),
        "PALISADE_CAPTURES: {} is not a folder",
        root.display()
    );
    let mut recordings = Vec::new();
    find_recordings(&root, &mut recordings);
    let attacks: BTreeMap<PathBuf, Vec<Value>> = recordings
        .into_iter()
        .map(|path| (path.clone(), play(&path)))
        .collect();
    assert!(
        !attacks.is_empty(),
        "{} holds no recordings",
        root.display()
    );
    let truth = fs::read_to_string(root.join("live/TRUTH.tsv")).unwrap();
    let disagreements: Vec<String> = truth
        .lines()
        .skip(1)
        .filter_map(|row| disagreement(row, &root.join("live"), &attacks))
        .collect();
    assert_eq!(disagreements, Vec::<String>::new());
}

#[test]
fn files_that_are_not_captures_are_refused_by_name() {
    for (path, reason) in [
        ("Cargo.toml", "unknown file format"),
        ("no-such.pcap", "No such file"),
    ] {
        let path = Path::new(WORKSPACE).join(path);
        let output = run_capture_command(&path);
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(2), "{errors}");
        assert!(
            errors.contains(&path.display().to_string()) && errors.contains(reason),
            "{errors}"
        );
        assert!(output.stdout.is_empty(), "{output:?}");
    }
}

/// A capture from `sensors/corpus` with more than ten wrong passwords: a header of 24 bytes, then
/// packets.
fn password_guessing_capture() -> Vec<u8> {
    fs::read(Path::new(WORKSPACE).join("sensors/corpus/brute-401-ipv4/capture.pcap")).unwrap()
}

/// Truncates each packet of a capture to `max_bytes`.
fn truncate_packets(capture: &[u8], max_bytes: usize) -> Vec<u8> {
    let (header, mut rest) = capture.split_at(24);
    let mut shorter = header.to_vec();
    while let Some((packet, after)) = rest.split_at_checked(16) {
        let length = u32::from_le_bytes(packet[8..12].try_into().unwrap());
        let (bytes, after) = after.split_at(length.try_into().unwrap());
        let kept = &bytes[..bytes.len().min(max_bytes)];
        shorter.extend_from_slice(&packet[..8]);
        shorter.extend_from_slice(&u32::try_from(kept.len()).unwrap().to_le_bytes());
        shorter.extend_from_slice(&packet[12..]);
        shorter.extend_from_slice(kept);
        rest = after;
    }
    shorter
}

#[test]
fn truncated_packets_and_unsupported_link_types_are_counted() {
    let folder = Scratch::new("capture-unjudged");
    let whole = password_guessing_capture();
    let mut of_wifi = whole.clone();
    of_wifi[20..24].copy_from_slice(&105_u32.to_le_bytes());
    for (name, bytes, of_unknown_link, expected_text) in [
        (
            "cut.pcap",
            truncate_packets(&whole, 60),
            false,
            "packets were cut when they were recorded",
        ),
        ("wifi.pcap", of_wifi, true, "link type 105 is not supported"),
    ] {
        let path = folder.path().join(name);
        fs::write(&path, bytes).unwrap();
        let output = run_capture_command(&path);
        let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
        let packets = summary["packets"].as_u64().unwrap();
        let count = |field: &str| summary[field].as_u64().unwrap();
        assert!(output.status.success() && packets > 20, "{summary}");
        assert_eq!(
            count("of_unknown_link"),
            if of_unknown_link { packets } else { 0 },
            "{summary}"
        );
        assert_eq!(count("cut") > 0, !of_unknown_link, "{summary}");
        let output = Command::new(binary())
            .arg("capture")
            .arg(&path)
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.contains(expected_text), "{text}");
    }
}

#[test]
fn a_damaged_capture_does_not_stop_the_others_and_gzip_is_read() {
    let folder = Scratch::new("capture-damaged");
    let path = |name: &str| folder.path().join(name);
    let whole = password_guessing_capture();
    fs::write(path("killed.pcap"), &whole[..whole.len() / 8]).unwrap();
    fs::write(path("whole.pcap"), &whole).unwrap();
    let packed = Command::new("gzip")
        .arg("--keep")
        .arg(path("whole.pcap"))
        .output()
        .unwrap();
    assert!(packed.status.success(), "{packed:?}");
    let packed = fs::read(path("whole.pcap.gz")).unwrap();
    fs::write(path("half.pcap.gz"), &packed[..packed.len() / 2]).unwrap();
    let files = ["killed.pcap", "half.pcap.gz", "whole.pcap.gz", "whole.pcap"];
    let output = Command::new(binary())
        .args(["capture", "--format", "jsonl"])
        .args(files.map(path))
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(
        errors.contains("killed.pcap: ")
            && errors.contains("truncated")
            && errors.contains("half.pcap.gz"),
        "{errors}"
    );
    let lines = String::from_utf8(output.stdout).unwrap();
    let lines = lines
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let summaries: Vec<Value> = lines.filter(|line| line["type"] == "summary").collect();
    assert_eq!(summaries.len(), files.len(), "{summaries:?}");
    let attacks = |index: usize| summaries[index]["attacks"].as_u64().unwrap();
    assert!(attacks(3) > 0 && attacks(2) == attacks(3), "{summaries:?}");
}

fn run_capture_command(path: &Path) -> Output {
    Command::new(binary())
        .args(["capture", "--format", "jsonl"])
        .arg(path)
        .output()
        .unwrap()
}

fn find_recordings(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            find_recordings(&path, found);
        } else if path
            .extension()
            .is_some_and(|ending| ending == "pcap" || ending == "pcapng")
        {
            found.push(path);
        }
    }
}

/// Plays a capture, checks the fields of its output, and returns the attacks.
fn play(path: &Path) -> Vec<Value> {
    let output = run_capture_command(path);
    assert!(output.status.success(), "{}: {output:?}", path.display());
    let lines = String::from_utf8(output.stdout).unwrap();
    let parse = |line| serde_json::from_str(line).unwrap_or_else(|error| panic!("{line}: {error}"));
    let mut attacks: Vec<Value> = lines.lines().map(parse).collect();
    let summary = attacks.pop().unwrap();
    let notes: Vec<Value> = attacks
        .extract_if(.., |line| line["type"] == "note")
        .collect();
    assert_eq!(summary["notes"], notes.len(), "{summary}");
    assert!(
        notes
            .iter()
            .all(|note| NOTE_FIELDS.iter().all(|field| note.get(field).is_some())),
        "{notes:?}"
    );
    assert_eq!(
        (&summary["type"], &summary["attacks"]),
        (&"summary".into(), &attacks.len().into()),
        "{summary}"
    );
    assert!(
        SUMMARY_FIELDS
            .iter()
            .all(|field| summary.get(field).is_some()),
        "{summary}"
    );
    for attack in &attacks {
        assert!(
            attack["type"] == "attack"
                && ATTACK_FIELDS
                    .iter()
                    .all(|field| attack.get(field).is_some()),
            "{attack}"
        );
    }
    attacks
}

/// What is wrong with the verdicts on the source of one row: a benign source is blocked, or an
/// attack by REGISTER, by OPTIONS or with a known tool's name is missed.
fn disagreement(
    row: &str,
    folder: &Path,
    attacks: &BTreeMap<PathBuf, Vec<Value>>,
) -> Option<String> {
    let columns: Vec<&str> = row.split('\t').collect();
    let [file, source, _victim, verdict, kind, agent, _first, notes] = columns.as_slice() else {
        panic!("a row has {} columns: {row}", columns.len());
    };
    let attacks = attacks
        .get(&folder.join(file))
        .unwrap_or_else(|| panic!("{file} was not played"));
    let mut of_source = attacks.iter().filter(|attack| attack["source"] == *source);
    if *verdict == "benign" {
        let blocked = of_source.find(|attack| attack["sanction"] != "observe");
        return blocked.map(|attack| format!("{file} {source} is honest: {attack}"));
    }
    let is_known_tool = ["friendly-scanner", "sipsak", "Elite"]
        .iter()
        .any(|name| agent.starts_with(name));
    let must_detect = notes.starts_with("must_detect=yes")
        && (["REGISTER", "OPTIONS"].contains(kind) || is_known_tool);
    let is_seen =
        of_source.any(|attack| attack["attack"] == *kind && attack["sanction"] != "observe");
    (must_detect && !is_seen).then(|| format!("{file} {source}: {kind} is missed"))
}
