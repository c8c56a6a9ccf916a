"""Small servers on hosts in three subnets, and the tunnels between them."""

import contextlib
import itertools
import os
import select
import socket
import time
from typing import NamedTuple

import pytest

from labs.harness import Cluster, Host, Lab, run
from labs.harness.providers import (
    ROUTER,
    ROUTER6,
    TUNNEL_PORT,
    RentedHost,
    add_outside,
    announced,
    start_bgp,
    tunnel_head,
    tunnels,
)
from labs.harness.switch import ip
from labs.networks.endpoints import MARKED_FRAME, MTU, Endpoint, check_way, open_tap

pytestmark = [pytest.mark.minutes(1), pytest.mark.needs(packages=["bird2"])]


class Server(NamedTuple):
    network: str
    address: str
    host: str


Endpoints = dict[str, Endpoint]

NETWORKS = (
    "INSIDE 10.1.0.0/24 --nat",
    "OTHER 10.2.0.0/24",
    "INSIDE6 fd01::/64",
    "PUB 203.0.113.0/29 --routed",
    "PUB6 2001:db8:100::/64 --routed",
)
SERVERS = {
    "inside1": Server("INSIDE", "10.1.0.11", "h1"),
    "inside2": Server("INSIDE", "10.1.0.12", "h2"),
    "other": Server("OTHER", "10.2.0.13", "h3"),
    "local1": Server("INSIDE6", "fd01::11", "h1"),
    "local2": Server("INSIDE6", "fd01::12", "h2"),
    # A routed range has no reserved address at either end.
    "public1": Server("PUB", "203.0.113.0", "h1"),
    "public2": Server("PUB", "203.0.113.7", "h2"),
    "six1": Server("PUB6", "2001:db8:100::11", "h1"),
    "six2": Server("PUB6", "2001:db8:100::12", "h2"),
}
WAYS = (
    ("inside1", "inside2"),
    ("inside2", "inside1"),
    ("inside1", "other"),
    ("other", "inside1"),
    ("inside1", "outside"),
    ("inside1", "public2"),
    ("public1", "public2"),
    ("outside", "public1"),
    ("outside", "public2"),
    ("local1", "local2"),
    ("local1", "six2"),
    ("six1", "six2"),
    ("outside6", "six1"),
)
# The addresses that a host has towards its servers.
GATEWAYS = ["10.1.0.1", "10.2.0.1", "169.254.1.1"]


@pytest.fixture(scope="module")
def cluster(shared_lab: Lab) -> Cluster:
    cluster = shared_lab.cluster(kind=RentedHost, has_network=False)
    add_outside()
    start_bgp(cluster)
    for network in NETWORKS:
        cluster.palisade(f"network add {network}")
    for name, server in SERVERS.items():
        place = f"--network {server.network} --address {server.address} --host {server.host}"
        cluster.palisade(f"server add {name} {place} --memory 64M --grace 2")
    return cluster


@pytest.fixture(scope="module")
def endpoints(cluster: Cluster) -> Endpoints:
    """The servers, and the router as the world outside. A test that moves a server replaces its endpoint."""
    router = cluster.lab.switch.router.pid
    servers = {name: endpoint_of(cluster, name) for name in SERVERS}
    return servers | {"outside": Endpoint(router, ROUTER), "outside6": Endpoint(router, ROUTER6)}


def endpoint_of(cluster: Cluster, server: str) -> Endpoint:
    return Endpoint(cluster.host_of(server).first_process(server), SERVERS[server].address)


def check_ways(cluster: Cluster, endpoints: Endpoints, subtests: pytest.Subtests) -> None:
    for source, target in WAYS:
        with subtests.test(f"{source} reaches {target}"):
            check_way(endpoints[source], endpoints[target])
    routed = [row for row in cluster.host.servers() if SERVERS[row["name"]].network.startswith("PUB")]
    for host in cluster.hosts:
        with subtests.test(f"{host.name} announces its own routed servers, and nothing else"):
            wanted = {row["address"] for row in routed if row["host"]["name"] == host.name}
            assert announced(host) | announced(host, socket.AF_INET6) == wanted


