//! Puts a received upload into a container.
//!
//! Every step of the plan is first staged under a temporary name in the folder where it belongs.
//! Only when all steps are staged are they renamed. The folders are recorded beforehand, so that
//! the next service can remove the staged files of a killed one.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Permissions};
use std::io;
use std::ops::Bound;
use std::os::fd::AsFd;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::thread;

use data_encoding::{BASE64, HEXLOWER};
use log_format::event::{Problem, ProblemCode};
use rustix::fs::{AtFlags, Gid, Mode, OFlags, ResolveFlags, Uid};
use rustix::io::Errno;
use rustix::thread::{capabilities, set_capabilities, set_thread_res_gid, set_thread_res_uid};
use serde::{Deserialize, Serialize};

use super::plan::{Plan, Step, open_folder};
use super::spool::{Entry, Spool};
use super::{MAX_DEPTH, quoted_path};
use crate::context::CallContext;
use crate::engine::{FIRST_ID, ServerDir};
use crate::problem::{IoContext, failed, invalid};
use crate::records;
use crate::volume::files::{FoundFile, GuestFiles, Storage};

/// The file in a server's folder that exists while an upload has staged files in the container.
const RECORD: &str = "upload.json";
/// The maximum size of folder paths in the record, which must stay small enough to be read again.
const MAX_RECORD_BYTES: usize = 3 << 20;
/// An upload may fill a tmpfs up to this size. The kernel charges that memory to the service, so
/// the container's own limit does not apply.
const MAX_MEMORY_BYTES: u64 = 256 << 20;

#[derive(Serialize, Deserialize)]
struct Record {
    /// The prefix of all temporary names. Its random part proves that a file belongs to this
    /// upload.
    prefix: String,
    /// The paths of the folders with staged files, in Base64, since a path need not be UTF-8.
    folders: BTreeSet<String>,
}

pub(in crate::service) fn has_staged_files(server_dir: &ServerDir) -> bool {
    server_dir.folder.join(RECORD).exists()
}

pub(super) fn run(
    server_dir: &ServerDir,
    files: &GuestFiles,
    plan: &Plan<'_>,
    context: &CallContext,
) -> Result<(), Problem> {
    let Record { prefix, .. } = write_record(server_dir, plan)?;
    let steps = || {
        plan.steps
            .iter()
            .zip(0_usize..)
            .map(|(step, number)| (step, format!("{prefix}{number}")))
    };
    let action_of =
        |step: &Step<'_>| format!("write {}", quoted_path(&step.folder.join(&step.name)));
    let stage_result = steps().try_for_each(|(step, temporary)| {
        let folder = open_folder(files, &step.folder)?;
        check_tmpfs_space(&folder, plan.spool, step)?;
        as_permitted_user(&folder, || {
            stage(&folder.handle, &temporary, plan.spool, step, context)
        })
        .failed_to(action_of(step))
    });
    let rename_result = stage_result
        .and_then(|()| context.check_cancelled())
        .and_then(|()| {
            steps().try_for_each(|(step, temporary)| {
                let folder = open_folder(files, &step.folder)?;
                let rename = || {
                    Ok(rustix::fs::renameat(
                        &folder.handle,
                        temporary,
                        &folder.handle,
                        &step.name,
                    )?)
                };
                as_permitted_user(&folder, rename).failed_to(action_of(step))
            })
        });
    if rename_result.is_ok() {
        return records::remove(&server_dir.folder.join(RECORD))
            .failed_to("record the end of the upload");
    }
    rename_result.and(remove_staged(server_dir, files))
}

