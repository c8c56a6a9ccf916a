//! The steps that route a network, let it span the hosts, and forward and close ports.

use std::net::{IpAddr, Ipv4Addr};

use log_format::event::{BridgeState, Forward, PortRange, Protocol, ServerNetwork};
use projections::inventory::Report;
use projections::model::ComputeCommand;
use projections::networks::{NewRouting, PortsChange, RoutingCommand};

use super::rules::CLOSABLE_PORTS;
use super::steps::Choice;
use super::world::{Side, World};

/// The one address at which all servers have their forwards.
const PUBLIC_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 7));

fn random_hook(choice: &mut Choice) -> Option<String> {
    choice.chance_per_mille(500).then(|| "switch".to_owned())
}

impl World {
    fn add_routed(
        &mut self,
        side: Side,
        network: ServerNetwork,
        on_move: Option<String>,
    ) -> Option<()> {
        let line = format!(
            "network add {} --routed --on-move '{}'",
            network.name,
            on_move.as_deref().unwrap_or_default()
        );
        let add = RoutingCommand::AddNetwork {
            network,
            services: Default::default(),
            policy: Default::default(),
            routing: NewRouting {
                is_routed: true,
                on_move,
            },
        };
        self.submit_compute(side, &line, ComputeCommand::Routing(add))
            .ok()
    }

    fn remove_lan(&mut self, side: Side) -> Option<ServerNetwork> {
        let lan = self.state(side).networks().network("lan")?.clone();
        self.submit_compute(
            side,
            "network remove lan",
            ComputeCommand::RemoveNetwork(lan.name.clone()),
        )
        .ok()
        .map(|()| lan)
    }

    pub(super) fn route_network(&mut self, choice: &mut Choice) -> Option<()> {
        Side::BOTH.into_iter().try_for_each(|side| {
            self.remove_lan(side)
                .and_then(|lan| self.add_routed(side, lan, random_hook(choice)))
        })
    }

    pub(super) fn span_network(&mut self, choice: &mut Choice) -> Option<()> {
        let lan = self.remove_lan(Side::Source)?;
        self.submit_compute(
            Side::Source,
            "network add lan",
            ComputeCommand::add_plain_network(lan.clone()),
        )
        .ok()?;
        for host in self.source.members() {
            self.source.report_from(
                host,
                Report::Bridges(vec![(lan.clone(), BridgeState::Missing)]),
            );
        }
        let name = "public".to_owned();
        let bridge = "pal-public".to_owned();
        let public = ServerNetwork {
            name,
            bridge,
            range: PUBLIC_ADDRESS.into(),
            gateway: [169, 254, 1, 1].into(),
            ..lan
        };
        self.add_routed(Side::Source, public, random_hook(choice))
    }

    pub(super) fn set_hook(&mut self, choice: &mut Choice) -> Option<()> {
        let state = self.source.state();
        let on_move = random_hook(choice);
        let name = state
            .networks()
            .all()
            .find(|network| state.networks().routing_of(network).is_routed)?
            .name
            .clone();
        let line = format!(
            "network set {name} --on-move '{}'",
            on_move.as_deref().unwrap_or_default()
        );
        let change = RoutingCommand::Change {
            name,
            spans: None,
            on_move: Some(on_move),
        };
        self.submit_compute(Side::Source, &line, ComputeCommand::Routing(change))
            .ok()
    }

    pub(super) fn forward(&mut self, choice: &mut Choice) -> Option<()> {
        self.source
            .state()
            .networks()
            .network_with(PUBLIC_ADDRESS)?;
        let server = choice.server(self, Side::Source, |server| {
            self.source
                .state()
                .networks()
                .forwards_of(server.id)
                .is_none()
        })?;
        let ports = PortRange::single(5_060 + u16::from(choice.prng.bytes::<1>()[0] % 16));
        let forward = Forward {
            protocol: Protocol::Udp,
            ports,
            to_port: 5_060,
        };
        let line = format!(
            "server forward add {} {forward} --to-port 5060 --at {PUBLIC_ADDRESS}",
            server.profile.name
        );
        self.submit_compute(
            Side::Source,
            &line,
            ComputeCommand::Routing(RoutingCommand::AddForward {
                server: server.id,
                forward,
                address: Some(PUBLIC_ADDRESS),
            }),
        )
        .ok()?;
        self.note_forwards(server.id);
        Some(())
    }

    pub(super) fn move_forwards(&mut self, choice: &mut Choice) -> Option<()> {
        let server = choice.server(self, Side::Source, |server| {
            server
                .forwards()
                .or(server.lost.forwards.as_ref())
                .is_some()
        })?;
        let at = choice.chance_per_mille(300).then_some(PUBLIC_ADDRESS);
        let line = format!(
            "server forward move {}{}",
            server.profile.name,
            at.map(|at| format!(" --at {at}")).unwrap_or_default()
        );
        self.submit_compute(
            Side::Source,
            &line,
            ComputeCommand::Routing(RoutingCommand::MoveForwards {
                server: server.id,
                address: at,
            }),
        )
        .ok()?;
        self.note_forwards(server.id);
        Some(())
    }

    pub(super) fn close_port(&mut self, choice: &mut Choice) -> Option<()> {
        let server = choice.server(self, Side::Source, |_| true)?;
        let port = choice.pick_by_key(CLOSABLE_PORTS.first..=CLOSABLE_PORTS.last, |port| *port)?;
        let change = PortsChange {
            close: vec![(Protocol::Tcp, PortRange::single(port))],
            ..PortsChange::default()
        };
        let line = format!(
            "server ports {} --close {port}/tcp --confirm",
            server.profile.name
        );
        self.submit_compute(
            Side::Source,
            &line,
            ComputeCommand::Routing(RoutingCommand::ChangePorts {
                server: server.id,
                change,
            }),
        )
        .ok()?;
        self.note_closed_port((Side::Source, server.id), port);
        Some(())
    }

    pub(super) fn remove_forward(&mut self, choice: &mut Choice) -> Option<()> {
        let (server, forwarded) = choice
            .pick_by_key(self.source.state().inventory().forwards(), |(server, _)| {
                server.profile.name.clone()
            })?;
        let forward = *forwarded.outside.forwards.first()?;
        let line = format!("server forward remove {} {forward}", server.profile.name);
        let id = server.id;
        let remove = RoutingCommand::RemoveForward {
            server: server.id,
            protocol: forward.protocol,
            ports: forward.ports,
        };
        self.submit_compute(Side::Source, &line, ComputeCommand::Routing(remove))
            .ok()?;
        self.note_forwards(id);
        Some(())
    }
}
