//! Fetches a backup, or one path of it, into an empty draft. The backup may be hostile.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown};
use std::path::{Component, Path, PathBuf};

use engine_protocol::Manifest;
use log_format::event::{EngineKind, Problem, ProblemCode};
use serde::Deserialize;

use super::call::Call;
use super::failure::{Cause, Failure};
use super::snapshots::Backup;
use super::{Repository, sandbox};
use crate::engine::FIRST_ID;
use crate::problem::{IoContext, invalid, quoted};
use crate::qemu::{convert, identity};
use crate::stores::{Capacity, DISK, RAW_DISK};
use crate::volume::ROOTFS;
use crate::volume::root::Root;
use crate::{program, records};

/// The owner that a container sees on a file of the host's root.
const UNKNOWN_ID: u32 = 65_534;
/// The maximum number of files beside a container's root folder or a machine's disk.
const MAX_TOP_FILES: usize = 32;
/// The maximum number of links that are followed on the way to one file. Each costs two calls of
/// restic.
const MAX_LINKS: usize = 8;

/// A line of `restic ls --json`.
#[derive(Deserialize)]
struct Node {
    path: PathBuf,
    #[serde(rename = "type")]
    kind: String,
}

impl Repository<'_> {
    /// Fills an empty draft with the volume in a backup.
    pub(crate) fn restore(&self, backup: &Backup, draft: &Path) -> Result<(), Problem> {
        self.fetch(backup, draft, None)?;
        records::remove(&draft.join(Manifest::FILE)).failed_to("remove the manifest")?;
        let is_container = backup.stored.manifest.engine == EngineKind::Lxc;
        chown_top_files(draft, is_container)?;
        if !is_container {
            identity::inherit(draft, backup.stored.manifest.id)?;
            return convert::convert_in_draft(DISK, "qcow2", draft, None, self.context);
        }
        // The only owner outside the container that the sandbox can give a file is the host's root.
        let mut find = program::command("find");
        let unknown = (FIRST_ID + UNKNOWN_ID).to_string();
        find.current_dir(draft).args([
            ROOTFS, "-uid", "0", "-exec", "chown", "-h", &unknown, "{}", "+", ",",
        ]);
        find.args(["-gid", "0", "-exec", "chgrp", "-h", &unknown, "{}", "+"]);
        program::run(&mut find, self.context).map(drop)
    }

    /// Fetches one file or folder of a container, and the links that lead to it. The draft lacks
    /// the path afterwards if the backup does.
    pub(crate) fn restore_path(
        &self,
        backup: &Backup,
        draft: &Path,
        path: &Path,
    ) -> Result<(), Problem> {
        let top = Path::new("/").join(ROOTFS);
        fs::create_dir(draft.join(ROOTFS)).failed_to("make the root folder")?;
        let mut wanted = resolve_in_root(Path::new(""), path);
        for _ in 0..=MAX_LINKS {
            let Some(link) = self.first_link(backup, &top.join(&wanted))? else {
                return self.fetch(backup, draft, Some(&top.join(&wanted)));
            };
            self.fetch(backup, draft, Some(&link))?;
            let link = link.strip_prefix(&top).unwrap_or(&link);
            let resolved_link = Root::open(&draft.join(ROOTFS))?.resolve(link);
            let target = resolved_link
                .and_then(|resolved_link| fs::read_link(&resolved_link.path))
                .failed_to("read a link in the backup")?;
            let rest = wanted.strip_prefix(link).unwrap_or(Path::new(""));
            wanted = resolve_in_root(link.parent().unwrap_or(link), &target.join(rest));
        }
        Err(invalid(format!(
            "{} leads through more than {MAX_LINKS} links",
            quoted(path.display())
        )))
    }

    /// The first prefix of `path` that is a link in the backup.
    fn first_link(&self, backup: &Backup, path: &Path) -> Result<Option<PathBuf>, Problem> {
        let mut call = Call::reading(&["ls", "--json", &backup.id]);
        call.arguments.extend(
            path.ancestors()
                .skip(1)
                .map(|folder| folder.display().to_string()),
        );
        let mut link = None;
        self.run(&call, &mut |line| {
            let node = serde_json::from_slice::<Node>(line).ok();
            let found = node.filter(|node| node.kind == "symlink" && path.starts_with(&node.path));
            link = link.take().or(found.map(|node| node.path));
        })?;
        Ok(link)
    }

    fn fetch(
        &self,
        backup: &Backup,
        draft: &Path,
        only_path: Option<&Path>,
    ) -> Result<(), Problem> {
        let restrict_draft = || {
            lchown(draft, Some(0), Some(0))?;
            fs::set_permissions(draft, Permissions::from_mode(0o700))
        };
        restrict_draft().failed_to("close the volume")?;
        let total = if only_path.is_none() {
            backup.stored.bytes
        } else {
            None
        };
        let watch = |written: u64| {
            self.context
                .report_progress(written.min(total.unwrap_or(written)), total);
            Capacity::of(draft)?.check_fits("the backup", 0)
        };
        let arguments = ["restore", &backup.id, "--target", sandbox::SERVER];
        let mut call = Call {
            folder: Some(draft),
            on_bytes_written: Some(&watch),
            ..Call::reading(&arguments)
        };
        call.arguments
            .extend(only_path.map(|path| format!("--include={}", include_pattern(path))));
        if self.help("restore")?.contains("--sparse") {
            call.arguments.push("--sparse".to_owned());
        }
        let result = self.run(&call, &mut |_| {});
        // Restrict the draft's permissions again, since a link in the backup may have led restic to
        // change the draft's own folder.
        restrict_draft().failed_to("close the volume")?;
        match result {
            Err(Failure {
                cause: Cause::Full, ..
            }) => Err(Problem::new(
                ProblemCode::NoSpace,
                "the backup does not fit into the pool; make room in the pool, or choose a larger one",
            )),
            other => Ok(other?),
        }
    }
}

