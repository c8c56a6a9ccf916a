"""Each test runs in a stage of CI or in a suite, and `make help` fits one screen."""

import re
import shlex
import subprocess
import tomllib

import pytest
from checkout import ROOT

TARGETS = re.findall(r"^([a-z][a-z0-9-]*):", (ROOT / "Makefile").read_text(), re.MULTILINE)
SUITES = tomllib.loads((ROOT / "scripts/suites.toml").read_text())["suites"]
COMMANDS = "\n".join(suite["command"] for suite in SUITES.values())


def output_of(*command: str) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def test_the_help_shows_every_target_on_one_screen() -> None:
    text = output_of("make", "--no-print-directory", "help")
    assert [*re.findall(r"^  make (\S+) +\S", text, re.MULTILINE), "help"] == TARGETS
    assert len(TARGETS) <= 20
    assert len(text.splitlines()) < 24


def test_suites_build_only_targets_that_exist() -> None:
    assert {target for suite in SUITES.values() for target in suite.get("builds", [])} <= set(TARGETS)


def test_each_group_of_rust_tests_is_run() -> None:
    """nextest itself gives each test one group."""
    groups = tomllib.loads((ROOT / ".config/nextest.toml").read_text())["test-groups"]
    run = re.findall(r"nextest\.sh group ([\w-]+)", COMMANDS + (ROOT / "scripts/test.sh").read_text())
    # A lab runs the last one, in an emulated machine.
    assert {*run, "systems"} == set(groups)


class Collected:
    """A plugin of pytest that notes which labs a command line selects."""

    def __init__(self, *arguments: str) -> None:
        self.names: set[str] = set()
        # That plugin would collect garbage after each call, which takes most of the time.
        code = pytest.main(["-c", "pytest.ini", "--collect-only", "-qqq", "-p", "no:unraisableexception", *arguments], plugins=[self])
        assert code == pytest.ExitCode.OK, f"`scripts/lab.sh {shlex.join(arguments)}` selects no lab"

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        self.names = {item.nodeid for item in session.items}


def test_each_lab_runs_in_ci_in_a_suite_or_as_a_benchmark(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    left = Collected("-m", "not ci and not bench").names
    for arguments in re.findall(r"scripts/lab\.sh ([^;\n]*)", COMMANDS):
        left -= Collected(*shlex.split(arguments.replace("$NEXT_SEED", "1"))).names
    assert not left, "no suite of scripts/suites.toml runs these labs"
