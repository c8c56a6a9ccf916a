//! Hands over a host's knowledge of a server's phones, calls and trunks. That state is kept in
//! memory, and every host that could receive the server polls for it. Once the server has arrived,
//! its new host asks a last time.
//!
//! The state outlasts a server's removal for a while. A server that is restored at the same address
//! has another id, and its host asks all others, so that it can wake the phones of a host that has
//! died.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Mutex;
use std::time::Duration;

use data_encoding::BASE64;
use log_format::ids::{HostId, ServerId};
use projections::inventory::Server;
use projections::model::Compute;

use super::copy_holders::{host_to_copy_from, poll_interval};
use crate::runtime::handle::HostHandle;
use crate::runtime::health::phones::addresses_of;
use crate::runtime::locks::lock;
use crate::runtime::sensing::sensor::SensorState;

/// How long a server that has arrived waits for the last answer of its former host.
const LAST_ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait for a former host that is alive but may be busy. It covers the timeouts of two
/// requests.
const BUSY_HOST_TIMEOUT: Duration = Duration::from_secs(12);
/// How long the phone state of a removed server is kept. By then its phones have registered again.
const REMOVED_STATE_RETENTION: Duration = Duration::from_secs(3_600);
/// The most bytes of state in one answer. With its encoding, that fits into a message.
const MAX_ANSWER_BYTES: usize = 700_000;
/// The most bytes of phone state that a host keeps for other hosts' servers.
const MAX_KEPT_BYTES: usize = 64 << 20;

/// A server and its state in Base64. The state is empty if nothing is known, or if it is too large.
pub(crate) type Exported = (ServerId, String);

/// Exports the states of as many of these servers as fit. A server that is not in this host's log
/// yet is skipped.
pub(crate) fn export(
    host: &HostHandle,
    phone_states: &Mutex<PhoneStateCache>,
    sensors: &SensorState,
    servers: &[ServerId],
) -> Vec<Exported> {
    let mut bytes_left = MAX_ANSWER_BYTES;
    let mut answer = Vec::new();
    for id in servers {
        let (addresses, left) = {
            let compute = &host.views().compute;
            let Some(server) = compute.inventory().server(*id) else {
                continue;
            };
            let may_inherit =
                server.place.host != host.identity.host && server.former_place.is_none();
            let inherited = if may_inherit {
                lock(phone_states).inherited_state(compute, server)
            } else {
                None
            };
            (addresses_of(server), inherited)
        };
        let bytes = left
            .or_else(|| sensors.export(&addresses))
            .filter(|bytes| bytes.len() <= MAX_ANSWER_BYTES);
        let Some(left) = bytes_left.checked_sub(bytes.as_ref().map_or(0, Vec::len)) else {
            break;
        };
        bytes_left = left;
        answer.push((*id, BASE64.encode(&bytes.unwrap_or_default())));
    }
    answer
}

#[derive(Default)]
struct CachedState {
    /// When the last answered request for this server was sent, by the monotonic clock.
    asked_at: Option<Duration>,
    /// When the server arrived at this host.
    arrived_at: Option<Duration>,
    /// When the server was first missing from the log.
    removed_at: Option<Duration>,
    addresses: Vec<IpAddr>,
    /// For a restored server that has arrived: the hosts that have answered without any state.
    hosts_without_state: Option<BTreeSet<HostId>>,
    bytes: Vec<u8>,
}

/// The states that other hosts have sent for the servers that could move here.
#[derive(Default)]
pub(crate) struct PhoneStateCache {
    states: BTreeMap<ServerId, CachedState>,
    /// This host's servers at the last poll; `None` before the first.
    local_servers: Option<BTreeSet<ServerId>>,
}

impl PhoneStateCache {
    /// Records the servers that have arrived, and forgets those that cannot arrive any more.
    pub(super) fn track_arrivals(&mut self, compute: &Compute, local_host: HostId, now: Duration) {
        let local_servers = || {
            compute
                .inventory()
                .servers()
                .filter(|server| server.place.host == local_host)
        };
        let is_new = |server: &&Server| {
            self.local_servers
                .as_ref()
                .is_some_and(|servers| !servers.contains(&server.id))
        };
        for server in Vec::from_iter(local_servers().filter(is_new)) {
            let arrived_at = Some(now);
            if server.former_place.is_some() {
                self.states.entry(server.id).or_default().arrived_at = arrived_at;
            } else if server.is_restored() || self.states.contains_key(&server.id) {
                let state = match self.inherited_state(compute, server) {
                    Some(bytes) => CachedState {
                        asked_at: arrived_at,
                        bytes,
                        ..CachedState::default()
                    },
                    None => CachedState {
                        hosts_without_state: Some(BTreeSet::new()),
                        ..CachedState::default()
                    },
                };
                self.states.insert(
                    server.id,
                    CachedState {
                        arrived_at,
                        ..state
                    },
                );
            }
        }
        self.local_servers = Some(local_servers().map(|server| server.id).collect());
        self.states.retain(|id, state| {
            let Some(server) = compute.inventory().server(*id) else {
                state.arrived_at = None;
                return !state.bytes.is_empty()
                    && now < *state.removed_at.get_or_insert(now) + REMOVED_STATE_RETENTION;
            };
            state.removed_at = None;
            state.addresses = addresses_of(server);
            if server.place.host != local_host {
                state.arrived_at = None;
                state.hosts_without_state = None;
            }
            state.arrived_at.is_some() || poll_interval(compute, local_host, server).is_some()
        });
    }

