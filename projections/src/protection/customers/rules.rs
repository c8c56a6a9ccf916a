//! A customer's own protection settings: allowlist, denylist, unblocks and countries.

use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{
    AddressList, CustomerCountriesSet, CustomerDelisted, CustomerListed, CustomerUnblocked, Event,
    GeoPolicy, GeoProtection, Privilege, Text,
};
use log_format::time::Timestamp;

use crate::cluster::MAX_BLOCK_SECONDS;
use crate::common::{
    Refused, canonical, canonical_network, format_network, special_meaning_within,
};
use crate::customers::{CustomerEntry, KeptCustomer, MAX_CUSTOMER_ENTRIES, Unblock};
use crate::inventory::Decided;
use crate::protection::command::MAX_UNBLOCKED;
use crate::protection::precedence::{Verdict, verdict};
use crate::protection::state::Protection;

/// The most countries that a customer may list. Each becomes a rule for the customer's signalling.
const MAX_COUNTRIES: usize = 64;

/// The widest networks on a customer's allowlist, as prefix lengths for IPv4 and IPv6. They match a
/// carrier's largest range. The fast path drops no address that any customer allows.
const MIN_ALLOWED_PREFIX: (u8, u8) = (16, 32);

/// The widest networks on a customer's denylist, as prefix lengths for IPv4 and IPv6.
const MIN_DENIED_PREFIX: (u8, u8) = (8, 16);

/// An unblock lasts at least this long, since a block is extended while its source goes on
/// attacking elsewhere.
const SHORTEST_UNBLOCK: Duration = Duration::from_secs(86_400);

/// Decides the commands about a customer's own protection.
#[derive(Clone, Copy)]
pub(crate) struct ListRules<'a> {
    pub(crate) customer_rules: crate::customers::Rules<'a>,
    pub(crate) protection: &'a Protection<'a>,
    /// The log's time.
    pub(crate) now: Timestamp,
}

