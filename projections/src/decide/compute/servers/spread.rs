//! Spreads servers and their copies, so that the other hosts can absorb the failure of any one
//! host.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{PoolRef, ServerSpec, SnapshotPurpose, TaskKind};
use log_format::ids::{HostId, ServerId};

use super::placement::Requirements;
use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::{Compute, Server};

/// The most moves that one balance proposes, since all of them copy their data at once.
pub const MAX_BALANCE_MOVES: usize = 16;
/// The memory that is assumed for a host until it has reported its own.
const ASSUMED_MEMORY_BYTES: u64 = 64 << 30;

/// Why a server should move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoveReason {
    /// The server shares its host with a server from which it is to stay apart.
    Apart,
    /// The server is to stay together with a server on another host.
    Together,
    /// The server's host is fuller than another.
    Load,
}

impl MoveReason {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Apart => "apart",
            Self::Together => "together",
            Self::Load => "load",
        }
    }
}

/// Where servers and their copies are or are going, and the memory that they take there.
#[derive(Debug, Clone, Default)]
pub(in crate::decide::compute) struct Loads {
    hosts: BTreeMap<ServerId, HostId>,
    targets: BTreeMap<ServerId, HostId>,
    booked: BTreeMap<HostId, u64>,
    /// The memory of the first host's servers whose copies are on the second.
    standby: BTreeMap<(HostId, HostId), u64>,
    /// `apart` and `together` hold each pair in both orders, whichever server has named the other.
    apart: BTreeSet<(ServerId, ServerId)>,
    together: BTreeSet<(ServerId, ServerId)>,
}

fn paired_with(
    pairs: &BTreeSet<(ServerId, ServerId)>,
    id: ServerId,
) -> impl Iterator<Item = ServerId> {
    pairs
        .range((id, ServerId::new([0; 16]))..=(id, ServerId::new([u8::MAX; 16])))
        .map(|(_, other)| *other)
}

impl Loads {
    /// Computes the current loads. The servers of a host-local network are treated as if they were
    /// set to stay together.
    pub(in crate::decide::compute) fn of(compute: &Compute) -> Self {
        let mut loads = Self::with_explicit_affinity(compute);
        for network in compute
            .networks()
            .filter(|network| compute.is_host_local(network))
        {
            let mut servers = compute.servers_on(network).map(|server| server.id);
            let Some(first) = servers.next() else {
                continue;
            };
            loads
                .together
                .extend(servers.flat_map(|other| [(first, other), (other, first)]));
        }
        loads
    }

    fn with_explicit_affinity(compute: &Compute) -> Self {
        let mut loads = Self::default();
        for task in compute.open_tasks() {
            let Some((id, to)) = task.server().zip(task.work.target()) else {
                continue;
            };
            if task.changes_host() {
                loads.hosts.insert(id, to.host);
            } else if matches!(
                task.work,
                TaskKind::Copy {
                    purpose: SnapshotPurpose::Replica(_),
                    ..
                }
            ) {
                loads.targets.insert(id, to.host);
            }
        }
        for server in compute.servers() {
            let host = *loads.hosts.entry(server.id).or_insert(server.place.host);
            *loads.booked.entry(host).or_default() += server.profile.memory_bytes;
            let newest = compute
                .replicas(server)
                .next_back()
                .map(|point| point.place.host);
            if let Some(target) = loads.targets.get(&server.id).copied().or(newest) {
                loads.targets.insert(server.id, target);
                *loads
                    .standby
                    .entry((server.place.host, target))
                    .or_default() += server.profile.memory_bytes;
            }
            loads.add_affinities(server.id, &server.profile);
        }
        loads
    }

    fn add_affinities(&mut self, id: ServerId, spec: &ServerSpec) {
        self.apart.extend(
            spec.apart_from()
                .iter()
                .flat_map(|other| [(id, *other), (*other, id)]),
        );
        self.together.extend(
            spec.together_with()
                .iter()
                .flat_map(|other| [(id, *other), (*other, id)]),
        );
    }

    pub(in crate::decide::compute) fn booked(&self, host: HostId) -> u64 {
        self.booked.get(&host).copied().unwrap_or_default()
    }

    /// The memory booked on `host` after a failover of this server's host, including this server.
    pub(in crate::decide::compute) fn booked_after_failover(
        &self,
        server: &Server,
        host: HostId,
    ) -> u64 {
        let standby = self
            .standby
            .get(&(server.place.host, host))
            .copied()
            .unwrap_or_default();
        let is_counted = self.targets.get(&server.id) == Some(&host);
        self.booked(host)
            + standby
            + if is_counted {
                0
            } else {
                server.profile.memory_bytes
            }
    }

    /// How many servers are on a host although they are to stay apart from this one, and how many
    /// are elsewhere although they are to stay with it.
    pub(in crate::decide::compute) fn affinity_violations(
        &self,
        id: ServerId,
        host: HostId,
    ) -> (usize, usize) {
        let hosts = |pairs| paired_with(pairs, id).filter_map(|other| self.hosts.get(&other));
        (
            hosts(&self.apart)
                .filter(|host_id| **host_id == host)
                .count(),
            hosts(&self.together)
                .filter(|host_id| **host_id != host)
                .count(),
        )
    }

    /// The affinity violations after a failover to this host. Among servers that stay together, the
    /// first one chooses the host.
    pub(in crate::decide::compute) fn affinity_violations_of_copy(
        &self,
        server: &Server,
        host: HostId,
    ) -> (usize, usize) {
        let earlier_partners =
            paired_with(&self.together, server.id).filter(|other| *other < server.id);
        let on_same_host =
            earlier_partners.filter(|other| self.hosts.get(other) == Some(&server.place.host));
        let elsewhere = on_same_host.filter(|other| {
            self.targets
                .get(other)
                .is_some_and(|host_id| *host_id != host)
        });
        (
            self.affinity_violations(server.id, host).0,
            elsewhere.count(),
        )
    }

