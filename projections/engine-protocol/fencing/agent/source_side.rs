//! The source's side: when a lease that has ended opens again, and what a standby is told.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use log_format::ids::{Epoch, ServerId};

use super::{AgentAction, Frame, Gateway, LocalServer, NoticeKind};

/// A lease opens again after so long in which the gateway has answered every question, no claim
/// has come, and no other machine has answered for the server's address.
const LISTENING_LASTS: Duration = Duration::from_secs(2);
/// How often the network is asked for that address, and how long an answer is awaited.
const ASK_INTERVAL: Duration = Duration::from_millis(400);
/// It is asked so many times, since a frame can be lost.
const QUESTIONS: u8 = 2;
/// For so long a server that is off the network counts as here, since it is about to open. After
/// that it must not hold its failover up.
const OPENS_WITHIN: Duration = Duration::from_secs(10);
/// The shortest time between two answers about one server.
const ANSWER_INTERVAL: Duration = Duration::from_millis(100);

/// The time in which nothing has spoken against opening a lease.
#[derive(Debug, Clone, Copy)]
struct Listening {
    since: Duration,
    /// The questions for the server's address in that time.
    questions: u8,
}

#[derive(Debug, Clone, Copy, Default)]
struct Server {
    listening: Option<Listening>,
    /// When the network was last asked for its address.
    asked_at: Option<Duration>,
    /// Since when standbys have been told that it is here, although it is off the network.
    promised_since: Option<Duration>,
    answered_at: Option<Duration>,
    /// The epoch of its successor.
    replaced_in: Epoch,
}

#[derive(Debug, Clone, Default)]
pub(super) struct SourceSide {
    /// It has one entry for each server that is held.
    servers: BTreeMap<ServerId, Server>,
    last_tick: Duration,
}

impl SourceSide {
    pub(super) fn is_replaced(&self, held: &LocalServer) -> bool {
        self.servers.get(&held.server).is_some_and(|server| held.gate.epoch < server.replaced_in)
    }

    pub(super) fn tick(
        &mut self,
        held: &[LocalServer],
        gateway_of: impl Fn(&str) -> Gateway,
        now: Duration,
        acts: &mut Vec<AgentAction>,
    ) {
        // A pause of the agent is no time in which it has listened.
        let was_paused = std::mem::replace(&mut self.last_tick, now) + 2 * ASK_INTERVAL < now;
        let before = std::mem::take(&mut self.servers);
        let mut has_opened = false;
        for rules in held {
            let mut server = before.get(&rules.server).copied().unwrap_or_default();
            let gateway = gateway_of(&rules.network);
            let is_open = rules.gate.is_open(now);
            let may_open = !is_open && gateway.is_reached(now) && server.replaced_in <= rules.gate.epoch;
            let quiet_since = gateway.steady_since.filter(|_| may_open).map(|at| at.max(rules.gate.claimed_at));
            server.listening = quiet_since.map(|quiet_since| {
                let unbroken = server.listening.filter(|known| !was_paused && quiet_since <= known.since);
                unbroken.unwrap_or(Listening { since: now, questions: 0 })
            });
            server.promised_since.take_if(|_| is_open);
            if server.has_listened(now) && gateway.is_fresh(now) {
                acts.push(AgentAction::Renew(rules.server, now));
                has_opened = true;
            }
            self.servers.insert(rules.server, server);
        }
        // The budget lets many servers open only one after the other. Those that wait are still here.
        for server in self.servers.values_mut().filter(|server| has_opened && server.listening.is_some()) {
            server.promised_since = None;
        }
    }

    /// The next question for the address of a server that is about to open.
    pub(super) fn ask(&mut self, held: &[LocalServer], now: Duration) -> Option<AgentAction> {
        let rank = |rules: &LocalServer| {
            let server = self.servers.get(&rules.server)?;
            let questions = server.listening?.questions;
            let is_claimed = now < rules.gate.claimed_at + ASK_INTERVAL;
            let is_due = questions < QUESTIONS && !is_claimed && server.has_waited_for_answer(now);
            is_due.then_some((Reverse(questions), server.asked_at))
        };
        let (_, own) = held.iter().filter_map(|rules| Some((rank(rules)?, rules))).min_by_key(|(rank, _)| *rank)?;
        let server = self.servers.get_mut(&own.server)?;
        server.listening.as_mut()?.questions += 1;
        server.asked_at = Some(now);
        Some(AgentAction::Send(own.network.clone(), Frame::WhoHas(own.address, None)))
    }

    /// Another machine has answered for a server's address.
    pub(super) fn note_rival(&mut self, held: &LocalServer, now: Duration) {
        if let Some(listening) = self.servers.get_mut(&held.server).and_then(|server| server.listening.as_mut())
        {
            *listening = Listening { since: now, questions: 0 };
        }
    }

    /// Takes a notice about a server, and returns whether to answer that it is here.
    pub(super) fn is_here(
        &mut self,
        held: &LocalServer,
        notice: NoticeKind, epoch: Epoch,
        is_reached: bool, now: Duration,
        acts: &mut Vec<AgentAction>,
    ) -> bool {
        let server = self.servers.entry(held.server).or_default();
        if notice == NoticeKind::Replaced {
            server.replaced_in = server.replaced_in.max(epoch);
        } else if notice == NoticeKind::Ask && held.gate.epoch < epoch {
            // The claims of a takeover that was cancelled are of no use to somebody who has recorded them.
            acts.push(AgentAction::Confirm(held.server, epoch));
        }
        let is_due = server.answered_at.is_none_or(|at| at + ANSWER_INTERVAL <= now);
        let is_here = is_due
            && is_reached
            && !held.gate.is_mute()
            && server.replaced_in <= held.gate.epoch
            && (held.gate.is_open(now) || now < *server.promised_since.get_or_insert(now) + OPENS_WITHIN);
        server.answered_at = if is_here { Some(now) } else { server.answered_at };
        is_here
    }
}

impl Server {
    fn has_waited_for_answer(&self, now: Duration) -> bool {
        self.asked_at.is_none_or(|at| at + ASK_INTERVAL <= now)
    }

    fn has_listened(&self, now: Duration) -> bool {
        self.has_waited_for_answer(now)
            && self
                .listening
                .is_some_and(|listening| listening.since + LISTENING_LASTS <= now && QUESTIONS <= listening.questions)
    }
}
