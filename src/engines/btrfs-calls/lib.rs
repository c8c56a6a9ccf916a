//! The btrfs ioctls that act on one subvolume. The program `btrfs` reads all subvolumes of a pool
//! to show one, and a copy needs about twenty such queries.
//!
//! An argument is an array of bytes, with its fields at the offsets of `linux/btrfs.h`. No argument
//! contains a pointer, and the offsets are the same on every 64-bit machine.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rustix::ioctl::{Opcode, Updater, ioctl, opcode};

const _: () = assert!(
    size_of::<usize>() == 8,
    "the offsets are those of a 64-bit kernel"
);

const IOCTL_MAGIC: u8 = 0x94;
/// The size of most ioctl arguments, in bytes.
const PAGE: usize = 4_096;
const SUBVOL_CREATE: Opcode = opcode::write::<[u8; PAGE]>(IOCTL_MAGIC, 14);
const SNAP_DESTROY: Opcode = opcode::write::<[u8; PAGE]>(IOCTL_MAGIC, 15);
const TREE_SEARCH: Opcode = opcode::read_write::<[u8; PAGE]>(IOCTL_MAGIC, 17);
const INO_LOOKUP: Opcode = opcode::read_write::<[u8; PAGE]>(IOCTL_MAGIC, 18);
const SNAP_CREATE_V2: Opcode = opcode::write::<[u8; PAGE]>(IOCTL_MAGIC, 23);
const QGROUP_LIMIT: Opcode = opcode::read::<[u8; 48]>(IOCTL_MAGIC, 43);
const QUOTA_RESCAN_STATUS: Opcode = opcode::read::<[u8; 64]>(IOCTL_MAGIC, 45);
const GET_SUBVOL_INFO: Opcode = opcode::read::<[u8; 504]>(IOCTL_MAGIC, 60);

/// The longest name of a file, in bytes.
const MAX_NAME: usize = 255;
/// The tree that lists all subvolumes, and the type of its items from a parent to a child.
const ROOT_TREE: u64 = 1;
const ROOT_REF: u32 = 156;

/// The argument of an ioctl.
#[repr(C, align(8))]
struct Argument<const BYTES: usize>([u8; BYTES]);

impl<const BYTES: usize> Argument<BYTES> {
    /// Builds a zeroed argument with these fields at their offsets.
    fn with_fields(fields: &[(usize, &[u8])]) -> Self {
        let mut bytes = [0; BYTES];
        for (offset, field) in fields {
            for (byte, value) in bytes.iter_mut().skip(*offset).zip(*field) {
                *byte = *value;
            }
        }
        Self(bytes)
    }

    #[expect(
        unsafe_code,
        reason = "no maintained library makes these calls without C or bindgen"
    )]
    fn call<const OPCODE: Opcode>(mut self, file: &File) -> io::Result<Self> {
        // SAFETY: each opcode above is built from the size of the array that its caller passes,
        // and the kernel reads and writes no more than that. It follows no pointer in these
        // arguments: the one in SNAP_CREATE_V2 counts only with a flag that is never set here.
        unsafe { ioctl(file, Updater::<OPCODE, Self>::new(&mut self)) }?;
        Ok(self)
    }

    fn bytes_at<const COUNT: usize>(&self, offset: usize) -> [u8; COUNT] {
        self.0
            .get(offset..)
            .and_then(<[u8]>::first_chunk)
            .copied()
            .unwrap_or([0; COUNT])
    }

    fn u64_at(&self, offset: usize) -> u64 {
        u64::from_ne_bytes(self.bytes_at(offset))
    }
}

/// What the kernel knows of a subvolume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subvolume {
    /// A later subvolume has a higher id.
    pub id: u64,
    pub uuid: [u8; 16],
    /// The UUID of the subvolume of which this one is a snapshot.
    pub parent_uuid: Option<[u8; 16]>,
    /// The UUID of the snapshot from whose stream this subvolume was received.
    pub received_uuid: Option<[u8; 16]>,
    /// The last transaction that changed a file. A write counts once it has left the page cache.
    pub last_change_transaction: u64,
    /// In seconds since 1970.
    pub made_at: u64,
    pub is_read_only: bool,
}

/// A subvolume that is nested in another one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Child {
    pub id: u64,
    /// The inode of the folder that holds this subvolume in its parent.
    pub folder: u64,
    /// The subvolume's name in that folder.
    pub name: PathBuf,
}

/// Describes the subvolume that contains `file`.
pub fn describe(file: &File) -> io::Result<Subvolume> {
    let info = Argument::<504>::with_fields(&[]).call::<GET_SUBVOL_INFO>(file)?;
    let uuid = |offset| Some(info.bytes_at(offset)).filter(|uuid| *uuid != [0; 16]);
    // The offsets are those of `struct btrfs_ioctl_get_subvol_info_args`.
    Ok(Subvolume {
        id: info.u64_at(0),
        is_read_only: info.u64_at(288) & 1 != 0,
        uuid: info.bytes_at(296),
        parent_uuid: uuid(312),
        received_uuid: uuid(328),
        last_change_transaction: info.u64_at(344),
        made_at: info.u64_at(392),
    })
}

