//! The standby's side: whether a server of another host answers, and when claims have fenced it.
//!
//! With [`WatchMode::ClaimIfSilent`], a watched server goes through these states:
//!
//! ```text
//!            no answer for 2 s,            unbroken claims for 7 s,
//!            and 3 missed probes           and silence for 10.3 s
//! answering ────────────────────> claimed ─────────────────────────> fenced
//!     ^                              │                                 │
//!     └───────── an answer ──────────┴─────────────────────────────────┘
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::ids::{Epoch, HostId, ServerId};

use super::{AgentAction, Frame, Gateway, NoticeKind, ServerStatus};
use crate::fencing::{SipTarget, WatchMode, WatchStatus, WatchedServer};

/// The time between two claims. One frame of a call renews a lease, so claims must be dense.
pub const CLAIM_INTERVAL: Duration = Duration::from_millis(10);
/// How long claims must last. A source that receives enough from its gateway to keep a lease for
/// this long also receives a claim.
pub const MIN_CLAIM_DURATION: Duration = Duration::from_secs(7);
/// The shortest silence that leads to a failover: 10 s without any link, plus the time to answer.
pub const MIN_SILENCE: Duration = Duration::from_millis(10_300);
/// After this long without an answer, a server counts as silent.
const SILENT_AFTER: Duration = Duration::from_secs(2);
/// A longer pause between two claims restarts the count of [`MIN_CLAIM_DURATION`].
const LONGEST_PAUSE: Duration = Duration::from_millis(600);
/// How often a server's host is asked. Claims slow to this rate once they have fenced the server.
const ASK_INTERVAL: Duration = Duration::from_millis(200);
/// After this long without an answer from its host's agent, the server itself is probed.
const AGENT_ANSWERS_WITHIN: Duration = Duration::from_millis(500);
/// How often the server is probed, if the budget allows, and how long an answer is awaited.
const ARP_INTERVAL: Duration = Duration::from_millis(400);
/// The probe interval for a long-silent server, and the silence after which it applies.
const SLOW_INTERVAL_AND_SILENCE: (Duration, Duration) =
    (Duration::from_secs(5), Duration::from_secs(30));
/// The number of unanswered probes after which a server can count as silent.
const MISSES_FOR_SILENCE: usize = 3;

/// Who has answered for a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AnsweredBy {
    /// The fence agent of its host.
    Agent,
    /// The server's kernel or its PBX.
    Server,
}

/// What the watched servers of one host have in common.
#[derive(Debug, Clone, Copy, Default)]
struct Holder {
    /// Whether one of the servers has answered by itself, not through the agent. Some may then run
    /// while others do not.
    is_alive: bool,
    has_answered_lately: bool,
    misses: usize,
}

impl Holder {
    /// Whether the host's servers count as silent. The budget cannot probe each server of a dead
    /// host in time, so a few represent all.
    const fn is_silent(self) -> bool {
        !self.is_alive && !self.has_answered_lately && self.misses >= MISSES_FOR_SILENCE
    }

    const fn is_undecided(self) -> bool {
        !self.is_alive && self.misses < MISSES_FOR_SILENCE
    }
}

#[derive(Debug, Clone)]
struct Server {
    order: WatchedServer,
    /// Since when the server has not answered, while the gateway has.
    unanswered_since: Duration,
    /// When the server last answered, and how.
    answer: Option<(Duration, AnsweredBy)>,
    /// The time from which the server itself is probed.
    arp_from: Duration,
    probed_at: Option<Duration>,
    /// Whether the last probe awaits its answer, and how many probes were missed.
    awaits_answer: bool,
    misses: usize,
    /// Whether the standby reached the gateway at the last tick, and what it knew of the host.
    is_gateway_reachable: bool,
    holder: Holder,
    /// When the current unbroken series of claims began, and when its last claim was sent.
    claims: Option<(Duration, Duration)>,
}

impl Server {
    fn new(order: &WatchedServer, now: Duration) -> Self {
        Self {
            order: order.clone(),
            unanswered_since: now,
            answer: None,
            arp_from: now + AGENT_ANSWERS_WITHIN,
            probed_at: None,
            awaits_answer: false,
            misses: 0,
            is_gateway_reachable: false,
            holder: Holder::default(),
            claims: None,
        }
    }

    fn has_answered_lately(&self, now: Duration) -> bool {
        self.answer.is_some_and(|(at, _)| now < at + SILENT_AFTER)
    }

    fn has_answered_itself(&self) -> bool {
        self.answer
            .is_some_and(|(_, answered_by)| answered_by == AnsweredBy::Server)
    }

