//! What the next run of a server knows of the last: its calls, its connections and its phones.

use std::net::SocketAddrV4;

use log_format::ids::ServerId;
use sensors::service::{Arrival, Summary};

use super::host::{Device, Host, SYSTEM, office};
use crate::connections::ACK;
use crate::wire::PBX;

const RST: u8 = 0x04;

impl Host {
    fn start(&mut self) {
        self.tracker.started(&SYSTEM, self.wire.now);
    }

    fn restart(&mut self) {
        self.summary_after(1);
        self.tracker.restarted(&SYSTEM, self.wire.now);
        self.summary_after(3);
        self.start();
    }

    fn sign_on_over_tcp(&mut self, phones: &[Device]) {
        for phone in phones.iter() {
            self.connect(phone.at, PBX);
        }
        self.register_phones(phones, 3_600);
    }

    fn phones_back_text(&mut self) -> String {
        self.summary_after(1)
            .back
            .map(|count| count.to_string())
            .unwrap_or_default()
    }

    fn dead_peers(&mut self) -> Vec<String> {
        self.summary();
        self.tracker
            .dead_connections(&SYSTEM)
            .iter()
            .map(|dead| dead.peer.to_string())
            .collect()
    }
}

fn from_another_port(phone: Device) -> Device {
    Device {
        at: SocketAddrV4::new(*phone.at.ip(), phone.at.port() + 1_000),
        ..phone
    }
}

#[test]
fn a_container_that_has_just_started_has_no_calls_also_on_a_host_that_was_told_nothing() {
    let (mut next, _) = Host::new().successor(15);
    next.dial((office::<1>(1)[0].at, 100), 1, 404);
    assert_eq!(next.summary().calls, None);
    next.start();
    assert_eq!(next.summary().calls, Some(0));
    next.call("first", &[]);
    next.start();
    assert_eq!(next.summary().calls, Some(1));
}

#[test]
fn a_live_move_keeps_calls_and_connections_and_awaits_no_phone() {
    let mut host = Host::new();
    host.sign_on_over_tcp(&office::<1>(1));
    host.call("long", &[]);
    let (mut next, bytes) = host.successor(1);
    next.tracker
        .import(ServerId::new([1; 16]), Arrival::Live, &bytes, next.wire.now);
    assert_eq!(
        (
            next.summary().calls,
            next.phones_back_text(),
            next.dead_peers()
        ),
        (Some(1), String::new(), vec![])
    );
    assert_eq!(next.tracker.connected_ports(&SYSTEM), [5060]);
    let bye = next.in_call("long", "BYE", false);
    next.answer(&bye, 200, &[]);
    assert_eq!(next.summary().calls, Some(0));
}

#[test]
fn a_restored_server_gets_the_connections_of_the_removed_one_and_nothing_else() {
    let mut host = Host::new();
    let [phone] = office(1);
    host.sign_on_over_tcp(&[phone]);
    host.call("long", &[]);
    let (mut next, bytes) = host.successor(60);
    next.place_server(2, false);
    next.tracker.import(
        ServerId::new([2; 16]),
        Arrival::Restored,
        &bytes,
        next.wire.now,
    );
    assert_eq!(next.summary(), Summary::default());
    next.start();
    assert_eq!(next.dead_peers(), [phone.at.to_string()]);
}

#[test]
fn only_the_connections_that_the_server_had_are_dead_until_it_resets_them() {
    let mut host = Host::new();
    let [kept, closed, unused] = office(1);
    host.sign_on_over_tcp(&[kept, closed]);
    host.segment((PBX, closed.at), RST, b"");
    host.connect(unused.at, PBX);
    host.segment((PBX, unused.at), ACK, b"");
    host.segment((kept.at, PBX), ACK, b"\r\n\r\n");
    host.segment((PBX, kept.at), ACK, b"");
    assert_eq!(host.dead_peers(), [""; 0]);
    let mut next = host.move_to_new_host(20);
    next.start();
    next.sign_on_over_tcp(&office::<1>(2));
    assert_eq!(next.dead_peers(), [kept.at.to_string()]);
    let dead = next.tracker.dead_connections(&SYSTEM)[0];
    assert_eq!(
        (dead.sequence, dead.acknowledged),
        host.sequence_numbers(PBX, kept.at)
    );
    next.segment((PBX, kept.at), ACK, b"");
    assert_eq!(
        next.dead_peers().len(),
        1,
        "the ACK that wakes it is no sign of life"
    );
    next.segment((PBX, kept.at), RST, b"");
    assert_eq!(next.dead_peers(), [""; 0]);
}

