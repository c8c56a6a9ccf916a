//! A thief at one system, and offices that only look like one.

use log_format::event::Toll;
use sensors::signalling::{Signal, Transport};

use super::*;

const CARRIER: [u8; 4] = [10, 0, 0, 2];
const START: Timestamp = Timestamp::from_seconds(1_800_000_000);

pub(super) fn at(seconds: u64) -> Timestamp {
    START.after(Duration::from_secs(seconds))
}

/// A telephone system, with a log that takes whatever its host reports.
#[derive(Default)]
pub(super) struct System {
    pub(super) ledger: Ledger,
    pub(super) toll_fraud: TollFraudDetector,
    pub(super) policy: TollPolicy,
    pub(super) now: u64,
    pub(super) own_number: &'static str,
    /// The entries that its reports have added to the log.
    pub(super) events: usize,
}

impl System {
    pub(super) fn new() -> Self {
        let policy = TollPolicy {
            is_judged: true,
            may_stop: true,
            ..TollPolicy::default()
        };
        Self {
            policy,
            own_number: "+49305550100",
            ..Self::default()
        }
    }

    /// A system that has made a domestic call.
    fn confirmed() -> Self {
        let mut system = Self::new();
        system.short_call("0405550101");
        system
    }

    /// A message between the system and its carrier. The system sends the requests.
    pub(super) fn pass(&mut self, start: &str, method: &str, number: &str) {
        self.pass_in_direction(start, method, number, !start.starts_with("SIP/"));
    }

    fn pass_in_direction(&mut self, start: &str, method: &str, number: &str, is_sent: bool) {
        let own_number = self.own_number;
        let text = format!(
            "{start}\r\nVia: SIP/2.0/UDP 10.0.0.1;branch=z9hG4bK1\r\nFrom: <sip:{own_number}@a>;tag=1\r\nTo: <sip:{number}@b>\r\n\
             Call-ID: {number}\r\nCSeq: 1 {method}\r\nContact: <sip:{number}@b>\r\n\r\n"
        );
        let system = ([10, 0, 0, 1], 5060).into();
        let peer = (CARRIER, 5060).into();
        let hop = Hop {
            at: at(self.now),
            system,
            peer,
            is_sent,
            transport: Transport::Udp,
        };
        self.ledger
            .take(Signal::read(text.as_bytes(), hop).unwrap());
    }

    pub(super) fn begin(&mut self, number: &str) {
        self.pass(&format!("INVITE sip:{number}@b SIP/2.0"), "INVITE", number);
        self.pass("SIP/2.0 200 OK", "INVITE", number);
    }

    pub(super) fn hang_up(&mut self, number: &str) {
        self.pass("BYE sip:b SIP/2.0", "BYE", number);
        self.pass("SIP/2.0 200 OK", "BYE", number);
    }

    fn call(&mut self, number: &str) -> TollActions {
        self.begin(number);
        self.wait(1)
    }

    fn short_call(&mut self, number: &str) -> TollActions {
        self.begin(number);
        self.hang_up(number);
        self.wait(1)
    }

    pub(super) fn wait(&mut self, seconds: u64) -> TollActions {
        self.now += seconds;
        let actions = self
            .toll_fraud
            .step(&mut self.ledger, &self.policy, at(self.now));
        self.events +=
            usize::from(actions.baseline.is_some()) + usize::from(actions.dialling.is_some());
        if let Some(baseline) = &actions.baseline {
            self.policy.baseline.clone_from(baseline);
        }
        if let Some(dialling) = &actions.dialling {
            self.policy.dialling.clone_from(dialling);
        }
        self.policy.stop = actions.stop.clone().or(self.policy.stop.take());
        actions
    }

    pub(super) fn is_closed(&self, number: &str) -> bool {
        matches!(self.toll_fraud.reader.read(number, "", CARRIER.into()), Classification::Costly(costly) if self.policy.closed_destinations().is_closed(costly.toll))
    }

    /// Makes the calls that are not closed, and counts them.
    fn steal(&mut self, numbers: impl Iterator<Item = String>) -> usize {
        numbers
            .filter(|number| {
                !self.is_closed(number) && self.short_call(number).orders.for_hook.is_empty()
            })
            .count()
    }

