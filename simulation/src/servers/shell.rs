//! The shell of the product's reconciler in the simulator: it carries the reconciler's effects to
//! the engine in memory and to the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine_protocol::EngineRequest;
use log_format::event::{LeaseAbsence, ProblemCode};
use log_format::ids::HostId;
use projections::failover::plan::alone;
use projections::failover::plan::effects::Effect;
use projections::failover::plan::leases::{HostContext, Promised};
use projections::failover::plan::watch::Watch;
use projections::inventory::Report;
use projections::model::{Compute, ComputeCommand};
use projections::networks::ProbeVerdict;
use projections::servers::plan::actions::ActionKey;
use projections::tasks::plan::reconciler::Reconciler;

use super::engine::problem;
use super::flight::{Flight, FlightStatus};
use super::{LEASE_SECONDS, Request, Site, StepContext};

/// The timeout of a request for a majority.
const CONFIRM_WITHIN: Duration = Duration::from_secs(4);
/// The pause between two requests for a majority by the target of a transfer, and between two
/// reports of the engine's capabilities.
const PAUSE: Duration = Duration::from_secs(1);
/// How long a process that stops gracefully tries to notify the cluster, as in the product.
const LEAVE_WITHIN: Duration = Duration::from_secs(8);
/// The longest delay of a grant on its way to the engine service.
const MAX_GRANT_DELAY: Duration = Duration::from_secs(12);
/// The longest delay of the second copy of a report about leases.
const MAX_REPORT_DELAY: Duration = Duration::from_secs(60);
/// The maximum number of times that effects cause further effects within one step.
const MAX_ROUNDS: usize = 8;

#[derive(Clone, Default)]
pub(super) struct Shell {
    /// `None` until the process does its first step.
    reconciler: Option<Reconciler>,
    flights: BTreeMap<ActionKey, Flight>,
    /// The actions that have finished, until the log has recorded that.
    finished: BTreeSet<ActionKey>,
    /// When the reconciler asked for a majority that has not answered yet.
    confirming_since: Option<Duration>,
    /// A grant on its way to the engine service, with its time of arrival.
    pub(super) grant: Option<(Duration, EngineRequest)>,
    /// When the last request that a majority answered was made.
    confirmed_at: Option<Duration>,
    /// Whether a transfer to this host waits for a majority, and when it last asked for one.
    receiving: (bool, Duration),
    /// Since when the log has lacked the engine's capabilities.
    capabilities_due: Option<Duration>,
    /// Why the process stops, and when it ends at the latest.
    leaving: Option<(LeaseAbsence, Duration)>,
    watch: Option<Watch>,
    /// The revision of the state whose servers the engine service may start alone.
    prepared_revision: Option<u64>,
}

/// How far a host has got with an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Moment {
    /// The host knows the action, but its engine does not yet.
    Before,
    Middle,
    /// The work is done, but the log does not know that yet.
    After,
}

impl Shell {
    pub(super) fn into_flights(self) -> impl Iterator<Item = Flight> {
        self.flights.into_values()
    }

    /// The request of an action, while it is on its way to the engine service or at work there.
    pub(super) fn flight(&mut self, name: &ActionKey) -> Option<&mut Flight> {
        self.flights.get_mut(name)
    }

    pub(super) fn moment(&self, name: &ActionKey) -> Option<Moment> {
        match self.flights.get(name) {
            Some(flight) if flight.has_begun => Some(Moment::Middle),
            Some(_) => Some(Moment::Before),
            None if self.finished.contains(name) => Some(Moment::After),
            None => self
                .reconciler
                .as_ref()?
                .is_waiting(name)
                .then_some(Moment::Before),
        }
    }

    pub(super) fn probe_verdict(&self, network: &str) -> Option<ProbeVerdict> {
        self.watch.as_ref()?.verdicts().get(network).copied()
    }

    pub(super) fn is_sending(&self) -> bool {
        self.flights
            .values()
            .any(|flight| flight.is_transfer() && flight.has_begun)
    }

