//! Tests of the export with audit records. Most forgeries here are signed again with the host's
//! key, so that the seals alone must expose them.

use log_format::disk::{Disk, DiskFile};
use log_format::event::{FeedSubscribed, RecordCarried, RuleMode};
use log_format::seal::hex;
use projections::audit::{Filter, Log, Query, Span};

use super::*;
use crate::audit::line::{Line, LineDigest};

/// The seed of the host's signing key.
const OWN_KEY_SEED: u8 = 3;
/// The seed of a key that no host has announced.
const FOREIGN: u8 = 4;

#[test]
fn it_reaches_to_the_last_entry_and_says_what_is_sealed() {
    let lines = proof_of("ada");
    let verified = verify_lines(&lines).unwrap();
    assert_eq!(
        (verified.sealed, verified.events, verified.records),
        (12, 6, 9)
    );
    assert_eq!(
        verified.recent,
        Some(Recent {
            events: 5,
            records: 3,
            committed: 17,
            upto: 17
        })
    );
    assert_eq!(verified.signer.unwrap().host, Some(1));
    for (seq, name, is_sealed) in [(7, "ada", true), (16, "eve", false)] {
        let record: serde_json::Value =
            serde_json::from_str(&lines[record_at(&lines, seq)]).unwrap();
        assert!(
            record["actor"]["name"] == name && record["sealed"] == is_sealed,
            "{record}"
        );
    }
    assert_eq!(signed_again(lines.clone(), OWN_KEY_SEED), lines);
    let edited = format!("\u{feff}{}\r\n", lines.join("\r\n"));
    assert!(verify(edited.as_bytes(), &witness::is_signed).is_ok());
}

#[test]
fn a_changed_byte_is_detected() {
    let lines = proof_of("ada");
    let file = lines.join("\n").into_bytes();
    // The digest covers all earlier lines alike. From the digest on, every byte is tried.
    let end = lines[..lines.len() - 2].join("\n").len();
    for at in (0..end).step_by(23).chain(end..file.len()) {
        let mut changed = file.clone();
        changed[at] ^= 1;
        assert!(
            verify(changed.as_slice(), &witness::is_signed).is_err(),
            "byte {at}"
        );
    }
    let at = record_at(&lines, 7);
    let other = proof_of("adb");
    let mut forged = lines;
    forged[at] = other[at].clone();
    assert_refused(
        &signed_again(forged.clone(), OWN_KEY_SEED),
        "does not say what its events say",
    );
    forged[at - 1] = other[at - 1].clone();
    assert_refused(&signed_again(forged, OWN_KEY_SEED), "not the sealed ones");
}

#[test]
fn a_removed_record_is_detected() {
    let mut lines = proof_of("ada");
    for at in 0..lines.len() {
        assert!(
            verify_lines(&[&lines[..at], &lines[at + 1..]].concat()).is_err(),
            "without line {at}"
        );
    }
    let at = record_at(&lines, 7);
    lines.remove(at);
    assert_refused(
        &signed_again(lines.clone(), OWN_KEY_SEED),
        "record of the events before it is missing",
    );
    lines.remove(at - 1);
    assert_refused(&signed_again(lines, OWN_KEY_SEED), "not the sealed ones");
}

#[test]
fn a_swapped_pair_is_detected() {
    let mut lines = proof_of("ada");
    for at in 1..lines.len() {
        let mut swapped = lines.clone();
        swapped.swap(at - 1, at);
        assert!(verify_lines(&swapped).is_err(), "line {at}");
    }
    let at = record_at(&lines, 7);
    lines[at - 1..at + 3].rotate_left(2);
    assert_refused(&signed_again(lines, OWN_KEY_SEED), "out of place");
}

#[test]
fn a_cut_tail_is_detected() {
    let lines = proof_of("ada");
    for at in 1..lines.len() - 2 {
        assert_refused(&lines[..at], "a part is missing");
        let count = |name| {
            lines[..at]
                .iter()
                .filter(|line| has_type(line, name))
                .count() as u64
        };
        let end = text(&Line::End {
            chapters: count("seal"),
            events: count("event"),
        });
        assert!(
            verify_lines(&[&lines[..at], &[end]].concat()).is_err(),
            "a new end behind line {at}"
        );
    }
}

