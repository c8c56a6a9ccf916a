//! What a host has to do so that its engines match the log. After a crash the same state gives the
//! same actions, and each of them can be repeated.

use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{
    Condition, JobKind, Leftover, LeftoverKind, Nic, NicAddress, Output, Problem, ProblemCode, Sealed,
    Source, Step, VpsSpec,
};
use log_format::ids::{Epoch, HostId, JobId, PointId, VpsId};

use crate::decide::{Compute, Job, Report, Run, ScheduleState, Vps};
use engine_protocol::{
    Contents, EngineRequest, EngineResponse, Fence, Needs, NicConfig, RunConfig, Running, TransferRequest,
};

/// Beyond lease and grace period: for the kill, and for clocks of different speed.
const MARGIN: Duration = Duration::from_secs(10);
/// Seconds before the second, third and fourth attempt at a step.
const RETRY_SOON: [u64; 3] = [2, 5, 10];
/// The same for a scheduled copy, for which no person waits.
const RETRY_LATER: [u64; 3] = [30, 120, 300];

/// Names an action. One that is at work is dropped once its name is no longer among the actions.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ActionKey {
    /// An attempt at a step of a job, after so many failed ones.
    Step(JobId, Step, u8),
    /// The state of a virtual server. It is never dropped, since its answer tells how a stop went.
    Power(VpsId),
    /// A leftover.
    Clear(Leftover),
}

/// How an action is done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// By a request. The secret is root's password for [`EngineRequest::MakeVolume`].
    Request(EngineRequest, Option<Sealed>),
    /// By [`EngineRequest::Start`], once a majority has confirmed the host's state, the lease is
    /// renewed, and that state still allows it: see [`may_start`].
    StartLeased(EngineRequest),
    /// By two requests, the second whatever the first answers.
    Both(EngineRequest, EngineRequest),
    /// By [`EngineRequest::Probe`] and then [`EngineRequest::Snapshot`]. The step's result is that
    /// of the snapshot, with what the probe found.
    Probed(EngineRequest, EngineRequest),
    /// By a transfer, once the lease is renewed.
    Transfer(TransferRequest),
    /// By telling this.
    Report(Report),
}

/// Something that a host has to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedAction {
    /// Its name.
    pub name: ActionKey,
    /// How long to wait before it, by the host's own clock.
    pub after: Duration,
    /// How it is done.
    pub action: Action,
    /// Of [`ActionKey::Power`]: the generation of the server that it follows.
    pub generation: u64,
    /// Of a start: whether the log says that the server runs, so that it has ended by itself.
    pub is_restart: bool,
}

impl PlannedAction {
    fn new(name: ActionKey, action: Action) -> Self {
        Self { name, after: Duration::ZERO, action, generation: 0, is_restart: false }
    }

    /// The report on the answer to its last request; `None`: the action is tried again later.
    pub fn report(&self, answer: Result<EngineResponse, Problem>) -> Option<Report> {
        match &self.name {
            ActionKey::Step(..) => self.report_step(answer.map(|answer| {
                if let EngineResponse::Stopped(Some(stop)) = answer {
                    Output::Stopped(stop)
                } else if let EngineResponse::Tried { answers_sip } = answer {
                    Output::Tried(answers_sip)
                } else {
                    Output::Done
                }
            })),
            ActionKey::Power(vps) => {
                let condition = match answer {
                    Ok(EngineResponse::Started(running)) => Condition::Running(running.mac),
                    Ok(EngineResponse::Stopped(stop)) => Condition::Stopped(stop),
                    Err(problem) if problem.code != ProblemCode::EnginesUnreachable => {
                        Condition::Failed(problem)
                    }
                    Ok(_) | Err(_) => return None,
                };
                Some(Report::Condition { vps: *vps, turn: self.generation, condition })
            }
            ActionKey::Clear(leftover) => {
                let is_absent = |problem: &Problem| {
                    problem.code == ProblemCode::Missing
                        && matches!(leftover.remains, LeftoverKind::Diverged(..))
                };
                let is_cleared = answer.as_ref().err().is_none_or(is_absent);
                is_cleared.then(|| Report::Cleared { leftover: leftover.clone(), is_kept: answer.is_ok() })
            }
        }
    }

