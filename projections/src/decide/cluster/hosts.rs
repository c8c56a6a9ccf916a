//! The cluster's hosts: their state, and the rules for enrolling and removing them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use log_format::event::{
    Actor, AddressReleased, DenylistEvent, EnforcementMode, Event, HostActive, HostEnrolled,
    HostEvent, HostInactive, HostKeyAnnounced, HostModeSet, HostRemoved, HostReplaced, HostRole,
    HostSwitched, ProtectionTested, ReleaseCause, SpoolDropped, Text,
};
use log_format::ids::{HostId, Incarnation, JoinTokenId, Origin};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::address::{canonical, special_meaning};
use crate::decide::{Model, RefusalText, Rejection, Times};

/// The maximum number of hosts, including removed ones, whose ids are never reused. A hosting
/// cluster has tens of hosts.
pub const MAX_HOSTS: usize = 4_096;
/// The maximum number of members of a cluster: heartbeats and pings go from each host to every
/// other, and no site has more hypervisors in one cluster.
pub const MAX_MEMBERS: usize = 31;
/// The maximum number of addresses of one host.
pub const MAX_ADDRESSES_OF_HOST: usize = 64;

/// ```text
///              enrolled                inactive
///  (unknown) ───────────> Active ─────────────────> Inactive
///                           ^ │ ^                     │   │
///                  enrolled └─┘ └─────────────────────┘   │ removed, from either state
///                                        active           v
///                                                      Removed (for ever)
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostState {
    Active,
    /// The host has not answered for too long.
    Inactive {
        /// When the leader last received a message from the host.
        last_heard: Timestamp,
    },
    /// The host does not belong to the cluster any more.
    Removed,
}

/// An administrator's order that a host blocks nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exclusion {
    pub since: Timestamp,
    /// Who gave the newest order.
    pub by: Actor,
    /// The reason given in that order; may be empty.
    pub note: Text,
}

impl Exclusion {
    /// The exclusion that is in force after another order. A new reason does not reset `since`.
    pub(crate) fn after_order(
        before: Option<&Self>,
        order: &HostModeSet,
        at: Timestamp,
    ) -> Option<Self> {
        let HostModeSet {
            host: _,
            mode,
            by,
            note,
        } = order;
        let since = before.map_or(at, |before| before.since);
        (*mode == EnforcementMode::Watch).then(|| Self {
            since,
            by: by.clone(),
            note: note.clone(),
        })
    }
}

/// A host in the decision model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Host {
    name: Text,
    addresses: BTreeSet<IpAddr>,
    peer: Option<SocketAddr>,
    role: HostRole,
    state: HostState,
    /// The key with which the host signs chapter seals; `None` until it has announced one.
    key: Option<[u8; 32]>,
    /// The incarnation with which the host announced its first key. No other incarnation is valid.
    incarnation: Option<Incarnation>,
    /// Whether an operator stopped blocking at the host's own console.
    switch: EnforcementMode,
    /// When `switch` was ordered, by the host's clock. The log has all of the host's orders up to
    /// then.
    switched_at: Timestamp,
    /// Whether an administrator excluded the host from protection; independent of `switch`.
    exclusion: Option<Exclusion>,
}

/// The origin and the times of an event.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EventContext {
    /// The incarnation of the host that sent the command.
    pub(crate) sender_incarnation: Incarnation,
    /// The time by the sending host's clock.
    pub(crate) observed_at: Timestamp,
    /// The time of the entry.
    pub(crate) accepted_at: Timestamp,
}

/// A host that belongs to the cluster, as consensus and transport need it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Member {
    pub host: HostId,
    /// The address at which peers reach the host; `None` means the one in the start-up
    /// configuration.
    pub peer: Option<SocketAddr>,
    /// The host's incarnation; `None` until it has announced a key.
    pub incarnation: Option<Incarnation>,
    /// The role that the host is allowed to have.
    pub role: HostRole,
    pub is_active: bool,
}

/// All hosts that the cluster ever had.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Hosts {
    by_id: BTreeMap<HostId, Host>,
    /// Derived: the addresses of hosts that belong to the cluster.
    owners: BTreeMap<IpAddr, HostId>,
}

impl Hosts {
    /// The host with this address.
    pub(crate) fn owner(&self, address: IpAddr) -> Option<HostId> {
        self.owners.get(&address).copied()
    }

    /// The name of a host, even a removed one.
    pub(crate) fn name(&self, host: HostId) -> Option<&Text> {
        self.by_id.get(&host).map(|host| &host.name)
    }

    /// The role of a host, even a removed one.
    pub(crate) fn role(&self, host: HostId) -> Option<HostRole> {
        self.by_id.get(&host).map(|host| host.role)
    }

