//! The firewall's desired contents: the full state ([`Desired`]) and incremental updates
//! ([`Change`]).

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use ipnet::IpNet;
use log_format::time::Timestamp;
use projections::lists::feeds::Dropped;
use projections::protection::Pair;
use projections::protection::firewall::{AtSystem, SystemBlocks};
use serde::{Deserialize, Serialize};

use super::ranges::{Ranges, canonical, family, single};
use super::sets::Family;

/// Networks that are never dropped: loopback, and the source addresses of hosts that are still
/// finding their address or their router (DHCP, neighbour discovery).
const BUILT_IN_NEVER_BLOCK: [&str; 5] = [
    "127.0.0.0/8",
    "0.0.0.0/32",
    "::1/128",
    "::/128",
    "fe80::/10",
];

/// The ranges of each country that a customer names, which neither overlap nor touch; under `None`
/// those of all countries together.
pub type CountryNetworks = BTreeMap<Option<log_format::event::Country>, Vec<(IpAddr, IpAddr)>>;

/// Everything that the kernel shall hold.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// Addresses that are dropped, each until its time.
    pub blocked: BTreeMap<IpAddr, Timestamp>,
    /// Addresses that are dropped on SIP ports, each until its time.
    pub soft_blocked: BTreeMap<IpAddr, Timestamp>,
    /// Single source ports that are dropped on SIP ports, each until its time.
    pub narrow: BTreeMap<(IpAddr, u16), Timestamp>,
    /// Sources that are dropped at one destination, each until its time.
    pub pairs: BTreeMap<Pair, Timestamp>,
    /// Sources that are dropped at one telephone system, each with the phones that pass.
    pub at_systems: SystemBlocks,
    /// Addresses that are dropped by the decision of this host alone, each until its time. Blocks
    /// installed by [`Change::Provisional`] need not be repeated.
    pub provisional: BTreeMap<IpAddr, Timestamp>,
    /// IPv6 networks that are dropped, except for addresses within `allowed`.
    pub blocked_nets: BTreeSet<IpNet>,
    /// The denylist. An address is dropped unless an equal or more specific network is in
    /// `allowed`.
    pub denied: BTreeSet<IpNet>,
    /// Addresses to which the networks in `denied` do not apply. An entry for the address itself
    /// still does.
    pub spared: BTreeSet<IpAddr>,
    /// The allowlist. An address passes unless a more specific network is in `denied`.
    pub allowed: BTreeSet<IpNet>,
    /// Networks that pass whatever the other lists say: the host's own addresses, peers and
    /// gateways.
    pub never_block: BTreeSet<IpNet>,
    /// What customers let through or drop at their own systems.
    #[serde(rename = "partitions")]
    pub customers: Vec<projections::protection::customers::plan::CustomerRules>,
    /// Flooded protected addresses, and until when unknown sources are rate-limited there.
    pub flooded: BTreeMap<IpAddr, Timestamp>,
    /// Addresses of blocklist feeds, dropped unless they are exempt or allowed; `None`: the kernel
    /// keeps what it has. They are many and rarely change, so they are not encoded with the rest.
    #[serde(skip)]
    pub feeds: Option<Arc<Dropped>>,
}