    fn burst(&self) -> String {
        self.policy
            .stop
            .as_ref()
            .map(|stop| Toll::describe(&stop.burst))
            .unwrap_or_default()
    }
}

fn numbered(start: &str, count: usize) -> impl Iterator<Item = String> {
    (20..20 + count).map(move |number| format!("{start}{number}"))
}

fn note_line(actions: &TollActions) -> String {
    actions
        .note
        .as_ref()
        .map(|note| note.line.visible())
        .unwrap_or_default()
}

#[test]
fn a_restriction_ends_only_the_foreign_calls_and_says_what_the_carrier_confirms() {
    let mut system = System::new();
    system.policy.may_stop = false;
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
    let actions = system.call("0025290123404");
    assert_eq!(
        note_line(&actions),
        "5 calls with 1 minute to +252 SO, +53 CU; some are in progress"
    );
    assert_eq!(system.policy.dialling.home, Country::read("DE"));
    system.policy.is_restricted = true;
    let orders = system.wait(1).orders;
    assert_eq!(
        (
            orders.for_carriers.len(),
            orders.for_hook.len(),
            orders.spared.len()
        ),
        (5, 0, 2)
    );
    for number in [
        "0025290123401",
        "0025290123402",
        "0025290123403",
        "0025290123404",
        "+5352345678",
    ] {
        system.pass("BYE sip:b SIP/2.0", "BYE", number);
        system.pass(
            if number.starts_with('+') {
                "SIP/2.0 407 Who"
            } else {
                "SIP/2.0 200 OK"
            },
            "BYE",
            number,
        );
    }
    assert_eq!(system.wait(1).orders.for_server.len(), 4);
    let later = [0; 6].map(|_| system.wait(2));
    assert!(
        later
            .iter()
            .any(|actions| note_line(actions).ends_with("could not be ended"))
    );
    assert!(
        later
            .iter()
            .flat_map(|actions| &actions.orders.for_hook)
            .map(|call| &call.number)
            .eq(["+5352345678"; 3])
    );
    system.policy.is_restricted = false;
    let actions = system.wait(1);
    assert!(actions.orders.is_lifted && !actions.is_fraud);
}

#[test]
fn two_long_calls_are_fraud_and_one_is_not() {
    for (calls, is_fraud) in [(1, false), (2, true)] {
        let mut system = System::new();
        for call in 0..calls {
            system.call(&format!("002529012340{call}"));
        }
        assert_eq!(system.wait(3_500).is_fraud, is_fraud);
    }
}

const PARTNER: &str = "00905325550101";

#[test]
fn a_burst_closes_its_own_and_new_destinations_and_spares_a_partner_of_a_moment_ago() {
    let mut system = System::confirmed();
    for number in numbered("009053255501", 3) {
        system.short_call(&number);
    }
    assert_eq!(system.steal(numbered("002526123456", 60)), 2);
    assert_eq!(system.burst(), "+252 SO");
    let closed = [
        "005352345678",
        PARTNER,
        "0033142685300",
        "0405550101",
        "112",
    ]
    .map(|number| system.is_closed(number));
    assert_eq!(closed, [true, false, false, false, false]);
    assert!(system.call(PARTNER).orders.for_carriers.is_empty());

    system.policy.dismissed_at = at(system.now);
    system.wait(1);
    assert!(
        system.wait(1).orders.is_lifted,
        "the hook lets the other new destinations pass again"
    );
    assert_eq!(
        ["005352345678", "00252612345678"].map(|number| system.is_closed(number)),
        [false, true]
    );
}

#[test]
fn a_thief_gains_little_by_changing_countries_or_forms() {
    let countries = [
        "00252612345",
        "005352345",
        "0037120123",
        "00224621234",
        "00235631234",
        "0021620123",
    ];
    for repeats in 1..=4 {
        let mut system = System::confirmed();
        let numbers = (0..60).map(|call| {
            format!(
                "{}{}",
                countries[call / repeats % countries.len()],
                620 + call
            )
        });
        let stolen = system.steal(numbers);
        assert!(
            stolen <= 12,
            "{stolen} calls with {repeats} to each country"
        );
    }
    let mut system = System::confirmed();
    system.steal(numbered("*67002526123456", 60));
    assert_eq!(system.policy.stop.unwrap().leads, ["*67"]);
}

