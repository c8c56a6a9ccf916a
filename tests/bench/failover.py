#!/usr/bin/env python3
"""Measures how long a cluster accepts no writes after its leader was killed.

    tests/bench/failover.py --palisade target/release/palisade [--kills 10] [--dir target]

Runs three hosts on loopback. The leader is killed with SIGKILL while a client writes to the two
others in turn. Measured is the time from the kill to the first acknowledged write; then the host is
started again. Prints one JSON object.
"""

import argparse
import http.client
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from common import allow_plain_requests, fail, until  # noqa: F401 (other benchmarks import `fail` from here)

WAIT = 120
TIMEOUT = 6


class Cluster:
    """Hosts on 127.0.0.1 and up that only watch and capture nothing."""

    log_level = "info"

    def __init__(self, program, folder, count, port, first=1):
        self.program = program
        self.port = port
        numbers = range(first, first + count)
        hosts = [word for n in numbers for word in ("--host", f"h{n}=127.0.0.{n}:{port}")]
        command = [program, "cluster", "init", *hosts, "--console-port", str(port + 1), "--out", str(folder)]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        self.folders = {n: folder / f"h{n}" for n in numbers}
        self.processes = {}
        for n in numbers:
            allow_plain_requests(self.folders[n] / "palisade.toml")
            self.start(n)

    def start(self, n):
        command = [self.program, "serve", "--config", str(self.folders[n] / "palisade.toml"), "--log", self.log_level]
        with open(self.folders[n] / "log", "a") as log:
            self.processes[n] = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=log)

    def kill(self, n):
        self.processes[n].send_signal(signal.SIGKILL)
        self.processes[n].wait()

    def ask(self, n, method, path, body=None):
        """The status and the JSON of a response; None if the host does not respond."""
        try:
            token = (self.folders[n] / "data/local-token").read_text().strip()
            connection = http.client.HTTPConnection(f"127.0.0.{n}", self.port + 1, timeout=TIMEOUT)
            headers = {"authorization": f"Bearer {token}", "content-type": "application/json"}
            connection.request(method, "/api/v1" + path, json.dumps(body) if body else None, headers)
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read() or "null")
        except (OSError, http.client.HTTPException, ValueError):
            return None

    def write(self, n, address):
        answer = self.ask(n, "POST", "/blocks", {"address": address, "seconds": 86400})
        return answer is not None and answer[0] == 201

    def leader(self):
        """The leader, once all hosts agree on it and see each other as active."""

        def whole():
            answers = [self.ask(n, "GET", "/cluster") for n in self.folders]
            if any(answer is None or answer[0] != 200 for answer in answers):
                return None
            hosts = [host for answer in answers for host in answer[1]["hosts"]]
            leaders = {answer[1]["leader"] for answer in answers}
            same = len(leaders) == 1 and all(host["status"] == "active" for host in hosts)
            return leaders.pop() if same else None

        return int(until("the hosts agree on a leader", whole, WAIT, pause=0.002))

    def end(self):
        for n in self.processes:
            self.kill(n)


def stat(process):
    """The fields of proc(5) from the state on; none if the process has ended."""
    try:
        return Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return []


def family(process):
    """The ids of a process and its descendants: a host and its workers."""
    parents = {int(entry): stat(entry)[1:2] for entry in os.listdir("/proc") if entry.isdigit()}
    found = [process]
    for parent in found:
        found += [child for child, of in parents.items() if of == [str(parent)]]
    return found


def processor_seconds(process):
    """Processor time of a process and its workers, also of ended ones. It depends less on other load than the elapsed time."""
    return sum(int(ticks) for member in family(process.pid) for ticks in stat(member)[11:15]) / os.sysconf("SC_CLK_TCK")


def measure_failover(program, folder, kills):
    cluster = Cluster(program, folder / "three", 3, 25601)
    times = []
    for kill in range(kills):
        leader = cluster.leader()
        others = [n for n in cluster.folders if n != leader]
        started = time.monotonic()
        cluster.kill(leader)
        attempts = iter(range(1 << 30))
        until("a write is acknowledged", lambda others=others, attempts=attempts, kill=kill: cluster.write(others[next(attempts) % 2], f"20.2.{kill}.1"), WAIT, pause=0.002)
        times.append(time.monotonic() - started)
        cluster.start(leader)
    cluster.leader()
    cluster.end()
    times.sort()
    seconds = [round(time, 3) for time in times]
    line = {"bench": "log", "figure": "failover-seconds", "kills": kills, "p50": seconds[len(seconds) // 2]}
    print(json.dumps(line | {"max": seconds[-1], "all": seconds}), flush=True)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--kills", type=int, default=10)
    parser.add_argument("--dir", default="target", help="the folder for the data, which selects the disk")
    arguments = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="bench-failover-", dir=arguments.dir)).resolve()
    try:
        measure_failover(arguments.palisade, folder, arguments.kills)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
