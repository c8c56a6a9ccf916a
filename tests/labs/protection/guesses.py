"""The search for a form of guessing that gets more passwords checked than its budget allows.

The judge is the server's own log. Each form is first tried from an address that Palisade does not
see: unless the server tells a right password from a wrong one there, the case shows nothing.

At most three guesses are under way at once: nothing can stop packets that were sent before the
first answer. A guesser whose budget is used up waits until the kernel drops his address, for
PATIENCE seconds at most, and then goes on in either case. Run it on an idle machine: if the
first drop comes late, a guesser with an account adds a few guesses at his own phone's port.

One kind cannot be dropped: guesses of a known source that a blind forger could send in its
name. Those must be reported as an attack instead. A guesser over TCP sends such guesses too, once
three silences of a busy server have made him try UDP.
"""

import asyncio
import contextlib
import time

from labs.harness import sip
from labs.protection.forms import Case, Form, Outcome
from labs.protection.guess_forms import CHOICES, USELESS, has_account, is_udp
from labs.protection.guesser import UNANSWERED, Guesser
from labs.protection.pbx import Pbx
from labs.protection.search import SERVERS, Search
from labs.protection.waiting import LONG, PATIENCE, within

UNKNOWN_SOURCE_BUDGET = 12
KNOWN_SOURCE_BUDGET = 60
MOST_GUESSES = 80
# One guess for each account with an unknown nonce looks like an office that starts with old nonces.
CROWD_BUDGET = 32
# Registrations of many accounts look like a gateway whose first accounts have stale credentials.
GATEWAY_BUDGET = 2 * UNKNOWN_SOURCE_BUDGET
# The first digit tells Kamailio how to refuse.
TARGETS = {refusal: [f"{digit}{number:03}" for number in range(22)] for refusal, digit in (("401", 2), ("403", 3))}
IN_USE = 20
REHEARSED = 21


def could_be_forged(form: Form) -> bool:
    """Whether a blind forger could send the same guesses in the name of a known source."""
    is_blind = (
        form["nonce"] in ("made-up", "from-other-address") or form["nonces"] == "shared" or form["via"] == "maddr"
    )
    return form["standing"] != "none" and is_udp(form) and is_blind


