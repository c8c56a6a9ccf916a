"""A script that speaks for a telephone system, to make calls faster than a real one can."""

import contextlib
import secrets
import time
from collections.abc import Iterator

from labs.calls.system import System
from labs.harness import Host, inside, sip
from labs.harness.audio import bound

# The legs of 2,000 bridged calls. Each has a port for audio of its own.
LEGS = 4000


def paced(count: int, rate: int) -> Iterator[int]:
    """Counts at this rate a second."""
    began = time.monotonic()
    for number in range(count):
        early = began + number / rate - time.monotonic()
        if early > 0.002:
            time.sleep(early)
        yield number


class FakeSystem(contextlib.ExitStack):
    """Sends SIP in the name of an empty server or of a host, and of its carrier."""

    def __init__(self, system: System | Host) -> None:
        super().__init__()
        if isinstance(system, System):
            self.process = system.host.first_process(system.name)
            self.carrier = (f"198.19.{system.index}.1", 5060)
        else:
            self.process = system.init
            self.carrier = ("198.19.250.1", 5060)
        self.local = (system.address, 5060)
        self.outside = self.enter_context(bound(*self.carrier))
        with inside(self.process):
            self.inside = self.enter_context(bound(*self.local))

    def exchange(self, request: sip.Message, port: int = 0) -> sip.Message:
        answer = sip.response("200 OK", request.headers)
        for message, wire, target in ((request, self.inside, self.carrier), (answer, self.outside, self.local)):
            if port:
                sip.offer(message, wire.getsockname()[0], port)
            wire.sendto(bytes(message), target)
        return answer

    def in_dialog(self, answer: sip.Message, number: int, method: str) -> sip.Message:
        request = sip.request(method, "100", self.local, self.carrier[0])
        request.headers |= {name: answer.headers[name] for name in ("From", "To", "Call-ID")}
        request.headers["CSeq"] = f"{number} {method}"
        return request

    def dial(self, leg: int, filling: int = 1) -> sip.Message:
        invite = sip.request("INVITE", "100", self.local, self.carrier[0], to=f"030{leg:06}")
        invite.headers["X-Ticket"] = secrets.token_urlsafe(filling)
        answer = self.exchange(invite, 10000 + 2 * (leg % LEGS))
        self.inside.sendto(bytes(self.in_dialog(answer, 1, "ACK")), self.carrier)
        return answer

    def hang_up(self, answer: sip.Message) -> None:
        self.exchange(self.in_dialog(answer, 2, "BYE"))
