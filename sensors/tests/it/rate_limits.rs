//! Honest sources that cannot be told from an attacker at first, each beside an attacker who
//! imitates it.

use std::net::{IpAddr, SocketAddrV4};
use std::time::Duration;

use log_format::event::{Rule, Sanction, Scope};
use sensors::Policy;

use crate::connections::{ACK, SYN, tcp_packet};
use crate::pjsip::{
    RequestSpec, TESTED_SOURCE, drops_of_source, request_spec, wire_with_customers,
};
use crate::wire::{PBX, Wire, ipv4};

const RESET: u8 = 0x04;
/// An attacker that reaches this iteration counts as never stopped.
const NEVER: u16 = 1_000;

/// The number of the iteration after which some of the source's traffic is dropped.
fn iterations_until_drop(wire: &mut Wire, mut iteration: impl FnMut(&mut Wire, u16)) -> u16 {
    let is_last = |number: &u16| {
        iteration(wire, *number);
        !drops_of_source(wire).is_empty()
    };
    (1..NEVER).find(is_last).unwrap_or(NEVER)
}

/// Asserts that nothing of the source is dropped, neither later nor by the leader's sum.
#[track_caller]
fn assert_spared(wire: &mut Wire, case: &str) {
    wire.idle(Duration::from_secs(15));
    wire.end();
    assert_eq!(drops_of_source(wire), [], "{case}");
    let auth_failures = wire.auth_failures(wire.now);
    let of_source = auth_failures
        .iter()
        .filter(|delta| delta.source == IpAddr::from(TESTED_SOURCE));
    let halves: u32 = of_source
        .map(|delta| 2 * delta.proven + delta.unproven)
        .sum();
    assert!(halves < 20, "{case}: {auth_failures:?}");
}

/// Starts the 48 lines of a gateway. Each of the first `dead` is refused `tries` times.
fn start_gateway(wire: &mut Wire, port: u16, dead: u16, tries: u16, gap: Duration) {
    for room in 0..48 {
        let register = request_spec("REGISTER", port, 100 + room);
        if room < dead {
            for _ in 0..tries {
                register.authenticate(wire, 401);
            }
        } else {
            register.authenticate(wire, 200);
        }
        wire.idle(gap);
    }
}

#[test]
fn a_gateway_whose_first_lines_are_dead_is_spared_at_any_pace() {
    for port in [5060, 31_007] {
        for (dead, tries) in [(12, 1), (20, 1), (10, 2)] {
            for millis in [0, 100, 1_000, 5_000] {
                let mut wire = wire_with_customers();
                start_gateway(&mut wire, port, dead, tries, Duration::from_millis(millis));
                assert_spared(&mut wire, &format!("{port} ({dead}, {tries}) {millis}"));
            }
        }
    }
    let mut wire = wire_with_customers();
    start_gateway(&mut wire, 5060, 20, 1, Duration::from_secs(8));
    assert_eq!(
        drops_of_source(&wire),
        [],
        "it reaches the accounts of an hour first"
    );
}

#[test]
fn a_guesser_who_poses_as_a_gateway_has_twice_the_budget_and_a_plain_one_has_not() {
    let guesses = |method, accounts: u16, seconds| {
        iterations_until_drop(&mut wire_with_customers(), |wire, iteration| {
            request_spec(method, 5060, 100 + iteration % accounts).authenticate(wire, 401);
            wire.idle(Duration::from_secs(seconds));
        })
    };
    assert_eq!(
        [1, 4, 10, NEVER].map(|accounts| guesses("REGISTER", accounts, 0)),
        [10, 10, 21, 21]
    );
    assert_eq!(guesses("INVITE", NEVER, 0), 11);
    for seconds in [3, 5, 8] {
        assert!(
            guesses("REGISTER", NEVER, seconds) <= 30,
            "every {seconds} s"
        );
    }
    assert_eq!(guesses("REGISTER", NEVER, 45), 15);
}

#[test]
fn while_many_unknown_sources_guess_a_few_dead_lines_still_wait_for_the_next_one() {
    let under_attack = || {
        let mut wire = wire_with_customers();
        for network in 0..20 {
            let from = SocketAddrV4::new([10, network, 0, 7].into(), 5060);
            RequestSpec {
                from,
                ..request_spec("REGISTER", 0, 700 + u16::from(network))
            }
            .authenticate(&mut wire, 401);
        }
        wire
    };
    let mut wire = under_attack();
    start_gateway(&mut wire, 5060, 3, 1, Duration::from_millis(100));
    assert_spared(&mut wire, "the gateway");
    let guesses = |accounts: u16| {
        iterations_until_drop(&mut under_attack(), |wire, iteration| {
            request_spec("REGISTER", 5060, 100 + iteration % accounts).authenticate(wire, 401)
        })
    };
    assert_eq!([1, NEVER].map(guesses), [2, 4]);
}

