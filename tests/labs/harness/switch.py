"""The switch of a lab, and its router. Both are in the network namespace in which the test's code runs.

outside 203.0.113.128/25 ── router 10.77.0.254 ── switch ── hosts    10.77.0.1 to .15
                                                         ── servers  10.77.0.20 to .199
                                                         ── offices and other equipment, 10.77.0.200 to .252
                                                         ── control  10.77.0.253
"""

import contextlib
import ipaddress

from labs.harness.namespaces import Namespace, inside
from labs.harness.processes import run

GATEWAY = "10.77.0.254"
GATEWAY_MAC = "02:77:00:00:00:fe"
OUTSIDE = ipaddress.IPv4Network("203.0.113.128/25")
HOOKS = ("input", "forward", "output")


def ip(*lines: str) -> None:
    """Runs commands of ip(8) on the router."""
    run("ip", "-batch", "-", stdin="\n".join(lines))


def add_address(address: str) -> None:
    """Gives the test's code a further address on the switch."""
    ip(f"address replace {address}/24 dev switch")


class Switch(contextlib.ExitStack):
    """While it is open, the thread that has opened it is in the router's namespace."""

    def __init__(self) -> None:
        super().__init__()
        self.router = self.enter_context(Namespace())
        self.enter_context(inside(self.router.pid))
        ip(f"link add switch address {GATEWAY_MAC} up type bridge", f"address add {GATEWAY}/24 dev switch")
        run("sysctl", "net.ipv4.ip_forward=1")
        chains = [f"add chain bridge switch {hook} {{ type filter hook {hook} priority 0; }}" for hook in HOOKS]
        run("nft", "; ".join(["add table bridge switch", *chains]))
        self.outside = self.attach("outside", router=f"{OUTSIDE[1]}/{OUTSIDE.prefixlen}")
        self.outside.ip(f"address add {OUTSIDE[2]}/{OUTSIDE.prefixlen} dev eth0", f"route add default via {OUTSIDE[1]}")

    def attach(self, device: str, router: str | None = None) -> Namespace:
        """A namespace whose eth0 has a cable to `device`: a port of the switch, or of the router with this address."""
        namespace = self.enter_context(Namespace())
        ip(f"link add {device} up type veth peer name eth0 netns {namespace.pid}")
        ip(f"address add {router} dev {device}" if router else f"link set {device} master switch")
        namespace.ip("link set eth0 up")
        return namespace

    def plug(self, port: str, address: str) -> Namespace:
        """A plain machine on the switch."""
        namespace = self.attach(port)
        namespace.ip(f"address add {address}/24 dev eth0", f"route add default via {GATEWAY}")
        return namespace

    def drop(self, *matches: str) -> None:
        """Drops the frames that these matches of nftables describe, until `mend`."""
        run("nft", "; ".join(f"add rule bridge switch {chain} {match} drop" for chain in HOOKS for match in matches))

    def mend(self) -> None:
        run("nft", "flush table bridge switch")
