#!/usr/bin/env python3
"""Runs the suites of scripts/suites.toml side by side, on one build of the program.

A result belongs to a hash of the suite's inputs. `make verify` runs what has not passed with today's inputs, so it goes on
where it was stopped. `make soak` runs all its suites, the oldest result first. Results and logs stay in target/verify.
"""

import argparse
import fcntl
import hashlib
import json
import os
import subprocess
import sys
import tempfile
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from fnmatch import fnmatchcase
from pathlib import Path

from jobs import Ended, Job, Pool
from suites import Suite, read_suites
from tally import Tally

ROOT = Path(__file__).resolve().parent.parent
FOLDER = Path("target/verify")
RESULTS = FOLDER / "results.json"
# The results that were committed, for other clones.
KEPT = Path("tests/verified.json")
PROGRAM = Path("target/release/palisade")
# How many suites run at once, and how often one more may start. A lab uses less than half a core.
LEAST = 3
MOST = 8
LOOK_SECONDS = 10.0
MAY_NOT_RUN = Path(".ci/may-not-run.txt")
PASSED = "passed"
FAILED = "FAILED"
INCOMPLETE = "INCOMPLETE"
UNFINISHED = "unfinished"
# How much of its log a suite shows when it fails.
LAST_LINES = 20
OPTIONS = ("MAKE", "MFLAGS", "GNUMAKE", "NEXTEST_", "PALISADE_", "PYTEST_")
# These describe the machine, and make no suite smaller.
KEPT_VARIABLES = ("PALISADE_CAPTURES", "PALISADE_PATIENCE")


@dataclass
class Run:
    suite: str
    # None if the inputs changed during the run.
    inputs: str | None
    began: str
    # It counts the runs of the suite.
    number: int
    # Selects a soak's next seeds. It rises only after a pass, so a failure is tried again.
    seed: int
    outcome: str = UNFINISHED
    seconds: int = 0
    processor_seconds: int = 0

    @property
    def log(self) -> Path:
        return FOLDER / f"{self.suite}.{self.number}.log"


def choose(known: list[str], patterns: list[str], noun: str = "suite") -> list[str]:
    for pattern in patterns:
        if not any(fnmatchcase(name, pattern) for name in known):
            sys.exit(f"'{pattern}' is no {noun}; there are {', '.join(known)}")
    return [name for name in known if any(fnmatchcase(name, pattern) for pattern in patterns or ["*"])]


def latest(runs: list[Run], suite: Suite, inputs: str | None = None) -> Run | None:
    """The last run with these inputs, or with any."""
    return next((run for run in reversed(runs) if run.suite == suite.name and inputs in (None, run.inputs)), None)


def to_verify(suites: list[Suite], runs: list[Run]) -> list[Suite]:
    """Suites that have failed with these inputs come late, so that they hold up no other."""
    outcomes = {suite.name: run.outcome for suite in suites if (run := latest(runs, suite, suite.hash()))}
    left = [suite for suite in suites if outcomes.get(suite.name) != PASSED]
    return sorted(left, key=lambda suite: (suite.alone, outcomes.get(suite.name) in (FAILED, INCOMPLETE)))


def to_soak(suites: list[Suite], runs: list[Run]) -> list[Suite]:
    ended = [run for run in runs if run.outcome != UNFINISHED]
    return sorted(suites, key=lambda suite: run.began if (run := latest(ended, suite)) else "")


def failed_soaks(suites: list[Suite], runs: list[Run]) -> list[str]:
    """Only a pass ends such a failure: other inputs do not show that it is mended."""
    ended = [run for run in runs if run.outcome in (PASSED, FAILED)]
    return [suite.name for suite in suites if suite.soak and (run := latest(ended, suite)) and run.outcome == FAILED]


def left_out(log: str, may_not_run: list[str]) -> list[str]:
    """The tests that did not run although the suite's command succeeded."""
    tally = Tally()
    tally.read(log)
    return [test for test in tally.not_run() if test not in may_not_run]


def duration(seconds: int) -> str:
    return f"{seconds} s" if seconds < 120 else f"{round(seconds / 60)} min"


