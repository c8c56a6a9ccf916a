//! Finds the names of a machine's NICs in its settings, unless the import has already recorded
//! them.

use std::io;

use log_format::event::Nic;

use super::nics::{self, FoundSettings};
use super::{Adaptation, Entry, PROXMOX_SETTINGS, unit_settings, words_of};
use crate::nic_names::{FormerNic, GUEST_FILE};

const HEADING: &str =
    "# The names that the interfaces get at a start, each with the addresses that it had.\n";
/// The lines that give a NIC its address by DHCP, without spaces and quotes.
const DHCP_LINES: [&str; 9] = [
    "inetdhcp",
    "dhcp4:true",
    "dhcp4:yes",
    "bootproto=dhcp",
    "dhcp=yes",
    "dhcp=true",
    "dhcp=ipv4",
    "dhcp=both",
    "method=auto",
];
const UNUSED_LINES: [&str; 2] = ["onboot=no", "autoconnect=false"];
/// The keys of netplan whose entries are interfaces with addresses.
const NETPLAN_KINDS: [&str; 4] = ["ethernets:", "bonds:", "bridges:", "vlans:"];

/// The part of a file that is about one interface.
struct Section {
    name: String,
    text: String,
}

/// Records the names of the NICs. Call it before their settings are set aside.
pub(super) fn record_nic_names(adaptation: &mut Adaptation<'_>) -> io::Result<()> {
    let files = adaptation.files;
    if files.entry(GUEST_FILE) == Entry::Missing {
        let mut lines = proxmox_lines(&files.read_text(PROXMOX_SETTINGS));
        lines += &interface_lines(
            nics::settings_files(files)
                .iter()
                .map(|path| (path.as_str(), files.read_text(path))),
        );
        if !FormerNic::parse_all(&lines).is_empty() {
            files.write(GUEST_FILE, &Entry::text(format!("{HEADING}{lines}")), 0o644)?;
        }
    }
    let nics = FormerNic::parse_all(&files.read_text(GUEST_FILE));
    if let Some(primary) = nics.first().filter(|nic| nic.name != Nic::name_of(0)) {
        adaptation.record_change(
            GUEST_FILE,
            &format!(
                "added, so that the interface keeps its name {}",
                primary.name
            ),
        );
    }
    Ok(())
}

/// The lines for the first NIC of a Proxmox container. The sections of its settings describe
/// snapshots, and are skipped.
fn proxmox_lines(settings: &str) -> String {
    let mut lines = settings.lines().take_while(|line| !line.starts_with('['));
    let nic = lines
        .find_map(|line| line.strip_prefix("net0:"))
        .unwrap_or_default();
    let name = nic
        .trim()
        .split(',')
        .find_map(|part| part.strip_prefix("name="));
    name.map(|name| format!("{name}\n")).unwrap_or_default()
}

/// Returns a line for each interface that gets an address. Interfaces with a static address come
/// first, since the server is given the first static address.
fn interface_lines<'a>(files: impl Iterator<Item = (&'a str, String)>) -> String {
    let mut static_lines = String::new();
    let mut dhcp_lines = String::new();
    for Section { name, text } in files.flat_map(|(path, text)| sections_of(path, &text)) {
        let has_line = |suffixes: &[&str]| {
            let settings = text.lines().filter(|line| !words_of(line).is_empty());
            let mut normalized = settings.map(|line| {
                line.replace([' ', '\t', '"', '\''], "")
                    .to_ascii_lowercase()
            });
            normalized.any(|line| suffixes.iter().any(|end| line.ends_with(end)))
        };
        // An alias such as ens18:1 is a further address of its NIC.
        let name = name.split(':').next().unwrap_or_default();
        let mut found = FoundSettings::default();
        found.collect_from(&text);
        match found.address {
            _ if has_line(&UNUSED_LINES) => {}
            Some(address) => static_lines += &format!("{name} {address}\n"),
            None if has_line(&DHCP_LINES) => dhcp_lines += &format!("{name}\n"),
            None => {}
        }
    }
    static_lines + &dhcp_lines
}

