//! The side of the host that runs a server: when an ended lease reopens, and how a standby's
//! notices are answered.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use log_format::ids::{Epoch, ServerId};

use super::{AgentAction, Frame, Gateway, LocalServer, NoticeKind};

/// A lease reopens after this long in which the gateway has answered every probe, no claim has
/// arrived, and no other machine has answered for the server's address.
const LISTENING_PERIOD: Duration = Duration::from_secs(2);
/// How often the server's address is probed for a duplicate, and how long an answer is awaited.
const ASK_INTERVAL: Duration = Duration::from_millis(400);
/// The number of probes for a duplicate address. One is not enough, since a frame can be lost.
const DUPLICATE_PROBES: u8 = 2;
/// For this long a server that is off the network is reported as `Here`, since its lease is about
/// to reopen. After that it must not delay its failover.
const OPENS_WITHIN: Duration = Duration::from_secs(10);
/// The shortest time between two answers about one server.
const ANSWER_INTERVAL: Duration = Duration::from_millis(100);

/// An unbroken period in which nothing has prevented reopening a lease.
#[derive(Debug, Clone, Copy)]
struct Listening {
    since: Duration,
    /// The number of probes for the server's address in that period.
    probes_sent: u8,
}

#[derive(Debug, Clone, Copy, Default)]
struct Server {
    listening: Option<Listening>,
    /// When the server's address was last probed for a duplicate.
    probed_at: Option<Duration>,
    /// Since when the server has been reported as `Here` although it is off the network.
    reported_here_since: Option<Duration>,
    answered_at: Option<Duration>,
    /// The epoch in which another host took the server over.
    replaced_in: Epoch,
}

#[derive(Debug, Clone, Default)]
pub(super) struct SourceSide {
    /// One entry for each local server.
    servers: BTreeMap<ServerId, Server>,
    last_tick: Duration,
}

impl SourceSide {
    pub(super) fn is_replaced(&self, local: &LocalServer) -> bool {
        self.servers
            .get(&local.server)
            .is_some_and(|server| local.gate.epoch < server.replaced_in)
    }

    pub(super) fn tick(
        &mut self,
        local_servers: &[LocalServer],
        gateway_of: impl Fn(&str) -> Gateway,
        now: Duration,
        actions: &mut Vec<AgentAction>,
    ) {
        // Time in which the agent was paused does not count as listening.
        let was_paused = std::mem::replace(&mut self.last_tick, now) + 2 * ASK_INTERVAL < now;
        let old_servers = std::mem::take(&mut self.servers);
        let mut has_opened = false;
        for local in local_servers {
            let mut server = old_servers.get(&local.server).copied().unwrap_or_default();
            let gateway = gateway_of(&local.network);
            let is_open = local.gate.is_open(now);
            let may_open =
                !is_open && gateway.is_reachable(now) && server.replaced_in <= local.gate.epoch;
            let quiet_since = if may_open {
                gateway.steady_since.map(|at| at.max(local.gate.claimed_at))
            } else {
                None
            };
            server.listening = quiet_since.map(|quiet_since| {
                let unbroken = server
                    .listening
                    .filter(|listening| !was_paused && quiet_since <= listening.since);
                unbroken.unwrap_or(Listening {
                    since: now,
                    probes_sent: 0,
                })
            });
            if is_open {
                server.reported_here_since = None;
            }
            if server.is_ready_to_reopen(now) && gateway.is_fresh(now) {
                actions.push(AgentAction::Renew(local.server, now));
                has_opened = true;
            }
            self.servers.insert(local.server, server);
        }
        // The budget makes many leases reopen one after the other. Servers that are still waiting
        // continue to be reported as `Here`.
        for server in self
            .servers
            .values_mut()
            .filter(|server| has_opened && server.listening.is_some())
        {
            server.reported_here_since = None;
        }
    }

    /// Returns the next probe for the address of a server whose lease is about to reopen.
    pub(super) fn next_duplicate_probe(
        &mut self,
        local_servers: &[LocalServer],
        now: Duration,
    ) -> Option<AgentAction> {
        let rank = |local: &LocalServer| {
            let server = self.servers.get(&local.server)?;
            let probes_sent = server.listening?.probes_sent;
            let is_claimed = now < local.gate.claimed_at + ASK_INTERVAL;
            let is_due =
                probes_sent < DUPLICATE_PROBES && !is_claimed && server.has_waited_for_answer(now);
            is_due.then_some((Reverse(probes_sent), server.probed_at))
        };
        let (_, next) = local_servers
            .iter()
            .filter_map(|local| Some((rank(local)?, local)))
            .min_by_key(|(rank, _)| *rank)?;
        let server = self.servers.get_mut(&next.server)?;
        server.listening.as_mut()?.probes_sent += 1;
        server.probed_at = Some(now);
        Some(AgentAction::Send(
            next.network.clone(),
            Frame::WhoHas(next.address, None),
        ))
    }

    /// Records that another machine has answered for a server's address.
    pub(super) fn record_duplicate_address(&mut self, local: &LocalServer, now: Duration) {
        if let Some(listening) = self
            .servers
            .get_mut(&local.server)
            .and_then(|server| server.listening.as_mut())
        {
            *listening = Listening {
                since: now,
                probes_sent: 0,
            };
        }
    }

    /// Handles a notice about a server, and returns whether to answer with `Here`.
    pub(super) fn handle_notice(
        &mut self,
        local: &LocalServer,
        notice: NoticeKind,
        epoch: Epoch,
        is_gateway_reached: bool,
        now: Duration,
        actions: &mut Vec<AgentAction>,
    ) -> bool {
        let server = self.servers.entry(local.server).or_default();
        if notice == NoticeKind::Replaced {
            server.replaced_in = server.replaced_in.max(epoch);
        } else if notice == NoticeKind::Ask && local.gate.epoch < epoch {
            // Confirming the epoch keeps recorded claims of a cancelled takeover from being
            // replayed.
            actions.push(AgentAction::Confirm(local.server, epoch));
        }
        let is_due = server
            .answered_at
            .is_none_or(|at| at + ANSWER_INTERVAL <= now);
        let is_here = is_due
            && is_gateway_reached
            && !local.gate.is_mute()
            && server.replaced_in <= local.gate.epoch
            && (local.gate.is_open(now)
                || now < *server.reported_here_since.get_or_insert(now) + OPENS_WITHIN);
        server.answered_at = if is_here {
            Some(now)
        } else {
            server.answered_at
        };
        is_here
    }
}

impl Server {
    fn has_waited_for_answer(&self, now: Duration) -> bool {
        self.probed_at.is_none_or(|at| at + ASK_INTERVAL <= now)
    }

    fn is_ready_to_reopen(&self, now: Duration) -> bool {
        self.has_waited_for_answer(now)
            && self.listening.is_some_and(|listening| {
                listening.since + LISTENING_PERIOD <= now
                    && listening.probes_sent >= DUPLICATE_PROBES
            })
    }
}
