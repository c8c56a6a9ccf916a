//! The folder layout of a `btrfs` or `qcow2` pool: volumes, drafts, snapshots and incoming copies.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use log_format::event::{Problem, ProblemCode};
use log_format::ids::{RecoveryPointId, ServerId};

use super::PointKey;
use super::inbox::{Inbox, key_of, name_of};
use super::{Capacity, Content, manifests};
use crate::files;

/// The start of the error text with which a store refuses a stream.
pub(crate) const REFUSED: &str = "the stream is refused";
/// The file extension of a snapshot that is dropped and not yet removed.
const DROPPED_EXTENSION: &str = "gone";

/// The folders in a pool's home, beside that of the inbox.
const FOLDERS: [&str; 4] = ["volumes", "drafts", "points", "incoming"];

/// Removes a volume or a snapshot, if it is there.
pub(super) type Remove = fn(&Path) -> Result<(), Problem>;

pub(super) struct Tree {
    pub(super) home: PathBuf,
    /// The pool's own folder in the service's folder.
    records: PathBuf,
    pub(super) inbox: Inbox,
    remove: Remove,
}

pub(super) fn no_volume(server: ServerId) -> Problem {
    Problem::new(
        ProblemCode::Missing,
        format!("the pool has no volume of virtual server {server}"),
    )
}

pub(super) fn volume_exists_error(server: ServerId) -> Problem {
    Problem::new(
        ProblemCode::Invalid,
        format!("the pool has a volume of virtual server {server} already"),
    )
}

pub(crate) fn no_snapshot(point: RecoveryPointId) -> Problem {
    Problem::new(
        ProblemCode::Missing,
        format!("the pool has no recovery point {point}"),
    )
}

pub(crate) fn bad_stream(what: impl std::fmt::Display) -> Problem {
    Problem::new(ProblemCode::CorruptStream, format!("{REFUSED}: {what}"))
}

/// Whether this is the name of a snapshot that is dropped and not yet removed.
fn is_dropped(name: &str) -> bool {
    name.split_once('.')
        .is_some_and(|(key, extension)| extension == DROPPED_EXTENSION && key_of(key).is_some())
}

/// Whether an entry of one of the [`FOLDERS`] is only what an interrupted call has left.
fn is_leftover(folder: &str, name: &str) -> bool {
    match folder {
        "drafts" => ServerId::parse(name).is_some(),
        "incoming" => key_of(name).is_some(),
        "points" => is_dropped(name),
        _ => false,
    }
}

impl Tree {
    pub(super) fn open(home: &Path, records: &Path, remove: Remove) -> Result<Self, Problem> {
        for name in FOLDERS {
            files::make_folder(&home.join(name))?;
        }
        Ok(Self {
            home: home.to_owned(),
            records: records.to_owned(),
            inbox: Inbox::open(home, records)?,
            remove,
        })
    }

    pub(super) fn capacity(&self) -> Result<Capacity, Problem> {
        Capacity::of(&self.home)?.capped_by_underlying_disk(&self.records)
    }

    pub(super) fn volume(&self, server: ServerId) -> Option<PathBuf> {
        Some(self.volume_path(server)).filter(|path| path.exists())
    }

    pub(super) fn draft_path(&self, server: ServerId) -> PathBuf {
        self.home.join("drafts").join(server.to_string())
    }

    /// Removes an earlier draft, and returns the path for a new one. Fails if a volume exists.
    pub(super) fn clear_draft(&self, server: ServerId) -> Result<PathBuf, Problem> {
        if self.volume(server).is_some() {
            return Err(volume_exists_error(server));
        }
        (self.remove)(&self.draft_path(server))?;
        Ok(self.draft_path(server))
    }

    pub(super) fn finish(&self, server: ServerId, sync: Remove) -> Result<PathBuf, Problem> {
        if self.volume(server).is_none() {
            let draft = Some(self.draft_path(server))
                .filter(|path| path.exists())
                .ok_or_else(|| no_volume(server))?;
            sync(&draft)?;
            files::rename(&draft, &self.volume_path(server))?;
        }
        Ok(self.volume_path(server))
    }

    /// Removes volume and draft. The volume is renamed to a draft first, so that a half-removed one
    /// never counts as a volume.
    pub(super) fn wipe(&self, server: ServerId) -> Result<(), Problem> {
        (self.remove)(&self.draft_path(server))?;
        if let Some(volume) = self.volume(server) {
            files::rename(&volume, &self.draft_path(server))?;
        }
        (self.remove)(&self.draft_path(server))
    }

