//! The rules for the cluster's defaults, and for the jobs that follow them.

use log_format::event::{
    BackupTarget, Defaults, DefaultsFollowed, DefaultsSet, Destination, Event, FailoverMode,
    Feature, Privilege, RecoveryPoint, ReplicationInterval, Schedule, ScheduleRemoved, Selection,
    ServerOption, ServerSpec, SnapshotPurpose,
};

use super::command::{DefaultsChange, ScheduleDefinition};
use super::effective_defaults::{BACKUPS_IN, DEFAULT_COPIES};
use super::schedule_state::ScheduleState;
use super::schedules::MAX_SCHEDULES;
use super::{Copies, Rules};
use crate::common::{Calendar, RefusalText, Refused};
use crate::inventory::{Decided, Server, check_cycle, is_looser, snapshot_leftover};

/// How many recovery points of each server a job keeps, unless a user sets another number.
pub const DEFAULT_POINTS_KEPT: u16 = 2;

/// When the cluster's own backup jobs run, in minutes after local midnight.
const BACKUP_MINUTE: u16 = 150;

/// The most servers whose retired recovery points are removed in one log entry.
const MAX_RETIRED_SERVERS: usize = 64;

impl ScheduleState {
    pub(super) fn refuse_if_cluster_wide(&self) -> Result<(), Refused> {
        let detail = RefusalText::advised(
            format!("{} follows the cluster's defaults", self.schedule.name),
            "change those with `palisade readiness defaults`, or add a job of your own",
        );
        if self.is_of_cluster() {
            Err(Refused::conflict("target_fixed", detail))
        } else {
            Ok(())
        }
    }
}

impl<'a> Copies<'a> {
    /// Whether the cluster has no defaults, and all its hosts are ready for the safe ones.
    pub fn awaits_defaults(self) -> bool {
        self.state.defaults.is_none() && self.inventory().has(Feature::ChosenSettings)
    }

    /// The defaults after `change`. Settings that it omits keep their current or pending value.
    pub fn defaults_after(self, change: &DefaultsChange) -> Defaults {
        let initial_defaults = || {
            if self.awaits_defaults() {
                Defaults::NEW_CLUSTER
            } else {
                Defaults::default()
            }
        };
        let before = self.state.defaults.clone().unwrap_or_else(initial_defaults);
        let minutes = |requested, before, safe_default| match requested {
            Some(ReplicationInterval::Minutes(minutes)) => Some(minutes),
            Some(ReplicationInterval::Default) => safe_default,
            Some(ReplicationInterval::Off) => None,
            None => before,
        };
        Defaults {
            copy_minutes: minutes(
                change.copy_every,
                before.copy_minutes,
                Defaults::NEW_CLUSTER.copy_minutes,
            ),
            restore_test_minutes: minutes(
                change.restore_test_every,
                before.restore_test_minutes,
                Defaults::NEW_CLUSTER.restore_test_minutes,
            ),
            failover: change.failover.unwrap_or(before.failover),
            backup: change.backup.clone().unwrap_or(before.backup),
        }
    }

    /// Refuses an invalid change of the defaults.
    pub fn check_defaults(self, change: &DefaultsChange) -> Result<(), Refused> {
        let defaults = self.defaults_after(change);
        defaults
            .copy_minutes
            .map(|minutes| check_cycle("copy_every", minutes))
            .transpose()?;
        if defaults.restore_test_minutes == Some(0) {
            return Err(Refused::invalid(
                "prove_every",
                "0m",
                "is not a valid interval; use a time such as 7d, or off",
            ));
        }
        if defaults.failover == FailoverMode::Forced {
            return Err(Refused::invalid(
                "failover",
                "forced",
                "is for a job; use automatic or manual",
            ));
        }
        change
            .backup
            .iter()
            .try_for_each(|backup| self.check_backup_target(backup))
    }

    fn check_backup_target(self, backup: &BackupTarget) -> Result<(), Refused> {
        backup
            .dataset()
            .map_or(Ok(()), |name| self.require_open_dataset("backup", name))
    }

