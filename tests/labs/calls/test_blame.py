"""The right side is blamed for planted faults, and no side for clean calls. With `--full` there are 100 of each."""

import time
from collections import Counter

import pytest

from labs.calls.call import Call, place
from labs.calls.checks import keep, note
from labs.calls.planted import FAULTS, FEATURES, SECONDS, all_suffer, faulty, featured, ordinary
from labs.calls.system import FINAL_AFTER, TEMPLATES, System
from labs.harness import Row
from labs.harness.audio import RATE

pytestmark = pytest.mark.needs(templates=TEMPLATES)

RIGHT_OF_100 = 95


def is_right(call: Call, record: Row) -> bool:
    is_one_way = call.kind == "one-way"
    return record["blame"] == call.blame and record["one_way"] == is_one_way and record["mos"] is not None


def count_right(system: System, name: str, judged: list[tuple[Call, Row]]) -> int:
    """It also prints the wrong verdicts, and keeps their records."""
    wrong = [(call, record) for call, record in judged if not is_right(call, record)]
    kinds = Counter(
        f"{call.kind}, {call.blame}: blame {record['blame']}, one-way {record['one_way']}" for call, record in wrong
    )
    for kind, count in kinds.items():
        print(f"{count} × {kind}")
    evidence = [{"planted": [call.kind, call.blame], "record": record} for call, record in wrong]
    keep(system.lab, f"{system.kind}-{name}", evidence)
    note(f"{name}: {len(judged) - len(wrong)} of {len(judged)} are right")
    return len(judged) - len(wrong)


@pytest.mark.minutes(1)
def test_nobody_is_blamed_for_clean_calls(system: System, subtests: pytest.Subtests) -> None:
    calls = []
    for _ in range(system.lab.rounds(1, 5)):
        calls += place(featured(system, feature) for feature in FEATURES * 2)
    for call in calls:
        assert all(phone.audio.received > RATE for phone in call.phones), f"no audio was carried with {call.kind}"
    judged = list(zip(calls, system.records(calls), strict=True))

    with subtests.test("no call has a blame"):
        assert count_right(system, "clean", judged) == len(calls)
    with subtests.test("each has its two legs, its length and the side that has ended it"):
        for call, record in judged:
            legs = [(leg["address"], leg["side"]) for leg in record["legs"]]
            assert legs == [(phone.address, phone.side) for phone in call.phones]
            assert (record["from"], record["to"], record["state"]) == (call.caller.account, call.number, "completed")
            assert record["ended_by"] == ("callee" if call.callee_hangs_up else "caller")
            assert SECONDS <= record["seconds"] <= SECONDS + 1


@pytest.mark.minutes(2)
def test_the_right_side_is_blamed_for_planted_faults(system: System, subtests: pytest.Subtests) -> None:
    """Of 100 faults, 35 are a phone's and 35 a carrier's, 15 the uplink's and 15 a throttled server's."""
    calls = []
    for of_each_fault in system.lab.size((2, 1), (2, 2, 2, 1)):
        bad = [faulty(system, side, fault) for side in ("phone", "carrier") for fault in FAULTS * of_each_fault]
        calls += place(bad + [ordinary(system) for _ in range(5)])
    for count in system.lab.size((5,), (10, 5)):
        for side in ("uplink", "server"):
            time.sleep(FINAL_AFTER)
            calls += all_suffer(system, side, count)
    judged = list(zip(calls, system.records(calls), strict=True))
    faults = [(call, record) for call, record in judged if call.blame]
    clean = [(call, record) for call, record in judged if not call.blame]

    with subtests.test(f"{RIGHT_OF_100} % of the faults have the right blame"):
        assert 100 * count_right(system, "faults", faults) >= RIGHT_OF_100 * len(faults)
    with subtests.test("nobody is blamed for the clean calls beside them"):
        assert count_right(system, "beside", clean) == len(clean)
    with subtests.test("throttling is named as the cause"):
        causes = {record["finding"]["cause"] for call, record in faults if call.blame == record["blame"] == "server"}
        assert causes == {"throttling"}
