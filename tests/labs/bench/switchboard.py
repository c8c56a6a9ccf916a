"""Telephone systems on h1, each with real phones behind NAT, and a caller outside for each phone.

callers 10.77.0.210 and up ── system 10.77.0.20 and up ── office 10.77.0.240 and up ── baresip, Linphone
"""

import time
from dataclasses import dataclass
from itertools import product

from labs.harness import Cluster, wait
from labs.harness.dialler import Dialler, Line
from labs.harness.office import Office
from labs.harness.probe import answering
from labs.harness.softphones import Baresip, Linphone, Softphone
from labs.harness.systems import REFERENCE, add_system

PHONES = list(product((Baresip, Linphone), ("udp", "tcp", "tls")))
# They notice that their connection has ended, but open a new one only for their next registration.
SLOW_PHONES = [(Baresip, "tcp"), (Baresip, "tls")]
# Seconds for a failover, a registration of a template, and a phone's pause after a failed one.
RETURNS_WITHIN = 300
# Seconds after which a phone counts as unregistered if its system answers, and seconds that its restart may take.
RINGS_WITHIN = 3
STARTS_WITHIN = 60


@dataclass(frozen=True)
class Extension:
    """A phone, and the line on which it is called."""

    system: str
    phone: Softphone
    line: Line
    is_slow: bool

    def __str__(self) -> str:
        return f"{self.phone.kind} at {self.system}"


def await_all_servers(cluster: Cluster) -> None:
    silent = set(cluster.addresses.values())

    def all_have_answered() -> bool:
        silent.difference_update(answering(silent))
        return not silent

    wait("all servers answer", all_have_answered, pause=0.3)


class Switchboard:
    def __init__(self, cluster: Cluster, systems: list[str]) -> None:
        self.cluster = cluster
        self.extensions: list[Extension] = []
        for number, system in enumerate(systems):
            self.add_office(system, f"10.77.0.{240 + number}")
        self.dialler = cluster.lab.enter_context(Dialler(extension.line for extension in self.extensions))
        self.await_rings(self.extensions, time.monotonic(), STARTS_WITHIN)

    def add_office(self, system: str, public_address: str) -> None:
        lab = self.cluster.lab
        address = add_system(self.cluster, system, system)
        office = lab.enter_context(Office(public_address))
        # At the reference guest a slow phone would be away for an hour.
        phones = [phone for phone in PHONES if system != REFERENCE or phone not in SLOW_PHONES]
        for index, (program, transport) in enumerate(phones):
            is_slow = (program, transport) in SLOW_PHONES
            # They do not recognise their contact in Asterisk's response, and so miss the expiry that it grants.
            seconds = 120 if system == "asterisk" and is_slow else 3600
            phone = program(lab.folder / f"phone-{system}-{index}", office, address, index, transport, seconds)
            lab.callback(phone.close)
            line = Line(f"10.77.0.{210 + len(self.extensions)}", address, phone.account)
            self.extensions.append(Extension(system, phone, line, is_slow))

    def await_rings(
        self, called: list[Extension], since: float, seconds: float = RETURNS_WITHIN
    ) -> dict[Extension, float]:
        """The seconds from `since` to the first ring of each phone."""
        silent = self.dialler.silent([extension.line for extension in called], since, seconds)
        assert self.cluster.hosts[1].read("/blocks")["items"] == [], "a caller or a phone is blocked"
        lost = {str(extension): extension.line.last_answer for extension in called if extension.line in silent}
        assert not lost, f"these have not rung within {seconds} s"
        return {extension: extension.line.first_ring(since) - since for extension in called}

    def make_ready(self, called: list[Extension]) -> None:
        """Restarts the phones that the preparation of a round has left unregistered, and waits until all ring."""
        await_all_servers(self.cluster)
        silent = self.dialler.silent([extension.line for extension in called], time.monotonic(), RINGS_WITHIN)
        restarted = [extension for extension in called if extension.line in silent]
        for extension in restarted:
            extension.phone.restart()
        self.await_rings(restarted, time.monotonic(), STARTS_WITHIN)
