//! Reads a folder of files: to pack it, to measure it, or to notice that it has changed.
//!
//! Each folder is opened relative to its parent and no link is followed, so the walk stays inside
//! even while another process changes the files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata};
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use log_format::event::Problem;
use rustix::fs::{Mode, OFlags, SeekFrom, seek};
use rustix::io::Errno;

use super::layer::MAX_DEPTH;
use super::tar::{Entry, Extent, Kind, MAX_EXTENTS, Writer, bad_data};
use super::{attributes, image_problem};
use crate::context::CallContext;
use crate::engine::{FIRST_ID, IDS};
use crate::problem::{invalid, quoted};
use crate::records;
use crate::volume::root::Access;

/// The maximum total size of the paths of hard-linked files, which are kept in memory.
const MAX_HARD_LINK_PATH_BYTES: usize = 128 << 20;
/// The maximum number of hard-linked files that [`measure`] tracks to count them only once.
const MAX_HARD_LINKED_FILES: usize = 1 << 20;
/// The file system type that `statfs` returns for FUSE.
const FUSE_MAGIC: u32 = 0x6573_5546;
/// A file on FUSE is searched for holes in blocks of this size.
const HOLE_BYTES: usize = 64 << 10;
/// Top-level folders that are treated as empty if a kernel file system is mounted on them.
const KERNEL_FOLDERS: [&str; 4] = ["dev", "proc", "run", "sys"];

/// A file, a folder or a link that a walk has reached.
struct WalkEntry<'a> {
    /// The path, relative to the top of the walk.
    path: &'a Path,
    /// A path through the open parent folder, valid only during the visit.
    access_path: &'a Path,
    metadata: &'a Metadata,
}

