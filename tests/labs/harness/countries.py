"""A small database of countries for a lab."""

import ipaddress
import time
from pathlib import Path

from labs.harness.host import Row


def write_countries(path: Path, countries: dict[str, str]) -> None:
    """A database in MaxMind's format, in which these networks have these countries."""
    # A host takes only a database that knows some well-known addresses, and twenty countries.
    others = "AT BE BR CA CH CZ DK ES FI FR GB GR HU IE IN IT NO PT RO SE"
    countries = countries | {f"{first}.0.0.0/8": country for first, country in enumerate(others.split(), 31)}
    networks = countries | {
        "8.8.8.0/24": "US",
        "17.0.0.0/8": "US",
        "53.0.0.0/8": "DE",
        "133.0.0.0/8": "JP",
        "193.0.0.0/21": "NL",
    }

    def encode(value: Row | str | bytes) -> bytes:
        if isinstance(value, dict):
            return bytes([7 << 5 | len(value)]) + b"".join(
                encode(key) + encode(member) for key, member in value.items()
            )
        return bytes([2 << 5 | len(value)]) + value.encode() if isinstance(value, str) else value

    def number(value: int, size: int = 2) -> bytes:
        return {2: b"\xa2", 4: b"\xc4", 8: b"\x08\x02"}[size] + value.to_bytes(size)

    # Each node is the leading bits of a network.
    leaves = {}
    data = b""
    for text, country in networks.items():
        network = ipaddress.ip_network(text, strict=False)
        leaves[f"{int(network.network_address):0128b}"[: 96 + network.prefixlen]] = len(data)
        data += encode({"country": {"iso_code": country}})
    nodes = sorted({bits[:length] for bits in leaves for length in range(len(bits))})
    records = {bits: index for index, bits in enumerate(nodes)} | {
        bits: len(nodes) + 16 + at for bits, at in leaves.items()
    }
    tree = b"".join(records.get(bits + bit, len(nodes)).to_bytes(3) for bits in nodes for bit in "01")
    empty_list = b"\x00\x04"
    about = {
        "binary_format_major_version": number(2),
        "binary_format_minor_version": number(0),
        "build_epoch": number(int(time.time()), 8),
        "database_type": "example country",
        "description": {},
        "ip_version": number(6),
        "languages": empty_list,
        "node_count": number(len(nodes), 4),
        "record_size": number(24),
    }
    path.write_bytes(tree + bytes(16) + data + b"\xab\xcd\xefMaxMind.com" + encode(about))
