"""The offices of the customers, whose systems start on h1, move to h2, and lose that host."""

import re
import time
from collections.abc import Iterable

import pytest

from labs.harness import Cluster, Host, Lab, Row, wait
from labs.harness.dialler import Dialler, Line
from labs.harness.office import Office
from labs.harness.providers import OUTSIDE, ROUTER, RentedHost, add_outside, announced
from labs.harness.softphones import EchoingBaresip
from labs.harness.switch import ip
from labs.networks.systems import AFTER_START, SOON, Client, System

MAX_GUESSES = 60
# Bytes of SIP: a packet that fits Ethernet but no tunnel, and two that arrive in fragments.
LARGE_REQUESTS = (1452, 1480, 3000)
# The seconds for which a system may be silent when it moves, and when its host dies.
MOVES_WITHIN = AFTER_START
FAILS_OVER_WITHIN = 2 * AFTER_START


def start_cluster(lab: Lab, kind: type[Host] = RentedHost) -> Cluster:
    """Three hosts with room for both templates, whose router reaches the offices."""
    add_outside()
    return lab.cluster(kind=kind, pool="8G", has_network=kind is Host)


class Customers:
    """Each system has an office behind NAT, with a phone on UDP. The phone outside watches all systems."""

    def __init__(
        self, cluster: Cluster, subtests: pytest.Subtests, systems: list[System], routed: Iterable[str] = ()
    ) -> None:
        """`routed` has the addresses that one host must announce."""
        self.cluster = cluster
        self.lab = cluster.lab
        self.subtests = subtests
        self.systems = systems
        self.routed = sorted(routed)
        self.free_addresses = (f"{OUTSIDE}{number}" for number in range(1, 254))
        # Both are by the names of the systems.
        self.offices: dict[str, Office] = {}
        self.phones: dict[str, EchoingBaresip] = {}
        for system in systems:
            self.open_office(system)

    def open_office(self, system: System) -> None:
        self.await_answer(system)
        self.lab.watch(system.name, system.address, system.port)
        self.offices[system.name] = self.lab.enter_context(Office(next(self.free_addresses), ROUTER))
        self.phones[system.name] = self.lab.enter_context(self.new_phone(system, "udp"))

    def new_phone(self, system: System, transport: str) -> EchoingBaresip:
        folder = self.lab.folder / f"phone-{system.name}-{transport}-{time.strftime('%H%M%S')}"
        index = 0 if transport == "udp" else 1
        return EchoingBaresip(folder, self.offices[system.name], f"{system.address}:{system.port}", index, transport)

    def new_client(self, system: System) -> Client:
        return Client(next(self.free_addresses), system)

    def await_answer(self, system: System) -> None:
        with self.new_client(system) as client:
            wait(f"{system.name} answers at {system.address}:{system.port}", client.is_answered, AFTER_START, pause=1)

    def ring(self, systems: list[System], since: float, seconds: float) -> list[float]:
        """Calls the phones from outside. Returns the seconds until each has rung."""
        lines = [Line(next(self.free_addresses), system.address, "100", system.port) for system in systems]
        with Dialler(lines) as dialler:
            silent = dialler.silent(lines, since, seconds)
        assert not silent, [f"no ring at {line.system}:{line.port}, but {line.last_answer}" for line in silent]
        return [line.rings[0] - since for line in lines]

    def check_echo(self, system: System, phone: EchoingBaresip) -> None:
        with phone.calling_echo() as answer:
            phone.await_echoes()
        assert set(re.findall(r"c=IN IP4 (\S+)", answer)) == {system.address}
        if system.audio:
            assert int(answer.partition("m=audio ")[2].split()[0]) in system.audio

    def check_listing(self, system: System) -> None:
        office = self.offices[system.name].address

        def listed() -> list[Row]:
            phones = self.cluster.host.read("/phones")["items"]
            return [phone for phone in phones if phone["address"] == office and phone["registered"]]

        for phone in wait("the phone is listed", listed, SOON, pause=1):
            assert (phone["server"] or {}).get("name") == system.name
            assert phone["partition"] == system.customer
        servers_phones = self.cluster.host.read(f"/vps/{system.name}/phones")["items"]
        assert {phone["address"] for phone in servers_phones} == {office}

    def check_guesser(self, system: System) -> None:
        address = next(self.free_addresses)

        def listed() -> list[Row]:
            attacks = self.cluster.host.read("/attacks?per=200")["items"]
            return [attack for attack in attacks if attack["source"] == address]

        with Client(address, system) as guesser:
            answered = 0
            # Only three guesses in a row without an answer show that it is dropped.
            while answered < MAX_GUESSES and any(guesser.guess() for _ in range(3)):
                answered += 1
            assert 0 < answered < MAX_GUESSES
            attacks = wait("the attack is listed", listed, SOON)
            self.await_answer(system)
            assert not guesser.guess()
        for attack in attacks:
            assert attack["victim_name"] == system.name
            assert attack["victim_customer"] == system.customer

    def check_shown(self, system: System) -> None:
        def is_answering() -> bool:
            return (self.cluster.host.server(system.name)["service"] or {}).get("state") == "answering"

        wait("it is shown as `answering`", is_answering, AFTER_START)
        assert self.cluster.host.server(system.name).get("unreachable") is None

    def check_large_request(self, system: System, size: int) -> None:
        with self.new_client(system) as client:
            # It repeats the request as a phone does. The first one may only teach it the path's MTU, which it must
            # not know from an earlier check.
            ip("route flush cache")
            wait("an answer", lambda: client.is_answered(size), 4)

    def check_phones(self, moment: str) -> None:
        for system in self.systems:
            self.await_answer(system)
            with self.subtests.test(f"{moment}: the phone of {system.name} hears its echo"):
                self.check_echo(system, self.phones[system.name])
            with self.subtests.test(f"{moment}: the phone of {system.name} rings"):
                self.ring([system], time.monotonic(), SOON)
            with self.subtests.test(f"{moment}: the phone of {system.name} is listed there"):
                self.check_listing(system)

    def check_forwards(self, moment: str, system: System) -> None:
        with self.subtests.test(f"{moment}: {system.name} echoes over TCP"), self.new_phone(system, "tcp") as phone:
            self.check_echo(system, phone)
        for size in LARGE_REQUESTS:
            with self.subtests.test(f"{moment}: {system.name} answers a request of {size} bytes"):
                self.check_large_request(system, size)

    def check_ways(self, moment: str) -> None:
        for system in self.systems:
            with self.subtests.test(f"{moment}: a guesser at {system.name} is dropped and named"):
                self.check_guesser(system)
            with self.subtests.test(f"{moment}: {system.name} is shown as reachable"):
                self.check_shown(system)
            if system.audio:
                self.check_forwards(moment, system)
        with self.subtests.test(f"{moment}: each routed address is announced once, and no other"):
            assert sorted(address for host in self.cluster.hosts for address in announced(host)) == self.routed

    def check(self, moment: str) -> None:
        self.check_phones(moment)
        self.check_ways(moment)

    def move(self) -> None:
        for system in self.systems:
            with self.lab.probe.allowing_silence(system.name, seconds=MOVES_WITHIN):
                self.cluster.when_free(f"server move {system.name} --to h2")
                self.lab.probe.await_answer(system.name)
            if system.audio and system is self.systems[0]:
                self.check("on two hosts behind one address")
        self.check_phones("after the move")
        # No registration is to lapse during the failover. They are renewed here, and not just before it: a standby
        # asks for phones every 4 s, so it would only know the earlier ones. Each guesser below takes 4 s at least.
        for phone in self.phones.values():
            phone.restart()
        self.check_ways("after the move")

    def fail_over(self) -> None:
        # Without an election, the printed times of different networks can be compared.
        self.cluster.lead(self.cluster.host)
        self.cluster.copy_routinely()
        for system in self.systems:
            self.cluster.host.standby_of(system.name)
        with self.lab.probe.allowing_silence(seconds=FAILS_OVER_WITHIN):
            died = time.monotonic()
            self.cluster.named("h2").power_off()
            delays = self.ring(self.systems, died, FAILS_OVER_WITHIN)
            self.lab.probe.await_answer()
        for system, delay in zip(self.systems, delays, strict=True):
            print(f"{system.name} rang from {self.cluster.host_of(system.name).name} {delay:.1f} s after h2 died")
        self.check("after the failover")
