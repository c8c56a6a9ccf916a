"""How fast the log is written and replayed, and how soon it takes writes after a death or a start."""

import json
import os
import shutil
import signal
from functools import partial
from itertools import cycle

import pytest

from labs.bench.hosts import CHECKPOINTS, await_write, launch_serve, lean_cluster, serve_of, takes_write
from labs.bench.measuring import CLOSELY, Stopwatch
from labs.bench.recording import Benchmark
from labs.harness import Host, Lab, run, wait

pytestmark = pytest.mark.minutes(1)

EVENTS_OF_A_REQUEST = 64


@pytest.mark.bench(name="log-writer", rounds=3)
def test_the_writer_runs_beside_bare_syncs(lab: Lab, bench: Benchmark):
    for _ in range(bench.rounds):
        output = run(lab.program, "bench", "log", "--dir", lab.folder, "--seconds", lab.size(0.1, 0.5))
        bench.record_output(output, "figure", "producers")


@pytest.mark.bench(name="log-replay", rounds=3)
def test_one_core_decodes_and_folds_events(lab: Lab, bench: Benchmark):
    options = lab.size(["--events", "1000"], [])
    for _ in range(bench.rounds):
        bench.record_output(run(lab.program, "bench", "replay", *options))


def await_write_to_any(hosts: list[Host], address: str) -> None:
    turns = cycle(hosts)
    wait("a write is acknowledged", lambda: takes_write(next(turns), address), pause=CLOSELY)


@pytest.mark.bench(name="log-leader", rounds=9)
def test_writes_go_on_after_the_leader_is_killed(lab: Lab, bench: Benchmark):
    cluster = lean_cluster(lab, hosts=3)
    for number in range(bench.rounds):
        leader = cluster.leader()
        others = [host for host in cluster.hosts if host is not leader]
        serve = serve_of(leader)
        watch = Stopwatch()
        os.kill(serve, signal.SIGKILL)
        await_write_to_any(others, f"20.2.{number}.1")
        bench.record({"all": watch.seconds()})
        leader.start("serve")
    cluster.leader()


def fill(host: Host, at_least: int) -> int:
    """Returns the number of events that it has written."""
    written = 0
    while written < at_least:
        load = json.loads(host.palisade(f"bench log --clients 16 --events {EVENTS_OF_A_REQUEST} --seconds 2"))
        written += load["requests"] * EVENTS_OF_A_REQUEST
    return written


@pytest.mark.bench(name="log-restart", rounds=3)
@pytest.mark.parametrize("count", [1, 3], ids=["one host", "three hosts"])
def test_hosts_with_a_long_log_start_after_a_kill(lab: Lab, bench: Benchmark, count: int):
    """The first start uses the checkpoints that were written meanwhile. The others replay all events."""
    hosts = lean_cluster(lab, count).hosts
    await_write(hosts[0], "20.3.0.1")
    bench.record({"events": fill(hosts[0], lab.size(1, 1_000_000))}, count)

    for number in range(bench.rounds):
        for host in hosts:
            host.signal("serve", signal.SIGKILL)
            if number > 0:
                shutil.rmtree(host.data() / CHECKPOINTS)
        watch = Stopwatch()
        for host in hosts:
            launch_serve(host)
        for host in hosts:
            wait(f"{host.name} answers", partial(host.request, "GET", "/cluster"), pause=CLOSELY)
        api_answers = watch.seconds()
        await_write(hosts[0], f"20.3.1.{number}")
        bench.record({"api_answers": api_answers, "takes_writes": watch.seconds()}, count)

    # This fails if the state that a host serves differs from that of its log.
    for host in hosts:
        host.palisade("projections rebuild")
