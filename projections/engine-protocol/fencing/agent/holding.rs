//! The source's side: when a lease that has ended opens again, and what a standby is told.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::ids::{Epoch, VpsId};

use super::{Act, Frame, Gateway, Held, Notice};

/// A lease opens again after so long in which the gateway has answered every question, no claim
/// has come, and no other machine has answered for the server's address.
const LISTENING_LASTS: Duration = Duration::from_secs(2);
/// How often the network is asked for that address.
const ASK_INTERVAL: Duration = Duration::from_millis(400);
/// For so long a server that is off the network counts as here, since it is about to open. After
/// that it must not hold its failover up.
const OPENS_WITHIN: Duration = Duration::from_secs(10);
/// The shortest time between two answers about one server.
const ANSWER_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, Default)]
struct Server {
    /// Since when nobody else has answered for its address, and when that was last asked.
    listening: Option<(Duration, Duration)>,
    /// Since when standbys have been told that it is here, although it is off the network.
    promised_since: Option<Duration>,
    answered_at: Option<Duration>,
    /// The epoch of its successor.
    replaced_in: Epoch,
}

/// It has one entry for each server that is held.
#[derive(Debug, Clone, Default)]
pub(super) struct Holding(BTreeMap<VpsId, Server>);

impl Holding {
    pub(super) fn is_replaced(&self, held: &Held) -> bool {
        self.0.get(&held.vps).is_some_and(|server| held.gate.epoch < server.replaced_in)
    }

    pub(super) fn tick(
        &mut self,
        held: &[Held],
        gateway_of: impl Fn(&str) -> Gateway,
        now: Duration,
        acts: &mut Vec<Act>,
    ) {
        let before = std::mem::take(&mut self.0);
        for own in held {
            let mut server = before.get(&own.vps).copied().unwrap_or_default();
            let gateway = gateway_of(&own.network);
            let steady_since = gateway.steady_since.filter(|_| gateway.is_reached(now));
            match steady_since {
                _ if own.gate.is_open(now) => (server.listening, server.promised_since) = (None, None),
                Some(steady_since) if server.replaced_in <= own.gate.epoch => {
                    server.listen(own, steady_since, now, acts);
                }
                Some(_) | None => server.listening = None,
            }
            self.0.insert(own.vps, server);
        }
    }

    /// Another machine has answered for a server's address.
    pub(super) fn note_rival(&mut self, held: &Held, now: Duration) {
        if let Some((since, _)) = self.0.get_mut(&held.vps).and_then(|server| server.listening.as_mut()) {
            *since = now;
        }
    }

    /// Takes a notice about a server, and returns whether to answer that it is here.
    pub(super) fn is_here(
        &mut self,
        held: &Held,
        (notice, epoch): (Notice, Epoch),
        (is_reached, now): (bool, Duration),
        acts: &mut Vec<Act>,
    ) -> bool {
        let server = self.0.entry(held.vps).or_default();
        if notice == Notice::Replaced {
            server.replaced_in = server.replaced_in.max(epoch);
        } else if notice == Notice::Ask && held.gate.epoch < epoch {
            // The claims of a takeover that was cancelled are of no use to somebody who has recorded them.
            acts.push(Act::Confirm(held.vps, epoch));
        }
        let is_due = server.answered_at.is_none_or(|at| at + ANSWER_INTERVAL <= now);
        let is_here = is_due
            && is_reached
            && server.replaced_in <= held.gate.epoch
            && (held.gate.is_open(now) || now < *server.promised_since.get_or_insert(now) + OPENS_WITHIN);
        server.answered_at = if is_here { Some(now) } else { server.answered_at };
        is_here
    }
}

impl Server {
    fn listen(&mut self, held: &Held, steady_since: Duration, now: Duration, acts: &mut Vec<Act>) {
        let is_new = self.listening.is_none();
        let (since, asked_at) = self.listening.get_or_insert((now, now));
        // A pause of the agent is no time in which it has listened.
        if *asked_at + 2 * ASK_INTERVAL < now {
            *since = now;
        }
        let quiet_since = steady_since.max(*since).max(held.gate.claimed_at);
        if quiet_since + LISTENING_LASTS <= now {
            acts.push(Act::Renew(held.vps, now));
        } else if is_new || *asked_at + ASK_INTERVAL <= now {
            *asked_at = now;
            acts.push(Act::Send(held.network.clone(), Frame::WhoHas(held.address, None)));
        }
    }
}
