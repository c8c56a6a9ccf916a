"""The carrier. It takes registrations, answers every call and writes a bill, and calls the numbers that it knows."""

import asyncio
import contextlib
import functools
import ssl
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

from labs.harness import audio, sip
from labs.harness.event_loop import EventLoop
from labs.harness.phone import PORTS, Phone, Send, messages_of, method_of, provisional, values
from labs.harness.switch import add_address

CARRIER = ("10.77.0.250", 5060)
# Seconds for which it grants a registration.
EXPIRES = 20
# Seconds after which it gives a call up: without any response, and in all.
UNHEARD = 2
GIVES_UP = 12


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
        return not self.answered and values(cancel, "Via") == values(self.invite, "Via")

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


class Caller(Phone):
    """Someone who calls through the carrier, and so from its port."""

    def __init__(self, carrier: "Carrier", system: tuple[str, int], number: str) -> None:
        super().__init__(system[0], number, carrier.address, password=None)
        self.to_system = functools.partial(carrier.send_to, system)
        self.has_response = asyncio.Event()

    async def connect(self, undo: contextlib.ExitStack) -> Send:
        return self.to_system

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
        # Where each number was registered last, and every address that has ever registered it.
        self.contacts: dict[str, tuple[str, int]] = {}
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
        caller = Caller(self, self.contacts[number], caller_number)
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
        loop = asyncio.get_running_loop()
        with contextlib.ExitStack() as undo:
            self.wire = undo.enter_context(audio.bound(self.address, PORTS["udp"]))
            loop.add_reader(self.wire, self.read_datagrams)
            undo.callback(loop.remove_reader, self.wire)
            if certificate:
                tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                tls.load_cert_chain(certificate)
                for transport, context in (("tcp", None), ("tls", tls)):
                    read = functools.partial(self.read_stream, transport)
                    server = await asyncio.start_server(read, self.address, PORTS[transport], ssl=context)
                    undo.callback(server.close)
            yield

    def send_to(self, system: tuple[str, int], message: sip.Message) -> None:
        audio.send(self.wire, bytes(message), system)

    def read_datagrams(self) -> None:
        for data in audio.waiting(self.wire):
            message = sip.Received(data)
            if "Via" in message.fields:
                host, _, port = message.fields["Via"].split()[1].partition(";")[0].partition(":")
                sender = (host, int(port or PORTS["udp"]))
                self.receive(message, "udp", sender, functools.partial(self.send_to, sender))

    async def read_stream(self, transport: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        sender = writer.get_extra_info("peername")
        # asyncio would log the cancellation at the carrier's end as an error.
        with contextlib.suppress(asyncio.CancelledError), contextlib.closing(writer):
            async for message in messages_of(reader):
                self.receive(message, transport, sender, lambda response: writer.write(bytes(response)))

    def receive(self, message: sip.Received, transport: str, sender: tuple[str, int], send: Send) -> None:
        call_id = message.fields.get("Call-ID", "")
        method = method_of(message)
        if call_id in self.callers:
            self.callers[call_id].receive(message)
        elif message.status or method == "ACK" or "CSeq" not in message.fields:
            return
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

    def register(self, request: sip.Received, sender: tuple[str, int]) -> sip.Message:
        number = user_of(request.fields["To"])
        self.contacts[number] = sender
        self.registrants[number] = self.registrants.get(number, set()) | {sender[0]}
        response = sip.response("200 OK", request.fields)
        response.headers |= {"Contact": request.fields.get("Contact", ""), "Expires": str(EXPIRES)}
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
        method = method_of(request)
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
