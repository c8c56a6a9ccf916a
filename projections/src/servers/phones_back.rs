//! Whether the phones are back after a task has interrupted their server.

use std::time::Duration;

use log_format::event::{Event, PhonesBack, PhonesCounted, Step, TaskKind, TaskOutcome, Topic};
use log_format::ids::{HostId, TaskId};
use log_format::time::Timestamp;

use super::{Rules, Servers};
use crate::inventory::{Server, ServerPhase, Task};

/// How long after the end of a task a command waits for its phones.
const LONGEST_WAIT: Duration = Duration::from_secs(150);

/// How long after the end of a task a start of its server still belongs to the task.
const RECENT_TASK_WINDOW: Duration = Duration::from_secs(900);

/// How long after the end of a task its phones are recounted. By then most registrations have
/// expired.
const RECOUNTED_FOR: Duration = Duration::from_secs(2 * 3_600);

impl<'a> Servers<'a> {
    /// The open tasks, followed by those that ended recently, newest first.
    pub fn recent_tasks(self, now: Timestamp) -> impl Iterator<Item = &'a Task> {
        self.inventory().tasks().take_while(move |task| {
            task.end
                .as_ref()
                .is_none_or(|(at, _)| now.since(*at) < RECENT_TASK_WINDOW)
        })
    }

    /// The last task that stopped a server or moved it live, if that was recent.
    pub fn last_interruption(self, server: &Server, now: Timestamp) -> Option<&'a Task> {
        let interrupts = |task: &Task| {
            task.result_of(Step::Stop).is_some() || task.pause_millis_on_arrival().is_some()
        };
        self.recent_tasks(now)
            .find(|task| task.server() == Some(server.id) && interrupts(task))
    }

    /// The task for which a server's host has yet to count the phones.
    pub fn task_without_phone_count(self, server: &Server, now: Timestamp) -> Option<&'a Task> {
        if !server.is_on {
            return None;
        }
        let task = self.last_interruption(server, now)?;
        (task.end.is_some() && task.pause_millis_on_arrival().is_none() && task.phones.is_none())
            .then_some(task)
    }

    /// The task whose recorded count of phones `count` should replace, because all phones are back
    /// now, or a quarter of those that were missing. So a count is replaced only a few times,
    /// however many phones there are.
    pub fn task_with_outdated_phone_count(
        self,
        server: &Server,
        count: &PhonesBack,
        now: Timestamp,
    ) -> Option<&'a Task> {
        let is_recent = |task: &&Task| {
            task.end
                .as_ref()
                .is_none_or(|(at, _)| now.since(*at) < RECOUNTED_FOR)
        };
        let mut recent = self
            .inventory()
            .tasks()
            .take_while(is_recent)
            .filter(|task| task.server() == Some(server.id));
        let task = recent.find(|task| task.result_of(Step::Stop).is_some())?;
        let old = task
            .phones
            .as_ref()
            .filter(|old| old.phones == count.phones && old.back < count.back)?;
        let is_last =
            self.outages().of_task(task.id)?.until == Some(self.outages().last_end(server.id));
        let has_quarter_returned = old.phones.saturating_sub(old.back) / 4 <= count.back - old.back;
        (is_last && has_quarter_returned).then_some(task)
    }

    /// Whether it is still worth waiting for the phones to register after this task.
    pub fn awaits_phones(self, task: &Task, now: Timestamp) -> bool {
        let is_fresh = task
            .end
            .as_ref()
            .is_some_and(|(at, _)| now.since(*at) < LONGEST_WAIT);
        if !is_fresh || task.result_of(Step::Stop).is_none() {
            return false;
        }
        let server = task.server().and_then(|id| self.inventory().server(id));
        server.is_some_and(|server| {
            self.is_telephone_system(server)
                && self.inventory().state_of(server) != ServerPhase::Failed
                && self
                    .task_without_phone_count(server, now)
                    .is_some_and(|last| last.id == task.id)
        })
    }

    /// The latest takeover of each server that recently left this host, unless that takeover
    /// failed.
    pub fn takeovers_from(self, host: HostId, now: Timestamp) -> Vec<&'a Task> {
        let is_takeover = |task: &&Task| {
            matches!(
                (&task.work, &task.end),
                (
                    TaskKind::Takeover { .. },
                    None | Some((_, TaskOutcome::Completed))
                )
            ) && task.at.host == host
        };
        let is_last = |task: &&Task| {
            let last = task
                .server()
                .and_then(|id| self.last_interruption(self.inventory().server(id)?, now));
            task.end.is_none() || last.is_some_and(|last| last.id == task.id)
        };
        self.recent_tasks(now)
            .filter(is_takeover)
            .filter(is_last)
            .collect()
    }
}

impl Rules<'_> {
    pub(crate) fn record_phones_back(
        self,
        id: TaskId,
        mut count: PhonesBack,
    ) -> Option<Vec<Event>> {
        let server = self.server_of_reporter(self.inventory().task(id)?.server()?)?;
        let uncounted_task = self
            .servers()
            .task_without_phone_count(server, self.base.now.log);
        uncounted_task
            .or_else(|| {
                self.servers()
                    .task_with_outdated_phone_count(server, &count, self.base.now.log)
            })
            .filter(|task| task.id == id)?;
        count.offices.truncate(PhonesBack::MAX_OFFICES);
        // For a server that is no telephone system, the mail is sent at the end of the outage.
        let mail = match uncounted_task {
            Some(task) if self.servers().is_telephone_system(server) => {
                self.mail_after_takeovers(task)
            }
            _ => None,
        };
        let counted = PhonesCounted {
            subject: server.subject(),
            task: id,
            count,
        };
        Some([counted.into()].into_iter().chain(mail).collect())
    }

    /// The provider's mail about all servers that were taken over from one host, if this is the
    /// last of them to be back.
    pub(super) fn mail_after_takeovers(self, task: &Task) -> Option<Event> {
        let now = self.base.now.log;
        let takeovers = self.servers().takeovers_from(task.at.host, now);
        let is_starting = |other: &Task| {
            let is_fresh = other
                .end
                .as_ref()
                .is_none_or(|(at, _)| now.since(*at) < LONGEST_WAIT);
            let server = other
                .server()
                .and_then(|id| self.inventory().server(id))
                .filter(|server| server.is_on && is_fresh);
            server.is_some_and(|server| {
                !self.servers().is_telephone_system(server)
                    && self.servers().outages().open_of(server.id).is_some()
            })
        };
        let is_awaited = |other: &&Task| {
            other.id != task.id
                && (other.end.is_none()
                    || self.servers().awaits_phones(other, now)
                    || is_starting(other))
        };
        let is_last = takeovers.iter().any(|other_task| other_task.id == task.id)
            && !takeovers.iter().any(is_awaited);
        is_last.then(|| self.base.queue_mails(vec![Topic::Incident { ordinal: 0 }]))?
    }
}
