#!/usr/bin/env python3
"""Measures a packet of a call across hosts beside a bare VXLAN, and through a forward beside one bare rule.

    tests/bench/tunnels.py --palisade target/release/palisade [--turns 500] [--packets 100]

Needs root and a C compiler. Three hosts of a cluster share a switch with three machines without Palisade:
two with a tunnel, and one with a rule of DNAT. filter.c sends datagrams there and back on each way, in turns,
and counts the processor time. A ratio is the median of the turns' ratios. Prints JSON.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from statistics import median

sys.path.append(str(Path(__file__).resolve().parents[1] / "faults"))

from rack import GATEWAY, Host, Rack, command_of, exit_on_signals, run, wait

# The addresses of the two servers that talk across hosts, and of the one behind the forward.
NEAR = "10.1.0.11"
FAR = "10.1.0.12"
BEHIND = "10.1.0.13"
PORTS = "10000-10199"
# With br_netfilter the bare bridges would be slower, and Palisade's share smaller.
PLAIN_BRIDGES = ("sysctl", "--ignore", *(f"net.bridge.bridge-nf-call-{family}tables=0" for family in ("ip", "ip6", "arp")))


class PlainHost(Host):
    """A host without a bridge on its uplink, which br_netfilter would slow down too."""

    device = "eth0"

    def make_bridge(self) -> None:
        self.run("ip", "-batch", "-", stdin=f"""link set eth0 up
            address add {self.address}/24 dev eth0
            route add default via {GATEWAY}""")
        self.run(*PLAIN_BRIDGES)


def add_bare(rack: Rack, number: int, address: str) -> tuple[Host, int]:
    """A machine with a bridge, and the process that holds the namespace of its guest."""
    host = PlainHost(rack.program, rack.folder, number)
    rack.callback(host.power_off)
    host.boot()
    guest = subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE)
    rack.callback(guest.communicate)
    wait("a namespace is made", lambda: command_of(guest.pid)[:1] == ["cat"], pause=0.02)
    run(*f"ip link add port netns {host.init} type veth peer name eth0 netns {guest.pid}".split())
    host.run("ip", "-batch", "-", stdin="link add guests up type bridge\nlink set port master guests up")
    run("nsenter", f"--target={guest.pid}", "--net", "ip", "-batch", "-", stdin=f"""link set eth0 up
        address add {address}/24 dev eth0
        route add default via 10.1.0.1""")
    return host, guest.pid


def path(sender: int, receiver: int, address: str, dialled: str) -> list[str]:
    return [f"/proc/{sender}/ns/net", f"/proc/{receiver}/ns/net", f"{address}={dialled}"]


def bare_paths(rack: Rack) -> dict[str, list[str]]:
    (left, near), (right, far), (front, behind) = (add_bare(rack, *address) for address in enumerate((NEAR, FAR, BEHIND), 4))
    for host, other in ((left, right), (right, left)):
        host.run(*f"ip link add tunnel up master guests type vxlan id 1 dstport 4789 local {host.address} remote {other.address}".split())
    front.run("ip", "address", "add", "10.1.0.1/24", "dev", "guests")
    front.run("sysctl", "net.ipv4.ip_forward=1")
    front.run("nft", "add table ip bare; add chain ip bare inward { type nat hook prerouting priority dstnat; }; "
              f"add rule ip bare inward ip daddr {front.address} udp dport {PORTS} dnat to {BEHIND}")
    return {"across": path(near, far, FAR, FAR), "forward": path(os.getpid(), behind, BEHIND, front.address)}


def palisade_paths(rack: Rack, network: str) -> dict[str, list[str]]:
    first, _, front = rack.hosts
    first.palisade(f"network add INSIDE 10.1.0.0/24 {'--nat' if network == 'nat' else ''}")
    for host, address in zip(rack.hosts, (NEAR, FAR, BEHIND)):
        first.palisade(f"server add on-{host.name} --host {host.name} --address {address} --memory 64M --copy-every off --failover manual"
                       "  # Without a lease they stay on the network when `serve` has ended.")
    first.palisade(f"server forward add on-{front.name} udp {PORTS} --at {front.address}")
    near, far, behind = (host.first_process(f"on-{host.name}") for host in rack.hosts)
    return {"across": path(near, far, FAR, FAR), "forward": path(os.getpid(), behind, BEHIND, front.address)}


def measure(sender: Path, paths: list[str], options: argparse.Namespace) -> dict[str, float]:
    wait("both ways are open", lambda: not subprocess.run([sender, "1", "1", *paths], stdout=subprocess.DEVNULL, check=False).returncode, 60)
    samples = [[*map(float, line.split())] for line in run(sender, str(options.turns), str(options.packets), *paths).splitlines()]
    bare_ns = round(median(bare for bare, _ in samples) / 2)
    times_bare = round(median(with_palisade / bare for bare, with_palisade in samples), 3)
    # A call has 50 packets of RTP a second in each direction.
    return {"bare_ns": bare_ns, "times_bare": times_bare, "calls_a_core": round(1e9 / (100 * bare_ns * times_bare))}


def bench(rack: Rack, network: str, options: argparse.Namespace) -> None:
    sender = rack.folder / "filter"
    run("cc", "-O2", "-o", sender, Path(__file__).with_name("filter.c"))
    rack.start(kind=PlainHost, has_network=False)
    run(*PLAIN_BRIDGES)
    run("nft", "delete table bridge rack")
    through_palisade = palisade_paths(rack, network)
    bare = bare_paths(rack)
    for sensors in ("on", "off"):
        for host in rack.hosts if sensors == "off" else []:
            host.signal("serve", signal.SIGKILL)
        for way, words in through_palisade.items():
            print(json.dumps({"way": way, "network": network, "sensors": sensors} | measure(sender, bare[way] + words, options)), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--turns", type=int, default=500)
    parser.add_argument("--packets", type=int, default=100, help="in each direction, on each way in each turn")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts")
    options = parser.parse_args()
    exit_on_signals()
    for network in ("plain", "nat"):
        with Rack(options.palisade, options.dir) as rack:
            bench(rack, network, options)


if __name__ == "__main__":
    main()
