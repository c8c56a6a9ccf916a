//! The host's bridges. Only a bridge that Palisade made is ever changed: on any other, the
//! gateway's address belongs to a router.

use std::io;
use std::net::IpAddr;
use std::sync::Mutex;

use engine_protocol::{NicConfig, RunConfig};
use ipnet::IpNet;
use log_format::event::{Mac, NetworkRouting, Problem};

use super::netlink::{self, Link, Prefix};
use super::{add_gateway_address, gateway_address, ip, ports};
use crate::problem::{IoContext, failed, invalid, missing, quoted};
use crate::records::held;

/// The alias of a bridge that Palisade made.
const OWN_BRIDGE_ALIAS: &str = "made-by-palisade";
/// The temporary name of a new bridge until it is fully configured.
const DRAFT_BRIDGE_NAME: &str = "palisade-draft";
/// The prefix of a bridge's name if the administrator has not chosen a name.
const DEFAULT_NAME_PREFIX: &str = "pal-";
/// The first byte of the MAC address of a bridge that Palisade made.
const LOCAL_MAC_FIRST_BYTE: u8 = 0x02;
/// A VPN writes its default route as two routes with a prefix of this length.
const VPN_DEFAULT_ROUTE_PREFIX_LEN: u8 = 1;

/// The kind of interface that a host has under the name of a network's bridge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interface {
    Missing,
    /// A bridge that Palisade made, and that has no ports but its tunnel and those of servers.
    OwnBridge,
    /// A bridge that the administrator manages.
    OtherBridge,
    NotABridge,
}

/// The state of one network on a host: its bridge, and whether its range is already routed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BridgeView {
    /// The interface with the bridge's name.
    pub interface: Interface,
    /// Whether the host has an address in the range, or a route that overlaps it. Default routes
    /// and Palisade's own bridges do not count.
    pub is_range_already_routed: bool,
    /// Whether the bridge leads to the network's gateway; `None` if the bridge does not exist.
    pub uplink: Option<Uplink>,
}

/// Whether a bridge leads out of its host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Uplink {
    /// A port that does not belong to a server has a carrier, or the host itself is the gateway.
    Up,
    /// No port other than those of servers has a carrier.
    Down,
    /// The bridge has only ports of servers, which may be on purpose.
    NoPort,
}

/// Reads the state of a network's bridge and routes on this host. It needs no privileges.
pub fn inspect_bridge(bridge: &str, range: IpNet, gateway: IpAddr) -> io::Result<BridgeView> {
    let network = HostNetwork::read(bridge, range, gateway)?;
    Ok(BridgeView {
        interface: network.interface(),
        is_range_already_routed: network.describe_route_to_range()?.is_some(),
        uplink: network.uplink(),
    })
}

/// Whether a bridge is Palisade's own, and has the address of this network's gateway.
pub(super) fn is_own_gateway(bridge: &str, range: IpNet, gateway: IpAddr) -> io::Result<bool> {
    let network = HostNetwork::read(bridge, range, gateway)?;
    Ok(network
        .link_named(bridge)
        .is_some_and(|link| network.is_own(link) && network.has_gateway(link)))
}

/// Whether a bridge has Palisade's alias, and no ports but its tunnel and those of servers.
pub(super) fn is_marked_as_own(bridge: &Link, links: &[Link]) -> bool {
    let mut attached = links
        .iter()
        .filter(|link| link.master == Some(bridge.number));
    bridge.alias == OWN_BRIDGE_ALIAS && attached.all(ports::is_added_by_palisade)
}

/// Fails as a start would if a server's bridges, NAT or filter cannot be set up. Changes nothing.
pub(crate) fn check_all(definition: &RunConfig) -> Result<(), Problem> {
    super::nat::check(definition)?;
    super::filter::check(definition)?;
    with_bridge_names(definition.addresses())
        .try_for_each(|(bridge, nic)| HostNetwork::of(bridge, nic)?.required_action(nic).map(drop))
}

pub(crate) fn ensure_bridges<'a>(
    addresses: impl Iterator<Item = &'a NicConfig>,
) -> Result<(), Problem> {
    with_bridge_names(addresses).try_for_each(|(bridge, nic)| ensure_bridge(bridge, nic))
}

fn with_bridge_names<'a>(
    addresses: impl Iterator<Item = &'a NicConfig>,
) -> impl Iterator<Item = (&'a str, &'a NicConfig)> {
    addresses.filter_map(|config| Some((config.bridge.as_deref()?, config)))
}

/// Makes sure that a NIC's bridge exists and is up. A bridge that Palisade made also gets the
/// gateway's address.
fn ensure_bridge(bridge: &str, nic: &NicConfig) -> Result<(), Problem> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _guard = held(&ONE_AT_A_TIME);
    let network = HostNetwork::of(bridge, nic)?;
    match network.required_action(nic)? {
        BridgeAction::Nothing => Ok(()),
        BridgeAction::Bridge => network
            .remove_old_gateways()
            .and_then(|()| network.create_bridge(nic)),
        BridgeAction::Repair(link) => {
            if link.alias.is_empty() {
                ip(&format!("link set dev {bridge} alias {OWN_BRIDGE_ALIAS}"))?;
            }
            if !network.has_gateway(link) {
                network
                    .remove_old_gateways()
                    .and_then(|()| add_gateway_address(bridge, nic))?;
            }
            if link.is_up {
                Ok(())
            } else {
                ip(&format!("link set dev {bridge} up")).map(drop)
            }
        }
    }
}

