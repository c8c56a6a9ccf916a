//! Orders the segments of one direction.
//!
//! The first version of a byte counts; a different repetition is ignored. Early segments wait,
//! within limits. If the missing ones do not arrive, the gap is skipped.

use super::framer::Framer;

/// Maximum number of segments that wait for a missing one.
const MAX_EARLY: usize = 32;
/// Maximum total size of the waiting segments: a full TCP window without scaling.
const MAX_EARLY_BYTES: usize = 65_535;
/// Sequence numbers that differ by more belong to another connection, since no window here is
/// larger.
pub(super) const MAX_DISTANCE: u32 = 1 << 20;

/// The sequence numbers of one direction, and its early segments.
#[derive(Default)]
pub(super) struct Order {
    /// Sequence number of the next byte; unknown before the first segment.
    next: Option<u32>,
    /// Sequence number of the first captured byte.
    first: Option<u32>,
    early_segments: Vec<(u32, Vec<u8>)>,
    early_bytes: usize,
    /// Sequence number after the last byte of the stream.
    end: Option<u32>,
}

/// What became of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Placed {
    InOrder,
    /// The segment follows a gap that was skipped.
    AfterGap,
}

impl Order {
    /// A direction whose SYN has this number.
    pub(super) fn after_syn(sequence: u32) -> Self {
        Self {
            next: Some(sequence.wrapping_add(1)),
            ..Self::default()
        }
    }

    /// Buffered bytes.
    pub(super) const fn held(&self) -> usize {
        self.early_bytes
    }

    /// Whether nothing was captured of this direction.
    pub(super) const fn is_unseen(&self) -> bool {
        self.next.is_none()
    }

    /// Whether all bytes up to the end have arrived.
    pub(super) fn is_over(&self) -> bool {
        self.end.is_some() && self.end == self.next
    }

    pub(super) fn is_next(&self, sequence: u32) -> bool {
        self.next == Some(sequence)
    }

    /// Whether the number may belong to this connection.
    pub(super) fn is_near(&self, sequence: u32) -> bool {
        self.next.is_none_or(|next| {
            sequence.wrapping_sub(next) <= MAX_DISTANCE
                || next.wrapping_sub(sequence) <= MAX_DISTANCE
        })
    }

    /// Whether an acknowledgement of this number proves that the other end received captured data.
    pub(super) fn acknowledges_captured_data(&self, acknowledged: u32) -> bool {
        self.first
            .is_some_and(|first| (1..MAX_DISTANCE).contains(&acknowledged.wrapping_sub(first)))
    }

    /// Whether an acknowledgement of this number proves that the other end received the SYN or
    /// later data. Numbers beyond the captured data prove nothing. Right after a SYN, a forger must
    /// guess one number in four billion, the same as to fool the other end.
    pub(super) fn acknowledges_syn_or_later(&self, opened: u32, acknowledged: u32) -> bool {
        let sent = self.next.map_or(0, |next| next.wrapping_sub(opened));
        sent <= MAX_DISTANCE && (1..=sent).contains(&acknowledged.wrapping_sub(opened))
    }

    /// Whether the other end received more than was captured, so that the next segment sets the
    /// numbers again.
    pub(super) fn is_behind(&self, acknowledged: u32) -> bool {
        self.next.is_some_and(|next| {
            let ahead = acknowledged.wrapping_sub(next);
            MAX_DISTANCE < ahead && ahead < 1 << 31
        })
    }

    /// Forgets the sequence numbers and the early segments.
    pub(super) fn forget(&mut self) {
        *self = Self::default();
    }

    /// Drops the early segments.
    pub(super) fn drop_early(&mut self) {
        self.early_segments = Vec::new();
        self.early_bytes = 0;
    }

    /// Sets the end of the stream. The first one counts.
    pub(super) fn set_end(&mut self, sequence: u32) {
        self.end.get_or_insert(sequence);
        self.next.get_or_insert(sequence);
    }

    /// Adds the payload of a segment at its position in the stream.
    pub(super) fn place(&mut self, sequence: u32, payload: &[u8], framer: &mut Framer) -> Placed {
        if payload.is_empty() {
            return Placed::InOrder;
        }
        self.first.get_or_insert(sequence);
        let next = *self.next.get_or_insert(sequence);
        let ahead = sequence.wrapping_sub(next);
        let behind = next.wrapping_sub(sequence);
        if ahead == 0 || behind <= MAX_DISTANCE {
            // Skips the bytes that arrived before.
            let seen = usize::try_from(behind)
                .unwrap_or(usize::MAX)
                .min(payload.len());
            framer.append(payload.get(seen..).unwrap_or_default());
            self.join_early(next_sequence_after(sequence, payload.len(), next), framer);
            return Placed::InOrder;
        }
        let has_room = self.early_segments.len() < MAX_EARLY
            && self.early_bytes + payload.len() <= MAX_EARLY_BYTES;
        if ahead <= MAX_DISTANCE && has_room {
            let index = self
                .early_segments
                .partition_point(|(known, _)| known.wrapping_sub(next) <= ahead);
            self.early_segments
                .insert(index, (sequence, payload.to_vec()));
            self.early_bytes += payload.len();
            return Placed::InOrder;
        }
        self.continue_at(sequence, payload, framer);
        Placed::AfterGap
    }

    /// Continues at this number after a gap, or for another connection.
    fn continue_at(&mut self, sequence: u32, payload: &[u8], framer: &mut Framer) {
        framer.skip_gap();
        let is_near = self.is_near(sequence);
        if !is_near || self.early_segments.is_empty() {
            self.drop_early();
            self.first = if is_near {
                self.first.or(Some(sequence))
            } else {
                Some(sequence)
            };
            framer.append(payload);
            self.next = Some(sequence.wrapping_add(length_of(payload)));
            return;
        }
        let mut early = std::mem::take(&mut self.early_segments);
        let (first, bytes) = early.remove(0);
        framer.append(&bytes);
        early.push((sequence, payload.to_vec()));
        early.sort_by_key(|(sequence, _)| sequence.wrapping_sub(first));
        self.early_bytes = self.early_bytes + payload.len() - bytes.len();
        self.early_segments = early;
        self.join_early(first.wrapping_add(length_of(&bytes)), framer);
    }

    /// Adds the early segments that continue at `next`.
    fn join_early(&mut self, mut next: u32, framer: &mut Framer) {
        while let Some((sequence, _)) = self.early_segments.first() {
            let behind = next.wrapping_sub(*sequence);
            if behind > MAX_DISTANCE {
                break;
            }
            let (sequence, bytes) = self.early_segments.remove(0);
            self.early_bytes -= bytes.len();
            let seen = usize::try_from(behind)
                .unwrap_or(usize::MAX)
                .min(bytes.len());
            framer.append(bytes.get(seen..).unwrap_or_default());
            next = next_sequence_after(sequence, bytes.len(), next);
        }
        self.next = Some(next);
    }
}

/// The sequence number after a segment, or `next` if the segment ends before that.
fn next_sequence_after(sequence: u32, length: usize, next: u32) -> u32 {
    let end = sequence.wrapping_add(u32::try_from(length).unwrap_or_default());
    if end.wrapping_sub(next) <= MAX_DISTANCE {
        end
    } else {
        next
    }
}

pub(super) fn length_of(bytes: &[u8]) -> u32 {
    u32::try_from(bytes.len()).unwrap_or_default()
}
