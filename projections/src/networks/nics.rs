//! Assigns IP and MAC addresses to servers, so that no address is used twice.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use log_format::event::{AllowedAddress, Mac, Nic, NicAddress, ServerNetwork, ServerSpec};
use log_format::ids::ServerId;

use super::command::NicRequest;
use super::routing::is_assignable;
use super::{Networks, Rules};
use crate::access::SYSTEM;
use crate::common::{RefusalText, Refused};
use crate::inventory::{Endpoints, Server};

/// Whether a clone or a restored server keeps the IP and MAC addresses of the original.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OldAddresses {
    Replaced,
    KeptIfFree,
    /// The addresses are kept for the takeover of this server of a paired cluster.
    KeptForTakeover(ServerId),
}

impl Networks<'_> {
    /// The lowest assignable address of a network that no server, gateway, host or named system
    /// has. A paired cluster's server counts with the address that it would get in a takeover.
    pub fn free_address(
        self,
        network: &ServerNetwork,
        hosts: impl Iterator<Item = IpAddr>,
        endpoints: &Endpoints,
    ) -> Option<IpAddr> {
        let others = hosts
            .chain(named_addresses(endpoints, network.range))
            .chain([network.gateway]);
        let takeover_addresses = self.addresses_for_takeovers().map(|(_, address)| address);
        let taken: BTreeSet<IpAddr> = self
            .addresses()
            .chain(others)
            .chain(takeover_addresses)
            .collect();
        let whole_range = (network.range.network(), network.range.broadcast());
        let ranges = self.extra_reserved_ranges_in(network.range);
        let (first, last) = self
            .policy_of(network)
            .give
            .map_or(whole_range, |give| (give.first, give.last));
        let is_routed = self.routing_of(network).is_routed;
        let range_of = |address: &IpAddr| ranges.iter().find(|range| range.contains(address));
        // Skip a taken range as a whole: an IPv6 range is too large to iterate over.
        let next =
            |address: &IpAddr| address_after(range_of(address).map_or(*address, IpNet::broadcast));
        let mut free = std::iter::successors(Some(first), next)
            .take_while(|address| *address <= last)
            .filter(|address| {
                is_assignable(network, is_routed, *address)
                    && !self.state.routes.holders.contains_key(address)
                    && !taken.contains(address)
                    && range_of(address).is_none()
            });
        // Phones keep contacting the address of a deleted server, or of one that has yet to be
        // restored, so such addresses are assigned last.
        let points_of_absent_servers = self
            .inventory()
            .points()
            .filter(|point| self.inventory().server(point.server).is_none());
        let awaiting_restore = BTreeSet::from_iter(
            points_of_absent_servers
                .flat_map(|point| point.profile.addresses())
                .map(|address| address.address),
        );
        let was_never_used = |address: &IpAddr| {
            !self.state.retired.contains(address) && !awaiting_restore.contains(address)
        };
        let first = free.next()?;
        [first]
            .into_iter()
            .chain(free)
            .find(was_never_used)
            .or(Some(first))
    }
}