    /// Returns the newest phone state of a removed server that had one of this server's addresses.
    fn inherited_state(&self, compute: &Compute, server: &Server) -> Option<Vec<u8>> {
        let addresses = addresses_of(server);
        let is_inheritable = |(id, state): &(&ServerId, &CachedState)| {
            !state.bytes.is_empty()
                && state
                    .addresses
                    .iter()
                    .any(|address| addresses.contains(address))
                && (state.removed_at.is_some() || compute.inventory().server(**id).is_none())
        };
        self.states
            .iter()
            .filter(is_inheritable)
            .max_by_key(|(_, state)| state.asked_at)
            .map(|(_, state)| state.bytes.clone())
    }

    /// Removes and returns the states of the servers that have arrived at this host.
    pub(crate) fn take_arrived(
        &mut self,
        compute: &Compute,
        local_host: HostId,
        now: Duration,
    ) -> Vec<(ServerId, Vec<u8>)> {
        self.track_arrivals(compute, local_host, now);
        let is_complete = |id: &ServerId, state: &mut CachedState| {
            state.arrived_at.is_some_and(|at| {
                Some(at) <= state.asked_at
                    || at + last_answer_timeout(compute, local_host, *id) <= now
            })
        };
        self.states
            .extract_if(.., is_complete)
            .map(|(id, state)| (id, state.bytes))
            .collect()
    }

    /// Whether a server has arrived and its state has not.
    pub(crate) fn awaits_state_of(&self, id: ServerId) -> bool {
        self.states
            .get(&id)
            .is_some_and(|state| state.arrived_at.is_some())
    }

    /// Returns the servers whose state must be requested now, grouped by the host to ask, with the
    /// oldest state first. `others` are the hosts that can answer.
    pub(super) fn due(
        &mut self,
        compute: &Compute,
        local_host: HostId,
        others: &[HostId],
        now: Duration,
    ) -> BTreeMap<HostId, Vec<ServerId>> {
        let mut by_host = BTreeMap::<_, Vec<_>>::new();
        for (id, state) in &mut self.states {
            let Some(tried) = &state.hosts_without_state else {
                continue;
            };
            let mut untried = others
                .iter()
                .filter(|host| !tried.contains(host))
                .peekable();
            state.asked_at = untried.peek().is_none().then_some(now);
            for host in untried {
                by_host.entry(*host).or_default().push(*id);
            }
        }
        let asked_at =
            |server: &Server| self.states.get(&server.id).and_then(|state| state.asked_at);
        let is_due = |server: &&Server| {
            let is_old = |pause| asked_at(server).is_none_or(|at| at + pause <= now);
            self.awaits_state_of(server.id)
                || (server.is_on && poll_interval(compute, local_host, server).is_some_and(is_old))
        };
        let mut due = Vec::from_iter(compute.inventory().servers().filter(is_due));
        due.sort_by_key(|server| (!self.awaits_state_of(server.id), asked_at(server)));
        for (host, server) in due
            .into_iter()
            .filter_map(|server| Some((host_to_copy_from(compute, local_host, server)?, server)))
        {
            by_host.entry(host).or_default().push(server.id);
        }
        by_host
    }

    /// Stores the answer to a request that was sent at `asked_at`. An empty answer replaces
    /// nothing, since its host may just have restarted.
    pub(super) fn store_answer(&mut self, from: HostId, answer: Vec<Exported>, asked_at: Duration) {
        let mut total_bytes: usize = self.states.values().map(|state| state.bytes.len()).sum();
        for (id, text) in answer {
            let state = self.states.entry(id).or_default();
            let bytes = BASE64.decode(text.as_bytes()).unwrap_or_default();
            if bytes.is_empty()
                && let Some(tried) = state.hosts_without_state.as_mut()
            {
                tried.insert(from);
                continue;
            }
            // For a restored server, any answer counts as the final one, even if it was requested
            // just before the arrival.
            let complete_at = state.hosts_without_state.take().and(state.arrived_at);
            state.asked_at = state.asked_at.max(complete_at).max(Some(asked_at));
            let new_total = total_bytes - state.bytes.len() + bytes.len();
            if !bytes.is_empty() && new_total <= MAX_KEPT_BYTES {
                total_bytes = new_total;
                state.bytes = bytes;
            }
        }
    }
}

/// How long a server that has arrived waits for the last answer.
fn last_answer_timeout(compute: &Compute, local_host: HostId, id: ServerId) -> Duration {
    let arrival = compute.inventory().last_move_of(id);
    let Some(server) = compute.inventory().server(id) else {
        return Duration::ZERO;
    };
    match host_to_copy_from(compute, local_host, server) {
        None if server.former_place.is_none() => BUSY_HOST_TIMEOUT,
        None => Duration::ZERO,
        Some(_) if arrival.is_some_and(|task| task.target_owns_server()) => BUSY_HOST_TIMEOUT,
        Some(_) => LAST_ANSWER_TIMEOUT,
    }
}
