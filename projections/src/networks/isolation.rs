//! How networks are kept apart, and what the servers' filters have caught.

use std::time::Duration;

use log_format::event::{
    AddressFilter, AddressSpan, AllowedAddress, Event, Filtered, NetworkPolicy, NetworkPolicySet,
    PacketsFiltered, ServerNetwork,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::routing::is_assignable;
use super::{Fold, Networks, Rules};
use crate::access::SYSTEM;
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, Server};

/// The valid VLAN ids of 802.1Q.
const VLANS: std::ops::RangeInclusive<u16> = 1..=4_094;

/// The most customers that one network is open to.
const MAX_OPEN_TO: usize = 1_000;

/// How long a server's list of filtered packets can only grow. A guest decides what is on that
/// list, and must not be able to fill the log with it.
const FILTER_REPORT_INTERVAL: Duration = Duration::from_secs(600);

impl<'a> Networks<'a> {
    /// The most servers in one report of filtered packets.
    pub const MAX_FILTER_REPORTS: usize = 256;

    /// A network's VLAN, its range for new addresses, and who may reach it.
    pub fn policy_of(self, network: &ServerNetwork) -> NetworkPolicy {
        self.state
            .policies
            .get(&network.name.to_ascii_lowercase())
            .cloned()
            .unwrap_or_default()
    }

    /// Whether two networks are on one bridge and in one VLAN, so that one NIC serves both.
    pub(crate) fn share_link(self, one: &ServerNetwork, other: &ServerNetwork) -> bool {
        one.bridge == other.bridge && self.policy_of(one).vlan == self.policy_of(other).vlan
    }

    /// Whether the servers of a customer may open connections to a network.
    pub fn is_open_to(self, network: &ServerNetwork, customer: &str) -> bool {
        let policy = self.state.policies.get(&network.name.to_ascii_lowercase());
        [customer, SYSTEM].contains(&network.customer.as_str())
            || customer == SYSTEM
            || policy.is_some_and(|policy| policy.open_to.iter().any(|name| name == customer))
    }

    /// Whether one of a server's networks lets it reach the hosts' console and API.
    pub fn reaches_console(self, server: &Server) -> bool {
        self.networks_of(&server.profile)
            .any(|network| self.policy_of(network).reaches_console)
    }

    /// The kinds of packets that a server's filter has caught lately, and that are still not
    /// allowed.
    pub fn filtered_packets(self, server: &'a Server) -> impl Iterator<Item = Filtered> {
        let reported = self
            .state
            .filtered
            .get(&server.id)
            .into_iter()
            .flat_map(|(_, packets)| packets);
        reported
            .copied()
            .filter(move |packet| !self.is_allowed_now(server, *packet))
    }

    fn is_allowed_now(self, server: &Server, packet: Filtered) -> bool {
        let spec = &server.profile;
        let is_off = spec.address_filter() == AddressFilter::Off;
        let allowed = spec.allowed_addresses();
        match packet {
            Filtered::Mac(mac) => {
                is_off
                    || allowed.contains(&AllowedAddress::Mac(mac))
                    || spec.nics.iter().any(|nic| nic.mac == mac)
            }
            Filtered::Address(address) => {
                let covers = |allowed_address: &AllowedAddress| matches!(allowed_address, AllowedAddress::Range(range) if range.contains(&address));
                is_off || spec.has_address(address) || allowed.iter().any(covers)
            }
            Filtered::DhcpAnswer | Filtered::RouterAdvertisement | Filtered::OtherProtocol => {
                is_off
            }
            Filtered::PeerPort(_) => false,
            Filtered::ConsolePort(_) => self.reaches_console(server),
            Filtered::ClosedNetwork(address) => self
                .network_with(address)
                .is_none_or(|network| self.is_open_to(network, &spec.customer)),
            Filtered::Host(address, port) => self
                .reach_rules_of_server(server)
                .any(|open| open.can_open_hosts() && open.covers(address, port)),
            Filtered::PrivateNetwork(address, port) => self
                .reach_rules_of_server(server)
                .any(|open| open.can_open_other_machines() && open.covers(address, port)),
        }
    }

