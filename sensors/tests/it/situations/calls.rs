//! Calls that ring for long, are cancelled, or are refused after an announcement.

use super::talk::{Call, call, office, rest};
use super::{Address, Attack, DEFAULT_SITUATION, Situation};
use crate::wire::{PASSWORD, PBX, Phone, Wire, phone};

const HANGS_UP: Address = [203, 0, 113, 190];
const CARRIER: Address = [192, 0, 2, 130];
const INSTITUTE: Address = [203, 0, 113, 192];
const HEARS_US_OUT: Address = [203, 0, 113, 191];

pub(super) const SITUATIONS: [Situation; 3] = [
    Situation {
        name: "cancelled-calls-are-no-success",
        about: "An attacker tries passwords with calls and cancels each one before it is refused. \
                The system confirms the cancellation with 200 OK, and then asks for the password \
                again.",
        attacks: &[Attack::By(HANGS_UP)],
        play: cancelled_calls,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "calls-that-ring-for-two-minutes",
        about: "Calls ring for one to three minutes before they are answered. Some come from a \
                small carrier, whose callers later dial twelve numbers that are not in use. Others \
                come from an institute that surveys people at home.",
        honest: &[CARRIER, INSTITUTE],
        play: calls_ring_long,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "refused-after-the-announcement",
        about: "An attacker tries foreign numbers. The system plays an announcement of more than \
                half a minute before it refuses, and the attacker listens to the end.",
        attacks: &[Attack::By(HEARS_US_OUT)],
        play: refused_after_the_announcement,
        ..DEFAULT_SITUATION
    },
];

fn cancelled_calls(wire: &mut Wire) {
    let caller = phone(HANGS_UP, 5060, "107");
    for guess in 0..40 {
        let call = Call::place_with_credentials(wire, &caller, "101", &format!("autumn{guess}"));
        call.cancel(wire, 407);
        rest(wire, 4);
    }
}

/// The caller, the called number, and the seconds until the call is answered or refused.
type PlannedCall = (Phone, String, u64);

/// Overlapping calls that begin some seconds apart. Callers without a name send no credentials.
fn play_overlapping_calls(
    wire: &mut Wire,
    gap_seconds: u64,
    provisional_status: u16,
    final_status: u16,
    calls: &[PlannedCall],
) {
    let mut open: Vec<(u64, Call)> = Vec::new();
    let mut waiting = calls.iter();
    let mut second = 0;
    while !open.is_empty() || waiting.len() != 0 {
        if second % gap_seconds == 0
            && let Some((caller, user, lasts)) = waiting.next()
        {
            let call = if caller.user.is_empty() {
                Call::place(wire, (caller.at, PBX), user)
            } else {
                Call::place_with_credentials(wire, caller, user, PASSWORD)
            };
            call.hear(wire, provisional_status);
            open.push((second + lasts, call));
        }
        for (_, call) in open.extract_if(.., |(end, _)| *end <= second) {
            call.end(wire, final_status);
        }
        rest(wire, 1);
        second += 1;
    }
}

fn calls_ring_long(wire: &mut Wire) {
    let carrier = phone(CARRIER, 5060, "");
    let delivered = |number: u64| {
        (
            carrier.clone(),
            format!("+4822555{number:04}"),
            60 + number * 10,
        )
    };
    let calls: Vec<PlannedCall> = (0..12).map(delivered).collect();
    play_overlapping_calls(wire, 25, 180, 200, &calls);
    rest(wire, 900);
    for number in 0..12 {
        call(
            wire,
            (carrier.at, PBX),
            &format!("+4822777{number:04}"),
            0,
            404,
        );
        rest(wire, 4);
    }
    let mut interviews = Vec::new();
    for round in 0..4 {
        for (interviewer, patience) in office(INSTITUTE, 20_000, 800, 30).into_iter().zip(0..) {
            interviews.push((
                interviewer,
                format!("0225551{round}{patience:02}"),
                60 + patience * 4,
            ));
        }
    }
    play_overlapping_calls(wire, 2, 180, 200, &interviews);
}

fn refused_after_the_announcement(wire: &mut Wire) {
    let caller = phone(HEARS_US_OUT, 5060, "");
    let refused = |number: u64| {
        (
            caller.clone(),
            format!("0025290012{number:03}"),
            35 + number % 4 * 10,
        )
    };
    let calls: Vec<PlannedCall> = (0..30).map(refused).collect();
    play_overlapping_calls(wire, 8, 183, 403, &calls);
}
