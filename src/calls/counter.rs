//! Counts an RTP stream of a capture file, as `palisade_audio.c` does in the kernel. That file
//! explains the steps, and a lab compares both with tshark.

use engine_protocol::audio::{CLOCK_RATES, StreamCounts, Timing};

/// The running jitter and the running delay.
type RunningTiming = (u32, u32);

const COMFORT_NOISE: u8 = 13;
const G729: u8 = 18;
const FIRST_DYNAMIC: u8 = 96;
const MAX_DROPOUT: u32 = 3_000;
const MAX_MISORDER: u32 = 64;
const MIN_PACKET_MICROS: u64 = 2_000;
const BUFFER_MICROS: u32 = 60_000;
const STEADY_MICROS: u32 = 5_000;
const MAX_VARIATION_MICROS: u32 = 200_000;
const MAX_CHANGE_MICROS: u64 = 100_000_000;

/// The fixed header of an RTP packet (RFC 3550, 5.1).
pub(crate) struct Header {
    has_marker: bool,
    payload_type: u8,
    sequence: u16,
    stamp: u32,
    pub(crate) ssrc: u32,
    payload_bytes: usize,
}

impl Header {
    pub(crate) fn read(packet: &[u8]) -> Option<Self> {
        let (&[flags, marker_and_type, high, low], rest) = packet.split_first_chunk()?;
        let (stamp, rest) = rest.split_first_chunk()?;
        let (ssrc, payload) = rest.split_first_chunk()?;
        // The version must be 2. Types 64 to 95 are left out, since RTCP looks like them (RFC 5761,
        // 4).
        (flags >> 6 == 2 && marker_and_type & 0x60 != 0x40).then_some(Self {
            has_marker: marker_and_type >> 7 == 1,
            payload_type: marker_and_type & 0x7f,
            sequence: u16::from_be_bytes([high, low]),
            stamp: u32::from_be_bytes(*stamp),
            ssrc: u32::from_be_bytes(*ssrc),
            payload_bytes: payload.len(),
        })
    }
}

#[derive(Default)]
pub(crate) struct Counter {
    pub(crate) counts: StreamCounts,
    sequence: u16,
    /// A bit for each of the last 64 sequence numbers that has arrived.
    seen_sequences: u64,
    /// The last timestamp of audio, and its arrival.
    stamp: Option<(u32, u64)>,
    /// Jitter and delay for each clock rate.
    running: [(u32, u32); 4],
}

impl Counter {
    pub(crate) fn count(&mut self, header: &Header, now: u64) {
        self.count_sequence(header.sequence, now);
        let counts = &mut self.counts;
        let payload_type = header.payload_type;
        let is_noise = payload_type == COMFORT_NOISE
            || (payload_type == G729 && header.payload_bytes % 10 == 2);
        counts.last = now;
        counts.sequence = Some(self.sequence);
        // A dynamic type with a payload of this size is probably DTMF, whose timing is not counted.
        if self.stamp.is_some()
            && payload_type >= FIRST_DYNAMIC
            && payload_type != counts.payload_type
            && [4, 8, 14, 20].contains(&header.payload_bytes)
        {
            return;
        }
        let previous = self.stamp.replace((header.stamp, now));
        if !is_noise
            && payload_type != counts.payload_type
            && payload_type.max(counts.payload_type) >= FIRST_DYNAMIC
        {
            for timing in counts.timings.iter_mut() {
                timing.most_jitter = 0;
            }
            self.running = Default::default();
        } else if let Some((stamp, at)) = previous {
            let is_regular = !(header.has_marker || is_noise || counts.is_in_silence);
            let ticks = i64::from(header.stamp.wrapping_sub(stamp).cast_signed());
            let timings = counts
                .timings
                .iter_mut()
                .zip(&mut self.running)
                .zip(CLOCK_RATES);
            for ((timing, running), rate) in timings.take(if payload_type < FIRST_DYNAMIC {
                1
            } else {
                CLOCK_RATES.len()
            }) {
                let change = now
                    .wrapping_sub(at)
                    .cast_signed()
                    .saturating_sub(ticks * 1_000_000 / i64::from(rate));
                count_timing(timing, running, change, is_regular);
            }
        }
        counts.is_in_silence = is_noise;
        counts.payload_type = if counts.is_in_silence {
            counts.payload_type
        } else {
            payload_type
        };
    }

    fn count_sequence(&mut self, sequence: u16, now: u64) {
        let counts = &mut self.counts;
        let mut ahead = u32::from(sequence.wrapping_sub(self.sequence));
        let behind = u32::from(self.sequence.wrapping_sub(sequence));
        let is_first = counts.packets == 0;
        counts.packets = counts.packets.saturating_add(1);
        if is_first {
            counts.first = now;
        } else if behind < MAX_MISORDER {
            counts.duplicates = counts
                .duplicates
                .saturating_add((self.seen_sequences >> behind & 1) as u32);
            return self.seen_sequences |= 1 << behind;
        }
        let is_too_soon = now.saturating_sub(counts.last) < u64::from(ahead) * MIN_PACKET_MICROS;
        if is_first || ahead >= MAX_DROPOUT || (ahead > MAX_MISORDER && is_too_soon) {
            ahead = 1;
            self.seen_sequences = 0;
        }
        counts.expected = counts.expected.saturating_add(ahead);
        counts.bursts = counts.bursts.saturating_add((ahead > 1).into());
        self.sequence = sequence;
        self.seen_sequences = self.seen_sequences.unbounded_shl(ahead) | 1;
    }
}

fn count_timing(timing: &mut Timing, running: &mut RunningTiming, change: i64, is_regular: bool) {
    let (jitter, delay) = running;
    let magnitude = change.unsigned_abs().min(MAX_CHANGE_MICROS) as u32;
    *jitter = *jitter - (*jitter + 8) / 16 + magnitude;
    if !is_regular {
        return *delay = 0;
    }
    timing.most_jitter = timing.most_jitter.max(*jitter);
    timing.variation += u64::from(magnitude.min(MAX_VARIATION_MICROS));
    if magnitude < STEADY_MICROS {
        *delay /= 2;
    } else if change > 0 {
        *delay = delay.saturating_add(magnitude);
    } else {
        timing.late = timing.late.saturating_add((*delay > BUFFER_MICROS).into());
        *delay = delay.saturating_sub(magnitude);
    }
}
