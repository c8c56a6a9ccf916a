//! A server's record, the phase that follows from it, and the list of all servers.

use std::collections::BTreeMap;
use std::net::IpAddr;

use log_format::event::{
    AllowedAddress, Condition, EngineKind, Feature, PoolRef, Selection, ServerAdopted,
    ServerObserved, ServerOption, ServerRanAlone, ServerSpec, Step, Stop, Subject, TaskKind,
};
use log_format::ids::{Epoch, HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Inventory;
use super::history::{EffectiveDefaults, History, TestTimes};

/// The most former addresses that stay reserved for one server.
const MAX_FORMER_ADDRESSES: usize = 256;

/// How many removed servers a cluster remembers. An export of an earlier one counts as foreign.
const MAX_REMOVED: usize = 4_096;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Vps")]
pub struct Server {
    pub id: ServerId,
    pub profile: ServerSpec,
    /// The host and pool that hold the server. Only that host may run it.
    pub place: PoolRef,
    /// Rises when the server changes host, so that outdated requests can be refused.
    pub epoch: Epoch,
    /// The server's previous host and pool, if it has moved.
    pub former_place: Option<PoolRef>,
    pub created_at: Timestamp,
    /// Whether the server should be running.
    pub is_on: bool,
    /// The grace period of the last requested stop, in seconds.
    pub stop_grace: u32,
    /// The longest grace period, in seconds, that the host may still apply when it stops the
    /// server.
    pub longest_grace: u32,
    /// Whether a change of the MAC address has yet to be applied to the running server.
    pub is_mac_live: bool,
    /// Whether the server may still run with former settings that can change while it runs.
    pub is_outdated: bool,
    /// Rises with each change that the server's host must apply, so that late reports are
    /// recognised.
    pub generation: u64,
    /// Whether the server's host has reported on the current generation.
    pub is_reconciled: bool,
    /// The state that the host last reported, and since when the server has been in it.
    pub condition: (Condition, Timestamp),
    /// How the server's last stop went.
    pub last_stop: Option<Stop>,
    /// When a restore test of one of the server's copies last passed.
    #[serde(rename = "drilled_at")]
    pub replica_tested_at: Option<Timestamp>,
    /// The times of the restore tests of the server's backups, by dataset.
    #[serde(rename = "proofs")]
    pub backup_tests: BTreeMap<String, TestTimes>,
    /// The server from which this one was restored, and whether it ever had schedules and copies.
    pub(crate) history: History,
    /// Since when the server may run without a lease although it is replicated.
    pub waived_at: Option<Timestamp>,
    /// Whether a user has switched the server off at a site, and it has not been started since.
    pub(crate) was_stopped_at_site: bool,
    /// The time and target host of each failover since a user last moved the server.
    pub(crate) failovers: Vec<(Timestamp, HostId)>,
    /// Addresses that were removed from the server, but that it may still be using.
    pub(crate) former_addresses: Vec<AllowedAddress>,
    /// The copies, backups and failover that follow from the defaults and the server's own
    /// settings.
    pub safety: EffectiveDefaults,
    /// The names of the schedules that select the server, in order.
    pub(crate) schedules: Vec<String>,
    /// The forwards and certificate names that the server lost in a restore, import, takeover or
    /// transfer. They stay listed until it gets them back or a user gives them up.
    #[serde(default)]
    pub lost: log_format::event::Reachability,
}

/// The lifecycle state of a server. It is not stored: [`Inventory::state_of`] computes it from the
/// server's tasks, its desired state and its host's last report. The usual transitions are:
///
/// ```text
/// Creating ──> Starting ──> Running ──> Stopping ──> Stopped
///                 ^                                     │
///                 └─────────────────────────────────────┘
/// ```
///
/// `Moving` and `Deleting` last as long as their task, and `Failed` until the next request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServerPhase {
    Creating,
    /// The server should run, but is not running yet.
    Starting,
    Running,
    /// The server was asked to stop, and has not stopped yet.
    Stopping,
    Stopped,
    /// The engine refused the last request for the server.
    Failed,
    /// The server is being moved to, or taken over by, another host.
    Moving,
    Deleting,
}

