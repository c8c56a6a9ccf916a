"""One call lasts through all faults of management, beside a call to a plain container on the same host.

Both guests are the reference guest. Each echoes a packet every 20 ms, and stores a row every second. The server has
the defaults. It must not lose more packets or rows than the container, or start more often.
The seed chooses the order of the faults, and the leader in each.
"""

import contextlib
import itertools
import os
import random
import threading
import time
from collections import Counter

import pytest

from labs.failover.management_faults import KINDS, SERVER, Fault
from labs.harness import LEASE, Cluster, Lab, SetupError, wait
from labs.harness.echo_call import EchoCall
from labs.harness.ledger import PORT, Database, connect
from labs.harness.paths import REFERENCE_GUEST
from labs.harness.plain_container import QUIETEN, start_plain_container
from labs.harness.probe import answering
from labs.harness.split_host import SplitHost

pytestmark = pytest.mark.minutes(0.5)

CONTAINER = "10.77.0.200"
# Seconds for which a fault lasts: a lease would have ended, and a failover begun.
LASTS = LEASE + 5


class Customer(contextlib.ExitStack):
    """A call to the echo of a guest, and a row a second for its database. None of its counts depends on timing."""

    def __init__(self, address: str) -> None:
        super().__init__()
        self.address = address
        self.database = (address, PORT)
        self.acknowledged: list[int] = []
        self.starts: set[int] = set()
        connect(self.database).close()
        wait(f"{address} answers", lambda: answering([address], 1))
        self.call = self.enter_context(EchoCall(address))
        self.is_over = threading.Event()
        self.callback(self.is_over.set)
        threading.Thread(target=self.write, daemon=True).start()
        self.earlier_harm = self.harm()

    def write(self) -> None:
        rows = itertools.count(1)
        while not self.is_over.wait(1):
            with contextlib.suppress(OSError), Database(self.database) as database:
                while not self.is_over.wait(1):
                    row = next(rows)
                    database.execute(f"INSERT INTO ledger VALUES ({row}, 'x')")
                    self.acknowledged.append(row)

    def harm(self) -> Counter[str]:
        earlier = len(self.acknowledged)
        wait(f"{self.address} stores a row", lambda: len(self.acknowledged) > earlier)
        rows = [str(row) for row in self.acknowledged]
        with connect(self.database) as database:
            # These bits are the second at which MariaDB has started.
            self.starts.add(database.number("SELECT UUID_SHORT() >> 24"))
            kept = database.number(f"SELECT COUNT(*) FROM ledger WHERE id IN ({','.join(rows)})")
        return Counter(lost_packets=self.call.lost_packets, restarts=len(self.starts) - 1, lost_rows=len(rows) - kept)

    def new_harm(self) -> Counter[str]:
        """The damage to the call and to the database since the last time that this was asked."""
        harm = self.harm()
        new = harm - self.earlier_harm
        self.earlier_harm = harm
        return new


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "kind" in metafunc.fixturenames:
        order = random.Random(metafunc.config.option.seed).sample(list(KINDS), len(KINDS))
        metafunc.parametrize("kind", order)


@pytest.fixture(scope="module")
def cluster(shared_lab: Lab) -> Cluster:
    cluster = shared_lab.cluster(kind=SplitHost, pool="6G")
    options = f"--image {REFERENCE_GUEST} --memory 384M --grace 30 --root-password-stdin"
    cluster.add_server(SERVER, options, "Vb7-kq2-Lm9x")
    start_plain_container(cluster.host, CONTAINER)
    with shared_lab.probe.allowing_silence(SERVER):
        cluster.host.inside(SERVER, "sh", "-ec", f"cd /; {QUIETEN}; systemctl restart asterisk")
        shared_lab.probe.await_answer(SERVER)
    cluster.copy_routinely()
    return cluster


@pytest.fixture(scope="module")
def of_server(cluster: Cluster) -> Customer:
    return cluster.lab.enter_context(Customer(cluster.addresses[SERVER]))


@pytest.fixture(scope="module")
def of_container(cluster: Cluster) -> Customer:
    return cluster.lab.enter_context(Customer(CONTAINER))


def test_the_server_fares_no_worse_than_a_plain_container(
    cluster: Cluster, of_server: Customer, of_container: Customer, kind: str
) -> None:
    if not of_server.call.is_up:
        raise SetupError("an earlier fault has ended the call")
    leader = random.Random(f"{cluster.lab.seed} {kind}").choice(cluster.hosts)
    cluster.lead(leader)
    cluster.settle()
    # A server that could not fail over would prove nothing.
    cluster.host.standby_of(SERVER)
    cluster.host.await_fence(SERVER, "gateway")
    print(f"{leader.name} leads at {time.strftime('%T', time.gmtime())} UTC")

    with Fault(cluster) as fault:
        for step in KINDS[kind]:
            step(fault)
        time.sleep(LASTS)
    cluster.settle()

    if not of_container.call.is_up:
        raise SetupError("the call to the plain container has ended")
    assert of_server.call.is_up, "the call has ended"
    harm_of_server = of_server.new_harm()
    harm_of_container = of_container.new_harm()
    print(f"server: {dict(harm_of_server)}; container: {dict(harm_of_container)}; load {os.getloadavg()[0]:.0f}")
    assert harm_of_server <= harm_of_container


def test_both_guests_still_know_their_call_at_its_end(of_server: Customer, of_container: Customer) -> None:
    for customer in (of_server, of_container):
        print(f"{customer.address}: {customer.call.packets:,} packets, {len(customer.acknowledged):,} rows")
        assert customer.call.hang_up() == 200
