//! Chooses the name servers of a container or a machine.

use std::fs;
use std::net::IpAddr;

/// The host's files that may list its name servers, in the order in which they are tried. With
/// systemd-resolved or NetworkManager's own cache, the first file lists only a loopback address.
const HOST_FILES: [&str; 3] = [
    "/etc/resolv.conf",
    "/run/systemd/resolve/resolv.conf",
    "/run/NetworkManager/no-stub-resolv.conf",
];

/// The name servers of a guest: those of its networks, or else those of its host.
pub(crate) fn of_guest(network_servers: &[IpAddr]) -> Vec<IpAddr> {
    match network_servers {
        [] => first_usable(
            HOST_FILES
                .iter()
                .filter_map(|path| fs::read_to_string(path).ok()),
        ),
        given => given.to_vec(),
    }
}

/// Returns the name servers of the first file that lists one which a container can reach.
fn first_usable(files: impl Iterator<Item = String>) -> Vec<IpAddr> {
    let server_in = |line: &str| {
        let address: IpAddr = line
            .strip_prefix("nameserver")?
            .split_whitespace()
            .next()?
            .parse()
            .ok()?;
        (!address.to_canonical().is_loopback() && !address.is_unspecified()).then_some(address)
    };
    let mut lists = files.map(|text| text.lines().filter_map(server_in).collect::<Vec<_>>());
    lists
        .find(|servers| !servers.is_empty())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_servers_behind_a_local_cache_are_found() {
        let stub = "nameserver 127.0.0.53\nnameserver ::1\n# nameserver 192.0.2.9\n";
        let real = "search example.com\nnameserver\t192.0.2.1 # first\nnameserver fe80::1%eth0\n";
        assert_eq!(
            first_usable([stub, real].map(String::from).into_iter()),
            [IpAddr::from([192, 0, 2, 1])]
        );
        assert!(first_usable([stub.to_owned()].into_iter()).is_empty());
    }
}
