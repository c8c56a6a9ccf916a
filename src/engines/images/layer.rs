//! Unpacks a tar archive into a container's files: one layer of an image, or a whole archive.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, SystemTime};

use log_format::event::Problem;
use rustix::fs::{AtFlags, CWD, FileType, Mode, OFlags, Timespec, Timestamps, mknodat, utimensat};

use super::room::Room;
use super::tar::{Ending, Entry, Extent, Kind, Reader, bad_data};
use super::{attributes, image_problem};
use crate::context::CallContext;
use crate::engine::IDS;
use crate::problem::quoted;
use crate::records;
use crate::volume::accounts::Accounts;
use crate::volume::root::{Access, Root};

/// Maximum bytes of the paths and ACLs of one archive that stay in memory until its end.
const MAX_BYTES_IN_MEMORY: usize = 128 << 20;
/// The most components that a path in an image may have.
pub(super) const MAX_DEPTH: usize = 128;
/// A file is written in pieces of this size.
const PIECE_BYTES: usize = 256 << 10;
/// The set-user-id and set-group-id bits of a mode.
const SET_ID_BITS: u32 = 0o6000;
const WHITEOUT: &[u8] = b".wh.";
const OPAQUE_WHITEOUT: &[u8] = b".wh..opq";

/// What an archive is, which decides how it is unpacked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// A layer: the caller checks its digest, and its whiteouts remove files of lower layers.
    Layer,
    /// Any other archive. An owner outside the containers' id range is reported only by
    /// [`Unpacker::finish`], since owners do not matter if the archive turns out to hold an OCI
    /// layout.
    Whole,
    /// An exported server or a machine that moves in, whose folders, links and pipes keep their times too.
    Server,
}

/// Unpacks one archive.
pub(super) struct Unpacker<'a> {
    root: &'a Root,
    role: Role,
    room: &'a mut Room,
    context: &'a CallContext,
    piece: Vec<u8>,
    /// The paths that this layer has made, with their parents. Whiteouts hide only lower layers.
    own: BTreeSet<PathBuf>,
    /// The ACLs, which are set last: they may name accounts that come later in the archive, and
    /// files would inherit the default ACL of their folder.
    acls: Vec<(PathBuf, String, Acl)>,
    /// The times of folders, links and pipes. They are set last, since a new file changes its
    /// folder's time.
    times: Vec<(PathBuf, Duration)>,
    remembered_bytes: usize,
    /// The first entry whose owner is outside the containers' id range.
    foreign_entry: Option<PathBuf>,
    /// How many attributes the pool could not store.
    lost_attributes: u64,
}

enum Acl {
    Text(String),
    Attribute(Vec<u8>),
}

/// Unpacks an uncompressed archive of a root file system.
pub(super) fn apply(source: impl Read, root: &Root, context: &CallContext) -> Result<(), Problem> {
    Unpacker::run(source, Role::Whole, root, &mut Room::around(root)?, context)?.finish(root)
}

impl<'a> Unpacker<'a> {
    pub(super) fn new(role: Role, root: &'a Root, room: &'a mut Room, context: &'a CallContext) -> Self {
        Self {
            root,
            role,
            room,
            context,
            piece: vec![0; PIECE_BYTES],
            own: BTreeSet::new(),
            acls: Vec::new(),
            times: Vec::new(),
            remembered_bytes: 0,
            foreign_entry: None,
            lost_attributes: 0,
        }
    }

    /// Writes all entries. After an error the files are unusable.
    pub(super) fn run(
        source: impl Read,
        role: Role,
        root: &'a Root,
        room: &'a mut Room,
        context: &'a CallContext,
    ) -> Result<Self, Problem> {
        let mut unpacker = Self::new(role, root, room, context);
        let mut archive =
            Reader::new(source, if role == Role::Layer { Ending::Verified } else { Ending::Marked });
        while let Some(entry) =
            archive.next_entry().map_err(|error| image_problem("read the image", error))?
        {
            context.check()?;
            unpacker.add(&entry, &mut archive).map_err(|error| entry_problem(&entry.path, error))?;
        }
        Ok(unpacker)
    }

