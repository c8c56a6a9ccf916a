//! The rules of the fence agent. It does no IO: the engine service's agent and the simulator carry
//! out its [`Act`]s. Its times are those of the boot clock.
//!
//! ```text
//! source:  asks the gateway ──> renews open leases; opens ended ones that nobody else wants
//! target:  asks for the server ──> silent ──> claims it for 7 s ──> it is off the network
//! ```

mod sip_checks;
mod source_side;
mod probing;
mod standby_side;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::Mac;
use log_format::ids::{Epoch, HostId, ServerId};

use self::sip_checks::{SipChecks, ServerStatus};
use self::source_side::SourceSide;
use self::probing::{Gateway, PROBE_INTERVAL, Probe};
pub use self::standby_side::{CLAIM_INTERVAL, CLAIMS_LAST, SILENCE_LASTS};
use self::standby_side::{AnsweredBy, StandbySide};
use super::budget::{AGENT_SHARE, ArpBudget};
use super::{Findings, LeaseGate, Orders, SipTarget, WatchedServer};

/// How often a gateway is asked that has stopped answering, while servers need it.
const URGENT_INTERVAL: Duration = Duration::from_millis(200);
/// How often it is asked while a failover, or the return of a lease, depends on every answer.
const CLOSE_INTERVAL: Duration = Duration::from_millis(400);
/// Of the agent's budget, so many questions for servers go before those for gateways.
const SERVERS_FIRST: usize = 2;
/// The most of it that servers get, so that a gateway never waits long.
const SERVERS_AT_MOST: usize = 4;
/// When the budget is short, a gateway that servers depend on is asked so many times as often as
/// another.
const NEEDED_WEIGHT: u32 = 8;

/// The purpose of a frame between two agents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoticeKind {
    /// The named host is on this network. It takes the way of a claim, and so tests that way.
    Beacon,
    /// Does the named host run these servers? They are still its own in these epochs.
    Ask,
    /// It does, and reaches the gateway.
    Here,
    /// Another host takes these servers over in these epochs.
    Claim,
    /// Another host has taken them over.
    Replaced,
}

/// What an agent sends and hears on a probe port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Frame {
    /// An ARP request or a neighbour solicitation, for one MAC address or for all.
    WhoHas(IpAddr, Option<Mac>),
    /// The same for a server's MAC address, with a mark. Its port drops this while it is mute.
    WhoServes(IpAddr, Mac),
    /// The answer to either.
    Has(IpAddr, Mac),
    /// An IP packet that the bridge forwards back to the port, through the host's firewall.
    Loop,
    /// A signed broadcast about the servers of a host.
    NoticeKind(NoticeKind, HostId, Vec<(ServerId, Epoch)>),
    /// A signed broadcast of a host whose gateway does not answer.
    Doubt(HostId),
    /// Its signed answer.
    Reply {
        /// The hosts whose doubts have arrived.
        doubters: Vec<HostId>,
        /// Whether the sender has the gateway's answers or traffic.
        reaches_gateway: bool,
    },
}

/// What an agent asks of its shell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AgentAction {
    /// Send a frame on the network with this name.
    Send(String, Frame),
    /// Let a server's lease count from this time.
    Renew(ServerId, Duration),
    /// Let the kernel ignore the claims up to this epoch.
    Confirm(ServerId, Epoch),
    /// Send an OPTIONS request from the host's own address.
    AskSip(SipTarget),
}

/// A server that runs on this host, and that its gateway fences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalServer {
    pub server: ServerId,
    /// The name of its network.
    pub network: String,
    /// Its address there.
    pub address: IpAddr,
    /// The kernel's state, which may be a moment old.
    pub gate: LeaseGate,
}

/// The parts of the agent that ask for servers. They take turns.
#[derive(Debug, Clone, Copy, Default)]
enum AgentPart {
    #[default]
    StandbySide,
    SourceSide,
    SipChecks,
}

impl AgentPart {
    const COUNT: usize = 3;

    const fn next(self) -> Self {
        match self {
            Self::StandbySide => Self::SourceSide,
            Self::SourceSide => Self::SipChecks,
            Self::SipChecks => Self::StandbySide,
        }
    }
}

/// The agent of one host.
#[derive(Debug, Clone, Default)]
pub struct Agent {
    host: HostId,
    probes: BTreeMap<String, Probe>,
    source_side: SourceSide,
    standby_side: StandbySide,
    sip_checks: SipChecks,
    /// All questions, and those for servers among them.
    budget: ArpBudget,
    server_budget: ArpBudget,
    agent_part: AgentPart,
}

