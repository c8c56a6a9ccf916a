//! Gives virtual machines their IPv4 addresses by DHCP on Palisade's own bridges: one dnsmasq for
//! each bridge, which answers only their MAC addresses. Any other bridge leads to a network that
//! may have a DHCP server of its own.
//!
//! DHCP leases never end, so a machine keeps its address whatever happens to dnsmasq.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use engine_protocol::{NicConfig, RunConfig};
use log_format::event::Problem;

use super::routing::tunnels;
use super::{bridges, name_servers};
use crate::context::CallContext;
use crate::problem::{IoContext, missing};
use crate::process::{Process, wait_for};
use crate::program::{self, first_missing_program};
use crate::records::{self, held};

/// The subfolder of the service's folder that contains one folder for each bridge.
const FOLDER: &str = "dhcp";
const SETTINGS: &str = "dnsmasq.conf";
const PID_FILE: &str = "dnsmasq.pid";
/// The user ids of root, and of the unprivileged user that dnsmasq switches to.
const DNSMASQ_USER_IDS: [u32; 2] = [0, 65_534];
const END_TIMEOUT: Duration = Duration::from_secs(10);
const COMMON_SETTINGS: &str = "port=0\nbind-dynamic\nexcept-interface=lo\ndhcp-authoritative\nleasefile-ro\nno-ping\nquiet-dhcp\n";

/// The first IPv4 address of each NIC that is on a bridge of Palisade's own, or on one that it
/// would make.
fn served_nics(definition: &RunConfig) -> impl Iterator<Item = (&str, &NicConfig)> {
    let first_ipv4_config = |nic: &NicConfig| {
        definition
            .addresses()
            .find(|config| config.number == nic.number && config.gateway.is_ipv4())
    };
    let candidates = definition
        .nics()
        .filter_map(first_ipv4_config)
        .filter(|nic| !nic.awaits_bridge && nic.vlan.is_none());
    candidates
        .filter_map(|config| Some((config.bridge.as_deref()?, config)))
        .filter(|(bridge, config)| {
            let view = bridges::inspect_bridge(bridge, config.address, config.gateway);
            view.is_ok_and(|view| {
                matches!(
                    view.interface,
                    bridges::Interface::OwnBridge | bridges::Interface::Missing
                )
            })
        })
}

fn require_dnsmasq() -> Result<(), Problem> {
    let prerequisite = first_missing_program(&[("dnsmasq", "dnsmasq-base")]);
    prerequisite.map_or(Ok(()), |prerequisite| {
        Err(missing(format!(
            "a virtual machine gets its address by DHCP, but {prerequisite}"
        )))
    })
}

/// Fails if this machine needs DHCP and the host cannot provide it.
pub(crate) fn check(definition: &RunConfig) -> Result<(), Problem> {
    served_nics(definition)
        .next()
        .map_or(Ok(()), |_| require_dnsmasq())
}

/// Serves DHCP to exactly the machines that `running` returns. Like the machines, dnsmasq outlives
/// the service.
pub(crate) fn reconcile(
    directory: &Path,
    running: impl FnOnce() -> Vec<RunConfig>,
) -> Result<(), Problem> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _guard = held(&ONE_AT_A_TIME);
    let dhcp_folder = directory.join(FOLDER);
    let bridge_folders = fs::read_dir(&dhcp_folder).into_iter().flatten().flatten();
    let mut hosts_by_bridge = BTreeMap::from_iter(
        bridge_folders
            .filter_map(|entry| Some((entry.file_name().into_string().ok()?, String::new()))),
    );
    for definition in running() {
        for (bridge, config) in served_nics(&definition) {
            *hosts_by_bridge.entry(bridge.to_owned()).or_default() +=
                &(settings_of(&definition, config) + &link_settings(bridge, config));
        }
    }
    let outcomes = Vec::from_iter(
        hosts_by_bridge
            .iter()
            .map(|(bridge, hosts)| reconcile_bridge(&dhcp_folder.join(bridge), bridge, hosts)),
    );
    outcomes.into_iter().collect()
}

/// The dnsmasq settings for one NIC. An option without a value keeps dnsmasq from sending its own
/// address in it.
fn settings_of(definition: &RunConfig, nic: &NicConfig) -> String {
    let mac = nic.mac;
    let tag = nic.mac.to_string().replace(':', "");
    let is_default = definition.default_routes().any(|route| route == nic);
    let router = if is_default {
        format!(",{}", nic.gateway)
    } else {
        String::new()
    };
    let servers = name_servers::of_guest(&definition.name_servers)
        .into_iter()
        .filter(|server| server.is_ipv4());
    let servers: String = servers.map(|server| format!(",{server}")).collect();
    let address = nic.address;
    let name = &definition.name;
    format!(
        "dhcp-range={},static,{}\ndhcp-host={mac},id:*,set:{tag},{},infinite\ndhcp-option=tag:{tag},12,\"{name}\"\n\
         dhcp-option=tag:{tag},option:router{router}\ndhcp-option=tag:{tag},option:dns-server{servers}\n",
        address.network(),
        address.netmask(),
        address.addr(),
    )
}

/// The extra dnsmasq settings for a NIC behind a tunnel, and for an address outside its bridge's
/// subnets.
fn link_settings(bridge: &str, nic: &NicConfig) -> String {
    let tag = nic.mac.to_string().replace(':', "");
    let mut lines = tunnels::mtu_of(bridge)
        .map(|mtu| format!("dhcp-option-force=tag:{tag},option:mtu,{mtu}\n"))
        .unwrap_or_default();
    if nic.has_gateway_outside_prefix() {
        lines += &format!("shared-network={bridge},{}\n", nic.address.addr());
    }
    lines
}

/// Starts, replaces or ends the dnsmasq of one bridge.
fn reconcile_bridge(folder: &Path, bridge: &str, hosts: &str) -> Result<(), Problem> {
    let file = folder.join(SETTINGS);
    let text = format!("{COMMON_SETTINGS}interface={bridge}\n{hosts}");
    if let Some(server) =
        Process::from_pid_file(&folder.join(PID_FILE), &file.to_string_lossy(), |user| {
            DNSMASQ_USER_IDS.contains(&user)
        })
    {
        if fs::read_to_string(&file).is_ok_and(|current_text| current_text == text) {
            return Ok(());
        }
        server.kill();
        wait_for(END_TIMEOUT, || server.has_ended());
    }
    if hosts.is_empty() {
        return records::remove(folder).failed_to("remove the settings of DHCP");
    }
    require_dnsmasq()?;
    fs::create_dir_all(folder).failed_to("make a folder for DHCP")?;
    records::write_if_changed(&file, text.as_bytes())?;
    let mut command = program::command("dnsmasq");
    command
        .arg(format!("--conf-file={}", file.display()))
        .arg(format!("--pid-file={}", folder.join(PID_FILE).display()));
    program::run(&mut command, &CallContext::default()).map(drop)
}
