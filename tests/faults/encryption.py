#!/usr/bin/env python3
"""Records a tunnelled call between two hosts with public addresses, while its tunnel is encrypted and its keys rotate.

    tests/faults/encryption.py --palisade target/release/palisade

Needs root. The labs `ipv4`, `ipv6` and `cluster` run under Debian's kernel, in an emulated machine. Before them, the lab `lacking`
runs under this machine's kernel, if that has no WireGuard.
Exits with 1 if the product fails, and with 2 if the test cannot run.
"""

import argparse
import base64
import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from checks import Checks, expect
from debian_kernel import run_under_debian
from providers import TUNNEL_PORT, tunnel_head, tunnels
from rack import (
    GATEWAY,
    Failure,
    Host,
    Rack,
    Row,
    SetupError,
    command_of,
    exit_on_signals,
    inside,
    run,
    wait,
)
from span import Endpoint, echoes

# This was the range of the relays for 6to4: it is public, and no machine uses it.
PUBLIC = "192.88.99."
PUBLIC6 = "2002:c058:6300::"
LANE_PORTS = (4787, 4788)
VOICE = b"Nothing of this call may be seen on the wire. "
EXPEDITED = 46
ALL_FRAMES = 3
PACKETS_A_SECOND = 10
# Encrypted, a packet of the call has this many bytes of UDP, and no other packet has.
RTP_BYTES = 172
ENCRYPTED_BYTES = 296
GUEST_PORT = "veth012345"
# Passes each line to the engine service, which answers only the processes of its own host.
CLIENT = """import os, socket, sys
os.chdir(sys.argv[1])
for line in sys.stdin:
    with socket.socket(socket.AF_UNIX) as service:
        service.connect("orders.sock")
        service.sendall(line.encode())
        print(service.makefile().readline().strip(), flush=True)
"""
CLOSED_PORTS = f"udp dport {LANE_PORTS[0]}-{LANE_PORTS[1]}"


class PublicHost(Host):
    device = "eth0"

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.address = f"{PUBLIC}{number}"

    def make_bridge(self) -> None:
        self.run("ip", "-batch", "-", stdin=f"""link set eth0 up
            address add {self.address}/24 dev eth0
            route add default via {GATEWAY} dev eth0 onlink""")
        self.run("sysctl", "net.ipv4.conf.all.rp_filter=1")


class PublicHost6(Host):
    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.address = f"{PUBLIC6}{number}"

    def make_bridge(self) -> None:
        self.run("ip", "-batch", "-", stdin=f"link set eth0 up\naddress add {self.address}/64 dev eth0 nodad")