impl<'a> Rules<'a> {
    /// Gives a server an address, on its NIC on that network's bridge or on a new NIC. A new NIC's
    /// number is at least `number`.
    pub(crate) fn assign_address(
        self,
        spec: &mut ServerSpec,
        network: &ServerNetwork,
        request: &NicRequest,
        number: u8,
    ) -> Result<(), Refused> {
        if spec.addresses().count() >= ServerSpec::MAX_ADDRESSES {
            return Err(limit_reached_error(
                spec,
                "addresses",
                ServerSpec::MAX_ADDRESSES,
            ));
        }
        let address = self.choose_address(spec, network, request.address)?;
        if let Some(nic) = spec
            .nics
            .iter_mut()
            .find(|nic| self.is_on_bridge(nic, network))
        {
            if let Some(mac) = request.mac.filter(|mac| *mac != nic.mac) {
                let advice = format!(
                    "is for a new interface, and this address goes onto {}; leave it out",
                    nic.name()
                );
                return Err(Refused::invalid("mac", &mac.to_string(), advice));
            }
            nic.addresses.push(address);
            return Ok(());
        }
        let next = spec
            .nics
            .last()
            .map_or(Some(0), |last| last.number.checked_add(1));
        let next = if spec.nics.len() < ServerSpec::MAX_NICS {
            next
        } else {
            None
        };
        let number = number.max(
            next.ok_or_else(|| limit_reached_error(spec, "interfaces", ServerSpec::MAX_NICS))?,
        );
        let mac = request.mac.map_or_else(
            || Ok(self.new_mac(&spec.nics)),
            |mac| self.check_mac(mac, None),
        )?;
        spec.nics.push(Nic {
            number,
            mac,
            addresses: vec![address],
        });
        Ok(())
    }

    /// Validates the wanted address, or picks the next free one. The addresses in `spec` count as
    /// taken, since that server may not be in the log yet.
    pub(super) fn choose_address(
        self,
        spec: &ServerSpec,
        network: &ServerNetwork,
        wanted: Option<IpAddr>,
    ) -> Result<NicAddress, Refused> {
        let taken = self
            .base
            .hosts
            .addresses()
            .chain(spec.addresses().map(|address| address.address));
        let taken = taken.chain(self.foreign_addresses());
        let address = match wanted {
            Some(address) => self.check_address(spec, network, address)?,
            None => self
                .networks()
                .free_address(network, taken, self.base.endpoints)
                .ok_or_else(|| {
                    let detail = format!(
                        "the network {} has no free address; add another one",
                        network.name
                    );
                    Refused::conflict("network_full", detail)
                })?,
        };
        Ok(NicAddress {
            network: network.name.clone(),
            address,
        })
    }

    pub(crate) fn is_on_bridge(self, nic: &Nic, network: &ServerNetwork) -> bool {
        let nic_network = nic
            .addresses
            .first()
            .and_then(|address| self.networks().network(&address.network));
        nic_network
            .is_some_and(|server_network| self.networks().share_link(server_network, network))
    }

    /// Whether the caller owns a network, and all others that share its bridge and VLAN.
    pub(crate) fn owns_link(self, network: &ServerNetwork) -> bool {
        let is_foreign = |other: &ServerNetwork| {
            !self.base.rights.has_access_to(&other.customer)
                && self.networks().share_link(other, network)
        };
        self.base.is_provider() || !self.networks().all().any(is_foreign)
    }

    /// Refuses an IP or MAC address that a customer has chosen on a network it does not own, where
    /// the address could belong to a machine that the cluster does not know.
    pub(crate) fn check_may_choose_address(
        self,
        network: &ServerNetwork,
        request: &NicRequest,
    ) -> Result<(), Refused> {
        let is_own = self.base.is_provider() || self.base.rights.has_access_to(&network.customer);
        let restricted_kind = match request {
            NicRequest {
                address: Some(_), ..
            } if !is_own => "addresses",
            NicRequest { mac: Some(_), .. } if !self.owns_link(network) => "MAC addresses",
            NicRequest { .. } => return Ok(()),
        };
        Err(Refused::Forbidden(format!(
            "the network {} is shared, so only the provider chooses {restricted_kind} there; leave it out",
            network.name
        )))
    }

    /// Gives a new server its primary address, if there is a network for it.
    pub(crate) fn assign_first_address(
        self,
        spec: &mut ServerSpec,
        request: &NicRequest,
    ) -> Result<(), Refused> {
        let network = self.network_for(request, &spec.customer, None)?;
        network.map_or(Ok(()), |network| {
            self.check_may_choose_address(network, request)?;
            self.assign_address(spec, network, request, 0)
        })
    }

