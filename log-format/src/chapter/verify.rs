//! Compares a chapter with its seal, byte for byte and leaf for leaf.

use std::path::Path;

use super::part::{Part, class_index};
use super::reader::ChapterReader;
use super::split::Split;
use super::{ChapterError, directory_of, file_exists};
use crate::disk::Disk;
use crate::event::Class;
use crate::merkle::{self, Tree};
use crate::seal::Seal;

/// The counts of a chapter that has passed verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerifiedChapter {
    pub entries: u64,
    /// Events, erased ones included.
    pub events: u64,
    /// Events whose payloads are erased.
    pub erased: u64,
    /// Whether events of class `Control` are among the erased ones.
    pub is_pruned: bool,
}

/// Reads a chapter and recomputes every root of its seal, except those of erased classes.
pub fn verify<D: Disk>(
    disk: &D,
    data: &Path,
    seal: &Seal,
) -> Result<VerifiedChapter, ChapterError> {
    let mut reader = ChapterReader::open(disk, data, seal)?;
    let counts = verify_reader(&mut reader)?;
    let attack = Part::Class(Class::Attack);
    let path = directory_of(data, seal.chapter).join(attack.file_name());
    if reader.is_erased(Class::Attack) && file_exists(disk, &path)? {
        let what = "it is noted as erased and is still there; the next start removes it".to_owned();
        return Err(ChapterError::Damaged {
            chapter: seal.chapter,
            file: attack.file_name(),
            what,
        });
    }
    Ok(counts)
}

/// Verifies a chapter that is already open.
pub(super) fn verify_reader<D: Disk>(
    reader: &mut ChapterReader<D>,
) -> Result<VerifiedChapter, ChapterError> {
    let seal = reader.seal().clone();
    let mut trees: [Tree; 4] = Default::default();
    let [entries, classes @ ..] = &mut trees;
    let mut counts = VerifiedChapter {
        entries: 0,
        events: 0,
        erased: 0,
        is_pruned: false,
    };
    let mut last = None;
    while let Some(split) = reader.next_split()? {
        let Split {
            record,
            payloads,
            subtrees,
        } = &split;
        counts.is_pruned |= !subtrees.is_empty();
        entries.push(merkle::leaf_hash([record.as_slice()]));
        counts.entries += 1;
        let parts = Split::events(record).unwrap_or_default();
        for (event, payload) in parts.iter().zip(payloads) {
            counts.events += 1;
            match (payload, classes.get_mut(class_index(event.class))) {
                (Some(payload), Some(tree)) => tree.push(event.leaf(payload)),
                (None, Some(tree)) => {
                    if let Some(subtree) = split.subtree_at(event.ordinal) {
                        tree.push_subtree(subtree);
                    }
                    counts.erased += 1;
                }
                (_, None) => counts.erased += 1,
            }
        }
        last = Split::index(record);
    }
    for (part, (tree, sealed)) in Part::ALL.into_iter().zip(trees.iter().zip(&seal.parts)) {
        let is_erased = matches!(part, Part::Class(class) if reader.is_erased(class));
        if !is_erased && (tree.leaves(), tree.root()) != (sealed.leaves, sealed.root) {
            let what = "what it holds is not what was sealed".to_owned();
            return Err(ChapterError::Damaged {
                chapter: seal.chapter,
                file: part.file_name(),
                what,
            });
        }
    }
    if last != Some(seal.last.index) {
        let what = "it ends with another entry than the seal".to_owned();
        return Err(ChapterError::Damaged {
            chapter: seal.chapter,
            file: Part::Entries.file_name(),
            what,
        });
    }
    Ok(counts)
}
