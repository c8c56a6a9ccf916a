//! What a pool of ZFS holds, for its removal.

use log_format::event::Problem;
use log_format::ids::ServerId;

use super::Zfs;
use super::call::zfs;
use super::family::{Kind, Role};
use crate::stores::contents::Content;
use crate::stores::{VolumeStore, manifests};

impl Zfs {
    pub(super) fn find_content(&self) -> Result<Option<Content>, Problem> {
        for name in names_below(&self.root)? {
            let Some(server) = self.owner_of(&name.replace('@', "/")) else {
                return Ok(Some(Content::Foreign(name)));
            };
            if name != self.parent_dataset(server) {
                continue;
            }
            let datasets = self.read_datasets(server)?;
            let point = datasets
                .zfs_snapshots
                .iter()
                .find_map(|zfs_snapshot| zfs_snapshot.snapshot());
            let foreign = datasets
                .zfs_snapshots
                .iter()
                .find(|zfs_snapshot| zfs_snapshot.kind == Kind::Foreign);
            let content = (datasets
                .dataset_with_role(Role::Volume)
                .map(|_| Content::Volume(server)))
            .or(point.map(|snapshot| Content::Snapshot(server, snapshot.point)))
            .or(foreign.map(|zfs_snapshot| Content::Foreign(zfs_snapshot.name.clone())));
            if content.is_some() {
                return Ok(content);
            }
        }
        let files = Content::foreign_content_in(&self.home(), |name| {
            ["spools", manifests::FOLDER].contains(&name)
        })?;
        Ok(files.or(self.inbox.foreign_content()?))
    }

    pub(super) fn remove_leftovers(&self) -> Result<(), Problem> {
        let names = names_below(&self.root)?;
        let children = names
            .iter()
            .filter_map(|name| name.strip_prefix(&self.root)?.strip_prefix('/'));
        children
            .filter_map(ServerId::parse)
            .try_for_each(|server| self.wipe(server))?;
        names_below(&self.root)?
            .pop()
            .map_or(Ok(()), |name| Err(Content::Foreign(name).refusal()))
    }
}

/// The names of all datasets and snapshots below a dataset.
pub(in crate::stores) fn names_below(dataset: &str) -> Result<Vec<String>, Problem> {
    let names = zfs(&["list", "-Hr", "-t", "all", "-o", "name", dataset])?;
    Ok(names
        .lines()
        .filter(|name| *name != dataset)
        .map(str::to_owned)
        .collect())
}
