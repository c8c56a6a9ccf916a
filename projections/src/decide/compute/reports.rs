//! The rules for what hosts report. A report is repeated until its effect is in the log, so one that
//! does not fit the state is no error: it changes nothing.

use std::time::Duration;

use log_format::event::{
    Condition, Ending, Event, HostSurveyed, JobHandedOver, JobStepDone, JobStepFailed, Keeper, Leftover,
    LeftoverRemoved, Output, Point, PointKept, Problem, ProblemCode, Remains, Step, Survey, VpsObserved,
    Work,
};
use log_format::ids::{HostId, VpsId};

use super::job::Job;
use super::placement::Needs;
use super::rules::Rules;
use super::state::Compute;
use super::wish::Report;

/// Attempts after the first at a step whose trouble may pass.
const RETRIES: u8 = 3;
/// How long a job waits for a silent host: one that only restarts goes on by itself.
const PATIENCE: Duration = Duration::from_secs(30);

impl Rules<'_> {
    pub(super) fn report(&self, report: Report) -> Vec<Event> {
        match report {
            Report::Survey(survey, lease_seconds) => self.survey(survey, lease_seconds),
            Report::Condition { vps, turn, condition } => self.observe(vps, turn, condition),
            Report::Step { job, step, failures, result } => {
                let job =
                    self.compute.job(job).filter(|job| job.step() == Some(step) && job.failures == failures);
                job.and_then(|job| self.step(job, step, result))
            }
            Report::Cleared { leftover, is_kept } => self.clear(leftover, is_kept),
            Report::Due => {
                self.compute.open_jobs().find_map(|job| self.rescue(job)).or_else(|| self.advance_runs())
            }
        }
        .unwrap_or_default()
    }

    fn survey(&self, survey: Option<Survey>, lease_seconds: u32) -> Option<Vec<Event>> {
        let host = self.command.origin.host;
        let is_new = !self.compute.has_survey(host, survey.as_ref(), lease_seconds);
        is_new.then(|| vec![HostSurveyed { host, survey, lease_seconds }.into()])
    }

    fn observe(&self, id: VpsId, turn: u64, condition: Condition) -> Option<Vec<Event>> {
        let vps = self
            .compute
            .vps(id)
            .filter(|vps| vps.place.host == self.command.origin.host && vps.turn == turn)?;
        let is_news = !vps.is_settled || vps.condition.0 != condition;
        is_news.then(|| vec![VpsObserved { subject: vps.subject(), condition }.into()])
    }

    fn step(&self, job: &Job, step: Step, result: Result<Output, Problem>) -> Option<Vec<Event>> {
        let is_lapse = result == Ok(Output::Lapsed);
        let reporter = if is_lapse { job.work.target()?.host } else { job.host() };
        // A host that reports trouble with the stop is alive, and so may its server be.
        let may_lapse = matches!(job.work, Work::Takeover { .. }) && step == Step::Stop && job.failures == 0;
        if reporter != self.command.origin.host || (is_lapse && !may_lapse) {
            return None;
        }
        Some(match result {
            Ok(output) => {
                let mut done = job.clone();
                done.done.push((self.now.log, output.clone()));
                let end = done.step().is_none().then(|| self.end(&done, Ending::Completed));
                [JobStepDone { job: job.id, step, output }.into()]
                    .into_iter()
                    .chain(end.into_iter().flatten())
                    .collect()
            }
            Err(Problem { code, detail }) => {
                let problem = Problem::new(code, detail);
                match job.failures < RETRIES && may_pass(code) {
                    true => vec![JobStepFailed { job: job.id, step, problem }.into()],
                    // Its data is half gone, so only the way forward is left.
                    false if step == Step::Wipe => self.end(job, Ending::Completed),
                    false => self.end(job, Ending::Failed(problem)),
                }
            }
        })
    }

    fn clear(&self, leftover: Leftover, is_kept: bool) -> Option<Vec<Event>> {
        let job = *self
            .compute
            .leftovers
            .get(&leftover)
            .filter(|_| leftover.place.host == self.command.origin.host)?;
        let mut events = vec![LeftoverRemoved { leftover: leftover.clone() }.into()];
        if let Remains::Diverged(epoch, id) = leftover.remains {
            let mut rest = vec![Remains::Volume(epoch)];
            match self.compute.vps(leftover.vps).filter(|_| is_kept) {
                Some(vps) => {
                    let (place, keeper, profile) =
                        (leftover.place.clone(), Keeper::Diverged, vps.profile.clone());
                    let point = Point { vps: vps.id, id, place, keeper, taken_at: self.now.log, profile };
                    events.push(PointKept { point }.into());
                }
                None => rest.push(Remains::Snapshot(id)),
            }
            events.extend(self.note(
                job,
                rest.into_iter().map(|remains| Leftover { remains, ..leftover.clone() }).collect(),
            ));
        }
        Some(events)
    }

    /// Takes up a job whose host stays silent: another host does it, or it ends.
    fn rescue(&self, job: &Job) -> Option<Vec<Event>> {
        let needed = match &job.work {
            Work::Takeover { to, .. } => to.host,
            Work::MakePool { .. }
            | Work::Create { .. }
            | Work::Clone { .. }
            | Work::Restore { .. }
            | Work::Delete
            | Work::Copy { .. }
            | Work::Move { .. }
            | Work::Drill { .. } => job.host(),
        };
        let is_lost =
            |host: &_| self.silent_since(*host).is_some_and(|since| PATIENCE <= self.now.log.since(since));
        let lost = [needed].into_iter().chain(self.compute.awaited_by(job)).find(is_lost)?;
        if let (Work::Create { source, may_move: true, .. }, Some(profile)) = (&job.work, &job.profile)
            && let Some(to) = self.place_anywhere(Needs { source: Some(source), ..Needs::of(profile) })
        {
            let volume =
                Leftover { place: job.at.clone(), vps: job.vps()?, remains: Remains::Volume(job.epoch) };
            return Some(
                [vec![JobHandedOver { job: job.id, to }.into()], self.note(Some(job.id), vec![volume])]
                    .concat(),
            );
        }
        Some(self.end(
            job,
            if job.work == Work::Delete { Ending::Completed } else { Ending::Failed(self.inactive(lost)) },
        ))
    }

    pub(super) fn inactive(&self, host: HostId) -> Problem {
        Problem::new(ProblemCode::HostInactive, format!("host {} does not answer", self.host_name(host)))
    }
}

impl Compute {
    /// Whether the log has this survey of a host.
    pub fn has_survey(&self, host: HostId, survey: Option<&Survey>, lease_seconds: u32) -> bool {
        let known = self.host(host).filter(|known| known.is_answering);
        known.map(|known| (&known.survey, known.lease_seconds))
            == survey.map(|survey| (survey, lease_seconds))
    }
}

const fn may_pass(code: ProblemCode) -> bool {
    use ProblemCode::{CopyTimeout, CorruptStream, EnginesUnreachable, TargetUnreachable};
    matches!(code, EnginesUnreachable | TargetUnreachable | CopyTimeout | CorruptStream)
}
