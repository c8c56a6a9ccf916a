"""Calls between scripted phones, which are made all at once."""

import asyncio
import base64
import contextlib
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from dataclasses import dataclass, field

from labs.harness import Failure, sip
from labs.harness.phone import Phone

# Seconds between the starts of calls. It is no multiple of the packet interval, so that their packets spread.
STAGGER = 0.023


@dataclass
class Call:
    caller: Phone
    # A phone, or a number at which no scripted one answers.
    callee: Phone | str
    seconds: int = 8
    # What happens while they talk.
    during: Callable[[], Awaitable[None]] | None = None
    callee_hangs_up: bool = False
    # The fault or feature that the call has, and the verdict that is right for it.
    kind: str = "plain"
    blame: str | None = None
    call_id: str = field(default_factory=sip.token)

    @property
    def phones(self) -> list[Phone]:
        return [phone for phone in (self.caller, self.callee) if isinstance(phone, Phone)]

    @property
    def number(self) -> str:
        return self.callee.account if isinstance(self.callee, Phone) else self.callee

    async def run(self, delay: float) -> None:
        await asyncio.sleep(delay)
        status = await self.caller.dial(self.number, **{"Call-ID": self.call_id})
        if status == 200:
            activities: list[Awaitable[None]] = [phone.audio.talk(self.seconds) for phone in self.phones]
            if self.during:
                activities.append(self.during())
            await asyncio.gather(*activities)
            await self.phones[self.callee_hangs_up].hang_up()
        elif isinstance(self.callee, Phone):
            raise Failure(f"{self.caller.system} refuses {self.caller.account}'s call to {self.number} with {status}")


@dataclass
class ConfidentialCall(Call):
    """It has a key in its SDP, a text, and DTMF in a request."""

    def __post_init__(self) -> None:
        self.key = base64.b64encode(secrets.token_bytes(30)).decode()
        self.text = f"my PIN is {secrets.token_hex(6)}"
        self.caller.attributes = [f"a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:{self.key}"]
        self.during = self.confide

    async def confide(self) -> None:
        await self.caller.tell("MESSAGE", self.text, **{"Content-Type": "text/plain"})
        await self.caller.tell("INFO", "Signal=7\r\nDuration=160\r\n", **{"Content-Type": "application/dtmf-relay"})

    def assert_blanked_in(self, text: str) -> None:
        for part in ("INVITE sip:", "MESSAGE sip:", "INFO sip:", "BYE sip:", "a=crypto", "Digest"):
            assert part in text, f"`{part}` is missing"
        for secret in (self.key, self.text, "Signal=7", *self.caller.proofs):
            assert secret not in text, f"`{secret}` can be read"


@contextlib.asynccontextmanager
async def registered(phones: Iterable[Phone]) -> AsyncIterator[None]:
    """Switches them on, and registers those that have a password."""
    async with contextlib.AsyncExitStack() as undo:
        for phone in phones:
            await undo.enter_async_context(phone.switched_on())
            if phone.password:
                status = await phone.register()
                assert status == 200, f"{phone.system} has refused the account {phone.account} with {status}"
        yield


def register(phone: Phone) -> int:
    async def once() -> int:
        async with phone.switched_on():
            return await phone.register()

    return asyncio.run(once())


def place(calls: Iterable[Call]) -> list[Call]:
    """Makes all calls at once, and returns them when they have ended."""
    placed = list(calls)

    async def together() -> None:
        async with registered(phone for call in placed for phone in call.phones):
            await asyncio.gather(*(call.run(STAGGER * index) for index, call in enumerate(placed)))
            # The other leg's BYE is still to be answered.
            await asyncio.sleep(0.3)

    asyncio.run(together())
    return placed
