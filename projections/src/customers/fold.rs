//! Applies to the state of customers the events about accounts, servers, snapshots and hosts.

use log_format::event::{AccountEvent, CustomerSuspended, Feature, HostCapabilitiesReported};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use super::Fold;
use super::kept::CustomerStage;

impl Fold<'_> {
    pub(crate) fn evolve_customer(&mut self, event: &AccountEvent) {
        if let AccountEvent::CustomerCreated(created) = event {
            self.add_customer(&created.customer);
        } else if let AccountEvent::CustomerRemoved(removed) = event {
            self.remove_customer(&removed.customer);
        } else if let AccountEvent::CustomerSuspended(suspended) = event {
            self.apply_suspension(suspended);
        } else if let AccountEvent::RoleRemoved(removed) = event {
            self.keep_role(&removed.role);
        } else if let AccountEvent::CustomerResumed(resumed) = event {
            self.state.removals.remove(&resumed.customer);
            self.drop_removal(&resumed.customer);
            self.state
                .customer_limits
                .suspended
                .remove(&resumed.customer);
        }
    }

    fn add_customer(&mut self, customer: &str) {
        self.state.usage.add_customer(customer);
        if self.inventory().has(Feature::CustomerLimits) {
            self.state
                .customer_limits
                .with_share
                .insert(customer.to_owned());
        }
    }

    fn remove_customer(&mut self, customer: &str) {
        self.transfer_data_to_provider(customer);
        self.state.usage.remove_customer(customer);
        self.state.customer_limits.of_customers.remove(customer);
        self.state.customer_limits.of_deleted.remove(customer);
        self.state.customer_limits.with_share.remove(customer);
        self.state.customer_limits.suspended.remove(customer);
        self.state.quotas.remove(customer);
        self.state.descriptions.remove(customer);
        self.state.call_records.remove(&Some(customer.to_owned()));
        self.state.toll_fraud_settings.remove(customer);
        self.state.lists.remove_customer(customer);
        self.state.removals.remove(customer);
        self.copies_mut().forget_customer(customer);
        self.networks_mut().forget_customer(customer);
        self.inventory_mut().withdraw_offers(customer);
        self.inventory_mut().set_home_country(Some(customer), None);
    }

    fn apply_suspension(&mut self, suspended: &CustomerSuspended) {
        if suspended.is_removed {
            self.state.removals.insert(suspended.customer.clone());
        }
        self.state
            .customer_limits
            .suspended
            .insert(suspended.customer.clone());
        // A removal suspends without a reason, so a suspension with a reason was ordered by a user.
        let is_by_user = self.inventory().has(Feature::WholeUndo) && !suspended.reason.is_empty();
        let kept_records = self
            .state
            .kept
            .customers
            .iter_mut()
            .filter(|kept| kept.customer == suspended.customer);
        for customer in kept_records.filter(|kept| kept.stage == CustomerStage::Removing) {
            // A customer who was suspended before has no server that is switched on.
            for (id, is_on) in customer.servers.iter_mut() {
                *is_on = suspended.running.contains(id);
            }
            if is_by_user {
                customer.suspension = Some(suspended.reason.clone());
            }
        }
    }

    /// Notes that a customer owns a server, so that it pays for the server's usage.
    pub(crate) fn record_ownership(&mut self, customer: &str, server: ServerId, at: Timestamp) {
        self.state.usage.record_ownership(customer, server, at);
    }

    /// Applies the removal of a server. Call this before the server is removed.
    pub(crate) fn forget_server(&mut self, id: ServerId, at: Timestamp) {
        self.update_address_holders(id, None, at);
        self.keep_limits_of_deleted(id);
        self.state.customer_limits.volumes.remove(&id);
    }

    /// Reacts to the snapshots that the last event has added and removed. Call this after every
    /// event.
    pub(crate) fn follow_point_changes(&mut self, at: Timestamp) {
        let changes = self.copies_mut().take_point_changes();
        for kept in changes.kept {
            self.record_ownership(&kept.customer, kept.server, at);
        }
        if changes.has_emptied_list {
            self.forget_purged_customers();
        }
    }

    /// Applies a host's capabilities. A host that can run servers has usage to report.
    pub(crate) fn apply_host_capabilities(
        &mut self,
        reported: &HostCapabilitiesReported,
        at: Timestamp,
    ) {
        self.inventory_mut().apply_host_capabilities(reported, at);
        if reported.capabilities.is_some() {
            self.state.usage.expect(reported.host);
            self.copies_mut().pass_images_on();
        }
    }

    pub(crate) fn forget_host(&mut self, host: HostId) {
        self.state.usage.forget_host(host);
    }
}
