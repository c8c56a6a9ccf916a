#!/usr/bin/env python3
"""Records a tunnelled call between two hosts with public addresses, while its tunnel is encrypted and its keys rotate.

    tests/faults/encryption.py --palisade target/release/palisade

Needs root. The lab `encrypted` runs under Debian's kernel, in an emulated machine. Before it, the lab `lacking` runs
under this machine's kernel, if that has no WireGuard. docs/internals/testing/networks.md describes the checks.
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
from collections.abc import Iterator
from pathlib import Path

from checks import Checks, expect
from debian_kernel import run_under_debian
from providers import TUNNEL_PORT, tunnel_head, tunnels
from rack import (
    GATEWAY,
    Failure,
    Host,
    Rack,
    SetupError,
    exit_on_signals,
    inside,
    run,
    wait,
)
from span import MTU, Place, echoes

# Once the range of the relays for 6to4: it is public, and no machine has it.
PUBLIC = "192.88.99."
LANE_PORTS = (4787, 4788)
VOICE = b"Nothing of this call may be seen on the wire. "
EXPEDITED, ALL_FRAMES, PACKETS_A_SECOND = 46, 3, 25
# On the wire, an encrypted packet of the call has this many bytes, and no other packet has.
RTP_BYTES, ENCRYPTED_BYTES = 172, 316


class PublicHost(Host):
    device = "eth0"

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.address = f"{PUBLIC}{number}"

    def make_bridge(self) -> None:
        self.run("ip", "-batch", "-", given=f"""link set eth0 up
            address add {self.address}/24 dev eth0
            route add default via {GATEWAY} dev eth0 onlink""")
        self.run("sysctl", "net.ipv4.conf.all.rp_filter=1")


class Call:
    """Numbered packets of RTP in both directions between two servers."""

    def __init__(self, places: list[Place]) -> None:
        self.ends = [place.open() for place in places]
        for end, place in zip(self.ends, places, strict=True):
            end.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, EXPEDITED << 2)
            end.bind((place.address, 10000))
            end.setblocking(False)
        self.targets = [(place.address, 10000) for place in reversed(places)]
        self.sent = 0
        self.heard: list[set[int]] = [set(), set()]
        self.has_ended = threading.Event()
        self.talker = threading.Thread(target=self.talk, daemon=True)
        self.talker.start()

    def talk(self) -> None:
        while not self.has_ended.wait(1 / PACKETS_A_SECOND):
            packet = (b"\x80\x08\0\0" + self.sent.to_bytes(4, "big") + b"call" + 4 * VOICE)[:RTP_BYTES]
            for end, target, heard in zip(self.ends, self.targets, self.heard, strict=True):
                with contextlib.suppress(OSError):
                    end.sendto(packet, target)
                with contextlib.suppress(OSError):
                    while True:
                        heard.add(int.from_bytes(end.recv(RTP_BYTES)[4:8], "big"))
            self.sent += 1

    def go_on(self, seconds: int) -> None:
        """Returns once both ends have heard that much more."""
        number = self.sent + seconds * PACKETS_A_SECOND
        wait("both ends hear the call", lambda: all(number <= max(heard.copy(), default=0) for heard in self.heard))

    @contextlib.contextmanager
    def losing(self, most: int = 0) -> Iterator[None]:
        first = self.sent
        yield
        self.go_on(1)
        numbers = set(range(first, self.sent))
        self.go_on(1)
        lost = sum(len(numbers - heard.copy()) for heard in self.heard)
        print(f"          {lost} of {2 * len(numbers)} packets were lost", flush=True)
        if most < lost:
            raise Failure(f"{lost} packets of the call were lost")

    def end(self) -> None:
        self.has_ended.set()
        self.talker.join()
        for end in self.ends:
            end.close()


@contextlib.contextmanager
def recording() -> Iterator[list[bytes]]:
    """The packets of IPv4 that pass the first host's port of the switch, in both directions."""
    packets: list[bytes] = []
    has_ended = threading.Event()

    def record(tap: socket.socket) -> None:
        while not has_ended.is_set():
            with contextlib.suppress(TimeoutError):
                frame = tap.recv(1 << 16)
                if frame[12:14] == b"\x08\x00":
                    packets.append(frame[14:])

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


def udp_port(packet: bytes) -> int | None:
    return int.from_bytes(packet[22:24], "big") if packet[9] == socket.IPPROTO_UDP else None


def count_clear(packets: list[bytes]) -> int:
    return sum(VOICE[:8] in packet or udp_port(packet) == TUNNEL_PORT for packet in packets)


def state_of(rack: Rack) -> str:
    return " ".join(tunnel["state"] for tunnel in rack.hosts[0].read("/tunnels")["tunnels"])


def await_state(rack: Rack, wanted: str) -> None:
    wait(f"the tunnel is {wanted}", lambda: state_of(rack) == wanted, pause=1)


def exposure(rack: Rack) -> str:
    """The words of the open alert about clear text."""
    alerts = rack.hosts[0].read("/alerts")["items"]
    return " ".join(f"{alert['text']}; {alert['remedy']}" for alert in alerts if alert["kind"] == "tunnel-exposed" and not alert["ended_at"])


