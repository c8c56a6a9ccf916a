//! Makes and describes subvolumes, and finds those that a guest has made in its volume.

use std::fs::File;
use std::path::{Path, PathBuf};

use btrfs_calls::{Child, Subvolume};
use log_format::event::Problem;

use crate::files::{self, failed};
use crate::problem::{invalid, quoted};

/// The maximum number of subvolumes in one volume.
pub(super) const MAX_NESTED: usize = 1_024;

pub(super) fn open(path: &Path) -> Result<File, Problem> {
    File::open(path).map_err(failed(format_args!("open {}", path.display())))
}

pub(super) fn describe(path: &Path) -> Result<Subvolume, Problem> {
    btrfs_calls::describe(&open(path)?).map_err(failed(format_args!(
        "read the subvolume {}",
        path.display()
    )))
}

pub(super) fn create(path: &Path) -> Result<(), Problem> {
    btrfs_calls::create(path).map_err(failed(format_args!(
        "make the subvolume {}",
        path.display()
    )))
}

/// Takes a read-only snapshot. It is on the disk when this returns.
pub(super) fn snapshot_read_only(from: &Path, to: &Path) -> Result<(), Problem> {
    btrfs_calls::snapshot(&open(from)?, to, true).map_err(failed("take a snapshot"))
}

pub(super) fn snapshot_writable(from: &Path, to: &Path) -> Result<(), Problem> {
    btrfs_calls::snapshot(&open(from)?, to, false).map_err(failed("take a snapshot"))
}

/// The subvolumes below the one with this id, each with the id of its parent. Parents come before
/// their children. It stops at one more than [`MAX_NESTED`].
pub(super) fn descendants(pool: &File, id: u64) -> Result<Vec<(u64, Child)>, Problem> {
    let mut found = Vec::<(u64, Child)>::new();
    let mut searched = 0;
    let mut next = Some(id);
    while let Some(parent) = next {
        let children = btrfs_calls::children(pool, parent, MAX_NESTED + 1 - found.len());
        found.extend(
            children
                .map_err(failed("list subvolumes"))?
                .into_iter()
                .map(|child| (parent, child)),
        );
        next = found.get(searched).map(|(_, child)| child.id);
        searched += 1;
    }
    Ok(found)
}

/// Whether a subvolume holds another.
pub(super) fn has_children(path: &Path) -> Result<bool, Problem> {
    let children = btrfs_calls::children(&open(path)?, describe(path)?.id, 1);
    Ok(!children.map_err(failed("list subvolumes"))?.is_empty())
}

/// The paths of the subvolumes in a volume, relative to it. Parents come before their children.
pub(super) fn paths_in(volume: &Path) -> Result<Vec<PathBuf>, Problem> {
    let pool = open(volume)?;
    let mut paths = Vec::<(u64, PathBuf)>::new();
    for (parent, Child { id, folder, name }) in descendants(&pool, describe(volume)?.id)? {
        let path_in_parent = btrfs_calls::path_of(&pool, parent, folder).map_err(|error| {
            let name = quoted(Path::new("…").join(&name).display());
            invalid(format!(
                "cannot copy the subvolume {name} of the volume; give it a shorter path: {error}"
            ))
        })?;
        let parent_path = paths
            .iter()
            .find(|(path, _)| *path == parent)
            .map_or(Path::new(""), |(_, path)| path);
        paths.push((id, parent_path.join(path_in_parent).join(name)));
    }
    if !paths.is_empty()
        && let Some(mount) = files::mount_in(volume)?
    {
        let mount_point = quoted(mount.mount_point.display());
        return Err(invalid(format!(
            "what is mounted on {mount_point} may hide a subvolume; unmount it"
        )));
    }
    Ok(paths.into_iter().map(|(_, path)| path).collect())
}
