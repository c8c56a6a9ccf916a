//! The store `qcow2`: a volume is a folder with a disk image, on any file system.
//!
//! A snapshot is a copy of that folder with the disk as a sparse raw file, or as [`layers`] of such
//! files. So no image from another host is ever parsed.

pub(crate) mod extents;
pub(crate) mod layers;
mod nbd;
pub(super) mod stream;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use engine_protocol::format_bytes;
use log_format::event::{Problem, ProblemCode, StoreKind};
use log_format::ids::{RecoveryPointId, ServerId};
use log_format::time::Timestamp;

use self::layers::Disk;
use super::PointKey;
use super::tree::{Tree, bad_stream, no_volume};
use super::{
    Capacity, CephDisk, Content, Copied, CopyDisk, DISK, DiskCopyRequest, Guid, ISO, Inbox,
    Incoming, RAW_DISK, ReadFolder, Snapshot, StreamHeader, VolumeSize, VolumeStore,
};
use crate::context::CallContext;
use crate::files::{self, failed};
use crate::program::{self, command};

/// The name of the folder in a snapshot that has the volume's files.
const FILES_DIR: &str = "files";
/// The name of the file with a snapshot's guid and its number among the server's snapshots.
const LABEL_FILE: &str = "label";
/// The name of the file that says why a snapshot had to read its whole disk.
const FULL_READ_REASON_FILE: &str = "remark";
/// A stream is passed on in chunks of this size.
const CHUNK_BYTES: usize = 256 << 10;

pub(super) struct Qcow2 {
    tree: Tree,
}

impl Qcow2 {
    pub(super) fn open(home: &Path, records: &Path) -> Result<Self, Problem> {
        Ok(Self {
            tree: Tree::open(home, records, files::remove)?,
        })
    }

    fn snapshot_files_dir(&self, server: ServerId, snapshot: Snapshot) -> Result<PathBuf, Problem> {
        Ok(self
            .tree
            .existing_point_path((server, snapshot.point))?
            .join(FILES_DIR))
    }

    fn base_files_dir(&self, header: &StreamHeader) -> Result<Option<PathBuf>, Problem> {
        header
            .base
            .map(|base| self.snapshot_files_dir(header.server, base))
            .transpose()
    }

    fn numbered_snapshots(&self, server: ServerId) -> Result<Vec<(u128, Snapshot)>, Problem> {
        let mut snapshots = Vec::new();
        for point in self.tree.points(server)? {
            let label =
                files::read_or_empty(&self.tree.point_path((server, point)).join(LABEL_FILE))?;
            if let [guid, number] = *label.as_chunks().0 {
                snapshots.push((u128::from_be_bytes(number), Snapshot { point, guid }));
            }
        }
        snapshots.sort_by_key(|(number, _)| *number);
        Ok(snapshots)
    }

    /// Refuses a snapshot that would fill the pool, since QEMU pauses a machine that cannot write.
    /// `bytes` are those of the changes; `None` means the whole disk.
    fn check_space(
        &self,
        disk: &Path,
        bytes: Option<u64>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let copied = bytes.unwrap_or_else(|| data_bytes(disk, context));
        let pool = self.capacity()?;
        let needed = copied.saturating_add(pool.reserve_bytes());
        let free = pool.free_bytes;
        if needed <= free {
            return Ok(());
        }
        let free = format_bytes(free);
        let needed = format_bytes(needed);
        let detail = format!(
            "the pool has {free} free, and a snapshot of this disk needs about {needed}; \
             make room in the pool"
        );
        Err(Problem::new(ProblemCode::NoSpace, detail))
    }