fn large_office() -> Wire {
    let mut wire = wire_with_customers();
    for index in 0..30 {
        request_spec("REGISTER", 3_000 + index, 500 + index).authenticate(&mut wire, 200);
    }
    wire
}

#[test]
fn a_gateway_that_joins_a_large_office_keeps_its_port_and_a_guesser_there_does_not() {
    let mut wire = large_office();
    start_gateway(&mut wire, 5060, 24, 1, Duration::from_millis(100));
    assert_spared(&mut wire, "the gateway");
    let mut wire = large_office();
    start_gateway(&mut wire, 5060, 48, 1, Duration::from_millis(100));
    assert_eq!(
        drops_of_source(&wire),
        [(Scope::PortAtSystem(5060), Sanction::Block)]
    );
}

#[test]
fn lines_that_are_refused_without_a_challenge_are_no_enumeration_if_the_next_ones_work() {
    let mut wire = wire_with_customers();
    for room in 0..15 {
        request_spec("REGISTER", 5060, 100 + room).exchange(&mut wire, 404);
    }
    for room in 15..48 {
        request_spec("REGISTER", 5060, 100 + room).authenticate(&mut wire, 200);
    }
    assert_spared(&mut wire, "the gateway");
    let walk = |wire: &mut Wire, user: u16| {
        request_spec("REGISTER", 5060, 100 + user).exchange(wire, 404);
    };
    assert_eq!(iterations_until_drop(&mut wire_with_customers(), walk), 16);
    let mut wire = wire_with_customers();
    for user in 0..8 {
        walk(&mut wire, user);
    }
    wire.idle(Duration::from_secs(10));
    assert_eq!(
        drops_of_source(&wire),
        [(Scope::Address, Sanction::SoftBlock)],
        "he has stopped short"
    );
}

fn with_old_nonce(wire: &mut Wire, index: u16) -> RequestSpec {
    request_spec("REGISTER", 3_000 + index, 100 + index).with_credentials(
        wire,
        "pbx",
        &format!("old{index}"),
        7,
    )
}

/// All phones renew with an old nonce before the first one answers its challenge.
fn renew_at_once(wire: &mut Wire, phones: u16) {
    let nonces =
        Vec::from_iter((0..phones).map(|index| with_old_nonce(wire, index).exchange(wire, 401)));
    for (index, nonce) in (0..).zip(nonces) {
        request_spec("REGISTER", 3_000 + index, 100 + index)
            .with_credentials(wire, "pbx", &nonce, 1)
            .exchange(wire, 200);
    }
}

#[test]
fn an_office_may_bring_its_old_nonces_at_once() {
    let mut wire = wire_with_customers();
    renew_at_once(&mut wire, 60);
    assert_spared(&mut wire, "accounts that the sensor has never seen");

    let mut wire = Wire::new(Policy::default());
    renew_at_once(&mut wire, 200);
    assert_spared(&mut wire, "the sensor has just started");

    let mut wire = wire_with_customers();
    for index in 0..200 {
        let from = SocketAddrV4::new([192, 0, 2, 99].into(), 3_000 + index);
        RequestSpec {
            from,
            ..request_spec("REGISTER", 0, 100 + index)
        }
        .authenticate(&mut wire, 200);
    }
    renew_at_once(&mut wire, 200);
    assert_spared(&mut wire, "the office has a new address");
}

#[test]
fn a_guesser_with_invented_nonces_gains_only_what_he_sends_within_a_round_trip() {
    let guesses = |millis| {
        iterations_until_drop(&mut wire_with_customers(), |wire, iteration| {
            with_old_nonce(wire, iteration).exchange(wire, 401);
            wire.wait(Duration::from_millis(millis));
        })
    };
    assert_eq!([0, 50].map(guesses), [61, 30]);
    let at_asterisk = iterations_until_drop(&mut wire_with_customers(), |wire, iteration| {
        let guess = with_old_nonce(wire, iteration);
        let number = wire.fresh_number();
        let challenge =
            format!("WWW-Authenticate: Digest realm=\"pbx\",nonce=\"1700000000/{number:032x}\"");
        guess.send_request(wire, number);
        wire.send(
            PBX,
            guess.from,
            &guess.message_bytes("SIP/2.0 401 Unauthorized", number, "", &[challenge]),
        );
    });
    assert_eq!(
        at_asterisk, 30,
        "Asterisk would have told an honest phone that its nonce is stale"
    );
}

