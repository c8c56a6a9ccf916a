//! What a deleted server keeps of its customer, so that it can be undeleted: the limits that the
//! provider has set, and since when it had its addresses.

use std::collections::BTreeMap;

use log_format::event::{Feature, ServerKept, ServerUndeleted};
use log_format::ids::{Epoch, SecretId, ServerId};
use log_format::time::Timestamp;

use super::{Customers, Fold};
use crate::copies::KeptServer;

impl<'a> Customers<'a> {
    /// The deleted servers that can be undeleted.
    pub fn kept_servers(self) -> impl Iterator<Item = &'a KeptServer> {
        self.copies()
            .kept_records()
            .filter(move |server| self.inventory().server(server.server.id).is_none())
    }

    /// Whether a deleted server would come back under its id, since no site is known to run it.
    pub fn keeps_id_on_undelete(self, id: ServerId) -> bool {
        self.copies()
            .kept_server(id)
            .is_some_and(|kept| !kept.is_of_two_clusters)
    }

    /// The keys that encrypt the passwords for test calls, including those of servers that can be
    /// undeleted.
    pub(crate) fn keys_of_test_accounts(self) -> impl Iterator<Item = SecretId> {
        let of_deleted = self
            .copies()
            .kept_records()
            .filter_map(|kept| kept.service.as_ref()?.test_calls.key());
        self.inventory().keys_of_test_calls().chain(of_deleted)
    }

    /// The epoch of a deleted server's last volume; the highest one if it cannot come back.
    pub(crate) fn epoch_of_deleted(self, id: ServerId) -> Epoch {
        self.copies()
            .kept_server(id)
            .map_or(Epoch::new(u64::MAX), |kept| kept.server.epoch)
    }
}

impl Fold<'_> {
    pub(crate) fn apply_server_kept(
        &mut self,
        ServerKept {
            subject,
            point,
            until,
        }: &ServerKept,
        at: Timestamp,
    ) {
        let id = subject.id;
        let Some(server) = self.inventory().server(id).cloned() else {
            return;
        };
        let mut kept = KeptServer {
            server,
            deleted_at: at,
            until: *until,
            point: *point,
            is_of_two_clusters: self.sites().taken_over_by(id).is_some()
                || self.sites().source_server(id).is_some(),
            imposed: self.state.customer_limits.of_servers.get(&id).cloned(),
            held_since: BTreeMap::new(),
            service: None,
        };
        if self.inventory().has(Feature::WholeUndo) {
            let addresses = kept
                .server
                .profile
                .addresses()
                .map(|assigned| assigned.address);
            let held_addresses = addresses.filter_map(|address| {
                Some((address, self.customers().holder_of_address(address)?.1))
            });
            kept.held_since = held_addresses.collect();
            kept.service = self.inventory().service_facts(id).cloned();
        }
        self.copies_mut().keep_server(kept);
    }

    pub(crate) fn apply_server_undeleted(
        &mut self,
        ServerUndeleted { subject, epoch }: &ServerUndeleted,
    ) {
        let id = subject.id;
        for customer in &mut self.state.kept.customers {
            customer.servers.remove(&id);
        }
        let Some(kept) = self.copies.revive_kept_server(id, *epoch) else {
            return;
        };
        self.state
            .customer_limits
            .of_servers
            .extend(kept.imposed.clone().map(|imposed| (id, imposed)));

        // The owner sees the attacks on an address from this time on.
        for (address, held_since) in &kept.held_since {
            self.state
                .holders
                .entry(*address)
                .and_modify(|(_, since)| *since = *held_since);
        }
    }
}
