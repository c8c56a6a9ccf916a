"""A call whose feature and fault are drawn independently, and that is judged by what each phone has heard."""

import asyncio
import bisect
import contextlib
import itertools
import time
from collections.abc import Iterable
from random import Random

from labs.calls.call import registered
from labs.calls.system import System
from labs.calls.talker import LONGEST, Talker
from labs.harness import Row
from labs.harness.audio import RATE, Audio, Voice, losses

FEATURES = ("plain", "hold", "transfer", "pickup", "ring group", "voicemail", "early media")
# How the phone that is called takes a call with these features.
MANNERS = {"pickup": "rings", "ring group": "rings", "early media": "early media"}
# Each fault, with the codes that name its cause.
FAULTS = {
    "loss": {"arrives_bad"},
    "bursts": {"arrives_bad"},
    "jitter": {"arrives_bad"},
    "gap": {"arrives_bad"},
    "blocked": {"peer_silent"},
    "loss on the way out": {"lost_on_the_way"},
    "deaf": {"unheard"},
    "private address": {"misdirected"},
    "lost ACK": {"no_acknowledgement"},
    "network fails": {"ended_by_fault"},
    "is unplugged": {"no_response"},
    "refuses": {"refused"},
}
# Durations in seconds: the last conversation, the start of a late fault, a greeting, and a caller's wait.
SECONDS = 24
LATE = 10
GREETING = 8
PATIENT = 7
# A packet is of use to a listener only if its delay is within this many seconds of the shortest one.
BUFFER = 0.07
# The percentage of audio that a listener misses in its worst ten seconds: the most in a healthy
# call, and the least in a faulty one.
HEALTHY = 2
FAULTY = 7


def worst_percent(times: Iterable[float]) -> float:
    """The share of audio that is missing in the worst ten seconds, from the times of the missed packets."""
    missed = sorted(times)
    return max((bisect.bisect(missed, at + 10) - index for index, at in enumerate(missed)), default=0) * 10 / RATE


