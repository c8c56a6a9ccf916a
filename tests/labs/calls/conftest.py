"""One host with its customers' telephone systems, for all tests of a file. Phones and carriers are on the router.

    phones    198.18.N.x, 2001:db8:N:x::1 ─┐
    carriers  198.19.N.x                  ─┴─ switch ── h1 ── system N  10.77.0.(20 + N), fd77::(20 + N)

They are scripts, whose faults are exact to the packet and follow the seed. The switch's loss does not follow it.
A busy machine has real jitter, which spoils the labs of blame. There, start them with `setsid nice -n -15`.
"""

from collections.abc import Iterator

import pytest

from labs.calls.system import POOL, TEMPLATES, AddSystem, System
from labs.harness import Cluster, Lab, run
from labs.harness.switch import ip


@pytest.fixture(scope="module")
def cluster(shared_lab: Lab) -> Cluster:
    ip(
        "link set switch type bridge mcast_snooping 0",
        "address add fd77::fe/64 dev switch nodad",
        "route add local 198.18.0.0/15 dev lo",
    )
    # The router asks for its neighbours from its own address, and not from a phone's.
    run("sysctl", "net.ipv4.conf.switch.arp_announce=2")
    cluster = shared_lab.cluster(hosts=1, pool=POOL)
    cluster.palisade("network add LAN6 fd77::/64 --bridge br0 --gateway fd77::fe")
    return cluster


@pytest.fixture(scope="module", params=TEMPLATES)
def system(request: pytest.FixtureRequest, cluster: Cluster) -> System:
    """A system of each template in turn. Kamailio has rtpengine in user space."""
    return System(cluster, request.param, customer=request.param)


@pytest.fixture
def add_system(cluster: Cluster) -> Iterator[AddSystem]:
    """Makes a system of a kind for a new customer, who is purged after the test."""
    systems: list[System] = []

    def add(kind: str, customer: str) -> System:
        systems.append(System(cluster, kind, customer))
        return systems[-1]

    yield add
    for added in systems:
        added.purge()
