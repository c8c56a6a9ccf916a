//! Reads and writes a container's files as the host's root, without escaping the container.
//!
//! The kernel resolves every path as if the container's root were `/`, so no link leads out. The
//! last part of a path is never followed when writing. Only [`Root::find`] and
//! [`Root::open_or_create_folder`] may be used while a container runs on these files.

use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown, symlink};
use std::path::{Path, PathBuf};

use log_format::event::Problem;
use rustix::fs::{Mode, OFlags, ResolveFlags, openat2};
use rustix::io::Errno;

use crate::engine::{FIRST_ID, IDS};
use crate::problem::{IoContext, quoted};
use crate::records;

/// The maximum number of attempts at one path lookup. `openat2` returns `EAGAIN` if something was
/// renamed or mounted during a lookup with `..`.
const MAX_LOOKUPS: usize = 100;

pub(crate) struct Root(OwnedFd);

/// A file's owner and mode, with the ids as the container sees them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Access {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) mode: u32,
}

/// A path through `/proc/self/fd` to an entry in a container's folder. The folder is kept open, so
/// that the path stays valid.
pub(crate) struct ResolvedPath {
    _folder: OwnedFd,
    pub(crate) path: PathBuf,
}

impl Access {
    pub(crate) const fn root(mode: u32) -> Self {
        Self {
            uid: 0,
            gid: 0,
            mode,
        }
    }

    /// Sets this owner and mode on a file that was just made.
    pub(crate) fn apply(self, path: &Path) -> io::Result<()> {
        if self.uid.max(self.gid) >= IDS {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("its owner is not below {IDS}"),
            ));
        }
        lchown(path, Some(FIRST_ID + self.uid), Some(FIRST_ID + self.gid))?;
        if fs::symlink_metadata(path)?.is_symlink() {
            return Ok(());
        }
        fs::set_permissions(path, Permissions::from_mode(self.mode & 0o7777))
    }
}

impl Root {
    pub(crate) fn create(path: &Path) -> Result<Self, Problem> {
        fs::create_dir(path)
            .and_then(|()| Access::root(0o755).apply(path))
            .failed_to("make the root folder")?;
        Self::open(path)
    }

    pub(crate) fn open(path: &Path) -> Result<Self, Problem> {
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        rustix::fs::open(path, flags, Mode::empty())
            .map(Self)
            .failed_to("open the volume's root folder")
    }

    pub(crate) fn find(&self, path: &Path, flags: OFlags) -> io::Result<OwnedFd> {
        let path = Path::new("./").join(path);
        let flags = flags | OFlags::PATH | OFlags::CLOEXEC;
        let resolve_flags = ResolveFlags::IN_ROOT | ResolveFlags::NO_MAGICLINKS;
        let mut lookups =
            (0..MAX_LOOKUPS).map(|_| openat2(&self.0, &path, flags, Mode::empty(), resolve_flags));
        Ok(lookups
            .find(|found| !matches!(found, Err(Errno::AGAIN)))
            .unwrap_or(Err(Errno::AGAIN))?)
    }

