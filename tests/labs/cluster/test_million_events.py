"""Hosts are added, removed and replaced as docs/hosts.md describes, in a cluster with a million events.

`--rounds` replaces the number of events. The lab prints how long each step takes.
"""

import contextlib
import itertools
import json
import signal
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus

import pytest

from labs.cluster.client import Client
from labs.harness import Cluster, Host, Lab, Row, wait

EVENTS = 1_000_000
# Events in a request, and so in an entry of the log. A million events then exceed the 100,000 entries that the log
# keeps, so a new host must fetch chapters first.
BATCH = 8
# The longest wait in seconds for a host that has a million events to work through.
PATIENCE = 600


@contextlib.contextmanager
def timed(step: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    print(f"{time.monotonic() - began:6.2f} s  {step}")


def fill(leader: Host, events: int) -> None:
    written = 0
    while written < events:
        result = json.loads(leader.palisade(f"bench log --clients 32 --events {BATCH} --seconds 10"))
        written += result["requests"] * BATCH


@contextlib.contextmanager
def writing_through(host: Host) -> Iterator[None]:
    """Writes without a pause during the block, and prints the longest time without an acknowledgement."""
    is_over = threading.Event()
    numbers = itertools.count()
    times = [time.monotonic()]

    def write() -> None:
        with Client(host) as client:
            while not is_over.is_set():
                number = next(numbers)
                block = {"address": f"21.0.{number >> 8 & 255}.{number & 255}", "seconds": 200_000 + number}
                if client.post("/blocks/batch", {"items": [block]}) == HTTPStatus.CREATED:
                    times.append(time.monotonic())
                else:
                    time.sleep(0.01)

    with ThreadPoolExecutor() as threads:
        writer = threads.submit(write)
        try:
            yield
            ended = time.monotonic()
            wait(f"{host.name} acknowledges a write", lambda: ended < times[-1])
        finally:
            is_over.set()
    writer.result()
    pause = max(later - earlier for earlier, later in itertools.pairwise(times))
    print(f"{pause:6.2f} s  the longest pause among {len(times) - 1} writes")


def row_of(host: Host, view: Row) -> Row:
    return next((row for row in view["hosts"] if row["name"] == host.name), {})


def join(cluster: Cluster) -> Host:
    """Adds a host with a token, and waits until it has the whole log."""
    asked = cluster.host

    def has_caught_up() -> bool:
        view = asked.read("/cluster")
        row = row_of(new, view)
        return row.get("status") == "active" and (row.get("applied") or 0) + 100 >= view["commit"]

    with timed("a host joins and catches up"):
        new = cluster.join(pool=None)
        wait(f"{new.name} has the whole log", has_caught_up, PATIENCE)
    return new


def await_vote(asked: Host, new: Host) -> None:
    def has_vote() -> bool:
        return row_of(new, asked.read("/cluster")).get("role") in ("follower", "leader")

    with timed(f"{new.name} gets its vote"):
        wait(f"{new.name} has its vote", has_vote, PATIENCE)


def await_successor(asked: Host, former: Host) -> None:
    def another_leads() -> bool:
        return asked.read("/cluster")["leader"] not in (None, str(former.number))

    wait("another host leads", another_leads, PATIENCE)


def assert_same_state(cluster: Cluster) -> None:
    def states_at_one_index() -> list[Row]:
        answers = [host.attempt("cluster status --state-hash --format jsonl") for host in cluster.hosts]
        if any(answer.returncode for answer in answers):
            return []
        states = [json.loads(answer.stdout)["state_hash"] for answer in answers]
        return states if len({state["index"] for state in states}) == 1 else []

    states = wait("all hosts have applied the same entries", states_at_one_index, PATIENCE)
    assert len({state["hash"] for state in states}) == 1, f"equal logs, different states: {states}"
    print(f"all hosts have the same state after {states[0]['index']} entries")


def remove_leader(cluster: Cluster) -> None:
    """Three of four hosts have a vote. The new one gets it when another is removed."""
    new = join(cluster)
    old = cluster.leader()
    cluster.hosts.remove(old)
    asked = cluster.host

    def knows_of_removal() -> bool:
        answer = old.attempt("cluster status")
        return "was removed from the cluster" in answer.stdout + answer.stderr

    with writing_through(asked):
        with timed("the leader is removed, and another host leads"):
            asked.palisade(f"host remove {old.number}")
            await_successor(asked, old)
        await_vote(asked, new)
        wait("the removed host reports it", knows_of_removal, PATIENCE)
        old.signal("serve", signal.SIGTERM)


def replace_dead_leader(cluster: Cluster) -> None:
    dead = cluster.leader()
    cluster.hosts.remove(dead)
    asked = cluster.host
    with writing_through(asked):
        with timed("the leader loses its power, and another host leads"):
            dead.power_off()
            await_successor(asked, dead)
        new = join(cluster)
        asked.palisade(f"host remove {dead.number}")
        await_vote(asked, new)


@pytest.mark.minutes(3)
def test_hosts_come_and_go_under_a_million_events(lab: Lab):
    cluster = lab.cluster(pool=None)
    with timed("the log is filled"):
        fill(cluster.leader(), lab.rounds(EVENTS, EVENTS))
    assert_same_state(cluster)

    remove_leader(cluster)
    replace_dead_leader(cluster)

    assert_same_state(cluster)
    for host in cluster.hosts:
        host.palisade("log verify")
