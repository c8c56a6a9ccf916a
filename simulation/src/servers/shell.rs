//! The part of a host's process that does its duties and renews its leases.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::ProblemCode;
use log_format::ids::HostId;
use projections::decide::{Compute, ComputeCommand, Report};
use projections::plan::servers::{Action, ActionKey, PlannedAction, lease, may_start, planned_actions};

use super::engine::problem;
use super::flight::{Flight, Flown};
use super::{Around, LEASE_SECONDS, Request, Site};

const LOOK_EVERY: Duration = Duration::from_secs(2);
const RENEW_EVERY: Duration = Duration::from_secs(3);
/// After so long, a duty that waits for a majority is given up until the next look.
const CONFIRM_WITHIN: Duration = Duration::from_secs(5);
/// The pause between two requests for a majority, and after a report.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Default)]
pub(super) struct Shell {
    tasks: BTreeMap<ActionKey, Task>,
    /// The revision of the state at the last look, and when the next look is due.
    looked: (u64, Duration),
    /// When it last asked for a majority.
    asked_at: Option<Duration>,
    is_urgent: bool,
    /// When the last request that a majority answered was made.
    confirmed_at: Option<Duration>,
    /// The same for the last one after which the engine got its leases.
    leased_at: Option<Duration>,
}

#[derive(Clone)]
enum Task {
    /// Until then.
    Waits(PlannedAction, Duration),
    /// For a lease that was asked for after this time.
    Confirms(PlannedAction, Duration),
    Flies(Flight),
    /// It has reported; if its name stays, it is repeated after this time.
    Rests(Duration),
}

/// Where a host is in a duty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Moment {
    /// It knows the duty, and its engine does not.
    Before,
    Middle,
    /// The work is done, and the log does not know it.
    After,
}

impl Shell {
    pub(super) fn into_flights(self) -> impl Iterator<Item = Flight> {
        self.tasks
            .into_values()
            .filter_map(|task| if let Task::Flies(flight) = task { Some(flight) } else { None })
    }

    pub(super) fn moment(&self, name: &ActionKey) -> Option<Moment> {
        Some(match self.tasks.get(name)? {
            Task::Flies(flight) if flight.has_begun => Moment::Middle,
            Task::Waits(..) | Task::Confirms(..) | Task::Flies(_) => Moment::Before,
            Task::Rests(_) => Moment::After,
        })
    }

    /// Whether a majority has confirmed its state since then. If not, it asks.
    pub(super) fn has_confirmed(&mut self, since: Duration) -> bool {
        self.is_urgent |= self.confirmed_at < Some(since);
        Some(since) <= self.confirmed_at
    }
}

impl Site {
    /// A majority has confirmed this state of a host, which asked for that at `asked_at`.
    pub(crate) fn confirmed(&mut self, host: HostId, state: &Compute, asked_at: Duration, now: Duration) {
        let (Some(shell), Some(engine)) = (self.shells.get_mut(&host), self.engines.get_mut(&host)) else {
            return;
        };
        shell.confirmed_at = shell.confirmed_at.max(Some(asked_at));
        let left = Duration::from_secs(LEASE_SECONDS.into()).saturating_sub(now - asked_at);
        if engine.is_up()
            && shell.leased_at < Some(asked_at)
            && engine.finish(&lease(state, host, left), now).is_ok()
        {
            shell.leased_at = Some(asked_at);
        }
    }

    /// One step of a running process.
    pub(super) fn serve(&mut self, host: HostId, state: &Compute, around: &Around<'_>) {
        let (now, Some(shell)) = (around.now, self.shells.get_mut(&host)) else { return };
        let (mut tasks, leased_at) = (std::mem::take(&mut shell.tasks), shell.leased_at);
        if shell.looked.0 != state.revision() || shell.looked.1 <= now {
            shell.looked = (state.revision(), now + LOOK_EVERY);
            self.look(host, state, &mut tasks, now);
        }
        let go_on = |(name, task)| Some((name, self.go_on((host, leased_at), task, state, around)?));
        let tasks: BTreeMap<ActionKey, Task> = tasks.into_iter().filter_map(go_on).collect();
        let Some(shell) = self.shells.get_mut(&host) else { return };
        let is_urgent = shell.is_urgent || tasks.values().any(|task| matches!(task, Task::Confirms(..)));
        shell.tasks = tasks;
        if shell.asked_at.is_none_or(|at| at + if is_urgent { PAUSE } else { RENEW_EVERY } <= now) {
            (shell.asked_at, shell.is_urgent) = (Some(now), false);
            self.requests.push((host, Request::Confirm(now)));
        }
    }

    fn look(&mut self, host: HostId, state: &Compute, tasks: &mut BTreeMap<ActionKey, Task>, now: Duration) {
        let Some(engine) = self.engines.get(&host) else { return };
        let (survey, due) = (engine.survey(), planned_actions(state, host, engine.running().as_deref()));
        if !state.has_survey(host, survey.as_ref(), LEASE_SECONDS) {
            self.report(host, Report::Survey(survey, LEASE_SECONDS));
        }
        let is_gone = |name: &&ActionKey| {
            !matches!(name, ActionKey::Power(_)) && due.iter().all(|planned| planned.name != **name)
        };
        for name in tasks.keys().filter(is_gone).cloned().collect::<Vec<_>>() {
            if let Some(Task::Flies(flight)) = tasks.remove(&name) {
                self.abandon(host, flight);
            }
        }
        for planned in due {
            let until = now + planned.after;
            tasks.entry(planned.name.clone()).or_insert(Task::Waits(planned, until));
        }
    }

    /// `None`: the task is over.
    fn go_on(
        &mut self,
        (host, leased_at): (HostId, Option<Duration>),
        task: Task,
        state: &Compute,
        around: &Around<'_>,
    ) -> Option<Task> {
        let now = around.now;
        Some(match task {
            Task::Waits(planned, until) if until <= now => match planned.action {
                Action::StartLeased(_) | Action::Transfer(_) => Task::Confirms(planned, now),
                Action::Request(..) | Action::Both(..) | Action::Probed(..) | Action::Report(_) => {
                    Task::Flies(self.launch(host, planned, now))
                }
            },
            Task::Confirms(planned, since) if Some(since) <= leased_at => {
                if matches!(&planned.action, Action::StartLeased(start) if !may_start(state, start)) {
                    return None;
                }
                Task::Flies(self.launch(host, planned, now))
            }
            // Without a service the request fails, and so a step uses up its attempts.
            Task::Confirms(planned, _) if !self.engines.get(&host)?.is_up() => {
                let unreachable = problem(ProblemCode::EnginesUnreachable);
                self.rest(host, planned.report(Err(unreachable)), now)
            }
            Task::Confirms(_, since) if since + CONFIRM_WITHIN <= now => return None,
            Task::Flies(mut flight) => match self.fly(host, &mut flight, around) {
                Flown::OnItsWay => Task::Flies(flight),
                Flown::Landed(report) => self.rest(host, report, now),
            },
            Task::Rests(until) if until <= now => return None,
            Task::Waits(..) | Task::Confirms(..) | Task::Rests(_) => task,
        })
    }

    fn rest(&mut self, host: HostId, report: Option<Report>, now: Duration) -> Task {
        report.into_iter().for_each(|report| self.report(host, report));
        Task::Rests(now + PAUSE)
    }

    fn report(&mut self, host: HostId, report: Report) {
        self.requests.push((host, Request::Submit(Box::new(ComputeCommand::Report(report)))));
    }
}
