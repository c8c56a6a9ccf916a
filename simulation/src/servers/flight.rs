//! Engine requests and transfers in flight. Each begins and ends at its own time, so they overtake
//! each other, and a kill can fall between begin and end.

use std::collections::BTreeSet;
use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse, MigrationRequest, TransferRequest};
use log_format::event::{
    CommandRun, Limiter, Output, Problem, ProblemCode, Rate, ServiceBeforeUpdate, Step, Transfer,
};
use log_format::ids::{HostId, ServerId, TaskId};
use projections::inventory::Report;
use projections::servers::plan::actions::{Action, ActionKey, LiveMove, PlannedAction};
use projections::tasks::plan::transfers::expected_transfer;

use super::engine::problem;
use super::{STEP, Site, StepContext};

/// The longest delay of a request's begin or end while faults are injected; most take far less.
const MAX_REQUEST_DELAY: Duration = Duration::from_secs(12);
/// The longest extra delay of a request whose host process has ended.
const MAX_ABANDONED_DELAY: Duration = Duration::from_secs(6);
/// How long a source waits for its target.
const CONNECT_WITHIN: Duration = Duration::from_secs(5);
/// How long the command of an update takes, and the wait after it.
const UPDATE_STEP_TAKES: Duration = Duration::from_secs(4);
/// The size of a new server in bytes, and the bytes per second of a link.
const NEW_SERVER_BYTES: u64 = 50_000_000;
const LINK_BYTES_A_SECOND: u64 = 125_000_000;

#[derive(Clone)]
pub(super) struct Flight {
    planned: PlannedAction,
    launched_at: Duration,
    /// When the request next advances: it begins, or it ends.
    pub(super) due: Duration,
    /// Which run of the engine service took the request. A restarted service does not answer it.
    process_id: u32,
    pub(super) has_begun: bool,
    /// The writes of the machine that the source of a live move has handed over.
    handed_over_writes: Option<u64>,
}

/// Whether a request is still in flight, or has ended with this report.
pub(super) enum FlightStatus {
    Pending,
    Finished(Option<Report>),
}

impl Flight {
    pub(super) fn is_transfer(&self) -> bool {
        matches!(
            self.planned.action,
            Action::Transfer(_) | Action::Routine(_)
        )
    }
}

impl Site {
    pub(super) fn launch(&mut self, host: HostId, planned: PlannedAction, now: Duration) -> Flight {
        let process_id = self
            .engines
            .get(&host)
            .map_or(0, |engine| engine.process_id);
        Flight {
            planned,
            launched_at: now,
            due: now + self.draw_delay(),
            process_id,
            has_begun: false,
            handed_over_writes: None,
        }
    }

    fn draw_delay(&mut self) -> Duration {
        let is_slow = self.has_faults && self.prng.chance_per_mille(400);
        STEP + if is_slow {
            self.prng.log_uniform_up_to(MAX_REQUEST_DELAY)
        } else {
            Duration::ZERO
        }
    }

    /// Abandons a request whose host process has ended. The service may still carry it out, late.
    pub(super) fn abandon(&mut self, host: HostId, mut flight: Flight) {
        // A live move needs the host process, except for its last message.
        let needs_process =
            matches!(flight.planned.action, Action::Migrate(_)) && !flight.has_begun;
        if let Action::Remote(task) = flight.planned.action {
            self.external_requests.steps.remove(&(host, task));
            return;
        }
        let is_in_process = matches!(
            flight.planned.action,
            Action::AwaitIdle(_)
                | Action::RunCommand(_)
                | Action::AwaitService(_)
                | Action::CheckService(_)
                | Action::AwaitArrival(_)
        );
        if !is_in_process && !needs_process && self.prng.chance_per_mille(500) {
            flight.due += self.prng.between(Duration::ZERO, MAX_ABANDONED_DELAY);
            self.engines
                .entry(host)
                .and_modify(|engine| engine.abandoned_requests.push(flight));
        }
    }

