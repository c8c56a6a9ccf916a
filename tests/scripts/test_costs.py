"""scripts/runner.py and scripts/costs.py, with a real test program."""

import json

from checkout import InCheckout

RUNNER = "scripts/runner.py"
COSTS = "scripts/costs.py"
SOURCE = """
#[test]
fn first() {}

#[test]
fn first_of_the_second_stage() {}

#[test]
fn new() {
    if std::env::var_os("BROKEN").is_some() {
        std::process::exit(7);
    }
}

#[test]
#[ignore = "slow"]
fn long() {}
"""
ROWS = "1 9.0 9 hosts first\n2 9.0 9 hosts first_of_the_second_stage\n2 0.0 0 hosts (names the ignored tests)\n"


class Costs(InCheckout):
    def setUp(self) -> None:
        self.make_checkout(RUNNER, COSTS, "scripts/jobs.py")

    def test_each_test_runs_in_one_stage_and_a_new_one_needs_its_row(self) -> None:
        self.write("hosts.rs", SOURCE)
        self.call("rustc", "--test", "hosts.rs")
        self.write("target/test-programs.json", json.dumps({"hosts": {"path": str(self.root / "hosts"), "folder": str(self.root)}}))
        self.write("tests/costs.txt", ROWS + "1 1.0 1 hosts gone\n")
        self.assertRegex(self.call(RUNNER, "rows", code=1), "lacks 'hosts new'.*\n.*has 'hosts gone'")
        self.write("tests/costs.txt", ROWS)
        first, second = ([line for line in self.call(RUNNER, "stage", stage).splitlines() if " ... " in line] for stage in "12")
        self.assertEqual(first, ["test first ... ok"])
        self.assertCountEqual(second, ["test first_of_the_second_stage ... ok", "test new ... ok", "test long ... ignored, slow"])
        self.assertIn("stage 1: 9 of", self.call(COSTS, "record"))
        self.call(RUNNER, "rows")
        self.assertIn("test new ... FAILED\n0 passed, 1 failed", self.call(RUNNER, "named", "new", code=1, BROKEN="1"))

    def test_a_stage_over_its_budget_and_a_wrong_row_fail(self) -> None:
        self.write("tests/costs.txt", ROWS + "2 9999.0 1 hosts dear\n")
        self.assertIn("stage 2 is over its budget", self.call(COSTS, "check", code=1))
        self.write("tests/costs.txt", "3 1.0 1 hosts late\n")
        self.assertIn("'3 1.0 1 hosts late' is no row", self.call(COSTS, "check", code=1))
