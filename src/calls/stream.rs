//! The figures of one RTP stream of a call, and its MOS by the E-model (ITU-T G.107).

use api_types::compute::AudioStream;
use engine_protocol::audio::{CLOCK_RATES, StreamCounts, StreamId};
use sensors::signalling::Codec;

use crate::rounded;

/// Audio is bad from so many percent of packets that are lost or late, or from this mean jitter.
pub(crate) const BAD_PERCENT: f64 = 2.0;
const BAD_JITTER_MS: f64 = 15.0;
/// Fewer packets, or fewer missed ones, say nothing.
const MIN_PACKETS: u64 = 50;
const MIN_MISSED: u64 = 4;
/// The time for which the worst MOS is kept.
const WINDOW_MICROS: u64 = 5_000_000;
/// The payload types of RFC 3551 with a clock of 8 kHz.
const STATIC_TYPES: [(u8, &str); 9] = [
    (0, "PCMU"),
    (2, "G726-32"),
    (3, "GSM"),
    (4, "G723"),
    (5, "DVI4"),
    (8, "PCMA"),
    (9, "G722"),
    (15, "G728"),
    (18, "G729"),
];
/// `Ie` and `Bpl` of ITU-T G.113, appendix I. Other codecs count as G.711 with concealment.
const IMPAIRMENTS: [(&str, (f64, f64)); 2] = [("G729", (11.0, 19.0)), ("G723", (15.0, 16.1))];
const G711: (f64, f64) = (0.0, 25.1);

/// The counts of some time, of one stream or of several.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Tally {
    pub(crate) packets: u64,
    expected: u64,
    duplicates: u64,
    bursts: u64,
    late: u64,
    variation: u64,
}

impl Tally {
    pub(crate) const fn plus(self, other: Self) -> Self {
        Self {
            packets: self.packets + other.packets,
            expected: self.expected + other.expected,
            duplicates: self.duplicates + other.duplicates,
            bursts: self.bursts + other.bursts,
            late: self.late + other.late,
            variation: self.variation + other.variation,
        }
    }

    const fn lost(self) -> u64 {
        (self.expected + self.duplicates).saturating_sub(self.packets)
    }

    fn percent(self, packets: u64) -> f64 {
        (100.0 * packets as f64 / self.expected.max(1) as f64).min(100.0)
    }

    /// The packets that are lost or too late.
    pub(crate) fn missed_percent(self) -> f64 {
        self.percent(self.lost() + self.late)
    }

    pub(crate) fn jitter_ms(self) -> f64 {
        self.variation as f64 / self.packets.max(1) as f64 / 1_000.0
    }

    pub(crate) fn is_bad(self) -> bool {
        let misses = MIN_MISSED <= self.lost() + self.late && BAD_PERCENT <= self.missed_percent();
        MIN_PACKETS <= self.expected && (misses || BAD_JITTER_MS <= self.jitter_ms())
    }

    /// `further_percent` is what is lost elsewhere on the way.
    fn mos(self, (codec, robustness): (f64, f64), further_percent: f64, delay_ms: f64) -> f64 {
        let percent = (self.missed_percent() + further_percent).min(100.0);
        let burst_ratio = self.lost() as f64 / self.bursts.max(1) as f64 * (1.0 - percent / 100.0);
        let by_loss = codec + (95.0 - codec) * percent / (percent / burst_ratio.clamp(1.0, 8.0) + robustness);
        // The usual straight lines for `Id`, by Cole and Rosenbluth.
        let by_delay = 0.024 * delay_ms + 0.11 * (delay_ms - 177.3).max(0.0);
        let rating = (93.2 - by_delay - by_loss).max(0.0);
        rounded((1.0 + 0.035 * rating + 0.000_007 * rating * (rating - 60.0) * (100.0 - rating)).max(1.0), 2)
    }
}

pub(crate) struct Stream {
    pub(crate) id: StreamId,
    pub(crate) is_inbound: bool,
    codec: String,
    pub(crate) total: Tally,
    most_jitter: Option<u32>,
    /// The last whole window, the present one, and when that has begun.
    windows: (Tally, Tally, u64),
    worst: Tally,
}

