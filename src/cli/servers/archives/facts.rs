//! Parses what `scripts/facts.sh` and `scripts/state.sh` report about an old machine, the source of
//! a migration.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::event::{DEFAULT_SIP_PORT, Mac};

use super::mounts::{Mount, unescaped};
use super::units::Units;

/// The other ports on which FreePBX and FreeSWITCH listen by default.
const OTHER_SIP_PORTS: [u16; 2] = [5160, 5080];
const TLS_PORT: u16 = 5061;
/// The lowest port that is probed for SIP. Lower ports belong to other services, such as DNS and
/// NTP.
const FIRST_PORT_TO_TRY: u16 = 1024;
const MAX_PORTS_TO_TRY: usize = 64;
/// The name prefixes of devices that a container has too, or that only the system uses.
const USUAL_DEVICES: &str = "null zero full random urandom tty ptmx pts/ console shm/ mqueue hugepages kmsg autofs \
                             input/ rfkill watchdog dri/ vport virtio-ports/ hvc vsock fuse mapper/ initctl net/tun \
                             rtc ptp cpu .lxc lxc/";
/// Terminals that are modems or gateways.
const SERIAL_DEVICES: [&str; 2] = ["ttyUSB", "ttyACM"];

#[derive(Debug, Default)]
pub(super) struct Facts {
    pub(super) system: Option<String>,
    pub(super) processor: Option<String>,
    pub(super) systemd_version: Option<u32>,
    pub(super) memory_bytes: Option<u64>,
    pub(super) swap_files: Vec<String>,
    /// The program to which `/sbin/init` leads.
    pub(super) init: Option<String>,
    /// Which of `tar`, `find` and `ip` the machine has in a form that a migration can use.
    pub(super) programs: BTreeSet<String>,
    /// Each global address with the name of its interface.
    pub(super) addresses: Vec<(String, IpAddr)>,
    /// The interface and the gateway of the default route.
    pub(super) default_route: Option<(String, Option<IpAddr>)>,
    /// The address and the MAC address of the default route's interface.
    pub(super) address: Option<IpAddr>,
    pub(super) mac: Option<Mac>,
    /// The devices that the machine's programs use, and that a container lacks.
    pub(super) devices: BTreeSet<String>,
    pub(super) units: Units,
    pub(super) state: State,
    pub(super) sip: Option<Sip>,
    /// The processes that have each socket open, by its inode.
    socket_holders: BTreeMap<u64, Vec<u32>>,
}

/// The part of a machine's state that changes when its services stop.
#[derive(Debug, Default)]
pub(super) struct State {
    /// The uppermost mount on each folder.
    pub(super) mounts: BTreeMap<String, Mount>,
    /// Whether the guard script of a switch is running.
    pub(super) has_guard: bool,
    /// The sockets that other machines can reach.
    sockets: Vec<Socket>,
}

#[derive(Debug)]
struct Socket {
    is_udp: bool,
    port: u16,
    inode: u64,
}

/// The port on which a machine serves phones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sip {
    Plain(u16),
    /// A port for SIP over TLS, which a host's health check cannot speak.
    Tls(u16),
}

impl Facts {
    pub(super) fn parse(text: &str) -> Self {
        let mut facts = Self::default();
        let lines = Vec::from_iter(
            text.lines()
                .map(|line| Vec::from_iter(line.split_whitespace())),
        );
        for words in &lines {
            facts.read_line(words);
        }
        let nic = facts.default_route.as_ref().map(|(nic, _)| nic.as_str());
        let mut of_nic = facts
            .addresses
            .iter()
            .filter(|(name, _)| Some(name.as_str()) == nic);
        facts.address = of_nic
            .find(|(_, address)| address.is_ipv4())
            .map(|(_, address)| *address);
        for words in &lines {
            match words[..] {
                ["mac", name, mac] if Some(name) == nic => facts.mac = mac.parse().ok(),
                ["blocks", folder, "0"] => {
                    if let Some(mount) = facts.state.mounts.get_mut(&unescaped(folder)) {
                        mount.has_no_blocks = true;
                    }
                }
                _ => {}
            }
        }
        facts
    }

