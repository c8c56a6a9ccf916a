//! Keeps the chains of customers, and the sets of their countries, as they are wanted.
//!
//! Chains are compared with the kernel by the hashes in their comments, and only those that differ
//! are written. The sets of countries are large, so they are loaded in steps and never read back.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::Country;
use projections::protection::customers::plan::CustomerRules;

use super::super::contents::CountryNetworks;
use super::super::customer_script::{self, CUSTOMERS_CHAIN, Chains, is_of_customers};
use super::super::ranges::{Range, Ranges};
use super::super::script::Script;
use super::super::sets::{Family, List, SetId};
use super::super::transaction::{self, Edit, MAX_RANGES, TransactionError, Want};
use super::super::wire::{Verb, attribute};
use super::super::{FirewallError, NetlinkError, inspect, nft, parse};
use super::{Kernel, Passing};

#[derive(Debug, Default)]
pub(super) struct WantedCustomerRules {
    rules: Vec<CustomerRules>,
    /// The sources that some customer lets through.
    pub(super) passing: Passing,
    countries: CountryNetworks,
    /// How many ranges of each country the kernel holds. The sets of a country without an entry
    /// may hold anything.
    loaded: BTreeMap<Option<Country>, usize>,
    /// Whether the kernel is known to have no chains or sets of customers.
    is_clean: bool,
    /// Whether the rules have been set; until then those of a former run stay.
    has_rules: bool,
}

/// The chains and sets of customers in the kernel.
struct Installed {
    /// Each chain with the comments of its rules.
    chains: BTreeMap<String, Vec<String>>,
    sets: BTreeSet<String>,
}

impl WantedCustomerRules {
    pub(super) fn set_rules(&mut self, rules: &[CustomerRules]) {
        let mut v4 = Ranges::default();
        let mut v6 = Ranges::default();
        for range in rules.iter().flat_map(CustomerRules::passing_sources) {
            let ranges = if range.first.is_ipv4() {
                &mut v4
            } else {
                &mut v6
            };
            ranges.insert_range(Range::spanning(range.first, range.last));
        }
        self.rules = rules.to_vec();
        self.passing = Passing { v4, v6 };
        self.has_rules = true;
    }

    fn ranges_left_to_load(&self, country: Option<Country>) -> Option<usize> {
        Some(
            self.countries
                .get(&country)?
                .len()
                .saturating_sub(*self.loaded.get(&country)?),
        )
    }
}

impl Kernel {
    /// Whether a former run has left chains of customers.
    pub(super) fn has_customer_chains(&mut self) -> Result<bool, NetlinkError> {
        let table_ref = inspect::table_ref(&self.layout);
        let chains = self.netlink.list(Verb::GetChain, table_ref, |chain| {
            parse::chain(table_ref.table, chain)
        })?;
        Ok(chains.iter().any(|chain| chain.name == CUSTOMERS_CHAIN))
    }

    pub(in super::super) fn set_customer_countries(
        &mut self,
        networks: CountryNetworks,
    ) -> Result<(), FirewallError> {
        let WantedCustomerRules {
            countries, loaded, ..
        } = &mut self.customers;
        loaded.retain(|country, _| networks.get(country) == countries.get(country));
        *countries = networks;
        self.converge_customers()
    }

    /// The blocked sources that some customer lets through, and for how long they are blocked.
    pub(super) fn wanted_partly_blocked(
        &self,
        family: Family,
        desired: &super::Desired,
        now: log_format::time::Timestamp,
    ) -> BTreeMap<super::Single, Option<std::time::Duration>> {
        let mut wanted = BTreeMap::new();
        let blocked = [&desired.blocked, &desired.provisional, &self.provisional]
            .into_iter()
            .flatten();
        for (address, until) in blocked.map(|(address, until)| (address.to_canonical(), until)) {
            let is_wanted = Family::of(address) == family
                && self.customers.passing.contains(address)
                && !self.passing.contains(address);
            if is_wanted && let Some(remaining) = super::kernel_timeout(until.since(now)) {
                let longest: &mut Option<_> =
                    wanted.entry(super::Single::new(address, 0)).or_default();
                *longest = (*longest).max(Some(remaining));
            }
        }
        wanted
    }

    /// Writes the chains that differ, makes the sets that are missing, and removes the rest.
    pub(super) fn converge_customers(&mut self) -> Result<(), FirewallError> {
        let wants_none = self.customers.rules.is_empty() && self.customers.countries.is_empty();
        if !self.customers.has_rules || (wants_none && self.customers.is_clean) {
            return Ok(());
        }
        let installed = self
            .installed_customers()
            .map_err(FirewallError::netlink("read the rules of partitions"))?;
        let has_sets = |country| {
            sets_of(country)
                .iter()
                .all(|set| installed.sets.contains(set.name()))
        };
        self.customers
            .loaded
            .retain(|country, _| has_sets(*country));
        let is_loaded = |country| self.customers.ranges_left_to_load(country) == Some(0);
        let chains = customer_script::chains(
            &self.customers.rules,
            &self.layout.traffic().block_ports,
            is_loaded,
        );
        let script = self.customer_change_script(&chains, &installed);
        if !script.text().is_empty() {
            nft::run(script.text())?;
            self.netlink.count_change_as_own();
        }
        for country in self.customers.countries.keys() {
            self.customers.loaded.entry(*country).or_default();
        }
        // Some kernels release a chain only a moment after its last rule. The next convergence then
        // removes it.
        let script = self.customer_removal_script(&chains, &installed);
        let is_removed = script.text().is_empty() || nft::run(script.text()).is_ok();
        if is_removed && !script.text().is_empty() {
            self.netlink.count_change_as_own();
        }
        self.customers.is_clean = wants_none && is_removed;
        Ok(())
    }