    /// The report on the result of a step.
    pub fn report_step(&self, result: Result<Output, Problem>) -> Option<Report> {
        let ActionKey::Step(job, step, failures) = self.name else { return None };
        Some(Report::Step { job, step, failures, result })
    }
}

/// The actions of a host whose engines run these servers; `None`: that is not known.
pub fn planned_actions(compute: &Compute, host: HostId, running: Option<&[Running]>) -> Vec<PlannedAction> {
    let steps = compute.open_jobs().filter_map(|job| step(compute, job, host));
    let own = compute.servers().filter(|vps| vps.place.host == host);
    let powers = own.filter_map(|vps| power(compute, vps, running?.iter().find(|found| found.vps == vps.id)));
    let own = compute.leftovers().filter(|(leftover, _)| leftover.place.host == host);
    steps.chain(powers).chain(own.filter_map(|(leftover, _)| clear(compute, leftover))).collect()
}

/// The leases that a host renews once a majority has confirmed this state.
pub fn lease(compute: &Compute, host: HostId, lasts: Duration) -> EngineRequest {
    // A takeover that fails at the check of its target must not have cost the server its lease.
    let takes = |job: &Job| matches!(job.work, JobKind::Takeover { .. }) && !job.is_before(Step::Stop);
    let is_taken = |vps: &Vps| compute.open_jobs().any(|job| job.vps() == Some(vps.id) && takes(job));
    let own = compute.servers().filter(|vps| vps.place.host == host && !is_taken(vps));
    let (leased, free): (Vec<_>, Vec<_>) = own.partition(|vps| compute.is_leased(vps));
    // An old lease would stay for ever, and refuse the first start if the server comes back.
    let has_left = |vps: &&Vps| {
        let is_here = |(left, _): (&Leftover, _)| (left.vps, left.place.host) == (vps.id, host);
        vps.former_place.as_ref().is_some_and(|place| place.host == host) && !compute.leftovers().any(is_here)
    };
    EngineRequest::Lease {
        millis: u64::try_from(lasts.as_millis()).unwrap_or(u64::MAX),
        renewed: leased.into_iter().map(|vps| (vps.id, vps.profile.grace_seconds)).collect(),
        released: free.into_iter().chain(compute.servers().filter(has_left)).map(|vps| vps.id).collect(),
    }
}

/// Ends the leases of a host that has none, once a majority has confirmed this state.
pub fn release(compute: &Compute, host: HostId) -> EngineRequest {
    let released = compute.servers().filter(|vps| vps.place.host == host).map(|vps| vps.id).collect();
    EngineRequest::Lease { millis: 0, renewed: Vec::new(), released }
}

/// Whether the state from which [`lease`] was just computed allows the request of an
/// [`Action::StartLeased`]. A takeover may have begun since the action did; then the server got no
/// lease, and an engine that has never had one for it would run it without an end.
pub fn may_start(compute: &Compute, start: &EngineRequest) -> bool {
    matches!(start, EngineRequest::Start(given, _) if fence(compute, given.vps) == Some(*given))
}

/// How long a takeover waits for a silent host until the server is surely stopped.
pub fn lapse(compute: &Compute, vps: &Vps) -> Duration {
    // Its host has confirmed the stop, and starts it again only with a majority.
    if !vps.is_on && vps.is_reconciled && matches!(vps.condition.0, Condition::Stopped(_)) {
        return Duration::ZERO;
    }
    let lease = compute.host(vps.place.host).map_or(0, |host| host.lease_seconds);
    Duration::from_secs(u64::from(lease) + u64::from(vps.longest_grace)) + MARGIN
}

