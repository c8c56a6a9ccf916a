//! Keeps two good copies of everything in a pool. A pool that Palisade has made is maintained
//! automatically; any other is examined in the same way, but changed only on request. See
//! docs/storage.md.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant, SystemTime};

use engine_protocol::{DamagedFile, MISSING_DISK, PoolFlaw, Priority};
use log_format::event::{PoolSite, Problem, StoreKind};
use serde::{Deserialize, Serialize};

use super::{Pools, Record, damage};
use crate::background;
use crate::context::CallContext;
use crate::problem::{failed, invalid, missing, quoted};
use crate::records::{self, held};
use crate::stores::btrfs::is_on_btrfs;
use crate::stores::disks::{self, BtrfsDisks, Condition, Disk, Disks, Mirror, Scrubbed, ZfsDisks};
use crate::stores::locks::Locks;

const FILE: &str = "pool-care.json";
const SCRUB_INTERVAL: Duration = Duration::from_secs(30 * 86_400);
/// New errors of a disk trigger a scrub, but no sooner than this after the last one.
const REPAIR_INTERVAL: Duration = Duration::from_secs(86_400);
/// The pause after work that has failed, or has not helped.
const RETRY_DELAY: Duration = Duration::from_secs(3_600);

/// The saved maintenance history of one pool.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct History {
    location: String,
    /// When the pool was first seen, and when a scrub last ended.
    since: Option<SystemTime>,
    scrubbed_at: Option<SystemTime>,
    /// The count of the disks' errors at the end of the last scrub.
    errors: u64,
    /// Whether a disk has been missing since the last scrub. A disk that is back lacks the writes
    /// in between.
    has_lacked_disk: bool,
    damage: Option<Vec<DamagedFile>>,
    /// Whether the last scrub was inconclusive because of a failing disk.
    is_unproven: bool,
    /// Why the last automatic scrub has failed.
    failure: Option<String>,
    mirror: Option<Mirror>,
    #[serde(skip)]
    paused_until: Option<Instant>,
}

/// Work that a pool needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MaintenanceWork {
    /// Mirror the data that lies on one disk only, and free space for metadata.
    Balance,
    /// Read everything at a throttled speed, and repair it.
    Scrub,
}

pub(super) struct Maintenance {
    path: PathBuf,
    /// The history of each pool, by the pool's name. This is a copy of the file on disk.
    histories: Mutex<BTreeMap<String, History>>,
    /// The lock that limits maintenance to one pool at a time.
    work_lock: Locks<()>,
    /// The last automatic work, with the context through which a request cancels it.
    maintenance_work: Mutex<Option<(MaintenanceWork, CallContext)>>,
}

impl Maintenance {
    pub(super) fn open(folder: &Path) -> Self {
        let path = folder.join(FILE);
        let read = records::read(&path).inspect_err(|problem| tracing::warn!("{problem}"));
        let histories = Mutex::new(read.ok().flatten().unwrap_or_default());
        Self {
            path,
            histories,
            work_lock: Locks::new(),
            maintenance_work: Mutex::default(),
        }
    }
}

impl History {
    /// The work that is due. A clock that was set back makes it due, too.
    fn maintenance_work(&self, condition: &Condition, now: SystemTime) -> Option<MaintenanceWork> {
        let is_older = |at: Option<SystemTime>, age| {
            at.is_none_or(|at| {
                now.duration_since(at)
                    .map_or_else(|ahead| age <= ahead.duration(), |duration| age <= duration)
            })
        };
        let needs_repair =
            self.errors < condition.errors() && is_older(self.scrubbed_at, REPAIR_INTERVAL);
        let is_due = is_older(self.scrubbed_at.or(self.since), SCRUB_INTERVAL);
        let by_urgency = [
            (condition.lacks_metadata_space, MaintenanceWork::Balance),
            (self.has_lacked_disk, MaintenanceWork::Scrub),
            (condition.is_unmirrored, MaintenanceWork::Balance),
            (
                needs_repair || is_due || (self.is_unproven && condition.worst_disk().is_none()),
                MaintenanceWork::Scrub,
            ),
        ];
        by_urgency
            .into_iter()
            .find(|entry| entry.0 && !condition.has_missing_disk())
            .map(|entry| entry.1)
    }
}