fn sections_of(path: &str, text: &str) -> Vec<Section> {
    if path.starts_with(nics::INTERFACES) {
        return ifupdown_sections(text);
    } else if path.ends_with(".yaml") {
        return netplan_sections(text);
    }
    let is_name = |(key, _): &(&str, &str)| ["DEVICE", "Name", "interface-name"].contains(key);
    let configured_name = unit_settings(text)
        .find(is_name)
        .map(|(_, value)| value.trim_matches(['"', '\'']));
    let name = configured_name
        .or_else(|| Some(path.rsplit_once("/ifcfg-")?.1))
        .and_then(|names| names.split(' ').next());
    Vec::from_iter(name.map(|name| Section {
        name: name.to_owned(),
        text: text.to_owned(),
    }))
}

fn ifupdown_sections(text: &str) -> Vec<Section> {
    let mut sections = Vec::<Section>::new();
    for line in text.lines() {
        if let ["iface", name, ..] = *words_of(line) {
            sections.push(Section {
                name: name.to_owned(),
                text: String::new(),
            });
        }
        if let Some(section) = sections.last_mut() {
            section.text.extend([line, "\n"]);
        }
    }
    sections
}

/// An entry's key is the name of its interface, unless it has `set-name`, or `name` in a `match`.
fn netplan_sections(text: &str) -> Vec<Section> {
    let mut sections = Vec::<Section>::new();
    // The indentation of the current key, such as `ethernets`, and of its entries.
    let mut kind_depth = None;
    let mut entry_depth = None;
    for line in text.lines().filter(|line| !words_of(line).is_empty()) {
        let depth = line.len() - line.trim_start().len();
        let (key, value) = line.trim().split_once(':').unwrap_or_default();
        if kind_depth.is_none_or(|outer| depth <= outer) {
            kind_depth = NETPLAN_KINDS.contains(&line.trim()).then_some(depth);
            entry_depth = None;
        } else if *entry_depth.get_or_insert(depth) == depth {
            sections.push(Section {
                name: key.trim_matches(['"', '\'']).to_owned(),
                text: String::new(),
            });
        } else if let Some(section) = sections.last_mut() {
            if key == "set-name" || (key == "name" && !section.text.contains("set-name:")) {
                value
                    .trim()
                    .trim_matches(['"', '\''])
                    .clone_into(&mut section.name);
            }
            section.text.extend([line, "\n"]);
        }
    }
    sections
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(path: &str, text: &str) -> String {
        interface_lines([(path, text.to_owned())].into_iter())
    }

    #[test]
    fn the_name_of_the_interface_with_the_address_is_found_in_every_form() {
        for (path, text) in [
            (
                "etc/network/interfaces",
                "iface lo inet loopback\niface eno1 inet manual\niface ens18:0 inet static\n address 10.0.0.5/24",
            ),
            (
                "etc/netplan/a.yaml",
                "network:\n  ethernets:\n    eno1:\n      dhcp4: false\n  bonds:\n    ens18:\n      addresses: [10.0.0.5/24]\n  version: 2",
            ),
            (
                "etc/netplan/b.yaml",
                "network:\n ethernets:\n  id0:\n   addresses:\n   - 10.0.0.5/24\n   set-name: \"ens18\"\n   match:\n    name: en*",
            ),
            (
                "etc/sysconfig/network-scripts/ifcfg-old",
                "IPADDR=10.0.0.5\r\nDEVICE=\"ens18\"\r\n",
            ),
            ("etc/sysconfig/network/ifcfg-ens18", "IPADDR='10.0.0.5/24'"),
            (
                "etc/systemd/network/a.network",
                "[Match]\nName=ens18\n[Network]\nAddress=10.0.0.5/24",
            ),
            (
                "etc/NetworkManager/system-connections/a",
                "interface-name=ens18\n[ipv4]\naddress1=10.0.0.5/24,10.0.0.1",
            ),
        ] {
            assert_eq!(lines(path, text), "ens18 10.0.0.5\n", "{path}");
        }
        assert_eq!(
            proxmox_lines("memory: 1\nnet0: name=lan,ip=dhcp\n[old]\nnet0: name=x"),
            "lan\n"
        );
    }

    #[test]
    fn an_interface_with_dhcp_comes_last_and_an_unused_one_is_left_out() {
        let two = "iface ens18 inet dhcp\n#iface eth0 inet dhcp\niface ens19 inet static\n address 10.0.0.5";
        assert_eq!(
            lines("etc/network/interfaces.d/a", two),
            "ens19 10.0.0.5\nens18\n"
        );
        assert_eq!(lines("a/ifcfg-eth0", "BOOTPROTO=dhcp\nONBOOT=\"no\""), "");
    }
}