/// Makes the host the owner of the files beside the root folder. Refuses anything but plain files
/// there, since a guest could change its own `launch.json` through a link.
fn chown_top_files(draft: &Path, is_container: bool) -> Result<(), Problem> {
    let action = "read the restored files";
    for (count, entry) in fs::read_dir(draft).failed_to(action)?.enumerate() {
        let entry = entry.failed_to(action)?;
        let name = entry.file_name();
        let metadata = entry.metadata().failed_to(action)?;
        if is_container && name == ROOTFS && metadata.is_dir() {
            continue;
        }
        if count >= MAX_TOP_FILES
            || !metadata.is_file()
            || metadata.nlink() > 1
            || name == ROOTFS
            || name == RAW_DISK
        {
            let name = quoted(name.to_string_lossy().escape_debug());
            return Err(invalid(format!(
                "the backup holds {name}, which no volume has"
            )));
        }
        lchown(entry.path(), Some(0), Some(0)).failed_to(action)?;
        fs::set_permissions(entry.path(), Permissions::from_mode(0o600)).failed_to(action)?;
    }
    Ok(())
}

/// Resolves `path` from `folder`. The result is relative to the container's root, and stays in it.
fn resolve_in_root(folder: &Path, path: &Path) -> PathBuf {
    let mut result = folder.to_owned();
    for part in path.components() {
        match part {
            Component::RootDir => result.clear(),
            Component::ParentDir => drop(result.pop()),
            Component::Normal(name) => result.push(name),
            Component::CurDir | Component::Prefix(_) => {}
        }
    }
    result
}

/// The pattern of restic that matches only this path.
fn include_pattern(path: &Path) -> String {
    let text = path.to_string_lossy();
    let escaped = |letter| {
        r"\*?[]"
            .contains(letter)
            .then_some('\\')
            .into_iter()
            .chain([letter])
    };
    text.trim_end_matches('/')
        .chars()
        .flat_map(escaped)
        .collect()
}
