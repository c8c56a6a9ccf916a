//! What the servers of a network may reach of the hosts and of private networks.

use std::collections::BTreeSet;
use std::net::IpAddr;

use log_format::event::{
    Event, Feature, NetworkReachSet, OpenPorts, OpenTarget, Opening, Privilege, PublicAddressesFound,
    VpsNetwork,
};
use log_format::ids::HostId;

use crate::decide::Refused;
use crate::decide::access::reach::allow;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::{Compute, Vps};

impl Compute {
    /// Whether all hosts have a version that closes them to guests.
    pub fn guards_hosts(&self) -> bool {
        self.has(Feature::GuardedHosts)
    }

    /// What is open to the servers of a network.
    pub fn reaches_of(&self, network: &VpsNetwork) -> &[Opening] {
        self.reaches.get(&network.name.to_ascii_lowercase()).map_or(&[], Vec::as_slice)
    }

    /// What is open to a server, from one of its addresses or another.
    pub(super) fn openings_of<'a>(&'a self, vps: &'a Vps) -> impl Iterator<Item = &'a Opening> {
        self.networks_of(&vps.profile).flat_map(|network| self.reaches_of(network))
    }

    /// The public addresses that a host has found on its machine.
    pub fn public_addresses(&self, host: HostId) -> &[IpAddr] {
        self.public_addresses.get(&host).map_or(&[], Vec::as_slice)
    }

    /// Whether guests can get a host's address, so that the hosts must know all of each other's.
    pub fn needs_public_addresses(&self) -> bool {
        self.guards_hosts() && self.networks().any(|network| self.is_translated(network))
    }

    /// Whether servers of a network send under another address than their own.
    fn is_translated(&self, network: &VpsNetwork) -> bool {
        let inside = |vps| self.inside_address(vps).map(|(_, address)| address);
        let mut forwarded = self.forwards().filter_map(|(vps, _)| inside(vps));
        self.services_of(network).has_nat || forwarded.any(|address| network.range.contains(&address))
    }

    /// Opens to the networks in use what their trunks and phones may depend on. In a private network
    /// that can be anything, such as the database with the accounts.
    pub(in crate::decide::compute) fn keep_paths_of_calls(&mut self) {
        let calls = Opening { target: OpenTarget::Hosts, ports: OpenPorts::Calls };
        let private = Opening { target: OpenTarget::Private, ports: OpenPorts::All };
        let needs = |network: &VpsNetwork| {
            self.servers_on(network).next()?;
            let is_translated = self.is_translated(network);
            is_translated.then(|| (network.name.to_ascii_lowercase(), vec![calls, private]))
        };
        let kept = Vec::from_iter(self.networks().filter_map(needs));
        self.reaches.extend(kept);
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn set_reach(&self, name: &str, reaches: Vec<Opening>) -> Decided {
        let network = self.network(name)?;
        self.rights.need(Privilege::StorageEdit)?;
        allow(self.is_provider(), "only the provider opens the hosts and private networks")?;
        let reaches = Vec::from_iter(BTreeSet::from_iter(reaches));
        if let Some(extra) = reaches.get(Opening::MAX) {
            let advice = format!("is one too many; name up to {}, or a wider range", Opening::MAX);
            return Err(Refused::invalid("reaches", &extra.to_string(), advice));
        }
        let is_new = reaches != self.compute.reaches_of(network);
        Ok(Vec::from_iter(is_new.then(|| NetworkReachSet { name: network.name.clone(), reaches }.into())))
    }

    pub(in crate::decide::compute) fn record_public_addresses(
        &self,
        mut addresses: Vec<IpAddr>,
    ) -> Option<Vec<Event>> {
        let host = self.command.origin.host;
        addresses.truncate(PublicAddressesFound::MAX);
        let is_news = self.compute.guards_hosts() && addresses != self.compute.public_addresses(host);
        is_news.then(|| vec![PublicAddressesFound { host, addresses }.into()])
    }
}
