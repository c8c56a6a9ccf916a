"""The switch from an old machine to its server is interrupted at each step and in each way. One machine must serve."""

import itertools
import os
import signal
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from labs.harness import TIMEOUT, Lab, wait
from labs.harness.probe import answering
from labs.servers.moving_in import FIRST_PASS, SWITCH, Move
from labs.servers.old_machine import ADDRESS, MAC

pytestmark = pytest.mark.minutes(1.5)

# How long one machine must go on serving alone. An old machine that returns needs less.
STEADY_SECONDS = 12
SIGNALS = {"ctrl-c": signal.SIGINT, "kill": signal.SIGKILL}
CUTS = [
    *itertools.product(["stopping", "last-pass"], [*SIGNALS, "lost-connection"]),
    # Once the old machine has left the network, it has no connection to lose.
    *itertools.product(["leaving", "trial"], SIGNALS),
]


@pytest.fixture(scope="module")
def after_first_pass(old_root: Path, shared_lab: Lab) -> Move:
    move = Move(shared_lab, old_root, recordings=0)
    move.palisade(FIRST_PASS)
    return move


@pytest.fixture
def move(after_first_pass: Move) -> Iterator[Move]:
    """Each test begins with the old machine serving, and all but the last leave it so."""
    yield after_first_pass
    after_first_pass.lab.switch.mend()


def has_booted(move: Move) -> bool:
    return bool(move.host.server("pbx1")["booted"])


def who_serves(move: Move) -> str:
    """Waits until `old` or `server` has answered alone for some time. The two may never serve at once."""
    last = ""
    since = time.monotonic()

    def steady() -> str:
        nonlocal last, since
        serving = "server" if has_booted(move) else ""
        if move.old.serves():
            assert not (serving and has_booted(move)), "both machines serve"
            serving = "old"
        if serving != last or move.old.guard_state() in ("stopping", "stopped", "leaving", "returning"):
            last = serving
            since = time.monotonic()
        return serving if since + STEADY_SECONDS < time.monotonic() and answering([ADDRESS], 1) else ""

    return wait("one machine serves", steady)


def interrupt_switch(move: Move, step: str, way: str) -> str:
    """Returns the machine that serves afterwards."""
    old = move.old
    has_reached: dict[str, Callable[[], bool]] = {
        "stopping": lambda: old.guard_state() == "stopping",
        "last-pass": (old.folder / "held").exists,
        "leaving": lambda: old.guard_state() in ("leaving", "away"),
        "trial": lambda: old.guard_state() == "away" and has_booted(move),
    }
    # The first two steps are too short to be hit, so a file holds each of them up.
    (old.folder / "held").unlink(missing_ok=True)
    if step == "stopping":
        # Only a user of the container may make a file in its /run.
        old.run("touch /run/hold")
    if step == "last-pass":
        (old.folder / "hold").touch()

    with move.started(SWITCH) as command:
        wait(f"the step {step}", lambda: has_reached[step]() or command.poll() is not None, 2 * TIMEOUT, pause=0.005)
        assert command.poll() is None, "the switch has ended before its interruption"
        if way in SIGNALS:
            os.killpg(command.pid, SIGNALS[way])
        else:
            move.lab.switch.drop("tcp dport 22", "tcp sport 22")
        (old.run_folder / "hold").unlink(missing_ok=True)
        (old.folder / "hold").unlink(missing_ok=True)
        if way == "ctrl-c":
            command.wait(TIMEOUT)
        serving = who_serves(move)
        move.lab.switch.mend()
        code = command.wait(TIMEOUT)
    # A command that a signal has ended has no exit code.
    if code >= 0:
        assert serving == ("old" if code else "server"), f"the exit code is {code}"
    return serving


def test_the_old_machine_returns_if_nobody_hears_the_server(move: Move):
    """The copy passes its test boot, but its frames do not reach its gateway."""
    with move.lab.probe.allowing_silence("pbx1"):
        with move.started(SWITCH) as command:
            move.lab.switch.drop(f'iifname "{move.host.name}" ether saddr {MAC}')
            assert command.wait(3 * TIMEOUT) == 1
            move.lab.switch.mend()
            assert who_serves(move) == "old"
        move.lab.probe.await_answer("pbx1")


@pytest.mark.parametrize(("step", "way"), CUTS)
def test_one_machine_serves_after_an_interruption(move: Move, step: str, way: str):
    with move.lab.probe.allowing_silence("pbx1"):
        if interrupt_switch(move, step, way) == "server":
            assert "palisade server stop pbx1" in move.output(), "it must name the way back"
            move.palisade("server stop pbx1")
            assert who_serves(move) == "old"
        move.lab.probe.await_answer("pbx1")
    move.ring()


def test_the_repeated_command_completes_an_interrupted_switch(move: Move):
    with move.lab.probe.allowing_silence("pbx1"):
        assert interrupt_switch(move, "trial", "kill") == "server"
        move.lab.probe.await_answer("pbx1")
    move.palisade(SWITCH)
    wait("the old machine is off", move.old.is_off)
    move.ring()