/// A pool with the tools of its file system.
struct PoolWithDisks {
    record: Record,
    disks: Box<dyn Disks>,
    /// Whether Palisade has made the file system.
    is_made_by_palisade: bool,
}

impl Pools {
    fn record_of(&self, name: &str) -> Result<Record, Problem> {
        let found = self
            .finished_records()
            .into_iter()
            .find(|record| record.name == name);
        found.ok_or_else(|| missing(format!("this host has no pool {}", quoted(name))))
    }

    /// Returns `None` if the pool is neither on btrfs nor on ZFS.
    fn with_disks(&self, name: &str) -> Result<Option<PoolWithDisks>, Problem> {
        let record = self.record_of(name)?;
        let backing = self.backing(&record);
        let is_in_file = matches!(record.backing, PoolSite::Loop(_));
        let (disks, is_of_setup): (Box<dyn Disks>, bool) = match record.kind {
            StoreKind::Zfs => {
                let capacity = self.get(name)?.capacity()?;
                let used_bytes = capacity.total_bytes.saturating_sub(capacity.free_bytes);
                (
                    Box::new(ZfsDisks::of(&backing.dataset_name(), used_bytes)),
                    false,
                )
            }
            StoreKind::Btrfs | StoreKind::Qcow2 if is_on_btrfs(&backing.home()) => {
                let disks = BtrfsDisks::of(backing.home())?;
                let is_of_setup = disks.is_made_by_setup;
                (Box::new(disks), is_of_setup)
            }
            StoreKind::Btrfs | StoreKind::Qcow2 | StoreKind::Rbd => return Ok(None),
        };
        Ok(Some(PoolWithDisks {
            record,
            disks,
            is_made_by_palisade: is_in_file || is_of_setup,
        }))
    }

    fn require_maintainable_pool(&self, name: &str) -> Result<PoolWithDisks, Problem> {
        if !self.is_shared(name) {
            self.get(name)?;
        }
        let refusal = || {
            invalid(format!(
                "the pool {name} is neither on btrfs nor on ZFS; use the tools of its disks"
            ))
        };
        self.with_disks(name)?.ok_or_else(refusal)
    }

    /// Changes a pool's history, and returns it. A failure to save it, as on a full disk, stops no
    /// repair.
    fn update_history(&self, record: &Record, change: impl FnOnce(&mut History)) -> History {
        let location = self.backing(record).location();
        let pool_records = self.finished_records();
        let mut histories = held(&self.maintenance.histories);
        let before = histories
            .get(&record.name)
            .filter(|history| history.location == location)
            .cloned();
        let new_history = || History {
            location,
            since: Some(SystemTime::now()),
            ..History::default()
        };
        let mut history = before.clone().unwrap_or_else(new_history);
        change(&mut history);
        if before.as_ref() != Some(&history) {
            histories.retain(|name, _| {
                pool_records
                    .iter()
                    .any(|other_record| other_record.name == *name)
            });
            histories.insert(record.name.clone(), history.clone());
            if let Err(problem) = records::write(&self.maintenance.path, &*histories) {
                tracing::warn!("{problem}");
            }
        }
        history
    }

