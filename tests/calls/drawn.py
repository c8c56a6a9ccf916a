"""The seeded search. It picks a call's feature and its fault independently, and judges by what each
phone received.
"""

import asyncio
import bisect
import contextlib
import itertools
import time
from collections import Counter
from random import Random

from audio import RATE, WORD, Voice, losses
from hoster import FINAL_AFTER, ProviderLab, Server, note, require
from rack import Row
from talkers import LONGEST, Talker

CALLS = 200
BRIEF = 42
AT_ONCE = 24
CAUSES_OF_100 = 95
FEATURES = ("plain", "hold", "transfer", "pickup", "ring group", "voicemail", "early media")
# Each fault, with the codes that name its cause.
FAULTS = {"loss": {"arrives_bad"}, "bursts": {"arrives_bad"}, "jitter": {"arrives_bad"}, "gap": {"arrives_bad"}, "blocked": {"peer_silent"},
          "loss on the way out": {"lost_on_the_way"}, "deaf": {"unheard"}, "private address": {"misdirected"},
          "lost ACK": {"no_acknowledgement"}, "network fails": {"ended_by_fault"}, "is unplugged": {"no_response"}, "refuses": {"refused"}}
# Durations in seconds: the last conversation, the start of a late fault, a greeting, and a caller's
# wait.
SECONDS = 24
LATE = 10
GREETING = 8
PATIENT = 7
# A packet is of use to a listener only if its delay is within this many seconds of the shortest
# one.
BUFFER = 0.07
# The percentage of audio that a listener misses in its worst ten seconds: the most in a healthy
# call, and the least in a faulty one.
HEALTHY = 2
FAULTY = 7
PICKUP = """cd /etc/asterisk
echo 'load = app_directed_pickup.so' >>modules.conf
sed -i '/^.phones.$/a exten => _**X.,1,Pickup(${EXTEN:2}@phones)' extensions.conf
"""
# Only direct media stays off, since a host sees nothing of audio that bypasses it.
STOCK = r"""sed -i -E '/^(media_encryption|force_rport|rewrite_contact|rtp_symmetric|rtp_timeout|tos_)/d' pjsip.conf
mkdir -p /srv/music && yes | head -c 160000 >/srv/music/tune.ulaw
printf '[default]\nmode = files\ndirectory = /srv/music\n' >musiconhold.conf
echo 'load = res_musiconhold.so' >>modules.conf
"""


def worst_percent(missed: list[float]) -> float:
    missed = sorted(missed)
    return max((bisect.bisect(missed, at + 10) - index for index, at in enumerate(missed)), default=0) * 10 / RATE


class Scenario:
    """One caller's call, with its feature and its fault."""

    def __init__(self, chance: Random, server: Server, feature: str, fault: str | None) -> None:
        self.chance = chance
        self.feature = feature
        self.fault = fault
        self.is_proxy = server.kind == "kamailio"
        self.caller = Talker(chance.choice((server.phone, server.carrier))())
        may_be_outside = self.caller.password and feature in ("plain", "hold", "early media")
        self.called = Talker(chance.choice((server.phone, server.carrier))() if may_be_outside else server.phone())
        # The peer that the caller talks to in the end.
        self.partner = self.called
        if feature in ("transfer", "pickup", "ring group"):
            self.partner = Talker(server.phone(), self.called if feature == "ring group" else None)
        self.called.manner = {"pickup": "rings", "ring group": "rings", "early media": "early media"}.get(feature, "answers")
        # Asterisk takes the calls of an account without a phone. Behind a proxy, a mailbox is a peer that greets and listens.
        self.has_own_mailbox = feature == "voicemail" and not self.is_proxy
        if feature == "voicemail":
            self.called.voice = Voice(muted=range(GREETING * RATE, LONGEST * RATE))
        self.peers = [self.caller] if self.has_own_mailbox else list(dict.fromkeys((self.caller, self.called, self.partner)))
        self.victim = self.caller if feature == "voicemail" else chance.choice((self.caller, self.partner))
        self.onset = chance.choice((0, LATE))
        # The periods in which the two should have heard each other, and whether the call failed.
        self.talks: list[tuple[float, float]] = []
        self.has_failed = False
        self.plant()

    def plant(self) -> None:
        chance = self.chance
        ticks = range(self.onset * RATE, LONGEST * RATE)
        lost = losses(chance, LONGEST, chance.uniform(8, 30), chance.randint(3, 12) if self.fault == "bursts" else 1) & set(ticks)
        most = chance.uniform(0.12, 0.2)
        voices = {"loss": Voice(lost=lost), "bursts": Voice(lost=lost), "loss on the way out": Voice(lost_inbound=lost),
                  # The peer receives the first second, since one that never sends a report block
                  # gives no evidence.
                  "deaf": Voice(lost_inbound=range(max(ticks.start, RATE), ticks.stop)),
                  "jitter": Voice(delays=[chance.uniform(0, most) * (tick in ticks) for tick in range(ticks.stop)]),
                  "gap": Voice(lost=range(LATE * RATE, chance.randint(LATE + 2, LATE + 8) * RATE))}
        self.victim.voice = voices.get(self.fault, self.victim.voice)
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
        caller.start("call", lambda: caller.dial(called.account))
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
            self.victim.start("fault", self.block)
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
        for peer in self.peers:
            peer.stop()

    def lacking(self) -> float:
        """The percentage of audio that one of the two missed in the worst ten seconds."""
        if self.has_failed:
            return 100
        caller_audio = self.caller.audio
        if self.has_own_mailbox:
            # The message is what has left the caller's network in time.
            ticks = {WORD.unpack(word)[1]: at for word, at in caller_audio.spoken.items()}
            is_cut = [caller_audio.voice.is_blocked and self.onset * RATE <= tick for tick in range(LONGEST * RATE)]
            missed = [at for tick, at in ticks.items() if is_cut[tick] or tick in caller_audio.voice.lost or (caller_audio.voice.delays and BUFFER < caller_audio.voice.delays[tick])]
            return max(worst_percent(missed), worst_percent(caller_audio.dropped)) if caller_audio.received else 100
        figures = []
        for speaker, listener in itertools.permutations((caller_audio, self.partner.audio)):
            spoken = {word: at for word, at in speaker.spoken.items() if any(begin <= at <= end for begin, end in self.talks)}
            transits = {word: listener.arrivals[word] - at for word, at in spoken.items() if word in listener.arrivals}
            latest = min(transits.values(), default=0) + BUFFER
            figures.append(worst_percent([at for word, at in spoken.items() if latest < transits.get(word, LONGEST)]))
        return max(figures)

    def verdict(self, records: list[Row]) -> str:
        def is_the_victims(record: Row, part: str) -> bool:
            return record["legs"][record[part]["leg"]]["address"] == self.victim.address

        require(records, f"no record has a call of {self.caller.address}")
        lacking = self.lacking()
        blamed = [record for record in records if record["blame"]]
        if lacking <= HEALTHY:
            return "healthy, BLAMED" if blamed or any(record["state"] in ("failed", "dropped") for record in records) else "healthy"
        if self.fault and any(record["blame"] != "unknown" and (record["blame"] != self.victim.side or not is_the_victims(record, "finding"))
                              for record in blamed):
            return "WRONG SIDE"
        if lacking < FAULTY:
            return "neither healthy nor faulty"
        causes = {record[part]["code"] for record in records for part in ("finding", "failure")
                  if record[part] and is_the_victims(record, part) and (part == "failure" or record["blame"] == self.victim.side)}
        return "faulty" if causes & FAULTS.get(self.fault, set()) else "faulty, NO CAUSE"