#[test]
fn dead_connections_outlast_a_power_cut_of_their_host_and_are_forgotten_later() {
    let mut host = Host::new();
    host.sign_on_over_tcp(&office::<2>(1));
    host.restart_palisade(300);
    host.summary_after(1);
    host.start();
    assert_eq!(
        (host.dead_peers().len(), host.phones_back_text()),
        (
            2,
            "0 of 2 phones are back; missing: 2 at 203.0.113.1".into()
        )
    );
    host.summary_after(660);
    assert_eq!(host.dead_peers(), [""; 0]);
}

#[test]
fn unknown_sources_connections_do_not_push_out_those_of_phones() {
    let mut host = Host::new();
    let phones = office::<1>(1);
    host.sign_on_over_tcp(&phones);
    for port in 1_024..40_000 {
        host.segment(
            (PBX, SocketAddrV4::new([192, 0, 2, 77].into(), port)),
            ACK,
            b"\r\n",
        );
        if port % 2_000 == 0 {
            host.summary_after(10);
        }
    }
    host.restart();
    let dead = host.dead_peers();
    assert!(
        dead.len() <= 16_384 && dead.contains(&phones[0].at.to_string()),
        "{}",
        dead.len()
    );
}

#[test]
fn a_phone_is_back_when_it_registers_or_answers_and_others_are_named_by_their_office() {
    for is_moved in [false, true] {
        let mut host = Host::new();
        let connected = office::<3>(1);
        let checked = office::<2>(2);
        let brief = office::<1>(3);
        let quiet = office::<2>(4);
        host.register_phones(&office::<1>(5), 60);
        host.summary_after(100);
        host.sign_on_over_tcp(&connected);
        host.register_phones(&[&checked[..], &quiet].concat(), 3_600);
        host.register_phones(&brief, 120);
        host.check_phones(&checked);
        assert_eq!(
            (host.phones_back_text(), host.summary().longest_registration),
            (String::new(), Some(3_600))
        );
        if is_moved {
            host = host.move_to_new_host(20);
            host.start();
        } else {
            host.restart();
        }
        assert_eq!(
            host.phones_back_text(),
            "0 of 8 phones are back; missing: 3 at 203.0.113.1, 2 at 203.0.113.2, 1 at 203.0.113.3; 2 on UDP not heard yet"
        );
        host.sign_on_over_tcp(&connected.map(from_another_port)[..2]);
        host.check_phones(&checked);
        host.register_phones(&[brief[0], quiet[0]], 120);
        host.register_phones(&office::<1>(6), 120);
        assert_eq!(
            host.phones_back_text(),
            "6 of 8 phones are back; missing: 1 at 203.0.113.1; 1 on UDP not heard yet"
        );
        host.summary_after(7_260);
        assert_eq!(host.phones_back_text(), "");
    }
}

#[test]
fn a_phone_that_is_quicker_than_the_former_host_s_answer_is_back() {
    let mut host = Host::new();
    let phones = office::<2>(1);
    host.sign_on_over_tcp(&phones);
    let (mut next, bytes) = host.successor(5);
    next.sign_on_over_tcp(&[from_another_port(phones[0])]);
    next.import(&bytes);
    next.start();
    assert_eq!(
        next.phones_back_text(),
        "1 of 2 phones are back; missing: 1 at 203.0.113.1"
    );
}
