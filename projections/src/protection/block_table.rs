//! The live blocks by address. The decision model and the denylist view fold the same events into
//! the same table, so that administrators see what the rules know.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::Bound;

use ipnet::IpNet;
use log_format::event::{
    AddressBlocked, BlockReason, PhonesSpared, SITE_PREFIX, Sanction, Scope, network_of,
};
use log_format::ids::BlockId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The maximum number of blocked addresses in the cluster. Measurements show that a kernel set
/// holds this many without slowing down. A million distinct sources at once is a spoofed flood, and
/// soft blocks would never keep up with it.
pub(crate) const MAX_BLOCKED_ADDRESSES: usize = 1_048_576;
/// The maximum number of blocks of one address: one of each sanction for the address, and some of
/// its ports.
pub(crate) const MAX_BLOCKS_OF_ADDRESS: usize = 8;
/// The maximum number of blocks of one address that apply to a single system each. They are counted
/// apart from the other blocks.
pub(crate) const MAX_BLOCKS_AT_SYSTEMS: usize = 256;

/// Prefix lengths that can be blocked for a time, longest first: a site's /64 and a customer's /56
/// or /48 of IPv6. A wider block would hit other customers.
const PREFIXES: [u8; 3] = [SITE_PREFIX, 56, 48];

/// The network to block for an observation: the widest allowed one within the requested length.
pub(crate) fn blockable_network(address: IpAddr, length: u8) -> Option<(IpAddr, u8)> {
    let length = PREFIXES.into_iter().rfind(|prefix| length <= *prefix)?;
    Some((base_of(address, length)?, length))
}

/// The first address of the network around an IPv6 address; `None` for IPv4, where unrelated
/// parties share a network.
fn base_of(address: IpAddr, length: u8) -> Option<IpAddr> {
    match address {
        IpAddr::V4(_) => None,
        IpAddr::V6(_) => IpNet::new(address, length)
            .ok()
            .map(|network| network.network()),
    }
}

/// The blockable networks that begin with this address.
pub(crate) fn networks_from(base: IpAddr) -> impl Iterator<Item = IpNet> {
    let of_length =
        move |length| (base_of(base, length)? == base).then(|| IpNet::new(base, length).ok())?;
    PREFIXES.into_iter().filter_map(of_length)
}

/// One block of an address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Block<T> {
    pub(crate) id: BlockId,
    pub(crate) scope: Scope,
    /// The only telephone system to which the block applies; `None` means all.
    pub(crate) system: Option<IpAddr>,
    pub(crate) sanction: Sanction,
    pub(crate) until: Timestamp,
    pub(crate) detail: T,
}

impl<T> Block<T> {
    pub(crate) fn of(event: &AddressBlocked, detail: T) -> Self {
        let AddressBlocked {
            block: id,
            scope,
            sanction,
            until,
            ..
        } = *event;
        let system = match event.reason {
            BlockReason::Attack { victim, .. } => scope.is_at_system().then_some(victim),
            BlockReason::Manual { .. } => None,
        };
        Self {
            id,
            scope,
            system,
            sanction,
            until,
            detail,
        }
    }

    pub(crate) fn is_live(&self, now: Timestamp) -> bool {
        #[cfg(bug = "block_outlives_its_end")]
        if log_format::planted::is_on("block_outlives_its_end") {
            return true;
        }
        now < self.until
    }

    fn held(&self, address: IpAddr) -> LiveBlock {
        LiveBlock {
            network: self.network(address),
            sanction: self.sanction,
            until: self.until,
        }
    }

    /// The network that a block of this address covers.
    pub(crate) fn network(&self, address: IpAddr) -> IpNet {
        network_of(address, self.scope)
    }

    /// Whether a block of this address covers a network, and not that address alone.
    pub(crate) fn is_of_network(&self, address: IpAddr) -> bool {
        self.network(address) != IpNet::from(address)
    }

