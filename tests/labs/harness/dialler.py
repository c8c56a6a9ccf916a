"""Callers outside who dial phones again and again, and note when each phone rings.

A phone rings when its 180 reaches the caller, who then cancels. No INVITE is sent twice: each attempt
is a new call, so no growing pause between retransmissions hides the moment.
"""

import math
import select
import threading
import time
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Self

from labs.harness import audio, sip
from labs.harness.errors import SetupError
from labs.harness.switch import add_address

# The account with whose password every caller calls.
ACCOUNT = "109"
# Seconds between the attempts of a line. Each line has an address of its own, and so stays below the rule `request-rate`.
PACE = 0.5
# Seconds after which an attempt that has not rung is cancelled, and after which it is forgotten.
GIVES_UP = 4
FORGETS = 40


@dataclass
class Attempt:
    invite: sip.Message
    dialled: float = field(default_factory=time.monotonic)
    # A CANCEL is allowed only between a provisional answer and the final one.
    is_pending: bool = False
    is_challenged: bool = False
    has_rung: bool = False


class Line:
    """Calls one number at one system."""

    def __init__(self, address: str, system: str, number: str, port: int = 5060) -> None:
        add_address(address)
        self.system = system
        self.number = number
        self.port = port
        self.wire = audio.bound(address, 5060)
        self.attempts: dict[str, Attempt] = {}
        self.rings: list[float] = []
        self.last_answer = "no answer"
        # It dials until the phone has rung after this time.
        self.wanted_after = -math.inf
        self.next_attempt = 0.0

    def fileno(self) -> int:
        return self.wire.fileno()

    def first_ring(self, since: float) -> float | None:
        return next((at for at in self.rings if since < at), None)

    def send(self, message: sip.Message) -> None:
        audio.send(self.wire, bytes(message), (self.system, self.port))

    def tick(self, now: float) -> None:
        if self.next_attempt <= now and (self.rings[-1] if self.rings else -math.inf) < self.wanted_after:
            self.next_attempt = now + PACE
            self.dial()
        for call, attempt in list(self.attempts.items()):
            if attempt.dialled + GIVES_UP < now:
                self.cancel(attempt)
            if attempt.dialled + FORGETS < now:
                del self.attempts[call]

    def dial(self) -> None:
        here = self.wire.getsockname()
        invite = sip.request("INVITE", ACCOUNT, here, self.system, to=self.number)
        sip.offer(invite, here[0])
        self.attempts[invite.headers["Call-ID"]] = Attempt(invite)
        self.send(invite)

    def cancel(self, attempt: Attempt) -> None:
        if attempt.is_pending:
            attempt.is_pending = False
            self.send(sip.following(attempt.invite, "CANCEL"))

    def receive(self) -> None:
        message = sip.Received(self.wire.recv(65535))
        attempt = self.attempts.get(message.fields.get("Call-ID", ""))
        if not message.status:
            self.send(sip.response("200 OK", message.fields))
        elif attempt and message.fields["CSeq"] == attempt.invite.headers["CSeq"]:
            self.take(attempt, message)

    def take(self, attempt: Attempt, message: sip.Received) -> None:
        invite = attempt.invite
        attempt.is_pending = message.status < 200 and not attempt.has_rung
        self.last_answer = message.text.partition("\r\n")[0]
        if message.status == 180 and not attempt.has_rung:
            attempt.has_rung = True
            self.rings.append(time.monotonic())
            self.cancel(attempt)
        elif message.status == 200:
            # Voicemail has answered.
            self.send(sip.following(invite, "ACK", message))
            self.send(sip.following(invite, "BYE", message))
        elif 300 <= message.status:
            self.send(sip.following(invite, "ACK", message))
            challenge = message.challenge()
            if challenge and not attempt.is_challenged:
                attempt.is_challenged = True
                invite.headers |= {"Via": invite.headers["Via"] + "c", "CSeq": "2 INVITE"}
                sip.sign(invite, ACCOUNT, sip.password_of(ACCOUNT), challenge)
                self.send(invite)


class Dialler:
    """Serves all lines in a thread of its own."""

    def __init__(self, lines: Iterable[Line]) -> None:
        self.lines = list(lines)
        self.is_over = False
        self.thread = threading.Thread(target=self.serve)

    def __enter__(self) -> Self:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over = True
        self.thread.join()
        for line in self.lines:
            line.wire.close()

    def serve(self) -> None:
        while not self.is_over:
            for line in select.select(self.lines, [], [], 0.02)[0]:
                line.receive()
            for line in self.lines:
                line.tick(time.monotonic())

    def dial(self, lines: list[Line], until_ring_after: float) -> None:
        """These lines dial in turn until their phones ring after that time. All other lines stop."""
        for line in self.lines:
            line.wanted_after = until_ring_after if line in lines else -math.inf
        for index, line in enumerate(lines):
            line.next_attempt = time.monotonic() + PACE * index / len(lines)

    def silent(self, lines: list[Line], since: float, seconds: float) -> list[Line]:
        """Dials until each phone has rung after `since`. Returns the lines on which none has in time."""
        self.dial(lines, since)
        end = time.monotonic() + seconds
        while (left := [line for line in lines if not line.first_ring(since)]) and time.monotonic() < end:
            if not self.thread.is_alive():
                raise SetupError("the dialler has ended")
            time.sleep(0.1)
        self.dial([], since)
        return left
