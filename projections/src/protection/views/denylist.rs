//! The blocked and allowed addresses, with reason, author, start and end.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{
    Actor, AddressAllowed, AddressBlocked, AddressDelisted, AddressDenied, AddressList,
    AddressReleased, AttackKind, BlockReason, DenyReason, DenylistEvent, Evidence, ReleaseCause,
    Rule, Sanction, Scope, Text, network_of,
};
use log_format::ids::{BlockId, LogIndex};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::order::{BlockKey, RowOrder};
use super::search::{BlockSearch, page_of};
use super::user_agent::attacker_user_agent;
use crate::common::{Found, Listed, NetworkList, Page, TextFilter};
use crate::protection::addresses::DeniedBy;
use crate::protection::block_table::{Block, BlockTable};
use crate::protection::precedence::AddressRules;

/// A block or denial in force. Borrowed from the view, so that a query copies nothing large.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DenylistRow<'a> {
    /// The id of the block, which is the id of its command.
    pub block: BlockId,
    /// The address, or the first address of a network.
    pub address: IpAddr,
    /// Which part of the address is blocked.
    pub scope: Scope,
    /// [`Sanction::SoftBlock`], [`Sanction::Block`] or [`Sanction::Permanent`].
    pub sanction: Sanction,
    /// When the block was accepted.
    pub since: Timestamp,
    /// When the block expires; `None` if it stays until an administrator removes it.
    pub until: Option<Timestamp>,
    /// The number of this dynamic block within the threshold's time, from 1; 0 if it does not
    /// count. For a denial by the threshold, the number of earlier blocks.
    pub block_count: u32,
    pub reason: &'a Reason,
    pub by: &'a Actor,
    /// The log entry that contains the block's event.
    pub log_index: LogIndex,
}

/// Why an address is blocked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// A rule was triggered.
    Attack(AttackReason),
    /// An administrator blocked the address.
    Manual {
        /// A note; may be empty.
        note: Text,
    },
}

/// The attack that led to a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttackReason {
    pub rule: Rule,
    /// SIP method or protocol.
    pub attack: AttackKind,
    pub evidence: Evidence,
    /// How often the rule's condition was met within its window, over all hosts.
    pub count: u32,
    /// The victim of the packet that triggered the rule; `None` if only the sum over hosts did.
    pub victim: Option<IpAddr>,
    /// The client's User-Agent; empty once the attack is erased.
    pub user_agent: Text,
    /// Whether the User-Agent is that of a known attack tool.
    pub known_user_agent: bool,
}

/// An address or network that is never blocked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AllowedRow {
    pub since: Timestamp,
    /// When the entry expires; `None` if it stays until an administrator removes it.
    pub until: Option<Timestamp>,
    /// Who allowed the network.
    pub by: Actor,
    /// A note; may be empty.
    pub note: Text,
    /// The log entry that contains the row's event.
    pub log_index: LogIndex,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DenylistQuery<'a> {
    /// Part of the address or of the User-Agent.
    pub text: Option<&'a TextFilter>,
    /// Only blocks for this kind of attack.
    pub attack: Option<AttackKind>,
    /// Only this sanction.
    pub sanction: Option<Sanction>,
    /// Only rows of entries up to this one, so that pages stay stable while rows are added.
    pub as_of: LogIndex,
    pub sort: DenylistSort,
    pub order: SortOrder,
    pub page: Page,
}

/// The sort key of the denylist. Equal rows are in order of their address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DenylistSort {
    Since,
    /// By end time, with denials last.
    Until,
    Address,
    /// The number of earlier blocks.
    BlockCount,
}

/// The direction of a sort.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SortOrder {
    /// Smallest, oldest first.
    Ascending,
    /// Largest, newest first.
    Descending,
}

/// Number of blocked addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DenylistCounts {
    /// Addresses that are blocked on SIP ports for some minutes.
    pub soft_blocked: usize,
    /// Addresses that are blocked temporarily.
    pub blocked: usize,
    /// Entries of the denylist; a network counts once.
    pub denied: usize,
}

impl DenylistCounts {
    pub const fn total(self) -> usize {
        self.soft_blocked + self.blocked + self.denied
    }
}

/// The data of a row that the rules do not need.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Detail {
    pub(in crate::protection) since: Timestamp,
    #[serde(rename = "strikes")]
    block_count: u32,
    reason: Reason,
    by: Actor,
    pub(super) log_index: LogIndex,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::protection) struct Denied {
    pub(in crate::protection) block: BlockId,
    pub(crate) by: DeniedBy,
    until: Option<Timestamp>,
    pub(super) detail: Detail,
}

impl Listed for Denied {
    fn until(&self) -> Option<Timestamp> {
        self.until
    }
}

impl Listed for AllowedRow {
    fn until(&self) -> Option<Timestamp> {
        self.until
    }
}

