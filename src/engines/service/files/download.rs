//! Sends a file of a container as it is, or a file or a folder as a tar archive.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Write};
use std::mem::ManuallyDrop;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use engine_protocol::session::{GuestPath, MAX_BODY};
use log_format::event::Problem;
use rustix::fs::{Mode, OFlags, ResolveFlags, openat2, readlinkat};
use rustix::io::Errno;
use tar::{Builder, EntryType, Header};

use super::{MAX_DEPTH, lookup_problem, quoted_path, special_file_problem};
use crate::problem::{IoContext, invalid};
use crate::records;
use crate::service::session::Session;
use crate::volume::files::{FoundFile, GuestFiles, Storage};

/// The memory limit for the paths of folders that were found but not yet sent.
const MAX_WAITING_BYTES: usize = 16 << 20;
/// The name of an archive's top entry if the path has no file name, such as `/`.
const DEFAULT_TOP_NAME: &str = "root";

/// Writes one archive. It has at most one folder open, however deep the tree is.
struct Packer<'a, W: Write> {
    files: &'a GuestFiles,
    /// The path in the container that was asked for, and the name that it has in the archive.
    top_path: &'a Path,
    top_name: &'a Path,
    /// The builder is never dropped, since that would write the archive's end mark even after a
    /// failure.
    archive: ManuallyDrop<Builder<W>>,
}

/// Reads exactly the number of bytes that a file had when it was looked up.
struct FixedLength(io::Take<File>);

pub(super) fn send(
    files: &GuestFiles,
    request: &GuestPath,
    session: &Session,
) -> Result<(), Problem> {
    let path = Path::new(&request.path);
    let top = files
        .find(path)
        .map_err(|error| lookup_problem(path, error))?;
    if top.storage == Storage::Special || !(top.metadata.is_file() || top.metadata.is_dir()) {
        return Err(special_file_problem(path));
    }
    if top.metadata.is_dir() && !request.is_archive {
        return Err(invalid(format!(
            "{} is a folder; name a file, or ask for an archive",
            quoted_path(path)
        )));
    }
    session.accept()?;
    let mut out = BufWriter::with_capacity(MAX_BODY, session);
    let action = format!("copy {}", quoted_path(path));
    if request.is_archive {
        let top_name = Path::new(path.file_name().unwrap_or(OsStr::new(DEFAULT_TOP_NAME)));
        let archive = ManuallyDrop::new(Builder::new(&mut out));
        Packer {
            files,
            top_path: path,
            top_name,
            archive,
        }
        .pack(&top)?;
    } else {
        FixedLength::open(&top)
            .and_then(|mut file| io::copy(&mut file, &mut out))
            .failed_to(&action)?;
    }
    out.flush().failed_to(action)
}

