//! Where the blocks of servers apply.
//!
//! Every host drops a blocked server at the servers that it has attacked. Each host also drops it
//! at its own servers of other customers, unless the two have business with each other.

use std::collections::BTreeMap;
use std::net::IpAddr;

use log_format::event::{DenylistEvent, Event};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use crate::decide::{Model, Pair, Verdict};

/// The maximum number of blocked pairs on one host. Pairs with an attacked server take precedence.
pub const MAX_PAIRS: usize = 16_384;

/// The pairs that a host blocks, with their ends.
pub(super) fn blocked_pairs(
    model: &Model,
    host: HostId,
    now: Timestamp,
) -> BTreeMap<Pair, Timestamp> {
    let is_allowed = |source| matches!(model.verdict(source, now), Verdict::Allowed { .. });
    let attacked = model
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
        for victim in systems_that_do_not_know(model, source, host, now) {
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
pub(super) fn are_changed_by(event: &Event, model: &Model) -> bool {
    let pairs = &model.addresses.pairs;
    let Event::Denylist(event) = event else {
        return matches!(event, Event::Compute(_)) && !pairs.is_empty();
    };
    match event {
        DenylistEvent::AddressBlocked(blocked) => pairs.has(blocked.source),
        DenylistEvent::AddressReleased(released) => {
            model.compute.server_sending_from(released.source).is_some()
        }
        DenylistEvent::AddressAllowed(_) | DenylistEvent::AddressDelisted(_) => !pairs.is_empty(),
        DenylistEvent::AddressDenied(_) => false,
    }
}

/// The addresses of a host's servers at which the server with this address is an unknown source.
fn systems_that_do_not_know(
    model: &Model,
    source: IpAddr,
    host: HostId,
    now: Timestamp,
) -> Vec<IpAddr> {
    let compute = &model.compute;
    let Some(attacker) = compute.server_sending_from(source) else {
        return Vec::new();
    };
    let systems: Vec<IpAddr> = model
        .known_sources
        .of(source, now)
        .map(|pair| pair.system)
        .collect();
    // Being a business partner of the attacker does not count, since answering one request is
    // enough to become one.
    let is_client = |address| {
        model
            .known_sources
            .of(address, now)
            .any(|pair| pair.system == source && pair.phones_until.is_some())
    };
    let others = compute.servers().filter(|server| server.place.host == host);
    let others = others.filter(|server| server.profile.customer != attacker.profile.customer);
    let addresses = others.flat_map(|server| compute.sending_addresses(server));
    let reachable = addresses.filter(|address| address.is_ipv4() == source.is_ipv4());
    reachable
        .filter(|address| !systems.contains(address) && !is_client(*address))
        .collect()
}
