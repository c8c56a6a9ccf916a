//! Where the blocks of servers apply.
//!
//! Every host drops a blocked server at the servers that it has attacked. Each host also drops it
//! at its own servers of other customers, unless the two have business with each other.

use std::collections::BTreeMap;
use std::net::IpAddr;

use log_format::event::{DenylistEvent, Event};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use crate::protection::pairs::Pair;
use crate::protection::precedence::Verdict;
use crate::protection::state::Protection;

/// The maximum number of blocked pairs on one host. Pairs with an attacked server take precedence.
pub const MAX_PAIRS: usize = 16_384;

/// The pairs that a host blocks, with their ends.
pub(super) fn blocked_pairs(
    protection: &Protection<'_>,
    host: HostId,
    now: Timestamp,
) -> BTreeMap<Pair, Timestamp> {
    let is_allowed = |source| matches!(protection.verdict(source, now), Verdict::Allowed { .. });
    let attacked = protection
        .addresses
        .pairs
        .live(now)
        .filter(|(pair, _)| !is_allowed(pair.source));
    let mut pairs: BTreeMap<Pair, Timestamp> = attacked.take(MAX_PAIRS).collect();
    // One port is closed for one account's wrong password, which endangers no other server.
    let mut ends = BTreeMap::new();
    for (pair, until) in pairs.iter().filter(|(pair, _)| !pair.closed.is_port()) {
        let end: &mut Timestamp = ends.entry((pair.source, pair.closed)).or_default();
        *end = (*end).max(*until);
    }
    for ((source, closed), until) in ends {
        for victim in systems_that_do_not_know(protection, source, host, now) {
            let pair = Pair {
                source,
                victim,
                closed,
            };
            if pairs.len() < MAX_PAIRS || pairs.contains_key(&pair) {
                pairs.insert(pair, until);
            }
        }
    }
    pairs
}

/// Whether an event, which the model has folded, may change the blocked pairs.
pub(super) fn are_changed_by(event: &Event, protection: &Protection<'_>) -> bool {
    let pairs = &protection.addresses.pairs;
    let Event::Denylist(event) = event else {
        return matches!(event, Event::Compute(_)) && !pairs.is_empty();
    };
    match event {
        DenylistEvent::AddressBlocked(blocked) => pairs.has(blocked.source),
        DenylistEvent::AddressReleased(released) => protection
            .networks()
            .server_sending_from(released.source)
            .is_some(),
        DenylistEvent::AddressAllowed(_) | DenylistEvent::AddressDelisted(_) => !pairs.is_empty(),
        DenylistEvent::AddressDenied(_) => false,
    }
}

/// The addresses of a host's servers at which the server with this address is an unknown source.
fn systems_that_do_not_know(
    protection: &Protection<'_>,
    source: IpAddr,
    host: HostId,
    now: Timestamp,
) -> Vec<IpAddr> {
    let networks = protection.networks();
    let Some(attacker) = networks.server_sending_from(source) else {
        return Vec::new();
    };
    let systems: Vec<IpAddr> = protection
        .known_sources
        .of(source, now)
        .map(|pair| pair.system)
        .collect();
    // Being a business partner of the attacker does not count, since answering one request is
    // enough to become one.
    let is_client = |address| {
        protection
            .known_sources
            .of(address, now)
            .any(|pair| pair.system == source && pair.phones_until.is_some())
    };
    let others = networks
        .inventory()
        .servers()
        .filter(|server| server.place.host == host);
    let others = others.filter(|server| server.profile.customer != attacker.profile.customer);
    let addresses = others.flat_map(|server| networks.sending_addresses(server));
    let reachable = addresses.filter(|address| address.is_ipv4() == source.is_ipv4());
    reachable
        .filter(|address| !systems.contains(address) && !is_client(*address))
        .collect()
}
