"""The carrier. It takes registrations, answers every call and writes a bill, and calls the numbers that it knows."""

import asyncio
import contextlib
import functools
import ssl
import time
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from pathlib import Path

from labs.harness import audio, sip
from labs.harness.event_loop import EventLoop
from labs.harness.line import PORTS, Line
from labs.harness.phone import REPEAT_AFTER, Phone, provisional
from labs.harness.switch import add_address

CARRIER = ("10.77.0.250", 5060)
# Seconds after which it gives a call up: without any response, and in all.
UNHEARD = 2
GIVES_UP = 12

Send = Callable[[sip.Message], object]


@dataclass
class BilledCall:
    number: str
    invite: sip.Received
    # The response that ends its ringing.
    final: sip.Message
    began: float
    answered: float | None = None
    ended: float | None = None

    def end(self) -> None:
        self.ended = self.ended or time.monotonic()

    def is_cancelled_by(self, cancel: sip.Received) -> bool:
        return not self.answered and cancel.values("Via") == self.invite.values("Via")

    def is_ended_by(self, bye: sip.Received) -> bool:
        """A real carrier goes on billing unless the tags, the sequence number and the URI fit the dialog."""
        has_tags = all(tag_of(bye.fields[name]) == tag_of(self.final.headers[name]) for name in ("From", "To"))
        return has_tags and sequence_of(self.invite) < sequence_of(bye) and bye.text.startswith("BYE sip:leg@")


def tag_of(header: str) -> str:
    return header.partition(";tag=")[2]


def sequence_of(message: sip.Received) -> int:
    return int(message.fields["CSeq"].split()[0])


def user_of(uri: str) -> str:
    return uri.partition(":")[2].partition("@")[0]


def challenge(request: sip.Received) -> sip.Message:
    response = sip.response("401 Unauthorized", request.fields)
    response.headers["WWW-Authenticate"] = f'Digest realm="carrier", nonce="{sip.token()}"'
    return response


class Caller(Phone):
    """Someone who calls through the carrier, and so from its port."""

    def __init__(self, line: Line, system: str, number: str) -> None:
        super().__init__(system, number, line.source[0], password=None)
        self.line = line
        self.has_response = asyncio.Event()

    async def connect(self, undo: contextlib.ExitStack) -> Line:
        return self.line

    def receive(self, message: sip.Received) -> None:
        self.has_response.set()
        super().receive(message)


