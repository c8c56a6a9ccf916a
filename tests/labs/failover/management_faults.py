"""Faults of management. They hit h1 unless they name other hosts.

    phones ── switch, with the gateway ── br0 of each host
              switch `cluster`         ── eth1 of each host

Hosts that lose the management switch continue over the phones' switch; "no path" cuts that too.
"""

import contextlib
import time
from collections.abc import Callable
from signal import SIGKILL, SIGSTOP, SIGTERM, Signals
from typing import cast

from labs.harness import Cluster
from labs.harness.split_host import SplitHost
from labs.harness.switch import ip

SERVER = "pbx"
PALISADE = ("serve", "engines", "fence-agent")


class Fault(contextlib.ExitStack):
    """Its methods are the steps of a fault, which ends with the block."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__()
        self.cluster = cluster
        self.switch = cluster.lab.switch
        self.hosts = cast(list[SplitHost], cluster.hosts)
        self.host, *self.others = self.hosts
        self.callback(cluster.heal)

    def management_switch(self) -> None:
        self.switch.drop(*(f"iifname {host.port}" for host in self.hosts))

    def mute(self) -> None:
        self.switch.drop(f"iifname {self.host.port}")

    def deaf(self) -> None:
        self.switch.drop(f"oifname {self.host.port}")

    def cable(self) -> None:
        ip(f"link set {self.host.port} down")
        self.callback(ip, f"link set {self.host.port} up")

    def large_frames(self) -> None:
        self.switch.drop(*(f"{side} {self.host.port} meta length > 1000" for side in ("iifname", "oifname")))
        # Pings and heartbeats are small. This entry is not.
        addresses = " ".join(f"203.0.113.{last}" for last in range(1, 128, 2))
        self.others[0].attempt(f"deny {addresses} --for 20s --note {'x' * 200}", seconds=3)

    def flap(self) -> None:
        for _ in range(2):
            self.cut()
            time.sleep(8)
            self.switch.mend()
            time.sleep(1)
        self.cut()

    def cut(self) -> None:
        self.cluster.cut_off(self.host)

    def cut_all(self) -> None:
        for host in self.hosts:
            self.cluster.cut_off(host)

    def flush(self) -> None:
        self.host.run("nft", "flush", "ruleset")

    def hang_disk(self) -> None:
        self.hang([self.host])

    def hang_disks(self) -> None:
        self.hang(self.hosts)

    def hang(self, hosts: list[SplitHost]) -> None:
        for host in hosts:
            self.enter_context(host.hung_disk())
        # A frozen disk blocks only writers.
        self.others[0].attempt("deny 198.51.100.9 --for 20s", seconds=3)

    def power_of_standby(self) -> None:
        self.cluster.named(self.host.standby_of(SERVER)).power_off()

    def power_of_others(self) -> None:
        for host in self.others:
            host.power_off()


Step = Callable[[Fault], None]


def send(number: Signals, *services: str, everywhere: bool = False) -> Step:
    def step(fault: Fault) -> None:
        for host in fault.hosts if everywhere else [fault.host]:
            for service in services:
                host.signal(service, number)

    return step


KINDS: dict[str, list[Step]] = {
    "management-switch": [Fault.management_switch],
    "management-port": [Fault.mute, Fault.deaf],
    "management-cable": [Fault.cable],
    "management-port-sends-nothing": [Fault.mute],
    "management-port-receives-nothing": [Fault.deaf],
    "management-port-loses-large-frames": [Fault.large_frames],
    "no-path-to-the-others": [Fault.cut],
    "no-path-to-the-others-flapping": [Fault.flap],
    "no-path-to-the-others-rules-flushed": [Fault.cut, Fault.flush],
    "no-path-to-the-others-fence-agent-killed": [Fault.cut, send(SIGKILL, "fence-agent")],
    "no-path-between-any-hosts": [Fault.cut_all],
    "serve-killed": [send(SIGKILL, "serve")],
    "serve-frozen": [send(SIGSTOP, "serve")],
    "serve-killed-everywhere": [send(SIGKILL, "serve", everywhere=True)],
    "serve-frozen-everywhere": [send(SIGSTOP, "serve", everywhere=True)],
    "engines-killed": [send(SIGKILL, "engines")],
    "engines-frozen": [send(SIGSTOP, "engines")],
    "engines-killed-everywhere": [send(SIGKILL, "engines", everywhere=True)],
    "engines-frozen-everywhere": [send(SIGSTOP, "engines", everywhere=True)],
    "engines-and-fence-agent-killed": [send(SIGKILL, "engines", "fence-agent")],
    "fence-agent-frozen": [send(SIGSTOP, "fence-agent")],
    "all-three-processes-killed": [send(SIGKILL, *PALISADE)],
    "all-three-processes-frozen": [send(SIGSTOP, *PALISADE)],
    "all-three-processes-killed-everywhere": [send(SIGKILL, *PALISADE, everywhere=True)],
    "stopped-in-order-engines-first": [send(SIGTERM, "engines", "serve")],
    "stopped-in-order-everywhere": [send(SIGTERM, "serve", "engines", everywhere=True)],
    "system-disk-hangs": [Fault.hang_disk],
    "system-disk-hangs-everywhere": [Fault.hang_disks],
    "the-standby-loses-its-power": [Fault.power_of_standby],
    "both-other-hosts-lose-their-power": [Fault.power_of_others],
}
