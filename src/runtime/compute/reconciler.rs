//! Background task that carries out this host's actions: steps of jobs, starts and stops, and the
//! removal of leftovers. [`projections::plan::servers`] says what they are.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::ports::{GUEST_SETUP, ROOT_PASSWORD};
use engine_protocol::{Contents, EngineRequest, EngineResponse, Password};
use futures_util::FutureExt;
use log_format::event::{Condition, Output, Problem, ProblemCode, Sealed};
use projections::decide::Report;
use projections::plan::servers::{Action, ActionKey, PlannedAction, may_start, planned_actions};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, Next, TaskOutcome};

/// How often the engine service is asked which servers run, while the log does not change.
const ENGINE_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The delay before the same start, stop or removal is tried again, so that a server that exits at
/// once does not fill the log.
const RETRY_DELAY: Duration = Duration::from_secs(15);
/// The shorter retry delay: after an attempt that reached no engine or found a bridge or a pool
/// missing, and after a report that changed nothing.
const SHORT_RETRY_DELAY: Duration = Duration::from_secs(1);
/// The most actions of one kind that run at once, so a booting host starts its servers in batches.
const MAX_RUNNING_ACTIONS_PER_KIND: usize = 16;
/// How long after startup a host without leases waits for a majority before it starts replicated
/// servers anyway. It waits because another host may have taken one of them over by force.
const STARTUP_QUORUM_WAIT: Duration = Duration::from_secs(30);
/// How many times a server's state is reported before giving up. The limit lets a server start
/// without a majority.
const MAX_STATE_REPORT_ATTEMPTS: u32 = 5;

pub(crate) struct Reconciler {
    engines: Arc<EngineHost>,
    /// The running actions, each with its generation and its tokio task, which returns the retry
    /// delay.
    at_work: BTreeMap<ActionKey, (u64, JoinHandle<Duration>)>,
    /// The actions in their retry delay: the generation last attempted, and when the delay ends.
    resting: BTreeMap<ActionKey, (u64, Duration)>,
    /// The revision of the cluster's state, and the monotonic time, when actions were last planned.
    planned: (u64, Duration),
}

impl BackgroundTask for Reconciler {
    const NAME: &'static str = "vps_duties";
    const PAUSE: Duration = Duration::from_millis(5);

    async fn run_once(&mut self) -> TaskOutcome {
        let (host, this) = (Arc::clone(&self.engines.host), self.engines.local_host_id());
        let (revision, has_engines) = {
            let views = host.views();
            (views.compute.revision(), views.compute.host(this).is_some())
        };
        if !has_engines {
            return TaskOutcome::ok(Next::After(ENGINE_POLL_INTERVAL / 4));
        }
        let now = host.clocks.now().monotonic;
        // Collect finished actions first, so that the query below already reflects their effects.
        let has_reaped = self.collect_finished_actions(now);
        if has_reaped || revision != self.planned.0 || self.planned.1 + ENGINE_POLL_INTERVAL <= now {
            self.planned = (revision, now);
            let running = if let Ok(EngineResponse::Running(running)) =
                self.engines.query(EngineRequest::Observe).await
            {
                Some(running)
            } else {
                None
            };
            let wanted = planned_actions(&host.views().compute, this, running.as_deref());
            self.start_and_abort_actions(wanted);
        }
        // Poll faster while actions run, since each ends shortly after its report reaches the log.
        TaskOutcome::ok(Next::OnLogOrAfter(if self.at_work.is_empty() {
            ENGINE_POLL_INTERVAL
        } else {
            ENGINE_POLL_INTERVAL / 40
        }))
    }
}

impl Reconciler {
    pub(crate) fn new(engines: Arc<EngineHost>) -> Self {
        Self { engines, at_work: BTreeMap::new(), resting: BTreeMap::new(), planned: (0, Duration::ZERO) }
    }

