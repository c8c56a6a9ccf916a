//! Reads the heads of RTCP reports (RFC 3550, 6.4), for what a peer receives and the round trip.

use std::collections::VecDeque;

use engine_protocol::audio::ReportHead;

const SENDER_REPORT: u32 = 200;
const RECEIVER_REPORT: u32 = 201;
/// The maximum number of sender reports of which an echo is awaited.
const MAX_AWAITED: usize = 4;
/// The longest plausible round trip. A longer one comes from a wrong clock.
const MAX_ROUND_TRIP_MICROS: u64 = 5_000_000;

/// Reads the head of a captured RTCP report, with its sender's SSRC; `None` for any other packet.
pub(crate) fn read_report_head(packet: &[u8], at: u64) -> Option<(u32, ReportHead)> {
    let mut words = packet
        .as_chunks()
        .0
        .iter()
        .map(|word| u32::from_be_bytes(*word));
    let head = ReportHead {
        at,
        words: std::array::from_fn(|_| words.next().unwrap_or(0)),
    };
    let [first, ssrc, ..] = head.words;
    (first >> 30 == 2 && matches!(packet_type(&head), SENDER_REPORT | RECEIVER_REPORT))
        .then_some((ssrc, head))
}

const fn packet_type(head: &ReportHead) -> u32 {
    head.words[0] >> 16 & 0xff
}

/// What a peer says about the time since its last report.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Report {
    /// Whether any of the system's audio has reached the peer. `None` without a report block: some
    /// gateways never send one, however well they receive.
    pub(crate) receives_audio: Option<bool>,
    /// The loss in percent and the jitter in milliseconds, unless they are encrypted, or are
    /// about a stream that has stopped.
    pub(crate) loss_and_jitter: Option<(f64, f64)>,
    /// The number of packets that the peer has sent so far, if it reports that.
    pub(crate) packets: Option<u32>,
}

/// The reports on one leg.
#[derive(Default)]
pub(crate) struct Reports {
    /// The middle 32 bits of the NTP timestamp in each of the system's last reports, and when it
    /// was sent.
    awaited_echoes: VecDeque<(u32, u64)>,
    last_received: u64,
    /// The source that the last report was about, and the highest sequence number in it.
    highest: Option<(u32, u32)>,
    /// The sum of the fractions that the peer has reported as lost, and their number.
    loss: (u64, u64),
    last_trip_micros: Option<u64>,
    /// The longest round trip that two reports in a row have shown.
    lasting_trip_micros: Option<u64>,
}

impl Reports {
    pub(crate) fn record_sent(&mut self, head: &ReportHead) {
        let [_, _, seconds, fraction, ..] = head.words;
        if packet_type(head) == SENDER_REPORT
            && self
                .awaited_echoes
                .back()
                .is_none_or(|(_, at)| *at < head.at)
        {
            self.awaited_echoes
                .push_back((seconds << 16 | fraction >> 16, head.at));
            self.awaited_echoes
                .drain(..self.awaited_echoes.len().saturating_sub(MAX_AWAITED));
        }
    }

    /// Processes a peer's report; `None` unless it is new. `sent` has the SSRC and the clock rate
    /// of the system's current stream. An encrypted report block appears to name another SSRC.
    pub(crate) fn process_received(
        &mut self,
        head: &ReportHead,
        sent: Option<(u32, u32)>,
    ) -> Option<Report> {
        if head.at <= self.last_received {
            return None;
        }
        self.last_received = head.at;
        let is_sender = packet_type(head) == SENDER_REPORT;
        let has_block = head.words[0] >> 24 & 0x1f != 0;
        let mut report = Report {
            receives_audio: has_block.then_some(true),
            loss_and_jitter: None,
            packets: is_sender.then_some(head.words[5]),
        };
        if let Some(&[ssrc, loss, highest, jitter, echo, peer_delay, ..]) =
            head.words.get(if is_sender { 7.. } else { 2.. })
            && let Some((_, rate)) = sent.filter(|(sent_ssrc, _)| has_block && *sent_ssrc == ssrc)
        {
            let has_advanced = self.highest.replace((ssrc, highest)) != Some((ssrc, highest));
            report.receives_audio = Some(has_advanced);
            // Without a new packet, a peer repeats its last numbers or makes some up.
            if has_advanced {
                let jitter_ms = if rate == 0 {
                    0.0
                } else {
                    f64::from(jitter) * 1_000.0 / f64::from(rate)
                };
                report.loss_and_jitter = Some((f64::from(loss >> 24) / 2.56, jitter_ms));
                self.loss = (self.loss.0 + u64::from(loss >> 24), self.loss.1 + 1);
            }
            let echoed_report = self
                .awaited_echoes
                .iter()
                .find(|(time, _)| *time == echo && echo != 0);
            let trip = echoed_report.map(|(_, at)| {
                head.at
                    .saturating_sub(at + u64::from(peer_delay) * 1_000_000 / 65_536)
            });
            if let Some(trip) = trip.filter(|trip| *trip < MAX_ROUND_TRIP_MICROS) {
                let lasting = self
                    .last_trip_micros
                    .replace(trip)
                    .map(|last| last.min(trip));
                self.lasting_trip_micros = self.lasting_trip_micros.max(lasting);
            }
        }
        Some(report)
    }

    /// The round trip by which a call is judged. One slow report does not count.
    pub(crate) fn lasting_trip_ms(&self) -> f64 {
        self.lasting_trip_micros.unwrap_or(0) as f64 / 1_000.0
    }

    pub(crate) fn round_trip_ms(&self) -> Option<f64> {
        self.lasting_trip_micros
            .or(self.last_trip_micros)
            .map(|micros| micros as f64 / 1_000.0)
    }

    pub(crate) fn loss_percent(&self) -> Option<f64> {
        (self.loss.1 > 0).then(|| self.loss.0 as f64 / self.loss.1 as f64 / 2.56)
    }
}
