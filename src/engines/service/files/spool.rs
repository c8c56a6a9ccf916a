//! Receives an upload into a temporary folder outside the container, and checks it.
//!
//! The contents of each file are stored under a number. The archive's names are only kept in
//! memory, so none of them is used as a path on the host.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Component, Path, PathBuf};

use engine_protocol::session::{GuestPath, MAX_BODY};
use log_format::event::{Problem, ProblemCode};
use tar::EntryType;

use super::{MAX_DEPTH, MAX_PATH_BYTES, quoted_path};
use crate::images::SpaceGuard;
use crate::problem::{IoContext, failed, invalid};
use crate::stores::is_on_btrfs;
use crate::volume::root::Root;

/// The maximum number of entries of an archive, and of bytes of their names and link targets
/// together.
const MAX_ENTRIES: usize = 100_000;
const MAX_NAME_BYTES: usize = 8 << 20;
/// The maximum size of one entry's headers, which the tar reader keeps in memory. It also bounds
/// the padding after the archive's end.
const MAX_HEADER_BYTES: u64 = 1 << 20;
/// The space that is counted for a file beside its contents: its inode and a partly filled block.
const FILE_OVERHEAD_BYTES: u64 = 4 << 10;
/// The mode of a file that is uploaded without an archive.
const FILE_MODE: u32 = 0o644;
/// The mode of a folder that an archive implies but does not list.
const FOLDER_MODE: u32 = 0o755;
/// The bits that an upload may set: all but set-user-id and set-group-id.
const PERMITTED_MODE: u32 = 0o1777;

/// A complete upload.
pub(super) struct Spool {
    folder: PathBuf,
    /// The name of the archive's top entry; `None` for a file without an archive.
    pub(super) top_name: Option<PathBuf>,
    /// The entries by their paths below the top entry, which has the empty path. In this order each
    /// folder is directly followed by all that it contains.
    pub(super) entries: BTreeMap<PathBuf, Entry>,
    name_bytes: usize,
    space_guard: SpaceGuard,
    /// How many more bytes the server's quota allows. btrfs does not check it for a cloned file.
    headroom: u64,
    /// The buffer through which the contents of the files pass.
    chunk: Vec<u8>,
}

#[derive(Clone)]
pub(super) enum Entry {
    File {
        number: usize,
        bytes: u64,
        mode: u32,
    },
    Folder {
        mode: u32,
    },
    Link {
        target: PathBuf,
    },
}

/// Limits how many bytes the tar reader may consume. The reader stops at the end-of-archive marker,
/// so reaching the end of the input means that the archive is truncated.
struct ArchiveInput<'a, R> {
    input: R,
    bytes_allowed: &'a Cell<u64>,
}

impl Entry {
    /// The size of the entry's contents.
    pub(super) const fn bytes(&self) -> u64 {
        if let Self::File { bytes, .. } = self {
            *bytes
        } else {
            0
        }
    }
}

impl Spool {
    pub(super) fn receive(
        folder: &Path,
        request: &GuestPath,
        input: impl Read,
        headroom: u64,
    ) -> Result<Self, Problem> {
        let mut spool = Self {
            folder: folder.to_owned(),
            top_name: None,
            entries: BTreeMap::new(),
            name_bytes: 0,
            space_guard: space_guard_for(folder)?,
            headroom,
            chunk: vec![0; MAX_BODY],
        };
        if request.is_archive {
            spool.receive_archive(input)?;
        } else {
            let file = spool.receive_file(input, FILE_MODE)?;
            spool.entries.insert(PathBuf::new(), file);
        }
        // Only on btrfs do the staged files share the blocks of the received ones.
        if !is_on_btrfs(folder) {
            reserve_space(
                &mut spool.space_guard,
                spool.entries.values().map(Entry::bytes).sum(),
            )?;
        }
        Ok(spool)
    }

    /// Opens the contents of the file with this number.
    pub(super) fn open(&self, number: usize) -> io::Result<File> {
        File::open(self.folder.join(number.to_string()))
    }

