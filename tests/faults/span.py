"""The lab `span` of networks.py: small servers on hosts in three subnets, and the tunnels between them."""

import contextlib
import itertools
import os
import select
import socket
import time
from dataclasses import dataclass

from checks import Checks, expect, open_alerts
from providers import (
    ROUTER,
    ROUTER6,
    TUNNEL_PORT,
    RentedHost,
    add_outside,
    announced,
    start_bgp,
    tunnel_head,
    tunnels,
)
from rack import Failure, Host, Rack, inside, run, wait

NETWORKS = ("INSIDE 10.1.0.0/24 --nat", "OTHER 10.2.0.0/24", "INSIDE6 fd01::/64",
            "PUB 203.0.113.0/29 --routed", "PUB6 2001:db8:100::/64 --routed")
# The network, the address and the host of each server. A routed range has no reserved address at either end.
SERVERS = {
    "inside1": ("INSIDE", "10.1.0.11", 1), "inside2": ("INSIDE", "10.1.0.12", 2), "other": ("OTHER", "10.2.0.13", 3),
    "local1": ("INSIDE6", "fd01::11", 1), "local2": ("INSIDE6", "fd01::12", 2),
    "public1": ("PUB", "203.0.113.0", 1), "public2": ("PUB", "203.0.113.7", 2),
    "six1": ("PUB6", "2001:db8:100::11", 1), "six2": ("PUB6", "2001:db8:100::12", 2),
}
PAIRS = (("inside1", "inside2"), ("inside2", "inside1"), ("inside1", "other"), ("other", "inside1"), ("inside1", "outside"),
         ("inside1", "public2"), ("public1", "public2"), ("outside", "public1"), ("outside", "public2"),
         ("local1", "local2"), ("local1", "six2"), ("six1", "six2"), ("outside6", "six1"))
MTU = 1450
# Packets that are small, that fill a tunnel, that fill Ethernet, and that need fragments.
SIZES = (200, MTU, 1500, 3000)
STREAM_BYTES = 200_000
WITHIN = 10
# A broadcast of the type that IEEE keeps for experiments.
MARKED_FRAME = bytes.fromhex("ffffffffffff 0277000000fc 88b5")
ALL_FRAMES = 3


@dataclass
class Endpoint:
    """An address in the network namespace of a process."""

    process: int
    address: str

    def open(self, kind: socket.SocketKind = socket.SOCK_DGRAM) -> socket.socket:
        with inside(self.process):
            opened = socket.socket(socket.AF_INET6 if ":" in self.address else socket.AF_INET, kind)
        opened.settimeout(1 if kind == socket.SOCK_DGRAM else WITHIN)
        return opened


def echoes(source: Endpoint, target: Endpoint, size: int, seconds: float = 1) -> bool:
    body = os.urandom(size - (48 if ":" in target.address else 28))
    with source.open() as near, target.open() as far, contextlib.suppress(OSError):
        near.settimeout(seconds)
        far.settimeout(seconds)
        near.bind((source.address, 0))
        far.bind((target.address, 0))
        near.connect(far.getsockname())
        near.send(body)
        far.sendto(*far.recvfrom(size))
        return near.recv(size) == body
    return False


def reach(source: Endpoint, target: Endpoint) -> None:
    for size in SIZES:
        wait(f"a packet of {size} bytes comes back", lambda size=size: echoes(source, target, size), WITHIN)
    try:
        with source.open(socket.SOCK_STREAM) as near, target.open(socket.SOCK_STREAM) as listener:
            near.bind((source.address, 0))
            listener.bind((target.address, 0))
            listener.listen()
            near.connect(listener.getsockname())
            with listener.accept()[0] as far:
                far.settimeout(WITHIN)
                for sender, receiver in ((near, far), (far, near)):
                    sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * STREAM_BYTES)
                    sender.sendall(bytes(STREAM_BYTES))
                    with receiver.makefile("rb") as stream:
                        expect("bytes over TCP", len(stream.read(STREAM_BYTES)), STREAM_BYTES)
    except OSError as error:
        raise Failure(f"TCP: {error}") from error


def entered(hosts: list[Host], source: Endpoint, targets: list[str]) -> set[str]:
    """Sends a frame for each tunnel to these addresses, whole and in fragments. Returns the devices out of which one comes."""
    mark = MARKED_FRAME + os.urandom(8)
    found = set()
    taps = {}
    numbers = set()
    with contextlib.ExitStack() as undo:
        for host in hosts:
            for device, number in tunnels(host).items():
                with inside(host.init):
                    tap = undo.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
                    tap.bind((device, ALL_FRAMES))
                taps[tap] = f"{device} of {host.name}"
                numbers.add(number)
        sender = undo.enter_context(source.open())
        for target, number, size in itertools.product(targets, numbers, (64, 1600)):
            sender.sendto(tunnel_head(number) + mark.ljust(size), (target, TUNNEL_PORT))
        end = time.monotonic() + 1
        while time.monotonic() < end:
            found |= {taps[tap] for tap in select.select(list(taps), [], [], 0.1)[0] if tap.recv(64).startswith(mark)}
    return found