#[test]
fn without_a_domestic_call_a_burst_is_told_and_closes_nothing() {
    let mut system = System::new();
    let actions =
        Vec::from_iter(numbered("002526123456", 12).map(|number| system.short_call(&number)));
    assert!(
        actions
            .iter()
            .any(|actions| note_line(actions).contains("+252 SO"))
    );
    assert_eq!(system.policy.stop, None);
    assert!(
        actions.last().unwrap().is_fraud,
        "no prefix would make these numbers domestic, so `enforce` acts"
    );
}

#[test]
fn a_prefix_is_learned_from_answered_calls_and_raises_nothing() {
    for (mut system, prefix) in [
        (System::new(), "002345"),
        (System::confirmed(), "002345"),
        (System::new(), "77*"),
    ] {
        for number in numbered(&format!("{prefix}49405550"), 30) {
            let actions = system.short_call(&number);
            assert!(
                actions.note.is_none() && !actions.is_fraud && !system.policy.dialling.is_burst
            );
        }
        let Dialling {
            prefixes,
            is_e164,
            unreadable,
            ..
        } = system.policy.dialling.clone();
        assert_eq!(
            (prefixes.last().unwrap().as_str(), is_e164, unreadable),
            (prefix, true, 0)
        );
        assert_eq!(
            system.steal(numbered(&format!("{prefix}2526123456"), 60)),
            5
        );
        assert!(
            system
                .call(&format!("{prefix}112"))
                .orders
                .for_carriers
                .is_empty()
        );
    }
}

#[test]
fn a_whole_foreign_number_that_ends_like_an_emergency_one_is_ended_only_at_a_confirmed_carrier() {
    for (mut system, ended) in [(System::new(), 0), (System::confirmed(), 1)] {
        system.policy.is_restricted = true;
        assert_eq!(
            system.call("00252612345112").orders.for_carriers.len(),
            ended
        );
        assert!(system.call("0023456789112").orders.for_carriers.len() <= ended);
        assert!(system.call("002345112").orders.for_carriers.len() <= ended);
    }
}

#[test]
fn unreadable_numbers_are_a_burst_until_a_home_reads_them() {
    let mut system = System {
        own_number: "2125550100",
        ..System::new()
    };
    for number in numbered("+9053255501", 5).chain(numbered("053255501", 5)) {
        assert!(!system.policy.dialling.is_burst);
        assert!(system.short_call(&number).note.is_none());
    }
    let dialling = &system.policy.dialling;
    assert_eq!(
        (dialling.home, dialling.unreadable, dialling.is_burst),
        (None, 10, true)
    );
    system.policy.cluster_home = Country::read("TR");
    system.wait(1);
    assert_eq!(
        (
            system.policy.dialling.unreadable,
            system.policy.dialling.is_burst
        ),
        (0, false)
    );
}

#[test]
fn redirects_and_transfers_count_once_each() {
    for is_transfer in [false, true] {
        let mut system = System::confirmed();
        let mut lines = Vec::new();
        for number in numbered("+2526123456", 5) {
            for _retransmission in 0..2 {
                if is_transfer {
                    system.pass(
                        &format!("REFER sip:b SIP/2.0\r\nRefer-To: <tel:{number}>"),
                        "REFER",
                        &number,
                    );
                } else {
                    system.pass_in_direction(
                        "SIP/2.0 302 Moved Temporarily",
                        "INVITE",
                        &number,
                        true,
                    );
                }
                lines.push(note_line(&system.wait(1)));
            }
        }
        let first = lines.iter().find(|line| !line.is_empty()).unwrap();
        assert!(
            first.starts_with("5 calls with 0 minutes to +252 SO; the carrier makes them"),
            "{first}"
        );
    }
}