    fn receive_archive(&mut self, input: impl Read) -> Result<(), Problem> {
        let allowance = Cell::new(MAX_HEADER_BYTES);
        let mut archive = tar::Archive::new(ArchiveInput {
            input,
            bytes_allowed: &allowance,
        });
        for entry in archive.entries().map_err(input_problem)? {
            self.receive_entry(&mut entry.map_err(input_problem)?, &allowance)?;
            allowance.set(MAX_HEADER_BYTES);
        }
        let mut padding = Vec::new();
        let mut rest = archive.into_inner().input.take(MAX_HEADER_BYTES);
        rest.read_to_end(&mut padding).map_err(input_problem)?;
        if rest.limit() == 0 || padding.iter().any(|byte| *byte != 0) {
            return Err(invalid("the archive is damaged: data follows its end"));
        }
        if self.entries.is_empty() {
            Err(invalid("the archive is empty"))
        } else {
            Ok(())
        }
    }

    fn receive_entry(
        &mut self,
        entry: &mut tar::Entry<'_, impl Read>,
        allowance: &Cell<u64>,
    ) -> Result<(), Problem> {
        let kind = entry.header().entry_type();
        let name = entry.path().map_err(input_problem)?.into_owned();
        if kind.is_pax_global_extensions() {
            return Ok(());
        }
        let mode = entry.header().mode().map_err(input_problem)? & PERMITTED_MODE;
        let target = entry
            .link_name()
            .map_err(input_problem)?
            .unwrap_or_default()
            .into_owned();
        let path = self.path_below_top(&name)?;
        let refusal = |reason: &str| {
            invalid(format!(
                "the archive's entry {} {reason}",
                quoted_path(&name)
            ))
        };
        let new_entry = if kind.is_dir() {
            Entry::Folder { mode }
        } else if kind.is_symlink() && is_usable_path(&target) {
            self.name_bytes += target.as_os_str().len();
            Entry::Link { target }
        } else if kind.is_hard_link() {
            // A hard link becomes a second copy of the file.
            let original = self.path_below_top(&target)?;
            let file = self
                .entries
                .get(&original)
                .filter(|entry| matches!(entry, Entry::File { .. }));
            file.cloned()
                .ok_or_else(|| refusal("is a hard link to no earlier file of the archive"))?
        } else if matches!(
            kind,
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse
        ) {
            // A file that can never fit is refused before its data is received.
            reserve_space(&mut space_guard_for(&self.folder)?, entry.size())?;
            allowance.set(u64::MAX);
            self.receive_file(entry, mode)?
        } else {
            return Err(refusal("is no file, folder or link"));
        };
        self.add(&path, new_entry).map_err(refusal)
    }

