//! Writes a container's port forwards into a file, and keeps its own programs from changing its
//! NICs.

use std::io;

use engine_protocol::RunConfig;
use log_format::event::Nic;

use super::config_files::{ConfigFiles, Entry};
use crate::nic_names::{FormerNic, NicNames};

const FORWARDS_FILE: &str = "etc/palisade/forwards";
const FORWARDS_HEADING: &str =
    "# Palisade writes this file. A forward is: protocol, ports here, ports outside.\n";
const NETWORK_MANAGER_FILE: &str = "etc/NetworkManager/conf.d/90-palisade.conf";
const NETWORK_MANAGER_HEADING: &str =
    "# Palisade sets the addresses and routes of these cards.\n[keyfile]\n";
const DHCPCD_FILE: &str = "etc/dhcpcd.conf";
/// This name sorts before the image's files, and systemd-networkd uses the first that matches.
pub(crate) const NETWORKD_FILE: &str = "etc/systemd/network/00-palisade.network";
/// The pattern that matches all NICs except those that keep a former name.
const DEFAULT_NIC_PATTERN: &str = "eth*";
const IFUPDOWN_SETTINGS: &str = "etc/network/interfaces";
const IFUPDOWN_HOOK: &str = "etc/network/if-pre-up.d/000palisade";
/// The start of the ifupdown hook. With the method `static` or `dhcp`, ifupdown sets the addresses,
/// and fails if they exist already. The hook cannot test for the method `manual`, since ifupdown2
/// passes it the method of the previous interface.
const IFUPDOWN_HOOK_START: &str = "\
#!/bin/sh
# Palisade writes this file. ifdown removes the server's addresses and routes, and this puts them back.
case $METHOD in static | dhcp) exit 0 ;; esac
exec 2>/dev/null
case $IFACE in
";

/// Writes the file that lists the server's port forwards. Without forwards the file is removed,
/// since a clone may have inherited it.
pub(super) fn update_forwards(files: &ConfigFiles, definition: &RunConfig) -> io::Result<()> {
    let inside = definition
        .addresses()
        .find(|config| config.gateway.is_ipv4());
    let Some((outside, inside)) = definition.outside.as_ref().zip(inside) else {
        return if files.entry(FORWARDS_FILE) == Entry::Missing {
            Ok(())
        } else {
            files.remove(FORWARDS_FILE)
        };
    };
    let mut text = format!(
        "{FORWARDS_HEADING}outside {}\ninside {}\nnetwork {}\n",
        outside.address,
        inside.address.addr(),
        inside.address.trunc()
    );
    text.extend(outside.forwards.iter().map(|forward| {
        format!(
            "{} {} {}\n",
            forward.protocol.name(),
            forward.to_ports(),
            forward.ports
        )
    }));
    let wanted = Entry::text(text);
    if files.entry(FORWARDS_FILE) == wanted {
        Ok(())
    } else {
        files.write(FORWARDS_FILE, &wanted, 0o644)
    }
}

/// Makes `ifup` give each NIC its present addresses and default routes.
pub(super) fn update_ifupdown_hook(
    files: &ConfigFiles,
    definition: &RunConfig,
    names: &NicNames,
) -> io::Result<()> {
    if !files.exists(IFUPDOWN_SETTINGS) {
        return Ok(());
    }
    let mut script = IFUPDOWN_HOOK_START.to_owned();
    for nic in definition.nics() {
        let name = names.name_of(nic.number);
        script += &format!("{name})\n    ip link set dev {name} up\n");
        for config in definition
            .addresses()
            .filter(|config| config.number == nic.number)
        {
            let options = if config.gateway.is_ipv4() {
                "broadcast +"
            } else {
                "nodad"
            };
            script += &format!(
                "    ip address add {} {options} dev {name}\n",
                config.address
            );
        }
        for config in definition
            .default_routes()
            .filter(|config| config.number == nic.number)
        {
            let on_link = if config.address.contains(&config.gateway) {
                ""
            } else {
                " onlink"
            };
            script += &format!(
                "    ip route add default via {} dev {name}{on_link}\n",
                config.gateway
            );
        }
        script += "    ;;\n";
    }
    let wanted = Entry::text(script + "esac\nexit 0\n");
    if files.entry(IFUPDOWN_HOOK) == wanted {
        Ok(())
    } else {
        files.write(IFUPDOWN_HOOK, &wanted, 0o755)
    }
}

/// Keeps NetworkManager, dhcpcd and systemd-networkd from clearing the NICs of a new container.
/// Returns the files that it has written. An image has its file for systemd-networkd already, which
/// only lacks the former names.
pub(super) fn keep_managers_off_nics(
    files: &ConfigFiles,
    former: &[FormerNic],
) -> io::Result<Vec<&'static str>> {
    let former_names = former
        .iter()
        .map(|nic| nic.name.as_str())
        .filter(|name| !name.starts_with(Nic::PREFIX));
    let names = Vec::from_iter([DEFAULT_NIC_PATTERN].into_iter().chain(former_names));
    let mut files_to_write = Vec::new();
    if files.entry("etc/NetworkManager") != Entry::Missing {
        let devices = names.join(";interface-name:");
        let text =
            format!("{NETWORK_MANAGER_HEADING}unmanaged-devices+=interface-name:{devices}\n");
        files_to_write.push((NETWORK_MANAGER_FILE, text));
    }
    let dhcpcd = files.read_text(DHCPCD_FILE);
    let deny_line = format!("denyinterfaces {}\n", names.join(" "));
    if !dhcpcd.is_empty() && !dhcpcd.starts_with(&deny_line) {
        files_to_write.push((DHCPCD_FILE, deny_line + &dhcpcd));
    }
    let networkd = files.read_text(NETWORKD_FILE);
    let with_names = networkd.replace(
        &format!("Name={DEFAULT_NIC_PATTERN}\n"),
        &format!("Name={}\n", names.join(" ")),
    );
    if with_names != networkd {
        files_to_write.push((NETWORKD_FILE, with_names));
    }
    files_to_write
        .into_iter()
        .map(|(path, text)| files.write(path, &Entry::text(text), 0o644).map(|()| path))
        .collect()
}