    fn read_line(&mut self, words: &[&str]) {
        match *words {
            ["system", ref name @ ..] => self.system = Some(name.join(" ").replace('"', "")),
            ["processor", name] => self.processor = Some(name.to_owned()),
            ["systemd", version, ..] => self.systemd_version = version.parse().ok(),
            ["MemTotal:", size, _] => {
                self.memory_bytes = size
                    .parse()
                    .ok()
                    .map(|kibibytes: u64| kibibytes.saturating_mul(1 << 10));
            }
            ["swap", file, "file", ..] if file.starts_with('/') => {
                self.swap_files.push(unescaped(file))
            }
            ["init", path] => self.init = Some(path.to_owned()),
            ["has", "guard"] => self.state.has_guard = true,
            ["has", program] => _ = self.programs.insert(program.to_owned()),
            ["address", nic, address] => {
                self.addresses
                    .extend(address.parse().map(|address| (nic.to_owned(), address)));
            }
            ["route", ref route @ ..] if self.default_route.is_none() => {
                let word_after = |key| route.iter().skip_while(|word| **word != key).nth(1);
                let gateway = word_after("via").and_then(|address| address.parse().ok());
                self.default_route = word_after("dev").map(|nic| ((*nic).to_owned(), gateway));
            }
            ["device", path] => _ = self.devices.insert(path.to_owned()),
            ["open", folder, target] => _ = self.read_open_file(folder, target),
            ["mount", ref line @ ..] => {
                self.state
                    .mounts
                    .extend(Mount::parse(line).map(|mount| (mount.folder.clone(), mount)));
            }
            ["socket", table, _, local, _, _, _, _, _, _, _, inode, ..] => {
                self.state
                    .sockets
                    .extend(Socket::parse(table, local, inode));
            }
            _ => self.units.read(words),
        }
    }

    /// Records one open file of a process. `folder` has the form `/proc/12/fd`.
    fn read_open_file(&mut self, folder: &str, target: &str) -> Option<()> {
        let process = folder.split('/').nth(2)?.parse().ok()?;
        if let Some(inode) = target.strip_prefix("socket:[") {
            self.socket_holders
                .entry(inode.strip_suffix(']')?.parse().ok()?)
                .or_default()
                .push(process);
            return Some(());
        }
        let name = target.strip_prefix("/dev/")?;
        if name == "fuse" {
            self.units.keep_process(process);
        }
        let is_usual = USUAL_DEVICES
            .split_whitespace()
            .any(|start| name.starts_with(start));
        if !is_usual || SERIAL_DEVICES.iter().any(|start| name.starts_with(start)) {
            self.devices.insert(target.to_owned());
        }
        Some(())
    }

    /// The name of the interface that has `address`.
    pub(super) fn nic_with(&self, address: IpAddr) -> Option<&str> {
        self.addresses
            .iter()
            .find(|(_, nic_address)| *nic_address == address)
            .map(|(nic, _)| nic.as_str())
    }

    /// The processes that listen for SIP, without systemd, which may listen on their behalf.
    pub(super) fn sip_processes(&self) -> BTreeSet<u32> {
        let port = self.sip.map(Sip::port);
        let sockets = self
            .state
            .sockets
            .iter()
            .filter(|socket| Some(socket.port) == port);
        let holders = sockets
            .filter_map(|socket| self.socket_holders.get(&socket.inode))
            .flatten();
        holders.copied().filter(|process| *process != 1).collect()
    }

    /// One line for each interface: its name and its addresses. That of the default route is first.
    pub(super) fn interfaces_text(&self) -> String {
        let mut lines = BTreeMap::<_, String>::new();
        for (nic, address) in &self.addresses {
            let is_secondary = self
                .default_route
                .as_ref()
                .is_none_or(|(first, _)| first != nic);
            lines
                .entry((is_secondary, nic))
                .or_insert_with(|| nic.clone())
                .push_str(&format!(" {address}"));
        }
        lines.into_values().map(|line| line + "\n").collect()
    }
}

impl Socket {
    /// Parses a row of the kernel's socket table, in which `local` is the address and the port in
    /// hexadecimal. Returns `None` for an invalid row or a loopback address.
    fn parse(table: &str, local: &str, inode: &str) -> Option<Self> {
        let (address, port) = local.split_once(':')?;
        let is_ipv4 = address.len() == 8 || address.starts_with("0000000000000000FFFF0000");
        // The kernel prints addresses in host byte order: these are 127.0.0.0/8 and `::1`.
        if (is_ipv4 && address.ends_with("7F")) || address == "00000000000000000000000001000000" {
            return None;
        }
        Some(Self {
            is_udp: table.starts_with("udp"),
            port: u16::from_str_radix(port, 16).ok()?,
            inode: inode.parse().ok()?,
        })
    }
}

