//! Addresses that do not lead to their servers, and hosts that could not route them.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{Alert, ServerNetwork};
use log_format::ids::HostId;

use crate::common::AlertKind;
use crate::inventory::{AlertContext, AlertTarget, Findings, Server, ServerPhase};
use crate::networks::Networks;
use crate::networks::encryption::{TunnelState, obstacle_text};
use crate::networks::following::{AddressFailover, MoveWarning, Unreachable};

/// How long after a server's start a hook may run without an alert.
const TIME_FOR_HOOK: Duration = Duration::from_secs(90);

/// Describes why an address does not lead to its server.
pub fn unreachable_text(server: &Server, address: IpAddr, cause: Unreachable) -> String {
    let why = match cause {
        Unreachable::HookPending => "the hook of its network has not switched it yet",
        Unreachable::HookFailed => "the hook of its network has failed, and is being retried",
        Unreachable::NotAnnounced => "its host has no BGP session",
        Unreachable::HostDown => "the host with that address is down",
        Unreachable::TunnelDown => "the tunnel from the host with that address carries nothing",
        Unreachable::PortInUse => "a program of the host listens on a forwarded port",
        Unreachable::NoNetwork => "the server has left the network to which its forwards lead",
    };
    format!("{address} does not lead to {}: {why}", server.profile.name)
}

/// Describes the consequences of starting a server on another host.
pub(crate) fn move_warning_text(
    networks: Networks<'_>,
    server: &Server,
    warning: MoveWarning,
    network: &ServerNetwork,
) -> String {
    let server = &server.profile.name;
    let name = &network.name;
    let join = format!("`palisade network set {name} --span on`");
    match warning {
        MoveWarning::PartsServers => format!(
            "on another host, {server} is cut off from the servers of {name} that stay; {join} joins the hosts"
        ),
        MoveWarning::AddressStays if networks.routing_of(network).is_routed => format!(
            "no hook and no BGP session moves the route of {name}, so {server} still needs the host to which the provider sends it"
        ),
        MoveWarning::AddressStays if networks.awaits_bridge(network) => format!(
            "the address of {server} in {name} does not follow it to another host; if the hosts share a switch, say so with {join}"
        ),
        MoveWarning::AddressStays => format!(
            "{name} ends at each host, so only its next host reaches {server}; {join} joins the hosts"
        ),
        MoveWarning::TunnelDown => format!(
            "a tunnel between the hosts carries nothing, so {server} may be cut off from {name}; see `palisade alerts`"
        ),
        MoveWarning::NatChanges => format!(
            "{name} has NAT, so the outside sees {server} under its next host's address, and forwards made by hand do not follow it"
        ),
    }
}

pub(crate) fn find(context: AlertContext<'_>, networks: Networks<'_>, findings: &mut Findings) {
    for server in context.inventory.servers().filter(|server| server.is_on) {
        let unreachable_address = networks.unreachable_address(server);
        let is_hook_running = matches!(unreachable_address, Some((_, Unreachable::HookPending)))
            && context.now.since(server.condition.1) < TIME_FOR_HOOK;
        if is_hook_running
            || context.inventory.state_of(server) != ServerPhase::Running
            || !context.is_host_working(server.place.host)
        {
            findings
                .undecided
                .insert(AlertTarget::server(server).id(AlertKind::AddressUnreachable));
        } else {
            findings.found.extend(
                unreachable_address
                    .map(|(address, cause)| address_unreachable_alert(server, address, cause)),
            );
        }
    }
    for host in context
        .inventory
        .engine_hosts()
        .filter(|host| context.inventory.faults_of(*host).next().is_some())
    {
        let target = AlertTarget::host(host, &context.host_name(host));
        findings.found.extend(
            [
                tunnel_down_alert(context, networks, &target, host),
                route_missing_alert(networks, &target, host),
            ]
            .into_iter()
            .flatten(),
        );
    }
    for network in networks.all().filter(|server_network| {
        !networks.awaits_bridge(server_network) && networks.is_host_local(server_network)
    }) {
        findings
            .found
            .extend(network_split_alert(networks, network));
    }
    find_unencrypted_tunnels(context, networks, findings);
}

/// Why the tunnel between two hosts is not encrypted although it should be. Returns the host to
/// check, the cause, and the remedy.
pub(crate) fn exposure_text(
    context: AlertContext<'_>,
    networks: Networks<'_>,
    pair: [HostId; 2],
) -> (HostId, String, &'static str) {
    let [first, _] = pair;
    let Some((host, obstacle)) = networks.first_obstacle(pair) else {
        let remedy = "open the UDP ports 4787 and 4788 between the hosts, also in the provider's firewall, \
            and let each host's firewall take port 4789 from the devices palisade-wg0 and palisade-wg1";
        return (
            first,
            "no answer has come through WireGuard".to_owned(),
            remedy,
        );
    };
    let (cause, remedy) = obstacle_text(obstacle);
    (host, format!("{} {cause}", context.host_name(host)), remedy)
}

