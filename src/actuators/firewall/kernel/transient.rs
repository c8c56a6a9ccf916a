//! Short-lived entries: a self-test's probe, and the rate limit for unknown sources at a flooded
//! address. Neither is a block, and the allowlist does not apply to them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::super::contents::{Change, Desired};
use super::super::inspect;
use super::super::ranges::Single;
use super::super::sets::{Family, List, SetId};
use super::super::{FirewallError, MAX_PROBE_DURATION};
use super::{Batch, Intent, Kernel, kernel_timeout};

/// The address and the port that a probe comes from.
type ProbeSource = (IpAddr, u16);

impl Kernel {
    /// Keeps the rules of those nearly always empty lists in which a former run has left elements.
    pub(super) fn detect_awake_lists(&mut self) -> Result<(), FirewallError> {
        let read_error = FirewallError::netlink("read the firewall's addresses");
        let mut awake = BTreeSet::new();
        for set in SetId::ALL {
            let Some(list) = set.list.woken_with() else {
                continue;
            };
            let elements =
                inspect::list_singles(&mut self.netlink, inspect::table_ref(&self.layout), set);
            if !elements.map_err(read_error)?.is_empty() {
                awake.insert(list);
            }
        }
        if self.has_customer_chains().map_err(read_error)? {
            awake.insert(List::PartlyBlocked);
        }
        self.layout = self.layout.clone().with_awake_lists(awake);
        Ok(())
    }

    /// Installs the rules of the nearly always empty lists that these changes add to.
    pub(super) fn install_rules_for(&mut self, changes: &[Change]) -> Result<(), FirewallError> {
        let mut awake = self.layout.awake_lists().clone();
        if changes
            .iter()
            .any(|change| matches!(change, Change::Probe { .. }))
        {
            awake.insert(List::Probe);
        }
        if changes
            .iter()
            .any(|change| matches!(change, Change::RateLimit { .. }))
        {
            awake.insert(List::Flooded);
        }
        if changes
            .iter()
            .any(|change| matches!(change, Change::BlockPair { .. }))
        {
            awake.insert(List::Pairs);
        }
        self.set_awake_lists(awake)
    }

    /// Removes the rules of those lists that are empty again.
    pub(super) fn remove_rules_of_empty_lists(
        &mut self,
        desired: &Desired,
        now: Timestamp,
    ) -> Result<(), FirewallError> {
        let probes = Family::ALL.map(|family| SetId::new(List::Probe, family));
        let is_probed = probes
            .into_iter()
            .flat_map(|set| self.mirror.singles(set))
            .any(|(_, until)| now < until);
        let probe = is_probed.then_some(List::Probe);
        let flooded = (!desired.flooded.is_empty()).then_some(List::Flooded);
        let pairs = (!desired.pairs.is_empty()).then_some(List::Pairs);
        let customers = (!desired.customers.is_empty()).then_some(List::PartlyBlocked);
        self.set_awake_lists(
            [probe, flooded, pairs, customers]
                .into_iter()
                .flatten()
                .collect(),
        )
    }

    fn set_awake_lists(&mut self, awake: BTreeSet<List>) -> Result<(), FirewallError> {
        if awake != *self.layout.awake_lists() {
            self.layout = self.layout.clone().with_awake_lists(awake);
            self.ensure_table()?;
        }
        Ok(())
    }
}

impl Batch {
    /// Drops what a source port sends, for some seconds.
    pub(super) fn probe(&mut self, source: ProbeSource, lasts: Duration) {
        if let Some(timeout) = kernel_timeout(lasts.min(MAX_PROBE_DURATION)) {
            self.wanted.insert(
                probe(source),
                Intent::Held {
                    timeout: Some(timeout),
                },
            );
        }
    }

    pub(super) fn end_probe(&mut self, source: ProbeSource) {
        self.wanted.insert(probe(source), Intent::Absent);
    }

    /// Rate-limits unknown sources at an address.
    pub(super) fn rate_limit(&mut self, address: IpAddr, lasts: Duration) {
        if let Some(timeout) = kernel_timeout(lasts) {
            self.edit(
                List::Flooded,
                address.to_canonical(),
                Intent::Held {
                    timeout: Some(timeout),
                },
            );
        }
    }
}

fn probe(source: ProbeSource) -> (SetId, super::Range) {
    let (address, port) = source;
    let address = address.to_canonical();
    (
        SetId::new(List::Probe, Family::of(address)),
        Single::new(address, port).into(),
    )
}

/// The flooded addresses of a family, each with its remaining time.
pub(super) fn wanted_flooded(
    family: Family,
    flooded: &BTreeMap<IpAddr, Timestamp>,
    now: Timestamp,
) -> BTreeMap<Single, Option<Duration>> {
    let canonical = flooded
        .iter()
        .map(|(address, until)| (address.to_canonical(), until));
    canonical
        .filter(|(address, _)| Family::of(*address) == family)
        .filter_map(|(address, until)| {
            Some((
                Single::new(address, 0),
                Some(kernel_timeout(until.since(now))?),
            ))
        })
        .collect()
}
