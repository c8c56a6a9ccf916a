//! Which tunnels between hosts are encrypted, and what the hosts have reported about them.

use std::collections::BTreeSet;

use log_format::event::{
    ComputeEvent, Encrypt, EncryptionObserved, EncryptionObstacle, EncryptionSet, Event, Feature,
    HostEncryption, KeySlot, NetworkRoutingSet, Nic, Privilege, ServerNetwork,
};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use super::{Fold, Networks, Rules};
use crate::access::forbid_unless;
use crate::common::{RefusalText, Refused};
use crate::inventory::Decided;

/// What is known of the tunnel between two hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TunnelState {
    /// Both hosts have received an answer through WireGuard, and send through it.
    Encrypted,
    /// The tunnel is not encrypted, and need not be.
    Clear,
    /// The tunnel is not encrypted, although it should be.
    Exposed,
    /// The tunnel carries no traffic.
    Down,
    /// One of the hosts does not answer.
    Unknown,
}

impl TunnelState {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Encrypted => "encrypted",
            Self::Clear => "clear",
            Self::Exposed => "exposed",
            Self::Down => "down",
            Self::Unknown => "unknown",
        }
    }
}

/// Why a host cannot encrypt, as text that follows its name, and the remedy.
pub const fn obstacle_text(obstacle: EncryptionObstacle) -> (&'static str, &'static str) {
    match obstacle {
        EncryptionObstacle::Kernel => (
            "has no WireGuard in its kernel",
            "boot it with Debian's kernel, or another from Linux 5.6 on",
        ),
        EncryptionObstacle::Program => (
            "lacks the program wg",
            "run `apt install wireguard-tools` there",
        ),
        EncryptionObstacle::Address => (
            "has its cluster address on none of its interfaces, as behind NAT",
            "give the hosts cluster addresses that their interfaces have",
        ),
    }
}

impl<'a> Networks<'a> {
    /// Which tunnels are to be encrypted.
    pub const fn encryption_mode(self) -> Encrypt {
        self.state.routes.encryption.encrypt
    }

    /// What a host has last reported of its encryption.
    pub fn encryption_of(self, host: HostId) -> Option<&'a HostEncryption> {
        self.state
            .routes
            .encrypting
            .get(&host)
            .map(|(seen, _)| seen)
    }

    /// When the newer of a host's two keys was recorded.
    pub fn key_since(self, host: HostId) -> Option<Timestamp> {
        self.state
            .routes
            .encrypting
            .get(&host)
            .map(|(_, since)| *since)
    }

    /// The generation of keys that every host should reach. A host that rotates its keys makes the
    /// others follow.
    pub fn key_generation(self) -> u32 {
        let generations = self
            .tunnel_hosts()
            .filter_map(|host| self.encryption_of(host)?.generation());
        generations.fold(self.state.routes.encryption.generation, u32::max)
    }

    /// The key slot by which one host sends to another; `None`: it sends in clear text.
    pub fn key_slot_between(self, from: HostId, to: HostId) -> Option<KeySlot> {
        self.encryption_of(from)?.key_slot_to(to)
    }

    /// Whether a host's observed encryption state should be written to the log.
    pub fn is_encryption_unrecorded(self, host: HostId, observed: &HostEncryption) -> bool {
        self.inventory().has(Feature::EncryptedTunnels)
            && self.encryption_of(host).cloned().unwrap_or_default() != *observed
    }

    /// The hosts that have tunnels as soon as a network needs them.
    pub fn tunnel_hosts(self) -> impl Iterator<Item = HostId> {
        self.inventory()
            .engine_hosts()
            .filter(move |host| !self.inventory().is_removed(*host))
    }

    /// Each pair of hosts with a tunnel, the lower id first.
    pub fn tunnels(self) -> Vec<([HostId; 2], TunnelState)> {
        if !self.all().any(|network| self.has_tunnel(network)) {
            return Vec::new();
        }
        let pairs = self
            .tunnel_hosts()
            .flat_map(|one| self.tunnel_hosts().map(move |other| [one, other]));
        pairs
            .filter(|[one, other]| one < other)
            .map(|pair| (pair, self.tunnel_state(pair)))
            .collect()
    }

    fn tunnel_state(self, [one, other]: [HostId; 2]) -> TunnelState {
        let directions = [(one, other), (other, one)];
        let is_wanted = |(from, to): (HostId, HostId)| {
            self.encryption_of(from)
                .is_some_and(|seen| seen.tunnels.iter().any(|end| end.peer == to))
        };
        if self.inventory().is_away(one) || self.inventory().is_away(other) {
            TunnelState::Unknown
        } else if directions
            .into_iter()
            .any(|(from, to)| self.unreachable_tunnel_peers(from).any(|peer| peer == to))
        {
            TunnelState::Down
        } else if directions
            .into_iter()
            .all(|(from, to)| self.key_slot_between(from, to).is_some())
        {
            TunnelState::Encrypted
        } else if directions.into_iter().any(is_wanted) {
            TunnelState::Exposed
        } else {
            TunnelState::Clear
        }
    }

    /// A peer whose tunnel lacks its required encryption, and would come into use if a server with
    /// these NICs were the first of its network on `host`.
    pub(super) fn exposed_peer(self, host: HostId, nics: &[Nic]) -> Option<HostId> {
        let addresses = nics.iter().flat_map(|nic| &nic.addresses);
        let networks = addresses.filter_map(|address| self.network(&address.network));
        networks
            .filter(|network| self.has_tunnel(network))
            .find_map(|network| {
                let hosts =
                    BTreeSet::from_iter(self.servers_on(network).map(|server| server.place.host));
                if hosts.contains(&host) {
                    return None;
                }
                hosts
                    .into_iter()
                    .find(|peer| self.tunnel_state([host, *peer]) == TunnelState::Exposed)
            })
    }

    /// The first of these hosts that cannot encrypt, and why.
    pub fn first_obstacle(
        self,
        hosts: impl IntoIterator<Item = HostId>,
    ) -> Option<(HostId, EncryptionObstacle)> {
        hosts
            .into_iter()
            .find_map(|host| Some((host, self.encryption_of(host)?.obstacle?)))
    }
}

