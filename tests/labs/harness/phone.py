"""The scripted phone. It registers, calls and answers over UDP, TCP or TLS. One thread carries many of them."""

import asyncio
import contextlib
import itertools
import re
import socket
import time
from collections.abc import AsyncIterator
from typing import Self

from labs.harness import sip
from labs.harness.audio import Audio, Voice, family_of
from labs.harness.errors import Failure
from labs.harness.line import PORTS, Line

# The number at which the templates and the reference guest play back what they hear.
ECHO = "600"
# The direction that answers each one of an offer.
ANSWERS = {"sendrecv": "sendrecv", "sendonly": "recvonly", "recvonly": "sendonly", "inactive": "inactive"}
CODECS = ("a=rtpmap:0 PCMU/8000", "a=rtpmap:101 telephone-event/8000")
T38 = (
    "a=T38FaxVersion:0",
    "a=T38MaxBitRate:14400",
    "a=T38FaxMaxDatagram:400",
    "a=T38FaxRateManagement:transferredTCF",
    "a=T38FaxUdpEC:t38UDPRedundancy",
)
# Seconds after which a request without a final response is a failure, and between its repetitions on an own line.
GIVES_UP = 90
REPEAT_AFTER = 2


def source_for(system: str) -> str:
    """The address from which this network namespace reaches a system."""
    with socket.socket(family_of(system), socket.SOCK_DGRAM) as wire:
        wire.connect((system, PORTS["udp"]))
        return wire.getsockname()[0]


