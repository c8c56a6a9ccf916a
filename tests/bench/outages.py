#!/usr/bin/env python3
"""Measures what phones notice of a dead host, an upgrade and a drain, and a run over many servers.

    tests/bench/outages.py --palisade target/release/palisade [--guest LAYOUT] [--rounds 3] [--servers 30] ROW ...

Needs root. Each row has three new hosts with default settings. The phones call the echo of the
reference guest; a call counts as answered once its echo is heard. Prints one JSON object for each row.
The rows `upgrade` and `drain` fail if a call is lost.
"""

import argparse
import asyncio
import json
import signal
import socket
import struct
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

sys.path.append(str(Path(__file__).resolve().parents[1] / "faults"))

from rack import (
    PATIENCE,
    Failure,
    Rack,
    Row,
    SetupError,
    answering,
    exit_on_signals,
    run,
    wait,
)

# `rack` has put tests/protection first on the path.
# isort: split
from asterisk import LAYOUT
from phones import Phone

ECHO = "600"
PACKET_SECONDS = 0.02
# Seconds without an answer or an echo after which a caller gives up.
GIVES_UP = 4
# The shortest registration that Asterisk grants. A host knows the calls once that has passed.
EXPIRES = 60
JOB = "replication add copy --to h2 --every 1m --no-measure --failover automatic"


@dataclass
class Call:
    dialled: float
    answered: float | None = None
    ended: float | None = None
    is_cut: bool = False
    longest_gap: float = 0


class EchoPhone(Phone):
    def __init__(self, account: str, address: str, system: str) -> None:
        super().__init__(account, address)
        self.system, self.far_port, self.call_now, self.heard = system, 0, Call(0), 0.0
        # `offer` names this port.
        self.media = socket.socket(type=socket.SOCK_DGRAM)
        self.media.bind((address, 4000))
        self.loop.add_reader(self.media, self.hear)

    def close(self) -> None:
        self.media.close()
        super().close()

    def hear(self) -> None:
        self.media.recv(2048)
        call, now = self.call_now, time.monotonic()
        if self.far_port:
            call.longest_gap = max(call.longest_gap, now - self.heard if call.answered else 0)
            call.answered, self.heard = call.answered or now, now

    async def invite(self, message: Any, number: int) -> Any:
        said = await super().invite(message, number)
        if said.status == 200:
            self.far_port = int(said.text.partition("m=audio ")[2].split()[0])
        return said

    async def talk(self, call: Call, is_over: Callable[[], bool]) -> None:
        """Calls the echo. The call is cut if its echo stops, or if the server has forgotten it."""
        self.call_now, self.far_port = call, 0
        try:
            bye = await asyncio.wait_for(self.call(ECHO, 200), GIVES_UP)
        except (TimeoutError, SetupError, AttributeError):
            # The last one is an answer without a challenge, such as a 503.
            return
        self.heard, sent = time.monotonic(), 0
        while time.monotonic() - self.heard < GIVES_UP and not (call.answered and is_over()):
            head = struct.pack("!BBHII", 0x80, 0, sent % 65536, sent * 160, 1)
            self.media.sendto(head + b"\xff" * 160, (self.system, self.far_port))
            sent += 1
            await asyncio.sleep(PACKET_SECONDS)
        has_echo = time.monotonic() - self.heard < GIVES_UP
        said = await self.exchange(bye, GIVES_UP if has_echo else 0.1)
        call.is_cut = not (has_echo and said and said.status == 200)


class Caller:
    """A phone in a thread of its own, which calls for `length` seconds and then pauses."""

    def __init__(self, number: int, system: str, length: float, pause: float) -> None:
        self.account, self.address = str(100 + number), f"10.77.0.{200 + number}"
        self.system, self.length, self.pause = system, length, pause
        self.calls: list[Call] = []
        self.is_over = False
        self.thread = threading.Thread(target=lambda: asyncio.run(self.keep_calling()))
        run("ip", "address", "replace", f"{self.address}/24", "dev", "switch")

    def __enter__(self) -> Self:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over = True
        self.thread.join()

    async def keep_calling(self) -> None:
        with EchoPhone(self.account, self.address, self.system) as phone:
            refresh_at = 0.0
            while not self.is_over:
                if refresh_at <= time.monotonic():
                    status = await phone.register(self.account, 1, change=lambda it: it.headers.update(Expires=EXPIRES))
                    refresh_at = time.monotonic() + EXPIRES / 3 if status == 200 else 0
                call = Call(time.monotonic())
                self.calls.append(call)
                await phone.talk(call, lambda call=call: self.is_over or call.dialled + self.length < time.monotonic())
                call.ended = time.monotonic()
                await asyncio.sleep(self.pause if call.answered else 0.5)

    def await_answer(self, since: float) -> float:
        """The time of the first echo of a call that was dialled, or was still ringing, at `since`."""
        def first() -> float | None:
            if not self.thread.is_alive():
                raise SetupError(f"phone {self.account} has ended")
            return next((call.answered for call in self.calls if call.answered and since < call.answered), None)

        return wait(f"{self.system} answers a call", first, pause=0.05)

    def calls_after(self, since: float) -> list[Call]:
        return [call for call in self.calls if call.ended and since < call.ended]


def create_guest(rack: Rack, name: str, options: argparse.Namespace) -> str:
    return rack.create(name, f"--image {options.guest.resolve()} --root-password-stdin", given="only a bench")


def create_many(rack: Rack, count: int, options: str) -> None:
    for number in range(count):
        rack.create(f"small{number}", f"{options} --no-wait")
        if number % 10 == 0:
            rack.settle()
    wait("all servers run", lambda: [server["state"] for server in rack.hosts[0].servers()] == ["running"] * count, pause=1)