/// The transfer that a job wants now. A target accepts no other.
pub fn transfer_request(compute: &Compute, job: &Job) -> Option<TransferRequest> {
    let (vps, to) = (job.vps()?, job.work.target().filter(|_| compute.awaited_by(job).is_none())?);
    let (point, expected_base) = if job.step()? == Step::LastSend {
        let is_third = job.output_of(Step::SecondSend).is_some();
        (job.last_point(), Some(if is_third { job.second_point() } else { job.point() }))
    } else if job.step()? == Step::SecondSend {
        (job.second_point(), Some(job.point()))
    } else {
        let mut there = compute.points_of(vps).iter().filter(|point| point.place == *to);
        let common = there.rfind(|point| compute.point(vps, point.id, &job.at).is_some());
        (job.step().filter(|step| *step == Step::Send).map(|_| job.point())?, common.map(|point| point.id))
    };
    Some(TransferRequest {
        job: job.id,
        fence: fence(compute, vps)?,
        point,
        from_pool: job.at.pool.clone(),
        to_host: to.host,
        to_pool: to.pool.clone(),
        expected_base,
        limit_mbps: if let JobKind::Copy { limit_mbps, .. } = job.work { limit_mbps } else { None },
    })
}

fn step(compute: &Compute, job: &Job, host: HostId) -> Option<PlannedAction> {
    let step = job.step().filter(|_| compute.awaited_by(job).is_none())?;
    let name = ActionKey::Step(job.id, step, job.failures);
    if let JobKind::Takeover { to, is_forced, .. } = &job.work
        && (step, to.host, job.failures) == (Step::Stop, host, 0)
        && (*is_forced || compute.has_leases(job.at.host))
    {
        let after = if *is_forced { Duration::ZERO } else { lapse(compute, compute.vps(job.vps()?)?) };
        #[cfg(bug = "lease_not_awaited")]
        let after = if log_format::planted::is_on("lease_not_awaited") { Duration::ZERO } else { after };
        let lapsed = Report::Step { job: job.id, step, failures: 0, result: Ok(Output::Lapsed) };
        return Some(PlannedAction { after, ..PlannedAction::new(name, Action::Report(lapsed)) });
    }
    let action = (job.host() == host).then(|| action(compute, job, step))??;
    let is_scheduled =
        |(plan, run): (&ScheduleState, &Run)| run.slot.is_some() && 60 <= plan.schedule.cycle_minutes;
    let is_patient = job.run().and_then(|run| compute.run(run)).is_some_and(is_scheduled);
    let pauses = if is_patient { RETRY_LATER } else { RETRY_SOON };
    let pause = job.failures.checked_sub(1).and_then(|place| pauses.get(usize::from(place)));
    Some(PlannedAction {
        after: Duration::from_secs(pause.copied().unwrap_or(0)),
        ..PlannedAction::new(name, action)
    })
}

