//! Calls through a system at 10.0.0.1, as a capture would show them.

mod store;

use std::net::SocketAddr;

use api_types::compute::{
    AccountFailure, Blame, CallEnder, CallFilter, CallRecord, CallState, LegOutcome,
};
use log_format::time::Timestamp;
use sensors::signalling::{Hop, Signal, Transport};

use crate::{CapturedCalls, Ledger, Streak, from_micros, index};

const SYSTEM: u8 = 1;
const PHONE: u8 = 2;
const CARRIER: u8 = 3;
const AUTHORIZATION_HEADER: &str = "Authorization: Digest username=\"101\"\r\n";

fn at(millis: u64) -> Timestamp {
    from_micros(1_800_000_000_000_000 + millis * 1_000)
}

fn end(host: u8, port: u16) -> SocketAddr {
    ([10, 0, 0, host], port).into()
}

fn message(start: &str, cseq: &str, id: u8, rest: &str) -> Vec<u8> {
    let start = if start.len() == 3 && start != "BYE" {
        format!("SIP/2.0 {start} X")
    } else {
        format!("{start} sip:x SIP/2.0")
    };
    format!("{start}\r\nFrom: <sip:101@a>;tag=1\r\nTo: <sip:0301234567@a>\r\nCall-ID: {id}\r\nCSeq: {cseq}\r\n{rest}\r\n").into()
}

/// What becomes of each packet of a stream: its delay in milliseconds and its payload type.
type PacketDelivery = fn(u64) -> Option<(u64, u8)>;
const CLEAN: PacketDelivery = |_| Some((0, 0));
const LOSSY: PacketDelivery = |number| (number % 10 != 5).then_some((0, 0));
const STALLING: PacketDelivery = |number| Some(((4 - number % 5) * 20, 0));
const SILENT: PacketDelivery = |_| None;

#[derive(Default)]
struct Wire(Vec<(u64, SocketAddr, SocketAddr, Vec<u8>)>);

impl Wire {
    /// A leg of 20 s. `deliveries` are those of the audio from the peer, and to it.
    fn leg(&mut self, peer: u8, sdp_direction: &str, deliveries: [PacketDelivery; 2]) -> &mut Self {
        let port = 4_000 + 2 * u16::from(peer);
        let start = u64::from(peer);
        let (caller, callee) = if peer == CARRIER {
            (SYSTEM, peer)
        } else {
            (peer, SYSTEM)
        };
        let sdp = |host| {
            format!(
                "{AUTHORIZATION_HEADER}\r\nv=0\r\nc=IN IP4 10.0.0.{host}\r\nm=audio {port} RTP/AVP 0\r\na={sdp_direction}"
            )
        };
        self.0.push((
            start,
            end(caller, 5060),
            end(callee, 5060),
            message("INVITE", "1 INVITE", peer, &sdp(caller)),
        ));
        self.0.push((
            50,
            end(callee, 5060),
            end(caller, 5060),
            message("200", "1 INVITE", peer, &sdp(callee)),
        ));
        self.0.push((
            20_200 + start,
            end(caller, 5060),
            end(callee, 5060),
            message("BYE", "2 BYE", peer, ""),
        ));
        for (delivery, (from, to)) in deliveries.into_iter().zip([(peer, SYSTEM), (SYSTEM, peer)]) {
            let mut sequence = 65_000_u16;
            for number in 0..1_000 {
                sequence = sequence.wrapping_add(1);
                let Some((delay, kind)) = delivery(number) else {
                    continue;
                };
                // DTMF keeps the timestamp of its beginning.
                let (stamp, bytes) = if kind == 101 {
                    (number / 10 * 1_600, 4)
                } else {
                    (number * 160, 160)
                };
                let head = [
                    &[0x80, kind][..],
                    &sequence.to_be_bytes(),
                    &(stamp as u32).to_be_bytes(),
                    &[0, 0, from, to],
                ];
                self.0.push((
                    100 + number * 20 + delay,
                    end(from, port),
                    end(to, port),
                    [head.concat(), vec![0; bytes]].concat(),
                ));
            }
        }
        self
    }

    fn calls(&mut self) -> Vec<CallRecord> {
        let mut capture = CapturedCalls::default();
        let mut calls = Vec::new();
        self.0.sort_by_key(|packet| packet.0);
        for (millis, peer, system, bytes) in self.0.drain(..) {
            calls.extend(capture.process((
                Hop {
                    at: at(millis),
                    system,
                    peer,
                    is_sent: false,
                    transport: Transport::Udp,
                },
                &bytes,
            )));
        }
        [calls, capture.finish()].concat()
    }
}