#[test]
fn a_guesser_with_nonces_that_were_sent_to_his_other_address_has_twice_the_budget() {
    let guesses = |is_borrowed: bool| {
        let mut wire = Wire::new(Policy::default());
        let from = SocketAddrV4::new([192, 0, 2, 99].into(), 5060);
        let borrowed = RequestSpec {
            from,
            ..request_spec("REGISTER", 0, 99)
        }
        .exchange(&mut wire, 401);
        let nonce = if is_borrowed { &borrowed } else { "expired" };
        iterations_until_drop(&mut wire, |wire, iteration| {
            request_spec("REGISTER", 3_000 + iteration, 100 + iteration)
                .with_credentials(wire, "pbx", nonce, 1)
                .exchange(wire, 401);
        })
    };
    assert_eq!(guesses(true), 61);
    assert!(guesses(false) > 200, "no password is checked");
}

/// A phone's connection, with the next sequence number of each side.
struct Connection {
    register: RequestSpec,
    sent: u32,
    received: u32,
}

impl Connection {
    fn open(wire: &mut Wire, port: u16, user: u16) -> Self {
        let mut connection = Self {
            register: request_spec("REGISTER", port, user),
            sent: 0,
            received: 0,
        };
        connection.send(wire, SYN, b"");
        connection.sent = 1;
        connection.receive(wire, SYN | ACK, b"");
        connection.received = 1;
        connection
    }

    fn send(&mut self, wire: &mut Wire, flags: u8, bytes: &[u8]) {
        let ends = (
            (TESTED_SOURCE, self.register.from.port()),
            (PBX.ip().octets(), PBX.port()),
        );
        wire.frame(&tcp_packet(ends, (self.sent, self.received), flags, bytes));
        self.sent += u32::try_from(bytes.len()).unwrap();
    }

    fn receive(&mut self, wire: &mut Wire, flags: u8, bytes: &[u8]) {
        let ends = (
            (PBX.ip().octets(), PBX.port()),
            (TESTED_SOURCE, self.register.from.port()),
        );
        wire.frame(&tcp_packet(ends, (self.received, self.sent), flags, bytes));
        self.received += u32::try_from(bytes.len()).unwrap();
    }

    /// A challenge, credentials, and this response.
    fn attempt(&mut self, wire: &mut Wire, status: u16) {
        let nonce = format!("nonce-{}", wire.fresh_number());
        let length = "Content-Length: 0".to_owned();
        let plain = RequestSpec {
            headers: vec![length.clone()],
            ..self.register.clone()
        };
        let signed = plain.clone().with_credentials(wire, "pbx", &nonce, 1);
        let challenge = [
            format!("WWW-Authenticate: Digest realm=\"pbx\",nonce=\"{nonce}\""),
            length,
        ];
        for (request, status) in [(plain, 401), (signed, status)] {
            let number = wire.fresh_number();
            self.send(
                wire,
                ACK,
                &request.message_bytes("REGISTER sip:pbx SIP/2.0", number, "", &request.headers),
            );
            self.receive(
                wire,
                ACK,
                &request.message_bytes(
                    &format!("SIP/2.0 {status} Response"),
                    number,
                    "",
                    &challenge,
                ),
            );
        }
    }
}

/// A wire with thirty browser phones, and their connections.
fn call_centre() -> (Wire, Vec<Connection>) {
    let mut wire = wire_with_customers();
    let mut agents = Vec::from_iter(
        (0..30).map(|index| Connection::open(&mut wire, 3_000 + index, 100 + index)),
    );
    for agent in agents.iter_mut() {
        agent.attempt(&mut wire, 200);
    }
    wire.idle(Duration::from_secs(30));
    (wire, agents)
}

/// This many agents come back over new connections, and are refused for two minutes.
fn reconnect_and_be_refused(wire: &mut Wire, agents: u16, status: u16, seconds: u64) {
    let mut agents =
        Vec::from_iter((0..agents).map(|index| Connection::open(wire, 4_000 + index, 100 + index)));
    for _ in 0..120 / seconds {
        for agent in agents.iter_mut() {
            agent.attempt(wire, status);
        }
        wire.idle(Duration::from_secs(seconds));
    }
    for agent in agents.iter_mut() {
        agent.attempt(wire, 200);
    }
}

#[test]
fn browser_phones_that_reload_may_be_refused_while_their_old_contacts_stand() {
    for (status, seconds) in [(403, 5), (403, 1), (503, 2)] {
        let (mut wire, mut agents) = call_centre();
        for agent in agents.iter_mut() {
            agent.send(&mut wire, RESET | ACK, b"");
        }
        reconnect_and_be_refused(&mut wire, 30, status, seconds);
        assert_spared(&mut wire, &format!("({status}, {seconds})"));
    }
    let (mut wire, _) = call_centre();
    reconnect_and_be_refused(&mut wire, 7, 403, 5);
    assert_spared(&mut wire, "the old connections have just vanished");
}

