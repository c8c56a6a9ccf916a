"""What an operator does with certificates, and sees of them."""

from labs.certificates.authority import Authority
from labs.harness import Cluster, Row, wait
from labs.harness.host import API_PORT

CONSOLE = "console.example.com"
PBX = "pbx.example.com"
# The options of a server that runs no telephone system.
SMALL = "--memory 128M --grace 1"


def listed(cluster: Cluster, name: str) -> Row:
    return cluster.host.read(f"/certificates/{name}")


def await_shown(cluster: Cluster, authority: Authority, name: str, address: str, port: int = API_PORT) -> None:
    """Waits until a client that trusts only the authority sees the listed certificate there."""

    def is_shown() -> bool:
        shown = authority.serial_shown(name, address, port)
        return shown is not None and shown == int(listed(cluster, name)["serial"], 16)

    wait(f"{address}:{port} shows the certificate for {name}", is_shown)


def renew(cluster: Cluster, name: str = PBX) -> None:
    former = listed(cluster, name)["serial"]
    cluster.palisade(f"certificate renew {name}")
    assert listed(cluster, name)["serial"] != former


def secure_console(cluster: Cluster, authority: Authority) -> None:
    """Orders a certificate for the console, and waits until each host shows it."""
    authority.point(CONSOLE, cluster.hosts[2].address)
    cluster.palisade(f"certificate add {CONSOLE} --console")
    for host in cluster.hosts:
        await_shown(cluster, authority, CONSOLE, host.address)


def add_small_server(cluster: Cluster, authority: Authority, host: str = "h1") -> str:
    """Makes the server pbx, and gives it its name. Returns its address."""
    address = cluster.add_server("pbx", SMALL, host=cluster.named(host), is_watched=False)
    authority.point(PBX, address)
    return address
