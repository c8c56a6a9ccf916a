#!/usr/bin/env python3
"""Calls both templates from behind NAT on each kind of network, before and after a move and a failover.

    tests/faults/networks.py --palisade target/release/palisade [LAB...]

Needs root. Each lab has three hosts of its own; `LABS` lists them.
Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import contextlib
import re
import socket
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import templates
from checks import Checks, expect, open_alerts
from dialler import Dialler, Line
from nat import Office
from providers import (
    HOOK,
    OUTSIDE,
    ROUTER,
    FailoverApi,
    RentedHost,
    add_outside,
    announced,
    start_bgp,
)
from rack import (
    Failure,
    Host,
    Rack,
    Row,
    SetupError,
    add_address,
    exit_on_signals,
    run,
    wait,
)
from softphones import EchoingBaresip
from span import span

# `rack` has put tests/protection first on the path.
# isort: split
import sip

# The customer who has each template.
CUSTOMERS = {"asterisk": "acme", "kamailio": "birch"}
# The outside ports of each template behind one address: for SIP, and for audio.
FORWARDS = {"asterisk": (5060, range(10000, 10200)), "kamailio": (5070, range(10200, 10400))}
MAX_GUESSES = 60
# Bytes of SIP: a packet that fits Ethernet but no tunnel, and two that arrive in fragments.
LARGE_REQUESTS = (1452, 1480, 3000)
# Timeouts in seconds: for immediate effects, and for those that follow the start of a server.
SOON = 20
AFTER_START = 90
# Seconds that a failover may take longer with BGP than on one switch.
GOAL = 5


@dataclass
class System:
    """A telephone system, with the address and the port that its phones know."""

    template: str
    address: str
    port: int = 5060
    # The forwarded ports for audio, if it is behind forwards.
    audio: range | None = None

    @property
    def name(self) -> str:
        return f"{CUSTOMERS[self.template]}-{self.template}"


class Client(socket.socket):
    """Sends single requests to a system."""

    def __init__(self, address: str, system: System) -> None:
        super().__init__(type=socket.SOCK_DGRAM)
        add_address(address)
        self.system = system
        self.bind((address, 0))
        self.settimeout(1)

    def request(self, method: str) -> sip.Message:
        return sip.request(method, "105", self.getsockname(), f"{self.system.address}:{self.system.port}")

    def ask(self, request: sip.Message) -> sip.Received | None:
        with contextlib.suppress(OSError):
            # Like a router with NAT, it then takes answers only from that address and port.
            self.connect((self.system.address, self.system.port))
            self.send(bytes(request))
            while True:
                message = sip.Received(self.recv(65535))
                if 200 <= message.status and all(message.fields[name] == request.headers[name] for name in ("Call-ID", "CSeq")):
                    return message
        return None

    def is_answered(self, size: int = 0) -> bool:
        request = self.request("OPTIONS")
        request.headers["Subject"] = "x"
        request.headers["Subject"] += "x" * (size - len(bytes(request)))
        return bool(self.ask(request))

    def guess(self) -> bool:
        """Whether a wrong password was answered."""
        request = self.request("REGISTER")
        if not (response := self.ask(request)) or not (challenge := response.challenge()):
            return bool(response)
        authorization = sip.credentials(sip.digest(request, "105", sip.token(), challenge))
        request.headers |= {"Via": request.headers["Via"] + "a", "CSeq": "2 REGISTER", challenge.header: authorization}
        return bool(self.ask(request))


class Lab:
    """Two customers' systems start on h1, move to h2, and lose that host."""

    def __init__(self, rack: Rack, checks: Checks, kind: type[Host] = RentedHost) -> None:
        rack.start(pool="8G", kind=kind, has_network=kind is Host)
        add_outside()
        self.rack = rack
        self.checks = checks
        self.first = rack.hosts[0]
        self.addresses = (f"{OUTSIDE}{number}" for number in range(1, 254))
        self.systems: list[System] = []
        # By the names of the servers. An office comes with its public address.
        self.offices: dict[str, tuple[Office, str]] = {}
        self.phones: dict[str, EchoingBaresip] = {}
        # The addresses that one host must announce.
        self.routed: set[str] = set()
        for template, customer in CUSTOMERS.items():
            self.first.palisade(f"customer add {customer}")
            for host in rack.hosts:
                templates.give(host, template)

    def show(self, system: System) -> Row:
        return self.first.read(f"/vps/{system.name}?usage=false")

    def create(self, template: str, network: str) -> System:
        self.systems.append(system := System(template, ""))
        self.first.palisade(f"server add {system.name} --template {template} --customer {CUSTOMERS[template]} --network {network} --host h1")
        system.address = self.show(system)["address"]
        wait(f"{system.name} has booted", lambda: self.first.inside(
            system.name, "sh", "-c", f"systemctl is-active {template} || true").strip() == "active", pause=1)
        self.first.inside(system.name, "sh", "-c", f"cat >/etc/{template}/accounts && systemctl reload {template}",
                          stdin="".join(f"{account} {sip.password_of(account)}\n" for account in range(100, 110)))
        return system

    def create_behind(self, address: str) -> None:
        self.first.palisade("network add INSIDE 10.1.0.0/24 --nat")
        for template, (port, audio) in FORWARDS.items():
            system = self.create(template, "INSIDE")
            system.address = address
            system.port = port
            system.audio = audio
            for ports in (f"udp {port} --to-port 5060", f"tcp {port} --to-port 5060", f"udp {audio[0]}-{audio[-1]}"):
                self.first.palisade(f"server forward add {system.name} {ports} --at {address}")
            self.await_restart(system, audio)

    def await_restart(self, system: System, audio: range) -> None:
        """A template restarts its service when its forwards have changed, which would cut a call."""
        script = "forwards audio; systemctl show --value --property=ActiveState follow-forwards.service"
        wait(f"{system.name} learns of its forwards", lambda: self.first.inside(system.name, "sh", "-c", script).split() == [
            f"{audio[0]}-{audio[-1]}", "inactive"], AFTER_START, pause=1)

    def await_answer(self, system: System) -> None:
        with Client(next(self.addresses), system) as client:
            wait(f"{system.name} answers at {system.address}:{system.port}", client.is_answered, AFTER_START, pause=1)

    def new_phone(self, system: System, transport: str) -> EchoingBaresip:
        folder = self.rack.folder / f"phone-{system.name}-{transport}-{time.strftime('%H%M%S')}"
        return EchoingBaresip(folder, self.offices[system.name][0], f"{system.address}:{system.port}", int(transport == "tcp"), transport)

    def open_offices(self) -> None:
        for system in self.systems:
            self.await_answer(system)
            address = next(self.addresses)
            self.offices[system.name] = self.rack.enter_context(Office(address, ROUTER)), address
            self.phones[system.name] = self.new_phone(system, "udp")
            self.rack.callback(self.phones[system.name].close)
        self.check("both run on h1")

    def call(self, system: System, phone: EchoingBaresip) -> None:
        answer = phone.hear_echo()
        expect("the address for audio", set(re.findall(r"c=IN IP4 (\S+)", answer)), {system.address})
        if system.audio and (port := int(answer.partition("m=audio ")[2].split()[0])) not in system.audio:
            raise Failure(f"the port for audio, {port}, is not forwarded")

    def ring(self, systems: list[System], since: float, seconds: float) -> list[float]:
        """Calls the phones from outside. Returns the seconds until each has rung."""
        lines = [Line(next(self.addresses), system.address, "100", system.port) for system in systems]
        with Dialler(lines) as dialler:
            if silent := dialler.silent(lines, since, seconds):
                raise Failure("; ".join(f"no ring at {line.system}:{line.port}, but {line.last_answer}" for line in silent))
        return [line.rings[0] - since for line in lines]

    def check_guesser(self, system: System) -> None:
        address = next(self.addresses)
        with Client(address, system) as guesser:
            answered = next((count for count in range(MAX_GUESSES) if not any(guesser.guess() for _ in range(3))), MAX_GUESSES)
            if answered in (0, MAX_GUESSES):
                raise Failure(f"{answered} of {MAX_GUESSES} guesses were answered")
            attacks = wait("the attack is listed", lambda: [
                attack for attack in self.first.read("/attacks?per=200")["items"] if attack["source"] == address], SOON)
            self.await_answer(system)
            expect("the guesser is answered again", guesser.guess(), False)
        expect("the victim", {(attack["victim_name"], attack["victim_customer"]) for attack in attacks}, {(system.name, CUSTOMERS[system.template])})

    def check_listing(self, system: System) -> None:
        office = self.offices[system.name][1]
        phones = wait("the phone is listed", lambda: [
            phone for phone in self.first.read("/phones")["items"] if phone["address"] == office and phone["registered"]], SOON, pause=1)
        expect("its server", {((phone["server"] or {}).get("name"), phone["partition"]) for phone in phones},
               {(system.name, CUSTOMERS[system.template])})
        expect("the server's phones", {phone["address"] for phone in self.first.read(f"/vps/{system.name}/phones")["items"]}, {office})

    def check_forwards(self, system: System) -> None:
        with self.checks.that(f"{system.name}: a phone on TCP hears its echo"), contextlib.closing(self.new_phone(system, "tcp")) as phone:
            self.call(system, phone)
        for size in LARGE_REQUESTS:
            with self.checks.that(f"{system.name}: a request of {size} bytes is answered"), Client(next(self.addresses), system) as client:
                # Repeats the request as a phone does. The first one may only teach it the path's
                # MTU, which it must not know from an earlier check.
                run("ip", "route", "flush", "cache")
                wait("an answer", lambda size=size, client=client: client.is_answered(size), 4)

    def check(self, moment: str) -> None:
        self.check_phones(moment)
        self.check_ways()

    def check_phones(self, moment: str) -> None:
        print(f"  {moment}", flush=True)
        for system in self.systems:
            self.await_answer(system)
            with self.checks.that(f"{system.name}: the phone hears its echo"):
                self.call(system, self.phones[system.name])
            with self.checks.that(f"{system.name}: the phone rings"):
                self.ring([system], time.monotonic(), SOON)
            with self.checks.that(f"{system.name}: the phone is listed there"):
                self.check_listing(system)

    def check_ways(self) -> None:
        for system in self.systems:
            with self.checks.that(f"{system.name}: a guesser at port {system.port} is dropped and named"):
                self.check_guesser(system)
            with self.checks.that(f"{system.name}: it is shown as reachable"):
                wait("`answering`", lambda system=system: (self.show(system)["service"] or {}).get("state") == "answering", AFTER_START)
                expect("`unreachable`", self.show(system).get("unreachable"), None)
            if system.audio:
                self.check_forwards(system)
        with self.checks.that("each routed address is announced once, and no other"):
            expect("announced", sorted(address for host in self.rack.hosts for address in announced(host)), sorted(self.routed))

    def move(self) -> None:
        for system in self.systems:
            self.rack.when_free(f"server move {system.name} --to h2")
            if system.audio and system is self.systems[0]:
                self.check("two hosts have a server behind the one address")
        self.check_phones("both have moved to h2")
        # No registration is to lapse during the failover. They are renewed here, and not just before it: a standby
        # asks for phones every 4 s, so it would only know the earlier ones. Each guesser below takes 4 s at least.
        for phone in self.phones.values():
            phone.restart()
        self.check_ways()

    def fail_over(self) -> list[float]:
        # The times of two labs are compared, so neither has an election.
        self.rack.lead(self.first)
        self.rack.copy_routinely()
        wait("`readiness` says that both would fail over", lambda: any(
            set(host["fail_over"]) == set(self.phones) for host in self.first.read("/readiness")["hosts"]), pause=1)
        died = time.monotonic()
        self.rack.hosts[1].power_off()
        seconds = self.ring(self.systems, died, 2 * AFTER_START)
        self.check("h2 has died; " + ", ".join(
            f"{system.name} rang from {self.show(system)['host']['name']} after {delay:.1f} s" for system, delay in zip(self.systems, seconds)))
        return seconds

    def play(self) -> list[float]:
        self.open_offices()
        self.move()
        return self.fail_over()

    def bound_to_host(self) -> set[str]:
        return {name for gap in self.first.read("/readiness")["gaps"] if gap["kind"] == "forward_at_host" for name in gap["servers"]}


