//! What all rules about servers share.

use std::net::IpAddr;

use log_format::event::{
    Actor, ComputeEvent, Event, Leftover, LeftoversNoted, Mac, PoolRef, Privilege, Subject,
    TaskKind, TaskStarted, Topic,
};
use log_format::ids::{HostId, ServerId, TaskId};
use log_format::time::Timestamp;
use sha2::{Digest, Sha256};

use super::state::{Compute, Server};
use crate::decide::{Command, HostState, LicenseState, Model, Refused, Rights, SYSTEM, Times};

/// The number of running tasks at which further requests for a task are refused.
pub(super) const MAX_OPEN_TASKS: usize = 1_024;

/// The events that follow from a command, or why it is refused.
pub(super) type Decided = Result<Vec<Event>, Refused>;

/// The context in which a command is decided: the state, the caller's rights and the time.
pub(super) struct Rules<'a> {
    pub(super) model: &'a Model,
    pub(super) compute: &'a Compute,
    pub(super) rights: Rights,
    pub(super) command: &'a Command,
    pub(super) now: Times,
    /// Whether the provider vouches for the settings that a manifest brings.
    pub(super) keeps_settings: bool,
    /// The addresses probed for this command, each with the MAC address of the foreign machine that
    /// answered, if any.
    pub(super) probed: &'a [(IpAddr, Option<Mac>)],
}

impl<'a> Rules<'a> {
    /// Whether the caller works for the provider, and not only for customers.
    pub(super) fn is_provider(&self) -> bool {
        self.rights.has_access_to(SYSTEM)
    }

    pub(super) fn check_quotas_for(&self, event: &Event) -> Result<(), Refused> {
        let Event::Compute(event) = event else {
            return Ok(());
        };
        if let ComputeEvent::ServerAdded(added) = &**event {
            self.check_quotas(added.server, None, &added.profile)
        } else if let ComputeEvent::ServerChanged(changed) = &**event {
            let before =
                Some(&changed.before).filter(|before| before.customer == changed.after.customer);
            self.check_quotas(changed.server, before, &changed.after)
        } else {
            Ok(())
        }
    }

    pub(super) fn actor(&self) -> Actor {
        self.command.by.actor.clone()
    }

    /// Derives 16 bytes for a new id. They are unique, since they hash `purpose` and the log
    /// entry's unique time.
    pub(super) fn unique_bytes(&self, purpose: &[u8]) -> [u8; 16] {
        let seed = Sha256::new()
            .chain_update(self.command.id.get())
            .chain_update(self.now.log.nanos().to_le_bytes());
        let mut bytes = [0; 16];
        for (byte, hashed) in bytes.iter_mut().zip(seed.chain_update(purpose).finalize()) {
            *byte = hashed;
        }
        bytes
    }

    /// Finds a server, and checks that the caller has this privilege for it.
    pub(super) fn server(&self, id: ServerId, privilege: Privilege) -> Result<&'a Server, Refused> {
        let server = self
            .compute
            .server(id)
            .filter(|server| self.rights.has_access_to(&server.profile.customer));
        let server = server.ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?;
        self.rights.require(privilege)?;
        Ok(server)
    }

    pub(super) fn host_name(&self, host: HostId) -> String {
        self.model
            .hosts
            .name(host)
            .map_or_else(|| host.to_string(), |name| name.visible())
    }

    /// Since when a host has not answered; `None`: the host is active.
    pub(super) fn silent_since(&self, host: HostId) -> Option<Timestamp> {
        match self.model.host_state(host) {
            Some(HostState::Active) => None,
            Some(HostState::Inactive { last_heard }) => Some(last_heard),
            Some(HostState::Removed) | None => Some(Timestamp::ZERO),
        }
    }

    /// Converts a recent log timestamp to the leader's clock. After a clock ran ahead, log
    /// timestamps can stay in the future for weeks, and would make every snapshot look new.
    pub(super) fn to_clock_time(&self, log: Timestamp) -> Timestamp {
        if self.now.is_log_ahead() {
            self.now.clock.before(self.now.log.since(log))
        } else {
            log
        }
    }

    /// Refuses additions once the licence has expired. Existing servers keep running, and are still
    /// replicated and taken over.
    pub(super) fn require_license(&self) -> Result<(), Refused> {
        let license = self.model.license.current();
        if license.is_some_and(|license| license.state(self.now.log) == LicenseState::Expired) {
            let detail = "the licence has expired, so nothing new can be added; run `palisade update-license`";
            return Err(Refused::conflict("license_expired", detail.to_owned()));
        }
        Ok(())
    }

    /// The id of the task that starts in this log entry. An entry starts at most one task.
    pub(super) fn new_task_id(&self) -> TaskId {
        TaskId::new(self.unique_bytes(b"job"))
    }

    /// The event that starts a task. A log entry can start only one, since the task's id derives
    /// from the entry.
    pub(super) fn task_started_event(
        &self,
        subject: Option<Subject>,
        at: PoolRef,
        work: TaskKind,
    ) -> TaskStarted {
        TaskStarted {
            task: self.new_task_id(),
            subject,
            at,
            work,
            by: self.actor(),
        }
    }

    /// The events that start a requested task and, if needed, list its steps. Refuses if too many
    /// tasks are running.
    pub(super) fn start_task(
        &self,
        subject: Option<Subject>,
        at: PoolRef,
        work: TaskKind,
    ) -> Decided {
        if self.compute.open.len() >= MAX_OPEN_TASKS {
            return Err(Refused::Full("tasks at work", MAX_OPEN_TASKS));
        }
        self.require_share_of_tasks(subject.as_ref())?;
        let charged = self.task_charged_event(&work);
        let started = self.task_started_event(subject, at, work);
        let planned = self.task_planned_event(&started);
        Ok([started.into()]
            .into_iter()
            .chain(planned)
            .chain(charged)
            .collect())
    }

    /// Queues mails to the recipients of alerts, if there are any.
    pub(super) fn queue_mails(&self, topics: Vec<Topic>) -> Option<Event> {
        self.model.mail_to_provider(topics).map(Event::from)
    }

    /// The events that mark volumes and snapshots for removal. It skips a removed host's disks.
    pub(super) fn mark_for_removal(
        &self,
        task: Option<TaskId>,
        mut leftovers: Vec<Leftover>,
    ) -> Vec<Event> {
        leftovers.retain(|leftover| {
            self.model.host_is_active(leftover.place.host).is_some()
                || self.compute.is_in_shared_image(leftover)
        });
        leftovers.sort();
        leftovers.dedup();
        let to_event = |chunk: &[Leftover]| {
            LeftoversNoted {
                task,
                leftovers: chunk.to_vec(),
            }
            .into()
        };
        leftovers
            .chunks(LeftoversNoted::MAX)
            .map(to_event)
            .collect()
    }
}