type Visit<'a> = &'a mut dyn FnMut(&WalkEntry<'_>) -> io::Result<()>;

/// Writes everything below `top` into an archive. If the owner of `top` is not an id of a
/// container, the folder is an unprivileged container's, and all ids are counted from that owner.
pub(super) fn pack(
    top: &OwnedFd,
    archive: &mut Writer<impl Write>,
    context: &CallContext,
) -> Result<(), Problem> {
    let owner = rustix::fs::fstat(top)
        .map_err(|error| image_problem("read the image", error.into()))?
        .st_uid;
    let first_id = if owner < IDS { 0 } else { owner };
    walk(
        top,
        Path::new(""),
        context,
        &mut packer(archive, Path::new(""), first_id),
    )
}

/// Writes a container's root folder and everything below it into an archive, under this name.
pub(super) fn pack_root(
    top: &OwnedFd,
    name: &Path,
    archive: &mut Writer<impl Write>,
    context: &CallContext,
) -> Result<(), Problem> {
    let path = Path::new("");
    let access_path = &records::path_of(top).join(".");
    let metadata = &fs::metadata(access_path).map_err(|error| read_problem(path, error))?;
    // The guest may have given its root folder to any of its users.
    let mut visit = packer(
        archive,
        name,
        if metadata.uid() < IDS { 0 } else { FIRST_ID },
    );
    visit(&WalkEntry {
        path,
        access_path,
        metadata,
    })
    .map_err(|error| read_problem(path, error))?;
    walk(top, path, context, &mut visit)
}

/// A visitor that adds each file to an archive, below `prefix`.
fn packer(
    archive: &mut Writer<impl Write>,
    prefix: &Path,
    first_id: u32,
) -> impl FnMut(&WalkEntry<'_>) -> io::Result<()> {
    let mut first_names = BTreeMap::<_, PathBuf>::new();
    let mut linked_bytes = 0;
    move |&WalkEntry {
              path,
              access_path,
              metadata,
          }| {
        let path = prefix.join(path);
        let file_type = metadata.file_type();
        let inode = (metadata.dev(), metadata.ino());
        let mut contents = None;
        let kind = if let Some(first_name) = first_names.get(&inode) {
            Kind::HardLink(first_name.clone())
        } else if file_type.is_dir() {
            Kind::Folder
        } else if file_type.is_symlink() {
            Kind::Symlink(fs::read_link(access_path)?)
        } else if file_type.is_fifo() {
            Kind::Fifo
        } else if file_type.is_char_device() && metadata.rdev() == 0 {
            Kind::Whiteout
        } else if file_type.is_file() {
            let file = contents.insert(records::open_regular_file(access_path)?);
            Kind::File {
                size: metadata.len(),
                extents: extents(file, metadata)?,
            }
        } else {
            return Ok(());
        };
        if contents.is_some() && metadata.nlink() > 1 {
            linked_bytes += path.as_os_str().len() + size_of::<(PathBuf, u128)>();
            if linked_bytes > MAX_HARD_LINK_PATH_BYTES {
                return Err(bad_data("the folder has too many hard links"));
            }
            first_names.insert(inode, path.clone());
        }
        let id_in_container = |id: u32| id.checked_sub(first_id).unwrap_or(id);
        let attributes = attributes::read(access_path, first_id)?;
        let entry = Entry {
            path,
            kind,
            access: Access {
                uid: id_in_container(metadata.uid()),
                gid: id_in_container(metadata.gid()),
                mode: metadata.mode(),
            },
            modified: modified_since_epoch(metadata),
            text_acls: attributes::acls_as_text(&attributes),
            attributes,
        };
        archive.add(&entry, contents.as_ref())
    }
}

/// A file's modification time since 1970; zero for an earlier time.
pub(super) fn modified_since_epoch(metadata: &Metadata) -> Duration {
    metadata
        .modified()
        .ok()
        .and_then(|time| time.duration_since(UNIX_EPOCH).ok())
        .unwrap_or_default()
}

/// The total size of the regular files below `top`. A hard-linked file counts once.
pub(super) fn measure(top: &OwnedFd, context: &CallContext) -> Result<u64, Problem> {
    let mut bytes = 0_u64;
    let mut counted = BTreeSet::new();
    walk(
        top,
        Path::new(""),
        context,
        &mut |&WalkEntry { metadata, .. }| {
            if metadata.is_file() && !counted.contains(&metadata.ino()) {
                bytes = bytes.saturating_add(metadata.len());
                if metadata.nlink() > 1 && counted.len() < MAX_HARD_LINKED_FILES {
                    counted.insert(metadata.ino());
                }
            }
            Ok(())
        },
    )?;
    Ok(bytes)
}

/// Calls `visit` with the path and the metadata of everything below `top`.
pub(super) fn visit_all(
    top: &OwnedFd,
    context: &CallContext,
    mut visit: impl FnMut(&Path, &Metadata) -> io::Result<()>,
) -> Result<(), Problem> {
    walk(top, Path::new(""), context, &mut |entry| {
        visit(entry.path, entry.metadata)
    })
}

/// Hashes the name and the metadata of everything below `top`.
pub(super) fn hash_tree(
    top: &OwnedFd,
    hasher: &mut blake3::Hasher,
    context: &CallContext,
) -> Result<(), Problem> {
    walk(
        top,
        Path::new(""),
        context,
        &mut |&WalkEntry { path, metadata, .. }| {
            hash_metadata(
                metadata,
                hasher.update(path.as_os_str().as_bytes()).update(b"\0"),
            );
            Ok(())
        },
    )
}

/// Hashes a file's identity and its inode's change time. The kernel sets that time at every change
/// of contents, owner, mode or attributes, and no user can set it back.
pub(super) fn hash_metadata(metadata: &Metadata, hasher: &mut blake3::Hasher) {
    let changed = [
        metadata.ctime(),
        metadata.ctime_nsec(),
        metadata.mtime(),
        metadata.mtime_nsec(),
    ];
    hasher.update(changed.map(i64::to_le_bytes).as_flattened());
    hasher.update(
        [metadata.dev(), metadata.ino(), metadata.len()]
            .map(u64::to_le_bytes)
            .as_flattened(),
    );
}

/// Opens a folder. Fails if the path is a symbolic link.
pub(super) fn open(path: &Path) -> io::Result<OwnedFd> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(rustix::fs::open(path, flags, Mode::empty())?)
}

