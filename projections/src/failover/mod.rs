//! Leaving a host: moves, takeovers, drains, and the leases that make a takeover safe.
//!
//! A server must never be on the network twice. So a takeover waits until the old host has stopped
//! the server or its lease has ended, unless an administrator forces it. A *standby* is a host that
//! could take a server over. A lease is *waived* where it would enable no failover. A server is
//! *armed* if its gateway can renew its lease without the majority; a standby then has to *claim*
//! it on the guest network.

pub(crate) mod alerts;
mod alone;
mod automatic;
mod drain;
pub(crate) mod event_text;
mod failback;
mod faults;
mod fencing_text;
mod forecast;
mod gateway;
mod last_changes;
mod leases;
mod live;
mod moves;
mod outages;
pub mod plan;
mod reinstalled;
mod removal;
mod site_takeover;
mod spread;
mod switch;
mod waiting;
mod words;

use std::sync::OnceLock;

use log_format::event::FenceStage;
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use crate::copies::{self, Copies};
use crate::customers::{self, Customers};
use crate::inventory::{self, Inventory};
use crate::networks::{self, Networks};
use crate::servers::{self, Servers};
use crate::sites::{self, Sites};

pub(crate) use alerts::hosts_away::with_outcomes;
pub(crate) use alerts::outcomes::failover_outcome;
pub use alerts::outcomes::{FailoverOutcome, is_former_host};
pub use automatic::{FailoverHold, MAX_FAILOVERS_AN_HOUR};
pub use drain::DrainState;
pub use fencing_text::MajorityReason;
pub use forecast::{ManualReason, Survival};
pub use gateway::FenceGap;
pub(crate) use live::plan_arrival_check;
pub(crate) use moves::server_moved_event;
pub(crate) use plan::leases::promises::Promises;
pub use removal::HostTies;
pub use spread::{MAX_BALANCE_MOVES, MoveReason};

/// The part of the state that only this folder reads and changes directly.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct State {
    /// The stages of fencing that are due, computed at their first use after an event.
    #[serde(skip)]
    stages_due: OnceLock<Vec<(ServerId, FenceStage)>>,
}

/// Answers questions from this subject's state, and from the subjects that it builds on.
#[derive(Debug, Clone, Copy)]
pub struct Failover<'a> {
    state: &'a State,
    servers: Servers<'a>,
}

/// Applies events to this subject's state, and to the subjects that it builds on.
pub(crate) struct Fold<'a> {
    state: &'a mut State,
    servers: servers::Fold<'a>,
}

/// Decides this subject's commands.
#[derive(Clone, Copy)]
pub(crate) struct Rules<'a> {
    pub(crate) base: &'a inventory::Rules<'a>,
    pub(crate) failover: Failover<'a>,
}

impl<'a> Failover<'a> {
    pub(crate) fn new(state: &'a State, servers: Servers<'a>) -> Self {
        Self { state, servers }
    }

    pub fn inventory(self) -> &'a Inventory {
        self.servers.inventory()
    }

    pub fn sites(self) -> Sites<'a> {
        self.servers.sites()
    }

    pub fn networks(self) -> Networks<'a> {
        self.servers.networks()
    }

    pub fn copies(self) -> Copies<'a> {
        self.servers.copies()
    }

    pub fn customers(self) -> Customers<'a> {
        self.servers.customers()
    }

    pub fn servers(self) -> Servers<'a> {
        self.servers
    }
}

impl<'a> Fold<'a> {
    pub(crate) fn new(state: &'a mut State, servers: servers::Fold<'a>) -> Self {
        Self { state, servers }
    }

    pub(crate) fn failover(&self) -> Failover<'_> {
        Failover::new(self.state, self.servers())
    }

    pub(crate) fn inventory(&self) -> &Inventory {
        self.servers.inventory()
    }

    pub(crate) fn inventory_mut(&mut self) -> &mut Inventory {
        self.servers.inventory_mut()
    }

    pub(crate) fn sites_mut(&mut self) -> &mut sites::Fold<'a> {
        self.servers.sites_mut()
    }

    pub(crate) fn networks(&self) -> Networks<'_> {
        self.servers.networks()
    }

    pub(crate) fn networks_mut(&mut self) -> &mut networks::Fold<'a> {
        self.servers.networks_mut()
    }

    pub(crate) fn copies(&self) -> Copies<'_> {
        self.servers.copies()
    }

    pub(crate) fn copies_mut(&mut self) -> &mut copies::Fold<'a> {
        self.servers.copies_mut()
    }

    pub(crate) fn customers_mut(&mut self) -> &mut customers::Fold<'a> {
        self.servers.customers_mut()
    }

    pub(crate) fn servers(&self) -> Servers<'_> {
        self.servers.servers()
    }

    pub(crate) fn servers_mut(&mut self) -> &mut servers::Fold<'a> {
        &mut self.servers
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn failover(self) -> Failover<'a> {
        self.failover
    }

    pub(crate) fn inventory(self) -> &'a Inventory {
        self.failover.inventory()
    }

    pub(crate) fn sites(self) -> Sites<'a> {
        self.failover.sites()
    }

    pub(crate) fn site_rules(self) -> sites::Rules<'a> {
        sites::Rules {
            base: self.base,
            sites: self.sites(),
        }
    }

    pub(crate) fn networks(self) -> Networks<'a> {
        self.failover.networks()
    }

    pub(crate) fn network_rules(self) -> networks::Rules<'a> {
        networks::Rules {
            base: self.base,
            networks: self.networks(),
        }
    }

    pub(crate) fn copies(self) -> Copies<'a> {
        self.failover.copies()
    }

    pub(crate) fn copy_rules(self) -> copies::Rules<'a> {
        copies::Rules {
            base: self.base,
            copies: self.copies(),
        }
    }

    pub(crate) fn customers(self) -> Customers<'a> {
        self.failover.customers()
    }

    pub(crate) fn servers(self) -> Servers<'a> {
        self.failover.servers()
    }

    pub(crate) fn server_rules(self) -> servers::Rules<'a> {
        servers::Rules {
            base: self.base,
            servers: self.servers(),
        }
    }
}
