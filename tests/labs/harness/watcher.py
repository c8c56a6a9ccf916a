"""Watches from which host's link each server speaks.

A server's MAC address moves with it, so a request through the switch would reach one host only.
The watcher therefore writes its ARP requests directly onto every link, and reads each link before
the switch can drop a frame. Any frame with a server's MAC or IP address as its source counts.
Those of the hosts' fence agents have neither.

Where hosts route, it also sends a ping through each host, reads the frames inside the tunnels, and
reads from each host's kernel which addresses it would announce.
"""

import contextlib
import ctypes
import itertools
import socket
import struct
import threading
import time
from collections import Counter
from dataclasses import dataclass
from typing import Self

from labs.harness.errors import Failure, SetupError
from labs.harness.host import Host, Row
from labs.harness.processes import run
from labs.harness.providers import TUNNEL_PORT, announced, tunnel_head, tunnels
from labs.harness.switch import GATEWAY
from labs.harness.waiting import wait

# Seconds between two requests for an address on a link.
INTERVAL = 0.02
OWN_MAC = bytes.fromhex("0277000000fd")
PING = bytes.fromhex("0800f7ff00000000")
ALL = 0x0003
IPV4 = 0x0800
ARP = 0x0806
SO_ATTACH_FILTER = 26
SO_RCVBUFFORCE = 33
SO_TIMESTAMPNS = 35
SOL_PACKET = 263
PACKET_STATISTICS = 6
PACKET_IGNORE_OUTGOING = 23
# What is read of a frame, and what a tunnel puts before one.
HEAD_BYTES = 128
TUNNEL_BYTES = 50
# Classic BPF that keeps the hosts' own packets, such as copies of servers, out of the queue. Those of tunnels pass.
NOT_FROM_HOSTS = (
    (0x28, 0, 0, 12),
    (0x15, 0, 6, IPV4),
    (0x20, 0, 0, 26),
    (0x54, 0, 0, 0xFFFFFFF0),
    (0x15, 0, 3, 0x0A4D0000),
    (0x28, 0, 0, 36),
    (0x15, 1, 0, TUNNEL_PORT),
    (0x06, 0, 0, 0),
    (0x06, 0, 0, HEAD_BYTES),
)


@dataclass
class Span:
    """A run of a server's frames from one link, with none from another in between. Times are the kernel's."""

    link: str
    first: float
    last: float


class Twice(Failure):
    """A server was on the network at two hosts."""


def mac_bytes(mac: str) -> bytes:
    return bytes.fromhex(mac.replace(":", ""))


def request(address: str) -> bytes:
    """An ARP probe. It names no sender, so the server learns nothing from it."""
    head = b"\xff" * 6 + OWN_MAC + struct.pack("!HHHBBH", ARP, 1, IPV4, 6, 4, 1)
    return head + OWN_MAC + bytes(10) + socket.inet_aton(address)


def packet(host: Host, source: str, target: str, protocol: int, body: bytes) -> bytes:
    """A frame for a host, with a packet of IPv4."""
    head = struct.pack("!BBHIBB", 0x45, 0, 20 + len(body), 0, 8, protocol)
    addresses = socket.inet_aton(source) + socket.inet_aton(target)
    checksum = -int.from_bytes(head + addresses) % 0xFFFF
    ethernet = mac_bytes(host.mac) + OWN_MAC + IPV4.to_bytes(2)
    return ethernet + head + checksum.to_bytes(2) + addresses + body


def probes(host: Host, other: Host, address: str, network: str, numbers: set[int]) -> list[bytes]:
    """The frames that make a server on this host speak. `numbers` are those of its tunnels."""
    if network == "switch":
        return [request(address)]
    frames = [packet(host, GATEWAY, address, socket.IPPROTO_ICMP, PING)]
    for number in numbers:
        body = tunnel_head(number) + request(address)
        datagram = struct.pack("!HHHH", TUNNEL_PORT, TUNNEL_PORT, 8 + len(body), 0) + body
        frames.append(packet(host, other.address, host.address, socket.IPPROTO_UDP, datagram))
    return frames


def add_sighting(spans: list[Span], link: str, at: float) -> None:
    if spans and spans[-1].link == link:
        spans[-1].last = at
    else:
        spans.append(Span(link, at, at))


def sources(frame: bytes) -> tuple[bytes, bytes]:
    if frame[12:14] == IPV4.to_bytes(2) and frame[23] == socket.IPPROTO_UDP and frame[36:38] == TUNNEL_PORT.to_bytes(2):
        frame = frame[TUNNEL_BYTES:]
    start = {ARP: 28, IPV4: 26}.get(int.from_bytes(frame[12:14]))
    return frame[6:12], frame[start : start + 4] if start else b""


def tunnel_numbers(hosts: list[Host]) -> set[int]:
    return {number for host in hosts for device, number in tunnels(host).items() if device.startswith("palx")}


def open_wire() -> socket.socket:
    """One socket for all links, so that their frames are in one queue."""
    wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL))
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in NOT_FROM_HOSTS))
    reference = struct.pack("HP", len(NOT_FROM_HOSTS), ctypes.addressof(program))
    wire.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, reference)
    wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 256 << 20)
    wire.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
    wire.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
    wire.setblocking(False)
    # Reading clears the count of frames that were lost before the filter and the buffer were set.
    wire.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8)
    return wire


