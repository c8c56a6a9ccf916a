"""Peers that ring, play early media, give up and misbehave, and that talk from their answer until their call ends."""

import asyncio
import time

import sip
from peers import Peer, values

# No call lasts longer, in seconds.
LONGEST = 50
EARLY_MEDIA = 3
# The seconds between the repetitions of an answer, after which its sender hangs up (RFC 3261, 13.3.1.4).
REPETITIONS = (0.5, 1, 2, 4, 4, 4, 4, 4, 4, 4)
BEHIND_NAT = "192.168.1.50"


class Talker(Peer):
    def __init__(self, like: Peer, account: Peer | None = None) -> None:
        """With `account`, it is a further phone of that peer's account."""
        super().__init__(like.system, (account or like).account, like.address, (account or like).password)
        # How it takes a call: `answers`, `rings`, `early media`, `refuses` or `is unplugged`.
        self.manner = "answers"
        self.is_behind_nat = self.loses_acks = False
        self.answered = asyncio.Event()
        self.hung_up = asyncio.Event()
        self.acknowledged = asyncio.Event()
        self.rung = asyncio.Event()
        self.answered_at = 0.0
        self.tasks: dict[str, asyncio.Task] = {}
        self.invite: sip.Message | None = None
        self.waiting: sip.Message | None = None

    @property
    def side(self) -> str:
        return "phone" if self.password else "carrier"

    def start(self, name: str, work) -> None:
        if name not in self.tasks:
            self.tasks[name] = asyncio.create_task(work())

    def begin_audio(self) -> None:
        self.start("audio", lambda: self.audio.talk(LONGEST))

    def note_answer(self) -> None:
        self.answered_at = time.monotonic()
        self.begin_audio()
        self.answered.set()

    def stop(self) -> None:
        for task in self.tasks.values():
            task.cancel()

    def describe(self, message: sip.Message, mode: str) -> None:
        super().describe(message, mode)
        if self.is_behind_nat:
            message.body = message.body.replace(self.address, BEHIND_NAT)

    def receive(self, message: sip.Received) -> None:
        if self.manner == "is unplugged" and not message.status:
            return
        if message.text.startswith("ACK "):
            self.acknowledged.set()
        elif message.text.startswith("BYE ") and message.fields["Call-ID"] == self.dialog.get("Call-ID"):
            self.hung_up.set()
        elif message.status == 183 and "m=audio" in message.text:
            self.follow(message)
            self.begin_audio()
        super().receive(message)

    def respond(self, message: sip.Received) -> sip.Message:
        if message.text.startswith("CANCEL ") and self.waiting:
            self.send(sip.Message("SIP/2.0 487 Request Terminated", self.waiting.headers))
        if not message.text.startswith("INVITE ") or message.tag():
            return super().respond(message)
        self.rung.set()
        if self.manner in ("rings", "refuses"):
            self.waiting = sip.response("180 Ringing" if self.manner == "rings" else "503 Service Unavailable", message.fields)
            self.waiting.headers |= {"Via": ", ".join(values(message, "Via")), "Contact": self.request("INVITE").headers["Contact"]}
            return self.waiting
        answer = super().respond(message)
        self.start("answer", lambda: self.answer(message, answer))
        early = sip.Message("SIP/2.0 183 Session Progress", answer.headers, answer.body)
        early.more = answer.more
        return early if self.manner == "early media" else answer

    async def answer(self, message: sip.Received, answer: sip.Message) -> None:
        if self.manner == "early media":
            self.begin_audio()
            await asyncio.sleep(EARLY_MEDIA)
            self.responses[message.fields["Call-ID"], message.fields["CSeq"]] = answer
            self.send(answer)
        self.note_answer()
        for pause in REPETITIONS:
            await asyncio.sleep(pause)
            if self.acknowledged.is_set():
                return
            self.send(answer)
        await self.hang_up()

    def acknowledge(self, invite: sip.Message, message: sip.Received, number: int) -> None:
        send = self.send
        if self.loses_acks and message.status == 200 and ";tag=" not in invite.headers["To"]:
            self.send = lambda _: None
        super().acknowledge(invite, message, number)
        self.send = send

    async def dial(self, number: str, **headers: str) -> None:
        self.invite = invite = self.request("INVITE", number)
        invite.headers |= headers
        self.describe(invite, "sendrecv")
        if await self.ask(invite) == 200:
            self.hung_up.clear()
            self.note_answer()

    async def give_up(self) -> None:
        """Cancels its last INVITE, and lets the 487 come."""
        kept = {name: self.invite.headers[name] for name in ("Via", "Max-Forwards", "From", "To", "Call-ID", "CSeq")}
        kept["CSeq"] = kept["CSeq"].replace("INVITE", "CANCEL")
        self.send(sip.Message(self.invite.first.replace("INVITE", "CANCEL"), kept))
        await asyncio.sleep(0.2)

    async def tell(self, method: str, **headers: str) -> None:
        message = self.in_dialog(method)
        message.headers |= headers
        await self.ask(message)

    async def hang_up(self, **headers: str) -> None:
        await self.tell("BYE", **headers)
        self.hung_up.set()
