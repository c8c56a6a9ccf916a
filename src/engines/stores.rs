//! Stores keep the bytes of servers. They know nothing of engines, epochs or the log. Each kind
//! implements [`VolumeStore`] for one pool.
//!
//! A pool holds for each server at most one volume and any number of snapshots. A volume is a
//! folder. It begins as a *draft* and counts only once it is finished. No volume depends on a
//! snapshot, and no snapshot on another one: each can be removed at any time. A *stream* carries a
//! snapshot to another pool, in full or as the changes since a *base*.
//!
//! Every call blocks, can be repeated, and may run beside any other. The caller makes sure that
//! only one call at a time changes the volume of one server. The tests are in `tests/stores`.

mod btrfs;
mod contents;
mod copy;
mod disks;
mod inbox;
mod locks;
pub(crate) mod manifests;
mod pools;
mod qcow2;
mod rbd;
mod reserve;
pub mod shares;
mod tree;
mod zfs;

use std::collections::BTreeSet;
use std::io::{BufRead, Write};
use std::path::{Path, PathBuf};

use log_format::event::{Problem, StoreKind};
use log_format::ids::{RecoveryPointId, ServerId};
use log_format::time::Timestamp;

use self::shares::Quota;
pub use crate::context::CallContext;
use crate::problem::invalid;

pub(crate) use btrfs::{has_subvolumes, is_on_btrfs};
pub use contents::Content;
pub(crate) use copy::copy_snapshot;
pub use inbox::Inbox;
pub(crate) use pools::folder_flaw;
pub(crate) use pools::shared::split_image_pool;
pub use pools::{MaintenanceWork, Pools};
pub use qcow2::extents::Extent;
pub(crate) use qcow2::stream::copy_sparse as copy_with_holes;
pub(crate) use qcow2::{bitmap_name, data_bytes, extents, flatten, layers};
pub(crate) use rbd::disk::CephDisk;
pub use rbd::{EndGuest, SharedPool};
pub(crate) use tree::{REFUSED, bad_stream, no_snapshot};

/// Identifies a snapshot in a pool: its server and its recovery point.
pub(crate) type PointKey = (ServerId, RecoveryPointId);

/// The name of the disk image in a volume of the store `qcow2`. Other files beside it are plain,
/// and there are no folders.
pub const DISK: &str = "disk.qcow2";

/// The name of the disk in a snapshot of the store `qcow2`, where it is a raw file.
pub(crate) const RAW_DISK: &str = "disk.raw";

/// The name of an installer's ISO in a volume or an image of the store `qcow2`.
pub(crate) const ISO: &str = "installer.iso";

/// A pool with fewer free bytes than this counts as full.
pub(crate) const SPARE_BYTES: u64 = 16 << 20;

/// A callback that copies a machine's disk as it is at one instant.
pub type CopyDisk<'a> = &'a mut dyn FnMut(&DiskCopyRequest<'_>) -> Result<Copied, Problem>;

/// The arguments of a [`CopyDisk`] callback.
pub struct DiskCopyRequest<'a> {
    /// The sparse raw file to create, with the length of the disk.
    pub target: &'a Path,
    /// The guid of the new snapshot.
    pub guid: Guid,
    /// The guids of the server's snapshots in the pool, the newest first.
    pub earlier: &'a [Guid],
    /// Fails unless the pool has space for this many bytes; `None` stands for the whole disk.
    pub admit: &'a dyn Fn(Option<u64>) -> Result<(), Problem>,
}

/// What a [`CopyDisk`] has put into its file.
pub enum Copied {
    /// The whole disk. If the pool has an earlier snapshot, the text says why a full copy was
    /// needed.
    Whole(Option<String>),
    /// The ranges that were written since this snapshot. Those with `false` are zeros.
    Changes(Guid, Vec<Extent<bool>>),
}

/// Pauses the guest, calls its argument once, and resumes the guest.
pub type Pause<'a> = &'a dyn Fn(&mut dyn FnMut() -> Result<(), Problem>) -> Result<(), Problem>;

/// Reads the files in the folder of a snapshot. The files are untrusted, so it follows no link.
pub type ReadFolder<'a> = &'a dyn Fn(&Path) -> Result<(), Problem>;

