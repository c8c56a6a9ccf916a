//! Which of a host's planned actions run, which wait, and for what. The [`Reconciler`] does no IO:
//! the runtime and the simulator carry out its [`Effect`]s, and report the results to it.

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::time::Duration;

use engine_protocol::{EngineRequest, Running};
use log_format::event::{Condition, LeaseAbsence, Problem, ProblemCode, Step};
use log_format::ids::{HostId, ServerId};

use super::batches::{Batches, LONGEST_WAIT};
use super::boot::Boot;
use super::servers::{actions_after_removal, is_still_wanted, may_start, planned_actions};
use crate::failover::Promises;
use crate::failover::plan::effects::Effect;
use crate::failover::plan::leases::{HostContext, Leases};
use crate::inventory::Report;
use crate::servers::plan::actions::{Action, ActionKey, PlannedAction};
use crate::tasks::Tasks;

/// How often the engine service is asked which servers run, while nothing suggests a change.
const OBSERVE_INTERVAL: Duration = Duration::from_secs(2);
/// The delay before the same start, stop or removal is tried again, so that a server that exits at
/// once does not fill the log.
const RETRY_DELAY: Duration = Duration::from_secs(15);
/// The shorter retry delay: after an attempt that reached no engine, found a bridge or a pool
/// missing or a lease run out, and after a report that changed nothing.
const SHORT_RETRY_DELAY: Duration = Duration::from_secs(1);
/// The maximum number of actions of one kind at once, so that a booting host starts its servers in
/// batches.
const MAX_ACTIONS_PER_KIND: usize = 16;
/// The maximum number of routine copies at once. No user's request waits for them, and the servers
/// need the disk.
const MAX_ROUTINES: usize = 3;

/// The progress of one planned action.
///
/// ```text
/// (planned) ──> Waits ──> AwaitsRenewal ──> Runs ──> Ended ──> Rests ──> (forgotten)
///                 ^          │     │                             ^
///                 └──────────┘     └─────────────────────────────┘
///            a promise still binds     the action cannot run now
/// ```
///
/// An action that leaves the plan is forgotten while it waits, and aborted while it runs. A start
/// or stop is aborted only by a stop with less grace.
#[derive(Debug, Clone)]
enum Stage {
    /// The action begins at this time.
    Waits(Duration),
    /// The action needs a renewal that begins at this time or later.
    AwaitsRenewal(Duration),
    Runs,
    /// The action has ended, but the last list of running servers may not show its effect yet.
    /// Afterwards it is not repeated for this long.
    Ended(Duration),
    /// The action is not repeated for the same generation until this time.
    Rests(Duration),
}

/// The actions and the leases of one host's process.
#[derive(Debug, Clone)]
pub struct Reconciler {
    host: HostId,
    boot: Boot,
    pub leases: Leases,
    promises: Promises,
    /// At most one entry for each action that is planned, or was planned a moment ago.
    actions: BTreeMap<ActionKey, (PlannedAction, Stage)>,
    /// The revision of the state that was last planned for, and when the engine service was last
    /// asked.
    observed: Option<(u64, Duration)>,
    /// The engine service's last answer, unless an action may have outdated it.
    running: Option<Vec<Running>>,
    is_observing: bool,
    /// Whether the process stops, and so begins no further action.
    is_stopping: bool,
    /// Whether the host's servers have stopped for a shutdown, so that only copies still run.
    copies_last_writes: bool,
    batches: Batches,
}

impl Reconciler {
    /// The reconciler of a process that starts now.
    pub fn new(host: HostId, now: Duration) -> Self {
        Self {
            host,
            boot: Boot::new(now),
            leases: Leases::new(host),
            promises: Promises::new(now),
            actions: BTreeMap::new(),
            observed: None,
            running: None,
            is_observing: false,
            is_stopping: false,
            copies_last_writes: false,
            batches: Batches::default(),
        }
    }