    pub(crate) fn is_firm(&self) -> bool {
        Sanction::SoftBlock < self.sanction
    }

    /// Whether the other block adds nothing to this one.
    fn covers(&self, other: &Self) -> bool {
        (self.scope, self.system) == (other.scope, other.system)
            && other.sanction <= self.sanction
            && other.until <= self.until
    }
}

/// All blocks whose end is not in the log yet, of at most [`MAX_BLOCKED_ADDRESSES`] addresses.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct BlockTable<T> {
    by_address: BTreeMap<IpAddr, Vec<Block<T>>>,
    /// Both derived from `by_address`: the end of each address's last block, for addresses with
    /// only soft blocks and for the others.
    soft_ends: BTreeSet<(Timestamp, IpAddr)>,
    firm_ends: BTreeSet<(Timestamp, IpAddr)>,
    /// The number of addresses or single blocks that were evicted to make space.
    evicted: u64,
    #[serde(skip, default = "most_addresses")]
    limit: usize,
}

fn most_addresses() -> usize {
    MAX_BLOCKED_ADDRESSES
}

impl<T> Default for BlockTable<T> {
    fn default() -> Self {
        Self::with_limit(MAX_BLOCKED_ADDRESSES)
    }
}

impl<T> BlockTable<T> {
    pub(crate) fn with_limit(limit: usize) -> Self {
        Self {
            by_address: BTreeMap::new(),
            soft_ends: BTreeSet::new(),
            firm_ends: BTreeSet::new(),
            evicted: 0,
            limit,
        }
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    pub(crate) fn evicted(&self) -> u64 {
        self.evicted
    }

    /// Whether the table has space for a block with this sanction. A firm block (any that is not
    /// soft) may replace a soft one, and an address that is in the table already needs no new slot.
    pub(crate) fn has_room_for(&self, address: IpAddr, sanction: Sanction) -> bool {
        self.by_address.len() < self.limit
            || self.by_address.contains_key(&address)
            || (Sanction::SoftBlock < sanction && !self.soft_ends.is_empty())
    }

    /// Whether the table has space for a firm block after `earlier` other blocks of the same entry,
    /// each of which uses a free slot or replaces a soft block.
    pub(crate) fn has_room_after(&self, earlier: usize, address: IpAddr) -> bool {
        let slots = self.limit.saturating_add(self.soft_ends.len());
        self.by_address.len().saturating_add(earlier) < slots
            || self.by_address.contains_key(&address)
    }

    pub(crate) fn blocks(&self, address: IpAddr) -> &[Block<T>] {
        self.by_address.get(&address).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (IpAddr, &Block<T>)> {
        self.by_address
            .iter()
            .flat_map(|(address, blocks)| blocks.iter().map(move |block| (*address, block)))
    }

    /// The blocks of each address after this one, in order.
    pub(crate) fn iter_after(
        &self,
        address: Option<IpAddr>,
    ) -> impl Iterator<Item = (IpAddr, &[Block<T>])> {
        let first = address.map_or(Bound::Unbounded, Bound::Excluded);
        let later_addresses = self.by_address.range((first, Bound::Unbounded));
        later_addresses.map(|(address, blocks)| (*address, blocks.as_slice()))
    }

    /// The details of all blocks.
    pub(crate) fn details_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.by_address
            .values_mut()
            .flatten()
            .map(|block| &mut block.detail)
    }

    /// Addresses with blocks.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.by_address.keys().copied()
    }

    /// The strongest live block of exactly this address; of equal ones, the one that ends last.
    pub(crate) fn strongest_of_address(
        &self,
        address: IpAddr,
        now: Timestamp,
    ) -> Option<&Block<T>> {
        self.blocks(address)
            .iter()
            .filter(|block| block.scope == Scope::Address && block.is_live(now))
            .max_by_key(|block| (block.sanction, block.until))
    }

