#!/usr/bin/env python3
"""Sums up the output of test runners for scripts/test.sh.

    scripts/tally.py LOG... [--may-not-run LIST]

It prints the costliest steps and tests, those that failed or did not run, and last `N passed, N failed, N not run`.
With a list, a test that did not run is a failure unless the list names it.
"""

import argparse
import re
import sys
from dataclasses import dataclass, field
from pathlib import Path

COSTLIEST = 20
COLOUR = re.compile(r"\x1b\[[0-9;]*m")
COST = re.compile(r"cost: ([0-9.]+) processor seconds in \d+ s: (.*)")
# Cargo: `test result: ok. 3 passed; 0 failed`; vitest: `Tests  39 passed`; Playwright's reporter
# and checks: `29 passed, 0 failed`.
TOTALS = re.compile(r"test result:|check .* \.\.\. |\d+ passed, \d+ failed| +Tests +")
COUNT = re.compile(r"(\d+) (passed|failed|ignored|skipped|todo)")
STARTED = re.compile(r"running \d+ tests?$")
# What another test prints can come before the name, and between the name and the outcome.
NAME = re.compile(r"test (\S+|\S+ - .*?\(line \d+\))(?: - [a-z ]+)? \.\.\. ")
OUTCOME = re.compile(r"ok(?!  )|FAILED|ignored")
FAILED_IN_BROWSER = re.compile(r"FAIL (.*) \([0-9.]+ s\)$")
NOT_RUN = re.compile(r"NOT RUN (.+?): (.*)")
PANIC = re.compile(r"thread '(.+?)'.* panicked at (\S+)$")
AFTER_PANIC = re.compile(r"$|note: run with|stack backtrace:|test |failures:")
LONGEST_REASON = 1500
STEP = re.compile(r"== .*: (done in|FAILED after) \d+ s$")


@dataclass
class Tally:
    """The results that were read from the logs."""

    counts: dict[str, int] = field(default_factory=lambda: {"passed": 0, "failed": 0, "ignored": 0})
    steps: list[str] = field(default_factory=list)
    seconds: list[tuple[float, str]] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)
    # The location and the message of each thread's first panic.
    panics: dict[str, str] = field(default_factory=dict)
    # Tests that returned early, which the harness counts as passed, with their reasons.
    returned: dict[str, set[str]] = field(default_factory=dict)
    ignored: list[str] = field(default_factory=list)

    def read(self, log: str) -> None:
        name = None
        panic = None
        for line in COLOUR.sub("", log).split("\n"):
            if found := PANIC.search(line):
                panic = None if found[1] in self.panics else found[1]
                self.panics.setdefault(found[1], found[2])
            elif panic and not AFTER_PANIC.match(line):
                self.panics[panic] = f"{self.panics[panic]} {line.strip()}"[:LONGEST_REASON]
            else:
                panic = None
            if found := NOT_RUN.search(line):
                self.returned.setdefault(found[1], set()).add(found[2])
            if found := NAME.search(line):
                name = found[1]
                line = line[found.end() :]
            if STARTED.match(line):
                name = None
            elif found := COST.match(line):
                self.seconds.append((float(found[1]), found[2]))
            elif TOTALS.match(line):
                for number, outcome in COUNT.findall(line):
                    self.counts[outcome if outcome in self.counts else "ignored"] += int(number)
            elif line.startswith(" FAIL  "):
                self.failed.append(f"in the console: {line.removeprefix(' FAIL  ')}")
            elif STEP.match(line):
                self.steps.append(line)
            elif name and (found := OUTCOME.match(line)):
                if found[0] == "FAILED":
                    self.failed.append(name)
                elif found[0] == "ignored":
                    self.ignored.append(f"{name}: {line}")
                name = None
            elif found := FAILED_IN_BROWSER.match(line):
                self.failed.append(f"in the browser: {found[1]}")

    def not_run(self) -> tuple[list[str], list[str]]:
        """`NAME: REASON` of the tests that returned early, and of those that were never started."""
        returned = [f"{name}: {'; '.join(sorted(why))}" for name, why in self.returned.items() if name not in self.failed]
        unnamed = self.counts["ignored"] - len(self.ignored)
        return returned, self.ignored + ["a test without a name here: skipped, see the output above"] * unnamed


def section(title: str, lines: list[str]) -> None:
    if lines:
        print(f"\n{title}", *lines, sep="\n  ")


def summarise(tally: Tally, may_not_run: Path | None) -> bool:
    """Prints the summary, and returns whether the run is a success."""
    returned, ignored = tally.not_run()
    not_run = sorted(returned + ignored)
    refused = []
    if may_not_run:
        listed = may_not_run.read_text().splitlines()
        refused = [test for test in not_run if test not in listed]
    passed = tally.counts["passed"] - len(returned)
    # A step can fail without a failed test, for example if its tests do not compile.
    failed = tally.counts["failed"] or sum("FAILED after" in step for step in tally.steps)

    costliest = sorted(tally.seconds, reverse=True)[:COSTLIEST]
    total = sum(seconds for seconds, _ in tally.seconds)
    section(f"The largest parts of {total:,.0f} processor seconds:", [f"{seconds:6.1f}  {name}" for seconds, name in costliest])
    section("The steps:", [step.removeprefix("== ") for step in tally.steps])
    section("NOT RUN, so not counted as passed:", [test for test in not_run if test not in refused])
    section(f"NOT RUN, which is a failure, since {may_not_run} does not list them:", refused)
    section("Why tests failed:", [f"{name}: {why}" for name, why in tally.panics.items() if name in tally.failed])
    section("FAILED:", tally.failed)
    print(f"\n{passed} passed, {failed} failed, {len(not_run)} not run" + (f", of which {len(refused)} must run" if refused else ""))
    return passed > 0 and not failed and not refused


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("logs", nargs="+", type=Path)
    parser.add_argument("--may-not-run", type=Path, help="the list of tests that need not run")
    arguments = parser.parse_args()
    tally = Tally()
    for log in arguments.logs:
        tally.read(log.read_text(errors="replace"))
    sys.exit(0 if summarise(tally, arguments.may_not_run) else 1)


if __name__ == "__main__":
    main()
