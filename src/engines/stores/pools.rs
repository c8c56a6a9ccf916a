//! The pools of this host. They are listed in `pools.json`, and each has a folder in `pools`.
//! [`Pools`] opens them, and hands out their stores.
//!
//! A pool's *backing* is the folder, loop file or ZFS dataset that holds its data, and its *home*
//! is its top folder.

mod adoption;
mod backing;
mod damage;
mod faults;
mod growth;
mod maintenance;
mod removal;
pub(super) mod shared;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use engine_protocol::{FailureSentence, PrerequisiteSentence, Space};
use log_format::event::{MissingPrerequisite, Pool, PoolSite, Problem, ProblemCode, StoreKind};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use self::backing::Backing;
pub(crate) use self::backing::folder_flaw;
use self::maintenance::Maintenance;
pub use self::maintenance::MaintenanceWork;
use super::{SharedPool, VolumeStore, manifests, rbd, zfs};
use crate::context::CallContext;
use crate::files::{self, failed};
use crate::program::is_installed;
use crate::records::held;

const MAX_POOLS: usize = 16;
const MAX_NAME: usize = 31;
const POOL_LIST_FILE: &str = "pools.json";
/// The name of the loop file, in the pool's own folder.
pub(super) const LOOP_FILE: &str = "pool.img";
/// A marker in the pool's own folder: the service has switched the quotas of btrfs on.
pub(super) const QUOTA_MARKER: &str = "quotas";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    name: String,
    kind: StoreKind,
    #[serde(rename = "site")]
    backing: PoolSite,
    /// False while the pool is being made or removed.
    is_made: bool,
    /// Whether the pool was proved empty, and is being deleted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_removed: bool,
}

/// The pools of an engine service. Opening a pool that has failed to open is retried whenever the
/// pool is needed.
pub struct Pools {
    folder: PathBuf,
    records: Mutex<Vec<Record>>,
    opened: Mutex<BTreeMap<String, Arc<dyn VolumeStore>>>,
    shared: Mutex<BTreeMap<String, Arc<SharedPool>>>,
    /// Held while a pool is made, opened, grown or removed.
    changing: Mutex<()>,
    maintenance: Maintenance,
}

impl Pools {
    /// Opens the pools of the service in `folder`, and removes leftovers of killed transfers.
    pub fn open(folder: &Path) -> Result<Self, Problem> {
        files::make_folder(&folder.join("pools"))?;
        let folder = folder
            .canonicalize()
            .map_err(failed("find the service's folder"))?;
        let records = match files::read_or_empty(&folder.join(POOL_LIST_FILE))?.as_slice() {
            [] => Vec::new(),
            text => serde_json::from_slice(text)
                .map_err(std::io::Error::from)
                .map_err(failed("read pools.json"))?,
        };
        let pools = Self {
            maintenance: Maintenance::open(&folder),
            folder,
            records: Mutex::new(records),
            opened: Mutex::default(),
            shared: Mutex::default(),
            changing: Mutex::default(),
        };
        for (name, _) in pools.kinds().iter() {
            pools.mount_degraded(name);
        }
        pools.finish_removals();
        pools.sweep();
        Ok(pools)
    }

    /// Every kind of local store, with what the host is missing to use it.
    pub fn store_kinds() -> Vec<(StoreKind, Option<MissingPrerequisite>)> {
        [StoreKind::Btrfs, StoreKind::Zfs, StoreKind::Qcow2]
            .map(|kind| (kind, missing_prerequisite(kind)))
            .into()
    }