    pub(super) fn advance_abandoned(&mut self, host: HostId, context: &StepContext<'_>) {
        if let Some(engine) = self.engines.get_mut(&host)
            && let Some((_, request)) = engine.late_grant.take_if(|(due, _)| *due <= context.now)
        {
            // No process awaits the answer.
            let _ = engine.finish_request(&mut self.ceph, &request, context.now);
        }
        let late = self
            .engines
            .get_mut(&host)
            .map(|engine| std::mem::take(&mut engine.abandoned_requests));
        for mut flight in late.unwrap_or_default() {
            if let FlightStatus::Pending = self.advance(host, &mut flight, context) {
                self.engines
                    .entry(host)
                    .and_modify(|engine| engine.abandoned_requests.push(flight));
            }
        }
    }

    pub(super) fn advance(
        &mut self,
        host: HostId,
        flight: &mut Flight,
        context: &StepContext<'_>,
    ) -> FlightStatus {
        if context.now < flight.due {
            return FlightStatus::Pending;
        }
        let is_served = self
            .engines
            .get(&host)
            .is_some_and(|engine| engine.is_up() && engine.process_id == flight.process_id);
        let planned = &flight.planned.clone();
        let report = match &planned.action {
            Action::Report(report) => flight.has_begun.then(|| Some(report.clone())),
            Action::AwaitIdle(server) => (flight.has_begun
                && !self.servers_with_calls.contains(server))
            .then(|| planned.report_step(Ok(Output::Done))),
            _ if !is_served => {
                Some(planned.report_of_answer(Err(problem(ProblemCode::EnginesUnreachable))))
            }
            _ if self.has_faults && self.prng.chance_per_mille(10) => {
                Some(planned.report_of_answer(Err(problem(ProblemCode::EngineFailed))))
            }
            // Starts fail often enough for some moves to be reverted in every seed.
            _ if self.has_faults
                && matches!(planned.name, ActionKey::Step(_, Step::Start, _))
                && self.prng.chance_per_mille(150) =>
            {
                Some(planned.report_of_answer(Err(problem(ProblemCode::EngineFailed))))
            }
            Action::Routine(request)
                if !flight.has_begun
                    && let Err(problem) = self.snapshot(host, request, context.now) =>
            {
                Some(planned.report_of_answer(Err(problem)))
            }
            Action::Transfer(request) | Action::Routine(request) => {
                match self.is_accepted(host, request, flight, context) {
                    None => return FlightStatus::Pending,
                    Some(false) => {
                        Some(planned.report_of_answer(Err(problem(ProblemCode::TargetUnreachable))))
                    }
                    Some(true) => self
                        .transfer(host, request, flight)
                        .transpose()
                        .map(|sent| planned.report_step(sent)),
                }
            }
            Action::RunCommand(task) | Action::AwaitService(task) => self
                .run_update_step(host, *task, flight, context)
                .map(|result| planned.report_step(result)),
            Action::CheckService(_) => flight
                .has_begun
                .then(|| planned.report_step(Ok(Output::TestBooted(true)))),
            Action::CheckHardware(_) | Action::AwaitArrival(_) => flight
                .has_begun
                .then(|| planned.report_of_answer(Ok(EngineResponse::Done))),
            Action::Migrate(machine) => self
                .migrate(host, machine, flight, context)
                .map(|answer| planned.report_of_answer(answer)),
            Action::Remote(task) => {
                let Some(result) = self
                    .external_requests
                    .steps
                    .entry((host, *task))
                    .or_default()
                    .take()
                else {
                    return FlightStatus::Pending;
                };
                self.external_requests.steps.remove(&(host, *task));
                Some(planned.report_step(result))
            }
            Action::Request(..)
            | Action::StartLeased(_)
            | Action::Both(..)
            | Action::Probed(..) => self
                .execute(host, flight, context.now)
                .transpose()
                .map(|answer| planned.report_of_answer(answer)),
        };
        let send_time = self.time_to_send(host, &planned.action).unwrap_or_default();
        flight.has_begun = true;
        flight.due = context.now + self.draw_delay().max(send_time);
        report.map_or(FlightStatus::Pending, FlightStatus::Finished)
    }

