#!/usr/bin/env python3
"""Measures what long lists cost their readers, and the writers beside them.

    tests/bench/lists.py --palisade target/release/palisade [--denied 100000,200000] [--dir target]

One host on loopback, which only watches, denies that many addresses. Measured are a page in the
usual order, in the middle of it and in another order, a search, the countries, the summary, the
whole list (`palisade blocks`), and the slowest write beside 40 readers. Prints two JSON objects for
each number of addresses; all times are milliseconds.
"""

import argparse
import json
import shutil
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from failover import WAIT, Cluster, until

PORT = 25801
READERS = 40
WRITES = 50
ROUNDS = 15


def deny(cluster, first, last):
    words = [f"30.{n >> 16 & 255}.{n >> 8 & 255}.{n & 255}\n" for n in range(first, last)]
    path = cluster.folders[1] / "denied.txt"
    path.write_text("".join(words))
    command = [cluster.program, "deny", "import", path, "--config", cluster.folders[1] / "palisade.toml"]
    subprocess.run(list(map(str, command)), check=True, stdout=subprocess.DEVNULL)


def read(cluster, path):
    status, answer = cluster.ask(1, "GET", path)
    assert status == 200, answer
    return answer


def timed(work):
    """The median duration in milliseconds."""
    times = []
    for _ in range(ROUNDS):
        started = time.monotonic()
        work()
        times.append(1000 * (time.monotonic() - started))
    return round(sorted(times)[ROUNDS // 2], 2)


def whole_list(cluster, expected):
    """The seconds that it takes to read all pages."""
    command = [cluster.program, "blocks", "--format", "jsonl", "--config", str(cluster.folders[1] / "palisade.toml")]
    started = time.monotonic()
    done = subprocess.run(command, check=True, capture_output=True)
    assert len(set(done.stdout.splitlines())) >= expected, "a row is missing"
    return round(1000 * (time.monotonic() - started))


def slowest_write(cluster, round_number):
    """The slowest of some writes while others read pages, searches and counts."""
    stop = threading.Event()
    paths = ["/blocks?per=200", "/blocks?per=200&sort=address", "/blocks?q=30.0.7", "/blocks/countries", "/summary"]

    def reader(number):
        while not stop.is_set():
            cluster.ask(1, "GET", paths[number % len(paths)])

    readers = [threading.Thread(target=reader, args=(number,)) for number in range(READERS)]
    for thread in readers:
        thread.start()
    try:
        return write_beside(cluster, round_number)
    finally:
        stop.set()
        for thread in readers:
            thread.join()


def write_beside(cluster, round_number):
    times = []
    for n in range(WRITES):
        started = time.monotonic()
        # With so many connections of one address the host refuses some, and the client tries again.
        address = f"40.{round_number}.1.{n}"
        until("a write is acknowledged", lambda wanted=address: cluster.write(1, wanted), WAIT, pause=0.002)
        times.append(1000 * (time.monotonic() - started))
    return round(max(times), 1)


def measure(cluster, denied):
    middle = denied // 400
    return {
        "bench": "lists",
        "denied": denied,
        "newest_page": timed(lambda: read(cluster, "/blocks?per=200")),
        "middle_page": timed(lambda: read(cluster, f"/blocks?per=200&page={middle}")),
        "page_by_address": timed(lambda: read(cluster, "/blocks?per=200&sort=address")),
        "search": timed(lambda: read(cluster, "/blocks?q=30.0.7&per=200")),
        "denylist_page": timed(lambda: read(cluster, "/lists/deny?per=200")),
        "countries": timed(lambda: read(cluster, "/blocks/countries")),
        "summary": timed(lambda: read(cluster, "/summary")),
        "whole_list": whole_list(cluster, denied),
    }


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--denied", default="100000,200000", help="numbers of addresses, growing")
    parser.add_argument("--dir", default="target", help="the folder for the data, which selects the disk")
    arguments = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="bench-lists-", dir=arguments.dir)).resolve()
    cluster = Cluster(arguments.palisade, folder / "one", 1, PORT)
    try:
        until("a write is acknowledged", lambda: cluster.write(1, "40.255.1.1"), WAIT, pause=0.01)
        held = 0
        for round_number, denied in enumerate(map(int, arguments.denied.split(","))):
            deny(cluster, held, denied)
            held = denied
            print(json.dumps(measure(cluster, denied)), flush=True)
            slowest = {"bench": "lists", "denied": denied, "slowest_write": slowest_write(cluster, round_number)}
            print(json.dumps(slowest), flush=True)
    finally:
        cluster.end()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
