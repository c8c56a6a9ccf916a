//! Snapshots of the subvolumes that a guest has made. btrfs leaves them out of a snapshot and puts
//! an empty stub in their place, so each gets a snapshot of its own, whose files are then reflinked
//! over the stub.
//!
//! The guest controls every path here. So it is opened without following a link, and programs get
//! the descriptor as their standard input.

use std::fs::{File, FileTimes};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::thread;

use log_format::event::{Problem, ProblemCode};
use rustix::fs::{AtFlags, IFlags, Mode, OFlags, ResolveFlags};

use super::subvolumes::{self, MAX_NESTED};
use crate::context::CallContext;
use crate::files::{self, failed};
use crate::problem::{self, quoted};
use crate::program::{command, run};

/// How many snapshots are taken at once. They share a transaction, which keeps the pause short.
const PARALLEL_SNAPSHOTS: usize = 16;
/// The path of a program's standard input.
const INPUT: &str = "/proc/self/fd/0";
/// The name of the volume's writable snapshot, in the folder in which a snapshot is assembled.
pub(super) const VOLUME_SNAPSHOT_NAME: &str = "whole";
/// The name of the folder that holds the snapshots of the nested subvolumes, named by number.
const NESTED_SNAPSHOTS_DIR: &str = "parts";

/// A subvolume that a guest has created inside its volume.
pub(super) struct NestedSubvolume {
    number: usize,
    /// The path, relative to the volume.
    path: PathBuf,
}

/// Takes snapshots of a frozen volume and of the subvolumes at these paths, in a new subvolume
/// `folder`.
pub(super) fn capture(
    volume: &Path,
    paths: Vec<PathBuf>,
    folder: &Path,
) -> Result<Vec<NestedSubvolume>, Problem> {
    let parts: Vec<_> = paths
        .into_iter()
        .enumerate()
        .map(|(number, path)| NestedSubvolume { number, path })
        .collect();
    if let Some(part) = parts.get(MAX_NESTED) {
        return Err(part.error_with_path(&problem::invalid(format!(
            "the server has more than {MAX_NESTED} subvolumes"
        ))));
    }
    subvolumes::create(folder)?;
    files::make_folder(&folder.join(NESTED_SNAPSHOTS_DIR))?;
    subvolumes::snapshot_writable(volume, &folder.join(VOLUME_SNAPSHOT_NAME))?;
    let top = &File::open(volume).map_err(failed("open the volume"))?;
    for batch in parts.chunks(PARALLEL_SNAPSHOTS) {
        thread::scope(|scope| {
            let threads: Vec<_> = batch
                .iter()
                .map(|part| scope.spawn(|| part.capture(top, folder)))
                .collect();
            batch.iter().zip(threads).try_for_each(|(part, thread)| {
                let result = thread
                    .join()
                    .unwrap_or_else(|_| Err(problem::failed("its thread has failed")));
                result.map_err(|problem| part.error_with_path(&problem))
            })
        })?;
    }
    Ok(parts)
}

/// Reserves inode numbers for the files that [`copy_into_snapshot`] will make.
pub(super) fn reserve_inode_numbers(
    volume: &Path,
    folder: &Path,
    context: &CallContext,
) -> Result<(), Problem> {
    let volume_snapshot =
        File::open(folder.join(VOLUME_SNAPSHOT_NAME)).map_err(failed("open the snapshot"))?;
    let mut count = command("du");
    count
        .args(["--summarize", "--inodes", "--count-links"])
        .arg(folder.join(NESTED_SNAPSHOTS_DIR));
    let count = run(&mut count, context)?
        .split_whitespace()
        .next()
        .and_then(|word| word.parse().ok());
    let count = count.ok_or_else(|| problem::failed("`du` gives no number of files"))?;
    skip_inode_numbers(volume, &volume_snapshot, count, context)
        .map_err(failed("prepare the copies of subvolumes"))
}

/// Copies the subvolumes' snapshots as plain folders into the snapshot [`VOLUME_SNAPSHOT_NAME`] in
/// `folder`. The guest runs meanwhile.
pub(super) fn copy_into_snapshot(
    folder: &Path,
    parts: &[NestedSubvolume],
    context: &CallContext,
) -> Result<(), Problem> {
    let volume_snapshot =
        File::open(folder.join(VOLUME_SNAPSHOT_NAME)).map_err(failed("open the snapshot"))?;
    parts.iter().try_for_each(|part| {
        part.copy_into_snapshot(&volume_snapshot, folder, context)
            .map_err(|problem| part.error_with_path(&problem))
    })
}

