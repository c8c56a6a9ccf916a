"""Two customers' systems behind one address: that of a host, or one that a provider moves."""

import pytest

from labs.harness import Cluster, Lab, wait
from labs.harness.providers import HOOK, FailoverApi
from labs.networks.customers import Customers, start_cluster
from labs.networks.systems import CUSTOMERS, SOON, System, add_system_behind

pytestmark = [pytest.mark.minutes(12), pytest.mark.needs(templates=list(CUSTOMERS))]

PUBLIC = "203.0.113.7"
# The ports of SSH, of the cluster, of its API, of its tunnels, and of the neighbour.
TAKEN_PORTS = ("tcp 22", "tcp 7100", "tcp 8443", "udp 4789", "udp 4700-4799", "udp 5070")


def add_systems_behind(cluster: Cluster, address: str) -> list[System]:
    cluster.palisade("network add INSIDE 10.1.0.0/24 --nat")
    return [add_system_behind(cluster, template, "INSIDE", address) for template in CUSTOMERS]


def bound_to_host(cluster: Cluster) -> set[str]:
    """The servers whose forwards would end with their host, as `readiness` says."""
    gaps = [gap for gap in cluster.host.read("/readiness")["gaps"] if gap["kind"] == "forward_at_host"]
    return {name for gap in gaps for name in gap["servers"]}


def test_forwards_at_a_hosts_address_follow_a_move(lab: Lab, subtests: pytest.Subtests):
    cluster = start_cluster(lab)
    system, neighbour = add_systems_behind(cluster, cluster.host.address)
    forwards = cluster.palisade(f"server forward list {system.name}")
    for ports in TAKEN_PORTS:
        cluster.host.refusal(f"server forward add {system.name} {ports} --at {system.address}")
    assert cluster.palisade(f"server forward list {system.name}") == forwards
    customers = Customers(cluster, subtests, [system, neighbour])

    customers.check("on h1")
    customers.move()
    with subtests.test("`readiness` says that the forwards end with their host"):
        assert bound_to_host(cluster) == {system.name, neighbour.name}

    lab.probe.forget(system.name)
    cluster.palisade(f"server forward remove {system.name} udp 5060")
    with customers.new_client(system) as client:
        wait("ten requests without an answer", lambda: not any(client.is_answered() for _ in range(10)), SOON, pause=1)
    customers.await_answer(neighbour)


def test_forwards_at_a_routed_address_follow_a_move_and_a_failover(lab: Lab, subtests: pytest.Subtests):
    cluster = start_cluster(lab)
    FailoverApi(lab, [PUBLIC])
    cluster.palisade(f"network add PUB {PUBLIC}/32 --routed --on-move {HOOK}")
    systems = add_systems_behind(cluster, PUBLIC)
    with subtests.test("`readiness` has no objection to the forwards"):
        assert bound_to_host(cluster) == set()
    customers = Customers(cluster, subtests, systems, routed=[PUBLIC])

    customers.check("on h1")
    customers.move()
    customers.fail_over()
