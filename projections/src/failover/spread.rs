//! Proposes the moves that satisfy the servers' affinity settings and even out the hosts' load.

use std::collections::BTreeSet;

use log_format::event::PoolRef;
use log_format::ids::HostId;

use super::Failover;
use crate::inventory::{Requirements, Server};
use crate::networks::Loads;

/// The most moves that one balance proposes, since all of them copy their data at once.
pub const MAX_BALANCE_MOVES: usize = 16;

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

impl<'a> Failover<'a> {
    /// The servers whose affinity settings are violated.
    pub fn misplaced_servers(self) -> Vec<&'a Server> {
        let loads = Loads::with_explicit_affinity(self.networks());
        self.inventory()
            .servers()
            .filter(|server| loads.affinity_violations(server.id, server.place.host) != (0, 0))
            .collect()
    }

    /// The moves that satisfy the servers' affinity settings, and then even out the hosts' memory.
    pub fn balancing_moves(self) -> Vec<(&'a Server, HostId, MoveReason)> {
        let busy = BTreeSet::from_iter(
            self.inventory()
                .open_tasks()
                .filter(|task| task.run().is_none())
                .filter_map(|task| task.server()),
        );
        let can_move = |server: &&Server| {
            !busy.contains(&server.id)
                && !self.inventory().is_away(server.place.host)
                && self.sites().taken_over_by(server.id).is_none()
                && !self
                    .networks()
                    .networks_of(&server.profile)
                    .any(|network| self.networks().is_host_local(network))
        };
        let places = |server: &Server| {
            let needs = self
                .inventory()
                .require_similar_pool(server, Requirements::of(&server.profile));
            let others = self
                .inventory()
                .engine_hosts()
                .filter(|host| *host != server.place.host && !self.inventory().is_draining(*host));
            Vec::from_iter(
                others
                    .filter_map(|host| self.networks().usable_pool(host, needs))
                    .filter(|place| !self.inventory().is_nearly_full(place)),
            )
        };
        let mut movable = Vec::from_iter(
            self.inventory()
                .servers()
                .filter(can_move)
                .map(|server| (server, places(server))),
        );
        let mut loads = Loads::of(self.networks());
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
        self,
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
            shares.map(|(host, bytes)| self.inventory().memory_share_of(host, bytes));
        // A move interrupts a server, so a gain of less than half of its size is not worth it.
        let is_relief = target_share
            + self
                .inventory()
                .memory_share_of(to, server.profile.memory_bytes)
                / 2
            <= source_share;
        ((violations_fixed != (0, 0) || is_relief)
            && self
                .inventory()
                .has_room_beside(place, &server.profile, loads.booked(to)))
        .then(|| {
            (
                violations_fixed,
                source_share.saturating_sub(target_share),
                loads.targets.get(&server.id) == Some(&to),
            )
        })
    }
}
