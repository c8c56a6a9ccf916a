#!/usr/bin/env python3
"""Measures a full copy of a virtual server beside `btrfs send | nc`, and the time of a takeover.

    tests/bench/replication.py --palisade target/release/palisade [--mib 1024] [--guest LAYOUT] [--rounds 5]
                               [--link 1gbit] [--dir target]

Needs root. Two hosts run on loopback in namespaces of their own, each with a pool in a loop file. One
server has a large file of random data; with `--guest`, a second one has the many small files of that
OCI image. Both programs copy each server between the same pools, in turns, and swap their order in
every round. Each copy reads a new snapshot, of which nothing is cached, and starts when the target
is empty and both pools are at rest.

Palisade's time is that of its task, which includes the snapshot and ends when the copy is on the
disk; so `nc` is timed with a `sync` of the target, and also without. The command takes longer than its
task, since it asks at intervals. A takeover is timed from its command to the first answer of the
registrar. Prints JSON, with medians, and with the lowest and highest ratio of a round.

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
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

from failover import WAIT, Cluster, fail, until

PORT = 7100
ADDRESS = "10.9.0.2"
INSIDE = "PALISADE_BENCH_INSIDE"
# Seconds between two requests to a registrar that does not answer yet.
PROBE = 0.001


def run(*words, stdin=""):
    ended = subprocess.run([str(word) for word in words], input=stdin, capture_output=True, text=True, check=False)
    if ended.returncode:
        fail(f"`{' '.join(ended.args)}` has failed: {ended.stderr}")
    return ended.stdout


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
    """Moves 127.0.0.2 behind a link of this speed. Returns the command prefix that runs a program
    there.
    """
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
    def __init__(self, program, folder, count, far=(), first=1):
        self.far = list(far)
        super().__init__(program, folder, count, PORT, first)

    def start(self, n):
        command = [*(self.far if n == 2 else []), self.program, "serve", "--config", self.folders[n] / "palisade.toml"]
        with open(self.folders[n] / "log", "a") as log:
            self.processes[n] = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=log)

    def end(self):
        super().end()
        for folder in self.folders.values():
            run(self.program, "engines", "--stop-servers", "--directory", folder / "data-engines")

    def palisade(self, line, host=1, stdin=""):
        return run(self.program, *line.split(), "--config", self.folders[host] / "palisade.toml", stdin=stdin)

    def pool(self, host):
        return self.folders[host] / "data-engines/pools/btrfs/mount"

    def settle(self):
        def is_over():
            return not any(task["state"] == "running" or task["cleaning_up"] for task in self.ask(1, "GET", "/vps-tasks")[1]["items"])

        until("the tasks have ended", is_over, WAIT)
        for host in self.folders:
            until("the pool is clean", partial(self.is_clean, host), WAIT)
        os.sync()

    def is_clean(self, host: int) -> bool:
        # This wakes the cleaner of deleted subvolumes, which would sleep for up to 30 s.
        run("btrfs", "filesystem", "sync", self.pool(host))
        return not run("btrfs", "subvolume", "list", "-d", self.pool(host))

    def volume(self, server: str) -> Path:
        return Path(self.pool(1), "palisade/volumes", self.ask(1, "GET", f"/vps/{server}")[1]["id"])

    def last_task(self) -> Any:
        return self.ask(1, "GET", "/vps-tasks")[1]["items"][0]

    def copy_after_move(self) -> None:
        """Runs the job to its end. It copies a moved server by itself, and meanwhile refuses a second run."""

        def start():
            status, answer = self.ask(1, "POST", "/schedules/copy/runs")
            if status >= 400 and answer["code"] != "run_at_work":
                fail(f"the job does not run: {answer['detail']}")
            return answer.get("run")

        path = f"/schedules/copy/runs/{until('the job accepts a run', start, WAIT)}"
        until("the run has ended", lambda: self.ask(1, "GET", path)[1]["run"]["state"] != "running", WAIT)
        if not self.ask(1, "GET", path)[1]["run"]["completed"]:
            fail("the run has not copied the server")

    def snapshots(self) -> set[Path]:
        return {path for host in self.folders for path in self.pool(host).glob("palisade/points/*")}

    def forget(self, server: str, kept: set[Path]) -> None:
        """Removes the job and all copies of a server. The snapshots `kept` stay, such as that of its image."""
        self.palisade("replication remove copy")
        for point in self.ask(1, "GET", f"/vps/{server}/points")[1]["items"]:
            self.ask(1, "DELETE", f"/points/{point['id']}")
        until("the copies are gone", lambda: self.snapshots() <= kept, WAIT)


def with_palisade(hosts: Hosts, server: str) -> dict[str, float]:
    """Times one full copy, which is then removed."""
    kept = hosts.snapshots()
    hosts.palisade(f"replication add copy --servers {server} --to h2 --every 24h --no-measure")
    hosts.settle()
    started = time.monotonic()
    busy = busy_seconds()
    hosts.palisade("replication run copy")
    command = time.monotonic() - started
    busy = busy_seconds() - busy
    task = hosts.last_task()
    hosts.forget(server, kept)
    return {"task": task["duration_ms"] / 1000, "command": command, "busy": busy, "bytes": task["rate"]["bytes"]}


def with_netcat(hosts: Hosts, volume: Path) -> dict[str, float]:
    """Times a copy with netcat: until the receiver has ended, until its data is on the disk, and
    the processor time.
    """
    snapshot = hosts.pool(1) / "plain"
    target = hosts.pool(2)
    end = f"127.0.0.2 {PORT + 2}"
    run("btrfs", "subvolume", "snapshot", "-r", volume, snapshot)
    receiver = subprocess.Popen([*hosts.far, "sh", "-c", f"nc -dl {end} | btrfs -q receive {target}"])
    until("nc listens", lambda: run(*hosts.far, "ss", "-Hltn", f"sport = {PORT + 2}"), WAIT)
    hosts.settle()
    started = time.monotonic()
    busy = busy_seconds()
    subprocess.run(f"btrfs -q send {snapshot} | nc -N {end}", shell=True, check=True)
    if receiver.wait():
        fail("`btrfs receive` has failed")
    received = time.monotonic() - started
    run("sync", "--file-system", target)
    synced = time.monotonic() - started
    busy = busy_seconds() - busy
    run("btrfs", "subvolume", "delete", snapshot, target / snapshot.name)
    return {"nc": received, "nc_and_sync": synced, "their_busy": busy}


def compare(hosts: Hosts, server: str, rounds: int) -> dict[str, object]:
    volume = hosts.volume(server)
    sides = [lambda: with_palisade(hosts, server), lambda: with_netcat(hosts, volume)]
    rows = []
    for _ in range(rounds):
        rows.append(sides[0]() | sides[1]())
        sides.reverse()
    middle = {name: median(row[name] for row in rows) for name in rows[0]}
    ratios = [row["nc_and_sync"] / row["task"] for row in rows]
    return {
        "bytes": middle["bytes"],
        "files": sum(len(names) for _, _, names in os.walk(volume)),
        "seconds": {name: middle[name] for name in ("task", "command", "nc", "nc_and_sync")},
        "processor_seconds": {"palisade": middle["busy"], "nc_and_sync": middle["their_busy"]},
        "speed_of_nc": middle["nc"] / middle["task"],
        "speed_of_nc_and_sync": middle["nc_and_sync"] / middle["task"],
        "speed_of_nc_and_sync_range": [min(ratios), max(ratios)],
    }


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


def take_over(hosts: Hosts, rounds: int) -> dict[str, float]:
    hosts.palisade("replication add copy --servers pbx --to h2 --every 24h --no-measure")
    hosts.palisade("replication run copy")
    idle = []
    takeovers = []
    for _ in range(rounds):
        hosts.palisade("replication run copy")
        idle.append(hosts.last_task()["rate"]["bytes"])
    for _ in range(rounds):
        hosts.palisade("server stop pbx")
        takeovers.append(timed(lambda: (hosts.palisade("server takeover pbx --to h2"), first_answer())))
        hosts.copy_after_move()
        hosts.palisade("server failback pbx")
        hosts.copy_after_move()
    return {"idle_incremental_bytes": median(idle), "takeover_seconds": median(takeovers)}


def measure(hosts: Hosts, options: argparse.Namespace) -> dict[str, object]:
    for host in hosts.folders:
        hosts.palisade(f"storage init --loop {4 * options.mib + 4096}M", host)
    hosts.palisade("network add LAN 10.9.0.0/24")
    hosts.palisade("readiness defaults --copy-every off")
    hosts.palisade("server add pbx --template registrar")
    run("dd", "if=/dev/urandom", f"of={hosts.volume('pbx')}/rootfs/data", "bs=1M", f"count={options.mib}")
    figures: dict[str, object] = {"large_file": compare(hosts, "pbx", options.rounds)}
    if options.guest:
        hosts.palisade(f"server add guest --image {options.guest.resolve()} --no-start --root-password-stdin", stdin="only a bench")
        figures["guest"] = compare(hosts, "guest", options.rounds)
    return figures | take_over(hosts, options.rounds)


def alone(parent, *more):
    """Runs this script again, with namespaces and a folder of its own, and returns its figures."""
    with tempfile.TemporaryDirectory(dir=parent) as folder:
        command = ["unshare", "--net", "--mount", sys.executable, *sys.argv, *more]
        ended = subprocess.run(command, env={**os.environ, INSIDE: str(Path(folder).resolve())}, stdout=subprocess.PIPE, check=False)
    return json.loads(ended.stdout) if ended.returncode == 0 else sys.exit(ended.returncode)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--palisade", type=Path, required=True)
    parser.add_argument("--mib", type=int, default=1024, help="random data in the server")
    parser.add_argument("--guest", type=Path, help="also copy a server made of this OCI layout")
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
        print(json.dumps(measure(hosts, options)))
    finally:
        hosts.end()


if __name__ == "__main__":
    main()