    /// Moves finished actions into their retry delay. Returns whether any action has finished.
    fn collect_finished_actions(&mut self, now: Duration) -> bool {
        self.resting.retain(|_, (_, until)| now < *until);
        let mut has_reaped = false;
        for (name, (turn, work)) in self.at_work.extract_if(.., |_, (_, work)| work.is_finished()) {
            has_reaped = true;
            let rest = work.now_or_never().and_then(Result::ok).unwrap_or(RETRY_DELAY);
            self.resting.insert(name, (turn, now + rest));
        }
        has_reaped
    }

    fn start_and_abort_actions(&mut self, wanted: Vec<PlannedAction>) {
        let is_dropped = |name: &ActionKey| {
            !matches!(name, ActionKey::Power(_)) && !wanted.iter().any(|planned| planned.name == *name)
        };
        for (_, (_, work)) in self.at_work.extract_if(.., |name, _| is_dropped(name)) {
            work.abort();
        }
        let is_at_step =
            |job| wanted.iter().any(|planned| matches!(planned.name, ActionKey::Step(own, ..) if own == job));
        self.engines.progress().retain(|job, _| is_at_step(*job));
        for planned in wanted {
            let is_alike =
                |name: &&ActionKey| std::mem::discriminant(*name) == std::mem::discriminant(&planned.name);
            let is_resting =
                self.resting.get(&planned.name).is_some_and(|(turn, _)| *turn == planned.generation);
            // Actions that only wait and report are cheap and exempt from the limit, so that they
            // cannot delay a takeover.
            let is_telling = matches!(planned.action, Action::Report(_));
            let has_room =
                is_telling || self.at_work.keys().filter(is_alike).count() < MAX_RUNNING_ACTIONS_PER_KIND;
            if has_room && !is_resting && !self.at_work.contains_key(&planned.name) {
                let (name, turn) = (planned.name.clone(), planned.generation);
                self.at_work
                    .insert(name, (turn, tokio::spawn(run_action(Arc::clone(&self.engines), planned))));
            }
        }
    }
}

/// Runs an action and reports its result. Returns the delay before the action may be repeated.
async fn run_action(engines: Arc<EngineHost>, planned: PlannedAction) -> Duration {
    sleep(planned.after).await;
    let report = match &planned.action {
        Action::Report(report) => Some(report.clone()),
        Action::Transfer(transfer) => {
            planned.report_step(engines.send_snapshot(transfer).await.map(Output::Sent))
        }
        Action::Request(order, secret) => {
            planned.report(send_engine_request(&engines, &planned, order.clone(), secret.clone()).await)
        }
        Action::Both(first, second) => {
            drop(engines.client.order(first.clone()).await);
            planned.report(engines.client.order(second.clone()).await)
        }
        Action::Probed(probe, snapshot) => {
            let answers_sip =
                engines.query(probe.clone()).await == Ok(EngineResponse::Tried { answers_sip: true });
            let taken = send_engine_request(&engines, &planned, snapshot.clone(), None).await;
            planned.report(taken.map(|_| EngineResponse::Tried { answers_sip }))
        }
        Action::StartLeased(order) => {
            let is_alone =
                || !engines.has_leases() && STARTUP_QUORUM_WAIT <= engines.host.clocks.now().monotonic;
            match engines.renew_leases().await {
                // A move must not wait for ever for a target whose engine service is gone.
                Err(problem) if problem.code == ProblemCode::EnginesUnreachable => {
                    planned.report(Err(problem))
                }
                Err(_) if !is_alone() => return SHORT_RETRY_DELAY,
                _ if !may_start(&engines.host.views().compute, order) => return SHORT_RETRY_DELAY,
                _ => planned.report(send_engine_request(&engines, &planned, order.clone(), None).await),
            }
        }
    };
    let is_power = matches!(planned.name, ActionKey::Power(_));
    let Some(report) = report else { return if is_power { SHORT_RETRY_DELAY } else { RETRY_DELAY } };
    // Retry a step's report until the log accepts it. That is safe: the leader ignores late
    // reports.
    for _ in 0..if is_power { MAX_STATE_REPORT_ATTEMPTS } else { u32::MAX } {
        match engines.report(report.clone()).await {
            Ok(()) => break,
            Err(_) => sleep(ENGINE_POLL_INTERVAL / 2).await,
        }
    }
    let is_waiting = matches!(report, Report::Condition { condition: Condition::Failed(problem), .. }
        if problem.code == ProblemCode::Missing);
    if is_power && !is_waiting && !matches!(planned.action, Action::Report(_)) {
        RETRY_DELAY
    } else {
        SHORT_RETRY_DELAY
    }
}

