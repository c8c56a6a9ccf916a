"""The calls of a server that has moved between hosts."""

import time

import pytest

from labs.calls.call import Call, place
from labs.calls.checks import eventually
from labs.calls.system import POOL, System, inbound_counts, texts
from labs.harness import Cluster

pytestmark = pytest.mark.needs(templates=["kamailio"])


@pytest.mark.minutes(4)
def test_the_list_of_a_moved_server_is_whole_without_its_other_host(
    cluster: Cluster, subtests: pytest.Subtests
) -> None:
    system = System(cluster, "kamailio", "moving")
    first = cluster.host
    second = cluster.join(POOL)
    cluster.join(POOL)
    probe = cluster.lab.probe
    calls: list[Call] = []
    for target in (second, first):
        calls += place([Call(system.phone(), system.phone(), 2)])
        system.records(calls)
        with probe.allowing_silence(system.name):
            cluster.when_free(f"server move {system.name} --to {target.name}")
            probe.await_answer(system.name)
        # The new host begins to count its audio.
        time.sleep(3)
    records = system.records(calls)
    trace_on_second = f"--call {records[1]['id']}"

    with subtests.test("the list, the figures and the traces cover both hosts"):
        for call, record in zip(calls, records, strict=True):
            assert [packets for packets, _ in inbound_counts(record["legs"][0])] == [call.caller.audio.sent]
            assert call.call_id in texts(system.trace(f"--call {record['id']}"))
        assert not system.gaps()
    with subtests.test("without the other host both calls are listed, and a trace says that its messages are away"):
        cluster.lead(first)
        second.power_off()
        system.records(calls)
        assert not system.gaps()
        assert second.name in first.attempt(f"server trace {system.name} {trace_on_second}").stderr
    with subtests.test("its messages are back after its power cut"):
        second.power_on()
        eventually("the trace has the call", lambda: calls[1].call_id in texts(system.trace(trace_on_second)), True)