def keys_of(rack: Rack) -> set[str]:
    return {line.split()[1] for host in rack.hosts for line in host.run("wg", "show", "all", "public-key").splitlines()}


def begin_clear_call(rack: Rack) -> tuple[Call, list[Place]]:
    """Two hosts with a server each, and a tunnel as an earlier version has left it."""
    rack.start(pool="512M", kind=PublicHost, has_network=False, count=2)
    first = rack.hosts[0]
    first.palisade("network tunnels --encrypt never")
    first.palisade("network add INSIDE 10.1.0.0/24")
    places = []
    for host in rack.hosts:
        name, address = f"pbx{host.number}", f"10.1.0.1{host.number}"
        first.palisade(f"vps create {name} --template busybox --address {address} --host {host.name} --memory 64M --grace 2 "
                       "--copy-every off  # Copies would only take the emulated processor.")
        places.append(Place(host.first_process(name), address))
    call = Call(places)
    rack.callback(call.end)
    call.go_on(1)
    return call, places


def lacking(rack: Rack, checks: Checks) -> None:
    call, _ = begin_clear_call(rack)
    first = rack.hosts[0]
    with checks.that("without WireGuard a tunnel goes on, and an alert says what it needs"), call.losing():
        first.palisade("network tunnels --encrypt public")
        wait("the alert", lambda: "has no WireGuard in its kernel; boot it" in exposure(rack), pause=1)
        expect("the tunnel", state_of(rack), "exposed")
    with checks.that("a new tunnel is refused with the remedy"):
        try:
            said = first.palisade("network add OTHER 10.2.0.0/24")
        except Failure as refusal:
            said = str(refusal)
        expect(said, "has no WireGuard in its kernel; boot it" in said, True)
    with checks.that("control: `--encrypt never` ends the refusal and the alert"):
        first.palisade("network tunnels --encrypt never")
        first.palisade("network add OTHER 10.2.0.0/24")
        wait("the alert ends", lambda: not exposure(rack), pause=1)


def check_obstacles(rack: Rack, checks: Checks, call: Call) -> None:
    first, second = rack.hosts
    with checks.that("with closed ports the call goes on, and an alert names them"), call.losing():
        rack.drop(f"udp dport {LANE_PORTS[0]}-{LANE_PORTS[1]}")
        first.palisade("network tunnels --encrypt public")
        wait("the alert", lambda: "open the UDP ports 4787 and 4788" in exposure(rack), pause=1)
    with checks.that("so it does where a host's firewall drops what comes out of WireGuard"), call.losing():
        second.run("nft", 'add table inet own; add chain inet own input { type filter hook input priority 0; }; '
                          'add rule inet own input iifname "palisade-wg*" counter drop')
        rack.mend_links()
        wait("the firewall drops a probe", lambda: "packets 0 " not in second.run("nft", "list table inet own"), pause=1)
        call.go_on(15)
        expect("the tunnel", state_of(rack), "exposed")
    with checks.that("the tunnel changes over during the call"), call.losing():
        second.run("nft", "delete table inet own")
        await_state(rack, "encrypted")
        wait("the alert ends", lambda: not exposure(rack), pause=1)


def takes_clear_frame(rack: Rack) -> bool:
    """Sends a frame for the second host's tunnels from the first host's address, but from the switch."""
    first, second = rack.hosts
    mark = bytes.fromhex("ffffffffffff 0277000000fc 88b5") + os.urandom(46)
    datagram = b"".join([b"\x12\x34", TUNNEL_PORT.to_bytes(2, "big"), (16 + len(mark)).to_bytes(2, "big"), bytes(2),
                         tunnel_head(tunnels(second)["palisade-hosts"]), mark])
    head = bytes.fromhex("4500 0000 0000 0000 4011 0000") + socket.inet_aton(first.address) + socket.inet_aton(second.address)
    with inside(second.init):
        tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        tap.bind(("palisade-hosts", 0x88B5))
    tap.settimeout(3)
    run("ip", "route", "replace", f"{PUBLIC}0/24", "dev", "switch")
    with tap, socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW) as sender, contextlib.suppress(TimeoutError):
        sender.sendto(head + datagram, (second.address, 0))
        return tap.recv(100) == mark
    return False


