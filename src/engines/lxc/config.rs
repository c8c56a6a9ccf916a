//! LXC's configuration of one container, from checked values.
//!
//! It includes none of LXC's own files. They can add hooks, which would run on the host's file
//! system with the environment of the image.

use std::fs;
use std::path::Path;

use engine_protocol::{NicConfig, RunConfig};
use ipnet::IpNet;

use super::launch::Launch;
use crate::engine::{FIRST_ID, IDS};
use crate::network::PRIMARY_NIC;
use crate::stores::program;

const SECCOMP: &str = "/usr/share/lxc/config/common.seccomp";
const PATH: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// What differs between machines.
pub(super) struct Machine {
    has_memory_in_cgroup_v1: bool,
    has_seccomp_profile: bool,
    has_apparmor: bool,
}

impl Machine {
    pub(super) fn probe() -> Self {
        let cgroups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let apparmor = fs::read_to_string("/sys/module/apparmor/parameters/enabled").unwrap_or_default();
        Self {
            has_memory_in_cgroup_v1: super::cgroup::line_of(&cgroups, "memory").is_some(),
            has_seccomp_profile: Path::new(SECCOMP).exists(),
            has_apparmor: apparmor.starts_with('Y') && program::is_installed("apparmor_parser"),
        }
    }
}

/// The paths are those of [`super::mounts`].
pub(super) fn render(name: &str, definition: &RunConfig, launch: &Launch, machine: &Machine) -> String {
    let memory =
        if machine.has_memory_in_cgroup_v1 { "cgroup.memory.limit_in_bytes" } else { "cgroup2.memory.max" };
    let mut lines = vec![
        format!("idmap = u 0 {FIRST_ID} {IDS}"),
        format!("idmap = g 0 {FIRST_ID} {IDS}"),
        "rootfs.path = dir:/run/rootfs".to_owned(),
        "mount.auto = proc:mixed sys:rw cgroup:mixed".to_owned(),
        "pty.max = 1024".to_owned(),
        format!("console.logfile = /run/vps/{name}/console.log"),
        "console.size = 1MB".to_owned(),
        format!("uts.name = {}", definition.name),
        format!("{memory} = {}", definition.memory_bytes),
        format!("init.uid = {}", launch.uid),
        format!("init.gid = {}", launch.gid),
        format!("init.cwd = {}", launch.directory.as_deref().unwrap_or("/")),
        format!("environment = {PATH}"),
    ];
    lines.extend(launch.environment.iter().map(|variable| format!("environment = {variable}")));
    if machine.has_seccomp_profile {
        lines.push(format!("seccomp.profile = {SECCOMP}"));
    }
    if machine.has_apparmor {
        // The services of systemd make mount namespaces, which counts as nesting.
        lines.extend(["apparmor.profile = generated", "apparmor.allow_nesting = 1"].map(str::to_owned));
    } else {
        lines.push("apparmor.profile = unconfined".to_owned());
    }
    let card = definition.card.as_ref().map_or_else(|| vec!["type = empty".to_owned()], card_lines);
    lines.extend(card.iter().map(|line| format!("net.0.{line}")));
    lines.iter().map(|line| format!("lxc.{line}\n")).collect()
}

fn card_lines(card: &NicConfig) -> Vec<String> {
    let (family, address) = match card.address {
        IpNet::V4(address) => ("ipv4", format!("{address} {}", address.broadcast())),
        IpNet::V6(address) => ("ipv6", address.to_string()),
    };
    let mut lines = vec![
        "type = veth".to_owned(),
        format!("name = {PRIMARY_NIC}"),
        "flags = up".to_owned(),
        format!("hwaddr = {}", card.mac),
        format!("{family}.address = {address}"),
        format!("{family}.gateway = {}", card.gateway),
    ];
    lines.extend(card.bridge.iter().map(|bridge| format!("link = {bridge}")));
    lines
}
