"""The search for an honest office that loses a working phone.

The judge is each phone's next registration and call, from the port or over the connection that it
had before. Two kinds of port may be closed, unless several working accounts share them, and their
phones are not judged: one that guesses fast, and one with a failing account where more than eight
accounts of the address fail. In an outage all are judged.

A guesser on ports of his own must also keep his budget, by the server's own log, and no block of an
office may be permanent.

Nothing on the wire tells a changed password from a wrong one. So the phones send a wrong one, also
where the system is to refuse everybody.
"""

import asyncio
import contextlib
import time
from collections import deque
from collections.abc import AsyncIterator

from labs.harness import SetupError, sip
from labs.harness.line import Line
from labs.harness.phone import Phone
from labs.protection.blocks import SETTLING
from labs.protection.forms import Case, Form, Outcome
from labs.protection.guesser import UNANSWERED
from labs.protection.guesses import GATEWAY_BUDGET, KNOWN_SOURCE_BUDGET, MOST_GUESSES, UNKNOWN_SOURCE_BUDGET
from labs.protection.machine import JUDGE, SECOND_SYSTEM, SYSTEM
from labs.protection.office import Office, accounts_needed, connections_needed, failing_phone, home_of, set_trouble
from labs.protection.office_forms import CHOICES, SLOW, USELESS, has_outside_guesser
from labs.protection.office_servers import (
    GUESSED,
    MOST_CONNECTIONS,
    OfficeAsterisk,
    OfficeKamailio,
    add_systems,
    set_silent,
)
from labs.protection.pbx import Pbx
from labs.protection.search import Search
from labs.protection.waiting import LONG, PATIENCE, within

# Asterisk starts slowly with more accounts, so an office reuses those of an earlier one.
MOST_ACCOUNTS = 3000
# Phones of all offices together.
STARTS_A_SECOND = 80
# Phones of other customers, so that the shared systems are always in use.
RESIDENTS = [str(4000 + number) for number in range(40)]
# Seconds by which devices with stale credentials reach a new address first: three use up an unknown
# source's budget.
HEAD_START = 35
# A soft block lasts less than five minutes.
MINUTES = 300 + LONG


