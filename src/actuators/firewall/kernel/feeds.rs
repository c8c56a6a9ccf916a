//! Loads the addresses of feeds in chunks: a million take a second, and no block may wait that
//! long.
//!
//! Reading so many back takes too long. The kernel is assumed to hold what was loaded, unless one
//! of four sample addresses is missing: then the sets were emptied, and everything is loaded again.
//! The same happens when the process starts.

use std::sync::Arc;

use projections::lists::feeds::Dropped;

use super::super::contents::Desired;
use super::super::netlink::Reply;
use super::super::ranges::{Range, Ranges};
use super::super::sets::{Family, List, SetId};
use super::super::transaction::{Edit, TransactionError};
use super::super::wire::{ElementStep, Step};
use super::super::{FirewallError, inspect};
use super::{Kernel, plan_ranges};

/// The number of addresses in one chunk. Loading it takes about a millisecond, and this many IPv6
/// addresses fit into one message.
const CHUNK: usize = 2_000;

/// The state of loading the feeds into the kernel.
#[derive(Debug, Default)]
pub(super) struct Feeds {
    /// The desired addresses; `None` keeps whatever the kernel has.
    wanted: Option<Arc<Dropped>>,
    /// The change of the sets that is in progress; `None` if their contents are unknown.
    load: Option<FeedLoad>,
}

#[derive(Debug, Default)]
struct FeedLoad {
    from: Arc<Dropped>,
    to: Arc<Dropped>,
    /// The progress of comparing the old list with the new one, for each family.
    v4: ComparePosition,
    v6: ComparePosition,
}

#[derive(Debug, Default, Clone, Copy)]
struct ComparePosition {
    from: usize,
    to: usize,
}

impl Kernel {
    /// Notes the desired addresses of feeds. Networks come with the other changes; addresses with
    /// [`Kernel::load_feeds`].
    pub(super) fn plan_feeds(
        &mut self,
        desired: &Desired,
        edits: &mut Vec<Edit>,
    ) -> Result<(), FirewallError> {
        let Some(wanted) = &desired.feeds else {
            return Ok(());
        };
        self.feeds.wanted = Some(Arc::clone(wanted));
        let table_ref = inspect::table_ref(&self.layout);
        for (family, spans) in [
            (Family::V4, &wanted.spans_v4),
            (Family::V6, &wanted.spans_v6),
        ] {
            let set = SetId::new(List::FeedNets, family);
            plan_ranges(
                &mut self.netlink,
                table_ref,
                set,
                &Ranges::of_spans(spans),
                edits,
            )?;
        }
        let samples = self
            .feeds
            .load
            .as_ref()
            .map(FeedLoad::samples)
            .unwrap_or_default();
        for sample in samples {
            let is_there = self.netlink.has_element(table_ref, sample);
            if !is_there.map_err(FirewallError::netlink("look for addresses of feeds"))? {
                self.feeds.load = None;
            }
        }
        Ok(())
    }

    /// Loads the next chunk into the kernel. Returns whether there are more.
    pub(in super::super) fn load_feeds(&mut self) -> Result<bool, FirewallError> {
        let Some(wanted) = self.feeds.wanted.clone() else {
            return Ok(false);
        };
        let table_ref = inspect::table_ref(&self.layout);
        let flush_error = FirewallError::netlink("empty the sets of feeds");
        let mut load = match self.feeds.load.take() {
            Some(load) => load,
            None => {
                // The kernel does not count a transaction that changes nothing, but this process
                // counts all of its own. So every transaction must contain a change.
                let steps = Family::ALL.into_iter().flat_map(|family| {
                    let set = SetId::new(List::Feeds, family);
                    let range = Range::between(0, 0);
                    [Step::Touch, Step::Flush].map(|step| ElementStep { set, range, step })
                });
                if self
                    .netlink
                    .transact(table_ref, &steps.collect::<Vec<_>>())
                    .map_err(flush_error)?
                    != Reply::Committed
                {
                    return Ok(false); // The table is gone; the next convergence rebuilds it.
                }
                FeedLoad {
                    to: Arc::clone(&wanted),
                    ..FeedLoad::default()
                }
            }
        };
        let mut steps = load.next_chunk();
        if steps.is_empty() && !Arc::ptr_eq(&load.to, &wanted) {
            load = FeedLoad {
                from: load.to,
                to: wanted,
                ..FeedLoad::default()
            };
            steps = load.next_chunk();
        }
        // After a failure the contents are unknown, and everything is loaded again.
        let refused = |source| TransactionError::Refused {
            set: "feeds",
            source,
        };
        let error = match self.netlink.transact_many(table_ref, &steps) {
            Ok(Reply::Committed) => {
                self.feeds.load = Some(load);
                return Ok(!steps.is_empty());
            }
            Ok(Reply::Refused(reasons)) => {
                let errno = reasons.first().map_or(0, |(_, errno)| *errno);
                refused(std::io::Error::from_raw_os_error(errno))
            }
            Ok(Reply::Overflow) => TransactionError::Unsettled,
            Err(error) => error.into(),
        };
        Err(FirewallError::Transaction(error))
    }
}

