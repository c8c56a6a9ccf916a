"""One port of a phone or a carrier, with its transport to a telephone system: UDP, TCP or TLS."""

import asyncio
import contextlib
import socket
import ssl
import struct
from collections.abc import Callable
from typing import Self

from labs.harness import audio, sip

PORTS = {"udp": 5060, "tcp": 5060, "tls": 5061}
# A gateway's port needs room for the answers to all its accounts. Kamailio refuses a registration with 400 if it is
# still repeated 20 s after its success.
BUFFER = 8 << 20
SO_RCVBUFFORCE = 33
# The age in seconds up to which a connection counts as new.
EARLY = 8


def in_uri(address: str) -> str:
    return f"[{address}]" if ":" in address else address


class Line(asyncio.Protocol):
    """Several accounts can use it at the same time, over UDP also for several systems."""

    def __init__(self, address: str, system: str, transport: str = "udp", port: int = 0) -> None:
        self.system = system
        self.transport = transport
        self.loop = asyncio.get_running_loop()
        kind = socket.SOCK_DGRAM if transport == "udp" else socket.SOCK_STREAM
        self.socket = socket.socket(audio.family_of(address), kind)
        self.socket.setblocking(False)
        # The root of a container may not do this.
        with contextlib.suppress(PermissionError):
            self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, BUFFER)
        if transport == "udp":
            self.loop.add_reader(self.socket, self.read_datagrams)
        else:
            # A reset frees the port at once, also when the host drops all that comes from it.
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind((address, port))
        self.source: tuple[str, int] = self.socket.getsockname()[:2]
        # The first and the longest pause between retransmissions, in seconds. These are T1 and T2 of RFC 3261.
        self.pauses = (0.5, 4.0)
        # The final responses that `exchange` waits for, by Call-ID and CSeq.
        self.awaited: dict[tuple[str, str], asyncio.Future[sip.Received]] = {}
        # It gets each message that arrives. The next three belong to `attend`.
        self.listener: Callable[[sip.Received], object] = self.attend
        self.answers: asyncio.Queue[sip.Received] = asyncio.Queue()
        self.rings = asyncio.Event()
        self.asked = asyncio.Event()
        self.stream: asyncio.Transport | None = None
        self.framer = sip.Framer()
        self.connecting = asyncio.Lock()
        self.is_connected = False
        self.opened_at = 0.0
        self.ended_early = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        if self.stream:
            self.stream.abort()
        # During a handshake the socket belongs to asyncio, which closes it when that is cancelled.
        elif not self.is_connected and self.socket.fileno() >= 0:
            self.loop.remove_reader(self.socket)
            self.loop.remove_writer(self.socket)
            self.socket.close()

    async def connect(self) -> None:
        async with self.connecting:
            if self.transport == "udp" or self.stream:
                return
            context = None
            if self.transport == "tls":
                # The system has signed its certificate itself.
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                context.check_hostname = False
                context.verify_mode = ssl.CERT_NONE
            await self.loop.sock_connect(self.socket, (self.system, PORTS[self.transport]))
            self.is_connected = True
            self.opened_at = self.loop.time()
            self.stream, _ = await self.loop.create_connection(
                lambda: self, sock=self.socket, ssl=context, server_hostname="" if context else None
            )

    def connection_lost(self, _error: Exception | None) -> None:
        self.ended_early = self.loop.time() < self.opened_at + EARLY

    def read_datagrams(self) -> None:
        # One datagram for each turn of a busy loop would be too few for a gateway.
        for data in audio.waiting(self.socket):
            self.take(sip.Received(data))

    def data_received(self, data: bytes) -> None:
        for message in self.framer.feed(data):
            self.take(message)

    def take(self, message: sip.Received) -> None:
        awaited = self.awaited.get(message.transaction())
        if awaited and not awaited.done() and message.status >= 200:
            awaited.set_result(message)
        self.listener(message)

    def attend(self, message: sip.Received) -> None:
        """Accepts each request, and puts the final responses that nobody awaits into `answers`."""
        if message.status == 180:
            self.rings.set()
        elif message.status >= 200 and message.transaction() not in self.awaited:
            self.answers.put_nowait(message)
        elif not message.status and "CSeq" in message.fields and message.method != "ACK":
            self.write(bytes(self.acceptance_of(message)))
            self.asked.set()

    def acceptance_of(self, request: sip.Received) -> sip.Message:
        response = sip.response("200 OK", request.fields)
        if request.method == "INVITE":
            address, port = self.source
            response.headers["Contact"] = f"<sip:{address}:{port}>"
            sip.offer(response, address)
        return response

    def write(self, data: bytes, system: str = "") -> None:
        if self.transport == "udp":
            audio.send(self.socket, data, (system or self.system, PORTS["udp"]))
        elif self.stream and not self.stream.is_closing():
            self.stream.write(data)

    def request(self, method: str, user: str, to: str | None = None, system: str = "") -> sip.Message:
        address, port = self.source
        return sip.request(method, user, (in_uri(address), port), in_uri(system or self.system), self.transport, to)

    async def exchange(
        self, request: sip.Message, seconds: float, system: str = "", repeats: bool = True
    ) -> sip.Received | None:
        """The final response to a request, or None. Over UDP the request is repeated, as a phone does."""
        transaction = (request.headers["Call-ID"], request.headers["CSeq"])
        final = self.loop.create_future()
        self.awaited[transaction] = final
        pause, longest_pause = self.pauses
        with contextlib.suppress(OSError):
            async with asyncio.timeout(seconds):
                await self.connect()
                while not final.done():
                    self.write(bytes(request), system)
                    await asyncio.wait([final], timeout=pause if repeats and self.transport == "udp" else None)
                    pause = min(2 * pause, longest_pause)
        del self.awaited[transaction]
        return final.result() if final.done() else None
