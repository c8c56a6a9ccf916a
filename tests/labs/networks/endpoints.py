"""Plain UDP and TCP between addresses in different network namespaces."""

import contextlib
import functools
import os
import socket
from dataclasses import dataclass

from labs.harness import inside, wait

# The MTU of a tunnel over IPv4.
MTU = 1450
# Packets that are small, that fill a tunnel, that fill Ethernet, and that need fragments.
SIZES = (200, MTU, 1500, 3000)
STREAM_BYTES = 200_000
WITHIN = 10
# The head of a broadcast of the type that IEEE keeps for experiments.
EXPERIMENT = 0x88B5
MARKED_FRAME = bytes.fromhex("ffffffffffff 0277000000fc") + EXPERIMENT.to_bytes(2)
ALL_FRAMES = 3


@dataclass
class Endpoint:
    """An address in the network namespace of a process."""

    process: int
    address: str

    def open(self, kind: socket.SocketKind = socket.SOCK_DGRAM, seconds: float = WITHIN) -> socket.socket:
        with inside(self.process):
            opened = socket.socket(socket.AF_INET6 if ":" in self.address else socket.AF_INET, kind)
        opened.settimeout(seconds)
        return opened


def open_tap(process: int, device: str, frames: int = ALL_FRAMES) -> socket.socket:
    """Reads the frames of a device in the network namespace of a process."""
    with inside(process):
        tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        tap.bind((device, frames))
    return tap


def echoes(source: Endpoint, target: Endpoint, size: int, seconds: float = 1) -> bool:
    """Whether one packet of this size, with its headers, gets there and back."""
    body = os.urandom(size - (48 if ":" in target.address else 28))
    with source.open(seconds=seconds) as near, target.open(seconds=seconds) as far, contextlib.suppress(OSError):
        near.bind((source.address, 0))
        far.bind((target.address, 0))
        near.connect(far.getsockname())
        near.send(body)
        far.sendto(*far.recvfrom(size))
        return near.recv(size) == body
    return False


def check_stream(sender: socket.socket, receiver: socket.socket) -> None:
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * STREAM_BYTES)
    sender.sendall(bytes(STREAM_BYTES))
    with receiver.makefile("rb") as stream:
        assert len(stream.read(STREAM_BYTES)) == STREAM_BYTES


def check_way(source: Endpoint, target: Endpoint) -> None:
    """Packets of each size and a stream of TCP must pass in both directions."""
    for size in SIZES:
        wait(f"a packet of {size} bytes comes back", functools.partial(echoes, source, target, size), WITHIN)
    with source.open(socket.SOCK_STREAM) as near, target.open(socket.SOCK_STREAM) as listener:
        near.bind((source.address, 0))
        listener.bind((target.address, 0))
        listener.listen()
        near.connect(listener.getsockname())
        far, _ = listener.accept()
        with far:
            far.settimeout(WITHIN)
            check_stream(near, far)
            check_stream(far, near)
