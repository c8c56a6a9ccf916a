#!/usr/bin/env python3
"""Runs the benchmarks of tests/bench/benchmarks.toml, and writes their tables into the docs.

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
import time
import tomllib
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

import figures
from figures import Record
from verify import LAST_LINES, choose

ROOT = Path(__file__).resolve().parent.parent
FOLDER = ROOT / "tests/bench"
RECORDS = FOLDER / "figures.json"
LOGS = ROOT / "target/bench"
RELEASE = Path("target/release/palisade")
# Before a benchmark, the machine must use less than this share of one core, for this many seconds.
QUIET_SHARE = 0.15
QUIET_SECONDS = 2
# Load that lasts longer than this many seconds is not left over from the last benchmark.
QUIET_WITHIN = 120


@dataclass(frozen=True)
class Benchmark:
    """benchmarks.toml explains the members."""

    command: str
    rounds: int
    smallest: str = ""
    full: str = ""
    only_in_full: list[str] = field(default_factory=list)
    told_apart_by: list[str] = field(default_factory=list)
    packages: list[str] = field(default_factory=list)
    peers: list[str] = field(default_factory=list)
    prepare: str = "true"


class Failed(Exception):
    """A benchmark has given no figures. The others still run."""


def read_benchmarks() -> dict[str, Benchmark]:
    return {name: Benchmark(**row) for name, row in tomllib.loads((FOLDER / "benchmarks.toml").read_text()).items()}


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


def busy_seconds() -> float:
    user, nice, system, _, _, hard, soft = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + hard + soft) / os.sysconf("SC_CLK_TCK")


def await_quiet() -> None:
    os.sync()
    for _ in range(QUIET_WITHIN // QUIET_SECONDS):
        before = busy_seconds()
        time.sleep(QUIET_SECONDS)
        if busy_seconds() - before < QUIET_SHARE * QUIET_SECONDS:
            return
    raise Failed(f"other work has kept the machine busy for {QUIET_WITHIN} s")


def version_of(package: str) -> str:
    """The package's own version, not its source's: the source version of `postgresql` is that of
    Debian's tools.
    """
    asked = ["dpkg-query", "--show", "--showformat=${Status} ${Version}", package]
    answer = subprocess.run(asked, capture_output=True, text=True, check=False).stdout
    installed = re.search(r"ok installed (?:\d+:)?(\d[\d.]*\d|\d)", answer)
    if not installed:
        raise Failed(f"it needs the package {package}: see docs/internals/performance.md")
    return f"{package} {installed[1]}"


def shell(command: str, variables: dict[str, str], log: Path) -> None:
    with log.open("a") as output:
        words = ["bash", "-eu", "-o", "pipefail", "-c", command]
        environment = os.environ | variables | {"PYTHONDONTWRITEBYTECODE": "1"}
        ended = subprocess.run(words, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False)
    if ended.returncode != 0:
        raise Failed("\n".join([f"exit code {ended.returncode}", *log.read_text(errors="replace").splitlines()[-LAST_LINES:]]))


@dataclass(frozen=True)
class Session:
    """The state that all benchmarks of one run share."""

    program: Path
    # None if the figures are not for the docs.
    commit: str | None
    is_smallest: bool
    tables: dict[str, str]

    def measure(self, name: str, benchmark: Benchmark) -> Record:
        rounds, size = (1, benchmark.smallest) if self.is_smallest else (benchmark.rounds, benchmark.full)
        variables = {"PALISADE": str(self.program), "ROUNDS": str(rounds), "SIZE": size}
        log = LOGS / f"{name}.log"
        log.write_text("")
        shell(f"scripts/packages.sh {' '.join(benchmark.packages)}; {benchmark.prepare}", variables, log)
        peers = [version_of(package) for package in benchmark.peers]
        if self.commit:
            await_quiet()
        for _ in range(1 if "$ROUNDS" in benchmark.command else rounds):
            shell(benchmark.command, variables, log)
        values = figures.read_values(name, benchmark.told_apart_by, log.read_text(errors="replace"))
        spared = tuple(benchmark.only_in_full if self.is_smallest else [])
        try:
            found = figures.summarise([figure for figure in figures.names(self.tables, name) if not figure.startswith(spared)], values)
        except ValueError as error:
            raise Failed(str(error)) from error
        return Record(self.commit or "no commit", describe_machine(), rounds, peers, found)

    def run(self, name: str, benchmark: Benchmark) -> bool:
        started = time.monotonic()
        print(f"== {name}", flush=True)
        try:
            record = self.measure(name, benchmark)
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
    benchmarks = read_benchmarks()
    tables = read_tables()
    if arguments.tables:
        write(tables, {name: record for name, record in read_records().items() if name in benchmarks})
        return
    chosen = choose(list(benchmarks), arguments.only, "benchmark")
    if arguments.rounds is not None:
        if arguments.rounds < 1:
            parser.error("--rounds must be 1 or more")
        benchmarks = {name: replace(benchmark, rounds=arguments.rounds) for name, benchmark in benchmarks.items()}
    program = ROOT / arguments.program
    commit = None
    if not program.exists():
        sys.exit(f"{arguments.program} is missing; `make bench` builds the program")
    if not arguments.smallest and all(figures.MIN_ROUNDS <= benchmarks[name].rounds for name in chosen):
        version = subprocess.run([program, "--version"], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()
        commit = commit_of(version)
        if commit is None and arguments.program == RELEASE:
            print(f"'{version}' is no commit, so its figures are only printed")
    LOGS.mkdir(parents=True, exist_ok=True)
    session = Session(program, commit, arguments.smallest, tables)
    failed = [name for name in chosen if not session.run(name, benchmarks[name])]
    print(f"\n{len(chosen) - len(failed)} passed, {len(failed)} failed{': ' if failed else ''}{' '.join(failed)}")
    print("The docs have the new figures." if commit and len(failed) < len(chosen) else "The docs are unchanged.")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
