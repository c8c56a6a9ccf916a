//! Limits volumes with btrfs quota groups.
//!
//! Only the groups of single subvolumes are used: each snapshot of a subvolume in a higher group
//! would make all counts invalid until a rescan. So a volume in which the guest has subvolumes has
//! several parts, which share its headroom equally.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use log_format::event::Problem;
use log_format::ids::ServerId;

use super::subvolumes::{self, MAX_NESTED};
use super::sysfs::{Qgroup, Sysfs};
use crate::context::CallContext;
use crate::files;
use crate::problem::{IoContext, failed};
use crate::process::wait_for;
use crate::program::{command, run};
use crate::records::held;
use crate::stores::pools::QUOTA_MARKER;
use crate::stores::shares::Quota;

/// How long the first start in a pool waits until btrfs has counted the pool's data.
const FIRST_COUNT_TIMEOUT: Duration = Duration::from_secs(3);
/// The headroom that a full volume gets while the service makes temporary files in it.
const SLACK_BYTES: u64 = 16 << 20;

pub(super) struct Quotas {
    home: PathBuf,
    /// A file that exists if the service itself has enabled quotas, and therefore must remove
    /// unused groups.
    marker: PathBuf,
    sysfs: OnceLock<Sysfs>,
    /// The subvolumes of each volume that has a quota. Held while a limit is changed.
    volumes: Mutex<BTreeMap<ServerId, Subvolumes>>,
}

struct Subvolumes {
    folder: PathBuf,
    /// The id of the volume's own subvolume.
    top_id: u64,
    nested: Vec<u64>,
}

fn btrfs(arguments: &[&str], path: &Path) -> Result<String, Problem> {
    run(
        command("btrfs").args(arguments).arg(path),
        &CallContext::default(),
    )
}

impl Quotas {
    pub(super) fn new(home: &Path, records: &Path) -> Self {
        let home = home.to_owned();
        let marker = records.join(QUOTA_MARKER);
        Self {
            home,
            marker,
            sysfs: OnceLock::new(),
            volumes: Mutex::default(),
        }
    }

    pub(super) fn sysfs(&self) -> Result<&Sysfs, Problem> {
        match self.sysfs.get() {
            Some(sysfs) => Ok(sysfs),
            None => Sysfs::of(&self.home).map(|found| self.sysfs.get_or_init(|| found)),
        }
    }

    /// Removes the limit that a snapshot has inherited from its volume. The path is the pool's:
    /// Debian 13's kernel charges the change to the path's subvolume, and refuses it in a full one.
    pub(super) fn remove_limit(&self, subvolume: &Path) {
        if self.sysfs().map_or(true, Sysfs::has_quotas)
            && let Ok(described) = subvolumes::describe(subvolume)
        {
            // Fails if quotas are off.
            let _ = self.set_limit(described.id, None);
        }
    }

    /// The bytes that a snapshot refers to, if btrfs has counted them.
    pub(super) fn referenced_by(&self, snapshot: &Path) -> Option<u64> {
        let sysfs = self.sysfs().ok().filter(|sysfs| !sysfs.is_inconsistent())?;
        let bytes = sysfs
            .qgroup(subvolumes::describe(snapshot).ok()?.id)?
            .used_bytes;
        (bytes > 0 && self.is_rescanning() == Ok(false)).then_some(bytes)
    }