    /// Creates a pool. Succeeds without a change if one with the same name, kind and backing
    /// exists.
    pub fn make(
        &self,
        name: &str,
        kind: StoreKind,
        backing: &PoolSite,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let _change_guard = held(&self.changing);
        self.finish_removal(name)?;
        let record = Record {
            name: name.to_owned(),
            kind,
            backing: backing.clone(),
            is_made: false,
            is_removed: false,
        };
        let mut others = held(&self.records).clone();
        let earlier = others
            .iter()
            .position(|other| other.name == name)
            .map(|index| others.remove(index));
        let is_repeated = earlier.is_some();
        match earlier {
            Some(earlier)
                if earlier.is_made && (earlier.kind, &earlier.backing) == (kind, backing) =>
            {
                return Ok(());
            }
            Some(earlier) if earlier.is_made => {
                return Err(Problem::new(
                    ProblemCode::Invalid,
                    FailureSentence::PoolExists.with(&[&name]),
                ));
            }
            // The backing was checked before the interrupted attempt, and may not be empty any
            // more.
            Some(earlier) if earlier == record => {}
            Some(earlier) => self
                .check(&record, &others)
                .and_then(|()| self.backing(&earlier).clear())?,
            None => self.check(&record, &others)?,
        }
        let backing = self.backing(&record);
        if !(is_repeated && backing.is_unfinished()) {
            backing.check_vacant()?;
        }
        self.save([others.as_slice(), std::slice::from_ref(&record)].concat())?;
        match backing.prepare(context).and_then(|()| backing.open()) {
            Ok(store) => {
                held(&self.opened).insert(name.to_owned(), store);
                self.save(
                    [
                        others,
                        vec![Record {
                            is_made: true,
                            ..record.clone()
                        }],
                    ]
                    .concat(),
                )?;
                backing.remove_unfinished_marker()
            }
            // An existing folder or dataset may hold the pool's files by now, so the record stays.
            Err(problem) if matches!(record.backing, PoolSite::Existing(_)) => Err(problem),
            Err(problem) => backing
                .clear()
                .and_then(|()| self.save(others))
                .and(Err(problem)),
        }
    }

    /// The store of the pool with this name, which is opened if necessary.
    pub fn get(&self, name: &str) -> Result<Arc<dyn VolumeStore>, Problem> {
        if let Some((pool, server)) = shared::split_image_pool(name) {
            return self.shared(pool)?.store(server);
        }
        let missing = |detail: String| Problem::new(ProblemCode::Missing, detail);
        let record = self
            .finished_records()
            .into_iter()
            .find(|record| record.name == name);
        let record = record.ok_or_else(|| {
            missing(format!(
                "this host has no pool {name:?}; run `palisade storage init`"
            ))
        })?;
        self.open_store(&record)
            .map_err(|prerequisite| missing(prerequisite.to_string()))
    }

    /// The local pools that can be used now, with their names.
    pub fn usable(&self) -> Vec<(String, Arc<dyn VolumeStore>)> {
        self.finished_records()
            .into_iter()
            .filter_map(|record| Some((record.name.clone(), self.open_store(&record).ok()?)))
            .collect()
    }

    /// The names of the pools that are open. Unlike [`Self::usable`], it tries to open none.
    pub(crate) fn open_names(&self) -> Vec<String> {
        held(&self.opened).keys().cloned().collect()
    }

    /// The usable pool that has the volume of a server, and its folder.
    #[expect(clippy::type_complexity, reason = "a pair")]
    pub fn find_volume(
        &self,
        server: ServerId,
    ) -> Result<Option<(Arc<dyn VolumeStore>, PathBuf)>, Problem> {
        for (_, store) in self.usable() {
            if let Some(folder) = store.volume(server)? {
                return Ok(Some((store, folder)));
            }
        }
        Ok(None)
    }

    /// All pools, in the order of their creation.
    pub fn describe_all(&self) -> Vec<Pool> {
        let describe = |record: Record| Pool {
            location: self.backing(&record).location(),
            missing_prerequisite: if record.kind == StoreKind::Rbd {
                missing_prerequisite(record.kind)
            } else {
                self.open_store(&record).err()
            },
            kind: record.kind,
            name: record.name,
        };
        self.finished_records().into_iter().map(describe).collect()
    }

    /// The size of each usable pool.
    pub fn space(&self) -> Vec<Space> {
        let local = self
            .usable()
            .into_iter()
            .map(|(pool, store)| (pool, store.capacity().ok()));
        let all = local.chain(
            self.all_shared()
                .into_iter()
                .map(|(name, pool)| (name, pool.capacity())),
        );
        all.filter_map(|(pool, capacity)| {
            Some(Space {
                pool,
                total_bytes: capacity?.total_bytes,
                free_bytes: capacity?.free_bytes,
            })
        })
        .collect()
    }

    /// Removes what killed transfers left. Call it every hour.
    pub fn sweep(&self) {
        let images = self
            .open_image_pool_names()
            .into_iter()
            .filter_map(|name| self.get(&name).ok().map(|store| (name, store)));
        for (pool, store) in self.usable().into_iter().chain(images) {
            if let Err(problem) = store
                .sweep()
                .and_then(|()| manifests::sweep(store.as_ref()))
            {
                tracing::warn!(%pool, %problem, "cannot sweep a pool");
            }
        }
    }

