//! What a running server may send and receive. This can differ from its definition: a machine keeps
//! its NICs until its next start, and a container keeps its MAC addresses.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr};

use engine_protocol::{NicConfig, RunConfig};
use ipnet::IpNet;
use log_format::event::{
    AddressFilter, AllowedAddress, EngineKind, InboundPorts, Mac, ServerOption, Trunks,
};
use serde::{Deserialize, Serialize};

/// The maximum number of former MAC addresses of a NIC that are kept for their link-local
/// addresses.
const MAX_FORMER_MACS: usize = 8;
const LINK_LOCAL: Ipv6Addr = Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0);
/// The length of the prefixes in which a guest derives an IPv6 address from its MAC address.
const AUTOCONFIGURED_PREFIX_LEN: u8 = 64;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(super) mode: AddressFilter,
    allowed: Vec<AllowedAddress>,
    #[serde(default)]
    pub(super) trunks: Trunks,
    /// The prefixes of the destinations that the server may not call; usually empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) tolls: Vec<TollPrefix>,
    /// A number that ends in one of these is allowed despite `tolls`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) emergency_numbers: Vec<String>,
    /// Who may reach which port.
    #[serde(default)]
    pub(super) ports: InboundPorts,
    /// The limit of each NIC and direction, in Mbit/s.
    pub(super) mbps: Option<u32>,
    /// The NICs that have a bridge, in order.
    #[serde(rename = "cards")]
    pub(crate) nics: Vec<FilteredNic>,
    /// The addresses that a container is about to lose, or that a machine gets at its next start.
    more_addresses: Vec<IpNet>,
}

/// A [`numbering::Prefix`], stored with the settings because the rules are rebuilt every few
/// seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TollPrefix {
    pub(super) text: String,
    pub(super) digits: usize,
    pub(super) is_toll: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FilteredNic {
    pub(crate) number: u8,
    pub(crate) bridge: String,
    pub(crate) vlan: Option<u16>,
    pub(crate) addresses: Vec<IpNet>,
    /// The MAC address that the NIC was last given.
    pub(crate) mac: Mac,
    /// The MAC address in the server's definition, which the NIC gets when it is made again.
    next_mac: Mac,
    /// The earlier MAC addresses. A NIC keeps its link-local IPv6 address when its MAC address
    /// changes.
    former_macs: Vec<Mac>,
}

impl Settings {
    /// The settings of a server that is about to start.
    pub(crate) fn of(definition: &RunConfig) -> Self {
        let nic = |first: &NicConfig| {
            let nic_addresses = definition
                .addresses()
                .filter(|config| config.number == first.number);
            Some(FilteredNic {
                number: first.number,
                bridge: first.bridge.clone()?,
                vlan: first.vlan,
                addresses: nic_addresses.map(|config| config.address).collect(),
                mac: first.mac,
                next_mac: first.mac,
                former_macs: Vec::new(),
            })
        };
        let options = &definition.options;
        let (tolls, emergency_numbers) = toll_prefixes(options).unwrap_or_default();
        Self {
            mode: ServerOption::address_filter(options)
                .copied()
                .unwrap_or_default(),
            allowed: ServerOption::allowed_addresses(options)
                .map(|list| list.0.clone())
                .unwrap_or_default(),
            mbps: ServerOption::bandwidth_mbps(options)
                .copied()
                .filter(|mbps| *mbps > 0),
            trunks: ServerOption::trunks(options).copied().unwrap_or_default(),
            tolls,
            emergency_numbers,
            ports: ServerOption::ports(options).cloned().unwrap_or_default(),
            nics: definition.nics().filter_map(nic).collect(),
            more_addresses: Vec::new(),
        }
    }

    /// Returns the settings for a running server whose definition has changed. A container keeps
    /// its old addresses until this is applied a second time.
    pub(crate) fn updated_for(&self, definition: &RunConfig) -> Self {
        let mut new = Self::of(definition);
        let other_nics = match definition.engine {
            EngineKind::Qemu => std::mem::replace(&mut new.nics, self.nics.clone()),
            EngineKind::Lxc => self.nics.clone(),
        };
        for nic in &mut new.nics {
            let Some(old) = self.nics.iter().find(|old| old.number == nic.number) else {
                continue;
            };
            nic.mac = old.mac;
            nic.former_macs = old.former_macs.clone();
            if old.bridge != nic.bridge {
                nic.change_mac(nic.next_mac);
            }
        }
        let others = other_nics.into_iter().flat_map(|nic| nic.addresses);
        new.more_addresses = others
            .filter(|other| new.addresses().all(|network| network != *other))
            .collect();
        new
    }

    /// Also allows the primary NIC to send with `mac`. If `is_assigned`, the NIC already has that
    /// address, and may use no other.
    pub(crate) fn with_mac(mut self, mac: Mac, is_assigned: bool) -> Self {
        if let Some(primary) = self.nics.first_mut() {
            primary.next_mac = mac;
            if is_assigned {
                primary.change_mac(mac);
            }
        }
        self
    }

