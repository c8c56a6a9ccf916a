//! The store `qcow2`: a volume is a folder with a disk image, on any file system.
//!
//! A snapshot is a copy of that folder with the disk as a sparse raw file. So it depends on no
//! other file, two of them are compared block by block, and no image from another host is ever
//! parsed.

pub(super) mod stream;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use engine_protocol::bytes_in_words;
use log_format::event::{Problem, ProblemCode, StoreKind};
use log_format::ids::{PointId, VpsId};
use log_format::time::Timestamp;

use super::files::{self, failed};
use super::inbox::Key;
use super::program::{self, command};
use super::tree::{Tree, bad_stream, no_volume};
use super::{
    CallContext, Capacity, Content, CopyDisk, DISK, Guid, Inbox, Incoming, RAW_DISK, ReadFolder, Snapshot,
    StreamHeader, VolumeSize, VolumeStore,
};

/// The name of the folder in a snapshot that has the volume's files.
const FILES_DIR: &str = "files";
/// The name of the file with a snapshot's guid and its number among the server's snapshots.
const LABEL_FILE: &str = "label";
/// A stream is passed on in pieces of this size.
const PIECE_BYTES: usize = 256 << 10;

pub(super) struct Qcow2 {
    tree: Tree,
}

impl Qcow2 {
    pub(super) fn open(home: &Path, records: &Path) -> Result<Self, Problem> {
        Ok(Self { tree: Tree::open(home, records, files::remove)? })
    }

    fn files(&self, vps: VpsId, snapshot: Snapshot) -> Result<PathBuf, Problem> {
        Ok(self.tree.existing_point((vps, snapshot.point))?.join(FILES_DIR))
    }

    fn base(&self, header: &StreamHeader) -> Result<Option<PathBuf>, Problem> {
        header.base.map(|base| self.files(header.vps, base)).transpose()
    }

    fn numbered_snapshots(&self, vps: VpsId) -> Result<Vec<(u128, Snapshot)>, Problem> {
        let mut found = Vec::new();
        for point in self.tree.points(vps)? {
            let label = files::read_or_empty(&self.tree.point((vps, point)).join(LABEL_FILE))?;
            if let [guid, number] = *label.as_chunks().0 {
                found.push((u128::from_be_bytes(number), Snapshot { point, guid }));
            }
        }
        found.sort_by_key(|(number, _)| *number);
        Ok(found)
    }

    /// Refuses a snapshot that would fill the pool, since QEMU pauses a machine that cannot write.
    fn check_room(&self, disk: &Path, copies: u64, context: &CallContext) -> Result<(), Problem> {
        // The file's size says little, since a disk may be compressed or preallocated.
        let mut measure = command("qemu-img");
        measure.args(["measure", "--force-share", "-f", "qcow2", "-O", "qcow2"]).arg(disk);
        let said = program::run(&mut measure, context).unwrap_or_default();
        let data = said.lines().find_map(|line| line.strip_prefix("required size: ")?.parse().ok());
        let pool = self.capacity()?;
        let copied = data.unwrap_or_else(|| files::allocated(disk)).saturating_mul(copies);
        let (need, free) = (copied.saturating_add(pool.reserve_bytes()), pool.free_bytes);
        if need <= free {
            return Ok(());
        }
        let (free, need) = (bytes_in_words(free), bytes_in_words(need));
        let detail = format!(
            "the pool has {free} free, and a snapshot of this disk needs about {need} while it is taken; \
             make room in the pool"
        );
        Err(Problem::new(ProblemCode::NoSpace, detail))
    }

    fn commit(&self, folder: &Path, key: Key, guid: Guid) -> Result<(), Problem> {
        sync(&folder.join(FILES_DIR))?;
        let number = self.numbered_snapshots(key.0)?.last().map_or(0, |(number, _)| number + 1);
        files::replace(&folder.join(LABEL_FILE), [guid, number.to_be_bytes()].as_flattened())?;
        files::rename(folder, &self.tree.point(key))
    }
}