    /// Lets the engine copy the volume's disk into the snapshot that is being made in `folder`.
    fn copy_disk(
        &self,
        server: ServerId,
        guid: Guid,
        disk: &Path,
        folder: &Path,
        copy: CopyDisk<'_>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let target = folder.join(RAW_DISK);
        let files = folder.join(FILES_DIR);
        let admit = |bytes| self.check_space(disk, bytes, context);
        let mut earlier = Vec::from_iter(self.snapshots(server)?.into_iter().rev());
        // The loop repeats only if one of the earlier snapshots was removed meanwhile.
        loop {
            let guids = Vec::from_iter(earlier.iter().map(|snapshot| snapshot.guid));
            let (base_guid, changes) = match copy(&DiskCopyRequest {
                target: &target,
                guid,
                earlier: &guids,
                admit: &admit,
            })? {
                Copied::Changes(base_guid, changes) => (base_guid, changes),
                Copied::Whole(reason) => {
                    reason.map_or(Ok(()), |text| {
                        files::replace(&folder.join(FULL_READ_REASON_FILE), text.as_bytes())
                    })?;
                    return files::rename(&target, &files.join(RAW_DISK));
                }
            };
            let base = earlier
                .iter()
                .find(|snapshot| snapshot.guid == base_guid)
                .map(|base| (server, base.point));
            let base = self.tree.point_path(base.ok_or_else(|| no_volume(server))?);
            let extend = || {
                let length = fs::metadata(&target)?.len();
                fs::rename(&target, layers::create_layer_folder(&files)?)?;
                Disk::open(&base.join(FILES_DIR))?
                    .write_with_changes(&files, &changes, length, context)
            };
            match extend() {
                Err(_) if !base.exists() => earlier.retain(|snapshot| snapshot.guid != base_guid),
                result => return result.map_err(failed("write the snapshot")),
            }
            files::remove(&files.join(layers::FOLDER))?;
        }
    }

    fn commit(&self, folder: &Path, key: PointKey, guid: Guid) -> Result<(), Problem> {
        sync_folder(&folder.join(FILES_DIR))?;
        let number = self
            .numbered_snapshots(key.0)?
            .last()
            .map_or(0, |(number, _)| number + 1);
        files::replace(
            &folder.join(LABEL_FILE),
            [guid, number.to_be_bytes()].as_flattened(),
        )?;
        files::rename(folder, &self.tree.point_path(key))
    }
}

impl VolumeStore for Qcow2 {
    fn kind(&self) -> StoreKind {
        StoreKind::Qcow2
    }

    fn home(&self) -> PathBuf {
        self.tree.home.clone()
    }

    fn servers(&self) -> Result<BTreeSet<ServerId>, Problem> {
        self.tree.servers()
    }

    fn made_at(&self, server: ServerId, point: RecoveryPointId) -> Result<Timestamp, Problem> {
        files::modified_at(
            &self
                .tree
                .existing_point_path((server, point))?
                .join(LABEL_FILE),
        )
    }

    fn capacity(&self) -> Result<Capacity, Problem> {
        self.tree.capacity()
    }

    fn volume(&self, server: ServerId) -> Result<Option<PathBuf>, Problem> {
        Ok(self.tree.volume(server))
    }

    fn draft(
        &self,
        server: ServerId,
        from: Option<(ServerId, RecoveryPointId)>,
        context: &CallContext,
    ) -> Result<PathBuf, Problem> {
        let draft = self.tree.clear_draft(server)?;
        let point = from
            .map(|key| self.tree.existing_point_path(key))
            .transpose()?;
        files::make_folder(&draft)?;
        if let Some(source) = point.map(|point| point.join(FILES_DIR)) {
            copy_small_files(&source, &draft, context)?;
            if layers::is_layered(&source) {
                nbd::write_qcow2(
                    &Disk::open(&source).map_err(failed("read the snapshot"))?,
                    &draft,
                    context,
                )?;
            } else if source.join(RAW_DISK).exists() {
                convert(
                    "raw",
                    &source.join(RAW_DISK),
                    "qcow2",
                    &draft.join(DISK),
                    context,
                )?;
            }
            let snapshots = self.snapshots(server)?;
            let origin = snapshots
                .iter()
                .find(|snapshot| Some((server, snapshot.point)) == from);
            if let Some(snapshot) = origin
                && draft.join(DISK).exists()
            {
                let mut add = command("qemu-img");
                add.args(["bitmap", "--add", "-f", "qcow2"])
                    .arg(draft.join(DISK));
                program::run(add.arg(bitmap_name(snapshot.guid)), context)?;
            }
            // Check that the snapshot still exists: if it was dropped meanwhile, files may be
            // missing.
            from.map(|key| self.tree.existing_point_path(key))
                .transpose()?;
        }
        Ok(draft)
    }

