//! The shell of [`projections::tasks::plan::reconciler`], which decides what this host does with
//! its servers and when it renews their leases. This task only carries that out.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse};
use engines::since_boot;
use log_format::event::ProblemCode;
use log_format::ids::{LogIndex, ServerId};
use projections::failover::plan::effects::Effect;
use projections::failover::plan::leases::HostContext;
use projections::servers::plan::actions::ActionKey;
use projections::tasks::plan::reconciler::Reconciler;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::actions;
use super::host::EngineHost;
use crate::runtime::locks::lock;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// The longest time between two runs of the task.
const MAX_SLEEP: Duration = Duration::from_secs(2);
/// How long a booting host delays its servers while a site does not answer.
const SITE_TIMEOUT: Duration = Duration::from_secs(10);
const SITE_RETRY_DELAY: Duration = Duration::from_millis(250);

impl EngineHost {
    /// Calls the reconciler with the current state and time. Its effects are queued for the
    /// background task.
    ///
    /// Lock order: the reconciler's mutex first, then the read models.
    pub(super) fn reconcile<T>(
        &self,
        call: impl FnOnce(&mut Reconciler, HostContext<'_>, &mut Vec<Effect>) -> T,
    ) -> T {
        let lease_seconds = self.wanted_lease_seconds();
        // The state is read under the lock, so the reconciler never sees an older one than before.
        let (reconciler, effects) = &mut *lock(&self.reconciler);
        let result = call(
            reconciler,
            HostContext {
                failover: self.host.views().compute.failover(),
                lease_seconds,
                now: since_boot(),
            },
            effects,
        );
        *lock(&self.host.state.misses_renewals_from) = reconciler.leases.misses_renewals_from();
        result
    }

    /// Passes a result to the reconciler through [`Self::reconcile`]. Then wakes the background
    /// task and all callers that wait for the reconciler.
    pub(super) fn apply_result(
        &self,
        call: impl FnOnce(&mut Reconciler, HostContext<'_>, &mut Vec<Effect>),
    ) {
        self.reconcile(call);
        self.result_signal.send_replace(());
    }

    /// Waits until the reconciler gives an answer.
    pub(super) async fn wait_for_reconciler<T>(
        &self,
        mut answer: impl FnMut(&mut Reconciler) -> Option<T>,
    ) -> T {
        let mut results = self.result_signal.subscribe();
        let mut first_answer = None;
        self.apply_result(|reconciler, _, _| first_answer = answer(reconciler));
        loop {
            if let Some(answer) = first_answer
                .take()
                .or_else(|| self.reconcile(|reconciler, _, _| answer(reconciler)))
            {
                return answer;
            }
            // The sender lives as long as `self`.
            drop(tokio::time::timeout(MAX_SLEEP / 20, results.changed()).await);
        }
    }

    /// Asks a site which servers it runs, and retries until the site answers or refuses. Just after
    /// its start, a host cannot decrypt the pairing's key, and its link may still be down.
    async fn servers_at_site(&self, site: &str) -> Vec<ServerId> {
        loop {
            match self.exchange_server_states(site, Vec::new()).await {
                Err(problem) if problem.code == ProblemCode::TargetUnreachable => {
                    sleep(SITE_RETRY_DELAY).await
                }
                answer => {
                    return answer
                        .into_iter()
                        .flatten()
                        .map(|(server, _)| server)
                        .collect();
                }
            }
        }
    }
}

pub(crate) struct ReconcilerTask {
    engines: Arc<EngineHost>,
    /// The tokio task of each action that runs.
    running: BTreeMap<ActionKey, JoinHandle<()>>,
    applied: watch::Receiver<LogIndex>,
    results: watch::Receiver<()>,
}

impl BackgroundTask for ReconcilerTask {
    const NAME: &'static str = "vps_duties";
    const PAUSE: Duration = Duration::from_millis(5);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        self.applied.mark_unchanged();
        self.results.mark_unchanged();
        let is_removed = self
            .engines
            .host
            .overview()
            .as_ref()
            .is_some_and(|overview| overview.is_removed);
        let (effects, sleep_time) = self.engines.reconcile(|reconciler, context, effects| {
            if is_removed {
                reconciler.on_host_removed();
            }
            reconciler.advance(context, effects);
            let sleep_time = reconciler
                .next_time()
                .map_or(MAX_SLEEP, |next| next.saturating_sub(context.now));
            (std::mem::take(effects), sleep_time.min(MAX_SLEEP))
        });
        self.running.retain(|_, action| !action.is_finished());
        for effect in effects {
            self.execute(effect);
        }
        let is_at_step = |task| {
            self.running
                .keys()
                .any(|name| matches!(name, ActionKey::Step(task_id, ..) if *task_id == task))
        };
        self.engines.progress().retain(|task, _| is_at_step(*task));
        // The pause limits the runs while the log advances thousands of times a second. A result
        // does not wait for it.
        let log_advanced = async {
            sleep(Self::PAUSE).await;
            self.applied.changed().await
        };
        tokio::select! {
            _ = self.results.changed() => {}
            _ = log_advanced => {}
            () = sleep(sleep_time) => {}
        }
        BackgroundTaskOutcome::ok(Next::After(Duration::ZERO))
    }
}

impl ReconcilerTask {
    pub(crate) fn new(engines: Arc<EngineHost>) -> Self {
        let applied = engines.host.state.applied.subscribe();
        let results = engines.result_signal.subscribe();
        Self {
            engines,
            running: BTreeMap::new(),
            applied,
            results,
        }
    }

