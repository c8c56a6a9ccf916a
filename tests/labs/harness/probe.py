"""The phone outside. It asks each server twice a second, and so knows of every silence, whatever Palisade reports.

A silence is counted in requests that a server has missed while the control answered. So neither a slow machine nor a
fault of the router is held against the product.
"""

import contextlib
import math
import select
import socket
import threading
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from labs.harness import sip
from labs.harness.errors import Failure
from labs.harness.namespaces import inside
from labs.harness.switch import GATEWAY, OUTSIDE, Switch
from labs.harness.waiting import TIMEOUT, wait

# Seconds between two requests to a server.
PACE = 0.5
# Seconds of silence that a lab allows, unless it names more.
ALLOWED = 3.0


def send_options(wire: socket.socket, address: str, port: int) -> None:
    request = sip.request("OPTIONS", "100", wire.getsockname(), address)
    # An address that no host announces has no route.
    with contextlib.suppress(OSError):
        wire.sendto(bytes(request), (address, port))


def answering(addresses: Iterable[str], seconds: float = 0.2) -> set[str]:
    """The addresses that answer one OPTIONS request of the router in time."""
    asked = set(addresses)
    silent = set(asked)
    end = time.monotonic() + seconds
    with socket.socket(type=socket.SOCK_DGRAM) as wire, contextlib.suppress(TimeoutError):
        wire.bind((GATEWAY, 0))
        for address in asked:
            send_options(wire, address, 5060)
        while silent:
            wire.settimeout(max(end - time.monotonic(), 0.001))
            _, sender = wire.recvfrom(4096)
            silent.discard(sender[0])
    return asked - silent


@dataclass
class Silence:
    server: str
    # By the wall clock, like the times in Palisade's answers. `ended` is None while it lasts.
    began: float
    ended: float | None = None
    seconds: float = 0.0
    allowed: float = 0.0


@dataclass
class Line:
    """Each server is asked from an address of its own, since one source that asks many is a scanner."""

    wire: socket.socket
    address: str
    port: int
    last_answer: float | None = None
    silence: Silence | None = None


@dataclass(eq=False)
class Allowance:
    seconds: float
    # Empty: all servers.
    servers: tuple[str, ...] = ()


class Probe(contextlib.ExitStack):
    def __init__(self, switch: Switch, control: str) -> None:
        super().__init__()
        self.outside = switch.outside
        # They are closed after the thread has ended.
        self.wires = self.enter_context(contextlib.ExitStack())
        self.sources = (OUTSIDE[number] for number in range(3, OUTSIDE.num_addresses - 1))
        self.control = self.open_line(control, 5060)
        self.lines: dict[str, Line] = {}
        self.silences: list[Silence] = []
        self.allowances: list[Allowance] = []
        self.lock = threading.Lock()
        self.is_over = threading.Event()
        self.thread = threading.Thread(target=self.ask_again_and_again, daemon=True)
        self.thread.start()
        self.callback(self.stop)

    def stop(self) -> None:
        self.is_over.set()
        self.thread.join()

    def open_line(self, address: str, port: int) -> Line:
        source = str(next(self.sources))
        self.outside.ip(f"address add {source}/{OUTSIDE.prefixlen} dev eth0")
        with inside(self.outside.pid):
            wire = socket.socket(type=socket.SOCK_DGRAM)
        self.wires.enter_context(wire)
        wire.bind((source, 5060))
        return Line(wire, address, port)

    def watch(self, server: str, address: str, port: int = 5060) -> None:
        """Waits until the server answers. From then on its silences count."""
        self.forget(server)
        line = self.open_line(address, port)
        with self.lock:
            self.lines[server] = line
        self.await_answer(server)

    def forget(self, server: str) -> None:
        """Call this before a server is stopped or removed for good."""
        with self.lock:
            self.lines.pop(server, None)

    def await_answer(self, *servers: str, seconds: float = TIMEOUT) -> None:
        """Waits for a new answer of these servers, or of all."""
        since = time.time()
        for server in servers or list(self.lines):
            line = self.lines[server]
            wait(f"{server} answers the phone outside", lambda line=line: since < (line.last_answer or 0), seconds)

    @contextlib.contextmanager
    def allowing_silence(self, *servers: str, seconds: float = math.inf) -> Iterator[None]:
        """Allows these servers, or all, a silence of this length if it begins or lasts in the block."""
        allowance = Allowance(seconds, servers)
        with self.lock:
            self.allowances.append(allowance)
        try:
            yield
            # A silence that began at the end of the block is noticed only after the next request.
            self.is_over.wait(2 * PACE)
        finally:
            with self.lock:
                self.allowances.remove(allowance)

    def judge(self, allowed: float = ALLOWED) -> None:
        """Fails if a silence since the last verdict was longer than allowed."""
        if not self.thread.is_alive():
            raise Failure("the phone outside has ended")
        if self.lines and self.control.last_answer is None:
            raise Failure("the control has never answered, so no silence was counted")
        with self.lock:
            silences = self.silences
            self.silences = [line.silence for line in self.lines.values() if line.silence]
        complaints = [
            f"{silence.server} for {silence.seconds} s from {time.strftime('%T', time.gmtime(silence.began))} UTC"
            for silence in silences
            if silence.seconds > max(silence.allowed, allowed)
        ]
        if complaints:
            raise Failure(f"the phone outside had no answer of {'; '.join(complaints)}")

    def ask_again_and_again(self) -> None:
        while not self.is_over.is_set():
            began = time.time()
            with self.lock:
                lines = dict(self.lines)
            self.ask([self.control, *lines.values()])
            with self.lock:
                for server, line in lines.items():
                    self.count(server, line, began)

    def ask(self, lines: list[Line]) -> None:
        by_wire = {line.wire: line for line in lines}
        for line in lines:
            send_options(line.wire, line.address, line.port)
        end = time.monotonic() + PACE
        while (left := end - time.monotonic()) > 0:
            readable, _, _ = select.select(list(by_wire), [], [], left)
            for wire in readable:
                if sip.Received(wire.recv(4096)).status:
                    by_wire[wire].last_answer = time.time()

    def count(self, server: str, line: Line, asked_at: float) -> None:
        if line.last_answer is None or self.lines.get(server) is not line:
            return
        if line.last_answer >= asked_at:
            if line.silence:
                line.silence.ended = line.last_answer
            line.silence = None
            return
        if not line.silence:
            line.silence = Silence(server, began=asked_at)
            self.silences.append(line.silence)
        if (self.control.last_answer or 0) >= asked_at:
            line.silence.seconds += PACE
        for allowance in self.allowances:
            if not allowance.servers or server in allowance.servers:
                line.silence.allowed = max(line.silence.allowed, allowance.seconds)