    /// Whether the server must not run without its rules.
    pub(crate) fn needs_rules(&self) -> bool {
        !self.nics.is_empty()
            && (self.mode == AddressFilter::On
                || self.mbps.is_some()
                || self.trunks == Trunks::Off
                || !self.tolls.is_empty())
    }

    /// Whether an inbound rule closes any port. The server runs even if such rules cannot be
    /// loaded.
    pub(crate) fn has_port_rules(&self) -> bool {
        !self.nics.is_empty() && self.ports != *InboundPorts::OPEN
    }

    /// Whether the filter would drop every IPv6 address that a NIC could take from a router.
    pub(super) fn has_no_ipv6(&self, nic: &FilteredNic) -> bool {
        let is_global = |allowed: &AllowedAddress| matches!(allowed, AllowedAddress::Range(IpNet::V6(range)) if !range.addr().is_unicast_link_local());
        self.mode == AddressFilter::On
            && nic.addresses.iter().all(|network| network.addr().is_ipv4())
            && !self.allowed.iter().any(is_global)
    }

    /// The addresses of all NICs, with the prefixes of their networks.
    pub(super) fn addresses(&self) -> impl Iterator<Item = IpNet> {
        self.nics
            .iter()
            .flat_map(|nic| &nic.addresses)
            .chain(&self.more_addresses)
            .copied()
    }

    /// The MAC addresses with which a NIC may send.
    pub(super) fn macs(&self, nic: &FilteredNic) -> BTreeSet<Mac> {
        let allowed = self.allowed.iter().filter_map(|allowed| match allowed {
            AllowedAddress::Mac(mac) => Some(*mac),
            AllowedAddress::Range(_) => None,
        });
        allowed.chain([nic.mac, nic.next_mac]).collect()
    }

    /// The IP addresses with which a NIC may send. They include those of the other NICs, since
    /// Linux answers through its default route whichever NIC the request came by.
    pub(super) fn source_addresses(&self, nic: &FilteredNic) -> Vec<IpNet> {
        let mut sources: Vec<_> = self
            .addresses()
            .map(|network| IpNet::from(network.addr()))
            .collect();
        sources.extend(self.allowed.iter().filter_map(|allowed| match allowed {
            AllowedAddress::Range(range) => Some(range.trunc()),
            AllowedAddress::Mac(_) => None,
        }));
        let mut prefixes = vec![LINK_LOCAL];
        prefixes.extend(nic.addresses.iter().filter_map(|network| match network {
            IpNet::V6(network) if network.prefix_len() == AUTOCONFIGURED_PREFIX_LEN => {
                Some(network.network())
            }
            IpNet::V4(_) | IpNet::V6(_) => None,
        }));
        for mac in self.macs(nic).iter().chain(&nic.former_macs) {
            sources.extend(
                prefixes
                    .iter()
                    .map(|prefix| IpNet::from(derived_address(*prefix, *mac))),
            );
        }
        IpNet::aggregate(&sources)
    }
}

impl FilteredNic {
    fn change_mac(&mut self, mac: Mac) {
        if mac != self.mac && !self.former_macs.contains(&self.mac) {
            // Keep the first MAC address, since the link-local address usually dates from the
            // server's start.
            self.former_macs.truncate(MAX_FORMER_MACS - 1);
            self.former_macs.push(self.mac);
        }
        self.mac = mac;
    }
}

/// The closed prefixes and the emergency numbers; `None` if no destination is closed.
fn toll_prefixes(options: &[ServerOption]) -> Option<(Vec<TollPrefix>, Vec<String>)> {
    let stop = ServerOption::toll_stop(options);
    let closed = numbering::ClosedDestinations {
        is_home_only: ServerOption::home_only(options).is_some(),
        stop,
    };
    closed.has_any().then_some(())?;
    let always_allowed =
        ServerOption::always_call(options).map_or(&[][..], |countries| &countries.0);
    let prefixes = ServerOption::trunk_prefixes(options)
        .map(|set| set.0.clone())
        .unwrap_or_default();
    let is_e164 = stop.is_some_and(|stop| stop.is_e164);
    let format = numbering::TrunkFormat {
        prefixes,
        is_e164,
        is_confirmed: true,
    };
    let plan = numbering::Plan::new(
        ServerOption::home_country(options).and_then(|home| home.0),
        always_allowed,
        format,
    );
    let to_toll_prefix = |numbering::Prefix {
                              text,
                              digits,
                              is_toll,
                          }| TollPrefix {
        text,
        digits,
        is_toll,
    };
    let prefixes = plan
        .prefixes(closed)
        .into_iter()
        .map(to_toll_prefix)
        .collect();
    Some((
        prefixes,
        plan.emergency_numbers().map(str::to_owned).collect(),
    ))
}

/// The address that a NIC derives from its MAC address: modified EUI-64, as in RFC 4291.
fn derived_address(prefix: Ipv6Addr, Mac([a, b, c, d, e, f]): Mac) -> IpAddr {
    let interface_id = u64::from_be_bytes([a ^ 2, b, c, 0xff, 0xfe, d, e, f]);
    IpAddr::V6(Ipv6Addr::from_bits(
        prefix.to_bits() | u128::from(interface_id),
    ))
}
