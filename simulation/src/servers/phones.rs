//! The phones' network: a switch with a router, apart from the links between the hosts. It carries
//! the frames of the product's fence agents, and stands in for the classifier of each port.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use engine_protocol::fencing::agent::{AgentAction, Frame, LocalServer, NoticeKind};
use engine_protocol::fencing::{LeaseGate, REQUESTS_PAUSE, SipTarget};
use log_format::event::Mac;
use log_format::ids::{HostId, ServerId};

use super::Site;
use super::engine::Engine;

const ROUTER: Mac = Mac([2, 0, 0, 0, 0, 0xfe]);
/// The maximum number of frames in one step. Each probe has one answer, so it is never reached.
const MAX_FRAMES: usize = 4_096;

/// What is wrong between a host and the phones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PathFault {
    /// No frame passes.
    Unplugged,
    /// The host reaches the router and no other host, which breaks the assumption of fencing.
    Split,
    /// The host's firewall drops the IP packets of guests.
    Filtered,
    /// The switch drops the probes of the host's fence agent, and nothing else.
    ProbesDropped,
}

/// Which processes hang on a host on which Palisade has stopped. The host's kernel keeps working.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Freeze {
    /// Every process.
    All,
    /// Every process but the fence agent, which needs neither disk nor memory.
    Servers,
    /// The fence agent. The servers serve their phones, and have begun to drop unknown sources.
    Agent,
}

#[derive(Clone, Default)]
pub(super) struct Phones {
    /// Whether the hosts run fence agents. Hosts of version 0.2.0 do not.
    pub(super) has_agents: bool,
    /// Whether the servers are telephone systems, which their standbys check by SIP.
    pub(super) speaks_sip: bool,
    pub(super) path_faults: BTreeMap<HostId, PathFault>,
    /// The hosts whose cable is unplugged, in addition to their other faults.
    pub(super) without_uplink: BTreeSet<HostId>,
    pub(super) frozen: BTreeMap<HostId, Freeze>,
    pub(super) router_back_at: Duration,
}

impl Phones {
    pub(super) fn has_fault(&self, host: HostId, fault: PathFault) -> bool {
        self.path_faults.get(&host) == Some(&fault)
            || (fault == PathFault::Unplugged && self.without_uplink.contains(&host))
    }

    pub(super) fn reaches_router(&self, host: HostId, now: Duration) -> bool {
        self.router_back_at <= now && !self.has_fault(host, PathFault::Unplugged)
    }

    pub(super) fn has_hung_servers(&self, host: HostId) -> bool {
        self.frozen
            .get(&host)
            .is_some_and(|freeze| *freeze != Freeze::Agent)
    }

    fn has_working_agent(&self, host: HostId) -> bool {
        self.has_agents
            && self
                .frozen
                .get(&host)
                .is_none_or(|freeze| *freeze == Freeze::Servers)
    }

    fn are_connected(&self, one: HostId, other: HostId) -> bool {
        let is_isolated = |host| {
            self.has_fault(host, PathFault::Unplugged) || self.has_fault(host, PathFault::Split)
        };
        one == other || !(is_isolated(one) || is_isolated(other))
    }
}

/// Records a request to a server and its answer, as the port's classifier does.
fn record_request(gate: &mut LeaseGate, is_answered: bool, now: Duration) {
    if gate.asked_since.is_zero() || gate.asked_at + REQUESTS_PAUSE <= now {
        gate.asked_since = now;
    }
    gate.asked_at = now;
    if is_answered {
        gate.asked_since = Duration::ZERO;
    }
}

impl Engine {
    /// Makes the phones of each server send it a request through the router.
    fn receive_phone_requests(&mut self, is_answered: bool, now: Duration) {
        let running = self
            .gates
            .iter_mut()
            .filter(|(server, _)| self.guests.contains_key(server));
        for (_, (_, gate)) in running.filter(|(_, (_, gate))| gate.is_open(now)) {
            gate.renewed_at = now;
            record_request(gate, is_answered, now);
        }
    }