class Pair:
    """Two hosts with only their engine services, since whole ones are too slow where the processor is emulated.

    This class stands in for the log: it tells each service what the other has reported, as `plan/routing.rs` does."""

    def __init__(self, rack: Rack, kind: type[Host]) -> None:
        rack.add_switch()
        rack.hosts = self.hosts = [kind(rack.program, rack.folder, number) for number in (1, 2)]
        self.encrypts = False
        self.generation = 0
        self.seen: dict[int, Row] = {host.number: {"keys": [], "tunnels": []} for host in self.hosts}
        self.silent: set[int] = set()
        self.clients: dict[int, subprocess.Popen[str]] = {}
        for host in self.hosts:
            host.folder.mkdir()
            host.boot()
            host.start("engines")
            command = host.enter(sys.executable, "-c", CLIENT, host.engines)
            self.clients[host.number] = rack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.places = [self.add_guest(rack, host) for host in self.hosts]

    def add_guest(self, rack: Rack, host: Host) -> Endpoint:
        """A network namespace on a bridge like those that the service makes."""
        guest = subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE)
        rack.callback(guest.communicate)
        wait("the guest has its namespace", lambda: command_of(guest.pid)[:1] == ["cat"])
        address = f"10.1.0.1{host.number}"
        host.run("ip", "-batch", "-", stdin="link add pal-inside type bridge\nlink set pal-inside alias made-by-palisade up")
        self.report(host)
        mtu = json.loads(host.run("ip", "-json", "link", "show", "pal-inside"))[0]["mtu"]
        with inside(guest.pid):
            run("ip", "-batch", "-", stdin=f"""link add eth0 mtu {mtu} up type veth peer name {GUEST_PORT} mtu {mtu} netns {host.init}
                address add {address}/24 dev eth0""")
        host.run("ip", "link", "set", GUEST_PORT, "master", "pal-inside", "up")
        return Endpoint(guest.pid, address)

    def lane_of(self, number: int) -> str | None:
        return next((end["lane"] for end in self.seen[number]["tunnels"]), None)

    def generations(self) -> set[int]:
        return {key["generation"] for seen in self.seen.values() for key in seen["keys"]}

    def report(self, host: Host) -> None:
        other = 3 - host.number
        network = {"bridge": "pal-inside", "tunnel": 1, "range": "10.1.0.0/24", "is_routed": False, "servers": []}
        routing: Row = {"host": host.number, "host_name": host.name, "peers": [(member.number, member.address) for member in self.hosts],
                        "networks": [network], "masqueraded": [], "forwarded": [], "claims": [], "hooks": []}
        if self.encrypts:
            peer = {"host": other, "keys": self.seen[other]["keys"], "lane": self.lane_of(other), "refuses_clear": self.is_encrypted()}
            routing["encryption"] = {"generation": max([self.generation, *self.generations()]), "peers": [peer]}
        client = self.clients[host.number]
        print(json.dumps({"Order": {"Route": routing}}), file=client.stdin, flush=True)
        result = json.loads(next(client.stdout or iter(())))["Result"]
        expect("the refusal", result.get("Err"), None)
        report = result["Ok"]["Routed"]
        expect(f"the problem of {host.name}", report["problem"], None)
        self.seen[host.number] = report["encryption"]
        self.silent = self.silent - {other} | set(report["silent"])

    def is_encrypted(self) -> bool:
        return all(self.lane_of(host.number) for host in self.hosts)

    def until(self, what: str, reached: Callable[[], object]) -> None:
        def after_reports() -> object:
            for host in self.hosts:
                self.report(host)
            return reached()

        wait(what, after_reports, pause=1)

    def go_on(self, seconds: int) -> None:
        end = time.monotonic() + seconds
        self.until("the time passes", lambda: end < time.monotonic())

    def await_encryption(self) -> None:
        self.until("both hosts encrypt", self.is_encrypted)
        self.go_on(1)


@dataclass
class Packet:
    """A packet on the wire. Only a whole datagram or its first fragment has a port."""

    tos: int
    is_fragment: bool
    port: int | None
    body: bytes

    @classmethod
    def read(cls, packet: bytes) -> "Packet":
        if packet[0] >> 4 == 4:
            tos = packet[1]
            protocol = packet[9]
            body = packet[20:]
            is_fragment = int.from_bytes(packet[6:8]) & 0x3FFF != 0
        else:
            tos = int.from_bytes(packet[:2]) >> 4 & 0xFF
            protocol = packet[6]
            body = packet[40:]
            is_fragment = protocol == socket.IPPROTO_FRAGMENT
        return cls(tos, is_fragment, int.from_bytes(body[2:4]) if protocol == socket.IPPROTO_UDP else None, body)


