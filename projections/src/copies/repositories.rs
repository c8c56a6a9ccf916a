//! The rules for datasets whose backups are in a restic repository.
//!
//! Such a backup is listed like any other, under the dataset's host and pool, but it is not stored
//! in that pool. The server's host uploads it, and any host can fetch it. restic removes data only
//! while no other process uses the repository. So expired backups wait for a maintenance task,
//! called *tidying*, which runs alone: once a night, and never while a restore waits.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use log_format::event::{
    Actor, Dataset, DatasetDefined, DatasetRemoved, Event, Feature, PoolRef, Privilege,
    RecoveryPoint, RecoveryPointLost, Repository, RepositoryDefined, RepositoryLocated,
    RepositoryRemovalSet, SnapshotPurpose, StateBackedUp, TaskKind, TaskOutcome,
};
use log_format::ids::{RecoveryPointId, SecretId};
use log_format::time::Timestamp;

use super::repository_checks::is_repository_damage;
use super::schedule_state::ScheduleState;
use super::state::RepositoryState;
use super::{Copies, Fold, Rules};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, Task, check_path, snapshot_leftover};

/// The most backups that one log entry records as lost; the next task finds the rest.
const MAX_LOST_BACKUPS_PER_ENTRY: usize = 256;

/// How often the cluster's state is backed up to a repository that gets no other backups.
const STATE_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// The window in which tidying may begin, in minutes after local midnight. It follows the nightly
/// backups.
const TIDYING_MINUTES: Range<u16> = 180..420;

/// A repository that was busy or unreachable at night for this long is tidied by day.
const MAX_TIME_UNTIDIED: Duration = Duration::from_secs(2 * 24 * 3_600);

/// The allowed kinds of repository besides a folder. Other kinds make restic start further
/// programs.
const SCHEMES: [&str; 3] = ["s3:", "sftp:", "rest:"];

impl RepositoryState {
    /// Whether tidying cannot wait for the night. Damage is examined at once. A fault is examined
    /// again after each run, which may have repaired it.
    fn is_tidying_urgent(&self) -> bool {
        let has_fault = self.problem.is_some() || self.checks.damage().is_some();
        self.checks.is_urgent() || (self.needs_tidying && has_fault)
    }
}

