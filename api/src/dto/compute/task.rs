//! API responses about tasks on virtual servers. The event log calls such a task a `Job`.

use engine_protocol::{ECHO_NUMBER, SipAccount};
#[cfg(test)]
use log_format::event;
use log_format::event::{Actor, JobKind, JobOutcome, Limiter, Output, Rate, Step};
use projections::decide::{Job, SLOW_LINK_MBPS, describe_bottleneck, link_mbps, mbps};
use serde::{Deserialize, Serialize};

use super::{ComputeView, HostName, PointCheck, Time, VpsName, VpsProblem, VpsStop, escape_for_display};

/// The warning shown for a transfer whose rate is low.
const LOW_RATE_WARNING: &str = "Replication transfer rate low.";
/// Transfers shorter than this get no low-rate warning, since they delay nothing.
const MIN_MILLIS_FOR_RATE_WARNING: u64 = 2_000;

/// A task that works on a virtual server, adds an image, or makes a pool.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsTask {
    pub id: String,
    #[cfg_attr(test, schemars(extend("enum" = [
        "make_pool", "create", "clone", "restore", "delete", "replicate", "backup", "move", "takeover",
        "drill", "add_image", "snapshot", "rollback", "restart", "grow_pool", "remove_pool", "stop",
        "import", "adopt_pool", "tidy_repository", "site_failback"
    ])))]
    pub kind: String,
    /// The state of the task. The changes of a failed or cancelled task are rolled back.
    #[cfg_attr(test, schemars(extend("enum" = ["running", "completed", "failed", "cancelled"])))]
    pub state: String,
    /// Whether hosts are still removing volumes or snapshots that the task left behind.
    pub cleaning_up: bool,
    pub can_cancel: bool,
    /// Whether the task is a failover: a takeover that the cluster has started by itself.
    pub automatic: bool,
    pub vps: Option<VpsName>,
    /// The name of the image that the task adds.
    pub image: Option<String>,
    /// The label of the snapshot that the task takes. A rollback keeps the replaced data under it.
    pub label: Option<String>,
    /// The server's primary IP address: the first item of `addresses`.
    pub address: Option<String>,
    /// All IP addresses that the server had when the task started.
    pub addresses: Vec<String>,
    pub memory_bytes: Option<u64>,
    pub template: Option<String>,
    pub host: HostName,
    pub pool: String,
    pub to: Option<HostName>,
    /// The site that the task copies to, or fetches its server back from.
    pub site: Option<String>,
    /// The dataset whose restic repository the task uses.
    pub repository: Option<String>,
    pub run: Option<String>,
    #[cfg_attr(test, schemars(extend(
        "items" = { "type": "string", "enum": event::Step::ALL.map(event::Step::name) }
    )))]
    pub steps: Vec<String>,
    pub steps_done: usize,
    pub attempt: u16,
    /// Why the task makes no progress, and how long a takeover waits for a lease.
    pub waits_for: Option<String>,
    /// Set while the task waits for a moment at which its server has no call.
    pub idle: Option<IdleWait>,
    /// Whether the deadline came before a moment without a call.
    pub overdue: bool,
    /// The bytes that the current step has processed so far, or the size of an uploaded backup.
    pub done_bytes: Option<u64>,
    /// The bytes that the current step has to process in total, if known.
    pub total_bytes: Option<u64>,
    #[cfg_attr(test, schemars(extend("enum" = ["full", "incremental"])))]
    pub sync: Option<String>,
    pub rate: Option<TransferRate>,
    pub fallback_reason: Option<String>,
    pub resumed_from: u64,
    pub stop: Option<VpsStop>,
    /// Whether the task moves a virtual machine while it runs.
    pub live: bool,
    /// How long a live move has paused its machine, as the hosts have measured it.
    pub pause_ms: Option<u32>,
    /// For a test boot (drill): whether the booted copy answered SIP.
    pub answers_sip: Option<bool>,
    /// For a replication or backup task: the test boot of the recovery point or backup that it
    /// made.
    pub check: Option<PointCheck>,
    /// For a takeover: the other server that already uses the recovery point's MAC address.
    pub mac_held_by: Option<String>,
    pub problem: Option<VpsProblem>,
    pub by: String,
    pub cancelled_by: Option<String>,
    pub started_at: Time,
    pub ended_at: Option<Time>,
    pub duration_ms: u64,
}

/// A task's wait for a moment without a call.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct IdleWait {
    /// When the task goes on even if the server has calls.
    pub deadline: Time,
    /// The server's calls in progress. Null if their number is unknown.
    pub calls: Option<u32>,
}

