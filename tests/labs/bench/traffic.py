"""Registrations of phones that do not exist, as frames for a sensor."""

import socket
import struct
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from labs.harness import sip

REALM = "pbx"
ROUTER = bytes([2, 0, 0, 0, 1, 0])


@dataclass(frozen=True)
class End:
    address: str
    port: int = 5060
    # No host has it, so that a host's sensor reads the frames and its kernel does not.
    mac: bytes = ROUTER


def frame(source: End, target: End, message: sip.Message) -> bytes:
    payload = bytes(message)
    udp = struct.pack("!4H", source.port, target.port, 8 + len(payload), 0)
    addresses = socket.inet_aton(source.address) + socket.inet_aton(target.address)
    ip = struct.pack("!BBHHHBBH", 0x45, 0, 28 + len(payload), 0, 0, 64, socket.IPPROTO_UDP, 0) + addresses
    return target.mac + source.mac + b"\x08\x00" + ip + udp + payload


def register(user: str, phone: End, system: End, sequence: int, nonce: str | None = None) -> sip.Message:
    """With a nonce it has credentials, each time of another password."""
    request = sip.request("REGISTER", user, (phone.address, phone.port), system.address)
    request.headers["CSeq"] = f"{sequence} REGISTER"
    if nonce:
        parameters = sip.digest(request, user, sip.token(), sip.Challenge(REALM, nonce, has_qop=False))
        request.headers["Authorization"] = sip.credentials(parameters)
    return request


def rejection(fields: dict[str, str], nonce: str) -> sip.Message:
    response = sip.response("401 Unauthorized", fields)
    response.headers["WWW-Authenticate"] = f'Digest realm="{REALM}", nonce="{nonce}"'
    return response


def registration(user: str, phone: End, system: End, number: int = 0, seconds: int = 3600) -> list[bytes]:
    """REGISTER, 401, REGISTER with credentials, 200. `number` counts the registrations of the phone."""
    nonce = sip.token()
    first = register(user, phone, system, 2 * number + 1)
    second = register(user, phone, system, 2 * number + 2, nonce)
    for request in (first, second):
        request.headers["Call-ID"] = f"{user}@{phone.address}"
        request.headers["Contact"] += f";expires={seconds}"
    grant = sip.response("200 OK", second.headers)
    grant.headers["Contact"] = second.headers["Contact"]
    return [
        frame(phone, system, first),
        frame(system, phone, rejection(first.headers, nonce)),
        frame(phone, system, second),
        frame(system, phone, grant),
    ]


def write_capture(path: Path, frames: Iterable[bytes]) -> None:
    with path.open("wb") as file:
        file.write(struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, 65_535, 1))
        file.writelines(struct.pack("<4I", 0, 0, len(data), len(data)) + data for data in frames)
