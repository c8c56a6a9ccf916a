//! Replication jobs, backup jobs, their runs, and datasets.

use std::time::Duration;

use log_format::event::{self, Destination, JobKind, Selection, SnapshotPurpose};
use log_format::time::Timestamp;
use projections::decide::{self, Job, MIN_CYCLE_WITH_START_TIME, Rights, RunState, ScheduleState};
use serde::{Deserialize, Serialize};

use super::{
    ComputeView, HostName, Time, TransferRate, VpsName, VpsProblem, VpsTask, escape_for_display, site_of,
};

/// How far into the future a job's upcoming runs are listed.
const UPCOMING_RUNS_WINDOW: Duration = Duration::from_secs(86_400);

/// A replication job or a backup job.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Schedule {
    pub name: String,
    #[cfg_attr(test, schemars(extend("enum" = ["replication", "backup"])))]
    pub kind: String,
    pub to: Option<HostName>,
    /// The site that a replication job copies to, in place of a host.
    pub to_site: Option<String>,
    pub keep: Option<u16>,
    /// How a server is taken over when its host is down: by the cluster, by a person, or by a
    /// person with force, since it runs without a lease. Null for a backup job, and for a job
    /// to a site.
    #[cfg_attr(test, schemars(extend("enum" = event::FailoverMode::ALL.map(event::FailoverMode::name))))]
    pub failover: Option<String>,
    /// The age of a recovery point above which a failover needs a person, if one is set.
    pub max_age_seconds: Option<u32>,
    /// The age that applies: the set one, or else two cycles and an hour. Null if `failover` is.
    pub effective_max_age_seconds: Option<u64>,
    pub dataset: Option<String>,
    #[cfg_attr(test, schemars(extend("enum" = ["all", "partition", "listed"])))]
    pub selection: String,
    pub partition: Option<String>,
    pub vps: Vec<VpsName>,
    pub enabled: bool,
    pub every_minutes: u16,
    /// The time of day of the job's first run, as HH:MM. Set only for intervals of two hours or
    /// more.
    pub at: Option<String>,
    pub time_zone: String,
    pub limit_mbps: Option<u32>,
    pub next_run_at: Option<Time>,
    /// The runs due in the next 24 hours. Empty if the job's interval is under 30 minutes.
    pub next_24_hours: Vec<Slot>,
    pub usual_duration_ms: Option<u64>,
    pub slow_link: bool,
    /// Whether the last two runs were skipped because an earlier run had not finished.
    pub cycle_too_short: bool,
    /// Whether the job has no server to copy.
    pub without_servers: bool,
    pub last_run: Option<Run>,
}

/// A time at which a job will run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Slot {
    pub at: Time,
    /// The names of other jobs that are expected to run at the same time.
    pub overlaps: Vec<String>,
}

/// One run of a replication job or a backup job.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Run {
    pub id: String,
    #[cfg_attr(test, schemars(extend("enum" = [
        "running", "completed", "completed_with_errors", "failed", "cancelled", "skipped"
    ])))]
    pub state: String,
    /// The time for which the run was scheduled. Null if the run was started manually.
    pub scheduled_at: Option<Time>,
    pub missed: u32,
    #[cfg_attr(test, schemars(extend("enum" = ["previous_still_running", "too_late"])))]
    pub skipped_because: Option<String>,
    pub started_at: Time,
    pub ended_at: Option<Time>,
    pub duration_ms: u64,
    pub bytes: u64,
    pub rate: Option<TransferRate>,
    /// The number of virtual servers that were copied successfully.
    pub completed: usize,
    /// The number of virtual servers whose copy failed.
    pub failed: usize,
    /// The number of virtual servers that still wait to be copied.
    pub waiting: usize,
    /// The number of this run's backups whose test boot is in progress.
    pub checking: usize,
    /// The number of this run's recovery points or backups that failed their first test boot.
    pub failed_checks: usize,
}

/// A run of a job, with the copy task of each server that the caller may see.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RunWithTasks {
    pub run: Run,
    pub tasks: Vec<VpsTask>,
}

/// The response to a request that starts a run of a job.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RunStarted {
    pub log_index: u64,
    pub run: Option<String>,
}

/// The measured transfer rate between two hosts, and an estimate for the first full copy.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct LinkMeasured {
    pub from: HostName,
    /// For a site: its name, and an empty id.
    pub to: HostName,
    pub to_site: Option<String>,
    pub rate: TransferRate,
    pub first_copy_bytes: Option<u64>,
    pub first_copy_seconds: Option<u64>,
}

