"""An office behind a router that translates its addresses, and drops what fits no connection.

switch of the cluster ── router, with one public address ── phones 192.168.1.2
"""

import contextlib

from labs.harness.namespaces import Namespace
from labs.harness.switch import ip

PHONES = "192.168.1.2"
RULES = """table ip router {
    chain invalid { type filter hook prerouting priority filter; ct state invalid drop; }
    chain unasked { type filter hook input priority filter; policy drop; }
    chain outward { type nat hook postrouting priority srcnat; oifname wan masquerade; }
}"""
# Seconds for which the router keeps an idle port of UDP. baresip sends nothing between registrations.
KEEPS_PORTS = 3600


class Office(contextlib.ExitStack):
    def __init__(self, address: str, gateway: str | None = None) -> None:
        """`address` is the public one. Without a gateway the office reaches only what is on the switch."""
        super().__init__()
        self.address = address
        self.router = self.enter_context(Namespace())
        self.room = self.enter_context(Namespace())
        port = f"office{address.rpartition('.')[2]}"
        ip(
            f"link add {port} up master switch type veth peer name wan netns {self.router.pid}",
            f"link add lan netns {self.router.pid} type veth peer name eth0 netns {self.room.pid}",
        )
        self.router.ip(
            f"address add {address}/24 dev wan",
            "address add 192.168.1.1/24 dev lan",
            "link set wan up",
            "link set lan up",
        )
        if gateway:
            self.router.ip(f"route add default via {gateway}")
        self.router.run("nft", "--file", "-", stdin=RULES)
        timeouts = [f"net.netfilter.nf_conntrack_udp_{name}={KEEPS_PORTS}" for name in ("timeout", "timeout_stream")]
        self.router.run("sysctl", "net.ipv4.ip_forward=1", *timeouts)
        self.room.ip(f"address add {PHONES}/24 dev eth0", "link set eth0 up", "route add default via 192.168.1.1")