def check_entrances(rack: Rack, checks: Checks, endpoints: dict[str, Endpoint]) -> None:
    first, second, _ = rack.hosts
    with checks.that("control: a host can send into each tunnel"):
        wanted = {f"{device} of h2" for device in tunnels(second)}
        expect("entered", entered([second], Endpoint(first.init, first.address), [second.address]), wanted or "a tunnel")
    hosts = [host.address for host in rack.hosts]
    hosts6 = [f"2001:db8:{host.number}::2" for host in rack.hosts]
    near = [*hosts, "10.1.0.1", "10.2.0.1", "169.254.1.1"]
    for name, targets in {"inside1": near, "other": near, "public1": near, "six1": hosts6, "outside": hosts, "outside6": hosts6}.items():
        with checks.that(f"{name} cannot send into a tunnel"):
            expect("entered", entered(rack.hosts, endpoints[name], targets), set())


def check_ways(rack: Rack, checks: Checks, endpoints: dict[str, Endpoint]) -> None:
    for source, target in PAIRS:
        with checks.that(f"{source} reaches {target}"):
            reach(endpoints[source], endpoints[target])
    with checks.that("each host announces its own routed servers, and nothing else"):
        routed = [server for server in rack.hosts[0].servers() if SERVERS[server["name"]][0].startswith("PUB")]
        for host in rack.hosts:
            wanted = {address["address"] for address in routed if address["host"]["name"] == host.name}
            expect(host.name, announced(host) | announced(host, socket.AF_INET6), wanted)


def check_detour(rack: Rack, checks: Checks, endpoints: dict[str, Endpoint]) -> None:
    # The answers leave from the server's host, which the router would refuse.
    run("sysctl", "net.ipv4.conf.subnet2.rp_filter=0")
    for source, target, wrong in (("outside", "public2", rack.hosts[0].address), ("outside6", "six2", "2001:db8:1::2")):
        route = (endpoints[target].address, "via", wrong, "metric", "1")
        run("ip", "route", "add", *route)
        with checks.that(f"the wrong host passes packets on to {target}"):
            reach(endpoints[source], endpoints[target])
        run("ip", "route", "delete", *route)


def check_alert(rack: Rack, checks: Checks, endpoints: dict[str, Endpoint]) -> None:
    first = rack.hosts[0]
    with checks.that("`tunnel-down` opens when the router drops the tunnels' packets, and not before"):
        expect("earlier alerts", [alert["text"] for alert in first.read("/alerts?all=true")["items"] if alert["kind"] == "tunnel-down"], [])
        rack.drop(f"udp dport {TUNNEL_PORT}")
        wait("the alert", lambda: "tunnel-down" in open_alerts(first), 90, pause=1)
    rack.heal()
    with checks.that("`tunnel-down` ends"):
        wait("its end", lambda: "tunnel-down" not in open_alerts(first), pause=1)
        reach(endpoints["inside1"], endpoints["inside2"])


def span(rack: Rack, checks: Checks) -> None:
    rack.start(kind=RentedHost, has_network=False)
    add_outside()
    start_bgp(rack)
    first, _, third = rack.hosts
    for network in NETWORKS:
        first.palisade(f"network add {network}")
    endpoints = {"outside": Endpoint(os.getpid(), ROUTER), "outside6": Endpoint(os.getpid(), ROUTER6)}
    for name, (network, address, host) in SERVERS.items():
        first.palisade(f"server add {name} --network {network} --address {address} --host h{host} --memory 64M --grace 2")
        endpoints[name] = Endpoint(rack.hosts[host - 1].first_process(name), address)
    with checks.that("a guest knows the tunnel's MTU"):
        expect("the MTU", int(first.inside("inside1", "cat", "/sys/class/net/eth0/mtu")), MTU)
    check_ways(rack, checks, endpoints)
    check_entrances(rack, checks, endpoints)
    print("  inside1, public1 and six1 move to h3", flush=True)
    for name in ("inside1", "public1", "six1"):
        rack.when_free(f"server move {name} --to h3")
        endpoints[name].process = third.first_process(name)
    check_ways(rack, checks, endpoints)
    check_detour(rack, checks, endpoints)
    check_alert(rack, checks, endpoints)
