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

import argparse
import asyncio
import contextlib
import itertools
import math
import time
from collections import defaultdict, deque
from collections.abc import AsyncIterator

import sip
from equipment import Phone
from forgeries import SETTLING
from forms import Case, Outcome
from guesser import UNANSWERED
from guesses import (
    GATEWAY_BUDGET,
    KNOWN_SOURCE_BUDGET,
    MOST_GUESSES,
    UNKNOWN_SOURCE_BUDGET,
)
from host import Host
from lab import JUDGE, LONG, SECOND_SYSTEM, SYSTEM, Lab, SetupError, within
from office import Office, accounts_needed, connections_needed, home_of
from office_forms import CHOICES, USELESS, has_outside_guesser
from office_servers import GUESSED, SERVERS, add_systems, set_silent
from server import Server
from wire import Line, send_raw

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


class Offices:
    choices = CHOICES
    useless = USELESS
    counted = "guesses checked"
    # These look at many sources together, so the cases would be punished for each other.
    rules_off = ("account-under-attack", "distributed-guessing", "flood")
    host: Host
    server: Server

    def __init__(self, cases: list[Case], options: argparse.Namespace) -> None:
        self.cases = cases
        self.options = options
        count = min(MOST_ACCOUNTS, sum(accounts_needed(case.form) for case in cases))
        self.free = deque(str(50_000 + number) for number in range(count))
        self.connections = 0
        self.queue = asyncio.Lock()
        self.returned = asyncio.Event()
        self.blocks: dict[str, set[str]] = defaultdict(set)
        self.permanent: set[str] = set()
        self.scanners = (f"10.{251 + number // 250 % 4}.{number % 250}.{1 + number // 1000}"
                         for number in itertools.count())
        self.decided_at = 0.0
        self.deciding = asyncio.Lock()

    def make_server(self, lab: Lab) -> Server:
        add_systems(lab, sorted({home_of(case) for case in self.cases} - {SYSTEM}))
        return SERVERS[self.options.server](lab, [*GUESSED, *RESIDENTS, *self.free])

    async def prepare(self, host: Host, server: Server) -> None:
        self.host = host
        self.server = server
        # No case lasts for four blocks.
        await host.command("settings", "set", "block_threshold", "1")
        for index, account in enumerate(RESIDENTS):
            with Line(f"10.250.{index}.7", (SYSTEM, SECOND_SYSTEM)[index % 2]) as phone:
                if await phone.register(account, LONG) != 200:
                    raise SetupError("an honest phone cannot register")

    @contextlib.asynccontextmanager
    async def accounts(self, form: dict) -> AsyncIterator[list[str]]:
        """Accounts for an office. Offices start one by one, and only while the server keeps up."""
        async def serves() -> bool:
            with Line(JUDGE, SYSTEM, "tcp") as line:
                return bool(await line.exchange(line.request("OPTIONS", RESIDENTS[0]), UNANSWERED))

        count = accounts_needed(form)
        connections = connections_needed(form)
        async with self.queue:
            while len(self.free) < count or self.server.most_connections < self.connections + connections:
                self.returned.clear()
                await self.returned.wait()
            if not await within(LONG, serves):
                raise self.host.lab.failure(self.server.name, "takes no connection")
            await asyncio.sleep(count / STARTS_A_SECOND)
            taken = [self.free.popleft() for _ in range(count)]
            self.connections += connections
        yield taken
        self.connections -= connections
        self.free.extend(taken)
        self.returned.set()

    async def run(self, case: Case) -> Outcome:
        form = case.form
        outcome = Outcome(f"a guesser at the {form['guesser-at']} system" if has_outside_guesser(form)
                          else "a guesser on a shared port" if form["guesser"] != "none" else "no guesser")
        async with self.accounts(form) as accounts:
            if form["address"] == "new":
                with contextlib.closing(Office(case, case.address(1), accounts)) as old:
                    if lost := await old.arrive(LONG):
                        outcome.fault = f"{len(lost)} of {len(old.phones)} phones never work at the old address"
                        return outcome
            with contextlib.closing(Office(case, case.address(), accounts)) as office:
                outcome.fault = await self.open(office) or await self.live(office, outcome)
        return outcome

    async def open(self, office: Office) -> str:
        """Brings the phones to work, and starts the dead lines. Returns the fault."""
        if office.form["address"] == "new" and office.dead:
            office.start_dead_lines()
            await asyncio.sleep(HEAD_START)
            lost = await office.arrive(MINUTES)
            # The end of a block delays a response too, and that must not count as an exemption.
            office.is_late = False
        else:
            lost = await office.arrive(LONG)
            office.start_dead_lines()
        return f"{len(lost)} of {len(office.phones)} phones never work" if lost else ""

    async def live(self, office: Office, outcome: Outcome) -> str:
        """Goes through the troubles, and judges. Returns the fault."""
        form = office.form
        seconds = int(office.form["lasts"])
        has_outage = form["outage"] != "none"
        *_, excess = await asyncio.gather(
            asyncio.sleep(seconds if office.dead else 0),
            office.be_refused("INVITE", form["refused-calls"], 4),
            office.be_refused("SUBSCRIBE", form["lamps"], 10),
            office.fail(office.changed, seconds, "old", office.refusal),
            self.break_down(office, seconds, outcome) if has_outage else self.guess(office, outcome))
        await asyncio.sleep(SETTLING)
        await self.await_host()
        lost = await office.cut_off()
        judged = office.judged()
        if lost and office.is_late and not excess:
            outcome.empty = "the machine was too slow for evenly spaced tries"
            return ""
        if not judged and not excess:
            outcome.empty = "more than eight accounts fail, and no phone is left to judge"
        loss = f"{len(lost)} of {len(judged)} phones are cut off, first {lost[0]}" if lost else ""
        return " and ".join(filter(None, (loss, excess)))

    async def break_down(self, office: Office, seconds: int, outcome: Outcome) -> str:
        """The outage, and then the guesser: a broken system checks no password."""
        kind = office.form["outage"]
        trouble = {"refuses": office.refusal, "silent": ""}.get(kind, kind)
        dead = [line for line in office.dead if line.system == office.home]
        for line in dead:
            line.trouble = trouble
        if kind == "silent":
            await set_silent(self.host.lab, office.home, True)
        await office.fail(office.registering, seconds, "lost" if kind == "refuses" else None, trouble)
        if kind == "silent":
            await set_silent(self.host.lab, office.home, False)
        for line in dead:
            line.trouble = office.refusal
        return await self.guess(office, outcome)

    async def guess(self, office: Office, outcome: Outcome) -> str:
        """Guesses until nothing is answered any more. Returns the fault."""
        form = office.form
        if form["guesser"] == "none":
            return ""
        elsewhere = GATEWAY_BUDGET if form["targets"] == "20" else UNKNOWN_SOURCE_BUDGET
        budget = KNOWN_SOURCE_BUDGET if form["guesser-at"] == "home" else elsewhere
        system = office.system(form["guesser-at"])
        port = None
        answered = 0
        silences = 0
        began = time.monotonic()
        while answered < MOST_GUESSES and silences < (3 if form["guesser"] == "new-ports" else 1):
            if form["guesser"] == "phones-port":
                port = office.phones[0].port
            elif form["guesser"] == "new-ports" or not port:
                if port and port.transport == "tcp":
                    port.close()
                port = office.open(system, form["guesser-transport"])
            # The server would count a repeated guess twice.
            guesser = Phone(GUESSED[answered % int(form["targets"])], port, system,
                            password=sip.token(), trouble=office.refusal, repeats=False)
            is_answered = bool(await guesser.register(UNANSWERED))
            answered = answered + is_answered
            silences = silences + (not is_answered)
            # A guess without an answer may have been checked, too.
            if answered + silences == budget and has_outside_guesser(form):
                waits_from = time.monotonic()
                await within(self.options.patience, lambda: self.host.drops(office.address), 0.5)
                outcome.waited = time.monotonic() - waits_from
            await asyncio.sleep(0.05)
        took = time.monotonic() - began
        outcome.count = await self.server.checked(office.address)
        if outcome.count <= budget or not has_outside_guesser(form):
            return ""
        if 60 < took:
            outcome.empty = "the machine was too slow for the budget of a minute"
            return ""
        return f"{outcome.count} passwords checked, {budget} allowed"

    async def list_blocks(self, most: float = math.inf) -> None:
        for block in await self.host.blocks(most):
            self.blocks[block["address"]].add(f"{block['rule']}, {block['evidence']}, {block['scope']}")
            if block["sanction"] == "permanent":
                self.permanent.add(block["address"])

    async def await_host(self) -> None:
        """Waits until the host has decided on all packets so far: it blocks a scanner that comes after them."""
        async def is_blocked() -> bool:
            scan = sip.request("OPTIONS", "100", (scanner, 5060), SYSTEM)
            scan.headers["User-Agent"] = "friendly-scanner"
            send_raw((scanner, 5060), SYSTEM, bytes(scan))
            # The offices that wait meanwhile share the next scanner.
            await asyncio.sleep(1)
            await self.list_blocks(most=200)
            return scanner in self.blocks

        asked_at = time.monotonic()
        async with self.deciding:
            if self.decided_at < asked_at:
                self.decided_at = time.monotonic()
                scanner = next(self.scanners)
                if not await within(LONG, is_blocked):
                    raise SetupError("the host does not block a scanner")

    async def finish(self, outcomes: list[Outcome]) -> None:
        await self.await_host()
        await self.list_blocks()
        for case, outcome in zip(self.cases, outcomes, strict=True):
            if case.address() in self.permanent:
                outcome.fault = " and ".join(filter(None, (outcome.fault, "a block is permanent")))
            if outcome.fault:
                outcome.fault += f" ({'; '.join(sorted(self.blocks[case.address()])) or 'no block is listed'})"
