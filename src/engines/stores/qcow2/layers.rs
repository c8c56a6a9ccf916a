//! The disk of a snapshot: one sparse raw file, or layers that it shares with other snapshots.
//!
//! ```text
//! disk.layers/0      a sparse raw file with what has changed since an earlier snapshot
//! disk.layers/1 …    hard links to the layers of that snapshot, or to its `disk.raw`
//! disk.layers/map    the disk's length, and then start, end and layer of each extent with data
//! ```
//! The numbers in the map have eight bytes, the lowest first. No layer is ever changed, and the
//! file system frees it with its last link. So each snapshot can be removed by itself.

use std::fs::{self, File};
use std::io::{self, Read, Seek};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use rustix::fs::SeekFrom;

use super::extents::{self, Extent};
use super::stream;
use crate::context::CallContext;
use crate::records;
use crate::stores::{Capacity, RAW_DISK};

pub(super) const FOLDER: &str = "disk.layers";
const MAP: &str = "map";
/// The maximum number of layers of a disk. The data of the smallest further ones is copied into the
/// newest.
const MAX_LAYERS: usize = 32;
/// The maximum number of bytes that are copied between two checks for a cancelled call.
const STEP_BYTES: u64 = 16 << 20;

/// A file of a snapshot. It stays readable if the snapshot is dropped.
pub(crate) struct Disk {
    pub(super) length: u64,
    /// The ranges that have data, each with the number of its layer.
    pub(super) extents: Vec<Extent<usize>>,
    layers: Vec<Layer>,
}

struct Layer {
    path: PathBuf,
    file: File,
    metadata: fs::Metadata,
}

impl Layer {
    fn open(path: PathBuf) -> io::Result<Self> {
        let file = records::open_regular_file(&path)?;
        Ok(Self {
            metadata: file.metadata()?,
            file,
            path,
        })
    }
}

/// Makes the folder for a disk of layers in `files`, and returns the path of its newest layer.
pub(super) fn create_layer_folder(files: &Path) -> io::Result<PathBuf> {
    fs::create_dir(files.join(FOLDER)).map(|()| files.join(FOLDER).join("0"))
}

pub(crate) fn is_layered(files: &Path) -> bool {
    files.join(FOLDER).is_dir()
}

impl Disk {
    /// The machine's disk in the folder of a snapshot.
    pub(crate) fn open(files: &Path) -> io::Result<Self> {
        if !is_layered(files) {
            return Self::of_file(files.join(RAW_DISK));
        }
        let folder = files.join(FOLDER);
        let damaged = || io::Error::other("the map of its layers is damaged");
        let map = fs::read(folder.join(MAP))?;
        let numbers = Vec::from_iter(map.as_chunks().0.iter().copied().map(u64::from_le_bytes));
        let (length, rest) = numbers.split_first().ok_or_else(damaged)?;
        let extent = |[start, end, layer]: &[u64; 3]| (*start..*end, *layer as usize);
        let extents = Vec::from_iter(rest.as_chunks().0.iter().map(extent));
        let edges = extents
            .iter()
            .flat_map(|(range, _)| [range.start, range.end])
            .chain([*length]);
        let last_layer = extents.iter().map(|(_, layer)| *layer).max().unwrap_or(0);
        // The map has 8 bytes for the length, and 24 for each extent.
        if map.len() != 8 + 24 * extents.len() || !edges.is_sorted() || last_layer >= MAX_LAYERS {
            return Err(damaged());
        }
        let layers = (0..=last_layer).map(|number| Layer::open(folder.join(number.to_string())));
        Ok(Self {
            length: *length,
            extents,
            layers: layers.collect::<Result<_, _>>()?,
        })
    }

