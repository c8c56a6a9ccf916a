"""Calls with a planted fault, for which one side is to blame, and calls with a feature, for which none is."""

import asyncio
import contextlib
import functools
from collections.abc import Iterator
from random import Random

from labs.calls.call import Call, place
from labs.calls.system import System
from labs.harness import Switch
from labs.harness.audio import RATE, Voice, losses
from labs.harness.phone import Phone

SECONDS = 12
# A hold or a mute, in seconds of its call. It lasts longer than one-way audio needs.
PAUSE = range(2, 10)
# The last one only RTCP tells.
FAULTS = ("loss", "bursts", "jitter", "one-way", "loss on the way out")
# The fax is UDPTL after a real change to T.38, with no real page.
FEATURES = ("plain", "hold", "inactive", "mute", "comfort noise", "DTMF", "fax", "wrap", "slight loss", "slight jitter")
# What a phone offers for the features that change the session.
MODES = {"hold": "sendonly", "inactive": "inactive", "fax": "fax"}


def ordinary(system: System, party: Phone | None = None) -> Call:
    """A call between a phone and this party, or any, in either direction."""
    chance = system.lab.random
    ends = [party or chance.choice((system.phone, system.carrier))(), system.phone()]
    chance.shuffle(ends)
    return Call(ends[0], ends[1], SECONDS, callee_hangs_up=chance.random() < 0.5)


def delays(chance: Random, most: float) -> list[float]:
    return [chance.uniform(0, most) for _ in range(SECONDS * RATE)]


def faulty(system: System, side: str, fault: str) -> Call:
    chance = system.lab.random
    party = system.phone() if side == "phone" else system.carrier()
    percent = chance.uniform(6, 30)
    lost = losses(chance, SECONDS, percent, burst=chance.randint(3, 12) if fault == "bursts" else 1)
    voices = {
        "jitter": Voice(delays=delays(chance, chance.uniform(0.09, 0.15))),
        "one-way": Voice(is_blocked=True),
        "loss on the way out": Voice(lost_inbound=lost),
    }
    party.voice = voices.get(fault, Voice(lost=lost))
    call = ordinary(system, party)
    call.kind = fault
    call.blame = side
    return call


async def interrupt(phone: Phone, mode: str) -> None:
    await asyncio.sleep(PAUSE.start)
    await phone.change(mode)
    if mode != "fax":
        await asyncio.sleep(len(PAUSE))
        await phone.change("sendrecv")


def featured(system: System, feature: str) -> Call:
    chance = system.lab.random
    call = ordinary(system)
    call.kind = feature
    phone = chance.choice(call.phones)
    muted = range(PAUSE.start * RATE, PAUSE.stop * RATE)
    voices = {
        "mute": Voice(muted=muted),
        "comfort noise": Voice(muted=muted, has_comfort_noise=True),
        "DTMF": Voice(keys=muted[::27]),
        "wrap": Voice(first_sequence=65300),
        "slight loss": Voice(lost=losses(chance, SECONDS, 0.4)),
        "slight jitter": Voice(delays=delays(chance, 0.012)),
    }
    phone.voice = voices.get(feature, Voice())
    if feature in MODES:
        call.during = functools.partial(interrupt, phone, MODES[feature])
    return call


@contextlib.contextmanager
def losing(switch: Switch, percent: int, *ends: str) -> Iterator[None]:
    """The switch drops this share of the audio whose `dport` or `sport` is a system's."""
    switch.drop(*(f"udp {end} 10000-20000 numgen random mod 100 < {percent}" for end in ends))
    try:
        yield
    finally:
        switch.mend()


@contextlib.contextmanager
def throttled(system: System) -> Iterator[None]:
    """Another program in the server uses up its share of the processor, so it also answers requests late."""
    with system.lab.probe.allowing_silence(system.name):
        system.inside("systemd-run", "--unit=busy", "--collect", "timeout", "90", "sha256sum", "/dev/zero")
        system.host.palisade(f"server set {system.name} --cpus {system.lab.random.choice((0.1, 0.15))}")
        try:
            yield
        finally:
            system.host.palisade(f"server set {system.name} --cpus 0")
            system.inside("systemctl", "stop", "busy")


def all_suffer(system: System, side: str, count: int) -> list[Call]:
    """Makes calls while the `server` is throttled, or while the `uplink` loses packets."""
    lab = system.lab
    calls = [ordinary(system) for _ in range(count)]
    for call in calls:
        call.kind = "throttling" if side == "server" else "loss"
        call.blame = side
    with throttled(system) if side == "server" else losing(lab.switch, lab.random.randint(7, 20), "dport", "sport"):
        return place(calls)
