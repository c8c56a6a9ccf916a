//! The state of addresses: live blocks, denied and allowed networks, and earlier blocks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{
    AddressAllowed, AddressBlocked, AddressDelisted, AddressDenied, AddressList, AddressReleased,
    BlockReason, DenyReason, ReleaseCause, Sanction, Scope,
};
use log_format::ids::HostId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::block_table::{Block, BlockTable};
use super::expiring_map::{Bound, ExpiringMap};
use super::known_sources::{FIRST_ADDRESS, LAST_ADDRESS};
use super::pairs::{AttackedPairs, Closed, Pair};
use super::seen::Seen;
use crate::cluster::MAX_BLOCK_THRESHOLD;
use crate::common::{Listed, NetworkList};

/// The maximum number of entries of the denylist. Most are single addresses with repeated, proven
/// attacks. The kernel holds all of them.
pub const MAX_DENIED: usize = 262_144;
/// The maximum number of entries of the allowlist. Administrators enter them, and each lookup
/// checks them first.
pub const MAX_ALLOWED: usize = 65_536;
/// How long a dynamic block counts towards the permanent one.
pub const HISTORY: Duration = Duration::from_secs(30 * 86_400);
/// The maximum number of addresses with a history of dynamic blocks: as many as can be blocked. The
/// one whose last block is oldest is dropped.
pub const MAX_HISTORIES: usize = super::block_table::MAX_BLOCKED_ADDRESSES;

/// While the denylist is full, automatic denials of this age end, since addresses change owners.
pub(crate) const DENIED_AT_LEAST: Duration = Duration::from_secs(365 * 86_400);

/// The maximum number of dynamic blocks in one address's history: enough for the highest threshold.
const MAX_BLOCKS_REMEMBERED: usize = MAX_BLOCK_THRESHOLD as usize;

/// Manual releases are remembered for a day, so that late reports of earlier attacks do not block
/// the address again. The maximum count exceeds what administrators release in a day.
const RELEASES: Bound = Bound {
    kept_for: Duration::from_secs(86_400),
    most: 65_536,
};
/// Blocks of single ports are remembered for a day, so that the next one is longer. The maximum
/// count equals that of sources with failed authentications.
const PORT_BLOCKS: Bound = Bound {
    kept_for: Duration::from_secs(86_400),
    most: 65_536,
};

/// A source, a system, and the one port that is blocked there.
type AtSystem = (IpAddr, (IpAddr, Option<u16>));

/// What the decision model keeps about a block besides its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Terms")]
pub(crate) struct BlockDetail {
    /// The block's planned length.
    pub(crate) length: Duration,
    #[serde(rename = "strikes")]
    pub(crate) block_count: u32,
    /// Whether an attack caused the block, rather than an administrator.
    pub(super) is_dynamic: bool,
}

/// An address's history of dynamic blocks.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct History {
    blocks: VecDeque<Timestamp>,
    /// The victims of the address's proven attacks, and the hosts that saw them.
    victims: Seen<IpAddr>,
    hosts: Seen<HostId>,
}

/// Who put a network on the denylist. An administrator's entry competes with allowlist entries by
/// prefix length. An automatic entry, made at the block threshold, loses to every allowlist entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum DeniedBy {
    Threshold,
    Person,
}

impl DeniedBy {
    pub(crate) const fn of(reason: &DenyReason) -> Self {
        match reason {
            DenyReason::Threshold { .. } => Self::Threshold,
            DenyReason::Manual { .. } => Self::Person,
        }
    }
}

/// A denylist entry in the decision model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Denial {
    pub(crate) by: DeniedBy,
    pub(crate) since: Timestamp,
    pub(crate) until: Option<Timestamp>,
}

/// An allowlist entry in the decision model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Allowance {
    pub(crate) until: Option<Timestamp>,
}

impl Listed for Denial {
    fn until(&self) -> Option<Timestamp> {
        self.until
    }
}

impl Listed for Allowance {
    fn until(&self) -> Option<Timestamp> {
        self.until
    }
}

/// The dynamic blocks of each address within [`HISTORY`].
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Histories {
    blocks: BTreeMap<IpAddr, History>,
    /// Derived from `blocks`: addresses by their last block.
    ages: BTreeSet<(Timestamp, IpAddr)>,
}

