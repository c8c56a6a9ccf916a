//! Accounts that many try, a stolen account, and many accounts behind one address.

use super::talk::{
    Call, consecutive_addresses, guess, office, register_at, register_phones, rest, sip_at,
};
use super::{About, Address, Attack, DEFAULT_SITUATION, Situation};
use crate::wire::{PASSWORD, PBX, Phone, Wire, phone};

const AT_HOME: Address = [203, 0, 113, 130];
const IN_A_HOTEL: Address = [203, 0, 113, 131];
const UNKNOWN_SOURCES: [Address; 72] = consecutive_addresses([192, 0, 2, 100]);
const STUBBORN: Address = [192, 0, 2, 99];
const OFFICE: Address = [203, 0, 113, 120];
const WORKSHOP: Address = [203, 0, 113, 121];
const BORDER: Address = [192, 0, 2, 120];

pub(super) const SITUATIONS: [Situation; 4] = [
    Situation {
        name: "owners-of-attacked-accounts",
        about: "Day and night, strangers try the accounts 100, 1000 and admin, three times each, \
                and one of them for long. The owner of 1000 moves house and mistypes twice. The \
                owner of 100 mistypes in a hotel, gives up, and succeeds after supper.",
        honest: &[AT_HOME, IN_A_HOTEL],
        attacks: &[Attack::By(STUBBORN)],
        suspects: &UNKNOWN_SOURCES,
        play: owners_of_tried_accounts,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "stolen-account-in-the-office",
        about: "At night, a thief uses an office phone's account for forty calls to islands and \
                satellite networks that it never called. The password is right and every call is \
                answered. The office must stay open: fraud is judged at the trunk.",
        honest: &[OFFICE],
        play: stolen_account,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "fifteen-phones-with-a-wrong-template",
        about: "A workshop with thirty phones installs fifteen more. Their template has a wrong \
                password, and they retry for half an hour.",
        honest: &[WORKSHOP],
        ports: &[(WORKSHOP, 21_000..=21_014)],
        play: wrong_template,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "guesser-behind-a-border-controller",
        about: "Forty phones come through a border controller, all from its one port. So does an \
                attacker who tries passwords of twenty other accounts.",
        honest: &[BORDER],
        attacks: &[Attack::Reported {
            about: About::Source(BORDER),
            what: "an attacker behind it guesses passwords",
        }],
        play: guesser_behind_a_border_controller,
        ..DEFAULT_SITUATION
    },
];

fn owners_of_tried_accounts(wire: &mut Wire) {
    let guest = phone(IN_A_HOTEL, 50_200, "100");
    for (iteration, unknown_source) in UNKNOWN_SOURCES.into_iter().enumerate() {
        for user in ["100", "1000", "admin"] {
            guess(wire, unknown_source, user);
            rest(wire, 20);
        }
        match iteration {
            48 => {
                for _guess in 0..20 {
                    guess(wire, STUBBORN, "admin");
                    rest(wire, 4);
                }
            }
            56 => {
                let owner = phone(AT_HOME, 50_100, "1000");
                for password in ["rihgt", "righ", PASSWORD] {
                    register_at(wire, &owner, PBX, password);
                    rest(wire, 15);
                }
            }
            58 => {
                for password in ["Right", "RIGHT"] {
                    register_at(wire, &guest, PBX, password);
                    rest(wire, 25);
                }
            }
            70 => register_at(wire, &guest, PBX, PASSWORD),
            _ => (),
        }
        rest(wire, 240);
    }
}

fn stolen_account(wire: &mut Wire) {
    let phones = office(OFFICE, 20_000, 200, 8);
    for hour in 0..8 {
        register_phones(wire, &phones);
        for (number, caller) in phones.iter().enumerate() {
            let call = Call::place_with_credentials(
                wire,
                caller,
                &format!("022555{hour}0{number}"),
                PASSWORD,
            );
            rest(wire, 5);
            call.end(wire, 200);
        }
        rest(wire, 3_500);
    }
    // Cuba, Sierra Leone, the Maldives, Somalia, Latvia, the Solomon Islands, and two satellite
    // networks.
    let prefixes = [
        "0053", "00232", "00960", "00252", "00371", "00677", "00870", "00881",
    ];
    for number in 0..40 {
        let prefix = prefixes[number % prefixes.len()];
        let call = Call::place_with_credentials(
            wire,
            &phones[4],
            &format!("{prefix}90012{number:03}"),
            PASSWORD,
        );
        rest(wire, 4);
        call.end(wire, 200);
        rest(wire, 30);
    }
}

fn wrong_template(wire: &mut Wire) {
    let working = office(WORKSHOP, 20_000, 100, 30);
    let new = office(WORKSHOP, 21_000, 300, 15);
    for round in 0..90 {
        if round % 30 == 0 {
            register_phones(wire, &working);
        }
        for phone in &new {
            register_at(wire, phone, PBX, "of the old template");
        }
        rest(wire, 20);
    }
    register_phones(wire, &working);
}

fn guesser_behind_a_border_controller(wire: &mut Wire) {
    let customers: Vec<Phone> = (100..140)
        .map(|user| phone(BORDER, 5060, &user.to_string()))
        .collect();
    for _round in 0..4 {
        register_phones(wire, &customers);
        for guess_number in 0..50 {
            guess(wire, BORDER, &(500 + guess_number % 20).to_string());
            rest(wire, 3);
        }
        let call = Call::place(wire, (sip_at(BORDER), PBX), "101");
        call.end(wire, 200);
        rest(wire, 300);
    }
}
