"""What both telephone systems have in common: a log that tells which passwords they checked."""

import asyncio
import time
from collections import Counter

from lab import JUDGE, LONG, within
from wire import Line


class Server:
    name = None
    # The address for each kind of nonce: `own` for each source, or `shared` by all.
    systems = None

    def __init__(self, lab, accounts, log):
        self.lab = lab
        self.accounts = set(accounts)
        self.log = log
        self.counts = Counter()
        self.read_to = 0
        self.current_at = 0
        self.reading = asyncio.Lock()

    async def await_start(self):
        async def serves():
            for system in self.systems.values():
                with Line(JUDGE, system) as line:
                    if await line.register(min(self.accounts), 0.5) != 200:
                        return False
            return True

        if not await within(LONG, serves):
            raise self.lab.failure(self.name, "registers no phone")

    async def checked(self, source):
        """The wrong passwords of a source that the server has compared with a real one so far."""
        asked_at = time.monotonic()
        async with self.reading:
            if self.current_at < asked_at:
                self.current_at = time.monotonic()
                await self.catch_up()
        return self.counts[source]

    def wrong_passwords(self, text):
        """The matches, each with the group `source`, of a piece of the log."""
        raise NotImplementedError

    async def catch_up(self):
        """Reads the log up to now."""
        self.read()

    def read(self):
        """Counts the new lines of the log, and returns them."""
        with open(self.log, "rb") as log:
            log.seek(self.read_to)
            new = log.read()
        new = new[:new.rfind(b"\n") + 1]
        self.read_to += len(new)
        text = new.decode(errors="replace")
        self.counts.update(line["source"] for line in self.wrong_passwords(text))
        return text
