"""The time from a click to the drawn page, at a host with much data. tests/console/bench has the clicks."""

import signal
from pathlib import Path

import pytest

from labs.bench.hosts import launch_serve, seeded_host
from labs.bench.recording import Benchmark
from labs.harness import PROJECT, Lab, inside, run, wait

pytestmark = pytest.mark.minutes(3)

ATTACKS_OF_A_CHAPTER = 16_384
# Seconds for a start, and for sealing all chapters.
PATIENCE = 3600


def time_pages(lab: Lab, bench: Benchmark, seed: list[object], chapters: int, clicks: str) -> None:
    printed = run(lab.program, "bench", *seed, "--data", lab.folder / "seeded")
    host = seeded_host(lab, Path(printed.split()[-1]))
    settings = [
        f"PALISADE_CONSOLE=http://{host.console}",
        f"PALISADE_ONE_TIME_PASSWORDS={lab.program} user one-time-password --config {host.configuration}",
    ]
    playwright = ["npx", "playwright", "test", "--config", "playwright.bench.config.ts", clicks]

    def start() -> None:
        launch_serve(host, "--log", "warn")
        wait("the host answers", lambda: host.get("/cluster"), PATIENCE, pause=1)

    start()
    wait("the chapters are sealed", lambda: len(list(host.data().glob("chapters/*"))) >= chapters, PATIENCE, pause=3)
    for _ in range(bench.rounds):
        # Each round begins with empty caches.
        host.signal("serve", signal.SIGTERM)
        start()
        with inside(host.init):
            bench.record_output(run("env", "--chdir", PROJECT / "tests/console", *settings, *playwright))


@pytest.mark.bench(name="console", rounds=3)
def test_every_page_is_drawn_with_millions_of_attacks(lab: Lab, bench: Benchmark):
    attacks = lab.size(50_000, 10_000_000)
    seed = ["query", "--seed-only", "--rows", attacks]
    time_pages(lab, bench, seed, attacks // ATTACKS_OF_A_CHAPTER, "attacks.spec.ts")


@pytest.mark.bench(name="console-servers", rounds=3)
def test_every_page_is_drawn_with_thousands_of_servers(lab: Lab, bench: Benchmark):
    servers = lab.size(300, 3_000)
    seed = ["day", "--hours", 1, "--servers", servers, "--customers", servers // 10]
    time_pages(lab, bench, seed, 1, "servers.spec.ts")