def entered(hosts: list[Host], source: Endpoint, targets: list[str]) -> set[str]:
    """Sends a frame for each tunnel to these addresses, whole and in fragments. Returns the devices that emit one."""
    mark = MARKED_FRAME + os.urandom(8)
    found = set()
    taps = {}
    numbers = set()
    with contextlib.ExitStack() as undo:
        for host in hosts:
            for device, number in tunnels(host).items():
                tap = undo.enter_context(open_tap(host.init, device))
                taps[tap] = f"{device} of {host.name}"
                numbers.add(number)
        sender = undo.enter_context(source.open())
        for target, number, size in itertools.product(targets, numbers, (64, 1600)):
            sender.sendto(tunnel_head(number) + mark.ljust(size), (target, TUNNEL_PORT))
        end = time.monotonic() + 1
        while time.monotonic() < end:
            readable, _, _ = select.select(list(taps), [], [], 0.1)
            found |= {taps[tap] for tap in readable if tap.recv(64).startswith(mark)}
    return found


def test_a_guest_knows_the_mtu_of_its_tunnel(cluster: Cluster):
    assert int(cluster.host.inside("inside1", "cat", "/sys/class/net/eth0/mtu")) == MTU


def test_servers_reach_each_other_and_the_outside(cluster: Cluster, endpoints: Endpoints, subtests: pytest.Subtests):
    check_ways(cluster, endpoints, subtests)


def test_a_host_can_send_into_each_tunnel(cluster: Cluster):
    """This is the control of the next test."""
    first, second, _ = cluster.hosts
    devices = {f"{device} of h2" for device in tunnels(second)}

    assert devices
    assert entered([second], Endpoint(first.init, first.address), [second.address]) == devices


@pytest.mark.parametrize("sender", ["inside1", "other", "public1", "six1", "outside", "outside6"])
def test_nobody_else_can_send_into_a_tunnel(cluster: Cluster, endpoints: Endpoints, sender: str):
    source = endpoints[sender]
    if ":" in source.address:
        targets = [host.address6 for host in cluster.hosts if isinstance(host, RentedHost)]
    else:
        targets = [host.address for host in cluster.hosts] + (GATEWAYS if sender in SERVERS else [])

    assert entered(cluster.hosts, source, targets) == set()


@pytest.mark.minutes(2)
def test_the_ways_follow_servers_that_move(cluster: Cluster, endpoints: Endpoints, subtests: pytest.Subtests):
    for name in ("inside1", "public1", "six1"):
        cluster.when_free(f"server move {name} --to h3")
        endpoints[name] = endpoint_of(cluster, name)
        assert cluster.host_of(name).name == "h3"

    check_ways(cluster, endpoints, subtests)


@pytest.mark.parametrize(
    ("source", "target", "first_host"),
    [("outside", "public2", "192.0.2.18"), ("outside6", "six2", "2001:db8:1::2")],
    ids=["ipv4", "ipv6"],
)
def test_the_wrong_host_passes_packets_on(endpoints: Endpoints, source: str, target: str, first_host: str):
    route = f"{endpoints[target].address} via {first_host} metric 1"
    with contextlib.ExitStack() as undo:
        # The answers leave from the server's host, which the router would refuse.
        run("sysctl", "net.ipv4.conf.subnet2.rp_filter=0")
        undo.callback(run, "sysctl", "net.ipv4.conf.subnet2.rp_filter=1")
        ip(f"route add {route}")
        undo.callback(ip, f"route delete {route}")

        check_way(endpoints[source], endpoints[target])


@pytest.mark.minutes(2)
def test_an_alert_lasts_while_the_router_drops_the_packets_of_tunnels(cluster: Cluster, endpoints: Endpoints):
    host = cluster.host
    earlier = host.read("/alerts?all=true")["items"]
    assert [alert["text"] for alert in earlier if alert["kind"] == "tunnel-down"] == []

    cluster.lab.switch.drop(f"udp dport {TUNNEL_PORT}")
    try:
        host.await_alert("tunnel-down", seconds=90)
    finally:
        cluster.lab.switch.mend()

    host.await_end_of_alert("tunnel-down")
    check_way(endpoints["inside1"], endpoints["inside2"])
