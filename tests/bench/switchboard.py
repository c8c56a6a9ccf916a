"""Telephone systems on a rack, each with real phones behind NAT, and a caller outside for each phone.

    callers 10.77.0.210 and up ── system 10.77.0.20 and up ── office 10.77.0.240 and up ── baresip, Linphone
"""

import time
from dataclasses import dataclass
from pathlib import Path

import templates
from dialler import Dialler, Line
from nat import Office
from rack import Failure, Host, Rack, answering, wait
from softphones import Baresip, Linphone, Softphone
from telephony import open_to_offices

# `rack` has put tests/protection first on the path.
# isort: split
import sip

REFERENCE = "reference"
SYSTEMS = [REFERENCE, "asterisk", "kamailio"]
PROGRAMS = {"baresip": Baresip, "linphone": Linphone}
PHONES = [f"{program}-{transport}" for program in PROGRAMS for transport in ("udp", "tcp", "tls")]
# These phones notice that their connection has ended, but open a new one only for their next
# registration.
SLOW_PHONES = ("baresip-tcp", "baresip-tls")
# Seconds after which a phone counts as lost: a failover, a registration of a template, and a phone's pause after a failed one.
RETURNS_WITHIN = 300
# Seconds after which a phone counts as unregistered if its system answers, and seconds that its
# restart may take.
RINGS_WITHIN = 3
STARTS_WITHIN = 60


def create_system(rack: Rack, name: str, system: str, guest: Path, host: Host | None = None) -> str:
    """Makes a server with the accounts 100 to 109, and returns its address."""
    host = host or rack.hosts[0]
    if system == REFERENCE:
        address = rack.create(name, f"--image {guest.resolve()} --root-password-stdin", "only a bench", host.name)
    else:
        templates.give(host, system)
        address = rack.create(name, f"--template {system}", host=host.name)
    wait(f"{name} answers", lambda: answering([address]))
    if system == REFERENCE:
        open_to_offices(host, name)
    else:
        accounts = "".join(f"{number} {sip.password_of(number)}\n" for number in range(100, 110))
        host.inside(name, "sh", "-c", f"cat >/etc/{system}/accounts && systemctl reload {system}", stdin=accounts)
    return address


@dataclass(frozen=True)
class Extension:
    """A phone, and the line on which it is called."""

    name: str
    phone: Softphone
    line: Line

    @property
    def returns_at_once(self) -> bool:
        return self.phone.kind not in SLOW_PHONES


def describe(rings: dict[Extension, float], since: float) -> str:
    return ", ".join(f"{line.name} {at - since:.1f}" for line, at in rings.items())


class Switchboard:
    def __init__(self, rack: Rack, systems: list[str], phones: list[str], guest: Path) -> None:
        """The reference guest gets no slow phone, which would be away for an hour."""
        self.rack = rack
        self.extensions: list[Extension] = []
        for number, system in enumerate(systems):
            address = create_system(rack, system, system, guest)
            office = rack.enter_context(Office(f"10.77.0.{240 + number}"))
            for index, kind in enumerate(phone_kind for phone_kind in phones if system != REFERENCE or phone_kind not in SLOW_PHONES):
                program, transport = kind.split("-")
                # These phones do not recognise their contact in Asterisk's response, and so miss
                # the expiry that it grants.
                seconds = 120 if system == "asterisk" and kind in SLOW_PHONES else 3600
                phone = PROGRAMS[program](rack.folder / f"phone-{system}-{kind}", office, address, index, transport, seconds)
                rack.callback(phone.close)
                line = Line(f"10.77.0.{210 + len(self.extensions)}", address, phone.account)
                self.extensions.append(Extension(f"{system}.{kind}", phone, line))
        self.dialler = rack.enter_context(Dialler(extension.line for extension in self.extensions))
        self.await_rings(self.extensions, time.monotonic(), STARTS_WITHIN)

    def await_rings(self, called: list[Extension], since: float, seconds: float = RETURNS_WITHIN) -> dict[Extension, float]:
        """When each phone has first rung after `since`."""
        self.dialler.silent([extension.line for extension in called], since, seconds)
        if blocks := self.rack.hosts[1].read("/blocks")["items"]:
            raise Failure(f"a caller or a phone is blocked: {blocks}")
        rings = {extension: at for extension in called if (at := extension.line.first_ring(since))}
        if lost := [f"{extension.name} ({extension.line.last_answer})" for extension in called if extension not in rings]:
            raise Failure(f"not within {seconds} s: a call rings {', '.join(lost)}. The others: {describe(rings, since)}")
        return rings

    def make_ready(self, called: list[Extension]) -> None:
        """Restarts the phones that the preparation of this round left unregistered, and waits until
        all ring.
        """
        wait("all systems answer", self.rack.all_answer)
        silent = self.dialler.silent([extension.line for extension in called], time.monotonic(), RINGS_WITHIN)
        restarted = [extension for extension in called if extension.line in silent]
        for extension in restarted:
            extension.phone.restart()
        self.await_rings(restarted, time.monotonic(), STARTS_WITHIN)
