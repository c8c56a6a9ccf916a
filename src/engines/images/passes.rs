//! Imports a machine's root file system into a volume in several *passes*. The first pass copies
//! all files, and later ones only the changes. See docs/internals/transfers.md.
//!
//! A later pass is unpacked beside the root folder, and renamed into it only once it is complete.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use engine_protocol::session::MAX_BODY;
use engine_protocol::{ImportResult, ListedFile, Listing, MACHINE_ID_FILE};
use log_format::event::Problem;
use rustix::fs::{CWD, OFlags, RenameFlags, renameat_with};

use super::compression::with_decompressed;
use super::layer::{MAX_DEPTH, Role, Unpacker, is_folder, safe_relative_path};
use super::tar::bad_data;
use super::{
    SpaceGuard, attributes, finish_volume, folder, formats, image_problem, restrict_volume_to_root,
};
use crate::context::CallContext;
use crate::engine::FIRST_ID;
use crate::problem::{IoContext, invalid, quoted};
use crate::user::User;
use crate::volume::ROOTFS;
use crate::volume::root::{Access, Root};
use crate::{guest, records};

/// The folder of a volume in which a pass is unpacked. The next pass removes one that a crash left.
const STAGE: &str = "incoming";

/// The files of a pass, which are removed when this is dropped.
pub(crate) struct Staged {
    stage: PathBuf,
    /// The imported machine's root: the [`STAGE`] folder, or a subfolder of it.
    top: PathBuf,
    /// The paths that the pass removes; `None` if the pass has the whole root.
    removed: Option<Vec<PathBuf>>,
    /// A line for each file that was changed or skipped because a container cannot have it.
    adapted: Vec<String>,
}

/// The data of a pass.
pub(crate) struct Incoming<R> {
    pub(crate) input: R,
    /// Whether the input is incremental: the paths to remove, followed by the changed files.
    pub(crate) is_incremental: bool,
    /// The maximum size of the files.
    pub(crate) disk_bytes: Option<u64>,
    /// The user who decompresses the input.
    pub(crate) reader: User,
}

impl<R: Read + Send> Incoming<R> {
    /// Unpacks the pass beside the server's files, which stay unchanged. It succeeds only after the
    /// input has ended.
    pub(crate) fn stage(self, volume: &Path, context: &CallContext) -> Result<Staged, Problem> {
        self.unpack(volume, context).map_err(|problem| {
            Problem::new(
                problem.code,
                problem.detail.replace("the image", "the archive"),
            )
        })
    }

    fn unpack(self, volume: &Path, context: &CallContext) -> Result<Staged, Problem> {
        restrict_volume_to_root(volume)?;
        let stage = volume.join(STAGE);
        let mut input = BufReader::with_capacity(MAX_BODY, self.input);
        records::remove(&stage).failed_to("remove an earlier pass")?;
        let removed = self
            .is_incremental
            .then(|| read_removed_paths(&mut input))
            .transpose();
        let removed = removed.map_err(|error| image_problem("read the paths to remove", error))?;
        let mut staged = Staged {
            top: stage.clone(),
            stage,
            removed,
            adapted: Vec::new(),
        };
        let files = Root::create(&staged.stage)?;
        let mut space_guard = SpaceGuard::for_pool_of(&files)?.with_disk_limit(self.disk_bytes);
        let unpacker = with_decompressed(input, self.reader, context, |decompressed| {
            Unpacker::unpack_all(
                decompressed,
                Role::Machine,
                &files,
                &mut space_guard,
                context,
            )
        })?;
        if !self.is_incremental {
            let top = formats::root_of_machine(&staged.stage).and_then(|inner| {
                let top = staged.stage.join(inner);
                formats::refuse_old_systemd(&Root::open(&top.join("."))?).map(|()| top)
            });
            staged.top = unpacker.with_refusals(top)?;
        }
        // ACLs name the machine's accounts, but an incremental pass may lack /etc/passwd.
        let has_accounts =
            !self.is_incremental || files.find(Path::new("etc/passwd"), OFlags::empty()).is_ok();
        let system = if has_accounts {
            staged.top.join(".")
        } else {
            volume.join(ROOTFS)
        };
        staged.adapted = unpacker.finish(&Root::open(&system)?)?;
        Ok(staged)
    }
}

impl Staged {
    /// Refuses the files if they come from another machine than the volume's earlier passes.
    pub(crate) fn check_identity(&self, volume: &Path) -> Result<(), Problem> {
        let id_in = |top: PathBuf| {
            let (text, _) = Root::open(&top).ok()?.read_text(MACHINE_ID_FILE).ok()??;
            Some(text.trim().to_owned()).filter(|id| id.len() == 32)
        };
        match id_in(self.top.join(".")).zip(id_in(volume.join(ROOTFS))) {
            Some((staged_id, server_id)) if staged_id != server_id => Err(invalid(format!(
                "these files have the machine id {}, and the server has {}; name the machine from which it has come",
                quoted(staged_id),
                quoted(server_id)
            ))),
            Some(_) | None => Ok(()),
        }
    }

    /// Moves the staged files into the volume's root. No container may run on the volume.
    pub(crate) fn apply(self, volume: &Path) -> Result<ImportResult, Problem> {
        let rootfs = volume.join(ROOTFS);
        // An incremental pass contains only some of the files, so keep the earlier list.
        let mut adapted = if self.removed.is_some() {
            guest::adapted_files(volume)?
        } else {
            Vec::new()
        };
        adapted.extend_from_slice(&self.adapted);
        match &self.removed {
            Some(removed) => apply_changes(&self.top, removed, &rootfs),
            None => replace_root(&self.top, &rootfs),
        }
        .failed_to("put the files into the server")?;
        let root = Root::open(&rootfs)?;
        finish_volume(volume, &root, &formats::prepare_system(&root)?)?;
        guest::write_adapted_file_list(volume, adapted)?;
        guest::adapt_machine(volume)
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        if let Err(error) = records::remove(&self.stage) {
            tracing::warn!(%error, "cannot remove the files of a pass");
        }
    }
}

