#!/usr/bin/env python3
"""Runs the long suites of scripts/suites.txt, and prints the commit on which each one last passed.

A suite that has passed on this commit is not run again, so a run goes on where it was stopped.
Results and logs stay in target/verify.
"""

import argparse
import fcntl
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict, dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from types import FrameType

from releases import read_head
from tally import Tally

ROOT = Path(__file__).resolve().parent.parent
FOLDER = Path("target/verify")
RESULTS = FOLDER / "results.json"
MAY_NOT_RUN = Path(".ci/may-not-run.txt")
PASSED, FAILED, INCOMPLETE, UNFINISHED = "passed", "FAILED", "INCOMPLETE", "unfinished"
# How much of its log a suite shows when it fails.
LAST_LINES = 20
# These describe the machine. Other variables of the tests could make a suite smaller.
KEPT_VARIABLES = ("PALISADE_CAPTURES", "PALISADE_PATIENCE", "HOME", "PATH")


@dataclass
class Run:
    suite: str
    # None if the tree differed from its commit, before or after the run.
    commit: str | None
    log: str
    outcome: str = UNFINISHED
    seconds: int = 0


def read_suites(table: str) -> dict[str, str]:
    """The command of each suite."""
    suites: dict[str, str] = {}
    for line in table.splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        row = re.fullmatch(r"([a-z0-9.-]+) +(\S.*)", line)
        if not row or row[1] in suites:
            sys.exit(f"scripts/suites.txt: '{line}' is not a new name and a command, such as 'kills  make kills'")
        suites[row[1]] = row[2]
    return suites


def choose(known: list[str], patterns: list[str], noun: str = "suite") -> list[str]:
    for pattern in patterns:
        if not any(fnmatchcase(name, pattern) for name in known):
            sys.exit(f"'{pattern}' is no {noun}; there are {', '.join(known)}")
    return [name for name in known if any(fnmatchcase(name, pattern) for pattern in patterns or ["*"])]


def latest(runs: list[Run], suite: str, commit: str | None) -> Run | None:
    """No run counts for a changed tree: that may have changed again."""
    return next((run for run in reversed(runs) if commit and (run.suite, run.commit) == (suite, commit)), None)


def to_do(suites: list[str], runs: list[Run], commit: str | None) -> list[str]:
    """Suites that have failed on this commit come last, so that they hold up no other."""
    outcomes = {suite: run.outcome for suite in suites if (run := latest(runs, suite, commit))}
    left = [suite for suite in suites if outcomes.get(suite) != PASSED]
    return sorted(left, key=lambda suite: outcomes.get(suite) in (FAILED, INCOMPLETE))


def left_out(log: str, may_not_run: list[str]) -> list[str]:
    """What did not run in a suite whose command has succeeded, as Cargo does for these."""
    tally = Tally()
    tally.read(log)
    returned, _ = tally.not_run()
    if "test result:" in log and not tally.counts["passed"]:
        returned.append("all tests: none has the name that the command asks for")
    return [test for test in returned if test not in may_not_run]


def duration(seconds: int) -> str:
    return f"{seconds} s" if seconds < 120 else f"{round(seconds / 60)} min"


