"""Phones that call the echo of a system, and note whether each call is answered and lasts."""

import asyncio
import socket
import struct
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Self

from rack import SetupError, add_address, wait

# `rack` has put tests/protection first on the path.
# isort: split
from phones import Phone

ECHO = "600"
PACKET_SECONDS = 0.02
# Seconds without an answer or an echo after which a caller gives up.
GIVES_UP = 4
# The shortest registration that Asterisk grants. A host knows the calls once that has passed.
EXPIRES = 60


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
        self.system = system
        self.far_port = 0
        self.call_now = Call(0)
        self.last_echo = 0.0
        # `offer` names this port.
        self.media = socket.socket(type=socket.SOCK_DGRAM)
        self.media.bind((address, 4000))
        self.loop.add_reader(self.media, self.hear)

    def close(self) -> None:
        self.media.close()
        super().close()

    def hear(self) -> None:
        self.media.recv(2048)
        call = self.call_now
        now = time.monotonic()
        if self.far_port:
            call.longest_gap = max(call.longest_gap, now - self.last_echo if call.answered else 0)
            call.answered = call.answered or now
            self.last_echo = now

    async def invite(self, message: Any, number: int) -> Any:
        response = await super().invite(message, number)
        if response.status == 200:
            self.far_port = int(response.text.partition("m=audio ")[2].split()[0])
        return response

    async def talk(self, call: Call, is_over: Callable[[], bool]) -> None:
        """Calls the echo. The call is cut if its echo stops, or if the server has forgotten it."""
        self.call_now = call
        self.far_port = 0
        try:
            bye = await asyncio.wait_for(self.call(ECHO, 200), GIVES_UP)
        except (TimeoutError, SetupError, AttributeError):
            # The last one is an answer without a challenge, such as a 503.
            return
        self.last_echo = time.monotonic()
        sent = 0
        while time.monotonic() - self.last_echo < GIVES_UP and not (call.answered and is_over()):
            head = struct.pack("!BBHII", 0x80, 0, sent % 65536, sent * 160, 1)
            self.media.sendto(head + b"\xff" * 160, (self.system, self.far_port))
            sent += 1
            await asyncio.sleep(PACKET_SECONDS)
        has_echo = time.monotonic() - self.last_echo < GIVES_UP
        response = await self.exchange(bye, GIVES_UP if has_echo else 0.1)
        call.is_cut = not (has_echo and response and response.status == 200)


class Caller:
    """A phone in a thread of its own, which calls for `length` seconds and then pauses."""

    def __init__(self, number: int, system: str, length: float, pause: float) -> None:
        self.account = str(100 + number)
        self.address = f"10.77.0.{200 + number}"
        self.system = system
        self.length = length
        self.pause = pause
        self.calls: list[Call] = []
        self.is_over = False
        self.thread = threading.Thread(target=lambda: asyncio.run(self.keep_calling()))
        add_address(self.address)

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
