"""A server with a second, floating address, and a watcher that sees whether each address has one holder."""

import socket

from labs.harness import Failure, Host, Row
from labs.harness.watcher import Watcher, sources

FLOATING = "10.77.0.150"


def give_floating_address(host: Host, server: str) -> None:
    """A copy of the server will try to take it too."""
    host.palisade(f"server set {server} --allow-address {FLOATING}")
    unit = f"[Service]\nExecStartPre=-+/bin/ip address add {FLOATING}/24 dev eth0\n"
    host.inside(server, "tee", "/etc/systemd/system/asterisk.service.d/floating.conf", stdin=unit)
    host.inside(server, "ip", "address", "add", f"{FLOATING}/24", "dev", "eth0")


class AddressWatcher(Watcher):
    """Also sees two servers with one address on the same host, by their MAC addresses.

    The floating address belongs to the first server.
    """

    def __init__(self, hosts: list[Host], servers: list[Row]) -> None:
        super().__init__(hosts, [*servers, servers[0] | {"address": FLOATING}])
        self.holders: dict[str, set[str]] = {}

    def note(self, link: str, frame: bytes, at: float) -> None:
        mac, address = sources(frame)
        if address in self.names and link in self.links:
            self.holders.setdefault(socket.inet_ntoa(address), set()).add(mac.hex(":"))
        super().note(link, frame, at)

    def judge(self) -> list[float]:
        with self.lock:
            for address, macs in self.holders.items():
                if len(macs) > 1:
                    raise Failure(f"{address} was used by {' and '.join(sorted(macs))}")
        return super().judge()