    fn finish(&self, server: ServerId) -> Result<PathBuf, Problem> {
        self.tree.finish(server, |draft| {
            if let Some(disk) = CephDisk::of(draft)? {
                disk.import(
                    &draft.join(DISK),
                    virtual_bytes(draft).map_err(failed("read the disk"))?,
                )?;
            }
            sync_folder(draft)
        })
    }

    fn wipe(&self, server: ServerId) -> Result<(), Problem> {
        self.tree.wipe(server)?;
        CephDisk::of(&self.tree.draft_path(server))?.map_or(Ok(()), |disk| disk.remove())
    }

    fn snapshot(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        copy: Option<CopyDisk<'_>>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let _guard = self.inbox().lock_for_snapshot(server, point, context)?;
        if self.tree.point_path((server, point)).exists() {
            return Ok(());
        }
        let volume = self.tree.volume(server).ok_or_else(|| no_volume(server))?;
        self.tree.with_staging_path((server, point), |folder| {
            let target = folder.join(FILES_DIR);
            let disk = volume.join(DISK);
            let guid = files::random_bytes()?;
            files::make_folder(&target)?;
            // An ISO never changes, so it is shared and not copied.
            if fs::symlink_metadata(volume.join(ISO)).is_ok_and(|metadata| metadata.is_file()) {
                layers::link_or_copy(&volume.join(ISO), &target.join(ISO), context)
                    .map_err(failed("keep the ISO"))?;
            }
            copy_small_files(&volume, &target, context)?;
            match copy {
                _ if !disk.exists() => {}
                Some(copy) => self.copy_disk(server, guid, &disk, folder, copy, context)?,
                None => {
                    self.check_space(&disk, None, context)?;
                    convert("qcow2", &disk, "raw", &target.join(RAW_DISK), context)?;
                }
            }
            self.commit(folder, (server, point), guid)
        })
    }

    fn full_read_reason(&self, server: ServerId, point: RecoveryPointId) -> Option<String> {
        fs::read_to_string(
            self.tree
                .point_path((server, point))
                .join(FULL_READ_REASON_FILE),
        )
        .ok()
    }

    fn read_snapshot(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        read: ReadFolder<'_>,
    ) -> Result<(), Problem> {
        read(
            &self
                .tree
                .existing_point_path((server, point))?
                .join(FILES_DIR),
        )
    }

    fn size(&self, server: ServerId, _: &CallContext) -> Result<VolumeSize, Problem> {
        let volume = self.tree.volume(server).ok_or_else(|| no_volume(server))?;
        let used = allocated_bytes_in(&volume)?;
        let provisioned_bytes = virtual_bytes(&volume).unwrap_or(used);
        // Ceph would have to visit each object of the disk to count it.
        let used = CephDisk::of(&volume)?.is_none().then_some(used);
        Ok(VolumeSize {
            provisioned_bytes,
            referenced_bytes: used,
            exclusive_bytes: used,
        })
    }

    fn snapshots(&self, server: ServerId) -> Result<Vec<Snapshot>, Problem> {
        Ok(self
            .numbered_snapshots(server)?
            .into_iter()
            .map(|(_, snapshot)| snapshot)
            .collect())
    }

    fn estimate(&self, header: &StreamHeader, context: &CallContext) -> Result<u64, Problem> {
        let folder = self.snapshot_files_dir(header.server, header.snapshot)?;
        let base = self.base_files_dir(header)?;
        stream::estimate(&folder, base.as_deref(), context).map_err(failed("read the snapshot"))
    }

    fn send(
        &self,
        header: &StreamHeader,
        out: &mut dyn Write,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let folder = self.snapshot_files_dir(header.server, header.snapshot)?;
        let base = self.base_files_dir(header)?;
        let mut out = BufWriter::with_capacity(CHUNK_BYTES, out);
        stream::write(&folder, base.as_deref(), &mut out, context)
            .map_err(failed("read the snapshot"))
    }

    fn receive(
        &self,
        header: &StreamHeader,
        input: &mut dyn Incoming,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let key = (header.server, header.snapshot.point);
        let base = self.base_files_dir(header)?;
        self.tree.with_staging_path(key, |folder| {
            let target = folder.join(FILES_DIR);
            files::make_folder(&target)?;
            stream::read(input, &target, base.as_deref(), context)
                .map_err(failed("write the snapshot"))?;
            if target.join(DISK).exists() {
                return Err(bad_stream("it holds a disk image"));
            }
            input.approve()?;
            self.commit(folder, key, header.snapshot.guid)
        })
    }

