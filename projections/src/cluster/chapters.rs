//! The log's chapters in the decision model: cut, sealed, witnessed, rolled up and erased, each in
//! order.
//!
//! ```text
//!  (open) ── cut ──> Cut ── sealed ──> Sealed ── erased ──> Erased (its attack data; the chapter stays)
//!                                       │  ^
//!                                       └──┘ witnessed, once by each host; rolled up, once
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::event::{
    Actor, AttackCount, AttackRolledUp, ChapterCut, ChapterEvent, ChapterSealed, Event,
    RetentionCut, SealWitnessed, StateSaved,
};
use log_format::ids::{ChapterNumber, HostId, LogIndex};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::hosts::Hosts;
pub use super::states::States;
use crate::common::Rejection;

/// The maximum number of chapters in the model. That is about ten megabytes, or three months at one
/// chapter every two minutes. A dropped chapter accepts no more witnesses, and its attack data is
/// erased with that of a later chapter.
pub const MAX_CHAPTERS: usize = 65_536;
/// The maximum number of attack counts in a chapter's roll-up, which has one per day, host and kind
/// of attack. It is far below the codec's limit.
pub const MAX_ROLLED_UP: usize = 1_024;
/// Minimum age of a chapter before its attack data is erased. Failed authentications count for a
/// minute, and which ones count depends on events of the minute before. After this time no state
/// depends on them.
pub const MIN_AGE_FOR_ERASURE: Duration = Duration::from_secs(180);
/// Bytes of an Ed25519 signature (RFC 8032).
const SIGNATURE_BYTES: usize = 64;
const NANOS_PER_DAY: u64 = 86_400_000_000_000;

/// The limits at which the leader cuts a chapter. It also cuts one every midnight (UTC).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChapterLimits {
    /// The maximum number of entries in a chapter.
    pub entries: u64,
    /// The maximum size of a chapter's entries.
    pub bytes: u64,
}

impl Default for ChapterLimits {
    /// Small enough to seal in the background within a second, large enough to compress well.
    fn default() -> Self {
        Self {
            entries: 16_384,
            bytes: 32 << 20,
        }
    }
}

/// What the leader knows about its log besides the model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LogStats {
    /// Bytes of the entries after the last cut.
    pub bytes: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chapter {
    /// The chapter's last entry.
    pub last: LogIndex,
    pub cut_at: Timestamp,
    /// The hash of the chapter's seal, once it is sealed.
    pub seal: Option<[u8; 32]>,
    /// The hosts that signed the seal.
    pub witnesses: BTreeSet<HostId>,
    /// Whether the counts of the chapter's attacks are in the log.
    pub is_rolled_up: bool,
}

/// The latest chapters.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Chapters {
    by_number: BTreeMap<ChapterNumber, Chapter>,
    last_cut: Option<(ChapterNumber, LogIndex)>,
    last_sealed: Option<ChapterNumber>,
    erased_upto: Option<(ChapterNumber, LogIndex)>,
    /// The time of the open chapter's first entry; `None` if it is empty.
    open_since: Option<Timestamp>,
    /// The hashes of the newest saved states.
    pub states: States,
}

impl Chapters {
    /// A chapter, unless it was dropped as too old.
    pub fn get(&self, chapter: ChapterNumber) -> Option<&Chapter> {
        self.by_number.get(&chapter)
    }

