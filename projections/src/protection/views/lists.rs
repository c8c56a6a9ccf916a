//! The allowlist and the denylist as rows, and which entries the other list overrides.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{Actor, AddressList, Text};
use log_format::ids::LogIndex;
use log_format::time::Timestamp;

use super::denylist::{AllowedRow, Denied, DenylistView, Reason, SortOrder, denied_row};
use super::search::{ListSearch, page_of};
use super::state::ProtectionViews;
use crate::common::{Found, NeverBlocked, Page, TextFilter, special_meaning_within};
use crate::protection::addresses::DeniedBy;
use crate::protection::precedence;

/// A list entry. Borrowed from the view, so that a query copies nothing large.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListRow<'a> {
    /// The network; a single address is a full-length prefix.
    pub network: IpNet,
    pub since: Timestamp,
    /// When the entry expires; `None` if it stays until an administrator removes it.
    pub until: Option<Timestamp>,
    /// How the entry was added.
    pub source: ListSource,
    /// The author of the last change.
    pub by: &'a Actor,
    /// An administrator's note; may be empty.
    pub note: Option<&'a Text>,
    /// The log entry that contains the row's event.
    pub log_index: LogIndex,
}

/// How a list entry was added.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListSource {
    /// An administrator added the entry, alone or from a file.
    Manual,
    /// The entry was added automatically after too many blocks.
    Threshold,
}

impl ListSource {
    /// The name in API and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Manual => "manual",
            Self::Threshold => "threshold",
        }
    }
}

/// An entry of the other list that overrides this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shadow {
    /// The other list's network.
    pub network: IpNet,
    /// How much of this entry is overridden.
    pub extent: Extent,
}

/// How much of a list entry another one overrides.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    Whole,
    /// A part of the entry is overridden. Further entries may override other parts.
    Part,
}

impl Extent {
    /// The name in API and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Whole => "whole",
            Self::Part => "part",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListQuery<'a> {
    /// Part of the network or of the note.
    pub text: Option<&'a TextFilter>,
    pub sort: ListSort,
    pub order: SortOrder,
    /// Only changes up to this entry, so that pages stay stable while rows are added.
    pub as_of: LogIndex,
    pub page: Page,
}

/// The sort key of a list. Equal rows are in order of their network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListSort {
    Since,
    /// By expiry; entries without one come last.
    Expires,
    Network,
}

impl DenylistView {
    /// The entries of a list at `now`, in order of network.
    pub fn listed(&self, list: AddressList, now: Timestamp) -> impl Iterator<Item = ListRow<'_>> {
        self.listed_after(list, None, now)
    }

    /// The entries of a list after a network, for reading it in chunks.
    pub fn listed_after(
        &self,
        list: AddressList,
        last: Option<IpNet>,
        now: Timestamp,
    ) -> impl Iterator<Item = ListRow<'_>> {
        let allowed = (list == AddressList::Allow)
            .then(|| self.allowed.entries_after(last, now))
            .into_iter()
            .flatten();
        let allowed = allowed.map(|(network, allowed)| allowed.listed(network));
        let denied = (list == AddressList::Deny)
            .then(|| self.denied.entries_after(last, now))
            .into_iter()
            .flatten();
        allowed.chain(denied.map(|(network, denied)| denied.listed(network)))
    }

    /// The entry of exactly this network at `now`.
    pub fn list_entry(
        &self,
        list: AddressList,
        network: IpNet,
        now: Timestamp,
    ) -> Option<ListRow<'_>> {
        match list {
            AddressList::Allow => self
                .allowed
                .get(&network, now)
                .map(|allowed| allowed.listed(network)),
            AddressList::Deny => self
                .denied
                .get(&network, now)
                .map(|denied| denied.listed(network)),
        }
    }

    /// A page of a list. In the default order the cost is that of the page; any other order
    /// searches the whole list.
    pub fn find_listed(
        &self,
        list: AddressList,
        query: &ListQuery<'_>,
        now: Timestamp,
    ) -> Found<ListRow<'_>> {
        let found = self
            .find_newest_listed(list, query, now)
            .unwrap_or_else(|| {
                let mut search = ListSearch::default();
                while self.search_next_list_chunk(list, query, &mut search, now) {}
                page_of(&search.hits.sorted(query.order), query.page)
            });
        self.rows_of_networks(list, &found, now)
    }

    /// The page, if the query can be answered without a search.
    pub fn find_newest_listed(
        &self,
        list: AddressList,
        query: &ListQuery<'_>,
        now: Timestamp,
    ) -> Option<Found<IpNet>> {
        let ListQuery {
            text,
            sort,
            order,
            as_of,
            page,
        } = *query;
        let is_newest = sort == ListSort::Since && order == SortOrder::Descending;
        (text.is_none() && is_newest).then(|| match list {
            AddressList::Allow => self.newest_allowed(page, as_of, now),
            AddressList::Deny => self.newest_denied(page, as_of, now),
        })?
    }

    /// The rows of a page. A row that was removed meanwhile is left out.
    pub fn rows_of_networks(
        &self,
        list: AddressList,
        found: &Found<IpNet>,
        now: Timestamp,
    ) -> Found<ListRow<'_>> {
        let rows = found
            .items
            .iter()
            .filter_map(|network| self.list_entry(list, *network, now));
        Found {
            items: rows.collect(),
            total: found.total,
        }
    }

    /// The entry of the other list that overrides a row or a part of it. The longest prefix wins,
    /// and the allowlist wins a tie. An automatic denial is overridden by every allowlist entry.
    pub fn overriding_entry(
        &self,
        list: AddressList,
        row: &ListRow<'_>,
        now: Timestamp,
    ) -> Option<Shadow> {
        let shadow_of = |network: IpNet| Shadow {
            network,
            extent: if network.contains(&row.network) {
                Extent::Whole
            } else {
                Extent::Part
            },
        };
        match (list, row.source) {
            (AddressList::Allow, _) => {
                let mut denied = self.denied.within(&row.network, now);
                let decides = |(network, by): (IpNet, DeniedBy)| {
                    by == DeniedBy::Person && network != row.network
                };
                denied
                    .find(|(network, denied)| decides((*network, denied.by)))
                    .map(|(network, _)| shadow_of(network))
            }
            (AddressList::Deny, ListSource::Threshold) => self
                .allowed
                .covering(row.network.addr(), now)
                .next()
                .map(|(network, _)| shadow_of(network)),
            (AddressList::Deny, ListSource::Manual) => self
                .allowed
                .within(&row.network, now)
                .next()
                .map(|(network, _)| shadow_of(network)),
        }
    }
}