fn bridged_call(
    sdp_direction: &str,
    of_phone: [PacketDelivery; 2],
    of_carrier: [PacketDelivery; 2],
) -> CallRecord {
    let [call] = Wire::default()
        .leg(PHONE, sdp_direction, of_phone)
        .leg(CARRIER, sdp_direction, of_carrier)
        .calls()
        .try_into()
        .unwrap();
    call
}

#[test]
fn a_clean_call_has_two_legs_and_no_blame() {
    let call = bridged_call("sendrecv", [CLEAN; 2], [CLEAN; 2]);
    assert_eq!(
        (call.state, call.seconds, call.ended_by),
        (CallState::Completed, 20, Some(CallEnder::Caller))
    );
    assert_eq!(
        (call.mos, call.loss_percent, call.jitter_ms, call.blame),
        (Some(4.41), Some(0.0), Some(0.0), None)
    );
    assert!(
        call.joined_by_guess
            && call
                .legs
                .iter()
                .flat_map(|leg| &leg.streams)
                .map(|stream| stream.packets)
                .eq([1_000; 4])
    );
}

#[test]
fn a_stream_that_outlasts_the_bye_is_counted_whole() {
    let mut wire = Wire::default();
    wire.leg(PHONE, "sendrecv", [CLEAN; 2]);
    wire.0
        .iter_mut()
        .find(|packet| packet.3.starts_with(b"BYE"))
        .unwrap()
        .0 = 15_500;
    assert!(
        wire.calls()[0].legs[0]
            .streams
            .iter()
            .map(|stream| stream.packets)
            .eq([1_000; 2])
    );
}

#[test]
fn the_side_at_which_audio_gets_bad_is_blamed() {
    for (of_phone, of_carrier, blame, expected_text) in [
        ([LOSSY, CLEAN], [CLEAN, LOSSY], Blame::Phone, "10 % lost"),
        (
            [CLEAN, STALLING],
            [STALLING, CLEAN],
            Blame::Carrier,
            "10.0.0.3",
        ),
        (
            [CLEAN, STALLING],
            [CLEAN, STALLING],
            Blame::Server,
            "left worse",
        ),
        (
            [LOSSY, LOSSY],
            [LOSSY, LOSSY],
            Blame::Unknown,
            "does not decide",
        ),
        ([CLEAN, SILENT], [SILENT, CLEAN], Blame::Carrier, "one-way"),
        ([CLEAN, SILENT], [CLEAN, CLEAN], Blame::Server, "one-way"),
        (
            [|number| (number < 100).then_some((0, 0)), CLEAN],
            [CLEAN; 2],
            Blame::Phone,
            "one-way",
        ),
    ] {
        let call = bridged_call("sendrecv", of_phone, of_carrier);
        assert!(
            call.blame == Some(blame) && call.detail.contains(expected_text),
            "{expected_text}: {}",
            call.detail
        );
    }
}

#[test]
fn a_call_is_as_bad_as_its_worst_ten_seconds_and_says_when() {
    let gap: PacketDelivery = |number| (!(400..550).contains(&number)).then_some((0, 0));
    let call = bridged_call("sendrecv", [gap, CLEAN], [CLEAN, gap]);
    assert!(
        call.mos < Some(2.0) && call.detail.contains("from 0:09 to 0:12"),
        "{call:?}"
    );
    let arriving = call.legs[0]
        .timeline
        .iter()
        .filter(|stretch| stretch.inbound);
    assert_eq!(
        Vec::from_iter(arriving.map(|stretch| stretch.state.as_str())),
        ["good", "bad", "good"]
    );
}

#[test]
fn audio_that_goes_to_another_port_than_it_comes_from_is_one_way() {
    let mut wire = Wire::default();
    wire.leg(PHONE, "sendrecv", [CLEAN; 2]);
    for packet in wire
        .0
        .iter_mut()
        .filter(|packet| packet.1 == end(PHONE, 4_004))
    {
        packet.1.set_port(61_000);
    }
    let call = wire.calls().remove(0);
    assert!(
        call.one_way
            && call
                .detail
                .contains("goes to 10.0.0.2:4004, but comes from 10.0.0.2:61000"),
        "{call:?}"
    );
}

