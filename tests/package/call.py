#!/usr/bin/env python3
"""`call.py ADDRESS` calls the echo of the reference guest, and sends it a numbered packet every 20 ms.

For each line of its input it waits for a fresh echo, and prints how many packets have come back and how many are lost.
At the end of its input it hangs up, and prints the answer's status.
"""

import hashlib
import itertools
import re
import secrets
import socket
import struct
import sys
import threading
from collections.abc import Callable
from contextlib import suppress

ACCOUNT = "104"
PASSWORD = "Kx7-104-vQ"
FRAME_SECONDS = 0.02
SAMPLES = 160
RTP_HEADER_BYTES = 12
# This many packets count as an echo.
AUDIBLE = 15
TIMEOUT_SECONDS = 60
REPEATS = 60


def md5(text: str) -> str:
    return hashlib.md5(text.encode()).hexdigest()


class Dialog:
    def __init__(self, server: str) -> None:
        self.link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.link.connect((server, 5060))
        self.link.settimeout(1)
        self.server = server
        self.uri = f"sip:600@{server}"
        self.id = secrets.token_hex(8)
        self.sequence = 0
        self.to = f"<{self.uri}>"

    def send(self, method: str, branch: str, headers: tuple[str, ...] = (), body: str = "") -> None:
        local = "{}:{}".format(*self.link.getsockname())
        lines = [
            f"{method} {self.uri} SIP/2.0",
            f"Via: SIP/2.0/UDP {local};branch={branch};rport",
            "Max-Forwards: 70",
            f"From: <sip:{ACCOUNT}@{self.server}>;tag={self.id}",
            f"To: {self.to}",
            f"Call-ID: {self.id}",
            f"CSeq: {self.sequence} {method}",
            f"Contact: <sip:{ACCOUNT}@{local}>",
        ]
        self.link.send("\r\n".join([*lines, *headers, f"Content-Length: {len(body)}", "", body]).encode())

    def ask(self, method: str, headers: tuple[str, ...] = (), body: str = "") -> tuple[str, str]:
        """Sends a request until it has a final answer; returns its branch and that answer."""
        self.sequence += 1
        branch = f"z9hG4bK{secrets.token_hex(8)}"
        for _ in range(REPEATS):
            self.send(method, branch, headers, body)
            try:
                while True:
                    answer = self.link.recv(4096).decode()
                    if branch in answer and not answer.startswith("SIP/2.0 1"):
                        return branch, answer
            except TimeoutError:
                continue
        sys.exit(f"{method} got no answer")

    def invite(self, offer: str, *headers: str) -> str:
        self.to = f"<{self.uri}>"
        branch, answer = self.ask("INVITE", ("Content-Type: application/sdp", *headers), offer)
        self.to = re.findall(r"\nTo: (.*)\r", answer)[0]
        # Only the ACK of a refusal belongs to the transaction of its INVITE.
        self.send("ACK", f"{branch}-ack" if answer.startswith("SIP/2.0 200") else branch)
        return answer

    def set_up(self, media_port: int) -> int:
        """Returns the guest's port for RTP."""
        local = self.link.getsockname()[0]
        offer = f"v=0\r\no=- 1 1 IN IP4 {local}\r\ns=-\r\nc=IN IP4 {local}\r\nt=0 0\r\nm=audio {media_port} RTP/AVP 0\r\n"
        challenge = dict(re.findall(r'(realm|nonce|opaque)="([^"]*)"', self.invite(offer)))
        secret = md5(f"{ACCOUNT}:{challenge['realm']}:{PASSWORD}")
        response = md5(f"{secret}:{challenge['nonce']}:00000001:{self.id}:auth:{md5(f'INVITE:{self.uri}')}")
        quoted = {**challenge, "username": ACCOUNT, "uri": self.uri, "cnonce": self.id, "response": response}
        digest = ", ".join(f'{name}="{value}"' for name, value in quoted.items())
        answer = self.invite(offer, f"Authorization: Digest {digest}, qop=auth, nc=00000001")
        assert answer.startswith("SIP/2.0 200"), answer
        return int(re.findall(r"m=audio (\d+)", answer)[0])


def until_refused(work: Callable[[], None]) -> None:
    """The guest closes its port at the BYE. If it does so earlier, the call has no echo."""
    with suppress(ConnectionRefusedError):
        work()


class Sound:
    def __init__(self, media: socket.socket) -> None:
        self.media = media
        self.received = set[int]()
        self.changed = threading.Condition()
        for work in (self.speak, self.listen):
            threading.Thread(target=until_refused, args=[work], daemon=True).start()

    def speak(self) -> None:
        pause = threading.Event()
        for number in itertools.count():
            # Version 2, PCMU, the sequence number, the time, and a source.
            header = struct.pack("!BBHI4s", 0x80, 0, number % 65536, number * SAMPLES, b"echo")
            self.media.send(header + number.to_bytes(4, "big").ljust(SAMPLES, b"\x7f"))
            pause.wait(FRAME_SECONDS)

    def listen(self) -> None:
        while True:
            echo = self.media.recv(2048)[RTP_HEADER_BYTES:]
            with self.changed:
                self.received.add(int.from_bytes(echo[:4], "big"))
                self.changed.notify()

    def counts(self) -> tuple[int, int]:
        """The packets that have come back, and those that are missing between them."""
        with self.changed:
            enough = len(self.received) + AUDIBLE
            assert self.changed.wait_for(lambda: len(self.received) >= enough, TIMEOUT_SECONDS), "the call has no echo"
            return len(self.received), max(self.received) - min(self.received) + 1 - len(self.received)


def main() -> None:
    dialog = Dialog(sys.argv[1])
    media = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    media.bind(("0.0.0.0", 0))
    media.connect((dialog.server, dialog.set_up(media.getsockname()[1])))
    sound = Sound(media)
    for _ in sys.stdin:
        print(*sound.counts(), flush=True)
    print(dialog.ask("BYE")[1].split()[1])


if __name__ == "__main__":
    main()
