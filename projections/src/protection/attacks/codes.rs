//! The value of each row of a column, as an index into the column's dictionary.

use std::borrow::Cow;
use std::ops::{Range, RangeInclusive};

use serde::{Deserialize, Deserializer, Serialize};

use super::segment::MAX_SEGMENT_ROWS;

/// The codes that all columns with only one value share.
static ZEROS: [u8; MAX_SEGMENT_ROWS] = [0; MAX_SEGMENT_ROWS];

/// One byte for each row, or two if there are more than 256 values.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Codes {
    Few(
        #[serde(serialize_with = "super::packed::serialize", deserialize_with = "few")]
        Cow<'static, [u8]>,
    ),
    Many(#[serde(with = "super::packed")] Vec<u16>),
}

/// Converts an index in a segment to `u16`, into which it always fits.
#[inline]
pub(super) fn to_u16(index: usize) -> u16 {
    u16::try_from(index).unwrap_or(u16::MAX)
}

impl Codes {
    /// Indexes into a dictionary of `values` values.
    pub(super) fn new(codes: Vec<u16>, value_count: usize) -> Self {
        match ZEROS.get(..codes.len()) {
            Some(zeros) if value_count <= 1 => Self::Few(Cow::Borrowed(zeros)),
            _ if value_count <= 256 => {
                Self::Few(codes.iter().map(|code| code.to_le_bytes()[0]).collect())
            }
            _ => Self::Many(codes),
        }
    }

    pub(super) fn len(&self) -> usize {
        match self {
            Self::Few(codes) => codes.len(),
            Self::Many(codes) => codes.len(),
        }
    }

    #[inline]
    pub(super) fn get(&self, row: usize) -> Option<usize> {
        match self {
            Self::Few(codes) => codes.get(row).map(|code| usize::from(*code)),
            Self::Many(codes) => codes.get(row).map(|code| usize::from(*code)),
        }
    }

    /// Calls `visit` with the code of each row in a range.
    #[inline]
    pub(super) fn for_each(&self, range: Range<usize>, mut visit: impl FnMut(usize)) {
        match self {
            Self::Few(codes) => slice_or_empty(codes, range)
                .iter()
                .for_each(|code| visit(usize::from(*code))),
            Self::Many(codes) => slice_or_empty(codes, range)
                .iter()
                .for_each(|code| visit(usize::from(*code))),
        }
    }

    /// Appends the codes of a range, each replaced by its entry in `new`.
    pub(super) fn recode(&self, range: Range<usize>, new: &[u16], out: &mut Vec<u16>) {
        let new = |code: usize| new.get(code).copied().unwrap_or_default();
        match self {
            Self::Few(Cow::Borrowed(zeros)) => {
                out.resize(out.len() + slice_or_empty(zeros, range).len(), new(0))
            }
            Self::Few(codes) => out.extend(
                slice_or_empty(codes, range)
                    .iter()
                    .map(|code| new(usize::from(*code))),
            ),
            Self::Many(codes) => out.extend(
                slice_or_empty(codes, range)
                    .iter()
                    .map(|code| new(usize::from(*code))),
            ),
        }
    }

    /// The number of rows in a range for each of `values` values.
    pub(super) fn counts(&self, range: Range<usize>, value_count: usize) -> Vec<u32> {
        match self {
            Self::Few(Cow::Borrowed(zeros)) => {
                vec![
                    u32::try_from(slice_or_empty(zeros, range).len()).unwrap_or(u32::MAX);
                    value_count
                ]
            }
            Self::Few(codes) => counts(slice_or_empty(codes, range), value_count),
            Self::Many(codes) => counts(slice_or_empty(codes, range), value_count),
        }
    }

    /// Marks the rows whose code is within a run. The first mark belongs to row `from`.
    pub(super) fn mark_run(&self, run: &RangeInclusive<u16>, from: usize, marks: &mut [u8]) {
        let range = from..from.saturating_add(marks.len());
        let min_code = *run.start();
        let width = run.end() - run.start();
        match self {
            Self::Few(codes) => {
                let [min_code, _] = min_code.to_le_bytes();
                let [width, _] = width.to_le_bytes();
                mark_matching(slice_or_empty(codes, range), marks, |code| {
                    code.wrapping_sub(min_code) <= width
                });
            }
            Self::Many(codes) => mark_matching(slice_or_empty(codes, range), marks, |code| {
                code.wrapping_sub(min_code) <= width
            }),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Few(Cow::Borrowed(_)) => 0,
            Self::Few(codes) => codes.len(),
            Self::Many(codes) => size_of_val(codes.as_slice()),
        }
    }
}

/// Deserialises one-byte codes. All-zero codes are shared again, as they were before saving.
fn few<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Cow<'static, [u8]>, D::Error> {
    let codes: Vec<u8> = super::packed::deserialize(deserializer)?;
    Ok(ZEROS
        .get(..codes.len())
        .filter(|zeros| *zeros == codes)
        .map_or(Cow::Owned(codes), Cow::Borrowed))
}

fn slice_or_empty<T>(codes: &[T], range: Range<usize>) -> &[T] {
    codes.get(range).unwrap_or_default()
}

fn counts<T: Copy + Into<usize>>(codes: &[T], value_count: usize) -> Vec<u32> {
    // Adjacent rows often have the same value. Several sets of counters keep their increments from
    // depending on each other.
    const LANES: usize = 4;
    let values_per_lane = if codes.len() / LANES < value_count {
        0
    } else {
        value_count
    };
    let (groups, rest) = if values_per_lane == 0 {
        (&[][..], codes)
    } else {
        codes.as_chunks::<LANES>()
    };
    let mut lanes = vec![[0_u32; LANES]; values_per_lane];
    for group in groups {
        for (lane, code) in group.iter().enumerate() {
            if let Some(count) = lanes
                .get_mut((*code).into())
                .and_then(|counts| counts.get_mut(lane))
            {
                *count += 1;
            }
        }
    }
    let mut counts: Vec<u32> = lanes.iter().map(|counts| counts.iter().sum()).collect();
    counts.resize(value_count, 0);
    for code in rest {
        if let Some(count) = counts.get_mut((*code).into()) {
            *count += 1;
        }
    }
    counts
}

#[inline]
fn mark_matching<T: Copy>(codes: &[T], marks: &mut [u8], fits: impl Fn(T) -> bool) {
    for (mark, code) in marks.iter_mut().zip(codes) {
        *mark |= u8::from(fits(*code));
    }
}
