//! Masquerades the networks that have NAT, in an nftables table of this service's own.
//!
//! The networks are recorded before the table is changed, and the record is removed after the
//! table. So the next service can always finish what a killed one began.

use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use engine_protocol::{NicConfig, RunConfig};
use ipnet::IpNet;
use log_format::event::Problem;
use serde::{Deserialize, Serialize};

use super::{bridges, netlink, ports};
use crate::context::CallContext;
use crate::problem::{IoContext, invalid, missing};
use crate::program::{self, first_missing_program};
use crate::records::{self, held};

/// The files in the service's folder with the networks, and with the commands for `nft`.
const RECORD_FILE: &str = "nat.json";
const SCRIPT_FILE: &str = "nat.nft";
/// The maximum number of networks with NAT on one host.
const MAX_NETWORKS: usize = 1_024;
const IPV4_FORWARDING: &str = "/proc/sys/net/ipv4/ip_forward";
/// The folder with the IPv6 settings of each interface, and of `all`.
const IPV6_SETTINGS: &str = "/proc/sys/net/ipv6/conf";

pub(crate) struct Nat {
    directory: PathBuf,
    table: String,
    /// The rules that this process last wrote into the nftables table. The lock also guards the two
    /// files.
    applied: Mutex<Option<Applied>>,
}

struct Applied {
    script: String,
    /// The output of `nft list table` just after the script ran.
    listing: String,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Network {
    bridge: String,
    range: IpNet,
    gateway: IpAddr,
}

/// Fails if a server needs NAT and this host cannot provide it.
pub(crate) fn check(definition: &RunConfig) -> Result<(), Problem> {
    let prerequisite = definition
        .addresses()
        .find_map(Network::of)
        .and_then(|_| first_missing_program(&[("nft", "nftables")]));
    prerequisite.map_or(Ok(()), |prerequisite| {
        Err(missing(format!(
            "the server's network has NAT, but {prerequisite}"
        )))
    })
}

impl Nat {
    /// `tag` distinguishes this service's table from those of other services on the machine.
    pub(crate) fn new(directory: &Path, tag: &str) -> Self {
        let table = format!("inet palisade_nat_{tag}");
        Self {
            directory: directory.to_owned(),
            table,
            applied: Mutex::default(),
        }
    }

    /// Turns NAT on or off for each network of a server. The server's bridges exist already.
    pub(crate) fn apply(&self, definition: &RunConfig) -> Result<(), Problem> {
        check(definition)?;
        let mut applied = held(&self.applied);
        let old_networks = self.recorded_networks();
        let mut networks = old_networks.clone();
        let mut has_nat = false;
        // Skip isolated NICs, as in a test boot: they do not carry their network's NAT setting.
        for config in definition
            .addresses()
            .filter(|config| config.bridge.is_some())
        {
            let range = config.address.trunc();
            networks.retain(|other| !range.contains(&other.range) && !other.range.contains(&range));
            if let Some(network) = Network::of(config)
                && network.is_on_own_bridge()?
            {
                networks.push(network);
                has_nat = true;
            }
        }
        networks.sort_by_key(|network| network.range);
        if networks.len() > MAX_NETWORKS {
            return Err(invalid(format!(
                "a host has at most {MAX_NETWORKS} networks with NAT"
            )));
        }
        if networks != old_networks {
            records::replace_without_sync(&self.directory.join(RECORD_FILE), &networks)?;
        }
        if has_nat {
            return self.write_table(&networks, &mut applied);
        }
        // A server without NAT starts even if an old rule cannot be removed yet.
        if networks != old_networks
            && let Err(problem) = self.write_table(&networks, &mut applied)
        {
            tracing::warn!("cannot turn NAT off: {problem}");
        }
        Ok(())
    }

    /// Restores the nftables table if another program has changed it. Does nothing if no network
    /// has NAT.
    pub(crate) fn repair(&self) -> Result<(), Problem> {
        let mut applied = held(&self.applied);
        if !self.directory.join(RECORD_FILE).exists() {
            return Ok(());
        }
        self.write_table(&self.recorded_networks(), &mut applied)
    }

    /// Removes the table. Forwarding stays on, since other programs may rely on it by now.
    pub(crate) fn remove(&self) -> Result<(), Problem> {
        if !self.directory.join(RECORD_FILE).exists() {
            return Ok(());
        }
        self.write_table(&[], &mut held(&self.applied))
    }

    /// The recorded networks. A record that a power cut has damaged counts as empty.
    fn recorded_networks(&self) -> Vec<Network> {
        records::read(&self.directory.join(RECORD_FILE))
            .ok()
            .flatten()
            .unwrap_or_default()
    }