    /// Whether the reconciler waits for a majority.
    pub(super) const fn is_confirming(&self) -> bool {
        self.confirming_since.is_some()
    }

    /// Whether a majority has confirmed the host's state after `since`. If not, requests a
    /// confirmation.
    pub(super) fn check_or_request_confirmation(&mut self, since: Duration) -> bool {
        self.receiving.0 |= self.confirmed_at < Some(since);
        Some(since) <= self.confirmed_at
    }
}

/// A process during one step.
struct Process<'a> {
    host: HostId,
    shell: Shell,
    reconciler: Reconciler,
    at: HostContext<'a>,
    effects: Vec<Effect>,
}

impl Site {
    /// Records that a majority has confirmed the state of a host, which asked for that at
    /// `asked_at`.
    pub(crate) fn record_confirmation(&mut self, host: HostId, asked_at: Duration) {
        self.shells
            .entry(host)
            .and_modify(|shell| shell.confirmed_at = shell.confirmed_at.max(Some(asked_at)));
    }

    /// Begins the graceful stop of a process, which later asks for its own end with
    /// [`Request::End`].
    pub(super) fn stop_gracefully(&mut self, host: HostId, absence: LeaseAbsence, now: Duration) {
        let (Some(shell), Some(engine)) = (self.shells.get_mut(&host), self.engines.get_mut(&host))
        else {
            return;
        };
        if shell.leaving.is_some() {
            return;
        }
        let Some(reconciler) = shell.reconciler.as_mut() else {
            return;
        };
        let absence = if absence != LeaseAbsence::ShutDown || engine.shut_down() {
            absence
        } else {
            LeaseAbsence::Stopped(0)
        };
        reconciler.leave(absence);
        shell.leaving = Some((absence, now + LEAVE_WITHIN));
    }

    /// One step of a running process.
    pub(super) fn step_process(
        &mut self,
        host: HostId,
        compute: &Compute,
        context: &StepContext<'_>,
    ) {
        let (now, Some(mut shell)) = (context.now, self.shells.remove(&host)) else {
            return;
        };
        let lease_seconds = self
            .lease_seconds
            .get(&host)
            .copied()
            .unwrap_or(LEASE_SECONDS);
        let reconciler = shell
            .reconciler
            .take()
            .unwrap_or_else(|| Reconciler::new(host, now));
        let at = HostContext {
            failover: compute.failover(),
            lease_seconds,
            now,
        };
        let mut process = Process {
            host,
            shell,
            reconciler,
            at,
            effects: Vec::new(),
        };
        self.take_answers(&mut process, context);
        self.report_capabilities(&mut process);
        self.watch_and_prepare(&mut process, context);
        for _ in 0..MAX_ROUNDS {
            process.reconciler.advance(at, &mut process.effects);
            if process.effects.is_empty() {
                break;
            }
            for effect in std::mem::take(&mut process.effects) {
                self.carry_out_effect(&mut process, effect, context);
            }
        }
        let Process {
            mut shell,
            reconciler,
            ..
        } = process;
        if shell.receiving.0 && shell.receiving.1 + PAUSE <= now {
            shell.receiving = (false, now);
            self.requests.push((host, Request::Confirm(now)));
        }
        if let Some((absence, _)) = shell
            .leaving
            .filter(|(_, end)| *end <= now || reconciler.leases.has_left())
        {
            self.requests.push((host, Request::End(absence)));
        }
        self.shells.insert(
            host,
            Shell {
                reconciler: Some(reconciler),
                ..shell
            },
        );
    }