fn action(compute: &Compute, job: &Job, step: Step) -> Option<Action> {
    let (own, vps) = (|| fence(compute, job.vps()?), || compute.vps(job.vps()?));
    let order = match (step, &job.work) {
        (Step::MakePool, JobKind::MakePool { kind, site }) => {
            EngineRequest::MakePool { name: job.at.pool.clone(), kind: *kind, site: site.clone() }
        }
        (Step::Snapshot, JobKind::Copy { .. }) => {
            let probe =
                EngineRequest::Probe(job.vps()?, run_config(compute, &vps()?.profile, &job.at.pool).card);
            return Some(Action::Probed(probe, EngineRequest::Snapshot(own()?, job.point())));
        }
        (Step::Snapshot, _) => EngineRequest::Snapshot(fence(compute, job.reads()?)?, job.point()),
        (Step::SecondSnapshot, _) => EngineRequest::Snapshot(own()?, job.second_point()),
        (Step::LastSnapshot, _) => EngineRequest::Snapshot(own()?, job.last_point()),
        (Step::Send | Step::SecondSend | Step::LastSend, _) => {
            return transfer_request(compute, job).map(Action::Transfer);
        }
        (Step::CheckTarget | Step::RecheckTarget, _) => EngineRequest::Check(needs(compute, job, vps()?)?),
        (Step::Stop | Step::StopAtTarget, _) => EngineRequest::Stop(own()?, vps()?.profile.grace_seconds),
        // Also without a lease: the renewal releases one that is left from an earlier stay here.
        (Step::Start, _) if vps()?.is_on => return Some(Action::StartLeased(start_order(compute, vps()?))),
        (Step::Start, _) => {
            let result = Ok(Output::Done);
            return Some(Action::Report(Report::Step { job: job.id, step, failures: job.failures, result }));
        }
        (Step::Wipe, _) => EngineRequest::Wipe(own()?),
        (Step::MakeVolume, _) => return make_volume(job),
        (Step::Try, _) => {
            // The point goes when its server is deleted meanwhile.
            let point = compute.tried_by(job);
            let profile = point.map(|point| &point.profile).or(job.profile.as_ref())?;
            let mut definition = run_config(compute, profile, &job.at.pool);
            definition.isolate();
            definition.expects_sip = point.is_some_and(|point| compute.expects_sip(point));
            EngineRequest::TestBoot(drill_copy_fence(job), definition)
        }
        (Step::MakePool, _) => return None,
    };
    Some(Action::Request(order, None))
}

/// What the target of a move or a takeover must have. A takeover goes on with too little memory,
/// since the alternative may be no server at all.
fn needs(compute: &Compute, job: &Job, vps: &Vps) -> Option<Needs> {
    Some(Needs {
        vps: vps.id,
        definition: run_config(compute, &vps.profile, &job.work.target()?.pool),
        point: job.source_point().or(job.output_of(Step::SecondSend).map(|_| job.second_point())),
        is_memory_checked: vps.is_on && matches!(job.work, JobKind::Move { .. }),
    })
}

fn start_order(compute: &Compute, vps: &Vps) -> EngineRequest {
    EngineRequest::Start(
        Fence { vps: vps.id, epoch: vps.epoch },
        run_config(compute, &vps.profile, &vps.place.pool),
    )
}

fn fence(compute: &Compute, vps: VpsId) -> Option<Fence> {
    Some(Fence { vps, epoch: compute.vps(vps)?.epoch })
}

const fn drill_copy_fence(job: &Job) -> Fence {
    Fence { vps: job.drill_copy_id(), epoch: Epoch::new(1) }
}

fn make_volume(job: &Job) -> Option<Action> {
    let (fence, of) = (Fence { vps: job.vps()?, epoch: job.epoch }, job.reads()?);
    let from = |point: PointId| Contents::Point { of, point };
    let (fence, contents, secret) = match &job.work {
        JobKind::Create { source: Source::Template(name), password, .. } => {
            (fence, Contents::Template(name.clone()), password.clone())
        }
        JobKind::Create { source: Source::Image(path), password, .. } => {
            (fence, Contents::Image(path.clone()), password.clone())
        }
        JobKind::Clone { .. } => (fence, from(job.point()), None),
        JobKind::Move { .. } => (fence, from(job.last_point()), None),
        JobKind::Restore { point, .. } | JobKind::Takeover { point, .. } => (fence, from(*point), None),
        JobKind::Drill { point } => (drill_copy_fence(job), from(*point), None),
        JobKind::MakePool { .. } | JobKind::Delete | JobKind::Copy { .. } => return None,
    };
    let pool = job.work.target().unwrap_or(&job.at).pool.clone();
    Some(Action::Request(EngineRequest::MakeVolume { fence, pool, contents, password: None }, secret))
}