/// Visits everything below `folder`, each folder before its contents. `path` is the folder's name.
fn walk(
    folder: &OwnedFd,
    path: &Path,
    context: &CallContext,
    visit: Visit<'_>,
) -> Result<(), Problem> {
    if path.components().count() > MAX_DEPTH {
        return Err(read_problem(path, bad_data("its path is too deep")));
    }
    let folder_path = records::path_of(folder);
    for entry in fs::read_dir(&folder_path).map_err(|error| read_problem(path, error))? {
        context.check_cancelled()?;
        let name = entry
            .map_err(|error| read_problem(path, error))?
            .file_name();
        let path = path.join(&name);
        let access_path = folder_path.join(&name);
        let mut visit_and_open = || {
            let metadata = fs::symlink_metadata(&access_path)?;
            visit(&WalkEntry {
                path: &path,
                access_path: &access_path,
                metadata: &metadata,
            })?;
            let is_kernel_folder = KERNEL_FOLDERS.iter().any(|name| path == Path::new(name))
                && metadata.dev() != fs::metadata(&folder_path)?.dev();
            (metadata.is_dir() && !is_kernel_folder)
                .then(|| open(&access_path))
                .transpose()
        };
        if let Some(inner) = visit_and_open().map_err(|error| read_problem(&path, error))? {
            walk(&inner, &path, context, visit)?;
        }
    }
    Ok(())
}

/// The ranges of a file that hold data. Holes beyond the limit of extents count as data.
pub(super) fn extents(file: &File, metadata: &Metadata) -> io::Result<Vec<Extent>> {
    let size = metadata.len();
    let mut extents = Vec::new();
    let mut end = 0;
    let has_holes = metadata.blocks() * 512 < size;
    if has_holes
        && size > HOLE_BYTES as u64
        && rustix::fs::fstatfs(file)?.f_type as u32 == FUSE_MAGIC
    {
        return extents_by_reading(file, size);
    }
    while has_holes && end < size && extents.len() + 1 < MAX_EXTENTS {
        let offset = match seek(file, SeekFrom::Data(end)) {
            Ok(offset) if offset < size => offset,
            Ok(_) | Err(Errno::NXIO) => return Ok(extents),
            Err(error) => return Err(error.into()),
        };
        end = seek(file, SeekFrom::Hole(offset))?.clamp(offset, size);
        extents.push(Extent {
            offset,
            length: end - offset,
        });
    }
    if end < size {
        extents.push(Extent {
            offset: end,
            length: size - end,
        });
    }
    Ok(extents)
}

/// Finds the extents by treating blocks of zeros as holes, since zfs-fuse does not report a file's
/// holes.
fn extents_by_reading(file: &File, size: u64) -> io::Result<Vec<Extent>> {
    let mut extents = Vec::<Extent>::new();
    let mut block = Vec::new();
    let zeros = vec![0; HOLE_BYTES];
    for offset in (0..size).step_by(HOLE_BYTES) {
        let length = (size - offset).min(HOLE_BYTES as u64);
        let is_full = extents.len() + 1 >= MAX_EXTENTS;
        block.resize(length as usize, 0);
        file.read_exact_at(&mut block, offset)?;
        match extents.last_mut() {
            _ if zeros.starts_with(&block) => {}
            Some(last) if is_full || last.offset + last.length == offset => {
                last.length = offset + length - last.offset
            }
            Some(_) | None => extents.push(Extent { offset, length }),
        }
    }
    Ok(extents)
}

fn read_problem(path: &Path, error: io::Error) -> Problem {
    let path = quoted(Path::new("/").join(path).display());
    if error.kind() == io::ErrorKind::PermissionDenied {
        return invalid(format!(
            "the host's user may not read {path} of the image's folder; pack the folder as root, and give the \
             archive: `sudo tar -C FOLDER --numeric-owner --xattrs --xattrs-include='*' -cf rootfs.tar .`"
        ));
    }
    image_problem(format_args!("read {path} of the image"), error)
}