impl ListRow<'_> {
    pub(in crate::protection) fn fits(&self, query: &ListQuery<'_>) -> bool {
        self.log_index <= query.as_of
            && query.text.is_none_or(|text| {
                text.matches_network(&self.network)
                    || self.note.is_some_and(|note| text.matches_text(note))
            })
    }
}

impl AllowedRow {
    fn listed(&self, network: IpNet) -> ListRow<'_> {
        let Self {
            since,
            until,
            by,
            note,
            log_index,
        } = self;
        ListRow {
            network,
            since: *since,
            until: *until,
            source: ListSource::Manual,
            by,
            note: Some(note),
            log_index: *log_index,
        }
    }
}

impl Denied {
    fn listed(&self, network: IpNet) -> ListRow<'_> {
        let row = denied_row(network, self);
        ListRow {
            network,
            since: row.since,
            until: row.until,
            source: match self.by {
                DeniedBy::Person => ListSource::Manual,
                DeniedBy::Threshold => ListSource::Threshold,
            },
            by: row.by,
            note: match row.reason {
                Reason::Manual { note } => Some(note),
                Reason::Attack(_) => None,
            },
            log_index: row.log_index,
        }
    }
}

impl ProtectionViews<'_> {
    /// Why an address of a network is never blocked, if there is one.
    pub fn never_blocked_within(self, network: &IpNet) -> Option<NeverBlocked> {
        special_meaning_within(network)
            .or_else(|| self.hosts.host_within(network).map(NeverBlocked::Host))
    }

    /// Whether an address would be blocked once these networks are denied, or no longer allowed.
    pub fn would_drop(
        self,
        address: IpAddr,
        list: AddressList,
        networks: &[IpNet],
        now: Timestamp,
    ) -> bool {
        let covering = networks.iter().filter(|network| network.contains(&address));
        let Some(&network) = covering.max_by_key(|network| network.prefix_len()) else {
            return false;
        };
        let mut rules = self.rules_for(address, None, now);
        match list {
            AddressList::Deny => {
                let longer = rules
                    .denied
                    .filter(|(denied, _)| network.prefix_len() < denied.prefix_len());
                rules.denied = longer.or(Some((network, None)));
            }
            AddressList::Allow if rules.never.is_none() => {
                let mut others = self.denylist.allowed.covering(address, now);
                let other = others.find(|(allowed, _)| !networks.contains(allowed));
                rules.allowed = other.map(|(allowed, row)| (allowed, row.until));
            }
            AddressList::Allow => return false,
        }
        precedence::verdict(&rules).drops()
    }
}