    pub(super) fn has_server_on_network(&self, now: Duration) -> bool {
        self.definitions
            .iter()
            .any(|(server, config)| config.nic.is_some() && self.is_plugged_in(*server, now))
    }

    fn is_mute(&self, server: ServerId) -> bool {
        self.gates
            .get(&server)
            .is_some_and(|(_, gate)| gate.is_mute())
    }

    fn running_fenced_servers(&self) -> Vec<LocalServer> {
        let running = self
            .gates
            .iter()
            .filter(|(server, _)| self.guests.contains_key(server));
        running
            .map(|(server, (fenced_server, gate))| LocalServer {
                server: *server,
                network: fenced_server.network.clone(),
                address: fenced_server.address,
                gate: *gate,
            })
            .collect()
    }

    fn pass_to_agent(&mut self, network: &str, frame: &Frame, now: Duration) -> Vec<AgentAction> {
        let mut actions = Vec::new();
        let local_servers = self.running_fenced_servers();
        self.agent
            .handle_frame(network, frame, &local_servers, now, &mut actions);
        actions
    }

    /// Simulates how the kernel and the guests handle a frame. Returns their answer.
    fn handle_frame_at_ports(&mut self, frame: &Frame, now: Duration) -> Option<Frame> {
        if let Frame::Notice(NoticeKind::Claim | NoticeKind::Replaced, _, servers) = frame {
            for (server, epoch) in servers
                .iter()
                .filter(|(server, _)| self.guests.contains_key(server))
            {
                let claimed = self
                    .gates
                    .get_mut(server)
                    .filter(|(_, gate)| gate.epoch < *epoch);
                if let Some((_, gate)) = claimed {
                    gate.claimed_at = now;
                }
            }
        }
        let (Frame::WhoHas(address, _) | Frame::WhoServes(address, _)) = frame else {
            return None;
        };
        let mut nics = self
            .definitions
            .iter()
            .filter_map(|(server, config)| Some((*server, config.nic.as_ref()?)));
        let (server, nic) = nics.find(|(server, nic)| {
            nic.address.addr() == *address && self.is_plugged_in(*server, now)
        })?;
        let is_dropped = matches!(frame, Frame::WhoServes(..)) && self.is_mute(server);
        (!is_dropped).then_some(Frame::Has(*address, nic.mac))
    }
}

impl Site {
    /// Runs the agents of all machines that have power, and delivers their frames at once.
    pub(super) fn exchange_frames(&mut self, now: Duration) {
        self.simulate_phone_traffic(now);
        let mut pending_actions = VecDeque::new();
        for (host, engine) in self
            .engines
            .iter_mut()
            .filter(|(host, engine)| self.phones.has_working_agent(**host) && engine.has_power())
        {
            let local_servers = engine.running_fenced_servers();
            let mut actions = Vec::new();
            engine.agent.tick(&local_servers, now, &mut actions);
            pending_actions.extend(actions.into_iter().map(|action| (*host, action)));
        }
        for _ in 0..MAX_FRAMES {
            let Some((host, action)) = pending_actions.pop_front() else {
                return;
            };
            let gates = self.engines.get_mut(&host).map(|engine| &mut engine.gates);
            match (action, gates) {
                (AgentAction::Renew(server, at), Some(gates)) => {
                    gates
                        .entry(server)
                        .and_modify(|(_, gate)| gate.renewed_at = gate.renewed_at.max(at));
                }
                (AgentAction::Confirm(server, epoch), Some(gates)) => {
                    gates
                        .entry(server)
                        .and_modify(|(_, gate)| gate.epoch = gate.epoch.max(epoch));
                }
                (AgentAction::Send(network, frame), _) => {
                    pending_actions.extend(self.deliver(host, &network, &frame, now))
                }
                (AgentAction::AskSip(target), _) => self.probe_by_sip(host, &target, now),
                (_, None) => {}
            }
        }
    }