    /// Finds a network that the original server used, unless the name now belongs to a network of
    /// another customer.
    pub(crate) fn former_network(self, name: &str, customer: &str) -> Option<&'a ServerNetwork> {
        self.networks()
            .network(name)
            .filter(|network| [customer, SYSTEM].contains(&network.customer.as_str()))
    }

    /// Chooses the network for a requested address. `default_network` is one that the server or its
    /// original already uses.
    pub(crate) fn network_for(
        self,
        request: &NicRequest,
        customer: &str,
        default_network: Option<&str>,
    ) -> Result<Option<&'a ServerNetwork>, Refused> {
        let default_network = default_network.and_then(|name| self.former_network(name, customer));
        let may_use = |network: &&ServerNetwork| {
            let is_shared = network.customer == SYSTEM && self.base.rights.has_access_to(SYSTEM);
            let is_offered = self.networks().is_offered(network, customer);
            network.customer == customer
                || is_shared
                || is_offered
                || Some(*network) == default_network
        };
        if let Some(name) = &request.network {
            let network = self.networks().network(name).filter(may_use);
            let advice = RefusalText::advised(
                "is no network that this server can use",
                "`palisade network list` shows them",
            );
            return network
                .map(Some)
                .ok_or_else(|| Refused::invalid("network", name, advice));
        }
        let mut usable = self.networks().all().filter(may_use);
        if let Some(address) = request.address {
            let advice = RefusalText::advised(
                "is in no network that this server can use",
                "`palisade network list` shows them",
            );
            let network = usable.find(|network| network.range.contains(&address));
            return network
                .map(Some)
                .ok_or_else(|| Refused::invalid("address", &address.to_string(), advice));
        }
        // A customer's own network comes first, then the one that is offered to the customer.
        let sole_network = |is_match: &dyn Fn(&&ServerNetwork) -> bool| {
            let mut matching = self.networks().all().filter(is_match);
            matching
                .next()
                .map(|first| matching.next().is_none().then_some(first))
        };
        let preferred_network = sole_network(&|network| network.customer == customer)
            .or_else(|| sole_network(&|network| self.networks().is_offered(network, customer)));
        let default_network = if customer == SYSTEM {
            default_network
        } else {
            default_network.or(preferred_network.flatten())
        };
        match (default_network, usable.next(), usable.next(), request.mac) {
            (Some(network), ..) | (None, Some(network), None, _) => Ok(Some(network)),
            (None, Some(one), Some(other), _) => {
                let advice = format!(
                    "is missing; choose one, such as {} or {}",
                    one.name, other.name
                );
                Err(Refused::invalid("network", "", advice))
            }
            (None, None, _, Some(mac)) => Err(Refused::invalid(
                "mac",
                &mac.to_string(),
                RefusalText::advised("needs a network", "add one with `palisade network add`"),
            )),
            (None, None, _, None) => Ok(None),
        }
    }

    pub(crate) fn check_address(
        self,
        spec: &ServerSpec,
        network: &ServerNetwork,
        address: IpAddr,
    ) -> Result<IpAddr, Refused> {
        let invalid =
            |advice: String| Err(Refused::invalid("address", &address.to_string(), advice));
        if !is_assignable(
            network,
            self.networks().routing_of(network).is_routed,
            address,
        ) {
            return invalid(format!("is no address of a host in {}", network.range));
        }
        if address == network.gateway || self.base.hosts.owner(address).is_some() {
            return invalid(
                "belongs to the gateway or to a host of the cluster; choose another".to_owned(),
            );
        }
        let holder = match self
            .inventory()
            .servers()
            .find(|server| server.profile.has_address(address))
            .or_else(|| self.networks().servers_behind(address).next())
        {
            Some(holder) => self.describe_server_for_caller(holder).into(),
            None if let Some(holder) = self
                .networks()
                .other_holder(AllowedAddress::Range(address.into()), &spec.name) =>
            {
                format!(
                    "{}, as an allowed address or one that it still runs with",
                    self.describe_server_for_caller(holder)
                )
                .into()
            }
            None if named_addresses(self.base.endpoints, address.into())
                .next()
                .is_some() =>
            {
                RefusalText::advised(
                    "a named telephone system",
                    "`palisade settings endpoints` lists them",
                )
            }
            None if let Some(mac) = self.foreign_machine_at(address) => {
                format!("a machine outside the cluster, with the MAC address {mac}").into()
            }
            None => return Ok(address),
        };
        Err(Refused::conflict(
            "address_in_use",
            holder.map_text(|holder| format!("{address} is in use by {holder}")),
        ))
    }

    /// Refuses a MAC address that is invalid for a NIC, or that a host, a router or another server
    /// has.
    pub(crate) fn check_mac(self, mac: Mac, except: Option<ServerId>) -> Result<Mac, Refused> {
        if let Some(flaw) = mac.validation_error() {
            return Err(Refused::invalid(
                "mac",
                &mac.to_string(),
                format!("{flaw}; use one like {}", self.new_mac(&[])),
            ));
        }
        if self.inventory().knows_mac(mac) && self.networks().server_with_mac(mac).is_none() {
            return Err(Refused::conflict(
                "mac_in_use",
                format!("{mac} is in use by a host or a router"),
            ));
        }
        self.networks()
            .other_server_with_mac(mac, except)
            .map_or(Ok(mac), |holder| {
                Err(Refused::conflict(
                    "mac_in_use",
                    format!(
                        "{mac} is in use by {}",
                        self.describe_server_for_caller(holder)
                    ),
                ))
            })
    }

    /// A free, locally administered MAC address. With 40 random bits, the first attempt almost
    /// always succeeds.
    pub(crate) fn new_mac(self, own_nics: &[Nic]) -> Mac {
        let attempts = (0..=u8::MAX).map(|attempt| {
            let [a, b, c, d, e, ..] = self.base.unique_bytes(&[b'm', attempt]);
            Mac([2, a, b, c, d, e])
        });
        attempts
            .into_iter()
            .find(|mac| {
                self.networks().server_with_mac(*mac).is_none()
                    && own_nics.iter().all(|nic| nic.mac != *mac)
            })
            .unwrap_or(Mac([2, 0, 0, 0, 0, 1]))
    }

    /// Describes a server for an error message, by name only if the caller may see it.
    pub(super) fn describe_server_for_caller(self, server: &Server) -> String {
        match self.base.rights.has_access_to(&server.profile.customer) {
            true => format!("the virtual server {}", server.profile.name),
            false => "a virtual server of another customer".to_owned(),
        }
    }

    /// Whether an address lies in one of the caller's own networks.
    pub(crate) fn owns_address(self, address: &AllowedAddress) -> bool {
        let AllowedAddress::Range(range) = address else {
            return false;
        };
        self.networks().all().any(|network| {
            network.range.contains(range) && self.base.rights.has_access_to(&network.customer)
        })
    }
}

fn address_after(address: IpAddr) -> Option<IpAddr> {
    Some(match address {
        IpAddr::V4(address) => Ipv4Addr::from_bits(address.to_bits().checked_add(1)?).into(),
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits().checked_add(1)?).into(),
    })
}

/// The single addresses in a range that are named endpoints. A named network reserves no address.
fn named_addresses(endpoints: &Endpoints, range: IpNet) -> impl Iterator<Item = IpAddr> {
    let named = Vec::from_iter(endpoints.within(&range));
    named
        .into_iter()
        .filter(|named| named.prefix_len() == named.max_prefix_len())
        .map(|named| named.addr())
}

fn limit_reached_error(spec: &ServerSpec, noun: &str, limit: usize) -> Refused {
    let detail = format!(
        "{} has {limit} {noun}, which is the limit; remove an address first",
        spec.name
    );
    Refused::conflict("list_full", detail)
}
