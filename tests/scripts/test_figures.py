"""The tables of `make bench`: how they are filled, and that the docs show the recorded figures."""

import contextlib
import io
import json
import re
import unittest

import figures
from figures import Record

import bench

TABLE = """
| what | seen | goal |
| a start | {start.seconds*1000} ms, at most {max start.seconds} s | {start.seconds <= 0.05} s |
| speed | {copy.lan.speed} | {copy.lan.speed >= 1,000} |
"""
START = Record("1a2b3c4d", "2 cores", 21, ["lxc 5.0"], {"start.seconds": [0.04, 0.0554, 1.5]})
COPY = Record("1a2b3c4d", "2 cores", 3, [], {"copy.lan.speed": [900, 1234.5, 2000]})


class Reading(unittest.TestCase):
    def test_numbers_are_named_by_their_path(self) -> None:
        recorded = [{"copy.lan": {"link": "a LAN", "ms": [3, 1], "ok": True}}, {"copy": {"lan": {"ms": 8, "in": {"n": 2}}}}]
        self.assertEqual(figures.read_values(recorded), {"copy.lan.ms": [3, 1, 8], "copy.lan.in.n": [2]})

    def test_a_figure_is_the_median_of_its_rounds_with_both_ends(self) -> None:
        self.assertEqual(figures.summarise(["a.b"], {"a.b": [9, 1, 2], "a.c": [1]}), {"a.b": [1, 2, 9]})

    def test_a_figure_that_is_no_longer_recorded_or_not_finite_fails_its_benchmark(self) -> None:
        with self.assertRaisesRegex(ValueError, "it has recorded no a.b, a.c"):
            figures.summarise(["a.b", "a.c"], figures.read_values([{"a": {"b": float("inf")}}]))

    def test_only_the_build_of_a_commit_is_published(self) -> None:
        versions = ["1a2b3c4d5e6f", "1a2b3c4d5e6f, changed", "unknown"]
        self.assertEqual([bench.commit_of(f"palisade 0.2.0 (commit {named})") for named in versions], ["1a2b3c4d", None, None])


class Tables(unittest.TestCase):
    def test_a_missed_goal_is_bold_and_the_caption_names_commit_machine_and_rounds(self) -> None:
        self.assertEqual(figures.render(TABLE, {"start": START, "copy": COPY}).splitlines(), [
            "| what | seen | goal |",
            "|---|---|---|",
            "| a start | 55.4 ms, at most 1.50 s | **0.05 s** |",
            "| speed | 1,234 | 1,000 |",
            "",
            "`make bench ONLY='start copy'`: 21 and 3 rounds of the release build of 1a2b3c4d, beside lxc 5.0,",
            "on 2 cores.",
        ])

    def test_what_was_not_measured_is_shown_as_that(self) -> None:
        text = figures.render(TABLE, {"copy": COPY})
        self.assertIn("| a start | – | 0.05 s |", text)
        self.assertIn("Not measured: `make bench ONLY=start`.", text)

    def test_a_mistyped_figure_is_quoted(self) -> None:
        with self.assertRaisesRegex(ValueError, "'{start.seconds < 1}' is no figure"):
            figures.render("| a |\n| {start.seconds < 1} |", {"start": START})


class Running(unittest.TestCase):
    def run_one(self, values: list[int], then: str = "true") -> tuple[bool, str]:
        """A shell stands in for pytest. It records the values, and then runs a command."""
        bench.LOGS.mkdir(parents=True, exist_ok=True)
        self.addCleanup((bench.LOGS / "trial.log").unlink)
        lines = "\n".join(json.dumps({"rounds": 3, "peers": [], "figures": {"trial": {"n": value}}}) for value in values)
        session = bench.Session(["sh", "-c", f"echo '{lines}' >$PALISADE_FIGURES; {then}"], None, {"table": "{trial.n}"})
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            return session.run("trial"), printed.getvalue()

    def test_a_figure_is_printed_with_its_spread(self) -> None:
        has_passed, printed = self.run_one([0, 14, 7])
        self.assertTrue(has_passed)
        self.assertIn("trial.n 7 (0 to 14)\n", printed)

    def test_figures_of_a_benchmark_that_fails_do_not_count(self) -> None:
        has_passed, printed = self.run_one([1], then="echo no leader; false")
        self.assertFalse(has_passed)
        self.assertIn("no leader\n== trial: FAILED", printed)


class Published(unittest.TestCase):
    def test_the_docs_show_the_recorded_figures(self) -> None:
        tables = bench.read_tables()
        records = bench.read_records()
        for page in bench.pages():
            text = page.read_text()
            self.assertEqual(text, figures.fill_page(text, tables, records), f"{page}: run scripts/bench.py --tables")

    def test_each_table_is_on_one_page_and_the_pages_have_no_other(self) -> None:
        texts = [page.read_text() for page in bench.pages()]
        self.assertCountEqual([block["table"] for text in texts for block in figures.BLOCK.finditer(text)], bench.read_tables())
        self.assertEqual([text for text in texts[1:] if "|---" in figures.BLOCK.sub("", text)], [])

    def test_each_benchmark_has_figures_in_a_table_and_enough_rounds(self) -> None:
        tables = bench.read_tables()
        records = bench.read_records()
        code = "".join(file.read_text() for file in (bench.ROOT / "tests/labs/bench").glob("test_*.py"))
        rounds = dict(re.findall(r'mark\.bench\(name="([a-z-]+)", rounds=(\d+)', code))
        self.assertEqual(figures.benchmarks(tables), sorted(rounds))
        for name, count in rounds.items():
            self.assertGreaterEqual(int(count), figures.MIN_ROUNDS, name)
        for name, record in records.items():
            self.assertGreaterEqual(record.rounds, figures.MIN_ROUNDS, name)
            self.assertEqual(list(record.figures), figures.names(tables, name), f"run make bench ONLY={name}")
