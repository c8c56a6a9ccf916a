"""One port of a source, with its transport to a telephone system: UDP, TCP or TLS."""

import asyncio
import contextlib
import itertools
import re
import socket
import ssl
import struct
from typing import Self

from labs.harness import sip
from labs.protection.datagrams import send_raw

PORTS = {"udp": 5060, "tcp": 5060, "tls": 5061}
# A gateway's port needs room for the answers to all its accounts. Kamailio refuses a registration with 400 if it is
# still repeated 20 s after its success.
BUFFER = 8 << 20
SO_RCVBUFFORCE = 33
# The age in seconds up to which a connection counts as new.
EARLY = 8
# The first and the longest pause between retransmissions, as in RFC 3261.
T1 = 0.5
T2 = 4


class Line(asyncio.Protocol):
    """Several accounts can use it at the same time, over UDP also for several systems. It accepts each request."""

    def __init__(self, address: str, system: str, transport: str = "udp", port: int = 0) -> None:
        self.system = system
        self.transport = transport
        self.loop = asyncio.get_running_loop()
        self.socket = socket.socket(type=socket.SOCK_DGRAM if transport == "udp" else socket.SOCK_STREAM)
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
        self.source = self.socket.getsockname()
        # The answers that `exchange` waits for, by Call-ID and CSeq. Other final answers go to `answers`.
        self.awaited: dict[tuple[str, str], asyncio.Future[sip.Received]] = {}
        self.answers: asyncio.Queue[sip.Received] = asyncio.Queue()
        self.rings = asyncio.Event()
        self.asked = asyncio.Event()
        self.accepts_requests = True
        self.stream: asyncio.Transport | None = None
        self.unread = b""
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
        with contextlib.suppress(BlockingIOError):
            while True:
                self.take(sip.Received(self.socket.recv(65535)))

    def data_received(self, data: bytes) -> None:
        self.unread += data
        while end := re.search(rb"\r?\n\r?\n", self.unread.lstrip()):
            self.unread = self.unread.lstrip()
            length = re.search(rb"\nContent-Length: *(\d+)", self.unread[: end.end()])
            size = end.end() + (int(length[1]) if length else 0)
            if len(self.unread) < size:
                return
            self.take(sip.Received(self.unread[:size]))
            self.unread = self.unread[size:]

    def take(self, message: sip.Received) -> None:
        sequence = message.fields.get("CSeq", "")
        if message.status == 180:
            self.rings.set()
        elif message.status >= 200:
            awaited = self.awaited.get((message.fields.get("Call-ID", ""), sequence))
            if not awaited:
                self.answers.put_nowait(message)
            elif not awaited.done():
                awaited.set_result(message)
        elif not message.status and sequence and not sequence.endswith("ACK") and self.accepts_requests:
            self.write(bytes(self.answer(message)))
            self.asked.set()

    def answer(self, request: sip.Received) -> sip.Message:
        response = sip.response("200 OK", request.fields)
        if request.text.startswith("INVITE"):
            address, port = self.source
            response.headers["Contact"] = f"<sip:{address}:{port}>"
            sip.offer(response, address)
        return response

    def write(self, data: bytes, system: str | None = None) -> None:
        if self.transport == "udp":
            self.socket.sendto(data, (system or self.system, PORTS["udp"]))
        elif self.stream and not self.stream.is_closing():
            self.stream.write(data)

    async def send(self, messages: list[bytes], shape: str) -> None:
        """Sends messages at once, whole or in the fragments or segments that `shape` names."""
        await self.connect()
        if self.transport == "udp":
            for data in messages:
                if shape == "whole":
                    self.write(data)
                else:
                    send_raw(self.source, self.system, data, shape)
            return
        data = b"".join(messages)
        starts = {
            "whole": [0],
            "halves": [0, len(data) // 2],
            "small-segments": list(range(0, len(data), 48)),
            "first-byte-apart": [0, 1],
            "last-byte-apart": [0, len(data) - 1],
        }[shape]
        for start, end in itertools.pairwise([*starts, len(data)]):
            self.write(data[start:end])

    def request(self, method: str, user: str, to: str | None = None) -> sip.Message:
        return sip.request(method, user, self.source, self.system, self.transport, to)

    async def exchange(
        self, request: sip.Message, seconds: float, system: str | None = None, repeats: bool = True
    ) -> sip.Received | None:
        """The final answer to a request, or None. Over UDP the request is repeated, as a phone does."""
        key = (request.headers["Call-ID"], request.headers["CSeq"])
        answer = self.loop.create_future()
        self.awaited[key] = answer
        pause = T1
        with contextlib.suppress(OSError):
            async with asyncio.timeout(seconds):
                await self.connect()
                while not answer.done():
                    self.write(bytes(request), system)
                    await asyncio.wait([answer], timeout=pause if repeats and self.transport == "udp" else None)
                    pause = min(2 * pause, T2)
        del self.awaited[key]
        return answer.result() if answer.done() else None