    fn take_answers(&mut self, process: &mut Process<'_>, context: &StepContext<'_>) {
        let Process {
            host,
            shell,
            reconciler,
            at,
            effects,
        } = process;
        let is_answered = |(asker, _): &(HostId, String), answer: &mut Option<_>| {
            asker == host && answer.is_some()
        };
        for ((_, site), answer) in self
            .external_requests
            .site_queries
            .extract_if(.., is_answered)
        {
            reconciler.on_site_answer(*at, &site, answer.unwrap_or_default());
        }
        if self.external_requests.removed.contains(host) {
            reconciler.on_host_removed();
        }
        let is_confirmed = shell.confirming_since <= shell.confirmed_at;
        if shell
            .confirming_since
            .take_if(|asked_at| is_confirmed || *asked_at + CONFIRM_WITHIN <= at.now)
            .is_some()
        {
            reconciler
                .leases
                .on_confirmation(*at, is_confirmed, effects);
        }
        if let Some((_, request)) = shell.grant.take_if(|(due, _)| *due <= at.now) {
            let engine = self.engines.get_mut(host).filter(|engine| engine.is_up());
            let unreachable = || Err(problem(ProblemCode::EnginesUnreachable));
            reconciler.leases.on_grant_answer(
                *at,
                engine.map_or_else(unreachable, |engine| {
                    engine.finish_request(&mut self.ceph, &request, at.now)
                }),
                effects,
            );
        }
        shell.finished.retain(|name| {
            matches!(name, ActionKey::Step(task, step, _) if at.failover.inventory().task(*task).is_some_and(|task| task.step() == Some(*step)))
        });
        shell.flights.retain(|name, flight| {
            let FlightStatus::Finished(report) = self.advance(*host, flight, context) else {
                return true;
            };
            reconciler.on_action_ended(name, report.as_ref());
            shell.finished.insert(name.clone());
            if let Some(call) = report.as_ref().and_then(|ended| {
                super::test_calls::test_call_report(at.failover.inventory(), ended)
            }) {
                self.submit_report(*host, call);
            }
            if !name.is_batched()
                && let Some(report) = report
            {
                self.submit_report(*host, report);
            }
            false
        });
    }

    /// Leases are held before the log says so, as in the product's task.
    fn report_capabilities(&mut self, process: &mut Process<'_>) {
        let Process {
            host,
            shell,
            reconciler,
            at,
            ..
        } = process;
        let capabilities = self
            .engines
            .get(host)
            .and_then(|engine| engine.capabilities());
        if at
            .failover
            .inventory()
            .has_capabilities(*host, capabilities.as_ref(), at.lease_seconds)
        {
            shell.capabilities_due = None;
            return;
        }
        let since = *shell.capabilities_due.get_or_insert(at.now);
        let needs_renewal = capabilities.is_some()
            && at.lease_seconds > 0
            && !at.failover.inventory().has_leases(*host);
        let renewal = if needs_renewal && since <= at.now {
            reconciler.leases.renewal_since(since)
        } else {
            Some(Ok(()))
        };
        if since <= at.now
            && let Some(renewal) = renewal
        {
            shell.capabilities_due = Some(at.now + 2 * PAUSE);
            if renewal.is_ok() {
                self.submit_report(
                    *host,
                    Report::Capabilities {
                        capabilities: capabilities.clone(),
                        lease_seconds: at.lease_seconds,
                    },
                );
            }
        }
    }

    /// Simulates the product's background tasks for the fence agent and for starts without the
    /// cluster.
    fn watch_and_prepare(
        &mut self,
        Process {
            host, shell, at, ..
        }: &mut Process<'_>,
        context: &StepContext<'_>,
    ) {
        let is_unheard = |other: &&HostId| {
            !context.states.contains_key(other) || context.cut.contains(&(**other, *host))
        };
        let unheard = Vec::from_iter(self.engines.keys().filter(is_unheard).copied());
        let Some(engine) = self.engines.get_mut(host) else {
            return;
        };
        engine.awaits_host = None;
        if !self.phones.has_agents {
            return;
        }
        let watch = shell.watch.get_or_insert(Watch::new(*host));
        let mut findings = Default::default();
        let orders = watch.orders(at.failover, &unheard, at.now);
        if engine.is_up() {
            engine.agent.apply_orders(&orders, at.now);
            findings = engine.agent.findings(at.now);
            if shell
                .prepared_revision
                .replace(at.failover.inventory().revision())
                != Some(at.failover.inventory().revision())
            {
                engine.startable = alone::startable_servers(at.failover, *host);
                engine.borrowed.retain(|startable| {
                    alone::ran_alone_report(at.failover, *host, startable).is_some()
                });
            }
            if self.external_requests.removed.contains(host) {
                engine.startable.clear();
            }
        }
        let deleted = engine.borrowed.iter().filter(|startable| {
            at.failover
                .inventory()
                .server(startable.epoch_token.server)
                .is_none()
        });
        for startable in deleted {
            engine.guests.remove(&startable.epoch_token.server);
        }
        let alone_reports = Vec::from_iter(
            engine
                .borrowed
                .iter()
                .filter_map(|startable| alone::ran_alone_report(at.failover, *host, startable)),
        );
        for report in watch
            .reports(at.failover, &orders, &findings, at.now)
            .into_iter()
            .chain(alone_reports)
        {
            self.submit_report(*host, report);
        }
    }