#[test]
fn a_call_whose_answer_gets_no_ack_is_dropped() {
    let mut wire = Wire::default();
    wire.leg(PHONE, "sendrecv", [CLEAN; 2]);
    let answer = wire.0[1].clone();
    wire.0.extend(
        [550, 1_550, 3_550, 7_550, 11_550]
            .map(|millis| (millis, answer.1, answer.2, answer.3.clone())),
    );
    let bye = String::from_utf8(message("BYE", "1 BYE", PHONE, ""))
        .unwrap()
        .replace("tag=1", "tag=2");
    wire.0[2] = (20_200, answer.1, answer.2, bye.into());
    let call = wire.calls().remove(0);
    assert_eq!(
        (call.state, &call.legs[0].outcome),
        (CallState::Dropped, &Some(LegOutcome::Unacknowledged))
    );
    assert!(
        call.detail
            .starts_with("Dropped after 20 s: no ACK came from the phone 101"),
        "{}",
        call.detail
    );
}

#[test]
fn a_leg_without_a_response_is_found_behind_an_answer() {
    let mut wire = Wire::default();
    let invite = String::from_utf8(message("INVITE", "1 INVITE", 9, ""))
        .unwrap()
        .replace("0301234567", "104");
    wire.0
        .push((10, end(SYSTEM, 5060), end(9, 5060), invite.into()));
    let call = wire.leg(PHONE, "sendrecv", [CLEAN; 2]).calls().remove(0);
    assert_eq!(
        call.detail,
        "No response came from the peer at 10.0.0.9; the system answered."
    );
    let filter = CallFilter {
        number: Some("104".to_owned()),
        failed: true,
        ..CallFilter::default()
    };
    assert!(
        index::KeyFilter::new(&filter)
            .id_if_matching(&index::keys_of_call(&call, true))
            .is_some()
    );
}

#[test]
fn a_call_that_rings_takes_no_leg_of_another_caller() {
    let mut ledger = Ledger::default();
    for (peer, is_sent, caller) in [
        (CARRIER, false, "101"),
        (PHONE, true, "101"),
        (9, true, "0405550123"),
    ] {
        let system = end(SYSTEM, 5060);
        let text = String::from_utf8(message("INVITE", "1 INVITE", peer, "")).unwrap();
        let hop = Hop {
            at: at(peer.into()),
            system,
            peer: end(peer, 5060),
            is_sent,
            transport: Transport::Udp,
        };
        ledger.take(Signal::read(text.replace("101", caller).as_bytes(), hop).unwrap());
    }
    assert_eq!(
        Vec::from_iter(ledger.open_calls(at(20)).map(|call| call.legs.len())),
        [2, 1]
    );
}

#[test]
fn a_callers_text_stays_text_in_csv() {
    let mut line = String::new();
    CallRecord {
        from: "=1+1".to_owned(),
        to: "a,\"b".to_owned(),
        ..CallRecord::default()
    }
    .push_csv(&mut line);
    assert!(
        line.contains("'=1+1") && line.contains(",\"a,\"\"b\","),
        "{line}"
    );
}

#[test]
fn hold_mute_and_dtmf_are_no_faults() {
    let dtmf: PacketDelivery = |number| Some((0, if number / 10 % 2 == 1 { 101 } else { 0 }));
    let mute: PacketDelivery =
        |number| (number <= 100).then_some((0, if number == 100 { 13 } else { 0 }));
    for (sdp_direction, delivery) in [("sendonly", SILENT), ("sendrecv", dtmf), ("sendrecv", mute)]
    {
        let call = bridged_call(sdp_direction, [delivery, CLEAN], [CLEAN, delivery]);
        assert_eq!(
            (call.blame, call.jitter_ms),
            (None, Some(0.0)),
            "{}",
            call.detail
        );
    }
}

#[test]
fn the_uplink_is_blamed_only_if_most_peers_arrive_bad() {
    for (clean, blame) in [(1, Blame::Uplink), (3, Blame::Phone)] {
        let mut wire = Wire::default();
        for peer in 10..13 + clean {
            wire.leg(
                peer,
                "sendrecv",
                [if peer < 13 { LOSSY } else { CLEAN }, CLEAN],
            );
        }
        assert_eq!(
            Vec::from_iter(wire.calls().into_iter().filter_map(|call| call.blame)),
            vec![blame; 3]
        );
    }
}

#[test]
fn rtcp_tells_of_loss_on_the_way_out_and_of_the_round_trip() {
    let mut wire = Wire::default();
    let near = end(SYSTEM, 4_005);
    let far = end(PHONE, 4_005);
    wire.0.push((
        5_000,
        near,
        far,
        [0x80c8_0006_u32, 0x102, 7, 0, 0, 0, 0]
            .map(u32::to_be_bytes)
            .concat(),
    ));
    wire.0.push((
        7_080,
        far,
        near,
        [
            0x81c9_0007_u32,
            0x201,
            0x102,
            32 << 24,
            0,
            0,
            7 << 16,
            2 << 16,
        ]
        .map(u32::to_be_bytes)
        .concat(),
    ));
    let call = wire.leg(PHONE, "sendrecv", [CLEAN; 2]).calls().remove(0);
    assert_eq!(
        (
            call.blame,
            call.legs[0].reported_loss_percent,
            call.legs[0].round_trip_ms
        ),
        (Some(Blame::Phone), Some(12.5), Some(80.0))
    );
}

