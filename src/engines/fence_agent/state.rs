//! What the threads of the fence agent share. Nothing here waits for a disk or a program.

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::fencing::agent::{Agent, AgentAction, Frame, LocalServer};
use engine_protocol::fencing::{Findings, Orders, ProbedNetwork};
use log_format::event::Mac;
use log_format::ids::{Epoch, ServerId};

use super::frames::probe_mac;
use super::port::Port;
use crate::network::deadline::{Classifier, KernelIds, network_number};
use crate::network::probe::Interfaces;
use crate::network::sip::standby::PendingRequests;
use crate::process::since_boot;

/// How often the kernel's state of all fenced servers is read.
const POLL_INTERVAL: Duration = Duration::from_millis(400);

pub(super) struct State {
    /// The epoll instance with which the probe ports are registered.
    poller: Arc<OwnedFd>,
    agent: Agent,
    orders: Orders,
    ordered_at: Duration,
    classifier: Option<Classifier>,
    /// The probe ports, by their interface index.
    ports: BTreeMap<u32, Port>,
    /// One port of each fenced server that runs.
    fenced_server_ports: BTreeMap<ServerId, u32>,
    local_servers: Vec<LocalServer>,
    sip_probes: PendingRequests,
    next_poll: Duration,
    next_tick: Duration,
}

fn has_same_port(one: &ProbedNetwork, other: &ProbedNetwork) -> bool {
    (&one.name, &one.bridge, one.vlan) == (&other.name, &other.bridge, other.vlan)
}

impl State {
    pub(super) fn new(frames: Arc<OwnedFd>, now: Duration) -> Self {
        Self {
            poller: frames,
            agent: Agent::default(),
            orders: Orders::default(),
            ordered_at: now,
            classifier: None,
            ports: BTreeMap::new(),
            fenced_server_ports: BTreeMap::new(),
            local_servers: Vec::new(),
            sip_probes: PendingRequests::default(),
            next_poll: now,
            next_tick: now,
        }
    }

    pub(super) fn classifier_ids(&self) -> Option<&KernelIds> {
        self.classifier.as_ref().map(Classifier::ids)
    }

    pub(super) fn is_idle(&self, timeout: Duration, now: Duration) -> bool {
        self.fenced_server_ports.is_empty() && self.ordered_at + timeout <= now
    }

    /// Applies new orders. Returns whether the probe ports need maintenance, and the agent's
    /// findings.
    pub(super) fn order(
        &mut self,
        orders: Orders,
        classifier: Option<Classifier>,
        now: Duration,
    ) -> (bool, Findings) {
        let has_changes = orders.networks != self.orders.networks || classifier.is_some();
        if let Some(classifier) = classifier {
            for port in self.ports.keys() {
                // Best effort: a failure at one port must not affect the others.
                let _ = classifier.attach_probe_filter(*port);
            }
            self.classifier = Some(classifier);
        }
        self.ordered_at = now;
        if orders != self.orders {
            self.orders = orders;
            self.pass_orders_to_agent(now);
        }
        let mut findings = self.agent.findings(now);
        for (name, path) in &mut findings.paths {
            let port = self.ports.values().find(|port| port.network.name == *name);
            let own_addresses = port.map(|port| port.own_addresses).unwrap_or_default();
            path.has_address = own_addresses.has_address;
            path.is_gateway = own_addresses.is_gateway;
        }
        (has_changes, findings)
    }

    fn pass_orders_to_agent(&mut self, now: Duration) {
        let mut orders = self.orders.clone();
        orders.networks.retain(|network| {
            let port = self
                .ports
                .values_mut()
                .find(|port| has_same_port(&port.network, network));
            port.map(|port| port.network.clone_from(network)).is_some()
        });
        self.agent.apply_orders(&orders, now);
        self.next_tick = now;
        self.step(std::iter::empty(), now);
    }

    /// Returns the probe ports that are to be removed, and the networks that lack one.
    pub(super) fn reconcile_ports(
        &mut self,
        interfaces: &Interfaces,
        now: Duration,
    ) -> (Vec<u32>, Vec<(ProbedNetwork, Mac)>) {
        let Orders {
            host,
            key,
            networks,
            ..
        } = &self.orders;
        let is_surplus = |number: &u32, port: &mut Port| {
            port.own_addresses = interfaces.own_addresses(&port.network);
            !networks
                .iter()
                .any(|network| has_same_port(&port.network, network))
                || !interfaces.is_plugged(*number, Some(&port.network.bridge))
                || !port.is_current(interfaces)
        };
        let surplus = Vec::from_iter(
            self.ports
                .extract_if(.., is_surplus)
                .map(|(number, _)| number),
        );
        let lacks_port = |network: &&ProbedNetwork| {
            interfaces.has_bridge(network)
                && !self
                    .ports
                    .values()
                    .any(|port| has_same_port(&port.network, network))
        };
        let with_mac =
            |network: &ProbedNetwork| (network.clone(), probe_mac(*key, *host, &network.name));
        let missing = networks.iter().filter(lacks_port).map(with_mac).collect();
        if let Some(classifier) = &mut self.classifier {
            classifier.retain_gateways(|number| {
                networks
                    .iter()
                    .any(|network| network_number(&network.name) == number)
            });
            let live = classifier
                .fenced_ports()
                .into_iter()
                .filter(|port| interfaces.is_plugged(*port, None));
            self.fenced_server_ports = live
                .filter_map(|port| Some((classifier.fenced_port(port)?.server, port)))
                .collect();
        }
        if !surplus.is_empty() {
            self.pass_orders_to_agent(now);
        }
        (surplus, missing)
    }