#[test]
fn a_guesser_among_browser_phones_has_twice_the_budget_unless_a_colleague_has_just_left() {
    let guesses = |accounts: u16, (status, millis), left_since: Option<u64>| {
        let (mut wire, mut agents) = call_centre();
        if let Some(seconds) = left_since {
            for agent in agents.iter_mut() {
                agent.send(&mut wire, RESET | ACK, b"");
            }
            wire.idle(Duration::from_secs(seconds));
        }
        iterations_until_drop(&mut wire, |wire, iteration| {
            Connection::open(wire, 10_000 + iteration, 100 + iteration % accounts)
                .attempt(wire, status);
            wire.idle(Duration::from_millis(millis));
        })
    };
    assert_eq!(guesses(1, (403, 100), None), 50, "a plain guesser");
    assert_eq!(
        guesses(30, (401, 100), Some(0)),
        50,
        "a challenge is about the password"
    );
    assert_eq!(guesses(30, (403, 100), None), 80);
    assert_eq!(
        guesses(30, (403, 100), Some(60)),
        80,
        "they have left too long ago"
    );
    let at_one_who_has_left = guesses(1, (403, 1_500), Some(0));
    assert!(
        (120..=300).contains(&at_one_who_has_left),
        "{at_one_who_has_left}"
    );
}

#[test]
fn a_success_at_the_refused_port_renews_the_ration() {
    let (mut wire, mut agents) = call_centre();
    let mut agent = agents.swap_remove(0);
    for reload in 0..5 {
        agent.send(&mut wire, RESET | ACK, b"");
        agent = Connection::open(&mut wire, 4_000 + reload, 100);
        for _ in 0..110 {
            agent.attempt(&mut wire, 403);
            wire.idle(Duration::from_secs(1));
        }
        agent.attempt(&mut wire, 200);
    }
    assert_spared(&mut wire, "an agent who reloads often");
}

#[test]
fn dead_lines_with_a_connection_for_each_try_leave_the_phones_time_to_come() {
    let try_again = |wire: &mut Wire, iteration: u16| {
        Connection::open(wire, 10_000 + iteration, 880 + iteration % 3).attempt(wire, 401);
        wire.idle(Duration::from_secs(4));
    };
    let mut wire = wire_with_customers();
    for iteration in 0..45 {
        try_again(&mut wire, iteration);
    }
    request_spec("REGISTER", 3_000, 100).authenticate(&mut wire, 200);
    for iteration in 45..300 {
        try_again(&mut wire, iteration);
    }
    assert_eq!(
        drops_of_source(&wire)
            .iter()
            .find(|(scope, _)| scope.port().is_none()),
        None
    );
    assert_eq!(
        iterations_until_drop(&mut wire_with_customers(), try_again),
        60,
        "no phone comes"
    );
}

#[test]
fn barred_calls_of_an_account_that_has_never_worked_count_half() {
    let calls = |accounts: u16, millis| {
        iterations_until_drop(&mut wire_with_customers(), |wire, iteration| {
            let called = format!("0900123{iteration:04}");
            RequestSpec {
                called,
                ..request_spec("INVITE", 7_000, 31 + iteration % accounts)
            }
            .authenticate(wire, 403);
            wire.idle(Duration::from_millis(millis));
        })
    };
    assert_eq!([calls(1, 2_000), calls(1, 5_000)], [19, 59]);
    assert_eq!([calls(1, 300), calls(2, 2_000)], [10, 10], "guessers");
}

fn invite_spec(caller: &str, called: String) -> RequestSpec {
    RequestSpec {
        called,
        ..request_spec("INVITE", 5060, caller)
    }
}

#[test]
fn a_new_trunk_may_bring_calls_to_unknown_numbers_and_a_thief_may_not_try_countries() {
    for (caller, block) in [
        ("+14155550123", "+44163296"),
        ("anonymous", "0044163296"),
        ("02079460000", "0163296"),
    ] {
        let mut wire = wire_with_customers();
        for line in 0..40 {
            invite_spec(caller, format!("{block}{line:04}")).exchange(&mut wire, 404);
        }
        assert_spared(&mut wire, block);
    }
    let calls = |caller, status, called: fn(u16) -> String| {
        iterations_until_drop(&mut wire_with_customers(), |wire, iteration| {
            invite_spec(caller, called(iteration)).exchange(wire, status);
            wire.wait(Duration::from_secs(1));
        })
    };
    let in_one_country = |iteration| format!("+44163296{iteration:04}");
    assert_eq!(
        calls("+14155550123", 404, |iteration| format!(
            "+{}1234567{iteration:02}",
            220 + iteration
        )),
        8
    );
    assert_eq!(
        [
            calls("1001", 404, in_one_country),
            calls("+14155550123", 403, in_one_country)
        ],
        [5, 5]
    );
    assert!(calls("+14155550123", 404, in_one_country) < 150);
}

