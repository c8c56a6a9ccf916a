//! The cluster's hosts: their state, and the rules for what they report and how they are switched.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use log_format::event::{
    Actor, EnforcementMode, Event, HostActive, HostEnrolled, HostEvent, HostInactive,
    HostKeyAnnounced, HostModeSet, HostRemoved, HostRole, HostSwitched, ProtectionTested,
    SpoolDropped, Text,
};
use log_format::ids::{HostId, Incarnation, Origin, OriginSequence};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::common::Rejection;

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
    pub(crate) name: Text,
    pub(crate) addresses: BTreeSet<IpAddr>,
    pub(crate) peer: Option<SocketAddr>,
    pub(crate) role: HostRole,
    pub(crate) state: HostState,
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
    /// The highest id that a host has ever had.
    pub(crate) fn highest_id(&self) -> Option<HostId> {
        self.by_id.keys().next_back().copied()
    }

    pub(crate) fn count_with_removed(&self) -> usize {
        self.by_id.len()
    }

    /// Whether a host joined with a token for a sensor. Such a host may only report about itself.
    pub(crate) fn is_sensor_only(&self, host: HostId) -> bool {
        self.role(host) == Some(HostRole::SensorOnly)
    }

    pub(crate) fn is_witness(&self, host: HostId) -> bool {
        self.role(host) == Some(HostRole::Witness)
    }

    /// Whether a host is active; `None` if it is no member.
    pub(crate) fn is_active(&self, host: HostId) -> Option<bool> {
        match self.state(host)? {
            HostState::Active => Some(true),
            HostState::Inactive { .. } => Some(false),
            HostState::Removed => None,
        }
    }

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
    pub(crate) fn addresses_and_peer(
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

    pub(crate) fn member(&self, host: HostId) -> Option<&Host> {
        self.by_id
            .get(&host)
            .filter(|host| host.state != HostState::Removed)
    }

    pub(crate) fn other_members(&self, except: HostId) -> impl Iterator<Item = (HostId, &Host)> {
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
            // `model::dedupe` tracks lost observations, and tests only concern read models.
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

/// Decides on marking a host as active.
pub(crate) fn mark_active(hosts: &Hosts, host: HostId) -> Result<Vec<Event>, Rejection> {
    match hosts.state(host) {
        None => Err(Rejection::UnknownHost { host }),
        Some(HostState::Removed) => Err(Rejection::HostRemoved { host }),
        Some(HostState::Active) => Ok(Vec::new()),
        Some(HostState::Inactive { .. }) => Ok(vec![HostActive { host }.into()]),
    }
}

/// Decides on marking a host as inactive.
pub(crate) fn mark_inactive(
    hosts: &Hosts,
    inactive: HostInactive,
) -> Result<Vec<Event>, Rejection> {
    let host = inactive.host;
    match hosts.state(host) {
        None => Err(Rejection::UnknownHost { host }),
        Some(HostState::Removed) => Err(Rejection::HostRemoved { host }),
        Some(HostState::Inactive { .. }) => Ok(Vec::new()),
        Some(HostState::Active) => Ok(vec![inactive.into()]),
    }
}

/// Decides on a host's key. Only the host itself may announce it, and its first key fixes its
/// incarnation.
pub(crate) fn announce_key(
    hosts: &Hosts,
    origin: &Origin,
    announced: HostKeyAnnounced,
) -> Result<Vec<Event>, Rejection> {
    let HostKeyAnnounced { host, key } = announced;
    require_own_report(hosts, origin, host)?;
    let known_incarnation = hosts.member(host).and_then(|host| host.incarnation);
    if known_incarnation.is_some_and(|known_incarnation| known_incarnation != origin.incarnation) {
        return Err(Rejection::IncarnationMismatch { host });
    }
    if hosts.key(host) == Some(key) {
        return Ok(Vec::new());
    }
    Ok(vec![announced.into()])
}

/// Decides on an order that an operator gave at a host's own console, where it is in force already.
/// Only the host itself may report it. A repeated order to stop blocking is a new one, with its own
/// note.
pub(crate) fn switch(
    hosts: &Hosts,
    origin: &Origin,
    observed_at: Timestamp,
    switched: HostSwitched,
) -> Result<Vec<Event>, Rejection> {
    require_own_report(hosts, origin, switched.host)?;
    let is_new =
        switched.mode == EnforcementMode::Watch && hosts.switched_at(switched.host) < observed_at;
    if hosts.switch(switched.host) == switched.mode && !is_new {
        return Ok(Vec::new());
    }
    Ok(vec![switched.into()])
}

/// Decides on excluding a host from protection or including it again. Any host may ask for it. An
/// order that changes neither mode nor reason gives no event.
pub(crate) fn set_mode(hosts: &Hosts, order: HostModeSet) -> Result<Vec<Event>, Rejection> {
    let host = order.host;
    match hosts.state(host) {
        None => return Err(Rejection::UnknownHost { host }),
        Some(HostState::Removed) => return Err(Rejection::HostRemoved { host }),
        Some(HostState::Active | HostState::Inactive { .. }) => {}
    }
    let is_same = match (hosts.exclusion(host), order.mode) {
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
pub(crate) fn record_test(
    hosts: &Hosts,
    origin: &Origin,
    tested: ProtectionTested,
) -> Result<Vec<Event>, Rejection> {
    require_own_report(hosts, origin, tested.host)?;
    Ok(vec![tested.into()])
}

/// Decides on the observations that a host's spool dropped. Only the host itself may report them.
pub(crate) fn record_dropped_observations(
    hosts: &Hosts,
    origin: &Origin,
    dropped: SpoolDropped,
    acknowledged: OriginSequence,
) -> Result<Vec<Event>, Rejection> {
    let SpoolDropped {
        host,
        from,
        to,
        count,
    } = dropped;
    require_own_report(hosts, origin, host)?;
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
    if to <= acknowledged {
        return Ok(Vec::new());
    }
    Ok(vec![dropped.into()])
}

/// Refuses reports about other hosts, and reports of hosts outside the cluster.
pub(crate) fn require_own_report(
    hosts: &Hosts,
    origin: &Origin,
    host: HostId,
) -> Result<(), Rejection> {
    if origin.host != host {
        return Err(Rejection::SpeaksForAnother {
            host,
            speaker: origin.host,
        });
    }
    match hosts.state(host) {
        None => Err(Rejection::UnknownHost { host }),
        Some(HostState::Removed) => Err(Rejection::HostRemoved { host }),
        Some(HostState::Active | HostState::Inactive { .. }) => Ok(()),
    }
}

/// Decides on a new leader as far as the log can tell: it must belong to the cluster.
pub(crate) fn check_leadership_transfer(
    hosts: &Hosts,
    to: HostId,
) -> Result<Vec<Event>, Rejection> {
    match hosts.state(to) {
        None => Err(Rejection::UnknownHost { host: to }),
        Some(HostState::Removed) => Err(Rejection::HostRemoved { host: to }),
        Some(HostState::Active | HostState::Inactive { .. }) => Ok(Vec::new()),
    }
}