/// A clean leg whose peer reports four times. Each report may have a block, with the lost
/// 256ths and the highest sequence number.
fn call_with_rtcp_reports(blocks: [Option<(u32, u32)>; 4]) -> CallRecord {
    let mut wire = Wire::default();
    for (number, block) in (1..).zip(blocks) {
        let words = match block {
            Some((lost, highest)) => {
                vec![0x81c9_0007_u32, 0x201, 0x102, lost << 24, highest, 0, 0, 0]
            }
            None => vec![0x80c8_0006, 0x201, 7, 0, 0, 0, 0],
        };
        let bytes = words.into_iter().flat_map(u32::to_be_bytes).collect();
        wire.0
            .push((number * 4_500, end(PHONE, 4_005), end(SYSTEM, 4_005), bytes));
    }
    wire.leg(PHONE, "sendrecv", [CLEAN; 2]).calls().remove(0)
}

#[test]
fn a_missing_report_block_is_no_measurement_while_one_that_stands_still_is() {
    for blocks in [[None; 4], [Some((0, 200)), None, None, Some((0, 900))]] {
        let call = call_with_rtcp_reports(blocks);
        assert_eq!(
            (call.one_way, call.mos, call.blame),
            (false, Some(4.41), None),
            "{blocks:?}"
        );
    }
    assert_eq!(
        call_with_rtcp_reports([None; 4]).legs[0].reported_loss_percent,
        None
    );
    let deaf = call_with_rtcp_reports([
        Some((0, 200)),
        Some((255, 200)),
        Some((255, 200)),
        Some((255, 200)),
    ]);
    assert!(
        deaf.one_way && deaf.detail.contains("none reached it"),
        "{}",
        deaf.detail
    );
    assert_eq!(
        deaf.legs[0].reported_loss_percent,
        Some(0.0),
        "figures without a new packet are none"
    );
}

#[test]
fn streams_that_stop_early_give_a_call_no_quality() {
    let four_seconds: PacketDelivery = |number| (number < 200).then_some((0, 0));
    let sixteen_seconds: PacketDelivery = |number| (number < 800).then_some((0, 0));
    for (delivery, until, mos) in [
        (four_seconds, 4_100, None),
        (sixteen_seconds, 16_100, Some(4.41)),
    ] {
        let mut wire = Wire::default();
        let direct = "\r\nv=0\r\nc=IN IP4 10.0.0.9\r\nm=audio 7000 RTP/AVP 0\r\n";
        let invite = String::from_utf8(message("INVITE", "1 INVITE", PHONE, direct)).unwrap();
        let invite = invite
            .replace("tag=1", "tag=2")
            .replace("7@a>", "7@a>;tag=1");
        wire.0
            .push((until, end(SYSTEM, 5060), end(PHONE, 5060), invite.into()));
        let call = wire.leg(PHONE, "sendrecv", [delivery; 2]).calls().remove(0);
        assert_eq!((call.mos, &call.blame), (mos, &None), "{call:?}");
        assert!(
            index::quality_shares(&call)
                .iter()
                .all(|(.., point)| point.mos == mos)
        );
    }
    let call = bridged_call("sendrecv", [four_seconds; 2], [four_seconds; 2]);
    let of_peers = index::quality_shares(&call)
        .into_iter()
        .filter(|(side, ..)| side.is_some());
    assert_eq!(
        Vec::from_iter(of_peers.map(|(.., point)| point.mos)),
        [None, None],
        "{call:?}"
    );
}

#[test]
fn a_call_begins_with_its_caller_although_his_invite_was_held_back() {
    // A proxy keeps the Call-ID, and Asterisk does not.
    for passed_on_as in [CARRIER, PHONE] {
        let mut ledger = Ledger::default();
        for (millis, peer, is_sent, start, id) in [
            (2, PHONE, true, "INVITE", passed_on_as),
            (0, CARRIER, false, "INVITE", CARRIER),
            (200, PHONE, false, "180", passed_on_as),
            (201, CARRIER, true, "180", CARRIER),
        ] {
            let system = end(SYSTEM, 5060);
            let peer = end(peer, 5060);
            let hop = Hop {
                at: at(millis),
                system,
                peer,
                is_sent,
                transport: Transport::Udp,
            };
            ledger.take(Signal::read(&message(start, "1 INVITE", id, ""), hop).unwrap());
        }
        let [call] = Vec::from_iter(ledger.open_calls(at(300)))
            .try_into()
            .unwrap();
        assert_eq!(
            Vec::from_iter(call.legs.iter().map(|leg| leg.inbound)),
            [true, false]
        );
        assert_eq!(call.at, at(0).into());
    }
}

