"""Injected faults, for which the right side must be blamed, and clean calls, for which no side may
be.
"""

import asyncio
import contextlib
import functools
import itertools
import time
from collections import Counter
from collections.abc import Iterator

from audio import RATE, Voice, losses
from checks import expect
from hoster import FINAL_AFTER, ProviderLab, Server, eventually, note, require
from peers import Call, Peer, place
from rack import Row

SECONDS = 12
# A hold or a mute, in seconds of its call. It lasts longer than one-way audio needs.
PAUSE = range(2, 10)
PEER_FAULTS = ("loss", "bursts", "jitter", "one-way", "loss on the way out")
FEATURES = ("plain", "hold", "inactive", "mute", "comfort noise", "DTMF", "fax", "wrap", "slight loss", "slight jitter")
RIGHT_OF_100 = 95


def ordinary(lab: ProviderLab, server: Server, peer: Peer | None = None, seconds: int = SECONDS) -> Call:
    """A call between a phone and this peer, or any, in either direction."""
    ends = [peer or lab.chance.choice((server.phone, server.carrier))(), server.phone()]
    lab.chance.shuffle(ends)
    return Call(*ends, seconds, callee_hangs_up=lab.chance.random() < 0.5)


def delays(lab: ProviderLab, most: float) -> list[float]:
    return [lab.chance.uniform(0, most) for _ in range(SECONDS * RATE)]


def faulty(lab: ProviderLab, server: Server, side: str, fault: str) -> Call:
    peer = server.phone() if side == "phone" else server.carrier()
    lost = losses(lab.chance, SECONDS, lab.chance.uniform(6, 30), burst=lab.chance.randint(3, 12) if fault == "bursts" else 1)
    peer.voice = {"jitter": Voice(delays=delays(lab, lab.chance.uniform(0.09, 0.15))), "one-way": Voice(is_blocked=True),
                  "loss on the way out": Voice(lost_inbound=lost)}.get(fault, Voice(lost=lost))
    call = ordinary(lab, server, peer)
    call.kind = fault
    call.blame = side
    return call


async def interrupt(peer: Peer, mode: str, _: Call) -> None:
    await asyncio.sleep(PAUSE.start)
    await peer.change(mode)
    if mode != "fax":
        await asyncio.sleep(len(PAUSE))
        await peer.change("sendrecv")


def featured(lab: ProviderLab, server: Server, feature: str) -> Call:
    call = ordinary(lab, server)
    call.kind = feature
    peer = lab.chance.choice(call.peers)
    muted = range(PAUSE.start * RATE, PAUSE.stop * RATE)
    peer.voice = {"mute": Voice(muted=muted), "comfort noise": Voice(muted=muted, has_comfort_noise=True), "DTMF": Voice(keys=muted[::27]),
                  "wrap": Voice(first_sequence=65300), "slight loss": Voice(lost=losses(lab.chance, SECONDS, 0.4)),
                  "slight jitter": Voice(delays=delays(lab, 0.012))}.get(feature, Voice())
    if mode := {"hold": "sendonly", "inactive": "inactive", "fax": "fax"}.get(feature):
        call.during = functools.partial(interrupt, peer, mode)
    return call


@contextlib.contextmanager
def throttled(lab: ProviderLab, server: Server) -> Iterator[None]:
    """Another program in the server uses up its share of the processor."""
    lab.host.inside(server.name, "systemd-run", "--unit=busy", "--collect", "timeout", "90", "sha256sum", "/dev/zero")
    lab.host.palisade(f"server set {server.name} --cpus {lab.chance.choice((0.1, 0.15))}")
    try:
        yield
    finally:
        lab.host.palisade(f"server set {server.name} --cpus 0")
        lab.host.inside(server.name, "systemctl", "stop", "busy")


def all_suffer(lab: ProviderLab, server: Server, side: str, count: int) -> list[Call]:
    calls = [ordinary(lab, server) for _ in range(count)]
    for call in calls:
        call.kind = "throttling" if side == "server" else "loss"
        call.blame = side
    with throttled(lab, server) if side == "server" else lab.losing(lab.chance.randint(7, 20), "dport", "sport"):
        return place(calls)


def is_right(call: Call, record: Row) -> bool:
    return (record["blame"], record["one_way"]) == (call.blame, call.kind == "one-way") and record["mos"] is not None


