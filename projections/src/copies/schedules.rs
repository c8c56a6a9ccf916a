//! The rules for replication jobs, backup jobs and datasets.

use std::time::Duration;

use log_format::event::{
    Dataset, DatasetDefined, DatasetRemoved, Destination, Event, FailoverPolicy, FailoverSet,
    Privilege, RecoveryPoint, Retention, Schedule, ScheduleDefined, ScheduleRemoved, Selection,
    SlotsReset, SnapshotPurpose, TaskOutcome,
};
use log_format::time::Timestamp;

use super::Rules;
use super::command::ScheduleDefinition;
use super::schedule_state::ScheduleState;
use super::slots::{MIN_CYCLE_WITH_START_TIME, Slots};
use crate::access::forbid_unless;
use crate::common::{Calendar, RefusalText, Refused};
use crate::inventory::{Decided, check_cycle, check_name, check_range, snapshot_leftover};

/// The limit for each of three counts: schedules made by users, customers' schedules that follow
/// the defaults, and datasets.
pub(crate) const MAX_SCHEDULES: usize = 256;

/// The most recovery points that a schedule keeps of a server. It also limits each retention count
/// of a dataset.
pub(crate) const MAX_KEPT_POINTS: u32 = 64;

/// The shortest and the longest age that can be set for the recovery point of a failover.
const MAX_AGE_SECONDS: (u32, u32) = (60, 31 * 86_400);

impl ScheduleState {
    /// The maximum age of a recovery point for an automatic failover: the configured one, or else
    /// two replication cycles plus an hour.
    pub fn max_point_age(&self, cycle_minutes: u16) -> Duration {
        let default_age =
            Duration::from_secs(u64::from(cycle_minutes) * 120) + Duration::from_hours(1);
        self.failover
            .max_age_seconds
            .map_or(default_age, |seconds| Duration::from_secs(seconds.into()))
    }
}

impl<'a> Rules<'a> {
    fn require_replication_privilege(self) -> Result<(), Refused> {
        self.base.rights.require(Privilege::ReplicationEdit)
    }

