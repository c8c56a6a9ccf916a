//! Background task that carries out this host's actions: steps of jobs, starts and stops, and the
//! removal of leftovers. [`projections::plan::servers`] says what they are.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::ports::ROOT_PASSWORD;
use engine_protocol::{EngineRequest, EngineResponse, Password};
use futures_util::FutureExt;
use log_format::event::{Condition, Output, Problem, ProblemCode, Sealed};
use projections::decide::Report;
use projections::plan::servers::{Action, ActionKey, PlannedAction, may_start, planned_actions};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, Next, TaskOutcome};

/// How often the engines are asked what runs, while the log says nothing new.
const OBSERVE_EVERY: Duration = Duration::from_secs(2);
/// How long the same start, stop or removal waits after an attempt: a server that ends at once must
/// not fill the log.
const REST: Duration = Duration::from_secs(15);
/// The same after an attempt that reached no engine, or that found a bridge or a pool missing. A
/// report that changed nothing is not repeated at once either.
const SHORT_REST: Duration = Duration::from_secs(1);
/// Actions of each kind at work at once. A host that boots starts its servers in turns.
const MAX_AT_WORK: usize = 16;
/// How long after its start a host without leases waits for a majority before it starts replicated
/// servers: one of them may have been taken over by force.
const ALONE_AFTER: Duration = Duration::from_secs(30);
/// Attempts to report a server's condition. A server must be able to start without a majority.
const CONDITION_TRIES: u32 = 5;

pub(crate) struct Reconciler {
    engines: Arc<EngineHost>,
    /// Each with its generation. It ends with the rest that it needs.
    at_work: BTreeMap<ActionKey, (u64, JoinHandle<Duration>)>,
    /// The generation of an action's last attempt, and the end of its rest.
    resting: BTreeMap<ActionKey, (u64, Duration)>,
    /// The state's revision and the monotonic time of the last plan.
    planned: (u64, Duration),
}

impl BackgroundTask for Reconciler {
    const NAME: &'static str = "vps_duties";
    const PAUSE: Duration = Duration::from_millis(5);

    async fn run_once(&mut self) -> TaskOutcome {
        let (host, this) = (Arc::clone(&self.engines.host), self.engines.this());
        let (revision, has_engines) = {
            let views = host.views();
            (views.compute.revision(), views.compute.host(this).is_some())
        };
        if !has_engines {
            return TaskOutcome::ok(Next::After(OBSERVE_EVERY / 4));
        }
        let now = host.clocks.now().monotonic;
        // Before the look at the engines, which must be newer than the end of every action.
        let has_reaped = self.reap(now);
        if has_reaped || revision != self.planned.0 || self.planned.1 + OBSERVE_EVERY <= now {
            self.planned = (revision, now);
            let running = if let Ok(EngineResponse::Running(running)) =
                self.engines.query(EngineRequest::Observe).await
            {
                Some(running)
            } else {
                None
            };
            let wanted = planned_actions(&host.views().compute, this, running.as_deref());
            self.follow(wanted);
        }
        // An action ends a moment after its report is in the log.
        TaskOutcome::ok(Next::OnLogOrAfter(if self.at_work.is_empty() {
            OBSERVE_EVERY
        } else {
            OBSERVE_EVERY / 40
        }))
    }
}

impl Reconciler {
    pub(crate) fn new(engines: Arc<EngineHost>) -> Self {
        Self { engines, at_work: BTreeMap::new(), resting: BTreeMap::new(), planned: (0, Duration::ZERO) }
    }

    /// Forgets the actions that have ended; returns whether one of them has reached an engine.
    fn reap(&mut self, now: Duration) -> bool {
        self.resting.retain(|_, (_, until)| now < *until);
        let mut has_reaped = false;
        for (name, (turn, work)) in self.at_work.extract_if(.., |_, (_, work)| work.is_finished()) {
            has_reaped = true;
            let rest = work.now_or_never().and_then(Result::ok).unwrap_or(REST);
            self.resting.insert(name, (turn, now + rest));
        }
        has_reaped
    }

    fn follow(&mut self, wanted: Vec<PlannedAction>) {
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
            // Waiting for a lease and telling cost nothing, and a takeover must not queue behind them.
            let is_telling = matches!(planned.action, Action::Report(_));
            let has_room = is_telling || self.at_work.keys().filter(is_alike).count() < MAX_AT_WORK;
            if has_room && !is_resting && !self.at_work.contains_key(&planned.name) {
                let (name, turn) = (planned.name.clone(), planned.generation);
                self.at_work
                    .insert(name, (turn, tokio::spawn(carry_out(Arc::clone(&self.engines), planned))));
            }
        }
    }
}