impl ListRules<'_> {
    /// Unblocks addresses at a customer's systems. Addresses that are not blocked are skipped; if
    /// none is blocked, the command is refused.
    pub(crate) fn unblock_for_customer(self, customer: &str, sources: Vec<IpAddr>) -> Decided {
        self.customer_rules
            .require_customer(customer, Privilege::SipBlock)?;
        let sources = checked_items("addresses", sources.into_iter().map(canonical).collect())?;
        let decided = sources
            .iter()
            .map(|source| self.unblock_one(customer, *source));
        let events = decided.collect::<Result<Vec<_>, _>>()?.concat();
        let lists = self.protection.customers.lists_of(customer);
        let now = self.now;
        let is_new = |source: &&IpAddr| lists.unblock(**source, now).is_none();
        if lists.unblocks(now).count() + sources.iter().filter(is_new).count()
            > MAX_CUSTOMER_ENTRIES
        {
            let detail = format!(
                "{customer} can have {MAX_CUSTOMER_ENTRIES} unblocked addresses; allow their network"
            );
            return Err(Refused::conflict("list_full", detail));
        }
        if events.is_empty()
            && let Some(source) = sources.first()
        {
            let detail = format!("{source} is not blocked at the systems of {customer}");
            return Err(Refused::conflict("not_listed", detail));
        }
        Ok(events)
    }

    /// Restores the unblocks of an undeleted customer, for addresses that are still under a block
    /// from before the removal.
    pub(crate) fn restore_unblocks(
        self,
        customer_name: &str,
        customer: &KeptCustomer,
    ) -> Vec<Event> {
        let now = self.now;
        let blocks = &self.protection.addresses.blocks;
        let still_applies = |(source, _): &(IpAddr, Unblock)| {
            let network_blocks = blocks
                .enclosing_network_blocks(*source)
                .map(|(_, block)| block);
            let all_blocks = blocks
                .blocks(*source)
                .iter()
                .chain(network_blocks)
                .chain(blocks.blocks_at_systems(*source, now));
            let live = all_blocks.filter(|block| block.is_live(now));
            let last_start = live
                .map(|block| block.until.before(block.detail.length))
                .max();
            last_start.is_some_and(|start| start <= customer.removed_at)
        };
        let event = |(source, unblock): (IpAddr, Unblock)| {
            Event::from(CustomerUnblocked {
                customer: customer_name.to_owned(),
                source,
                until: unblock.until,
            })
        };
        customer
            .lists()
            .unblocks(now)
            .filter(still_applies)
            .map(event)
            .collect()
    }

    fn unblock_one(self, customer: &str, source: IpAddr) -> Decided {
        let now = self.now;
        let network = IpNet::from(source);
        let customer = customer.to_owned();
        let restrictions = self.protection.address_rules(source, None, now);
        if let Verdict::Denied { .. } = verdict(&restrictions) {
            let detail = format!(
                "{source} is on the provider's denylist, which holds for all; ask your provider"
            );
            return Err(Refused::conflict("denied_by_provider", detail));
        }
        let entries = self.protection.customers.lists_of(&customer).entries(now);
        let enclosing_entries =
            Vec::from_iter(entries.filter(|(listed, _)| listed.contains(&source)));
        let is_denial = |(_, entry): &&(IpNet, &CustomerEntry)| entry.list == AddressList::Deny;
        let is_denied = enclosing_entries.last().filter(is_denial).is_some();
        let wider = enclosing_entries
            .iter()
            .rfind(|(listed, _)| *listed != network)
            .filter(is_denial);
        if is_denied && let Some((wider, _)) = wider {
            let detail = format!(
                "{source} is in {wider} on the denylist of {customer}; remove that, or allow it"
            );
            return Err(Refused::conflict("denied_by_network", detail));
        }
        let list = AddressList::Deny;
        let delisted = is_denied.then(|| {
            CustomerDelisted {
                customer: customer.clone(),
                list,
                network,
            }
            .into()
        });
        let port_block_ends = self
            .protection
            .addresses
            .blocks
            .port_blocks(source, now)
            .map(|(_, block)| block.until);
        let is_own = |system| self.protection.owners().of(system) == Some(customer.as_str());
        let at_systems = self
            .protection
            .addresses
            .blocks
            .blocks_at_systems(source, now);
        let own_system_block_ends = at_systems
            .filter(|block| block.system.is_some_and(is_own))
            .map(|block| block.until);
        let end = if restrictions.allowed.is_none() {
            port_block_ends
                .chain(own_system_block_ends)
                .chain(restrictions.block.map(|block| block.until))
                .max()
        } else {
            None
        };
        let until = end.map(|end| end.max(now.after(SHORTEST_UNBLOCK)));
        let unblocked = until.map(|until| {
            Event::from(CustomerUnblocked {
                customer,
                source,
                until,
            })
        });
        Ok(delisted.into_iter().chain(unblocked).collect())
    }

    pub(crate) fn add_to_customer_list(
        self,
        customer: &str,
        list: AddressList,
        networks: Vec<IpNet>,
        seconds: Option<u64>,
        note: Text,
    ) -> Decided {
        self.customer_rules
            .require_customer(customer, Privilege::SipLists)?;
        let networks = checked_items(
            "networks",
            networks.into_iter().map(canonical_network).collect(),
        )?;
        networks
            .iter()
            .try_for_each(|network| check_network(list, network))?;
        if let Some(seconds) = seconds.filter(|seconds| !(1..=MAX_BLOCK_SECONDS).contains(seconds))
        {
            let advice = format!(
                "is not from 1 to {MAX_BLOCK_SECONDS}; leave it out for an entry without an end"
            );
            return Err(Refused::invalid("seconds", &seconds.to_string(), advice));
        }
        let existing_entries = self
            .protection
            .customers
            .lists_of(customer)
            .entries(self.now);
        if existing_entries
            .filter(|(listed, _)| !networks.contains(listed))
            .count()
            + networks.len()
            > MAX_CUSTOMER_ENTRIES
        {
            let detail = format!(
                "the lists of {customer} hold {MAX_CUSTOMER_ENTRIES} entries; remove some first"
            );
            return Err(Refused::conflict("list_full", detail));
        }
        let until = seconds.map(|seconds| self.now.after(Duration::from_secs(seconds)));
        // An entry that is added again without a note keeps the one that it has.
        let note_of = |network: IpNet| {
            let mut entries = self
                .protection
                .customers
                .lists_of(customer)
                .entries(self.now);
            match entries.find(|(listed, entry)| *listed == network && entry.list == list) {
                Some((_, entry)) if note.is_empty() => entry.note.clone(),
                Some(_) | None => note.clone(),
            }
        };
        let listed = |network| CustomerListed {
            customer: customer.to_owned(),
            list,
            network,
            until,
            note: note_of(network),
        };
        Ok(networks
            .into_iter()
            .map(|network| listed(network).into())
            .collect())
    }

    pub(crate) fn remove_from_customer_list(
        self,
        customer: &str,
        list: AddressList,
        networks: Vec<IpNet>,
    ) -> Decided {
        self.customer_rules
            .require_customer(customer, Privilege::SipLists)?;
        let networks = checked_items(
            "networks",
            networks.into_iter().map(canonical_network).collect(),
        )?;
        let delisted = |network: IpNet| {
            let mut entries = self
                .protection
                .customers
                .lists_of(customer)
                .entries(self.now);
            if !entries.any(|(listed, entry)| listed == network && entry.list == list) {
                return Err(Refused::NotFound("list entry", format_network(&network)));
            }
            Ok(CustomerDelisted {
                customer: customer.to_owned(),
                list,
                network,
            }
            .into())
        };
        networks.into_iter().map(delisted).collect()
    }

    pub(crate) fn set_countries_for(self, customer: &str, mut geo: GeoProtection) -> Decided {
        self.customer_rules
            .require_customer(customer, Privilege::SipLists)?;
        geo.countries.sort();
        geo.countries.dedup();
        if let Some(extra) = geo.countries.get(MAX_COUNTRIES) {
            let advice =
                format!("is one too many; name up to {MAX_COUNTRIES}, or use the other policy");
            return Err(Refused::invalid("countries", &extra.to_string(), advice));
        }
        if geo.is_on && geo.policy == GeoPolicy::Allow && geo.countries.is_empty() {
            return Err(Refused::invalid(
                "countries",
                "",
                "would allow no country; name one, such as DE",
            ));
        }
        let is_new = self.protection.customers.lists_of(customer).geo != geo;
        Ok(Vec::from_iter(is_new.then(|| {
            CustomerCountriesSet {
                customer: customer.to_owned(),
                geo,
            }
            .into()
        })))
    }
}

