"""One host with its customers' telephone systems. Peers reach them through the switch of a rack.

    phones    198.18.N.x, 2001:db8:N:x::1 ─┐
    carriers  198.19.N.x                  ─┴─ switch ── h1 ── server N  10.77.0.(20 + N), fd77::(20 + N)
"""

import contextlib
import itertools
import json
import os
import random
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import sip
import templates
from checks import Checks, expect
from peers import Call, Peer
from rack import (
    TESTS,
    TIMEOUT,
    Failure,
    Host,
    Rack,
    Row,
    SetupError,
    answering,
    run,
    wait,
)

TOOLS = TESTS.parent / "target/tools"
SYSTEMS = ("asterisk", "kamailio")
POOL = "6G"
PASSWORD = "three plain words here"
CLASSIFIER = "palisade_audio"
# A carrier's number is this prefix, followed by the last part of its address in three digits.
CARRIER_PREFIX = "0305550"
# The accounts of an office, those with an IPv4 address each, and those with an IPv6 address each.
OFFICE = range(100, 110)
SINGLE = range(1001, 1241)
SINGLE_IPV6 = range(2001, 2021)
# Seconds after a call's end at which its statistics are final.
FINAL_AFTER = 7
ASTERISK_TRUNK = """
cat >>pjsip.conf <<'END'
[carrier](phone)
media_encryption = no
[carrier]
type = identify
endpoint = carrier
match = 198.19.0.0/16
END
sed -i '/^.phones.$/a exten => _{prefix}X.,1,Dial(PJSIP/carrier/sip:${{EXTEN}}@198.19.{place}.${{EXTEN:-3}})' extensions.conf
systemctl restart asterisk
"""
# Shell scripts that give each kind of server a trunk, and the template of Asterisk T.38.
SET_UP = {
    "asterisk": """cd /etc/asterisk
printf 'load = %s.so\\n' res_pjsip_t38 res_pjsip_messaging >>modules.conf
printf '[general]\\nudptlstart = 4000\\nudptlend = 4999\\n' >udptl.conf
sed -i '/^rtp_symmetric/a t38_udptl = yes\\nt38_udptl_ec = redundancy' pjsip.conf""" + ASTERISK_TRUNK,
    "reference": """cd /etc/asterisk
printf 'load = %s.so\\n' app_dial bridge_simple res_pjsip_endpoint_identifier_ip res_pjsip_dtmf_info res_pjsip_messaging >>modules.conf
echo '[startup_commands]' >cli.conf
sed -i '/^rtp_symmetric/a direct_media = no' pjsip.conf
sed -i '/^.phones.$/a exten => _10X,1,Dial(PJSIP/${{EXTEN}})' extensions.conf""" + ASTERISK_TRUNK,
    "kamailio": """cd /etc/kamailio
sed -i -e '/^route.AUTHENTICATE/a if (src_ip == 198.19.0.0/16) return;' \\
    -e '/else if (!lookup/i }} else if ($rU =~ "^{prefix}") {{ $rd = "198.19.{place}." + $(rU{{s.substr,7,3}});' kamailio.cfg
systemctl restart rtpengine-daemon kamailio
""",
}


def note(text: str) -> None:
    """Prints a measurement with the machine's load, since a busy machine has real jitter."""
    print(f"          {text} (load {os.getloadavg()[0]:.1f})", flush=True)


def require(is_true: object, otherwise: str) -> None:
    if not is_true:
        raise Failure(otherwise)


def eventually(what: str, seen: Callable[[], object], wanted: object) -> None:
    try:
        wait(what, lambda: seen() == wanted, TIMEOUT / 2, pause=1)
    except Failure:
        expect(what, seen(), wanted)