impl Histories {
    fn count_recent(&self, source: IpAddr, now: Timestamp) -> u32 {
        let still_counts = |at: &&Timestamp| now < at.after(HISTORY);
        let count = self.blocks.get(&source).map_or(0, |history| {
            history.blocks.iter().filter(still_counts).count()
        });
        u32::try_from(count).unwrap_or(u32::MAX)
    }

    fn push(&mut self, source: IpAddr, victims: Seen<IpAddr>, hosts: Seen<HostId>, at: Timestamp) {
        let history = self.blocks.entry(source).or_default();
        history.victims = history.victims.merged_with(victims);
        history.hosts = history.hosts.merged_with(hosts);
        let blocks = &mut history.blocks;
        if let Some(last) = blocks.back() {
            self.ages.remove(&(*last, source));
        }
        blocks.push_back(at);
        while blocks.len() > MAX_BLOCKS_REMEMBERED {
            blocks.pop_front();
        }
        self.ages.insert((at, source));
        while let Some((last, oldest)) = self.ages.first().copied() {
            if at < last.after(HISTORY) && self.blocks.len() <= MAX_HISTORIES {
                break;
            }
            self.remove(oldest);
        }
    }

    fn remove(&mut self, source: IpAddr) {
        let history = self.blocks.remove(&source).unwrap_or_default();
        if let Some(last) = history.blocks.back() {
            self.ages.remove(&(*last, source));
        }
    }
}

/// Blocks, lists and histories. [`super::Protection::verdict`] checks them in order.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Addresses {
    pub(crate) blocks: BlockTable<BlockDetail>,
    pub(crate) denied: NetworkList<Denial>,
    /// Derived from `denied`: the automatic denials, the oldest first.
    automatic: BTreeSet<(Timestamp, IpNet)>,
    pub(crate) allowed: NetworkList<Allowance>,
    pub(super) pairs: AttackedPairs,
    histories: Histories,
    /// When an administrator released an address.
    released: ExpiringMap<IpAddr, ()>,
    /// How often in a row a port was blocked.
    port_blocks: ExpiringMap<(IpAddr, u16), u32>,
    /// How often in a row a source was blocked at one system.
    system_blocks: ExpiringMap<AtSystem, u32>,
}

impl Default for Addresses {
    fn default() -> Self {
        Self {
            blocks: BlockTable::default(),
            denied: NetworkList::new(),
            automatic: BTreeSet::new(),
            allowed: NetworkList::new(),
            pairs: AttackedPairs::default(),
            histories: Histories::default(),
            released: ExpiringMap::default(),
            port_blocks: ExpiringMap::default(),
            system_blocks: ExpiringMap::default(),
        }
    }
}

impl Addresses {
    /// The live allowlist entry with the longest prefix that contains the address.
    pub(crate) fn allowance(
        &self,
        address: IpAddr,
        now: Timestamp,
    ) -> Option<(IpNet, Option<Timestamp>)> {
        self.allowed
            .covering(address, now)
            .next()
            .map(|(network, allowance)| (network, allowance.until))
    }

    /// The live denylist entry made by `by` with the longest prefix that contains the address.
    pub(crate) fn denial(
        &self,
        address: IpAddr,
        by: DeniedBy,
        now: Timestamp,
    ) -> Option<(IpNet, Option<Timestamp>)> {
        let mut denials = self.denied.covering(address, now);
        denials
            .find(|(_, denial)| denial.by == by)
            .map(|(network, denial)| (network, denial.until))
    }

    /// When the next block, denial or allowance ends.
    pub(crate) fn next_end(&self) -> Option<Timestamp> {
        let crowded_out = self.denials_ending_for_space().next().map(|(end, _)| end);
        let ends = [
            self.blocks.next_end(),
            self.denied.next_end(),
            self.allowed.next_end(),
            crowded_out,
        ];
        ends.into_iter().flatten().min()
    }

    /// The automatic denials, the oldest first.
    pub(crate) fn automatic_denials(&self) -> impl Iterator<Item = IpNet> {
        self.automatic.iter().map(|(_, network)| *network)
    }

    /// When the automatic denials end because the list is full, the earliest first.
    pub(crate) fn denials_ending_for_space(&self) -> impl Iterator<Item = (Timestamp, IpNet)> {
        let is_full = self.denied.len() >= MAX_DENIED;
        let oldest = if is_full {
            self.automatic.iter()
        } else {
            std::collections::btree_set::Iter::default()
        };
        oldest.map(|(since, network)| (since.after(DENIED_AT_LEAST), *network))
    }