/// One change of the contents. Changes are idempotent; of several about one address, the last one
/// wins. `lasts` counts from the moment in which the change is applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Drop what an address sends to the ports that blocks close.
    Block { address: IpAddr, lasts: Duration },
    /// Drop what an address sends to SIP ports.
    SoftBlock { address: IpAddr, lasts: Duration },
    /// Block an address until the cluster has decided, for at most
    /// [`PROVISIONAL_LONGEST`](super::PROVISIONAL_LONGEST).
    Provisional { address: IpAddr, lasts: Duration },
    /// Drop what one port of an address sends to SIP ports.
    BlockPort {
        address: IpAddr,
        port: u16,
        lasts: Duration,
    },
    /// Drop what a source sends to one destination.
    BlockPair {
        /// The two addresses, and which packets.
        pair: Pair,
        lasts: Duration,
    },
    /// Undo a [`Change::BlockPair`].
    UnblockPair(Pair),
    /// Drop the SIP that a source sends to one system. A block around phones comes with a
    /// [`Change::Spare`] for each of them; if one does not fit into its set, nothing is dropped.
    BlockAtSystem { at: AtSystem, lasts: Duration },
    /// Undo a [`Change::BlockAtSystem`].
    UnblockAtSystem(AtSystem),
    /// Let a phone through the block of its source at a system.
    Spare {
        /// The phone's address and port.
        phone: SocketAddr,
        system: IpAddr,
        /// How long the block lasts; the exception lasts a little longer.
        lasts: Duration,
    },
    /// Undo a [`Change::Spare`].
    EndSparing {
        /// The phone's address and port.
        phone: SocketAddr,
        system: IpAddr,
    },
    /// Exempt an address from the blocks by country and by feed.
    ExemptRegistered { address: IpAddr, lasts: Duration },
    /// Drop what one port of an address sends over UDP, even if it is allowlisted, for a self-test
    /// of this host. A probe is not a block, and ends by itself after at most
    /// [`PROBE_LONGEST`](super::PROBE_LONGEST).
    Probe {
        address: IpAddr,
        port: u16,
        lasts: Duration,
    },
    /// Undo a [`Change::Probe`].
    EndProbe { address: IpAddr, port: u16 },
    /// Rate-limit what unknown sources send to a flooded protected address: SIP over UDP from
    /// sources that are neither allowed nor [registered](Change::ExemptRegistered).
    #[serde(rename = "Ration")]
    RateLimit {
        /// The protected address.
        address: IpAddr,
        lasts: Duration,
    },
    /// Remove an address from every set of dropped single addresses. Blocks of its single ports
    /// stay.
    Unblock { address: IpAddr },
    /// Undo every [`Change::BlockPort`] of an address.
    UnblockPorts { address: IpAddr },
    /// Drop what an IPv6 network sends to the ports that blocks close, until
    /// [`Change::UnblockNet`].
    BlockNet(IpNet),
    /// Undo a [`Change::BlockNet`].
    UnblockNet(IpNet),
    /// Drop everything from an address or network until [`Change::Undeny`].
    Deny(IpNet),
    /// Undo a [`Change::Deny`].
    Undeny(IpNet),
    /// Let a network through whatever blocks it.
    Allow(IpNet),
    /// Undo a [`Change::Allow`].
    Disallow(IpNet),
}

/// The lists that hold networks, each network in its canonical form.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Lists {
    /// Networks to drop for a time.
    blocked: BTreeSet<IpNet>,
    /// Single addresses and networks to drop.
    denied: BTreeSet<IpNet>,
    /// Addresses that are exempt from the denied networks.
    spared: BTreeSet<IpAddr>,
    /// Networks to let through.
    allowed: BTreeSet<IpNet>,
    /// Networks to let through whatever the other lists say.
    never_block: BTreeSet<IpNet>,
}

impl Lists {
    /// The lists of a desired state.
    pub(super) fn of(desired: &Desired) -> Self {
        let canonical_nets = |nets: &BTreeSet<IpNet>| nets.iter().copied().map(canonical).collect();
        Self {
            blocked: canonical_nets(&desired.blocked_nets),
            denied: canonical_nets(&desired.denied),
            spared: desired.spared.iter().map(IpAddr::to_canonical).collect(),
            allowed: canonical_nets(&desired.allowed),
            never_block: canonical_nets(&desired.never_block),
        }
    }

    /// Blocks a network. Returns its canonical form, as do the next five methods.
    pub(super) fn block(&mut self, net: IpNet) -> IpNet {
        let net = canonical(net);
        self.blocked.insert(net);
        net
    }

    pub(super) fn unblock(&mut self, net: IpNet) -> IpNet {
        let net = canonical(net);
        self.blocked.remove(&net);
        net
    }

