"""A registrar that rejects every password, and the guessers whose drop a benchmark times."""

import contextlib
import socket
import time
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path

from labs.bench.forked import FORK, Forked
from labs.bench.traffic import End, register, rejection
from labs.harness import Host, Lab, inside, sip

# The number of rejections after which each defence drops a source.
LIMIT = 10
PORT = 5070
PROBES = 100
PROBE_EVERY = 0.0002


@dataclass
class Seen:
    """What has arrived from one source."""

    # The sequence numbers of its requests.
    requests: list[int] = field(default_factory=list)
    last_probe: int = -1
    # When each password was rejected.
    rejections: list[float] = field(default_factory=list)

    def reached_limit_at(self) -> float:
        assert len(self.rejections) >= LIMIT, "a source was dropped before its limit"
        return self.rejections[LIMIT - 1]


class Registrar:
    """It runs on the host, and writes a line for each wrong password."""

    def __init__(self, lab: Lab, host: Host, log: Path) -> None:
        with inside(host.init):
            self.wire = lab.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        self.wire.bind((host.address, 5060))
        self.wire.settimeout(0.2)
        self.log = log
        self.is_over = FORK.Event()
        self.process = Forked(lab, self.serve)

    def stop(self) -> dict[str, Seen]:
        self.is_over.set()
        return self.process.result()

    def serve(self) -> dict[str, Seen]:
        sources: dict[str, Seen] = defaultdict(Seen)
        with self.log.open("a", buffering=1) as log:
            while True:
                try:
                    data, sender = self.wire.recvfrom(4096)
                except TimeoutError:
                    if self.is_over.is_set():
                        return sources
                    continue
                seen = sources[sender[0]]
                if data.isdigit():
                    seen.last_probe = int(data)
                    continue
                fields = sip.Received(data).fields
                seen.requests.append(int(fields["CSeq"].split()[0]))
                response = bytes(rejection(fields, sip.token()))
                now = time.monotonic()
                self.wire.sendto(response, sender)
                if "Authorization" in fields:
                    seen.rejections.append(now)
                    log.write(f"{time.strftime('%F %T')} registrar: wrong password from {sender[0]}\n")


def connect(source: str, system: str) -> socket.socket:
    wire = socket.socket(type=socket.SOCK_DGRAM)
    wire.bind((source, PORT))
    wire.connect((system, 5060))
    return wire


def guess_steadily(source: str, system: str, pace: int, seconds: int) -> list[float]:
    """Waits for no response, and uses the latest nonce. Returns when each request was sent."""
    nonce = None
    sent: list[float] = []
    with connect(source, system) as wire:
        wire.setblocking(False)
        began = time.monotonic()
        while len(sent) < seconds * pace:
            if time.monotonic() < began + len(sent) / pace:
                try:
                    nonce = sip.Received(wire.recv(4096)).challenge().nonce
                except (BlockingIOError, ConnectionRefusedError):
                    time.sleep(0.00005)
                continue
            request = register("1001", End(source, PORT), End(system), len(sent), nonce)
            with contextlib.suppress(BlockingIOError, ConnectionRefusedError):
                wire.send(bytes(request))
            sent.append(time.monotonic())
    return sent


def guess_and_probe(source: str, system: str, pace: int) -> list[float]:
    """Guesses up to the limit, and then sends small datagrams. Returns when each of those was sent."""
    nonce = None
    sent = []
    with connect(source, system) as wire:
        wire.settimeout(1)
        # The first request only fetches a nonce.
        for sequence in range(1, LIMIT + 2):
            time.sleep(1 / pace)
            wire.send(bytes(register(source, End(source, PORT), End(system), sequence, nonce)))
            nonce = sip.Received(wire.recv(4096)).challenge().nonce
        for number in range(PROBES):
            sent.append(time.monotonic())
            wire.send(str(number).encode())
            time.sleep(PROBE_EVERY)
    return sent
