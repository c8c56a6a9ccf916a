//! Generates the LXC configuration of one container from validated values.
//!
//! It includes none of LXC's own files. They can add hooks, which would run on the host's file
//! system with the environment of the image.

use std::fs;
use std::net::IpAddr;

use engine_protocol::{NicConfig, RunConfig};
use ipnet::IpNet;
use log_format::event::{Cpus, ServerOption};
use serde::{Deserialize, Serialize};

use super::cgroup;
use crate::cgroups::find_controller;
use crate::engine::{FIRST_ID, IDS};
use crate::nic_names::NicNames;
use crate::program;
use crate::volume::launch::Launch;

const PATH: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The features of the host's kernel and LXC installation that the configuration depends on.
pub(super) struct Machine {
    has_memory_in_cgroup_v1: bool,
    has_cpu_in_cgroup_v1: bool,
    has_apparmor: bool,
}

impl Machine {
    pub(super) fn probe() -> Self {
        let cgroups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let apparmor =
            fs::read_to_string("/sys/module/apparmor/parameters/enabled").unwrap_or_default();
        Self {
            has_memory_in_cgroup_v1: find_controller(&cgroups, "memory").is_some(),
            has_cpu_in_cgroup_v1: find_controller(&cgroups, "cpu").is_some(),
            has_apparmor: apparmor.starts_with('Y') && program::is_installed("apparmor_parser"),
        }
    }
}

/// The text of a container's LXC configuration. Its paths are mounted by [`super::mounts`].
pub(super) fn render(
    name: &str,
    definition: &RunConfig,
    names: &NicNames,
    launch: &Launch,
    machine: &Machine,
) -> String {
    let memory = if machine.has_memory_in_cgroup_v1 {
        "cgroup.memory.limit_in_bytes"
    } else {
        "cgroup2.memory.max"
    };
    let mut lines = vec![
        format!("idmap = u 0 {FIRST_ID} {IDS}"),
        format!("idmap = g 0 {FIRST_ID} {IDS}"),
        "rootfs.path = dir:/run/rootfs".to_owned(),
        "mount.auto = proc:mixed sys:rw cgroup:mixed".to_owned(),
        "mount.entry = shm dev/shm tmpfs nosuid,nodev,mode=1777,create=dir 0 0".to_owned(),
        // `start.sh` makes this device file.
        "mount.entry = /run/tun dev/net/tun none bind,optional,create=file 0 0".to_owned(),
        "pty.max = 1024".to_owned(),
        // Drop the capabilities that work only in the host's user namespace. Units that ask for
        // them, such as chrony's, are then skipped instead of failing.
        "cap.drop = sys_time sys_module sys_rawio sys_pacct mac_admin mac_override syslog wake_alarm block_suspend audit_read".to_owned(),
        format!("console.logfile = /run/vps/{name}/console.log"),
        format!("console.size = {}", crate::console::FILE_BYTES),
        "console.rotate = 1".to_owned(),
        format!("seccomp.profile = /run/vps/{name}/{}", super::seccomp::FILE),
        format!("uts.name = {}", definition.name),
        format!("{memory} = {}", definition.memory_bytes),
        format!("init.uid = {}", launch.uid),
        format!("init.gid = {}", launch.gid),
        format!("init.cwd = {}", launch.directory.as_deref().unwrap_or("/")),
        format!("environment = {PATH}"),
    ];
    // LXC trims a value and then removes one pair of quotes, so the quotes keep trailing spaces.
    lines.extend(
        launch
            .environment
            .iter()
            .map(|variable| format!("environment = \"{variable}\"")),
    );
    if machine.has_apparmor {
        // Allow nesting, since AppArmor would otherwise refuse the mount namespaces of systemd's
        // services.
        lines.extend(
            ["apparmor.profile = generated", "apparmor.allow_nesting = 1"].map(str::to_owned),
        );
    } else {
        lines.push("apparmor.profile = unconfined".to_owned());
    }
    lines.extend(changeable_lines(definition, names, machine));
    to_config_text(&lines)
}

/// The host name in a configuration that [`render`] wrote.
pub(super) fn host_name_in(config: &str) -> Option<&str> {
    config
        .lines()
        .find_map(|line| line.strip_prefix("lxc.uts.name = "))
}