class Server:
    """A customer's server: a template, the reference guest, or that as a `machine`."""

    def __init__(self, lab: "ProviderLab", kind: str, customer: str) -> None:
        self.lab = lab
        self.kind = kind
        self.customer = customer
        self.name = f"{customer}-pbx"
        self.index = len(lab.addresses)
        host = lab.host
        self.accounts, self.ipv6_accounts, self.carriers = map(itertools.cycle, (SINGLE, SINGLE_IPV6, range(100, 250)))
        source = {"reference": f"--image {TOOLS}/reference-guest --root-password-stdin",
                  "machine": f"--image {TOOLS}/reference-machine --engine qemu --allow-emulation --pool machines"}
        host.palisade(f"customer add {customer}")
        before = lab.ports()
        self.address = lab.create(self.name, f"--customer {customer} --network LAN --memory 768M --grace 10 "
                                  f"{source.get(kind, f'--template {kind}')}", "Vb7-kq2-Lm9x")
        [self.port] = lab.ports() - before
        self.ipv6 = f"fd77::{self.address.rpartition('.')[2]}"
        if kind in SYSTEMS:
            self.follow_priority()
            host.palisade(f"server address add {self.name} --network LAN6 --address {self.ipv6}")
            in_its_network = ("nsenter", f"--target={host.first_process(self.name)}", "--net")
            wait("the IPv6 address is usable", lambda: self.ipv6 in run(*in_its_network, "ip", "address", "show", "-tentative"))
            host.inside(self.name, "tee", f"/etc/{kind}/accounts", stdin="".join(
                f"{account} {sip.password_of(account)}\n" for account in (*OFFICE, *SINGLE, *SINGLE_IPV6)))
        if kind != "busybox":
            self.await_sip()
        if kind in SET_UP:
            host.inside(self.name, "sh", "-e", stdin=SET_UP[kind].format(prefix=CARRIER_PREFIX, place=self.index))
            self.await_sip()

    def follow_priority(self) -> None:
        """A nice value does not reach a container's control group, so a favoured lab would starve its own servers."""
        groups = Path(f"/proc/{self.lab.host.first_process(self.name)}/cgroup").read_text()
        for group in set(re.findall(r":(/.*lxc\.payload[^/\n]*)", groups)):
            for file, usual in ((Path(f"/sys/fs/cgroup/cpu{group}/cpu.shares"), 1024), (Path(f"/sys/fs/cgroup{group}/cpu.weight"), 100)):
                if file.exists():
                    file.write_text(str(round(usual * 1.25 ** -os.nice(0))))

    def await_sip(self) -> None:
        wait(f"{self.name} answers", lambda: answering([self.address], 1), 3 * TIMEOUT, pause=0.5)
        if self.kind in ("asterisk", "reference"):
            self.lab.host.inside(self.name, "asterisk", "-rx", "core waitfullybooted")

    def await_classifier(self) -> None:
        wait(f"the port of {self.name} counts audio", lambda: all(
            CLASSIFIER in self.lab.host.run("tc", "filter", "show", "dev", self.port, way) for way in ("ingress", "egress")))

    def phone(self, is_ipv6: bool = False) -> Peer:
        """The next phone that has an address to itself."""
        account = next(self.ipv6_accounts if is_ipv6 else self.accounts)
        if not is_ipv6:
            return Peer(self.address, str(account), f"198.18.{self.index}.{account % 1000}", sip.password_of(account))
        address = f"2001:db8:{self.index + 1}:{account}::1"
        run("ip", "address", "replace", address, "dev", "lo", "nodad")
        return Peer(self.ipv6, str(account), address, sip.password_of(account))

    def desk(self, account: int, office: int = 0) -> Peer:
        """A phone that shares its office's address."""
        return Peer(self.address, str(account), f"198.18.{self.index}.{250 + office}", sip.password_of(account), 5000 + account)

    def carrier(self) -> Peer:
        last = next(self.carriers)
        return Peer(self.address, f"{CARRIER_PREFIX}{last}", f"198.19.{self.index}.{last}", None)

    def calls(self, options: str = "--limit 500") -> list[Row]:
        return self.lab.rows(f"server calls {self.name} {options}")

    def trace(self, options: str) -> list[Row]:
        return self.lab.rows(f"server trace {self.name} {options}")

    def gaps(self) -> list[Row]:
        return self.lab.host.read(f"/calls?vps={self.name}")["gaps"]

    def ended(self) -> dict[str, Row]:
        """The ended calls among the newest 200, by the caller's Call-ID."""
        rows = self.lab.host.read(f"/calls?vps={self.name}&limit=200")["items"]
        return {row["legs"][0]["call_id"]: row for row in rows if row["state"] not in ("ringing", "talking")}

    def records(self, calls: list[Call]) -> list[Row]:
        """The final record of each of these calls."""
        time.sleep(FINAL_AFTER)
        with contextlib.suppress(Failure):
            wait("the records", lambda: {call.call_id for call in calls} <= self.ended().keys(), 30, pause=1)
        rows = self.ended()
        missing = [f"{call.kind} {call.call_id}" for call in calls if call.call_id not in rows]
        require(not missing, f"{len(missing)} of {len(calls)} calls are not listed as ended: {missing[:5]}")
        return [rows[call.call_id] for call in calls]

    @contextlib.contextmanager
    def captured(self, file: Path, *options: str) -> Iterator[int]:
        """Captures at the server's port, where the classifier counts. Yields the process id of
        tcpdump.
        """
        command = ["nsenter", f"--target={self.lab.host.init}", "--net", "tcpdump", "-i", self.port, "-Z", "root", "-B", "65536",
                   "--time-stamp-precision=nano", "-w", file, *options]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as tcpdump:
            try:
                output = tcpdump.stderr.readline()
                yield tcpdump.pid
                # The kernel hands over a buffer that is not full after a second.
                time.sleep(1.5)
            finally:
                tcpdump.send_signal(signal.SIGINT)
                output += tcpdump.stderr.read()
        if "\n0 packets dropped by kernel" not in output:
            raise SetupError(f"the capture is not whole: {output}")


