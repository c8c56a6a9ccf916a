#!/usr/bin/env python3
"""Measures a full copy of a virtual server beside `btrfs send | nc`, and the time of a takeover.

    tests/bench/replication.py --palisade target/release/palisade [--mib 1024] [--rounds 5] [--link 1gbit] [--dir target]

Needs root. Two hosts run on loopback in namespaces of their own, each with a pool in a loop file. Both
programs copy the same snapshot between the same pools, in turns. Palisade's time is that of its
task, which ends when the copy is on the disk; so `nc` is timed with a `sync` of the target, and
also without. A takeover is timed from its command to the first answer of the registrar. Prints JSON.

With `--link`, all of it is repeated with the hosts at the two ends of a veth pair of that speed, and
reported beside the figures of loopback. Processor time is that of the whole machine.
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

from failover import WAIT, Cluster, fail, until

PORT = 7100
ADDRESS = "10.9.0.2"
INSIDE = "PALISADE_BENCH_INSIDE"
# Seconds between two requests to a registrar that does not answer yet.
PROBE = 0.001


def run(*words):
    return subprocess.run([str(word) for word in words], check=True, capture_output=True, text=True).stdout


def timed(work):
    os.sync()
    started = time.monotonic()
    work()
    return time.monotonic() - started


def busy_seconds():
    """Processor time of the machine, with the kernel's threads, which do the writing."""
    user, nice, system, _, _, hard, soft = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + hard + soft) / os.sysconf("SC_CLK_TCK")


def shape(folder, rate):
    """Moves 127.0.0.2 behind a link of this speed. Returns the words that run a program there."""
    namespace = folder / "far"
    namespace.touch()
    run("unshare", f"--net={namespace}", "true")
    far = ["nsenter", f"--net={namespace}"]
    run("ip", "link", "add", "wire", "type", "veth", "peer", "name", "wire", "netns", namespace)
    for number, there in [(1, []), (2, far)]:
        for line in [
            "ip link set lo up",
            "ip address flush dev lo",
            "sysctl net.ipv4.conf.wire.route_localnet=1",
            f"ip address add 127.0.0.{number}/24 dev wire scope global",
            "ip link set wire up",
            f"tc qdisc add dev wire root tbf rate {rate} burst 512k latency 20ms",
        ]:
            run(*there, *line.split())
    return far


class Hosts(Cluster):
    def __init__(self, program, folder, count, far=()):
        self.far = list(far)
        super().__init__(program, folder, count, PORT)

    def start(self, n):
        command = [*(self.far if n == 2 else []), self.program, "serve", "--config", self.folders[n] / "palisade.toml"]
        with open(self.folders[n] / "log", "a") as log:
            self.processes[n] = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=log)

    def end(self):
        super().end()
        for folder in self.folders.values():
            run(self.program, "engines", "--stop-servers", "--directory", folder / "data-engines")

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


def netcat(hosts, snapshot):
    """Seconds until the receiver has ended, until its data is on the disk, and of the processor."""
    target, end = hosts.pool(2), f"127.0.0.2 {PORT + 2}"
    receiver = subprocess.Popen([*hosts.far, "sh", "-c", f"nc -dl {end} | btrfs -q receive {target}"])
    until("nc listens", lambda: run(*hosts.far, "ss", "-Hltn", f"sport = {PORT + 2}"), WAIT)
    os.sync()
    started, busy = time.monotonic(), busy_seconds()
    subprocess.run(f"btrfs -q send {snapshot} | nc -N {end}", shell=True, check=True)
    if receiver.wait():
        fail("`btrfs receive` has failed")
    received = time.monotonic() - started
    run("sync", "--file-system", target)
    synced, busy = time.monotonic() - started, busy_seconds() - busy
    run("btrfs", "subvolume", "delete", target / snapshot.name)
    return received, synced, busy


def first_answer(within=WAIT):
    request = (
        f"OPTIONS sip:{ADDRESS} SIP/2.0\r\nVia: SIP/2.0/UDP 10.9.0.1;rport;branch=z9hG4bK1\r\nFrom: <sip:100@x>;tag=1\r\n"
        "To: <sip:100@x>\r\nCall-ID: 1\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n"
    )
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as phone:
        phone.settimeout(PROBE)

        def is_answered():
            phone.sendto(request.encode(), (ADDRESS, 5060))
            try:
                return phone.recv(4096)
            except OSError:
                return None

        until("the registrar answers", is_answered, within, pause=0)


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
        busy = busy_seconds()
        task = hosts.replicate()
        ours.append((task["duration_ms"] / 1000, busy_seconds() - busy))
        theirs.append(netcat(hosts, next((hosts.pool(1) / "palisade/points").iterdir())))
        idle = hosts.replicate()["rate"]["bytes"]
        hosts.palisade("vps stop pbx")
        takeovers.append(timed(lambda: (hosts.palisade("vps takeover pbx --to h2"), first_answer())))
        hosts.palisade("vps failback pbx")
        hosts.palisade("replication remove copy")
        for point in hosts.ask(1, "GET", "/vps/pbx/points")[1]["items"]:
            hosts.ask(1, "DELETE", f"/points/{point['id']}")
        hosts.settle()
    (ours, our_busy), (received, synced, their_busy) = map(median, zip(*ours)), map(median, zip(*theirs))
    return {
        "bytes": task["rate"]["bytes"],
        "seconds": {"palisade": ours, "nc": received, "nc_and_sync": synced},
        "processor_seconds": {"palisade": our_busy, "nc_and_sync": their_busy},
        "speed_of_nc": received / ours,
        "speed_of_nc_and_sync": synced / ours,
        "idle_incremental_bytes": idle,
        "takeover_seconds": median(takeovers),
    }


def alone(parent, *more):
    """Runs this script again, with namespaces and a folder of its own, and returns its figures."""
    with tempfile.TemporaryDirectory(dir=parent) as folder:
        command = ["unshare", "--net", "--mount", sys.executable, *sys.argv, *more]
        ended = subprocess.run(command, env={**os.environ, INSIDE: str(Path(folder).resolve())}, stdout=subprocess.PIPE)
    return json.loads(ended.stdout) if ended.returncode == 0 else sys.exit(ended.returncode)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--mib", type=int, default=1024, help="random data in the server")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--link", default="", help="also measure over a link of this speed, such as 1gbit")
    parser.add_argument("--dir", type=Path, default=Path("target"))
    options = parser.parse_args()
    if INSIDE not in os.environ:
        figures = alone(options.dir, "--link=")
        if options.link:
            figures["link"] = {"rate": options.link} | alone(options.dir)
        return print(json.dumps(figures, indent=1))
    folder = Path(os.environ[INSIDE])
    run("ip", "link", "set", "lo", "up")
    hosts = Hosts(options.palisade.resolve(), folder / "hosts", 2, shape(folder, options.link) if options.link else [])
    try:
        hosts.leader()
        print(json.dumps(measure(hosts, options.mib, options.rounds)))
    finally:
        hosts.end()


if __name__ == "__main__":
    main()