fn run_config(compute: &Compute, profile: &VpsSpec, pool: &str) -> RunConfig {
    let config = |card: &Nic, NicAddress { network, address }: &NicAddress| {
        let network = compute.network(network)?;
        let address = IpNet::new(*address, network.range.prefix_len()).ok()?;
        let (bridge, awaits_bridge) = (Some(network.bridge.clone()), compute.awaits_bridge(network));
        Some(NicConfig {
            bridge,
            awaits_bridge,
            address,
            gateway: network.gateway,
            mac: card.mac,
            number: card.number,
        })
    };
    let mut addresses =
        profile.nics.iter().flat_map(|card| card.addresses.iter().filter_map(|own| config(card, own)));
    RunConfig {
        name: profile.name.clone(),
        engine: profile.engine,
        pool: pool.to_owned(),
        memory_bytes: profile.memory_bytes,
        may_emulate: profile.may_emulate,
        card: addresses.next(),
        more_addresses: addresses.collect(),
        options: profile.options.clone(),
        expects_sip: false,
    }
}

fn power(compute: &Compute, vps: &Vps, running: Option<&Running>) -> Option<PlannedAction> {
    let mut jobs = compute.open_jobs().filter(|job| job.vps() == Some(vps.id));
    if jobs.any(Job::holds_power) {
        return None;
    }
    let (fence, known) = (Fence { vps: vps.id, epoch: vps.epoch }, &vps.condition.0);
    let tell = |condition| Action::Report(Report::Condition { vps: vps.id, turn: vps.generation, condition });
    let action = match (vps.is_on, running, vps.profile.nics.first()) {
        (true, Some(_), _) if vps.is_outdated => Action::Request(
            EngineRequest::Reconfigure(fence, run_config(compute, &vps.profile, &vps.place.pool)),
            None,
        ),
        // It runs under the lease that it has, so mending it needs no majority.
        (true, Some(running), _) if running.is_impaired => Action::Request(start_order(compute, vps), None),
        (true, Some(_), Some(nic)) if vps.is_mac_live => {
            Action::Request(EngineRequest::SetMac(fence, nic.mac), None)
        }
        (true, Some(running), _) if vps.is_reconciled && *known == Condition::Running(running.mac) => {
            return None;
        }
        (true, Some(running), _) => tell(Condition::Running(running.mac)),
        (true, None, _) if compute.is_leased(vps) => Action::StartLeased(start_order(compute, vps)),
        (true, None, _) => Action::Request(start_order(compute, vps), None),
        (false, None, _) if vps.is_reconciled && matches!(known, Condition::Stopped(_)) => return None,
        (false, ..) => Action::Request(EngineRequest::Stop(fence, vps.stop_grace), None),
    };
    let is_restart = vps.is_on && running.is_none() && matches!(known, Condition::Running(_));
    Some(PlannedAction {
        generation: vps.generation,
        is_restart,
        ..PlannedAction::new(ActionKey::Power(vps.id), action)
    })
}

fn clear(compute: &Compute, leftover: &Leftover) -> Option<PlannedAction> {
    let Leftover { place, vps, remains } = leftover.clone();
    let action = match remains {
        LeftoverKind::Volume(epoch) => Action::Request(EngineRequest::Wipe(Fence { vps, epoch }), None),
        // Its successor may run, so it gets no grace.
        LeftoverKind::Diverged(epoch, point) => Action::Both(
            EngineRequest::Stop(Fence { vps, epoch }, 0),
            EngineRequest::Snapshot(Fence { vps, epoch }, point),
        ),
        LeftoverKind::Snapshot(point) => {
            // A transfer may have it as its base, and a volume may be made from it.
            let uses = |job: &Job| {
                job.reads() == Some(vps)
                    && matches!(
                        job.step(),
                        Some(Step::Send | Step::SecondSend | Step::LastSend | Step::MakeVolume)
                    )
            };
            if compute.open_jobs().any(uses) {
                return None;
            }
            Action::Request(EngineRequest::DropSnapshot { vps, pool: place.pool, point }, None)
        }
    };
    Some(PlannedAction::new(ActionKey::Clear(leftover.clone()), action))
}
