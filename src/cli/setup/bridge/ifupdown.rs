//! The bridge for ifupdown, which Debian's installer uses: the port's sections in interfaces(5)
//! become those of the bridge.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

use super::links::Link;
use super::{BRIDGE, Change, check_not_generated};
use crate::setup::machine;

const INTERFACES_FILE: &str = "/etc/network/interfaces";
/// The maximum depth to which `source` lines are followed.
const MAX_DEPTH: usize = 8;

type Files = Vec<(PathBuf, String)>;

/// Plans the change; `None` if ifupdown does not configure the port.
pub(super) fn change(port: &Link) -> anyhow::Result<Option<Change>> {
    let name = &port.ifname;
    if !machine::succeeds("ifquery", &[name]) {
        return Ok(None);
    }
    let files = rewrite(
        &read_with_includes(Path::new(INTERFACES_FILE), MAX_DEPTH)?,
        port,
    )?;
    files
        .iter()
        .try_for_each(|(path, text)| check_not_generated(path, text))?;
    machine::require_program("brctl", "bridge-utils")?;
    let flush = format!("ip address flush dev {name} scope global");
    Ok(Some(Change {
        tool: "ifupdown",
        files,
        apply: [
            format!("ifdown --force {name}\n{flush}"),
            format!("ifup --force {BRIDGE}"),
        ],
        undo: [
            format!("ifdown --force --ignore-errors {BRIDGE}\nip link delete {BRIDGE} 2>/dev/null"),
            format!("{flush}\nifup --force --ignore-errors {name}"),
        ],
    }))
}

/// Reads a file, and the files that it includes.
fn read_with_includes(path: &Path, depth: usize) -> anyhow::Result<Files> {
    let depth = depth
        .checked_sub(1)
        .with_context(|| format!("{} includes itself", path.display()))?;
    let text = machine::read(path)?;
    let mut files = vec![(path.to_owned(), text.clone())];
    for (keyword, included_path) in text
        .lines()
        .filter_map(|line| line.trim().split_once([' ', '\t']))
    {
        let included_path = path.with_file_name("").join(included_path.trim());
        let (folder, pattern) = match keyword {
            "source" => (
                included_path.with_file_name(""),
                included_path.file_name().and_then(|name| name.to_str()),
            ),
            "source-directory" => (included_path.clone(), None),
            _ => continue,
        };
        for file in machine::entries(&folder)
            .iter()
            .filter(|file| file.is_file())
        {
            if is_included(
                &file.file_name().unwrap_or_default().to_string_lossy(),
                pattern,
            ) {
                files.extend(read_with_includes(file, depth)?);
            }
        }
    }
    Ok(files)
}

fn is_included(name: &str, pattern: Option<&str>) -> bool {
    match pattern.map(|pattern| pattern.split_once('*').ok_or(pattern)) {
        None => name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "_-".contains(letter)),
        Some(Ok((start, end))) => {
            name.starts_with(start) && name.ends_with(end) && !name.starts_with('.')
        }
        Some(Err(whole)) => name == whole,
    }
}

