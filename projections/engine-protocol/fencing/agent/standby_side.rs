//! The standby's side: whether a server of another host answers, and when claims have fenced it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::ids::{Epoch, HostId, ServerId};

use super::{AgentAction, Frame, Gateway, NoticeKind, ServerStatus};
use crate::fencing::{WatchMode, WatchStatus, SipTarget, WatchedServer};

/// The time between two claims. One frame of a call renews a lease, so claims must be dense.
pub const CLAIM_INTERVAL: Duration = Duration::from_millis(10);
/// A source that hears the gateway often enough to keep its lease for so long hears a claim, too.
pub const CLAIMS_LAST: Duration = Duration::from_secs(7);
/// No shorter silence leads to a failover: 10 s without any link, and the time to be heard again.
pub const SILENCE_LASTS: Duration = Duration::from_millis(10_300);
/// After so long without an answer, a server is silent.
const SILENT_AFTER: Duration = Duration::from_secs(2);
/// A longer pause between two claims begins their count again.
const LONGEST_PAUSE: Duration = Duration::from_millis(600);
/// How often a server's host is asked. Claims come as seldom once they have fenced the server.
const ASK_INTERVAL: Duration = Duration::from_millis(200);
/// After so long without its agent's answer, the server itself is asked.
const AGENT_ANSWERS_WITHIN: Duration = Duration::from_millis(500);
/// How often it is asked then, as far as the budget allows, and how long an answer is awaited.
const ARP_INTERVAL: Duration = Duration::from_millis(400);
/// How often it is asked once it has been silent for long, and what is long.
const SELDOM: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(30));
/// Silence takes so many questions without an answer.
const MISSES: usize = 3;

/// Who has answered for a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AnsweredBy {
    /// The fence agent of its host.
    Agent,
    /// Its kernel, or its PBX.
    Server,
}

/// What the watched servers of one host have in common.
#[derive(Debug, Clone, Copy, Default)]
struct Holder {
    /// Whether one of them has answered without the agent. Some may then run while others do not.
    is_alive: bool,
    has_answered_lately: bool,
    misses: usize,
}

impl Holder {
    /// The budget cannot ask for each server of a dead host in time, so a few stand for all.
    const fn is_silent(self) -> bool {
        !self.is_alive && !self.has_answered_lately && MISSES <= self.misses
    }

    const fn is_undecided(self) -> bool {
        !self.is_alive && self.misses < MISSES
    }
}

#[derive(Debug, Clone)]
struct Server {
    order: WatchedServer,
    /// Since when it has been asked in vain, while the gateway answered.
    unanswered_since: Duration,
    /// When it last answered, and how.
    answer: Option<(Duration, AnsweredBy)>,
    /// From when on it is asked itself.
    arp_from: Duration,
    asked_at: Option<Duration>,
    /// Whether that question waits for its answer, and how many have got none.
    is_awaited: bool,
    misses: usize,
    /// Whether the standby reached the gateway at the last tick, and what it knew of the host.
    is_reached: bool,
    holder: Holder,
    /// Since when it is claimed without a pause, and when it last was.
    claims: Option<(Duration, Duration)>,
}

impl Server {
    fn new(order: &WatchedServer, now: Duration) -> Self {
        Self {
            order: order.clone(),
            unanswered_since: now,
            answer: None,
            arp_from: now + AGENT_ANSWERS_WITHIN,
            asked_at: None,
            is_awaited: false,
            misses: 0,
            is_reached: false,
            holder: Holder::default(),
            claims: None,
        }
    }

    fn has_answered_lately(&self, now: Duration) -> bool {
        self.answer.is_some_and(|(at, _)| now < at + SILENT_AFTER)
    }

    fn has_answered_itself(&self) -> bool {
        self.answer.is_some_and(|(_, voice)| voice == AnsweredBy::Server)
    }

    fn is_silent(&self, now: Duration) -> bool {
        self.unanswered_since + SILENT_AFTER <= now && (MISSES <= self.misses || self.holder.is_silent())
    }

    fn count_silence_from(&mut self, now: Duration) {
        self.unanswered_since = now;
        self.is_awaited = false;
        self.misses = 0;
    }

