"""Ceph fails while the hosts stay healthy. That raises one alert, moves no server, and spares those in local pools."""

import contextlib
import signal
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from labs.ceph.fences import await_fencing, write_late
from labs.ceph.servers import LOCAL, Server, add_registrar, await_alert_about_ceph, once_settled, tasks
from labs.harness import TIMEOUT, Cluster, Host, Lab, wait
from labs.harness.ceph import POOL, Ceph, running, send
from labs.harness.processes import family

# The least duration of a fault in seconds: longer than any failover waits.
LASTS = 60
RESTART_SECONDS = 30
QUOTA = 5 << 30


@pytest.fixture
def pbx(cluster: Cluster, ceph: Ceph) -> Server:
    """A server in Ceph that would fail over. Its host also has the server `local`, in a local pool."""
    server = add_registrar(cluster, "pbx")
    add_registrar(cluster, "local", LOCAL)
    server.await_safety()
    return server


def blamed(host: Host, state: str) -> set[str]:
    """The kinds of the open alerts, apart from those that are to be expected."""
    alerts = host.alerts()
    if state == "full":
        # A full pool is nearly full too, once a host has measured it again.
        alerts = [row for row in alerts if row["kind"] != "pool-nearly-full" or "the pool shared " not in row["text"]]
    return {alert["kind"] for alert in alerts} - {"backups-lacking"}


def serve_local_server(lab: Lab, cluster: Cluster, state: str) -> None:
    Server(cluster, "local").write(state)
    cluster.host.palisade(f"server snapshot local {state}", seconds=90)
    with lab.probe.allowing_silence("local", seconds=RESTART_SECONDS):
        cluster.host.palisade("server restart local", seconds=90)
        lab.probe.await_answer("local")
    cluster.host.palisade("server list", seconds=90)
    cluster.host.palisade("storage list", seconds=90)


def endure(lab: Lab, pbx: Server, state: str, fault: contextlib.AbstractContextManager[None]) -> None:
    """Ceph is in this state, `stalled` or `full`, for as long as `fault` is entered."""
    host = pbx.host()
    first_process = host.first_process("pbx")
    earlier_alerts = host.open_alerts()
    write = ["timeout", 600, "dd", "if=/etc/passwd", "conv=fsync", f"of={pbx.folder_on(host)}/mount/{state}"]
    end = time.monotonic() + LASTS

    # The server stands still as soon as it needs its disk.
    with lab.probe.allowing_silence("pbx"), ThreadPoolExecutor() as threads:
        with fault:
            await_alert_about_ceph(host, state)
            writing = threads.submit(host.run, *write)
            serve_local_server(lab, pbx.cluster, state)
            time.sleep(max(end - time.monotonic(), 0))
            assert not writing.done()
            assert blamed(host, state) - earlier_alerts == {"ceph-down"}
        writing.result()
        lab.probe.await_answer("pbx")

    host.await_end_of_alert("ceph-down")
    pbx.write(state)
    once_settled(pbx.cluster, f"server snapshot pbx {state}")
    assert tasks(host, "takeover") == []
    assert host.first_process("pbx") == first_process


@pytest.mark.minutes(4)
def test_a_server_waits_for_a_stalled_osd_and_for_a_full_one(lab: Lab, ceph: Ceph, pbx: Server):
    endure(lab, pbx, "stalled", ceph.stalled())
    pbx.write_40_mib()
    endure(lab, pbx, "full", ceph.full())


@contextlib.contextmanager
def quota(ceph: Ceph, size: int) -> Iterator[None]:
    ceph.run("ceph", "osd", "pool", "set-quota", POOL, "max_bytes", size)
    try:
        yield
    finally:
        ceph.run("ceph", "osd", "pool", "set-quota", POOL, "max_bytes", 0)


@pytest.mark.minutes(4)
@pytest.mark.needs(packages=["ceph-mgr"])
def test_a_quota_is_the_size_of_the_pool_and_makes_it_full(lab: Lab, cluster: Cluster, ceph: Ceph, pbx: Server):
    # Ceph knows a pool's free space, and enforces its quota, only with a manager.
    ceph.start_manager()
    with quota(ceph, QUOTA):
        wait("the pool has that size", lambda: str(QUOTA) in cluster.palisade("storage list --format json"), pause=5)
        endure(lab, pbx, "full", quota(ceph, 1 << 20))


@pytest.mark.minutes(3)
def test_a_server_outlives_its_client_and_leaves_a_host_that_alone_has_lost_ceph(lab: Lab, ceph: Ceph, pbx: Server):
    host = pbx.host()
    pbx.write("older")
    first_process = host.first_process("pbx")

    with lab.probe.allowing_silence("pbx", seconds=TIMEOUT):
        send(running(host, "qemu-storage-daemon"), signal.SIGKILL)
        wait("the server ends", lambda: first_process not in family(host.init))
        assert pbx.mark() == "older"
        lab.probe.await_answer("pbx")
    pbx.write("newest")

    # Nothing but a person moves the server, so its silence has no bound.
    with lab.probe.allowing_silence("pbx"):
        lab.switch.drop(
            f"ip saddr {host.address} ip daddr {ceph.host.address}",
            f"ip saddr {ceph.host.address} ip daddr {host.address}",
        )
        pbx.begin_write()
        host.await_alert("ceph-down")
        host.palisade("server takeover pbx --no-wait")
        await_fencing(host)
        write_late(ceph, host, pbx)
        pbx.await_takeover(host)
        lab.probe.await_answer("pbx")
    pbx.await_release(host)
    assert pbx.mark() == "newest"
