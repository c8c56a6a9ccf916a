//! Monitoring, and attackers that imitate it.

use super::packets::{CLOSE_NOTIFY, Connection, begin_tls};
use super::talk::{answer, ask, consecutive_addresses, guess, options, rest, sip_at};
use super::{Address, Attack, DEFAULT_SITUATION, SYSTEM, Situation};
use crate::catalogue::request;
use crate::wire::{PBX, Wire};

const BALANCERS: [Address; 2] = consecutive_addresses([192, 0, 2, 2]);
const PROBE: Address = [203, 0, 113, 100];
const SYSTEMS: [Address; 6] = consecutive_addresses([198, 51, 100, 10]);
const ADMINISTRATOR: Address = [203, 0, 113, 101];
const PATIENT_ATTACKER: Address = [203, 0, 113, 102];

pub(super) const SITUATIONS: [Situation; 4] = [
    Situation {
        name: "health-checks-of-two-balancers",
        about: "Two load balancers open TLS every two seconds, receive the certificate and close. \
                A third check only opens the SIP port.",
        honest: &BALANCERS,
        play: health_checks,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "probe-asks-six-systems",
        about: "Each minute, the provider's monitoring sends OPTIONS for the same user to six \
                customers' systems. Two have the user, three do not, and one is under repair.",
        honest: &[PROBE],
        play: probe_asks_six,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "administrator-asks-with-sipsak",
        about: "An administrator's computer checks each minute with sipsak whether the system \
                responds.",
        honest: &[ADMINISTRATOR],
        play: administrator_asks,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "patient-watcher-begins-to-guess",
        about: "An attacker sends OPTIONS as steadily as monitoring for an hour, and then tries \
                passwords.",
        attacks: &[Attack::By(PATIENT_ATTACKER)],
        play: patient_watcher,
        ..DEFAULT_SITUATION
    },
];

fn health_checks(wire: &mut Wire) {
    for check in 0..600_u16 {
        for balancer in BALANCERS {
            begin_tls(wire, (balancer, 33_000 + check), SYSTEM, &CLOSE_NOTIFY);
        }
        Connection::open(wire, (BALANCERS[0], 43_000 + check), (SYSTEM, 5060)).close(wire);
        rest(wire, 2);
    }
}

fn probe_asks_six(wire: &mut Wire) {
    for _minute in 0..60 {
        for (number, system) in SYSTEMS.into_iter().enumerate() {
            let ends = (sip_at(PROBE), sip_at(system));
            let number_of_request = wire.fresh_number();
            let options_request = request(
                "OPTIONS",
                ends.0,
                (ends.1, "healthcheck"),
                number_of_request,
            )
            .header("To", format!("<sip:healthcheck@{}>", ends.1.ip()))
            .header("User-Agent", "check_sip 1.3")
            .build();
            match number {
                0 | 1 => ask(wire, ends, &options_request, &answer(&options_request, 200)),
                5 => wire.send(ends.0, ends.1, &options_request),
                _ => ask(wire, ends, &options_request, &answer(&options_request, 404)),
            }
            rest(wire, 2);
        }
        rest(wire, 48);
    }
}

fn administrator_asks(wire: &mut Wire) {
    let ends = (sip_at(ADMINISTRATOR), PBX);
    for _minute in 0..60 {
        let number = wire.fresh_number();
        let options_request = request("OPTIONS", ends.0, (PBX, "101"), number)
            .header("To", "<sip:101@198.51.100.10>")
            .header("User-Agent", "sipsak 0.9.8.1")
            .build();
        ask(wire, ends, &options_request, &answer(&options_request, 200));
        rest(wire, 60);
    }
}

fn patient_watcher(wire: &mut Wire) {
    for _half_minute in 0..120 {
        options(wire, (sip_at(PATIENT_ATTACKER), PBX), "ping", 200);
        rest(wire, 30);
    }
    for _guess in 0..15 {
        guess(wire, PATIENT_ATTACKER, "101");
        rest(wire, 3);
    }
}
