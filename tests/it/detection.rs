//! The sensors analyse recorded demo traffic: they must report the attackers and not the office.

#![cfg(test)]

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use log_format::event::{AttackObserved, Evidence, Rule, Sanction};
use sensors::{Engine, Finding, PcapFile, Policy};
use traffic::attackers::AttackOptions;
use traffic::attackers::guess::{self, GuessOptions, Tool};
use traffic::attackers::scan::{self, ScanOptions};
use traffic::phones::office::OfficeOptions;
use traffic::registrar::password_of;
use traffic::stop::Stop;
use traffic::tap::{AddressMap, Tap};

use crate::support::{Scratch, wait_until};
use crate::traffic::{
    Office, Registrar, attack_options, free_address, guess_options, office_at, with_accounts,
};

/// Loopback addresses and the addresses that the recording shows instead.
const RECORDED: [(&str, &str); 4] = [
    ("127.0.0.50", "192.0.2.50"),
    ("127.0.0.66", "203.0.113.66"),
    ("127.0.0.67", "203.0.113.67"),
    ("127.0.0.68", "203.0.113.68"),
];

#[test]
fn the_sensors_report_the_attackers_and_not_the_office() {
    let scratch = Scratch::new("sensed");
    let file = scratch.path().join("tap.pcap");
    record_traffic(&file);

    let mut attacks = detect_attacks(&file);
    attacks.sort_by_key(|attack| (attack.source, attack.rule));
    attacks.dedup_by_key(|attack| (attack.source, attack.rule));
    let reported: Vec<_> = attacks
        .iter()
        .map(|attack| {
            (
                attack.source.to_string(),
                attack.rule,
                attack.evidence,
                attack.sanction,
            )
        })
        .collect();
    let bad = (Rule::BadRegistrations, Evidence::Proven, Sanction::Block);
    let agent = (
        Rule::BlockedUserAgent,
        Evidence::Unproven,
        Sanction::SoftBlock,
    );
    let verdict =
        |source: &str, (rule, evidence, sanction)| (source.to_owned(), rule, evidence, sanction);
    let expected = [
        verdict("203.0.113.66", bad),
        verdict("203.0.113.67", bad),
        verdict("203.0.113.67", agent),
        verdict("203.0.113.68", agent),
    ];
    assert_eq!(reported, expected);
    assert!(
        attacks
            .iter()
            .all(|attack| attack.victim.to_string() == "198.51.100.10")
    );
    assert_eq!(attacks[0].count, 10);
}

/// Records an office, two password guessers and a scanner at one registrar.
fn record_traffic(file: &Path) {
    let address = free_address();
    let mut map = AddressMap::default();
    for (real, recorded) in RECORDED {
        map = map.address(real.parse().unwrap(), recorded.parse().unwrap());
    }
    let tap = Tap::open(
        map.endpoint(address, "198.51.100.10:5060".parse().unwrap()),
        &[file.to_owned()],
    )
    .unwrap();
    let registrar = Registrar::start_at(address, with_accounts(100), Some(tap.clone()));

    let office = Office::open(OfficeOptions {
        address: "127.0.0.50".parse().unwrap(),
        interval: Duration::from_millis(300),
        ..office_at(address, 100)
    });
    wait_until("every phone has registered twice", || {
        office.stats().sum.successes >= 200
    });
    // On a busy machine the phones fill the registrar's socket, which would drop the attacks.
    assert_eq!(office.close().sum.refusals, 0);
    let mut passwords: Vec<String> = (0..12).map(|number| format!("secret{number}")).collect();
    passwords.push(password_of("1001"));
    // A busy machine answers some requests after the attackers stopped waiting; the tap has them
    // all.
    for (source, tool) in [
        ("127.0.0.66:0", Tool::Fpbx),
        ("127.0.0.67:0", Tool::Svcrack),
    ] {
        let options = guess_options(address, tool, passwords.clone());
        guess::run(
            &GuessOptions {
                attack: attack_from(source),
                ..options
            },
            &Stop::new(),
        )
        .unwrap();
    }
    let scanned = ScanOptions {
        attack: attack_from("127.0.0.68:0"),
        targets: vec![address],
        rounds: 2,
    };
    wait_until("the registrar has read it all", || {
        scan::run(&scanned, &Stop::new()).unwrap().answered > 0
    });
    registrar.end();
    assert_eq!(tap.dropped(), 0);
}

fn attack_from(source: &str) -> AttackOptions {
    AttackOptions {
        source: source.parse::<SocketAddr>().unwrap(),
        ..attack_options()
    }
}

/// The attacks that the engine detects in a capture.
fn detect_attacks(file: &Path) -> Vec<AttackObserved> {
    let mut engine = Engine::new(Policy::default(), [7; 16]);
    let mut findings = Vec::new();
    let mut capture = PcapFile::open(file).unwrap();
    while let Some(frame) = capture.next() {
        engine.process_frame(&frame.unwrap(), &mut findings);
    }
    let statistics = engine.statistics();
    assert_eq!(
        (
            statistics.malformed,
            statistics.unreadable,
            statistics.not_sip
        ),
        (0, 0, 0)
    );
    findings
        .into_iter()
        .filter_map(|finding| match finding {
            Finding::Attack(verdict) => Some(verdict.observed),
            Finding::Note(_) => None,
        })
        .collect()
}
