//! A model of all ZFS datasets and snapshots of one server, which decides what can be removed. It
//! does no IO.
//!
//! A *line* is a dataset with its snapshots. A takeover from a snapshot, or a stream whose base is
//! not the last of its line, starts a new line as a clone.
//!
//! Only what the store has named itself is ever removed. All else is *foreign*: the snapshots,
//! bookmarks and datasets of other programs.

use std::collections::BTreeMap;

use log_format::ids::RecoveryPointId;

use crate::stores::Snapshot;

/// The ZFS user property that marks a dataset as the server's draft or volume.
pub(super) const ROLE: &str = "palisade:role";
/// The properties that [`ServerDatasets::parse`] reads.
pub(super) const PROPERTIES: &str =
    "createtxg,guid,origin,referenced,userrefs,defer_destroy,palisade:role";

/// What a dataset is used for, as its property [`ROLE`] records it.
///
/// ```text
/// Draft ──finished──> Volume
///   └──────wiped────────┴──> SnapshotHolder ──only foreign items are left──> Emptied
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Draft,
    Volume,
    /// The dataset only holds snapshots.
    SnapshotHolder,
    /// The dataset was emptied, and stays only for other programs' snapshots, bookmarks or
    /// children.
    Emptied,
    /// The dataset is a short-lived clone, through which a snapshot's files are read.
    Reader,
}

#[derive(Debug)]
pub(super) struct Dataset {
    pub(super) name: String,
    pub(super) role: Role,
    pub(super) origin: Option<String>,
}

impl Dataset {
    /// Whether this dataset is the server's draft or volume.
    pub(super) fn is_writable(&self) -> bool {
        matches!(self.role, Role::Draft | Role::Volume)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Point(RecoveryPointId),
    /// An unfinished or dropped snapshot, which is to be destroyed.
    Garbage,
    /// A snapshot that was dropped while another program held it. ZFS destroys it once its last
    /// hold and clone are gone.
    Deferred,
    Foreign,
}

impl Kind {
    fn of(label: &str, guid: u64, is_deferred: bool) -> Self {
        let is_part = |rest| rest == "copy" || RecoveryPointId::parse(rest).is_some();
        match RecoveryPointId::parse(label) {
            Some(_) if is_deferred => Self::Deferred,
            Some(point) => Self::Point(point),
            None if label == dropped_label(guid)
                || label.strip_prefix("part-").is_some_and(is_part) =>
            {
                Self::Garbage
            }
            None => Self::Foreign,
        }
    }
}

/// The name, after the `@`, that a dropped snapshot has until it is destroyed.
pub(super) fn dropped_label(guid: u64) -> String {
    format!("gone-{guid:x}")
}

#[derive(Debug)]
pub(super) struct ZfsSnapshot {
    pub(super) name: String,
    pub(super) dataset: String,
    pub(super) kind: Kind,
    pub(super) is_held: bool,
    pub(super) guid: u64,
    pub(super) referenced_bytes: u64,
    created_in_txg: u64,
}

impl ZfsSnapshot {
    pub(super) fn snapshot(&self) -> Option<Snapshot> {
        let Kind::Point(point) = self.kind else {
            return None;
        };
        Some(Snapshot {
            point,
            guid: u128::from(self.guid).to_be_bytes(),
        })
    }

    fn is_dropped(&self) -> bool {
        matches!(self.kind, Kind::Garbage | Kind::Deferred)
    }
}

/// One step in the cleanup of a server's datasets.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CleanupStep {
    Destroy(String),
    Promote(String),
    /// Remove all files of this dataset.
    Empty(String),
}

#[derive(Debug, Default)]
pub(super) struct ServerDatasets {
    /// The name of the parent of the server's datasets, if it exists.
    pub(super) parent: Option<String>,
    pub(super) datasets: Vec<Dataset>,
    /// The snapshots of all the server's datasets, oldest first.
    pub(super) zfs_snapshots: Vec<ZfsSnapshot>,
    /// The names of the snapshots, bookmarks and datasets of other programs.
    foreign: Vec<String>,
}

