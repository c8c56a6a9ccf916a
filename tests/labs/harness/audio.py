"""The RTP and RTCP of a scripted phone, with faults that are exact to the packet."""

import asyncio
import contextlib
import errno
import itertools
import random
import socket
import struct
import time
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

# Packets a second, and samples a packet.
RATE = 50
SAMPLES = 160
PCMU = 0
COMFORT_NOISE = 13
EVENT = 101
MARKER = 0x80
SENDER_REPORT = 200
RECEIVER_REPORT = 201
DESCRIPTION = 202
REPORT_EVERY = 2 * RATE
NTP_EPOCH = 2208988800
# The packets of one DTMF key. The last three mark its end.
KEY_PACKETS = 10
# A packet's audio begins with its sender's port and its tick, so that the receiver can identify it.
WORD = struct.Struct("!HI")
# They are above the systems' ports for audio, so that a rule of the switch can tell the two apart.
PORTS = itertools.cycle(range(22000, 30000, 2))


@dataclass
class Voice:
    """The faults of a phone's audio. Times are ticks of 20 ms from the answer."""

    lost: Collection[int] = ()
    # Seconds for each tick.
    delays: Sequence[float] = ()
    # The ticks at which packets from the server are lost.
    lost_inbound: Collection[int] = ()
    muted: range = range(0)
    has_comfort_noise: bool = False
    keys: Collection[int] = ()
    # Neither its RTP nor its RTCP reaches the server.
    is_blocked: bool = False
    first_sequence: int = 1000


def losses(chance: random.Random, seconds: int, percent: float, burst: int = 1) -> set[int]:
    """Picks this share of a call's ticks. None is at the start or the end, where a loss cannot be counted."""
    starts = chance.sample(range(5, seconds * RATE - 5 - burst, burst), round(seconds * RATE * percent / 100 / burst))
    return {start + step for start in starts for step in range(burst)}


