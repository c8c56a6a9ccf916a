//! A month of honest offices at the defaults.

use std::collections::BTreeMap;

use log_format::event::UsualToll;

use super::tests::{System, at};
use super::*;

const DAY_SECONDS: u64 = 86_400;
/// How long an administrator takes to allow calls that were stopped.
const REACTION_SECONDS: u64 = 3_600;
/// The beginning of a mobile number in each country. Four digits follow.
const COUNTRIES: &str = "AT:43664123 CH:4178123 FR:3361234 US:1212555 NL:3161234 PL:4851234 GB:44740012 IN:91812345 CN:861312345 \
    TR:90532555 RS:38160123 UA:38050123 SO:25261234 NG:234802123 EG:20100123 AE:97150123 VN:8491234 ZA:2771123 KE:25471212 \
    MA:21265012 SA:96651234 ID:6281234 TH:6681234 CO:57321123 KZ:7771000 PK:92301234 GH:23323123 LV:3712123 BG:35988123 \
    TN:2162012 MV:960771 LK:9471234 TZ:25562123 MU:2305251 CU:535123 DO:1809234 HR:38592123 ES:3461234 GR:30691234";

struct Office {
    name: &'static str,
    own_number: &'static str,
    /// How the office writes a domestic number, without the last four digits, and what precedes a
    /// calling code.
    domestic: &'static str,
    exit_code: &'static str,
    domestic_a_day: u64,
    foreign_a_day: u64,
    /// The first ones are called most.
    countries: &'static str,
}

#[derive(Debug, Default)]
struct Outcome {
    domestic: usize,
    foreign: usize,
    domestic_stopped: usize,
    foreign_stopped: usize,
    stops: usize,
}

/// A number below `bound`, from a linear congruential generator.
fn draw(state: &mut u64, bound: u64) -> u64 {
    *state = state
        .wrapping_mul(6_364_136_223_846_793_005)
        .wrapping_add(1_442_695_040_888_963_407);
    (*state >> 33) % bound
}

impl Office {
    /// The start in seconds, the length and the number of each call, and whether it is domestic.
    /// The calls are generated within office hours, and one in fifty is a long conference.
    fn calls(&self, state: &mut u64) -> Vec<(u64, u64, String, bool)> {
        let starts = BTreeMap::from_iter(
            COUNTRIES
                .split_whitespace()
                .filter_map(|entry| entry.split_once(':')),
        );
        let countries = Vec::from_iter(self.countries.split(' '));
        let mut calls = Vec::new();
        for day in (0..30).filter(|day| day % 7 < 5) {
            for (usual, is_domestic) in [(self.domestic_a_day, true), (self.foreign_a_day, false)] {
                for _ in 0..usual / 2 + draw(state, usual + 1) {
                    let country_index = draw(state, countries.len() as u64)
                        .min(draw(state, countries.len() as u64));
                    let abroad = format!(
                        "{}{}",
                        self.exit_code, starts[countries[country_index as usize]]
                    );
                    let start = if is_domestic { self.domestic } else { &abroad };
                    let began = day * DAY_SECONDS + draw(state, 9 * 3_600);
                    let seconds = if draw(state, 50) == 0 {
                        1_800 + draw(state, 2_400)
                    } else {
                        20 + draw(state, 400)
                    };
                    calls.push((
                        began,
                        seconds,
                        format!("{start}{:04}", draw(state, 10_000)),
                        is_domestic,
                    ));
                }
            }
        }
        calls.sort();
        calls
    }

    fn simulate_month(&self, seed: u64) -> (Outcome, System) {
        let mut system = System {
            own_number: self.own_number,
            ..System::new()
        };
        system.policy.cluster_home = Country::read("DE");
        let mut outcome = Outcome::default();
        let mut ends = BTreeMap::<(u64, String), bool>::new();
        for (began, seconds, number, is_domestic) in self.calls(&mut { seed }) {
            while let Some(end) = ends.first_entry().filter(|end| end.key().0 <= began) {
                let ((second, number), _) = end.remove_entry();
                system.now = system.now.max(second);
                system.hang_up(&number);
            }
            system.now = began;
            outcome.stops += usize::from(allow_if_due(&mut system));
            *if is_domestic {
                &mut outcome.domestic
            } else {
                &mut outcome.foreign
            } += 1;
            let mut stopped = vec![is_domestic; system.is_closed(&number).into()];
            if stopped.is_empty() {
                system.begin(&number);
                ends.insert((began + seconds, number), is_domestic);
            }
            let requests = system.wait(0).orders.for_carriers;
            let is_ended =
                |number: &str| requests.iter().any(|request| request.text.contains(number));
            for ((_, number), is_domestic) in ends.extract_if(.., |(_, number), _| is_ended(number))
            {
                system.hang_up(&number);
                stopped.push(is_domestic);
            }
            outcome.domestic_stopped += stopped.iter().filter(|is_domestic| **is_domestic).count();
            outcome.foreign_stopped += stopped.iter().filter(|is_domestic| !**is_domestic).count();
            system.ledger.pending_records(at(system.now));
        }
        (outcome, system)
    }
}

