//! The addresses that must and must not be blocked, by a simple reading of the log that shares no
//! code with the product.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{
    AddressList, DenyReason, DenylistEvent, Event, HostEvent, ReleaseCause, Sanction,
};
use log_format::ids::HostId;
use log_format::time::Timestamp;
use projections::model::Model;
use projections::protection::firewall;
use projections::protection::firewall::FirewallPlan;

use super::{Checker, Violation, ensure};
use crate::host::Host;

/// The reference model. It needs only single addresses, since simulated users list no networks.
#[derive(Default)]
pub(super) struct Protection {
    /// The end of each allowance; `None` if it is permanent.
    allowed: BTreeMap<IpAddr, Option<Timestamp>>,
    /// For each address: whether a user denied it, and when the denial ends (`None` if it is
    /// permanent).
    denied: BTreeMap<IpAddr, (bool, Option<Timestamp>)>,
    blocks: BTreeMap<IpAddr, Vec<(Sanction, Timestamp)>>,
    host_addresses: BTreeMap<HostId, BTreeSet<IpAddr>>,
}

impl Protection {
    pub(super) fn fold(&mut self, envelope: &Envelope) {
        for recorded in &envelope.events {
            match &recorded.event {
                Event::Denylist(event) => self.fold_denylist(event),
                Event::Host(HostEvent::Enrolled(host)) => {
                    self.host_addresses
                        .insert(host.host, host.addresses.iter().copied().collect());
                }
                Event::Host(HostEvent::Removed(removed)) => {
                    self.host_addresses.remove(&removed.host);
                }
                Event::Host(HostEvent::Renumbered(host)) => {
                    self.host_addresses
                        .insert(host.host, host.addresses.iter().copied().collect());
                }
                Event::Host(_) | Event::Attack(_) | Event::Settings(_) => {}
                Event::Membership(_)
                | Event::Chapter(_)
                | Event::Access(_)
                | Event::Account(_)
                | Event::Mail(_)
                | Event::Feed(_)
                | Event::License(_)
                | Event::Compute(_)
                | Event::Erased(_) => {}
            }
        }
    }

    fn fold_denylist(&mut self, event: &DenylistEvent) {
        match event {
            DenylistEvent::AddressBlocked(blocked) => {
                self.blocks
                    .entry(blocked.source)
                    .or_default()
                    .push((blocked.sanction, blocked.until));
            }
            DenylistEvent::AddressReleased(released) => {
                self.blocks.remove(&released.source);
                // A block that expires leaves an earlier denial in force.
                if released.cause != ReleaseCause::Expired {
                    self.denied.remove(&released.source);
                }
            }
            DenylistEvent::AddressDenied(denied) => {
                let is_manual = matches!(denied.reason, DenyReason::Manual { .. });
                self.denied
                    .insert(denied.network.addr(), (is_manual, denied.until));
            }
            DenylistEvent::AddressAllowed(allowed) => {
                self.allowed.insert(allowed.network.addr(), allowed.until);
            }
            DenylistEvent::AddressDelisted(delisted) => match delisted.list {
                AddressList::Allow => drop(self.allowed.remove(&delisted.network.addr())),
                AddressList::Deny => drop(self.denied.remove(&delisted.network.addr())),
            },
        }
    }

    fn is_allowed(&self, address: &IpAddr, now: Timestamp) -> bool {
        self.allowed
            .get(address)
            .is_some_and(|until| is_in_force(*until, now))
    }

    fn is_denied(&self, address: &IpAddr, now: Timestamp) -> bool {
        self.denied
            .get(address)
            .is_some_and(|(_, until)| is_in_force(*until, now))
    }

    fn is_never_blocked(&self, address: &IpAddr) -> bool {
        address.is_loopback()
            || self
                .host_addresses
                .values()
                .any(|addresses| addresses.contains(address))
    }

    /// The strongest block of each address, and whether it is soft. Among equally strong blocks,
    /// the longest wins.
    fn blocked(&self, now: Timestamp) -> impl Iterator<Item = (IpAddr, Sanction, Timestamp)> {
        let is_open = move |address: &IpAddr| {
            !self.is_never_blocked(address)
                && !self.is_allowed(address, now)
                && !self.is_denied(address, now)
        };
        let open = self
            .blocks
            .iter()
            .filter(move |(address, _)| is_open(address));
        open.filter_map(move |(address, blocks)| {
            let live = blocks.iter().filter(|(_, until)| now < *until);
            live.max()
                .map(|(sanction, until)| (*address, *sanction, *until))
        })
    }