/// Puts root's password, and the keys, variables and accounts of a new guest, into the request that
/// makes its volume. The log has them only encrypted.
async fn add_secrets(
    engines: &EngineHost,
    planned: &PlannedAction,
    order: &mut EngineRequest,
    sealed_password: Option<Sealed>,
) -> Result<(), Problem> {
    let (EngineRequest::MakeVolume { password, setup, .. }, ActionKey::Step(job, ..)) =
        (order, &planned.name)
    else {
        return Ok(());
    };
    let open = |sealed, purpose: &str| {
        let opening = engines.secrets.open(sealed, purpose.to_owned());
        opening.map(|opened| opened.map_err(|error| Problem::new(ProblemCode::TargetUnreachable, error)))
    };
    if let Some(sealed) = sealed_password {
        *password = Some(Password(String::from_utf8_lossy(&open(sealed, ROOT_PASSWORD).await?).into_owned()));
    }
    let sealed_setup = engines.host.views().compute.job(*job).and_then(|job| job.setup.clone());
    if let Some(sealed) = sealed_setup {
        let unreadable =
            |_| Problem::new(ProblemCode::Invalid, "this host cannot read the set-up of the new server");
        *setup = serde_json::from_slice(&open(sealed, GUEST_SETUP).await?).map_err(unreadable)?;
    }
    Ok(())
}

async fn send_engine_request(
    engines: &EngineHost,
    planned: &PlannedAction,
    mut order: EngineRequest,
    secret: Option<Sealed>,
) -> Result<EngineResponse, Problem> {
    add_secrets(engines, planned, &mut order, secret).await?;
    if let Some(vps) = order.snapshot_owner() {
        // Report lost snapshots first, which also fails any task that needs one of them.
        engines.report_lost_snapshots(vps).await;
    }
    if let (EngineRequest::Start(fence, _), true) =
        (&order, planned.is_restart && engines.host.leader().is_some())
    {
        let (vps, turn) = (fence.vps, planned.generation);
        drop(engines.report(Report::Condition { vps, turn, condition: Condition::Stopped(None) }).await);
    }
    let report = |progress| {
        if let ActionKey::Step(job, ..) = planned.name {
            engines.progress().insert(job, progress);
        }
    };
    let is_check = matches!(order, EngineRequest::Check(_));
    let mut answer = engines.client.order_with_progress(order.clone(), report).await;
    if let (EngineRequest::MakeVolume { contents: Contents::Added(image), pool, .. }, Err(problem)) =
        (&order, &answer)
        && problem.code == ProblemCode::Missing
    {
        engines.fetch_image(*image, pool, report).await?;
        answer = engines.client.order_with_progress(order, report).await;
    }
    match &answer {
        // Record a new pool in the log before the task that created it ends.
        Ok(EngineResponse::Survey(_)) => drop(engines.refresh_capabilities().await),
        Ok(_) => {}
        // An engine service that was not restarted after an upgrade cannot parse the check. Skip
        // it, so that a takeover still works.
        Err(problem) if is_check && problem.detail.starts_with(engines::UNKNOWN_REQUEST) => {
            return Ok(EngineResponse::Done);
        }
        Err(problem) if is_problem_already_recorded(engines, planned, problem) => {}
        Err(problem) => tracing::warn!(%problem, "an order to the engine service failed"),
    }
    answer
}

/// Whether the log already records this problem for the server. This avoids a warning at every
/// retry, such as while a server waits for its bridge.
fn is_problem_already_recorded(engines: &EngineHost, planned: &PlannedAction, problem: &Problem) -> bool {
    let ActionKey::Power(vps) = planned.name else { return false };
    let views = engines.host.views();
    views
        .compute
        .vps(vps)
        .is_some_and(|vps| matches!(&vps.condition.0, Condition::Failed(known) if known == problem))
}
