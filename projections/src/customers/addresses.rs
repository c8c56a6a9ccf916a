//! Which customer has each server's address, and since when. A customer sees the attacks on an
//! address only from that time on.

use std::net::IpAddr;

use log_format::event::ServerSpec;
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::{Customers, Fold};

impl<'a> Customers<'a> {
    /// The customer of the server that has an address, and since when the customer has it.
    pub(crate) fn holder_of_address(self, address: IpAddr) -> Option<(&'a str, Timestamp)> {
        self.state
            .holders
            .get(&address)
            .map(|(customer, since)| (customer.as_str(), *since))
    }

    /// The address of every server, with its customer and since when the customer has it.
    pub(crate) fn held_addresses(self) -> impl Iterator<Item = (IpAddr, (&'a str, Timestamp))> {
        self.state
            .holders
            .iter()
            .map(|(address, (customer, since))| (*address, (customer.as_str(), *since)))
    }
}

impl Fold<'_> {
    /// Tracks which customer has each of a server's addresses. Call it before the server changes;
    /// `after` is `None` for a server that is removed.
    pub(crate) fn update_address_holders(
        &mut self,
        id: ServerId,
        after: Option<&ServerSpec>,
        at: Timestamp,
    ) {
        if let Some(before) = self
            .copies
            .inventory()
            .server(id)
            .map(|server| &server.profile)
        {
            let with_same_customer = after.filter(|after| after.customer == before.customer);
            for address in before.addresses().filter(|address| {
                with_same_customer.is_none_or(|after| !after.has_address(address.address))
            }) {
                self.state.holders.remove(&address.address);
            }
        }
        let Some(after) = after else { return };
        for address in after.addresses() {
            if self.state.holders.contains_key(&address.address) {
                continue;
            }
            self.state
                .holders
                .insert(address.address, (after.customer.clone(), at));
            self.copies_mut()
                .interrupt_hold_of_deleted(address.address, id);
        }
    }
}
