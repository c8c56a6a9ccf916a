//! The rules of the fence agent. It does no IO: the engine service's agent and the simulator carry
//! out its [`AgentAction`]s. Its times are those of the boot clock.
//!
//! ```text
//! source:  asks the gateway ──> renews open leases; opens ended ones that nobody else wants
//! target:  asks for the server ──> silent ──> claims it for 7 s ──> it is off the network
//! ```
//!
//! The main type is [`Agent`]. A *probe* is an ARP request or a neighbour solicitation, and all
//! probes share one budget. A *notice* is a signed broadcast between agents. A *beacon* shows that
//! a host is on the network, and a *doubt* that its gateway does not answer.

mod probing;
mod sip_checks;
mod source_side;
mod standby_side;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::Mac;
use log_format::ids::{Epoch, HostId, ServerId};

use self::probing::{Gateway, PROBE_INTERVAL, Probe};
use self::sip_checks::{ServerStatus, SipChecks};
use self::source_side::SourceSide;
use self::standby_side::{AnsweredBy, StandbySide};
pub use self::standby_side::{CLAIM_INTERVAL, MIN_CLAIM_DURATION, MIN_SILENCE};
use super::budget::{AGENT_SHARE, ArpBudget};
use super::{Findings, LeaseGate, Orders, SipTarget, WatchedServer};

/// How often a gateway that has stopped answering is probed while servers depend on it.
const URGENT_INTERVAL: Duration = Duration::from_millis(200);
/// How often a gateway is probed while a failover or a lease's reopening depends on every answer.
const FREQUENT_INTERVAL: Duration = Duration::from_millis(400);
/// The number of probes in the ARP budget that go to servers before any goes to a gateway.
const SERVERS_FIRST: usize = 2;
/// The maximum share of the budget for servers, so that a gateway's probe never waits long.
const SERVERS_AT_MOST: usize = 4;
/// When the budget is short, a gateway that servers depend on is probed this many times as often as
/// other gateways.
const NEEDED_WEIGHT: u32 = 8;

/// The purpose of a frame between two agents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoticeKind {
    /// The named host is on this network. A beacon takes the same path as a claim, and so tests it.
    Beacon,
    /// Asks whether the named host runs these servers, which are still its own in these epochs.
    Ask,
    /// Answers `Ask`: the host runs these servers, and reaches the gateway.
    Here,
    /// Another host takes these servers over in these epochs.
    Claim,
    /// Another host has taken these servers over.
    Replaced,
}

/// A frame that an agent sends or receives on a probe port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Frame {
    /// An ARP request or a neighbour solicitation, sent to one MAC address or broadcast.
    WhoHas(IpAddr, Option<Mac>),
    /// A marked `WhoHas` for a server's MAC address. The server's port drops it while it is mute.
    WhoServes(IpAddr, Mac),
    /// The answer to `WhoHas` or `WhoServes`.
    Has(IpAddr, Mac),
    /// An IP packet that the bridge forwards back to the port, through the host's firewall.
    Loop,
    /// A signed broadcast about the servers of a host.
    Notice(NoticeKind, HostId, Vec<(ServerId, Epoch)>),
    /// A signed broadcast of a host whose gateway does not answer.
    Doubt(HostId),
    /// The signed answer to a `Doubt`.
    Reply {
        /// The hosts whose doubts have arrived.
        doubters: Vec<HostId>,
        /// Whether the sender has the gateway's answers or traffic.
        reaches_gateway: bool,
    },
}

/// An action that the agent's caller must carry out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AgentAction {
    /// Send a frame on the network with this name.
    Send(String, Frame),
    /// Renew a server's lease, counting from this time.
    Renew(ServerId, Duration),
    /// Make the kernel ignore claims up to this epoch.
    Confirm(ServerId, Epoch),
    /// Send an OPTIONS request from the host's own address.
    AskSip(SipTarget),
}

/// A server that runs on this host, and that its gateway fences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalServer {
    pub server: ServerId,
    /// The name of the server's network.
    pub network: String,
    /// The server's address on that network.
    pub address: IpAddr,
    /// The kernel's state, which may be a moment old.
    pub gate: LeaseGate,
}

/// The parts of the agent that probe servers. They share the budget in round-robin order.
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
    /// The budget for all probes, and the smaller one for the probes of servers.
    budget: ArpBudget,
    server_budget: ArpBudget,
    next_part: AgentPart,
}

impl Agent {
    /// Applies new orders, which must name only networks whose probe port exists.
    pub fn apply_orders(&mut self, orders: &Orders, now: Duration) {
        self.host = orders.host;
        let mut old_probes = std::mem::take(&mut self.probes);
        for network in &orders.networks {
            let existing = old_probes
                .remove(&network.name)
                .filter(|existing| existing.is_valid_for(network));
            let mut probe = existing.unwrap_or_else(|| Probe::new(network, now));
            probe.order(network, now);
            self.probes.insert(network.name.clone(), probe);
        }
        self.standby_side.order(&orders.watched, now);
        self.sip_checks.set_targets(&orders.sip_targets);
    }