async def play(scenarios: list[Scenario]) -> None:
    async with contextlib.AsyncExitStack() as undo:
        for peer in (peer for scenario in scenarios for peer in scenario.peers):
            await undo.enter_async_context(peer.switched_on())
            require(not peer.password or await peer.register() == 200, f"{peer.system} has refused the account {peer.account}")
        await asyncio.gather(*(scenario.run(0.213 * index) for index, scenario in enumerate(scenarios)))
        await asyncio.sleep(0.5)


def systems(lab: ProviderLab) -> list[Server]:
    made = [lab.server("asterisk", "template"), lab.server("asterisk", "stock"), lab.server("kamailio", "proxy")]
    for server, script in zip(made, (PICKUP, PICKUP + STOCK), strict=False):
        lab.host.inside(server.name, "sh", "-e", stdin=f"{script}systemctl restart asterisk")
        server.await_sip()
    return made


def search(lab: ProviderLab) -> None:
    servers = systems(lab)
    count = BRIEF if lab.is_brief else CALLS
    judged = []
    for index, server in enumerate(servers):
        scenarios = [Scenario(lab.chance, server, lab.chance.choice(FEATURES), lab.chance.choice([*FAULTS, *[None] * 6]))
                  for _ in range(index, count, len(servers))]
        for first in range(0, len(scenarios), AT_ONCE):
            asyncio.run(play(scenarios[first:first + AT_ONCE]))
        time.sleep(FINAL_AFTER + 2)
        rows = server.calls()
        for scenario in scenarios:
            records = [row for row in rows if {leg["address"] for leg in row["legs"]} & {peer.address for peer in scenario.peers}]
            judged.append({"verdict": scenario.verdict(records), "system": server.customer, "feature": scenario.feature, "fault": scenario.fault,
                           "victim": scenario.victim.address, "onset": scenario.onset, "lacking": scenario.lacking(), "records": records})
        lab.remove_customer(server)
    verdicts = Counter(verdict["verdict"] for verdict in judged)
    wrong = [verdict for verdict in judged if not verdict["verdict"].islower()]
    for verdict in wrong:
        print(f"          {verdict['verdict']}: {verdict['feature']} with {verdict['fault']} at {verdict['system']}")
    note("; ".join(f"{verdict}: {times}" for verdict, times in verdicts.most_common()) + f"; the evidence is in {lab.keep('search', judged)}")
    with lab.checks.that(f"of {count} calls no healthy one is blamed, and no side wrongly"):
        require(verdicts["healthy"] and not verdicts["healthy, BLAMED"] and not verdicts["WRONG SIDE"], "see above")
    with lab.checks.that(f"{CAUSES_OF_100} % of the faulty ones have their cause"):
        require(0 < CAUSES_OF_100 * (verdicts["faulty"] + verdicts["faulty, NO CAUSE"]) <= 100 * verdicts["faulty"], "too few")
