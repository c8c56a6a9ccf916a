//! Keeps the rows of blocks and lists in order of their start, and tracks which of them the
//! allowlist overrides, so that neither a page nor a count goes through a whole list.
//!
//! All of this is derived from the blocks and lists, and is not stored in checkpoints.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{Scope, network_of};
use log_format::ids::{BlockId, LogIndex};
use log_format::time::Timestamp;

use super::denylist::{
    AllowedRow, Denied, DenylistCounts, DenylistRow, DenylistView, Detail, block_row, denied_row,
    scope_of,
};
use super::newest::Newest;
use crate::common::{Found, Listed as _, Page};
use crate::protection::block_table::Block;

/// A time before every end, with which a lookup also returns the entries that have ended.
const BEFORE_ANY_END: Timestamp = Timestamp::ZERO;

/// The key of a row of the denylist view. It also orders rows that are otherwise equal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BlockKey {
    /// The address, or the first address of a network.
    pub address: IpAddr,
    scope: Scope,
    block: BlockId,
}

#[derive(Debug, Clone, Default)]
pub(super) struct RowOrder {
    /// The blocks and denials that had not ended by the time of the latest entry.
    rows: Newest<BlockKey>,
    ends: BTreeSet<(Timestamp, BlockKey)>,
    denied: Newest<IpNet>,
    allowed: Newest<IpNet>,
    /// Addresses with blocks within an allowed network.
    allowed_blocked_addresses: BTreeSet<IpAddr>,
    /// Denials that an allowance overrides.
    overridden: BTreeSet<IpNet>,
}

impl BlockKey {
    /// The address or network as a network.
    pub fn network(&self) -> IpNet {
        network_of(self.address, self.scope)
    }

    fn of_block(address: IpAddr, block: &Block<Detail>) -> Self {
        Self {
            address,
            scope: block.scope,
            block: block.id,
        }
    }

    pub(in crate::protection) fn of_row(row: &DenylistRow<'_>) -> Self {
        Self {
            address: row.address,
            scope: row.scope,
            block: row.block,
        }
    }

    fn of_denied(network: IpNet, denied: &Denied) -> Self {
        Self {
            address: network.addr(),
            scope: scope_of(network),
            block: denied.block,
        }
    }
}

impl RowOrder {
    fn add(&mut self, since: Timestamp, until: Option<Timestamp>, key: BlockKey, index: LogIndex) {
        self.rows.add(since, key, index);
        self.ends.extend(until.map(|until| (until, key)));
    }

    fn remove(&mut self, since: Timestamp, until: Option<Timestamp>, key: BlockKey) {
        self.rows.remove(since, key);
        if let Some(until) = until {
            self.ends.remove(&(until, key));
        }
    }
}

/// Puts an item into a set or takes it out.
fn set_membership<T: Ord>(items: &mut BTreeSet<T>, item: T, is_in: bool) {
    if is_in {
        items.insert(item);
    } else {
        items.remove(&item);
    }
}

impl DenylistView {
    /// Rebuilds the order after the view has been restored.
    pub(crate) fn rebuild_order(&mut self, applied: LogIndex, at: Timestamp) {
        let blocks = self.blocks.iter();
        let blocks = blocks.map(|(address, block)| {
            (
                BlockKey::of_block(address, block),
                block.detail.since,
                Some(block.until),
            )
        });
        let denied = self.denied.iter(BEFORE_ANY_END);
        let denied = denied.map(|(network, denied)| {
            (
                BlockKey::of_denied(network, denied),
                denied.detail.since,
                denied.until(),
            )
        });
        let rows: Vec<(BlockKey, Timestamp, Option<Timestamp>)> = blocks
            .chain(denied)
            .filter(|(_, _, until)| until.is_none_or(|until| at < until))
            .collect();
        let listed = self
            .denied
            .iter(BEFORE_ANY_END)
            .map(|(network, denied)| (denied.detail.since, network));
        let denied = Newest::of(listed, applied);
        let listed = self
            .allowed
            .iter(BEFORE_ANY_END)
            .map(|(network, allowed)| (allowed.since, network));
        let allowed = Newest::of(listed, applied);
        self.order = RowOrder {
            rows: Newest::of(rows.iter().map(|(key, since, _)| (*since, *key)), applied),
            ends: rows
                .iter()
                .filter_map(|(key, _, until)| Some(((*until)?, *key)))
                .collect(),
            denied,
            allowed,
            allowed_blocked_addresses: BTreeSet::new(),
            overridden: BTreeSet::new(),
        };
        let networks: Vec<IpNet> = self
            .allowed
            .iter(BEFORE_ANY_END)
            .map(|(network, _)| network)
            .collect();
        for network in &networks {
            self.recompute_overrides(network);
        }
    }