    /// Does what is due, and returns the latest time for the next call.
    pub fn tick(
        &mut self,
        local_servers: &[LocalServer],
        now: Duration,
        actions: &mut Vec<AgentAction>,
    ) -> Duration {
        for probe in self.probes.values_mut() {
            probe.tick(self.host, now, actions);
        }
        let gateway_of = |name: &str| {
            self.probes
                .get(name)
                .map(|probe| probe.gateway)
                .unwrap_or_default()
        };
        self.source_side
            .tick(local_servers, gateway_of, now, actions);
        let is_claiming = self.standby_side.tick(gateway_of, now, actions);
        let status_of = |target: &SipTarget| match gateway_of(&target.network).is_reachable(now) {
            true => self.standby_side.status_of(target),
            false => ServerStatus::Undisturbed,
        };
        self.sip_checks.tick(status_of, now, actions);
        self.probe_servers(local_servers, SERVERS_FIRST, now, actions);
        self.probe_gateways(local_servers, now, actions);
        self.probe_servers(local_servers, SERVERS_AT_MOST, now, actions);
        now + if is_claiming {
            CLAIM_INTERVAL
        } else {
            URGENT_INTERVAL
        }
    }

    fn probe_servers(
        &mut self,
        local_servers: &[LocalServer],
        limit: usize,
        now: Duration,
        actions: &mut Vec<AgentAction>,
    ) {
        while self.budget.has_room(AGENT_SHARE, now) && self.server_budget.has_room(limit, now) {
            let Some(probe_action) =
                (0..AgentPart::COUNT).find_map(|_| self.next_server_probe(local_servers, now))
            else {
                return;
            };
            self.budget.reserve(AGENT_SHARE, now);
            self.server_budget.reserve(limit, now);
            actions.push(probe_action);
        }
    }

    fn next_server_probe(
        &mut self,
        local_servers: &[LocalServer],
        now: Duration,
    ) -> Option<AgentAction> {
        let agent_part = self.next_part;
        self.next_part = agent_part.next();
        match agent_part {
            AgentPart::StandbySide => self
                .standby_side
                .next_probe(|server| self.sip_checks.has_fallen_silent(server, now), now),
            AgentPart::SourceSide => self.source_side.next_duplicate_probe(local_servers, now),
            AgentPart::SipChecks => self.sip_checks.begin_due_round(now),
        }
    }

    /// Probes the gateways that are due, starting with those that have waited longest.
    fn probe_gateways(
        &mut self,
        local_servers: &[LocalServer],
        now: Duration,
        actions: &mut Vec<AgentAction>,
    ) {
        let not_replaced = local_servers
            .iter()
            .filter(|local| !self.source_side.is_replaced(local));
        let networks_with_servers =
            BTreeSet::from_iter(not_replaced.clone().map(|local| local.network.as_str()));
        let mut urgent_networks = self.standby_side.urgent_networks(now);
        urgent_networks.extend(
            not_replaced
                .filter(|local| !local.gate.is_open(now))
                .map(|local| local.network.as_str()),
        );
        let mut due = Vec::new();
        for probe in self
            .probes
            .values_mut()
            .filter(|probe| !probe.network.is_unshared)
        {
            let has_servers = networks_with_servers.contains(probe.network.name.as_str());
            let is_urgent = urgent_networks.contains(probe.network.name.as_str());
            let interval = if has_servers && !probe.gateway.is_reachable(now) {
                URGENT_INTERVAL
            } else if is_urgent {
                FREQUENT_INTERVAL
            } else {
                PROBE_INTERVAL
            };
            let waited = probe
                .gateway
                .probed_at
                .map_or(Duration::MAX, |at| now.saturating_sub(at));
            let is_needed = has_servers || is_urgent || probe.gateway.is_undecided();
            if interval <= waited {
                due.push((
                    waited.saturating_mul(if is_needed { NEEDED_WEIGHT } else { 1 }),
                    probe,
                ));
            }
        }
        due.sort_by_key(|(weight, _)| *weight);
        while self.budget.has_room(AGENT_SHARE, now)
            && let Some((_, probe)) = due.pop()
        {
            self.budget.reserve(AGENT_SHARE, now);
            actions.push(probe.probe_gateway(now));
        }
    }

