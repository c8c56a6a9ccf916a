"""Palisade's log beside etcd, on the same three hosts and disk, with events of 256 bytes.

Both sync every write, and use TLS between the hosts. The clients of both run on the host that they write to, without
TLS: etcd's use gRPC, and Palisade's HTTP/1.1. etcd stores a value under a key. Palisade checks a command, updates its
state, and responds once the block can be read on that host.
"""

import json
from pathlib import Path

import pytest

from labs.bench.hosts import launch, lean_cluster, succeeds
from labs.bench.programs import build
from labs.bench.recording import Benchmark
from labs.harness import Host, Lab, Row, wait

CLIENT_ADDRESS = "127.0.0.1:2379"
# Clients, and events in a request.
CASES = [(1, 1), (64, 1), (256, 1), (64, 64)]
# It is cheaper for etcd if the threads of one client share so many connections. Palisade's clients never share one.
SHARED = 4


@pytest.fixture(scope="module")
def etcd_load() -> Path:
    return build("etcd-load")


def leads_etcd(host: Host) -> bool:
    ask = ["curl", "--silent", "--fail", "--data", "{}", f"http://{CLIENT_ADDRESS}/v3/maintenance/status"]
    if not succeeds(host, *ask):
        return False
    status = json.loads(host.run(*ask))
    return status.get("leader") == status["header"]["member_id"]


def start_etcd(hosts: list[Host]) -> Host:
    """Returns the leader."""
    urls = {host.name: f"https://{host.address}:2380" for host in hosts}
    members = ",".join(f"{name}={url}" for name, url in urls.items())
    for host in hosts:
        options = [
            f"--name={host.name}",
            f"--data-dir={host.folder}/etcd",
            f"--initial-cluster={members}",
            f"--listen-peer-urls={urls[host.name]}",
            f"--initial-advertise-peer-urls={urls[host.name]}",
            "--peer-auto-tls",
            f"--listen-client-urls=http://{CLIENT_ADDRESS}",
            f"--advertise-client-urls=http://{CLIENT_ADDRESS}",
            f"--quota-backend-bytes={8 << 30}",
            "--logger=zap",
            "--log-level=error",
        ]
        launch(host, "etcd", "etcd", *options)
    return wait("etcd has a leader", lambda: next(filter(leads_etcd, hosts), None))


def ratios(ours: Row, theirs: Row) -> dict[str, float]:
    return {
        "ratio_throughput": ours["events_per_second"] / (theirs["per_second"] * theirs["events_per_request"]),
        "ratio_p50": ours["p50_us"] / theirs["p50_us"],
        "ratio_p99": ours["p99_us"] / theirs["p99_us"],
    }


@pytest.mark.bench(name="log-etcd", rounds=3, peers=["etcd-server"])
@pytest.mark.needs(packages=["etcd-server", "curl"])
@pytest.mark.minutes(3)
def test_palisade_and_etcd_take_writes_in_turns(lab: Lab, bench: Benchmark, etcd_load: Path):
    seconds = lab.size(0.5, 2)
    cluster = lean_cluster(lab, hosts=3)
    etcd_leader = start_etcd(cluster.hosts)
    leader = cluster.leader()
    follower = next(host for host in cluster.hosts if host is not leader)

    def load_palisade(host: Host, clients: int, events: int) -> Row:
        return json.loads(host.palisade(f"bench log --clients {clients} --events {events} --seconds {seconds}"))

    def load_etcd(clients: int, puts: int, connections: int) -> Row:
        return json.loads(etcd_leader.run(etcd_load, CLIENT_ADDRESS, clients, puts, seconds, connections))

    for _ in range(bench.rounds):
        for clients, events in CASES:
            ours = load_palisade(leader, clients, events)
            single_puts = load_etcd(clients, 1, clients)
            bench.record(ratios(ours, single_puts), "vs-etcd", clients, events)
            forwarded = load_palisade(follower, clients, events)
            bench.record(ratios(forwarded, single_puts), "follower-vs-etcd", clients, events)
            if clients > SHARED:
                bench.record(ratios(ours, load_etcd(clients, 1, SHARED)), "vs-etcd-shared", clients, events)
            if events > 1:
                bench.record(ratios(ours, load_etcd(clients, events, clients)), "vs-etcd-txn", clients, events)
