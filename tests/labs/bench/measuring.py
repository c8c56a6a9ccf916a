"""Measures time and processor time, and gives the sides of a comparison the same conditions."""

import contextlib
import os
import socket
import time
from collections.abc import Callable
from statistics import median

from labs.harness import GATEWAY, SetupError, wait
from labs.harness.probe import send_options

# Seconds between two looks of a wait that is timed.
CLOSELY = 0.002
# A quiet machine uses less than this share of one core, for this many seconds.
QUIET_SHARE = 0.15
QUIET_SECONDS = 2
# Load that lasts longer than this many seconds is not left over from the last benchmark.
QUIET_WITHIN = 120
# Seconds before each timed command of a comparison.
REST = 0.5


class Stopwatch:
    def __init__(self) -> None:
        self.began = time.monotonic()

    def seconds(self) -> float:
        return time.monotonic() - self.began


def timed(work: Callable[..., object], *arguments: object) -> float:
    """The seconds that a call takes, which does not pay for earlier writes."""
    os.sync()
    watch = Stopwatch()
    work(*arguments)
    return watch.seconds()


def in_turns(rounds: int, peer: str, ours: Callable[[], float], theirs: Callable[[], float]) -> dict[str, float]:
    """Each side returns its seconds. They swap their order in every round."""
    seconds: dict[str, list[float]] = {"palisade": [], peer: []}
    sides = [("palisade", ours), (peer, theirs)]
    for _ in range(rounds):
        for name, side in sides:
            time.sleep(REST)
            seconds[name].append(side())
        sides.reverse()
    medians = {name: median(times) for name, times in seconds.items()}
    return medians | {f"times_{peer}": medians["palisade"] / medians[peer]}


def busy_seconds() -> float:
    """The processor time of the whole machine, with the kernel's threads."""
    with open("/proc/stat") as file:
        user, nice, system, _, _, hard, soft = map(int, file.readline().split()[1:8])
    return (user + nice + system + hard + soft) / os.sysconf("SC_CLK_TCK")


def await_quiet() -> None:
    os.sync()
    for _ in range(QUIET_WITHIN // QUIET_SECONDS):
        before = busy_seconds()
        time.sleep(QUIET_SECONDS)
        if busy_seconds() - before < QUIET_SHARE * QUIET_SECONDS:
            return
    raise SetupError(f"other work has kept the machine busy for {QUIET_WITHIN} s")


def await_first_answer(address: str) -> None:
    """The router sends OPTIONS every millisecond, until one is answered."""
    with socket.socket(type=socket.SOCK_DGRAM) as wire:
        wire.bind((GATEWAY, 0))
        wire.settimeout(0.001)

        def answer() -> bytes | None:
            send_options(wire, address, 5060)
            with contextlib.suppress(TimeoutError):
                return wire.recv(4096)
            return None

        wait(f"{address} answers", answer, pause=0)
