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
        accounts = "".join(f"{number} {sip.password_of(number)}\n" for number in range(100, 110))
        host.inside(name, "sh", "-c", f"cat >/etc/{kind}/accounts && systemctl reload {kind}", stdin=accounts)
    cluster.lab.watch(name, address)
    return address
