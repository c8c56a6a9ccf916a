//! Applies one layer of an image: a tar archive with whiteouts.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, SystemTime};

use log_format::event::{Problem, ProblemCode};
use rustix::fs::{CWD, FileType, Mode, OFlags, mknodat};
use tar::{Archive, Entry};

use super::root::{Access, Root};
use crate::problem::{IoContext, invalid, quoted};
use crate::records;
use crate::stores::CallContext;

/// Maximum bytes of the headers of one entry, which the reader keeps in memory.
const MAX_HEADER_BYTES: u64 = 1 << 20;
/// Maximum bytes of all paths of a layer, which stay in memory for its whiteouts.
const MAX_PATH_BYTES: usize = 128 << 20;
/// The most components that a path in a layer may have.
const MAX_DEPTH: usize = 128;
const WHITEOUT: &[u8] = b".wh.";
const OPAQUE_WHITEOUT: &[u8] = b".wh..opq";

/// A reader that fails once its allowance of bytes is used up, or the call is cancelled.
struct LimitedReader<'a, R> {
    source: R,
    bytes: &'a Cell<u64>,
    context: &'a CallContext,
}

struct Layer<'a> {
    root: &'a Root,
    /// The paths that this layer has made, with their parents. Whiteouts hide only lower layers.
    own: BTreeSet<PathBuf>,
    own_bytes: usize,
}

pub(super) fn apply(source: impl Read, root: &Root, context: &CallContext) -> Result<(), Problem> {
    let allowance = Cell::new(MAX_HEADER_BYTES);
    let mut archive = Archive::new(LimitedReader { source, bytes: &allowance, context });
    let mut layer = Layer { root, own: BTreeSet::new(), own_bytes: 0 };
    let unreadable = |error| invalid(format!("a layer of the image is not a tar archive: {error}"));
    for entry in archive.entries().map_err(unreadable)? {
        let mut entry = entry.map_err(unreadable)?;
        allowance.set(u64::MAX);
        let name = quoted(String::from_utf8_lossy(&entry.path_bytes()));
        let added = layer.add(&mut entry).and_then(|()| io::copy(&mut entry, &mut io::sink()));
        added.doing(format_args!("unpack {name} of the image")).map_err(|problem| {
            if problem.code == ProblemCode::NoSpace { problem } else { invalid(problem) }
        })?;
        allowance.set(MAX_HEADER_BYTES);
    }
    Ok(())
}

impl Layer<'_> {
    fn add(&mut self, entry: &mut Entry<'_, impl Read>) -> io::Result<()> {
        let kind = entry.header().entry_type();
        // A container gets its devices from LXC.
        if kind.is_block_special() || kind.is_character_special() || kind.is_pax_global_extensions() {
            return Ok(());
        }
        let path = safe_relative_path(&entry.path()?)?;
        let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else { return Ok(()) };
        match name.as_bytes().strip_prefix(WHITEOUT) {
            Some(OPAQUE_WHITEOUT) => {
                return self.record_own_path(folder).and_then(|()| self.hide_all_in(folder));
            }
            Some(b"" | b"." | b"..") => return Err(invalid_entry("it is a whiteout without a name")),
            Some(hidden) => return self.apply_whiteout(&folder.join(OsStr::from_bytes(hidden))),
            None => self.record_own_path(&path)?,
        }
        let header = entry.header();
        let id = |id: u64| u32::try_from(id).unwrap_or(u32::MAX);
        let access = Access { uid: id(header.uid()?), gid: id(header.gid()?), mode: header.mode()? };
        let changed = SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(header.mtime()?));
        let target = || entry.link_name()?.ok_or_else(|| invalid_entry("it is a link without a target"));
        if kind.is_dir() {
            self.make_folder(&path, access)
        } else if kind.is_symlink() {
            self.root.link(&path, access, &target()?)
        } else if kind.is_hard_link() {
            let original = self.root.resolve(&safe_relative_path(&target()?)?)?;
            fs::hard_link(&original.path, &self.root.resolve_and_remove(&path)?.path)
        } else if kind.is_fifo() {
            let spot = self.root.resolve_and_remove(&path)?;
            mknodat(CWD, &spot.path, FileType::Fifo, Mode::empty(), 0)?;
            access.apply(&spot.path)
        } else {
            self.root.write(&path, access, entry)?.set_modified(changed.unwrap_or(SystemTime::UNIX_EPOCH))
        }
    }

    fn record_own_path(&mut self, path: &Path) -> io::Result<()> {
        for part in path.ancestors() {
            if !self.own.insert(part.to_owned()) {
                break;
            }
            self.own_bytes += part.as_os_str().len() + size_of::<PathBuf>();
        }
        if self.own_bytes > MAX_PATH_BYTES {
            Err(invalid_entry("its layer has too many files"))
        } else {
            Ok(())
        }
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
fn safe_relative_path(path: &Path) -> io::Result<PathBuf> {
    if path.components().any(|part| part == Component::ParentDir) {
        return Err(invalid_entry("a path with '..' could lead out of the image"));
    }
    if path.components().count() > MAX_DEPTH {
        return Err(invalid_entry("its path is too deep"));
    }
    Ok(path.components().filter(|part| matches!(part, Component::Normal(_))).collect())
}

fn is_folder(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|found| found.is_dir())
}

fn invalid_entry(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

impl<R: Read> Read for LimitedReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.context.check().map_err(io::Error::other)?;
        let length = self.source.read(buffer)?;
        let left = self.bytes.get().checked_sub(length as u64);
        self.bytes.set(left.ok_or_else(|| invalid_entry("an entry has more than 1 MiB of headers"))?);
        Ok(length)
    }
}
