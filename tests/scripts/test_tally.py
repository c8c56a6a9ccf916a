"""scripts/tally.py, on the output of a real test binary."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TALLY = ROOT / "scripts/tally.py"
SOURCE = """
#[path = "NOT_RUN"]
mod not_run;

#[test]
fn passes() {}

#[test]
fn lacks_two_tools() {
    not_run::report("label", "no nmap");
    not_run::report("label", "no sipp");
}

#[test]
fn lacks_a_tool_in_its_inner_run() {
    if std::env::var_os("INNER").is_some() {
        return not_run::report("label", "no XDP");
    }
    let mut inner = std::process::Command::new(std::env::current_exe().unwrap());
    assert!(inner.arg("inner_run").env("INNER", "1").output().unwrap().status.success());
}

#[test]
#[ignore = "slow: make long"]
fn is_slow() {}

#[test]
fn breaks_after_a_part_was_left_out() {
    not_run::report("label", "no dig");
    panic!("first\\nsecond");
}
"""


class Sums(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.folder / "tests.rs").write_text(SOURCE.replace("NOT_RUN", str(ROOT / "tests/not_run.rs")))
        subprocess.run(["rustc", "--edition=2024", "--test", cls.folder / "tests.rs", "--out-dir", cls.folder], check=True)

    def sum_of(self, log: str, listed: str | None = None) -> tuple[int, list[str]]:
        (self.folder / "log").write_text(log)
        (self.folder / "list").write_text(listed or "")
        options = [] if listed is None else ["--may-not-run", str(self.folder / "list")]
        done = subprocess.run([sys.executable, TALLY, self.folder / "log", *options], check=False, capture_output=True, text=True)
        return done.returncode, done.stdout.splitlines()

    def log_of(self, *arguments: str, threads: int = 2) -> str:
        not_run = self.folder / "not-run"
        not_run.write_text("")
        environment = os.environ | {"PALISADE_NOT_RUN": str(not_run), "RUST_TEST_THREADS": str(threads)}
        command = [str(self.folder / "tests"), *arguments]
        output = subprocess.run(command, check=False, env=environment, capture_output=True).stdout
        return output.decode() + not_run.read_text()

    def test_a_test_that_did_not_run_is_counted_once_and_not_as_passed(self) -> None:
        for threads in (1, 3):
            code, lines = self.sum_of(self.log_of("--skip", "breaks", threads=threads))
            self.assertEqual((code, lines[-1]), (0, "1 passed, 0 failed, 3 not run"))
            self.assertIn("  lacks_two_tools: no nmap; no sipp", lines)

    def test_with_a_list_only_its_tests_may_be_left_out_and_only_for_its_reasons(self) -> None:
        log = self.log_of("--skip", "breaks")
        whole = "lacks_two_tools: no nmap; no sipp\nlacks_a_tool_in_its_inner_run: no XDP\nis_slow: ignored, slow: make long\n"
        self.assertEqual(self.sum_of(log, whole)[0], 0)
        for listed in (whole.replace("XDP", "root"), whole.replace("two", "three"), whole.replace("is_slow", "#is_slow"), whole.replace("is_slow", "*")):
            code, lines = self.sum_of(log, listed)
            self.assertEqual((code, lines[-1]), (1, "1 passed, 0 failed, 3 not run, of which 1 must run"))

    def test_a_failed_test_is_named_and_counted_as_failed_only(self) -> None:
        code, lines = self.sum_of(self.log_of("breaks", "passes"))
        self.assertEqual((code, lines[-3:]), (1, ["  breaks_after_a_part_was_left_out", "", "1 passed, 1 failed, 0 not run"]))

    def test_the_summary_says_where_a_test_failed(self) -> None:
        _, lines = self.sum_of(self.log_of("breaks"))
        self.assertRegex(lines[lines.index("Why tests failed:") + 1], r"breaks_after_a_part_was_left_out: \S+:\d+:\d+: first second$")

    def test_a_failed_test_of_the_console_is_named(self) -> None:
        _, lines = self.sum_of("\x1b[41m FAIL \x1b[49m a.test.ts > it works\n      Tests  1 failed (1)\n")
        self.assertIn("  in the console: a.test.ts > it works", lines)

    def test_a_failed_step_and_an_empty_run_fail(self) -> None:
        self.assertEqual(self.sum_of(self.log_of("passes") + "== build: FAILED after 3 s\n")[0], 1)
        self.assertEqual(self.sum_of(self.log_of("no_such_test"))[0], 1)

    def test_skipped_tests_of_the_console_did_not_run(self) -> None:
        code, lines = self.sum_of("      Tests  \x1b[32m39 passed\x1b[39m | 1 skipped | 1 todo (41)\n", "")
        self.assertEqual((code, lines[-1]), (1, "39 passed, 0 failed, 2 not run, of which 2 must run"))

    def test_output_of_another_test_may_come_before_an_outcome(self) -> None:
        log = "test a ... ok   a page opens (2.5 s)\n1 passed, 0 failed\nignored, slow\ntest result: ok. 0 passed; 0 failed; 1 ignored\n"
        code, lines = self.sum_of(log, "a: ignored, slow")
        self.assertEqual((code, lines[-1]), (0, "1 passed, 0 failed, 1 not run"))

    def test_the_costliest_come_first(self) -> None:
        lines = self.sum_of("cost: 2.0 processor seconds in 9 s: hosts b\ncost: 20.0 processor seconds in 11 s: step a\n")[1]
        self.assertEqual([line.strip() for line in lines[1:4]], ["The largest parts of 22 processor seconds:", "20.0  step a", "2.0  hosts b"])