    pub(super) fn of_file(path: PathBuf) -> io::Result<Self> {
        let layer = Layer::open(path)?;
        let mut extents = Vec::new();
        let mut offset = 0;
        while let Some(start) = stream::next_data(&layer.file, offset)? {
            offset = rustix::fs::seek(&layer.file, SeekFrom::Hole(start))?;
            extents.push((start..offset, 0));
        }
        Ok(Self {
            length: layer.metadata.len(),
            extents,
            layers: vec![layer],
        })
    }

    /// The inode of a layer. Two disks of a pool have equal data in the ranges where they use the
    /// same inode.
    fn inode(&self, layer: Option<usize>) -> Option<u64> {
        Some(self.layers.get(layer?)?.metadata.ino())
    }

    pub(super) fn shares_layer_with(&self, other: &Self) -> bool {
        self.layers.iter().any(|layer| {
            other
                .layers
                .iter()
                .any(|other_layer| other_layer.metadata.ino() == layer.metadata.ino())
        })
    }

    /// The ranges in which this disk may differ from `base`, or from an empty one.
    pub(super) fn differences(&self, base: Option<&Self>) -> Vec<Extent<()>> {
        let base_extents = base.map_or(&[][..], |base| &base.extents);
        let differs =
            |layer, base_layer| self.inode(layer) != base.and_then(|base| base.inode(base_layer));
        extents::combine(
            &self.extents,
            base_extents,
            self.length,
            |layer, base_layer| differs(layer, base_layer).then_some(()),
        )
    }

    /// Fills `block` from this offset on. Holes, and all beyond the end, are zeros.
    pub(super) fn read(&self, offset: u64, block: &mut [u8]) -> io::Result<()> {
        block.fill(0);
        let end = offset + block.len() as u64;
        for (range, layer) in extents::ending_after(&self.extents, offset)
            .iter()
            .take_while(|(other_range, _)| other_range.start < end)
        {
            let start = range.start.max(offset);
            let end = range.end.min(end);
            let part = block.get_mut((start - offset) as usize..(end - offset) as usize);
            self.file(*layer)?
                .read_exact_at(part.unwrap_or_default(), start)?;
        }
        Ok(())
    }

    fn file(&self, layer: usize) -> io::Result<&File> {
        Ok(&self.layers.get(layer).ok_or(io::ErrorKind::NotFound)?.file)
    }

