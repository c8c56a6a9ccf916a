//! API responses about the servers of a host that is down: their failover, and what their takeover
//! waits for.

use std::time::Duration;

use api_types::Time;
use api_types::compute::{FailoverState, TaskWait, VpsFailover, WaitCode, seconds_in_words};
use log_format::event::{Absence, JobKind, JobOutcome, Problem, Step};
use log_format::ids::HostId;
use log_format::time::Timestamp;
use projections::decide::{FailoverHold, Job, MAX_FAILOVERS_AN_HOUR, Vps};
use projections::plan::servers::takeover_wait;
use projections::read::moment;

use super::task::wait_for_host;
use super::{ComputeView, escape_for_display};

impl<'a> ComputeView<'a> {
    pub(super) fn failover(self, vps: &Vps) -> Option<VpsFailover> {
        let outcome = self.compute.failover_of(vps, self.now)?;
        let detail = match outcome {
            Ok(point) => format!(
                "it fails over to host {} once its lease has ended, from a recovery point that is {} old",
                self.host_name(point.place.host),
                seconds_in_words(self.now.since(point.taken_at).as_secs())
            ),
            Err(hold) => escape_for_display(&self.hold_in_words(vps, hold)),
        };
        Some(VpsFailover {
            state: if outcome.is_ok() { FailoverState::Waiting } else { FailoverState::Held },
            reason: outcome.err().map(|hold| hold.name().into()),
            detail,
            not_before: self.failover_time(vps).map(Time::from),
        })
    }

    /// When the lease of a server ends whose host or engine service is down.
    fn failover_time(self, vps: &Vps) -> Option<Timestamp> {
        let since = self.compute.down_since(vps.place.host).filter(|_| self.compute.has_lease(vps))?;
        Some(self.compute.lease_end(vps).unwrap_or_else(|| since.after(self.compute.wait_after_renewal(vps))))
    }

    /// Why a server does not fail over by itself.
    pub(crate) fn hold_in_words(self, vps: &Vps, hold: FailoverHold) -> String {
        let words = |time: Duration| seconds_in_words(time.as_secs());
        let reason = match hold {
            FailoverHold::NoLease => "it has no lease, so it may still be on the network".to_owned(),
            FailoverHold::ManyHosts => {
                "several hosts fell silent at once, so the fault may be in the network".to_owned()
            }
            FailoverHold::Repeated => {
                format!("it has had {MAX_FAILOVERS_AN_HOUR} failovers within an hour")
            }
            FailoverHold::NoTarget => "no host that could run it has a recovery point".to_owned(),
            FailoverHold::TooOld { age, limit } => format!(
                "its recovery point was {} old when its host failed, and its job allows {}",
                words(age),
                words(limit)
            ),
            FailoverHold::Outdated => {
                "its recovery points are from before it got other data, as by a rollback".to_owned()
            }
            FailoverHold::NoRoom => "no host with its recovery point has enough memory and room".to_owned(),
        };
        match self.failed_failover(vps) {
            Some(problem) => format!("{reason}; the last failover failed: {}", problem.detail),
            None => reason,
        }
    }

    /// The problem of a server's newest failed failover since its host went down.
    fn failed_failover(self, vps: &Vps) -> Option<&'a Problem> {
        let since = self.compute.down_since(vps.place.host)?;
        let is_own = |job: &&Job| job.vps() == Some(vps.id) && job.is_failover() && since <= job.started_at;
        self.compute.jobs().filter(is_own).find_map(|job| {
            if let Some((_, JobOutcome::Failed(problem))) = &job.end { Some(problem) } else { None }
        })
    }

    /// When the long lease ends that a host took when Palisade stopped there in order.
    pub(crate) fn long_lease_until(self, host: HostId) -> Option<Timestamp> {
        let leases = self.compute.leases_of(host);
        matches!(leases.terms.absence, Some(Absence::Stopped(1..)))
            .then(|| leases.since.after(leases.long_lease()))
    }

    /// How long a takeover waits for the lease of a host that cannot stop the server.
    pub(super) fn lease_wait(self, job: &Job) -> Option<(TaskWait, String)> {
        let (vps, host) = (self.compute.vps(job.vps()?)?, job.at.host);
        let is_waiting = matches!(job.work, JobKind::Takeover { is_forced: false, .. })
            && self.compute.has_lease(vps)
            && (self.compute.may_lapse(job) || job.is_before(Step::Stop));
        let (name, end) = (self.host_name(host), self.compute.lease_end(vps));
        let code = match self.long_lease_until(host) {
            _ if !is_waiting => return None,
            Some(_) => WaitCode::LongLease,
            None if end.is_some() => WaitCode::HostSilent,
            None if self.compute.host(host)?.is_answering => return None,
            None => WaitCode::EnginesSilent,
        };
        let until = end.filter(|end| self.now < *end);
        let latest = match until {
            Some(end) => end,
            None if end.is_some() && job.is_before(Step::Stop) => return None,
            // A new leader counts from its election, and the target from the start of this step.
            None => {
                let began = job.done.last().map_or(job.started_at, |done| done.at);
                began.after(takeover_wait(self.compute, vps))
            }
        };
        let seconds = latest.since(self.now).as_secs().max(1);
        let ((wait, cause), left) = (wait_for_host(code, name), seconds_in_words(seconds));
        let sentence = match until {
            Some(end) => {
                format!("{cause}; the takeover waits {left} for the end of the lease, until {}", moment(end))
            }
            None => format!("{cause}; the takeover waits up to {left} for the end of the lease"),
        };
        Some((
            TaskWait { lease_seconds: Some(seconds), lease_until: until.map(Time::from), ..wait },
            sentence,
        ))
    }
}