    /// Does what is due. Call it when the state has changed, after each result, and at
    /// [`Self::next_time`].
    pub fn advance(&mut self, context: HostContext<'_>, effects: &mut Vec<Effect>) {
        if !self.is_stopping && context.failover.inventory().host(self.host).is_some() {
            self.boot.ask_sites(context, effects);
            self.observe_if_due(context, effects);
            self.advance_actions(context, effects);
            let is_pending_routine = |(name, (_, stage)): (&ActionKey, &(PlannedAction, Stage))| {
                matches!(name, ActionKey::DetectChanges(..) | ActionKey::Routine(..))
                    && !matches!(stage, Stage::Rests(_))
            };
            let is_complete = !self.is_observing && !self.actions.iter().any(is_pending_routine);
            effects.extend(
                self.batches
                    .take(context.now, is_complete)
                    .map(Effect::Report),
            );
        }
        self.leases.advance(context, effects);
    }

    /// When the next step is due, unless the state changes or a result arrives first.
    pub fn next_time(&self) -> Option<Duration> {
        if self.is_stopping {
            return self.leases.next_time();
        }
        let ends = self.actions.values().filter_map(|(_, stage)| match stage {
            Stage::Waits(until) => Some(*until),
            Stage::AwaitsRenewal(_) | Stage::Runs | Stage::Ended(_) | Stage::Rests(_) => None,
        });
        let observe = if self.is_observing {
            None
        } else {
            self.observed.map(|(_, at)| at + OBSERVE_INTERVAL)
        };
        ends.chain(observe).chain(self.leases.next_time()).min()
    }

    /// Begins no further action, since the process stops. Leases are still renewed.
    pub fn stop(&mut self) {
        self.is_stopping = true;
    }

    /// Continues with copies only, after the servers have stopped for a shutdown.
    pub fn copy_last_writes(&mut self) {
        self.is_stopping = false;
        self.copies_last_writes = true;
    }

    /// Reports to the cluster why the process stops. The process may exit once [`Leases::has_left`]
    /// is true.
    pub fn leave(&mut self, absence: LeaseAbsence) {
        self.stop();
        self.leases.leave(absence);
    }

    /// Records which servers of this cluster a site runs; none if the site does not answer.
    pub fn on_site_answer(
        &mut self,
        context: HostContext<'_>,
        site: &str,
        taken_over: Vec<ServerId>,
    ) {
        self.boot.record_site_answer(site, taken_over, context.now);
    }

    /// Promises a host not to take these servers over for so many seconds, and returns the servers
    /// for which it could promise. It needs a confirmed state, since any other may lack a takeover
    /// that has ended.
    pub fn promise(
        &mut self,
        context: HostContext<'_>,
        holder: HostId,
        seconds: u32,
        servers: Vec<ServerId>,
    ) -> Vec<ServerId> {
        if self.leases.is_confirmed() {
            self.promises
                .make_promises(context, holder, seconds, servers)
        } else {
            Vec::new()
        }
    }

    /// Records that another host has reported this one as removed from the cluster. This host then
    /// runs no server any more.
    pub fn on_host_removed(&mut self) {
        self.boot.is_removed = true;
    }

    /// Whether an action is known, and has not begun to run.
    pub fn is_waiting(&self, name: &ActionKey) -> bool {
        matches!(
            self.actions.get(name),
            Some((_, Stage::Waits(_) | Stage::AwaitsRenewal(_)))
        )
    }

