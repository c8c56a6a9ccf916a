"""The ports of an office, and the accounts that register and call through them."""

import asyncio
import contextlib
import socket
from dataclasses import dataclass

import sip
from phones import offer
from wire import PORTS, Line

# The age in seconds up to which a connection counts as new.
EARLY = 8
# A gateway's port has room for the answers to all its accounts. Kamailio refuses a registration
# with 400 if it is still repeated 20 s after its success.
SO_RCVBUFFORCE = 33
BUFFER = 8 << 20


class Port(Line):
    """A line that several accounts use at the same time; over UDP also for several systems."""

    def __init__(self, address: str, system: str, transport: str) -> None:
        super().__init__(address, system, transport)
        # The root of a container may not.
        with contextlib.suppress(PermissionError):
            self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, BUFFER)
        self.waiting: dict[tuple, asyncio.Future] = {}
        self.connecting = asyncio.Lock()
        self.opened_at = 0.0
        self.ended_early = False
        if transport == "udp":
            self.loop.add_reader(self.socket, self.take_all)

    def take_all(self) -> None:
        """Reads all waiting responses: one for each iteration of a busy loop would be too few for a
        gateway.
        """
        with contextlib.suppress(BlockingIOError):
            while True:
                self.take(self.socket.recv(65535))

    def connection_made(self, _transport: asyncio.BaseTransport) -> None:
        self.opened_at = self.loop.time()

    def connection_lost(self, _error: Exception | None) -> None:
        self.ended_early = self.loop.time() < self.opened_at + EARLY

    def take(self, data: bytes) -> None:
        message = sip.Received(data)
        answer = self.waiting.get((message.fields.get("Call-ID"), message.fields.get("CSeq")))
        if not message.status:
            super().take(data)
        elif message.status >= 200 and answer and not answer.done():
            answer.set_result(message)

    def post(self, message: sip.Message, system: str) -> None:
        if self.transport == "udp":
            self.socket.sendto(bytes(message), (system, PORTS["udp"]))
        else:
            self.write(bytes(message))

    async def ask(self, message: sip.Message, system: str, seconds: float, repeats: bool) -> sip.Received | None:
        """The final answer, or None. Over UDP the request is repeated with the timers of RFC 3261."""
        key = (message.headers["Call-ID"], message.headers["CSeq"])
        pause = 0.5
        answer = self.waiting[key] = self.loop.create_future()
        with contextlib.suppress(OSError):
            async with asyncio.timeout(seconds):
                async with self.connecting:
                    await self.connect()
                while not answer.done():
                    self.post(message, system)
                    await asyncio.wait([answer], timeout=pause if repeats and self.transport == "udp" else None)
                    pause = min(2 * pause, 4)
        del self.waiting[key]
        return answer.result() if answer.done() else None


@dataclass(eq=False)
class Phone:
    """One account on one port. Its requests return the last status, or 0 without an answer."""

    account: str
    port: Port
    system: str
    registers: bool = True
    # None stands for the right password.
    password: str | None = None
    # What goes wrong at the server when the password arrives.
    trouble: str = ""
    repeats: bool = True

    def request(self, method: str, to: str | None) -> sip.Message:
        message = sip.request(method, self.account, self.port.source, self.system, self.port.transport, to)
        if method == "INVITE":
            offer(message, self.port.source[0])
        elif method == "SUBSCRIBE":
            message.headers |= {"Event": "dialog", "Accept": "application/dialog-info+xml", "Expires": "3600"}
        elif method == "REGISTER":
            message.headers["Expires"] = "3600"
        return message

    def following(self, invite: sip.Message, response: sip.Received, method: str) -> sip.Message:
        """The ACK or the BYE for an answer."""
        message = self.request(method, None)
        message.first = invite.first.replace("INVITE", method)
        number = int(invite.headers["CSeq"].split()[0]) + (method == "BYE")
        message.headers |= {name: invite.headers[name] for name in ("From", "Call-ID")}
        message.headers |= {"To": response.fields["To"], "CSeq": f"{number} {method}"}
        if response.status >= 300:
            message.headers["Via"] = invite.headers["Via"]
        return message

    async def send(self, message: sip.Message, seconds: float) -> sip.Received | None:
        response = await self.port.ask(message, self.system, seconds, self.repeats)
        if response and message.first.startswith("INVITE"):
            self.port.post(self.following(message, response, "ACK"), self.system)
            if response.status == 200 and not await self.send(self.following(message, response, "BYE"), seconds):
                return None
        return response

    async def ask(self, method: str, seconds: float, to: str | None = None) -> int:
        """Sends a request, and again with the password. A call that is answered is ended at once."""
        first = self.request(method, to)
        second = self.request(method, to)
        second.headers |= {name: first.headers[name] for name in ("From", "Call-ID")} | {"CSeq": f"2 {method}"}
        response = await self.send(first, seconds)
        if challenge := response and response.challenge():
            parameters = sip.digest(second, self.account, self.password or sip.password_of(self.account), challenge)
            second.more.append((challenge.header, sip.credentials(parameters)))
            if self.trouble:
                second.more.append(("X-Trouble", self.trouble))
            response = await self.send(second, seconds)
        return response.status if response else 0

    async def register(self, seconds: float) -> int:
        return await self.ask("REGISTER", seconds)

    async def call(self, seconds: float) -> int:
        return await self.ask("INVITE", seconds, "200")
