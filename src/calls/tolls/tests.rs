//! A thief at one system, and a month of fifty offices.

use log_format::event::Toll;
use sensors::signalling::{Hop, Signal, Transport};

use super::*;

const START: Timestamp = Timestamp::from_seconds(1_800_000_000);

fn at(seconds: u64) -> Timestamp {
    START.after(Duration::from_secs(seconds))
}

#[derive(Default)]
struct System {
    ledger: Ledger,
    tolls: Tolls,
    terms: TollTerms,
    now: u64,
}

impl System {
    fn new() -> Self {
        Self { terms: TollTerms { is_judged: true, ..TollTerms::default() }, ..Self::default() }
    }

    /// A message between the system and its carrier. The system sends the requests.
    fn pass(&mut self, start: &str, method: &str, number: &str) {
        let text = format!(
            "{start}\r\nVia: SIP/2.0/UDP 10.0.0.1;branch=z9hG4bK1\r\nFrom: <sip:+49305550100@a>;tag=1\r\nTo: <sip:{number}@b>\r\n\
             Call-ID: {number}\r\nCSeq: 1 {method}\r\nContact: <sip:{number}@b>\r\n\r\n"
        );
        let (system, peer) = (([10, 0, 0, 1], 5060).into(), ([10, 0, 0, 2], 5060).into());
        let hop = Hop {
            at: at(self.now),
            system,
            peer,
            is_sent: !start.starts_with("SIP/"),
            transport: Transport::Udp,
        };
        self.ledger.take(Signal::read(text.as_bytes(), hop).unwrap());
    }

    fn call(&mut self, number: &str) -> TollNews {
        self.pass(&format!("INVITE sip:{number}@b SIP/2.0"), "INVITE", number);
        self.pass("SIP/2.0 200 OK", "INVITE", number);
        self.wait(1)
    }

    fn wait(&mut self, seconds: u64) -> TollNews {
        self.now += seconds;
        self.tolls.step(&mut self.ledger, &self.terms, at(self.now))
    }
}

fn line(news: &TollNews) -> String {
    news.note.as_ref().map(|note| note.line.visible()).unwrap_or_default()
}

#[test]
fn a_restriction_ends_only_the_foreign_calls_and_says_what_the_carrier_confirms() {
    let mut system = System::new();
    for number in [
        "112",
        "+49305550212",
        "0305550199",
        "0025290123401",
        "0025290123402",
        "0025290123403",
        "+5352345678",
    ] {
        assert!(!system.call(number).is_fraud);
    }
    let news = system.call("0025290123404");
    assert_eq!(line(&news), "5 calls with 1 minute to +252 SO, +53 CU; some are in progress");
    assert_eq!(news.habits.and_then(|own| own.home), Country::read("DE"));
    system.terms.is_restricted = true;
    let orders = system.wait(1).orders;
    assert_eq!((orders.for_carriers.len(), orders.for_hook.len(), orders.spared.len()), (5, 0, 2));
    for number in ["0025290123401", "0025290123402", "0025290123403", "0025290123404", "+5352345678"] {
        system.pass("BYE sip:b SIP/2.0", "BYE", number);
        system.pass(
            if number.starts_with('+') { "SIP/2.0 407 Who" } else { "SIP/2.0 200 OK" },
            "BYE",
            number,
        );
    }
    assert_eq!(system.wait(1).orders.for_server.len(), 4);
    let later = [0; 6].map(|_| system.wait(2));
    assert!(later.iter().any(|news| line(news).ends_with("could not be ended")));
    assert!(
        later.iter().flat_map(|news| &news.orders.for_hook).map(|own| &own.number).eq(["+5352345678"; 3])
    );
    system.terms.is_restricted = false;
    let news = system.wait(1);
    assert!(news.orders.is_lifted && !news.is_fraud);
}

#[test]
fn two_long_calls_are_fraud_and_one_is_not() {
    for (calls, is_fraud) in [(1, false), (2, true)] {
        let mut system = System::new();
        (0..calls).for_each(|call| _ = system.call(&format!("002529012340{call}")));
        assert_eq!(system.wait(3_500).is_fraud, is_fraud);
    }
}

/// A number below `most`, from a linear congruential generator.
fn draw(state: &mut u64, most: u64) -> u64 {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    (*state >> 33) % most
}

/// The foreign calls of one month, drawn in office hours. One in fifty is a long conference.
fn month(state: &mut u64, calls_a_day: u64, countries: &str) -> Vec<Charge> {
    let (countries, mut all) = (Vec::from_iter(countries.split(' ').map(Country::read)), Vec::new());
    for day in (0..30).filter(|day| day % 7 < 5) {
        for _ in 0..calls_a_day / 2 + draw(state, calls_a_day + 1) {
            let most = countries.len() as u64;
            let place = draw(state, most).min(draw(state, most));
            let toll = Toll { code: 0, country: countries[place as usize], is_premium: false };
            let began = day * 86_400 + draw(state, 9 * 3_600);
            let seconds =
                if draw(state, 50) == 0 { 1_800 + draw(state, 2_400) } else { 20 + draw(state, 400) };
            all.push(Charge {
                toll,
                began: at(began),
                answered: Some(at(began)),
                ended: Some(at(began + seconds)),
            });
        }
    }
    all.sort_by_key(|call| call.began);
    all
}

#[test]
fn a_month_of_fifty_offices_raises_no_alert_and_few_events() {
    let exporter = (60, "FR CN TR US NG IN EG AE VN UA ZA KE MA SA ID TH AR CO KZ PK GH LV BG RS");
    let call_centre = (400, "AT CH NL FR TR");
    let offices =
        (0..48).map(|office| (office % 8, ["AT CH FR US", "TR PL RS", "GB IN UA SO"][office as usize % 3]));
    for (seed, (calls_a_day, countries)) in (0..).zip(offices.chain([exporter, call_centre])) {
        let (calls, mut habits, mut events) =
            (month(&mut { seed }, calls_a_day, countries), Habits::default(), BTreeSet::new());
        // Every fifth minute in which a call has begun or ended.
        let times = calls.iter().flat_map(|call| [Some(call.began), call.ended]).flatten();
        for now in BTreeSet::from_iter(times.map(|own| own.since(START).as_secs().next_multiple_of(300)))
            .into_iter()
            .map(at)
        {
            let day = &calls[calls.partition_point(|call| call.began < now.before(DAY))
                ..calls.partition_point(|call| call.began <= now)];
            let seen = Vec::from_iter(
                day.iter().map(|call| Charge { ended: call.ended.filter(|end| *end <= now), ..*call }),
            );
            assert_eq!(habits.weigh(&seen, now), None, "office {seed} at {now}");
            habits.learn(now);
            events.insert(habits.known.at);
        }
        assert!(events.len() < 16, "office {seed} has {} events", events.len());
        let (toll, night) =
            (Toll { code: 53, country: Country::read("CU"), is_premium: false }, at(31 * 86_400));
        let thief = Charge { toll, began: night, answered: Some(night), ended: None };
        assert_eq!(habits.weigh(&[thief; 10], night), Some(Excess::ToNewDestinations), "office {seed}");
    }
}