/// Adds one alert about unencrypted tunnels for each host that has to be checked.
fn find_unencrypted_tunnels(
    context: AlertContext<'_>,
    networks: Networks<'_>,
    findings: &mut Findings,
) {
    let about = |host: HostId| AlertTarget::host(host, &context.host_name(host));
    let mut exposed = BTreeMap::new();
    for (pair, state) in networks.tunnels() {
        match state {
            TunnelState::Exposed => {
                let (host, cause, remedy) = exposure_text(context, networks, pair);
                let (peers, ..) = exposed.entry(host).or_insert((Vec::new(), cause, remedy));
                peers.extend(
                    pair.into_iter()
                        .filter(|peer| *peer != host)
                        .map(|peer| context.host_name(peer)),
                );
            }
            TunnelState::Down | TunnelState::Unknown => {
                let (host, ..) = exposure_text(context, networks, pair);
                findings
                    .undecided
                    .insert(about(host).id(AlertKind::TunnelExposed));
            }
            TunnelState::Encrypted | TunnelState::Clear => {}
        }
    }
    for (host, (peers, cause, remedy)) in exposed {
        let about = about(host);
        let text = format!(
            "calls between {} and {} travel in clear text: {cause}",
            about.name(),
            peers.join(", ")
        );
        findings
            .undecided
            .remove(&about.id(AlertKind::TunnelExposed));
        findings
            .found
            .push(about.alert(AlertKind::TunnelExposed, &text, remedy));
    }
}

fn address_unreachable_alert(server: &Server, address: IpAddr, cause: Unreachable) -> Alert {
    let forwards = format!("`palisade server forward list {}`", server.profile.name);
    let remedy = match cause {
        Unreachable::HookPending | Unreachable::HookFailed => {
            "`palisade network list` has the hook's error; meanwhile switch the address at the provider"
                .to_owned()
        }
        Unreachable::NotAnnounced => "see `birdc show protocols` on its host, or move the server".to_owned(),
        Unreachable::HostDown => {
            format!("bring that host back, or add the forwards of {forwards} at another address")
        }
        Unreachable::TunnelDown => "let the hosts reach each other on the UDP ports 4787 to 4789".to_owned(),
        Unreachable::PortInUse => format!("compare {forwards} with `ss -lnptu` on the host"),
        Unreachable::NoNetwork => format!("give it its former address, or remove the forwards of {forwards}"),
    };
    AlertTarget::server(server).alert(
        AlertKind::AddressUnreachable,
        &unreachable_text(server, address, cause),
        &remedy,
    )
}

/// Both ends see a tunnel fail, so only one gets the alert: the host that misses more peers, or
/// else the one with the higher id.
fn tunnel_down_alert(
    context: AlertContext<'_>,
    networks: Networks<'_>,
    target: &AlertTarget,
    host: HostId,
) -> Option<Alert> {
    let rank = |host_id: HostId| (networks.unreachable_tunnel_peers(host_id).count(), host_id);
    let is_reported_by_peer = |peer: HostId| {
        rank(host) < rank(peer)
            && networks
                .unreachable_tunnel_peers(peer)
                .any(|host_id| host_id == host)
    };
    let peers = Vec::from_iter(
        networks
            .unreachable_tunnel_peers(host)
            .filter(|peer| !is_reported_by_peer(*peer))
            .map(|peer| context.host_name(peer)),
    );
    (!peers.is_empty()).then(|| {
        let text = format!(
            "{} has no tunnel to {}, so their servers do not reach each other",
            target.name(),
            peers.join(", ")
        );
        target.alert(
            AlertKind::TunnelDown,
            &text,
            "open the UDP ports 4787 to 4789 between the hosts, also in the provider's firewall; if the task vps_routing fails, fix that first",
        )
    })
}

fn route_missing_alert(
    networks: Networks<'_>,
    target: &AlertTarget,
    host: HostId,
) -> Option<Alert> {
    let network = networks.all().find(|server_network| {
        networks.lacks_route(host, server_network)
            && networks.address_failover_of(server_network) != AddressFailover::No
    })?;
    let obstacle = networks.why_cannot_route(network);
    let (cause, remedy) = obstacle.split_once("; ")?;
    Some(target.alert(
        AlertKind::RouteMissing,
        &format!("{} {cause}, and takes none of its servers", target.name()),
        remedy,
    ))
}

/// The alert about a network that is not joined between hosts. Only servers of one customer count,
/// since those of different customers may not need to reach each other.
fn network_split_alert(networks: Networks<'_>, network: &ServerNetwork) -> Option<Alert> {
    let mut running = Vec::from_iter(networks.servers_on(network).filter(|server| server.is_on));
    running.sort_by_key(|server| (&server.profile.customer, server.place.host));
    let is_split = |[first, second]: &&[&Server; 2]| {
        first.profile.customer == second.profile.customer && first.place.host != second.place.host
    };
    let [first, second] = running.array_windows().find(is_split)?;
    let text = format!(
        "{} does not reach {}, since the network {} ends at each host",
        first.profile.name, second.profile.name, network.name
    );
    let remedy = format!(
        "`palisade network set {} --span on` joins the hosts",
        network.name
    );
    Some(AlertTarget::server(first).alert(AlertKind::NetworkSplit, &text, &remedy))
}
