//! Keeps servers off the addresses of machines that the cluster does not know.
//!
//! Only the leader knows which address a command takes, and only a host can probe the network. So
//! the leader refuses with [`Unprobed`], and the API probes and sends the command again.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use log_format::event::{AllowedAddress, ComputeEvent, Event, Feature, Mac, ServerNetwork};

use super::{Networks, Rules};
use crate::common::{Refused, Unprobed};

/// A probed address and the MAC address that answered for it.
type ProbeAnswer = (IpAddr, Mac);

/// The smallest assignable range from which control addresses are picked. A smaller one may belong
/// to a single machine, so the whole network is used instead.
const MIN_CONTROL_SPAN: u128 = 8;

/// A machine that answers for this many control addresses is taken to answer for all addresses.
const CONTROLS_OF_A_PROXY: usize = 2;

fn address_as_number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

impl Networks<'_> {
    /// Whether addresses on a network are probed: other machines share it, and all hosts can probe
    /// it.
    pub fn needs_address_probe(self, network: &ServerNetwork) -> bool {
        self.inventory().has(Feature::AddressProbes)
            && self.is_cluster_internal(network) == Some(false)
            && !self.routing_of(network).is_routed
    }

    /// Whether a server has this MAC address, or may send from it.
    pub fn is_mac_of_a_server(self, mac: Mac) -> bool {
        self.server_with_mac(mac).is_some()
            || self.other_holder(AllowedAddress::Mac(mac), "").is_some()
    }

    /// Four widely spaced addresses that expose a machine which answers for every address, as with
    /// proxy ARP. The gateway is excluded, since it could mistake the probe for an address
    /// conflict.
    pub fn control_addresses(self, network: &ServerNetwork) -> Vec<IpAddr> {
        let whole_range = (
            address_as_number(network.range.network()),
            address_as_number(network.range.broadcast()),
        );
        let assignable_range = self
            .policy_of(network)
            .give
            .map(|span| (address_as_number(span.first), address_as_number(span.last)));
        let is_wide =
            |(first, last): &(u128, u128)| last.saturating_sub(*first) >= MIN_CONTROL_SPAN;
        let (first, last) = assignable_range.filter(is_wide).unwrap_or(whole_range);
        let length = last - first;
        let at_fifth = |fifth: u128| {
            let number = first + length / 5 * fifth + length % 5 * fifth / 5;
            match network.range.network() {
                IpAddr::V4(_) => u32::try_from(number)
                    .ok()
                    .map(|bits| IpAddr::V4(Ipv4Addr::from_bits(bits))),
                IpAddr::V6(_) => Some(IpAddr::V6(Ipv6Addr::from_bits(number))),
            }
        };
        let controls = BTreeSet::from_iter(
            (1..=4)
                .filter_map(at_fifth)
                .filter(|address| *address != network.gateway),
        );
        Vec::from_iter(controls)
    }

    /// Whether an answer is meaningless because its sender also answered for the control addresses,
    /// as listed in `control_answers`.
    pub fn is_answer_of_proxy(
        self,
        network: &ServerNetwork,
        answer: ProbeAnswer,
        control_answers: &[(IpAddr, Mac)],
    ) -> bool {
        let (address, mac) = answer;
        let mut others = self.control_addresses(network);
        others.retain(|control| *control != address);
        let answered = others
            .iter()
            .filter(|control| control_answers.contains(&(**control, mac)))
            .count();
        others.len().clamp(1, CONTROLS_OF_A_PROXY) <= answered
    }
}

impl Rules<'_> {
    pub(super) fn foreign_addresses(self) -> impl Iterator<Item = IpAddr> {
        self.base
            .probed
            .iter()
            .filter(|(_, holder)| holder.is_some())
            .map(|(address, _)| *address)
    }

    pub(super) fn foreign_machine_at(self, wanted: IpAddr) -> Option<Mac> {
        self.base
            .probed
            .iter()
            .filter(|(address, _)| *address == wanted)
            .find_map(|(_, holder)| *holder)
    }

    pub(crate) fn is_foreign_mac(self, mac: Mac) -> bool {
        self.base
            .probed
            .iter()
            .any(|(_, holder)| *holder == Some(mac))
    }

    /// Refuses an event that gives a server an address which has yet to be probed.
    pub(crate) fn require_probes_for(self, event: &Event) -> Result<(), Refused> {
        let Event::Compute(event) = event else {
            return Ok(());
        };
        let (host, before, after) = if let ComputeEvent::ServerAdded(added) = &**event {
            (added.place.host, None, &added.profile)
        } else if let ComputeEvent::ServerChanged(changed) = &**event
            && let Some(server) = self.inventory().server(changed.server)
        {
            (server.place.host, Some(&changed.before), &changed.after)
        } else {
            return Ok(());
        };
        for assigned in after.addresses() {
            let is_known = before.is_some_and(|before| before.has_address(assigned.address))
                || self
                    .base
                    .probed
                    .iter()
                    .any(|(address, _)| *address == assigned.address);
            let network = self.networks().network(&assigned.network);
            if !is_known
                && network.is_some_and(|network| self.networks().needs_address_probe(network))
            {
                let unprobed = Unprobed {
                    host,
                    address: assigned.address,
                    network: assigned.network.clone(),
                };
                return Err(Refused::Unprobed(unprobed));
            }
        }
        Ok(())
    }
}
