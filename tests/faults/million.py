#!/usr/bin/env python3
"""Adds, removes and replaces hosts of a cluster with a million events, as docs/hosts.md describes.

    tests/faults/million.py --palisade target/release/palisade [--events 1000000]
        [--work target/million]

Three hosts on loopback, which only watch and capture nothing, are filled over HTTP (`palisade bench
log`). Then a host joins with a token. The old leader is removed, and the new host gets its vote.
The next leader is killed, removed, and replaced by another new host. At the end, all hosts must
have the same state, and their logs are verified. Prints one JSON object per line for each step.
"""

import argparse
import http.client
import json
import shutil
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import ClassVar

sys.path.append(str(Path(__file__).resolve().parents[1]))

from common import allow_plain_requests, fail
from common import until as reach

FIRST = ("h1", "h2", "h3")
# Below the ports that the tests in tests/it draw, which may run meanwhile.
PEERS = 16901
CONSOLE = 16902
CLIENTS = 32
# Events per request, and so per log entry. A million events then exceed the 100,000 entries that
# the log keeps, so a new host must fetch chapters first.
BATCH = 8
WAIT = 600


def say(figure, **members):
    print(json.dumps({"bench": "million", "figure": figure} | members), flush=True)


def until(what, reached):
    return reach(what, reached, WAIT)


class Host:
    """A host in a folder that `cluster init` or `cluster join` created, and its process."""

    # All hosts, so that their processes can be killed after a failure.
    all: ClassVar[list] = []

    def __init__(self, program, number, folder):
        self.program = program
        self.number = number
        self.folder = folder
        self.process = None
        self.all.append(self)
        self.address = f"127.0.0.{number}"
        self.configuration = folder / "palisade.toml"
        allow_plain_requests(self.configuration)

    def serve(self):
        command = [self.program, "serve", "--config", str(self.configuration)]
        with open(self.folder / "serve.log", "a") as log:
            self.process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=log)

    def command(self, *words):
        """Runs a command with this host's configuration; returns its exit code and its output."""
        done = subprocess.run([self.program, *words, "--config", str(self.configuration)], capture_output=True, text=True, check=False)
        return done.returncode, (done.stdout if done.returncode == 0 else done.stderr).strip()

    def must(self, *words):
        code, output = self.command(*words)
        if code != 0:
            fail(f"host {self.number}: {' '.join(words)} exits with {code}: {output}")
        return output

    def status(self, *also):
        """The output of `cluster status`; None if the host does not respond or knows no leader."""
        code, output = self.command("cluster", "status", *also, "--format", "jsonl")
        return json.loads(output) if code == 0 else None

    def row(self, number):
        status = self.status() or {"hosts": []}
        return next((row for row in status["hosts"] if row["id"] == str(number)), {})

    def leader(self):
        status = self.status()
        return int(status["leader"]) if status else None

    def connect(self):
        return http.client.HTTPConnection(self.address, CONSOLE, timeout=30)

    def block(self, connection, addresses, seconds):
        token = (self.folder / "data/local-token").read_text().strip()
        headers = {"authorization": f"Bearer {token}", "content-type": "application/json"}
        body = json.dumps({"items": [{"address": address, "seconds": seconds} for address in addresses]})
        connection.request("POST", "/api/v1/blocks/batch", body, headers)
        answer = connection.getresponse()
        return answer.status, answer.read()

    def bytes(self):
        return sum(path.stat().st_size for path in (self.folder / "data").rglob("*") if path.is_file())


