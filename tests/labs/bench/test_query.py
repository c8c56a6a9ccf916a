"""Ten million attacks: the questions of the console, and the start of a host that has seen them."""

import signal
from pathlib import Path
from statistics import median

import pytest

from labs.bench import memory
from labs.bench.databases import QUESTIONS, Postgresql, Sqlite
from labs.bench.hosts import launch_serve, seeded_host, serve_of
from labs.bench.measuring import Stopwatch
from labs.bench.recording import Benchmark
from labs.harness import Lab, run, wait

pytestmark = [
    pytest.mark.bench(name="query", rounds=3, peers=["libsqlite3-0", "postgresql"]),
    pytest.mark.needs(packages=["postgresql"]),
    pytest.mark.minutes(1),
]

DATABASES = (Sqlite, Postgresql)
# Seconds for a start or a checkpoint.
PATIENCE = 900


@pytest.fixture
def attacks(lab: Lab) -> int:
    return lab.size(10_000, 10_000_000)


def test_palisade_sqlite_and_postgresql_answer_the_same_questions(lab: Lab, bench: Benchmark, attacks: int):
    rows = lab.folder / "rows.tsv"
    run(lab.program, "bench", "query", "--rows", attacks, "--write-rows", rows)
    lab.folder.chmod(0o755)
    rows.chmod(0o644)
    for kind in DATABASES:
        with kind(lab.folder) as database:
            database.load(rows)
    rows.unlink()

    for _ in range(bench.rounds):
        bench.record_output(run(lab.program, "bench", "query", "--rows", attacks), "figure")
        for kind in DATABASES:
            with kind(lab.folder) as database:
                database.warm()
                for name, question in QUESTIONS.items():
                    bench.record({"p50_us": median(database.ask(question))}, name, database.name)


def test_a_host_shows_its_attacks_after_a_start(lab: Lab, bench: Benchmark, attacks: int):
    printed = run(lab.program, "bench", "query", "--seed-only", "--rows", attacks, "--data", lab.folder / "seeded")
    host = seeded_host(lab, Path(printed.split()[-1]))

    def shows_all() -> bool:
        return (host.get("/attacks?per=15", seconds=60) or {}).get("total") == attacks

    def has_checkpoint() -> bool:
        return all((row["checkpoint"] or 0) >= attacks for row in host.read("/projections")["items"])

    for checkpoint in ["none"] + ["whole"] * bench.rounds:
        watch = Stopwatch()
        launch_serve(host)
        wait("the host shows its attacks", shows_all, PATIENCE, pause=0.01)
        bench.record({"seconds": watch.seconds()}, "start", checkpoint)
        bench.record({"peak_mib": memory.sum_of("VmHWM", [serve_of(host)])}, "start", checkpoint)
        wait("a checkpoint is written", has_checkpoint, PATIENCE, pause=1)
        host.signal("serve", signal.SIGKILL)
