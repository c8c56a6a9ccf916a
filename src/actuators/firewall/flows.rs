//! Ends the open connections of blocked sources: this host's own, and the entries of connection
//! tracking.
//!
//! The rules drop before connection tracking, so no further packet of a blocked source arrives.
//! Without this, servers would keep its connections until they time out, and a router's table would
//! keep them for days.

#![expect(
    clippy::disallowed_methods,
    reason = "the actuator's shell: starts ss, which resets this host's own connections"
)]

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::process::Command;

use log_format::event::PortRange;

use super::FirewallError;
use super::netlink::{Netlink, NetlinkError};
use super::parse;

/// Where distributions put iproute2's ss.
const SS_PATHS: [&str; 3] = ["/usr/bin/ss", "/bin/ss", "/usr/sbin/ss"];
/// The maximum number of sources for one run of `ss`. Its filter must fit into one argument, and be
/// short enough for the kernel.
const SOURCES_AT_ONCE: usize = 64;

/// A conntrack entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TrackedFlow {
    /// The address that opened the connection.
    pub(super) source: IpAddr,
    /// The destination port; `None` if the protocol has no ports.
    pub(super) port: Option<u16>,
    /// The kernel's own bytes that identify the connection.
    pub(super) tuple: Vec<u8>,
    /// The kernel's own bytes for the connection's zone, if that is not the default one.
    pub(super) zone: Option<Vec<u8>>,
}

/// Ends open connections of blocked sources.
#[derive(Debug)]
pub struct Flows {
    netlink: Netlink,
}

impl Flows {
    /// Opens a socket in the calling thread's network namespace.
    pub fn open() -> Result<Self, FirewallError> {
        let netlink =
            Netlink::open().map_err(FirewallError::netlink("open connection tracking"))?;
        Ok(Self { netlink })
    }

    /// Ends the connections of these sources to these ports, or to all ports if none are given.
    /// Returns the number of removed conntrack entries.
    pub fn end(
        &mut self,
        sources: &BTreeSet<IpAddr>,
        ports: &[PortRange],
    ) -> Result<usize, FirewallError> {
        reset_tcp_connections(sources, ports);
        self.delete_tracked_flows(sources, ports)
            .map_err(FirewallError::netlink("end flows in connection tracking"))
    }

    fn delete_tracked_flows(
        &mut self,
        sources: &BTreeSet<IpAddr>,
        ports: &[PortRange],
    ) -> Result<usize, NetlinkError> {
        let is_closed = |port: Option<u16>| {
            let within = |port| {
                ports
                    .iter()
                    .any(|range| (range.first..=range.last).contains(&port))
            };
            ports.is_empty() || port.is_some_and(within)
        };
        let mut flows = self.netlink.list_flows(|attributes| {
            parse::tracked_flow(attributes)
                .filter(|flow| sources.contains(&flow.source) && is_closed(flow.port))
        })?;
        flows.retain(
            |flow| !matches!(self.netlink.delete_flow(flow), Err(error) if error.is_not_found()),
        );
        Ok(flows.len())
    }
}

/// Resets this host's own TCP connections with these sources. If `ss` is not installed or the
/// kernel lacks support, they time out instead.
fn reset_tcp_connections(sources: &BTreeSet<IpAddr>, ports: &[PortRange]) {
    let Some(program) = SS_PATHS
        .into_iter()
        .find(|program| std::fs::metadata(program).is_ok())
    else {
        return;
    };
    let ports: Vec<String> = ports
        .iter()
        .map(|PortRange { first, last }| format!("( sport >= :{first} and sport <= :{last} )"))
        .collect();
    let ports = if ports.is_empty() {
        String::new()
    } else {
        format!("( {} ) and ", ports.join(" or "))
    };
    let sources: Vec<String> = sources
        .iter()
        .map(|source| match source {
            IpAddr::V4(v4) => format!("dst {v4}"),
            IpAddr::V6(v6) => format!("dst [{v6}]"),
        })
        .collect();
    for chunk in sources.chunks(SOURCES_AT_ONCE) {
        let filter = format!("{ports}( {} )", chunk.join(" or "));
        let mut command = Command::new(program);
        command
            .args(["--kill", "--tcp", "--numeric", "--no-header"])
            .arg(filter)
            .env_clear()
            .current_dir("/");
        let _ = command.output(); // What it could not reset times out.
    }
}