def fill(host, events):
    """Writes at least this many events."""
    words = [host.program, "bench", "log", "--config", str(host.configuration)]
    words += ["--clients", str(CLIENTS), "--events", str(BATCH), "--seconds", "10"]
    written = 0
    started = time.monotonic()
    while written < events:
        done = subprocess.run(words, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            fail(f"filling the log exits with {done.returncode}: {done.stderr.strip()}")
        written += json.loads(done.stdout)["requests"] * BATCH
    say("fill", events_at_least=written, seconds=round(time.monotonic() - started, 1), events_per_request=BATCH)


class Writer(threading.Thread):
    """Writes continuously through a host; records the longest time without an acknowledgement."""

    def __init__(self, host):
        super().__init__(daemon=True)
        self.host = host
        self.stop = threading.Event()
        self.longest = 0.0
        self.written = 0

    def run(self):
        connection = None
        last = time.monotonic()
        attempts = 0
        while not self.stop.is_set():
            attempts += 1
            try:
                connection = connection or self.host.connect()
                if self.host.block(connection, [f"21.0.{attempts >> 8 & 255}.{attempts & 255}"], 200_000 + attempts)[0] == 201:
                    now = time.monotonic()
                    self.longest = max(self.longest, now - last)
                    last = now
                    self.written = self.written + 1
                    continue
            except (OSError, http.client.HTTPException):
                connection = None
            time.sleep(0.01)

    def end(self):
        self.stop.set()
        self.join()
        return {"pause_seconds": round(self.longest, 2), "writes_meanwhile": self.written}


def join(program, work, via, number):
    """Joins a new host with a token, and waits until it has the whole log."""
    name = f"h{number}"
    started = time.monotonic()
    token = via.must("cluster", "token", "add")
    command = [program, "cluster", "join", "--token", token, "--via", f"{via.address}:{PEERS}", "--name", name, "--watch-only"]
    command += ["--address", f"127.0.0.{number}:{PEERS}", "--console-port", str(CONSOLE), "--data", str(work / name)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        fail(f"join exits with {done.returncode}: {done.stderr.strip()}")
    joined = time.monotonic()
    host = Host(program, number, work / name)
    host.serve()
    until(f"host {number} has the whole log", lambda: has_everything(via, number))
    caught_up = time.monotonic()
    say(
        "join", host=number, token_and_join_seconds=round(joined - started, 2), caught_up_seconds=round(caught_up - joined, 2),
        data_bytes=host.bytes(), role=via.row(number)["role"],
    )
    return host


def has_everything(via, number):
    status = via.status()
    rows = {row["id"]: row for row in status["hosts"]} if status else {}
    row = rows.get(str(number), {})
    return row.get("status") == "active" and (row.get("applied") or 0) + 100 >= status["commit"]


def vote(via, number):
    started = time.monotonic()
    until(f"host {number} has its vote", lambda: via.row(number).get("role") in ("follower", "leader"))
    say("promotion", host=number, seconds=round(time.monotonic() - started, 2))


def same_state(hosts):
    def hashes():
        states = [(status or {}).get("state_hash", {}) for status in (host.status("--state-hash") for host in hosts)]
        return states if len({state.get("index") for state in states}) == 1 and states[0] else None

    states = until("all hosts have applied the same entries", hashes)
    if len({state["hash"] for state in states}) != 1:
        fail(f"equal logs, different states: {states}")
    return states[0]


def change_hosts(program, work, hosts):
    """Adds a host, removes the old leader, and replaces a dead host."""
    leader = hosts[0].leader()
    asked = next(host for host in hosts if host.number != leader)

    # Three of the four hosts have a vote. The new one gets its vote when another host is removed.
    fourth = join(program, work, asked, 4)
    old = next(host for host in hosts if host.number == leader)
    others = [host for host in hosts if host is not old] + [fourth]
    writer = Writer(asked)
    writer.start()
    started = time.monotonic()
    asked.must("host", "remove", str(old.number))
    until("another host leads", lambda: asked.leader() not in (None, old.number))
    say("old leader removed", host=old.number, seconds=round(time.monotonic() - started, 2))
    vote(asked, 4)
    until("the removed host reports it", lambda: "was removed from the cluster" in old.command("cluster", "status")[1])
    old.process.terminate()
    say("old leader ended", exit=old.process.wait(WAIT), **writer.end())

    # The leader is killed, and a new host replaces it.
    leader = until("there is a leader", asked.leader)
    dead = next(host for host in others if host.number == leader)
    asked = next(host for host in others if host is not dead)
    writer = Writer(asked)
    writer.start()
    dead.process.kill()
    dead.process.wait()
    started = time.monotonic()
    until("another host leads", lambda: asked.leader() not in (None, dead.number))
    say("leader killed", host=dead.number, leader_after_seconds=round(time.monotonic() - started, 2))
    fifth = join(program, work, asked, 5)
    asked.must("host", "remove", str(dead.number))
    vote(asked, 5)
    say("dead host replaced", seconds=round(time.monotonic() - started, 2), **writer.end())
    return [host for host in others if host is not dead] + [fifth]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--palisade", required=True)
    parser.add_argument("--events", type=int, default=1_000_000)
    parser.add_argument("--work", type=Path, default=Path("target/million"))
    arguments = parser.parse_args()
    program = arguments.palisade
    work = arguments.work.resolve()
    shutil.rmtree(work, ignore_errors=True)
    words = [word for number, name in enumerate(FIRST, 1) for word in ("--host", f"{name}=127.0.0.{number}:{PEERS}")]
    made = [program, "cluster", "init", *words, "--console-port", str(CONSOLE), "--out", str(work)]
    subprocess.run(made, check=True, stdout=subprocess.DEVNULL)
    hosts = [Host(program, number, work / name) for number, name in enumerate(FIRST, 1)]
    try:
        for host in hosts:
            host.serve()
        leader = until("there is a leader", lambda: hosts[0].leader() and all(host.leader() for host in hosts) and hosts[0].leader())
        fill(hosts[leader - 1], arguments.events)
        state = same_state(hosts)
        say("filled", entries=state["index"], data_bytes=hosts[0].bytes())
        hosts = change_hosts(program, work, hosts)
        state = same_state(hosts)
        say("same state", hosts=[host.number for host in hosts], index=state["index"], hash=state["hash"])
        for host in hosts:
            done = subprocess.run([program, "log", "verify", "--data", str(host.folder / "data")], capture_output=True, text=True, check=False)
            output = (done.stdout.strip() or done.stderr.strip()).splitlines()
            say("log verify", host=host.number, exit=done.returncode, says=output[-1] if output else "")
            if done.returncode != 0:
                fail(f"host {host.number}: its log is not valid")
        shown = hosts[0].status()
        say("end", hosts={row["name"]: row["role"] for row in shown["hosts"]})
    finally:
        for host in Host.all:
            if host.process and host.process.poll() is None:
                host.process.kill()


if __name__ == "__main__":
    main()
