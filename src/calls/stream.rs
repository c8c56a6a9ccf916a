//! The statistics of one RTP stream of a call.

use api_types::compute::AudioStream;
use engine_protocol::audio::{CLOCK_RATES, StreamCounts, StreamId};
use sensors::signalling::Codec;

use crate::rating::{CodecGrade, Tally};
use crate::rounded;

/// The time and the sequence number of a packet, and the number of the reading that counted it.
type LastPacket = (u64, Option<u16>, u64);

/// A stream has stopped and come back if it has had no packet for this long.
const PAUSE_MICROS: u64 = 1_000_000;
/// The shortest audio duration of a packet. A sequence jump larger than this rate allows is a
/// restart.
const SHORTEST_PACKET_MICROS: u64 = 10_000;
const FIRST_DYNAMIC: u8 = 96;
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

/// A stream's counts between two readings.
pub(crate) struct StreamDelta {
    pub(crate) tally: Tally,
    /// Whether the stream has come back after a pause.
    pub(crate) has_returned: bool,
}

pub(crate) struct Stream {
    pub(crate) id: StreamId,
    pub(crate) is_inbound: bool,
    pub(crate) codec: String,
    /// The clock rate in Hz; 0 if SDP does not name it.
    pub(crate) clock_rate: u32,
    pub(crate) total: Tally,
    max_jitter: Option<u32>,
    last: Option<LastPacket>,
}

impl Stream {
    pub(crate) fn new(id: StreamId, is_inbound: bool) -> Self {
        let (codec, clock_rate, total, most_jitter, last) = Default::default();
        Self {
            id,
            is_inbound,
            codec,
            clock_rate,
            total,
            max_jitter: most_jitter,
            last,
        }
    }

    /// Whether a payload type is audio, and not video on the same port. `codec` is what SDP says.
    pub(crate) const fn is_audio(payload_type: u8, codec: Option<&Codec>) -> bool {
        payload_type < FIRST_DYNAMIC || codec.is_some()
    }

    /// Adds what the reading with this number has counted of the stream `id`. If the leg has too
    /// many streams, `id` may differ from this stream's.
    pub(crate) fn add_reading(
        &mut self,
        id: StreamId,
        reading: u64,
        [before, now]: [&StreamCounts; 2],
        codec: Option<&Codec>,
    ) -> StreamDelta {
        let static_codec = STATIC_TYPES
            .iter()
            .find(|(kind, _)| *kind == now.payload_type)
            .map(|(_, name)| (*name, 8_000));
        let (name, rate) = static_codec
            .or(codec.map(|codec| (codec.name.as_str(), codec.clock_rate)))
            .unwrap_or_default();
        // DTMF repeats its timestamp.
        let rate_index = CLOCK_RATES
            .iter()
            .position(|known| *known == rate && name != "telephone-event");
        let timing = |counts: &StreamCounts| counts.timings.get(rate_index?).copied();
        let [earlier, later] = [before, now].map(|counts| timing(counts).unwrap_or_default());
        // The clock rate may have changed with the codec.
        let has_same_codec = before.packets == 0 || before.payload_type == now.payload_type;
        let later = if has_same_codec { later } else { earlier };
        let last = if id == self.id {
            self.last.replace((now.last, now.sequence, reading))
        } else {
            None
        };
        let skipped = if before.packets == 0 {
            last.and_then(|last| packets_lost_in_gap(last, now))
                .unwrap_or(0)
        } else {
            0
        };
        let tally = Tally {
            packets: now.packets.saturating_sub(before.packets).into(),
            expected: u64::from(now.expected.saturating_sub(before.expected)) + skipped,
            duplicates: now.duplicates.saturating_sub(before.duplicates).into(),
            bursts: u64::from(now.bursts.saturating_sub(before.bursts)) + u64::from(skipped > 0),
            late: later.late.saturating_sub(earlier.late).into(),
            variation: later.variation.saturating_sub(earlier.variation),
        };
        name.clone_into(&mut self.codec);
        self.clock_rate = rate;
        self.max_jitter = self
            .max_jitter
            .max(timing(now).map(|timing| timing.most_jitter));
        let has_returned = last.is_some_and(|(at, _, last_reading)| {
            last_reading + 1 < reading && at.saturating_add(PAUSE_MICROS) <= now.last
        });
        StreamDelta {
            tally,
            has_returned,
        }
    }

    /// Builds the stream's part of a call record. `worst_mos` is that of its direction.
    pub(crate) fn to_audio_stream(&self, worst_mos: f64, round_trip_ms: f64) -> AudioStream {
        let total = self.total;
        let count = |count: u64| u32::try_from(count).unwrap_or(u32::MAX);
        let mos = CodecGrade::of(&self.codec).mos(total.degradation(), round_trip_ms);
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
            loss_percent: rounded(total.degradation().lost_percent, 2),
            jitter_ms: self
                .max_jitter
                .map(|jitter| rounded(f64::from(jitter) / 16_000.0, 3)),
            mean_jitter_ms: self
                .max_jitter
                .map(|_| rounded(total.degradation().jitter_ms, 3)),
            mos,
            worst_mos: worst_mos.min(mos),
        }
    }
}

/// The packets that were lost in a gap so long that the stream is counted from 0 again.
fn packets_lost_in_gap(last: LastPacket, now: &StreamCounts) -> Option<u64> {
    let (at, sequence, _) = last;
    let skipped = u64::from(
        now.sequence?
            .wrapping_sub(now.expected as u16)
            .wrapping_sub(sequence?),
    );
    (skipped < 1 << 15 && skipped * SHORTEST_PACKET_MICROS <= now.first.saturating_sub(at))
        .then_some(skipped)
}
