#!/usr/bin/env python3
"""Measures how soon hosts with a long log respond after a start, and accept a write.

    tests/bench/restart.py --palisade target/release/palisade [--hosts 1] [--events 1000000]
        [--batch 64] [--starts 3] [--dir target]

Hosts on loopback, which only watch and capture nothing, are filled over HTTP (`palisade bench log`)
and all killed at once. Each measured start also ends with SIGKILL. The first start uses the
checkpoints that were written during the filling. For the others the checkpoints are deleted, so
that all events are replayed. After the last start, every host rebuilds its state from the log and
compares (`palisade projections rebuild`). Prints one JSON object per line.
"""

import argparse
import json
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from failover import WAIT, Cluster, processor_seconds, until

PORT = 25701
CLIENTS = 16
CHECKPOINTS = "projections.sled"


def fill(cluster, events, batch):
    """Writes at least this many events, and returns how many were written."""
    words = [cluster.program, "bench", "log", "--config", str(cluster.folders[1] / "palisade.toml")]
    words += ["--clients", str(CLIENTS), "--events", str(batch), "--seconds", "2"]
    written = 0
    while written < events:
        done = subprocess.run(words, check=True, capture_output=True, text=True)
        written += json.loads(done.stdout)["requests"] * batch
    return written


def compare(cluster):
    """Rebuilds the state of every host from its log; fails if it differs from the served state."""
    for n in cluster.folders:
        words = [cluster.program, "projections", "rebuild", "--config", str(cluster.folders[n] / "palisade.toml")]
        subprocess.run(words, check=True, stdout=subprocess.DEVNULL)


def start(cluster, round_number):
    """Starts all hosts; returns the seconds until the last one responds and a write succeeds."""
    started = time.monotonic()
    for n in cluster.folders:
        cluster.start(n)
    for n in cluster.folders:
        until("the host responds", lambda n=n: cluster.ask(n, "GET", "/cluster"), WAIT, pause=0.002)
    answers = time.monotonic() - started
    used = max(map(processor_seconds, cluster.processes.values()))
    until("a write is acknowledged", lambda: cluster.write(1, f"20.3.1.{round_number}"), WAIT, pause=0.002)
    times = {"api_answers": round(answers, 3), "takes_writes": round(time.monotonic() - started, 3)}
    return times | {"processor_until_answers": round(used, 2)}


def kill(cluster):
    for n in cluster.folders:
        cluster.kill(n)


def measure(cluster, arguments):
    until("a write is acknowledged", lambda: cluster.write(1, "20.3.0.1"), WAIT, pause=0.002)
    began = time.monotonic()
    events = fill(cluster, arguments.events, arguments.batch)
    about = {"bench": "log", "figure": "restart-seconds", "hosts": arguments.hosts, "events": events}
    about |= {"entries": cluster.ask(1, "GET", "/cluster")[1]["commit"], "filled_in": round(time.monotonic() - began, 1)}
    kill(cluster)
    for round_number in range(arguments.starts):
        if round_number:
            for folder in cluster.folders.values():
                shutil.rmtree(folder / "data" / CHECKPOINTS)
        times = start(cluster, round_number)
        if round_number + 1 == arguments.starts:
            compare(cluster)
        kill(cluster)
        print(json.dumps(about | {"checkpoints": "as killed" if round_number == 0 else "none"} | times), flush=True)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--hosts", type=int, default=1)
    parser.add_argument("--events", type=int, default=1_000_000)
    parser.add_argument("--batch", type=int, default=64, help="events per request, and so per log entry")
    parser.add_argument("--starts", type=int, default=3)
    parser.add_argument("--dir", default="target", help="the folder for the data, which selects the disk")
    parser.add_argument("--keep", action="store_true", help="keep the data")
    arguments = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="bench-restart-", dir=arguments.dir)).resolve()
    cluster = Cluster(arguments.palisade, folder, arguments.hosts, PORT)
    try:
        measure(cluster, arguments)
    finally:
        kill(cluster)
        if not arguments.keep:
            shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