/// Does an action and reports on it; returns the rest that it needs before it is done again.
async fn carry_out(engines: Arc<EngineHost>, planned: PlannedAction) -> Duration {
    sleep(planned.after).await;
    let report = match &planned.action {
        Action::Report(report) => Some(report.clone()),
        Action::Transfer(transfer) => planned.report_step(engines.ship(transfer).await.map(Output::Sent)),
        Action::Request(order, secret) => {
            planned.report(execute(&engines, &planned, order.clone(), secret.clone()).await)
        }
        Action::Both(first, second) => {
            drop(engines.client.order(first.clone()).await);
            planned.report(engines.client.order(second.clone()).await)
        }
        Action::Probed(probe, snapshot) => {
            let answers_sip =
                engines.query(probe.clone()).await == Ok(EngineResponse::Tried { answers_sip: true });
            let taken = execute(&engines, &planned, snapshot.clone(), None).await;
            planned.report(taken.map(|_| EngineResponse::Tried { answers_sip }))
        }
        Action::StartLeased(order) => {
            let is_alone = || !engines.has_leases() && ALONE_AFTER <= engines.host.clocks.now().monotonic;
            match engines.renew_leases().await {
                // A move must not wait for ever for a target whose engine service is gone.
                Err(problem) if problem.code == ProblemCode::EnginesUnreachable => {
                    planned.report(Err(problem))
                }
                Err(_) if !is_alone() => return SHORT_REST,
                _ if !may_start(&engines.host.views().compute, order) => return SHORT_REST,
                _ => planned.report(execute(&engines, &planned, order.clone(), None).await),
            }
        }
    };
    let is_power = matches!(planned.name, ActionKey::Power(_));
    let Some(report) = report else { return if is_power { SHORT_REST } else { REST } };
    // The leader ignores a report that comes late, so a step's result is repeated until it is heard.
    for _ in 0..if is_power { CONDITION_TRIES } else { u32::MAX } {
        match engines.report(report.clone()).await {
            Ok(()) => break,
            Err(_) => sleep(OBSERVE_EVERY / 2).await,
        }
    }
    let is_waiting = matches!(report, Report::Condition { condition: Condition::Failed(problem), .. }
        if problem.code == ProblemCode::Missing);
    if is_power && !is_waiting && !matches!(planned.action, Action::Report(_)) { REST } else { SHORT_REST }
}

async fn execute(
    engines: &EngineHost,
    planned: &PlannedAction,
    mut order: EngineRequest,
    secret: Option<Sealed>,
) -> Result<EngineResponse, Problem> {
    if let (EngineRequest::MakeVolume { password, .. }, Some(sealed)) = (&mut order, secret) {
        let opened = engines.secrets.open(sealed, ROOT_PASSWORD.to_owned()).await;
        let opened = opened.map_err(|error| Problem::new(ProblemCode::TargetUnreachable, error))?;
        *password = Some(Password(String::from_utf8_lossy(&opened).into_owned()));
    }
    if let Some(vps) = order.concerns_points_of() {
        // A point that is gone is struck first, which also ends a job that needs it.
        engines.compare_points(vps).await;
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
    let answer = engines.client.order_with_progress(order, report).await;
    match &answer {
        // The log has a pool before its job ends.
        Ok(EngineResponse::Survey(_)) => drop(engines.survey().await),
        Ok(_) => {}
        // A service that was not restarted after an upgrade must not keep a takeover from working.
        Err(problem) if is_check && problem.detail.starts_with(engines::UNREADABLE) => {
            return Ok(EngineResponse::Done);
        }
        Err(problem) if is_known(engines, planned, problem) => {}
        Err(problem) => tracing::warn!(%problem, "an order to the engine service failed"),
    }
    answer
}

/// Whether the log has this problem of a server already: one that waits for its bridge is tried
/// every few seconds.
fn is_known(engines: &EngineHost, planned: &PlannedAction, problem: &Problem) -> bool {
    let ActionKey::Power(vps) = planned.name else { return false };
    let views = engines.host.views();
    views
        .compute
        .vps(vps)
        .is_some_and(|vps| matches!(&vps.condition.0, Condition::Failed(known) if known == problem))
}