class Call:
    """Numbered packets of RTP in both directions between two servers."""

    def __init__(self, endpoints: list[Endpoint]) -> None:
        self.ends = [endpoint.open() for endpoint in endpoints]
        for end, endpoint in zip(self.ends, endpoints, strict=True):
            end.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, EXPEDITED << 2)
            end.bind((endpoint.address, 10000))
            end.setblocking(False)
        self.targets = [(endpoint.address, 10000) for endpoint in reversed(endpoints)]
        self.sent = 0
        self.received: list[set[int]] = [set(), set()]
        self.has_ended = threading.Event()
        self.talker = threading.Thread(target=self.talk, daemon=True)
        self.talker.start()

    def talk(self) -> None:
        while not self.has_ended.wait(1 / PACKETS_A_SECOND):
            packet = (b"\x80\x08\0\0" + self.sent.to_bytes(4, "big") + b"call" + 4 * VOICE)[:RTP_BYTES]
            for end, target, received in zip(self.ends, self.targets, self.received, strict=True):
                with contextlib.suppress(OSError):
                    end.sendto(packet, target)
                with contextlib.suppress(OSError):
                    while True:
                        received.add(int.from_bytes(end.recv(RTP_BYTES)[4:8], "big"))
            self.sent += 1

    def go_on(self, seconds: int) -> None:
        """Returns once both ends have received that much more audio."""
        number = self.sent + seconds * PACKETS_A_SECOND
        wait("both ends hear the call", lambda: all(number <= max(received.copy(), default=0) for received in self.received))

    @contextlib.contextmanager
    def losing(self, most: int = 0) -> Iterator[None]:
        first = self.sent
        yield
        self.go_on(1)
        numbers = set(range(first, self.sent))
        self.go_on(1)
        lost = sum(len(numbers - received.copy()) for received in self.received)
        print(f"          {lost} of {2 * len(numbers)} packets were lost", flush=True)
        if most < lost:
            raise Failure(f"{lost} packets of the call were lost")

    def end(self) -> None:
        self.has_ended.set()
        self.talker.join()
        for end in self.ends:
            end.close()


@contextlib.contextmanager
def recording() -> Iterator[list[Packet]]:
    """The packets that pass the first host's port of the switch, in both directions."""
    packets: list[Packet] = []
    has_ended = threading.Event()

    def record(tap: socket.socket) -> None:
        while not has_ended.is_set():
            with contextlib.suppress(TimeoutError):
                frame = tap.recv(1 << 16)
                if frame[12:14] in (b"\x08\x00", b"\x86\xdd"):
                    packets.append(Packet.read(frame[14:]))

    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as tap:
        tap.bind(("h1", ALL_FRAMES))
        tap.settimeout(0.2)
        recorder = threading.Thread(target=record, args=(tap,))
        recorder.start()
        try:
            yield packets
        finally:
            has_ended.set()
            recorder.join()


def count_clear(packets: list[Packet]) -> int:
    return sum(VOICE[:8] in packet.body or packet.port == TUNNEL_PORT for packet in packets)


def exposure(rack: Rack) -> str:
    """The text of the open alert about clear text."""
    alerts = rack.hosts[0].read("/alerts")["items"]
    return " ".join(f"{alert['text']}; {alert['remedy']}" for alert in alerts if alert["kind"] == "tunnel-exposed" and not alert["ended_at"])


def begin_call(rack: Rack, endpoints: list[Endpoint]) -> Call:
    call = Call(endpoints)
    rack.callback(call.end)
    call.go_on(1)
    return call


def call_through_clear_tunnel(rack: Rack) -> Call:
    """Starts three whole hosts, and a call between two containers."""
    rack.start(kind=PublicHost, has_network=False)
    first = rack.hosts[0]
    # This leaves a clear tunnel, as an earlier version does.
    first.palisade("network tunnels --encrypt never")
    first.palisade("network add INSIDE 10.1.0.0/24")
    endpoints = []
    for host in rack.hosts[:2]:
        name = f"pbx{host.number}"
        address = rack.create(name, "--template busybox --memory 64M --grace 2", host=host.name, on="10.1.0.")
        endpoints.append(Endpoint(host.first_process(name), address))
    return begin_call(rack, endpoints)


def tunnel_states(rack: Rack) -> set[str]:
    return {tunnel["state"] for tunnel in rack.hosts[0].read("/tunnels")["tunnels"]}


