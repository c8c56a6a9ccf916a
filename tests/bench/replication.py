#!/usr/bin/env python3
"""Measures a full copy of a virtual server beside `btrfs send | nc`, and the time of a takeover.

    tests/bench/replication.py --palisade target/release/palisade [--mib 1024] [--rounds 5] [--dir target]

Needs root. Two hosts run on loopback in namespaces of their own, each with a pool in a loop file. Both
programs copy the same snapshot between the same pools, in turns. Palisade's time is that of its
task, which ends when the copy is on the disk; so `nc` is timed with a `sync` of the target, and
also without. A takeover is timed from its command to the first answer of the registrar. Prints JSON.
"""

import argparse
import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import median

from failover import WAIT, Cluster, until

PORT = 7100
ADDRESS = "10.9.0.2"
INSIDE = "PALISADE_BENCH_INSIDE"


def run(*words):
    return subprocess.run([str(word) for word in words], check=True, capture_output=True, text=True).stdout


def timed(work):
    os.sync()
    started = time.monotonic()
    work()
    return time.monotonic() - started


class Hosts(Cluster):
    def palisade(self, line, host=1):
        return run(self.program, *line.split(), "--config", self.folders[host] / "palisade.toml")

    def pool(self, host):
        return self.folders[host] / "data-engines/pools/btrfs/mount"

    def settle(self):
        def is_over():
            return not any(task["state"] == "running" or task["cleaning_up"] for task in self.ask(1, "GET", "/vps-tasks")[1]["items"])

        until("the tasks have ended", is_over, WAIT)
        for host in self.folders:
            run("btrfs", "subvolume", "sync", self.pool(host))

    def replicate(self):
        self.palisade("replication run copy")
        return self.ask(1, "GET", "/vps-tasks")[1]["items"][0]


def netcat(snapshot, target):
    """Seconds until the receiver has ended, and until its data is on the disk."""
    receiver = subprocess.Popen(f"nc -dl 127.0.0.1 {PORT + 2} | btrfs -q receive {target}", shell=True)
    until("nc listens", lambda: run("ss", "-Hltn", f"sport = {PORT + 2}"), WAIT)
    os.sync()
    started = time.monotonic()
    subprocess.run(f"btrfs -q send {snapshot} | nc -N 127.0.0.1 {PORT + 2}", shell=True, check=True)
    receiver.wait()
    received = time.monotonic() - started
    run("sync", "--file-system", target)
    synced = time.monotonic() - started
    run("btrfs", "subvolume", "delete", target / snapshot.name)
    return received, synced


def first_answer():
    request = (
        f"OPTIONS sip:{ADDRESS} SIP/2.0\r\nVia: SIP/2.0/UDP 10.9.0.1;rport;branch=z9hG4bK1\r\nFrom: <sip:100@x>;tag=1\r\n"
        "To: <sip:100@x>\r\nCall-ID: 1\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n"
    )
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as phone:
        phone.settimeout(0.02)

        def is_answered():
            phone.sendto(request.encode(), (ADDRESS, 5060))
            try:
                return phone.recv(4096)
            except OSError:
                return None

        until("the registrar answers", is_answered, WAIT, pause=0)


def measure(hosts, mib, rounds):
    for host in hosts.folders:
        hosts.palisade(f"storage init --loop {4 * mib + 1024}M", host)
    hosts.palisade("network add LAN 10.9.0.0/24")
    hosts.palisade("vps create pbx --template registrar")
    volume = next((hosts.pool(1) / "palisade/volumes").iterdir())
    run("dd", "if=/dev/urandom", f"of={volume}/rootfs/data", "bs=1M", f"count={mib}")
    ours, theirs, takeovers = [], [], []
    for _ in range(rounds):
        hosts.palisade("replication add copy --to h2 --every 24h --no-measure")
        os.sync()
        task = hosts.replicate()
        ours.append(task["duration_ms"] / 1000)
        theirs.append(netcat(next((hosts.pool(1) / "palisade/points").iterdir()), hosts.pool(2)))
        idle = hosts.replicate()["rate"]["bytes"]
        hosts.palisade("vps stop pbx")
        takeovers.append(timed(lambda: (hosts.palisade("vps takeover pbx --to h2"), first_answer())))
        hosts.palisade("vps failback pbx")
        hosts.palisade("replication remove copy")
        for point in hosts.ask(1, "GET", "/vps/pbx/points")[1]["items"]:
            hosts.ask(1, "DELETE", f"/points/{point['id']}")
        hosts.settle()
    ours, received, synced = median(ours), *map(median, zip(*theirs))
    return {
        "bytes": task["rate"]["bytes"],
        "seconds": {"palisade": ours, "nc": received, "nc_and_sync": synced},
        "speed_of_nc": received / ours,
        "speed_of_nc_and_sync": synced / ours,
        "idle_incremental_bytes": idle,
        "takeover_seconds": median(takeovers),
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--mib", type=int, default=1024, help="random data in the server")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--dir", type=Path, default=Path("target"))
    options = parser.parse_args()
    if INSIDE not in os.environ:
        with tempfile.TemporaryDirectory(dir=options.dir) as folder:
            alone = ["unshare", "--net", "--mount", sys.executable, *sys.argv]
            sys.exit(subprocess.run(alone, env={**os.environ, INSIDE: folder}).returncode)
    run("ip", "link", "set", "lo", "up")
    hosts = Hosts(options.palisade.resolve(), Path(os.environ[INSIDE]).resolve() / "hosts", 2, PORT)
    try:
        hosts.leader()
        print(json.dumps(measure(hosts, options.mib, options.rounds), indent=1))
    finally:
        hosts.end()
        for folder in hosts.folders.values():
            run(hosts.program, "engines", "--stop-servers", "--directory", folder / "data-engines")


if __name__ == "__main__":
    main()
