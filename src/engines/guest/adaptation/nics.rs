//! Sets aside the settings that rename a machine's NICs or give them addresses, and records the
//! addresses.

use std::io;
use std::net::IpAddr;

use log_format::event::Nic;

use super::{Adaptation, ConfigFiles, commented, unit_settings, words_of};

pub(super) const INTERFACES: &str = "etc/network/interfaces";
const PACKAGED_RULES: [&str; 2] = ["usr/lib/udev/rules.d", "lib/udev/rules.d"];
/// The name prefixes of virtual interfaces, which need no hardware and so work in a container.
const VIRTUAL_PREFIXES: [&str; 6] = ["tun", "tap", "wg", "dummy", "gre", "ppp"];
/// The options of ifupdown that run a command.
const COMMANDS: [&str; 6] = ["pre-up", "up", "post-up", "pre-down", "down", "post-down"];
/// The maximum number of name servers and search domains that a resolver uses.
const MAX_NAME_SERVERS: usize = 3;
const MAX_DOMAINS: usize = 6;
const SETS_ADDRESSES: Option<&str> = Some("Palisade sets the addresses");

/// The folders with settings of NICs, as (folder, prefix and suffix of the file names, reason to
/// set the files aside). Files without a reason are only read, since their programs are configured
/// to leave the NICs alone.
const SETTINGS_FOLDERS: [(&str, &str, &str, Option<&str>); 7] = [
    (
        "etc/udev/rules.d",
        "",
        ".rules",
        Some("a container has no devices, and its interfaces keep their names"),
    ),
    (
        "etc/systemd/network",
        "",
        ".link",
        Some("the interfaces keep their names"),
    ),
    ("etc/netplan", "", ".yaml", SETS_ADDRESSES),
    (
        "etc/sysconfig/network-scripts",
        "ifcfg-",
        "",
        SETS_ADDRESSES,
    ),
    ("etc/sysconfig/network", "ifcfg-", "", SETS_ADDRESSES),
    ("etc/systemd/network", "", ".network", None),
    ("etc/NetworkManager/system-connections", "", "", None),
];

/// The values that were found in the machine's network settings.
#[derive(Debug, Default, PartialEq)]
pub(super) struct FoundSettings {
    /// The first IPv4 address.
    pub(super) address: Option<IpAddr>,
    pub(super) name_servers: Vec<IpAddr>,
    pub(super) domains: Vec<String>,
}

/// The files with settings of NICs, in the order in which [`adapt`] reads them.
pub(super) fn settings_files(files: &ConfigFiles) -> Vec<String> {
    let others = SETTINGS_FOLDERS
        .iter()
        .flat_map(|(folder, prefix, suffix, _)| files_in(files, folder, prefix, suffix));
    ifupdown_files(files).chain(others).collect()
}

fn ifupdown_files(files: &ConfigFiles) -> impl Iterator<Item = String> {
    [INTERFACES.to_owned()]
        .into_iter()
        .chain(files.list(&format!("{INTERFACES}.d"), |_| true))
}

fn files_in(files: &ConfigFiles, folder: &str, prefix: &str, suffix: &str) -> Vec<String> {
    files.list(folder, |name| {
        name.starts_with(prefix) && name.ends_with(suffix) && name != "ifcfg-lo"
    })
}

/// Sets aside the NICs' settings, and returns the values found in them. `primary` is the former
/// name that the primary NIC keeps.
pub(super) fn adapt(
    adaptation: &mut Adaptation<'_>,
    primary: Option<&str>,
) -> io::Result<FoundSettings> {
    let files = adaptation.files;
    let mut found = FoundSettings::default();
    for path in ifupdown_files(files) {
        let original = files.read_text(&path);
        found.collect_from(&original);
        let (text, changes) = adapted_interfaces(&original, primary);
        if !changes.is_empty() {
            adaptation.rewrite(&path, text)?;
            for change in changes.iter() {
                adaptation.record_change(&path, change);
            }
        }
    }
    for (folder, prefix, suffix, why) in SETTINGS_FOLDERS {
        for path in files_in(files, folder, prefix, suffix) {
            found.collect_from(&files.read_text(&path));
            if let Some(why) = why
                && adaptation.has_settings(&path)
            {
                adaptation.set_aside(&path, why)?;
            }
        }
    }
    for path in PACKAGED_RULES
        .iter()
        .flat_map(|folder| files.list(folder, |name| name.ends_with(".rules")))
    {
        if files.read_text(&path).lines().any(renames_by_address) {
            adaptation.set_aside(&path, "the interfaces keep their names")?;
        }
    }
    // systemd-networkd would wait for such an interface, which gets no NIC.
    for path in files.list("etc/systemd/network", |name| name.ends_with(".netdev")) {
        if unit_settings(&files.read_text(&path))
            .any(|line| matches!(line, ("Kind", "bond" | "bridge" | "vlan")))
        {
            adaptation.set_aside(&path, "Palisade makes the interfaces")?;
        }
    }
    Ok(found)
}