impl Server {
    /// Remembers the addresses that the new settings lack, until the host has applied them. Call
    /// this before the server gets these settings.
    pub(crate) fn remember_former_addresses(&mut self, after: &ServerSpec) {
        let all_addresses = |spec: &ServerSpec| {
            Vec::from_iter(ip_addresses(spec).chain(spec.allowed_addresses().iter().copied()))
        };
        let new_addresses = all_addresses(after);
        let former = &mut self.former_addresses;
        if self.is_on || !matches!(self.condition.0, Condition::Stopped(_)) {
            former.extend(all_addresses(&self.profile));
        }
        former.retain(|address| !new_addresses.contains(address));
        former.drain(..former.len().saturating_sub(MAX_FORMER_ADDRESSES));
    }

    /// Whether a schedule's selection includes this server.
    pub fn is_selected_by(&self, selection: &Selection) -> bool {
        match selection {
            Selection::All => true,
            Selection::Customer(customer) => *customer == self.profile.customer,
            Selection::Listed(servers) => servers.contains(&self.id),
        }
    }

    /// Whether the server was made from a backup or an export of another one.
    pub fn is_restored(&self) -> bool {
        self.history.ancestor != self.id
    }

    /// The id, name and customer by which events refer to this server.
    pub fn subject(&self) -> Subject {
        Subject {
            id: self.id,
            name: self.profile.name.clone(),
            customer: self.profile.customer.clone(),
        }
    }
}

impl ServerPhase {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Creating => "creating",
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Stopping => "stopping",
            Self::Stopped => "stopped",
            Self::Failed => "failed",
            Self::Moving => "moving",
            Self::Deleting => "deleting",
        }
    }
}

impl Inventory {
    /// Every server, in order of id.
    pub fn servers(&self) -> impl Iterator<Item = &Server> {
        self.servers.values()
    }

    /// Each address of a server, with that server.
    pub fn servers_with_address(&self) -> impl Iterator<Item = (IpAddr, &Server)> {
        self.servers().flat_map(|server| {
            server
                .profile
                .addresses()
                .map(move |address| (address.address, server))
        })
    }

    pub fn server(&self, id: ServerId) -> Option<&Server> {
        self.servers.get(&id)
    }

    pub(crate) fn server_mut(&mut self, id: ServerId) -> Option<&mut Server> {
        self.servers.get_mut(&id)
    }

    pub(crate) fn servers_mut(&mut self) -> impl Iterator<Item = &mut Server> {
        self.servers.values_mut()
    }

    /// Finds a server by its name.
    pub fn server_named(&self, name: &str) -> Option<&Server> {
        self.servers().find(|server| server.profile.name == name)
    }

    /// The state of a server, as its host last reported it.
    pub fn state_of(&self, server: &Server) -> ServerPhase {
        let mut tasks = self
            .open_tasks()
            .filter(|task| task.server() == Some(server.id));
        let task = tasks.rfind(|task| {
            task.controls_start_and_stop() || (task.changes_host() && !task.awaits_idle())
        });
        match (task, &server.condition.0) {
            (Some(task), _) if task.creates_server() => ServerPhase::Creating,
            (Some(task), _) if task.changes_host() => ServerPhase::Moving,
            (Some(task), _) if task.work == TaskKind::Delete => ServerPhase::Deleting,
            (Some(task), Condition::Running(_)) if task.step() == Some(Step::Stop) => {
                ServerPhase::Stopping
            }
            (Some(_), _) if server.is_on => ServerPhase::Starting,
            (Some(_), _) => ServerPhase::Stopped,
            (None, Condition::Failed(_)) if server.is_reconciled => ServerPhase::Failed,
            (None, Condition::Running(_)) if server.is_on => ServerPhase::Running,
            (None, Condition::Stopped(_)) if !server.is_on && server.is_reconciled => {
                ServerPhase::Stopped
            }
            (None, _) if server.is_on => ServerPhase::Starting,
            (None, _) => ServerPhase::Stopping,
        }
    }

