//! The state of all subjects, and access to each one's view and fold.

use std::collections::BTreeSet;

use log_format::ids::SecretId;
use serde::{Deserialize, Serialize};

use crate::copies::{self, Copies};
use crate::customers::{self, Customers};
use crate::failover::{self, Failover};
use crate::inventory::Inventory;
use crate::model::state::Model;
use crate::networks::{self, Networks};
use crate::servers::{self, Servers};
use crate::sites::{self, Sites};
use crate::tasks::{self, Tasks};

/// The state of servers and all that belongs to them: one part for each subject.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Compute {
    pub(super) inventory: Inventory,
    pub(super) sites: sites::State,
    pub(super) networks: networks::State,
    pub(super) copies: copies::State,
    pub(super) customers: customers::State,
    pub(super) servers: servers::State,
    pub(super) failover: failover::State,
}

impl Compute {
    pub fn inventory(&self) -> &Inventory {
        &self.inventory
    }

    pub(crate) fn inventory_mut(&mut self) -> &mut Inventory {
        &mut self.inventory
    }

    pub fn sites(&self) -> Sites<'_> {
        Sites::new(&self.sites, self.inventory())
    }

    pub(crate) fn sites_mut(&mut self) -> sites::Fold<'_> {
        sites::Fold::new(&mut self.sites, &mut self.inventory)
    }

    pub fn networks(&self) -> Networks<'_> {
        Networks::new(&self.networks, self.sites())
    }

    pub(crate) fn networks_mut(&mut self) -> networks::Fold<'_> {
        let sites = sites::Fold::new(&mut self.sites, &mut self.inventory);
        networks::Fold::new(&mut self.networks, sites)
    }

    pub fn copies(&self) -> Copies<'_> {
        Copies::new(&self.copies, self.networks())
    }

    pub(crate) fn copies_mut(&mut self) -> copies::Fold<'_> {
        let sites = sites::Fold::new(&mut self.sites, &mut self.inventory);
        let networks = networks::Fold::new(&mut self.networks, sites);
        copies::Fold::new(&mut self.copies, networks)
    }

    pub fn customers(&self) -> Customers<'_> {
        Customers::new(&self.customers, self.copies())
    }

    pub(crate) fn customers_mut(&mut self) -> customers::Fold<'_> {
        let sites = sites::Fold::new(&mut self.sites, &mut self.inventory);
        let networks = networks::Fold::new(&mut self.networks, sites);
        let copies = copies::Fold::new(&mut self.copies, networks);
        customers::Fold::new(&mut self.customers, copies)
    }

    pub fn servers(&self) -> Servers<'_> {
        Servers::new(&self.servers, self.customers())
    }

    pub(crate) fn servers_mut(&mut self) -> servers::Fold<'_> {
        let sites = sites::Fold::new(&mut self.sites, &mut self.inventory);
        let networks = networks::Fold::new(&mut self.networks, sites);
        let copies = copies::Fold::new(&mut self.copies, networks);
        let customers = customers::Fold::new(&mut self.customers, copies);
        servers::Fold::new(&mut self.servers, customers)
    }

    pub fn failover(&self) -> Failover<'_> {
        Failover::new(&self.failover, self.servers())
    }

    pub(crate) fn failover_mut(&mut self) -> failover::Fold<'_> {
        let sites = sites::Fold::new(&mut self.sites, &mut self.inventory);
        let networks = networks::Fold::new(&mut self.networks, sites);
        let copies = copies::Fold::new(&mut self.copies, networks);
        let customers = customers::Fold::new(&mut self.customers, copies);
        let servers = servers::Fold::new(&mut self.servers, customers);
        failover::Fold::new(&mut self.failover, servers)
    }

    pub fn tasks(&self) -> Tasks<'_> {
        Tasks::new(self.failover())
    }

    pub(crate) fn tasks_mut(&mut self) -> tasks::Fold<'_> {
        let sites = sites::Fold::new(&mut self.sites, &mut self.inventory);
        let networks = networks::Fold::new(&mut self.networks, sites);
        let copies = copies::Fold::new(&mut self.copies, networks);
        let customers = customers::Fold::new(&mut self.customers, copies);
        let servers = servers::Fold::new(&mut self.servers, customers);
        let failover = failover::Fold::new(&mut self.failover, servers);
        tasks::Fold::new(failover)
    }
}

impl Compute {
    /// The ids of the keys that decrypt the root passwords of running tasks, and the secrets of
    /// repositories and sites.
    pub fn secret_keys(&self) -> BTreeSet<SecretId> {
        let of_sites = self.sites().all().map(|state| state.site.key.key);
        self.inventory()
            .keys_of_tasks()
            .chain(self.tasks().keys_of_updates())
            .chain(self.customers().keys_of_test_accounts())
            .chain(self.copies().keys_of_repositories())
            .chain(of_sites)
            .chain(
                self.failover()
                    .networks()
                    .frame_key()
                    .map(|sealed| sealed.key),
            )
            .chain(self.networks().keys_of_certificates())
            .collect()
    }
}

impl Model {
    /// Whether a safe default is due, so that the leader should submit `Report::FirstDefaults`.
    pub fn lacks_safe_defaults(&self) -> bool {
        self.compute()
            .servers()
            .awaits_safe_default(self.settings())
    }
}