    /// Sets the ACLs and the remaining times. `system` is the root file system whose accounts they name.
    pub(super) fn finish(mut self, system: &Root) -> Result<(), Problem> {
        if let Some(path) = &self.foreign_entry {
            return Err(entry_problem(path, bad_data(format!("its owner is not below {IDS}"))));
        }
        let accounts = Accounts::of_image(system);
        for (path, name, acl) in std::mem::take(&mut self.acls) {
            self.context.check()?;
            let value = match acl {
                Acl::Text(text) => attributes::parse_acl(&text, &accounts),
                Acl::Attribute(value) => Ok(value),
            };
            value
                .and_then(|value| self.set_attribute(&path, &name, &value))
                .map_err(|error| entry_problem(&path, error))?;
        }
        for (path, time) in &self.times {
            self.context.check()?;
            self.set_time(path, *time).map_err(|error| entry_problem(path, error))?;
        }
        if self.lost_attributes != 0 {
            let count = self.lost_attributes;
            tracing::warn!(count, "left out extended attributes or ACLs that the pool cannot store");
        }
        Ok(())
    }

    /// Writes one entry, whose contents `data` gives.
    pub(super) fn add(&mut self, entry: &Entry, data: &mut impl Read) -> io::Result<()> {
        let path = safe_relative_path(&entry.path)?;
        if self.role == Role::Server
            && matches!(entry.kind, Kind::Folder | Kind::Symlink(_) | Kind::Fifo | Kind::Whiteout)
        {
            self.remember(path.as_os_str().len())?;
            self.times.push((path.clone(), entry.modified));
        }
        let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else { return Ok(()) };
        self.room.take_entry()?;
        let mut access = entry.access;
        if self.role == Role::Layer {
            match name.as_bytes().strip_prefix(WHITEOUT) {
                Some(OPAQUE_WHITEOUT) => {
                    return self.record_own_path(folder).and_then(|()| self.hide_all_in(folder));
                }
                Some(b"" | b"." | b"..") => return Err(bad_data("it is a whiteout without a name")),
                Some(hidden) => return self.apply_whiteout(&folder.join(OsStr::from_bytes(hidden))),
                None => self.record_own_path(&path)?,
            }
        } else if access.uid.max(access.gid) >= IDS {
            self.foreign_entry.get_or_insert_with(|| path.clone());
            access = Access::root(0o700);
        }
        self.check_depth(folder)?;
        match &entry.kind {
            // A container gets its devices from LXC.
            Kind::Device => return Ok(()),
            Kind::Symlink(target) => return self.root.link(&path, access, target),
            Kind::HardLink(target) => {
                let target = safe_relative_path(target)?;
                // GNU tar writes a file that it is given twice as a link to itself.
                if target == path {
                    return Ok(());
                }
                self.check_depth(target.parent().unwrap_or(&target))?;
                let original = self.root.resolve(&target)?;
                return fs::hard_link(&original.path, &self.root.resolve_and_remove(&path)?.path);
            }
            Kind::Fifo | Kind::Whiteout => {
                let kind =
                    if matches!(entry.kind, Kind::Fifo) { FileType::Fifo } else { FileType::CharacterDevice };
                let spot = self.root.resolve_and_remove(&path)?;
                mknodat(CWD, &spot.path, kind, Mode::empty(), 0)?;
                access.apply(&spot.path)?;
            }
            Kind::Folder => self.make_folder(&path, access)?,
            Kind::File { size, extents } => {
                let file = self.root.write(&path, access, io::empty())?;
                self.write_contents(&file, *size, extents, data)?;
                // On zfs-fuse a write clears the set-id bits, even if root writes, so set them
                // again.
                if access.mode & SET_ID_BITS != 0 {
                    file.set_permissions(Permissions::from_mode(access.mode & 0o7777))?;
                }
                let modified = SystemTime::UNIX_EPOCH.checked_add(entry.modified);
                file.set_modified(modified.unwrap_or(SystemTime::UNIX_EPOCH))?;
            }
        }
        self.add_attributes(&path, entry)
    }

    /// Fills an empty file, and counts its bytes against the pool's room.
    pub(super) fn write_contents(
        &mut self,
        file: &File,
        size: u64,
        extents: &[Extent],
        data: &mut impl Read,
    ) -> io::Result<()> {
        extents.iter().try_for_each(|extent| self.write_extent(file, *extent, data))?;
        if extents.last().is_none_or(|last| last.length == 0 || last.offset + last.length < size) {
            file.set_len(size)?;
        }
        Ok(())
    }

    /// Refuses a folder that links put deeper than a path may be.
    fn check_depth(&self, folder: &Path) -> io::Result<()> {
        match self.root.is_deeper_through_links(folder, MAX_DEPTH)? {
            true => Err(bad_data("links make its path too deep")),
            false => Ok(()),
        }
    }

