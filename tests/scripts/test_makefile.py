"""The Makefile, its help and the table of `make verify` agree."""

import re
import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGETS = re.findall(r"^([a-z][a-z0-9-]*):", (ROOT / "Makefile").read_text(), re.MULTILINE)
SUITES = re.sub("#.*", "", (ROOT / "scripts/suites.toml").read_text())


def make(target: str) -> str:
    return subprocess.run(["make", "--no-print-directory", target], cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def described(text: str) -> list[str]:
    return re.findall(r"^  make (\S+) +\S", text, re.MULTILINE)


class Targets(unittest.TestCase):
    def test_the_short_help_has_about_a_dozen_targets(self) -> None:
        common = described(make("help"))
        self.assertLessEqual({"demo", "quick", "test", "verify", "help-all"}, set(common))
        self.assertLessEqual(len(common), 15)

    def test_the_long_help_describes_every_target(self) -> None:
        self.assertEqual(described(make("help-all")), TARGETS)

    def test_verify_runs_every_long_suite_and_only_targets_that_exist(self) -> None:
        groups = [group for group in make("help-all").split("\n\n") if group.startswith("Long suites")]
        long_suites = set(described("\n".join(groups)))
        verified = set(re.findall(r"\bmake ([\w-]+)", SUITES))
        self.assertIn("kills", long_suites)
        self.assertEqual(long_suites - verified, set())
        self.assertEqual(verified - set(TARGETS), set())

    def test_verify_runs_every_row_of_the_hosting_tests(self) -> None:
        (rows,) = re.findall(r"^rows=\((.*?)\)", (ROOT / "scripts/test-hosting.sh").read_text(), re.MULTILINE | re.DOTALL)
        self.assertCountEqual(set(re.findall(r"test-hosting ROWS=([\w.-]+)", SUITES)), rows.split())
