//! The rules by which a host enters and leaves the cluster. They span subjects: its addresses are
//! unblocked, it may replace its former self, and it cannot leave while it has servers.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use log_format::event::{
    Actor, AddressReleased, DenylistEvent, Event, HostEnrolled, HostEvent, HostRemoved,
    HostReplaced, HostRole, ReleaseCause, Text,
};
use log_format::ids::{HostId, JoinTokenId};
use log_format::time::Timestamp;

use super::state::Model;
use crate::cluster::{
    Host, HostState, MAX_ADDRESSES_OF_HOST, MAX_HOSTS, MAX_MEMBERS, Member, Times,
};
use crate::common::{RefusalText, Refused, Rejection, canonical, special_meaning};

/// Decides on the enrolment of a configured host, or on a correction of its data.
pub(crate) fn enrol(
    model: &Model,
    host: HostId,
    name: Text,
    addresses: Vec<IpAddr>,
    peer: Option<SocketAddr>,
    now: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    let addresses: BTreeSet<IpAddr> = addresses.into_iter().map(canonical).collect();
    check_enrolment(model, host, addresses.len())?;
    let existing = model.hosts.member(host);
    let peer = peer.or(existing.and_then(|existing| existing.peer));
    let role = existing.map_or(HostRole::VoterCapable, |existing| existing.role);
    let is_unchanged = |existing: &Host| {
        existing.name == name
            && existing.addresses == addresses
            && existing.peer == peer
            && existing.state == HostState::Active
    };
    if existing.is_some_and(is_unchanged) {
        return Ok(Vec::new());
    }
    let addresses = addresses.into_iter().collect();
    Ok(enrol_and_release(
        model,
        HostEnrolled {
            host,
            name,
            addresses,
            peer,
            role,
            token: None,
        },
        now,
    ))
}

/// A host that asks to join.
pub(crate) struct JoinRequest {
    pub(crate) token: JoinTokenId,
    pub(crate) name: Text,
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) peer: SocketAddr,
    pub(super) is_witness: bool,
}

/// Decides on a host that joins with a token. The caller has verified that the host knows the
/// token's secret.
pub(crate) fn join(
    model: &Model,
    joining: JoinRequest,
    now: Times,
) -> Result<Vec<Event>, Rejection> {
    let JoinRequest {
        token,
        name,
        addresses,
        peer,
        is_witness,
    } = joining;
    let addresses: BTreeSet<IpAddr> = addresses.into_iter().map(canonical).collect();
    let allowed_role = model.join_tokens.require_usable(token, now)?.role;
    let former = former_identity(model, &name, &addresses, peer);
    let role = role_of_joiner(model, allowed_role, is_witness, former)?;
    model.license.require_room_for_host(
        model.hosts.members().count() - usize::from(former.is_some()),
        now.log,
    )?;
    let host = next_host_id(model)?;
    check_enrolment(model, host, addresses.len())?;
    if name.as_bytes().trim_ascii().is_empty() {
        return Err(Rejection::BlankEntry { field: "name" });
    }
    for (host, other) in model.hosts.other_members(former.unwrap_or(host)) {
        if other.name == name {
            return Err(Rejection::NameTaken {
                name: name.visible(),
                host,
            });
        }
        if other.peer == Some(peer) {
            return Err(Rejection::PeerTaken { peer, host });
        }
    }
    // Hosts on one machine may share its loopback addresses.
    for address in addresses
        .iter()
        .copied()
        .filter(|address| special_meaning(*address).is_none())
    {
        if let Some(host) = model
            .hosts
            .owner(address)
            .filter(|owner| Some(*owner) != former)
        {
            return Err(Rejection::AddressTaken { address, host });
        }
    }
    let addresses = addresses.into_iter().collect();
    let peer = Some(peer);
    let token = Some(token);
    let joined = enrol_and_release(
        model,
        HostEnrolled {
            host,
            name,
            addresses,
            peer,
            role,
            token,
        },
        now.log,
    );
    Ok([
        joined,
        former
            .map(|former| replace_former_identity(model, former, host, role))
            .transpose()?
            .unwrap_or_default(),
    ]
    .concat())
}

/// Finds the identity that a joining host had before its reinstallation: an inactive host with the
/// same name, and with an address from which the joining host has connected.
fn former_identity(
    model: &Model,
    name: &Text,
    proven_addresses: &BTreeSet<IpAddr>,
    peer: SocketAddr,
) -> Option<HostId> {
    let is_former_identity = |(_, host): &(HostId, &Host)| {
        let is_own = |address: &IpAddr| {
            special_meaning(*address).is_none() || host.peer.is_none_or(|address| address == peer)
        };
        host.name == *name
            && matches!(host.state, HostState::Inactive { .. })
            && host.addresses.intersection(proven_addresses).any(is_own)
    };
    model
        .hosts
        .other_members(HostId::default())
        .find(is_former_identity)
        .map(|(id, _)| id)
}

/// Replaces a host's former identity. The former id is removed for good, with its vote and its
/// keys.
fn replace_former_identity(
    model: &Model,
    former: HostId,
    host: HostId,
    role: HostRole,
) -> Result<Vec<Event>, Rejection> {
    let other_role = model
        .hosts
        .role(former)
        .filter(|host_role| *host_role != role);
    let obstacle = other_role.map(|host_role| {
        format!(
            "it was {}; join as that, or remove it first",
            host_role.name()
        )
    });
    if let Some(why) = obstacle.or_else(|| model.compute.failover().why_cannot_replace(former)) {
        let detail = format!("this machine cannot take the place of host {former}, since {why}");
        return Err(Refused::conflict("still_in_use", detail).into());
    }
    Ok(vec![
        HostReplaced { former, host }.into(),
        HostRemoved {
            host: former,
            by: Actor::System,
        }
        .into(),
    ])
}

