"""A store of calls that one customer fills."""

import time

import pytest

from labs.calls.call import Call, place
from labs.calls.checks import eventually
from labs.calls.fake_system import FakeSystem, paced
from labs.calls.system import FINAL_AFTER, AddSystem, System
from labs.harness import Host, run

pytestmark = pytest.mark.needs(templates=["kamailio"])


def bytes_over_limit(host: Host) -> int:
    sizes = run("find", host.data() / "calls", "-ignore_readdir_race", "-type", "f", "-printf", "%s ")
    return max(0, sum(map(int, sizes.split())) - 2**20)


def tells_of_dropped_calls(system: System) -> bool:
    return any(gap["code"] == "calls_dropped" and gap["until"] for gap in system.gaps())


@pytest.mark.minutes(2)
def test_a_full_store_says_what_it_has_dropped_and_spares_a_modest_customer(
    add_system: AddSystem, subtests: pytest.Subtests
) -> None:
    modest = add_system("kamailio", "modest")
    greedy = add_system("busybox", "greedy")
    host = modest.host
    [record] = modest.records(place([Call(modest.phone(), modest.phone(), 1)]))
    messages = modest.trace(f"--call {record['id']}")

    host.palisade("calls keep --size 1M --confirm")
    with FakeSystem(greedy) as fake:
        first = fake.dial(0)
        fake.hang_up(first)
        for number in paced(10_000, 300):
            last = fake.dial(number, filling=600)
            fake.hang_up(last)
    time.sleep(2 * FINAL_AFTER)

    with subtests.test("it says what it has dropped, and stays within its size"):
        eventually("the list tells of it", lambda: tells_of_dropped_calls(greedy), True)
        oldest = host.attempt(f"server trace {greedy.name} --call {first.headers['Call-ID']} --format json")
        assert "full" in oldest.stderr
        eventually("the bytes over its size", lambda: bytes_over_limit(host), 0)
    with subtests.test("it has the newest call, with messages"):
        assert last.headers["Call-ID"] in greedy.ended()
        assert greedy.trace(f"--call {last.headers['Call-ID']}")
    with subtests.test("another customer keeps his older call and its messages"):
        assert modest.calls() == [record]
        assert modest.trace(f"--call {record['id']}") == messages
        assert not modest.gaps()