    /// Copies the data of the chosen layers to the same offsets of another file.
    pub(super) fn copy_to(
        &self,
        mut target: &File,
        is_chosen: impl Fn(usize) -> bool,
        context: &CallContext,
    ) -> io::Result<()> {
        for (range, layer) in self.extents.iter().filter(|(_, layer)| is_chosen(*layer)) {
            let mut source = self.file(*layer)?;
            for start in range.clone().step_by(STEP_BYTES as usize) {
                source
                    .seek(io::SeekFrom::Start(start))
                    .and(target.seek(io::SeekFrom::Start(start)))?;
                let count = STEP_BYTES.min(range.end - start);
                if io::copy(&mut source.take(count), &mut target)? != count {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                context.check_cancelled().map_err(io::Error::other)?;
                context.report_progress(start, Some(self.length));
            }
        }
        target.set_len(self.length)
    }

    /// Completes the disk that [`create_layer_folder`] has started in `files`, as `self` plus the
    /// given changes. A change is true if the newest layer has its data, and false if it is zeros.
    pub(super) fn write_with_changes(
        mut self,
        files: &Path,
        changes: &[Extent<bool>],
        length: u64,
        context: &CallContext,
    ) -> io::Result<()> {
        let folder = files.join(FOLDER);
        let newest = File::options().write(true).open(folder.join("0"))?;
        let unchanged = |old, change: Option<bool>| if change.is_some() { None } else { old };
        self.extents = extents::combine(&self.extents, changes, length, unchanged);
        self.length = length;
        let kept_layers =
            self.layers_to_keep(Capacity::of(files).map_err(io::Error::other)?.spare_bytes());
        self.copy_to(&newest, |layer| !kept_layers.contains(&layer), context)?;
        for (number, layer) in (1..).zip(
            kept_layers
                .iter()
                .filter_map(|layer| self.layers.get(*layer)),
        ) {
            link_or_copy(&layer.path, &folder.join(format!("{number}")), context)?;
        }
        let number_of = |old| {
            kept_layers
                .iter()
                .position(|layer| *layer == old)
                .map_or(0, |index| index as u64 + 1)
        };
        let layer_of =
            |old: Option<usize>, change| old.map(number_of).or((change == Some(true)).then_some(0));
        let new_extents = extents::combine(&self.extents, changes, length, layer_of);
        if new_extents.len() > extents::MAX_EXTENTS {
            return Err(io::Error::other("the disk has too many extents"));
        }
        let numbers = new_extents
            .into_iter()
            .flat_map(|(range, layer)| [range.start, range.end, layer]);
        let map = Vec::from_iter(
            [length]
                .into_iter()
                .chain(numbers)
                .flat_map(u64::to_le_bytes),
        );
        newest.sync_all()?;
        records::write_bytes(&folder.join(MAP), &map).map_err(io::Error::other)
    }

    /// The layers that a later disk links to. A layer that is more than half outdated is left out,
    /// if the pool has space to copy its remaining data. So a snapshot takes at most twice the size
    /// of its data.
    fn layers_to_keep(&self, mut spare_bytes: u64) -> Vec<usize> {
        let used = |layer| {
            extents::total_bytes(self.extents.iter().filter(|(_, extent)| *extent == layer))
        };
        let sizes = self
            .layers
            .iter()
            .enumerate()
            .map(|(number, layer)| (used(number), number, &layer.metadata));
        let mut sizes = Vec::from_iter(sizes);
        sizes.sort_by_key(|(used, ..)| std::cmp::Reverse(*used));
        sizes.retain(|(used, _, metadata)| {
            let is_left_out =
                *used == 0 || (2 * used < metadata.blocks() * 512 && 2 * used < spare_bytes);
            spare_bytes -= if is_left_out { *used } else { 0 };
            !is_left_out
        });
        sizes
            .into_iter()
            .take(MAX_LAYERS - 1)
            .map(|(_, number, _)| number)
            .collect()
    }
}

/// Hard-links a file that never changes, or copies it on a file system without hard links.
pub(super) fn link_or_copy(from: &Path, to: &Path, context: &CallContext) -> io::Result<()> {
    fs::hard_link(from, to).or_else(|_| {
        let copy = File::create_new(to)?;
        stream::copy_sparse(&File::open(from)?, &copy, context).and_then(|()| copy.sync_all())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pools hold these bytes, so every later version has to read them.
    #[test]
    fn a_stored_disk_of_two_layers_is_read_and_a_damaged_map_is_refused() {
        let files = std::env::temp_dir().join(format!("layers-{}", std::process::id()));
        let folder = files.join("disk.layers");
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("0"), "..NEW").unwrap();
        fs::write(folder.join("1"), "old-data").unwrap();
        let open = |map: &[u64]| {
            fs::write(
                folder.join("map"),
                Vec::from_iter(map.iter().flat_map(|number| number.to_le_bytes())),
            )?;
            Disk::open(&files)
        };
        let mut block = [1; 10];
        open(&[9, 0, 2, 1, 2, 5, 0, 6, 8, 1])
            .unwrap()
            .read(0, &mut block)
            .unwrap();
        assert_eq!(&block, b"olNEW\0ta\0\0");
        for damaged in [
            &[][..],
            &[9, 0, 2],
            &[9, 2, 0, 0],
            &[9, 0, 10, 0],
            &[9, 0, 2, 2],
            &[9, 0, 2, u64::MAX],
        ] {
            assert!(open(damaged).is_err(), "{damaged:?}");
        }
        fs::remove_dir_all(files).unwrap();
    }
}