impl FeedLoad {
    /// The next chunk of differences: the removals and the additions of each family.
    fn next_chunk(&mut self) -> Vec<(SetId, Step, Vec<u128>)> {
        let v4 = next_differences(&self.from.v4, &self.to.v4, &mut self.v4, CHUNK);
        let remaining = CHUNK.saturating_sub(v4.removed.len() + v4.new.len());
        let v6 = next_differences(&self.from.v6, &self.to.v6, &mut self.v6, remaining);
        let of_both = [(Family::V4, v4), (Family::V6, v6)].into_iter();
        let steps = of_both.flat_map(|(family, Difference { removed: gone, new })| {
            let set = SetId::new(List::Feeds, family);
            [(set, Step::Remove, gone), (set, Step::Touch, new)]
        });
        steps
            .filter(|(_, _, addresses)| !addresses.is_empty())
            .collect()
    }

    /// The first and the last address that the sets should hold by now, of each family.
    fn samples(&self) -> Vec<(SetId, u128)> {
        let v4 = self.to.v4.get(..self.v4.to).unwrap_or_default();
        let v6 = self.to.v6.get(..self.v6.to).unwrap_or_default();
        let v4 = v4
            .first()
            .into_iter()
            .chain(v4.last())
            .map(|at| (SetId::new(List::Feeds, Family::V4), u128::from(*at)));
        let v6 = v6
            .first()
            .into_iter()
            .chain(v6.last())
            .map(|at| (SetId::new(List::Feeds, Family::V6), *at));
        v4.chain(v6).collect()
    }
}

#[derive(Debug, Default)]
struct Difference {
    removed: Vec<u128>,
    new: Vec<u128>,
}

/// Continues to compare two sorted lists, until a chunk's worth of addresses differ.
fn next_differences<N: Copy + Ord + Into<u128>>(
    from: &[N],
    to: &[N],
    compared: &mut ComparePosition,
    max_differences: usize,
) -> Difference {
    let mut difference = Difference::default();
    while difference.removed.len() + difference.new.len() < max_differences {
        let old = from.get(compared.from);
        let new = to.get(compared.to);
        match (old, new) {
            (None, None) => break,
            (Some(old), Some(new)) if old == new => {
                compared.from += 1;
                compared.to += 1;
            }
            (Some(old), None) => {
                compared.from += 1;
                difference.removed.push((*old).into());
            }
            (Some(old), Some(new)) if old < new => {
                compared.from += 1;
                difference.removed.push((*old).into());
            }
            (Some(_) | None, Some(new)) => {
                compared.to += 1;
                difference.new.push((*new).into());
            }
        }
    }
    difference
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_compared_in_pieces() {
        let from = &[1_u32, 2, 4, 9][..];
        let to = &[2, 3, 4, 5, 6][..];
        let mut compared = ComparePosition::default();
        let mut gone = Vec::new();
        let mut new = Vec::new();
        for most in [1, 2, 1, 9] {
            let difference = next_differences(from, to, &mut compared, most);
            assert!(difference.removed.len() + difference.new.len() <= most);
            gone.extend(difference.removed);
            new.extend(difference.new);
        }
        assert_eq!((gone, new), (vec![1, 9], vec![3, 5, 6]));
    }
}
