//! The context in which the rules of every subject decide a command.

use std::net::IpAddr;

use log_format::event::{Actor, Event, Mac, Privilege, TaskOutcome, Topic};
use log_format::ids::{CommandId, HostId, ServerId};
use log_format::time::Timestamp;
use sha2::{Digest, Sha256};

use super::Inventory;
use super::endpoints::Endpoints;
use super::server::Server;
use super::task::Task;
use crate::access::{Accounts, Caller, Rights, SYSTEM, Sessions};
use crate::cluster::{HostState, Hosts, LicenseState, Licensing, Settings, Times};
use crate::common::{RefusalText, Refused};
use crate::lists::Feeds;
use crate::mail::Recipients;

/// The events that follow from a command, or why it is refused.
pub(crate) type Decided = Result<Vec<Event>, Refused>;

/// Decides what follows from the end of a task. Every subject ends tasks, and every subject reacts
/// to their end, so the state that holds all subjects implements this.
pub(crate) trait TaskEndings {
    fn end_task(&self, rules: &Rules<'_>, task: &Task, outcome: TaskOutcome) -> Vec<Event>;
}

/// The context in which a command is decided: the state, the caller's rights and the time.
pub(crate) struct Rules<'a> {
    pub(crate) hosts: &'a Hosts,
    pub(crate) license: &'a Licensing,
    pub(crate) settings: &'a Settings,
    pub(crate) accounts: &'a Accounts,
    pub(crate) sessions: &'a Sessions,
    pub(crate) feeds: &'a Feeds,
    pub(crate) recipients: Recipients<'a>,
    pub(crate) endpoints: &'a Endpoints,
    pub(crate) inventory: &'a Inventory,
    pub(crate) endings: &'a dyn TaskEndings,
    pub(crate) rights: Rights,
    pub(crate) caller: &'a Caller,
    pub(crate) command_id: CommandId,
    /// The host at which the command entered the cluster.
    pub(crate) origin: HostId,
    /// When that host created the command, by its own clock.
    pub(crate) observed_at: Timestamp,
    pub(crate) now: Times,
    /// Whether the provider vouches for the settings that a manifest brings.
    pub(crate) keeps_settings: bool,
    /// The addresses probed for this command, each with the MAC address of the foreign machine that
    /// answered, if any.
    pub(crate) probed: &'a [(IpAddr, Option<Mac>)],
}

impl<'a> Rules<'a> {
    /// Whether the caller works for the provider, and not only for customers.
    pub(crate) fn is_provider(&self) -> bool {
        self.rights.has_access_to(SYSTEM)
    }

    pub(crate) fn actor(&self) -> Actor {
        self.caller.actor.clone()
    }

    /// Derives 16 bytes for a new id. They are unique, since they hash `purpose` and the log
    /// entry's unique time.
    pub(crate) fn unique_bytes(&self, purpose: &[u8]) -> [u8; 16] {
        let seed = Sha256::new()
            .chain_update(self.command_id.get())
            .chain_update(self.now.log.nanos().to_le_bytes());
        let mut bytes = [0; 16];
        for (byte, hashed) in bytes.iter_mut().zip(seed.chain_update(purpose).finalize()) {
            *byte = hashed;
        }
        bytes
    }

    /// Finds a server, and checks that the caller has this privilege for it.
    pub(crate) fn server(&self, id: ServerId, privilege: Privilege) -> Result<&'a Server, Refused> {
        let server = self
            .inventory
            .server(id)
            .filter(|server| self.rights.has_access_to(&server.profile.customer));
        let server = server.ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?;
        self.rights.require(privilege)?;
        Ok(server)
    }

    pub(crate) fn host_name(&self, host: HostId) -> String {
        self.hosts
            .name(host)
            .map_or_else(|| host.to_string(), |name| name.visible())
    }

    /// Since when a host has not answered; `None`: the host is active.
    pub(crate) fn silent_since(&self, host: HostId) -> Option<Timestamp> {
        match self.hosts.state(host) {
            Some(HostState::Active) => None,
            Some(HostState::Inactive { last_heard }) => Some(last_heard),
            Some(HostState::Removed) | None => Some(Timestamp::ZERO),
        }
    }

    /// Converts a recent log timestamp to the leader's clock. After a clock ran ahead, log
    /// timestamps can stay in the future for weeks, and would make every snapshot look new.
    pub(crate) fn to_clock_time(&self, log: Timestamp) -> Timestamp {
        if self.now.is_log_ahead() {
            self.now.clock.before(self.now.log.since(log))
        } else {
            log
        }
    }

    /// Refuses additions once the licence has expired. Existing servers keep running, and are still
    /// replicated and taken over.
    pub(crate) fn require_license(&self) -> Result<(), Refused> {
        let license = self.license.current();
        if license.is_some_and(|license| license.state(self.now.log) == LicenseState::Expired) {
            let detail = "the licence has expired, so nothing new can be added; run `palisade update-license`";
            return Err(Refused::conflict("license_expired", detail.to_owned()));
        }
        Ok(())
    }

    /// The events that end a task, with all that follows from its outcome.
    pub(crate) fn end_task(&self, task: &Task, outcome: TaskOutcome) -> Vec<Event> {
        self.endings.end_task(self, task, outcome)
    }

    /// Queues mails to the recipients of alerts, if there are any.
    pub(crate) fn queue_mails(&self, topics: Vec<Topic>) -> Option<Event> {
        self.recipients.mail_to_provider(topics).map(Event::from)
    }

    pub(crate) fn check_customer(&self, name: &str) -> Result<(), Refused> {
        if self.accounts.has_customer(name) && self.rights.has_access_to(name) {
            return Ok(());
        }
        Err(Refused::invalid(
            "partition",
            name,
            RefusalText::advised(
                "is not one of your customers",
                "`palisade customer list` shows them",
            ),
        ))
    }
}
