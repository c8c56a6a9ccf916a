#!/usr/bin/env python3
"""Builds the test programs once, and runs them without Cargo. A test on real hosts gets a process of its own.

    scripts/runner.py build                     compiles them, and notes where they are
    scripts/runner.py stage 1|2                 runs the tests of that stage of tests/costs.txt
    scripts/runner.py named WORD...             runs the tests on real hosts, and the programs of unit tests, with such a name
    scripts/runner.py rows                      fails if tests/costs.txt lacks a test, or has one that is gone
    scripts/runner.py path PROGRAM              prints where hosts, stores or conformance is
    scripts/runner.py exec PROGRAM ARGUMENT...  starts that program
    scripts/runner.py step 1|2 NAME COMMAND...  measures another step of that stage
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict, dataclass
from pathlib import Path

import costs
from costs import ROOT, Cost
from jobs import Job, Pool, task_clock, wait

PROGRAMS = ROOT / "target/test-programs.json"
ON_HOSTS = ("hosts", "stores", "conformance")
# How many tests run at once, and how often one more may start. Most wait for hosts half of their
# time.
LEAST = 3
MOST = 6
LOOK_SECONDS = 3.0
# A program that runs longer than this is taken to hang.
LONGEST = "25m"


@dataclass(frozen=True)
class Program:
    path: str
    folder: str

    def variables(self) -> dict[str, str]:
        return os.environ | {"CARGO_MANIFEST_DIR": self.folder}

    def tests(self, *options: str) -> set[str]:
        listed = subprocess.run([self.path, "--list", *options], check=True, stdout=subprocess.PIPE, text=True).stdout
        return set(re.findall(r"^(\S+): test$", listed, re.MULTILINE))


def build() -> bool:
    programs = {}
    # Beside `--all-targets`, Cargo leaves out the programs that `cargo test` does not run by itself.
    for targets in (["--all-targets"], ["--test", "*"]):
        command = ["scripts/cargo.sh", "build", "--locked", "--workspace", "--message-format=json-render-diagnostics", *targets]
        built = subprocess.run(command, cwd=ROOT, check=False, stdout=subprocess.PIPE, text=True)
        if built.returncode != 0:
            return False
        for made in map(json.loads, built.stdout.splitlines()):
            # A macro is tested through its users, and its empty program needs the compiler's libraries.
            if made.get("executable") and made["profile"]["test"] and made["target"]["kind"] != ["proc-macro"]:
                name = made["target"]["name"]
                source = Path(made["target"]["src_path"]).relative_to(ROOT)
                program = Program(made["executable"], str(Path(made["manifest_path"]).parent))
                programs[name if name in ON_HOSTS else f"unit {source}"] = asdict(program)
    PROGRAMS.write_text(json.dumps(programs, indent=1))
    return True


def read_programs() -> dict[str, Program]:
    if not PROGRAMS.exists():
        sys.exit("the test programs are not built; run `make test-programs`")
    return {name: Program(**program) for name, program in json.loads(PROGRAMS.read_text()).items()}


def read_tests() -> dict[str, tuple[Program, list[str]]]:
    """The test programs by the name of their row, each with its arguments."""
    tests: dict[str, tuple[Program, list[str]]] = {}
    for name, program in read_programs().items():
        if name not in ON_HOSTS:
            tests[name] = (program, [])
            continue
        ignored = program.tests("--ignored")
        tests |= {f"{name} {test}": (program, ["--exact", test]) for test in sorted(program.tests() - ignored)}
        if ignored:
            # The harness then prints why they do not run.
            tests[f"{name} (names the ignored tests)"] = (program, ["--exact", *sorted(ignored)])
    return tests


def check_rows() -> bool:
    tests = set(read_tests())
    rows = {name for name in costs.read() if not name.startswith("step ")}
    for name in sorted(tests - rows):
        print(f"tests/costs.txt lacks '{name}': run `scripts/runner.py named '{name}'`, and then `scripts/costs.py record`")
    for name in sorted(rows - tests):
        print(f"tests/costs.txt has '{name}', which is no test: delete or rename the row")
    return tests == rows


def run(stage: int | None, words: list[str]) -> bool:
    tests = read_tests()
    recorded = costs.read()
    known = {name: recorded.get(name, Cost(costs.NEW_STAGE, 0, 0)) for name in tests}
    names = [name for name in tests if known[name].stage == stage or any(word in name for word in words)]
    pool = Pool(LEAST, MOST, LOOK_SECONDS)
    has_passed = True
    with tempfile.TemporaryDirectory() as logs:
        jobs = []
        # Long tests start first, so that none runs alone at the end.
        for number, name in enumerate(sorted(names, key=lambda name: -known[name].seconds)):
            program, arguments = tests[name]
            command = ["timeout", "--verbose", LONGEST, program.path, *arguments]
            jobs.append(Job(name, command, Path(logs, str(number)), program.variables(), Path(program.folder)))
        for ended in pool.run(jobs):
            name = ended.job.name
            output = ended.job.log.read_text(errors="replace")
            print(output.strip() if ended.code else re.sub(r"(?m)^(running \d+ tests?)?\n", "", output).strip())
            if ended.code != 0:
                has_passed = False
                if "test result: FAILED" not in output:
                    print(f"test {name.split()[1]} ... FAILED\n0 passed, 1 failed: the program has ended with {ended.code}")
            elif "NOT RUN" not in output or name not in recorded:
                costs.note(name, Cost(known[name].stage, ended.processor_seconds, ended.seconds))
            print(f"cost: {ended.processor_seconds:.1f} processor seconds in {ended.seconds:.0f} s: {name}", flush=True)
    return has_passed and not pool.is_stopped


def step(stage: int, name: str, command: list[str]) -> bool:
    started = time.monotonic()
    with task_clock() as clock:
        code, cost = wait(subprocess.Popen(command), clock)
    if code == 0:
        costs.note(f"step {name}", Cost(stage, cost, time.monotonic() - started))
    print(f"cost: {cost:.1f} processor seconds in {time.monotonic() - started:.0f} s: step {name}")
    return code == 0


def main() -> bool:
    match sys.argv[1:]:
        case ["build"]:
            return build()
        case ["stage", "1" | "2" as stage]:
            return run(int(stage), [])
        case ["named", *words] if words:
            return run(None, words)
        case ["rows"]:
            return check_rows()
        case ["path", name] if name in ON_HOSTS:
            print(read_programs()[name].path)
            return True
        case ["exec", name, *arguments] if name in ON_HOSTS:
            program = read_programs()[name]
            return subprocess.call([program.path, *arguments], cwd=program.folder, env=program.variables()) == 0
        case ["step", "1" | "2" as stage, name, *command] if command:
            return step(int(stage), name, command)
    sys.exit(__doc__)


if __name__ == "__main__":
    try:
        sys.exit(0 if main() else 1)
    except KeyboardInterrupt:
        sys.exit(130)
