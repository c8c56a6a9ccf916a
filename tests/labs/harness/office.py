"""An office behind a router that translates its addresses, and drops what fits no connection.

switch of the cluster ── router, with one public address ── phones 192.168.1.2
"""

import contextlib
import subprocess

from labs.harness.processes import command_of, run
from labs.harness.waiting import wait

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
        super().__init__()
        # Two processes that each hold a network namespace.
        self.router, self.room = self.add_namespace(), self.add_namespace()
        run(
            "ip",
            "-batch",
            "-",
            stdin=f"""link add office{address.rpartition(".")[2]} up master switch type veth peer name wan netns {self.router}
            link add lan netns {self.router} type veth peer name eth0 netns {self.room}""",
        )
        at_router = ("nsenter", f"--target={self.router}", "--net")
        run(
            *at_router,
            "ip",
            "-batch",
            "-",
            stdin=f"""address add {address}/24 dev wan
            address add 192.168.1.1/24 dev lan
            link set wan up
            link set lan up""",
        )
        if gateway:
            run(*at_router, "ip", "route", "add", "default", "via", gateway)
        run(*at_router, "nft", "--file", "-", stdin=RULES)
        timeouts = (f"net.netfilter.nf_conntrack_udp_{name}={KEEPS_PORTS}" for name in ("timeout", "timeout_stream"))
        run(*at_router, "sysctl", "net.ipv4.ip_forward=1", *timeouts)
        run(
            *self.enter(),
            "ip",
            "-batch",
            "-",
            stdin=f"""address add {PHONES}/24 dev eth0
            link set lo up
            link set eth0 up
            route add default via 192.168.1.1""",
        )

    def add_namespace(self) -> int:
        """It ends with this process, however that ends."""
        holder = subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE)
        self.callback(holder.communicate)
        wait("a namespace is made", lambda: command_of(holder.pid)[:1] == ["cat"], pause=0.02)
        return holder.pid

    def enter(self) -> list[str]:
        """The command prefix that runs a program among the phones."""
        return ["nsenter", f"--target={self.room}", "--net"]