pub(super) fn to_config_text(lines: &[String]) -> String {
    lines.iter().map(|line| format!("lxc.{line}\n")).collect()
}

/// The part of the configuration that can change while the container runs.
fn changeable_lines(definition: &RunConfig, names: &NicNames, machine: &Machine) -> Vec<String> {
    let limit = ServerOption::cpus(&definition.options).map(|cpus| cpu_line(*cpus, machine));
    let mut lines = Vec::from_iter(limit);
    if definition.nic.is_none() {
        lines.extend(["net.0.type = empty", "net.0.flags = up"].map(str::to_owned));
    }
    for (index, nic) in definition.nics().enumerate() {
        lines.extend(
            nic_lines(definition, names, nic)
                .iter()
                .map(|line| format!("net.{index}.{line}")),
        );
    }
    lines
}

fn cpu_line(cpus: Cpus, machine: &Machine) -> String {
    let (file, value) = cgroup::cpu_limit(Some(cpus), machine.has_cpu_in_cgroup_v1);
    format!(
        "{}.{file} = {value}",
        if machine.has_cpu_in_cgroup_v1 {
            "cgroup"
        } else {
            "cgroup2"
        }
    )
}

fn nic_lines(definition: &RunConfig, names: &NicNames, nic: &NicConfig) -> Vec<String> {
    let mut lines = vec![
        "type = veth".to_owned(),
        format!("name = {}", names.name_of(nic.number)),
        "flags = up".to_owned(),
        format!("hwaddr = {}", nic.mac),
    ];
    for config in definition
        .addresses()
        .filter(|config| config.number == nic.number)
    {
        let (family, address) = match config.address {
            IpNet::V4(address) if address.prefix_len() >= 31 => {
                ("ipv4", format!("{address} 0.0.0.0"))
            }
            IpNet::V4(address) => ("ipv4", format!("{address} {}", address.broadcast())),
            IpNet::V6(address) => ("ipv6", address.to_string()),
        };
        lines.push(format!("{family}.address = {address}"));
        if definition.default_routes().any(|route| route == config) {
            lines.push(format!("{family}.gateway = {}", config.gateway));
        }
    }
    lines.extend(nic.bridge.iter().map(|bridge| format!("link = {bridge}")));
    lines
}

/// The settings that can change while a container runs: its NICs and its CPU limit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LiveSettings {
    #[serde(rename = "cards")]
    pub(super) nics: Vec<LxcNic>,
    pub(super) cpu_limit: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LxcNic {
    pub(super) name: String,
    pub(super) bridge: String,
    pub(super) addresses: Vec<IpNet>,
    pub(super) gateways: Vec<IpAddr>,
}

impl LiveSettings {
    pub(super) fn from_definition(definition: &RunConfig, names: &NicNames) -> Self {
        Self::of(&to_config_text(&changeable_lines(
            definition,
            names,
            &Machine::probe(),
        )))
    }

    /// Parses an LXC configuration that this module wrote, in this or an earlier version.
    pub(super) fn of(config: &str) -> Self {
        let mut settings = Self::default();
        for (key, value) in config.lines().filter_map(|line| line.split_once(" = ")) {
            let nic_key = key
                .strip_prefix("lxc.net.")
                .and_then(|key| Some(key.split_once('.')?.1));
            let first_word = value.split(' ').next().unwrap_or_default();
            match (nic_key, settings.nics.last_mut()) {
                (Some("name"), _) => settings.nics.push(LxcNic {
                    name: value.to_owned(),
                    ..LxcNic::default()
                }),
                (Some("link"), Some(nic)) => value.clone_into(&mut nic.bridge),
                (Some("ipv4.address" | "ipv6.address"), Some(nic)) => {
                    nic.addresses.extend(first_word.parse::<IpNet>())
                }
                (Some("ipv4.gateway" | "ipv6.gateway"), Some(nic)) => {
                    nic.gateways.extend(value.parse::<IpAddr>())
                }
                (None, _) if key.contains(".cpu.") => settings.cpu_limit = Some(value.to_owned()),
                _ => {}
            }
        }
        settings
    }
}
