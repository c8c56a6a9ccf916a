"""A scripted phone: one account on a line."""

import asyncio
from dataclasses import dataclass

from labs.harness import sip
from labs.protection.line import Line


@dataclass(eq=False)
class Phone:
    """Its requests return the last status, or 0 without an answer. `seconds` limits the wait for each answer."""

    account: str
    line: Line
    # Empty: the system of its line.
    system: str = ""
    # Empty: the right password.
    password: str = ""
    # Empty: ACCOUNT@SYSTEM in From and To.
    spelling: str = ""
    # What goes wrong at the server when the password arrives: see office_servers.py.
    trouble: str = ""
    expires: int = 3600
    # A server counts a repeated guess twice.
    repeats: bool = True
    # Its latest call.
    invite: sip.Message | None = None
    answer: sip.Received | None = None

    def __post_init__(self) -> None:
        self.system = self.system or self.line.system

    def request(self, method: str, to: str | None) -> sip.Message:
        message = sip.request(method, self.account, self.line.source, self.system, self.line.transport, to)
        if method == "INVITE":
            sip.offer(message, self.line.source[0])
        elif method == "SUBSCRIBE":
            message.headers |= {"Event": "dialog", "Accept": "application/dialog-info+xml", "Expires": self.expires}
        elif method == "REGISTER":
            message.headers["Expires"] = self.expires
        if self.spelling:
            for name in ("From", "To"):
                message.headers[name] = message.headers[name].replace(f"{self.account}@{self.system}", self.spelling)
        return message

    async def send(self, request: sip.Message, seconds: float) -> sip.Received | None:
        if not request.first.startswith("INVITE"):
            return await self.line.exchange(request, seconds, self.system, self.repeats)
        self.invite = request
        self.answer = await self.line.exchange(request, seconds, self.system, self.repeats)
        if self.answer:
            self.line.write(bytes(sip.following(request, "ACK", self.answer)), self.system)
        return self.answer

    async def ask(self, method: str, seconds: float, to: str | None = None) -> int:
        """Sends a request, and again with the password."""
        first = self.request(method, to)
        response = await self.send(first, seconds)
        if response and (challenge := response.challenge()):
            second = self.request(method, to)
            second.headers |= {
                "From": first.headers["From"],
                "Call-ID": first.headers["Call-ID"],
                "CSeq": f"2 {method}",
            }
            sip.sign(second, self.account, self.password or sip.password_of(self.account), challenge)
            if self.trouble:
                second.more.append(("X-Trouble", self.trouble))
            response = await self.send(second, seconds)
        return response.status if response else 0

    async def register(self, seconds: float) -> int:
        return await self.ask("REGISTER", seconds)

    async def dial(self, number: str, seconds: float) -> int:
        """A call that is answered lasts until `hang_up`."""
        return await self.ask("INVITE", seconds, number)

    async def hang_up(self, seconds: float) -> int:
        response = await self.send(sip.following(self.invite, "BYE", self.answer), seconds)
        return response.status if response else 0

    async def call(self, number: str, seconds: float) -> int:
        """Dials, and hangs up at once."""
        status = await self.dial(number, seconds)
        if status == 200 and not await self.hang_up(seconds):
            return 0
        return status

    async def let_ring(self, number: str, seconds: float) -> int:
        """Dials, and cancels the call when it rings."""
        self.line.rings.clear()
        dialling = asyncio.create_task(self.dial(number, seconds))
        await asyncio.wait_for(self.line.rings.wait(), seconds)
        self.line.write(bytes(sip.following(self.invite, "CANCEL")), self.system)
        return await dialling