impl VolumeStore for Qcow2 {
    fn kind(&self) -> StoreKind {
        StoreKind::Qcow2
    }

    fn home(&self) -> PathBuf {
        self.tree.home.clone()
    }

    fn servers(&self) -> Result<BTreeSet<VpsId>, Problem> {
        self.tree.servers()
    }

    fn made_at(&self, vps: VpsId, point: PointId) -> Result<Timestamp, Problem> {
        files::modified_at(&self.tree.existing_point((vps, point))?.join(LABEL_FILE))
    }

    fn capacity(&self) -> Result<Capacity, Problem> {
        self.tree.capacity()
    }

    fn volume(&self, vps: VpsId) -> Result<Option<PathBuf>, Problem> {
        Ok(self.tree.volume(vps))
    }

    fn draft(
        &self,
        vps: VpsId,
        from: Option<(VpsId, PointId)>,
        context: &CallContext,
    ) -> Result<PathBuf, Problem> {
        let draft = self.tree.clear_draft(vps)?;
        let point = from.map(|key| self.tree.existing_point(key)).transpose()?;
        files::make_folder(&draft)?;
        if let Some(source) = point.map(|point| point.join(FILES_DIR)) {
            copy_small_files(&source, &draft, context)?;
            if source.join(RAW_DISK).exists() {
                convert(("raw", &source.join(RAW_DISK)), ("qcow2", &draft.join(DISK)), context)?;
            }
            // Check that the snapshot still exists: if it was dropped meanwhile, files may be
            // missing.
            from.map(|key| self.tree.existing_point(key)).transpose()?;
        }
        Ok(draft)
    }

    fn finish(&self, vps: VpsId) -> Result<PathBuf, Problem> {
        self.tree.finish(vps, sync)
    }

    fn wipe(&self, vps: VpsId) -> Result<(), Problem> {
        self.tree.wipe(vps)
    }

    fn snapshot(
        &self,
        vps: VpsId,
        point: PointId,
        running: Option<CopyDisk<'_>>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let _guard = self.inbox().reserve(vps, point, context)?;
        if self.tree.point((vps, point)).exists() {
            return Ok(());
        }
        let volume = self.tree.volume(vps).ok_or_else(|| no_volume(vps))?;
        self.tree.with_staging_path((vps, point), |folder| {
            let (target, copy) = (folder.join(FILES_DIR), folder.join(DISK));
            files::make_folder(&target)?;
            copy_small_files(&volume, &target, context)?;
            if volume.join(DISK).exists() {
                self.check_room(&volume.join(DISK), if running.is_some() { 2 } else { 1 }, context)?;
                let disk = match running {
                    Some(copy_disk) => copy_disk(&copy).map(|()| copy.clone())?,
                    None => volume.join(DISK),
                };
                convert(("qcow2", &disk), ("raw", &target.join(RAW_DISK)), context)?;
                files::remove(&copy)?;
            }
            self.commit(folder, (vps, point), files::random()?)
        })
    }

    fn read_snapshot(&self, vps: VpsId, point: PointId, read: ReadFolder<'_>) -> Result<(), Problem> {
        read(&self.tree.existing_point((vps, point))?.join(FILES_DIR))
    }

    fn size(&self, vps: VpsId, _: &CallContext) -> Result<VolumeSize, Problem> {
        let volume = self.tree.volume(vps).ok_or_else(|| no_volume(vps))?;
        let used = allocated(&volume)?;
        // Bytes 24 to 31 of a qcow2 header hold the disk's virtual size.
        let mut header = [[0; 8]; 4];
        let read =
            File::open(volume.join(DISK)).and_then(|mut disk| disk.read_exact(header.as_flattened_mut()));
        let provisioned_bytes = read.map_or(used, |()| u64::from_be_bytes(header[3]));
        Ok(VolumeSize { provisioned_bytes, referenced_bytes: Some(used), exclusive_bytes: Some(used) })
    }

