//! The rule that records the addresses that a host reports.

use std::collections::BTreeSet;
use std::net::IpAddr;

use log_format::event::{AddressChange, Event, HostRenumbered, HostRole};
use log_format::ids::Origin;
use log_format::time::Timestamp;

use super::membership::release_events;
use super::state::Model;
use crate::cluster::{MAX_ADDRESSES_OF_HOST, require_own_report};
use crate::common::{Rejection, canonical, special_meaning};

/// Decides on a host's report of its addresses. Hosts repeat reports, so one that cannot be applied
/// yet is no error. An address of another host or of a server is left out, and a sensor-only host
/// gets no address that would exempt it from blocks.
pub(super) fn decide_address_report(
    model: &Model,
    origin: &Origin,
    HostRenumbered {
        host,
        addresses,
        peer,
        changed: _,
    }: HostRenumbered,
    now: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    require_own_report(&model.hosts, origin, host)?;
    let hosts = &model.hosts;
    let compute = &model.compute;
    let (old_addresses, old_peer) = hosts.addresses_and_peer(host);
    let is_free = |address: &IpAddr| {
        hosts.role(host) != Some(HostRole::SensorOnly)
            && (hosts.owner(*address).is_none() || special_meaning(*address).is_some())
            && compute.customers().holder_of_address(*address).is_none()
    };
    let accepted = addresses
        .into_iter()
        .map(canonical)
        .filter(|address| old_addresses.contains(address) || is_free(address));
    let mut addresses = BTreeSet::from_iter(accepted.take(MAX_ADDRESSES_OF_HOST));
    let mut added_ipv4 = Vec::from_iter(
        addresses
            .difference(&old_addresses)
            .copied()
            .filter(IpAddr::is_ipv4),
    );
    let mut changed = Vec::new();
    // An address with forwards stays until another one replaces it.
    for old in Vec::from_iter(old_addresses.difference(&addresses).copied()) {
        if compute.networks().servers_behind(old).next().is_some() {
            added_ipv4.sort_by_key(|new| is_private(*new) == is_private(old));
            match added_ipv4.pop() {
                Some(new) => changed.push(AddressChange { old, new }),
                None => drop(addresses.insert(old)),
            }
        }
    }
    let peer = peer.or(old_peer);
    if addresses == old_addresses && peer == old_peer {
        return Ok(Vec::new());
    }
    let addresses = Vec::from_iter(addresses);
    let released = release_events(model, &addresses, now);
    Ok([
        vec![
            HostRenumbered {
                host,
                addresses,
                peer,
                changed,
            }
            .into(),
        ],
        released,
    ]
    .concat())
}

const fn is_private(address: IpAddr) -> bool {
    matches!(address, IpAddr::V4(address) if address.is_private())
}