    fn is_silent(&self, now: Duration) -> bool {
        self.unanswered_since + SILENT_AFTER <= now
            && (self.misses >= MISSES_FOR_SILENCE || self.holder.is_silent())
    }

    fn count_silence_from(&mut self, now: Duration) {
        self.unanswered_since = now;
        self.awaits_answer = false;
        self.misses = 0;
    }

    fn is_fenced(&self) -> bool {
        #[cfg(bug = "claims_not_awaited")]
        if log_format::planted::is_on("claims_not_awaited") {
            return true;
        }
        self.claims.is_some_and(|(since, last)| {
            since + MIN_CLAIM_DURATION <= last
                && (self.order.mode != WatchMode::ClaimIfSilent
                    || self.unanswered_since + MIN_SILENCE <= last)
        })
    }

    /// Returns the claim that is due for this server, and tracks how long the claims have lasted.
    fn due_claim(&mut self, now: Duration) -> Option<NoticeKind> {
        let notice = match self.order.mode {
            WatchMode::Ask => None,
            WatchMode::ClaimIfSilent => self.is_silent(now).then_some(NoticeKind::Claim),
            WatchMode::Claim => Some(NoticeKind::Claim),
            WatchMode::Replace => Some(NoticeKind::Replaced),
        };
        let unbroken = self.claims.filter(|(_, last)| now <= *last + LONGEST_PAUSE);
        self.claims = (self.is_gateway_reachable && notice.is_some())
            .then(|| (unbroken.map_or(now, |unbroken| unbroken.0), now));
        notice
    }

    fn is_arp_due(&self, now: Duration) -> bool {
        let interval = if now < self.unanswered_since + SLOW_INTERVAL_AND_SILENCE.1 {
            ARP_INTERVAL
        } else {
            SLOW_INTERVAL_AND_SILENCE.0
        };
        self.order.mode != WatchMode::Replace
            && self.is_gateway_reachable
            && self.arp_from <= now
            && self.probed_at.is_none_or(|at| at + interval <= now)
    }
}

/// The watched servers, with one entry for each [`WatchedServer`].
#[derive(Debug, Clone, Default)]
pub(super) struct StandbySide {
    servers: BTreeMap<(ServerId, HostId), Server>,
    last_tick: Duration,
    next_ask: Duration,
    next_claim: Duration,
}

impl StandbySide {
    /// Replaces the list of watched servers, and keeps what is known of those that stay.
    pub(super) fn order(&mut self, watched: &[WatchedServer], now: Duration) {
        let mut old_servers = std::mem::take(&mut self.servers);
        for order in watched {
            let key = (order.server, order.holder);
            let existing = old_servers
                .remove(&key)
                .filter(|existing| existing.order.network == order.network);
            let server = match existing {
                // The claims of an earlier takeover say nothing about this one.
                Some(existing) => Server {
                    claims: if existing.order.epoch == order.epoch {
                        existing.claims
                    } else {
                        None
                    },
                    order: order.clone(),
                    ..existing
                },
                None => Server::new(order, now),
            };
            self.servers.insert(key, server);
        }
    }