def switch(rack: Rack, checks: Checks) -> list[float]:
    lab = Lab(rack, checks, Host)
    for template in CUSTOMERS:
        lab.create(template, "LAN")
    return lab.play()


def bgp(rack: Rack, checks: Checks) -> list[float]:
    lab = Lab(rack, checks)
    start_bgp(rack)
    lab.first.palisade("network add PUB 203.0.113.0/29 --routed")
    lab.routed = {lab.create(template, "PUB").address for template in CUSTOMERS}
    return lab.play()


def single(rack: Rack, checks: Checks) -> list[float]:
    lab = Lab(rack, checks)
    addresses = ["203.0.113.7", "203.0.113.77"]
    api = FailoverApi(rack, addresses)
    lab.routed = set(addresses)
    for template, address in zip(CUSTOMERS, addresses):
        lab.first.palisade(f"network add {template.upper()} {address}/32 --routed --on-move {HOOK}")
        lab.create(template, template.upper())
    lab.open_offices()
    with checks.that("the hook succeeds for an address that is routed here already"):
        lab.first.run("env", "-i", f"PALISADE_ADDRESS={addresses[0]}", lab.first.engines / "hooks" / HOOK)
    api.is_locked = True
    system = lab.systems[0]
    rack.when_free(f"server move {system.name} --to h3")
    with checks.that("while the provider refuses, the hook is repeated, the server is not shown as reachable, and an alert opens"):
        def has_reported() -> bool:
            shown = lab.show(system)
            if not shown["unreachable"] or (shown["service"] or {}).get("state") == "answering":
                raise Failure(f"`unreachable` is {shown['unreachable']}, and `service` is {shown['service']}")
            return 4 <= api.refusals and shown["unreachable"]["code"] == "hook_failed" and "address-unreachable" in open_alerts(lab.first)

        wait("four refusals, `hook_failed` and the alert", has_reported, AFTER_START, pause=0.5)
    api.is_locked = False
    with checks.that("once the provider consents, the address follows and the alert ends"):
        lab.await_answer(system)
        expect("the route", api.routes[system.address], rack.hosts[2].address)
        wait("the alert ends", lambda: "address-unreachable" not in open_alerts(lab.first), pause=1)
    # Its registration may have lapsed meanwhile.
    lab.phones[system.name].restart()
    lab.move()
    return lab.fail_over()