impl<'a> Copies<'a> {
    /// The repository of a dataset, if its backups are in one.
    pub fn repository(self, dataset: &str) -> Option<&'a RepositoryState> {
        self.state.repositories.get(dataset)
    }

    /// Every repository, with the name of its dataset.
    pub fn repositories(self) -> impl Iterator<Item = (&'a String, &'a RepositoryState)> {
        self.state.repositories.iter()
    }

    /// The name of the dataset whose repository holds a backup; `None`: a pool holds it.
    pub fn repository_of(self, point: &'a RecoveryPoint) -> Option<&'a String> {
        self.repository_for(&point.purpose)
    }

    pub(super) fn repository_for(self, purpose: &'a SnapshotPurpose) -> Option<&'a String> {
        let SnapshotPurpose::Backup(name) = purpose else {
            return None;
        };
        self.state.repositories.contains_key(name).then_some(name)
    }

    /// All snapshots that are stored in pools, which excludes the backups in repositories.
    pub fn points_in_pools(self) -> impl Iterator<Item = &'a RecoveryPoint> {
        self.inventory()
            .points()
            .filter(move |point| self.repository_of(point).is_none())
    }

    /// The dataset whose repository a new task uses.
    pub(super) fn repository_used_by(self, task: &Task) -> Option<String> {
        if let TaskKind::Tidy(dataset) = &task.work {
            return Some(dataset.clone());
        }
        if let TaskKind::Copy { purpose, .. } = &task.work {
            return self.repository_for(purpose).cloned();
        }
        let id = task.source_point()?;
        let mut copies = self
            .inventory()
            .points_of(task.server_read_from()?)
            .iter()
            .filter(|point| point.id == id);
        copies.find_map(|point| self.repository_of(point)).cloned()
    }

    /// Whether a task has to wait, since its repository is being tidied.
    pub fn awaits_repository(self, task: &Task) -> bool {
        let is_tidying_same_repository = |other: &Task| {
            other.id != task.id
                && matches!(other.work, TaskKind::Tidy(_))
                && other.repository == task.repository
        };
        task.repository.is_some()
            && self
                .inventory()
                .open_tasks()
                .any(is_tidying_same_repository)
    }

    /// Whether a task is tidying a repository for which a restore is waiting. A repository's first
    /// tidying does not count, because it lists the backups.
    pub(crate) fn is_blocking_restore(self, task: &Task) -> bool {
        let TaskKind::Tidy(name) = &task.work else {
            return false;
        };
        let is_restore_from_it = |other: &Task| {
            other.repository == task.repository
                && other.source_point().is_some()
                && !matches!(other.work, TaskKind::RestoreTest { .. })
        };
        self.repository(name)
            .is_some_and(|state| state.tidied_at.is_some())
            && self.inventory().open_tasks().any(is_restore_from_it)
    }

    /// Whether a task or a run uses the repository of a dataset now.
    pub fn is_repository_busy(self, dataset: &str) -> bool {
        let has_open_run = |plan: &ScheduleState| {
            plan.open_runs().any(|run| {
                matches!(&run.settings.0, log_format::event::Destination::Dataset(name) if name == dataset)
            })
        };
        self.inventory()
            .open_tasks()
            .any(|task| task.repository.as_deref() == Some(dataset))
            || self.plans().any(has_open_run)
    }

    fn is_time_for_tidying(self, state: &RepositoryState, now: Timestamp) -> bool {
        let calendar = self.calendar();
        let [from, until] = [TIDYING_MINUTES.start, TIDYING_MINUTES.end]
            .map(|minute| calendar.time_at_minute(calendar.day_of(now), minute));
        state.tidied_at.is_none_or(|last| {
            (last < from && (from..until).contains(&now)) || now.since(last) >= MAX_TIME_UNTIDIED
        })
    }

    /// The first dataset whose repository can be tidied now, and needs it.
    pub(crate) fn dataset_due_for_tidying(self, now: Timestamp) -> Option<&'a Dataset> {
        let untidy = self.repositories().filter(|(name, state)| {
            (state.needs_tidying || self.share_due_for_check(state, now).is_some())
                && (state.is_tidying_urgent() || self.is_time_for_tidying(state, now))
                && !self.is_repository_busy(name)
        });
        let mut datasets = untidy.filter_map(|(name, _)| self.dataset(name));
        datasets.find(|dataset| {
            !self.inventory().is_away(dataset.place.host)
                && self.inventory().capabilities_of(dataset.place.host).is_ok()
        })
    }

    /// Whether a backup is in a repository that another machine prunes, so the cluster never
    /// removes it.
    pub(crate) fn is_pruned_elsewhere(self, point: &RecoveryPoint) -> bool {
        self.repository_of(point)
            .and_then(|name| self.repository(name))
            .is_some_and(RepositoryState::keeps_all)
    }

    /// The keys that encrypt the secrets of repositories.
    pub(crate) fn keys_of_repositories(self) -> impl Iterator<Item = SecretId> {
        self.state
            .repositories
            .values()
            .map(|state| state.repository.secrets.key)
    }
}