def score(lab: ProviderLab, name: str, judged: list[tuple[Call, Row]]) -> int:
    """Prints the wrong verdicts, and returns the number of right ones."""
    wrong = [(call, record) for call, record in judged if not is_right(call, record)]
    kinds = Counter(f"{call.kind}, {call.blame}: blame {record['blame']}, one-way {record['one_way']}" for call, record in wrong)
    for kind, count in kinds.items():
        print(f"          {count} × {kind}")
    file = lab.keep(name, [{"planted": [call.kind, call.blame], "record": record} for call, record in wrong])
    note(f"{len(judged) - len(wrong)} of {len(judged)} are right" + f"; the others are in {file}" * bool(wrong))
    return len(judged) - len(wrong)


def planted(lab: ProviderLab, server: Server) -> None:
    calls = []
    for each in (2, 1) if lab.is_brief else (2, 2, 2, 1):
        calls += place([*(faulty(lab, server, side, fault) for side in ("phone", "carrier") for fault in PEER_FAULTS * each),
                        *(ordinary(lab, server) for _ in range(5))])
    for count, side in itertools.product((5,) if lab.is_brief else (10, 5), ("uplink", "server")):
        time.sleep(FINAL_AFTER)
        calls += all_suffer(lab, server, side, count)
    judged = list(zip(calls, server.records(calls), strict=True))
    faults = [pair for pair in judged if pair[0].blame]
    with lab.checks.that(f"the right side is blamed for {RIGHT_OF_100} % of {len(faults)} faults"):
        require(RIGHT_OF_100 * len(faults) <= 100 * score(lab, f"{server.kind}-faults", faults), "too few")
    with lab.checks.that("nobody is blamed for the clean calls beside them"):
        beside = [pair for pair in judged if not pair[0].blame]
        expect("right", score(lab, f"{server.kind}-beside", beside), len(beside))
    with lab.checks.that("throttling is named as the cause"):
        expect("causes", {record["finding"]["cause"] for call, record in judged if call.blame == record["blame"] == "server"}, {"throttling"})


def clean(lab: ProviderLab, server: Server) -> None:
    calls = [call for _ in range(1 if lab.is_brief else 5) for call in place(featured(lab, server, feature) for feature in FEATURES * 2)]
    require(all(RATE < peer.audio.received for call in calls for peer in call.peers), "the server has not carried the audio of every call")
    judged = list(zip(calls, server.records(calls), strict=True))
    with lab.checks.that(f"nobody is blamed in {len(calls)} clean calls"):
        expect("right", score(lab, f"{server.kind}-clean", judged), len(calls))
    with lab.checks.that("each has its two legs, its length and the side that has ended it"):
        for call, record in judged:
            expect(f"the legs of {record['id']}", [(leg["address"], leg["side"]) for leg in record["legs"]],
                   [(peer.address, "phone" if peer.password else "carrier") for peer in call.peers])
            expect(record["id"], [record[name] for name in ("from", "to", "state", "ended_by")],
                   [call.caller.account, call.number, "completed", "callee" if call.callee_hangs_up else "caller"])
            require(SECONDS <= record["seconds"] <= SECONDS + 1, f"{record['id']} has {record['seconds']} s")


def alerts(lab: ProviderLab) -> None:
    server = lab.server("asterisk", "alerted")
    trunk = server.carrier()

    def raised() -> list[str]:
        return [alert["kind"] for alert in lab.host.read("/alerts")["items"] if alert["kind"].startswith("audio-") and not alert["ended_at"]
                and alert["subject"]["name"] in (server.name, lab.host.name)]

    def three_calls(side: str, percent: int) -> None:
        peers = [Peer(server.address, f"040555010{index}", trunk.address, None, 5060 + index) if side == "carrier" else server.desk(100 + index)
                 for index in range(3)]
        for peer in peers:
            peer.voice = Voice(lost=losses(lab.chance, SECONDS, percent))
        place(Call(peer, server.phone(), SECONDS) for peer in peers)

    # They end the alert for the uplink that an earlier scenario may have raised.
    three_calls("office", 0)
    for side in ("office", "carrier", "server", "uplink"):
        with lab.checks.that(f"three bad calls raise audio-{side}, and no other alert"):
            if side in ("office", "carrier"):
                three_calls(side, 15)
            else:
                all_suffer(lab, server, side, 3)
            eventually("the alerts", raised, [f"audio-{side}"])
        with lab.checks.that("three good calls end it"):
            three_calls(side, 0)
            eventually("the alerts", raised, [])
    with lab.checks.that("the quality over time has the bad calls of the server, the office and the trunk"):
        bad = {(series["side"], series["address"] if series["side"] else ""): sum(point["bad"] for point in series["points"])
               for series in lab.rows(f"server quality {server.name}")}
        expect("bad calls", {key: count for key, count in bad.items() if count},
               {(None, ""): 12, ("phone", server.desk(100).address): 3, ("carrier", trunk.address): 3})
    lab.remove_customer(server)
