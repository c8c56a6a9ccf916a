"""A phone that rings, plays early media or misbehaves, and that talks from its answer until it is stopped."""

import asyncio
from collections.abc import Coroutine
from typing import Any

from labs.harness import sip
from labs.harness.phone import Phone, provisional

# No call lasts longer, in seconds.
LONGEST = 50
EARLY_MEDIA = 3
# The seconds between the repetitions of an answer, after which its sender hangs up (RFC 3261, 13.3.1.4).
REPETITIONS = (0.5, 1, 2, 4, 4, 4, 4, 4, 4, 4)
BEHIND_NAT = "192.168.1.50"


class Talker(Phone):
    def __init__(self, like: Phone, account: Phone | None = None) -> None:
        """With `account`, it is a further phone of that one's account."""
        account = account or like
        super().__init__(like.system, account.account, like.address, account.password)
        # How it takes a call: `answers`, `rings`, `early media`, `refuses` or `is unplugged`.
        self.manner = "answers"
        self.is_behind_nat = False
        self.loses_acks = False
        self.rung = asyncio.Event()
        self.answered = asyncio.Event()
        self.tasks: list[asyncio.Task[object]] = []
        # Its response to the call that it has not taken.
        self.untaken: sip.Message | None = None

    def start(self, work: Coroutine[Any, Any, object]) -> None:
        self.tasks.append(asyncio.create_task(work))

    def stop(self) -> None:
        self.audio.stop()
        for task in self.tasks:
            task.cancel()

    def begin_talk(self) -> None:
        self.audio.start(LONGEST)
        self.answered.set()

    async def dial(self, number: str, seconds: float | None = None, /, **headers: str) -> int:
        status = await super().dial(number, seconds, **headers)
        if status == 200:
            self.begin_talk()
        return status

    async def give_up(self) -> None:
        """Cancels its last INVITE, and lets the 487 come."""
        self.cancel()
        await asyncio.sleep(0.2)

    def describe(self, message: sip.Message, mode: str) -> None:
        super().describe(message, mode)
        if self.is_behind_nat:
            message.body = message.body.replace(self.address, BEHIND_NAT)

    def confirm(self, invite: sip.Message) -> None:
        is_within_call = ";tag=" in invite.headers["To"]
        if is_within_call or not self.loses_acks:
            super().confirm(invite)

    def receive(self, message: sip.Received) -> None:
        if self.manner == "is unplugged" and not message.status:
            return
        if message.status == 183 and "m=audio" in message.text:
            self.follow(message)
            self.audio.start(LONGEST)
        super().receive(message)

    def respond(self, request: sip.Received) -> sip.Message:
        if request.method == "CANCEL" and self.untaken:
            self.send(sip.Message("SIP/2.0 487 Request Terminated", self.untaken.headers))
        if request.method != "INVITE" or request.tag():
            return super().respond(request)
        is_first_call = not self.rung.is_set()
        self.rung.set()
        if self.manner in ("rings", "refuses"):
            status = "180 Ringing" if self.manner == "rings" else "503 Service Unavailable"
            self.untaken = self.response_to(request, status)
            return self.untaken
        answer = super().respond(request)
        if is_first_call:
            self.start(self.answer(request, answer))
        return provisional("183 Session Progress", answer) if self.manner == "early media" else answer

    async def answer(self, invite: sip.Received, answer: sip.Message) -> None:
        if self.manner == "early media":
            self.audio.start(LONGEST)
            await asyncio.sleep(EARLY_MEDIA)
            self.responses[invite.transaction()] = answer
            self.send(answer)
        self.begin_talk()
        for pause in REPETITIONS:
            await asyncio.sleep(pause)
            if self.acknowledged.is_set():
                return
            self.send(answer)
        await self.hang_up()
