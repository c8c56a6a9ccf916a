//! What the threads of the fence agent share. Nothing here waits for a disk or a program.

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::fencing::agent::{Act, Agent, Frame, Held};
use engine_protocol::fencing::{Findings, Orders, ProbedNetwork};
use log_format::event::Mac;
use log_format::ids::{Epoch, VpsId};
use pcap::{Active, Capture};
use rustix::event::epoll;

use super::frames::{Wire, probe_mac};
use crate::network::deadline::{Classifier, KernelIds, network_number};
use crate::network::probe::{Interfaces, OwnAddresses};
use crate::process::since_boot;

/// How often the kernel's state of all fenced servers is read.
const LOOK_INTERVAL: Duration = Duration::from_millis(400);
/// The most frames that are read from one port before the others get their turn.
const MAX_FRAMES: usize = 256;

struct Port {
    network: ProbedNetwork,
    mac: Mac,
    capture: Capture<Active>,
    own: OwnAddresses,
}

pub(super) struct State {
    frames: Arc<OwnedFd>,
    agent: Agent,
    orders: Orders,
    ordered_at: Duration,
    classifier: Option<Classifier>,
    /// The probe ports, by their interface index.
    ports: BTreeMap<u32, Port>,
    /// One port of each fenced server that runs.
    servers: BTreeMap<VpsId, u32>,
    held: Vec<Held>,
    next_look: Duration,
    next_tick: Duration,
}

fn has_same_port(one: &ProbedNetwork, other: &ProbedNetwork) -> bool {
    (&one.name, &one.bridge, one.vlan) == (&other.name, &other.bridge, other.vlan)
}

impl State {
    pub(super) fn new(frames: Arc<OwnedFd>, now: Duration) -> Self {
        Self {
            frames,
            agent: Agent::default(),
            orders: Orders::default(),
            ordered_at: now,
            classifier: None,
            ports: BTreeMap::new(),
            servers: BTreeMap::new(),
            held: Vec::new(),
            next_look: now,
            next_tick: now,
        }
    }

    pub(super) fn classifier_ids(&self) -> Option<&KernelIds> {
        self.classifier.as_ref().map(Classifier::ids)
    }

    pub(super) fn is_idle(&self, timeout: Duration, now: Duration) -> bool {
        self.servers.is_empty() && self.ordered_at + timeout <= now
    }

    /// Returns whether ports have to be looked at, and what the agent knows under these orders.
    pub(super) fn order(
        &mut self,
        orders: Orders,
        classifier: Option<Classifier>,
        now: Duration,
    ) -> (bool, Findings) {
        let has_news = orders.networks != self.orders.networks || classifier.is_some();
        if let Some(classifier) = classifier {
            self.ports.keys().for_each(|port| drop(classifier.guard_probe(*port)));
            self.classifier = Some(classifier);
        }
        self.ordered_at = now;
        if orders != self.orders {
            self.orders = orders;
            self.pass_orders_on(now);
        }
        let mut findings = self.agent.findings(now);
        for (name, path) in &mut findings.paths {
            let port = self.ports.values().find(|port| port.network.name == *name);
            let own = port.map(|port| port.own).unwrap_or_default();
            (path.has_address, path.is_gateway) = (own.has_address, own.is_gateway);
        }
        (has_news, findings)
    }

    fn pass_orders_on(&mut self, now: Duration) {
        let mut orders = self.orders.clone();
        orders.networks.retain(|network| {
            let port = self.ports.values_mut().find(|port| has_same_port(&port.network, network));
            port.map(|port| port.network.clone_from(network)).is_some()
        });
        self.agent.order(&orders, now);
        self.next_tick = now;
        self.step(std::iter::empty(), now);
    }

    /// Returns the probe ports that are to be removed, and the networks that lack one.
    pub(super) fn follow(
        &mut self,
        interfaces: &Interfaces,
        now: Duration,
    ) -> (Vec<u32>, Vec<(ProbedNetwork, Mac)>) {
        let Orders { host, key, networks, .. } = &self.orders;
        let is_surplus = |number: &u32, port: &mut Port| {
            port.own = interfaces.own_addresses(&port.network);
            !networks.iter().any(|network| has_same_port(&port.network, network))
                || !interfaces.is_plugged(*number, Some(&port.network.bridge))
        };
        let surplus = Vec::from_iter(self.ports.extract_if(.., is_surplus).map(|(number, _)| number));
        let lacks = |network: &&ProbedNetwork| {
            interfaces.has_bridge(network)
                && !self.ports.values().any(|port| has_same_port(&port.network, network))
        };
        let with_mac = |network: &ProbedNetwork| (network.clone(), probe_mac(*key, *host, &network.name));
        let missing = networks.iter().filter(lacks).map(with_mac).collect();
        if let Some(classifier) = &mut self.classifier {
            classifier.keep_gateways(|number| networks.iter().any(|own| network_number(&own.name) == number));
            let live =
                classifier.fenced_ports().into_iter().filter(|port| interfaces.is_plugged(*port, None));
            self.servers = live.filter_map(|port| Some((classifier.fenced_port(port)?.vps, port))).collect();
        }
        if !surplus.is_empty() {
            self.pass_orders_on(now);
        }
        (surplus, missing)
    }