    fn observe_if_due(&mut self, context: HostContext<'_>, effects: &mut Vec<Effect>) {
        let has_ended = self
            .actions
            .values()
            .any(|(_, stage)| matches!(stage, Stage::Ended(_)));
        let is_fresh = |(revision, asked_at)| {
            revision == context.failover.inventory().revision()
                && context.now < asked_at + OBSERVE_INTERVAL
        };
        if self.is_observing || (self.observed.is_some_and(is_fresh) && !has_ended) {
            return;
        }
        for (_, stage) in self.actions.values_mut() {
            if let Stage::Ended(rest) = *stage {
                *stage = Stage::Rests(context.now + rest);
            }
        }
        if let Some((asked_at, wanted)) = self.plan_from_last_answer(context) {
            self.observed = Some((context.failover.inventory().revision(), asked_at));
            return self.adopt_plan(context, wanted, effects);
        }
        self.observed = Some((context.failover.inventory().revision(), context.now));
        self.is_observing = true;
        effects.push(Effect::Observe);
    }

    /// The planned actions and the time of the last query to the engine service, if no server is to
    /// be started or stopped, so that no new query is needed. A query inspects every server, and a
    /// job's run changes the state several times for each of them.
    fn plan_from_last_answer(
        &self,
        context: HostContext<'_>,
    ) -> Option<(Duration, Vec<PlannedAction>)> {
        let (_, asked_at) = self
            .observed
            .filter(|(_, asked_at)| context.now < *asked_at + OBSERVE_INTERVAL)?;
        let wanted = self.plan(context, Some(self.running.as_deref()?));
        let is_power = |planned: &PlannedAction| matches!(planned.name, ActionKey::Power(_));
        (self.has_only_copy_actions() && !wanted.iter().any(is_power)).then_some((asked_at, wanted))
    }

    /// Whether no action can have started or stopped a server since the last query.
    fn has_only_copy_actions(&self) -> bool {
        self.actions.values().all(|(planned, stage)| {
            matches!(stage, Stage::Rests(_)) || is_part_of_copy(&planned.action)
        })
    }

    /// Handles the engine service's list of running servers; `None` if the service does not answer.
    pub fn on_observed(
        &mut self,
        context: HostContext<'_>,
        running: Option<&[Running]>,
        effects: &mut Vec<Effect>,
    ) {
        self.running = if self.has_only_copy_actions() {
            running.map(<[Running]>::to_vec)
        } else {
            None
        };
        self.is_observing = false;
        self.adopt_plan(context, self.plan(context, running), effects);
    }

    fn plan(&self, context: HostContext<'_>, running: Option<&[Running]>) -> Vec<PlannedAction> {
        let mut planned = match self.boot.is_removed {
            true => actions_after_removal(Tasks::new(context.failover), running),
            false => planned_actions(Tasks::new(context.failover), self.host, running),
        };
        planned.retain(|planned| !self.copies_last_writes || is_part_of_copy(&planned.action));
        planned
    }

    fn adopt_plan(
        &mut self,
        context: HostContext<'_>,
        wanted: Vec<PlannedAction>,
        effects: &mut Vec<Effect>,
    ) {
        let by_name = BTreeMap::from_iter(wanted.iter().map(|planned| (&planned.name, planned)));
        self.actions.retain(|name, (known, stage)| {
            let wanted = by_name.get(name);
            let is_power = matches!(name, ActionKey::Power(_));
            match stage {
                Stage::Runs
                    if wanted.map_or(!is_power, |wanted| {
                        is_shorter_stop(&wanted.action, &known.action)
                    }) =>
                {
                    effects.push(Effect::Abort(name.clone()));
                    false
                }
                Stage::Runs | Stage::Ended(_) => true,
                Stage::Rests(until) => {
                    context.now < *until
                        && wanted.is_none_or(|wanted| wanted.generation == known.generation)
                }
                Stage::Waits(_) | Stage::AwaitsRenewal(_) => {
                    // A server may be switched off while the step that starts it waits.
                    let starts =
                        |action: &PlannedAction| matches!(action.action, Action::StartLeased(_));
                    wanted.is_some_and(|wanted| {
                        if is_power {
                            **wanted == *known
                        } else {
                            starts(wanted) || !starts(known)
                        }
                    })
                }
            }
        });
        let mut full_kinds = Vec::new();
        for planned in wanted {
            // A round has hundreds of actions, and each call of `has_room_for` counts them all.
            let kind = discriminant(&planned.name);
            if self.actions.contains_key(&planned.name)
                || (planned.name.is_batched() && full_kinds.contains(&kind))
            {
                continue;
            }
            if self.has_room_for(&planned) {
                let stage = Stage::Waits(context.now + planned.after);
                self.actions.insert(planned.name.clone(), (planned, stage));
            } else {
                full_kinds.push(kind);
            }
        }
    }