impl ServerDatasets {
    /// Parses the output of `zfs get` for `parent` and all below it: rows of name, property and
    /// value.
    pub(super) fn parse(parent: &str, table: &str) -> Self {
        let mut datasets: BTreeMap<&str, BTreeMap<&str, &str>> = BTreeMap::new();
        for row in table.lines() {
            if let [name, property, value] = row.split('\t').collect::<Vec<_>>()[..] {
                datasets.entry(name).or_default().insert(property, value);
            }
        }
        let mut server_datasets = Self {
            parent: Some(parent.to_owned()),
            ..Self::default()
        };
        datasets.remove(parent);
        // A dataset sorts before its snapshots.
        for (name, properties) in datasets {
            let text = |property| {
                properties
                    .get(property)
                    .copied()
                    .filter(|value| *value != "-")
            };
            let number = |property| {
                text(property)
                    .and_then(|value| value.parse().ok())
                    .unwrap_or_default()
            };
            let snapshot = name
                .split_once('@')
                .filter(|(dataset, _)| server_datasets.dataset_named(dataset).is_some());
            if let Some((dataset, label)) = snapshot {
                let kind = Kind::of(label, number("guid"), text("defer_destroy") == Some("on"));
                if kind == Kind::Foreign {
                    server_datasets.foreign.push(name.to_owned());
                }
                server_datasets.zfs_snapshots.push(ZfsSnapshot {
                    name: name.to_owned(),
                    dataset: dataset.to_owned(),
                    kind,
                    is_held: number("userrefs") > 0,
                    guid: number("guid"),
                    referenced_bytes: number("referenced"),
                    created_in_txg: number("createtxg"),
                });
            } else if let Some(role) = role_of(parent, name, properties.get(ROLE).copied()) {
                let origin = text("origin").map(str::to_owned);
                server_datasets.datasets.push(Dataset {
                    name: name.to_owned(),
                    role,
                    origin,
                });
            } else {
                server_datasets.foreign.push(name.to_owned());
            }
        }
        server_datasets
            .zfs_snapshots
            .sort_by_key(|zfs_snapshot| zfs_snapshot.created_in_txg);
        server_datasets
    }

    pub(super) fn dataset_with_role(&self, role: Role) -> Option<&Dataset> {
        self.datasets.iter().find(|dataset| dataset.role == role)
    }

    pub(super) fn dataset_of(&self, zfs_snapshot: &ZfsSnapshot) -> Option<&Dataset> {
        self.dataset_named(&zfs_snapshot.dataset)
    }

    pub(super) fn find_point(&self, point: RecoveryPointId) -> Option<&ZfsSnapshot> {
        self.zfs_snapshots
            .iter()
            .find(|zfs_snapshot| zfs_snapshot.kind == Kind::Point(point))
    }

    pub(super) fn last_snapshot_of(&self, dataset: &str) -> Option<&ZfsSnapshot> {
        self.zfs_snapshots
            .iter()
            .rfind(|zfs_snapshot| zfs_snapshot.dataset == dataset)
    }

    /// Whether a stream with this base can be received into the base's own dataset. Later snapshots
    /// of other programs are no obstacle if nothing was written since the base.
    pub(super) fn can_receive_after(&self, base: &ZfsSnapshot) -> bool {
        let last_own = self
            .snapshots_of(&base.dataset)
            .filter(|zfs_snapshot| zfs_snapshot.kind != Kind::Foreign)
            .last();
        last_own.is_some_and(|last| last.name == base.name)
            && self
                .dataset_of(base)
                .is_some_and(|dataset| dataset.role == Role::SnapshotHolder)
    }

