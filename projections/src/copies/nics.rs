//! Gives a clone or a restored server its NICs and addresses.

use std::net::IpAddr;

use log_format::event::{Nic, NicAddress, ServerNetwork, ServerSpec};
use log_format::ids::ServerId;

use super::{Copies, Rules};
use crate::common::Refused;
use crate::networks::{NicRequest, OldAddresses};

impl Copies<'_> {
    /// Whether an address is reserved for the takeover of a server other than `except`. A deleted
    /// server may have the address of one that was restored from it.
    fn is_reserved_for_other_takeover(self, address: IpAddr, except: Option<ServerId>) -> bool {
        let is_own = |id| {
            except.is_some_and(|server| {
                server == id
                    || (self.ancestor_of(server) == self.ancestor_of(id)
                        && self.inventory().points_of(id).is_empty())
            })
        };
        let servers = self
            .networks()
            .addresses_for_takeovers()
            .filter(|(_, reserved)| *reserved == address);
        servers.map(|(id, _)| is_own(id)).max() == Some(false)
    }
}

impl Rules<'_> {
    /// The settings of a clone or a restored server: NICs with the old numbers, and an address in
    /// each of the old networks. `old` has the new name, and `request` is for the primary address.
    pub(crate) fn spec_with_copied_nics(
        self,
        old: &ServerSpec,
        request: &NicRequest,
        addresses: OldAddresses,
    ) -> Result<ServerSpec, Refused> {
        let mut spec = ServerSpec {
            nics: Vec::new(),
            ..old.clone()
        };
        let mut former = old
            .nics
            .iter()
            .flat_map(|nic| nic.addresses.iter().map(move |address| (nic, address)));
        let Some((primary, first)) = former.next() else {
            return self
                .network_rules()
                .assign_first_address(&mut spec, request)
                .map(|()| spec);
        };
        let request_reusing =
            |spec: &ServerSpec, nic: &Nic, address: &NicAddress, network: &ServerNetwork| {
                let is_wanted = addresses != OldAddresses::Replaced
                    && network.name.eq_ignore_ascii_case(&address.network);
                let taken_over = if let OldAddresses::KeptForTakeover(id) = addresses {
                    Some(id)
                } else {
                    None
                };
                let is_free = |old: &IpAddr| {
                    !spec.has_address(*old)
                        && !self
                            .copies()
                            .is_reserved_for_other_takeover(*old, taken_over)
                };
                let address = self
                    .network_rules()
                    .check_address(spec, network, address.address)
                    .ok()
                    .filter(is_free);
                let has_nic = spec.nics.iter().any(|other_nic| {
                    other_nic.mac == nic.mac
                        || self.network_rules().is_on_bridge(other_nic, network)
                });
                // The machine that answered the probe with this MAC address may be the original.
                let is_mac_free = !has_nic && !self.network_rules().is_foreign_mac(nic.mac);
                let mac = if is_mac_free {
                    self.network_rules().check_mac(nic.mac, None).ok()
                } else {
                    None
                };
                if is_wanted {
                    NicRequest {
                        network: None,
                        address,
                        mac,
                    }
                } else {
                    NicRequest::default()
                }
            };
        let Some(network) =
            self.network_rules()
                .network_for(request, &old.customer, Some(&first.network))?
        else {
            return Ok(spec);
        };
        let reused = request_reusing(&spec, primary, first, network);
        let chosen = NicRequest {
            network: None,
            address: request
                .address
                .filter(|address| Some(*address) != reused.address),
            mac: request.mac.filter(|mac| Some(*mac) != reused.mac),
        };
        self.network_rules()
            .check_may_choose_address(network, &chosen)?;
        let address = request.address.or(reused.address);
        let mac = request.mac.or(reused.mac);
        self.network_rules().assign_address(
            &mut spec,
            network,
            &NicRequest {
                network: None,
                address,
                mac,
            },
            primary.number,
        )?;
        // A copy whose primary NIC was put on another bridge drops that NIC's other addresses, so
        // that it cannot reach the old bridge.
        let has_left_bridge = self
            .networks()
            .network(&first.network)
            .is_some_and(|old| !self.networks().share_link(old, network));
        for (nic, address) in
            former.filter(|(nic, _)| !has_left_bridge || nic.number != primary.number)
        {
            if let Some(network) = self
                .network_rules()
                .former_network(&address.network, &old.customer)
            {
                let request = request_reusing(&spec, nic, address, network);
                self.network_rules()
                    .assign_address(&mut spec, network, &request, nic.number)?;
            }
        }
        Ok(spec)
    }
}