    /// Forgets the blocks that began by `until`, except those that are in force at `now`.
    pub(crate) fn forget_upto(&mut self, until: Timestamp, now: Timestamp) {
        let Histories { blocks, ages } = &mut self.histories;
        ages.retain(|(last, _)| until < *last);
        blocks.retain(|_, history| {
            history.blocks.retain(|at| until < *at);
            !history.blocks.is_empty()
        });
        self.released.forget_upto(until);
        self.port_blocks.forget_upto(until);
        self.system_blocks.forget_upto(until);
        self.pairs.forget_ended(now);
    }

    /// Whether releasing exactly this address would end a rule.
    pub(crate) fn is_listed(&self, address: IpAddr, now: Timestamp) -> bool {
        self.denied.get(&IpNet::from(address), now).is_some()
            || self
                .blocks
                .blocks(address)
                .iter()
                .any(|block| block.is_live(now))
    }

    /// The number of an address's dynamic blocks that still count towards the denylist.
    pub(crate) fn blocks_counted(&self, source: IpAddr, now: Timestamp) -> u32 {
        self.histories.count_recent(source, now)
    }

    /// Whether an administrator released the source after `observed_at`.
    pub(crate) fn was_released_since(
        &self,
        source: IpAddr,
        observed_at: Timestamp,
        now: Timestamp,
    ) -> bool {
        self.released
            .get(&source, RELEASES, now)
            .is_some_and(|(released_at, ())| observed_at <= released_at)
    }

    /// How often in a row a port was blocked within the last day.
    pub(crate) fn port_blocks_counted(&self, source: IpAddr, port: u16, now: Timestamp) -> u32 {
        self.port_blocks
            .get(&(source, port), PORT_BLOCKS, now)
            .map_or(0, |(_, count)| *count)
    }

    /// How often in a row a source was blocked with this scope at a system, within the last day.
    pub(crate) fn blocks_counted_at(
        &self,
        source: IpAddr,
        system: IpAddr,
        scope: Scope,
        now: Timestamp,
    ) -> u32 {
        let counted = self
            .system_blocks
            .get(&(source, (system, scope.port())), PORT_BLOCKS, now);
        counted.map_or(0, |(_, count)| *count)
    }

    /// Whether an attack on this victim, seen by this host, is corroborated by earlier blocks that
    /// still count: by another victim or another host.
    pub(crate) fn is_corroborated(
        &self,
        source: IpAddr,
        victims: Seen<IpAddr>,
        hosts: Seen<HostId>,
        now: Timestamp,
    ) -> bool {
        if self.blocks_counted(source, now) == 0 {
            return false;
        }
        self.histories.blocks.get(&source).is_some_and(|history| {
            history.victims.merged_with(victims) == Seen::Several
                || history.hosts.merged_with(hosts) == Seen::Several
        })
    }

    pub(crate) fn block(&mut self, event: &AddressBlocked, host: HostId, at: Timestamp) {
        let AddressBlocked {
            block,
            source,
            scope,
            sanction,
            reason,
            until,
            block_count,
        } = event;
        let is_extension = self
            .blocks
            .blocks(*source)
            .iter()
            .any(|stored_block| stored_block.id == *block && stored_block.is_live(at));
        let is_dynamic = matches!(reason, BlockReason::Attack { .. });
        let detail = BlockDetail {
            length: until.since(at),
            block_count: *block_count,
            is_dynamic,
        };
        let stored_block = Block::of(event, detail);
        let system = stored_block.system;
        self.blocks.insert(*source, stored_block, at);
        if is_extension || *sanction <= Sanction::SoftBlock {
            return;
        }
        if let Scope::AddressPort(port) = *scope {
            let count = self
                .port_blocks_counted(*source, port, at)
                .saturating_add(1);
            self.port_blocks
                .insert((*source, port), count, PORT_BLOCKS, at);
        }
        if let Some(system) = system {
            let count = self
                .blocks_counted_at(*source, system, *scope, at)
                .saturating_add(1);
            self.system_blocks
                .insert((*source, (system, scope.port())), count, PORT_BLOCKS, at);
        }
        if *block_count > 0 {
            self.histories
                .push(*source, victim_of(reason), Seen::One(host), at);
        }
    }

