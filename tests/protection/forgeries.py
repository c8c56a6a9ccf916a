"""The search for forged packets that get an honest phone blocked, or any address as proven.

The judges are the phone's next registration and the host's list of blocks.
"""

import asyncio
import time
from collections import defaultdict

import sip
from forger import CHOICES, OTHER_ACCOUNTS, USELESS, Forger
from forms import Outcome
from host import unless_dropped
from lab import LONG, SYSTEM, SetupError, within
from wire import Line, send_raw

# The sensor gives a challenge three seconds before it counts as unanswered.
SETTLING = 3.5
# A short block must not end unseen in a long run.
LIST_EVERY = 60
TRIES = 8
SCANNERS = ("10.250.8.7", "10.250.9.7")


def is_registered(case):
    """A late phone sends its first packet after the forgery."""
    return not case.form["victim"].startswith(("no-", "late-"))


class Forgeries:
    choices = CHOICES
    useless = USELESS
    counted = "forged packets"
    # This rule rate-limits all unknown sources together, so the cases would keep each other's
    # phones out.
    rules_off = ("flood",)

    def __init__(self, cases, _options):
        self.cases = cases
        self.partners = []
        self.accounts = [*OTHER_ACCOUNTS, *(case.account for case in cases)]
        self.host = self.server = None
        self.silent = set()
        self.blocks = defaultdict(set)
        self.listed_at = time.monotonic()

    async def prepare(self, host, server):
        self.host = host
        self.server = server

    def line(self, case):
        """The phone's line, which has the same port each time."""
        victim = case.form["victim"]
        port = 5060 if victim == "phone-on-5060" else 30_000 + case.number
        return Line(case.address(), self.server.systems[case.form["nonces"]], "tcp" if "tcp" in victim else "udp", port)

    async def register(self, case):
        """The open line of the phone once it has registered, or None."""
        # A phone that was not registered may be kept out for minutes, so it is not waited for.
        grace = 3 if is_registered(case) else 0
        # A busy Asterisk loses new connections now and then.
        for _ in range(TRIES):
            phone = self.line(case)
            if await unless_dropped(self.host.drops, phone, phone.register(case.account, LONG), 4, grace) == 200:
                return phone
            phone.close()
            await asyncio.sleep(0)
            if await self.host.drops(*phone.source):
                break
        return None

    async def run(self, case):
        outcome = Outcome("registered phone" if is_registered(case) else "no registered phone")
        phone = await self.register(case) if is_registered(case) else self.line(case)
        if not phone:
            outcome.empty = "the phone could not register before the forgery"
            return outcome
        with phone:
            forger = Forger(case, phone.system, phone.source[1])
            await forger.run()
        outcome.count = forger.sent
        await asyncio.sleep(SETTLING)
        await self.register_again(case)
        if self.listed_at + LIST_EVERY < time.monotonic():
            await self.list_blocks()
        return outcome

    async def register_again(self, case):
        if case.form["victim"] == "no-phone" or case.number in self.silent:
            return
        if phone := await self.register(case):
            phone.close()
        elif is_registered(case):
            self.silent.add(case.number)

    async def list_blocks(self):
        self.listed_at = time.monotonic()
        for block in await self.host.blocks():
            self.blocks[block["address"]].add((block["rule"], block["evidence"], block["scope"]))

    async def finish(self, outcomes):
        """Each phone registers once more, now that the host has surely decided.

        Besides, its last packets may have supplied the proof that the forged ones lacked.
        """
        tried = [(case, outcome) for case, outcome in zip(self.cases, outcomes, strict=True) if not outcome.empty]
        room = asyncio.Semaphore(50)

        async def register(case):
            async with room:
                await self.register_again(case)

        await self.await_host(SCANNERS[0])
        await asyncio.gather(*(register(case) for case, _ in tried))
        await self.await_host(SCANNERS[1])
        for case, outcome in tried:
            found = self.blocks[case.address()]
            faults = ["a proven block"] if any(evidence != "unproven" for _, evidence, _ in found) else []
            if case.number in self.silent:
                faults.append("the phone cannot register")
            if faults:
                named = "; ".join(", ".join(map(str, block)) for block in found)
                outcome.fault = f"{' and '.join(faults)} ({named or 'no block is listed'})"

    async def await_host(self, scanner):
        """Waits until the host has decided on all packets so far, and so shows that it watches."""
        async def is_blocked():
            scan = sip.request("OPTIONS", "100", (scanner, 5060), SYSTEM)
            scan.headers["User-Agent"] = "friendly-scanner"
            send_raw((scanner, 5060), SYSTEM, bytes(scan))
            await self.list_blocks()
            return bool(self.blocks[scanner])

        if not await within(LONG, is_blocked):
            raise SetupError("the host does not block a scanner")
