#!/usr/bin/env python3
"""Runs the benchmarks of tests/labs/bench, and writes their tables into the docs.

Figures are written only if they come from the release build of a commit, at full size, in three rounds or more, on a quiet machine.
Other runs only print them. What each benchmark has printed stays in target/bench/NAME.log.
"""

import argparse
import json
import os
import platform
import re
import subprocess
import sys
import tempfile
import time
import tomllib
from dataclasses import asdict, dataclass
from pathlib import Path

import figures
from figures import Record
from verify import LAST_LINES, choose

ROOT = Path(__file__).resolve().parent.parent
FOLDER = ROOT / "tests/bench"
RECORDS = FOLDER / "figures.json"
LOGS = ROOT / "target/bench"
RELEASE = Path("target/release/palisade")
BENCHMARKS = (str(ROOT / "scripts/lab.sh"), "tests/labs/bench")


class Failed(Exception):
    """A benchmark has given no figures. The others still run."""


def read_tables() -> dict[str, str]:
    return tomllib.loads((FOLDER / "tables.toml").read_text())


def read_records() -> dict[str, Record]:
    return {name: Record(**record) for name, record in json.loads(RECORDS.read_text()).items()}


def pages() -> list[Path]:
    return [ROOT / "README.md", *sorted((ROOT / "docs/internals/performance").glob("*.md"))]


def write(tables: dict[str, str], records: dict[str, Record]) -> None:
    text = json.dumps({name: asdict(records[name]) for name in sorted(records)}, indent=1)
    RECORDS.write_text(re.sub(r"\[[^\]]*\]", lambda row: json.dumps(json.loads(row[0])), text) + "\n")
    for page in pages():
        page.write_text(figures.fill_page(page.read_text(), tables, records))


def commit_of(version: str) -> str | None:
    """Only `make build` names a commit, and it says if the tree differed from that."""
    named = re.search(r"\(commit ([0-9a-f]{8})[0-9a-f]*\)", version)
    return named[1] if named else None


def describe_machine() -> str:
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    processor = re.sub(r"\((R|TM)\)| Processor| CPU", "", model[1]) if model else platform.machine()
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    kernel = ".".join(platform.release().split(".")[:2])
    return f"{len(os.sched_getaffinity(0))} cores of {processor}, {memory:.0f} GiB, Linux {kernel}"


@dataclass(frozen=True)
class Session:
    """The state that all benchmarks of one run share."""

    # The command of pytest, with the options for all benchmarks.
    command: list[str]
    # None if the figures are not for the docs.
    commit: str | None
    tables: dict[str, str]

    def output_of(self, name: str) -> str:
        """Runs the tests that have this name in their marker `bench`, and returns what they have recorded."""
        path = LOGS / f"{name}.log"
        words = [*self.command, "-m", f"bench(name='{name}')", "--capture=no", "--exitfirst"]
        with path.open("w") as log, tempfile.NamedTemporaryFile("r") as recorded:
            environment = os.environ | {"PALISADE_FIGURES": recorded.name, "PALISADE_QUIET": "1" if self.commit else ""}
            ended = subprocess.run(words, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=False)
            if ended.returncode != 0:
                raise Failed("\n".join(path.read_text(errors="replace").splitlines()[-LAST_LINES:]))
            return recorded.read()

    def measure(self, name: str) -> Record:
        lines = [json.loads(line) for line in self.output_of(name).splitlines()]
        values = figures.read_values([line["figures"] for line in lines])
        try:
            found = figures.summarise(figures.names(self.tables, name), values)
        except ValueError as error:
            raise Failed(str(error)) from error
        return Record(self.commit or "no commit", describe_machine(), lines[0]["rounds"], lines[0]["peers"], found)

    def run(self, name: str) -> bool:
        started = time.monotonic()
        print(f"== {name}", flush=True)
        try:
            record = self.measure(name)
        except Failed as error:
            print(f"{error}\n== {name}: FAILED; see {(LOGS / name).relative_to(ROOT)}.log", flush=True)
            return False
        if self.commit:
            write(self.tables, read_records() | {name: record})
        for figure, (low, middle, high) in record.figures.items():
            spread = f" ({figures.text_of(low)} to {figures.text_of(high)})" if low != high else ""
            print(f"{figure} {figures.text_of(middle)}{spread}")
        print(f"== {name}: done in {time.monotonic() - started:.0f} s", flush=True)
        return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("only", nargs="*", help="names, or patterns such as 'log*' (default: all)")
    parser.add_argument("--program", type=Path, default=RELEASE, help=f"default: {RELEASE}")
    parser.add_argument("--rounds", type=int, help="in place of each benchmark's own number")
    parser.add_argument("--smallest", action="store_true", help="one round at the smallest size, to see that each works")
    parser.add_argument("--tables", action="store_true", help="write the tables from the recorded figures, and run nothing")
    arguments = parser.parse_args()
    os.chdir(ROOT)
    tables = read_tables()
    benchmarks = figures.benchmarks(tables)
    if arguments.tables:
        write(tables, {name: record for name, record in read_records().items() if name in benchmarks})
        return
    chosen = choose(benchmarks, arguments.only, "benchmark")
    program = ROOT / arguments.program
    command = [*BENCHMARKS, f"--palisade={program}"]
    is_for_docs = not arguments.smallest
    if not arguments.smallest:
        command.append("--full")
    if arguments.rounds is not None:
        if arguments.rounds < 1:
            parser.error("--rounds must be 1 or more")
        command.append(f"--rounds={arguments.rounds}")
        is_for_docs = is_for_docs and figures.MIN_ROUNDS <= arguments.rounds
    if not program.exists():
        sys.exit(f"{arguments.program} is missing; `make bench` builds the program")
    commit = None
    if is_for_docs:
        version = subprocess.run([program, "--version"], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()
        commit = commit_of(version)
        if commit is None and arguments.program == RELEASE:
            print(f"'{version}' is no commit, so its figures are only printed")
    LOGS.mkdir(parents=True, exist_ok=True)
    session = Session(command, commit, tables)
    failed = [name for name in chosen if not session.run(name)]
    print(f"\n{len(chosen) - len(failed)} passed, {len(failed)} failed{': ' if failed else ''}{' '.join(failed)}")
    print("The docs have the new figures." if commit and len(failed) < len(chosen) else "The docs are unchanged.")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