impl State {
    pub(super) fn listens_on(&self, port: u16) -> bool {
        self.sockets.iter().any(|socket| socket.port == port)
    }

    /// The UDP ports that may be SIP, if the usual one is not in use.
    pub(super) fn ports_to_try(&self) -> Vec<u16> {
        if self.listens_on(DEFAULT_SIP_PORT) {
            return Vec::new();
        }
        let sockets = self
            .sockets
            .iter()
            .filter(|socket| socket.is_udp && socket.port >= FIRST_PORT_TO_TRY);
        BTreeSet::from_iter(sockets.map(|socket| socket.port))
            .into_iter()
            .take(MAX_PORTS_TO_TRY)
            .collect()
    }
}

impl Sip {
    /// Finds the machine's SIP port. `answering` lists the ports on which it has answered a request
    /// that it sent to itself.
    pub(super) fn of(state: &State, answering: &[u16]) -> Option<Self> {
        let ports = [DEFAULT_SIP_PORT]
            .into_iter()
            .chain(answering.iter().copied().min());
        let plain = ports
            .chain(OTHER_SIP_PORTS)
            .find(|port| state.listens_on(*port));
        plain
            .map(Self::Plain)
            .or_else(|| state.listens_on(TLS_PORT).then_some(Self::Tls(TLS_PORT)))
    }

    pub(super) const fn port(self) -> u16 {
        match self {
            Self::Plain(port) | Self::Tls(port) => port,
        }
    }

    /// The health check for a server that serves SIP on the same port as this machine.
    pub(super) fn health_check(self) -> String {
        match self {
            Self::Plain(port) => format!("sip:{port}"),
            Self::Tls(port) => {
                format!("command:grep -qs ':{port:04X} 0*:0000 0A' /proc/net/tcp /proc/net/tcp6")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_interface_with_the_default_route_counts() {
        let facts = Facts::parse(
            "address docker0 172.17.0.1\naddress ens18 2001:db8::5\naddress ens18 10.0.0.5\n\
             route default via 10.0.0.1 dev ens18 onlink\nmac docker0 02:00:00:00:00:01\nmac ens18 bc:24:11:5e:7a:01\n\
             swap /swapfile file 1 0\nMemTotal: 2048 kB\nsystemd 252 (252.39-1)\n\
             open /proc/7/fd /dev/null\nopen /proc/7/fd /dev/dahdi/timer\nopen /proc/8/fd /dev/ttyUSB0",
        );
        assert_eq!(facts.address, "10.0.0.5".parse().ok());
        assert_eq!(facts.mac, "bc:24:11:5e:7a:01".parse().ok());
        assert_eq!(
            facts.interfaces_text(),
            "ens18 2001:db8::5 10.0.0.5\ndocker0 172.17.0.1\n"
        );
        assert_eq!(facts.systemd_version, Some(252));
        assert_eq!(facts.swap_files, ["/swapfile"]);
        assert_eq!(
            Vec::from_iter(facts.devices),
            ["/dev/dahdi/timer", "/dev/ttyUSB0"]
        );
    }

    #[test]
    fn sip_is_found_on_any_port_that_phones_can_reach() {
        let state = |sockets: &[(&str, &str)]| {
            let line = |(table, local): &(&str, &str)| {
                format!("socket {table} 1: {local} 0:0000 07 0 0 0 0 0 77\n")
            };
            Facts::parse(&String::from_iter(sockets.iter().map(line))).state
        };
        assert_eq!(
            Sip::of(&state(&[("tcp", "00000000:13C4")]), &[]),
            Some(Sip::Plain(5060))
        );
        assert_eq!(Sip::of(&state(&[("udp", "0100007F:13C4")]), &[]), None);
        assert_eq!(
            Sip::of(&state(&[("tcp", "00000000:13C5")]), &[]),
            Some(Sip::Tls(5061))
        );
        let hidden = state(&[
            ("udp", "00000000:007B"),
            ("udp", "00000000:11D9"),
            ("udp", "0500000A:3AD4"),
        ]);
        assert_eq!(hidden.ports_to_try(), [4569, 15060]);
        assert_eq!(Sip::of(&hidden, &[15060]), Some(Sip::Plain(15060)));
        assert_eq!(Sip::of(&hidden, &[]), None);
    }
}
