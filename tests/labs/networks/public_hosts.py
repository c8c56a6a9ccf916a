"""Hosts with public addresses, between which tunnels are encrypted by default."""

import json
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from labs.harness import GATEWAY, Cluster, Host, Lab, Namespace, Row, wait
from labs.networks.endpoints import Endpoint

# This was the range of the relays for 6to4: it is public, and no machine uses it.
PUBLIC = "192.88.99."
PUBLIC6 = "2002:c058:6300::"
BRIDGE = "pal-inside"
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


class PublicHost(Host):
    device = "eth0"

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.address = f"{PUBLIC}{number}"

    def make_bridge(self) -> None:
        self.ip(
            "link set eth0 up",
            f"address add {self.address}/24 dev eth0",
            f"route add default via {GATEWAY} dev eth0 onlink",
        )
        self.run("sysctl", "net.ipv4.conf.all.rp_filter=1")


class PublicHost6(Host):
    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.address = f"{PUBLIC6}{number}"

    def make_bridge(self) -> None:
        self.ip("link set eth0 up", f"address add {self.address}/64 dev eth0 nodad")


def add_clear_tunnel(cluster: Cluster) -> list[Endpoint]:
    """Makes a server on each of two hosts. Their tunnel is not encrypted, like one that an earlier version has left."""
    cluster.palisade("network tunnels --encrypt never")
    cluster.palisade("network add INSIDE 10.1.0.0/24")
    endpoints = []
    for host in cluster.hosts[:2]:
        name = f"pbx{host.number}"
        options = "--template busybox --memory 64M --grace 2"
        address = cluster.add_server(name, options, host=host, on="10.1.0.", is_watched=False)
        endpoints.append(Endpoint(host.first_process(name), address))
    return endpoints


def tunnel_states(cluster: Cluster) -> set[str]:
    return {tunnel["state"] for tunnel in cluster.host.read("/tunnels")["tunnels"]}


class Pair:
    """Two hosts with only their engine services, since whole ones are too slow where the processor is emulated.

    This class stands in for the log: it tells each service what the other has reported, as `plan/routing.rs` does.
    """

    def __init__(self, lab: Lab, kind: type[Host]) -> None:
        self.lab = lab
        self.first = lab.add_host(kind, lab.folder / "pair")
        self.second = lab.add_host(kind, lab.folder / "pair")
        self.hosts = [self.first, self.second]
        self.encrypts = False
        self.generation = 0
        # What each host has last reported of its encryption, and the numbers of the hosts whose tunnels are silent.
        self.seen: dict[Host, Row] = {host: {"keys": [], "tunnels": []} for host in self.hosts}
        self.silent: set[int] = set()
        self.clients = {host: self.start(host) for host in self.hosts}
        self.guests = [self.add_guest(host) for host in self.hosts]

    def start(self, host: Host) -> subprocess.Popen[str]:
        host.folder.mkdir(parents=True)
        host.services = ["engines"]
        host.power_on()
        command = host.enter(sys.executable, "-c", CLIENT, host.engines)
        client = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        return self.lab.enter_context(client)

    def add_guest(self, host: Host) -> Endpoint:
        """A network namespace on a bridge like those that the service makes."""
        guest = self.lab.enter_context(Namespace())
        address = f"10.1.0.1{host.number}"
        host.ip(f"link add {BRIDGE} type bridge", f"link set {BRIDGE} alias made-by-palisade up")
        self.report(host)
        [bridge] = json.loads(host.run("ip", "-json", "link", "show", BRIDGE))
        mtu = bridge["mtu"]
        guest.ip(
            f"link add eth0 mtu {mtu} up type veth peer name {GUEST_PORT} mtu {mtu} netns {host.init}",
            f"address add {address}/24 dev eth0",
        )
        host.ip(f"link set {GUEST_PORT} master {BRIDGE} up")
        return Endpoint(guest.pid, address)

    def peer_of(self, host: Host) -> Host:
        return self.second if host is self.first else self.first

    def lane_of(self, host: Host) -> str | None:
        return next((end["lane"] for end in self.seen[host]["tunnels"]), None)

    def lanes(self) -> set[str | None]:
        return {self.lane_of(host) for host in self.hosts}

    def is_encrypted(self) -> bool:
        return None not in self.lanes()

    def generations(self) -> set[int]:
        return {key["generation"] for seen in self.seen.values() for key in seen["keys"]}

    def routing_of(self, host: Host) -> Row:
        network = {"bridge": BRIDGE, "tunnel": 1, "range": "10.1.0.0/24", "is_routed": False, "servers": []}
        routing: Row = {
            "host": host.number,
            "host_name": host.name,
            "peers": [(member.number, member.address) for member in self.hosts],
            "networks": [network],
            "masqueraded": [],
            "forwarded": [],
            "claims": [],
            "hooks": [],
        }
        if self.encrypts:
            other = self.peer_of(host)
            peer = {
                "host": other.number,
                "keys": self.seen[other]["keys"],
                "lane": self.lane_of(other),
                "refuses_clear": self.is_encrypted(),
            }
            routing["encryption"] = {"generation": max({self.generation} | self.generations()), "peers": [peer]}
        return routing

    def report(self, host: Host) -> None:
        """Gives a service its order, and notes its answer."""
        client = self.clients[host]
        assert client.stdout
        print(json.dumps({"Order": {"Route": self.routing_of(host)}}), file=client.stdin, flush=True)
        result = json.loads(client.stdout.readline())["Result"]
        assert result.get("Err") is None
        report = result["Ok"]["Routed"]
        assert report["problem"] is None, host.name
        self.seen[host] = report["encryption"]
        self.silent.discard(self.peer_of(host).number)
        self.silent.update(report["silent"])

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