/// Folds the events of blocks and lists. It holds the same entries as the decision model, so the
/// same bounds apply.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DenylistView {
    pub(super) blocks: BlockTable<Detail>,
    pub(super) denied: NetworkList<Denied>,
    pub(crate) allowed: NetworkList<AllowedRow>,
    #[serde(skip)]
    pub(super) order: RowOrder,
}

impl Default for DenylistView {
    fn default() -> Self {
        Self {
            blocks: BlockTable::default(),
            denied: NetworkList::new(),
            allowed: NetworkList::new(),
            order: RowOrder::default(),
        }
    }
}

/// The log entry of an event, as far as rows store it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry<'a> {
    pub(crate) index: LogIndex,
    pub(crate) command: BlockId,
    pub(crate) at: Timestamp,
    pub(crate) envelope: &'a Envelope,
}

impl DenylistView {
    pub(crate) fn evolve(&mut self, entry: Entry<'_>, event: &DenylistEvent) {
        match event {
            DenylistEvent::AddressBlocked(event) => self.apply_block(entry, event),
            DenylistEvent::AddressReleased(AddressReleased { source, cause }) => {
                self.release(*source);
                match cause {
                    ReleaseCause::Expired => {}
                    ReleaseCause::Manual { by: _ } => {
                        drop(self.remove_denied(&IpNet::from(*source)))
                    }
                }
            }
            DenylistEvent::AddressDenied(event) => self.apply_denial(entry, event),
            DenylistEvent::AddressAllowed(AddressAllowed {
                network,
                until,
                by,
                note,
            }) => {
                let by = by.clone();
                let note = note.clone();
                // A changed allowance keeps its start.
                let since = self
                    .allowed
                    .get(network, entry.at)
                    .map_or(entry.at, |existing| existing.since);
                let row = AllowedRow {
                    since,
                    until: *until,
                    by,
                    note,
                    log_index: entry.index,
                };
                self.put_allowed(*network, row);
            }
            DenylistEvent::AddressDelisted(AddressDelisted {
                list,
                network,
                cause,
            }) => match (list, cause) {
                (AddressList::Allow, _) => self.remove_allowed(network),
                (AddressList::Deny, ReleaseCause::Expired) => drop(self.remove_denied(network)),
                (AddressList::Deny, ReleaseCause::Manual { by: _ }) => {
                    // Without a denial this ends the network's temporary block.
                    if self
                        .remove_denied(network)
                        .is_none_or(|denied| !denied.is_in_force(entry.at))
                    {
                        self.release_network(network);
                    }
                }
            },
        }
    }

    /// Deletes the attackers' texts of all entries up to this one.
    pub(crate) fn erase_upto(&mut self, last: LogIndex) {
        for detail in self.blocks.details_mut() {
            detail.erase_upto(last);
        }
        for denied in self.denied.values_mut() {
            denied.detail.erase_upto(last);
        }
    }

    fn apply_block(&mut self, entry: Entry<'_>, event: &AddressBlocked) {
        let AddressBlocked {
            block,
            source,
            scope,
            reason,
            block_count,
            ..
        } = event;
        // An extended block keeps its start and its reason.
        let existing = self.blocks.blocks(*source).iter();
        let mut existing = existing.filter(|existing| {
            existing.id == *block && existing.scope == *scope && existing.is_live(entry.at)
        });
        let detail = match existing.next() {
            Some(existing) => existing.detail.clone(),
            None => Detail::new(entry, network_of(*source, *scope), *block_count, reason),
        };
        self.put_block(*source, Block::of(event, detail), entry.at);
    }

    fn apply_denial(&mut self, entry: Entry<'_>, event: &AddressDenied) {
        let AddressDenied {
            network,
            reason,
            until,
        } = event;
        let mut detail = match reason {
            DenyReason::Threshold { blocks, last } => Detail::new(entry, *network, *blocks, last),
            DenyReason::Manual { by, note } => Detail::new(
                entry,
                *network,
                0,
                &BlockReason::Manual {
                    by: by.clone(),
                    note: note.clone(),
                },
            ),
        };
        let by = DeniedBy::of(reason);
        let existing = self.denied.get(network, entry.at);
        if let Some(existing) = existing.filter(|existing| existing.by == by) {
            detail.since = existing.detail.since;
        }
        self.put_denied(
            *network,
            Denied {
                block: entry.command,
                by,
                until: *until,
                detail,
            },
        );
    }