class Carrier(EventLoop):
    def __init__(self, address: str | None = None, certificate: Path | None = None) -> None:
        """Without an address it takes `CARRIER` on the switch. With a certificate it also speaks TCP and TLS."""
        super().__init__()
        if not address:
            add_address(CARRIER[0])
        self.address = address or CARRIER[0]
        # Seconds before it answers a call, and the status with which it refuses each method.
        self.rings = 0.0
        self.refusals: dict[str, str] = {}
        # Seconds for which it grants a registration, and whether that needs credentials. It takes any password.
        self.expires = 20
        self.challenges = False
        # Where each number was registered last, and every address that has ever registered it.
        self.contacts: dict[str, str] = {}
        self.registrants: dict[str, set[str]] = {}
        # The calls that it has taken, in their order.
        self.bill: list[BilledCall] = []
        # These two are by Call-ID.
        self.taken: dict[str, BilledCall] = {}
        self.callers: dict[str, Caller] = {}
        self.enter_async_context(self.serving(certificate))

    def call(self, number: str, caller: str) -> bool:
        """Calls where the number was registered last. Returns whether the system has answered, and then hung up."""
        return number in self.contacts and self.run(self.talk_to(number, caller))

    async def talk_to(self, number: str, caller_number: str) -> bool:
        call_id = sip.token()
        caller = Caller(self.line, self.contacts[number], caller_number)
        self.callers[call_id] = caller
        with contextlib.suppress(TimeoutError), contextlib.ExitStack() as undo:
            undo.callback(self.callers.pop, call_id)
            async with asyncio.timeout(GIVES_UP), caller.switched_on():
                dialling = asyncio.create_task(caller.dial(number, **{"Call-ID": call_id}))
                undo.callback(dialling.cancel)
                await asyncio.wait_for(caller.has_response.wait(), UNHEARD)
                if await dialling == 200:
                    caller.audio.start()
                    return await caller.hung_up.wait()
        return False

    @contextlib.asynccontextmanager
    async def serving(self, certificate: Path | None) -> AsyncIterator[None]:
        with contextlib.ExitStack() as undo:
            self.line = undo.enter_context(Line(self.address, system="", port=PORTS["udp"]))
            self.line.listener = self.read_datagram
            self.line.pauses = (REPEAT_AFTER, REPEAT_AFTER)
            if certificate:
                tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                tls.load_cert_chain(certificate)
                for transport, context in (("tcp", None), ("tls", tls)):
                    read = functools.partial(self.read_stream, transport)
                    server = await asyncio.start_server(read, self.address, PORTS[transport], ssl=context)
                    undo.callback(server.close)
            yield

    def read_datagram(self, message: sip.Received) -> None:
        if "Via" in message.fields:
            host, _, port = message.fields["Via"].split()[1].partition(";")[0].partition(":")
            sender = (host, int(port or PORTS["udp"]))
            self.receive(message, "udp", host, lambda response: audio.send(self.line.socket, bytes(response), sender))

    async def read_stream(self, transport: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        sender = writer.get_extra_info("peername")[0]
        framer = sip.Framer()
        # asyncio would log the cancellation at the carrier's end as an error.
        with contextlib.suppress(asyncio.CancelledError, OSError), contextlib.closing(writer):
            while data := await reader.read(65535):
                for message in framer.feed(data):
                    self.receive(message, transport, sender, lambda response: writer.write(bytes(response)))

    def receive(self, message: sip.Received, transport: str, sender: str, send: Send) -> None:
        call_id = message.fields.get("Call-ID", "")
        method = message.method
        if call_id in self.callers:
            self.callers[call_id].receive(message)
        elif message.status or method == "ACK" or "CSeq" not in message.fields:
            return
        elif method == "REGISTER" and self.challenges and "Authorization" not in message.fields:
            send(challenge(message))
        elif method in self.refusals:
            send(sip.response(self.refusals[method], message.fields))
        elif method == "REGISTER":
            send(self.register(message, sender))
        elif method == "INVITE" and call_id not in self.taken:
            self.ring(message, transport, send)
        elif call_id in self.taken:
            self.respond_within(self.taken[call_id], message, send)
        else:
            send(sip.response("200 OK", message.fields))

    def register(self, request: sip.Received, sender: str) -> sip.Message:
        number = user_of(request.fields["To"])
        self.contacts[number] = sender
        self.registrants[number] = self.registrants.get(number, set()) | {sender}
        response = sip.response("200 OK", request.fields)
        response.headers |= {"Contact": request.fields.get("Contact", ""), "Expires": str(self.expires)}
        return response

    def ring(self, invite: sip.Received, transport: str, send: Send) -> None:
        final = sip.response("200 OK", invite.fields)
        final.headers["Contact"] = f"<sip:leg@{self.address}:{PORTS[transport]};transport={transport}>"
        call = BilledCall(user_of(invite.text), invite, final, time.monotonic())
        self.taken[invite.fields["Call-ID"]] = call
        self.bill.append(call)
        send(provisional("180 Ringing", final))

        def answer() -> None:
            if not call.ended:
                call.answered = time.monotonic()
                sip.offer(final, self.address)
                send(final)

        self.loop.call_later(self.rings, answer)

    def respond_within(self, call: BilledCall, request: sip.Received, send: Send) -> None:
        method = request.method
        response = sip.response("200 OK", request.fields)
        if method == "INVITE":
            response = call.final if call.answered else provisional("100 Trying", response)
        elif method == "CANCEL" and call.is_cancelled_by(request):
            call.end()
            send(sip.Message("SIP/2.0 487 Request Terminated", call.final.headers))
        elif method == "BYE" and call.is_ended_by(request):
            call.end()
        elif method == "BYE":
            response = sip.response("481 Call Does Not Exist", request.fields)
        send(response)