    /// The promises of the standbys that a host reaches.
    fn collect_promises(
        &mut self,
        host: HostId,
        seconds: u32,
        requested: Promised,
        context: &StepContext<'_>,
    ) -> Promised {
        let promise = |(standby, servers)| {
            if context.cut.contains(&(host, standby)) {
                return None;
            }
            let compute = context.states.get(&standby)?;
            let at = HostContext {
                failover: compute.failover(),
                lease_seconds: 0,
                now: context.now,
            };
            let reconciler = self.shells.get_mut(&standby)?.reconciler.as_mut()?;
            Some((standby, reconciler.promise(at, host, seconds, servers)))
        };
        requested.into_iter().filter_map(promise).collect()
    }

    fn carry_out_effect(
        &mut self,
        process: &mut Process<'_>,
        effect: Effect,
        context: &StepContext<'_>,
    ) {
        let Process {
            host,
            shell,
            reconciler,
            at,
            effects,
        } = process;
        let Some(engine) = self.engines.get_mut(host) else {
            return;
        };
        match effect {
            Effect::Observe => reconciler.on_observed(*at, engine.running().as_deref(), effects),
            Effect::Run(planned) => {
                let server = planned
                    .server_whose_volume_is_used()
                    .and_then(|id| at.failover.inventory().server(id));
                if let Some(lost) =
                    server.and_then(|server| engine.lost_snapshots(at.failover.copies(), server))
                {
                    self.submit_report(*host, lost);
                }
                shell
                    .flights
                    .insert(planned.name.clone(), self.launch(*host, *planned, at.now));
            }
            Effect::Abort(name) => {
                if let Some(flight) = shell.flights.remove(&name) {
                    self.abandon(*host, flight);
                }
            }
            Effect::AskSite(site) => drop(
                self.external_requests
                    .site_queries
                    .insert((*host, site), None),
            ),
            Effect::AskStandbys(seconds, asked) => {
                reconciler.leases.on_promises(
                    *at,
                    &self.collect_promises(*host, seconds, asked, context),
                    effects,
                );
            }
            Effect::Confirm => {
                shell.confirming_since = Some(at.now);
                self.requests.push((*host, Request::Confirm(at.now)));
            }
            Effect::Lease(request)
                if !engine.is_up() || (self.has_faults && self.prng.chance_per_mille(50)) =>
            {
                let delay = if engine.is_up() {
                    self.prng.log_uniform_up_to(MAX_GRANT_DELAY)
                } else {
                    Duration::ZERO
                };
                shell.grant = Some((at.now + delay, request));
            }
            Effect::Lease(request) => reconciler.leases.on_grant_answer(
                *at,
                engine.finish_request(&mut self.ceph, &request, at.now),
                effects,
            ),
            Effect::Report(report) => {
                if self.has_faults && self.prng.chance_per_mille(300) {
                    self.late_reports.push((
                        at.now + self.prng.log_uniform_up_to(MAX_REPORT_DELAY),
                        *host,
                        report.clone(),
                    ));
                }
                self.submit_report(*host, report);
            }
        }
    }

    pub(super) fn submit_report(&mut self, host: HostId, report: Report) {
        self.requests.push((
            host,
            Request::Submit(Box::new(ComputeCommand::Report(report))),
        ));
    }
}