    /// Runs a step of an update; `None` if it has only begun. The program `false` fails, every
    /// second time without changing anything. After the program `break`, a server stays silent.
    fn run_update_step(
        &mut self,
        host: HostId,
        id: TaskId,
        flight: &Flight,
        context: &StepContext<'_>,
    ) -> Option<Result<Output, Problem>> {
        let state = context.states.get(&host)?;
        let task = state.inventory().task(id)?;
        let failed = Some(Err(problem(ProblemCode::EngineFailed)));
        let program = state.tasks().update_command_of(task)?.program.as_str();
        let runs = self.engines.get(&host).is_some_and(|engine| {
            task.server()
                .is_some_and(|server| engine.guests.contains_key(&server))
        });
        let is_command = matches!(flight.planned.action, Action::RunCommand(_));
        if !runs
            || (is_command && !flight.has_begun && self.started_updates.insert(id, host).is_some())
        {
            return failed;
        }
        (flight.launched_at + UPDATE_STEP_TAKES <= context.now && flight.has_begun).then_some(())?;
        let exit_code = Some(u8::from(program == "false"));
        match (is_command, program) {
            (true, _) => {
                let run = CommandRun {
                    exit_code,
                    output: None,
                    before: ServiceBeforeUpdate::default(),
                    silent_at: None,
                };
                let [.., last_byte] = id.get();
                let is_unchanged = program == "false"
                    && last_byte.is_multiple_of(2)
                    && state.tasks().knows_unchanged_updates();
                let ending = if is_unchanged {
                    Output::Unchanged
                } else {
                    Output::Ran
                };
                Some(Ok(ending(Box::new(run))))
            }
            (false, "break") => failed,
            (false, _) => Some(Ok(Output::Done)),
        }
    }

    /// How long a transfer takes if it sends a full copy of its server.
    fn time_to_send(&self, host: HostId, action: &Action) -> Option<Duration> {
        let Action::Transfer(request) = action else {
            return None;
        };
        let bytes = self
            .sizes
            .get(&request.epoch_token.server)
            .copied()
            .unwrap_or(NEW_SERVER_BYTES);
        let ends = [
            (host, request.from_pool.as_str()),
            (request.to_host, &request.to_pool),
        ];
        (!self.have_common_snapshot(request.epoch_token.server, ends))
            .then(|| Duration::from_secs(bytes / LINK_BYTES_A_SECOND))
    }

    /// Whether two pools, each with its host, hold the same snapshot of a server.
    pub(super) fn have_common_snapshot(&self, server: ServerId, ends: [(HostId, &str); 2]) -> bool {
        let [one, other] = ends.map(|(host, pool)| {
            let stores = self
                .engines
                .get(&host)
                .map(|engine| engine.peek_store(&self.ceph, pool));
            let keys = stores.into_iter().flat_map(|store| store.snapshots.keys());
            BTreeSet::from_iter(
                keys.filter(|key| key.0 == pool && key.1 == server)
                    .map(|key| key.2),
            )
        });
        !one.is_disjoint(&other)
    }

    /// Begins or finishes an engine request; `None`: it has only begun.
    fn execute(
        &mut self,
        host: HostId,
        flight: &Flight,
        now: Duration,
    ) -> Result<Option<EngineResponse>, Problem> {
        let engine = self
            .engines
            .get_mut(&host)
            .ok_or_else(|| problem(ProblemCode::Missing))?;
        let request = match &flight.planned.action {
            Action::Both(first, second) => {
                let _first_answer = engine.finish_request(&mut self.ceph, first, now);
                second
            }
            Action::Request(request, _)
            | Action::StartLeased(request)
            | Action::Probed(.., request) => request,
            Action::Routine(_)
            | Action::Transfer(_)
            | Action::AwaitIdle(_)
            | Action::RunCommand(_)
            | Action::AwaitService(_)
            | Action::CheckService(_)
            | Action::AwaitArrival(_)
            | Action::Report(_)
            | Action::Remote(_)
            | Action::CheckHardware(_)
            | Action::Migrate(_) => {
                return Err(problem(ProblemCode::Invalid));
            }
        };
        if flight.has_begun {
            engine
                .finish_request(&mut self.ceph, request, now)
                .map(Some)
        } else {
            engine.begin_request(&mut self.ceph, request).map(|()| None)
        }
    }