    /// Opens a folder, and first makes it and its parents if they are missing. This is also safe
    /// while the container runs, since a new folder gets its owner through a descriptor.
    pub(crate) fn open_or_create_folder(&self, path: &Path) -> io::Result<OwnedFd> {
        if let Ok(found) = self.find(path, OFlags::DIRECTORY) {
            return Ok(found);
        }
        let mut walked = PathBuf::new();
        let mut folder = self.0.try_clone()?;
        for part in path {
            walked.push(part);
            folder = match self.find(&walked, OFlags::DIRECTORY) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    rustix::fs::mkdirat(&folder, part, Mode::RWXU).map_err(
                        |error| match error {
                            Errno::EXIST => {
                                let message = format!(
                                    "{} is a link to nothing",
                                    quoted(Path::new("/").join(&walked).display())
                                );
                                io::Error::new(io::ErrorKind::AlreadyExists, message)
                            }
                            other => other.into(),
                        },
                    )?;
                    let new_folder = self.find(&walked, OFlags::DIRECTORY | OFlags::NOFOLLOW)?;
                    Access::root(0o755).apply(&records::path_of(&new_folder).join("."))?;
                    new_folder
                }
                found => found?,
            };
        }
        Ok(folder)
    }

    /// Whether a folder's path contains a link, and resolves to a depth of more than `levels`. If
    /// the path contains a link, the folder is created if needed.
    pub(crate) fn is_deeper_through_links(&self, path: &Path, levels: usize) -> io::Result<bool> {
        let flags = OFlags::PATH | OFlags::CLOEXEC;
        let no_links = ResolveFlags::IN_ROOT | ResolveFlags::NO_SYMLINKS;
        if !matches!(
            openat2(
                &self.0,
                Path::new("./").join(path),
                flags,
                Mode::empty(),
                no_links
            ),
            Err(Errno::LOOP)
        ) {
            return Ok(false);
        }
        let identity =
            |folder: &OwnedFd| rustix::fs::fstat(folder).map(|stat| (stat.st_dev, stat.st_ino));
        let top = identity(&self.0)?;
        let mut folder = self.open_or_create_folder(path)?;
        for _ in 0..levels {
            if identity(&folder)? == top {
                return Ok(false);
            }
            folder = rustix::fs::openat(&folder, "..", flags, Mode::empty())?;
        }
        Ok(true)
    }

    /// Resolves a path to a name in an open folder. The folder is made if needed.
    pub(crate) fn resolve(&self, path: &Path) -> io::Result<ResolvedPath> {
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "it names no file",
            ));
        };
        let folder = self.open_or_create_folder(parent)?;
        Ok(ResolvedPath {
            path: records::path_of(&folder).join(name),
            _folder: folder,
        })
    }

    /// Resolves a path to a name in an open folder, and removes whatever has that name.
    pub(crate) fn resolve_and_remove(&self, path: &Path) -> io::Result<ResolvedPath> {
        let resolved = self.resolve(path)?;
        records::remove(&resolved.path)?;
        Ok(resolved)
    }

    pub(crate) fn write(
        &self,
        path: &Path,
        access: Access,
        mut contents: impl Read,
    ) -> io::Result<File> {
        let resolved = self.resolve_and_remove(path)?;
        let mut file = File::create_new(&resolved.path)?;
        io::copy(&mut contents, &mut file)?;
        access.apply(&resolved.path)?;
        Ok(file)
    }

    pub(crate) fn create_symlink(
        &self,
        path: &Path,
        access: Access,
        target: &Path,
    ) -> io::Result<()> {
        let resolved = self.resolve_and_remove(path)?;
        symlink(target, &resolved.path)?;
        access.apply(&resolved.path)
    }

    /// Writes a text file whose contents come from the service, not from the image.
    pub(crate) fn write_text(&self, path: &str, access: Access, text: &str) -> Result<(), Problem> {
        self.write(Path::new(path), access, text.as_bytes())
            .map(drop)
            .failed_to(format_args!("write /{path}"))
    }

    /// Reads a small text file, with its owner and mode; `None` if there is no such file.
    pub(crate) fn read_text(&self, path: &str) -> Result<Option<(String, Access)>, Problem> {
        let read = || {
            let file = records::reopen_regular_file(&self.find(Path::new(path), OFlags::empty())?)?;
            let metadata = file.metadata()?;
            let to_guest_id =
                |id: u32| id.checked_sub(FIRST_ID).filter(|id| *id < IDS).unwrap_or(0);
            let access = Access {
                uid: to_guest_id(metadata.uid()),
                gid: to_guest_id(metadata.gid()),
                mode: metadata.mode(),
            };
            io::Result::Ok((
                String::from_utf8_lossy(&records::read_limited(file)?).into_owned(),
                access,
            ))
        };
        match read() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            other => other
                .map(Some)
                .failed_to(format_args!("read /{path} of the image")),
        }
    }
}