    /// Forgets the rows that have ended by the time of an entry.
    pub(crate) fn forget_ended_rows(&mut self, at: Timestamp) {
        while let Some((until, key)) = self
            .order
            .ends
            .first()
            .copied()
            .filter(|(until, _)| *until <= at)
        {
            let since = self.row(key).map(|row| row.since);
            if let Some(since) = since {
                self.order.rows.remove(since, key);
            }
            self.order.ends.remove(&(until, key));
        }
    }

    pub(super) fn put_block(&mut self, address: IpAddr, block: Block<Detail>, at: Timestamp) {
        while let Some(other) = self.blocks.displaced_by(address) {
            self.remove_blocks_from_order(other);
            self.blocks.evict(other);
        }
        self.remove_blocks_from_order(address);
        self.blocks.insert(address, block, at);
        self.add_blocks_to_order(address);
    }

    pub(super) fn release(&mut self, address: IpAddr) {
        self.remove_blocks_from_order(address);
        self.blocks.release(address);
    }

    pub(super) fn release_network(&mut self, network: &IpNet) {
        self.remove_blocks_from_order(network.network());
        self.blocks.release_network(network);
        self.add_blocks_to_order(network.network());
    }

    fn remove_blocks_from_order(&mut self, address: IpAddr) {
        for block in self.blocks.blocks(address) {
            self.order.remove(
                block.detail.since,
                Some(block.until),
                BlockKey::of_block(address, block),
            );
        }
        self.order.allowed_blocked_addresses.remove(&address);
    }

    fn add_blocks_to_order(&mut self, address: IpAddr) {
        for block in self.blocks.blocks(address) {
            let key = BlockKey::of_block(address, block);
            self.order.add(
                block.detail.since,
                Some(block.until),
                key,
                block.detail.log_index,
            );
        }
        let is_allowlisted = !self.blocks.blocks(address).is_empty() && self.is_allowed(address);
        set_membership(
            &mut self.order.allowed_blocked_addresses,
            address,
            is_allowlisted,
        );
    }

    pub(super) fn put_denied(&mut self, network: IpNet, denied: Denied) {
        self.remove_denied(&network);
        let Detail {
            since, log_index, ..
        } = denied.detail;
        self.order.add(
            since,
            denied.until(),
            BlockKey::of_denied(network, &denied),
            log_index,
        );
        self.order.denied.add(since, network, log_index);
        let is_overridden = !self.is_denial_in_force(network, denied.by, BEFORE_ANY_END);
        set_membership(&mut self.order.overridden, network, is_overridden);
        self.denied.insert(network, denied);
    }

    pub(super) fn remove_denied(&mut self, network: &IpNet) -> Option<Denied> {
        let denied = self.denied.remove(network)?;
        let since = denied.detail.since;
        self.order.remove(
            since,
            denied.until(),
            BlockKey::of_denied(*network, &denied),
        );
        self.order.denied.remove(since, *network);
        self.order.overridden.remove(network);
        Some(denied)
    }

    pub(super) fn put_allowed(&mut self, network: IpNet, allowed: AllowedRow) {
        self.remove_allowed(&network);
        self.order
            .allowed
            .add(allowed.since, network, allowed.log_index);
        self.allowed.insert(network, allowed);
        self.recompute_overrides(&network);
    }

    pub(super) fn remove_allowed(&mut self, network: &IpNet) {
        let Some(allowed) = self.allowed.remove(network) else {
            return;
        };
        self.order.allowed.remove(allowed.since, *network);
        self.recompute_overrides(network);
    }

    /// Recomputes which blocks and denials are overridden after an allowance has changed.
    fn recompute_overrides(&mut self, network: &IpNet) {
        let addresses: Vec<IpAddr> = self.blocks.addresses_within(network).collect();
        for address in addresses {
            let is_allowlisted = self.is_allowed(address);
            set_membership(
                &mut self.order.allowed_blocked_addresses,
                address,
                is_allowlisted,
            );
        }
        let denied = self.denied.within(network, BEFORE_ANY_END);
        let denied = denied.map(|(denied, row)| {
            (
                denied,
                !self.is_denial_in_force(denied, row.by, BEFORE_ANY_END),
            )
        });
        for (denied, is_overridden) in denied.collect::<Vec<_>>() {
            set_membership(&mut self.order.overridden, denied, is_overridden);
        }
    }

    fn is_allowed(&self, address: IpAddr) -> bool {
        self.allowed
            .covering(address, BEFORE_ANY_END)
            .next()
            .is_some()
    }