    /// The automatic denials as events, since those in the log expire.
    pub fn automatic_denials(&self) -> impl Iterator<Item = AddressDenied> {
        self.denied
            .iter(Timestamp::ZERO)
            .filter_map(|(network, denied)| {
                let Reason::Attack(reason) = &denied.detail.reason else {
                    return None;
                };
                let &AttackReason {
                    rule,
                    attack,
                    evidence,
                    count,
                    victim,
                    known_user_agent,
                    ..
                } = reason;
                let victim = victim.unwrap_or(IpAddr::V4(std::net::Ipv4Addr::UNSPECIFIED));
                let last = BlockReason::Attack {
                    rule,
                    attack,
                    evidence,
                    count,
                    victim,
                    known_user_agent,
                };
                let reason = DenyReason::Threshold {
                    blocks: denied.detail.block_count,
                    last,
                };
                Some(AddressDenied {
                    network,
                    reason,
                    until: denied.until,
                })
            })
    }

    /// All rows in force at `now`, in order of address: blocks first, then denied networks.
    pub fn rows(&self, now: Timestamp) -> impl Iterator<Item = DenylistRow<'_>> {
        let blocked = self
            .blocks
            .iter()
            .filter(move |(address, block)| self.is_block_in_force(*address, block, now));
        let denied = self
            .denied
            .iter(now)
            .filter(move |(network, denied)| self.is_denial_in_force(*network, denied.by, now));
        let blocked = blocked.map(|(address, block)| block_row(address, block));
        blocked.chain(denied.map(|(network, denied)| denied_row(network, denied)))
    }

    /// A page of the matching rows. In the default order the cost is that of the page; any other
    /// order searches all rows.
    pub fn find(&self, query: &DenylistQuery<'_>, now: Timestamp) -> Found<DenylistRow<'_>> {
        let found = self.find_newest(query, now).unwrap_or_else(|| {
            let mut search = BlockSearch::default();
            while self.search_next_chunk(query, &mut search, now) {}
            page_of(&search.hits.sorted(query.order), query.page)
        });
        self.rows_of_keys(&found)
    }

    /// The page, if the query can be answered without a search.
    pub fn find_newest(
        &self,
        query: &DenylistQuery<'_>,
        now: Timestamp,
    ) -> Option<Found<BlockKey>> {
        let DenylistQuery {
            text,
            attack,
            sanction,
            as_of,
            sort,
            order,
            page,
        } = *query;
        let is_unfiltered = text.is_none() && attack.is_none() && sanction.is_none();
        let is_newest = sort == DenylistSort::Since && order == SortOrder::Descending;
        (is_unfiltered && is_newest).then(|| self.newest_page(page, as_of, now))?
    }

    /// The rows of a page. A row that was removed meanwhile is left out.
    pub fn rows_of_keys(&self, found: &Found<BlockKey>) -> Found<DenylistRow<'_>> {
        let rows = found.items.iter().filter_map(|key| self.row(*key));
        Found {
            items: rows.collect(),
            total: found.total,
        }
    }

    /// The rows that block an address at `now`: its own blocks, and blocked or denied networks
    /// around it.
    pub fn rows_of(
        &self,
        address: IpAddr,
        now: Timestamp,
    ) -> impl Iterator<Item = DenylistRow<'_>> {
        let direct = self
            .blocks
            .blocks(address)
            .iter()
            .filter(move |block| !block.is_of_network(address));
        let around = self.blocks.enclosing_network_blocks(address);
        let blocked = direct.map(move |block| (address, block)).chain(around);
        let blocked =
            blocked.filter(move |(address, block)| self.is_block_in_force(*address, block, now));
        let denied = self.denied.covering(address, now);
        let denied = denied
            .filter(move |(network, denied)| self.is_denial_in_force(*network, denied.by, now));
        let blocked = blocked.map(|(address, block)| block_row(address, block));
        blocked.chain(denied.map(|(network, denied)| denied_row(network, denied)))
    }

    /// The allowance of exactly this network.
    pub(super) fn allowance_of(
        &self,
        network: IpNet,
        now: Timestamp,
    ) -> Option<(IpNet, &AllowedRow)> {
        self.allowed.get(&network, now).map(|row| (network, row))
    }

    /// All rules about an address and one of its ports at `now`, except for addresses that are
    /// never blocked.
    pub(super) fn held(&self, address: IpAddr, port: Option<u16>, now: Timestamp) -> AddressRules {
        let denied = |by: DeniedBy| {
            let mut covering = self.denied.covering(address, now);
            covering
                .find(|(_, denied)| denied.by == by)
                .map(|(network, denied)| (network, denied.until))
        };
        let mut allowed = self.allowed.covering(address, now);
        AddressRules {
            never: None,
            allowed: allowed.next().map(|(network, row)| (network, row.until)),
            denied: denied(DeniedBy::Person),
            ports: self.blocks.blocked_ports(address, port, now),
            block: self.blocks.held(address, now),
            permanent: denied(DeniedBy::Threshold).map(|(network, _)| network),
            ..AddressRules::default()
        }
    }

    /// Whether a block is in force: it is live, and no allowance contains all of its addresses.
    pub(super) fn is_block_in_force(
        &self,
        address: IpAddr,
        block: &Block<Detail>,
        now: Timestamp,
    ) -> bool {
        let is_allowed = || {
            let network = network_of(address, block.scope);
            self.allowed
                .covering(address, now)
                .any(|(allowed, _)| allowed.contains(&network))
        };
        block.is_live(now) && !is_allowed()
    }

    /// The allowlist at `now`, in order of network.
    pub fn allowed(&self, now: Timestamp) -> impl Iterator<Item = (IpNet, &AllowedRow)> {
        self.allowed.iter(now)
    }

    /// Whether no allowlist entry overrides a denial. An administrator's denial is overridden by an
    /// entry for the same network, and an automatic denial by any entry.
    pub(super) fn is_denial_in_force(&self, network: IpNet, by: DeniedBy, now: Timestamp) -> bool {
        let mut allowances = self.allowed.covering(network.addr(), now);
        match by {
            DeniedBy::Person => allowances.all(|(allowed, _)| allowed != network),
            DeniedBy::Threshold => allowances.next().is_none(),
        }
    }
}

