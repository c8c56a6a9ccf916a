//! Replication jobs, backup jobs, their runs, and datasets.

use std::time::Duration;

use log_format::event::{Dataset, Destination, JobKind, Selection, Skip, SnapshotPurpose};
use log_format::time::Timestamp;
use projections::decide::{Job, Run, RunState, SHORTEST_WITH_START, ScheduleState};
use serde_json::{Value, json};

use super::task::rate;
use super::{ComputeView, time};

/// How far ahead slots are listed.
const AHEAD: Duration = Duration::from_secs(86_400);

impl ComputeView<'_> {
    pub(crate) fn schedule(self, plan: &ScheduleState) -> Value {
        let schedule = &plan.schedule;
        let (to, keep, dataset) = match &schedule.destination {
            Destination::Host(host, keep) => (Some(*host), Some(keep), None),
            Destination::Dataset(name) => {
                (self.compute.dataset(name).map(|dataset| dataset.place.host), None, Some(name))
            }
        };
        let (selection, partition) = match &schedule.selection {
            Selection::All => ("all", None),
            Selection::Partition(partition) => ("partition", Some(partition)),
            Selection::Listed(_) => ("listed", None),
        };
        let mut servers: Vec<_> = self.compute.servers().filter(|vps| plan.selects(vps)).collect();
        servers.sort_by_key(|vps| &vps.profile.name);
        let skips = plan.runs.iter().rev().take_while(|run| run.skip == Some(Skip::StillRunning));
        let took = plan.runs.iter().rfind(|run| run.state() == RunState::Completed).map(|run| self.took(run));
        let slots = self
            .slots(plan, took)
            .map(|(at, overlaps)| json!({ "at": at.to_string(), "overlaps": overlaps }));
        json!({
            "name": schedule.name,
            "kind": if plan.is_replication() { "replication" } else { "backup" },
            "to": to.map(|host| self.host(host)),
            "keep": keep,
            "dataset": dataset,
            "selection": selection,
            "partition": partition,
            "vps": Vec::from_iter(servers.iter().map(|vps| json!({ "id": vps.id.to_string(), "name": vps.profile.name }))),
            "enabled": schedule.is_enabled,
            "every_minutes": schedule.cycle_minutes,
            "at": (SHORTEST_WITH_START <= schedule.cycle_minutes)
                .then(|| format!("{:02}:{:02}", schedule.start_minute / 60, schedule.start_minute % 60)),
            "time_zone": schedule.time_zone,
            "limit_mbps": schedule.limit_mbps,
            "next_run_at": time(plan.next_slot()),
            "next_24_hours": Vec::from_iter(slots),
            "usual_duration_ms": took.map(millis),
            "slow_link": plan.is_slow,
            "cycle_too_short": 2 <= skips.count(),
            "without_servers": self.compute.is_without_servers(plan),
            "last_run": plan.open_run().or(plan.runs.back()).map(|run| self.run(run)),
        })
    }

    /// The slots of the next day, each with the other jobs that begin while it is expected to run.
    /// Cycles of minutes overlap everything, so they have no list.
    fn slots(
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
                let took = length(last.map(|run| self.took(run)));
                let slots = other.slots_after(self.now.before(took));
                (
                    other.schedule.name.clone(),
                    took,
                    Vec::from_iter(slots.take_while(|at| *at <= self.now.after(AHEAD))),
                )
            })
            .collect();
        own.take_while(move |at| *at <= self.now.after(AHEAD)).map(move |at| {
            let meets = |other: &&(String, Duration, Vec<_>)| {
                other
                    .2
                    .iter()
                    .any(|begin: &Timestamp| *begin < at.after(length(took)) && at < begin.after(other.1))
            };
            (at, others.iter().filter(meets).map(|(name, ..)| name.clone()).collect())
        })
    }

    fn took(self, run: &Run) -> Duration {
        run.ended_at.unwrap_or(self.now).since(run.started_at)
    }

    pub(crate) fn run(self, run: &Run) -> Value {
        let live = self.progress.iter().filter(|(job, _)| run.jobs.last() == Some(job) && !run.is_idle());
        let live = live.filter_map(|(_, progress)| Some((progress.done_bytes, progress.rate?))).next();
        let bytes =
            run.tally.rate.map_or(0, |rate| rate.bytes).saturating_add(live.map_or(0, |(bytes, _)| bytes));
        let is_check_of_run = |job: &&Job| matches!(job.work, JobKind::Drill { point } if run.jobs.iter().any(|maker| maker.get() == point.get()));
        json!({
            "id": run.id.to_string(),
            "state": run.state().name(),
            "scheduled_at": time(run.slot),
            "missed": run.missed,
            "skipped_because": run.skip.map(Skip::name),
            "started_at": run.started_at.to_string(),
            "ended_at": time(run.ended_at),
            "duration_ms": millis(self.took(run)),
            "bytes": bytes,
            "rate": live.map(|(_, rate)| rate).or(run.tally.rate).as_ref().map(rate),
            "completed": run.tally.completed,
            "failed": run.tally.failed,
            "waiting": run.waiting.len(),
            "checking": self.compute.open_jobs().filter(is_check_of_run).count(),
            "failed_checks": run.tally.failed_checks,
        })
    }

    pub(crate) fn dataset(self, dataset: &Dataset) -> Value {
        let keeper = SnapshotPurpose::Backup(dataset.name.clone());
        json!({
            "name": dataset.name,
            "host": self.host(dataset.place.host),
            "pool": dataset.place.pool,
            "keep_last": dataset.retention.last,
            "keep_daily": dataset.retention.daily,
            "keep_weekly": dataset.retention.weekly,
            "keep_monthly": dataset.retention.monthly,
            "check": dataset.is_checked,
            "backups": self.compute.points().filter(|point| point.keeper == keeper).count(),
        })
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