    /// The strongest live block of the whole address or of a network around it.
    pub(crate) fn held(&self, address: IpAddr, now: Timestamp) -> Option<LiveBlock> {
        let direct = self
            .strongest_of_address(address, now)
            .map(|block| block.held(address));
        let around = self
            .enclosing_network_blocks(address)
            .filter(|(_, block)| block.scope.is_whole() && block.is_live(now));
        let around = around.map(|(base, block)| block.held(base));
        direct
            .into_iter()
            .chain(around)
            .max_by_key(|live_block| (live_block.sanction, live_block.until))
    }

    /// The live blocks of an address's ports, including those that apply at only one system.
    pub(crate) fn blocked_ports(
        &self,
        address: IpAddr,
        wanted_port: Option<u16>,
        now: Timestamp,
    ) -> BlockedPorts {
        let live = || {
            self.blocks(address)
                .iter()
                .filter(|block| block.is_live(now))
        };
        let blocks = || live().filter_map(|block| Some((block.scope.port()?, block)));
        let blocks_of_port = blocks()
            .filter(|(port, _)| Some(*port) == wanted_port)
            .map(|(_, block)| block.held(address));
        BlockedPorts {
            of_wanted_port: blocks_of_port
                .max_by_key(|live_block| (live_block.sanction, live_block.until)),
            other_ports: blocks()
                .map(|(port, _)| port)
                .filter(|port| Some(*port) != wanted_port)
                .collect::<BTreeSet<_>>()
                .len(),
        }
    }

    /// Live blocks of single ports at all systems.
    pub(crate) fn port_blocks(
        &self,
        address: IpAddr,
        now: Timestamp,
    ) -> impl Iterator<Item = (u16, &Block<T>)> {
        let live = self
            .blocks(address)
            .iter()
            .filter(move |block| block.is_live(now));
        live.filter_map(|block| match block.scope {
            Scope::AddressPort(port) => Some((port, block)),
            Scope::Address | Scope::Prefix(_) | Scope::PortAtSystem(_) | Scope::AroundPhones => {
                None
            }
        })
    }

    /// Live blocks that drop some ports of an address at one system.
    pub(crate) fn blocks_at_systems(
        &self,
        address: IpAddr,
        now: Timestamp,
    ) -> impl Iterator<Item = &Block<T>> {
        let ports = self
            .blocks(address)
            .iter()
            .filter(|block| matches!(block.scope, Scope::PortAtSystem(_)));
        let around = self.blocks(PhonesSpared::source_of(address)).iter();
        let around = around.filter(|block| block.scope == Scope::AroundPhones);
        ports.chain(around).filter(move |block| block.is_live(now))
    }

    /// The blocks of networks that contain the address, each with the network's first address.
    /// Ended blocks are included.
    pub(crate) fn enclosing_network_blocks(
        &self,
        address: IpAddr,
    ) -> impl Iterator<Item = (IpAddr, &Block<T>)> {
        let bases = PREFIXES
            .into_iter()
            .filter_map(move |length| Some((length, base_of(address, length)?)));
        bases.flat_map(|(length, base)| {
            let blocks = self
                .blocks(base)
                .iter()
                .filter(move |block| block.network(base).prefix_len() == length);
            blocks.map(move |block| (base, block))
        })
    }

    /// Blocked networks; ended blocks included.
    pub(crate) fn networks(&self) -> impl Iterator<Item = IpNet> {
        self.iter().filter_map(|(base, block)| match block.scope {
            Scope::Prefix(length) => IpNet::new(base, length).ok(),
            Scope::Address
            | Scope::AddressPort(_)
            | Scope::PortAtSystem(_)
            | Scope::AroundPhones => None,
        })
    }

