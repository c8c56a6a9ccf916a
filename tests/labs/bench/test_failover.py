"""What phones notice of a dead host, a move and a drain, on three hosts with the defaults."""

import math
import os
import time
from itertools import pairwise

import pytest

from labs.bench.recording import Benchmark
from labs.bench.servers import add_many
from labs.bench.switchboard import Switchboard, await_all_servers
from labs.failover.test_maintenance import add_called_systems, drain_in_turn
from labs.harness import Cluster, Lab
from labs.harness.systems import REFERENCE, TEMPLATES

pytestmark = pytest.mark.minutes(5)


def prepare_death(cluster: Cluster, round_number: int) -> None:
    """Gives h1 its servers back. It leads in every second round."""
    if round_number > 0:
        cluster.heal()
        cluster.when_free("server failback --all-of h1 --now")
    cluster.lead(cluster.named("h3" if round_number % 2 else "h1"))


def cut_power(cluster: Cluster) -> float:
    """Returns the time of h1's death."""
    cluster.copy_routinely()
    died = time.monotonic()
    cluster.hosts[0].power_off()
    return died


@pytest.mark.bench(name="failover", rounds=10)
@pytest.mark.needs(templates=TEMPLATES)
def test_phones_ring_again_after_the_death_of_their_host(cluster: Cluster, bench: Benchmark):
    """With PALISADE_PATIENT_ROUNDS=3 only so many rounds wait two minutes for baresip on TCP and TLS."""
    patient_rounds = min(int(os.environ.get("PALISADE_PATIENT_ROUNDS", bench.rounds)), bench.rounds)
    bench.record({"patient_rounds": patient_rounds})
    board = Switchboard(cluster, [REFERENCE, *TEMPLATES])
    for number in range(bench.rounds):
        called = [extension for extension in board.extensions if number < patient_rounds or not extension.is_slow]
        prepare_death(cluster, number)
        board.make_ready(called)
        delays = board.await_rings(called, cut_power(cluster))
        for extension, seconds in delays.items():
            bench.record({extension.phone.kind: seconds}, extension.system)
        on_udp = [seconds for extension, seconds in delays.items() if extension.phone.transport == "udp"]
        bench.record({"last_on_udp": max(on_udp)})


@pytest.mark.bench(name="failover-many", rounds=3)
def test_many_registrars_answer_again_after_the_death_of_their_host(lab: Lab, cluster: Cluster, bench: Benchmark):
    add_many(cluster, lab.size(2, 30), "--template registrar --memory 128M")
    for number in range(bench.rounds):
        prepare_death(cluster, number)
        await_all_servers(cluster)
        died = cut_power(cluster)
        await_all_servers(cluster)
        bench.record({"seconds": time.monotonic() - died})


def longest_gap(began: float, rings: list[float]) -> float:
    times = [began, *sorted(at for at in rings if began < at)]
    return max(late - early for early, late in pairwise(times))


@pytest.mark.bench(name="failover-move", rounds=10)
def test_the_reference_guest_moves_back_and_forth_while_its_phones_are_dialled(cluster: Cluster, bench: Benchmark):
    board = Switchboard(cluster, [REFERENCE])
    lines = [extension.line for extension in board.extensions]
    cluster.copy_routinely()
    for _ in range(bench.rounds):
        cluster.settle()
        board.make_ready(board.extensions)
        target = cluster.host.standby_of(REFERENCE)
        began = time.monotonic()
        board.dialler.dial(lines, math.inf)
        cluster.when_free(f"server move {REFERENCE} --to {target} --now")
        board.await_rings(board.extensions, time.monotonic())

        for extension in board.extensions:
            bench.record({extension.phone.kind: longest_gap(began, extension.line.rings)})
        # The first phone that is back is no longer dialled, so later gaps are not those of all phones.
        first_back = min(line.rings[-1] for line in lines)
        rings = [at for line in lines for at in line.rings if at <= first_back]
        bench.record({"all": longest_gap(began, rings)})


@pytest.mark.bench(name="failover-drain", rounds=3)
@pytest.mark.needs(templates=TEMPLATES)
def test_each_host_is_drained_between_the_calls_of_its_system(cluster: Cluster, bench: Benchmark):
    callers = add_called_systems(cluster, [REFERENCE, *TEMPLATES])
    bench.record(drain_in_turn(cluster, callers, bench.rounds))