    /// Actions that only wait or report are cheap and exempt from the limit, so that they cannot
    /// delay a takeover.
    fn has_room_for(&self, new: &PlannedAction) -> bool {
        let is_cheap = |planned: &PlannedAction| {
            matches!(
                planned.action,
                Action::Report(_)
                    | Action::AwaitIdle(_)
                    | Action::RunCommand(_)
                    | Action::AwaitService(_)
                    | Action::CheckService(_)
                    | Action::AwaitArrival(_)
            )
        };
        let counts_towards_limit = |(planned, stage): &&(PlannedAction, Stage)| {
            discriminant(&planned.name) == discriminant(&new.name)
                && !is_cheap(planned)
                && !matches!(stage, Stage::Ended(_) | Stage::Rests(_))
        };
        let limit = if matches!(new.name, ActionKey::Routine(..) | ActionKey::Spent(_)) {
            MAX_ROUTINES
        } else {
            MAX_ACTIONS_PER_KIND
        };
        is_cheap(new) || self.actions.values().filter(counts_towards_limit).count() < limit
    }

    fn advance_actions(&mut self, context: HostContext<'_>, effects: &mut Vec<Effect>) {
        let is_alone = self.boot.has_waited_for_majority(context.now);
        for (planned, stage) in self.actions.values_mut() {
            if matches!(stage, Stage::Waits(until) if *until <= context.now) {
                *stage = Stage::AwaitsRenewal(context.now);
            }
            let Stage::AwaitsRenewal(since) = *stage else {
                continue;
            };
            if let ActionKey::Step(task, Step::MakeVolume, _) = planned.name
                && let Some(until) = context
                    .failover
                    .inventory()
                    .task(task)
                    .and_then(|task| self.promises.binding_until(context.failover, task))
                && context.now < until
            {
                *stage = Stage::Waits(until);
                continue;
            }
            if self
                .boot
                .must_wait(planned, context, self.leases.is_confirmed(), effects)
            {
                // A lease that was renewed before the wait may have expired by its end.
                *stage = Stage::AwaitsRenewal(context.now);
                continue;
            }
            let renewal = if needs_renewal(&planned.action, self.host) {
                self.leases.renewal_since(since)
            } else {
                Some(Ok(()))
            };
            let Some(renewal) = renewal else { continue };
            let is_wanted = !planned.is_start
                || is_still_wanted(Tasks::new(context.failover), self.host, planned);
            let action = if is_wanted {
                action_after_renewal(planned, renewal, context, is_alone)
            } else {
                None
            };
            match action {
                Some(action) => {
                    if !is_part_of_copy(&action) {
                        self.running = None;
                    }
                    planned.action = action;
                    *stage = Stage::Runs;
                    effects.push(Effect::Run(Box::new(planned.clone())));
                }
                None => *stage = Stage::Rests(context.now + SHORT_RETRY_DELAY),
            }
        }
    }