    /// A row by its key, even if it has ended.
    pub(in crate::protection) fn row(&self, key: BlockKey) -> Option<DenylistRow<'_>> {
        let BlockKey {
            address,
            scope,
            block: id,
        } = key;
        let mut blocks = self.blocks.blocks(address).iter();
        if let Some(block) = blocks.find(|block| block.scope == scope && block.id == id) {
            return Some(block_row(address, block));
        }
        let network = key.network();
        let denied = self
            .denied
            .get(&network, BEFORE_ANY_END)
            .filter(|denied| denied.block == id)?;
        Some(denied_row(network, denied))
    }

    /// A page of the rows in force at `now`, newest first, without those of entries after `as_of`.
    /// `None` if that needs a search.
    pub(super) fn newest_page(
        &self,
        page: Page,
        as_of: LogIndex,
        now: Timestamp,
    ) -> Option<Found<BlockKey>> {
        let order = &self.order;
        let ended = order
            .ends
            .iter()
            .take_while(|(until, _)| *until <= now)
            .map(|(_, key)| *key);
        let allowlisted = order.allowed_blocked_addresses.iter().flat_map(|address| {
            let blocks = self.blocks.blocks(*address).iter();
            let allowed = blocks.filter(|block| !self.is_block_in_force(*address, block, now));
            allowed.map(|block| BlockKey::of_block(*address, block))
        });
        let overridden = order.overridden.iter().filter_map(|network| {
            let denied = self.denied.get(network, now)?;
            let is_in_force = self.is_denial_in_force(*network, denied.by, now);
            (!is_in_force).then(|| BlockKey::of_denied(*network, denied))
        });
        let hidden = ended.chain(allowlisted).chain(overridden);
        let hidden = hidden.filter_map(|key| Some((self.row(key)?.since, key)));
        let later = order.rows.added_after(as_of)?;
        let later =
            later.filter(|(_, key)| self.row(*key).is_some_and(|row| as_of < row.log_index));
        order.rows.page(hidden.chain(later), page)
    }

    /// A page of the denylist, newest first, without rows of entries after `as_of`. `None` if that
    /// needs a search.
    pub(super) fn newest_denied(
        &self,
        page: Page,
        as_of: LogIndex,
        now: Timestamp,
    ) -> Option<Found<IpNet>> {
        let since = |network: IpNet| {
            Some((
                self.denied.get(&network, BEFORE_ANY_END)?.detail.since,
                network,
            ))
        };
        let is_later = |network: &IpNet| {
            self.denied
                .get(network, BEFORE_ANY_END)
                .is_some_and(|row| as_of < row.detail.log_index)
        };
        let later = self
            .order
            .denied
            .added_after(as_of)?
            .filter(|(_, network)| is_later(network));
        self.order
            .denied
            .page(self.denied.ended(now).filter_map(since).chain(later), page)
    }

    /// A page of the allowlist, newest first, without rows of entries after `as_of`. `None` if that
    /// needs a search.
    pub(super) fn newest_allowed(
        &self,
        page: Page,
        as_of: LogIndex,
        now: Timestamp,
    ) -> Option<Found<IpNet>> {
        let since =
            |network: IpNet| Some((self.allowed.get(&network, BEFORE_ANY_END)?.since, network));
        let is_later = |network: &IpNet| {
            self.allowed
                .get(network, BEFORE_ANY_END)
                .is_some_and(|row| as_of < row.log_index)
        };
        let later = self
            .order
            .allowed
            .added_after(as_of)?
            .filter(|(_, network)| is_later(network));
        self.order
            .allowed
            .page(self.allowed.ended(now).filter_map(since).chain(later), page)
    }

    /// The number of blocked addresses at `now`.
    pub fn counts(&self, now: Timestamp) -> DenylistCounts {
        let (mut soft_blocked, mut blocked) = self.blocks.live_counts(now);
        for address in &self.order.allowed_blocked_addresses {
            let blocks = self.blocks.blocks(*address);
            let is_live = blocks.iter().any(|block| block.is_live(now));
            if is_live
                && !blocks
                    .iter()
                    .any(|block| self.is_block_in_force(*address, block, now))
            {
                let is_firm = blocks.iter().any(Block::is_firm);
                let count = if is_firm {
                    &mut blocked
                } else {
                    &mut soft_blocked
                };
                *count = count.saturating_sub(1);
            }
        }
        let is_overridden = |network: &&IpNet| {
            let denied = self.denied.get(network, now);
            denied.is_some_and(|denied| !self.is_denial_in_force(**network, denied.by, now))
        };
        let hidden = self.denied.ended(now).count()
            + self.order.overridden.iter().filter(is_overridden).count();
        DenylistCounts {
            soft_blocked,
            blocked,
            denied: self.denied.len().saturating_sub(hidden),
        }
    }
}