impl Stream {
    pub(crate) fn new(id: StreamId, is_inbound: bool, first: u64) -> Self {
        let none = Tally::default();
        Self {
            id,
            is_inbound,
            codec: String::new(),
            total: none,
            most_jitter: None,
            windows: (none, none, first),
            worst: none,
        }
    }

    /// Adds what was counted between two readings. `codec` is what SDP says of its payload type.
    pub(crate) fn add(&mut self, before: &StreamCounts, now: &StreamCounts, codec: Option<&Codec>) {
        let fixed =
            STATIC_TYPES.iter().find(|(kind, _)| *kind == now.payload_type).map(|(_, name)| (*name, 8_000));
        let (name, rate) =
            fixed.or(codec.map(|codec| (codec.name.as_str(), codec.clock_rate))).unwrap_or_default();
        let place = CLOCK_RATES.iter().position(|known| *known == rate);
        let timing = |counts: &StreamCounts| counts.timings.get(place?).copied();
        let [earlier, later] = [before, now].map(|counts| timing(counts).unwrap_or_default());
        // The clock rate may have changed with the codec.
        let is_timed = before.packets == 0 || before.payload_type == now.payload_type;
        let later = if is_timed { later } else { earlier };
        let new = Tally {
            packets: now.packets.saturating_sub(before.packets).into(),
            expected: now.expected.saturating_sub(before.expected).into(),
            duplicates: now.duplicates.saturating_sub(before.duplicates).into(),
            bursts: now.bursts.saturating_sub(before.bursts).into(),
            late: later.late.saturating_sub(earlier.late).into(),
            variation: later.variation.saturating_sub(earlier.variation),
        };
        name.clone_into(&mut self.codec);
        self.most_jitter = self.most_jitter.max(timing(now).map(|timing| timing.most_jitter));
        (self.total, self.windows.1) = (self.total.plus(new), self.windows.1.plus(new));
        if self.windows.2.saturating_add(WINDOW_MICROS) <= now.last {
            self.windows = (self.windows.1, Tally::default(), now.last);
            if self.worst.missed_percent() < self.windows.0.missed_percent() {
                self.worst = self.windows.0;
            }
        }
    }

    /// Whether its last seconds were at least half as bad as bad audio.
    pub(crate) fn is_troubled(&self) -> bool {
        let recent = self.windows.0.plus(self.windows.1);
        BAD_PERCENT / 2.0 <= recent.missed_percent() || BAD_JITTER_MS / 2.0 <= recent.jitter_ms()
    }

    pub(crate) fn shown(&self, reported_percent: Option<f64>, round_trip_ms: Option<f64>) -> AudioStream {
        let impairment =
            IMPAIRMENTS.iter().find(|(name, _)| self.codec.starts_with(name)).map_or(G711, |found| found.1);
        let (total, count) = (self.total, |count: u64| u32::try_from(count).unwrap_or(u32::MAX));
        let reported = reported_percent.filter(|_| !self.is_inbound).unwrap_or(0.0);
        let further = (reported - total.missed_percent()).max(0.0);
        let mos = |tally: Tally| tally.mos(impairment, further, round_trip_ms.unwrap_or(0.0) / 2.0);
        AudioStream {
            inbound: self.is_inbound,
            source: self.id.source.to_string(),
            destination: self.id.destination.to_string(),
            ssrc: self.id.ssrc,
            codec: self.codec.clone(),
            packets: count(total.packets),
            lost: count(total.lost()),
            duplicates: count(total.duplicates),
            bursts: count(total.bursts.min(total.lost())),
            late: count(total.late),
            loss_percent: rounded(total.percent(total.lost()), 2),
            jitter_ms: self.most_jitter.map(|jitter| rounded(f64::from(jitter) / 16_000.0, 3)),
            mean_jitter_ms: self.most_jitter.map(|_| rounded(total.jitter_ms(), 3)),
            mos: mos(total),
            worst_mos: mos(self.worst).min(mos(total)),
        }
    }
}
