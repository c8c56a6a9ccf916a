"""Raw IP packets, for forged sources and for odd fragments."""

import itertools
import socket
import struct
from typing import NamedTuple

LARGEST_FRAGMENT = 1464
MORE_FRAGMENTS = 0x2000
# After this many other fragments from its sender, Linux discards an incomplete packet.
UNFINISHED = 64
packet_ids = itertools.cycle(range(1, 65536))


class Fragment(NamedTuple):
    packet: int
    start: int
    data: bytes


def send_raw(source: tuple[str, int], system: str, data: bytes, shape: str = "whole") -> None:
    """Sends a datagram from any address and port, whole or in fragments."""
    datagram = struct.pack("!HHHH", source[1], 5060, 8 + len(data), 0) + data
    options = b"\1\1\1\0" if shape == "ip-options" else b""
    addresses = socket.inet_aton(source[0]) + socket.inet_aton(system)
    # A socket that was kept would still belong to the network of an earlier lab.
    with socket.socket(type=socket.SOCK_RAW, proto=socket.IPPROTO_RAW) as raw:
        for packet, start, piece in arrange(cut(datagram, shape), shape):
            flags = MORE_FRAGMENTS if start + len(piece) < len(datagram) else 0
            # The kernel fills in the length and the checksum.
            header = struct.pack("!BBHHHBBH", 0x45 + len(options) // 4, 0, 0, packet, flags | start // 8, 64, 17, 0)
            raw.sendto(header + addresses + options + piece, (system, 0))


def cut(datagram: bytes, shape: str) -> list[Fragment]:
    half = len(datagram) // 16 * 8
    starts = {
        "whole": [0],
        "ip-options": [0],
        "small-fragments": list(range(0, len(datagram), 48)),
        "header-fragment": [0, 8],
    }.get(shape, [0, half])
    cuts = {*starts, *range(0, len(datagram), LARGEST_FRAGMENT), len(datagram)}
    packet = next(packet_ids)
    return [Fragment(packet, start, datagram[start:end]) for start, end in itertools.pairwise(sorted(cuts))]


def arrange(fragments: list[Fragment], shape: str) -> list[Fragment]:
    """The fragments in the order of sending, among others that Linux throws away."""
    first, *rest = fragments
    blank = first._replace(data=bytes(len(first.data)))
    count = UNFINISHED if shape in ("after-unfinished", "after-abandoned") else 0
    unfinished = [Fragment(next(packet_ids), 0, bytes(8)) for _ in range(count)]
    return {
        "reversed-fragments": fragments[::-1],
        "repeated-fragment": [first, *fragments],
        "changed-fragment": [first, blank, *rest],
        "uneven-fragment": [first._replace(data=first.data + b"abc"), *rest],
        "after-overlap": [blank, blank._replace(start=8), *fragments],
        "after-unfinished": [*unfinished, *fragments],
        "after-abandoned": [blank, *unfinished, *fragments],
    }.get(shape, fragments)