    /// Blocked networks within a network; ended blocks included.
    pub(crate) fn networks_within(&self, network: &IpNet) -> impl Iterator<Item = IpNet> {
        let first = network.network();
        let last = network.broadcast();
        let shortest = network.prefix_len();
        self.by_address
            .range(first..=last)
            .flat_map(move |(base, blocks)| {
                blocks.iter().filter_map(move |block| match block.scope {
                    Scope::Prefix(length) if shortest <= length => IpNet::new(*base, length).ok(),
                    Scope::Prefix(_) | Scope::Address | Scope::AddressPort(_) => None,
                    Scope::PortAtSystem(_) | Scope::AroundPhones => None,
                })
            })
    }

    /// The addresses whose blocks have all ended. Those with only soft blocks come first, and each
    /// group is sorted by end time.
    pub(crate) fn expired_addresses(&self, now: Timestamp) -> impl Iterator<Item = IpAddr> {
        let ended = move |ends: &BTreeSet<(Timestamp, IpAddr)>| {
            ends.first().is_some_and(|(until, _)| *until <= now)
        };
        let sets = [&self.soft_ends, &self.firm_ends]
            .into_iter()
            .filter(move |ends| ended(ends));
        sets.flat_map(move |ends| ends.iter().take_while(move |(until, _)| *until <= now))
            .map(|(_, address)| *address)
    }

    /// When the next address loses its last live block.
    pub(crate) fn next_end(&self) -> Option<Timestamp> {
        let first = |ends: &BTreeSet<(Timestamp, IpAddr)>| ends.first().map(|(until, _)| *until);
        match (first(&self.soft_ends), first(&self.firm_ends)) {
            (Some(soft), Some(firm)) => Some(soft.min(firm)),
            (soft, firm) => soft.or(firm),
        }
    }

    /// Number of addresses with live blocks: those with only soft blocks, and the others.
    pub(crate) fn live_counts(&self, now: Timestamp) -> (usize, usize) {
        let ended = |ends: &BTreeSet<(Timestamp, IpAddr)>| {
            ends.iter().take_while(|(until, _)| *until <= now).count()
        };
        let live = |ends: &BTreeSet<(Timestamp, IpAddr)>| ends.len().saturating_sub(ended(ends));
        (live(&self.soft_ends), live(&self.firm_ends))
    }

    /// Adds a block at log time `at`. It replaces ended blocks and those that it covers. If a live
    /// block covers it, nothing changes.
    pub(crate) fn insert(&mut self, address: IpAddr, block: Block<T>, at: Timestamp) {
        while let Some(other) = self.displaced_by(address) {
            self.evict(other);
        }
        let (old_end, new_end) = match self.by_address.entry(address) {
            Entry::Vacant(entry) => {
                let new_end = LastEnd::of(std::slice::from_ref(&block));
                entry.insert(vec![block]);
                (None, new_end)
            }
            Entry::Occupied(mut entry) => {
                let blocks = entry.get_mut();
                if blocks
                    .iter()
                    .any(|other| other.is_live(at) && other.covers(&block))
                {
                    return;
                }
                let old_end = LastEnd::of(blocks);
                blocks.retain(|other| other.is_live(at) && !block.covers(other));
                let is_alike = |other: &Block<T>| other.system.is_some() == block.system.is_some();
                let max_blocks = if block.system.is_some() {
                    MAX_BLOCKS_AT_SYSTEMS
                } else {
                    MAX_BLOCKS_OF_ADDRESS
                };
                if max_blocks <= blocks.iter().filter(|other| is_alike(other)).count() {
                    blocks.sort_by_key(|other| {
                        (!is_alike(other), other.until, other.scope, other.id)
                    });
                    blocks.remove(0);
                    self.evicted = self.evicted.saturating_add(1);
                }
                blocks.push(block);
                (Some(old_end), LastEnd::of(blocks))
            }
        };
        if old_end == Some(new_end) {
            return;
        }
        if let Some(old_end) = old_end {
            self.ends_mut(old_end).remove(&(old_end.until, address));
        }
        self.ends_mut(new_end).insert((new_end.until, address));
    }