    fn move_booking(&mut self, server: &Server, to: HostId) {
        if let Some(from) = self.hosts.insert(server.id, to) {
            self.booked
                .entry(from)
                .and_modify(|bytes| *bytes -= server.profile.memory_bytes);
        }
        *self.booked.entry(to).or_default() += server.profile.memory_bytes;
    }
}

impl Compute {
    /// Converts bytes into millionths of a host's memory.
    pub(in crate::decide::compute) fn memory_share_of(&self, host: HostId, bytes: u64) -> u128 {
        let memory = self
            .capacity_of(host)
            .map_or(ASSUMED_MEMORY_BYTES, |capacity| capacity.memory_bytes);
        u128::from(bytes) * 1_000_000 / u128::from(memory.max(1))
    }

    /// The servers whose affinity settings are violated.
    pub fn misplaced_servers(&self) -> Vec<&Server> {
        let loads = Loads::with_explicit_affinity(self);
        self.servers()
            .filter(|server| loads.affinity_violations(server.id, server.place.host) != (0, 0))
            .collect()
    }

    /// The moves that satisfy the servers' affinity settings, and then even out the hosts' memory.
    pub fn balancing_moves(&self) -> Vec<(&Server, HostId, MoveReason)> {
        let busy = BTreeSet::from_iter(
            self.open_tasks()
                .filter(|task| task.run().is_none())
                .filter_map(|task| task.server()),
        );
        let can_move = |server: &&Server| {
            !busy.contains(&server.id)
                && !self.is_away(server.place.host)
                && self.taken_over_by(server.id).is_none()
                && !self
                    .networks_of(&server.profile)
                    .any(|network| self.is_host_local(network))
        };
        let places = |server: &Server| {
            let needs = self.require_similar_pool(server, Requirements::of(&server.profile));
            let others = self
                .engine_hosts()
                .filter(|host| *host != server.place.host && !self.is_draining(*host));
            Vec::from_iter(
                others
                    .filter_map(|host| self.usable_pool(host, needs))
                    .filter(|place| !self.is_nearly_full(place)),
            )
        };
        let mut movable = Vec::from_iter(
            self.servers()
                .filter(can_move)
                .map(|server| (server, places(server))),
        );
        let mut loads = Loads::of(self);
        let mut moves = Vec::new();
        while moves.len() < MAX_BALANCE_MOVES {
            let candidates = movable
                .iter()
                .flat_map(|(server, places)| places.iter().map(move |place| (*server, place)));
            let gains = candidates.filter_map(|(server, place)| {
                Some((
                    self.gain_of_move(server, place, &loads)?,
                    server,
                    place.host,
                ))
            });
            let Some((((apart, together), ..), server, to)) = gains.max_by_key(|(gain, ..)| *gain)
            else {
                break;
            };
            let reason = match (apart, together) {
                (1.., _) => MoveReason::Apart,
                (_, 1..) => MoveReason::Together,
                _ => MoveReason::Load,
            };
            loads.move_booking(server, to);
            movable.retain(|(other, _)| other.id != server.id);
            moves.push((server, to, reason));
        }
        moves
    }

    /// The benefits of a move, the most important first: fewer affinity violations, a less full
    /// host, and a target that has most of the data. `None`: the move has no benefit.
    fn gain_of_move(
        &self,
        server: &Server,
        place: &PoolRef,
        loads: &Loads,
    ) -> Option<((usize, usize), u128, bool)> {
        let from = server.place.host;
        let to = place.host;
        let before = loads.affinity_violations(server.id, from);
        let after = loads.affinity_violations(server.id, to);
        let violations_fixed = (
            before.0.checked_sub(after.0)?,
            before.1.checked_sub(after.1)?,
        );
        let shares = [
            (from, loads.booked(from)),
            (to, loads.booked(to) + server.profile.memory_bytes),
        ];
        let [source_share, target_share] =
            shares.map(|(host, bytes)| self.memory_share_of(host, bytes));
        // A move interrupts a server, so a gain of less than half of its size is not worth it.
        let is_relief = target_share + self.memory_share_of(to, server.profile.memory_bytes) / 2
            <= source_share;
        ((violations_fixed != (0, 0) || is_relief)
            && self.has_room_beside(place, &server.profile, loads.booked(to)))
        .then(|| {
            (
                violations_fixed,
                source_share.saturating_sub(target_share),
                loads.targets.get(&server.id) == Some(&to),
            )
        })
    }
}

impl Rules<'_> {
    /// Chooses the host of a new server: first by its affinity settings, then by free space in the
    /// pool, then by the lowest share of memory in use with the server added.
    pub(super) fn place_for_spread(&self, needs: Requirements<'_>) -> Option<PoolRef> {
        let mut loads = Loads::of(self.compute);
        let id = self.new_server_id();
        needs
            .must_fit
            .inspect(|spec| loads.add_affinities(id, spec));
        let memory = needs.must_fit.map_or(0, |spec| spec.memory_bytes);
        self.compute
            .engine_hosts()
            .filter_map(|host| self.place_on(host, needs).ok())
            .min_by_key(|place| {
                let host = place.host;
                let share = self
                    .compute
                    .memory_share_of(place.host, loads.booked(place.host) + memory);
                (
                    self.compute.is_away(host),
                    self.compute.would_be_isolated_on(needs.nics, host),
                    loads.affinity_violations(id, host),
                    self.compute.is_nearly_full(place),
                    share,
                )
            })
    }
}