    /// Records that an action has ended, with its report to the cluster.
    pub fn on_action_ended(&mut self, name: &ActionKey, report: Option<&Report>) {
        let Some((planned, stage @ Stage::Runs)) = self.actions.get_mut(name) else {
            return;
        };
        if name.is_batched()
            && let Some(report) = report
        {
            // If the batch is lost, the action is repeated.
            *stage = Stage::Ended(2 * LONGEST_WAIT);
            return self.batches.add(report);
        }
        let is_power = matches!(name, ActionKey::Power(_));
        let is_waiting = matches!(report, Some(Report::Condition { condition: Condition::Failed(problem), .. })
            if matches!(problem.code, ProblemCode::Missing | ProblemCode::Fenced));
        let rests_long = match report {
            Some(_) => is_power && !is_waiting && !matches!(planned.action, Action::Report(_)),
            None => !is_power,
        };
        *stage = Stage::Ended(if rests_long {
            RETRY_DELAY
        } else {
            SHORT_RETRY_DELAY
        });
    }
}

/// Whether an action is a part of a copy, and so neither starts nor stops a server.
const fn is_part_of_copy(action: &Action) -> bool {
    matches!(
        action,
        Action::Probed(..)
            | Action::Transfer(_)
            | Action::Routine(_)
            | Action::Request(
                EngineRequest::DropSnapshot { .. } | EngineRequest::IsUnchanged(..),
                _
            )
    )
}

/// Whether an action must follow a renewal of the leases.
fn needs_renewal(action: &Action, host: HostId) -> bool {
    match action {
        #[cfg(bug = "start_before_renewal")]
        Action::StartLeased(_) if log_format::planted::is_on("start_before_renewal") => false,
        // Another host could take the server over, so it must not run without a lease.
        Action::StartLeased(_) | Action::Migrate(_) => true,
        // The lease has to exist before the first recovery point does.
        Action::Transfer(transfer) => transfer.to_host != host,
        // A server that was taken over is unplugged before it gets time to stop.
        Action::Both(first, _) => matches!(first, EngineRequest::Stop(_, 1..)),
        Action::Request(..)
        | Action::Routine(_)
        | Action::Probed(..)
        | Action::AwaitIdle(_)
        | Action::RunCommand(_)
        | Action::AwaitService(_)
        | Action::CheckService(_)
        | Action::AwaitArrival(_)
        | Action::Report(_)
        | Action::CheckHardware(_)
        | Action::Remote(_) => false,
    }
}

/// The action to run after this renewal; `None` if it has to be retried later. `is_alone` says
/// whether the host has waited long enough for a majority.
fn action_after_renewal(
    planned: &PlannedAction,
    renewal: Result<(), Problem>,
    context: HostContext<'_>,
    is_alone: bool,
) -> Option<Action> {
    match (&planned.action, renewal) {
        // A move must not wait for ever for a target whose engine service is gone.
        (Action::StartLeased(_), Err(problem))
            if problem.code == ProblemCode::EnginesUnreachable =>
        {
            planned.report_of_answer(Err(problem)).map(Action::Report)
        }
        (Action::StartLeased(start @ EngineRequest::Start(epoch_token, _)), renewal) => {
            let needs_no_lease = context
                .failover
                .inventory()
                .server(epoch_token.server)
                .is_some_and(|server| {
                    !context.failover.has_lease(server)
                        || (planned.is_start && !context.failover.is_leased(server))
                });
            let may_run = renewal.is_ok() || (is_alone && needs_no_lease);
            (may_run && may_start(Tasks::new(context.failover), start))
                .then(|| planned.action.clone())
        }
        (Action::Both(EngineRequest::Stop(epoch_token, _), second), Err(_)) => Some(Action::Both(
            EngineRequest::Stop(*epoch_token, 0),
            second.clone(),
        )),
        (_, Err(problem)) => planned.report_step(Err(problem)).map(Action::Report),
        (action, Ok(())) => Some(action.clone()),
    }
}

fn is_shorter_stop(new: &Action, running: &Action) -> bool {
    let grace = |action: &Action| {
        let (Action::Request(EngineRequest::Stop(_, grace), _)
        | Action::Both(_, EngineRequest::Stop(_, grace))) = action
        else {
            return None;
        };
        Some(*grace)
    };
    grace(new)
        .zip(grace(running))
        .is_some_and(|(new, old)| new < old)
}