    pub(super) fn require_open_dataset(
        self,
        field: &'static str,
        name: &str,
    ) -> Result<(), Refused> {
        let advice =
            RefusalText::advised("is no dataset", "`palisade backup dataset list` shows them");
        let is_opening = self.repository(name).is_some_and(|state| !state.is_open);
        if is_opening || self.dataset(name).is_none() {
            return Err(Refused::invalid(field, name, advice));
        }
        Ok(())
    }

    /// The name of a cluster-wide job that a server needs, and that does not exist yet.
    fn missing_schedule(self) -> Option<&'a String> {
        let mut needed_schedules = self.inventory().servers().flat_map(|server| {
            server
                .safety
                .copy_schedule()
                .into_iter()
                .chain(&server.safety.backups)
        });
        needed_schedules.find(|name| self.plan(name).is_none())
    }

    /// A cluster-wide backup job that no server needs, and that would prevent the removal of its
    /// dataset.
    fn unneeded_backup_schedule(self) -> Option<&'a ScheduleState> {
        let mut backup_schedules = self
            .plans()
            .filter(|plan| plan.is_of_cluster() && !plan.is_replication());
        backup_schedules.find(|plan| {
            plan.open_run().is_none()
                && !self
                    .inventory()
                    .servers()
                    .any(|server| plan.selects(server))
        })
    }

    /// A server's recovery points from jobs that follow the defaults and no longer copy it. They
    /// are kept until another job has made a newer one, or until no job is to copy the server.
    fn retired_points(self, server: &'a Server) -> Vec<&'a RecoveryPoint> {
        let is_retired = |point: &&RecoveryPoint| {
            matches!(&point.purpose, SnapshotPurpose::Replica(schedule)
                if server.safety.copy_schedule() != Some(schedule) && self.plan(schedule).is_some_and(|plan| plan.follows_defaults))
        };
        let retired = Vec::from_iter(self.inventory().replicas(server).filter(is_retired));
        let is_needless = || {
            let has_newer = self
                .inventory()
                .replicas(server)
                .next_back()
                .is_some_and(|point| !is_retired(&point));
            let mut schedules = self
                .plans()
                .filter(|plan| plan.schedule.destination.is_host());
            (has_newer
                || (server.safety.copies.is_none() && !schedules.any(|plan| plan.selects(server))))
                && self.networks().outage_of(server).is_none()
                && !self
                    .inventory()
                    .open_tasks()
                    .any(|task| task.server_read_from() == Some(server.id))
        };
        if !retired.is_empty() && is_needless() {
            retired
        } else {
            Vec::new()
        }
    }

    /// Whether a default job must be created or removed, or has retired recovery points to remove.
    pub(crate) fn has_work_for_defaults(self) -> bool {
        self.missing_schedule().is_some()
            || self.unneeded_backup_schedule().is_some()
            || self
                .inventory()
                .servers()
                .any(|server| !self.retired_points(server).is_empty())
    }
}