impl Fold<'_> {
    pub(crate) fn apply_encryption(&mut self, observed: &EncryptionObserved, at: Timestamp) {
        let since = match self.state.routes.encrypting.get(&observed.host) {
            Some((before, since)) if before.keys == observed.seen.keys => *since,
            Some(_) | None => at,
        };
        self.state
            .routes
            .encrypting
            .insert(observed.host, (observed.seen.clone(), since));
    }

    pub(crate) fn apply_encryption_set(&mut self, set: &EncryptionSet) {
        self.state.routes.encryption = *set;
    }
}

impl Rules<'_> {
    pub(crate) fn set_encryption(self, encrypt: Option<Encrypt>, rotate_keys: bool) -> Decided {
        self.base.rights.require(Privilege::StorageEdit)?;
        forbid_unless(
            self.base.is_provider(),
            "only the provider changes the encryption of the tunnels",
        )?;
        let before = self.networks().state.routes.encryption;
        let mut set = EncryptionSet {
            encrypt: encrypt.unwrap_or(before.encrypt),
            ..before
        };
        if rotate_keys {
            // Two generations, so that neither key slot keeps its key.
            set.generation = self.networks().key_generation().saturating_add(2);
        }
        Ok(Vec::from_iter((set != before).then(|| set.into())))
    }

    pub(crate) fn record_encryption(self, seen: HostEncryption) -> Option<Vec<Event>> {
        let host = self.base.origin;
        self.inventory().host(host)?;
        let is_bounded = seen.keys.len() <= KeySlot::ALL.len()
            && seen.tunnels.len() <= self.inventory().engine_hosts().count();
        let should_record = is_bounded && self.networks().is_encryption_unrecorded(host, &seen);
        should_record.then(|| vec![EncryptionObserved { host, seen }.into()])
    }

    pub(super) fn require_encrypted_tunnels(
        self,
        host: HostId,
        nics: &[Nic],
    ) -> Result<(), Refused> {
        let Some(peer) = self.networks().exposed_peer(host, nics) else {
            return Ok(());
        };
        let detail = RefusalText::advised(
            format!(
                "calls between {} and {} would travel in clear text, since their tunnel is not \
                 encrypted yet",
                self.base.host_name(host),
                self.base.host_name(peer)
            ),
            "`palisade network tunnels` shows why",
        );
        Err(Refused::conflict("cannot_encrypt", detail))
    }

    /// Returns a command's events, or refuses if they create a tunnel that a host could not
    /// encrypt.
    pub(super) fn refuse_exposed_tunnel(self, events: Vec<Event>) -> Decided {
        let Some((host, obstacle)) = self
            .networks()
            .first_obstacle(self.networks().tunnel_hosts())
        else {
            return Ok(events);
        };
        if self.networks().encryption_mode() == Encrypt::Never || !self.makes_tunnel(&events) {
            return Ok(events);
        }
        let (obstacle_description, remedy) = obstacle_text(obstacle);
        let fault = format!(
            "the tunnels of this network must be encrypted, but {} {obstacle_description}",
            self.base.host_name(host)
        );
        let remedy = format!(
            "{remedy}, or accept clear text with `palisade network tunnels --encrypt never`"
        );
        let detail: RefusalText = if !self.base.is_provider() {
            "a host cannot encrypt the tunnels of this network; ask your provider".into()
        } else if obstacle == EncryptionObstacle::Program {
            // Only a shell can install the program, so every client shows this advice.
            format!("{fault}; {remedy}").into()
        } else {
            RefusalText::advised(fault, remedy)
        };
        Err(Refused::conflict("cannot_encrypt", detail))
    }

    /// Whether these events create a tunnel. For a bridge with a custom name, only the hosts'
    /// reports show whether they create it.
    fn makes_tunnel(self, events: &[Event]) -> bool {
        let mut has_default_bridge = false;
        for event in events {
            let Event::Compute(event) = event else {
                continue;
            };
            if let ComputeEvent::NetworkDefined(defined) = &**event {
                has_default_bridge =
                    defined.network.bridge == ServerNetwork::default_bridge(&defined.network.name);
            }
            let ComputeEvent::NetworkRoutingSet(NetworkRoutingSet { name, routing }) = &**event
            else {
                continue;
            };
            let gets_own_bridges = match self.networks().network(name) {
                Some(known) => {
                    self.networks().is_cluster_internal(known) == Some(true)
                        && !self.networks().has_tunnel(known)
                }
                None => routing.is_routed || has_default_bridge,
            };
            if routing.spans && gets_own_bridges {
                return true;
            }
        }
        false
    }
}