    /// The id of every server, in order.
    pub(crate) fn server_ids(&self) -> impl Iterator<Item = ServerId> {
        self.servers.keys().copied()
    }

    /// Whether a running server has to be reconfigured for a change.
    pub(crate) fn applies_while_running(&self, before: &ServerSpec, after: &ServerSpec) -> bool {
        let is_of_port_or_disk = |option: &&ServerOption| !matches!(option, ServerOption::Cpus(_));
        match after.engine {
            EngineKind::Lxc => {
                after.engine_options().ne(before.engine_options())
                    || after.addresses().ne(before.addresses())
                    || (Feature::LiveMemory.is_enabled_at(self.level)
                        && after.memory_bytes != before.memory_bytes)
            }
            EngineKind::Qemu => after
                .engine_options()
                .filter(is_of_port_or_disk)
                .ne(before.engine_options().filter(is_of_port_or_disk)),
        }
    }

    /// Changes a server's desired state, and marks it as not yet confirmed by its host.
    pub(crate) fn change_desired_state(&mut self, id: ServerId, change: impl FnOnce(&mut Server)) {
        if let Some(server) = self.servers.get_mut(&id) {
            change(server);
            server.generation += 1;
            server.is_reconciled = false;
        }
    }

    pub(crate) fn apply_server_observed(
        &mut self,
        ServerObserved { subject, condition }: &ServerObserved,
        at: Timestamp,
    ) {
        let Some(server) = self.servers.get_mut(&subject.id) else {
            return;
        };
        let is_same =
            std::mem::discriminant(&server.condition.0) == std::mem::discriminant(condition);
        server.condition = (
            condition.clone(),
            if is_same { server.condition.1 } else { at },
        );
        // A host applies new addresses first, and a new MAC address in a second request.
        server.is_mac_live &= server.is_outdated && !matches!(condition, Condition::Stopped(_));
        server.is_outdated &= matches!(condition, Condition::Failed(_));
        server.is_reconciled = true;
        // A VM keeps its addresses until its next start.
        let is_applied =
            matches!(condition, Condition::Running(_)) && server.profile.engine == EngineKind::Lxc;
        if is_applied || matches!(condition, Condition::Stopped(_)) {
            server.former_addresses.clear();
        }
        if server.is_mac_live && !server.is_outdated {
            server.generation += 1;
            server.is_reconciled = false;
        }
        if let Condition::Stopped(stop) = condition {
            server.last_stop = stop.or(server.last_stop);
            server.longest_grace = server.profile.grace_seconds;
        }
    }

    pub(crate) fn server_count(&self) -> usize {
        self.servers.len()
    }

    /// Whether a server is among the most recently removed ones, which are known to be off.
    pub(crate) fn was_removed(&self, id: ServerId) -> bool {
        self.removed_servers.contains(&id)
    }

    pub(crate) fn add_server(&mut self, server: Server) {
        self.servers.insert(server.id, server);
    }

    /// Removes a server with all that refers to it here, apart from its snapshots and leftovers.
    pub(crate) fn remove_server(&mut self, id: ServerId) -> Option<Server> {
        if self.has(Feature::AddressProbes) {
            if self.removed_servers.len() == MAX_REMOVED {
                self.removed_servers.pop_front();
            }
            self.removed_servers.push_back(id);
        }
        self.service_facts.remove(&id);
        for drain in self.drains.values_mut() {
            drain.forget_server(id);
        }
        let removed = self.servers.remove(&id);
        self.forget_tasks_of_gone_servers();
        removed
    }

    pub(crate) fn apply_server_adopted(&mut self, adopted: &ServerAdopted) {
        if let Some(server) = self.server_mut(adopted.subject.id) {
            server.epoch = adopted.epoch;
        }
    }

    pub(crate) fn apply_server_ran_alone(&mut self, ran: &ServerRanAlone) {
        self.change_desired_state(ran.subject.id, |server| server.epoch = ran.epoch);
    }
}

pub(crate) fn ip_addresses(spec: &ServerSpec) -> impl Iterator<Item = AllowedAddress> {
    spec.addresses()
        .map(|address| AllowedAddress::Range(address.address.into()))
}
