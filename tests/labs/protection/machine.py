"""A machine on which Palisade runs beside a telephone system, and what its kernel drops.

The test's code sends from any address of two networks of the router:

    10.0.0.0/8, phones and attackers    switch ──────── eth0  watched
    172.16.0.0/16, the judge              side ──────── side  not watched
"""

import asyncio
import contextlib
import re
import signal
import time
from pathlib import Path

from labs.harness import Host, Lab, Row, SetupError, wait
from labs.harness.line import Line
from labs.harness.phone import Phone
from labs.harness.switch import ip
from labs.protection.waiting import LONG, PATIENCE, unless_dropped

SYSTEM = "198.51.100.10"
SECOND_SYSTEM = "198.51.100.11"
JUDGE = "172.16.255.1"
# These rules add up all sources, so one check would change the limits of the next.
SHARED_RULES = ("account-under-attack", "distributed-guessing")
DROPPING_SETS = "blocked|provisional|soft|narrow|denied|system_ports|around_phones"
# An address, perhaps a system, perhaps a port.
ELEMENT = re.compile(r"(\d+\.\d+\.\d+\.\d+)(?: \. \d+\.\d+\.\d+\.\d+)?(?: \. (\d+))?")


def elements(table: str, sets: str) -> set[tuple[str, str]]:
    """The addresses and ports in these sets of a table of nftables."""
    bodies = re.findall(rf"set (?:{sets})4 \{{(.*?)\n\t\}}", table, re.DOTALL)
    return set(ELEMENT.findall(" ".join(bodies)))


class PbxHost(Host):
    device = "eth0"

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.address = SYSTEM
        self.services = ["serve"]
        self.dropped: set[tuple[str, str]] = set()
        self.spared: set[tuple[str, str]] = set()
        self.next_look = 0.0
        self.looking = asyncio.Lock()

    def make_bridge(self) -> None:
        ip(
            f"link add side up type veth peer name side netns {self.init}",
            "address add 198.51.100.1/24 dev switch",
            "address add 192.0.2.1/30 dev side",
            "route add local 10.0.0.0/8 dev lo",
            # The control is in this network.
            "route add throw 10.77.0.0/24 table local",
            "route add local 172.16.0.0/16 dev lo",
            "route add default via 192.0.2.2 table 7",
            "rule add from 172.16.0.0/16 table 7",
        )
        self.ip(
            "link set eth0 up",
            "link set side up",
            f"address add {SYSTEM}/24 dev eth0",
            f"address add {SECOND_SYSTEM}/24 dev eth0",
            "address add 192.0.2.2/30 dev side",
            "route add default via 198.51.100.1",
            "route add 172.16.0.0/16 via 192.0.2.1",
        )

    def start(self, service: str) -> None:
        earlier = self.captures()
        super().start(service)
        wait("the sensor captures", lambda: earlier < self.captures())
        wait("the firewall enforces", self.enforces)

    def captures(self) -> int:
        log = self.folder / "serve.log"
        return log.read_text().count("capture started") if log.exists() else 0

    def enforces(self) -> bool:
        [row] = self.read("/cluster")["hosts"]
        return (row.get("firewall") or {}).get("mode") == "enforcing"

    def stop(self) -> None:
        self.signal("serve", signal.SIGTERM)

    def restart(self) -> None:
        self.stop()
        self.repair()

    def rows(self, path: str) -> list[Row]:
        return wait(f"the host answers GET {path}", lambda: self.get(path, LONG))["items"]

    def system(self) -> Row:
        """What the host knows of the phones, calls and trunks of the one system that has a name."""
        return self.rows("/endpoints")[0].get("service") or {"phones": None, "calls": None, "trunks": []}

    def rationed(self) -> int:
        """The packets that the kernel dropped because a system counts as flooded."""
        with contextlib.suppress(SetupError):
            counter = self.run("nft", "list counter netdev palisade strangers4")
            return sum(map(int, re.findall(r"packets (\d+)", counter)))
        return 0

    async def drops(self, address: str, port: int | None = None) -> bool:
        """Whether the kernel's sets name the address or this port of it, at any system.

        Asking the server instead would give the sensor more packets to count, and could hide a hole.
        """
        async with self.looking:
            began = time.monotonic()
            if self.next_look <= began:
                # A listing can fail while the table changes.
                with contextlib.suppress(SetupError):
                    table = await asyncio.to_thread(self.run, "nft", "-nn", "list table netdev palisade")
                    self.dropped = elements(table, DROPPING_SETS)
                    self.spared = elements(table, "spared_phones")
                # A large table takes long to list, and is listed less often.
                now = time.monotonic()
                self.next_look = now + min(max(0.15, 4 * (now - began)), 1)
        source = (address, str(port))
        return source in self.dropped or ((address, "") in self.dropped and source not in self.spared)

    async def status_of(self, phone: Phone, seconds: float = PATIENCE, grace: float = 0.8) -> int | None:
        """Has a phone register. This waits only for `grace` once the kernel drops its packets."""
        return await unless_dropped(lambda: self.drops(*phone.line.source), phone.register(LONG), seconds, grace)

    async def admits(self, address: str, account: str, transport: str = "udp") -> bool:
        """Whether a phone on a new port of this address can register."""
        with Line(address, SYSTEM, transport) as line:
            return await self.status_of(Phone.on(line, account)) == 200


def start_host(lab: Lab, rules_off: tuple[str, ...] = ()) -> PbxHost:
    host = lab.cluster(hosts=1, kind=PbxHost, pool=None).host
    assert isinstance(host, PbxHost)
    for rule in rules_off:
        host.palisade(f"settings rule {rule} off")
    return host