fn write_record(server_dir: &ServerDir, plan: &Plan<'_>) -> Result<Record, Problem> {
    let mut random = [0; 8];
    getrandom::fill(&mut random)
        .map_err(|error| failed(format!("cannot make a random name: {error}")))?;
    let record = Record {
        prefix: format!(".palisade-upload-{}-", HEXLOWER.encode(&random)),
        folders: plan
            .steps
            .iter()
            .map(|step| BASE64.encode(step.folder.as_os_str().as_bytes()))
            .collect(),
    };
    if record
        .folders
        .iter()
        .map(|path| path.len() + 3)
        .sum::<usize>()
        > MAX_RECORD_BYTES
    {
        return Err(invalid(
            "the copy changes too many existing folders; copy it in parts",
        ));
    }
    fs::create_dir_all(&server_dir.folder).failed_to("make the server's folder")?;
    records::write(&server_dir.folder.join(RECORD), &record).map(|()| record)
}

/// The entries that a step creates, with their paths below the step's own entry.
fn entries_of<'a>(
    spool: &'a Spool,
    step: &'a Step<'_>,
) -> impl Iterator<Item = (&'a Path, &'a Entry)> {
    let from_step = spool
        .entries
        .range::<Path, _>((Bound::Included(step.source), Bound::Unbounded));
    from_step.map_while(|(path, entry)| Some((path.strip_prefix(step.source).ok()?, entry)))
}

fn check_tmpfs_space(folder: &FoundFile, spool: &Spool, step: &Step<'_>) -> Result<(), Problem> {
    if folder.storage != Storage::Memory {
        return Ok(());
    }
    let space = rustix::fs::fstatvfs(&folder.handle).failed_to("measure a file system")?;
    let used = space
        .f_blocks
        .saturating_sub(space.f_bfree)
        .saturating_mul(space.f_frsize);
    let bytes = entries_of(spool, step)
        .map(|(_, entry)| entry.bytes())
        .sum();
    // A file system that reports no size does not report its use either, so it counts as full.
    if space.f_blocks == 0 || used.saturating_add(bytes) > MAX_MEMORY_BYTES {
        let folder = quoted_path(&step.folder);
        let detail = format!(
            "{folder} is in memory, which a copy may fill only up to 256 MiB; copy to /var/tmp"
        );
        return Err(Problem::new(ProblemCode::NoSpace, detail));
    }
    Ok(())
}

/// Runs `work` as a user that may create files in this folder. A tmpfs that was mounted inside the
/// container takes new files only from the container's users.
fn as_permitted_user(
    folder: &FoundFile,
    work: impl FnOnce() -> io::Result<()> + Send,
) -> io::Result<()> {
    if folder.storage != Storage::Memory {
        return work();
    }
    // Linux keeps ids and capabilities for each thread, so only this short-lived thread changes its
    // user.
    let as_guest_root = || {
        let all_capabilities = capabilities(None)?;
        set_thread_res_gid(Gid::ROOT, Gid::from_raw(FIRST_ID), Gid::ROOT)?;
        set_thread_res_uid(Uid::ROOT, Uid::from_raw(FIRST_ID), Uid::ROOT)?;
        set_capabilities(None, all_capabilities)?;
        work()
    };
    thread::scope(|scope| {
        let joined = thread::Builder::new()
            .spawn_scoped(scope, as_guest_root)?
            .join();
        joined.unwrap_or_else(|_| Err(io::Error::other("a thread failed")))
    })
}

