"""A packet of a call across hosts beside a bare VXLAN, and through a forward beside one bare rule of DNAT.

Three hosts share the switch with three machines without Palisade. Datagrams go there and back on each way, in turns.
"""

import signal
from pathlib import Path
from statistics import median

import pytest

from labs.bench.hosts import PLAIN_BRIDGES, UnbridgedHost, plug_guest, spare_host, succeeds
from labs.bench.programs import compile_sender, samples_of
from labs.bench.recording import Benchmark
from labs.harness import Cluster, Host, Lab, run, wait

# The two servers that talk across hosts, and the one behind the forward.
NEAR = "10.1.0.11"
FAR = "10.1.0.12"
BEHIND = "10.1.0.13"
PORTS = "10000-10199"
PACKETS_OF_A_TURN = 100
# A call has 50 a second in each direction.
PACKETS_OF_A_CALL = 100

# The sender's arguments for each way.
Ways = dict[str, list[str]]


def ways(lab: Lab, near: int, far: int, behind: int, front: Host) -> Ways:
    """The numbers are those of processes in the three guests. The router dials the forward."""
    return {
        "across": [f"/proc/{near}/ns/net", f"/proc/{far}/ns/net", f"{FAR}={FAR}"],
        "forward": [f"/proc/{lab.switch.router.pid}/ns/net", f"/proc/{behind}/ns/net", f"{BEHIND}={front.address}"],
    }


def add_bare_guest(lab: Lab, host: Host, address: str) -> int:
    host.ip("link add guests up type bridge")
    guest = plug_guest(lab, host, "guests", "port")
    guest.ip(f"address add {address}/24 dev eth0", "route add default via 10.1.0.1")
    return guest.pid


def bare_ways(lab: Lab) -> Ways:
    left, right, front = (spare_host(lab) for _ in range(3))
    near = add_bare_guest(lab, left, NEAR)
    far = add_bare_guest(lab, right, FAR)
    behind = add_bare_guest(lab, front, BEHIND)
    for host, other in ((left, right), (right, left)):
        ends = f"local {host.address} remote {other.address}"
        host.ip(f"link add tunnel up master guests type vxlan id 1 dstport 4789 {ends}")
    front.ip("address add 10.1.0.1/24 dev guests")
    front.run("sysctl", "net.ipv4.ip_forward=1")
    rules = f"""add table ip bare
        add chain ip bare inward {{ type nat hook prerouting priority dstnat; }}
        add rule ip bare inward ip daddr {front.address} udp dport {PORTS} dnat to {BEHIND}"""
    front.run("nft", "--file", "-", stdin=rules)
    return ways(lab, near, far, behind, front)


def palisade_ways(cluster: Cluster, options: str) -> Ways:
    cluster.palisade(f"network add INSIDE 10.1.0.0/24 {options}")
    for host, address in zip(cluster.hosts, (NEAR, FAR, BEHIND), strict=True):
        cluster.palisade(
            f"server add on-{host.name} --host {host.name} --address {address} --memory 64M"
            " --copy-every off --failover manual  # Without a lease it stays on the network when `serve` has ended."
        )
    front = cluster.hosts[2]
    cluster.palisade(f"server forward add on-{front.name} udp {PORTS} --at {front.address}")
    near, far, behind = (host.first_process(f"on-{host.name}") for host in cluster.hosts)
    return ways(cluster.lab, near, far, behind, front)


def measure(lab: Lab, sender: Path, turns: int, paths: list[str]) -> dict[str, float]:
    wait("both ways are open", lambda: succeeds(lab.switch.router, sender, 1, 1, *paths))
    samples = samples_of(run(sender, turns, PACKETS_OF_A_TURN, *paths))
    bare_ns = round(median(bare for bare, _ in samples) / 2)
    times_bare = round(median(with_palisade / bare for bare, with_palisade in samples), 3)
    calls_a_core = round(1e9 / (PACKETS_OF_A_CALL * bare_ns * times_bare))
    return {"bare_ns": bare_ns, "times_bare": times_bare, "calls_a_core": calls_a_core}


@pytest.mark.bench(name="tunnels", rounds=500)
@pytest.mark.minutes(1)
@pytest.mark.parametrize("network", ["plain", "nat"])
def test_packets_of_a_call_pass_a_tunnel_and_a_forward(lab: Lab, bench: Benchmark, network: str):
    sender = compile_sender(lab.folder)
    cluster = lab.cluster(kind=UnbridgedHost, has_network=False)
    # The switch is part of each way, so it must cost as little as it can.
    run(*PLAIN_BRIDGES)
    run("nft", "delete table bridge switch")
    ours = palisade_ways(cluster, "--nat" if network == "nat" else "")
    bare = bare_ways(lab)

    for way in ours:
        bench.record(measure(lab, sender, bench.rounds, bare[way] + ours[way]), way, network, "on")
    # The sensors end with `serve`.
    for host in cluster.hosts:
        host.signal("serve", signal.SIGKILL)
    for way in ours:
        bench.record(measure(lab, sender, bench.rounds, bare[way] + ours[way]), way, network, "off")