    /// Handles a frame from the named network. The caller has verified a notice's signature.
    pub fn handle_frame(
        &mut self,
        network_name: &str,
        frame: &Frame,
        all_local_servers: &[LocalServer],
        now: Duration,
        actions: &mut Vec<AgentAction>,
    ) {
        let Some(probe) = self.probes.get_mut(network_name) else {
            return;
        };
        let local_servers = all_local_servers
            .iter()
            .filter(|local| local.network == network_name);
        match frame {
            Frame::WhoHas(..) | Frame::WhoServes(..) => {}
            // The bridge floods the host's own broadcasts to the probe port, too.
            Frame::Notice(NoticeKind::Beacon, host, _) | Frame::Doubt(host)
                if *host == self.host => {}
            Frame::Notice(NoticeKind::Beacon, host, _) => probe.record_beacon(*host, now),
            Frame::Doubt(host) => probe.record_doubt(*host),
            Frame::Reply {
                doubters,
                reaches_gateway,
            } => {
                if doubters.contains(&self.host) {
                    probe.record_reply(*reaches_gateway, now);
                }
            }
            Frame::Loop => probe.record_looped_packet(now),
            Frame::Has(address, mac) if *address == probe.network.gateway => {
                let Some(asked_at) = probe.record_gateway_answer(*mac, now) else {
                    return;
                };
                // The lease counts from the probe, so a late answer gives no extra time.
                let open = local_servers.filter(|local| local.gate.is_open(now));
                actions.extend(open.map(|local| AgentAction::Renew(local.server, asked_at)));
            }
            // A router with proxy ARP answers for any address.
            Frame::Has(_, mac) if probe.gateway.has_mac(*mac) => {}
            Frame::Has(address, mac) => {
                for local in local_servers.filter(|local| local.address == *address) {
                    self.source_side.record_duplicate_address(local, now);
                }
                let is_match =
                    |watched: &WatchedServer| watched.address == *address && watched.mac == *mac;
                self.standby_side
                    .answered(is_match, AnsweredBy::Server, now);
            }
            Frame::Notice(NoticeKind::Here, host, servers) => {
                let is_listed = |server| servers.iter().any(|(named, _)| *named == server);
                let is_match =
                    |watched: &WatchedServer| watched.holder == *host && is_listed(watched.server);
                self.standby_side.answered(is_match, AnsweredBy::Agent, now);
            }
            Frame::Notice(
                notice @ (NoticeKind::Ask | NoticeKind::Claim | NoticeKind::Replaced),
                host,
                servers,
            ) => {
                let named = |local: &'_ LocalServer| {
                    servers
                        .iter()
                        .find(|(server, _)| *server == local.server)
                        .map(|named| named.1)
                };
                let is_reached = probe.gateway.is_reachable(now);
                let handle_and_is_present = |local: &&LocalServer| {
                    *host == self.host
                        && named(local).is_some_and(|epoch| {
                            self.source_side
                                .handle_notice(local, *notice, epoch, is_reached, now, actions)
                        })
                };
                let present_servers = Vec::from_iter(
                    local_servers
                        .filter(handle_and_is_present)
                        .map(|local| (local.server, local.gate.epoch)),
                );
                if !present_servers.is_empty() {
                    actions.push(AgentAction::Send(
                        network_name.to_owned(),
                        Frame::Notice(NoticeKind::Here, self.host, present_servers),
                    ));
                }
            }
        }
    }

    /// Records that a server has answered an [`AgentAction::AskSip`].
    pub fn record_sip_answer(&mut self, server: ServerId, now: Duration) {
        if let Some(target) = self.sip_checks.record_answer(server, now) {
            let is_match = |watched: &WatchedServer| {
                watched.server == server && watched.holder == target.holder
            };
            self.standby_side
                .answered(is_match, AnsweredBy::Server, now);
        }
    }

    /// The networks whose gateway misses probes. The caller looks for other traffic there.
    pub fn networks_in_doubt(&self, now: Duration) -> impl Iterator<Item = &str> {
        self.probes
            .iter()
            .filter(move |(_, probe)| probe.is_in_doubt(now))
            .map(|(name, _)| name.as_str())
    }

    /// Records that a packet has come through the gateway of the named network.
    pub fn record_traffic(&mut self, name: &str, now: Duration) {
        if let Some(probe) = self.probes.get_mut(name) {
            probe.hear_traffic(now);
        }
    }

    /// The agent's current findings. The caller adds what it knows about the host.
    pub fn findings(&self, now: Duration) -> Findings {
        let mut findings = Findings {
            watch_statuses: self.standby_side.watch_statuses(now),
            ..Findings::default()
        };
        for (name, probe) in &self.probes {
            let Some(path) = probe.guest_path(now) else {
                continue;
            };
            if path.gateway.is_none() && probe.has_other_signs_of_uplink(now) {
                findings.outvoted.push(name.clone());
            }
            findings.paths.push((name.clone(), path));
        }
        findings
    }
}