class DrawnCall:
    """One caller's call, with its feature and its fault."""

    def __init__(self, chance: Random, system: System, feature: str, fault: str | None) -> None:
        self.chance = chance
        self.feature = feature
        self.fault = fault
        self.is_proxy = system.kind == "kamailio"
        self.caller = Talker(chance.choice((system.phone, system.carrier))())
        may_be_outside = self.caller.password and feature in ("plain", "hold", "early media")
        self.called = Talker(chance.choice((system.phone, system.carrier))() if may_be_outside else system.phone())
        # The phone that the caller talks to in the end.
        self.partner = self.called
        if feature in ("transfer", "pickup", "ring group"):
            self.partner = Talker(system.phone(), self.called if feature == "ring group" else None)
        self.called.manner = MANNERS.get(feature, "answers")
        # Asterisk takes the calls of an account without a phone. Behind a proxy, a mailbox is a phone.
        self.has_own_mailbox = feature == "voicemail" and not self.is_proxy
        if feature == "voicemail":
            self.called.voice = Voice(muted=range(GREETING * RATE, LONGEST * RATE))
        parties = [self.caller] if self.has_own_mailbox else [self.caller, self.called, self.partner]
        self.phones = list(dict.fromkeys(parties))
        self.victim = self.caller if feature == "voicemail" else chance.choice((self.caller, self.partner))
        self.onset = chance.choice((0, LATE))
        # The periods in which the two should have heard each other, and whether the call failed.
        self.talks: list[tuple[float, float]] = []
        self.has_failed = False
        self.plant()

    def plant(self) -> None:
        chance = self.chance
        ticks = range(self.onset * RATE, LONGEST * RATE)
        percent = chance.uniform(8, 30)
        burst = chance.randint(3, 12) if self.fault == "bursts" else 1
        lost = losses(chance, LONGEST, percent, burst) & set(ticks)
        most = chance.uniform(0.12, 0.2)
        voices = {
            "loss": Voice(lost=lost),
            "bursts": Voice(lost=lost),
            "loss on the way out": Voice(lost_inbound=lost),
            # It receives the first second, since a phone that never sends a report block gives no evidence.
            "deaf": Voice(lost_inbound=range(max(ticks.start, RATE), ticks.stop)),
            "jitter": Voice(delays=[chance.uniform(0, most) * (tick in ticks) for tick in range(ticks.stop)]),
            "gap": Voice(lost=range(LATE * RATE, chance.randint(LATE + 2, LATE + 8) * RATE)),
        }
        self.victim.voice = voices.get(self.fault or "", self.victim.voice)
        self.victim.is_behind_nat = self.fault == "private address"
        if self.fault == "lost ACK":
            self.victim = self.partner if self.feature == "pickup" else self.caller
            self.victim.loses_acks = True
        elif self.fault in ("is unplugged", "refuses"):
            self.victim = self.called
            self.called.manner = self.fault

    async def block(self) -> None:
        if self.onset:
            await self.victim.answered.wait()
            await asyncio.sleep(self.onset)
        self.victim.voice.is_blocked = True

    async def connect(self) -> bool:
        """Brings the caller to his partner, and says whether that has worked."""
        caller = self.caller
        called = self.called
        partner = self.partner
        caller.start(caller.dial(called.account))
        if self.feature == "pickup":
            await called.rung.wait()
            await asyncio.sleep(2)
            if called.manner != "rings":
                return False
            if self.is_proxy:
                await partner.dial(caller.account, Replaces=f"{caller.invite.headers['Call-ID']};early-only")
                await caller.give_up()
            else:
                await partner.dial(f"**{called.account}")
        await caller.answered.wait()
        if self.feature == "transfer":
            await called.answered.wait()
            await asyncio.sleep(3)
            await called.tell("REFER", **{"Refer-To": f"<sip:{partner.account}@{called.system}>"})
            await called.hang_up()
            called.stop()
            if self.is_proxy:
                await caller.dial(partner.account)
        if not self.has_own_mailbox:
            await partner.answered.wait()
        return True

    async def converse(self) -> None:
        began = time.monotonic() + 1
        holder = self.partner if self.fault == "lost ACK" else self.chance.choice((self.caller, self.partner))
        end = began + (LONGEST - LATE if self.fault == "lost ACK" else SECONDS)
        if self.feature == "hold":
            await asyncio.sleep(3)
            self.talks.append((began, time.monotonic() - 0.5))
            await holder.change("sendonly")
            await asyncio.sleep(5)
            await holder.change("sendrecv")
            began = time.monotonic() + 1
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self.caller.hung_up.wait(), end - time.monotonic())
        self.talks.append((began, time.monotonic() - 0.5))
        self.has_failed = self.caller.hung_up.is_set() or self.fault == "network fails"
        if self.fault == "network fails":
            await self.victim.hang_up(Reason="Q.850;cause=38")

    async def run(self, delay: float) -> None:
        await asyncio.sleep(delay)
        if self.fault == "blocked":
            self.victim.start(self.block())
        try:
            self.has_failed = not await asyncio.wait_for(self.connect(), PATIENT)
        except TimeoutError:
            self.has_failed = True
        if not self.has_failed:
            await self.converse()
        if not self.caller.answered.is_set():
            await self.caller.give_up()
        elif not self.caller.hung_up.is_set():
            await self.caller.hang_up()
        for phone in self.phones:
            phone.stop()

    def lacking(self) -> float:
        """The percentage of audio that one of the two missed in the worst ten seconds."""
        if self.has_failed:
            return 100
        if self.has_own_mailbox:
            return self.lacking_with_mailbox()
        pairs = itertools.permutations((self.caller.audio, self.partner.audio))
        return max(self.lacking_between(speaker, listener) for speaker, listener in pairs)

    def lacking_with_mailbox(self) -> float:
        """The message is what has left the caller's network in time."""
        audio = self.caller.audio
        voice = audio.voice

        def is_missed(tick: int) -> bool:
            is_cut = voice.is_blocked and self.onset * RATE <= tick
            is_late = bool(voice.delays) and voice.delays[tick] > BUFFER
            return is_cut or is_late or tick in voice.lost

        if not audio.received:
            return 100
        missed = [at for tick, at in audio.spoken.items() if is_missed(tick)]
        return max(worst_percent(missed), worst_percent(audio.dropped))

    def lacking_between(self, speaker: Audio, listener: Audio) -> float:
        spoken = {tick: at for tick, at in speaker.spoken.items() if self.is_in_talk(at)}
        arrivals = listener.heard_of(speaker)
        transits = {tick: arrivals[tick] - at for tick, at in spoken.items() if tick in arrivals}
        latest = min(transits.values(), default=0) + BUFFER
        return worst_percent(at for tick, at in spoken.items() if transits.get(tick, LONGEST) > latest)

    def is_in_talk(self, at: float) -> bool:
        return any(begin <= at <= end for begin, end in self.talks)

    def is_in(self, record: Row) -> bool:
        addresses = {phone.address for phone in self.phones}
        return any(leg["address"] in addresses for leg in record["legs"])

    def is_the_victims(self, record: Row, part: str) -> bool:
        """Whether the `finding` or the `failure` of a record is on the victim's leg."""
        return bool(record[part]) and record["legs"][record[part]["leg"]]["address"] == self.victim.address

    def blames_victim(self, record: Row) -> bool:
        return record["blame"] == self.victim.side and self.is_the_victims(record, "finding")

    def verdict(self, records: list[Row]) -> str:
        """What is wrong with the records is in capitals."""
        assert records, f"no record has a call of {self.caller.address}"
        lacking = self.lacking()
        blamed = [record for record in records if record["blame"]]
        if lacking <= HEALTHY:
            is_called_bad = blamed or any(record["state"] in ("failed", "dropped") for record in records)
            return "healthy, BLAMED" if is_called_bad else "healthy"
        if self.fault and any(record["blame"] != "unknown" and not self.blames_victim(record) for record in blamed):
            return "WRONG SIDE"
        if lacking < FAULTY:
            return "neither healthy nor faulty"
        causes = {record["finding"]["code"] for record in records if self.blames_victim(record)}
        causes |= {record["failure"]["code"] for record in records if self.is_the_victims(record, "failure")}
        return "faulty" if causes & FAULTS.get(self.fault or "", set()) else "faulty, NO CAUSE"


async def play(calls: list[DrawnCall]) -> None:
    async with registered(phone for call in calls for phone in call.phones):
        await asyncio.gather(*(call.run(0.213 * index) for index, call in enumerate(calls)))
        await asyncio.sleep(0.5)
