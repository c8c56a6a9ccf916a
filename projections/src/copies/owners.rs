//! Which customer owns a server's copies, and how they pass to another.

use std::collections::BTreeSet;

use log_format::event::ServerChanged;
use log_format::ids::ServerId;

use super::{Copies, Fold};

impl Copies<'_> {
    /// The servers of which a customer has snapshots, a kept record or an abandoned volume.
    pub(crate) fn servers_with_data_of(self, customer: &str) -> BTreeSet<ServerId> {
        let copies = self
            .inventory()
            .points()
            .map(|point| (point.server, &point.profile));
        let kept = self
            .kept_records()
            .filter(|kept| self.inventory().server(kept.server.id).is_none())
            .map(|kept| (kept.server.id, &kept.server.profile));
        let abandoned = self.state.abandoned.values().map(|(id, spec)| (*id, spec));
        let specs = copies.chain(kept).chain(abandoned);
        specs
            .filter(|(_, spec)| spec.customer == customer)
            .map(|(id, _)| id)
            .collect()
    }
}

impl Fold<'_> {
    /// Transfers a server's copies to its new customer.
    pub(crate) fn hand_over_copies(&mut self, changed: &ServerChanged) {
        let customer = &changed.after.customer;
        if changed.before.customer != *customer {
            for point in self.inventory_mut().points_of_mut(changed.server) {
                point.profile.customer.clone_from(customer);
            }
        }
        for (_, spec) in self
            .state
            .abandoned
            .values_mut()
            .filter(|(id, _)| *id == changed.server)
        {
            spec.customer.clone_from(customer);
        }
    }

    /// Gives a customer the data of those of these servers that no longer exist.
    pub(crate) fn transfer_data(&mut self, servers: &BTreeSet<ServerId>, customer: &str) {
        let gone = self.gone_among(servers);
        let points = self
            .networks
            .inventory_mut()
            .points_of_deleted_mut()
            .filter(|point| gone.contains(&point.server))
            .map(|point| &mut point.profile);
        let kept = self
            .state
            .kept_servers
            .by_id
            .iter_mut()
            .filter(|(id, _)| gone.contains(id))
            .map(|(_, kept)| &mut kept.server.profile);
        let abandoned = self
            .state
            .abandoned
            .values_mut()
            .filter(|(id, _)| gone.contains(id))
            .map(|(_, spec)| spec);
        for spec in points.chain(kept).chain(abandoned) {
            customer.clone_into(&mut spec.customer);
        }
    }

    /// Forgets the kept records and abandoned volumes of these servers, unless they exist.
    pub(crate) fn forget_data(&mut self, servers: &BTreeSet<ServerId>) {
        let gone = self.gone_among(servers);
        self.state.abandoned.retain(|_, (id, _)| !gone.contains(id));
        self.state
            .kept_servers
            .by_id
            .retain(|id, _| !gone.contains(id));
    }

    fn gone_among(&self, servers: &BTreeSet<ServerId>) -> BTreeSet<ServerId> {
        servers
            .iter()
            .copied()
            .filter(|id| self.inventory().server(*id).is_none())
            .collect()
    }

    /// Forgets the settings that still name a removed customer.
    pub(crate) fn forget_customer(&mut self, customer: &str) {
        self.state
            .remembered
            .specs
            .retain(|_, spec| spec.customer != customer);
        self.state
            .abandoned
            .retain(|_, (_, spec)| spec.customer != customer);
    }
}
