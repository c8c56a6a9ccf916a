//! A policy in the form that the engine uses.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{PortRange, Protocol, Rule};

use crate::policy::{Policy, Ports};

/// How a message reached the sensor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Datagram,
    Connection {
        is_proven: bool,
    },
    /// A telephone system reported it over HEP.
    Report {
        is_proven: bool,
    },
}

impl Origin {
    /// Whether the sender's address is proven.
    pub(super) const fn is_proven(self) -> bool {
        match self {
            Self::Datagram => false,
            Self::Connection { is_proven } | Self::Report { is_proven } => is_proven,
        }
    }
}

/// The policy, with its lists prepared for lookups.
pub(super) struct PreparedPolicy {
    pub(super) policy: Policy,
    /// SIP over UDP.
    pub(super) sip_udp_ports: Ports,
    /// SIP over TCP and WebSocket.
    sip_tcp_ports: Ports,
    /// SIP over TLS, which the sensor cannot read.
    pub(super) tls_ports: Ports,
    /// All TCP ports that are analysed, also for reports of telephone systems.
    pub(super) watched_tcp_ports: Ports,
    /// The TFTP rule is on for at least one system.
    pub(super) watches_tftp: bool,
    /// The addresses that are never blamed, sorted.
    never_blamed: Vec<IpAddr>,
    /// The decoy user names, sorted.
    canaries: Vec<Box<[u8]>>,
    /// Business partners, each with its system, sorted.
    partners: Vec<(IpAddr, IpAddr)>,
    /// The MAC addresses of a watched bridge's guests, sorted.
    pub(super) guests: Vec<[u8; 6]>,
    /// The decoy networks, sorted and disjoint for a binary search: the unused ranges between
    /// servers are many.
    decoys: Vec<IpNet>,
    /// The allowlisted networks, sorted and disjoint.
    allowlist: Vec<IpNet>,
}

impl PreparedPolicy {
    pub(super) fn new(mut policy: Policy) -> Self {
        policy.forwarded.sort_unstable();
        let mut never: Vec<IpAddr> = policy
            .never
            .iter()
            .map(|address| address.to_canonical())
            .collect();
        never.sort_unstable();
        let mut canaries: Vec<Box<[u8]>> = policy
            .canary_users
            .iter()
            .map(|user| user.as_bytes().into())
            .collect();
        canaries.sort_unstable();
        let mut partners = Vec::from_iter(
            policy
                .partners
                .iter()
                .map(|(system, partner)| (*partner, *system)),
        );
        let mut guests = policy.guests.clone();
        partners.sort_unstable();
        guests.sort_unstable();
        let tcp: Vec<PortRange> = [
            &policy.sip_ports[..],
            &policy.sip_tcp_ports,
            &policy.websocket_ports,
        ]
        .concat();
        let watched: Vec<PortRange> = [&tcp[..], &policy.tls_ports].concat();
        Self {
            decoys: disjoint(&policy.decoys),
            allowlist: disjoint(&policy.allowlist),
            sip_udp_ports: Ports::new(&policy.sip_ports),
            sip_tcp_ports: Ports::new(&tcp),
            tls_ports: Ports::new(&policy.tls_ports),
            watched_tcp_ports: Ports::new(&watched),
            watches_tftp: policy.is_on(Rule::Tftp),
            never_blamed: never,
            canaries,
            partners,
            guests,
            policy,
        }
    }

    /// Whether one end of a packet belongs to a forward that another sensor judges.
    #[inline(always)]
    pub(super) fn is_forwarded(
        &self,
        protocol: Protocol,
        ends: impl FnOnce() -> [(IpAddr, u16); 2],
    ) -> bool {
        let forwards = &self.policy.forwarded;
        !forwards.is_empty()
            && ends().into_iter().any(|(address, port)| {
                let next = forwards.partition_point(|ports| {
                    (ports.address, ports.protocol, ports.ports.last) < (address, protocol, port)
                });
                forwards.get(next).is_some_and(|ports| {
                    (ports.address, ports.protocol) == (address, protocol)
                        && ports.ports.contains(port)
                })
            })
    }

    /// The ports where SIP is expected.
    pub(super) const fn ports(&self, origin: Origin) -> &Ports {
        match origin {
            Origin::Datagram => &self.sip_udp_ports,
            Origin::Connection { .. } => &self.sip_tcp_ports,
            Origin::Report { .. } => &self.watched_tcp_ports,
        }
    }

    pub(super) fn is_never_blamed(&self, address: IpAddr) -> bool {
        self.never_blamed.binary_search(&address).is_ok()
    }

    pub(super) fn is_allowed(&self, address: IpAddr) -> bool {
        any_contains(&self.policy.allowed, address)
    }

    pub(super) fn is_on_allowlist(&self, address: IpAddr) -> bool {
        sorted_contains(&self.allowlist, address)
    }

    /// Whether an administrator or the system's customer has put a source on an allowlist.
    pub(super) fn is_allowlisted_for(&self, source: IpAddr, system: IpAddr) -> bool {
        self.is_on_allowlist(source) || self.policy.customers.is_allowlisted(source, system)
    }

    /// Whether this is the address of a protected system.
    pub(super) fn is_protected(&self, address: IpAddr) -> bool {
        self.is_never_blamed(address) || any_contains(&self.policy.protected, address)
    }

    /// Whether the cluster's log lists this address as a business partner of the system.
    pub(super) fn is_partner(&self, system: IpAddr, address: IpAddr) -> bool {
        self.partners.binary_search(&(address, system)).is_ok()
    }

    /// Whether the cluster's log lists this address as a business partner of any system.
    pub(super) fn is_any_partner(&self, address: IpAddr) -> bool {
        self.partners
            .binary_search_by_key(&address, |(partner, _)| *partner)
            .is_ok()
    }

    /// Whether the victim's address or the user is a decoy.
    pub(super) fn is_decoy(&self, victim: IpAddr, user: &[u8]) -> bool {
        sorted_contains(&self.decoys, victim)
            || (!self.canaries.is_empty()
                && self
                    .canaries
                    .binary_search_by(|canary| canary.as_ref().cmp(user))
                    .is_ok())
    }
}

fn any_contains(networks: &[IpNet], address: IpAddr) -> bool {
    networks.iter().any(|network| network.contains(&address))
}

/// Merges networks into a sorted list without overlaps.
fn disjoint(networks: &Vec<IpNet>) -> Vec<IpNet> {
    let mut disjoint = IpNet::aggregate(networks);
    disjoint.sort_unstable();
    disjoint
}

fn sorted_contains(disjoint: &[IpNet], address: IpAddr) -> bool {
    let index = disjoint.partition_point(|network| network.broadcast() < address);
    disjoint
        .get(index)
        .is_some_and(|network| network.contains(&address))
}
