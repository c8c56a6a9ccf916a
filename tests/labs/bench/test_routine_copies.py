"""What the default copies cost three hosts, and the calls on them."""

import os
import time
from pathlib import Path

import pytest

from labs.bench.measuring import Stopwatch, busy_seconds
from labs.bench.memory import MIB
from labs.bench.recording import Benchmark
from labs.bench.servers import add_many
from labs.harness import Cluster, Host, Lab, wait
from labs.harness.processes import stat
from labs.harness.redialler import Redialler
from labs.harness.systems import add_system

pytestmark = pytest.mark.minutes(3)

KEEP_WRITING = "while :; do head -c 4096 /dev/urandom >>/record; sleep 10; done </dev/null >/dev/null 2>&1 &"
KEEP_UNPACKING = "while :; do rm -rf /srv/usr; tar -c /usr | tar -xC /srv; done"


@pytest.fixture
def count(lab: Lab) -> int:
    """The number of small servers."""
    return lab.size(2, 100)


def add_copied(cluster: Cluster, count: int) -> None:
    add_many(cluster, count, "--template busybox --memory 32M")

    def all_are_copied() -> bool:
        return len(cluster.host.read("/readiness")["hosts"][0]["fail_over"]) == count

    wait("all servers are copied", all_are_copied, 900, pause=1)
    cluster.when_free("replication run default_copies")


def seconds_of_services(hosts: list[Host]) -> float:
    """Their processor time, with that of the programs which they have run, and without that of the guests."""
    ticks = 0
    for host in hosts:
        for process in host.processes("serve") + host.processes("engines"):
            ticks += sum(map(int, stat(process)[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def cores_of_services(hosts: list[Host], seconds: int) -> float:
    watch = Stopwatch()
    before = seconds_of_services(hosts)
    time.sleep(seconds)
    return (seconds_of_services(hosts) - before) / watch.seconds()


@pytest.mark.bench(name="replication-idle", rounds=3)
def test_many_servers_that_have_not_changed_are_copied(cluster: Cluster, bench: Benchmark, count: int):
    add_copied(cluster, count)
    for _ in range(bench.rounds):
        cluster.when_free("replication run default_copies")
        last = cluster.host.read("/schedules/default_copies")["last_run"]
        assert last["completed"] == count
        bench.record({"seconds": last["duration_ms"] / 1000})


@pytest.mark.bench(name="replication-writing", rounds=3)
def test_many_servers_that_write_a_little_are_copied_every_minute(cluster: Cluster, bench: Benchmark, count: int):
    source = cluster.host
    add_copied(cluster, count)
    for name in cluster.addresses:
        source.inside(name, "sh", "-c", KEEP_WRITING)
    source.palisade("readiness defaults --copy-every 1m  # The shortest cycle costs most.")
    time.sleep(60)

    watch = Stopwatch()
    busy = busy_seconds()
    bench.record({"cores": cores_of_services([source], 60 * bench.rounds)})
    bench.record({"cores_of_machine": (busy_seconds() - busy) / watch.seconds()})
    # The newest run may not have ended.
    for copy_run in source.read("/schedules/default_copies/runs")["items"][1 : bench.rounds + 1]:
        assert copy_run["completed"] == count
        assert copy_run["bytes"] >= 4096 * count
        bench.record({"seconds": copy_run["duration_ms"] / 1000})


def longest_gap_ms(caller: Redialler) -> int:
    assert [call.is_cut for call in caller.calls] == [False], f"a call was cut: {caller.calls}"
    return round(1000 * caller.calls[0].longest_gap)


@pytest.mark.bench(name="replication-audio", rounds=3)
def test_a_call_lasts_through_copies_a_backup_and_a_scrub(lab: Lab, cluster: Cluster, bench: Benchmark):
    """A second system, which is not copied, has a call too. A third keeps the disk busy."""
    host = cluster.host
    bank, control, _ = (add_system(cluster, name) for name in ("bank", "control", "busy"))
    host.palisade(f"backup dataset add cloud --restic {host.folder}/repository --password-stdin", "only-for-a-lab")
    for name in ("control", "busy"):
        host.palisade(f"server set {name} --copy-every off  # A control has no snapshots.")
    host.palisade("backup job add nightly --dataset cloud --servers bank")
    cluster.settle()
    host.inside("busy", "systemd-run", "--quiet", "sh", "-c", KEEP_UNPACKING)

    for _round in range(bench.rounds):
        with Redialler(0, bank, length=3600, pause=1) as copied, Redialler(1, control, length=3600, pause=1) as other:
            copied.await_answer()
            other.await_answer()
            for _copy in range(lab.size(1, 100)):
                host.palisade("server copy bank")
            host.palisade("server backup bank")
            host.palisade("storage scrub btrfs --host h1")
        gap = longest_gap_ms(copied)
        gap_of_control = longest_gap_ms(other)
        bench.record({"gap_ms": gap, "control_ms": gap_of_control, "beyond_ms": max(0, gap - gap_of_control)})


def mib_written() -> float:
    """To all pools, which are the machine's loop devices."""
    sectors = sum(int(file.read_text().split()[6]) for file in Path("/sys/block").glob("loop*/stat"))
    return 512 * sectors / MIB


def seconds_to_show(host: Host, times: int) -> float:
    watch = Stopwatch()
    for _ in range(times):
        host.palisade("server show small0")
    return watch.seconds() / times


@pytest.mark.bench(name="replication-costs", rounds=3)
def test_an_idle_server_a_small_copy_and_a_look_at_many_files(cluster: Cluster, bench: Benchmark, count: int):
    host = cluster.host
    without_servers = cores_of_services(cluster.hosts, 10 * bench.rounds)
    add_copied(cluster, count)
    with_servers = cores_of_services(cluster.hosts, 10 * bench.rounds)
    bench.record({"idle_percent": 100 * max(0, with_servers - without_servers) / count})

    copies = 5 * bench.rounds
    before = mib_written()
    for _ in range(copies):
        host.inside("small0", "sh", "-c", "date >>/record")
        host.palisade("server copy small0")
    bench.record({"written_mib": (mib_written() - before) / copies})

    with_few = seconds_to_show(host, bench.rounds)
    host.palisade("server set small0 --memory 512M --copy-every off  # Only the look is measured.")
    write_files = f"mkdir /many && cd /many && for n in $(seq {2000 * count}); do echo $n >$n; done && sync"
    host.inside("small0", "sh", "-c", write_files)
    with_many = seconds_to_show(host, bench.rounds)
    bench.record({"show_many_seconds": with_many, "show_ratio": with_many / with_few})