impl DenylistRow<'_> {
    /// The address or network as a network.
    pub fn network(&self) -> IpNet {
        network_of(self.address, self.scope)
    }

    /// The only telephone system to which the block applies; `None` means all.
    pub fn system(&self) -> Option<IpAddr> {
        let Reason::Attack(reason) = self.reason else {
            return None;
        };
        if self.scope.is_at_system() {
            reason.victim
        } else {
            None
        }
    }

    pub(in crate::protection) fn matches(&self, query: &DenylistQuery<'_>) -> bool {
        let (attack, user_agent) = match self.reason {
            Reason::Attack(reason) => (Some(reason.attack), Some(&reason.user_agent)),
            Reason::Manual { note } => (None, Some(note)),
        };
        self.log_index <= query.as_of
            && query.attack.is_none_or(|wanted| attack == Some(wanted))
            && query.sanction.is_none_or(|wanted| self.sanction == wanted)
            && query.text.is_none_or(|text| {
                text.matches_network(&self.network())
                    || user_agent.is_some_and(|agent| text.matches_text(agent))
            })
    }
}

impl Detail {
    fn erase_upto(&mut self, last: LogIndex) {
        if let Reason::Attack(reason) = &mut self.reason
            && self.log_index <= last
        {
            reason.user_agent = Text::default();
        }
    }

    fn new(entry: Entry<'_>, blocked: IpNet, block_count: u32, reason: &BlockReason) -> Self {
        let (reason, by) = match reason {
            BlockReason::Manual { by, note } => (Reason::Manual { note: note.clone() }, by.clone()),
            BlockReason::Attack {
                rule,
                attack,
                evidence,
                count,
                victim,
                known_user_agent,
            } => {
                let reason = AttackReason {
                    rule: *rule,
                    attack: *attack,
                    evidence: *evidence,
                    count: *count,
                    victim: Some(*victim).filter(|victim| !victim.is_unspecified()),
                    user_agent: attacker_user_agent(entry.envelope, &blocked)
                        .cloned()
                        .unwrap_or_default(),
                    known_user_agent: *known_user_agent,
                };
                (Reason::Attack(reason), Actor::System)
            }
        };
        Self {
            since: entry.at,
            block_count,
            reason,
            by,
            log_index: entry.index,
        }
    }
}

pub(super) fn block_row(address: IpAddr, block: &Block<Detail>) -> DenylistRow<'_> {
    let Block {
        id,
        scope,
        system: _,
        sanction,
        until,
        detail,
    } = block;
    detail.row(*id, address, *scope, *sanction, Some(*until))
}

pub(super) fn denied_row(network: IpNet, denied: &Denied) -> DenylistRow<'_> {
    let Denied {
        block,
        by: _,
        until,
        detail,
    } = denied;
    detail.row(
        *block,
        network.addr(),
        scope_of(network),
        Sanction::Permanent,
        *until,
    )
}

pub(super) fn scope_of(network: IpNet) -> Scope {
    match network.prefix_len() {
        length if length == network.max_prefix_len() => Scope::Address,
        length => Scope::Prefix(length),
    }
}

impl Detail {
    fn row(
        &self,
        block: BlockId,
        address: IpAddr,
        scope: Scope,
        sanction: Sanction,
        until: Option<Timestamp>,
    ) -> DenylistRow<'_> {
        let Self {
            since,
            block_count,
            reason,
            by,
            log_index,
        } = self;
        DenylistRow {
            block,
            address,
            scope,
            sanction,
            since: *since,
            until,
            block_count: *block_count,
            reason,
            by,
            log_index: *log_index,
        }
    }
}
