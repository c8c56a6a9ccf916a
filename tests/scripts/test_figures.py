"""The tables of `make bench`: how they are filled, and that the docs show the recorded figures."""

import contextlib
import io
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts"))

import bench
import figures
from figures import Record

TABLE = """
| what | seen | goal |
| a start | {start.seconds*1000} ms, at most {max start.seconds} s | {start.seconds <= 0.05} s |
| speed | {copy.lan.speed} | {copy.lan.speed >= 1,000} |
"""
START = Record("1a2b3c4d", "2 cores", 21, ["lxc 5.0"], {"start.seconds": [0.04, 0.0554, 1.5]})
COPY = Record("1a2b3c4d", "2 cores", 3, [], {"copy.lan.speed": [900, 1234.5, 2000]})


class Reading(unittest.TestCase):
    def test_objects_are_found_among_other_text(self) -> None:
        output = 'test a ... {"link": "a LAN", "ms": [3, 1], "ok": true}\n{"broken\n{\n "link": "a LAN",\n "ms": 8, "in": {"n": 2}}'
        self.assertEqual(figures.read_values("copy", ["link"], output), {"copy.a-LAN.ms": [3, 1, 8], "copy.a-LAN.in.n": [2]})

    def test_a_figure_is_the_median_of_its_rounds_with_both_ends(self) -> None:
        self.assertEqual(figures.summarise(["a.b"], {"a.b": [9, 1, 2], "a.c": [1]}), {"a.b": [1, 2, 9]})

    def test_a_figure_that_is_no_longer_printed_or_not_finite_fails_its_benchmark(self) -> None:
        with self.assertRaisesRegex(ValueError, "it has printed no a.b, a.c"):
            figures.summarise(["a.b", "a.c"], figures.read_values("a", [], '{"b": Infinity}'))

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
    def run_one(self, command: str) -> tuple[bool, str]:
        bench.LOGS.mkdir(parents=True, exist_ok=True)
        self.addCleanup((bench.LOGS / "trial.log").unlink)
        session = bench.Session(Path("palisade"), None, False, {"table": "{trial.n}"})
        with contextlib.chdir(bench.ROOT), contextlib.redirect_stdout(io.StringIO()) as printed:
            return session.run("trial", bench.Benchmark(command, 3, "", full="7")), printed.getvalue()

    def test_a_command_without_rounds_of_its_own_is_repeated(self) -> None:
        has_passed, printed = self.run_one("""echo '{"n":' $(($(wc -l <target/bench/trial.log) * SIZE)) '}'""")
        self.assertTrue(has_passed)
        self.assertIn("trial.n 7 (0 to 14)\n", printed)

    def test_figures_of_a_command_that_fails_do_not_count(self) -> None:
        has_passed, printed = self.run_one("""echo '{"n": 1}'; echo no leader; false""")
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
        benchmarks = bench.read_benchmarks()
        tables = bench.read_tables()
        records = bench.read_records()
        self.assertEqual({field["benchmark"] for table in tables.values() for field in figures.FIELD.finditer(table)}, set(benchmarks))
        for name, measured in [*benchmarks.items(), *records.items()]:
            self.assertGreaterEqual(measured.rounds, figures.MIN_ROUNDS, name)
        for name, record in records.items():
            self.assertEqual(list(record.figures), figures.names(tables, name), f"run make bench ONLY={name}")
