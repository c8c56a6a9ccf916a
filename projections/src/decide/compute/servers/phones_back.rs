//! Whether the phones are back after a task has interrupted their server.

use std::time::Duration;

use log_format::event::{Event, JobKind, JobOutcome, PhonesBack, PhonesCounted, Step, Topic};
use log_format::ids::{HostId, JobId};
use log_format::time::Timestamp;

use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::job::Job;
use crate::decide::compute::state::{Compute, Server, ServerPhase};

/// How long after the end of a task a command waits for its phones.
const LONGEST_WAIT: Duration = Duration::from_secs(150);
/// How long after that end a start of its server still belongs to the task.
const RECENT: Duration = Duration::from_secs(900);
/// How long after that end its count follows the phones. By then most registrations have run out.
const RECOUNTED_FOR: Duration = Duration::from_secs(2 * 3_600);

impl Compute {
    /// The open tasks, and then those that have ended lately, the newest first.
    pub fn recent_jobs(&self, now: Timestamp) -> impl Iterator<Item = &Job> {
        self.jobs().take_while(move |job| job.end.as_ref().is_none_or(|(at, _)| now.since(*at) < RECENT))
    }

    /// The task that has last stopped a server or moved it live, if that was lately.
    pub fn last_interruption(&self, server: &Server, now: Timestamp) -> Option<&Job> {
        let interrupts = |job: &Job| job.result_of(Step::Stop).is_some() || job.arrival().is_some();
        self.recent_jobs(now).find(|job| job.server() == Some(server.id) && interrupts(job))
    }

    /// The task for which a server's host has yet to count the phones.
    pub fn task_without_count(&self, server: &Server, now: Timestamp) -> Option<&Job> {
        let job = self.last_interruption(server, now).filter(|_| server.is_on)?;
        (job.end.is_some() && job.arrival().is_none() && job.phones.is_none()).then_some(job)
    }

    /// The task whose count this one is to replace: all phones are back now, or a quarter of those
    /// that were away. So a count is replaced a few times, however many phones there are.
    pub fn task_with_older_count(&self, server: &Server, count: &PhonesBack, now: Timestamp) -> Option<&Job> {
        let is_recent = |job: &&Job| job.end.as_ref().is_none_or(|(at, _)| now.since(*at) < RECOUNTED_FOR);
        let mut own = self.jobs().take_while(is_recent).filter(|job| job.server() == Some(server.id));
        let job = own.find(|job| job.result_of(Step::Stop).is_some())?;
        let old = job.phones.as_ref().filter(|old| old.phones == count.phones && old.back < count.back)?;
        let is_last = self.outages().of_job(job.id)?.until == Some(self.outages().last_end(server.id));
        let is_news = old.phones.saturating_sub(old.back) / 4 <= count.back - old.back;
        (is_last && is_news).then_some(job)
    }

    /// Whether the phones are still worth a wait after this task.
    pub fn awaits_phones(&self, job: &Job, now: Timestamp) -> bool {
        let is_fresh = job.end.as_ref().is_some_and(|(at, _)| now.since(*at) < LONGEST_WAIT);
        let server =
            job.server().filter(|_| is_fresh && job.result_of(Step::Stop).is_some()).and_then(|id| self.server(id));
        server.is_some_and(|server| {
            self.is_telephone_system(server)
                && self.state_of(server) != ServerPhase::Failed
                && self.task_without_count(server, now).is_some_and(|last| last.id == job.id)
        })
    }

    /// The latest takeover of each server that has lately left this host, unless that has failed.
    pub fn takeovers_from(&self, host: HostId, now: Timestamp) -> Vec<&Job> {
        let is_takeover = |job: &&Job| {
            matches!(
                (&job.work, &job.end),
                (JobKind::Takeover { .. }, None | Some((_, JobOutcome::Completed)))
            ) && job.at.host == host
        };
        let is_last = |job: &&Job| {
            let last = job.server().and_then(|id| self.last_interruption(self.server(id)?, now));
            job.end.is_none() || last.is_some_and(|last| last.id == job.id)
        };
        self.recent_jobs(now).filter(is_takeover).filter(is_last).collect()
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn record_phones_back(
        &self,
        id: JobId,
        mut count: PhonesBack,
    ) -> Option<Vec<Event>> {
        let server = self.server_of_reporter(self.compute.job(id)?.server()?)?;
        let first = self.compute.task_without_count(server, self.now.log);
        first
            .or_else(|| self.compute.task_with_older_count(server, &count, self.now.log))
            .filter(|job| job.id == id)?;
        count.offices.truncate(PhonesBack::MAX_OFFICES);
        // The end of the outage brings the mail about any other server.
        let mail = first
            .filter(|_| self.compute.is_telephone_system(server))
            .and_then(|job| self.mail_after_takeovers(job));
        let counted = PhonesCounted { subject: server.subject(), job: id, count };
        Some([counted.into()].into_iter().chain(mail).collect())
    }

    /// The provider's mail about all servers that were taken over from one host, if this is the last
    /// of them to be back.
    pub(super) fn mail_after_takeovers(&self, job: &Job) -> Option<Event> {
        let (compute, now) = (self.compute, self.now.log);
        let all = compute.takeovers_from(job.at.host, now);
        let is_starting = |other: &Job| {
            let is_fresh = other.end.as_ref().is_none_or(|(at, _)| now.since(*at) < LONGEST_WAIT);
            let server = other.server().and_then(|id| compute.server(id)).filter(|server| server.is_on && is_fresh);
            server.is_some_and(|server| {
                !compute.is_telephone_system(server) && compute.outages().open_of(server.id).is_some()
            })
        };
        let is_awaited = |other: &&Job| {
            other.id != job.id
                && (other.end.is_none() || compute.awaits_phones(other, now) || is_starting(other))
        };
        let is_last = all.iter().any(|own| own.id == job.id) && !all.iter().any(is_awaited);
        is_last.then(|| self.queue_mails(vec![Topic::Incident { ordinal: 0 }]))?
    }
}
