"""A customer's telephone system, its phones and carriers, and what its host says of its calls."""

import contextlib
import itertools
import json
import os
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from labs.calls.call import Call
from labs.harness import TIMEOUT, TOOLS, Cluster, Failure, Host, Row, SetupError, run, sip, wait
from labs.harness.paths import REFERENCE_GUEST
from labs.harness.phone import Phone
from labs.harness.probe import answering

TEMPLATES = ("asterisk", "kamailio")
# The options that make the other kinds of system.
SOURCES = {
    "reference": f"--image {REFERENCE_GUEST} --root-password-stdin",
    "machine": f"--image {TOOLS}/reference-machine --engine qemu --allow-emulation --pool machines",
}
POOL = "6G"
USERS_PASSWORD = "three plain words here"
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
sed -i '/^rtp_symmetric/a t38_udptl = yes\\nt38_udptl_ec = redundancy' pjsip.conf"""
    + ASTERISK_TRUNK,
    "reference": """cd /etc/asterisk
printf 'load = %s.so\\n' app_dial bridge_simple res_pjsip_endpoint_identifier_ip res_pjsip_dtmf_info res_pjsip_messaging >>modules.conf
echo '[startup_commands]' >cli.conf
sed -i '/^rtp_symmetric/a direct_media = no' pjsip.conf
sed -i '/^.phones.$/a exten => _10X,1,Dial(PJSIP/${{EXTEN}})' extensions.conf"""
    + ASTERISK_TRUNK,
    "kamailio": """cd /etc/kamailio
sed -i -e '/^route.AUTHENTICATE/a if (src_ip == 198.19.0.0/16) return;' \\
    -e '/else if (!lookup/i }} else if ($rU =~ "^{prefix}") {{ $rd = "198.19.{place}." + $(rU{{s.substr,7,3}});' kamailio.cfg
