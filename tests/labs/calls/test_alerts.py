"""The alerts about bad audio."""

import pytest

from labs.calls.call import Call, place
from labs.calls.checks import eventually
from labs.calls.planted import SECONDS, all_suffer
from labs.calls.system import AddSystem, System, output_of
from labs.harness.audio import Voice, losses
from labs.harness.phone import Phone

pytestmark = pytest.mark.needs(templates=["asterisk"])


def call_with_loss(system: System, callers: list[Phone], percent: int) -> None:
    for caller in callers:
        caller.voice = Voice(lost=losses(system.lab.random, SECONDS, percent))
    place(Call(caller, system.phone(), SECONDS) for caller in callers)


def audio_alerts(system: System) -> list[str]:
    return [alert["kind"] for alert in system.host.alerts() if alert["kind"].startswith("audio-")]


def bad_calls(system: System) -> dict[tuple[str | None, str], int]:
    """The bad calls in the quality over time, by side and address. Those of the whole server have neither."""
    counts = {}
    for series in output_of(system.host, f"server quality {system.name}"):
        bad = sum(point["bad"] for point in series["points"])
        if bad:
            counts[series["side"], series["address"] if series["side"] else ""] = bad
    return counts


@pytest.mark.minutes(4)
def test_three_bad_calls_raise_the_alert_of_their_side_and_three_good_ones_end_it(
    add_system: AddSystem, subtests: pytest.Subtests
) -> None:
    system = add_system("asterisk", "alerted")
    trunk = system.carrier().address
    desks = [system.desk(100 + index) for index in range(3)]
    lines = [Phone(system.address, f"040555010{index}", trunk, None, 5060 + index) for index in range(3)]
    # The office has worked before its trouble begins.
    call_with_loss(system, desks, 0)

    for side in ("office", "carrier", "server", "uplink"):
        callers = lines if side == "carrier" else desks
        with subtests.test(f"three bad calls raise audio-{side}, and no other alert"):
            if side in ("office", "carrier"):
                call_with_loss(system, callers, 15)
            else:
                all_suffer(system, side, 3)
            eventually("the alerts", lambda: audio_alerts(system), [f"audio-{side}"])
        with subtests.test(f"three good calls end audio-{side}"):
            call_with_loss(system, callers, 0)
            eventually("the alerts", lambda: audio_alerts(system), [])

    assert bad_calls(system) == {(None, ""): 12, ("phone", desks[0].address): 3, ("carrier", trunk): 3}
