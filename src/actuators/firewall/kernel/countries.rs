//! Networks of blocked countries: tens of thousands of ranges, which are loaded into the kernel in
//! small steps, so that no block waits for them.
//!
//! Listing them takes the kernel a good part of a second, so its contents are remembered, and read
//! back only when another program has changed rules of the namespace.

use std::collections::{BTreeSet, VecDeque};
use std::net::IpAddr;

use super::super::inspect;
use super::super::ranges::Range;
use super::super::sets::{Family, List, SetId};
use super::super::transaction::{Edit, MAX_RANGES, Outcome, TransactionError, Want};
use super::super::{FirewallError, NetlinkError};
use super::Kernel;

/// The ranges of blocked countries: the desired ones, and those in the kernel.
#[derive(Debug, Default)]
pub(super) struct Countries {
    wanted: BTreeSet<(SetId, Range)>,
    held: BTreeSet<(SetId, Range)>,
    /// The count of other programs' changes at which `held` was accurate; `None` if it may be
    /// stale.
    known_at_change_count: Option<u32>,
    /// The edits that lead from the held ranges to the desired ones. Removals precede additions,
    /// because ranges may overlap.
    pending_edits: VecDeque<Edit>,
}

impl Countries {
    /// Marks the kernel's contents as unknown.
    pub(super) fn invalidate(&mut self) {
        self.known_at_change_count = None;
    }

    fn plan_edits(&mut self) {
        let edit = |(set, range): &(SetId, Range), want| Edit {
            set: *set,
            range: *range,
            want,
        };
        let removals = self
            .held
            .difference(&self.wanted)
            .map(|range| edit(range, Want::Gone));
        let missing = self.wanted.difference(&self.held);
        self.pending_edits = removals
            .chain(missing.map(|range| edit(range, Want::Added { timeout: None })))
            .collect();
    }

    fn record_outcome(&mut self, edit: Edit, outcome: Outcome) {
        match (edit.want, outcome) {
            // The range stays out. This is not expected, since the sets have room for any choice of
            // countries.
            (_, Outcome::Full) => {}
            (Want::Gone, _) => drop(self.held.remove(&(edit.set, edit.range))),
            (Want::Added { .. } | Want::Put { .. }, _) => {
                self.held.insert((edit.set, edit.range));
            }
        }
    }
}

impl Kernel {
    /// Sets the desired ranges, which neither overlap nor touch. [`Self::step_countries`] loads
    /// them.
    pub(in super::super) fn set_countries(
        &mut self,
        ranges: impl Iterator<Item = (IpAddr, IpAddr)>,
    ) {
        let range = |(first, last): (IpAddr, IpAddr)| {
            let set = SetId::new(List::Countries, Family::of(first));
            (set, Range::spanning(first, last))
        };
        self.countries.wanted = ranges.map(range).collect();
        self.countries.plan_edits();
    }

    /// Reads the kernel's ranges back if they may have changed, and plans the remaining edits.
    pub(super) fn converge_countries(&mut self) -> Result<(), NetlinkError> {
        let foreign_changes = self.netlink.foreign_change_count()?;
        if self.countries.known_at_change_count == Some(foreign_changes) {
            return Ok(());
        }
        let table_ref = inspect::table_ref(&self.layout);
        let mut installed = BTreeSet::new();
        for set in Family::ALL.map(|family| SetId::new(List::Countries, family)) {
            let ranges = inspect::list_ranges(&mut self.netlink, table_ref, set)?;
            installed.extend(ranges.into_iter().map(|range| (set, range)));
        }
        // If another program changes rules meanwhile, the next convergence notices it.
        self.countries.held = installed;
        self.countries.known_at_change_count = Some(foreign_changes);
        self.countries.plan_edits();
        Ok(())
    }

    /// Loads a few more ranges into the kernel, and returns how many are left. Before the first
    /// convergence, it is unknown which ranges are missing.
    pub(in super::super) fn step_countries(&mut self) -> Result<usize, FirewallError> {
        if self.countries.known_at_change_count.is_none() {
            return Ok(0);
        }
        let steps: Vec<Edit> = self
            .countries
            .pending_edits
            .drain(..MAX_RANGES.min(self.countries.pending_edits.len()))
            .collect();
        if steps.is_empty() {
            return self.load_more_customer_countries();
        }
        let table_ref = inspect::table_ref(&self.layout);
        match super::transaction::apply_edits(&mut self.netlink, table_ref, &steps) {
            Ok(outcomes) => {
                for (step, outcome) in steps.into_iter().zip(outcomes) {
                    self.countries.record_outcome(step, outcome);
                }
            }
            // Another program removed the table: the next convergence rebuilds everything.
            Err(TransactionError::NoSet(_)) => {
                self.countries.invalidate();
                self.countries.pending_edits.clear();
            }
            Err(error) => {
                self.countries.invalidate();
                return Err(FirewallError::Transaction(error));
            }
        }
        match self.countries.pending_edits.len() {
            0 => self.load_more_customer_countries(),
            left => Ok(left),
        }
    }
}
