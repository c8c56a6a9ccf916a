"""Planned work on the hosts costs no call."""

import signal
import time
from itertools import cycle, islice

import pytest

from labs.harness import Cluster, Lab, Row
from labs.harness.redialler import Redialler
from labs.harness.systems import REFERENCE, add_system

# It spans many gaps between calls. A drain that sees none would otherwise take half an hour to fail.
DEADLINE = "3m"


@pytest.mark.minutes(5)
def test_calls_go_on_while_palisade_is_stopped_on_each_host_in_turn(lab: Lab) -> None:
    cluster = lab.cluster(pool="16G")
    address = add_system(cluster, "pbx")
    with Redialler(0, address, length=2, pause=0.5) as short:
        short.await_answer()
        cluster.copy_routinely()
        with Redialler(1, address, length=3600, pause=0.5) as long:
            began = long.await_answer()
            for host in cluster.hosts:
                host.signal("serve", signal.SIGTERM)
                time.sleep(60)
                host.start("serve")
                cluster.leader()
            # A lease that the last host's return has shortened would end within this time.
            time.sleep(20)

    calls = short.calls_after(began) + long.calls_after(began)
    assert [call for call in calls if call.is_cut or not call.answered] == []


def add_called_systems(cluster: Cluster, kinds: list[str]) -> list[Redialler]:
    """Gives each host a system, whose caller leaves gaps at other times."""
    callers = []
    for index, (host, kind) in enumerate(zip(cluster.hosts, kinds, strict=True)):
        address = add_system(cluster, f"pbx{host.number}", kind, host)
        callers.append(cluster.lab.enter_context(Redialler(index, address, length=10 + 3 * index, pause=8)))
    cluster.copy_routinely()
    for caller in callers:
        caller.await_answer()
    return callers


def drain_in_turn(cluster: Cluster, callers: list[Redialler], rounds: int) -> Row:
    """A round drains and undrains one host. Returns the figures for the benchmark `failover-drain`."""
    began = time.monotonic()
    seconds = []
    for host in islice(cycle(cluster.hosts), rounds):
        for verb, must_hold in (("drain", 0), ("undrain", 1)):
            asked = time.monotonic()
            cluster.palisade(f"host {verb} {host.name} --deadline {DEADLINE}")
            seconds.append(time.monotonic() - asked)
            held = [server["name"] for server in cluster.host.servers() if server["host"]["name"] == host.name]
            assert len(held) == must_hold, f"after the {verb} of {host.name}"
    ended = time.monotonic()
    answered = []
    for caller in callers:
        caller.await_answer(ended)
        caller.stop()
        answered += [call for call in caller.calls_after(began) if call.answered]
    cut = [call for call in answered if call.is_cut]
    assert cut == []
    return {"calls": len(answered), "cut": len(cut), "seconds": seconds}


@pytest.mark.minutes(4)
def test_a_drain_and_its_undrain_move_each_server_between_its_calls(lab: Lab) -> None:
    cluster = lab.cluster(pool="16G")
    callers = add_called_systems(cluster, [REFERENCE] * 3)
    # A server that moves is stopped on one host and started on another.
    with lab.probe.allowing_silence(seconds=60):
        drain_in_turn(cluster, callers, lab.rounds(1, 3))
        lab.probe.await_answer()
