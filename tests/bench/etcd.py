#!/usr/bin/env python3
"""Compares Palisade with etcd: three members each on loopback, events of 256 bytes.

    tests/bench/etcd.py --palisade target/release/palisade --load target/bench/release/etcd-load
        [--seconds 3] [--rounds 3] [--cases 1x1,64x64]

Both sync every write to disk, and take turns. Needs Debian's package etcd-server. Prints one JSON
object per line for each measurement and each ratio.
The ratios matter: absolute numbers depend on the machine.

Each client has its own connection (vs-etcd). For etcd it is cheaper if the threads of one client
share four connections, so Palisade is also compared with that (vs-etcd-shared), still with one
connection for each of its own clients.

Differences: etcd's clients use gRPC over HTTP/2 without TLS, and its members do not use TLS.
Palisade's clients use HTTP/1.1 without TLS, and its hosts use mutual TLS. etcd stores a value under
a key. Palisade checks a command, updates its state, and responds once the block can be read on that
host.

A case is CLIENTSxEVENTS. With more than one event per request, Palisade's requests are batches.
They are compared by events with etcd's single puts from as many clients (vs-etcd), and with etcd's
transactions of as many puts (vs-etcd-txn).
"""

import argparse
import json
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from common import allow_plain_requests, fail, until

MEMBERS = (1, 2, 3)
WAIT = 30
# Connections that the threads of one etcd client share.
SHARED = 4
# Clients, and events per request.
CASES = ((1, 1), (64, 1), (256, 1), (64, 64))


class Etcd:
    """Three members on 127.0.0.1."""

    def __init__(self, folder, load):
        self.load = load
        cluster = ",".join(f"m{n}=http://127.0.0.1:{23800 + n}" for n in MEMBERS)
        self.processes = []
        for n in MEMBERS:
            command = [
                "etcd", "--name", f"m{n}", "--data-dir", str(folder / f"m{n}"), "--log-level", "error",
                "--logger", "zap", "--listen-peer-urls", f"http://127.0.0.1:{23800 + n}",
                "--initial-advertise-peer-urls", f"http://127.0.0.1:{23800 + n}",
                "--listen-client-urls", f"http://127.0.0.1:{23700 + n}",
                "--advertise-client-urls", f"http://127.0.0.1:{23700 + n}",
                "--initial-cluster", cluster, "--initial-cluster-state", "new", "--quota-backend-bytes", str(8 << 30),
            ]
            with open(folder / f"m{n}.log", "w") as output:
                self.processes.append(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=output))
        self.address = until("etcd has a leader", self.leader, WAIT)

    def leader(self):
        for n in MEMBERS:
            status = subprocess.run(
                ["curl", "-sf", "-d", "{}", f"http://127.0.0.1:{23700 + n}/v3/maintenance/status"], capture_output=True, check=False
            )
            if status.returncode == 0:
                status = json.loads(status.stdout)
                if status.get("leader") and status["leader"] == status["header"]["member_id"]:
                    return f"127.0.0.1:{23700 + n}"
        return None

    def measure(self, clients, events, seconds, connections):
        command = [self.load, self.address, str(clients), str(events), str(seconds), str(connections)]
        measured = json.loads(subprocess.run(command, check=True, capture_output=True, text=True).stdout)
        return measured | {"events_per_second": measured["per_second"] * events}


class Palisade:
    """Three hosts on 127.0.0.1 to 127.0.0.3 that only watch and capture nothing."""

    def __init__(self, folder, program):
        self.program = program
        hosts = [word for n in MEMBERS for word in ("--host", f"h{n}=127.0.0.{n}:23901")]
        run([program, "cluster", "init", *hosts, "--console-port", "23902", "--out", str(folder / "hosts")])
        self.configurations = [folder / "hosts" / f"h{n}" / "palisade.toml" for n in MEMBERS]
        self.processes = []
        for n, configuration in zip(MEMBERS, self.configurations):
            allow_plain_requests(configuration)
            with open(folder / f"h{n}.log", "w") as output:
                self.processes.append(
                    subprocess.Popen(
                        [program, "serve", "--config", str(configuration)],
                        stdout=subprocess.DEVNULL, stderr=output,
                    )
                )
        leader = until("palisade has a leader", self.leader, WAIT)
        self.leader_configuration = self.configurations[leader - 1]
        self.follower_configuration = self.configurations[leader % len(MEMBERS)]

    def leader(self):
        for configuration in self.configurations:
            command = [self.program, "cluster", "status", "--config", str(configuration), "--format", "jsonl"]
            status = subprocess.run(command, capture_output=True, text=True, check=False)
            if status.returncode != 0:
                return None
            leader = json.loads(status.stdout)["leader"]
        return int(leader)

    def measure(self, clients, events, seconds, configuration=None):
        command = [self.program, "bench", "log", "--config", str(configuration or self.leader_configuration)]
        command += ["--clients", str(clients), "--events", str(events), "--seconds", str(seconds)]
        return json.loads(subprocess.run(command, check=True, capture_output=True, text=True).stdout)


