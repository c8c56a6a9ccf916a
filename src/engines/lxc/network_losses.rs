//! Finds the configured addresses and default routes that a container has lost, for example by
//! restarting its networking, and decides when to restore them.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use ipnet::IpNet;

use crate::engine::{Guest, ServerDir};
use crate::nic_names::NicNames;

/// The maximum size of a container's routing table. With a larger one, its losses are unknown.
const MAX_TABLE_BYTES: u64 = 256 << 10;
/// A loss is repaired at the second poll that finds it. At the first, a script of the guest may be
/// about to restore it, and would then fail.
const FIRST_ATTEMPT_AT_POLL: u32 = 2;
/// The polls between two attempts to repair the same loss: a minute.
const POLLS_BETWEEN_ATTEMPTS: u32 = 20;

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Losses {
    pub(crate) addresses: BTreeSet<IpAddr>,
    lacks_route_v4: bool,
    lacks_route_v6: bool,
}

/// A network namespace's files in `/proc/PID/net`.
struct Tables {
    fib_trie: String,
    route: String,
    if_inet6: String,
    ipv6_route: String,
}

impl Losses {
    /// Finds what the container with this first process has lost. Each address family in
    /// `configured` came with a default route.
    pub(crate) fn of(init: u32, configured: &[IpNet], names: &NicNames) -> Option<Self> {
        let read = |name| read_table(init, name);
        let has_v6 = configured.iter().any(|network| network.addr().is_ipv6());
        let read_v6 = |name| {
            if has_v6 {
                read(name)
            } else {
                Some(String::new())
            }
        };
        let tables = Tables {
            fib_trie: read("fib_trie")?,
            route: read("route")?,
            if_inet6: read_v6("if_inet6").unwrap_or_default(),
            ipv6_route: read_v6("ipv6_route").unwrap_or_default(),
        };
        Some(Self::in_tables(&tables, configured, names))
    }

    fn in_tables(tables: &Tables, configured: &[IpNet], names: &NicNames) -> Self {
        let present = local_addresses(&tables.fib_trie, &tables.if_inet6);
        let has_v4 = configured.iter().any(|network| network.addr().is_ipv4());
        // A guest that has disabled IPv6 lacks even a link-local address on its NICs.
        let is_nic = |line: &str| {
            line.split_whitespace()
                .last()
                .is_some_and(|name| names.number_of(name).is_some())
        };
        let wants_v6 = !has_v4 || tables.if_inet6.lines().any(is_nic);
        let wanted = Vec::from_iter(
            configured
                .iter()
                .map(IpNet::addr)
                .filter(|address| address.is_ipv4() || wants_v6),
        );
        Self {
            lacks_route_v4: has_v4 && !tables.route.lines().any(is_default_v4),
            lacks_route_v6: wanted.iter().any(IpAddr::is_ipv6)
                && !tables.ipv6_route.lines().any(is_default_v6),
            addresses: wanted
                .into_iter()
                .filter(|address| !present.contains(address))
                .collect(),
        }
    }

    pub(super) const fn lacks_route_via(&self, gateway: IpAddr) -> bool {
        if gateway.is_ipv4() {
            self.lacks_route_v4
        } else {
            self.lacks_route_v6
        }
    }
}

/// Tracks the lost addresses and routes during one run of a container.
#[derive(Default)]
pub(crate) struct NetworkRepairer {
    losses: Losses,
    /// The number of consecutive polls that have found the same losses.
    polls: u32,
}

impl NetworkRepairer {
    pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(3);

    /// Records the losses that a poll has found. Returns whether to repair them now.
    pub(crate) fn record_poll(&mut self, losses: Losses) -> bool {
        if losses != self.losses || losses == Losses::default() {
            *self = Self { losses, polls: 0 };
        }
        self.polls = self.polls.saturating_add(1);
        self.polls % POLLS_BETWEEN_ATTEMPTS == FIRST_ATTEMPT_AT_POLL
    }

    /// Whether the losses persist after an attempt to repair them.
    pub(crate) const fn has_failed_to_repair(&self) -> bool {
        self.polls > FIRST_ATTEMPT_AT_POLL
    }
}

pub(crate) fn restore(server_dir: &ServerDir, guest: &dyn Guest) {
    match guest.restore_network() {
        Ok(()) => {
            tracing::info!("vps" = %server_dir.server, "gave a server its lost address or default route back")
        }
        Err(problem) => {
            tracing::warn!("vps" = %server_dir.server, "cannot give a server its address or route back: {problem}")
        }
    }
}

fn read_table(process: u32, name: &str) -> Option<String> {
    let file = File::open(format!("/proc/{process}/net/{name}")).ok()?;
    let mut bytes = Vec::new();
    let length = file.take(MAX_TABLE_BYTES).read_to_end(&mut bytes).ok()?;
    (u64::try_from(length).ok()? < MAX_TABLE_BYTES)
        .then(|| String::from_utf8_lossy(&bytes).into_owned())
}

