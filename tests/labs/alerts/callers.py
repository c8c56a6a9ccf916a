"""Real phones that call one outside number after the other, and hang up when it is answered."""

import itertools
import json
import select
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from labs.harness import Row, SetupError
from labs.harness.softphones import Baresip

# A phone gives a call up after this many seconds, and begins one at most so often.
GIVES_UP = 4
CALLS_EVERY = 3


@dataclass
class Call:
    began: float
    ended: float
    outcome: str

    @property
    def works(self) -> bool:
        return self.outcome == "answered"


class Caller(Baresip):
    settings = "module aubridge.so\naudio_source aubridge,room\naudio_player aubridge,room\n"
    numbers = itertools.count(301230001)

    def __init__(self, folder: Path, address: str, system: str, index: int, calls: list[Call]) -> None:
        """It appends each call that has ended to `calls`."""
        super().__init__(folder, address, system, index, registers_for=20)
        self.calls = calls
        self.unread = b""
        self.must_register = False
        self.is_over = False
        self.thread = threading.Thread(target=self.keep_calling)
        self.thread.start()

    def close(self) -> None:
        self.is_over = True
        self.thread.join()
        super().close()

    def events_until(self, end: float) -> Iterator[Row]:
        """baresip sends its events as netstrings."""
        while not self.is_over and (left := end - time.monotonic()) > 0:
            length, colon, rest = self.unread.partition(b":")
            if colon and int(length) < len(rest):
                event = json.loads(rest[: int(length)])
                self.unread = rest[int(length) + 1 :]
                self.must_register |= event.get("type") == "REGISTER_FAIL"
                yield event
            elif select.select([self.events], [], [], left)[0]:
                part = self.events.recv(1 << 16)
                if not part:
                    raise SetupError(f"phone {self.account} has ended")
                self.unread += part

    def call(self) -> str:
        number = f"0{next(self.numbers)}"
        self.order("dial", f"sip:{number}@{self.system}")
        for event in self.events_until(time.monotonic() + GIVES_UP):
            if number not in event.get("peeruri", ""):
                continue
            if event["type"] == "CALL_CLOSED":
                return str(event["param"])
            if event["type"] == "CALL_ESTABLISHED":
                self.order("hangup")
                return "answered"
        self.order("hangup")
        return "no answer"

    def keep_calling(self) -> None:
        while not self.is_over:
            began = time.monotonic()
            outcome = self.call()
            self.calls.append(Call(began, time.monotonic(), outcome))
            for _ in self.events_until(began + CALLS_EVERY):
                pass
            # After a failed registration baresip waits for up to a minute, and has no command that ends this.
            if self.must_register:
                super().close()
                self.unread = b""
                self.must_register = False
                self.switch_on()
