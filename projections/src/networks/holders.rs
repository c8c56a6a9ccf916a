//! Which host holds each address that a route or a hook moves.
//!
//! An address that servers share leaves its host only when none of them may run there. So the stop
//! or the lease that precedes a server's start elsewhere also ends that host's announcement.

use std::collections::BTreeSet;
use std::net::IpAddr;

use engine_protocol::HookResult;
use log_format::event::{
    AddressRouted, ComputeEvent, Condition, Event, Forwards, HookLimitFound, NetworkRoutingSet,
    NicAddress,
};
use log_format::ids::{HostId, ServerId};

use super::state::Holder;
use super::{Fold, Networks, Rules};
use crate::inventory::Server;

/// The most characters of a hook's error that the log keeps.
const MAX_PROBLEM_CHARACTERS: usize = 300;

const fn may_run(server: &Server) -> bool {
    match server.condition.0 {
        Condition::Running(_) => true,
        Condition::Stopped(_) => server.is_on,
        Condition::Failed(_) => false,
    }
}

impl<'a> Networks<'a> {
    /// The addresses that a route or a hook moves, each with its host.
    pub fn holders(self) -> impl Iterator<Item = (IpAddr, &'a Holder)> {
        self.state
            .routes
            .holders
            .iter()
            .map(|(address, holder)| (*address, holder))
    }

    /// The host that gets the packets for these forwards.
    pub fn forwarding_host(self, forwards: &Forwards) -> Option<HostId> {
        forwards.host.or_else(|| {
            Some(
                self.state
                    .routes
                    .holders
                    .get(&forwards.outside.address)?
                    .host,
            )
        })
    }

    /// Whether a hook's result should be written to the log: only a success or a first failure is.
    pub fn is_hook_result_unrecorded(self, host: HostId, result: &HookResult) -> bool {
        self.state
            .routes
            .holders
            .get(&result.address)
            .is_some_and(|holder| {
                (holder.host, holder.generation) == (host, result.generation)
                    && holder
                        .hook
                        .as_ref()
                        .is_none_or(|known| known.is_err() && result.problem.is_none())
            })
    }

    /// The rate limit of the provider behind a hook, in requests an hour: the lowest that any
    /// host's file declares.
    pub fn hook_limit(self, hook: &str) -> Option<u32> {
        self.state.routes.limits.get(hook)?.values().min().copied()
    }

    /// How many other hosts are retrying a failed hook.
    pub fn others_with_failing_hooks(self, host: HostId) -> u32 {
        let failing = self
            .state
            .routes
            .holders
            .values()
            .filter(|holder| matches!(holder.hook, Some(Err(_))));
        let others = failing
            .map(|holder| holder.host)
            .filter(|host_id| *host_id != host && !self.inventory().is_away(*host_id));
        let count = BTreeSet::from_iter(others).len();
        count.try_into().unwrap_or(u32::MAX)
    }

    /// Whether the rate limit that a host's hook declares should be written to the log.
    pub fn is_hook_limit_unrecorded(self, host: HostId, hook: &str, limit: Option<u32>) -> bool {
        let known = self
            .state
            .routes
            .limits
            .get(hook)
            .and_then(|by_host| by_host.get(&host));
        known.copied() != limit
    }
}

