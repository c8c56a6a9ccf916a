"""What a provider rents: hosts in subnets of their own, a router that speaks BGP, and an API that moves an address.

    offices 198.51.100.0/24 ── the lab's router ──subnet1── h1 192.0.2.18
                                                ──subnet2── h2 192.0.2.34
                                                ──subnet3── h3 192.0.2.50

The hosts use the files of packaging/examples.
"""

import base64
import contextlib
import http.server
import json
import re
import shlex
import shutil
import socket
import struct
import threading
import urllib.parse
from pathlib import Path

from labs.harness.cluster import Cluster
from labs.harness.errors import SetupError
from labs.harness.host import Host, Row
from labs.harness.lab import Lab
from labs.harness.namespaces import inside
from labs.harness.paths import PROJECT
from labs.harness.processes import run
from labs.harness.switch import GATEWAY, ip
from labs.harness.waiting import wait

EXAMPLES = PROJECT / "packaging/examples"
HOOK = "hetzner-failover"
# The offices' network, and the router's addresses there.
OUTSIDE = "198.51.100."
ROUTER = "198.51.100.254"
ROUTER6 = "2001:db8:ffff::1"
# The routing table in which a host has the addresses that it announces.
TABLE = 7100
TUNNEL_PORT = 4789
# With the characters that sh and curl must quote.
USER = "#ws+lab"
PASSWORD = "a \"b\" \\n $c 'd'"
RTM_NEWROUTE = 24
RTM_GETROUTE = 26
DUMP_REQUEST = 0x301
RTA_DST = 1
RTA_TABLE = 15
ROUTER_BIRD = f"""log "bird.log" all;
router id {GATEWAY};
protocol device {{ }}
protocol bfd {{ interface "*" {{ interval 500 ms; multiplier 6; }}; }}
protocol kernel {{ ipv4 {{ export all; }}; }}
protocol kernel {{ ipv6 {{ export all; }}; }}
template bgp host {{ local as 64496; passive; bfd on; error wait time 1, 5; }}
"""


class RentedHost(Host):
    """Has no bridge, and reaches the other hosts only through the router."""

    device = "eth0"

    def __init__(self, program: Path, folder: Path, number: int) -> None:
        super().__init__(program, folder, number)
        self.gateway = f"192.0.2.{16 * number + 1}"
        self.address = f"192.0.2.{16 * number + 2}"
        self.gateway6 = f"2001:db8:{number}::1"
        self.address6 = f"2001:db8:{number}::2"
        self.subnet = f"subnet{number}"
        ip(
            f"link add {self.subnet} address 02:77:00:00:01:{number:02x} up type bridge",
            # The spare port keeps the link up, so the router does not see a host lose its power.
            f"link add spare{number} up master {self.subnet} type veth peer name idle{number}",
            f"link set idle{number} up",
            f"address add {self.gateway}/28 dev {self.subnet}",
            f"address add {self.gateway6}/64 dev {self.subnet} nodad",
        )
        run("sysctl", "net.ipv6.conf.all.forwarding=1")
        # Like a provider, the router takes from a host only the source addresses that it routes there.
        run("sysctl", f"net.ipv4.conf.{self.subnet}.rp_filter=1")

    def make_bridge(self) -> None:
        ip(f"link set {self.name} master {self.subnet}")
        self.ip(
            f"link set eth0 address {self.mac} up",
            f"address add {self.address}/28 dev eth0",
            f"address add {self.address6}/64 dev eth0 nodad",
            f"route add default via {self.gateway}",
            f"route add ::/0 via {self.gateway6}",
        )


def add_outside() -> None:
    """Gives the router its addresses in the offices' network."""
    ip(f"address add {ROUTER}/24 dev switch", f"address add {ROUTER6}/64 dev switch nodad")


def start_bird(host: Host) -> None:
    text = (EXAMPLES / "bird.conf").read_text()
    definitions = {"HOST4": host.address, "ROUTER4": host.gateway, "ROUTER6": f"2001:db8:{host.number}::1"}
    for name, value in definitions.items():
        text = re.sub(f"define {name} = .*", f"define {name} = {value};", text)
    (host.folder / "bird.conf").write_text(text.replace("log syslog", f'log "{host.folder}/bird.log"'))
    host.run("env", "--chdir", host.folder, "bird", "-l")


