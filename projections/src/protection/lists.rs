//! Rules for the allowlist and the denylist: which networks may be added, until when, and how they
//! are removed.

use std::collections::BTreeSet;
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{
    Actor, AddressAllowed, AddressDelisted, AddressDenied, AddressList, DenyReason, DenylistEvent,
    Event, ReleaseCause,
};
use log_format::time::Timestamp;

use super::addresses::{MAX_ALLOWED, MAX_DENIED};
use super::command::{Expiry, ListItem, MAX_LISTED};
use super::state::Protection;
use crate::cluster::{MAX_BLOCK_SECONDS, check_range};
use crate::common::{
    NeverBlocked, Rejection, canonical_network, shortest_prefix_if_too_wide, special_meaning_within,
};

/// Adds networks to a list, or changes their entries: all or none. The items are independent,
/// except for the list's capacity. A full denylist evicts its oldest automatic denials.
pub(crate) fn add_to_list(
    protection: &Protection<'_>,
    list: AddressList,
    items: Vec<ListItem>,
    by: &Actor,
    at: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    let mut free_slots = match list {
        AddressList::Allow => MAX_ALLOWED.saturating_sub(protection.addresses.allowed.len()),
        AddressList::Deny => MAX_DENIED.saturating_sub(protection.addresses.denied.len()),
    };
    let requested_networks =
        BTreeSet::from_iter(items.iter().map(|item| canonical_network(item.network)));
    let evictable = match list {
        AddressList::Allow => None,
        AddressList::Deny => Some(protection.addresses.automatic_denials()),
    };
    let mut oldest = evictable
        .into_iter()
        .flatten()
        .filter(|network| !requested_networks.contains(network));
    let mut evicted = Vec::new();
    let mut events = decide_items(
        items,
        |item| item.network,
        |item| {
            let network = canonical_network(item.network);
            let has_entry = match list {
                AddressList::Allow => protection.addresses.allowed.has_entry(&network),
                AddressList::Deny => protection.addresses.denied.has_entry(&network),
            };
            let item = ListItem { network, ..item };
            let event = match list {
                AddressList::Allow => allow(item, by.clone(), at)?,
                AddressList::Deny => deny(protection, item, by.clone(), at)?,
            };
            if !has_entry && free_slots == 0 {
                let network = oldest.next().ok_or_else(|| list_full_error(list))?;
                evicted.push(
                    AddressDelisted {
                        list,
                        network,
                        cause: ReleaseCause::Expired,
                    }
                    .into(),
                );
            }
            free_slots = free_slots.saturating_sub((!has_entry).into());
            Ok(event)
        },
    )?;
    events.extend(evicted.into_iter().map(Event::Denylist));
    Ok(events)
}

/// Removes networks from a list: all or none.
pub(crate) fn delist(
    protection: &Protection<'_>,
    list: AddressList,
    networks: Vec<IpNet>,
    by: &Actor,
    at: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    decide_items(
        networks,
        |network| *network,
        |network| {
            let network = canonical_network(network);
            let is_listed = match list {
                AddressList::Allow => protection.addresses.allowed.get(&network, at).is_some(),
                AddressList::Deny => protection.addresses.denied.get(&network, at).is_some(),
            };
            if !is_listed {
                return Err(Rejection::NotOnList { network, list });
            }
            let cause = ReleaseCause::Manual { by: by.clone() };
            Ok(DenylistEvent::AddressDelisted(AddressDelisted {
                list,
                network,
                cause,
            }))
        },
    )
}

/// List entries that have ended, as events.
pub(super) fn expired_entries(
    protection: &Protection<'_>,
    at: Timestamp,
) -> impl Iterator<Item = DenylistEvent> {
    let delisted = |list| {
        move |network| {
            let cause = ReleaseCause::Expired;
            DenylistEvent::AddressDelisted(AddressDelisted {
                list,
                network,
                cause,
            })
        }
    };
    let allowed = protection
        .addresses
        .allowed
        .ended(at)
        .map(delisted(AddressList::Allow));
    let crowded_out = protection
        .addresses
        .denials_ending_for_space()
        .take_while(move |(end, _)| *end <= at)
        .map(|(_, network)| network);
    allowed.chain(
        protection
            .addresses
            .denied
            .ended(at)
            .chain(crowded_out)
            .map(delisted(AddressList::Deny)),
    )
}

