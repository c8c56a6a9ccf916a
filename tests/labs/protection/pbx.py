"""What both telephone systems have in common: a log that tells which passwords they checked."""

import asyncio
import functools
import re
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from labs.harness import Lab, inside, wait
from labs.harness.line import Line
from labs.harness.phone import Phone
from labs.protection.machine import JUDGE, SYSTEM, PbxHost


class Pbx:
    name: str

    def __init__(self, lab: Lab, host: PbxHost, accounts: Iterable[str], log: Path) -> None:
        self.lab = lab
        self.host = host
        self.accounts = set(accounts)
        # The address for each kind of nonce: `own` for each source, or `shared` by all.
        self.systems = {"own": SYSTEM}
        # The accounts whose wrong passwords are counted. Unknown accounts have no password to compare.
        self.counted = self.accounts
        self.log = log
        self.counts: Counter[str] = Counter()
        self.read_to = 0
        self.current_at = 0.0
        self.reading = asyncio.Lock()

    def launch(self) -> None:
        """Starts the system's programs."""
        raise NotImplementedError

    def wrong_passwords(self, text: str) -> Iterable[re.Match[str]]:
        """The matches in a piece of the log, with the groups `source` and `account`."""
        raise NotImplementedError

    def add_partner(self, address: str) -> None:
        """Prepares `send_options`, before the start."""

    async def send_options(self, system: str, address: str) -> None:
        """Has the system ask a partner, as it asks a carrier."""
        raise NotImplementedError

    def start(self, is_watched: bool = True) -> None:
        with inside(self.host.init):
            self.launch()
        for system in self.systems.values():
            wait(f"{self.name} registers a phone", functools.partial(self.serves, system))
        if is_watched:
            self.watch()

    def watch(self) -> None:
        for system in self.systems.values():
            self.lab.watch(f"{self.name} at {system}", system)

    def serves(self, system: str) -> bool:
        async def register() -> int:
            with Line(JUDGE, system) as line:
                return await Phone.on(line, min(self.accounts)).register(0.5)

        return asyncio.run(register()) == 200

    async def checked(self, source: str) -> int:
        """The wrong passwords of a source that the server has compared with a real one so far."""
        asked_at = time.monotonic()
        async with self.reading:
            if self.current_at < asked_at:
                self.current_at = time.monotonic()
                await self.catch_up()
        return self.counts[source]

    async def catch_up(self) -> None:
        """Reads the log up to now."""
        self.read()

    def read(self) -> str:
        """Counts the new lines of the log, and returns them."""
        with open(self.log, "rb") as log:
            log.seek(self.read_to)
            new = log.read()
        new = new[: new.rfind(b"\n") + 1]
        self.read_to += len(new)
        text = new.decode(errors="replace")
        self.counts.update(line["source"] for line in self.wrong_passwords(text) if line["account"] in self.counted)
        return text