    fn execute(&mut self, effect: Effect) {
        let engines = Arc::clone(&self.engines);
        match effect {
            Effect::Run(planned) => {
                let name = planned.name.clone();
                let action = tokio::spawn(async move {
                    let report = actions::run(&engines, &planned).await;
                    engines.apply_result(|reconciler, _, _| {
                        reconciler.on_action_ended(&planned.name, report.as_ref())
                    });
                });
                self.running.insert(name, action);
            }
            Effect::Abort(name) => {
                if let Some(action) = self.running.remove(&name) {
                    action.abort();
                }
            }
            Effect::Observe => drop(tokio::spawn(async move {
                let answer = engines.query(EngineRequest::Observe).await;
                let running = if let Ok(EngineResponse::Running(running)) = answer {
                    Some(running)
                } else {
                    None
                };
                engines.apply_result(|reconciler, context, effects| {
                    reconciler.on_observed(context, running.as_deref(), effects)
                });
            })),
            Effect::Confirm => drop(tokio::spawn(async move {
                let is_confirmed = engines.host.catch_up_with_leader().await.is_some();
                engines.apply_result(|reconciler, context, effects| {
                    reconciler
                        .leases
                        .on_confirmation(context, is_confirmed, effects)
                });
            })),
            Effect::Lease(request) => drop(tokio::spawn(async move {
                let answer = engines.query(request).await;
                engines.apply_result(|reconciler, context, effects| {
                    reconciler.leases.on_grant_answer(context, answer, effects)
                });
            })),
            Effect::AskSite(site) => drop(tokio::spawn(async move {
                let answer =
                    tokio::time::timeout(SITE_TIMEOUT, engines.servers_at_site(&site)).await;
                let taken_over = answer.unwrap_or_default();
                engines.apply_result(|reconciler, context, _| {
                    reconciler.on_site_answer(context, &site, taken_over)
                });
            })),
            Effect::AskStandbys(seconds, requested) => drop(tokio::spawn(async move {
                let promised = engines.ask_for_promises(seconds, requested).await;
                engines.apply_result(|reconciler, context, effects| {
                    reconciler.leases.on_promises(context, &promised, effects)
                });
            })),
            // A report that is lost is made again after the next renewal.
            Effect::Report(report) => {
                drop(tokio::spawn(
                    async move { engines.submit_report(report).await },
                ))
            }
        }
    }
}
