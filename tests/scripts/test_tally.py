"""scripts/tally.py, on the real output of nextest and pytest."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from checkout import ROOT

RUST = f"""
#[path = "{ROOT}/tests/not_run.rs"]
mod not_run;

#[test]
fn passes() {{}}

#[test]
fn lacks_two_tools() {{
    not_run::report("label", "no nmap");
    not_run::report("label", "no sipp");
}}

#[test]
fn lacks_a_tool_in_its_inner_run() {{
    if std::env::var_os("INNER").is_some() {{
        return not_run::report("label", "no XDP");
    }}
    let mut inner = std::process::Command::new(std::env::current_exe().unwrap());
    assert!(inner.arg("inner_run").env("INNER", "1").output().unwrap().status.success());
}}

#[test]
fn breaks_after_a_part_was_left_out() {{
    not_run::report("label", "no dig");
    panic!("first\\nsecond");
}}

#[test]
fn dies() {{
    std::process::abort();
}}
"""
PYTHON = """
import pytest

def test_passes(subtests):
    with subtests.test("a claim"):
        pass

def test_skips():
    pytest.skip()

def test_breaks():
    raise RuntimeError("why")

def test_lacks_its_fixture(missing):
    pass
"""


class Sample:
    """A folder with a few tests in Rust and in Python."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        (folder / "Cargo.toml").write_text('[package]\nname = "sample"\nedition = "2024"\n[lib]\npath = "lib.rs"\n[workspace]\n')
        (folder / "lib.rs").write_text(RUST)
        (folder / "test_sample.py").write_text(PYTHON)

    def output_of(self, *command: str) -> str:
        not_run = self.folder / "not-run"
        not_run.write_text("")
        variables = os.environ | {"PALISADE_NOT_RUN": str(not_run), "CARGO_TARGET_DIR": "target"}
        done = subprocess.run(command, cwd=self.folder, env=variables, check=False, capture_output=True, text=True)
        return done.stdout + done.stderr + not_run.read_text()

    def nextest(self, *words: str) -> str:
        return self.output_of("cargo", "nextest", "run", "--offline", "--no-fail-fast", *words)

    def pytest(self, *options: str) -> str:
        return self.output_of(sys.executable, "-m", "pytest", "test_sample.py", *options)

    def sum_of(self, log: str, listed: str | None = None) -> tuple[int, list[str]]:
        """The exit code and the lines of the summary."""
        (self.folder / "log").write_text(log)
        (self.folder / "list").write_text(listed or "")
        options = [] if listed is None else ["--may-not-run", "list"]
        done = subprocess.run([ROOT / "scripts/tally.py", "log", *options], cwd=self.folder, check=False, capture_output=True, text=True)
        return done.returncode, done.stdout.splitlines()


@pytest.fixture(scope="module")
def sample(tmp_path_factory: pytest.TempPathFactory) -> Sample:
    return Sample(tmp_path_factory.mktemp("sample"))


def test_a_test_that_did_not_run_is_counted_once_and_not_as_passed(sample: Sample) -> None:
    for output in ("never", "immediate"):
        code, lines = sample.sum_of(sample.nextest("passes", "lacks", "--success-output", output))
        assert (code, lines[-1]) == (0, "1 passed, 0 failed, 2 not run")
        assert "  lacks_two_tools: no nmap; no sipp" in lines


def test_with_a_list_only_its_tests_may_be_left_out_and_only_for_its_reasons(sample: Sample) -> None:
    log = sample.nextest("passes", "lacks")
    whole = "lacks_two_tools: no nmap; no sipp\nlacks_a_tool_in_its_inner_run: no XDP\n"
    assert sample.sum_of(log, whole)[0] == 0
    for listed in (whole.replace("XDP", "root"), whole.replace("two", "three"), f"#{whole}", whole.replace("lacks_two_tools", "*")):
        code, lines = sample.sum_of(log, listed)
        assert (code, lines[-1]) == (1, "1 passed, 0 failed, 2 not run, of which 1 must run")


def test_a_failed_test_is_named_with_its_reason_and_counted_as_failed_only(sample: Sample) -> None:
    code, lines = sample.sum_of(sample.nextest("breaks", "dies", "passes"))
    assert (code, lines[-1]) == (1, "1 passed, 2 failed, 0 not run")
    assert sorted(lines[-4:-2]) == ["  breaks_after_a_part_was_left_out", "  dies"]
    assert lines[lines.index("Why tests failed:") + 1].endswith(": first second")


@pytest.mark.parametrize("style", ["--quiet", "--verbose"])
def test_an_error_of_pytest_is_a_failure_and_a_skip_did_not_run(sample: Sample, style: str) -> None:
    code, lines = sample.sum_of(sample.pytest(style), "")
    assert (code, lines[-1]) == (1, "1 passed, 2 failed, 1 not run, of which 1 must run")
    assert "  test_sample.py::test_breaks - RuntimeError: why" in lines


def test_a_failed_step_and_an_empty_run_fail(sample: Sample) -> None:
    assert sample.sum_of(sample.nextest("passes") + "== build: FAILED after 3 s\n")[0] == 1
    assert sample.sum_of(sample.nextest("no_such_test"))[0] == 1


def test_the_tests_of_the_console_are_counted_and_named(sample: Sample) -> None:
    vitest = "\x1b[41m FAIL \x1b[49m a.test.ts > it works\n      Tests  1 failed | 39 passed | 1 skipped | 1 todo (42)\n"
    playwright = "    FAIL a page opens (2.5 s)\n    3 passed, 1 failed\n"
    _, lines = sample.sum_of(vitest + playwright)
    assert lines[-4:] == ["  in the console: a.test.ts > it works", "  in the browser: a page opens", "", "42 passed, 2 failed, 2 not run"]
