"""What the three searches share: their cases, their run and their report."""

import asyncio
import os
import resource
import shlex
import statistics
from collections import Counter
from collections.abc import Mapping

from labs.harness import Lab, SetupError
from labs.harness.line import Line
from labs.harness.phone import Phone
from labs.protection.asterisk import Asterisk
from labs.protection.blocks import Blocks
from labs.protection.forms import MOST_CASES, Case, Choice, Forms, Outcome
from labs.protection.kamailio import Kamailio
from labs.protection.machine import SHARED_RULES, start_host
from labs.protection.pbx import Pbx
from labs.protection.waiting import LONG

SERVERS = {"asterisk": Asterisk, "kamailio": Kamailio}


def requested_forms(forms: Forms) -> list[Case]:
    if "PALISADE_FORM" not in os.environ:
        return []
    requested = [forms.read(words) for words in os.environ["PALISADE_FORM"].split(";")]
    if os.environ.get("PALISADE_AROUND"):
        requested = [other for form in requested for other in forms.around(form)]
    return [Case(number, form) for number, form in enumerate(requested)]


def drawn_cases(forms: Forms, seed: int, count: int) -> list[Case]:
    numbers = [int(os.environ["PALISADE_CASE"])] if "PALISADE_CASE" in os.environ else range(count)
    if max(numbers) >= MOST_CASES:
        raise SetupError(f"a search has at most {MOST_CASES} cases")
    return [Case(number, forms.draw(seed, number)) for number in numbers]


def allow_many_files(lab: Lab) -> None:
    """A guesser keeps each UDP port that he has used, so that it is not drawn again."""
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limits[1], limits[1]))
    lab.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)


class Search:
    choices: dict[str, Choice]
    # For each server, the choices that mean nothing to it.
    useless: Mapping[str, tuple[str, ...]]
    # The choices that a brief search does not draw.
    slow: tuple[str, ...] = ()
    # What `Outcome.count` counts.
    counted: str
    # These look at many sources together: one case would stop the next and hide its hole, or be punished for it.
    rules_off: tuple[str, ...] = (*SHARED_RULES, "flood")
    at_once = 100

    def __init__(self, lab: Lab, server: str, count: int, is_brief: bool) -> None:
        self.lab = lab
        self.forms = Forms(self.choices, self.useless[server] + (self.slow if is_brief else ()))
        self.requested = requested_forms(self.forms)
        self.cases = self.requested or drawn_cases(self.forms, lab.seed, count)
        allow_many_files(lab)
        self.host = start_host(lab, self.rules_off)
        self.blocks = Blocks(self.host)
        self.server = self.make_server(server)
        self.server.start()

    def make_server(self, name: str) -> Pbx:
        raise NotImplementedError

    async def prepare(self) -> None:
        """Comes before the first case."""

    async def run(self, case: Case) -> Outcome:
        raise NotImplementedError

    async def finish(self, outcomes: list[Outcome]) -> None:
        """Adds the faults that show only after the last case."""

    async def register_resident(self, index: int, account: str, system: str) -> None:
        """Registers a phone that belongs to no case."""
        with Line(f"10.250.{index}.7", system) as line:
            assert await Phone.on(line, account).register(LONG) == 200, "an honest phone cannot register"

    async def run_all(self) -> list[Outcome]:
        room = asyncio.Semaphore(self.at_once)

        async def run(case: Case) -> Outcome:
            async with room:
                return await self.run(case)

        await self.prepare()
        outcomes = await asyncio.gather(*map(run, self.cases))
        await self.finish(outcomes)
        return outcomes

    def judge(self, test: str) -> None:
        """Runs the cases. `test` is the name by which pytest runs this search."""
        outcomes = asyncio.run(self.run_all())
        self.summarize(outcomes)
        failures = []
        for case, outcome in zip(self.cases, outcomes, strict=True):
            words = self.forms.words(case.form)
            if self.requested:
                print(f"case {case.number} [{words}]: {outcome.empty or outcome.count}")
            if outcome.faults:
                failures.append(
                    f"case {case.number} [{words}]: {' and '.join(outcome.faults)}"
                    f" ({self.blocks.describe(case.address())})\n    {self.repetition(case, test)}"
                )
        assert not failures, "\n".join([f"{len(failures)} of {len(outcomes)} cases have failed", *failures])
        assert self.host.service("serve"), "Palisade has ended"
        hollow = sum(bool(outcome.empty) for outcome in outcomes)
        assert hollow <= len(outcomes) / 2, "most cases show nothing"

    def repetition(self, case: Case, test: str) -> str:
        """The command that repeats a case."""
        words = shlex.quote(self.forms.words(case.form))
        choice = f"PALISADE_FORM={words}" if self.requested else f"PALISADE_CASE={case.number}"
        command = ["scripts/lab.sh", test, f"--seed={self.lab.seed}", f"--palisade={self.lab.program}"]
        return f"{choice} {shlex.join(command)}"

    def summarize(self, outcomes: list[Outcome]) -> None:
        shown = [outcome for outcome in outcomes if not outcome.empty]
        for group in sorted({outcome.group for outcome in shown}):
            counts = [outcome.count for outcome in shown if outcome.group == group]
            print(
                f"{group}: {len(counts)} cases; {self.counted}: highest {max(counts)}, median {statistics.median(counts):g}"
            )
        if waits := [outcome.waited for outcome in shown if outcome.waited and not outcome.faults]:
            print(f"{len(waits)} passing cases waited for the drop, the longest {max(waits):.1f} s")
        for reason, count in Counter(outcome.empty for outcome in outcomes if outcome.empty).items():
            print(f"{count} cases show nothing: {reason}")
        if packets := self.host.rationed():
            print(f"the cases disturbed each other: {packets} packets were rationed, though the rule flood is off")