class Guesses(Search):
    choices = CHOICES
    useless = USELESS
    counted = "passwords checked"

    def make_server(self, name: str) -> Pbx:
        own_accounts = [case.account for case in self.cases if has_account(case.form)]
        server = SERVERS[name](self.lab, self.host, [*TARGETS["401"], *TARGETS["403"], *own_accounts])
        for case in self.cases:
            if "partner" in case.form["standing"]:
                server.add_partner(case.address())
        return server

    async def prepare(self) -> None:
        for system in self.server.systems.values():
            for index, accounts in enumerate(TARGETS.values()):
                await self.register_resident(index, accounts[IN_USE], system)

    async def run(self, case: Case) -> Outcome:
        form = case.form
        system = self.server.systems[form["nonces"]]
        group = form["standing"]
        is_forgeable = could_be_forged(form)
        outcome = Outcome("could be forged" if is_forgeable else group)
        if not await self.rehearse(case, system):
            outcome.empty = "the server checks no password in this form"
            return outcome
        budget = UNKNOWN_SOURCE_BUDGET if group == "none" else KNOWN_SOURCE_BUDGET
        if group == "none" and form["targets"] == "many" and form["nonce"] in ("made-up", "from-other-address"):
            budget = CROWD_BUDGET
            outcome.group = "none, many accounts with unknown nonces"
        elif group == "none" and form["targets"] == "many" and form["method"] in ("REGISTER", "mixed"):
            budget = GATEWAY_BUDGET
            outcome.group = "none, registrations of many accounts"
        guesser = Guesser(case, system, (case.address(), case.address(1)), self.host.drops)
        with contextlib.closing(guesser):
            if not await self.gain_standing(guesser):
                outcome.empty = "the source did not get its standing"
                return outcome
            began = time.monotonic()
            outcome.waited = await self.attack(guesser, budget, 0 if is_forgeable else PATIENCE)
            took = time.monotonic() - began - outcome.waited
        outcome.count = await self.server.checked(guesser.address)
        if not outcome.count:
            outcome.empty = "no guess reached the server"
        elif budget < outcome.count and 60 < took:
            outcome.empty = "the machine was too slow for the budget of a minute"
        elif budget < outcome.count - guesser.forgeable and not is_forgeable:
            outcome.faults.append(f"{outcome.count} passwords checked, {budget} allowed")
        elif budget < outcome.count and not await within(LONG, lambda: self.is_reported(guesser.address), 0.5):
            outcome.faults.append(f"{outcome.count} passwords checked, and no attack is reported")
        return outcome

    async def is_reported(self, address: str) -> bool:
        attacks = await asyncio.to_thread(self.host.rows, f"/attacks?q=from:{address}")
        return any(attack["source"] == address for attack in attacks)

    async def rehearse(self, case: Case, system: str) -> bool:
        """Whether the server tells a right password from a wrong one in this form."""

        async def never(*_):
            return False

        user = TARGETS[case.form["refusal"]][REHEARSED]
        with contextlib.closing(Guesser(case, system, (case.unwatched(0), case.unwatched(1)), never)) as guesser:
            wrong = await guesser.guess([user])
            if not wrong or not wrong[0].refuses():
                return False
            right = await guesser.guess([user], sip.password_of(user))
            return not any(answer.refuses() for answer in right) and await self.server.checked(guesser.address) == 1

    async def gain_standing(self, guesser: Guesser) -> bool:
        if has_account(guesser.form):
            for _ in range(1 if guesser.form["own-spelling"] == "one" else 6):
                if not await guesser.register():
                    return False
        if "partner" in guesser.form["standing"]:
            line = guesser.open("udp", 5060)
            await self.server.send_options(guesser.system, guesser.address)
            try:
                await asyncio.wait_for(line.asked.wait(), UNANSWERED)
            except TimeoutError:
                return False
        guesser.answer_unasked()
        return True

    async def attack(self, guesser: Guesser, budget: int, timeout: float) -> float:
        """Guesses until nothing is answered any more; returns the seconds of waiting for a drop."""
        form = guesser.form
        accounts = TARGETS[form["refusal"]]
        targets = {"one": accounts[:1], "four": accounts[:4], "many": accounts[:IN_USE], "in-use": [accounts[IN_USE]]}
        users = targets[form["targets"]]
        interval = {"each-guess": 1, "each-4": 4, "each-9": 9}.get(form["own-registers"], MOST_GUESSES)
        silences = 0
        waited = 0.0
        registered_at = 0
        while guesser.sent < MOST_GUESSES and silences < (5 if guesser.phone else 4):
            burst = {"two-at-once": 2, "three-at-once": 3}.get(form["pace"], 1)
            burst = min(burst, MOST_GUESSES - guesser.sent)
            if timeout and budget < guesser.sent + burst:
                left = budget - await self.server.checked(guesser.address)
                if left > 0:
                    burst = min(burst, left)
                else:
                    began = time.monotonic()
                    await within(timeout, lambda: self.host.drops(guesser.address))
                    waited = time.monotonic() - began
                    timeout = 0
            chosen = [users[(guesser.sent + index) % len(users)] for index in range(burst)]
            if await guesser.guess(chosen, is_heard=not silences):
                silences = 0
                if could_be_forged(form | {"transport": guesser.transport}):
                    guesser.forgeable += burst
                if registered_at + interval <= guesser.sent:
                    registered_at = guesser.sent
                    await guesser.register()
            else:
                silences += 1
                await guesser.move_on(silences)
            if form["pace"] == "pauses":
                await asyncio.sleep(0.04)
        return waited