    /// The address that a new one displaces from a full table: one with only soft blocks, or else
    /// the one whose blocks end first.
    pub(crate) fn displaced_by(&self, address: IpAddr) -> Option<IpAddr> {
        let is_full =
            self.limit <= self.by_address.len() && !self.by_address.contains_key(&address);
        if !is_full {
            return None;
        }
        let first = self.soft_ends.first().or(self.firm_ends.first());
        first.map(|(_, address)| *address)
    }

    /// Evicts an address to make space for another one.
    pub(crate) fn evict(&mut self, address: IpAddr) {
        self.release(address);
        self.evicted = self.evicted.saturating_add(1);
    }

    /// Ends all blocks of an address.
    pub(crate) fn release(&mut self, address: IpAddr) {
        let Some(blocks) = self.by_address.remove(&address) else {
            return;
        };
        let end = LastEnd::of(&blocks);
        self.ends_mut(end).remove(&(end.until, address));
    }

    /// Addresses of a network with blocks.
    pub(crate) fn addresses_within(&self, network: &IpNet) -> impl Iterator<Item = IpAddr> {
        self.by_address
            .range(network.network()..=network.broadcast())
            .map(|(address, _)| *address)
    }

    /// Ends the blocks of exactly this network. Blocks of its first address alone, and of that
    /// address's ports, stay.
    pub(crate) fn release_network(&mut self, network: &IpNet) {
        let base = network.network();
        let Some(mut blocks) = self.by_address.remove(&base) else {
            return;
        };
        let old_end = LastEnd::of(&blocks);
        self.ends_mut(old_end).remove(&(old_end.until, base));
        blocks
            .retain(|block| !(block.is_of_network(base) && block.network(base) == network.trunc()));
        if !blocks.is_empty() {
            let new_end = LastEnd::of(&blocks);
            self.ends_mut(new_end).insert((new_end.until, base));
            self.by_address.insert(base, blocks);
        }
    }

    /// The set of end times, soft or firm, to which `end` belongs.
    fn ends_mut(&mut self, end: LastEnd) -> &mut BTreeSet<(Timestamp, IpAddr)> {
        if end.is_firm {
            &mut self.firm_ends
        } else {
            &mut self.soft_ends
        }
    }
}

/// When the last block of an address ends, and whether it has a firm block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LastEnd {
    until: Timestamp,
    is_firm: bool,
}

impl LastEnd {
    fn of<T>(blocks: &[Block<T>]) -> Self {
        let until = blocks
            .iter()
            .map(|block| block.until)
            .max()
            .unwrap_or_default();
        Self {
            until,
            is_firm: blocks.iter().any(Block::is_firm),
        }
    }
}

