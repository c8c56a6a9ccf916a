"""The reference guest's MariaDB writes rows while its host fails. A round is one failover.

It prints the times until a phone behind NAT rings. With `--pdb`, the image is still there after a missing row.
"""

import contextlib
import os
import re
import signal
import statistics
import time
from collections.abc import Callable, Iterator

import pytest

from labs.ceph.fences import assert_fenced, await_fencing, has_late_write, set_fence, write_late
from labs.ceph.servers import FAILOVER_SECONDS, PASSWORD, Server, once_settled, tasks
from labs.harness import TIMEOUT, Cluster, Host, Lab, run, wait
from labs.harness.ceph import Ceph, send
from labs.harness.dialler import Dialler, Line
from labs.harness.exchange import open_to_offices
from labs.harness.ledger import Writer, local_socket
from labs.harness.office import Office
from labs.harness.paths import REFERENCE_GUEST
from labs.harness.probe import answering
from labs.harness.processes import family
from labs.harness.softphones import Baresip

FAULTS: dict[str, Callable[[Cluster, Host], None]] = {
    "power": lambda _, host: host.power_off(),
    "cable": lambda cluster, host: cluster.lab.switch.drop(f"iifname {host.name}", f"oifname {host.name}"),
    "cluster link": Cluster.cut_off,
    "frozen host": lambda _, host: send(family(host.init), signal.SIGSTOP),
}
# After these faults, phones still reach the guest, or its kernel answers for it. Only a server with a lease of the
# majority then fails over.
WITH_LEASE = ("cluster link", "frozen host")
# A third failover of a server within an hour would wait for a person.
FOR_EACH_SERVER = 2
JOURNAL = "journalctl --boot --unit mariadb --lines 60 --no-pager"


@contextlib.contextmanager
def customer(lab: Lab, cluster: Cluster, number: int) -> Iterator[Dialler]:
    """The server `pbx`, a phone behind NAT, and a caller."""
    cluster.addresses.clear()
    options = "--image guest --pool shared --memory 512M --grace 1 --root-password-stdin"
    address = cluster.add_server("pbx", options, PASSWORD, cluster.hosts[number % 3], is_watched=False)
    wait("pbx answers", lambda: answering([address], 1))
    open_to_offices(cluster.host, "pbx")
    Server(cluster, "pbx").sh("sync -f /")
    lab.watch("pbx", address)
    with (
        Office(f"10.77.0.{240 + number % 10}") as office,
        Baresip(lab.folder / f"phone-{number}", office, address) as phone,
        Dialler([Line("10.77.0.210", address, phone.account)]) as dialler,
    ):
        assert not dialler.silent(dialler.lines, time.monotonic(), TIMEOUT)
        yield dialler
    lab.probe.forget("pbx")
    once_settled(cluster, "server remove pbx --yes --purge")


@contextlib.contextmanager
def keeping_logs_of_a_loss(lab: Lab, pbx: Server) -> Iterator[None]:
    """The logs show where InnoDB found the end of its log at both starts, and the generation of each mount."""
    (lab.folder / "mariadb-before.log").write_text(pbx.sh(JOURNAL))
    try:
        yield
    except AssertionError:
        of_btrfs = re.findall(".*BTRFS.*(?:transid|replay|temp-fsid|csum|abort).*\n", run("dmesg"))
        (lab.folder / "btrfs.log").write_text("".join(of_btrfs[-40:]))
        journal = pbx.cluster.host.attempt(f"server exec pbx -- {JOURNAL}", seconds=30)
        (lab.folder / "mariadb-after.log").write_text(journal.stdout + journal.stderr)
        raise


def fail_over(lab: Lab, cluster: Cluster, ceph: Ceph, dialler: Dialler, fault: str) -> float:
    """Returns the seconds from the fault until the phone rang."""
    pbx = Server(cluster, "pbx")
    fence = "majority" if fault in WITH_LEASE else "gateway"
    set_fence(cluster, fence)
    cluster.host.await_fence("pbx", fence)
    pbx.await_safety()
    dead = pbx.host()
    other = cluster.hosts[dead.number % 3]
    earlier = tasks(other, "takeover")
    clients = ceph.clients(pbx.image)
    [line] = dialler.lines

    with keeping_logs_of_a_loss(lab, pbx):
        writer = Writer(local_socket(dead, "pbx"))
        with lab.probe.allowing_silence("pbx", seconds=FAILOVER_SECONDS):
            died = time.monotonic()
            FAULTS[fault](cluster, dead)
            takeover = await_fencing(other, earlier)
            fenced = time.monotonic()
            dialler.dial([line], fenced)
            late_write = write_late(ceph, dead, pbx)
            pbx.await_takeover(dead, asked=other)
            started = time.monotonic()
            rang = wait("the phone rings", lambda: line.first_ring(fenced))
            lab.probe.await_answer("pbx")
        print(
            f"{fault}: fenced after {fenced - died:.1f} s, running after {started - died:.1f} s, "
            f"rang after {rang - died:.1f} s; late write: {late_write}; load {os.getloadavg()[0]:.1f}"
        )
        if dead.machine:
            send(family(dead.init), signal.SIGCONT)
        cluster.heal()
        pbx.await_release(dead)
        assert_fenced(ceph, takeover, clients)
        assert writer.missing_at(cluster.addresses["pbx"]) == 0, f"{fault}: of {writer.acknowledged} rows"
    assert not has_late_write(ceph, pbx), fault
    return rang - died


@pytest.mark.minutes(4)
@pytest.mark.parametrize("store", ["bluestore"])
def test_no_acknowledged_row_is_lost_and_no_late_write_arrives(lab: Lab, cluster: Cluster, ceph: Ceph):
    once_settled(cluster, f"image add guest {REFERENCE_GUEST}")
    rounds = lab.rounds(4, 40)
    faults = (list(FAULTS) * rounds)[:rounds]
    seconds = []
    for number, first in enumerate(range(0, rounds, FOR_EACH_SERVER)):
        with customer(lab, cluster, number) as dialler:
            for fault in faults[first : first + FOR_EACH_SERVER]:
                seconds.append(fail_over(lab, cluster, ceph, dialler, fault))
    print(f"until the phone rang: {statistics.median(seconds):.1f} s ({min(seconds):.1f} to {max(seconds):.1f})")
