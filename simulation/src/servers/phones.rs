//! The phones' network: a switch with a router, apart from the links between the hosts. It carries
//! the frames of the product's fence agents, and stands in for the classifier of each port.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use engine_protocol::fencing::agent::{Act, Frame, Held, Notice};
use log_format::event::Mac;
use log_format::ids::HostId;

use super::Site;
use super::engine::Engine;

const ROUTER: Mac = Mac([2, 0, 0, 0, 0, 0xfe]);
/// The most frames in one step. Each question has one answer, so they end long before.
const MAX_FRAMES: usize = 4_096;

/// What is wrong between a host and the phones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flaw {
    /// No frame passes.
    Unplugged,
    /// It reaches the router and no other host, which breaks the assumption of fencing.
    Split,
    /// Its firewall drops the IP packets of guests.
    Filtered,
}

#[derive(Clone, Default)]
pub(super) struct Phones {
    /// Whether the hosts run fence agents, as those of 0.2.0 do not.
    pub(super) has_agents: bool,
    pub(super) flaws: BTreeMap<HostId, Flaw>,
    /// The hosts whose cable is out besides.
    pub(super) without_uplink: BTreeSet<HostId>,
    pub(super) router_back_at: Duration,
}

impl Phones {
    pub(super) fn has(&self, host: HostId, flaw: Flaw) -> bool {
        self.flaws.get(&host) == Some(&flaw)
            || (flaw == Flaw::Unplugged && self.without_uplink.contains(&host))
    }

    pub(super) fn reaches_router(&self, host: HostId, now: Duration) -> bool {
        self.router_back_at <= now && !self.has(host, Flaw::Unplugged)
    }

    fn joins(&self, one: HostId, other: HostId) -> bool {
        let is_apart = |host| self.has(host, Flaw::Unplugged) || self.has(host, Flaw::Split);
        one == other || !(is_apart(one) || is_apart(other))
    }
}

impl Engine {
    fn held(&self) -> Vec<Held> {
        let running = self.gates.iter().filter(|(vps, _)| self.guests.contains_key(vps));
        running
            .map(|(vps, (fence, gate))| Held {
                vps: *vps,
                network: fence.network.clone(),
                address: fence.address,
                gate: *gate,
            })
            .collect()
    }

    fn hear(&mut self, network: &str, frame: &Frame, now: Duration) -> Vec<Act> {
        let mut acts = Vec::new();
        let held = self.held();
        self.agent.hear((network, frame), &held, now, &mut acts);
        acts
    }

    /// What the kernel and the guests do with a frame. Returns their answer.
    fn pass_ports(&mut self, frame: &Frame, now: Duration) -> Option<Frame> {
        if let Frame::Notice(Notice::Claim | Notice::Replaced, _, servers) = frame {
            for (vps, epoch) in servers.iter().filter(|(vps, _)| self.guests.contains_key(vps)) {
                let claimed = self.gates.get_mut(vps).filter(|(_, gate)| gate.epoch < *epoch);
                claimed.into_iter().for_each(|(_, gate)| gate.claimed_at = now);
            }
        }
        let Frame::WhoHas(address, _) = frame else { return None };
        let mut cards = self.definitions.iter().filter_map(|(vps, own)| Some((*vps, own.card.as_ref()?)));
        let (_, card) =
            cards.find(|(vps, card)| card.address.addr() == *address && self.is_plugged_in(*vps, now))?;
        Some(Frame::Has(*address, card.mac))
    }
}

impl Site {
    /// Lets the agents of all machines that are on work, and delivers their frames at once.
    pub(super) fn pass_frames(&mut self, now: Duration) {
        let mut acts = VecDeque::new();
        for (host, engine) in
            self.engines.iter_mut().filter(|(_, own)| self.phones.has_agents && own.has_power())
        {
            let (held, mut own) = (engine.held(), Vec::new());
            engine.agent.tick(&held, now, &mut own);
            acts.extend(own.into_iter().map(|act| (*host, act)));
        }
        for _ in 0..MAX_FRAMES {
            let Some((host, act)) = acts.pop_front() else { return };
            let gates = self.engines.get_mut(&host).map(|engine| &mut engine.gates);
            match (act, gates) {
                (Act::Renew(vps, at), Some(gates)) => {
                    gates.entry(vps).and_modify(|(_, gate)| gate.renewed_at = gate.renewed_at.max(at));
                }
                (Act::Confirm(vps, epoch), Some(gates)) => {
                    gates.entry(vps).and_modify(|(_, gate)| gate.epoch = gate.epoch.max(epoch));
                }
                (Act::Send(network, frame), _) => acts.extend(self.deliver(host, &network, &frame, now)),
                (_, None) => {}
            }
        }
    }

    /// Returns what the agents do next.
    fn deliver(&mut self, from: HostId, network: &str, frame: &Frame, now: Duration) -> Vec<(HostId, Act)> {
        let (mut acts, mut answers) = (Vec::new(), Vec::new());
        match frame {
            Frame::Loop => answers.extend((!self.phones.has(from, Flaw::Filtered)).then_some(Frame::Loop)),
            Frame::WhoHas(address, _) if super::users::GATEWAY == *address => {
                answers.extend(self.phones.reaches_router(from, now).then_some(Frame::Has(*address, ROUTER)));
            }
            Frame::WhoHas(..) | Frame::Has(..) | Frame::Notice(..) => {
                let reached = self
                    .engines
                    .iter_mut()
                    .filter(|(to, own)| own.has_power() && self.phones.joins(from, **to));
                for (to, engine) in reached {
                    answers.extend(engine.pass_ports(frame, now));
                    if *to != from && matches!(frame, Frame::Notice(..)) {
                        acts.extend(engine.hear(network, frame, now).into_iter().map(|act| (*to, act)));
                    }
                }
            }
        }
        if let Some(engine) = self.engines.get_mut(&from) {
            acts.extend(
                answers.iter().flat_map(|answer| engine.hear(network, answer, now)).map(|act| (from, act)),
            );
        }
        acts
    }
}