def lacking(rack: Rack, checks: Checks) -> None:
    call = call_through_clear_tunnel(rack)
    first = rack.hosts[0]
    with checks.that("without WireGuard a tunnel goes on, and an alert says what it needs"), call.losing():
        first.palisade("network tunnels --encrypt public")
        wait("the alert", lambda: "has no WireGuard in its kernel; boot it" in exposure(rack), pause=1)
        expect("the tunnels", tunnel_states(rack), {"exposed"})
    with checks.that("a new tunnel is refused with the remedy"):
        try:
            output = first.palisade("network add OTHER 10.2.0.0/24")
        except Failure as refusal:
            output = str(refusal)
        expect(output, "has no WireGuard in its kernel; boot it" in output, True)
    with checks.that("control: `--encrypt never` ends the refusal and the alert"):
        first.palisade("network tunnels --encrypt never")
        first.palisade("network add OTHER 10.2.0.0/24")
        wait("the alert ends", lambda: not exposure(rack), pause=1)


def check_changeover(rack: Rack, checks: Checks, pair: Pair, call: Call) -> None:
    second = rack.hosts[1]
    with checks.that("with closed ports the call goes on in clear text"), call.losing():
        rack.drop(CLOSED_PORTS)
        pair.encrypts = True
        pair.until("the hosts have keys", lambda: all(seen["keys"] for seen in pair.seen.values()))
        pair.go_on(8)
        expect("lanes", [pair.lane_of(1), pair.lane_of(2)], [None, None])
    with checks.that("so it does where a host's firewall drops what comes out of WireGuard"), call.losing():
        second.run("nft", 'add table inet own; add chain inet own input { type filter hook input priority 0; }; '
                          'add rule inet own input iifname "palisade-wg*" counter drop')
        rack.mend_links()
        pair.until("the firewall drops a probe", lambda: "packets 0 " not in second.run("nft", "list table inet own"))
        pair.go_on(8)
        expect("lanes", [pair.lane_of(1), pair.lane_of(2)], [None, None])
    with checks.that("the tunnel changes over during the call"), call.losing():
        second.run("nft", "delete table inet own")
        pair.await_encryption()


def takes_clear_frame(rack: Rack) -> bool:
    """Sends a frame for the second host's tunnel from the first host's address, but from the switch."""
    first, second = rack.hosts
    frame = bytes.fromhex("ffffffffffff 0277000000fc 88b5") + os.urandom(46)
    with inside(second.init):
        tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        tap.bind(("palisade-hosts", 0x88B5))
    tap.settimeout(3)
    run("ip", "route", "replace", second.address, "dev", "switch")
    with tap, Endpoint(os.getpid(), first.address).open() as sender, contextlib.suppress(TimeoutError):
        sender.setsockopt(socket.IPPROTO_IP, socket.IP_TRANSPARENT, 1)
        sender.bind((first.address, 0))
        sender.sendto(tunnel_head(tunnels(second)["palisade-hosts"]) + frame, (second.address, TUNNEL_PORT))
        return tap.recv(100) == frame
    return False


def kernel_keys(rack: Rack, kind: str = "public-key") -> set[str]:
    return {line.split()[1] for host in rack.hosts for line in host.run("wg", "show", "all", kind).splitlines()}


def last_handshakes(rack: Rack) -> list[str]:
    """The last handshakes of the odd key slot. WireGuard makes one by itself only after two
    minutes.
    """
    return [host.run("wg", "show", "palisade-wg1", "latest-handshakes") for host in rack.hosts]