    /// The cleanup steps that are possible now, the most urgent first.
    pub(super) fn cleanup_steps(&self) -> impl Iterator<Item = CleanupStep> {
        let is_free = |zfs_snapshot: &&ZfsSnapshot| {
            !zfs_snapshot.is_held && self.clones_of(zfs_snapshot).next().is_none()
        };
        let garbage = self
            .zfs_snapshots
            .iter()
            .filter(|zfs_snapshot| zfs_snapshot.kind == Kind::Garbage)
            .filter(is_free);
        let idle = || {
            self.datasets
                .iter()
                .filter(|dataset| !dataset.is_writable())
        };
        let without_snapshots = idle().filter(|dataset| {
            self.last_snapshot_of(&dataset.name).is_none()
                && !self.has_items_of_other_programs(&dataset.name)
        });
        let is_parent_empty = self.datasets.is_empty() && self.foreign.is_empty();
        let parent = if is_parent_empty {
            self.parent.as_ref()
        } else {
            None
        };
        // A promoted clone takes over all snapshots of its origin dataset, which can then be
        // destroyed.
        let promotable = idle().filter_map(|dataset| {
            let is_needed = |clone: &&Dataset| clone.is_writable() || self.has_points(clone);
            self.clones_of(self.last_snapshot_of(&dataset.name)?)
                .find(is_needed)
        });
        let to_empty = idle().filter(|dataset| {
            dataset.role == Role::SnapshotHolder
                && !self.has_points(dataset)
                && self.has_items_of_other_programs(&dataset.name)
        });
        let to_destroy = garbage
            .map(|zfs_snapshot| &zfs_snapshot.name)
            .chain(without_snapshots.map(|dataset| &dataset.name))
            .chain(parent);
        to_destroy
            .map(|name| CleanupStep::Destroy(name.clone()))
            .chain(promotable.map(|dataset| CleanupStep::Promote(dataset.name.clone())))
            .chain(to_empty.map(|dataset| CleanupStep::Empty(dataset.name.clone())))
    }

    /// Warnings about dropped snapshots that other programs keep from being freed, with remedies.
    pub(super) fn cleanup_warnings(&self) -> impl Iterator<Item = String> {
        let dropped = || {
            self.zfs_snapshots
                .iter()
                .filter(|zfs_snapshot| zfs_snapshot.is_dropped())
        };
        let hold_warnings = dropped().filter(|zfs_snapshot| zfs_snapshot.is_held).map(|ZfsSnapshot { name, .. }| {
            format!("another program holds the dropped recovery point {name}; see `zfs holds {name}`")
        });
        let clones = dropped()
            .flat_map(|zfs_snapshot| self.clones_of(zfs_snapshot))
            .filter(|dataset| dataset.role == Role::Emptied);
        hold_warnings.chain(clones.map(|Dataset { name, .. }| {
            format!(
                "{name} stays for another program's snapshots or bookmarks, and keeps a dropped recovery \
                 point; if they are not needed, run `zfs destroy -r {name}`"
            )
        }))
    }

    pub(super) fn dataset_named(&self, name: &str) -> Option<&Dataset> {
        self.datasets.iter().find(|dataset| dataset.name == name)
    }

    fn snapshots_of(&self, dataset: &str) -> impl Iterator<Item = &ZfsSnapshot> {
        self.zfs_snapshots
            .iter()
            .filter(move |zfs_snapshot| zfs_snapshot.dataset == dataset)
    }

    fn clones_of(&self, zfs_snapshot: &ZfsSnapshot) -> impl Iterator<Item = &Dataset> {
        self.datasets
            .iter()
            .filter(|dataset| dataset.origin.as_ref() == Some(&zfs_snapshot.name))
    }

    fn has_points(&self, dataset: &Dataset) -> bool {
        self.snapshots_of(&dataset.name)
            .any(|zfs_snapshot| zfs_snapshot.snapshot().is_some())
    }

    /// Whether a dataset has snapshots, bookmarks or children of other programs. ZFS would destroy
    /// the bookmarks with the dataset, without a warning.
    fn has_items_of_other_programs(&self, dataset: &str) -> bool {
        self.foreign.iter().any(|name| {
            name.strip_prefix(dataset)
                .is_some_and(|rest| rest.starts_with(['@', '#', '/']))
        })
    }
}

/// The role of one of the store's own datasets, which are named with eight hexadecimal digits;
/// `None` for any other dataset.
fn role_of(parent: &str, name: &str, property: Option<&str>) -> Option<Role> {
    let child_name = name.strip_prefix(parent)?.strip_prefix('/')?;
    if child_name.len() != 8
        || !child_name
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    {
        return None;
    }
    match property? {
        "draft" => Some(Role::Draft),
        "volume" => Some(Role::Volume),
        "spent" => Some(Role::Emptied),
        "reader" => Some(Role::Reader),
        "-" => Some(Role::SnapshotHolder),
        _ => None,
    }
}
