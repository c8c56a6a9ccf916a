//! Erases the expiring events that earlier versions stored in the class `Control`, among others
//! that stay. Each run of them is replaced by the roots of its Merkle subtrees, so the seal still
//! verifies.

use std::path::Path;

use super::part::Part;
use super::sidecar::Sidecar;
use super::split::{EventPart, Split};
use super::stream::{FrameWriter, compute_file_sum, disk_error};
use super::{
    ChapterError, ChapterReader, directory_of, file_exists, has_only_seal, temporary_path,
};
use crate::codec;
use crate::disk::{Access, Disk, DiskFile};
use crate::event::Class;
use crate::ids::ChapterNumber;
use crate::merkle::Subtree;
use crate::seal::Seal;

const CONTROL: Part = Part::Class(Class::Control);

/// Prunes all chapters up to and including `upto`. Repeating it is harmless, and completes what a
/// crash has interrupted. A damaged chapter is skipped, and reported at the end.
pub fn prune<D: Disk>(disk: &D, data: &Path, upto: ChapterNumber) -> Result<(), ChapterError> {
    let mut damage = None;
    for seal in super::read_seals(disk, data)?
        .iter()
        .take_while(|seal| seal.chapter <= upto)
    {
        match prune_one(disk, data, seal) {
            Err(error) if error.is_damage() => drop(damage.get_or_insert(error)),
            pruned => pruned?,
        }
    }
    damage.map_or(Ok(()), Err)
}

fn prune_one<D: Disk>(disk: &D, data: &Path, seal: &Seal) -> Result<(), ChapterError> {
    if has_only_seal(disk, data, seal.chapter)? {
        return Ok(());
    }
    let directory = directory_of(data, seal.chapter);
    let mut sidecar = Sidecar::read(disk, &directory, seal.chapter)?;
    let new = temporary_path(&directory, CONTROL.file_name());
    if !sidecar.is_erased(CONTROL) {
        let mut reader = ChapterReader::open_without_attacks(disk, data, seal)?;
        let mut writer = Pruner {
            file: FrameWriter::create(disk, &directory, CONTROL)?,
            run: Vec::new(),
        };
        let failed = |error| disk_error(error, &directory);
        while let Some(split) = reader.next_split()? {
            writer.push(&split).map_err(failed)?;
        }
        writer.flush_erased_run().map_err(failed)?;
        let (summary, written) = writer.file.finish().map_err(failed)?;
        if seal
            .parts
            .get(CONTROL.index())
            .is_none_or(|sealed| sealed.root != summary.root)
        {
            let what = "what it holds is not what was sealed".to_owned();
            return Err(ChapterError::Damaged {
                chapter: seal.chapter,
                file: CONTROL.file_name(),
                what,
            });
        }
        disk.sync_dir(&directory)?;
        sidecar.erase(CONTROL);
        sidecar.set(CONTROL, written);
        sidecar.write(disk, &directory)?;
    }
    // A download may have the same name.
    if file_exists(disk, &new)?
        && compute_file_sum(&disk.open(&new, Access::Read)?)? == sidecar.sum(CONTROL)
    {
        disk.rename(&new, &directory.join(CONTROL.file_name()))?;
        disk.sync_dir(&directory)?;
    }
    Ok(())
}

struct Pruner<F: DiskFile> {
    file: FrameWriter<F>,
    /// The erased events after the last intact one: at most two subtrees of each height.
    run: Vec<Subtree>,
}

impl<F: DiskFile> Pruner<F> {
    fn push(&mut self, split: &Split) -> std::io::Result<()> {
        let events = Split::events(&split.record).unwrap_or_default();
        let control_events = events
            .iter()
            .zip(&split.payloads)
            .filter(|(event, _)| event.class == Class::Control);
        for (event, payload) in control_events {
            match payload {
                Some(payload) if expires(event, payload) => {
                    self.erase(Subtree {
                        height: 0,
                        root: event.leaf(payload),
                    });
                }
                Some(payload) => {
                    self.flush_erased_run()?;
                    self.file.push(payload, event.leaf(payload))?;
                }
                None => {
                    if let Some(subtree) = split.subtree_at(event.ordinal) {
                        self.erase(subtree);
                    }
                }
            }
        }
        Ok(())
    }

    /// Adds an erased subtree to the run, and joins it with its left siblings into larger subtrees.
    fn erase(&mut self, mut subtree: Subtree) {
        let end = self.file.leaves()
            + self
                .run
                .iter()
                .chain([&subtree])
                .map(|pending| pending.leaves())
                .sum::<u64>();
        while let Some(left) = self
            .run
            .pop_if(|left| left.height == subtree.height && end.is_multiple_of(2 * left.leaves()))
        {
            subtree = left.join(subtree);
        }
        self.run.push(subtree);
    }

    fn flush_erased_run(&mut self) -> std::io::Result<()> {
        self.run
            .drain(..)
            .try_for_each(|subtree| self.file.push_subtree(subtree))
    }
}

/// Whether an event is one that expires. Bytes 2 and 3 of its header are its schema number.
fn expires(event: &EventPart<'_>, payload: &[u8]) -> bool {
    let (Some(kind), [_, _, low, high, ..]) = (event.kind(), event.header) else {
        return false;
    };
    let decoded = || codec::decode(kind, u16::from_le_bytes([*low, *high]), payload);
    kind.is_routine() || (kind.may_expire() && decoded().is_ok_and(|event| event.expires()))
}