def check_wire(rack: Rack, checks: Checks, pair: Pair, call: Call) -> None:
    is_ipv6 = ":" in rack.hosts[0].address
    mtu = 1430 if is_ipv6 else 1450
    with recording() as packets:
        with checks.that("packets of the full size pass at the first attempt, and so do longer ones"):
            for size in (mtu - 80, mtu - 60, mtu - 59, mtu, 3000):
                expect(f"{size} bytes come back", echoes(pair.places[0], pair.places[1], size, seconds=10), True)
        with checks.that("all keys are replaced during the call"), call.losing():
            before = kernel_keys(rack)
            pair.generation = 3
            pair.until("no key is left", lambda: pair.generations() == {2, 3})
            pair.until("both hosts use the newest", lambda: pair.lane_of(1) == pair.lane_of(2) == "Odd")
            expect("new keys", len(kernel_keys(rack) - before), 4)
        with checks.that("the engine services restart during the call, and end no session"), call.losing():
            before = kernel_keys(rack)
            handshakes = last_handshakes(rack)
            for host in rack.hosts:
                host.signal("engines", signal.SIGKILL)
                host.start("engines")
            pair.go_on(3)
            expect("keys", kernel_keys(rack), before)
            expect("handshakes", last_handshakes(rack), handshakes)
    encrypted = [packet for packet in packets if packet.port in LANE_PORTS]
    audio = [packet for packet in encrypted if len(packet.body) == ENCRYPTED_BYTES + 16 * is_ipv6]
    print(f"          {len(packets)} packets were recorded, {len(audio)} of them of the call", flush=True)
    with checks.that("meanwhile no byte of the call was on the wire"):
        expect("clear packets", count_clear(packets), 0)
        expect("ports of the call", {packet.port for packet in audio}, set(LANE_PORTS))
    with checks.that("its packets had the mark for voice, and the long ones had none"):
        expect("marks", {packet.tos for packet in audio}, {EXPEDITED << 2})
        expect("other marks", {packet.tos for packet in packets if len(packet.body) > 1000}, {0})
    with checks.that("only IPv6 had fragments on the wire"):
        expect("fragments", any(packet.is_fragment for packet in packets), is_ipv6)


def check_no_way_back(rack: Rack, checks: Checks, pair: Pair, call: Call) -> None:
    first = rack.hosts[0]
    with checks.that("a clear frame is refused"):
        expect("the frame is taken", takes_clear_frame(rack), False)
    with checks.that("closed ports, a flush of nftables and lost devices bring no clear text back"):
        with recording() as packets:
            rack.drop(CLOSED_PORTS)
            pair.until("the tunnel is silent", lambda: pair.silent)
            pair.go_on(15)
            rack.mend_links()
            call.go_on(1)
            first.run("nft", "flush ruleset")
            wait("the rules are back", lambda: first.run("nft", "list tables"))
            first.signal("engines", signal.SIGKILL)
            first.run("ip", "-batch", "-", stdin="link delete palisade-wg0\nlink delete palisade-wg1")
            # The service gets no input from the log, as after a boot.
            first.start("engines")
            call.go_on(2)
        expect("clear packets", count_clear(packets), 0)
    with checks.that("no log and no report has a private key"):
        text = json.dumps(pair.seen) + "".join((host.folder / "engines.log").read_text() for host in rack.hosts)
        keys = [base64.b64decode(key) for key in kernel_keys(rack, "private-key")]
        forms = [form for key in keys for form in (key.hex(), base64.b64encode(key).decode(), str(list(key))[1:-1])]
        expect("forms of a key", (len(keys), sum(form in text for form in forms)), (4, 0))


def encrypted(kind: type[Host], rack: Rack, checks: Checks) -> None:
    pair = Pair(rack, kind)
    call = begin_call(rack, pair.places)
    second = rack.hosts[1]
    with checks.that("control: a clear tunnel shows the call, and takes a clear frame"):
        with recording() as packets:
            call.go_on(2)
        expect("the call is seen", any(VOICE in packet.body for packet in packets), True)
        expect("the frame is taken", takes_clear_frame(rack), True)
    check_changeover(rack, checks, pair, call)
    check_wire(rack, checks, pair, call)
    check_no_way_back(rack, checks, pair, call)
    program = shutil.which("wg")
    with checks.that("a host that loses `wg` keeps its tunnel, and encrypts again when it is back"):
        # Only this host's namespace has the mount.
        second.run("mount", "--bind", "/dev/null", program)
        pair.until("the lack is known", lambda: pair.seen[2]["lack"] == "Program" and not pair.lane_of(1))
        call.go_on(2)
        with call.losing():
            second.run("umount", program)
            pair.await_encryption()
    with checks.that("turning encryption off leaves no device and no rule"):
        pair.encrypts = False
        pair.go_on(1)
        call.go_on(1)
        rest = second.run("sh", "-c", "ip link; ip rule; ip -6 rule; nft list ruleset")
        expect("what is left", [line for line in rest.splitlines() if "palisade-wg" in line or "lookup 7103" in line], [])


