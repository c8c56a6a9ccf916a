//! Works out where the entries of an upload go, as `cp -r` would. It changes nothing.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use engine_protocol::session::{GuestPath, Replaced};
use log_format::event::Problem;
use rustix::fs::{Mode, OFlags, openat};

use super::spool::{Entry, Spool};
use super::{lookup_problem, quoted_path, special_file_problem};
use crate::problem::{invalid, missing};
use crate::records;
use crate::volume::files::{FoundFile, GuestFiles, Storage};

/// The maximum number of links that are followed at the end of a path, as in Linux.
const MAX_LINKS: usize = 40;
/// The maximum size of the paths of all steps. Links in the container can make these paths long.
const MAX_TOTAL_PATH_BYTES: usize = 16 << 20;

pub(super) struct Plan<'a> {
    pub(super) spool: &'a Spool,
    pub(super) steps: Vec<Step<'a>>,
}

/// One rename in an existing folder: of a file, of a link, or of a new folder with its contents.
pub(super) struct Step<'a> {
    /// The key of the entry in [`Spool::entries`].
    pub(super) source: &'a Path,
    pub(super) folder: PathBuf,
    pub(super) name: OsString,
    /// The user and the group of the new entries, as the container sees them.
    pub(super) owner: (u32, u32),
    /// The mode of the file that this step replaces.
    pub(super) kept_mode: Option<u32>,
    is_replacing: bool,
}

/// A name in an existing folder of the container, and the file that has this name now, if any.
struct Target {
    folder_path: PathBuf,
    folder: FoundFile,
    name: OsString,
    existing: Option<FoundFile>,
}

/// Refuses an upload whose path cannot work, whatever data follows.
pub(super) fn check_target(files: &GuestFiles, request: &GuestPath) -> Result<(), Problem> {
    let path = Path::new(&request.path);
    match files.find(path) {
        Ok(found)
            if found.storage == Storage::Special
                || !(found.metadata.is_dir() || found.metadata.is_file()) =>
        {
            Err(special_file_problem(path))
        }
        Ok(found) if found.metadata.is_dir() && !request.is_archive => Err(is_folder_problem(path)),
        Ok(_) => Ok(()),
        Err(error) if request.path.ends_with('/') && !request.is_archive => {
            Err(lookup_problem(path, error))
        }
        Err(_) => Target::follow_links(files, path).map(drop),
    }
}

impl<'a> Plan<'a> {
    pub(super) fn new(
        files: &GuestFiles,
        request: &GuestPath,
        spool: &'a Spool,
    ) -> Result<Self, Problem> {
        let path = Path::new(&request.path);
        let is_folder = |path: &Path| files.find(path).is_ok_and(|found| found.metadata.is_dir());
        let top = match &spool.top_name {
            Some(name) if is_folder(path) => path.join(name),
            // A trailing slash means a folder, so a file must not be stored under that name.
            _ if request.path.ends_with('/')
                && !matches!(spool.entries.values().next(), Some(Entry::Folder { .. })) =>
            {
                return Err(no_folder_problem(path));
            }
            Some(_) | None => path.to_owned(),
        };
        let mut steps = Vec::<Step<'a>>::new();
        let mut path_bytes = 0;
        for (source, entry) in &spool.entries {
            let path: PathBuf = top.iter().chain(source).collect();
            let is_in_new_folder = steps
                .last()
                .is_some_and(|step| source.starts_with(step.source));
            if is_in_new_folder || (matches!(entry, Entry::Folder { .. }) && is_folder(&path)) {
                continue;
            }
            let step = Step::new(files, &path, source, entry)?;
            path_bytes += step.folder.as_os_str().len();
            if path_bytes > MAX_TOTAL_PATH_BYTES {
                return Err(invalid(
                    "the paths of the copy are longer than 16 MiB in all; copy the folder in parts",
                ));
            }
            steps.push(step);
        }
        Ok(Self { spool, steps })
    }

    pub(super) fn replaced(&self) -> Replaced {
        let steps = || self.steps.iter().filter(|step| step.is_replacing);
        let path = |step: &Step<'_>| {
            step.folder
                .join(&step.name)
                .to_string_lossy()
                .chars()
                .take(Replaced::MAX_CHARACTERS)
                .collect()
        };
        Replaced {
            paths: steps().take(Replaced::MAX_PATHS).map(path).collect(),
            count: steps().count(),
        }
    }
}

