"""The disk of a host's data directory fills up while clients write.

The host goes on until its preallocated files are used up. Then it refuses writes, or exits and says why. Its server
runs on. Once there is space again it must accept writes, and its log must have every acknowledged event.
"""

import contextlib
import ipaddress
import itertools
import os
import re
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus
from pathlib import Path

import pytest

from labs.cluster.client import Client
from labs.harness import TIMEOUT, Host, Lab, wait
from labs.harness.split_host import SplitHost

CLIENTS = 8
# After this many refusals in a row, a client takes the host to be out of space.
REFUSALS = 40
FIRST_ADDRESS = ipaddress.IPv4Address("20.0.0.1")


class Load:
    """Clients that block one address after another."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.numbers = itertools.count()
        self.acknowledged: set[str] = set()

    def block_next(self, client: Client) -> int | None:
        address = str(FIRST_ADDRESS + next(self.numbers))
        status = client.post("/blocks", {"address": address, "seconds": 86400}, key=address)
        if status == HTTPStatus.CREATED:
            self.acknowledged.add(address)
        return status

    def await_acceptance(self) -> None:
        with Client(self.host) as client:
            wait("the host accepts a write", lambda: self.block_next(client) == HTTPStatus.CREATED)

    def write_until_refused(self) -> Counter[int | None]:
        """Returns how often each status came."""
        statuses: Counter[int | None] = Counter()
        refusals = 0
        end = time.monotonic() + 2 * TIMEOUT
        with Client(self.host) as client:
            while refusals < REFUSALS and time.monotonic() < end:
                status = self.block_next(client)
                statuses[status] += 1
                refusals = 0 if status == HTTPStatus.CREATED else refusals + 1
        return statuses


@contextlib.contextmanager
def filled(folder: Path) -> Iterator[None]:
    """During the block, a file without a name takes all free space, also what the host releases."""
    is_over = threading.Event()

    def fill() -> None:
        with open(os.open(folder, os.O_TMPFILE | os.O_WRONLY), "wb") as filler:
            while not is_over.is_set():
                try:
                    os.posix_fallocate(filler.fileno(), filler.seek(0, os.SEEK_END), 1 << 20)
                except OSError:
                    is_over.wait(0.2)

    with ThreadPoolExecutor() as threads:
        filling = threads.submit(fill)
        try:
            yield
        finally:
            is_over.set()
    filling.result()


def blocked_in_log(host: Host) -> set[str]:
    dump = host.run(host.program, "log", "dump", "--data", host.setting("host", "data"))
    return set(re.findall(r"source=(20\.\d+\.\d+\.\d+)", dump))


@pytest.mark.minutes(1)
def test_a_full_disk_loses_no_acknowledged_event(lab: Lab):
    cluster = lab.cluster(hosts=1, kind=SplitHost)
    cluster.add_server("pbx")
    host = cluster.host
    load = Load(host)

    for number in range(lab.rounds(1, 3)):
        load.await_acceptance()
        # In the first round, the spare files are not ready yet.
        time.sleep(number)
        with filled(host.data()), ThreadPoolExecutor(CLIENTS) as threads:
            clients = [threads.submit(load.write_until_refused) for _ in range(CLIENTS)]
            statuses = sum((client.result() for client in clients), Counter[int | None]())
            has_exited = not host.service("serve")
        print(f"round {number + 1}: the statuses were {dict(statuses)}; the host has exited: {has_exited}")
        assert statuses.total() > statuses[HTTPStatus.CREATED], "the disk was never full"

        if has_exited:
            last_lines = (host.folder / "serve.log").read_text(errors="replace").splitlines()[-12:]
            assert re.search("No space left|disk is full|os error 28", "\n".join(last_lines))
            host.start("serve")
        load.await_acceptance()
        assert load.acknowledged - blocked_in_log(host) == set()
