"""scripts/verify.py, with small commands as its suites."""

import os
import re
import subprocess

from checkout import InCheckout

VERIFY = "scripts/verify.py"


class Verify(InCheckout):
    def setUp(self) -> None:
        self.make_checkout(VERIFY, "scripts/releases.py", "scripts/tally.py", "Makefile")
        self.write(".ci/may-not-run.txt", "# A comment.\nplays_recordings: no recordings\n")
        self.write("target/started", "")

    def commit_suites(self, **commands: str) -> str:
        rows = [f"{name}  echo {name} >>target/started; {command}\n" for name, command in commands.items()]
        self.write("scripts/suites.txt", "# A comment.\n\n" + "".join(rows))
        return self.commit()

    def started(self) -> list[str]:
        """The suites that were started since the last call."""
        names = (self.root / "target/started").read_text().split()
        self.write("target/started", "")
        return names

    def status(self) -> dict[str, list[str]]:
        """Of each suite: where it last passed, how its last run ended, and on which commit."""
        lines = self.call(VERIFY, "--status").split("\n\n")[0].splitlines()[1:]
        return {cells[0]: cells[1:4] for cells in (re.split("  +", line) for line in lines)}

    def test_a_suite_passes_once_for_each_commit(self) -> None:
        first = self.commit_suites(a="true", b="true")
        self.assertEqual(self.status(), {"a": ["-", "not run"], "b": ["-", "not run"]})
        for expected in (["a", "b"], []):
            self.assertIn(f"2 of 2 suites have passed on {first}", self.call(VERIFY))
            self.assertEqual(self.started(), expected)
        second = self.commit()
        self.assertIn(f"0 of 2 suites have passed on {second}", self.call(VERIFY, "--status"))
        self.call(VERIFY, "b*")
        self.assertEqual(self.status(), {"a": [first, "passed", first], "b": [second, "passed", second]})

    def test_a_failure_keeps_its_log_and_holds_up_no_other_suite(self) -> None:
        first = self.commit_suites(a="true")
        self.call(VERIFY)
        second = self.commit_suites(a="echo why >&2; test -e target/mended | cat", b="true", c="true")
        self.assertIn("why\n== a: FAILED", self.call(VERIFY, "a", "b", code=1))
        self.assertEqual(self.status()["a"], [first, "FAILED", second])
        self.assertEqual(self.started(), ["a", "a", "b"])
        self.write("target/mended", "")
        self.call(VERIFY)
        self.assertEqual(self.started(), ["c", "a"])
        self.assertEqual((self.root / "target/verify/a.2.log").read_text(), "why\n")

    def test_a_changed_tree_is_no_commit(self) -> None:
        self.commit_suites(a="touch new", b="rm new")
        self.call(VERIFY, code=1)
        self.write("new", "")
        self.assertIn("This tree is no commit", self.call(VERIFY, "a", code=1))
        (self.root / "new").unlink()
        self.assertEqual(self.status(), {name: ["-", "passed", "no commit"] for name in "ab"})

    def test_a_suite_whose_tests_did_not_run_has_not_passed(self) -> None:
        commit = self.commit_suites(
            printed="echo 'NOT RUN drops: no root'",
            noted="echo 'NOT RUN drops: no root' >>$PALISADE_NOT_RUN",
            empty="echo 'test result: ok. 0 passed; 0 failed; 0 ignored'",
            allowed="echo 'NOT RUN plays_recordings: no recordings'; echo 'test result: ok. 2 passed; 0 failed'",
        )
        self.assertIn("verify: did not run: drops: no root", self.call(VERIFY, code=1))
        incomplete = {name: ["-", "INCOMPLETE", commit] for name in ("printed", "noted", "empty")}
        self.assertEqual(self.status(), incomplete | {"allowed": [commit, "passed", commit]})

    def test_no_option_of_the_caller_makes_a_suite_smaller(self) -> None:
        self.commit_suites(a='test "$ROWS$MAKEFLAGS$PALISADE_BINARY$PALISADE_CAPTURES$OTHER" = kept-too')
        self.call(VERIFY, ROWS="one", MAKEFLAGS="i", PALISADE_BINARY="old", PALISADE_CAPTURES="kept", OTHER="-too")

    def test_a_run_goes_on_where_it_was_stopped(self) -> None:
        waits = "test -e target/go || { trap 'touch target/go' EXIT; cat target/pipe; }"
        commit = self.commit_suites(a="true", b=waits, c="true")
        os.mkfifo(self.root / "target/pipe")
        # Opening the pipe waits until the second suite reads it.
        with subprocess.Popen([VERIFY], cwd=self.root, stdout=subprocess.DEVNULL) as run, (self.root / "target/pipe").open("w"):
            self.assertIn("another `make verify` runs", self.call(VERIFY, code=1))
            self.assertEqual(self.status()["b"], ["-", "unfinished", commit])
            run.terminate()
            self.assertEqual(run.wait(), 1)
        self.assertEqual(self.status()["b"], ["-", "unfinished", commit])
        self.assertEqual(self.started(), ["a", "b"])
        self.call(VERIFY)
        self.assertEqual(self.started(), ["b", "c"])

    def test_wrong_input_is_refused(self) -> None:
        self.commit_suites(a="true")
        self.assertEqual(self.call(VERIFY, "b", code=1), "'b' is no suite; there are a")
        self.write("target/verify/results.json", "[{")
        self.assertIn("results.json is damaged", self.call(VERIFY, code=1))
        self.write("scripts/suites.txt", "a  true\na  false\n")
        self.assertIn("'a  false' is not a new name and a command", self.call(VERIFY, code=1))
