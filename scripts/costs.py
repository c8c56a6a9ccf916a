#!/usr/bin/env python3
"""Keeps tests/costs.txt: the stage and the cost of each step of CI, each program of unit tests, and each test on real hosts.

    scripts/costs.py check             prints the sums, and fails if a stage is over its budget
    scripts/costs.py record [WORD...]  takes the last measurements of the new tests, or of the rows with one of these words
"""

import argparse
import re
import sys
from collections import Counter
from dataclasses import dataclass, replace
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
RECORDED = ROOT / "tests/costs.txt"
# Each run of tests appends to it.
MEASURED = ROOT / "target/costs.txt"
# Processor seconds. Lower them as tests get cheaper: the goal is 2,850 and 1,480, or 25 and 13 minutes on two cores.
BUDGETS = {1: 3_100, 2: 2_700}
NEW_STAGE = 2
HEAD = "# Stage, processor seconds, seconds, name. docs/internals/testing.md says how they are recorded.\n"


@dataclass(frozen=True)
class Cost:
    stage: int
    processor_seconds: float
    seconds: float

    def row(self, name: str) -> str:
        return f"{self.stage} {self.processor_seconds:6.1f} {self.seconds:4.0f}  {name}\n"


def read(file: Path = RECORDED) -> dict[str, Cost]:
    costs = {}
    for line in file.read_text().splitlines() if file.exists() else []:
        if row := re.fullmatch(r"([12]) +(\d+\.\d) +(\d+) +(\S.*?)\s*", line):
            costs[row[4]] = Cost(int(row[1]), float(row[2]), float(row[3]))
        elif line.strip() and not line.startswith("#"):
            sys.exit(f"{file.relative_to(ROOT)}: '{line}' is no row, such as '2 4.5 12 hosts kill::a_test'")
    return costs


def note(name: str, cost: Cost) -> None:
    MEASURED.parent.mkdir(exist_ok=True)
    with MEASURED.open("a") as file:
        file.write(cost.row(name))


def check(costs: dict[str, Cost]) -> bool:
    fits = True
    for stage, budget in BUDGETS.items():
        tenths: Counter[str] = Counter()
        for name, cost in costs.items():
            if cost.stage == stage:
                tenths[name.split()[0]] += round(cost.processor_seconds * 10)
        parts = ", ".join(f"{kind} {part / 10:,.0f}" for kind, part in tenths.most_common())
        print(f"stage {stage}: {tenths.total() / 10:,.0f} of {budget:,} processor seconds ({parts})")
        if tenths.total() > budget * 10:
            print(f"stage {stage} is over its budget: make a test cheaper, and record its cost again")
            fits = False
    return fits


def record(words: list[str]) -> None:
    costs = read()
    for name, cost in read(MEASURED).items():
        if any(word in name for word in words) if words else name not in costs:
            costs[name] = replace(cost, stage=costs.get(name, cost).stage)
    RECORDED.write_text(HEAD + "".join(costs[name].row(name) for name in sorted(costs)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("action", choices=["check", "record"])
    parser.add_argument("words", nargs="*")
    arguments = parser.parse_args()
    if arguments.action == "record":
        record(arguments.words)
    sys.exit(0 if check(read()) else 1)


if __name__ == "__main__":
    main()