    /// The chapters, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (ChapterNumber, &Chapter)> {
        self.by_number
            .iter()
            .map(|(number, chapter)| (*number, chapter))
    }

    /// The newest chapter that was cut, and its last entry.
    pub fn last_cut(&self) -> Option<(ChapterNumber, LogIndex)> {
        self.last_cut
    }

    /// The newest chapter that is sealed.
    pub fn last_sealed(&self) -> Option<ChapterNumber> {
        self.last_sealed
    }

    /// The next chapter to seal, if it is cut.
    pub fn next_to_seal(&self) -> Option<(ChapterNumber, LogIndex)> {
        let next = next_chapter_number(self.last_sealed);
        self.get(next).map(|chapter| (next, chapter.last))
    }

    /// The newest chapter whose attack data is erased, and its last entry. Earlier chapters are
    /// erased too.
    pub fn erased_upto(&self) -> Option<(ChapterNumber, LogIndex)> {
        self.erased_upto
    }

    /// Counts an entry towards the open chapter, even an entry without events.
    pub(crate) fn count_entry(&mut self, at: Timestamp) {
        self.open_since.get_or_insert(at);
    }

    pub(crate) fn evolve(&mut self, event: &ChapterEvent, at: Timestamp) {
        match event {
            ChapterEvent::Cut(ChapterCut { chapter, last }) => self.cut(*chapter, *last, at),
            ChapterEvent::Sealed(ChapterSealed { chapter, seal }) => {
                self.last_sealed = self.last_sealed.max(Some(*chapter));
                self.update_chapter(*chapter, |state| state.seal = Some(*seal));
            }
            ChapterEvent::Witnessed(SealWitnessed {
                chapter,
                host,
                signature: _,
            }) => {
                self.update_chapter(*chapter, |state| {
                    state.witnesses.insert(*host);
                });
            }
            ChapterEvent::Erased(RetentionCut {
                chapter,
                last,
                by: _,
            }) => {
                self.erased_upto = self.erased_upto.max(Some((*chapter, *last)));
            }
            ChapterEvent::RolledUp(AttackRolledUp { chapter, counts: _ }) => {
                self.update_chapter(*chapter, |state| state.is_rolled_up = true);
            }
            ChapterEvent::StateSaved(saved) => self.states.record(saved),
        }
    }

    fn cut(&mut self, chapter: ChapterNumber, last: LogIndex, cut_at: Timestamp) {
        let seal = None;
        let witnesses = BTreeSet::new();
        let is_rolled_up = false;
        self.by_number.insert(
            chapter,
            Chapter {
                last,
                cut_at,
                seal,
                witnesses,
                is_rolled_up,
            },
        );
        while self.by_number.len() > MAX_CHAPTERS {
            self.by_number.pop_first();
        }
        self.last_cut = Some((chapter, last));
        self.open_since = Some(cut_at); // The cut itself stands in the next chapter.
    }

    fn update_chapter(&mut self, chapter: ChapterNumber, change: impl FnOnce(&mut Chapter)) {
        if let Some(chapter) = self.by_number.get_mut(&chapter) {
            change(chapter);
        }
    }

    fn require_sealed(&self, chapter: ChapterNumber) -> Result<(&Chapter, [u8; 32]), Rejection> {
        let state = self
            .get(chapter)
            .ok_or(Rejection::UnknownChapter { chapter })?;
        state
            .seal
            .map(|seal| (state, seal))
            .ok_or(Rejection::ChapterNotSealed { chapter })
    }
}

/// Whether the leader should cut a chapter after the entry `last`: at midnight (UTC), or when the
/// open one reaches its limits.
pub(crate) fn is_cut_due(
    chapters: &Chapters,
    last: LogIndex,
    now: Timestamp,
    limits: &ChapterLimits,
    stats: &LogStats,
) -> bool {
    let previous_last = chapters
        .last_cut
        .map_or(LogIndex::default(), |(_, last)| last);
    let entries = last.get().saturating_sub(previous_last.get());
    let is_of_yesterday = chapters
        .open_since
        .is_some_and(|since| day_of(since) < day_of(now));
    let is_full = limits.entries <= entries || limits.bytes <= stats.bytes;
    entries > 0 && (is_of_yesterday || is_full)
}

fn day_of(at: Timestamp) -> u64 {
    at.nanos() / NANOS_PER_DAY
}

fn next_chapter_number(chapter: Option<ChapterNumber>) -> ChapterNumber {
    ChapterNumber::new(chapter.map_or(0, ChapterNumber::get).saturating_add(1))
}

/// Decides on a cut: it must follow the previous one, and its last entry must exist.
pub(crate) fn cut(
    chapters: &Chapters,
    applied: LogIndex,
    last: LogIndex,
) -> Result<Vec<Event>, Rejection> {
    let previous_cut = chapters.last_cut;
    let least = previous_cut.map_or(1, |(_, last)| last.get().saturating_add(1));
    let most = applied.get();
    if !(least..=most).contains(&last.get()) {
        return Err(Rejection::OutOfRange {
            field: "last",
            value: last.get(),
            least,
            most,
        });
    }
    let chapter = next_chapter_number(previous_cut.map(|(chapter, _)| chapter));
    Ok(vec![ChapterCut { chapter, last }.into()])
}

