"""Scripted phones and carriers. One thread carries all calls that run at the same time."""

import asyncio
import contextlib
import itertools
import re
import ssl
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from dataclasses import dataclass, field

import sip
from audio import Audio, Voice, bound, waiting
from rack import TIMEOUT, Failure

ECHO = "600"
ANSWERS = {"sendrecv": "sendrecv", "sendonly": "recvonly", "recvonly": "sendonly", "inactive": "inactive"}
# Seconds between the starts of calls. It is no multiple of the packet interval, so that their
# packets spread.
STAGGER = 0.023
AUDIO_PORTS = itertools.cycle(range(22000, 30000, 2))


def in_uri(address: str) -> str:
    return f"[{address}]" if ":" in address else address


def values(message: sip.Received, name: str) -> list[str]:
    return re.findall(rf"(?mi)^{name}: *(.*?)\r", message.text)


class Peer:
    """A phone, or without a password a carrier. It has one call at a time, and answers at once."""

    def __init__(self, system: str, account: str, address: str, password: str | None, port: int = 5060) -> None:
        self.system = system
        self.account = account
        self.address = address
        self.password = password
        self.port = port
        self.transport = "udp"
        self.voice = Voice()
        # Further lines of its SDP.
        self.attributes: list[str] = []
        # Each digest response that it has sent.
        self.proofs: list[str] = []
        self.numbers = itertools.count(1)
        self.finals: dict[str, asyncio.Future[sip.Received]] = {}
        self.responses: dict[tuple[str, str], sip.Message] = {}
        self.dialog: dict[str, str] = {}
        self.remote = ""

    @contextlib.asynccontextmanager
    async def switched_on(self) -> AsyncIterator[None]:
        loop = asyncio.get_running_loop()
        with contextlib.ExitStack() as undo:
            self.audio = undo.enter_context(contextlib.closing(Audio(self.address, next(AUDIO_PORTS), self.voice)))
            if self.transport == "tls":
                # The server has signed its certificate itself.
                tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                tls.check_hostname = False
                tls.verify_mode = ssl.CERT_NONE
                reader, writer = await asyncio.open_connection(self.system, 5061, ssl=tls, local_addr=(self.address, 0))
                undo.callback(writer.transport.abort)
                undo.callback(loop.create_task(self.read_stream(reader)).cancel)
                self.port = writer.get_extra_info("sockname")[1]
                self.send = lambda message: writer.write(bytes(message))
            else:
                wire = undo.enter_context(bound(self.address, self.port))
                loop.add_reader(wire, lambda: [self.receive(sip.Received(data)) for data in waiting(wire)])
                undo.callback(loop.remove_reader, wire)
                self.send = lambda message: wire.sendto(bytes(message), (self.system, 5060))
            yield

    async def read_stream(self, reader: asyncio.StreamReader) -> None:
        with contextlib.suppress(asyncio.IncompleteReadError):
            while head := await reader.readuntil(b"\r\n\r\n"):
                body = await reader.readexactly(int(sip.Received(head).fields.get("Content-Length", 0)))
                self.receive(sip.Received(head + body))

    def receive(self, message: sip.Received) -> None:
        if "CSeq" not in message.fields or message.text.startswith("ACK "):
            return
        if not message.status:
            key = (message.fields["Call-ID"], message.fields["CSeq"])
            if key not in self.responses:
                self.responses[key] = self.respond(message)
            self.send(self.responses[key])
        elif 200 <= message.status and (final := self.finals.pop(message.fields["CSeq"], None)):
            final.set_result(message)

    def respond(self, message: sip.Received) -> sip.Message:
        answer = sip.response("200 OK", message.fields)
        routes = values(message, "Record-Route")
        answer.headers["Via"] = ", ".join(values(message, "Via"))
        if message.text.startswith("INVITE "):
            our_headers = self.request("INVITE").headers
            answer.headers |= {name: our_headers[name] for name in ("Contact", "User-Agent")}
            answer.more = [("Record-Route", route) for route in routes]
            if not message.tag():
                self.enter_dialog(message, answer.headers["To"], message.fields["From"], routes)
                ringing = sip.Message("SIP/2.0 180 Ringing", answer.headers)
                ringing.more = answer.more
                self.send(ringing)
            self.describe(answer, self.follow(message))
        return answer

    def enter_dialog(self, message: sip.Received, local: str, other: str, routes: list[str]) -> None:
        self.remote = re.findall("<(.*?)>", message.fields["Contact"])[0]
        self.dialog = {"From": local, "To": other, "Call-ID": message.fields["Call-ID"]} | ({"Route": ", ".join(routes)} if routes else {})

    def describe(self, message: sip.Message, mode: str) -> None:
        """Adds SDP to the message. `mode` is a direction, or `fax`."""
        here = f"IN IP{6 if ':' in self.address else 4} {self.address}"
        media = [f"m=audio {self.audio.port} RTP/AVP 0 13 101", "a=rtpmap:0 PCMU/8000", "a=rtpmap:101 telephone-event/8000", f"a={mode}"]
        if mode == "fax":
            media = [f"m=image {self.audio.port} udptl t38", "a=T38FaxVersion:0", "a=T38MaxBitRate:14400", "a=T38FaxMaxDatagram:400",
                     "a=T38FaxRateManagement:transferredTCF", "a=T38FaxUdpEC:t38UDPRedundancy"]
        message.headers["Content-Type"] = "application/sdp"
        message.body = "\r\n".join(["v=0", f"o=- 1 {time.monotonic_ns() // 10**6 % 2**31} {here}", "s=-", f"c={here}", "t=0 0",
                                    *media, *self.attributes, ""])

    def follow(self, message: sip.Received) -> str:
        """Sends as the other side's SDP asks, and returns the mode that answers it."""
        if not (media := re.search(r"m=(audio|image) ([1-9]\d*)", message.text)):
            self.audio.may_send = self.audio.is_fax = False
            return "inactive"
        kind, port = media.groups()
        mode = next((answer for offer, answer in ANSWERS.items() if f"a={offer}" in message.text), "sendrecv")
        self.audio.target = (self.system, int(port))
        self.audio.may_send = "send" in mode
        self.audio.is_fax = kind == "image"
        return "fax" if self.audio.is_fax else mode

    def request(self, method: str, to: str | None = None) -> sip.Message:
        made = sip.request(method, self.account, (in_uri(self.address), self.port), in_uri(self.system), self.transport, to)
        if not self.password:
            made.headers["User-Agent"] = "Carrier SBC 4.2"
        return made

    def in_dialog(self, method: str) -> sip.Message:
        return sip.Message(f"{method} {self.remote} SIP/2.0", self.request(method).headers | self.dialog)

    async def transact(self, message: sip.Message) -> sip.Received:
        method = message.first.split()[0]
        number = next(self.numbers)
        message.headers |= {"CSeq": f"{number} {method}", "Via": self.request(method).headers["Via"]}
        final = self.finals[message.headers["CSeq"]] = asyncio.get_running_loop().create_future()
        for _ in range(TIMEOUT // 4):
            self.send(message)
            if (await asyncio.wait([final], timeout=2))[0]:
                break
        else:
            raise Failure(f"{self.account} at {self.address} got no response to `{message.first}`")
        if method == "INVITE":
            self.acknowledge(message, final.result(), number)
        return final.result()

    def acknowledge(self, invite: sip.Message, message: sip.Received, number: int) -> None:
        if message.status == 200:
            if ";tag=" not in invite.headers["To"]:
                self.enter_dialog(message, message.fields["From"], message.fields["To"], values(message, "Record-Route")[::-1])
            self.follow(message)
            ack = self.in_dialog("ACK")
        else:
            kept = {name: invite.headers[name] for name in ("Via", "Max-Forwards", "From", "Call-ID")}
            ack = sip.Message(invite.first.replace("INVITE", "ACK"), kept | {"To": message.fields["To"]})
        ack.headers["CSeq"] = f"{number} ACK"
        self.send(ack)

    async def ask(self, message: sip.Message) -> int:
        response = await self.transact(message)
        if self.password and (challenge := response.challenge()):
            parameters = sip.digest(message, self.account, self.password, challenge)
            self.proofs.append(parameters["response"])
            message.headers[challenge.header] = sip.credentials(parameters)
            response = await self.transact(message)
        return response.status

    async def register(self) -> int:
        message = self.request("REGISTER")
        message.headers["Expires"] = "3600"
        return await self.ask(message)

    async def change(self, mode: str) -> None:
        self.describe(invite := self.in_dialog("INVITE"), mode)
        if (status := await self.ask(invite)) != 200:
            raise Failure(f"{self.system} has refused the change to {mode} with {status}")


@dataclass
class Call:
    caller: Peer
    # A peer, or a number at which no scripted one answers.
    callee: Peer | str
    seconds: int = 8
    # What happens while they talk.
    during: Callable[["Call"], Awaitable[None]] | None = None
    callee_hangs_up: bool = False
    # The fault or feature that the call has, and the verdict that is right for it.
    kind: str = "plain"
    blame: str | None = None
    call_id: str = field(default_factory=sip.token)
    status: int = 0

    @property
    def peers(self) -> list[Peer]:
        return [peer for peer in (self.caller, self.callee) if isinstance(peer, Peer)]

    @property
    def number(self) -> str:
        return self.callee.account if isinstance(self.callee, Peer) else self.callee

    async def run(self, delay: float) -> None:
        await asyncio.sleep(delay)
        invite = self.caller.request("INVITE", self.number)
        invite.headers["Call-ID"] = self.call_id
        self.caller.describe(invite, "sendrecv")
        self.status = await self.caller.ask(invite)
        if self.status == 200:
            await asyncio.gather(*(peer.audio.talk(self.seconds) for peer in self.peers), *([self.during(self)] if self.during else []))
            ender = self.peers[self.callee_hangs_up]
            await ender.ask(ender.in_dialog("BYE"))
        elif isinstance(self.callee, Peer):
            raise Failure(f"{self.caller.system} has refused the call of {self.caller.account} to {self.number} with {self.status}")


def register(peer: Peer) -> int:
    async def once() -> int:
        async with peer.switched_on():
            return await peer.register()

    return asyncio.run(once())


def place(calls: Iterable[Call]) -> list[Call]:
    """Registers the phones, and makes all calls at once."""
    async def together() -> None:
        async with contextlib.AsyncExitStack() as undo:
            for peer in (peer for call in made for peer in call.peers):
                await undo.enter_async_context(peer.switched_on())
                if peer.password and (status := await peer.register()) != 200:
                    raise Failure(f"{peer.system} has refused the account {peer.account} with {status}")
            await asyncio.gather(*(call.run(STAGGER * index) for index, call in enumerate(made)))
            # The other leg's BYE is still to be answered.
            await asyncio.sleep(0.3)

    made = list(calls)
    asyncio.run(together())
    return made
