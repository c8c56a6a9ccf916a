//! Compares what is installed in the kernel with what a layout asks for.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::coverage::Coverage;
use super::customer_script::is_of_customers;
use super::layout::Layout;
use super::links::Link;
use super::netlink::{Netlink, NetlinkError};
use super::parse;
use super::ranges::{Range, RangeEnd, Single, ranges_from_ends};
use super::script::{self, CHAIN, NAT_CHAIN, TABLE_MARK};
use super::sets::SetId;
use super::wire::{TableRef, Verb, attribute};

/// The maximum number of times that a set is listed to get a listing without duplicates. Resizing
/// takes the kernel milliseconds, and a listing takes longer.
const MAX_LISTINGS: u32 = 16;

/// Who owns a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    /// There is no such table.
    Nobody,
    /// The table carries Palisade's mark.
    Ours,
    /// The table is another program's.
    Foreign,
}

/// How a table of ours compares with a layout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    Intact,
    /// The chain, a rule or a counter differs; the sets can stay.
    RulesDiffer,
    /// A set differs, or the table has something else in it: it has to be rebuilt.
    TableDiffers,
}

pub(super) fn table_owner(
    netlink: &mut Netlink,
    table_ref: TableRef<'_>,
) -> Result<Owner, NetlinkError> {
    let marked = netlink.read_table(table_ref, |table| {
        parse::comment(table, attribute::TABLE_USERDATA) == Some(TABLE_MARK)
    })?;
    Ok(match marked {
        None => Owner::Nobody,
        Some(true) => Owner::Ours,
        Some(false) => Owner::Foreign,
    })
}

/// Compares a table of ours with a layout and its coverage of the present devices.
pub(super) fn compare(
    netlink: &mut Netlink,
    layout: &Layout,
    coverage: &Coverage,
    links: &[Link],
) -> Result<Comparison, NetlinkError> {
    let table_ref = table_ref(layout);
    let mut chains = netlink.list(Verb::GetChain, table_ref, |chain| {
        parse::chain(table_ref.table, chain)
    })?;
    let mut sets = netlink.list(Verb::GetSet, table_ref, parse::set)?;
    // These chains come and go, and are compared at each convergence.
    chains.retain(|chain| !is_of_customers(&chain.name) && chain.name != NAT_CHAIN);
    sets.retain(|set| !is_of_customers(&set.name));
    let counters: BTreeSet<String> = netlink
        .list(Verb::GetObject, table_ref, |object| {
            parse::counter(object).map(|(name, ..)| name.to_owned())
        })?
        .into_iter()
        .collect();
    let rules = netlink.list(Verb::GetRule, table_ref, |rule| {
        // A rule without a comment is not ours: it counts as one with an empty comment.
        let comment = parse::comment(rule, attribute::RULE_USERDATA).unwrap_or_default();
        (rule.text(attribute::RULE_CHAIN) == Some(CHAIN)).then(|| comment.to_owned())
    })?;
    if !sets_match(&sets) || chains.iter().any(|chain| chain.name != CHAIN) {
        return Ok(Comparison::TableDiffers);
    }
    let has_all_counters = script::counters().all(|name| counters.contains(name));
    if has_all_counters
        && chain_matches(chains.first(), layout, coverage, links)
        && rules_match(&rules, layout, coverage)
    {
        Ok(Comparison::Intact)
    } else {
        Ok(Comparison::RulesDiffer)
    }
}

/// The family and name of a layout's table.
pub(super) fn table_ref(layout: &Layout) -> TableRef<'_> {
    TableRef {
        family: layout.family(),
        table: layout.table().get(),
    }
}

/// The elements of a set of single elements, each with its remaining time unless it is permanent.
///
/// While the kernel resizes a set's hash table, a listing names some elements twice and leaves as
/// many out (seen with 50,000 elements right after their insertion), and the kernel does not say
/// so. A listing with a duplicate is therefore repeated.
pub(super) fn list_singles(
    netlink: &mut Netlink,
    table_ref: TableRef<'_>,
    set: SetId,
) -> Result<BTreeMap<Single, Option<Duration>>, NetlinkError> {
    for _ in 0..MAX_LISTINGS {
        let elements = netlink.list_elements(table_ref, set.name(), |list| {
            parse::elements(list, set).collect::<Vec<_>>().into_iter()
        })?;
        let listed = elements.len();
        let elements = elements.into_iter().map(|element| {
            (
                Single {
                    at: element.end.at,
                    port: element.port,
                    to: element.to,
                },
                element.remaining,
            )
        });
        let distinct: BTreeMap<Single, Option<Duration>> = elements.collect();
        if distinct.len() == listed {
            return Ok(distinct);
        }
    }
    Err(NetlinkError::Restless)
}

/// The ranges of an interval set.
pub(super) fn list_ranges(
    netlink: &mut Netlink,
    table_ref: TableRef<'_>,
    set: SetId,
) -> Result<BTreeSet<Range>, NetlinkError> {
    let ends: Vec<RangeEnd> = netlink.list_elements(table_ref, set.name(), |list| {
        parse::elements(list, set)
            .map(|element| element.end)
            .collect::<Vec<_>>()
            .into_iter()
    })?;
    Ok(ranges_from_ends(ends, set.family))
}

/// Whether all of our sets are there as they should be, and no other named one. (Anonymous sets
/// belong to rules.)
fn sets_match(installed: &[parse::InstalledSet]) -> bool {
    /// `NFT_SET_ANONYMOUS`
    const ANONYMOUS: u32 = 1;
    let named: BTreeMap<&str, (u32, u32, u32)> = installed
        .iter()
        .filter(|set| set.flags & ANONYMOUS == 0)
        .map(|set| (set.name.as_str(), (set.flags, set.key_bytes, set.size)))
        .collect();
    named == script::definitions().collect()
}

/// Whether the chain is hooked where it should be. A newer kernel keeps the names of devices that
/// went away, an older one forgets them: both are right.
fn chain_matches(
    installed: Option<&parse::InstalledChain>,
    layout: &Layout,
    coverage: &Coverage,
    links: &[Link],
) -> bool {
    let Some(installed) = installed else {
        return hooks_nowhere(layout, coverage);
    };
    let (_, priority) = layout.family().hook();
    let is_hooked_on = |name: &str| installed.devices.iter().any(|device| device == name);
    let is_wanted = |name: &str| coverage.hooked.iter().any(|device| device.get() == name);
    let is_gone = |name: &str| links.iter().all(|link| link.name != name);
    installed.hook == Some((layout.family().hook_number(), priority))
        && coverage
            .hooked
            .iter()
            .all(|device| is_hooked_on(device.get()))
        && installed
            .devices
            .iter()
            .all(|device| is_wanted(device) || is_gone(device))
}

/// Whether the rules are those of the layout, in their order.
fn rules_match(comments: &[String], layout: &Layout, coverage: &Coverage) -> bool {
    if comments.is_empty() {
        return hooks_nowhere(layout, coverage);
    }
    let wanted = script::rules(layout, &coverage.repeating_devices);
    comments.iter().eq(wanted.iter().map(|rule| &rule.comment))
}

/// Whether none of the layout's devices exists, so that there is nothing to hook into.
fn hooks_nowhere(layout: &Layout, coverage: &Coverage) -> bool {
    coverage.hooked.is_empty() && layout.is_on_devices()
}