    pub(super) fn add_port(&mut self, port: Port) {
        let number = port.number;
        let guarded = self
            .classifier
            .as_ref()
            .map_or(Ok(()), |classifier| classifier.attach_probe_filter(number));
        if let Err(error) = guarded.and(port.register(&self.poller)) {
            tracing::warn!(
                network = port.network.name,
                "cannot set a probe port up: {error}"
            );
        }
        self.ports.insert(number, port);
        self.pass_orders_to_agent(since_boot());
    }

    /// The networks whose gateway fails to answer probes, each with its probe port's MAC address.
    pub(super) fn networks_in_doubt(&self, now: Duration) -> Vec<(ProbedNetwork, Mac)> {
        let port_of = |name: &str| self.ports.values().find(|port| port.network.name == name);
        let ports = self.agent.networks_in_doubt(now).filter_map(port_of);
        ports.map(|port| (port.network.clone(), port.mac)).collect()
    }

    pub(super) fn note_traffic(&mut self, network: &str, now: Duration) {
        self.agent.record_traffic(network, now);
    }

    /// Reads the frames of the ready ports and does what is due. Returns the time of the next step.
    pub(super) fn step(&mut self, ready: impl Iterator<Item = u64>, now: Duration) -> Duration {
        if self.next_poll <= now {
            self.next_poll = now + POLL_INTERVAL;
            self.refresh_local_servers();
            for server in self.sip_probes.take_answered(now) {
                self.agent.record_sip_answer(server, now);
            }
        }
        let mut actions = Vec::new();
        for number in ready.filter_map(|number| u32::try_from(number).ok()) {
            self.receive_frames(number, now, &mut actions);
        }
        if self.next_tick <= now {
            self.next_tick = self.agent.tick(&self.local_servers, now, &mut actions);
        }
        for action in actions {
            self.execute(action, now);
        }
        self.next_tick
    }

    fn refresh_local_servers(&mut self) {
        let names = BTreeMap::from_iter(
            self.orders
                .networks
                .iter()
                .map(|network| (network_number(&network.name), &network.name)),
        );
        let local_server = |port: &u32| {
            let fenced = self.classifier.as_ref()?.fenced_port(*port)?;
            let network = names.get(&fenced.network)?.to_string();
            Some(LocalServer {
                server: fenced.server,
                network,
                address: fenced.address,
                gate: fenced.gate,
            })
        };
        self.local_servers = self
            .fenced_server_ports
            .values()
            .filter_map(local_server)
            .collect();
    }

    fn receive_frames(&mut self, number: u32, now: Duration, actions: &mut Vec<AgentAction>) {
        let Some(port) = self.ports.get_mut(&number) else {
            return;
        };
        let key = self.orders.key;
        for (frame, source) in port.receive(key, &self.poller) {
            let network = &port.network;
            let is_gateway = matches!(frame, Frame::Has(address, _) if address == network.gateway);
            let classifier = if is_gateway {
                self.classifier.as_mut()
            } else {
                None
            };
            // Without the key in the kernel no claim could end a lease, so renew no lease here.
            if classifier.is_none_or(|classifier| {
                classifier
                    .set_gateway(network_number(&network.name), key, source)
                    .is_ok()
            }) {
                self.agent
                    .handle_frame(&network.name, &frame, &self.local_servers, now, actions);
            }
        }
    }

    fn execute(&mut self, action: AgentAction, now: Duration) {
        match action {
            AgentAction::Send(name, frame) => {
                if let Some(port) = self
                    .ports
                    .values_mut()
                    .find(|port| port.network.name == name)
                {
                    port.send(self.orders.key, &frame);
                }
            }
            AgentAction::AskSip(target) => {
                if let Some(network) = self
                    .orders
                    .networks
                    .iter()
                    .find(|probed_network| probed_network.name == target.network)
                {
                    // A request that cannot be sent counts as unanswered.
                    let _ = self.sip_probes.send_options(&target, network.guest, now);
                }
            }
            AgentAction::Renew(server, at) => {
                self.keep_on_network(server, Some(at), Epoch::default());
            }
            AgentAction::Confirm(server, epoch) => drop(self.keep_on_network(server, None, epoch)),
        }
    }

    /// Keeps a server on the network. Its lease is not renewed if a claim has arrived since the
    /// last poll, because the decision was made without that claim.
    fn keep_on_network(
        &mut self,
        server: ServerId,
        renewed_at: Option<Duration>,
        epoch: Epoch,
    ) -> Option<()> {
        let classifier = self.classifier.as_mut()?;
        let port = *self.fenced_server_ports.get(&server)?;
        let local_server = self
            .local_servers
            .iter_mut()
            .find(|local| local.server == server)?;
        let is_current =
            classifier.fenced_port(port)?.gate.claimed_at == local_server.gate.claimed_at;
        let renewed_at = if is_current { renewed_at } else { None };
        classifier.advance_lease(server, renewed_at, epoch).ok()?;
        local_server.gate = classifier.fenced_port(port)?.gate;
        Some(())
    }
}