#[test]
fn a_reported_leg_that_overtakes_the_callers_credentials_is_of_his_call() {
    let open_calls = |credentials_at: u64| {
        let mut ledger = Ledger::default();
        for (millis, peer, is_sent, start, cseq, transport) in [
            (0, PHONE, false, "INVITE", 1, Transport::Udp),
            (1, PHONE, true, "401", 1, Transport::Udp),
            (10, CARRIER, true, "INVITE", 1, Transport::Reported),
            (credentials_at, PHONE, false, "INVITE", 2, Transport::Udp),
            (200, CARRIER, false, "180", 1, Transport::Reported),
        ] {
            let hop = Hop {
                at: at(millis),
                system: end(SYSTEM, 5060),
                peer: end(peer, 5060),
                is_sent,
                transport,
            };
            let bytes = message(start, &format!("{cseq} INVITE"), peer, "");
            ledger.take(Signal::read(&bytes, hop).unwrap());
        }
        let directions = |call: CallRecord| Vec::from_iter(call.legs.iter().map(|leg| leg.inbound));
        Vec::from_iter(ledger.open_calls(at(300)).map(directions))
    };
    assert_eq!(open_calls(8), [[true, false]]);
    // A leg that began before the credentials came cannot pass them on.
    assert_eq!(open_calls(12).len(), 2);
}

/// Requests with their responses, a second apart, each seen by two sensors. Every second one has
/// credentials.
fn ledger_after(method: &str, statuses: &[&str]) -> Ledger {
    let mut ledger = Ledger::default();
    for (cseq, status) in (0..).zip(statuses) {
        for (start, is_sent) in [
            (method, false),
            (method, false),
            (status, true),
            (status, true),
        ] {
            let hop = Hop {
                at: at(cseq * 1_000),
                system: end(SYSTEM, 5060),
                peer: end(PHONE, 5060),
                is_sent,
                transport: Transport::Udp,
            };
            let bytes = message(
                start,
                &format!("{cseq} {method}"),
                1,
                if cseq % 2 == 1 {
                    AUTHORIZATION_HEADER
                } else {
                    ""
                },
            );
            ledger.take(Signal::read(&bytes, hop).unwrap());
        }
    }
    ledger
}

#[test]
fn an_account_fails_until_it_registers() {
    for (statuses, failure) in [
        (
            &["401", "401", "401", "403"][..],
            Some((2, AccountFailure::PasswordOrAccount)),
        ),
        (
            &["401", "200", "401", "401"],
            Some((1, AccountFailure::WrongPassword)),
        ),
        (&["404"], Some((1, AccountFailure::UnknownAccount))),
        (
            &["100", "100", "100"],
            Some((3, AccountFailure::NoResponse)),
        ),
        (&["401", "403", "401", "200"], None),
        (&["401"], None),
    ] {
        let failing = ledger_after("REGISTER", statuses)
            .accounts
            .failing(at(60_000))
            .pop();
        assert_eq!(
            failing.map(|failing| (failing.count, failing.cause)),
            failure,
            "{statuses:?}"
        );
    }
}

#[test]
fn a_challenged_and_refused_call_is_one_call() {
    let pending_records = ledger_after("INVITE", &["401", "404"]).pending_records(at(60_000));
    let [call] = &pending_records.ended[..] else {
        panic!("{pending_records:?}")
    };
    assert_eq!(
        (call.status, &call.state, pending_records.of_calls.len()),
        (Some(404), &CallState::Failed, 4)
    );
    assert_eq!(
        call.detail,
        "Refused by the telephone system with 404: no such number, or no route to it."
    );
}

#[test]
fn a_fault_lasts_until_three_calls_in_a_row_are_good() {
    let mut streak = Streak::default();
    let fails = b"bgbbggbggg".map(|call| {
        streak.add(call == b'b', at(0));
        u8::from(streak.outcome.failure().is_some())
    });
    assert_eq!(fails, [0, 0, 0, 1, 1, 1, 1, 1, 1, 0]);
}
