//! Blocks of what one server sends to another.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::time::Timestamp;
use projections::protection::{Closed, Pair};

use super::super::ranges::Single;
use super::super::sets::{Family, List, SetId};
use super::{Batch, Intent, Kernel, kernel_timeout};

impl Kernel {
    /// Blocks a pair, unless its source is allowed.
    pub(super) fn plan_pair(&self, pair: Pair, lasts: Duration, batch: &mut Batch) {
        if let Some((set, single)) = pair_element(pair) {
            self.plan_timed(set.list, pair.source, single, lasts, batch);
        }
    }

    /// The elements that a set of pairs shall hold, and for how long.
    pub(super) fn wanted_pairs(
        &self,
        set: SetId,
        pairs: &BTreeMap<Pair, Timestamp>,
        now: Timestamp,
    ) -> BTreeMap<Single, Option<Duration>> {
        let blocked = pairs
            .iter()
            .filter(|(pair, _)| !self.passing.contains(pair.source));
        let wanted = blocked.filter_map(|(pair, until)| {
            let (_, single) = pair_element(*pair).filter(|(set_id, _)| *set_id == set)?;
            Some((single, Some(kernel_timeout(until.since(now))?)))
        });
        wanted.collect()
    }
}

impl Batch {
    pub(super) fn unblock_pair(&mut self, pair: Pair) {
        self.wanted
            .extend(pair_element(pair).map(|(set, single)| ((set, single.into()), Intent::Absent)));
    }
}

/// The set and the element of a pair; `None` if no packet can have both addresses.
fn pair_element(
    Pair {
        source,
        victim,
        closed,
    }: Pair,
) -> Option<(SetId, Single)> {
    let (list, port) = match closed {
        Closed::SourcePort(port) => (List::PairPorts, port),
        Closed::SipPorts => (List::SoftPairs, 0),
        Closed::BlockPorts => (List::Pairs, 0),
    };
    let family = Family::of(source);
    (family == Family::of(victim)).then(|| {
        (
            SetId::new(list, family),
            Single::new(source, port).to(victim),
        )
    })
}