#[test]
fn a_forged_anchor_is_detected() {
    let lines = proof_of("ada");
    let other = proof_of("adb");
    let witness = lines
        .iter()
        .position(|line| has_type(line, "witness"))
        .unwrap();
    let seal = chapter::read_seals(&disk(), Path::new(DATA))
        .unwrap()
        .remove(0);
    let sign = |seal: &Seal| {
        let key = WitnessKey::from_seed(&[FOREIGN; 32]).unwrap();
        text(&Line::Witness {
            chapter: 1,
            host: 1,
            key: hex(&key.public()),
            signature: hex(&key.sign(&seal.hash())),
        })
    };
    let mut forged = lines.clone();
    forged[witness] = sign(&seal);
    assert_refused(&signed_again(forged, OWN_KEY_SEED), "no host has announced");

    let seal = Seal {
        first_accepted: Timestamp::ZERO,
        ..seal
    };
    let mut forged = lines.clone();
    let line = |seal: &Seal| {
        text(&Line::Seal {
            chapter: seal.chapter.get(),
            hash: hex(&seal.hash()),
            bytes: hex(&seal.encode()),
        })
    };
    forged[1] = line(&seal);
    assert_refused(
        &signed_again(forged.clone(), OWN_KEY_SEED),
        "the signature is wrong",
    );
    forged.remove(witness);
    assert_refused(
        &signed_again(forged.clone(), OWN_KEY_SEED),
        "does not follow the one before it",
    );
    let next = chapter::read_seals(
        &disk_of([OUR_CLUSTER; 2], unblocked("ada")),
        Path::new(DATA),
    )
    .unwrap()
    .remove(1);
    forged[witness] = line(&Seal {
        previous: seal.hash(),
        ..next
    });
    assert_refused(
        &signed_again(forged, OWN_KEY_SEED),
        "agreed on another seal",
    );

    // A completely rewritten log is consistent in itself. Only a seal from elsewhere exposes it.
    assert!(
        !verify_lines(&other)
            .unwrap()
            .seals
            .contains(&verify_lines(&lines).unwrap().seals[1])
    );
}

#[test]
fn the_unsealed_part_is_as_safe_as_the_hosts_key() {
    let mut lines = proof_of("ada");
    let at = record_at(&lines, 16);
    lines.drain(at - 1..=at);
    assert_refused(&lines, "another digest");
    assert_refused(
        &signed_again(lines.clone(), FOREIGN),
        "no host has announced",
    );
    assert!(verify_lines(&signed_again(lines, OWN_KEY_SEED)).is_ok());
}

#[test]
fn parts_and_copies_without_the_key_verify() {
    let time = |index: u64| Timestamp::from_nanos(1_767_323_045_000_000_000 + index);
    for (from, since, until, records) in [
        (8, 0, 99, 6),
        (17, 0, 99, 1),
        (99, 0, 99, 0),
        (1, 7, 8, 3),
        (1, 0, 2, 3),
    ] {
        let filter = Filter {
            since: time(since),
            until: Some(time(until)),
            ..Filter::default()
        };
        let verified = verify_lines(&proof(
            &disk(),
            &Query::oldest_first_from(LogIndex::new(from), filter),
        ))
        .unwrap();
        assert_eq!(
            (verified.chapters, verified.records, verified.signer),
            (2, records, None)
        );
    }
}

#[test]
fn parts_of_chapters_are_read_in_any_order() {
    let disk = disk();
    let view = log::LogView::open(&disk, Path::new(DATA)).unwrap();
    let log = StoredLog::written(&disk, Path::new(DATA), &view).unwrap();
    for index in [1, 3, 9, 7, 11, 5, 3, 3] {
        let first = LogIndex::new(index);
        let seal = log.seals().get(index as usize / 6);
        let read = log
            .read(&Span {
                first,
                last: first.next(),
                seal,
            })
            .unwrap();
        assert_eq!(
            read.iter().map(|(index, _)| *index).collect::<Vec<_>>(),
            [first]
        );
    }
}