def run(command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def median(figures):
    return sorted(figures)[len(figures) // 2]


def compare(name, clients, events, rounds):
    """Prints the median ratios of several (palisade, etcd) measurements."""
    ratios = {
        "throughput": median([ours["events_per_second"] / theirs["events_per_second"] for ours, theirs in rounds]),
        "p50": median([ours["p50_us"] / theirs["p50_us"] for ours, theirs in rounds]),
        "p99": median([ours["p99_us"] / theirs["p99_us"] for ours, theirs in rounds]),
    }
    medians = {
        f"{who}_{figure}": round(median([pair[index][figure] for pair in rounds]), 1)
        for index, who in enumerate(("palisade", "etcd"))
        for figure in ("events_per_second", "p50_us", "p99_us")
    }
    line = {"bench": "log", "figure": name, "clients": clients, "events_per_request": events, "rounds": len(rounds)}
    line |= {f"ratio_{figure}": round(ratio, 2) for figure, ratio in ratios.items()} | medians
    print(json.dumps(line), flush=True)


def cases(text):
    pairs = [tuple(map(int, case.split("x"))) for case in text.split(",")]
    if any(len(pair) != 2 for pair in pairs):
        raise ValueError(text)
    return pairs


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--load", required=True)
    parser.add_argument("--dir", default="target", help="the folder for the data, which selects the disk")
    parser.add_argument("--seconds", type=float, default=3.0)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--cases", type=cases, default=CASES, metavar="CLIENTSxEVENTS,...")
    arguments = parser.parse_args()
    for tool in ("etcd", "curl"):
        if shutil.which(tool) is None:
            fail(f"{tool} is missing: apt-get install etcd-server curl")
    folder = Path(tempfile.mkdtemp(prefix="bench-etcd-", dir=arguments.dir)).resolve()
    clusters = []
    try:
        clusters.append(Etcd(folder, arguments.load))
        clusters.append(Palisade(folder, arguments.palisade))
        measure_all(*clusters, arguments)
    finally:
        for process in [process for cluster in clusters for process in cluster.processes]:
            process.send_signal(signal.SIGKILL)
            process.wait()
        shutil.rmtree(folder, ignore_errors=True)


def measure_all(etcd, palisade, arguments):
    pairs = {}
    for number in range(arguments.rounds):
        for clients, events in arguments.cases:
            ours = palisade.measure(clients, events, arguments.seconds)
            theirs = etcd.measure(clients, 1, arguments.seconds, clients)
            through = palisade.measure(clients, events, arguments.seconds, palisade.follower_configuration)
            measured = [ours, theirs, through]
            figures = {"vs-etcd": (ours, theirs), "follower-vs-etcd": (through, theirs)}
            if SHARED < clients:
                measured.append(etcd.measure(clients, 1, arguments.seconds, SHARED))
                figures["vs-etcd-shared"] = (ours, measured[-1])
            if 1 < events:
                measured.append(etcd.measure(clients, events, arguments.seconds, clients))
                figures["vs-etcd-txn"] = (ours, measured[-1])
            print("\n".join(map(json.dumps, measured)), flush=True)
            for name, pair in figures.items():
                pairs.setdefault((name, clients, events), []).append(pair)
        print(f"round {number + 1} of {arguments.rounds} done", file=sys.stderr)
    for case, rounds in sorted(pairs.items()):
        compare(*case, rounds)


if __name__ == "__main__":
    main()
