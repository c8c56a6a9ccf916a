//! Replication jobs, backup jobs, their runs, and datasets.

use std::time::Duration;

use api_types::Time;
use api_types::compute::{
    Dataset, DatasetRepository, Run, Schedule, ScheduleKind, SelectionKind, ServerName, Slot,
};
use log_format::event::{self, Destination, Selection, SnapshotPurpose, TaskKind};
use log_format::ids::HostId;
use log_format::time::Timestamp;
use projections::access::Rights;
use projections::copies::{MIN_CYCLE_WITH_START_TIME, RunState, ScheduleState};
use projections::inventory::Task;

use super::{ComputeView, escape_for_display, server_problem, site_of, transfer_rate};

/// How far into the future a job's upcoming runs are listed.
const UPCOMING_RUNS_WINDOW: Duration = Duration::from_secs(86_400);

impl ComputeView<'_> {
    fn servers_with_outdated_volume(self, plan: &ScheduleState, rights: &Rights) -> Vec<String> {
        let visible = self.compute.inventory().servers().filter(|server| {
            plan.selects(server) && rights.has_access_to(&server.profile.customer)
        });
        visible
            .filter(|server| self.compute.copies().has_outdated_volume(server.id))
            .map(|server| server.profile.name.clone())
            .collect()
    }

    /// The host that receives the copies of all the job's servers; `None` if they go to several.
    fn common_target_host(self, plan: &ScheduleState) -> Option<HostId> {
        let selected = self
            .compute
            .inventory()
            .servers()
            .filter(|server| plan.selects(server));
        let mut hosts = selected.filter_map(|server| self.compute.copies().copy_host(plan, server));
        hosts
            .next()
            .filter(|first| hosts.all(|host| host == *first))
    }

    /// A job, with those of its servers that the caller may see.
    pub(crate) fn schedule(self, plan: &ScheduleState, rights: &Rights) -> Schedule {
        let schedule = &plan.schedule;
        let (to, keep, dataset) = match &schedule.destination {
            Destination::Host(host, keep) => (Some(*host), Some(*keep), None),
            Destination::AnyHost(keep) => (self.common_target_host(plan), Some(*keep), None),
            Destination::Site(_, keep) => (None, Some(*keep), None),
            Destination::Dataset(name) => (
                self.compute
                    .copies()
                    .dataset(name)
                    .map(|dataset| dataset.place.host),
                None,
                Some(name.clone()),
            ),
        };
        let (selection, customer) = match &schedule.selection {
            Selection::All => (SelectionKind::All, None),
            Selection::Customer(customer) => (
                SelectionKind::Customer,
                rights.has_access_to(customer).then(|| customer.clone()),
            ),
            Selection::Listed(_) => (SelectionKind::Listed, None),
        };
        let mut servers: Vec<_> = self
            .compute
            .inventory()
            .servers()
            .filter(|server| plan.selects(server))
            .collect();
        servers.retain(|server| rights.has_access_to(&server.profile.customer));
        servers.sort_by_key(|server| &server.profile.name);
        let last_duration = plan
            .runs
            .iter()
            .rfind(|run| run.state() == RunState::Completed)
            .map(|run| self.run_duration(run));
        let slots = self
            .upcoming_runs(plan, last_duration)
            .map(|(at, overlaps)| Slot {
                at: at.into(),
                overlaps,
            });
        let fails_over = schedule.destination.is_host();
        Schedule {
            name: schedule.name.clone(),
            kind: if plan.is_replication() {
                ScheduleKind::Replication
            } else {
                ScheduleKind::Backup
            },
            to: to.map(|host| self.host(host)),
            to_auto: matches!(schedule.destination, Destination::AnyHost(_)),
            follows_defaults: plan.follows_defaults,
            of_cluster: plan.is_of_cluster(),
            to_site: site_of(plan).cloned(),
            keep,
            failover: fails_over.then(|| plan.failover.mode.name().into()),
            max_age_seconds: plan.failover.max_age_seconds,
            effective_max_age_seconds: fails_over
                .then(|| plan.max_point_age(schedule.cycle_minutes).as_secs()),
            dataset,
            selection,
            customer,
            servers: servers
                .iter()
                .map(|server| ServerName::new(server.id, &server.profile.name))
                .collect(),
            enabled: schedule.is_enabled,
            every_minutes: schedule.cycle_minutes,
            at: (schedule.cycle_minutes >= MIN_CYCLE_WITH_START_TIME).then(|| {
                format!(
                    "{:02}:{:02}",
                    schedule.start_minute / 60,
                    schedule.start_minute % 60
                )
            }),
            time_zone: schedule.time_zone.clone(),
            limit_mbps: schedule.limit_mbps,
            next_run_at: plan.next_slot().map(Time::from),
            next_24_hours: slots.collect(),
            usual_duration_ms: last_duration.map(millis),
            slow_link: plan.is_slow,
            cycle_too_short: plan.is_cycle_too_short(),
            without_servers: self.compute.copies().is_without_servers(plan),
            at_site: self.servers_with_outdated_volume(plan, rights),
            last_run: plan
                .open_run()
                .or(plan.runs.back())
                .map(|run| self.run(run)),
        }
    }

    /// A job's start times in the next 24 hours, each with the other jobs expected to overlap that
    /// run. Jobs with an interval under 30 minutes are left out, since they overlap everything.
    fn upcoming_runs(
        self,
        plan: &ScheduleState,
        duration: Option<Duration>,
    ) -> impl Iterator<Item = (Timestamp, Vec<String>)> {
        let is_listed =
            |plan: &ScheduleState| plan.schedule.is_enabled && plan.schedule.cycle_minutes >= 30;
        let starts = is_listed(plan)
            .then(|| plan.slots_after(self.now))
            .into_iter()
            .flatten();
        let at_least_a_minute = move |duration: Option<Duration>| {
            duration.unwrap_or_default().max(Duration::from_secs(60))
        };
        let others = self.compute.copies().plans().filter(|other| {
            is_listed(plan) && is_listed(other) && other.schedule.name != plan.schedule.name
        });
        let others: Vec<_> = others
            .map(|other| {
                let last = other
                    .runs
                    .iter()
                    .rfind(|run| run.state() == RunState::Completed);
                let duration = at_least_a_minute(last.map(|run| self.run_duration(run)));
                let slots = other.slots_after(self.now.before(duration));
                (
                    other.schedule.name.clone(),
                    duration,
                    Vec::from_iter(
                        slots.take_while(|at| *at <= self.now.after(UPCOMING_RUNS_WINDOW)),
                    ),
                )
            })
            .collect();
        starts
            .take_while(move |at| *at <= self.now.after(UPCOMING_RUNS_WINDOW))
            .map(move |at| {
                let overlaps = |other: &&(String, Duration, Vec<_>)| {
                    other.2.iter().any(|begin: &Timestamp| {
                        *begin < at.after(at_least_a_minute(duration)) && at < begin.after(other.1)
                    })
                };
                (
                    at,
                    others
                        .iter()
                        .filter(overlaps)
                        .map(|(name, ..)| name.clone())
                        .collect(),
                )
            })
    }

    fn run_duration(self, run: &projections::copies::Run) -> Duration {
        run.ended_at.unwrap_or(self.now).since(run.started_at)
    }

    pub(crate) fn run(self, run: &projections::copies::Run) -> Run {
        let is_live = |id| {
            self.compute
                .inventory()
                .task(id)
                .is_some_and(|task| task.end.is_none() && task.run() == Some(run.id))
        };
        let live = self.progress.iter().filter(|(task, _)| is_live(*task));
        let live = live.filter_map(|(_, progress)| Some((progress.done_bytes, progress.rate?)));
        let finished_bytes = run
            .tally
            .rate
            .map_or(run.tally.uploaded_bytes, |rate| rate.bytes);
        let bytes = live
            .clone()
            .fold(finished_bytes, |sum, (bytes, _)| sum.saturating_add(bytes));
        // Transfers run in parallel, and the largest one measures the link best.
        let live = live.max_by_key(|(bytes, _)| *bytes);
        let is_check_of_run = |task: &&Task| matches!(task.work, TaskKind::RestoreTest { point } if run.tasks.iter().any(|run_task| run_task.get() == point.get()));
        Run {
            id: run.id.to_string(),
            state: run.state().name().into(),
            scheduled_at: run.slot.map(Time::from),
            missed: run.missed,
            skipped_because: run.skip.map(|skip| skip.name().into()),
            started_at: run.started_at.into(),
            ended_at: run.ended_at.map(Time::from),
            duration_ms: millis(self.run_duration(run)),
            bytes,
            rate: live
                .map(|(_, rate)| rate)
                .or(run.tally.rate)
                .map(transfer_rate),
            completed: run.tally.completed + run.tally.routine,
            failed: run.tally.failed,
            waiting: run.waiting.len(),
            checking: self
                .compute
                .inventory()
                .open_tasks()
                .filter(is_check_of_run)
                .count(),
            failed_checks: run.tally.failed_restore_tests,
        }
    }

    pub(crate) fn dataset(self, dataset: &event::Dataset) -> Dataset {
        let purpose = SnapshotPurpose::Backup(dataset.name.clone());
        Dataset {
            name: dataset.name.clone(),
            host: self.host(dataset.place.host),
            pool: dataset.place.pool.clone(),
            keep_recent: dataset.retention.keeps_recent(),
            keep_last: dataset.retention.newest_kept(),
            keep_daily: dataset.retention.daily,
            keep_weekly: dataset.retention.weekly,
            keep_monthly: dataset.retention.monthly,
            check: dataset.tests_each_backup,
            backups: self
                .compute
                .inventory()
                .points()
                .filter(|point| point.purpose == purpose)
                .count(),
            repository: self
                .compute
                .copies()
                .repository(&dataset.name)
                .map(|state| DatasetRepository {
                    location: escape_for_display(&state.repository.location),
                    open: state.is_open,
                    with_state: state.repository.keeps_state,
                    state_backed_up_at: state.state_at.map(Time::from),
                    problem: state.problem.as_ref().map(server_problem),
                    never_delete: state.never_deletes,
                    refuses_removal: state.refuses_removal,
                    verified_at: state.checks.times.passed_at.map(Time::from),
                    damage: state.checks.damage().map(server_problem),
                }),
        }
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