    fn snapshots(&self, vps: VpsId) -> Result<Vec<Snapshot>, Problem> {
        Ok(self.numbered_snapshots(vps)?.into_iter().map(|(_, snapshot)| snapshot).collect())
    }

    fn estimate(&self, header: &StreamHeader, context: &CallContext) -> Result<u64, Problem> {
        if header.base.is_none() {
            return allocated(&self.files(header.vps, header.snapshot)?);
        }
        let mut scale = ByteCounter(0);
        self.send(header, &mut scale, context).map(|()| scale.0)
    }

    /// An incremental snapshot starts as a copy of its base, so it needs the base's size too.
    fn overhead(&self, header: &StreamHeader) -> Result<u64, Problem> {
        self.base(header)?.map_or(Ok(0), |base| allocated(&base))
    }

    fn send(&self, header: &StreamHeader, out: &mut dyn Write, context: &CallContext) -> Result<(), Problem> {
        let (folder, base) = (self.files(header.vps, header.snapshot)?, self.base(header)?);
        let mut out = BufWriter::with_capacity(PIECE_BYTES, out);
        stream::write(&folder, base.as_deref(), &mut out, context).map_err(failed("read the snapshot"))
    }

    fn receive(
        &self,
        header: &StreamHeader,
        input: &mut dyn Incoming,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let (key, base) = ((header.vps, header.snapshot.point), self.base(header)?);
        self.tree.with_staging_path(key, |folder| {
            let target = folder.join(FILES_DIR);
            files::make_folder(&target)?;
            stream::read(input, &target, base.as_deref(), context).map_err(failed("write the snapshot"))?;
            if target.join(DISK).exists() {
                return Err(bad_stream("it holds a disk image"));
            }
            input.approve()?;
            self.commit(folder, key, header.snapshot.guid)
        })
    }

    fn remove_snapshot(&self, vps: VpsId, point: PointId) -> Result<(), Problem> {
        self.tree.remove_point((vps, point))
    }

    fn sweep(&self) -> Result<(), Problem> {
        self.tree.sweep()
    }

    fn first_content(&self) -> Result<Option<Content>, Problem> {
        self.tree.first_content()
    }

    fn clear(&self) -> Result<(), Problem> {
        self.tree.clear()
    }

    fn inbox(&self) -> &Inbox {
        &self.tree.inbox
    }
}

/// Converts a disk; each side is a format and a path.
pub(crate) fn convert(from: (&str, &Path), to: (&str, &Path), context: &CallContext) -> Result<(), Problem> {
    let total = files::allocated(from.1);
    let mut convert = command("qemu-img");
    convert.args(["convert", "-f", from.0, "-O", to.0]).arg(from.1).arg(to.1);
    program::run_watched(&mut convert, context, || {
        context.report(files::allocated(to.1).min(total), Some(total))
    })
    .map(drop)
}

/// Copies the plain files beside the disk.
fn copy_small_files(from: &Path, to: &Path, context: &CallContext) -> Result<(), Problem> {
    for name in files::names(from)?.iter().filter(|name| ![DISK, RAW_DISK].contains(&name.as_str())) {
        let copy = || match fs::symlink_metadata(from.join(name))?.is_file() {
            true => stream::copy(&File::open(from.join(name))?, &File::create(to.join(name))?, context),
            false => Ok(()),
        };
        copy().map_err(failed(format_args!("copy {name}")))?;
    }
    Ok(())
}

fn sync(folder: &Path) -> Result<(), Problem> {
    let files = files::names(folder)?.into_iter().map(|name| folder.join(name)).filter(|path| path.is_file());
    let synced = files.chain([folder.to_owned()]).try_for_each(|path| File::open(path)?.sync_all());
    synced.map_err(failed(format_args!("write {} to the disk", folder.display())))
}

fn allocated(folder: &Path) -> Result<u64, Problem> {
    Ok(files::names(folder)?.iter().map(|name| files::allocated(&folder.join(name))).sum())
}

/// A writer that only counts bytes.
struct ByteCounter(u64);

impl Write for ByteCounter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
