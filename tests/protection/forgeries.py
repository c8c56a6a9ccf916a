"""The search for forged packets that get an honest phone blocked, or any address as proven.

The judges are the phone's next registration and the host's list of blocks.
"""

import asyncio

import sip
from forger import CHOICES, OTHER_ACCOUNTS, USELESS, Forger
from forms import Outcome
from host import unless_dropped
from lab import LONG, SYSTEM, SetupError, within
from wire import Line, send_raw

# The sensor gives a challenge three seconds before it counts as unanswered.
SETTLING = 3.5
SCANNERS = ("10.250.8.7", "10.250.9.7")


def is_registered(case):
    """A late phone sends its first packet after the forgery."""
    return not case.form["victim"].startswith(("no-", "late-"))


class Forgeries:
    choices, useless, counted = CHOICES, USELESS, "forged packets"
    # It rations all new sources together, so the cases would keep each other's phones out.
    rules_off = ("flood",)

    def __init__(self, cases, _options):
        self.cases, self.partners = cases, []
        self.accounts = [*OTHER_ACCOUNTS, *(case.account for case in cases)]
        self.host = self.server = None
        self.ports = {}

    async def prepare(self, host, server):
        self.host, self.server = host, server

    def phone(self, case, port):
        transport = "tcp" if "tcp" in case.form["victim"] else "udp"
        return Line(case.address(), self.server.systems[case.form["nonces"]], transport, port)

    async def run(self, case):
        outcome = Outcome("registered phone" if is_registered(case) else "no registered phone")
        with self.phone(case, 5060 if case.form["victim"] == "phone-on-5060" else 0) as phone:
            self.ports[case.number] = phone.source[1]
            if is_registered(case) and await phone.register(case.account, LONG) != 200:
                outcome.empty = "the phone could not register before the forgery"
                return outcome
            forger = Forger(case, phone.system, phone.source[1])
            await forger.run()
        outcome.count = forger.sent
        return outcome

    async def finish(self, outcomes):
        tried = [(case, outcome) for case, outcome in zip(self.cases, outcomes, strict=True) if not outcome.empty]
        room, silent = asyncio.Semaphore(100), set()

        async def register(case):
            async with room:
                if not await self.registers(case) and is_registered(case):
                    silent.add(case.number)

        await asyncio.sleep(SETTLING)
        # Twice, because the phone's own packets may supply the proof that the forged ones lacked.
        for scanner in SCANNERS:
            await self.await_host(scanner)
            await asyncio.gather(*(
                register(case) for case, _ in tried
                if case.form["victim"] != "no-phone" and case.number not in silent))
        blocks = {}
        for block in await self.host.blocks():
            blocks.setdefault(block["address"], []).append(block)
        for case, outcome in tried:
            found = blocks.get(case.address(), [])
            faults = ["a proven block"] if any(block["evidence"] != "unproven" for block in found) else []
            if case.number in silent:
                faults.append("the phone cannot register")
            if faults:
                named = "; ".join(f"{block['rule']}, {block['evidence']}, {block['scope']}" for block in found)
                outcome.fault = f"{' and '.join(faults)} ({named or 'no block is listed'})"

    async def await_host(self, scanner):
        """Waits until the host has decided on all packets so far, and so shows that it watches."""
        async def is_blocked():
            scan = sip.request("OPTIONS", "100", (scanner, 5060), SYSTEM)
            scan.headers["User-Agent"] = "friendly-scanner"
            send_raw((scanner, 5060), SYSTEM, bytes(scan))
            return any(block["address"] == scanner for block in await self.host.blocks())

        if not await within(LONG, is_blocked):
            raise SetupError("the host does not block a scanner")

    async def registers(self, case):
        with self.phone(case, self.ports[case.number]) as phone:
            # A phone that was not registered may be kept out for minutes, so it is not waited for.
            grace = 3 if is_registered(case) else 0
            work = phone.register(case.account, LONG)
            return await unless_dropped(self.host.drops, phone, work, LONG / 2, grace) == 200