/// Decides on a seal: one for each chapter, in order, since each seal depends on the previous one.
pub(crate) fn seal(chapters: &Chapters, sealed: ChapterSealed) -> Result<Vec<Event>, Rejection> {
    let chapter = sealed.chapter;
    let state = chapters
        .get(chapter)
        .ok_or(Rejection::UnknownChapter { chapter })?;
    match state.seal {
        Some(seal) if seal == sealed.seal => Ok(Vec::new()),
        Some(_) => Err(Rejection::SealDiffers { chapter }),
        None if chapter == next_chapter_number(chapters.last_sealed) => Ok(vec![sealed.into()]),
        None => Err(Rejection::ChapterNotSealed {
            chapter: next_chapter_number(chapters.last_sealed),
        }),
    }
}

/// Decides on a host's signature of a seal: the chapter must be sealed and the host's key known. A
/// second signature changes nothing. The caller checks the signature itself.
pub(crate) fn witness(
    chapters: &Chapters,
    hosts: &Hosts,
    witnessed: SealWitnessed,
) -> Result<Vec<Event>, Rejection> {
    let SealWitnessed {
        chapter,
        host,
        signature,
    } = &witnessed;
    let host = *host;
    let bytes = signature.len();
    if hosts.key(host).is_none() {
        return Err(Rejection::NoKey { host });
    }
    if bytes != SIGNATURE_BYTES {
        return Err(Rejection::WrongLength {
            field: "signature",
            bytes,
            expected: SIGNATURE_BYTES,
        });
    }
    let (state, _) = chapters.require_sealed(*chapter)?;
    if state.witnesses.contains(&host) {
        return Ok(Vec::new());
    }
    Ok(vec![witnessed.into()])
}

/// Decides on the hash of a host's saved state: the chapter must be sealed.
pub(crate) fn announce_state(
    chapters: &Chapters,
    saved: StateSaved,
) -> Result<Vec<Event>, Rejection> {
    chapters.require_sealed(saved.chapter)?;
    Ok(Vec::from_iter(
        chapters.states.is_unrecorded(&saved).then(|| saved.into()),
    ))
}

/// Decides on erasing all attack data up to a chapter, which must be sealed, not erased yet and old
/// enough.
pub(crate) fn erase(
    chapters: &Chapters,
    chapter: ChapterNumber,
    by: Actor,
    at: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    if let Some((upto, _)) = chapters.erased_upto
        && chapter <= upto
    {
        return Err(Rejection::AlreadyErased { chapter, upto });
    }
    let (&Chapter { last, cut_at, .. }, _) = chapters.require_sealed(chapter)?;
    let free_from = cut_at.after(MIN_AGE_FOR_ERASURE);
    if at < free_from {
        return Err(Rejection::ChapterTooYoung { chapter, free_from });
    }
    Ok(vec![RetentionCut { chapter, last, by }.into()])
}

/// Decides on a roll-up: the attack counts that remain after a chapter's attacks are erased. It is
/// recorded once, before the erasure.
pub(crate) fn roll_up(
    chapters: &Chapters,
    chapter: ChapterNumber,
    counts: Vec<AttackCount>,
) -> Result<Vec<Event>, Rejection> {
    let field = "counts";
    let count = counts.len();
    if count > MAX_ROLLED_UP {
        return Err(Rejection::TooMany {
            field,
            count,
            limit: MAX_ROLLED_UP,
        });
    }
    if let Some((upto, _)) = chapters.erased_upto
        && chapter <= upto
    {
        return Err(Rejection::AlreadyErased { chapter, upto });
    }
    let (state, _) = chapters.require_sealed(chapter)?;
    if state.is_rolled_up {
        return Ok(Vec::new());
    }
    Ok(vec![AttackRolledUp { chapter, counts }.into()])
}
