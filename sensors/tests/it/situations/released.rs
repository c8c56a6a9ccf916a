//! Sources that were unblocked, and an allowance that ends.

use std::time::Duration;

use sensors::Policy;

use super::talk::{
    blocks, call, guess, is_blocked, office, register_at, register_phones, rest, sip_at,
};
use super::{Address, Attack, DEFAULT_SITUATION, Situation};
use crate::wire::{PASSWORD, PBX, Wire, phone};

const SEARCHER: Address = [203, 0, 113, 180];
const OFFICE: Address = [203, 0, 113, 140];
const RETURNING_GUESSER: Address = [203, 0, 113, 181];
const CARRIER: Address = [192, 0, 2, 140];
const NEIGHBOUR: Address = [192, 0, 2, 150];

/// Number of offences by which a source must be found, whether new or returning.
const OFFENCES_TO_DETECT: u64 = 15;

pub(super) const SITUATIONS: [Situation; 4] = [
    Situation {
        name: "released-searcher-goes-on",
        about: "An attacker calls one extension after the other to find out which exist. Three \
                times he is blocked, unblocked by an administrator, and continues.",
        attacks: &[Attack::By(SEARCHER)],
        play: released_searcher,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "released-office-mistypes-again",
        about: "A user in an office tried a dozen passwords. An administrator has corrected that \
                and unblocked the office. An hour later, a colleague mistypes four times.",
        honest: &[OFFICE],
        play: released_office,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "guesser-returns-when-the-block-has-ended",
        about: "An attacker waits until his block has ended and continues a minute later, eight \
                times.",
        attacks: &[Attack::By(RETURNING_GUESSER)],
        play: guesser_returns,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "one-of-two-allowances-ends",
        about: "A network is allowlisted, and so is a carrier in it by its own entry. The \
                network's entry ends. The carrier delivers calls to numbers that are not in use; \
                its neighbour guesses passwords as before.",
        honest: &[CARRIER],
        attacks: &[Attack::By(NEIGHBOUR)],
        play: one_allowance_ends,
        ..DEFAULT_SITUATION
    },
];

/// Replays an unblocked attacker's return several times. Clears all verdicts if any return is not
/// detected, or is reported with another user agent than the first.
fn replay_returns(wire: &mut Wire, times: u32, mut play: impl FnMut(&mut Wire)) {
    let mut agents = Vec::new();
    for _time in 0..times {
        wire.verdicts.clear();
        play(wire);
        agents.push(
            blocks(wire)
                .next()
                .map(|verdict| verdict.observed.user_agent.clone()),
        );
    }
    if agents.contains(&None) || agents.iter().any(|agent| *agent != agents[0]) {
        wire.verdicts.clear();
    }
}

fn released_searcher(wire: &mut Wire) {
    wire.engine.set_enforcing(true);
    register_phones(wire, &office(OFFICE, 20_000, 100, 5));
    let mut extension = 200;
    replay_returns(wire, 4, |wire| {
        wire.engine.mark_unblocked(SEARCHER.into());
        for _call in 0..OFFENCES_TO_DETECT {
            if !is_blocked(wire) {
                extension += 1;
                call(
                    wire,
                    (sip_at(SEARCHER), PBX),
                    &extension.to_string(),
                    0,
                    404,
                );
                wire.idle(Duration::from_millis(100));
            }
        }
        rest(wire, 300);
    });
}

fn released_office(wire: &mut Wire) {
    wire.engine.set_enforcing(true);
    let worker = phone(OFFICE, 20_003, "103");
    for number in 0..12 {
        if !is_blocked(wire) {
            register_at(wire, &worker, PBX, &format!("maybe{number}"));
            rest(wire, 3);
        }
    }
    rest(wire, 600);
    wire.engine.mark_unblocked(OFFICE.into());
    wire.verdicts.clear();
    register_at(wire, &worker, PBX, PASSWORD);
    rest(wire, 3_600);
    let colleague = phone(OFFICE, 20_004, "104");
    for password in ["rigth", "rihgt", "irght", "righ", PASSWORD] {
        register_at(wire, &colleague, PBX, password);
        rest(wire, 8);
    }
}

fn guesser_returns(wire: &mut Wire) {
    wire.engine.set_enforcing(true);
    replay_returns(wire, 8, |wire| {
        for _guess in 0..OFFENCES_TO_DETECT {
            if !is_blocked(wire) {
                guess(wire, RETURNING_GUESSER, "105");
                wire.idle(Duration::from_millis(200));
            }
        }
        let lasts = wire.verdicts.iter().map(|verdict| verdict.seconds).max();
        rest(wire, lasts.unwrap_or(3_600) + 60);
    });
}

fn one_allowance_ends(wire: &mut Wire) {
    let allow = |wire: &mut Wire, networks: &[&str]| {
        let allowed = networks
            .iter()
            .map(|network| network.parse().unwrap())
            .collect();
        wire.engine.set_policy(Policy {
            allowed,
            ..Policy::default()
        });
    };
    allow(wire, &["192.0.2.128/25", "192.0.2.140/32"]);
    for _guess in 0..OFFENCES_TO_DETECT {
        guess(wire, NEIGHBOUR, "106");
        rest(wire, 1);
    }
    rest(wire, 120);
    allow(wire, &["192.0.2.140/32"]);
    for number in 0..20 {
        if !is_blocked(wire) {
            guess(wire, NEIGHBOUR, "106");
        }
        call(
            wire,
            (sip_at(CARRIER), PBX),
            &format!("+48225550{number:03}"),
            0,
            404,
        );
        rest(wire, 1);
    }
}
