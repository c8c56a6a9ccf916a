"""A flood costs no other call its record, its messages or its counts. Each flood has a fixed number of packets."""

import multiprocessing
import time
from collections.abc import Callable

import pytest

from labs.calls.call import Call, place, register
from labs.calls.checks import eventually
from labs.calls.fake_system import FakeSystem, paced
from labs.calls.system import TEMPLATES, AddSystem, System, inbound_counts
from labs.harness import Cluster, SetupError, inside, sip
from labs.harness.audio import Voice, bound, losses, rtp

pytestmark = [pytest.mark.needs(templates=TEMPLATES), pytest.mark.minutes(2)]

FLOOD_SECONDS = 12


def flood_from_strangers(system: System) -> None:
    """Each second 1,000 requests, and 10,000 packets that each begin a stream, from 2,000 addresses."""
    for number in paced(1000 * FLOOD_SECONDS, 1000):
        source = (f"198.18.{100 + number % 2000 // 250}.{1 + number % 250}", 5060)
        request = sip.request("REGISTER" if number % 2 else "INVITE", str(50000 + number), source, system.address)
        with bound(*source) as wire:
            wire.sendto(bytes(request), (system.address, 5060))
            for stream in range(10 * number, 10 * number + 10):
                # These ports are above the system's own for audio, or it would send a call's audio to a stranger.
                wire.sendto(rtp(0, 1, 0, stream), (system.address, 20002 + 2 * (stream % 5000)))


def flood_from_within(system: System) -> None:
    """Each second 5,000 messages of calls, and 15,000 packets that each begin a stream."""
    with FakeSystem(system) as fake:
        with inside(fake.process):
            media = fake.enter_context(bound(system.address, 10000))
        for number in paced(1000 * FLOOD_SECONDS, 1000):
            fake.hang_up(fake.dial(number))
            for stream in range(15 * number, 15 * number + 15):
                media.sendto(rtp(0, 1, 0, stream), (fake.carrier[0], 10000 + stream % 30000))


def assert_calls_survive(system: System, flood: Callable[[System], None], flooded: System) -> None:
    calls = [Call(system.phone(), system.phone(), 6) for _ in range(10)]
    for call in calls:
        call.caller.voice = Voice(lost=losses(system.lab.random, 6, 10))
        for phone in call.phones:
            register(phone)

    # In a thread it would delay the phones.
    flooder = multiprocessing.get_context("fork").Process(target=flood, args=[flooded], daemon=True)
    flooder.start()
    try:
        time.sleep(4)
        place(calls)
    finally:
        flooder.join()
    if flooder.exitcode:
        raise SetupError("the flood was not sent")

    for call, record in zip(calls, system.records(calls), strict=True):
        sent = [[(phone.audio.sent, len(phone.voice.lost))] for phone in call.phones]
        assert [inbound_counts(leg) for leg in record["legs"]] == sent
        labels = {message["label"] for message in system.trace(f"--call {record['id']}")}
        assert {"INVITE", "200 OK", "ACK", "BYE"} <= labels


@pytest.fixture(scope="module")
def neighbour(cluster: Cluster) -> System:
    return System(cluster, "asterisk", "neighbour")


def test_strangers_cost_no_call_anything(neighbour: System, add_system: AddSystem, subtests: pytest.Subtests) -> None:
    besieged = add_system("kamailio", "besieged")
    probe = besieged.lab.probe

    # The phone outside has never signed in there, so it is one of the strangers.
    with probe.allowing_silence(besieged.name):
        with subtests.test("at a neighbour"):
            assert_calls_survive(neighbour, flood_from_strangers, besieged)
            assert not neighbour.gaps()
        with subtests.test("at the system that they flood"):
            assert_calls_survive(besieged, flood_from_strangers, besieged)


def test_a_customers_flood_costs_only_himself_records(neighbour: System, add_system: AddSystem) -> None:
    noisy = add_system("busybox", "noisy")

    def tells_of_overload() -> bool:
        return any(gap["code"] == "overload" and gap["count"] for gap in noisy.gaps())

    assert_calls_survive(neighbour, flood_from_within, noisy)
    assert not neighbour.gaps()
    eventually("his list says what it lacks", tells_of_overload, True)