impl<'a> Step<'a> {
    fn new(
        files: &GuestFiles,
        path: &Path,
        source: &'a Path,
        entry: &Entry,
    ) -> Result<Self, Problem> {
        // A link of the archive replaces a link in the container. A file is written through it.
        let target = match entry {
            Entry::Link { .. } => Target::at(files, path)?,
            Entry::File { .. } | Entry::Folder { .. } => Target::follow_links(files, path)?,
        };
        let replaced = match (entry, &target.existing) {
            (_, None) => None,
            (_, Some(old)) if old.metadata.is_dir() => return Err(is_folder_problem(path)),
            (_, Some(old))
                if old.storage == Storage::Special
                    || !(old.metadata.is_file() || old.metadata.is_symlink()) =>
            {
                return Err(special_file_problem(path));
            }
            (Entry::Folder { .. }, Some(_)) => {
                return Err(invalid(format!(
                    "{} is a file in the server, so a folder cannot replace it",
                    quoted_path(path)
                )));
            }
            (Entry::Link { .. }, Some(_)) => None,
            (Entry::File { .. }, Some(old)) => Some(old),
        };
        Ok(Self {
            source,
            is_replacing: target.existing.is_some(),
            owner: replaced.unwrap_or(&target.folder).owner(),
            kept_mode: replaced.map(|old| old.metadata.mode() & 0o7777),
            folder: target.folder_path,
            name: target.name,
        })
    }
}

impl Target {
    /// Follows the links at the end of a path. The last link may lead to a missing file.
    fn follow_links(files: &GuestFiles, path: &Path) -> Result<Self, Problem> {
        let mut target = Self::at(files, path)?;
        for _ in 0..MAX_LINKS {
            if !target
                .existing
                .as_ref()
                .is_some_and(|found| found.metadata.is_symlink())
            {
                return Ok(target);
            }
            let link = records::path_of(&target.folder.handle).join(&target.name);
            let next = fs::read_link(link).map_err(|error| lookup_problem(path, error))?;
            target = Self::at(files, &target.folder_path.join(next))?;
        }
        Err(lookup_problem(path, rustix::io::Errno::LOOP.into()))
    }

    fn at(files: &GuestFiles, path: &Path) -> Result<Self, Problem> {
        let (Some(folder_path), Some(name)) = (path.parent(), path.file_name()) else {
            return Err(invalid(format!(
                "{} names no file; end the path with a name",
                quoted_path(path)
            )));
        };
        let folder = open_folder(files, folder_path)?;
        let existing =
            find_in(files, &folder, name).map_err(|error| lookup_problem(path, error))?;
        Ok(Self {
            folder_path: folder_path.to_owned(),
            folder,
            name: name.to_owned(),
            existing,
        })
    }
}

/// Looks up a folder that an upload may write to.
pub(super) fn open_folder(files: &GuestFiles, path: &Path) -> Result<FoundFile, Problem> {
    match files.find(path) {
        Ok(found) if found.storage == Storage::Special => Err(special_file_problem(path)),
        Ok(found) if found.metadata.is_dir() => Ok(found),
        Ok(_) => Err(invalid(format!(
            "{} is a file, not a folder",
            quoted_path(path)
        ))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(no_folder_problem(path)),
        Err(error) => Err(lookup_problem(path, error)),
    }
}

/// Looks up one name in a folder, and does not follow a link.
fn find_in(files: &GuestFiles, folder: &FoundFile, name: &OsStr) -> io::Result<Option<FoundFile>> {
    match openat(
        &folder.handle,
        name,
        OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC,
        Mode::empty(),
    ) {
        Err(rustix::io::Errno::NOENT) => Ok(None),
        other => files.describe(other?.into()).map(Some),
    }
}

fn no_folder_problem(path: &Path) -> Problem {
    missing(format!(
        "the server has no folder {}; make it first",
        quoted_path(path)
    ))
}

fn is_folder_problem(path: &Path) -> Problem {
    invalid(format!(
        "{} is a folder in the server, so a file cannot replace it; add the file's name to the path",
        quoted_path(path)
    ))
}