/// Whether a rule of udev gives a fixed name to the NIC with a MAC address.
fn renames_by_address(line: &str) -> bool {
    let rule = words_of(line).concat();
    rule.contains("{address}==") && rule.contains(",NAME=\"") && !rule.contains(",NAME=\"$")
}

impl FoundSettings {
    /// Reads a file of ifupdown, netplan, systemd-networkd, NetworkManager or network-scripts.
    pub(super) fn collect_from(&mut self, text: &str) {
        // The indentation of netplan's key `nameservers`; `None` outside its block.
        let mut nameservers_depth = None;
        for line in text.lines().filter(|line| !words_of(line).is_empty()) {
            let depth = line.len() - line.trim_start().len();
            let mut words = line
                .split([' ', '\t', '=', ',', ';', '[', ']', '"', '\''])
                .filter(|word| !word.is_empty());
            let key = words
                .next()
                .unwrap_or_default()
                .trim_end_matches(':')
                .to_ascii_lowercase();
            nameservers_depth = nameservers_depth
                .filter(|outer| *outer < depth)
                .or((key == "nameservers").then_some(depth));
            let parse = |word: &str| word.split('/').next()?.parse::<IpAddr>().ok();
            match key.as_str() {
                "dns-search" | "domains" | "domain" | "search" => {
                    let is_name = |word: &&str| {
                        word.bytes()
                            .all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte))
                    };
                    self.domains
                        .extend(words.filter(is_name).map(str::to_owned));
                }
                _ if nameservers_depth.is_some() || key.starts_with("dns") => {
                    self.name_servers.extend(words.filter_map(parse))
                }
                "address" | "address1" | "addresses" | "ipaddr" | "-" => {
                    let first_address = words
                        .next()
                        .and_then(parse)
                        .filter(|address| address.is_ipv4() && !address.is_loopback());
                    self.address = self.address.or(first_address);
                }
                _ => {}
            }
            self.name_servers.truncate(MAX_NAME_SERVERS);
            self.domains.truncate(MAX_DOMAINS);
        }
    }
}

/// How an interface in ifupdown's settings is adapted.
#[derive(Clone, Copy, PartialEq)]
enum Treatment {
    Kept,
    /// The container may have a NIC of this name, so its commands still run.
    Manual,
    Removed,
}

fn treatment_of(name: &str, primary: Option<&str>) -> Treatment {
    let name = name.split('=').next().unwrap_or_default();
    // ifdown would take such a NIC for a VLAN of its own, and delete it.
    let is_like_vlan = name.contains('.') || name.starts_with("vlan");
    if name.split(':').next() == Some("lo")
        || VIRTUAL_PREFIXES
            .iter()
            .any(|prefix| name.starts_with(prefix))
    {
        Treatment::Kept
    } else if (primary == Some(name) && !is_like_vlan)
        || name
            .strip_prefix(Nic::PREFIX)
            .is_some_and(|number| number.parse::<u8>().is_ok())
    {
        Treatment::Manual
    } else {
        Treatment::Removed
    }
}

/// The new text of a file of ifupdown, and its changes.
fn adapted_interfaces(original: &str, primary: Option<&str>) -> (String, Vec<String>) {
    let mut text = String::new();
    let mut changes = Vec::new();
    let mut treatment = Treatment::Kept;
    for line in original.replace("\\\r\n", " ").replace("\\\n", " ").lines() {
        let unchanged_line = format!("{line}\n");
        text.push_str(&match *words_of(line) {
            [] => unchanged_line,
            [keyword @ ("iface" | "mapping"), name, ref rest @ ..] => {
                treatment = if keyword == "iface" {
                    treatment_of(name, primary)
                } else {
                    Treatment::Removed
                };
                match (treatment, rest) {
                    (Treatment::Kept, _) | (Treatment::Manual, [] | [_, "manual", ..]) => {
                        unchanged_line
                    }
                    (Treatment::Manual, [family, ..]) => {
                        changes.push(format!("Palisade sets the addresses of {name} ({family})"));
                        format!("{}iface {name} {family} manual\n", commented(line))
                    }
                    (Treatment::Removed, _) => {
                        changes.push(format!("set aside the interface {name}"));
                        commented(line)
                    }
                }
            }
            [keyword, ref names @ ..]
                if keyword == "auto" || keyword == "rename" || keyword.starts_with("allow-") =>
            {
                match adapted_list(keyword, names, primary) {
                    Some(lines) => {
                        changes.push(format!("set aside the line `{}`", line.trim()));
                        commented(line) + &lines
                    }
                    None => unchanged_line,
                }
            }
            [keyword, ..] if treatment == Treatment::Kept || keyword.starts_with("source") => {
                unchanged_line
            }
            [keyword, ..]
                if treatment == Treatment::Manual
                    && (COMMANDS.contains(&keyword) || keyword == "mtu") =>
            {
                unchanged_line
            }
            [keyword, ..] => {
                if COMMANDS.contains(&keyword) {
                    changes.push(format!("NO LONGER RUNS `{}`", line.trim()));
                } else if changes.is_empty() {
                    changes.push("set aside the options of an interface".to_owned());
                }
                commented(line)
            }
        });
    }
    (text, changes)
}