    fn is_fenced(&self) -> bool {
        #[cfg(bug = "claims_not_awaited")]
        if log_format::planted::is_on("claims_not_awaited") {
            return true;
        }
        self.claims.is_some_and(|(since, last)| {
            since + CLAIMS_LAST <= last
                && (self.order.mode != WatchMode::ClaimIfSilent || self.unanswered_since + SILENCE_LASTS <= last)
        })
    }

    /// The claim that it needs now.
    fn claim(&mut self, now: Duration) -> Option<NoticeKind> {
        let notice = match self.order.mode {
            WatchMode::Ask => None,
            WatchMode::ClaimIfSilent => self.is_silent(now).then_some(NoticeKind::Claim),
            WatchMode::Claim => Some(NoticeKind::Claim),
            WatchMode::Replace => Some(NoticeKind::Replaced),
        };
        let unbroken = self.claims.filter(|(_, last)| now <= *last + LONGEST_PAUSE);
        self.claims = (self.is_reached && notice.is_some()).then(|| (unbroken.map_or(now, |unbroken| unbroken.0), now));
        notice
    }

    fn is_arp_due(&self, now: Duration) -> bool {
        let interval = if now < self.unanswered_since + SELDOM.1 { ARP_INTERVAL } else { SELDOM.0 };
        self.order.mode != WatchMode::Replace
            && self.is_reached
            && self.arp_from <= now
            && self.asked_at.is_none_or(|at| at + interval <= now)
    }
}

/// It has one entry for each order.
#[derive(Debug, Clone, Default)]
pub(super) struct StandbySide {
    servers: BTreeMap<(ServerId, HostId), Server>,
    last_tick: Duration,
    next_ask: Duration,
    next_claim: Duration,
}

impl StandbySide {
    pub(super) fn order(&mut self, watched: &[WatchedServer], now: Duration) {
        let mut before = std::mem::take(&mut self.servers);
        for order in watched {
            let key = (order.server, order.holder);
            let known = before.remove(&key).filter(|known| known.order.network == order.network);
            let server = match known {
                // The claims of an earlier takeover say nothing about this one.
                Some(known) => Server {
                    claims: known.claims.filter(|_| known.order.epoch == order.epoch),
                    order: order.clone(),
                    ..known
                },
                None => Server::new(order, now),
            };
            self.servers.insert(key, server);
        }
    }

    /// The networks on which something depends on every answer of the gateway.
    pub(super) fn urgent_networks(&self, now: Duration) -> BTreeSet<&str> {
        let is_urgent =
            |server: &&Server| server.order.mode != WatchMode::Replace && now < server.unanswered_since + SELDOM.1;
        self.servers.values().filter(is_urgent).map(|server| server.order.network.as_str()).collect()
    }

    pub(super) fn status_of(&self, target: &SipTarget) -> ServerStatus {
        match self.servers.get(&(target.server, target.holder)) {
            Some(server) if server.order.mode == WatchMode::Replace => ServerStatus::Healthy,
            Some(server) if server.has_answered_itself() => ServerStatus::InDoubt,
            Some(_) => ServerStatus::Undisturbed,
            None => ServerStatus::Healthy,
        }
    }

    fn count_misses(&mut self, gateway_of: impl Fn(&str) -> Gateway, now: Duration) {
        let was_paused = std::mem::replace(&mut self.last_tick, now) + LONGEST_PAUSE < now;
        let mut holders: BTreeMap<HostId, Holder> = BTreeMap::new();
        for server in self.servers.values_mut() {
            server.is_reached = gateway_of(&server.order.network).is_reached(now);
            if !server.is_reached || was_paused {
                server.count_silence_from(now);
            }
            if server.is_awaited && server.asked_at.is_some_and(|at| at + ARP_INTERVAL <= now) {
                server.is_awaited = false;
                server.misses = MISSES.min(server.misses + 1);
            }
            let holder = holders.entry(server.order.holder).or_default();
            holder.is_alive |= server.has_answered_itself();
            holder.has_answered_lately |= server.has_answered_lately(now);
            holder.misses += if server.order.mode == WatchMode::Replace { 0 } else { server.misses };
        }
        for server in self.servers.values_mut() {
            server.holder = holders.get(&server.order.holder).copied().unwrap_or_default();
            // Its silence begins with its first question, which may have to wait for the budget.
            if server.holder.is_alive && server.misses == 0 && !server.is_awaited {
                server.unanswered_since = now;
            }
        }
    }