def check_wire(rack: Rack, checks: Checks, call: Call, places: list[Place]) -> None:
    with recording() as packets:
        call.go_on(2)
        with checks.that("packets of the full size pass, and longer ones"):
            for size in (MTU - 60, MTU - 59, MTU, 3000):
                wait(f"a packet of {size} bytes comes back", lambda size=size: echoes(places[0], places[1], size), 10)
            expect("the MTU", int(rack.hosts[0].inside("pbx1", "cat", "/sys/class/net/eth0/mtu")), MTU)
        with checks.that("all keys are replaced during the call"), call.losing():
            before = keys_of(rack)
            expect("keys", len(before), 4)
            rack.hosts[0].palisade("network tunnels --rotate")
            wait("no key is left", lambda: len(keys_of(rack) - before) == len(before), pause=2)
            call.go_on(15)
        with checks.that("the engine services restart during the call"), call.losing():
            before = keys_of(rack)
            for host in rack.hosts:
                host.signal("engines", signal.SIGKILL)
                host.repair()
            call.go_on(10)
            expect("keys", keys_of(rack), before)
    encrypted = [packet for packet in packets if udp_port(packet) in LANE_PORTS]
    audio = [packet for packet in encrypted if len(packet) == ENCRYPTED_BYTES]
    print(f"          {len(packets)} packets were recorded, {len(audio)} of them of the call", flush=True)
    with checks.that("meanwhile no byte of the call was on the wire"):
        expect("clear packets", count_clear(packets), 0)
        expect("ports of the call", {udp_port(packet) for packet in audio}, set(LANE_PORTS))
    with checks.that("its packets had the mark for voice, and the long ones had none"):
        expect("marks", {packet[1] for packet in audio}, {EXPEDITED << 2})
        expect("other marks", {packet[1] for packet in encrypted if len(packet) > 1000}, {0})
    with checks.that("no packet was a fragment"):
        expect("fragments", sum(int.from_bytes(packet[6:8], "big") & 0x3FFF != 0 for packet in packets), 0)


def check_secrecy(rack: Rack) -> None:
    for host in rack.hosts:
        shown = host.palisade("network tunnels --format json") + host.run(host.program, "log", "dump", "--data", host.data())
        texts = [shown.encode(), *(path.read_bytes() for path in [*host.folder.glob("*.log"), *host.data().rglob("*")] if path.is_file())]
        for pair in json.loads((host.engines / "tunnel-keys.json").read_text())["keys"]:
            # The kernel changes the first and the last byte of a key.
            key = bytes(pair["private"])[3:-2]
            forms = (key, key.hex().encode(), base64.b64encode(key))
            expect("places with a private key", sum(form in text for form in forms for text in texts), 0)


def encrypted(rack: Rack, checks: Checks) -> None:
    call, places = begin_clear_call(rack)
    second = rack.hosts[1]
    with checks.that("control: a clear tunnel shows the call, and takes a clear frame"):
        with recording() as packets:
            call.go_on(2)
        expect("the call is seen", any(VOICE in packet for packet in packets), True)
        expect("the frame is taken", takes_clear_frame(rack), True)
    check_obstacles(rack, checks, call)
    check_wire(rack, checks, call, places)
    with checks.that("a clear frame is refused"):
        expect("the frame is taken", takes_clear_frame(rack), False)
    with checks.that("no log has a private key"):
        check_secrecy(rack)
    with checks.that("closing the ports now brings no clear text back"), recording() as packets:
        rack.drop(f"udp dport {LANE_PORTS[0]}-{LANE_PORTS[1]}")
        await_state(rack, "down")
        rack.mend_links()
        await_state(rack, "encrypted")
        call.go_on(1)
        expect("clear packets", count_clear(packets), 0)
    program = Path(shutil.which("wg") or "wg")
    with checks.that("a host that loses `wg` keeps its tunnel, and encrypts again when it is back"):
        # Only this host's namespace has the mount.
        second.run("mount", "--bind", "/dev/null", program)
        wait("the cause", lambda: "lacks the program wg" in second.palisade("network tunnels"), pause=1)
        call.go_on(2)
        with call.losing():
            second.run("umount", program)
            await_state(rack, "encrypted")


def has_wireguard() -> bool:
    return subprocess.run(["unshare", "--net", "ip", "link", "add", "type", "wireguard"], stderr=subprocess.DEVNULL, check=False).returncode == 0


def play(name: str, options: argparse.Namespace) -> int:
    checks = Checks()
    print(f"== {name}, under Linux {os.uname().release}", flush=True)
    logs = options.dir / "test-encryption"
    with Rack(options.palisade, logs / "scratch") as rack:
        with checks.that(f"the lab {name} runs to its end"):
            {"lacking": lacking, "encrypted": encrypted}[name](rack, checks)
        if checks.failed:
            rack.keep_logs(logs)
            print(f"  logs in {logs}", flush=True)
    print(f"{checks.passed} checks passed, {len(checks.failed)} failed", flush=True)
    return 1 if checks.failed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, the kernel, and logs of failures")
    parser.add_argument("--lab", choices=("lacking", "encrypted"), help="run only this lab, under this machine's kernel")
    options = parser.parse_args()
    options.dir = options.dir.resolve()
    exit_on_signals()
    try:
        if not shutil.which("wg"):
            raise SetupError("wg is missing: install wireguard-tools")
        if options.lab:
            return play(options.lab, options)
        command = [sys.executable, "-B", __file__, "--palisade", str(options.palisade.resolve()), "--dir", str(options.dir), "--lab"]
        here = 0 if has_wireguard() else subprocess.run([*command, "lacking"], check=False).returncode
        return max(here, run_under_debian([*command, "encrypted"], options.dir / "debian-kernel", options.dir / "test-encryption"))
    except SetupError as error:
        print(f"cannot run: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
