//! Business partners of a protected system: carriers, dialling centres and other telephone systems.

use super::talk::{
    Call, answer, ask, call, office, options, register_at, register_phones, rest, sip_at,
};
use super::{Address, DEFAULT_SITUATION, SYSTEM, Situation};
use crate::catalogue::initial_request;
use crate::wire::{PASSWORD, PBX, Phone, Wire};

const CARRIER: Address = [192, 0, 2, 40];
const DIALLER: Address = [192, 0, 2, 45];
const BRANCH: Address = [192, 0, 2, 50];
const MEETINGS: Address = [203, 0, 113, 80];
const GUEST: Address = [198, 51, 100, 20];
const PROVIDER: Address = [203, 0, 113, 90];
const OFFICE: Address = [203, 0, 113, 20];

pub(super) const SITUATIONS: [Situation; 6] = [
    Situation {
        name: "carrier-that-the-system-calls",
        about: "The system calls out through a carrier without registering there. Later the \
                carrier delivers calls to two dozen numbers that the company has given up.",
        honest: &[CARRIER, OFFICE],
        play: carrier_that_the_system_calls,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "dialling-centre-that-the-system-calls",
        about: "A supervisor starts a campaign by calling the dialling centre, which then calls \
                forty agents. Half of them have not logged in yet, and the system answers 404.",
        honest: &[DIALLER],
        own: &[SYSTEM],
        play: dialling_centre,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "two-systems-check-each-other",
        about: "Head office and branch check each other with OPTIONS. The branch also checks \
                thirty extensions of its speed dials, a third of which no longer exist.",
        honest: &[BRANCH, SYSTEM],
        play: two_systems_check,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "meeting-server-rings-thirty",
        about: "On Monday at nine, a new server for meetings checks with OPTIONS whether thirty \
                people are available, and calls them. All exist: most answer, and some are busy.",
        honest: &[MEETINGS],
        play: meeting_server_calls,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "guest-with-an-old-provider-password",
        about: "A new guest of the hypervisor, still without phones, tries to register three \
                accounts at its provider. Their passwords have been changed.",
        honest: &[GUEST, PROVIDER],
        guests: &[GUEST],
        play: guest_with_an_old_password,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "business-abroad-under-a-rule-of-countries",
        about: "All other countries are blocked. Abroad are a carrier whose calls are answered, \
                one that the system calls, one where it registers, and an office.",
        honest: &[CARRIER, BRANCH, PROVIDER, OFFICE],
        blocks_countries: true,
        play: business_abroad,
        ..DEFAULT_SITUATION
    },
];

fn carrier_that_the_system_calls(wire: &mut Wire) {
    register_phones(wire, &office(OFFICE, 20_000, 200, 12));
    for customer in 0..6 {
        call(
            wire,
            (PBX, sip_at(CARRIER)),
            &format!("+4822111200{customer}"),
            8,
            200,
        );
        rest(wire, 90);
    }
    rest(wire, 1_800);
    for number in 40..64 {
        call(
            wire,
            (sip_at(CARRIER), PBX),
            &format!("+48225550{number:03}"),
            0,
            404,
        );
        rest(wire, 4);
    }
}

fn dialling_centre(wire: &mut Wire) {
    let dialler = sip_at(DIALLER);
    call(wire, (PBX, dialler), "campaign-17", 2, 200);
    rest(wire, 20);
    for agent in 600..640 {
        // Kamailio answers 404 for users that are not registered.
        let (rings, status) = if agent < 620 { (0, 404) } else { (1, 200) };
        call(wire, (dialler, PBX), &agent.to_string(), rings, status);
        rest(wire, 1);
    }
}

fn two_systems_check(wire: &mut Wire) {
    let branch = sip_at(BRANCH);
    for _minute in 0..30 {
        options(wire, (PBX, branch), "ping", 200);
        options(wire, (branch, PBX), "ping", 200);
        for extension in 230..260 {
            let status = if extension % 3 == 0 { 404 } else { 200 };
            options(wire, (branch, PBX), &extension.to_string(), status);
        }
        rest(wire, 60);
    }
}

fn meeting_server_calls(wire: &mut Wire) {
    let server = sip_at(MEETINGS);
    for user in 300..330 {
        options(wire, (server, PBX), &user.to_string(), 200);
    }
    rest(wire, 10);
    let calls: Vec<Call> = (300..330)
        .map(|user| Call::place(wire, (server, PBX), &user.to_string()))
        .collect();
    for call in calls.iter() {
        call.hear(wire, 180);
    }
    for (number, call) in calls.iter().enumerate() {
        rest(wire, 1);
        call.end(wire, if number % 7 == 3 { 486 } else { 200 });
    }
}

fn guest_with_an_old_password(wire: &mut Wire) {
    for _try in 0..40 {
        for account in ["4822600100", "4822600200", "4822600300"] {
            let trunk = Phone {
                at: sip_at(GUEST),
                user: account.to_owned(),
                agent: "Asterisk PBX 20.5.0",
            };
            register_at(wire, &trunk, sip_at(PROVIDER), "last year's");
        }
        rest(wire, 30);
    }
}

fn business_abroad(wire: &mut Wire) {
    register_phones(wire, &office(OFFICE, 20_000, 200, 3));
    for number in 0..8 {
        call(
            wire,
            (sip_at(CARRIER), PBX),
            &format!("+4822555010{number}"),
            12,
            200,
        );
        call(
            wire,
            (PBX, sip_at(BRANCH)),
            &format!("+4930555020{number}"),
            9,
            200,
        );
        let trunk = Phone {
            at: PBX,
            user: "4822600100".to_owned(),
            agent: "Asterisk PBX 20.5.0",
        };
        register_at(wire, &trunk, sip_at(PROVIDER), PASSWORD);
        let message = initial_request(
            "MESSAGE",
            PBX,
            (sip_at(BRANCH), "desk"),
            wire.fresh_number(),
        );
        ask(
            wire,
            (PBX, sip_at(BRANCH)),
            &message,
            &answer(&message, 202),
        );
        rest(wire, 600);
    }
}