    /// The quotas of these volumes. Quotas are switched on at the first call, so that a pool that
    /// only holds backups does not pay for them.
    pub(super) fn read(&self, wanted: Vec<(ServerId, PathBuf)>) -> Result<Vec<Quota>, Problem> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let mut volumes = held(&self.volumes);
        let sysfs = self.require_valid_counts()?;
        volumes.retain(|_, volume| {
            subvolumes::describe(&volume.folder).is_ok_and(|current| current.id == volume.top_id)
        });
        let mut quotas = Vec::new();
        for (server, folder) in wanted {
            // A volume that is being wiped has no id any more.
            let Ok(volume) = Subvolumes::of(folder) else {
                continue;
            };
            quotas.extend(combined_quota(server, &volume.qgroups(sysfs)));
            volumes.insert(server, volume);
        }
        Ok(quotas)
    }

    /// The bytes that count against a volume's limit, and how many of them no snapshot shares;
    /// `None` while btrfs is still counting.
    pub(super) fn used_and_exclusive_bytes(&self, folder: PathBuf) -> Option<(u64, u64)> {
        // The lock lets only one caller switch quotas on.
        let _guard = held(&self.volumes);
        let sysfs = self.require_valid_counts().ok()?;
        if self.is_rescanning() != Ok(false) {
            return None;
        }
        let parts =
            Some(Subvolumes::of(folder).ok()?.qgroups(sysfs)).filter(|parts| !parts.is_empty())?;
        let exclusive = parts
            .iter()
            .map(|part| Some(sysfs.exclusive_bytes(part.id)? + part.unwritten_bytes));
        Some((
            parts.iter().map(|part| part.used_bytes).sum(),
            exclusive.sum::<Option<u64>>()?,
        ))
    }

    /// Limits a volume that [`Self::read`] has returned.
    pub(super) fn set(&self, server: ServerId, bytes: u64) -> Result<(), Problem> {
        let volumes = held(&self.volumes);
        let Some(volume) = volumes.get(&server) else {
            return Ok(());
        };
        // A rescan starts from zero, so a limit that is derived from its counts would be too low.
        if self.is_rescanning()? {
            return Err(still_counting());
        }
        match volume.qgroups(self.sysfs()?).as_slice() {
            [only] => self.set_nonzero_limit(only.id, bytes),
            parts => {
                let headroom = bytes.saturating_sub(parts.iter().map(|part| part.used_bytes).sum());
                let count = parts.len() as u64;
                let mut rest = headroom;
                for (parts_left, part) in (1..=count).rev().zip(parts) {
                    let share = rest / parts_left;
                    rest -= share;
                    self.set_nonzero_limit(part.id, part.used_bytes + share)?;
                }
                Ok(())
            }
        }
    }

    /// Runs `work`, which needs a little space in a volume that may be full.
    pub(super) fn with_slack<T>(&self, server: ServerId, work: impl FnOnce() -> T) -> T {
        let volumes = held(&self.volumes);
        let qgroup = volumes
            .get(&server)
            .and_then(|volume| self.sysfs.get()?.qgroup(volume.top_id));
        let Some(Qgroup {
            id,
            used_bytes,
            limit_bytes: Some(limit),
            ..
        }) = qgroup
        else {
            return work();
        };
        // If this fails, `work` reports the lack of space.
        let _ = self.set_nonzero_limit(id, limit.max(used_bytes + SLACK_BYTES));
        let result = work();
        // After a failure, the next round corrects the limit.
        let _ = self.set_nonzero_limit(id, limit);
        result
    }

    /// Removes the groups of deleted subvolumes, which older kernels keep for ever.
    pub(super) fn sweep(&self) {
        if self.marker.exists() {
            // Fails for the groups that are in use.
            let _ = btrfs(&["qgroup", "clear-stale"], &self.home);
        }
    }

    fn set_nonzero_limit(&self, id: u64, bytes: u64) -> Result<(), Problem> {
        // btrfs takes a limit of 0 as no limit.
        self.set_limit(id, Some(bytes.max(1)))
    }

    fn set_limit(&self, id: u64, bytes: Option<u64>) -> Result<(), Problem> {
        btrfs_calls::set_size_limit(&subvolumes::open(&self.home)?, id, bytes)
            .map_err(files::failed("set a quota"))
    }

    fn is_rescanning(&self) -> Result<bool, Problem> {
        btrfs_calls::is_rescanning(&subvolumes::open(&self.home)?)
            .map_err(files::failed("read the quotas"))
    }

    /// Fails unless the counts of the quota groups are valid. If they are not, it starts a recount.
    fn require_valid_counts(&self) -> Result<&Sysfs, Problem> {
        let sysfs = self.sysfs()?;
        if !sysfs.has_quotas() {
            File::create(&self.marker).failed_to("note that the pool has quotas")?;
            btrfs(&["quota", "enable"], &self.home)?;
            wait_for(FIRST_COUNT_TIMEOUT, || !sysfs.is_inconsistent());
        }
        if !sysfs.has_quotas() {
            return Err(failed(
                "this kernel does not show the quotas of btrfs; Linux 5.9 or newer does",
            ));
        }
        if sysfs.is_inconsistent() {
            // Fails while a rescan is running.
            let _ = btrfs(&["quota", "rescan"], &self.home);
            return Err(still_counting());
        }
        Ok(sysfs)
    }
}

impl Subvolumes {
    fn of(folder: PathBuf) -> Result<Self, Problem> {
        let top_id = subvolumes::describe(&folder)?.id;
        let nested = subvolumes::descendants(&subvolumes::open(&folder)?, top_id)?;
        Ok(Self {
            folder,
            top_id,
            nested: nested
                .iter()
                .take(MAX_NESTED)
                .map(|(_, child)| child.id)
                .collect(),
        })
    }

    /// The groups of the volume's parts, its own first.
    fn qgroups(&self, sysfs: &Sysfs) -> Vec<Qgroup> {
        [self.top_id]
            .iter()
            .chain(&self.nested)
            .filter_map(|id| sysfs.qgroup(*id))
            .collect()
    }
}

fn still_counting() -> Problem {
    failed("btrfs is counting the pool's data; see `btrfs quota rescan -s`")
}

/// The quota of a volume with these parts.
fn combined_quota(server: ServerId, parts: &[Qgroup]) -> Option<Quota> {
    let sum = |field: fn(&Qgroup) -> u64| parts.iter().map(field).fold(0, u64::saturating_add);
    let used_bytes = sum(|part| part.used_bytes);
    let limit = sum(|part| part.limit_bytes.unwrap_or(part.used_bytes));
    let limit_bytes = parts.first()?.limit_bytes.map(|_| limit);
    let min_headroom = limit.saturating_sub(used_bytes) / parts.len() as u64 / 2;
    let is_short = |part: &Qgroup| {
        part.limit_bytes
            .is_none_or(|part_limit| part_limit.saturating_sub(part.used_bytes) < min_headroom)
    };
    Some(Quota {
        server,
        used_bytes,
        unwritten_bytes: sum(|part| part.unwritten_bytes),
        limit_bytes,
        is_uneven: parts.iter().any(is_short),
    })
}
