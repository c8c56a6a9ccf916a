//! Tells a container its forwards, and keeps its own programs from changing its cards.

use std::io;

use engine_protocol::RunConfig;
use log_format::event::Nic;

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

/// Switches off the DHCP clients of a new container, which would clear its cards. netplan works
/// through NetworkManager or systemd-networkd, and an image has its file for the latter already.
pub(super) fn switch_off_dhcp(files: &ConfigFiles) -> io::Result<()> {
    let write = |path: &str, text: String| files.write(path, &Entry::text(text), 0o644);
    let further = files.list("etc/network/interfaces.d", |_| true);
    for path in further.iter().map(String::as_str).chain(["etc/network/interfaces"]) {
        let before = files.read_text(path);
        let after = String::from_iter(before.split_inclusive('\n').map(without_dhcp));
        if after != before {
            write(path, after)?;
        }
    }
    if files.entry("etc/NetworkManager") != Entry::Missing {
        write(NETWORK_MANAGER_FILE, NETWORK_MANAGER_SETTINGS.to_owned())?;
    }
    match files.read_text(DHCPCD_FILE) {
        none if none.is_empty() => Ok(()),
        settings => write(DHCPCD_FILE, format!("denyinterfaces eth*\n{settings}")),
    }
}

/// A line of ifupdown, with the method `manual` in place of an automatic one.
fn without_dhcp(line: &str) -> String {
    match Vec::from_iter(line.trim_start_matches('\u{feff}').split_whitespace()).as_slice() {
        ["iface", card, family, "dhcp" | "auto", ..] if card.starts_with(Nic::PREFIX) => {
            format!("# Palisade sets the addresses of this card.\niface {card} {family} manual\n")
        }
        _ => line.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_automatic_methods_of_cards_are_changed() {
        for line in ["iface eth0 inet dhcp", " iface\teth0  inet dhcp\r\n"] {
            assert!(without_dhcp(line).ends_with("\niface eth0 inet manual\n"), "{line}");
        }
        for line in ["iface tap0 inet dhcp\n", "iface eth0 inet static\n", "# iface eth0 inet dhcp\n"] {
            assert_eq!(without_dhcp(line), line);
        }
    }
}