systemctl restart rtpengine-daemon kamailio
""",
}


def output_of(host: Host, line: str) -> Any:
    """What a command prints as JSON."""
    return json.loads(host.palisade(f"{line} --format json"))


def texts(messages: list[Row]) -> str:
    return "".join(message["text"] for message in messages)


def inbound_counts(leg: Row) -> list[tuple[int, int]]:
    """The packets and the loss of each stream that has reached the system on this leg."""
    return [(stream["packets"], stream["lost"]) for stream in leg["streams"] if stream["inbound"]]


class System:
    """Its kind is a template, the `reference` guest, that as a `machine`, or `busybox`, which speaks no SIP."""

    def __init__(self, cluster: Cluster, kind: str, customer: str) -> None:
        self.lab = cluster.lab
        self.host = cluster.hosts[0]
        self.kind = kind
        self.customer = customer
        self.name = f"{customer}-pbx"
        self.index = len(cluster.addresses)
        self.accounts = itertools.cycle(SINGLE)
        self.ipv6_accounts = itertools.cycle(SINGLE_IPV6)
        self.carriers = itertools.cycle(range(100, 250))
        self.is_purged = False

        self.host.palisade(f"customer add {customer}")
        other_ports = self.ports_of_bridge()
        source = SOURCES.get(kind, f"--template {kind}")
        options = f"--customer {customer} --network LAN --memory 768M --grace 10 {source}"
        self.address = cluster.add_server(self.name, options, "Vb7-kq2-Lm9x", is_watched=False)
        self.ipv6 = f"fd77::{self.address.rpartition('.')[2]}"
        [self.port] = self.ports_of_bridge() - other_ports
        if kind in TEMPLATES:
            self.follow_priority()
            self.add_ipv6()
            self.add_accounts()
        if kind != "busybox":
            self.await_sip()
        # The machine is not watched, since it has no route to the outside.
        if kind in SET_UP:
            self.reconfigure(SET_UP[kind].format(prefix=CARRIER_PREFIX, place=self.index))
        wait(f"the port of {self.name} counts audio", self.has_classifier)

    def ports_of_bridge(self) -> set[str]:
        links = json.loads(self.host.run("ip", "-json", "link", "show", "master", "br0"))
        return {link["ifname"] for link in links if not link["ifname"].startswith("probe")}

    def follow_priority(self) -> None:
        """A nice value does not reach a container's control group, so a favoured lab would starve its own servers."""
        groups = Path(f"/proc/{self.host.first_process(self.name)}/cgroup").read_text()
        for group in set(re.findall(r":(/.*lxc\.payload[^/\n]*)", groups)):
            usual_weights = {
                Path(f"/sys/fs/cgroup/cpu{group}/cpu.shares"): 1024,
                Path(f"/sys/fs/cgroup{group}/cpu.weight"): 100,
            }
            for file, usual in usual_weights.items():
                if file.exists():
                    file.write_text(str(round(usual * 1.25 ** -os.nice(0))))

    def add_ipv6(self) -> None:
        self.host.palisade(f"server address add {self.name} --network LAN6 --address {self.ipv6}")
        show = ("nsenter", f"--target={self.host.first_process(self.name)}", "--net", "ip", "address", "show")
        wait("the IPv6 address is usable", lambda: self.ipv6 in run(*show, "-tentative"))

    def add_accounts(self) -> None:
        lines = [f"{account} {sip.password_of(account)}\n" for account in (*OFFICE, *SINGLE, *SINGLE_IPV6)]
        self.inside("tee", f"/etc/{self.kind}/accounts", stdin="".join(lines))

    def has_classifier(self) -> bool:
        filters = [self.host.run("tc", "filter", "show", "dev", self.port, way) for way in ("ingress", "egress")]
        return all(CLASSIFIER in listed for listed in filters)

    def await_sip(self) -> None:
        wait(f"{self.name} answers", lambda: answering([self.address], 1), 3 * TIMEOUT, pause=0.5)
        if self.kind in ("asterisk", "reference"):
            self.inside("asterisk", "-rx", "core waitfullybooted")

    def reconfigure(self, script: str) -> None:
        """Runs a shell script that restarts its service. The phone outside watches it from then on."""
        self.lab.probe.forget(self.name)
        self.inside("sh", "-e", stdin=script)
        self.await_sip()
        self.lab.watch(self.name, self.address)

    def inside(self, *words: str, stdin: str = "") -> str:
        return self.host.inside(self.name, *words, stdin=stdin)

    def purge(self) -> None:
        """Removes its customer with all that he has."""
        if not self.is_purged:
            self.is_purged = True
            self.lab.probe.forget(self.name)
            self.host.palisade(f"customer remove {self.customer} --purge --yes")
            wait(f"{self.name} is gone", lambda: self.port not in self.ports_of_bridge())

    def phone(self) -> Phone:
        """The next phone that has an address to itself."""
        account = next(self.accounts)
        return Phone(self.address, str(account), f"198.18.{self.index}.{account % 1000}", sip.password_of(account))

    def ipv6_phone(self) -> Phone:
        account = next(self.ipv6_accounts)
        address = f"2001:db8:{self.index + 1}:{account}::1"
        run("ip", "address", "replace", address, "dev", "lo", "nodad")
        return Phone(self.ipv6, str(account), address, sip.password_of(account))

    def desk(self, account: int, office: int = 0) -> Phone:
        """A phone that shares its office's address."""
        address = f"198.18.{self.index}.{250 + office}"
        return Phone(self.address, str(account), address, sip.password_of(account), 5000 + account)

    def carrier(self) -> Phone:
        """The next line of a carrier, which also has an address to itself."""
        last = next(self.carriers)
        return Phone(self.address, f"{CARRIER_PREFIX}{last}", f"198.19.{self.index}.{last}", None)

    def calls(self, options: str = "--limit 500") -> list[Row]:
        return output_of(self.host, f"server calls {self.name} {options}")

    def trace(self, options: str) -> list[Row]:
        return output_of(self.host, f"server trace {self.name} {options}")

    def gaps(self) -> list[Row]:
        return self.host.read(f"/calls?vps={self.name}")["gaps"]

    def ended(self) -> dict[str, Row]:
        """The ended calls among the newest 200, by the caller's Call-ID."""
        rows = self.host.read(f"/calls?vps={self.name}&limit=200")["items"]
        return {row["legs"][0]["call_id"]: row for row in rows if row["state"] not in ("ringing", "talking")}

    def records(self, calls: Sequence[Call]) -> list[Row]:
        """The final record of each of these calls."""
        time.sleep(FINAL_AFTER)
        with contextlib.suppress(Failure):
            wait("the records", lambda: {call.call_id for call in calls} <= self.ended().keys(), 30, pause=1)
        rows = self.ended()
        missing = [f"{call.kind} {call.call_id}" for call in calls if call.call_id not in rows]
        assert not missing, f"{len(missing)} of {len(calls)} calls are not listed as ended: {missing[:5]}"
        return [rows[call.call_id] for call in calls]

    @contextlib.contextmanager
    def captured(self, file: Path, *options: str) -> Iterator[int]:
        """Captures at its port, where the classifier counts. Yields the process id of tcpdump."""
        on_host = ["nsenter", f"--target={self.host.init}", "--net"]
        output = ["-Z", "root", "-B", "65536", "--time-stamp-precision=nano", "-w", str(file)]
        command = [*on_host, "tcpdump", "-i", self.port, *output, *options]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as tcpdump:
            assert tcpdump.stderr
            try:
                summary = tcpdump.stderr.readline()
                yield tcpdump.pid
                # The kernel hands over a buffer that is not full after a second.
                time.sleep(1.5)
            finally:
                tcpdump.send_signal(signal.SIGINT)
                summary += tcpdump.stderr.read()
        if "\n0 packets dropped by kernel" not in summary:
            raise SetupError(f"the capture is not whole: {summary}")


# The fixture `add_system`. Its arguments are the kind and the customer.
AddSystem = Callable[[str, str], System]