/// The response to a request that starts a task: the ids of the task and of its server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsTaskStarted {
    pub log_index: u64,
    pub task: Option<String>,
    pub vps: Option<String>,
    /// The task's state at the time of the answer. With `wait` it may have ended.
    pub state: Option<String>,
    /// Why the task has failed.
    pub problem: Option<VpsProblem>,
}

/// The response to the creation of a server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsCreated {
    #[serde(flatten)]
    pub started: VpsTaskStarted,
    /// The accounts of a server from the template asterisk or kamailio. The API shows their
    /// passwords only here.
    pub accounts: Vec<NewSipAccount>,
    /// The number at which callers hear their echo, if the server has accounts.
    pub echo_number: Option<String>,
}

/// A phone's account in a new telephone system.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct NewSipAccount {
    pub number: String,
    pub password: String,
}

impl VpsCreated {
    pub(crate) fn new(started: VpsTaskStarted, accounts: Vec<SipAccount>) -> Self {
        let echo_number = accounts.first().map(|_| ECHO_NUMBER.to_owned());
        let shown = |SipAccount { number, password }| NewSipAccount { number, password: password.0 };
        Self { started, accounts: accounts.into_iter().map(shown).collect(), echo_number }
    }
}

/// The size, duration and rate of a data transfer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TransferRate {
    pub bytes: u64,
    pub duration_ms: u64,
    /// The average rate of the whole transfer, in Mbit/s.
    pub mbps: f64,
    /// The rate in Mbit/s, counting only the time in which the link had data to carry.
    pub link_mbps: f64,
    #[cfg_attr(test, schemars(extend("enum" = event::Limiter::ALL.map(event::Limiter::name))))]
    pub limiter: String,
    /// A warning that the average rate is under 25 Mbps. Small or short transfers get none.
    pub warning: Option<String>,
    /// The likely cause of the low rate. Set together with `warning`.
    pub cause: Option<String>,
}

impl From<Rate> for TransferRate {
    fn from(rate: Rate) -> Self {
        let average = mbps(rate.bytes, rate.millis);
        // A backup within one pool transfers no bytes, so it gets no warning.
        let is_judged = 0 < rate.bytes
            && MIN_MILLIS_FOR_RATE_WARNING <= rate.millis
            && rate.limiter != Limiter::TooLittleData;
        let is_low = is_judged && average < SLOW_LINK_MBPS;
        Self {
            bytes: rate.bytes,
            duration_ms: rate.millis,
            mbps: average,
            link_mbps: link_mbps(&rate),
            limiter: rate.limiter.name().to_owned(),
            warning: is_low.then(|| LOW_RATE_WARNING.to_owned()),
            cause: is_low.then(|| describe_bottleneck(&rate)),
        }
    }
}

