#!/usr/bin/env python3
"""Sums up the output of nextest, pytest, vitest and Playwright for scripts/test.sh.

    scripts/tally.py LOG... [--may-not-run LIST]

It prints the steps, the tests that failed or did not run, and last `N passed, N failed, N not run`.
With a list, a test that did not run is a failure unless the list names it.
"""

import argparse
import re
import sys
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

COLOUR = re.compile(r"\x1b\[[0-9;]*m")
# What nextest calls skipped belongs to another stage or suite.
NEXTEST_TOTALS = re.compile(r" *Summary \[.*\] [\d/]+ tests? run: (.*?)(, \d+ skipped)?$")
PYTEST_TOTALS = re.compile(r"(?:=+ )?(\d+ [a-z].*) in [\d.]+s\b")
# The checks of scripts/test.sh, Playwright's reporter, and vitest.
OTHER_TOTALS = re.compile(r"(?:check .* \.\.\. | *)(\d+ passed, \d+ failed)$| +Tests +(.*)")
COUNT = re.compile(r"(\d+) (passed|failed|exec failed|timed out|error|skipped|xfailed|todo)")
OUTCOMES = {"passed": "passed", "failed": "failed", "exec failed": "failed", "timed out": "failed", "error": "failed"}
FAILED_IN_NEXTEST = re.compile(r" *(?:FAIL|XFAIL|TIMEOUT|ABORT|SIG[A-Z]+|FAIL \+ LEAK) \[.*?\] (?:\(.*?\) )?\S+ (\S+)$")
FAILED_IN_PYTEST = re.compile(r"(?:FAILED|ERROR) (\S+\.py\b.*)|SUBFAILED(.*)")
FAILED_IN_BROWSER = re.compile(r" *FAIL (.*) \([0-9.]+ s\)$")
NOT_RUN = re.compile(r"NOT RUN (.+?): (.*)")
PANIC = re.compile(r"thread '(.+?)'.* panicked at (\S+)$")
AFTER_PANIC = re.compile(r" *($|note: run with|stack backtrace:)")
LONGEST_REASON = 1500
STEP = re.compile(r"== .*: (done in|FAILED after) \d+ s$")


@dataclass
class Tally:
    """The results that were read from the logs."""

    counts: Counter[str] = field(default_factory=Counter)
    steps: list[str] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)
    # The location and the message of each thread's first panic.
    panics: dict[str, str] = field(default_factory=dict)
    # Rust tests that returned early, which nextest counts as passed, with their reasons.
    returned: dict[str, set[str]] = field(default_factory=dict)

    def read(self, log: str) -> None:
        lines = COLOUR.sub("", log).split("\n")
        self.read_panics(lines)
        for line in lines:
            if found := NOT_RUN.search(line):
                self.returned.setdefault(found[1], set()).add(found[2])
            elif found := NEXTEST_TOTALS.match(line):
                self.count(found[1])
            elif PYTEST_TOTALS.match(line) or OTHER_TOTALS.match(line):
                self.count(line)
            elif STEP.match(line):
                self.steps.append(line)
            elif (name := failed_test(line)) and name not in self.failed:
                self.failed.append(name)

    def count(self, totals: str) -> None:
        for number, outcome in COUNT.findall(totals):
            self.counts[OUTCOMES.get(outcome, "skipped")] += int(number)

    def read_panics(self, lines: list[str]) -> None:
        thread = None
        for line in lines:
            if found := PANIC.search(line):
                thread = None if found[1] in self.panics else found[1]
                self.panics.setdefault(found[1], found[2])
            elif thread and not AFTER_PANIC.match(line):
                self.panics[thread] = f"{self.panics[thread]} {line.strip()}"[:LONGEST_REASON]
            else:
                thread = None

    def returned_early(self) -> list[str]:
        return [f"{name}: {'; '.join(sorted(why))}" for name, why in self.returned.items() if name not in self.failed]

    def not_run(self) -> list[str]:
        """Each as `NAME: REASON`."""
        return sorted(self.returned_early() + ["a test without a name here: skipped, see the output above"] * self.counts["skipped"])


def failed_test(line: str) -> str | None:
    if found := FAILED_IN_NEXTEST.match(line):
        return found[1]
    if found := FAILED_IN_PYTEST.match(line):
        return (found[1] or found[2]).strip()[:LONGEST_REASON]
    if line.startswith(" FAIL  "):
        return f"in the console: {line.removeprefix(' FAIL  ')}"
    if found := FAILED_IN_BROWSER.match(line):
        return f"in the browser: {found[1]}"
    return None


def section(title: str, lines: list[str]) -> None:
    if lines:
        print(f"\n{title}", *lines, sep="\n  ")


def summarise(tally: Tally, may_not_run: Path | None) -> bool:
    """Prints the summary, and returns whether the run is a success."""
    not_run = tally.not_run()
    refused = []
    if may_not_run:
        listed = may_not_run.read_text().splitlines()
        refused = [test for test in not_run if test not in listed]
    passed = tally.counts["passed"] - len(tally.returned_early())
    # A step can fail without a failed test, for example if its tests do not compile.
    failed = tally.counts["failed"] or sum("FAILED after" in step for step in tally.steps)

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