/// Blocks of an address's ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct BlockedPorts {
    /// The strongest live block of the port that the caller asked about.
    pub of_wanted_port: Option<LiveBlock>,
    /// Number of other ports with live blocks.
    pub other_ports: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LiveBlock {
    pub network: IpNet,
    pub sanction: Sanction,
    pub until: Timestamp,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(seconds)
    }

    fn address(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    fn block(id: u8, sanction: Sanction, until: u64) -> Block<()> {
        Block {
            id: BlockId::new([id; 16]),
            scope: Scope::Address,
            system: None,
            sanction,
            until: at(until),
            detail: (),
        }
    }

    #[test]
    fn a_block_that_adds_nothing_changes_nothing() {
        let mut table = BlockTable::default();
        table.insert(address(1), block(1, Sanction::Block, 100), at(1));
        table.insert(address(1), block(2, Sanction::SoftBlock, 100), at(2));
        table.insert(address(1), block(3, Sanction::Block, 99), at(2));
        assert_eq!(table.blocks(address(1)).len(), 1);
        assert_eq!(
            table
                .strongest_of_address(address(1), at(3))
                .map(|block| block.id),
            Some(BlockId::new([1; 16]))
        );
    }

    #[test]
    fn a_stronger_block_ends_the_weaker_unless_that_lasts_longer() {
        let mut table = BlockTable::default();
        table.insert(address(1), block(1, Sanction::SoftBlock, 100), at(1));
        table.insert(address(1), block(2, Sanction::Block, 50), at(2));
        assert_eq!(table.blocks(address(1)).len(), 2);
        assert_eq!(
            table
                .strongest_of_address(address(1), at(10))
                .map(|block| block.sanction),
            Some(Sanction::Block)
        );
        assert_eq!(
            table
                .strongest_of_address(address(1), at(60))
                .map(|block| block.sanction),
            Some(Sanction::SoftBlock)
        );
        assert_eq!(
            table.expired_addresses(at(60)).count(),
            0,
            "the soft block still lives"
        );
        assert_eq!(table.next_end(), Some(at(100)));
        table.insert(address(1), block(3, Sanction::Block, 200), at(3));
        assert_eq!(table.blocks(address(1)).len(), 1);
        assert_eq!(
            table.expired_addresses(at(200)).collect::<Vec<_>>(),
            [address(1)]
        );
    }

    #[test]
    fn firm_blocks_replace_soft_ones_but_not_vice_versa() {
        let mut table = BlockTable::with_limit(2);
        table.insert(address(1), block(1, Sanction::SoftBlock, 300), at(1));
        table.insert(address(2), block(2, Sanction::Block, 100), at(1));
        assert!(!table.has_room_for(address(3), Sanction::SoftBlock));
        assert!(table.has_room_for(address(1), Sanction::SoftBlock));
        assert!(table.has_room_for(address(3), Sanction::Block));
        table.insert(address(3), block(3, Sanction::Block, 200), at(2));
        assert_eq!(
            table.addresses().collect::<Vec<_>>(),
            [address(2), address(3)]
        );
        assert_eq!(table.evicted(), 1);
        assert!(!table.has_room_for(address(4), Sanction::Block));
    }

    #[test]
    fn blocks_of_one_address_are_bounded() {
        let mut table = BlockTable::default();
        for port in 0..20_u16 {
            let scope = Scope::AddressPort(port);
            let until = 100 + u64::from(port);
            table.insert(
                address(1),
                Block {
                    scope,
                    ..block(1, Sanction::Block, until)
                },
                at(1),
            );
        }
        assert_eq!(table.blocks(address(1)).len(), MAX_BLOCKS_OF_ADDRESS);
        assert_eq!(table.live_counts(at(2)), (0, 1));
    }

    #[test]
    fn blocks_at_systems_are_bounded_and_displace_no_other() {
        let mut table = BlockTable::default();
        table.insert(address(1), block(1, Sanction::Block, 50), at(1));
        for number in 0..300_u32 {
            let scope = Scope::AroundPhones;
            let system = Some(IpAddr::from(number.to_be_bytes()));
            table.insert(
                address(1),
                Block {
                    scope,
                    system,
                    ..block(2, Sanction::Block, 100)
                },
                at(1),
            );
        }
        assert_eq!(
            table.blocks_at_systems(address(1), at(2)).count(),
            MAX_BLOCKS_AT_SYSTEMS
        );
        assert!(table.strongest_of_address(address(1), at(2)).is_some());
    }

    #[test]
    fn a_network_is_released_without_its_first_address() {
        let mut table = BlockTable::default();
        let network: IpNet = "2001:db8::/64".parse().unwrap();
        table.insert(network.addr(), block(1, Sanction::SoftBlock, 100), at(1));
        table.insert(
            network.addr(),
            Block {
                scope: Scope::Prefix(64),
                ..block(2, Sanction::Block, 200)
            },
            at(1),
        );
        assert_eq!(table.live_counts(at(2)), (0, 1));
        table.release_network(&network);
        assert_eq!(table.blocks(network.addr()).len(), 1);
        assert_eq!(
            (table.live_counts(at(2)), table.next_end()),
            ((1, 0), Some(at(100)))
        );
        table.release_network(&network);
        assert_eq!(table.blocks(network.addr()).len(), 1);
    }
}
