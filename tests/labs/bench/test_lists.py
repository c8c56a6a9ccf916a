"""What a long denylist costs its readers, and the writers beside them. All figures are milliseconds."""

import threading
from concurrent.futures import ThreadPoolExecutor
from ipaddress import IPv4Address
from statistics import median

import pytest

from labs.bench.hosts import await_write, lean_cluster
from labs.bench.measuring import Stopwatch
from labs.bench.recording import Benchmark
from labs.harness import Host, Lab

READS = 15
READERS = 40
WRITES = 50
BUSY_PATHS = ["/blocks?per=200", "/blocks?per=200&sort=address", "/blocks?q=30.0.7", "/blocks/countries", "/summary"]


def median_read(host: Host, path: str) -> float:
    times = []
    for _ in range(READS):
        watch = Stopwatch()
        assert host.get(path) is not None, path
        times.append(1_000 * watch.seconds())
    return median(times)


def slowest_write_beside_readers(host: Host) -> float:
    is_over = threading.Event()

    def keep_reading(path: str) -> None:
        while not is_over.is_set():
            host.get(path)

    times = []
    with ThreadPoolExecutor(READERS) as readers:
        for number in range(READERS):
            readers.submit(keep_reading, BUSY_PATHS[number % len(BUSY_PATHS)])
        try:
            for number in range(WRITES):
                watch = Stopwatch()
                # With so many connections of one address the host refuses some, and the client tries again.
                await_write(host, f"40.0.1.{number}")
                times.append(1_000 * watch.seconds())
        finally:
            is_over.set()
    return max(times)


@pytest.mark.bench(name="lists", rounds=3)
@pytest.mark.minutes(1)
def test_a_long_denylist_is_read_and_written(lab: Lab, bench: Benchmark):
    count = lab.size(1_000, 100_000)
    denied = lab.folder / "denied.txt"
    denied.write_text("".join(f"{IPv4Address('30.0.0.0') + number}\n" for number in range(count)))
    paths = {
        "newest_page": "/blocks?per=200",
        "middle_page": f"/blocks?per=200&page={count // 400}",
        "page_by_address": "/blocks?per=200&sort=address",
        "search": "/blocks?q=30.0.7&per=200",
        "denylist_page": "/lists/deny?per=200",
        "countries": "/blocks/countries",
        "summary": "/summary",
    }
    for _ in range(bench.rounds):
        host = lean_cluster(lab).host
        await_write(host, "40.255.1.1")
        host.palisade(f"deny import {denied}")
        bench.record({name: median_read(host, path) for name, path in paths.items()})

        watch = Stopwatch()
        printed = host.palisade("blocks --format jsonl")
        bench.record({"whole_list": 1_000 * watch.seconds()})
        assert len(set(printed.splitlines())) >= count, "a row is missing"

        bench.record({"slowest_write": slowest_write_beside_readers(host)})
        host.power_off()
