//! Searches through a whole list in chunks. Between chunks the caller can release the read models,
//! so that a long search does not delay new entries.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::AddressList;
use log_format::time::Timestamp;

use super::denylist::{
    DenylistQuery, DenylistRow, DenylistSort, DenylistView, SortOrder, block_row, denied_row,
};
use super::lists::{ListQuery, ListRow, ListSort};
use super::order::BlockKey;
use crate::common::{Found, Page};

/// The number of rows in a chunk. Searching one takes well below a millisecond.
const CHUNK_ROWS: usize = 1_024;

/// The value by which a row is sorted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SortValue {
    Time(Timestamp),
    Address(IpAddr),
    Network(IpNet),
    Count(u32),
}

/// The rows that a search has found, by their keys.
#[derive(Debug, Clone)]
pub struct Hits<K>(Vec<(SortValue, K)>);

impl<K: Ord + Copy> Hits<K> {
    /// The keys, in no order.
    pub fn keys(&self) -> impl Iterator<Item = K> {
        self.0.iter().map(|(_, key)| *key)
    }

    /// Drops the rows that do not fit.
    pub fn retain(&mut self, mut fits: impl FnMut(K) -> bool) {
        self.0.retain(|(_, key)| fits(*key));
    }

    /// The keys in this order. Equal rows are in order of their key.
    pub fn sorted(mut self, order: SortOrder) -> Vec<K> {
        self.0
            .sort_unstable_by(|(value, key), (other_value, other_key)| {
                let ordering = match order {
                    SortOrder::Ascending => value.cmp(other_value),
                    SortOrder::Descending => other_value.cmp(value),
                };
                ordering.then_with(|| key.cmp(other_key))
            });
        self.0.into_iter().map(|(_, key)| key).collect()
    }
}

/// A page of sorted rows.
pub fn page_of<K: Copy>(sorted: &[K], page: Page) -> Found<K> {
    let items = sorted
        .iter()
        .skip(page.skip)
        .take(page.take)
        .copied()
        .collect();
    Found {
        items,
        total: sorted.len(),
    }
}

/// A search through blocks and denials.
#[derive(Debug, Clone)]
pub struct BlockSearch {
    /// The rows found so far.
    pub hits: Hits<BlockKey>,
    cursor: Cursor,
}

/// The row after which a search continues.
#[derive(Debug, Clone, Copy)]
enum Cursor {
    Blocks(Option<IpAddr>),
    Denied(Option<IpNet>),
    End,
}

impl Default for BlockSearch {
    fn default() -> Self {
        Self {
            hits: Hits(Vec::new()),
            cursor: Cursor::Blocks(None),
        }
    }
}

/// A search through the allowlist or the denylist.
#[derive(Debug, Clone)]
pub struct ListSearch {
    /// The rows found so far.
    pub hits: Hits<IpNet>,
    last: Option<IpNet>,
}

impl Default for ListSearch {
    fn default() -> Self {
        Self {
            hits: Hits(Vec::new()),
            last: None,
        }
    }
}

impl DenylistView {
    /// Searches the next chunk of blocks and denials; returns whether there is more.
    pub fn search_next_chunk(
        &self,
        query: &DenylistQuery<'_>,
        search: &mut BlockSearch,
        now: Timestamp,
    ) -> bool {
        let hits = &mut search.hits.0;
        let mut add = |row: DenylistRow<'_>| {
            if row.matches(query) {
                hits.push((sort_value(&row, query.sort), BlockKey::of_row(&row)));
            }
        };
        let mut count = 0;
        let mut last = search.cursor;
        match search.cursor {
            Cursor::Blocks(after) => {
                for (address, blocks) in self.blocks.iter_after(after).take(CHUNK_ROWS) {
                    let in_force = blocks
                        .iter()
                        .filter(|block| self.is_block_in_force(address, block, now));
                    for block in in_force {
                        add(block_row(address, block));
                    }
                    count += 1;
                    last = Cursor::Blocks(Some(address));
                }
            }
            Cursor::Denied(after) => {
                for (network, denied) in self.denied.entries_after(after, now).take(CHUNK_ROWS) {
                    if self.is_denial_in_force(network, denied.by, now) {
                        add(denied_row(network, denied));
                    }
                    count += 1;
                    last = Cursor::Denied(Some(network));
                }
            }
            Cursor::End => {}
        }
        search.cursor = match last {
            last if count == CHUNK_ROWS => last,
            Cursor::Blocks(_) => Cursor::Denied(None),
            Cursor::Denied(_) | Cursor::End => Cursor::End,
        };
        !matches!(search.cursor, Cursor::End)
    }

    /// Searches the next chunk of one of the lists.
    pub fn search_next_list_chunk(
        &self,
        list: AddressList,
        query: &ListQuery<'_>,
        search: &mut ListSearch,
        now: Timestamp,
    ) -> bool {
        let mut count = 0;
        for row in self.listed_after(list, search.last, now).take(CHUNK_ROWS) {
            if row.fits(query) {
                search
                    .hits
                    .0
                    .push((list_sort_value(&row, query.sort), row.network));
            }
            count += 1;
            search.last = Some(row.network);
        }
        count == CHUNK_ROWS
    }
}

fn sort_value(row: &DenylistRow<'_>, sort: DenylistSort) -> SortValue {
    match sort {
        DenylistSort::Since => SortValue::Time(row.since),
        DenylistSort::Until => SortValue::Time(row.until.unwrap_or(Timestamp::MAX)),
        DenylistSort::Address => SortValue::Address(row.address),
        DenylistSort::BlockCount => SortValue::Count(row.block_count),
    }
}

fn list_sort_value(row: &ListRow<'_>, sort: ListSort) -> SortValue {
    match sort {
        ListSort::Since => SortValue::Time(row.since),
        ListSort::Expires => SortValue::Time(row.until.unwrap_or(Timestamp::MAX)),
        ListSort::Network => SortValue::Network(row.network),
    }
}