    pub(super) fn add_port(
        &mut self,
        network: ProbedNetwork,
        mac: Mac,
        (number, capture): (u32, Capture<Active>),
        interfaces: &Interfaces,
    ) {
        let guarded = self.classifier.as_ref().map_or(Ok(()), |classifier| classifier.guard_probe(number));
        let data = epoll::EventData::new_u64(number.into());
        let watched = epoll::add(&self.frames, &capture, data, epoll::EventFlags::IN).map_err(Into::into);
        if let Err(error) = guarded.and(watched) {
            tracing::warn!(network = network.name, "cannot set a probe port up: {error}");
        }
        self.ports.insert(number, Port { own: interfaces.own_addresses(&network), network, mac, capture });
        self.pass_orders_on(since_boot());
    }

    /// Reads the frames of these ports, does what is due, and returns when to call it again.
    pub(super) fn step(&mut self, ready: impl Iterator<Item = u64>, now: Duration) -> Duration {
        if self.next_look <= now {
            self.next_look = now + LOOK_INTERVAL;
            self.look();
        }
        let mut acts = Vec::new();
        for number in ready.filter_map(|number| u32::try_from(number).ok()) {
            self.read(number, now, &mut acts);
        }
        if self.next_tick <= now {
            self.next_tick = self.agent.tick(&self.held, now, &mut acts);
        }
        acts.into_iter().for_each(|act| self.carry_out(act));
        self.next_tick
    }

    fn look(&mut self) {
        let names = BTreeMap::from_iter(
            self.orders.networks.iter().map(|own| (network_number(&own.name), &own.name)),
        );
        let held = |port: &u32| {
            let own = self.classifier.as_ref()?.fenced_port(*port)?;
            let network = names.get(&own.network)?.to_string();
            Some(Held { vps: own.vps, network, address: own.address, gate: own.gate })
        };
        self.held = self.servers.values().filter_map(held).collect();
    }

    fn read(&mut self, number: u32, now: Duration, acts: &mut Vec<Act>) {
        let Some(Port { network, mac, capture, .. }) = self.ports.get_mut(&number) else { return };
        let wire = Wire { key: self.orders.key, mac: *mac, network };
        for _ in 0..MAX_FRAMES {
            let (frame, source) = match capture.next_packet().map(|packet| wire.decode(packet.data)) {
                Ok(Some(heard)) => heard,
                Ok(None) => continue,
                Err(pcap::Error::TimeoutExpired) => return,
                // The port has gone, and would end every wait until the next upkeep.
                Err(_) => return epoll::delete(&self.frames, &*capture).unwrap_or_default(),
            };
            let is_gateway = matches!(frame, Frame::Has(address, _) if address == network.gateway);
            let classifier = self.classifier.as_mut().filter(|_| is_gateway);
            // Without the key in the kernel no claim could end a lease, so the answer renews none.
            if classifier
                .is_none_or(|own| own.set_gateway(network_number(&network.name), wire.key, source).is_ok())
            {
                self.agent.hear((&network.name, &frame), &self.held, now, acts);
            }
        }
    }

    fn carry_out(&mut self, act: Act) {
        match act {
            Act::Send(name, frame) => {
                let Some(port) = self.ports.values_mut().find(|port| port.network.name == name) else {
                    return;
                };
                let wire = Wire { key: self.orders.key, mac: port.mac, network: &port.network };
                wire.encode(&frame).into_iter().for_each(|bytes| drop(port.capture.sendpacket(bytes)));
            }
            Act::Renew(vps, at) => drop(self.keep(vps, Some(at), Epoch::default())),
            Act::Confirm(vps, epoch) => drop(self.keep(vps, None, epoch)),
        }
    }

    /// A claim that has come since the last look outweighs what was decided without it.
    fn keep(&mut self, vps: VpsId, renewed_at: Option<Duration>, epoch: Epoch) -> Option<()> {
        let (classifier, port) = (self.classifier.as_mut()?, *self.servers.get(&vps)?);
        let known = self.held.iter_mut().find(|own| own.vps == vps)?;
        let is_current = classifier.fenced_port(port)?.gate.claimed_at == known.gate.claimed_at;
        classifier.keep(vps, renewed_at.filter(|_| is_current), epoch).ok()?;
        known.gate = classifier.fenced_port(port)?.gate;
        Some(())
    }
}
