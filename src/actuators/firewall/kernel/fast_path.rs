//! Keeps the fast path (XDP) in sync with the nftables sets, as far as its maps have capacity.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use ipnet::{IpNet, IpSubnets, Ipv4Subnets, Ipv6Subnets};
use log_format::time::Timestamp;

use super::super::DropCount;
use super::super::ranges::{Range, Ranges, Single, number_to_address};
use super::super::script;
use super::super::sets::{ElementType, Family, List, SetId};
use super::super::transaction::{Edit, Outcome, Want};
use super::Kernel;
use crate::firewall::layout::Traffic;
use crate::xdp::{Dropped, FastPath, FastPathState, Hold, Networks, Reason, Scope};

impl Kernel {
    pub(in super::super) fn fast_path(&self) -> FastPathState {
        self.fast_path.state()
    }

    /// The number of packets that the fast path has dropped.
    pub(in super::super) fn fast_path_drops(&self) -> u64 {
        let sets = SetId::ALL
            .into_iter()
            .filter(|set| script::has_counter(*set));
        sets.fold(0, |sum, set| {
            sum.saturating_add(self.dropped_by_fast_path(set).packets)
        })
    }

    /// Applies the outcome of edits to the fast path.
    pub(super) fn update_fast_path(&mut self, edits: &[Edit], outcomes: &[Outcome]) {
        if !self.fast_path.is_loaded() {
            return;
        }
        let traffic = self.layout.traffic();
        for (Edit { set, range, want }, outcome) in edits.iter().zip(outcomes) {
            let Some(reason) = drop_reason(set.list) else {
                continue;
            };
            let scope = drop_scope(traffic, reason);
            let address = number_to_address(set.family, range.first);
            match (*want, *outcome) {
                (_, Outcome::Full) => {}
                _ if reason == Reason::Soft && self.customers.passing.contains(address) => {}
                (Want::Gone, _) => self.fast_path.release(address, reason),
                (Want::Added { timeout } | Want::Put { timeout }, _) => {
                    self.fast_path.hold(Hold {
                        address,
                        reason,
                        scope,
                        lasts: timeout,
                    });
                }
            }
        }
        if edits
            .iter()
            .any(|edit| edit.set.element_type() == ElementType::Ranges)
        {
            self.update_fast_path_networks();
        }
    }

    /// Copies the sets to the fast path, on the devices that are there. A device that failed is
    /// tried again.
    pub(super) fn converge_fast_path(&mut self, now: Timestamp) {
        if !self.layout.wants_fast_path() {
            // Dropping the old value detaches a program that was loaded for an earlier layout.
            self.fast_path = FastPath::default();
            return;
        }
        if !self.fast_path.is_loaded() {
            self.fast_path = FastPath::open();
        }
        self.close_ports_of_fast_path();
        self.update_fast_path_networks();
        let mirror = &self.mirror;
        let traffic = self.layout.traffic();
        let holds = SetId::ALL
            .into_iter()
            .filter_map(|set| Some((set, drop_reason(set.list)?)))
            .flat_map(|(set, reason)| {
                let scope = drop_scope(traffic, reason);
                mirror
                    .singles(set)
                    .filter_map(move |(Single { at, .. }, until)| {
                        let lasts = remaining_time(until, now)?;
                        Some(Hold {
                            address: number_to_address(set.family, at),
                            reason,
                            scope,
                            lasts,
                        })
                    })
            });
        // The program does not know destinations, so nftables decides on what a customer lets
        // through.
        let passing = &self.customers.passing;
        self.fast_path.converge(
            holds.filter(|hold| hold.reason != Reason::Soft || !passing.contains(hold.address)),
        );
        self.fast_path.attach(&self.coverage.fast_path_devices);
    }

