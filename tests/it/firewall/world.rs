//! Runs each test in its own network namespace, connected to a second one that sends packets.
//!
//! The test binary starts itself twice more: the outer run starts the inner one in a fresh
//! namespace, and the inner one starts the peer in another. The namespaces have no names, so they
//! vanish with their processes, however those end. The peer exits when its input closes.

use std::env;
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use actuators::firewall::{Firewall, Layout, LayoutError, TableName, Traffic};
use log_format::event::PortRange;

use crate::support::{may_make_namespaces, output_of, wait_until};

/// The variable that selects the role of a run of the test binary.
const ROLE: &str = "PALISADE_FIREWALL_TEST";
/// Printed by the inner run when its test is over: a run that selected no test must not pass.
const DONE: &str = "firewall test is over:";
/// Printed by the peer when it reads commands.
const READY: &str = "firewall peer is ready";
/// Longest wait for a packet that must come.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout of a connection that must fail.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(100);

/// The device on the protected side.
pub(crate) const WIRE: &str = "wire0";
const PEER_WIRE: &str = "wire1";
pub(crate) const MAC: &str = "02:00:00:00:77:01";
const PEER_MAC: &str = "02:00:00:00:77:02";
/// Addresses of the protected side.
pub(crate) const LOCAL_ADDRESSES: [&str; 2] = ["10.77.0.1", "fd77::1"];
/// Addresses of the peer.
pub(crate) const PEER_ADDRESSES: [&str; 8] = [
    "10.77.0.2",
    "10.77.0.3",
    "10.77.0.4",
    "10.77.1.2",
    "fd77::2",
    "fd77::3",
    "fd77::4",
    "fd77::1:2",
];

/// Sends a UDP packet in a tagged frame: device, source address.
const SEND_TAGGED_SCRIPT: &str = "
import socket, struct, sys
source, target = socket.inet_aton(sys.argv[2]), bytes([10, 77, 0, 9])
head = struct.pack('!BBHHHBBH4s4s', 0x45, 0, 32, 0, 0, 64, 17, 0, source, target)
total = sum(struct.unpack('!10H', head))
total = (total & 0xffff) + (total >> 16)
head = head[:10] + struct.pack('!H', 0xffff - total) + head[12:]
frame = bytes([2, 0, 0, 0, 0x77, 0x99, 2, 0, 0, 0, 0x77, 2]) + struct.pack('!HHH', 0x8100, 7, 0x0800)
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
wire.bind((sys.argv[1], 0))
wire.send(frame + head + struct.pack('!HHHH', 5060, 5060, 12, 0) + b'ping')
";

/// Runs a test in its own namespace; `test` is its full name.
pub(crate) fn isolated(test: &str, body: fn(&mut World)) {
    isolated_with(test, &[], body);
}

/// Runs a test as `isolated` does, under a wrapper program that restricts the inner run.
pub(crate) fn isolated_with(test: &str, wrapper: &[&str], body: fn(&mut World)) {
    match env::var(ROLE).as_deref() {
        Ok("inner") => {
            body(&mut World::new());
            println!("{DONE} {test}");
        }
        Ok("peer") => peer(test),
        Ok(_) | Err(_) => {
            if may_make_namespaces(test) {
                run_outer(test, wrapper);
            }
        }
    }
}

/// Starts the inner run and checks its result.
fn run_outer(test: &str, wrapper: &[&str]) {
    let mut command = Command::new("unshare");
    command.args(["--net", "--"]).args(wrapper);
    let output = test_command(&mut command, test, "inner").output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && stdout.contains(&format!("{DONE} {test}\n")),
        "{test} failed in its namespace: {}\n{stdout}\n{stderr}",
        output.status
    );
}

/// The command that runs one test of this binary in a role.
fn test_command<'a>(command: &'a mut Command, test: &str, role: &str) -> &'a mut Command {
    command
        .arg(env::current_exe().unwrap())
        .args([test, "--exact", "--nocapture", "--test-threads=1"])
        .env(ROLE, role)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
}

/// The peer: executes commands from its input until that closes.
fn peer(test: &str) {
    println!("\n{READY}");
    for line in io::stdin().lock().lines() {
        let line = line.unwrap();
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            ["configure"] => configure(PEER_WIRE, &PEER_ADDRESSES, &LOCAL_ADDRESSES, MAC),
            ["udp", source, target] => {
                let any_port = || SocketAddr::new(source.parse().unwrap(), 0);
                let socket =
                    UdpSocket::bind(source.parse().unwrap_or_else(|_| any_port())).unwrap();
                socket.send_to(source.as_bytes(), target).unwrap();
            }
            ["neighbour", address, mac] => {
                ip(&[
                    "neighbour",
                    "replace",
                    address,
                    "lladdr",
                    mac,
                    "dev",
                    PEER_WIRE,
                    "nud",
                    "permanent",
                ]);
            }
            ["tagged", source] => {
                output_of(Command::new("python3").args([
                    "-c",
                    SEND_TAGGED_SCRIPT,
                    PEER_WIRE,
                    source,
                ]));
            }
            ["tcp", target] => {
                let target: SocketAddr = target.parse().unwrap();
                let connected = TcpStream::connect_timeout(&target, CONNECT_TIMEOUT);
                let refused =
                    connected.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused);
                println!("{}", if refused { "refused" } else { "silence" });
            }
            other => panic!("{test}: unknown command {other:?}"),
        }
        println!("done");
    }
}