/// Validates the items of a request, and returns them sorted and without duplicates.
fn checked_items<T: Ord + ToString>(
    field: &'static str,
    mut items: Vec<T>,
) -> Result<Vec<T>, Refused> {
    items.sort();
    items.dedup();
    if let Some(extra) = items.get(MAX_UNBLOCKED) {
        let advice = format!("is one too many; name up to {MAX_UNBLOCKED} at once");
        return Err(Refused::invalid(field, &extra.to_string(), advice));
    }
    if items.is_empty() {
        return Err(Refused::invalid(
            field,
            "",
            "names none; give one such as 203.0.113.7",
        ));
    }
    Ok(items)
}

fn check_network(list: AddressList, network: &IpNet) -> Result<(), Refused> {
    let (v4, v6) = if list == AddressList::Allow {
        MIN_ALLOWED_PREFIX
    } else {
        MIN_DENIED_PREFIX
    };
    let shortest = if network.addr().is_ipv4() { v4 } else { v6 };
    if network.prefix_len() < shortest {
        let advice = format!("is too wide for a customer; use /{shortest} or a smaller network");
        return Err(Refused::invalid(
            "network",
            &format_network(network),
            advice,
        ));
    }
    if list == AddressList::Deny && special_meaning_within(network).is_some() {
        let advice = "has special addresses, which are never blocked";
        return Err(Refused::invalid(
            "network",
            &format_network(network),
            advice,
        ));
    }
    Ok(())
}
