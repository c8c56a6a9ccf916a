//! Captures of real tools against a real registrar (`live/`), and published ones (`pcap/`).

use std::collections::BTreeMap;

use log_format::event::{Rule, Sanction};
use sensors::Verdict;

use crate::playback::{Played, play, recordings_folder, sorted_files, verdict_line};
use crate::truth::{Row, rows};

/// Attacks that stay below the limits and must not be blocked.
const BELOW_THE_LIMITS: [&str; 2] = [
    "long-slow-brute-6pm.pcap",
    "udp-flood-5060-spoofed-random.pcap",
];

#[test]
fn verdicts_on_live_captures_agree_with_the_truth() {
    let Some(folder) = recordings_folder("live") else {
        return;
    };
    let mut played: BTreeMap<String, Played> = BTreeMap::new();
    let mut mismatches = Vec::new();
    let mut table = ConfusionMatrix::default();
    for row in rows(&folder.join("TRUTH.tsv")) {
        let played = played
            .entry(row.file.clone())
            .or_insert_with(|| play(&folder.join(&row.file)));
        assert!(
            played.stopped.is_none(),
            "{}: {:?}",
            row.file,
            played.stopped
        );
        let verdicts: Vec<&Verdict> = verdicts_of_source(played, &row.source);
        table.count_source(&row, &verdicts);
        mismatches.extend(
            disagreements(&row, &verdicts)
                .map(|mismatch| format!("{} {}: {mismatch}", row.file, row.source)),
        );
    }
    eprintln!("{table}");
    assert_eq!(mismatches, Vec::<String>::new());
    assert_eq!(
        (table.honest.1, table.must_be_found.0),
        (0, 0),
        "no innocent accused, nothing missed"
    );
    assert!(played.len() > 50, "{} recordings", played.len());
}

/// Number of sources of each kind without and with a verdict.
#[derive(Default)]
struct ConfusionMatrix {
    honest: (u32, u32),
    must_be_found: (u32, u32),
    may_be_found: (u32, u32),
}

impl ConfusionMatrix {
    fn count_source(&mut self, row: &Row, verdicts: &[&Verdict]) {
        let is_found = if row.is_attack {
            verdicts
                .iter()
                .any(|verdict| verdict.observed.attack.name() == row.attack || row.attack == "-")
        } else {
            verdicts
                .iter()
                .any(|verdict| verdict.observed.sanction > Sanction::Observe)
        };
        let (clear, found) = match (row.is_attack, row.must_detect) {
            (false, _) => &mut self.honest,
            (true, true) => &mut self.must_be_found,
            (true, false) => &mut self.may_be_found,
        };
        *(if is_found { found } else { clear }) += 1;
    }
}

impl std::fmt::Display for ConfusionMatrix {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(
            f,
            "{:<28}{:>10}{:>10}",
            "sources in the recordings", "clear", "found"
        )?;
        for (kind, (clear, found)) in [
            ("honest", self.honest),
            ("attack, must be found", self.must_be_found),
            ("attack, may be found", self.may_be_found),
        ] {
            writeln!(f, "{kind:<28}{clear:>10}{found:>10}")?;
        }
        Ok(())
    }
}

/// Lists what is wrong with the verdicts about a source.
fn disagreements(row: &Row, verdicts: &[&Verdict]) -> impl Iterator<Item = String> {
    let must_stay_clear = !row.is_attack || BELOW_THE_LIMITS.contains(&row.file.as_str());
    let sanctioned = verdicts
        .iter()
        .find(|verdict| verdict.observed.sanction > Sanction::Observe);
    let false_alarm = if must_stay_clear {
        sanctioned.map(|verdict| format!("blocked: {}", verdict_line(verdict)))
    } else {
        None
    };

    let is_of_kind = |verdict: &&&Verdict| verdict.observed.attack.name() == row.attack;
    let first = verdicts.iter().find(is_of_kind);
    let missed = (row.must_detect && first.is_none()).then(|| format!("missed {}", row.attack));

    let is_counted = |verdict: &&&Verdict| {
        matches!(
            verdict.observed.rule,
            Rule::BadRegistrations | Rule::Enumeration
        )
    };
    let triggered = verdicts
        .iter()
        .find(is_counted)
        .map(|verdict| (verdict.observed.rule, verdict.packet));
    // The ground truth counts a 404 to a REGISTER without credentials as a rejection. The engine
    // counts it as an enumerated account, with a limit of eight.
    let is_late = match (triggered, row.tenth_rejection) {
        (Some((Rule::Enumeration, packet)), Some(tenth)) => tenth < packet,
        (triggered, tenth) => triggered.map(|(_, packet)| packet) != tenth,
    };
    let late = (row.must_detect && row.attack == "REGISTER" && is_late).then(|| {
        format!(
            "triggered at {triggered:?}, the truth says {:?}",
            row.tenth_rejection
        )
    });

    let is_blocked_agent = ["friendly-scanner", "sipsak", "Elite"]
        .iter()
        .any(|name| row.agent.starts_with(name));
    let first_verdict_packet = first.map(|verdict| verdict.packet);
    let slow = (row.must_detect
        && is_blocked_agent
        && first_verdict_packet.is_some()
        && first_verdict_packet != row.first_offence)
        .then(|| {
            format!(
                "agent seen at {first_verdict_packet:?}, the truth says {:?}",
                row.first_offence
            )
        });
    [false_alarm, missed, late, slow].into_iter().flatten()
}

fn verdicts_of_source<'a>(played: &'a Played, source: &str) -> Vec<&'a Verdict> {
    played
        .verdicts
        .iter()
        .filter(|verdict| verdict.observed.source.to_string() == source)
        .collect()
}

/// The only sources in published captures that must be blocked, with the frame of the first
/// verdict. `UNfriendly-scanner` is not `friendly-scanner`, because names count from their start.
/// Its From tag is that of SIPVicious.
const BLOCKED_IN_PUBLISHED_CAPTURES: [(&str, &str, u64); 2] = [
    (
        "acoustic__honeypot-log-2010-derived.pcap",
        "203.0.113.84",
        1,
    ),
    ("acoustic__Voip-trace.pcap", "172.25.105.43", 1),
];

#[test]
fn verdicts_on_published_captures_agree_with_their_description() {
    let Some(folder) = recordings_folder("pcap") else {
        return;
    };
    let files = sorted_files(&folder);
    for path in &files {
        let file = path.file_name().unwrap().to_string_lossy();
        let played = play(path);
        assert!(played.stopped.is_none(), "{file}: {:?}", played.stopped);
        assert!(played.statistics.packets > 0, "{file}");
        let mut expected = BLOCKED_IN_PUBLISHED_CAPTURES
            .iter()
            .filter(|(name, ..)| *name == file);
        for verdict in &played.verdicts {
            let source = verdict.observed.source.to_string();
            assert!(
                expected.clone().any(|(_, blamed, _)| *blamed == source),
                "{file}: {}",
                verdict_line(verdict)
            );
        }
        let first = played.verdicts.first().map(|verdict| verdict.packet);
        assert_eq!(
            first,
            expected.next().map(|(_, _, packet)| *packet),
            "{file}"
        );
    }
    assert!(files.len() > 50, "{} recordings", files.len());
}
