"""The harness itself: the phone outside must notice a silence, and blame the right side."""

import pytest

from labs.harness import Failure, wait

pytestmark = [pytest.mark.minutes(1), pytest.mark.ci]


def await_silence(lab, seconds):
    wait("a silence is counted", lambda: any(silence.seconds > seconds for silence in lab.probe.silences))


def test_a_server_that_goes_silent_fails_its_lab_unless_that_is_allowed(lab):
    address = lab.cluster(hosts=1).add_server("pbx")

    with lab.probe.allowing_silence("pbx"):
        lab.switch.drop(f"ip saddr {address}")
        await_silence(lab, 1)
        lab.switch.mend()
        lab.probe.await_answer("pbx")
    lab.probe.judge(allowed=1)

    lab.switch.drop(f"ip saddr {address}")
    await_silence(lab, 1)
    with pytest.raises(Failure, match="no answer of pbx"):
        lab.probe.judge(allowed=1)
    lab.probe.forget("pbx")
    lab.probe.silences.clear()


def test_a_silence_that_the_control_shares_is_not_counted(lab):
    lab.watch("twin", lab.control.address)

    lab.switch.drop(f"ip saddr {lab.control.address}")
    [silence] = wait("the silence begins", lambda: lab.probe.silences)
    with pytest.raises(Failure):
        lab.probe.await_answer("twin", seconds=2)

    assert silence.seconds <= 0.5
