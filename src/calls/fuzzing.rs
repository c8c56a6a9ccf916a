//! The fuzzer's entry point to the readers of SIP, SDP, RTP and RTCP, and to all that follows from
//! them.

use api_types::compute::CallRecord;
use sensors::signalling::{Hop, Transport};

use crate::{CapturedCalls, from_micros};

/// Plays packets that are separated by the byte 0xfe. Each begins with a byte for its direction and
/// one for its delay. Panics if a statistic is out of its range.
pub fn packets(bytes: &[u8]) -> Vec<CallRecord> {
    let mut capture = CapturedCalls::default();
    let mut calls = Vec::new();
    let mut now = 1 << 50;
    for (&[direction, delay], packet) in bytes
        .split(|byte| *byte == 0xfe)
        .filter_map(<[u8]>::split_first_chunk)
    {
        let end = |host: u8| ([10, 0, 0, host & 3], 4_000 + u16::from(direction >> 4 & 3)).into();
        now += u64::from(delay).pow(4);
        let hop = Hop {
            at: from_micros(now),
            system: end(direction),
            peer: end(direction >> 2),
            is_sent: false,
            transport: Transport::Udp,
        };
        calls.extend(capture.process((hop, packet)));
    }
    calls.extend(capture.finish());
    for call in &calls {
        assert!(
            call.mos.is_none_or(|mos| (1.0..=4.5).contains(&mos)),
            "{call:?}"
        );
        assert!(
            call.loss_percent
                .is_none_or(|loss| (0.0..=100.0).contains(&loss)),
            "{call:?}"
        );
        assert!(
            !call.detail.contains(char::is_control) && !call.legs.is_empty(),
            "{call:?}"
        );
    }
    calls
}