    /// Copies the networks of the lists to the fast path.
    fn update_fast_path_networks(&mut self) {
        let of_both_families = |ranges: &dyn Fn(Family) -> Ranges| -> BTreeSet<IpNet> {
            Family::ALL
                .into_iter()
                .flat_map(|family| covering_networks(&ranges(family), family))
                .collect()
        };
        let allowed = of_both_families(&|family| self.passing.family(family).clone());
        let denied = of_both_families(&|family| self.lists.denied_nets(family));
        self.fast_path.set_networks(Networks::Allowed, allowed);
        self.fast_path.set_networks(Networks::Denied, denied);
    }

    /// Closes the ports that the rules of nftables close.
    pub(super) fn close_ports_of_fast_path(&mut self) {
        let Traffic {
            sip_ports,
            block_ports,
            ..
        } = self.layout.traffic();
        self.fast_path.close_ports(&[
            (Reason::Soft, sip_ports),
            (Reason::Blocked, block_ports),
            (Reason::Provisional, block_ports),
        ]);
    }

    /// Adds the fast path's drops to those of the set's nftables rule.
    pub(super) fn add_fast_path_drops(&self, count: DropCount) -> DropCount {
        let set = SetId::ALL.into_iter().find(|set| set.name() == count.set);
        let fast_path_drops = set
            .map(|set| self.dropped_by_fast_path(set))
            .unwrap_or_default();
        DropCount {
            set: count.set,
            packets: count.packets.saturating_add(fast_path_drops.packets),
            bytes: count.bytes.saturating_add(fast_path_drops.bytes),
        }
    }

    fn dropped_by_fast_path(&self, set: SetId) -> Dropped {
        match (set.list, drop_reason(set.list)) {
            (List::DeniedNets, _) | (_, Some(_)) => self
                .fast_path
                .drop_counts(number_to_address(set.family, 0), drop_reason(set.list)),
            (_, None) => Dropped::default(),
        }
    }
}

/// Which packets the fast path drops of an address that it holds for this reason.
const fn drop_scope(traffic: &Traffic, reason: Reason) -> Scope {
    let is_everything = match reason {
        Reason::Denied => true,
        Reason::Blocked | Reason::Provisional => traffic.block_ports.is_empty(),
        Reason::Soft => false,
    };
    if is_everything {
        Scope::Everything
    } else {
        Scope::ClosedPorts
    }
}

/// Why the fast path drops the addresses of a set; single ports, pairs, blocked networks and feeds
/// are left to nftables.
const fn drop_reason(list: List) -> Option<Reason> {
    match list {
        List::AllowedNets | List::DeniedNets | List::PortBlocks | List::Home | List::Countries => {
            None
        }
        List::BlockedNets | List::Feeds | List::FeedNets | List::Probe | List::Flooded => None,
        List::Pairs
        | List::SoftPairs
        | List::PairPorts
        | List::PartlyBlocked
        | List::OfCountry(_) => None,
        List::SystemPorts | List::AroundPhones | List::SparedPhones => None,
        List::Denied => Some(Reason::Denied),
        List::Blocked => Some(Reason::Blocked),
        List::Provisional => Some(Reason::Provisional),
        List::Soft => Some(Reason::Soft),
    }
}

/// The remaining time of an element: `Some(None)` if it is permanent, `None` if it has ended.
fn remaining_time(until: Timestamp, now: Timestamp) -> Option<Option<Duration>> {
    if until == Timestamp::MAX {
        return Some(None);
    }
    Some(until.since(now))
        .filter(|left| !left.is_zero())
        .map(Some)
}

/// Converts ranges into the fewest networks that cover them.
fn covering_networks(ranges: &Ranges, family: Family) -> Vec<IpNet> {
    let v4 = |number| Ipv4Addr::from_bits(u32::try_from(number).unwrap_or(u32::MAX));
    let subnets = |Range { first, last, .. }| match family {
        Family::V4 => IpSubnets::V4(Ipv4Subnets::new(v4(first), v4(last), 0)),
        Family::V6 => IpSubnets::V6(Ipv6Subnets::new(
            Ipv6Addr::from_bits(first),
            Ipv6Addr::from_bits(last),
            0,
        )),
    };
    ranges.iter().flat_map(subnets).collect()
}