/// Creates the entries of a step under the name `temporary` in `folder`.
fn stage(
    folder: &File,
    temporary: &str,
    spool: &Spool,
    step: &Step<'_>,
    context: &CallContext,
) -> io::Result<()> {
    let uid = FIRST_ID + step.owner.0;
    let gid = FIRST_ID + step.owner.1;
    let set_owner_and_mode = |file: &File, mode: u32| {
        fchown(file, Some(uid), Some(gid))?;
        file.set_permissions(Permissions::from_mode(mode))
    };
    for (relative_path, entry) in entries_of(spool, step) {
        context.check_cancelled().map_err(io::Error::other)?;
        let path: PathBuf = [OsStr::new("."), OsStr::new(temporary)]
            .into_iter()
            .chain(relative_path)
            .collect();
        let (parent, name) = path
            .parent()
            .zip(path.file_name())
            .ok_or(io::ErrorKind::InvalidInput)?;
        let parent = open_below(folder, parent, OFlags::PATH | OFlags::DIRECTORY)?;
        match entry {
            Entry::File { number, mode, .. } => {
                let mut file = open_below(
                    &parent,
                    name,
                    OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL,
                )?;
                // On btrfs this shares the blocks instead of copying them.
                io::copy(&mut spool.open(*number)?, &mut file)?;
                set_owner_and_mode(&file, step.kept_mode.unwrap_or(*mode))?;
                // Sync a file that replaces another, so that a power cut leaves the old or the new
                // contents.
                step.kept_mode.map(|_| file.sync_all()).transpose()?;
            }
            Entry::Folder { mode } => {
                rustix::fs::mkdirat(&parent, name, Mode::RWXU)?;
                set_owner_and_mode(&open_below(&parent, name, OFlags::DIRECTORY)?, *mode)?;
            }
            Entry::Link { target } => {
                rustix::fs::symlinkat(target, &parent, name)?;
                let link = open_below(&parent, name, OFlags::PATH)?;
                // The guest may have replaced the link with another file by now.
                if link.metadata()?.is_symlink() {
                    let uid = Some(Uid::from_raw(uid));
                    let gid = Some(Gid::from_raw(gid));
                    rustix::fs::chownat(&link, "", uid, gid, AtFlags::EMPTY_PATH)?;
                }
            }
        }
    }
    Ok(())
}

/// Opens a path below a folder, without following a link or entering another mount.
fn open_below(folder: &impl AsFd, path: impl AsRef<Path>, flags: OFlags) -> io::Result<File> {
    let mode = if flags.contains(OFlags::CREATE) {
        Mode::RUSR | Mode::WUSR
    } else {
        Mode::empty()
    };
    let resolve_flags = ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS | ResolveFlags::NO_XDEV;
    Ok(rustix::fs::openat2(
        folder,
        path.as_ref(),
        flags | OFlags::NOFOLLOW | OFlags::CLOEXEC,
        mode,
        resolve_flags,
    )?
    .into())
}

/// Removes the staged files that the server's record names, and then the record.
pub(super) fn remove_staged(server_dir: &ServerDir, files: &GuestFiles) -> Result<(), Problem> {
    let path = server_dir.folder.join(RECORD);
    let Some(Record { prefix, folders }) = records::read(&path)? else {
        return Ok(());
    };
    let mut result = Ok(());
    for encoded in folders {
        let folder = PathBuf::from(OsString::from_vec(
            BASE64.decode(encoded.as_bytes()).unwrap_or_default(),
        ));
        // If the folder is gone, its staged files are gone too.
        let Ok(found) = open_folder(files, &folder) else {
            continue;
        };
        let removed = remove_entries(&found.handle, &prefix, MAX_DEPTH);
        result = result.and(removed.failed_to(format_args!(
            "remove an upload's files in {}",
            quoted_path(&folder)
        )));
    }
    // Only the guest can make the removal fail, so another attempt would not help.
    records::remove(&path)
        .failed_to("record the end of the upload")
        .and(result)
}

/// Removes the entries of a folder whose names begin with `prefix`, down to `levels` levels.
fn remove_entries(folder: &File, prefix: &str, levels: usize) -> io::Result<()> {
    for entry in fs::read_dir(records::path_of(folder))? {
        let name = entry?.file_name();
        if !name.as_bytes().starts_with(prefix.as_bytes()) {
            continue;
        }
        match rustix::fs::unlinkat(folder, &name, AtFlags::empty()) {
            Err(Errno::ISDIR) if levels > 0 => {
                remove_entries(
                    &open_below(folder, &name, OFlags::PATH | OFlags::DIRECTORY)?,
                    "",
                    levels - 1,
                )?;
                rustix::fs::unlinkat(folder, &name, AtFlags::REMOVEDIR)?;
            }
            Ok(()) | Err(Errno::NOENT) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}
