//! Which server sends from an address.

use std::net::IpAddr;

use log_format::event::{AllowedAddress, AttackObserved, Evidence, ServerOption};

use super::Networks;
use crate::inventory::Server;

impl<'a> Networks<'a> {
    /// The server that has this address as its own, or else as a floating address.
    pub fn server_sending_from(self, address: IpAddr) -> Option<&'a Server> {
        // Nearly all addresses that are looked up are outside the servers' networks.
        if !self.all().any(|network| network.range.contains(&address)) {
            return None;
        }
        let owner = self
            .inventory()
            .servers()
            .find(|server| server.profile.has_address(address));
        owner.or_else(|| {
            self.inventory().servers().find(|server| {
                floating_addresses(server).any(|other_address| other_address == address)
            })
        })
    }

    /// The addresses for which [`Self::server_sending_from`] returns this server, the primary one
    /// first.
    pub fn sending_addresses(self, server: &'a Server) -> impl Iterator<Item = IpAddr> {
        let belongs_to_server = move |address: &IpAddr| {
            self.server_sending_from(*address)
                .is_some_and(|sender| sender.id == server.id)
        };
        server
            .profile
            .addresses()
            .map(|address| address.address)
            .chain(floating_addresses(server).filter(belongs_to_server))
    }

    /// Whether a server has attacked an address that belongs to no server.
    pub(crate) fn is_outgoing_attack(self, source: IpAddr, victim: IpAddr) -> bool {
        self.server_sending_from(source).is_some() && self.server_sending_from(victim).is_none()
    }

    /// Whether an attack shows that a server has probably been broken into.
    pub(crate) fn is_break_in(self, attack: &AttackObserved) -> bool {
        Evidence::Proven <= attack.evidence && self.is_outgoing_attack(attack.source, attack.victim)
    }
}

/// The single addresses among those that a server is allowed to use.
fn floating_addresses(server: &Server) -> impl Iterator<Item = IpAddr> {
    let allowed = ServerOption::allowed_addresses(&server.profile.options)
        .into_iter()
        .flat_map(|addresses| &addresses.0);
    allowed.filter_map(|allowed| match allowed {
        AllowedAddress::Range(range) => {
            (range.prefix_len() == range.max_prefix_len()).then(|| range.addr())
        }
        AllowedAddress::Mac(_) => None,
    })
}
