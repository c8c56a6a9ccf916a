//! The chains with the rules of customers. A packet costs one lookup of its destination, however
//! many customers there are.
//!
//! ```text
//! chain partitions                     destination -> the chain of its customer
//! chain partition_NAME                 accept allowed and unblocked; drop denied; jump to its countries
//! chain partitions_countries_HASH      shared by all customers with the same countries
//! ```
//!
//! The first rule of each chain has a hash of all its rules as its comment.

use std::collections::BTreeMap;

use log_format::event::{Country, GeoPolicy, GeoProtection, PortRange};
use projections::common::spans::AddressRange;
use projections::protection::customers::plan::CustomerRules;
use sha2::{Digest, Sha256};

use super::script::{format_ports, ip_keyword};
use super::sets::{Family, List, SetId};

/// The chain to which the main one jumps.
pub(super) const CUSTOMERS_CHAIN: &str = "partitions";
/// The counters of these chains' drop rules.
pub(super) const COUNTERS: [&str; 4] = [
    "partition_denied4",
    "partition_denied6",
    "partition_countries4",
    "partition_countries6",
];

/// Whether a chain or a set belongs to the rules of customers.
pub(super) fn is_of_customers(name: &str) -> bool {
    // The characters are checked because a name from the kernel goes into the script that deletes
    // it.
    name.starts_with("partition")
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// The rules of each chain, by its name.
pub(super) type Chains = BTreeMap<String, Vec<String>>;

/// The sets that a choice of countries needs; `None` is that of all countries.
pub fn needed_country_sets(geo: &GeoProtection) -> impl Iterator<Item = Option<Country>> {
    geo.countries
        .iter()
        .copied()
        .map(Some)
        .chain((geo.policy == GeoPolicy::Allow).then_some(None))
}

/// The chains for these customers. Countries whose sets are not fully loaded get no rule, since an
/// allowlist of countries would drop the missing part.
pub(super) fn chains(
    customers: &[CustomerRules],
    block_ports: &[PortRange],
    is_loaded: impl Fn(Option<Country>) -> bool,
) -> Chains {
    let mut chains = Chains::new();
    let mut jumps = Vec::new();
    for customer in customers {
        let mut rules = list_rules(customer);
        if customer.geo.is_on && needed_country_sets(&customer.geo).all(&is_loaded) {
            let geo_rules = country_rules(&customer.geo, block_ports);
            let name = format!("partitions_countries_{}", rules_hash(&geo_rules));
            rules.push(format!("jump {name}"));
            chains.insert(name, geo_rules);
        }
        let safe_name = customer
            .customer
            .replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        let name = format!("partition_{safe_name}");
        jumps.extend(
            customer
                .systems
                .iter()
                .map(|range| (*range, format!(" : jump {name}"))),
        );
        chains.insert(name, rules);
    }
    if !customers.is_empty() {
        let rules = Family::ALL.into_iter().filter_map(|family| {
            let elements = format_elements(
                jumps.iter().map(|(range, jump)| (*range, jump.as_str())),
                family,
            )?;
            Some(format!("{} daddr vmap {elements}", ip_keyword(family)))
        });
        chains.insert(CUSTOMERS_CHAIN.to_owned(), rules.collect());
    }
    chains
}

/// A hash that identifies the rules of a chain.
pub(super) fn rules_hash(rules: &[String]) -> String {
    data_encoding::HEXLOWER.encode(Sha256::digest(rules.join("\n")).split_at(8).0)
}

fn list_rules(customer: &CustomerRules) -> Vec<String> {
    let [denied4, denied6, ..] = COUNTERS;
    let of_family = |(family, counter): (Family, &str)| {
        let protocol_name = ip_keyword(family);
        let passing = format_elements(customer.passing_sources().map(|range| (range, "")), family);
        let denied = format_elements(customer.denied.iter().map(|range| (*range, "")), family);
        [
            passing.map(|passing| format!("{protocol_name} saddr {passing} accept")),
            denied.map(|denied| {
                format!("{protocol_name} saddr {denied} counter name \"{counter}\" drop")
            }),
        ]
    };
    [(Family::V4, denied4), (Family::V6, denied6)]
        .into_iter()
        .flat_map(of_family)
        .flatten()
        .collect()
}

/// The rules for a customer's blocks by country. Like the provider's, they close the signalling
/// ports, spare the phones and carriers that the host knows, and let addresses of unknown countries
/// pass.
fn country_rules(geo: &GeoProtection, block_ports: &[PortRange]) -> Vec<String> {
    let mut rules = Vec::new();
    if !block_ports.is_empty() {
        rules.push("meta l4proto != { tcp, udp } return".to_owned());
        rules.push(format!(
            "th dport != {{ {} }} return",
            format_ports(block_ports)
        ));
    }
    let [.., countries4, countries6] = COUNTERS;
    for (family, counter) in [(Family::V4, countries4), (Family::V6, countries6)] {
        let source_in = |list| {
            format!(
                "{} saddr @{}",
                ip_keyword(family),
                SetId::new(list, family).name()
            )
        };
        rules.push(format!("{} return", source_in(List::Home)));
        rules.extend(
            needed_country_sets(geo).map(|country| match (geo.policy, country) {
                (GeoPolicy::Allow, Some(_)) => {
                    format!("{} return", source_in(List::OfCountry(country)))
                }
                _ => format!(
                    "{} counter name \"{counter}\" drop",
                    source_in(List::OfCountry(country))
                ),
            }),
        );
    }
    rules
}

/// Formats the ranges of one family as a list in braces, each followed by its suffix; `None` if
/// there are none.
fn format_elements<'a>(
    ranges: impl Iterator<Item = (AddressRange, &'a str)>,
    family: Family,
) -> Option<String> {
    let of_family = ranges.filter(|(range, _)| Family::of(range.first) == family);
    let texts = Vec::from_iter(of_family.map(|(AddressRange { first, last }, suffix)| {
        match first == last {
            true => format!("{first}{suffix}"),
            false => format!("{first}-{last}{suffix}"),
        }
    }));
    (!texts.is_empty()).then(|| format!("{{ {} }}", texts.join(", ")))
}
