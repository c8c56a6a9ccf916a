//! Namespaces on the demo's bridge, one for each run of a tool, each with its own networks.
//!
//! The sensor counts IPv6 sources by /64, and names by /28 and /56, so runs must not share those.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: this one runs `ip`"
)]

use std::ffi::OsStr;
use std::net::IpAddr;
use std::path::Path;
use std::process::Command;

use traffic::namespaces::{DemoNamespace, Namespaces};

use crate::support::output_of;

/// Time limit of a tool's run, in seconds.
const LONGEST_RUN: &str = "60";

/// A namespace, deleted when dropped.
#[derive(Debug)]
pub(super) struct Guest {
    name: String,
    digits: u8,
}

impl Guest {
    /// Creates the namespace with a link to the network's bridge and the addresses 10.77.`digits`.1
    /// and fd77:`digits`::1. [`add_routes`] lets the hosts reach it.
    pub(super) fn connect(network: &Namespaces, digits: u8) -> Self {
        let wire = network.name(DemoNamespace::Wire);
        let link = format!("to-guest{digits}");
        let name = format!("{wire}-guest{digits}");
        ip(&["netns", "add", &name]);
        // Created first, so that the namespace is deleted even if a later step fails.
        let guest = Self { name, digits };
        let name = &guest.name;
        ip(&[
            "-n", &wire, "link", "add", &link, "type", "veth", "peer", "name", "eth0", "netns",
            name,
        ]);
        ip(&["-n", &wire, "link", "set", &link, "addrgenmode", "none"]);
        ip(&["-n", &wire, "link", "set", &link, "master", "br0", "up"]);
        for step in ["set lo up", "set eth0 addrgenmode none", "set eth0 up"] {
            let arguments = step.split(' ');
            ip(&["-n", name, "link"]
                .into_iter()
                .chain(arguments)
                .collect::<Vec<_>>());
        }
        ip(&[
            "-n",
            name,
            "addr",
            "add",
            &format!("{}/16", guest.v4()),
            "dev",
            "eth0",
        ]);
        ip(&[
            "-n",
            name,
            "addr",
            "add",
            &format!("{}/16", guest.v6()),
            "dev",
            "eth0",
            "nodad",
        ]);
        guest
    }

    /// The IPv4 address.
    pub(super) fn v4(&self) -> IpAddr {
        IpAddr::from([10, 77, self.digits, 1])
    }

    /// The IPv6 address, with the same digits.
    pub(super) fn v6(&self) -> IpAddr {
        format!("fd77:{}::1", self.digits).parse().unwrap()
    }

    /// A command that runs `program` inside the namespace, in `folder`, with a time limit.
    pub(super) fn run(&self, program: impl AsRef<OsStr>, folder: &Path) -> Command {
        let mut command = Command::new("ip");
        command
            .args([
                "netns",
                "exec",
                &self.name,
                "timeout",
                "-k",
                "5",
                LONGEST_RUN,
            ])
            .arg(program);
        command.current_dir(folder);
        command
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        let _ = Command::new("ip")
            .args(["netns", "del", &self.name])
            .status();
    }
}

/// Adds routes to the guests on every host.
pub(super) fn add_routes(network: &Namespaces) {
    for place in DemoNamespace::HOSTS {
        for prefix in ["10.77.0.0/16", "fd77::/16"] {
            ip(&[
                "-n",
                &network.name(place),
                "route",
                "add",
                prefix,
                "dev",
                "eth0",
            ]);
        }
    }
}

fn ip(arguments: &[&str]) {
    output_of(Command::new("ip").args(arguments));
}