    /// Begins or finishes a live move; `None` if it has only begun. The hand-over comes first, so
    /// that faults can fall between it and the arrival.
    fn migrate(
        &mut self,
        host: HostId,
        live_move: &LiveMove,
        flight: &mut Flight,
        context: &StepContext<'_>,
    ) -> Option<Result<EngineResponse, Problem>> {
        let LiveMove {
            from,
            epoch_token,
            definition,
        } = live_move;
        let is_connected =
            context.states.contains_key(from) && !context.cut.contains(&(*from, host));
        if !flight.has_begun {
            let source = self
                .engines
                .get_mut(from)
                .filter(|source| is_connected && source.is_up());
            flight.handed_over_writes =
                source.and_then(|source| source.hand_over(&mut self.ceph, *epoch_token).ok());
            return None;
        }
        let target = self.engines.get_mut(&host)?;
        if is_connected && let Some(writes) = flight.handed_over_writes {
            let _arrival_result =
                target.receive_live_move(&mut self.ceph, *epoch_token, definition, writes);
        }
        let answer = target.finish_request(
            &mut self.ceph,
            &EngineRequest::Migration(MigrationRequest::Conclude(*epoch_token)),
            context.now,
        );
        Some(
            answer
                .ok()
                .filter(|answer| *answer != EngineResponse::Arrived(None))
                .ok_or_else(|| problem(ProblemCode::TargetUnreachable)),
        )
    }

    /// Whether the target accepts a transfer; `None`: a majority has not confirmed its state yet.
    fn is_accepted(
        &mut self,
        host: HostId,
        request: &TransferRequest,
        flight: &Flight,
        context: &StepContext<'_>,
    ) -> Option<bool> {
        let to = request.to_host;
        let is_open = self.engines.get(&to)?.is_up() && !context.cut.contains(&(host, to));
        if !is_open {
            return Some(false);
        }
        let Some(state) = context.states.get(&to) else {
            return Some(false);
        };
        if flight.has_begun || to == host {
            return Some(true);
        }
        if !self
            .shells
            .get_mut(&to)?
            .check_or_request_confirmation(flight.launched_at)
        {
            return (flight.due + CONNECT_WITHIN < context.now).then_some(false);
        }
        Some(
            expected_transfer(
                state.tasks(),
                host,
                request.task,
                request.epoch_token.server,
            )
            .is_some_and(|wanted| wanted == *request),
        )
    }

    fn snapshot(
        &mut self,
        host: HostId,
        request: &TransferRequest,
        now: Duration,
    ) -> Result<EngineResponse, Problem> {
        let engine = self
            .engines
            .get_mut(&host)
            .ok_or_else(|| problem(ProblemCode::Missing))?;
        engine.finish_request(
            &mut self.ceph,
            &EngineRequest::Snapshot(request.epoch_token, request.point),
            now,
        )
    }

    /// Begins or finishes a transfer; `None`: it has only begun.
    fn transfer(
        &mut self,
        host: HostId,
        request: &TransferRequest,
        flight: &Flight,
    ) -> Result<Option<Output>, Problem> {
        let missing = || problem(ProblemCode::Missing);
        let key = |pool: &String| (pool.clone(), request.epoch_token.server, request.point);
        let source = self.engines.get_mut(&host).ok_or_else(missing)?;
        source.admit_epoch(request.epoch_token)?;
        let writes = *source
            .open_store(
                &mut self.ceph,
                &request.from_pool,
                request.epoch_token.server,
            )?
            .snapshots
            .get(&key(&request.from_pool))
            .ok_or_else(missing)?;
        let target = self.engines.get_mut(&request.to_host).ok_or_else(missing)?;
        let key = key(&request.to_pool);
        target.admit_stream(request.epoch_token)?;
        let target =
            target.open_store(&mut self.ceph, &request.to_pool, request.epoch_token.server)?;
        if request.is_return && !flight.has_begun {
            target.dropped.remove(&key);
        }
        target.refuse_dropped(&key)?;
        if !flight.has_begun {
            if !target.snapshots.contains_key(&key) {
                target.partial_snapshots.insert(key);
            }
            return Ok(None);
        }
        target.partial_snapshots.remove(&key);
        target.snapshots.insert(key, writes);
        let rate = Rate {
            bytes: writes,
            millis: 1,
            busy_millis: 1,
            limiter: Limiter::TooLittleData,
        };
        Ok(Some(Output::Sent(Transfer {
            base: request.expected_base,
            fallback: None,
            resumed_from: 0,
            rate,
        })))
    }
}
