//! The rules that add, remove and change the addresses of a server that exists.

use std::net::IpAddr;

use log_format::event::{
    Actor, EndpointNamed, EndpointUnnamed, Event, Privilege, ServerChanged, ServerNetwork,
    ServerSpec, Text,
};
use log_format::ids::ServerId;

use super::Rules;
use super::command::NicRequest;
use crate::access::SYSTEM;
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, Server};

impl<'a> Rules<'a> {
    pub(crate) fn remove_address(self, id: ServerId, address: IpAddr) -> Decided {
        let server = self.server_free_for_address_change(id)?;
        network_of(server, address)?;
        Ok(self.address_change_events(server, spec_without_address(&server.profile, address)))
    }

    /// Replaces an address on the same NIC if possible, so that the NIC keeps its name and its MAC
    /// address, to which licences in the guest may be bound.
    pub(crate) fn change_address(self, id: ServerId, old: IpAddr, request: NicRequest) -> Decided {
        let server = self.server_free_for_address_change(id)?;
        let network = self.usable_network(server, &request, Some(network_of(server, old)?))?;
        if request.address == Some(old) && network.range.contains(&old) {
            return Ok(Vec::new());
        }
        self.check_may_choose_address(network, &request)?;
        let mut after = server.profile.clone();
        // A customer may have chosen the NIC's MAC address, and must not bring it to a shared link.
        let may_bring_nic = self.owns_link(network);
        let nic_on_bridge = after
            .nics
            .iter()
            .find(|nic| self.is_on_bridge(nic, network))
            .map(|nic| nic.number);
        let replaced_in_place = after.nics.iter_mut().find_map(|nic| {
            let may_stay = nic_on_bridge
                .map_or(may_bring_nic && nic.addresses.len() == 1, |number| {
                    number == nic.number
                });
            nic.addresses
                .iter_mut()
                .find(|address| address.address == old && may_stay)
        });
        if let Some(address) = replaced_in_place {
            *address = self.choose_address(&server.profile, network, request.address)?;
        } else {
            after = spec_without_address(&after, old);
            self.assign_address(&mut after, network, &request, 0)?;
        }
        Ok(self.address_change_events(server, after))
    }

    /// Finds a server whose addresses may be changed. Refuses while a task creates, moves or
    /// deletes it, since a task checks its target against the addresses only at its start.
    pub(crate) fn server_free_for_address_change(
        self,
        id: ServerId,
    ) -> Result<&'a Server, Refused> {
        let server = self.base.server(id, Privilege::ServerEdit)?;
        self.base
            .refuse_if_busy(server, |task| {
                task.controls_start_and_stop() || task.changes_host()
            })
            .map(|()| server)
    }

    /// The network for a requested address, if the server's host has its bridge. A server may
    /// always get more addresses in a network that it already uses.
    pub(crate) fn usable_network(
        self,
        server: &Server,
        request: &NicRequest,
        default_network: Option<&str>,
    ) -> Result<&'a ServerNetwork, Refused> {
        let is_requested = |network: &&ServerNetwork| match (&request.network, request.address) {
            (Some(name), _) => name.eq_ignore_ascii_case(&network.name),
            (None, address) => address.is_some_and(|address| network.range.contains(&address)),
        };
        let current = self
            .networks()
            .networks_of(&server.profile)
            .find(is_requested)
            .map(|network| network.name.as_str());
        let network = self.network_for(
            request,
            &server.profile.customer,
            current.or(default_network),
        )?;
        let network = network.ok_or_else(|| {
            Refused::invalid(
                "network",
                "",
                RefusalText::advised("is missing", "add one with `palisade network add`"),
            )
        })?;
        self.require_bridge(network, server.place.host)
            .map(|()| network)
    }

    pub(crate) fn address_change_events(self, server: &Server, after: ServerSpec) -> Vec<Event> {
        let before = server.profile.clone();
        let naming_events = name_endpoints(&after, after.addresses_not_in(&before));
        let unnaming_events = self.unname_endpoints(before.addresses_not_in(&after));
        [
            vec![
                ServerChanged {
                    server: server.id,
                    after,
                    before,
                    is_live: false,
                }
                .into(),
            ],
            naming_events,
            unnaming_events,
        ]
        .concat()
    }

    pub(crate) fn unname_endpoints(self, addresses: impl Iterator<Item = IpAddr>) -> Vec<Event> {
        let named = addresses.filter(|address| self.base.endpoints.of(*address).is_some());
        named
            .map(|address| {
                EndpointUnnamed {
                    network: address.into(),
                    by: Actor::System,
                }
                .into()
            })
            .collect()
    }
}

fn network_of(server: &Server, address: IpAddr) -> Result<&str, Refused> {
    let found = server
        .profile
        .addresses()
        .find(|nic_address| nic_address.address == address);
    let name = &server.profile.name;
    let advice = || {
        RefusalText::advised(
            format!("is no address of {name}"),
            format!("`palisade server show {name}` lists them"),
        )
    };
    found
        .map(|nic_address| nic_address.network.as_str())
        .ok_or_else(|| Refused::invalid("address", &address.to_string(), advice()))
}

fn spec_without_address(spec: &ServerSpec, address: IpAddr) -> ServerSpec {
    let mut spec = spec.clone();
    for nic in spec.nics.iter_mut() {
        nic.addresses
            .retain(|nic_address| nic_address.address != address);
    }
    spec.nics.retain(|nic| !nic.addresses.is_empty());
    spec
}

/// The events that give each address of a server the server's name, so that attacks show it.
pub(crate) fn name_all_endpoints(spec: &ServerSpec) -> Vec<Event> {
    name_endpoints(spec, spec.addresses().map(|address| address.address))
}

fn name_endpoints(spec: &ServerSpec, addresses: impl Iterator<Item = IpAddr>) -> Vec<Event> {
    let customer = if spec.customer == SYSTEM {
        ""
    } else {
        &spec.customer
    };
    let named = |address: IpAddr| {
        let [name, customer] = [&spec.name, customer].map(|text| Text::new(text.as_bytes()));
        EndpointNamed {
            network: address.into(),
            name,
            customer,
            by: Actor::System,
        }
        .into()
    };
    addresses.map(named).collect()
}