impl<W: Write> Packer<'_, W> {
    fn pack(&mut self, top: &FoundFile) -> Result<(), Problem> {
        self.append(self.top_name, top)
            .failed_to(format_args!("copy {}", quoted_path(self.top_path)))?;
        // The paths are relative to the top folder.
        let mut pending_folders = Vec::from_iter(top.metadata.is_dir().then(PathBuf::new));
        let mut pending_bytes = 0_usize;
        while let Some(folder) = pending_folders.pop() {
            pending_bytes = pending_bytes.saturating_sub(memory_of(&folder));
            let action = format!("copy {}", quoted_path(&self.top_path.join(&folder)));
            let found = self.find_below(top, &folder).failed_to(&action)?;
            let Some(found) =
                found.filter(|found| found.metadata.is_dir() && found.storage != Storage::Special)
            else {
                continue;
            };
            for entry in fs::read_dir(records::path_of(&found.handle)).failed_to(&action)? {
                let name = entry.failed_to(&action)?.file_name();
                let path = folder.join(&name);
                if self.pack_entry(&found, Path::new(&name), &path)? {
                    pending_bytes += memory_of(&path);
                    if pending_bytes > MAX_WAITING_BYTES || path.iter().count() >= MAX_DEPTH {
                        return Err(invalid(format!(
                            "{} has too many folders, or more than {MAX_DEPTH} levels of them; copy it in parts",
                            quoted_path(self.top_path)
                        )));
                    }
                    pending_folders.push(path);
                }
            }
        }
        self.archive.finish().failed_to("end the archive")
    }

    /// Appends the entry `name` of a folder, and returns whether that entry is a folder itself.
    fn pack_entry(
        &mut self,
        folder: &FoundFile,
        name: &Path,
        path: &Path,
    ) -> Result<bool, Problem> {
        let packed = self.find_below(folder, name).and_then(|found| {
            let Some(found) = found else { return Ok(false) };
            self.append(&self.top_name.join(path), &found)
                .map(|()| found.metadata.is_dir())
        });
        packed.failed_to(format_args!(
            "copy {}",
            quoted_path(&self.top_path.join(path))
        ))
    }

    /// Looks up a path below a folder without following any link. Returns `None` if the guest has
    /// removed or replaced the file meanwhile, or the file is on a FUSE mount that is closed to the
    /// host.
    fn find_below(&self, folder: &FoundFile, path: &Path) -> io::Result<Option<FoundFile>> {
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let resolve_flags = ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS;
        let handle = openat2(
            &folder.handle,
            Path::new(".").join(path),
            flags,
            Mode::empty(),
            resolve_flags,
        );
        match handle
            .map_err(io::Error::from)
            .and_then(|handle| self.files.describe(handle.into()))
        {
            Ok(found) => Ok(Some(found)),
            Err(error) => match Errno::from_io_error(&error) {
                Some(
                    Errno::NOENT | Errno::NOTDIR | Errno::LOOP | Errno::ACCESS | Errno::NOTCONN,
                ) => Ok(None),
                _ => Err(error),
            },
        }
    }

    /// Appends a folder without its contents, a file or a link. Anything else is left out.
    fn append(&mut self, name: &Path, found: &FoundFile) -> io::Result<()> {
        let mut header = Header::new_gnu();
        let (uid, gid) = found.owner();
        header.set_uid(uid.into());
        header.set_gid(gid.into());
        header.set_mode(found.metadata.mode() & 0o7777);
        header.set_mtime(found.metadata.mtime().try_into().unwrap_or(0));
        header.set_size(0);
        if found.metadata.is_dir() {
            header.set_entry_type(EntryType::Directory);
            self.archive.append_data(&mut header, name, io::empty())
        } else if found.storage == Storage::Special {
            Ok(())
        } else if found.metadata.is_symlink() {
            header.set_entry_type(EntryType::Symlink);
            let target = readlinkat(&found.handle, "", Vec::new())?;
            // `append_link` would normalise a short target, so it is used only for one that is too
            // long for the header.
            match header.set_link_name_literal(target.as_bytes()) {
                Ok(()) => self.archive.append_data(&mut header, name, io::empty()),
                Err(_) => self.archive.append_link(
                    &mut header,
                    name,
                    OsStr::from_bytes(target.as_bytes()),
                ),
            }
        } else if found.metadata.is_file() {
            header.set_entry_type(EntryType::Regular);
            header.set_size(found.metadata.len());
            self.archive
                .append_data(&mut header, name, FixedLength::open(found)?)
        } else {
            Ok(())
        }
    }
}

fn memory_of(path: &Path) -> usize {
    size_of::<PathBuf>() + path.as_os_str().len()
}

impl FixedLength {
    fn open(found: &FoundFile) -> io::Result<Self> {
        Ok(Self(found.open_file()?.take(found.metadata.len())))
    }
}

impl Read for FixedLength {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.0.read(buffer)? {
            0 if self.0.limit() > 0 && !buffer.is_empty() => Err(io::Error::other(
                "the file became shorter while it was read; try again",
            )),
            count => Ok(count),
        }
    }
}