/// Reads NUL-terminated paths up to the first empty one.
fn read_removed_paths(input: &mut impl BufRead) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    let mut bytes_left = Listing::MAX_BYTES;
    loop {
        let mut path = Vec::new();
        let length = input.take(bytes_left).read_until(0, &mut path)?;
        bytes_left = bytes_left.saturating_sub((length + size_of::<PathBuf>()) as u64);
        match path.strip_suffix(b"\0") {
            Some([]) => return Ok(paths),
            Some(path) => match safe_relative_path(Path::new(OsStr::from_bytes(path)))? {
                path if path.file_name().is_none() => {
                    return Err(bad_data("one is the root folder"));
                }
                path => paths.push(path),
            },
            None if bytes_left == 0 => return Err(bad_data("they are too many")),
            None => return Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }
}

fn replace_root(top: &Path, rootfs: &Path) -> io::Result<()> {
    let top: PathBuf = top.components().collect();
    Access::root(0o755).apply(&top)?;
    if renameat_with(CWD, &top, CWD, rootfs, RenameFlags::EXCHANGE).is_ok() {
        return Ok(());
    }
    // A first pass has no root folder yet, and some versions of ZFS cannot exchange two names.
    records::remove(rootfs).and_then(|()| fs::rename(top, rootfs))
}

fn apply_changes(top: &Path, removed: &[PathBuf], rootfs: &Path) -> io::Result<()> {
    let root = Root::open(rootfs).map_err(io::Error::other)?;
    for path in removed
        .iter()
        .filter(|path| root.find(path, OFlags::NOFOLLOW).is_ok())
    {
        root.resolve_and_remove(path)?;
    }
    merge(&folder::open(top)?, &folder::open(rootfs)?, 0)
}

/// Moves the contents of one folder into another, without following links in either.
fn merge(from: &OwnedFd, into: &OwnedFd, depth: usize) -> io::Result<()> {
    if depth > MAX_DEPTH {
        return Err(bad_data("a path is too deep"));
    }
    let names: Vec<_> = fs::read_dir(records::path_of(from))?
        .map(|entry| Ok(entry?.file_name()))
        .collect::<io::Result<_>>()?;
    for name in names {
        let [new, old] = [from, into].map(|folder| records::path_of(folder).join(&name));
        let metadata = fs::symlink_metadata(&new)?;
        if metadata.is_dir() && is_folder(&old) {
            merge(&folder::open(&new)?, &folder::open(&old)?, depth + 1)?;
            for (name, _) in attributes::read(&old, FIRST_ID)? {
                rustix::fs::lremovexattr(&old, &name)?;
            }
            access_of(&metadata).apply(&old)?;
            for (name, value) in attributes::read(&new, FIRST_ID)? {
                attributes::set(&old, &name, &value, Role::Server)?;
            }
            File::open(&old)?.set_modified(metadata.modified()?)?;
        } else {
            if metadata.is_dir() || is_folder(&old) {
                records::remove(&old)?;
            }
            fs::rename(&new, &old)?;
        }
    }
    Ok(())
}

fn access_of(metadata: &Metadata) -> Access {
    let [uid, gid] = [metadata.uid(), metadata.gid()].map(|id| id.saturating_sub(FIRST_ID));
    Access {
        uid,
        gid,
        mode: metadata.mode() & 0o7777,
    }
}

/// Writes the [`Listing`] of a container's files.
pub(crate) fn write_listing(
    volume: &Path,
    out: impl Write,
    context: &CallContext,
) -> Result<(), Problem> {
    const ACTION: &str = "list the server's files";
    let top = folder::open(&volume.join(ROOTFS)).failed_to(ACTION)?;
    let mut out = BufWriter::with_capacity(MAX_BODY, out);
    let now = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    out.write_all(&Listing::first_record(now))
        .failed_to(ACTION)?;
    folder::visit_all(&top, context, |path, metadata| {
        let kind = metadata.file_type();
        let Access { uid, gid, mode } = access_of(metadata);
        let kinds = [
            (kind.is_file(), 'f'),
            (kind.is_dir(), 'd'),
            (kind.is_symlink(), 'l'),
            (kind.is_fifo(), 'p'),
        ];
        let Some((_, kind)) = kinds.into_iter().find(|(is_this_kind, _)| *is_this_kind) else {
            return Ok(());
        };
        let touched = Duration::new(
            metadata.ctime().try_into().unwrap_or(0),
            metadata.ctime_nsec().try_into().unwrap_or(0),
        );
        let listed = ListedFile {
            kind,
            mode,
            owner: (uid, gid),
            size: metadata.len(),
            modified: folder::modified_since_epoch(metadata),
            changed: touched,
        };
        out.write_all(&listed.to_record(path.as_os_str().as_bytes()))
    })?;
    out.flush().failed_to(ACTION)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_paths_to_remove_are_whole_and_lie_below_the_root() {
        let mut input = &b"./a b\0/c/d\0\0rest"[..];
        assert_eq!(
            read_removed_paths(&mut input).unwrap(),
            ["a b", "c/d"].map(PathBuf::from)
        );
        assert_eq!(input, b"rest");
        for damaged in ["", "a\0", "a\0b", "../a\0\0", "/\0\0"] {
            assert!(
                read_removed_paths(&mut damaged.as_bytes()).is_err(),
                "{damaged}"
            );
        }
    }
}
