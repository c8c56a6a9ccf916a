//! Customers: their quotas, limits, usage, own lists, suspension and removal.
//!
//! The provider's own servers belong to the customer `system`, which has no quotas. Quotas are
//! checked against the events of a decision, so that no command gets round them. A removed customer
//! is *kept* for some days, in which the removal can be undone. Its name is free at once, and a
//! later customer of that name never gets its data or its records.

mod addresses;
mod calls;
mod command;
mod contents;
mod description;
pub(crate) mod event_text;
mod fold;
mod kept;
mod kept_servers;
mod lifecycle;
mod limits;
mod lists;
pub mod meter;
mod owners;
mod quotas;
mod transfer;
mod usage;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::event::{CallRecordsSet, CustomerDescribed, CustomerTollFraudSet, Resource};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use self::kept::Kept;
use self::limits::CustomerLimits;
use self::lists::AllLists;
use crate::copies::{self, Copies};
use crate::inventory::{self, Inventory};
use crate::networks::{self, Networks};
use crate::sites::{self, Sites};

pub use command::{
    CustomerCommand, DescriptionChange, NetworkOffer, RecordedSystem, RetentionChange,
};
pub use contents::Contents;
pub(crate) use event_text::purge_reason;
pub use kept::{CustomerStage, KeptCustomer};
pub(crate) use kept::{KeptNetwork, KeptSchedule};
pub use lists::{CustomerEntry, CustomerLists, MAX_CUSTOMER_ENTRIES, Unblock};
pub use owners::FormerCalls;
pub use quotas::{amount_text, default_quota};
pub(crate) use usage::MAX_MONTHS;
pub use usage::{CustomerUsage, Month, UsageBook};

/// The part of the state that only this folder reads and changes directly.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct State {
    /// The quotas that the provider has set, by customer.
    quotas: BTreeMap<String, BTreeMap<Resource, u64>>,
    kept: Kept,
    /// The customer that has each server's address, and since when.
    holders: BTreeMap<IpAddr, (String, Timestamp)>,
    lists: AllLists,
    /// The customers that are being removed.
    removals: BTreeSet<String>,
    usage: UsageBook,
    #[serde(rename = "terms")]
    customer_limits: CustomerLimits,
    /// What the provider has written about customers.
    descriptions: BTreeMap<String, CustomerDescribed>,
    /// The call retention settings of each customer, and of the cluster under `None`.
    call_records: BTreeMap<Option<String>, CallRecordsSet>,
    /// The response to toll fraud for each customer.
    #[serde(rename = "tolls")]
    toll_fraud_settings: BTreeMap<String, CustomerTollFraudSet>,
}

/// Answers questions from this subject's state, and from the subjects that it builds on.
#[derive(Debug, Clone, Copy)]
pub struct Customers<'a> {
    state: &'a State,
    copies: Copies<'a>,
}

/// Applies events to this subject's state, and to the subjects that it builds on.
pub(crate) struct Fold<'a> {
    state: &'a mut State,
    copies: copies::Fold<'a>,
}

/// Decides this subject's commands.
#[derive(Clone, Copy)]
pub(crate) struct Rules<'a> {
    pub(crate) base: &'a inventory::Rules<'a>,
    pub(crate) customers: Customers<'a>,
}

impl<'a> Customers<'a> {
    pub(crate) fn new(state: &'a State, copies: Copies<'a>) -> Self {
        Self { state, copies }
    }

    pub fn inventory(self) -> &'a Inventory {
        self.copies.inventory()
    }

    pub fn sites(self) -> Sites<'a> {
        self.copies.sites()
    }

    pub fn networks(self) -> Networks<'a> {
        self.copies.networks()
    }

    pub fn copies(self) -> Copies<'a> {
        self.copies
    }
}

impl<'a> Fold<'a> {
    pub(crate) fn new(state: &'a mut State, copies: copies::Fold<'a>) -> Self {
        Self { state, copies }
    }

    pub(crate) fn customers(&self) -> Customers<'_> {
        Customers::new(self.state, self.copies())
    }

    pub(crate) fn inventory(&self) -> &Inventory {
        self.copies.inventory()
    }

    pub(crate) fn inventory_mut(&mut self) -> &mut Inventory {
        self.copies.inventory_mut()
    }

    pub(crate) fn sites(&self) -> Sites<'_> {
        self.copies.sites()
    }

    pub(crate) fn sites_mut(&mut self) -> &mut sites::Fold<'a> {
        self.copies.sites_mut()
    }

    pub(crate) fn networks(&self) -> Networks<'_> {
        self.copies.networks()
    }

    pub(crate) fn networks_mut(&mut self) -> &mut networks::Fold<'a> {
        self.copies.networks_mut()
    }

    pub(crate) fn copies(&self) -> Copies<'_> {
        self.copies.copies()
    }

    pub(crate) fn copies_mut(&mut self) -> &mut copies::Fold<'a> {
        &mut self.copies
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn customers(self) -> Customers<'a> {
        self.customers
    }

    pub(crate) fn inventory(self) -> &'a Inventory {
        self.customers.inventory()
    }

    pub(crate) fn sites(self) -> Sites<'a> {
        self.customers.sites()
    }

    pub(crate) fn site_rules(self) -> sites::Rules<'a> {
        sites::Rules {
            base: self.base,
            sites: self.sites(),
        }
    }

    pub(crate) fn networks(self) -> Networks<'a> {
        self.customers.networks()
    }

    pub(crate) fn network_rules(self) -> networks::Rules<'a> {
        networks::Rules {
            base: self.base,
            networks: self.networks(),
        }
    }

    pub(crate) fn copies(self) -> Copies<'a> {
        self.customers.copies()
    }
}