    /// Traffic renews leases only on the hosts that are frozen or whose probes are dropped.
    /// Elsewhere it would hide an agent that fails to renew those of idle servers.
    fn simulate_phone_traffic(&mut self, now: Duration) {
        let phones = &self.phones;
        for (host, engine) in self
            .engines
            .iter_mut()
            .filter(|(host, _)| phones.reaches_router(**host, now))
        {
            if phones.frozen.contains_key(host) || phones.has_fault(*host, PathFault::ProbesDropped)
            {
                engine.receive_phone_requests(!phones.has_hung_servers(*host), now);
            } else {
                for (_, gate) in engine.gates.values_mut() {
                    gate.asked_since = Duration::ZERO;
                }
            }
            if phones.has_working_agent(*host) && engine.has_server_on_network(now) {
                let in_doubt =
                    Vec::from_iter(engine.agent.networks_in_doubt(now).map(str::to_owned));
                for network in in_doubt.iter() {
                    engine.agent.record_traffic(network, now);
                }
            }
        }
    }

    fn probe_by_sip(&mut self, from: HostId, target: &SipTarget, now: Duration) {
        let is_reached = self.phones.are_connected(from, target.holder)
            && !self.phones.has_fault(target.holder, PathFault::Filtered);
        let holder = self.engines.get_mut(&target.holder);
        let Some(holder) =
            holder.filter(|engine| is_reached && engine.is_plugged_in(target.server, now))
        else {
            return;
        };
        let is_answered = !self.phones.frozen.contains_key(&target.holder);
        if let Some((_, gate)) = holder.gates.get_mut(&target.server) {
            record_request(gate, is_answered, now);
        }
        if is_answered && let Some(standby) = self.engines.get_mut(&from) {
            standby.agent.record_sip_answer(target.server, now);
        }
    }

    /// Returns what the agents do next.
    fn deliver(
        &mut self,
        from: HostId,
        network: &str,
        frame: &Frame,
        now: Duration,
    ) -> Vec<(HostId, AgentAction)> {
        let mut actions = Vec::new();
        let mut answers = Vec::new();
        match frame {
            Frame::Loop => {
                if !self.phones.has_fault(from, PathFault::Filtered) {
                    answers.push(Frame::Loop);
                }
            }
            Frame::WhoHas(..) | Frame::WhoServes(..)
                if self.phones.has_fault(from, PathFault::ProbesDropped) => {}
            Frame::WhoHas(address, _) if super::users::GATEWAY == *address => {
                if self.phones.reaches_router(from, now) {
                    answers.push(Frame::Has(*address, ROUTER));
                }
            }
            Frame::WhoHas(..)
            | Frame::WhoServes(..)
            | Frame::Has(..)
            | Frame::Notice(..)
            | Frame::Doubt(_)
            | Frame::Reply { .. } => {
                let is_for_agents = matches!(
                    frame,
                    Frame::Notice(..) | Frame::Doubt(_) | Frame::Reply { .. }
                );
                let reached = self.engines.iter_mut().filter(|(to, engine)| {
                    engine.has_power() && self.phones.are_connected(from, **to)
                });
                for (to, engine) in reached {
                    answers.extend(engine.handle_frame_at_ports(frame, now));
                    if *to != from && is_for_agents && self.phones.has_working_agent(*to) {
                        actions.extend(
                            engine
                                .pass_to_agent(network, frame, now)
                                .into_iter()
                                .map(|action| (*to, action)),
                        );
                    }
                }
            }
        }
        if let Some(engine) = self.engines.get_mut(&from) {
            actions.extend(
                answers
                    .iter()
                    .flat_map(|answer| engine.pass_to_agent(network, answer, now))
                    .map(|action| (from, action)),
            );
        }
        actions
    }
}