impl ComputeView<'_> {
    pub(crate) fn task(self, job: &Job) -> VpsTask {
        let progress = self.progress.iter().find(|(id, _)| *id == job.id && job.end.is_none());
        let (progress, profile) = (progress.map(|(_, progress)| progress), job.profile.as_ref());
        let transfer = job.transfers().max_by_key(|transfer| transfer.rate.bytes);
        let live = progress.and_then(|progress| Some((progress.is_incremental, progress.rate?)));
        let sent = live.or(transfer.map(|transfer| (transfer.base.is_some(), transfer.rate)));
        let (failure, cancelled_by) = match &job.end {
            None => (job.problem.as_ref(), None),
            Some((_, JobOutcome::Completed)) => (None, None),
            Some((_, JobOutcome::Failed(problem))) => (Some(problem), None),
            Some((_, JobOutcome::Cancelled(by))) => (None, Some(actor_name(by))),
        };
        let addresses =
            || profile.into_iter().flat_map(|spec| spec.addresses()).map(|own| own.address.to_string());
        let leaves_cluster = job.site.is_some() || job.repository.is_some();
        let made = job.run().and_then(|_| match job.repository {
            Some(_) => self.compute.points_of(job.vps()?).iter().find(|point| point.id == job.point()),
            None => self.compute.point(job.vps()?, job.point(), job.work.target()?),
        });
        VpsTask {
            id: job.id.to_string(),
            kind: if job.is_failback() { "site_failback" } else { job.work.name() }.to_owned(),
            state: job.end.as_ref().map_or("running", |(_, ending)| ending.name()).to_owned(),
            cleaning_up: self.compute.leftovers().any(|(_, left_by)| left_by == Some(job.id)),
            can_cancel: can_cancel(job),
            automatic: job.is_failover(),
            vps: self.task_server(job),
            image: job.image_name().map(str::to_owned),
            label: job.label().map(str::to_owned),
            address: addresses().next(),
            addresses: addresses().collect(),
            memory_bytes: profile.map(|profile| profile.memory_bytes),
            template: profile.map(|profile| escape_for_display(&profile.origin)),
            host: self.host(job.at.host),
            pool: job.at.pool.clone(),
            to: job.work.target().filter(|_| !leaves_cluster).map(|place| self.host(place.host)),
            site: job.site.clone(),
            repository: job.repository.clone(),
            run: job.run().map(|run| run.to_string()),
            steps: job.steps().iter().map(|step| step.name().to_owned()).collect(),
            steps_done: job.done.len(),
            attempt: u16::from(job.failures) + 1,
            waits_for: self.waiting_reason(job),
            idle: self.idle_wait(job),
            overdue: is_overdue(job),
            done_bytes: progress.map(|progress| progress.done_bytes).or_else(|| uploaded_bytes(job)),
            total_bytes: progress.and_then(|progress| progress.total_bytes),
            sync: sent.map(|(is_incremental, _)| if is_incremental { "incremental" } else { "full" }.into()),
            rate: sent.map(|(_, rate)| rate.into()),
            fallback_reason: transfer
                .and_then(|transfer| transfer.fallback.as_deref().map(escape_for_display)),
            resumed_from: transfer.map_or(0, |transfer| transfer.resumed_from),
            stop: job.done.iter().find_map(|done| stop_result(&done.output)),
            live: job.is_live(),
            pause_ms: job.arrival().filter(|millis| *millis != 0),
            answers_sip: job.output_of(Step::Try).map(|output| *output == Output::Tried(true)),
            check: made.and_then(|point| self.point_check(point)),
            mac_held_by: job.mac_held_by.clone(),
            problem: failure.map(VpsProblem::from),
            by: actor_name(&job.by),
            cancelled_by,
            started_at: job.started_at.into(),
            ended_at: job.end.as_ref().map(|(at, _)| Time::from(*at)),
            duration_ms: u64::try_from(job.duration(self.now).as_millis()).unwrap_or(u64::MAX),
        }
    }

    /// The server that a task works on, under its current name if the server still exists.
    fn task_server(self, job: &Job) -> Option<VpsName> {
        let subject = job.subject.as_ref()?;
        let name = self.compute.vps(subject.id).map_or(&subject.name, |vps| &vps.profile.name);
        Some(VpsName::new(subject.id, name))
    }

    /// Why a running task makes no progress, if the cluster's state shows a reason.
    fn waiting_reason(self, job: &Job) -> Option<String> {
        job.step()?;
        if let Some(host) = self.compute.host_with_blocking_leftover(job) {
            return Some(format!("host {} removes an older copy first", self.host_name(host)));
        }
        let silent = (!self.is_active(job.host()))
            .then(|| format!("host {} does not answer", self.host_name(job.host())));
        if job.host() == job.at.host {
            self.lease_wait(job).or(silent)
        } else {
            silent.or_else(|| self.lease_wait(job))
        }
    }

    pub(super) fn idle_wait(self, job: &Job) -> Option<IdleWait> {
        let deadline = job.deadline.filter(|_| job.awaits_idle())?.into();
        let seen = job.vps().and_then(|id| self.health_of(self.compute.vps(id)?));
        Some(IdleWait { deadline, calls: seen.and_then(|seen| seen.service.calls) })
    }
}

pub(super) fn is_overdue(job: &Job) -> bool {
    job.output_of(Step::AwaitIdle) == Some(&Output::Overdue)
}

fn can_cancel(job: &Job) -> bool {
    job.end.is_none()
        && !job.has_switched()
        && job.step() != Some(Step::CheckArrival)
        && !job.is_replacing_volume()
        && (job.awaits_idle()
            || !matches!(
                job.work,
                JobKind::Delete
                    | JobKind::MakePool { .. }
                    | JobKind::AdoptPool(_)
                    | JobKind::ChangePool(_)
                    | JobKind::Restart
            ))
}

fn uploaded_bytes(job: &Job) -> Option<u64> {
    if let Output::Uploaded(bytes) = job.output_of(Step::Upload)? { Some(*bytes) } else { None }
}

fn stop_result(output: &Output) -> Option<VpsStop> {
    if let Output::Stopped(stop) = output { Some(VpsStop::from(*stop)) } else { None }
}

pub(super) fn actor_name(actor: &Actor) -> String {
    match actor {
        Actor::System => "system".to_owned(),
        Actor::Administrator(name) => name.visible(),
    }
}