    fn write_table(
        &self,
        networks: &[Network],
        applied: &mut Option<Applied>,
    ) -> Result<(), Problem> {
        let mut ranges = Vec::new();
        for network in networks {
            if network.is_on_own_bridge()? {
                ranges.push(network.range);
            }
        }
        let script = script(&self.table, &ranges);
        let path = self.directory.join(SCRIPT_FILE);
        let run = |command: &mut _| program::run(command, &CallContext::default());
        let list = || {
            run(program::command("nft")
                .args(["list", "table"])
                .args(self.table.split(' ')))
        };
        let is_current =
            |last: &Applied| last.script == script && list().unwrap_or_default() == last.listing;
        if !applied.as_ref().is_some_and(is_current) {
            records::write_if_changed(&path, script.as_bytes())?;
            run(program::command("nft").arg("--file").arg(&path))?;
            *applied = Some(Applied {
                script,
                listing: list().unwrap_or_default(),
            });
        }
        if networks.is_empty() {
            let remove = |name| records::remove(&self.directory.join(name));
            return remove(SCRIPT_FILE)
                .and_then(|()| remove(RECORD_FILE))
                .failed_to("remove the record of NAT");
        }
        turn_on_forwarding(&ranges)
    }
}

/// Turns forwarding on for the families of these ranges.
pub(super) fn turn_on_forwarding(ranges: &[IpNet]) -> Result<(), Problem> {
    if ranges.iter().any(|range| range.addr().is_ipv4()) && !sysctl_equals(IPV4_FORWARDING, "1") {
        fs::write(IPV4_FORWARDING, "1").failed_to("turn on forwarding for IPv4")?;
    }
    if ranges.iter().any(|range| range.addr().is_ipv6()) {
        forward_ipv6()
    } else {
        Ok(())
    }
}

impl Network {
    /// The network of an address, if the address asks for NAT on a bridge that Palisade may make.
    fn of(nic: &NicConfig) -> Option<Self> {
        if !nic.has_nat || nic.awaits_bridge {
            return None;
        }
        let bridge = nic.bridge.clone()?;
        Some(Self {
            bridge,
            range: nic.address.trunc(),
            gateway: nic.gateway,
        })
    }

    fn is_on_own_bridge(&self) -> Result<bool, Problem> {
        bridges::is_own_gateway(&self.bridge, self.range, self.gateway)
            .failed_to("look for the bridge")
    }
}

/// The commands that replace the table in one transaction. Without ranges they only remove it.
fn script(table: &str, ranges: &[IpNet]) -> String {
    // Adding the table first lets the deletion succeed if there is none.
    let mut lines = vec![
        format!("add table {table}"),
        format!("delete table {table}"),
    ];
    if !ranges.is_empty() {
        lines.push(format!("add table {table}"));
        lines.push(format!(
            "add chain {table} postrouting {{ type nat hook postrouting priority 100; }}"
        ));
        // With br_netfilter, multicasts and broadcasts inside a bridge pass this chain too.
        lines.push(format!(
            "add rule {table} postrouting ip daddr 224.0.0.0/3 return"
        ));
        lines.push(format!(
            "add rule {table} postrouting ip6 daddr ff00::/8 return"
        ));
    }
    for range in ranges {
        let family = if range.addr().is_ipv4() { "ip" } else { "ip6" };
        lines.push(format!(
            "add rule {table} postrouting {family} saddr {range} {family} daddr != {range} masquerade"
        ));
    }
    lines.join("\n") + "\n"
}

fn sysctl_equals(path: &str, value: &str) -> bool {
    fs::read_to_string(path).is_ok_and(|text| text.trim() == value)
}

/// Turns on forwarding for IPv6. A host that forwards ignores router advertisements unless
/// `accept_ra` is 2, and would lose its default route. So the interfaces that accept them get that
/// value first, except for those on which only servers could send one.
fn forward_ipv6() -> Result<(), Problem> {
    let forwarding_path = format!("{IPV6_SETTINGS}/all/forwarding");
    if sysctl_equals(&forwarding_path, "1") {
        return Ok(());
    }
    let links = netlink::links().failed_to("list the host's interfaces")?;
    for link in links
        .iter()
        .filter(|link| !ports::is_server_port(link) && !bridges::is_marked_as_own(link, &links))
    {
        let setting = |name| format!("{IPV6_SETTINGS}/{}/{name}", link.name);
        if sysctl_equals(&setting("accept_ra"), "1") && sysctl_equals(&setting("forwarding"), "0") {
            fs::write(setting("accept_ra"), "2").failed_to("keep router advertisements")?;
        }
    }
    fs::write(forwarding_path, "1").failed_to("turn on forwarding for IPv6")
}
