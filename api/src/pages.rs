//! Stable pagination. The host caches the order in which it has shown a list's rows. A reader who
//! sends that answer's `as_of` gets further pages in the same order, even if the list has changed.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};

use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use projections::common::Page;
use projections::model::ReadModels;

use crate::auth::lock;
use crate::dto::page::List;
use crate::error::{ApiError, Code};

/// The maximum number of cached row orders.
const MAX_ORDERS: usize = 2_048;
/// The maximum number of rows in all cached orders together. Each takes 8 bytes.
const MAX_ROWS: usize = 1 << 20;

/// The hash of a reader, a path, and the query without its page.
type ListId = [u8; 32];

struct CachedRowOrder {
    list: ListId,
    /// The log indexes at which the list had this order.
    as_of: RangeInclusive<LogIndex>,
    rows: Arc<[u64]>,
}

/// The row orders that were shown, with the most recently used one last.
#[derive(Clone, Default)]
pub(crate) struct RowOrderCache(Arc<Mutex<VecDeque<CachedRowOrder>>>);

/// The pagination state of one request.
#[derive(Clone, Default)]
pub(crate) struct Pages {
    row_orders: RowOrderCache,
    list: ListId,
    /// The cached row order that the reader has selected with `as_of`.
    selected_order: Option<(LogIndex, Arc<[u64]>)>,
}

impl RowOrderCache {
    /// Refuses an `as_of` whose row order is not cached, unless it is the current index.
    pub(crate) fn open(
        &self,
        list: ListId,
        as_of: Option<LogIndex>,
        applied: LogIndex,
    ) -> Result<Pages, ApiError> {
        let mut row_orders = lock(&self.0);
        let position = as_of.and_then(|as_of| {
            row_orders
                .iter()
                .rposition(|cached| cached.list == list && cached.as_of.contains(&as_of))
        });
        let order = position.and_then(|position| row_orders.remove(position));
        let selected = as_of.zip(order.as_ref().map(|order| Arc::clone(&order.rows)));
        row_orders.extend(order);
        if selected.is_none() && as_of.is_some_and(|as_of| as_of != applied) {
            let advice = "this host does not have the list as of that entry; read its first page again, without as_of";
            return Err(ApiError::new(Code::ListChanged, advice));
        }
        Ok(Pages {
            row_orders: self.clone(),
            list,
            selected_order: selected,
        })
    }

    fn cache_order(&self, list: ListId, as_of: LogIndex, rows: Vec<u64>) {
        let mut row_orders = lock(&self.0);
        let last = row_orders
            .iter()
            .enumerate()
            .filter(|(_, cached)| cached.list == list)
            .max_by_key(|(_, cached)| *cached.as_of.end());
        let unchanged = last
            .filter(|(_, cached)| *cached.rows == *rows)
            .map(|(position, _)| position);
        let order = match unchanged.and_then(|position| row_orders.remove(position)) {
            Some(unchanged) => CachedRowOrder {
                as_of: as_of.min(*unchanged.as_of.start())..=as_of.max(*unchanged.as_of.end()),
                ..unchanged
            },
            None => CachedRowOrder {
                list,
                as_of: as_of..=as_of,
                rows: rows.into(),
            },
        };
        row_orders.push_back(order);
        let mut total_rows: usize = row_orders.iter().map(|cached| cached.rows.len()).sum();
        while row_orders.len() > MAX_ORDERS || total_rows > MAX_ROWS {
            total_rows -= row_orders
                .pop_front()
                .map_or(total_rows, |evicted| evicted.rows.len());
        }
    }
}

impl Pages {
    /// One page of these rows, which `key` identifies. With `as_of`, a page lacks the rows that
    /// have gone since, and new rows are on no page.
    pub(crate) fn page<T, K: Hash>(
        &self,
        views: &ReadModels,
        now: Timestamp,
        all_rows: Vec<T>,
        page: Page,
        key: impl Fn(&T) -> K,
    ) -> List<T> {
        // Rows with the same key are told apart by their order.
        let mut seen = BTreeMap::<u64, u64>::new();
        let hashes = Vec::from_iter(all_rows.iter().map(|row| {
            let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(key(row));
            hash.wrapping_add(
                *seen
                    .entry(hash)
                    .and_modify(|earlier| *earlier += 1)
                    .or_default(),
            )
        }));
        let Some((as_of, order)) = &self.selected_order else {
            let total = all_rows.len();
            if page.take != usize::MAX {
                self.row_orders
                    .cache_order(self.list, views.applied(), hashes);
            }
            let items = all_rows
                .into_iter()
                .skip(page.skip)
                .take(page.take)
                .collect();
            return List {
                total,
                ..List::whole(items, views.applied(), now)
            };
        };
        let mut rows = BTreeMap::from_iter(hashes.into_iter().zip(all_rows));
        let items = order
            .iter()
            .skip(page.skip)
            .take(page.take)
            .filter_map(|hash| rows.remove(hash))
            .collect();
        List {
            total: order.len(),
            ..List::whole(items, *as_of, now)
        }
    }
}