/// The files that change, with their new text. Refuses a line whose meaning on a bridge is unclear.
fn rewrite(files: &Files, Link { ifname, mac, .. }: &Link) -> anyhow::Result<Files> {
    let port = ifname.as_str();
    let mut changed = Vec::new();
    let mut sections = Vec::new();
    for (path, text) in files {
        let mut new_text = String::new();
        for line in text.split_inclusive('\n') {
            let words = Vec::from_iter(line.split_whitespace());
            let unclear = || {
                format!(
                    "setup cannot adapt the line '{}' of {}",
                    line.trim(),
                    path.display()
                )
            };
            if line.trim_start().starts_with('#') || line.trim_start().starts_with("source") {
                new_text += line;
                continue;
            }
            ensure!(!mentions(line, BRIDGE), unclear());
            let line = match words.as_slice() {
                _ if !mentions(line, port) => line.to_owned(),
                ["iface", name, family, method] if *name == port => {
                    if sections.is_empty() {
                        new_text += &format!("auto {BRIDGE}\n");
                    }
                    new_text += &format!("iface {BRIDGE} {family} {method}\n");
                    // Each section runs the hooks, and the first makes the bridge.
                    if sections.is_empty() {
                        new_text +=
                            &format!("\tbridge_ports {port}\n\tbridge_hw {mac}\n\tbridge_fd 0\n");
                    }
                    sections.push(path);
                    continue;
                }
                ["auto" | "allow-auto" | "allow-hotplug", name] if *name == port => continue,
                ["auto" | "allow-auto" | "allow-hotplug", ..] => {
                    Vec::from_iter(words.iter().copied().filter(|word| *word != port)).join(" ")
                        + "\n"
                }
                _ if words.iter().any(|word| {
                    ["route", "addr", "address"]
                        .iter()
                        .any(|tool| word.ends_with(tool))
                }) =>
                {
                    let renamed = words
                        .iter()
                        .map(|word| if *word == port { BRIDGE } else { word });
                    format!("\t{}\n", Vec::from_iter(renamed).join(" "))
                }
                // Settings of the NIC stay with the NIC.
                [_, tool, ..] if tool.ends_with("ethtool") => {
                    new_text += line;
                    continue;
                }
                _ => line.to_owned(),
            };
            ensure!(!mentions(&line, port), unclear());
            new_text += &line;
        }
        if new_text != *text {
            changed.push((path.clone(), new_text));
        }
    }
    sections.dedup();
    ensure!(
        sections.len() == 1,
        "setup needs the sections of '{port}' in one file, and finds them in {}",
        sections.len()
    );
    Ok(changed)
}

/// Whether a line mentions the device, also in forms such as `eth0:1` and `eth0.5`, or in a path.
fn mentions(line: &str, device: &str) -> bool {
    let is_name_character = |letter: char| letter.is_ascii_alphanumeric();
    line.match_indices(device).any(|(at, _)| {
        let (before, rest) = line.split_at(at);
        !before.ends_with(is_name_character)
            && !rest.split_at(device.len()).1.starts_with(is_name_character)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPTIONS: &str = "\tbridge_ports eth0\n\tbridge_hw 02:00:00:00:00:01\n\tbridge_fd 0\n";

    #[test]
    fn the_installers_section_becomes_that_of_the_bridge() {
        let new = rewritten("# eth0 is ours\nallow-hotplug eth0\niface eth0 inet dhcp").unwrap();
        assert_eq!(
            new,
            format!("# eth0 is ours\nauto br0\niface br0 inet dhcp\n{OPTIONS}")
        );
    }

    #[test]
    fn routes_and_both_families_move_and_other_interfaces_stay() {
        let rest = "  post-up /sbin/ethtool -K eth0 tso off\niface eth01 inet dhcp\n";
        let old = format!(
            "auto lo eth0 eth01\niface eth0 inet static\n  address 192.0.2.11/24\n  \
             up ip route add 10.0.0.0/8 dev eth0\niface eth0 inet6 auto\n{rest}"
        );
        let new = format!(
            "auto lo eth01\nauto br0\niface br0 inet static\n{OPTIONS}  address 192.0.2.11/24\n\
             \tup ip route add 10.0.0.0/8 dev br0\niface br0 inet6 auto\n{rest}"
        );
        assert_eq!(rewritten(&old).unwrap(), new);
    }

    #[test]
    fn a_line_that_would_mean_something_else_is_quoted() {
        for line in [
            "auto eth0:1",
            "iface eth0.5 inet dhcp",
            "up iptables -A INPUT -i eth0",
            "iface br0 inet dhcp",
        ] {
            let error = rewritten(&format!("iface eth0 inet dhcp\n{line}\n")).unwrap_err();
            assert!(error.to_string().contains(&format!("'{line}'")), "{error}");
        }
    }

    #[test]
    fn files_are_included_as_ifupdown_does_it() {
        let included =
            |pattern| ["eth0", "eth0.cfg", ".eth0.cfg"].map(|name| is_included(name, pattern));
        assert_eq!(included(None), [true, false, false]);
        assert_eq!(included(Some("*")), [true, true, false]);
        assert_eq!(included(Some("*.cfg")), [false, true, false]);
    }

    fn rewritten(text: &str) -> anyhow::Result<String> {
        let port =
            serde_json::from_str(r#"{"ifname":"eth0","address":"02:00:00:00:00:01"}"#).unwrap();
        Ok(
            rewrite(&vec![(INTERFACES_FILE.into(), text.to_owned())], &port)?
                .remove(0)
                .1,
        )
    }
}