/// A storage pool for backups, with the number of backups to keep of each server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Dataset {
    pub name: String,
    pub host: HostName,
    pub pool: String,
    pub keep_last: u16,
    pub keep_daily: u16,
    pub keep_weekly: u16,
    pub keep_monthly: u16,
    /// Whether each new backup is checked by a test boot without a network.
    pub check: bool,
    pub backups: usize,
    /// Set if the backups are in a restic repository. The pool then only restores and checks them.
    pub repository: Option<DatasetRepository>,
}

/// The restic repository of a dataset.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct DatasetRepository {
    pub location: String,
    /// Whether the repository was opened once. No job can use it before.
    pub open: bool,
    /// Whether the cluster's users, settings, lists and jobs are backed up there too.
    pub with_state: bool,
    pub state_backed_up_at: Option<Time>,
    /// Why the repository could not be tidied the last time.
    pub problem: Option<VpsProblem>,
}

/// The response to a request that adds or changes a dataset.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct DatasetWritten {
    pub log_index: u64,
    /// The task that opens the repository and lists its backups. If it fails, a new dataset is
    /// removed again.
    pub task: Option<String>,
    /// The repository's password, if the request gave none. The API shows it only here.
    pub password: Option<String>,
}

impl ComputeView<'_> {
    /// A job, with those of its servers that are in the caller's partitions.
    pub(crate) fn schedule(self, plan: &ScheduleState, rights: &Rights) -> Schedule {
        let schedule = &plan.schedule;
        let (to, keep, dataset) = match &schedule.destination {
            Destination::Host(host, keep) => (Some(*host), Some(*keep), None),
            Destination::Site(_, keep) => (None, Some(*keep), None),
            Destination::Dataset(name) => {
                (self.compute.dataset(name).map(|dataset| dataset.place.host), None, Some(name.clone()))
            }
        };
        let (selection, partition) = match &schedule.selection {
            Selection::All => ("all", None),
            Selection::Partition(partition) => {
                ("partition", rights.reaches(partition).then(|| partition.clone()))
            }
            Selection::Listed(_) => ("listed", None),
        };
        let mut servers: Vec<_> = self.compute.servers().filter(|vps| plan.selects(vps)).collect();
        servers.retain(|vps| rights.reaches(&vps.profile.partition));
        servers.sort_by_key(|vps| &vps.profile.name);
        let took = plan
            .runs
            .iter()
            .rfind(|run| run.state() == RunState::Completed)
            .map(|run| self.run_duration(run));
        let slots = self.upcoming_runs(plan, took).map(|(at, overlaps)| Slot { at: at.into(), overlaps });
        let fails_over = matches!(schedule.destination, Destination::Host(..));
        Schedule {
            name: schedule.name.clone(),
            kind: if plan.is_replication() { "replication" } else { "backup" }.to_owned(),
            to: to.map(|host| self.host(host)),
            to_site: site_of(plan).cloned(),
            keep,
            failover: fails_over.then(|| plan.failover.mode.name().to_owned()),
            max_age_seconds: plan.failover.max_age_seconds,
            effective_max_age_seconds: fails_over.then(|| plan.max_age().as_secs()),
            dataset,
            selection: selection.to_owned(),
            partition,
            vps: servers.iter().map(|vps| VpsName::new(vps.id, &vps.profile.name)).collect(),
            enabled: schedule.is_enabled,
            every_minutes: schedule.cycle_minutes,
            at: (MIN_CYCLE_WITH_START_TIME <= schedule.cycle_minutes)
                .then(|| format!("{:02}:{:02}", schedule.start_minute / 60, schedule.start_minute % 60)),
            time_zone: schedule.time_zone.clone(),
            limit_mbps: schedule.limit_mbps,
            next_run_at: plan.next_slot().map(Time::from),
            next_24_hours: slots.collect(),
            usual_duration_ms: took.map(millis),
            slow_link: plan.is_slow,
            cycle_too_short: plan.is_cycle_too_short(),
            without_servers: self.compute.is_without_servers(plan),
            last_run: plan.open_run().or(plan.runs.back()).map(|run| self.run(run)),
        }
    }

    /// A job's start times in the next 24 hours, each with the other jobs expected to overlap that
    /// run. Jobs with an interval under 30 minutes are left out, since they overlap everything.
    fn upcoming_runs(
        self,
        plan: &ScheduleState,
        took: Option<Duration>,
    ) -> impl Iterator<Item = (Timestamp, Vec<String>)> {
        let is_listed = |plan: &ScheduleState| plan.schedule.is_enabled && 30 <= plan.schedule.cycle_minutes;
        let own = is_listed(plan).then(|| plan.slots_after(self.now)).into_iter().flatten();
        let length = move |took: Option<Duration>| took.unwrap_or_default().max(Duration::from_secs(60));
        let others = self
            .compute
            .plans()
            .filter(|other| is_listed(other) && other.schedule.name != plan.schedule.name);
        let others: Vec<_> = others
            .map(|other| {
                let last = other.runs.iter().rfind(|run| run.state() == RunState::Completed);
                let took = length(last.map(|run| self.run_duration(run)));
                let slots = other.slots_after(self.now.before(took));
                (
                    other.schedule.name.clone(),
                    took,
                    Vec::from_iter(slots.take_while(|at| *at <= self.now.after(UPCOMING_RUNS_WINDOW))),
                )
            })
            .collect();
        own.take_while(move |at| *at <= self.now.after(UPCOMING_RUNS_WINDOW)).map(move |at| {
            let meets = |other: &&(String, Duration, Vec<_>)| {
                other
                    .2
                    .iter()
                    .any(|begin: &Timestamp| *begin < at.after(length(took)) && at < begin.after(other.1))
            };
            (at, others.iter().filter(meets).map(|(name, ..)| name.clone()).collect())
        })
    }

    fn run_duration(self, run: &decide::Run) -> Duration {
        run.ended_at.unwrap_or(self.now).since(run.started_at)
    }

    pub(crate) fn run(self, run: &decide::Run) -> Run {
        let is_live =
            |id| self.compute.job(id).is_some_and(|job| job.end.is_none() && job.run() == Some(run.id));
        let live = self.progress.iter().filter(|(job, _)| is_live(*job));
        let live = live.filter_map(|(_, progress)| Some((progress.done_bytes, progress.rate?)));
        let ended = run.tally.rate.map_or(run.tally.uploaded_bytes, |rate| rate.bytes);
        let bytes = live.clone().fold(ended, |sum, (bytes, _)| sum.saturating_add(bytes));
        // Copies run side by side, and the largest one says most about the link.
        let live = live.max_by_key(|(bytes, _)| *bytes);
        let is_check_of_run = |job: &&Job| matches!(job.work, JobKind::Drill { point } if run.jobs.iter().any(|maker| maker.get() == point.get()));
        Run {
            id: run.id.to_string(),
            state: run.state().name().to_owned(),
            scheduled_at: run.slot.map(Time::from),
            missed: run.missed,
            skipped_because: run.skip.map(|skip| skip.name().to_owned()),
            started_at: run.started_at.into(),
            ended_at: run.ended_at.map(Time::from),
            duration_ms: millis(self.run_duration(run)),
            bytes,
            rate: live.map(|(_, rate)| rate).or(run.tally.rate).map(TransferRate::from),
            completed: run.tally.completed,
            failed: run.tally.failed,
            waiting: run.waiting.len(),
            checking: self.compute.open_jobs().filter(is_check_of_run).count(),
            failed_checks: run.tally.failed_checks,
        }
    }

    pub(crate) fn dataset(self, dataset: &event::Dataset) -> Dataset {
        let keeper = SnapshotPurpose::Backup(dataset.name.clone());
        Dataset {
            name: dataset.name.clone(),
            host: self.host(dataset.place.host),
            pool: dataset.place.pool.clone(),
            keep_last: dataset.retention.last,
            keep_daily: dataset.retention.daily,
            keep_weekly: dataset.retention.weekly,
            keep_monthly: dataset.retention.monthly,
            check: dataset.is_checked,
            backups: self.compute.points().filter(|point| point.keeper == keeper).count(),
            repository: self.compute.repository(&dataset.name).map(|state| DatasetRepository {
                location: escape_for_display(&state.repository.location),
                open: state.is_open,
                with_state: state.repository.keeps_state,
                state_backed_up_at: state.state_at.map(Time::from),
                problem: state.problem.as_ref().map(VpsProblem::from),
            }),
        }
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
