"""Phones that try a server from a telephone template. Each command prints what it has found.

phone.py SERVER udp|tcp|tls register NUMBER PASSWORD          the status of the registration
phone.py SERVER udp|tcp|tls call NUMBER PASSWORD DIALLED      the status, and whether audio came back
phone.py SERVER udp|tcp|tls record NUMBER PASSWORD DIALLED    speaks for some seconds, and hangs up
phone.py SERVER udp|tcp|tls pair NUMBER PASSWORD NUMBER PASSWORD    one phone calls the other
"""

import hashlib
import re
import secrets
import select
import socket
import ssl
import struct
import sys
from concurrent.futures import ThreadPoolExecutor

# The longest wait for a message, in seconds: far more than a loaded machine needs.
DEADLINE = 60
# One packet has 20 ms of audio.
PACKET_SECONDS = 0.02
VOICE = bytes(range(16, 96)) * 2


def header(message, name):
    return headers(message, name)[0]


def headers(message, name):
    return re.findall(rf"(?im)^{name}: *(.*?)\r$", message)


def md5(*parts):
    return hashlib.md5(":".join(parts).encode()).hexdigest()


def status_of(response):
    return int(response.split()[1])


class Phone:
    def __init__(self, server, transport, number, password):
        self.transport = transport
        self.number = number
        self.password = password
        family = socket.AF_INET6 if ":" in server else socket.AF_INET
        self.sip = socket.socket(family, socket.SOCK_DGRAM if transport == "udp" else socket.SOCK_STREAM)
        self.sip.settimeout(DEADLINE)
        self.sip.connect((server, 5061 if transport == "tls" else 5060))
        if transport == "tls":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            # The server's certificate is self-signed.
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
            self.sip = context.wrap_socket(self.sip)
        self.address, port = self.sip.getsockname()[:2]
        in_uri = "[{}]".format if ":" in server else str
        self.domain = in_uri(server)
        self.at = f"{in_uri(self.address)}:{port}"
        self.contact = f"Contact: <sip:{number}@{self.at};transport={transport}>"
        self.rtp = socket.socket(family, socket.SOCK_DGRAM)
        self.rtp.bind((self.address, 0))
        self.unread = ""
        self.sequence = 0
        self.call_id = ""

    def send(self, lines, body=""):
        kind = ["Content-Type: application/sdp"] if body else []
        self.sip.sendall("\r\n".join([*lines, *kind, f"Content-Length: {len(body)}", "", body]).encode())

    def receive(self, is_wanted):
        while True:
            head, blank, rest = self.unread.lstrip().partition("\r\n\r\n")
            length = int(header(head + blank, "Content-Length")) if blank else None
            if length is None or len(rest) < length:
                self.unread += self.sip.recv(65535).decode() or sys.exit("the server has closed the connection")
                continue
            message = head + blank + rest[:length]
            self.unread = rest[length:]
            if is_wanted(message):
                return message

    def request(self, method, uri, to, branch, more):
        return [
            f"{method} {uri} SIP/2.0",
            f"Via: SIP/2.0/{self.transport.upper()} {self.at};rport;branch=z9hG4bK{branch}",
            "Max-Forwards: 70",
            f"From: <sip:{self.number}@{self.domain}>;tag={self.call_id[:8]}",
            f"To: {to}",
            f"Call-ID: {self.call_id}",
            f"CSeq: {self.sequence} {method}",
            self.contact,
            *more,
        ]

    def transact(self, method, uri, to, more=(), body=""):
        self.sequence += 1
        branch = secrets.token_hex(8)
        self.send(self.request(method, uri, to, branch, more), body)
        response = self.receive(lambda it: it.startswith("SIP/") and branch in it and status_of(it) >= 200)
        if method == "INVITE" and status_of(response) >= 300:
            self.send(self.request("ACK", uri, header(response, "To"), branch, []))
        return response

    def authenticate(self, method, uri, to, body=""):
        self.call_id = secrets.token_hex(12)
        challenge = self.transact(method, uri, to, body=body)
        assert status_of(challenge) in (401, 407), f"no password was asked for: {challenge}"
        parameters = dict(re.findall(r'(\w+)="([^"]*)"', header(challenge, "(?:WWW|Proxy)-Authenticate")))
        secret = md5(self.number, parameters["realm"], self.password)
        nonce = parameters["nonce"]
        answer = md5(secret, nonce, "00000001", "c1", "auth", md5(method, uri))
        name = "Authorization" if status_of(challenge) == 401 else "Proxy-Authorization"
        credentials = (
            f'{name}: Digest username="{self.number}", realm="{parameters["realm"]}", nonce="{nonce}", '
            f'uri="{uri}", response="{answer}", cnonce="c1", qop=auth, nc=00000001'
        )
        return self.transact(method, uri, to, [credentials], body)

    def register(self):
        return status_of(self.authenticate("REGISTER", f"sip:{self.domain}", f"<sip:{self.number}@{self.domain}>"))

    def sdp(self):
        address = f"IN IP{6 if ':' in self.address else 4} {self.address}"
        media = f"m=audio {self.rtp.getsockname()[1]} RTP/AVP 0"
        return "\r\n".join(["v=0", f"o=- 1 1 {address}", "s=-", f"c={address}", "t=0 0", media, ""])

    def speak(self, message, is_enough):
        """Sends audio to the address in the message's SDP, and returns the audio that arrives."""
        peer = re.findall(r"c=IN IP. (\S+)", message)[-1], int(re.search(r"m=audio (\d+)", message)[1])
        received = []
        for sent in range(int(DEADLINE / PACKET_SECONDS)):
            self.rtp.sendto(struct.pack("!BBHII", 0x80, 0, sent, sent * 160, 7) + VOICE, peer)
            # This wait only keeps the pace of real audio.
            select.select([], [], [], PACKET_SECONDS)
            while select.select([self.rtp], [], [], 0)[0]:
                received.append(self.rtp.recv(2048)[12:])
            if is_enough(sent, received):
                break
        return received

    def call(self, dialled, is_enough):
        uri = f"sip:{dialled}" if "@" in dialled else f"sip:{dialled}@{self.domain}"
        answer = self.authenticate("INVITE", uri, f"<{uri}>", self.sdp())
        if status_of(answer) != 200:
            return str(status_of(answer))
        target = re.search("<(.*)>", header(answer, "Contact"))[1]
        to = header(answer, "To")
        recorded = re.findall("<.*?>", ",".join(headers(answer, "Record-Route")))
        routes = [f"Route: {route}" for route in reversed(recorded)]
        self.send(self.request("ACK", target, to, secrets.token_hex(8), routes))
        received = self.speak(answer, is_enough)
        ended = status_of(self.transact("BYE", target, to, routes))
        return f"200 {'voice' if VOICE in received else 'other audio' if received else 'silence'} {ended}"

    def accept(self, request, body=""):
        copied = [f"{name}: {it}" for name in ("Via", "Record-Route", "From", "Call-ID", "CSeq") for it in headers(request, name)]
        to = header(request, "To").removesuffix(";tag=callee") + ";tag=callee"
        self.send(["SIP/2.0 200 OK", *copied, f"To: {to}", self.contact], body)

    def answer(self):
        invite = self.receive(lambda it: it.startswith("INVITE"))
        self.accept(invite, self.sdp())
        self.receive(lambda it: it.startswith("ACK"))
        # The callee speaks for longer than the caller listens.
        received = self.speak(invite, lambda sent, received: VOICE in received and sent >= 100)
        self.accept(self.receive(lambda it: it.startswith("BYE")))
        return "voice" if VOICE in received else "silence"


def has_heard_voice(_, received):
    return received.count(VOICE) >= 5


def main(server, transport, command, number, password, *rest):
    phone = Phone(server, transport, number, password)
    if command == "register":
        return phone.register()
    if command == "call":
        return phone.call(rest[0], has_heard_voice)
    if command == "record":
        return phone.call(rest[0], lambda sent, received: received and sent >= 150)
    callee = Phone(server, "udp", *rest)
    assert callee.register() == 200
    with ThreadPoolExecutor() as threads:
        answered = threads.submit(callee.answer)
        return f"{phone.call(callee.number, has_heard_voice)}, {answered.result()}"


print(main(*sys.argv[1:]))
