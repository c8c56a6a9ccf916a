//! Addresses and MAC addresses: each has one owner.

use std::collections::BTreeSet;
use std::net::IpAddr;

use log_format::event::{Mac, Nic, VpsNetwork};
use log_format::ids::VpsId;

use super::command::NicRequest;
use super::networks::is_usable;
use super::rules::Rules;
use super::state::{Compute, Vps};
use crate::decide::{Refused, SYSTEM};

impl Compute {
    /// The lowest address of a network that no server, gateway or host has.
    pub fn free_address(&self, network: &VpsNetwork, hosts: impl Iterator<Item = IpAddr>) -> Option<IpAddr> {
        let taken: BTreeSet<IpAddr> = self.addresses().chain(hosts).chain([network.gateway]).collect();
        let mut free = network
            .range
            .hosts()
            .filter(|address| is_usable(network.range, *address) && !taken.contains(address));
        // The phones of a deleted server still call its address, so that one is given out last.
        let first = free.next()?;
        [first].into_iter().chain(free).find(|address| !self.retired.contains(address)).or(Some(first))
    }
}

impl Rules<'_> {
    /// The card of a new server of a partition; `usual` is the network of its original.
    pub(super) fn card(
        &self,
        wish: NicRequest,
        partition: &str,
        usual: Option<&str>,
    ) -> Result<Option<Nic>, Refused> {
        let Some(network) = self.network_for(&wish, partition, usual)? else { return Ok(None) };
        let address = match wish.address {
            Some(address) => self.check_address(network, address)?,
            None => self.compute.free_address(network, self.model.hosts.addresses()).ok_or_else(|| {
                let detail = format!("the network {} has no free address; add another one", network.name);
                Refused::Conflict("network_full", detail)
            })?,
        };
        let mac = wish.mac.map_or_else(|| Ok(self.new_mac()), |mac| self.check_mac(mac, None))?;
        Ok(Some(Nic { network: network.name.clone(), address, mac }))
    }

    /// The network of an original or a backup, unless another partition has its name by now.
    pub(super) fn former_network(&self, name: &str, partition: &str) -> Option<&VpsNetwork> {
        self.compute.network(name).filter(|network| [partition, SYSTEM].contains(&network.partition.as_str()))
    }

    fn network_for(
        &self,
        wish: &NicRequest,
        partition: &str,
        usual: Option<&str>,
    ) -> Result<Option<&VpsNetwork>, Refused> {
        let usual = usual.and_then(|name| self.former_network(name, partition));
        let may_use = |network: &&VpsNetwork| {
            let is_shared = network.partition == SYSTEM && self.rights.reaches(SYSTEM);
            network.partition == partition || is_shared || Some(*network) == usual
        };
        if let Some(name) = &wish.network {
            let network = self.compute.network(name).filter(may_use);
            let advice = "is no network that this server can use; `palisade network list` shows them";
            return network.map(Some).ok_or_else(|| Refused::invalid("network", name, advice));
        }
        let mut usable = self.compute.networks().filter(may_use);
        if let Some(address) = wish.address {
            let advice = "is in no network that this server can use; `palisade network list` shows them";
            let network = usable.find(|network| network.range.contains(&address));
            return network
                .map(Some)
                .ok_or_else(|| Refused::invalid("address", &address.to_string(), advice));
        }
        match (usual, usable.next(), usable.next(), wish.mac) {
            (Some(network), ..) | (None, Some(network), None, _) => Ok(Some(network)),
            (None, Some(one), Some(other), _) => {
                let advice = format!("is missing; choose one, such as {} or {}", one.name, other.name);
                Err(Refused::invalid("network", "", advice))
            }
            (None, None, _, Some(mac)) => Err(Refused::invalid(
                "mac",
                &mac.to_string(),
                "needs a network; add one with `palisade network add`",
            )),
            (None, None, _, None) => Ok(None),
        }
    }

    pub(super) fn check_address(&self, network: &VpsNetwork, address: IpAddr) -> Result<IpAddr, Refused> {
        let invalid = |advice: String| Err(Refused::invalid("address", &address.to_string(), advice));
        if !is_usable(network.range, address) {
            return invalid(format!("is no address of a host in {}", network.range));
        }
        if address == network.gateway || self.model.hosts.owner(address).is_some() {
            return invalid("belongs to the gateway or to a host of the cluster; choose another".to_owned());
        }
        let has_it = |vps: &&Vps| vps.profile.nic.as_ref().is_some_and(|nic| nic.address == address);
        self.compute.servers().find(has_it).map_or(Ok(address), |holder| {
            Err(Refused::Conflict("address_in_use", format!("{address} is in use by {}", self.shown(holder))))
        })
    }

    /// Refuses a MAC address that is no card's, or that another server has.
    pub(super) fn check_mac(&self, mac: Mac, own: Option<VpsId>) -> Result<Mac, Refused> {
        if let Some(flaw) = mac.flaw() {
            return Err(Refused::invalid(
                "mac",
                &mac.to_string(),
                format!("{flaw}; use one like {}", self.new_mac()),
            ));
        }
        self.compute.other_holder(mac, own).map_or(Ok(mac), |holder| {
            Err(Refused::Conflict("mac_in_use", format!("{mac} is in use by {}", self.shown(holder))))
        })
    }

    /// A free, locally administered address. With 40 random bits, the first attempt succeeds.
    pub(super) fn new_mac(&self) -> Mac {
        let attempts = (0..=u8::MAX).map(|attempt| {
            let [a, b, c, d, e, ..] = self.fresh(&[b'm', attempt]);
            Mac([2, a, b, c, d, e])
        });
        attempts
            .into_iter()
            .find(|mac| self.compute.holder_of(*mac).is_none())
            .unwrap_or(Mac([2, 0, 0, 0, 0, 1]))
    }

    /// The name of a server, if the caller may know it.
    fn shown(&self, vps: &Vps) -> String {
        match self.rights.reaches(&vps.profile.partition) {
            true => format!("the virtual server {}", vps.profile.name),
            false => "a virtual server of another partition".to_owned(),
        }
    }
}