/// Makes the volume skip its next `count` inode numbers, and ends its transaction. `btrfs send`
/// treats two files as the same if they share an inode number and a transaction. The snapshot
/// allocates the same numbers as the volume, so a copied file could otherwise be mistaken for one
/// that the guest creates at that moment.
fn skip_inode_numbers(
    volume: &Path,
    volume_snapshot: &File,
    count: u64,
    context: &CallContext,
) -> io::Result<()> {
    let next_inode = |folder: &File| {
        let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
        File::from(rustix::fs::openat(folder, ".", flags, Mode::empty())?)
            .metadata()
            .map(|file| file.ino())
    };
    let volume = File::open(volume)?;
    let last_inode = next_inode(volume_snapshot)?.saturating_add(count);
    while next_inode(&volume)? < last_inode {
        context.check_cancelled().map_err(io::Error::other)?;
    }
    Ok(rustix::fs::syncfs(volume)?)
}

impl NestedSubvolume {
    fn snapshot_path(&self, folder: &Path) -> PathBuf {
        folder
            .join(NESTED_SNAPSHOTS_DIR)
            .join(self.number.to_string())
    }

    fn capture(&self, volume: &File, folder: &Path) -> Result<(), Problem> {
        let subvolume = open_beneath(volume, &self.path).map_err(failed("open it"))?;
        btrfs_calls::snapshot(&subvolume, &self.snapshot_path(folder), true)
            .map_err(failed("take its snapshot"))
    }

    fn copy_into_snapshot(
        &self,
        volume_snapshot: &File,
        folder: &Path,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let source = self.snapshot_path(folder);
        let target_folder = self
            .replace_stub(volume_snapshot, &source)
            .map_err(failed("make its folder"))?;
        let mut copy = command("cp");
        // Without `--preserve=xattr`, `cp` silently skips attributes that it cannot copy.
        copy.args([
            "--archive",
            "--preserve=xattr",
            "--reflink=auto",
            "--no-target-directory",
        ]);
        run(
            copy.arg(source)
                .arg(format!("{INPUT}/."))
                .stdin(target_folder),
            context,
        )
        .map(drop)
    }

    /// Replaces the subvolume's stub with an empty folder.
    fn replace_stub(&self, volume_snapshot: &File, source: &Path) -> io::Result<File> {
        let (parent, name) = self
            .path
            .parent()
            .zip(self.path.file_name())
            .ok_or(io::ErrorKind::NotFound)?;
        let parent = open_beneath(volume_snapshot, &Path::new(".").join(parent))?;
        let parent_metadata = parent.metadata()?;
        rustix::fs::unlinkat(&parent, name, AtFlags::REMOVEDIR)?;
        rustix::fs::mkdirat(&parent, name, Mode::RWXU)?;
        parent.set_times(
            FileTimes::new()
                .set_accessed(parent_metadata.accessed()?)
                .set_modified(parent_metadata.modified()?),
        )?;
        let target_folder = open_beneath(&parent, Path::new(name))?;
        // Copy the NOCOW flag: new files inherit it, and a reflink needs it equal on both files.
        let no_cow = rustix::fs::ioctl_getflags(File::open(source)?)? & IFlags::NOCOW;
        rustix::fs::ioctl_setflags(&target_folder, no_cow)?;
        Ok(target_folder)
    }

    fn error_with_path(&self, problem: &Problem) -> Problem {
        let path = quoted(Path::new("/").join(&self.path).display());
        let remedy = match problem.code == ProblemCode::NoSpace {
            true => "make room in the pool",
            false => "move its files into a plain folder",
        };
        Problem::new(
            problem.code,
            format!("cannot copy the subvolume {path} of the volume; {remedy}: {problem}"),
        )
    }
}

fn open_beneath(folder: &File, path: &Path) -> io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let resolve_flags = ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS | ResolveFlags::NO_XDEV;
    Ok(rustix::fs::openat2(folder, path, flags, Mode::empty(), resolve_flags)?.into())
}