/// The disk space that a volume uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct VolumeSize {
    /// The size to which the volume can grow.
    pub provisioned_bytes: u64,
    /// The bytes of data in the volume; `None` if they are not counted yet.
    pub referenced_bytes: Option<u64>,
    /// The bytes that the volume shares with no snapshot and no clone.
    pub exclusive_bytes: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capacity {
    pub total_bytes: u64,
    pub free_bytes: u64,
}

/// The identity of a snapshot's contents: equal on all copies, and different after any change.
pub type Guid = [u8; 16];

/// A finished snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Snapshot {
    /// The id under which the log knows the snapshot.
    pub point: RecoveryPointId,
    pub guid: Guid,
}

/// Describes a stream: the snapshot that it carries, and the base that it builds on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StreamHeader {
    pub server: ServerId,
    pub snapshot: Snapshot,
    /// The snapshot on which an incremental stream builds; `None` if the stream is a full one.
    pub base: Option<Snapshot>,
}

/// An incoming stream. It ends only where its sender ended it; a lost connection is an error.
pub trait Incoming: BufRead {
    /// Succeeds if the whole stream was read and may be committed.
    fn approve(&mut self) -> Result<(), Problem>;
}

/// The operations on one pool, which each kind of store implements.
pub trait VolumeStore: Send + Sync {
    fn kind(&self) -> StoreKind;

    /// The pool's top folder, in which it keeps its manifests.
    fn home(&self) -> PathBuf;

    /// The servers and images of which the pool may have a volume or a snapshot.
    fn servers(&self) -> Result<BTreeSet<ServerId>, Problem>;

    /// When a snapshot was taken in this pool, or arrived in it.
    fn made_at(&self, server: ServerId, point: RecoveryPointId) -> Result<Timestamp, Problem>;

    fn capacity(&self) -> Result<Capacity, Problem>;

    /// The disks, as `major:minor`, on which a cgroup can limit the I/O of the pool's containers.
    fn devices(&self) -> Result<Vec<String>, Problem> {
        Err(invalid(
            "only a pool of btrfs does its I/O in the name of a container",
        ))
    }

    /// The quotas of those of these servers that have a volume; none if the store has no quotas.
    fn quotas(&self, _servers: &[ServerId]) -> Result<Vec<Quota>, Problem> {
        Ok(Vec::new())
    }

    /// Limits a volume that [`Self::quotas`] has returned, to no less than it uses. No snapshot or
    /// copy of the volume keeps the limit.
    fn set_quota(&self, _server: ServerId, _bytes: u64) -> Result<(), Problem> {
        Err(invalid("this kind of pool has no quotas"))
    }

    /// The mounted folder of the server's finished volume, if there is one.
    fn volume(&self, server: ServerId) -> Result<Option<PathBuf>, Problem>;

    /// Begins a draft volume, replacing an earlier draft, and returns the folder to fill: an empty
    /// one, or a writable copy of a snapshot. Fails if a finished volume exists. A snapshot's
    /// contents may come from another host, so follow no link in the folder.
    fn draft(
        &self,
        server: ServerId,
        from: Option<(ServerId, RecoveryPointId)>,
        context: &CallContext,
    ) -> Result<PathBuf, Problem>;

    /// Syncs the draft to disk and makes it the volume. Returns the folder, which may have changed.
    fn finish(&self, server: ServerId) -> Result<PathBuf, Problem>;

    /// Begins a draft volume from the snapshot of an unpacked image, whose data the draft shares.
    /// Otherwise it works like [`Self::draft`].
    fn draft_from_image(
        &self,
        server: ServerId,
        image: PointKey,
        context: &CallContext,
    ) -> Result<PathBuf, Problem> {
        self.draft(server, Some(image), context)
    }

    /// Makes a draft from an image the volume. Unlike [`Self::finish`], it does not wait until the
    /// data of the pool's other volumes is on the disk.
    fn finish_from_image(&self, server: ServerId) -> Result<PathBuf, Problem> {
        self.finish(server)
    }

    /// Waits until the space of removed volumes and snapshots is free, or the call is cancelled.
    fn await_freed_space(&self, _context: &CallContext) {}

    /// Removes the volume and the draft. The snapshots stay.
    fn wipe(&self, server: ServerId) -> Result<(), Problem>;