class ProviderLab(Rack):
    host: Host
    # A short run has fewer calls of each kind.
    is_brief = False

    def __init__(self, program: Path, parent: Path, seed: int) -> None:
        super().__init__(program, parent)
        self.checks = Checks()
        self.chance = random.Random(seed)
        self.logs = parent.resolve() / "test-calls"
        self.servers: dict[str, Server] = {}

    def open(self) -> None:
        self.add_switch()
        run("ip", "-batch", "-", stdin="""link set switch type bridge mcast_snooping 0
            address add fd77::fe/64 dev switch nodad
            route add local 198.18.0.0/15 dev lo""")
        # Like a router, the switch sends neighbour requests from its own address.
        Path("/proc/sys/net/ipv4/conf/switch/arp_announce").write_text("2")
        self.host = self.add_host(POOL)
        self.host.palisade("network add LAN6 fd77::/64 --bridge br0 --gateway fd77::fe")

    def ports(self) -> set[str]:
        links = json.loads(self.host.run("ip", "-json", "link", "show", "master", "br0"))
        return {link["ifname"] for link in links if not link["ifname"].startswith("probe")}

    def server(self, kind: str, customer: str = "") -> Server:
        """The customer's server, which is made when it is first needed."""
        customer = customer or kind
        if customer not in self.servers:
            if kind in SYSTEMS and all(other.kind != kind for other in self.servers.values()):
                templates.give(self.host, kind)
            self.servers[customer] = Server(self, kind, customer)
            self.servers[customer].await_classifier()
        return self.servers[customer]

    def remove_customer(self, server: Server) -> None:
        self.host.palisade(f"customer remove {server.customer} --purge --yes")
        wait(f"{server.name} is gone", lambda: server.port not in self.ports())

    def command(self, line: str, seconds: int = TIMEOUT) -> list[str]:
        return self.host.enter("timeout", seconds, self.program, *line.split(), "--config", self.host.configuration)

    def rows(self, line: str) -> list[Row]:
        return json.loads(self.host.palisade(f"{line} --format json"))

    def keep(self, name: str, evidence: object) -> Path:
        self.logs.mkdir(exist_ok=True)
        (file := self.logs / f"{name}.json").write_text(json.dumps(evidence, indent=1))
        return file

    @contextlib.contextmanager
    def losing(self, percent: int, *ends: str) -> Iterator[None]:
        """The switch drops this share of the audio whose `dport` or `sport` is a server's."""
        self.drop(*(f"udp {end} 10000-20000 numgen random mod 100 < {percent}" for end in ends))
        try:
            yield
        finally:
            run("nft", "flush table bridge rack")
