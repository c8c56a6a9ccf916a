"""What a provider rents: hosts in subnets of their own, a router that speaks BGP, and an API that moves an address.

    offices 198.51.100.0/24 ── this process: router ──subnet1── h1 192.0.2.18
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
import subprocess
import threading
import urllib.parse
from pathlib import Path

from labs.harness.cluster import Cluster
from labs.harness.errors import SetupError
from labs.harness.host import Host, Row
from labs.harness.namespaces import inside
from labs.harness.paths import PROJECT
from labs.harness.processes import run
from labs.harness.switch import GATEWAY
from labs.harness.waiting import wait

EXAMPLES = PROJECT / "packaging/examples"
HOOK = "hetzner-failover"
OUTSIDE = "198.51.100."
ROUTER = "198.51.100.254"
ROUTER6 = "2001:db8:ffff::1"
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
ROUTER_BIRD = f"""router id {GATEWAY};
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
        # The spare port keeps the link up, so the router does not see a host lose its power.
        run(
            "ip",
            "-batch",
            "-",
            stdin=f"""link add subnet{number} address 02:77:00:00:01:0{number} up type bridge
            link add spare{number} up master subnet{number} type veth peer name idle{number}
            link set idle{number} up
            address add {self.gateway}/28 dev subnet{number}
            address add 2001:db8:{number}::1/64 dev subnet{number} nodad""",
        )
        # Like a provider, the router takes from a host only the source addresses that it routes there.
        run(
            "sysctl",
            "net.ipv4.ip_forward=1",
            "net.ipv6.conf.all.forwarding=1",
            f"net.ipv4.conf.subnet{number}.rp_filter=1",
        )

    def make_bridge(self) -> None:
        run("ip", "link", "set", self.name, "master", f"subnet{self.number}")
        self.run(
            "ip",
            "-batch",
            "-",
            stdin=f"""link set eth0 address {self.mac} up
            address add {self.address}/28 dev eth0
            address add 2001:db8:{self.number}::2/64 dev eth0 nodad
            route add default via {self.gateway}
            route add ::/0 via 2001:db8:{self.number}::1""",
        )


def add_outside() -> None:
    run("ip", "-batch", "-", stdin=f"address add {ROUTER}/24 dev switch\naddress add {ROUTER6}/64 dev switch nodad")
    run("sysctl", "net.ipv4.ip_forward=1")


def start_bird(host: Host) -> None:
    text = (EXAMPLES / "bird.conf").read_text()
    for name, value in {
        "HOST4": host.address,
        "ROUTER4": host.gateway,
        "ROUTER6": f"2001:db8:{host.number}::1",
    }.items():
        text = re.sub(f"define {name} = .*", f"define {name} = {value};", text)
    (host.folder / "bird.conf").write_text(text.replace("log syslog", f'log "{host.folder}/bird.log"'))
    host.run("env", "--chdir", host.folder, "bird", "-l")


def start_bgp(cluster: Cluster) -> None:
    """Runs BIRD on the router and on each host, also after a power cut."""
    if not shutil.which("bird"):
        raise SetupError("BIRD is missing: run scripts/setup.sh routing")
    peers = [(host.address, "ipv4") for host in cluster.hosts]
    peers += [(f"2001:db8:{host.number}::2", "ipv6") for host in cluster.hosts if isinstance(host, RentedHost)]
    lines = (
        f"protocol bgp from host {{ neighbor {peer} as 64512; {family} {{ import all; export none; }}; }}\n"
        for peer, family in peers
    )
    (cluster.lab.folder / "bird.conf").write_text(f'log "bird.log" all;\n{ROUTER_BIRD}{"".join(lines)}')
    router = subprocess.Popen(["setpriv", "--pdeathsig=KILL", "bird", "-f", "-l"], cwd=cluster.lab.folder)
    cluster.lab.callback(router.wait)
    cluster.lab.callback(router.kill)
    wait("the router starts", (cluster.lab.folder / "bird.ctl").exists)
    for host in cluster.hosts:
        host.at_boot.append(start_bird)
        start_bird(host)
    wait(
        "each host speaks BGP with the router",
        lambda: (
            run("env", "--chdir", cluster.lab.folder, "birdc", "-l", "show", "protocols").count("Established")
            == len(peers)
        ),
    )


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
    return struct.pack("!II", 1 << 27, number << 8)


class FailoverApi(http.server.HTTPServer):
    """Routes single addresses to the host that asks. Each host gets the hook for it."""

    def __init__(self, cluster: Cluster, addresses: list[str]) -> None:
        super().__init__((ROUTER, 0), FailoverRequest)
        self.hosts = {host.address for host in cluster.hosts}
        self.routes = dict.fromkeys(addresses, "")
        self.is_locked = False
        self.refusals = 0
        # The address from which this side reaches the routed ones, if not its usual one.
        self.source = ""
        threading.Thread(target=self.serve_forever).start()
        cluster.lab.callback(self.server_close)
        cluster.lab.callback(self.shutdown)
        for host in cluster.hosts:
            hook = host.engines / "hooks" / HOOK
            settings = {
                "API_USER": USER,
                "API_PASSWORD": PASSWORD,
                "HOST_ADDRESS": host.address,
                "API_URL": f"http://{ROUTER}:{self.server_port}",
            }
            run("install", "-D", "--mode=755", EXAMPLES / HOOK, hook)
            run(
                "install",
                "--mode=600",
                "/dev/stdin",
                f"{hook}.conf",
                stdin="".join(f"{name}={shlex.quote(value)}\n" for name, value in settings.items()),
            )

    def switch(self, address: str, host: str, authorization: str) -> tuple[int, Row]:
        for applies, status, code in (
            (authorization != "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode(), 401, "UNAUTHORIZED"),
            (address not in self.routes, 404, "NOT_FOUND"),
            (host not in self.hosts, 404, "FAILOVER_NEW_SERVER_NOT_FOUND"),
            (self.routes.get(address) == host, 409, "FAILOVER_ALREADY_ROUTED"),
            (self.is_locked, 409, "FAILOVER_LOCKED"),
        ):
            if applies:
                self.refusals += code == "FAILOVER_LOCKED"
                return status, {"error": {"status": status, "code": code}}
        run("ip", "route", "replace", address, "via", host, *(["src", self.source] if self.source else []))
        self.routes[address] = host
        return 200, {"failover": {"ip": address, "active_server_ip": host}}


class FailoverRequest(http.server.BaseHTTPRequestHandler):
    server: FailoverApi
    timeout = 5

    def do_POST(self) -> None:
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        status, answer = self.server.switch(
            self.path.removeprefix("/failover/"),
            form.get("active_server_ip", ""),
            self.headers.get("Authorization", ""),
        )
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(answer, indent=1).encode())

    def log_message(self, *_: object) -> None:
        pass