/// Gives a device its addresses, and a static neighbour for each address of the other side: only
/// the packets of a test cross the wire.
fn configure(device: &str, addresses: &[&str], others: &[&str], mac: &str) {
    ip(&["link", "set", "lo", "up"]);
    ip(&["link", "set", device, "up"]);
    for address in addresses {
        let prefix = if address.contains(':') { 64 } else { 16 };
        let address = format!("{address}/{prefix}");
        ip(&["address", "add", &address, "dev", device, "nodad"]);
    }
    for other in others {
        ip(&[
            "neighbour",
            "replace",
            other,
            "lladdr",
            mac,
            "dev",
            device,
            "nud",
            "permanent",
        ]);
    }
}

fn ip(arguments: &[&str]) {
    output_of(Command::new("ip").args(arguments));
}

/// The protected namespace and its peer.
pub(crate) struct World {
    peer: Option<Peer>,
}

struct Peer {
    process: Child,
    output: BufReader<ChildStdout>,
    input: Option<ChildStdin>,
}

impl World {
    fn new() -> Self {
        Self { peer: None }
    }

    /// Connects a second namespace through a veth pair.
    pub(crate) fn connect_peer(&mut self, test: &str) {
        let mut command = Command::new("unshare");
        command.args(["--net", "--"]);
        let mut process = test_command(&mut command, test, "peer")
            .stdin(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()
            .unwrap();
        let output = BufReader::new(process.stdout.take().unwrap());
        let input = process.stdin.take();
        let id = process.id().to_string();
        let mut peer = Peer {
            process,
            output,
            input,
        };
        peer.read_until(READY);
        ip(&[
            "link", "add", WIRE, "address", MAC, "type", "veth", "peer", "name", PEER_WIRE,
            "address", PEER_MAC, "netns", &id,
        ]);
        configure(WIRE, &LOCAL_ADDRESSES, &PEER_ADDRESSES, PEER_MAC);
        peer.command("configure");
        self.peer = Some(peer);
        wait_until("the veth link is up", || {
            output_of(Command::new("ip").args(["-o", "link", "show", WIRE])).contains("LOWER_UP")
        });
    }

    /// Checks that a packet from this address (or address and port) to this port arrives.
    pub(crate) fn assert_passes(&mut self, source: &str, port: u16) {
        let receiver = receiver(source, port);
        receiver.set_read_timeout(Some(ARRIVAL_TIMEOUT)).unwrap();
        self.command(&format!("udp {source} {}", receiver.local_addr().unwrap()));
        let mut bytes = [0; 64];
        let length = receiver
            .recv(&mut bytes)
            .unwrap_or_else(|error| panic!("nothing from {source} to port {port}: {error}"));
        assert_eq!(std::str::from_utf8(&bytes[..length]).unwrap(), source);
    }

    /// Checks that a packet from this address to this port is dropped and counted by this set's
    /// rule.
    pub(crate) fn assert_dropped(
        &mut self,
        firewall: &mut Firewall,
        source: &str,
        port: u16,
        set: &str,
    ) {
        let receiver = receiver(source, port);
        receiver.set_nonblocking(true).unwrap();
        let before = drops(firewall, set);
        self.command(&format!("udp {source} {}", receiver.local_addr().unwrap()));
        wait_until(
            &format!("{set} drops a packet of {source} to port {port}"),
            || before < drops(firewall, set),
        );
        assert_eq!(drops(firewall, set), before + 1);
        let nothing = receiver.recv(&mut [0; 64]).unwrap_err();
        assert_eq!(nothing.kind(), ErrorKind::WouldBlock);
    }

    /// Checks that a packet from the first address to this port is lost uncounted, and the next
    /// one, from the second address, arrives.
    pub(crate) fn assert_dropped_uncounted(&mut self, lost: &str, next: &str, port: u16) {
        let receiver = receiver(lost, port);
        receiver.set_read_timeout(Some(ARRIVAL_TIMEOUT)).unwrap();
        for source in [lost, next] {
            self.command(&format!("udp {source} {}", receiver.local_addr().unwrap()));
        }
        let mut bytes = [0; 64];
        let length = receiver.recv(&mut bytes).unwrap();
        assert_eq!(std::str::from_utf8(&bytes[..length]).unwrap(), next);
    }

    /// Whether a packet from this address to this port arrives; if not, it was dropped and counted.
    pub(crate) fn receives(&mut self, firewall: &mut Firewall, source: &str, port: u16) -> bool {
        let receiver = receiver(source, port);
        receiver.set_nonblocking(true).unwrap();
        let mut dropped = || {
            firewall
                .drop_counts()
                .unwrap()
                .into_iter()
                .map(|count| count.packets)
                .sum::<u64>()
        };
        let before = dropped();
        self.command(&format!("udp {source} {}", receiver.local_addr().unwrap()));
        let mut has_arrived = false;
        wait_until(
            &format!("a packet of {source} to port {port} arrives or is counted"),
            || {
                has_arrived = receiver.recv(&mut [0; 64]).is_ok();
                has_arrived || before < dropped()
            },
        );
        has_arrived
    }

    /// Whether this host's kernel refuses a connection from the peer's first address, so that
    /// the SYN got through.
    pub(crate) fn refuses_connection(&mut self, port: u16) -> bool {
        let peer = self.peer.as_mut().unwrap();
        let answers = peer.command(&format!(
            "tcp {}",
            SocketAddr::new(LOCAL_ADDRESSES[0].parse().unwrap(), port)
        ));
        answers.iter().any(|answer| answer == "refused")
    }

    /// Whether the peer's ICMP error for a closed port of this address arrives.
    pub(crate) fn receives_icmp_from(&mut self, source: &str) -> bool {
        let socket = UdpSocket::bind((LOCAL_ADDRESSES[0], 0)).unwrap();
        socket.set_read_timeout(Some(ARRIVAL_TIMEOUT)).unwrap();
        socket.connect((source, 9)).unwrap();
        socket.send(b"ping").unwrap();
        let answer = socket.recv(&mut [0; 64]).unwrap_err();
        answer.kind() == ErrorKind::ConnectionRefused
    }

    /// The peer sends a packet from this address to a target with this hardware address.
    pub(crate) fn send(&mut self, source: &str, target: SocketAddr, mac: &str) {
        self.command(&format!("neighbour {} {mac}", target.ip()));
        self.command(&format!("udp {source} {target}"));
    }

    /// The peer sends a packet from this address to port 5060 of 10.77.0.9, in a frame of VLAN 7.
    pub(crate) fn send_tagged(&mut self, source: &str) {
        self.command(&format!("tagged {source}"));
    }

    fn command(&mut self, what: &str) {
        self.peer.as_mut().unwrap().command(what);
    }
}

impl Peer {
    fn command(&mut self, what: &str) -> Vec<String> {
        writeln!(self.input.as_mut().unwrap(), "{what}").unwrap();
        self.read_until("done")
    }