    /// Whether this list of a server's filtered packets should be written to the log now.
    pub fn is_filter_report_unrecorded(
        self,
        server: ServerId,
        packets: &[Filtered],
        now: Timestamp,
    ) -> bool {
        self.state
            .filtered
            .get(&server)
            .map_or(!packets.is_empty(), |(since, known)| {
                let has_only_grown = known.iter().all(|packet| packets.contains(packet));
                known != packets && (has_only_grown || now.since(*since) >= FILTER_REPORT_INTERVAL)
            })
    }

    /// The lower-case names of the networks whose policy admits a customer's servers.
    pub(crate) fn networks_open_to(self, customer: &str) -> Vec<String> {
        let policies = self
            .state
            .policies
            .iter()
            .filter(|(_, policy)| policy.open_to.iter().any(|name| name == customer));
        policies.map(|(key, _)| key.clone()).collect()
    }
}

impl Fold<'_> {
    pub(crate) fn apply_network_policy(&mut self, set: &NetworkPolicySet) {
        self.state
            .policies
            .insert(set.name.to_ascii_lowercase(), set.policy.clone());
    }

    pub(crate) fn apply_packets_filtered(&mut self, filtered: &PacketsFiltered, at: Timestamp) {
        self.state
            .filtered
            .insert(filtered.subject.id, (at, filtered.packets.clone()));
    }
}

impl Rules<'_> {
    pub(crate) fn record_filtered(self, reports: Vec<(ServerId, Vec<Filtered>)>) -> Vec<Event> {
        let event = |(id, mut packets): (ServerId, Vec<Filtered>)| {
            let server = self
                .inventory()
                .server(id)
                .filter(|server| server.place.host == self.base.origin)?;
            packets.truncate(PacketsFiltered::MAX);
            let should_record =
                self.networks()
                    .is_filter_report_unrecorded(id, &packets, self.base.now.log);
            should_record.then(|| {
                PacketsFiltered {
                    subject: server.subject(),
                    packets,
                }
                .into()
            })
        };
        reports
            .into_iter()
            .take(Networks::MAX_FILTER_REPORTS)
            .filter_map(event)
            .collect()
    }

    /// The event that gives a network this policy, if that changes anything.
    pub(super) fn policy_set_events(
        self,
        network: &ServerNetwork,
        mut policy: NetworkPolicy,
        is_routed: bool,
    ) -> Decided {
        if let Some(vlan) = policy.vlan {
            check_vlan(network, vlan, is_routed)?;
        }
        if let Some(give @ AddressSpan { first, last }) = policy.give
            && (last < first
                || ![first, last]
                    .iter()
                    .all(|end| is_assignable(network, is_routed, *end)))
        {
            let advice = format!(
                "is no range of hosts in {}; name its lowest and its highest",
                network.range
            );
            return Err(Refused::invalid("give", &give.to_string(), advice));
        }
        if let Some(extra) = policy.open_to.get(MAX_OPEN_TO) {
            let advice = format!("is one too many; name up to {MAX_OPEN_TO} customers");
            return Err(Refused::invalid("open_to", extra, advice));
        }
        let before = self.networks().policy_of(network);
        let mut added = policy
            .open_to
            .iter()
            .filter(|name| !before.open_to.contains(name));
        added.try_for_each(|name| self.base.check_customer(name))?;
        policy.open_to.sort();
        policy.open_to.dedup();
        let name = network.name.clone();
        Ok(Vec::from_iter(
            (policy != before).then(|| NetworkPolicySet { name, policy }.into()),
        ))
    }
}

fn check_vlan(network: &ServerNetwork, vlan: u16, is_routed: bool) -> Result<(), Refused> {
    let flaw = if !VLANS.contains(&vlan) {
        "is no VLAN; use 1 to 4094".into()
    } else if is_routed {
        "is not for a routed network, whose bridge the hosts make; leave it out".into()
    } else if network.bridge == ServerNetwork::default_bridge(&network.name) {
        RefusalText::advised(
            "needs your own bridge, which has the uplink",
            "name it, as in --bridge br0",
        )
    } else {
        return Ok(());
    };
    Err(Refused::invalid("vlan", &vlan.to_string(), flaw))
}