def table(suites: list[Suite], runs: list[Run]) -> str:
    rows = [["suite", "result", "inputs", "began (UTC)", "took", "processor", "log"]]
    for suite in suites:
        current = latest(runs, suite, suite.hash())
        if run := current or latest(runs, suite):
            took = ["", ""] if run.outcome == UNFINISHED else [duration(run.seconds), f"{run.processor_seconds} s"]
            log = str(run.log) if run.log.exists() else ""
            rows.append([suite.name, run.outcome, "today's" if current else "older", run.began[:16], *took, log])
        else:
            rows.append([suite.name, "not run", "", "", "", "", ""])
    widths = [max(map(len, column)) for column in zip(*rows)]
    lines = ["  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip() for row in rows]
    passed = sum(row[1:3] == [PASSED, "today's"] for row in rows)
    target = "soak" if suites[0].soak else "verify"
    return "\n".join([*lines, "", f"{passed} of {len(suites)} suites of `make {target}` have passed with today's inputs."])


def environment(inherited: dict[str, str]) -> dict[str, str]:
    """Without the options of make and of the tests: with one of them, a part could pass for the whole."""
    return {name: value for name, value in inherited.items() if name in KEPT_VARIABLES or not name.startswith(OPTIONS)}


def read_runs(file: Path) -> list[Run]:
    try:
        return [Run(**run) for run in json.loads(file.read_text())] if file.exists() else []
    except (ValueError, TypeError) as error:
        sys.exit(f"{file} is damaged ({error}); delete it, and its suites run again")


def load() -> list[Run]:
    local_runs = read_runs(RESULTS)
    return sorted([run for run in read_runs(KEPT) if run not in local_runs] + local_runs, key=lambda run: run.began)


def save(runs: list[Run], file: Path = RESULTS) -> None:
    draft = file.with_suffix(".new")
    draft.write_text("[\n" + ",\n".join(json.dumps(asdict(run)) for run in runs) + "\n]\n")
    draft.replace(file)


def outcome_of(ended: Ended) -> str:
    if ended.code != 0:
        return FAILED
    texts = [Path(file).read_text(errors="replace") for file in (ended.job.log, ended.job.variables["PALISADE_NOT_RUN"])]
    missing = left_out("\n".join(texts), MAY_NOT_RUN.read_text().splitlines())
    with ended.job.log.open("a") as log:
        log.writelines(f"verify: did not run: {test}\n" for test in missing)
    return INCOMPLETE if missing else PASSED


def run_suites(suites: list[Suite], runs: list[Run], scratch: Path) -> bool:
    """Builds what the suites need, runs them, and records the runs. Returns whether all passed."""
    variables = environment(dict(os.environ))
    # The inputs are hashed before the build, since a later edit is not in the programs.
    inputs = {suite.name: suite.hash() for suite in suites}
    builds = sorted({target for suite in suites for target in suite.builds})
    if builds and subprocess.call(["make", "--no-print-directory", *builds], env=variables) != 0:
        return False
    checksum = f"{hashlib.sha256(PROGRAM.read_bytes()).hexdigest()}  {PROGRAM}\n" if PROGRAM.exists() else ""
    planned = {}
    jobs = []
    for suite in suites:
        last = latest(runs, suite)
        seed = last.seed + (last.outcome == PASSED) if last else 2
        run = Run(suite.name, inputs[suite.name], "", last.number + 1 if last else 1, seed if suite.soak else 1)
        not_run = scratch / suite.name
        not_run.touch()
        # Some tests act as other users.
        not_run.chmod(0o666)
        suite_variables = {"PALISADE_NOT_RUN": str(not_run), "PALISADE_MAY_NOT_RUN": str(MAY_NOT_RUN), "NEXT_SEED": str(run.seed)}
        if suite.runs_the_program:
            suite_variables["PALISADE_BINARY"] = str(PROGRAM.resolve())
        command = ["bash", "-e", "-o", "pipefail", "-c", suite.command]
        jobs.append(Job(suite.name, command, run.log, variables | suite_variables, is_alone=suite.alone or suite.soak))
        planned[suite.name] = (suite, run)

    def begin(job: Job) -> None:
        suite, run = planned[job.name]
        run.began = datetime.now(UTC).strftime("%F %T.%f")
        run.log.write_text(checksum if suite.runs_the_program else "")
        # Saved before the start, in case this process is killed.
        runs.append(run)
        save(runs)
        print(f"== {suite.name}: {suite.command} >{run.log}", flush=True)

    pool = Pool(LEAST, MOST, LOOK_SECONDS)
    for ended in pool.run(jobs, begin):
        suite, run = planned[ended.job.name]
        run.outcome = UNFINISHED if pool.is_stopped else outcome_of(ended)
        run.seconds = round(ended.seconds)
        run.processor_seconds = round(ended.processor_seconds)
        if suite.hash() != run.inputs:
            run.inputs = None
        save(runs)
        if run.outcome in (FAILED, INCOMPLETE):
            print(*run.log.read_text(errors="replace").splitlines()[-LAST_LINES:], sep="\n")
        print(f"== {suite.name}: {run.outcome} after {duration(run.seconds)}", flush=True)
    return all(run.outcome == PASSED for _, run in planned.values())


def run_locked(suites: list[Suite], is_soak: bool) -> bool:
    FOLDER.mkdir(parents=True, exist_ok=True)
    with (FOLDER / "lock").open("w") as lock, tempfile.TemporaryDirectory(prefix="verify-") as scratch:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit("another `make verify` or `make soak` runs in this folder; `scripts/verify.py --status` shows how far it is")
        os.chmod(scratch, 0o755)
        runs = load()
        return run_suites((to_soak if is_soak else to_verify)(suites, runs), runs, Path(scratch))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("suites", nargs="*", help="names, or patterns such as 'hosting-*' (default: all)")
    parser.add_argument("--soak", action="store_true", help="run the suites of `make soak`")
    parser.add_argument("--status", action="store_true", help="print the tables, and run nothing")
    parser.add_argument("--keep", action="store_true", help=f"write each suite's last result to {KEPT}, and run nothing")
    arguments = parser.parse_args()
    os.chdir(ROOT)
    known = read_suites()
    if arguments.keep:
        ended = [run for run in load() if run.outcome != UNFINISHED]
        save([run for suite in known.values() if (run := latest(ended, suite))], KEPT)
        return
    offered = [name for name, suite in known.items() if arguments.status or suite.soak == arguments.soak]
    suites = [known[name] for name in choose(offered, arguments.suites)]
    has_passed = arguments.status or run_locked(suites, arguments.soak)
    runs = load()
    for is_soak in (False, True):
        if part := [suite for suite in suites if suite.soak == is_soak]:
            print(f"\n{table(part, runs)}")
    if arguments.status:
        return
    if not arguments.suites and (failed := failed_soaks(list(known.values()), runs)):
        sys.exit(f"A failure of the soak holds the release back: make soak SUITES='{' '.join(failed)}'")
    sys.exit(0 if has_passed and not to_verify(suites, runs) else 1)


if __name__ == "__main__":
    main()
