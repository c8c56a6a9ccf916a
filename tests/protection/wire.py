"""Transports to a telephone system: UDP, TCP, TLS, and raw IP packets."""

import asyncio
import contextlib
import functools
import itertools
import re
import socket
import ssl
import struct

import sip

PORTS = {"udp": 5060, "tcp": 5060, "tls": 5061}
LARGEST_FRAGMENT = 1464
# After this many other fragments from its sender, Linux discards an incomplete packet.
UNFINISHED = 64
packet_ids = itertools.cycle(range(1, 65536))


@functools.cache
def raw_socket():
    return socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)


def send_raw(source, system, data, shape="whole"):
    """Sends a datagram from any address and port, whole or in fragments."""
    datagram = struct.pack("!HHHH", source[1], PORTS["udp"], 8 + len(data), 0) + data
    half = len(datagram) // 16 * 8
    starts = {"whole": [0], "ip-options": [0], "small-fragments": range(0, len(datagram), 48),
              "header-fragment": [0, 8]}.get(shape, [0, half])
    cuts = {*starts, *range(0, len(datagram), LARGEST_FRAGMENT), len(datagram)}
    number = next(packet_ids)
    pieces = [(number, start, datagram[start:end]) for start, end in itertools.pairwise(sorted(cuts))]
    options = b"\1\1\1\0" if shape == "ip-options" else b""
    addresses = socket.inet_aton(source[0]) + socket.inet_aton(system)
    for number, start, piece in arrange(pieces, shape):
        flags_and_offset = start // 8 | (0x2000 if start + len(piece) < len(datagram) else 0)
        # The kernel fills in the length and the checksum.
        header = struct.pack("!BBHHHBBH", 0x45 + len(options) // 4, 0, 0, number, flags_and_offset, 64, 17, 0)
        raw_socket().sendto(header + addresses + options + piece, (system, 0))


def arrange(pieces, shape):
    """The fragments in the order of sending, among others that Linux throws away."""
    (number, _, first) = pieces[0]
    rest = pieces[1:]
    blank = (number, 0, bytes(len(first)))
    count = UNFINISHED if shape in ("after-unfinished", "after-abandoned") else 0
    unfinished = [(next(packet_ids), 0, bytes(8)) for _ in range(count)]
    return {"reversed-fragments": pieces[::-1], "repeated-fragment": [pieces[0], *pieces],
            "changed-fragment": [pieces[0], blank, *rest], "uneven-fragment": [(number, 0, first + b"abc"), *rest],
            "after-overlap": [blank, (number, 8, bytes(len(first))), *pieces],
            "after-unfinished": unfinished + pieces, "after-abandoned": [blank, *unfinished, *pieces],
            }.get(shape, pieces)


class Line(asyncio.Protocol):
    """One port of a source. It keeps the final answers, and answers requests with 200."""

    def __init__(self, address, system, transport="udp", port=0):
        self.system = system
        self.transport = transport
        self.socket = socket.socket(type=socket.SOCK_DGRAM if transport == "udp" else socket.SOCK_STREAM)
        self.socket.setblocking(False)
        if transport != "udp":
            # A reset frees the port at once, also when the host drops all that comes from it.
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind((address, port))
        self.source = self.socket.getsockname()
        self.answers = asyncio.Queue()
        self.asked = asyncio.Event()
        self.stream = None
        self.unread = b""
        self.is_connected = False
        self.loop = asyncio.get_running_loop()
        if transport == "udp":
            self.loop.add_reader(self.socket, lambda: self.take(self.socket.recv(65535)))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        if self.stream:
            self.stream.abort()
        # During a handshake the socket belongs to asyncio, which closes it when that is cancelled.
        elif not self.is_connected and self.socket.fileno() >= 0:
            self.loop.remove_reader(self.socket)
            self.loop.remove_writer(self.socket)
            self.socket.close()

    async def connect(self):
        if self.transport == "udp" or self.stream:
            return
        context = None
        if self.transport == "tls":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        await self.loop.sock_connect(self.socket, (self.system, PORTS[self.transport]))
        self.is_connected = True
        self.stream, _ = await self.loop.create_connection(
            lambda: self, sock=self.socket, ssl=context, server_hostname="" if context else None)

    def data_received(self, data):
        self.unread += data
        while end := re.search(rb"\r?\n\r?\n", self.unread.lstrip()):
            self.unread = self.unread.lstrip()
            length = re.search(rb"\nContent-Length: *(\d+)", self.unread[:end.end()])
            size = end.end() + (int(length[1]) if length else 0)
            if len(self.unread) < size:
                return
            self.take(self.unread[:size])
            self.unread = self.unread[size:]

    def take(self, data):
        message = sip.Received(data)
        if message.status >= 200:
            self.answers.put_nowait(message)
        elif not message.status and "CSeq" in message.fields:
            self.write(bytes(sip.response("200 OK", message.fields)))
            self.asked.set()

    def write(self, data):
        if self.transport == "udp":
            self.socket.sendto(data, (self.system, PORTS["udp"]))
        elif not self.stream.is_closing():
            self.stream.write(data)

    async def send(self, messages, shape="whole"):
        await self.connect()
        if self.transport == "udp":
            for data in messages:
                if shape == "whole":
                    self.write(data)
                else:
                    send_raw(self.source, self.system, data, shape)
            return
        data = b"".join(messages)
        starts = {"whole": [0], "small-segments": range(0, len(data), 48), "first-byte-apart": [0, 1],
                  "last-byte-apart": [0, len(data) - 1]}.get(shape, [0, len(data) // 2])
        for start, end in itertools.pairwise([*starts, len(data)]):
            self.write(data[start:end])

    def request(self, method, user, to=None):
        return sip.request(method, user, self.source, self.system, self.transport, to)

    async def exchange(self, message, seconds):
        """The answer to a request, or None. Over UDP the request is repeated, as a phone does."""
        async def answer():
            while True:
                response = await self.answers.get()
                if all(response.fields.get(name) == message.headers[name] for name in ("Call-ID", "CSeq")):
                    return response

        with contextlib.suppress(OSError):
            async with asyncio.timeout(seconds):
                while True:
                    await self.send([bytes(message)])
                    with contextlib.suppress(TimeoutError):
                        return await asyncio.wait_for(answer(), 1 if self.transport == "udp" else None)
        return None

    async def register(self, user, seconds, password=None, change=lambda message: None):
        """Registers as a phone does. Returns the last status, or 0 without an answer."""
        first = self.request("REGISTER", user)
        second = self.request("REGISTER", user)
        second.headers |= {name: first.headers[name] for name in ("From", "Call-ID")} | {"CSeq": "2 REGISTER"}
        change(first)
        change(second)
        response = await self.exchange(first, seconds)
        if challenge := response and response.challenge():
            parameters = sip.digest(second, user, password or sip.password_of(user), challenge)
            second.more.append((challenge.header, sip.credentials(parameters)))
            response = await self.exchange(second, seconds)
        return response.status if response else 0