    fn set_time(&self, path: &Path, time: Duration) -> io::Result<()> {
        let time = Timespec::try_from(time).unwrap_or_default();
        let times = Timestamps { last_access: time, last_modification: time };
        let found = self.root.find(path, OFlags::NOFOLLOW)?;
        Ok(utimensat(CWD, records::path_of(&found), &times, AtFlags::empty())?)
    }

    fn write_extent(&mut self, file: &File, extent: Extent, data: &mut impl Read) -> io::Result<()> {
        for done in (0..extent.length).step_by(PIECE_BYTES) {
            self.context.check().map_err(io::Error::other)?;
            let (piece, _) = self.piece.split_at_mut((extent.length - done).min(PIECE_BYTES as u64) as usize);
            data.read_exact(piece)?;
            self.room.take_data(piece.len())?;
            file.write_all_at(piece, extent.offset + done)?;
        }
        Ok(())
    }

    fn add_attributes(&mut self, path: &Path, entry: &Entry) -> io::Result<()> {
        for (name, value) in &entry.attributes {
            self.room.take(value.len() as u64)?;
            if attributes::is_acl(name) {
                self.remember(path.as_os_str().len() + name.len() + value.len())?;
                self.acls.push((path.to_owned(), name.clone(), Acl::Attribute(value.clone())));
            } else {
                self.set_attribute(path, name, value)?;
            }
        }
        for (name, text) in &entry.text_acls {
            self.remember(path.as_os_str().len() + name.len() + text.len())?;
            self.acls.push((path.to_owned(), (*name).to_owned(), Acl::Text(text.clone())));
        }
        Ok(())
    }

    fn set_attribute(&mut self, path: &Path, name: &str, value: &[u8]) -> io::Result<()> {
        let is_stored = attributes::set(&self.root.resolve(path)?.path, name, value, self.role)?;
        self.lost_attributes += u64::from(!is_stored);
        Ok(())
    }

    /// Counts memory that stays in use until the archive's end, and fails above the limit.
    fn remember(&mut self, bytes: usize) -> io::Result<()> {
        self.remembered_bytes += bytes + size_of::<(PathBuf, Acl)>();
        if self.remembered_bytes > MAX_BYTES_IN_MEMORY {
            return Err(bad_data("its archive has too many files"));
        }
        Ok(())
    }

    fn record_own_path(&mut self, path: &Path) -> io::Result<()> {
        for part in path.ancestors() {
            if !self.own.insert(part.to_owned()) {
                break;
            }
            self.remember(part.as_os_str().len())?;
        }
        Ok(())
    }

    fn make_folder(&self, path: &Path, access: Access) -> io::Result<()> {
        let spot = self.root.resolve(path)?;
        if !is_folder(&spot.path) {
            records::remove(&spot.path)?;
            fs::create_dir(&spot.path)?;
        }
        access.apply(&spot.path)
    }

    fn apply_whiteout(&self, path: &Path) -> io::Result<()> {
        if self.root.find(path, OFlags::NOFOLLOW).is_err() {
            return Ok(());
        }
        let spot = self.root.resolve(path)?;
        if !self.own.contains(path) {
            records::remove(&spot.path)
        } else if is_folder(&spot.path) {
            self.hide_all_in(path)
        } else {
            Ok(())
        }
    }

    fn hide_all_in(&self, path: &Path) -> io::Result<()> {
        let folder = self.root.folder(path)?;
        fs::read_dir(records::path_of(&folder))?
            .try_for_each(|entry| self.apply_whiteout(&path.join(entry?.file_name())))
    }
}

/// Makes an archive's path relative. Refuses one that contains `..` or is too deep.
pub(super) fn safe_relative_path(path: &Path) -> io::Result<PathBuf> {
    if path.components().any(|part| part == Component::ParentDir) {
        return Err(bad_data("a path with '..' could lead out of the image"));
    }
    if path.components().count() > MAX_DEPTH {
        return Err(bad_data("its path is too deep"));
    }
    Ok(path.components().filter(|part| matches!(part, Component::Normal(_))).collect())
}

/// Whether a path is a folder, and not a link to one.
pub(super) fn is_folder(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|found| found.is_dir())
}

pub(super) fn entry_problem(path: &Path, error: io::Error) -> Problem {
    image_problem(format_args!("unpack {} of the image", quoted(path.display())), error)
}