/// A network, and the host's interfaces and addresses at one moment.
struct HostNetwork<'a> {
    bridge: &'a str,
    range: IpNet,
    gateway: IpAddr,
    /// Whether `range` contains only the gateway's address, which other bridges may have too.
    is_routed: bool,
    links: Vec<Link>,
    addresses: Vec<Prefix>,
}

/// What must be done to a bridge before a server is attached to it.
enum BridgeAction<'a> {
    Nothing,
    Bridge,
    /// Palisade's own bridge exists, but may lack its alias or the gateway's address, or be down.
    Repair(&'a Link),
}

impl<'a> HostNetwork<'a> {
    fn read(bridge: &'a str, range: IpNet, gateway: IpAddr) -> io::Result<Self> {
        let links = netlink::links()?;
        let addresses = netlink::addresses()?;
        Ok(Self {
            bridge,
            range: range.trunc(),
            gateway,
            is_routed: false,
            links,
            addresses,
        })
    }

    fn of(bridge: &'a str, nic: &NicConfig) -> Result<Self, Problem> {
        let network = Self::read(bridge, gateway_address(nic), nic.gateway)
            .failed_to("look for the bridge")?;
        Ok(Self {
            is_routed: !nic.address.contains(&nic.gateway),
            ..network
        })
    }

    fn link_named(&self, name: &str) -> Option<&Link> {
        self.links.iter().find(|link| link.name == name)
    }

    fn link_of(&self, prefix: &Prefix) -> Option<&Link> {
        self.links
            .iter()
            .find(|link| Some(link.number) == prefix.link)
    }

    fn ports(&self, bridge: &Link) -> impl Iterator<Item = &Link> {
        self.links
            .iter()
            .filter(move |link| link.master == Some(bridge.number))
    }

    /// An interface's addresses, without the IPv6 link-local one that the kernel adds.
    fn addresses_of(&self, link: &Link) -> impl Iterator<Item = IpNet> {
        let link_addresses = self
            .addresses
            .iter()
            .filter(move |address| address.link == Some(link.number));
        let is_automatic =
            |net: &IpNet| matches!(net, IpNet::V6(net) if net.addr().is_unicast_link_local());
        link_addresses
            .map(|address| address.net)
            .filter(move |net| !is_automatic(net))
    }

    fn has_gateway(&self, link: &Link) -> bool {
        self.addresses.iter().any(|prefix| {
            prefix.link == Some(link.number)
                && prefix.net.addr() == self.gateway
                && prefix.net.trunc() == self.range
        })
    }

    /// Whether Palisade made this bridge. A bridge with any port that is not Palisade's
    /// leads to a real network, and counts as the administrator's.
    fn is_own(&self, link: &Link) -> bool {
        // Earlier versions set no alias, so their bridges are recognised by their settings.
        let has_own_shape = || {
            link.mac
                .is_some_and(|Mac([first, ..])| first == LOCAL_MAC_FIRST_BYTE)
                && link.forward_delay == Some(0)
                && self
                    .addresses_of(link)
                    .map(|net| net.addr())
                    .eq([self.gateway])
        };
        link.kind == "bridge"
            && (link.alias == OWN_BRIDGE_ALIAS
                || link.name.starts_with(DEFAULT_NAME_PREFIX)
                || has_own_shape())
            && self.ports(link).all(ports::is_added_by_palisade)
    }

    fn interface(&self) -> Interface {
        match self.link_named(self.bridge) {
            None => Interface::Missing,
            Some(link) if self.is_own(link) => Interface::OwnBridge,
            Some(link) if link.kind == "bridge" => Interface::OtherBridge,
            Some(_) => Interface::NotABridge,
        }
    }

    fn uplink(&self) -> Option<Uplink> {
        let bridge = self
            .link_named(self.bridge)
            .filter(|link| link.kind == "bridge")?;
        // The bridge of a routed network may have the same link-local gateway as a provider's
        // router.
        let is_elsewhere = |prefix: &Prefix| {
            prefix.link != Some(bridge.number) && !self.range.contains(&self.gateway)
        };
        if self
            .addresses
            .iter()
            .any(|prefix| prefix.net.addr() == self.gateway && !is_elsewhere(prefix))
        {
            return Some(Uplink::Up);
        }
        let uplink_ports = self
            .ports(bridge)
            .filter(|port| !ports::is_server_port(port) && !ports::is_probe_port(port));
        Some(uplink_ports.map(|port| port.has_carrier).max().map_or(
            Uplink::NoPort,
            |has_carrier| {
                if has_carrier {
                    Uplink::Up
                } else {
                    Uplink::Down
                }
            },
        ))
    }

    fn overlaps(&self, net: IpNet) -> bool {
        !self.is_routed && (self.range.contains(&net.trunc()) || net.contains(&self.range))
    }