/// What `calls allow` does to the log.
fn allow_if_due(system: &mut System) -> bool {
    let now = at(system.now);
    let is_due = |stop: &mut TollStop| now.since(stop.since).as_secs() >= REACTION_SECONDS;
    let Some(stop) = system.policy.stop.take_if(is_due) else {
        return false;
    };
    let baseline = &mut system.policy.baseline;
    baseline.usual.extend(
        stop.burst
            .into_iter()
            .map(|toll| UsualToll { toll, at: now }),
    );
    baseline.usual.sort_by_key(|usual| usual.toll);
    baseline.at = now;
    system.policy.dismissed_at = now.before(Duration::from_secs(1));
    true
}

const PLAIN_OFFICE: Office = Office {
    name: "an office",
    own_number: "+49305550100",
    domestic: "040555",
    exit_code: "00",
    domestic_a_day: 6,
    foreign_a_day: 3,
    countries: "AT CH FR US",
};

#[test]
fn a_month_of_honest_offices_stops_no_domestic_call() {
    let small = [
        Office {
            countries: "TR PL RS",
            ..PLAIN_OFFICE
        },
        Office {
            countries: "GB IN UA SO",
            foreign_a_day: 7,
            ..PLAIN_OFFICE
        },
        Office {
            own_number: "0305550100",
            domestic: "+4940555",
            exit_code: "+",
            ..PLAIN_OFFICE
        },
        Office {
            domestic: "0023454940555",
            exit_code: "002345",
            countries: "TR AT",
            ..PLAIN_OFFICE
        },
        Office {
            own_number: "+555133334444",
            domestic: "5198765",
            exit_code: "0021",
            countries: "US CO",
            ..PLAIN_OFFICE
        },
        Office {
            own_number: "+902125550100",
            domestic: "90532555",
            exit_code: "",
            countries: "FR AE",
            ..PLAIN_OFFICE
        },
        Office {
            own_number: "2125550100",
            domestic: "+90532555",
            exit_code: "+",
            domestic_a_day: 30,
            ..PLAIN_OFFICE
        },
        Office {
            own_number: "+12125550100",
            domestic: "1312555",
            exit_code: "011",
            countries: "GB DO",
            ..PLAIN_OFFICE
        },
    ];
    let exporter = "FR CN TR US NG IN EG AE VN UA ZA KE MA SA ID TH CO KZ PK GH LV BG RS";
    let holidays = "ES TR GR EG HR TN TH MA AE MV DO LK KE TZ MU CU ID VN ZA";
    let large = [
        Office {
            name: "an exporter",
            foreign_a_day: 60,
            countries: exporter,
            ..PLAIN_OFFICE
        },
        Office {
            name: "a travel agency",
            domestic_a_day: 20,
            foreign_a_day: 40,
            countries: holidays,
            ..PLAIN_OFFICE
        },
        Office {
            name: "a new call centre",
            foreign_a_day: 400,
            countries: "AT CH NL FR TR",
            ..PLAIN_OFFICE
        },
    ];
    for (seed, office) in (1..).zip(small.iter().chain(&large)) {
        let (outcome, system) = office.simulate_month(seed);
        println!(
            "{}, {}: {outcome:?}, {} events",
            office.name, office.domestic, system.events
        );
        assert_eq!(
            outcome.domestic_stopped, 0,
            "{}: {outcome:?}",
            office.domestic
        );
        let max_stopped = if office.name == PLAIN_OFFICE.name {
            0
        } else {
            outcome.foreign / 100
        };
        assert!(
            outcome.foreign_stopped <= max_stopped,
            "{}: {outcome:?}",
            office.name
        );
        assert!(
            system.events < 40,
            "{} has {} events",
            office.name,
            system.events
        );
    }
}
