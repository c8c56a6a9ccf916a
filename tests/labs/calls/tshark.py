"""Compares the figures of each stream with those that tshark finds in a capture at the same port."""

import contextlib
import re
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from labs.calls.checks import keep, note
from labs.calls.system import FINAL_AFTER, System, output_of
from labs.harness import Row, run
from labs.harness.line import in_uri

JITTER_WITHIN_MS = 0.1
STREAM = re.compile(r"(\S+) +(\d+) +(\S+) +(\d+) (0x\w+) .*? (\d+) +(-?\d+) \(\S+\)(?: +\S+){5} +(\S+)")


class Figures(NamedTuple):
    packets: int
    lost: int
    jitter_ms: float


# The source, the destination and the SSRC.
Key = tuple[str, str, int]
Streams = dict[Key, Figures]


def of_tshark(capture: Path) -> Streams:
    table = run("tshark", "-r", capture, "-q", "-z", "rtp,streams", "--enable-heuristic", "rtp_udp")
    streams = {}
    for source, source_port, target, target_port, ssrc, packets, lost, jitter in STREAM.findall(table):
        key = (f"{in_uri(source)}:{source_port}", f"{in_uri(target)}:{target_port}", int(ssrc, 16))
        streams[key] = Figures(int(packets), int(lost), float(jitter))
    return streams


def of_records(records: list[Row]) -> Streams:
    legs = [leg for record in records for leg in record["legs"]]
    streams = {}
    for leg in legs:
        for stream in leg["streams"]:
            key = (stream["source"], stream["destination"], stream["ssrc"])
            streams[key] = Figures(stream["packets"], stream["lost"], stream["jitter_ms"])
    return streams


def packets_and_loss(streams: Streams) -> dict[Key, tuple[int, int]]:
    return {key: (figures.packets, figures.lost) for key, figures in streams.items()}


def assert_agreement(ours: Streams, theirs: Streams) -> None:
    assert packets_and_loss(ours) == packets_and_loss(theirs)
    apart = {key: abs(ours[key].jitter_ms - theirs[key].jitter_ms) for key in theirs}
    note(f"{len(theirs)} streams have equal packets and loss; jitter differs by up to {max(apart.values()):.3f} ms")
    assert not {key: difference for key, difference in apart.items() if difference > JITTER_WITHIN_MS}


@contextlib.contextmanager
def compared(system: System, subtests: pytest.Subtests, name: str, streams: int) -> Iterator[None]:
    """Judges the calls that are made meanwhile, which must have at least this many streams."""
    capture = system.lab.folder / f"{system.kind}-{name}.pcap"
    earlier = {record["id"] for record in system.calls()}
    with system.captured(capture, "udp"):
        yield
    time.sleep(FINAL_AFTER)
    theirs = of_tshark(capture)
    assert len(theirs) >= streams, f"tshark finds {len(theirs)} of {streams} streams in {capture.name}"
    records = [record for record in system.calls() if record["id"] not in earlier]
    keep(system.lab, capture.stem, records)
    with subtests.test("the host agrees with tshark"):
        assert_agreement(of_records(records), theirs)
    with subtests.test("`capture --calls` agrees with tshark"):
        assert_agreement(of_records(output_of(system.host, f"capture {capture} --calls")), theirs)
