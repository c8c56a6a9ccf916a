//! Works out from the host's [`Isolation`] what one server may reach, and who may reach the server.

use std::collections::BTreeSet;
use std::net::IpAddr;

use engine_protocol::{Isolation, with_usual_sip_ports};
use ipnet::IpNet;
use log_format::event::PortRange;
use log_format::ids::ServerId;

use super::settings::Settings;

pub(crate) struct Access<'a> {
    pub(super) isolation: &'a Isolation,
    /// The private networks; none if the server may reach all of them.
    pub(super) private: &'a [IpNet],
    /// The networks that the server reaches although they are private.
    pub(super) open: Vec<IpNet>,
    pub(super) reaches_console: bool,
    /// Whether the server may send nothing at all.
    pub(super) is_unplugged: bool,
    /// The ports of the server that no inbound rule closes.
    pub(super) sip_ports: Vec<PortRange>,
    /// The addresses of the server's phones.
    pub(crate) phones: &'a [IpAddr],
}

impl<'a> Access<'a> {
    pub(crate) fn of(isolation: &'a Isolation, server_id: ServerId, settings: &Settings) -> Self {
        let reach = isolation
            .servers
            .iter()
            .find(|reach| reach.server == server_id);
        let is_all_open = reach.is_some_and(|reach| reach.networks.is_none());
        let private = if is_all_open {
            &[]
        } else {
            isolation.private_networks.as_slice()
        };
        let mut open = reach
            .and_then(|reach| reach.networks.clone())
            .unwrap_or_default();
        for server_address in settings.addresses() {
            open.push(server_address.trunc());
            open.extend(
                private
                    .iter()
                    .filter(|network| network.contains(&server_address.addr())),
            );
        }
        let reaches_console = reach.is_some_and(|reach| reach.console);
        let is_unplugged = isolation.unplugged.contains(&server_id);
        let inbound_entry = isolation
            .inbound
            .servers
            .iter()
            .find(|server| server.server == server_id);
        let own_sip_ports = inbound_entry
            .into_iter()
            .flat_map(|server| &server.sip_ports);
        let sip_ports =
            with_usual_sip_ports(own_sip_ports.chain(&isolation.inbound.sip_ports).copied());
        let phones = inbound_entry
            .map(|server| server.phones.as_slice())
            .unwrap_or_default();
        let open = IpNet::aggregate(&open);
        Self {
            isolation,
            private,
            open,
            reaches_console,
            is_unplugged,
            sip_ports,
            phones,
        }
    }

    /// The ports of the hosts that the server must not reach.
    pub(super) fn closed_ports(&self) -> BTreeSet<u16> {
        let mut ports: BTreeSet<u16> = self.isolation.peer_ports.iter().copied().collect();
        if !self.reaches_console {
            ports.extend(self.isolation.console_ports.iter().copied());
        }
        ports
    }

    pub(super) fn closed_networks(&self) -> impl Iterator<Item = &IpNet> {
        self.private
            .iter()
            .filter(|network| !self.open.iter().any(|open| open.contains(*network)))
    }

    pub(super) fn is_closed(&self, address: IpAddr) -> bool {
        let is_in = |networks: &[IpNet]| networks.iter().any(|network| network.contains(&address));
        is_in(self.private) && !is_in(&self.open)
    }
}