    fn read_condition(
        &self,
        PoolWithDisks { record, disks, .. }: &PoolWithDisks,
    ) -> Result<(Condition, History), Problem> {
        let condition = disks.condition()?;
        let saved_history = self.update_history(record, |_| {});
        // While a disk misses writes, keep recording the last commit of the other disks.
        let is_current = saved_history
            .mirror
            .as_ref()
            .is_some_and(|mirror| mirror.has_disk_count(condition.disks.len()));
        let mirror = if is_current && condition.worst_disk().is_none() {
            saved_history.mirror
        } else {
            disks.mirror(&condition)?
        };
        let history = self.update_history(record, |history| {
            history.mirror = mirror;
            history.has_lacked_disk |=
                condition.has_missing_disk() && record.kind != StoreKind::Zfs;
            history.errors = history.errors.min(condition.errors());
        });
        Ok((condition, history))
    }

    /// What is wrong with the disks of a pool, and the work that is due; `None` if that cannot be
    /// determined.
    pub fn examine(&self, name: &str) -> Option<(Vec<PoolFlaw>, Option<MaintenanceWork>)> {
        let Some(pool) = self.with_disks(name).ok()? else {
            let has_no_own_disks = matches!(self.record_of(name).ok()?.backing, PoolSite::Loop(_))
                || self.is_shared(name);
            return has_no_own_disks.then(Default::default);
        };
        let (condition, history) = self.read_condition(&pool).ok()?;
        let is_paused = history
            .paused_until
            .is_some_and(|until| Instant::now() < until);
        let maintenance_work = if pool.is_made_by_palisade && !is_paused {
            history.maintenance_work(&condition, SystemTime::now())
        } else {
            None
        };
        // A loop file is not a disk that could be replaced.
        let is_in_loop_file = matches!(pool.record.backing, PoolSite::Loop(_));
        let worst_disk = if is_in_loop_file {
            None
        } else {
            condition.worst_disk()
        };
        let is_unmirrored =
            (condition.is_unmirrored || history.has_lacked_disk) && !condition.has_missing_disk();
        let flaws = [
            worst_disk.map(|disk| PoolFlaw::FailingDisk(disk.name.clone())),
            is_unmirrored.then_some(PoolFlaw::Unmirrored),
            (condition.lacks_metadata_space && maintenance_work.is_none())
                .then_some(PoolFlaw::LacksMetadata),
            history.damage.map(PoolFlaw::Damaged),
            history.failure.map(PoolFlaw::Unscrubbed),
        ];
        Some((flaws.into_iter().flatten().collect(), maintenance_work))
    }

    /// Does what [`Self::examine`] has found due, unless other work is under way. Returns whether
    /// it has tried.
    pub fn do_maintenance(&self, name: &str, maintenance_work: MaintenanceWork) -> bool {
        let Some(_work_guard) = self.maintenance.work_lock.try_acquire(()) else {
            // Cancel a running scrub for a balance: a scrub takes hours, and metadata space cannot
            // wait that long.
            if let (MaintenanceWork::Balance, Some((MaintenanceWork::Scrub, scrub))) =
                (maintenance_work, &*held(&self.maintenance.maintenance_work))
            {
                scrub.cancel();
            }
            return false;
        };
        let Ok(Some(pool)) = self.with_disks(name) else {
            return false;
        };
        let context = CallContext::default();
        *held(&self.maintenance.maintenance_work) = Some((maintenance_work, context.clone()));
        tracing::info!(pool = name, chore = ?maintenance_work, "looks after a pool");
        let result = pool
            .disks
            .await_replacement(&context)
            .and_then(|()| match maintenance_work {
                MaintenanceWork::Balance => pool.disks.balance(&context),
                MaintenanceWork::Scrub => background::run(Priority::Background, || {
                    self.scrub_pool(&pool, true, &context).map(drop)
                }),
            });
        // Work that was cancelled has not failed.
        let failure = if context.check_cancelled().is_ok() {
            result.err()
        } else {
            None
        };
        if let Some(problem) = &failure {
            tracing::warn!(pool = name, chore = ?maintenance_work, "{problem}");
        }
        let is_still_due = |(condition, history): (Condition, History)| {
            history.maintenance_work(&condition, SystemTime::now()) == Some(maintenance_work)
        };
        let must_pause = self.read_condition(&pool).map_or(true, is_still_due);
        self.update_history(&pool.record, |history| {
            history.paused_until = must_pause.then(|| Instant::now() + RETRY_DELAY);
            if maintenance_work == MaintenanceWork::Scrub
                && let Some(problem) = failure
            {
                history.failure = Some(problem.detail);
            }
        });
        true
    }

