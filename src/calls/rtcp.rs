//! Reads the heads of RTCP reports (RFC 3550, 6.4), for the far end's loss and the round trip.

use std::collections::VecDeque;

use engine_protocol::audio::ReportHead;

const SENDER_REPORT: u32 = 200;
const RECEIVER_REPORT: u32 = 201;
/// The most sender reports of which an echo is awaited.
const MAX_AWAITED: usize = 4;
/// A longer round trip comes from a wrong clock.
const MAX_ROUND_TRIP_MICROS: u64 = 5_000_000;

/// The head of a packet of a capture, with its sender's SSRC, if it is a report.
pub(crate) fn head(packet: &[u8], at: u64) -> Option<(u32, ReportHead)> {
    let mut words = packet.as_chunks().0.iter().map(|word| u32::from_be_bytes(*word));
    let head = ReportHead { at, words: std::array::from_fn(|_| words.next().unwrap_or(0)) };
    let [first, ssrc, ..] = head.words;
    (first >> 30 == 2 && matches!(kind(&head), SENDER_REPORT | RECEIVER_REPORT)).then_some((ssrc, head))
}

const fn kind(head: &ReportHead) -> u32 {
    head.words[0] >> 16 & 0xff
}

/// The reports on one leg.
#[derive(Default)]
pub(crate) struct Reports {
    /// The middle of the NTP time in the system's last reports, and when they have left.
    awaited: VecDeque<(u32, u64)>,
    last_received: u64,
    /// The sum of the fractions that the peer has reported as lost, and their number.
    loss: (u64, u64),
    pub(crate) round_trip_micros: Option<u64>,
}

impl Reports {
    pub(crate) fn sent(&mut self, head: &ReportHead) {
        let [_, _, seconds, fraction, ..] = head.words;
        if kind(head) == SENDER_REPORT && self.awaited.back().is_none_or(|(_, at)| *at < head.at) {
            self.awaited.push_back((seconds << 16 | fraction >> 16, head.at));
            self.awaited.drain(..self.awaited.len().saturating_sub(MAX_AWAITED));
        }
    }

    /// Returns whether the report is new. An encrypted block names no stream that `is_ours`.
    pub(crate) fn received(&mut self, head: &ReportHead, is_ours: impl Fn(u32) -> bool) -> bool {
        if head.at <= self.last_received {
            return false;
        }
        self.last_received = head.at;
        let block = head.words.get(if kind(head) == SENDER_REPORT { 7.. } else { 2.. });
        if let Some(&[ssrc, loss, _, _, echo, waited, ..]) = block
            && head.words[0] >> 24 & 0x1f != 0
            && is_ours(ssrc)
        {
            self.loss = (self.loss.0 + u64::from(loss >> 24), self.loss.1 + 1);
            let left = self.awaited.iter().find(|(time, _)| *time == echo && echo != 0);
            let trip =
                left.map(|(_, at)| head.at.saturating_sub(at + u64::from(waited) * 1_000_000 / 65_536));
            self.round_trip_micros =
                trip.filter(|trip| *trip < MAX_ROUND_TRIP_MICROS).or(self.round_trip_micros);
        }
        true
    }

    pub(crate) fn loss_percent(&self) -> Option<f64> {
        (0 < self.loss.1).then(|| self.loss.0 as f64 / self.loss.1 as f64 / 2.56)
    }
}
