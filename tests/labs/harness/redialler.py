"""A phone that calls the echo of a system again and again, and notes whether each call is answered and lasts."""

import asyncio
import time
from dataclasses import dataclass, field
from itertools import pairwise

from labs.harness import sip
from labs.harness.event_loop import EventLoop
from labs.harness.phone import ECHO, Phone
from labs.harness.switch import add_address
from labs.harness.waiting import TIMEOUT, wait

# Seconds without an answer or an echo after which it gives up.
GIVES_UP = 4
# The shortest registration that Asterisk grants. A host knows the calls once that has passed.
EXPIRES = 60


@dataclass
class Call:
    dialled: float = field(default_factory=time.monotonic)
    # The time of its first echo.
    answered: float | None = None
    ended: float | None = None
    # Its echo has stopped, or the system has forgotten it.
    is_cut: bool = False
    longest_gap: float = 0


class Redialler(EventLoop):
    """Each call lasts `length` seconds, and is followed by a pause. Its end hangs up."""

    def __init__(self, number: int, system: str, length: float, pause: float) -> None:
        super().__init__()
        account = str(100 + number)
        address = f"10.77.0.{200 + number}"
        add_address(address)
        self.phone = Phone(system, account, address, sip.password_of(account))
        self.phone.expires = EXPIRES
        self.length = length
        self.pause = pause
        self.calls: list[Call] = []
        self.registers_at = 0.0
        self.is_over = False
        self.calling = self.start(self.keep_calling())
        self.callback(self.stop)

    def stop(self) -> None:
        self.is_over = True
        self.calling.result(TIMEOUT)

    def await_answer(self, since: float = 0) -> float:
        """The time of the first echo of a call that is answered after `since`."""

        def first() -> float | None:
            if self.calling.done():
                self.calling.result()
            return next((call.answered for call in self.calls if call.answered and since < call.answered), None)

        return wait(f"{self.phone.system} answers a call", first, pause=0.05)

    def calls_after(self, since: float) -> list[Call]:
        return [call for call in self.calls if call.ended and since < call.ended]

    async def keep_calling(self) -> None:
        while not self.is_over:
            # Each call has new audio, so that no echo of the last one counts.
            async with self.phone.switched_on():
                await self.stay_registered()
                call = Call()
                self.calls.append(call)
                if await self.phone.dial(ECHO, GIVES_UP) == 200:
                    has_echo = await self.talk(call)
                    is_known = await self.phone.hang_up(GIVES_UP if has_echo else 0.1) == 200
                    call.is_cut = not (has_echo and is_known)
                call.ended = time.monotonic()
                await asyncio.sleep(self.pause if call.answered else 0.5)

    async def stay_registered(self) -> None:
        if self.registers_at <= time.monotonic() and await self.phone.register(seconds=2) == 200:
            self.registers_at = time.monotonic() + EXPIRES / 3

    async def talk(self, call: Call) -> bool:
        """Returns whether the echo has lasted until the end."""
        audio = self.phone.audio
        echoes = audio.arrivals[audio.port].values()
        # By itself it listens only every 20 ms, which is too coarse for the gaps.
        self.loop.add_reader(audio.media, audio.listen, 0)
        audio.start()
        began = time.monotonic()
        while True:
            await asyncio.sleep(0.02)
            now = time.monotonic()
            call.answered = next(iter(echoes), None)
            has_echo = now - next(reversed(echoes), began) < GIVES_UP
            has_said_all = call.answered and (self.is_over or call.dialled + self.length < now)
            if has_said_all or not has_echo:
                break
        audio.stop()
        self.loop.remove_reader(audio.media)
        call.longest_gap = max((late - early for early, late in pairwise(echoes)), default=0)
        return has_echo
