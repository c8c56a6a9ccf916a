"""scripts/verify.py, with small commands as its suites."""

import json
import os
import re
import subprocess

from checkout import InCheckout

VERIFY = "scripts/verify.py"


class Verify(InCheckout):
    def setUp(self) -> None:
        self.make_checkout(VERIFY, "scripts/jobs.py", "scripts/suites.py", "scripts/tally.py")
        self.write("Makefile", "build:\n\techo built >>target/started\n")
        self.write("tests/.keep", "")
        self.write(".ci/may-not-run.txt", "# A comment.\nplays_recordings: no recordings\n")
        self.write("target/started", "")

    def write_suites(self, members: str = "alone = true", **commands: str) -> None:
        """Each reads the folder with its name."""
        rows = [
            f"[suites.{name}]\ncommand = {json.dumps(f'echo {name} >>target/started; {command}')}\ninputs = ['{name}']\n{members}\n"
            for name, command in commands.items()
        ]
        for name in commands:
            self.write(f"{name}/code", "")
        self.write("scripts/suites.toml", "[inputs]\n" + "".join(rows))

    def started(self) -> list[str]:
        """The suites that were started since the last call."""
        names = (self.root / "target/started").read_text().split()
        self.write("target/started", "")
        return names

    def status(self) -> dict[str, list[str]]:
        """Of each suite: its result, and with which inputs."""
        lines = self.call(VERIFY, "--status").split("\n\n")[0].splitlines()[1:]
        return {cells[0]: cells[1:3] for cells in (re.split("  +", line) for line in lines)}

    def test_a_suite_is_repeated_only_when_its_inputs_change(self) -> None:
        self.write_suites(a="true", b="true")
        self.assertEqual(self.status(), {"a": ["not run"], "b": ["not run"]})
        for file, text, expected in (
            ("a/page.md", "Run:\n```\nls\n```\n", ["a", "b"]),
            ("a/page.md", "Please run:\n```\nls\n```\n", []),
            ("a/new.md", "Only prose.\n", []),
            ("other", "", []),
            ("a/page.md", "Please run:\n```\nls -l\n```\n", ["a"]),
            ("b/new", "", ["b"]),
        ):
            self.commit()
            self.write(file, text)
            self.assertIn("2 of 2 suites of `make verify` have passed", self.call(VERIFY))
            self.assertEqual(self.started(), expected, text)

    def test_suites_share_one_build_and_each_owns_its_command(self) -> None:
        members = "alone = true\nbuilds = ['build']"
        uses_the_program = 'test "$PALISADE_BINARY" = "$PWD/target/release/palisade"'
        self.write_suites(members, a=uses_the_program, b="true")
        self.write("target/release/palisade", "")
        self.call(VERIFY)
        self.assertEqual(self.started(), ["built", "a", "b"])
        self.assertRegex((self.root / "target/verify/b.1.log").read_text(), r"^e3b0c442\w+  target/release/palisade\n")
        self.write_suites(members, a=uses_the_program, b="true again")
        self.assertEqual(self.status(), {"a": ["passed", "today's"], "b": ["passed", "older"]})

    def test_suites_run_side_by_side(self) -> None:
        os.mkfifo(self.root / "target/pipe")
        self.write_suites("", a="timeout 60 cat target/pipe", b="timeout 60 tee target/pipe")
        self.call(VERIFY)

    def test_a_kept_result_counts_in_another_clone(self) -> None:
        self.write_suites(a="true", b="true")
        self.call(VERIFY, "a")
        self.call(VERIFY, "--keep")
        (self.root / "target/verify/results.json").unlink()
        self.call(VERIFY)
        self.assertEqual(self.started(), ["a", "b"])

    def test_a_failure_keeps_its_log_and_holds_up_no_other_suite(self) -> None:
        self.write_suites(a="echo why >&2; test -e target/mended | cat", b="true", c="true")
        self.assertIn("why\n== a: FAILED", self.call(VERIFY, "a", "b", code=1))
        self.write("target/mended", "")
        self.call(VERIFY)
        self.assertEqual(self.started(), ["a", "b", "c", "a"])
        self.assertEqual((self.root / "target/verify/a.1.log").read_text(), "why\n")

    def test_a_run_counts_for_nothing_if_its_inputs_change_meanwhile(self) -> None:
        self.write_suites(a="touch a/new")
        self.call(VERIFY, code=1)
        (self.root / "a/new").unlink()
        self.assertEqual(self.status(), {"a": ["passed", "older"]})

    def test_the_soak_takes_the_oldest_first_and_only_its_failure_holds_a_release_back(self) -> None:
        self.write_suites("soak = true", a="echo $NEXT_SEED >>target/started; test ! -e target/broken", b="true")
        self.call(VERIFY)
        self.call(VERIFY, "--soak", "a")
        self.write("target/broken", "")
        self.call(VERIFY, "--soak", code=1)
        self.write("a/code", "changed")
        self.assertIn("make soak SUITES='a'", self.call(VERIFY, code=1))
        (self.root / "target/broken").unlink()
        self.call(VERIFY, "--soak", "a")
        self.call(VERIFY)
        self.assertEqual(self.started(), ["a", "2", "b", "a", "3", "a", "3"])

    def test_a_suite_whose_tests_did_not_run_has_not_passed(self) -> None:
        self.write_suites(
            printed="echo 'NOT RUN drops: no root'",
            noted="echo 'NOT RUN drops: no root' >>$PALISADE_NOT_RUN",
            skipped="echo '=== 2 passed, 1 skipped in 0.10s ==='",
            allowed="echo 'NOT RUN plays_recordings: no recordings'",
        )
        self.assertIn("verify: did not run: drops: no root", self.call(VERIFY, code=1))
        incomplete = {name: ["INCOMPLETE", "today's"] for name in ("printed", "noted", "skipped")}
        self.assertEqual(self.status(), incomplete | {"allowed": ["passed", "today's"]})

    def test_no_option_of_the_caller_makes_a_suite_smaller(self) -> None:
        self.write_suites(a='test "$PYTEST_ADDOPTS$MAKEFLAGS$PALISADE_BINARY$PALISADE_CAPTURES$OTHER" = kept-too')
        self.call(VERIFY, PYTEST_ADDOPTS="-k one", MAKEFLAGS="i", PALISADE_BINARY="old", PALISADE_CAPTURES="kept", OTHER="-too")

    def test_a_run_goes_on_where_it_was_stopped(self) -> None:
        waits = "test -e target/go || { trap 'touch target/go' EXIT; cat target/pipe; }"
        self.write_suites(a="true", b=waits, c="true")
        os.mkfifo(self.root / "target/pipe")
        # Opening the pipe waits until the second suite reads it.
        with subprocess.Popen([VERIFY], cwd=self.root, stdout=subprocess.DEVNULL) as run, (self.root / "target/pipe").open("w"):
            self.assertIn("another `make verify` or", self.call(VERIFY, code=1))
            self.assertEqual(self.status()["b"], ["unfinished", "today's"])
            run.terminate()
            self.assertEqual(run.wait(), 1)
        self.assertEqual(self.status()["b"], ["unfinished", "today's"])
        self.assertEqual(self.started(), ["a", "b"])
        self.call(VERIFY)
        self.assertEqual(self.started(), ["b", "c"])

    def test_wrong_input_is_refused(self) -> None:
        self.write_suites(a="true")
        self.assertEqual(self.call(VERIFY, "b", code=1), "'b' is no suite; there are a")
        self.write("target/verify/results.json", "[{")
        self.assertIn("results.json is damaged", self.call(VERIFY, code=1))
        (self.root / "target/verify/results.json").unlink()
        (self.root / "a/code").unlink()
        self.assertIn("the input 'a' of a matches no file", self.call(VERIFY, code=1))
        self.write_suites("lonely = true", a="true")
        self.assertIn("'lonely'", self.call(VERIFY, code=1))