impl Agent {
    /// Takes new orders. They name only the networks whose probe port exists.
    pub fn order(&mut self, orders: &Orders, now: Duration) {
        self.host = orders.host;
        let mut before = std::mem::take(&mut self.probes);
        for network in &orders.networks {
            let known = before.remove(&network.name).filter(|known| known.fits(network));
            let mut probe = known.unwrap_or_else(|| Probe::new(network, now));
            probe.order(network, now);
            self.probes.insert(network.name.clone(), probe);
        }
        self.standby_side.order(&orders.watched, now);
        self.sip_checks.order(&orders.sip_targets);
    }

    /// Does what is due, and returns when to call it again at the latest.
    pub fn tick(&mut self, held: &[LocalServer], now: Duration, acts: &mut Vec<AgentAction>) -> Duration {
        self.probes.values_mut().for_each(|probe| probe.tick(self.host, now, acts));
        let gateway_of = |name: &str| self.probes.get(name).map(|probe| probe.gateway).unwrap_or_default();
        self.source_side.tick(held, gateway_of, now, acts);
        let is_claiming = self.standby_side.tick(gateway_of, now, acts);
        let status_of = |target: &SipTarget| match gateway_of(&target.network).is_reached(now) {
            true => self.standby_side.status_of(target),
            false => ServerStatus::Undisturbed,
        };
        self.sip_checks.tick(status_of, now, acts);
        self.ask_servers(held, SERVERS_FIRST, now, acts);
        self.ask_gateways(held, now, acts);
        self.ask_servers(held, SERVERS_AT_MOST, now, acts);
        now + if is_claiming { CLAIM_INTERVAL } else { URGENT_INTERVAL }
    }

    fn ask_servers(&mut self, held: &[LocalServer], limit: usize, now: Duration, acts: &mut Vec<AgentAction>) {
        while self.budget.has_room(AGENT_SHARE, now) && self.server_budget.has_room(limit, now) {
            let Some(question) = (0..AgentPart::COUNT).find_map(|_| self.next_question(held, now)) else {
                return;
            };
            self.budget.book(AGENT_SHARE, now);
            self.server_budget.book(limit, now);
            acts.push(question);
        }
    }

    fn next_question(&mut self, held: &[LocalServer], now: Duration) -> Option<AgentAction> {
        let agent_part = self.agent_part;
        self.agent_part = agent_part.next();
        match agent_part {
            AgentPart::StandbySide => self.standby_side.ask(|server| self.sip_checks.has_fallen_silent(server, now), now),
            AgentPart::SourceSide => self.source_side.ask(held, now),
            AgentPart::SipChecks => self.sip_checks.ask(now),
        }
    }

    /// Asks the gateways that are due, those first that have waited longest.
    fn ask_gateways(&mut self, held: &[LocalServer], now: Duration, acts: &mut Vec<AgentAction>) {
        let kept = held.iter().filter(|rules| !self.source_side.is_replaced(rules));
        let with_servers = BTreeSet::from_iter(kept.clone().map(|rules| rules.network.as_str()));
        let mut followed_closely = self.standby_side.urgent_networks(now);
        followed_closely.extend(kept.filter(|rules| !rules.gate.is_open(now)).map(|rules| rules.network.as_str()));
        let mut due = Vec::new();
        for probe in self.probes.values_mut().filter(|probe| !probe.network.is_unshared) {
            let has_servers = with_servers.contains(probe.network.name.as_str());
            let is_followed = followed_closely.contains(probe.network.name.as_str());
            let interval = if has_servers && !probe.gateway.is_reached(now) {
                URGENT_INTERVAL
            } else if is_followed {
                CLOSE_INTERVAL
            } else {
                PROBE_INTERVAL
            };
            let waited = probe.gateway.asked_at.map_or(Duration::MAX, |at| now.saturating_sub(at));
            let is_needed = has_servers || is_followed || probe.gateway.is_undecided();
            if interval <= waited {
                due.push((waited.saturating_mul(if is_needed { NEEDED_WEIGHT } else { 1 }), probe));
            }
        }
        due.sort_by_key(|(weight, _)| *weight);
        while self.budget.has_room(AGENT_SHARE, now)
            && let Some((_, probe)) = due.pop()
        {
            self.budget.book(AGENT_SHARE, now);
            acts.push(probe.ask_gateway(now));
        }
    }