    /// Cancels the running maintenance, which would keep its pool from being unmounted.
    pub(crate) fn cancel_maintenance(&self) {
        if let Some((_, context)) = held(&self.maintenance.maintenance_work).as_ref() {
            context.cancel();
        }
    }

    fn scrub_pool(
        &self,
        pool: &PoolWithDisks,
        is_throttled: bool,
        context: &CallContext,
    ) -> Result<Scrubbed, Problem> {
        let PoolWithDisks { record, disks, .. } = pool;
        let has_lacked_disk = self.read_condition(pool)?.1.has_lacked_disk;
        let outcome = disks.scrub(is_throttled, context)?;
        let search = || damage::find_damaged_files(self.get(&record.name)?.as_ref(), context);
        let damage = (outcome == Scrubbed::Damaged).then(search).transpose()?;
        // A block on a disk that takes no writes cannot be repaired, though it has a good copy.
        let is_unproven =
            damage.as_ref().is_some_and(Vec::is_empty) && disks.condition()?.worst_disk().is_some();
        let damage = if is_unproven { None } else { damage };
        // A disk that was missing has stale blocks, whose errors are no sign of a failing disk.
        // Other errors stay counted until a scrub that a user has requested finds none.
        if (has_lacked_disk && outcome < Scrubbed::Damaged)
            || (!is_throttled && outcome == Scrubbed::Clean)
        {
            disks.reset_errors()?;
        }
        let errors = disks.condition()?.errors();
        let scrubbed_at = Some(SystemTime::now());
        self.update_history(record, |history| {
            *history = History {
                scrubbed_at,
                errors,
                has_lacked_disk: false,
                damage,
                is_unproven,
                failure: None,
                ..history.clone()
            };
        });
        Ok(outcome)
    }

    /// Scrubs and balances a pool. Fails unless the pool is intact afterwards.
    pub fn scrub(&self, name: &str, context: &CallContext) -> Result<(), Problem> {
        let pool = self.require_maintainable_pool(name)?;
        self.cancel_maintenance();
        let _work_guard = self.maintenance.work_lock.acquire((), context)?;
        pool.disks.await_replacement(context)?;
        if pool.disks.condition()?.has_missing_disk() {
            let advice = format!("run `palisade storage replace {name} {MISSING_DISK} NEW-DISK`");
            return Err(invalid(format!(
                "a disk of the pool {name} is missing; {advice}"
            )));
        }
        if self.scrub_pool(&pool, false, context)? == Scrubbed::Damaged {
            return Err(failed(format!(
                "the pool {name} has errors that cannot be repaired; its alert names the files, or the disk"
            )));
        }
        self.balance(&pool, context)
    }

    fn balance(
        &self,
        PoolWithDisks { record, disks, .. }: &PoolWithDisks,
        context: &CallContext,
    ) -> Result<(), Problem> {
        disks.balance(context)?;
        if disks.condition()?.lacks_metadata_space {
            let advice = "remove a snapshot or move a server, and try again";
            return Err(failed(format!(
                "the pool {} still lacks room for metadata; {advice}",
                record.name
            )));
        }
        Ok(())
    }

