"""The ways to break the path of a call. Like a fixture, each breaks its link, yields, and repairs it."""

import http.server
import json
import select
import socket
import threading
from collections.abc import Iterator

from labs.alerts.call_path import COUNTRY, CUSTOMER, OFFICE, OFFICES_NETWORK, SERVER, CallPath
from labs.harness import GATEWAY, run, sip, wait
from labs.harness.processes import command_of, family
from labs.harness.split_host import SplitHost
from labs.harness.switch import add_address, ip

# btrfs releases reserved space at a commit, so one pass leaves some free.
FILL = """mkdir /filling
for pass in 1 2 3; do
    for size in 64M 4M 256K 16K; do
        while fallocate -l $size "$(mktemp -p /filling)"; do :; done
        sync -f /
    done
done 2>/dev/null
"""
REMOVE_NEW_ADDRESSES = "ip -4 monitor address | while read -r _; do ip -4 address flush dev eth0; done"
GUESTS_FIREWALL = (
    "add table inet guest; add chain inet guest input { type filter hook input priority 0; }; "
    "add rule inet guest input iifname eth0 udp dport 5060 drop"
)
# Addresses in the office's network. Each is used once, so that no host knows it.
strangers = (f"198.51.100.{number}" for number in range(100, 250))


def office_line(path: CallPath) -> Iterator[None]:
    path.lab.switch.drop(f"ip saddr {OFFICE}", f"ip daddr {OFFICE}")
    yield
    path.lab.switch.mend()


def uplink(path: CallPath) -> Iterator[None]:
    # After a failover the path has another host.
    port = path.host.name
    ip(f"link set {port} down")
    yield
    ip(f"link set {port} up")


def uplink_without_failover(path: CallPath) -> Iterator[None]:
    path.palisade(f"server set {SERVER} --failover manual  # The server would leave the break behind.")
    yield from uplink(path)
    path.other.await_end_of_alert("uplink-down")
    path.palisade(f"server set {SERVER} --failover default")


def bridge(path: CallPath) -> Iterator[None]:
    path.host.ip("link delete br0")
    yield
    path.host.make_bridge()


def port(path: CallPath) -> Iterator[None]:
    names = [link["ifname"] for link in json.loads(path.host.run("ip", "-json", "link", "show", "master", "br0"))]
    [servers_port] = [name for name in names if name != "eth0" and not name.startswith("probe")]
    path.host.ip(f"link set {servers_port} nomaster")
    yield
    path.host.ip(f"link set {servers_port} master br0")


def nic(path: CallPath) -> Iterator[None]:
    """This is the port's other end, which Palisade cannot repair."""
    path.inside("ip link set eth0 down")
    yield
    path.inside(f"ip link set eth0 up && ip route replace default via {GATEWAY}")


def restore_address(path: CallPath) -> None:
    path.inside(f"ip address replace {path.address}/24 dev eth0 && ip route replace default via {GATEWAY}")


def address(path: CallPath) -> Iterator[None]:
    path.inside(f"ip address delete {path.address}/24 dev eth0")
    yield
    restore_address(path)


def address_after_each_repair(path: CallPath) -> Iterator[None]:
    path.inside(f"systemd-run --unit=remover sh -c '{REMOVE_NEW_ADDRESSES}'")
    path.inside(f"ip address delete {path.address}/24 dev eth0")
    yield
    path.inside("systemctl stop remover")
    restore_address(path)


def firewall(path: CallPath) -> Iterator[None]:
    # The guest has no `nft`, so that of this machine writes the rules of its network.
    asterisk = next(pid for pid in family(path.host.init) if command_of(pid)[:1] == ["/usr/sbin/asterisk"])
    nft = ("nsenter", f"--target={asterisk}", "--net", "nft")
    run(*nft, GUESTS_FIREWALL)
    yield
    run(*nft, "delete table inet guest")


def sip_process(path: CallPath) -> Iterator[None]:
    path.inside("systemctl stop asterisk")
    yield
    path.inside("systemctl start asterisk")


def database(path: CallPath) -> Iterator[None]:
    path.inside("systemctl stop mariadb")
    yield
    path.inside("systemctl start mariadb")


def disk(path: CallPath) -> Iterator[None]:
    path.inside(FILL)
    yield
    # MariaDB ends when it cannot write its log.
    path.inside("rm -r /filling && sync -f / && systemctl start mariadb")


def trunk(path: CallPath) -> Iterator[None]:
    path.carrier.refusals = {"REGISTER": "403 Forbidden", "INVITE": "403 Forbidden"}
    yield
    path.carrier.refusals = {}


def carrier(path: CallPath) -> Iterator[None]:
    path.carrier.refusals = {"INVITE": "503 Service Unavailable"}
    yield
    path.carrier.refusals = {}


def hosts_disk(path: CallPath) -> Iterator[None]:
    assert isinstance(path.host, SplitHost)
    with path.host.hung_disk():
        # A frozen disk blocks only writers. The command blocks together with the leader.
        path.other.attempt("deny 203.0.113.9 --for 1h", seconds=5)
        yield


def denylist(path: CallPath) -> Iterator[None]:
    path.palisade(f"deny {OFFICE} --confirm")
    yield
    path.palisade(f"deny remove {OFFICE}")


def block(path: CallPath) -> Iterator[None]:
    path.palisade(f"block {OFFICE} --for 1h --confirm")
    yield
    path.palisade(f"unblock {OFFICE}")


def customers_denylist(path: CallPath) -> Iterator[None]:
    path.palisade(f"deny {OFFICE} --customer {CUSTOMER} --confirm")
    yield
    path.palisade(f"deny remove {OFFICE} --customer {CUSTOMER}")


def answers_a_stranger(path: CallPath) -> bool:
    source = next(strangers)
    add_address(source)
    with socket.socket(type=socket.SOCK_DGRAM) as phone:
        phone.bind((source, 0))
        phone.sendto(bytes(sip.request("OPTIONS", "104", phone.getsockname(), path.address)), (path.address, 5060))
        readable, _, _ = select.select([phone], [], [], 1)
    return bool(readable)


def against_strangers(path: CallPath, line: str, undo: str) -> Iterator[None]:
    """Applies a list that may spare known phones. A stranger shows that the list is in force."""
    wait("a stranger is answered", lambda: answers_a_stranger(path), 30)
    path.palisade(line)
    wait(f"`{line}` drops a stranger", lambda: not answers_a_stranger(path), 30, pause=1)
    yield
    path.palisade(undo)


def countries(path: CallPath) -> Iterator[None]:
    return against_strangers(path, f"settings geo deny {COUNTRY} --confirm", "settings geo off")


def customers_countries(path: CallPath) -> Iterator[None]:
    command = f"customer countries {CUSTOMER}"
    return against_strangers(path, f"{command} --deny {COUNTRY}", f"{command} --off")


class Feed(http.server.BaseHTTPRequestHandler):
    """A blocklist that names the office's network."""

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{OFFICES_NETWORK}\n".encode())

    def log_message(self, *_: object) -> None:
        pass


def feed(path: CallPath) -> Iterator[None]:
    server = path.lab.enter_context(http.server.HTTPServer((GATEWAY, 0), Feed))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    path.lab.callback(server.shutdown)
    return against_strangers(path, f"feeds add list http://{GATEWAY}:{server.server_port}/", "feeds remove list")