#[test]
fn a_phone_may_try_a_few_registrars_that_never_answer_and_a_scanner_may_not() {
    let sweeps = |servers: u8, rounds| {
        let mut wire = wire_with_customers();
        for last in (0..rounds).flat_map(|_| 100..100 + servers) {
            let number = wire.fresh_number();
            let to = SocketAddrV4::new([198, 51, 100, last].into(), 5060);
            RequestSpec {
                to,
                ..request_spec("REGISTER", 7_000, 31)
            }
            .send_request(&mut wire, number);
            wire.idle(Duration::from_secs(8));
        }
        wire.idle(Duration::from_secs(600));
        wire.verdicts
            .iter()
            .any(|verdict| verdict.observed.rule == Rule::Sweep)
    };
    assert_eq!([sweeps(3, 5), sweeps(6, 2)], [false; 2]);
    assert_eq!([sweeps(3, 1), sweeps(7, 2)], [true; 2]);
}

#[test]
fn credentials_in_a_first_fragment_answer_a_challenge_if_the_capture_lacks_the_rest() {
    let calls = |has_credentials: bool| {
        let mut wire = wire_with_customers();
        for iteration in 0..12 {
            let plain = invite_spec("31", format!("0044163296{iteration:04}"));
            let signed = plain.answering_challenge(&mut wire);
            let request = if has_credentials { signed } else { plain };
            let text = request.message_bytes(
                "INVITE sip:pbx SIP/2.0",
                900_000 + iteration,
                "",
                &request.headers,
            );
            let mut first = ipv4(request.from, PBX, &[&text[..], &[b'a'; 1_500]].concat());
            first.truncate(1_500);
            first[2..4].copy_from_slice(&1_500_u16.to_be_bytes());
            // More fragments follow.
            first[6] = 0x20;
            wire.frame(&first);
        }
        wire.idle(Duration::from_secs(5));
        drops_of_source(&wire).len()
    };
    assert_eq!(calls(true), 0);
    assert!(calls(false) > 0);
}

fn with_user_agent(agent: &str, request: RequestSpec) -> RequestSpec {
    RequestSpec {
        headers: vec![format!("User-Agent: {agent}")],
        ..request
    }
}

#[test]
fn forged_registrations_close_no_phone_s_port_and_the_phone_s_own_do() {
    let registrations = |port, agent| {
        let mut wire = wire_with_customers();
        with_user_agent("Deskphone 4.2", request_spec("REGISTER", 7_000, 44))
            .authenticate(&mut wire, 200);
        iterations_until_drop(&mut wire, |wire, iteration| {
            with_user_agent(agent, request_spec("REGISTER", port, 500 + iteration))
                .exchange(wire, 404);
            wire.wait(Duration::from_millis(200));
        })
    };
    assert_eq!(registrations(7_000, "Forger"), NEVER);
    assert!(registrations(7_000, "Deskphone 4.2") < 150);
    assert!(
        registrations(7_001, "Forger") < 150,
        "no phone works at that port"
    );
}

#[test]
fn a_few_forged_packets_drop_no_new_trunk_and_the_same_ones_drop_a_unknown_source() {
    let forgeries = [
        with_user_agent("friendly-scanner", request_spec("OPTIONS", 5060, 100)),
        request_spec("OPTIONS", 5060, "100'%20union%20select%201--"),
    ];
    for forgery in forgeries {
        let is_dropped = |calls, checks| {
            let mut wire = wire_with_customers();
            for _ in 0..calls {
                invite_spec("+14155550123", "101".to_owned()).exchange(&mut wire, 200);
            }
            for _ in 0..checks {
                request_spec("OPTIONS", 5060, "ping").exchange(&mut wire, 200);
                wire.idle(Duration::from_secs(60));
            }
            for _ in 0..5 {
                forgery.exchange(&mut wire, 200);
            }
            !drops_of_source(&wire).is_empty()
        };
        assert_eq!(
            [is_dropped(1, 0), is_dropped(0, 11), is_dropped(0, 0)],
            [false, false, true]
        );
    }
}
