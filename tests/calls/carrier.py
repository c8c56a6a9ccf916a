"""A carrier that answers every call over UDP, TCP and TLS, and writes a bill."""

import asyncio
import contextlib
import ssl
import time
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from pathlib import Path

import sip
from audio import bound, waiting
from peers import values


@dataclass
class Item:
    number: str
    transport: str
    invite: sip.Received
    # The response that ends its ringing.
    final: sip.Message
    began: float
    answered: float | None = None
    ended: float | None = None


class Carrier:
    def __init__(self, address: str, certificate: Path) -> None:
        self.address = address
        self.certificate = certificate
        self.rings = 0.0
        self.bill: dict[str, Item] = {}

    @contextlib.asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        loop = asyncio.get_running_loop()
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.certificate)
        with bound(self.address, 5060) as wire:
            def read() -> None:
                for data in waiting(wire):
                    message = sip.Received(data)
                    host, _, port = message.fields["Via"].split()[1].partition(";")[0].partition(":")
                    self.receive(message, "udp", lambda message, to=(host, int(port or 5060)): wire.sendto(bytes(message), to))

            loop.add_reader(wire, read)
            async with (await asyncio.start_server(lambda *ends: self.read_stream("tcp", *ends), self.address, 5060),
                        await asyncio.start_server(lambda *ends: self.read_stream("tls", *ends), self.address, 5061, ssl=tls)):
                yield
            loop.remove_reader(wire)

    async def read_stream(self, transport: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(asyncio.IncompleteReadError, OSError, asyncio.CancelledError):
            while head := await reader.readuntil(b"\r\n\r\n"):
                body = await reader.readexactly(int(sip.Received(head).fields.get("Content-Length", 0)))
                self.receive(sip.Received(head + body), transport, lambda message: writer.write(bytes(message)))

    def receive(self, message: sip.Received, transport: str, send: Callable[[sip.Message], object]) -> None:
        method = message.text.partition(" ")[0]
        item = self.bill.get(message.fields.get("Call-ID", ""))
        if message.status or method == "ACK" or "CSeq" not in message.fields:
            return
        response = sip.response("200 OK", message.fields)
        if method == "INVITE" and not item:
            return self.ring(message, transport, send)
        if method == "INVITE":
            response = item.final if item.answered else sip.Message("SIP/2.0 100 Trying", response.headers)
        elif method == "CANCEL" and item and not item.answered and values(message, "Via") == values(item.invite, "Via"):
            item.ended = item.ended or time.monotonic()
            send(sip.Message("SIP/2.0 487 Request Terminated", item.final.headers))
        elif method == "BYE" and item and self.is_within(message, item):
            item.ended = item.ended or time.monotonic()
        elif method == "BYE":
            response.first = "SIP/2.0 481 Call Does Not Exist"
        return send(response)

    @staticmethod
    def is_within(message: sip.Received, item: Item) -> bool:
        tags = [[fields[name].partition(";tag=")[2] for name in ("From", "To")] for fields in (message.fields, item.final.headers)]
        numbers = [int(request.fields["CSeq"].split()[0]) for request in (item.invite, message)]
        return tags[0] == tags[1] and numbers[0] < numbers[1] and message.text.startswith("BYE sip:leg@")

    def ring(self, message: sip.Received, transport: str, send: Callable[[sip.Message], object]) -> None:
        final = sip.response("200 OK", message.fields)
        final.headers["Contact"] = f"<sip:leg@{self.address}:{5061 if transport == 'tls' else 5060};transport={transport}>"
        item = Item(message.text.split()[1].partition(":")[2].partition("@")[0], transport, message, final, time.monotonic())
        self.bill[message.fields["Call-ID"]] = item
        send(sip.Message("SIP/2.0 180 Ringing", dict(final.headers)))

        def answer() -> None:
            if not item.ended:
                here = f"IN IP4 {self.address}"
                final.headers["Content-Type"] = "application/sdp"
                item.answered = time.monotonic()
                final.body = f"v=0\r\no=- 1 1 {here}\r\ns=-\r\nc={here}\r\nt=0 0\r\nm=audio 40000 RTP/AVP 0\r\n"
                send(final)

        asyncio.get_running_loop().call_later(self.rings, answer)