class Watcher:
    def __init__(self, hosts: list[Host], servers: list[Row], network: str = "switch") -> None:
        """`network` is the kind that the servers are on: "switch", "routed" or "spanning"."""
        self.links = [host.name for host in hosts]
        numbers: set[int] = set()
        if network == "spanning":
            numbers = wait("the network has a tunnel", lambda: tunnel_numbers(hosts))
        self.requests: list[tuple[str, bytes]] = []
        for index, host in enumerate(hosts):
            for server in servers:
                frames = probes(host, hosts[index - 1], server["address"], network, numbers)
                self.requests += [(host.name, frame) for frame in frames]
        self.announcers = hosts if network == "routed" else []
        # For each address, the hosts that have had it in their table.
        self.routes: dict[str, list[Span]] = {server["address"]: [] for server in servers if self.announcers}
        self.names = {socket.inet_aton(server["address"]): server["name"] for server in servers}
        self.names |= {mac_bytes(server["mac"]): server["name"] for server in servers}
        self.spans: dict[str, list[Span]] = {server["name"]: [] for server in servers}
        # How often each server was asked on the switch, and has answered.
        self.rounds = 0
        self.answers = Counter[str]()
        self.lock = threading.Lock()
        self.is_over = threading.Event()
        self.thread = threading.Thread(target=self.watch)
        self.wire = open_wire()
        # The switch must not learn from the answers where a server is: that is the product's work.
        run(
            "nft",
            "add table bridge watcher; add chain bridge watcher answers { type filter hook prerouting priority 0; }; "
            f"add rule bridge watcher answers ether daddr {OWN_MAC.hex(':')} drop; "
            f"add rule bridge watcher answers udp dport {TUNNEL_PORT} @th,128,48 0x{OWN_MAC.hex()} drop",
        )

    def __enter__(self) -> Self:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()
        self.thread.join()
        self.wire.close()

    def watch(self) -> None:
        while not self.is_over.wait(INTERVAL):
            self.read_routes()
            for link, frame in self.requests:
                # A link without cable or power takes no frame.
                with contextlib.suppress(OSError):
                    self.wire.sendto(frame, (link, int.from_bytes(frame[12:14])))
            with self.lock, contextlib.suppress(BlockingIOError):
                self.rounds += 1
                while True:
                    frame, [(_, _, stamp)], _, (link, *_) = self.wire.recvmsg(HEAD_BYTES, 64)
                    seconds, nanos = struct.unpack("ll", stamp)
                    self.note(link, frame, seconds + nanos / 1e9)

    def read_routes(self) -> None:
        with self.lock:
            for host in self.announcers:
                # The process id of a host without power may belong to another machine by now.
                if not host.machine:
                    continue
                for address in announced(host) & self.routes.keys():
                    add_sighting(self.routes[address], host.name, time.time())

    def note(self, link: str, frame: bytes, at: float) -> None:
        mac, address = sources(frame)
        name = self.names.get(mac) or self.names.get(address)
        # A link that was deleted before its frame is read has no name. Only a power cut does that.
        if not name or link not in self.links:
            return
        self.answers[name] += frame[:6] == OWN_MAC
        add_sighting(self.spans[name], link, at)

    def unanswered(self) -> Counter[str]:
        """The requests to each server on the switch that have no answer so far. A slow machine adds none for long."""
        with self.lock:
            return Counter({name: self.rounds - self.answers[name] for name in self.spans})

    def speakers(self, within: float = 1) -> dict[str, str]:
        """The link of each server that has just sent a frame."""
        with self.lock:
            return {
                name: spans[-1].link
                for name, spans in self.spans.items()
                if spans and time.time() - spans[-1].last < within
            }

    def judge(self) -> list[float]:
        """Fails if a server has returned to a link since the last call, which allows a move back.

        Returns the silence at each change of a link, in seconds.
        """
        _, lost = struct.unpack("II", self.wire.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
        if lost or not self.thread.is_alive():
            raise SetupError(f"the watcher has ended, or has lost frames: {lost}")
        with self.lock:
            seen = self.spans
            self.spans = {name: spans[-1:] for name, spans in self.spans.items()}
            seen |= {f"the route to {address}": spans for address, spans in self.routes.items()}
            self.routes = {address: spans[-1:] for address, spans in self.routes.items()}
        findings = []
        for name, spans in seen.items():
            links = [span.link for span in spans]
            if not links:
                raise SetupError(f"the watcher has seen nothing of {name}")
            if len(set(links)) < len(links):
                began = time.strftime("%T", time.gmtime(spans[1].first))
                findings.append(
                    f"{name} changed {len(links) - 1} times between {' and '.join(sorted(set(links)))}, "
                    f"from {began} UTC for {spans[-1].first - spans[1].first:.2f} s"
                )
        if findings:
            raise Twice("; ".join(findings))
        return [new.first - old.last for spans in seen.values() for old, new in itertools.pairwise(spans)]
