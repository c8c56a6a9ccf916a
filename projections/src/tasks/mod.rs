//! How a task goes from step to step, and what follows from its end. See docs/internals/tasks.md.
//!
//! A host performs a task's current step and reports the result. The rules turn that report into
//! events, from which the next step follows. Reports are repeated until they are in the log, so a
//! late or duplicate one changes nothing.
//!
//! Other work that takes several log entries is here too, since it draws on all subjects: the
//! removal of a customer, and batches. A *batch* does the same work for many servers, with one
//! *item* for each. This subject has no state of its own: the inventory lists tasks and batches.

pub(crate) mod alerts;
mod batches;
mod causes;
mod command;
mod customer_removal;
mod due;
mod endings;
pub(crate) mod event_text;
mod first_server;
mod fold;
mod idle;
pub mod plan;
mod reports;
mod steps;
mod updates;

use crate::copies::{self, Copies};
use crate::customers::{self, Customers};
use crate::failover::{self, Failover};
use crate::inventory::{self, Inventory};
use crate::networks::{self, Networks};
use crate::servers::{self, Servers};
use crate::sites::{self, Sites};

pub use batches::MAX_BATCH_SERVERS;
pub use causes::Causes;
pub use command::{BatchCommand, IdleWork};
pub(crate) use customer_removal::customer_kept_event;
pub use first_server::NoCopiesReason;
pub use idle::DEFAULT_DEADLINE_SECONDS;
pub use updates::{DEFAULT_AT_ONCE, DEFAULT_TIMEOUT_SECONDS, MAX_AT_ONCE, MAX_TIMEOUT_SECONDS};

/// Answers questions from this subject's state, and from the subjects that it builds on.
#[derive(Debug, Clone, Copy)]
pub struct Tasks<'a> {
    failover: Failover<'a>,
}

/// Applies events to this subject's state, and to the subjects that it builds on.
pub(crate) struct Fold<'a> {
    failover: failover::Fold<'a>,
}

/// Decides this subject's commands.
#[derive(Clone, Copy)]
pub(crate) struct Rules<'a> {
    pub(crate) base: &'a inventory::Rules<'a>,
    pub(crate) tasks: Tasks<'a>,
}

impl<'a> Tasks<'a> {
    pub(crate) fn new(failover: Failover<'a>) -> Self {
        Self { failover }
    }

    pub fn inventory(self) -> &'a Inventory {
        self.failover.inventory()
    }

    pub fn sites(self) -> Sites<'a> {
        self.failover.sites()
    }

    pub fn networks(self) -> Networks<'a> {
        self.failover.networks()
    }

    pub fn copies(self) -> Copies<'a> {
        self.failover.copies()
    }

    pub fn customers(self) -> Customers<'a> {
        self.failover.customers()
    }

    pub fn servers(self) -> Servers<'a> {
        self.failover.servers()
    }

    pub fn failover(self) -> Failover<'a> {
        self.failover
    }
}

impl<'a> Fold<'a> {
    pub(crate) fn new(failover: failover::Fold<'a>) -> Self {
        Self { failover }
    }

    pub(crate) fn inventory(&self) -> &Inventory {
        self.failover.inventory()
    }

    pub(crate) fn inventory_mut(&mut self) -> &mut Inventory {
        self.failover.inventory_mut()
    }

    pub(crate) fn sites_mut(&mut self) -> &mut sites::Fold<'a> {
        self.failover.sites_mut()
    }

    pub(crate) fn copies(&self) -> Copies<'_> {
        self.failover.copies()
    }

    pub(crate) fn copies_mut(&mut self) -> &mut copies::Fold<'a> {
        self.failover.copies_mut()
    }

    pub(crate) fn servers_mut(&mut self) -> &mut servers::Fold<'a> {
        self.failover.servers_mut()
    }

    pub(crate) fn failover(&self) -> Failover<'_> {
        self.failover.failover()
    }

    pub(crate) fn failover_mut(&mut self) -> &mut failover::Fold<'a> {
        &mut self.failover
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn tasks(self) -> Tasks<'a> {
        self.tasks
    }

    pub(crate) fn inventory(self) -> &'a Inventory {
        self.tasks.inventory()
    }

    pub(crate) fn sites(self) -> Sites<'a> {
        self.tasks.sites()
    }

    pub(crate) fn site_rules(self) -> sites::Rules<'a> {
        sites::Rules {
            base: self.base,
            sites: self.sites(),
        }
    }

    pub(crate) fn networks(self) -> Networks<'a> {
        self.tasks.networks()
    }

    pub(crate) fn network_rules(self) -> networks::Rules<'a> {
        networks::Rules {
            base: self.base,
            networks: self.networks(),
        }
    }

    pub(crate) fn copies(self) -> Copies<'a> {
        self.tasks.copies()
    }

    pub(crate) fn copy_rules(self) -> copies::Rules<'a> {
        copies::Rules {
            base: self.base,
            copies: self.copies(),
        }
    }

    pub(crate) fn customers(self) -> Customers<'a> {
        self.tasks.customers()
    }

    pub(crate) fn customer_rules(self) -> customers::Rules<'a> {
        customers::Rules {
            base: self.base,
            customers: self.customers(),
        }
    }

    pub(crate) fn servers(self) -> Servers<'a> {
        self.tasks.servers()
    }

    pub(crate) fn server_rules(self) -> servers::Rules<'a> {
        servers::Rules {
            base: self.base,
            servers: self.servers(),
        }
    }

    pub(crate) fn failover(self) -> Failover<'a> {
        self.tasks.failover()
    }

    pub(crate) fn failover_rules(self) -> failover::Rules<'a> {
        failover::Rules {
            base: self.base,
            failover: self.failover(),
        }
    }
}