/// The addresses of a network namespace, from its files `fib_trie` and `if_inet6`.
fn local_addresses(routes: &str, v6: &str) -> BTreeSet<IpAddr> {
    let mut leaf = None;
    let mut addresses = BTreeSet::new();
    for line in routes.lines().map(str::trim) {
        match line.strip_prefix("|-- ") {
            Some(address) => leaf = address.parse::<IpAddr>().ok(),
            None if line == "/32 host LOCAL" => addresses.extend(leaf),
            None => {}
        }
    }
    let usable = v6.lines().filter(|line| !is_duplicate(line));
    let v6 = usable.filter_map(|line| u128::from_str_radix(line.get(..32)?, 16).ok());
    addresses.extend(v6.map(|bits| IpAddr::from(Ipv6Addr::from(bits))));
    addresses
}

/// Whether duplicate address detection has failed, so that the kernel has permanently disabled the
/// address. A router's proxy causes that after a move. The flags are in column 5 of `if_inet6`.
fn is_duplicate(line: &str) -> bool {
    const IFA_F_DADFAILED: u32 = 0x08;
    let flags = line
        .split_whitespace()
        .nth(4)
        .and_then(|flags| u32::from_str_radix(flags, 16).ok());
    flags.is_some_and(|flags| flags & IFA_F_DADFAILED != 0)
}

/// Whether a line of `/proc/net/route` is a default route. The eighth column is the mask.
fn is_default_v4(line: &str) -> bool {
    line.split_whitespace().nth(7) == Some("00000000")
}

/// Whether a line of `/proc/net/ipv6_route` is a default route. The second column is the prefix
/// length. The kernel's own fallback route, which has the highest metric, does not count.
fn is_default_v6(line: &str) -> bool {
    let column = |index| line.split_whitespace().nth(index);
    column(1) == Some("00") && column(5) != Some("ffffffff")
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRIE: &str = "Main:\n  +-- 10.0.0.0/24 2 0 2\n     |-- 10.0.0.0\n        /24 link UNICAST\n     \
                        |-- 10.0.0.7\n        /32 host LOCAL\n     |-- 10.0.0.255\n        /32 link BROADCAST\n";
    const SUBNET: &str = "eth0\t0000000A\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n";
    const THROUGH_VPN: &str = "tun0\t00000000\t0100080A\t0003\t0\t0\t0\t00000000\t0\t0\t0\n";
    const LINK_LOCAL: &str = "fe800000000000000000000000000007 02 40 20 80     eth0\n";
    const LAST_RESORT: &str = "0 00 0 00 0 ffffffff 00000001 00000000 00200200       lo\n";

    #[test]
    fn only_local_routes_are_addresses() {
        let found = local_addresses(
            TRIE,
            "20010db8000000000000000000000007 02 40 00 80     eth0\n",
        );
        assert_eq!(
            Vec::from_iter(found.iter().map(IpAddr::to_string)),
            ["10.0.0.7", "2001:db8::7"]
        );
    }

    #[test]
    fn an_address_that_was_found_to_be_a_duplicate_is_lost_and_one_under_test_is_not() {
        let found = |flags| {
            local_addresses(
                "",
                &format!("20010db8000000000000000000000007 02 40 00 {flags} eth0"),
            )
        };
        assert_eq!([found("c0").len(), found("c8").len()], [1, 0]);
    }

    #[test]
    fn a_default_route_of_the_guest_and_ipv6_that_it_has_switched_off_are_no_losses() {
        assert_eq!(losses(THROUGH_VPN, ""), Losses::default());
        assert_eq!(
            losses(SUBNET, ""),
            Losses {
                lacks_route_v4: true,
                ..Losses::default()
            }
        );
        let addresses = ["2001:db8::7".parse().unwrap()].into();
        assert_eq!(
            losses(THROUGH_VPN, LINK_LOCAL),
            Losses {
                addresses,
                lacks_route_v4: false,
                lacks_route_v6: true
            }
        );
    }

    #[test]
    fn a_loss_is_mended_at_its_second_poll_and_then_once_a_minute() {
        let attempts = |is_lost: fn(u32) -> bool| {
            let mut repairer = NetworkRepairer::default();
            let found = |poll| losses(if is_lost(poll) { SUBNET } else { THROUGH_VPN }, "");
            Vec::from_iter((1..50).filter(|poll| repairer.record_poll(found(*poll))))
        };
        assert_eq!(attempts(|_| true), [2, 22, 42]);
        assert!(attempts(|poll| poll % 2 == 0).is_empty());
        assert!(attempts(|_| false).is_empty());
    }

    fn losses(route: &str, if_inet6: &str) -> Losses {
        let tables = Tables {
            fib_trie: TRIE.to_owned(),
            route: route.to_owned(),
            if_inet6: if_inet6.to_owned(),
            ipv6_route: LAST_RESORT.to_owned(),
        };
        Losses::in_tables(
            &tables,
            &["10.0.0.7/24", "2001:db8::7/64"].map(|text| text.parse().unwrap()),
            &NicNames::default(),
        )
    }
}