    pub(super) fn point_path(&self, key: PointKey) -> PathBuf {
        self.home.join("points").join(name_of(key))
    }

    pub(super) fn existing_point_path(&self, key: PointKey) -> Result<PathBuf, Problem> {
        Some(self.point_path(key))
            .filter(|path| path.exists())
            .ok_or_else(|| no_snapshot(key.1))
    }

    pub(super) fn points(&self, server: ServerId) -> Result<Vec<RecoveryPointId>, Problem> {
        let names = files::list_names(&self.home.join("points"))?;
        let keys = names.iter().filter_map(|name| key_of(name));
        Ok(keys
            .filter(|key| key.0 == server)
            .map(|key| key.1)
            .collect())
    }

    pub(super) fn servers(&self) -> Result<BTreeSet<ServerId>, Problem> {
        let [volumes, points] =
            ["volumes", "points"].map(|folder| files::list_names(&self.home.join(folder)));
        let with_points = points?
            .into_iter()
            .filter_map(|name| Some(key_of(&name)?.0));
        Ok(volumes?
            .iter()
            .filter_map(|name| ServerId::parse(name))
            .chain(with_points)
            .collect())
    }

    /// Calls `fill` with an unused path, and then removes what it has left there. The caller holds
    /// the snapshot's lock.
    pub(super) fn with_staging_path(
        &self,
        key: PointKey,
        fill: impl FnOnce(&Path) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let path = self.home.join("incoming").join(name_of(key));
        (self.remove)(&path)?;
        let result = fill(&path);
        self.remove_or_leave(&path);
        result
    }

    pub(super) fn remove_point(&self, key: PointKey) -> Result<(), Problem> {
        let _guard = self
            .inbox
            .locks()
            .cancel_holder_and_acquire(key, &super::CallContext::default())?;
        (self.remove)(&self.home.join("incoming").join(name_of(key)))?;
        let point = self.point_path(key);
        let dropped_path = self.point_path(key).with_extension(DROPPED_EXTENSION);
        if point.exists() {
            (self.remove)(&dropped_path)?;
            files::rename(&point, &dropped_path)?;
        }
        self.remove_or_leave(&dropped_path);
        Ok(())
    }

    /// Removes the dropped snapshots that were still in use when they were dropped.
    pub(super) fn remove_dropped_snapshots(&self) {
        let folder = self.home.join("points");
        for name in files::list_names(&folder)
            .unwrap_or_default()
            .iter()
            .filter(|name| is_dropped(name))
        {
            self.remove_or_leave(&folder.join(name));
        }
    }

    pub(super) fn sweep(&self) -> Result<(), Problem> {
        self.remove_dropped_snapshots();
        let folder = self.home.join("incoming");
        for name in files::list_names(&folder)? {
            if let Some(_guard) = key_of(&name).and_then(|key| self.inbox.locks().try_acquire(key))
            {
                (self.remove)(&folder.join(name))?;
            }
        }
        self.inbox.sweep()
    }

    pub(super) fn first_content(&self) -> Result<Option<Content>, Problem> {
        let names = |folder| files::list_names(&self.home.join(folder));
        let volume = names("volumes")?
            .iter()
            .find_map(|name| ServerId::parse(name))
            .map(Content::Volume);
        let point = names("points")?.iter().find_map(|name| key_of(name));
        let mut content = volume.or(point.map(|(server, point)| Content::Snapshot(server, point)));
        for folder in FOLDERS {
            content = content.or(Content::foreign_content_in(
                &self.home.join(folder),
                |name| is_leftover(folder, name),
            )?);
        }
        let foreign_in_home = Content::foreign_content_in(&self.home, |name| {
            ["spools", manifests::FOLDER].contains(&name) || FOLDERS.contains(&name)
        })?;
        Ok(content
            .or(foreign_in_home)
            .or(self.inbox.foreign_content()?))
    }

    pub(super) fn clear(&self) -> Result<(), Problem> {
        for folder in FOLDERS {
            let path = self.home.join(folder);
            let mut leftovers = files::list_names(&path)?
                .into_iter()
                .filter(|name| is_leftover(folder, name));
            leftovers.try_for_each(|name| (self.remove)(&path.join(name)))?;
            files::remove_empty(&path)?;
        }
        self.inbox.clear()
    }

    fn volume_path(&self, server: ServerId) -> PathBuf {
        self.home.join("volumes").join(server.to_string())
    }

    fn remove_or_leave(&self, path: &Path) {
        if let Err(problem) = (self.remove)(path) {
            tracing::info!(%problem, path = %path.display(), "left for the next sweep");
        }
    }
}
