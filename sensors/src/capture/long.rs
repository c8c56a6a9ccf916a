//! Finds the complete copy of a long frame, of which the main buffer has only the start.
//!
//! Both buffers have the frames in nearly the same order: two processors may swap neighbours, and
//! either buffer may have lost some.

use std::collections::VecDeque;

use log_format::time::Timestamp;

use crate::frame::Frame;

/// The maximum number of long frames that are kept until their start appears.
const MAX_AHEAD: usize = 16;
/// The maximum number of frames that one search reads. The buffer holds this many on a device that
/// merges segments.
const MAX_READ: usize = 256;

/// A frame from the buffer for long ones.
pub(super) struct LongFrame {
    at: Timestamp,
    original_length: u32,
    bytes: Vec<u8>,
}

impl From<Frame<'_>> for LongFrame {
    fn from(frame: Frame<'_>) -> Self {
        Self {
            at: frame.at,
            original_length: frame.original_length,
            bytes: frame.bytes.to_vec(),
        }
    }
}

#[derive(Default)]
pub(super) struct LongFrames {
    ahead: VecDeque<LongFrame>,
    /// The bytes of the frame that was last completed.
    found: Vec<u8>,
}

impl LongFrames {
    /// The bytes of the frame with this start; `None` if it was lost. `read` gives the next long
    /// frame.
    pub(super) fn find_complete_bytes(
        &mut self,
        start: &Frame<'_>,
        mut read: impl FnMut() -> Option<LongFrame>,
    ) -> Option<&[u8]> {
        let matches_start = |long: &LongFrame| {
            long.original_length == start.original_length && long.bytes.starts_with(start.bytes)
        };
        let mut found = self
            .ahead
            .iter()
            .position(matches_start)
            .and_then(|index| self.ahead.remove(index));
        for _ in 0..MAX_READ {
            if found.is_some() {
                break;
            }
            if self.ahead.len() == MAX_AHEAD {
                // A frame older than this start is no longer needed and can be dropped. Later
                // frames are still needed.
                self.ahead.pop_front_if(|oldest| oldest.at <= start.at)?;
            }
            match read()? {
                long if matches_start(&long) => found = Some(long),
                long => self.ahead.push_back(long),
            }
        }
        self.found = found?.bytes;
        Some(&self.found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::LinkType;

    /// Returns those of `starts` that are completed when the buffer for long frames holds `long`.
    fn completed(starts: &[u8], long: &[u8]) -> Vec<u8> {
        let frame = |number: u8, bytes| Frame {
            at: Timestamp::from_seconds(number.into()),
            link: LinkType::RawIp,
            bytes,
            original_length: 4,
            number: 1,
        };
        let all: Vec<[u8; 4]> = (0..=u8::MAX).map(|number| [number; 4]).collect();
        let mut buffer = long
            .iter()
            .map(|number| frame(*number, &all[usize::from(*number)][..]).into());
        let mut frames = LongFrames::default();
        let mut is_whole = |number: &u8| {
            let whole = &all[usize::from(*number)];
            frames.find_complete_bytes(&frame(*number, &whole[..2]), || buffer.next())
                == Some(whole)
        };
        starts
            .iter()
            .copied()
            .filter(|number| is_whole(number))
            .collect()
    }

    #[test]
    fn swapped_frames_are_found() {
        assert_eq!(completed(&[1, 2, 3, 4], &[2, 1, 4, 3]), [1, 2, 3, 4]);
    }

    #[test]
    fn a_frame_that_either_buffer_has_lost_costs_no_other() {
        let all: Vec<u8> = (0..200).collect();
        let late: Vec<u8> = (100..200).collect();
        assert_eq!(completed(&all, &late), late);
        assert_eq!(completed(&late, &all), late);
    }
}
