"""Telephone systems with the accounts 100 to 109: the reference guest, and the templates."""

from labs.harness import sip
from labs.harness.cluster import Cluster
from labs.harness.exchange import open_to_offices
from labs.harness.host import Host
from labs.harness.paths import REFERENCE_GUEST
from labs.harness.probe import answering
from labs.harness.waiting import wait

REFERENCE = "reference"
TEMPLATES = ["asterisk", "kamailio"]


def add_accounts(host: Host, server: str, template: str) -> None:
    """Gives a server from a template the accounts 100 to 109, once it has booted."""

    def has_booted() -> bool:
        return host.inside(server, "sh", "-c", f"systemctl is-active {template} || true") == "active\n"

    wait(f"{server} has booted", has_booted, pause=1)
    accounts = "".join(f"{number} {sip.password_of(number)}\n" for number in range(100, 110))
    host.inside(server, "sh", "-c", f"cat >/etc/{template}/accounts && systemctl reload {template}", stdin=accounts)


def add_system(cluster: Cluster, name: str, kind: str = REFERENCE, host: Host | None = None) -> str:
    """Returns the address of the new server, which the phone outside watches."""
    host = host or cluster.hosts[0]
    if kind == REFERENCE:
        options = f"--image {REFERENCE_GUEST} --root-password-stdin"
        address = cluster.add_server(name, options, "only for a lab", host, is_watched=False)
    else:
        address = cluster.add_server(name, f"--template {kind}", host=host, is_watched=False)
    wait(f"{name} answers", lambda: answering([address]))
    if kind == REFERENCE:
        open_to_offices(host, name)
    else:
        add_accounts(host, name, kind)
    cluster.lab.watch(name, address)
    return address
