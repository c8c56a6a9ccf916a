//! Probe ports. Each is a veth in a network's bridge, like a guest's port, whose other end is in
//! the fence agent's network namespace. The ports disappear when the agent exits.

use std::fs;
use std::os::fd::{AsRawFd, OwnedFd};

use engine_protocol::fencing::ProbedNetwork;
use log_format::event::{Mac, Problem};
use pcap::{Active, Capture, Direction};

use super::host_interface::HostInterface;
use super::netlink::{self, Link};
use super::sip::private_link::new_namespace;
use super::wake::in_namespace;
use super::{ip, ports, run_batch};
use crate::problem::{IoContext, failed, missing};

/// The capture length, which is enough for the largest fencing notice.
const FRAME_BYTES: i32 = 1_024;
/// The size of the capture's buffer, which is enough for the answers of about a hundred servers at
/// once.
const BUFFER_BYTES: i32 = 128 << 10;

/// The namespace of all probe ports of one agent.
pub(crate) struct Probes(OwnedFd);

/// The host's own addresses on a network's bridge.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct OwnAddresses {
    pub(crate) has_address: bool,
    pub(crate) is_gateway: bool,
}

/// The host's interfaces and addresses at one moment.
pub(crate) struct Interfaces {
    links: Vec<Link>,
    addresses: Vec<netlink::Prefix>,
}

impl Interfaces {
    pub(crate) fn read() -> std::io::Result<Self> {
        Ok(Self {
            links: netlink::links()?,
            addresses: netlink::addresses()?,
        })
    }

    /// Whether a port is up, and in a bridge that is up.
    pub(crate) fn is_plugged(&self, port: u32, bridge: Option<&str>) -> bool {
        self.links
            .iter()
            .any(|link| link.number == port && ports::is_plugged(&self.links, link, bridge))
    }

    /// Whether a guest could get a port in a network.
    pub(crate) fn has_bridge(&self, network: &ProbedNetwork) -> bool {
        ports::find_by_name(&self.links, &network.bridge).is_some_and(|link| {
            link.kind == "bridge" && link.is_up && (network.vlan.is_none() || link.filters_vlans)
        })
    }

    pub(crate) fn host_interface(&self, network: &ProbedNetwork) -> Option<HostInterface> {
        if network.is_unshared || self.own_addresses(network).is_gateway {
            return None;
        }
        HostInterface::choose(&self.links, &self.addresses, network)
    }

    pub(crate) fn own_addresses(&self, network: &ProbedNetwork) -> OwnAddresses {
        let host_addresses = || self.addresses.iter().map(|prefix| prefix.net.addr());
        OwnAddresses {
            has_address: host_addresses().any(|address| network.guest.contains(&address)),
            is_gateway: host_addresses().any(|address| address == network.gateway),
        }
    }
}

impl Probes {
    pub(crate) fn new() -> Result<Self, Problem> {
        let probes = Self(new_namespace()?.into());
        // Disable IPv6 in the namespace, so that the kernel neither solicits routers nor configures
        // an address.
        let disable_ipv6 =
            || Ok(fs::write("/proc/sys/net/ipv6/conf/default/disable_ipv6", "1").ok());
        in_namespace(&probes.0, disable_ipv6).map(|_| probes)
    }

    /// Creates a probe port. Returns its interface index, and a capture of the frames that pass
    /// `filter`.
    pub(crate) fn add(
        &self,
        network: &ProbedNetwork,
        mac: Mac,
        filter: &str,
    ) -> Result<(u32, Capture<Active>), Problem> {
        let name = format!(
            "{}{:08x}",
            ports::PROBE_NAME_FORMAT.0,
            getrandom::u32().map_err(failed)?
        );
        let namespace = format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd());
        ip(&format!(
            "link add name {name} type veth peer name {name} address {mac} netns {namespace}"
        ))?;
        let result = self.plug_in(&name, network, filter);
        if result.is_err() {
            // If this fails, the port disappears with the namespace.
            let _ = ip(&format!("link delete dev {name}"));
        }
        result
    }

    fn plug_in(
        &self,
        name: &str,
        network: &ProbedNetwork,
        filter: &str,
    ) -> Result<(u32, Capture<Active>), Problem> {
        let links = netlink::links().failed_to("list the host's interfaces")?;
        let port = ports::find_by_name(&links, name)
            .ok_or_else(|| missing("a new probe port has gone"))?;
        // Fails on a kernel without IPv6.
        let _ = fs::write(format!("/proc/sys/net/ipv6/conf/{name}/disable_ipv6"), "1");
        ports::join_bridge(&links, port, &network.bridge, "down")?;
        // With hairpin mode, the bridge forwards a packet back to this port as to any guest's.
        let mut lines = vec![format!("link set dev {name} hairpin on")];
        if let Some(vlan) = network.vlan {
            lines.push(format!("vlan delete dev {name} vid 1-4094"));
            lines.push(format!("vlan add dev {name} vid {vlan} pvid untagged"));
        }
        run_batch("bridge", &lines)?;
        let set_up = || ip(&format!("link set dev {name} up"));
        set_up()?;
        let capture = || {
            let builder = Capture::from_device(name)?
                .immediate_mode(true)
                .snaplen(FRAME_BYTES);
            let mut capture = builder.buffer_size(BUFFER_BYTES).open()?.setnonblock()?;
            capture
                .direction(Direction::In)
                .and_then(|()| capture.filter(filter, true))
                .map(|()| capture)
        };
        let open_capture = || {
            set_up()
                .and_then(|_| capture().map_err(|error| failed(format!("cannot listen: {error}"))))
        };
        in_namespace(&self.0, open_capture).map(|capture| (port.number, capture))
    }
}

/// Removes the probe port with this interface index, if it is there.
pub(crate) fn remove(port: u32) {
    let links = netlink::links().unwrap_or_default();
    let found = links
        .iter()
        .find(|link| link.number == port && ports::is_probe_port(link));
    // If this fails, the port disappears with the namespace.
    let _ = found.map(ports::remove);
}