    /// Records the victim of a block whose source is a server.
    pub(crate) fn block_pair(&mut self, event: &AddressBlocked, at: Timestamp) {
        if let BlockReason::Attack { victim, .. } = event.reason
            && !event.scope.is_at_system()
        {
            let closed = Closed::of(event.scope, event.sanction);
            self.pairs.block(
                Pair {
                    source: event.source,
                    victim,
                    closed,
                },
                event.until,
                at,
            );
        }
    }

    pub(crate) fn release(&mut self, event: &AddressReleased, at: Timestamp) {
        let AddressReleased { source, cause } = event;
        self.blocks.release(*source);
        self.pairs.release(*source);
        #[cfg(bug = "release_keeps_denial")]
        if log_format::planted::is_on("release_keeps_denial") {
            return;
        }
        match cause {
            // Only blocks have expired: a denial has its own end.
            ReleaseCause::Expired => {}
            // After a manual release the address has no history.
            ReleaseCause::Manual { by: _ } => {
                self.remove_denial(&IpNet::from(*source));
                self.clear_history(*source, at);
            }
        }
    }

    /// Deletes the history, so that the next block is not longer, and ignores late reports of
    /// earlier attacks.
    fn clear_history(&mut self, source: IpAddr, at: Timestamp) {
        self.histories.remove(source);
        self.port_blocks.forget((source, 0)..=(source, u16::MAX));
        self.system_blocks
            .forget((source, (FIRST_ADDRESS, None))..=(source, (LAST_ADDRESS, Some(u16::MAX))));
        self.released.insert(source, (), RELEASES, at);
    }

    /// Adds a denylist entry. Existing blocks are kept, and apply again when the entry is removed.
    pub(crate) fn deny(&mut self, event: &AddressDenied, at: Timestamp) {
        let AddressDenied { network, until, .. } = event;
        let by = DeniedBy::of(&event.reason);
        self.remove_denial(network);
        self.denied.insert(
            *network,
            Denial {
                by,
                since: at,
                until: *until,
            },
        );
        if by == DeniedBy::Threshold {
            self.automatic.insert((at, *network));
        }
    }

    fn remove_denial(&mut self, network: &IpNet) -> Option<Denial> {
        let denial = self.denied.remove(network)?;
        self.automatic.remove(&(denial.since, *network));
        Some(denial)
    }

    /// Adds an allowlist entry. Existing blocks are kept, and apply again when the entry is
    /// removed.
    pub(crate) fn allow(&mut self, event: &AddressAllowed) {
        let AddressAllowed {
            network,
            until,
            by: _,
            note: _,
        } = event;
        self.allowed.insert(*network, Allowance { until: *until });
    }

    /// Removes a list entry. Returns the address whose history was deleted, if there is one.
    pub(crate) fn delist(&mut self, event: &AddressDelisted, at: Timestamp) -> Option<IpAddr> {
        let AddressDelisted {
            list,
            network,
            cause,
        } = event;
        let denied = match list {
            AddressList::Allow => {
                self.allowed.remove(network);
                return None;
            }
            AddressList::Deny => self
                .remove_denial(network)
                .filter(|denial| denial.is_in_force(at)),
        };
        match (cause, denied) {
            (ReleaseCause::Expired, _)
            | (
                ReleaseCause::Manual { by: _ },
                Some(Denial {
                    by: DeniedBy::Person,
                    ..
                }),
            ) => {
                return None;
            }
            // The network is not on the denylist, so this ends its temporary block.
            (ReleaseCause::Manual { by: _ }, None) => self.blocks.release_network(network),
            // Otherwise the next attack would count with all earlier ones and deny the address
            // again.
            (
                ReleaseCause::Manual { by: _ },
                Some(Denial {
                    by: DeniedBy::Threshold,
                    ..
                }),
            ) => {}
        }
        let source = network.network();
        self.clear_history(source, at);
        Some(source)
    }
}

/// The victim of a block's reason. Failed authentications summed over hosts have none.
pub(crate) fn victim_of(reason: &BlockReason) -> Seen<IpAddr> {
    match reason {
        BlockReason::Attack { victim, .. } if !victim.is_unspecified() => Seen::One(*victim),
        BlockReason::Attack { .. } | BlockReason::Manual { .. } => Seen::Nobody,
    }
}