    /// Replaces a disk of a pool with an empty one, and mirrors what lies on one disk.
    pub fn replace_disk(
        &self,
        name: &str,
        old: &str,
        new: &str,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let pool = self.require_maintainable_pool(name)?;
        if let PoolSite::Loop(_) = pool.record.backing {
            return Err(invalid(format!(
                "the pool {name} is in a file, and has no disk of its own"
            )));
        }
        self.cancel_maintenance();
        let _work_guard = self.maintenance.work_lock.acquire((), context)?;
        pool.disks.await_replacement(context)?;
        let disks_before = pool.disks.condition()?.disks;
        match (
            disks_before.iter().find(|disk| disk.matches_name(old)),
            disks_before.iter().any(|disk| disk.matches_name(new)),
        ) {
            (Some(disk), false) => {
                disks::check_blank(new).and_then(|()| pool.disks.replace(disk, new, context))?
            }
            // An earlier call has replaced the disk.
            (None, true) => {}
            (Some(_), true) => {
                return Err(invalid(format!(
                    "{} is in the pool {name} already",
                    quoted(new)
                )));
            }
            (None, false) => {
                let names = Vec::from_iter(
                    disks_before
                        .iter()
                        .map(|disk| disk.name.as_deref().unwrap_or(MISSING_DISK)),
                );
                let choice = names.join(" or ");
                return Err(invalid(format!(
                    "the pool {name} has no disk {}; name {choice}",
                    quoted(old)
                )));
            }
        }
        let condition = pool.disks.condition()?;
        let count_old = |disks: &[Disk]| disks.iter().filter(|disk| disk.matches_name(old)).count();
        if count_old(&disks_before).max(1) <= count_old(&condition.disks) {
            return Err(failed(format!(
                "the pool {name} still has the old disk; `dmesg` says why"
            )));
        }
        let mirror = pool.disks.mirror(&condition)?;
        self.update_history(&pool.record, |history| {
            history.mirror = mirror;
            history.has_lacked_disk &= old != MISSING_DISK;
        });
        if condition.has_missing_disk() {
            Ok(())
        } else {
            self.balance(&pool, context)
        }
    }

    /// Mounts the mirror under a missing pool in degraded mode, if the mirror lacks one disk.
    pub(crate) fn mount_degraded(&self, name: &str) {
        let Ok(record) = self.record_of(name) else {
            return;
        };
        let location = self.backing(&record).location();
        let known = held(&self.maintenance.histories)
            .get(name)
            .filter(|history| history.location == location)
            .cloned();
        match known
            .and_then(|history| history.mirror)
            .map(|mirror| mirror.mount_degraded())
        {
            Some(Ok(true)) => {
                tracing::warn!(pool = name, "has mounted a mirror without one of its disks")
            }
            Some(Err(problem)) => {
                tracing::warn!(
                    pool = name,
                    "cannot mount a mirror that lacks a disk: {problem}"
                )
            }
            Some(Ok(false)) | None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scrub_is_due_monthly_and_at_most_daily_for_new_errors_but_never_without_a_disk() {
        let day = REPAIR_INTERVAL;
        let began = SystemTime::UNIX_EPOCH + 12 * SCRUB_INTERVAL;
        let history = History {
            since: Some(began),
            scrubbed_at: Some(began),
            errors: 2,
            ..History::default()
        };
        let maintenance_work = |name: Option<&str>, errors, now| {
            let disks = vec![Disk {
                id: "1".to_owned(),
                name: name.map(str::to_owned),
                errors,
            }];
            history.maintenance_work(
                &Condition {
                    disks,
                    ..Condition::default()
                },
                now,
            )
        };
        let disk = Some("/dev/sdb");
        let not_due = [
            maintenance_work(disk, 2, began + 29 * day),
            maintenance_work(disk, 3, began + day / 2),
            maintenance_work(None, 3, began + 40 * day),
        ];
        assert_eq!(not_due, [None; 3]);
        let due = [
            maintenance_work(disk, 2, began + 30 * day),
            maintenance_work(disk, 3, began + day),
            maintenance_work(disk, 2, began - 31 * day),
        ];
        assert_eq!(due, [Some(MaintenanceWork::Scrub); 3]);
    }
}