    /// Loads a few more ranges of the customers' countries; returns how many are left.
    pub(super) fn load_more_customer_countries(&mut self) -> Result<usize, FirewallError> {
        let WantedCustomerRules {
            countries, loaded, ..
        } = &mut self.customers;
        let mut unloaded = loaded.iter_mut().filter_map(|(country, count)| {
            Some((
                *country,
                countries
                    .get(country)?
                    .get(*count..)
                    .filter(|rest| !rest.is_empty())?,
                count,
            ))
        });
        let Some((country, rest, count)) = unloaded.next() else {
            return Ok(0);
        };
        let edits = Vec::from_iter(rest.iter().take(MAX_RANGES).map(|(first, last)| Edit {
            set: SetId::new(List::OfCountry(country), Family::of(*first)),
            range: Range::spanning(*first, *last),
            want: Want::Added { timeout: None },
        }));
        let remaining =
            unloaded.map(|(_, rest, _)| rest.len()).sum::<usize>() + rest.len() - edits.len();
        match transaction::apply_edits(&mut self.netlink, inspect::table_ref(&self.layout), &edits)
        {
            Ok(_) => *count += edits.len(),
            // Another program removed the table: the next convergence makes the sets again.
            Err(TransactionError::NoSet(_)) => {
                loaded.clear();
                return Ok(0);
            }
            Err(error) => return Err(FirewallError::Transaction(error)),
        }
        if remaining == 0 {
            self.converge_customers()?;
        }
        Ok(remaining)
    }

    fn installed_customers(&mut self) -> Result<Installed, NetlinkError> {
        let table_ref = inspect::table_ref(&self.layout);
        let chains = self.netlink.list(Verb::GetChain, table_ref, |chain| {
            parse::chain(table_ref.table, chain)
        })?;
        let customer_chains = chains
            .into_iter()
            .filter(|chain| is_of_customers(&chain.name));
        let mut chains = BTreeMap::from_iter(customer_chains.map(|chain| (chain.name, Vec::new())));
        for (chain, comment) in self.netlink.list(Verb::GetRule, table_ref, |rule| {
            let comment = parse::comment(rule, attribute::RULE_USERDATA)
                .unwrap_or_default()
                .to_owned();
            Some((rule.text(attribute::RULE_CHAIN)?.to_owned(), comment))
        })? {
            _ = chains
                .entry(chain)
                .and_modify(|comments| comments.push(comment))
        }
        let sets = self
            .netlink
            .list(Verb::GetSet, table_ref, parse::set)?
            .into_iter()
            .map(|set| set.name);
        Ok(Installed {
            chains,
            sets: sets.filter(|name| is_of_customers(name)).collect(),
        })
    }

    /// Builds one transaction that adds and rewrites chains, and empties the unwanted ones.
    fn customer_change_script(&self, chains: &Chains, installed: &Installed) -> Script {
        let mut script = Script::new();
        let table = self.qualified_table_name();
        let WantedCustomerRules {
            countries, loaded, ..
        } = &self.customers;
        for set in countries
            .keys()
            .filter(|country| !loaded.contains_key(country))
            .copied()
            .flat_map(sets_of)
        {
            match installed.sets.contains(set.name()) {
                true => script.line(format_args!("flush set {table} {}", set.name())),
                false => script.declare_set(&self.layout, set),
            }
        }
        let hashed = chains
            .iter()
            .map(|(name, rules)| (name, rules, customer_script::rules_hash(rules)));
        let changed = Vec::from_iter(hashed.filter(|(name, rules, hash)| {
            let comments = installed.chains.get(*name);
            !comments.is_some_and(|comments| {
                comments.len() == rules.len() && comments.first().is_none_or(|first| first == hash)
            })
        }));
        let surplus = installed
            .chains
            .iter()
            .filter(|(name, rules)| !chains.contains_key(*name) && !rules.is_empty());
        for name in changed
            .iter()
            .map(|(name, ..)| *name)
            .chain(surplus.map(|(name, _)| name))
        {
            let verb = if installed.chains.contains_key(name) {
                "flush"
            } else {
                "add"
            };
            script.line(format_args!("{verb} chain {table} {name}"));
        }
        for (name, rules, hash) in &changed {
            for (index, rule) in rules.iter().enumerate() {
                let comment = if index == 0 {
                    format!(" comment \"{hash}\"")
                } else {
                    String::new()
                };
                script.line(format_args!("add rule {table} {name} {rule}{comment}"));
            }
        }
        script
    }

    fn customer_removal_script(&self, chains: &Chains, installed: &Installed) -> Script {
        let mut script = Script::new();
        let table = self.qualified_table_name();
        for name in installed
            .chains
            .keys()
            .filter(|name| !chains.contains_key(*name))
        {
            script.line(format_args!("delete chain {table} {name}"));
        }
        let wanted = self
            .customers
            .countries
            .keys()
            .copied()
            .flat_map(sets_of)
            .map(SetId::name);
        let wanted = BTreeSet::from_iter(wanted);
        for name in installed
            .sets
            .iter()
            .filter(|name| !wanted.contains(name.as_str()))
        {
            script.line(format_args!("delete set {table} {name}"));
        }
        script
    }

    fn qualified_table_name(&self) -> String {
        format!(
            "{} {}",
            self.layout.family().name(),
            self.layout.table().get()
        )
    }
}

fn sets_of(country: Option<Country>) -> [SetId; 2] {
    Family::ALL.map(|family| SetId::new(List::OfCountry(country), family))
}
