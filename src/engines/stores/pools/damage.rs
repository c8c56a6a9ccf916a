//! Finds the files that a scrub could not repair, by reading them. The kernel logs only a few.

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;

use engine_protocol::DamagedFile;
use log_format::event::Problem;
use log_format::ids::ServerId;
use rustix::fs::{Advice, Dir, Mode, OFlags, SeekFrom};
use rustix::io::Errno;

use crate::context::CallContext;
use crate::problem::IoContext;
use crate::records::reopen_regular_file;
use crate::stores::VolumeStore;

/// The maximum number of damaged files that are reported for one server, and for one pool.
const MAX_FILES: (usize, usize) = (5, 50);
/// Deeper folders are not searched.
const MAX_DEPTH: usize = 64;
/// The maximum number of characters of a path that are kept, from its end.
const MAX_PATH_CHARACTERS: usize = 200;
const CHUNK_BYTES: usize = 1 << 20;

/// Finds the damaged files by reading each server's volume, or else its newest snapshot.
pub(super) fn find_damaged_files(
    store: &dyn VolumeStore,
    context: &CallContext,
) -> Result<Vec<DamagedFile>, Problem> {
    let mut damaged_files = Vec::new();
    for server in store.servers()? {
        match damaged_files_of(store, server, context) {
            Ok(found) => damaged_files.extend(found),
            // The server may have left meanwhile.
            Err(problem) => context
                .check_cancelled()
                .map(|()| tracing::warn!("vps" = %server, "cannot search for damage: {problem}"))?,
        }
    }
    damaged_files.truncate(MAX_FILES.1);
    Ok(damaged_files)
}

fn damaged_files_of(
    store: &dyn VolumeStore,
    server: ServerId,
    context: &CallContext,
) -> Result<Vec<DamagedFile>, Problem> {
    let paths = std::cell::RefCell::new(Vec::new());
    let search = |folder: &Path| {
        let top = File::open(folder).failed_to(format_args!("open {}", folder.display()))?;
        let mut search = Search {
            chunk: vec![0; CHUNK_BYTES],
            found: Vec::new(),
            context,
        };
        search
            .search_folder(&top.into(), "", 0)
            .map(|()| *paths.borrow_mut() = search.found)
    };
    let volume = store.volume(server)?;
    match &volume {
        Some(folder) => search(folder)?,
        None => {
            let newest = store
                .snapshots(server)?
                .into_iter()
                .map(|snapshot| snapshot.point)
                .max_by_key(|point| store.made_at(server, *point).ok());
            newest.map_or(Ok(()), |point| store.read_snapshot(server, point, &search))?;
        }
    }
    let to_damaged_file = |path: String| {
        let path = path.strip_prefix("/rootfs").unwrap_or(&path);
        let skipped = path.chars().count().saturating_sub(MAX_PATH_CHARACTERS);
        DamagedFile {
            server,
            path: path.chars().skip(skipped).collect(),
            is_copy: volume.is_none(),
        }
    };
    Ok(paths
        .into_inner()
        .into_iter()
        .map(to_damaged_file)
        .collect())
}

struct Search<'a> {
    chunk: Vec<u8>,
    found: Vec<String>,
    context: &'a CallContext,
}

impl Search<'_> {
    /// Reads the files below a folder. It follows no link and opens no device, since a guest may
    /// change the folders meanwhile.
    fn search_folder(&mut self, folder: &OwnedFd, path: &str, depth: usize) -> Result<(), Problem> {
        for entry in Dir::read_from(folder)
            .into_iter()
            .flatten()
            .map_while(Result::ok)
        {
            self.context.check_cancelled()?;
            let name = entry.file_name();
            if MAX_FILES.0 <= self.found.len() || matches!(name.to_bytes(), b"." | b"..") {
                continue;
            }
            let open = |flags| {
                rustix::fs::openat(
                    folder,
                    name,
                    flags | OFlags::NOFOLLOW | OFlags::CLOEXEC,
                    Mode::empty(),
                )
            };
            let path = format!("{path}/{}", name.to_string_lossy());
            let read_result = match open(OFlags::DIRECTORY) {
                Ok(inner) if depth < MAX_DEPTH => {
                    self.search_folder(&inner, &path, depth + 1).map(Ok)?
                }
                Ok(_) => Ok(()),
                Err(_) => open(OFlags::PATH)
                    .map_err(io::Error::from)
                    .and_then(|handle| self.read_file(&handle)),
            };
            if read_result
                .is_err_and(|error| error.raw_os_error() == Some(Errno::IO.raw_os_error()))
            {
                self.found.push(path);
            }
        }
        Ok(())
    }

    /// Reads a file's data. Holes are skipped, since a guest can make a file of any length.
    fn read_file(&mut self, found: &OwnedFd) -> io::Result<()> {
        let file = reopen_regular_file(found)?;
        let mut offset = 0;
        // Drop the cached pages first, since they may still hold what the disk has lost.
        let _ = rustix::fs::fadvise(&file, 0, None, Advice::DontNeed);
        while self.context.check_cancelled().is_ok() {
            offset = match rustix::fs::seek(&file, SeekFrom::Data(offset)) {
                Err(Errno::NXIO) => break,
                found => found.unwrap_or(offset),
            };
            match rustix::io::pread(&file, self.chunk.as_mut_slice(), offset)? {
                0 => break,
                count => offset += count as u64,
            }
        }
        Ok(())
    }
}