def table(suites: list[str], runs: list[Run], commit: str | None) -> str:
    rows = [["suite", "last passed on", "last run", "on", "took", "log"]]
    for suite in suites:
        own = [run for run in runs if run.suite == suite]
        run = latest(own, suite, commit) or (own[-1] if own else None)
        passes = [past.commit for past in own if past.outcome == PASSED and past.commit]
        row = [suite, passes[-1][:8] if passes else "-"]
        if run is None:
            rows.append([*row, "not run", "", "", ""])
        else:
            took = "" if run.outcome == UNFINISHED else duration(run.seconds)
            rows.append([*row, run.outcome, run.commit[:8] if run.commit else "no commit", took, run.log])
    widths = [max(map(len, column)) for column in zip(*rows)]
    lines = ["  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip() for row in rows]
    if commit is None:
        return "\n".join([*lines, "", "This tree is no commit, so no run counts for it. Commit the changes first."])
    passed = len(suites) - len(to_do(suites, runs, commit))
    return "\n".join([*lines, "", f"{passed} of {len(suites)} suites have passed on {commit[:8]}."])


def environment(inherited: dict[str, str], makefile: str) -> dict[str, str]:
    """Without make's options and variables: with ROWS=btrfs-6.2 or -i, a part would pass for the whole."""
    options = set(re.findall(r"\$\(([A-Z_]+)\)", makefile))
    return {
        name: value
        for name, value in inherited.items()
        if name in KEPT_VARIABLES or not (name in options or name.startswith(("MAKE", "MFLAGS", "GNUMAKE", "PALISADE_")))
    }


def clean_commit() -> str | None:
    head = read_head(ROOT)
    return head.commit if head and not head.is_changed else None


def load() -> list[Run]:
    try:
        return [Run(**run) for run in json.loads(RESULTS.read_text())] if RESULTS.exists() else []
    except (ValueError, TypeError) as error:
        sys.exit(f"{RESULTS} is damaged ({error}); delete it, and all suites run again")


def save(runs: list[Run]) -> None:
    draft = RESULTS.with_suffix(".new")
    draft.write_text(json.dumps([asdict(run) for run in runs], indent=1))
    draft.replace(RESULTS)


class Runner:
    """Runs one command at a time, and passes a signal on to all its processes."""

    def __init__(self) -> None:
        self.process: subprocess.Popen[bytes] | None = None
        self.is_stopped = False
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            # Under nohup, or in the background, the shell has one ignored.
            if signal.getsignal(number) is not signal.SIG_IGN:
                signal.signal(number, self.stop)

    def stop(self, number: int, _frame: FrameType | None) -> None:
        self.is_stopped = True
        if self.process and self.process.returncode is None:
            os.killpg(self.process.pid, number)

    def outcome_of(self, command: str, log: Path) -> str:
        variables = environment(dict(os.environ), Path("Makefile").read_text())
        with log.open("w") as output, tempfile.NamedTemporaryFile("r", prefix="not-run-") as not_run:
            # Some tests act as other users.
            os.chmod(not_run.name, 0o666)
            variables |= {"PALISADE_NOT_RUN": not_run.name, "PALISADE_MAY_NOT_RUN": str(MAY_NOT_RUN)}
            self.process = subprocess.Popen(
                ["bash", "-e", "-o", "pipefail", "-c", command],
                env=variables,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
            if self.is_stopped:
                self.stop(signal.SIGTERM, None)
            code = self.process.wait()
            if self.is_stopped:
                return UNFINISHED
            if code != 0:
                return FAILED
            missing = left_out(f"{log.read_text(errors='replace')}\n{not_run.read()}", MAY_NOT_RUN.read_text().splitlines())
            output.writelines(f"verify: did not run: {test}\n" for test in missing)
        return INCOMPLETE if missing else PASSED


def run_suites(commands: dict[str, str], runs: list[Run]) -> bool:
    """Adds to the runs, and returns whether all have passed."""
    runner, has_passed = Runner(), True
    for suite in to_do(list(commands), runs, clean_commit()):
        if runner.is_stopped:
            return False
        log = FOLDER / f"{suite}.{1 + sum(run.suite == suite for run in runs)}.log"
        run, started = Run(suite, clean_commit(), str(log)), time.monotonic()
        # Saved before the start, in case this process is killed.
        runs.append(run)
        save(runs)
        print(f"== {suite}: {commands[suite]} >{log}", flush=True)
        run.outcome = runner.outcome_of(commands[suite], log)
        run.seconds = round(time.monotonic() - started)
        if clean_commit() != run.commit:
            run.commit = None
        save(runs)
        if run.outcome in (FAILED, INCOMPLETE):
            print(*log.read_text(errors="replace").splitlines()[-LAST_LINES:], sep="\n")
        print(f"== {suite}: {run.outcome} after {duration(run.seconds)}", flush=True)
        has_passed &= run.outcome == PASSED
    return has_passed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("suites", nargs="*", help="names, or patterns such as 'hosting-*' (default: all)")
    parser.add_argument("--status", action="store_true", help="print the table, and run nothing")
    arguments = parser.parse_args()
    os.chdir(ROOT)
    commands = read_suites(Path("scripts/suites.txt").read_text())
    suites = choose(list(commands), arguments.suites)
    if arguments.status:
        print(table(suites, load(), clean_commit()))
        return
    FOLDER.mkdir(parents=True, exist_ok=True)
    with (FOLDER / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit("another `make verify` runs in this folder; `make verify-status` shows how far it is")
        runs = load()
        has_passed = run_suites({suite: commands[suite] for suite in suites}, runs)
    commit = clean_commit()
    print(f"\n{table(suites, runs, commit)}")
    sys.exit(0 if has_passed and commit and not to_do(suites, runs, commit) else 1)


if __name__ == "__main__":
    main()