/// The lines that replace a list of interfaces such as `auto lo ens18`; `None` if it stays.
fn adapted_list(keyword: &str, names: &[&str], primary: Option<&str>) -> Option<String> {
    let mut remaining = names.to_vec();
    remaining
        .retain(|name| keyword != "rename" && treatment_of(name, primary) != Treatment::Removed);
    // A container has no hotplug events, so the commands of such a NIC, such as a firewall's, would
    // not run.
    let hotplug_nic = primary.filter(|name| keyword == "allow-hotplug" && remaining.contains(name));
    remaining.retain(|name| Some(*name) != hotplug_nic);
    let rest = (!remaining.is_empty()).then(|| format!("{keyword} {}\n", remaining.join(" ")));
    let lines = rest
        .into_iter()
        .chain(hotplug_nic.map(|name| format!("auto {name}\n")));
    (remaining.len() != names.len()).then(|| lines.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_virtual_interfaces_and_the_commands_of_eth0_stay() {
        let before = "auto lo ens18 eth0\r\niface lo inet loopback\n iface\teth0  inet static\n address 10.0.0.5/24\n\
                      up ip route \\\n add x\niface eth0:1 inet static\n address 10.0.0.6\niface ens18 inet dhcp\n\
                      pre-up nft -f a\nsource /x\n# iface eth1 inet dhcp\niface tap0 inet dhcp\n mtu 1400";
        let (text, changes) = adapted_interfaces(before, None);
        let kept = Vec::from_iter(
            text.lines()
                .map(|line| words_of(line).join(" "))
                .filter(|line| !line.is_empty()),
        );
        let wanted = "auto lo eth0|iface lo inet loopback|iface eth0 inet manual|up ip route add x|source /x|\
                      iface tap0 inet dhcp|mtu 1400";
        assert_eq!(kept.join("|"), wanted);
        assert_eq!(
            (changes.len(), changes[4].as_str()),
            (5, "NO LONGER RUNS `pre-up nft -f a`")
        );
        assert_eq!(adapted_interfaces(&text, None), (text, Vec::new()));
    }

    #[test]
    fn a_nic_that_keeps_its_name_runs_its_commands_at_the_boot_unless_ifdown_would_delete_it() {
        let settings = |name: &str| {
            let before =
                format!("allow-hotplug {name}\niface {name} inet dhcp\n pre-up nft -f a\n");
            let (text, _) = adapted_interfaces(&before, Some(name));
            assert_eq!(
                adapted_interfaces(&text, Some(name)),
                (text.clone(), Vec::new())
            );
            Vec::from_iter(text.lines().filter(|line| !words_of(line).is_empty())).join("|")
        };
        assert_eq!(
            settings("ens18"),
            "auto ens18|iface ens18 inet manual| pre-up nft -f a"
        );
        assert_eq!(settings("ens18.7"), "");
    }

    #[test]
    fn the_address_and_the_name_servers_are_found_in_every_form() {
        for text in [
            "iface lo:1 inet static\n address 127.0.0.2\n address 10.0.0.5\n dns-nameservers 10.0.0.53\n dns-search a.net",
            "[Network]\nAddress=10.0.0.5/24\nGateway=10.0.0.1\nDNS=10.0.0.53\nDomains=a.net ~.",
            "IPADDR=\"10.0.0.5\"\nDNS1=10.0.0.53\nDOMAIN=a.net",
            "[ipv4]\naddress1=10.0.0.5/24,10.0.0.1\ndns=10.0.0.53;\ndns-search=a.net;",
            "  nameservers:\n    addresses:\n    - 10.0.0.53\n    search: [a.net]\n  routes:\n  - to: 0.0.0.0/0\n  addresses:\n  - 10.0.0.5/24",
        ] {
            let mut found = FoundSettings::default();
            found.collect_from(text);
            let address = "10.0.0.5".parse().ok();
            let name_servers = vec![[10, 0, 0, 53].into()];
            assert_eq!(
                found,
                FoundSettings {
                    address,
                    name_servers,
                    domains: vec!["a.net".to_owned()]
                },
                "{text}"
            );
        }
    }
}