class Phone:
    """It has one call at a time, and answers at once. Without a password it is one line of a carrier.

    `switched_on` gives it a line of its own, and audio. `Phone.on` makes one without audio on a line that exists.
    Its requests return the final status. With `seconds`, they return 0 if a response takes longer than that.
    """

    line: Line
    audio: Audio

    def __init__(self, system: str, account: str, address: str, password: str | None, port: int = 5060) -> None:
        """With the port 0 it takes a free one."""
        self.system = system
        self.account = account
        self.address = address
        self.password = password
        self.port = port
        # A test may change these three before it switches the phone on. The attributes are further lines of SDP.
        self.transport = "udp"
        self.voice = Voice()
        self.attributes: list[str] = []
        self.has_audio = False
        self.expires = 3600
        self.repeats = True
        # Further headers for each request that has its password.
        self.signed_headers: dict[str, str] = {}
        # Each digest response that it has sent.
        self.proofs: list[str] = []
        self.acknowledged = asyncio.Event()
        self.hung_up = asyncio.Event()
        self.sequence = itertools.count(1)
        # The final responses that it has given, by Call-ID and CSeq.
        self.responses: dict[tuple[str, str], sip.Message] = {}
        self.dialog: dict[str, str] = {}
        self.remote_uri = ""

    @classmethod
    def on(cls, line: Line, account: str, password: str = "", system: str = "") -> Self:
        """By default it has the right password and the line's system. The line answers the system's requests."""
        phone = cls(system or line.system, account, line.source[0], password or sip.password_of(account))
        phone.line = line
        return phone

    @property
    def side(self) -> str:
        return "phone" if self.password else "carrier"

    @contextlib.asynccontextmanager
    async def switched_on(self) -> AsyncIterator[None]:
        with contextlib.ExitStack() as undo:
            self.audio = undo.enter_context(contextlib.closing(Audio(self.address, self.voice)))
            self.has_audio = True
            self.line = await self.connect(undo)
            yield

    async def connect(self, undo: contextlib.ExitStack) -> Line:
        port = self.port if self.transport == "udp" else 0
        line = undo.enter_context(Line(self.address, self.system, self.transport, port))
        line.listener = self.receive
        line.pauses = (REPEAT_AFTER, REPEAT_AFTER)
        self.port = line.source[1]
        await line.connect()
        return line

    def send(self, message: sip.Message) -> None:
        self.line.write(bytes(message), self.system)

    async def register(self, seconds: float | None = None) -> int:
        message = self.request("REGISTER")
        message.headers["Expires"] = str(self.expires)
        return await self.ask(message, seconds)

    async def dial(self, number: str, seconds: float | None = None, /, **headers: str) -> int:
        """Calls a number at its system, or `NUMBER@HOST` through it."""
        self.invite = self.request("INVITE", number)
        if "@" in number:
            self.invite.first = f"INVITE sip:{number} SIP/2.0"
            self.invite.headers["To"] = f"<sip:{number}>"
        self.invite.headers |= headers
        self.describe(self.invite, "sendrecv")
        return await self.ask(self.invite, seconds)

    async def call(self, number: str, seconds: float | None = None) -> int:
        """Dials, and hangs up at once."""
        status = await self.dial(number, seconds)
        if status == 200 and not await self.hang_up(seconds):
            return 0
        return status

    def cancel(self) -> None:
        self.send(sip.following(self.invite, "CANCEL"))

    async def change(self, mode: str) -> None:
        """Offers another direction within its call, or `fax`."""
        invite = self.in_dialog("INVITE")
        self.describe(invite, mode)
        status = await self.ask(invite)
        if status != 200:
            raise Failure(f"{self.system} has refused the change to {mode} with {status}")

    async def tell(self, method: str, body: str = "", **headers: str) -> int:
        """Sends a request within its call."""
        message = self.in_dialog(method)
        message.headers |= headers
        message.body = body
        return await self.ask(message)

    async def hang_up(self, seconds: float | None = None, /, **headers: str) -> int:
        bye = self.in_dialog("BYE")
        bye.headers |= headers
        status = await self.ask(bye, seconds)
        self.hung_up.set()
        return status

    def request(self, method: str, to: str | None = None) -> sip.Message:
        message = self.line.request(method, self.account, to, self.system)
        if not self.password:
            message.headers["User-Agent"] = "Carrier SBC 4.2"
        return message

    def in_dialog(self, method: str) -> sip.Message:
        return sip.Message(f"{method} {self.remote_uri} SIP/2.0", self.request(method).headers | self.dialog)

    async def ask(self, request: sip.Message, seconds: float | None = None) -> int:
        """Sends a request, and again with credentials if it is challenged."""
        response = await self.transact(request, seconds or GIVES_UP)
        if self.password and response and (challenge := response.challenge()):
            parameters = sip.digest(request, self.account, self.password, challenge)
            self.proofs.append(parameters["response"])
            request.headers |= {challenge.header: sip.credentials(parameters)} | self.signed_headers
            response = await self.transact(request, seconds or GIVES_UP)
        if not response and not seconds:
            raise Failure(f"{self.account} at {self.address} got no response to `{request.first}`")
        return response.status if response else 0

    async def transact(self, request: sip.Message, seconds: float) -> sip.Received | None:
        method = request.first.split()[0]
        request.headers["CSeq"] = f"{next(self.sequence)} {method}"
        request.headers["Via"] = self.request(method).headers["Via"]
        response = await self.line.exchange(request, seconds, self.system, self.repeats)
        if response and method == "INVITE":
            self.acknowledge(request, response)
        return response

    def acknowledge(self, invite: sip.Message, response: sip.Received) -> None:
        if response.status != 200:
            self.send(sip.following(invite, "ACK", response))
            return
        if ";tag=" not in invite.headers["To"]:
            routes = re.findall("<.*?>", ",".join(response.values("Record-Route")))
            self.enter_dialog(response, response.fields["From"], response.fields["To"], routes[::-1])
        if self.has_audio:
            self.follow(response)
        self.confirm(invite)

    def confirm(self, invite: sip.Message) -> None:
        """Sends the ACK for an INVITE that was answered."""
        ack = self.in_dialog("ACK")
        ack.headers["CSeq"] = invite.headers["CSeq"].replace("INVITE", "ACK")
        self.send(ack)

    def receive(self, message: sip.Received) -> None:
        if message.status or "CSeq" not in message.fields:
            return
        if message.method == "ACK":
            self.acknowledged.set()
            return
        transaction = message.transaction()
        if transaction not in self.responses:
            self.responses[transaction] = self.respond(message)
        self.send(self.responses[transaction])

    def respond(self, request: sip.Received) -> sip.Message:
        response = self.response_to(request, "200 OK")
        if request.method == "BYE" and request.fields["Call-ID"] == self.dialog.get("Call-ID"):
            self.hung_up.set()
        if request.method != "INVITE":
            return response
        if not request.tag():
            self.enter_dialog(request, response.headers["To"], request.fields["From"], request.values("Record-Route"))
            self.send(provisional("180 Ringing", response))
        self.describe(response, self.follow(request))
        return response

    def response_to(self, request: sip.Received, status: str) -> sip.Message:
        response = sip.response(status, request.fields)
        response.headers["Via"] = ", ".join(request.values("Via"))
        if request.method == "INVITE":
            own = self.request("INVITE").headers
            response.headers |= {name: own[name] for name in ("Contact", "User-Agent")}
            response.more = [("Record-Route", route) for route in request.values("Record-Route")]
        return response

    def enter_dialog(self, message: sip.Received, local: str, remote: str, routes: list[str]) -> None:
        self.hung_up.clear()
        self.remote_uri = re.findall("<(.*?)>", message.fields["Contact"])[0]
        self.dialog = {"From": local, "To": remote, "Call-ID": message.fields["Call-ID"]}
        if routes:
            self.dialog["Route"] = ", ".join(routes)

    def describe(self, message: sip.Message, mode: str) -> None:
        """Adds its SDP to a message. `mode` is a direction, or `fax`."""
        if not self.has_audio:
            sip.offer(message, self.address)
            return
        if mode == "fax":
            media = [f"m=image {self.audio.port} udptl t38", *T38]
        else:
            media = [f"m=audio {self.audio.port} RTP/AVP 0 13 101", *CODECS, f"a={mode}"]
        here = f"IN IP{6 if ':' in self.address else 4} {self.address}"
        version = time.monotonic_ns() // 10**6 % 2**31
        session = ["v=0", f"o=- 1 {version} {here}", "s=-", f"c={here}", "t=0 0"]
        message.headers["Content-Type"] = "application/sdp"
        message.body = "\r\n".join([*session, *media, *self.attributes, ""])

    def follow(self, message: sip.Received) -> str:
        """Sends as the other side's SDP asks, and returns the mode that answers it."""
        media = re.search(r"m=(audio|image) ([1-9]\d*)", message.text)
        if not media:
            self.audio.may_send = False
            self.audio.is_fax = False
            return "inactive"
        kind, port = media.groups()
        # The address of the media follows that of the session, and replaces it.
        address = re.findall(r"c=IN IP. (\S+)", message.text)[-1]
        mode = next((answer for offer, answer in ANSWERS.items() if f"a={offer}" in message.text), "sendrecv")
        self.audio.target = (address, int(port))
        self.audio.may_send = "send" in mode
        self.audio.is_fax = kind == "image"
        return "fax" if self.audio.is_fax else mode


def provisional(status: str, final: sip.Message) -> sip.Message:
    """A response that goes before this final one, with the headers and the body that it has so far."""
    message = sip.Message(f"SIP/2.0 {status}", dict(final.headers), final.body)
    message.more = final.more
    return message