    /// The lines that the peer prints before the line `last`.
    fn read_until(&mut self, last: &str) -> Vec<String> {
        let mut lines = Vec::new();
        loop {
            let mut line = String::new();
            let length = self.output.read_line(&mut line).unwrap();
            assert_ne!(
                length, 0,
                "the peer exited before {last:?}; it printed {lines:?}"
            );
            if line.trim_end() == last {
                return lines;
            }
            lines.push(line.trim_end().to_owned());
        }
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        drop(self.input.take());
        let _ = self.process.wait();
    }
}

/// A socket on this host for packets of the source's address family.
fn receiver(source: &str, port: u16) -> UdpSocket {
    let local_address = if source.contains("::") {
        LOCAL_ADDRESSES[1]
    } else {
        LOCAL_ADDRESSES[0]
    };
    UdpSocket::bind((local_address, port)).unwrap()
}

/// The layout that hooks into devices.
pub(crate) fn on_devices(devices: &[&str]) -> Layout {
    let ports = PortRange {
        first: 5060,
        last: 5061,
    };
    Layout::try_new(devices, TableName::default(), &[ports]).unwrap()
}

/// The layout with other SIP ports.
pub(crate) fn on_ports(layout: &Layout, sip_ports: &[PortRange]) -> Result<Layout, LayoutError> {
    layout.with_traffic(Traffic {
        sip_ports: sip_ports.to_vec(),
        ..layout.traffic().clone()
    })
}

/// Packets that a set's rule has dropped.
pub(crate) fn drops(firewall: &mut Firewall, set: &str) -> u64 {
    let counts = firewall.drop_counts().unwrap();
    let count = counts.iter().find(|count| count.set == set);
    count.unwrap_or_else(|| panic!("no counter {set}")).packets
}

/// Runs nft and returns its output.
pub(crate) fn nft(arguments: &[&str]) -> String {
    output_of(Command::new("nft").args(arguments))
}

/// The elements of a set, as nft prints them.
pub(crate) fn set_elements(set: &str) -> Vec<String> {
    let listed = nft(&["list", "set", "netdev", "palisade", set]);
    let Some((_, elements)) = listed.split_once("elements = {") else {
        return Vec::new();
    };
    let elements = elements.split('}').next().unwrap_or_default();
    elements
        .split(',')
        .map(|element| {
            element
                .split_whitespace()
                .next()
                .unwrap_or_default()
                .to_owned()
        })
        .collect()
}
