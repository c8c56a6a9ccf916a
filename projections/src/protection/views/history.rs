//! Counts that remain of erased attacks, by day, host and kind, without addresses.

use std::collections::BTreeMap;

use log_format::event::{
    AttackCount, AttackKind, AttackRolledUp, ChapterCut, ChapterEvent, RetentionCut,
};
use log_format::ids::{ChapterNumber, HostId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::cluster::chapters::MAX_CHAPTERS;
use crate::common::Erasure;

/// The maximum number of counts: a hundred hosts and six kinds for a year. The oldest days are
/// dropped first.
pub const MAX_ATTACK_COUNTS: usize = 262_144;

/// Folds the counts of chapters that were rolled up.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct AttackHistory {
    counts: BTreeMap<(Timestamp, HostId, AttackKind), u64>,
    /// The time of the cut of each chapter whose attack data is not erased yet.
    cuts: BTreeMap<ChapterNumber, Timestamp>,
    /// The last erasure.
    erased: Option<Erasure>,
}

impl AttackHistory {
    /// The counts, in order of day, host and kind.
    pub fn counts(&self) -> impl DoubleEndedIterator<Item = AttackCount> {
        let counts = self.counts.iter();
        counts.map(|((day, host, attack), count)| AttackCount {
            day: *day,
            host: *host,
            attack: *attack,
            count: *count,
        })
    }

    /// How far attack data is erased.
    pub const fn erased(&self) -> Option<Erasure> {
        self.erased
    }

    /// Folds an event; returns what it erases, if it erases attack data.
    pub(crate) fn evolve(&mut self, event: &ChapterEvent, at: Timestamp) -> Option<Erasure> {
        match event {
            ChapterEvent::Cut(ChapterCut { chapter, last: _ }) => {
                self.cuts.insert(*chapter, at);
                while self.cuts.len() > MAX_CHAPTERS {
                    self.cuts.pop_first();
                }
                None
            }
            ChapterEvent::RolledUp(AttackRolledUp { chapter: _, counts }) => {
                counts.iter().for_each(|count| self.add(count));
                None
            }
            ChapterEvent::Erased(RetentionCut {
                chapter,
                last,
                by: _,
            }) => {
                let until = self.cuts.get(chapter).copied().unwrap_or_default();
                self.cuts.retain(|number, _| chapter < number);
                self.erased = Some(Erasure { last: *last, until });
                self.erased
            }
            ChapterEvent::Sealed(_) | ChapterEvent::Witnessed(_) | ChapterEvent::StateSaved(_) => {
                None
            }
        }
    }

    fn add(
        &mut self,
        AttackCount {
            day,
            host,
            attack,
            count,
        }: &AttackCount,
    ) {
        let total = self.counts.entry((*day, *host, *attack)).or_default();
        *total = total.saturating_add(*count);
        while self.counts.len() > MAX_ATTACK_COUNTS {
            self.counts.pop_first();
        }
    }
}