    /// The networks on which something depends on every answer of the gateway.
    pub(super) fn urgent_networks(&self, now: Duration) -> BTreeSet<&str> {
        let is_urgent = |server: &&Server| {
            server.order.mode != WatchMode::Replace
                && now < server.unanswered_since + SLOW_INTERVAL_AND_SILENCE.1
        };
        self.servers
            .values()
            .filter(is_urgent)
            .map(|server| server.order.network.as_str())
            .collect()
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
            server.is_gateway_reachable = gateway_of(&server.order.network).is_reachable(now);
            if !server.is_gateway_reachable || was_paused {
                server.count_silence_from(now);
            }
            if server.awaits_answer && server.probed_at.is_some_and(|at| at + ARP_INTERVAL <= now) {
                server.awaits_answer = false;
                server.misses = MISSES_FOR_SILENCE.min(server.misses + 1);
            }
            let holder = holders.entry(server.order.holder).or_default();
            holder.is_alive |= server.has_answered_itself();
            holder.has_answered_lately |= server.has_answered_lately(now);
            holder.misses += if server.order.mode == WatchMode::Replace {
                0
            } else {
                server.misses
            };
        }
        for server in self.servers.values_mut() {
            server.holder = holders
                .get(&server.order.holder)
                .copied()
                .unwrap_or_default();
            // A server's silence begins with its first probe, which may have to wait for the
            // budget.
            if server.holder.is_alive && server.misses == 0 && !server.awaits_answer {
                server.unanswered_since = now;
            }
        }
    }

    /// Returns the next probe for a server. If the server's PBX has fallen silent, its kernel's
    /// answer counts only if its port sees it serving other clients.
    pub(super) fn next_probe(
        &mut self,
        has_fallen_silent: impl Fn(ServerId) -> bool,
        now: Duration,
    ) -> Option<AgentAction> {
        let rank = |server: &&mut Server| {
            let is_undecided = (1..MISSES_FOR_SILENCE).contains(&server.misses);
            (
                !server.holder.is_undecided(),
                !is_undecided,
                server.probed_at,
            )
        };
        let server = self
            .servers
            .values_mut()
            .filter(|server| server.is_arp_due(now))
            .min_by_key(rank)?;
        server.probed_at = Some(now);
        server.awaits_answer = true;
        let WatchedServer {
            server: server_id,
            address,
            mac,
            ..
        } = server.order;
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

    /// Sends the notices that are due, and returns whether dense claims are under way.
    pub(super) fn tick(
        &mut self,
        gateway_of: impl Fn(&str) -> Gateway,
        now: Duration,
        actions: &mut Vec<AgentAction>,
    ) -> bool {
        self.count_misses(gateway_of, now);
        let is_ask_due = self.next_ask <= now;
        let is_claim_due = self.next_claim <= now;
        self.next_ask = if is_ask_due {
            now + ASK_INTERVAL
        } else {
            self.next_ask
        };
        self.next_claim = if is_claim_due {
            now + CLAIM_INTERVAL
        } else {
            self.next_claim
        };
        let mut notices: BTreeMap<(String, NoticeKind, HostId), Vec<(ServerId, Epoch)>> =
            BTreeMap::new();
        let mut has_dense_claims = false;
        for server in self.servers.values_mut() {
            let WatchedServer {
                server: server_id,
                holder,
                epoch,
                mode,
                ..
            } = server.order;
            let claim = server.due_claim(now);
            let is_counting = server.claims.is_some() && !server.is_fenced();
            has_dense_claims |= is_counting;
            let notice = match claim {
                Some(notice) if is_ask_due || (is_claim_due && is_counting) => {
                    (notice, epoch.next())
                }
                None if is_ask_due && mode != WatchMode::Replace => (NoticeKind::Ask, epoch),
                Some(_) | None => continue,
            };
            notices
                .entry((server.order.network.clone(), notice.0, holder))
                .or_default()
                .push((server_id, notice.1));
        }
        let frame = |((network, notice, host), servers)| {
            AgentAction::Send(network, Frame::Notice(notice, host, servers))
        };
        actions.extend(notices.into_iter().map(frame));
        has_dense_claims
    }

    /// Records an answer for the servers for which `is_match` is true.
    pub(super) fn answered(
        &mut self,
        is_match: impl Fn(&WatchedServer) -> bool,
        answered_by: AnsweredBy,
        now: Duration,
    ) {
        // The successor answers for the address of a server that was replaced.
        let candidates = self
            .servers
            .values_mut()
            .filter(|server| server.order.mode != WatchMode::Replace);
        for server in candidates.filter(|server| is_match(&server.order)) {
            server.count_silence_from(now);
            server.answer = Some((now, answered_by));
            if answered_by == AnsweredBy::Agent {
                server.arp_from = now + AGENT_ANSWERS_WITHIN;
            }
            if server.order.mode == WatchMode::ClaimIfSilent {
                server.claims = None;
            }
        }
    }

    pub(super) fn watch_statuses(&self, now: Duration) -> Vec<WatchStatus> {
        let is_ticking = now <= self.last_tick + LONGEST_PAUSE;
        let watch_status = |server: &Server| {
            let is_silent = is_ticking && server.is_silent(now);
            // An answer stays valid until the server's next probe, however many other servers are
            // probed meanwhile.
            let is_answer_valid = is_ticking
                && server.is_gateway_reachable
                && server.has_answered_itself()
                && !is_silent;
            let has_answered = is_answer_valid || server.has_answered_lately(now);
            WatchStatus {
                server: server.order.server,
                epoch: server.order.epoch,
                answers: (has_answered || is_silent).then_some(has_answered),
                is_fenced: is_ticking && server.is_fenced(),
            }
        };
        self.servers
            .values()
            .filter(|server| server.order.mode != WatchMode::Replace)
            .map(watch_status)
            .collect()
    }
}