def family_of(address: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def bound(address: str, port: int) -> socket.socket:
    made = socket.socket(family_of(address), socket.SOCK_DGRAM)
    try:
        made.bind((address, port))
    except OSError:
        made.close()
        raise
    made.setblocking(False)
    return made


def bound_pair(address: str) -> tuple[socket.socket, socket.socket]:
    """The sockets for RTP and for RTCP. A long call may still have the ports that are next."""
    while True:
        port = next(PORTS)
        try:
            return bound(address, port), bound(address, port + 1)
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise


def waiting(wire: socket.socket) -> Iterator[bytes]:
    with contextlib.suppress(BlockingIOError):
        while True:
            yield wire.recv(65535)


def send(wire: socket.socket, packet: bytes, target: tuple[str, int]) -> None:
    # Packets for a dead host wait for its address to be resolved, and can fill the socket.
    with contextlib.suppress(OSError):
        wire.sendto(packet, target)


def rtp(kind: int, sequence: int, stamp: int, ssrc: int, payload: bytes = b"\x55" * SAMPLES) -> bytes:
    return struct.pack("!BBHII", 0x80, kind, sequence % 2**16, stamp % 2**32, ssrc) + payload


class Reception:
    """The counts of RFC 3550, A.3, for one source."""

    def __init__(self, ssrc: int, sequence: int) -> None:
        self.ssrc = ssrc
        self.first = sequence
        self.highest = sequence
        self.packets = 0
        # The counts at the last report.
        self.expected_before = 0
        self.lost_before = 0

    def count(self, sequence: int) -> None:
        self.packets += 1
        ahead = (sequence - self.highest) % 2**16
        if ahead < 2**15:
            self.highest += ahead

    def block(self, last_report: int, delay: float) -> bytes:
        expected = self.highest - self.first + 1
        lost = max(expected - self.packets, 0)
        fraction = min(255, 256 * max(lost - self.lost_before, 0) // max(expected - self.expected_before, 1))
        self.expected_before = expected
        self.lost_before = lost
        return struct.pack("!6I", self.ssrc, fraction << 24 | lost, self.highest, 0, last_report, int(delay * 2**16))


class Audio:
    def __init__(self, address: str, voice: Voice) -> None:
        self.voice = voice
        self.media, self.control = bound_pair(address)
        self.port = self.media.getsockname()[1]
        self.ssrc = random.getrandbits(32)
        self.sequence = voice.first_sequence
        # SDP sets these three.
        self.target = ("", 0)
        self.may_send = True
        self.is_fax = False
        self.sent = 0
        self.received = 0
        # When each tick was spoken, and when each tick of each sender's port arrived.
        self.spoken: dict[int, float] = {}
        self.arrivals: dict[int, dict[int, float]] = defaultdict(dict)
        # When its network dropped an incoming packet.
        self.dropped: list[float] = []
        self.has_paused = True
        self.reception: Reception | None = None
        self.last_report = (0, 0.0)
        self.talking: asyncio.Task[None] | None = None
        asyncio.get_running_loop().add_reader(self.control, self.read_reports)

    def close(self) -> None:
        self.stop()
        asyncio.get_running_loop().remove_reader(self.control)
        self.media.close()
        self.control.close()

    def start(self, seconds: int | None = None) -> None:
        """Talks in the background, unless it has begun before."""
        self.talking = self.talking or asyncio.create_task(self.talk(seconds))

    def stop(self) -> None:
        if self.talking:
            self.talking.cancel()

    def heard_of(self, speaker: "Audio") -> dict[int, float]:
        """When each tick of a speaker has arrived. It is a copy, so another thread may read it."""
        return self.arrivals[speaker.port].copy()

    async def talk(self, seconds: int | None) -> None:
        began = time.monotonic()
        pages = 0
        for tick in itertools.count() if seconds is None else range(seconds * RATE):
            await asyncio.sleep(began + tick / RATE - time.monotonic())
            if self.is_fax:
                # UDPTL: a sequence number, one packet of T.38 with image data, and no redundancy.
                send(self.media, struct.pack("!H", pages) + b"\x29\xd0\x01\xe0\x00\x23" + bytes(38), self.target)
                pages += 1
                continue
            self.listen(tick)
            if self.may_send and tick not in self.voice.muted:
                self.spoken[tick] = began + tick / RATE
            if not self.voice.is_blocked:
                self.speak(tick)
                if (tick + 1) % REPORT_EVERY == 0:
                    self.report(tick)
        await asyncio.sleep(max(self.voice.delays, default=0) + 0.1)

    def packet(self, tick: int) -> bytes | None:
        voice = self.voice
        stamp = tick * SAMPLES
        if not self.may_send or tick in voice.muted:
            self.has_paused = True
            is_due = voice.has_comfort_noise and tick == voice.muted.start
            return rtp(COMFORT_NOISE, self.sequence, stamp, self.ssrc, b"\x46") if is_due else None
        for pressed in voice.keys:
            step = tick - pressed
            if step in range(KEY_PACKETS):
                last = KEY_PACKETS - 3
                event = struct.pack("!BBH", pressed % 10, 10 | 0x80 * (last <= step), (min(step, last) + 1) * SAMPLES)
                return rtp(EVENT | MARKER * (step == 0), self.sequence, pressed * SAMPLES, self.ssrc, event)
        marker = MARKER * self.has_paused
        self.has_paused = False
        return rtp(PCMU | marker, self.sequence, stamp, self.ssrc, WORD.pack(self.port, tick).ljust(SAMPLES, b"\x55"))

    def speak(self, tick: int) -> None:
        packet = self.packet(tick)
        if not packet:
            return
        self.sequence += 1
        if tick in self.voice.lost:
            return
        self.sent += 1
        if self.voice.delays:
            asyncio.get_running_loop().call_later(self.voice.delays[tick], send, self.media, packet, self.target)
        else:
            send(self.media, packet, self.target)

    def listen(self, tick: int) -> None:
        for packet in waiting(self.media):
            if len(packet) < 12 or packet[0] >> 6 != 2:
                continue
            if tick in self.voice.lost_inbound:
                self.dropped.append(time.monotonic())
                continue
            sequence, ssrc = struct.unpack_from("!2xH4xI", packet)
            if not self.reception or self.reception.ssrc != ssrc:
                self.reception = Reception(ssrc, sequence)
            self.reception.count(sequence)
            self.received += 1
            if len(packet) >= 12 + WORD.size:
                port, spoken_at = WORD.unpack_from(packet, 12)
                self.arrivals[port].setdefault(spoken_at, time.monotonic())

    def read_reports(self) -> None:
        for packet in waiting(self.control):
            if 28 <= len(packet) and packet[1] == SENDER_REPORT:
                self.last_report = (int.from_bytes(packet[10:14]), time.monotonic())

    def report(self, tick: int) -> None:
        stamp, came = self.last_report
        block = self.reception.block(stamp, time.monotonic() - came if stamp else 0) if self.reception else b""
        count = self.sequence - self.voice.first_sequence
        sender_info = struct.pack(
            "!Q3I", int((time.time() + NTP_EPOCH) * 2**32) % 2**64, tick * SAMPLES, count, count * SAMPLES
        )
        kind = RECEIVER_REPORT if self.has_paused else SENDER_REPORT
        body = block if self.has_paused else sender_info + block
        packet = struct.pack("!BBHI", 0x80 | bool(block), kind, len(body) // 4 + 1, self.ssrc) + body
        packet += struct.pack("!BBHI", 0x81, DESCRIPTION, 3, self.ssrc) + b"\x01\x05phone\0"
        send(self.control, packet, (self.target[0], self.target[1] + 1))
