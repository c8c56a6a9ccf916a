"""The scripted phone. It registers, calls and answers over UDP, TCP or TLS. One thread carries many of them."""

import asyncio
import contextlib
import itertools
import re
import socket
import ssl
import time
from collections.abc import AsyncIterator, Callable

from labs.harness import sip
from labs.harness.audio import Audio, Voice, bound, send, waiting
from labs.harness.errors import Failure

# The number at which the templates and the reference guest play back what they hear.
ECHO = "600"
PORTS = {"udp": 5060, "tcp": 5060, "tls": 5061}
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
# A request is sent this often, with this many seconds between, until it has a final response.
REPEATS = 45
REPEAT_AFTER = 2

Send = Callable[[sip.Message], object]


def in_uri(address: str) -> str:
    return f"[{address}]" if ":" in address else address


def source_for(system: str) -> str:
    """The address from which this network namespace reaches a system."""
    with socket.socket(socket.AF_INET6 if ":" in system else socket.AF_INET, socket.SOCK_DGRAM) as wire:
        wire.connect((system, 5060))
        return wire.getsockname()[0]


def method_of(request: sip.Received) -> str:
    return request.text.partition(" ")[0]


def values(message: sip.Received, name: str) -> list[str]:
    """All headers of this name."""
    return re.findall(rf"(?mi)^{name}: *(.*?)\r", message.text)


async def messages_of(stream: asyncio.StreamReader) -> AsyncIterator[sip.Received]:
    with contextlib.suppress(asyncio.IncompleteReadError, OSError):
        while True:
            # Empty lines between messages keep the connection alive.
            head = (await stream.readuntil(b"\r\n\r\n")).lstrip()
            body = await stream.readexactly(int(sip.Received(head).fields.get("Content-Length", 0)))
            yield sip.Received(head + body)


