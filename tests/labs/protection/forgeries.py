"""The search for forged packets that get an honest phone blocked, or any address as proven.

The judges are the phone's next registration and the host's list of blocks.
"""

import asyncio
import time

from labs.harness.line import Line
from labs.harness.phone import Phone
from labs.protection.blocks import SETTLING
from labs.protection.forger import CHOICES, OTHER_ACCOUNTS, USELESS, Forger
from labs.protection.forms import Case, Outcome
from labs.protection.pbx import Pbx
from labs.protection.search import SERVERS, Search

# A short block must not end unseen in a long run.
LIST_EVERY = 60
TRIES = 8


def is_registered(case: Case) -> bool:
    """A late phone sends its first packet after the forgery."""
    return not case.form["victim"].startswith(("no-", "late-"))


class Forgeries(Search):
    choices = CHOICES
    useless = USELESS
    counted = "forged packets"
    # This rule rate-limits all unknown sources together, so the cases would keep each other's phones out.
    rules_off = ("flood",)

    def make_server(self, name: str) -> Pbx:
        return SERVERS[name](self.lab, self.host, [*OTHER_ACCOUNTS, *(case.account for case in self.cases)])

    async def prepare(self) -> None:
        # The cases whose phone could not register again.
        self.silent: set[int] = set()
        self.listed_at = time.monotonic()

    def line(self, case: Case) -> Line:
        """The phone's line, which has the same port each time."""
        victim = case.form["victim"]
        port = 5060 if victim == "phone-on-5060" else 30_000 + case.number
        return Line(case.address(), self.server.systems[case.form["nonces"]], "tcp" if "tcp" in victim else "udp", port)

    async def register(self, case: Case) -> Line | None:
        """The open line of the phone once it has registered, or None."""
        # A phone that was not registered may be kept out for minutes, so it is not waited for.
        grace = 3 if is_registered(case) else 0
        # A busy Asterisk loses new connections now and then.
        for _ in range(TRIES):
            line = self.line(case)
            if await self.host.status_of(Phone.on(line, case.account), seconds=4, grace=grace) == 200:
                return line
            line.close()
            await asyncio.sleep(0)
            if await self.host.drops(*line.source):
                break
        return None

    async def run(self, case: Case) -> Outcome:
        outcome = Outcome("registered phone" if is_registered(case) else "no registered phone")
        line = await self.register(case) if is_registered(case) else self.line(case)
        if not line:
            outcome.empty = "the phone could not register before the forgery"
            return outcome
        with line:
            forger = Forger(case, line.system, line.source[1])
            await forger.run()
        outcome.count = forger.sent
        await asyncio.sleep(SETTLING)
        await self.register_again(case)
        if self.listed_at + LIST_EVERY < time.monotonic():
            self.listed_at = time.monotonic()
            await self.blocks.read()
        return outcome

    async def register_again(self, case: Case) -> None:
        if case.form["victim"] == "no-phone" or case.number in self.silent:
            return
        if line := await self.register(case):
            line.close()
        elif is_registered(case):
            self.silent.add(case.number)

    async def finish(self, outcomes: list[Outcome]) -> None:
        """Each phone registers once more, now that the host has surely decided.

        Besides, its last packets may have supplied the proof that the forged ones lacked.
        """
        tried = [(case, outcome) for case, outcome in zip(self.cases, outcomes, strict=True) if not outcome.empty]
        room = asyncio.Semaphore(50)

        async def register(case):
            async with room:
                await self.register_again(case)

        await self.blocks.await_decisions()
        await self.blocks.read()
        await asyncio.gather(*(register(case) for case, _ in tried))
        await self.blocks.await_decisions()
        await self.blocks.read()
        for case, outcome in tried:
            if any(block.evidence != "unproven" for block in self.blocks.seen[case.address()]):
                outcome.faults.append("a proven block")
            if case.number in self.silent:
                outcome.faults.append("the phone cannot register")