    /// Gives all rights to the host that continues alone as a new cluster.
    pub(crate) fn promote(&mut self, host: HostId) {
        if let Some(host) = self.by_id.get_mut(&host) {
            host.role = HostRole::VoterCapable;
        }
    }

    /// A host with an address within the network.
    pub(crate) fn owner_within(&self, network: &IpNet) -> Option<HostId> {
        self.owners
            .range(network.network()..=network.broadcast())
            .map(|(_, host)| *host)
            .next()
    }

    /// The addresses of all hosts that belong to the cluster.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.owners.keys().copied()
    }

    /// Every host that belongs to the cluster, in order of id.
    pub(crate) fn members(&self) -> impl Iterator<Item = Member> {
        let members = self
            .by_id
            .iter()
            .filter(|(_, host)| host.state != HostState::Removed);
        members.map(|(id, host)| Member {
            host: *id,
            peer: host.peer,
            incarnation: host.incarnation,
            role: host.role,
            is_active: host.state == HostState::Active,
        })
    }

    /// A host's own addresses, and the address at which peers reach it.
    pub(super) fn addresses_and_peer(
        &self,
        host: HostId,
    ) -> (BTreeSet<IpAddr>, Option<SocketAddr>) {
        self.member(host)
            .map(|host| (host.addresses.clone(), host.peer))
            .unwrap_or_default()
    }

    pub(crate) fn state(&self, host: HostId) -> Option<HostState> {
        self.by_id.get(&host).map(|host| host.state)
    }

    /// The key of a host that belongs to the cluster.
    pub(crate) fn key(&self, host: HostId) -> Option<[u8; 32]> {
        self.member(host).and_then(|host| host.key)
    }

    /// Whether an operator stopped blocking at a host's own console.
    pub(crate) fn switch(&self, host: HostId) -> EnforcementMode {
        self.member(host)
            .map_or(EnforcementMode::Block, |host| host.switch)
    }

    /// The time of the newest console order of a host in the log.
    pub(crate) fn switched_at(&self, host: HostId) -> Timestamp {
        self.member(host)
            .map_or(Timestamp::ZERO, |host| host.switched_at)
    }

    /// The order that excludes a host from protection.
    pub(crate) fn exclusion(&self, host: HostId) -> Option<&Exclusion> {
        self.member(host).and_then(|host| host.exclusion.as_ref())
    }

    fn member(&self, host: HostId) -> Option<&Host> {
        self.by_id
            .get(&host)
            .filter(|host| host.state != HostState::Removed)
    }

    fn other_members(&self, except: HostId) -> impl Iterator<Item = (HostId, &Host)> {
        let members = self
            .by_id
            .iter()
            .filter(|(_, host)| host.state != HostState::Removed);
        members
            .map(|(id, host)| (*id, host))
            .filter(move |(id, _)| *id != except)
    }

    pub(crate) fn evolve(&mut self, event: &HostEvent, context: EventContext) {
        let EventContext {
            sender_incarnation: speaker,
            observed_at,
            accepted_at,
        } = context;
        match event {
            HostEvent::Enrolled(HostEnrolled {
                host,
                name,
                addresses,
                peer,
                role,
                token: _,
            }) => {
                let name = name.clone();
                let addresses = addresses.iter().copied().collect();
                let peer = *peer;
                let role = *role;
                let state = HostState::Active;
                let existing = self.by_id.get(host);
                let key = existing.and_then(|existing| existing.key);
                let incarnation = existing.and_then(|existing| existing.incarnation);
                let switch = existing.map_or(EnforcementMode::Block, |existing| existing.switch);
                let switched_at = existing.map_or(Timestamp::ZERO, |existing| existing.switched_at);
                let exclusion = existing.and_then(|existing| existing.exclusion.clone());
                let enrolled_host = Host {
                    name,
                    addresses,
                    peer,
                    role,
                    state,
                    key,
                    incarnation,
                    switch,
                    switched_at,
                    exclusion,
                };
                self.by_id.insert(*host, enrolled_host);
            }
            HostEvent::Active(HostActive { host }) => self.set_state(*host, HostState::Active),
            HostEvent::Inactive(HostInactive { host, last_heard }) => {
                self.set_state(
                    *host,
                    HostState::Inactive {
                        last_heard: *last_heard,
                    },
                );
            }
            HostEvent::Removed(HostRemoved { host, by: _ }) => {
                self.set_state(*host, HostState::Removed)
            }
            HostEvent::VersionsReported(_) => {}
            HostEvent::Renumbered(renumbered) => {
                if let Some(host) = self.by_id.get_mut(&renumbered.host) {
                    host.addresses = renumbered.addresses.iter().copied().collect();
                    host.peer = renumbered.peer;
                }
            }
            HostEvent::KeyAnnounced(HostKeyAnnounced { host, key }) => {
                if let Some(host) = self.by_id.get_mut(host) {
                    host.key = Some(*key);
                    host.incarnation.get_or_insert(speaker);
                }
            }
            HostEvent::Switched(HostSwitched {
                host,
                mode,
                by: _,
                note: _,
            }) => {
                if let Some(host) = self.by_id.get_mut(host) {
                    host.switch = *mode;
                    host.switched_at = host.switched_at.max(observed_at);
                }
            }
            HostEvent::ModeSet(order) => {
                if let Some(host) = self.by_id.get_mut(&order.host) {
                    host.exclusion =
                        Exclusion::after_order(host.exclusion.as_ref(), order, accepted_at);
                }
            }
            // `dedupe.rs` tracks lost observations, and tests only concern read models.
            HostEvent::SpoolDropped(_) | HostEvent::ProtectionTested(_) => return,
        }
        self.owners = self.compute_owners();
    }

    fn set_state(&mut self, host: HostId, state: HostState) {
        if let Some(host) = self.by_id.get_mut(&host) {
            host.state = state;
        }
    }

    fn compute_owners(&self) -> BTreeMap<IpAddr, HostId> {
        let members = self
            .by_id
            .iter()
            .filter(|(_, host)| host.state != HostState::Removed);
        members
            .flat_map(|(id, host)| host.addresses.iter().map(|address| (*address, *id)))
            .collect()
    }
}

