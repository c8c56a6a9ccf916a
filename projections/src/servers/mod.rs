//! The life of a server: its creation, settings, power, service, outages and deletion.
//!
//! A deleted server is *kept* for some days, in which it can be undeleted, and is then *purged*. A
//! *manifest* holds the settings that come with a server from outside the cluster. They are checked
//! like a user's input, and never loosen a *guard*, which is a restriction that only the provider
//! may lift. A copy of a server gets the *trunks* of its original only if that cannot be running,
//! or a user asks for them. A server has at most one open outage.

mod adoption;
pub mod alerts;
mod certificates;
mod changes;
mod command;
mod creation;
mod deletion;
mod dialling;
pub(crate) mod event_text;
mod fold;
mod forwards;
mod guards;
mod guests;
mod images;
mod incoming;
mod outage_records;
mod outages;
mod phones_back;
pub mod plan;
mod pools;
mod power;
mod reachability;
mod restore_tests;
mod service;
mod snapshots;
mod source_points;
mod test_calls;
mod toll_fraud;
mod trunks;
mod upgrades;

use serde::{Deserialize, Serialize};

use crate::copies::{self, Copies};
use crate::customers::{self, Customers};
use crate::inventory::{self, Inventory};
use crate::networks::{self, Networks};
use crate::sites::{self, Sites};

pub(crate) use alerts::phones::System;
pub use alerts::phones::{FaultySide, PhoneFacts};
pub use alerts::reachability::{forwards_lost_text, names_lost_text};
pub use command::{
    FoundRecoveryPoint, IncomingServer, NewClone, NewImage, NewImport, NewRestore, NewServer,
    SealedSetup, ServerChange, TestCallCommand,
};
pub use deletion::KEPT_FOR;
pub use dialling::HomeSource;
pub use guards::dropped_settings;
pub(crate) use guests::check_access;
pub(crate) use outage_records::cause_of;
pub use outage_records::{Downtime, OutageRecord, Outages};
pub(crate) use reachability::Origin;
pub use service::MAX_RESTARTS_WHEN_SILENT;
pub use test_calls::{TEST_CALL_RETRY, check_test_account, no_test_account_text};
pub use toll_fraud::TollGap;
pub(crate) use trunks::trunks_off_after_export;

/// The part of the state that only this folder reads and changes directly.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct State {
    outages: Outages,
}

/// Answers questions from this subject's state, and from the subjects that it builds on.
#[derive(Debug, Clone, Copy)]
pub struct Servers<'a> {
    state: &'a State,
    customers: Customers<'a>,
}

/// Applies events to this subject's state, and to the subjects that it builds on.
pub(crate) struct Fold<'a> {
    state: &'a mut State,
    customers: customers::Fold<'a>,
}

/// Decides this subject's commands.
#[derive(Clone, Copy)]
pub(crate) struct Rules<'a> {
    pub(crate) base: &'a inventory::Rules<'a>,
    pub(crate) servers: Servers<'a>,
}

impl<'a> Servers<'a> {
    pub(crate) fn new(state: &'a State, customers: Customers<'a>) -> Self {
        Self { state, customers }
    }

    pub fn inventory(self) -> &'a Inventory {
        self.customers.inventory()
    }

    pub fn sites(self) -> Sites<'a> {
        self.customers.sites()
    }

    pub fn networks(self) -> Networks<'a> {
        self.customers.networks()
    }

    pub fn copies(self) -> Copies<'a> {
        self.customers.copies()
    }

    pub fn customers(self) -> Customers<'a> {
        self.customers
    }
}

impl<'a> Fold<'a> {
    pub(crate) fn new(state: &'a mut State, customers: customers::Fold<'a>) -> Self {
        Self { state, customers }
    }

    pub(crate) fn servers(&self) -> Servers<'_> {
        Servers::new(self.state, self.customers())
    }

    pub(crate) fn inventory(&self) -> &Inventory {
        self.customers.inventory()
    }

    pub(crate) fn inventory_mut(&mut self) -> &mut Inventory {
        self.customers.inventory_mut()
    }

    pub(crate) fn sites(&self) -> Sites<'_> {
        self.customers.sites()
    }

    pub(crate) fn sites_mut(&mut self) -> &mut sites::Fold<'a> {
        self.customers.sites_mut()
    }

    pub(crate) fn networks(&self) -> Networks<'_> {
        self.customers.networks()
    }

    pub(crate) fn networks_mut(&mut self) -> &mut networks::Fold<'a> {
        self.customers.networks_mut()
    }

    pub(crate) fn copies(&self) -> Copies<'_> {
        self.customers.copies()
    }

    pub(crate) fn copies_mut(&mut self) -> &mut copies::Fold<'a> {
        self.customers.copies_mut()
    }

    pub(crate) fn customers(&self) -> Customers<'_> {
        self.customers.customers()
    }

    pub(crate) fn customers_mut(&mut self) -> &mut customers::Fold<'a> {
        &mut self.customers
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn servers(self) -> Servers<'a> {
        self.servers
    }

    pub(crate) fn inventory(self) -> &'a Inventory {
        self.servers.inventory()
    }

    pub(crate) fn sites(self) -> Sites<'a> {
        self.servers.sites()
    }

    pub(crate) fn site_rules(self) -> sites::Rules<'a> {
        sites::Rules {
            base: self.base,
            sites: self.sites(),
        }
    }

    pub(crate) fn networks(self) -> Networks<'a> {
        self.servers.networks()
    }

    pub(crate) fn network_rules(self) -> networks::Rules<'a> {
        networks::Rules {
            base: self.base,
            networks: self.networks(),
        }
    }

    pub(crate) fn copies(self) -> Copies<'a> {
        self.servers.copies()
    }

    pub(crate) fn copy_rules(self) -> copies::Rules<'a> {
        copies::Rules {
            base: self.base,
            copies: self.copies(),
        }
    }

    pub(crate) fn customers(self) -> Customers<'a> {
        self.servers.customers()
    }

    pub(crate) fn customer_rules(self) -> customers::Rules<'a> {
        customers::Rules {
            base: self.base,
            customers: self.customers(),
        }
    }
}
