//! The routes by which this host reaches each server, and by which a server with forwards answers
//! through the host that holds its outside address.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use engine_protocol::{Routing, tunnel_address, tunnel_number};
use ipnet::IpNet;
use log_format::event::Problem;
use log_format::ids::HostId;

use super::tunnels::{HOST_TUNNEL_DEVICE, Underlay, link_local};
use crate::network::netlink::{self, Link};
use crate::network::{ip, ports, run_batch};
use crate::problem::IoContext;

/// The number of the routing table with the routes to servers, and the priority of its policy rule.
const SERVER_TABLE: u32 = 7_101;
/// The priority of the rules for servers that answer through another host.
const EXIT_PRIORITY: u32 = 7_102;
/// The base number of the per-host routing tables. Adding a host's number gives the table whose
/// default route leads to that host.
const EXIT_TABLES: u32 = 710_000;

/// The routes that this service has written, each with its command.
#[derive(Default)]
pub(super) struct Routes(BTreeMap<IpNet, String>);

impl Routes {
    /// Brings routes and rules in line with a routing. Without one, it removes them all.
    pub(super) fn apply(
        &mut self,
        routing: Option<&Routing>,
        underlay: &Underlay,
        links: &[Link],
    ) -> Result<(), Problem> {
        let wanted = routing
            .map(|routing| routes_to_servers(routing, underlay, links))
            .unwrap_or_default();
        let present = BTreeSet::from_iter(
            netlink::destinations(SERVER_TABLE).failed_to("read the host's routes")?,
        );
        let written = std::mem::take(&mut self.0);
        let changed = wanted
            .iter()
            .filter(|(to, route)| !present.contains(to) || written.get(to) != Some(route));
        let mut lines = Vec::from_iter(
            changed.map(|(_, route)| format!("route replace {route} table {SERVER_TABLE}")),
        );
        lines.extend(
            present
                .iter()
                .filter(|to| !wanted.contains_key(to))
                .map(|to| format!("route delete {to} table {SERVER_TABLE}")),
        );
        let has_family = |is_ipv4| {
            routing.is_some_and(|routing| {
                routing
                    .networks
                    .iter()
                    .any(|network| network.range.addr().is_ipv4() == is_ipv4)
            })
        };
        let [mut rules, rules_v6] = [true, false].map(|is_ipv4| {
            BTreeSet::from_iter(
                has_family(is_ipv4)
                    .then(|| format!("{SERVER_TABLE} from all lookup {SERVER_TABLE}")),
            )
        });
        for server in routing
            .iter()
            .flat_map(|routing| &routing.forwarded)
            .filter(|forwarded_server| underlay.peers.contains_key(&forwarded_server.holder))
        {
            let table = EXIT_TABLES + u32::from(tunnel_number(server.holder));
            lines.push(format!(
                "route replace default via {} dev {HOST_TUNNEL_DEVICE} table {table}",
                tunnel_address(server.holder)
            ));
            rules.insert(format!(
                "{EXIT_PRIORITY} from {} lookup {table}",
                server.address
            ));
        }
        let route_result = run_batch("ip", &lines).map(|()| self.0 = wanted);
        route_result
            .and(apply_policy_rules("-4", &rules))
            .and(apply_policy_rules("-6", &rules_v6))
    }
}

fn routes_to_servers(
    routing: &Routing,
    underlay: &Underlay,
    links: &[Link],
) -> BTreeMap<IpNet, String> {
    let route_via = |address: IpAddr, host: HostId| match address {
        IpAddr::V4(_) => format!(
            "{address} via {} dev {HOST_TUNNEL_DEVICE} src {}",
            tunnel_address(host),
            tunnel_address(routing.host)
        ),
        IpAddr::V6(_) => format!(
            "{address} via {} dev {HOST_TUNNEL_DEVICE}",
            link_local(host)
        ),
    };
    let mut routes = BTreeMap::new();
    for network in &routing.networks {
        let has_bridge =
            ports::find_by_name(links, &network.bridge).is_some_and(|bridge| bridge.is_up);
        for (address, host) in network.servers.iter().copied() {
            if underlay.peers.contains_key(&host) {
                routes.insert(address.into(), route_via(address, host));
            } else if has_bridge {
                routes.insert(address.into(), format!("{address} dev {}", network.bridge));
            }
        }
    }
    routes
}

/// Brings the policy rules in line with `wanted`. Each is its priority, followed by the text with
/// which `ip` lists it.
fn apply_policy_rules(family: &str, wanted: &BTreeSet<String>) -> Result<(), Problem> {
    // The listing for IPv6 fails on a kernel without IPv6.
    let listing = ip(&format!("{family} -Numeric rule show")).unwrap_or_default();
    let is_own = |line: &&str| {
        [SERVER_TABLE, EXIT_PRIORITY]
            .iter()
            .any(|priority| line.starts_with(&format!("{priority}:")))
            && line.contains(" lookup 71")
    };
    let present = BTreeSet::from_iter(
        listing
            .lines()
            .filter(is_own)
            .map(|line| line.trim().replacen(":\t", " ", 1)),
    );
    // systemd-networkd removes the rules of all other protocols. `ip` does not list this protocol.
    let change = |verb, rule, protocol| {
        ip(&format!("{family} rule {verb} priority {rule}{protocol}")).map(drop)
    };
    wanted
        .difference(&present)
        .try_for_each(|rule| change("add", rule, " protocol kernel"))?;
    present
        .difference(wanted)
        .try_for_each(|rule| change("delete", rule, ""))
}