/// Opens the parent folder of a path, and returns it with the file name.
fn open_parent(path: &Path) -> io::Result<(File, &[u8])> {
    let name = path
        .file_name()
        .map(OsStr::as_bytes)
        .filter(|name| name.len() <= MAX_NAME);
    let (folder, name) = path.parent().zip(name).ok_or(ErrorKind::InvalidFilename)?;
    Ok((File::open(folder)?, name))
}

/// Makes an empty subvolume.
pub fn create(path: &Path) -> io::Result<()> {
    let (folder, name) = open_parent(path)?;
    Argument::<PAGE>::with_fields(&[(8, name)])
        .call::<SUBVOL_CREATE>(&folder)
        .map(drop)
}

/// Takes a snapshot of an open subvolume. It is on the disk when this returns.
pub fn snapshot(source: &File, path: &Path, is_read_only: bool) -> io::Result<()> {
    let (folder, name) = open_parent(path)?;
    let source = i64::from(source.as_raw_fd());
    let flags = u64::from(is_read_only) << 1;
    let fields = [
        (0, &source.to_ne_bytes()[..]),
        (16, &flags.to_ne_bytes()),
        (56, name),
    ];
    Argument::<PAGE>::with_fields(&fields)
        .call::<SNAP_CREATE_V2>(&folder)
        .map(drop)
}

/// Deletes a subvolume without nested subvolumes. Anything else is refused, even a link to one.
pub fn delete(path: &Path) -> io::Result<()> {
    let (folder, name) = open_parent(path)?;
    Argument::<PAGE>::with_fields(&[(8, name)])
        .call::<SNAP_DESTROY>(&folder)
        .map(drop)
}

/// Lists up to `limit` subvolumes that are nested directly in `parent`. `pool` is any file of the
/// file system.
pub fn children(pool: &File, parent: u64, limit: usize) -> io::Result<Vec<Child>> {
    /// The sizes of the search key and of the header of each found item, in bytes.
    const KEY: usize = 104;
    const HEAD: usize = 32;
    let mut found = Vec::<Child>::new();
    while found.len() < limit {
        let first_id = found.last().map_or(0, |last| last.id.saturating_add(1));
        let bounds =
            [ROOT_TREE, parent, parent, first_id, u64::MAX, 0, u64::MAX].map(u64::to_ne_bytes);
        let types = [ROOT_REF, ROOT_REF, u32::MAX].map(u32::to_ne_bytes);
        let fields = [(0, bounds.as_flattened()), (56, types.as_flattened())];
        let answer = Argument::<PAGE>::with_fields(&fields).call::<TREE_SEARCH>(pool)?;
        let count = u32::from_ne_bytes(answer.bytes_at(64));
        let mut header_offset = KEY;
        if count == 0 {
            break;
        }
        for _ in 0..count {
            // An item has its on-disk layout: the folder's inode, an index, the length of the name.
            let item_offset = header_offset + HEAD;
            let length = u32::from_ne_bytes(answer.bytes_at(header_offset + 28)) as usize;
            let name = answer
                .0
                .get(item_offset + 18..item_offset + length)
                .ok_or(ErrorKind::InvalidData)?;
            let id = answer.u64_at(header_offset + 16);
            let folder = u64::from_le_bytes(answer.bytes_at(item_offset));
            found.push(Child {
                id,
                folder,
                name: OsStr::from_bytes(name).into(),
            });
            header_offset = item_offset + length;
        }
    }
    found.truncate(limit);
    Ok(found)
}

/// The path of a folder within its subvolume. It fails beyond 4,079 bytes.
pub fn path_of(pool: &File, subvolume: u64, folder: u64) -> io::Result<PathBuf> {
    let fields = [subvolume, folder].map(u64::to_ne_bytes);
    let answer =
        Argument::<PAGE>::with_fields(&[(0, fields.as_flattened())]).call::<INO_LOOKUP>(pool)?;
    let path = answer
        .0
        .get(16..)
        .and_then(|rest| rest.split(|byte| *byte == 0).next());
    Ok(OsStr::from_bytes(path.unwrap_or_default()).into())
}

/// Limits the bytes that a subvolume refers to; `None` lifts the limit.
pub fn set_size_limit(pool: &File, subvolume: u64, bytes: Option<u64>) -> io::Result<()> {
    /// The flag for the limit on referenced bytes.
    const MAX_REFERENCED: u64 = 1;
    let fields = [subvolume, MAX_REFERENCED, bytes.unwrap_or(u64::MAX)].map(u64::to_ne_bytes);
    Argument::<48>::with_fields(&[(0, fields.as_flattened())])
        .call::<QGROUP_LIMIT>(pool)
        .map(drop)
}

/// Whether a quota rescan is running.
pub fn is_rescanning(pool: &File) -> io::Result<bool> {
    Ok(Argument::<64>::with_fields(&[])
        .call::<QUOTA_RESCAN_STATUS>(pool)?
        .u64_at(0)
        != 0)
}