def forwards_at_host(rack: Rack, checks: Checks) -> None:
    lab = Lab(rack, checks)
    lab.create_behind(lab.first.address)
    system = lab.systems[0]
    for ports in ("tcp 22", "tcp 7100", "tcp 8443", "udp 4789", "udp 4700-4799", "udp 5070"):
        with checks.that(f"a forward of {ports} is refused"):
            before = lab.first.palisade(f"server forward list {system.name}")
            with contextlib.suppress(Failure):
                lab.first.palisade(f"server forward add {system.name} {ports} --at {system.address}")
            expect("the forwards", lab.first.palisade(f"server forward list {system.name}"), before)
    lab.open_offices()
    lab.move()
    with checks.that("`readiness` says that the forwards end with their host"):
        expect("the servers of `forward_at_host`", lab.bound_to_host(), set(lab.phones))
    with checks.that("a removed forward is closed, and the neighbour's stays"), Client(next(lab.addresses), system) as client:
        lab.first.palisade(f"server forward remove {system.name} udp 5060")
        wait("ten requests without an answer", lambda: not any(client.is_answered() for _ in range(10)), SOON, pause=1)
        lab.await_answer(lab.systems[1])


def forwards_that_move(rack: Rack, checks: Checks) -> list[float]:
    lab = Lab(rack, checks)
    address = "203.0.113.7"
    FailoverApi(rack, [address])
    lab.first.palisade(f"network add PUB {address}/32 --routed --on-move {HOOK}")
    lab.create_behind(address)
    lab.routed = {address}
    with checks.that("`readiness` has no objection to the forwards"):
        expect("the servers of `forward_at_host`", lab.bound_to_host(), set())
    return lab.play()


