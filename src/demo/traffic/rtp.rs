//! The audio that phones send: a tone of 400 Hz in G.711 (RFC 3550 and 3551).

use std::time::Duration;

/// The audio duration of one packet.
pub(super) const PACKET_TIME: Duration = Duration::from_millis(20);
/// The number of samples in a packet, of one byte each.
pub(super) const SAMPLES: u8 = 160;
/// The payload type of µ-law.
pub(super) const PCMU: u8 = 0;
/// The payload type of A-law.
pub(super) const PCMA: u8 = 8;
/// The samples for which the tone keeps its sign.
const HALF_WAVE: u8 = 10;
/// In both laws, this bit of a sample is its sign.
const SIGN: u8 = 0x80;
/// The fewest whole half waves that show the tone. A packet of 10 ms has six.
const MIN_HALF_WAVES: usize = 6;
const HEADER_BYTES: usize = 12;

/// Builds the RTP packet of the tone with this sequence number.
pub(super) fn tone(payload_type: u8, number: u16, source: u32) -> Vec<u8> {
    // Both values encode about -31 dB.
    let level = if payload_type == PCMA { 0x7e } else { 0x50 };
    // 0x80 is RTP version 2, without padding, extension or contributing sources.
    let mut packet = vec![0x80, payload_type];
    packet.extend(number.to_be_bytes());
    packet.extend((u32::from(number) * u32::from(SAMPLES)).to_be_bytes());
    packet.extend(source.to_be_bytes());
    packet.extend((0..SAMPLES).map(|at| {
        if (at / HALF_WAVE).is_multiple_of(2) {
            level
        } else {
            level | SIGN
        }
    }));
    packet
}

/// A received packet.
pub(super) struct Packet<'a> {
    pub(super) timestamp: u32,
    pub(super) samples: &'a [u8],
}

impl<'a> Packet<'a> {
    /// Parses a packet; `None` for anything but RTP with G.711.
    pub(super) fn read(datagram: &'a [u8]) -> Option<Self> {
        let ([flags, payload_type, _, _, a, b, c, d, ..], rest) =
            datagram.split_first_chunk::<HEADER_BYTES>()?;
        // `flags` has the version in its top two bits, the extension bit 0x10, and the number of
        // contributing sources in its low four.
        if flags >> 6 != 2 || ![PCMU, PCMA].contains(&(payload_type & 0x7f)) {
            return None;
        }
        let contributors = usize::from(flags & 0x0f);
        let mut samples = rest.get(4 * contributors..)?;
        if flags & 0x10 != 0 {
            let ([_, _, high, low], extension) = samples.split_first_chunk::<4>()?;
            samples = extension.get(4 * usize::from(u16::from_be_bytes([*high, *low]))..)?;
        }
        Some(Self {
            timestamp: u32::from_be_bytes([*a, *b, *c, *d]),
            samples,
        })
    }

    /// Whether the packet carries the tone. Only the samples' signs count, so the tone is
    /// recognised after a change of law, volume or packet size.
    pub(super) fn has_tone(&self) -> bool {
        let runs = Vec::from_iter(self.samples.chunk_by(|one, next| one & SIGN == next & SIGN));
        let [_, whole @ .., _] = runs.as_slice() else {
            return false;
        };
        whole.len() >= MIN_HALF_WAVES
            && whole
                .iter()
                .all(|run| run.len().abs_diff(HALF_WAVE.into()) <= 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tone_is_told_from_silence_noise_and_broken_packets() {
        let has_tone = |datagram: &[u8]| Packet::read(datagram).map(|packet| packet.has_tone());
        let whole = tone(PCMA, 7, 1);
        let with = |samples: &[u8]| [&whole[..HEADER_BYTES], samples].concat();
        assert_eq!(has_tone(&whole), Some(true));
        assert_eq!(
            has_tone(&with(&whole[HEADER_BYTES + 3..HEADER_BYTES + 83])),
            Some(true)
        );
        assert_eq!(has_tone(&with(&[0xff; 160])), Some(false));
        assert_eq!(has_tone(&with(&[0x10, 0x90].repeat(80))), Some(false));
        assert_eq!(has_tone(&with(&[])), Some(false));
        assert_eq!(has_tone(&whole[..5]), None);
        assert_eq!(has_tone(&tone(101, 7, 1)), None);
        let mut endless_extension = with(&[0xff; 8]);
        endless_extension[0] |= 0x10;
        assert_eq!(has_tone(&endless_extension), None);
    }
}