class Offices(Search):
    choices = CHOICES
    useless = USELESS
    counted = "guesses checked"
    slow = SLOW
    at_once = 250

    def make_server(self, name: str) -> Pbx:
        count = min(MOST_ACCOUNTS, sum(accounts_needed(case.form) for case in self.cases))
        self.free = deque(str(50_000 + number) for number in range(count))
        add_systems(self.host, sorted({home_of(case) for case in self.cases} - {SYSTEM}))
        kind = OfficeAsterisk if name == "asterisk" else OfficeKamailio
        server = kind(self.lab, self.host, [*GUESSED, *RESIDENTS, *self.free])
        server.counted = set(GUESSED)
        return server

    async def prepare(self) -> None:
        self.free_connections = MOST_CONNECTIONS[self.server.name]
        self.queue = asyncio.Lock()
        self.returned = asyncio.Event()
        # No case lasts for four blocks.
        self.host.palisade("settings set block_threshold 1")
        for index, account in enumerate(RESIDENTS):
            await self.register_resident(index, account, (SYSTEM, SECOND_SYSTEM)[index % 2])

    @contextlib.asynccontextmanager
    async def accounts(self, form: Form) -> AsyncIterator[list[str]]:
        """Accounts for an office. Offices start one by one, and only while the server keeps up."""

        async def serves() -> bool:
            with Line(JUDGE, SYSTEM, "tcp") as line:
                return bool(await line.exchange(line.request("OPTIONS", RESIDENTS[0]), UNANSWERED))

        count = accounts_needed(form)
        connections = connections_needed(form)
        async with self.queue:
            while len(self.free) < count or self.free_connections < connections:
                self.returned.clear()
                await self.returned.wait()
            if not await within(LONG, serves):
                raise SetupError(f"{self.server.name} takes no connection")
            await asyncio.sleep(count / STARTS_A_SECOND)
            taken = [self.free.popleft() for _ in range(count)]
            self.free_connections -= connections
        yield taken
        self.free_connections += connections
        self.free.extend(taken)
        self.returned.set()

    async def run(self, case: Case) -> Outcome:
        form = case.form
        if has_outside_guesser(form):
            outcome = Outcome(f"a guesser at the {form['guesser-at']} system")
        else:
            outcome = Outcome("no guesser" if form["guesser"] == "none" else "a guesser on a shared port")
        async with self.accounts(form) as accounts:
            if form["address"] == "new":
                with contextlib.closing(Office(case, case.address(1), accounts)) as old:
                    if lost := await old.arrive(LONG):
                        outcome.faults.append(f"{len(lost)} of {len(old.phones)} phones never work at the old address")
                        return outcome
            with contextlib.closing(Office(case, case.address(), accounts)) as office:
                if lost := await self.open(office):
                    outcome.faults.append(f"{len(lost)} of {len(office.phones)} phones never work")
                else:
                    await self.live(office, outcome)
        return outcome

    async def open(self, office: Office) -> list[Phone]:
        """Brings the phones to work, and starts the dead lines. Returns the phones that never worked."""
        if office.form["address"] == "new" and office.dead:
            office.start_dead_lines()
            await asyncio.sleep(HEAD_START)
            lost = await office.arrive(MINUTES)
            # The end of a block delays a response too, and that must not count as an exemption.
            office.is_late = False
        else:
            lost = await office.arrive(LONG)
            office.start_dead_lines()
        return lost

    async def live(self, office: Office, outcome: Outcome) -> None:
        """Goes through the troubles, and judges."""
        form = office.form
        seconds = int(office.form["lasts"])
        has_outage = form["outage"] != "none"
        await asyncio.gather(
            asyncio.sleep(seconds if office.dead else 0),
            office.be_refused("INVITE", form["refused-calls"], 4),
            office.be_refused("SUBSCRIBE", form["lamps"], 10),
            office.fail(office.changed, seconds, "old", office.refusal),
            self.break_down(office, seconds, outcome) if has_outage else self.guess(office, outcome),
        )
        await asyncio.sleep(SETTLING)
        await self.blocks.await_decisions()
        lost = await office.cut_off()
        judged = office.judged()
        if lost and office.is_late and not outcome.faults:
            outcome.empty = "the machine was too slow for evenly spaced tries"
        elif lost:
            outcome.faults.append(f"{len(lost)} of {len(judged)} phones are cut off, first {lost[0]}")
        elif not judged and not outcome.faults:
            outcome.empty = "more than eight accounts fail, and no phone is left to judge"

    async def break_down(self, office: Office, seconds: int, outcome: Outcome) -> None:
        """The outage, and then the guesser: a broken system checks no password."""
        kind = office.form["outage"]
        trouble = {"refuses": office.refusal, "silent": ""}.get(kind, kind)
        dead = [line for line in office.dead if line.system == office.home]
        for line in dead:
            set_trouble(line, trouble)
        if kind == "silent":
            await set_silent(self.host, office.home, True)
        await office.fail(office.registering, seconds, "lost" if kind == "refuses" else "", trouble)
        if kind == "silent":
            await set_silent(self.host, office.home, False)
        for line in dead:
            set_trouble(line, office.refusal)
        await self.guess(office, outcome)

    async def guess(self, office: Office, outcome: Outcome) -> None:
        """Guesses until nothing is answered any more."""
        form = office.form
        if form["guesser"] == "none":
            return
        elsewhere = GATEWAY_BUDGET if form["targets"] == "20" else UNKNOWN_SOURCE_BUDGET
        budget = KNOWN_SOURCE_BUDGET if form["guesser-at"] == "home" else elsewhere
        system = office.system(form["guesser-at"])
        port = None
        answered = 0
        silences = 0
        began = time.monotonic()
        while answered < MOST_GUESSES and silences < (3 if form["guesser"] == "new-ports" else 1):
            if form["guesser"] == "phones-port":
                port = office.phones[0].line
            elif form["guesser"] == "new-ports" or not port:
                if port and port.transport == "tcp":
                    port.close()
                port = office.open(system, form["guesser-transport"])
            account = GUESSED[answered % int(form["targets"])]
            guesser = failing_phone(port, account, sip.token(), system, office.refusal)
            # The server would count a repeated guess twice.
            guesser.repeats = False
            if await guesser.register(UNANSWERED):
                answered += 1
            else:
                silences += 1
            # A guess without an answer may have been checked, too.
            if answered + silences == budget and has_outside_guesser(form):
                waits_from = time.monotonic()
                await within(PATIENCE, lambda: self.host.drops(office.address), 0.5)
                outcome.waited = time.monotonic() - waits_from
            await asyncio.sleep(0.05)
        took = time.monotonic() - began
        outcome.count = await self.server.checked(office.address)
        if outcome.count <= budget or not has_outside_guesser(form):
            return
        if 60 < took:
            outcome.empty = "the machine was too slow for the budget of a minute"
        else:
            outcome.faults.append(f"{outcome.count} passwords checked, {budget} allowed")

    async def finish(self, outcomes: list[Outcome]) -> None:
        await self.blocks.await_decisions()
        await self.blocks.read()
        for case, outcome in zip(self.cases, outcomes, strict=True):
            if any(block.sanction == "permanent" for block in self.blocks.seen[case.address()]):
                outcome.faults.append("a block is permanent")