    /// Puts a network on the denylist.
    pub(super) fn deny(&mut self, net: IpNet) -> IpNet {
        let net = canonical(net);
        self.denied.insert(net);
        net
    }

    /// Takes a network off the denylist.
    pub(super) fn undeny(&mut self, net: IpNet) -> IpNet {
        let net = canonical(net);
        self.denied.remove(&net);
        net
    }

    /// Puts a network on the allowlist.
    pub(super) fn allow(&mut self, net: IpNet) -> IpNet {
        let net = canonical(net);
        self.allowed.insert(net);
        net
    }

    /// Takes a network off the allowlist.
    pub(super) fn disallow(&mut self, net: IpNet) -> IpNet {
        let net = canonical(net);
        self.allowed.remove(&net);
        net
    }

    /// The single addresses to drop.
    pub(super) fn denied_addresses(&self, address_family: Family) -> impl Iterator<Item = IpAddr> {
        self.denied
            .iter()
            .filter_map(single)
            .filter(move |address| Family::of(*address) == address_family)
    }

    /// The networks to drop, without the spared addresses.
    pub(super) fn denied_nets(&self, address_family: Family) -> Ranges {
        let mut denied = ranges_of_family(
            self.denied.iter().filter(|net| single(net).is_none()),
            address_family,
        );
        for address in self.spared_addresses(address_family) {
            denied.remove(&address);
        }
        denied
    }

    /// The spared addresses that no entry of their own denies.
    fn spared_addresses(&self, address_family: Family) -> impl Iterator<Item = IpNet> {
        let spared = self.spared.iter().map(|address| IpNet::from(*address));
        spared.filter(move |net| family(net) == address_family && !self.denied.contains(net))
    }

    /// The networks to drop for a time.
    pub(super) fn blocked_nets(&self, address_family: Family) -> Ranges {
        ranges_of_family(self.blocked.iter(), address_family)
    }

    /// Whether a change of the denylist at this network affects the interval sets. A single address
    /// is an element of its own, unless it is within an allowlisted network.
    pub(super) fn denial_concerns_networks(&self, net: &IpNet) -> bool {
        single(net).is_none() || self.allowed.iter().any(|other| other.contains(net))
    }

    /// Networks that pass before any drop. Of two networks that contain an address the more
    /// specific one decides, of two equal ones the allowlist; addresses that are never blocked pass
    /// in any case.
    pub(super) fn passing_ranges(&self, address_family: Family) -> Ranges {
        let mut steps: Vec<(u8, Verdict, &IpNet)> = Vec::new();
        for (nets, verdict) in [
            (&self.denied, Verdict::Drop),
            (&self.allowed, Verdict::Pass),
        ] {
            let of_family = nets.iter().filter(|net| family(net) == address_family);
            steps.extend(of_family.map(|net| (net.prefix_len(), verdict, net)));
        }
        steps.sort();
        let mut ranges = Ranges::default();
        for (_, verdict, net) in steps {
            match verdict {
                Verdict::Drop => ranges.remove(net),
                Verdict::Pass => ranges.insert(net),
            }
        }
        for address in self.spared_addresses(address_family) {
            if self.allowed.iter().any(|net| net.contains(&address)) {
                ranges.insert(&address);
            }
        }
        for net in built_in_never_block().iter().chain(&self.never_block) {
            if family(net) == address_family {
                ranges.insert(net);
            }
        }
        ranges
    }
}

fn ranges_of_family<'a>(nets: impl Iterator<Item = &'a IpNet>, address_family: Family) -> Ranges {
    let mut ranges = Ranges::default();
    for net in nets.filter(|net| family(net) == address_family) {
        ranges.insert(net);
    }
    ranges
}

/// What a list says about a network; on a tie the later one decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    Drop,
    Pass,
}