    /// Describes an address or a route, not made by Palisade, by which the host reaches the range.
    fn describe_route_to_range(&self) -> io::Result<Option<String>> {
        let describe = |kind: &str, prefix: &Prefix| match self.link_of(prefix) {
            Some(link) if self.is_own(link) || link.group == NetworkRouting::DEVICE_GROUP => None,
            Some(link) => Some(format!("{kind} {} on {}", prefix.net, link.name)),
            None => Some(format!("{kind} {}", prefix.net)),
        };
        let mut addresses_in_range = self
            .addresses
            .iter()
            .filter(|address| !self.is_routed && self.range.contains(&address.net.addr()));
        if let Some(description) =
            addresses_in_range.find_map(|address| describe("the address", address))
        {
            return Ok(Some(description));
        }
        let routes = netlink::routes(|net| {
            net.prefix_len() > VPN_DEFAULT_ROUTE_PREFIX_LEN && self.overlaps(net)
        })?;
        Ok(routes
            .iter()
            .find_map(|route| describe("the route to", route)))
    }

    fn required_action(&self, nic: &NicConfig) -> Result<BridgeAction<'_>, Problem> {
        let bridge = quoted(self.bridge);
        let range = self.range;
        let waiting_error = |why: &str| {
            Err(missing(format!(
                "the server waits for the bridge {bridge}, {why}"
            )))
        };
        let existing_route = || {
            self.describe_route_to_range()
                .failed_to("read the host's routes")
        };
        // A VLAN leads to a real network, so its bridge is always the administrator's.
        let is_awaited = nic.awaits_bridge || nic.vlan.is_some();
        match self.link_named(self.bridge) {
            None if is_awaited => {
                waiting_error("which this host lacks; make it in the host's network setup")
            }
            None => match existing_route()? {
                None => Ok(BridgeAction::Bridge),
                Some(existing_route) => waiting_error(&format!(
                    "which is not made because this host reaches {range} already, by {existing_route}; \
                     make the bridge in the host's network setup, or give the network another range"
                )),
            },
            Some(link) if link.kind == "openvswitch" => Err(invalid(format!(
                "{bridge} is a bridge of Open vSwitch, which Palisade cannot use; name a Linux bridge, such as br0"
            ))),
            Some(link) if link.kind != "bridge" => Err(invalid(format!(
                "the interface {bridge} is not a bridge; name one, such as br0"
            ))),
            Some(link) if nic.vlan.is_some() && !link.filters_vlans => waiting_error(&format!(
                "which does not keep VLANs apart; run `ip link set {} type bridge vlan_filtering 1`",
                self.bridge
            )),
            Some(link) if is_awaited || !self.is_own(link) => match link.is_up {
                true => Ok(BridgeAction::Nothing),
                false => waiting_error(&format!(
                    "which is down; run `ip link set {} up`",
                    self.bridge
                )),
            },
            Some(link) if self.has_gateway(link) => Ok(BridgeAction::Repair(link)),
            Some(link) => match existing_route()? {
                None => Ok(BridgeAction::Repair(link)),
                Some(existing_route) => waiting_error(&format!(
                    "which gets no gateway because this host reaches {range} already, by {existing_route}; \
                     give the network another range"
                )),
            },
        }
    }

    /// Removes the addresses that overlap this network from Palisade's own bridges. They are left
    /// over from a removed network, and their routes would take the new network's traffic.
    fn remove_old_gateways(&self) -> Result<(), Problem> {
        // Delete in reverse order: deleting a primary address also deletes its secondaries.
        for link in self.links.iter().filter(|link| self.is_own(link)) {
            let stale_addresses: Vec<_> = self
                .addresses_of(link)
                .filter(|net| self.overlaps(*net))
                .collect();
            for net in stale_addresses.iter().rev() {
                ip(&format!("address delete {net} dev {}", link.name))?;
            }
        }
        Ok(())
    }

    fn create_bridge(&self, nic: &NicConfig) -> Result<(), Problem> {
        // Without a fixed MAC address, a bridge changes its address as ports come and go.
        let mut address = [0; 6];
        getrandom::fill(&mut address)
            .map_err(|error| failed(format!("cannot draw a MAC address: {error}")))?;
        address[0] = LOCAL_MAC_FIRST_BYTE;
        // A killed service may have left a half-made bridge, which is down and has no port.
        if self
            .link_named(DRAFT_BRIDGE_NAME)
            .is_some_and(|draft| !draft.is_up && self.ports(draft).next().is_none())
        {
            ip(&format!("link delete dev {DRAFT_BRIDGE_NAME} type bridge"))?;
        }
        ip(&format!(
            "link add name {DRAFT_BRIDGE_NAME} address {} type bridge forward_delay 0",
            Mac(address)
        ))?;
        add_gateway_address(DRAFT_BRIDGE_NAME, nic)?;
        ip(&format!(
            "link set dev {DRAFT_BRIDGE_NAME} name {} alias {OWN_BRIDGE_ALIAS} up",
            self.bridge
        ))
        .map(drop)
    }
}
