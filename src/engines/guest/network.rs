//! Tells a container its forwards, and keeps its own programs from changing its cards.

use std::io;

use engine_protocol::RunConfig;

use super::config_files::{ConfigFiles, Entry};

const FORWARDS_FILE: &str = "etc/palisade/forwards";
const FORWARDS_HEADING: &str =
    "# Palisade writes this file. A forward is: protocol, ports here, ports outside.\n";
const NETWORK_MANAGER_FILE: &str = "etc/NetworkManager/conf.d/90-palisade.conf";
const NETWORK_MANAGER_SETTINGS: &str = "\
# Palisade sets the addresses and routes of these cards.
[keyfile]
unmanaged-devices+=interface-name:eth*
";
const DHCPCD_FILE: &str = "etc/dhcpcd.conf";
const DHCPCD_LINE: &str = "denyinterfaces eth*\n";

/// A server without forwards has no such file, also if it is the copy of one that has.
pub(super) fn update_forwards(files: &ConfigFiles, definition: &RunConfig) -> io::Result<()> {
    let inside = definition.addresses().find(|own| own.gateway.is_ipv4());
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
    text.extend(
        outside
            .forwards
            .iter()
            .map(|own| format!("{} {} {}\n", own.protocol.name(), own.to_ports(), own.ports)),
    );
    let wanted = Entry::text(text);
    if files.entry(FORWARDS_FILE) == wanted { Ok(()) } else { files.write(FORWARDS_FILE, &wanted, 0o644) }
}

/// Keeps NetworkManager and dhcpcd from clearing the cards of a new container, and returns the
/// files that say so. An image has its file for systemd-networkd already.
pub(super) fn keep_managers_off_cards(files: &ConfigFiles) -> io::Result<Vec<&'static str>> {
    let mut wanted = Vec::new();
    if files.entry("etc/NetworkManager") != Entry::Missing {
        wanted.push((NETWORK_MANAGER_FILE, NETWORK_MANAGER_SETTINGS.to_owned()));
    }
    let settings = files.read_text(DHCPCD_FILE);
    if !settings.is_empty() && !settings.starts_with(DHCPCD_LINE) {
        wanted.push((DHCPCD_FILE, format!("{DHCPCD_LINE}{settings}")));
    }
    wanted
        .into_iter()
        .map(|(path, text)| files.write(path, &Entry::text(text), 0o644).map(|()| path))
        .collect()
}
