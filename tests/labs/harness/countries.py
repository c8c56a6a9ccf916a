"""A small database of countries for a lab, in MaxMind's format."""

import ipaddress
import time
from pathlib import Path

from labs.harness.host import Row

# A host takes only a database that knows these addresses, and twenty countries.
WELL_KNOWN = {"8.8.8.0/24": "US", "17.0.0.0/8": "US", "53.0.0.0/8": "DE", "133.0.0.0/8": "JP", "193.0.0.0/21": "NL"}
TWENTY_COUNTRIES = "AT BE BR CA CH CZ DK ES FI FR GB GR HU IE IN IT NO PT RO SE"
# The format's types. Those of numbers include their length in bytes.
STRING = 2 << 5
MAP = 7 << 5
NUMBERS = {2: b"\xa2", 4: b"\xc4", 8: b"\x08\x02"}
EMPTY_LIST = b"\x00\x04"
# What precedes the data, and the metadata.
SEPARATOR = bytes(16)
MARKER = b"\xab\xcd\xefMaxMind.com"


def encode(value: Row | str | bytes) -> bytes:
    if isinstance(value, dict):
        members = [encode(key) + encode(member) for key, member in value.items()]
        return bytes([MAP | len(value)]) + b"".join(members)
    if isinstance(value, str):
        return bytes([STRING | len(value)]) + value.encode()
    return value


def number(value: int, size: int = 2) -> bytes:
    return NUMBERS[size] + value.to_bytes(size)


def leading_bits(network: str) -> str:
    """The path to a network of IPv4 in a tree for IPv6."""
    parsed = ipaddress.ip_network(network, strict=False)
    return f"{int(parsed.network_address):0128b}"[: 96 + parsed.prefixlen]


def write_countries(path: Path, countries: dict[str, str]) -> None:
    """Writes a database in which these networks have these countries."""
    others = {f"{first}.0.0.0/8": country for first, country in enumerate(TWENTY_COUNTRIES.split(), 31)}
    offsets = {}
    data = b""
    for network, country in (countries | others | WELL_KNOWN).items():
        offsets[leading_bits(network)] = len(data)
        data += encode({"country": {"iso_code": country}})

    # A record is the number of a node, or points into the data. The count of nodes means "no country".
    nodes = sorted({bits[:length] for bits in offsets for length in range(len(bits))})
    records = {bits: index for index, bits in enumerate(nodes)}
    records |= {bits: len(nodes) + len(SEPARATOR) + offset for bits, offset in offsets.items()}
    tree = b"".join(records.get(bits + bit, len(nodes)).to_bytes(3) for bits in nodes for bit in "01")

    metadata = {
        "binary_format_major_version": number(2),
        "binary_format_minor_version": number(0),
        "build_epoch": number(int(time.time()), 8),
        "database_type": "example country",
        "description": {},
        "ip_version": number(6),
        "languages": EMPTY_LIST,
        "node_count": number(len(nodes), 4),
        "record_size": number(24),
    }
    path.write_bytes(tree + SEPARATOR + data + MARKER + encode(metadata))
