"""A call between two servers, and what the switch sees of it."""

import contextlib
import socket
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Self

from labs.harness import Lab, wait
from labs.harness.providers import TUNNEL_PORT
from labs.networks.endpoints import Endpoint, open_tap

VOICE = b"Nothing of this call may be seen on the wire. "
# The type of service that marks voice: expedited forwarding.
EXPEDITED = 46 << 2
PACKETS_A_SECOND = 10
RTP_PORT = 10000
RTP_BYTES = 172
IP_FRAMES = (b"\x08\x00", b"\x86\xdd")


class Call:
    """Numbered packets of RTP in both directions between two servers, until the lab ends."""

    def __init__(self, lab: Lab, endpoints: list[Endpoint]) -> None:
        self.ends = [lab.enter_context(endpoint.open(seconds=0)) for endpoint in endpoints]
        for end, endpoint in zip(self.ends, endpoints, strict=True):
            end.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, EXPEDITED)
            end.bind((endpoint.address, RTP_PORT))
        self.targets = [(endpoint.address, RTP_PORT) for endpoint in reversed(endpoints)]
        self.sent = 0
        self.received: list[set[int]] = [set(), set()]
        self.is_over = threading.Event()
        talker = threading.Thread(target=self.talk, daemon=True)
        talker.start()
        lab.callback(talker.join)
        lab.callback(self.is_over.set)
        self.go_on(1)

    def talk(self) -> None:
        while not self.is_over.wait(1 / PACKETS_A_SECOND):
            packet = (b"\x80\x08\0\0" + self.sent.to_bytes(4) + b"call" + 4 * VOICE)[:RTP_BYTES]
            for end, target, received in zip(self.ends, self.targets, self.received, strict=True):
                with contextlib.suppress(OSError):
                    end.sendto(packet, target)
                with contextlib.suppress(OSError):
                    while True:
                        received.add(int.from_bytes(end.recv(RTP_BYTES)[4:8]))
            self.sent += 1

    def go_on(self, seconds: int) -> None:
        """Returns once both ends have received that much more audio."""
        number = self.sent + seconds * PACKETS_A_SECOND

        def is_heard() -> bool:
            return all(number <= max(received.copy(), default=0) for received in self.received)

        wait("both ends hear the call", is_heard)

    @contextlib.contextmanager
    def losing_nothing(self) -> Iterator[None]:
        first = self.sent
        yield
        self.go_on(1)
        numbers = set(range(first, self.sent))
        self.go_on(1)
        lost = sum(len(numbers - received.copy()) for received in self.received)
        assert not lost, f"{lost} of the call's {2 * len(numbers)} packets were lost"


@dataclass
class Packet:
    """A packet of IP. Only a whole datagram or its first fragment has a port."""

    tos: int
    is_fragment: bool
    port: int | None
    body: bytes

    @classmethod
    def read(cls, packet: bytes) -> Self:
        if packet[0] >> 4 == 4:
            tos = packet[1]
            protocol = packet[9]
            body = packet[20:]
            is_fragment = int.from_bytes(packet[6:8]) & 0x3FFF != 0
        else:
            tos = int.from_bytes(packet[:2]) >> 4 & 0xFF
            protocol = packet[6]
            body = packet[40:]
            is_fragment = protocol == socket.IPPROTO_FRAGMENT
        port = int.from_bytes(body[2:4]) if protocol == socket.IPPROTO_UDP else None
        return cls(tos, is_fragment, port, body)


@contextlib.contextmanager
def recording(lab: Lab) -> Iterator[list[Packet]]:
    """The packets that pass the first host's port of the switch, in both directions."""
    packets: list[Packet] = []
    is_over = threading.Event()

    def record(tap: socket.socket) -> None:
        while not is_over.is_set():
            with contextlib.suppress(TimeoutError):
                frame = tap.recv(1 << 16)
                if frame[12:14] in IP_FRAMES:
                    packets.append(Packet.read(frame[14:]))

    with open_tap(lab.switch.router.pid, "h1") as tap:
        tap.settimeout(0.2)
        recorder = threading.Thread(target=record, args=(tap,))
        recorder.start()
        try:
            yield packets
        finally:
            is_over.set()
            recorder.join()


def count_clear(packets: list[Packet]) -> int:
    return sum(VOICE[:8] in packet.body or packet.port == TUNNEL_PORT for packet in packets)


def is_seen(lab: Lab, call: Call) -> bool:
    """Whether the switch can read the call."""
    with recording(lab) as packets:
        call.go_on(2)
    return any(VOICE in packet.body for packet in packets)