    /// Compares the product's plan at the time of the log's last entry. Until then the log drops
    /// expired blocks, which a host with a slow clock may still have.
    pub(super) fn check(&self, host: HostId, model: &Model) -> Result<(), Violation> {
        let now = model.last_accepted_at();
        let plan = firewall::desired_plan(&model.protection(), host, now);
        let blocks_of = |is_soft: bool| -> BTreeMap<IpAddr, Timestamp> {
            let matching = self
                .blocked(now)
                .filter(|(_, sanction, _)| (*sanction <= Sanction::SoftBlock) == is_soft);
            matching
                .map(|(address, _, until)| (address, until))
                .collect()
        };
        ensure_same(host, "blocks", &plan.blocked, &blocks_of(false))?;
        ensure_same(host, "softly blocks", &plan.soft_blocked, &blocks_of(true))?;
        let in_force = |(address, (is_manual, _)): &(&IpAddr, &(bool, Option<Timestamp>))| {
            self.is_denied(address, now) && (*is_manual || !self.is_allowed(address, now))
        };
        let denied = self
            .denied
            .iter()
            .filter(in_force)
            .map(|(address, _)| IpNet::from(*address));
        ensure_same(host, "denies", &plan.denied, &denied.collect())?;
        let allowed = self
            .allowed
            .keys()
            .filter(|address| self.is_allowed(address, now));
        ensure_same(
            host,
            "allows",
            &plan.allowed,
            &allowed.map(|address| IpNet::from(*address)).collect(),
        )?;
        let never = self
            .host_addresses
            .values()
            .flatten()
            .map(|address| IpNet::from(*address))
            .collect();
        ensure_same(host, "never blocks", &plan.never_block, &never)
    }

    /// At rest, a kernel that got single changes must have what the whole plan says.
    pub(super) fn check_kernel(id: HostId, host: &Host) -> Result<(), Violation> {
        let (Some(node), Some(kernel)) = (host.node(), host.kernel()) else {
            return Ok(());
        };
        let model = &node.model().model;
        let now = model.last_accepted_at();
        let desired =
            without_expired_blocks(firewall::desired_plan(&model.protection(), id, now), now);
        let kernel = without_expired_blocks(kernel.clone(), now);
        // If a stronger rule expires, a weaker one takes effect with the next convergence.
        let is_desired_soft_block = |(address, until): (&IpAddr, &Timestamp)| {
            desired.soft_blocked.get(address) == Some(until)
        };
        let is_desired_block =
            |(address, until): (&IpAddr, &Timestamp)| desired.blocked.get(address) == Some(until);
        let has_ended = |address: &IpAddr| {
            let network = IpNet::from(*address);
            let ended = |in_kernel: &BTreeSet<IpNet>, wanted: &BTreeSet<IpNet>| {
                in_kernel.contains(&network) && !wanted.contains(&network)
            };
            ended(&kernel.allowed, &desired.allowed) || ended(&kernel.denied, &desired.denied)
        };
        let is_in_kernel =
            |address: &IpAddr| kernel.blocked.contains_key(address) || has_ended(address);
        let is_right = kernel.blocked.iter().all(is_desired_block)
            && desired.blocked.keys().all(is_in_kernel)
            && kernel.soft_blocked.iter().all(is_desired_soft_block)
            && kernel.denied.is_subset(&desired.denied);
        ensure(is_right, Checker::Kernel, || {
            format!("host {id}'s kernel drops {kernel:?}, the plan says {desired:?}")
        })
    }
}

fn is_in_force(until: Option<Timestamp>, now: Timestamp) -> bool {
    until.is_none_or(|until| now < until)
}

/// Removes the expired blocks from a plan, as the kernel does by itself.
fn without_expired_blocks(mut plan: FirewallPlan, now: Timestamp) -> FirewallPlan {
    plan.blocked.retain(|_, until| now < *until);
    plan.soft_blocked.retain(|_, until| now < *until);
    plan
}

fn ensure_same<T: PartialEq + std::fmt::Debug>(
    host: HostId,
    what: &str,
    product: &T,
    naive: &T,
) -> Result<(), Violation> {
    ensure(product == naive, Checker::Protection, || {
        format!("host {host} {what} {product:?}; the log says {naive:?}")
    })
}