def start_bgp(cluster: Cluster) -> None:
    """Runs BIRD on the router and on each host, also after a power cut."""
    if not shutil.which("bird"):
        raise SetupError('BIRD is missing: the lab needs the marker needs(packages=["bird2"])')
    folder = cluster.lab.folder
    peers = {host.address: "ipv4" for host in cluster.hosts}
    peers |= {host.address6: "ipv6" for host in cluster.hosts if isinstance(host, RentedHost)}
    sessions = [
        f"protocol bgp from host {{ neighbor {peer} as 64512; {family} {{ import all; export none; }}; }}\n"
        for peer, family in peers.items()
    ]
    (folder / "bird.conf").write_text(ROUTER_BIRD + "".join(sessions))
    cluster.lab.start("bird", "bird", "-f", "-l", cwd=folder)
    wait("the router starts", (folder / "bird.ctl").exists)
    for host in cluster.hosts:
        host.at_boot.append(start_bird)
        start_bird(host)

    def count_sessions() -> int:
        return run("env", "--chdir", folder, "birdc", "-l", "show", "protocols").count("Established")

    wait("each host speaks BGP with the router", lambda: count_sessions() == len(peers))


def records(data: bytes, head: str) -> list[tuple[int, bytes]]:
    """The types and bodies of netlink's messages or attributes."""
    found = []
    while data:
        length, kind = struct.unpack_from(head, data)
        found.append((kind, data[struct.calcsize(head) : length]))
        data = data[(length + 3) & ~3 :]
    return found


def announced(host: Host, family: socket.AddressFamily = socket.AF_INET) -> set[str]:
    """The addresses in the table that BIRD reads. `ip` would be too slow for 50 polls a second."""
    found: set[str] = set()
    # A host without power has no namespace.
    with (
        contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError),
        inside(host.init),
        socket.socket(socket.AF_NETLINK, socket.SOCK_RAW) as kernel,
    ):
        kernel.send(struct.pack("IHH8xB11x", 28, RTM_GETROUTE, DUMP_REQUEST, family))
        while True:
            for kind, body in records(kernel.recv(1 << 16), "IH10x"):
                if kind != RTM_NEWROUTE:
                    return found
                route = dict(records(body[12:], "HH"))
                if route[RTA_TABLE] == struct.pack("I", TABLE):
                    found.add(socket.inet_ntop(family, route[RTA_DST]) if RTA_DST in route else "default")
    return found


def tunnels(host: Host) -> dict[str, int]:
    """The devices of VXLAN, and their numbers on the wire."""
    links = json.loads(host.run("ip", "-json", "-details", "link", "show", "type", "vxlan"))
    return {link["ifname"]: link["linkinfo"]["info_data"]["id"] for link in links if link}


def tunnel_head(number: int) -> bytes:
    """The header of VXLAN."""
    return struct.pack("!II", 1 << 27, number << 8)


class FailoverApi(http.server.HTTPServer):
    """Routes single addresses to the host that asks. Each host that the lab has so far gets the hook for it."""

    def __init__(self, lab: Lab, addresses: list[str]) -> None:
        super().__init__((ROUTER, 0), FailoverRequest)
        self.hosts = {host.address for host in lab.hosts}
        self.routes = dict.fromkeys(addresses, "")
        self.is_locked = False
        self.refusals = 0
        # The address from which the router reaches the routed ones, if not its usual one.
        self.source = ""
        threading.Thread(target=self.serve_forever, daemon=True).start()
        lab.callback(self.server_close)
        lab.callback(self.shutdown)
        for host in lab.hosts:
            self.install_hook(host)

    def install_hook(self, host: Host) -> None:
        hook = host.engines / "hooks" / HOOK
        settings = {
            "API_USER": USER,
            "API_PASSWORD": PASSWORD,
            "HOST_ADDRESS": host.address,
            "API_URL": f"http://{ROUTER}:{self.server_port}",
        }
        text = "".join(f"{name}={shlex.quote(value)}\n" for name, value in settings.items())
        run("install", "-D", "--mode=755", EXAMPLES / HOOK, hook)
        run("install", "--mode=600", "/dev/stdin", f"{hook}.conf", stdin=text)

    def switch(self, address: str, host: str, authorization: str) -> tuple[int, Row]:
        if authorization != "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode():
            return refusal(401, "UNAUTHORIZED")
        if address not in self.routes:
            return refusal(404, "NOT_FOUND")
        if host not in self.hosts:
            return refusal(404, "FAILOVER_NEW_SERVER_NOT_FOUND")
        if self.routes[address] == host:
            return refusal(409, "FAILOVER_ALREADY_ROUTED")
        if self.is_locked:
            self.refusals += 1
            return refusal(409, "FAILOVER_LOCKED")
        source = f"src {self.source}" if self.source else ""
        ip(f"route replace {address} via {host} {source}")
        self.routes[address] = host
        return 200, {"failover": {"ip": address, "active_server_ip": host}}


def refusal(status: int, code: str) -> tuple[int, Row]:
    return status, {"error": {"status": status, "code": code}}


class FailoverRequest(http.server.BaseHTTPRequestHandler):
    server: FailoverApi
    timeout = 5

    def do_POST(self) -> None:
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        address = self.path.removeprefix("/failover/")
        status, answer = self.server.switch(address, form.get("active_server_ip", ""), self.headers["Authorization"])
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(answer, indent=1).encode())

    def log_message(self, *_: object) -> None:
        pass