    /// A frame has arrived on the network with this name. A notice has a valid signature.
    pub fn hear(&mut self, name: &str, frame: &Frame, held: &[LocalServer], now: Duration, acts: &mut Vec<AgentAction>) {
        let Some(probe) = self.probes.get_mut(name) else { return };
        let own = held.iter().filter(|rules| rules.network == name);
        match frame {
            Frame::WhoHas(..) | Frame::WhoServes(..) => {}
            // The bridge floods the host's own broadcasts to the probe port, too.
            Frame::NoticeKind(NoticeKind::Beacon, host, _) | Frame::Doubt(host) if *host == self.host => {}
            Frame::NoticeKind(NoticeKind::Beacon, host, _) => probe.hear_beacon(*host, now),
            Frame::Doubt(host) => probe.hear_doubt(*host),
            Frame::Reply { doubters, reaches_gateway } => {
                if doubters.contains(&self.host) {
                    probe.hear_reply(*reaches_gateway, now);
                }
            }
            Frame::Loop => probe.hear_loop(now),
            Frame::Has(address, mac) if *address == probe.network.gateway => {
                let Some(asked_at) = probe.hear_gateway(*mac, now) else { return };
                // The lease counts from the question, so a late answer gives no extra time.
                let open = own.filter(|rules| rules.gate.is_open(now));
                acts.extend(open.map(|rules| AgentAction::Renew(rules.server, asked_at)));
            }
            // A router with proxy ARP answers for any address.
            Frame::Has(_, mac) if probe.gateway.has_mac(*mac) => {}
            Frame::Has(address, mac) => {
                own.filter(|rules| rules.address == *address).for_each(|rules| self.source_side.note_rival(rules, now));
                let is_meant = |watched: &WatchedServer| watched.address == *address && watched.mac == *mac;
                self.standby_side.answered(is_meant, AnsweredBy::Server, now);
            }
            Frame::NoticeKind(NoticeKind::Here, host, servers) => {
                let is_named = |server| servers.iter().any(|(named, _)| *named == server);
                let is_meant = |watched: &WatchedServer| watched.holder == *host && is_named(watched.server);
                self.standby_side.answered(is_meant, AnsweredBy::Agent, now);
            }
            Frame::NoticeKind(notice @ (NoticeKind::Ask | NoticeKind::Claim | NoticeKind::Replaced), host, servers) => {
                let named =
                    |rules: &'_ LocalServer| servers.iter().find(|(server, _)| *server == rules.server).map(|named| named.1);
                let is_reached = probe.gateway.is_reached(now);
                let is_here = |rules: &&LocalServer| {
                    named(rules).filter(|_| *host == self.host).is_some_and(|epoch| {
                        self.source_side.is_here(rules, *notice, epoch, is_reached, now, acts)
                    })
                };
                let here = Vec::from_iter(own.filter(is_here).map(|rules| (rules.server, rules.gate.epoch)));
                if !here.is_empty() {
                    acts.push(AgentAction::Send(name.to_owned(), Frame::NoticeKind(NoticeKind::Here, self.host, here)));
                }
            }
        }
    }

    /// A server has answered an [`Act::AskSip`].
    pub fn hear_sip(&mut self, server: ServerId, now: Duration) {
        if let Some(target) = self.sip_checks.answered(server, now) {
            let is_meant = |watched: &WatchedServer| watched.server == server && watched.holder == target.holder;
            self.standby_side.answered(is_meant, AnsweredBy::Server, now);
        }
    }

    /// The networks whose gateway misses its probes. The shell looks for traffic there.
    pub fn networks_in_doubt(&self, now: Duration) -> impl Iterator<Item = &str> {
        self.probes.iter().filter(move |(_, probe)| probe.is_in_doubt(now)).map(|(name, _)| name.as_str())
    }

    /// A packet has come through the gateway of the network with this name.
    pub fn hear_traffic(&mut self, name: &str, now: Duration) {
        if let Some(probe) = self.probes.get_mut(name) {
            probe.hear_traffic(now);
        }
    }

    /// What the agent knows now. Its shell adds what it knows of the host.
    pub fn findings(&self, now: Duration) -> Findings {
        let mut findings = Findings { watch_statuses: self.standby_side.watch_statuses(now), ..Findings::default() };
        for (name, probe) in &self.probes {
            let Some(path) = probe.path(now) else { continue };
            if path.gateway.is_none() && probe.is_outvoted(now) {
                findings.outvoted.push(name.clone());
            }
            findings.paths.push((name.clone(), path));
        }
        findings
    }
}