/// Decides on the enrolment of a configured host, or on a correction of its data.
pub(in crate::decide) fn enrol(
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
        let Host {
            name: old_name,
            addresses: old_addresses,
            peer: old_peer,
            role: _,
            state,
            key: _,
            incarnation: _,
            switch: _,
            switched_at: _,
            exclusion: _,
        } = existing;
        (old_name, old_addresses, old_peer, state) == (&name, &addresses, &peer, &HostState::Active)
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
pub(in crate::decide) struct JoinRequest {
    pub(in crate::decide) token: JoinTokenId,
    pub(in crate::decide) name: Text,
    pub(in crate::decide) addresses: Vec<IpAddr>,
    pub(in crate::decide) peer: SocketAddr,
    pub(in crate::decide) is_witness: bool,
}

/// Decides on a host that joins with a token. The caller has verified that the host knows the
/// token's secret.
pub(in crate::decide) fn join(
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
    if let Some(why) = obstacle.or_else(|| model.compute.why_cannot_replace(former)) {
        let detail = format!("this machine cannot take the place of host {former}, since {why}");
        return Err(crate::decide::Refused::conflict("still_in_use", detail).into());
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
    let refuse =
        |detail: RefusalText| Err(crate::decide::Refused::conflict("not_a_voter", detail).into());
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
    let highest = model
        .hosts
        .by_id
        .last_key_value()
        .map_or(0, |(host, _)| host.get());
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
pub(super) fn release_events(model: &Model, addresses: &[IpAddr], now: Timestamp) -> Vec<Event> {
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
        None if model.hosts.by_id.len() >= MAX_HOSTS => Err(Rejection::ListFull {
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

/// Decides on marking a host as active.
pub(in crate::decide) fn mark_active(model: &Model, host: HostId) -> Result<Vec<Event>, Rejection> {
    match model.hosts.state(host) {
        None => Err(Rejection::UnknownHost { host }),
        Some(HostState::Removed) => Err(Rejection::HostRemoved { host }),
        Some(HostState::Active) => Ok(Vec::new()),
        Some(HostState::Inactive { .. }) => Ok(vec![HostActive { host }.into()]),
    }
}

/// Decides on marking a host as inactive.
pub(in crate::decide) fn mark_inactive(
    model: &Model,
    inactive: HostInactive,
) -> Result<Vec<Event>, Rejection> {
    let host = inactive.host;
    match model.hosts.state(host) {
        None => Err(Rejection::UnknownHost { host }),
        Some(HostState::Removed) => Err(Rejection::HostRemoved { host }),
        Some(HostState::Inactive { .. }) => Ok(Vec::new()),
        Some(HostState::Active) => Ok(vec![inactive.into()]),
    }
}

/// Decides on a host's key. Only the host itself may announce it, and its first key fixes its
/// incarnation.
pub(in crate::decide) fn announce_key(
    model: &Model,
    origin: &Origin,
    announced: HostKeyAnnounced,
) -> Result<Vec<Event>, Rejection> {
    let HostKeyAnnounced { host, key } = announced;
    require_own_report(model, origin, host)?;
    let known_incarnation = model.hosts.member(host).and_then(|host| host.incarnation);
    if known_incarnation.is_some_and(|known_incarnation| known_incarnation != origin.incarnation) {
        return Err(Rejection::IncarnationMismatch { host });
    }
    if model.hosts.key(host) == Some(key) {
        return Ok(Vec::new());
    }
    Ok(vec![announced.into()])
}

/// Decides on an order that an operator gave at a host's own console, where it is in force already.
/// Only the host itself may report it. A repeated order to stop blocking is a new one, with its own
/// note.
pub(in crate::decide) fn switch(
    model: &Model,
    origin: &Origin,
    observed_at: Timestamp,
    switched: HostSwitched,
) -> Result<Vec<Event>, Rejection> {
    require_own_report(model, origin, switched.host)?;
    let is_new = switched.mode == EnforcementMode::Watch
        && model.hosts.switched_at(switched.host) < observed_at;
    if model.hosts.switch(switched.host) == switched.mode && !is_new {
        return Ok(Vec::new());
    }
    Ok(vec![switched.into()])
}

/// Decides on excluding a host from protection or including it again. Any host may ask for it. An
/// order that changes neither mode nor reason gives no event.
pub(in crate::decide) fn set_mode(
    model: &Model,
    order: HostModeSet,
) -> Result<Vec<Event>, Rejection> {
    let host = order.host;
    match model.hosts.state(host) {
        None => return Err(Rejection::UnknownHost { host }),
        Some(HostState::Removed) => return Err(Rejection::HostRemoved { host }),
        Some(HostState::Active | HostState::Inactive { .. }) => {}
    }
    let is_same = match (model.hosts.exclusion(host), order.mode) {
        (None, EnforcementMode::Block) => true,
        (Some(exclusion), EnforcementMode::Watch) => exclusion.note == order.note,
        (None, EnforcementMode::Watch) | (Some(_), EnforcementMode::Block) => false,
    };
    Ok(if is_same {
        Vec::new()
    } else {
        vec![order.into()]
    })
}

/// Records a test of a host's protection. Only the tested host may report it.
pub(in crate::decide) fn record_test(
    model: &Model,
    origin: &Origin,
    tested: ProtectionTested,
) -> Result<Vec<Event>, Rejection> {
    require_own_report(model, origin, tested.host)?;
    Ok(vec![tested.into()])
}

/// Decides on the observations that a host's spool dropped. Only the host itself may report them.
pub(in crate::decide) fn record_dropped_observations(
    model: &Model,
    origin: &Origin,
    dropped: SpoolDropped,
) -> Result<Vec<Event>, Rejection> {
    let SpoolDropped {
        host,
        from,
        to,
        count,
    } = dropped;
    require_own_report(model, origin, host)?;
    // Zero means unknown. A range that ends before it begins allows no other count.
    let field = "count";
    let least = u64::from(to < from);
    let most = to
        .get()
        .saturating_sub(from.get())
        .saturating_add(u64::from(from <= to));
    if !(least..=most).contains(&count) {
        return Err(Rejection::OutOfRange {
            field,
            value: count,
            least,
            most,
        });
    }
    if to <= model.acknowledged_sequence(host, origin.incarnation) {
        return Ok(Vec::new());
    }
    Ok(vec![dropped.into()])
}

/// Refuses reports about other hosts, and reports of hosts outside the cluster.
pub(in crate::decide) fn require_own_report(
    model: &Model,
    origin: &Origin,
    host: HostId,
) -> Result<(), Rejection> {
    if origin.host != host {
        return Err(Rejection::SpeaksForAnother {
            host,
            speaker: origin.host,
        });
    }
    match model.hosts.state(host) {
        None => Err(Rejection::UnknownHost { host }),
        Some(HostState::Removed) => Err(Rejection::HostRemoved { host }),
        Some(HostState::Active | HostState::Inactive { .. }) => Ok(()),
    }
}

/// Decides on removing a host; the last one must stay.
pub(in crate::decide) fn remove(
    model: &Model,
    removed: HostRemoved,
) -> Result<Vec<Event>, Rejection> {
    let host = removed.host;
    if let Some(server) = model
        .compute
        .servers()
        .find(|server| server.place.host == host)
    {
        let name = &server.profile.name;
        let fault = format!("the virtual server {name} lives on this host");
        let detail = match model
            .compute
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
        return Err(crate::decide::Refused::conflict("still_in_use", detail).into());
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
        return Err(crate::decide::Refused::conflict("last_host", detail).into());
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

/// Decides on a new leader as far as the log can tell: it must belong to the cluster.
pub(in crate::decide) fn check_leadership_transfer(
    model: &Model,
    to: HostId,
) -> Result<Vec<Event>, Rejection> {
    match model.hosts.state(to) {
        None => Err(Rejection::UnknownHost { host: to }),
        Some(HostState::Removed) => Err(Rejection::HostRemoved { host: to }),
        Some(HostState::Active | HostState::Inactive { .. }) => Ok(Vec::new()),
    }
}
