//! Gives a container the name servers of its networks, or else those of its host.

use std::fs;
use std::net::IpAddr;

use log_format::event::Problem;

use super::config_files::Entry;
use super::managed::ManagedFiles;

pub(super) const FILE: &str = "etc/resolv.conf";
/// The host's files that may name its servers, in the order in which they are tried. With
/// systemd-resolved or NetworkManager's own cache, the first file names only a loopback address.
const HOST_FILES: [&str; 3] =
    ["/etc/resolv.conf", "/run/systemd/resolve/resolv.conf", "/run/NetworkManager/no-stub-resolv.conf"];
/// The guest's own settings for systemd-resolved, and the file that the service adds to them.
const RESOLVED_SETTINGS: &str = "etc/systemd/resolved.conf";
const RESOLVED_DROP_IN: &str = "etc/systemd/resolved.conf.d/palisade.conf";
const HEADING: &str = "# Palisade keeps this file up to date until it is changed by hand.\n";

/// The name servers of a guest: those of its networks, or else those of its host.
pub(crate) fn of_guest(of_networks: &[IpAddr]) -> Vec<IpAddr> {
    match of_networks {
        [] => first_usable(HOST_FILES.iter().filter_map(|path| fs::read_to_string(path).ok())),
        given => given.to_vec(),
    }
}

pub(super) fn update(managed: &mut ManagedFiles, of_networks: &[IpAddr]) -> Result<(), Problem> {
    let servers = of_guest(of_networks);
    let lines: String = servers.iter().map(|server| format!("nameserver {server}\n")).collect();
    managed.provide(FILE, &Entry::text(format!("{HEADING}{lines}")))?;
    if needs_drop_in(managed) {
        let lines: String = servers.iter().map(|server| format!("DNS={server}\n")).collect();
        managed.provide(RESOLVED_DROP_IN, &Entry::text(format!("{HEADING}[Resolve]\n{lines}")))?;
    }
    Ok(())
}

/// Whether the guest has handed /etc/resolv.conf to systemd-resolved without naming a server.
/// Installing that package does so, and no DHCP server would tell the guest a name server.
fn needs_drop_in(managed: &ManagedFiles) -> bool {
    let Entry::Link(target) = managed.files.entry(FILE) else { return false };
    let names_server = |line: &str| line.trim().strip_prefix("DNS=").is_some_and(|rest| !rest.is_empty());
    target.to_string_lossy().contains("systemd/resolv")
        && (managed.files.entry(RESOLVED_DROP_IN) != Entry::Missing
            || !managed.files.read_text(RESOLVED_SETTINGS).lines().any(names_server))
}

/// The name servers of the first file that has any which a container can reach.
fn first_usable(files: impl Iterator<Item = String>) -> Vec<IpAddr> {
    let server_in = |line: &str| {
        let address: IpAddr = line.strip_prefix("nameserver")?.split_whitespace().next()?.parse().ok()?;
        (!address.to_canonical().is_loopback() && !address.is_unspecified()).then_some(address)
    };
    let mut lists = files.map(|text| text.lines().filter_map(server_in).collect::<Vec<_>>());
    lists.find(|servers| !servers.is_empty()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_servers_behind_a_local_cache_are_found() {
        let stub = "nameserver 127.0.0.53\nnameserver ::1\n# nameserver 192.0.2.9\n";
        let real = "search example.com\nnameserver\t192.0.2.1 # first\nnameserver fe80::1%eth0\n";
        assert_eq!(first_usable([stub, real].map(String::from).into_iter()), [IpAddr::from([192, 0, 2, 1])]);
        assert!(first_usable([stub.to_owned()].into_iter()).is_empty());
    }
}
