#!/usr/bin/env python3
"""Fills the disk of a host under load several times, and checks that acknowledged events are kept.

    tests/faults/diskfull.py --palisade target/release/palisade [--rounds 3]
        [--work target/diskfull]

The data directory is on a small ext4 image. While clients write, a file takes all the remaining
space. The host continues until its preallocated files are used up, then refuses writes or exits,
and must report the reason. When space is free again, the host must accept writes, after a restart
if it had exited, and its log must contain every acknowledged event. Needs root for a loop mount.
"""

import argparse
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from common import allow_plain_requests, fail, until

# Log files, spare files and the reserve grow to 64 MiB each, and each round needs a few more of them.
DISK_BYTES = 1 << 30
CLIENTS = 8
# Below the ports that the tests in tests/it draw, which may run meanwhile.
PORT = 15801
WAIT = 240
# Consecutive refusals after which the host counts as out of space.
REFUSALS = 40


def run(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


class Host:
    """A single host that is its own cluster."""

    def __init__(self, program, work, data):
        self.program = program
        self.data = data
        self.log = work / "host.log"
        self.process = None
        run(program, "cluster", "init", "--host", f"alone=127.0.0.1:{PORT}", "--console-port", str(PORT + 1), "--out", str(work / "host"))
        self.configuration = work / "host/alone/palisade.toml"
        text = self.configuration.read_text().replace('data = "data"', f'data = "{data}"')
        self.configuration.write_text(text)
        allow_plain_requests(self.configuration)

    def start(self):
        command = [self.program, "serve", "--config", str(self.configuration)]
        with open(self.log, "a") as output:
            self.process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=output)

    def has_ended(self):
        return self.process.poll() is not None

    def connect(self):
        return http.client.HTTPConnection("127.0.0.1", PORT + 1, timeout=10)

    def write(self, connection, number):
        """Blocks an address made from the number; returns status and error code, or None."""
        address = f"20.{number >> 16 & 255}.{number >> 8 & 255}.{number & 255}"
        try:
            token = (self.data / "local-token").read_text().strip()
            headers = {"authorization": f"Bearer {token}", "content-type": "application/json", "idempotency-key": f"k{number}"}
            connection.request("POST", "/api/v1/blocks", json.dumps({"address": address, "seconds": 86400}), headers)
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read() or "{}").get("code", "")
        except (OSError, http.client.HTTPException, ValueError):
            connection.close()
            return None


class Load:
    """Clients that write consecutive numbers until the host is out of space."""

    def __init__(self, host):
        self.host = host
        self.lock = threading.Lock()
        self.next = 1
        self.acknowledged = set()
        self.refusals = {}

    def until_full(self):
        threads = [threading.Thread(target=self.write_on) for _ in range(CLIENTS)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    def write_on(self):
        connection = self.host.connect()
        refused = 0
        end = time.monotonic() + WAIT
        while refused < REFUSALS and not self.host.has_ended():
            if end < time.monotonic():
                return
            with self.lock:
                number = self.next
                self.next = self.next + 1
            answer = self.host.write(connection, number)
            if answer and answer[0] == 201:
                self.acknowledged.add(number)
                refused = 0
            else:
                refused += 1
                with self.lock:
                    self.refusals[answer] = self.refusals.get(answer, 0) + 1

    def write_one(self):
        connection = self.host.connect()
        with self.lock:
            number = self.next
            self.next = self.next + 1
        done = (self.host.write(connection, number) or (0,))[0] == 201
        if done:
            self.acknowledged.add(number)
        connection.close()
        return done


def fill(folder, stop):
    """Takes all free space, also what the host releases, until stopped."""
    with open(folder / "filler", "wb", buffering=0) as file:
        block = bytes(1 << 20)
        while not stop.is_set():
            try:
                file.write(block)
            except OSError:
                stop.wait(0.2)


def kept(host):
    dump = run(host.program, "log", "dump", "--data", str(host.data))
    found = re.findall(r"source=20\.(\d+)\.(\d+)\.(\d+)", dump)
    return {int(high) << 16 | int(middle) << 8 | int(low) for high, middle, low in found}


def one_round(host, load, mount, number):
    before = len(load.acknowledged)
    until("the host accepts writes", load.write_one, WAIT)
    time.sleep(number)  # In the first round, the spare files are not ready yet.
    stop = threading.Event()
    filler = threading.Thread(target=fill, args=(mount, stop))
    filler.start()
    load.until_full()
    ended = host.has_ended()
    output = host.log.read_text(errors="replace").splitlines()[-12:]
    stop.set()
    filler.join()
    (mount / "filler").unlink()
    refusals = {f"{answer}": count for answer, count in load.refusals.items()}
    load.refusals = {}
    if ended:
        if not any(re.search("No space left|disk is full|os error 28", line) for line in output):
            fail("the host exited without reporting the reason:\n" + "\n".join(output))
        host.start()
    until("the host accepts writes again", load.write_one, WAIT)
    missing = load.acknowledged - kept(host)
    what = "exited and reported the reason" if ended else "refused writes"
    print(f"round {number + 1}: {len(load.acknowledged) - before} acknowledged, then the host {what} {refusals}; lost {len(missing)}", flush=True)
    return missing


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--work", default="target/diskfull")
    arguments = parser.parse_args()
    if os.geteuid() != 0:
        fail("a loop mount needs root")
    work = Path(arguments.work).resolve()
    shutil.rmtree(work, ignore_errors=True)
    mount = work / "disk"
    mount.mkdir(parents=True)
    with open(work / "disk.img", "wb") as file:
        file.truncate(DISK_BYTES)
    run("mkfs.ext4", "-q", "-F", "-m", "0", str(work / "disk.img"))
    run("mount", "-o", "loop", str(work / "disk.img"), str(mount))
    host = Host(arguments.palisade, work, mount / "data")
    try:
        host.start()
        load = Load(host)
        lost = set()
        for number in range(arguments.rounds):
            lost |= one_round(host, load, mount, number)
        print(f"diskfull: {arguments.rounds} rounds, {len(load.acknowledged)} events acknowledged, {len(lost)} lost", flush=True)
    finally:
        if host.process and not host.has_ended():
            host.process.send_signal(signal.SIGKILL)
            host.process.wait()
        run("umount", str(mount))
    sys.exit(1 if lost else 0)


if __name__ == "__main__":
    main()
