"""What the filter of a port costs the packets of a call, beside a port without rules.

The engine service alone starts three containers with the filter on. Beside them on the bridge are a bare namespace, and
one that stands for the wire. RTP goes between the wire and each of the four, in turns.
"""

import json
import subprocess
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

import pytest

from labs.bench.hosts import plug_guest, seen_from_outside, spare_host, succeeds
from labs.bench.programs import compile_sender, samples_of
from labs.bench.recording import Benchmark
from labs.harness import Host, Lab, Namespace, Row, run, wait

BRIDGE = "br9"
# The last part of each address on the bridge.
OPEN = 1
NETWORKS_CLOSED = 2
PORTS_CLOSED = 3
BARE = 4
WIRE = 254
# Each server's name in the figures says what is closed to it.
SERVERS = {OPEN: "none", NETWORKS_CLOSED: "200", PORTS_CLOSED: "ports"}
PACKETS_OF_A_TURN = 200


@dataclass(frozen=True)
class Family:
    name: str
    # The address of a phone behind the wire.
    phone: str
    prefix: str
    bits: int
    flags: str = ""


FAMILIES = [Family("ipv4", "198.51.100.1", "10.9.0.", 24), Family("ipv6", "2001:db8::1", "fd09::", 64, "nodad")]


def order(host: Host, request: Row) -> None:
    # The service takes orders only from a process of its own host.
    command = host.enter("ncat", "--unixsock", host.engines / "orders.sock")
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        print(json.dumps({"Order": request}), file=client.stdin, flush=True)
        replies = map(json.loads, client.stdout)
        result = next(reply["Result"] for reply in replies if "Result" in reply)
        client.communicate()
    assert "Err" not in result


def close_networks(host: Host) -> None:
    """200 networks are private. The servers that are named here may reach them all."""
    private = []
    for number in range(9, 109):
        private += [f"10.{number}.0.0/24", f"fd{number:02x}::/64"]
    servers = [{"vps": [number] * 16, "networks": None, "console": False} for number in (OPEN, PORTS_CLOSED)]
    hosts = {"hosts": ["192.0.2.1"], "peer_ports": [7100], "console_ports": [8443]}
    order(host, {"Isolate": hosts | {"private_networks": private, "servers": servers}})


def inbound_rules() -> list[Row]:
    sources = ["Phones", {"Network": "203.0.113.0/24"}, {"Network": "2001:db8:1::/48"}]
    return [
        {"protocol": protocol, "ports": {"first": port, "last": port}, "from": sources}
        for protocol in ("Udp", "Tcp")
        for port in range(100, 132)
    ]


def start_server(host: Host, number: int) -> Path:
    """Returns the path of its network namespace."""
    fence = {"vps": [number] * 16, "epoch": 1}
    nic = {"bridge": BRIDGE, "awaits_bridge": True, "mac": [2, 0, 0, 0, 9, number]}
    first, second = (
        nic | {"address": f"{family.prefix}{number}/{family.bits}", "gateway": f"{family.prefix}{WIRE}"}
        for family in FAMILIES
    )
    options: list[Row] = [{"AddressFilter": "On"}]
    if number == PORTS_CLOSED:
        options.append({"Ports": {"rules": inbound_rules(), "closes_others": True}})
    definition: Row = {"name": "pbx", "engine": "Lxc", "pool": "main", "memory_bytes": 64 << 20, "may_emulate": False}
    definition |= {"card": first, "more_addresses": [second], "options": options}
    order(host, {"MakeVolume": {"fence": fence, "pool": "main", "contents": {"Template": "busybox"}, "password": None}})
    order(host, {"Start": [fence, definition]})
    monitor = int((host.engines / "servers" / bytes([number] * 16).hex() / "pid").read_text())
    first_process = int(host.run("cat", f"/proc/{monitor}/task/{monitor}/children"))
    return seen_from_outside(host, f"/proc/{first_process}/ns/net")


def add_bare(lab: Lab, host: Host) -> Namespace:
    bare = plug_guest(lab, host, BRIDGE, "bare")
    for family in FAMILIES:
        bare.ip(f"address add {family.prefix}{BARE}/{family.bits} dev eth0 {family.flags}")
        bare.ip(f"route add default via {family.prefix}{WIRE}")
    return bare


def add_wire(lab: Lab, host: Host) -> Namespace:
    wire = plug_guest(lab, host, BRIDGE, "wire")
    for family in FAMILIES:
        wire.ip(f"address add {family.prefix}{WIRE}/{family.bits} dev eth0 {family.flags}")
        wire.ip(f"address add {family.phone} dev eth0 {family.flags}")
        for guest in (*SERVERS, BARE):
            wire.ip(f"route add {family.prefix}{guest} dev eth0 src {family.phone}")
    return wire


def ratios(turns: list[list[float]], guest: int, beside: int) -> dict[str, float]:
    """The medians of the turns' ratios. A turn has two times for each guest: for what it sends, and receives."""
    sent = []
    received = []
    call = []
    for turn in turns:
        its_sent, its_received = turn[2 * guest - 2 : 2 * guest]
        other_sent, other_received = turn[2 * beside - 2 : 2 * beside]
        sent.append(its_sent / other_sent)
        received.append(its_received / other_received)
        call.append((its_sent + its_received) / (other_sent + other_received))
    return {"sent": round(median(sent), 3), "received": round(median(received), 3), "call": round(median(call), 3)}


@pytest.mark.bench(name="filter", rounds=1000)
@pytest.mark.needs(packages=["ncat"])
@pytest.mark.minutes(1)
def test_packets_of_a_call_pass_filtered_ports_and_a_bare_one(lab: Lab, bench: Benchmark):
    sender = compile_sender(lab.folder)
    host = spare_host(lab)
    host.ip(f"link add {BRIDGE} up type bridge")
    host.start("engines")
    order(host, {"MakePool": {"name": "main", "kind": "Btrfs", "site": {"Loop": 1 << 30}}})
    close_networks(host)
    wire = add_wire(lab, host)
    wire_path = f"/proc/{wire.pid}/ns/net"
    guests = {number: start_server(host, number) for number in SERVERS}
    guests[BARE] = Path(f"/proc/{add_bare(lab, host).pid}/ns/net")

    for family in FAMILIES:
        paths: list[object] = []
        for number, guest_path in guests.items():
            address = f"{family.prefix}{number}"
            wait(f"{address} answers", partial(succeeds, wire, "busybox", "ping", "-c", 1, "-W", 1, address))
            paths += [guest_path, wire_path, family.phone]
            paths += [wire_path, guest_path, address]
        turns = samples_of(run(sender, bench.rounds, PACKETS_OF_A_TURN, *paths))
        for number, closed in SERVERS.items():
            bench.record(ratios(turns, number, beside=BARE), family.name, closed)
        bench.record(ratios(turns, PORTS_CLOSED, beside=OPEN), family.name, "ports", "beside_open")
