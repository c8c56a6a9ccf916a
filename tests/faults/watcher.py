"""Watches from which host's link each server speaks.

A server's MAC address moves with it, so a request through the switch would reach one host only.
The watcher therefore writes its ARP requests directly onto every link, and reads each link before
the switch can drop a frame. Any frame with a server's MAC or IP address as its source counts.
"""

import contextlib
import ctypes
import itertools
import socket
import struct
import threading
import time
from dataclasses import dataclass
from typing import Self

from rack import Failure, Row, SetupError, run

# Seconds between two requests for an address on a link.
INTERVAL = 0.02
OWN_MAC = bytes.fromhex("0277000000fd")
ALL, IPV4, ARP = 0x0003, 0x0800, 0x0806
SO_ATTACH_FILTER, SO_RCVBUFFORCE, SO_TIMESTAMPNS = 26, 33, 35
SOL_PACKET, PACKET_STATISTICS, PACKET_IGNORE_OUTGOING = 263, 6, 23
# Classic BPF that keeps the hosts' own packets, such as copies of servers, out of the queue.
NOT_FROM_HOSTS = (
    (0x28, 0, 0, 12), (0x15, 0, 4, IPV4),
    (0x20, 0, 0, 26), (0x54, 0, 0, 0xFFFFFFF0), (0x15, 0, 1, 0x0A4D0000),
    (0x06, 0, 0, 0), (0x06, 0, 0, 64),
)


@dataclass
class Turn:
    """Frames of a server from one link, with none from another in between. Times are the kernel's."""

    link: str
    first: float
    last: float


class Twice(Failure):
    """A server was on the network at two hosts."""


def request(address: str) -> bytes:
    """An ARP probe. It names no sender, so the server learns nothing from it."""
    head = b"\xff" * 6 + OWN_MAC + struct.pack("!HHHBBH", ARP, 1, IPV4, 6, 4, 1)
    return head + OWN_MAC + bytes(10) + socket.inet_aton(address)


def sources(frame: bytes) -> tuple[bytes, bytes]:
    start = {ARP: 28, IPV4: 26}.get(int.from_bytes(frame[12:14]))
    return frame[6:12], frame[start:start + 4] if start else b""


class Watcher:
    def __init__(self, links: list[str], servers: list[Row]) -> None:
        self.links = links
        self.requests = [request(server["address"]) for server in servers]
        self.names = {socket.inet_aton(server["address"]): server["name"] for server in servers}
        self.names |= {bytes.fromhex(server["mac"].replace(":", "")): server["name"] for server in servers}
        self.turns: dict[str, list[Turn]] = {server["name"]: [] for server in servers}
        self.frames = 0
        self.lock, self.is_over = threading.Lock(), threading.Event()
        self.thread = threading.Thread(target=self.watch)
        # One socket for all links, so that their frames are in one queue.
        self.wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL))
        program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in NOT_FROM_HOSTS))
        self.wire.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(NOT_FROM_HOSTS), ctypes.addressof(program)))
        self.wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
        self.wire.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        self.wire.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
        self.wire.setblocking(False)
        # The switch must not learn from the answers where a server is: that is the product's work.
        run("nft", "add table bridge watcher; add chain bridge watcher answers { type filter hook prerouting priority 0; }; "
            f"add rule bridge watcher answers ether daddr {OWN_MAC.hex(':')} drop")

    def __enter__(self) -> Self:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()
        self.thread.join()
        self.wire.close()

    def watch(self) -> None:
        while not self.is_over.wait(INTERVAL):
            for link, frame in itertools.product(self.links, self.requests):
                # A link without cable or power takes no frame.
                with contextlib.suppress(OSError):
                    self.wire.sendto(frame, (link, ARP))
            with self.lock, contextlib.suppress(BlockingIOError):
                while True:
                    frame, [(_, _, stamp)], _, (link, *_) = self.wire.recvmsg(64, 64)
                    seconds, nanos = struct.unpack("ll", stamp)
                    self.note(link, frame, seconds + nanos / 1e9)

    def note(self, link: str, frame: bytes, at: float) -> None:
        mac, address = sources(frame)
        name = self.names.get(mac) or self.names.get(address)
        # A link that was deleted before its frame is read has no name. Only a power cut does that.
        if not name or link not in self.links:
            return
        self.frames += 1
        turns = self.turns[name]
        if turns and turns[-1].link == link:
            turns[-1].last = at
        else:
            turns.append(Turn(link, at, at))

    def speakers(self, within: float = 1) -> dict[str, str]:
        """For each server that has just spoken, its link."""
        with self.lock:
            return {name: turns[-1].link for name, turns in self.turns.items() if turns and time.time() - turns[-1].last < within}

    def judge(self) -> list[float]:
        """Fails if a server has returned to a link since the last call, which allows a move back.

        Returns the silence at each change of a link, in seconds.
        """
        _, lost = struct.unpack("II", self.wire.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
        if lost or not self.thread.is_alive():
            raise SetupError(f"the watcher has ended, or has lost frames: {lost}")
        with self.lock:
            seen, self.turns = self.turns, {name: turns[-1:] for name, turns in self.turns.items()}
        for name, turns in seen.items():
            links = [turn.link for turn in turns]
            if not links:
                raise SetupError(f"the watcher has seen no frame of {name}")
            if len(set(links)) < len(links):
                began = time.strftime("%H:%M:%S", time.gmtime(turns[1].first))
                raise Twice(f"{name} changed {len(links) - 1} times between {' and '.join(sorted(set(links)))}, "
                            f"from {began} UTC for {turns[-1].first - turns[1].first:.2f} s")
        return [new.first - old.last for turns in seen.values() for old, new in itertools.pairwise(turns)]
