"""A full copy of a server beside `btrfs send | nc`, and the time of a takeover.

Both copy between the same pools, over the same link. Each copy reads a new snapshot, of which nothing is
cached, and starts when the target is empty and both pools are at rest. Palisade's time is that of its task, which
includes the snapshot and ends when the copy is on the disk. So netcat is timed with a sync of the target, and without.
"""

import subprocess
from statistics import median

import pytest

from labs.bench.hosts import seen_from_outside
from labs.bench.measuring import Stopwatch, await_first_answer, busy_seconds, timed
from labs.bench.recording import Benchmark
from labs.bench.servers import await_rest, last_task, pool_of, volume_of, write_noise
from labs.harness import Cluster, Host, Lab, Row, wait
from labs.harness.paths import REFERENCE_GUEST

pytestmark = [
    pytest.mark.bench(name="replication", rounds=3, peers=["btrfs-progs"]),
    pytest.mark.needs(packages=["netcat-openbsd"]),
    pytest.mark.minutes(2),
]

NETCAT_PORT = 7102


@pytest.fixture
def cluster(lab: Lab, bench: Benchmark) -> Cluster:
    """Two hosts. The first has the registrar `pbx`, with a large file of random data."""
    cluster = lab.cluster(hosts=2, pool="6G")
    cluster.palisade("readiness defaults --copy-every off  # Only the measured copies run.")
    cluster.add_server("pbx")
    write_noise(cluster.host, "pbx", lab.size(1, 512))
    return cluster


def add_job(host: Host, server: str) -> None:
    host.palisade(f"replication add copy --servers {server} --to h2 --every 24h --no-measure  # It runs on request.")


def snapshots(cluster: Cluster) -> set[object]:
    found: set[object] = set()
    for host in cluster.hosts:
        found.update(seen_from_outside(host, pool_of(host)).glob("palisade/points/*"))
    return found


def copy_with_palisade(cluster: Cluster, server: str) -> Row:
    source = cluster.host
    # An image has a snapshot too.
    kept = snapshots(cluster)
    add_job(source, server)
    await_rest(cluster)
    busy = busy_seconds()
    source.palisade("replication run copy")
    busy = busy_seconds() - busy
    task = last_task(source)

    source.palisade("replication remove copy")
    for point in source.read(f"/vps/{server}/points")["items"]:
        source.request("DELETE", f"/points/{point['id']}")
    wait("the copies are gone", lambda: snapshots(cluster) <= kept)
    return {"task": task["duration_ms"] / 1000, "bytes": task["rate"]["bytes"], "busy": busy}


def copy_with_netcat(cluster: Cluster, server: str) -> Row:
    source, target = cluster.hosts
    snapshot = pool_of(source) / "plain"
    source.run("btrfs", "subvolume", "snapshot", "-r", volume_of(source, server), snapshot)
    end = f"{target.address} {NETCAT_PORT}"
    receive = f"nc -dl {end} | btrfs -q receive {pool_of(target)}"
    receiver = subprocess.Popen(target.enter("sh", "-c", receive), stdin=subprocess.DEVNULL)
    wait("netcat listens", lambda: target.run("ss", "-Hltn", f"sport = {NETCAT_PORT}"))
    await_rest(cluster)

    watch = Stopwatch()
    busy = busy_seconds()
    source.run("sh", "-c", f"btrfs -q send {snapshot} | nc -N {end}")
    assert receiver.wait() == 0, "`btrfs receive` has failed"
    received = watch.seconds()
    target.run("sync", "--file-system", pool_of(target))
    figures = {"nc": received, "nc_and_sync": watch.seconds(), "busy_with_nc": busy_seconds() - busy}

    for host in cluster.hosts:
        host.run("btrfs", "subvolume", "delete", pool_of(host) / snapshot.name)
    return figures


def compare(cluster: Cluster, server: str, rounds: int) -> Row:
    sides = [copy_with_palisade, copy_with_netcat]
    rows = []
    for _ in range(rounds):
        rows.append(sides[0](cluster, server) | sides[1](cluster, server))
        sides.reverse()
    seconds = {name: median(row[name] for row in rows) for name in rows[0]}
    return {
        "bytes": seconds.pop("bytes"),
        "seconds": seconds,
        "speed_of_nc": seconds["nc"] / seconds["task"],
        "speed_of_nc_and_sync": seconds["nc_and_sync"] / seconds["task"],
    }


@pytest.mark.parametrize("is_limited", [False, True], ids=["no limit", "1 Gbps"])
def test_a_large_file_and_many_small_ones_are_copied(cluster: Cluster, bench: Benchmark, is_limited: bool):
    case = ["link"] if is_limited else []
    if is_limited:
        for host in cluster.hosts:
            host.run("tc", "-batch", "-", stdin="qdisc add dev eth0 root tbf rate 1gbit burst 512k latency 20ms")
    bench.record(compare(cluster, "pbx", bench.rounds), *case, "large_file")
    options = f"--image {REFERENCE_GUEST} --no-start --root-password-stdin"
    cluster.add_server("guest", options, "only for a lab")
    bench.record(compare(cluster, "guest", bench.rounds), *case, "guest")


def copy_after_move(host: Host) -> None:
    """The job copies a moved server by itself, and meanwhile refuses a second run."""

    def begin() -> int | None:
        status, answer = host.request("POST", "/schedules/copy/runs")
        assert status < 400 or answer["code"] == "run_at_work", answer
        return answer.get("run")

    path = f"/schedules/copy/runs/{wait('the job accepts a run', begin)}"
    wait("the run ends", lambda: host.read(path)["run"]["state"] != "running")
    assert host.read(path)["run"]["completed"], "the run has not copied the server"


def test_an_idle_server_is_copied_again_and_taken_over(cluster: Cluster, bench: Benchmark):
    host = cluster.host
    add_job(host, "pbx")
    host.palisade("replication run copy")
    for _ in range(bench.rounds):
        host.palisade("replication run copy")
        bench.record({"idle_incremental_bytes": last_task(host)["rate"]["bytes"]})

    def take_over() -> None:
        host.palisade("server takeover pbx --to h2")
        await_first_answer(cluster.addresses["pbx"])

    for _ in range(bench.rounds):
        host.palisade("server stop pbx")
        bench.record({"takeover_seconds": timed(take_over)})
        copy_after_move(host)
        host.palisade("server failback pbx")
        copy_after_move(host)