impl Rules<'_> {
    pub(crate) fn set_defaults(self, change: &DefaultsChange) -> Decided {
        self.base.rights.require(Privilege::ReplicationEdit)?;
        self.site_rules().require_all_customers()?;
        self.copies().check_defaults(change)?;
        let defaults = self.copies().defaults_after(change);
        Ok(Vec::from_iter(
            (self.copies().defaults() != Some(&defaults)).then(|| DefaultsSet { defaults }.into()),
        ))
    }

    /// Adds a customer's job that follows the defaults. Only customers of earlier versions have
    /// one.
    pub(crate) fn add_following_schedule(self, schedule: Schedule) -> Decided {
        let can_follow_defaults = matches!(schedule.selection, Selection::Customer(_))
            && matches!(
                schedule.destination,
                Destination::AnyHost(_) | Destination::Dataset(_)
            );
        if !can_follow_defaults {
            return Err(Refused::invalid(
                "name",
                &schedule.name,
                "cannot follow the defaults",
            ));
        }
        if self
            .copies()
            .plans()
            .filter(|plan| plan.follows_defaults)
            .count()
            >= MAX_SCHEDULES
        {
            return Err(Refused::Full("jobs", MAX_SCHEDULES));
        }
        let followed = DefaultsFollowed {
            schedule: schedule.name.clone(),
            is_following: true,
        };
        let definition = ScheduleDefinition {
            schedule,
            is_new: true,
            awaits_start_time: false,
            failover: None,
        };
        Ok([self.define_schedule(definition)?, vec![followed.into()]].concat())
    }

    /// Returns the event that detaches a job from the defaults, if a user changes a value that the
    /// defaults control.
    pub(super) fn detach_from_defaults(
        self,
        definition: &ScheduleDefinition,
    ) -> Result<Option<Event>, Refused> {
        let new = &definition.schedule;
        let Some(plan) = self
            .copies()
            .plan(&new.name)
            .filter(|plan| plan.follows_defaults)
        else {
            return Ok(None);
        };
        let old = &plan.schedule;
        let is_backup = !plan.is_replication();
        let keeps_target = old.destination == new.destination
            || (!is_backup && matches!(new.destination, Destination::AnyHost(_)));
        let still_follows = keeps_target
            && definition
                .failover
                .is_none_or(|policy| policy.mode == plan.failover.mode)
            && (old.cycle_minutes, &old.selection) == (new.cycle_minutes, &new.selection)
            && (is_backup
                || (old.start_minute, old.limit_mbps) == (new.start_minute, new.limit_mbps));
        if !still_follows {
            plan.refuse_if_cluster_wide()?;
        }
        Ok((!still_follows).then(|| {
            DefaultsFollowed {
                schedule: new.name.clone(),
                is_following: false,
            }
            .into()
        }))
    }

    pub(super) fn maintain_default_schedules(self) -> Option<Vec<Event>> {
        let removal_events = |plan: &ScheduleState| {
            vec![
                ScheduleRemoved {
                    schedule: plan.schedule.name.clone(),
                }
                .into(),
            ]
        };
        (self
            .copies()
            .missing_schedule()
            .and_then(|name| self.define_cluster_wide_schedule(name)))
        .or_else(|| self.copies().unneeded_backup_schedule().map(removal_events))
        .or_else(|| self.remove_retired_points())
    }

    fn define_cluster_wide_schedule(self, name: &str) -> Option<Vec<Event>> {
        let (destination, cycle_minutes, start_minute, zone) = if name == DEFAULT_COPIES {
            (
                Destination::AnyHost(DEFAULT_POINTS_KEPT),
                Defaults::COPY_MINUTES,
                0,
                Calendar::UTC,
            )
        } else {
            let default_dataset = || {
                self.copies()
                    .defaults()?
                    .backup
                    .dataset()
                    .map(String::as_str)
            };
            let dataset = name
                .strip_prefix(BACKUPS_IN)
                .or_else(default_dataset)?
                .to_owned();
            (
                Destination::Dataset(dataset),
                1_440,
                BACKUP_MINUTE,
                self.copies().calendar(),
            )
        };
        let schedule = Schedule {
            name: name.to_owned(),
            destination,
            selection: Selection::All,
            is_enabled: true,
            cycle_minutes,
            start_minute,
            time_zone: zone.name().to_owned(),
            limit_mbps: None,
        };
        Some(self.schedule_defined_events(schedule, None))
    }

    fn remove_retired_points(self) -> Option<Vec<Event>> {
        let retired = self
            .inventory()
            .servers()
            .map(|server| self.copies().retired_points(server));
        let points = retired
            .filter(|points| !points.is_empty())
            .take(MAX_RETIRED_SERVERS)
            .flatten();
        let with_bases = points.flat_map(|point| {
            self.inventory()
                .points_of(point.server)
                .iter()
                .filter(|recovery_point| recovery_point.id == point.id)
        });
        Some(
            self.base
                .mark_for_removal(None, with_bases.map(snapshot_leftover).collect()),
        )
        .filter(|events| !events.is_empty())
    }

    /// Checks an option for replication or backups. Copies use space on other hosts, so it needs
    /// the privilege for schedules.
    pub(crate) fn check_copy_option(
        self,
        spec: &ServerSpec,
        option: &ServerOption,
    ) -> Result<(), Refused> {
        if !option.is_about_safety() || !is_looser(spec, option) {
            return Ok(());
        }
        self.base.rights.require(Privilege::ReplicationEdit)?;
        if let ServerOption::Backup(backup) = option {
            self.copies().check_backup_target(backup)
        } else {
            Ok(())
        }
    }
}
