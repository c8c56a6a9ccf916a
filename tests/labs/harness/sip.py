"""The parts of SIP messages and digest credentials that the tests need."""

import hashlib
import re
import secrets
from collections.abc import Iterator
from dataclasses import dataclass

COMPACT = {"Via": "v", "From": "f", "To": "t", "Call-ID": "i", "Contact": "m", "Content-Length": "l"}
UNQUOTED = ("algorithm", "qop", "nc")


def token():
    return secrets.token_hex(6)


def password_of(account):
    return f"Kx7-{account}-vQ"


@dataclass
class Challenge:
    realm: str
    nonce: str
    header: str = "Authorization"
    has_qop: bool = True


class Message:
    """A message to send. `headers` keeps its order; `more` follows it and may repeat a name."""

    def __init__(self, first, headers, body=""):
        self.first = first
        self.headers = headers
        self.more = []
        self.body = body

    def fields(self):
        return [*self.headers.items(), *self.more, ("Content-Length", str(len(self.body)))]

    def __bytes__(self):
        lines = [self.first, *(f"{name}: {value}" for name, value in self.fields())]
        return "\r\n".join([*lines, "", self.body]).encode()


def request(method, user, source, system, transport="udp", to=None):
    """A request as a desk phone writes it."""
    here = f"{source[0]}:{source[1]}"
    uri = f"sip:{system}" if method == "REGISTER" else f"sip:{to or user}@{system}"
    return Message(
        f"{method} {uri} SIP/2.0",
        {
            "Via": f"SIP/2.0/{transport.upper()} {here};rport;branch=z9hG4bK{token()}",
            "Max-Forwards": "70",
            "From": f"<sip:{user}@{system}>;tag=t{token()}",
            "To": f"<sip:{to or user}@{system}>",
            "Call-ID": token(),
            "CSeq": f"1 {method}",
            "Contact": f"<sip:{user}@{here};transport={transport}>",
            "User-Agent": "Tischtelefon 7.1",
        },
    )


def response(status, fields):
    """An answer to the request with these fields."""
    headers = {name: fields.get(name, "") for name in ("Via", "From", "To", "Call-ID", "CSeq")}
    if ";tag=" not in headers["To"]:
        headers["To"] += f";tag=t{token()}"
    return Message(f"SIP/2.0 {status}", headers)


def following(invite, method, answer=None):
    """The ACK or the BYE for an answer to an INVITE, or the CANCEL while it has none."""
    headers = {name: invite.headers[name] for name in ("Via", "Max-Forwards", "From", "To", "Call-ID", "User-Agent")}
    number = int(invite.headers["CSeq"].split()[0])
    headers["CSeq"] = f"{number + 1 if method == 'BYE' else number} {method}"
    if answer:
        headers["To"] = answer.fields["To"]
    # A CANCEL and the ACK of a refusal belong to the transaction of the INVITE. The others begin their own.
    if answer and answer.status < 300:
        headers["Via"] = re.sub(r"branch=\w+", f"branch=z9hG4bK{token()}", headers["Via"])
    return Message(invite.first.replace("INVITE", method), headers)


def offer(message, address, port=4000):
    """Adds an SDP body for PCMU."""
    lines = ["v=0", f"o=- 1 1 IN IP4 {address}", "s=-", f"c=IN IP4 {address}", "t=0 0", f"m=audio {port} RTP/AVP 0"]
    message.headers["Content-Type"] = "application/sdp"
    message.body = "".join(f"{line}\r\n" for line in lines)


def digest(message, user, password, challenge, count=1, uri=None):
    """The parameters of credentials for a request."""

    def md5(*parts):
        return hashlib.md5(":".join(parts).encode()).hexdigest()

    method, target, _ = message.first.split()
    parameters = {"username": user, "realm": challenge.realm, "nonce": challenge.nonce, "uri": uri or target}
    counted = {"nc": f"{count:08x}", "cnonce": token(), "qop": "auth"} if challenge.has_qop else {}
    secret = md5(user, challenge.realm, password)
    parameters["response"] = md5(secret, challenge.nonce, *counted.values(), md5(method, parameters["uri"]))
    return parameters | {"algorithm": "MD5"} | counted


def credentials(parameters, bare=UNQUOTED, comma=", ", equals="="):
    pairs = (name + equals + (value if name.lower() in bare else f'"{value}"') for name, value in parameters.items())
    return "Digest " + comma.join(pairs)


def sign(message, user, password, challenge, count=1):
    """Adds the credentials that a challenge asks for."""
    message.more.append((challenge.header, credentials(digest(message, user, password, challenge, count))))


class Received:
    """A message of the server. `status` is 0 in a request, and `method` is empty in a response."""

    def __init__(self, data):
        self.text = data.decode(errors="replace")
        first, *lines = self.text.partition("\r\n\r\n")[0].splitlines() or [""]
        self.status = int(first[8:11]) if first.startswith("SIP/2.0 ") else 0
        self.method = "" if self.status else first.partition(" ")[0]
        pairs = (line.partition(":") for line in reversed(lines))
        self.fields = {name: value.strip() for name, _, value in pairs}

    def challenge(self):
        for asks, header in (("WWW", "Authorization"), ("Proxy", "Proxy-Authorization")):
            parameters = dict(re.findall(r'(\w+)="([^"]*)"', self.fields.get(f"{asks}-Authenticate", "")))
            if "nonce" in parameters:
                return Challenge(parameters["realm"], parameters["nonce"], header, "qop" in parameters)
        return None

    def refuses(self):
        """Whether the password was wrong. `stale` says that only the nonce was."""
        return self.status in (401, 403, 407) and "stale=true" not in self.text.lower()

    def tag(self):
        return self.fields.get("To", "").partition(";tag=")[2]

    def transaction(self) -> tuple[str, str]:
        return self.fields.get("Call-ID", ""), self.fields.get("CSeq", "")

    def values(self, name: str) -> list[str]:
        """All headers of this name."""
        return re.findall(rf"(?mi)^{name}: *(.*?)\r", self.text)


class Framer:
    """Cuts the bytes of a connection into messages."""

    def __init__(self) -> None:
        self.unread = b""

    def feed(self, data: bytes) -> Iterator[Received]:
        # Empty lines between messages keep the connection alive.
        self.unread = (self.unread + data).lstrip()
        while end := re.search(rb"\r?\n\r?\n", self.unread):
            size = end.end() + int(Received(self.unread[: end.end()]).fields.get("Content-Length", 0))
            if len(self.unread) < size:
                return
            message = Received(self.unread[:size])
            self.unread = self.unread[size:].lstrip()
            yield message