impl Fold<'_> {
    pub(crate) fn apply_repository_defined(
        &mut self,
        RepositoryDefined {
            dataset,
            repository,
        }: &RepositoryDefined,
    ) {
        let state = self
            .state
            .repositories
            .entry(dataset.clone())
            .or_insert_with(|| RepositoryState {
                repository: repository.clone(),
                is_open: false,
                expired: BTreeMap::new(),
                needs_tidying: false,
                problem: None,
                state_at: None,
                tidied_at: None,
                state_due_at: None,
                never_deletes: false,
                refuses_removal: false,
                checks: Default::default(),
                mounted_at: Vec::new(),
            });
        state.repository = repository.clone();
        state.refuses_removal = false;
        self.list_backups_at_dataset(dataset);
    }

    pub(crate) fn change_repository(
        &mut self,
        dataset: &str,
        change: impl FnOnce(&mut RepositoryState),
    ) {
        if let Some(state) = self.state.repositories.get_mut(dataset) {
            change(state);
        }
    }

    /// Lists a repository's backups under the current host and pool of its dataset.
    fn list_backups_at_dataset(&mut self, dataset: &str) {
        let purpose = SnapshotPurpose::Backup(dataset.to_owned());
        if let Some(place) = self
            .state
            .datasets
            .get(dataset)
            .map(|dataset| &dataset.place)
        {
            for point in self
                .networks
                .inventory_mut()
                .points_mut()
                .filter(|point| point.purpose == purpose)
            {
                point.place = place.clone();
            }
        }
    }

    pub(crate) fn apply_state_backed_up(&mut self, dataset: &str, at: Timestamp) {
        if let Some(state) = self.state.repositories.get_mut(dataset) {
            state.state_at = Some(at);
            state.state_due_at = Some(at.after(STATE_INTERVAL));
        }
    }

    /// After a restore of the cluster's state, marks its repositories as existing and as having
    /// backups that the log lacks.
    pub(super) fn apply_state_restored(&mut self) {
        for state in self.state.repositories.values_mut() {
            state.is_open = true;
            state.needs_tidying = true;
        }
    }

    /// Forgets a dataset's repository and the backups in it. They stay in the repository.
    pub(super) fn forget_repository(&mut self, dataset: &str) {
        if self.state.repositories.remove(dataset).is_some() {
            let purpose = SnapshotPurpose::Backup(dataset.to_owned());
            for server in Vec::from_iter(self.inventory().servers_with_points()) {
                self.forget_points(server, |point| point.purpose == purpose);
            }
        }
    }

    /// Marks a backup for removal from its repository. Returns false if it is not in a repository.
    pub(crate) fn expire_in_repository(
        &mut self,
        backup: Option<&RecoveryPoint>,
        at: Timestamp,
    ) -> bool {
        let Some((point, name)) =
            backup.and_then(|point| Some((point.id, self.copies().repository_of(point)?)))
        else {
            return false;
        };
        self.state
            .repositories
            .entry(name.clone())
            .and_modify(|state| {
                state.expired.insert(point, at);
                state.needs_tidying = true;
            });
        true
    }

    /// Applies the start of a task, or its end, to the repository that it uses.
    pub(crate) fn apply_task_to_repository(&mut self, task: &Task) {
        let has_repository_checks = self.inventory().has(Feature::RepositoryChecks);
        let has_night_work = self.inventory().has(Feature::NightWork);
        let Some(state) = task
            .repository
            .as_ref()
            .and_then(|name| self.state.repositories.get_mut(name))
        else {
            return;
        };
        match (
            matches!(task.work, TaskKind::Tidy(_)),
            task.end.as_ref().map(|(_, outcome)| outcome),
        ) {
            (true, None) => {
                state.needs_tidying = false;
                state.checks.reading = None;
                if state.tidied_at.is_none() {
                    state.checks.times.since = task.started_at;
                }
            }
            (false, Some(TaskOutcome::Failed(problem)))
                if has_repository_checks && is_repository_damage(problem) =>
            {
                state.checks.request_full_check(problem)
            }
            (true, Some(TaskOutcome::Completed)) => {
                state.is_open = true;
                state.problem = None;
                state.tidied_at = Some(task.started_at);
                state.state_due_at = state
                    .state_due_at
                    .into_iter()
                    .chain([task.started_at])
                    .min();
                state
                    .expired
                    .retain(|_, expired_at| task.started_at < *expired_at);
            }
            (true, Some(TaskOutcome::Failed(problem))) => state.problem = Some(problem.clone()),
            (true, Some(TaskOutcome::Cancelled(Actor::System))) if has_night_work => {
                state.needs_tidying = true;
                state.checks.postpone();
            }
            (false, Some(TaskOutcome::Completed)) if task.run().is_some() => {
                state.needs_tidying = true;
                let ended_at = if has_night_work {
                    task.end.as_ref().map(|(at, _)| *at)
                } else {
                    None
                };
                state.state_due_at = state.state_due_at.into_iter().chain(ended_at).min();
            }
            (_, Some(_) | None) => {}
        }
    }

    pub(crate) fn apply_repository_removal_set(&mut self, set: &RepositoryRemovalSet) {
        self.change_repository(&set.dataset, |state| {
            state.never_deletes = set.never_deletes
        });
    }

    pub(crate) fn apply_repository_located(&mut self, found: &RepositoryLocated) {
        self.change_repository(&found.dataset, |state| {
            state.mounted_at.retain(|host| *host != found.host);
            if found.is_remote {
                state.mounted_at.push(found.host);
            }
        });
    }

    /// Gives a dataset in a repository another pool, and lists its backups there.
    pub(crate) fn move_dataset(&mut self, name: &str, place: PoolRef) {
        if let Some(dataset) = self.state.datasets.get_mut(name) {
            dataset.place = place;
        }
        self.list_backups_at_dataset(name);
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn add_repository(self, dataset: Dataset, repository: Repository) -> Decided {
        let defined = self.add_dataset(dataset.clone())?;
        self.open_repository(defined, &dataset, repository)
    }

    pub(crate) fn change_repository(self, dataset: Dataset, repository: Repository) -> Decided {
        self.base.rights.require(Privilege::ReplicationEdit)?;
        let name = &dataset.name;
        let before = self
            .copies()
            .repository(name)
            .ok_or_else(|| Refused::NotFound("dataset", name.clone()))?;
        if before.repository.location != repository.location {
            let detail = "a dataset keeps its repository; add another dataset".to_owned();
            return Err(Refused::conflict("target_fixed", detail));
        }
        if self.copies().is_repository_busy(name) {
            return Err(Refused::InUse(name.clone(), "tasks at work"));
        }
        self.check_dataset(&dataset)?;
        self.open_repository(
            vec![
                DatasetDefined {
                    dataset: dataset.clone(),
                }
                .into(),
            ],
            &dataset,
            repository,
        )
    }

    /// Adds the events that define a repository and start the task that opens it.
    fn open_repository(
        self,
        mut events: Vec<Event>,
        dataset: &Dataset,
        repository: Repository,
    ) -> Decided {
        self.base.rights.require(Privilege::StorageEdit)?;
        self.site_rules().require_all_customers()?;
        if repository.keeps_state {
            // The cluster's state is backed up to the repository, and includes the keys to every
            // user's password and second factor.
            self.base.rights.require(Privilege::HostMembers)?;
        }
        check_repository_location(&repository.location)?;
        let is_same = |(name, other): &(&String, &RepositoryState)| {
            **name != dataset.name && other.repository.location == repository.location
        };
        if let Some((other, _)) = self.copies().repositories().find(is_same) {
            let detail = format!("the dataset {other} has this repository already");
            return Err(Refused::conflict("already_exists", detail));
        }
        events.push(
            RepositoryDefined {
                dataset: dataset.name.clone(),
                repository,
            }
            .into(),
        );
        events.extend(self.start_tidying(dataset, None)?);
        Ok(events)
    }

    /// Removes a dataset with a repository. Its backups stay there, and a new dataset finds them.
    pub(super) fn remove_repository(self, name: &str, with_backups: bool) -> Decided {
        self.site_rules().require_all_customers()?;
        if self.copies().is_repository_busy(name) {
            return Err(Refused::InUse(name.to_owned(), "tasks at work"));
        }
        if with_backups {
            let detail = RefusalText::advised(
                format!("the backups of {name} stay in their repository"),
                "leave --with-backups out, and delete the repository yourself",
            );
            return Err(Refused::conflict("still_in_use", detail));
        }
        Ok(vec![
            DatasetRemoved {
                name: name.to_owned(),
            }
            .into(),
        ])
    }

    pub(crate) fn tidy_repository(self) -> Option<Vec<Event>> {
        let dataset = self.copies().dataset_due_for_tidying(self.base.now.clock)?;
        self.start_tidying(
            dataset,
            self.copies().share_due_for_check(
                self.copies().repository(&dataset.name)?,
                self.base.now.clock,
            ),
        )
        .ok()
    }

    /// Removes a new dataset whose repository could not be opened.
    pub(crate) fn remove_unopened_repository(
        self,
        task: &Task,
        ending: &TaskOutcome,
    ) -> Option<Event> {
        let TaskKind::Tidy(name) = &task.work else {
            return None;
        };
        let is_new = self
            .copies()
            .repository(name)
            .is_some_and(|state| !state.is_open);
        (is_new && *ending != TaskOutcome::Completed)
            .then(|| DatasetRemoved { name: name.clone() }.into())
    }

    pub(crate) fn record_missing_backups(self, name: &str, missing: &[RecoveryPointId]) -> Decided {
        let (dataset, state) = self.dataset_with_repository(name)?;
        let is_lost = |point: &&RecoveryPoint| {
            self.copies()
                .repository_of(point)
                .is_some_and(|holder| holder == name)
                && missing.contains(&point.id)
        };
        // The machine that prunes the repository may remove backups beyond the dataset's retention.
        let has_expired = |point: &&RecoveryPoint| {
            let backups = Vec::from_iter(self.copies().points_in_same_series(point));
            // The machine that prunes knows nothing of restore tests.
            let kept_indices = || self.copies().indices_kept_by(dataset, &backups, |_| None);
            state.keeps_all()
                && kept_indices()
                    .iter()
                    .all(|place| backups.get(*place) != Some(point))
        };
        let (expired, lost): (Vec<_>, Vec<_>) = self
            .inventory()
            .points()
            .filter(is_lost)
            .take(MAX_LOST_BACKUPS_PER_ENTRY)
            .partition(has_expired);
        let lost = lost.into_iter().map(|point| {
            let RecoveryPoint {
                id,
                place,
                purpose,
                taken_at,
                ..
            } = point.clone();
            RecoveryPointLost {
                subject: self.copies().subject_of(point),
                point: id,
                place,
                purpose,
                taken_at,
            }
            .into()
        });
        Ok(lost
            .chain(
                self.base
                    .mark_for_removal(None, expired.into_iter().map(snapshot_leftover).collect()),
            )
            .collect())
    }

    pub(crate) fn record_state_backup(self, dataset: String) -> Decided {
        self.dataset_with_repository(&dataset)?;
        Ok(vec![StateBackedUp { dataset }.into()])
    }

    pub(crate) fn dataset_with_repository(
        self,
        name: &str,
    ) -> Result<(&'a Dataset, &'a RepositoryState), Refused> {
        let found = self
            .copies()
            .dataset(name)
            .zip(self.copies().repository(name));
        found.ok_or_else(|| Refused::NotFound("dataset", name.to_owned()))
    }

    pub(crate) fn record_mount(self, dataset: String, is_remote: bool) -> Option<Vec<Event>> {
        let host = self.base.origin;
        let state = self.copies().repository(&dataset)?;
        let has_changed = state.mounted_at.contains(&host) != is_remote;
        has_changed.then(|| {
            vec![
                RepositoryLocated {
                    dataset,
                    host,
                    is_remote,
                }
                .into(),
            ]
        })
    }
}

/// Validates a repository's address. The log keeps the address for ever, so one with a password is
/// refused, and the error does not quote it.
pub fn check_repository_location(location: &str) -> Result<(), Refused> {
    let rest = SCHEMES
        .iter()
        .find_map(|scheme| location.strip_prefix(scheme));
    let user = rest
        .and_then(|rest| Some(rest.rsplit_once('@')?.0))
        .map(|user| user.rsplit("//").next());
    if user.flatten().is_some_and(|user| user.contains(':')) {
        let advice = RefusalText::advised(
            "takes no password",
            "put RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD, or the keys of S3, into a file for \
             --env-file",
        );
        return Err(Refused::invalid("restic", "…:…@…", advice));
    }
    check_path("restic", location)?;
    if rest.map_or(location.starts_with('/'), |rest| {
        !rest.is_empty() && !rest.starts_with('-')
    }) {
        return Ok(());
    }
    let advice = "is no repository; use a full path, s3:https://HOST/BUCKET, sftp:USER@HOST:/PATH or \
                  rest:https://HOST/PATH";
    Err(Refused::invalid("restic", location, advice))
}
