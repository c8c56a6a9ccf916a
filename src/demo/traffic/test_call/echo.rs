//! Counts how much of a tone comes back, and how evenly. It reads no clock.

use std::time::Duration;

use log_format::event::{TestCall, TestCallFault};

use crate::rtp::{Packet, SAMPLES};

/// The packets that are sent once the echo has begun: two seconds.
const COUNTED_PACKETS: u32 = 100;
/// The time of one sample at 8 kHz.
const SAMPLE_TIME: Duration = Duration::from_micros(125);
/// The most that one packet adds to the jitter. More is a jump of the timestamps.
const MAX_VARIATION: Duration = Duration::from_millis(200);

#[derive(Default)]
pub(super) struct Echo {
    sent: u32,
    received: u32,
    /// The packets with the tone, and their samples. A server may choose another packet size.
    tone_packets: u32,
    tone_samples: u32,
    /// The arrival time and the RTP timestamp of the last packet with the tone.
    last: Option<(Duration, u32)>,
    variation: Duration,
}

impl Echo {
    pub(super) const fn has_begun(&self) -> bool {
        self.last.is_some()
    }

    pub(super) const fn has_audio(&self) -> bool {
        self.has_begun() || self.received > 0
    }

    pub(super) const fn is_all_sent(&self) -> bool {
        self.has_begun() && self.sent >= COUNTED_PACKETS
    }

    pub(super) fn is_fully_echoed(&self) -> bool {
        self.is_all_sent() && self.echoed() == self.sent
    }

    pub(super) const fn record_sent(&mut self) {
        self.sent += 1;
    }

    pub(super) fn record_received(&mut self, packet: &Packet<'_>, arrival: Duration) {
        self.received = self.received.saturating_add(1);
        if !packet.has_tone() {
            return;
        }
        let Some((last_arrival, last_timestamp)) = self.last.replace((arrival, packet.timestamp))
        else {
            // A server drops the first packets while it learns their source, or plays an
            // announcement.
            self.sent = 0;
            self.received = 0;
            return;
        };
        let samples = u32::try_from(packet.samples.len()).unwrap_or_default();
        self.tone_packets = self.tone_packets.saturating_add(1);
        self.tone_samples = self.tone_samples.saturating_add(samples);
        let expected = SAMPLE_TIME * packet.timestamp.wrapping_sub(last_timestamp);
        self.variation += arrival
            .saturating_sub(last_arrival)
            .abs_diff(expected)
            .min(MAX_VARIATION);
    }

    fn echoed(&self) -> u32 {
        (self.tone_samples / u32::from(SAMPLES)).min(self.sent)
    }

    /// The result of the call. Jitter and light loss are not a fault: a busy host has them, and
    /// they must not cause the rollback of an update.
    pub(super) fn result(&self) -> TestCall {
        let fault = if !self.has_audio() {
            Some(TestCallFault::NoAudio)
        } else if !self.has_begun() {
            Some(TestCallFault::NoEcho)
        } else {
            (2 * self.echoed() < self.sent).then_some(TestCallFault::AudioLost)
        };
        let jitter = self.variation / self.tone_packets.max(1);
        TestCall {
            fault,
            sent: self.sent,
            received: self.received,
            echoed: self.echoed(),
            jitter_micros: u32::try_from(jitter.as_micros()).unwrap_or(u32::MAX),
            ..TestCall::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rtp::{PACKET_TIME, PCMU, tone};

    /// The result of an echo that returns a packet after this delay, or loses it.
    fn heard(delay: impl Fn(u16) -> Option<u64>) -> TestCall {
        let mut echo = Echo::default();
        for number in 0..250 {
            if echo.is_all_sent() {
                break;
            }
            echo.record_sent();
            if let Some(millis) = delay(number) {
                let arrival = PACKET_TIME * number.into() + Duration::from_millis(millis);
                echo.record_received(&Packet::read(&tone(PCMU, number, 1)).unwrap(), arrival);
            }
        }
        echo.result()
    }

    #[test]
    fn loss_and_jitter_count_from_the_first_echo() {
        let stats = |call: TestCall| (call.fault, call.sent, call.echoed, call.jitter_micros);
        assert_eq!(
            stats(heard(|number| (number > 30).then_some(3))),
            (None, 100, 100, 0)
        );
        assert_eq!(
            stats(heard(|number| (number % 10 != 5).then_some(3))),
            (None, 100, 90, 0)
        );
        assert_eq!(
            stats(heard(|number| Some(u64::from(number % 2) * 8))),
            (None, 100, 100, 8_000)
        );
        let choppy = heard(|number| (number % 4 == 0).then_some(3));
        assert_eq!(stats(choppy), (Some(TestCallFault::AudioLost), 100, 25, 0));
        assert_eq!(
            stats(heard(|_| None)),
            (Some(TestCallFault::NoAudio), 250, 0, 0)
        );
    }

    #[test]
    fn audio_of_the_server_alone_is_no_echo() {
        let mut echo = Echo::default();
        echo.record_sent();
        echo.record_received(
            &Packet {
                timestamp: 0,
                samples: &[0xff; 160],
            },
            Duration::ZERO,
        );
        assert_eq!(
            (echo.result().fault, echo.result().received),
            (Some(TestCallFault::NoEcho), 1)
        );
    }
}
