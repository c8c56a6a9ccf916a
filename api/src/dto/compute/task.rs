//! A job of the log, which people know as a task.

use log_format::event::{Actor, JobKind, JobOutcome, Limiter, Output, Rate, Step};
use projections::decide::{Job, LOW_MBPS, blame, link_mbps, mbps};
use projections::plan::servers::lapse;
use serde_json::{Value, json};

use super::{ComputeView, problem, time, visible, vps};

/// The warning under a run whose rate is low.
const LOW_RATE: &str = "Replication transfer rate low.";
/// A transfer that is over sooner has made no one wait, whatever its average.
const SHORTEST_JUDGED_MILLIS: u64 = 2_000;

/// A rate. The warning follows the average; `cause` says what is to blame.
pub(crate) fn rate(rate: &Rate) -> Value {
    let average = mbps(rate.bytes, rate.millis);
    // A backup within one pool sends nothing.
    let is_judged =
        0 < rate.bytes && SHORTEST_JUDGED_MILLIS <= rate.millis && rate.limiter != Limiter::TooLittleData;
    let is_low = is_judged && average < LOW_MBPS;
    json!({
        "bytes": rate.bytes,
        "duration_ms": rate.millis,
        "mbps": average,
        "link_mbps": link_mbps(rate),
        "limiter": rate.limiter.name(),
        "warning": is_low.then_some(LOW_RATE),
        "cause": is_low.then(|| blame(rate)),
    })
}

impl ComputeView<'_> {
    pub(crate) fn task(self, job: &Job) -> Value {
        let progress = self
            .progress
            .iter()
            .find(|(id, _)| *id == job.id && job.end.is_none())
            .map(|(_, progress)| progress);
        let transfer = job.transfers().max_by_key(|transfer| transfer.rate.bytes);
        let live = progress.and_then(|progress| Some((progress.is_incremental, progress.rate?)));
        let sent = live.or(transfer.map(|transfer| (transfer.base.is_some(), transfer.rate)));
        let outputs = || job.done.iter().map(|(_, output)| output);
        let (failure, cancelled_by) = match &job.end {
            None => (job.problem.as_ref(), None),
            Some((_, JobOutcome::Completed)) => (None, None),
            Some((_, JobOutcome::Failed(problem))) => (Some(problem), None),
            Some((_, JobOutcome::Cancelled(by))) => (None, Some(name(by))),
        };
        let made = job.run().and_then(|_| self.compute.point(job.vps()?, job.point(), job.work.target()?));
        let is_cleaning = self.compute.leftovers().any(|(_, left_by)| left_by == Some(job.id));
        json!({
            "id": job.id.to_string(),
            "kind": job.work.name(),
            "state": job.end.as_ref().map_or("running", |(_, ending)| ending.name()),
            "cleaning_up": is_cleaning,
            "can_cancel": job.end.is_none() && !job.has_switched() && !matches!(job.work, JobKind::Delete | JobKind::MakePool { .. }),
            "vps": job.subject.as_ref().map(|subject| {
                let name = self.compute.vps(subject.id).map_or(&subject.name, |vps| &vps.profile.name);
                json!({ "id": subject.id.to_string(), "name": name })
            }),
            "address": job.profile.as_ref().and_then(|profile| Some(profile.nic.as_ref()?.address.to_string())),
            "memory_bytes": job.profile.as_ref().map(|profile| profile.memory_bytes),
            "template": job.profile.as_ref().map(|profile| visible(&profile.origin)),
            "host": self.host(job.at.host),
            "pool": job.at.pool,
            "to": job.work.target().map(|place| self.host(place.host)),
            "run": job.run().map(|run| run.to_string()),
            "steps": Vec::from_iter(job.steps().iter().map(|step| step.name())),
            "steps_done": job.done.len(),
            "attempt": u16::from(job.failures) + 1,
            "waits_for": self.waits_for(job),
            "done_bytes": progress.map(|progress| progress.done_bytes),
            "total_bytes": progress.and_then(|progress| progress.total_bytes),
            "sync": sent.map(|(is_incremental, _)| if is_incremental { "incremental" } else { "full" }),
            "rate": sent.map(|(_, sent)| rate(&sent)),
            "fallback_reason": transfer.and_then(|transfer| transfer.fallback.as_deref().map(visible)),
            "resumed_from": transfer.map_or(0, |transfer| transfer.resumed_from),
            "stop": outputs().find_map(|output| if let Output::Stopped(stop) = output { Some(vps::stop(*stop)) } else { None }),
            "answers_sip": job.output_of(Step::Try).map(|output| *output == Output::Tried(true)),
            "check": made.map(|point| self.check(point)),
            "mac_held_by": job.mac_held_by,
            "problem": problem(failure),
            "by": name(&job.by),
            "cancelled_by": cancelled_by,
            "started_at": job.started_at.to_string(),
            "ended_at": time(job.end.as_ref().map(|(at, _)| *at)),
            "duration_ms": u64::try_from(job.duration(self.now).as_millis()).unwrap_or(u64::MAX),
        })
    }

    /// Why an open job makes no progress, if the log knows.
    fn waits_for(self, job: &Job) -> Option<String> {
        let (step, host) = (job.step()?, self.host_name(job.host()));
        if let Some(host) = self.compute.awaited_by(job) {
            return Some(format!("host {} removes an older copy first", self.host_name(host)));
        }
        let is_lapsing = step == Step::Stop
            && matches!(job.work, JobKind::Takeover { is_forced: false, .. })
            && self.compute.has_leases(job.at.host);
        let lapse =
            job.vps().and_then(|id| self.compute.vps(id)).map(|vps| lapse(self.compute, vps).as_secs());
        (!self.is_active(job.host())).then(|| match lapse.filter(|_| is_lapsing) {
            Some(seconds) => {
                format!("host {host} does not answer; after {seconds} s it has surely stopped the server")
            }
            None => format!("host {host} does not answer"),
        })
    }
}

fn name(actor: &Actor) -> String {
    match actor {
        Actor::System => "system".to_owned(),
        Actor::Administrator(name) => name.visible(),
    }
}
