//! Unblocking on an administrator's request.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{
    Actor, AddressDelisted, AddressList, AddressReleased, DenylistEvent, Event, ReleaseCause, Text,
};
use log_format::time::Timestamp;

use super::command::{Expiry, ListItem, MAX_UNBLOCKED};
use super::lists;
use super::state::Protection;
use crate::cluster::{MAX_BLOCK_SECONDS, check_range};
use crate::common::{Rejection, canonical, canonical_network};

/// Releases an address on an administrator's request.
pub(crate) fn unblock(
    protection: &Protection<'_>,
    source: IpAddr,
    allow_seconds: Option<u64>,
    by: Actor,
    at: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    let source_address = canonical(source);
    if let Some(seconds) = allow_seconds {
        check_range("allow_seconds", seconds, 1, MAX_BLOCK_SECONDS)?;
    }
    let network = IpNet::from(source_address);
    let released = address_release_events(
        protection,
        source_address,
        &ReleaseCause::Manual { by: by.clone() },
        at,
    );
    // If there is no block to end, only the expiry of the address's allowlist entry changes.
    let is_allowed =
        allow_seconds.is_some() && protection.addresses.allowed.get(&network, at).is_some();
    match wider_denial(protection, source_address, &BTreeSet::new(), at) {
        // The denylist entry of the wider network would still block the address.
        Some(network) if allow_seconds.is_none() => {
            return Err(Rejection::DeniedByNetwork {
                source_address,
                network,
            });
        }
        None if released.is_empty() && !is_allowed => {
            return Err(Rejection::NotListed { source_address });
        }
        Some(_) | None => {}
    }
    let allowed = match allow_seconds {
        Some(seconds) => {
            let item = ListItem {
                network,
                expiry: Expiry::After(seconds),
                note: Text::default(),
            };
            lists::add_to_list(protection, AddressList::Allow, vec![item], &by, at)?
        }
        None => Vec::new(),
    };
    Ok(released
        .into_iter()
        .map(Event::Denylist)
        .chain(allowed)
        .collect())
}

/// Releases several addresses and networks, skipping those that are not blocked any more.
pub(crate) fn unblock_all(
    protection: &Protection<'_>,
    networks: Vec<IpNet>,
    by: Actor,
    at: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    let field = "addresses";
    if networks.len() > MAX_UNBLOCKED {
        return Err(Rejection::TooMany {
            field,
            count: networks.len(),
            limit: MAX_UNBLOCKED,
        });
    }
    let networks: BTreeSet<IpNet> = networks.into_iter().map(canonical_network).collect();
    let first = networks
        .first()
        .ok_or(Rejection::EmptyList { field })?
        .addr();
    let cause = ReleaseCause::Manual { by };
    let mut events = Vec::new();
    for network in &networks {
        let released = if network.prefix_len() == network.max_prefix_len() {
            let source_address = network.addr();
            if let Some(network) = wider_denial(protection, source_address, &networks, at) {
                return Err(Rejection::DeniedByNetwork {
                    source_address,
                    network,
                });
            }
            address_release_events(protection, source_address, &cause, at)
        } else {
            network_release_events(protection, *network, &cause, at)
        };
        // If two addresses are in one blocked network, its block ends only once.
        let new_events: Vec<DenylistEvent> = released
            .into_iter()
            .filter(|event| !events.contains(event))
            .collect();
        events.extend(new_events);
    }
    if events.is_empty() {
        return Err(Rejection::NotListed {
            source_address: first,
        });
    }
    Ok(events.into_iter().map(Event::Denylist).collect())
}

/// A denied network that contains an address, apart from `others` and the address itself.
fn wider_denial(
    protection: &Protection<'_>,
    address: IpAddr,
    others: &BTreeSet<IpNet>,
    at: Timestamp,
) -> Option<IpNet> {
    let single = IpNet::from(address);
    let mut covering = protection
        .addresses
        .denied
        .covering(address, at)
        .map(|(denied, _)| denied);
    covering.find(|denied| *denied != single && !others.contains(denied))
}

/// The events that end all blocks of an address, and its own denial.
fn address_release_events(
    protection: &Protection<'_>,
    source: IpAddr,
    cause: &ReleaseCause,
    at: Timestamp,
) -> Vec<DenylistEvent> {
    let blocked_networks: BTreeSet<IpNet> =
        blocked_networks_containing(protection, source, at).collect();
    let is_listed = protection.addresses.is_listed(source, at) || !blocked_networks.is_empty();
    let released = DenylistEvent::AddressReleased(AddressReleased {
        source,
        cause: cause.clone(),
    });
    // The temporary block of a network ends when one of its addresses is released. The release of
    // the network's first address ends it as well.
    let blocked_networks = blocked_networks
        .into_iter()
        .filter(|network| network.addr() != source);
    let blocked_networks =
        blocked_networks.flat_map(|network| end_network_block(protection, network, cause, at));
    is_listed
        .then_some(released)
        .into_iter()
        .chain(blocked_networks)
        .collect()
}

/// The temporarily blocked networks that contain an address.
fn blocked_networks_containing(
    protection: &Protection<'_>,
    address: IpAddr,
    at: Timestamp,
) -> impl Iterator<Item = IpNet> {
    let covering = protection
        .addresses
        .blocks
        .enclosing_network_blocks(address)
        .filter(move |(_, block)| block.is_live(at));
    covering.map(|(base, block)| block.network(base))
}

/// The events that end the denial of exactly this network, and its temporary block.
fn network_release_events(
    protection: &Protection<'_>,
    network: IpNet,
    cause: &ReleaseCause,
    at: Timestamp,
) -> Vec<DenylistEvent> {
    let mut blocks = protection.addresses.blocks.blocks(network.addr()).iter();
    let is_blocked =
        blocks.any(|block| block.network(network.addr()) == network && block.is_live(at));
    if protection.addresses.denied.get(&network, at).is_none() {
        return if is_blocked {
            end_network_block(protection, network, cause, at)
        } else {
            Vec::new()
        };
    }
    // Once the denial is removed, the same event ends the block.
    vec![delisted(network, cause.clone()); 1 + usize::from(is_blocked)]
}

/// Ends only the temporary block of a network. If the same network is on the denylist, both stay.
fn end_network_block(
    protection: &Protection<'_>,
    network: IpNet,
    cause: &ReleaseCause,
    at: Timestamp,
) -> Vec<DenylistEvent> {
    if protection.addresses.denied.get(&network, at).is_some() {
        return Vec::new();
    }
    // An expired denial that is not recorded yet would otherwise be removed instead of the block.
    let is_recorded = protection.addresses.denied.has_entry(&network);
    let ended = is_recorded.then(|| delisted(network, ReleaseCause::Expired));
    ended
        .into_iter()
        .chain([delisted(network, cause.clone())])
        .collect()
}

fn delisted(network: IpNet, cause: ReleaseCause) -> DenylistEvent {
    DenylistEvent::AddressDelisted(AddressDelisted {
        list: AddressList::Deny,
        network,
        cause,
    })
}