def cluster(rack: Rack, checks: Checks) -> None:
    """Whole hosts, which exchange their keys through the log."""
    call = call_through_clear_tunnel(rack)
    first = rack.hosts[0]
    with checks.that("control: the clear tunnel shows the call"):
        with recording() as packets:
            call.go_on(2)
        expect("the call is seen", any(VOICE in packet.body for packet in packets), True)
    with checks.that("with the default setting, the hosts change over during the call"), call.losing():
        first.palisade("network tunnels --encrypt public")
        wait("all tunnels are encrypted", lambda: tunnel_states(rack) == {"encrypted"}, pause=2)
    with recording() as packets, checks.that("they replace all keys during the call"), call.losing():
        before = kernel_keys(rack)
        first.palisade("network tunnels --rotate")
        wait("no old key is left", lambda: before.isdisjoint(kernel_keys(rack)), pause=2)
        expect("the tunnels", tunnel_states(rack), {"encrypted"})
    audio = [packet for packet in packets if packet.port in LANE_PORTS and len(packet.body) == ENCRYPTED_BYTES]
    print(f"          {len(packets)} packets were recorded, {len(audio)} of them of the call", flush=True)
    with checks.that("meanwhile no byte of the call was on the wire"):
        expect("clear packets", count_clear(packets), 0)
        expect("the call was recorded", bool(audio), True)


LABS: dict[str, Callable[[Rack, Checks], None]] = {
    "lacking": lacking, "ipv4": partial(encrypted, PublicHost), "ipv6": partial(encrypted, PublicHost6), "cluster": cluster}


def has_wireguard() -> bool:
    return subprocess.run(["unshare", "--net", "ip", "link", "add", "type", "wireguard"], stderr=subprocess.DEVNULL, check=False).returncode == 0


def play(options: argparse.Namespace) -> int:
    checks = Checks()
    for name in options.labs:
        print(f"== {name}, under Linux {os.uname().release}", flush=True)
        failed_before = len(checks.failed)
        logs = options.dir / "test-encryption"
        with Rack(options.palisade, logs / "scratch") as rack:
            with checks.that(f"the lab {name} runs to its end"):
                LABS[name](rack, checks)
            if failed_before < len(checks.failed):
                for host in rack.hosts:
                    state = host.run("sh", "-c", "cat $0/*.log; ip address; ip rule; ip route show table all; nft list ruleset", host.folder)
                    (logs / f"{name}-{host.name}.txt").write_text(state)
                print(f"  logs in {logs}", flush=True)
    print(f"{checks.passed} checks passed, {len(checks.failed)} failed", flush=True)
    return 1 if checks.failed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, the kernel, and logs of failures")
    parser.add_argument("--labs", nargs="+", choices=LABS, help="run only these labs, under this machine's kernel")
    options = parser.parse_args()
    options.dir = options.dir.resolve()
    exit_on_signals()
    try:
        if not shutil.which("wg"):
            raise SetupError("wg is missing: install wireguard-tools")
        if options.labs:
            return play(options)
        command = [sys.executable, "-B", __file__, "--palisade", str(options.palisade.resolve()), "--dir", str(options.dir), "--labs"]
        here = 0 if has_wireguard() else subprocess.run([*command, "lacking"], check=False).returncode
        return max(here, run_under_debian([*command, "ipv4", "ipv6", "cluster"], options.dir / "debian-kernel", options.dir / "test-encryption"))
    except SetupError as error:
        print(f"cannot run: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
