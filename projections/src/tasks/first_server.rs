//! Sets up a new customer's first server: offers its network to the customer, and enables
//! replication and backups.

use log_format::event::{BackupTarget, Destination, Privilege, ReplicationInterval, ServerOption};

use super::{Rules, Tasks};
use crate::access::SYSTEM;
use crate::copies::ScheduleState;
use crate::inventory::{Decided, Server};
use crate::servers::ServerChange;

/// The replication interval, in minutes, for a new customer's server that no job covers.
const COPY_MINUTES: u16 = 60;

/// Why a new server cannot get replication, or cannot get backups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoCopiesReason {
    /// The defaults say that copies to another host are off.
    CopiesOff,
    /// The defaults say that backups are off.
    BackupsOff,
    /// No other host that answers has a pool of the server's kind.
    NoOtherHost,
    /// No dataset takes backups.
    NoDataset,
}

impl<'a> Tasks<'a> {
    /// The job that backs a server up, or that copies it to another host.
    pub fn schedule_that_protects(self, server: &Server, is_backup: bool) -> Option<String> {
        let protects_server = |plan: &&ScheduleState| {
            let is_own_host = matches!(plan.schedule.destination, Destination::Host(host, _) if host == server.place.host);
            // With defaults, a job that copies to a site does not count as replication to a host.
            let is_of_kind = plan.is_replication() != is_backup
                && (is_backup
                    || self.copies().defaults().is_none()
                    || plan.schedule.destination.is_host());
            plan.schedule.is_enabled
                && plan.selects(server)
                && is_of_kind
                && !is_own_host
                && !plan.is_of_cluster()
        };
        let cluster_schedule = if is_backup {
            server.safety.backups.clone()
        } else if self.has_other_host_for(server) {
            server.safety.copy_schedule().cloned()
        } else {
            None
        };
        self.copies()
            .plans()
            .find(protects_server)
            .map(|plan| plan.schedule.name.clone())
            .or(cluster_schedule)
    }

    /// The server option that enables backups or replication, or why that is impossible.
    pub fn option_that_protects(
        self,
        server: &Server,
        is_backup: bool,
    ) -> Result<ServerOption, NoCopiesReason> {
        if is_backup {
            return self
                .first_dataset()
                .map(|name| ServerOption::Backup(BackupTarget::Dataset(name.clone())));
        }
        if self
            .copies()
            .defaults()
            .is_some_and(|defaults| defaults.copy_minutes.is_none())
        {
            return Err(NoCopiesReason::CopiesOff);
        }
        let option = ServerOption::CopyEvery(ReplicationInterval::Minutes(COPY_MINUTES));
        self.has_other_host_for(server)
            .then_some(option)
            .ok_or(NoCopiesReason::NoOtherHost)
    }

    fn first_dataset(self) -> Result<&'a String, NoCopiesReason> {
        let is_open = |name: &&String| {
            self.copies()
                .repository(name)
                .is_none_or(|state| state.is_open)
        };
        match self.copies().defaults().map(|defaults| &defaults.backup) {
            Some(BackupTarget::Off) => Err(NoCopiesReason::BackupsOff),
            Some(BackupTarget::Dataset(name)) => Ok(name),
            Some(BackupTarget::Default) | None => self
                .copies()
                .datasets()
                .map(|dataset| &dataset.name)
                .find(is_open)
                .ok_or(NoCopiesReason::NoDataset),
        }
    }

    fn has_other_host_for(self, server: &Server) -> bool {
        let has_pool = |host| {
            let mut pools = self
                .inventory()
                .host(host)
                .into_iter()
                .flat_map(|engine_host| &engine_host.capabilities.pools);
            pools.any(|pool| Some(pool.kind) == self.inventory().store_of(server))
        };
        self.inventory().engine_hosts().any(|host| {
            host != server.place.host && !self.inventory().is_away(host) && has_pool(host)
        })
    }
}

impl Rules<'_> {
    /// Offers the first server's network to a new customer, and sets up copies of that server. Both
    /// are optional, so a step that the caller may not take is skipped instead of refused.
    pub(crate) fn set_up_first_server(self, customer: &str, wants_copies: bool) -> Decided {
        self.customer_rules()
            .require_customer(customer, Privilege::CustomerEdit)?;
        let Some(server) = self
            .inventory()
            .servers()
            .find(|server| server.profile.customer == customer)
        else {
            return Ok(Vec::new());
        };
        let mut events = Vec::new();
        let network = self.networks().networks_of(&server.profile).next();
        if let Some(network) = network.filter(|network| network.customer == SYSTEM) {
            events.extend(
                self.network_rules()
                    .offer_network_to(customer.to_owned(), &network.name)
                    .unwrap_or_default(),
            );
        }
        let is_missing = |is_backup: &bool| {
            self.tasks()
                .schedule_that_protects(server, *is_backup)
                .is_none()
        };
        let missing = [false, true].into_iter().filter(is_missing);
        let options = Vec::from_iter(
            missing
                .filter_map(|is_backup| self.tasks().option_that_protects(server, is_backup).ok()),
        );
        if wants_copies && !options.is_empty() {
            events.extend(
                self.server_rules()
                    .change_server(server.id, ServerChange::default(), options)
                    .unwrap_or_default(),
            );
        }
        Ok(events)
    }
}
