//! Saves the attack log. Long segments become separate parts, which are written only once. A
//! checkpoint names them and holds the rest.

use std::sync::Arc;

use log_format::codec::{self, StateError};
use serde::{Deserialize, Serialize};

use super::segment::{MAX_SEGMENT_ROWS, Segment};
use super::{AttackLog, AttackRow};
use crate::common::{Canonical, CanonicalHasher};

/// Number of rows from which a segment is a part of its own, so that a checkpoint rewrites less
/// than three megabytes.
const MIN_PART_ROWS: usize = MAX_SEGMENT_ROWS / 2;

/// A part's unique name, which determines the attacks in the part.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartName(pub [u8; 32]);

/// A part of a state that never changes.
#[derive(Debug, Clone)]
pub struct Part(Arc<Segment>);

impl Part {
    pub fn name(&self) -> PartName {
        PartName(CanonicalHasher::of(|out| {
            self.0.len().put(out);
            self.0.sum().put(out);
        }))
    }

    /// The part as bytes.
    pub(crate) fn encode(&self) -> Result<Vec<u8>, StateError> {
        codec::encode_state(self.0.as_ref())
    }

    /// Decodes the output of [`Part::encode`].
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, StateError> {
        codec::decode_state(bytes).map(|segment| Self(Arc::new(segment)))
    }
}

/// An attack log without its separately saved parts.
#[derive(Debug, Deserialize)]
pub(crate) struct Outline(OutlineData<Segment, AttackRow>);

/// Generic over segments and rows, so that they can be borrowed for writing.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename = "Held")]
struct OutlineData<S, R> {
    segments: Vec<SegmentStorage<S>>,
    gone: usize,
    tail: Vec<R>,
    text_bytes: u64,
    dropped: u64,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename = "Place")]
enum SegmentStorage<S> {
    Here(S),
    Apart(PartName),
}

impl AttackLog {
    /// The segments that are saved separately.
    pub fn parts(&self) -> Vec<Part> {
        self.segments
            .iter()
            .filter(|segment| is_saved_separately(segment))
            .map(|segment| Part(Arc::clone(segment)))
            .collect()
    }

    /// The frames for a saved state: the outline, and then each part.
    pub(crate) fn frames(&self) -> impl Iterator<Item = Result<Vec<u8>, StateError>> {
        let parts = self
            .parts()
            .into_iter()
            .map(|Part(segment)| codec::encode_named(segment.as_ref()));
        std::iter::once(codec::encode_named(&self.outline())).chain(parts)
    }

    /// Decodes the output of [`AttackLog::frames`]. Parts in `known_parts` are shared instead of
    /// decoded.
    pub(crate) fn from_frames<E: From<StateError>>(
        known_parts: &[Part],
        mut next_frame: impl FnMut() -> Result<Vec<u8>, E>,
    ) -> Result<Self, E> {
        let outline: Outline = codec::decode_named(&next_frame()?)?;
        outline.into_attack_log(|name| {
            let frame = next_frame()?;
            match known_parts.iter().find(|part| part.name() == name) {
                Some(part) => Ok(part.clone()),
                None => Ok(Part(Arc::new(codec::decode_named(&frame)?))),
            }
        })
    }

    /// Everything except the parts, as an [`Outline`].
    pub(crate) fn outline(&self) -> impl Serialize {
        let storage_of = |segment| match is_saved_separately(segment) {
            true => SegmentStorage::Apart(Part(Arc::clone(segment)).name()),
            false => SegmentStorage::Here(segment.as_ref()),
        };
        OutlineData {
            segments: self.segments.iter().map(storage_of).collect(),
            gone: self.gone,
            tail: self
                .tail
                .iter()
                .map(Arc::as_ref)
                .collect::<Vec<&AttackRow>>(),
            text_bytes: self.text_bytes,
            dropped: self.dropped,
        }
    }
}

fn is_saved_separately(segment: &Arc<Segment>) -> bool {
    segment.len() >= MIN_PART_ROWS
}

impl Outline {
    /// Restores the attack log, requesting its parts in order.
    pub(crate) fn into_attack_log<E>(
        self,
        mut find: impl FnMut(PartName) -> Result<Part, E>,
    ) -> Result<AttackLog, E> {
        let Self(OutlineData {
            segments,
            gone,
            tail,
            text_bytes,
            dropped,
        }) = self;
        let load_segment = |storage| match storage {
            SegmentStorage::Here(segment) => Ok(Arc::new(segment)),
            SegmentStorage::Apart(name) => find(name).map(|Part(segment)| segment),
        };
        let segments = segments
            .into_iter()
            .map(load_segment)
            .collect::<Result<Vec<_>, _>>()?;
        let stored_rows = segments
            .iter()
            .map(|load_segment| load_segment.len())
            .fold(tail.len(), usize::saturating_add);
        let rows = stored_rows.saturating_sub(gone);
        let tail = tail.into_iter().map(Arc::new).collect();
        Ok(AttackLog {
            segments,
            gone,
            tail,
            rows,
            text_bytes,
            dropped,
            ..AttackLog::default()
        })
    }
}
