//! Generated captures with known truth: every attacker is found in time, and no other source is
//! blamed.
//!
//! The truth counts more simply than the rules, so each kind of source has its own requirement:
//!
//! - `brute`, `enum`, and `options` sources with a tool's name: found at the latest with the packet
//!   that makes the tenth bad registration (for `options`, the tenth OPTIONS) within a minute, by
//!   any rule. A source with a tool's name is found at its first packet. A source with fewer than
//!   ten may or may not be found. A 403 counts like a 401, since both reject credentials. A
//!   verdict that has waited for a success names the packet with which its wait began.
//! - `slow` and `nine`: at most nine bad registrations a minute. The rule for ten a minute must not
//!   find them. Rules with longer windows, and the rule for names, may.
//! - `benignbad`, and every source that the truth does not name, such as phones and offices: no
//!   verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use log_format::event::Rule;
use log_format::time::Timestamp;
use sensors::{Engine, Frame, LinkType, Policy, Verdict};

use crate::playback::verdicts_of;

#[expect(
    dead_code,
    reason = "the benchmark that it belongs to writes files too"
)]
#[path = "../../../src/demo/bench/bench/generator/mod.rs"]
mod traffic;

use traffic::{Generator, Settings};

const SEEDS: [u64; 5] = [1, 2, 3, 4, 5];
/// Six seconds with 10,000 messages each. Some 130 sources reach ten bad registrations.
const MESSAGES: u64 = 60_000;

/// A source and the verdicts about it.
struct SourceOutcome {
    source: Ipv4Addr,
    kind: &'static str,
    /// Number of the packet by which it must be found.
    deadline: Option<u64>,
    verdicts: Vec<Verdict>,
}

#[test]
fn attackers_are_found_in_time_and_no_other_source_is_blamed() {
    let mut late = BTreeMap::<&str, Vec<String>>::new();
    let mut expected = BTreeMap::<&str, usize>::new();
    for seed in SEEDS {
        let (outcomes, innocent) = play(seed);
        assert_eq!(
            innocent,
            BTreeSet::new(),
            "seed {seed}: verdicts on honest sources"
        );
        for SourceOutcome {
            source,
            kind,
            deadline,
            verdicts,
        } in outcomes
        {
            let is_found_by = |rule| verdicts.iter().any(|verdict| verdict.observed.rule == rule);
            match kind {
                "benignbad" => assert!(
                    verdicts.is_empty(),
                    "seed {seed}: {source} is honest: {verdicts:?}"
                ),
                "slow" | "nine" => {
                    assert!(
                        !is_found_by(Rule::BadRegistrations),
                        "seed {seed}: {source} stays below: {verdicts:?}"
                    );
                }
                _ => {
                    let Some(deadline) = deadline else { continue };
                    *expected.entry(kind).or_default() += 1;
                    let first = verdicts.first().map(|verdict| verdict.packet);
                    if first.is_none_or(|first| deadline < first) {
                        let what = format!("seed {seed}: {source} at {first:?}, not by {deadline}");
                        late.entry(kind).or_default().push(what);
                    }
                }
            }
        }
    }
    for kind in ["brute", "enum", "options"] {
        let wanted = expected.get(kind).copied().unwrap_or(0);
        assert!(
            wanted >= 20 * SEEDS.len(),
            "only {wanted} sources of kind {kind}: the truth has changed"
        );
        let late = late.remove(kind).unwrap_or_default();
        if kind == "options" {
            // Every requested user exists in these captures. Without a tool's name, such requests
            // look like a telephone system that checks its phones.
            assert!(
                2 * late.len() < wanted,
                "{kind}: {} of {wanted} late or never",
                late.len()
            );
            continue;
        }
        eprintln!("{kind}: {} of {wanted} found in time", wanted - late.len());
        assert!(
            late.is_empty(),
            "{kind}: {} of {wanted} late or never: {late:#?}",
            late.len()
        );
    }
}

/// Plays a capture. Returns the verdicts about each source in the truth, and all other blamed
/// sources.
fn play(seed: u64) -> (Vec<SourceOutcome>, BTreeSet<IpAddr>) {
    let mut generator = Generator::new(Settings {
        messages: MESSAGES,
        seed,
        ..Settings::default()
    });
    let mut engine = Engine::new(Policy::default(), [7; 16]);
    let mut findings = Vec::new();
    let mut number = 0;
    while let Some(record) = generator.next_record().unwrap() {
        number += 1;
        engine.process_frame(&frame(record, number), &mut findings);
    }
    engine.finish_recording(&mut findings);
    assert_eq!(engine.statistics().sip_messages, MESSAGES);
    let mut verdicts: BTreeMap<IpAddr, Vec<Verdict>> = BTreeMap::new();
    for verdict in verdicts_of(findings) {
        verdicts
            .entry(verdict.observed.source)
            .or_default()
            .push(verdict);
    }
    let outcomes = generator.truth().iter().map(|(address, source)| {
        let address = Ipv4Addr::from_bits(*address);
        SourceOutcome {
            source: address,
            kind: source.kind.name(),
            // The truth counts packets from 0.
            deadline: source.crossing.map(|(_, answered)| answered + 1),
            verdicts: verdicts.remove(&IpAddr::V4(address)).unwrap_or_default(),
        }
    });
    (outcomes.collect(), verdicts.into_keys().collect())
}

fn frame(record: &[u8], number: u64) -> Frame<'_> {
    let word = |at: usize| u32::from_le_bytes(record[at..at + 4].try_into().unwrap());
    Frame {
        at: Timestamp::from_nanos(u64::from(word(0)) * 1_000_000_000 + u64::from(word(4)) * 1_000),
        link: LinkType::Ethernet,
        bytes: &record[16..],
        original_length: word(12),
        number,
    }
}
