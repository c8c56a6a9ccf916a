//! Rules that differ for one protected system.

use std::net::{Ipv4Addr, SocketAddrV4};

use log_format::event::Rule;
use sensors::{Mode, Policy, SystemRules};

use crate::situations::talk::{is_blocked, register_at};
use crate::wire::{PBX, Wire, phone};

const OTHER_SYSTEM: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(198, 51, 100, 11), 5060);

/// The number of the wrong password that brings a block at this system, of 25.
fn guesses_until_blocked(rules: &SystemRules, at: SocketAddrV4) -> Option<u32> {
    let mut wire = Wire::new(Policy {
        systems: [((*PBX.ip()).into(), rules.clone())].into(),
        ..Policy::default()
    });
    (1..=25).find(|guess| {
        register_at(
            &mut wire,
            &phone([203, 0, 113, 9], 5060, "100"),
            at,
            &format!("guess{guess}"),
        );
        is_blocked(&wire)
    })
}

#[test]
fn a_system_has_its_own_limit_and_modes_and_its_neighbour_the_usual_ones() {
    let limit = |limit| SystemRules {
        modes: Vec::new(),
        bad_registrations_per_minute: Some(limit),
    };
    let observing = SystemRules {
        modes: vec![(Rule::BadRegistrations, Mode::Observe)],
        ..SystemRules::default()
    };
    for (rules, expected) in [
        (limit(3), Some(3)),
        (limit(20), Some(20)),
        (observing, None),
    ] {
        assert_eq!(guesses_until_blocked(&rules, PBX), expected, "{rules:?}");
        assert_eq!(
            guesses_until_blocked(&rules, OTHER_SYSTEM),
            Some(10),
            "{rules:?}"
        );
    }
}