    pub(super) fn authorized_schedule(self, name: &str) -> Result<&'a ScheduleState, Refused> {
        self.require_replication_privilege()?;
        let plan = self
            .copies()
            .plan(name)
            .ok_or_else(|| Refused::NotFound("job", name.to_owned()))?;
        self.require_access_to_selection(&plan.schedule.selection)
            .map(|()| plan)
    }

    /// Refuses a caller who does not have access to all of the selected servers.
    fn require_access_to_selection(self, selection: &Selection) -> Result<(), Refused> {
        let reaches_all = match selection {
            Selection::All => self.base.rights.has_access_to_all(),
            Selection::Customer(customer) => self.base.rights.has_access_to(customer),
            Selection::Listed(servers) => {
                let mut servers = servers.iter().filter_map(|id| self.inventory().server(*id));
                servers.all(|server| self.base.rights.has_access_to(&server.profile.customer))
            }
        };
        forbid_unless(
            reaches_all,
            "the job includes servers of other customers; ask an administrator of all",
        )
    }

    pub(crate) fn define_schedule(self, definition: ScheduleDefinition) -> Decided {
        let schedule = self.checked_schedule(&definition)?;
        let left_defaults = Vec::from_iter(self.detach_from_defaults(&definition)?);
        let failover = definition.failover.map(|policy| {
            check_failover_to_site(&schedule, policy)
                .and_then(|()| self.set_failover(&schedule, policy))
        });
        let failover = failover.transpose()?.unwrap_or_default();
        let is_same = self
            .copies()
            .plan(&schedule.name)
            .is_some_and(|plan| plan.schedule == schedule);
        let defined = if definition.awaits_start_time {
            let first = Slots::of(&schedule).next_start_time_after(self.base.now.clock);
            self.schedule_defined_events(schedule, first)
        } else if is_same {
            Vec::new()
        } else {
            self.schedule_defined_events(schedule, None)
        };
        Ok([left_defaults, defined, failover].concat())
    }

    /// The events that give a schedule these settings.
    pub(crate) fn schedule_defined_events(
        self,
        schedule: Schedule,
        first: Option<Timestamp>,
    ) -> Vec<Event> {
        // A schedule with a short interval has no start time, so it runs at its next regular time.
        let first =
            first
                .or((schedule.cycle_minutes < MIN_CYCLE_WITH_START_TIME)
                    .then_some(self.base.now.clock));
        let reset = self.reset_slots(&schedule.name, first);
        vec![ScheduleDefined { schedule }.into(), reset]
    }

    /// The event that makes a schedule continue from now, by the leader's clock. Without `first`, a
    /// pending first run is kept. A run time that a leader with a slightly faster clock has already
    /// used stays used, so that it does not run twice.
    pub(super) fn reset_slots(self, name: &str, first: Option<Timestamp>) -> Event {
        let clock = self.base.now.clock;
        let plan_in_time = self
            .copies()
            .plan(name)
            .filter(|plan| !plan.is_ahead_of_clock(clock));
        let after = plan_in_time.map_or(clock, |plan| plan.claimed_until.max(clock));
        let first = first
            .or(plan_in_time.and_then(|plan| plan.first_slot))
            .filter(|first| after < *first);
        SlotsReset {
            schedule: name.to_owned(),
            after,
            first,
        }
        .into()
    }

    fn checked_schedule(self, definition: &ScheduleDefinition) -> Result<Schedule, Refused> {
        let mut schedule = definition.schedule.clone();
        let is_new = definition.is_new;
        self.require_replication_privilege()?;
        if is_new {
            check_name("name", &schedule.name)?;
        }
        let before = if is_new {
            None
        } else {
            Some(&self.authorized_schedule(&schedule.name)?.schedule)
        };
        if is_new {
            self.base.require_license()?;
            if self.copies().plan(&schedule.name).is_some() {
                return Err(Refused::Exists("job", schedule.name));
            }
            if self
                .copies()
                .plans()
                .filter(|plan| !plan.follows_defaults)
                .count()
                >= MAX_SCHEDULES
            {
                return Err(Refused::Full("jobs", MAX_SCHEDULES));
            }
        }
        check_cycle("every", schedule.cycle_minutes)?;
        check_range("at", schedule.start_minute.into(), 0, 1_439)?;
        schedule
            .limit_mbps
            .map(|limit| check_range("limit_mbps", limit, 1, 1_000_000))
            .transpose()?;
        let advice = "is not a time zone; use a name such as Europe/Sarajevo";
        let calendar = Calendar::named(&schedule.time_zone);
        calendar
            .ok_or_else(|| Refused::invalid("time_zone", &schedule.time_zone, advice))?
            .name()
            .clone_into(&mut schedule.time_zone);
        self.check_destination(
            &schedule.destination,
            before.map(|before| &before.destination),
        )?;
        match &mut schedule.selection {
            Selection::All => self.require_access_to_selection(&Selection::All)?,
            Selection::Customer(customer) => self.base.check_customer(customer)?,
            Selection::Listed(servers) => {
                servers.sort();
                servers.dedup();
                let is_awaited = |id| {
                    self.copies()
                        .schedules_listing_absent(id)
                        .any(|plan| plan.schedule.name == schedule.name)
                };
                let mut present = servers.iter().filter(|id| !is_awaited(**id));
                present
                    .try_for_each(|id| self.base.server(*id, Privilege::ServerRead).map(drop))?;
            }
        }
        Ok(schedule)
    }

    fn check_destination(
        self,
        destination: &Destination,
        before: Option<&Destination>,
    ) -> Result<(), Refused> {
        match (destination, before) {
            (Destination::Host(host, keep), Some(Destination::Host(former, _)))
                if host == former =>
            {
                check_range("keep", (*keep).into(), 1, MAX_KEPT_POINTS).map(drop)
            }
            (Destination::AnyHost(keep), _) if before.is_none_or(Destination::is_host) => {
                check_range("keep", (*keep).into(), 1, MAX_KEPT_POINTS).map(drop)
            }
            (Destination::Host(host, keep), _) if before.is_none_or(Destination::is_host) => {
                check_range("keep", (*keep).into(), 1, MAX_KEPT_POINTS)?;
                self.base
                    .hosts
                    .is_active(*host)
                    .ok_or_else(|| Refused::NotFound("host", host.to_string()))?;
                self.inventory()
                    .capabilities_of(*host)
                    .map(drop)
                    .map_err(|missing| self.base.host_not_ready_error(*host, &missing))
            }

            (Destination::Site(site, keep), _)
                if before.is_none_or(
                    |before| matches!(before, Destination::Site(former, _) if former == site),
                ) =>
            {
                check_range("keep", (*keep).into(), 1, MAX_KEPT_POINTS)?;
                self.site_rules().target_site(site).map(drop)
            }
            (Destination::Dataset(name), None | Some(Destination::Dataset(_))) => {
                self.copies().require_open_dataset("dataset", name)
            }
            _ => Err(Refused::conflict(
                "target_fixed",
                "a job keeps its site, and its kind of target; add another job".to_owned(),
            )),
        }
    }

    pub(crate) fn remove_schedule(self, name: &str) -> Decided {
        let plan = self.authorized_schedule(name)?;
        plan.refuse_if_cluster_wide()?;
        let is_own = |point: &&RecoveryPoint| matches!(&point.purpose, SnapshotPurpose::Replica(schedule) if schedule == name);
        let mut events = vec![
            ScheduleRemoved {
                schedule: name.to_owned(),
            }
            .into(),
        ];
        events.extend(
            self.remove_points_and_bases(name, self.inventory().points().filter(is_own).collect())?,
        );
        let open_copies = self.copies().open_copies_of(plan);
        events.extend(open_copies.flat_map(|task| {
            self.base
                .end_task(task, TaskOutcome::Cancelled(self.base.actor()))
        }));
        Ok(events)
    }

    /// Removes points, and the base snapshots that their source hosts keep for incremental copies.
    fn remove_points_and_bases(self, owner: &str, points: Vec<&RecoveryPoint>) -> Decided {
        if points
            .iter()
            .any(|point| self.base.is_used_by_open_task(point))
        {
            return Err(Refused::InUse(owner.to_owned(), "tasks at work"));
        }
        let reaches_all_points = points
            .iter()
            .all(|point| self.base.rights.has_access_to(&point.profile.customer));
        forbid_unless(
            reaches_all_points,
            "that would remove recovery points of other customers; ask an administrator of all",
        )?;
        let with_bases = points.into_iter().flat_map(|point| {
            let is_base =
                |base: &&RecoveryPoint| matches!(&base.purpose, SnapshotPurpose::Base(base_target) if *base_target == point.place);
            self.inventory().points_of(point.server).iter().filter(is_base).chain([point])
        });
        Ok(self
            .base
            .mark_for_removal(None, with_bases.map(snapshot_leftover).collect()))
    }

    pub(super) fn add_dataset(self, dataset: Dataset) -> Decided {
        self.require_replication_privilege()?;
        self.check_dataset(&dataset)?;
        if self.copies().dataset(&dataset.name).is_some() {
            return Err(Refused::Exists("dataset", dataset.name));
        }
        if self.copies().state.datasets.len() >= MAX_SCHEDULES {
            return Err(Refused::Full("datasets", MAX_SCHEDULES));
        }
        Ok(vec![DatasetDefined { dataset }.into()])
    }

    pub(crate) fn add_dataset_in_pool(self, dataset: Dataset) -> Decided {
        let local_pool_check = self.base.require_local_pool(&dataset.place);
        self.add_dataset(dataset)
            .and_then(|events| local_pool_check.map(|()| events))
    }

    pub(crate) fn change_dataset_in_pool(self, dataset: Dataset) -> Decided {
        self.require_replication_privilege()?;
        self.base.rights.require(Privilege::StorageEdit)?;
        self.site_rules().require_all_customers()?;
        let name = &dataset.name;
        let before = self
            .copies()
            .dataset(name)
            .ok_or_else(|| Refused::NotFound("dataset", name.clone()))?;
        if before.place != dataset.place || self.copies().repository(name).is_some() {
            let detail = format!("{name} keeps its host and its pool; add another dataset");
            return Err(Refused::conflict("target_fixed", detail));
        }
        self.check_dataset(&dataset)?;
        let is_changed = *before != dataset;
        Ok(Vec::from_iter(
            is_changed.then(|| DatasetDefined { dataset }.into()),
        ))
    }

    pub(super) fn check_dataset(self, dataset: &Dataset) -> Result<(), Refused> {
        check_name("name", &dataset.name)?;
        let Retention {
            daily,
            weekly,
            monthly,
            ..
        } = dataset.retention;
        let last = dataset.retention.newest_kept();
        for (field, count) in [
            ("keep_last", last),
            ("keep_daily", daily),
            ("keep_weekly", weekly),
            ("keep_monthly", monthly),
        ] {
            check_range(field, count.into(), 0, MAX_KEPT_POINTS)?;
        }
        self.base.require_pool(&dataset.place)
    }

    pub(crate) fn remove_dataset(self, name: &str, with_backups: bool) -> Decided {
        self.require_replication_privilege()?;
        self.copies()
            .dataset(name)
            .ok_or_else(|| Refused::NotFound("dataset", name.to_owned()))?;
        let destination = Destination::Dataset(name.to_owned());
        let uses_dataset = |plan: &ScheduleState| {
            plan.schedule.destination == destination
                || plan.open_runs().any(|run| run.settings.0 == destination)
        };
        if self
            .copies()
            .defaults()
            .and_then(|defaults| defaults.backup.dataset())
            .is_some_and(|default| default == name)
        {
            let detail = RefusalText::advised(
                format!("the defaults name {name}"),
                "first run `palisade readiness defaults --backup DATASET`, or give off",
            );
            return Err(Refused::conflict("still_in_use", detail));
        }
        if self.copies().plans().any(uses_dataset) {
            return Err(Refused::InUse(name.to_owned(), "backup jobs"));
        }
        if self.copies().repository(name).is_some() {
            return self.remove_repository(name, with_backups);
        }
        let purpose = SnapshotPurpose::Backup(name.to_owned());
        let backups: Vec<_> = self
            .inventory()
            .points()
            .filter(|point| point.purpose == purpose)
            .collect();
        if !backups.is_empty() && !with_backups {
            let detail = RefusalText::advised(
                format!("the dataset {name} has backups"),
                "--with-backups removes them too",
            );
            return Err(Refused::conflict("still_in_use", detail));
        }
        Ok([
            vec![
                DatasetRemoved {
                    name: name.to_owned(),
                }
                .into(),
            ],
            self.remove_points_and_bases(name, backups)?,
        ]
        .concat())
    }

    fn set_failover(self, schedule: &Schedule, policy: FailoverPolicy) -> Decided {
        if matches!(schedule.destination, Destination::Dataset(_)) {
            let advice = "is for replication jobs; a backup job takes no server over";
            return Err(Refused::invalid("failover", policy.mode.name(), advice));
        }
        if let Some(seconds) = policy.max_age_seconds {
            check_range(
                "max_age_seconds",
                seconds,
                MAX_AGE_SECONDS.0,
                MAX_AGE_SECONDS.1,
            )?;
        }
        let before = self
            .copies()
            .plan(&schedule.name)
            .map(|plan| plan.failover)
            .unwrap_or_default();
        let set = FailoverSet {
            schedule: schedule.name.clone(),
            policy,
        };
        Ok(Vec::from_iter((policy != before).then(|| set.into())))
    }
}

/// Refuses failover settings for a job that copies to a site.
fn check_failover_to_site(schedule: &Schedule, policy: FailoverPolicy) -> Result<(), Refused> {
    if matches!(schedule.destination, Destination::Site(..)) && policy != FailoverPolicy::default()
    {
        let advice = "is for jobs inside the cluster; a site takes over only by a person's word";
        return Err(Refused::invalid("failover", policy.mode.name(), advice));
    }
    Ok(())
}