#[test]
fn no_export_has_the_key_in_a_url_and_each_verifies() {
    let url = Text::new(b"https://chat.example.net/hooks/T0KEN");
    let by = Actor::System;
    let webhook: Event = SettingsChanged {
        by: by.clone(),
        changes: vec![SettingChange::Webhook(url.clone())],
    }
    .into();
    let feed = FeedSubscribed {
        feed: Text::new(b"f"),
        url,
        lasts_seconds: 60,
        mode: RuleMode::Off,
        by,
    };
    let bytes = entry(1, webhook.clone()).data;
    let carried = RecordCarried {
        part: 0,
        host_name: "lost".into(),
        is_of_present_customers: false,
        bytes,
    };
    for event in [webhook, feed.into(), carried.into()] {
        let class = event.kind().class();
        let disk = disk_of([OUR_CLUSTER; 2], event);
        let with_records = proof(
            &disk,
            &Query::oldest_first_from(LogIndex::new(1), Filter::default()),
        )
        .join("\n");
        for file in [
            with_records,
            String::from_utf8(exported(&disk, class, 1)).unwrap(),
        ] {
            assert!(
                !file.contains("T0KEN") && !file.contains(&hex(b"T0KEN")),
                "{file}"
            );
            assert!(file.contains(&hex(b"chat.example.net")), "{file}");
            let verified = verify(file.as_bytes(), &witness::is_signed).unwrap();
            assert_eq!(
                (verified.redacted, verified.redacted_entries),
                (1, [7].into())
            );
        }
    }
}

#[test]
fn only_an_event_with_a_secret_can_stand_by_its_hash() {
    let changes = vec![SettingChange::Webhook(Text::new(
        b"https://chat.example.net/hooks/T0KEN",
    ))];
    let disk = disk_of(
        [OUR_CLUSTER; 2],
        SettingsChanged {
            by: Actor::System,
            changes,
        }
        .into(),
    );
    let mut lines = proof(
        &disk,
        &Query::oldest_first_from(LogIndex::new(1), Filter::default()),
    );
    let at = record_at(&lines, 7);
    let (_, leaf) = lines[at - 1].split_once(",\"leaf\":").unwrap();
    let other = proof_of("eve");
    lines[at - 1] = format!(
        "{},\"leaf\":{leaf}",
        other[at - 1].strip_suffix('}').unwrap()
    );
    lines[at] = other[at].clone();
    assert_refused(&signed_again(lines, OWN_KEY_SEED), "columns do not match");
}

fn proof_of(name: &str) -> Vec<String> {
    let disk = disk_of([OUR_CLUSTER; 2], unblocked(name));
    disk.create_dir(Path::new("/data/tls")).unwrap();
    disk.create(Path::new("/data/tls/witness.key"))
        .unwrap()
        .write_at(0, &[OWN_KEY_SEED; 32])
        .unwrap();
    proof(
        &disk,
        &Query::oldest_first_from(LogIndex::new(1), Filter::default()),
    )
}

fn proof(disk: &MemoryDisk, query: &Query) -> Vec<String> {
    let view = log::LogView::open(disk, Path::new(DATA)).unwrap();
    let mut file = Vec::new();
    let log = StoredLog::written(disk, Path::new(DATA), &view).unwrap();
    export_with_proof(&log, &LogSummary::of(&log).unwrap(), query, &mut file).unwrap();
    String::from_utf8(file)
        .unwrap()
        .lines()
        .map(str::to_owned)
        .collect()
}

/// Replaces the digest, the signature and the last line, as a forger with this key would.
fn signed_again(mut lines: Vec<String>, seed: u8) -> Vec<String> {
    lines.truncate(lines.len() - 2);
    let mut digest = LineDigest::new();
    for line in lines.iter() {
        digest.push(line);
    }
    let hash = digest.hash();
    let key = WitnessKey::from_seed(&[seed; 32]).unwrap();
    let signature = Some(hex(&key.sign(&hash)));
    let key = Some(hex(&key.public()));
    let events = lines.iter().filter(|line| has_type(line, "event")).count() as u64;
    lines.extend(
        [
            Line::Digest {
                sha256: hex(&hash),
                key,
                signature,
            },
            Line::End {
                chapters: 2,
                events,
            },
        ]
        .iter()
        .map(text),
    );
    lines
}

fn verify_lines(lines: &[String]) -> Result<Verified, AuditError> {
    verify(lines.join("\n").as_bytes(), &witness::is_signed)
}

#[track_caller]
fn assert_refused(lines: &[String], why: &str) {
    let error = verify_lines(lines).unwrap_err().to_string();
    assert!(error.contains(why), "{error}");
}

fn record_at(lines: &[String], seq: u64) -> usize {
    lines
        .iter()
        .position(|line| line.contains(&format!("\"seq\":{seq},")))
        .unwrap()
}

fn has_type(line: &str, name: &str) -> bool {
    line.starts_with(&format!("{{\"type\":\"{name}\""))
}

fn text(line: &Line) -> String {
    serde_json::to_string(line).unwrap()
}