impl Fold<'_> {
    pub(crate) fn apply_hook_limit(&mut self, found: &HookLimitFound) {
        let by_host = self
            .state
            .routes
            .limits
            .entry(found.hook.clone())
            .or_default();
        by_host.remove(&found.host);
        by_host.extend(found.requests_an_hour.map(|limit| (found.host, limit)));
        self.state
            .routes
            .limits
            .retain(|_, by_host| !by_host.is_empty());
    }

    pub(crate) fn apply_address_routed(&mut self, routed: &AddressRouted) {
        let result = routed.problem.clone().map_or(Ok(()), Err);
        self.state
            .routes
            .holders
            .entry(routed.address)
            .and_modify(|holder| holder.hook = Some(result));
    }

    pub(crate) fn apply_routing(
        &mut self,
        NetworkRoutingSet { name, routing }: &NetworkRoutingSet,
    ) {
        let before = self
            .state
            .routes
            .networks
            .insert(name.to_ascii_lowercase(), routing.clone());
        if routing.is_routed {
            self.bridges_mut(name).is_own = Some(true);
        }
        let has_other_hook = before.and_then(|before| before.on_move) != routing.on_move;
        if has_other_hook
            && let Some(range) = self.networks().network(name).map(|network| network.range)
        {
            self.run_hooks_again(|address, _| range.contains(&address));
            for id in Vec::from_iter(self.inventory().server_ids()) {
                self.update_holders_of(id);
            }
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "few events move an address")]
    pub(crate) fn update_holders(&mut self, event: &ComputeEvent) {
        let id = match event {
            ComputeEvent::ServerAdded(added) => added.server,
            ComputeEvent::ServerChanged(changed) => changed.server,
            ComputeEvent::ServerMoved(moved) => moved.subject.id,
            ComputeEvent::ServerPowerSet(set) => set.subject.id,
            ComputeEvent::ServerObserved(observed) => observed.subject.id,
            ComputeEvent::ForwardSet(set) => set.subject.id,
            ComputeEvent::ServerRemoved(removed) => removed.subject.id,
            ComputeEvent::HostReplaced(replaced) => {
                let moved = Vec::from_iter(
                    self.inventory()
                        .servers()
                        .filter(|server| server.place.host == replaced.host)
                        .map(|server| server.id),
                );
                for id in moved {
                    self.update_holders_of(id);
                }
                return;
            }
            // A site may have taken the address.
            ComputeEvent::ServerLocationSet(set) => {
                return self.run_hooks_again(|_, holder| holder.server == set.subject.id);
            }
            _ => return,
        };
        self.update_holders_of(id);
    }

    /// Forgets the hook results of the affected addresses, so that their hosts run the hooks again.
    pub(crate) fn run_hooks_again(&mut self, is_affected: impl Fn(IpAddr, &Holder) -> bool) {
        let generation = self.inventory().revision();
        for (_, holder) in self
            .state
            .routes
            .holders
            .iter_mut()
            .filter(|(address, holder)| is_affected(**address, holder))
        {
            holder.generation = generation;
            holder.hook = None;
        }
    }

    /// Chooses the holder again for each movable address that a server has, or has held until now.
    fn update_holders_of(&mut self, id: ServerId) {
        let is_movable = |address: &&NicAddress| {
            let routing = self
                .state
                .routes
                .networks
                .get(&address.network.to_ascii_lowercase());
            routing.is_some_and(|routing| routing.is_routed || routing.on_move.is_some())
        };
        let addresses = self
            .inventory()
            .server(id)
            .into_iter()
            .flat_map(|server| server.profile.addresses());
        let movable = Vec::from_iter(addresses.filter(is_movable).map(|address| address.address));
        let outside = self
            .networks()
            .forwards_of(id)
            .filter(|forwards| forwards.host.is_none())
            .map(|forwards| forwards.outside.address);
        let held_addresses = self
            .networks()
            .holders()
            .filter(|(_, holder)| holder.server == id)
            .map(|(address, _)| address);
        for address in Vec::from_iter(held_addresses.chain(outside).chain(movable.iter().copied()))
        {
            let before = self.state.routes.holders.remove(&address);
            let is_elsewhere = |server: &Server| {
                before
                    .as_ref()
                    .is_none_or(|before| before.host != server.place.host)
            };
            // The host may not know yet that its server has lost its forwards.
            let previous_server = before
                .as_ref()
                .and_then(|before| self.inventory().server(before.server));
            let unconfirmed = previous_server
                .filter(|server| !is_elsewhere(server) && may_run(server) && !server.is_reconciled);
            let forwards_from_address = |server: &&Server| {
                server
                    .forwards()
                    .is_some_and(|forwards| forwards.outside.address == address)
            };
            let chosen = match movable.contains(&address) {
                true => self.inventory().server(id),
                false if unconfirmed.is_some() => unconfirmed,
                false => self
                    .inventory()
                    .servers()
                    .filter(forwards_from_address)
                    .min_by_key(|server| {
                        (
                            !may_run(server) || self.networks().inside_address(server).is_none(),
                            is_elsewhere(server),
                            self.inventory().is_away(server.place.host),
                        )
                    }),
            };
            let Some(server) = chosen else { continue };
            let holder = match before.filter(|before| before.host == server.place.host) {
                Some(before) => Holder {
                    server: server.id,
                    ..before
                },
                None => Holder {
                    host: server.place.host,
                    server: server.id,
                    generation: self.inventory().revision(),
                    hook: None,
                },
            };
            self.state.routes.holders.insert(address, holder);
        }
    }
}

impl Rules<'_> {
    pub(crate) fn record_hook_limit(self, hook: String, limit: Option<u32>) -> Option<Vec<Event>> {
        let host = self.base.origin;
        let is_named = self
            .networks()
            .state
            .routes
            .networks
            .values()
            .any(|network| network.on_move.as_ref() == Some(&hook));
        (is_named && self.networks().is_hook_limit_unrecorded(host, &hook, limit)).then(|| {
            vec![
                HookLimitFound {
                    host,
                    hook,
                    requests_an_hour: limit,
                }
                .into(),
            ]
        })
    }

    pub(crate) fn record_hook(self, result: HookResult) -> Option<Vec<Event>> {
        let host = self.base.origin;
        self.networks()
            .is_hook_result_unrecorded(host, &result)
            .then(|| {
                let problem = result
                    .problem
                    .map(|text| text.chars().take(MAX_PROBLEM_CHARACTERS).collect());
                vec![
                    AddressRouted {
                        address: result.address,
                        host,
                        problem,
                    }
                    .into(),
                ]
            })
    }
}
