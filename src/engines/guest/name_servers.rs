//! Gives a container the name servers of its networks, or else those of its host.

use std::net::IpAddr;

use log_format::event::Problem;

use super::config_files::Entry;
use super::managed::ManagedFiles;
use crate::network::name_servers::of_guest;

pub(super) const FILE: &str = "etc/resolv.conf";
/// The guest's own settings for systemd-resolved, and the file that the service adds to them.
const RESOLVED_SETTINGS: &str = "etc/systemd/resolved.conf";
const RESOLVED_DROP_IN: &str = "etc/systemd/resolved.conf.d/palisade.conf";
const HEADING: &str = "# Palisade keeps this file up to date until it is changed by hand.\n";

pub(super) fn update(
    managed: &mut ManagedFiles,
    network_servers: &[IpAddr],
) -> Result<(), Problem> {
    let servers = of_guest(network_servers);
    let lines: String = servers
        .iter()
        .map(|server| format!("nameserver {server}\n"))
        .collect();
    managed.write_unless_edited(FILE, &Entry::text(format!("{HEADING}{lines}")))?;
    if needs_drop_in(managed) {
        let lines: String = servers
            .iter()
            .map(|server| format!("DNS={server}\n"))
            .collect();
        managed.write_unless_edited(
            RESOLVED_DROP_IN,
            &Entry::text(format!("{HEADING}[Resolve]\n{lines}")),
        )?;
    }
    Ok(())
}

/// Whether systemd-resolved manages /etc/resolv.conf but has no name server configured. Installing
/// that package has this effect, and no DHCP server would supply a name server.
fn needs_drop_in(managed: &ManagedFiles) -> bool {
    let Entry::Link(target) = managed.files.entry(FILE) else {
        return false;
    };
    let names_server = |line: &str| {
        line.trim()
            .strip_prefix("DNS=")
            .is_some_and(|rest| !rest.is_empty())
    };
    target.to_string_lossy().contains("systemd/resolv")
        && (managed.files.entry(RESOLVED_DROP_IN) != Entry::Missing
            || !managed
                .files
                .read_text(RESOLVED_SETTINGS)
                .lines()
                .any(names_server))
}