    fn finished_records(&self) -> Vec<Record> {
        held(&self.records)
            .iter()
            .filter(|record| record.is_made)
            .cloned()
            .collect()
    }

    fn backing<'a>(&self, record: &'a Record) -> Backing<'a> {
        Backing {
            record,
            own_folder: self.folder.join("pools").join(&record.name),
        }
    }

    fn open_store(&self, record: &Record) -> Result<Arc<dyn VolumeStore>, MissingPrerequisite> {
        if record.kind == StoreKind::Rbd {
            let what = format!(
                "the pool {} is shared and holds only servers, so this needs a local pool",
                record.name
            );
            return Err(MissingPrerequisite {
                what,
                remedy: "palisade storage init".to_owned(),
            });
        }
        let opened = || held(&self.opened).get(&record.name).cloned();
        if let Some(store) = opened() {
            return Ok(store);
        }
        let _change_guard = held(&self.changing);
        if let Some(store) = opened() {
            return Ok(store);
        }
        if !self
            .finished_records()
            .iter()
            .any(|listed| listed.name == record.name)
        {
            let what = format!("pool {} has just been removed", record.name);
            return Err(MissingPrerequisite {
                what,
                remedy: "palisade storage init".to_owned(),
            });
        }
        missing_prerequisite(record.kind).map_or(Ok(()), Err)?;
        let backing = self.backing(record);
        let store = backing.open().map_err(|problem| MissingPrerequisite {
            what: PrerequisiteSentence::PoolClosed.with(&[&record.name, &problem]),
            remedy: match (record.kind, &record.backing) {
                (StoreKind::Zfs, PoolSite::Existing(dataset)) => zfs::remedy(dataset),
                (_, PoolSite::Existing(_)) => "mount -a".to_owned(),
                (_, PoolSite::Default | PoolSite::Loop(_) | PoolSite::Ceph(_)) => {
                    "journalctl --dmesg".to_owned()
                }
            },
        })?;
        held(&self.opened).insert(record.name.clone(), Arc::clone(&store));
        Ok(store)
    }

    fn check(&self, record: &Record, others: &[Record]) -> Result<(), Problem> {
        Self::check_name_and_kind(record, others)?;
        self.backing(record)
            .check(&self.folder, &self.taken_locations(others))
    }

    /// The locations of these pools and of the service.
    fn taken_locations(&self, pools: &[Record]) -> Vec<String> {
        let locations = pools.iter().map(|other| self.backing(other).location());
        locations
            .chain([self.folder.display().to_string()])
            .collect()
    }

    fn check_name_and_kind(record: &Record, others: &[Record]) -> Result<(), Problem> {
        let name = &record.name;
        let is_plain = name
            .bytes()
            .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        if !is_plain || name.starts_with('-') || !(1..=MAX_NAME).contains(&name.len()) {
            let detail = FailureSentence::NotPoolName.with(&[&format!("{name:?}")]);
            return Err(Problem::new(ProblemCode::Invalid, detail));
        }
        if others.len() >= MAX_POOLS {
            return Err(Problem::new(
                ProblemCode::Invalid,
                format!("a host has at most {MAX_POOLS} pools"),
            ));
        }
        missing_prerequisite(record.kind).map_or(Ok(()), |prerequisite| {
            Err(Problem::new(ProblemCode::Missing, prerequisite))
        })
    }

    fn save(&self, records: Vec<Record>) -> Result<(), Problem> {
        let text = serde_json::to_vec(&records)
            .map_err(std::io::Error::from)
            .map_err(failed("write pools.json"))?;
        files::replace(&self.folder.join(POOL_LIST_FILE), &text)?;
        *held(&self.records) = records;
        Ok(())
    }
}

fn missing_prerequisite(kind: StoreKind) -> Option<MissingPrerequisite> {
    let (what, remedy) = match kind {
        StoreKind::Btrfs if !is_installed("btrfs") => (
            PrerequisiteSentence::NoBtrfsTools.with(&[]),
            "apt-get install btrfs-progs",
        ),
        StoreKind::Qcow2 if !is_installed("qemu-img") => (
            PrerequisiteSentence::NotInstalled.with(&[&"qemu-img"]),
            "apt-get install qemu-utils",
        ),
        StoreKind::Zfs => return zfs::missing_prerequisite(),
        StoreKind::Rbd => return rbd::missing_prerequisite(),
        StoreKind::Btrfs | StoreKind::Qcow2 => return None,
    };
    Some(MissingPrerequisite {
        what,
        remedy: remedy.to_owned(),
    })
}