def protect(rack: Rack) -> None:
    rack.hosts[0].palisade(JOB)
    for _ in ("full", "incremental"):
        rack.when_free("replication run copy")


def deaths(rack: Rack, rounds: int, await_service: Callable[[float], float]) -> Row:
    """Cuts the power of h1, which leads in every second round."""
    seconds = []
    for turn in range(rounds):
        if turn:
            rack.heal()
            rack.when_free("vps failback --all-of h1")
        await_service(time.monotonic())
        rack.lead(rack.hosts[turn % 2 * 2])
        rack.when_free("replication run copy")
        died = time.monotonic()
        rack.hosts[0].power_off()
        seconds.append(await_service(time.monotonic()) - died)
    return {"seconds": seconds}


def death(rack: Rack, options: argparse.Namespace) -> Row:
    with Caller(0, create_guest(rack, "pbx", options), length=2, pause=0.5) as phone:
        phone.await_answer(0)
        protect(rack)
        return deaths(rack, options.rounds, phone.await_answer)


def many(rack: Rack, options: argparse.Namespace) -> Row:
    def await_all(_since: float) -> float:
        silent = set(rack.addresses.values())

        def all_have_answered() -> bool:
            silent.difference_update(answering(silent))
            return not silent

        wait("all servers answer", all_have_answered, pause=0.3)
        return time.monotonic()

    create_many(rack, options.servers, "--template registrar --memory 128M")
    protect(rack)
    return deaths(rack, options.rounds, await_all)


def upgrade(rack: Rack, options: argparse.Namespace) -> Row:
    """One call lasts throughout, and a second phone makes short ones."""
    address = create_guest(rack, "pbx", options)
    with Caller(0, address, length=2, pause=0.5) as short:
        short.await_answer(0)
        protect(rack)
        with Caller(1, address, length=3600, pause=0.5) as long:
            began = long.await_answer(0)
            for host in rack.hosts:
                host.signal("serve", signal.SIGTERM)
                time.sleep(60)
                host.start("serve")
                rack.leader()
            # A lease that the last host's return has shortened would end within this time.
            time.sleep(20)
    calls = short.calls_after(began) + long.calls_after(began)
    lost = sum(call.is_cut or not call.answered for call in calls)
    if lost:
        raise Failure(f"{lost} of {len(calls)} calls were lost")
    return {"calls": len(calls), "longest_gap_seconds": max(call.longest_gap for call in calls)}


def drain(rack: Rack, options: argparse.Namespace) -> Row:
    """Two guests, whose gaps come at different times. The drain begins during a call of each."""
    first = rack.hosts[0]
    addresses = [create_guest(rack, name, options) for name in ("pbx1", "pbx2")]
    with Caller(0, addresses[0], length=20, pause=8) as one, Caller(1, addresses[1], length=33, pause=8) as two:
        protect(rack)
        wait("both servers show a call", lambda: all(server["service"]["calls"] for server in first.servers()), 2 * PATIENCE, pause=1)
        began = time.monotonic()
        first.palisade("cluster drain h1 --deadline 10m")
        ended = time.monotonic()
        if any(server["host"]["name"] == "h1" for server in first.servers()):
            raise Failure("the drain has left a server on h1")
        for phone in (one, two):
            phone.await_answer(ended)
    calls = one.calls_after(began) + two.calls_after(began)
    answered = [call for call in calls if call.answered]
    if cut := sum(call.is_cut for call in answered):
        raise Failure(f"{cut} of {len(answered)} calls were cut")
    return {"calls": len(answered), "attempts_not_answered": len(calls) - len(answered), "seconds": ended - began}


def idle(rack: Rack, options: argparse.Namespace) -> Row:
    first, seconds = rack.hosts[0], []
    create_many(rack, options.servers, "--template busybox --memory 32M")
    first.palisade(JOB.replace("1m", "24h"))
    rack.when_free("replication run copy")
    for _ in range(options.rounds):
        rack.when_free("replication run copy")
        last = first.read("/schedules")["items"][0]["last_run"]
        if last["completed"] != options.servers:
            raise Failure(f"the run has copied {last['completed']} of {options.servers} servers")
        seconds.append(last["duration_ms"] / 1000)
    return {"seconds": seconds}


ROWS = {"death": death, "many": many, "upgrade": upgrade, "drain": drain, "idle": idle}


def measure(row: str, options: argparse.Namespace) -> bool:
    with Rack(options.palisade, options.dir) as rack:
        try:
            rack.start(pool="16G")
            print(json.dumps({"bench": "outages", "row": row} | ROWS[row](rack, options)), flush=True)
        except (Failure, SetupError) as error:
            logs = options.dir / "outages" / row
            rack.keep_logs(logs)
            print(f"{row}: {error}; logs in {logs}", file=sys.stderr)
            return False
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="+", metavar="ROW", help=", ".join(ROWS))
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--guest", type=Path, default=LAYOUT, help="the OCI layout of the reference guest")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--servers", type=int, default=30, help="in the rows `many` and `idle`")
    parser.add_argument("--dir", type=Path, default=Path("target"), help="the folder for the hosts, which selects the disk")
    options = parser.parse_args()
    for row in set(options.rows) - set(ROWS):
        parser.error(f"'{row}' is not a row; choose among {', '.join(ROWS)}")
    if options.rounds < 1:
        parser.error("--rounds must be 1 or more")
    exit_on_signals()
    measured = [measure(row, options) for row in options.rows]
    return 0 if all(measured) else 1


if __name__ == "__main__":
    sys.exit(main())