/// The role of a joining host. A cluster has at most one witness, so each majority of several
/// voters includes a host with the CA's key, to which the witness can transfer the leadership.
fn role_of_joiner(
    model: &Model,
    allowed_role: HostRole,
    is_witness: bool,
    former: Option<HostId>,
) -> Result<HostRole, Rejection> {
    let refuse = |detail: RefusalText| Err(Refused::conflict("not_a_voter", detail).into());
    let existing_witness = model
        .hosts
        .members()
        .find(|member| member.role == HostRole::Witness && Some(member.host) != former);
    match (allowed_role, is_witness, existing_witness) {
        (HostRole::VoterCapable | HostRole::SensorOnly, false, _) => Ok(allowed_role),
        (HostRole::SensorOnly, true, _) => refuse(RefusalText::advised(
            "a witness votes, and this token is sensor-only",
            "make one without --role",
        )),
        (_, _, Some(Member { host, .. })) => refuse(
            format!("host {host} is the witness, and a cluster has only one; remove it first")
                .into(),
        ),
        (_, _, None) => Ok(HostRole::Witness),
    }
}

/// The id after the highest one ever used: ids of removed hosts are never reused.
fn next_host_id(model: &Model) -> Result<HostId, Rejection> {
    let highest = model.hosts.highest_id().map_or(0, HostId::get);
    #[cfg(bug = "host_id_reused")]
    let highest = match log_format::planted::is_on("host_id_reused") {
        true => model
            .hosts
            .members()
            .last()
            .map_or(0, |member| member.host.get()),
        false => highest,
    };
    let full = Rejection::ListFull {
        list: "hosts",
        limit: MAX_HOSTS,
    };
    highest.checked_add(1).map(HostId::new).ok_or(full)
}

/// Enrols a host and releases its addresses, which may have been blocked before.
fn enrol_and_release(model: &Model, enrolled: HostEnrolled, now: Timestamp) -> Vec<Event> {
    let released = release_events(model, &enrolled.addresses, now);
    [vec![Event::Host(HostEvent::Enrolled(enrolled))], released].concat()
}

/// The events that lift the blocks of these addresses, which now belong to a host.
pub(crate) fn release_events(model: &Model, addresses: &[IpAddr], now: Timestamp) -> Vec<Event> {
    let blocked = addresses
        .iter()
        .copied()
        .filter(|address| model.addresses.is_listed(*address, now));
    let released = blocked.map(|source| {
        let cause = ReleaseCause::Manual { by: Actor::System };
        Event::Denylist(DenylistEvent::AddressReleased(AddressReleased {
            source,
            cause,
        }))
    });
    released.collect()
}

fn check_enrolment(model: &Model, host: HostId, address_count: usize) -> Result<(), Rejection> {
    if host == HostId::default() {
        return Err(Rejection::UnknownHost { host });
    }
    if address_count > MAX_ADDRESSES_OF_HOST {
        return Err(Rejection::TooMany {
            field: "addresses",
            count: address_count,
            limit: MAX_ADDRESSES_OF_HOST,
        });
    }
    #[cfg(bug = "host_id_reused")]
    if log_format::planted::is_on("host_id_reused") {
        return Ok(());
    }
    match model.hosts.state(host) {
        Some(HostState::Removed) => Err(Rejection::HostRemoved { host }),
        None if model.hosts.count_with_removed() >= MAX_HOSTS => Err(Rejection::ListFull {
            list: "hosts",
            limit: MAX_HOSTS,
        }),
        None if model.hosts.members().count() >= MAX_MEMBERS => Err(Rejection::ListFull {
            list: "hosts",
            limit: MAX_MEMBERS,
        }),
        Some(HostState::Active | HostState::Inactive { .. }) | None => Ok(()),
    }
}

/// Decides on removing a host; the last one must stay.
pub(crate) fn remove(model: &Model, removed: HostRemoved) -> Result<Vec<Event>, Rejection> {
    let host = removed.host;
    if let Some(server) = model
        .compute
        .inventory()
        .servers()
        .find(|server| server.place.host == host)
    {
        let name = &server.profile.name;
        let fault = format!("the virtual server {name} lives on this host");
        let detail = match model
            .compute
            .sites()
            .taken_over_by(server.id)
            .map(|away| &away.site)
        {
            Some(site) => RefusalText::advised(
                fault,
                format!(
                    "fetch it to another one with `palisade site failback {site} {name} --to HOST` first"
                ),
            ),
            None => format!("{fault}; move it, take it over or delete it first").into(),
        };
        return Err(Refused::conflict("still_in_use", detail).into());
    }
    let has_other_host_with_role = |role| {
        model
            .hosts
            .other_members(host)
            .any(|(_, other)| other.role == role)
    };
    if model.hosts.member(host).is_some()
        && has_other_host_with_role(HostRole::Witness)
        && !has_other_host_with_role(HostRole::VoterCapable)
    {
        let detail =
            "a witness cannot lead a cluster alone; let another host join first".to_owned();
        return Err(Refused::conflict("last_host", detail).into());
    }
    match model.hosts.state(host) {
        None => Err(Rejection::UnknownHost { host }),
        Some(HostState::Removed) => Err(Rejection::HostRemoved { host }),
        Some(HostState::Active | HostState::Inactive { .. })
            if model.hosts.other_members(host).next().is_none() =>
        {
            Err(Rejection::LastHost { host })
        }
        Some(HostState::Active | HostState::Inactive { .. }) => Ok(vec![removed.into()]),
    }
}