    fn remove_snapshot(&self, server: ServerId, point: RecoveryPointId) -> Result<(), Problem> {
        self.tree.remove_point((server, point))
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

/// The name of the dirty bitmap that records what a disk has written since this snapshot.
pub(crate) fn bitmap_name(guid: Guid) -> String {
    format!("since-{}", data_encoding::HEXLOWER.encode(&guid))
}

/// The space that a copy of a qcow2 disk takes. The file's size says little, since a disk may be
/// compressed or preallocated.
pub(crate) fn data_bytes(disk: &Path, context: &CallContext) -> u64 {
    let mut measure = command("qemu-img");
    measure
        .args(["measure", "--force-share", "-f", "qcow2", "-O", "qcow2"])
        .arg(disk);
    let output = program::run(&mut measure, context).unwrap_or_default();
    let required_bytes = output
        .lines()
        .find_map(|line| line.strip_prefix("required size: ")?.parse().ok());
    required_bytes.unwrap_or_else(|| files::allocated_bytes(disk))
}

/// Copies the folder of a snapshot into an empty one, with the disk as one raw file.
pub(crate) fn flatten(from: &Path, to: &Path, context: &CallContext) -> Result<(), Problem> {
    let disk = Disk::open(from).map_err(failed("read the snapshot"))?;
    Capacity::of(to)?.check_fits("a copy of the disk", extents::total_bytes(&disk.extents))?;
    copy_small_files(from, to, context)?;
    let copied =
        File::create_new(to.join(RAW_DISK)).and_then(|file| disk.copy_to(&file, |_| true, context));
    copied.map_err(failed("copy the disk"))
}

/// Converts a disk; each side is a format and a path.
pub(crate) fn convert(
    from_format: &str,
    from: &Path,
    to_format: &str,
    to: &Path,
    context: &CallContext,
) -> Result<(), Problem> {
    let total = files::allocated_bytes(from);
    let mut convert = command("qemu-img");
    convert
        .args(["convert", "-f", from_format, "-O", to_format])
        .arg(from)
        .arg(to);
    program::run_watched(&mut convert, context, || {
        context.report_progress(files::allocated_bytes(to).min(total), Some(total))
    })
    .map(drop)
}

/// Copies the plain files beside the disk that `to` lacks.
fn copy_small_files(from: &Path, to: &Path, context: &CallContext) -> Result<(), Problem> {
    let is_wanted =
        |name: &&String| ![DISK, RAW_DISK].contains(&name.as_str()) && !to.join(name).exists();
    for name in files::list_names(from)?.iter().filter(is_wanted) {
        let copy = || match fs::symlink_metadata(from.join(name))?.is_file() {
            true => stream::copy_sparse(
                &File::open(from.join(name))?,
                &File::create(to.join(name))?,
                context,
            ),
            false => Ok(()),
        };
        copy().map_err(failed(format_args!("copy {name}")))?;
    }
    Ok(())
}

/// The virtual size of a volume's disk, from the bytes 24 to 31 of its qcow2 header.
fn virtual_bytes(volume: &Path) -> std::io::Result<u64> {
    let mut header = [[0; 8]; 4];
    File::open(volume.join(DISK))?
        .read_exact(header.as_flattened_mut())
        .map(|()| u64::from_be_bytes(header[3]))
}

fn sync_folder(folder: &Path) -> Result<(), Problem> {
    let files = files::list_names(folder)?
        .into_iter()
        .map(|name| folder.join(name))
        .filter(|path| path.is_file());
    let synced = files
        .chain([folder.to_owned()])
        .try_for_each(|path| File::open(path)?.sync_all());
    synced.map_err(failed(format_args!(
        "write {} to the disk",
        folder.display()
    )))
}

fn allocated_bytes_in(folder: &Path) -> Result<u64, Problem> {
    Ok(files::list_names(folder)?
        .iter()
        .map(|name| files::allocated_bytes(&folder.join(name)))
        .sum())
}