# A lab with a failover returns the seconds until each template's phone rang.
LABS: dict[str, Callable[[Rack, Checks], list[float] | None]] = {
    "span": span, "switch": switch, "bgp": bgp, "single": single,
    "forwards-at-host": forwards_at_host, "forwards-that-move": forwards_that_move,
}


def keep_networks(rack: Rack, folder: Path) -> None:
    script = "ip -details address; ip rule; ip route show table all; ip neighbour; bridge fdb; nft list ruleset"
    for host in rack.hosts:
        if host.machine:
            (folder / f"{host.name}-network.txt").write_text(host.run("sh", "-c", script))


def play(options: argparse.Namespace, checks: Checks) -> None:
    rings: dict[str, list[float]] = {}
    for name in options.labs or LABS:
        print(f"== {name}", flush=True)
        failed_before = len(checks.failed)
        logs = options.dir / "test-networks" / name
        with Rack(options.palisade, options.dir) as rack:
            with checks.that(f"the lab {name} runs to its end"):
                if seconds := LABS[name](rack, checks):
                    rings[name] = seconds
            if failed_before < len(checks.failed):
                rack.keep_logs(logs)
                keep_networks(rack, logs)
                print(f"  logs in {logs}", flush=True)
    for name, seconds in rings.items():
        print(f"from the host's death until a phone rings, {name}: " + ", ".join(f"{template} {at:.1f} s" for template, at in zip(CUSTOMERS, seconds)))
    if {"switch", "bgp"} <= rings.keys():
        print(f"the last phone with BGP beside one switch: {max(rings['bgp']) - max(rings['switch']):+.1f} s (goal: at most +{GOAL} s)")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("labs", nargs="*", metavar="LAB", help=f"{', '.join(LABS)} (default: all)")
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, and for logs of failures")
    options = parser.parse_args()
    checks = Checks()
    if unknown := set(options.labs) - LABS.keys():
        parser.error(f"there is no lab '{unknown.pop()}'; the labs are: {', '.join(LABS)}")
    exit_on_signals()
    try:
        if options.labs != ["span"]:
            for template in CUSTOMERS:
                templates.fetch(options.palisade, template)
        play(options, checks)
    except SetupError as error:
        print(f"cannot run: {error}", file=sys.stderr)
        return 2
    print(f"{checks.passed} checks passed, {len(checks.failed)} failed")
    return 1 if checks.failed else 0


if __name__ == "__main__":
    sys.exit(main())
