//! The rules for port forwards from an outside address to a server.

use std::net::IpAddr;

use engine_protocol::NAT_PORTS;
use log_format::event::{
    Forward, ForwardSet, Forwards, KeySlot, NetworkRouting, PortRange, Privilege, Protocol,
    Reachability, ServerNetwork, ServerSpec,
};
use log_format::ids::{HostId, ServerId};

use super::{Networks, Rules};
use crate::access::{SYSTEM, forbid_unless};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, Server, collides};

/// The start of Linux's ephemeral port range, which the host's own connections use.
const FIRST_LOCAL_PORT: u16 = 32_768;

/// The ports reserved for SSH, BGP and the tunnels, whether or not they are in use.
const HOST_PORTS: [(Protocol, u16); 5] = [
    (Protocol::Tcp, 22),
    (Protocol::Tcp, 179),
    (Protocol::Udp, NetworkRouting::TUNNEL_PORT),
    (Protocol::Udp, KeySlot::Even.port()),
    (Protocol::Udp, KeySlot::Odd.port()),
];

impl<'a> Networks<'a> {
    pub fn forwards_of(self, server: ServerId) -> Option<&'a Forwards> {
        self.inventory().server(server)?.forwards()
    }

    /// The servers with forwards at this address.
    pub fn servers_behind(self, address: IpAddr) -> impl Iterator<Item = &'a Server> {
        self.inventory()
            .forwards()
            .filter(move |(_, forwards)| forwards.outside.address == address)
            .map(|(server, _)| server)
    }

    /// The target of a server's forwards: its first IPv4 address, whose gateway receives the
    /// replies. `None` unless that gateway is a host and the address is not directly reachable.
    pub fn inside_address(self, server: &Server) -> Option<(&'a ServerNetwork, IpAddr)> {
        self.inside_address_of(&server.profile)
    }

    pub(crate) fn inside_address_of(
        self,
        spec: &ServerSpec,
    ) -> Option<(&'a ServerNetwork, IpAddr)> {
        let first = spec.addresses().find(|address| address.address.is_ipv4())?;
        let network = self.network(&first.network)?;
        (self.has_tunnel(network) && !self.routing_of(network).is_routed)
            .then_some((network, first.address))
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn add_forward(self, id: ServerId, forward: Forward, at: Option<IpAddr>) -> Decided {
        let server = self.server_for_forwards(id)?;
        let name = &server.profile.name;
        let existing = self.networks().forwards_of(id);
        self.require_inside_address(server)?;
        let (at, host) = match (existing, at) {
            (Some(Forwards { outside, .. }), Some(other)) if other != outside.address => {
                let advice = RefusalText::advised(
                    format!(
                        "is not {}, the one outside address of {name}",
                        outside.address
                    ),
                    format!("`palisade server forward move {name} --at {other}` changes that"),
                );
                return Err(Refused::invalid("at", &other.to_string(), advice));
            }
            (Some(existing), _) if existing.outside.forwards.contains(&forward) => {
                return Ok(Vec::new());
            }
            (Some(existing), _)
                if existing.outside.forwards.len() >= Reachability::MAX_FORWARDS =>
            {
                return Err(Refused::Full("forwards", Reachability::MAX_FORWARDS));
            }
            (Some(existing), _) => (existing.outside.address, existing.host),
            (None, Some(at)) => (at, self.host_of_outside_address(&server.profile, at)?),
            (None, None) => (
                self.address_of_host(server.place.host)?,
                Some(server.place.host),
            ),
        };
        self.check_ports(forward, host.is_some())?;
        self.check_free_ports(id, forward, at)?;
        Ok(vec![
            ForwardSet {
                subject: server.subject(),
                at,
                host,
                forward,
                is_added: true,
            }
            .into(),
        ])
    }

    /// Moves a server's forwards to another address. A server without forwards gets back those that
    /// it has lost.
    pub(crate) fn move_forwards(self, id: ServerId, at: Option<IpAddr>) -> Decided {
        let server = self.server_for_forwards(id)?;
        let forwards = server.forwards().or(server.lost.forwards.as_ref());
        let forwards =
            forwards.ok_or_else(|| Refused::NotFound("forward of", server.profile.name.clone()))?;
        self.require_inside_address(server)?;
        let at = at.map_or_else(|| self.address_of_host(server.place.host), Ok)?;
        if server
            .forwards()
            .is_some_and(|known| known.outside.address == at)
        {
            return Ok(Vec::new());
        }
        let host = self.host_of_outside_address(&server.profile, at)?;
        let forward_event = |forward: &Forward| {
            self.check_ports(*forward, host.is_some())?;
            self.check_free_ports(id, *forward, at)?;
            Ok(ForwardSet {
                subject: server.subject(),
                at,
                host,
                forward: *forward,
                is_added: true,
            }
            .into())
        };
        forwards
            .outside
            .forwards
            .iter()
            .map(forward_event)
            .collect()
    }

    fn require_inside_address(self, server: &Server) -> Result<(), Refused> {
        let advice = RefusalText::advised(
            "needs its first IPv4 address in a network of the cluster's own that spans the hosts",
            "see `palisade network add NAME RANGE --nat`, or `palisade network set NAME --span on`",
        );
        self.networks()
            .inside_address(server)
            .map(drop)
            .ok_or_else(|| Refused::invalid("vps", &server.profile.name, advice))
    }

    pub(crate) fn remove_forward(
        self,
        id: ServerId,
        protocol: Protocol,
        ports: PortRange,
    ) -> Decided {
        let subject = self.server_for_forwards(id)?.subject();
        let removed = self
            .networks()
            .forwards_of(id)
            .and_then(|Forwards { outside, host }| {
                let forward = *outside.forwards.iter().find(|other_forward| {
                    (other_forward.protocol, other_forward.ports) == (protocol, ports)
                })?;
                Some(vec![
                    ForwardSet {
                        subject,
                        at: outside.address,
                        host: *host,
                        forward,
                        is_added: false,
                    }
                    .into(),
                ])
            });
        removed.ok_or_else(|| Refused::NotFound("forward", format!("{} {ports}", protocol.name())))
    }

    fn server_for_forwards(self, id: ServerId) -> Result<&'a Server, Refused> {
        let server = self.base.server(id, Privilege::StorageEdit)?;
        forbid_unless(self.base.is_provider(), "only the provider forwards ports").map(|()| server)
    }

    /// A host's IPv4 address, a public one if it has any.
    fn address_of_host(self, host: HostId) -> Result<IpAddr, Refused> {
        let hosts = self.base.hosts;
        let addresses = hosts.addresses().filter(|address| {
            address.is_ipv4() && !address.is_loopback() && hosts.owner(*address) == Some(host)
        });
        addresses
            .min_by_key(|address| matches!(address, IpAddr::V4(address) if address.is_private()))
            .ok_or_else(|| {
                Refused::invalid(
                    "at",
                    "",
                    format!(
                        "is missing, and host {} has no IPv4 address for it",
                        self.base.host_name(host)
                    ),
                )
            })
    }

    /// The host whose own address this is; `None` for an address of a routed network.
    pub(crate) fn host_of_outside_address(
        self,
        spec: &ServerSpec,
        at: IpAddr,
    ) -> Result<Option<HostId>, Refused> {
        let invalid = |advice: RefusalText| Refused::invalid("at", &at.to_string(), advice);
        if !at.is_ipv4() || at.is_loopback() {
            return Err(invalid(
                "is no IPv4 address that the outside reaches, such as 203.0.113.7".into(),
            ));
        }
        if let Some(host) = self.base.hosts.owner(at) {
            return self
                .base
                .capabilities_of_active_host(host)
                .map(|_| Some(host));
        }
        let is_usable = |network: &&ServerNetwork| {
            self.networks().routing_of(network).is_routed
                && [SYSTEM, &spec.customer].contains(&network.customer.as_str())
        };
        let network = self
            .networks()
            .network_with(at)
            .filter(is_usable)
            .ok_or_else(|| {
                invalid(RefusalText::advised(
                    "is no host's address, and in no routed network",
                    format!(
                        "add it to own_addresses in that host's palisade.toml and restart Palisade \
                     there, or run `palisade network add PUBLIC {at}/32 --routed`"
                    ),
                ))
            })?;
        let is_shared = self.networks().servers_behind(at).next().is_some();
        if is_shared {
            Ok(None)
        } else {
            self.check_address(spec, network, at).map(|_| None)
        }
    }

    pub(crate) fn check_ports(
        self,
        Forward {
            protocol,
            ports,
            to_port,
        }: Forward,
        is_at_host: bool,
    ) -> Result<(), Refused> {
        let cluster_ports = self
            .base
            .hosts
            .members()
            .filter_map(|member| Some((protocol, member.peer?.port())));
        let reserved_port = cluster_ports
            .chain(HOST_PORTS)
            .find(|(other_protocol, port)| *other_protocol == protocol && ports.contains(*port));
        let first_ephemeral_port = if is_at_host {
            FIRST_LOCAL_PORT
        } else {
            NAT_PORTS.first
        };
        let advice = if ports.first == 0 || ports.last < ports.first {
            "is no port or range, such as 5060 or 10000-10199".into()
        } else if to_port == 0 || (to_port != ports.first && ports.first != ports.last) {
            let advice = "is for a single port, and from 1 to 65535; a range keeps its numbers, which SDP names";
            return Err(Refused::invalid("to_port", &to_port.to_string(), advice));
        } else if let Some((_, port)) = reserved_port {
            RefusalText::advised(
                format!("cannot be forwarded, since the hosts use port {port}"),
                "choose another, with --to-port",
            )
        } else if first_ephemeral_port <= ports.last {
            format!(
                "cannot be forwarded, since connections from that address take the ports from {first_ephemeral_port} on; stay below"
            )
            .into()
        } else {
            return Ok(());
        };
        Err(Refused::invalid("ports", &ports.to_string(), advice))
    }

    /// Refuses ports that are in use. A reply must map to exactly one outside port, so each port of
    /// the server also belongs to only one forward.
    pub(crate) fn check_free_ports(
        self,
        id: ServerId,
        new: Forward,
        at: IpAddr,
    ) -> Result<(), Refused> {
        for (server, forwards) in self
            .inventory()
            .forwards()
            .filter(|(_, forwards)| forwards.outside.address == at)
        {
            if let Some(old) = forwards
                .outside
                .forwards
                .iter()
                .find(|old| collides(**old, new, server.id == id))
            {
                let ports = old.to_ports();
                let holder = self.describe_server_for_caller(server);
                let advice = format!(
                    "overlaps {old} of {at}, which leads to {ports} of {holder}; choose other ports"
                );
                return Err(Refused::invalid("ports", &new.ports.to_string(), advice));
            }
        }
        Ok(())
    }
}