    /// Takes a snapshot of the volume, unless the snapshot exists. `copy` copies the disk of a
    /// machine, and only the store `qcow2` uses it.
    fn snapshot(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        copy: Option<CopyDisk<'_>>,
        context: &CallContext,
    ) -> Result<(), Problem>;

    /// Takes a snapshot of a running container, and pauses it no longer than necessary.
    fn snapshot_paused(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        pause: Pause<'_>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        pause(&mut || self.snapshot(server, point, None, context))
    }

    /// Whether a volume still has the data of one of its snapshots; `false` if the store cannot
    /// tell. Writes since the first call of the same `round` may be missed.
    fn is_unchanged(
        &self,
        _server: ServerId,
        _point: RecoveryPointId,
        _round: Timestamp,
    ) -> Result<bool, Problem> {
        Ok(false)
    }

    /// Calls `read` with a snapshot's files, without copying them. Other calls for the same server
    /// may wait meanwhile, so `read` must be quick.
    fn read_snapshot(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        read: ReadFolder<'_>,
    ) -> Result<(), Problem>;

    /// Removes a snapshot and any partly received copy. The same snapshot is refused afterwards.
    fn drop_snapshot(&self, server: ServerId, point: RecoveryPointId) -> Result<(), Problem> {
        self.inbox().mark_dropped(server, point)?;
        self.remove_snapshot(server, point)
            .inspect(|()| manifests::remove(&self.home(), server, Some(point)))
    }

    /// The disk space that the volume uses. Counting may take long on a busy disk.
    fn size(&self, server: ServerId, context: &CallContext) -> Result<VolumeSize, Problem>;

    /// The snapshots of a server, in the order in which they were added to the pool.
    fn snapshots(&self, server: ServerId) -> Result<Vec<Snapshot>, Problem>;

    /// The snapshots that can be the base of an incremental stream of `point`, the best first.
    fn bases(&self, server: ServerId, point: RecoveryPointId) -> Result<Vec<Snapshot>, Problem> {
        let snapshots = self.snapshots(server)?;
        let older_count = snapshots
            .iter()
            .take_while(|other| other.point != point)
            .count();
        Ok(snapshots
            .iter()
            .take(older_count)
            .rev()
            .chain(snapshots.iter().skip(older_count + 1))
            .copied()
            .collect())
    }

    /// Estimates the size of a stream, in bytes.
    fn estimate(&self, header: &StreamHeader, context: &CallContext) -> Result<u64, Problem>;

    /// Roughly estimates the size of a stream, for checking the free space at a target. This may
    /// save the pass over all files that [`Self::estimate`] needs.
    fn rough_estimate(&self, header: &StreamHeader, context: &CallContext) -> Result<u64, Problem> {
        self.estimate(header, context)
    }

    /// Why a snapshot had to read all data of its volume, and not only the changes.
    fn full_read_reason(&self, _server: ServerId, _point: RecoveryPointId) -> Option<String> {
        None
    }

    /// Writes the stream of the snapshot that `header` names to `out`.
    fn send(
        &self,
        header: &StreamHeader,
        out: &mut dyn Write,
        context: &CallContext,
    ) -> Result<(), Problem>;

    /// Reads a stream, which may be hostile, and keeps its snapshot only if it is approved. The
    /// caller holds the snapshot's lock in the inbox.
    fn receive(
        &self,
        header: &StreamHeader,
        input: &mut dyn Incoming,
        context: &CallContext,
    ) -> Result<(), Problem>;

    /// Deletes a snapshot's data: the store-specific part of [`Self::drop_snapshot`].
    fn remove_snapshot(&self, server: ServerId, point: RecoveryPointId) -> Result<(), Problem>;

    /// Removes what killed transfers left, and snapshots whose removal had to wait.
    fn sweep(&self) -> Result<(), Problem>;

    /// The first item that keeps the pool from being removed. Drafts and partial copies do not
    /// count.
    fn first_content(&self) -> Result<Option<Content>, Problem>;

    /// Removes the drafts, partial copies and own folders of a pool that has no content and no
    /// other caller. The store must not be used afterwards.
    fn clear(&self) -> Result<(), Problem>;

    /// The pool's state of incoming snapshots.
    fn inbox(&self) -> &Inbox;
}