class Phone:
    """It has one call at a time, and answers at once. Without a password it is one line of a carrier."""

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
        # Each digest response that it has sent.
        self.proofs: list[str] = []
        self.acknowledged = asyncio.Event()
        self.hung_up = asyncio.Event()
        self.sequence = itertools.count(1)
        # The final responses that it awaits, by their CSeq, and those that it has given, by Call-ID and CSeq.
        self.finals: dict[str, asyncio.Future[sip.Received]] = {}
        self.responses: dict[tuple[str, str], sip.Message] = {}
        self.dialog: dict[str, str] = {}
        self.remote_uri = ""

    @property
    def side(self) -> str:
        return "phone" if self.password else "carrier"

    @contextlib.asynccontextmanager
    async def switched_on(self) -> AsyncIterator[None]:
        with contextlib.ExitStack() as undo:
            self.audio = undo.enter_context(contextlib.closing(Audio(self.address, self.voice)))
            self.send = await self.connect(undo)
            yield

    async def connect(self, undo: contextlib.ExitStack) -> Send:
        """Passes the system's messages to `receive`, and returns the way to the system."""
        return self.open_port(undo) if self.transport == "udp" else await self.open_stream(undo)

    def open_port(self, undo: contextlib.ExitStack) -> Send:
        wire = undo.enter_context(bound(self.address, self.port))
        self.port = wire.getsockname()[1]

        def read() -> None:
            for data in waiting(wire):
                self.receive(sip.Received(data))

        loop = asyncio.get_running_loop()
        loop.add_reader(wire, read)
        undo.callback(loop.remove_reader, wire)
        return lambda message: send(wire, bytes(message), (self.system, PORTS["udp"]))

    async def open_stream(self, undo: contextlib.ExitStack) -> Send:
        tls = None
        if self.transport == "tls":
            # The system has signed its certificate itself.
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            tls.check_hostname = False
            tls.verify_mode = ssl.CERT_NONE
        port = PORTS[self.transport]
        reader, writer = await asyncio.open_connection(self.system, port, ssl=tls, local_addr=(self.address, 0))
        undo.callback(writer.transport.abort)
        self.port = writer.get_extra_info("sockname")[1]

        async def read() -> None:
            async for message in messages_of(reader):
                self.receive(message)

        undo.callback(asyncio.create_task(read()).cancel)
        return lambda message: writer.write(bytes(message))

    async def register(self) -> int:
        message = self.request("REGISTER")
        message.headers["Expires"] = "3600"
        return await self.ask(message)

    async def dial(self, number: str, **headers: str) -> int:
        """Calls a number at its system, or `NUMBER@HOST` through it. Returns the final status."""
        self.invite = self.request("INVITE", number)
        if "@" in number:
            self.invite.first = f"INVITE sip:{number} SIP/2.0"
            self.invite.headers["To"] = f"<sip:{number}>"
        self.invite.headers |= headers
        self.describe(self.invite, "sendrecv")
        return await self.ask(self.invite)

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
        """Sends a request within its call, and returns the final status."""
        message = self.in_dialog(method)
        message.headers |= headers
        message.body = body
        return await self.ask(message)

    async def hang_up(self, **headers: str) -> int:
        status = await self.tell("BYE", **headers)
        self.hung_up.set()
        return status

    def request(self, method: str, to: str | None = None) -> sip.Message:
        source = (in_uri(self.address), self.port)
        message = sip.request(method, self.account, source, in_uri(self.system), self.transport, to)
        if not self.password:
            message.headers["User-Agent"] = "Carrier SBC 4.2"
        return message

    def in_dialog(self, method: str) -> sip.Message:
        return sip.Message(f"{method} {self.remote_uri} SIP/2.0", self.request(method).headers | self.dialog)

    async def ask(self, request: sip.Message) -> int:
        """Sends a request, and again with credentials if it is challenged. Returns the final status."""
        response = await self.transact(request)
        challenge = response.challenge()
        if self.password and challenge:
            parameters = sip.digest(request, self.account, self.password, challenge)
            self.proofs.append(parameters["response"])
            request.headers[challenge.header] = sip.credentials(parameters)
            response = await self.transact(request)
        return response.status

    async def transact(self, request: sip.Message) -> sip.Received:
        method = request.first.split()[0]
        request.headers["CSeq"] = f"{next(self.sequence)} {method}"
        request.headers["Via"] = self.request(method).headers["Via"]
        final = asyncio.get_running_loop().create_future()
        self.finals[request.headers["CSeq"]] = final
        for _ in range(REPEATS):
            self.send(request)
            await asyncio.wait([final], timeout=REPEAT_AFTER)
            if final.done():
                break
        else:
            raise Failure(f"{self.account} at {self.address} got no response to `{request.first}`")
        if method == "INVITE":
            self.acknowledge(request, final.result())
        return final.result()

    def acknowledge(self, invite: sip.Message, response: sip.Received) -> None:
        if response.status != 200:
            self.send(sip.following(invite, "ACK", response))
            return
        if ";tag=" not in invite.headers["To"]:
            routes = re.findall("<.*?>", ",".join(values(response, "Record-Route")))
            self.enter_dialog(response, response.fields["From"], response.fields["To"], routes[::-1])
        self.follow(response)
        ack = self.in_dialog("ACK")
        ack.headers["CSeq"] = invite.headers["CSeq"].replace("INVITE", "ACK")
        self.send(ack)

    def receive(self, message: sip.Received) -> None:
        if "CSeq" not in message.fields:
            return
        if message.status:
            if message.status >= 200 and message.fields["CSeq"] in self.finals:
                self.finals.pop(message.fields["CSeq"]).set_result(message)
            return
        if method_of(message) == "ACK":
            self.acknowledged.set()
            return
        transaction = (message.fields["Call-ID"], message.fields["CSeq"])
        if transaction not in self.responses:
            self.responses[transaction] = self.respond(message)
        self.send(self.responses[transaction])

    def respond(self, request: sip.Received) -> sip.Message:
        response = self.response_to(request, "200 OK")
        if method_of(request) == "BYE" and request.fields["Call-ID"] == self.dialog.get("Call-ID"):
            self.hung_up.set()
        if method_of(request) != "INVITE":
            return response
        if not request.tag():
            self.enter_dialog(request, response.headers["To"], request.fields["From"], values(request, "Record-Route"))
            self.send(provisional("180 Ringing", response))
        self.describe(response, self.follow(request))
        return response

    def response_to(self, request: sip.Received, status: str) -> sip.Message:
        response = sip.response(status, request.fields)
        response.headers["Via"] = ", ".join(values(request, "Via"))
        if method_of(request) == "INVITE":
            own = self.request("INVITE").headers
            response.headers |= {name: own[name] for name in ("Contact", "User-Agent")}
            response.more = [("Record-Route", route) for route in values(request, "Record-Route")]
        return response

    def enter_dialog(self, message: sip.Received, local: str, remote: str, routes: list[str]) -> None:
        self.hung_up.clear()
        self.remote_uri = re.findall("<(.*?)>", message.fields["Contact"])[0]
        self.dialog = {"From": local, "To": remote, "Call-ID": message.fields["Call-ID"]}
        if routes:
            self.dialog["Route"] = ", ".join(routes)

    def describe(self, message: sip.Message, mode: str) -> None:
        """Adds its SDP to a message. `mode` is a direction, or `fax`."""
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