    /// The next question for a server. A kernel's answer does not count for one whose PBX has
    /// fallen silent, unless its port knows that it serves others.
    pub(super) fn ask(&mut self, has_fallen_silent: impl Fn(ServerId) -> bool, now: Duration) -> Option<AgentAction> {
        let rank = |server: &&mut Server| {
            let is_undecided = (1..MISSES).contains(&server.misses);
            (!server.holder.is_undecided(), !is_undecided, server.asked_at)
        };
        let server = self.servers.values_mut().filter(|server| server.is_arp_due(now)).min_by_key(rank)?;
        server.asked_at = Some(now);
        server.is_awaited = true;
        let WatchedServer { server: server_id, address, mac, .. } = server.order;
        #[cfg(bug = "served_phones_ignored")]
        if log_format::planted::is_on("served_phones_ignored") && has_fallen_silent(server_id) {
            return None;
        }
        let frame = match has_fallen_silent(server_id) {
            true => Frame::WhoServes(address, mac),
            false => Frame::WhoHas(address, Some(mac)),
        };
        Some(AgentAction::Send(server.order.network.clone(), frame))
    }

    /// Returns whether dense claims are under way.
    pub(super) fn tick(
        &mut self,
        gateway_of: impl Fn(&str) -> Gateway,
        now: Duration,
        acts: &mut Vec<AgentAction>,
    ) -> bool {
        self.count_misses(gateway_of, now);
        let asks = self.next_ask <= now;
        let claims = self.next_claim <= now;
        self.next_ask = if asks { now + ASK_INTERVAL } else { self.next_ask };
        self.next_claim = if claims { now + CLAIM_INTERVAL } else { self.next_claim };
        let mut notices: BTreeMap<(String, NoticeKind, HostId), Vec<(ServerId, Epoch)>> = BTreeMap::new();
        let mut is_dense = false;
        for server in self.servers.values_mut() {
            let WatchedServer { server: server_id, holder, epoch, mode, .. } = server.order;
            let claim = server.claim(now);
            let is_counting = server.claims.is_some() && !server.is_fenced();
            is_dense |= is_counting;
            let notice = match claim {
                Some(notice) if asks || (claims && is_counting) => (notice, epoch.next()),
                None if asks && mode != WatchMode::Replace => (NoticeKind::Ask, epoch),
                Some(_) | None => continue,
            };
            notices
                .entry((server.order.network.clone(), notice.0, holder))
                .or_default()
                .push((server_id, notice.1));
        }
        let frame =
            |((network, notice, host), servers)| AgentAction::Send(network, Frame::NoticeKind(notice, host, servers));
        acts.extend(notices.into_iter().map(frame));
        is_dense
    }

    /// The servers with such an order have answered.
    pub(super) fn answered(&mut self, is_meant: impl Fn(&WatchedServer) -> bool, voice: AnsweredBy, now: Duration) {
        // The successor answers for the address of a server that was replaced.
        let asked = self.servers.values_mut().filter(|server| server.order.mode != WatchMode::Replace);
        for server in asked.filter(|server| is_meant(&server.order)) {
            server.count_silence_from(now);
            server.answer = Some((now, voice));
            if voice == AnsweredBy::Agent {
                server.arp_from = now + AGENT_ANSWERS_WITHIN;
            }
            server.claims.take_if(|_| server.order.mode == WatchMode::ClaimIfSilent);
        }
    }

    pub(super) fn watch_statuses(&self, now: Duration) -> Vec<WatchStatus> {
        let is_ticking = now <= self.last_tick + LONGEST_PAUSE;
        let watch_status = |server: &Server| {
            let is_silent = is_ticking && server.is_silent(now);
            // An answer holds until the server's next turn, however many others are asked meanwhile.
            let holds = is_ticking && server.is_reached && server.has_answered_itself() && !is_silent;
            let has_answered = holds || server.has_answered_lately(now);
            WatchStatus {
                server: server.order.server,
                epoch: server.order.epoch,
                answers: (has_answered || is_silent).then_some(has_answered),
                is_fenced: is_ticking && server.is_fenced(),
            }
        };
        self.servers.values().filter(|server| server.order.mode != WatchMode::Replace).map(watch_status).collect()
    }
}