    /// Adds an entry, and the folders above it that the archive has not listed.
    fn add(&mut self, path: &Path, new_entry: Entry) -> Result<(), &'static str> {
        for ancestor in path.ancestors().skip(1) {
            match self.entries.get(ancestor) {
                Some(Entry::Folder { .. }) => break,
                Some(Entry::File { .. } | Entry::Link { .. }) => {
                    return Err("is below a file or a link");
                }
                None => self.name_bytes += ancestor.as_os_str().len(),
            }
            self.entries
                .insert(ancestor.to_owned(), Entry::Folder { mode: FOLDER_MODE });
        }
        self.name_bytes += path.as_os_str().len();
        let is_folder = matches!(new_entry, Entry::Folder { .. });
        match self.entries.insert(path.to_owned(), new_entry) {
            Some(old) if !(is_folder && matches!(old, Entry::Folder { .. })) => {
                Err("appears twice")
            }
            _ if self.entries.len() > MAX_ENTRIES || self.name_bytes > MAX_NAME_BYTES => Err(
                "exceeds the limit of 100,000 entries or of 8 MiB of names; copy the folder in parts",
            ),
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that a name stays inside the top entry, and returns the part below the top entry.
    fn path_below_top(&mut self, name: &Path) -> Result<PathBuf, Problem> {
        let parts: Vec<_> = name
            .components()
            .filter(|part| *part != Component::CurDir)
            .collect();
        let is_plain = is_usable_path(name)
            && parts
                .iter()
                .all(|part| matches!(part, Component::Normal(_)));
        let name = quoted_path(name);
        match parts.split_first() {
            _ if parts.len() > MAX_DEPTH => Err(invalid(format!(
                "the archive's entry {name} has more than {MAX_DEPTH} levels"
            ))),
            Some((top, below))
                if is_plain
                    && self.top_name.get_or_insert_with(|| top.as_os_str().into())
                        == top.as_os_str() =>
            {
                Ok(below.iter().collect())
            }
            Some(_) | None => Err(invalid(format!(
                "the archive's entry {name} is outside its top entry; pack one file or folder, as `tar -c sounds` does"
            ))),
        }
    }

    fn receive_file(&mut self, mut contents: impl Read, mode: u32) -> Result<Entry, Problem> {
        // The count of entries grows with each file, so it serves as the file's unique number.
        let number = self.entries.len();
        let mut bytes = 0;
        reserve_space(&mut self.space_guard, FILE_OVERHEAD_BYTES)?;
        let mut file =
            File::create_new(self.folder.join(number.to_string())).failed_to("store the upload")?;
        loop {
            let count = contents.read(&mut self.chunk).map_err(input_problem)?;
            let Some(chunk @ [_, ..]) = self.chunk.get(..count) else {
                return Ok(Entry::File {
                    number,
                    bytes,
                    mode,
                });
            };
            reserve_space(&mut self.space_guard, count as u64)?;
            self.headroom = self
                .headroom
                .checked_sub(count as u64)
                .ok_or_else(exceeds_quota)?;
            file.write_all(chunk).failed_to("store the upload")?;
            bytes += count as u64;
        }
    }
}

/// Removes the files one by one, since btrfs frees the space of a wiped draft only later.
impl Drop for Spool {
    fn drop(&mut self) {
        for file in fs::read_dir(&self.folder).into_iter().flatten().flatten() {
            // After a failure, the file is wiped with the draft.
            let _ = fs::remove_file(file.path());
        }
    }
}

fn is_usable_path(path: &Path) -> bool {
    let bytes = path.as_os_str().as_encoded_bytes();
    (1..=MAX_PATH_BYTES).contains(&bytes.len()) && !bytes.contains(&0)
}

fn space_guard_for(folder: &Path) -> Result<SpaceGuard, Problem> {
    SpaceGuard::for_pool_of(&Root::open(folder)?)
}

/// Fails if this many more bytes would fill the pool, which other servers need too.
fn reserve_space(space_guard: &mut SpaceGuard, bytes: u64) -> Result<(), Problem> {
    space_guard
        .charge_bytes(bytes)
        .map_err(crate::files::failed("measure the pool's free space"))
        .map_err(|problem| {
            if problem.code == ProblemCode::NoSpace {
                return Problem::new(
                    ProblemCode::NoSpace,
                    "the copy does not fit into the server's pool",
                );
            }
            problem
        })
}

fn exceeds_quota() -> Problem {
    let detail =
        "the copy does not fit into the server's disk; delete files there, or give it more room";
    Problem::new(ProblemCode::NoSpace, detail)
}

fn input_problem(error: io::Error) -> Problem {
    if error.kind() == io::ErrorKind::ConnectionAborted {
        failed(error)
    } else {
        invalid(format!(
            "the archive is damaged: {}",
            error.to_string().escape_debug()
        ))
    }
}

impl<R: Read> Read for ArchiveInput<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        if count == 0 && !buffer.is_empty() {
            return Err(io::Error::other("it is cut off"));
        }
        let remaining = self.bytes_allowed.get().checked_sub(count as u64);
        self.bytes_allowed
            .set(remaining.ok_or_else(|| io::Error::other("a header is larger than 1 MiB"))?);
        Ok(count)
    }
}