/// [`BUILT_IN_NEVER_BLOCK`] as networks. A test checks that all of them parse.
fn built_in_never_block() -> Vec<IpNet> {
    BUILT_IN_NEVER_BLOCK
        .iter()
        .filter_map(|net| net.parse().ok())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lists(denied: &str, allowed: &str, never_block: &str) -> Lists {
        let nets = |text: &str| {
            text.split_whitespace()
                .map(|net| net.parse().unwrap())
                .collect()
        };
        Lists::of(&Desired {
            denied: nets(denied),
            allowed: nets(allowed),
            never_block: nets(never_block),
            ..Desired::default()
        })
    }

    fn passes(lists: &Lists, address: &str) -> bool {
        let address: IpAddr = address.parse().unwrap();
        lists.passing_ranges(Family::of(address)).hold(address)
    }

    #[test]
    fn the_more_specific_network_decides_and_a_tie_is_allowed() {
        let lists = lists(
            "10.1.0.0/16 192.0.2.1/32 198.51.100.0/24",
            "10.0.0.0/8 10.1.2.0/24 192.0.2.0/24 198.51.100.0/24",
            "",
        );
        for (address, expected) in [
            ("10.9.0.1", true),
            ("10.1.0.1", false),
            ("10.1.2.1", true),
            ("192.0.2.1", false),
            ("192.0.2.2", true),
            ("198.51.100.7", true),
            ("203.0.113.1", false),
        ] {
            assert_eq!(passes(&lists, address), expected, "{address}");
        }
    }

    #[test]
    fn what_is_never_blocked_passes_whatever_is_denied() {
        let lists = lists(
            "0.0.0.0/0 ::/0 192.0.2.1/32",
            "",
            "192.0.2.1/32 2001:db8::/64",
        );
        for address in [
            "127.0.0.1",
            "0.0.0.0",
            "::1",
            "::",
            "fe80::1",
            "192.0.2.1",
            "2001:db8::5",
        ] {
            assert!(passes(&lists, address), "{address}");
        }
        assert!(!passes(&lists, "192.0.2.2") && !passes(&lists, "2001:db8:0:1::"));
    }

    #[test]
    fn a_blocked_network_takes_nothing_from_a_wider_allowance() {
        let mut lists = lists("", "2001:db8::/48", "");
        lists.block("2001:db8:0:1::/64".parse().unwrap());
        assert!(passes(&lists, "2001:db8:0:1::1"));
        assert_eq!(lists.blocked_nets(Family::V6).iter().count(), 1);
        assert_eq!(lists.denied_nets(Family::V6), Ranges::default());
    }

    #[test]
    fn every_built_in_network_is_a_network() {
        assert_eq!(built_in_never_block().len(), BUILT_IN_NEVER_BLOCK.len());
    }

    #[test]
    fn single_addresses_and_networks_go_apart() {
        let lists = lists(
            "::ffff:192.0.2.1/128 192.0.2.1/32 10.0.0.0/8 2001:db8::1/128",
            "",
            "",
        );
        let singles: Vec<IpAddr> = lists.denied_addresses(Family::V4).collect();
        assert_eq!(singles, ["192.0.2.1".parse::<IpAddr>().unwrap()]);
        assert_eq!(lists.denied_nets(Family::V4).iter().count(), 1);
        assert_eq!(lists.denied_addresses(Family::V6).count(), 1);
        assert_eq!(lists.denied_nets(Family::V6), Ranges::default());
    }

    #[test]
    fn a_spared_address_is_in_no_denied_network_until_an_entry_names_it() {
        let office: IpAddr = "10.1.0.7".parse().unwrap();
        let neighbour: IpAddr = "10.1.0.8".parse().unwrap();
        let mut lists = Lists {
            spared: [office].into(),
            ..lists("10.1.0.0/24", "", "")
        };
        assert!(!lists.denied_nets(Family::V4).hold(office));
        assert!(lists.denied_nets(Family::V4).hold(neighbour));
        assert!(!passes(&lists, "10.1.0.7"), "blocks still hold for it");
        lists.allow("10.0.0.0/8".parse().unwrap());
        assert!(passes(&lists, "10.1.0.7"));
        assert!(!passes(&lists, "10.1.0.8"));
        lists.deny(office.into());
        assert!(!passes(&lists, "10.1.0.7"));
    }
}