/// Decides on the items in order. If there are several, the error names the refused one.
fn decide_items<T>(
    items: Vec<T>,
    network_of: impl Fn(&T) -> IpNet,
    mut decide: impl FnMut(T) -> Result<DenylistEvent, Rejection>,
) -> Result<Vec<Event>, Rejection> {
    let count = items.len();
    if count == 0 {
        return Err(Rejection::EmptyList { field: "items" });
    }
    if count > MAX_LISTED {
        return Err(Rejection::TooMany {
            field: "items",
            count,
            limit: MAX_LISTED,
        });
    }
    let mut seen = BTreeSet::new();
    let decided = (0_u16..).zip(items).map(|(index, item)| {
        let decided = if seen.insert(canonical_network(network_of(&item))) {
            decide(item)
        } else {
            Err(Rejection::Repeated { field: "network" })
        };
        decided.map(Event::Denylist).map_err(|why| match count {
            1 => why,
            _ => Rejection::InBatch {
                place: index,
                why: Box::new(why),
            },
        })
    });
    decided.collect()
}

fn deny(
    protection: &Protection<'_>,
    item: ListItem,
    by: Actor,
    at: Timestamp,
) -> Result<DenylistEvent, Rejection> {
    let ListItem {
        network,
        expiry,
        note,
    } = item;
    check_width(network)?;
    check_blockable(protection, network)?;
    // With equal prefixes the allowlist wins, so a denylist entry would have no effect.
    if protection.addresses.allowed.get(&network, at).is_some() {
        return Err(Rejection::Allowlisted {
            network,
            allowed: network,
        });
    }
    let reason = DenyReason::Manual { by, note };
    let until = end_time(expiry, at)?;
    Ok(DenylistEvent::AddressDenied(AddressDenied {
        network,
        reason,
        until,
    }))
}

/// Allows a network on an administrator's request.
fn allow(item: ListItem, by: Actor, at: Timestamp) -> Result<DenylistEvent, Rejection> {
    let ListItem {
        network,
        expiry,
        note,
    } = item;
    check_width(network)?;
    let until = end_time(expiry, at)?;
    Ok(DenylistEvent::AddressAllowed(AddressAllowed {
        network,
        until,
        by,
        note,
    }))
}

fn end_time(expiry: Expiry, at: Timestamp) -> Result<Option<Timestamp>, Rejection> {
    match expiry {
        Expiry::Never => Ok(None),
        Expiry::After(seconds) => {
            check_range("seconds", seconds, 1, MAX_BLOCK_SECONDS)?;
            Ok(Some(at.after(Duration::from_secs(seconds))))
        }
        Expiry::At(until) if until <= at => Err(Rejection::IsOver { until }),
        Expiry::At(until) => {
            check_range("expires", until.since(at).as_secs(), 0, MAX_BLOCK_SECONDS)?;
            Ok(Some(until))
        }
    }
}

fn list_full_error(list: AddressList) -> Rejection {
    match list {
        AddressList::Allow => Rejection::ListFull {
            list: "allowlist",
            limit: MAX_ALLOWED,
        },
        AddressList::Deny => Rejection::ListFull {
            list: "denylist",
            limit: MAX_DENIED,
        },
    }
}

fn check_width(network: IpNet) -> Result<(), Rejection> {
    shortest_prefix_if_too_wide(&network).map_or(Ok(()), |shortest| {
        Err(Rejection::NetworkTooWide { network, shortest })
    })
}

fn check_blockable(protection: &Protection<'_>, network: IpNet) -> Result<(), Rejection> {
    let why = special_meaning_within(&network).or(protection
        .hosts
        .owner_within(&network)
        .map(NeverBlocked::Host));
    match why {
        None => Ok(()),
        Some(why) if network.prefix_len() == network.max_prefix_len() => {
            Err(Rejection::NeverBlocked {
                source_address: network.addr(),
                why,
            })
        }
        Some(why) => Err(Rejection::ContainsNeverBlocked { network, why }),
    }
}
